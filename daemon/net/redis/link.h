/*
 * link.h - a connection to one Redis server, reopened whenever it breaks.
 *
 * hiredis formats the commands and parses the replies; the socket is libuv's. (hiredis' own
 * asynchronous context is not used: up to 0.14 it must not be freed while it connects, and does not
 * report a refused connection under libuv.)
 *
 *   AWAY --time has come--> CONNECTS --> GREETS --is fit for use--> UP
 *    ^                         |            |                       |
 *    +------- closed ----------+------------+------ any failure ----+
 *
 * Replies come in the order of the commands. When a connection breaks, the callbacks of all
 * unanswered commands get NULL: the server may have carried them out, or may still do so.
 */
#ifndef COORDFS_DAEMON_NET_REDIS_LINK_H
#define COORDFS_DAEMON_NET_REDIS_LINK_H

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <uv.h>

#include "include/coordfs/trace.h"
#include "daemon/net/redis/replicas.h"
#include "daemon/net/redis/tls.h"
#include "core/raft/raft.h"
#include "core/wire.h"

/* `reply` is borrowed; NULL: the connection broke. */
typedef void redis_reply_fn(void *arg, const redisReply *reply);

/* Does the server lack or forbid the command? Other errors, such as LOADING, are temporary. */
bool redis_is_refusal(const redisReply *reply);

struct redis_link;

struct redis_link_events {
	void *ctx;
	struct tracer trace;
	const char *user;          /* borrowed; NULL: the default user */
	const char *password;      /* borrowed; NULL: no authentication */
	struct redis_trust *trust; /* borrowed; NULL: no TLS */
	void (*up)(void *ctx, struct redis_link *l);
	void (*down)(void *ctx, struct redis_link *l); /* called only if the link was up */
	void (*trouble)(void *ctx, const struct redis_link *l, const char *text); /* for reports */
	void (*closed)(void *ctx);
};

/* The role that the server must have. Otherwise the link breaks, and resolves the name again. */
enum redis_wanted {
	REDIS_WANTS_DATA, /* master or replica: it may be of a Redis Cluster */
	REDIS_WANTS_MASTER,
	REDIS_WANTS_SENTINEL,
	REDIS_WANTS_ROLE, /* master or replica, with any settings: it gets no data */
};

enum redis_op_kind {
	REDIS_PUT,
	REDIS_GET,
	REDIS_DROP,
	REDIS_OP_KINDS_,
};

enum link_step {
	LINK_AWAY,
	LINK_CONNECTS, /* includes the handshake of TLS */
	LINK_GREETS,
	LINK_UP,
	LINK_BREAKS, /* handles are being closed */
};

struct redis_question {
	redis_reply_fn *fn;
	void *arg;
	uint64_t end_bytes; /* link->sent_bytes after the write that has it; 0: not written yet */
	struct redis_question *prev, *next; /* on link->questions */
};

struct redis_link {
	uv_loop_t *loop;                        /* borrowed */
	const struct redis_link_events *events; /* borrowed */
	char addr[RAFT_ADDR_MAX];
	char host[RAFT_ADDR_MAX]; /* of the last attempt */
	enum link_step step;
	enum redis_wanted wanted;
	bool seed;           /* the URL names it (map.c) */
	bool replica;        /* its ROLE is not master: it takes no writes */
	bool shows_settings; /* it has answered CONFIG GET, so it is asked again */
	bool unsafe;         /* by these settings, a crash loses acknowledged data */
	bool refuses;        /* the last attempt has found that nothing listens there */
	bool is_here;        /* the last connection has led to this machine */
	char trouble[REDIS_TROUBLE_BYTES]; /* why it is not up; "": the first attempt goes on */
	char run_id[REDIS_RUN_ID_BYTES];
	/* Only in a Redis Cluster, by CLUSTER INFO (map.c): */
	struct {
		bool asking;
		uint64_t asked_ms;   /* uv_now(): when the last question was sent */
		uint64_t current_ms; /* the same of the last one that was answered */
		bool down;           /* it is cut off from most masters, or a slot has no master */
	} cluster;
	/* Only with REDIS_WANTS_ROLE: */
	bool evicts;                     /* by its maxmemory-policy */
	bool no_priority;                /* Sentinels do not promote it */
	bool no_failover;                /* it does not stand for election in a Redis Cluster */
	struct redis_stream_id followed; /* while it is connected to a master */
	uint64_t read_offset;            /* includes a command that is still arriving */
	/* The server has had a replica. That one may take over at any time, so a put must reach the
	 * replicas before it is acknowledged. */
	bool paired;
	struct redis_replicas replicas;
	struct redis_stream_id stream;        /* that it writes as a master, or has last written */
	struct redis_stream_id former_stream; /* that it has followed before its promotion */
	bool changed;      /* it is another process, or writes another stream; map.c resets this */
	uint64_t alone_ms; /* uv_now(): since when its replicas cannot confirm; 0: they can */
	uint64_t lacks_bytes; /* it is full until it has so much room; 0: it is not full */
	/* uv_now(), for each kind of request: the server has refused the last one, and gets the
	 * next one then; 0: it has not (redis.c). */
	uint64_t next_ms[REDIS_OP_KINDS_];
	bool copies;             /* a WAIT for its replicas is pending (redis.c) */
	uint64_t told_ms;        /* uv_now(): when store.busy was last traced (redis.c) */
	char said[64];           /* beginning of the text that redis_link_tell() traced last */
	uint64_t said_ms;        /* uv_now(): when `said` was traced */
	uint64_t retry_ms;       /* uv_now(): AWAY: when to connect */
	uint64_t pause_ms;       /* pause before the next attempt */
	size_t attempts;         /* each attempt takes the next resolved address */
	uint64_t begun_ms;       /* uv_now(): when the last attempt began */
	uint64_t heard_ms;       /* uv_now(): last sign of life, or start of waiting for one */
	uint64_t sent_bytes;     /* given to libuv, on all connections */
	uint64_t acked_bytes;    /* of these: no longer in any queue at the last tick */
	struct resolver *lookup; /* one reference; AWAY: of this attempt; NULL: none has begun */
	uv_connect_t connect;
	uv_tcp_t tcp;
	uv_write_t write;
	bool writes;
	struct wire_buf plain;            /* with TLS: commands that are not encrypted yet */
	struct wire_buf out;              /* to be written next */
	struct wire_buf writing;          /* being written */
	struct redis_tls *tls;            /* owned; NULL: none, or no connection */
	redisReader *reader;              /* owned */
	struct redis_question *questions; /* utlist; owned: unanswered commands, oldest first */
	bool closing;
	struct redis_link *prev, *next; /* redis->links */
};

struct redis_link *redis_link_new(
	uv_loop_t *loop, const struct redis_link_events *events, const char *addr);
/* Calls events->closed at the end, after `l` was freed. */
void redis_link_close(struct redis_link *l);
/* Send a command, formatted by redisFormatCommand() and copied. If there is no connection, `fn`
 * gets NULL at once. */
void redis_link_ask(
	struct redis_link *l, const char *command, size_t len, redis_reply_fn *fn, void *arg);
/* The same with the arguments of redisFormatCommand(). */
void PRINTF_LIKE(4, 5) redis_link_askf(
	struct redis_link *l, redis_reply_fn *fn, void *arg, const char *format, ...);
/* The replicas of the server cannot confirm. Has no effect unless it is `paired`. */
void redis_link_set_alone(struct redis_link *l);
void redis_link_ask_role(struct redis_link *l);
/* Take a reply to ROLE, or NULL, for the link `arg`. The link may break. */
void redis_link_take_role(void *arg, const redisReply *reply);
void redis_link_ask_memory(struct redis_link *l);
/* Ask for the role and the settings, which can change at any time. The link breaks before
 * any later reply if the server is not fit for use. */
void redis_link_check(struct redis_link *l);
/* Resolve the name and connect again. `why` is traced. */
void redis_link_reconnect(struct redis_link *l, const char *why);
/* Connect to another address from now on. */
void redis_link_move(struct redis_link *l, const char *addr);
/* Trace an event that repeats with every attempt; the same text appears once a minute. */
void redis_link_tell(
	struct redis_link *l, enum trace_level level, const char *event, const char *text);
/* Called regularly: connects when it is time, and drops a server that does not answer. */
void redis_link_tick(struct redis_link *l);

#endif
