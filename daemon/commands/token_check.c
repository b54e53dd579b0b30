/*
 * token_check.c - finds out whether the servers accept a client token, by greeting them.
 */
#include <inttypes.h>
#include <microhttpd.h>
#include <stdio.h>

#include "common/files.h"
#include "include/coordfs/util.h"
#include "daemon/net/clients/dial.h"
#include "daemon/net/clients/greeting.h"
#include "daemon/server/start.h"
#include "ctl/ctl.h"
#include "ctl/http/client.h"
#include "ctl/table.h"
#include "daemon/commands/token_check.h"

#define ATTEMPT_MS 10000 /* for each address; arbitrary */
/* A server may not have applied a token that another one has just made. */
#define ROUNDS 3
#define PAUSE_MS 300

struct check {
	struct known_cluster only; /* as in dial_round */
	bool met_other;            /* than that cluster */
	bool admitted, refused, over;
	uint64_t server; /* that has admitted */
	char fault[RAFT_ADDR_MAX + GREETING_REASON_MAX + 3];
};

static void on_admitted(void *ctx, struct channel *c, const struct admission *by)
{
	struct check *check = ctx;

	check->admitted = check->over = true;
	check->server = by->server;
	channel_close(c);
}

/* A refusal of the token says more than a server that is down. */
static void on_failed(void *ctx, const char *addr, unsigned status, const char *reason)
{
	struct check *check = ctx;

	check->met_other |= status == MHD_HTTP_MISDIRECTED_REQUEST;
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
	dial_begin(d, &(struct dial_round){order, servers.n, ATTEMPT_MS, .only = check->only});
	for (check->over = false; !check->over;) {
		(void)uv_run(loop, UV_RUN_ONCE); /* the dial has a timer until it is over */
	}
	dial_close(d);
	servers_fini(&servers);
	(void)uv_run(loop, UV_RUN_NOWAIT); /* closes the handles */
}

/* `cluster` 0: any. */
static struct check try_cluster(
	const char *servers, const struct client_token *token, uint64_t cluster)
{
	struct uplink_options o = {.servers = servers, .token = *token};
	struct check check = {.only = {cluster, token->id}};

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

static struct check try_token(const char *servers, const struct client_token *token)
{
	return try_cluster(servers, token, 0);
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

bool token_check_finds_other_cluster(
	const struct places *p, const char *servers, const struct client_token *token)
{
	const struct check check = try_cluster(servers, token, servers_saved_cluster(p->dir));

	return check.met_other && !check.admitted;
}

/* --- all servers ----------------------------------------------------------------------- */

struct admitting {
	uint64_t servers[SERVERS_MAX];
	size_t n;
};

static bool has_server(const struct admitting *all, uint64_t server)
{
	for (size_t i = 0; i < all->n; i++) {
		if (all->servers[i] == server) {
			return true;
		}
	}
	return false;
}

static void try_address(struct admitting *all, const char *addr, const struct client_token *token)
{
	const struct check check = try_token(addr, token);

	if (!check.admitted) {
		CLEANUP(freep) char *fault = table_text(check.fault, true);

		(void)fprintf(stderr, "coordctl: warning: this client cannot use %s\n", fault);
	} else if (!has_server(all, check.server) && all->n < ARRAY_SIZE(all->servers)) {
		all->servers[all->n++] = check.server;
	}
}

static bool is_named(const struct servers *named, const char *addr)
{
	for (size_t i = 0; i < named->n; i++) {
		if (strcmp(named->at[i].addr, addr) == 0) {
			return true;
		}
	}
	return false;
}

void token_check_all_servers(
	const struct places *p, const char *servers, const struct client_token *token)
{
	CLEANUP(client_freep) struct client *c = client_new(p->socket);
	CLEANUP(answer_fini)
	struct answer a = CALL(c, "/nodes", .deadline_ms = call_in(REPORT_MAX_MS));
	const cJSON *members = cJSON_GetObjectItemCaseSensitive(a.json, "nodes"), *member;
	struct admitting all = {0};
	struct servers named;

	servers_init(&named, NULL, servers, 0);
	for (size_t i = 0; i < named.n; i++) {
		try_address(&all, named.at[i].addr, token);
	}
	cJSON_ArrayForEach(member, members)
	{
		const char *addr = ctl_text(member, "addr");

		if (!has_server(&all, (uint64_t)ctl_number(member, "id")) &&
			!is_named(&named, addr) && servers_valid(addr)) {
			try_address(&all, addr, token);
		}
	}
	servers_fini(&named);
	if (all.n == 1 && cJSON_GetArraySize(members) > 1) {
		(void)fprintf(stderr,
			"coordctl: warning: this client has reached only node %" PRIu64
			". Unless its address is that of a load balancer, the client loses the "
			"tree "
			"when that server stops. Check the names and the firewalls of the others\n",
			all.servers[0]);
	}
}
