/*
 * receipts.c - /queue/ack, nack, bury and renew: reads the request, finds who has its messages in
 * flight, and answers.
 *
 * Happy path: this node has the messages (queues.c), and answers at once. Otherwise the request is
 * passed on to the other nodes, and waits for their answers. With "lease_id", it renews that lease,
 * and waits for the log.
 */
#include <microhttpd.h>

#include "api/internal.h"
#include "api/leases/leases.h"
#include "common/utf8.h"

struct receipt_request {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed, as are the texts of `receipt` */
	struct core_receipt receipt;
	uint64_t *ids; /* owned: those of `receipt` */
	bool is_list;
	struct core_receipt_result result;
	uint64_t lease; /* its serial, once it is renewed */
	struct core_promise of_lease;
	/* Under a lease, a list of large messages goes to the log in parts. */
	size_t n_logged, n_of_part;
	enum status of_parts; /* ST_OK or ST_STALE */
	/* At most one of these is under way. */
	struct core_forward *forward;
	struct core_lease_op *renewal;
	struct core_queue_op *op;
};

static void request_free(struct receipt_request *e)
{
	if (e->forward != NULL) {
		core_forward_forget(e->api->o.core, e->forward);
	}
	if (e->renewal != NULL) {
		core_lease_forget(e->api->o.core, e->renewal);
	}
	if (e->op != NULL) {
		core_queue_forget(e->api->o.core, e->op);
	}
	free(e->ids);
	free(e);
}

/* --- answers --------------------------------------------------------------------------- */

void api_json_promise(struct json *j, const struct core_promise *p)
{
	json_seconds(j, "ttl", p->ttl_ms);
	json_seconds(j, "lease", p->lease_ms);
	if (p->revoked) {
		json_bool(j, "revoked", true);
	}
	if (p->has_timeout) {
		json_seconds(j, "time_left", p->time_left_ms);
	}
	json_bool(j, "survives_kill", p->survives_kill);
}

static const char *why_not_held(const struct receipt_request *e)
{
	if (e->result.removed) {
		return "the message was removed from its queue";
	}
	if (e->result.done) {
		return "the message was acknowledged before";
	}
	return "this delivery is not in flight: its time may be over";
}

static void refuse_not_held(const struct receipt_request *e)
{
	struct json j = api_begin();

	json_string(&j, "error", "not_held");
	json_string(&j, "message", why_not_held(e));
	if (e->result.removed) {
		json_bool(&j, "removed", true);
	}
	if (e->result.done) {
		json_bool(&j, "done", true);
	}
	api_answer_with(e->request, MHD_HTTP_CONFLICT, &j);
}

/* Returns whether all messages were found. */
static bool write_not_held(const struct receipt_request *e, struct json *j)
{
	bool all = true;

	json_open(j, "not_held", '[');
	for (size_t i = 0; i < e->receipt.n; i++) {
		if (!core_receipt_found(&e->result, i)) {
			api_json_id(j, NULL, e->ids[i]);
			all = false;
		}
	}
	json_close(j, ']');
	return all;
}

static void answer_found(const struct receipt_request *e)
{
	struct json j = api_begin();

	switch (e->receipt.verb) {
	case CORE_RECEIPT_RENEW:
		api_json_promise(&j, &e->result.promise);
		break;
	case CORE_RECEIPT_ACK:
		json_bool(&j, "acked", !e->is_list || write_not_held(e, &j));
		break;
	case CORE_RECEIPT_BURY:
		json_bool(&j, "buried", true);
		break;
	case CORE_RECEIPT_FAIL:
	case CORE_RECEIPT_RETURN:
	case CORE_RECEIPT_LOCATE: /* no request has this verb */
		json_bool(&j, "nacked", true);
		if (e->receipt.avoid) {
			json_bool(&j, "spared", e->result.spared);
		}
		break;
	}
	api_answer(e->request, &j);
}

/* core_forward_fn. Frees the request. */
static void finish(void *arg, enum status st)
{
	struct receipt_request *e = arg;

	e->forward = NULL;
	if (st == ST_STALE) {
		api_refuse_write_lost(e->request);
	} else if (st != ST_OK) {
		api_refuse_status(e->request, st);
	} else if (e->is_list || core_receipt_found(&e->result, 0)) {
		answer_found(e);
	} else if (e->result.forbidden) {
		api_forbid(
			e->request, "a client of another user or token has this message in flight");
	} else {
		refuse_not_held(e);
	}
	request_free(e);
}

/* --- finding the messages -------------------------------------------------------------- */

static void on_client_gone(void *arg)
{
	struct receipt_request *e = arg;

	e->api->o.begin(e->api->o.ctx);
	request_free(e);
}

static bool may_be_elsewhere(const struct receipt_request *e)
{
	size_t i = 0;

	while (i < e->receipt.n && core_receipt_found(&e->result, i)) {
		i++;
	}
	return i < e->receipt.n && (e->is_list || !(e->result.forbidden || e->result.removed));
}

/* `node`: the only one that may have the messages; 0: any. */
static void ask_nodes(struct receipt_request *e, uint64_t node)
{
	struct api *a = e->api;

	if (node == 0 || node == api_health(a).node) {
		api_jobs_receipt(a, &e->receipt, &e->result);
	}
	if (may_be_elsewhere(e)) {
		e->forward =
			core_receipt_forward(a->o.core, node, &e->receipt, &e->result, finish, e);
	} else if (e->receipt.verb == CORE_RECEIPT_RENEW && core_receipt_found(&e->result, 0)) {
		api_job_supervise(a, e->request, e->ids[0], &e->result.promise);
	}
	if (e->forward != NULL) {
		http_wait(e->request, on_client_gone, e);
	} else {
		finish(e, ST_OK);
	}
}

/* --- under a lease of the cluster ------------------------------------------------------ */

bool api_queue_lease(struct api *a, struct http_request *r, const struct fields *f,
	struct core_lease_ref *ret_ref)
{
	if (a->o.is_client) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "not_a_server",
			"this machine is a client: send requests about messages with 'lease_id' to "
			"a "
			"server");
		return false;
	}
	api_lease_ref(a, r, f, ret_ref);
	return true;
}

void api_promise_of_lease(const struct api *a, const struct core_lease *l, struct core_promise *p)
{
	p->ttl_ms = l->ttl_ms;
	p->lease_ms = api_until_expiry(a, l->bearer, l->sure_ms);
}

static core_queue_fn on_logged;

static struct core_receipt next_part(const struct receipt_request *e)
{
	struct core_receipt part = e->receipt;
	struct core_queue_info info;

	part.ids += e->n_logged;
	part.n -= e->n_logged;
	if (part.n > 1 && core_queue_find(e->api->o.core, part.queue, &info)) {
		part.n = core_queue_move_part(e->api->o.core,
			&(struct core_move){info.queue, .ids = part.ids, .n = part.n});
	}
	return part;
}

/* The result of the last part, with the bits of the earlier ones. */
static void add_result(struct receipt_request *e, const struct core_receipt_result *of_part)
{
	const struct core_receipt_result before = e->result;

	e->result = *of_part;
	memset(e->result.found, 0, sizeof e->result.found);
	for (size_t i = 0; i < e->n_logged + e->n_of_part; i++) {
		if (i < e->n_logged ? core_receipt_found(&before, i)
				    : core_receipt_found(of_part, i - e->n_logged)) {
			core_receipt_set_found(&e->result, i);
		}
	}
	e->result.promise.ttl_ms = e->of_lease.ttl_ms;
	e->result.promise.lease_ms = e->of_lease.lease_ms;
}

static void ask_log(struct receipt_request *e)
{
	for (; e->n_logged < e->receipt.n; e->n_logged += e->n_of_part) {
		const struct core_receipt part = next_part(e);
		struct core_receipt_result result;

		e->n_of_part = part.n;
		e->op = core_lease_receipt(e->api->o.core, e->lease, &part, &result, on_logged, e);
		add_result(e, &result);
		if (e->op != NULL) {
			return;
		}
	}
	finish(e, e->of_parts);
}

static void on_logged(void *arg, enum status st, uint64_t result)
{
	struct receipt_request *e = arg;

	e->op = NULL;
	if (st == ST_OK || st == ST_STALE) {
		e->of_parts = st == ST_STALE ? st : e->of_parts;
		e->n_logged += e->n_of_part;
	} else if (st != ST_DENIED && st != ST_NOT_FOUND) {
		finish(e, st);
		return;
	}
	ask_log(e);
}

/* core_lease_fn. A lease that has ended has no messages, but their fate may be known. */
static void on_renewed(void *arg, enum status st, const struct core_lease *lease,
	const struct core_lease_lock *lock)
{
	struct receipt_request *e = arg;

	e->renewal = NULL;
	if (st != ST_OK && st != ST_NOT_FOUND) {
		api_refuse_lease(e->request, st);
		request_free(e);
		return;
	}
	if (st == ST_OK) {
		e->lease = lease->serial;
		api_promise_of_lease(e->api, lease, &e->of_lease);
	}
	ask_log(e);
}

/* --- requests -------------------------------------------------------------------------- */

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
		return api_bad_field(r, fields_get(f, "ids") != NULL ? "ids" : "id",
			"the ids are missing or not valid: give either 'id', or "
			"'ids' with a list of 1 to 4096 ids");
	}
	*ret_ids = TAKE(numbers);
	*ret_n = n;
	return true;
}

/* Refuses the request if it returns false. */
static bool read_ids(struct receipt_request *e, const struct fields *f)
{
	const struct field *id = fields_get(f, "id");
	const struct field *deliveries = fields_get(f, "deliveries");

	e->receipt.pop_tag = fields_value(f, "pop_tag");
	e->is_list = e->receipt.verb == CORE_RECEIPT_ACK && fields_get(f, "ids") != NULL;
	if (e->is_list) {
		return api_message_ids(e->request, f, &e->ids, &e->receipt.n);
	}
	if (id == NULL) {
		return api_bad_field(e->request, "id", "'id' is missing: give the id of a message");
	}
	e->ids = xmemdup(&id->value, sizeof id->value);
	e->receipt.n = 1;
	if (deliveries != NULL) { /* no delivery has the number 0 */
		e->receipt.deliveries = deliveries->value != 0 ? deliveries->value : UINT64_MAX;
	}
	return true;
}

static void begin(struct api *a, struct http_request *r, const struct fields *f,
	const struct core_receipt *receipt)
{
	const struct api_user user = api_user(a, r);
	struct receipt_request *e = xmalloc(sizeof *e);
	struct core_lease_ref ref;

	*e = (struct receipt_request){.api = a, .request = r, .receipt = *receipt};
	e->receipt.uid =
		api_is_privileged(user) ? 0 : user.uid; /* other daemons have other users */
	e->receipt.anonymous = user.anonymous;
	e->receipt.bearer = user.bearer;
	if (!api_queue_name(r, f, &e->receipt.queue) || !read_ids(e, f) ||
		(api_has_lease(f) && !api_queue_lease(a, r, f, &ref))) {
		request_free(e);
		return;
	}
	e->receipt.ids = e->ids;
	if (api_has_lease(f)) {
		http_wait(r, on_client_gone, e);
		e->renewal = core_lease_renew(a->o.core, &ref, false, on_renewed, e);
	} else {
		ask_nodes(e, fields_value(f, "held_at"));
	}
}

static struct core_receipt failure_of(const struct fields *f, enum core_receipt_verb verb)
{
	const struct field *reason = fields_get(f, "reason"), *output = fields_get(f, "output");
	struct core_receipt receipt = {.verb = verb};

	if (reason != NULL) {
		receipt.reason = (struct core_bytes){reason->text, reason->len};
	}
	if (output != NULL) {
		const char *tail = utf8_tail(output->text, output->len, CORE_OUTPUT_MAX);

		receipt.output = (struct core_bytes){tail, strlen(tail)};
	}
	return receipt;
}

static bool keeps_results(struct api *a, const struct fields *f)
{
	const struct field *queue = fields_get(f, "queue_name");
	struct core_queue_info info;

	return core_queue_find(a->o.core, (struct core_name){queue->text, queue->len}, &info) &&
	       info.attr.keep_results_ms != 0;
}

/* Refuses the request if it returns false. A refusal makes the jobs run again, which a result that
 * nobody keeps is not worth. */
static bool read_result(
	struct api *a, struct http_request *r, const struct fields *f, struct core_result *result)
{
	if (fields_get(f, "ids") != NULL && !keeps_results(a, f)) {
		http_answer_header(r, API_HEADER_WARNING, "'result' is ignored beside 'ids'");
		return true;
	}
	if (fields_get(f, "ids") != NULL) {
		return api_bad_field(
			r, "result", "'result' does not go with 'ids': give the 'id' of one job");
	}
	result->state = fields_value(f, "result_cut") ? CORE_RESULT_CUT : CORE_RESULT_WHOLE;
	return api_bytes(r, f, "result", fields_value(f, "encoding"), &result->bytes);
}

void api_queue_ack(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_receipt receipt = {.verb = CORE_RECEIPT_ACK};

	if (fields_get(f, "result") == NULL || read_result(a, r, f, &receipt.result)) {
		begin(a, r, f, &receipt);
	}
}

/* The choices of the field "spare", in their order. */
enum spare {
	SPARE_NEVER,
	SPARE_AUTO,
	SPARE_ALWAYS
};

/* Refuses the request if it returns false. */
static bool may_put_off(struct http_request *r, const struct fields *f)
{
	const struct field *queue = fields_get(f, "queue_name");

	if (api_queue_is_dead((struct core_name){queue->text, queue->len})) {
		return api_bad_field(r, "delay",
			"a dead letter waits only after a failure: leave out "
			"either 'delay' or 'failed'");
	}
	return true;
}

void api_queue_nack(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_receipt receipt = failure_of(f, CORE_RECEIPT_FAIL);

	receipt.delay_ms = fields_value(f, "delay");
	receipt.avoid = fields_value(f, "spare") != SPARE_NEVER;
	receipt.to_end = fields_value(f, "spare") == SPARE_ALWAYS;
	if (fields_value(f, "failed")) {
		begin(a, r, f, &receipt);
	} else if (receipt.delay_ms == 0 || may_put_off(r, f)) {
		begin(a, r, f,
			&(struct core_receipt){.verb = CORE_RECEIPT_RETURN,
				.delay_ms = receipt.delay_ms,
				.reason = receipt.reason});
	}
}

void api_queue_bury(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct core_receipt receipt = failure_of(f, CORE_RECEIPT_BURY);

	begin(a, r, f, &receipt);
}

void api_queue_renew(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_receipt receipt = {
		.verb = CORE_RECEIPT_RENEW, .ttl_ms = fields_value(f, "ttl")};

	if (fields_get(f, "worker") != NULL) {
		receipt.worker = api_worker(a, r, f);
	}
	begin(a, r, f, &receipt);
}
