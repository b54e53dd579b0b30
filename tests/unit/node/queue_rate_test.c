/*
 * queue_rate_test.c - a queue with a rate spaces its deliveries, whichever node owns it.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/queues/internal.h"

#define PER_MINUTE 60u
#define PER_SECOND 3600u
#define JOBS_MAX 600u

/* Pops that all wait at once, and when each has got its message. */
static struct {
	struct world *w;
	uint64_t at_ms[JOBS_MAX];
	size_t n;
} got;

static void on_job(void *arg, enum status st)
{
	assert_int_equal(st, ST_OK);
	got.at_ms[got.n++] = got.w->now;
}

static void set_rate(struct world *w, uint64_t rate)
{
	set_attr(w, &(struct core_queue_attr){.rate = rate}, CORE_QUEUE_SET_RATE);
	got.w = w;
	got.n = 0;
}

static void push_jobs(struct world *w, size_t n)
{
	static const struct core_bytes empty[JOBS_MAX];
	struct one o = {0};

	notice(w, 1);
	(void)core_queue_push(core_at(w, 1),
		&(struct core_push){.name = name_of(Q), .messages = empty, .n = n}, on_done, &o);
	flush(w, 1);
	settle(w);
	assert_answer(&o, ST_OK);
}

static void want_jobs(struct world *w, uint64_t id, size_t n)
{
	notice(w, id);
	for (size_t i = 0; i < n; i++) {
		(void)core_queue_pop(core_at(w, id), serial(w, id), true, on_job, NULL);
	}
	flush(w, id);
}

static bool waits_for_rate(struct world *w)
{
	const struct node *n = node_at(w, leader_of(w));

	return queue_waits_for_rate(n, state_queue(n->state, Q, strlen(Q)));
}

static void no_second_has_more_than_the_rate_and_little_is_lost(void **state)
{
	struct world *w = *state;

	set_rate(w, 200 * PER_SECOND);
	push_jobs(w, JOBS_MAX);
	want_jobs(w, 1, JOBS_MAX / 2);
	want_jobs(w, 2, JOBS_MAX / 2);
	for (unsigned i = 0; i < 3150 / 7; i++) {
		pass(w, 7); /* timers fire late */
	}
	assert_int_equal(got.n, JOBS_MAX);
	for (size_t i = 0; i + 200 < JOBS_MAX; i++) {
		assert_true(got.at_ms[i + 200] - got.at_ms[i] >= 1000);
	}
}

static void an_idle_queue_saves_nothing_up(void **state)
{
	struct world *w = *state;

	set_rate(w, 200 * PER_SECOND);
	want_jobs(w, 2, 10);
	push_jobs(w, 2);
	pass(w, 5000);
	assert_int_equal(got.n, 2);
	assert_int_equal(node_next_turn_ms(node_at(w, owner(w))), 0);
	push_jobs(w, 8);
	assert_int_equal(got.n, 3);
	assert_int_equal(node_next_turn_ms(node_at(w, owner(w))), node_at(w, owner(w))->now_ms + 6);
}

/* Checks J11. */
static void a_new_owner_shortens_no_interval(void **state)
{
	struct world *w = *state;
	const uint64_t here = consumer(w, 0);

	set_rate(w, 2 * PER_MINUTE);
	push_jobs(w, 3);
	want_jobs(w, here, 3);
	a_while(w);
	assert_int_equal(got.n, 1);
	replace_process(w, owner(w));
	pass(w, 33000);
	assert_int_equal(got.n, 2);
	crash(w, owner(w));
	pass(w, 33000);
	assert_int_equal(got.n, 3);
	assert_in_range(got.at_ms[1] - got.at_ms[0], 30000, 32000);
	assert_in_range(got.at_ms[2] - got.at_ms[1], 30000, 32000);
}

static void a_retry_counts_and_a_new_rate_holds_at_once(void **state)
{
	struct world *w = *state;
	struct core_withheld withheld = {0};
	struct one o;

	set_rate(w, 1);
	push(w, 1, "job");
	assert_false(waits_for_rate(w));
	pop_as(w, 2, false, &o);
	a_while(w);
	assert_has(w, 2, &o, "job", 1);
	failed(w, 2, &o, 0);
	pass(w, 5000);
	assert_true(waits_for_rate(w));

	o = (struct one){0};
	notice(w, 2);
	core_pop_note_withheld(
		core_queue_pop(core_at(w, 2), serial(w, 2), false, on_popped, &o), &withheld);
	a_while(w);
	assert_answer(&o, ST_BUSY);
	assert_true(withheld.for_rate);
	assert_in_range(withheld.due_in_ms, HOUR_MS - 10000, HOUR_MS - 4900);

	pop(w, 2, &o);
	set_rate(w, PER_SECOND);
	assert_has(w, 2, &o, "job", 2);
}

/* Otherwise each promise would be over before the log has it. */
static void a_slow_log_makes_promises_longer(void **state)
{
	struct world *w = *state;
	const uint64_t from = owner(w), to = leader_of(w);

	set_rate(w, PER_SECOND);
	push_jobs(w, 1);
	keep(w, from, to, WIRE__FRAME__BODY_PROPOSE);
	want_jobs(w, from, 1);
	pass(w, 1500);
	assert_int_equal(got.n, 0);
	(void)release(w, from, to);
	settle(w);
	assert_int_equal(got.n, 1);
	assert_true(state_queue(node_at(w, to)->state, Q, strlen(Q))->gives_until_ms >
		    node_at(w, to)->unix_ms + 1500);
}

static void jobs_do_not_pile_up_behind_a_stall(void **state)
{
	struct world *w = *state;
	const uint64_t here = consumer(w, 0);

	set_rate(w, 5 * PER_SECOND);
	push_jobs(w, 20);
	want_jobs(w, here, 20);
	keep(w, owner(w), here, WIRE__FRAME__BODY_QUEUE_GIVE);
	pass(w, 2000);
	(void)release(w, owner(w), here);
	pass(w, 6000);
	assert_int_equal(got.n, 20);
	for (size_t i = 0; i + 5 < 20; i++) {
		assert_true(got.at_ms[i + 5] - got.at_ms[i] >= 1000);
	}
}

static void only_an_offer_that_a_worker_has_seen_counts(void **state)
{
	struct world *w = *state;
	const uint64_t here = consumer(w, 0);
	struct one o;

	set_rate(w, 1);
	push(w, 1, "job");
	keep(w, owner(w), here, WIRE__FRAME__BODY_QUEUE_GIVE);
	pop(w, here, &o);
	a_while(w);
	interrupt_pop(w, here, &o);
	assert_int_equal(release(w, owner(w), here), 1);
	pop(w, here, &o);
	a_while(w);
	assert_has(w, here, &o, "job", 1);
	give_back(w, here, &o);
	pop(w, here, &o);
	pass(w, 2000);
	assert_none(&o);
}

static void return_at_once(void *arg, enum status st)
{
	const struct one *o = arg;

	on_job(NULL, st);
	core_pop_return(core_at(got.w, 2), o->pop);
}

/* The API does that if a queue of higher priority has appeared during the wait. */
static void an_offer_that_the_front_end_declines_does_not_count(void **state)
{
	struct world *w = *state;
	struct one o = {0};

	set_rate(w, 1);
	push(w, 1, "job");
	notice(w, 2);
	o.pop = core_queue_pop(core_at(w, 2), serial(w, 2), true, return_at_once, &o);
	flush(w, 2);
	a_while(w);
	assert_int_equal(got.n, 1);
	pop(w, 2, &o);
	a_while(w);
	assert_has(w, 2, &o, "job", 1);
}

static void a_rate_may_be_per_day(void **state)
{
	struct world *w = *state;

	set_rate(w, RATE_DAILY | 10000);
	push_jobs(w, 2);
	want_jobs(w, 2, 2);
	pass(w, 9000);
	assert_int_equal(got.n, 2);
	assert_in_range(got.at_ms[1] - got.at_ms[0], 8640, 8750);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(no_second_has_more_than_the_rate_and_little_is_lost),
		queue_test(an_idle_queue_saves_nothing_up),
		queue_test(a_new_owner_shortens_no_interval),
		queue_test(a_retry_counts_and_a_new_rate_holds_at_once),
		queue_test(a_slow_log_makes_promises_longer),
		queue_test(jobs_do_not_pile_up_behind_a_stall),
		queue_test(only_an_offer_that_a_worker_has_seen_counts),
		queue_test(an_offer_that_the_front_end_declines_does_not_count),
		queue_test(a_rate_may_be_per_day),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
