/*
 * value.c - reads and changes of front-ends that are decided at once, from memory.
 *
 * The hot path: it sends no frame, writes no entry of the log, and allocates only what is written.
 */
#include <sys/stat.h>

#include "include/coordfs/cache/commit.h"
#include "core/cache/makers.h"
#include "core/state/access.h"
#include "core/state/work.h"
#include "core/store/route.h"
#include "core/store/store.h"

void value_describe(const struct value *v, const struct cache_line *l, const struct cache_image *im,
	struct core_cache_info *ret_info)
{
	*ret_info = (struct core_cache_info){
		.file = v->file,
		.dir = v->dir != NULL ? v->dir->file : 0,
		.directory = v->directory,
		.symlink = v->symlink,
		.links = 1 + v->rare->n_further,
		.names = v->rare->names_hash,
		.hidden = v->rare->hidden != 0 && (im == NULL || !im->show),
		.attr = im != NULL ? im->is.attr : value_attr(v),
		.version = MAX(im != NULL ? im->is.version : 0, value_version(v)),
	};
	ret_info->attr.mtime_ns += v->rare->same_ms * UINT64_C(1000);
	if (!v->directory) {
		ret_info->data = im != NULL ? im->is.data : bytes_here(l, v);
		ret_info->size = core_data_size(im != NULL ? im->is.data : v->data);
	}
}

/* Look up a value whose line may be read. */
static enum status read_value(struct node *n, struct cache_line *l, const struct value *v,
	struct core_cache_info *ret_info)
{
	if (v == NULL) {
		n->caches->counters.hits++;
		l->file = 0;
		line_used(n, l, 0);
		l->was_read = true;
		return ST_NOT_FOUND;
	}
	value_describe(v, l, l->images != NULL ? image_find(n, v->file) : NULL, ret_info);
	if (ret_info->data == NULL) {
		ret_info->away = true;
		return ST_WAITING;
	}
	n->caches->counters.hits++;
	l->file = v->file;
	line_used(n, l, ret_info->size);
	l->was_read = true;
	return ST_OK;
}

bool value_is_closed(const struct node *n, const struct value *v)
{
	struct access lacks;

	return !access_value(n->state, n->rights, VERB_READ, v, &lacks);
}

/* All clients have the attributes that the log has, and the targets of symbolic links. */
static enum status read_closed(const struct value *v, struct core_cache_info *ret_info)
{
	value_describe(v, NULL, NULL, ret_info);
	if (v->symlink && ret_info->data != NULL) {
		return ST_OK;
	}
	ret_info->data = NULL;
	ret_info->away = true;
	return ST_WAITING;
}

static bool is_closed_name(const struct node *n, uint64_t dir, struct core_name name)
{
	const struct value *d = n->rights != NULL ? state_value(n->state, dir) : NULL;
	struct access a;

	return d != NULL && !rights_allow_below(n->rights, access_of_path(&a, VERB_READ, d, name));
}

/* The number of a value is the index of its creation. A process that has taken over a mount knows
 * such numbers before it has applied the log again. */
bool value_is_ahead(const struct node *n, uint64_t file)
{
	return !node_lives(n) && file != CORE_CACHE_ROOT && state_index(n->state) < file;
}

enum status core_cache_find(
	struct core *c, uint64_t dir, struct core_name name, struct core_cache_info *ret_info)
{
	struct node *n = node_of_core(c);
	const struct value *v;
	struct cache_line *l;

	if (!value_name_is_valid(name) ||
		(state_value(n->state, dir) == NULL && !value_is_ahead(n, dir))) {
		return ST_NOT_FOUND;
	}
	v = state_value_named(n->state, dir, name);
	if (v != NULL && v->directory) {
		value_describe(v, NULL, NULL, ret_info);
		return ST_OK;
	}
	if (v != NULL ? value_is_closed(n, v) : is_closed_name(n, dir, name)) {
		return v != NULL ? read_closed(v, ret_info) : ST_NOT_FOUND;
	}
	l = line_find(n, v != NULL ? cache_key_of(v) : cache_key(dir, name));
	if (l != NULL && line_reads(n, l)) {
		return read_value(n, l, v, ret_info);
	}
	*ret_info = (struct core_cache_info){.file = 0};
	if (v != NULL) {
		value_describe(v, l, NULL, ret_info);
	}
	return ST_WAITING;
}

enum status core_cache_info(struct core *c, uint64_t file, struct core_cache_info *ret_info)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, file);
	struct cache_line *l;
	uint64_t key;

	*ret_info = (struct core_cache_info){.file = 0};
	if (v == NULL) {
		return value_is_ahead(n, file) || bytes_are_left(n, file, &key) ? ST_WAITING
										: ST_NOT_FOUND;
	}
	if (v->directory) {
		value_describe(v, NULL, NULL, ret_info);
		return ST_OK;
	}
	if (value_is_closed(n, v)) {
		return read_closed(v, ret_info);
	}
	l = line_find(n, cache_key_of(v));
	if (l != NULL && line_reads(n, l)) {
		return read_value(n, l, v, ret_info);
	}
	value_describe(v, l, NULL, ret_info);
	return ST_WAITING;
}

bool core_cache_peek(struct core *c, uint64_t file, struct core_cache_info *ret_info)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, file);
	const struct cache_line *l = v != NULL ? line_find(n, cache_key_of(v)) : NULL;

	if (l == NULL || !line_reads(n, l) || value_is_closed(n, v)) {
		return false;
	}
	value_describe(v, l, l->images != NULL ? image_find(n, file) : NULL, ret_info);
	return true;
}

bool core_cache_may_have(struct core *c, uint64_t dir, struct core_name name)
{
	const struct node *n = node_of_core(c);
	const bool is_dot = name.len == 1 && *(const char *)name.bytes == '.';

	return !node_lives(n) ||
	       (state_value(n->state, dir) != NULL &&
		       (is_dot || state_value_named(n->state, dir, name) != NULL));
}

static void line_arrived(void *arg, enum status st, uint64_t file)
{
	/* The next core_cache_is_current() finds the line, or asks again. */
}

bool core_cache_is_current(struct core *c, uint64_t dir, struct core_name name)
{
	struct node *n = node_of_core(c);
	struct cache_line *l = line_find(n, cache_key(dir, name));
	struct access lacks;

	if (l != NULL && line_reads(n, l)) {
		line_used(n, l, 0);
		return true;
	}
	if ((l == NULL || l->waits == NULL) &&
		access_line(n->state, n->rights, cache_key(dir, name), false, &lacks)) {
		core_cache_without_bytes(core_cache_want(c, dir, name, false, line_arrived, NULL));
	}
	return false;
}

/* --- changes -------------------------------------------------------------------------------- */

static bool changes_bytes(const struct core_cache_change *change)
{
	return change->data != NULL || change->resize || change->bytes != NULL;
}

/* Does the change replace all bytes? Then the present ones need not be here. */
static bool replaces_bytes(const struct core_cache_change *change)
{
	return change->data != NULL || (change->resize && change->size == 0);
}

/* Does the change leave none of the `size` present bytes? An append is only a part of a value. */
static bool writes_anew(const struct core_cache_change *change, uint64_t size)
{
	return (replaces_bytes(change) && !change->continues) ||
	       (change->len > 0 && change->offset == 0 && change->len >= size);
}

/* Does the change do more to the `size` present bytes than append to them? */
static bool rewrites(const struct core_cache_change *change, uint64_t size)
{
	return change->data != NULL || (change->resize && change->size != size) ||
	       (change->len > 0 && change->offset != CORE_CACHE_APPEND);
}

/* The size after the change; UINT64_MAX: too large. */
static uint64_t size_after(uint64_t size, const struct core_cache_change *change)
{
	uint64_t offset;

	size = change->data != NULL ? core_data_size(change->data) : size;
	size = change->resize ? change->size : size;
	offset = change->offset == CORE_CACHE_APPEND ? size : change->offset;
	if (size > CORE_VALUE_MAX || change->len > CORE_VALUE_MAX ||
		(change->len > 0 && offset > CORE_VALUE_MAX - change->len)) {
		return UINT64_MAX;
	}
	return change->len > 0 ? MAX(size, offset + change->len) : size;
}

/* By how much the values that the token may write have grown since their last write-back. Without
 * a token, `r` is NULL, and all values count. The state already counts the applied part of a
 * write-back. */
static uint64_t grown_under(const struct node *n, const struct rights *r)
{
	struct access lacks;
	uint64_t bytes = 0;

	for (const struct cache_image *im = n->caches->images; im != NULL; im = im->next) {
		const struct value *v = state_value(n->state, im->is.file);
		const uint64_t size = core_data_size(im->is.data);
		const uint64_t stored =
			v != NULL ? core_data_size(v->data) + v->rare->draft_bytes : 0;

		if (size <= stored) {
			continue;
		}
		if (r == NULL || (v != NULL && access_value(n->state, r, VERB_WRITE, v, &lacks))) {
			bytes += size - stored;
		}
	}
	return bytes;
}

/* `grown` is the growth of all tokens, and until the next tick it includes what has been written
 * back. Only if that does not fit, count exactly. */
static bool fits(const struct node *n, const struct rights *r, uint64_t bytes, uint64_t quota)
{
	return bytes + n->caches->grown <= quota ||
	       (bytes <= quota && bytes + grown_under(n, r) <= quota);
}

static bool fits_own_quota(const struct node *n, const struct rights *r, uint64_t grows)
{
	return !quota_is_own(n, r) || fits(n, r, quota_used(n, r) + grows, r->quota);
}

/* An acknowledged change must not fail later: so check for space now, not at the write-back. */
static bool has_room(const struct node *n, uint64_t bearer, uint64_t size, uint64_t size_then)
{
	const uint64_t quota = bearer_quota(n, bearer, quota_of_values(n));
	uint64_t grows = size_then > size ? size_then - size : 0;

	if (n->now_ms < n->no_space_ms) {
		return false;
	}
	if (grows == 0) {
		return true;
	}
	return (quota == 0 || fits(n, NULL, state_pinned_bytes(n->state) + grows, quota)) &&
	       fits_own_quota(n, n->rights, grows) &&
	       fits_own_quota(n, bearer_rights(n, bearer), grows);
}

/* The size from which growth to `size` counts: a small value and a rewrite need no room. But a
 * client must not acknowledge bytes that the servers would drop. */
static uint64_t size_paid(const struct node *n, const struct value *v, uint64_t room, uint64_t size)
{
	const bool is_kept =
		n->rights == NULL ||
		access_size(n->state, n->rights, quota_format(n, n->rights), v, size) ||
		size <= VALUE_SMALL;

	return !is_kept ? 0 : size <= VALUE_SMALL ? size : room;
}

/* Does the change bring bytes for a store that is known to be full? `size`: after the change. */
static bool meets_full_store(const struct node *n, const struct value *v,
	const struct core_cache_change *change, uint64_t size)
{
	const struct store_facts facts = {.kind = BYTES_OF_CHANGE,
		.bulk = store_takes_value(n, v, size),
		.state = store_state(n)};

	return !change->undoes && (change->data != NULL || change->len > 0) &&
	       store_route(&facts) == TO_BE_REFUSED;
}

/* Does the change bring bytes for the store? Emptying a large value counts too, so that the value
 * keeps its bytes until a write can succeed. `size`: before the change. */
static bool is_bulk(const struct node *n, const struct value *v,
	const struct core_cache_change *change, uint64_t size)
{
	const bool has_bytes = change->data != NULL || change->len > 0;

	return (has_bytes && store_takes_value(n, v, size_after(size, change))) ||
	       (change->hold && store_takes_value(n, v, size));
}

/* Would the change cause another write-back of a costly value? Its caller must wait for the permit
 * then. The copy of an ephemeral value cannot wait. */
static bool needs_permit(const struct node *n, const struct value *v, const struct cache_image *im,
	const struct core_cache_change *change)
{
	const bool is_unsent =
		im != NULL && im->is.revision > MAX(im->flight.revision, v->revision);

	return !is_unsent && !change->undoes && change->maker == NULL &&
	       value_is_costly(v, n->o.costly_names);
}

static void change_bytes(struct cache_image *im, const struct core_cache_change *change)
{
	uint64_t offset;
	int rc = 0;

	if (change->data != NULL) {
		core_data_unref(im->is.data);
		im->is.data = core_data_ref(change->data);
	}
	if (change->resize) {
		rc = core_data_resize(&im->is.data, change->size);
	}
	offset = change->offset == CORE_CACHE_APPEND ? core_data_size(im->is.data) : change->offset;
	if (rc == 0 && change->len > 0) {
		rc = core_data_write(&im->is.data, offset, change->bytes, change->len);
	}
	ASSERT(rc == 0); /* see size_after() */
}

/* Two changes in one millisecond get different times. A program that sets the time itself gets that
 * time. */
static uint64_t next_mtime(const struct node *n, uint64_t mtime_ns)
{
	uint64_t now_ns = n->unix_ms * 1000000;

	return mtime_ns >= now_ns && mtime_ns - now_ns < 1000000 ? mtime_ns + 1 : now_ns;
}

/* S_ISGID without S_IXGRP once meant mandatory locking: keep it, as the kernel does. */
uint32_t value_without_setid(uint32_t mode)
{
	return mode & ~(uint32_t)(S_ISUID | (mode & S_IXGRP ? S_ISGID : 0));
}

/* Bytes that main memory lacks keep their author. They are written back before another author
 * changes the attributes, so that each of the two usually gets a command. */
static void note_author(struct node *n, const struct value *v, struct cache_image *im,
	const struct core_cache_change *change, uint64_t revision)
{
	const struct core_author by = author_of_call(n);

	if (changes_bytes(change) || im->is.version <= v->version) {
		im->is.author = by;
		return;
	}
	if (!im->is.author.passed_on && !author_equal(&by, &im->is.author)) {
		image_write(n, im);
	}
	im->attr_revision = revision;
	im->attr_author = by;
}

/* The lowest revision that a change can get now. A key can come to name another value, by a link or
 * a moved directory, so each value counts from a start of its own. The starts are above the counts
 * of a commit, and the golden ratio keeps those of values of similar age far apart. */
static uint64_t first_revision(const struct node *n, const struct value *v)
{
	const uint64_t starts = UINT64_C(1) << (VALUE_VERSION_SHIFT - 2);
	const uint64_t stride = (starts * 618034 / 1000000) | 1;

	return (state_index(n->state) << VALUE_VERSION_SHIFT) + CORE_COMMIT_CHANGES_MAX + 1 +
	       v->file * stride % starts;
}

/* `size`: before the change. */
static void apply_change(struct node *n, const struct value *v, struct cache_image *im,
	const struct core_cache_change *change, uint64_t size)
{
	const uint64_t last = MAX(im->is.revision, value_version(v));
	const uint64_t revision = MAX(last + 1, first_revision(n, v));
	/* A new generation would end the loss. */
	const bool keeps_loss = change->continues && losses_have(n, v->file);

	note_author(n, v, im, change, revision);
	im->is.revision = revision;
	if (rewrites(change, size)) {
		im->rewritten = im->is.revision;
	}
	if (changes_bytes(change)) {
		change_bytes(im, change);
		im->is.version = im->is.revision;
		im->is.attr.generation =
			replaces_bytes(change) && !keeps_loss
				? im->is.version
				: MAX(im->is.attr.generation, CORE_FIRST_GENERATION);
		im->is.attr.mtime_ns = next_mtime(n, im->is.attr.mtime_ns);
		im->is.attr.run = value_has_records(v->dir) ? periodic_last_run(im->is.data)
							    : (struct core_last_run){0};
		im->show = true;
	}
	if (change->clears_setid) {
		im->is.attr.mode = value_without_setid(im->is.attr.mode);
	}
	core_cache_attr_set(&im->is.attr, change->set, &change->attr);
	value_advance_ctime(&im->is.attr.ctime_ns, n->unix_ms);
	image_count_change(n, im);
	/* cp(1) sets the mode of a value that it is filling, and the kernel names no descriptor. */
	if (!change->hold && !change->is_open &&
		(changes_bytes(change) || im->held_until_ms == 0)) {
		image_close(n, im);
	}
	image_changed(n, im);
}

enum status core_cache_change(struct core *c, uint64_t file, const struct core_cache_change *change,
	struct core_cache_info *ret_info)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, file);
	struct cache_line *l;
	struct cache_image *im;
	struct core_cache_info is;
	enum status st;
	uint64_t size;

	if (value_is_ahead(n, file)) {
		return ST_WAITING;
	}
	if (v == NULL || v->directory) {
		return v == NULL ? ST_NOT_FOUND : ST_IS_DIR;
	}
	if (n->link.revoked || !core_may_value(c, VERB_WRITE, file)) {
		return n->link.revoked ? ST_REVOKED : ST_FORBIDDEN;
	}
	l = line_find(n, cache_key_of(v));
	if (l == NULL || !line_writes(n, l) || n->stopping) {
		if (!change->undoes && throttle_is_closed(n) &&
			is_bulk(n, v, change, core_data_size(v->data))) {
			l = line_get(n, cache_key_of(v));
			l->throttled = true;
			line_queue(n, l); /* frees the line if nobody waits for it */
		}
		return ST_WAITING;
	}
	if (change->maker == NULL) {
		ephemeral_catch_up(n, v);
	}
	im = image_find(n, file);
	value_describe(v, l, im, &is);
	/* A new value may be opened. Others keep their bytes until a write can succeed. */
	if (!change->undoes && (!change->hold || is.size > 0)) {
		l->throttled = l != n->caches->answering && throttle_is_closed(n) &&
			       is_bulk(n, v, change, is.size);
		if (l->throttled || images_are_overdue(n)) {
			return ST_WAITING;
		}
	}
	if (change->hold && l->recall != RECALL_NOT && l != n->caches->answering &&
		(im == NULL || im->held_until_ms == 0)) {
		return ST_WAITING; /* other nodes go first, or hold after hold delays them */
	}
	if ((is.data == NULL && !replaces_bytes(change)) ||
		(l != n->caches->answering && needs_permit(n, v, im, change))) {
		return ST_WAITING;
	}
	size = size_after(is.size, change);
	if (change->if_version != 0 && change->if_version != is.version) {
		return ST_STALE;
	}
	if (v->symlink && changes_bytes(change)) {
		return ST_DENIED;
	}
	if (size == UINT64_MAX) {
		return ST_TOO_BIG;
	}
	if (!change->undoes && !has_room(n, change->bearer,
				       MAX(is.size, size_paid(n, v, change->room, size)), size)) {
		return ST_NO_SPACE;
	}
	if (meets_full_store(n, v, change, size)) {
		return ST_NO_SPACE;
	}
	st = makers_refusal(n, &is, change->maker, size);
	if (st != ST_OK) {
		return st;
	}
	losses_changed(n, v, writes_anew(change, is.size), change->repairs);
	im = image_get(n, v, l);
	if (change->hold) {
		image_hold(n, im);
	}
	n->caches->grown += size - MIN(MAX(is.size, core_data_size(v->data)), size);
	apply_change(n, v, im, change, is.size);
	if (store_takes_value(n, v, size)) {
		throttle_count(n, im, change->data != NULL ? size : change->len);
	}
	if (change->maker != NULL || is.attr.maker.session != 0) {
		makers_changed(n, im, change->maker, replaces_bytes(change));
	}
	if (im->show && v->rare->hidden != 0) {
		image_write(n, im); /* makes it visible in directory listings soon */
	}
	if (l->watches != NULL) {
		ops_watched(n, l);
	}
	value_describe(v, l, im, &is);
	l->file = file;
	l->changed_ms = n->now_ms;
	line_used(n, l, is.size);
	if (ret_info != NULL) {
		*ret_info = is;
	}
	return ST_OK;
}
