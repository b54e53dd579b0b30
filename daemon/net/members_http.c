/*
 * members_http.c - see members_http.h.
 *
 *   {"op":"add","addr":"host:port"}   -> 200 {"id":4,"servers":[{"id":1,"addr":"…","voter":true}]}
 *   {"op":"promote"|"demote"|"remove","id":4}  -> 200 {"id":4}
 *   {"op":"move","id":4,"addr":"host:port"}    -> 200 {"id":4}; "pending":true: not in the log
 * Errors: {"error":"EEXIST","message":"…"} with a fitting status. EEXIST also has the member's
 * "id".
 */
#include "daemon/net/members_http.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "common/format.h"
#include "core/base/base.h"
#include "daemon/disk/identity.h"
#include "daemon/net/listen.h"
#include "daemon/net/peers/peers.h"

struct change {
	struct http_request *request; /* NULL: the client has disconnected */
	struct core *core;
	members_answer_fn *answer;
};

static unsigned http_status(int error)
{
	switch (error) {
	case 0:
	case EINPROGRESS:
		return 200;
	case ENOENT:
		return 404;
	case EEXIST:
	case EPERM:
	case ENOBUFS:
	case EPROTO:
		return 409;
	case ESHUTDOWN:
		return 503;
	case ETIMEDOUT:
		return 504;
	default:
		return 500;
	}
}

/* core_member_fn */
static void on_changed(void *arg, int error, uint64_t id, const char *text)
{
	struct change *c = arg;

	if (c->request != NULL) {
		c->answer(c->core, c->request, http_status(error), error, id, text);
	}
	free(c);
}

static void on_gone(void *arg)
{
	((struct change *)arg)->request = NULL;
}

bool members_http_change(struct core *core, struct http_request *r, const cJSON *body,
	members_answer_fn *answer, struct members_fault *ret_fault)
{
	static const char *const ops[] = {[CORE_MEMBER_ADD] = "add",
		[CORE_MEMBER_PROMOTE] = "promote",
		[CORE_MEMBER_REMOVE] = "remove",
		[CORE_MEMBER_DEMOTE] = "demote",
		[CORE_MEMBER_MOVE] = "move"};
	const char *op = http_json_text(body, "op"), *addr = http_json_text(body, "addr");
	const cJSON *number = cJSON_GetObjectItemCaseSensitive(body, "id");
	uint64_t id = cJSON_IsNumber(number) ? identity_json_id(number) : http_json_digits(number);
	struct change *c;
	size_t what = 0;
	bool has_addr;

	while (what < ARRAY_SIZE(ops) && strcmp(op, ops[what]) != 0) {
		what++;
	}
	has_addr = what == CORE_MEMBER_ADD || what == CORE_MEMBER_MOVE;
	if (what == ARRAY_SIZE(ops)) {
		*ret_fault = (struct members_fault){
			"op", "'op' is not valid: give add, promote, demote, remove or move"};
	} else if (has_addr && !identity_addr_reachable(addr)) {
		*ret_fault = (struct members_fault){
			"addr", "'addr' is not valid: give HOST:PORT, as the other nodes reach it"};
	} else if (what != CORE_MEMBER_ADD && id == 0) {
		*ret_fault = (struct members_fault){
			"id", "'id' is missing or not valid: give the number of a node"};
	} else {
		c = xmalloc(sizeof *c);
		*c = (struct change){r, core, answer};
		http_wait(r, on_gone, c);
		core_change_member(core, (enum core_member_change)what,
			what == CORE_MEMBER_ADD ? 0 : id, has_addr ? addr : NULL, on_changed, c);
		return true;
	}
	return false;
}

/* members_answer_fn of the node's port */
static void answer_node(struct core *c, struct http_request *r, unsigned status, int error,
	uint64_t id, const char *text)
{
	cJSON *body;

	if (status != 200 && error != EEXIST) {
		http_answer_error(r, (int)status, strerrorname_np(error), text);
		return;
	}
	body = cJSON_CreateObject();
	(void)cJSON_AddNumberToObject(body, "id", (double)id);
	if (error == EEXIST) {
		(void)cJSON_AddStringToObject(body, "error", "EEXIST");
		(void)cJSON_AddStringToObject(body, "message", text);
	} else if (error == EINPROGRESS) {
		(void)cJSON_AddTrueToObject(body, "pending");
	} else {
		identity_print_servers(body, node_members(node_of_core(c)));
	}
	http_answer_json(r, (int)status, body);
}

void members_http_request(struct core *c, struct http_request *r)
{
	const cJSON *body = http_post_object(r);
	const struct core_author author = http_author_by_secret(r);
	struct members_fault fault;
	CORE_ACT_AS(c, &author);

	if (body != NULL && !members_http_change(c, r, body, answer_node, &fault)) {
		answer_node(c, r, 400, EINVAL, 0, fault.message);
	}
}

/* --- joining -------------------------------------------------------------------------------- */

#define ADD_BODY(addr) FORMAT(RAFT_ADDR_MAX + 64, "{\"op\":\"add\",\"addr\":\"%s\"}", addr)
#define CHANGE_BODY(op, id) FORMAT(64, "{\"op\":\"" op "\",\"id\":%" PRIu64 "}", id)

/* Parse the configuration to use until the log has one. This node is a learner in it. */
static int parse_joined(
	const char *text, const char *own_addr, uint64_t *ret_id, struct raft_config *ret_servers)
{
	cJSON *root = cJSON_Parse(text);
	int rc = identity_read_servers(root, ret_servers);

	*ret_id = identity_json_id(cJSON_GetObjectItemCaseSensitive(root, "id"));
	/* The answering node may not have applied the change yet. */
	if (rc == 0 && raft_config_find(ret_servers, *ret_id) == NULL) {
		rc = identity_add_server(ret_servers, *ret_id, own_addr, false);
	}
	cJSON_Delete(root);
	return rc < 0 ? -EBADMSG : 0;
}

/* -EPERM: the cluster has refused. */
static int ask_members(const char *through, const char *secret, const char *body, char **ret_answer,
	char *err, size_t err_size)
{
	CLEANUP(freep) char *answer = NULL;
	char why[256] = "";
	int rc = peers_ask(through, secret, "POST", "/members", body, &answer, why, sizeof why);

	if (rc == 200) {
		*ret_answer = TAKE(answer);
		return 0;
	}
	if (rc > 0) {
		http_explain(through, rc, answer, why, sizeof why);
		rc = -EPERM;
	}
	return fail_with(rc, err, err_size, "cannot join through %s: %s", through, why);
}

/* Before the node starts: it is promoted only when it has a session. */
static int demote(const char *through, const char *secret, uint64_t id, char *err, size_t err_size)
{
	CLEANUP(freep) char *answer = NULL;
	char ignored[256];
	int rc = ask_members(through, secret, CHANGE_BODY("demote", id), &answer, err, err_size);

	if (rc < 0) {
		/* The node does not start, and must not be waited for. If this fails too, a person
		 * can remove it. */
		(void)ask_members(through, secret, CHANGE_BODY("remove", id), &answer, ignored,
			sizeof ignored);
	}
	return rc;
}

/* Has a request to add an address succeeded, with a member that has no vote? */
static bool is_new_learner(const cJSON *answer, const cJSON *id)
{
	const cJSON *row;

	cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(answer, "servers"))
	{
		if (cJSON_Compare(cJSON_GetObjectItemCaseSensitive(row, "id"), id, true)) {
			return cJSON_IsFalse(cJSON_GetObjectItemCaseSensitive(row, "voter"));
		}
	}
	return !cJSON_HasObjectItem(answer, "error");
}

int members_http_vacate(
	const char *through, const char *secret, const char *addr, char *err, size_t err_size)
{
	char ignored[256];
	CLEANUP(freep) char *found = NULL;
	CLEANUP(freep) char *answer = NULL;
	const cJSON *number;
	cJSON *root;
	uint64_t id;

	/* Only the leader knows for certain who has the address, and tells whoever asks to add it.
	 * A member that was never seen goes too: a founder may have voted before that. */
	listen_await_name(through);
	(void)peers_ask(through, secret, "POST", "/members", ADD_BODY(addr), &found, ignored,
		sizeof ignored);
	root = cJSON_Parse(found);
	number = cJSON_GetObjectItemCaseSensitive(root, "id");
	id = is_new_learner(root, number) ? 0 : identity_json_id(number);
	cJSON_Delete(root);
	if (id == 0) {
		return 0; /* if the request has failed, the join says why */
	}
	return ask_members(through, secret, CHANGE_BODY("remove", id), &answer, err, err_size);
}

int members_http_join(const char *through, const char *secret, const char *addr, bool learner,
	uint64_t *ret_id, struct raft_config *ret_servers, char *err, size_t err_size)
{
	CLEANUP(freep) char *answer = NULL;
	int rc;

	listen_await_name(through);
	rc = ask_members(through, secret, ADD_BODY(addr), &answer, err, err_size);
	if (rc < 0) {
		return rc;
	}
	rc = parse_joined(answer, addr, ret_id, ret_servers);
	if (rc < 0) {
		(void)snprintf(err, err_size,
			"cannot join through %s: its answer is not understood", through);
	} else if (learner) {
		rc = demote(through, secret, *ret_id, err, err_size);
	}
	return rc;
}
