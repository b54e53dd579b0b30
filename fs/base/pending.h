/*
 * pending.h - the requests that wait for an answer, as the kernel has sent them.
 *
 * Most requests are answered before the next one is read, and cost nothing here.
 */
#ifndef COORDFS_FS_BASE_PENDING_H
#define COORDFS_FS_BASE_PENDING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uthash.h>

struct fuse_buf;

struct pending_request {
	uint64_t unique;
	bool interrupted;
	uint64_t since_ms; /* clock_boot_ms() of its first delivery */
	UT_hash_handle hh; /* pending_requests->waiting */
	size_t len;
	char request[];
};

struct fuse_in_header;

struct pending_requests {
	struct pending_request *waiting; /* uthash by `unique`, oldest first; owned */
	uint64_t now; /* the request that is being delivered; 0: none, or it is answered */
	const struct fuse_in_header *request; /* the same one; borrowed */
	uint64_t since_ms; /* of the same one, if the predecessor has read it; otherwise 0 */
	/* A copy of that request: libfuse removes FATTR_FH from the original. */
	_Alignas(8) char setattr[256];
};

/* Call these before and after a request is delivered. */
void pending_begin(struct pending_requests *l, const struct fuse_buf *buf);
/* Returns the request that waits from now on, or is interrupted; NULL: none. */
const struct pending_request *pending_end(struct pending_requests *l, const struct fuse_buf *buf);
/* Returns the request as the kernel has sent it; NULL: it is answered. */
const struct fuse_in_header *pending_header(struct pending_requests *l, uint64_t unique);
/* Marks the request that this INTERRUPT names, and returns it; NULL: it is answered. */
const struct pending_request *pending_interrupt(
	struct pending_requests *l, const struct fuse_in_header *header);
/* The kernel has the answer. */
void pending_answered(struct pending_requests *l, uint64_t unique);
/* Adds a request that was delivered to the predecessor. `since_ms` 0: now. */
const struct pending_request *pending_add(struct pending_requests *l, const void *request,
	size_t len, bool is_interrupted, uint64_t since_ms);
void pending_fini(struct pending_requests *l);

#endif
