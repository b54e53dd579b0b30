/*
 * handshakes_test.c - in which order a server takes new channels, and how many in one turn.
 *
 * The diallers have a loop of their own, so the test decides when the server has a turn.
 */
#include "tests/unit/io/peers_fixture.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>

#include "daemon/net/channel/internal.h"
#include "daemon/net/listen.h"
#include "daemon/net/peers/handshakes.h"
#include "daemon/net/peers/tls.h"
#include "tests/unit/needs.h"

#define STEPS ((size_t)HANDSHAKE_STEPS_PER_TURN)
#define DIALLERS 40u

struct dialler {
	struct channel *channel;
	int server_fd; /* borrowed */
	bool opened;
};

static struct {
	struct fixture *f;
	uv_loop_t server_loop;
	int listener;
	struct certs *server_certs, *no_certs;
	struct resolver *server;
	struct handshakes *handshakes;
	struct dialler diallers[DIALLERS];
	size_t n, hellos;
	struct channel *admitted[DIALLERS];
	size_t frames; /* on these */
} w;

static void on_frame(void *ctx, struct channel *c, const void *body, size_t len)
{
	w.frames++;
}

static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	fail_msg("%s", reason);
}

static void on_opened(void *ctx, struct channel *c)
{
	((struct dialler *)ctx)->opened = true;
	channel_send_body(c, "hello", 5);
}

static const struct channel_events events = {
	.opened = on_opened, .frame = on_frame, .ended = on_ended};

static void on_hello(void *ctx, struct channel *c, const void *body, size_t len)
{
	channel_admit(c, WIRE_FRAME_BYTES_MAX, &events, NULL);
	w.admitted[w.hellos++] = c;
}

static int open_server(void **state)
{
	struct httpd_tls shown;
	struct tls tls;
	char err[256];

	memset(&w, 0, sizeof w);
	(void)setup(state);
	w.f = *state;
	assert_int_equal(tls_init(&tls, SECRET, NULL, err, sizeof err), 0);
	shown = tls_shown(&tls);
	assert_int_equal(certs_new(&shown, &w.server_certs), 0);
	tls_fini(&tls);
	assert_int_equal(certs_new(&(struct httpd_tls){0}, &w.no_certs), 0);
	assert_int_equal(uv_loop_init(&w.server_loop), 0);
	w.listener = listen_open(w.f->nodes[1].addr, err, sizeof err);
	assert_true(w.listener >= 0);
	w.server = resolver_new(NULL, 1, w.f->nodes[1].addr);
	w.handshakes = handshakes_new(
		&w.server_loop, &w.server_certs, &(struct handshake_events){.hello = on_hello});
	return 0;
}

static int close_server(void **state)
{
	for (size_t i = 0; i < DIALLERS; i++) {
		channel_close(w.diallers[i].channel);
		channel_close(w.admitted[i]);
	}
	handshakes_close(w.handshakes);
	assert_int_equal(uv_run(&w.server_loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(uv_loop_close(&w.server_loop), 0);
	assert_int_equal(close(w.listener), 0);
	resolver_unref(w.server);
	certs_unref(w.server_certs);
	certs_unref(w.no_certs);
	return teardown(state);
}

static bool is_ready(int fd, short what)
{
	return poll(&(struct pollfd){.fd = fd, .events = what}, 1, 0) == 1;
}

static void dial(size_t count, bool can_wait)
{
	for (size_t i = 0; i < count; i++) {
		struct dialler *d = &w.diallers[w.n++];

		d->channel = channel_dial(&w.f->loop, w.server, w.no_certs, &events, d);
		if (can_wait) {
			channel_can_wait(d->channel);
		}
		AWAIT_POLLING(w.f, is_ready(w.listener, POLLIN));
		d->server_fd = accept4(w.listener, NULL, NULL, SOCK_NONBLOCK);
		AWAIT_POLLING(w.f, is_ready(d->server_fd, POLLIN));
		assert_int_equal(handshakes_offer(w.handshakes, d->server_fd), 1);
	}
}

static void server_turn(void)
{
	(void)uv_run(&w.server_loop, UV_RUN_NOWAIT);
}

/* Is its ClientHello unread? */
static bool waits(size_t i)
{
	return !w.diallers[i].opened && is_ready(w.diallers[i].server_fd, POLLIN);
}

static void await_hellos(size_t count)
{
	for (const struct dialler *d = w.diallers; d < w.diallers + count; d++) {
		AWAIT_POLLING(w.f, d->opened && is_ready(d->server_fd, POLLIN));
	}
}

static struct channel *admit_one(void)
{
	dial(1, false);
	AWAIT_POLLING(w.f, (server_turn(), w.hellos == 1));
	channel_admit(w.diallers[0].channel, WIRE_FRAME_BYTES_MAX, &events, NULL);
	return w.diallers[0].channel;
}

static void an_open_channel_does_not_wait_for_the_queue(void **state)
{
	struct channel *open = admit_one();

	dial(2 * STEPS, false);
	channel_send_body(open, "alive", 5);
	channel_flush(open);
	AWAIT_POLLING(w.f, is_ready(w.diallers[0].server_fd, POLLIN));
	server_turn();
	assert_int_equal(w.frames, 1);
	for (size_t i = 1; i < w.n; i++) {
		assert_int_equal(waits(i), i > STEPS);
	}
}

static void diallers_that_can_wait_come_last(void **state)
{
	dial(STEPS, true);
	dial(STEPS - 1, false);
	server_turn();
	for (size_t i = 0; i < w.n; i++) {
		assert_int_equal(waits(i), i > 0 && i < STEPS);
	}
	AWAIT_POLLING(w.f, (server_turn(), w.hellos == w.n));
}

static void hellos_come_before_new_handshakes_and_take_turns_too(void **state)
{
	dial(2 * STEPS, true);
	server_turn();
	server_turn();
	await_hellos(2 * STEPS);
	server_turn(); /* reads them */
	dial(1, false);
	server_turn();
	assert_int_equal(w.hellos, STEPS);
	assert_true(waits(2 * STEPS));
}

static bool kernel_has_pollrdhup(void)
{
	int ends[2];
	bool has_it;

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	assert_int_equal(shutdown(ends[0], SHUT_WR), 0);
	has_it = is_ready(ends[1], POLLRDHUP);
	assert_int_equal(close(ends[0]), 0);
	assert_int_equal(close(ends[1]), 0);
	return has_it;
}

static void a_dialler_that_has_hung_up_costs_no_step(void **state)
{
	need(kernel_has_pollrdhup(), "POLLRDHUP");
	dial(STEPS + 1, false);
	channel_close(TAKE(w.diallers[0].channel));
	AWAIT_POLLING(w.f, is_ready(w.diallers[0].server_fd, POLLRDHUP));
	server_turn();
	assert_false(waits(STEPS));
}

static void a_low_limit_for_descriptors_shortens_the_queue(void **state)
{
	struct rlimit files;

	assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){128, files.rlim_max}), 0);
	dial(128 / 4 + 2, true);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
	assert_int_equal(fcntl(w.diallers[0].server_fd, F_GETFD), -1);
	assert_int_equal(fcntl(w.diallers[1].server_fd, F_GETFD), 0);
}

static void an_idle_channel_keeps_no_buffers(void **state)
{
	static const uint8_t body[60000];
	const struct channel *c;

	(void)admit_one();
	c = w.admitted[0];
	channel_send_body(w.admitted[0], body, sizeof body);
	channel_flush(w.admitted[0]);
	assert_true(c->plain.cap >= sizeof body);
	AWAIT_POLLING(w.f, (server_turn(), w.frames == 1 && c->plain.cap + c->cipher.cap == 0));
}

#define WITH_SERVER(test) cmocka_unit_test_setup_teardown(test, open_server, close_server)

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_SERVER(an_open_channel_does_not_wait_for_the_queue),
		WITH_SERVER(diallers_that_can_wait_come_last),
		WITH_SERVER(hellos_come_before_new_handshakes_and_take_turns_too),
		WITH_SERVER(a_dialler_that_has_hung_up_costs_no_step),
		WITH_SERVER(a_low_limit_for_descriptors_shortens_the_queue),
		WITH_SERVER(an_idle_channel_keeps_no_buffers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
