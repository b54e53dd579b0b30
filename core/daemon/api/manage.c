/*
 * manage.c - for people who look after locks and queues: forced release, the list of queues, and
 * their limits.
 */
#include <microhttpd.h>

#include "core/daemon/api/internal.h"

/* Queues whose owners are asked for one list; each costs a frame to its owner and back. */
#define COUNTED_MAX 1000u
#define LISTED_MAX 10000u /* rows of the report: it does not show the figures of later queues */
#define NOTICE_POLL_MS 50u
#define NOTICE_SLACK_MS 500u /* arbitrary: for a notice to reach the holder's node */
#define TIMEOUT_MAX_MS UINT64_C(1000000000000) /* 31 years, as for user.coordfs.timeout */

static void answer_done(struct http_request *r)
{
	struct json j = api_begin();

	json_bool(&j, "done", true);
	api_answer(r, &j);
}

/* --- forced release -------------------------------------------------------------------- */

struct breaking {
	struct api *api;              /* borrowed */
	struct http_request *request; /* NULL: the client has disconnected */
	struct core_name name;        /* borrowed from the request */
	uint64_t up_to;               /* token of the newest holder that is meant; 0: all */
	uint32_t uid;
	uint64_t force_ms;  /* uv_now() at which a notice is over; 0: none was given */
	struct due poll;    /* during the notice */
	struct core_op *op; /* borrowed from the core; NULL: during the notice */
};

/* core_lock_fn */
static void on_broken(void *arg, enum status st, uint64_t token)
{
	struct breaking *b = arg;

	(void)token; /* a release grants none */
	if (b->request == NULL) {
		/* The client has disconnected. */
	} else if (st == ST_OK || (st == ST_DENIED && b->force_ms != 0)) {
		answer_done(b->request);
	} else if (st == ST_DENIED) {
		api_refuse(b->request, MHD_HTTP_NOT_FOUND, "not_held", "nobody holds this lock");
	} else {
		api_refuse_status(b->request, st);
	}
	free(b);
}

static void on_breaker_gone(void *arg)
{
	struct breaking *b = arg;

	b->api->o.begin(b->api->o.ctx);
	b->request = NULL;
	if (b->op != NULL) {
		core_interrupt(b->api->o.core, b->op); /* continues in on_broken() */
	} else {
		due_clear(&b->api->dues, &b->poll);
		free(b);
	}
}

/* Holders that have asked for notice get time to let go. A holder that has not done so
 * when that is over loses the lock all the same. */
static void on_break_poll(struct due *d)
{
	struct breaking *b = CONTAINER_OF(d, struct breaking, poll);
	struct core *core = b->api->o.core;
	uint64_t now_ms = uv_now(b->api->dues.loop);
	struct core_lock_info info;
	uint64_t notice_ms;

	b->api->o.begin(b->api->o.ctx);
	notice_ms = core_lock_give_notice(core, b->name, b->up_to, b->uid);
	if (notice_ms != 0 && b->force_ms == 0) {
		b->force_ms = now_ms + notice_ms + NOTICE_SLACK_MS;
		if (b->up_to == 0 && core_lock_info(core, b->name, &info)) {
			b->up_to = info.token; /* spare the next holder */
		}
	}
	if (notice_ms != 0 && now_ms < b->force_ms) {
		due_set(&b->api->dues, d, NOTICE_POLL_MS, on_break_poll);
	} else {
		b->op = core_lock_break(core, b->name, b->up_to, b->uid, on_broken, b);
	}
}

void api_lock_break(struct api *a, struct http_request *r)
{
	const struct field *token;
	struct core_name name;
	struct breaking *b;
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
	b = xcalloc(1, sizeof *b);
	b->api = a;
	b->request = r;
	b->name = name;
	b->up_to = up_to;
	b->uid = api_user(a, r).uid;
	http_wait(r, on_breaker_gone, b);
	on_break_poll(&b->poll);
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
		if (!field_ms(timeout, TIMEOUT_MAX_MS, &s->attr.timeout_ms)) {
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
			    : "one of 'max_deliveries', 'timeout', 'max_depth' and 'keep_taken' "
			      "must be there";
}

void api_queue_set(struct api *a, struct http_request *r)
{
	const struct api_user user = api_user(a, r);
	struct setting want = {.api = a, .request = r};
	struct setting *s;
	const char *wrong;
	struct fields f;

	if (!api_fields(r, "queue_name max_deliveries timeout max_depth keep_taken", &f) ||
		!api_queue_name(r, &f, &want.name)) {
		return;
	}
	wrong = read_limits(&f, &want);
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
