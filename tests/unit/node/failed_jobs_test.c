/*
 * failed_jobs_test.c - each cause of a failed delivery alone counts once, and is named as its
 * reason.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "include/coordfs/lease.h"
#include "include/coordfs/receipt.h"

#define SOON_MS 2000u

enum cause {
	WORKER_SAYS_SO,
	TIMEOUT,
	MACHINE_DIES,
	NODE_IS_REPLACED,
	LEASE_ENDS,
	TIMEOUT_UNDER_A_LEASE,
	CAUSES_,
};

static const char *const reasons[CAUSES_] = {
	[WORKER_SAYS_SO] = "has given up",
	[TIMEOUT] = "has not finished within the timeout of the queue",
	[MACHINE_DIES] = "has vanished: its machine has lost its session",
	[NODE_IS_REPLACED] = "has ended while coordd was restarted",
	[LEASE_ENDS] = "has not renewed its lease in time",
	[TIMEOUT_UNDER_A_LEASE] = "has not finished within the timeout of the queue",
};

static void on_lease(void *arg, enum status st, const struct core_lease *lease,
	const struct core_lease_lock *lock)
{
	on_done(arg, st, lease != NULL ? lease->serial : 0);
}

static void take(struct world *w, uint64_t id, struct one *ret_job)
{
	pop(w, id, ret_job);
	a_while(w);
	assert_has(w, id, ret_job, "job", 1);
}

static void take_under_a_lease(struct world *w, uint64_t id, uint32_t ttl_ms)
{
	const struct core_lease_ref ref = {.owner = "uid:0", .id = "w", .ttl_ms = ttl_ms};
	struct one lease = {0}, job = {0}, taken = {0};
	struct core *c = core_at(w, id);

	(void)core_lease_renew(c, &ref, true, on_lease, &lease);
	pass(w, 1000);
	assert_answer(&lease, ST_OK);
	job.pop = core_queue_pop(c, serial(w, id), true, on_popped, &job);
	core_pop_for_lease(job.pop);
	a_while(w);
	(void)core_pop_to_lease(c, job.pop,
		&(struct core_lease_take){lease.result, .queue = name_of(Q)}, on_popped, &taken);
	a_while(w);
	assert_answer(&taken, ST_OK);
}

static void fail_job(struct world *w, uint64_t id, enum cause cause)
{
	static struct one job;

	switch (cause) {
	case WORKER_SAYS_SO:
		take(w, id, &job);
		core_pop_blame(job.pop, reasons[cause]);
		failed(w, id, &job, 0);
		return;
	case TIMEOUT:
		take(w, id, &job);
		return;
	case MACHINE_DIES:
		take(w, id, &job);
		crash(w, id);
		return;
	case NODE_IS_REPLACED:
		take(w, id, &job);
		replace_process(w, id); /* whose front-end does not ask for the job again */
		return;
	case LEASE_ENDS:
		take_under_a_lease(w, id, SOON_MS);
		return;
	case TIMEOUT_UNDER_A_LEASE:
		take_under_a_lease(w, id, HOUR_MS);
		return;
	case CAUSES_:
		break;
	}
	UNREACHABLE();
}

static void assert_reason(struct world *w, const char *queue, enum cause cause)
{
	struct core *c = core_at(w, leader_of(w));
	struct core_queue_info info;
	const struct core_message *m;
	struct core_look *look;

	if (!core_queue_find(c, name_of(queue), &info) || info.depth != 1) {
		fail_msg("the job that %s is not in %s", reasons[cause], queue);
	}
	look = core_queue_look(c,
		&(struct core_listing){.queue = info.queue, .until = UINT64_MAX, .count = 1}, NULL,
		NULL);
	m = core_look_page(look)->messages;
	if (m->reason.len == 0 || memmem(m->reason.data, m->reason.len, reasons[cause],
					  strlen(reasons[cause])) == NULL) {
		fail_msg("the reason in %s lacks '%s': %.*s", queue, reasons[cause],
			(int)m->reason.len, (const char *)m->reason.data);
	}
	core_look_end(c, look);
}

static void check_cause(enum cause cause, uint32_t max_deliveries)
{
	const bool has_timeout = cause == TIMEOUT || cause == TIMEOUT_UNDER_A_LEASE;
	struct world *w;
	void *state;
	struct one next;

	(void)setup_nodes(&state);
	w = state;
	set_attr(w,
		&(struct core_queue_attr){
			.max_deliveries = max_deliveries, .timeout_ms = has_timeout ? SOON_MS : 0},
		CORE_QUEUE_SET_MAX_DELIVERIES | CORE_QUEUE_SET_TIMEOUT);
	push(w, 1, "job");
	fail_job(w, consumer(w, 0), cause);
	pass_coarsely(w, 3 * TTL_MS);
	assert_reason(w, max_deliveries == 1 ? Q CORE_QUEUE_DEAD : Q, cause);
	if (max_deliveries > 1) {
		pop(w, leader_of(w), &next);
		a_while(w);
		assert_has(w, leader_of(w), &next, "job", 2);
	}
	(void)teardown_nodes(&state);
}

static void each_cause_alone_brings_a_second_delivery(void **state)
{
	for (enum cause cause = 0; cause < CAUSES_; cause++) {
		check_cause(cause, 5);
	}
}

static void each_cause_alone_makes_a_dead_letter_of_a_last_delivery(void **state)
{
	for (enum cause cause = 0; cause < CAUSES_; cause++) {
		check_cause(cause, 1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_cause_alone_brings_a_second_delivery),
		cmocka_unit_test(each_cause_alone_makes_a_dead_letter_of_a_last_delivery),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
