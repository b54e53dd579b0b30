/*
 * leases.c - the layout of DIR/leases: a header, and slots whose number doubles when all are used.
 *
 * A process may be killed between any two stores, so the owner of a new slot is stored last.
 */
#include "core/daemon/api/leases.h"

#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <uthash.h>
#include <utlist.h>

#include "coordfs/util.h"
#include "core/daemon/io/mapped.h"

#define MAGIC "coordfs leases 1"
#define SLOTS_MIN 1024u /* arbitrary */

struct slot {
	uint64_t owner; /* 0: free */
	uint32_t ttl_ms;
	uint32_t uid;
	uint64_t anonymous;
};

struct header {
	char magic[sizeof MAGIC];
	char boot_id[BOOT_ID_LEN];
};

struct file {
	struct header header;
	uint64_t incarnation; /* 0: records may be missing */
	struct slot slots[];
};

/* A slot, as this process finds it. */
struct entry {
	uint64_t owner;
	size_t slot;
	bool fresh;         /* was put by this process */
	struct entry *next; /* leases->free */
	UT_hash_handle hh;  /* leases->used */
};

struct leases {
	char path[4096];
	struct file *file; /* mapped */
	size_t n_slots;
	struct entry *used; /* owned; uthash, by owner */
	struct entry *free; /* owned; utlist */
	bool incomplete;
};

static size_t bytes_of(size_t n_slots)
{
	return sizeof(struct file) + n_slots * sizeof(struct slot);
}

static void unmap(struct leases *l)
{
	if (l->file != NULL) {
		(void)munmap(l->file, bytes_of(l->n_slots)); /* cannot fail for a valid mapping */
	}
}

/* Empty a file that is new, or of an earlier boot. */
static void check_header(struct file *f, size_t n_slots)
{
	struct header now = {.magic = MAGIC};

	read_boot_id(now.boot_id);
	if (memcmp(&f->header, &now, sizeof now) != 0) {
		memset(f, 0, bytes_of(n_slots));
		__atomic_signal_fence(__ATOMIC_SEQ_CST);
		f->header = now;
	}
}

static int grow(struct leases *l, size_t n_slots)
{
	void *map;
	int rc = map_file(l->path, bytes_of(n_slots), &map);

	if (rc < 0) {
		return rc;
	}
	unmap(l);
	l->file = map;
	check_header(l->file, n_slots);
	for (; l->n_slots < n_slots; l->n_slots++) {
		struct entry *e = xcalloc(1, sizeof *e);

		e->slot = l->n_slots;
		e->owner = l->file->slots[e->slot].owner;
		if (e->owner != 0) {
			HASH_ADD(hh, l->used, owner, sizeof e->owner, e);
		} else {
			LL_PREPEND(l->free, e);
		}
	}
	return 0;
}

int leases_open(const char *dir, struct leases **ret_leases)
{
	struct leases *l = xcalloc(1, sizeof *l);
	size_t n_slots = SLOTS_MIN;
	struct stat st;
	int rc;

	(void)snprintf(l->path, sizeof l->path, "%s/leases", dir);
	if (stat(l->path, &st) == 0 && (size_t)st.st_size > bytes_of(n_slots)) {
		n_slots = ((size_t)st.st_size - sizeof(struct file)) / sizeof(struct slot);
	}
	rc = grow(l, n_slots);
	if (rc < 0) {
		free(l);
		return rc;
	}
	*ret_leases = l;
	return 0;
}

void leases_close(struct leases *l)
{
	struct entry *e, *next;

	if (l == NULL) {
		return;
	}
	HASH_ITER (hh, l->used, e, next) {
		HASH_DEL(l->used, e);
		LL_PREPEND(l->free, e);
	}
	LL_FOREACH_SAFE (l->free, e, next) {
		free(e);
	}
	unmap(l);
	free(l);
}

static struct entry *find(const struct leases *l, uint64_t owner)
{
	struct entry *e = NULL;

	if (l != NULL) {
		HASH_FIND(hh, l->used, &owner, sizeof owner, e);
	}
	return e;
}

bool leases_get(const struct leases *l, uint64_t owner, struct lease_record *ret_record)
{
	const struct entry *e = find(l, owner);
	const struct slot *s = e != NULL ? &l->file->slots[e->slot] : NULL;

	if (s != NULL) {
		*ret_record = (struct lease_record){s->ttl_ms, s->uid, s->anonymous != 0};
	}
	return s != NULL;
}

/* NULL: the file cannot grow. */
static struct entry *take_slot(struct leases *l, uint64_t owner)
{
	struct entry *e;

	if (l->free == NULL && grow(l, 2 * l->n_slots) < 0) {
		return NULL;
	}
	e = l->free;
	ASSERT(e != NULL);
	l->free = e->next;
	e->owner = owner;
	HASH_ADD(hh, l->used, owner, sizeof e->owner, e);
	return e;
}

void leases_put(struct leases *l, uint64_t owner, const struct lease_record *record)
{
	struct entry *e = find(l, owner);
	struct slot *s;

	if (l == NULL) {
		return;
	}
	e = e != NULL ? e : take_slot(l, owner);
	if (e == NULL) {
		l->incomplete = true;
		l->file->incarnation = 0;
		return;
	}
	e->fresh = true;
	s = &l->file->slots[e->slot];
	s->ttl_ms = record->ttl_ms;
	s->uid = record->uid;
	s->anonymous = record->anonymous;
	__atomic_store_n(&s->owner, owner, __ATOMIC_RELEASE);
}

static void release(struct leases *l, struct entry *e)
{
	l->file->slots[e->slot].owner = 0;
	HASH_DEL(l->used, e);
	LL_PREPEND(l->free, e);
}

void leases_remove(struct leases *l, uint64_t owner)
{
	struct entry *e = find(l, owner);

	if (e != NULL) {
		release(l, e);
	}
}

void leases_sweep(struct leases *l)
{
	struct entry *e, *next;

	if (l == NULL) {
		return;
	}
	HASH_ITER (hh, l->used, e, next) {
		if (!e->fresh) {
			release(l, e);
		}
	}
}

void leases_set_incarnation(struct leases *l, uint64_t incarnation)
{
	/* A store makes the kernel write the page, so leave it alone if nothing changes. */
	if (l != NULL && !l->incomplete && l->file->incarnation != incarnation) {
		__atomic_store_n(&l->file->incarnation, incarnation, __ATOMIC_RELEASE);
	}
}

bool leases_are_complete(const struct leases *l, uint64_t incarnation)
{
	return l != NULL && incarnation != 0 && l->file->incarnation == incarnation;
}
