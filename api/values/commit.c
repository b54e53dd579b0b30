/*
 * commit.c - /cache/commit: several values in one step, sent in one request or in parts.
 *
 *   a part with "more" --> stage it --> answer, and wait for the next one
 *   the last part --> renew the lease of "if_lock" --> run --> answer
 *                                                       |
 *                                   refused: catch up, and run once more
 *
 * A request that is the whole commit begins anew if a directory has come or gone meanwhile, or if
 * its staged values have gone with the session. The bytes of earlier parts are not kept for that.
 */
#include <inttypes.h>
#include <microhttpd.h>

#include "api/leases/leases.h"
#include "api/values/commit_body.h"
#include "common/format.h"
#include "daemon/server/start.h"

/* These are arbitrary. */
#define SILENCE_MS 60000u /* between two parts */
#define OPEN_MAX 256u     /* commits in parts */
#define OPEN_OF_CALLER_MAX 16u
#define ATTEMPTS_MAX 8u

struct api_commit {
	struct api *api;            /* borrowed */
	struct core_commit *commit; /* owned; NULL: it has not begun */
	struct api_user user;
	uint64_t id;       /* in api->commits; 0: it has only one part */
	bool is_outdated;  /* its token may have lost the rights to earlier parts */
	struct due due;    /* between two parts */
	UT_hash_handle hh; /* api->commits */

	/* Of the present part. */
	struct http_request *request; /* borrowed; NULL: there is none */
	struct commit_body body;
	uint64_t lease; /* the serial for "if_lock" */
	unsigned attempts;
	bool caught_up;
	bool has_moved;
	struct core_lease_op *renewal; /* borrowed from the core, like the next; or NULL */
	struct core_queue_op *catching_up;
	struct pace_job taking;
};

static void commit_free(struct api_commit *c)
{
	if (c->id != 0) {
		HASH_DEL(c->api->commits, c);
	}
	due_clear(&c->api->dues, &c->due);
	pace_cancel(&c->api->handlers, &c->taking);
	core_commit_free(c->commit);
	commit_body_fini(&c->body);
	free(c);
}

/* --- answers -------------------------------------------------------------------------------- */

static void add_version(struct json *j, struct core_name key, uint64_t version)
{
	json_open(j, NULL, '{');
	json_text(j, "key", key.bytes, key.len);
	api_json_id(j, "version", version);
}

static void answer_done(const struct api_commit *c)
{
	struct json j = api_begin();
	size_t write = 0;

	json_open(&j, "versions", '[');
	for (size_t i = 0; i < c->body.n_entries; i++) {
		const struct commit_entry *e = &c->body.entries[i];

		if (e->kind == ENTRY_WRITE && e->write.type != CORE_COMMIT_DIRECTORY) {
			add_version(&j, e->write.key, core_commit_version(c->commit, write));
			json_close(&j, '}');
		}
		write += e->kind == ENTRY_WRITE;
	}
	json_close(&j, ']');
	api_answer(c->request, &j);
}

static void add_found(const struct api_commit *c, struct json *j)
{
	struct core_commit_condition found;

	json_open(j, "versions", '[');
	for (size_t i = 0; core_commit_found(c->commit, i, &found); i++) {
		add_version(j, found.key, found.version);
		if (found.has_names) {
			api_json_id(j, "names", found.names);
		}
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void refuse_miss(const struct api_commit *c, const struct core_commit_result *result)
{
	static const struct {
		unsigned status;
		const char *error, *message;
	} misses[] = {
		[CORE_COMMIT_STALE] = {409, "stale",
			"a condition does not hold: read the values again"},
		[CORE_COMMIT_MOVED] = {409, "stale",
			"a directory of the key was made, moved or removed meanwhile: begin again"},
		[CORE_COMMIT_NOT_HELD] = {409, "not_held",
			"the lease does not hold the lock, or with another token"},
		[CORE_COMMIT_FORBIDDEN] = {403, "forbidden",
			"the mode or the owner of the value, or of a directory of its key, does "
			"not let "
			"you do that"},
		[CORE_COMMIT_EPHEMERAL] = {409, "ephemeral",
			"the value is ephemeral, and a new file would outlive its program: write "
			"it by "
			"/cache/write, or also list it under 'remove'"},
		[CORE_COMMIT_IS_DIR] = {409, "is_dir",
			"the key is a directory: to replace it, also list it under 'remove'"},
		[CORE_COMMIT_NOT_DIR] = {409, "not_dir",
			"the key is no directory, and a commit follows no symbolic link: to "
			"replace it, also list it under 'remove'"},
		[CORE_COMMIT_NOT_EMPTY] = {409, "not_empty",
			"the key is a directory that the commit does not empty, or writes into: "
			"remove all its names, or leave it out of 'remove'"},
		[CORE_COMMIT_TWICE] = {400, "bad_field",
			"a key is written twice, a directory is named after its content or also "
			"under 'remove', or an 'offset' is not the size of its value so far"},
	};
	struct json j = api_begin();

	json_string(&j, "error", misses[result->miss].error);
	json_string(&j, "message", misses[result->miss].message);
	if (result->miss == CORE_COMMIT_TWICE) {
		json_string(&j, "field", "write");
	}
	if (result->key.len > 0) {
		json_text(&j, "key", result->key.bytes, result->key.len);
	}
	if (result->miss == CORE_COMMIT_STALE || result->miss == CORE_COMMIT_MOVED) {
		add_found(c, &j);
	}
	api_answer_with(c->request, misses[result->miss].status, &j);
}

static void refuse_unknown(struct http_request *r)
{
	api_refuse(r, MHD_HTTP_CONFLICT, "no_commit",
		"this node has no such commit of yours that waits for a part: unless you have sent "
		"its last part before, begin again, and send all parts to one node");
}

/* The machine may have gone meanwhile. */
static void refuse_too_old(const struct api_commit *c)
{
	const struct core_commit_blocker old = core_commit_blocker(c->api->o.core);
	const char *who = FORMAT(400, "%s %" PRIu64 "%s%s", old.is_client ? "client" : "server",
		old.node, old.host[0] != '\0' ? " on " : "", old.host);

	api_refuse(c->request, MHD_HTTP_CONFLICT, status_name(ST_TOO_OLD),
		FORMAT(500, "%s runs a release without commits: upgrade all machines first",
			old.node != 0 ? who : "a server or a client of the cluster"));
}

static void refuse_status(const struct api_commit *c, enum status st)
{
	if (st == ST_LOST && c->id != 0) {
		refuse_unknown(c->request);
	} else if (st == ST_TOO_BIG) {
		api_refuse(c->request, MHD_HTTP_CONTENT_TOO_LARGE, status_name(st),
			"the commit is too large, and nothing has changed: the limits are 1024 "
			"changes, "
			"16384 conditions, 4096 new names in one request, 256 MiB for a value, and "
			"131072 "
			"names on the ways to all keys");
	} else if (st == ST_NO_SPACE) {
		api_refuse(c->request, MHD_HTTP_INSUFFICIENT_STORAGE, status_name(st),
			"a limit of the store or of your token is reached, or a disk is full: see "
			"'coordctl status', and the quota in 'coordctl token list'. The parts "
			"of an interrupted commit or apply count for another minute");
	} else if (st == ST_TOO_OLD) {
		refuse_too_old(c);
	} else {
		api_refuse_status(c->request, st);
	}
}

static void finish(struct api_commit *c, const struct core_commit_result *result)
{
	if (result->status == ST_OK) {
		answer_done(c);
	} else if (result->miss != CORE_COMMIT_NO_MISS) {
		refuse_miss(c, result);
	} else {
		refuse_status(c, result->status);
	}
	commit_free(c);
}

/* --- steps ---------------------------------------------------------------------------------- */

static void take_part(struct api_commit *c);
static void on_run(void *arg, const struct core_commit_result *result);

static bool may_begin_anew(const struct api_commit *c)
{
	return c->id == 0 && c->attempts < ATTEMPTS_MAX;
}

static void begin_anew(struct api_commit *c)
{
	core_commit_free(TAKE(c->commit));
	take_part(c);
}

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct api_commit *c = arg;

	c->catching_up = NULL;
	c->caught_up = true;
	if (st != ST_OK) {
		finish(c, &(struct core_commit_result){st});
	} else if (c->has_moved && may_begin_anew(c)) {
		begin_anew(c);
	} else {
		core_commit_run(c->commit, on_run, c);
	}
}

/* core_commit_fn. The log itself decides about the lock and about keys that come twice. */
static void on_run(void *arg, const struct core_commit_result *result)
{
	struct api_commit *c = arg;
	const bool is_certain = c->caught_up || result->miss == CORE_COMMIT_NO_MISS ||
				result->miss == CORE_COMMIT_NOT_HELD ||
				result->miss == CORE_COMMIT_TWICE;

	c->has_moved = result->miss == CORE_COMMIT_MOVED;
	if (!is_certain) {
		c->catching_up = core_queue_catch_up(c->api->o.core, on_caught_up, c);
	} else if ((c->has_moved || result->status == ST_LOST) && may_begin_anew(c)) {
		begin_anew(c);
	} else {
		finish(c, result);
	}
}

static void on_silence(struct due *d)
{
	struct api_commit *c = CONTAINER_OF(d, struct api_commit, due);

	c->api->o.begin(c->api->o.ctx);
	commit_free(c);
}

/* core_commit_fn */
static void on_staged(void *arg, const struct core_commit_result *result)
{
	struct api_commit *c = arg;
	struct json j;

	if (result->status != ST_OK) {
		finish(c, result);
		return;
	}
	j = api_begin();
	api_json_id(&j, "commit", c->id);
	api_answer(TAKE(c->request), &j);
	commit_body_fini(&c->body);
	due_set(&c->api->dues, &c->due, SILENCE_MS, on_silence);
}

/* core_commit_user.may */
static bool may(void *arg, const struct core_cache_attr *attr, uint32_t right)
{
	const struct api_commit *c = arg;

	return api_may(
		c->api, c->request, (struct api_owner){attr->uid, attr->gid}, attr->mode, right);
}

struct core_commit_user api_commit_user(const struct api *a, const struct http_request *r)
{
	const struct api_user user = api_user(a, r);

	return (struct core_commit_user){.uid = user.uid,
		.gid = user.gid,
		.mode = api_file_mode(user),
		.bearer = user.bearer,
		.privileged = api_is_privileged(user)};
}

static void begin(struct api_commit *c)
{
	struct core_commit_user user = api_commit_user(c->api, c->request);
	const struct core_author author = api_author(c->api, c->request);
	CORE_ACT_AS(c->api->o.core, &author);

	user.may = may;
	c->commit = core_commit_new(c->api->o.core, &user);
	c->attempts++;
}

static void take_part(struct api_commit *c)
{
	if (c->commit == NULL) {
		begin(c);
	}
	for (size_t i = 0; i < c->body.n_entries; i++) {
		const struct commit_entry *e = &c->body.entries[i];

		if (e->kind == ENTRY_IF) {
			core_commit_require(c->commit, &e->condition);
		} else if (e->kind == ENTRY_WRITE) {
			core_commit_write(c->commit, &e->write);
		} else {
			core_commit_remove(c->commit, e->removal);
		}
	}
	if (c->lease != 0) {
		core_commit_require_lock(c->commit, c->lease, c->body.lock, c->body.token);
	}
	if (c->body.more) {
		core_commit_stage(c->commit, on_staged, c);
	} else {
		core_commit_run(c->commit, on_run, c);
	}
}

static void take_part_now(void *arg)
{
	take_part(arg);
}

/* core_lease_fn. Many requests have waited for the same round of the log. */
static void on_leased(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct api_commit *c = arg;

	c->renewal = NULL;
	if (st != ST_OK) {
		api_refuse_lease(c->request, st);
		commit_free(c);
		return;
	}
	c->lease = l->serial;
	c->caught_up = true;
	c->taking = (struct pace_job){.fn = take_part_now, .arg = c};
	pace_run(&c->api->handlers, &c->taking, http_charged(c->request));
}

static void on_client_gone(void *arg)
{
	struct api_commit *c = arg;

	c->api->o.begin(c->api->o.ctx);
	if (c->renewal != NULL) {
		core_lease_forget(c->api->o.core, c->renewal);
	}
	if (c->catching_up != NULL) {
		core_queue_forget(c->api->o.core, c->catching_up);
	}
	commit_free(c); /* it may still take effect */
}

/* --- requests ------------------------------------------------------------------------------- */

static bool is_same_caller(struct api_user a, struct api_user b)
{
	return a.uid == b.uid && a.gid == b.gid && a.anonymous == b.anonymous &&
	       a.bearer == b.bearer;
}

/* The caller's commit that waits for a part; NULL: there is none. */
static struct api_commit *find(const struct api *a, struct api_user user, uint64_t id)
{
	struct api_commit *c = TABLE_FIND(a->commits, id);

	return c != NULL && c->request == NULL && !c->is_outdated && is_same_caller(c->user, user)
		       ? c
		       : NULL;
}

/* Ordinary users cannot keep operators out. */
static bool may_open(const struct api *a, const struct http_request *r)
{
	const struct api_user user = api_user(a, r);
	size_t own = 0;

	for (const struct api_commit *c = a->commits; c != NULL; c = c->hh.next) {
		own += c->user.uid == user.uid && c->user.bearer == user.bearer;
	}
	return own < OPEN_OF_CALLER_MAX &&
	       (HASH_COUNT(a->commits) < OPEN_MAX || commit_is_of_operator(a, r));
}

/* The id is drawn, so that no other node or process takes it for one of its own. Refuses the
 * request if it returns NULL. */
static struct api_commit *commit_new(struct api *a, struct http_request *r, bool in_parts)
{
	struct api_commit *c;
	uint64_t id = 0;

	if (in_parts && (!may_open(a, r) || start_draw(&id, sizeof id) < 0 || id == 0 ||
				TABLE_FIND(a->commits, id) != NULL)) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "busy",
			"too many commits wait for a part at this node: ask another node, or wait "
			"a minute for the interrupted ones to end");
		return NULL;
	}
	c = in_parts ? TABLE_NEW(a->commits, id, id) : xcalloc(1, sizeof *c);
	c->api = a;
	c->user = api_user(a, r);
	return c;
}

void api_cache_commit(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct api_user user = api_user(a, r);
	CLEANUP(commit_body_fini) struct commit_body body = {0};
	const bool is_valid = commit_body_read(a, r, &body);
	struct api_commit *c = find(a, user, body.id);

	if (is_valid && c == NULL && body.id != 0) {
		refuse_unknown(r);
		return;
	}
	if (is_valid && body.aborts) {
		api_answer_status(r, ST_OK);
	}
	if (!is_valid || body.aborts) {
		if (c != NULL) {
			commit_free(c);
		}
		return;
	}
	c = c != NULL ? c : commit_new(a, r, body.more);
	if (c == NULL) {
		return;
	}
	due_clear(&a->dues, &c->due);
	c->request = r;
	c->body = body;
	body = (struct commit_body){0};
	http_wait(r, on_client_gone, c);
	if (c->body.lock.len > 0) {
		c->renewal = core_lease_renew(a->o.core, &c->body.lease, false, on_leased, c);
	} else {
		take_part(c);
	}
}

void api_commits_review(struct api *a)
{
	struct api_commit *c, *next;

	HASH_ITER (hh, a->commits, c, next) {
		c->is_outdated = c->user.bearer != 0;
		if (c->is_outdated && c->request == NULL) {
			commit_free(c);
		}
	}
}

/* Those with a request end with their connections. */
void api_commits_close(struct api *a)
{
	struct api_commit *c, *next;

	HASH_ITER (hh, a->commits, c, next) {
		if (c->request == NULL) {
			commit_free(c);
		}
	}
}
