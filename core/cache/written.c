/*
 * written.c - up to which of this node's own changes main memory is complete.
 *
 * The changes of all values share one count. A dirty copy with changes of this node has the number
 * up to which main memory has them, and each write-back raises it. So later changes never prolong a
 * wait for earlier ones. Three operations wait (docs/internals/decisions/0042):
 *
 *   an acknowledgement (core/queues/ack.c)   until main memory has all earlier changes
 *   core_cache_follow() (op.c)               the same; for the record of a periodic job
 *   a push (core/queues/op.c)                until the earlier changes that were closed are in
 *                                            main memory, or submitted and sure to be applied
 */
#include <utlist.h>

#include "core/cache/internal.h"

bool image_has_own_changes(const struct node *n, const struct cache_image *im)
{
	const struct value *v = state_value(n->state, im->is.file);

	return im->own > (v != NULL ? v->revision : 0);
}

void image_count_change(struct node *n, struct cache_image *im)
{
	if (!image_has_own_changes(n, im)) {
		im->written = n->caches->last_change;
	}
	im->own = im->is.revision;
	n->caches->last_change++;
}

bool image_is_awaited(const struct node *n, const struct cache_image *im)
{
	return im->written < n->caches->awaited && image_has_own_changes(n, im);
}

uint64_t caches_last_change(const struct node *n)
{
	return n->caches->last_change;
}

bool caches_have_written(struct node *n, uint64_t change)
{
	uint64_t written = n->caches->last_change;
	const struct cache_image *im;

	if (change <= n->caches->written) {
		return true;
	}
	DL_FOREACH (n->caches->images, im) {
		if (im->written < written && image_has_own_changes(n, im)) {
			written = im->written;
		}
		if (written < change) {
			return false;
		}
	}
	n->caches->written = written;
	return true;
}

void caches_hurry(struct node *n, uint64_t change)
{
	struct cache_image *im;

	if (change <= n->caches->awaited) {
		return;
	}
	n->caches->awaited = change;
	DL_FOREACH (n->caches->images, im) {
		if (image_is_awaited(n, im)) {
			image_write(n, im);
		}
	}
}

/* --- closed changes --------------------------------------------------------------------------- */

void image_close(struct node *n, struct cache_image *im)
{
	im->closed = im->own;
	n->caches->may_lack_closed = true;
}

void core_cache_close(struct core *c, uint64_t file)
{
	struct node *n = node_of_core(c);
	struct cache_image *im = image_find(n, file);

	if (im != NULL) {
		image_close(n, im);
	}
}

bool image_has_closed_changes(const struct node *n, const struct cache_image *im)
{
	const struct value *v = state_value(n->state, im->is.file);

	return im->closed > (v != NULL ? v->revision : 0);
}

struct cache_mark caches_mark(struct node *n)
{
	struct caches *c = n->caches;
	const struct cache_image *im = c->may_lack_closed ? c->images : NULL;

	while (im != NULL && !image_has_closed_changes(n, im)) {
		im = im->next;
	}
	c->may_lack_closed = im != NULL;
	return (struct cache_mark){im != NULL ? c->last_change : 0, c->n_closed_lost};
}

/* Does `what` have the closed changes up to `change`? It has all changes up to `through`. */
static bool covers(const struct cache_image *im, const struct cache_value *what, uint64_t through,
	uint64_t change)
{
	return what->data != NULL && (what->revision >= im->closed || through >= change);
}

/* Returns as caches_send(), for a dirty copy that has such changes. */
static enum status send_image(struct node *n, struct cache_image *im, uint64_t change)
{
	if (im->flight.data == NULL) {
		if (!covers(im, &im->before, im->before_change, change)) {
			image_release(
				n, im); /* a program has closed it while another one holds it */
		}
		image_write(n, im);
	}
	im->bulk.is_followed = true;
	return covers(im, &im->flight, im->flight_change, change) && image_flight_is_sure(n, im)
		       ? ST_OK
		       : ST_WAITING;
}

enum status caches_send(struct node *n, struct cache_mark mark)
{
	enum status result = ST_OK;
	struct cache_image *im;

	if (mark.change == 0) {
		return ST_OK;
	}
	if (mark.n_lost != n->caches->n_closed_lost) {
		return ST_LOST;
	}
	DL_FOREACH (n->caches->images, im) {
		if (im->written < mark.change && image_has_closed_changes(n, im)) {
			const enum status st = send_image(n, im, mark.change);

			result = st == ST_OK ? result : st;
		}
	}
	return result;
}
