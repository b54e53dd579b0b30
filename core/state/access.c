/*
 * access.c - which right each command and each object needs: see access.h.
 */
#include "core/state/internal.h"

#include "core/state/access.h"
#include "core/state/history/history.h"
#include "core/state/queues/push_keys.h"
#include "core/state/values/stage.h"

#define NO_NAME ((struct core_name){"", 0})

static struct core_name name_of(ProtobufCBinaryData name)
{
	return (struct core_name){name.data, name.len};
}

const struct rights *state_rights(const struct state *s, uint64_t id)
{
	static const struct rights nothing = {.has_rules = true, .max_ttl_ms = 1};
	const struct core_token *t = id != 0 ? state_token(s, id) : NULL;

	if (t != NULL) {
		return &t->rights;
	}
	return id != 0 ? &nothing : NULL;
}

Wire__Rights *rights_to_wire(const struct rights *from, struct rights_wire *ret_wire)
{
	Wire__Rights *w = &ret_wire->rights;

	wire__rights__init(w);
	w->rules = ret_wire->refs;
	for (; w->n_rules < from->n_rules; w->n_rules++) {
		struct access rule = from->rules[w->n_rules];

		if (rule.verb == VERB_SHARE) {
			rule.verb = VERB_READ;
			w->shared |= 1u << w->n_rules;
		}
		w->rules[w->n_rules] = ret_wire->rules[w->n_rules];
		(void)access_text(&rule, w->rules[w->n_rules]);
	}
	w->max_ttl_ms = (uint32_t)from->max_ttl_ms; /* at most an hour */
	w->quota = from->quota;
	return rights_are_limited(from) ? w : NULL;
}

bool rights_from_wire(const Wire__Rights *w, struct rights *ret_rights)
{
	*ret_rights = (struct rights){0};
	if (w == NULL) {
		return true;
	}
	ret_rights->max_ttl_ms = w->max_ttl_ms;
	ret_rights->quota = w->quota;
	for (size_t i = 0; i < w->n_rules; i++) {
		if (rights_add_stored(ret_rights, w->rules[i]) != NULL) {
			return false;
		}
		if ((w->shared >> i & 1) != 0) {
			ret_rights->rules[i].verb = VERB_SHARE;
		}
	}
	return true;
}

/* --- objects -------------------------------------------------------------------------------- */

static bool may_name(const struct rights *r, enum verb verb, enum folder folder,
	struct core_name name, struct access *ret_lacks)
{
	return rights_allow(r, access_set(ret_lacks, verb, folder, name));
}

static bool may_any(
	const struct rights *r, enum verb verb, enum folder folder, struct access *ret_lacks)
{
	return rights_allow_below(r, access_set(ret_lacks, verb, folder, NO_NAME));
}

bool access_queue(
	const struct rights *r, enum verb verb, const struct queue *q, struct access *ret_lacks)
{
	return r == NULL || q == NULL ||
	       may_name(
		       r, verb, FOLDER_QUEUES, (struct core_name){q->name, q->name_len}, ret_lacks);
}

enum verb access_verb_of_listing(
	const struct rights *r, const struct queue *q, enum core_listing_start start, bool no_data)
{
	const bool of_fates =
		no_data && (start == CORE_LIST_PUBLIC_IDS || start == CORE_LIST_ENDED);
	struct access lacks;

	return of_fates && access_queue(r, VERB_PUSH, q, &lacks) ? VERB_PUSH : VERB_READ;
}

/* Copy the part of a path that begins at `at`, as far as there is room. */
static void put_part(struct access *a, size_t at, struct core_name part)
{
	if (at < a->len && part.len > 0) {
		memcpy(a->name + at, part.bytes, MIN(part.len, a->len - at));
	}
}

struct access *access_of_path(
	struct access *ret_access, enum verb verb, const struct value *dir, struct core_name name)
{
	size_t at = 0;

	for (const struct value *d = dir; d->dir != NULL; d = d->dir) {
		at += value_name(d).len + 1;
	}
	(void)access_set(ret_access, verb, FOLDER_CACHE, NO_NAME);
	ret_access->len = MIN(at + name.len, RIGHTS_PREFIX_MAX);
	put_part(ret_access, at, name);
	for (const struct value *d = dir; d->dir != NULL; d = d->dir) {
		put_part(ret_access, at - 1, (struct core_name){"/", 1});
		at -= value_name(d).len + 1;
		put_part(ret_access, at, value_name(d));
	}
	return ret_access;
}

static bool may_use_name(
	const struct rights *r, enum verb verb, const struct value *name, struct access *ret_lacks)
{
	/* "ci/" covers the attributes of that directory, which rsync and tar set. */
	if (name->directory || name->dir == NULL) {
		return rights_allow(r, access_of_path(ret_lacks, verb, name, NO_NAME));
	}
	return rights_allow(r, access_of_path(ret_lacks, verb, name->dir, value_name(name)));
}

bool access_value(const struct state *s, const struct rights *r, enum verb verb,
	const struct value *v, struct access *ret_lacks)
{
	if (r == NULL || v == NULL) {
		return true;
	}
	v = v->rare->names != 0 ? value_find(s, v->rare->names) : v;
	for (const struct value *name = v->rare->further; name != NULL;
		name = name->rare->further_next) {
		if (may_use_name(r, verb, name, ret_lacks)) {
			return true;
		}
	}
	return may_use_name(r, verb, v, ret_lacks);
}

/* A removed value keeps its lock while programs have it open, and has no name that could tell. */
bool access_lock(const struct state *s, const struct rights *r, enum verb verb,
	struct core_name name, struct access *ret_lacks)
{
	uint64_t file;

	if (r == NULL || !core_cache_lock_file(name, &file)) {
		return may_name(r, verb, FOLDER_LOCKS, name, ret_lacks);
	}
	return may_any(r, verb, FOLDER_CACHE, ret_lacks) && file <= s->index &&
	       access_value(s, r, verb, value_find(s, file), ret_lacks);
}

bool access_line(const struct state *s, const struct rights *r, uint64_t line, bool change,
	struct access *ret_lacks)
{
	const enum verb verb = change ? VERB_WRITE : VERB_READ;
	const struct value *v = r != NULL ? state_name_of_line(s, line) : NULL;

	if (v == NULL) {
		return may_any(r, verb, FOLDER_CACHE, ret_lacks);
	}
	if (v->directory) { /* a path may lead through it: see may_create() */
		return rights_allow_below(r, access_of_path(ret_lacks, verb, v, NO_NAME));
	}
	return access_value(s, r, verb, v, ret_lacks);
}

void access_limit_acquire(const struct state *s, uint64_t token, Wire__LockAcquire *w)
{
	struct access lacks;

	w->delegate = w->delegate &&
		      access_lock(s, state_rights(s, token), VERB_LOCK, name_of(w->name), &lacks);
}

bool access_handoff(const struct claim *from, const Wire__LockNext *to)
{
	const struct claim *next = from->lock->waiters;

	return from->token != 0 && claim_is_plain(from) && next != NULL && claim_is_plain(next) &&
	       next->of->incarnation == to->incarnation && next->seq == to->seq &&
	       to->token == from->token + 1 &&
	       to->token >> LOCK_TOKEN_SHIFT == from->token >> LOCK_TOKEN_SHIFT;
}

/* --- the quota ------------------------------------------------------------------------------ */

/* A directory with so many names gets no more of them beyond a quota. Arbitrary. */
#define RECORDS_MAX 256u

static bool adds_bytes(const struct access *rule, bool outputs)
{
	return rule->folder != FOLDER_LOCKS &&
	       (rule->verb == VERB_PUSH || rule->verb == VERB_WRITE ||
		       (outputs && rule->verb == VERB_TAKE));
}

bool access_upload(const struct rights *r, uint64_t bytes)
{
	bool writes;

	if (r == NULL) {
		return true;
	}
	writes = !r->has_rules;
	for (size_t i = 0; i < r->n_rules; i++) {
		writes = writes || adds_bytes(&r->rules[i], false);
	}
	return writes && (r->quota == 0 || bytes <= r->quota);
}

/* Does a wider rule count the same names, or an earlier one with the same prefix? */
static bool is_covered(const struct rights *r, const struct access *rule, bool outputs)
{
	for (const struct access *by = r->rules; by < r->rules + r->n_rules; by++) {
		if (adds_bytes(by, outputs) && by->folder == rule->folder &&
			(by->len < rule->len || (by->len == rule->len && by < rule)) &&
			memcmp(by->name, rule->name, by->len) == 0) {
			return true;
		}
	}
	return false;
}

static uint64_t used(const struct state *s, const struct rights *r, uint32_t format, bool outputs)
{
	uint64_t bytes = 0;

	if (!r->has_rules || format < WIRE_FORMAT_QUOTAS) {
		return outputs ? state_store_bytes(s) : state_pinned_bytes(s);
	}
	for (const struct access *rule = r->rules; rule < r->rules + r->n_rules; rule++) {
		const struct core_name prefix = {rule->name, rule->len};

		if (adds_bytes(rule, outputs) && !is_covered(r, rule, outputs)) {
			bytes += rule->folder == FOLDER_QUEUES ? queue_bytes_under(s, prefix)
							       : value_bytes_under(s, prefix);
		}
	}
	return bytes;
}

uint64_t access_used(const struct state *s, const struct rights *r, uint32_t format)
{
	return used(s, r, format, false);
}

uint64_t access_used_by_worker(const struct state *s, const struct rights *r, uint32_t format)
{
	return used(s, r, format, true);
}

/* If the quota counts the whole store, the command's field `quota` has the exact limit. */
static bool has_room(const struct state *s, const struct rights *r, uint32_t format, uint64_t bytes)
{
	const bool exact = r->has_rules && format >= WIRE_FORMAT_QUOTAS;

	return r->quota == 0 || access_used(s, r, format) + (exact ? bytes : 1) <= r->quota;
}

/* A client checks the quota at write(2), and sends the bytes later, when others may have added
 * more. So these are refused only at twice the quota. */
bool access_size(const struct state *s, const struct rights *r, uint32_t format,
	const struct value *v, uint64_t size)
{
	const uint64_t now = v->data != NULL ? core_data_size(v->data) : 0;

	return r->quota == 0 || size <= now ||
	       access_used(s, r, format) / 2 + (size - now) / 2 <= r->quota;
}

/* A draft counts with all bytes that were written to it. */
static bool write_has_room(const struct state *s, const struct rights *r, const Wire__Command *cmd)
{
	const Wire__ValueWrite *w = cmd->value_write;
	const struct value *v = value_find(s, w->file);

	return r->quota == 0 || v == NULL ||
	       (access_size(s, r, cmd->format, v, w->size) &&
		       (w->begin || v->rare->draft_bytes <= w->size));
}

/* A name that exists needs no room. */
static uint64_t create_needs(const struct state *s, const Wire__ValueCreate *w)
{
	return value_child(s, w->dir, name_of(w->name)) == NULL ? VALUE_OVERHEAD : 0;
}

static bool creates_record(const struct state *s, const Wire__ValueCreate *w)
{
	const struct value *dir = value_find(s, w->dir);

	if (dir == NULL || dir->rare->n_children >= RECORDS_MAX || w->symlink.len > 0) {
		return false;
	}
	return dir->dir == NULL ? w->directory && value_name_is_of_records(name_of(w->name))
				: !w->directory && value_has_records(dir);
}

bool access_needs_no_room(const struct state *s, const Wire__Command *cmd)
{
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_WRITE) {
		return cmd->value_write->size <= VALUE_SMALL && cmd->value_write->begin;
	}
	return cmd->op_case == WIRE__COMMAND__OP_VALUE_CREATE &&
	       creates_record(s, cmd->value_create);
}

/* Does the quota count only the bytes under the token's names, which staged ones are not? */
static bool misses_staged(const struct rights *r, const Wire__Command *cmd)
{
	return access_has_own_quota(r) && cmd->format >= WIRE_FORMAT_QUOTAS;
}

/* A client could name any token in its stages. */
static uint64_t staged_by_token(const struct state *s, const Wire__Command *cmd)
{
	return cmd->limited_by != 0
		       ? stage_bytes_of_session(s, cmd->session)
		       : stage_bytes_of_token(s, cmd->session, cmd->value_stage->stage);
}

/* What is free for certain when the name goes. */
static uint64_t bytes_named(const struct state *s, uint64_t dir, ProtobufCBinaryData name)
{
	const struct value *v = value_child(s, dir, name_of(name));

	if (v == NULL || v->directory) {
		return 0;
	}
	return v->rare->n_further > 0 ? VALUE_OVERHEAD : v->tally.own;
}

static bool is_also_removed(const Wire__ValueCommit *w, const Wire__ValuePut *put)
{
	for (size_t i = 0; i < w->n_removals; i++) {
		if (w->removals[i]->dir == put->dir &&
			tally_order(name_of(w->removals[i]->name), name_of(put->name)) == 0) {
			return true;
		}
	}
	return false;
}

/* Other writes may have taken the room since the values were staged. */
static bool commit_has_room(const struct state *s, const struct rights *r, const Wire__Command *cmd)
{
	const Wire__ValueCommit *w = cmd->value_commit;
	uint64_t added = 0, freed = 0;

	if (!commit_is_small(s, w)) {
		return true; /* it is refused for that */
	}
	for (size_t i = 0; i < w->n_puts; i++) {
		added += w->puts[i]->bytes; /* the commit fails if that is wrong */
		if (!is_also_removed(w, w->puts[i])) {
			freed += bytes_named(s, w->puts[i]->dir, w->puts[i]->name);
		}
	}
	for (size_t i = 0; i < w->n_removals; i++) {
		freed += bytes_named(s, w->removals[i]->dir, w->removals[i]->name);
	}
	return added <= freed || has_room(s, r, cmd->format, added - freed);
}

static bool is_empty(const Wire__QueuePush *w)
{
	return w->n_messages + w->n_stored + w->key.len == 0;
}

static bool is_within_quota(const struct state *s, const struct rights *r, const Wire__Command *cmd)
{
	if (cmd->format >= WIRE_FORMAT_RETRIES && access_needs_no_room(s, cmd)) {
		return true;
	}
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_QUEUE_PUSH:
		return is_empty(cmd->queue_push) ||
		       has_room(s, r, cmd->format, queue_push_needs(cmd->queue_push)) ||
		       push_key_of(s, cmd) != NULL;
	case WIRE__COMMAND__OP_VALUE_CREATE:
		return has_room(s, r, cmd->format, create_needs(s, cmd->value_create));
	case WIRE__COMMAND__OP_VALUE_LINK:
		return has_room(s, r, cmd->format, VALUE_OVERHEAD);
	case WIRE__COMMAND__OP_VALUE_WRITE:
		return write_has_room(s, r, cmd);
	case WIRE__COMMAND__OP_VALUE_STAGE:
		return has_room(s, r, cmd->format,
			stage_needs(cmd->value_stage) +
				(misses_staged(r, cmd) ? staged_by_token(s, cmd) : 0));
	case WIRE__COMMAND__OP_VALUE_COMMIT:
		return !misses_staged(r, cmd) || commit_has_room(s, r, cmd);
	default:
		return true;
	}
}

/* --- the share of each table ---------------------------------------------------------------- */

static bool lock_fits(const struct state *s, ProtobufCBinaryData name)
{
	return s->n_locks < s->limits.locks_max / 2 || lock_find(s, name.data, name.len) != NULL;
}

/* A quarter, as each queue may later get two more, for dead and for delayed messages. */
static bool queue_fits(const struct state *s, ProtobufCBinaryData name)
{
	return s->n_queues < s->limits.queues_max / 4 || queue_find(s, name.data, name.len) != NULL;
}

/* Before WIRE_FORMAT_SHARES, nobody counts what each token has (shares.h): clients with rules may
 * fill a part of each table together. */
static bool is_within_share(const struct state *s, const Wire__Command *cmd)
{
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
		return lock_fits(s, cmd->lock_acquire->name);
	case WIRE__COMMAND__OP_LOCK_LINK:
		return lock_fits(s, cmd->lock_link->target);
	case WIRE__COMMAND__OP_LOCK_SET_ATTR:
		return lock_fits(s, cmd->lock_set_attr->name);
	case WIRE__COMMAND__OP_QUEUE_CREATE:
		return queue_fits(s, cmd->queue_create->name);
	case WIRE__COMMAND__OP_QUEUE_PUSH:
		return queue_fits(s, cmd->queue_push->name) || is_empty(cmd->queue_push) ||
		       queue_of_serial(s, cmd->queue_push->queue) != NULL;
	case WIRE__COMMAND__OP_VALUE_CREATE:
	case WIRE__COMMAND__OP_VALUE_LINK:
		return s->n_values < s->limits.values_max / 2;
	default:
		return true;
	}
}

/* --- commands ------------------------------------------------------------------------------- */

/* A command and what decides about it. */
struct check {
	const struct state *state;
	const struct rights *rights;
	struct access *lacks;
};

static bool may_lock(const struct check *c, enum verb verb, ProtobufCBinaryData name)
{
	return access_lock(c->state, c->rights, verb, name_of(name), c->lacks);
}

/* A test for a conflict takes nothing: SQLite's readers test for an exclusive lock. */
static bool may_acquire(const struct check *c, const Wire__LockAcquire *w)
{
	const bool shares = w->kind != WIRE__LOCK_KIND__NAME && w->from_name == 0 &&
			    (w->shared || (w->test && w->kind == WIRE__LOCK_KIND__RECORD));

	return may_lock(c, shares ? VERB_SHARE : VERB_LOCK, w->name);
}

static bool may_set_lock(const struct check *c, const Wire__LockSetAttr *w)
{
	const bool touches = !w->end && !w->set_mode && !w->set_uid && !w->set_gid;

	return may_lock(c, touches ? VERB_LOCK : VERB_WRITE, w->name);
}

static bool may_queue(const struct check *c, enum verb verb, uint64_t serial)
{
	return access_queue(c->rights, verb, queue_of_serial(c->state, serial), c->lacks);
}

static bool may_queue_name(const struct check *c, enum verb verb, ProtobufCBinaryData name)
{
	return may_name(c->rights, verb, FOLDER_QUEUES, name_of(name), c->lacks);
}

static bool may_push(const struct check *c, const Wire__QueuePush *w)
{
	if (is_empty(w) && !w->line_dropped) {
		return true; /* it has taken the place of a command that the leader refused */
	}
	return queue_of_serial(c->state, w->queue) != NULL ? may_queue(c, VERB_PUSH, w->queue)
							   : may_queue_name(c, VERB_PUSH, w->name);
}

static bool may_write(const struct check *c, uint64_t file)
{
	return access_value(c->state, c->rights, VERB_WRITE, value_find(c->state, file), c->lacks);
}

static bool may_write_name(const struct check *c, uint64_t dir, ProtobufCBinaryData name)
{
	const struct value *d = value_find(c->state, dir);

	return d == NULL || !d->directory ||
	       rights_allow(c->rights, access_of_path(c->lacks, VERB_WRITE, d, name_of(name)));
}

/* The directories on the way to a writable prefix may be made, too. */
static bool may_create(const struct check *c, const Wire__ValueCreate *w)
{
	struct access below;

	if (may_write_name(c, w->dir, w->name)) {
		return true;
	}
	below = *c->lacks;
	if (!w->directory || below.len == RIGHTS_PREFIX_MAX) {
		return false;
	}
	below.name[below.len++] = '/';
	return rights_allow_below(c->rights, &below);
}

/* May the staged value or tree `top` get this path? As in may_create(), the directories on the way
 * to a writable prefix may be made. */
static bool may_place(const struct check *c, const struct value *top, struct access *path)
{
	const size_t len = path->len;

	if (rights_allow(c->rights, path)) {
		return true;
	}
	*c->lacks = *path;
	if (!top->directory || len == RIGHTS_PREFIX_MAX) {
		return false;
	}
	path->name[path->len++] = '/';
	if (rights_allow(c->rights, path) || !rights_allow_below(c->rights, path)) {
		return rights_allow(c->rights, path);
	}
	for (const struct value *v = top->rare->children; v != NULL; v = v->dir_next) {
		path->len = MIN(len + 1 + value_name(v).len, RIGHTS_PREFIX_MAX);
		put_part(path, len + 1, value_name(v));
		if (!may_place(c, v, path)) {
			return false;
		}
	}
	return true;
}

static bool may_put(const struct check *c, const Wire__Command *cmd, const Wire__ValuePut *w)
{
	const struct value *dir = value_find(c->state, w->dir);
	const struct value *v =
		stage_find(c->state, cmd->session, cmd->value_commit->stage, w->number);
	struct access path;

	return dir == NULL || v == NULL ||
	       may_place(c, v, access_of_path(&path, VERB_WRITE, dir, name_of(w->name)));
}

/* All clients see the names and versions that its checks are about. */
static bool may_commit(const struct check *c, const Wire__Command *cmd)
{
	const Wire__ValueCommit *w = cmd->value_commit;
	bool may = true;

	if (!commit_is_small(c->state, w)) {
		return true; /* it has no effect */
	}
	for (size_t i = 0; may && i < w->n_attrs; i++) {
		may = may_write(c, w->attrs[i]->file);
	}
	for (size_t i = 0; may && i < w->n_removals; i++) {
		may = may_write_name(c, w->removals[i]->dir, w->removals[i]->name);
	}
	for (size_t i = 0; may && i < w->n_puts; i++) {
		may = may_put(c, cmd, w->puts[i]);
	}
	return may;
}

static bool may_use_history(const struct check *c, ProtobufCBinaryData path)
{
	return rights_allow(c->rights, history_access(name_of(path), c->lacks));
}

/* A session keeps a longer TTL that it has got with another token. */
static bool may_open(const struct check *c, const Wire__SessionOpen *w)
{
	const struct session *live = state_session_of_node(c->state, w->node);

	(void)access_set(c->lacks, VERB_LOCK, FOLDER_LOCKS, NO_NAME);
	return c->rights->max_ttl_ms == 0 ||
	       w->ttl_ms <= MAX(c->rights->max_ttl_ms, live != NULL ? live->ttl_ms : 0);
}

static bool may_use(const struct check *c, const Wire__SessionUse *w)
{
	return w->kind == USE_QUEUE ? may_any(c->rights, VERB_TAKE, FOLDER_QUEUES, c->lacks)
				    : may_any(c->rights, VERB_READ, FOLDER_CACHE, c->lacks);
}

/* In scope 0, cluster_lease_of() finds only the leases that the client has kept. */
static bool may_name_scope(const struct state *s, const Wire__Command *cmd)
{
	const struct core_token *t = state_token(s, cmd->limited_by);

	return cmd->lease->scope == state_scope(s, cmd->limited_by) ||
	       (cmd->lease->scope == 0 && t != NULL && t->was_unlimited);
}

/* The leases of a client with limits are its token's own. Before format 10, they have no longer ttl
 * than that allows. */
static bool may_use_lease(const struct check *c, const Wire__Command *cmd)
{
	const Wire__LeaseRef *w = cmd->lease;

	(void)access_set(c->lacks, VERB_LOCK, FOLDER_LOCKS, NO_NAME);
	return w == NULL ||
	       (may_name_scope(c->state, cmd) &&
		       (c->rights->max_ttl_ms == 0 || cmd->format >= WIRE_FORMAT_LONG_LEASES ||
			       (w->max_ttl_ms != 0 && w->max_ttl_ms <= c->rights->max_ttl_ms)));
}

/* The switch has no default: a new kind of command needs a decision here. */
static bool is_allowed(const struct check *c, const Wire__Command *cmd)
{
	switch (cmd->op_case) {
	case WIRE__COMMAND__OP_SESSION_OPEN:
		return may_open(c, cmd->session_open);
	case WIRE__COMMAND__OP_SESSION_USE:
		return may_use(c, cmd->session_use);
	case WIRE__COMMAND__OP_SESSION_END: /* these concern only what the session has */
	case WIRE__COMMAND__OP_SESSION_OWNS_NOTHING:
	case WIRE__COMMAND__OP_LOCK_CANCEL:
	case WIRE__COMMAND__OP_LOCK_RELEASE:
	case WIRE__COMMAND__OP_LOCK_RETURN:
	case WIRE__COMMAND__OP_LOCK_BLOCKED:
	case WIRE__COMMAND__OP_VALUE_UNSTAGE:
	case WIRE__COMMAND__OP_LEASE_RENEW: /* see may_use_lease() */
	case WIRE__COMMAND__OP_LEASE_END:
		return true;
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
		return may_acquire(c, cmd->lock_acquire);
	case WIRE__COMMAND__OP_LOCK_SET_VALUE:
		return may_lock(c, VERB_LOCK, cmd->lock_set_value->name);
	case WIRE__COMMAND__OP_LOCK_LINK:
		return may_lock(c, VERB_LOCK, cmd->lock_link->name) &&
		       may_lock(c, VERB_LOCK, cmd->lock_link->target);
	case WIRE__COMMAND__OP_LOCK_SET_ATTR:
		return may_set_lock(c, cmd->lock_set_attr);
	case WIRE__COMMAND__OP_LOCK_BREAK:
		return may_lock(c, VERB_WRITE, cmd->lock_break->name);
	case WIRE__COMMAND__OP_QUEUE_CREATE:
		return may_queue_name(c, VERB_PUSH, cmd->queue_create->name);
	case WIRE__COMMAND__OP_QUEUE_PUSH:
		return may_push(c, cmd->queue_push);
	case WIRE__COMMAND__OP_QUEUE_ACK:
		return may_queue(c, VERB_TAKE, cmd->queue_ack->queue);
	case WIRE__COMMAND__OP_QUEUE_FAIL:
		return may_queue(c, VERB_TAKE, cmd->queue_fail->queue);
	case WIRE__COMMAND__OP_QUEUE_REMOVE:
		return may_queue_name(c, VERB_WRITE, cmd->queue_remove->name);
	case WIRE__COMMAND__OP_QUEUE_RENAME:
		return may_queue_name(c, VERB_WRITE, cmd->queue_rename->name) &&
		       may_queue_name(c, VERB_WRITE, cmd->queue_rename->to);
	case WIRE__COMMAND__OP_QUEUE_SET_ATTR:
		return may_queue(c, VERB_WRITE, cmd->queue_set_attr->queue);
	case WIRE__COMMAND__OP_QUEUE_MOVE:
		return may_queue(c, VERB_WRITE, cmd->queue_move->queue);
	case WIRE__COMMAND__OP_VALUE_CREATE:
		return may_create(c, cmd->value_create);
	case WIRE__COMMAND__OP_VALUE_REMOVE:
		return may_write_name(c, cmd->value_remove->dir, cmd->value_remove->name);
	case WIRE__COMMAND__OP_VALUE_RENAME:
		return may_write_name(c, cmd->value_rename->from_dir, cmd->value_rename->from) &&
		       may_write_name(c, cmd->value_rename->to_dir, cmd->value_rename->to);
	case WIRE__COMMAND__OP_VALUE_LINK:
		return may_write(c, cmd->value_link->file) &&
		       may_write_name(c, cmd->value_link->dir, cmd->value_link->name);
	case WIRE__COMMAND__OP_VALUE_WRITE:
		return may_write(c, cmd->value_write->file);
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
		return may_write(c, cmd->value_set_attr->file);
	case WIRE__COMMAND__OP_VALUE_STAGE:
		return may_any(c->rights, VERB_WRITE, FOLDER_CACHE, c->lacks);
	case WIRE__COMMAND__OP_VALUE_COMMIT:
		return may_commit(c, cmd);
	case WIRE__COMMAND__OP_HISTORY_SET:
		return may_use_history(c, cmd->history_set->dir);
	case WIRE__COMMAND__OP_HISTORY_ERASE:
		return may_use_history(c, cmd->history_erase->path);
	case WIRE__COMMAND__OP_TOKEN_ADD: /* the leader takes these from members only */
	case WIRE__COMMAND__OP_TOKEN_REVOKE:
	case WIRE__COMMAND__OP_BACKUP_SAVED:
	case WIRE__COMMAND__OP_CLOCK_STEP:
	case WIRE__COMMAND__OP_HISTORY_SEAL:
	case WIRE__COMMAND__OP_LEASE_EXPIRE:
	case WIRE__COMMAND__OP_QUEUE_LEASE:
	case WIRE__COMMAND__OP__NOT_SET:
	case _WIRE__COMMAND__OP__CASE_IS_INT_SIZE:
		break;
	}
	(void)access_set(c->lacks, VERB_WRITE, FOLDER_CACHE, NO_NAME);
	return false;
}

static enum status access_limits(
	const struct state *s, const struct rights *r, const Wire__Command *cmd)
{
	if (is_within_quota(s, r, cmd) &&
		(!r->has_rules || cmd->format >= WIRE_FORMAT_SHARES || is_within_share(s, cmd))) {
		return ST_OK;
	}
	/* After ST_NO_SPACE, a client would keep the line and try again. */
	return cmd->op_case == WIRE__COMMAND__OP_VALUE_WRITE ? ST_FORBIDDEN : ST_NO_SPACE;
}

enum status access_command(const struct state *s, const struct rights *r, const Wire__Command *cmd,
	struct access *ret_lacks)
{
	const struct check c = {s, r, ret_lacks};

	if (r == NULL) {
		return ST_OK;
	}
	return may_use_lease(&c, cmd) && is_allowed(&c, cmd) ? access_limits(s, r, cmd)
							     : ST_FORBIDDEN;
}

static bool read_bearer(const Wire__Bearer *w, struct rights *ret_rights)
{
	if (w == NULL || !core_token_name_is_valid(w->name) ||
		!rights_from_wire(w->limits, ret_rights)) {
		return false;
	}
	ret_rights->has_rules = w->has_rules;
	return true;
}

bool state_payer(const struct state *s, const Wire__Command *cmd, struct payer *ret_payer)
{
	const struct core_token *t = cmd->limited_by != 0 ? state_token(s, cmd->limited_by) : NULL;

	if (t != NULL) {
		ret_payer->name = t->name;
		ret_payer->rights = &t->rights;
	} else if (cmd->limited_by == 0 && read_bearer(cmd->bearer, &ret_payer->of_bearer)) {
		ret_payer->name = cmd->bearer->name;
		ret_payer->rights = &ret_payer->of_bearer;
	} else {
		return false;
	}
	ret_payer->account = token_account(ret_payer->name);
	return !s->thin;
}

static uint64_t history_room(const struct state *s, const struct rights *r, struct core_name dir)
{
	uint64_t room = r != NULL && r->quota != 0 ? r->quota : UINT64_MAX;
	struct access need;

	for (const struct history *h = state_histories(s); h != NULL; h = h->hh.next) {
		if (h != state_history(s, dir) &&
			rights_allow(r, history_access(h->setting.dir, &need))) {
			room -= MIN(room, h->setting.max_bytes);
		}
	}
	return room;
}

uint64_t access_history_room(const struct state *s, const Wire__Command *cmd, struct core_name dir)
{
	struct rights bearer;

	if (cmd->format < WIRE_FORMAT_HISTORY_QUOTAS) {
		return UINT64_MAX;
	}
	return MIN(history_room(s, state_rights(s, cmd->limited_by), dir),
		history_room(s, read_bearer(cmd->bearer, &bearer) ? &bearer : NULL, dir));
}

/* A token of the HTTP API of a client with limits has its own quota besides the client's. */
static enum status access_client(
	const struct state *s, const Wire__Command *cmd, struct access *ret_lacks)
{
	const enum status st = access_command(s, state_rights(s, cmd->limited_by), cmd, ret_lacks);
	struct rights bearer;

	if (st == ST_OK && cmd->format >= WIRE_FORMAT_QUOTAS && read_bearer(cmd->bearer, &bearer)) {
		return access_limits(s, &bearer, cmd);
	}
	return st;
}

/* Clients know no tokens, and get only the commands that were allowed. */
enum status access_logged(const struct state *s, const Wire__Command *cmd, struct access *ret_lacks)
{
	struct payer payer;

	if (cmd->limited_by != 0 && !s->thin) {
		return access_client(s, cmd, ret_lacks);
	}
	(void)access_set(ret_lacks, VERB_WRITE, FOLDER_CACHE, NO_NAME);
	return state_payer(s, cmd, &payer) ? access_limits(s, payer.rights, cmd) : ST_OK;
}
