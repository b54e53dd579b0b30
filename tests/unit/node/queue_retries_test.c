/*
 * queue_retries_test.c - a job runs at most max_deliveries times, and its retries avoid the
 * machines on which it has failed.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "include/coordfs/guess.h"
#include "include/coordfs/lease.h"
#include "core/node/internal.h"
#include "core/queues/internal.h"

#define GONE_MS 6000 /* after which a machine without workers no longer counts */

static void set_limit(struct world *w, uint32_t limit)
{
	set_attr(w, &(struct core_queue_attr){.max_deliveries = limit},
		CORE_QUEUE_SET_MAX_DELIVERIES);
}

static int setup(void **state)
{
	setup_nodes(state);
	set_limit(*state, 2);
	pass(*state, GONE_MS); /* node 1 has had a consumer */
	return 0;
}

static void waits(struct world *w, uint64_t id, struct one *ret_one)
{
	pop(w, id, ret_one);
	a_while(w);
	assert_none(ret_one);
}

static void take(struct world *w, uint64_t id, struct one *ret_one)
{
	pop(w, id, ret_one);
	a_while(w);
	assert_answer(ret_one, ST_OK);
}

static void asks_from(struct world *w, uint64_t id, uint64_t machine, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->pop = core_queue_pop(core_at(w, id), serial(w, id), true, on_popped, ret_one);
	core_pop_set_worker(ret_one->pop, &(struct core_worker){.name = "w", .machine = machine});
	a_while(w);
}

/* The node has a worker with a long job. */
static void is_busy(struct world *w, uint64_t id, struct one *ret_one)
{
	push(w, id, "long");
	take(w, id, ret_one);
}

/* Fail the job as `coordctl queue run` does. */
static void gives_up(struct world *w, uint64_t id, struct one *o)
{
	core_pop_avoid_machine(core_at(w, id), o->pop);
	failed(w, id, o, 0);
	pass(w, 500);
}

static void fails(struct world *w, uint64_t id)
{
	struct one o;

	take(w, id, &o);
	gives_up(w, id, &o);
}

static uint64_t died(struct world *w)
{
	struct core_queue_info info;

	assert_true(core_queue_find(core_at(w, leader_of(w)), name_of(Q), &info));
	return info.died;
}

/* Node 3 is busy, "job" has failed on node 2, and a worker waits there without getting it. */
static void reserve_a_job(struct world *w, struct one *ret_busy, struct one *ret_broken)
{
	is_busy(w, 3, ret_busy);
	push(w, 1, "job");
	fails(w, 2);
	waits(w, 2, ret_broken);
}

static void a_limit_of_one_holds_while_another_machine_is_busy(void **state)
{
	struct world *w = *state;
	struct one busy, o;

	set_limit(w, 1);
	is_busy(w, 3, &busy);
	push(w, 1, "mail");
	take(w, 2, &o);
	assert_false(core_pop_send_to_end(core_at(w, 2), o.pop));
	gives_up(w, 2, &o);
	assert_int_equal(died(w), 1);
}

static void a_machine_that_is_alone_buries(void **state)
{
	struct world *w = *state;

	push(w, 1, "bad");
	fails(w, 2);
	fails(w, 2);
	assert_int_equal(died(w), 1);
}

static void a_retry_prefers_another_machine_to_a_longer_wait(void **state)
{
	struct world *w = *state;
	struct one first, same, other;

	set_limit(w, 5);
	push(w, 1, "job");
	take(w, 2, &first);
	waits(w, 2, &same);
	waits(w, 3, &other);
	gives_up(w, 2, &first);
	assert_has(w, 3, &other, "job", 2);
	assert_none(&same);
}

static void only_the_last_delivery_waits_for_a_busy_machine(void **state)
{
	struct world *w = *state;
	struct one busy, broken;

	set_limit(w, 4);
	is_busy(w, 3, &busy);
	push(w, 1, "job");
	fails(w, 1);
	fails(w, 2);
	fails(w, 2);
	waits(w, 1, &broken);
	pass(w, 10 * GONE_MS);
	ack(w, 3, &busy);
	pass(w, 1000); /* between two jobs */
	take(w, 3, &busy);
	assert_has(w, 3, &busy, "job", 4);
	assert_none(&broken);
}

static void later_jobs_pass_one_that_waits(void **state)
{
	struct world *w = *state;
	struct one busy, broken;

	reserve_a_job(w, &busy, &broken);
	push(w, 1, "later");
	a_while(w);
	assert_has(w, 2, &broken, "later", 1);
}

static void a_job_that_fails_everywhere_dies_at_its_limit(void **state)
{
	struct world *w = *state;
	struct one busy, broken;

	reserve_a_job(w, &busy, &broken);
	fails(w, 3);
	assert_int_equal(died(w), 1);
	assert_none(&broken);
}

static void the_wait_ends_when_the_other_workers_have_left(void **state)
{
	struct world *w = *state;
	struct one busy, broken;
	static struct guesses guesses;

	reserve_a_job(w, &busy, &broken);
	node_at(w, owner(w))->o.guesses = &guesses;
	ack(w, 3, &busy);
	pass(w, GONE_MS);
	assert_has(w, 2, &broken, "job", 2);
	ack(w, 2, &broken);
	pass(w, GONE_MS);
	assert_int_equal(guesses.counts[GUESS_WORKERS_ARE_GONE], 1);
	assert_null(node_at(w, owner(w))->queues->machines);
}

static void the_wait_ends_when_the_limit_is_raised(void **state)
{
	struct world *w = *state;
	struct one busy, broken;

	reserve_a_job(w, &busy, &broken);
	set_limit(w, 3);
	assert_has(w, 2, &broken, "job", 2);
}

static void a_worker_counts_as_long_as_it_is_expected(void **state)
{
	struct world *w = *state;
	struct one busy, broken;

	reserve_a_job(w, &busy, &broken);
	ack(w, 3, &busy);
	for (int i = 0; i < 60; i++) {
		notice(w, 3);
		core_queue_expect_worker(core_at(w, 3), serial(w, 3), 0);
		flush(w, 3);
		pass(w, CORE_EXPECT_WORKER_MS);
	}
	assert_none(&broken);
}

static void a_pop_that_does_not_wait_hears_of_the_retry(void **state)
{
	struct world *w = *state;
	struct one busy, broken, o;
	struct core_withheld withheld = {0};

	reserve_a_job(w, &busy, &broken);
	set_attr(w, &(struct core_queue_attr){.rate = 3600000}, CORE_QUEUE_SET_RATE);
	o = (struct one){0};
	notice(w, 2);
	o.pop = core_queue_pop(core_at(w, 2), serial(w, 2), false, broken.pop->done, &o);
	core_pop_note_withheld(o.pop, &withheld);
	flush(w, 2);
	a_while(w);
	assert_answer(&o, ST_BUSY);
	assert_true(withheld.for_machine);
	assert_false(withheld.for_rate);
}

static void a_failure_that_does_not_ask_is_retried_anywhere(void **state)
{
	struct world *w = *state;
	struct one busy, o;

	is_busy(w, 3, &busy);
	push(w, 1, "job");
	take(w, 2, &o);
	failed(w, 2, &o, 0);
	take(w, 2, &o);
	assert_has(w, 2, &o, "job", 2);
}

static void a_job_remembers_its_machines_at_the_end_of_the_queue(void **state)
{
	struct world *w = *state;
	struct one busy, o;

	is_busy(w, 3, &busy);
	push(w, 1, "job");
	push(w, 1, "next");
	take(w, 2, &o);
	assert_true(core_pop_send_to_end(core_at(w, 2), o.pop));
	gives_up(w, 2, &o);
	take(w, 2, &o);
	assert_has(w, 2, &o, "next", 1);
	waits(w, 2, &o);
}

static void a_new_owner_knows_where_the_job_has_failed(void **state)
{
	struct world *w = *state;
	const uint64_t good = consumer(w, 0), bad = consumer(w, good);
	struct one busy, broken;

	is_busy(w, good, &busy);
	push(w, good, "job");
	fails(w, bad);
	waits(w, bad, &broken);
	crash(w, owner(w));
	pass(w, 4 * TTL_MS);
	assert_none(&broken);
	take(w, good, &busy);
	assert_has(w, good, &busy, "job", 2);
}

#define retries_test(test) cmocka_unit_test_setup_teardown(test, setup, teardown_nodes)

static void a_new_owner_knows_the_age_of_each_delivery(void **state)
{
	struct world *w = *state;
	struct core_queue_worker workers[2];
	struct core_queue_counts counts;
	struct one older, newer;

	is_busy(w, consumer(w, consumer(w, 0)), &older);
	pass(w, 3000);
	is_busy(w, consumer(w, 0), &newer);
	pass(w, 3000);
	replace_process(w, owner(w));
	a_while(w);
	owner_counts(node_at(w, owner(w)), serial(w, 1), workers, 2, &counts);
	assert_int_equal(counts.n_workers, 2);
	assert_in_range(workers[0].age_ms, 6000, 9000);
	assert_in_range(workers[1].age_ms, 3000, 6000);
}

static void an_outage_counts_the_runs_of_all_nodes(void **state)
{
	struct world *w = *state;
	struct one running[5], next;

	set_limit(w, 1);
	start_client(w, 4, 1);
	pass(w, 1000);
	for (uint64_t id = 1; id <= 4; id++) {
		is_busy(w, id, &running[id]);
	}
	waits(w, owner(w), &next);
	for (uint64_t id = 1; id <= 4; id++) {
		lease_lose(node_at(w, id), "lease-ran-out");
	}
	pass(w, 3000);
	assert_none(&next);
	assert_int_equal(died(w), 4);
}

static void a_lost_run_holds_up_no_new_job_while_a_list_is_missing(void **state)
{
	struct world *w = *state;
	const uint64_t id = owner(w), silent = consumer(w, 0);
	struct one running, next;

	is_busy(w, id, &running);
	keep(w, silent, id, WIRE__FRAME__BODY_QUEUE_HELD);
	lease_lose(node_at(w, id), "lease-ran-out");
	pass(w, 1000);
	push(w, id, "new");
	take(w, id, &next);
	assert_has(w, id, &next, "new", 1);
	assert_true(release(w, silent, id) > 0);
	take(w, id, &next);
	assert_has(w, id, &next, "long", 2);
}

static void an_owner_that_stops_counts_its_own_runs(void **state)
{
	struct world *w = *state;
	const uint64_t id = owner(w);
	struct one running;

	set_limit(w, 1);
	is_busy(w, id, &running);
	node_shutdown(node_at(w, id), 3000);
	pass(w, 1000);
	assert_int_equal(died(w), 1);
}

static void stop_with_an_unconfirmed_job(struct world *w, uint64_t id)
{
	const uint64_t other = id % 3 + 1;
	struct one unconfirmed, next;
	struct core_message m;

	set_limit(w, 1);
	is_busy(w, id, &unconfirmed);
	core_pop_set_lease(core_at(w, id), unconfirmed.pop,
		&(struct core_pop_lease){.ttl_ms = 30000, .tentative = true});
	node_shutdown(node_at(w, id), 3000);
	assert_false(core_pop_message(core_at(w, id), unconfirmed.pop, &m));
	pass(w, 1000);
	take(w, other, &next);
	assert_has(w, other, &next, "long", 1);
}

static void an_owner_that_stops_returns_an_unconfirmed_job(void **state)
{
	stop_with_an_unconfirmed_job(*state, owner(*state));
}

static void a_consumer_that_stops_returns_an_unconfirmed_job(void **state)
{
	stop_with_an_unconfirmed_job(*state, consumer(*state, 0));
}

static void a_retry_avoids_the_machine_and_not_the_node_that_served_it(void **state)
{
	struct world *w = *state;
	const uint64_t broken = 1001, healthy = 1002;
	struct one first, again, other;

	push(w, 1, "job");
	asks_from(w, 2, broken, &first);
	core_queue_expect_worker(core_at(w, 2), serial(w, 2), broken);
	core_queue_expect_worker(core_at(w, 2), serial(w, 2), healthy);
	gives_up(w, 2, &first);
	asks_from(w, 3, broken, &again);
	assert_none(&again);
	asks_from(w, 2, healthy, &other);
	assert_has(w, 2, &other, "job", 2);
}

/* Checks J48. The good client is a clone with the same name. */
static void a_client_stays_the_same_machine_across_a_restart(void **state)
{
	struct world *w = *state;
	const uint64_t before = 4, after = 5, good = 6;
	struct one busy, broken;

	w->options.host = "clone";
	w->options.boot = 1;
	start_client(w, good, 1);
	w->options.boot = 2;
	start_client(w, before, 1);
	pass(w, 1000);
	is_busy(w, good, &busy);
	push(w, 1, "job");
	fails(w, before);
	crash(w, before);
	start_client(w, after, 1);
	pass(w, 1000);
	waits(w, after, &broken);
	pass(w, 2 * GONE_MS);
	assert_none(&broken);
	ack(w, good, &busy);
	take(w, good, &busy);
	assert_has(w, good, &busy, "job", 2);
}

static void on_batch(void *arg)
{
	on_popped(arg, ST_OK);
}

static void a_batch_is_at_the_machine_of_its_worker(void **state)
{
	struct world *w = *state;
	struct one first, batch = {0};

	push(w, 1, "a");
	push(w, 1, "b");
	asks_from(w, 2, 1001, &first);
	assert_non_null(core_pop_more(core_at(w, 2), first.pop, 1, 100, on_batch, &batch));
	a_while(w);
	assert_answer(&batch, ST_OK);
	assert_int_equal(core_pop_machine(core_pop_joined(first.pop)), 1001);
	assert_null(machines_of(node_at(w, owner(w)), serial(w, 1))->hh.next);
}

static void restart_all(struct world *w)
{
	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
	}
	for (uint64_t id = 1; id <= 3; id++) {
		restart(w, id);
	}
	(void)settled_leader(w);
}

/* Checks J7. */
static void a_last_run_outlasts_all_processes(void **state)
{
	struct world *w = *state;
	struct one running[5], returned, next;

	set_limit(w, 1);
	start_client(w, 4, 1);
	pass(w, 1000);
	for (uint64_t id = 1; id <= 4; id++) {
		is_busy(w, id, &running[id]);
	}
	push(w, 1, "returned");
	take(w, 2, &returned);
	give_back(w, 2, &returned);
	a_while(w);
	crash(w, 4);
	restart_all(w);
	pop(w, 1, &next);
	pass(w, 30000);
	assert_has(w, 1, &next, "returned", 1);
	assert_int_equal(died(w), 4);
}

/* The commands of the first consumer reach the log after that of the second. */
static void a_late_return_does_not_undo_the_next_run(void **state)
{
	struct world *w = *state;
	const uint64_t slow = consumer(w, 0), leader = leader_of(w);
	struct one first, second;

	set_limit(w, 1);
	push(w, leader, "job");
	keep(w, slow, leader, WIRE__FRAME__BODY_PROPOSE);
	waits(w, slow, &first);
	interrupt_pop(w, slow, &first);
	take(w, leader, &second);
	assert_true(release(w, slow, leader) > 0);
	a_while(w);
	restart_all(w);
	pass(w, 3000);
	assert_int_equal(died(w), 1);
}

/* --- a server dies ------------------------------------------------------------------------ */

static void asks_for_lease(struct world *w, uint64_t id, uint64_t queue, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->pop = core_queue_pop(core_at(w, id), queue, true, on_popped, ret_one);
	core_pop_for_lease(ret_one->pop);
	core_pop_set_worker(ret_one->pop, &(struct core_worker){.name = "w", .machine = 1002});
	a_while(w);
}

enum death {
	DEATH_KILLED,
	DEATH_RESTARTED,
	DEATH_STOPPED,
	DEATH_WITH_ALL,
	DEATHS_,
};

static void dies(struct world *w, uint64_t id, enum death how)
{
	if (how == DEATH_STOPPED) {
		node_shutdown(node_at(w, id), 3000);
	} else if (how == DEATH_WITH_ALL) {
		for (uint64_t each = 1; each <= 3; each++) {
			lease_lose(node_at(w, each), "lease-ran-out");
		}
	} else {
		crash(w, id);
	}
	if (how == DEATH_RESTARTED) {
		restart(w, id);
	}
}

enum unseen {
	UNSEEN_ON_ITS_WAY,
	UNSEEN_ON_ITS_WAY_TO_A_LEASE,
	UNSEEN_AT_THE_SERVER, /* which has not given it to the lease yet */
	UNSEENS_,
};

static void lose_an_unseen_job(enum unseen where, enum death how, uint64_t timeout_ms)
{
	struct one idle, next;
	struct world *w;
	void *state;
	uint64_t id, other;

	setup_nodes(&state);
	w = state;
	id = consumer(w, 0);
	other = leader_of(w);
	set_attr(w, &(struct core_queue_attr){.max_deliveries = 1, .timeout_ms = timeout_ms},
		CORE_QUEUE_SET_MAX_DELIVERIES | CORE_QUEUE_SET_TIMEOUT);
	if (where == UNSEEN_ON_ITS_WAY) {
		waits(w, id, &idle);
	} else {
		asks_for_lease(w, id, serial(w, id), &idle);
	}
	if (where != UNSEEN_AT_THE_SERVER) {
		keep(w, owner(w), id, WIRE__FRAME__BODY_QUEUE_GIVE);
	}
	push(w, other, "job");
	assert_int_equal(idle.answers, where == UNSEEN_AT_THE_SERVER);
	dies(w, id, how);
	if (how == DEATH_WITH_ALL && idle.answers == 0) { /* the pop would ask again */
		interrupt_pop(w, id, &idle);
	}
	pass(w, 4 * TTL_MS);
	assert_int_equal(died(w), 0);
	take(w, other, &next);
	assert_has(w, other, &next, "job", 1);
	teardown_nodes(&state);
}

/* Checks J6. */
static void a_job_that_no_worker_has_seen_outlives_its_server(void **state)
{
	for (enum unseen where = 0; where < UNSEENS_; where++) {
		for (enum death how = 0; how < DEATHS_; how++) {
			lose_an_unseen_job(where, how, 0);
		}
		lose_an_unseen_job(where, DEATH_KILLED, TTL_MS / 2);
	}
}

static void a_last_run_that_has_just_begun_dies_with_its_server(void **state)
{
	struct world *w = *state;
	struct one running;

	set_limit(w, 1);
	is_busy(w, consumer(w, 0), &running);
	crash(w, consumer(w, 0));
	pass(w, 4 * TTL_MS);
	assert_int_equal(died(w), 1);
}

/* The log has no such run. */
static void a_run_counts_that_a_lower_limit_has_made_the_last(void **state)
{
	struct world *w = *state;
	struct one running;

	is_busy(w, consumer(w, 0), &running);
	set_limit(w, 1);
	crash(w, consumer(w, 0));
	pass(w, 4 * TTL_MS);
	assert_int_equal(died(w), 1);
}

/* --- workers that are busy with another queue --------------------------------------------- */

static void on_lease(void *arg, enum status st, const struct core_lease *lease,
	const struct core_lease_lock *lock)
{
	on_done(arg, st, lease != NULL ? lease->serial : 0);
}

static void is_busy_under_a_lease(struct world *w, uint64_t id, const struct core_lease_ref *ref)
{
	const struct core_push urgent = {
		.name = name_of("urgent"), .messages = &(struct core_bytes){"long", 4}, .n = 1};
	struct one pushed = {0}, lease = {0}, taken = {0}, job;
	struct core *c = core_at(w, id);
	struct core_queue_info info;

	notice(w, id);
	(void)core_queue_push(c, &urgent, on_done, &pushed);
	(void)core_lease_renew(c, ref, true, on_lease, &lease);
	pass(w, 1000);
	assert_answer(&lease, ST_OK);
	assert_true(core_queue_find(c, urgent.name, &info));
	asks_for_lease(w, id, info.queue, &job);
	(void)core_pop_to_lease(c, job.pop,
		&(struct core_lease_take){lease.result, .queue = urgent.name,
			.wanted = {{info.queue, serial(w, id)}, 2}},
		on_popped, &taken);
	pass(w, GONE_MS);
	assert_answer(&taken, ST_OK);
}

/* Checks J8. */
static void a_worker_with_a_lease_counts_for_all_its_queues_at_any_owner(void **state)
{
	const struct core_lease_ref ref = {.owner = "uid:0", .id = "w", .ttl_ms = HOUR_MS};
	struct world *w = *state;
	const uint64_t bad = consumer(w, 0);
	struct one broken, ended = {0};

	is_busy_under_a_lease(w, owner(w), &ref);
	push(w, bad, "job");
	fails(w, bad);
	waits(w, bad, &broken);
	crash(w, owner(w));
	pass(w, 4 * TTL_MS + GONE_MS);
	assert_none(&broken);
	assert_true(counts_expect_worker(node_at(w, owner(w)), serial(w, bad)));
	(void)core_lease_end(core_at(w, bad), &ref, 0, on_lease, &ended);
	pass(w, GONE_MS);
	assert_has(w, bad, &broken, "job", 2);
}

static void a_new_owner_knows_the_expected_workers_at_once(void **state)
{
	struct world *w = *state;
	const uint64_t good = consumer(w, 0), bad = consumer(w, good);
	struct one broken;

	core_queue_expect_worker(core_at(w, good), serial(w, good), 0);
	push(w, good, "job");
	fails(w, bad);
	waits(w, bad, &broken);
	crash(w, owner(w));
	for (uint64_t ms = 0; ms < 4 * TTL_MS; ms += CORE_EXPECT_WORKER_MS) {
		core_queue_expect_worker(core_at(w, good), serial(w, good), 0);
		pass(w, CORE_EXPECT_WORKER_MS);
	}
	assert_none(&broken);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		retries_test(a_limit_of_one_holds_while_another_machine_is_busy),
		retries_test(a_machine_that_is_alone_buries),
		retries_test(a_retry_prefers_another_machine_to_a_longer_wait),
		retries_test(only_the_last_delivery_waits_for_a_busy_machine),
		retries_test(later_jobs_pass_one_that_waits),
		retries_test(a_job_that_fails_everywhere_dies_at_its_limit),
		retries_test(the_wait_ends_when_the_other_workers_have_left),
		retries_test(the_wait_ends_when_the_limit_is_raised),
		retries_test(a_worker_counts_as_long_as_it_is_expected),
		retries_test(a_pop_that_does_not_wait_hears_of_the_retry),
		retries_test(a_failure_that_does_not_ask_is_retried_anywhere),
		retries_test(a_job_remembers_its_machines_at_the_end_of_the_queue),
		retries_test(a_new_owner_knows_where_the_job_has_failed),
		retries_test(a_new_owner_knows_the_age_of_each_delivery),
		retries_test(an_outage_counts_the_runs_of_all_nodes),
		retries_test(a_lost_run_holds_up_no_new_job_while_a_list_is_missing),
		retries_test(an_owner_that_stops_counts_its_own_runs),
		retries_test(an_owner_that_stops_returns_an_unconfirmed_job),
		retries_test(a_consumer_that_stops_returns_an_unconfirmed_job),
		retries_test(a_last_run_outlasts_all_processes),
		retries_test(a_late_return_does_not_undo_the_next_run),
		retries_test(a_retry_avoids_the_machine_and_not_the_node_that_served_it),
		retries_test(a_client_stays_the_same_machine_across_a_restart),
		retries_test(a_batch_is_at_the_machine_of_its_worker),
		cmocka_unit_test(a_job_that_no_worker_has_seen_outlives_its_server),
		retries_test(a_last_run_that_has_just_begun_dies_with_its_server),
		retries_test(a_run_counts_that_a_lower_limit_has_made_the_last),
		retries_test(a_worker_with_a_lease_counts_for_all_its_queues_at_any_owner),
		retries_test(a_new_owner_knows_the_expected_workers_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
