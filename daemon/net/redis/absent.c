/*
 * absent.c - asks the replicas that have left their master whether they were promoted.
 *
 * A failover by hand can take any time, so a replica that answers as a master never counts as dead
 * (replicas.h). If it is the very master that the node uses by now, it is no replica any more.
 */
#include <utlist.h>

#include "daemon/disk/identity.h"
#include "daemon/net/redis/internal.h"

static void on_change(void *ctx, struct redis_link *l)
{
	/* The next tick looks at the link. */
}

static void on_trouble(void *ctx, const struct redis_link *l, const char *text)
{
	/* A dead replica is no fault of the store. */
}

/* Take the link to `addr` from `unused`, or open one. */
static struct redis_link *link_to(struct redis *r, struct redis_link **unused, const char *addr)
{
	struct redis_link *l = *unused;

	while (l != NULL && strcmp(l->addr, addr) != 0) {
		l = l->next;
	}
	if (l != NULL) {
		DL_DELETE(*unused, l);
	} else {
		l = redis_link_new(r->loop, &r->absent_events, addr);
		l->wanted = REDIS_WANTS_ROLE;
		r->map.n_links++;
	}
	DL_APPEND(r->absent, l);
	return l;
}

static void ask_replicas_of(struct redis *r, struct redis_link *master, struct redis_link **unused)
{
	struct redis_replica *replica, *next;

	LL_FOREACH_SAFE (master->replicas.all, replica, next) {
		/* No master lists itself, although behind NAT it may list its own address. */
		const bool may_be_master = strcmp(replica->listed_by, master->run_id) != 0;
		struct redis_link *l;

		if ((!may_be_master && replica->failed_ms == 0) ||
			!identity_addr_valid(replica->addr)) {
			continue;
		}
		l = link_to(r, unused, replica->addr);
		redis_link_tick(l);
		if (l->step != LINK_UP || l->replica) {
			continue;
		}
		if (l->run_id[0] == '\0' || strcmp(l->run_id, master->run_id) != 0) {
			replica->failed_ms = uv_now(r->loop);
		} else if (may_be_master) {
			redis_replicas_remove(&master->replicas, replica);
		}
	}
}

static void close_all(struct redis_link *list)
{
	struct redis_link *l, *next;

	DL_FOREACH_SAFE (list, l, next) {
		redis_link_close(l);
	}
}

void redis_absent_tick(struct redis *r)
{
	struct redis_link *unused = TAKE(r->absent);
	struct redis_link *l;

	DL_FOREACH (r->map.links, l) {
		if (r->map.known && l->step == LINK_UP && !l->replica) {
			ask_replicas_of(r, l, &unused);
		}
	}
	close_all(unused);
}

void redis_absent_check(struct redis *r)
{
	struct redis_link *l;

	DL_FOREACH (r->absent, l) {
		if (l->step == LINK_UP) {
			redis_link_ask_role(l);
		}
	}
}

void redis_absent_renew(struct redis *r)
{
	r->absent_events = r->link_events;
	r->absent_events.up = on_change;
	r->absent_events.down = on_change;
	r->absent_events.trouble = on_trouble;
}

void redis_absent_close(struct redis *r)
{
	close_all(TAKE(r->absent));
}
