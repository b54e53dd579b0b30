/*
 * check.c - what is always true of a schedule.
 */
#include <utlist.h>

#include "include/coordfs/check.h"
#include "include/coordfs/util.h"
#include "fs/schedule/queues.h"

struct totals {
	size_t calls, listed, in_flight, names;
};

static void check_call(const struct schedule *s, const struct scheduled *call, struct totals *t)
{
	ASSERT((call->places[1].queue != NULL) == call_has_two_dirs(&call->is));
	ASSERT(call->state == SCHEDULED_IN_FLIGHT || call->opens == 0);
	ASSERT(call->is_comparison == (call->places[0].queue->comparison == call));
	ASSERT(call->by_index.key == call->is.since);
	ASSERT(s->by_index->key <= call->is.since);
	ASSERT(s->by_age->key <= call->age.key);
	t->calls++;
	t->listed += call->state == SCHEDULED_LISTED;
	t->in_flight += call->state == SCHEDULED_IN_FLIGHT;
	t->names += (size_t)(call->names[0] != NULL) + (size_t)(call->names[1] != NULL);
}

static void check_queue(const struct schedule *s, const struct dir_queue *q, struct totals *t)
{
	const struct queue_place *place;
	size_t n = 0;

	DL_FOREACH (q->places, place) {
		ASSERT(place->queue == q);
		if (place == q->places) {
			ASSERT(place->call->state != SCHEDULED_QUEUED);
		} else {
			ASSERT(place->call->state != SCHEDULED_IN_FLIGHT);
			ASSERT(place->prev->call->number <= place->call->number);
		}
		if (place == &place->call->places[0]) {
			check_call(s, place->call, t);
		}
		n++;
	}
	ASSERT(n == q->n_calls);
	ASSERT(q->urgent == NULL || q->urgent->places[0].queue == q);
}

static void check_name(const struct waiting_name *w)
{
	const struct scheduled *before = NULL;

	ASSERT(w->n_calls > 0);
	ASSERT(w->n_changes <= w->n_calls);
	for (size_t i = 0; i < STEPS_; i++) {
		const struct scheduled *call = w->steps[i];

		if (call != NULL) {
			ASSERT(call->state != SCHEDULED_IN_FLIGHT);
			ASSERT(call->names[call_side(&call->is)] == w);
			ASSERT(before == NULL || before->places[0].next == &call->places[0]);
			before = call;
		}
	}
}

void schedule_check(const struct schedule *s)
{
	struct totals t = {0};
	const struct scheduled *call;
	size_t n = 0;

	for (const struct dir_queue *q = s->queues; q != NULL; q = q->hh.next) {
		check_queue(s, q, &t);
	}
	for (const struct waiting_name *w = s->names; w != NULL; w = w->hh.next) {
		check_name(w);
		n += w->n_calls;
	}
	DL_FOREACH (s->held, call) {
		ASSERT(call->names[0]->held == call);
		ASSERT(call->places[0].queue == NULL);
		t.calls++;
		t.names++;
	}
	ASSERT(n == t.names);
	ASSERT(s->n_calls == t.calls);
	DL_COUNT(s->turns, call, n);
	ASSERT(n == t.listed);
	DL_COUNT(s->in_flight, call, n);
	ASSERT(n == t.in_flight);
}
