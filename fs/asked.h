/*
 * asked.h - the requests that wait for an answer, as the kernel has sent them.
 *
 * Most requests are answered before the next one is read, and cost nothing here.
 */
#ifndef COORDFS_FS_ASKED_H
#define COORDFS_FS_ASKED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uthash.h>

struct fuse_buf;

struct asked {
	uint64_t unique;
	bool interrupted;
	uint64_t since_ms; /* clock_boot_ms() of its first delivery */
	UT_hash_handle hh; /* asked_list->waiting */
	size_t len;
	char request[];
};

struct fuse_in_header;

struct asked_list {
	struct asked *waiting; /* uthash by `unique`, oldest first; owned */
	uint64_t now;          /* the request that is being delivered; 0: none, or it is answered */
	const struct fuse_in_header *request; /* the same one; borrowed */
	uint64_t since_ms; /* of the same one, if a former process has read it; otherwise 0 */
};

/* Call these before and after a request is delivered. */
void asked_begin(struct asked_list *l, const struct fuse_buf *buf);
/* Returns the request that waits from now on, or is interrupted; NULL: none. */
const struct asked *asked_end(struct asked_list *l, const struct fuse_buf *buf);
/* Returns the request as the kernel has sent it; NULL: it is answered. */
const struct fuse_in_header *asked_request(struct asked_list *l, uint64_t unique);
/* The kernel is told the answer. */
void asked_answered(struct asked_list *l, uint64_t unique);
/* Adds a request that was delivered to the former process. `since_ms` 0: now. */
const struct asked *asked_add(struct asked_list *l, const void *request, size_t len,
	bool is_interrupted, uint64_t since_ms);
void asked_fini(struct asked_list *l);

#endif
