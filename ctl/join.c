/*
 * join.c - coordctl init, join, token: a cluster of several machines, with one command on each.
 */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>
#include <time.h>

#include "ctl/client.h"
#include "ctl/cluster_time.h"
#include "ctl/ctl.h"
#include "ctl/machine.h"
#include "ctl/token.h"
#include "core/daemon/io/client_token.h"
#include "core/daemon/io/listen.h"
#include "core/daemon/io/peers/invite.h"
#include "core/daemon/io/start.h"

#define TTL_MS 1800000u
#define VOTERS_ENOUGH 3 /* survive the loss of one */

struct given {
	const char *address;
	const char *secret_file;
	const char *name;
	uint64_t ttl_ms;
	bool has_ttl;
	bool learner;
	bool client;
};

/* Parse the options. Returns the number of arguments that are left, from argv[optind] on. */
static int parse(int argc, char **argv, const struct option *options, struct given *ret_given)
{
	int opt;

	*ret_given = (struct given){.secret_file = MACHINE_SECRET, .ttl_ms = TTL_MS};
	while ((opt = getopt_long(argc, argv, "", options, NULL)) != -1) {
		switch (opt) {
		case 'a':
			ret_given->address = optarg;
			break;
		case 'c':
			ret_given->client = true;
			break;
		case 'n':
			ret_given->name = optarg;
			break;
		case 'l':
			ret_given->learner = true;
			break;
		case 's':
			ret_given->secret_file = optarg;
			break;
		case 't':
			ret_given->ttl_ms = ctl_parse_seconds(optarg, "--ttl");
			ret_given->has_ttl = true;
			break;
		default:
			ctl_usage("%s: the option is not known or lacks its value", argv[0]);
		}
	}
	return argc - optind;
}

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

/* A repeated command may ask for another address than the node has. `first`: what to do before the
 * node is deleted. */
static void check_address(struct client *c, const char *given, const char *first)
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
			"the address of a node cannot change: this one has %s. %s, stop coordd, "
			"delete " MACHINE_DIR " and " MACHINE_SECRET ", and repeat the command",
			addr, first);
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

static void print_token(const struct ctl *ctl, struct client *c, const struct given *given)
{
	char addr[RAFT_ADDR_MAX], token[INVITE_CHARS + 1], err[1024];
	CLEANUP(freep) char *secret = NULL;
	CLEANUP(tls_fini) struct tls tls = {0};
	uint64_t id;

	own_address(c, &id, addr, sizeof addr);
	if (start_cluster_secret(given->secret_file, &secret, err, sizeof err) < 0 ||
		tls_init(&tls, secret, NULL, err, sizeof err) < 0) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
	cluster_time_need(c);
	invite_make(&tls, (uint32_t)(cluster_time_ms() / 1000 + given->ttl_ms / 1000), token);
	(void)printf(
		ctl->json ? "{\"through\":\"%s\",\"token\":\"%s\"}\n" : "coordctl join %s %s\n",
		addr, token);
}

int ctl_token(const struct ctl *ctl, int argc, char **argv)
{
	static const struct option options[] = {{"ttl", required_argument, NULL, 't'},
		{"secret-file", required_argument, NULL, 's'}, {"client", no_argument, NULL, 'c'},
		{"name", required_argument, NULL, 'n'}, {0}};
	struct client *c = client_new(ctl->socket);
	struct given given;
	const int words = parse(argc, argv, options, &given);
	const bool of_new_token = given.name != NULL || given.has_ttl;

	if (words == 0 && given.client) {
		token_create(ctl, c, given.name, given.has_ttl ? &given.ttl_ms : NULL);
	} else if (words == 0 && given.name == NULL) {
		client_need_server(c);
		print_token(ctl, c, &given);
		advise_clients(c, true);
	} else if (words == 1 && !of_new_token && strcmp(argv[optind], "list") == 0) {
		token_list(ctl, c);
	} else if (words == 2 && !of_new_token && strcmp(argv[optind], "revoke") == 0) {
		token_revoke(ctl, c, argv[optind + 1]);
	} else {
		ctl_usage("token [--client [--name NAME]] [--ttl TIME] | list | revoke NAME");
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
	machine_address(address, NULL, addr, sizeof addr);
	machine_make_node(addr, NULL, NULL, false);
}

int ctl_init(const struct ctl *ctl, int argc, char **argv)
{
	static const struct option options[] = {{"address", required_argument, NULL, 'a'},
		{"ttl", required_argument, NULL, 't'}, {0}};
	struct client *c = client_new(MACHINE_SOCKET);
	CLEANUP(freep) char *secret = NULL;
	struct given given;

	if (parse(argc, argv, options, &given) != 0) {
		ctl_usage("init [--address HOST[:PORT]] [--ttl TIME]");
	}
	machine_claim(false);
	secret = machine_secret();
	if (!machine_has_node()) {
		make_first_node(secret, given.address);
	}
	if (secret == NULL) {
		char text[MACHINE_SECRET_CHARS + 1];

		machine_check_unused();
		machine_draw_secret(text);
		machine_keep_secret(text);
	}
	machine_start();
	check_address(c, given.address, "If it has no data yet");
	if (!ctl->json) {
		print_node(ctl, c);
		(void)printf("To add another machine within %" PRIu64 " minutes, run there:\n",
			given.ttl_ms / 60000);
	}
	print_token(ctl, c, &given);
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
	if (secret != NULL && tls_init(&tls, secret, NULL, err, sizeof err) < 0) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
	if (secret != NULL && strcmp(tls.cluster, cluster) != 0) {
		ctl_fail(CTL_FAILED,
			"this machine is a node of another cluster. To move it: remove it there "
			"with 'coordctl members remove', stop coordd, and delete " MACHINE_SECRET
			" and " MACHINE_DIR);
	}
}

/* The secret is kept first: a node without one could be taken for the first of a new cluster. */
static void join(const char *through, const char *token, const struct given *given)
{
	struct asked secret;
	char addr[RAFT_ADDR_MAX], err[1024];

	if (invite_accept(through, token, &secret, err, sizeof err) < 0) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
	machine_address(given->address, secret.from, addr, sizeof addr);
	machine_keep_secret(secret.body);
	machine_make_node(addr, through, secret.body, given->learner);
	free(secret.body);
}

static void join_as_node(
	const struct ctl *ctl, const char *host, const char *token, const struct given *given)
{
	struct client *c = client_new(MACHINE_SOCKET);
	CLEANUP(freep) char *secret = machine_secret();
	char through[RAFT_ADDR_MAX];
	const bool is_new = !machine_has_node();

	check_cluster(secret, token);
	if (is_new) {
		machine_with_port(host, through, sizeof through);
		join(through, token, given);
	} else if (secret == NULL) {
		ctl_fail(CTL_FAILED, MACHINE_DIR
			" has a node, but " MACHINE_SECRET " is missing. Put its secret "
			"back; or move " MACHINE_DIR " away, to join as a new node");
	}
	machine_start();
	check_address(c, given->address,
		"To give it another one, remove it on another node with 'coordctl members remove'");
	print_node(ctl, c);
	if (is_new) {
		advise_clients(c, false);
	}
	client_free(c);
}

/* A client that runs reads the new token when it next connects. */
static void join_as_client(const struct ctl *ctl, const char *servers, const char *token)
{
	const char *wrong = client_token_parse(token, &(struct client_token){0});

	if (wrong != NULL) {
		ctl_fail(CTL_FAILED, "%s", wrong);
	}
	machine_make_client(servers, token);
	machine_start();
	(void)puts(ctl->json ? "{\"client\":true}"
			     : "This machine is a client, and has the tree at " MACHINE_MOUNT ".");
}

int ctl_join(const struct ctl *ctl, int argc, char **argv)
{
	static const struct option options[] = {{"address", required_argument, NULL, 'a'},
		{"learner", no_argument, NULL, 'l'}, {"client", no_argument, NULL, 'c'}, {0}};
	CLEANUP(freep) char *token = NULL;
	struct given given;

	if (parse(argc, argv, options, &given) != 2 ||
		(given.client && (given.learner || given.address != NULL))) {
		ctl_usage("join [--learner] [--address HOST[:PORT]] HOST[:PORT] TOKEN, or join "
			  "--client HOST[:PORT],... TOKEN");
	}
	token = xstrdup(argv[optind + 1]);
	memset(argv[optind + 1], '-', strlen(token)); /* other users can see it */
	machine_claim(given.client);
	if (given.client) {
		join_as_client(ctl, argv[optind], token);
	} else {
		join_as_node(ctl, argv[optind], token, &given);
	}
	return CTL_OK;
}
