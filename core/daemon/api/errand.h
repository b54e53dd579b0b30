/*
 * errand.h - a request about one queue, which begins when this node knows what all nodes knew when
 * the request came. So it finds a queue that was just made, and a message that was just pushed.
 */
#ifndef COORDFS_API_ERRAND_H
#define COORDFS_API_ERRAND_H

#include "core/daemon/api/internal.h"

/* The first member of a struct that has the rest of the request. */
struct errand {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_name name;        /* borrowed from the request */
	uint32_t rights;              /* that the mode of the queue must give */
	void (*begin)(struct errand *e, const struct core_queue_info *info);
	uint64_t queue;
	/* What is under way, or NULL. It is given up when the errand ends. */
	struct core_queue_op *op;
	struct core_count *count;
	struct core_look *look;
	struct core_purge *purge;
	struct due due;
};

/* Takes a copy of the `size` bytes of the struct that begins with `wanted`. */
void errand_begin(const struct errand *wanted, size_t size);
/* These two end the errand. */
void errand_answer(struct errand *e, struct json *j);
void errand_refuse(struct errand *e, enum status st);

#endif
