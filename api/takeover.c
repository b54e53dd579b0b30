/*
 * takeover.c - what becomes of clients when this process ends.
 *
 * A new process that takes over gets their connections (api/httpd/takeover.c), and finds their
 * locks (orphans.c) and messages (queues.c) in the core. Before a clean stop, clients that have
 * asked for notice get time to let go, and a lock stays for the lease that it was promised for.
 */
#include <unistd.h>

#include "api/locks/hold.h"

/* With the rest of a shutdown, this is below the 15 s that the systemd unit allows. A promise can
 * be longer if --ttl is. If coordd is killed for that, its session keeps the promise. */
#define STOP_NOTICE_MAX_MS 10000u
#define STOP_POLL_MS 10u

void api_turn(struct api *a)
{
	const bool revoked = a->o.is_client && api_health(a).revoked;

	orphans_adopt(a);
	api_checks_turn(a);
	if (a->wants_review) {
		a->wants_review = false;
		api_review_at(a, 0);
	}
	if (revoked && !a->was_revoked) {
		api_pushes_give_up(a);
	}
	a->was_revoked = revoked;
}

/* --- notice ---------------------------------------------------------------------------- */

static void on_stop_poll(struct due *d)
{
	struct api *a = CONTAINER_OF(d, struct api, stop);

	a->o.begin(a->o.ctx);
	if (api_locks_delay_stop(a) || (api_stops_in_ms(a) > 0 && api_queues_need_notice(a))) {
		due_set(&a->dues, d, STOP_POLL_MS, on_stop_poll);
	} else {
		a->may_stop(a->o.ctx);
	}
}

void api_give_notice(struct api *a, void (*may_stop)(void *ctx))
{
	a->o.begin(a->o.ctx);
	a->may_stop = may_stop;
	a->stop_ms = uv_now(a->dues.loop) + api_notice_ms(a, STOP_NOTICE_MAX_MS);
	on_stop_poll(&a->stop);
}

/* --- the old process ------------------------------------------------------------------- */

void api_pause(struct api *a, bool stop)
{
	core_receipts_listen(a->o.core, stop ? NULL : api_jobs_receipt, a);
	if (a->socket != NULL) {
		httpd_pause(a->socket, stop);
	}
	if (a->tcp != NULL) {
		httpd_pause(a->tcp, stop);
	}
}

const char *api_drain_obstacle(const struct api *a)
{
	return (a->socket != NULL && httpd_is_busy(a->socket)) ||
			       (a->tcp != NULL && httpd_is_busy(a->tcp))
		       ? "a change or a download by a client of the HTTP API is not finished"
		       : NULL;
}

struct writing {
	Wire__SavedApi *to;
	bool tcp;
};

static void write_connection(void *arg, const struct http_connection *c)
{
	const struct writing *w = arg;
	Wire__SavedApi *to = w->to;
	Wire__SavedConnection *one = xmalloc(sizeof *one);

	wire__saved_connection__init(one);
	one->fd = c->fd;
	one->tcp = w->tcp;
	one->request = (ProtobufCBinaryData){.data = (uint8_t *)c->request, .len = c->len};
	one->asked_ns = c->asked_ns;
	to->connections =
		xrealloc(to->connections, (to->n_connections + 1) * sizeof(*to->connections));
	to->connections[to->n_connections++] = one;
}

void api_save_connections(const struct api *a, Wire__SavedApi *ret_w)
{
	wire__saved_api__init(ret_w);
	if (a->socket != NULL) {
		httpd_hand_over(a->socket, write_connection, &(struct writing){ret_w, false});
	}
	if (a->tcp != NULL) {
		httpd_hand_over(a->tcp, write_connection, &(struct writing){ret_w, true});
	}
}

void api_free_connections(Wire__SavedApi *w)
{
	for (size_t i = 0; i < w->n_connections; i++) {
		free(w->connections[i]->request.data);
		free(w->connections[i]);
	}
	free(w->connections);
}

/* --- the new process ------------------------------------------------------------------- */

void api_adopt_connections(struct api *a, const Wire__SavedApi *w)
{
	for (size_t i = 0; i < w->n_connections; i++) {
		const Wire__SavedConnection *from = w->connections[i];
		struct httpd *h = from->tcp ? a->tcp : a->socket;
		const struct http_connection c = {.fd = from->fd,
			.request = (char *)from->request.data,
			.len = from->request.len,
			.asked_ns = from->asked_ns};

		if (h != NULL) {
			httpd_adopt(h, &c);
		} else {
			(void)close(c.fd); /* the client notices that */
		}
	}
}
