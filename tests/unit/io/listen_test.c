/*
 * listen_test.c - where a node listens.
 */
#include "daemon/net/listen.h"

#include <errno.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/fds.h"
#include "common/format.h"
#include "tests/unit/needs.h"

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

static bool lacks_ipv6; /* the kernel; otherwise it behaves as with net.ipv6.bindv6only=1 */

int __real_socket(int family, int type, int protocol);
int __wrap_socket(int family, int type, int protocol);
int __wrap_socket(int family, int type, int protocol)
{
	int fd;

	if (family == AF_INET6 && lacks_ipv6) {
		errno = EAFNOSUPPORT;
		return -1;
	}
	fd = __real_socket(family, type, protocol);
	(void)setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, "lo", sizeof "lo"); /* no other machine */
	if (fd >= 0 && family == AF_INET6) {
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){1}, sizeof(int));
	}
	return fd;
}

/* Returns a socket that keeps others from a free port, though not coordd. */
static int reserve_port(struct sockaddr_in *ret_addr)
{
	const int fd = socket(AF_INET, SOCK_STREAM, 0);

	*ret_addr = (struct sockaddr_in){AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)ret_addr, sizeof *ret_addr), 0);
	assert_int_equal(
		getsockname(fd, (struct sockaddr *)ret_addr, &(socklen_t){sizeof *ret_addr}), 0);
	return fd;
}

static void all_addresses_include_ipv4_whatever_the_kernel_does_with_ipv6(void **state)
{
	for (int round = 0; round < 2; round++) {
		struct sockaddr_in addr;
		const int reserved = reserve_port(&addr), caller = socket(AF_INET, SOCK_STREAM, 0);
		char err[256];
		int fd;

		lacks_ipv6 = round == 1;
		fd = listen_open(FORMAT(16, "[::]:%u", ntohs(addr.sin_port)), err, sizeof err);
		assert_true(fd >= 0);
		assert_int_equal(connect(caller, (struct sockaddr *)&addr, sizeof addr), 0);
		(void)close(caller);
		(void)close(fd);
		(void)close(reserved);
	}
}

static void a_unix_socket_takes_no_descriptors(void **state)
{
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	const int client = socket(AF_UNIX, SOCK_STREAM, 0), passrights = 83;
	const struct iovec byte = {(char[]){"x"}, 1};
	int listener;

	need(setsockopt(client, SOL_SOCKET, passrights, &(int){1}, sizeof(int)) == 0,
		"SO_PASSRIGHTS");
	(void)snprintf(
		addr.sun_path + 1, sizeof addr.sun_path - 1, "listen_test.%d", (int)getpid());
	listener = listen_at((struct sockaddr *)&addr, sizeof addr);
	assert_int_equal(connect(client, (struct sockaddr *)&addr, sizeof addr), 0);
	assert_false(fds_send(client, byte, &client, 1));
	assert_true(fds_send(client, byte, &client, 0));
	(void)close(client);
	(void)close(listener);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_socket_of_the_former_process_stays_where_it_is),
		cmocka_unit_test(a_unix_socket_takes_no_descriptors),
		cmocka_unit_test(all_addresses_include_ipv4_whatever_the_kernel_does_with_ipv6),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
