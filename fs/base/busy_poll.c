/*
 * busy_poll.c - see busy_poll.h.
 */
#include "fs/base/busy_poll.h"

#include "common/guesses.h"
#include "include/coordfs/util.h"

/* Twice the time that it takes to wake the caller's core. */
#define BUSY_POLL_NS 100000
/* After IN_VAIN_MAX times in vain, polls once in 2^IN_VAIN_MAX requests: the callers may do other
 * things in between, or wait for the core that polling keeps busy. */
#define IN_VAIN_MAX 6
/* A caller that returns so soon after another one's request is one of several. A shell that starts
 * programs takes longer. Arbitrary. */
#define BACK_NS 500000
/* For so long several callers are expected to continue. Arbitrary. */
#define CROWD_NS 5000000

static void on_idle(uv_idle_t *idle)
{
	struct busy_poll *a = CONTAINER_OF(idle, struct busy_poll, idle);

	if (uv_hrtime() >= a->until_ns) {
		(void)uv_idle_stop(idle); /* never fails */
		a->in_vain = MIN(a->in_vain + 1, IN_VAIN_MAX);
		a->pass = (1u << a->in_vain) - 1;
	}
}

void busy_poll_init(struct busy_poll *a, uv_loop_t *loop)
{
	(void)uv_idle_init(loop, &a->idle); /* cannot fail */
}

static bool is_back(struct busy_poll *a, uint32_t tid)
{
	for (unsigned i = 0; i < BUSY_POLL_CALLERS; i++) {
		if (a->before[i] == tid) {
			a->before[i] = a->tid;
			return true;
		}
	}
	a->before[a->next] = a->tid;
	a->next = (a->next + 1) % BUSY_POLL_CALLERS;
	return false;
}

/* Has another thread made a request just now? */
static bool is_in_turn(struct busy_poll *a, uint32_t tid, uint64_t now_ns)
{
	uint64_t since_ns = now_ns - a->asked_ns;

	if (is_back(a, tid) && since_ns < BACK_NS) {
		a->crowd_ns = now_ns + CROWD_NS;
	}
	return since_ns < BUSY_POLL_NS;
}

void busy_poll_expect(struct busy_poll *a, uint32_t tid)
{
	uint64_t now_ns = uv_hrtime();
	bool in_turn = a->tid != tid && is_in_turn(a, tid, now_ns);

	a->tid = tid;
	a->asked_ns = now_ns;
	if (in_turn || now_ns < a->crowd_ns) {
		return;
	}
	if (a->pass > 0) {
		a->pass--;
		return;
	}
	guess_count(GUESS_CALLER_RETURNS);
	a->until_ns = now_ns + BUSY_POLL_NS;
	(void)uv_idle_start(&a->idle, on_idle); /* fails only for a NULL callback */
}

void busy_poll_asked(struct busy_poll *a)
{
	if (uv_is_active((uv_handle_t *)&a->idle)) {
		(void)uv_idle_stop(&a->idle); /* never fails */
		a->in_vain = 0;
	}
}
