/*
 * join.c - coordctl init, join, token: a cluster of several machines, with one command on each.
 */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/quantity.h"
#include "common/paths.h"
#include "ctl/http/client.h"
#include "ctl/http/cluster_time.h"
#include "ctl/ctl.h"
#include "daemon/commands/machine.h"
#include "ctl/cluster/token.h"
#include "daemon/commands/token_check.h"
#include "daemon/net/client_token.h"
#include "daemon/net/clients/servers.h"
#include "daemon/net/peers/invite.h"
#include "daemon/server/start.h"

#define VOTERS_ENOUGH 3 /* survive the loss of one */

/* --- what the node says ---------------------------------------------------------------- */

/* Find the address of the asked node. */
static void own_address(struct client *c, uint64_t *ret_id, char *ret_addr, size_t size)
{
	struct answer a = client_must(c, "/nodes", NULL);
	const cJSON *node;

	*ret_id = 0;
	cJSON_ArrayForEach(node, cJSON_GetObjectItemCaseSensitive(a.json, "nodes"))
	{
		if (ctl_is(node, "self")) {
			*ret_id = (uint64_t)ctl_number(node, "id");
			(void)snprintf(ret_addr, size, "%s", ctl_text(node, "addr"));
		}
	}
	answer_fini(&a);
	if (*ret_id == 0) {
		ctl_fail(CTL_FAILED, "this node is no member of its cluster any more");
	}
}

/* A repeated command may ask for another address than the node has. */
static void check_address(struct client *c, const char *given)
{
	char addr[RAFT_ADDR_MAX], wanted[RAFT_ADDR_MAX];
	uint64_t id;

	if (given == NULL) {
		return;
	}
	own_address(c, &id, addr, sizeof addr);
	machine_with_port(given, wanted, sizeof wanted);
	if (strcmp(addr, wanted) != 0) {
		ctl_fail(CTL_FAILED,
			"this node has the address %s. To change it, run 'coordctl members move "
			"%" PRIu64 " %s', and stop and start coordd",
			addr, id, wanted);
	}
}

static void print_node(const struct ctl *ctl, struct client *c)
{
	char addr[RAFT_ADDR_MAX];
	uint64_t id;

	own_address(c, &id, addr, sizeof addr);
	(void)printf(ctl->json ? "{\"id\":%" PRIu64 ",\"addr\":\"%s\"}\n"
			       : "This machine is node %" PRIu64
				 " at %s, and has the tree at " MACHINE_MOUNT ".\n",
		id, addr);
}

/* Workers that join as nodes slow the cluster down, and cost it its majority when they vanish.
 * `with_self`: the asked node counts. */
static void advise_clients(struct client *c, bool with_self)
{
	struct answer a = client_must(c, "/nodes", NULL);
	const cJSON *node;
	unsigned voters = 0;

	cJSON_ArrayForEach(node, cJSON_GetObjectItemCaseSensitive(a.json, "nodes"))
	{
		voters += ctl_is(node, "voter") && (with_self || !ctl_is(node, "self"));
	}
	answer_fini(&a);
	if (voters >= VOTERS_ENOUGH) {
		(void)fflush(stdout); /* keeps the output in order */
		(void)fprintf(stderr,
			"The cluster has enough voters already (%u). A worker, or any machine "
			"that may vanish, should be a client instead of a node: run "
			"'coordctl token --client' on a server, and the command that it "
			"prints on the worker.\n",
			voters);
	}
}

static void print_token(const struct ctl *ctl, struct client *c)
{
	const char *file = ctl->secret_file != NULL ? ctl->secret_file : MACHINE_SECRET;
	char addr[RAFT_ADDR_MAX], token[INVITE_CHARS + 1], err[1024];
	CLEANUP(freep) char *secret = NULL;
	CLEANUP(tls_fini) struct tls tls = {0};
	uint64_t id;

	own_address(c, &id, addr, sizeof addr);
	machine_need(start_cluster_secret(file, &secret, err, sizeof err), err);
	machine_need(tls_init(&tls, secret, NULL, err, sizeof err), err);
	cluster_time_need(c);
	invite_make(&tls, (uint32_t)(cluster_time_ms() / 1000 + ctl->ttl_ms / 1000), token);
	(void)printf(
		ctl->json ? "{\"through\":\"%s\",\"token\":\"%s\"}\n" : "coordctl join %s %s\n",
		addr, token);
}

int ctl_token(const struct ctl *ctl)
{
	struct client *c = client_new(ctl->socket);

	token_check_options(ctl);
	if (ctl->client || ctl->http) {
		token_create(ctl, c, ctl->name, ctl->has_ttl ? &ctl->ttl_ms : NULL);
	} else {
		client_need_server(c);
		print_token(ctl, c);
		advise_clients(c, true);
	}
	client_free(c);
	return CTL_OK;
}

/* --- init ------------------------------------------------------------------------------ */

/* With a secret but without a directory, this machine was in a cluster before, and its disk may be
 * missing. A second cluster would then grant the same locks. */
static void make_first_node(const char *secret, const char *address)
{
	char addr[RAFT_ADDR_MAX];

	if (secret != NULL) {
		ctl_fail(CTL_FAILED, MACHINE_SECRET
			" is there, but no node in " MACHINE_DIR
			": is a disk missing? To join the cluster "
			"again, use 'coordctl join'. To start another cluster, delete the "
			"secret first");
	}
	machine_check_fuse();
	machine_address(address, NULL, addr, sizeof addr);
	machine_make_node(addr, NULL, NULL, false);
}

int ctl_init(const struct ctl *ctl)
{
	const struct places places = places_of(NULL);
	struct client *c = client_new(MACHINE_SOCKET);
	CLEANUP(freep) char *secret = NULL;
	char addr[RAFT_ADDR_MAX];
	uint64_t id;

	if (ctl->cluster != NULL) {
		ctl_usage("--cluster does not go with init: a machine can be a node of only one "
			  "cluster");
	}
	if (ctl->has_ttl) {
		(void)fputs(
			"coordctl: --ttl sets how long the token is valid. To set the TTL of the "
			"node, put COORDD_OPTIONS=--ttl TIME into " OPTIONS_FILE "\n",
			stderr);
	}
	machine_claim(false);
	secret = machine_secret();
	if (!machine_has_node()) {
		make_first_node(secret, ctl->address);
	}
	if (secret == NULL) {
		char text[MACHINE_SECRET_CHARS + 1];

		machine_check_unused();
		machine_draw_secret(text);
		machine_keep_secret(text);
	}
	machine_start(&places);
	check_address(c, ctl->address);
	own_address(c, &id, addr, sizeof addr);
	machine_warn_if_local(addr);
	if (!ctl->json) {
		print_node(ctl, c);
		(void)printf("To add another machine, run this there. The token is valid for %s:\n",
			quantity_print(QUANTITY_DURATION, ctl->ttl_ms).text);
	}
	print_token(ctl, c);
	client_free(c);
	return CTL_OK;
}

/* --- join ------------------------------------------------------------------------------ */

/* A node that is there may stay if it is of the cluster that the token is of. */
static void check_cluster(const char *secret, const char *token)
{
	const char *cluster = invite_cluster(token);
	CLEANUP(tls_fini) struct tls tls = {0};
	char err[1024];

	if (client_token_parse(token, &(struct client_token){0}) == NULL) {
		ctl_fail(CTL_FAILED, "this token is for clients: use 'coordctl join --client'");
	}
	if (cluster == NULL) {
		ctl_fail(CTL_FAILED, "the token is not whole: copy all of it");
	}
	if (secret == NULL) {
		return;
	}
	machine_need(tls_init(&tls, secret, NULL, err, sizeof err), err);
	if (strcmp(tls.cluster, cluster) != 0) {
		ctl_fail(CTL_FAILED,
			"this machine is a node of another cluster. To move it: remove it there "
			"with 'coordctl members remove', stop coordd, and delete " MACHINE_SECRET
			" and " MACHINE_DIR);
	}
}

/* The secret is kept first: a node without one could be taken for the first of a new cluster. */
static void join(const struct ctl *ctl, const char *through, const char *token)
{
	struct asked secret;
	char addr[RAFT_ADDR_MAX], err[1024];

	machine_check_fuse();
	machine_need(invite_accept(through, token, &secret, err, sizeof err), err);
	machine_address(ctl->address, secret.from, addr, sizeof addr);
	machine_warn_if_local(addr);
	machine_keep_secret(secret.body);
	machine_make_node(addr, through, secret.body, ctl->learner);
	free(secret.body);
}

static void join_as_node(const struct ctl *ctl, const char *host, const char *token)
{
	const struct places places = places_of(NULL);
	struct client *c = client_new(MACHINE_SOCKET);
	CLEANUP(freep) char *secret = machine_secret();
	char through[RAFT_ADDR_MAX];
	const bool is_new = !machine_has_node();

	check_cluster(secret, token);
	if (is_new) {
		machine_with_port(host, through, sizeof through);
		join(ctl, through, token);
	} else if (secret == NULL) {
		ctl_fail(CTL_FAILED, MACHINE_DIR
			" has a node, but " MACHINE_SECRET " is missing. Put its secret "
			"back; or move the files in " MACHINE_DIR " away, to join as a new node");
	}
	machine_start(&places);
	check_address(c, ctl->address);
	print_node(ctl, c);
	if (is_new) {
		advise_clients(c, false);
	}
	client_free(c);
}

static bool runs_with_other_token(const struct places *p, const struct client_token *token)
{
	struct client_token former;
	char ignored[512];

	return access(p->socket, F_OK) == 0 &&
	       client_token_load(p->client_token, &former, ignored, sizeof ignored) == 0 &&
	       former.id != token->id;
}

static void warn_of_old_rights(const struct places *p)
{
	(void)fprintf(stderr,
		"coordctl: the running coordd may keep the rights of its old token until you "
		"revoke that token, or run: coordctl --cluster %s restart\n",
		p->mount);
}

/* A restored cluster accepts the same token. The second check is for a client that has changed to
 * that cluster by itself meanwhile. */
static void leave_former_cluster(
	const struct places *p, const char *servers, const struct client_token *token)
{
	if (!token_check_finds_other_cluster(p, servers, token)) {
		return;
	}
	if (machine_stop_stranded_client(p)) {
		servers_forget(p->dir);
	} else if (token_check_finds_other_cluster(p, servers, token)) {
		ctl_fail(CTL_FAILED,
			"this client works in another cluster than %s, and stays there. To add "
			"that "
			"cluster, give it a name of its own with --name. To move there, first stop "
			"the client",
			servers);
	}
}

/* A client that runs reads the new token when it next connects, but addresses only at its start. */
static void join_as_client(const struct ctl *ctl, const char *servers, const char *token)
{
	const struct places places = places_of(ctl->name);
	struct client_token parsed;
	const char *wrong = client_token_parse(token, &parsed);
	bool is_new, keeps_rights;

	if (wrong != NULL) {
		ctl_fail(CTL_FAILED, "%s", wrong);
	}
	machine_check_servers(servers);
	is_new = access(places.client_token, F_OK) != 0;
	if (is_new) {
		machine_check_fuse();
	} else if (!token_check(&places, servers, &parsed)) {
		(void)machine_stop_stranded_client(&places); /* else it has learned others */
	}
	if (is_new && access(places.socket, F_OK) != 0) {
		servers_forget(places.dir); /* it may be of a former client */
	} else {
		leave_former_cluster(&places, servers, &parsed);
	}
	keeps_rights = runs_with_other_token(&places, &parsed);
	machine_make_client(&places, servers, token);
	machine_start(&places);
	token_check_all_servers(&places, servers, &parsed);
	if (keeps_rights) {
		warn_of_old_rights(&places);
	}
	if (ctl->json) {
		(void)puts("{\"client\":true}");
		return;
	}
	(void)printf("This machine is a client, and has the tree at %s.\n", places.mount);
	if (ctl->name != NULL) {
		(void)printf("To reach this cluster, use 'coordctl --cluster %s'.\n", ctl->name);
	}
}

int ctl_join(const struct ctl *ctl)
{
	CLEANUP(freep) char *token = NULL;

	if (ctl->client && (ctl->learner || ctl->address != NULL)) {
		ctl_usage("%s does not go with --client", ctl->learner ? "--learner" : "--address");
	}
	if (ctl->name != NULL && !ctl->client) {
		ctl_usage("--name needs --client: a machine can be a node of only one cluster");
	}
	if (ctl->cluster != NULL) {
		ctl_usage("--cluster chooses a cluster that is there: use --name to add one");
	}
	token = xstrdup(ctl->operands[1]);
	memset(ctl->operands[1], '-', strlen(token)); /* other users can see it */
	if (ctl->name != NULL) {
		machine_need_root();
	} else {
		machine_claim(ctl->client);
	}
	if (ctl->client) {
		join_as_client(ctl, ctl->operands[0], token);
	} else {
		join_as_node(ctl, ctl->operands[0], token);
	}
	return CTL_OK;
}
