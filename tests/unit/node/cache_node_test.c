/*
 * cache_node_test.c - cached values on several nodes: which node has a line, and what happens when
 * frames, nodes or sessions are lost.
 */
#include "tests/unit/node/cache_node_fixture.h"

#include "core/cache/internal.h"

/* --- reading and writing ------------------------------------------------------------------ */

static void every_node_sees_what_was_written_last(void **state)
{
	struct world *w = *state;
	uint64_t file;

	assert_value(w, "x", "-");
	file = create(w, 1, "x", false);
	assert_value(w, "x", "");
	put(w, 1, file, "one");
	assert_value(w, "x", "one");
	put(w, 2, file, "two");
	put(w, 3, file, "three");
	assert_value(w, "x", "three");
	remove_name(w, 2, "x");
	assert_value(w, "x", "-");
}

static void what_a_node_has_it_reads_and_writes_without_a_frame(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_change change;
	struct one o;
	size_t frames;
	uint64_t index;

	put(w, 1, file, "mine");
	frames = w->n_frames;
	index = state_index(node_state(node_at(w, 1)));
	for (unsigned i = 0; i < 100; i++) {
		write_begin(w, 1, file, i % 2 ? "odd" : "even", &change, &o);
		assert_answer(&o, ST_OK);
		read_begin(w, 1, "x", &o);
		assert_answer(&o, ST_OK);
		assert_string_equal(o.text, i % 2 ? "odd" : "even");
	}
	assert_int_equal(w->n_frames, frames);
	assert_int_equal(state_index(node_state(node_at(w, 1))), index);
	assert_int_equal(core_cache_state(core_at(w, 1), file), CORE_CACHE_MODIFIED);
	assert_value(w, "x", "odd");
	assert_int_equal(core_cache_state(core_at(w, 1), file), CORE_CACHE_SHARED);
}

/* Otherwise each reader would wait for a round of messages after each change. */
static void who_has_read_a_value_gets_the_next_one_unasked(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct one o;

	put(w, 1, file, "one");
	assert_value(w, "x", "one");
	put(w, 1, file, "two");
	a_while(w);
	read_begin(w, 2, "x", &o);
	assert_answer(&o, ST_OK);
	assert_string_equal(o.text, "two");
	put(w, 1, file, "three"); /* node 3 has not read "two" */
	a_while(w);
	assert_int_equal(core_cache_state(core_at(w, 2), file), CORE_CACHE_SHARED);
	assert_int_equal(core_cache_state(core_at(w, 3), file), CORE_CACHE_INVALID);
}

static void a_change_goes_to_main_memory_by_itself(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	const struct value *v;
	char text[8] = "";

	put(w, 1, file, "late");
	pass(w, 1000);
	v = state_value(node_state(node_at(w, 3)), file);
	assert_int_equal(core_data_read(v->data, 0, text, sizeof text), 4);
	assert_string_equal(text, "late");
	assert_int_equal(core_cache_state(core_at(w, 1), file), CORE_CACHE_EXCLUSIVE);
}

static void a_quiet_value_is_written_back_at_its_close_and_a_busy_one_no_sooner(void **state)
{
	struct world *w = *state;
	const uint64_t file = create(w, 1, "x", false);
	const struct core_cache_change open = {.bytes = "open", .len = 4, .is_open = true};
	const uint64_t *written_back = &node_at(w, 1)->caches->counters.written_back;
	struct one o;

	pass(w, 1000);
	begin(w, 1, "", file, &open, &o);
	pass(w, 100);
	assert_answer(&o, ST_OK);
	assert_int_equal(*written_back, 0);
	core_cache_close(core_at(w, 1), file);
	a_while(w);
	assert_int_equal(*written_back, 1);
	for (int i = 0; i < 500; i++) {
		put(w, 1, file, "busy");
		pass(w, 10);
	}
	assert_in_range(*written_back, 1 + 8, 1 + 10);
}

static void a_sync_is_answered_when_a_majority_has_it(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct one o;

	put(w, 1, file, "safe");
	sync_begin(w, 1, file, &o);
	assert_int_equal(o.answers, 0);
	settle(w);
	assert_answer(&o, ST_OK);
	crash(w, 1);
	pass(w, 8000);
	assert_value(w, "x", "safe");
}

static void large_values_arrive_whole(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_data *data = core_data_new();
	struct core_cache_change change = {.data = data};
	uint8_t block[10000];
	struct one o;

	for (unsigned i = 0; i < 500; i++) { /* 5 MB, in twenty commands */
		memset(block, (int)i, sizeof block);
		assert_int_equal(core_data_write(&data, i * sizeof block, block, sizeof block), 0);
	}
	change.data = data;
	begin(w, 1, "", file, &change, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	read_begin(w, 2, "x", &o);
	pass(w, 300);
	assert_answer(&o, ST_OK);
	assert_int_equal(o.info.size, 500 * sizeof block);
	for (unsigned i = 0; i < 500; i++) {
		uint8_t there[sizeof block];

		memset(block, (int)i, sizeof block);
		assert_int_equal(core_data_read(o.info.data, i * sizeof block, there, sizeof block),
			sizeof block);
		assert_memory_equal(there, block, sizeof block);
	}
	core_data_unref(data);
}

static void a_version_can_be_a_condition(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_change change = {.bytes = "b", .len = 1};
	struct one o;

	put(w, 1, file, "a");
	read_begin(w, 2, "x", &o);
	a_while(w);
	change.if_version = o.info.version;
	begin(w, 2, "", file, &change, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_true(o.info.version > change.if_version);
	begin(w, 3, "", file, &change, &o);
	a_while(w);
	assert_answer(&o, ST_STALE);
	assert_value(w, "x", "b");
}

/* --- from node to node --------------------------------------------------------------------- */

static uint64_t applied(struct world *w, uint64_t id)
{
	return state_index(node_state(node_at(w, id)));
}

static void what_others_have_changed_comes_without_the_log(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	uint64_t index;
	struct one o;

	put(w, 1, file, "first");
	sync_begin(w, 1, file, &o); /* so the value is not quiet */
	a_while(w);
	index = applied(w, 1);
	for (uint64_t id = 1; id <= 3; id++) {
		put(w, id, file, "next");
		assert_value(w, "x", "next");
	}
	assert_int_equal(applied(w, 1), index);
	pass(w, 1000);
	assert_true(applied(w, 1) > index);
}

static void what_another_node_has_seen_outlives_its_writer(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct one o;

	put(w, 1, file, "old");
	pass(w, 1000);
	put(w, 1, file, "seen");
	read_begin(w, 2, "x", &o);
	a_while(w);
	assert_string_equal(o.text, "seen");
	crash(w, 1);
	pass(w, 8000);
	assert_value(w, "x", "seen");
}

/* Node 1 still has a copy of the value that it has given to node 2. */
static void what_was_given_to_a_node_that_died_comes_back(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);

	put(w, 1, file, "old");
	pass(w, 1000);
	put(w, 1, file, "given");
	put(w, 2, file, "lost");
	crash(w, 2);
	pass(w, 8000);
	assert_value(w, "x", "given");
	put(w, 3, file, "goes on");
	assert_value(w, "x", "goes on");
}

static void a_sync_of_what_was_given_away_is_true(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct one o;

	put(w, 1, file, "mine");
	put(w, 2, file, "built upon it");
	sync_begin(w, 1, file, &o);
	assert_int_equal(o.answers, 0);
	a_while(w);
	assert_answer(&o, ST_OK);
	crash(w, 1);
	crash(w, 2);
	restart(w, 1);
	pass(w, 8000);
	read_begin(w, 3, "x", &o);
	pass(w, 1000);
	assert_answer(&o, ST_OK);
	assert_string_equal(o.text, "mine");
}

/* The writer's line was recalled and the answer was lost, and now the writer shuts down. */
static void what_was_given_away_is_said_again(void **state)
{
	struct world *w = *state;
	uint64_t leader = settled_leader(w);
	uint64_t writer = leader % 3 + 1;
	uint64_t next = writer % 3 + 1;
	uint64_t home = writer;
	uint64_t file = 0;
	char name[8] = "";
	const struct core_cache_change change = {
		.bytes = "er", .len = 2, .offset = CORE_CACHE_APPEND};
	struct one o;

	for (unsigned i = 0; home == writer; i++) {
		(void)snprintf(name, sizeof name, "x%u", i);
		file = create(w, writer, name, false);
		home = core_cache_home(core_at(w, writer), file);
	}
	put(w, writer, file, "old");
	pass(w, 1000);
	put(w, writer, file, "new");
	keep(w, writer, home, WIRE__FRAME__BODY_CACHE_RETURN);
	begin(w, next, name, file, &change, &o);
	a_while(w);
	lose(w, writer, home);
	(void)release(w, writer, home);
	keep(w, writer, leader, WIRE__FRAME__BODY_PROPOSE);
	notice(w, writer);
	node_shutdown(node_at(w, writer), 3000);
	flush(w, writer);
	pass(w, 500);
	assert_true(o.answers == 0 || strcmp(o.text, "newer") == 0);
	(void)release(w, writer, leader);
	pass(w, 2000);
	assert_answer(&o, ST_OK);
	assert_string_equal(o.text, "newer");
}

static void attributes_come_with_it(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_change change = {.set = CORE_CACHE_SET_MODE, .attr.mode = 0600};
	uint64_t version;
	struct one o;

	put(w, 1, file, "old");
	read_begin(w, 1, "x", &o);
	version = o.info.version;
	begin(w, 1, "x", file, &change, &o);
	assert_answer(&o, ST_OK);
	read_begin(w, 2, "x", &o);
	a_while(w);
	assert_int_equal(o.info.attr.mode, 0600);
	assert_int_equal(o.info.version, version);
	put(w, 2, file, "new");
	pass(w, 2000); /* node 1's value is older, even if it is written back later */
	assert_value(w, "x", "new");
}

/* --- names -------------------------------------------------------------------------------- */

static void a_renamed_value_brings_its_bytes(void **state)
{
	struct world *w = *state;
	uint64_t old = create(w, 1, "x", false);
	uint64_t new = create(w, 2, "tmp", false);

	put(w, 1, old, "old");
	put(w, 2, new, "new");
	assert_value(w, "x", "old");
	put(w, 2, new, "newer");
	rename_name(w, 2, "tmp", "x");
	assert_value(w, "x", "newer");
	assert_value(w, "tmp", "-");
	put(w, 3, new, "newest");
	assert_value(w, "x", "newest");
}

static uint64_t version_at(struct world *w, const char *name)
{
	struct one o;

	read_begin(w, 2, name, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	return o.info.version;
}

static void a_renamed_value_takes_no_older_version_along(void **state)
{
	struct world *w = *state;
	uint64_t older = create(w, 2, "tmp", false);
	uint64_t old, renamed;

	put(w, 2, older, "older");
	put(w, 1, create(w, 1, "x", false), "old");
	old = version_at(w, "x");
	rename_name(w, 2, "tmp", "x");
	renamed = version_at(w, "x");
	assert_true(renamed > old);
	put(w, 2, older, "new");
	assert_true(version_at(w, "x") > renamed);
}

static void a_hidden_value_is_listed_when_it_is_written(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", true);
	struct core_cache_entry entry;
	uint64_t cursor = 0;
	struct one o;

	read_begin(w, 2, "x", &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_true(o.info.hidden);
	assert_false(core_cache_next(core_at(w, 1), CORE_CACHE_ROOT, &cursor, &entry));
	cursor = 0; /* node 2 cannot know whether node 1 has written the value */
	assert_true(core_cache_next(core_at(w, 2), CORE_CACHE_ROOT, &cursor, &entry));
	put(w, 1, file, "seen");
	cursor = 0;
	assert_true(core_cache_next(core_at(w, 1), CORE_CACHE_ROOT, &cursor, &entry));
	a_while(w);
	cursor = 0;
	assert_true(core_cache_next(core_at(w, 2), CORE_CACHE_ROOT, &cursor, &entry));
	assert_int_equal(entry.file, file);
	assert_value(w, "x", "seen");
}

static void append_name(void *text, const struct core_cache_entry *e)
{
	strncat(text, e->name.bytes, e->name.len);
}

static void a_listing_in_slices_has_a_replaced_name_once(void **state)
{
	struct world *w = *state;
	struct core_list_cursor after = {0};
	char names[16] = "";

	for (const char *const *name = (const char *[]){"d", "a", "c", "b", "x", "y", NULL};
		*name != NULL; name++) {
		(void)create(w, 1, *name, false);
	}
	assert_true(core_cache_list(core_at(w, 1), CORE_CACHE_ROOT, &after, 2, append_name, names));
	assert_string_equal(names, "ab");
	rename_name(w, 1, "x", "a");
	rename_name(w, 1, "y", "c");
	assert_false(
		core_cache_list(core_at(w, 1), CORE_CACHE_ROOT, &after, 2, append_name, names));
	assert_string_equal(names, "abcd");
}

/* The caller was told that the operation has timed out. */
static void what_nobody_waits_for_any_more_is_not_left_hidden(void **state)
{
	const struct core_cache_create req = {
		.dir = CORE_CACHE_ROOT, .name = name_of("x"), .exclusive = true, .hidden = true};
	struct world *w = *state;
	struct one o;

	read_begin(w, 1, "x", &o);
	a_while(w);
	assert_answer(&o, ST_NOT_FOUND); /* so node 1 has the line of the name */
	notice(w, 1);
	o.op = core_cache_create(core_at(w, 1), &req, on_done, &o);
	flush(w, 1);
	core_cache_forget(core_at(w, 1), o.op);
	a_while(w);
	(void)create(w, 2, "x", true);
}

/* core_cache_fn */
static void forget_other(void *arg, enum status st, uint64_t file)
{
	struct one *other = arg;
	const struct state *s = node_state(node_at(other->w, 1));

	assert_non_null(state_value_named(s, CORE_CACHE_ROOT, name_of("y")));
	assert_int_equal(other->answers, 0);
	core_cache_forget(core_at(other->w, 1), TAKE(other->op));
}

static void nor_is_a_value_whose_answer_was_ready(void **state)
{
	struct core_cache_create req = {
		.dir = CORE_CACHE_ROOT, .name = name_of("x"), .hidden = true};
	struct world *w = *state;
	struct one o, second = {.w = w};

	read_begin(w, 1, "x", &o);
	a_while(w);
	read_begin(w, 1, "y", &o);
	a_while(w); /* so node 1 has both lines */
	notice(w, 1);
	(void)core_cache_create(core_at(w, 1), &req, forget_other, &second);
	req.name = name_of("y");
	second.op = core_cache_create(core_at(w, 1), &req, on_done, &second);
	flush(w, 1);
	a_while(w);
	assert_null(second.op);
	assert_value(w, "y", "-");
}

static void a_value_is_discarded_however_long_that_takes(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", true);
	struct one o;

	read_begin(w, 2, "x", &o);
	a_while(w);
	isolate(w, 1);
	core_cache_discard(core_at(w, 1), file);
	pass(w, CORE_NAME_TIMEO_MS + 200);
	heal(w);
	pass(w, 1000);
	assert_value(w, "x", "-");
}

/* Otherwise a program could not map a file right after writing it. Before that, readers elsewhere
 * would see a restart of this node remove the value, while a dead mount still shows it. */
static void the_kernel_may_keep_what_its_own_node_hides_and_has_written(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", true);
	struct core_keep mine = {0}, others = {0};
	struct one o;

	assert_false(core_cache_keep(core_at(w, 1), &mine, file));
	read_begin(w, 2, "x", &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_false(core_cache_keep(core_at(w, 2), &others, file));
	file = create(w, 1, "y", true);
	put(w, 1, file, "seen");
	assert_int_not_equal(state_value(node_state(node_at(w, 1)), file)->rare->hidden, 0);
	assert_true(core_cache_keep(core_at(w, 1), &mine, file));
	core_cache_dropped(core_at(w, 1), &mine);
}

static void a_value_goes_when_its_time_is_over(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_change change = {.set = CORE_CACHE_SET_TTL, .attr.ttl_ms = 3000};
	struct one o;

	begin(w, 1, "", file, &change, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	pass(w, 2000);
	put(w, 2, file, "still in use");
	pass(w, 2000);
	assert_value(w, "x", "still in use");
	pass(w, 4500);
	assert_value(w, "x", "-");
}

/* --- what goes wrong ---------------------------------------------------------------------- */

static void any_lost_frame_is_made_up_for(void **state)
{
	static const int kinds[] = {WIRE__FRAME__BODY_CACHE_WANT, WIRE__FRAME__BODY_CACHE_GRANT,
		WIRE__FRAME__BODY_CACHE_RECALL, WIRE__FRAME__BODY_CACHE_RETURN};
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_change change;
	char text[16];
	struct one o;

	for (unsigned i = 0; i < ARRAY_SIZE(kinds) * 9; i++) {
		uint64_t from = i / 4 % 3 + 1;
		uint64_t to = i / 12 + 1;

		if (from == to) {
			continue;
		}
		put(w, 1, file, "before");
		assert_value(w, "x", "before");
		keep(w, from, to, kinds[i % 4]);
		(void)snprintf(text, sizeof text, "value %u", i);
		write_begin(w, 2, file, text, &change, &o);
		settle(w);
		lose(w, from, to);
		(void)release(w, from, to);
		pass(w, 500);
		assert_answer(&o, ST_OK);
		assert_value(w, "x", text);
	}
}

static void a_dead_nodes_lines_are_free_when_its_session_ends(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_change change;
	struct one o;

	put(w, 1, file, "in main memory");
	pass(w, 1000);
	put(w, 1, file, "lost");
	crash(w, 1);
	read_begin(w, 2, "x", &o);
	pass(w, 2000);
	assert_int_equal(o.answers, 0);
	pass(w, 6000);
	assert_answer(&o, ST_OK);
	assert_string_equal(o.text, "in main memory");
	write_begin(w, 3, file, "goes on", &change, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_value(w, "x", "goes on");
}

/* Checks V5. */
static void who_is_cut_off_stops_writing_before_much_can_be_lost(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_change change;
	struct one o;
	unsigned ms = 0;

	put(w, 1, file, "synced");
	pass(w, 1000);
	isolate(w, 1);
	do {
		write_begin(w, 1, file, "lost", &change, &o);
		pass(w, 10);
		ms += 10;
	} while (o.answers == 1);
	assert_in_range(ms, 500, 1050);
	pass(w, 10000);
	assert_int_equal(o.answers, 0);
	heal(w);
	pass(w, 3000);
	assert_answer(&o, ST_OK); /* the last write has waited, and is not lost */
	assert_value(w, "x", "lost");
}

/* When a process goes on after SIGSTOP, the changes that have waited come before the tick. */
static void who_was_stopped_writes_nothing_more_before_the_old_is_safe(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	uint64_t other = create(w, 1, "y", false);
	struct core_cache_change change;
	struct one o;

	put(w, 1, other, "had before");
	pass(w, 2000);
	put(w, 1, file, "unsynced");
	w->now += 1500;
	write_begin(w, 1, other, "after the stop", &change, &o);
	assert_int_equal(o.answers, 0);
	pass(w, 500);
	assert_answer(&o, ST_OK);
	assert_value(w, "x", "unsynced");
	assert_value(w, "y", "after the stop");
}

static void what_is_lost_with_the_session_is_said_to_be(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct one o;

	put(w, 1, file, "safe");
	pass(w, 1000);
	isolate(w, 1);
	put(w, 1, file, "lost");
	sync_begin(w, 1, file, &o);
	pass(w, TTL_MS);
	assert_answer(&o, ST_LOST);
	heal(w);
	pass(w, 3000);
	assert_value(w, "x", "safe");
}

static void on_reverted(void *ctx, uint64_t file)
{
	*(uint64_t *)ctx = file;
}

/* Its watchers have read a value that may never get into the log. */
static void a_reader_that_loses_a_dirty_copy_is_told(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false), reverted = 0;
	const struct core_listener listener = {.ctx = &reverted, .cache_reverted = on_reverted};
	struct one o;

	core_listen(core_at(w, 2), &listener);
	put(w, 1, file, "old");
	a_while(w);
	put(w, 1, file, "seen");
	read_begin(w, 2, "x", &o);
	settle(w);
	assert_string_equal(o.text, "seen");
	sleep_ms(w, TTL_MS);
	tick(w, 2);
	assert_int_equal(reverted, file);
}

static void a_node_without_a_lease_answers_nothing(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_info info;

	put(w, 1, file, "old");
	assert_value(w, "x", "old");
	isolate(w, 3);
	assert_int_equal(
		core_cache_find(core_at(w, 3), CORE_CACHE_ROOT, name_of("x"), &info), ST_OK);
	sleep_ms(w, TTL_MS);
	notice(w, 3);
	assert_int_equal(
		core_cache_find(core_at(w, 3), CORE_CACHE_ROOT, name_of("x"), &info), ST_WAITING);
	assert_int_equal(core_cache_lease_end_ms(core_at(w, 3)), 0);
	heal(w);
	pass(w, 8000);
	put(w, 1, file, "new");
	assert_value(w, "x", "new");
}

/* Otherwise a process that has taken over a mount takes the open values for removed ones. */
static void a_value_exists_although_the_log_is_not_applied_yet(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct core_cache_info info;
	struct one o = {0};

	crash(w, 3);
	restart(w, 3);
	notice(w, 3);
	assert_int_equal(core_cache_info(core_at(w, 3), file, &info), ST_WAITING);
	o.op = core_cache_want_file(core_at(w, 3), file, false, on_done, &o);
	flush(w, 3);
	pass(w, 3000);
	assert_answer(&o, ST_OK);
	assert_int_equal(core_cache_info(core_at(w, 3), file, &info), ST_OK);
}

static void lines_outlive_a_change_of_the_view(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	size_t i = 0;

	put(w, 1, file, "0");
	crash(w, 3);
	pass(w, 8000);
	assert_int_equal(core_cache_state(core_at(w, 1), file), CORE_CACHE_EXCLUSIVE);
	restart(w, 3);
	for (; i < 5; i++) {
		char text[8];

		(void)snprintf(text, sizeof text, "%zu", i);
		put(w, i % 2 + 1, file, text);
		pass(w, 700);
		assert_value(w, "x", text);
	}
}

static void to_be_dropped(void *ctx, struct core_keep *k)
{
	*(struct core_keep **)ctx = k;
}

/* Otherwise a stream of readers, each told to wait for a moment, would hold up writers for ever. */
static void who_can_keep_nothing_waits_behind_the_change(void **state)
{
	struct world *w = *state;
	struct core_keep *asked = NULL;
	const struct core_listener listener = {.ctx = &asked, .cache_drop = to_be_dropped};
	uint64_t file = create(w, 1, "x", false);
	struct core *c = core_at(w, 1);
	struct core_keep first = {0}, second = {0};
	struct core_cache_change change;
	struct one writer, reader = {0};

	core_listen(c, &listener);
	put(w, 1, file, "old");
	assert_value(w, "x", "old");
	assert_true(core_cache_keep(c, &first, file));
	write_begin(w, 1, file, "new", &change, &writer);
	assert_true(core_cache_keep(c, &first, file));
	a_while(w); /* the other nodes give the line back */
	assert_false(core_cache_keep(c, &second, file));
	reader.op = core_cache_want_file(c, file, false, on_done, &reader);
	a_while(w);
	assert_ptr_equal(asked, &first);
	assert_false(core_cache_keep(c, &first, file));
	assert_int_equal(writer.answers + reader.answers, 0);
	notice(w, 1);
	core_cache_dropped(c, &first);
	flush(w, 1);
	a_while(w);
	assert_answer(&writer, ST_OK);
	assert_answer(&reader, ST_OK);
	assert_true(core_cache_keep(c, &second, file));
	core_cache_dropped(c, &second);
}

/* While the kernel of the writer's own node drops its pages, another node asks for the line. */
static void who_was_granted_a_line_gets_to_change_it(void **state)
{
	struct world *w = *state;
	struct core_keep *asked = NULL;
	const struct core_listener listener = {.ctx = &asked, .cache_drop = to_be_dropped};
	uint64_t file = create(w, 1, "x", false);
	struct core *c = core_at(w, 1);
	struct core_keep kept = {0};
	struct core_cache_change change;
	struct one writer, reader;

	core_listen(c, &listener);
	put(w, 1, file, "old");
	assert_value(w, "x", "old");
	assert_true(core_cache_keep(c, &kept, file));
	write_begin(w, 1, file, "new", &change, &writer);
	a_while(w);
	assert_ptr_equal(asked, &kept);
	read_begin(w, 2, "x", &reader);
	a_while(w);
	assert_int_equal(writer.answers + reader.answers, 0);
	notice(w, 1);
	core_cache_dropped(c, &kept);
	flush(w, 1);
	assert_answer(&writer, ST_OK);
	a_while(w);
	assert_answer(&reader, ST_OK);
	assert_string_equal(reader.text, "new");
}

static void a_clean_shutdown_loses_nothing(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);

	put(w, 1, file, "last words");
	notice(w, 1);
	node_shutdown(node_at(w, 1), 3000);
	flush(w, 1);
	pass(w, 1500);
	assert_true(w->boxes[1].stopped);
	crash(w, 1);
	assert_value(w, "x", "last words");
}

/* The session lasts until the values are written back. Until then its ranges count for other nodes,
 * so the log must decide about them. */
static void a_range_asked_for_before_a_shutdown_is_what_the_log_says(void **state)
{
	const struct core_range all = CORE_RANGE_WHOLE;
	struct world *w = *state;
	uint64_t file = create(w, 2, "x", false);
	struct ask held, converted;

	node_at(w, 2)->o.delegation = false;
	lock_range(w, 2, "y", 7, EX, all, &held);
	settle(w);
	assert_answer(&held, ST_OK);
	put(w, 2, file, "unsaved");
	lock_range(w, 2, "y", 7, SH, all, &converted);
	notice(w, 2);
	node_shutdown(node_at(w, 2), 3000);
	flush(w, 2);
	assert_waits(&converted);
	pass(w, 1500);
	assert_answer(&converted, ST_OK);
	assert_true(w->boxes[2].stopped);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(every_node_sees_what_was_written_last),
		cache_test(what_a_node_has_it_reads_and_writes_without_a_frame),
		cache_test(who_has_read_a_value_gets_the_next_one_unasked),
		cache_test(a_change_goes_to_main_memory_by_itself),
		cache_test(a_quiet_value_is_written_back_at_its_close_and_a_busy_one_no_sooner),
		cache_test(a_sync_is_answered_when_a_majority_has_it),
		cache_test(large_values_arrive_whole),
		cache_test(a_version_can_be_a_condition),
		cache_test(what_others_have_changed_comes_without_the_log),
		cache_test(what_another_node_has_seen_outlives_its_writer),
		cache_test(what_was_given_to_a_node_that_died_comes_back),
		cache_test(a_sync_of_what_was_given_away_is_true),
		cache_test(what_was_given_away_is_said_again),
		cache_test(attributes_come_with_it),
		cache_test(a_renamed_value_brings_its_bytes),
		cache_test(a_renamed_value_takes_no_older_version_along),
		cache_test(a_hidden_value_is_listed_when_it_is_written),
		cache_test(a_listing_in_slices_has_a_replaced_name_once),
		cache_test(what_nobody_waits_for_any_more_is_not_left_hidden),
		cache_test(nor_is_a_value_whose_answer_was_ready),
		cache_test(a_value_is_discarded_however_long_that_takes),
		cache_test(the_kernel_may_keep_what_its_own_node_hides_and_has_written),
		cache_test(a_value_goes_when_its_time_is_over),
		cache_test(any_lost_frame_is_made_up_for),
		cache_test(a_dead_nodes_lines_are_free_when_its_session_ends),
		cache_test(who_is_cut_off_stops_writing_before_much_can_be_lost),
		cache_test(who_was_stopped_writes_nothing_more_before_the_old_is_safe),
		cache_test(what_is_lost_with_the_session_is_said_to_be),
		cache_test(a_reader_that_loses_a_dirty_copy_is_told),
		cache_test(a_node_without_a_lease_answers_nothing),
		cache_test(a_value_exists_although_the_log_is_not_applied_yet),
		cache_test(lines_outlive_a_change_of_the_view),
		cache_test(who_can_keep_nothing_waits_behind_the_change),
		cache_test(who_was_granted_a_line_gets_to_change_it),
		cache_test(a_clean_shutdown_loses_nothing),
		cache_test(a_range_asked_for_before_a_shutdown_is_what_the_log_says),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
