/*
 * permit.c - see permit.h.
 *
 * The permit is a line that no name has. A node pins it while one of its callers uses it, and
 * during the rest that follows. The home of the line lets the nodes take turns.
 *
 *   FREE --a caller waits--> ASKED --pinned--> USED --applied--> ENDED --next turn--> RESTS -->
 * FREE
 */
#include "core/cache/permit.h"

#include <utlist.h>
#include <xxhash.h>

#include "core/cache/op.h"
#include "core/state/work.h"

/* The rest is so many times as long as the use, which leaves the servers three quarters of their
 * time. Arbitrary. */
#define REST_TIMES 3
/* Of the rest, and of the time until the command is sent: a caller may wait for a silent machine.
 * A client that keeps a line for several seconds may lose its session. */
#define LIMIT_MS 1000
/* A write-back comes later and cannot be timed, so its rest follows from its work: a millisecond
 * for a hundred names. */
#define STEPS_PER_REST_MS (100 * WORK_OF_OBJECT)

/* --- callers ---------------------------------------------------------------------------------- */

void permit_want(struct node *n, struct permit_wait *w, void (*granted)(void *arg), void *arg)
{
	const struct core_author by = author_of_call(n);

	*w = (struct permit_wait){
		granted, arg, XXH3_64bits_withSeed(by.token, strlen(by.token), by.uid)};
	DL_APPEND(n->caches->permits.waiting, w);
}

bool permit_has_lapsed(struct node *n, struct permit_wait *w)
{
	struct permits *p = &n->caches->permits;

	if (p->holder != w) {
		DL_APPEND(p->waiting, w);
	}
	return p->holder != w;
}

void permit_spend(struct node *n, const struct permit_wait *w, const struct command *c)
{
	struct permits *p = &n->caches->permits;

	if (p->holder == w) {
		p->incarnation = c->incarnation;
		p->seq = c->seq;
	}
}

void permit_charge(struct node *n, const struct permit_wait *w, uint64_t steps)
{
	if (n->caches->permits.holder == w) {
		n->caches->permits.rest_ms = steps / STEPS_PER_REST_MS;
	}
}

void permit_end(struct node *n, struct permit_wait *w)
{
	struct permits *p = &n->caches->permits;

	if (p->holder == w) {
		p->holder = NULL;
	} else if (w->prev != NULL) {
		DL_DELETE(p->waiting, w);
		w->prev = NULL;
	}
}

/* --- the line --------------------------------------------------------------------------------- */

static uint64_t key_of_permit(void)
{
	return cache_key(CORE_CACHE_ROOT, (struct core_name){"/", 1});
}

/* core_cache_fn. The node stops, or its token may write nothing. The caller's command will fail. */
static void refused(void *arg, enum status st, uint64_t file)
{
	((struct permits *)arg)->op = NULL;
}

static void ask(struct node *n, struct permits *p)
{
	p->op = cache_op_new(n, refused, p);
	p->op->is_permit = p->op->change = p->op->no_bytes = true;
	p->op->deadline_ms = UINT64_MAX; /* the callers have their own */
	p->op->keys = (struct cache_keys){{key_of_permit()}, 1};
	cache_op_wait_on(n, p->op, key_of_permit());
	p->step = PERMIT_ASKED;
}

/* Clients vanish often, so they do not keep the line for later. */
static void release(struct node *n, struct permits *p)
{
	struct cache_line *l;

	if (p->op != NULL) {
		core_cache_forget(core_of_node(n), p->op);
	}
	*p = (struct permits){.waiting = p->waiting};
	l = line_find(n, key_of_permit());
	if (n->o.client && p->waiting == NULL && l != NULL && line_is_spare(l)) {
		l->recall = RECALL_EVICT;
		line_queue(n, l);
	}
}

/* --- turns ------------------------------------------------------------------------------------ */

/* The other requests of a caller go behind all that have come during its turn. */
static void send_back(struct permits *p)
{
	struct permit_wait *w, *next, *same = NULL;

	DL_FOREACH_SAFE (p->waiting, w, next) {
		if (w->caller == p->caller) {
			DL_DELETE(p->waiting, w);
			DL_APPEND(same, w);
		}
	}
	DL_CONCAT(p->waiting, same);
}

static void grant(struct node *n, struct permits *p)
{
	struct permit_wait *w = p->waiting;

	permit_end(n, w);
	p->step = PERMIT_USED;
	p->holder = w;
	p->caller = w->caller;
	p->granted_ms = n->now_ms;
	w->granted(w->arg);
}

static bool is_in_use(const struct node *n, const struct permits *p)
{
	if (p->seq == 0) {
		return p->holder != NULL && n->now_ms < p->granted_ms + LIMIT_MS;
	}
	return state_is_unfinished(n->state) ||
	       (p->incarnation == n->lease.incarnation && submit_is_under_way(n, p->seq));
}

/* The clock stands still during a turn, so the use is timed in the next one. */
static void time_use(const struct node *n, struct permits *p)
{
	if (p->step == PERMIT_USED && !is_in_use(n, p)) {
		p->step = PERMIT_ENDED;
		p->holder = NULL;
		p->until_ms = n->now_ms + 1;
	} else if (p->step == PERMIT_ENDED && n->now_ms >= p->until_ms) {
		p->step = PERMIT_RESTS;
		p->rest_ms = MAX(p->rest_ms, REST_TIMES * (n->now_ms - p->granted_ms));
		p->until_ms = n->now_ms + MIN(p->rest_ms, LIMIT_MS);
	}
}

bool permits_turn(struct node *n)
{
	struct permits *p = &n->caches->permits;

	time_use(n, p);
	if (p->step == PERMIT_FREE && p->waiting != NULL && node_refusal(n) == ST_OK) {
		ask(n, p);
	} else if (p->step == PERMIT_ASKED && p->waiting == NULL) {
		release(n, p);
	} else if (p->step == PERMIT_ASKED && (p->op == NULL || p->op->n_pins > 0)) {
		grant(n, p);
	} else if (p->step == PERMIT_RESTS && n->now_ms >= p->until_ms) {
		send_back(p);
		release(n, p);
	} else {
		return false;
	}
	return true;
}

uint64_t permits_next_turn_ms(const struct node *n)
{
	return n->caches->permits.until_ms;
}
