/*
 * caches.h - the interface of cached values for the other parts of the node.
 */
#ifndef COORDFS_CACHES_H
#define COORDFS_CACHES_H

#include "include/coordfs/cache.h"
#include "core/base/base.h"

void caches_init(struct node *n);
void caches_view_changed(struct node *n);
/* The session of another client has begun, was resumed, or has ended. */
void caches_client_changed(struct node *n, uint64_t node);
void caches_session_lost(struct node *n);
/* For watches: main memory has a change of any kind of name; or has applied this command. */
void caches_name_changed(struct node *n, const struct value *name, bool gone);
void caches_attr_set(struct node *n, const Wire__ValueSetAttr *w);
/* Main memory has a change of the value of this name. */
void caches_value_changed(struct node *n, const struct value *name);
void caches_announce(struct node *n, const struct value_change *change);
void caches_restored(struct node *n);
/* A value is about to lose its last name: tell the front-end, again later if its bytes must be
 * fetched first. */
void bytes_gone(struct node *n, const struct value *v);
/* The same for ephemeral values. */
void makers_value_gone(struct node *n, const struct value *v);
/* The node has a session again: give each maker with a lease one TTL of the node to renew it. */
void makers_session_live(struct node *n);
/* Any ephemeral value may have lost its maker: check all of them. */
void ephemeral_review(struct node *n);
/* A session has begun or ended, or a lease of the cluster has ended: check its ephemeral values. */
void ephemeral_session_changed(struct node *n, const struct session *s);
bool caches_have_makers(const struct node *n);
void caches_frame(struct node *n, uint64_t from, const Wire__Frame *f);
void caches_tick(struct node *n);
void caches_note_waits(const struct node *n, struct waits *w);
/* For what a request waits that needs the write-back of values. */
enum wait_kind caches_write_back_wait(const struct node *n);
/* May a mapping show bytes that another node has changed since? No lock is granted meanwhile. */
bool caches_have_lapsed_pages(const struct node *n);
/* Look again at the lines that operations wait for: the view is new, or this client may use more.
 */
void caches_retry_waits(struct node *n);
void caches_turn(struct node *n);
/* Is work of a new view left that caches_turn() does in slices? */
bool caches_want_turn(const struct node *n);
bool caches_answer(struct node *n); /* true: an operation was answered */
/* Refuse new operations, write everything back, and have the kernel drop its pages: other nodes may
 * write when the session has ended. */
void caches_shutdown(struct node *n);
bool caches_are_closed(const struct node *n);
/* Does main memory lack any change? */
bool caches_dirty(const struct node *n);
void caches_fini(struct node *n);

/* The number of the last change of a value that this node's front-ends have made; 0: none. */
uint64_t caches_last_change(const struct node *n);
/* Does main memory have all these changes up to that number? Lost ones count as written, after
 * node->write_lost() or the loss of the session. */
bool caches_have_written(struct node *n, uint64_t change);
/* Write them back now. Values that are held back stay so. */
void caches_hurry(struct node *n, uint64_t change);
/* Has this node lost a change that it made after it had applied the entry `index`? */
bool caches_have_lost_since(const struct node *n, uint64_t index);

/* Stands for the changes that were closed at some moment: see core_cache_close(). */
struct cache_mark {
	uint64_t change; /* caches_last_change(); 0: main memory has them all */
	uint64_t n_lost;
};

struct cache_mark caches_mark(struct node *n);
/*
 * Write these changes back now. Call this in a live session, and again in each turn while it says
 * ST_WAITING.
 *
 * ST_OK        a command that is submitted now takes effect only if they have
 * ST_LOST      a closed change was lost since the mark
 */
enum status caches_send(struct node *n, struct cache_mark mark);

/* Requests for a line have long been waiting for a node that does not give it back. */
struct cache_stall {
	uint64_t node; /* 0: the entry is free */
	uint64_t line;
	uint64_t waited_ms;
	uint64_t heard_ms; /* when the line's home said so */
};

#define CACHE_STALLS_MAX 16u /* nodes; arbitrary */

/* Copy the stalls that last, one for each node. Returns their number. */
size_t caches_stalls(const struct node *n, struct cache_stall ret_stalls[CACHE_STALLS_MAX]);

/* Another process takes over (core/node/takeover.c): as in locks/locks.h. */
void caches_drain(struct node *n);
const char *caches_drain_obstacle(const struct node *n, bool stopped);
/* The kernel has pages of the predecessor, until core_cache_emptied(). */
void caches_inherit_pages(struct node *n);
/* May the kernel still show values that a predecessor gave it? Then nobody may change them. */
bool caches_have_old_pages(const struct node *n);
void caches_inherit_loss(struct node *n, const Wire__SavedLoss *w);
void makers_inherit(struct node *n, const Wire__SavedMaker *w);

/* The store has a thing, or has no room for it. false: it belongs to no image. */
bool images_stored(struct node *n, const struct stored_thing *thing, enum status st);
/* Does a command that is not submitted yet rely on this thing in the store? */
bool images_store(const struct node *n, const struct stored_thing *thing);
/* The same two for the staged values of commits. */
bool commits_stored(struct node *n, const struct stored_thing *thing, enum status st);
bool commits_store(const struct node *n, const struct stored_thing *thing);

#endif
