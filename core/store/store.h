/*
 * store.h - bytes that are neither in the log nor in the memory of each node.
 *
 * Where the env has a store, the bytes of pushes to queues and of writes to values are put there
 * first. When they are durable, the log gets a reference to them (core/state/stored.h,
 * docs/internals/decisions/0016). So the log decides what exists; the store only keeps bytes.
 *
 * A thing in the store has a name that is never used again: the cluster, the incarnation of the
 * session under which it was put, and a number. The parts of a thing are dropped as they leave the
 * state: by the member of that session, or by the leader if the session has ended or is a client's.
 */
#ifndef COORDFS_STORE_H
#define COORDFS_STORE_H

#include <uthash.h>

#include "include/coordfs/queue.h"
#include "core/base/base.h"

/* The callback may take *bytes, which are freed otherwise. NULL: the store does not have them. */
typedef void store_fetched_fn(void *arg, uint8_t **bytes);
/* The result of a put: as in struct env, or on a client ST_STALE: put the bytes again. */
typedef void store_put_fn(struct node *n, const struct stored_thing *thing, enum status st);
/* May a command that this node has not applied yet refer to the thing? */
typedef bool store_is_coming_fn(const struct node *n, const struct stored_thing *thing);

/* The bytes of a removed value are kept for so long: by then, every node has applied the removal,
 * and nodes that have the value open have fetched them (cache/bytes.c). Arbitrary. */
#define STORE_LATE_DROP_MS 3000
/* Fetches that a client has sent to its server at a time. */
#define STORE_REMOTE_FETCHES_MAX 512u

/* A piece of a value, as a client asks its server for it. */
struct value_piece {
	uint64_t file;
	uint64_t version; /* 0: the value was removed */
	uint32_t number;
};

struct store_fetch {
	uint64_t request;
	size_t len;         /* of the result; a shorter answer counts as missing */
	struct stored what; /* or, if that is not stored, `piece` */
	struct value_piece piece;
	uint64_t queue, id; /* of the message that has `what`, for a client's server */
	bool sent;          /* by a client, on its present link */
	store_fetched_fn *done;
	void *arg;
	UT_hash_handle hh; /* store->fetches */
};

void store_init(struct node *n);
/* Can this node put bytes into a store? A client does so through its server. */
bool store_exists(const struct node *n);
enum store_state store_state(const struct node *n);
/* Do new bytes go to a store whose replica has been slow lately? */
bool store_lags(const struct node *n);
/* Does a value of `size` bytes belong into the store? Records of periodic jobs never do: they
 * decide whether a job runs. `v` may be NULL. */
bool store_takes_value(const struct node *n, const struct value *v, uint64_t size);
/* Is there a store, and are these bytes worth the way to it? */
bool store_takes(const struct node *n, size_t messages, size_t bytes);
/* Put the parts, which are copied, under the live session. node_store_put_done() follows. */
struct stored_thing store_put(struct node *n, const struct core_bytes *parts, size_t count);
/* The same on a member, under a name that a client has chosen. */
void store_put_as(struct node *n, const struct stored_thing *thing, const struct core_bytes *parts,
	size_t count);
/* Drop a thing that the state does not refer to, and never will. This also ends its put. */
void store_drop_thing(struct node *n, const struct stored_thing *thing);
/* NULL: this node has no store. */
struct store_fetch *store_fetch(
	struct node *n, const struct stored *what, size_t len, store_fetched_fn *done, void *arg);
/* On a client, whose server has the bytes of all values. */
struct store_fetch *store_fetch_piece(struct node *n, const struct value_piece *piece, size_t len,
	store_fetched_fn *done, void *arg);
/* All fetches that are under way: a uthash. */
const struct store_fetch *store_fetches(const struct node *n);
/* End the fetch. Its callback is not called any more. */
void store_fetch_forget(struct node *n, struct store_fetch *f);
void store_got(struct node *n, uint64_t request, const void *data, size_t len);
/* Is this the node that drops the thing when the state does not need it any more? */
bool store_is_ours(const struct node *n, const struct stored_thing *thing);
void store_event(struct node *n, const struct queue_event *e);
/* The state tells what became of a stored part of a value. */
void store_value_event(struct node *n, const struct stored *what, enum stored_event event);
/* Whether any member reports `store_unreplicated`. That member may know of a replica which joined
 * and was promoted while this node was down. */
void store_hear_unreplicated(struct node *n, bool reported);
/* The bytes that belong in the store and are in this node's state, as last counted. */
uint64_t store_bypassed_bytes(const struct node *n);
void store_tick(struct node *n);
void store_fini(struct node *n);

/* check.c: whether the store has all that the state refers to. */
void store_check_soon(struct node *n);
/* The store has another master, or one has restarted. */
void store_changed(struct node *n);
void store_checked(struct node *n, uint64_t request, bool found);
/* A read has failed, because the store lacks bytes that the state refers to. */
void store_note_missing(struct node *n);

/* remote.c: a client's fetches. */
void store_remote_turn(struct node *n);
/* The client has a new link. */
void store_remote_restart(struct node *n);
void store_remote_fetched(struct node *n, const Wire__Fetched *w);
struct stored stored_from_wire(const Wire__StoredBytes *w);
void stored_to_wire(const struct stored *what, size_t len, Wire__StoredBytes *ret_wire);

/* upload.c: a client's puts. */
void upload_take_view(struct node *n, const Wire__ServerView *w);
void upload_turn(struct node *n);
void upload_answered(struct node *n, const Wire__Uploaded *w, store_put_fn *done);
void upload_link_ended(struct node *n);
/* Do this client's uploads go on, at the pace of a slow replica? */
bool upload_is_paced(const struct node *n);
/* End the uploads of a former link, and those that the present server does not take. */
void upload_fail_stranded(struct node *n, store_put_fn *done);
/* The number up to which no upload of the live session is still to be referred to. */
uint64_t upload_settled(struct node *n, store_is_coming_fn *is_coming);

/* Things may have been left in the store: begin a sweep before long. */
void sweep_soon(struct node *n);
/* Give up the sweep that is under way, as its marks do not hold any more. */
void sweep_stop(struct node *n);
/* The store has these things, and `more`. */
void sweep_listed(struct node *n, const struct stored_thing *things, size_t count, bool more,
	store_is_coming_fn *is_coming);

#endif
