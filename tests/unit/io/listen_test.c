/*
 * listen_test.c - where a node listens.
 */
#include "daemon/net/listen.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

/* For documentation (RFC 5737): no machine has it. */
#define ELSEWHERE "192.0.2.1:7101"

static void assert_chosen(const char *addr, const char *expected)
{
	char chosen[64];
	char err[256];

	assert_int_equal(listen_choose(addr, chosen, sizeof chosen, err, sizeof err), 0);
	assert_string_equal(chosen, expected);
}

/* The name of a node may have another address at its next start. */
static void a_socket_of_the_former_process_stays_where_it_is(void **state)
{
	static const char at[] = "localhost:7101";
	char err[256];
	int fd = dup(STDERR_FILENO);

	assert_chosen(ELSEWHERE, "0.0.0.0:7101");
	listen_inherit("/run/coordd.sock", fd);
	listen_inherit(at, fd);
	assert_chosen(ELSEWHERE, at);
	assert_chosen("192.0.2.1:7102", "0.0.0.0:7102");
	assert_int_equal(listen_open(at, err, sizeof err), fd);
	(void)close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_socket_of_the_former_process_stays_where_it_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
