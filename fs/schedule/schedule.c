/*
 * schedule.c - chooses the call that begins next, and says which calls are to come.
 */
#include <utlist.h>

#include "include/coordfs/check.h"
#include "include/coordfs/util.h"
#include "fs/schedule/queues.h"

/* --- directories that a lookup moves -------------------------------------------------------- */

/* Does the call take a lock that the kernel needs to move a directory out of `dir`? */
static bool hinders_move(const struct call *c, uint64_t dir)
{
	return c->names[0].dir == dir ||
	       (c->op >= CALL_RENAME && c->names[0].dir != c->names[1].dir);
}

static bool yields(const struct schedule *s, const struct call *c, uint64_t now_ms)
{
	const uint64_t for_ms = s->left_tid != 0 ? SCHEDULE_MOVE_MS : SCHEDULE_TICK_MS;

	return s->left_dir != 0 && now_ms < s->left_ms + for_ms && hinders_move(c, s->left_dir);
}

bool schedule_yield(
	struct schedule *s, uint64_t dir, uint64_t to_dir, uint32_t tid, uint64_t now_ms)
{
	const struct scheduled *call = s->in_flight;

	s->left_dir = dir;
	s->left_tid = tid;
	s->left_ms = now_ms;
	while (call != NULL && (!hinders_move(&call->is, dir) || call->is.names[0].dir == to_dir ||
				       call->is.names[1].dir == to_dir)) {
		call = call->next;
	}
	return call != NULL;
}

bool schedule_is_moving(const struct schedule *s, uint64_t dir, uint64_t now_ms)
{
	const struct dir_queue *q = dir_queue_find(s, dir);
	const struct queue_place *place;

	DL_FOREACH (q != NULL && q->n_calls <= SCHEDULE_TURN ? q->places : NULL, place) {
		if (call_moves_dir(&place->call->is)) {
			return now_ms < place->call->age.key + SCHEDULE_WAIT_MS;
		}
	}
	return false;
}

bool schedule_is_urgent(const struct schedule *s, uint64_t dir, uint64_t now_ms)
{
	const struct dir_queue *q = dir_queue_find(s, dir);

	return q != NULL && q->urgent != NULL && now_ms < q->urgent->age.key + SCHEDULE_WAIT_MS;
}

void schedule_thread_runs(struct schedule *s, uint32_t tid)
{
	if (tid == s->left_tid) {
		s->left_tid = 0;
	}
}

/* --- the next call -------------------------------------------------------------------------- */

static bool is_paced(const struct queue_place *place, uint64_t now_ms)
{
	const struct dir_queue *q = place->queue;

	return now_ms < MIN(q->busy_until_ms, q->next_ms) && place->call->number > q->awaited &&
	       now_ms < place->call->age.key + SCHEDULE_MERGE_MS && !place->call->is.is_urgent;
}

/* A call waits only for calls with lower numbers, so the lowest one can always begin. */
static bool can_begin(const struct schedule *s, const struct scheduled *call, uint64_t now_ms)
{
	const struct dir_queue *awaited;

	for (size_t i = 0; i < ARRAY_SIZE(call->places); i++) {
		const struct queue_place *place = &call->places[i];

		if (place->queue != NULL &&
			(place->queue->places != place || is_paced(place, now_ms))) {
			return false;
		}
	}
	awaited = call->is.after_dir != 0 ? dir_queue_find(s, call->is.after_dir) : NULL;
	if (awaited != NULL && awaited->places != NULL &&
		awaited->places->call->number < call->number) {
		return false;
	}
	return !yields(s, &call->is, now_ms);
}

/* Returns the call to look at after one that cannot begin. A rename that has waited for one of its
 * directories for a while is split, so that the other one goes on. */
static struct scheduled *pass_over(struct schedule *s, struct scheduled *call, uint64_t now_ms)
{
	struct scheduled *const before = call == s->turns ? NULL : call->prev;

	if (!call_has_two_dirs(&call->is) || call_moves_dir(&call->is) ||
		now_ms < call->age.key + SCHEDULE_PAUSE_MS) {
		return call->next;
	}
	merge_split(s, call);
	return before != NULL ? before->next : s->turns;
}

struct scheduled *schedule_next_call(struct schedule *s, struct scheduled *blocked, uint64_t now_ms)
{
	struct scheduled *call;

	ASSERT(blocked == NULL || blocked->state == SCHEDULED_LISTED);
	if (now_ms < s->paused_until_ms) {
		return NULL;
	}
	repeats_release_due(s, now_ms);
	call = blocked != NULL ? pass_over(s, blocked, now_ms) : s->turns;
	while (call != NULL && !can_begin(s, call, now_ms)) {
		call = pass_over(s, call, now_ms);
	}
	return call;
}

void schedule_begin(struct schedule *s, struct scheduled *call, uint64_t now_ms)
{
	ASSERT(call->state == SCHEDULED_LISTED);
	for (size_t i = 0; i < ARRAY_SIZE(call->places); i++) {
		struct dir_queue *q = call->places[i].queue;
		const struct waiting_name *w = call->names[i];

		if (q != NULL) {
			ASSERT(q->places == &call->places[i]);
			q->next_ms = now_ms + SCHEDULE_TICK_MS;
		}
		for (size_t step = 0; step < STEPS_ && w != NULL; step++) {
			if (w->steps[step] == call) {
				calls_seal(call);
			}
		}
	}
	calls_move(s, call, SCHEDULED_IN_FLIGHT);
}

void schedule_retry(struct schedule *s, struct scheduled *call)
{
	ASSERT(call->state == SCHEDULED_IN_FLIGHT);
	call->opens = 0;
	calls_move(s, call, SCHEDULED_LISTED);
}

void schedule_end(struct schedule *s, struct scheduled *call)
{
	ASSERT(call->state == SCHEDULED_IN_FLIGHT);
	calls_remove(s, call);
}

void schedule_pause(struct schedule *s, uint64_t now_ms)
{
	s->paused_until_ms = now_ms + SCHEDULE_PAUSE_MS;
}

void schedule_hurry(struct schedule *s)
{
	repeats_release_all(s);
	for (struct dir_queue *q = s->queues; q != NULL; q = q->hh.next) {
		q->awaited = s->last_number;
	}
}

/* --- questions ------------------------------------------------------------------------------ */

bool schedule_is_empty(const struct schedule *s)
{
	return s->n_calls == 0;
}

bool schedule_is_full(const struct schedule *s)
{
	return s->n_calls >= s->calls_max;
}

uint64_t schedule_lag_ms(const struct schedule *s, uint64_t now_ms)
{
	return s->by_age != NULL ? now_ms - s->by_age->key : 0;
}

uint64_t schedule_done_index(const struct schedule *s, uint64_t applied)
{
	return s->by_index != NULL ? MIN(s->by_index->key, applied) : applied;
}

bool schedule_changes_name(const struct schedule *s, uint64_t dir, struct core_name name)
{
	const struct waiting_name *w =
		calls_find_name(s, &(struct call_name){.dir = dir, .name = name});

	return w != NULL && w->n_changes > 0;
}

bool schedule_has_dir(const struct schedule *s, uint64_t dir)
{
	const struct dir_queue *q = dir_queue_find(s, dir);

	return s->compares_all || (q != NULL && q->n_calls > 0);
}

bool schedule_opens(const struct schedule *s, uint64_t inode)
{
	const struct scheduled *call;

	DL_SEARCH_SCALAR(s->in_flight, call, opens, inode);
	return call != NULL;
}
