/*
 * throttle.c - while a replica of the store lags, only the writers of large values wait for it.
 *
 * Much waits for a write-back: all changes once it is overdue, pushes, acknowledgements, and other
 * nodes that want the value. None of them may pass it. So a write-back that has waited PATIENCE_MS
 * for the store, and holds up any of them, goes into the log.
 *
 * To keep that rare, the node accepts only as many bytes of large values as the replica confirms in
 * TARGET_MS. After a write-back has gone into the log, the node accepts none until the replica has
 * confirmed the put that was given up. A slow link shows only under load, so the window also begins
 * small while no replica lags, and doubles with each write-back.
 */
#include <utlist.h>

#include "core/cache/internal.h"
#include "core/store/store.h"

/* All four are arbitrary. A name must change within CORE_NAME_TIMEO_MS. */
#define PATIENCE_MS 2000
#define TARGET_MS 1000
#define WINDOW_MIN_BYTES (UINT64_C(64) << 10)
#define WINDOW_FIRST_BYTES (UINT64_C(2) << 20) /* the least while no replica lags */

/* --- writers of large values ---------------------------------------------------------------- */

bool throttle_is_closed(const struct node *n)
{
	const struct cache_throttle *t = &n->caches->throttle;

	if (!store_lags(n)) { /* a value that is still being filled does not count */
		return t->sent_bytes >= MAX(t->window_bytes, WINDOW_FIRST_BYTES) &&
		       n->caches->loads != NULL;
	}
	return t->bytes >= MAX(t->window_bytes, WINDOW_MIN_BYTES) || t->given_up.number != 0 ||
	       images_are_overdue(n);
}

void throttle_count(struct node *n, struct cache_image *im, uint64_t bytes)
{
	const uint64_t size = core_data_size(im->is.data);

	bytes = MIN(bytes, size - MIN(im->bulk.unsent_bytes, size));
	im->bulk.unsent_bytes += bytes;
	n->caches->throttle.bytes += bytes;
}

void throttle_flight_begins(struct node *n, struct cache_image *im)
{
	if (im->held_until_ms == 0) {
		n->caches->throttle.sent_bytes += im->bulk.unsent_bytes;
		im->bulk.sent_bytes += im->bulk.unsent_bytes;
		im->bulk.unsent_bytes = 0;
	}
	im->bulk.sent_ms = n->now_ms;
	im->bulk.pending_bytes = n->caches->throttle.bytes;
	im->bulk.is_followed = false;
}

/* The window follows the rate at which the bytes have left. Only a window in use grows. */
static void adapt_window(struct node *n, const struct cache_image *im)
{
	struct cache_throttle *t = &n->caches->throttle;
	const uint64_t took_ms = MAX(n->now_ms - im->bulk.sent_ms, 1);
	const uint64_t fits = im->bulk.pending_bytes * TARGET_MS / took_ms;

	if (im->in_log || store_state(n) != STORE_READY) {
		t->window_bytes = 0;
	} else if (took_ms > TARGET_MS) {
		t->window_bytes = MIN(t->window_bytes, fits);
	} else {
		t->window_bytes = MAX(t->window_bytes, MIN(fits, 2 * im->bulk.pending_bytes));
	}
}

void throttle_flight_arrived(struct node *n, struct cache_image *im)
{
	if (im->bulk.sent_bytes > 0) {
		adapt_window(n, im);
		n->caches->throttle.bytes -= im->bulk.sent_bytes;
		n->caches->throttle.sent_bytes -= im->bulk.sent_bytes;
		im->bulk.sent_bytes = 0;
	}
}

void throttle_image_dropped(struct node *n, struct cache_image *im)
{
	throttle_flight_arrived(n, im); /* the log's entry may come before its result */
	n->caches->throttle.bytes -= im->bulk.unsent_bytes;
}

/* --- puts that were given up ---------------------------------------------------------------- */

void throttle_drop_put(struct node *n)
{
	struct stored_thing *given_up = &n->caches->throttle.given_up;

	if (given_up->number != 0) {
		store_drop_thing(n, given_up);
	}
	*given_up = (struct stored_thing){0};
}

void throttle_keep_put(struct node *n, const struct stored_thing *thing)
{
	throttle_drop_put(n);
	n->caches->throttle.given_up = *thing;
}

bool throttle_has_put(const struct node *n, const struct stored_thing *thing)
{
	const struct stored_thing *given_up = &n->caches->throttle.given_up;

	return given_up->number == thing->number && given_up->incarnation == thing->incarnation;
}

/* --- everybody else ------------------------------------------------------------------------- */

static bool holds_others_up(const struct node *n, const struct cache_image *im)
{
	const struct cache_line *l = im->line;

	return im->bulk.is_followed || image_is_awaited(n, im) || l->pinned != NULL ||
	       (l->recall != RECALL_NOT && (l->recall != RECALL_EVICT || l->waits != NULL)) ||
	       (n->caches->throttle.others_wait &&
		       n->now_ms >= im->flight_since_ms + n->o.writeback_ms);
}

/* A put behind one that was given up has no better chance. */
bool throttle_gives_up(const struct node *n, const struct cache_image *im)
{
	return im->loads != NULL && store_lags(n) &&
	       (n->now_ms >= im->bulk.sent_ms + PATIENCE_MS ||
		       n->caches->throttle.given_up.number != 0) &&
	       holds_others_up(n, im);
}

bool throttle_awaits(const struct node *n, const struct cache_image *im)
{
	return n->caches->throttle.writers_wait && im->bulk.unsent_bytes > 0;
}

void throttle_tick(struct node *n)
{
	struct cache_throttle *t = &n->caches->throttle;
	const struct core_cache_op *op;

	if (store_lags(n) && !t->lagged) {
		t->window_bytes = 0; /* it was measured without the lag */
	}
	t->lagged = store_lags(n);
	t->writers_wait = t->others_wait = false;
	if (!t->lagged) {
		throttle_drop_put(n);
		return;
	}
	DL_FOREACH (n->caches->ops, op) {
		t->writers_wait = t->writers_wait || op->state == CACHE_OP_THROTTLED;
		t->others_wait = t->others_wait ||
				 (op->state == CACHE_OP_WAITS && op->change && op->packed == NULL &&
					 !op->is_permit && !op->is_bulk);
	}
}
