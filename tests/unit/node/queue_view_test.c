/*
 * queue_view_test.c - queues on several nodes: messages in hand, waits and pushes when nodes die
 * and sessions are lost.
 */
#include "tests/unit/node/queue_node_fixture.h"

/* --- views -------------------------------------------------------------------------------- */

static void what_is_in_hand_stays_there_when_the_owner_dies(void **state)
{
	struct world *w = *state;
	uint64_t dead = owner(w);
	uint64_t holder = consumer(w, 0);
	uint64_t other = consumer(w, holder);
	struct one a, b;

	push(w, 1, "m1");
	push(w, 1, "m2");
	pop(w, holder, &a);
	a_while(w);
	crash(w, dead);
	pop(w, other, &b);
	pass(w, 2 * TTL_MS);
	assert_has(w, other, &b, "m2", 1);
	ack(w, holder, &a);
	a_while(w);
	assert_int_equal(depth(w, other), 1);
}

/* Checks J7. */
static void a_lost_run_counts_only_if_the_owner_survives(void **state)
{
	struct world *w = *state;
	uint64_t first = consumer(w, 0);
	uint64_t second = owner(w);
	uint64_t last = consumer(w, first);
	struct one a, b, c;

	push(w, 1, "m1");
	pop(w, first, &a);
	a_while(w);
	crash(w, first);
	pop(w, second, &b);
	pass(w, 2 * TTL_MS);
	assert_has(w, second, &b, "m1", 2);
	restart(w, first);
	pass(w, 2 * TTL_MS);
	assert_int_equal(owner(w), second);
	crash(w, second);
	pop(w, last, &c);
	pass(w, 2 * TTL_MS);
	assert_has(w, last, &c, "m1", 2);
}

static void a_retry_delay_survives_the_death_of_the_owner(void **state)
{
	struct world *w = *state;
	uint64_t dead = owner(w);
	uint64_t id = consumer(w, 0);
	struct one a, b;

	push(w, 1, "m1");
	pop(w, id, &a);
	a_while(w);
	failed(w, id, &a, 4 * TTL_MS);
	a_while(w);
	crash(w, dead);
	pop(w, id, &b);
	pass(w, 3 * TTL_MS);
	assert_none(&b);
	pass(w, TTL_MS + 500);
	assert_has(w, id, &b, "m1", 2);
}

static void waits_survive_the_death_of_the_owner_in_their_order(void **state)
{
	struct world *w = *state;
	uint64_t dead = owner(w);
	uint64_t first = consumer(w, 0);
	uint64_t second = consumer(w, first);
	struct one a, b;

	pop(w, first, &a);
	pass(w, 300);
	pop(w, second, &b);
	a_while(w);
	crash(w, dead);
	pass(w, 2 * TTL_MS);
	push(w, second, "m1");
	assert_has(w, first, &a, "m1", 1);
	assert_none(&b);
	push(w, second, "m2");
	assert_has(w, second, &b, "m2", 1);
}

/* The queue's owner comes back; another node, which is cut off, does not report what it holds. */
static uint64_t owner_returns_without(struct world *w, uint64_t silent, uint64_t id)
{
	isolate(w, silent);
	restart(w, id);
	pass(w, 400);
	assert_int_equal(owner(w), id);
	return id;
}

static void who_does_not_say_what_it_holds_does_not_hold_up_what_is_new(void **state)
{
	struct world *w = *state;
	uint64_t id = owner(w);
	uint64_t silent = consumer(w, 0);
	struct one o;

	crash(w, id);
	pass(w, 2 * TTL_MS);
	id = owner_returns_without(w, silent, id);
	pop(w, id, &o);
	push(w, id, "new");
	pass(w, 200);
	assert_has(w, id, &o, "new", 1);
}

static void what_it_may_hold_is_given_to_nobody(void **state)
{
	struct world *w = *state;
	uint64_t id = owner(w);
	uint64_t silent = consumer(w, 0);
	struct one a, b;

	crash(w, id);
	pass(w, 2 * TTL_MS);
	push(w, silent, "old");
	pop(w, silent, &a);
	a_while(w);
	assert_has(w, silent, &a, "old", 1);
	id = owner_returns_without(w, silent, id);
	pop(w, id, &b);
	push(w, id, "new");
	pass(w, 200);
	assert_none(&b);
	pass(w, TTL_MS);
	assert_has(w, id, &b, "old", 1);
}

static void what_a_dead_node_held_goes_back_and_counts(void **state)
{
	struct world *w = *state;
	uint64_t dead = consumer(w, 0);
	uint64_t other = owner(w);
	struct one a, b;

	push(w, 1, "m1");
	pop(w, dead, &a);
	a_while(w);
	crash(w, dead);
	pop(w, other, &b);
	pass(w, TTL_MS / 2);
	assert_none(&b);
	pass(w, TTL_MS);
	assert_has(w, other, &b, "m1", 2);
}

#define MANY 1100 /* more than one command can take back */

static void push_many(struct world *w)
{
	static const struct core_bytes messages[MANY];
	const struct core_push many = {
		.name = name_of(Q), .messages = messages, .n = MANY, .mode = 0600};
	struct one o = {0};

	notice(w, 1);
	o.op = core_queue_push(core_at(w, 1), &many, on_done, &o);
	flush(w, 1);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static void all_that_a_dead_node_held_goes_back(void **state)
{
	static struct one pops[MANY];
	struct world *w = *state;
	uint64_t dead = consumer(w, 0);
	uint64_t other = owner(w);

	push_many(w);
	for (size_t i = 0; i < MANY; i++) {
		pop(w, dead, &pops[i]);
	}
	a_while(w);
	assert_answer(&pops[MANY - 1], ST_OK);
	crash(w, dead);
	pass(w, 2 * TTL_MS);
	for (size_t i = 0; i < MANY; i++) {
		pop(w, other, &pops[i]);
		assert_has(w, other, &pops[i], "", 2);
	}
}

static void a_restarted_process_holds_nothing(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one a, b;

	push(w, 1, "m1");
	pop(w, id, &a);
	a_while(w);
	crash(w, id);
	restart(w, id);
	(void)settled_leader(w);
	pop(w, id, &b);
	a_while(w);
	assert_has(w, id, &b, "m1", 2);
}

static void a_node_that_lost_its_session_has_lost_its_message(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct core_message m;
	struct one a, b;

	push(w, 1, "m1");
	pop(w, id, &a);
	a_while(w);
	isolate(w, id);
	pop(w, owner(w), &b);
	pass(w, 2 * TTL_MS);
	assert_has(w, owner(w), &b, "m1", 2);
	assert_false(core_pop_message(core_at(w, id), a.pop, &m));
	heal(w);
	(void)settled_leader(w);
	ack(w, id, &a); /* the message is no longer this node's */
	a_while(w);
	assert_int_equal(depth(w, id), 1);
}

static void a_wait_survives_the_loss_of_the_session(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one o;

	pop(w, id, &o);
	a_while(w);
	isolate(w, id);
	pass(w, 2 * TTL_MS);
	heal(w);
	(void)settled_leader(w);
	push(w, owner(w), "m1");
	assert_has(w, id, &o, "m1", 1);
}

/* --- a clean stop ------------------------------------------------------------------------- */

#undef stop /* a macro of cmocka 2 */
static void stop(struct world *w, uint64_t id)
{
	node_shutdown(node_at(w, id), 3000);
	flush(w, id);
	pass(w, 300);
}

/* The message is acknowledged in the turn in which the node is told to stop. */
static void what_is_acknowledged_before_a_clean_stop_is_done_with(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one o;

	push(w, 1, "m1");
	pop(w, id, &o);
	a_while(w);
	assert_has(w, id, &o, "m1", 1);
	notice(w, id);
	core_pop_ack(core_at(w, id), o.pop);
	stop(w, id);
	assert_int_equal(depth(w, leader_of(w)), 0);
}

static void a_clean_stop_waits_for_the_result_of_a_push(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one sent, late;

	push_begin(w, id, "m1", &sent);
	node_shutdown(node_at(w, id), 3000);
	push_begin(w, id, "m2", &late);
	pass(w, 300);
	assert_answer(&sent, ST_OK);
	assert_answer(&late, ST_SHUTDOWN);
	assert_true(w->boxes[id].stopped);
	assert_int_equal(depth(w, leader_of(w)), 1);
}

/* ST_SHUTDOWN would promise that nothing was pushed. */
/* Checks C3. */
static void a_push_without_a_result_at_a_clean_stop_has_timed_out(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one sent;

	keep(w, leader_of(w), id, WIRE__FRAME__BODY_RAFT);
	push_begin(w, id, "m1", &sent);
	node_shutdown(node_at(w, id), 1200);
	pass(w, 400);
	assert_answer(&sent, ST_TIMEOUT);
	assert_int_equal(depth(w, leader_of(w)), 1);
}

/* The message has reached the node, but not yet the reader. */
static void what_nobody_has_seen_before_a_clean_stop_has_not_failed(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	uint64_t from = owner(w);
	struct one a, b;

	pop(w, id, &a);
	a_while(w);
	keep(w, from, id, WIRE__FRAME__BODY_QUEUE_GIVE);
	push(w, 1, "m1");
	assert_int_equal(release(w, from, id), 1);
	hand_over(w, id);
	stop(w, id);
	assert_answer(&a, ST_SHUTDOWN);
	pop(w, from, &b);
	a_while(w);
	assert_has(w, from, &b, "m1", 1);
}

/* --- pushes ------------------------------------------------------------------------------- */

static void a_push_whose_session_was_lost_happens_once(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one o;

	isolate(w, id);
	push_begin(w, id, "m1", &o);
	pass(w, 2 * TTL_MS);
	assert_none(&o);
	heal(w);
	(void)settled_leader(w);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_int_equal(depth(w, 1), 1);
}

/* The push got into the log, but its node did not hear of it before the session was lost. */
static void a_push_that_was_in_time_is_not_pushed_again(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	uint64_t leader = leader_of(w);
	struct one o;

	keep(w, leader, id, WIRE__FRAME__BODY_RAFT);
	push_begin(w, id, "m1", &o);
	settle(w);
	assert_int_equal(depth(w, leader), 1);
	lose(w, leader, id);
	(void)release(w, leader, id);
	isolate(w, id);
	pass(w, 2 * TTL_MS);
	assert_none(&o);
	heal(w);
	(void)settled_leader(w);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_int_equal(depth(w, id), 1);
}

static void push_certainly(struct world *w, uint64_t id, struct one *ret_one)
{
	const struct core_bytes message = {"m1", 2};
	const struct core_push push = {
		.name = name_of(Q), .messages = &message, .n = 1, .certain = true, .mode = 0600};

	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->op = core_queue_push(core_at(w, id), &push, on_done, ret_one);
	flush(w, id);
}

/* A program that pushes again after a timeout would push the message twice. */
static void a_push_may_be_waited_for_until_it_is_certain(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	uint64_t leader = leader_of(w);
	struct one o;

	keep(w, leader, id, WIRE__FRAME__BODY_RAFT);
	push_certainly(w, id, &o);
	settle(w);
	assert_int_equal(depth(w, leader), 1);
	lose(w, leader, id);
	(void)release(w, leader, id);
	isolate(w, id);
	pass(w, w->options.timeo_ms + 1000);
	assert_none(&o);
	heal(w);
	(void)settled_leader(w);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_int_equal(depth(w, id), 1);
}

static void what_certainly_has_not_happened_is_given_up_in_time(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one o;

	isolate(w, id);
	pass(w, 2 * TTL_MS);
	push_certainly(w, id, &o);
	pass(w, w->options.timeo_ms + 100);
	assert_answer(&o, ST_TIMEOUT);
	heal(w);
	(void)settled_leader(w);
	a_while(w);
	assert_int_equal(depth(w, id), 0);
}

static void a_push_that_is_not_submitted_can_be_taken_back(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one o;

	isolate(w, id);
	pass(w, 2 * TTL_MS);
	push_begin(w, id, "m1", &o);
	assert_true(core_queue_interrupt(core_at(w, id), o.op));
	assert_answer(&o, ST_CANCELLED);
	heal(w);
	(void)settled_leader(w);
	assert_int_equal(depth(w, id), 0);
	push_begin(w, id, "m2", &o);
	assert_false(core_queue_interrupt(core_at(w, id), o.op));
	a_while(w);
	assert_answer(&o, ST_OK);
}

static void a_push_over_the_limit_is_refused_at_once(void **state)
{
	struct world *w = *state;
	char *big = xcalloc(1, CORE_MESSAGE_MAX + 2);
	struct one o;

	memset(big, 'x', CORE_MESSAGE_MAX + 1);
	push_begin(w, 1, big, &o);
	flush(w, 1);
	assert_answer(&o, ST_TOO_BIG);
	big[CORE_MESSAGE_MAX] = '\0';
	push(w, 1, big);
	assert_int_equal(depth(w, 2), 1);
	free(big);
}

static void reports_say_who_owns_and_who_waits(void **state)
{
	struct world *w = *state;
	struct core_queue_info info;
	uint64_t cursor = 0;
	struct one a, b;
	char *text;

	push(w, 1, "m1");
	pop(w, 1, &a);
	pop(w, 2, &b);
	a_while(w);
	assert_true(core_queue_next(core_at(w, owner(w)), &cursor, &info));
	assert_true(info.here);
	assert_int_equal(info.in_flight, 1);
	assert_int_equal(info.consumers, 1);
	assert_false(core_queue_next(core_at(w, owner(w)), &cursor, &info));
	text = core_report(core_at(w, owner(w)), CORE_REPORT_QUEUES);
	assert_non_null(strstr(text, "\"name\":\"jobs\""));
	assert_non_null(strstr(text, "\"in_flight\":1,\"consumers\":1"));
	assert_non_null(strstr(text, "\"in_hand\":1,\"readers\":1"));
	free(text);
	text = core_report(core_at(w, 1), CORE_REPORT_RING);
	assert_non_null(strstr(text, "\"id\":3,\"weight\":1,\"points\":256,\"share\":0."));
	free(text);
}

static bool reports(struct world *w, uint64_t id, const char *text)
{
	CLEANUP(freep) char *problems = core_report(core_at(w, id), CORE_REPORT_PROBLEMS);

	return strstr(problems, text) != NULL;
}

/* Scripts add up `in_flight` and `consumers` of all nodes. */
static void only_the_owner_has_the_figures_that_are_added_up(void **state)
{
	struct world *w = *state;
	uint64_t other = consumer(w, 0);
	char *text;

	push(w, 1, "m1");
	pass(w, 130000); /* nodes ask the owner of a queue with an old message */
	text = core_report(core_at(w, other), CORE_REPORT_QUEUES);
	assert_non_null(strstr(text, "\"in_hand\":0,\"readers\":0"));
	assert_null(strstr(text, "\"in_flight\""));
	assert_null(strstr(text, "\"consumers\""));
	free(text);
}

static bool past_has(struct world *w, uint64_t id, const char *text)
{
	CLEANUP(freep) char *past = core_report(core_at(w, id), CORE_REPORT_PAST);

	return strstr(past, text) != NULL;
}

/* The queue is empty at each sample. A node that replays its log must not count old jobs again. */
static void the_last_hour_has_jobs_done_and_failed(void **state)
{
	struct world *w = *state;
	struct one o;

	pass(w, 20000);
	push(w, 1, "m1");
	pop(w, 1, &o);
	a_while(w);
	failed(w, 1, &o, 0);
	pop(w, 1, &o);
	a_while(w);
	ack(w, 1, &o);
	a_while(w);
	assert_true(past_has(w, 2, "\"done\":[1,1],\"died\":[0,0],\"failed\":[0,1]"));
	pass(w, 20000);
	assert_true(past_has(w, 2, "\"done\":[1,1,0],\"died\":[0,0,0],\"failed\":[0,1,0]"));
	crash(w, 3);
	restart(w, 3);
	pass(w, 30000);
	assert_true(past_has(w, 3, "\"queues\":[]"));
}

static bool has_done(struct world *w, uint64_t id, const char *count)
{
	CLEANUP(freep) char *queues = core_report(core_at(w, id), CORE_REPORT_QUEUES);
	char text[64];

	(void)snprintf(text, sizeof text, "\"done\":%s,\"retrying\"", count);
	return strstr(queues, text) != NULL;
}

static void a_restarted_node_shows_no_old_job_and_no_false_zero(void **state)
{
	struct world *w = *state;
	struct one o;

	push(w, 1, "m1");
	push(w, 1, "m2");
	crash(w, 3);
	restart(w, 3);
	pass(w, 15000);
	assert_true(past_has(w, 3, "\"depths\":[2]"));
	assert_true(has_done(w, 3, "0"));
	pop(w, 1, &o);
	a_while(w);
	ack(w, 1, &o);
	pass(w, 45000);
	assert_true(has_done(w, 3, "1"));
	assert_true(has_done(w, 2, "2"));
}

/* Everybody looked at a green page while 5000 messages had no reader. */
static void messages_that_nobody_reads_are_a_problem(void **state)
{
	static const char text[] = "\"name\":\"jobs\",\"text\":\"nobody reads it: 1 message, ";
	struct world *w = *state;
	uint64_t other = consumer(w, 0);
	struct one o;

	push(w, 1, "m1");
	pass(w, 110000);
	assert_false(reports(w, owner(w), text));
	pass(w, 20000);
	assert_true(reports(w, owner(w), text));
	assert_true(reports(w, other, text));
	pop(w, 1, &o);
	pass(w, 5000);
	assert_has(w, 1, &o, "m1", 1);
	assert_false(reports(w, owner(w), text));
	assert_false(reports(w, other, text));
}

static void a_queue_is_read_while_its_worker_is_busy_elsewhere(void **state)
{
	struct world *w = *state;
	uint64_t other = consumer(w, 0);

	push(w, 1, "m1");
	pass(w, 100000);
	notice(w, other);
	core_queue_expect_worker(core_at(w, other), serial(w, other), 0);
	flush(w, other);
	pass(w, 30000);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_false(reports(w, id, "nobody reads it"));
		assert_true(reports(w, id, "its workers finish no job"));
	}
	pass(w, 100000);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_true(reports(w, id, "nobody reads it"));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(only_the_owner_has_the_figures_that_are_added_up),
		queue_test(the_last_hour_has_jobs_done_and_failed),
		queue_test(a_restarted_node_shows_no_old_job_and_no_false_zero),
		queue_test(messages_that_nobody_reads_are_a_problem),
		queue_test(a_queue_is_read_while_its_worker_is_busy_elsewhere),
		queue_test(what_is_in_hand_stays_there_when_the_owner_dies),
		queue_test(a_lost_run_counts_only_if_the_owner_survives),
		queue_test(a_retry_delay_survives_the_death_of_the_owner),
		queue_test(waits_survive_the_death_of_the_owner_in_their_order),
		queue_test(who_does_not_say_what_it_holds_does_not_hold_up_what_is_new),
		queue_test(what_it_may_hold_is_given_to_nobody),
		queue_test(what_a_dead_node_held_goes_back_and_counts),
		queue_test(all_that_a_dead_node_held_goes_back),
		queue_test(a_restarted_process_holds_nothing),
		queue_test(a_node_that_lost_its_session_has_lost_its_message),
		queue_test(a_wait_survives_the_loss_of_the_session),
		queue_test(what_is_acknowledged_before_a_clean_stop_is_done_with),
		queue_test(a_clean_stop_waits_for_the_result_of_a_push),
		queue_test(a_push_without_a_result_at_a_clean_stop_has_timed_out),
		queue_test(what_nobody_has_seen_before_a_clean_stop_has_not_failed),
		queue_test(a_push_whose_session_was_lost_happens_once),
		queue_test(a_push_that_was_in_time_is_not_pushed_again),
		queue_test(a_push_may_be_waited_for_until_it_is_certain),
		queue_test(what_certainly_has_not_happened_is_given_up_in_time),
		queue_test(a_push_that_is_not_submitted_can_be_taken_back),
		queue_test(a_push_over_the_limit_is_refused_at_once),
		queue_test(reports_say_who_owns_and_who_waits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
