/*
 * leave.c - coordctl leave: removes the node of this machine from its cluster, and stops it.
 */
#include <stdio.h>

#include "ctl/http/client.h"
#include "ctl/ctl.h"
#include "daemon/commands/machine.h"

/* A node that joins reads the log from before it was added, so its own list lacks it. Until then it
 * has no vote, and the leader decides whether it is a member. */
static uint64_t id_of_joining_node(struct client *c)
{
	struct answer a = client_must(c, "/raft/status", NULL);
	const uint64_t id = (uint64_t)ctl_number(a.json, "id");

	if (ctl_number(a.json, "leader") == 0) {
		ctl_fail(CTL_FAILED,
			"this node knows no leader, and may be no member of a cluster. If "
			"'coordctl members' on another node lists node %llu, remove it there. Then "
			"stop coordd",
			(unsigned long long)id);
	}
	answer_fini(&a);
	return id;
}

/* The number of the asked node. The others must be able to go on without it: a removal counts as
 * soon as it is in the log, also if the remaining voters cannot commit it. */
static uint64_t check_others(struct client *c)
{
	struct answer a = client_must(c, "/nodes", NULL);
	unsigned voters = 0, reached = 0;
	const cJSON *node;
	uint64_t id = 0;

	cJSON_ArrayForEach(node, cJSON_GetObjectItemCaseSensitive(a.json, "nodes"))
	{
		if (ctl_is(node, "self")) {
			id = (uint64_t)ctl_number(node, "id");
		} else if (ctl_is(node, "voter")) {
			voters++;
			reached += ctl_is(node, "reachable");
		}
	}
	answer_fini(&a);
	if (id == 0) {
		return id_of_joining_node(c);
	}
	if (voters == 0) {
		ctl_fail(CTL_FAILED, "this is the last voter: the cluster would end with it");
	}
	if (2 * reached <= voters) {
		ctl_fail(CTL_FAILED,
			"too few of the other voters can be reached for a majority, %u of %u: "
			"first start or remove the others ('coordctl members')",
			reached, voters);
	}
	return id;
}

static bool is_machines_node(const char *socket)
{
	CLEANUP(freep) char *asked = realpath(socket, NULL);
	CLEANUP(freep) char *usual = realpath(MACHINE_SOCKET, NULL);

	return asked != NULL && usual != NULL && strcmp(asked, usual) == 0;
}

int ctl_leave(const struct ctl *ctl)
{
	struct client *c = client_new(ctl->socket);
	const bool usual = is_machines_node(ctl->socket);
	cJSON *body;
	struct answer a;
	uint64_t id;
	int daemon;

	if (client_is_at_client_mount(c)) {
		ctl_fail(CTL_FAILED,
			"this machine is a client, and no member: to remove it, stop its coordd");
	}
	id = check_others(c);
	daemon = machine_open_daemon(c);
	if (daemon < 0) {
		ctl_fail(CTL_FAILED,
			"the node does not run on this machine: run the command there, "
			"or use 'coordctl members remove'");
	}
	body = cJSON_CreateObject();
	(void)cJSON_AddStringToObject(body, "op", "remove");
	(void)cJSON_AddNumberToObject(body, "id", (double)id);
	a = client_must(c, "/members", body);
	answer_fini(&a);
	client_free(c);
	if (!machine_stop_daemon(daemon)) {
		ctl_fail(CTL_FAILED, "the node is removed, but its coordd does not end");
	}
	if (usual) {
		machine_forget_node();
	}
	(void)printf(ctl->json ? "{\"id\":%llu}\n"
		     : usual ? "Node %llu has left the cluster. Its data and secret are deleted.\n"
			     : "Node %llu has left the cluster. You can delete its directory.\n",
		(unsigned long long)id);
	return CTL_OK;
}
