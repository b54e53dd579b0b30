/*
 * message.h - messages of queues: how requests name them, and how coordctl takes them.
 */
#ifndef COORDFS_CTL_QUEUES_MESSAGE_H
#define COORDFS_CTL_QUEUES_MESSAGE_H

#include <sys/types.h>

#include "include/coordfs/queue.h"
#include "ctl/http/client.h"

#define MESSAGE_END_MAX_MS 5000u /* for the answer to a request that ends a delivery */

struct message {
	char *data; /* owned */
	size_t len;
	char queue[CORE_NAME_MAX + sizeof CORE_QUEUE_DEAD]; /* that it is from */
	char id[24];
	unsigned deliveries;
	uint64_t held_at; /* the node that has the delivery; 0: it has not said */
};

struct message_request {
	const char *queue;   /* or several, the most urgent one first, with slashes between them */
	uint64_t timeout_ms; /* UINT64_MAX: no limit */
	uint64_t ttl_ms;
	const char *command; /* of a job, for which the supervisor will hold the message; or NULL */
	bool quiet;          /* another worker of the pool says that the queue is missing */
};

enum message_result {
	MESSAGE_TAKEN,
	MESSAGE_NONE,
	MESSAGE_DELAYED, /* none now, but one waits for its retry; only for a job */
};

/* Wait for a message. While time is left, retry if the node is unavailable or the queue does not
 * exist yet. */
enum message_result message_pop(
	struct client *c, const struct message_request *request, struct message *ret_message);
/* Give the message back without counting a failure. If the node is not told, the message comes
 * again when its lease ends. */
void message_return(struct client *c, const struct message *m);
/* Does the node say that this queue has no message at all? */
bool message_none_left(struct client *c, const char *queue);

/* --- bodies of requests ---------------------------------------------------------------- */

#define message_queue(queue) body_with("queue_name", queue)
/* About a message that this process has in hand. */
cJSON *message_hold(const struct message *m);
/* Say which process and command the worker is, for reports. */
void message_add_worker(cJSON *body, pid_t pid, const char *command);
void message_add_seconds(cJSON *body, const char *field, uint64_t ms);

/* End the process unless the word is the id of a message. */
void message_check_id(const char *word);

/* End the process unless the request about this queue has got the status 200. */
void message_expect_done(struct client *c, int rc, const struct answer *a, const char *queue);
/* Send such a request, and expect that. */
struct answer message_ask(struct client *c, const char *path, cJSON *body, const char *queue);
/* Send the request; false: it was refused, or the node has not answered for some seconds. */
bool message_tell(struct client *c, const char *path, cJSON *body);
/* Tell the node that this worker takes nothing from the queue now, but will again. */
void message_attend(struct client *c, const char *queue);

#endif
