/*
 * apply.c - coordctl apply, and the steps that it shares with history --restore.
 */
#include "ctl/apply/apply.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "include/coordfs/cache/commit.h"
#include "common/format.h"
#include "common/utf8.h"
#include "ctl/apply/local.h"
#include "ctl/apply/parts.h"
#include "ctl/apply/present.h"
#include "ctl/apply/remote.h"
#include "ctl/table.h"

#define FOLDER "cache/"
#define SHOWN_BYTES 8192u /* any key fits */
/* These are arbitrary. */
#define TRIES_MS 30000u
#define PAUSE_MS 10
#define PART_TRIES 64u /* a busy balancer chooses among the servers by chance */
#define POLITE_TRIES                                                                               \
	3u /* then a program that rewrites a value all the time cannot hold up the rest */

char *apply_key(const char *operand)
{
	char *key = xstrdup(
		operand + (strncmp(operand, FOLDER, strlen(FOLDER)) == 0 ? strlen(FOLDER) : 0));
	const size_t len = strlen(key);
	CLEANUP(freep) char *names = NULL;

	if (len > 0 && key[len - 1] == '/') {
		key[len - 1] = '\0';
	}
	names = xstrdup(key);
	for (char *rest = names, *name; (name = strsep(&rest, "/")) != NULL;) {
		if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ||
			!utf8_valid(name, strlen(name))) {
			ctl_usage("%s is no key: give a path below cache/, such as app",
				table_text(operand, true));
		}
	}
	ctl_progress("nothing has changed");
	return key;
}

void apply_fini(struct apply *a)
{
	plan_fini(&a->plan);
	tree_fini(&a->present);
	tree_fini(&a->wanted);
}

/* --- comparing ------------------------------------------------------------------------- */

/* The mode of the directory with this key, or else of the nearest one above it. 0: there is none.
 */
static uint32_t nearest_mode(const struct tree *t, const char *key)
{
	CLEANUP(freep) char *path = xstrdup(key);

	for (char *end = strchr(path, '\0'); end != NULL; end = strrchr(path, '/')) {
		const struct tree_entry *e;

		*end = '\0';
		e = tree_find(t, path);
		if (e != NULL && e->type == TREE_DIRECTORY) {
			return e->mode;
		}
	}
	return 0;
}

/* As with cp(1) and chmod(1), a directory keeps the set-group-ID bit that it has or would inherit.
 */
static void keep_setgid(struct tree *wanted, const struct tree *present)
{
	for (size_t i = 0; i < wanted->n; i++) {
		struct tree_entry *e = &wanted->entries[i];

		if (e->type == TREE_DIRECTORY) {
			e->mode |= nearest_mode(present, e->key) & S_ISGID;
		}
	}
}

void apply_compare(struct apply *a)
{
	static const char *const obstacles[] = {
		[PLAN_EPHEMERAL] = "this ephemeral value is in the way: end its program first",
		[PLAN_NOT_UTF8] = "this name is in the way, and is not UTF-8: remove it on a mount",
		[PLAN_NOT_EMPTY] =
			"this directory is in the way: --delete replaces it, with all that it has",
		[PLAN_NO_DIRECTORY] = REMOTE_NO_DIRECTORY,
	};

	plan_fini(&a->plan);
	tree_fini(&a->present);
	a->present = present_read(a->client, a->key, &a->wanted, a->rules);
	if (a->keeps_setgid) {
		keep_setgid(&a->wanted, &a->present);
	}
	a->plan = plan_make(&a->wanted, &a->present, a->rules);
	if (a->plan.obstacle != PLAN_FREE) {
		remote_fail(a->plan.in_the_way->key, obstacles[a->plan.obstacle]);
	}
	if (a->plan.n_counted > CORE_COMMIT_CHANGES_MAX) {
		remote_fail(a->key,
			FORMAT(256,
				"%zu changes are too many for one step: the limit is %u, and a new "
				"directory counts as one. Take the subdirectories one by one, or "
				"first remove the directory with the most changes, by 'rm -r' on a "
				"mount",
				a->plan.n_counted, CORE_COMMIT_CHANGES_MAX));
	}
}

/* --- committing ------------------------------------------------------------------------ */

/* Takes `body`. A balancer may send it to another node than that of the parts before, which then
 * refuses it. */
static struct answer send_part(struct client *c, cJSON *body, uint64_t node)
{
	struct answer answer = {0};
	unsigned tries = 0;

	do {
		cJSON *copy = cJSON_Duplicate(body, true);

		NEED_MEMORY(copy != NULL);
		answer_fini(&answer);
		answer = CALL(c, "/cache/commit", copy);
	} while (answer_says(&answer, "no_commit") && answer.node != node && ++tries < PART_TRIES);
	cJSON_Delete(body);
	return answer;
}

/* A time such as "10m ago" would mean a later moment in a second run. */
static void note_unknown_outcome(const struct apply *a)
{
	if (a->moment == NULL) {
		ctl_progress("all changes are made, or none: run the command again");
	} else {
		ctl_progress("all changes are made, or none: run the command again with "
			     "'--restore %s'. To take them back, restore the moment that "
			     "'coordctl history' lists under BEFORE",
			a->moment);
	}
}

/* Returns the answer to the last part, or to the first one that has failed. */
static struct answer send_parts(struct apply *a)
{
	struct parts parts = {&a->plan};
	struct answer answer = {0};
	bool is_last;

	do {
		cJSON *body = parts_next(&parts);
		const uint64_t node = answer.node;

		is_last = !ctl_is(body, "more");
		if (answer.json != NULL) {
			NEED_MEMORY(cJSON_AddStringToObject(body, "commit",
					    ctl_text(answer.json, "commit")) != NULL);
		}
		answer_fini(&answer);
		answer = send_part(a->client, body, node);
	} while (!is_last && answer.status == 200 && answer.json != NULL);
	if (is_last && answer.result == CALL_UNKNOWN) {
		note_unknown_outcome(a);
	} else if (!is_last && answer.status == 200) {
		ctl_fail(CTL_FAILED, ANSWER_UNKNOWN);
	}
	return answer;
}

/* A comparison finds the other causes of these refusals itself. */
static bool is_outdated(const struct answer *a)
{
	return answer_says(a, "stale") || answer_says(a, "not_empty") || answer_says(a, "is_dir") ||
	       answer_says(a, "not_dir") || answer_says(a, "ephemeral");
}

static const char *key_of(const struct apply *a, const struct answer *refusal)
{
	return cJSON_HasObjectItem(refusal->json, "key") ? ctl_text(refusal->json, "key") : a->key;
}

static void await_next_try(struct apply *a, const struct answer *refusal)
{
	if (a->n_failed++ == 0) {
		a->until_ms = ctl_now_ms() + TRIES_MS;
	}
	a->rules.insists = a->n_failed >= POLITE_TRIES;
	if (ctl_now_ms() < a->until_ms) {
		(void)poll(NULL, 0, PAUSE_MS);
	} else if (is_outdated(refusal)) {
		ctl_fail(CTL_STALE,
			"%s: it changes faster than it can be compared: stop its writer",
			table_text(key_of(a, refusal), true));
	} else {
		remote_fail(a->key, answer_message(refusal));
	}
}

/* The directory that has the key. NULL: it is not in the tree. */
static const struct tree_entry *parent_of(const struct tree *t, const char *key)
{
	CLEANUP(freep) char *path = xstrdup(key);
	char *slash = strrchr(path, '/');
	const struct tree_entry *e;

	if (slash == NULL) {
		return NULL;
	}
	*slash = '\0';
	e = tree_find(t, path);
	return e != NULL && e->type == TREE_DIRECTORY ? e : NULL;
}

/* The group of a new entry with this key, if the commit sets none. A directory that the commit
 * makes counts with its wanted group: if it gets another one, the warning is due anyway. */
static uint32_t default_gid(const struct apply *a, const char *key)
{
	const struct tree_entry *dir = parent_of(&a->present, key);

	if (dir == NULL) {
		dir = parent_of(&a->wanted, key);
	}
	return dir != NULL && (dir->mode & S_ISGID) != 0 ? dir->gid : getegid();
}

/* Would the entry get another owner than the plan wants, if the commit sets none? At a URL, the
 * node does not know the local user. */
static bool needs_owner(const struct apply *a, const struct plan_change *c, bool is_at_url)
{
	const bool inherits = c->present != NULL && c->present->type == c->wanted->type &&
			      c->wanted->type != TREE_LINK;

	return inherits || is_at_url || c->wanted->uid != geteuid() ||
	       c->wanted->gid != default_gid(a, c->wanted->key);
}

/* Go on without the attributes that only root may set. false: the plan sets none, so they are not
 * the cause of the refusal. */
static bool give_up_privileges(struct apply *a, const struct answer *refusal)
{
	bool has_given_up = false;

	for (size_t i = 0; i < a->plan.n_changes; i++) {
		const struct plan_change *c = &a->plan.changes[i];

		if (c->sets_owner) {
			a->rules.owners = false;
			a->lacks_owners = a->lacks_owners || needs_owner(a, c, refusal->node != 0);
			has_given_up = true;
		}
		if (c->sets_mode && c->wanted->type == TREE_VALUE &&
			c->wanted->mode > ACCESSPERMS) {
			a->wanted.entries[c->wanted - a->wanted.entries].mode &= ACCESSPERMS;
			a->lacks_setid = true;
			has_given_up = true;
		}
	}
	return has_given_up;
}

bool apply_commit(struct apply *a)
{
	CLEANUP(answer_fini) struct answer answer = {0};

	if (a->ctl->dry_run) {
		return true;
	}
	answer = send_parts(a);
	if (is_outdated(&answer) || answer_says(&answer, "no_commit")) {
		await_next_try(a, &answer);
		return false;
	}
	if (answer_says(&answer, "forbidden") && a->moment != NULL &&
		give_up_privileges(a, &answer)) {
		return false;
	}
	remote_need(a->client, &answer, key_of(a, &answer));
	if (a->plan.n_changes > 0) {
		ctl_progress("the changes are made");
	}
	return true;
}

/* --- printing -------------------------------------------------------------------------- */

static const char *const deeds[] = {[PLAN_CREATES] = "created",
	[PLAN_REPLACES] = "replaced",
	[PLAN_SETS_ATTRIBUTES] = "attributes",
	[PLAN_REMOVES] = "removed"};

static void print_lines(const struct plan *p)
{
	for (size_t i = 0; i < p->n_changes; i++) {
		const struct plan_change *c = &p->changes[i];
		const struct tree_entry *e = plan_subject(c);
		CLEANUP(freep)
		char *shown = table_text(
			FORMAT(SHOWN_BYTES, "%s%s", e->key, e->type == TREE_DIRECTORY ? "/" : ""),
			true);

		(void)printf("%-10s  %s\n", deeds[c->deed], shown);
	}
}

static void print_json(const struct plan *p, const char *before)
{
	(void)fputs("{\"changes\":[", stdout);
	for (size_t i = 0; i < p->n_changes; i++) {
		const struct plan_change *c = &p->changes[i];
		CLEANUP(freep) char *key = table_text(plan_subject(c)->key, false);

		(void)printf("%s{\"key\":%s,\"change\":\"%s\",\"type\":\"%s\"}",
			c > p->changes ? "," : "", key, deeds[c->deed],
			tree_type_name(plan_subject(c)->type));
	}
	(void)fputs("],\"spared\":[", stdout);
	for (size_t i = 0; i < p->n_spared; i++) {
		CLEANUP(freep) char *key = table_text(p->spared[i]->key, false);

		(void)printf("%s%s", i > 0 ? "," : "", key);
	}
	if (before != NULL) {
		(void)printf("],\"before\":\"%s\"}\n", before);
	} else {
		(void)puts("]}");
	}
}

void apply_print(const struct apply *a, const char *before)
{
	if (a->ctl->json) {
		print_json(&a->plan, before);
	} else {
		print_lines(&a->plan);
	}
	(void)fflush(stdout); /* keeps the output in order */
	for (size_t i = 0; i < a->plan.n_spared; i++) {
		const struct tree_entry *e = a->plan.spared[i];
		CLEANUP(freep) char *shown = table_text(e->key, true);

		(void)fprintf(stderr, "coordctl: warning: %s stays as it is now, because %s\n",
			shown,
			e->kind == TREE_ERASED
				? "its former bytes were erased"
				: "its name is not UTF-8: only a mount can change it");
	}
	if (a->lacks_owners) {
		(void)fputs(
			"coordctl: warning: owners are not restored, nor are groups, because that "
			"takes root or an admin token without limits\n",
			stderr);
	}
	if (a->lacks_setid) {
		(void)fputs(
			"coordctl: warning: the set-id and sticky bits of values are not restored, "
			"because that takes root or an admin token without limits\n",
			stderr);
	}
}

/* --- the command ----------------------------------------------------------------------- */

int ctl_apply(const struct ctl *ctl)
{
	CLEANUP(freep) char *key = apply_key(ctl->operands[1]);
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(apply_fini)
	struct apply a = {ctl, c, key, local_read(ctl->operands[0], key),
		{.deletes = ctl->deletes, .owners = ctl->owners}, .keeps_setgid = !ctl->owners};

	do {
		apply_compare(&a);
	} while (!apply_commit(&a));
	apply_print(&a, NULL);
	return CTL_OK;
}
