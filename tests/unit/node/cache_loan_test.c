/*
 * cache_loan_test.c - a writer waits for a silent node, and readers go on meanwhile.
 */
#include "tests/unit/node/cache_node_fixture.h"

#include "core/cache/caches.h"

#define SOON_MS 200  /* a reader's wait */
#define LOANS_MS 500 /* a writer's wait for the last loan */

/* A value that five nodes have read, and the part that each of them plays. */
struct scene {
	struct world *w;
	uint64_t file;
	uint64_t home, writer, silent, reader, other;
	struct core_cache_change change;
	struct one write;
};

static int scene_setup(void **state)
{
	struct scene *s = xcalloc(1, sizeof *s);

	s->w = world_new(5);
	(void)settled_leader(s->w);
	a_while(s->w);
	s->file = create(s->w, 1, "x", false);
	put(s->w, 1, s->file, "old");
	pass(s->w, 1000);
	assert_value(s->w, "x", "old");
	s->home = core_cache_home(core_at(s->w, 1), s->file);
	s->writer = s->home % 5 + 1;
	s->silent = s->writer % 5 + 1;
	s->reader = s->silent % 5 + 1;
	s->other = s->reader % 5 + 1;
	*state = s;
	return 0;
}

static int scene_teardown(void **state)
{
	struct scene *s = *state;

	world_free(s->w);
	free(s);
	return 0;
}

/* The node keeps its session, and answers no recall. */
static void ignores_recalls(const struct scene *s, uint64_t id)
{
	keep(s->w, s->home, id, WIRE__FRAME__BODY_CACHE_RECALL);
}

static void writer_waits(struct scene *s)
{
	ignores_recalls(s, s->silent);
	write_begin(s->w, s->writer, s->file, "new", &s->change, &s->write);
	a_while(s->w);
	assert_waits(&s->write);
}

static void silent_node_answers(const struct scene *s)
{
	(void)release(s->w, s->home, s->silent);
}

static void answered_within(struct world *w, const struct one *o, uint64_t ms)
{
	for (uint64_t end = w->now + ms; o->answers == 0 && w->now < end;) {
		pass(w, 10);
	}
	assert_answer(o, ST_OK);
}

static void assert_reads(const struct scene *s, uint64_t id, const char *text)
{
	struct one o;

	read_begin(s->w, id, "x", &o);
	answered_within(s->w, &o, SOON_MS);
	assert_string_equal(o.text, text);
}

static void readers_go_on_while_the_writer_waits(void **state)
{
	struct scene *s = *state;

	writer_waits(s);
	for (uint64_t pause_ms = 10; pause_ms < 3000; pause_ms *= 2) {
		assert_reads(s, s->reader, "old");
		assert_reads(s, s->home, "old");
		assert_reads(s, s->writer, "old");
		pass(s->w, pause_ms);
	}
	assert_waits(&s->write);
	silent_node_answers(s);
	answered_within(s->w, &s->write, LOANS_MS);
	assert_reads(s, s->reader, "new");
}

static void a_steady_reader_never_waits_and_does_not_starve_the_writer(void **state)
{
	struct scene *s = *state;
	struct one o;

	writer_waits(s);
	pass(s->w, 1000);
	assert_reads(s, s->reader, "old");
	for (unsigned i = 0; i < 100; i++) {
		pass(s->w, 20);
		read_begin(s->w, s->reader, "x", &o);
		assert_answer(&o, ST_OK);
	}
	silent_node_answers(s);
	for (uint64_t end = s->w->now + LOANS_MS; s->write.answers == 0 && s->w->now < end;) {
		read_begin(s->w, s->reader, "x", &o);
		answered_within(s->w, &o, SOON_MS);
		pass(s->w, 10);
	}
	assert_answer(&s->write, ST_OK);
}

static void a_borrower_that_falls_silent_delays_no_writer_and_reads_nothing_old(void **state)
{
	struct scene *s = *state;
	struct core_cache_change change;
	struct one second, late;

	writer_waits(s);
	pass(s->w, 1000);
	assert_reads(s, s->reader, "old");
	write_begin(s->w, s->other, s->file, "newer", &change, &second);
	a_while(s->w);
	ignores_recalls(s, s->reader);
	silent_node_answers(s);
	answered_within(s->w, &s->write, LOANS_MS);
	answered_within(s->w, &second, 50);
	read_begin(s->w, s->reader, "x", &late);
	answered_within(s->w, &late, SOON_MS);
	assert_string_equal(late.text, "newer");
}

static void to_be_dropped(void *ctx, struct core_keep *k)
{
	*(struct core_keep **)ctx = k;
}

/* A mapping shows pages without asking anybody. */
static void a_borrower_grants_no_lock_while_its_kernel_has_old_pages(void **state)
{
	struct scene *s = *state;
	struct core *c = core_at(s->w, s->reader);
	struct core_keep pages = {0}, *asked = NULL;
	const struct core_listener listener = {.ctx = &asked, .cache_drop = to_be_dropped};
	struct ask ask;

	writer_waits(s);
	pass(s->w, 1000);
	assert_reads(s, s->reader, "old");
	core_listen(c, &listener);
	assert_true(core_cache_keep(c, &pages, s->file));
	silent_node_answers(s);
	answered_within(s->w, &s->write, LOANS_MS);
	lock(s->w, s->reader, "l", 7, EX, &ask);
	a_while(s->w);
	assert_ptr_equal(asked, &pages);
	assert_waits(&ask);
	notice(s->w, s->reader);
	core_cache_dropped(c, &pages);
	flush(s->w, s->reader);
	assert_answer(&ask, ST_OK);
}

static void a_loan_that_arrives_after_its_end_is_void(void **state)
{
	struct scene *s = *state;
	struct one o;

	writer_waits(s);
	keep(s->w, s->home, s->reader, WIRE__FRAME__BODY_CACHE_LOAN);
	read_begin(s->w, s->reader, "x", &o);
	pass(s->w, 1000);
	assert_true(n_kept(s->w, s->home, s->reader) > 0);
	assert_true(core_cache_interrupt(core_at(s->w, s->reader), o.op));
	pass(s->w, LOANS_MS);
	(void)release(s->w, s->home, s->reader);
	settle(s->w);
	assert_int_equal(core_cache_state(core_at(s->w, s->reader), s->file), CORE_CACHE_INVALID);
}

static void the_node_of_a_second_writer_reads_too(void **state)
{
	struct scene *s = *state;
	struct core_cache_change change;
	struct one second;

	writer_waits(s);
	write_begin(s->w, s->other, s->file, "newer", &change, &second);
	pass(s->w, 1000);
	assert_reads(s, s->other, "old");
	assert_true(core_cache_is_on_loan(core_at(s->w, s->other), s->file));
	assert_waits(&second);
}

static void a_value_that_the_silent_node_may_have_written_is_not_lent(void **state)
{
	struct scene *s = *state;
	struct one o;

	put(s->w, s->silent, s->file, "seen"); /* the former readers ask for it */
	put(s->w, s->silent, s->file, "unseen");
	writer_waits(s);
	read_begin(s->w, s->reader, "x", &o);
	pass(s->w, 1000);
	assert_waits(&o);
}

static void remove_begin(const struct scene *s, uint64_t id, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(s->w, id);
	ret_one->op = core_cache_remove(
		core_at(s->w, id), CORE_CACHE_ROOT, name_of("x"), false, on_done, ret_one);
	flush(s->w, id);
}

static void changes_wait_for_a_silent_node(void **state)
{
	struct scene *s = *state;
	struct one rm;

	writer_waits(s);
	remove_begin(s, s->other, &rm);
	pass(s->w, s->w->options.timeo_ms / 2);
	assert_waits(&s->write);
	assert_waits(&rm);
	silent_node_answers(s);
	answered_within(s->w, &s->write, LOANS_MS);
	answered_within(s->w, &rm, LOANS_MS);
}

static void no_change_waits_beyond_timeo(void **state)
{
	struct scene *s = *state;
	struct one rm;

	writer_waits(s);
	remove_begin(s, s->other, &rm);
	pass(s->w, s->w->options.timeo_ms + 100);
	assert_answer(&s->write, ST_TIMEOUT);
	assert_answer(&rm, ST_TIMEOUT);
	silent_node_answers(s);
	pass(s->w, LOANS_MS);
	assert_reads(s, s->reader, "old");
}

static void a_removal_outwaits_a_dead_home(void **state)
{
	struct scene *s = *state;
	struct one rm;

	crash(s->w, s->home);
	remove_begin(s, s->writer, &rm);
	answered_within(s->w, &rm, TTL_MS + 1000);
}

static void a_removal_gives_up_without_a_majority(void **state)
{
	struct scene *s = *state;
	struct one rm;

	isolate(s->w, s->writer);
	remove_begin(s, s->writer, &rm);
	pass(s->w, CORE_NAME_TIMEO_MS + 100);
	assert_answer(&rm, ST_TIMEOUT);
}

static void assert_stalls(const struct scene *s, size_t count)
{
	struct cache_stall stalls[CACHE_STALLS_MAX];

	for (uint64_t id = 1; id <= 5; id++) {
		assert_int_equal(caches_stalls(node_at(s->w, id), stalls), count);
		assert_true(count == 0 || stalls[0].node == s->silent);
	}
}

static void all_nodes_know_of_a_long_wait_while_it_lasts(void **state)
{
	struct scene *s = *state;

	writer_waits(s);
	pass(s->w, TTL_MS + 1000);
	assert_stalls(s, 0);
	pass(s->w, TTL_MS);
	assert_stalls(s, 1);
	silent_node_answers(s);
	pass(s->w, TTL_MS);
	assert_stalls(s, 0);
}

/* The home does not learn that the line has another home now, where the wait has ended. */
static void a_home_that_hears_nothing_blames_nobody(void **state)
{
	struct scene *s = *state;

	writer_waits(s);
	for (uint64_t id = 1; id <= 5; id++) {
		s->w->cut[id][s->home] = id != s->home;
	}
	pass(s->w, 4 * TTL_MS);
	assert_answer(&s->write, ST_OK);
	assert_stalls(s, 0);
}

#define scene_test(test) cmocka_unit_test_setup_teardown(test, scene_setup, scene_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		scene_test(readers_go_on_while_the_writer_waits),
		scene_test(a_steady_reader_never_waits_and_does_not_starve_the_writer),
		scene_test(a_borrower_that_falls_silent_delays_no_writer_and_reads_nothing_old),
		scene_test(a_borrower_grants_no_lock_while_its_kernel_has_old_pages),
		scene_test(a_loan_that_arrives_after_its_end_is_void),
		scene_test(the_node_of_a_second_writer_reads_too),
		scene_test(a_value_that_the_silent_node_may_have_written_is_not_lent),
		scene_test(changes_wait_for_a_silent_node),
		scene_test(no_change_waits_beyond_timeo),
		scene_test(a_removal_outwaits_a_dead_home),
		scene_test(a_removal_gives_up_without_a_majority),
		scene_test(all_nodes_know_of_a_long_wait_while_it_lasts),
		scene_test(a_home_that_hears_nothing_blames_nobody),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
