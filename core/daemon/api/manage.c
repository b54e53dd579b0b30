/*
 * manage.c - for people who look after locks and queues: forced release, the list of queues, and
 * their limits.
 */
#include <microhttpd.h>

#include "core/daemon/api/internal.h"
#include "core/daemon/io/locks_http.h"

/* Queues whose owners are asked for one list; each costs a frame to its owner and back. */
#define COUNTED_MAX 1000u
#define LISTED_MAX 10000u /* rows of the report: it does not show the figures of later queues */

static void answer_done(struct http_request *r)
{
	struct json j = api_begin();

	json_bool(&j, "done", true);
	api_answer(r, &j);
}

/* --- forced release -------------------------------------------------------------------- */

static void answer_break(struct http_request *r, enum status st)
{
	if (st == ST_OK) {
		answer_done(r);
	} else if (st == ST_DENIED) {
		api_refuse(r, MHD_HTTP_NOT_FOUND, "not_held", "nobody holds this lock");
	} else {
		api_refuse_status(r, st);
	}
}

void api_lock_break(struct api *a, struct http_request *r)
{
	const struct field *token;
	struct core_name name;
	const struct locks_port port = {a->o.core, &a->dues, a->o.begin, a->o.ctx, answer_break};
	struct fields f;
	uint64_t up_to = 0;

	if (!api_fields(r, "lock_id token", &f) || !api_lock_name(r, &f, &name) ||
		!api_is_operator(a, r)) {
		return;
	}
	token = fields_get(&f, "token");
	if (token != NULL && (!field_u64(token, &up_to) || up_to == 0)) {
		api_refuse(r, MHD_HTTP_BAD_REQUEST, "bad_field",
			"'token' must be the token of a holder");
		return;
	}
	locks_http_break(&port, r, name, up_to, api_user(a, r).uid);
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

	(void)st;
	(void)counts;
	if (--l->n_asked > 0) {
		return;
	}
	if (l->request != NULL) {
		api_report(l->api, l->request, CORE_REPORT_QUEUES);
	}
	free(l);
}

static void on_lister_gone(void *arg)
{
	struct listing *l = arg;

	l->request = NULL; /* on_count() frees it, after a second at most */
}

void api_queue_status(struct api *a, struct http_request *r)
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
	http_wait(r, on_lister_gone, l);
}

/* --- the limits of a queue ------------------------------------------------------------- */

struct setting {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_name name;        /* borrowed from the request */
	struct core_queue_op *op;     /* borrowed from the core */
	struct core_queue_attr attr;
	uint32_t mask; /* the members of `attr` to set: enum core_queue_attr_bit */
};

/* core_queue_fn */
static void on_set(void *arg, enum status st, uint64_t result)
{
	struct setting *s = arg;

	(void)result;
	if (st == ST_OK) {
		answer_done(s->request);
	} else {
		api_refuse_status(s->request, st);
	}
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

/* Returns what is wrong with the request, or NULL. */
static const char *read_schedule(const struct fields *f, struct setting *s)
{
	const struct field *backoff = fields_get(f, "backoff");
	const struct field *most = fields_get(f, "max_backoff");
	const struct field *paused = fields_get(f, "paused");

	if (backoff != NULL && !field_ms(backoff, API_TIME_MAX_MS, &s->attr.backoff_ms)) {
		return "'backoff' must be a number of seconds; 0: none";
	}
	if (most != NULL && !field_ms(most, API_TIME_MAX_MS, &s->attr.max_backoff_ms)) {
		return "'max_backoff' must be a number of seconds; 0: an hour";
	}
	if (paused != NULL && paused->kind != FIELD_TRUE && paused->kind != FIELD_FALSE) {
		return "'paused' must be true or false";
	}
	s->attr.paused = paused != NULL && paused->kind == FIELD_TRUE;
	s->mask |= (backoff != NULL ? CORE_QUEUE_SET_BACKOFF : 0) |
		   (most != NULL ? CORE_QUEUE_SET_MAX_BACKOFF : 0) |
		   (paused != NULL ? CORE_QUEUE_SET_PAUSED : 0);
	return NULL;
}

/* The same for the other limits. */
static const char *read_limits(const struct fields *f, struct setting *s)
{
	const struct field *deliveries = fields_get(f, "max_deliveries");
	const struct field *timeout = fields_get(f, "timeout");
	const struct field *depth = fields_get(f, "max_depth");
	const struct field *keep = fields_get(f, "keep_taken");
	uint64_t number;

	if (deliveries != NULL) {
		if (!field_u64(deliveries, &number) || number > UINT32_MAX) {
			return "'max_deliveries' must be a number; 0: no limit";
		}
		s->attr.max_deliveries = (uint32_t)number;
		s->mask |= CORE_QUEUE_SET_MAX_DELIVERIES;
	}
	if (timeout != NULL) {
		if (!field_ms(timeout, API_TIME_MAX_MS, &s->attr.timeout_ms)) {
			return "'timeout' must be a number of seconds; 0: no limit";
		}
		s->mask |= CORE_QUEUE_SET_TIMEOUT;
	}
	if (depth != NULL) {
		if (!field_u64(depth, &s->attr.max_depth)) {
			return "'max_depth' must be a number; 0: no limit";
		}
		s->mask |= CORE_QUEUE_SET_MAX_DEPTH;
	}
	if (keep != NULL) {
		if (keep->kind != FIELD_TRUE && keep->kind != FIELD_FALSE) {
			return "'keep_taken' must be true or false";
		}
		s->attr.forgets = keep->kind == FIELD_FALSE;
		s->mask |= CORE_QUEUE_SET_FORGETS;
	}
	return s->mask != 0 ? NULL
			    : "one of 'max_deliveries', 'timeout', 'max_depth', 'keep_taken', "
			      "'backoff', 'max_backoff' and 'paused' must be there";
}

void api_queue_set(struct api *a, struct http_request *r)
{
	const struct api_user user = api_user(a, r);
	struct setting want = {.api = a, .request = r};
	struct setting *s;
	const char *wrong;
	struct fields f;

	if (!api_fields(r,
		    "queue_name max_deliveries timeout max_depth keep_taken backoff max_backoff "
		    "paused",
		    &f) ||
		!api_queue_name(r, &f, &want.name)) {
		return;
	}
	wrong = read_schedule(&f, &want);
	wrong = wrong != NULL ? wrong : read_limits(&f, &want);
	if (wrong != NULL) {
		api_refuse(r, MHD_HTTP_BAD_REQUEST, "bad_field", wrong);
		return;
	}
	want.attr.uid = user.uid; /* of a queue that is made */
	want.attr.gid = user.gid;
	want.attr.mode = api_file_mode(user);
	s = xcalloc(1, sizeof *s);
	*s = want;
	http_wait(r, on_setter_gone, s);
	set(s);
}
