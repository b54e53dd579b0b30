/*
 * cache_stored_test.c - values whose bytes are in a store, which may be full.
 */
#include "core/base/base.h"
#include "core/state/values/data.h"
#include "core/store/store.h"
#include "include/coordfs/problem.h"
#include "tests/unit/node/cache_node_fixture.h"
#include "tests/unit/node/store_fixture.h"

/* The least that goes to the store by default, and the same with --store-inline 32. */
#define LARGE_BYTES (CORE_DATA_PIECE + 1)
#define SMALL_BYTES 33

static char stored[LARGE_BYTES + 1]; /* the text of the value */

/* What each node has put into its store last; number 0: nothing that is not answered. */
static struct stored_thing put_by[NODES_MAX];
static struct stored_thing put_before_last;

static void env_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	(void)parts;
	(void)n;
	put_before_last = put_by[((struct box *)ctx)->id];
	put_by[((struct box *)ctx)->id] = key->thing;
}

static void env_get(void *ctx, uint64_t request, const struct store_key *key, uint32_t part)
{
	(void)ctx;
	(void)request;
	(void)key;
	(void)part;
	fail_msg("all values are in memory");
}

static void env_forget(void *ctx, uint64_t request)
{
	(void)ctx;
	(void)request;
}

static enum store_state known;

static enum store_state env_state(void *ctx)
{
	return known;
}

static bool lags;

static bool env_lags(void *ctx)
{
	return lags;
}

static void start(void **state, size_t value_bytes)
{
	struct world *w;

	(void)setup(state);
	w = *state;
	memset(stored, 0, sizeof stored);
	memset(stored, 'v', value_bytes);
	known = STORE_READY;
	lags = false;
	memset(put_by, 0, sizeof put_by);
	for (uint64_t id = 1; id <= 3; id++) {
		struct env *env = &w->boxes[id].env;

		env->store_put = env_put;
		env->store_get = env_get;
		env->store_forget = env_forget;
		env->store_drop = env_drop;
		env->store_list = env_list;
		env->store_state = env_state;
		env->store_lags = env_lags;
	}
}

static int setup_large(void **state)
{
	start(state, LARGE_BYTES);
	return 0;
}

static int setup_small(void **state)
{
	start(state, SMALL_BYTES);
	for (uint64_t id = 1; id <= 3; id++) {
		node_at(*state, id)->o.store_small_value = 0;
	}
	return 0;
}

static void answer_put(struct world *w, uint64_t id, enum status st)
{
	struct stored_thing put = put_by[id];

	if (w->boxes[id].node != NULL && put.number != 0) {
		put_by[id].number = 0;
		notice(w, id);
		node_store_put_done(node_at(w, id), &put, st);
		flush(w, id);
	}
}

/* Time passes, and the store refuses all bytes. */
static void pass_full(struct world *w, uint32_t ms)
{
	for (uint32_t t = 0; t < ms; t += 10) {
		pass(w, 10);
		for (uint64_t id = 1; id <= 3; id++) {
			answer_put(w, id, ST_NO_SPACE);
		}
	}
}

/* What the front-end was told of the removed value. */
static struct {
	bool hidden;
	unsigned lost;
	char text[sizeof stored];
} last;

static bool on_gone(void *ctx, const struct core_cache_info *info)
{
	(void)ctx;
	last.hidden = info->hidden;
	last.text[core_data_read(info->data, 0, last.text, sizeof last.text - 1)] = '\0';
	return false;
}

static void on_lost(void *ctx, uint64_t file)
{
	(void)ctx;
	(void)file;
	last.lost++;
}

/* Otherwise nobody could make room. Programs that have the value open go on with it. */
static void a_value_whose_bytes_were_refused_can_be_removed(void **state)
{
	const struct core_listener listener = {.cache_gone = on_gone, .cache_lost = on_lost};
	struct world *w = *state;
	struct one removal = {0};
	uint64_t file;

	memset(&last, 0, sizeof last);
	core_listen(core_at(w, 1), &listener);
	file = create(w, 1, "x", true);
	put(w, 1, file, stored);
	pass_full(w, 1000);
	notice(w, 1);
	removal.op = core_cache_remove(
		core_at(w, 1), CORE_CACHE_ROOT, name_of("x"), false, on_done, &removal);
	flush(w, 1);
	pass_full(w, 1000);
	assert_answer(&removal, ST_OK);
	assert_value(w, "x", "-");
	assert_string_equal(last.text, stored);
	assert_false(last.hidden);
	assert_int_equal(last.lost, 0);
}

/* A node that has a value which the log lacks lists its lines only when the log has it. */
static void a_full_store_does_not_hold_up_a_new_view(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct one o;

	put(w, 1, file, stored);
	read_begin(w, 2, "x", &o);
	a_while(w);
	assert_string_equal(o.text, stored);
	crash(w, 3);
	pass_full(w, 3 * TTL_MS);
	(void)create(w, 2, "y", false);
	assert_value(w, "x", stored);
}

static void a_write_to_a_full_store_succeeds_or_has_no_effect(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_change change;
	struct one o;

	put(w, 1, file, stored);
	sync_begin(w, 1, file, &o);
	pass_full(w, 200);
	assert_answer(&o, ST_OK);
	known = STORE_FULL;
	stored[0] = '!';
	write_begin(w, 1, file, stored, &change, &o);
	pass_full(w, 200);
	stored[0] = 'v';
	assert_answer(&o, ST_NO_SPACE);
	assert_value(w, "x", stored);
}

/* Otherwise all other writes of the node would wait behind them. */
static void bytes_go_into_the_log_when_the_store_is_away(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct one o;

	put(w, 1, file, stored);
	sync_begin(w, 1, file, &o);
	pass(w, 200);
	assert_int_not_equal(put_by[1].number, 0);
	known = STORE_AWAY;
	pass(w, 200);
	assert_answer(&o, ST_OK);
	assert_value(w, "x", stored);
}

static void the_discard_of_a_written_value_does_not_wait_for_room(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", true);
	struct one o;

	core_cache_discard(core_at(w, 1), file);
	put(w, 1, file, stored);
	read_begin(w, 2, "x", &o);
	pass_full(w, 2000);
	assert_answer(&o, ST_OK);
	assert_string_equal(o.text, stored);
}

/* The kernel may ask for a page at any moment, also while it drops the value for a recall. Such a
 * request cannot wait for the store. */
static void bytes_that_came_with_the_line_stay_when_the_log_has_them(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_info info;
	struct one o;

	put(w, 1, file, stored);
	read_begin(w, 2, "x", &o);
	a_while(w);
	assert_string_equal(o.text, stored);
	sync_begin(w, 1, file, &o);
	answer_put(w, 1, ST_OK);
	settle(w);
	assert_answer(&o, ST_OK);
	assert_int_equal(core_cache_info(core_at(w, 2), file, &info), ST_OK);
	assert_int_equal(core_data_size(info.data), strlen(stored));
	a_while(w);
	assert_int_equal(core_cache_info(core_at(w, 2), file, &info), ST_OK);
}

/* The result is the size that the log has for the value at this moment. */
static void on_renamed(void *arg, enum status st, uint64_t result)
{
	struct one *o = arg;
	const struct value *v = state_value(node_at(o->w, 1)->state, o->file);

	on_done(o, st, v != NULL ? core_data_size(v->data) : 0);
}

static void a_rename_waits_for_bytes_of_which_the_store_took_only_a_part(void **state)
{
	static char text[300 << 10]; /* two commands */
	const struct core_cache_rename req = {.from_dir = CORE_CACHE_ROOT,
		.from = name_of("x"),
		.to_dir = CORE_CACHE_ROOT,
		.to = name_of("y")};
	struct world *w = *state;
	struct one o = {.w = w, .file = create(w, 1, "x", false)};

	memset(text, 'a', sizeof text - 1);
	put(w, 1, o.file, text);
	notice(w, 1);
	o.op = core_cache_rename(core_at(w, 1), &req, on_renamed, &o);
	flush(w, 1);
	a_while(w);
	assert_int_not_equal(put_before_last.number, 0);
	notice(w, 1);
	node_store_put_done(node_at(w, 1), &put_before_last, ST_OK);
	node_store_put_done(node_at(w, 1), &put_by[1], ST_BUSY);
	flush(w, 1);
	pass(w, 200);
	assert_answer(&o, ST_OK);
	assert_int_equal(o.result, sizeof text - 1);
	pass(w, 2000);
	assert_int_equal(store_bypassed_bytes(node_at(w, 2)), sizeof text - 1 - (256 << 10));
}

static void a_node_that_stops_does_not_wait_for_the_store(void **state)
{
	struct world *w = *state;

	put(w, 1, create(w, 1, "x", false), stored);
	pass(w, w->options.writeback_ms);
	assert_int_not_equal(put_by[1].number, 0);
	notice(w, 1);
	node_shutdown(node_at(w, 1), 3000);
	flush(w, 1);
	pass(w, 4000);
	assert_int_equal(store_bypassed_bytes(node_at(w, 2)), strlen(stored));
}

/* Node 1 may have been down while that replica joined. */
static void a_replica_that_another_node_misses_counts_for_all(void **state)
{
	struct world *w = *state;

	core_problem_set(core_at(w, 2), PROBLEM_STORE_UNREPLICATED, NULL);
	pass(w, 3000);
	assert_int_equal(store_state(node_at(w, 1)), STORE_UNREPLICATED);
	core_problem_clear(core_at(w, 2), PROBLEM_STORE_UNREPLICATED);
	pass(w, 3000);
	assert_int_equal(store_state(node_at(w, 1)), STORE_READY);
}

/* The store does not answer the put of "x", which is overdue. */
static uint64_t write_behind_a_slow_replica(struct world *w)
{
	const uint64_t file = create(w, 1, "x", false);

	lags = true;
	put(w, 1, file, stored);
	pass(w, 5000);
	assert_int_not_equal(put_by[1].number, 0);
	return file;
}

static void a_writer_of_bulk_waits_for_a_slow_replica(void **state)
{
	struct world *w = *state;
	const uint64_t file = write_behind_a_slow_replica(w);
	struct core_cache_change change;
	struct one o;

	write_begin(w, 1, file, stored, &change, &o);
	pass(w, 1500);
	assert_int_equal(core_data_size(state_value(node_at(w, 2)->state, file)->data), 0);
	answer_put(w, 1, ST_OK);
	pass(w, 200);
	assert_answer(&o, ST_OK);
	assert_int_equal(state_value(node_at(w, 2)->state, file)->data->n_away, 2);
}

/* Otherwise all bulk would follow into the log. */
static void a_small_write_passes_a_slow_replica_and_bulk_still_waits(void **state)
{
	struct world *w = *state;
	const uint64_t flag = create(w, 1, "flag", false);
	const uint64_t file = write_behind_a_slow_replica(w);
	struct core_cache_change change;
	struct one o;

	write_begin(w, 1, flag, "on", &change, &o);
	pass(w, 200);
	assert_answer(&o, ST_OK);
	assert_value(w, "x", stored);
	stored[0] = '!';
	write_begin(w, 1, file, stored, &change, &o);
	pass(w, 1500);
	stored[0] = 'v';
	assert_value(w, "x", stored);
	answer_put(w, 1, ST_OK);
	pass(w, 200);
	assert_answer(&o, ST_OK);
}

static void a_reader_on_another_node_passes_a_slow_replica(void **state)
{
	struct world *w = *state;
	struct one o;

	(void)write_behind_a_slow_replica(w);
	read_begin(w, 2, "x", &o);
	pass(w, 200);
	assert_answer(&o, ST_OK);
	assert_string_equal(o.text, stored);
}

/* Only a value of one piece goes from node to node with its line. */
#define small_test(test) cmocka_unit_test_setup_teardown(test, setup_small, teardown)
#define large_test(test) cmocka_unit_test_setup_teardown(test, setup_large, teardown)
#define full_test(test) {#test "_by_default", test, setup_large, teardown, NULL}, small_test(test)

int main(void)
{
	const struct CMUnitTest tests[] = {
		large_test(a_writer_of_bulk_waits_for_a_slow_replica),
		large_test(a_small_write_passes_a_slow_replica_and_bulk_still_waits),
		large_test(a_reader_on_another_node_passes_a_slow_replica),
		full_test(a_node_that_stops_does_not_wait_for_the_store),
		full_test(a_replica_that_another_node_misses_counts_for_all),
		full_test(a_write_to_a_full_store_succeeds_or_has_no_effect),
		full_test(bytes_go_into_the_log_when_the_store_is_away),
		full_test(a_value_whose_bytes_were_refused_can_be_removed),
		full_test(a_rename_waits_for_bytes_of_which_the_store_took_only_a_part),
		small_test(a_full_store_does_not_hold_up_a_new_view),
		full_test(the_discard_of_a_written_value_does_not_wait_for_room),
		small_test(bytes_that_came_with_the_line_stay_when_the_log_has_them),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
