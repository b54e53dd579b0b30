/*
 * map.c - which server has which keys.
 *
 * A single server has all keys. In a Redis Cluster each master has ranges of slots, and any server
 * can list them (CLUSTER SLOTS). The list is requested again when a server is lost or says that
 * another one has a slot, and regularly while a request finds no server for its slot.
 *
 * A server that is cut off from most masters keeps an outdated list, and may go on serving reads.
 * It reports its cluster as down (CLUSTER INFO) before a replica can be elected in its place.
 */
#include <utlist.h>

#include "daemon/net/listen.h"
#include "daemon/net/redis/internal.h"

#define ASK_AGAIN_MS 200
/* After this time without an answer, ask another server: this one may be the one that failed. */
#define ANSWER_MS 1000
/* No redirection tells an idle node of a new master. Arbitrary. */
#define REFRESH_MS 5000
#define LINKS_MAX 1024 /* arbitrary; far above the largest cluster */

static struct redis_link *link_to(struct redis *r, const char *addr)
{
	struct redis_link *l;

	DL_FOREACH (r->map.links, l) {
		if (strcmp(l->addr, addr) == 0) {
			return l;
		}
	}
	if (r->map.n_links >= LINKS_MAX) {
		return NULL;
	}
	l = redis_link_new(r->loop, &r->link_events, addr);
	redis_paired_load(r, l);
	DL_APPEND(r->map.links, l);
	r->map.n_links++;
	return l;
}

static void add_seed(void *arg, const char *addr)
{
	struct redis *r = arg;
	char host[RAFT_ADDR_MAX];

	if (r->url.tls && r->trust == NULL) {
		r->link_events.trust = r->trust = redis_trust_new(&r->o.tls);
	}
	if (r->url.tls) {
		(void)listen_split(
			addr, host, sizeof host, &(const char *){NULL}); /* it is valid */
		redis_trust_add_host(r->trust, host);
	}
	if (r->url.master[0] != '\0') {
		redis_sentinel_add(r, addr);
	} else {
		struct redis_link *l = link_to(r, addr);

		if (l != NULL) {
			l->seed = true;
		}
	}
}

void redis_map_set_master(struct redis *r, const char *addr)
{
	if (r->map.links != NULL) {
		redis_link_move(r->map.links, addr);
		redis_paired_load(r, r->map.links);
	} else {
		link_to(r, addr)->wanted = REDIS_WANTS_MASTER;
	}
}

void redis_map_init(struct redis *r)
{
	size_t n;

	r->map.by_slot = xcalloc(REDIS_SLOTS, sizeof(struct redis_link *));
	n = redis_url_parse(r->o.url, &r->url, add_seed, r);
	ASSERT(n > 0);                       /* the URL was validated with the options */
	r->map.known = r->sentinels != NULL; /* they watch a single server */
}

void redis_map_close(struct redis *r)
{
	struct redis_link *l, *next;

	DL_FOREACH_SAFE (r->map.links, l, next) {
		DL_DELETE(r->map.links, l);
		redis_link_close(l);
	}
}

/* --- the state of a cluster ----------------------------------------------------------------- */

static void on_state(void *arg, const redisReply *reply)
{
	struct redis_link *l = arg;

	l->cluster.asking = false;
	if (reply != NULL) {
		l->cluster.current_ms = l->cluster.asked_ms;
		l->cluster.down = strncmp(redis_info_field(reply, "cluster_state"), "fail", 4) == 0;
		redis_start_waiting(l->events->ctx);
	}
}

static void ask_state(struct redis_link *l)
{
	if (!l->cluster.asking) {
		l->cluster.asking = true;
		l->cluster.asked_ms = uv_now(l->loop);
		redis_link_askf(l, on_state, l, "CLUSTER INFO");
	}
}

bool redis_map_confirm(struct redis *r, struct redis_link *l, uint64_t since_ms)
{
	if (!r->map.cluster) {
		return true;
	}
	if (l->cluster.current_ms <= since_ms) {
		ask_state(l);
		return false;
	}
	if (l->cluster.down) {
		redis_map_doubt(r); /* each question for the map also renews a server's state */
	}
	return !l->cluster.down;
}

/* Is the cluster down for this server, and not for all? */
static bool is_cut_off(const struct redis *r, const struct redis_link *l)
{
	const struct redis_link *other = r->map.links;

	while (other != NULL && (other->step != LINK_UP || other->cluster.down)) {
		other = other->next;
	}
	return l->cluster.down && other != NULL;
}

/* --- the slot map --------------------------------------------------------------------------- */

static bool take_range(struct redis *r, const struct redis_link *from, const redisReply *reply)
{
	struct redis_range range;
	struct redis_link *l;

	if (!redis_range_parse(reply, from->addr, &range)) {
		return false;
	}
	l = link_to(r, range.addr);
	for (unsigned i = range.first; i <= range.last; i++) {
		r->map.changed = r->map.changed || r->map.by_slot[i] != l;
		r->map.by_slot[i] = l;
	}
	return l != NULL;
}

struct slots_question {
	struct redis *redis;
	struct redis_link *link;
	uint64_t number;
};

static bool has_slots(const struct redis *r, const struct redis_link *l)
{
	for (unsigned slot = 0; slot < REDIS_SLOTS; slot++) {
		if (r->map.by_slot[slot] == l) {
			return true;
		}
	}
	return false;
}

/* Close the links that neither the URL nor the map names: another Redis may get their addresses. */
static void close_unnamed(struct redis *r)
{
	struct redis_link *l, *next;

	DL_FOREACH_SAFE (r->map.links, l, next) {
		if (has_slots(r, l)) {
			continue;
		}
		redis_replica_links_adopt(r, l);
		if (l->seed) {
			continue;
		}
		if (r->list.link == l) {
			r->list.link = NULL; /* the sweep starts a new listing later */
		}
		redis_paired_save(r, l);
		DL_DELETE(r->map.links, l);
		redis_link_close(l);
	}
}

static void take_map(struct redis *r, struct redis_link *from, const redisReply *reply)
{
	bool good = reply->elements > 0;

	r->map.cluster = true;
	r->map.known = good;
	for (size_t i = 0; i < reply->elements; i++) {
		good = take_range(r, from, reply->element[i]) && good;
	}
	if (good) {
		close_unnamed(r);
	} else {
		redis_link_tell(from, TRACE_WARN, "store.unreached",
			"it does not know all servers of its cluster, or not their addresses: see "
			"CLUSTER SLOTS");
	}
	r->map.stale = !good;
}

static void take_single(struct redis *r, struct redis_link *from)
{
	if (r->map.cluster || r->map.n_links > 1) {
		redis_link_tell(from, TRACE_ERROR, "store.refused",
			"it is no Redis Cluster: only one server can be used then, or Sentinels");
		return; /* the next server is asked */
	}
	from->wanted = REDIS_WANTS_MASTER;
	r->map.known = true;
	r->map.stale = false;
}

static void on_slots(void *arg, const redisReply *reply)
{
	const struct slots_question q = *(struct slots_question *)arg;
	struct redis *r = q.redis;

	free(arg);
	if (q.number != r->map.question) {
		return;
	}
	r->map.asking = false;
	if (reply == NULL) {
		return;
	}
	if (is_cut_off(r, q.link) ||
		(reply->type == REDIS_REPLY_ERROR && !redis_is_refusal(reply))) {
		r->map.stale = true;
	} else if (reply->type == REDIS_REPLY_ARRAY) {
		take_map(r, q.link, reply);
	} else {
		take_single(r, q.link);
	}
}

static void ask(struct redis *r, struct redis_link *l)
{
	struct slots_question *q = xcalloc(1, sizeof *q);

	q->redis = r;
	q->link = l;
	q->number = ++r->map.question;
	r->map.asking = true;
	r->map.asked_ms = uv_now(r->loop);
	if (r->map.cluster) {
		ask_state(l);
	}
	redis_link_askf(l, on_slots, q, "CLUSTER SLOTS");
}

/* Ask another server each time: one that is cut off has an outdated map. */
static void ask_somebody(struct redis *r)
{
	struct redis_link *l, *next;

	DL_FOREACH_SAFE (r->map.links, l, next) {
		if (l->step == LINK_UP) {
			DL_DELETE(r->map.links, l);
			DL_APPEND(r->map.links, l);
			ask(r, l);
			return;
		}
	}
}

void redis_map_tick(struct redis *r)
{
	uint64_t pause_ms = r->map.asking ? ANSWER_MS : ASK_AGAIN_MS;
	struct redis_link *l;

	DL_FOREACH (r->map.links, l) {
		redis_link_tick(l);
		if (l->changed && l->step == LINK_UP && !l->replica) {
			l->changed = false;
			r->map.changed = true;
		}
	}
	if (uv_now(r->loop) >= r->map.asked_ms + REFRESH_MS) {
		redis_map_doubt(r);
	}
	if ((r->map.stale || !r->map.known) && uv_now(r->loop) >= r->map.asked_ms + pause_ms) {
		ask_somebody(r);
	}
}

/* Could the masters that the node does not reach elect a replica? A master that is cut off with the
 * node takes writes until its node timeout has passed, which can be after REPLICA_DEAD_MS. */
static bool misses_most_masters(const struct redis *r)
{
	const struct redis_link *l;
	size_t masters = 0, reached = 0;

	DL_FOREACH (r->map.links, l) {
		if (has_slots(r, l)) {
			masters++;
			reached += l->step == LINK_UP;
		}
	}
	return 2 * reached < masters;
}

void redis_map_check(struct redis *r)
{
	const bool in_minority = r->map.cluster && misses_most_masters(r);
	struct redis_link *l;

	DL_FOREACH (r->map.links, l) {
		if (r->map.cluster) {
			l->replicas.unconfirmed = in_minority;
		}
		if (l->step == LINK_UP) {
			redis_link_check(l);
		}
	}
}

void redis_map_up(struct redis *r, struct redis_link *l)
{
	if (!r->map.known && !r->map.asking) {
		ask(r, l);
	}
}

void redis_map_doubt(struct redis *r)
{
	r->map.stale = r->map.stale || r->map.cluster;
}

static struct redis_link *master_of(const struct redis *r, uint16_t slot)
{
	struct redis_link *l = r->map.cluster ? r->map.by_slot[slot] : r->map.links;

	/* Of several single servers, the owner is unknown. */
	if (!r->map.known || l == NULL || (!r->map.cluster && l->next != NULL)) {
		return NULL;
	}
	return l->step == LINK_UP && !l->replica ? l : NULL;
}

struct redis_link *redis_map_find(struct redis *r, uint16_t slot)
{
	struct redis_link *l = master_of(r, slot);

	if (l == NULL) {
		redis_map_doubt(r); /* until another server has the slot, or this one is back */
	}
	return l;
}

bool redis_map_uses(const struct redis *r, const struct redis_link *l)
{
	for (unsigned slot = 0; slot < (r->map.cluster ? REDIS_SLOTS : 1); slot++) {
		if (master_of(r, (uint16_t)slot) == l) {
			return true;
		}
	}
	return false;
}

bool redis_map_is_master(const struct redis *r, const struct redis_link *l)
{
	if (!r->map.cluster) {
		return true;
	}
	return l->step == LINK_UP ? !l->replica : has_slots(r, l);
}

bool redis_map_is_whole(struct redis *r)
{
	for (unsigned slot = 0; slot < (r->map.cluster ? REDIS_SLOTS : 1); slot++) {
		if (redis_map_find(r, (uint16_t)slot) == NULL) {
			return false;
		}
	}
	return true;
}

struct redis_link *redis_map_redirected(
	struct redis *r, const struct redis_link *from, const struct redis_redirection *to)
{
	char addr[RAFT_ADDR_MAX];
	struct redis_link *l =
		redis_addr_complete(to->addr, from->addr, addr) ? link_to(r, addr) : NULL;

	if (!to->ask) {
		r->map.changed = true;
		r->map.by_slot[to->slot] = l;
		r->map.stale = true;
	}
	return l;
}

struct redis_link *redis_map_next(const struct redis *r, const struct redis_link *after)
{
	const char *addr = after != NULL ? after->addr : "";
	struct redis_link *next = NULL;
	struct redis_link *l;

	DL_FOREACH (r->map.links, l) {
		if (l->step == LINK_UP && !l->replica && strcmp(l->addr, addr) > 0 &&
			(next == NULL || strcmp(l->addr, next->addr) < 0)) {
			next = l;
		}
	}
	return next;
}
