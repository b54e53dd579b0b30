/*
 * present.c - lists one directory after the other, since a recursive listing leaves out without a
 * word what the user may not read.
 */
#include "ctl/apply/present.h"

#include <sys/stat.h>

#include "ctl/apply/remote.h"
#include "ctl/ctl.h"
#include "ctl/http/pages.h"

static uint64_t id_of(const cJSON *of, const char *field)
{
	return strtoull(ctl_text(of, field), NULL, 10);
}

/* "access" is MODE:UID:GID. A token with rules gets it only for what it may read. */
static void take_access(struct tree_entry *e, const cJSON *of)
{
	char *at = NULL;

	e->mode = (uint32_t)strtoul(ctl_text(of, "access"), &at, 8);
	if (*at != ':') {
		remote_fail(e->key, "the token may not read this key");
	}
	e->uid = (uint32_t)strtoul(at + 1, &at, 10);
	e->gid = (uint32_t)strtoul(at + (*at == ':'), NULL, 10);
}

/* A directory gets its attributes from its own listing: the rule "app/" does not cover "app". */
static void add_row(struct tree *t, const char *dir, const cJSON *row)
{
	struct tree_entry *e = remote_add(t, dir, row);

	e->version = id_of(row, "version");
	if (ctl_is(row, "ephemeral") && e->kind == TREE_PLAIN) {
		e->kind = TREE_EPHEMERAL;
	} else if (e->type != TREE_DIRECTORY || cJSON_HasObjectItem(row, "access")) {
		take_access(e, row);
	} else {
		e->mode = S_IRWXU; /* a guess, for explain_closed() */
	}
}

/* End the process if the mode of the directory keeps even its owner out. */
static void explain_closed(const struct tree *t, const char *dir)
{
	for (size_t i = 0; i < t->n; i++) {
		const struct tree_entry *e = &t->entries[i];

		if (strcmp(e->key, dir) == 0 && (~e->mode & (S_IRUSR | S_IXUSR)) != 0) {
			remote_fail(dir,
				"the mode of this directory keeps even its owner out, so it cannot "
				"be compared: run 'chmod u+rx' on it, and then this command again");
		}
	}
}

/* Add the names in `dir`, or only `name` if that is not NULL. Returns the first page, without its
 * entries, which the caller frees. NULL: the directory has gone meanwhile. */
static cJSON *list(struct client *c, struct tree *t, const char *dir, const char *name)
{
	CLEANUP(pages_fini)
	struct pages p = {c, {.body = body_with("key", dir[0] != '\0' ? dir : NULL)}};
	const size_t before = t->n;
	cJSON *first = NULL;

	(void)cJSON_AddTrueToObject(p.call.body, "details");
	while (pages_next(&p) && !answer_says(&p.page, "not_found")) {
		const cJSON *row;

		if (answer_says(&p.page, "forbidden")) {
			explain_closed(t, dir);
		}
		remote_need(c, &p.page, dir);
		if (ctl_is(p.page.json, "reset")) {
			tree_cut(t, before);
			cJSON_Delete(TAKE(first));
		}
		cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(p.page.json, "entries"))
		{
			if (name == NULL || remote_has_name(row, name)) {
				add_row(t, dir, row);
			}
		}
		cJSON_DeleteItemFromObjectCaseSensitive(p.page.json, "entries");
		first = first != NULL ? first : cJSON_Duplicate(p.page.json, true);
	}
	return first;
}

/* Add the entries of the key and of the directories above it, as far as they exist. */
static void walk_to(struct client *c, struct tree *t, const char *key)
{
	CLEANUP(freep) char *names = xstrdup(key);
	const char *dir = "";

	for (char *rest = names, *name; (name = strsep(&rest, "/")) != NULL;) {
		const size_t before = t->n;

		cJSON_Delete(list(c, t, dir, name));
		if (t->n == before || rest == NULL) {
			return;
		}
		dir = t->entries[before].key;
		if (t->entries[before].type != TREE_DIRECTORY) {
			remote_fail(dir, REMOTE_NO_DIRECTORY);
		}
		t->entries[before].kind = TREE_WAY;
	}
}

static void read_directory(struct client *c, struct tree *t, size_t i)
{
	cJSON *page = list(c, t, t->entries[i].key, NULL);

	if (page != NULL) {
		take_access(&t->entries[i], page);
		t->entries[i].names = id_of(page, "names");
	}
	cJSON_Delete(page);
}

/* In these cases the bytes stay unread, and so count as different. */
static bool is_gone(const struct answer *a)
{
	return answer_says(a, "not_found") || answer_says(a, "is_dir") ||
	       answer_says(a, "not_dir") || answer_says(a, "symlink") ||
	       answer_says(a, "bytes_lost");
}

/* Unlike a listing, a read has the changes that are not stored yet. It ends after its first piece
 * if the size shows that the value differs. A value with another mode is replaced anyway, so that
 * mode need not allow the read. */
static void read_value(struct client *c, struct tree_entry *e, const struct tree_entry *wanted)
{
	size_t offset = 0;

	do {
		CLEANUP(answer_fini)
		struct answer a =
			remote_read(c, "/cache/read", body_with("not_access", ""), e, offset);

		if (is_gone(&a) || (answer_says(&a, "forbidden") && e->mode != wanted->mode) ||
			(offset > 0 && a.status == 200 && id_of(a.json, "version") != e->version)) {
			free(TAKE(e->bytes));
			return;
		}
		remote_need(c, &a, e->key);
		take_access(e, a.json);
		e->version = id_of(a.json, "version");
		if (offset == 0) {
			e->size = (size_t)ctl_number(a.json, "size");
		}
		if (e->size != wanted->size) {
			return;
		}
		offset = remote_keep(e, &a, offset);
	} while (offset < e->size);
}

/* The node refuses to read a link, but names its owner, also one that is not stored yet. */
static void read_link_owner(struct client *c, struct tree_entry *e)
{
	CLEANUP(answer_fini)
	struct answer a = remote_read(c, "/cache/read", body_with("not_access", ""), e, 0);

	if (cJSON_HasObjectItem(a.json, "access")) {
		take_access(e, a.json);
	} else if (!is_gone(&a)) {
		remote_need(c, &a, e->key);
	}
}

struct tree present_read(
	struct client *c, const char *key, const struct tree *wanted, struct plan_rules rules)
{
	struct tree t = {0};

	walk_to(c, &t, key);
	for (size_t i = 0; i < t.n; i++) {
		struct tree_entry *e = &t.entries[i];
		const struct tree_entry *twin = tree_find(wanted, e->key);

		if (e->kind != TREE_PLAIN) {
			continue;
		}
		if (e->type == TREE_DIRECTORY && (rules.deletes || twin != NULL)) {
			read_directory(c, &t, i);
		} else if (e->type == TREE_VALUE && twin != NULL && twin->type == TREE_VALUE &&
			   twin->kind == TREE_PLAIN) {
			read_value(c, e, twin);
		} else if (e->type == TREE_LINK && twin != NULL && rules.owners) {
			read_link_owner(c, e);
		}
	}
	tree_sort(&t);
	return t;
}
