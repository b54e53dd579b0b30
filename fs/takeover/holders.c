/*
 * holders.c - see holders.h.
 */
#include "fs/takeover/holders.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>
#include <uthash.h>

#include "coordfs/util.h"

/* The guard looks so often for what coordd does not announce: a new lease, or, when coordd has
 * ended, the end of the last holder. Less than the shortest lease lasts. Arbitrary. */
#define LOOK_MS 200

struct name {
	uint64_t token;
	uint32_t slot;
	UT_hash_handle hh;
};

struct guard_table {
	struct guard_shared *shared; /* mapped */
	int fd;
	uint32_t *free; /* owned; stack of slots, counted from 1 */
	uint32_t n_free;
	uint32_t room;
	struct name *names; /* uthash; owned */
};

int guard_table_new(int signo, struct guard_table **ret_table)
{
	int fd = memfd_create("coordfs-guard", MFD_CLOEXEC);
	struct guard_table *t;
	void *p;
	int rc;

	if (fd < 0) {
		return -errno;
	}
	p = ftruncate(fd, sizeof(struct guard_shared)) < 0
		    ? MAP_FAILED
		    : mmap(NULL, sizeof(struct guard_shared), PROT_READ | PROT_WRITE, MAP_SHARED,
			      fd, 0);
	if (p == MAP_FAILED) {
		rc = -errno;
		(void)close(fd); /* nothing was written */
		return rc;
	}
	t = xcalloc(1, sizeof(*t));
	t->shared = p;
	t->shared->signo = signo;
	t->fd = fd;
	*ret_table = t;
	return 0;
}

void guard_table_delete(struct guard_table *t)
{
	if (t != NULL) {
		guard_table_name_free(t, 0);
		(void)munmap(t->shared, sizeof(*t->shared)); /* cannot fail for a valid mapping */
		(void)close(t->fd);
		free(t->free);
		free(t);
	}
}

int guard_table_fd(const struct guard_table *t)
{
	return t->fd;
}

struct guard_shared *guard_table_shared(struct guard_table *t)
{
	return t->shared;
}

static void mark(struct guard_slot *s, uint32_t held)
{
	__atomic_store_n(&s->held, held, __ATOMIC_RELEASE);
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
}

static uint32_t slot_new(struct guard_table *t)
{
	if (t->n_free > 0) {
		return t->free[--t->n_free];
	}
	return t->shared->n_slots < GUARD_SLOTS_MAX ? ++t->shared->n_slots : 0;
}

uint32_t guard_table_hold(struct guard_table *t, uint32_t slot, const struct core_task *holder,
	const struct core_task *opener, const uint64_t inos[2])
{
	struct guard_slot *s;

	if (t != NULL && slot == 0) {
		slot = slot_new(t);
	}
	if (slot == 0) {
		return 0;
	}
	s = &t->shared->slots[slot - 1];
	mark(s, 0);
	s->told_ms = 0;
	s->holder = *holder;
	s->opener = *opener;
	s->inos[0] = inos[0];
	s->inos[1] = inos[1];
	mark(s, 1);
	return slot;
}

void guard_table_free(struct guard_table *t, uint32_t *slot)
{
	if (*slot == 0) {
		return;
	}
	mark(&t->shared->slots[*slot - 1], 0);
	if (t->n_free == t->room) {
		t->room = MAX(2 * t->room, 64);
		t->free = xrealloc(t->free, t->room * sizeof(*t->free));
	}
	t->free[t->n_free++] = *slot;
	*slot = 0;
}

void guard_table_name_hold(struct guard_table *t, uint64_t token, const struct core_task *maker)
{
	struct name *name;

	if (t == NULL) {
		return;
	}
	HASH_FIND(hh, t->names, &token, sizeof(token), name);
	if (name == NULL) {
		name = xcalloc(1, sizeof(*name));
		name->token = token;
		name->slot = guard_table_hold(t, 0, maker, maker, (const uint64_t[2]){0, 0});
		HASH_ADD(hh, t->names, token, sizeof(token), name);
	}
}

static void name_free(struct guard_table *t, struct name *name)
{
	HASH_DEL(t->names, name);
	guard_table_free(t, &name->slot);
	free(name);
}

void guard_table_name_free(struct guard_table *t, uint64_t token)
{
	struct name *name, *next;

	if (t == NULL) {
		return;
	}
	if (token == 0) {
		HASH_ITER (hh, t->names, name, next) {
			name_free(t, name);
		}
		return;
	}
	HASH_FIND(hh, t->names, &token, sizeof(token), name);
	if (name != NULL) {
		name_free(t, name);
	}
}

enum guard_step guard_decide(const struct guard_shared *s, uint64_t now_ms, uint64_t told_ms,
	bool alone, bool any, uint64_t *ret_until_ms)
{
	uint64_t due_ms = __atomic_load_n(&s->due_ms, __ATOMIC_RELAXED);
	bool lost = due_ms != 0 ? now_ms >= due_ms || (alone && s->gave_up != 0) : alone;

	if (any && lost && told_ms != due_ms) {
		return GUARD_TELL;
	}
	if (alone && (lost || (!any && s->keeps_mount == 0))) {
		return GUARD_END;
	}
	*ret_until_ms = due_ms > now_ms ? due_ms : now_ms + LOOK_MS;
	if (alone) {
		*ret_until_ms = MIN(*ret_until_ms, now_ms + LOOK_MS);
	}
	return GUARD_SLEEP;
}
