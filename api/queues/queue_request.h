/*
 * queue_request.h - a request about one queue, which begins when this node knows what all nodes
 * knew when the request came. So it finds a queue that was just made, and a message that was just
 * pushed.
 */
#ifndef COORDFS_API_QUEUES_QUEUE_REQUEST_H
#define COORDFS_API_QUEUES_QUEUE_REQUEST_H

#include "api/internal.h"

/* The first member of a struct that has the rest of the request. */
struct queue_request {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_name name;        /* borrowed from the request */
	uint32_t rights;              /* that the mode of the queue must give */
	void (*begin)(struct queue_request *e, const struct core_queue_info *info);
	struct core_author author; /* `begin` is called within its CORE_ACT_AS() */
	uint64_t queue;
	uint64_t began_ms; /* uv_now() */
	/* What is under way, or NULL. It is given up when the request ends. */
	struct core_queue_op *op;
	struct core_count *count;
	struct core_look *look;
	struct core_purge *purge;
	struct due due;
	struct core_watch watch;
	core_look_fn *looked; /* these three: queue_request_look() */
	enum status look_status;
	struct pace_job reading;
	struct json json; /* owned: an answer that is not complete yet */
};

/* Takes a copy of the `size` bytes of the struct that begins with `wanted`. */
void queue_request_begin(const struct queue_request *wanted, size_t size);
/* Set `look`. A page may be large, so `done`, which gets `e`, is paced. */
void queue_request_look(
	struct queue_request *e, const struct core_listing *listing, core_look_fn *done);
/* The queue's owner has failed a request that only reads. After ST_TIMEOUT, begin again until
 * `timeo` is over, because the queue may get another owner. Otherwise refuse the request. */
void queue_request_retry(struct queue_request *e, enum status st);
/* For a request that waits: call this before each look at the queue. A change then makes `due` ring
 * soon. */
void queue_request_watch(struct queue_request *e);
/* The time until the next look, unless the queue changes before. `end_ms`: of uv_now(). */
uint64_t queue_request_rest_ms(const struct queue_request *e, uint64_t end_ms);
bool queue_request_is_renamed(const struct queue_request *e);
/* These three end the request; for the first, the caller has answered it. */
void queue_request_free(struct queue_request *e);
void queue_request_answer(struct queue_request *e, struct json *j);
void queue_request_refuse(struct queue_request *e, enum status st);

#endif
