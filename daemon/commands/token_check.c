/*
 * token_check.c - finds out whether the servers accept a client token, by greeting one of them.
 */
#include <microhttpd.h>
#include <stdio.h>

#include "common/files.h"
#include "include/coordfs/util.h"
#include "daemon/net/clients/dial.h"
#include "daemon/net/clients/greeting.h"
#include "daemon/server/start.h"
#include "ctl/ctl.h"
#include "daemon/commands/token_check.h"

#define ATTEMPT_MS 10000 /* for each address; arbitrary */
/* A server may not have applied a token that another one has just made. */
#define ROUNDS 3
#define PAUSE_MS 300

struct check {
	bool admitted, refused, over;
	char fault[RAFT_ADDR_MAX + GREETING_REASON_MAX + 3];
};

static void on_admitted(
	void *ctx, struct channel *c, const char *addr, uint64_t server, uint64_t took_ms)
{
	struct check *check = ctx;

	check->admitted = check->over = true;
	channel_close(c);
}

/* A refusal of the token says more than a server that is down. */
static void on_failed(void *ctx, const char *addr, unsigned status, const char *reason)
{
	struct check *check = ctx;

	if (!check->refused) {
		check->refused = status == MHD_HTTP_FORBIDDEN;
		(void)snprintf(check->fault, sizeof check->fault, "%s: %s", addr, reason);
	}
}

static void on_over(void *ctx, bool slow)
{
	((struct check *)ctx)->over = true;
}

static void dial_all(uv_loop_t *loop, struct uplink_options *o, struct check *check)
{
	const struct server_addr *order[SERVERS_MAX];
	struct dial *d =
		dial_new(loop, o, &(struct dial_events){check, on_admitted, on_failed, on_over});
	struct servers servers;

	servers_init(&servers, NULL, o->servers, greeting_number(o->key));
	servers_order(&servers, "", 0, order);
	uv_update_time(loop);
	dial_begin(d, &(struct dial_round){order, servers.n, ATTEMPT_MS, false});
	for (check->over = false; !check->over;) {
		(void)uv_run(loop, UV_RUN_ONCE); /* the dial has a timer until it is over */
	}
	dial_close(d);
	servers_fini(&servers);
	(void)uv_run(loop, UV_RUN_NOWAIT); /* closes the handles */
}

static struct check try_token(const char *servers, const struct client_token *token)
{
	struct uplink_options o = {.servers = servers, .token = *token};
	struct check check = {0};

	/* A key of its own: with that of the running client, the server would drop that client. */
	if (start_draw(o.key, sizeof o.key) < 0) {
		ctl_fail(CTL_FAILED, "the system has no random numbers");
	}
	dial_all(uv_default_loop(), &o, &check);
	for (unsigned i = 1; i < ROUNDS && check.refused && !check.admitted; i++) {
		uv_sleep(PAUSE_MS);
		dial_all(uv_default_loop(), &o, &check);
	}
	return check;
}

/* The servers that the last `join` has written down. NULL: none. The caller frees the text. */
static char *former_servers(const struct places *p)
{
	CLEANUP(fclosep) FILE *f = fopen(p->client_options, "re");
	char *list = NULL;

	if (f != NULL && fscanf(f, "--connect %ms", &list) == 1 && !servers_valid(list)) {
		free(TAKE(list));
	}
	return list;
}

bool token_check(const struct places *p, const char *servers, const struct client_token *token)
{
	CLEANUP(freep) char *former = former_servers(p);
	struct check check = try_token(servers, token);

	if (!check.admitted) {
		ctl_fail(CTL_FAILED,
			"this client keeps its token, as no server accepts the new one. %s",
			check.fault);
	}
	if (former == NULL || strcmp(former, servers) == 0) {
		return true;
	}
	check = try_token(former, token);
	if (check.refused && !check.admitted) {
		ctl_fail(CTL_FAILED,
			"this client keeps its token, as the new one is of another cluster than "
			"%s. "
			"To add that cluster, give it a name of its own with --name. To move "
			"there, "
			"first stop the client, and delete %s",
			former, p->client_token);
	}
	return check.admitted;
}
