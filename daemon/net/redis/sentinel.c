/*
 * sentinel.c - finds the master of a single server by asking Redis Sentinels.
 *
 * Each Sentinel is asked regularly. The master is the address that most of the connected ones name:
 * a Sentinel that is cut off from the others goes on naming a former master. After a tie, and while
 * no Sentinel answers, the connection stays where it is.
 *
 * The node may be cut off together with a former master and its Sentinel. A failover needs more
 * than half of all Sentinels, so the master is confirmed only if at least half of them name it.
 */
#include <utlist.h>

#include "daemon/net/redis/internal.h"

#define ASK_EVERY_MS 200 /* arbitrary; a failover takes seconds */

struct redis_sentinel {
	struct redis *redis;        /* borrowed */
	struct redis_link *link;    /* owned */
	bool asking;                /* a question is not answered yet */
	uint64_t asked_ms;          /* uv_now(): when the last question was sent */
	uint64_t current_ms;        /* the same of the last one that was answered */
	char master[RAFT_ADDR_MAX]; /* the last answer; "": none */
	struct redis_sentinel *next;
};

void redis_sentinel_add(struct redis *r, const char *addr)
{
	struct redis_sentinel *s = xcalloc(1, sizeof *s);

	s->redis = r;
	s->link = redis_link_new(r->loop, &r->link_events, addr);
	s->link->wanted = REDIS_WANTS_SENTINEL;
	LL_APPEND(r->sentinels, s);
	r->map.n_links++;
}

void redis_sentinels_close(struct redis *r)
{
	while (r->sentinels != NULL) {
		struct redis_sentinel *s = r->sentinels;

		r->sentinels = s->next;
		redis_link_close(s->link);
		free(s);
	}
}

const struct redis_link *redis_sentinel_link(const struct redis *r, size_t number)
{
	const struct redis_sentinel *s = r->sentinels;

	for (; s != NULL && number > 0; number--) {
		s = s->next;
	}
	return s != NULL ? s->link : NULL;
}

static bool counts(const struct redis_sentinel *s)
{
	return s->link->step == LINK_UP && s->master[0] != '\0';
}

static size_t votes_for(const struct redis *r, const char *addr)
{
	const struct redis_sentinel *s;
	size_t votes = 0;

	LL_FOREACH (r->sentinels, s) {
		votes += counts(s) && strcmp(s->master, addr) == 0;
	}
	return votes;
}

static void on_master(void *arg, const redisReply *reply)
{
	struct redis_sentinel *s = arg;
	struct redis *r = s->redis;

	s->asking = false;
	if (reply == NULL || !redis_master_parse(reply, s->master)) {
		s->master[0] = '\0';
		if (reply != NULL) {
			redis_link_tell(s->link, TRACE_ERROR, "store.refused",
				reply->type == REDIS_REPLY_ERROR
					? reply->str
					: "this Sentinel has no master of the name in --store");
		}
		return;
	}
	s->current_ms = s->asked_ms;
	if (r->map.links == NULL || votes_for(r, s->master) > votes_for(r, r->map.links->addr)) {
		redis_map_set_master(r, s->master);
	}
	redis_start_waiting(r);
}

static void ask(struct redis_sentinel *s)
{
	if (s->link->step == LINK_UP && !s->asking) {
		s->asking = true;
		s->asked_ms = uv_now(s->redis->loop);
		redis_link_askf(s->link, on_master, s, "SENTINEL get-master-addr-by-name %s",
			s->redis->url.master);
	}
}

/* Do the last answers of the Sentinels confirm the master? There must be a master. */
static bool has_enough_votes(const struct redis *r)
{
	const size_t votes = votes_for(r, r->map.links->addr);
	const struct redis_sentinel *s;
	size_t listed = 0, answering = 0;

	LL_FOREACH (r->sentinels, s) {
		listed++;
		answering += counts(s);
	}
	return 2 * votes >= listed && 2 * votes > answering;
}

void redis_sentinels_tick(struct redis *r)
{
	uint64_t now_ms = uv_now(r->loop);
	struct redis_sentinel *s;

	LL_FOREACH (r->sentinels, s) {
		redis_link_tick(s->link);
		if (now_ms >= s->asked_ms + ASK_EVERY_MS) {
			ask(s);
		}
	}
	if (r->sentinels != NULL && r->map.links != NULL) {
		r->map.links->replicas.unconfirmed = !has_enough_votes(r);
	}
}

bool redis_sentinels_confirm(struct redis *r, uint64_t since_ms)
{
	struct redis_sentinel *s;
	bool all = true;

	if (r->sentinels == NULL) {
		return true;
	}
	LL_FOREACH (r->sentinels, s) {
		if (counts(s) && s->current_ms <= since_ms) {
			all = false;
			ask(s);
		}
	}
	return all && has_enough_votes(r);
}
