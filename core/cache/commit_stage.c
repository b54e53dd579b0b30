/*
 * commit_stage.c - takes the changes of a commit, and stages its values.
 *
 * The first directory of a key that this node does not know becomes one change, and all keys below
 * it are staged inside it. commit_plan.c refuses the commit if that directory exists after all.
 *
 * A load is one ValueStage. Its bytes go to the store first if they belong there. Unlike a
 * write-back it may fail, since nobody has been told of it.
 */
#include <sys/stat.h>
#include <utlist.h>
#include <xxhash.h>

#include "core/cache/commit.h"
#include "core/state/values/stage.h"
#include "core/store/route.h"
#include "core/store/store.h"

#define LOAD_PIECES 64u /* 256 KiB, a quarter of an entry's limit */
#define LOAD_BYTES ((size_t)LOAD_PIECES * CORE_DATA_PIECE)
#define KEY_BYTES_MAX (4u << 20) /* of all changes and conditions; arbitrary */
#define NO_WRITE SIZE_MAX
/* The weight of a user's submitted loads, behind which the node's other commands wait. Beyond that,
 * a commit may have one small load in flight. Arbitrary. */
#define WINDOW 1024u
#define BYTES_PER_WEIGHT 1024u

/* Of a user who has loads in flight. */
struct commit_window {
	uint64_t user;
	size_t weight;
	bool is_awaited;   /* a commit may wait for room */
	UT_hash_handle hh; /* caches->commit_windows */
};

/* A directory that the commit makes, and what it passes on. */
struct staged_dir {
	uint64_t hash; /* of its key */
	uint32_t mode, gid;
	UT_hash_handle hh;
};

struct commit_load {
	struct core_commit *commit; /* borrowed */
	Wire__ValueStage wire;      /* points to the next, and into `bytes` */
	Wire__ValueAttr attr;
	size_t write;               /* whose version it decides; or NO_WRITE */
	bool is_bulk;               /* its bytes belong in the store */
	struct stored_thing stored; /* number 0: they are not put */
	bool is_stored;
	struct commit_load *prev, *next; /* commit->loads */
	UT_hash_handle hh; /* caches->commit_loads, while it is put and not submitted */
	uint8_t bytes[];
};

/* --- loads ---------------------------------------------------------------------------------- */

ProtobufCBinaryData commit_pack(const struct core_commit *c, Wire__Command *command)
{
	struct bearer_wire bearer;
	ProtobufCBinaryData packed;

	command->format = WIRE_FORMAT_COMMITS;
	bearer_stamp(c->node, c->user.bearer, command, &bearer);
	packed.data = xmalloc(wire__command__get_packed_size(command));
	packed.len = wire__command__pack(command, packed.data);
	command->bearer = NULL;
	return packed;
}

/* Copies what `wire` points to. */
static struct commit_load *load_new(
	struct core_commit *c, const Wire__ValueStage *wire, const struct core_cache_attr *attr)
{
	struct commit_load *l = xmalloc(sizeof *l + wire->path.len + wire->data.len);

	*l = (struct commit_load){.commit = c, .wire = *wire, .write = NO_WRITE};
	l->wire.path.data = l->bytes;
	l->wire.data.data = l->bytes + wire->path.len;
	if (wire->path.len > 0) {
		memcpy(l->wire.path.data, wire->path.data, wire->path.len);
	}
	if (wire->data.len > 0) {
		memcpy(l->wire.data.data, wire->data.data, wire->data.len);
	}
	if (attr != NULL) {
		value_attr_to_wire(attr, &l->attr);
		l->wire.attr = &l->attr;
	}
	DL_APPEND(c->loads, l);
	c->unsent = c->unsent != NULL ? c->unsent : l;
	return l;
}

static void put(struct node *n, struct commit_load *l)
{
	struct core_bytes parts[LOAD_PIECES];
	size_t count = 0;

	for (size_t at = 0; at < l->wire.data.len; at += CORE_DATA_PIECE) {
		parts[count++] = (struct core_bytes){
			l->wire.data.data + at, MIN(l->wire.data.len - at, CORE_DATA_PIECE)};
	}
	l->stored = store_put(n, parts, count);
	HASH_ADD(hh, n->caches->commit_loads, stored, sizeof l->stored, l);
}

static void forget_put(struct node *n, struct commit_load *l)
{
	HASH_DEL(n->caches->commit_loads, l);
	l->stored = (struct stored_thing){0};
}

static void drop_put(struct node *n, struct commit_load *l)
{
	const struct stored_thing thing = l->stored;

	if (thing.number != 0) {
		forget_put(n, l);
		store_drop_thing(n, &thing);
	}
}

/* Ask where the bytes go, before and during their put. `failure`: its result, or ST_OK. */
static void route(struct node *n, struct commit_load *l, enum status failure)
{
	const struct store_facts facts = {
		.kind = BYTES_OF_CHANGE, .bulk = true, .state = store_state(n), .failure = failure};
	const enum store_route to = store_route(&facts);

	if (to == TO_BE_REFUSED) {
		commit_fail(l->commit, ST_NO_SPACE, CORE_COMMIT_NO_MISS);
	} else if (to != TO_STORE) {
		drop_put(n, l);
		l->is_bulk = false;
	} else if (l->stored.number == 0) {
		put(n, l);
	}
}

static size_t weight_of(const struct commit_load *l)
{
	return 1 + l->wire.data.len / BYTES_PER_WEIGHT;
}

/* Two users with one number would only share a window. */
static uint64_t user_of(const struct core_commit *c)
{
	return c->user.bearer != 0 ? c->user.bearer : c->user.uid;
}

/* NULL: the user has no load in flight. */
static struct commit_window *window_of(const struct node *n, uint64_t user)
{
	return TABLE_FIND(n->caches->commit_windows, user);
}

static void submit(struct node *n, struct commit_load *l, command_fn *landed)
{
	const struct stored_thing stored = l->stored;
	const uint64_t user = user_of(l->commit);
	ProtobufCBinaryData packed;

	if (l->is_stored) {
		forget_put(n, l);
		l->wire.stored = (uint32_t)l->wire.data.len;
		l->wire.data.len = 0;
	}
	TABLE_GET(n->caches->commit_windows, user, user)->weight += weight_of(l);
	l->wire.quota = bearer_quota(n, l->commit->user.bearer, quota_of_values(n));
	packed = commit_pack(l->commit, WIRE_COMMAND(VALUE_STAGE, value_stage, &l->wire));
	(void)command_send(n, &stored, packed.data, packed.len, landed, l); /* not cancelled */
	free(packed.data);
}

static bool needs_store(const struct commit_load *l)
{
	return l != NULL && l->is_bulk && !l->is_stored;
}

bool commit_waits_for_store(const struct core_commit *c)
{
	return needs_store(c->unsent);
}

/* The first unsent load needs the store. The later ones are put together with it. */
static void route_unsent(struct core_commit *c)
{
	const struct commit_load *end = c->unsent->stored.number != 0 ? c->unsent->next : NULL;

	for (struct commit_load *l = c->unsent; l != end && c->failure.status == ST_OK;
		l = l->next) {
		if (needs_store(l)) {
			route(c->node, l, ST_OK);
		}
	}
}

/* Otherwise commit_load_landed() goes on when there is room. */
static bool finds_room(const struct commit_load *l)
{
	struct commit_window *w = window_of(l->commit->node, user_of(l->commit));

	if (w == NULL || w->weight < WINDOW ||
		(l == l->commit->loads && (l->is_stored || weight_of(l) == 1))) {
		return true;
	}
	w->is_awaited = true;
	return false;
}

/* The user's oldest commits get the room first. */
static void use_room(struct node *n, struct commit_window *w, commit_go_on_fn *go_on)
{
	struct core_commit *next;

	for (struct core_commit *c = n->caches->commits; c != NULL && w->weight < WINDOW;
		c = next) {
		next = c->next;
		if (c->step == COMMIT_STAGES && user_of(c) == w->user) {
			go_on(c);
		}
	}
	w->is_awaited = w->weight >= WINDOW;
}

void commit_send_loads(struct core_commit *c, command_fn *landed)
{
	struct commit_load *l;

	while ((l = c->unsent) != NULL && c->failure.status == ST_OK) {
		if (needs_store(l)) {
			route_unsent(c);
		}
		if (needs_store(l) || !finds_room(l)) {
			return;
		}
		if (c->failure.status == ST_OK) {
			c->unsent = l->next;
			submit(c->node, l, landed);
		}
	}
}

bool commits_store(const struct node *n, const struct stored_thing *thing)
{
	return TABLE_FIND(n->caches->commit_loads, *thing) != NULL;
}

struct core_commit *commit_load_stored(
	struct node *n, const struct stored_thing *thing, enum status st)
{
	struct commit_load *l = TABLE_FIND(n->caches->commit_loads, *thing);

	if (l == NULL) {
		return NULL;
	}
	if (st == ST_OK) {
		l->is_stored = true;
	} else if (st == ST_STALE) {
		forget_put(n, l); /* commit_send_loads() puts it again */
	} else {
		route(n, l, st);
	}
	return l->commit;
}

void commit_load_landed(struct commit_load *l, const struct command *result, commit_go_on_fn *go_on)
{
	struct core_commit *c = l->commit;
	struct node *n = c->node;
	struct commit_window *w = window_of(n, user_of(c));
	const enum status st = result->status;

	w->weight -= weight_of(l);
	if (result->stored.number != 0) {
		store_drop_thing(n, &result->stored);
	}
	if (st == ST_EXISTS) {
		commit_fail(c, ST_DENIED, CORE_COMMIT_TWICE);
	} else if (st != ST_OK) {
		commit_fail(
			c, st == ST_STALE || st == ST_TIMEOUT ? ST_LOST : st, CORE_COMMIT_NO_MISS);
	} else if (l->write != NO_WRITE) {
		c->part.versions[l->write] = result->result << VALUE_VERSION_SHIFT;
	}
	DL_DELETE(c->loads, l);
	free(l);
	go_on(c);
	if (w->is_awaited) {
		use_room(n, w, go_on);
	}
	if (w->weight == 0) {
		TABLE_DROP(n->caches->commit_windows, w);
	}
}

void commit_free_windows(struct node *n)
{
	TABLE_FREE(n->caches->commit_windows);
}

void commit_drop_loads(struct core_commit *c)
{
	while (c->unsent != NULL) {
		struct commit_load *l = c->unsent;

		c->unsent = l->next;
		drop_put(c->node, l);
		DL_DELETE(c->loads, l);
		free(l);
	}
}

void commit_free_changes(struct core_commit *c)
{
	for (struct commit_load *l = c->unsent; l != NULL; l = l->next) {
		if (l->stored.number != 0) {
			HASH_DEL(c->node->caches->commit_loads, l);
		}
	}
	LIST_FREE(c->loads);
	TABLE_FREE(c->changes);
	TABLE_FREE(c->dirs);
	for (size_t i = 0; i < c->n_conditions; i++) {
		free((void *)(uintptr_t)c->conditions[i].is.key.bytes);
	}
	free(c->conditions);
	free((void *)(uintptr_t)c->lock.bytes);
	free(c->part.versions);
}

/* --- limits --------------------------------------------------------------------------------- */

static uint64_t names_in(struct core_name key)
{
	uint64_t count = 0;

	for (; key.len > 0; count++) {
		(void)commit_next_part(&key); /* only counted */
	}
	return count;
}

/* Has the commit no failure, and is it within all limits? */
static bool is_sound(struct core_commit *c)
{
	if (c->n_changes > CORE_COMMIT_CHANGES_MAX ||
		c->n_conditions > CORE_COMMIT_CONDITIONS_MAX ||
		MAX(c->part.n_entries, c->part.n_names) > CORE_COMMIT_PART_MAX ||
		MAX(c->weight, c->part.weight) > COMMIT_WEIGHT_MAX ||
		c->key_bytes > KEY_BYTES_MAX) {
		commit_fail(c, ST_TOO_BIG, CORE_COMMIT_NO_MISS);
	}
	return c->failure.status == ST_OK;
}

static bool takes_entry(struct core_commit *c, struct core_name key)
{
	ASSERT(c->step == COMMIT_OPEN);
	ASSERT(key.len > 0);
	c->part.n_entries++;
	c->part.weight += names_in(key);
	return is_sound(c);
}

/* The key is followed each time that the commit is planned. */
static void count_key(struct core_commit *c, struct core_name key)
{
	c->weight += names_in(key);
	c->key_bytes += key.len;
}

/* --- changes -------------------------------------------------------------------------------- */

/* A key, while it is followed. */
struct walk {
	const struct core_commit_write *write;
	struct core_name key;      /* so far */
	struct core_name rest;     /* empty: `key` is that of the write */
	uint64_t hash;             /* of `key` */
	struct core_cache_attr in; /* of the directory that has its last part */
	struct commit_change *top; /* whose staged value has it, or is it; NULL: none so far */
};

/* Returns the next part. */
static struct core_name step(struct walk *w)
{
	const struct core_name part = commit_next_part(&w->rest);

	w->key.len += (w->key.len > 0) + part.len;
	w->hash = XXH3_64bits_withSeed(part.bytes, part.len, w->hash);
	return part;
}

static void refuse_twice(struct core_commit *c)
{
	commit_fail(c, ST_DENIED, CORE_COMMIT_TWICE);
}

/* NULL: there is none. Two keys with one hash count as one that is written twice. */
static struct commit_change *change_find(struct core_commit *c, const struct walk *w)
{
	struct commit_change *change = TABLE_FIND(c->changes, w->hash);

	if (change != NULL && (change->key.len != w->key.len ||
				      memcmp(change->text, w->key.bytes, w->key.len) != 0)) {
		refuse_twice(c);
	}
	return change;
}

/* The change is the last one then. */
static struct commit_change *change_add(
	struct core_commit *c, const struct walk *w, struct commit_change *found)
{
	struct commit_change *change = found;

	if (found != NULL) {
		HASH_DEL(c->changes, found);
	} else {
		change = xcalloc(1, sizeof *change + w->key.len);
		change->hash = w->hash;
		change->key = (struct core_name){
			memcpy(change->text, w->key.bytes, w->key.len), w->key.len};
		count_key(c, w->key);
	}
	HASH_ADD(hh, c->changes, hash, sizeof change->hash, change);
	c->n_changes++;
	return change;
}

struct core_cache_attr commit_new_attr(
	const struct core_commit *c, const struct core_cache_attr *in, enum core_commit_type type)
{
	struct core_cache_attr attr = {
		.mode = c->user.mode, .uid = c->user.uid, .gid = c->user.gid};
	const bool inherits = (in->mode & S_ISGID) != 0; /* see inode(7) */

	attr.gid = inherits ? in->gid : attr.gid;
	if (type == CORE_COMMIT_DIRECTORY) {
		attr.mode |= 0111 | (inherits ? S_ISGID : 0);
	} else if (type == CORE_COMMIT_LINK) {
		attr.mode = 0777;
	}
	return attr;
}

static enum core_commit_type type_of(const struct walk *w)
{
	return w->rest.len > 0 ? CORE_COMMIT_DIRECTORY : w->write->type;
}

static struct core_cache_attr attr_of(const struct core_commit *c, const struct walk *w)
{
	struct core_cache_attr attr = commit_new_attr(c, &w->in, type_of(w));

	core_cache_attr_set(&attr, w->rest.len == 0 ? w->write->set : 0, &w->write->attr);
	return attr;
}

static Wire__ValueStage wire_of(struct core_commit *c, const struct walk *w)
{
	Wire__ValueStage wire = WIRE__VALUE_STAGE__INIT;
	const size_t skipped = MIN(w->top->key.len + 1, w->key.len);

	wire.stage = c->stage;
	wire.number = w->top->number;
	wire.path = wire_name((const char *)w->key.bytes + skipped, w->key.len - skipped);
	c->part.weight += names_in((struct core_name){wire.path.data, wire.path.len});
	return wire;
}

static void count_name(struct core_commit *c, const struct walk *w)
{
	w->top->bytes += VALUE_OVERHEAD;
	c->part.n_names++;
	c->n_below += w->key.len > w->top->key.len;
}

/* Stage the directory, unless an earlier write has. */
static void stage_dir(struct core_commit *c, struct walk *w)
{
	struct staged_dir *dir = TABLE_FIND(c->dirs, w->hash);

	if (dir == NULL) {
		const struct core_cache_attr attr = attr_of(c, w);
		Wire__ValueStage wire = wire_of(c, w);

		wire.directory = true;
		(void)load_new(c, &wire, &attr); /* on the commit's list */
		count_name(c, w);
		dir = TABLE_NEW(c->dirs, hash, w->hash);
		dir->mode = attr.mode;
		dir->gid = attr.gid;
	} else if (w->rest.len == 0) {
		refuse_twice(c);
	}
	w->in = (struct core_cache_attr){.mode = dir->mode, .gid = dir->gid};
}

/* The record of a periodic job is never in the store, and reports know what it says. */
static bool is_record(const struct walk *w)
{
	struct core_name rest = w->key;

	return value_name_is_of_records(commit_next_part(&rest)) && names_in(rest) == 1;
}

static void note_last_run(struct walk *w)
{
	struct core_data *record = core_data_new();

	if (core_data_write(&record, 0, w->write->bytes, w->write->len) == 0) {
		w->top->attr.run = periodic_last_run(record);
	}
	core_data_unref(record);
}

/* The attributes of a value that a change puts are decided by the plan. */
static void stage_bytes(struct core_commit *c, struct walk *w)
{
	const struct core_commit_write *write = w->write;
	const bool is_below = w->key.len > w->top->key.len;
	const struct core_cache_attr attr = attr_of(c, w);
	const bool is_bulk = write->type == CORE_COMMIT_VALUE && !is_record(w) &&
			     store_takes_value(c->node, NULL, write->offset + write->len);
	Wire__ValueStage wire = wire_of(c, w);
	size_t at = 0;

	wire.symlink = write->type == CORE_COMMIT_LINK;
	do {
		struct commit_load *l;

		wire.offset = write->offset + at;
		wire.data = wire_name(
			(const char *)write->bytes + at, MIN(write->len - at, LOAD_BYTES));
		l = load_new(c, &wire, is_below && wire.offset == 0 ? &attr : NULL);
		l->is_bulk = is_bulk && store_takes(c->node, 1, wire.data.len);
		l->write = is_below ? c->part.n_writes - 1 : NO_WRITE;
		at += wire.data.len;
	} while (at < write->len);
	w->top->bytes += write->len;
	if (!is_below) {
		c->part.versions[c->part.n_writes - 1] = w->top->number;
	}
	if (write->offset == 0) {
		count_name(c, w);
	}
	if (write->offset == 0 && !is_below && is_record(w)) {
		note_last_run(w);
	}
}

/* Make a change for the key so far. `is_there`: it is a directory. */
static void begin_change(
	struct core_commit *c, struct walk *w, struct commit_change *found, bool is_there)
{
	static const enum commit_deed deeds[] = {[CORE_COMMIT_VALUE] = COMMIT_PUTS_VALUE,
		[CORE_COMMIT_LINK] = COMMIT_PUTS_LINK,
		[CORE_COMMIT_DIRECTORY] = COMMIT_PUTS_DIRECTORY};

	if ((found != NULL && found->deed != COMMIT_ONLY_REMOVES) || w->write->offset != 0) {
		refuse_twice(c);
		return;
	}
	w->top = change_add(c, w, found);
	w->top->deed = deeds[type_of(w)];
	w->top->set = w->write->set;
	w->top->attr = w->write->attr;
	if (is_there && w->top->deed == COMMIT_PUTS_DIRECTORY) {
		w->top->deed = COMMIT_KEEPS_DIRECTORY;
	} else {
		w->top->number = ++c->n_staged;
	}
}

/* Follow the key through the directories that exist, up to the change that it belongs to. */
static void find_top(struct core_commit *c, struct walk *w)
{
	for (uint64_t dir = CORE_CACHE_ROOT;;) {
		const struct value *v = state_name(c->node->state, dir, step(w));
		struct commit_change *found = change_find(c, w);
		const bool continues = w->rest.len == 0 && w->write->offset != 0;

		if (found != NULL &&
			(found->deed == COMMIT_PUTS_DIRECTORY
					? w->rest.len > 0
					: found->deed == COMMIT_PUTS_VALUE && continues)) {
			w->top = found;
			return;
		}
		if (v == NULL || !v->directory || w->rest.len == 0) {
			begin_change(c, w, found, v != NULL && v->directory);
			return;
		}
		dir = v->file;
		w->in = (struct core_cache_attr){.mode = v->mode, .gid = v->gid};
	}
}

void core_commit_write(struct core_commit *c, const struct core_commit_write *write)
{
	struct walk w = {.write = write, .key = {write->key.bytes, 0}, .rest = write->key};

	if (!takes_entry(c, write->key)) {
		return;
	}
	GROW(c->part.versions, c->part.cap, c->part.n_writes + 1);
	c->part.versions[c->part.n_writes++] = 0;
	find_top(c, &w);
	if (!is_sound(c) || w.top->deed == COMMIT_KEEPS_DIRECTORY) {
		return;
	}
	for (; w.rest.len > 0 && is_sound(c); (void)step(&w)) {
		stage_dir(c, &w);
	}
	if (is_sound(c)) {
		(write->type == CORE_COMMIT_DIRECTORY ? stage_dir : stage_bytes)(c, &w);
		(void)is_sound(c); /* notes the failure */
	}
}

void core_commit_remove(struct core_commit *c, struct core_name key)
{
	struct walk w = {.key = {key.bytes, 0}, .rest = key};
	struct commit_change *found;

	if (!takes_entry(c, key)) {
		return;
	}
	while (w.rest.len > 0) {
		(void)step(&w); /* for the hash */
	}
	found = change_find(c, &w);
	if (found == NULL) {
		found = change_add(c, &w, NULL);
	} else if (!found->removes) {
		c->n_changes++;
	}
	found->removes = true;
	(void)is_sound(c); /* notes the failure */
}

void core_commit_require(struct core_commit *c, const struct core_commit_condition *condition)
{
	struct commit_condition *own;

	if (!takes_entry(c, condition->key)) {
		return;
	}
	GROW(c->conditions, c->conditions_cap, c->n_conditions + 1);
	own = &c->conditions[c->n_conditions++];
	*own = (struct commit_condition){.is = *condition};
	own->is.key.bytes = xmemdup(condition->key.bytes, condition->key.len);
	count_key(c, condition->key);
	(void)is_sound(c); /* notes the failure */
}

void core_commit_require_lock(
	struct core_commit *c, uint64_t lease, struct core_name lock, uint64_t token)
{
	ASSERT(c->lease == 0);
	c->lease = lease;
	c->token = token;
	c->lock = (struct core_name){xmemdup(lock.bytes, lock.len), lock.len};
}
