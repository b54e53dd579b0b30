/*
 * parts.c - fills each request with removals, then with writes, and then with conditions.
 */
#include "ctl/apply/parts.h"

#include <inttypes.h>

#include "include/coordfs/cache/commit.h"
#include "common/base64.h"
#include "common/format.h"

#define BODY_BUDGET 2000000u /* a body has at most 2 MiB */
#define ENTRY_COST 160u      /* an entry without its key and its bytes has less */
/* JSON takes up to 6 for a byte. The rest keeps a part within the limit on the names in its keys.
 */
#define KEY_BYTE_COST 16u
#define PIECE_BYTES (1u << 20)
/* The other half of the limit is for the directories that the first key may lack. */
#define ENTRIES_MAX (CORE_COMMIT_PART_MAX / 2)

struct part {
	cJSON *body;
	size_t cost, n_entries;
};

/* Add an entry with this key to a list, if the part has room for it and its bytes. NULL: it is
 * full. An empty part has room for any entry. */
static cJSON *add_entry(struct part *part, const char *list, const char *key, size_t bytes)
{
	const size_t cost = ENTRY_COST + KEY_BYTE_COST * strlen(key) + BASE64_LEN(bytes);
	cJSON *entries = cJSON_GetObjectItemCaseSensitive(part->body, list), *entry;

	if (part->n_entries > 0 &&
		(part->n_entries == ENTRIES_MAX || part->cost + cost > BODY_BUDGET)) {
		return NULL;
	}
	part->cost += cost;
	part->n_entries++;
	entry = cJSON_CreateObject();
	entries = entries != NULL ? entries : cJSON_AddArrayToObject(part->body, list);
	NEED_MEMORY(cJSON_AddItemToArray(entries, entry));
	NEED_MEMORY(cJSON_AddStringToObject(entry, "key", key) != NULL);
	return entry;
}

/* A field that is missing would change the meaning of the commit. */
static void add_text(cJSON *entry, const char *field, const char *text)
{
	NEED_MEMORY(cJSON_AddStringToObject(entry, field, text) != NULL);
}

static void add_number(cJSON *entry, const char *field, uint64_t number)
{
	add_text(entry, field, FORMAT(24, "%" PRIu64, number));
}

static void add_bytes(cJSON *entry, const char *bytes, size_t len)
{
	CLEANUP(freep) char *text = xcalloc(1, BASE64_LEN(len) + 1);

	base64_encode(text, bytes, len);
	add_text(entry, "value", text);
	add_text(entry, "encoding", "base64");
}

static void add_attributes(cJSON *entry, const struct plan_change *c)
{
	add_text(entry, "type", tree_type_name(c->wanted->type));
	if (c->sets_mode) {
		add_text(entry, "mode", FORMAT(16, "%04" PRIo32, c->wanted->mode));
	}
	if (c->sets_owner) {
		add_number(entry, "uid", c->wanted->uid);
		add_number(entry, "gid", c->wanted->gid);
	}
}

/* These return false if the part is full. */

static bool add_removals(struct parts *p, struct part *part)
{
	for (; p->next_removal < p->plan->n_changes; p->next_removal++) {
		const struct plan_change *c = &p->plan->changes[p->next_removal];

		if (plan_removes(c) && add_entry(part, "remove", c->present->key, 0) == NULL) {
			return false;
		}
	}
	return true;
}

static bool add_write(struct parts *p, struct part *part, const struct plan_change *c)
{
	const struct tree_entry *e = c->wanted;

	do {
		const size_t len = MIN(e->size - p->offset, PIECE_BYTES);
		cJSON *entry = add_entry(part, "write", e->key, len);

		if (entry == NULL) {
			return false;
		}
		if (p->offset == 0) {
			add_attributes(entry, c);
		} else {
			add_number(entry, "offset", p->offset);
		}
		if (e->type != TREE_DIRECTORY) {
			add_bytes(entry, e->bytes + p->offset, len);
		}
		p->offset += len;
	} while (p->offset < e->size);
	p->offset = 0;
	return true;
}

static bool add_writes(struct parts *p, struct part *part)
{
	for (; p->next_write < p->plan->n_changes; p->next_write++) {
		const struct plan_change *c = &p->plan->changes[p->next_write];

		if (c->wanted != NULL && !add_write(p, part, c)) {
			return false;
		}
	}
	return true;
}

static bool add_conditions(struct parts *p, struct part *part)
{
	for (; p->next_condition < p->plan->n_conditions; p->next_condition++) {
		const struct plan_condition *c = &p->plan->conditions[p->next_condition];
		cJSON *entry = add_entry(part, "if", c->key, 0);

		if (entry == NULL) {
			return false;
		}
		add_number(entry, "version", c->version);
		if (c->has_names) {
			add_number(entry, "names", c->names);
		}
	}
	return true;
}

cJSON *parts_next(struct parts *p)
{
	struct part part = {cJSON_CreateObject()};

	NEED_MEMORY(part.body != NULL);
	if (!add_removals(p, &part) || !add_writes(p, &part) || !add_conditions(p, &part)) {
		NEED_MEMORY(cJSON_AddTrueToObject(part.body, "more") != NULL);
	}
	return part.body;
}
