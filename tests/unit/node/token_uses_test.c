/*
 * token_uses_test.c - all servers know who has used a token, for as long as one of them runs.
 */
#include "tests/unit/node/rights_fixture.h"

#include "common/format.h"
#include "include/coordfs/token_use.h"

#define HTTP_TOKEN (BEARER_OF_CLUSTER | 1)

static int start(void **state)
{
	struct world *w = world_new(3);

	elect(w, 1);
	pass(w, 2000);
	assert_int_equal(
		add_token(w, &(struct core_token){HTTP_TOKEN, "ci", .http = true}), ST_WAITING);
	*state = w;
	return 0;
}

static int end(void **state)
{
	world_free(*state);
	return 0;
}

static void use(struct world *w, uint64_t server, const char *addr)
{
	notice(w, server);
	core_token_used(core_at(w, server), HTTP_TOKEN, addr);
	flush(w, server);
}

/* `expected`: the hosts, newest first, each with a blank behind it. */
static void assert_users(struct world *w, uint64_t server, const char *expected)
{
	const struct token_use *uses;
	const size_t n = core_token_uses(core_at(w, server), HTTP_TOKEN, &uses);
	CLEANUP(wire_buf_fini) struct wire_buf hosts = {0};

	for (size_t i = 0; i < n; i++) {
		wire_buf_print(&hosts, "%s ", uses[i].host);
	}
	wire_buf_append(&hosts, "", 1);
	assert_string_equal((const char *)hosts.data, expected);
}

static void every_server_has_the_last_use_by_each_machine(void **state)
{
	struct world *w = *state;

	use(w, 2, "a");
	settle(w);
	assert_users(w, 1, "a ");
	pass(w, 200);
	use(w, 3, "b");
	pass(w, 200);
	use(w, 2, "c");
	pass(w, 200);
	use(w, 1, "a");
	pass(w, 2100);
	for (uint64_t server = 1; server <= 3; server++) {
		assert_users(w, server, "a c b ");
	}
}

static void a_busy_token_costs_a_frame_a_second_and_keeps_its_last_users(void **state)
{
	struct world *w = *state;

	keep(w, 2, 3, WIRE__FRAME__BODY_TOKEN_USES);
	for (int i = 0; i < 40; i++) {
		use(w, 2, FORMAT(8, "%d", i));
		pass(w, 20);
	}
	pass(w, 10000);
	assert_int_equal(release(w, 2, 3), 2);
	settle(w);
	assert_users(w, 3, "39 38 37 36 35 34 33 32 31 30 29 28 27 26 25 24 ");
}

static void a_use_outlasts_the_restart_of_one_server_after_the_other(void **state)
{
	struct world *w = *state;

	use(w, 2, "a");
	settle(w);
	for (uint64_t server = 1; server <= 3; server++) {
		crash(w, server);
		restart(w, server);
		node_peer_up(node_at(w, server % 3 + 1), server);
		pass(w, 2000);
	}
	pass(w, 70000);
	assert_users(w, 2, "a ");
}

static void the_uses_of_a_revoked_token_are_forgotten(void **state)
{
	struct world *w = *state;
	struct one o = {0};

	use(w, 2, "a");
	assert_int_equal(core_token_revoke(core_at(w, 1), "ci", on_token, &o), ST_WAITING);
	(void)outcome(w, &o);
	assert_users(w, 3, "a ");
	pass(w, 62000);
	assert_users(w, 3, "");
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, start, end)
	const struct CMUnitTest tests[] = {
		CASE(every_server_has_the_last_use_by_each_machine),
		CASE(a_busy_token_costs_a_frame_a_second_and_keeps_its_last_users),
		CASE(a_use_outlasts_the_restart_of_one_server_after_the_other),
		CASE(the_uses_of_a_revoked_token_are_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
