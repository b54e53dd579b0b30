/*
 * pop.c - requests of HTTP clients for messages.
 *
 * Happy path: find the queues, if need be after catching up with the log; get a message from the
 * first that has one (choice.c); for a batch, get further ones of that queue; answer. The client
 * then has the messages (queues.c). Failures: after a timeout, a refusal or the client's leaving,
 * messages go back uncounted. A wait follows the names: it leaves a queue that is renamed.
 * While the caller's share has no room, the request waits for that (shares.c).
 *
 * With "lease_id", the request first makes or renews that lease, keeps renewing it while it waits,
 * and answers when the log has given the messages to the lease. It fails if the lease ends.
 */
#include <microhttpd.h>
#include <utlist.h>
#include <xxhash.h>

#include "api/leases/leases.h"
#include "api/queues/choice.h"
#include "api/internal.h"
#include "daemon/server/start.h"

#define BATCH_BYTES_MAX (1u << 20) /* of the messages behind the first one */
#define NAMES_MS 500u /* until a wait follows a name that may mean another queue; arbitrary */
/* Between the renewals of a wait, as another request may shorten the ttl. Arbitrary. */
#define RENEW_MAX_MS 2000u

struct retries {
	uint64_t retrying, retried; /* as in core_queue_info */
	uint64_t unconfirmed;       /* api_n_unconfirmed() */
};

struct leased_pop {
	struct pop_request *of; /* borrowed */
	struct core_lease_ref ref;
	struct core_lease lease; /* zeros until the first renewal */
	uint64_t renewed_ms;     /* uv_now() */
	/* At most one of these is under way. */
	struct due renewal;
	struct core_lease_op *op;
	struct core_taking *taking;
	struct json answer; /* owned; while `taking` is */
};

struct pop_request {
	struct api *api;                           /* borrowed */
	struct http_request *request;              /* borrowed */
	struct core_name names[CHOICE_QUEUES_MAX]; /* borrowed from the request */
	size_t n_names;
	bool tells_queue;   /* the request has a list of names */
	bool tells_delayed; /* an answer without a message counts the retries that are to come */
	bool attends;       /* the client takes nothing, and only says that it is still a worker */
	bool may_pause;     /* the request has "pause" */
	uint64_t pause_ms;
	bool base64;
	uint64_t count; /* of a batch; 0: one message, without a list */
	struct core_pop_lease lease;
	uint64_t end_ms; /* uv_now() at which the wait ends */
	bool caught_up;
	struct choice_request wanted;
	struct core_withheld withheld;
	struct retries before; /* of these queues, when they were found */
	struct due due;
	struct core_watch watches[CHOICE_QUEUES_MAX]; /* of the names; only while `due` is set */
	struct api_share *share;                      /* borrowed: the request keeps it alive */
	struct api_share_wait for_room;
	size_t readers, batched; /* counted in the share */
	/* At most one of these is under way. */
	struct core_queue_op *op;
	struct choice *choice;
	struct core_batch *batch;
	struct pace_job answering;
	struct core_pop *pop;      /* owned: the first message, once it has come */
	uint64_t queue;            /* of that message */
	struct leased_pop *leased; /* owned; NULL: the request has no "lease_id" */
};

static void clear_due(struct pop_request *p)
{
	due_clear(&p->api->dues, &p->due);
	for (size_t i = 0; i < p->n_names; i++) {
		core_watch_end(&p->watches[i]);
	}
}

static void stop_asking(struct pop_request *p)
{
	clear_due(p);
	api_share_add(p->share, API_READERS, -(int64_t)p->readers);
	p->share->batched -= p->batched;
	p->readers = p->batched = 0;
	if (p->for_room.prev != NULL) {
		DL_DELETE(p->share->waits, &p->for_room);
		p->for_room.prev = NULL;
	}
	if (p->op != NULL) {
		core_queue_forget(p->api->o.core, TAKE(p->op));
	}
	if (p->choice != NULL) {
		choice_cancel(TAKE(p->choice));
	}
	if (p->batch != NULL) {
		core_batch_cancel(TAKE(p->batch));
	}
	pace_cancel(&p->api->handlers, &p->answering);
}

static void stop_renewing(struct leased_pop *l)
{
	struct api *a = l->of->api;

	due_clear(&a->dues, &l->renewal);
	if (l->op != NULL) {
		core_lease_forget(a->o.core, TAKE(l->op));
	}
}

static void leased_free(struct leased_pop *l)
{
	if (l == NULL) {
		return;
	}
	stop_renewing(l);
	if (l->taking != NULL) {
		core_taking_forget(l->taking);
	}
	wire_buf_fini(&l->answer.text);
	free(l);
}

static void request_free(struct pop_request *p)
{
	if (p->pop != NULL) {
		core_pop_return(p->api->o.core, p->pop);
	}
	stop_asking(p);
	leased_free(p->leased);
	free(p);
}

static void refuse(struct pop_request *p, enum status st)
{
	api_refuse_status(p->request, st);
	request_free(p);
}

static size_t room_in_flight(const struct pop_request *p)
{
	return (size_t)share_room(api_share_use(p->share, API_IN_FLIGHT));
}

/* --- answers --------------------------------------------------------------------------- */

/* Add up the retries of the queues that are not paused. */
static struct retries count_retries(const struct pop_request *p)
{
	struct retries sum = {0};
	struct core_queue_info info;

	for (size_t i = 0; i < p->wanted.from.n; i++) {
		if (core_queue_info(p->api->o.core, p->wanted.from.queues[i], &info) &&
			!info.attr.paused) {
			sum.retrying += info.retrying;
			sum.retried += info.retried;
			sum.unconfirmed += api_n_unconfirmed(p->api, info.queue);
		}
	}
	return sum;
}

static bool has_new_jobs(const struct pop_request *p)
{
	struct core_queue_info info;

	for (size_t i = 0; i < p->wanted.from.n; i++) {
		if (core_queue_info(p->api->o.core, p->wanted.from.queues[i], &info) &&
			info.has_new_jobs) {
			return true;
		}
	}
	return false;
}

static void answer_none(struct pop_request *p)
{
	const struct retries now = count_retries(p);
	struct json j = api_begin();

	if (p->count > 0 || p->attends) {
		json_open(&j, "messages", '[');
		json_close(&j, ']');
	} else {
		json_null(&j, "message");
	}
	if (p->tells_delayed) { /* a delay may have ended just after the owner has answered */
		json_u64(&j, "delayed",
			now.retrying + now.retried - MIN(p->before.retried, now.retried) +
				p->before.unconfirmed +
				(p->withheld.for_rate || p->withheld.for_machine));
	}
	if (p->attends && p->pause_ms > 0 && has_new_jobs(p)) {
		json_bool(&j, "new_jobs", true);
	}
	if (p->withheld.for_rate) {
		json_bool(&j, "rate_limited", true);
	}
	if (p->withheld.due_in_ms != 0) {
		json_seconds(&j, "due_in", p->withheld.due_in_ms);
	}
	api_answer(p->request, &j);
	request_free(p);
}

static void write_message(const struct pop_request *p, const struct core_message *m, struct json *j)
{
	if (p->count > 0) {
		json_open(j, NULL, '{');
	}
	api_json_message(j, "message", m->data, m->len, p->base64);
	api_json_id(j, "id", m->public_id);
	json_u64(j, "deliveries", m->deliveries);
	if (p->count > 0) {
		json_close(j, '}');
	}
}

static void write_queue(
	const struct pop_request *p, const struct core_queue_info *info, struct json *j)
{
	if (p->tells_queue) {
		json_bytes(j, "queue_name", info->name.bytes, info->name.len);
	}
	if (info->attr.keep_results_ms != 0) {
		json_bool(j, "keep_results", true);
	}
	if (p->may_pause && info->unexplained > 0) {
		json_u64(j, "unexplained", info->unexplained);
	}
}

/* Give the first of the request's messages to the client. NULL: its delivery was lost. */
static struct api_job *hand_over(struct pop_request *p, struct json *j)
{
	struct core_pop *pop = p->pop;
	struct core_message m;

	p->pop = core_pop_split(pop);
	if (!core_pop_message(p->api->o.core, pop, &m)) {
		core_pop_return(p->api->o.core, pop);
		return NULL;
	}
	write_message(p, &m, j);
	return api_job_begin(p->api, pop, p->queue, &m, &p->lease);
}

/* The first message is still there. Those for which there is no room stay in `p->pop`. */
static void answer_messages(struct pop_request *p, size_t room)
{
	struct json j = api_begin();
	struct core_queue_info info = {.queue = 0};
	struct api_job *first;
	struct core_promise promise;

	(void)core_queue_info(p->api->o.core, p->queue, &info); /* it has the first message */
	p->lease.wanted = p->wanted.from;
	p->lease.queue_name_hash = api_queue_name_hash(info.name);
	(void)start_draw(&p->lease.pop_tag, sizeof p->lease.pop_tag); /* or else it stays 0 */
	if (p->count > 0) {
		json_open(&j, "messages", '[');
	}
	first = hand_over(p, &j);
	while (p->pop != NULL && --room > 0) {
		(void)hand_over(p, &j);
	}
	if (p->count > 0) {
		json_close(&j, ']');
	}
	write_queue(p, &info, &j);
	api_json_id(&j, "pop_tag", p->lease.pop_tag);
	if (!p->api->o.is_client) {
		json_u64(&j, "held_at", api_health(p->api).node);
	}
	promise = api_job_promise(first);
	api_json_promise(&j, &promise);
	api_answer(p->request, &j);
}

static void ask(struct pop_request *p);

/* --- under a lease of the cluster ------------------------------------------------------ */

static core_lease_fn on_renewed;
static void renew_lease(struct pop_request *p, core_lease_fn *done);

/* A message was purged or its delivery has ended, or else the lease has: the renewal tells. */
static void ask_again(struct pop_request *p)
{
	wire_buf_fini(&p->leased->answer.text);
	stop_asking(p);
	renew_lease(p, on_renewed);
}

/* core_taking_fn */
static void on_taken(void *arg, enum status st)
{
	struct pop_request *p = arg;
	struct leased_pop *l = p->leased;

	l->taking = NULL;
	if (st == ST_OK) {
		core_queues_expect_worker(
			p->api->o.core, &p->wanted.from, p->wanted.worker.machine);
		api_answer(p->request, &l->answer);
		request_free(p);
	} else if (st == ST_DENIED) {
		ask_again(p);
	} else {
		refuse(p, st);
	}
}

static void on_taking_late(struct due *d)
{
	struct pop_request *p = CONTAINER_OF(d, struct pop_request, due);

	p->api->o.begin(p->api->o.ctx);
	refuse(p, ST_TIMEOUT);
}

/* Returns false if a delivery was lost meanwhile. */
static bool write_messages(const struct pop_request *p, struct json *j)
{
	struct core_message m;

	if (p->count > 0) {
		json_open(j, "messages", '[');
	}
	for (const struct core_pop *pop = p->pop; pop != NULL; pop = core_pop_joined(pop)) {
		if (!core_pop_message(p->api->o.core, pop, &m)) {
			return false;
		}
		write_message(p, &m, j);
	}
	if (p->count > 0) {
		json_close(j, ']');
	}
	return true;
}

/* The pops end with the command, so the answer is written first. */
static void give_to_lease(struct pop_request *p)
{
	struct api *a = p->api;
	struct leased_pop *l = p->leased;
	struct core_promise promise = {.survives_kill = true};
	struct core_queue_info info;

	stop_renewing(l);
	l->answer = api_begin();
	if (!write_messages(p, &l->answer) || !core_queue_info(a->o.core, p->queue, &info)) {
		core_pop_return(a->o.core, TAKE(p->pop));
		ask_again(p);
		return;
	}
	write_queue(p, &info, &l->answer);
	json_string(&l->answer, "lease_id", l->ref.id);
	api_promise_of_lease(a, &l->lease, &promise);
	promise.has_timeout = core_pop_time_left(a->o.core, p->pop, &promise.time_left_ms);
	api_json_promise(&l->answer, &promise);
	due_set(&a->dues, &p->due, a->o.timeo_ms, on_taking_late);
	l->taking = core_pop_to_lease(a->o.core, TAKE(p->pop),
		&(struct core_lease_take){l->lease.serial, p->lease.tentative ? l->lease.ttl_ms : 0,
			info.name, p->wanted.from},
		on_taken, p);
}

static void on_renewal_due(struct due *d);

/* Refuses and frees the request if it returns false. */
static bool note_renewal(struct pop_request *p, enum status st, const struct core_lease *lease)
{
	struct leased_pop *l = p->leased;

	l->op = NULL;
	if (st == ST_OK && l->lease.serial != 0 && l->lease.serial != lease->serial) {
		st = ST_NOT_FOUND; /* a new lease has its id */
	}
	if (st != ST_OK) {
		api_refuse_lease(p->request, st);
		request_free(p);
		return false;
	}
	l->lease = *lease;
	l->ref.ttl_ms = 0; /* later renewals must not undo a later request's ttl */
	l->renewed_ms = uv_now(p->api->dues.loop);
	due_set(&p->api->dues, &l->renewal, MIN(lease->ttl_ms / 3, RENEW_MAX_MS), on_renewal_due);
	return true;
}

/* core_lease_fn */
static void on_renewed_while_waiting(void *arg, enum status st, const struct core_lease *lease,
	const struct core_lease_lock *lock)
{
	(void)note_renewal(arg, st, lease);
}

static void on_renewal_due(struct due *d)
{
	struct pop_request *p = CONTAINER_OF(d, struct leased_pop, renewal)->of;

	p->api->o.begin(p->api->o.ctx);
	renew_lease(p, on_renewed_while_waiting);
}

/* core_lease_fn */
static void on_renewed(void *arg, enum status st, const struct core_lease *lease,
	const struct core_lease_lock *lock)
{
	struct pop_request *p = arg;

	if (!note_renewal(p, st, lease)) {
		return;
	}
	p->caught_up = true;
	if (p->pop != NULL) {
		give_to_lease(p);
	} else {
		ask(p);
	}
}

static void renew_lease(struct pop_request *p, core_lease_fn *done)
{
	struct leased_pop *l = p->leased;

	stop_renewing(l);
	l->op = core_lease_renew(p->api->o.core, &l->ref, l->lease.serial == 0, done, p);
}

static void lease_messages(struct pop_request *p)
{
	const struct leased_pop *l = p->leased;

	if (uv_now(p->api->dues.loop) - l->renewed_ms > l->lease.ttl_ms / 8) {
		renew_lease(p, on_renewed);
	} else {
		give_to_lease(p);
	}
}

/* --- messages come --------------------------------------------------------------------- */

/* Do the names still mean the queues that were asked? */
static bool has_same_queues(const struct pop_request *p)
{
	struct core_queue_info info;
	size_t n = 0;

	for (size_t i = 0; i < p->n_names; i++) {
		if (core_queue_find(p->api->o.core, p->names[i], &info) &&
			(n == p->wanted.from.n || p->wanted.from.queues[n++] != info.queue)) {
			return false;
		}
	}
	return n == p->wanted.from.n;
}

static void use_messages(void *arg)
{
	struct pop_request *p = arg;
	const size_t room = room_in_flight(p); /* other requests may have filled the share since */
	struct core_message m;
	const bool is_there = core_pop_message(p->api->o.core, p->pop, &m);
	const bool is_purged = !is_there && core_pop_is_removed(p->api->o.core, p->pop);

	if (!has_same_queues(p) || room == 0 || is_purged) {
		core_pop_return(p->api->o.core, TAKE(p->pop));
		stop_asking(p);
		ask(p);
		return;
	}
	if (!is_there) { /* its delivery was just lost */
		api_refuse_status(p->request, ST_LOST);
	} else if (api_takes_grant(p->api, p->request, p->lease.notice)) {
		if (p->leased != NULL) {
			lease_messages(p);
			return;
		}
		answer_messages(p, room);
	}
	request_free(p);
}

/* core_batch_fn. Many batches end at once when their queue has run empty. */
static void on_messages(void *arg)
{
	struct pop_request *p = arg;

	p->batch = NULL;
	p->answering = (struct pace_job){.fn = use_messages, .arg = p};
	pace_run(&p->api->handlers, &p->answering, http_charged(p->request));
}

/* choice_fn. The batches of a caller together ask for no more than it may have in flight. */
static void on_chosen(void *arg, enum status st, struct core_pop *pop, uint64_t queue)
{
	struct pop_request *p = arg;
	size_t room;

	p->choice = NULL;
	if (st == ST_BUSY) {
		answer_none(p);
		return;
	}
	if (st != ST_OK) {
		refuse(p, st);
		return;
	}
	clear_due(p);
	p->pop = pop;
	p->queue = queue;
	room = room_in_flight(p) - MIN(p->share->batched, room_in_flight(p));
	if (p->count > 1 && room > 1) {
		p->batched = MIN((size_t)p->count, room) - 1;
		p->share->batched += p->batched;
		p->batch = core_pop_more(
			p->api->o.core, pop, p->batched, BATCH_BYTES_MAX, on_messages, p);
	}
	if (p->batch == NULL) {
		use_messages(p);
	}
}

/* --- waiting --------------------------------------------------------------------------- */

static size_t count_queues(const struct pop_request *p)
{
	struct core_queue_info info;
	size_t n = 0;

	for (size_t i = 0; i < p->n_names; i++) {
		n += core_queue_find(p->api->o.core, p->names[i], &info);
	}
	return n;
}

static void on_due(struct due *d);

static void on_name_changed(void *arg)
{
	struct pop_request *p = arg;

	due_set(&p->api->dues, &p->due, MIN(api_left_ms(p->api, &p->due), NAMES_MS), on_due);
}

static void set_due(struct pop_request *p)
{
	const uint64_t now_ms = uv_now(p->api->dues.loop);
	uint64_t in_ms = p->wanted.wait ? p->end_ms - MIN(now_ms, p->end_ms) : API_UNASKED_WAIT_MS;

	clear_due(p);
	due_set(&p->api->dues, &p->due, in_ms, on_due);
	for (size_t i = 0; i < p->n_names && p->wanted.wait; i++) {
		p->watches[i] = (struct core_watch){.fn = on_name_changed, .arg = p};
		core_queue_watch_name(p->api->o.core, p->names[i], &p->watches[i]);
	}
}

/* A client that does not want to wait must not wait for a majority either. */
static void on_due(struct due *d)
{
	struct pop_request *p = CONTAINER_OF(d, struct pop_request, due);
	const bool over = p->wanted.wait && uv_now(p->api->dues.loop) >= p->end_ms;

	p->api->o.begin(p->api->o.ctx);
	if ((over || !p->wanted.wait) && api_health(p->api).cut_off) {
		refuse(p, ST_TIMEOUT);
	} else if (over) { /* only the owners know that there was no message, and not a lost frame
			    */
		stop_asking(p);
		p->wanted.wait = false;
		ask(p);
	} else if (!has_same_queues(p)) {
		stop_asking(p);
		ask(p);
	} else {
		set_due(p);
	}
}

static void on_client_gone(void *arg)
{
	struct pop_request *p = arg;

	p->api->o.begin(p->api->o.ctx);
	request_free(p);
}

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct pop_request *p = arg;

	p->op = NULL;
	p->caught_up = true;
	if (st != ST_OK && count_queues(p) == 0) {
		refuse(p, st); /* not "there is no such queue" */
	} else {
		ask(p);
	}
}

/* Refuses the request if it returns false. */
static bool find_queues(struct pop_request *p)
{
	struct core_queue_info info;

	p->wanted.from.n = 0;
	for (size_t i = 0; i < p->n_names; i++) {
		if (!core_queue_find(p->api->o.core, p->names[i], &info)) {
			continue;
		}
		if (!api_queue_may(p->api, p->request, &info, 04)) {
			return false;
		}
		p->wanted.from.queues[p->wanted.from.n++] = info.queue;
	}
	if (p->wanted.from.n == 0) {
		api_refuse(p->request, MHD_HTTP_NOT_FOUND, "not_found",
			"there is no queue of that name");
	}
	return p->wanted.from.n > 0;
}

static void on_room(struct api_share_wait *w)
{
	struct pop_request *p = CONTAINER_OF(w, struct pop_request, for_room);

	stop_asking(p);
	ask(p);
}

static void wait_for_room(struct pop_request *p)
{
	if (p->wanted.wait) {
		p->for_room.wake = on_room;
		DL_APPEND(p->share->waits, &p->for_room);
		set_due(p);
		return;
	}
	api_refuse(p->request, MHD_HTTP_INSUFFICIENT_STORAGE, "in_hand",
		"you have too many messages in flight or waits for queues at this node: "
		"acknowledge some messages, or ask another node");
	request_free(p);
}

static void attend(struct pop_request *p)
{
	core_queues_expect_worker(p->api->o.core, &p->wanted.from, p->wanted.worker.machine);
	for (size_t i = 0; i < p->wanted.from.n && p->pause_ms > 0; i++) {
		core_queue_note_pause(
			p->api->o.core, p->wanted.from.queues[i], &p->wanted.worker, p->pause_ms);
	}
	p->before = count_retries(p);
	answer_none(p);
}

static void ask(struct pop_request *p)
{
	/* Another node may have just created a queue. */
	if (!p->caught_up && count_queues(p) < p->n_names) {
		p->op = core_queue_catch_up(p->api->o.core, on_caught_up, p);
		return;
	}
	if (!find_queues(p)) {
		request_free(p);
		return;
	}
	if (p->attends) {
		attend(p);
		return;
	}
	if (room_in_flight(p) == 0 || share_room(api_share_use(p->share, API_READERS)) == 0) {
		wait_for_room(p);
		return;
	}
	p->readers = p->wanted.from.n;
	api_share_add(p->share, API_READERS, (int64_t)p->readers);
	p->before = count_retries(p);
	p->withheld = (struct core_withheld){0};
	p->wanted.withheld = &p->withheld;
	set_due(p);
	p->choice = choice_begin(p->api->o.core, &p->wanted, on_chosen, p);
}

/* --- the request ----------------------------------------------------------------------- */

/* Copy a text, and cut it between two characters if it is too long. */
static void copy_text(const struct field *from, char *to, size_t size)
{
	size_t len;

	if (from == NULL) {
		return;
	}
	len = MIN(from->len, size - 1);
	while (len > 0 && (from->text[len] & 0xc0) == 0x80) {
		len--;
	}
	memcpy(to, from->text, len);
	to[len] = '\0';
}

struct core_worker api_worker(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct field *host = fields_get(f, "worker_host");
	struct core_worker w = {
		.name = "HTTP client", .pid = (uint32_t)fields_value(f, "worker_pid")};
	struct http_peer peer;

	copy_text(fields_get(f, "worker"), w.name, sizeof w.name);
	copy_text(host, w.host, sizeof w.host);
	if (http_peer(r, &peer)) {
		const char *pod =
			a->o.pod_of(&(struct core_task){.pid = peer.pid, .start = peer.seen_ns});

		(void)snprintf(w.pod, sizeof w.pod, "%s", pod != NULL ? pod : "");
		return w;
	}
	if (host == NULL && !http_is_local(r)) {
		http_peer_addr(r, w.host, sizeof w.host);
	}
	w.machine = w.host[0] != '\0' ? XXH3_64bits(w.host, strlen(w.host)) : 0;
	return w;
}

static bool add_name(struct pop_request *p, const struct fields *f)
{
	return api_queue_name(p->request, f, &p->names[p->n_names++]);
}

static bool read_names(struct pop_request *p, const struct fields *f)
{
	const struct field *list = fields_get(f, "queue_names");
	struct fields one = {.n = 1};

	if (list == NULL) {
		return add_name(p, f);
	}
	if (fields_get(f, "queue_name") != NULL) {
		return api_bad_field(
			p->request, "queue_names", "'queue_names' does not go with 'queue_name'");
	}
	p->tells_queue = true;
	for (const cJSON *e = list->list; e != NULL; e = e->next) {
		one.field[0] = field_of(e);
		one.field[0].name = "queue_name";
		if (!add_name(p, &one)) {
			return false;
		}
	}
	return true;
}

void api_queue_pop(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct api_user user = api_user(a, r);
	struct pop_request want = {.api = a,
		.request = r,
		.lease = {.uid = user.uid, .anonymous = user.anonymous, .bearer = user.bearer}};
	struct pop_request *p;
	struct core_lease_ref ref = {.bearer = 0};
	uint64_t timeout_ms;

	if (!read_names(&want, f) || (api_has_lease(f) && !api_queue_lease(a, r, f, &ref))) {
		return;
	}
	want.may_pause = fields_get(f, "pause") != NULL;
	want.pause_ms = fields_value(f, "pause");
	timeout_ms = want.pause_ms == 0 ? api_timeout(r, f) : 0;
	want.count = fields_value(f, "count");
	want.attends = want.count == 0 && fields_get(f, "count") != NULL;
	want.base64 = fields_value(f, "encoding");
	want.tells_delayed = fields_value(f, "delayed");
	want.lease.notice = fields_value(f, "notice");
	want.lease.tentative = fields_value(f, "tentative");
	want.lease.ttl_ms = api_cap_ttl(a, user.bearer, fields_ttl_ms(f));
	want.wanted.worker = api_worker(a, r, f);
	want.wanted.wait = timeout_ms > 0;
	want.wanted.only_new = want.pause_ms > 0;
	want.wanted.for_lease = api_has_lease(f);
	want.wanted.waited_ms = http_waited_ms(r);
	want.share = CONTAINER_OF(http_charged(r), struct api_share, http);
	want.end_ms = uv_now(a->dues.loop) + timeout_ms;
	p = xmemdup(&want, sizeof want);
	http_repeatable(r);
	http_wait(r, on_client_gone, p);
	if (api_has_lease(f) && !p->attends) {
		p->leased = xcalloc(1, sizeof *p->leased);
		p->leased->of = p;
		p->leased->ref = ref;
		renew_lease(p, on_renewed);
	} else {
		ask(p);
	}
}
