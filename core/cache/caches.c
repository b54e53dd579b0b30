/*
 * caches.c - connects the parts of cached values: see internal.h.
 */
#define XXH_INLINE_ALL
#include <utlist.h>
#include <xxhash.h>

#include "core/cache/makers.h"
#include "core/plant.h"

void caches_init(struct node *n)
{
	n->caches = xcalloc(1, sizeof *n->caches);
}

uint64_t cache_key(uint64_t dir, struct core_name name)
{
	uint8_t key[VALUE_KEY_BYTES_MAX];
	size_t len = value_key(dir, name, key);

	return XXH3_64bits(key, len); /* the same on all machines */
}

uint64_t cache_key_of(const struct value *v)
{
	return XXH3_64bits(v->key, v->key_len);
}

uint64_t cache_home_of(const struct node *n, uint64_t key)
{
	return ring_owner_of(&n->ring, key);
}

void caches_view_changed(struct node *n)
{
	cache_sync_view_changed(n);
	losses_view_changed(n);
	images_view_changed(n);
	loans_end(n); /* the new homes do not know of them */
	lines_view_changed(n);
	caches_retry_waits(n);
}

void caches_restored(struct node *n)
{
	caches_announce(n, &(struct value_change){.kind = CORE_CHANGE_UNKNOWN});
	recent_forget(n);
	ops_restored(n);
	if (state_epoch(n->state) != n->caches->epoch) {
		caches_view_changed(n);
	} else {
		client_lists_restored(n);
	}
}

void caches_session_lost(struct node *n)
{
	if (NODE_PLANTED(PLANT_CACHE_OUTLIVES)) {
		return;
	}
	ops_session_lost(n); /* first, because operations and commits have pinned lines */
	commits_session_lost(n);
	images_session_lost(n);
	loans_end(n);
	lines_session_lost(n);
}

void caches_frame(struct node *n, uint64_t from, const Wire__Frame *f)
{
	uint64_t epoch = state_epoch(n->state);

	/* Drop frames of another view: a node that is behind asks again when it has caught up. */
	if (f->body_case == WIRE__FRAME__BODY_CACHE_WANT && f->cache_want->epoch == epoch) {
		if (client_lists_admit(n, from)) {
			home_want(n, from, f->cache_want);
		}
	} else if (f->body_case == WIRE__FRAME__BODY_CACHE_GRANT &&
		   f->cache_grant->epoch == epoch) {
		line_granted(n, f->cache_grant);
	} else if (f->body_case == WIRE__FRAME__BODY_CACHE_RECALL &&
		   f->cache_recall->epoch == epoch) {
		line_recalled(n, f->cache_recall);
	} else if (f->body_case == WIRE__FRAME__BODY_CACHE_RETURN &&
		   f->cache_return->epoch == epoch) {
		if (client_lists_admit(n, from)) {
			home_returned(n, from, f->cache_return);
		}
	} else if (f->body_case == WIRE__FRAME__BODY_CACHE_ASK && f->cache_ask->epoch == epoch) {
		cache_sync_ask(n, from);
	} else if (f->body_case == WIRE__FRAME__BODY_CACHE_HELD && f->cache_held->epoch == epoch) {
		cache_sync_held(n, from, f->cache_held);
	} else if (f->body_case == WIRE__FRAME__BODY_CACHE_LOAN &&
		   f->cache_loan->grant->epoch == epoch) {
		loan_received(n, f->cache_loan);
	} else if (f->body_case == WIRE__FRAME__BODY_CACHE_STALL) {
		stall_reported(n, f->cache_stall);
	}
}

/* Limits for one tick, of expired values at all homes and of those at this one; arbitrary. */
#define EXPIRED_PER_TICK 2048u
#define REMOVALS_PER_TICK 64u

static void expire(struct node *n)
{
	const struct expiry_time now = {log_time_steady(cluster_clock_now(n)), n->now_ms};
	unsigned removals = 0;

	state_find_expired(n->state, now);
	for (unsigned i = 0; i < EXPIRED_PER_TICK && removals < REMOVALS_PER_TICK; i++) {
		const struct value *v = state_value_expired(n->state, now);

		if (v == NULL) {
			return;
		}
		if (cache_home_of(n, cache_key_of(v)) == n->o.raft.id) {
			op_expire(n, v, false);
			removals++;
		}
	}
}

void caches_tick(struct node *n)
{
	images_write_deferred(n);
	throttle_tick(n);
	images_tick(n);
	losses_tick(n);
	loans_tick(n);
	idle_lines_tick(n);
	ops_tick(n);
	commits_tick(n);
	home_tick(n);
	cache_sync_tick(n);
	ephemeral_tick(n);
	if (!n->o.client && !n->stopping && node_lives(n) && cluster_clock_is_known(n)) {
		expire(n);
	}
}

void caches_turn(struct node *n)
{
	cache_sync_turn(n);
	home_slice(n);
	bytes_turn(n);
	ops_turn(n);
	lines_evict(n);
	lines_late(n);
	while (n->caches->home_work != NULL || n->caches->work != NULL || permits_turn(n)) {
		home_turn(n);
		lines_turn(n);
	}
}

bool caches_want_turn(const struct node *n)
{
	return n->caches->unsorted != NULL || n->caches->home_lists != NULL ||
	       n->caches->former_home != NULL;
}

void caches_shutdown(struct node *n)
{
	struct cache_image *im, *next;

	makers_clear(n, true);
	ops_shutdown(n);
	commits_shutdown(n);
	DL_FOREACH_SAFE (n->caches->images, im, next) {
		image_write(n, im);
	}
	lines_shutdown(n);
}

bool caches_are_closed(const struct node *n)
{
	return n->caches->images == NULL && n->caches->n_keeps == 0;
}

bool caches_dirty(const struct node *n)
{
	return n->caches->images != NULL;
}

void caches_fini(struct node *n)
{
	makers_clear(n, false);
	checks_fini(n);
	commits_fini(n);
	ops_fini(n);
	images_fini(n);
	losses_fini(n);
	recent_forget(n);
	bytes_fini(n);
	lines_fini(n);
	home_fini(n);
	own_lists_clear(n);
	client_lists_clear(n);
	free(n->caches->heard);
	free(n->caches);
}
