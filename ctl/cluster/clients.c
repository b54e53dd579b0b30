/*
 * clients.c - coordctl clients: the client mounts of the cluster, by host name.
 */
#include <fnmatch.h>
#include <stdio.h>

#include "ctl/http/client.h"
#include "ctl/ctl.h"
#include "ctl/table.h"

/* A pattern with a wildcard must match the whole name; any other is a part of the name. */
static bool matches(const char *pattern, const char *host)
{
	return strpbrk(pattern, "*?[") != NULL ? fnmatch(pattern, host, FNM_CASEFOLD) == 0
					       : strcasestr(host, pattern) != NULL;
}

static void keep_matching(cJSON *list, const char *pattern)
{
	cJSON *next;

	for (cJSON *row = cJSON_GetArrayItem(list, 0); row != NULL; row = next) {
		next = row->next;
		if (!matches(pattern, ctl_text(row, "host"))) {
			cJSON_Delete(cJSON_DetachItemViaPointer(list, row));
		}
	}
}

static void print_json(const cJSON *report)
{
	CLEANUP(freep) char *text = ctl_json(report);

	(void)puts(text);
}

static int by_host(const void *a, const void *b)
{
	return strverscmp(ctl_text(*(const cJSON *const *)a, "host"),
		ctl_text(*(const cJSON *const *)b, "host"));
}

static void print_table(const cJSON *list)
{
	static const char *const titles[] = {"HOST", "SINCE", "LOCKS", "NUMBER", "TOKEN"};
	struct table t = {.columns = ARRAY_SIZE(titles)};
	const cJSON **rows = xcalloc((size_t)cJSON_GetArraySize(list) + 1, sizeof(cJSON *));
	const cJSON *row;
	char since[32];
	size_t n = 0;

	cJSON_ArrayForEach(row, list)
	{
		rows[n++] = row;
	}
	qsort(rows, n, sizeof(cJSON *), by_host);
	for (size_t i = 0; i < ARRAY_SIZE(titles); i++) {
		table_add(&t, "%s", titles[i]);
	}
	for (size_t i = 0; i < n; i++) {
		row = rows[i];
		table_add_text(&t, ctl_text(row, "host"));
		table_add(&t, "%s", table_time(ctl_number(row, "opened"), since));
		table_add(&t, "%.0f", ctl_number(row, "claims") + ctl_number(row, "delegations"));
		table_add(&t, "%.0f", ctl_number(row, "node"));
		table_add_text(
			&t, cJSON_HasObjectItem(row, "token") ? ctl_text(row, "token") : "-");
	}
	table_print(&t);
	free(rows);
}

int ctl_clients(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	const char *pattern = ctl->operands[0];
	CLEANUP(answer_fini) struct answer a = client_report(c, "/clients");
	cJSON *list = cJSON_GetObjectItemCaseSensitive(a.json, "clients");

	ctl_tell_cut(a.json, "clients");
	keep_matching(list, pattern != NULL ? pattern : "");
	if (ctl->json) {
		print_json(a.json);
	} else {
		print_table(list);
	}
	return pattern == NULL || cJSON_GetArraySize(list) > 0 ? CTL_OK : CTL_NO;
}
