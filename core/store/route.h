/*
 * route.h - decides where the next bytes go.
 *
 * The store's client only reports facts: its state, and the answer to each put. Queues and values
 * ask here before a put, in each tick while it is under way, and when it has failed.
 */
#ifndef COORDFS_STORE_ROUTE_H
#define COORDFS_STORE_ROUTE_H

#include "core/base/env.h"

enum store_bytes_kind {
	BYTES_OF_PUSH,       /* the caller waits for the result */
	BYTES_OF_CHANGE,     /* of a value; the node has not made the change yet */
	BYTES_OF_WRITE_BACK, /* of a change that was made: programs may have read them */
	BYTES_OF_LAST_LINE,  /* of a closed file: its write has succeeded */
};

struct store_facts {
	enum store_bytes_kind kind;
	bool bulk;   /* there is a store, and the bytes belong there: see store_takes() */
	bool urgent; /* the node stops, or others can do nothing until the log has the bytes */
	enum store_state state;
	enum status failure; /* of the put of these bytes; ST_OK: none so far */
};

enum store_route {
	TO_STORE,
	TO_LOG,
	TO_NOWHERE_YET, /* the put stays with the store's client, until the store is back */
	TO_BE_REFUSED,
};

enum store_route store_route(const struct store_facts *f);

#endif
