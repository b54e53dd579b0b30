/*
 * hold.c - hold values back from other nodes while their writer fills them: see
 * core_cache_release().
 *
 *   change with `hold` --> held --released, synced, renamed, or timeout--> an ordinary image
 *
 * The line of a held value stays on this node, and main memory gets the value as it was before.
 */
#include "include/coordfs/guess.h"
#include "core/cache/internal.h"

#define SERIES_MS 20 /* between two new values of a series; arbitrary */

void image_hold(struct node *n, struct cache_image *im)
{
	if (im->held_until_ms != 0) {
		return;
	}
	if (image_is_owed(n, im) && (!im->hidden || im->show)) {
		im->before = im->is;
		im->before.data = core_data_ref(im->is.data);
	}
	im->before_change = n->caches->last_change;
	im->held_since_ms = n->now_ms;
	im->held_until_ms = n->now_ms + CORE_CACHE_HOLD_MS;
}

void images_write_deferred(struct node *n)
{
	struct cache_image *im =
		n->caches->deferred != 0 ? image_find(n, n->caches->deferred) : NULL;

	n->caches->deferred = 0;
	if (im != NULL && im->hidden) { /* else it was written meanwhile, and changed again */
		image_write(n, im);
	}
}

/* A new value is written soon, as it would be removed with the session. But in a series of new
 * values, that write would keep the disks busy when the next creation comes. So it then shares the
 * commit of that creation, or goes at the next tick. Listings have the name already, and a node
 * that wants the value recalls its line, which writes it at once. */
static void write_new(struct node *n, struct cache_image *im)
{
	struct caches *c = n->caches;

	images_write_deferred(n);
	if (c->last_new_ms != 0 && n->now_ms < c->last_new_ms + SERIES_MS) {
		guess_count_in(n->o.guesses, GUESS_SERIES_OF_VALUES);
		c->deferred = im->is.file;
	} else {
		image_write(n, im);
	}
	c->last_new_ms = n->now_ms;
}

void image_release(struct node *n, struct cache_image *im)
{
	if (im->held_until_ms == 0) {
		return;
	}
	core_data_unref(TAKE(im->before.data));
	im->held_until_ms = 0;
	if (image_is_owed(n, im)) {
		/* Write it at the next tick. If it were overdue already, the node would refuse all
		 * other changes until then. */
		im->since_ms = MAX(im->since_ms + n->o.writeback_ms / 2, n->now_ms) -
			       n->o.writeback_ms / 2;
		images_due(n, im->since_ms);
	}
	if (im->hidden) {
		write_new(n, im);
	} else if (im->is.attr.maker.session != 0) {
		image_write(n, im);
	}
	ops_watched(n, im->line);
	line_queue(n, im->line);
}

bool images_are_held(const struct cache_line *l)
{
	const struct cache_image *im = l->images;

	while (im != NULL && im->held_until_ms == 0) {
		im = im->line_next;
	}
	return im != NULL;
}

bool image_waits_before(const struct node *n, const struct cache_image *im)
{
	return im->before.data != NULL && cache_value_is_news(n, &im->before);
}

bool core_cache_is_held(struct core *c, uint64_t file)
{
	const struct cache_image *im = image_find(node_of_core(c), file);

	return im != NULL && im->held_until_ms != 0;
}

void core_cache_release(struct core *c, uint64_t file)
{
	struct node *n = node_of_core(c);
	struct cache_image *im = image_find(n, file);

	if (im != NULL) {
		image_release(n, im);
	}
}
