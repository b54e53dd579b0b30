/*
 * written.c - up to which of this node's own changes main memory is complete.
 *
 * Acknowledgements of messages wait for that (core/queues/ack.c). The changes of all values share
 * one count. An image with changes of this node has the number up to which main memory has them,
 * and each write-back raises it. So later changes never prolong a wait for earlier ones.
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
