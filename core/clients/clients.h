/*
 * clients.h - a server's part in client mounts, as the node uses it.
 *
 * A client mount (core/node/client.c) has a link to one member, its server. The server feeds it
 * the log without messages and bytes, forwards frames between the client and all other nodes, and
 * fetches and stores bytes for it. The log knows nothing of links, so a client may change servers
 * at any time: it keeps its session, and gets what it has missed, or a new snapshot.
 */
#ifndef COORDFS_CLIENTS_H
#define COORDFS_CLIENTS_H

#include "core/base/base.h"

void clients_init(struct node *n);
void clients_fini(struct node *n);
void clients_tick(struct node *n);
/* Send snapshots and feeds, at the end of a turn. */
void clients_turn(struct node *n);
bool clients_want_turn(const struct node *n);

/* --- links to this server: as node_client_up() and the two after it --------------------------- */

void link_up(struct node *n, uint64_t client, uint64_t token);
void link_frame(struct node *n, uint64_t client, const void *body, size_t len);
void link_down(struct node *n, uint64_t client);
/* Pass the frame of a member on to all clients, except those whose links have much queued. */
void health_relay_send(struct node *n, Wire__Health *w);
/* The store has answered a put. false: it is no upload of a client. */
bool uploads_stored(struct node *n, const struct stored_thing *thing, enum status st);

/* --- other servers ---------------------------------------------------------------------------- */

/* Send a frame if `to` is a client. false: it is none. */
bool routes_send(struct node *n, uint64_t to, const Wire__Frame *frame);
void routes_frame(struct node *n, uint64_t from, const Wire__Frame *f);
void routes_peer_up(struct node *n, uint64_t peer);
/* Is this the number of a client that has a link to some server? */
bool routes_know(const struct node *n, uint64_t id);
/* The token of the client's link, and its rights. NULL: unknown, or without limits. */
const struct core_token *routes_token(const struct node *n, uint64_t client);
const struct rights *routes_rights(const struct node *n, uint64_t client);
/* The right that the frame names. Returns `ret_access`. */
struct access *denied_access(const Wire__Denied *w, struct access *ret_access);

/* --- the state has changed -------------------------------------------------------------------- */

void uploads_applied(struct node *n, const struct applied_command *c);
void feed_applied(struct node *n, const struct applied_command *c);
void feed_queue_event(struct node *n, const struct queue_event *e);
/* The entry that is being applied concerns this session: its client must hear of it at once. */
void feed_concerns(struct node *n, const struct session *s);
/* The same for all clients. */
void feed_concerns_all(struct node *n);
/* The entry that is being applied ends this session. */
void feed_session_ended(struct node *n, const struct session *s);
void feed_members_changed(struct node *n);
/* A snapshot has replaced the state. */
void feed_restored(struct node *n);
/* Keep the bytes of a value that is about to be removed, for clients that have it open. */
void fetch_value_gone(struct node *n, const struct value *v);

#endif
