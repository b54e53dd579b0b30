/*
 * holders.c - finds free slots for lock holders: see holders.h.
 */
#include "fs/takeover/holders.h"

#include <uthash.h>

#include "include/coordfs/util.h"
#include "fs/proc/task.h"

#define SPARE_SLOTS 32u /* arbitrary */

struct name {
	uint64_t token;
	uint32_t slot;
	UT_hash_handle hh;
};

struct client {
	uint64_t owner;
	struct holders_client is;
	UT_hash_handle hh;
};

/* A stack of slots, which are counted from 1. */
struct slots {
	uint32_t *at; /* owned */
	uint32_t n;
	uint32_t room;
};

struct holders {
	struct journal *journal; /* borrowed */
	struct slots free;
	struct slots inherited;
	uint32_t reserved;               /* for requests that may be granted */
	struct name *names;              /* uthash; owned */
	struct client *clients;          /* uthash; owned */
	struct journal_grants *numbers;  /* borrowed from the journal */
	uint64_t inherited_client_grant; /* not 0, which is the moment of the readers of 0.5.0 */
	uint64_t last_token;
	uint64_t *grants; /* owned: the grant or token of each slot; 0: free or inherited */
};

static void push(struct slots *s, uint32_t slot)
{
	GROW(s->at, s->room, s->n + 1);
	s->at[s->n++] = slot;
}

static struct journal_holder *holder_at(const struct holders *h, uint32_t slot)
{
	return &journal_holders(h->journal)[slot - 1];
}

static void mark(struct journal_holder *s, uint32_t held)
{
	__atomic_store_n(&s->held, held, __ATOMIC_RELEASE);
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
}

struct holders *holders_new(struct journal *j)
{
	struct holders *h = xcalloc(1, sizeof(*h));

	h->journal = j;
	h->numbers = &journal_head(j)->grants;
	h->inherited_client_grant = MAX(h->numbers->to_client, 1);
	h->grants = xcalloc(JOURNAL_HOLDERS_MAX + 1, sizeof(*h->grants));
	for (uint32_t slot = journal_head(j)->n_holders; slot > 0; slot--) {
		const struct journal_holder *s = holder_at(h, slot);

		push(s->held != 0 || s->kind == JOURNAL_OPEN_FILE ? &h->inherited : &h->free, slot);
	}
	return h;
}

void holders_free(struct holders *h)
{
	if (h == NULL) {
		return;
	}
	TABLE_FREE(h->names);
	TABLE_FREE(h->clients);
	free(h->grants);
	free(h->free.at);
	free(h->inherited.at);
	free(h);
}

void holders_disown(struct holders *h)
{
	while (h->inherited.n > 0) {
		holders_remove(h, &h->inherited.at[--h->inherited.n]);
	}
}

/* Each holder gets two slots: a successor adds all holders again before it frees their old ones. */
static bool make_room(struct holders *h, uint32_t more)
{
	const struct journal_head *head = journal_head(h->journal);
	uint32_t used = head->n_holders - h->free.n - h->inherited.n + h->reserved + more;

	while (head->n_holders < MAX(used, MIN(2 * used, JOURNAL_HOLDERS_MAX))) {
		if (!journal_add_holder(h->journal)) {
			return false;
		}
		push(&h->free, head->n_holders);
	}
	return true;
}

bool holders_reserve(struct holders *h)
{
	if (!make_room(h, 1)) {
		return false;
	}
	h->reserved++;
	return true;
}

void holders_unreserve(struct holders *h)
{
	ASSERT(h->reserved > 0);
	h->reserved--;
}

/* 0: the journal is full. */
static uint32_t take_slot(struct holders *h)
{
	if (h->free.n > 0) {
		return h->free.at[--h->free.n];
	}
	return journal_add_holder(h->journal) ? journal_head(h->journal)->n_holders : 0;
}

static uint32_t save(struct holders *h, uint32_t slot, const struct journal_holder *holder)
{
	if (slot == 0) {
		slot = take_slot(h);
	}
	if (slot != 0) {
		mark(holder_at(h, slot), 0);
		*holder_at(h, slot) = *holder;
		mark(holder_at(h, slot), 1);
		h->grants[slot] = ++h->numbers->last;
	}
	return slot;
}

uint32_t holders_set(struct holders *h, uint32_t slot, const struct core_task *holder,
	const struct core_task *opener, const uint64_t inos[2])
{
	struct journal_holder s = {.holder = *holder, .opener = *opener};

	if (inos != NULL) {
		memcpy(s.inos, inos, sizeof(s.inos));
	}
	return save(h, slot, &s);
}

/* Open files leave most slots to the holders, and the last ones of a full /dev/shm. */
static bool has_room_for_open(struct holders *h)
{
	return journal_head(h->journal)->n_holders - h->free.n - h->inherited.n <
		       JOURNAL_HOLDERS_MAX / 4 &&
	       make_room(h, SPARE_SLOTS);
}

uint32_t holders_set_open(
	struct holders *h, uint32_t slot, const struct open_file *open, const uint64_t inos[2])
{
	if (slot == 0 && has_room_for_open(h)) {
		slot = take_slot(h);
	}
	if (slot != 0) {
		struct journal_holder *s = holder_at(h, slot);

		s->signalled_ms = 0;
		s->open = *open;
		memcpy(s->inos, inos, sizeof(s->inos));
		__atomic_store_n(&s->kind, JOURNAL_OPEN_FILE, __ATOMIC_RELEASE);
	}
	return slot;
}

void holders_remove(struct holders *h, uint32_t *slot)
{
	if (*slot != 0) {
		mark(holder_at(h, *slot), 0);
		holder_at(h, *slot)->kind = JOURNAL_BY_FILE;
		h->grants[*slot] = 0;
		push(&h->free, *slot);
		*slot = 0;
	}
}

void holders_set_name(struct holders *h, uint64_t token, const struct core_task *maker)
{
	if (TABLE_FIND(h->names, token) == NULL) {
		const uint32_t slot = save(h, 0,
			&(struct journal_holder){
				.kind = JOURNAL_BY_NAME, .holder = *maker, .opener = *maker});

		TABLE_NEW(h->names, token, token)->slot = slot;
		h->grants[slot] = slot != 0 ? token : 0;
		h->last_token = MAX(h->last_token, token);
	}
}

bool holders_have_names(const struct holders *h)
{
	return h->names != NULL;
}

static void remove_name(struct holders *h, struct name *name)
{
	HASH_DEL(h->names, name);
	holders_remove(h, &name->slot);
	free(name);
}

void holders_remove_name(struct holders *h, uint64_t token)
{
	struct name *name, *next;

	HASH_FIND(hh, h->names, &token, sizeof(token), name);
	if (name != NULL) {
		remove_name(h, name);
	} else if (token == 0) {
		h->last_token = 0;
		HASH_ITER (hh, h->names, name, next) {
			remove_name(h, name);
		}
	}
}

void holders_set_client(struct holders *h, uint64_t owner, uint32_t pid)
{
	const uint64_t grant = ++h->numbers->last;

	if (owner == 0) {
		h->numbers->to_lease = grant;
		return;
	}
	h->numbers->to_client = grant;
	TABLE_GET(h->clients, owner, owner)->is = (struct holders_client){grant, pid, task_clock()};
}

void holders_remove_client(struct holders *h, uint64_t owner)
{
	struct client *c = TABLE_FIND(h->clients, owner);

	if (c != NULL) {
		TABLE_DROP(h->clients, c);
	}
}

struct holders_client holders_client(const struct holders *h, uint64_t owner)
{
	const struct client *c = TABLE_FIND(h->clients, owner);

	if (owner == 0) {
		return (struct holders_client){.grant = h->numbers->to_lease};
	}
	return c != NULL ? c->is : (struct holders_client){.grant = h->inherited_client_grant};
}

uint64_t holders_last_client_grant(const struct holders *h)
{
	return MAX(h->numbers->to_client, h->inherited_client_grant);
}

uint64_t holders_last_grant(const struct holders *h)
{
	return h->numbers->last;
}

uint64_t holders_last_token(const struct holders *h)
{
	return h->last_token;
}

uint64_t holders_grant(const struct holders *h, uint32_t slot)
{
	return h->grants[slot];
}

void holders_restore_grant(struct holders *h, uint32_t slot, uint64_t grant)
{
	if (slot != 0 && grant != 0) {
		h->grants[slot] = grant;
	}
}

const struct journal_holder *holders_next(
	const struct holders *h, uint64_t after_grant, uint64_t after_token, uint32_t *slot)
{
	while (h->numbers->last > after_grant && *slot < journal_head(h->journal)->n_holders) {
		const struct journal_holder *s = holder_at(h, ++*slot);

		if (h->grants[*slot] > (s->kind == JOURNAL_BY_NAME ? after_token : after_grant)) {
			return s;
		}
	}
	return NULL;
}
