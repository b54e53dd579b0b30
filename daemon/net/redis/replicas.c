/*
 * replicas.c - tells from a master's answers to ROLE which replicas follow, fail, or are dead.
 */
#include "daemon/net/redis/replicas.h"

#include <stdio.h>
#include <utlist.h>

#include "include/coordfs/util.h"

#define SLOW_REMEMBERED_MS 10000 /* arbitrary: from one slow put to the next */
#define PROGRESS_BYTES 4096u     /* more than a master sends in a second to ask for confirmations */
#define COMMAND_BYTES_MAX (4u << 20) /* more than the largest put */

bool redis_stream_is(const struct redis_stream_id *a, const struct redis_stream_id *b)
{
	return a->text[0] != '\0' && strcmp(a->text, b->text) == 0;
}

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

static struct redis_replica *find(const struct redis_replicas *set, const char *addr)
{
	struct redis_replica *r = set->all;

	while (r != NULL && strcmp(r->addr, addr) != 0) {
		r = r->next;
	}
	return r;
}

struct redis_replica *redis_replicas_expect(
	struct redis_replicas *set, const char *addr, uint64_t now_ms)
{
	struct redis_replica *r;

	if (find(set, addr) != NULL) {
		return NULL;
	}
	r = redis_replicas_add(set, addr);
	r->dead = r->joins = true;
	r->seen_ms = r->lacks_ms = now_ms;
	return r;
}

/* A dead replica that needs a full sync may have lost its data, even if it has missed no put. */
void redis_replicas_note_sync(
	struct redis_replicas *set, const char *addr, const char *run_id, uint64_t now_ms)
{
	struct redis_replica *r = find(set, addr);

	if (r == NULL) {
		r = redis_replicas_expect(set, addr, now_ms);
		(void)snprintf(r->listed_by, sizeof r->listed_by, "%s", run_id);
	} else if (r->dead && !r->behind && r->lacks_ms == 0) {
		r->lacks_ms = now_ms;
	}
	r->seen_ms = now_ms;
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

static void set_behind(struct redis_replicas *set, struct redis_replica *r, bool behind)
{
	set->recorded = set->recorded && r->behind == behind;
	r->behind = behind;
	r->missed = set->acked;
}

static bool has_passed(
	const struct redis_replicas *set, const struct redis_replica *r, uint64_t offset)
{
	return r->offset > offset || r->offset >= set->master_offset;
}

/* A replica that has just connected gets the same time to catch up as one that fails. */
static void check_behind(struct redis_replicas *set, struct redis_replica *r, uint64_t now_ms)
{
	if (r->behind && r->missed == 0) {
		r->missed = set->master_offset;
	}
	if (set->acked == 0 || has_passed(set, r, set->acked)) {
		r->lacks_ms = 0;
	} else if (r->lacks_ms == 0) {
		r->lacks_ms = now_ms;
	}
	if (r->lacks_ms != 0 && now_ms >= r->lacks_ms + REPLICA_DEAD_MS) {
		set_behind(set, r, true);
	} else if (r->behind && has_passed(set, r, r->missed)) {
		set_behind(set, r, false);
	}
}

static void check_unlisted(struct redis_replicas *set, struct redis_replica *r, uint64_t now_ms)
{
	if (r->dead && !r->listed && !r->behind && r->lacks_ms != 0 &&
		now_ms >= r->lacks_ms + REPLICA_DEAD_MS) {
		r->behind = true;
		set->recorded = false;
	}
}

static void take_listed(
	struct redis_replicas *set, const redisReply *entry, const char *run_id, uint64_t now_ms)
{
	char addr[RAFT_ADDR_MAX];
	const uint64_t offset = redis_replica_parse(entry, addr);
	struct redis_replica *r = find_unlisted(set, addr, offset);

	r = r != NULL ? r : redis_replicas_add(set, addr);
	if (r->joins || offset != r->offset || offset >= set->master_offset) {
		set->recorded = set->recorded && !r->dead;
		r->dead = false;
		r->stuck_ms = 0;
	} else if (r->stuck_ms == 0) {
		r->stuck_ms = now_ms;
	}
	r->offset = offset;
	r->listed = true;
	r->joins = r->adopted = false;
	r->seen_ms = now_ms;
	check_behind(set, r, now_ms);
	if (strcmp(r->listed_by, run_id) != 0) {
		(void)snprintf(r->listed_by, sizeof r->listed_by, "%s", run_id);
		set->recorded = false;
	}
}

static bool follows(const struct redis_replica *r, uint64_t now_ms)
{
	return r->listed && (r->stuck_ms == 0 || now_ms < r->stuck_ms + REPLICA_STUCK_MS);
}

bool redis_replica_has_twin(const struct redis_replicas *set, const struct redis_replica *replica)
{
	const struct redis_replica *r = set->all;

	while (r != NULL && (r == replica || !r->listed || strcmp(r->addr, replica->addr) != 0)) {
		r = r->next;
	}
	return r != NULL;
}

static bool is_same_server(const struct redis_replica *a, const struct redis_replica *b)
{
	return a != b && a->run_id[0] != '\0' && strcmp(a->run_id, b->run_id) == 0;
}

static bool is_listed_elsewhere(
	const struct redis_replicas *set, const struct redis_replica *replica)
{
	const struct redis_replica *r = set->all;

	while (r != NULL && !(r->listed && is_same_server(r, replica))) {
		r = r->next;
	}
	return r != NULL;
}

void redis_replicas_identify(
	struct redis_replicas *set, struct redis_replica *replica, const char *run_id)
{
	const bool was_sure = replica->is_sure;

	if (strcmp(replica->run_id, run_id) != 0) {
		(void)snprintf(replica->run_id, sizeof replica->run_id, "%s", run_id);
		replica->is_sure = false;
		set->recorded = set->recorded && !was_sure;
	}
	if (replica->listed) {
		replica->is_sure = run_id[0] != '\0' && !is_listed_elsewhere(set, replica);
	}
	set->recorded = set->recorded && replica->is_sure == was_sure;
}

/* Of several dead entries, the first one that is behind stands for the others, or else the first.
 */
bool redis_replica_is_double(const struct redis_replicas *set, const struct redis_replica *replica)
{
	bool is_earlier = true;

	for (const struct redis_replica *r = set->all; r != NULL && replica->dead; r = r->next) {
		is_earlier = is_earlier && r != replica;
		if (is_same_server(r, replica) &&
			(!r->dead || (r->behind == replica->behind ? is_earlier : r->behind))) {
			return true;
		}
	}
	return false;
}

/* One that has a twin, or is listed elsewhere, was a former connection of that replica. Behind NAT,
 * an address can lead to another replica, so a run_id that is not sure counts only for a dead one.
 */
static bool is_forgotten(
	const struct redis_replicas *set, const struct redis_replica *r, uint64_t now_ms)
{
	const bool has_expired = !set->unconfirmed && now_ms >= r->seen_ms + REPLICA_FORGET_MS;

	if (r->listed) {
		return false;
	}
	if (is_listed_elsewhere(set, r)) {
		return r->dead || r->is_sure;
	}
	return r->dead && (has_expired || redis_replica_has_twin(set, r));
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
		if (r->dead || !any_follows || set->unconfirmed || follows(r, now_ms)) {
			r->failed_ms = 0;
		} else if (r->failed_ms == 0) {
			r->failed_ms = now_ms;
		} else if (now_ms >= r->failed_ms + REPLICA_DEAD_MS) {
			r->dead = found = true;
			set->recorded = false;
		}
		check_unlisted(set, r, now_ms);
		if (is_forgotten(set, r, now_ms)) {
			redis_replicas_remove(set, r);
		}
	}
	return found;
}

static void sum_up(struct redis_replicas *set, uint64_t now_ms)
{
	const struct redis_replica *r;
	size_t following = 0;
	bool any_dead = false;

	set->needed = 0;
	set->confirmed = set->master_offset;
	LL_FOREACH (set->all, r) {
		any_dead = any_dead || r->dead;
		if (!r->dead) {
			set->needed++;
			set->confirmed = MIN(set->confirmed, r->offset);
			following += follows(r, now_ms);
		}
	}
	set->follow = following > 0 && following == set->needed && !(any_dead && set->unconfirmed);
}

bool redis_replicas_update(
	struct redis_replicas *set, const redisReply *role, const char *run_id, uint64_t now_ms)
{
	const redisReply *list = role->element[2];
	struct redis_replica *r;
	bool died;

	set->master_offset = (uint64_t)role->element[1]->integer;
	if (set->acked > set->master_offset) { /* the master has begun a new stream */
		set->acked = 0;
	}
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

void redis_replicas_note_put(struct redis_replicas *set, uint64_t before)
{
	struct redis_replica *r;

	set->acked = before;
	LL_FOREACH (set->all, r) {
		if (r->behind || !r->joins) {
			set_behind(set, r, r->dead);
		}
	}
}

void redis_replicas_note_slow(struct redis_replicas *set, uint64_t offset, uint64_t now_ms)
{
	struct redis_replica *r;

	LL_FOREACH (set->all, r) {
		if (!r->dead && r->offset < offset) {
			r->slow_until_ms = now_ms + SLOW_REMEMBERED_MS;
		}
	}
}

/* A replica confirms only whole commands, and a large one can take seconds on a slow link. */
void redis_replica_note_read(struct redis_replica *replica, uint64_t read_offset)
{
	if (!replica->dead && read_offset >= replica->read_offset + PROGRESS_BYTES &&
		read_offset <= replica->offset + COMMAND_BYTES_MAX) {
		replica->stuck_ms = 0;
	}
	replica->read_offset = read_offset;
}

void redis_replicas_revive(struct redis_replicas *set, struct redis_replica *replica)
{
	replica->dead = false;
	set->recorded = false;
}

enum redis_replica_state redis_replica_state(const struct redis_replica *replica, uint64_t now_ms)
{
	if (replica->dead) {
		return REPLICA_DEAD;
	}
	if (!follows(replica, now_ms)) {
		return REPLICA_FAILS;
	}
	return now_ms < replica->slow_until_ms ? REPLICA_SLOW : REPLICA_FOLLOWS;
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
