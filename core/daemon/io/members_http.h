/*
 * members_http.h - POST /members: membership changes by HTTP.
 */
#ifndef COORDFS_IO_MEMBERS_HTTP_H
#define COORDFS_IO_MEMBERS_HTTP_H

#include "core/daemon/io/peers/peers.h"
#include "core/node/node.h"

/* Answers the request exactly once, now or later. */
void members_http_request(
	struct node *n, struct http_request *r, const char *method, const void *body, size_t len);

/* Ask the node at `through` to add `addr` to the cluster, and never to promote it by itself if it
 * is to be a `learner`; blocks. Returns the new id and the servers, including this one as a
 * learner. */
int members_http_join(const char *through, const char *secret, const char *addr, bool learner,
	uint64_t *ret_id, struct raft_config *ret_servers, char *err, size_t err_size);

#endif
