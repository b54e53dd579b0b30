/*
 * manage.c - for operators of locks and queues: forced release, the list of queues, and
 * their limits.
 */
#include <microhttpd.h>

#include "api/internal.h"
#include "daemon/net/locks_http.h"

/* Queues whose owners are asked for one list; each costs a frame to its owner and back. */
#define COUNTED_MAX 1000u
#define LISTED_MAX 10000u /* rows of the report: it does not show the figures of later queues */

/* --- forced release -------------------------------------------------------------------- */

static void answer_break(struct http_request *r, enum status st)
{
	if (st == ST_DENIED) {
		api_refuse(r, MHD_HTTP_NOT_FOUND, "not_held", "nobody holds this lock");
	} else {
		api_answer_status(r, st);
	}
}

/* The lock that a request is about, and the right that it takes to break it. */
struct target {
	struct core_name name; /* points into the request, or to `of_value` */
	char of_value[CORE_CACHE_LOCK_NAME_LEN];
	struct access need;
};

/* Refuses the request if it returns false. A key without a value gives a lock that nobody holds.
 * The lock of a removed value has no key, and takes the right to all of cache/. */
static bool find_target(
	struct api *a, struct http_request *r, const struct fields *f, struct target *ret_target)
{
	const struct field *id = fields_get(f, "lock_id");
	const size_t skip = strlen(CORE_LOCK_PATH_PREFIX);
	struct api_resolved key;

	if (!api_is_value_lock(id)) {
		if (!api_lock_name(r, f, &ret_target->name)) {
			return false;
		}
		(void)access_set(&ret_target->need, VERB_WRITE, FOLDER_LOCKS, ret_target->name);
	} else if (id->text[0] == '/') {
		const struct core_name name = {id->text, id->len};
		const struct core_lock_path path = core_lock_path(a->o.core, name);
		const char *rest = path.text[0] != '\0' ? path.text + skip : "";

		ret_target->name = name;
		(void)access_set(&ret_target->need, VERB_WRITE, FOLDER_CACHE,
			(struct core_name){rest, strlen(rest)});
	} else {
		if (!api_resolve(a, r, (struct core_name){id->text + skip, id->len - skip}, &key)) {
			return false;
		}
		core_cache_lock_name(key.value, ret_target->of_value);
		ret_target->name =
			(struct core_name){ret_target->of_value, CORE_CACHE_LOCK_NAME_LEN};
		(void)access_set(&ret_target->need, VERB_WRITE, FOLDER_CACHE,
			(struct core_name){key.text, key.len});
	}
	return true;
}

/* api_answer_fn */
static void break_lock(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct locks_port port = {a->o.core, &a->dues, a->o.begin, a->o.ctx, answer_break};
	const struct core_author author = api_author(a, r);
	struct target t;
	CORE_ACT_AS(a->o.core, &author);

	if (!find_target(a, r, f, &t) || !api_is_operator(a, r) ||
		!api_rules_allow(a, r, VERB_WRITE, t.need.folder,
			(struct core_name){t.need.name, t.need.len})) {
		return;
	}
	if (api_token(a, r) != NULL) {
		core_report_break(a->o.core, t.name);
	}
	http_unrepeatable(r); /* a second break would hit the next holder */
	locks_http_break(&port, r, t.name, fields_value(f, "token"), api_user(a, r).uid, &author);
}

void api_lock_break(struct api *a, struct http_request *r, const struct fields *f)
{
	if (api_is_value_lock(fields_get(f, "lock_id"))) {
		api_catch_up(a, r, f, break_lock); /* the key may be another value's by now */
	} else {
		break_lock(a, r, f);
	}
}

/* May the caller break this lock, or manage this queue? The dashboard asks before it offers that.
 */
void api_writable(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct core_token *token = api_token(a, r);
	struct core_queue_info q;
	struct target t;
	struct json j;
	bool lock, may;

	lock = fields_get(f, "lock_id") != NULL;
	if (lock ? !find_target(a, r, f, &t) : !api_queue_name(r, f, &t.name)) {
		return;
	}
	if (!lock) {
		(void)access_set(&t.need, VERB_WRITE, FOLDER_QUEUES, t.name);
	}
	may = lock ? api_is_privileged(api_user(a, r))
		   : core_queue_find(a->o.core, t.name, &q) &&
			      api_may(a, r, (struct api_owner){q.attr.uid, q.attr.gid}, q.attr.mode,
				      06);
	j = api_begin();
	json_bool(&j, "writable",
		may && api_role(a, r) >= ROLE_ADMIN &&
			rights_allow(token != NULL ? &token->rights : NULL, &t.need) &&
			rights_allow(core_rights(a->o.core), &t.need));
	api_answer(r, &j);
}

/* --- the list of queues ---------------------------------------------------------------- */

struct listing {
	struct api *api;              /* borrowed */
	struct http_request *request; /* NULL: the client has disconnected */
	size_t n_asked;               /* owners that have not answered */
};

/* core_count_fn. The core keeps the counts for its report, which leaves out what is not known. */
static void on_count(void *arg, enum status st, const struct core_queue_counts *counts)
{
	struct listing *l = arg;

	if (--l->n_asked > 0) {
		return;
	}
	if (l->request != NULL) {
		api_report(l->api, l->request, CORE_REPORT_QUEUES);
	}
	free(l);
}

void api_queue_status(struct api *a, struct http_request *r, const struct fields *f)
{
	struct listing *l = xcalloc(1, sizeof *l);
	struct core_queue_info info;
	uint64_t cursor = 0;
	size_t seen = 0;

	l->api = a;
	l->request = r;
	while (seen++ < LISTED_MAX && !http_is_crowded(r, false) && l->n_asked < COUNTED_MAX &&
		core_queue_next(a->o.core, &cursor, &info)) {
		if (!info.here && info.owner != 0) {
			(void)core_queue_count(a->o.core, info.queue, on_count, l);
			l->n_asked++;
		}
	}
	if (l->n_asked == 0) {
		free(l);
		api_report(a, r, CORE_REPORT_QUEUES);
		return;
	}
	api_await(&l->request); /* on_count() frees it, after a second at most */
}

/* --- the limits of a queue ------------------------------------------------------------- */

struct setting {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_name name;        /* borrowed from the request */
	struct core_queue_op *op;     /* borrowed from the core */
	struct core_author author;
	struct core_queue_attr attr;
	uint32_t mask; /* the members of `attr` to set: enum core_queue_attr_bit */
};

/* core_queue_fn */
static void on_set(void *arg, enum status st, uint64_t result)
{
	struct setting *s = arg;

	(void)result;
	api_answer_status(s->request, st);
	free(s);
}

static void set(struct setting *s);

/* core_queue_fn */
static void on_created(void *arg, enum status st, uint64_t queue)
{
	if (st == ST_OK || st == ST_EXISTS) {
		set(arg);
	} else {
		on_set(arg, st, queue);
	}
}

/* Makes the queue first if there is none: its limits may be wanted before its first message. */
static void set(struct setting *s)
{
	struct core *core = s->api->o.core;
	struct core_queue_info info;
	CORE_ACT_AS(core, &s->author);

	if (!core_queue_find(core, s->name, &info)) {
		s->op = core_queue_create(core, s->name, &s->attr, true, on_created, s);
	} else if (api_queue_may(s->api, s->request, &info, 02)) {
		s->op = core_queue_set_attr(core, info.queue, &s->attr, s->mask, on_set, s);
	} else {
		free(s);
	}
}

/* The change may still take effect. */
static void on_setter_gone(void *arg)
{
	struct setting *s = arg;

	s->api->o.begin(s->api->o.ctx);
	core_queue_forget(s->api->o.core, s->op);
	free(s);
}

void api_queue_set(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct api_user user = api_user(a, r);
	struct setting want = {.api = a, .request = r, .author = api_author(a, r)};
	struct setting *s;

	if (!api_queue_name(r, f, &want.name)) {
		return;
	}
	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		const struct field *given = fields_get(f, queue_settings[i].name);

		if (given != NULL) {
			queue_setting_put(&queue_settings[i], &want.attr, given->value);
			want.mask |= queue_settings[i].bit;
		}
	}
	if (want.mask == 0) {
		api_bad_field(r, rules_unknown(f),
			"no setting is given, such as 'max_depth': /openapi.json has them all");
		return;
	}
	want.attr.uid = user.uid; /* of a queue that is made */
	want.attr.gid = user.gid;
	want.attr.mode = api_file_mode(user);
	s = xmemdup(&want, sizeof want);
	http_wait(r, on_setter_gone, s);
	set(s);
}
