/*
 * one_node.c - gets several reports from the same node, also through a proxy.
 */
#include "ctl/http/one_node.h"

#include <inttypes.h>
#include <stdio.h>

#include "ctl/ctl.h"

/* Both are arbitrary. */
#define ALIGN_MAX_MS 3000u /* for all reports */
#define ASKS_MAX 32u       /* for each report */

bool one_node_differs(const struct answer *a, const struct answer *b)
{
	return a->node != 0 && b->node != 0 && a->node != b->node;
}

/* Returns whether `report` is now from the node of `first`. */
static bool align(struct client *c, const struct call *call, const struct answer *first,
	struct answer *report)
{
	for (unsigned i = 0; one_node_differs(first, report); i++) {
		struct answer again;

		if (i == ASKS_MAX || ctl_left_ms(call->deadline_ms) == 0) {
			return false;
		}
		again = client_call(c, call);
		if (again.status == 200) {
			answer_fini(report);
			*report = again;
		} else {
			answer_fini(&again);
		}
	}
	return true;
}

void one_node_align(struct client *c, const char *const *paths, struct answer *reports, size_t n)
{
	const uint64_t end_ms = call_in(ALIGN_MAX_MS);

	for (size_t i = 1; i < n; i++) {
		if (!align(c, &(struct call){paths[i], .deadline_ms = end_ms}, reports,
			    &reports[i])) {
			(void)fprintf(stderr,
				"coordctl: warning: this report mixes answers of the nodes %" PRIu64
				" and %" PRIu64
				": for the view of one node, give --url its address\n",
				reports[0].node, reports[i].node);
			return;
		}
	}
}
