/*
 * queues.c - queues for HTTP clients.
 *
 * A popped message stays in the client's hand until the client acks or nacks it. If the client
 * sends nothing for `ttl` seconds, the delivery has failed, as if the client had died.
 *
 *   WAITING --given--> IN HAND --ack, nack, ttl over--> (gone)
 *      |
 *      +--timeout, client gone, refused--> (gone)
 *
 * A client may repeat a push whose answer was lost. The node recognises it by the id that the
 * client has given to the push, for PUSH_KEPT_MS, also after a restart (pushed.h). If the cluster
 * does not answer in time, the client gets an error, but the push is remembered until the log has
 * decided: it may still succeed, so it must not be pushed again.
 */
#include <microhttpd.h>
#include <stdio.h>
#include <uthash.h>

#include "coordfs/clock.h"
#include "core/api/base64.h"
#include "core/api/internal.h"
#include "core/api/pushed.h"

#define PUSH_KEPT_MS 600000u /* arbitrary: far longer than clients repeat a request */
/* Limit of messages in the hands of HTTP clients: a part of this node's limit, so that programs on
 * the mount can always get some. */
#define IN_HAND_MAX (CORE_POPS_MAX / 8)

/* A requested message, waited for or in a client's hand. */
struct api_job {
	struct api *api; /* borrowed */
	uint64_t queue;
	uint64_t id;                  /* of the message; 0: still waiting */
	struct core_pop *pop;         /* borrowed from the core */
	struct http_request *request; /* while waiting; NULL: the client has disconnected */
	uint64_t ttl_ms;
	bool base64;
	struct api_user user;
	bool overdue;      /* the wait has timed out */
	struct due due;    /* timeout of the wait, or end of the ttl */
	UT_hash_handle hh; /* api->jobs, by id, while in hand */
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

static void answer_none(struct http_request *r)
{
	struct json j = api_begin();

	json_null(&j, "message");
	api_answer(r, &j);
}

static void answer_message(
	struct http_request *r, const struct api_job *job, const struct core_message *m)
{
	struct json j = api_begin();

	api_json_message(&j, "message", m->data, m->len, job->base64);
	api_json_id(&j, "id", m->id);
	json_u64(&j, "deliveries", m->deliveries);
	json_seconds(&j, "ttl", job->ttl_ms);
	api_json_lease(job->api, &j, job->ttl_ms);
	api_answer(r, &j);
}

/* The client has neither acked nor nacked the message in time. */
static void on_ttl_over(struct due *d)
{
	struct api_job *job = CONTAINER_OF(d, struct api_job, due);

	job->api->o.begin(job->api->o.ctx);
	core_pop_fail(job->api->o.core, job->pop, 0);
	job_free(job);
}

static bool hands_are_full(const struct api *a)
{
	return HASH_COUNT(a->jobs) >= IN_HAND_MAX;
}

static void refuse_more(struct http_request *r)
{
	api_refuse(r, MHD_HTTP_INSUFFICIENT_STORAGE, "in_hand",
		"clients of this node have too many messages in hand");
}

static void job_in_hand(struct api_job *job, struct http_request *r)
{
	struct api *a = job->api;
	struct core_message m;

	if (hands_are_full(a)) { /* other requests may have filled the limit since */
		core_pop_return(a->o.core, job->pop);
		refuse_more(r);
		job_free(job);
		return;
	}
	if (!core_pop_message(a->o.core, job->pop, &m)) { /* its delivery was just lost */
		core_pop_return(a->o.core, job->pop);
		api_refuse_status(r, ST_LOST);
		job_free(job);
		return;
	}
	job->id = m.id;
	HASH_ADD(hh, a->jobs, id, sizeof job->id, job);
	due_set(&a->dues, &job->due, job->ttl_ms, on_ttl_over);
	answer_message(r, job, &m);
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
		answer_none(r);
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

/* Does the queue have the dead letters of another? */
static bool is_dead(struct core_name queue)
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
	uint64_t ttl_ms;
	bool base64;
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
	job->user = api_user(a, r);
	job->request = r;
	job->ttl_ms = p->ttl_ms;
	job->base64 = p->base64;
	http_wait(r, on_client_gone, job);
	due_set(&a->dues, &job->due, p->timeout_ms > 0 ? p->timeout_ms : API_UNASKED_WAIT_MS,
		p->timeout_ms > 0 ? on_limit : on_unasked_wait);
	job->pop = core_queue_pop(a->o.core, job->queue, p->timeout_ms > 0, on_pop, job);
}

void api_queue_pop(struct api *a, struct http_request *r)
{
	struct asked_pop p = {.api = a, .request = r};
	struct fields f;

	if (api_fields(r, "queue_name timeout ttl encoding", &f) &&
		api_queue_name(r, &f, &p.name) && api_encoding(r, &f, &p.base64) &&
		api_ms(r, &f, "timeout", 0, 0, &p.timeout_ms) &&
		api_ms(r, &f, "ttl", API_TTL_DEFAULT_MS, API_TTL_MIN_MS, &p.ttl_ms) &&
		(!is_dead(p.name) || api_needs(a, r, ROLE_ADMIN))) {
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
	if (!api_acts_for(api_user(a, r), job->user)) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "forbidden",
			"a client of another user has this message in hand");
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

	if (!api_fields(r, "queue_name id deliveries delay", &f) ||
		!api_ms(r, &f, "delay", 0, 0, &delay_ms)) {
		return;
	}
	job = find_job(a, r, &f);
	if (job != NULL) {
		core_pop_fail(a->o.core, job->pop, delay_ms);
		job_free(job);
		answer_done(r, "nacked");
	}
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
	job->ttl_ms = ttl_ms != 0 ? ttl_ms : job->ttl_ms;
	due_set(&a->dues, &job->due, job->ttl_ms, on_ttl_over);
	j = api_begin();
	json_seconds(&j, "ttl", job->ttl_ms);
	api_json_lease(a, &j, job->ttl_ms);
	api_answer(r, &j);
}

/* --- push ------------------------------------------------------------------------------ */

/* A push, in progress or remembered. */
struct api_push {
	struct api *api;              /* borrowed */
	struct http_request *request; /* NULL: no request is waiting */
	struct core_queue_op *op;     /* borrowed from the core; NULL: finished */
	uint64_t message;             /* id of the message; 0: in progress */
	struct due due;               /* timeout of the wait, or end of PUSH_KEPT_MS */
	XXH128_hash_t key;            /* hash of queue and id; valid if `named` */
	bool named;
	bool retried;              /* after the queue had turned out to be another one */
	struct core_name name;     /* of the queue; borrowed from `request`, like the next */
	struct core_bytes content; /* of the message */
	UT_hash_handle hh;         /* api->pushes, oldest first, if `named` */
};

static void push_free(struct api_push *p)
{
	due_clear(&p->api->dues, &p->due);
	if (p->named) {
		HASH_DELETE(hh, p->api->pushes, p);
	}
	free(p);
}

static void on_forget(struct due *d)
{
	push_free(CONTAINER_OF(d, struct api_push, due));
}

static void answer_pushed(struct http_request *r, uint64_t message)
{
	struct json j = api_begin();

	api_json_id(&j, "id", message);
	api_answer(r, &j);
}

static void push_keep(struct api_push *p, uint64_t for_ms)
{
	due_set(&p->api->dues, &p->due, for_ms, on_forget);
}

static void push_submit(struct api_push *p);

/* core_queue_fn */
static void on_pushed(void *arg, enum status st, uint64_t message)
{
	struct api_push *p = arg;
	struct http_request *r;

	p->op = NULL;
	if (st == ST_DENIED && p->request != NULL && !p->retried) {
		p->retried = true; /* this node knows the queue now: check its mode */
		push_submit(p);
		return;
	}
	r = TAKE(p->request);
	due_clear(&p->api->dues, &p->due);
	if (st == ST_OK && p->named && p->api->pushed != NULL) {
		pushed_put(
			p->api->pushed, &(struct pushed_record){p->key, message, clock_unix_ms()});
	}
	if (r != NULL && st == ST_OK) {
		answer_pushed(r, message);
	} else if (r != NULL) {
		api_refuse_status(r, st);
	}
	if (st == ST_OK && p->named) {
		p->message = message;
		push_keep(p, PUSH_KEPT_MS);
	} else {
		push_free(p);
	}
}

/* The client has disconnected. A push that is in the log continues, because the client may repeat
 * it. Others are cancelled, so that they do not pile up while there is no session. */
static void on_pusher_gone(void *arg)
{
	struct api_push *p = arg;

	p->api->o.begin(p->api->o.ctx);
	p->request = NULL;
	due_clear(&p->api->dues, &p->due);
	(void)core_queue_interrupt(p->api->o.core, p->op); /* true: on_pushed() has freed `p` */
}

static void on_push_late(struct due *d)
{
	struct api_push *p = CONTAINER_OF(d, struct api_push, due);

	api_refuse_status(TAKE(p->request), ST_TIMEOUT);
}

/* Let `r` wait for the push. Only pushes with an id need a timeout here: the core ends the others
 * itself. */
static void push_wait(struct api_push *p, struct http_request *r, struct core_name name,
	struct core_bytes content)
{
	if (p->request != NULL) {
		api_refuse(p->request, MHD_HTTP_CONFLICT, "repeated",
			"the same message was pushed again while this request waited");
	}
	p->request = r;
	p->name = name;
	p->content = content;
	http_wait(r, on_pusher_gone, p);
	if (p->named) {
		due_set(&p->api->dues, &p->due, p->api->o.timeo_ms, on_push_late);
	}
}

/* Each ordinary user has keys of its own, and so cannot use up the ids of other users. */
static XXH128_hash_t key_of(struct core_name queue, const struct field *id, struct api_user user)
{
	uint64_t space = api_is_privileged(user) ? 0 : user.anonymous ? 1 : (uint64_t)user.uid + 2;

	return XXH3_128bits_withSeed(
		id->text, id->len, XXH3_64bits(queue.bytes, queue.len) + space);
}

/* Make room by removing the oldest finished push. */
static void forget_one(struct api *a)
{
	struct api_push *p, *next;

	HASH_ITER (hh, a->pushes, p, next) {
		if (p->message != 0) {
			push_free(p);
			return;
		}
	}
}

/* `key` NULL: the push has no id and is not remembered. */
static struct api_push *push_new(struct api *a, const XXH128_hash_t *key)
{
	struct api_push *p = xcalloc(1, sizeof *p);

	p->api = a;
	if (key != NULL) {
		if (HASH_COUNT(a->pushes) >= PUSHED_MAX) {
			forget_one(a);
		}
		p->named = true;
		p->key = *key;
		HASH_ADD(hh, a->pushes, key, sizeof p->key, p);
	}
	return p;
}

/* Find the queue whose mode applies: dead letters that do not exist yet have that of their queue.
 */
static bool find_guarding(struct api *a, struct core_name name, struct core_queue_info *ret_info)
{
	const struct core_name of = {name.bytes, name.len - (sizeof CORE_QUEUE_DEAD - 1)};

	return core_queue_find(a->o.core, name, ret_info) ||
	       (is_dead(name) && core_queue_find(a->o.core, of, ret_info));
}

/* Any client may create a queue. Another node may just have created or replaced this one, so the
 * push of an ordinary user names the owner and mode that were checked, and the log refuses it if
 * the queue has others. */
static void push_submit(struct api_push *p)
{
	struct api *a = p->api;
	const struct api_user user = api_user(a, p->request);
	struct core_queue_info info;
	struct core_push push = {.name = p->name,
		.messages = &p->content,
		.n = 1,
		.certain = p->named,
		.uid = user.uid,
		.gid = user.gid,
		.mode = api_file_mode(user)};

	if (!api_is_privileged(user)) {
		push.queue = UINT64_MAX; /* no queue has this number: the name counts */
	}
	if (push.queue != 0 && find_guarding(a, p->name, &info)) {
		if (!api_queue_may(a, p->request, &info, 02)) {
			push_free(p);
			return;
		}
		push.uid = info.attr.uid;
		push.gid = info.attr.gid;
		push.mode = info.attr.mode;
	}
	p->op = core_queue_push(a->o.core, &push, on_pushed, p);
}

void api_queue_push(struct api *a, struct http_request *r)
{
	const struct field *id;
	struct core_bytes content;
	struct core_name name;
	bool base64;
	XXH128_hash_t key;
	struct fields f;
	struct api_push *p = NULL;

	if (!api_fields(r, "queue_name message encoding id", &f) || !api_queue_name(r, &f, &name) ||
		!api_encoding(r, &f, &base64) || !api_bytes(r, &f, "message", base64, &content)) {
		return;
	}
	id = fields_get(&f, "id");
	if (id != NULL && (id->kind != FIELD_TEXT || id->len == 0)) {
		api_refuse(
			r, MHD_HTTP_BAD_REQUEST, "bad_field", "'id' must be a text, and not empty");
		return;
	}
	if (id != NULL) {
		key = key_of(name, id, api_user(a, r));
		HASH_FIND(hh, a->pushes, &key, sizeof key, p);
	}
	if (p == NULL) {
		p = push_new(a, id != NULL ? &key : NULL);
		push_wait(p, r, name, content);
		push_submit(p);
	} else if (p->message != 0) { /* the client has pushed this before */
		answer_pushed(r, p->message);
	} else {
		push_wait(p, r, name, content);
	}
}

void api_queues_open(struct api *a)
{
	uint64_t now_ms = clock_unix_ms();
	struct pushed_record record;
	uint64_t cursor = 0;
	int rc = pushed_open(a->o.dir, &a->pushed);

	if (rc < 0) {
		TRACE(&a->o.trace, TRACE_WARN, "api.pushes",
			"error=\"%s\" effect=\"a push that is repeated after a restart is there "
			"twice\"",
			strerror(-rc));
		return;
	}
	while (pushed_next(a->pushed, &cursor, &record)) {
		uint64_t age_ms =
			now_ms - MIN(now_ms, record.unix_ms); /* the clock may have been set back */

		if (age_ms < PUSH_KEPT_MS) {
			struct api_push *p = push_new(a, &record.key);

			p->message = record.message;
			push_keep(p, PUSH_KEPT_MS - age_ms);
		}
	}
}

/* --- a new process takes over: see core/relay.h ------------------------------------------ */

void api_relay_write(const struct api *a, Wire__RelayApi *ret_w)
{
	size_t count = HASH_COUNT(a->jobs);
	Wire__RelayJob *jobs = xcalloc(count, sizeof *jobs);
	const struct api_job *job;
	struct core_message m;

	wire__relay_api__init(ret_w);
	ret_w->jobs = xcalloc(count + 1, sizeof(*ret_w->jobs));
	ret_w->jobs[0] = jobs; /* for api_relay_written() */
	for (job = a->jobs; job != NULL; job = job->hh.next) {
		Wire__RelayJob *w = &jobs[ret_w->n_jobs];

		if (!core_pop_message(a->o.core, job->pop, &m)) {
			continue; /* its delivery was lost */
		}
		wire__relay_job__init(w);
		w->queue = job->queue;
		w->id = job->id;
		w->ttl_ms = job->ttl_ms;
		w->base64 = job->base64;
		w->stranger = job->user.anonymous;
		w->uid = job->user.uid;
		w->attempt = m.deliveries;
		ret_w->jobs[ret_w->n_jobs++] = w;
	}
}

void api_relay_written(Wire__RelayApi *w)
{
	free(w->jobs[0]);
	free(w->jobs);
}

/* The ttl of each message begins again. */
void api_queues_relayed(struct api *a, const Wire__RelayApi *relay)
{
	for (size_t i = 0; i < relay->n_jobs; i++) {
		const Wire__RelayJob *w = relay->jobs[i];
		struct core_pop *pop = core_pop_relayed(a->o.core, w->id, w->attempt);
		struct api_job *job;

		if (pop != NULL) { /* else its delivery was lost */
			job = xcalloc(1, sizeof *job);
			job->api = a;
			job->queue = w->queue;
			job->id = w->id;
			job->pop = pop;
			job->ttl_ms = w->ttl_ms;
			job->base64 = w->base64;
			job->user = (struct api_user){
				w->stranger ? API_NOBODY : w->uid, .anonymous = w->stranger};
			HASH_ADD(hh, a->jobs, id, sizeof job->id, job);
			due_set(&a->dues, &job->due, job->ttl_ms, on_ttl_over);
		}
	}
}

void api_queues_close(struct api *a)
{
	struct api_job *job, *next_job;
	struct api_push *p, *next_push;

	/* The ports are closed, so no requests are waiting. */
	HASH_ITER (hh, a->jobs, job, next_job) {
		job_free(job);
	}
	HASH_ITER (hh, a->pushes, p, next_push) {
		push_free(p);
	}
	pushed_close(a->pushed);
}
