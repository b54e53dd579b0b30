/*
 * httpd_turn_test.c - requests that are left when a turn of the loop is over wait for the next one.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "api/httpd/httpd.h"
#include "include/coordfs/util.h"

#define CONNS 129u  /* one more than a daemon takes */
#define SLOW_MS 15u /* more than a turn */

struct fixture {
	uv_loop_t loop;
	unsigned requests;
	unsigned takes_ms;
};

static bool on_begin(void *ctx, struct http_request *r)
{
	return false;
}

static void on_request(void *ctx, struct http_request *r)
{
	struct fixture *f = ctx;

	f->requests++;
	uv_sleep(f->takes_ms);
	http_answer(r, 200, "text/plain", "ok", 2);
	uv_update_time(&f->loop);
}

static void on_closed(void *arg)
{
}

static void ask(int fd)
{
	static const char text[] = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";

	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
}

static void an_update_of_the_time_begins_no_turn(void **state)
{
	struct fixture f = {0};
	const struct httpd_limits limits = {.conns_max = 2 * CONNS,
		.quiet_max = 2 * CONNS,
		.quiet_ms = 600000,
		.idle_s = 600,
		.body_mib = 1};
	const struct httpd_events events = {.ctx = &f, .begin = on_begin, .request = on_request};
	struct sockaddr_in addr = {
		.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof addr;
	const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	struct httpd *h;
	int fds[CONNS];

	assert_int_equal(uv_loop_init(&f.loop), 0);
	assert_int_equal(bind(listener, (struct sockaddr *)&addr, len), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&addr, &len), 0);
	assert_int_equal(listen(listener, 8), 0);
	h = httpd_new(&f.loop, listener, &limits, &events, &(struct tracer){0});
	assert_non_null(h);
	for (unsigned i = 0; i < CONNS; i++) {
		fds[i] = socket(AF_INET, SOCK_STREAM, 0);
		assert_int_equal(connect(fds[i], (struct sockaddr *)&addr, len), 0);
		ask(fds[i]);
		while (f.requests == i) {
			(void)uv_run(&f.loop, UV_RUN_ONCE);
		}
	}
	f.takes_ms = SLOW_MS;
	ask(fds[0]);
	ask(fds[CONNS - 1]);
	while (f.requests == CONNS) {
		(void)uv_run(&f.loop, UV_RUN_NOWAIT);
	}
	assert_int_equal(f.requests, CONNS + 1);
	while (f.requests < CONNS + 2) {
		(void)uv_run(&f.loop, UV_RUN_ONCE);
	}
	for (unsigned i = 0; i < CONNS; i++) {
		assert_int_equal(close(fds[i]), 0);
	}
	httpd_close(h, on_closed, NULL);
	assert_int_equal(uv_run(&f.loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(uv_loop_close(&f.loop), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_update_of_the_time_begins_no_turn),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
