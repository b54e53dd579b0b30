/*
 * client_values_test.c - cached values on a real client mount, which idles, vanishes or restarts.
 */
#include "tests/unit/node/cache_node_fixture.h"

#include "core/cache/internal.h"

#define CLIENT 7
#define CLIENT_TTL_MS 1000u
#define IDLE_MS 7000u /* a client gives back rights that it has not used for so long */

static char name[8];
static uint64_t file;

/* Node 1 leads, and is the client's server. Node 2 is the home of the value. */
static void start(struct world *w)
{
	unsigned i = 0;

	elect(w, 1);
	do {
		(void)snprintf(name, sizeof name, "v%u", i++ % 1000);
	} while (cache_home_of(node_at(w, 1), cache_key(CORE_CACHE_ROOT, name_of(name))) != 2);
	file = create(w, 1, name, false);
	put(w, 1, file, "old");
	w->options.ttl_ms = CLIENT_TTL_MS;
	start_client(w, CLIENT, 1);
	(void)settled_leader(w);
	put(w, CLIENT, file, "new");
}

static int setup_client(void **state)
{
	start(*state = world_new_small_log());
	return 0;
}

static void save(struct world *w)
{
	struct one o;

	sync_begin(w, CLIENT, file, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static void assert_reads(struct world *w, uint64_t id, const char *text)
{
	struct one o;

	read_begin(w, id, name, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_string_equal(o.text, text);
}

static void session_ends(struct world *w)
{
	crash(w, CLIENT);
	pass(w, CLIENT_TTL_MS + 500);
	assert_null(state_session_of_node(node_state(node_at(w, 1)), CLIENT));
}

/* --- idle lines ----------------------------------------------------------------------------- */

static void writers_do_not_wait_for_a_vanished_client_that_was_idle(void **state)
{
	struct world *w = *state;

	pass(w, IDLE_MS);
	crash(w, CLIENT);
	put(w, 3, file, "newer");
}

static void readers_do_not_wait_for_a_vanished_client_that_has_only_read(void **state)
{
	struct world *w = *state;

	for (const uint64_t end = w->now + IDLE_MS; w->now < end; pass(w, 500)) {
		assert_reads(w, CLIENT, "new");
	}
	crash(w, CLIENT);
	assert_reads(w, 3, "new");
}

/* --- the end of a session ------------------------------------------------------------------- */

static void a_node_that_is_behind_waits_for_the_writes_of_a_vanished_client(void **state)
{
	struct world *w = *state;
	struct one o;

	save(w); /* the home forgets the value that came back with the line */
	put(w, CLIENT, file, "newer");
	keep(w, 1, 3, WIRE__FRAME__BODY_RAFT);
	save(w);
	session_ends(w);
	read_begin(w, 3, name, &o);
	a_while(w);
	assert_int_equal(o.answers, 0);
	(void)release(w, 1, 3);
	pass(w, 500);
	assert_answer(&o, ST_OK);
	assert_string_equal(o.text, "newer");
}

static void a_reader_saves_the_change_of_a_vanished_client_in_time(void **state)
{
	struct world *w = *state;
	uint64_t changed_ms;

	crash(w, CLIENT);
	w->options.writeback_ms = 10 * CLIENT_TTL_MS;
	w->options.ttl_ms = TTL_MS;
	crash(w, 3);
	restart(w, 3);
	w->options.ttl_ms = CLIENT_TTL_MS;
	start_client(w, CLIENT, 1);
	pass(w, TTL_MS);
	put(w, CLIENT, file, "no longer quiet");
	pass(w, 100);
	changed_ms = w->now;
	put(w, CLIENT, file, "unsaved");
	assert_reads(w, 3, "unsaved");
	session_ends(w);
	assert_true(node_has_unsaved_values(node_at(w, 3)));
	pass(w, changed_ms + w->options.writeback_ms - w->now);
	assert_false(node_has_unsaved_values(node_at(w, 3)));
}

/* The home gets a snapshot in the place of the entries that it has missed. */
static void home_catches_up(struct world *w)
{
	miss_entries(w);
	(void)release(w, 1, 2);
	pass(w, 500);
}

static void a_home_learns_from_a_snapshot_that_a_client_is_gone(void **state)
{
	struct world *w = *state;

	save(w);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	session_ends(w);
	home_catches_up(w);
	assert_reads(w, 3, "new");
}

/* The new process has no line, so nobody must wait for it. */
static void a_home_learns_from_a_snapshot_that_a_client_has_restarted(void **state)
{
	struct world *w = *state;

	save(w);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	crash(w, CLIENT);
	start_client(w, CLIENT, 1);
	home_catches_up(w);
	crash(w, CLIENT);
	assert_reads(w, 3, "new");
}

/* --- lost and late frames ------------------------------------------------------------------- */

/* Node 3 returns its value for a client that vanishes, and asks again. Its return and the next
 * grant are lost. */
static void a_lost_return_is_asked_for_before_its_node_gets_the_line_again(void **state)
{
	const struct core_cache_change change = {.bytes = "x", .len = 1};
	struct world *w = *state;
	struct one vanishing, again, last;

	save(w);
	keep(w, 3, 1, WIRE__FRAME__BODY_PROPOSE);
	put(w, 3, file, "newer");
	keep(w, 3, 2, WIRE__FRAME__BODY_CACHE_RETURN);
	keep(w, 2, 3, WIRE__FRAME__BODY_CACHE_GRANT);
	begin(w, CLIENT, name, file, &change, &vanishing);
	a_while(w);
	read_begin(w, 3, name, &again);
	session_ends(w);
	read_begin(w, 1, name, &last);
	lose(w, 3, 2);
	(void)release(w, 3, 2);
	pass(w, 1000);
	assert_answer(&last, ST_OK);
	assert_string_equal(last.text, "newer");
}

/* Node 3 lags, and has returned a value that the client then replaces by another file. A late copy
 * of its request gives it a right that it does not know of, so it repeats that return. */
static void a_repeated_return_does_not_displace_the_value_of_a_newer_file(void **state)
{
	struct world *w = *state;
	struct core_cache_change change;
	struct one first, last;
	uint64_t newer;

	save(w);
	keep(w, 3, 1, WIRE__FRAME__BODY_PROPOSE);
	keep(w, 3, 2, WIRE__FRAME__BODY_CACHE_WANT);
	write_begin(w, 3, file, "removed", &change, &first);
	give_copies(w, 3, 2);
	a_while(w);
	assert_answer(&first, ST_OK);
	keep(w, 1, 3, WIRE__FRAME__BODY_RAFT);
	remove_name(w, CLIENT, name);
	newer = create(w, CLIENT, name, false);
	keep(w, CLIENT, 1, WIRE__FRAME__BODY_PROPOSE);
	put(w, CLIENT, newer, "newer");
	assert_int_not_equal(release(w, 3, 2), 0);
	a_while(w);
	read_begin(w, 1, name, &last);
	a_while(w);
	assert_answer(&last, ST_OK);
	assert_string_equal(last.text, "newer");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_client, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(writers_do_not_wait_for_a_vanished_client_that_was_idle),
		TEST(readers_do_not_wait_for_a_vanished_client_that_has_only_read),
		TEST(a_node_that_is_behind_waits_for_the_writes_of_a_vanished_client),
		TEST(a_reader_saves_the_change_of_a_vanished_client_in_time),
		TEST(a_home_learns_from_a_snapshot_that_a_client_is_gone),
		TEST(a_home_learns_from_a_snapshot_that_a_client_has_restarted),
		TEST(a_lost_return_is_asked_for_before_its_node_gets_the_line_again),
		TEST(a_repeated_return_does_not_displace_the_value_of_a_newer_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
