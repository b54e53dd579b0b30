/*
 * inherited_values.c - cached values at a takeover: core/node/takeover.c.
 *
 * The successor has no line and no dirty copy. So a drain writes all changes back, and has the
 * kernel drop its pages. Pages that a crash has left keep all values from changing (sync.c).
 */
#include <utlist.h>

#include "core/cache/internal.h"
#include "core/plant.h"

void caches_drain(struct node *n)
{
	struct cache_image *im, *next;

	DL_FOREACH_SAFE (n->caches->images, im, next) {
		image_write(n, im);
	}
	lines_shutdown(n);
}

const char *caches_drain_obstacle(const struct node *n, bool stopped)
{
	const struct cache_image *im;
	const struct core_cache_op *op;

	/* The successor of a drained process takes for granted that the kernel has no pages. */
	if (n->caches->n_keeps > 0 ||
		(n->caches->inherited_pages && !NODE_PLANTED(PLANT_RESTART_LEAVES_PAGES))) {
		return "the kernel has not dropped the cached values yet";
	}
	DL_FOREACH (n->caches->images, im) {
		if (im->held_until_ms != 0) {
			return "a program is writing a new value";
		}
	}
	if (stopped && n->caches->images != NULL) {
		return "changed values are not written back";
	}
	DL_FOREACH (stopped ? n->caches->ops : NULL, op) {
		/* Only those that wait for a value are asked for again. */
		if (op->packed != NULL || !core_cache_has_not_begun(op)) {
			return "a request for a value is not answered";
		}
	}
	return stopped && n->caches->gone != NULL ? "a removed value is still in use" : NULL;
}

void caches_inherit_pages(struct node *n)
{
	n->caches->inherited_pages = true;
}

bool caches_have_old_pages(const struct node *n)
{
	return n->caches->inherited_pages || n->now_ms < n->lease.saved.dead_pages_ms;
}

bool core_cache_has(struct core *c, uint64_t file, uint64_t version)
{
	const struct value *v = state_value(node_of_core(c)->state, file);

	if (version == UINT64_MAX) {
		return v != NULL && !losses_have(node_of_core(c), file);
	}
	return v != NULL && value_version(v) >= version;
}

void core_cache_emptied(struct core *c)
{
	node_of_core(c)->caches->inherited_pages = false;
}

void caches_inherit_loss(struct node *n, const Wire__SavedLoss *w)
{
	losses_add(n, w);
}
