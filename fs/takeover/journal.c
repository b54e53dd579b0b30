/*
 * journal.c - see journal.h.
 */
#include "fs/takeover/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#include <uthash.h>

#include "coordfs/util.h"

#define MAGIC "cordfs2" /* changes with struct journal_head */
/* Address space: the system gives memory only for what is used. Arbitrary. */
#define HALF_BYTES (UINT64_C(1) << 30)
#define HEAD_BYTES 16384u
/* Where the halves begin. There is a gap between them, so each offset belongs to one. */
#define FIRST ((uint64_t)HEAD_BYTES)
#define SECOND (FIRST + HALF_BYTES + HEAD_BYTES)
#define ALL_BYTES (SECOND + HALF_BYTES)
/* A half is copied when it has used twice the bytes of its valid records, and so many more. */
#define SPARE_BYTES (UINT64_C(1) << 20)

struct record {
	uint32_t kind;
	uint32_t len; /* 0: the record is removed */
	uint64_t id;
	uint8_t bytes[]; /* padded to 8 */
};

struct key {
	uint64_t kind;
	uint64_t id;
};

/* The valid record of this key. */
struct known {
	struct key key;
	uint64_t at; /* offset */
	UT_hash_handle hh;
};

struct journal {
	int fd;
	uint8_t *memory;     /* mapped; begins with struct journal_head */
	struct known *known; /* uthash, in order of the first time; owned */
	uint64_t valid;      /* bytes of all records in `known` */
	uint64_t end;        /* of the last record, which may not count yet */
	bool holds;          /* see journal_hold() */
	struct known *spare; /* owned: the last one that was removed, or NULL */
};

_Static_assert(sizeof(struct journal_head) <= HEAD_BYTES, "the records come after the head");

struct journal_head *journal_head(struct journal *l)
{
	return (struct journal_head *)(void *)l->memory;
}

static uint64_t size_of(size_t len)
{
	return (sizeof(struct record) + len + 7) & ~UINT64_C(7);
}

static struct record *record_at(const struct journal *l, uint64_t at)
{
	return (struct record *)(void *)(l->memory + at);
}

static uint64_t half_of(uint64_t end)
{
	return end < SECOND ? FIRST : SECOND;
}

/* --- the valid records ------------------------------------------------------------------------ */

static struct known *find(const struct journal *l, uint32_t kind, uint64_t id)
{
	const struct key key = {kind, id};
	struct known *k;

	HASH_FIND(hh, l->known, &key, sizeof(key), k);
	return k;
}

static void removed(struct journal *l, struct known *k)
{
	l->valid -= size_of(record_at(l, k->at)->len);
	HASH_DEL(l->known, k);
	free(l->spare);
	l->spare = k;
}

/* There is a new record at this offset. */
static void know(struct journal *l, uint64_t at)
{
	const struct record *r = record_at(l, at);
	struct known *k = find(l, r->kind, r->id);

	if (r->len == 0) {
		if (k != NULL) {
			removed(l, k);
		}
		return;
	}
	if (k == NULL) {
		k = l->spare != NULL ? TAKE(l->spare) : xmalloc(sizeof(*k));
		k->key = (struct key){r->kind, r->id};
		HASH_ADD(hh, l->known, key, sizeof(k->key), k);
	} else {
		l->valid -= size_of(record_at(l, k->at)->len);
	}
	k->at = at;
	l->valid += size_of(r->len);
}

/* --- writing ---------------------------------------------------------------------------------- */

int journal_new(uint32_t format, struct journal **ret_legacy)
{
	int fd = memfd_create("coordfs-legacy", MFD_CLOEXEC);
	struct journal *l;
	void *p;
	int rc;

	if (fd < 0) {
		return -errno;
	}
	p = ftruncate(fd, ALL_BYTES) < 0
		    ? MAP_FAILED
		    : mmap(NULL, ALL_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (p == MAP_FAILED) {
		rc = -errno;
		(void)close(fd); /* nothing was written */
		return rc;
	}
	l = xcalloc(1, sizeof(*l));
	l->fd = fd;
	l->memory = p;
	memcpy(journal_head(l)->magic, MAGIC, sizeof(MAGIC));
	journal_head(l)->format = format;
	l->end = journal_head(l)->end = FIRST;
	*ret_legacy = l;
	return 0;
}

void journal_delete(struct journal *l)
{
	struct known *k, *next;

	if (l == NULL) {
		return;
	}
	HASH_ITER (hh, l->known, k, next) {
		HASH_DEL(l->known, k);
		free(k);
	}
	free(l->spare);
	(void)munmap(l->memory, ALL_BYTES); /* cannot fail for a valid mapping */
	(void)close(l->fd);                 /* only memory */
	free(l);
}

int journal_fd(const struct journal *l)
{
	return l->fd;
}

static void ends_at(struct journal *l, uint64_t end)
{
	l->end = end;
	if (!l->holds) {
		__atomic_store_n(&journal_head(l)->end, end, __ATOMIC_RELEASE);
	}
}

void journal_hold(struct journal *l)
{
	l->holds = true;
}

static void let_go(struct journal *l)
{
	l->holds = false;
	ends_at(l, l->end);
}

void journal_answer(struct journal *l, const struct iovec *iov, int count)
{
	struct journal_head *head = journal_head(l);
	size_t len = 0;

	for (int i = 0; i < count; i++) {
		if (iov[i].iov_len > sizeof(head->answer) - len) {
			return;
		}
		if (iov[i].iov_len > 0) {
			memcpy(head->answer + len, iov[i].iov_base, iov[i].iov_len);
		}
		len += iov[i].iov_len;
	}
	head->answer_end = l->end;
	__atomic_store_n(&head->answer_len, (uint32_t)len, __ATOMIC_RELEASE);
	let_go(l);
}

void journal_answered(struct journal *l)
{
	let_go(l);
	__atomic_store_n(&journal_head(l)->answer_len, 0, __ATOMIC_RELEASE);
}

static void copy_to_other_half(struct journal *l)
{
	uint64_t from = half_of(l->end);
	uint64_t at = from == FIRST ? SECOND : FIRST;
	struct known *k;

	for (k = l->known; k != NULL; k = k->hh.next) {
		uint64_t size = size_of(record_at(l, k->at)->len);

		memcpy(l->memory + at, l->memory + k->at, size);
		k->at = at;
		at += size;
	}
	ends_at(l, at);
	/* Gives the memory back. If that fails, the old records are overwritten one day. */
	(void)fallocate(
		l->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)from, (off_t)HALF_BYTES);
}

void journal_put(struct journal *l, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	struct journal_head *head = journal_head(l);
	uint64_t size = size_of(len);
	struct record *r;

	if (bytes == NULL && find(l, kind, id) == NULL) {
		return;
	}
	/* Not while an answer is being given: `answer_end` would be in the wrong half. */
	if (!l->holds && head->answer_len == 0 &&
		l->end - half_of(l->end) > 2 * l->valid + SPARE_BYTES) {
		copy_to_other_half(l);
	}
	if (len >= UINT32_MAX || l->end + size > half_of(l->end) + HALF_BYTES) {
		head->whole = 0;
		return;
	}
	r = record_at(l, l->end);
	*r = (struct record){.kind = kind, .len = bytes == NULL ? 0 : (uint32_t)len, .id = id};
	if (bytes != NULL) {
		memcpy(r->bytes, bytes, len);
	}
	know(l, l->end);
	ends_at(l, l->end + size);
}

void journal_lease(struct journal *l, uint64_t session, uint64_t incarnation, uint64_t end_ms)
{
	struct journal_head *head = journal_head(l);

	if (session != head->session || incarnation != head->incarnation) {
		__atomic_store_n(&head->lease_end_ms, 0, __ATOMIC_RELEASE);
		head->session = session;
		head->incarnation = incarnation;
	}
	__atomic_store_n(&head->lease_end_ms, end_ms, __ATOMIC_RELEASE);
}

void journal_void(struct journal *l)
{
	if (l != NULL) {
		__atomic_store_n(&journal_head(l)->whole, 0, __ATOMIC_SEQ_CST);
	}
}

/* --- reading ---------------------------------------------------------------------------------- */

/* The program that wrote this may have been of another release, or damaged the memory. */
static int read_records(struct journal *l)
{
	uint64_t end = journal_head(l)->end;
	uint64_t at = half_of(end);

	if (end < at || end > ALL_BYTES) {
		return -EPROTO;
	}
	while (at < end) {
		if (end - at < sizeof(struct record) || size_of(record_at(l, at)->len) > end - at) {
			return -EPROTO;
		}
		know(l, at);
		at += size_of(record_at(l, at)->len);
	}
	return 0;
}

int journal_open(int fd, uint32_t format, struct journal **ret_legacy)
{
	void *p = lseek(fd, 0, SEEK_END) != (off_t)ALL_BYTES
			  ? MAP_FAILED
			  : mmap(NULL, ALL_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	const struct journal_head *head = p;
	struct journal *l;
	int rc = -EPROTO;

	if (p == MAP_FAILED) {
		(void)close(fd); /* only read from */
		return rc;
	}
	l = xcalloc(1, sizeof(*l));
	l->fd = fd;
	l->memory = p;
	if (memcmp(head->magic, MAGIC, sizeof(MAGIC)) == 0 && head->format <= format &&
		head->whole == 1) {
		rc = read_records(l);
	}
	if (rc < 0) {
		journal_delete(l);
		return rc;
	}
	*ret_legacy = l;
	return 0;
}

void journal_each(const struct journal *l,
	void (*fn)(void *arg, uint32_t kind, uint64_t id, const void *bytes, size_t len), void *arg)
{
	const struct known *k;
	uint64_t kind = 0, next = 0;

	while (next != UINT64_MAX) {
		kind = next;
		next = UINT64_MAX;
		for (k = l->known; k != NULL; k = k->hh.next) {
			const struct record *r = record_at(l, k->at);

			if (r->kind == kind) {
				fn(arg, r->kind, r->id, r->bytes, r->len);
			} else if (r->kind > kind) {
				next = MIN(next, r->kind);
			}
		}
	}
}
