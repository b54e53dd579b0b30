/*
 * client_gone_test.c - when a host whose client has gone is a problem.
 */
#include "core/base/base.h"
#include "core/reports/news.h"
#include "tests/unit/node/client_fixture.h"

#define WORRY_MS 5000u

static bool is_reported(struct world *w)
{
	CLEANUP(freep) char *report = core_report(core_at(w, 3), CORE_REPORT_PROBLEMS);

	return strstr(report, "\"problem\":\"client_gone\"") != NULL &&
	       strstr(report, "\"name\":\"worker7\"") != NULL;
}

/* The client sends no keep-alive, so its session expires. */
static void vanish_from(struct world *w, char *host, uint32_t ttl_ms)
{
	Wire__SessionOpen open = WIRE__SESSION_OPEN__INIT;

	node_at(w, 3)->o.worry_ms = WORRY_MS;
	open.node = CLIENT;
	open.nonce = 77;
	open.ttl_ms = ttl_ms;
	open.client = true;
	open.host = host;
	propose(w, NULL, WIRE_COMMAND(SESSION_OPEN, session_open, &open));
	assert_non_null(session_of(w, CLIENT));
	while (session_of(w, CLIENT) != NULL) {
		assert_false(is_reported(w));
		pass(w, 100);
	}
}

static void vanish(struct world *w)
{
	vanish_from(w, (char[]){"worker7"}, TTL_MS);
}

static void it_is_reported_late_and_not_for_ever(void **state)
{
	struct world *w = *state;

	vanish(w);
	pass(w, WORRY_MS - 1000);
	assert_false(is_reported(w));
	pass(w, 2000);
	assert_true(is_reported(w));
	pass(w, 29 * WORRY_MS - 2000);
	assert_true(is_reported(w));
	pass(w, 2000);
	assert_false(is_reported(w));
}

static void a_client_of_that_host_ends_the_report_and_the_time_begins_anew(void **state)
{
	struct world *w = *state;

	vanish(w);
	pass(w, WORRY_MS + 1000);
	assert_true(is_reported(w));
	connect_client(w);
	vanish(w);
	assert_false(is_reported(w));
	pass(w, WORRY_MS + 1000);
	assert_true(is_reported(w));
}

static void the_latest_of_many_hosts_are_reported(void **state)
{
	const int n = 3 * NEWS_DEPARTURES;
	CLEANUP(freep) char *report = NULL;
	struct world *w = *state;
	char text[32];

	for (int i = 0; i < n; i++) {
		(void)snprintf(text, sizeof text, "host%d", i);
		vanish_from(w, text, 100);
	}
	pass(w, WORRY_MS);
	report = core_report(core_at(w, 3), CORE_REPORT_PROBLEMS);
	for (int i = 0; i < n; i++) {
		(void)snprintf(text, sizeof text, "\"name\":\"host%d\"", i);
		assert_int_equal(strstr(report, text) != NULL, i >= n - NEWS_DEPARTURES);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_is_reported_late_and_not_for_ever),
		TEST(a_client_of_that_host_ends_the_report_and_the_time_begins_anew),
		TEST(the_latest_of_many_hosts_are_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
