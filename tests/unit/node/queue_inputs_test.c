/*
 * queue_inputs_test.c - a push, and the record of a periodic job, take effect only after the
 * earlier writes of their node to values: core/cache/written.c, core/queues/op.c.
 */
#include "core/base/base.h"
#include "tests/unit/node/queue_node_fixture.h"
#include "tests/unit/node/store_fixture.h"

#include "include/coordfs/cache.h"
#include "core/cache/internal.h"

#define LARGE ((size_t)3 * CORE_DATA_PIECE)

static uint64_t here, there; /* the producer's node, which does not lead; the leader */
static uint64_t input;       /* a value */

/* --- verbs ---------------------------------------------------------------------------------- */

static uint64_t create(struct world *w, const char *name, bool hidden)
{
	const struct core_cache_create req = {
		.dir = CORE_CACHE_ROOT, .name = name_of(name), .hidden = hidden, .attr.mode = 0644};
	struct one o = {0};

	notice(w, here);
	(void)core_cache_create(core_at(w, here), &req, on_done, &o);
	flush(w, here);
	a_while(w);
	assert_answer(&o, ST_OK);
	return o.result;
}

/* The node has the line since it has created the value. Returns the new version. */
static uint64_t change(struct world *w, uint64_t file, struct core_cache_change what)
{
	struct core_cache_info info;

	notice(w, here);
	assert_int_equal(core_cache_change(core_at(w, here), file, &what, &info), ST_OK);
	flush(w, here);
	return info.version;
}

static struct core_cache_change appended(size_t len)
{
	static const char bytes[LARGE] = {1};

	return (struct core_cache_change){.bytes = bytes, .len = len, .offset = CORE_CACHE_APPEND};
}

static uint64_t write_and_close(struct world *w, size_t len)
{
	return change(w, input, appended(len));
}

static uint64_t write_open(struct world *w)
{
	struct core_cache_change what = appended(1);

	what.is_open = true;
	return change(w, input, what);
}

static void begin_rewrite(struct world *w)
{
	(void)change(w, input, (struct core_cache_change){.resize = true, .hold = true});
}

static uint64_t logged_version(struct world *w)
{
	return state_value(node_state(node_at(w, there)), input)->version;
}

static void sync_input(struct world *w)
{
	struct one o = {0};

	(void)core_cache_sync(core_at(w, here), input, on_done, &o);
	flush(w, here);
	a_while(w);
	assert_answer(&o, ST_OK);
}

/* Push without letting any time pass. */
static void push_at_once(struct world *w)
{
	struct one job;

	push_begin(w, here, "job", &job);
	settle(w);
	assert_answer(&job, ST_OK);
}

static size_t n_submitted(struct world *w)
{
	size_t n = 0;

	for (const struct command *c = node_at(w, here)->commands.sent; c != NULL; c = c->next) {
		n++;
	}
	return n;
}

static void lose_session(struct world *w)
{
	pass(w, TTL_MS + 1000);
	heal(w);
	pass(w, 1000);
}

static void kill_and_take_over(struct world *w)
{
	w->boxes[here].mount_stays = true;
	crash(w, here);
	restart(w, here);
	pass(w, 500);
	core_cache_emptied(core_at(w, here));
}

static int setup(void **state)
{
	struct world *w;

	(void)setup_nodes(state);
	w = *state;
	here = consumer(w, 0);
	there = leader_of(w);
	input = create(w, "input", false);
	return 0;
}

/* --- closed values -------------------------------------------------------------------------- */

/* Checks J12. */
static void a_push_follows_a_closed_write(void **state)
{
	struct world *w = *state;
	const uint64_t version = write_and_close(w, 1);

	push_at_once(w);
	assert_int_equal(logged_version(w), version);
}

static void assert_one_commit(struct world *w)
{
	const uint64_t version = write_and_close(w, 1);
	struct one job;

	push_begin(w, here, "job", &job);
	assert_int_equal(n_submitted(w), 2);
	settle(w);
	assert_answer(&job, ST_OK);
	assert_int_equal(logged_version(w), version);
}

static void a_push_shares_the_commit_of_the_write(void **state)
{
	assert_one_commit(*state);
}

static void so_it_does_for_a_part_of_a_large_value(void **state)
{
	(void)write_and_close(*state, LARGE);
	sync_input(*state);
	assert_one_commit(*state);
}

/* The second write must wait for the flight of the first, and the third push needs no write. */
static void pushes_keep_their_order(void **state)
{
	static const char *const texts[] = {"a", "b", "c"};
	struct world *w = *state;
	struct one jobs[3];
	uint64_t version = 0;

	for (size_t i = 0; i < 3; i++) {
		version = i < 2 ? write_and_close(w, 1) : version;
		push_begin(w, here, texts[i], &jobs[i]);
	}
	assert_int_equal(n_submitted(w), 2);
	settle(w);
	assert_int_equal(logged_version(w), version);
	for (size_t i = 0; i < 3; i++) {
		assert_answer(&jobs[i], ST_OK);
		assert_true(i == 0 || jobs[i].result > jobs[i - 1].result);
	}
}

/* --- open values ---------------------------------------------------------------------------- */

static void a_push_follows_an_open_value_only_after_its_close(void **state)
{
	struct world *w = *state;
	const uint64_t version = write_open(w);

	push_at_once(w);
	assert_true(logged_version(w) < version);
	core_cache_close(core_at(w, here), input);
	push_at_once(w);
	assert_int_equal(logged_version(w), version);
}

static void a_push_follows_the_value_from_before_a_rewrite(void **state)
{
	struct world *w = *state;
	const uint64_t version = write_and_close(w, 1);

	begin_rewrite(w);
	(void)write_open(w);
	(void)change(w, input, (struct core_cache_change){.set = CORE_CACHE_SET_MODE});
	push_at_once(w);
	assert_int_equal(logged_version(w), version);
	assert_true(core_cache_is_held(core_at(w, here), input));
}

static void a_push_ends_the_hold_of_a_value_that_another_writer_has_closed(void **state)
{
	struct world *w = *state;
	uint64_t version;

	begin_rewrite(w);
	version = write_and_close(w, 1);
	push_at_once(w);
	assert_int_equal(logged_version(w), version);
}

/* --- the store ------------------------------------------------------------------------------ */

static struct stored_thing put; /* the last one */

static void env_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	put = key->thing;
}

/* The store takes its time with the value, and then answers with `st`. */
static void push_with_a_store(struct world *w, enum status st)
{
	struct one job;

	w->boxes[here].env.store_put = env_put;
	w->boxes[here].env.store_drop = env_drop;
	w->boxes[here].env.store_list = env_list;
	(void)write_and_close(w, LARGE);
	push_begin(w, here, "", &job); /* has no bytes for the store */
	pass(w, 500);
	assert_int_equal(depth(w, there), 0);
	node_store_put_done(node_at(w, here), &put, st);
	flush(w, here);
	settle(w);
	assert_answer(&job, ST_OK);
	assert_int_equal(depth(w, there), 1);
}

static void a_push_waits_until_the_store_has_the_value(void **state)
{
	push_with_a_store(*state, ST_OK);
}

static void a_push_follows_a_value_that_the_store_has_refused(void **state)
{
	push_with_a_store(*state, ST_NO_SPACE);
}

/* --- lost writes ---------------------------------------------------------------------------- */

static void a_push_fails_if_the_write_is_lost_with_the_session(void **state)
{
	struct world *w = *state;
	struct one job;

	isolate(w, here);
	(void)write_and_close(w, 1);
	push_begin(w, here, "job", &job);
	lose_session(w);
	assert_answer(&job, ST_STALE);
	assert_int_equal(depth(w, there), 0);
}

static void a_push_does_not_fail_for_a_lost_write_that_was_open(void **state)
{
	struct world *w = *state;
	struct one job;

	isolate(w, here);
	(void)write_open(w);
	push_begin(w, here, "job", &job);
	lose_session(w);
	assert_answer(&job, ST_OK);
}

/* Checks J15. */
static void a_later_push_does_not_fail_for_that_loss(void **state)
{
	struct world *w = *state;

	isolate(w, here);
	(void)write_and_close(w, 1);
	lose_session(w);
	push(w, here, "job");
}

/* --- records of periodic jobs --------------------------------------------------------------- */

/* Returns a version that main memory has, as that of the record at the beginning of a run. */
static uint64_t begin_run(struct world *w)
{
	const uint64_t version = write_and_close(w, 1);

	sync_input(w);
	return version;
}

static void assert_follows(struct world *w, uint64_t version, enum status st)
{
	struct one o = {0};

	notice(w, here);
	(void)core_cache_follow(core_at(w, here), version, on_done, &o);
	flush(w, here);
	settle(w);
	assert_answer(&o, st);
}

static void a_record_follows_all_writes(void **state)
{
	struct world *w = *state;
	const uint64_t began = begin_run(w);
	const uint64_t version = write_open(w);

	assert_follows(w, began, ST_OK);
	assert_int_equal(logged_version(w), version);
}

static void a_record_is_refused_after_a_kill_has_lost_a_write(void **state)
{
	struct world *w = *state;
	const uint64_t began = begin_run(w);

	(void)write_and_close(w, 1);
	kill_and_take_over(w);
	assert_follows(w, began, ST_LOST);
}

static void so_it_is_after_a_new_value_has_gone_with_the_session(void **state)
{
	struct world *w = *state;
	const uint64_t began = begin_run(w);
	const uint64_t result = create(w, "result", true);

	isolate(w, here);
	(void)change(w, result, appended(1));
	lose_session(w);
	assert_follows(w, began, ST_LOST);
}

static void a_record_is_not_refused_for_a_loss_before_its_run(void **state)
{
	struct world *w = *state;

	(void)write_and_close(w, 1);
	kill_and_take_over(w);
	input = create(w, "record", false);
	assert_follows(w, begin_run(w), ST_OK);
}

#define inputs_test(test) cmocka_unit_test_setup_teardown(test, setup, teardown_nodes)

int main(void)
{
	const struct CMUnitTest tests[] = {
		inputs_test(a_push_follows_a_closed_write),
		inputs_test(a_push_shares_the_commit_of_the_write),
		inputs_test(so_it_does_for_a_part_of_a_large_value),
		inputs_test(pushes_keep_their_order),
		inputs_test(a_push_follows_an_open_value_only_after_its_close),
		inputs_test(a_push_follows_the_value_from_before_a_rewrite),
		inputs_test(a_push_ends_the_hold_of_a_value_that_another_writer_has_closed),
		inputs_test(a_push_waits_until_the_store_has_the_value),
		inputs_test(a_push_follows_a_value_that_the_store_has_refused),
		inputs_test(a_push_fails_if_the_write_is_lost_with_the_session),
		inputs_test(a_push_does_not_fail_for_a_lost_write_that_was_open),
		inputs_test(a_later_push_does_not_fail_for_that_loss),
		inputs_test(a_record_follows_all_writes),
		inputs_test(a_record_is_refused_after_a_kill_has_lost_a_write),
		inputs_test(so_it_is_after_a_new_value_has_gone_with_the_session),
		inputs_test(a_record_is_not_refused_for_a_loss_before_its_run),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
