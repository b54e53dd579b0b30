/*
 * redis_servers.c - prints the servers of Redis, as the asked node sees them.
 */
#include "ctl/cluster/redis_servers.h"

#include <stdio.h>

#include "ctl/ctl.h"
#include "ctl/table.h"

static bool has_problem_of_store(const cJSON *report)
{
	const cJSON *problem;

	cJSON_ArrayForEach(problem, cJSON_GetObjectItemCaseSensitive(report, "problems"))
	{
		if (strcmp(ctl_text(problem, "kind"), "store") == 0) {
			return true;
		}
	}
	return false;
}

static const char *yes_or_no(const cJSON *server, const char *field)
{
	if (!cJSON_HasObjectItem(server, field)) {
		return "-";
	}
	return ctl_is(server, field) ? "yes" : "no";
}

static void add_row(struct table *t, const cJSON *server)
{
	const bool is_replica = cJSON_HasObjectItem(server, "master");

	table_add_text(t, ctl_text(server, "addr"));
	table_add_text(t, ctl_text(server, "role"));
	table_add_text(t, is_replica ? ctl_text(server, "state") : "-");
	if (is_replica) {
		table_add(t, "%.0f", ctl_number(server, "lag_bytes"));
	} else {
		table_add(t, "-");
	}
	table_add(t, "%s", yes_or_no(server, "awaited"));
	table_add(t, "%s", yes_or_no(server, "may_take_over"));
	table_add_text(
		t, cJSON_HasObjectItem(server, "settings") ? ctl_text(server, "settings") : "-");
	table_add(t, "%s", yes_or_no(server, "reachable"));
}

static void print_table(const cJSON *servers)
{
	static const char *const heads[] = {"REDIS", "ROLE", "STATE", "LAG-BYTES", "AWAITED",
		"MAY-TAKE-OVER", "SETTINGS", "REACHABLE"};
	struct table t = {.columns = ARRAY_SIZE(heads)};
	const cJSON *server;

	for (size_t i = 0; i < ARRAY_SIZE(heads); i++) {
		table_add(&t, "%s", heads[i]);
	}
	cJSON_ArrayForEach(server, servers)
	{
		add_row(&t, server);
	}
	table_print(&t);
	(void)putchar('\n');
}

/* This is no problem of the report: the replicas of a managed Redis are often out of reach, and
 * `status --check` would fail for ever. */
static void warn_of_unasked(const cJSON *server)
{
	CLEANUP(freep) char *addr = table_name(ctl_text(server, "addr"));
	CLEANUP(freep) char *reason = table_text(ctl_text(server, "reason"), true);

	if (ctl_is(server, "may_take_over") && cJSON_HasObjectItem(server, "reason")) {
		(void)printf(
			"This node cannot ask the replica %s of Redis for its settings: %s\n\n",
			addr, reason);
	}
}

void redis_servers_print(const cJSON *store, const cJSON *problems)
{
	const cJSON *servers = cJSON_GetObjectItemCaseSensitive(store, "servers");
	const cJSON *server;

	if (cJSON_GetArraySize(servers) > 0 && has_problem_of_store(problems)) {
		print_table(servers);
	}
	cJSON_ArrayForEach(server, servers)
	{
		warn_of_unasked(server);
	}
}
