/*
 * lock_model.c - see lock_model.h.
 */
#include "tests/lib/lock_model.h"

#include <utlist.h>

#include "include/coordfs/util.h"

/* --- parties ------------------------------------------------------------------------- */

struct model_party *lock_model_find(
	const struct model_lock *l, uint64_t session, uint64_t owner, bool record)
{
	struct model_party *p;

	DL_FOREACH (l->parties, p) {
		if (p->session == session && p->owner == owner && p->record == record) {
			return p;
		}
	}
	return NULL;
}

struct model_party *lock_model_party(
	struct model_lock *l, uint64_t session, uint64_t owner, bool record)
{
	struct model_party *p = lock_model_find(l, session, owner, record);

	if (p == NULL) {
		p = xcalloc(1, sizeof *p);
		p->session = session;
		p->owner = owner;
		p->record = record;
		DL_APPEND(l->parties, p);
	}
	return p;
}

bool lock_model_holds_any(const struct model_party *p)
{
	for (size_t b = 0; b < LOCK_MODEL_BYTES; b++) {
		if (p->held[b] != MODEL_NONE) {
			return true;
		}
	}
	return false;
}

bool lock_model_holds_all(const struct model_party *p, enum model_mode mode, size_t from, size_t to)
{
	for (size_t b = from; b <= to; b++) {
		if (p->held[b] != mode) {
			return false;
		}
	}
	return true;
}

bool lock_model_is_waiting(const struct model_lock *l, const struct model_party *p)
{
	const struct model_wait *w;

	DL_FOREACH (l->waits, w) {
		if (w->party == p) {
			return true;
		}
	}
	return false;
}

struct model_wait *lock_model_wait(
	const struct model_lock *l, const struct model_party *p, uint64_t seq)
{
	struct model_wait *w;

	DL_FOREACH (l->waits, w) {
		if (w->party == p && w->seq == seq) {
			return w;
		}
	}
	return NULL;
}

size_t lock_model_n_holders(const struct model_lock *l)
{
	const struct model_party *p;
	size_t n = 0;

	DL_FOREACH (l->parties, p) {
		n += lock_model_holds_any(p);
	}
	return n;
}

void lock_model_forget_idle(struct model_lock *l)
{
	struct model_party *p, *next;

	DL_FOREACH_SAFE (l->parties, p, next) {
		if (!lock_model_holds_any(p) && !lock_model_is_waiting(l, p)) {
			DL_DELETE(l->parties, p);
			free(p);
		}
	}
}

void lock_model_fini(struct model_lock *l)
{
	struct model_party *p, *next_party;
	struct model_wait *w, *next_wait;

	DL_FOREACH_SAFE (l->waits, w, next_wait) {
		free(w);
	}
	DL_FOREACH_SAFE (l->parties, p, next_party) {
		free(p);
	}
	*l = (struct model_lock){0};
}

/* --- conflicts and grants ------------------------------------------------------------ */

static bool clash(enum model_mode a, enum model_mode b)
{
	return a != MODEL_NONE && b != MODEL_NONE && (a == MODEL_EXCLUSIVE || b == MODEL_EXCLUSIVE);
}

bool lock_model_holder_blocks(const struct model_party *p, const struct model_wait *w)
{
	for (size_t b = w->from; p != w->party && b <= w->to; b++) {
		if (clash(p->held[b], w->mode)) {
			return true;
		}
	}
	return false;
}

bool lock_model_waiter_blocks(const struct model_wait *o, const struct model_wait *w)
{
	return !lock_model_holds_any(w->party) && o->party != w->party && clash(o->mode, w->mode) &&
	       o->from <= w->to && w->from <= o->to;
}

/* Must `w` wait for a holder, or for a waiter that comes before `end`? NULL: for any waiter. */
static bool blocked(
	const struct model_lock *l, const struct model_wait *w, const struct model_wait *end)
{
	const struct model_party *p;

	DL_FOREACH (l->parties, p) {
		if (lock_model_holder_blocks(p, w)) {
			return true;
		}
	}
	for (const struct model_wait *o = l->waits; o != end; o = o->next) {
		if (lock_model_waiter_blocks(o, w)) {
			return true;
		}
	}
	return false;
}

/* Grant `w`. Its token also replaces that of the adjacent bytes that the party holds in the same
 * mode, because they become one range. */
static void hold(struct model_lock *l, const struct model_wait *w)
{
	struct model_party *p = w->party;
	size_t from = w->from;
	size_t to = w->to;
	uint64_t token = w->promised > l->newest ? w->promised : l->next_token++;

	while (from > 0 && p->held[from - 1] == w->mode) {
		from--;
	}
	while (to < LOCK_MODEL_BYTES - 1 && p->held[to + 1] == w->mode) {
		to++;
	}
	for (size_t b = from; b <= to; b++) {
		p->held[b] = w->mode;
		p->token[b] = token;
		p->asker[b] = w->asker;
	}
	p->seq = w->seq;
	l->newest = token;
}

static void let_go(struct model_party *p, size_t from, size_t to)
{
	for (size_t b = from; b <= to; b++) {
		p->held[b] = MODEL_NONE;
		p->token[b] = 0;
	}
}

/* Grant the first waiting request that nothing blocks, and repeat until there is none. */
static void settle(struct model_lock *l)
{
	struct model_wait *w = l->waits;

	l->was_free |= lock_model_n_holders(l) == 0;
	while (w != NULL) {
		if (blocked(l, w, w)) {
			w = w->next;
			continue;
		}
		DL_DELETE(l->waits, w);
		hold(l, w);
		free(w);
		w = l->waits;
	}
}

/* Drop the party's waiting request `seq`, or all of them if seq is 0. Returns whether any was
 * dropped. */
static bool drop_waits(struct model_lock *l, const struct model_party *p, uint64_t seq)
{
	struct model_wait *w, *next;
	bool any = false;

	DL_FOREACH_SAFE (l->waits, w, next) {
		if (w->party == p && (seq == 0 || w->seq == seq)) {
			DL_DELETE(l->waits, w);
			free(w);
			any = true;
		}
	}
	return any;
}

/* --- requests ------------------------------------------------------------------------ */

static enum model_outcome request(struct model_lock *l, const struct model_wait *w, bool may_wait)
{
	struct model_wait *queued;

	if (!blocked(l, w, NULL)) {
		hold(l, w);
		settle(l);
		return MODEL_GRANTED;
	}
	if (!may_wait) {
		return MODEL_REFUSED;
	}
	queued = xmemdup(w, sizeof *w);
	DL_APPEND(l->waits, queued);
	return MODEL_WAITS;
}

/* Change the mode of a flock, as flock(2) does: in place if no other holder is in the way; else the
 * old lock is released and the request waits like any other. */
static enum model_outcome convert(struct model_lock *l, const struct model_wait *w, bool may_wait)
{
	struct model_party *p = w->party;

	if (w->mode == MODEL_SHARED) {
		for (size_t b = 0; b < LOCK_MODEL_BYTES; b++) {
			p->held[b] = MODEL_SHARED; /* keeps its token */
			p->asker[b] = w->asker;
		}
		p->seq = w->seq;
		settle(l);
		return MODEL_GRANTED;
	}
	if (lock_model_n_holders(l) == 1) {
		hold(l, w);
		return MODEL_GRANTED;
	}
	let_go(p, 0, LOCK_MODEL_BYTES - 1);
	settle(l);
	return request(l, w, may_wait);
}

enum model_outcome lock_model_acquire(
	struct model_lock *l, const struct model_wait *w, bool may_wait)
{
	struct model_party *p = w->party;

	if (lock_model_holds_all(p, w->mode, w->from, w->to)) {
		return MODEL_GRANTED;
	}
	if (p->record) {
		return request(l, w, may_wait);
	}
	if (lock_model_holds_any(p)) {
		return convert(l, w, may_wait);
	}
	if (drop_waits(l, p, 0)) {
		settle(l); /* the dropped wait may have blocked others */
	}
	return request(l, w, may_wait);
}

void lock_model_release(struct model_lock *l, struct model_party *p, size_t from, size_t to)
{
	if (p->record) {
		let_go(p, from, to);
	} else {
		let_go(p, 0, LOCK_MODEL_BYTES - 1);
		(void)drop_waits(l, p, 0);
	}
	settle(l);
}

void lock_model_cancel(struct model_lock *l, struct model_party *p, uint64_t seq)
{
	if (!drop_waits(l, p, seq) && !p->record && p->seq == seq) {
		let_go(p, 0, LOCK_MODEL_BYTES - 1);
	}
	settle(l);
}

void lock_model_end_session(struct model_lock *l, uint64_t session)
{
	struct model_party *p, *next;

	DL_FOREACH_SAFE (l->parties, p, next) {
		if (p->session == session) {
			(void)drop_waits(l, p, 0);
			DL_DELETE(l->parties, p);
			free(p);
		}
	}
	settle(l);
}
