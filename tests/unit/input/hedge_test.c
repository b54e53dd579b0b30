/*
 * hedge_test.c - renewals still overlap after many tries have ended, in each way that a try can
 * end.
 *
 * The test plays the node on a Unix socket. The clock moves only when the test says so.
 */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/run/hedge.h"
#include "include/coordfs/util.h"

#define LEASE_MS 32000u
#define OVERLAPPING 16 /* hedge.h: a try after each 32nd of the lease, for half of the lease */
#define ROUNDS (3 * OVERLAPPING)
#define PATIENCE_MS 20000 /* of real time; only a failure waits for so long */

static _Atomic uint64_t now_ms = UINT32_MAX - 100;
static _Thread_local bool is_test_thread;
static unsigned n_ending; /* tries that must end, and that the hedge has not collected yet */

static char dir[] = "/tmp/coordfs-hedge-XXXXXX";
static struct sockaddr_un node = {.sun_family = AF_UNIX};
static struct pollfd fds[4 * OVERLAPPING]; /* the listener, and then connections or -1 */
static struct hedge *hedge;

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now);
int __real_poll(struct pollfd *all, nfds_t n, int timeout_ms);
int __wrap_poll(struct pollfd *all, nfds_t n, int timeout_ms);
int __wrap___poll_chk(struct pollfd *all, nfds_t n, int timeout_ms, size_t bytes);

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now)
{
	const uint64_t ms = now_ms;

	*ret_now = (struct timespec){(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
	return 0;
}

/* A try reads the clock often. The hedge waits only for the tries that must end. */
int __wrap_poll(struct pollfd *all, nfds_t n, int timeout_ms)
{
	if (!is_test_thread) {
		return __real_poll(all, n, MIN(timeout_ms, 2));
	}
	if (n_ending == 0) {
		return 0;
	}
	n_ending--;
	assert_int_equal(__real_poll(all, n, PATIENCE_MS), 1);
	return 1;
}

/* The name of poll() with _FORTIFY_SOURCE. */
int __wrap___poll_chk(struct pollfd *all, nfds_t n, int timeout_ms, size_t bytes)
{
	return __wrap_poll(all, n, timeout_ms);
}

/* --- the node ------------------------------------------------------------------------------- */

static void hang_up(struct pollfd *connection)
{
	(void)close(connection->fd);
	connection->fd = -1;
}

static void accept_connection(void)
{
	size_t i = 1;

	while (fds[i].fd >= 0) {
		i++;
		assert_true(i < ARRAY_SIZE(fds));
	}
	fds[i].fd = accept(fds[0].fd, NULL, NULL);
	assert_true(fds[i].fd >= 0);
}

/* Wait for a request, which is sent in one piece. Returns its connection. */
static struct pollfd *receive(void)
{
	char request[1024];

	for (;;) {
		if (__real_poll(fds, ARRAY_SIZE(fds), PATIENCE_MS) <= 0) {
			fail_msg("the hedge has started no try");
		}
		for (struct pollfd *c = fds + 1; c < fds + ARRAY_SIZE(fds); c++) {
			if (c->revents == 0) {
				continue;
			}
			if (read(c->fd, request, sizeof request) > 0) {
				return c;
			}
			hang_up(c);
		}
		if (fds[0].revents != 0) {
			accept_connection();
		}
	}
}

static void send_text(const struct pollfd *connection, const char *text)
{
	assert_int_equal(send(connection->fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
	n_ending++;
}

static void grant(const struct pollfd *connection)
{
	send_text(connection, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
}

/* --- the holder ----------------------------------------------------------------------------- */

/* Ask the hedge, which must have no answer. Returns the connection of the try that it starts. */
static struct pollfd *start_try(void)
{
	struct pollfd *connection;
	struct answer a;

	assert_false(hedge_renew(hedge, cJSON_CreateObject(), LEASE_MS, &a));
	connection = receive();
	now_ms++;
	return connection;
}

static void assert_ends_with(unsigned status)
{
	struct answer a;

	assert_true(hedge_renew(hedge, cJSON_CreateObject(), LEASE_MS, &a));
	assert_int_equal(a.status, status);
	answer_fini(&a);
}

static void answered(void)
{
	grant(start_try());
	assert_ends_with(200);
}

static void assert_tries_overlap(void)
{
	struct pollfd *tries[OVERLAPPING];

	answered();
	now_ms += LEASE_MS / 4; /* from then on, any number of tries may connect */
	for (size_t i = 0; i < OVERLAPPING; i++) {
		tries[i] = start_try();
	}
	for (size_t i = 0; i < OVERLAPPING; i++) {
		grant(tries[i]);
		assert_ends_with(200);
	}
}

/* --- the ways in which a try ends ----------------------------------------------------------- */

static void overtaken(void)
{
	const struct pollfd *slow = start_try();

	answered();
	grant(slow);
}

static void forgotten(void)
{
	const struct pollfd *old = start_try();

	hedge_forget(hedge);
	grant(old);
}

static void unavailable(void)
{
	send_text(start_try(), "HTTP/1.1 503 Unavailable\r\nContent-Length: 32\r\n\r\n"
			       "{\"error\":\"timeout\",\"message\":\"\"}");
	assert_ends_with(503);
}

static void broken_off(void)
{
	struct pollfd *connection = start_try();

	send_text(connection, "HTTP/1.1 2");
	hang_up(connection);
	assert_ends_with(0);
}

static void timed_out(void)
{
	(void)start_try();
	now_ms += LEASE_MS;
	n_ending++;
	assert_ends_with(0);
}

static void tries_overlap_after_many_have_ended(void **state)
{
	void (*const *way)(void) = *state;

	for (int i = 0; i < ROUNDS; i++) {
		(*way)();
	}
	assert_tries_overlap();
}

static int open_node(void **state)
{
	is_test_thread = true;
	assert_non_null(mkdtemp(dir));
	(void)snprintf(node.sun_path, sizeof node.sun_path, "%s/api", dir);
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
		fds[i] = (struct pollfd){.fd = -1, .events = POLLIN};
	}
	hedge = hedge_new(node.sun_path, "/lock/renew");
	fds[0].fd = socket(AF_UNIX, SOCK_STREAM, 0);
	assert_int_equal(bind(fds[0].fd, (const struct sockaddr *)&node, sizeof node), 0);
	return listen(fds[0].fd, OVERLAPPING);
}

static int close_node(void **state)
{
	(void)unlink(node.sun_path);
	return rmdir(dir);
}

#define AFTER(way)                                                                                 \
	{                                                                                          \
		"tries_overlap_after_many_were_" #way, tries_overlap_after_many_have_ended,        \
			.initial_state = &(void (*)(void))                                         \
		{                                                                                  \
			way                                                                        \
		}                                                                                  \
	}

int main(void)
{
	const struct CMUnitTest tests[] = {
		AFTER(answered),
		AFTER(overtaken),
		AFTER(forgotten),
		AFTER(unavailable),
		AFTER(broken_off),
		AFTER(timed_out),
	};

	return cmocka_run_group_tests(tests, open_node, close_node);
}
