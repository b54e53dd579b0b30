/*
 * slots_test.c - each fixed table of a node is run through several times its size, and still works.
 */
#include "core/cache/internal.h"
#include "core/locks/internal.h"
#include "core/node/internal.h"

#include "tests/unit/node/cache_node_fixture.h"

#include <cjson/cJSON.h>

#include "common/format.h"
#include "include/coordfs/queue.h"

#define TIMES 3

/* --- unacknowledged creates of locks by name ------------------------------------------------ */

enum create_end {
	GRANTED,
	REFUSED,
	INTERRUPTED,
	GIVEN_UP,
	TIMED_OUT,
	SESSION_LOST,
	CREATE_ENDS_,
};

/* Node 2 begins half a table of creates, and ends them all in one way. */
static void end_creates(struct world *w, enum create_end how)
{
	struct ask asks[CREATES_MAX / 2];

	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	for (size_t i = 0; i < ARRAY_SIZE(asks); i++) {
		take_name(w, 2, how == REFUSED ? "held" : FORMAT(16, "%zu", i), &asks[i]);
		assert_waits(&asks[i]);
		if (how == INTERRUPTED) {
			interrupt(w, 2, &asks[i]);
		} else if (how == GIVEN_UP) {
			give_up(w, 2, &asks[i]);
		}
	}
	if (how == TIMED_OUT) {
		pass_coarsely(w, CORE_NAME_TIMEO_MS + 100);
	} else if (how == SESSION_LOST) {
		isolate(w, 2);
		pass_coarsely(w, 2 * TTL_MS);
		heal(w);
	}
	(void)release(w, 2, 1);
	elect(w, 1);
	a_while(w);
	for (size_t i = 0; i < ARRAY_SIZE(asks); i++) {
		assert_int_equal(asks[i].answers, 1);
		assert_int_equal(asks[i].status == ST_OK, how == GRANTED);
		if (how == GRANTED) {
			drop_name(w, 2, FORMAT(16, "%zu", i), &asks[i]);
		}
	}
	a_while(w);
}

static void assert_all_creates_have_room(struct world *w)
{
	for (size_t i = 0; i < CREATES_MAX; i++) {
		assert_int_equal(node_at(w, 2)->locks->creates.now[i].seq, 0);
	}
}

static void creates_free_their_slots_however_they_end(void **state)
{
	struct world *w = *state;
	struct ask held;

	elect(w, 1);
	take_name(w, 3, "held", &held);
	a_while(w);
	for (enum create_end how = 0; how < CREATE_ENDS_; how++) {
		for (int i = 0; i < TIMES; i++) {
			end_creates(w, how);
			assert_all_creates_have_room(w);
		}
	}
}

/* --- keep-alives ---------------------------------------------------------------------------- */

/* The slot of an old keep-alive has the time of a newer one, which was not answered. */
static void an_old_answer_extends_no_lease(void **state)
{
	struct world *w = *state;
	struct node *n = node_at(w, 2);
	Wire__KeepAliveAck ack = WIRE__KEEP_ALIVE_ACK__INIT;
	uint64_t end_ms;

	elect(w, 1);
	while (n->lease.own->serial < TIMES * LEASE_SERIALS) {
		pass_coarsely(w, 1000);
	}
	assert_int_equal(w->boxes[2].lost, 0);
	keep(w, 1, 2, WIRE__FRAME__BODY_KEEP_ALIVE_ACK);
	pass(w, TTL_MS / 2);
	end_ms = node_lease_end(n);
	ack.session = n->lease.session;
	ack.incarnation = n->lease.incarnation;
	for (ack.serial = 1; ack.serial <= n->lease.own->serial - LEASE_SERIALS; ack.serial++) {
		lease_ack(n, &ack);
	}
	assert_int_equal(node_lease_end(n), end_ms);
	ack.serial = n->lease.own->serial;
	lease_ack(n, &ack);
	assert_true(node_lease_end(n) > end_ms);
}

static void the_latest_round_trips_are_kept_in_order(void **state)
{
	struct lag lag = {0};

	for (uint64_t ms = 1; ms <= TIMES * LAG_ROUND_TRIPS + 1; ms++) {
		lag_round_trip(&lag, ms);
	}
	CLEANUP(freep) char *text = lag_text(&lag, node_at(*state, 1));

	assert_non_null(strstr(text, "round_trips_ms=12,13,14,15,16 "));
}

/* --- values --------------------------------------------------------------------------------- */

static void a_new_stall_replaces_the_oldest(void **state)
{
	struct world *w = *state;
	struct node *n = node_at(w, 1);
	Wire__CacheStall stall = WIRE__CACHE_STALL__INIT;
	struct cache_stall stalls[CACHE_STALLS_MAX];

	for (uint64_t i = 0; i < TIMES * CACHE_STALLS_MAX + 2; i++) {
		/* Only the last two have sessions. */
		stall.node = i < TIMES * CACHE_STALLS_MAX ? 100 + i : 2 + i % 2;
		stall_reported(n, &stall);
		pass(w, 1);
	}
	assert_int_equal(caches_stalls(n, stalls), 2);
}

static void count_visit(void *count, const struct core_cache_entry *e)
{
	++*(size_t *)count;
}

/* -1: the watcher must list the directory. */
static long changes_after(struct world *w, uint64_t index)
{
	size_t count = 0;
	const struct core_cache_visitor visitor = {.visit = count_visit, .arg = &count};

	return core_cache_changes(core_at(w, 1), CORE_CACHE_ROOT, &index, &visitor) ? (long)count
										    : -1;
}

/* Each step has one real change, and copies of it: the ring has 8192 slots. */
static void a_watcher_gets_all_recent_changes_or_is_told_to_list(void **state)
{
	const long per_step = 2048, steps_kept = 4;
	struct world *w = *state;
	struct node *n = node_at(w, 1);
	uint64_t before[16];

	(void)changes_after(w, 0); /* the first question starts the recording */
	for (long step = 0; step < (long)ARRAY_SIZE(before); step++) {
		uint64_t file;

		before[step] = state_index(n->state);
		file = create(w, 1, FORMAT(16, "%ld", step), false);
		for (long i = 1; i < per_step; i++) {
			recent_add(n, state_value(n->state, file), false);
		}
		for (long back = 1; back <= step + 1; back++) {
			assert_int_equal(changes_after(w, before[step + 1 - back]),
				back <= steps_kept ? back * per_step : -1);
		}
	}
}

/* --- clients -------------------------------------------------------------------------------- */

static void a_client_with_too_many_keys_of_a_kind_uses_all_of_that_kind(void **state)
{
	for (enum use_kind kind = 0; kind < USE_KINDS_; kind++) {
		struct uses uses = {0};

		for (uint64_t key = 1; key <= TIMES * USES_MAX; key++) {
			uses_add(&uses, kind, key);
			assert_true(uses_have(&uses, kind, 1) && uses_have(&uses, kind, key));
			assert_int_equal(uses_have(&uses, kind, key + 1), key > USES_MAX);
		}
		for (enum use_kind other = 0; other < USE_KINDS_; other++) {
			assert_int_equal(uses_any(&uses, other), other == kind);
		}
	}
}

/* --- the last hour -------------------------------------------------------------------------- */

static void push_to(struct world *w, const char *queue)
{
	const struct core_push push = {
		.name = name_of(queue), .messages = &(struct core_bytes){"m", 1}, .n = 1};
	struct one o = {0};

	(void)core_queue_push(core_at(w, 1), &push, on_done, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
}

/* A queue gets one message between two samples, for several hours. */
static void the_charts_have_the_last_hour_in_order(void **state)
{
	const int every_ms = 20000, per_hour = 180, pushes = TIMES * per_hour + 7;
	struct world *w = world_new(1);
	CLEANUP(freep) char *text = NULL;
	const cJSON *depths;
	cJSON *past;

	crash(w, 1);
	w->options.ttl_ms = HOUR_MS;
	restart(w, 1);
	(void)settled_leader(w);
	for (int i = 0; i < pushes; i++) {
		push_to(w, "q");
		sleep_ms(w, (uint64_t)every_ms);
		pass(w, 10);
	}
	text = core_report(core_at(w, 1), CORE_REPORT_PAST);
	past = cJSON_Parse(text);
	depths = cJSON_GetObjectItem(
		cJSON_GetArrayItem(cJSON_GetObjectItem(past, "queues"), 0), "depths");
	assert_int_equal(cJSON_GetArraySize(depths), per_hour);
	for (int i = 0; i < per_hour; i++) {
		assert_int_equal(
			cJSON_GetArrayItem(depths, i)->valueint, pushes - per_hour + 1 + i);
	}
	cJSON_Delete(past);
	world_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(creates_free_their_slots_however_they_end),
		cache_test(an_old_answer_extends_no_lease),
		cache_test(the_latest_round_trips_are_kept_in_order),
		cache_test(a_new_stall_replaces_the_oldest),
		cache_test(a_watcher_gets_all_recent_changes_or_is_told_to_list),
		cmocka_unit_test(a_client_with_too_many_keys_of_a_kind_uses_all_of_that_kind),
		cmocka_unit_test(the_charts_have_the_last_hour_in_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
