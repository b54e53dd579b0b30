/*
 * listing.c - finds the entries in which two listings differ.
 */
#include "ctl/values/listing.h"

#include <stdio.h>

#include "ctl/ctl.h"
#include "ctl/table.h"

struct entry {
	const char *name; /* both are borrowed from the listing */
	const char *version;
	bool is_new; /* of the later listing */
};

static int by_name(const void *left, const void *right)
{
	const struct entry *a = left, *b = right;
	const int order = strcmp(a->name, b->name);

	return order != 0 ? order : a->is_new - b->is_new;
}

static size_t collect(struct entry *to, const cJSON *entries, bool is_new)
{
	const cJSON *entry;
	size_t n = 0;

	cJSON_ArrayForEach(entry, entries)
	{
		to[n++] =
			(struct entry){ctl_text(entry, "name"), ctl_text(entry, "version"), is_new};
	}
	return n;
}

static void print(FILE *out, const struct entry *e, bool json)
{
	CLEANUP(freep) char *name = table_text(e->name, !json);

	if (json) {
		(void)fprintf(out, "{\"name\":%s,\"version\":\"%s\"}\n", name,
			e->is_new ? e->version : "0");
	} else {
		(void)fprintf(out, "%s\n", name);
	}
}

char *listing_changes(const cJSON *before, const cJSON *now, bool json)
{
	const cJSON *old = cJSON_GetObjectItemCaseSensitive(before, "entries");
	const cJSON *new = cJSON_GetObjectItemCaseSensitive(now, "entries");
	CLEANUP(freep)
	struct entry *all = xcalloc(
		(size_t)cJSON_GetArraySize(old) + (size_t)cJSON_GetArraySize(new), sizeof *all);
	size_t n = collect(all, old, false), len;
	char *text = NULL;
	FILE *out = open_memstream(&text, &len);

	NEED_MEMORY(out != NULL);
	n += collect(all + n, new, true);
	qsort(all, n, sizeof *all, by_name);
	for (size_t i = 0; i < n; i++) {
		const bool twice = i + 1 < n && strcmp(all[i].name, all[i + 1].name) == 0;

		i += twice;
		if (!twice || strcmp(all[i - 1].version, all[i].version) != 0) {
			print(out, &all[i], json);
		}
	}
	(void)fclose(out);
	return text;
}
