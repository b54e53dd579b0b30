/*
 * internal.h - what the files behind channel.h share.
 *
 *   channel.c   the socket: connects, reads, writes, and notices stalls
 *   session.c   TLS, which reads from and writes to memory only
 */
#ifndef COORDFS_DAEMON_NET_CHANNEL_INTERNAL_H
#define COORDFS_DAEMON_NET_CHANNEL_INTERNAL_H

#include <netinet/in.h>

#include "include/coordfs/util.h"
#include "daemon/net/channel/channel.h"
#include "daemon/net/channel/lanes.h"

#define RECORD_BYTES (16u << 10) /* of TLS, at most (RFC 8446, 5.1) */

enum channel_state {
	CHANNEL_RESOLVING,
	CHANNEL_CONNECTING,
	CHANNEL_HANDSHAKE,
	CHANNEL_OPEN,
	CHANNEL_CLOSED, /* freed when `timer` has closed */
};

struct channel {
	enum channel_state state;
	const struct channel_events *events;
	void *ctx;
	bool admitted;
	bool can_wait;
	uv_timer_t timer;     /* stands still while an admitted channel has nothing under way */
	uint64_t since_ms;    /* when the lookup, the attempt to connect, or the connection began */
	unsigned n_unacked;   /* checks in a row that found bytes without an ack */
	unsigned n_unwritten; /* checks since any of the waiting bytes last moved */

	struct resolver *resolver; /* one reference; NULL: the other side has dialled */
	size_t n_tried;            /* of its addresses */
	char addr[INET6_ADDRSTRLEN];
	int fd;
	int write_error; /* errno of the first write that has failed */
	uv_poll_t *poll; /* owned; NULL: there is no socket */
	int polled;      /* the events that `poll` waits for */

	struct certs *certs; /* one reference */
	gnutls_session_t tls;
	const uint8_t *input; /* received bytes that GnuTLS has not read yet; borrowed */
	size_t input_len;
	struct frames frames;
	bool has_lanes;
	struct lanes lanes;
	bool flush_due;     /* the lanes have answered the input that is being read */
	struct fifo plain;  /* not encrypted yet */
	struct fifo cipher; /* not written yet */
};

/* Tells the owner, and closes the channel. */
void channel_end(struct channel *c, enum peer_fault fault, const char *reason);

void session_begin(struct channel *c);
/* Passes all of the bytes to TLS, and calls the events that follow from them. */
void session_feed(struct channel *c, const uint8_t *data, size_t len);
/* Moves some records from `plain` to `cipher`. false: the session is broken. */
bool session_encrypt(struct channel *c);

#endif
