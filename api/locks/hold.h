/*
 * hold.h - what a client of the API holds or waits for: locks.c, places.c for counting locks, and
 * orphans.c for locks from the predecessor.
 */
#ifndef COORDFS_API_LOCKS_HOLD_H
#define COORDFS_API_LOCKS_HOLD_H

#include <uthash.h>

#include "api/internal.h"
#include "api/locks/leases.h"

struct choice;

struct hold {
	struct api *api;           /* borrowed */
	struct api_client *client; /* borrowed */
	uint64_t owner;
	uint64_t token; /* 0: still waiting */
	bool shared;
	bool notice;        /* the client wants notice before it loses the lock */
	bool revoked;       /* it has got that, because of a forced release: see `limit` */
	bool recorded;      /* in api->leases */
	bool reported;      /* to api_options.lock_client */
	bool is_new;        /* the client certainly did not hold the lock when it asked */
	struct choice *of;  /* borrowed: waits for this place or another; else NULL */
	bool overdue;       /* the wait has timed out */
	struct core_op *op; /* borrowed from the core; NULL: not waiting */
	struct http_request *request; /* waits for the lock; NULL: no client does */
	struct due limit;             /* timeout of the wait, or end of the notice */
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

/* Of one client or lease. A renewal lists all of them, and they end in one step. Arbitrary. */
#define HOLDER_LOCKS_MAX 65536u

/* Refuse a further lock of a client or lease that has so many. */
void hold_refuse_too_many(struct http_request *r);

struct acquire {
	struct core_name lock;
	struct core_name client;
	struct core_name message;
	bool shared;
	bool notice;
	unsigned max; /* places of a counting lock; 0: it is none */
	uint64_t timeout_ms;
	uint64_t ttl_ms;
};

/* NULL: the client holds nothing, and waits for nothing. */
struct api_client *client_find(struct api *a, struct core_name id);
/* Set the client's user, and its time to live unless `ttl_ms` is 0, and renew its lease. */
void client_set(struct api_client *c, struct api_user user, uint64_t ttl_ms);

/* The owner by which the core knows the client's lock: a hash, so it stays after a restart. */
uint64_t hold_owner(struct core_name client, struct core_name lock);
/* The verb that an owner needs for what it holds now. */
enum verb hold_verb(const struct api *a, uint64_t owner);
/* Store the beginning of the client's name, as the log keeps it. */
void hold_name_task(struct core_task *task, struct core_name client);
/* `c`: NULL, or a client. NULL: it has none. */
struct hold *hold_find(const struct api_client *c, struct core_name lock);
/* Finds the client's hold, or makes one. */
struct hold *hold_get(struct api *a, struct core_name client, struct core_name lock);
/* Frees the client with its last hold. */
void hold_free(struct hold *h);
/* Release the lock, and free the hold. */
void hold_release(struct hold *h);
/* Note for the next process that the client holds the lock. */
void hold_record(struct hold *h);
/* The client has asked for this: note its rights and its time to live, and renew its lease. */
void hold_begin(struct hold *h, const struct http_request *r, const struct acquire *want);
/* Ask the core for the lock. The caller has set what waits for it. */
void hold_ask(struct hold *h, const struct http_request *r, const struct acquire *want);
/* The core has granted the lock: renews the client's lease. false: the client cannot take the lock,
 * and `r` was refused; call hold_release(). */
bool hold_granted(struct hold *h, struct http_request *r, uint64_t token);
/* Ask the core whether the lock is still held: the session may have been lost, or the lock forcibly
 * released. */
bool hold_is_held(struct hold *h);
void hold_answer(struct http_request *r, struct hold *h, bool place);
struct core_name hold_name(const struct hold *h);

/* --- requests (lock_request.c) ------------------------------------------------------------ */

#define HOLD_TO_LOCK 06 /* flock(2) takes a file that is open for reading or for writing */
/* Does the mode of the lock give one of these rights? Refuses the request if it returns false. */
bool hold_may(struct api *a, struct http_request *r, struct core_name lock, uint32_t rights);
/* These two read the fields of a request, and refuse it if they return false. */
bool hold_read_max(struct http_request *r, const struct fields *f, struct acquire *want);
bool hold_read_acquire(
	struct api *a, struct http_request *r, const struct fields *f, struct acquire *ret_want);
/* Write "token" and "token_string". */
void hold_json_token(struct json *j, uint64_t token);
/* hold_may() for each place. */
bool places_may(struct api *a, struct http_request *r, const struct acquire *want);

struct place {
	char name[CORE_NAME_MAX + 16];
};

/* The name of a place of a counting lock, which `p` then has. */
struct core_name place_name(struct place *p, struct core_name lock, unsigned number);

/* --- locks from the predecessor (orphans.c) ----------------------------------------------- */

/* Collect them, once, as soon as there is a session. */
void orphans_adopt(struct api *a);
/* May `user` speak for this client, as far as its orphans are concerned? */
bool orphans_allow(
	struct api *a, struct core_name client, struct api_user user, const struct rights *rights);
/* Return the client's orphaned locks to it. */
void orphans_claim(struct api *a, struct core_name client);
/* Has the predecessor left an unanswered request of this owner? */
bool orphans_have_wait(struct api *a, struct core_name client, uint64_t owner);
/* The same, and the caller is responsible for its claim from now on. */
bool orphans_take_wait(struct api *a, struct core_name client, uint64_t owner);
/* As api_locks_delay_stop(). `promised`: a lease has not ended yet. */
bool orphans_delay_stop(const struct api *a, bool promised);
void orphans_review(struct api *a);
void orphans_close(struct api *a);

/* --- counting locks (places.c) ------------------------------------------------------------ */

/* `c`: NULL, or the client that asks. */
void places_acquire(struct api *a, struct http_request *r, const struct api_client *c,
	const struct acquire *want);
/* The place that the client has or waits for; NULL: none. */
struct hold *places_held(const struct api_client *c, struct core_name lock, unsigned max);
/* The core has answered a hold with `of`. */
void places_told(struct hold *h, enum status st, uint64_t token);

#endif
