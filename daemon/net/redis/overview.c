/*
 * overview.c - fills the table of servers.h from the connections.
 */
#include <utlist.h>

#include "daemon/net/redis/internal.h"

static enum redis_settings settings_of(const struct redis_link *l)
{
	if (l->unsafe) {
		return REDIS_SETTINGS_UNSAFE;
	}
	return l->shows_settings ? REDIS_SETTINGS_SAFE : REDIS_SETTINGS_UNKNOWN;
}

static struct redis_server *add_link(
	struct redis_servers *servers, const struct redis_link *l, enum redis_role role)
{
	struct redis_server *s = redis_servers_add(servers, l->addr, role);

	s->reached = l->step == LINK_UP;
	if (s->reached) {
		s->settings = settings_of(l);
	} else {
		memcpy(s->trouble, l->trouble, sizeof s->trouble);
	}
	return s;
}

static void add_replica(struct redis_servers *servers, const struct redis *r,
	const struct redis_link *master, const struct redis_replica *replica)
{
	const struct redis_link *l = redis_replica_link(r, replica);
	const uint64_t offset = master->replicas.master_offset;
	struct redis_server *s = redis_servers_add(servers, replica->addr, REDIS_REPLICA);

	s->state = redis_replica_state(replica, uv_now(r->loop));
	s->lag_bytes = offset - MIN(replica->offset, offset);
	s->behind = replica->behind;
	s->may_take_over = !replica->barred && !replica->gone;
	s->reached = replica->reached && l != NULL;
	if (s->reached) {
		s->settings = settings_of(l);
		s->evicts = l->evicts;
	} else {
		memcpy(s->trouble, replica->trouble, sizeof s->trouble);
	}
}

struct redis_servers redis_overview(const struct redis *r)
{
	struct redis_servers servers = {0};
	const struct redis_replica *replica;
	const struct redis_link *l;

	DL_FOREACH (r->map.links, l) {
		struct redis_server *s;

		if (!redis_map_is_master(r, l)) {
			continue;
		}
		s = add_link(&servers, l, REDIS_MASTER);
		s->unreplicated = redis_is_alone_for(r, l, REDIS_DOWN_MS);
		LL_FOREACH (l->replicas.all, replica) {
			if (!redis_replica_is_double(&l->replicas, replica)) {
				add_replica(&servers, r, l, replica);
			}
		}
	}
	for (size_t i = 0; (l = redis_sentinel_link(r, i)) != NULL; i++) {
		(void)add_link(&servers, l, REDIS_SENTINEL); /* there is no more to tell */
	}
	return servers;
}
