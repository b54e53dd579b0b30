/*
 * locks_http.h - forced release by HTTP: POST /locks on the node's port, /lock/break in the API.
 */
#ifndef COORDFS_DAEMON_NET_LOCKS_HTTP_H
#define COORDFS_DAEMON_NET_LOCKS_HTTP_H

#include "include/coordfs/author.h"
#include "include/coordfs/due.h"
#include "api/httpd/httpd.h"
#include "core/node/node.h"

/* What differs between the two ports. The pointers must outlive the port's requests. */
struct locks_port {
	struct core *core;
	struct dues *dues;
	void (*begin)(void *ctx); /* called before each input: updates the core's time */
	void *ctx;
	void (*answer)(struct http_request *r, enum status st); /* ST_DENIED: nobody holds it */
};

/* Takes the lock from its holders with tokens `up_to` (0: from all), after the notice that they
 * have asked for. Calls `answer` once, unless the client disconnects. `port`, `name` and `author`
 * are copied. */
void locks_http_break(const struct locks_port *port, struct http_request *r, struct core_name name,
	uint64_t up_to, uint32_t uid, const struct core_author *author);
/* The same for a request on the node's port. */
void locks_http_request(struct node *n, struct dues *dues, void (*begin)(void *ctx), void *ctx,
	struct http_request *r);

#endif
