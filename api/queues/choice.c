/*
 * choice.c - takes a message from the first of several queues that has one.
 *
 * The queues may have different owners. Each is asked in turn, without waiting. If none has a
 * message, the choice waits at all of them and takes the first message that comes; another one that
 * was on its way goes back uncounted.
 */
#include "api/queues/choice.h"

#include "include/coordfs/receipt.h"
#include "include/coordfs/util.h"

struct candidate {
	struct choice *of;
	struct core_pop *pop; /* borrowed from the core; NULL: not asked now */
};

struct choice {
	struct core *core;
	struct choice_request request;
	bool waits; /* at all queues */
	choice_fn *done;
	void *arg;
	struct candidate candidates[CHOICE_QUEUES_MAX];
};

static void on_pop(void *arg, enum status st);

static void ask(struct choice *c, size_t i)
{
	struct candidate *at = &c->candidates[i];

	at->of = c;
	at->pop = core_queue_pop(c->core, c->request.from.queues[i], c->waits, on_pop, at);
	core_pop_backdate(at->pop, c->request.waited_ms);
	core_pop_note_withheld(at->pop, c->request.withheld);
	core_pop_set_worker(at->pop, &c->request.worker);
	if (c->request.only_new) {
		core_pop_only_new(at->pop);
	}
	if (c->request.for_lease) {
		core_pop_for_lease(at->pop);
	}
}

static void withdraw(struct choice *c)
{
	for (size_t i = 0; i < c->request.from.n; i++) {
		if (c->candidates[i].pop != NULL) {
			core_pop_interrupt(c->core, c->candidates[i].pop);
		}
	}
}

void choice_cancel(struct choice *c)
{
	withdraw(c);
	free(c);
}

/* core_pop_fn */
static void on_pop(void *arg, enum status st)
{
	struct candidate *at = arg;
	struct choice *c = at->of;
	struct core_pop *pop = TAKE(at->pop);
	const size_t i = (size_t)(at - c->candidates);

	if (st == ST_CANCELLED) {
		return; /* by withdraw() */
	}
	if (st == ST_BUSY && i + 1 < c->request.from.n) {
		ask(c, i + 1);
	} else if ((st == ST_BUSY || st == ST_TIMEOUT || st == ST_NO_SPACE) && c->request.wait) {
		c->waits = true;
		for (size_t k = 0; k < c->request.from.n; k++) {
			ask(c, k);
		}
	} else {
		withdraw(c);
		c->done(c->arg, st, st == ST_OK ? pop : NULL, c->request.from.queues[i]);
		free(c);
	}
}

struct choice *choice_begin(
	struct core *core, const struct choice_request *request, choice_fn *done, void *arg)
{
	struct choice *c = xcalloc(1, sizeof *c);

	c->core = core;
	c->request = *request;
	c->waits = request->wait && request->from.n == 1;
	c->done = done;
	c->arg = arg;
	ask(c, 0);
	return c;
}
