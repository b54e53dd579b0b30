/*
 * losses.c - values that have lost a change of this node, and the calls that fail for it.
 *
 * A program writes a temporary file, and then syncs or renames it, perhaps in another process. If
 * the bytes are lost in between, these calls must fail each time: otherwise the program would rely
 * on the file's old bytes, or replace a good value with them.
 * A database never writes its file anew: after an error, it repairs the file from its own journal.
 * So a repair also ends a loss, but only one that was reported.
 * A log is never written anew either, and stays of use without a line. So a loss of only appends
 * and attributes ends with its first report.
 *
 * A new value is lost together with its name. Its loss passes to the next value that this node
 * creates under that name, as `>>` would otherwise continue a file that lacks its first part.
 *
 * A node that loses its session does not know yet whether the log has its last write. So a record
 * here names a revision, and the state decides whether that is lost.
 */
#include "include/coordfs/guess.h"
#include "include/coordfs/problem.h"
#include "core/cache/makers.h"
#include "core/state/access.h"

#define LOST_NAMES_MAX 4096u /* those of mktemp(1) never return; arbitrary */

struct cache_loss {
	uint64_t file;
	uint64_t revision;      /* that may be lost */
	bool only_here;         /* no later revision can contain it, as no other node has had it */
	bool reported;          /* an fsync(2) has failed for it */
	bool unlogged;          /* the predecessor was killed with it */
	bool once;              /* only appends and attributes are lost */
	uint64_t name_key;      /* cache_key() of a value that main memory has not shown; or 0 */
	UT_hash_handle hh;      /* caches->losses */
	UT_hash_handle by_name; /* caches->lost_names, with `name_key` */
};

static struct cache_loss *find(const struct node *n, uint64_t file)
{
	return TABLE_FIND(n->caches->losses, file);
}

static struct cache_loss *find_name(const struct node *n, uint64_t key)
{
	return TABLE_FIND_BYTES(by_name, n->caches->lost_names, &key, sizeof key);
}

/* Does this state of the value lack the change, and was it not written anew since? */
static bool lacks(const struct cache_loss *l, uint64_t revision, uint64_t generation)
{
	if (generation >= l->revision) {
		return false;
	}
	return l->only_here ? revision != l->revision : revision < l->revision;
}

static bool main_memory_lacks(const struct node *n, const struct cache_loss *l)
{
	const struct value *v = state_value(n->state, l->file);

	if (v == NULL) {
		return state_index(n->state) < l->file; /* otherwise it was removed */
	}
	return lacks(l, v->revision, v->generation);
}

static bool is_lost(const struct node *n, const struct cache_loss *l)
{
	const struct cache_image *im = image_find(n, l->file);

	return main_memory_lacks(n, l) &&
	       (im == NULL || lacks(l, im->is.revision, im->is.attr.generation));
}

bool losses_have(const struct node *n, uint64_t file)
{
	const struct cache_loss *l = find(n, file);

	return l != NULL && is_lost(n, l);
}

/* A predecessor of 0.4.0 may not know the revision any more, and has UINT64_MAX. */
static bool is_later(uint64_t lost, uint64_t revision)
{
	return lost > revision && lost != UINT64_MAX;
}

bool losses_since(const struct node *n, uint64_t revision)
{
	for (const struct cache_loss *l = n->caches->losses; l != NULL; l = l->hh.next) {
		const struct value *v = state_value(n->state, l->file);

		if (is_later(l->revision, revision) &&
			(v == NULL || (is_lost(n, l) && !value_has_records(v->dir)))) {
			return true;
		}
	}
	return n->caches->untracked_loss > revision;
}

bool caches_have_lost_since(const struct node *n, uint64_t index)
{
	return losses_since(n, (index << VALUE_VERSION_SHIFT) - 1);
}

static void note_untracked(struct node *n, uint64_t revision)
{
	if (is_later(revision, n->caches->untracked_loss)) {
		n->caches->untracked_loss = revision;
	}
}

Wire__SavedLoss losses_of_image(const struct node *n, const struct cache_image *im)
{
	const struct value *v = state_value(n->state, im->is.file);
	Wire__SavedLoss w = WIRE__SAVED_LOSS__INIT;

	w.file = im->is.file;
	w.revision = im->owed;
	w.only_here = im->owed > im->shared;
	w.once = im->rewritten <= (v != NULL ? v->revision : 0);
	w.name_key = im->hidden ? im->line->key : 0;
	return w;
}

void losses_journal(const struct node *n, uint64_t file)
{
	const struct cache_loss *l = find(n, file);
	const struct cache_image *im = image_find(n, file);
	Wire__SavedLoss w = WIRE__SAVED_LOSS__INIT;

	if (im != NULL) {
		w = losses_of_image(n, im);
		w.unwritten = image_has_own_changes(n, im);
	}
	if (l != NULL && (w.revision == 0 || is_lost(n, l))) {
		w.file = file;
		w.revision = l->revision;
		w.only_here = l->only_here;
		w.reported = l->reported;
		w.once = l->once && (im == NULL || w.once);
		w.name_key = l->name_key;
	}
	if (w.revision != 0) {
		node_save(n, JOURNAL_LOSS, file, &w.base);
	} else {
		node_unsave(n, JOURNAL_LOSS, file);
	}
}

static void drop_name(struct node *n, struct cache_loss *l)
{
	if (l->name_key != 0) {
		HASH_DELETE(by_name, n->caches->lost_names, l);
		l->name_key = 0;
	}
}

static void forget(struct node *n, struct cache_loss *l)
{
	uint64_t file = l->file;

	drop_name(n, l);
	TABLE_DROP(n->caches->losses, l);
	losses_journal(n, file);
}

/* No call fails for the loss any more, but losses_since() still counts it. */
static void retire(struct node *n, struct cache_loss *l)
{
	note_untracked(n, l->revision);
	forget(n, l);
}

static void keep_name(struct node *n, struct cache_loss *l, uint64_t key)
{
	struct cache_loss *former = find_name(n, key);

	if (former != NULL) {
		retire(n, former);
	} else if (HASH_CNT(by_name, n->caches->lost_names) == LOST_NAMES_MAX) {
		former = n->caches->lost_names;
		drop_name(n, former);
		losses_journal(n, former->file);
	}
	l->name_key = key;
	HASH_ADD(by_name, n->caches->lost_names, name_key, sizeof key, l);
}

void losses_add(struct node *n, const Wire__SavedLoss *w)
{
	const bool has_earlier = losses_have(n, w->file);
	struct cache_loss *l = TABLE_GET(n->caches->losses, file, w->file);

	/* An earlier loss stays, as the value would lack that change even with this revision. */
	if (has_earlier || l->name_key != 0) {
		note_untracked(n, w->revision);
		l->once = l->once && w->once;
	} else {
		l->revision = w->revision;
		l->only_here = w->only_here;
		l->once = w->once;
	}
	if (l->name_key == 0 && w->name_key != 0) {
		keep_name(n, l, w->name_key);
	}
	l->reported = w->reported;
	l->unlogged = w->unwritten;
	n->caches->has_unlogged_losses |= w->unwritten;
	losses_journal(n, w->file);
	check_if_ephemeral(n, w->file); /* an owner may have a copy */
}

void losses_log(struct node *n, uint64_t file, const char *why)
{
	struct audit_budget *budget = &n->caches->loss_lines;
	const struct value *v = state_value(n->state, file);
	char key[TRACE_NAME_BYTES(RIGHTS_PREFIX_MAX)];
	struct access path = {0};

	/* coordctl handles the loss of a record itself: a user has nothing to write anew. */
	if (v == NULL || v->dir == NULL || !value_has_records(v->dir)) {
		core_problem_occurred(core_of_node(n), PROBLEM_WRITES_LOST, NULL);
	}
	if (!audit_spend(budget, n->now_ms)) {
		return;
	}
	if (v != NULL && v->dir != NULL) {
		(void)access_of_path(&path, VERB_WRITE, v->dir, value_name(v));
	}
	TRACE(&n->o.raft.trace, TRACE_WARN, "cache.write_lost", "key=%s why=%s left_out=%" PRIu64,
		trace_name(key, path.name, path.len), why, budget->left_out);
	budget->left_out = 0;
}

/* With a lease, the state has all that the predecessor got into the log. */
void losses_tick(struct node *n)
{
	if (!n->caches->has_unlogged_losses || !node_lives(n)) {
		return;
	}
	n->caches->has_unlogged_losses = false;
	for (struct cache_loss *l = n->caches->losses; l != NULL; l = l->hh.next) {
		if (l->unlogged && main_memory_lacks(n, l)) {
			losses_log(n, l->file, "killed");
			NOTIFY(n->listener, cache_reverted, l->file);
		}
		l->unlogged = false;
	}
}

/* Must a call fail for the value? */
static bool report(struct node *n, uint64_t file)
{
	if (!losses_have(n, file)) {
		return false;
	}
	if (find(n, file)->once) {
		retire(n, find(n, file));
	}
	return true;
}

bool core_cache_report_loss(struct core *c, uint64_t file)
{
	struct node *n = node_of_core(c);

	if (losses_have(n, file)) {
		find(n, file)->reported = true;
		losses_journal(n, file);
	}
	return report(n, file);
}

/* `v` is being created: it gets the loss of the former value with its name. */
static void inherit(struct node *n, const struct value *v)
{
	struct cache_loss *l = find_name(n, cache_key_of(v));
	uint64_t former;

	if (l == NULL || find(n, v->file) != NULL) {
		return;
	}
	former = l->file;
	note_untracked(n, l->revision);
	HASH_DEL(n->caches->losses, l);
	l->file = v->file;
	HASH_ADD(hh, n->caches->losses, file, sizeof l->file, l);
	losses_journal(n, v->file);
	losses_journal(n, former);
}

void losses_name_shown(struct node *n, const struct value *name)
{
	struct cache_loss *l =
		n->caches->lost_names != NULL ? find_name(n, cache_key_of(name)) : NULL;

	if (l != NULL && state_index(n->state) > l->file) { /* else an older entry is replayed */
		drop_name(n, l);
		losses_journal(n, l->file);
	}
}

void losses_changed(struct node *n, const struct value *v, bool whole, bool repairs)
{
	struct cache_loss *l;

	if (v->rare->hidden != 0) {
		inherit(n, v);
	}
	l = find(n, v->file);
	if (l != NULL && !whole && repairs && l->reported) {
		guess_count_in(n->o.guesses, GUESS_WRITE_REPAIRS);
	}
	if (l != NULL && (whole || (repairs && l->reported) || !is_lost(n, l))) {
		forget(n, l);
	} else if (l != NULL) {
		l->only_here = true; /* all later revisions descend from this one, which lacks it */
	}
}

static uint64_t file_named(const struct node *n, uint64_t dir, const ProtobufCBinaryData *name)
{
	const struct value *v =
		state_value_named(n->state, dir, (struct core_name){name->data, name->len});

	return v != NULL ? v->file : 0;
}

bool losses_refuse(struct node *n, const Wire__Command *c)
{
	const Wire__ValueRename *r = c->value_rename;

	if (c->op_case == WIRE__COMMAND__OP_VALUE_LINK) {
		return report(n, c->value_link->file);
	}
	return c->op_case == WIRE__COMMAND__OP_VALUE_RENAME &&
	       (report(n, file_named(n, r->from_dir, &r->from)) ||
		       (r->exchange && report(n, file_named(n, r->to_dir, &r->to))));
}

void losses_view_changed(struct node *n)
{
	struct cache_loss *l, *next;

	HASH_ITER (hh, n->caches->losses, l, next) {
		if (main_memory_lacks(n, l)) {
			continue;
		}
		if (state_value(n->state, l->file) != NULL) {
			forget(n, l);
		} else if (l->name_key == 0) {
			retire(n, l);
		}
	}
}

void losses_fini(struct node *n)
{
	HASH_CLEAR(by_name, n->caches->lost_names);
	TABLE_FREE(n->caches->losses);
}
