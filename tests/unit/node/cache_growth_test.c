/*
 * cache_growth_test.c - what other values cost an expiry, a new epoch and the end of a client.
 */
#include "tests/unit/node/cache_node_fixture.h"

#include "core/cache/internal.h"

#define CLIENT 7
#define LINES (3 * CACHE_SLICE)
#define RESULTS 1500u

static void on_ok(void *left, enum status st, uint64_t result)
{
	assert_int_equal(st, ST_OK);
	(*(unsigned *)left)--;
}

static void await(struct world *w, uint64_t id, const unsigned *left)
{
	flush(w, id);
	for (unsigned i = 0; *left > 0; i++) {
		assert_true(i < 100);
		a_while(w);
	}
}

static void create_many(struct world *w, const char *prefix, unsigned count, uint64_t ttl_ms)
{
	unsigned left = count;
	char name[32];

	notice(w, 1);
	for (unsigned i = 0; i < count; i++) {
		struct core_cache_create req = {
			.dir = CORE_CACHE_ROOT, .attr = {.mode = 0644, .ttl_ms = ttl_ms}};

		(void)snprintf(name, sizeof name, "%s%u", prefix, i);
		req.name = name_of(name);
		(void)core_cache_create(core_at(w, 1), &req, on_ok, &left);
	}
	await(w, 1, &left);
}

/* The node gets the lines of missing names, which need no entries in the log. */
static void look_up_many(struct world *w, uint64_t id, unsigned count)
{
	unsigned left = count;
	char name[32];

	notice(w, id);
	for (unsigned i = 0; i < count; i++) {
		(void)snprintf(name, sizeof name, "n%u", i);
		(void)core_cache_want(
			core_at(w, id), CORE_CACHE_ROOT, name_of(name), false, on_ok, &left);
	}
	await(w, id, &left);
}

static bool exists(struct world *w, const char *name)
{
	return state_name(node_at(w, 1)->state, CORE_CACHE_ROOT, name_of(name)) != NULL;
}

static uint64_t rebuilt(struct world *w, uint64_t id)
{
	return node_at(w, id)->caches->counters.rebuilt;
}

/* --- times to live ---------------------------------------------------------------------------- */

static void a_value_expires_in_time_beside_many_with_a_ttl(void **state)
{
	struct world *w = *state;

	create_many(w, "result", RESULTS, 86400000);
	for (unsigned round = 0; round < 5; round++) {
		create_many(w, "beat", 1, 100);
		assert_true(exists(w, "beat0"));
		pass(w, 80);
		assert_false(exists(w, "beat0"));
	}
	assert_int_equal(state_n_values(node_at(w, 1)->state), 1 + RESULTS);
}

static void a_short_ttl_passes_many_longer_ones_that_are_over(void **state)
{
	struct world *w = *state;
	const struct state *s = node_at(w, 1)->state;

	create_many(w, "result", RESULTS, 1000);
	pass(w, 800);
	create_many(w, "beat", 1, 150);
	while (exists(w, "beat0")) {
		pass(w, 1);
	}
	assert_in_range(state_n_values(s), RESULTS / 2, RESULTS);
	pass(w, 1000);
	assert_int_equal(state_n_values(s), 1);
}

static void an_expired_value_goes_although_its_home_has_died(void **state)
{
	struct world *w = *state;

	create_many(w, "beat", 30, 500);
	crash(w, 3);
	pass(w, 2 * TTL_MS);
	assert_int_equal(state_n_values(node_at(w, 1)->state), 1);
}

/* --- membership epochs ------------------------------------------------------------------------ */

static void a_new_view_lists_each_line_once_and_in_slices(void **state)
{
	struct world *w = *state;
	struct node *n = node_at(w, 1);
	const Wire__CacheAsk ask = {.epoch = n->caches->epoch};
	uint64_t before;

	look_up_many(w, 1, LINES);
	before = rebuilt(w, 1);
	own_lists_begin(n);
	assert_false(own_lists_make(n));
	assert_true(node_wants_turn(n));
	assert_int_equal(rebuilt(w, 1), before + CACHE_SLICE);
	settle(w);
	for (unsigned i = 0; i < 10; i++) {
		caches_frame(n, 2,
			&(Wire__Frame){.body_case = WIRE__FRAME__BODY_CACHE_ASK,
				.cache_ask = (Wire__CacheAsk *)(uintptr_t)&ask});
	}
	assert_int_equal(rebuilt(w, 1), before + LINES);
}

/* A writer asks as early as it can, while the homes still enter the reader's lists. */
static void no_line_is_granted_before_long_lists_are_entered(void **state)
{
	struct world *w = *state;
	const uint64_t epoch = node_at(w, 2)->caches->epoch;
	unsigned left = 0;
	char name[32];

	look_up_many(w, 1, 3 * LINES);
	for (uint64_t from = 2; from <= 3; from++) {
		keep(w, 1, from, WIRE__FRAME__BODY_CACHE_HELD);
	}
	crash(w, 3);
	restart(w, 3);
	while (node_at(w, 2)->caches->epoch == epoch) {
		pass(w, 1);
	}
	for (unsigned i = 3 * LINES - 30; i < 3 * LINES; i++, left++) {
		(void)snprintf(name, sizeof name, "n%u", i);
		assert_true(line_reads(node_at(w, 1),
			line_find(node_at(w, 1), cache_key(CORE_CACHE_ROOT, name_of(name)))));
		(void)core_cache_want(
			core_at(w, 2), CORE_CACHE_ROOT, name_of(name), true, on_ok, &left);
	}
	a_while(w);
	for (uint64_t from = 2; from <= 3; from++) {
		assert_true(release(w, 1, from) > 0);
	}
	await(w, 2, &left);
	for (unsigned i = 3 * LINES - 30; i < 3 * LINES; i++) {
		(void)snprintf(name, sizeof name, "n%u", i);
		assert_null(line_find(node_at(w, 1), cache_key(CORE_CACHE_ROOT, name_of(name))));
	}
}

/* --- clients ---------------------------------------------------------------------------------- */

static void the_end_of_a_client_visits_only_its_own_lines(void **state)
{
	struct world *w = *state;
	const unsigned own = 200;
	uint64_t visited = 0;

	w->options.ttl_ms = 1000;
	start_client(w, CLIENT, 1);
	(void)settled_leader(w);
	look_up_many(w, 1, 5 * own);
	look_up_many(w, CLIENT, own);
	for (uint64_t id = 1; id <= 3; id++) {
		visited -= rebuilt(w, id);
	}
	crash(w, CLIENT);
	pass(w, 2000);
	for (uint64_t id = 1; id <= 3; id++) {
		visited += rebuilt(w, id);
		for (const struct home_line *h = node_at(w, id)->caches->home; h != NULL;
			h = h->hh.next) {
			assert_null(home_holder(node_at(w, id), h->key, CLIENT));
		}
	}
	assert_int_equal(visited, own);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(a_value_expires_in_time_beside_many_with_a_ttl),
		cache_test(a_short_ttl_passes_many_longer_ones_that_are_over),
		cache_test(an_expired_value_goes_although_its_home_has_died),
		cache_test(a_new_view_lists_each_line_once_and_in_slices),
		cache_test(no_line_is_granted_before_long_lists_are_entered),
		cache_test(the_end_of_a_client_visits_only_its_own_lines),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
