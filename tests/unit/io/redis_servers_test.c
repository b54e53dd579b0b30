/*
 * redis_servers_test.c - the problems that follow from a table of the servers of Redis.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/net/redis/servers.h"

#define NAMED "the replica r:1 of the master m:1"
#define REPLICA .addr = "r:1", .role = REDIS_REPLICA
#define CANDIDATE REPLICA, .reached = true, .may_take_over = true

static const struct row {
	struct redis_server master, replica;
	enum core_problem what; /* the only one; PROBLEMS_: none */
	const char *detail;
} rows[] = {
	{.replica = {CANDIDATE, .lag_bytes = 1000}, .what = PROBLEMS_},
	{.replica = {CANDIDATE, .state = REPLICA_DEAD}, .what = PROBLEMS_},
	{.replica = {CANDIDATE, .behind = true}, PROBLEM_STORE_REPLICA_BEHIND, NAMED},
	{.replica = {CANDIDATE, .evicts = true}, PROBLEM_STORE_REPLICA_EVICTS, NAMED},
	{.replica = {CANDIDATE, .settings = REDIS_SETTINGS_UNSAFE}, PROBLEM_STORE_UNSAFE, NAMED},
	{.replica = {REPLICA, .state = REPLICA_SLOW}, PROBLEM_STORE_REPLICA_SLOW, NAMED},
	{.replica = {REPLICA, .reached = true, .behind = true, .evicts = true,
		 .settings = REDIS_SETTINGS_UNSAFE},
		.what = PROBLEMS_},
	{.replica = {REPLICA, .may_take_over = true, .trouble = "x"}, .what = PROBLEMS_},
	{.replica = {REPLICA, .may_take_over = true, .behind = true}, .what = PROBLEMS_},
	{.replica = {REPLICA, .may_take_over = true, .behind = true, .trouble = "x"},
		PROBLEM_STORE_REPLICA_BEHIND,
		NAMED " (coordd cannot ask whether it may take over)"},
	{{.settings = REDIS_SETTINGS_UNSAFE}, {CANDIDATE, .settings = REDIS_SETTINGS_UNSAFE},
		PROBLEM_STORE_UNSAFE, "m:1; " NAMED},
	{{.unreplicated = true}, {CANDIDATE, .state = REPLICA_FAILS}, PROBLEM_STORE_UNREPLICATED,
		NAMED},
	{{.unreplicated = true}, {CANDIDATE, .state = REPLICA_DEAD}, PROBLEM_STORE_UNREPLICATED,
		"the master is m:1"},
};

static void each_fact_leads_to_its_problem_alone(void **state)
{
	for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
		struct redis_server at[] = {row->master, row->replica};
		struct redis_problems p;

		strcpy(at[0].addr, "m:1");
		p = redis_servers_problems(&(struct redis_servers){at, ARRAY_SIZE(at)});
		for (size_t i = 0; i < REDIS_PROBLEMS; i++) {
			assert_string_equal(
				p.at[i].detail, p.at[i].what == row->what ? row->detail : "");
		}
	}
}

static void servers_that_do_not_fit_into_a_detail_are_left_out_whole(void **state)
{
	struct redis_servers servers = {0};
	struct redis_problems p;

	for (size_t i = 0; i < 100; i++) {
		redis_servers_add(&servers, "master:1", REDIS_MASTER)->settings =
			REDIS_SETTINGS_UNSAFE;
	}
	p = redis_servers_problems(&servers);
	redis_servers_fini(&servers);
	assert_int_equal(p.at[0].what, PROBLEM_STORE_UNSAFE);
	assert_string_equal(strrchr(p.at[0].detail, ':'), ":1; and more");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_fact_leads_to_its_problem_alone),
		cmocka_unit_test(servers_that_do_not_fit_into_a_detail_are_left_out_whole),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
