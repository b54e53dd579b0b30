/*
 * pace.c - a queue of jobs for each caller, and the budget of a turn: see pace.h.
 */
#include "api/values/pace.h"

#include <uthash.h>
#include <utlist.h>

#include "include/coordfs/util.h"

struct pace_caller {
	uintptr_t id;
	struct pace_job *jobs; /* utlist, oldest first; never empty */
	UT_hash_handle hh;     /* pace->callers */
};

static void on_due(struct due *d);

static bool has_budget(const struct pace *p)
{
	return p->spent < PACE_TURN;
}

/* Only the timeout renews the budget. A new uv_now() is no new turn: each request updates it. */
void pace_charge(struct pace *p, uint64_t cost)
{
	if (p->due.fn == NULL) {
		due_set(p->dues, &p->due, 1, on_due);
	}
	p->spent += cost;
}

void pace_cancel(struct pace *p, struct pace_job *job)
{
	struct pace_caller *c = TAKE(job->caller);

	if (c == NULL) {
		return;
	}
	DL_DELETE(c->jobs, job);
	if (c->jobs == NULL) {
		TABLE_DROP(p->callers, c);
	}
}

static void run(struct pace *p, struct pace_job *job)
{
	const uint64_t spent = p->spent, began_ns = uv_hrtime();

	pace_charge(p, PACE_JOB);
	job->fn(job->arg);
	if (p->is_timed) {
		p->spent = MAX(p->spent, spent + (uv_hrtime() - began_ns));
	}
}

/* Take the first job of the first caller, which then goes to the end. */
static struct pace_job *take_next(struct pace *p)
{
	struct pace_caller *c = p->callers;
	struct pace_job *job = c->jobs;

	if (c->hh.next != NULL) {
		HASH_DEL(p->callers, c);
		HASH_ADD(hh, p->callers, id, sizeof c->id, c);
	}
	pace_cancel(p, job);
	return job;
}

static void on_due(struct due *d)
{
	struct pace *p = CONTAINER_OF(d, struct pace, due);

	p->spent =
		MIN(p->spent - MIN(p->spent, PACE_TURN), (uint64_t)PACE_TURNS_OWED_MAX * PACE_TURN);
	if (p->spent > 0) {
		pace_charge(p, 0);
	}
	if (p->callers != NULL && has_budget(p)) {
		p->begin(p->ctx);
	}
	while (p->callers != NULL && has_budget(p)) {
		run(p, take_next(p));
	}
}

bool pace_is_free(const struct pace *p)
{
	return p->callers == NULL && has_budget(p);
}

void pace_continue(struct pace *p, struct pace_job *job, const void *caller)
{
	const uintptr_t id = (uintptr_t)caller;

	job->caller = TABLE_GET(p->callers, id, id);
	DL_PREPEND(job->caller->jobs, job);
}

void pace_run(struct pace *p, struct pace_job *job, const void *caller)
{
	const uintptr_t id = (uintptr_t)caller;

	ASSERT(job->caller == NULL);
	if (pace_is_free(p)) {
		run(p, job);
		return;
	}
	job->caller = TABLE_GET(p->callers, id, id);
	DL_APPEND(job->caller->jobs, job);
}
