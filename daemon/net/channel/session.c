/*
 * session.c - the TLS session of a channel.
 *
 * GnuTLS reads from and writes to memory. So a wake-up costs one recv(2) and a flush one send(2),
 * however many records they have, and GnuTLS never has to repeat a write.
 */
#include <errno.h>
#include <sys/socket.h>

#include "daemon/net/channel/internal.h"

#define PROTOCOL "coordfs/1"
/* GnuTLS skips the groups that the system's policy forbids. X25519 is the fastest one. */
#define PRIORITIES                                                                                 \
	"NORMAL:-VERS-ALL:+VERS-TLS1.3:-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1:+GROUP-"          \
	"SECP384R1:"                                                                               \
	"+GROUP-SECP521R1:+GROUP-X448:+GROUP-FFDHE2048:+GROUP-FFDHE3072:+GROUP-FFDHE4096"
#define BATCH_BYTES (128u << 10) /* encrypted at once; arbitrary */

/* RFC 8446, 4 and 5.1; RFC 7301, 3.1. */
#define RECORD_HEADER_BYTES 5u
#define HANDSHAKE_HEADER_BYTES 4u
#define CONTENT_HANDSHAKE 0x16
#define EXTENSION_ALPN 16u
/* Empty, and from the range for private use. A server that does not know it ignores it. */
#define EXTENSION_CAN_WAIT 0xff43u

struct client_hello {
	bool wants_channel;
	bool can_wait;
};

/* gnutls_ext_raw_process_func. A channel names one protocol; three bytes of lengths come first. */
static int note_extension(void *arg, unsigned id, const unsigned char *data, unsigned len)
{
	struct client_hello *hello = arg;

	hello->can_wait |= id == EXTENSION_CAN_WAIT;
	if (id == EXTENSION_ALPN && len == 3 + strlen(PROTOCOL)) {
		hello->wants_channel = memcmp(data + 3, PROTOCOL, strlen(PROTOCOL)) == 0;
	}
	return 0;
}

int channel_is_wanted(int fd, bool *ret_can_wait)
{
	const unsigned headers = RECORD_HEADER_BYTES + HANDSHAKE_HEADER_BYTES;
	uint8_t record[RECORD_HEADER_BYTES + RECORD_BYTES] = {0};
	ssize_t n = recv(fd, record, sizeof record, MSG_PEEK);
	unsigned len = RECORD_HEADER_BYTES + (unsigned)(record[3] << 8 | record[4]);
	struct client_hello hello = {0};

	if (n <= 0 || record[0] != CONTENT_HANDSHAKE || len > sizeof record) {
		return 0;
	}
	if ((size_t)n < len) {
		return -EAGAIN;
	}
	if (len > headers) { /* a malformed ClientHello is left to the HTTP server */
		(void)gnutls_ext_raw_parse(&hello, note_extension,
			&(gnutls_datum_t){record + headers, len - headers},
			GNUTLS_EXT_RAW_FLAG_TLS_CLIENT_HELLO);
	}
	*ret_can_wait = hello.can_wait;
	return hello.wants_channel;
}

static ssize_t pull(gnutls_transport_ptr_t ptr, void *to, size_t len)
{
	struct channel *c = ptr;

	if (c->input_len == 0) {
		gnutls_transport_set_errno(c->tls, EAGAIN);
		return -1;
	}
	len = MIN(len, c->input_len);
	memcpy(to, c->input, len);
	c->input += len;
	c->input_len -= len;
	return (ssize_t)len;
}

static ssize_t push(gnutls_transport_ptr_t ptr, const void *data, size_t len)
{
	fifo_append(&((struct channel *)ptr)->cipher, data, len);
	return (ssize_t)len;
}

/* gnutls_ext_send_func */
static int send_empty(gnutls_session_t tls, gnutls_buffer_t data)
{
	return GNUTLS_E_INT_RET_0;
}

void session_begin(struct channel *c)
{
	static const gnutls_datum_t protocol = {
		(uint8_t *)(uintptr_t)PROTOCOL, sizeof PROTOCOL - 1};
	bool dials = c->resolver != NULL;
	int rc = gnutls_init(&c->tls, (dials ? GNUTLS_CLIENT : GNUTLS_SERVER) | GNUTLS_NONBLOCK |
					      GNUTLS_NO_TICKETS | GNUTLS_KEY_SHARE_TOP);

	rc = rc < 0 ? rc : gnutls_alpn_set_protocols(c->tls, &protocol, 1, 0);
	if (rc == 0 && c->can_wait) {
		rc = gnutls_session_ext_register(c->tls, "can_wait", EXTENSION_CAN_WAIT,
			GNUTLS_EXT_APPLICATION, NULL, send_empty, NULL, NULL, NULL,
			GNUTLS_EXT_FLAG_CLIENT_HELLO | GNUTLS_EXT_FLAG_TLS);
	}
	NEED_MEMORY(rc == 0);
	/* If the policy leaves nothing, the handshake fails: see policy_obstacle(). */
	(void)gnutls_priority_set_direct(c->tls, PRIORITIES, NULL);
	certs_use(c->certs, c->tls, dials);
	gnutls_handshake_set_timeout(c->tls, 0); /* the channel has its own */
	gnutls_transport_set_ptr(c->tls, c);
	gnutls_transport_set_pull_function(c->tls, pull);
	gnutls_transport_set_push_function(c->tls, push);
}

/* Why this machine's policy for GnuTLS has made the handshake fail; NULL: it has not. */
static const char *policy_obstacle(int error)
{
	const char *text = certs_policy_obstacle(false);

	return text == NULL && error == GNUTLS_E_NO_PRIORITIES_WERE_SET
		       ? "this machine's policy for GnuTLS forbids TLS 1.3, or all its groups"
		       : text;
}

static void fail(struct channel *c, int error)
{
	bool distrusts = error == GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR ||
			 (error == GNUTLS_E_FATAL_ALERT_RECEIVED &&
				 gnutls_alert_get(c->tls) == GNUTLS_A_BAD_CERTIFICATE);

	(void)gnutls_alert_send_appropriate(c->tls, error); /* a courtesy */
	fifo_fini(&c->plain);
	channel_flush(c);
	if (c->state == CHANNEL_HANDSHAKE && policy_obstacle(error) != NULL) {
		channel_end(c, PEER_TLS_POLICY, policy_obstacle(error));
		return;
	}
	channel_end(c, distrusts ? PEER_OTHER_SECRET : PEER_BREAKS_OFF, gnutls_strerror(error));
}

static int shake_hands(struct channel *c)
{
	gnutls_datum_t protocol;
	int rc = gnutls_handshake(c->tls);

	if (rc == 0 && gnutls_alpn_get_selected_protocol(c->tls, &protocol) != 0) {
		channel_end(c, PEER_NO_NODE,
			"this is not the port of a node, or its release is older than 0.2.0");
	} else if (rc == 0) {
		c->state = CHANNEL_OPEN;
		if (c->events->opened != NULL) {
			c->events->opened(c->ctx, c);
		}
	}
	channel_flush(c);
	return rc;
}

static bool deliver(void *arg, const void *body, size_t len)
{
	struct channel *c = arg;

	c->events->frame(c->ctx, c, body, len);
	return c->state != CHANNEL_CLOSED;
}

static bool take_frame(void *arg, const void *body, size_t len)
{
	struct channel *c = arg;
	enum lanes_input input;

	if (!c->has_lanes) {
		return deliver(c, body, len);
	}
	input = lanes_receive(&c->lanes, body, len, uv_now(c->timer.loop), &c->plain, deliver, c);
	if (c->state == CHANNEL_CLOSED || input == LANES_FRAME) {
		return c->state != CHANNEL_CLOSED;
	}
	c->flush_due |= input == LANES_MARK || input == LANES_ECHO;
	if (input == LANES_BROKEN) {
		channel_end(c, PEER_OTHER_FORMAT,
			"the length of a frame is out of range, or an echo is false");
	} else if (c->events->busy != NULL) {
		c->events->busy(c->ctx, c, input == LANES_ORDERED);
	}
	return c->state != CHANNEL_CLOSED;
}

static int read_record(struct channel *c)
{
	uint8_t data[RECORD_BYTES];
	ssize_t n = gnutls_record_recv(c->tls, data, sizeof data);

	if (n == 0) {
		channel_end(c, PEER_BREAKS_OFF, "it has closed the connection");
	} else if (n > 0 && frames_feed(&c->frames, data, (size_t)n, take_frame, c) < 0) {
		channel_end(c, PEER_OTHER_FORMAT, "the length of a frame is out of range");
	}
	return (int)MIN(n, 0);
}

/* GNUTLS_E_AGAIN does not mean that the input is used up: it also follows a KeyUpdate. */
void session_feed(struct channel *c, const uint8_t *data, size_t len)
{
	c->input = data;
	c->input_len = len;
	do {
		int rc = c->state == CHANNEL_HANDSHAKE ? shake_hands(c) : read_record(c);

		if (rc < 0 && gnutls_error_is_fatal(rc)) {
			fail(c, rc);
		}
	} while (c->state != CHANNEL_CLOSED && c->input_len > 0);
	if (c->flush_due) {
		c->flush_due = false;
		channel_flush(c);
	}
}

bool session_encrypt(struct channel *c)
{
	while (c->plain.len > 0 && c->cipher.len < BATCH_BYTES) {
		ssize_t n = gnutls_record_send(
			c->tls, c->plain.data + c->plain.head, MIN(c->plain.len, RECORD_BYTES));

		if (n < 0) {
			return false;
		}
		fifo_drop(&c->plain, (size_t)n);
	}
	return true;
}

void channel_binding(const struct channel *c, uint8_t *ret_bytes, size_t len)
{
	static const char label[] = "EXPORTER-coordfs-channel";
	int rc = gnutls_prf_rfc5705(
		c->tls, sizeof label - 1, label, 0, NULL, len, (char *)ret_bytes);

	ASSERT(rc == 0); /* the handshake is complete */
}

bool channel_is_certified(const struct channel *c, const struct certs *certs)
{
	return c->certs == certs && certs_verify(c->tls);
}
