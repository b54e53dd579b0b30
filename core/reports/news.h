/*
 * news.h - reports moments of a node's life as events (status/events).
 */
#ifndef COORDFS_NEWS_H
#define COORDFS_NEWS_H

#include "core/base/base.h"
#include "core/reports/events.h"

#define NEWS_DEPARTURES 16 /* arbitrary */

/* A host whose client has left, and on which no session was opened since. */
struct departure {
	uint64_t node;
	char host[STATE_HOST_MAX + 1];
	uint64_t unix_ms; /* 0: the slot is free */
};

/* The latest NEWS_DEPARTURES of them. */
const struct departure *news_departures(const struct node *n);
/* The host name of a member or a client, also of one among the departures; "": unknown. */
const char *news_host(const struct node *n, uint64_t node);

void news_init(struct node *n);
/* The node has read its log, which has these members. Older changes are not reported again. */
/* This process goes on with the events of the former one, which has reported those up to `index`.
 */
void news_goes_on(struct node *n, uint64_t index);
/* The entry `index` is about to be applied. */
void news_applies(struct node *n, uint64_t index);
void news_begin(struct node *n, const struct raft_config *members);
/* The node knows the time: the first call reports its start. */
void news_time(struct node *n);
void news_lock(struct node *n, enum event_kind kind, const struct lock *l, const struct claim *c);
void news_dropped(struct node *n, const struct lock *l, const struct claim *c);
/* A forced release ends this holder. news_forced() follows the last one. */
void news_broken(struct node *n, const struct lock *l, const struct claim *c);
void news_forced(struct node *n, const struct lock *l, const struct session *by, uint32_t uid,
	size_t holders);
/* Report the acts of acts/acts.h, and refused commands. */
void news_applied(struct node *n, const struct applied_command *c);
/* `token` may be NULL. Returns false if there have been too many reports. */
bool news_denied(struct node *n, uint64_t client, const struct core_token *token,
	const struct access *lacks);
void news_overdue(struct node *n, uint64_t client);
void news_deadlock(struct node *n, const struct deadlock_wait *ring, size_t count, bool ends);
/* A lock that is delegated to this node was granted or released here. */
void news_local(struct node *n, enum event_kind kind, const struct lock *l, const struct claim *c);
void news_session(struct node *n, const struct session *s, enum session_event what);
void news_session_lost(struct node *n, uint64_t session, const char *why);
void news_leader(struct node *n);
/* The configuration at `index` is committed. A node that joins begins with today's members, and
 * then reads older configurations, so no change is reported until it `has_joined`. */
void news_members(struct node *n, uint64_t index, bool has_joined);
/* A client has heard of the members from its server. */
void news_client_members(struct node *n, bool first);
void news_low_space(struct node *n);
void news_restored(struct node *n, bool has_joined);
void news_queue(struct node *n, const struct queue_event *e);
/* The log has another value under this name, or is about to have none. */
void news_value(struct node *n, const struct value *name, bool gone);
/* The view has changed: report the queues that have another owner now. */
void news_handover(struct node *n);
/* Wake the readers that have something to read. */
void news_wake(struct node *n);
void news_fini(struct node *n);

#endif
