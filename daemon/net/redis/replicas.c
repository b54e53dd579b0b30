/*
 * replicas.c - tells from a master's answers to ROLE which replicas follow, fail, or are dead.
 */
#include "daemon/net/redis/replicas.h"

#include <stdio.h>
#include <utlist.h>

#include "include/coordfs/util.h"

struct redis_replica *redis_replicas_add(struct redis_replicas *set, const char *addr)
{
	struct redis_replica *replica = xcalloc(1, sizeof *replica);

	(void)snprintf(replica->addr, sizeof replica->addr, "%s", addr); /* a valid one fits */
	LL_APPEND(set->all, replica);
	set->recorded = false;
	return replica;
}

void redis_replicas_remove(struct redis_replicas *set, struct redis_replica *replica)
{
	LL_DELETE(set->all, replica);
	free(replica);
	set->recorded = false;
}

/* Among replicas with one address, prefer one with this offset, and then one that lives. */
static struct redis_replica *find_unlisted(
	const struct redis_replicas *set, const char *addr, uint64_t offset)
{
	struct redis_replica *r, *best = NULL;

	LL_FOREACH (set->all, r) {
		if (r->listed || strcmp(r->addr, addr) != 0) {
			continue;
		}
		if (r->offset == offset) {
			return r;
		}
		best = best == NULL || best->dead ? r : best;
	}
	return best;
}

static void take_listed(
	struct redis_replicas *set, const redisReply *entry, const char *run_id, uint64_t now_ms)
{
	char addr[RAFT_ADDR_MAX];
	const uint64_t offset = redis_replica_parse(entry, addr);
	struct redis_replica *r = find_unlisted(set, addr, offset);

	r = r != NULL ? r : redis_replicas_add(set, addr);
	if (offset != r->offset || offset >= set->master_offset) {
		r->dead = false;
		r->stuck_ms = 0;
	} else if (r->stuck_ms == 0) {
		r->stuck_ms = now_ms;
	}
	r->offset = offset;
	r->listed = true;
	if (strcmp(r->listed_by, run_id) != 0) {
		(void)snprintf(r->listed_by, sizeof r->listed_by, "%s", run_id);
		set->recorded = false;
	}
}

static bool follows(const struct redis_replica *r, uint64_t now_ms)
{
	return r->listed && (r->stuck_ms == 0 || now_ms < r->stuck_ms + REPLICA_STUCK_MS);
}

/* true: a replica is dead from now on. */
static bool find_dead(struct redis_replicas *set, uint64_t now_ms)
{
	struct redis_replica *r, *next;
	bool any_follows = false;
	bool found = false;

	LL_FOREACH (set->all, r) {
		any_follows = any_follows || follows(r, now_ms);
	}
	LL_FOREACH_SAFE (set->all, r, next) {
		if (r->dead || !any_follows || follows(r, now_ms)) {
			r->failed_ms = 0;
		} else if (r->failed_ms == 0) {
			r->failed_ms = now_ms;
		} else if (now_ms >= r->failed_ms + REPLICA_DEAD_MS) {
			r->dead = found = true;
		}
		if (r->dead && !r->listed) {
			redis_replicas_remove(set, r);
		}
	}
	return found;
}

static void sum_up(struct redis_replicas *set, uint64_t now_ms)
{
	const struct redis_replica *r;
	size_t following = 0;

	set->needed = 0;
	set->confirmed = set->master_offset;
	LL_FOREACH (set->all, r) {
		if (!r->dead) {
			set->needed++;
			set->confirmed = MIN(set->confirmed, r->offset);
			following += follows(r, now_ms);
		}
	}
	set->follow = following > 0 && following == set->needed;
}

bool redis_replicas_update(
	struct redis_replicas *set, const redisReply *role, const char *run_id, uint64_t now_ms)
{
	const redisReply *list = role->element[2];
	struct redis_replica *r;
	bool died;

	set->master_offset = (uint64_t)role->element[1]->integer;
	LL_FOREACH (set->all, r) {
		r->listed = false;
	}
	for (size_t i = 0; i < list->elements; i++) {
		take_listed(set, list->element[i], run_id, now_ms);
	}
	died = find_dead(set, now_ms);
	sum_up(set, now_ms);
	return died;
}

const struct redis_replica *redis_replicas_failing(
	const struct redis_replicas *set, uint64_t now_ms)
{
	const struct redis_replica *r = set->all;

	while (r != NULL && (r->dead || follows(r, now_ms))) {
		r = r->next;
	}
	return r;
}

void redis_replicas_doubt(struct redis_replicas *set)
{
	struct redis_replica *r;

	LL_FOREACH (set->all, r) {
		r->failed_ms = 0;
	}
}

void redis_replicas_fini(struct redis_replicas *set)
{
	while (set->all != NULL) {
		redis_replicas_remove(set, set->all);
	}
}
