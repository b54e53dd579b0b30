/*
 * catch_up.c - delays a request that is answered from memory, until this node has applied all that
 * was committed when the request came. fs/base/catch_up.c does the same for the mount.
 */
#include "api/internal.h"

struct waiting {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_queue_op *op;     /* borrowed from the core */
	api_handler *answer;
	struct fields fields; /* its texts are borrowed from the request */
};

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct waiting *w = arg;

	http_wait(w->request, NULL, NULL);
	if (st == ST_OK) {
		w->answer(w->api, w->request, &w->fields);
	} else {
		api_refuse_status(w->request, st);
	}
	free(w);
}

static void on_client_gone(void *arg)
{
	struct waiting *w = arg;

	w->api->o.begin(w->api->o.ctx);
	core_queue_forget(w->api->o.core, w->op);
	free(w);
}

void api_catch_up(
	struct api *a, struct http_request *r, const struct fields *f, api_handler *answer)
{
	struct waiting *w = xmalloc(sizeof *w);

	*w = (struct waiting){.api = a, .request = r, .answer = answer};
	if (f != NULL) {
		w->fields = *f;
	}
	http_repeatable(r);
	http_wait(r, on_client_gone, w);
	w->op = core_queue_catch_up(a->o.core, on_caught_up, w);
}
