/*
 * message.c - see message.h.
 */
#include "ctl/queues/message.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/utf8.h"
#include "ctl/ctl.h"
#include "ctl/http/retry.h"
#include "ctl/run/caller.h"
#include "ctl/run/lease.h"
#include "ctl/queues/missing.h"

/* These are arbitrary. */
#define PLAIN_MS 10000u          /* until a worker asks for a lease again */
#define PROXY_PATIENCE_MS 10000u /* behind a proxy, the next request reaches another node */
#define RATE_WAIT_MS 2000u       /* with -n, so that a loop of pops empties a queue with a rate */
#define LEASE_END_MAX_MS 1000u
#define LEASED_END_MAX_MS 20000u /* to give a message back, at whichever node */
#define SESSION_MS 10000u        /* in which the cluster notices the death of a node */

/* --- leases of the cluster ------------------------------------------------------------- */

/* With several URLs, the client finds out by itself that a node hangs. */
struct message_taker *message_taker_new(const char *socket)
{
	const struct message_taker t = {.patience_ms = strchr(socket, ',') != NULL
							       ? CALL_PATIENCE_MS + 1
							       : PROXY_PATIENCE_MS};

	return client_is_url(socket) ? xmemdup(&t, sizeof t) : NULL;
}

void message_draw_id(char ret_id[MESSAGE_LEASE_BYTES])
{
	struct caller who;

	caller_choose(&who, "", NULL);
	(void)snprintf(ret_id, MESSAGE_LEASE_BYTES, "queue-%.*s", RANDOM_DIGITS, who.id);
}

/* The lease for the next pop; NULL: none. */
static const char *lease_of(struct message_taker *t)
{
	if (t == NULL || ctl_now_ms() < t->plain_until_ms) {
		return NULL;
	}
	if (t->lease_id[0] == '\0') {
		message_draw_id(t->lease_id);
	}
	return t->lease_id;
}

/* A client mount gives no message to a lease, and a full disk takes no new lease. */
static bool refuses_leases(const struct answer *a)
{
	return answer_says(a, "not_a_server") || answer_says(a, "no_space");
}

void message_abandon(const struct message_request *request)
{
	if (request->taker != NULL) {
		request->taker->lease_id[0] = '\0';
		request->taker->doubt_until_ms = ctl_now_ms() + request->ttl_ms + SESSION_MS;
	}
}

/* May a message that this worker has lost be in flight? */
static bool is_in_doubt(struct client *c, const struct message_request *request)
{
	CLEANUP(freep) char *names = NULL;

	if (request->taker == NULL || ctl_now_ms() >= request->taker->doubt_until_ms) {
		return false;
	}
	names = xstrdup(request->queue);
	for (char *rest = names; rest != NULL;) {
		if (!message_none_left(c, strsep(&rest, "/"))) {
			return true;
		}
	}
	return false;
}

/* --- taking ---------------------------------------------------------------------------- */

static void read_message(const struct answer *a, const char *queue, struct message *ret_message)
{
	const char *id = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(a->json, "id"));
	struct message m = {.deliveries = (unsigned)answer_u64(a, "deliveries"),
		.unexplained = (uint64_t)ctl_number(a->json, "unexplained"),
		.has_result = ctl_is(a->json, "keep_results"),
		.held_at = answer_u64(a, "held_at")};
	const char *data = answer_bytes(a, "message", &m.len);

	if (data == NULL || id == NULL) {
		ctl_fail(CTL_FAILED, ANSWER_UNKNOWN);
	}
	m.data = xmemdup(data, m.len);
	(void)snprintf(m.id, sizeof m.id, "%s", id);
	if (cJSON_HasObjectItem(a->json, "pop_tag")) {
		(void)snprintf(m.pop_tag, sizeof m.pop_tag, "%s", ctl_text(a->json, "pop_tag"));
	}
	if (cJSON_HasObjectItem(a->json, "lease_id")) {
		(void)snprintf(m.lease_id, sizeof m.lease_id, "%s", ctl_text(a->json, "lease_id"));
	}
	(void)snprintf(m.queue, sizeof m.queue, "%s",
		cJSON_HasObjectItem(a->json, "queue_name") ? ctl_text(a->json, "queue_name")
							   : queue);
	*ret_message = m;
}

/* The list of the names between the slashes. */
static cJSON *names_of(const char *queues)
{
	CLEANUP(freep) char *text = xstrdup(queues);
	cJSON *names = cJSON_CreateArray();

	for (char *rest = text; rest != NULL;) {
		(void)cJSON_AddItemToArray(names, cJSON_CreateString(strsep(&rest, "/")));
	}
	return names;
}

void message_add_seconds(cJSON *body, const char *field, uint64_t ms)
{
	/* The node rounds down, and the quotient may be a little too small. */
	(void)cJSON_AddNumberToObject(body, field, ms == 0 ? 0 : ((double)ms + 0.1) / 1000);
}

void message_add_worker(cJSON *body, pid_t pid, const char *command)
{
	const char *slash = strrchr(command, '/');
	CLEANUP(freep) char *name = xstrdup(slash != NULL ? slash + 1 : command);
	char host[65] = "";

	(void)gethostname(host, sizeof host - 1); /* otherwise it is missing */
	if (utf8_valid(name, strlen(name))) {     /* a request must be UTF-8 */
		(void)cJSON_AddStringToObject(body, "worker", name);
	}
	(void)cJSON_AddNumberToObject(body, "worker_pid", pid);
	(void)cJSON_AddStringToObject(body, "worker_host", host);
}

static cJSON *pop_body(const struct message_request *request, const char *lease_id)
{
	const bool several = strchr(request->queue, '/') != NULL;
	cJSON *body = several ? cJSON_CreateObject() : message_queue(request->queue);

	if (several) {
		(void)cJSON_AddItemToObject(body, "queue_names", names_of(request->queue));
	}
	message_add_worker(
		body, getpid(), request->command != NULL ? request->command : "coordctl");
	(void)cJSON_AddNumberToObject(body, "ttl", (double)request->ttl_ms / 1000);
	if (request->command != NULL) {
		(void)cJSON_AddTrueToObject(body, "notice");
		(void)cJSON_AddTrueToObject(body, "delayed");
		message_add_seconds(body, "pause", request->pause_ms);
	}
	if (request->command != NULL || lease_id != NULL) {
		(void)cJSON_AddTrueToObject(body, "tentative");
	}
	return body_add(body, "lease_id", lease_id);
}

/* A person who types team/job may mean one queue. */
static void tell_missing_once(struct client *c, const char *queues)
{
	static bool told;

	if (!told && strchr(queues, '/') != NULL) {
		(void)fprintf(stderr,
			"coordctl: %s: a slash separates the names of queues, and none of these "
			"exists yet\n",
			queues);
	} else if (!told) {
		(void)missing_tell(c, queues); /* it may have been made meanwhile */
	}
	told = true;
}

/* The caller has its share of a limit of the node. A worker waits for room even if it does not wait
 * for messages, as the queue need not be empty. */
static bool waits_for_room(
	const struct message_request *request, const struct answer *a, uint64_t left_ms)
{
	static bool told;

	if ((a->status != 507 && !answer_is_busy(a)) ||
		(left_ms == 0 && request->command == NULL)) {
		return false;
	}
	if (!told) {
		(void)fprintf(stderr, "coordctl: %s: waiting, since %s\n", request->queue,
			answer_message(a));
	}
	told = true;
	return true;
}

/* A single URL may be a proxy with a node that hangs. A pop under a lease can be taken back, so it
 * is given up as early as a read, and leaves time for further ones. */
static void allow_for_hung_node(struct call *call, const struct message_taker *t)
{
	const uint64_t third_ms = ctl_left_ms(call->wait_until_ms) / 3;

	if (t->patience_ms == PROXY_PATIENCE_MS) {
		call->slow_ms = (uint64_t)RETRY_SLOW_MS << MIN(t->n_unanswered, 2);
		call->slice_ms = MAX(third_ms, SECOND_MS);
	}
}

/* Send one pop, which waits for a part of the time until `end_ms`. If it may have taken a message
 * that the answer lacks, that goes back with the end of the lease, or else after its ttl. */
static struct answer pop(struct client *c, const struct message_request *request, uint64_t end_ms,
	struct hold *ret_hold)
{
	struct message_taker *t = request->taker;
	const char *lease_id = lease_of(t);
	struct call call = {"/queue/pop", pop_body(request, lease_id), .deadline_ms = CALL_NEVER,
		.try_ms = t != NULL ? t->patience_ms : CALL_PATIENCE_MS, .wait_until_ms = end_ms,
		.grants = true};
	struct answer a;

	if (lease_id != NULL) {
		allow_for_hung_node(&call, t);
	}
	a = client_call(c, &call);
	if (t != NULL) {
		t->n_unanswered = a.result == CALL_UNKNOWN ? t->n_unanswered + 1 : 0;
	}
	hold_init(ret_hold, HOLD_JOB, lease_id != NULL ? HOLD_BY_OWN_LEASE : HOLD_BY_CLIENT);
	hold_asked(ret_hold, &a);
	if (hold_debt(ret_hold) == HOLD_END_LEASE) {
		struct answer ended = CALL(c, "/lease/end", body_with("lease_id", lease_id),
			.try_ms = LEASE_END_MAX_MS, .no_pause = true);

		answer_fini(&ended);
	}
	if (ret_hold->state == HOLD_UNSURE || a.repeated) {
		message_abandon(request);
	}
	return a;
}

/* For how long failures are borne even without a wait for messages. At a URL, a pop outlasts the
 * failure of a node. At a socket, a worker outlasts a restart. */
static uint64_t tolerance_ms(const struct message_request *request, const struct answer *a)
{
	if (request->taker != NULL) {
		return CALL_PATIENCE_MS;
	}
	return request->command != NULL && a->status == 0 && a->error != -ETIMEDOUT ? OUTAGE_MS : 0;
}

/* 0: the node does not know when the rate allows the next message. */
static uint64_t due_in_ms(const struct answer *a)
{
	const double seconds = ctl_number(a->json, "due_in");

	return seconds > 0 && seconds < UINT32_MAX ? (uint64_t)(seconds * SECOND_MS) : 0;
}

static void report_rate(const char *queue, uint64_t due_ms)
{
	if (due_ms == 0) {
		(void)fprintf(stderr, "coordctl: %s: the rate holds the next job back\n", queue);
	} else {
		(void)fprintf(stderr,
			"coordctl: %s: the rate holds the next job back: it is due in %" PRIu64
			" s\n",
			queue, (due_ms + SECOND_MS - 1) / SECOND_MS);
	}
}

/* A pop cannot be repeated: each round is a new request, after the last one is settled. */
enum message_result message_pop(
	struct client *c, const struct message_request *request, struct message *ret_message)
{
	uint64_t end_ms = call_in(request->timeout_ms);
	bool may_wait_for_rate = request->timeout_ms == 0;
	uint64_t failed_ms = 0;

	for (;;) {
		const uint64_t left_ms = ctl_left_ms(end_ms);
		struct hold hold;
		CLEANUP(answer_fini) struct answer a = pop(c, request, end_ms, &hold);
		const bool none = a.status == 404 || a.status == 200;
		bool goes_on;

		if (hold.state == HOLD_HELD) {
			read_message(&a, request->queue, ret_message);
			ret_message->hold = hold;
			return MESSAGE_TAKEN;
		}
		if (request->taker != NULL && hold.owner == HOLD_BY_OWN_LEASE &&
			refuses_leases(&a)) {
			request->taker->plain_until_ms = call_in(PLAIN_MS);
			continue;
		}
		/* If the lease has ended, the next pop makes it anew. */
		goes_on =
			none || answer_says(&a, "not_held") || waits_for_room(request, &a, left_ms);
		if (goes_on) {
			failed_ms = 0;
		} else if (a.result != CALL_ANSWERED) {
			failed_ms = failed_ms != 0 ? failed_ms : ctl_now_ms();
			goes_on = client_may_go_on(c,
				left_ms > 0 ? CALL_NEVER : failed_ms + tolerance_ms(request, &a));
			if (!goes_on && request->n_jobs != NULL && *request->n_jobs > 0) {
				client_pause(c, &a);
				return MESSAGE_UNANSWERED;
			}
		}
		if (!goes_on) {
			client_need_status(c, &a);
			ctl_fail(CTL_FAILED, "%s: %s", request->queue, answer_message(&a));
		}
		if (a.status == 404 && !request->quiet) {
			tell_missing_once(c, request->queue);
		}
		if (request->once && left_ms == 0 && ctl_is(a.json, "rate_limited")) {
			if (may_wait_for_rate && due_in_ms(&a) <= RATE_WAIT_MS) {
				may_wait_for_rate = false;
				end_ms = call_in(RATE_WAIT_MS);
				continue;
			}
			report_rate(request->queue, due_in_ms(&a));
		}
		if (none && left_ms == 0) {
			return ctl_number(a.json, "delayed") > 0 || is_in_doubt(c, request)
				       ? MESSAGE_DELAYED
				       : MESSAGE_NONE;
		}
		if (a.status != 200) {
			client_pause(c, &a);
		}
	}
}

/* --- other requests -------------------------------------------------------------------- */

cJSON *message_hold(const struct message *m)
{
	cJSON *body = message_queue(m->queue);

	(void)cJSON_AddStringToObject(body, "id", m->id);
	/* These two tell this delivery from a later one of the same message. */
	(void)body_add(body, "pop_tag", m->pop_tag[0] != '\0' ? m->pop_tag : NULL);
	(void)cJSON_AddNumberToObject(body, "deliveries", m->deliveries);
	if (m->held_at != 0) {
		(void)cJSON_AddNumberToObject(body, "held_at", (double)m->held_at);
	}
	return body_add(body, "lease_id", m->lease_id[0] != '\0' ? m->lease_id : NULL);
}

void message_expect_done(struct client *c, const struct answer *a, const char *queue)
{
	client_need_status(c, a);
	if (a->status == 404 && missing_tell(c, queue)) {
		ctl_end(CTL_FAILED);
	}
	if (a->status != 200) {
		ctl_fail(CTL_FAILED, "%s: %s", queue, answer_message(a));
	}
}

struct answer message_ask(struct client *c, const char *path, cJSON *body, const char *queue)
{
	struct answer a = CALL(c, path, body);

	message_expect_done(c, &a, queue);
	return a;
}

void message_check_id(const char *word)
{
	struct quantity_error error;

	if (!quantity_parse(&(struct quantity)RANGE_ID, word, &(uint64_t){0}, &error)) {
		ctl_usage("ID: '%s' %s", word, error.text);
	}
}

struct answer message_end(struct client *c, const char *path, cJSON *body)
{
	const bool is_large = client_is_url(client_node(c)) &&
			      strlen(ctl_text(body, "result")) > CLIENT_LARGE_BYTES;
	const bool is_ack = strcmp(path, "/queue/ack") == 0;
	struct answer a;

	if (!cJSON_HasObjectItem(body, "lease_id")) {
		return lease_send(c, path, body, is_large ? CALL_PATIENCE_MS : MESSAGE_END_MAX_MS);
	}
	a = CALL(c, path, body,
		.deadline_ms = call_in(is_ack ? CALL_PATIENCE_MS : LEASED_END_MAX_MS),
		.slow_ms = is_large ? 0 : RETRY_BRISK_MS, .persist_until_ms = CALL_NEVER);
	if (a.repeated && answer_says(&a, "not_held") && (ctl_is(a.json, "done") || !is_ack)) {
		a.status = 200;
	}
	return a;
}

bool message_tell(struct client *c, const char *path, cJSON *body)
{
	struct answer a = message_end(c, path, body);
	bool done = a.status == 200;

	answer_fini(&a);
	return done;
}

bool message_return(struct client *c, const struct message *m)
{
	cJSON *body = message_hold(m);

	(void)cJSON_AddFalseToObject(body, "failed");
	return message_tell(c, "/queue/nack", body);
}

bool message_attend(struct client *c, const struct message_request *request)
{
	CLEANUP(answer_fini) struct answer a = {0};
	cJSON *body = message_queue(request->queue);

	(void)cJSON_AddNumberToObject(body, "count", 0);
	message_add_seconds(body, "pause", request->pause_ms);
	message_add_worker(body, getpid(), request->command);
	/* The next pop reports what is wrong with the node. */
	a = CALL(c, "/queue/pop", body, .deadline_ms = call_in(MESSAGE_END_MAX_MS));
	return ctl_is(a.json, "new_jobs");
}

bool message_none_left(struct client *c, const char *queue)
{
	cJSON *body = message_queue(queue);
	struct answer a = {0};
	bool none;

	(void)cJSON_AddNumberToObject(body, "count", 1);
	a = CALL(c, "/queue/peek", body,
		.deadline_ms = call_in(MESSAGE_END_MAX_MS)); /* see the status */
	none = a.status == 404 ||
	       (a.status == 200 && cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(
					   a.json, "messages")) == 0);
	answer_fini(&a);
	return none;
}
