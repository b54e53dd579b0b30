/*
 * past_tree.c - lists the directories of a moment, and reads its values: see past_tree.h.
 */
#include "ctl/history/past_tree.h"

#include "ctl/apply/remote.h"
#include "ctl/history/past.h"
#include "ctl/table.h"

#define TOO_OLD "a server is too old for --restore: upgrade all machines first"

struct reader {
	struct client *client; /* borrowed, like the moment */
	const char *moment;
	struct tree tree;
};

static void take_attributes(struct tree_entry *e, const cJSON *of)
{
	if (!cJSON_HasObjectItem(of, "mode")) {
		remote_fail(e->key, TOO_OLD);
	}
	e->mode = (uint32_t)strtoul(ctl_text(of, "mode"), NULL, 8);
	e->uid = (uint32_t)ctl_number(of, "uid");
	e->gid = (uint32_t)ctl_number(of, "gid");
}

static void add_row(struct reader *r, const char *dir, const cJSON *row)
{
	struct tree_entry *e = remote_add(&r->tree, dir, row);

	take_attributes(e, row);
	if (ctl_is(row, "erased")) {
		e->kind = TREE_ERASED;
	} else if (e->type == TREE_LINK && e->bytes == NULL) {
		remote_fail(e->key, TOO_OLD);
	}
}

/* Add the names in the directory with this index, or only `name` if that is not NULL. false: the
 * directory did not exist. */
static bool list(struct reader *r, size_t i, const char *name)
{
	const char *dir = r->tree.entries[i].key;
	CLEANUP(answer_fini) struct answer page = {0};

	while (past_next_page(r->client, dir, r->moment, &page)) {
		const cJSON *row;

		if (answer_says(&page, "not_found") && i == 0) {
			return false;
		}
		if (answer_says(&page, "no_history")) {
			ctl_fail(CTL_NO, "%s: %s", table_text(dir, true), answer_message(&page));
		}
		remote_need(r->client, &page, dir);
		take_attributes(&r->tree.entries[i], page.json);
		cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(page.json, "entries"))
		{
			if (name == NULL || remote_has_name(row, name)) {
				add_row(r, dir, row);
			}
		}
	}
	return true;
}

/* Add the key, and the directories above it. false: it did not exist. A key at the top is taken for
 * a directory, since only those have a history. */
static bool walk_to(struct reader *r, const char *key)
{
	CLEANUP(freep) char *names = xstrdup(key);
	char *rest = names;

	tree_add(&r->tree, "", strsep(&rest, "/"))->type = TREE_DIRECTORY;
	for (size_t i = 0; rest != NULL; i++) {
		struct tree_entry *dir = &r->tree.entries[i];

		if (dir->type == TREE_LINK) {
			remote_fail(dir->key, "this was a symbolic link, which is not followed");
		}
		dir->kind = TREE_WAY;
		if (dir->type != TREE_DIRECTORY || !list(r, i, strsep(&rest, "/")) ||
			r->tree.n == i + 1) {
			return false;
		}
	}
	return true;
}

static void read_value(const struct reader *r, struct tree_entry *e)
{
	size_t offset = 0;

	do {
		CLEANUP(answer_fini)
		struct answer a = remote_read(
			r->client, "/history/read", body_with("at", r->moment), e, offset);

		if (answer_says(&a, "forgotten")) {
			e->kind = TREE_ERASED;
			return;
		}
		remote_need(r->client, &a, e->key);
		offset = remote_keep(e, &a, offset);
	} while (offset < e->size);
}

struct tree past_tree_read(struct client *c, const char *key, const char *moment)
{
	struct reader r = {c, moment};
	bool existed = walk_to(&r, key);

	for (size_t i = 0; existed && i < r.tree.n; i++) {
		struct tree_entry *e = &r.tree.entries[i];

		if (e->kind == TREE_PLAIN && e->type == TREE_DIRECTORY) {
			existed = list(&r, i, NULL);
		} else if (e->kind == TREE_PLAIN && e->type == TREE_VALUE) {
			read_value(&r, e);
		}
	}
	tree_cut(&r.tree, existed ? r.tree.n : 0);
	tree_sort(&r.tree);
	return r.tree;
}
