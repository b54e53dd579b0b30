/*
 * values.c - shared values for HTTP clients: the files below cache/ in the mount.
 *
 * Each request walks along its key from the root. If it has to wait for the cluster, it starts
 * again at the root afterwards: the part that it waited for is decided then, and everything before
 * that is in memory.
 *
 *   walk --a write lacks a directory--> create it, unless it exists by now --> walk
 *    |---not in memory here, or perhaps out of date--> fetch it, or catch up --> walk
 *    |---the value: read it, remove it, or change it and sync it if requested --> answer
 *    +---the value: replace it (replace.h) --> answer; or, if it has changed meanwhile, walk
 *
 * A read that waits for another version than the one that its client has goes on when the value may
 * have changed, and walks again. Its answer is paced (pace.h), and so is that of a large value.
 *
 * A new value is created hidden, and its first write makes it visible. If that write does not come,
 * because the request was refused or its client is gone, the hidden value is discarded.
 */
#include <errno.h>
#include <microhttpd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/cache/ephemeral.h"
#include "api/leases/leases.h"
#include "api/values/replace.h"

#define NUMBER_MAX 32u /* bytes of a number with its line end, and more */
#define TTL_KEEP UINT64_MAX
#define SMALL_BYTES 4096u /* encoding them costs no more than the request; arbitrary */

enum value_what {
	VALUE_READ,
	VALUE_REMOVE,
	VALUE_WRITE, /* from here on, a request makes what is missing */
	VALUE_ADD,
};

struct value_op {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed, and so is the key */
	const char *key;
	size_t key_len;
	enum value_what what;
	struct core_data *data; /* owned; what to write */
	int64_t by;             /* VALUE_ADD */
	uint64_t if_version;
	bool if_absent;
	bool replaces; /* VALUE_WRITE: put a new value in the place of one that exists */
	struct replacement replacement;
	uint64_t after; /* VALUE_WRITE: the version for core_cache_follow(); 0: none */
	/* VALUE_READ: wait for another version than this; 0: until there is a value */
	uint64_t not_version;
	const char *not_access;   /* borrowed; the wait also ends at another "access"; or NULL */
	struct api_access access; /* of the value that was read, if there is `not_access` */
	uint64_t offset;          /* VALUE_READ: of the piece; or READOUT_WHOLE */
	uint64_t until_ms;        /* by clock_boot_ms(); 0: do not wait */
	uint64_t made;            /* the value that this request has created; 0: none */
	uint32_t mode;            /* permissions of the value */
	bool private;    /* `mode` was asked for: never write into the value of another user */
	uint64_t ttl_ms; /* of the value from then on; TTL_KEEP: as it was */
	struct core_maker maker; /* of an ephemeral value; owner 0: none */
	bool standby;            /* of that maker */
	uint64_t lease_ms;
	struct core_lease_ref *lease; /* owned; is to hold the value; or NULL */
	struct core_data *seen;       /* owned; what was read */
	struct readout *readout;      /* one reference: the answer with that; or NULL */
	struct pace_job answering, walking;
	bool watched; /* the read has waited for a change */
	uint64_t file;
	uint64_t version; /* of the value read or written */
	bool base64;
	bool sync;
	bool follow;       /* symbolic links */
	bool caught_up;    /* memory has all that was committed when the request came */
	uint32_t dir_mode; /* of directories that are made */
	struct api_user user;
	struct core_author author;  /* of a change */
	struct core_cache_attr dir; /* of the current directory */
	uint64_t dir_file;          /* VALUE_REMOVE: that directory, and the name in it */
	struct core_name name;
	struct core_cache_op *op; /* borrowed from the core, like the next two */
	struct core_lease_op *renewal;
	struct core_queue_op *catching_up;
};

static void walk(struct value_op *v);

static void value_free(struct value_op *v)
{
	if (v->made != 0) {
		core_cache_discard(v->api->o.core, v->made);
	}
	core_data_unref(v->data);
	core_data_unref(v->seen);
	readout_unref(v->readout);
	pace_cancel(&v->api->pace, &v->answering);
	pace_cancel(&v->api->handlers, &v->walking);
	free(v->lease);
	free(v);
}

/* --- answers --------------------------------------------------------------------------- */

static void finish(struct value_op *v, enum status st)
{
	if (st == ST_STALE) {
		api_refuse(v->request, MHD_HTTP_CONFLICT, "stale",
			"the value has another version: read it again");
	} else if (st == ST_NOT_FOUND && v->what < VALUE_WRITE) {
		struct json j = api_begin();

		json_string(&j, "error", status_name(st));
		json_string(&j, "message", "there is no value with that key");
		api_json_id(&j, "version", 0); /* a write with this version replaces nothing */
		api_answer_with(v->request, MHD_HTTP_NOT_FOUND, &j);
	} else {
		api_answer_status(v->request, st);
	}
	value_free(v);
}

static void refuse_forbidden(struct value_op *v)
{
	api_forbid(v->request,
		"the mode or the owner of the value, or of a directory of its key, does not let "
		"you do that");
	value_free(v);
}

static void answer_number(const struct value_op *v, struct json *j)
{
	char text[NUMBER_MAX];
	size_t len = core_data_read(v->data, 0, text, sizeof text);

	json_text(j, "value", text, len - (text[len - 1] == '\n'));
}

static void answer_written(struct value_op *v)
{
	struct json j = api_begin();

	if (v->what == VALUE_ADD) {
		answer_number(v, &j);
	}
	if (v->maker.owner != 0) {
		json_seconds(&j, "ttl", v->lease_ms);
	}
	api_json_id(&j, "version", v->version);
	api_answer(v->request, &j);
	value_free(v);
}

static void on_paced(void *arg)
{
	struct value_op *v = arg;

	pace_charge(&v->api->pace, readout_answer(v->readout, v->request));
	value_free(v);
}

static void answer_read(struct value_op *v)
{
	v->readout =
		readout_get(v->api, v->file, v->version, v->seen, v->offset, v->access, v->base64);
	if (v->watched || core_data_size(v->seen) > SMALL_BYTES) {
		v->answering = (struct pace_job){.fn = on_paced, .arg = v};
		pace_run(&v->api->pace, &v->answering, http_charged(v->request));
	} else {
		(void)readout_answer(v->readout, v->request); /* it is not paced */
		value_free(v);
	}
}

/* --- waiting for the cluster ------------------------------------------------------------- */

/* core_cache_fn of core_cache_want(), and of core_cache_create() for a directory */
static void on_there(void *arg, enum status st, uint64_t file)
{
	struct value_op *v = arg;

	(void)file; /* the walk finds it by name */
	v->op = NULL;
	if (st == ST_OK || st == ST_NOT_FOUND || st == ST_EXISTS) {
		walk(v); /* it may have been removed, or created by another client: look again */
	} else {
		finish(v, st);
	}
}

/* core_cache_fn */
static void on_created(void *arg, enum status st, uint64_t file)
{
	struct value_op *v = arg;

	v->made = st == ST_OK ? file : 0;
	on_there(v, st, file);
}

/* core_cache_fn */
static void on_synced(void *arg, enum status st, uint64_t file)
{
	struct value_op *v = arg;

	v->op = NULL;
	if (st == ST_OK) {
		(v->seen != NULL ? answer_read : answer_written)(v);
	} else if (st == ST_NO_SPACE && v->what != VALUE_READ) {
		/* 507 would invite a repeat. Clients know "timeout" as an open outcome. */
		api_refuse(v->request, MHD_HTTP_SERVICE_UNAVAILABLE, status_name(ST_TIMEOUT),
			"there is no room to save the write yet ('coordctl status' says why), but "
			"it "
			"may still take effect: check that before you repeat it");
		value_free(v);
	} else {
		finish(v, st);
	}
}

/* core_cache_fn */
static void on_followed(void *arg, enum status st, uint64_t file)
{
	struct value_op *v = arg;

	if (st == ST_LOST) {
		api_refuse_write_lost(v->request);
		value_free(v);
	} else {
		on_there(v, st, 0);
	}
}

static void walk_again(void *arg)
{
	walk(arg);
}

/* Many requests have waited for the same round of the log. */
static void walk_in_turn(struct value_op *v)
{
	v->walking = (struct pace_job){.fn = walk_again, .arg = v};
	pace_run(&v->api->handlers, &v->walking, http_charged(v->request));
}

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct value_op *v = arg;

	v->catching_up = NULL;
	v->caught_up = true;
	if (st == ST_OK) {
		walk_in_turn(v);
	} else {
		finish(v, st);
	}
}

/* core_lease_fn */
static void on_leased(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct value_op *v = arg;

	v->renewal = NULL;
	if (st != ST_OK) {
		api_refuse_lease(v->request, st);
		value_free(v);
		return;
	}
	v->maker.session = l->serial;
	v->maker.standby = v->standby ? l->serial : 0;
	v->lease_ms = l->ttl_ms;
	v->caught_up = true;
	walk_in_turn(v);
}

static void on_client_gone(void *arg)
{
	struct value_op *v = arg;

	v->api->o.begin(v->api->o.ctx);
	if (v->op != NULL) {
		core_cache_forget(v->api->o.core, v->op); /* it may still take effect */
	}
	if (v->renewal != NULL) {
		core_lease_forget(v->api->o.core, v->renewal);
	}
	if (v->catching_up != NULL) {
		core_queue_forget(v->api->o.core, v->catching_up);
	}
	replace_cancel(&v->replacement);
	value_free(v);
}

/* core_cache_fn */
static void on_changed(void *arg, enum status st, uint64_t file)
{
	struct value_op *v = arg;

	v->op = NULL;
	if (st == ST_TIMEOUT) {
		v->until_ms = 0; /* answer what there is */
	}
	if (st == ST_OK || st == ST_TIMEOUT) {
		walk(v);
	} else {
		finish(v, st);
	}
}

static bool has_other_access(const struct value_op *v, const struct core_cache_info *info)
{
	return info != NULL && v->not_access != NULL &&
	       strcmp(v->not_access, api_access_of(&info->attr).text) != 0;
}

/* Wait if the client wants another version than the present one, or if a program of this node is
 * about to fill the value. `info` NULL: there is no value; `name` empty: nor its directory. false:
 * the read goes on. */
static bool waits(
	struct value_op *v, const struct core_cache_info *info, uint64_t dir, struct core_name name)
{
	uint64_t version = info != NULL ? info->version : 0;
	bool held = info != NULL && core_cache_is_held(v->api->o.core, info->file);
	uint64_t now_ms = clock_boot_ms();

	if (v->until_ms == 0 ||
		((version != v->not_version || has_other_access(v, info)) && !held)) {
		return false;
	}
	v->op = core_cache_watch(v->api->o.core, dir, name,
		v->until_ms > now_ms ? v->until_ms - now_ms : 0, on_changed, v);
	api_watch_path(v->api, v->request, (struct core_name){v->key, v->key_len}, v->op);
	v->watched = true;
	return true;
}

static bool is_allowed(const struct value_op *v, const struct core_cache_attr *attr, uint32_t right)
{
	return api_may(
		v->api, v->request, (struct api_owner){attr->uid, attr->gid}, attr->mode, right);
}

static void create(struct value_op *v, uint64_t dir, struct core_name name, bool directory)
{
	struct core_cache_create req = {
		.bearer = v->user.bearer,
		.dir = dir,
		.name = name,
		.directory = directory,
		.exclusive = !directory,
		.hidden = !directory,
		.attr = {.mode = directory ? v->dir_mode : v->mode,
			.uid = v->user.uid,
			.gid = v->user.gid},
	};
	CORE_ACT_AS(v->api->o.core, &v->author);

	if (!is_allowed(v, &v->dir, 03)) {
		refuse_forbidden(v);
		return;
	}
	if ((v->dir.mode & S_ISGID) != 0) { /* the directory passes its group on: inode(7) */
		req.attr.gid = v->dir.gid;
		req.attr.mode |= directory ? S_ISGID : 0;
	}
	v->op = core_cache_create(v->api->o.core, &req, directory ? on_there : on_created, v);
}

/* --- along the key ----------------------------------------------------------------------- */

/* Would the mount let the user remove this value from the current directory? */
static bool may_remove(const struct value_op *v, const struct core_cache_info *info)
{
	return api_is_privileged(v->user) || v->user.uid == info->attr.uid ||
	       v->user.uid == v->dir.uid ||
	       ((v->dir.mode & S_ISVTX) == 0 && is_allowed(v, &v->dir, 03));
}

/* Refuses the request if it returns false. `right`: a bit of a file mode. */
static bool may(struct value_op *v, const struct core_cache_info *info, uint32_t right)
{
	if (!is_allowed(v, &info->attr, right)) {
		refuse_forbidden(v);
		return false;
	}
	return true;
}

static void read_value(
	struct value_op *v, uint64_t dir, struct core_name name, const struct core_cache_info *info)
{
	if (v->offset == READOUT_WHOLE && info->size > API_BODY_MIB << 20) {
		api_refuse(v->request, MHD_HTTP_CONTENT_TOO_LARGE, "too_big",
			"the value has more than 2 MiB, which is the limit over HTTP: read it "
			"in pieces with 'offset', or through a mount");
		value_free(v);
	} else if (may(v, info, 04) && !waits(v, info, dir, name)) {
		v->seen = core_data_ref(info->data);
		v->file = info->file;
		v->version = info->version;
		if (v->not_access != NULL) {
			v->access = api_access_of(&info->attr);
		}
		if (core_cache_reads_through(v->api->o.core, v->file)) {
			v->op = core_cache_sync(v->api->o.core, v->file, on_synced, v);
		} else {
			answer_read(v);
		}
	}
}

/* Add to the number that the value is, or to 0 if it is empty. A line end stays. false: it is no
 * such number, or would be too large. */
static bool add(struct value_op *v, const struct core_data *now)
{
	char text[NUMBER_MAX + 1];
	size_t len = core_data_read(now, 0, text, NUMBER_MAX);
	bool line = len > 0 && text[len - 1] == '\n';
	long long sum = 0;
	char *end = text;

	len -= line;
	text[len] = '\0';
	errno = 0;
	if (len > 0 && strspn(text, "-0123456789") == len) {
		sum = strtoll(text, &end, 10);
	}
	if (errno != 0 || end != text + len || core_data_size(now) > NUMBER_MAX ||
		__builtin_add_overflow(sum, v->by, &sum)) {
		return false;
	}
	len = (size_t)snprintf(text, sizeof text, line ? "%lld\n" : "%lld", sum);
	core_data_unref(v->data);
	v->data = core_data_new();
	return core_data_write(&v->data, 0, text, len) == 0;
}

/* A write replaces all bytes, so it does not fetch the present ones: the store may lack them. */
static void want_value(struct value_op *v, uint64_t dir, struct core_name name)
{
	CORE_ACT_AS(v->api->o.core, &v->author); /* callers take turns at a costly value */

	v->op = core_cache_want(v->api->o.core, dir, name, v->what != VALUE_READ, on_there, v);
	if (v->what == VALUE_WRITE) {
		core_cache_without_bytes(v->op);
		core_cache_will_write(v->op, core_data_size(v->data));
	}
}

static void write_value(struct value_op *v, uint64_t dir, struct core_name name, uint64_t file)
{
	const struct core_cache_change change = {.if_version = v->if_version,
		.bearer = v->user.bearer,
		.data = v->data,
		.set = (v->ttl_ms != TTL_KEEP ? CORE_CACHE_SET_TTL : 0) |
		       (v->private ? CORE_CACHE_SET_MODE : 0),
		.attr = {.ttl_ms = v->ttl_ms, .mode = v->mode},
		.maker = v->maker.owner != 0 ? &v->maker : NULL};
	struct core *core = v->api->o.core;
	struct core_cache_info after;
	CORE_ACT_AS(core, &v->author);
	const enum status st = core_cache_change(core, file, &change, &after);

	if (st == ST_WAITING) {
		want_value(v, dir, name);
	} else if (st != ST_OK) {
		finish(v, st);
	} else {
		v->version = after.version;
		/* Fails unless the value has a maker with a lease at this node. */
		(void)core_ephemeral_renew(core, v->maker.owner, v->lease_ms, v->user.bearer);
		if (v->sync || core_cache_writes_through(core)) {
			v->op = core_cache_sync(core, file, on_synced, v);
		} else {
			answer_written(v);
		}
	}
}

/* core_commit_user.may */
static bool allows(void *arg, const struct core_cache_attr *attr, uint32_t right)
{
	return is_allowed(arg, attr, right);
}

/* replace_fn */
static void on_replaced(void *arg, enum status st, uint64_t version)
{
	struct value_op *v = arg;

	if (st == ST_OK) {
		v->version = version;
		answer_written(v);
	} else if (st == ST_STALE) {
		walk(v);
	} else {
		finish(v, st);
	}
}

/* The new value keeps the old one's owner, so the caller needs the right to write to the old one,
 * besides the rights for mv(1). */
static void replace_value(
	struct value_op *v, uint64_t dir, struct core_name name, const struct core_cache_info *old)
{
	if (!is_allowed(v, &v->dir, 03) || !may_remove(v, old)) {
		refuse_forbidden(v);
		return;
	}
	if (v->if_version != 0 && v->if_version != old->version) {
		finish(v, ST_STALE);
		return;
	}
	if (old->attr.maker.session != 0) {
		api_refuse(v->request, MHD_HTTP_CONFLICT, "ephemeral",
			"the value is ephemeral, and a new file would outlive its program: write "
			"it in place, by a plain put or /cache/write");
		value_free(v);
		return;
	}
	v->replacement = (struct replacement){.core = v->api->o.core,
		.author = v->author,
		.user = api_commit_user(v->api, v->request),
		.key = {v->key, v->key_len},
		.dir = dir,
		.name = name,
		.old = old->attr,
		.write = {.if_version = v->if_version,
			.bearer = v->user.bearer,
			.data = v->data,
			.clears_setid = !api_is_privileged(v->user),
			.set = CORE_CACHE_SET_TTL | (v->private ? CORE_CACHE_SET_MODE : 0),
			.attr = {.ttl_ms = v->ttl_ms != TTL_KEEP ? v->ttl_ms : old->attr.ttl_ms,
				.mode = v->mode}},
		.done = on_replaced,
		.arg = v};
	v->replacement.user.may = allows;
	replace_begin(&v->replacement);
}

static void change_value(
	struct value_op *v, uint64_t dir, struct core_name name, const struct core_cache_info *info)
{
	if ((v->ttl_ms != TTL_KEEP || v->maker.owner != 0) && !may_remove(v, info)) {
		refuse_forbidden(v);
		return;
	}
	if (v->private && info->attr.uid != v->user.uid) {
		refuse_forbidden(v); /* that user could read it */
		return;
	}
	/* As with open(2), the mode of a new value does not bind its creator. */
	if (info->file != v->made && !may(v, info, v->what == VALUE_ADD ? 06 : 02)) {
		return;
	}
	if (v->what == VALUE_ADD && !add(v, info->data)) {
		api_refuse(v->request, MHD_HTTP_CONFLICT, "no_number",
			"the value is no whole number, or the sum does not fit 64 bits");
		value_free(v);
		return;
	}
	if (v->replaces && !(info->hidden && info->file == v->made)) {
		replace_value(v, dir, name, info);
	} else {
		write_value(v, dir, name, info->file);
	}
}

/* core_cache_may_fn: the value cannot change between this check and its removal. */
static enum status check_removal(void *arg)
{
	const struct value_op *v = arg;
	struct core_cache_info info;
	const enum status st = core_cache_find(v->api->o.core, v->dir_file, v->name, &info);

	if (st == ST_WAITING && !info.away) {
		return ST_LOST;
	}
	if (st == ST_NOT_FOUND || info.hidden || core_ephemeral_is_empty(&info)) {
		return ST_NOT_FOUND;
	}
	if (!is_allowed(v, &v->dir, 03) || !may_remove(v, &info)) {
		return ST_DENIED;
	}
	return v->if_absent || (v->if_version != 0 && v->if_version != info.version) ? ST_STALE
										     : ST_OK;
}

/* core_cache_fn */
static void on_removed(void *arg, enum status st, uint64_t file)
{
	if (st == ST_DENIED) {
		refuse_forbidden(arg);
	} else {
		finish(arg, st);
	}
}

static void refuse_missing(struct value_op *v, uint64_t dir, struct core_name name)
{
	if (!waits(v, NULL, dir, name)) {
		finish(v, ST_NOT_FOUND);
	}
}

static void refuse_link(struct value_op *v, const struct core_cache_info *link)
{
	struct json j = api_begin();

	json_string(&j, "error", "symlink");
	json_string(&j, "message",
		"the key is a symbolic link: use its target, or read it with 'follow'");
	if (v->not_access != NULL) {
		json_string(&j, "access", api_access_of(&link->attr).text);
	}
	api_answer_with(v->request, MHD_HTTP_CONFLICT, &j);
	value_free(v);
}

static bool counts_as_absent(const struct value_op *v, const struct core_cache_info *info)
{
	return (info->hidden && info->file == v->made) ||
	       (v->standby && core_ephemeral_awaits_standby(v->api->o.core, info));
}

static void at_value(struct value_op *v, uint64_t dir, struct core_name name, enum status st,
	const struct core_cache_info *info)
{
	bool writes = v->what != VALUE_READ;
	bool there = st == ST_OK && (writes || !(info->hidden || core_ephemeral_is_empty(info)));

	if (v->what == VALUE_REMOVE) {
		CORE_ACT_AS(v->api->o.core, &v->author);

		v->dir_file = dir;
		v->name = name;
		v->op = core_cache_remove(
			v->api->o.core, dir, name, st == ST_OK && info->directory, on_removed, v);
		core_cache_ask_first(v->op, check_removal);
	} else if (st == ST_WAITING) {
		want_value(v, dir, name);
	} else if (there && info->directory) {
		finish(v, ST_IS_DIR);
	} else if (there && info->symlink) {
		refuse_link(v, info);
	} else if (there && !writes) {
		read_value(v, dir, name, info);
	} else if (there && v->if_absent && !counts_as_absent(v, info)) {
		finish(v, ST_STALE);
	} else if (there) {
		change_value(v, dir, name, info);
	} else if (!writes) {
		refuse_missing(v, dir, name);
	} else if (v->if_version != 0) {
		finish(v, ST_STALE);
	} else {
		create(v, dir, name, false);
	}
}

/* Enter a directory of the key. false: the walk stops here, or waits. */
static bool enter(struct value_op *v, uint64_t dir, struct core_name name, enum status st,
	const struct core_cache_info *info)
{
	if (st == ST_WAITING) {
		v->op = core_cache_want(v->api->o.core, dir, name, false, on_there, v);
	} else if (st == ST_NOT_FOUND && v->what >= VALUE_WRITE && v->if_version != 0) {
		finish(v, ST_STALE);
	} else if (st == ST_NOT_FOUND && v->what >= VALUE_WRITE) {
		create(v, dir, name, true);
	} else if (st == ST_NOT_FOUND) {
		refuse_missing(v, dir, (struct core_name){0});
	} else if (st != ST_OK) {
		finish(v, st);
	} else if (!info->directory) {
		finish(v, ST_NOT_DIR);
	} else {
		return may(v, info, 01);
	}
	return false;
}

static void walk(struct value_op *v)
{
	uint64_t dir = CORE_CACHE_ROOT;
	const char *at = v->key;
	const char *end = v->key + v->key_len;
	struct api_resolved path;
	struct core_name key;

	if (v->follow) {
		if (!api_resolve(
			    v->api, v->request, (struct core_name){v->key, v->key_len}, &path)) {
			value_free(v);
			return;
		}
		if (path.dir != 0) {
			finish(v, ST_IS_DIR);
			return;
		}
		at = path.text;
		end = at + path.len;
	}
	key = (struct core_name){at, (size_t)(end - at)};
	if (v->what == VALUE_READ && !api_rules_allow_lookup(v->api, v->request, key)) {
		value_free(v);
		return;
	}
	v->dir = (struct core_cache_attr){.mode = S_ISVTX | 0777}; /* the root is like /tmp */
	for (;;) {
		const char *slash = memchr(at, '/', (size_t)(end - at));
		const struct core_name name = {at, (size_t)((slash != NULL ? slash : end) - at)};
		struct core_cache_info info;
		enum status st = core_cache_find(v->api->o.core, dir, name, &info);

		if (st == ST_OK && info.directory && !v->caught_up &&
			!core_cache_is_current(v->api->o.core, dir, name)) {
			/* Another node may have replaced the directory, or changed its mode. */
			v->catching_up = core_queue_catch_up(v->api->o.core, on_caught_up, v);
			return;
		}
		if (slash == NULL) {
			const bool is_missing =
				st == ST_NOT_FOUND || (st == ST_WAITING && info.file == 0);

			if (v->what == VALUE_READ && !is_missing &&
				!api_rules_allow(
					v->api, v->request, VERB_READ, FOLDER_CACHE, key)) {
				value_free(v);
				return;
			}
			if (st == ST_WAITING && v->what == VALUE_WRITE && info.away &&
				core_cache_peek(v->api->o.core, info.file, &info)) {
				st = ST_OK; /* only the bytes are not here */
			}
			at_value(v, dir, name, st, &info);
			return;
		}
		if (!enter(v, dir, name, st, &info)) {
			return;
		}
		dir = info.file;
		v->dir = info.attr;
		at = slash + 1;
	}
}

/* --- requests ------------------------------------------------------------------------------ */

/* Each function that reads fields refuses the request if it returns false. */
typedef bool read_fields_fn(struct value_op *v, const struct fields *f);

static void begin(struct api *a, struct http_request *r, const struct fields *f,
	enum value_what what, read_fields_fn *read_fields)
{
	struct value_op *v = xmalloc(sizeof *v);

	*v = (struct value_op){.api = a, .request = r, .what = what, .user = api_user(a, r)};
	if (what != VALUE_READ) {
		v->author = api_author(a, r);
	}
	if (!api_key(r, f, &v->key, &v->key_len) || !read_fields(v, f)) {
		value_free(v);
		return;
	}
	http_wait(r, on_client_gone, v);
	if (v->follow) { /* api_resolve() reads symbolic links from memory, without the right to
			    them */
		v->catching_up = core_queue_catch_up(a->o.core, on_caught_up, v);
	} else if (v->lease != NULL) {
		v->renewal = core_lease_renew(a->o.core, v->lease, true, on_leased, v);
	} else if (v->after != 0) {
		v->op = core_cache_follow(a->o.core, v->after, on_followed, v);
	} else {
		walk(v);
	}
}

static bool read_query(struct value_op *v, const struct fields *f)
{
	if (fields_get(f, "not_version") != NULL) { /* "timeout" alone has no effect */
		v->not_version = fields_value(f, "not_version");
		v->until_ms = clock_boot_ms() + api_timeout(v->request, f);
	}
	if (fields_has(f, "not_access")) {
		v->not_access = fields_get(f, "not_access")->text;
	}
	v->base64 = fields_value(f, "encoding");
	v->offset = fields_has(f, "offset") ? fields_value(f, "offset") : READOUT_WHOLE;
	v->follow = fields_value(f, "follow");
	http_repeatable(v->request);
	return true;
}

static bool read_version(struct value_op *v, const struct fields *f)
{
	v->if_version = fields_value(f, "version");
	v->if_absent = fields_get(f, "version") != NULL && v->if_version == 0;
	return true;
}

/* Read a mode of up to `max`, if the field is there. false: it is none. */
static bool parse_mode(const struct field *mode, uint32_t max, uint32_t *ret_mode)
{
	char *end = NULL;

	if (mode == NULL) {
		return true;
	}
	if (mode->text[0] == '0' || (mode->text[0] == '1' && mode->len == 4)) {
		*ret_mode = (uint32_t)strtoul(mode->text, &end, 8);
	}
	return end != NULL && *end == '\0' && mode->len <= 4 && *ret_mode <= max;
}

/* Read what all writes have. */
static bool read_write(struct value_op *v, const struct fields *f)
{
	v->mode = api_file_mode(v->user);
	v->dir_mode = v->mode | 0111;
	v->private = fields_get(f, "mode") != NULL;
	if (!parse_mode(fields_get(f, "mode"), 0777, &v->mode)) {
		return api_bad_field(v->request, "mode",
			"'mode' is not valid: give permissions such as \"0640\"");
	}
	if (!parse_mode(fields_get(f, "dir_mode"), S_ISVTX | 0777, &v->dir_mode)) {
		return api_bad_field(v->request, "dir_mode",
			"'dir_mode' is not valid: give permissions such as \"0750\" or \"1777\"");
	}
	return read_version(v, f);
}

static bool read_bytes(struct value_op *v, const struct fields *f)
{
	struct core_bytes value;

	if (!api_bytes(v->request, f, "value", fields_value(f, "encoding"), &value)) {
		return false;
	}
	v->data = core_data_new();
	if (core_data_write(&v->data, 0, value.data, value.len) < 0) {
		api_refuse_status(v->request, ST_TOO_BIG);
		return false;
	}
	return true;
}

/* Refuse a field that asks for what only another route does: it must not be ignored. */
static bool lacks_field(
	const struct value_op *v, const struct fields *f, const char *name, const char *message)
{
	if (fields_get(f, name) != NULL && fields_get(f, name)->kind != FIELD_FALSE) {
		api_refuse_field(v->request, "unknown_field", name, message);
		return false;
	}
	return true;
}

/* Read what all writes of a plain value have. */
static bool read_plain(struct value_op *v, const struct fields *f)
{
	v->ttl_ms = fields_get(f, "ttl") != NULL ? fields_value(f, "ttl") : TTL_KEEP;
	return lacks_field(v, f, "ephemeral",
		       "there is no field 'ephemeral': /cache/hold writes an ephemeral value") &&
	       read_write(v, f);
}

static bool read_replace(struct value_op *v, const struct fields *f)
{
	v->replaces = true;
	v->sync = true;
	return read_plain(v, f) && read_bytes(v, f);
}

/* Read a write in place, or an addition. */
static bool read_change(struct value_op *v, const struct fields *f)
{
	if (!lacks_field(v, f, "replace",
		    "there is no field 'replace': /cache/replace puts a new file in a value's "
		    "place")) {
		return false;
	}
	v->sync = fields_value(f, "sync");
	v->after = v->what == VALUE_WRITE ? fields_value(f, "after") : 0;
	v->by = v->what == VALUE_ADD ? (int64_t)fields_value(f, "by") : 0;
	return read_plain(v, f) && (v->what == VALUE_ADD || read_bytes(v, f));
}

static bool read_hold(struct value_op *v, const struct fields *f)
{
	v->maker = held_maker(v->api, v->request, f);
	v->lease_ms = held_lease_ms(v->api, v->request, f);
	v->ttl_ms = 0; /* the lease alone decides how long the value lives */
	v->sync = true;
	v->standby = fields_value(f, "standby");
	if (v->standby && !api_has_lease(f)) {
		return api_bad_field(v->request, "standby", "'standby' needs a 'lease_id'");
	}
	if (api_has_lease(f)) {
		v->lease = xmalloc(sizeof *v->lease);
		api_lease_ref(v->api, v->request, f, v->lease);
		if (!api_is_awaited(v->request)) {
			return false;
		}
	}
	return read_write(v, f) && read_bytes(v, f);
}

void api_cache_read(struct api *a, struct http_request *r, const struct fields *f)
{
	begin(a, r, f, VALUE_READ, read_query);
}

void api_cache_write(struct api *a, struct http_request *r, const struct fields *f)
{
	begin(a, r, f, VALUE_WRITE, read_change);
}

void api_cache_replace(struct api *a, struct http_request *r, const struct fields *f)
{
	begin(a, r, f, VALUE_WRITE, read_replace);
}

void api_cache_add(struct api *a, struct http_request *r, const struct fields *f)
{
	begin(a, r, f, VALUE_ADD, read_change);
}

void api_cache_hold(struct api *a, struct http_request *r, const struct fields *f)
{
	begin(a, r, f, VALUE_WRITE, read_hold);
}

void api_cache_remove(struct api *a, struct http_request *r, const struct fields *f)
{
	begin(a, r, f, VALUE_REMOVE, read_version);
}
