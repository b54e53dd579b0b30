/*
 * replica_links.c - asks each replica for its settings, and whether it was promoted.
 *
 * A failover by hand can take any time, so a replica that answers as a master never counts as dead
 * (replicas.h). If it is the very master that the node uses by now, it is no replica any more.
 *
 * A master lists the address from which a replica has connected. Behind NAT, that address may lead
 * nowhere, or to another server. So a failure here is no fault of the store, and is traced once.
 */
#include <utlist.h>

#include "daemon/disk/identity.h"
#include "daemon/net/redis/internal.h"

/* After its master has lost its slots, a replica is watched for so long without a new master.
 * Arbitrary: the node connects to the new master within seconds. */
#define ORPHAN_MS 60000

static void on_change(void *ctx, struct redis_link *l)
{
	/* The next tick looks at the link. */
}

static void on_trouble(void *ctx, const struct redis_link *l, const char *text)
{
	/* The link keeps the text. */
}

static struct redis_link *find(struct redis_link *list, const char *addr)
{
	while (list != NULL && strcmp(list->addr, addr) != 0) {
		list = list->next;
	}
	return list;
}

const struct redis_link *redis_replica_link(
	const struct redis *r, const struct redis_replica *replica)
{
	const struct redis_link *l = find(r->replica_links, replica->addr);

	return l != NULL && l->step == LINK_UP ? l : NULL;
}

bool redis_replica_is_promoted(const struct redis *r, const struct redis_link *master)
{
	const struct redis_replica *replica;

	LL_FOREACH (master->replicas.all, replica) {
		const struct redis_link *l = redis_replica_link(r, replica);

		if (l != NULL && redis_stream_is(&l->former_stream, &master->stream)) {
			return true;
		}
	}
	return false;
}

/* Take the link to `addr` from `unused`, or open one. NULL: the address is not valid. */
static struct redis_link *link_to(struct redis *r, struct redis_link **unused, const char *addr)
{
	struct redis_link *l = find(r->replica_links, addr);

	if (l != NULL || !identity_addr_valid(addr)) {
		return l;
	}
	l = find(*unused, addr);
	if (l != NULL) {
		DL_DELETE(*unused, l);
	} else {
		l = redis_link_new(r->loop, &r->replica_events, addr);
		l->wanted = REDIS_WANTS_ROLE;
		r->map.n_links++;
	}
	DL_APPEND(r->replica_links, l);
	redis_link_tick(l);
	return l;
}

static bool is_loopback(const char *addr)
{
	static const char *const starts[] = {"127.", "[::1]:", "[::ffff:127.", "localhost:"};

	for (size_t i = 0; i < ARRAY_SIZE(starts); i++) {
		if (strncmp(addr, starts[i], strlen(starts[i])) == 0) {
			return true;
		}
	}
	return false;
}

/* Does a master on another machine list its own loopback? Here, any user could listen at that
 * address, and would get the password. */
static bool is_misleading(const struct redis_link *master, const char *addr)
{
	return is_loopback(addr) && !master->is_here && !is_loopback(master->addr);
}

static bool is_same_server(const struct redis_link *a, const struct redis_link *b)
{
	return a->run_id[0] != '\0' && strcmp(a->run_id, b->run_id) == 0;
}

/* Is the server of `l` in step with another master than this one? */
static bool follows_another(const struct redis_link *l, const struct redis_link *master)
{
	return master->step == LINK_UP && l->followed.text[0] != '\0' &&
	       master->stream.text[0] != '\0' && !redis_stream_is(&l->followed, &master->stream);
}

/* Why `l` tells nothing about the replica. NULL: it does. "": it is still connecting. */
static const char *obstacle(const struct redis_link *master, const struct redis_replica *replica,
	const struct redis_link *l)
{
	if (is_misleading(master, replica->addr)) {
		return master->step == LINK_UP ? "its address is the loopback of another machine: "
						 "set replica-announce-ip"
					       : "";
	}
	if (l == NULL) {
		return "its master lists no valid address";
	}
	if (l->step != LINK_UP) {
		return l->trouble;
	}
	if (is_same_server(l, master) || follows_another(l, master)) {
		return "its address leads to a server that does not follow this master";
	}
	return redis_replica_has_twin(&master->replicas, replica)
		       ? "several replicas have this address"
		       : NULL;
}

static void take_answer(struct redis *r, struct redis_link *master, struct redis_replica *replica,
	const struct redis_link *l)
{
	const char *why = obstacle(master, replica, l);
	const uint64_t now_ms = uv_now(r->loop);

	replica->reached = why == NULL;
	(void)snprintf(replica->trouble, sizeof replica->trouble, "%s", why != NULL ? why : "");
	if (replica->reached) {
		master->replicas.recorded = master->replicas.recorded && replica->has_answered;
		replica->has_answered = true;
		replica->barred = r->map.cluster ? l->no_failover : l->no_priority;
		redis_replica_note_read(replica, l->read_offset);
		redis_replicas_identify(&master->replicas, replica, l->run_id);
	}
	replica->gone = l != NULL && !replica->listed &&
			(l->step == LINK_UP ? follows_another(l, master)
					    : l->refuses && replica->has_answered);
	if (replica->reached && l->replica && l->followed.text[0] == '\0') {
		replica->seen_ms = now_ms; /* it is still looking for its master */
	}
	if (replica->trouble[0] != '\0' && !replica->has_answered && !replica->told) {
		replica->told = true;
		TRACE(&r->o.trace, TRACE_WARN, "store.unknown",
			"server=%s text=\"coordd cannot ask this replica for its settings: %s\"",
			replica->addr, replica->trouble);
	}
}

/* The master in use that the replica at `addr` has become. NULL: none. */
static struct redis_link *master_at(
	const struct redis *r, const char *addr, const struct redis_link *l)
{
	struct redis_link *master;

	DL_FOREACH (r->map.links, master) {
		if ((strcmp(master->addr, addr) == 0 ||
			    (l != NULL && l->step == LINK_UP && is_same_server(l, master))) &&
			redis_map_uses(r, master)) {
			return master;
		}
	}
	return NULL;
}

/* In a Redis Cluster, a replica takes over all slots of its master. So one that has slots beside
 * that master belongs to another shard. */
static bool has_other_slots(const struct redis *r, const struct redis_link *master,
	const struct redis_replica *replica, const struct redis_link *l)
{
	return r->map.cluster && !r->map.stale && !replica->listed && redis_map_uses(r, master) &&
	       master_at(r, replica->addr, l) != NULL;
}

/* The address of the replica leads to `l`, which answers as a master. */
static void take_master(struct redis *r, struct redis_link *master, struct redis_replica *replica,
	const struct redis_link *l)
{
	/* No master lists itself, although behind NAT it may list its own address. */
	const bool may_be_master = strcmp(replica->listed_by, master->run_id) != 0;

	if (is_same_server(l, master)) {
		if (may_be_master) {
			redis_replicas_remove(&master->replicas, replica);
		}
		return;
	}
	if (has_other_slots(r, master, replica, l)) {
		redis_replicas_remove(&master->replicas, replica);
		return;
	}
	if (replica->dead && redis_stream_is(&l->former_stream, &master->stream)) {
		redis_replicas_revive(&master->replicas, replica);
	}
	if (!replica->dead && (may_be_master || replica->failed_ms != 0)) {
		replica->failed_ms = uv_now(r->loop);
	}
}

static void ask_replicas_of(struct redis *r, struct redis_link *master, struct redis_link **unused)
{
	struct redis_replica *replica, *next;

	LL_FOREACH_SAFE (master->replicas.all, replica, next) {
		const struct redis_link *l = is_misleading(master, replica->addr)
						     ? NULL
						     : link_to(r, unused, replica->addr);

		take_answer(r, master, replica, l);
		if (master->step == LINK_UP && l != NULL && l->step == LINK_UP && !l->replica) {
			take_master(r, master, replica, l);
		}
	}
}

/* --- a failover in a Redis Cluster ---------------------------------------------------------- */

/* A replica that has never answered could be the new master under another address. */
void redis_replica_links_adopt(struct redis *r, struct redis_link *former_master)
{
	struct redis_replica *replica;

	LL_FOREACH (former_master->replicas.all, replica) {
		if ((replica->behind || (replica->has_answered && !replica->adopted)) &&
			!is_misleading(former_master, replica->addr)) {
			struct redis_replica *orphan =
				redis_replicas_add(&r->orphans, replica->addr);

			orphan->behind = replica->behind;
			orphan->has_answered = replica->has_answered;
			orphan->stream = former_master->stream;
			orphan->seen_ms = uv_now(r->loop);
			replica->behind = false;
			replica->adopted = true;
			former_master->replicas.recorded = false;
		}
	}
}

/* Give the orphan to the master that has taken over from its own. false: none is known yet. */
static bool hand_on(struct redis *r, const struct redis_replica *orphan)
{
	struct redis_link *master = r->map.links;
	struct redis_replica *replica;

	while (master != NULL && !(redis_stream_is(&master->former_stream, &orphan->stream) &&
					 redis_map_uses(r, master))) {
		master = master->next;
	}
	if (master == NULL) {
		return false;
	}
	replica = redis_replicas_expect(&master->replicas, orphan->addr, uv_now(r->loop));
	if (replica != NULL) {
		replica->behind = orphan->behind;
		replica->has_answered = orphan->has_answered;
	}
	return true;
}

static void ask_orphans(struct redis *r, struct redis_link **unused)
{
	struct redis_replica *orphan, *next;

	LL_FOREACH_SAFE (r->orphans.all, orphan, next) {
		if (master_at(r, orphan->addr, link_to(r, unused, orphan->addr)) != NULL ||
			hand_on(r, orphan) || uv_now(r->loop) >= orphan->seen_ms + ORPHAN_MS) {
			redis_replicas_remove(&r->orphans, orphan);
		}
	}
}

/* --- life ----------------------------------------------------------------------------------- */

static void close_all(struct redis_link *list)
{
	struct redis_link *l, *next;

	DL_FOREACH_SAFE (list, l, next) {
		redis_link_close(l);
	}
}

void redis_replica_links_tick(struct redis *r)
{
	struct redis_link *unused = TAKE(r->replica_links);
	struct redis_link *l;

	DL_FOREACH (r->map.links, l) {
		if (r->map.known && redis_map_is_master(r, l)) {
			ask_replicas_of(r, l, &unused);
		}
	}
	ask_orphans(r, &unused);
	close_all(unused);
}

void redis_replica_links_check(struct redis *r)
{
	struct redis_link *l;

	DL_FOREACH (r->replica_links, l) {
		if (l->step == LINK_UP) {
			redis_link_check(l);
		}
	}
}

void redis_replica_links_renew(struct redis *r)
{
	r->replica_events = r->link_events;
	r->replica_events.trace = (struct tracer){0};
	r->replica_events.up = on_change;
	r->replica_events.down = on_change;
	r->replica_events.trouble = on_trouble;
}

void redis_replica_links_close(struct redis *r)
{
	close_all(TAKE(r->replica_links));
	redis_replicas_fini(&r->orphans);
}
