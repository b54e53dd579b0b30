/*
 * drain.c - cached values, when a new process takes over from the former one: core/node/takeover.c.
 *
 * The new process has no line and no image. So the former one writes all changes back, and has the
 * kernel drop what it keeps of the values, before it goes.
 */
#include <utlist.h>

#include "core/cache/internal.h"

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

	if (n->caches->n_keeps > 0) {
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

void caches_relay_write(const struct node *n, Wire__SavedNode *w)
{
	size_t count = losses_count(n);
	Wire__SavedLoss *losses = xcalloc(count, sizeof *losses);

	w->losses = xcalloc(count + 1, sizeof(*w->losses));
	w->losses[0] = losses; /* for caches_relay_written() */
	w->n_losses = losses_to_wire(n, losses, w->losses);
}

void caches_relay_written(Wire__SavedNode *w)
{
	free(w->losses[0]);
	free(w->losses);
}

/* Nobody told the kernel to drop what it keeps of the values, before the former process was
 * killed. */
void caches_inherit_pages(struct node *n, const Wire__SavedNode *w)
{
	n->caches->inherited_pages = w->crashed;
}

bool core_cache_has(struct core *c, uint64_t file, uint64_t version)
{
	const struct value *v = state_value(node_of_core(c)->state, file);

	return v != NULL && value_version(v) >= version;
}

void core_cache_emptied(struct core *c)
{
	node_of_core(c)->caches->inherited_pages = false;
}

void caches_inherit_losses(struct node *n, const Wire__SavedNode *w)
{
	for (size_t i = 0; i < w->n_losses; i++) {
		losses_add(n, w->losses[i]->file, w->losses[i]->revision);
	}
}
