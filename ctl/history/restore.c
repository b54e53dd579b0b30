/*
 * restore.c - applies the tree of a past moment, and finds the moment that takes this back.
 *
 * The whole past is in memory before anything changes, so the commit may push its own source out of
 * the history.
 */
#include "ctl/history/restore.h"

#include <stdio.h>

#include "include/coordfs/cache/commit.h"
#include "ctl/advice.h"
#include "ctl/apply/apply.h"
#include "ctl/apply/remote.h"
#include "ctl/history/past.h"
#include "ctl/history/past_tree.h"
#include "ctl/history/room.h"
#include "ctl/table.h"

/* --- the moment before the commit ------------------------------------------------------ */

/* The commit is found by the entry of one change. No other change is below the last one. */
static const struct plan_change *witness_of(const struct apply *a)
{
	return &a->plan.changes[a->plan.n_changes - 1];
}

static struct answer changes_of_witness(const struct apply *a)
{
	return CALL(
		a->client, "/history/changes", body_with("key", plan_subject(witness_of(a))->key));
}

/* The time of the newest entry at or below the witness; 0: there is none. */
static uint64_t newest_us(const struct apply *a)
{
	CLEANUP(answer_fini) struct answer page = changes_of_witness(a);
	const cJSON *rows = cJSON_GetObjectItemCaseSensitive(page.json, "changes");

	return rows != NULL && rows->child != NULL ? past_time_of(rows->child, "time") : 0;
}

/* A commit replaces a value even if only its mode differs. Plain writes that it has caused to be
 * stored come before it, as "written" or "created". */
static bool is_entry_of(const cJSON *row, const struct plan_change *c)
{
	static const char *const words[] = {[PLAN_CREATES] = "created",
		[PLAN_REPLACES] = "replaced",
		[PLAN_SETS_ATTRIBUTES] = "replaced",
		[PLAN_REMOVES] = "removed"};
	const bool stays = c->deed == PLAN_SETS_ATTRIBUTES && c->wanted->type == TREE_DIRECTORY;

	return strcmp(ctl_text(row, "key"), plan_subject(c)->key) == 0 &&
	       strcmp(ctl_text(row, "change"), stays ? "attributes" : words[c->deed]) == 0;
}

/* The moment before the witness's first entry after `after_us`. 0: the history lacks it. */
static uint64_t before_commit_us(const struct apply *a, uint64_t after_us)
{
	CLEANUP(answer_fini) struct answer page = changes_of_witness(a);
	const cJSON *histories = cJSON_GetObjectItemCaseSensitive(page.json, "histories"), *row;
	uint64_t us = 0;

	cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(page.json, "changes"))
	{
		if (past_time_of(row, "time") > after_us && is_entry_of(row, witness_of(a))) {
			us = past_time_of(row, "before");
		}
	}
	return us != 0 && us >= past_time_of(cJSON_GetArrayItem(histories, 0), "since") ? us : 0;
}

/* Only the node knows who the user is. The offset keeps the bytes out of the answer. */
static bool is_unreadable(const struct apply *a, const struct tree_entry *e)
{
	CLEANUP(answer_fini) struct answer read = {0};

	if (e == NULL || e->type != TREE_VALUE || e->bytes != NULL || (e->mode & 0444) == 0444) {
		return false;
	}
	read = remote_read(a->client, "/cache/read", body_with("not_access", ""), e, e->size);
	return answer_says(&read, "forbidden");
}

/* Find a value that the plan replaces or removes, and that the user could not restore. */
static const struct tree_entry *find_unreadable(const struct apply *a)
{
	for (size_t i = 0; i < a->plan.n_changes; i++) {
		if (is_unreadable(a, a->plan.changes[i].present)) {
			return a->plan.changes[i].present;
		}
	}
	return NULL;
}

/* --- the command ----------------------------------------------------------------------- */

static void print_undo(const struct apply *a, const char *before)
{
	if (before == NULL) {
		(void)fputs(
			"coordctl: warning: this cannot be taken back, because the history does "
			"not show the moment before it\n",
			stderr);
	} else if (a->plan.n_changes > CORE_COMMIT_CHANGES_MAX) {
		(void)fprintf(stderr,
			"coordctl: warning: these are too many changes to take back in one step. "
			"The "
			"moment before them is %s\n",
			before);
	} else if (!a->ctl->json) {
		(void)fputs("To take this back: ", stdout);
		advice_begin(stdout, a->ctl);
		(void)fputs(" history", stdout);
		advice_option(stdout, "--restore", before);
		advice_operand(stdout, a->ctl->operands[0]);
		(void)putchar('\n');
	}
}

static void warn_of_unreadable(const struct tree_entry *e)
{
	CLEANUP(freep) char *shown = e != NULL ? table_text(e->key, true) : NULL;

	if (shown != NULL) {
		(void)fprintf(stderr,
			"coordctl: warning: only a user who may read %s can take this back\n",
			shown);
	}
}

static void print_done(const struct apply *a, uint64_t after_us)
{
	const uint64_t before_us = before_commit_us(a, after_us);
	const struct moment_text text = past_local(before_us);
	const char *before = before_us != 0 ? text.text : NULL;

	apply_print(a, before);
	print_undo(a, before);
}

/* For --dry-run. */
static void foretell_undo(const struct apply *a)
{
	if (!room_fits(a->client, a->key, &a->plan)) {
		(void)fputs(
			"coordctl: warning: this cannot be taken back, because the history has no "
			"room for what it replaces: raise --max-bytes or --max-entries first\n",
			stderr);
	} else if (a->plan.n_changes > CORE_COMMIT_CHANGES_MAX) {
		(void)fputs(
			"coordctl: warning: these are too many changes to take back in one step\n",
			stderr);
	}
}

static bool has_type(const struct tree *t, const char *key, enum tree_type type)
{
	const struct tree_entry *e = tree_find(t, key);

	return e != NULL && e->type == type;
}

static bool is_or_was(const struct apply *a, enum tree_type type)
{
	return has_type(&a->present, a->key, type) || has_type(&a->wanted, a->key, type);
}

/* A link with a slash behind it stands for its target, which a restore does not reach. */
static void refuse_link_as_directory(const struct apply *a)
{
	const char *operand = a->ctl->operands[0];

	if (operand[strlen(operand) - 1] == '/' && is_or_was(a, TREE_LINK) &&
		!is_or_was(a, TREE_DIRECTORY)) {
		remote_fail(a->key,
			"a symbolic link is not followed: name its target, or leave out the "
			"slash to restore the link itself");
	}
}

int restore_run(const struct ctl *ctl)
{
	const char *moment = past_moment(ctl, "--restore");
	CLEANUP(freep) char *key = apply_key(ctl->operands[0]);
	CLEANUP(freep) char *shown = table_text(key, true);
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(apply_fini)
	struct apply a = {ctl, c, key, past_tree_read(c, key, moment),
		{.deletes = true, .owners = true}, .moment = moment};
	const struct tree_entry *unreadable;
	uint64_t after_us = 0;
	bool changes;

	do {
		apply_compare(&a);
		refuse_link_as_directory(&a);
		changes = a.plan.n_changes > 0 && !ctl->dry_run;
		unreadable = find_unreadable(&a);
		after_us = changes ? newest_us(&a) : 0;
	} while (!apply_commit(&a));
	warn_of_unreadable(unreadable);
	if (changes) {
		print_done(&a, after_us);
		return CTL_OK;
	}
	if (a.wanted.n == 0 && tree_find(&a.present, key) == NULL) {
		ctl_fail(CTL_NO, "%s: there is no such key, and there was none at that moment",
			shown);
	}
	apply_print(&a, NULL);
	if (a.plan.n_changes > 0) {
		foretell_undo(&a);
	} else if (a.plan.n_spared == 0 && !a.lacks_owners && !a.lacks_setid) {
		(void)fprintf(stderr, "coordctl: %s is as it was at that moment\n", shown);
	}
	return CTL_OK;
}
