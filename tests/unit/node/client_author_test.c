/*
 * client_author_test.c - a client can name its user, but neither another machine nor another token.
 */
#include "tests/unit/node/rights_fixture.h"

#include "tests/unit/node/author_fixture.h"

#define AUTHOR(...) NEW(Author, author, __VA_ARGS__)

static int setup_token(void **state)
{
	struct world *w;

	(void)setup(state);
	w = *state;
	assert_int_equal(add_token(w, &(struct core_token){TOKEN, "farm"}), ST_WAITING);
	client_end.token = TOKEN;
	connect_client(w);
	open_session(w, CLIENT, true);
	note_authors(w);
	return 0;
}

static void make_dir(struct world *w, const char *name, Wire__Author *author, const char *token)
{
	Wire__Command *command = COMMAND(VALUE_CREATE, ValueCreate, value_create, CORE_CACHE_ROOT,
		wire_name(name, strlen(name)), .directory = true,
		.attr = NEW(ValueAttr, value_attr, 0755));

	command->author = author;
	command->client_token = (char *)(uintptr_t)token;
	propose(w, session_of(w, CLIENT), command);
	a_while(w);
}

static void an_older_client_has_its_machine_and_token(void **state)
{
	make_dir(*state, "d", NULL, NULL);
	assert_noted(VALUE_CREATE, .node = CLIENT, .token = "farm");
}

/* Checks C21. */
static void a_client_is_believed_only_about_its_user(void **state)
{
	char other[] = "other";

	make_dir(*state, "a",
		AUTHOR(.host = other, .has_uid = true, .uid = 5, .token = other, .from = other),
		NULL);
	assert_noted(VALUE_CREATE, .node = CLIENT, .has_uid = true, .uid = 5, .token = "farm");
	make_dir(*state, "b", AUTHOR(.node = 1, .host = other, .has_uid = true, .token = other),
		NULL);
	assert_noted(VALUE_CREATE, .node = CLIENT, .token = "farm", .passed_on = true);
}

static void the_leader_refuses_a_token_that_a_client_has_set(void **state)
{
	make_dir(*state, "d", NULL, "other");
	assert_int_equal(noted.op, 0);
	assert_null(state_name(state_of(*state), CORE_CACHE_ROOT, name_of("d")));
}

static void a_client_learns_no_author(void **state)
{
	struct world *w = *state;
	const struct core_author author = {.token = "a-private-name"};
	CORE_ACT_AS(core_at(w, 1), &author);

	(void)create(w, "a-public-name", true);
	pass(w, 1000);
	assert_non_null(memmem(client_end.got.data, client_end.got.len, "a-public-name", 13));
	assert_null(memmem(client_end.got.data, client_end.got.len, "a-private-name", 14));
}

#define WITH_TOKEN(test) cmocka_unit_test_setup_teardown(test, setup_token, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_TOKEN(an_older_client_has_its_machine_and_token),
		WITH_TOKEN(a_client_is_believed_only_about_its_user),
		WITH_TOKEN(the_leader_refuses_a_token_that_a_client_has_set),
		WITH_TOKEN(a_client_learns_no_author),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
