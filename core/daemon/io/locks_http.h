/*
 * locks_http.h - POST /locks: forced release by HTTP.
 */
#ifndef COORDFS_IO_LOCKS_HTTP_H
#define COORDFS_IO_LOCKS_HTTP_H

#include "core/daemon/io/peers/peers.h"
#include "core/node/node.h"

/* Answers the request exactly once, now or later. */
void locks_http_request(
	struct node *n, struct http_request *r, const char *method, const void *body, size_t len);

#endif
