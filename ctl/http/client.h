/*
 * client.h - requests to a node, over its Unix socket or its port. Each call blocks until the
 * answer is there.
 *
 * With several URLs, the client asks the first node that is healthy, and chooses again after a
 * failure. Requests about a lock or a message go to the node that has granted it, unless they have
 * a "lease_id". The client repeats a request by itself only if the node cannot have got it, or if a
 * repetition is harmless: see client_retry().
 *
 * A URL may lead to a proxy, behind which each request can reach another node. An error that the
 * proxy has made itself counts as a broken connection.
 */
#ifndef COORDFS_CTL_HTTP_CLIENT_H
#define COORDFS_CTL_HTTP_CLIENT_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/ranges.h"

/* How much longer than the requested waiting time an answer may take: a node without a cluster
 * refuses after its --timeo, 30 s by default. */
#define CLIENT_PATIENCE_MS 60000u
#define REPORT_MAX_MS 10000u /* arbitrary: a node answers reports from memory */
#define WAIT_MAX_MS ((struct quantity)RANGE_WAIT).max
#define ANSWER_UNKNOWN                                                                             \
	"the node's answer is not understood: use the same release of coordctl and coordd"

struct client;

/* `socket`: a path, or URLs with commas between them. A client must not be used in a child process
 * after fork(). */
struct client *client_new(const char *socket);
void client_free(struct client *c);
bool client_is_url(const char *text);

static inline void client_freep(struct client **c)
{
	client_free(*c);
}

/* Add a text to the body of a request, unless the text is NULL. Returns the body. */
cJSON *body_add(cJSON *body, const char *field, const char *text);
#define body_with(field, text) body_add(cJSON_CreateObject(), field, text)

struct answer {
	unsigned status; /* HTTP status */
	char *text;      /* owned */
	cJSON *json;     /* owned; NULL: the body is not JSON */
	uint64_t node;   /* that has answered a GET at a URL; 0: not known */
};

/* Has the node refused the request because too many others wait? */
bool answer_is_busy(const struct answer *a);
void answer_fini(struct answer *a);
/* An integer field of the answer with all its digits, which cJSON loses: it stores doubles. */
uint64_t answer_u64(const struct answer *a, const char *field);
/* The bytes of a text field, decoded in place. NULL: there is no such field. */
char *answer_bytes(const struct answer *a, const char *field, size_t *ret_len);
/* Is it a refusal with this "error"? */
bool answer_says(const struct answer *a, const char *error);
/* The error message in the answer, in the words of coordctl. Valid until the next call. */
const char *answer_message(const struct answer *a);

/* Send a POST with `body`, which is freed, or a GET if it is NULL. Returns 0, or
 * -ENOENT        there is no socket: the node has stopped, and has released its locks and messages
 * -ECONNREFUSED  nobody listens: the node has died
 * -ETIMEDOUT     no answer within `limit_ms` (0: no limit)
 * -EREMOTEIO     a proxy has got no answer
 * or another negative errno. At a URL, a read that does not wait is sent as by client_retry(). */
int client_ask(struct client *c, const char *path, cJSON *body, uint64_t limit_ms,
	struct answer *ret_answer);
/* The same for a GET. At a URL, the answer may take any time, unless it pauses for `silence_ms`. */
int client_get(struct client *c, const char *path, uint64_t silence_ms, struct answer *ret_answer);
/* Like client_ask() for a POST, but `limit_ms` does not run while coordd takes over behind the
 * socket. */
int client_ask_through_start(struct client *c, const char *path, cJSON *body, uint64_t limit_ms,
	struct answer *ret_answer);
/* Like client_ask(), for a request that is safe to repeat. `key` is its Idempotency-Key; NULL:
 * none. Within `limit_ms`, the request is repeated if its connection breaks. It is also repeated
 * after a 503, or if it takes long, provided that a node is healthy. */
int client_retry(struct client *c, const char *path, cJSON *body, const char *key,
	uint64_t limit_ms, struct answer *ret_answer);
/* How much of `wait_ms` one request may ask the node to wait. Proxies end longer requests. */
uint64_t client_slice(const struct client *c, uint64_t wait_ms);
/* `limit_ms` for a request that asks the node to wait for `wait_ms`. */
uint64_t client_limit(uint64_t wait_ms);

/* The socket or URL of the node that has granted a lock or message last, or else that was asked
 * last. After a grant to a "lease_id": all URLs. */
const char *client_node(const struct client *c);
/* Pause before a request is repeated that has ended with `rc` and `a`. If the cluster has been out
 * of reach for a while, says so on standard error, once for each outage. A request that waits for
 * longer than CLIENT_PATIENCE_MS does the same. */
void client_pause(struct client *c, int rc, const struct answer *a);
/* After a request has failed with `rc`: is the node away for no longer than a restart takes? */
bool client_may_be_restarting(struct client *c, int rc);

/* May the node have got the request for which client_ask() has just failed? */
bool client_unanswered(const struct client *c);
/* Had the answer begun to arrive when the last request failed? */
bool client_broke_off(const struct client *c);
/* Was the last request sent again because its connection broke? The node may have got both. */
bool client_repeated(const struct client *c);
/* Has the node accepted any request of this client? If so, it may be restarting, and waiting for it
 * makes sense. */
bool client_reached(const struct client *c);
/* Like client_ask(), but ends the process if there is no answer or its status is not 200. */
struct answer client_must(struct client *c, const char *path, cJSON *body);
/* The same for a report that lists something. It also ends if a client would list nothing only
 * because it has no state yet. */
struct answer client_report(struct client *c, const char *path);

/* Ends the process if the asked daemon is a client mount: for commands that need the secret or the
 * membership of this machine. */
void client_need_server(struct client *c);
bool client_is_at_client_mount(struct client *c);

/* Send a GET, as client_ask() does, and pass each piece of the answer to `piece` as it arrives, if
 * the status is 200. `piece` returns whether to continue; it is also called every second without
 * data while nothing arrives. */
int client_read(struct client *c, const char *path,
	bool (*piece)(void *arg, const char *data, size_t len), void *arg,
	struct answer *ret_refusal);

/* Becomes readable when the node closes the connection. -1: there is no connection. */
int client_fd(struct client *c);
/* Print what went wrong and what to do about it, and end the process. */
_Noreturn void client_fail(const struct client *c, int error);

#endif
