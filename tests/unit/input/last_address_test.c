/*
 * last_address_test.c - when coordctl looks a host up, and when it uses the last address.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/http/addresses.h"
#include "include/coordfs/util.h"

#define OLD "127.0.0.2"
#define NEW "127.0.0.3"

static struct network {
	const char *url;
	const char *found; /* by a lookup */
	int lookup_error;
	int old_error; /* of a request to OLD */
	unsigned n_lookups;
	struct transfer last;
} net;

static int perform(struct transport *self, struct transfer *t)
{
	int rc = 0;

	assert_int_equal(t->limit_ms, 0);
	if (t->address[0] == '\0') {
		net.n_lookups++;
		rc = net.lookup_error;
		t->in_lookup = rc != 0;
		(void)snprintf(t->address, sizeof t->address, "%s", rc == 0 ? net.found : "");
	}
	rc = strcmp(t->address, OLD) == 0 ? net.old_error : rc;
	t->unsent = rc == -EADDRNOTAVAIL || rc == -ECONNREFUSED;
	t->status = rc == 0 ? 200 : 0;
	return rc;
}

static int request(void)
{
	net.last = (struct transfer){.node = net.url};
	return addresses_perform(&(struct transport){perform}, &net.last);
}

static void expect_answer_from(const char *address)
{
	assert_int_equal(request(), 0);
	assert_string_equal(net.last.address, address);
}

/* OLD answers, then a lookup fails, and then the name moves to NEW. Returns the result of the
 * request whose lookup has failed. */
static int fail_one_lookup(const char *url, int error)
{
	int rc;

	net = (struct network){url, OLD};
	expect_answer_from(OLD);
	net.lookup_error = error;
	rc = request();
	net = (struct network){url, NEW};
	return rc;
}

static void any_failure_in_a_lookup_switches_to_the_last_address(void **state)
{
	assert_int_equal(fail_one_lookup("late", -ETIMEDOUT), -ETIMEDOUT);
	expect_answer_from(OLD);
	assert_int_equal(fail_one_lookup("given up", -EIO), -EIO);
	expect_answer_from(OLD);
}

static void an_unsent_request_goes_the_other_way_at_once(void **state)
{
	assert_int_equal(fail_one_lookup(__func__, -EADDRNOTAVAIL), 0);
	net.old_error = -ECONNREFUSED;
	net.lookup_error = -EADDRNOTAVAIL;
	assert_int_equal(request(), -ECONNREFUSED);
	net.lookup_error = 0;
	expect_answer_from(NEW);
}

static void a_sent_request_is_not_repeated(void **state)
{
	(void)fail_one_lookup(__func__, -ETIMEDOUT);
	net.old_error = -EIO;
	assert_int_equal(request(), -EIO);
	expect_answer_from(NEW);
}

static void a_page_of_a_proxy_switches_back(void **state)
{
	(void)fail_one_lookup(__func__, -ETIMEDOUT);
	expect_answer_from(OLD);
	addresses_note_failure(&net.last);
	expect_answer_from(NEW);
}

static void an_unknown_host_is_looked_up_once(void **state)
{
	net = (struct network){__func__, .lookup_error = -EADDRNOTAVAIL};
	assert_int_equal(request(), -EADDRNOTAVAIL);
	assert_int_equal(net.n_lookups, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_failure_in_a_lookup_switches_to_the_last_address),
		cmocka_unit_test(an_unsent_request_goes_the_other_way_at_once),
		cmocka_unit_test(a_sent_request_is_not_repeated),
		cmocka_unit_test(a_page_of_a_proxy_switches_back),
		cmocka_unit_test(an_unknown_host_is_looked_up_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
