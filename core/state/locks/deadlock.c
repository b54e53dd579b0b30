/*
 * deadlock.c - which tasks a wait blocks, and the search for rings of waits.
 *
 * The graph: A waiter waits for each holder and for each earlier waiter that it conflicts with. A
 * holder leads on to the waits that keep its tasks from releasing the lock. These are waits of the
 * same session that block the thread that asked for the lock, or that block a whole process: the
 * one that asked, or the one that opened the file. (A shell that locks a file by flock(1) holds the
 * lock as its opener, since flock(1) has ended.) A lock held by name leads nowhere, since any
 * process on the node may release it. A wait ends only when everything that it waits for has ended,
 * so every ring is a deadlock.
 *
 * The search runs when a node reports which tasks a wait blocks (LockBlocked), and only from that
 * wait: a new wait is what closes a ring. Nodes report a wait for a delegated lock only after the
 * delegation has ended. Until then the holders are unknown, and no ring can prevent that end. A
 * wait whose tasks hold nothing cannot be part of a ring; session->holds shows this without a
 * search, and most waits are like that.
 *
 * The search is breadth-first, so it reports a shortest ring. If a lock has only flock claims,
 * every waiter waits in the end for every holder, so the search skips the other waiters. It gives
 * up after LOOKS_MAX claims, at the same point on every node, since the lists have the same order
 * everywhere.
 */
#include "core/state/internal.h"

#include "core/state/plant.h"

/* Claims that a search visits, in a few ms. Arbitrary; rings are far shorter. */
#define LOOKS_MAX 65536u

/* A wait that the search has reached. */
struct step {
	struct claim *wait;
	size_t from; /* index of the step that waits for this one; the first step has its own */
	const struct claim *holder; /* the holder in between; NULL: an earlier waiter */
};

struct search {
	struct state *s;
	struct claim *start;
	struct step *steps; /* owned */
	size_t n, cap;
	size_t looks;
	bool closed; /* a ring was found: `last` leads back to the start */
	struct step last;
};

/* --- what is known of processes ----------------------------------------------------------- */

void holds_count(struct claim *c, bool more)
{
	struct holds *holds = c->of->holds;
	uint32_t by = more ? 1 : UINT32_MAX; /* -1 modulo 2^32 */

	if (c->name || c->of->is_lease) {
		return;
	}
	if (holds == NULL) {
		holds = c->of->holds = xcalloc(1, sizeof *holds);
	}
	holds->n += by;
	holds->threads[c->task.tid % HOLDS_SLOTS] += by;
	holds->processes[c->task.pid % HOLDS_SLOTS] += by;
	if (c->opener.pid != c->task.pid) {
		holds->processes[c->opener.pid % HOLDS_SLOTS] += by;
	}
	if (holds->n == 0 && c->of->client) { /* there may be thousands of them */
		free(TAKE(c->of->holds));
	}
}

/* May the task hold a lock? `tid` is as in struct sleeper_key. */
static bool may_hold(const struct session *of, uint32_t pid, uint32_t tid)
{
	return of->holds != NULL && (tid == 0 ? of->holds->processes[pid % HOLDS_SLOTS]
					      : of->holds->threads[tid % HOLDS_SLOTS]) > 0;
}

/* The `tid` for the sleeper_key of a blocked task. */
static uint32_t tid_blocked(uint32_t tid, bool alone)
{
	return alone || STATE_PLANTED(PLANT_STATE_THREADS_ACCUSED) ? 0 : tid;
}

bool state_may_hold(const struct state *s, uint64_t session, const struct core_blocked *task)
{
	const struct session *of = session_find(s, session);

	return of != NULL && may_hold(of, task->pid, tid_blocked(task->tid, task->alone));
}

/* Keeps the list in the order of sequence numbers, since a snapshot loses the order of arrival. */
static void sleeper_add(struct sleeper *p, struct blocked_task *t)
{
	struct blocked_task *at = p->tasks == NULL ? NULL : p->tasks->prev; /* the last one */

	while (at != NULL && at->wait->seq > t->wait->seq) {
		at = at == p->tasks ? NULL : at->prev;
	}
	t->of = p;
	if (at == NULL) {
		DL_PREPEND(p->tasks, t);
	} else {
		DL_APPEND_ELEM(p->tasks, at, t);
	}
}

void blocked_clear(struct state *s, struct claim *c)
{
	struct blocked *b = TAKE(c->blocked);

	for (size_t i = 0; b != NULL && i < b->n; i++) {
		struct sleeper *p = b->tasks[i].of;

		DL_DELETE(p->tasks, &b->tasks[i]);
		if (p->tasks == NULL) {
			TABLE_DROP(s->sleepers, p);
		}
	}
	free(b);
}

void blocked_set(struct state *s, struct claim *c, Wire__Task *const *tasks, size_t n, bool report)
{
	struct blocked *b;

	blocked_clear(s, c);
	if (n == 0) {
		return;
	}
	b = xcalloc(1, sizeof *b + n * sizeof b->tasks[0]);
	b->report = report;
	for (size_t i = 0; i < n; i++) {
		const Wire__Task *task = tasks[i];
		const struct sleeper_key key = {
			c->session, task->start, task->pid, tid_blocked(task->tid, task->alone)};
		struct blocked_task *t = &b->tasks[b->n];

		if (key.pid != 0 && key.start != 0 && (task->tid != 0 || task->alone)) {
			*t = (struct blocked_task){
				.wait = c, .tid = task->tid, .alone = task->alone};
			sleeper_add(TABLE_GET(s->sleepers, key, key), t);
			b->n++;
		}
	}
	c->blocked = b;
}

size_t state_blocked(const struct claim *waiter, struct core_blocked *ret_tasks)
{
	const struct blocked *b = waiter->blocked;
	size_t n = b == NULL ? 0 : b->n;

	for (size_t i = 0; i < n; i++) {
		const struct blocked_task *t = &b->tasks[i];

		ret_tasks[i] = (struct core_blocked){.pid = t->of->key.pid,
			.tid = t->tid,
			.start = t->of->key.start,
			.alone = t->alone};
	}
	return n;
}

/* --- the search --------------------------------------------------------------------------- */

static void push(struct search *q, struct step step)
{
	if (q->n == q->cap) {
		q->cap = MAX(2 * q->cap, 16);
		q->steps = xrealloc(q->steps, q->cap * sizeof *q->steps);
	}
	q->steps[q->n++] = step;
}

static void reach(struct search *q, struct claim *wait, size_t from, const struct claim *holder)
{
	const struct step step = {wait, from, holder};

	if (wait == q->start) {
		q->closed = true;
		q->last = step;
	} else if (wait->reached != q->s->searches) {
		wait->reached = q->s->searches;
		push(q, step);
	}
}

/* Count one more visited claim. Returns false if the search is over. */
static bool goes_on(struct search *q)
{
	return !q->closed && ++q->looks <= LOOKS_MAX;
}

static bool same_process(const struct core_task *a, const struct core_task *b)
{
	return a->pid == b->pid && a->start == b->start;
}

/* Follow the waits that block this thread or, with `tid` 0, its whole process. */
static void follow_task(struct search *q, size_t from, const struct claim *holder,
	const struct core_task *task, uint32_t tid)
{
	const struct sleeper_key key = {holder->session, task->start, task->pid, tid};
	const struct sleeper *p =
		TABLE_FIND(q->s->sleepers, key); /* no sleeper has pid 0 or start 0 */

	for (const struct blocked_task *t = p == NULL ? NULL : p->tasks; t != NULL && goes_on(q);
		t = t->next) {
		reach(q, t->wait, from, holder);
	}
}

static void follow_holder(struct search *q, size_t from, const struct claim *holder)
{
	if (holder->name) {
		return;
	}
	follow_task(q, from, holder, &holder->task, 0);
	if (holder->task.tid != 0) {
		follow_task(q, from, holder, &holder->task, holder->task.tid);
	}
	if (!same_process(&holder->opener, &holder->task)) {
		follow_task(q, from, holder, &holder->opener, 0);
	}
}

/* On a lock with only flock claims: follow all holders, once for all waiters of the lock. */
static void expand_lock(struct search *q, size_t from, struct lock *l)
{
	const struct claim *h;

	if (l->searched == q->s->searches) {
		return;
	}
	l->searched = q->s->searches;
	for (h = l->holders; h != NULL && goes_on(q); h = h->next) {
		follow_holder(q, from, h);
	}
}

/* Follow the claims that block the wait, by the rules of lock_blocks(). */
static void expand_ranges(struct search *q, size_t from)
{
	struct claim *wait = q->steps[from].wait;
	const struct lock_want want = want_of(wait);
	bool holds_some = false;

	for (const struct claim *h = wait->lock->holders; h != NULL && goes_on(q); h = h->next) {
		holds_some = holds_some || want_is_own(&want, h);
		if (want_conflicts(&want, h)) {
			follow_holder(q, from, h);
		}
	}
	for (struct claim *c = wait->lock->waiters; !holds_some && c != wait && goes_on(q);
		c = c->next) {
		if (want_conflicts(&want, c)) {
			reach(q, c, from, NULL);
		}
	}
}

static void search_run(struct search *q)
{
	q->s->searches++;
	push(q, (struct step){.wait = q->start});
	for (size_t at = 0; at < q->n && !q->closed && q->looks <= LOOKS_MAX; at++) {
		struct lock *l = q->steps[at].wait->lock;

		if (l->n_records > 0) {
			expand_ranges(q, at);
		} else {
			expand_lock(q, at, l);
		}
	}
}

/* --- what it has found -------------------------------------------------------------------- */

/* Get the earlier waiter that blocks `wait`, on a lock with only flock claims, whose holders do not
 * conflict with `wait`. */
static const struct claim *ahead_of(const struct claim *wait)
{
	const struct lock_want want = want_of(wait);
	const struct claim *c = wait->prev;

	while (!want_conflicts(&want, c)) {
		c = c->prev;
	}
	return c;
}

/* Add `wait` to a ring that goes on behind `holder`. If the two do not conflict, an earlier waiter
 * comes in between. Returns the number of entries added. */
static size_t put_wait(
	struct deadlock_wait *ring, const struct claim *wait, const struct claim *holder)
{
	const struct lock_want want = want_of(wait);

	if (holder == NULL || want_conflicts(&want, holder)) {
		ring[0] = (struct deadlock_wait){wait, holder};
		return 1;
	}
	ring[0] = (struct deadlock_wait){wait, NULL};
	ring[1] = (struct deadlock_wait){ahead_of(wait), holder};
	return 2;
}

/* Build the ring from its start; the steps are linked from the end. */
static struct deadlock_wait *ring_of(struct search *q, size_t *ret_n)
{
	size_t *path = xcalloc(q->n, sizeof *path);
	struct deadlock_wait *ring = xcalloc(2 * q->n, sizeof *ring);
	size_t n = 0;

	for (size_t at = q->last.from; at != 0; at = q->steps[at].from) {
		path[n++] = at;
	}
	*ret_n = put_wait(ring, q->start, n > 0 ? q->steps[path[n - 1]].holder : q->last.holder);
	while (n-- > 0) {
		*ret_n += put_wait(ring + *ret_n, q->steps[path[n]].wait,
			n > 0 ? q->steps[path[n - 1]].holder : q->last.holder);
	}
	free(path);
	return ring;
}

static void ring_told(struct search *q, bool ends)
{
	struct deadlock_wait *ring;
	size_t n;

	if (q->s->hooks.deadlock != NULL) {
		ring = ring_of(q, &n);
		q->s->hooks.deadlock(q->s->hooks.ctx, ring, n, ends);
		free(ring);
	}
}

/* Search for a ring through `wait`. A ring is reported, and ends the wait unless the node asked
 * only for the report. */
static void look_from(struct state *s, struct claim *wait)
{
	struct search q = {.s = s, .start = wait};
	bool ends = !wait->blocked->report;

	search_run(&q);
	if (q.closed) {
		ring_told(&q, ends);
	}
	free(q.steps);
	if (q.closed && ends) {
		outcome_add(s, wait->of, wait->seq, ST_DEADLOCK, 0);
		claim_end(s, wait);
	}
}

/* --- when it is looked for ---------------------------------------------------------------- */

static bool holds_anything(const struct claim *wait)
{
	const struct blocked *b = wait->blocked;

	for (size_t i = 0; b != NULL && i < b->n; i++) {
		const struct sleeper_key *key = &b->tasks[i].of->key;

		if (may_hold(wait->of, key->pid, key->tid)) {
			return true;
		}
	}
	return false;
}

/* Get the waiter that the command refers to; NULL: it no longer waits. */
static struct claim *wait_of(const struct state *s, const struct session *of,
	const struct lock_ref *ref, uint64_t acquire_seq)
{
	const struct lock *l = lock_find(s, ref->name, ref->name_len);
	const struct lock_want want = {.session = of->id,
		.owner = ref->owner,
		.record = ref->kind == WIRE__LOCK_KIND__RECORD};
	struct claim *c;

	if (l == NULL) {
		return NULL;
	}
	if (!want.record) {
		c = claim_find(s, of->id, ref->owner);
		return c != NULL && c->lock == l && c->token == 0 && c->seq == acquire_seq ? c
											   : NULL;
	}
	DL_FOREACH (l->waiters, c) {
		if (c->seq == acquire_seq && want_is_own(&want, c)) {
			return c;
		}
	}
	return NULL;
}

enum status deadlock_annotate(struct state *s, struct session *of, const struct lock_ref *ref,
	const Wire__LockBlocked *cmd)
{
	struct claim *wait;

	if (!lock_ref_is_valid(ref) || cmd->n_tasks > CORE_BLOCKED_MAX) {
		return ST_DENIED;
	}
	wait = wait_of(s, of, ref, cmd->acquire_seq);
	if (wait != NULL && wait->lock->delegate == NULL) {
		lock_touch(s, wait->lock);
		blocked_set(s, wait, cmd->tasks, cmd->n_tasks, cmd->report);
		if (holds_anything(wait) && !STATE_PLANTED(PLANT_STATE_RING_UNSEEN)) {
			look_from(s, wait);
		}
	}
	return ST_OK;
}
