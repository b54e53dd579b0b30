/*
 * room.c - adds up a kept directory as its history would: see room.h.
 */
#include "ctl/history/room.h"

#include <stdio.h>

#include "include/coordfs/history/history.h"
#include "include/coordfs/quantity.h"
#include "ctl/ctl.h"
#include "ctl/http/pages.h"
#include "ctl/table.h"

struct room {
	uint64_t bytes, entries;
};

/* Zeros: the node does not tell. */
static struct room limits_of(struct client *c, const char *dir)
{
	CLEANUP(answer_fini) struct answer a = CALL(c, "/history/changes", cJSON_CreateObject());
	const cJSON *h;

	cJSON_ArrayForEach(h, cJSON_GetObjectItemCaseSensitive(a.json, "histories"))
	{
		if (strcmp(ctl_text(h, "key"), dir) == 0) {
			return (struct room){(uint64_t)ctl_number(h, "max_bytes"),
				(uint64_t)ctl_number(h, "max_entries")};
		}
	}
	return (struct room){0};
}

static void add_page(struct room *needed, const cJSON *page, const char *dir)
{
	const cJSON *row;

	if (ctl_is(page, "reset") || needed->entries == 0) {
		*needed = (struct room){HISTORY_ENTRY_OVERHEAD + strlen(dir), 1};
	}
	cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(page, "entries"))
	{
		const size_t path_len = strlen(dir) + 1 + strlen(ctl_text(row, "name"));

		if (!ctl_is(row, "ephemeral")) {
			needed->bytes += HISTORY_ENTRY_OVERHEAD + path_len +
					 (uint64_t)ctl_number(row, "size");
			needed->entries++;
		}
	}
}

/* Stops as soon as the directory exceeds a limit. */
static struct room needed_for(struct client *c, const char *dir, struct room limits)
{
	CLEANUP(pages_fini) struct pages p = {c, {.body = body_with("key", dir)}, .cursor = ""};
	struct room needed = {0};

	(void)cJSON_AddTrueToObject(p.call.body, "recursive");
	(void)cJSON_AddTrueToObject(p.call.body, "details");
	while (needed.bytes <= limits.bytes && needed.entries <= limits.entries && pages_next(&p)) {
		add_page(&needed, p.page.json, dir);
	}
	return needed;
}

static void warn(const char *dir, const char *option, enum quantity_type type, uint64_t limit)
{
	CLEANUP(freep) char *shown = table_text(dir, true);

	(void)fprintf(stderr,
		"coordctl: warning: %s/ is larger than its history (%s %s), so a removal or "
		"replacement of the whole directory could not be undone\n",
		shown, option, quantity_print(type, limit).text);
}

void room_warn(struct client *c, const char *dir)
{
	const struct room limits = limits_of(c, dir);
	const struct room needed = limits.entries > 0 ? needed_for(c, dir, limits) : limits;

	if (needed.bytes > limits.bytes) {
		warn(dir, "--max-bytes", QUANTITY_SIZE, limits.bytes);
	} else if (needed.entries > limits.entries) {
		warn(dir, "--max-entries", QUANTITY_COUNT, limits.entries);
	}
}

bool room_fits(struct client *c, const char *key, const struct plan *plan)
{
	CLEANUP(freep) char *dir = xstrdup(key);
	struct room needed = {.entries = plan->n_changes}, limits;

	dir[strcspn(dir, "/")] = '\0';
	limits = limits_of(c, dir);
	for (size_t i = 0; i < plan->n_changes; i++) {
		const struct plan_change *change = &plan->changes[i];

		needed.bytes += HISTORY_ENTRY_OVERHEAD + strlen(plan_subject(change)->key) +
				(change->present != NULL ? change->present->size : 0);
	}
	return limits.entries == 0 ||
	       (needed.bytes <= limits.bytes && needed.entries <= limits.entries);
}
