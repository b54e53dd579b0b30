/*
 * commit_plan.c - follows the keys of a commit through this node's memory.
 *
 * A plan names the lines that make it certain. No line covers the way to a name, so the command
 * has each directory on it as a check, with the mode and the owner that have allowed the commit.
 */
#include <sys/stat.h>

#include "include/coordfs/cache/ephemeral.h"
#include "core/cache/commit.h"
#include "core/state/plant.h"
#include "core/state/scratch.h"
#include "core/state/work.h"

/* Leaves room for what the node and the leader add. */
#define COMMAND_BYTES_MAX (RAFT_ENTRY_BYTES_MAX - 4096u)

/* A condition costs a look-up and a line that is read: an eighth of a change. */
#define WORK_OF_CONDITION (WORK_OF_OBJECT / 8)

struct planned_dir {
	uint64_t file;
	bool is_checked;
	bool is_entered;
	bool gets;      /* a name */
	size_t removed; /* names in it */
	UT_hash_handle hh;
};

struct planner {
	struct core_commit *commit;
	const struct state *state;
	struct commit_plan plan;
	struct planned_dir *dirs; /* uthash; owned */
	/* The directory of the last key, and its own key. Most keys have the same as the last. */
	const struct value *last_dir;
	struct core_name last_key;
	uint64_t work;
	struct scratch scratch; /* has the messages of `wire`; its lists are owned */
	Wire__ValueCommit wire;
	size_t checks_cap;
};

/* How far a key leads. */
struct place {
	const struct value *dir;
	struct core_name name;
	bool is_whole;          /* `name` is its last part */
	const struct value *at; /* that has the name, or is a further name; NULL: it is free */
	struct core_cache_info is;
};

static void *new_message(struct planner *p, const ProtobufCMessageDescriptor *of)
{
	void *m =
		p->scratch.allocator.alloc(p->scratch.allocator.allocator_data, of->sizeof_message);

	NEED_MEMORY(m != NULL);
	of->message_init(m);
	return m;
}

static Wire__ValueAttr *new_attr(struct planner *p, const struct core_cache_attr *attr)
{
	Wire__ValueAttr *w = new_message(p, &wire__value_attr__descriptor);

	value_attr_to_wire(attr, w);
	w->maker_name.len = 0; /* it would point into `attr` */
	return w;
}

/* Only a caller with all rights hears of versions, and a failed condition explains other misses. */
static unsigned rank_of(enum core_commit_miss miss)
{
	if (miss == CORE_COMMIT_FORBIDDEN) {
		return 3;
	}
	return miss == CORE_COMMIT_STALE ? 2 : miss != CORE_COMMIT_NO_MISS;
}

static void refuse_unless(
	struct planner *p, bool holds, enum core_commit_miss miss, struct core_name key)
{
	if (!holds && rank_of(miss) > rank_of(p->plan.result.miss)) {
		p->plan.result = (struct core_commit_result){ST_DENIED, miss, key};
	}
}

/* --- rights --------------------------------------------------------------------------------- */

static struct core_cache_attr attr_of_dir(const struct value *dir)
{
	const struct core_cache_attr like_tmp = {.mode = S_ISVTX | 0777};

	return dir->dir != NULL ? value_attr(dir) : like_tmp;
}

static bool may(const struct planner *p, struct core_cache_attr attr, uint32_t right)
{
	const struct core_commit *c = p->commit;

	return c->user.privileged || c->user.may(c->arg, &attr, right);
}

static bool owns(const struct planner *p, struct core_cache_attr attr)
{
	return p->commit->user.privileged || p->commit->user.uid == attr.uid;
}

/* The mode of a directory does not bind its owner, who could change it for the moment. */
static bool may_use_dir(const struct planner *p, const struct value *dir, uint32_t right)
{
	return owns(p, attr_of_dir(dir)) || may(p, attr_of_dir(dir), right);
}

/* May the user remove or replace what has the name? */
static bool may_unlink(const struct planner *p, const struct place *at)
{
	const struct core_cache_attr dir = attr_of_dir(at->dir);

	return may_use_dir(p, at->dir, 03) &&
	       ((dir.mode & S_ISVTX) == 0 || owns(p, dir) || owns(p, at->is.attr));
}

/* --- keys, checks and lines ----------------------------------------------------------------- */

static Wire__ValueCheck *add_check(struct planner *p, const struct value *name, uint64_t file)
{
	Wire__ValueCheck *w = new_message(p, &wire__value_check__descriptor);

	w->dir = name->dir->file;
	w->name = wire_name(value_name(name).bytes, value_name(name).len);
	w->file = file;
	if (name->directory) {
		w->mode = name->mode;
		w->uid = name->uid;
		w->gid = name->gid;
	}
	GROW(p->wire.checks, p->checks_cap, p->wire.n_checks + 1);
	p->wire.checks[p->wire.n_checks++] = w;
	return w;
}

static struct planned_dir *dir_of(struct planner *p, const struct value *dir)
{
	return TABLE_GET(p->dirs, file, dir->file);
}

static struct planned_dir *check_dir(struct planner *p, const struct value *dir)
{
	struct planned_dir *d = dir_of(p, dir);

	if (!d->is_checked) {
		d->is_checked = true;
		(void)add_check(p, dir, dir->file); /* complete */
	}
	return d;
}

static void enter(struct planner *p, const struct value *dir, struct core_name key)
{
	struct planned_dir *d = check_dir(p, dir);

	if (!d->is_entered) {
		d->is_entered = true;
		refuse_unless(p, may_use_dir(p, dir, 01), CORE_COMMIT_FORBIDDEN, key);
	}
}

static const struct value *behind(const struct planner *p, const struct value *name)
{
	return name->rare->names != 0 ? state_value(p->state, name->rare->names) : name;
}

static struct place follow(struct planner *p, struct core_name key)
{
	const size_t len = p->last_key.len;
	const bool is_near =
		len > 0 && len < key.len && memcmp(key.bytes, p->last_key.bytes, len) == 0;
	struct core_name rest = {(const char *)key.bytes + len * is_near, key.len - len * is_near};
	struct place at = {.dir = is_near ? p->last_dir : state_value(p->state, CORE_CACHE_ROOT)};

	for (;; at.dir = at.at) {
		at.name = commit_next_part(&rest);
		at.at = state_name(p->state, at.dir->file, at.name);
		if (rest.len == 0 || at.at == NULL || !at.at->directory) {
			break;
		}
		enter(p, at.at, key);
		p->last_dir = at.at;
		p->last_key = (struct core_name){key.bytes, key.len - rest.len};
	}
	at.is_whole = rest.len == 0;
	if (at.is_whole && at.at != NULL) {
		const struct value *v = behind(p, at.at);

		value_describe(v, NULL, image_find(p->commit->node, v->file), &at.is);
	}
	return at;
}

/* Refuse a key that leads through a symbolic link, as for a write. It would seem not to exist. */
static bool refuse_link(struct planner *p, const struct place *at, struct core_name key)
{
	const bool is_link = !at->is_whole && at->at != NULL && behind(p, at->at)->symlink;

	key.len = (size_t)((const char *)at->name.bytes - (const char *)key.bytes) + at->name.len;
	refuse_unless(p, !is_link, CORE_COMMIT_NOT_DIR, key);
	return is_link;
}

static void add_pin(struct planner *p, uint64_t key, bool change)
{
	struct commit_pins *pins = &p->plan.pins;

	GROW(pins->of, pins->cap, pins->n + 1);
	pins->of[pins->n++] = (struct commit_pin){key, change};
}

/* As in keys.c. A value that loses several names moves to the first one that stays. */
static void pin(struct planner *p, const struct place *at, bool change)
{
	const struct value *v = at->at != NULL ? behind(p, at->at) : NULL;
	const struct value *name = v != NULL && change && v == at->at ? v->rare->further : NULL;

	add_pin(p, cache_key(at->dir->file, at->name), change);
	if (v != at->at) {
		add_pin(p, cache_key_of(v), change);
	}
	for (size_t i = 0; name != NULL && i < p->commit->n_changes; i++) {
		add_pin(p, cache_key_of(name), true);
		name = name->rare->further_next;
	}
	if (change) {
		p->work += value_work(v != NULL ? v : at->dir);
	}
}

static int by_key(const void *a, const void *b)
{
	const uint64_t x = ((const struct commit_pin *)a)->key;
	const uint64_t y = ((const struct commit_pin *)b)->key;

	return (x > y) - (x < y);
}

static void sort_pins(struct commit_pins *pins)
{
	size_t n = 0;

	if (pins->n > 0) {
		qsort(pins->of, pins->n, sizeof *pins->of, by_key);
	}
	for (size_t i = 0; i < pins->n; i++) {
		if (n > 0 && pins->of[n - 1].key == pins->of[i].key) {
			pins->of[n - 1].change |= pins->of[i].change;
		} else {
			pins->of[n++] = pins->of[i];
		}
	}
	pins->n = n;
}

/* --- conditions ----------------------------------------------------------------------------- */

static bool is_like(const struct core_cache_info *is, const struct core_cache_attr *like)
{
	return is->file != 0 && !is->directory && !is->symlink && is->attr.maker.session == 0 &&
	       is->attr.mode == like->mode && is->attr.uid == like->uid &&
	       is->attr.gid == like->gid && is->attr.ttl_ms == like->ttl_ms;
}

static bool holds(const struct commit_condition *c, const struct core_cache_info *is)
{
	return (!c->is.has_version || c->is.version == c->found_version ||
		       STATE_PLANTED(PLANT_STATE_COMMIT_UNCONDITIONAL)) &&
	       (!c->is.has_names || (is->directory && c->is.names == c->found_names)) &&
	       (!c->is.is_like || is_like(is, &c->is.like));
}

/* A listing has the versions too. A caller with `is_like` has checked its rights. */
static bool may_know(
	const struct planner *p, const struct core_commit_condition *c, const struct place *at)
{
	return at->is.file == 0 || c->is_like || may(p, at->is.attr, 04) ||
	       (!c->has_names && may(p, attr_of_dir(at->dir), 04));
}

/* The log checks a value only if its line is not enough: a write-back may fail, and a hidden value
 * goes with its session. */
static void plan_condition(struct planner *p, struct commit_condition *c)
{
	const struct place at = follow(p, c->is.key);

	c->found_version = at.is.directory ? at.is.file : at.is.version;
	c->found_names = at.is.names;
	refuse_unless(p, may_know(p, &c->is, &at), CORE_COMMIT_FORBIDDEN, c->is.key);
	if (!refuse_link(p, &at, c->is.key)) {
		refuse_unless(p, holds(c, &at.is), CORE_COMMIT_STALE, c->is.key);
	}
	if (at.is.directory) {
		Wire__ValueCheck *w = add_check(p, at.at, at.is.file);

		w->has_names = c->is.has_names;
		w->names = c->is.names;
		return;
	}
	pin(p, &at, false);
	if (at.is.hidden || (at.is.file != 0 && image_find(p->commit->node, at.is.file) != NULL)) {
		add_check(p, at.at, at.is.file)->version = at.is.version;
	}
}

/* --- changes -------------------------------------------------------------------------------- */

/* As for a reader, a value that its creator has not filled yet does not exist. */
static bool removes(const struct commit_change *c, const struct place *at)
{
	return c->removes && at->is.file != 0 && !at->is.hidden &&
	       (c->deed != COMMIT_ONLY_REMOVES || !core_ephemeral_is_empty(&at->is));
}

/* The names in a directory have come before. */
static void plan_removal(struct planner *p, const struct commit_change *c)
{
	const struct place at = follow(p, c->key);
	Wire__ValueRemove *w;

	pin(p, &at, at.is_whole);
	if (refuse_link(p, &at, c->key) || !removes(c, &at)) {
		return;
	}
	refuse_unless(p, may_unlink(p, &at), CORE_COMMIT_FORBIDDEN, c->key);
	if (at.is.directory) {
		const struct planned_dir *d = dir_of(p, at.at);

		refuse_unless(p, !d->gets && d->removed == at.at->rare->n_children,
			CORE_COMMIT_NOT_EMPTY, c->key);
	}
	dir_of(p, at.dir)->removed++;
	w = new_message(p, &wire__value_remove__descriptor);
	w->dir = at.dir->file;
	w->name = wire_name(at.name.bytes, at.name.len);
	w->directory = at.is.directory;
	p->wire.removals[p->wire.n_removals++] = w;
}

static int by_length(const void *a, const void *b)
{
	const struct commit_change *x = *(const struct commit_change *const *)a;
	const struct commit_change *y = *(const struct commit_change *const *)b;

	return x->key.len != y->key.len ? (x->key.len < y->key.len) - (x->key.len > y->key.len)
					: memcmp(x->text, y->text, x->key.len);
}

static void plan_removals(struct planner *p)
{
	CLEANUP(freep)
	const struct commit_change **all =
		xmalloc(p->commit->n_changes * sizeof(struct commit_change *));
	size_t n = 0;

	for (const struct commit_change *c = p->commit->changes; c != NULL; c = c->hh.next) {
		if (c->removes) {
			all[n++] = c;
		}
	}
	qsort(all, n, sizeof(struct commit_change *), by_length);
	for (size_t i = 0; i < n; i++) {
		plan_removal(p, all[i]);
	}
}

static void plan_kept_dir(struct planner *p, const struct commit_change *c, const struct place *at)
{
	struct core_cache_attr attr = at->is.attr;
	Wire__ValueSetAttr *w;

	refuse_unless(p, !c->removes, CORE_COMMIT_TWICE, c->key);
	(void)check_dir(p, at->at); /* only for the check */
	core_cache_attr_set(&attr, c->set, &c->attr);
	if (attr.mode == at->at->mode && attr.uid == at->at->uid && attr.gid == at->at->gid) {
		return;
	}
	refuse_unless(p, owns(p, at->is.attr), CORE_COMMIT_FORBIDDEN, c->key);
	pin(p, at, true);
	w = new_message(p, &wire__value_set_attr__descriptor);
	w->file = at->is.file;
	w->set = c->set;
	w->attr = new_attr(p, &c->attr);
	p->wire.attrs[p->wire.n_attrs++] = w;
}

/* A value that keeps its owner is as good as written in place, and a mode needs the right to
 * chmod(2). */
static bool may_inherit(
	const struct planner *p, const struct commit_change *c, struct core_cache_attr old)
{
	return owns(p, old) || (may(p, old, 02) && (c->set & CORE_CACHE_SET_MODE) == 0);
}

/* `old`: what is replaced; NULL: nothing. */
static struct core_cache_attr attr_of_put(struct planner *p, const struct commit_change *c,
	const struct place *at, const struct core_cache_info *old)
{
	const struct core_cache_attr dir = attr_of_dir(at->dir);
	struct core_cache_attr attr = commit_new_attr(p->commit, &dir,
		c->deed == COMMIT_PUTS_LINK ? CORE_COMMIT_LINK : CORE_COMMIT_VALUE);

	if (old != NULL && !old->symlink && c->deed == COMMIT_PUTS_VALUE) {
		refuse_unless(p, may_inherit(p, c, old->attr), CORE_COMMIT_FORBIDDEN, c->key);
		attr.mode = p->commit->user.privileged ? old->attr.mode
						       : value_without_setid(old->attr.mode);
		attr.uid = old->attr.uid;
		attr.gid = old->attr.gid;
		attr.ttl_ms = old->attr.ttl_ms;
	}
	core_cache_attr_set(&attr, c->set, &c->attr);
	attr.run = c->attr.run;
	return attr;
}

static void plan_put(struct planner *p, const struct commit_change *c, const struct place *at)
{
	const struct core_cache_info *old = at->is.file != 0 && !removes(c, at) ? &at->is : NULL;
	const bool is_dir = c->deed == COMMIT_PUTS_DIRECTORY;
	Wire__ValuePut *w = new_message(p, &wire__value_put__descriptor);

	pin(p, at, true);
	dir_of(p, at->dir)->gets = true;
	if (old != NULL && (is_dir || old->directory)) {
		refuse_unless(p, !is_dir || !old->directory, CORE_COMMIT_MOVED, c->key);
		refuse_unless(p, false, is_dir ? CORE_COMMIT_NOT_DIR : CORE_COMMIT_IS_DIR, c->key);
		return;
	}
	refuse_unless(p, old != NULL ? may_unlink(p, at) : may_use_dir(p, at->dir, 03),
		CORE_COMMIT_FORBIDDEN, c->key);
	refuse_unless(
		p, old == NULL || old->attr.maker.session == 0, CORE_COMMIT_EPHEMERAL, c->key);
	w->dir = at->dir->file;
	w->name = wire_name(at->name.bytes, at->name.len);
	w->number = c->number;
	w->bytes = c->bytes;
	if (!is_dir) {
		const struct core_cache_attr attr = attr_of_put(p, c, at, old);

		w->attr = new_attr(p, &attr);
	}
	p->wire.puts[p->wire.n_puts++] = w;
}

static void plan_write(struct planner *p, const struct commit_change *c)
{
	const struct place at = follow(p, c->key);

	if (!at.is_whole || (c->deed == COMMIT_KEEPS_DIRECTORY && !at.is.directory)) {
		refuse_unless(p, false, CORE_COMMIT_MOVED, c->key);
	} else if (c->deed == COMMIT_KEEPS_DIRECTORY) {
		plan_kept_dir(p, c, &at);
	} else {
		plan_put(p, c, &at);
	}
}

/* --- the plan ------------------------------------------------------------------------------- */

static void pack(struct planner *p)
{
	const struct core_commit *c = p->commit;
	Wire__Command *command = WIRE_COMMAND(VALUE_COMMIT, value_commit, &p->wire);
	Wire__Author author;

	p->wire.stage = c->stage;
	p->wire.lease = c->lease;
	p->wire.token = c->token;
	p->wire.lock = wire_name(c->lock.bytes, c->lock.len);
	author_put(c->node, &c->author, command, &author);
	p->plan.command = commit_pack(c, command);
	if (p->plan.command.len > COMMAND_BYTES_MAX) {
		free(TAKE(p->plan.command.data));
		p->plan.result.status = ST_TOO_BIG;
	}
}

struct commit_plan commit_plan(struct core_commit *c, bool with_command)
{
	struct planner p = {.commit = c,
		.state = c->node->state,
		.work = c->n_below * WORK_OF_OBJECT,
		.wire = WIRE__VALUE_COMMIT__INIT};

	scratch_init(&p.scratch);
	p.wire.attrs = xmalloc(c->n_changes * sizeof(Wire__ValueSetAttr *));
	p.wire.removals = xmalloc(c->n_changes * sizeof(Wire__ValueRemove *));
	p.wire.puts = xmalloc(c->n_changes * sizeof(Wire__ValuePut *));
	for (size_t i = 0; i < c->n_conditions; i++) {
		plan_condition(&p, &c->conditions[i]);
	}
	for (const struct commit_change *change = c->changes; change != NULL;
		change = change->hh.next) {
		if (change->deed != COMMIT_ONLY_REMOVES) {
			plan_write(&p, change);
		}
	}
	plan_removals(&p);
	sort_pins(&p.plan.pins);
	p.plan.pins.n -= p.plan.pins.n > 1 && STATE_PLANTED(PLANT_STATE_COMMIT_LACKS_LINE);
	p.plan.is_costly = p.work + (p.wire.n_checks + c->n_conditions) * WORK_OF_CONDITION >
			   c->node->o.costly_names * WORK_OF_OBJECT;
	if (with_command && p.plan.result.status == ST_OK) {
		pack(&p);
	}
	free(p.wire.checks);
	free(p.wire.attrs);
	free(p.wire.removals);
	free(p.wire.puts);
	TABLE_FREE(p.dirs);
	scratch_fini(&p.scratch);
	return p.plan;
}
