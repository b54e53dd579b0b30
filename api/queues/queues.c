/*
 * queues.c - messages that HTTP clients have taken from queues.
 *
 * A popped message stays in the client's hand until the client acks or nacks it. If the client
 * sends nothing for `ttl` seconds, the delivery has failed, as if the client had died.
 *
 * The request that waits for it is in pop.c, and those that renew or end it are in receipts.c.
 */
#include <microhttpd.h>
#include <uthash.h>
#include <xxhash.h>

#include "api/internal.h"
#include "api/supervisors.h"

#define MARKS_MAX 4 /* a client may repeat its request at other nodes; arbitrary */

/* A message in a client's hand. */
struct api_job {
	struct api *api; /* borrowed */
	uint64_t queue;
	uint64_t id;          /* public id of the message */
	struct core_pop *pop; /* borrowed from the core */
	struct core_pop_lease lease;
	struct api_share *share;   /* borrowed */
	uint64_t marks[MARKS_MAX]; /* of the latest receipts that have located it */
	bool inherited;            /* from the predecessor; such jobs are the first of api->jobs */
	struct due due;            /* end of the ttl */
	struct due attend;         /* with several queues: their owners hear of the worker again */
	UT_hash_handle hh;         /* api->jobs, by id */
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
	free(job);
}

struct core_promise api_job_promise(const struct api_job *job)
{
	const struct api *a = job->api;
	const uint64_t ttl_ms = api_until_expiry(a, job->lease.bearer, job->lease.ttl_ms);
	const uint64_t notice_ms = job->lease.notice ? api_stops_in_ms(a) : UINT64_MAX;
	struct core_promise p = {.ttl_ms = job->lease.ttl_ms,
		.lease_ms = MIN(MIN(ttl_ms, notice_ms), api_health(a).lease_ms),
		.revoked = notice_ms != UINT64_MAX,
		.survives_kill = a->o.survives_kill};

	p.has_timeout = core_pop_time_left(a->o.core, job->pop, &p.time_left_ms);
	return p;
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

static void on_attend(struct due *d);

static void expect_worker(struct api_job *job)
{
	core_queues_expect_worker(job->api->o.core, &job->lease.wanted, core_pop_machine(job->pop));
	if (job->lease.wanted.n > 1) { /* only the owner of the job's queue sees the worker */
		due_set(&job->api->dues, &job->attend, CORE_EXPECT_WORKER_MS, on_attend);
	}
}

static void on_attend(struct due *d)
{
	struct api_job *job = CONTAINER_OF(d, struct api_job, attend);

	job->api->o.begin(job->api->o.ctx);
	expect_worker(job);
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
	expect_worker(job);
	return job;
}

/* Forget the caller's messages that were removed from their queues, or have timed out. */
static void drop_removed(struct api *a, const struct api_share *of)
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

/* --- ack, nack, bury, renew ------------------------------------------------------------ */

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

static bool is_callers(const struct api_job *job, const struct core_receipt *receipt)
{
	if (receipt->bearer != 0) {
		return api_acts_for(job->api, (struct api_user){.bearer = receipt->bearer},
			(struct api_user){.bearer = job->lease.bearer});
	}
	/* The caller's node has decided on its privilege. The uid of a token is the daemon's. */
	return receipt->uid == 0 ||
	       ((job->lease.bearer == 0 || job->lease.bearer == BEARER_UNKNOWN) &&
		       receipt->uid == job->lease.uid &&
		       receipt->anonymous == job->lease.anonymous);
}

static bool has_mark(const struct api_job *job, uint64_t mark)
{
	size_t i = 0;

	while (i < MARKS_MAX && job->marks[i] != mark) {
		i++;
	}
	return i < MARKS_MAX;
}

/* The number of deliveries repeats after a requeue or an uncounted return, but a tag does not. */
static bool is_meant(const struct found_job *f, const struct core_receipt *receipt)
{
	const uint64_t tag = f->job->lease.pop_tag;

	return (receipt->deliveries == 0 || receipt->deliveries == f->message.deliveries) &&
	       (receipt->pop_tag == 0 || tag == 0 || receipt->pop_tag == tag) &&
	       (receipt->mark == 0 || receipt->verb == CORE_RECEIPT_LOCATE ||
		       has_mark(f->job, receipt->mark));
}

/* The client is still working on the message: extend its ttl. */
static void renew(struct api_job *job, const struct core_receipt *receipt)
{
	struct api *a = job->api;
	const uint64_t bearer = receipt->bearer != 0 && job->lease.bearer != 0 ? receipt->bearer
									       : job->lease.bearer;
	const uint64_t ttl_ms =
		api_cap_ttl(a, bearer, receipt->ttl_ms != 0 ? receipt->ttl_ms : job->lease.ttl_ms);

	if (receipt->worker.name[0] != '\0') { /* the former process may have had the pop */
		struct core_worker worker = receipt->worker;

		worker.machine = core_pop_machine(job->pop);
		core_pop_set_worker(job->pop, &worker);
	}
	if (job->lease.tentative || ttl_ms != job->lease.ttl_ms || bearer != job->lease.bearer) {
		job->lease.tentative = false;
		job->lease.ttl_ms = ttl_ms;
		job->lease.bearer = bearer;
		core_pop_set_lease(a->o.core, job->pop, &job->lease);
	}
	due_set(&a->dues, &job->due, job->lease.ttl_ms, on_ttl_over);
	expect_worker(job);
}

/* Returns whether the message goes to the end of its queue. */
static bool fail(const struct api_job *job, const struct core_receipt *receipt)
{
	struct core *core = job->api->o.core;
	const bool spared = receipt->to_end && core_pop_send_to_end(core, job->pop);

	if (receipt->avoid) {
		core_pop_avoid_machine(core, job->pop);
	}
	if (receipt->output.len > 0) {
		core_pop_set_output(job->pop, receipt->output);
	}
	if (receipt->reason.len > 0) {
		core_pop_set_reason(job->pop, receipt->reason);
	} else {
		core_pop_blame(job->pop, CORE_NO_REASON);
	}
	if (receipt->verb == CORE_RECEIPT_BURY) {
		core_pop_bury(core, job->pop);
	} else {
		core_pop_fail(core, job->pop, receipt->delay_ms);
	}
	return spared;
}

static void carry_out(
	struct api_job *job, const struct core_receipt *receipt, struct core_receipt_result *result)
{
	switch (receipt->verb) {
	case CORE_RECEIPT_RENEW:
		renew(job, receipt);
		result->promise = api_job_promise(job);
		return;
	case CORE_RECEIPT_LOCATE:
		memmove(job->marks + 1, job->marks, sizeof job->marks - sizeof *job->marks);
		job->marks[0] = receipt->mark;
		return;
	case CORE_RECEIPT_ACK:
		core_pop_ack_with(job->api->o.core, job->pop, &receipt->result);
		break;
	case CORE_RECEIPT_FAIL:
	case CORE_RECEIPT_BURY:
		result->spared = fail(job, receipt);
		break;
	case CORE_RECEIPT_RETURN:
		core_queue_note_return(job->api->o.core, job->queue, job->id, receipt->reason);
		if (receipt->delay_ms != 0) {
			core_pop_put_off(job->api->o.core, job->pop, receipt->delay_ms);
		} else {
			core_pop_return(job->api->o.core, job->pop);
		}
		break;
	}
	job_free(job);
}

void api_jobs_receipt(
	void *api, const struct core_receipt *receipt, struct core_receipt_result *result)
{
	for (size_t i = 0; i < receipt->n; i++) {
		const struct found_job f = job_of(api, receipt->queue, receipt->ids[i]);

		if (f.job == NULL || !is_meant(&f, receipt)) {
			result->removed |= f.removed;
		} else if (!is_callers(f.job, receipt)) {
			result->forbidden = true;
		} else {
			core_receipt_set_found(result, i);
			carry_out(f.job, receipt, result);
		}
	}
}

void api_job_supervise(
	struct api *a, const struct http_request *r, uint64_t id, const struct core_promise *p)
{
	const struct api_job *job = TABLE_FIND(a->jobs, id);

	if (job->lease.notice) {
		supervisor_renewed(
			a, r, id, p->lease_ms, p->has_timeout ? p->time_left_ms : UINT64_MAX);
	}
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
	core_receipts_listen(a->o.core, api_jobs_receipt, a);
	a->trim_share = drop_removed;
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

	core_receipts_listen(a->o.core, NULL, NULL);
	/* The ports are closed, so no requests are waiting. */
	HASH_ITER (hh, a->jobs, job, next) {
		job_free(job);
	}
}
