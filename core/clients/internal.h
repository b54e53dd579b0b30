/*
 * internal.h - the structs of a server's part in client mounts, and what its files call.
 *
 *   link.c     links of this server's clients, and which frames they may send
 *   frames.c   what a client's token must allow for each frame
 *   routes.c   which server has which client; forwards frames
 *   join.c     a thin snapshot for each new link, or what its client has missed
 *   feed.c     what follows the snapshot, in batches
 *   history.c  the latest records of the feed
 *   fetch.c    bytes of values, and of messages in the store
 *   uploads.c  puts the bytes of clients into the store
 *   health_relay.c  the problems of the members
 *
 *   NEW --hello--> WAITS --snapshot begun--> LOADS --all of it sent--> FED
 *                    ^                         |                        |
 *                    +------- this server has installed a snapshot -----+
 *
 * A link goes from WAITS straight to FED if the history has all that its client lacks. Any state
 * leads to CLOSED. A turn costs nothing for a link that gets nothing in it.
 */
#ifndef COORDFS_CLIENTS_INTERNAL_H
#define COORDFS_CLIENTS_INTERNAL_H

#include <uthash.h>
#include <utlist.h>

#include "core/clients/clients.h"
#include "core/state/access.h"
#include "core/state/thin.h"

/* Snapshots and feeds wait while a link has so much to send. */
#define LINK_WINDOW_BYTES (1u << 20)
/* Links that load a snapshot share this window, but each may have one piece. Arbitrary. */
#define JOIN_WINDOW_BYTES (16u << 20)
/* An entry may concern thousands of clients, and heartbeats must not wait for all. Arbitrary. */
#define FEED_BATCHES_PER_TURN 32u
/* Of a snapshot or a batch in one frame. Arbitrary. */
#define LINK_PIECE_BYTES (64u << 10)

enum link_state {
	LINK_NEW,
	LINK_WAITS,
	LINK_LOADS, /* the batch collects what follows the snapshot */
	LINK_FED,
	LINK_CLOSED, /* env->client_close() was called */
};

struct client_link {
	uint64_t client;
	uint64_t token;
	uint64_t limited_by; /* the token, if it has limits; else 0 */
	enum link_state state;
	uint64_t stamp;
	uint64_t had_index;       /* WAITS: as in ClientHello */
	uint64_t had_incarnation; /* likewise */
	bool resumes;             /* the next batch is the first, and no snapshot came before it */

	uint64_t question;              /* WAITS: from node->ask_commit(); 0: not asked yet */
	uint64_t asked_in;              /* the incarnation of this server that has asked */
	uint64_t committed;             /* the answer; 0: none yet */
	struct thin_snapshot *snapshot; /* LOADS: a reference */
	size_t sent;                    /* of the snapshot */

	struct wire_buf batch;     /* records that were not sent yet */
	size_t shared_at;          /* `batch` goes on at this offset of clients->shared */
	bool has_news;             /* `batch` must not wait for the next keep-alive */
	uint64_t index;            /* of the client's state, when it has all that was sent */
	struct thin_totals totals; /* of this server at that index */
	uint64_t wanted;           /* send the batch as soon as this server has applied this */
	bool waits_for_room;       /* the client's last command found a queue full */
	uint64_t active_ms;        /* of the client's last frame that was no keep-alive */
	uint64_t fed_ms;

	uint64_t health_serial; /* of the last Health frame that was passed on or skipped */
	uint64_t health_ms;     /* when one was last passed on */

	struct wire_buf keep_alive; /* a packed Routed that waits for the tick; or empty */
	struct link_fetch *fetches; /* utlist; owned: those that wait for the store or a repair */
	size_t n_fetches;
	struct link_upload *uploads; /* utlist; borrowed from clients->uploads */
	size_t n_uploads;
	size_t upload_bytes;

	struct client_link *join_prev, *join_next; /* clients->joining: WAITS, LOADS */
	struct client_link *want_prev, *want_next; /* clients->wanting: `wanted` is ahead */
	UT_hash_handle hh;                         /* clients->links */
};

struct history {
	bool begun;
	uint64_t since; /* the buffers have the records of all later entries */
	struct wire_buf older;
	uint64_t older_last; /* index of its last record */
	struct wire_buf newer;
	uint64_t until_ms;
};

/* The facts of a ServerView about the store that can change. */
struct store_view {
	bool stores;
	bool lacks_store;
	enum store_state state;
	bool lags;
};

struct clients {
	struct client_link *links; /* uthash; owned */
	struct client_link *joining;
	struct client_link *wanting;
	size_t n_waiting_for_room;
	uint64_t leader; /* as the clients were told */
	uint64_t term;
	bool members_changed;
	struct store_view store; /* as the clients were told */

	struct route *routes; /* uthash; owned */
	uint64_t announced_ms;

	struct member_health *health; /* uthash; owned */
	uint64_t health_serial;

	struct state_snapshot *taking;  /* owned; NULL: no thin snapshot is being taken */
	struct thin_snapshot *snapshot; /* a reference: the bytes of `taking` so far */

	struct changed_queue *changed; /* uthash; owned: queues whose counts have changed */
	struct changed_queue *latest;  /* utlist: the same, the last change first */
	struct wire_buf record;        /* scratch */
	struct wire_buf shared;        /* the latest records that are the same for all links */
	uint64_t news_index; /* of the last record for all that must not wait for a keep-alive */
	bool more_batches;   /* the last turn has left some that are due */
	struct history history;

	struct gone_value *gone; /* uthash, oldest first; owned */

	struct link_upload *uploads; /* uthash, oldest first; owned */
	size_t putting_bytes;
};

/* link.c */
struct client_link *link_find(const struct node *n, uint64_t client);
void link_send(struct node *n, const struct client_link *l, const Wire__Frame *frame);
bool link_has_room(const struct node *n, const struct client_link *l);
/* Cut the client off. The link stays, as CLOSED, until link_down(). */
void link_close(struct node *n, struct client_link *l, const char *why);
void link_send_view(struct node *n, const struct client_link *l, bool reconnected);

/* frames.c */
/* Does the sender's token allow the frame in `w`? Removes from it what the token does not allow. */
bool frame_is_allowed(struct node *n, const Wire__Routed *w, const Wire__Frame *inner);

/* routes.c */
/* Pass on a frame that one of this server's clients may send. */
void routes_forward(struct node *n, Wire__Routed *w, const Wire__Frame *inner);
void routes_announce(struct node *n, struct client_link *l);
void routes_tick(struct node *n);
void routes_fini(struct node *n);

/* join.c */
/* Move the link to WAITS, from NEW, LOADS or FED. */
void join_begin(struct node *n, struct client_link *l);
/* The link leaves its state for good. */
void join_end(struct node *n, struct client_link *l);
void join_turn(struct node *n);
/* Give up the snapshot that is being taken. */
void join_abandon(struct node *n);

/* feed.c */
/* The link gets a snapshot of the state as it is now. */
void feed_begin(struct node *n, struct client_link *l);
/* Send the batch that history_collect() has made, in the place of a snapshot. */
void feed_resume(struct node *n, struct client_link *l);
void feed_end(struct node *n, struct client_link *l);
/* Send the batch now, and another one when this server has applied `index`. */
void feed_flush(struct node *n, struct client_link *l, uint64_t index);
/* Add a record to the link's batch. `has_value`: see thin_needs_right(). */
void feed_put(
	const struct node *n, struct client_link *l, struct core_bytes record, bool has_value);
void feed_tick(struct node *n, struct client_link *l);
void feed_turn(struct node *n);
void feed_forget_queues(struct node *n);

/* health_relay.c */
/* Send the Health frames that the link has not got yet. */
void health_relay_flush(struct node *n, struct client_link *l);
void health_relay_tick(struct node *n, struct client_link *l);
void health_relay_fini(struct node *n);

/* history.c */
/* Must this server make records of the feed? Begins or drops the history accordingly. */
bool history_is_kept(struct node *n);
/* `client` 0: the record is for all. */
void history_add(struct node *n, uint64_t client, const struct wire_buf *record, bool has_value);
/* Fill the link's batch with what its client has missed. false: the client needs a snapshot. */
bool history_collect(struct node *n, struct client_link *l);
/* Also forgets which queues have changed. */
void history_clear(struct node *n);

/* uploads.c */
bool uploads_are_taken(const struct node *n);
void uploads_frame(struct node *n, struct client_link *l, const Wire__Upload *w);
void uploads_tick(struct node *n);
void uploads_restored(struct node *n);
void uploads_end(struct node *n, struct client_link *l);
/* Forget all uploads without a call of the env, which is gone. */
void uploads_fini(struct node *n);

/* fetch.c */
void fetch_frame(struct node *n, struct client_link *l, const Wire__Fetch *w);
/* Go on with the requests that wait for a repair. */
void fetch_tick(struct client_link *l);
void fetch_forget(struct node *n, struct client_link *l);
/* Drop the bytes of values that were removed before this time. */
void fetch_drop_gone(struct node *n, uint64_t before_ms);

#endif
