/*
 * message.h - messages of queues: how requests name them, and how coordctl takes them.
 */
#ifndef COORDFS_CTL_QUEUES_MESSAGE_H
#define COORDFS_CTL_QUEUES_MESSAGE_H

#include <sys/types.h>

#include "include/coordfs/queue.h"
#include "ctl/http/client.h"
#include "ctl/run/hold.h"

#define MESSAGE_END_MAX_MS 5000u /* for the answer to a request that ends a delivery */

#define MESSAGE_LEASE_BYTES 48u

/* What a worker keeps between its pops at a URL. Initialise with zeros. */
struct message_taker {
	char lease_id[MESSAGE_LEASE_BYTES]; /* empty: the next pop makes one up */
	uint64_t plain_until_ms;            /* the cluster has refused a lease: do without one */
	uint64_t doubt_until_ms; /* a message may be in flight for this worker, which lacks it */
	uint64_t patience_ms;    /* for an answer, beyond the wait */
	unsigned n_unanswered;   /* pops in a row */
};

struct message {
	char *data; /* owned */
	size_t len;
	char queue[CORE_NAME_MAX + sizeof CORE_QUEUE_DEAD]; /* that it is from */
	char id[24];
	char pop_tag[24]; /* empty: the node has given none */
	unsigned deliveries;
	uint64_t unexplained;               /* as in struct pause_run */
	bool has_result;                    /* its queue keeps results */
	uint64_t held_at;                   /* the node that has the delivery; 0: it has not said */
	char lease_id[MESSAGE_LEASE_BYTES]; /* empty: the message is under no lease */
	struct hold hold;                   /* as of the pop */
};

struct message_request {
	const char *queue;   /* or several, the most urgent one first, with slashes between them */
	uint64_t timeout_ms; /* UINT64_MAX: no limit */
	uint64_t ttl_ms;
	uint64_t pause_ms; /* what is left of the worker's pause; above 0: only a new job will do */
	const char *command; /* of a job, for which the supervisor will hold the message; or NULL */
	bool once;           /* the caller ends after this request */
	bool quiet;          /* another worker of the pool says that the queue is missing */
	struct message_taker *taker;    /* borrowed; NULL: the client uses a socket */
	const _Atomic unsigned *n_jobs; /* borrowed: those that the pool runs; or NULL */
};

enum message_result {
	MESSAGE_TAKEN,
	MESSAGE_NONE,
	MESSAGE_DELAYED, /* none now, but one waits for its retry or the rate, or may come back */
	MESSAGE_UNANSWERED, /* an outage, which ends no worker while its pool runs a job */
};

/* Wait for a message. While time is left, retry if the node is unavailable or the queue does not
 * exist yet. With `once` and no time at all, wait for a rate that allows a message soon. */
enum message_result message_pop(
	struct client *c, const struct message_request *request, struct message *ret_message);
/* Make a taker for this address, or NULL for a socket. The caller frees it. */
struct message_taker *message_taker_new(const char *socket);
/* The worker has left a message without a confirmed end. It takes a new lease, so that the old one
 * ends, and does not call a queue empty until the message can be back. */
void message_abandon(const struct message_request *request);
/* Give the message back without counting a failure. false: the node has not confirmed that, and the
 * message comes again when its lease ends. */
bool message_return(struct client *c, const struct message *m);
/* Does the node say that this queue has no message at all? */
bool message_none_left(struct client *c, const char *queue);

/* --- bodies of requests ---------------------------------------------------------------- */

/* A text that no other process has: the id of a lease, or the start of a key. */
void message_draw_id(char ret_id[MESSAGE_LEASE_BYTES]);
#define message_queue(queue) body_with("queue_name", queue)
/* About a message that this process has in hand. */
cJSON *message_hold(const struct message *m);
/* Say which process and command the worker is, for reports. */
void message_add_worker(cJSON *body, pid_t pid, const char *command);
void message_add_seconds(cJSON *body, const char *field, uint64_t ms);

/* End the process unless the word is the id of a message. */
void message_check_id(const char *word);

/* End the process unless the request about this queue has got the status 200. */
void message_expect_done(struct client *c, const struct answer *a, const char *queue);
/* Send such a request, and expect that. */
struct answer message_ask(struct client *c, const char *path, cJSON *body, const char *queue);
/* Send a request that ends a delivery, and repeat it for some seconds while there is no answer. The
 * status is 200 also if an earlier try has ended the delivery, and 0 without an answer. */
struct answer message_end(struct client *c, const char *path, cJSON *body);
/* The same; returns whether the status is 200. */
bool message_tell(struct client *c, const char *path, cJSON *body);
/* Tell the node that this worker pauses, and will ask the one queue of the request again. Returns
 * whether the queue may have a new job for the worker meanwhile. */
bool message_attend(struct client *c, const struct message_request *request);

#endif
