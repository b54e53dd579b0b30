/*
 * client.h - requests to a node, over its Unix socket or its port. Each call blocks until the
 * answer is there.
 *
 * Of several endpoints (endpoints.h), the client asks the first that is healthy, and chooses again
 * after a failure. Requests about a lock or a message go to the node that has granted it, unless
 * they have a "lease_id". retry.h decides whether a request is repeated.
 *
 * A URL may lead to a proxy, behind which each request can reach another node. An answer that the
 * proxy has made itself counts as a broken connection.
 */
#ifndef COORDFS_CTL_HTTP_CLIENT_H
#define COORDFS_CTL_HTTP_CLIENT_H

#include "ctl/http/answer.h"
#include "include/coordfs/ranges.h"

/* For an answer after the time of -w: a node needs a moment to say that the wait is over. */
#define CLIENT_GRACE_MS 3000u
#define REPORT_MAX_MS 10000u           /* arbitrary: a node answers reports from memory */
#define CLIENT_LARGE_BYTES (16u << 10) /* more may take long to reach a URL; arbitrary */
#define WAIT_MAX_MS ((struct quantity)RANGE_WAIT).max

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

/* Send a request, and repeat it as its class and its deadline allow. The caller finishes the
 * answer. */
struct answer client_call(struct client *c, const struct call *call);
/* The same, with the fields of a struct call: path, body, and others by name. */
#define CALL(c, ...) client_call(c, &(struct call){__VA_ARGS__})
/* The time that is `ms` from now. CALL_NEVER stays. */
uint64_t call_in(uint64_t ms);
/* Put all later calls under the time of -w: from `end_ms` on, they fail when there has been no
 * answer for CLIENT_GRACE_MS. CALL_NEVER lifts that. */
void client_end_at(struct client *c, uint64_t end_ms);
/* The same for a -w that begins now. 0 asks for one full try, as -n does, and sets no limit. */
void client_end_after(struct client *c, uint64_t timeout_ms);

/* The socket or URL of the node that has granted a lock or message last, or else that was asked
 * last. After a grant to a "lease_id": all URLs. */
const char *client_node(const struct client *c);
/* Send all later requests to the endpoint that has answered this process last. */
void client_stay(struct client *c);
/* Pause before a new request takes the place of one that has ended with `a`. If the cluster has
 * been out of reach for a while, says so on standard error, once for each outage, as a call does.
 */
void client_pause(struct client *c, const struct answer *a);
/* Is a new request worth it, after one that is not answered? It is until `until_ms`, within the
 * time of -w, if a node has ever been reached. */
bool client_may_go_on(const struct client *c, uint64_t until_ms);

/* If the answer has no status, print what went wrong and what to do, and end the process. */
void client_need_status(const struct client *c, const struct answer *a);
/* The bytes of a text field, decoded in place. NULL: there is no such field. Ends the process if
 * they cannot be decoded. */
char *answer_bytes(const struct answer *a, const char *field, size_t *ret_len);
/* Get a report, or send `body`. Ends the process unless the status is 200. */
struct answer client_must(struct client *c, const char *path, cJSON *body);
/* lists.c: the same for a report that lists something from the node's memory. Warns if that may be
 * old, and ends the process if the node would list nothing only because it has no state yet. */
struct answer client_report(struct client *c, const char *path);
/* lists.c: warns on standard error, once, if the node with this /raft/status has not caught up. */
void client_warn_if_behind(const cJSON *raft);
/* lists.c: ends the process if that is a client that has not reached a server yet. */
void client_need_members(const cJSON *raft);

/* Ends the process if the asked daemon is a client mount: for commands that need the secret or the
 * membership of this machine. */
void client_need_server(struct client *c);
bool client_is_at_client_mount(struct client *c);

/* Becomes readable when the node closes the connection. -1: there is no connection. */
int client_fd(struct client *c);

#endif
