/*
 * internal.h - what the files behind peers.h share.
 *
 *   peers.c     opens and closes everything; the set of peers
 *   port.c      who may come in: requests and new channels
 *   own_address.c  keeps the port at this node's address
 *   peer.c      the channel to one other node
 *   rivals.c    copies of a node
 *   moved.c     nodes that have a new address
 *   forward.c   channels between two other nodes
 *   renewal.c   changes the secret while everything runs
 *
 * Callbacks of the owner (peers_events) are called from uv callbacks only. libmicrohttpd may be on
 * the stack: functions that the owner calls may only queue an answer or resume a request.
 */
#ifndef COORDFS_DAEMON_NET_PEERS_INTERNAL_H
#define COORDFS_DAEMON_NET_PEERS_INTERNAL_H

#include <netinet/in.h>
#include <uthash.h>

#include "include/coordfs/util.h"
#include "daemon/net/channel/channel.h"
#include "daemon/net/channel/hello.pb-c.h"
#include "daemon/net/peers/peers.h"
#include "daemon/net/peers/tls.h"
#include "core/wire.h"

/* --- one other node (peer.c) ------------------------------------------------------------- */

#define RIVALS_MAX 8u /* arbitrary; further ones replace the oldest */

/* Another process than that of the channel, which claims to be the same node. */
struct rival {
	uint64_t process; /* 0: none */
	char addr[INET6_ADDRSTRLEN];
	uint64_t since_ms;
	bool is_copy;
	bool named; /* in the log */
};

struct peer {
	struct peers *peers; /* borrowed */
	uint64_t id;
	char addr[RAFT_ADDR_MAX];
	/* One reference. NULL: peers_set() has not named the node, which is only listened to. */
	struct resolver *resolver;
	Channel__Move move; /* its last one; `number` 0: it has never moved */
	/* One reference, or NULL: the address of the channel's process while moved_is_awaited(). */
	struct resolver *former;
	uv_timer_t timer; /* for the next attempt */

	struct channel *channel; /* owned; NULL: none */
	uint64_t via;            /* the node that forwards `channel`; 0: none */
	uint64_t process;        /* at the other end of `channel`; 0: it has not said */
	uint64_t arrived;        /* as that process has said */
	bool announced;          /* events.up has been called for `channel` */
	uint64_t since_ms;       /* when `channel` began, or the last one ended */
	uint64_t heard_ms;       /* the last frame or piece; at first, when `channel` began */
	uint64_t dropped;        /* frames dropped over the limit, since last traced */
	uint64_t dropped_ms;     /* when drops were last traced */

	struct channel *dial; /* owned: an attempt that has no answer yet; NULL: none */
	uint64_t dial_via;
	bool dials_former;       /* `dial` goes to `former` */
	bool greeted;            /* `dial` has sent its Hello */
	uint64_t attempt;        /* of this node's last Hello */
	uint64_t abandoned;      /* an attempt that the peer has given up */
	uint32_t pause_ms;       /* before the next attempt */
	uint64_t forward_ms;     /* from when on a third node may be asked */
	uint64_t forwarder;      /* the third node that was asked last */
	bool asks_again;         /* that node is asked a second time */
	unsigned refused_status; /* of the last direct attempt; 0: it was not refused */
	enum peer_fault fault;   /* of the last direct attempt or channel */
	enum secret_trial trial;
	struct probe *probe; /* owned; NULL: none */

	struct rival rivals[RIVALS_MAX];
	size_t n_rivals; /* that have come so far */

	UT_hash_handle hh; /* in peers->all, by id */
};

/* NULL: there is none. */
struct peer *peer_find(const struct peers *p, uint64_t id);
/* Finds it, or makes it. */
struct peer *peer_get(struct peers *p, uint64_t id);
void peer_free(struct peer *o);
/* Dial after this time if there is no direct channel then, or a trial is not settled. */
void peer_wake(struct peer *o, uint64_t in_ms);
/* Takes a channel that the peer has dialled, and answers its Hello. */
void peer_accept(struct peer *o, struct channel *c, const Channel__Hello *hello);
/* Is there a channel that is not forwarded? */
bool peer_is_direct(const struct peer *o);
/* There must be a channel. */
void peer_send(struct peer *o, const void *frame, size_t len);
/* Dial the peer's address now, in place of an attempt that is under way. */
void peer_dial_again(struct peer *o);
/* Give up the attempt and the probe that are under way, and begin new ones soon. */
void peer_start_over(struct peer *o);
/* There must be a channel. */
void peer_end_channel(struct peer *o, const char *reason);
/* What each Hello to this peer has. It borrows from `o`. */
Channel__Hello peer_hello(struct peer *o);

/* --- whether a peer can be dialled (probe.c) --------------------------------------------- */

struct probe *probe_open(struct peer *o);
/* These two accept NULL. */
bool probe_fails(const struct probe *p);
void probe_close(struct probe *p);

/* --- copies of a node (rivals.c) --------------------------------------------------------- */

/* Refuses the channel if its Hello is from another process than the present channel. */
bool rival_refuse(struct peer *o, struct channel *c, const Channel__Hello *hello);
/* This process has answered at the peer's address. Call it before the channel is adopted. */
void rivals_judge(struct peer *o, uint64_t process);

/* --- nodes that have a new address (moved.c) --------------------------------------------- */

/* Take the peer's address and its last move from `s`. */
void moved_set(struct peer *o, const struct raft_server *s);
/* May this process, whose directory has arrived after that move, be the peer? */
bool moved_admits(const struct peer *o, uint64_t process, uint64_t arrived);
/* Refuses the channel if its Hello is from a process that may not. */
bool moved_refuse(struct peer *o, struct channel *c, const Channel__Hello *hello);
/* Is there a channel to a process that has not arrived after the peer's last move? */
bool moved_is_awaited(const struct peer *o);
/* A handshake has told of a move of node `id`. `move` may be NULL. */
void moved_hear(struct peers *p, uint64_t id, const Channel__Move *move, bool dialled_there);
/* Take this node's own last move from `self`. */
void moved_set_own(struct peers *p, const struct raft_server *self);

/* --- the port follows this node's address (own_address.c) -------------------------------- */

struct own_address;

/* These two accept NULL. */
void own_address_set(struct own_address *a, const char *addr);
void own_address_close(struct own_address *a);

/* --- channels between two other nodes (forward.c) ---------------------------------------- */

struct forward;

/* Takes a channel whose Hello is meant for another node. Takes the Hello if it needs it later. */
void forward_begin(struct peers *p, struct channel *c, Channel__Hello **hello);
void forward_free(struct forward *f);

/* --- the port (port.c) ------------------------------------------------------------------- */

struct refusal {
	unsigned status; /* HTTP status */
	const char *error;
	const char *message;
};

struct port {
	struct httpd *httpd;           /* owned; NULL: the port is not open */
	struct handshakes *handshakes; /* owned; with `httpd` */
	struct in_denial *denials;     /* owned */
	int listener;                  /* borrowed from `httpd` */
	uint16_t number;               /* of the TCP port of `listener` */
	bool is_closing; /* port_move() has closed a former `httpd`, which is not freed yet */
};

int port_open(struct peers *p, const char *listen_addr, char *err, size_t err_size);
/* Listen there instead; the host is no name. Channels go on, and requests break off. After a
 * failure, the port may be closed. */
int port_move(struct peers *p, const char *listen_addr, char *err, size_t err_size);
/* Use p->tls for new connections. Returns what is wrong with it, or NULL. */
const char *port_use_tls(struct peers *p);
void port_close(struct peers *p, void (*closed)(void *arg));
/* Refuses the Hello of a channel, and closes it. */
void port_turn_away(struct channel *c, unsigned status, const char *reason);

/* --- new machines (guest.c) -------------------------------------------------------------- */

/* Is this a path for machines that do not know the secret yet? */
bool guest_may_ask(const char *path);
/* Returns why the request is refused; or NULL, with a borrowed text as the answer. */
const struct refusal *guest_ask(
	const struct peers *p, const char *path, const char *token, const char **ret_text);

/* --- another secret (renewal.c) ---------------------------------------------------------- */

struct renewal;

/* The peers close while the secret changes. */
/* Make certificates that also have the host of `addr`, unless the present ones do. */
void renewal_add_address(struct peers *p, const char *addr);
void renewal_cancel(struct peers *p);

/* --- the set of peers (peers.c) ---------------------------------------------------------- */

struct peers {
	uv_loop_t *loop; /* borrowed */
	struct peers_events events;
	struct tracer trace;
	uint64_t id;
	uint8_t uuid[16];
	uint64_t process;       /* random: tells this process from others with the same directory */
	uint64_t arrived;       /* as in peers_options */
	Channel__Move own_move; /* `number` 0: there is none */
	char own_addr[RAFT_ADDR_MAX]; /* of `own_move` */
	bool has_moves;               /* a server has moved, so older releases are refused */
	const char *dir;              /* borrowed; may be NULL */
	char *secret;                 /* owned; may have several lines */
	struct tls tls;
	struct certs *certs;            /* of `tls`, for channels; one reference */
	char *hosts;                    /* owned; for tls_init() */
	char moved_host[RAFT_ADDR_MAX]; /* to which this node has moved since; "": none */
	struct renewal *renewal;        /* owned; NULL: no certificates are being made */
	char *next_secret;              /* owned; NULL: none */
	bool local; /* listens on loopback, although other machines are given another address */
	bool was_dialled; /* by another node */

	struct own_address *own_address; /* owned; NULL: the port stays where it is */
	size_t buffer_bytes_max;

	struct port port;
	struct clients *clients;  /* borrowed; may be NULL */
	struct peer *all;         /* owned, by id */
	struct forward *forwards; /* owned */

	uv_idle_t closer; /* closes everything from the loop */
	bool closing;
	void (*closed)(void *ctx);
	void *closed_ctx;
};

#endif
