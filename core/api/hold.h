/*
 * hold.h - what a client of the API holds or waits for: locks.c, and for counting locks places.c.
 */
#ifndef COORDFS_API_HOLD_H
#define COORDFS_API_HOLD_H

#include <uthash.h>

#include "core/api/internal.h"

struct choice;

struct hold {
	struct api *api;           /* borrowed */
	struct api_client *client; /* borrowed */
	uint64_t owner;
	uint64_t token; /* 0: still waiting */
	bool shared;
	struct choice *of;            /* borrowed: waits for this place or another; else NULL */
	bool overdue;                 /* the wait has timed out */
	struct core_op *op;           /* borrowed from the core; NULL: not waiting */
	struct http_request *request; /* waits for the lock; NULL: no client does */
	struct due limit;             /* timeout of the wait */
	UT_hash_handle hh;            /* client->holds, by name */
	uint8_t name_len;
	char name[CORE_NAME_MAX];
};

struct api_client {
	struct api *api;      /* borrowed */
	struct hold *holds;   /* owned; uthash, in order of the requests */
	struct api_user user; /* of the last acquire */
	uint64_t ttl_ms;
	struct due lease;
	UT_hash_handle hh; /* api->clients, by id */
	size_t id_len;
	char id[];
};

struct acquire {
	struct core_name lock;
	struct core_name client;
	bool shared;
	unsigned max; /* places of a counting lock; 0: it is none */
	uint64_t timeout_ms;
	uint64_t ttl_ms;
};

/* `c`: NULL, or a client. NULL: it has none. */
struct hold *hold_find(const struct api_client *c, struct core_name lock);
/* Finds the client's hold, or makes one. */
struct hold *hold_get(struct api *a, struct core_name client, struct core_name lock);
/* Frees the client with its last hold. */
void hold_free(struct hold *h);
/* May others use this lock? Refuses the request if it returns false. */
bool hold_may(struct api *a, struct http_request *r, struct core_name lock);
/* The client has asked for this: note its rights and its time to live, and renew its lease. */
void hold_begin(struct hold *h, const struct http_request *r, const struct acquire *want);
/* Ask the core for the lock. The caller has set what waits for it. */
void hold_ask(struct hold *h, const struct http_request *r, const struct acquire *want);
/* The core has granted the lock: renews the client's lease. */
void hold_granted(struct hold *h, uint64_t token);
/* Ask the core whether the lock is still held: the session may have been lost, or the lock forcibly
 * released. */
bool hold_is_held(struct hold *h);
void hold_answer(struct http_request *r, const struct hold *h, bool place);
void api_answer_not_granted(struct http_request *r);
struct core_name hold_name(const struct hold *h);

/* --- counting locks (places.c) ------------------------------------------------------------ */

#define PLACES_MAX 64u /* arbitrary: a client that waits has as many claims */

/* `c`: NULL, or the client that asks. */
void places_acquire(struct api *a, struct http_request *r, const struct api_client *c,
	const struct acquire *want);
/* The place that the client has or waits for; NULL: none. */
struct hold *places_held(const struct api_client *c, struct core_name lock, unsigned max);
/* The core has answered a hold with `of`. */
void places_told(struct hold *h, enum status st, uint64_t token);

#endif
