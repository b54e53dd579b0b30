/*
 * endpoints_test.c - the order in which coordctl asks the addresses of its URLs.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/http/endpoints.h"
#include "include/coordfs/util.h"

/* The addresses of the host "all": the digit N stands for 127.0.0.N. */
static const char *_Atomic digits;
/* The clock stands still, so a request waits for each lookup, unless `is_stalled`. */
static _Atomic time_t now_s = 1;
static _Atomic bool is_stalled, has_stalled;

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now);
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
	struct addrinfo **ret_list);
void __wrap_freeaddrinfo(struct addrinfo *list);

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now)
{
	*ret_now = (struct timespec){is_stalled && has_stalled ? ++now_s : now_s};
	return 0;
}

int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
	struct addrinfo **ret_list)
{
	static struct addrinfo list[9];
	static struct sockaddr_in addresses[9];

	while (is_stalled) {
		has_stalled = true;
		(void)usleep(1000);
	}
	if (strcmp(host, "all") != 0 || digits[0] == '\0') {
		return EAI_NONAME;
	}
	for (size_t i = 0; digits[i] != '\0'; i++) {
		addresses[i] = (struct sockaddr_in){
			AF_INET, 0, {htonl(0x7f000000u + (unsigned)(digits[i] - '0'))}};
		list[i] = (struct addrinfo){.ai_addr = (struct sockaddr *)&addresses[i],
			.ai_addrlen = sizeof addresses[i],
			.ai_next = digits[i + 1] != '\0' ? &list[i + 1] : NULL};
	}
	*ret_list = list;
	return 0;
}

void __wrap_freeaddrinfo(struct addrinfo *list)
{
}

/* `expected` has the last character of each address, or of the URL if there is none. */
static void assert_order(struct endpoints *list, const char *expected)
{
	char order[16] = "";

	for (size_t i = 0; i < endpoints_count(list); i++) {
		const struct endpoint *e = endpoints_first(list);
		const char *text = e->address != NULL ? e->address : e->url;

		order[i] = text[strlen(text) - 1];
		endpoint_pass_over(e);
	}
	assert_string_equal(order, expected);
}

static void the_addresses_of_a_name_take_its_place(void **state)
{
	struct endpoints *list =
		endpoints_of("http://127.0.0.8,https://me:x@all:1/p,http://[::1]:9");
	const struct endpoint *e;

	digits = "123";
	assert_order(list, "81239");
	endpoint_failed(endpoints_first(list));
	e = endpoints_first(list);
	endpoint_failed(e);
	assert_order(list, "23981");
	endpoint_succeeded(e);
	assert_true(endpoint_is_good(e));
	assert_order(list, "12398");
}

static void a_failure_or_a_minute_brings_new_addresses(void **state)
{
	struct endpoints *list = endpoints_of("http://all/moves");

	digits = "123";
	assert_order(list, "123");
	digits = "421";
	now_s += 2;
	assert_order(list, "123");
	endpoint_failed(endpoints_first(list));
	assert_order(list, "241");
	digits = "3";
	now_s += 60;
	assert_order(list, "3");
	digits = "";
	now_s += 60;
	assert_order(list, "3");
}

static void only_names_are_looked_up(void **state)
{
	static const char *const plain[] = {"/run/a,b", "http://127.1:80", "http://[::1]/x",
		"http://localhost:1", "http://a.LOCALHOST", "http://"};
	const struct endpoint *e = endpoints_first(endpoints_of("http://unknown?localhost"));

	assert_int_equal(endpoint_resolve(&e, UINT64_MAX), -EADDRNOTAVAIL);
	for (size_t i = 0; i < ARRAY_SIZE(plain); i++) {
		e = endpoints_first(endpoints_of(plain[i]));
		assert_false(e->is_unresolved);
		assert_string_equal(e->url, plain[i]);
	}
}

static void a_child_does_not_wait_for_the_lookup_of_its_parent(void **state)
{
	struct endpoints *list = endpoints_of("http://all/forks");
	const struct endpoint *e;
	int status;

	digits = "5";
	is_stalled = true;
	e = endpoints_first(list);
	assert_int_equal(endpoint_resolve(&e, 0), -ETIMEDOUT);
	if (fork() == 0) {
		is_stalled = false;
		_exit(endpoints_first(list)->is_unresolved);
	}
	assert_true(wait(&status) > 0);
	assert_int_equal(status, 0);
	is_stalled = false;
	assert_int_equal(endpoint_resolve(&e, UINT64_MAX), 0);
	assert_string_equal(e->address, "127.0.0.5");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_addresses_of_a_name_take_its_place),
		cmocka_unit_test(a_failure_or_a_minute_brings_new_addresses),
		cmocka_unit_test(only_names_are_looked_up),
		cmocka_unit_test(a_child_does_not_wait_for_the_lookup_of_its_parent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
