/*
 * rotate.c - coordctl secret rotate: gives all members a new secret while they run.
 *
 * A node speaks with one secret, and accepts one more. Each step is done on all nodes before the
 * next one begins, so every node always accepts what every other one speaks with:
 *
 *   step        speaks   accepts besides
 *   claim       ?        ?      other runs of this command can change nothing from now on
 *   agree       old      ?      a run that was interrupted may have left two secrets
 *   introduce   old      new
 *   switch      new      old
 *   retire      new
 *
 * daemon/server/server_rotate.c has the requests.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>

#include "daemon/net/http_json.h"
#include "daemon/net/peers/ask.h"
#include "daemon/server/start.h"
#include "ctl/http/client.h"
#include "ctl/ctl.h"
#include "daemon/commands/machine.h"

#define AGAIN_MS 50       /* a node needs some hundredths of a second for new keys */
#define BROKEN_MAX 3      /* of one step, which changes the keys once */
#define STEP_MAX_MS 60000 /* arbitrary */

struct rotation {
	struct client *client;
	struct answer nodes; /* the members when the run began */
	char run[MACHINE_SECRET_CHARS + 1];
	struct tls tls;
	char err[1024];
};

/* Prove this program by `first`, and trust nodes that speak with either secret. */
static void prove_by(struct rotation *r, const char *first, const char *second)
{
	CLEANUP(freep) char *secrets = NULL;

	(void)ctl_need(asprintf(&secrets, "%s%s%s", first, second[0] != '\0' ? "\n" : "", second));
	tls_fini(&r->tls);
	machine_need(tls_init(&r->tls, secrets, NULL, r->err, sizeof r->err), r->err);
}

/* Returns the HTTP status or a negative errno; r->err explains all but 200. */
static int ask_once(struct rotation *r, const char *addr, const char *body, bool *ret_done)
{
	const struct ask ask = {&r->tls, addr, "POST", "/rotate", body, NULL};
	struct asked asked = {0};
	int status = ask_node(&ask, &asked, r->err, sizeof r->err);
	cJSON *answer = cJSON_Parse(asked.body);

	*ret_done = status == 200 && ctl_is(answer, "done");
	if (status == 200) {
		(void)snprintf(r->err, sizeof r->err, "%s does not finish the step", addr);
	} else if (status > 0) {
		http_explain(addr, status, asked.body, r->err, sizeof r->err);
	}
	cJSON_Delete(answer);
	free(asked.body);
	return status;
}

/* When a node changes its keys, it stops trusting the connections that it has at that moment. */
static bool ask_node_until_done(struct rotation *r, const char *addr, const char *body)
{
	const uint64_t end_ms = ctl_now_ms() + STEP_MAX_MS;
	unsigned broken = 0;

	for (;;) {
		bool done;
		int status = ask_once(r, addr, body, &done);
		bool again = status == 200 ||
			     ((status == 401 || status == -ECONNRESET || status == -EPROTO) &&
				     ++broken <= BROKEN_MAX);

		if (status == 403) { /* the file of that node is not its own */
			ctl_fail(CTL_FAILED, "%s", r->err);
		}
		if (done || !again || ctl_now_ms() >= end_ms) {
			return done;
		}
		(void)poll(NULL, 0, AGAIN_MS);
	}
}

static const cJSON *list_of(const struct answer *nodes)
{
	return cJSON_GetObjectItemCaseSensitive(nodes->json, "nodes");
}

/* NULL leaves a field out. */
static bool ask_member(struct rotation *r, const cJSON *node, const char *speak, const char *also)
{
	cJSON *root = cJSON_CreateObject();
	CLEANUP(freep) char *body = NULL;

	(void)cJSON_AddNumberToObject(root, "id", ctl_number(node, "id"));
	(void)cJSON_AddStringToObject(root, "run", r->run);
	(void)cJSON_AddStringToObject(root, "speak", speak);
	(void)cJSON_AddStringToObject(root, "also", also);
	body = cJSON_PrintUnformatted(root);
	cJSON_Delete(root);
	return ask_node_until_done(r, ctl_text(node, "addr"), body);
}

static bool ask_all(struct rotation *r, const char *speak, const char *also)
{
	const cJSON *node;

	cJSON_ArrayForEach(node, list_of(&r->nodes))
	{
		if (!ask_member(r, node, speak, also)) {
			return false;
		}
	}
	return true;
}

/* Numbers of members are not used again, so a node that joins has the highest one. */
static double highest_id(const struct answer *nodes)
{
	const cJSON *node;
	double id = 0;

	cJSON_ArrayForEach(node, list_of(nodes))
	{
		id = MAX(id, ctl_number(node, "id"));
	}
	return id;
}

static void step(struct rotation *r, const char *speak, const char *also)
{
	struct answer now;

	if (!ask_all(r, speak, also)) {
		ctl_fail(CTL_FAILED, "%s", r->err);
	}
	now = client_must(r->client, "/nodes", NULL);
	if (highest_id(&now) > highest_id(&r->nodes)) {
		ctl_fail(CTL_FAILED, "a node has joined meanwhile: repeat the command");
	}
	answer_fini(&now);
}

/* Returns the one of this node's `secrets` that all nodes accept. */
static const char *claim(struct rotation *r, char *secrets)
{
	char *second = secrets + strcspn(secrets, "\n");

	if (*second != '\0') {
		*second++ = '\0';
	}
	prove_by(r, secrets, second);
	if (ask_all(r, NULL, NULL)) {
		return secrets;
	}
	if (*second != '\0') {
		prove_by(r, second, secrets);
		if (ask_all(r, NULL, NULL)) {
			return second;
		}
	}
	ctl_fail(CTL_FAILED,
		"%s. All members must run, and accept connections at their addresses; the secret "
		"is as it was",
		r->err);
}

static void rotate(struct rotation *r, char *secrets)
{
	const char *old = claim(r, secrets);
	char new[MACHINE_SECRET_CHARS + 1];

	machine_draw_secret(new);
	ctl_progress("the old secret may still be valid: repeat the command");
	step(r, old, NULL);
	step(r, old, new);
	prove_by(r, new, old);
	step(r, new, old);
	step(r, new, "");
}

static void print_rotated(const struct ctl *ctl, int nodes)
{
	if (ctl->json) {
		(void)printf("{\"nodes\":%d}\n", nodes);
		return;
	}
	if (nodes == 1) {
		(void)printf("The node has the new secret, and refuses the old one.");
	} else {
		(void)printf("All %d nodes have the new secret, and refuse the old one.", nodes);
	}
	(void)puts(" Clients of https need the new certificate: 'coordctl ca'.");
}

int ctl_secret_rotate(const struct ctl *ctl)
{
	struct rotation r = {0};
	CLEANUP(freep) char *secrets = NULL;

	r.client = client_new(ctl->socket);
	client_need_server(r.client);
	machine_need(start_cluster_secret(ctl->secret_file, &secrets, r.err, sizeof r.err), r.err);
	r.nodes = client_must(r.client, "/nodes", NULL);
	machine_draw_secret(r.run);
	rotate(&r, secrets);
	print_rotated(ctl, cJSON_GetArraySize(list_of(&r.nodes)));
	tls_fini(&r.tls);
	answer_fini(&r.nodes);
	client_free(r.client);
	return CTL_OK;
}
