/*
 * answer.c - shared by all requests: reading fields and refusing requests.
 */
#include <microhttpd.h>
#include <stdio.h>

#include "include/coordfs/cluster_time.h"
#include "include/coordfs/lock_name.h"
#include "common/base64.h"
#include "api/internal.h"
#include "common/utf8.h"

/* --- answers --------------------------------------------------------------------------- */

struct json api_begin(void)
{
	struct json j = {0};

	json_open(&j, NULL, '{');
	return j;
}

void api_answer_with(struct http_request *r, unsigned status, struct json *json)
{
	json_close(json, '}');
	wire_buf_append(&json->text, "\n", 1);
	http_answer(r, status, "application/json", json->text.data, json->text.len);
	wire_buf_fini(&json->text);
}

void api_answer(struct http_request *r, struct json *json)
{
	api_answer_with(r, MHD_HTTP_OK, json);
}

void api_refuse(struct http_request *r, unsigned status, const char *error, const char *message)
{
	struct json j = api_begin();

	json_string(&j, "error", error);
	json_string(&j, "message", message);
	api_answer_with(r, status, &j);
}

void api_refuse_field(
	struct http_request *r, const char *error, const char *field, const char *message)
{
	struct json j = api_begin();

	json_string(&j, "error", error);
	json_string(&j, "message", message);
	if (field != NULL) {
		json_string(&j, "field", field);
	}
	api_answer_with(r, MHD_HTTP_BAD_REQUEST, &j);
}

bool api_bad_field(struct http_request *r, const char *field, const char *message)
{
	api_refuse_field(r, "bad_field", field, message);
	return false;
}

bool api_forbid(struct http_request *r, const char *message)
{
	api_refuse(r, MHD_HTTP_FORBIDDEN, "forbidden", message);
	return false;
}

static void forget_request(void *r)
{
	*(struct http_request **)r = NULL;
}

void api_await(struct http_request **r)
{
	http_wait(*r, forget_request, r);
}

static bool path_begins(struct http_request *r, const char *start)
{
	return strncmp(http_path(r), start, strlen(start)) == 0;
}

/* Is the request about messages or values, while the cluster works and Redis does not? */
static bool lacks_only_redis(struct http_request *r)
{
	const struct core_health health = api_health(http_context(r));

	return health.store_away && health.session && health.leader != 0 &&
	       (path_begins(r, "/cache/") || path_begins(r, "/queue/") ||
		       path_begins(r, "/history/read"));
}

void api_refuse_status(struct http_request *r, enum status st)
{
	static const struct {
		unsigned status;
		const char *message;
	} refusals[ST_MAX_] = {
		[ST_TIMEOUT] = {503, "the cluster does not answer, and the request may have taken "
				     "effect: check that before you repeat it"},
		[ST_LOST] = {503, "this node has just lost its session: ask again"},
		[ST_STALE] = {503, "this node has just lost its session: ask again"},
		[ST_SHUTDOWN] = {503, "this node is stopping: ask another one"},
		[ST_CANCELLED] = {503, "this node is stopping: ask another one"},
		[ST_NO_SPACE] = {507,
			"a limit of the store or of your token is reached, or a disk is full: "
			"see 'coordctl status', and the quota in 'coordctl token list'"},
		[ST_TOO_BIG] = {413, "the message or value is too large: split it"},
		[ST_DENIED] = {400, "this name cannot be used for this request: check the key or "
				    "the queue's name"},
		[ST_FORBIDDEN] = {403, "the token of this machine does not allow that"},
		[ST_REVOKED] = {403,
			"the token of this machine is revoked or has expired: make a new "
			"one with 'coordctl token --client'"},
		[ST_NOT_FOUND] = {404, "the key or queue was not found"},
		[ST_EXISTS] = {409, "the key or queue exists already"},
		[ST_BUSY] = {409, "the lock, queue or value is busy: try again later"},
		[ST_IS_DIR] = {409,
			"the key is a directory, not a value: list it with /cache/list"},
		[ST_NOT_DIR] = {409,
			"a part of the key is a value or a symbolic link, not a directory"},
		[ST_NOT_EMPTY] = {409, "the key is a directory that is not empty"},
		[ST_FULL] = {409,
			"the queue is full: wait for its workers, or raise its max_depth"},
		[ST_DAMAGED] = {503, "these messages are damaged on disk: see coordctl status"},
		[ST_BYTES_LOST] = {410,
			"Redis has lost the bytes, or this node has another --store: "
			"copy its keys from a backup, or replace or remove the value or message"},
		[ST_TOO_OLD] = {409,
			"a machine of the cluster runs an older release: upgrade all nodes first"},
		[ST_DEADLOCK] = {409,
			"the request would deadlock: release the other locks, and try again"},
	};
	const char *message;

	ASSERT(st < ST_MAX_);
	ASSERT(refusals[st].status != 0);
	message = refusals[st].message;
	if (st == ST_TIMEOUT && lacks_only_redis(r)) {
		message = "Redis cannot be used: see 'coordctl status'. A write may have taken "
			  "effect: check that before you repeat it";
	} else if (st == ST_TIMEOUT &&
		   (api_route(r)->role <= ROLE_READ ||
			   (path_begins(r, "/history/") && api_route(r)->class == ROUTE_READ))) {
		message = "the cluster does not answer: ask again, or see 'coordctl status'";
	} else if (st == ST_NOT_FOUND && path_begins(r, "/cache/")) {
		message = "there is no value with that key";
	} else if (st == ST_NOT_FOUND && path_begins(r, "/queue/")) {
		message = "there is no queue of that name";
	}
	api_refuse(r, refusals[st].status, status_name(st), message);
}

void api_refuse_write_lost(struct http_request *r)
{
	api_refuse(r, MHD_HTTP_FAILED_DEPENDENCY, "write_lost",
		"this machine has lost an earlier write to cache/, so nothing was done: write the "
		"value again, and then repeat this");
}

void api_answer_flag(struct http_request *r, const char *name, bool flag)
{
	struct json j = api_begin();

	json_bool(&j, name, flag);
	api_answer(r, &j);
}

void api_answer_status(struct http_request *r, enum status st)
{
	if (st == ST_OK) {
		api_answer_flag(r, "done", true);
	} else {
		api_refuse_status(r, st);
	}
}

void api_json_message(struct json *j, const char *key, const void *bytes, size_t len, bool base64)
{
	char *text;

	if (!base64 && utf8_valid(bytes, len) && (len == 0 || memchr(bytes, '\0', len) == NULL)) {
		json_text(j, key, bytes, len);
		return;
	}
	text = xmalloc(BASE64_LEN(len));
	base64_encode(text, bytes, len);
	json_text(j, key, text, BASE64_LEN(len));
	json_string(j, "encoding", "base64");
	free(text);
}

void api_json_id(struct json *j, const char *key, uint64_t id)
{
	char text[24];

	json_text(
		j, key, text, (size_t)snprintf(text, sizeof text, "%llu", (unsigned long long)id));
}

uint64_t api_json_lease(const struct api *a, struct json *j, uint64_t ttl_ms, uint64_t notice_ms)
{
	const uint64_t lease_ms = MIN(MIN(ttl_ms, notice_ms), api_health(a).lease_ms);

	json_seconds(j, "lease", lease_ms);
	if (notice_ms != UINT64_MAX) {
		json_bool(j, "revoked", true);
	}
	return lease_ms;
}

struct core_health api_health(const struct api *a)
{
	struct core_health health;

	core_health(a->o.core, &health);
	return health;
}

bool api_is_awaited(struct http_request *r)
{
	if (http_is_gone(r)) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "cancelled",
			"the client has closed its side of the connection");
		return false;
	}
	return true;
}

bool api_takes_grant(const struct api *a, struct http_request *r, bool delays_stop)
{
	if (!api_is_awaited(r)) {
		return false;
	}
	if (delays_stop && a->stop_ms != 0) {
		api_refuse_status(r, ST_SHUTDOWN);
		return false;
	}
	return true;
}

/* --- fields ---------------------------------------------------------------------------- */

static void release_tree(void *tree)
{
	cJSON_Delete(tree);
}

/* The names are those of rules, so a header can have them. */
static void warn_of_misplaced(
	struct http_request *r, const struct field_rule *rules, const struct fields *f)
{
	char message[128];

	for (const struct field *member = f->field; member < f->field + f->n; member++) {
		if (rules_misplaced(http_path(r), rules, member)) {
			(void)snprintf(message, sizeof message,
				"'%s' is a field of another route, and has no effect here",
				member->name);
			http_answer_header(r, API_HEADER_WARNING, message);
		}
	}
}

bool api_fields(struct api *a, struct http_request *r, struct fields *ret_fields)
{
	const struct field_rule *rules = route_fields_of(http_path(r));
	const struct core_time now = core_time(a->o.core);
	const struct field_rule *meant;
	const char *given;
	char message[256];
	size_t len;
	const char *body = http_body(r, &len);
	const char *wrong = fields_read(ret_fields, body, len);

	http_keep(r, ret_fields->tree, release_tree);
	if (wrong != NULL) {
		api_refuse(r, MHD_HTTP_BAD_REQUEST, "bad_json", wrong);
		return false;
	}
	meant = rules_misspelt(rules, ret_fields, &given);
	if (meant != NULL && meant->added_later) {
		(void)snprintf(message, sizeof message,
			"an unknown field that resembles '%s' is ignored", meant->name);
		http_answer_header(r, API_HEADER_WARNING, message);
	} else if (meant != NULL) {
		(void)snprintf(message, sizeof message, "there is no field '%s': use '%s'", given,
			meant->name);
		api_refuse_field(r, "unknown_field", given, message);
		return false;
	}
	warn_of_misplaced(r, rules, ret_fields);
	wrong = rules_check(rules, ret_fields, now.known ? now.unix_ms : 0);
	return wrong != NULL ? api_bad_field(r, ret_fields->wrong_field, wrong)
			     : api_rules_allow_fields(a, r, ret_fields);
}

/* Refuse a request because of one field. */
static bool refuse_field(struct http_request *r, const char *field, const char *wrong)
{
	char message[CORE_NAME_MAX + 256];

	(void)snprintf(message, sizeof message, "'%s' %s", field, wrong);
	return api_bad_field(r, field, message);
}

static const struct field *name_of(const struct fields *f, const char *field)
{
	const struct field *name = fields_get(f, field);

	return name != NULL && name->kind == FIELD_TEXT && name->len >= 1 &&
			       name->len <= CORE_NAME_MAX
		       ? name
		       : NULL;
}

/* Is it a valid file name? The mount shows locks and queues as files. */
static bool is_file_name(const char *name, size_t len)
{
	return len >= 1 && memchr(name, '/', len) == NULL && memchr(name, '\0', len) == NULL &&
	       !(name[0] == '.' && (len == 1 || (len == 2 && name[1] == '.')));
}

/* locks/build means the lock build. */
static const char *without_folder(const char *name)
{
	const bool has_folder = strncmp(name, "locks/", 6) == 0 || strncmp(name, "queues/", 7) == 0;
	const char *rest = has_folder ? strchr(name, '/') + 1 : name;

	return *rest != '\0' ? rest : name;
}

/* What is wrong with a field that name_of() does not take. */
static const char *name_fault(const struct field *name)
{
	if (name == NULL) {
		return "is missing";
	}
	if (name->kind != FIELD_TEXT) {
		return "is not a string";
	}
	return name->len == 0 ? "is empty" : "is too long: the limit is 255 bytes";
}

/* People type names such as team/job: say which name to use instead. */
static bool refuse_name(struct http_request *r, const struct fields *f, const char *field)
{
	const struct field *name = name_of(f, field);
	char wrong[CORE_NAME_MAX + 128];
	char other[CORE_NAME_MAX + 1];

	if (name == NULL) {
		return refuse_field(r, field, name_fault(fields_get(f, field)));
	}
	if (strpbrk(name->text, "/@") == NULL) {
		return refuse_field(r, field, "is . or .., which no file can be called");
	}
	(void)snprintf(other, sizeof other, "%s", without_folder(name->text));
	for (char *at = other; *at != '\0'; at++) {
		/* Commands and routes take the queue of such messages. */
		if (at > other && (strcmp(at, CORE_QUEUE_DELAYED) == 0 ||
					  strcmp(at, CORE_QUEUE_DEAD CORE_QUEUE_DEAD) == 0)) {
			*at = '\0';
			break;
		}
		if (*at == '/' || *at == '@') {
			*at = '-';
		}
	}
	(void)snprintf(wrong, sizeof wrong, "has %s: use '%s'",
		strchr(name->text, '/') != NULL ? "a slash" : "an @, which stands for a view",
		other);
	return refuse_field(r, field, wrong);
}

bool api_lock_name(struct http_request *r, const struct fields *f, struct core_name *ret_name)
{
	const struct field *name = name_of(f, "lock_id");

	if (name == NULL || !is_file_name(name->text, name->len) ||
		!lock_name_is_plain(name->text, name->len)) {
		return refuse_name(r, f, "lock_id");
	}
	*ret_name = (struct core_name){.bytes = name->text, .len = name->len};
	return true;
}

bool api_is_value_lock(const struct field *lock_id)
{
	const char *id = lock_id->text;

	return strncmp(id, CORE_LOCK_PATH_PREFIX, strlen(CORE_LOCK_PATH_PREFIX)) == 0 ||
	       (lock_id->len == CORE_CACHE_LOCK_NAME_LEN && id[0] == '/' &&
		       strspn(id + 1, "0123456789abcdef") == lock_id->len - 1);
}

/* Accepts the dead letters of a queue too. */
bool api_queue_name(struct http_request *r, const struct fields *f, struct core_name *ret_name)
{
	static const size_t dead_len = sizeof CORE_QUEUE_DEAD - 1;
	const struct field *name = name_of(f, "queue_name");
	size_t len = name == NULL ? 0 : name->len;

	if (len > dead_len && memcmp(name->text + len - dead_len, CORE_QUEUE_DEAD, dead_len) == 0) {
		len -= dead_len;
	}
	if (name == NULL || !is_file_name(name->text, len) ||
		memchr(name->text, '@', len) != NULL) {
		return refuse_name(r, f, "queue_name");
	}
	*ret_name = (struct core_name){.bytes = name->text, .len = name->len};
	return true;
}

bool api_queue_is_dead(struct core_name queue)
{
	static const size_t len = sizeof CORE_QUEUE_DEAD - 1;
	const char *name = queue.bytes;

	return queue.len > len && memcmp(name + queue.len - len, CORE_QUEUE_DEAD, len) == 0;
}

struct core_name api_client_name(const struct fields *f)
{
	const struct field *name = fields_get(f, "client_id");

	return (struct core_name){.bytes = name->text, .len = name->len};
}

bool api_bytes(struct http_request *r, const struct fields *f, const char *field, bool base64,
	struct core_bytes *ret_bytes)
{
	const struct field *text = fields_get(f, field);

	if (text == NULL) {
		return refuse_field(r, field, "is missing");
	}
	*ret_bytes = (struct core_bytes){.data = text->text, .len = text->len};
	/* Decoding in place is safe: the text belongs to the request and is read only once. */
	if (base64 && !base64_decode((char *)(uintptr_t)text->text, text->len, &ret_bytes->len)) {
		return refuse_field(r, field, "is not base64, although 'encoding' says so");
	}
	return true;
}

/* Why it is no path below cache/ in which each part is a valid file name; NULL: it is one. */
static const char *key_fault(const char *key, size_t len)
{
	const char *end = key + len;

	if (key[0] == '/') {
		return "begins with a slash: give a path below cache/, such as app/limit";
	}
	for (const char *at = key; at <= end; at++) {
		const char *slash = memchr(at, '/', (size_t)(end - at));
		size_t part = (size_t)((slash != NULL ? slash : end) - at);

		if (part == 0) {
			return slash != NULL ? "has two slashes in a row" : "ends with a slash";
		}
		if (part > CORE_NAME_MAX) {
			return "has a part that is too long: the limit is 255 bytes between "
			       "slashes";
		}
		if (!is_file_name(at, part)) {
			return "has . or .. as a part: give a path below cache/, such as app/limit";
		}
		at += part;
	}
	return NULL;
}

bool api_key(struct http_request *r, const struct fields *f, const char **ret_key, size_t *ret_len)
{
	const struct field *key = fields_get(f, "key");
	const char *wrong = key_fault(key->text, key->len);

	if (wrong != NULL) {
		return refuse_field(r, "key", wrong);
	}
	*ret_key = key->text;
	*ret_len = key->len;
	return true;
}

uint64_t api_timeout(struct http_request *r, const struct fields *f)
{
	const uint64_t ms = fields_value(f, "timeout");

	return ms == 0 ? 0
		       : ms - MIN(http_waited_ms(r), ms - 1); /* it stays a request that waits */
}
