/*
 * message.h - messages of queues: how requests name them, and how coordctl takes them.
 */
#ifndef COORDFS_CTL_MESSAGE_H
#define COORDFS_CTL_MESSAGE_H

#include "ctl/client.h"

#define MESSAGE_TTL_MS 10000u /* arbitrary; the node's own lease may be shorter */

struct message {
	char *data; /* owned */
	size_t len;
	char id[24];
	unsigned deliveries;
};

struct message_request {
	const char *queue;
	uint64_t timeout_ms; /* UINT64_MAX: no limit */
	uint64_t ttl_ms;
	bool for_job; /* the supervisor will hold the message: see run.h */
};

enum message_result {
	MESSAGE_TAKEN,
	MESSAGE_NONE,
	MESSAGE_DELAYED, /* none now, but one waits for its retry; only with `for_job` */
};

/* Wait for a message. While time is left, retry if the node is unavailable or the queue does not
 * exist yet. */
enum message_result message_pop(
	struct client *c, const struct message_request *request, struct message *ret_message);
/* Give the message back without counting a failure. If the node is not told, the message comes
 * again when its lease ends. */
void message_return(struct client *c, const char *queue, const struct message *m);
/* Does the node say that the queue has no message at all? */
bool message_none_left(struct client *c, const char *queue);

/* --- bodies of requests ---------------------------------------------------------------- */

cJSON *message_queue(const char *queue);
/* To push a message. `id` makes a repeated push harmless; NULL: none. */
cJSON *message_new(const char *queue, const char *data, size_t len, const char *id);
/* About a message that this process has in hand. */
cJSON *message_hold(const char *queue, const struct message *m);

/* Send the request; false: it was refused, or the node has not answered for some seconds. */
bool message_tell(struct client *c, const char *path, cJSON *body);

#endif
