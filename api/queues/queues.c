/*
 * queues.c - messages that HTTP clients have taken from queues.
 *
 * A popped message stays in the client's hand until the client acks or nacks it. If the client
 * sends nothing for `ttl` seconds, the delivery has failed, as if the client had died.
 *
 * The request that waits for it is in pop.c.
 */
#include <microhttpd.h>
#include <uthash.h>
#include <xxhash.h>

#include "api/internal.h"
#include "api/supervisors.h"
#include "common/utf8.h"

/* A message in a client's hand. */
struct api_job {
	struct api *api; /* borrowed */
	uint64_t queue;
	uint64_t id;          /* public id of the message */
	struct core_pop *pop; /* borrowed from the core */
	struct core_pop_lease lease;
	struct api_share *share; /* borrowed */
	uint64_t *wanted;        /* owned: all queues that the client has asked for, or NULL */
	size_t n_wanted;
	bool inherited;    /* from the predecessor; such jobs are the first of api->jobs */
	struct due due;    /* end of the ttl */
	struct due attend; /* with several `wanted`: their owners hear of the worker again */
	UT_hash_handle hh; /* api->jobs, by id */
};

/* --- in flight ------------------------------------------------------------------------- */

static void job_free(struct api_job *job)
{
	due_clear(&job->api->dues, &job->due);
	due_clear(&job->api->dues, &job->attend);
	HASH_DELETE(hh, job->api->jobs, job);
	if (TABLE_FIND(job->api->jobs, job->id) == NULL) { /* else that is a later delivery's */
		supervisor_end(job->api, job->id);
	}
	api_share_add(job->share, API_IN_FLIGHT, -1);
	free(job->wanted);
	free(job);
}

uint64_t api_json_hold(const struct api_job *job, struct json *j)
{
	const struct api *a = job->api;
	uint64_t lease_ms, left_ms;

	json_seconds(j, "ttl", job->lease.ttl_ms);
	lease_ms = api_json_lease(a, j, api_until_expiry(a, job->lease.bearer, job->lease.ttl_ms),
		job->lease.notice ? api_stops_in_ms(a) : UINT64_MAX);
	if (core_pop_time_left(a->o.core, job->pop, &left_ms)) {
		json_seconds(j, "time_left", left_ms);
	}
	json_bool(j, "survives_kill", a->o.survives_kill);
	return lease_ms;
}

/* The client has neither acked nor nacked the message in time. */
static void on_ttl_over(struct due *d)
{
	struct api_job *job = CONTAINER_OF(d, struct api_job, due);

	job->api->o.begin(job->api->o.ctx);
	if (job->lease.tentative) {
		core_pop_return(job->api->o.core, job->pop);
	} else {
		core_pop_blame(job->pop, "has not renewed its lease in time");
		core_pop_fail(job->api->o.core, job->pop, 0);
	}
	job_free(job);
}

struct api_job *api_job_begin(struct api *a, struct core_pop *pop, uint64_t queue,
	const struct core_message *m, const struct core_pop_lease *lease)
{
	struct api_job *job = xcalloc(1, sizeof *job);

	job->api = a;
	job->queue = queue;
	job->id = m->public_id;
	job->pop = pop;
	job->lease = *lease;
	job->share = api_share_of(a, (struct api_user){lease->uid, .bearer = lease->bearer});
	api_share_add(job->share, API_IN_FLIGHT, 1);
	HASH_ADD(hh, a->jobs, id, sizeof job->id, job);
	core_pop_set_lease(a->o.core, pop, lease);
	due_set(&a->dues, &job->due, lease->ttl_ms, on_ttl_over);
	return job;
}

static void on_attend(struct due *d);

static void expect_worker(struct api_job *job)
{
	for (size_t i = 0; i < job->n_wanted; i++) {
		core_queue_expect_worker(job->api->o.core, job->wanted[i]);
	}
	if (job->n_wanted > 1) { /* only the owner of the job's queue sees the worker */
		due_set(&job->api->dues, &job->attend, CORE_EXPECT_WORKER_MS, on_attend);
	}
}

static void on_attend(struct due *d)
{
	struct api_job *job = CONTAINER_OF(d, struct api_job, attend);

	job->api->o.begin(job->api->o.ctx);
	expect_worker(job);
}

void api_job_set_wanted(struct api_job *job, const uint64_t *queues, size_t n)
{
	job->wanted = xmemdup(queues, n * sizeof *queues);
	job->n_wanted = n;
	expect_worker(job);
}

void api_jobs_drop_removed(struct api *a, const struct api_share *of)
{
	struct api_job *job, *next;
	struct core_message m;

	HASH_ITER (hh, a->jobs, job, next) {
		if (job->share == of && (!core_pop_message(a->o.core, job->pop, &m) || m.over)) {
			core_pop_return(a->o.core, job->pop);
			job_free(job);
		}
	}
}

size_t api_n_unconfirmed(const struct api *a, uint64_t queue)
{
	size_t n = 0;

	for (const struct api_job *job = a->jobs; job != NULL && job->inherited;
		job = job->hh.next) {
		n += job->queue == queue && job->lease.tentative;
	}
	return n;
}

bool api_queue_may(
	struct api *a, struct http_request *r, const struct core_queue_info *info, uint32_t right)
{
	const struct api_owner owner = {info->attr.uid, info->attr.gid};

	return api_may(a, r, owner, info->attr.mode, right) ||
	       api_forbid(r, "the mode of this queue does not let you do that");
}

bool api_queue_is_dead(struct core_name queue)
{
	static const size_t len = sizeof CORE_QUEUE_DEAD - 1;
	const char *name = queue.bytes;

	return queue.len > len && memcmp(name + queue.len - len, CORE_QUEUE_DEAD, len) == 0;
}

/* --- ack, nack, bury, renew ------------------------------------------------------------ */

bool api_message_ids(
	struct http_request *r, const struct fields *f, uint64_t **ret_ids, size_t *ret_n)
{
	const struct field *id = fields_get(f, "id");
	const struct field *ids = fields_get(f, "ids");
	const size_t n = ids != NULL ? ids->len : 1;
	static const struct quantity range = RANGE_ID;
	bool good = (ids != NULL) != (id != NULL);
	CLEANUP(freep) uint64_t *numbers = xcalloc(n, sizeof *numbers);
	const cJSON *element = ids != NULL ? ids->list : NULL;

	for (size_t i = 0; good && i < n; i++) {
		const struct field one = element != NULL ? field_of(element) : *id;

		good = field_quantity(&one, &range, 0, &numbers[i], NULL);
		element = element != NULL ? element->next : NULL;
	}
	if (!good) {
		return api_bad_field(r,
			"either 'id' must be the id of a message, or 'ids' a list of 1 to 4096 "
			"ids");
	}
	*ret_ids = TAKE(numbers);
	*ret_n = n;
	return true;
}

uint64_t api_queue_name_hash(struct core_name name)
{
	return XXH3_64bits(name.bytes, name.len);
}

/* A renamed queue is also known by the name that it had when the message was taken. */
static bool is_of_queue(const struct api_job *job, struct core_name name)
{
	struct core_queue_info info;

	return job->lease.queue_name_hash == api_queue_name_hash(name) ||
	       (core_queue_find(job->api->o.core, name, &info) && info.queue == job->queue);
}

struct found_job {
	struct api_job *job; /* NULL: no client has the message */
	struct core_message message;
	bool removed; /* without a job: the message has left its queue while a client had it */
};

/* Find a message that a client has, of the queue with this name. */
static struct found_job job_of(struct api *a, struct core_name name, uint64_t id)
{
	struct found_job f = {.removed = false};

	f.job = TABLE_FIND(a->jobs, id);
	while (f.job != NULL &&
		(!core_pop_message(a->o.core, f.job->pop, &f.message) || f.message.over)) {
		f.removed = core_pop_is_removed(a->o.core, f.job->pop);
		core_pop_return(a->o.core, f.job->pop); /* it was lost, or took too long */
		job_free(f.job);
		f.job = TABLE_FIND(a->jobs, id); /* there may be a later one */
	}
	if (f.job != NULL) {
		f.removed = false;
		f.job = is_of_queue(f.job, name) ? f.job : NULL;
	}
	return f;
}

static void refuse_not_held(struct http_request *r, bool removed)
{
	struct json j = api_begin();

	json_string(&j, "error", "not_held");
	json_string(&j, "message",
		removed ? "the message was removed from its queue"
			: "the message is not in flight on this node: its lease may have ended");
	if (removed) {
		json_bool(&j, "removed", true);
	}
	api_answer_with(r, MHD_HTTP_CONFLICT, &j);
}

static bool is_callers(struct api *a, const struct http_request *r, const struct api_job *job)
{
	return api_acts_for(a, api_user(a, r),
		(struct api_user){job->lease.uid, .anonymous = job->lease.anonymous,
			.bearer = job->lease.bearer});
}

/* Find the message in flight that the request names; NULL: the request was refused. With
 * "deliveries", a late request cannot affect the next delivery of the same message. */
static struct api_job *find_job(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct field *id = fields_get(f, "id");
	const struct field *deliveries = fields_get(f, "deliveries");
	struct core_name name;
	struct found_job found;

	if (!api_queue_name(r, f, &name)) {
		return NULL;
	}
	if (id == NULL) {
		api_bad_field(r, "'id' must be the id of a message");
		return NULL;
	}
	found = job_of(a, name, id->value);
	if (found.job == NULL ||
		(deliveries != NULL && deliveries->value != found.message.deliveries)) {
		refuse_not_held(r, found.removed);
		return NULL;
	}
	if (!is_callers(a, r, found.job)) {
		api_forbid(r, "a client of another user or token has this message in flight");
		return NULL;
	}
	return found.job;
}

/* Acknowledge the messages that the client has, and name the others. */
static void ack_list(struct api *a, struct http_request *r, const struct fields *f)
{
	CLEANUP(freep) uint64_t *ids = NULL;
	struct core_name name;
	size_t n, acked = 0;
	struct json j;

	if (!api_queue_name(r, f, &name) || !api_message_ids(r, f, &ids, &n)) {
		return;
	}
	j = api_begin();
	json_open(&j, "not_held", '[');
	for (size_t i = 0; i < n; i++) {
		struct api_job *job = job_of(a, name, ids[i]).job;

		if (job == NULL || !is_callers(a, r, job)) {
			api_json_id(&j, NULL, ids[i]);
			continue;
		}
		core_pop_ack(a->o.core, job->pop);
		job_free(job);
		acked++;
	}
	json_close(&j, ']');
	json_bool(&j, "acked", acked == n);
	api_answer(r, &j);
}

void api_queue_ack(struct api *a, struct http_request *r, const struct fields *f)
{
	struct api_job *job;

	if (fields_get(f, "ids") != NULL) {
		ack_list(a, r, f);
		return;
	}
	job = find_job(a, r, f);
	if (job != NULL) {
		core_pop_ack(a->o.core, job->pop);
		job_free(job);
		api_answer_flag(r, "acked", true);
	}
}

static void set_reason(const struct api_job *job, const struct fields *f)
{
	const struct field *reason = fields_get(f, "reason"), *output = fields_get(f, "output");

	if (output != NULL) {
		const char *tail = utf8_tail(output->text, output->len, CORE_OUTPUT_MAX);

		core_pop_set_output(job->pop, (struct core_bytes){tail, strlen(tail)});
	}
	if (reason != NULL && reason->len > 0) {
		core_pop_set_reason(job->pop, (struct core_bytes){reason->text, reason->len});
	} else {
		core_pop_blame(job->pop, "has reported a failure without a reason");
	}
}

/* The choices of the field "spare", in their order. */
enum spare {
	SPARE_NEVER,
	SPARE_AUTO,
	SPARE_ALWAYS
};

void api_queue_nack(struct api *a, struct http_request *r, const struct fields *f)
{
	const uint64_t delay_ms = fields_value(f, "delay"), spare = fields_value(f, "spare");
	const bool failed = fields_value(f, "failed");
	struct api_job *job;
	struct json j;

	if (!failed && delay_ms > 0) {
		api_bad_field(r,
			"'delay' applies only to a failure: leave out either 'delay' or 'failed'");
		return;
	}
	job = find_job(a, r, f);
	if (job == NULL) {
		return;
	}
	j = api_begin();
	json_bool(&j, "nacked", true);
	if (failed && spare != SPARE_NEVER) {
		core_pop_avoid_machine(a->o.core, job->pop);
		json_bool(&j, "spared",
			spare == SPARE_ALWAYS && core_pop_send_to_end(a->o.core, job->pop));
	}
	if (failed) {
		set_reason(job, f);
		core_pop_fail(a->o.core, job->pop, delay_ms);
	} else {
		core_pop_return(a->o.core, job->pop);
	}
	job_free(job);
	api_answer(r, &j);
}

void api_queue_bury(struct api *a, struct http_request *r, const struct fields *f)
{
	struct api_job *job = find_job(a, r, f);

	if (job == NULL) {
		return;
	}
	set_reason(job, f);
	core_pop_bury(a->o.core, job->pop);
	job_free(job);
	api_answer_flag(r, "buried", true);
}

/* The client is still working on the message: extend its ttl. */
void api_queue_renew(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct core_worker worker = api_worker(a, r, f);
	uint64_t ttl_ms = fields_value(f, "ttl"), bearer = api_user(a, r).bearer;
	struct api_job *job = find_job(a, r, f);
	uint64_t lease_ms, left_ms;
	struct json j;

	if (job == NULL) {
		return;
	}
	if (fields_get(f, "worker") != NULL) { /* the former process may have had the pop */
		core_pop_set_worker(job->pop, &worker);
	}
	bearer = bearer != 0 && job->lease.bearer != 0 ? bearer : job->lease.bearer;
	ttl_ms = api_cap_ttl(a, bearer, ttl_ms != 0 ? ttl_ms : job->lease.ttl_ms);
	if (job->lease.tentative || ttl_ms != job->lease.ttl_ms || bearer != job->lease.bearer) {
		job->lease.tentative = false;
		job->lease.ttl_ms = ttl_ms;
		job->lease.bearer = bearer;
		core_pop_set_lease(a->o.core, job->pop, &job->lease);
	}
	due_set(&a->dues, &job->due, job->lease.ttl_ms, on_ttl_over);
	expect_worker(job);
	j = api_begin();
	lease_ms = api_json_hold(job, &j);
	if (job->lease.notice) {
		const bool has_timeout = core_pop_time_left(a->o.core, job->pop, &left_ms);

		supervisor_renewed(a, r, job->id, lease_ms, has_timeout ? left_ms : UINT64_MAX);
	}
	api_answer(r, &j);
}

/* --- open and close -------------------------------------------------------------------- */

/* core_leased_pop_fn. The ttl of the message begins again. */
static void take_over(
	void *arg, struct core_pop *pop, uint64_t queue, const struct core_pop_lease *lease)
{
	struct api *a = arg;
	struct core_message m;

	if (core_pop_message(a->o.core, pop, &m)) {
		api_job_begin(a, pop, queue, &m, lease)->inherited = true;
	} else { /* its delivery was lost */
		core_pop_return(a->o.core, pop);
	}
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

/* The messages have not failed, so their deliveries do not count. */
void api_queues_review(struct api *a)
{
	struct api_job *job, *next;
	struct core_queue_info info;

	HASH_ITER (hh, a->jobs, job, next) {
		if (core_queue_info(a->o.core, job->queue, &info) &&
			!api_lease_is_allowed(
				a, job->lease.bearer, VERB_TAKE, FOLDER_QUEUES, info.name)) {
			core_pop_return(a->o.core, job->pop);
			job_free(job);
		}
	}
}

void api_queues_close(struct api *a)
{
	struct api_job *job, *next;

	/* The ports are closed, so no requests are waiting. */
	HASH_ITER (hh, a->jobs, job, next) {
		job_free(job);
	}
}
