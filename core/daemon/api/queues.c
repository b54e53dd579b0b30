/*
 * queues.c - HTTP clients take messages from queues.
 *
 * A popped message stays in the client's hand until the client acks or nacks it. If the client
 * sends nothing for `ttl` seconds, the delivery has failed, as if the client had died.
 *
 *   WAITING --given--> IN HAND --ack, nack, ttl over--> (gone)
 *      |
 *      +--timeout, client gone, refused--> (gone)
 */
#include <microhttpd.h>
#include <stdio.h>
#include <uthash.h>

#include "core/daemon/api/internal.h"

/* Limit of messages in the hands of HTTP clients: a part of this node's limit, so that programs on
 * the mount can always get some. */
#define IN_HAND_MAX (CORE_POPS_MAX / 8)

/* A requested message, waited for or in a client's hand. */
struct api_job {
	struct api *api; /* borrowed */
	uint64_t queue;
	uint64_t id;                  /* of the message; 0: still waiting */
	uint64_t retried;             /* core_queue_info.retried when the request came */
	struct core_pop *pop;         /* borrowed from the core */
	struct http_request *request; /* while waiting; NULL: the client has disconnected */
	struct core_pop_lease lease;
	bool base64;
	bool tells_delayed; /* an answer without a message counts the delayed ones */
	bool overdue;       /* the wait has timed out */
	struct due due;     /* timeout of the wait, or end of the ttl */
	UT_hash_handle hh;  /* api->jobs, by id, while in hand */
};

/* --- pop ------------------------------------------------------------------------------- */

static void job_free(struct api_job *job)
{
	due_clear(&job->api->dues, &job->due);
	if (job->id != 0) {
		HASH_DELETE(hh, job->api->jobs, job);
	}
	free(job);
}

static void answer_none(struct http_request *r, const struct api_job *job)
{
	struct core_queue_info info = {.retrying = 0};
	struct json j = api_begin();

	json_null(&j, "message");
	if (job->tells_delayed) {
		(void)core_queue_info(job->api->o.core, job->queue, &info); /* or it is gone */
		/* A delay may have ended just after the owner has answered. */
		json_u64(&j, "delayed",
			info.retrying + info.retried - MIN(job->retried, info.retried));
	}
	api_answer(r, &j);
}

/* Write for how long the client has the message. */
static void json_hold(const struct api_job *job, struct json *j)
{
	const struct api *a = job->api;
	uint64_t left_ms;

	json_seconds(j, "ttl", job->lease.ttl_ms);
	api_json_lease(
		a, j, job->lease.ttl_ms, job->lease.notice ? api_stops_in_ms(a) : UINT64_MAX);
	if (core_pop_time_left(a->o.core, job->pop, &left_ms)) {
		json_seconds(j, "time_left", left_ms);
	}
	json_bool(j, "survives_kill", a->o.survives_kill);
}

static void answer_message(
	struct http_request *r, const struct api_job *job, const struct core_message *m)
{
	struct json j = api_begin();

	api_json_message(&j, "message", m->data, m->len, job->base64);
	api_json_id(&j, "id", m->id);
	json_u64(&j, "deliveries", m->deliveries);
	json_hold(job, &j);
	api_answer(r, &j);
}

/* The client has neither acked nor nacked the message in time. */
static void on_ttl_over(struct due *d)
{
	struct api_job *job = CONTAINER_OF(d, struct api_job, due);

	job->api->o.begin(job->api->o.ctx);
	if (job->lease.tentative) {
		core_pop_return(job->api->o.core, job->pop);
	} else {
		core_pop_fail(job->api->o.core, job->pop, 0);
	}
	job_free(job);
}

/* The client has the message from now on, for its ttl. */
static void job_begin(struct api_job *job, uint64_t id)
{
	struct api *a = job->api;

	job->id = id;
	HASH_ADD(hh, a->jobs, id, sizeof job->id, job);
	core_pop_set_lease(a->o.core, job->pop, &job->lease);
	due_set(&a->dues, &job->due, job->lease.ttl_ms, on_ttl_over);
}

static bool hands_are_full(const struct api *a)
{
	return HASH_COUNT(a->jobs) >= IN_HAND_MAX;
}

static void refuse_more(struct http_request *r)
{
	api_refuse(r, MHD_HTTP_INSUFFICIENT_STORAGE, "in_hand",
		"clients of this node have too many messages in flight");
}

static void job_in_hand(struct api_job *job, struct http_request *r)
{
	struct api *a = job->api;
	struct core_message m;

	if (hands_are_full(a)) { /* other requests may have filled the limit since */
		refuse_more(r);
	} else if (!core_pop_message(a->o.core, job->pop, &m)) { /* its delivery was just lost */
		api_refuse_status(r, ST_LOST);
	} else if (api_takes_grant(a, r, job->lease.notice)) {
		job_begin(job, m.id);
		answer_message(r, job, &m);
		return;
	}
	core_pop_return(a->o.core, job->pop);
	job_free(job);
}

/* core_pop_fn */
static void on_pop(void *arg, enum status st)
{
	struct api_job *job = arg;
	struct http_request *r = TAKE(job->request);

	due_clear(&job->api->dues, &job->due);
	if (st == ST_OK) {
		job_in_hand(job, r);
		return;
	}
	if (r == NULL) {
		/* The client has disconnected. */
	} else if (job->overdue && api_is_cut_off(job->api)) {
		api_refuse_status(r, ST_TIMEOUT);
	} else if (job->overdue || st == ST_BUSY) {
		answer_none(r, job);
	} else {
		api_refuse_status(r, st);
	}
	job_free(job);
}

static void on_limit(struct due *d)
{
	struct api_job *job = CONTAINER_OF(d, struct api_job, due);

	job->api->o.begin(job->api->o.ctx);
	job->overdue = true;
	core_pop_interrupt(job->api->o.core, job->pop); /* on_pop() sends the answer */
}

/* The client does not want to wait, so it must not wait for a majority either. */
static void on_unasked_wait(struct due *d)
{
	struct api_job *job = CONTAINER_OF(d, struct api_job, due);

	job->api->o.begin(job->api->o.ctx);
	if (api_is_cut_off(job->api)) {
		api_refuse_status(TAKE(job->request), ST_TIMEOUT);
		core_pop_interrupt(job->api->o.core, job->pop); /* continues in on_pop() */
	} else {
		due_set(&job->api->dues, d, API_UNASKED_WAIT_MS, on_unasked_wait);
	}
}

static void on_client_gone(void *arg)
{
	struct api_job *job = arg;

	job->api->o.begin(job->api->o.ctx);
	job->request = NULL;
	core_pop_interrupt(job->api->o.core, job->pop); /* continues in on_pop() */
}

bool api_queue_may(
	struct api *a, struct http_request *r, const struct core_queue_info *info, uint32_t right)
{
	const struct api_owner owner = {info->attr.uid, info->attr.gid};

	if (!api_may(a, r, owner, info->attr.mode, right)) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "forbidden",
			"the mode of this queue does not let you do that");
		return false;
	}
	return true;
}

bool api_queue_is_dead(struct core_name queue)
{
	static const size_t len = sizeof CORE_QUEUE_DEAD - 1;
	const char *name = queue.bytes;

	return queue.len > len && memcmp(name + queue.len - len, CORE_QUEUE_DEAD, len) == 0;
}

struct asked_pop {
	struct api *api;
	struct http_request *request; /* NULL: the client has disconnected */
	struct core_name name;        /* of the queue */
	uint64_t timeout_ms;
	struct core_pop_lease lease;
	bool base64;
	bool tells_delayed;
	bool caught_up;
};

static void on_asker_gone(void *arg)
{
	((struct asked_pop *)arg)->request = NULL; /* continues in on_caught_up() */
}

static void pop(const struct asked_pop *p);

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct asked_pop *p = arg;

	p->caught_up = true; /* also if the leader does not answer */
	if (p->request != NULL) {
		pop(p);
	}
	free(p);
}

/* Another node may have just created the queue: looks for it again when this node knows what all
 * nodes knew. */
static void catch_up(const struct asked_pop *asked)
{
	struct asked_pop *p = xmemdup(asked, sizeof *asked);

	http_wait(p->request, on_asker_gone, p);
	(void)core_queue_catch_up(p->api->o.core, on_caught_up, p);
}

static void pop(const struct asked_pop *p)
{
	struct http_request *r = p->request;
	struct api *a = p->api;
	struct core_queue_info info;
	struct api_job *job;

	if (!core_queue_find(a->o.core, p->name, &info)) {
		if (p->caught_up) {
			api_refuse(r, MHD_HTTP_NOT_FOUND, "not_found",
				"there is no queue of that name");
		} else {
			catch_up(p);
		}
		return;
	}
	if (!api_queue_may(a, r, &info, 04)) {
		return;
	}
	if (hands_are_full(a)) {
		refuse_more(r);
		return;
	}
	job = xcalloc(1, sizeof *job);
	job->api = a;
	job->queue = info.queue;
	job->retried = info.retried;
	job->request = r;
	job->lease = p->lease;
	job->tells_delayed = p->tells_delayed;
	job->base64 = p->base64;
	http_wait(r, on_client_gone, job);
	due_set(&a->dues, &job->due, p->timeout_ms > 0 ? p->timeout_ms : API_UNASKED_WAIT_MS,
		p->timeout_ms > 0 ? on_limit : on_unasked_wait);
	job->pop = core_queue_pop(a->o.core, job->queue, p->timeout_ms > 0, on_pop, job);
	core_pop_backdate(job->pop, http_waited_ms(r));
}

void api_queue_pop(struct api *a, struct http_request *r)
{
	const struct api_user user = api_user(a, r);
	struct asked_pop p = {
		.api = a, .request = r, .lease = {.uid = user.uid, .anonymous = user.anonymous}};
	struct fields f;

	if (api_fields(r, "queue_name timeout ttl encoding notice tentative delayed", &f) &&
		api_queue_name(r, &f, &p.name) && api_encoding(r, &f, &p.base64) &&
		api_timeout(r, &f, 0, &p.timeout_ms) &&
		api_flag(r, &f, "notice", false, &p.lease.notice) &&
		api_flag(r, &f, "tentative", false, &p.lease.tentative) &&
		api_flag(r, &f, "delayed", false, &p.tells_delayed) &&
		api_ms(r, &f, "ttl", API_TTL_DEFAULT_MS, API_TTL_MIN_MS, &p.lease.ttl_ms) &&
		(!api_queue_is_dead(p.name) || api_needs(a, r, ROLE_ADMIN))) {
		http_repeatable(r);
		pop(&p);
	}
}

/* --- ack, nack, renew ------------------------------------------------------------------ */

/* Find the message in hand that the request names; NULL: the request was refused. With
 * "deliveries", a late request cannot affect the next delivery of the same message. */
static struct api_job *find_job(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct field *id = fields_get(f, "id");
	const struct field *deliveries = fields_get(f, "deliveries");
	struct core_queue_info info;
	struct core_message m;
	struct core_name name;
	struct api_job *job;
	uint64_t number, delivery = 0;

	if (!api_queue_name(r, f, &name)) {
		return NULL;
	}
	if (id == NULL || !field_u64(id, &number) ||
		(deliveries != NULL && !field_u64(deliveries, &delivery))) {
		api_refuse(r, MHD_HTTP_BAD_REQUEST, "bad_field",
			"'id', and 'deliveries' if it is there, must be those of a message");
		return NULL;
	}
	HASH_FIND(hh, a->jobs, &number, sizeof number, job);
	while (job != NULL && (!core_pop_message(a->o.core, job->pop, &m) || m.over)) {
		core_pop_return(a->o.core, job->pop); /* the delivery was lost, or took too long */
		job_free(job);
		HASH_FIND(hh, a->jobs, &number, sizeof number, job); /* there may be a later one */
	}
	if (job == NULL || !core_queue_find(a->o.core, name, &info) || info.queue != job->queue ||
		(deliveries != NULL && delivery != m.deliveries)) {
		api_refuse(r, MHD_HTTP_CONFLICT, "not_held",
			"the message is in nobody's hand at this node: its time may be over");
		return NULL;
	}
	if (!api_acts_for(api_user(a, r),
		    (struct api_user){job->lease.uid, .anonymous = job->lease.anonymous})) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "forbidden",
			"a client of another user has this message in flight");
		return NULL;
	}
	return job;
}

static void answer_done(struct http_request *r, const char *what)
{
	struct json j = api_begin();

	json_bool(&j, what, true);
	api_answer(r, &j);
}

void api_queue_ack(struct api *a, struct http_request *r)
{
	struct api_job *job;
	struct fields f;

	if (!api_fields(r, "queue_name id deliveries", &f)) {
		return;
	}
	job = find_job(a, r, &f);
	if (job != NULL) {
		core_pop_ack(a->o.core, job->pop);
		job_free(job);
		answer_done(r, "acked");
	}
}

void api_queue_nack(struct api *a, struct http_request *r)
{
	struct api_job *job;
	struct fields f;
	uint64_t delay_ms;
	bool failed;

	if (!api_fields(r, "queue_name id deliveries delay failed", &f) ||
		!api_ms(r, &f, "delay", 0, 0, &delay_ms) ||
		!api_flag(r, &f, "failed", true, &failed)) {
		return;
	}
	if (!failed && delay_ms > 0) {
		api_refuse(r, MHD_HTTP_BAD_REQUEST, "bad_field",
			"'delay' goes with a failure only: leave it out, or 'failed'");
		return;
	}
	job = find_job(a, r, &f);
	if (job == NULL) {
		return;
	}
	if (failed) {
		core_pop_fail(a->o.core, job->pop, delay_ms);
	} else {
		core_pop_return(a->o.core, job->pop);
	}
	job_free(job);
	answer_done(r, "nacked");
}

/* The client is still working on the message: extend its ttl. */
void api_queue_renew(struct api *a, struct http_request *r)
{
	struct api_job *job;
	struct fields f;
	struct json j;
	uint64_t ttl_ms;

	if (!api_fields(r, "queue_name id deliveries ttl", &f) ||
		!api_ms(r, &f, "ttl", 0, API_TTL_MIN_MS, &ttl_ms)) {
		return;
	}
	job = find_job(a, r, &f);
	if (job == NULL) {
		return;
	}
	if (job->lease.tentative || (ttl_ms != 0 && ttl_ms != job->lease.ttl_ms)) {
		job->lease.tentative = false;
		job->lease.ttl_ms = ttl_ms != 0 ? ttl_ms : job->lease.ttl_ms;
		core_pop_set_lease(a->o.core, job->pop, &job->lease);
	}
	due_set(&a->dues, &job->due, job->lease.ttl_ms, on_ttl_over);
	j = api_begin();
	json_hold(job, &j);
	api_answer(r, &j);
}

/* --- open and close -------------------------------------------------------------------- */

/* core_leased_pop_fn. The ttl of the message begins again. */
static void take_over(
	void *arg, struct core_pop *pop, uint64_t queue, const struct core_pop_lease *lease)
{
	struct api *a = arg;
	struct core_message m;
	struct api_job *job;

	if (!core_pop_message(a->o.core, pop, &m)) { /* its delivery was lost */
		core_pop_return(a->o.core, pop);
		return;
	}
	job = xcalloc(1, sizeof *job);
	job->api = a;
	job->queue = queue;
	job->pop = pop;
	job->lease = *lease;
	job_begin(job, m.id);
}

void api_queues_open(struct api *a)
{
	core_pops_leased(a->o.core, take_over, a);
}

bool api_queues_need_notice(const struct api *a)
{
	struct core_message m;

	for (const struct api_job *job = a->jobs; job != NULL; job = job->hh.next) {
		if (job->lease.notice && core_pop_message(a->o.core, job->pop, &m) && !m.over) {
			return true;
		}
	}
	return false;
}

void api_queues_close(struct api *a)
{
	struct api_job *job, *next;

	/* The ports are closed, so no requests are waiting. */
	HASH_ITER (hh, a->jobs, job, next) {
		job_free(job);
	}
}
