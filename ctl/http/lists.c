/*
 * lists.c - keeps an empty or old list from being taken for the truth.
 *
 * A node answers reports from its memory, also while it is cut off or catching up.
 */
#include <stdio.h>

#include "ctl/ctl.h"
#include "ctl/http/client.h"
#include "ctl/http/one_node.h"

/* Entries are on their way at any time. Arbitrary: a node applies so many in a few milliseconds. */
#define BEHIND_MAX 1024

/* NULL: the node has caught up. */
static const char *why_behind(const cJSON *raft)
{
	if (ctl_is_client(ctl_number(raft, "id")) && ctl_number(raft, "server") == 0) {
		return "reaches no server";
	}
	if (ctl_number(raft, "leader") == 0) {
		return "knows no leader";
	}
	if (cJSON_HasObjectItem(raft, "catching_up") || ctl_number(raft, "lease_ms") == 0 ||
		ctl_number(raft, "commit") > ctl_number(raft, "applied") + BEHIND_MAX) {
		return "has not caught up with the leader";
	}
	return NULL;
}

void client_warn_if_behind(const cJSON *raft)
{
	static bool has_warned;
	const char *why = why_behind(raft);

	if (why != NULL && !has_warned) {
		has_warned = true;
		(void)fflush(stdout); /* keeps the output in order */
		(void)fprintf(stderr,
			"coordctl: warning: the asked node %s, so its lists and numbers may be "
			"old\n",
			why);
	}
}

void client_need_members(const cJSON *raft)
{
	if (ctl_is_client(ctl_number(raft, "id")) && ctl_number(raft, "applied") == 0) {
		ctl_fail(CTL_FAILED,
			"this client has not reached a server yet: 'coordctl status' says why");
	}
}

/* The status is asked for first: the node may catch up between the two answers. */
struct answer client_report(struct client *c, const char *path)
{
	const char *const paths[] = {"/raft/status", path};
	struct answer a[] = {client_must(c, paths[0], NULL), {0}};

	client_need_members(a[0].json);
	if (ctl_number(a[0].json, "applied") == 0) {
		ctl_fail(CTL_FAILED, "this node knows nothing of the cluster's data yet: 'coordctl "
				     "status' says why");
	}
	a[1] = client_must(c, path, NULL);
	one_node_align(c, paths, a, ARRAY_SIZE(a));
	client_warn_if_behind(a[0].json);
	answer_fini(&a[0]);
	return a[1];
}
