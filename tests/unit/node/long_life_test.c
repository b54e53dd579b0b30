/*
 * long_life_test.c - a cluster begins just below a limit of its numbers, and works across it.
 */
#include "core/locks/internal.h"

#include "tests/unit/node/cache_node_fixture.h"

#include "common/format.h"
#include "include/coordfs/queue.h"

#define CLIENT 4
#define ROUNDS 4

/* The latest numbers that users have got. */
struct numbers {
	uint64_t token, message, version;
};

static void assert_grows(uint64_t *last, uint64_t next)
{
	assert_true(next > *last);
	*last = next;
}

static void assert_reported(struct world *w, uint64_t id, enum core_report which, uint64_t number)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), which);

	if (strstr(report, FORMAT(32, "%" PRIu64, number)) == NULL) {
		fail_msg("node %" PRIu64 " does not report %" PRIu64 ": %s", id, number, report);
	}
}

static void await(struct world *w, const unsigned *answers)
{
	for (const uint64_t end_ms = w->now + TTL_MS; *answers == 0 && w->now < end_ms;) {
		a_while(w);
	}
}

static void pass_a_lock(struct world *w, uint64_t from, uint64_t to, struct numbers *last)
{
	struct ask holder, waiter;

	lock(w, from, "x", 1, EX, &holder);
	a_while(w);
	assert_answer(&holder, ST_OK);
	assert_grows(&last->token, holder.token);
	lock(w, to, "x", 2, EX, &waiter);
	pass(w, 200);
	assert_waits(&waiter);
	assert_reported(w, to, CORE_REPORT_LOCKS, holder.token);
	unlock(w, from, "x", 1);
	a_while(w);
	assert_answer(&waiter, ST_OK);
	assert_grows(&last->token, waiter.token);
	unlock(w, to, "x", 2);
}

static void on_popped(void *arg, enum status st)
{
	on_done(arg, st, 0);
}

static void pass_a_job(struct world *w, uint64_t from, uint64_t to, struct numbers *last)
{
	const struct core_push push = {
		.name = name_of("q"), .messages = &(struct core_bytes){"job", 3}, .n = 1};
	struct one pushed = {0}, popped = {0};
	struct core_queue_info info;
	struct core_message message;
	struct core_pop *pop;

	(void)core_queue_push(core_at(w, from), &push, on_done, &pushed);
	await(w, &pushed.answers);
	assert_answer(&pushed, ST_OK);
	assert_grows(&last->message, pushed.result);
	a_while(w);
	assert_true(core_queue_find(core_at(w, to), push.name, &info));
	assert_int_equal(info.depth, 1);
	pop = core_queue_pop(core_at(w, to), info.queue, true, on_popped, &popped);
	await(w, &popped.answers);
	assert_answer(&popped, ST_OK);
	assert_true(core_pop_message(core_at(w, to), pop, &message));
	assert_int_equal(message.id, pushed.result);
	core_pop_ack(core_at(w, to), pop);
	a_while(w);
}

static void pass_a_value(struct world *w, uint64_t from, uint64_t to, struct numbers *last)
{
	const char *text = FORMAT(32, "%" PRIu64, last->version);
	struct one o;

	put(w, from, create(w, from, "new", false), text);
	rename_name(w, from, "new", "v");
	assert_value(w, "v", text);
	read_begin(w, to, "v", &o);
	assert_answer(&o, ST_OK);
	assert_grows(&last->version, o.info.version);
}

static void restart_from_a_snapshot(struct world *w, uint64_t id)
{
	(void)core_snapshot_take(core_at(w, id));
	a_while(w);
	crash(w, id);
	restart(w, id);
	(void)settled_leader(w);
}

/* The log, the term and the clock pass `limit` during the work. `lead` decides at which step. */
static void work_across(uint64_t limit, uint64_t lead)
{
	struct world *w = world_new_old(limit - lead, limit - 3, limit - 40 * lead);
	struct numbers last = {0};

	elect(w, 1);
	start_client(w, CLIENT, 1);
	(void)settled_leader(w);
	assert_true(state_index(node_at(w, 1)->state) < limit && w->now < limit);
	for (uint64_t round = 0; round < ROUNDS; round++) {
		const uint64_t from = 1 + round % CLIENT, to = 1 + (round + 1) % CLIENT;

		pass_a_lock(w, from, to, &last);
		pass_a_job(w, from, to, &last);
		pass_a_value(w, from, to, &last);
		elect(w, 1 + (round + 1) % 2);
		restart_from_a_snapshot(w, 3);
	}
	pass_coarsely(w, 2 * TTL_MS);
	assert_true(last.token >> LOCK_TOKEN_SHIFT > limit && w->now > limit);
	assert_true(raft_term(node_at(w, 1)->raft) > limit);
	for (uint64_t id = 1; id <= CLIENT; id++) {
		CLEANUP(freep) char *problems = core_report(core_at(w, id), CORE_REPORT_PROBLEMS);

		assert_int_equal(w->boxes[id].lost, 0);
		assert_non_null(strstr(problems, "\"total\":0"));
	}
	world_free(w);
}

/* A clock passes 31 bits after 25 days. From the index 2^33 on, tokens do not fit into a double. */
static void the_log_the_term_and_the_clock_pass_32_bits(void **state)
{
	for (unsigned bits = 31; bits <= 33; bits++) {
		for (uint64_t lead = 20; lead <= 40; lead += 10) {
			work_across(UINT64_C(1) << bits, lead);
		}
	}
}

/* A node grants a delegated lock without the log, from the tokens of one entry. */
static void tokens_grow_when_those_of_a_delegation_run_out(void **state)
{
	struct world *w = world_new_with(3, true);
	uint64_t token = 0, index = 0;
	struct ask ask;

	elect(w, 1);
	for (int i = 0; i < 10; i++) {
		lock(w, 2, "x", 1, EX, &ask);
		settle(w);
		assert_answer(&ask, ST_OK);
		assert_grows(&token, ask.token);
		assert_true(token >> LOCK_TOKEN_SHIFT <= state_index(node_at(w, 1)->state));
		unlock(w, 2, "x", 1);
		settle(w);
		if (i == 0) {
			struct delegation *d = node_at(w, 2)->locks->delegations.by_name;

			index = d->index;
			d->count = (1u << LOCK_TOKEN_SHIFT) - 3;
		}
	}
	assert_true(token >> LOCK_TOKEN_SHIFT > index);
	world_free(w);
}

/* A node changes its copy without the log, and may use up the versions of many entries. */
static void versions_grow_when_they_have_overtaken_the_log(void **state)
{
	struct world *w = *state;
	const uint64_t file = create(w, 1, "v", false);
	const struct core_cache_change change = {.bytes = "x", .len = 1};
	struct core_cache_info info = {0};
	uint64_t version = 0;
	struct one o;

	put(w, 1, file, "x");
	while (version >> VALUE_VERSION_SHIFT <= state_index(node_at(w, 1)->state)) {
		assert_int_equal(core_cache_change(core_at(w, 1), file, &change, &info), ST_OK);
		assert_grows(&version, info.version);
	}
	put(w, 2, file, "later");
	assert_value(w, "v", "later");
	read_begin(w, 3, "v", &o);
	assert_grows(&version, o.info.version);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_log_the_term_and_the_clock_pass_32_bits),
		cmocka_unit_test(tokens_grow_when_those_of_a_delegation_run_out),
		cache_test(versions_grow_when_they_have_overtaken_the_log),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
