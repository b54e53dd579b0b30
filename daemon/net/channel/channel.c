/*
 * channel.c - the socket of a channel: connects, reads, writes, and notices stalls.
 */
#include <endian.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/files.h"
#include "daemon/net/channel/internal.h"

/* A channel waits so long for a lookup if it knows an address already. Arbitrary. */
#define LOOKUP_MS 100
#define LOOKUP_POLL_MS 5
/* Above the longest round trip that the manual names, and below the second after which Linux
 * retransmits a lost SYN. */
#define CONNECT_MS 900
/* From connected to admitted. Long, because a stopped process answers when it continues. */
#define ADMIT_MS 10000
#define DELAY_MS 1000 /* see channel_delay() */

/* Stalls are counted in checks, not in time: this process may have stood still itself. */
#define CHECK_MS 100
#define ACK_STALL_CHECKS 8    /* unacknowledged bytes and no ack: the network is cut */
#define ACK_STALL_TRIPS 4     /* round trips on top of that, for TCP to repair a loss */
#define WRITE_STALL_CHECKS 20 /* the queue does not move: the other side does not read */
/* Less than this may wait for the window of the lanes, as it might in the kernel's buffers. */
#define WRITE_STALL_BYTES (2u << 20)

#define STRANGER_FRAME_BYTES 4096u
#define READ_BYTES (64u << 10)
#define READS_MAX 4         /* in one wake-up, so that other handles get their turn */
#define FLUSH_WRITES_MAX 16 /* likewise */

static void on_poll(uv_poll_t *poll, int status, int events);
static void on_timer(uv_timer_t *timer);

static uint64_t now_ms(const struct channel *c)
{
	return uv_now(c->timer.loop);
}

static void check_every(struct channel *c, uint64_t ms)
{
	(void)uv_timer_start(&c->timer, on_timer, ms, ms); /* cannot fail: it is not closing */
}

/* --- the socket -------------------------------------------------------------------------- */

static void poll_for(struct channel *c, int events)
{
	if (events != c->polled) {
		c->polled = events;
		(void)uv_poll_start(c->poll, events, on_poll); /* only this handle has the socket */
	}
}

static void socket_take(struct channel *c, int fd)
{
	static const int options[][3] = {{IPPROTO_TCP, TCP_NODELAY, 1},
		{SOL_SOCKET, SO_KEEPALIVE, 1}, {IPPROTO_TCP, TCP_KEEPIDLE, 1},
		{IPPROTO_TCP, TCP_KEEPINTVL, 1}, {IPPROTO_TCP, TCP_USER_TIMEOUT, 3000}};
	int rc;

	for (size_t i = 0; i < ARRAY_SIZE(options); i++) { /* it works without them, too */
		(void)setsockopt(fd, options[i][0], options[i][1], &options[i][2], sizeof(int));
	}
	c->fd = fd;
	c->poll = xmalloc(sizeof *c->poll);
	rc = uv_poll_init(c->timer.loop, c->poll, fd);
	ASSERT(rc == 0);
	c->poll->data = c;
	c->polled = 0;
	c->since_ms = now_ms(c);
	check_every(c, CHECK_MS);
}

static void on_poll_closed(uv_handle_t *poll)
{
	free(poll);
}

static void socket_close(struct channel *c)
{
	if (c->poll != NULL) {
		uv_close((uv_handle_t *)TAKE(c->poll), on_poll_closed);
		(void)close(c->fd); /* frames may be lost in any case */
	}
}

static void connected(struct channel *c)
{
	struct sockaddr_storage addr;
	socklen_t len = sizeof addr;

	if (getpeername(c->fd, (struct sockaddr *)&addr, &len) == 0) {
		(void)uv_ip_name((struct sockaddr *)&addr, c->addr, sizeof c->addr); /* it fits */
	}
	c->state = CHANNEL_HANDSHAKE;
	c->since_ms = now_ms(c);
	poll_for(c, UV_READABLE);
	session_begin(c);
}

/* --- dialling ---------------------------------------------------------------------------- */

/* Tries the next address. `error` is that of the last one; 0: this is the first. */
static void connect_next(struct channel *c, int error)
{
	struct sockaddr_storage addr;

	socket_close(c);
	while (resolver_address(c->resolver, c->n_tried++, &addr)) {
		int fd = socket(addr.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

		if (fd >= 0 && (connect(fd, (struct sockaddr *)&addr, sizeof addr) == 0 ||
				       errno == EINPROGRESS)) {
			c->state = CHANNEL_CONNECTING;
			socket_take(c, fd);
			poll_for(c, UV_WRITABLE);
			return;
		}
		error = error == ECONNREFUSED ? error : errno; /* a refusal says most */
		close_if_open(fd);
	}
	channel_end(c,
		error == 0              ? PEER_UNKNOWN_NAME
		: error == ECONNREFUSED ? PEER_NOT_LISTENING
		: error == ETIMEDOUT    ? PEER_TIMED_OUT
					: PEER_NO_ROUTE,
		error == 0 ? "its name is unknown" : strerror(error));
}

/* If the answer of the name server is late, use its last one. */
static void await_lookup(struct channel *c)
{
	struct sockaddr_storage addr;

	if (!resolver_is_busy(c->resolver) ||
		(now_ms(c) - c->since_ms >= LOOKUP_MS && resolver_address(c->resolver, 0, &addr))) {
		connect_next(c, 0);
	}
}

static void connect_ended(struct channel *c)
{
	int error = 0;
	socklen_t len = sizeof error;

	(void)getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &len); /* cannot fail */
	if (error != 0) {
		connect_next(c, error);
	} else if (c->events->reached != NULL) {
		c->events->reached(c->ctx, c);
		channel_close(c);
	} else {
		connected(c);
		session_feed(c, NULL, 0);
	}
}

/* --- reading and writing ----------------------------------------------------------------- */

void channel_send(struct channel *c, const void *data, size_t len)
{
	ASSERT(c->has_lanes);
	lanes_send(&c->lanes, data, len, now_ms(c), &c->plain);
}

void channel_send_body(struct channel *c, const void *body, size_t len)
{
	uint32_t header = htole32((uint32_t)len);

	fifo_append(&c->plain, &header, sizeof header);
	fifo_append(&c->plain, body, len);
}

void channel_send_message(struct channel *c, const ProtobufCMessage *message)
{
	CLEANUP(freep) uint8_t *body = xmalloc(protobuf_c_message_get_packed_size(message));

	channel_send_body(c, body, protobuf_c_message_pack(message, body));
}

/* Bytes that wait only for the kernel. */
static size_t unwritten(const struct channel *c)
{
	return c->plain.len + c->cipher.len;
}

size_t channel_queued(const struct channel *c)
{
	return unwritten(c) + lanes_waiting(&c->lanes);
}

size_t channel_queued_in_order(const struct channel *c)
{
	return unwritten(c) + c->lanes.waiting[LANE_ORDERED].len;
}

size_t channel_buffered(const struct channel *c)
{
	return channel_queued(c) + c->frames.partial.len + lanes_incomplete(&c->lanes);
}

static void write_queue(struct channel *c)
{
	if (!uv_is_active((uv_handle_t *)&c->timer) || uv_timer_get_repeat(&c->timer) != CHECK_MS) {
		check_every(c, CHECK_MS);
	}
	for (int i = 0; i < FLUSH_WRITES_MAX && unwritten(c) > 0; i++) {
		ssize_t n = -1;

		errno = EPROTO;
		if (session_encrypt(c)) {
			n = send(c->fd, c->cipher.data + c->cipher.head, c->cipher.len,
				MSG_NOSIGNAL);
		}
		if (n < 0) {
			if (errno != EAGAIN) { /* the next read finds the end, and reports it */
				c->write_error = c->write_error != 0 ? c->write_error : errno;
				(void)shutdown(c->fd, SHUT_RDWR);
			}
			break;
		}
		fifo_drop(&c->cipher, (size_t)n);
		if (lanes_waiting(&c->lanes) == 0) { /* else these were urgent frames, or echoes */
			c->n_unwritten = 0;
		}
	}
	poll_for(c, unwritten(c) > 0 ? UV_READABLE | UV_WRITABLE : UV_READABLE);
}

void channel_flush(struct channel *c)
{
	/* A socket that was full tells when it has room again. */
	if (c->state != CHANNEL_CLOSED && channel_queued(c) > 0 && (c->polled & UV_WRITABLE) == 0) {
		write_queue(c);
	}
}

/* After an error, libuv does not watch the socket any more. What has arrived is read first, because
 * it may say why the other side has closed. */
static void on_poll(uv_poll_t *poll, int status, int events)
{
	struct channel *c = poll->data;
	uint8_t data[READ_BYTES];
	unsigned reads = 0;
	ssize_t n;

	if (c->state == CHANNEL_CONNECTING) {
		connect_ended(c);
		return;
	}
	if (status == 0 && (events & UV_WRITABLE) != 0) {
		write_queue(c);
	}
	do {
		n = recv(c->fd, data, sizeof data, 0);
		if (n > 0) {
			c->n_unwritten =
				c->has_lanes ? 0 : c->n_unwritten; /* the other side runs */
			session_feed(c, data, (size_t)n);
		} else if (n == 0 || errno != EAGAIN || status < 0) {
			int error = n < 0 ? errno : c->write_error;

			channel_end(c, error == ETIMEDOUT ? PEER_TIMED_OUT : PEER_BREAKS_OFF,
				error == 0 ? "it has closed the connection" : strerror(error));
		}
	} while (c->state != CHANNEL_CLOSED &&
		 (status < 0 || (n == READ_BYTES && ++reads < READS_MAX &&
					(c->polled & UV_READABLE) != 0)));
}

/* --- stalls ------------------------------------------------------------------------------ */

static void check_connection(struct channel *c)
{
	struct tcp_info tcp = {0};
	socklen_t len = sizeof tcp;
	bool acked, waits = unwritten(c) > 0 || channel_queued(c) >= WRITE_STALL_BYTES;

	(void)getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &tcp, &len); /* cannot fail */
	acked = tcp.tcpi_last_ack_recv < CHECK_MS;
	/* A full receive window does not count here: it leaves nothing unacknowledged. */
	c->n_unacked = tcp.tcpi_unacked == 0 || acked ? 0 : c->n_unacked + 1;
	/* On a slow network, the kernel's buffer can take long to have room again. */
	c->n_unwritten = !waits || (tcp.tcpi_unacked > 0 && acked) ? 0 : c->n_unwritten + 1;
	if (c->n_unacked >= ACK_STALL_CHECKS + ACK_STALL_TRIPS * (tcp.tcpi_rtt / 1000) / CHECK_MS) {
		channel_end(c, PEER_TIMED_OUT, "its machine acknowledges no packets");
	} else if (c->n_unwritten >= WRITE_STALL_CHECKS) {
		channel_end(c, PEER_MUTE, "it does not read");
	} else if (!c->admitted && now_ms(c) - c->since_ms >= ADMIT_MS) {
		channel_end(c, PEER_MUTE, "it does not answer");
	} else if (c->admitted && tcp.tcpi_unacked == 0 && channel_queued(c) == 0) {
		(void)uv_timer_stop(&c->timer); /* cannot fail */
	} else if (tcp.tcpi_unacked == 0 && channel_queued(c) == 0) {
		check_every(c, c->since_ms + ADMIT_MS - now_ms(c));
	}
}

/* A server has thousands of channels, and each has carried a snapshot once. */
static void trim_buffers(struct channel *c)
{
	fifo_trim(&c->plain);
	fifo_trim(&c->cipher);
	fifo_trim(&c->frames.partial);
	lanes_trim(&c->lanes);
}

/* Has connect(2) ended? In a busy process, the loop tells that late: the attempt would run out of
 * time, or the server would close it as a silent one. */
static bool is_writable(const struct channel *c)
{
	return poll(&(struct pollfd){.fd = c->fd, .events = POLLOUT}, 1, 0) == 1;
}

static void check_connect(struct channel *c)
{
	if (is_writable(c)) {
		connect_ended(c);
	} else if (now_ms(c) - c->since_ms >= CONNECT_MS) {
		connect_next(c, ETIMEDOUT);
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct channel *c = timer->data;

	if (c->state == CHANNEL_RESOLVING) {
		await_lookup(c);
	} else if (c->state != CHANNEL_CONNECTING) {
		trim_buffers(c);
		check_connection(c);
	}
	if (c->state == CHANNEL_CONNECTING) {
		check_connect(c);
	}
}

enum peer_fault channel_delay(const struct channel *c)
{
	if (c->admitted || c->state == CHANNEL_CONNECTING || now_ms(c) - c->since_ms < DELAY_MS) {
		return PEER_WELL;
	}
	return c->state == CHANNEL_RESOLVING ? PEER_UNKNOWN_NAME : PEER_MUTE;
}

/* --- life -------------------------------------------------------------------------------- */

static struct channel *channel_new(
	uv_loop_t *loop, struct certs *certs, const struct channel_events *events, void *ctx)
{
	struct channel *c = xcalloc(1, sizeof *c);

	c->events = events;
	c->ctx = ctx;
	c->certs = certs_ref(certs);
	c->frames.bytes_max = STRANGER_FRAME_BYTES;
	c->since_ms = uv_now(loop);
	(void)uv_timer_init(loop, &c->timer); /* cannot fail */
	c->timer.data = c;
	return c;
}

struct channel *channel_dial(uv_loop_t *loop, struct resolver *to, struct certs *certs,
	const struct channel_events *events, void *ctx)
{
	struct channel *c = channel_new(loop, certs, events, ctx);

	c->resolver = resolver_ref(to);
	resolver_start(to);
	(void)uv_timer_start(&c->timer, on_timer, 0, LOOKUP_POLL_MS); /* cannot fail */
	return c;
}

void channel_can_wait(struct channel *c)
{
	c->can_wait = true;
}

struct channel *channel_accept(uv_loop_t *loop, int fd, struct certs *certs,
	const struct channel_events *events, void *ctx)
{
	struct channel *c = channel_new(loop, certs, events, ctx);

	socket_take(c, fd);
	connected(c);
	return c;
}

void channel_admit(
	struct channel *c, size_t frame_bytes_max, const struct channel_events *events, void *ctx)
{
	c->admitted = true;
	c->frames.bytes_max = frame_bytes_max;
	c->events = events;
	c->ctx = ctx;
}

void channel_use_lanes(struct channel *c)
{
	c->has_lanes = true;
}

const char *channel_addr(const struct channel *c)
{
	return c->addr;
}

static void on_closed(uv_handle_t *timer)
{
	struct channel *c = timer->data;

	if (c->tls != NULL) {
		gnutls_deinit(c->tls);
	}
	certs_unref(c->certs);
	resolver_unref(c->resolver);
	fifo_fini(&c->frames.partial);
	lanes_fini(&c->lanes);
	fifo_fini(&c->plain);
	fifo_fini(&c->cipher);
	free(c);
}

void channel_close(struct channel *c)
{
	if (c != NULL && c->state != CHANNEL_CLOSED) {
		c->state = CHANNEL_CLOSED;
		socket_close(c);
		uv_close((uv_handle_t *)&c->timer, on_closed);
	}
}

void channel_end(struct channel *c, enum peer_fault fault, const char *reason)
{
	c->events->ended(c->ctx, c, fault, reason);
	channel_close(c);
}
