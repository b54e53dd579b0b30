/*
 * push.c - HTTP clients add messages to queues.
 *
 * A client may repeat a push whose answer was lost. The log recognises the header Idempotency-Key
 * (core/state/queues/push_keys.h). While a member is too old for that, the key counts as an id,
 * and the node remembers it beyond that member's upgrade.
 *
 * Only this node recognises the id that a client has given to a push, for PUSH_KEPT_MS, also after
 * a restart (pushed.h). If the cluster does not answer in time, the client gets an error, but the
 * push is remembered until the log has decided: it may still succeed, so it must not be pushed
 * again.
 */
#include <microhttpd.h>
#include <uthash.h>

#include "include/coordfs/cluster_time.h"
#include "common/base64.h"
#include "api/internal.h"
#include "api/queues/pushed.h"

#define PUSH_KEPT_MS 600000u /* arbitrary: far longer than clients repeat a request */
#define ONCE_HEADER "Idempotency-Key"
#define ONCE_MAX 255u /* bytes of an Idempotency-Key; arbitrary */

/* A push, in progress or remembered. */
struct api_push {
	struct api *api;              /* borrowed */
	struct http_request *request; /* NULL: no request is waiting */
	struct core_queue_op *op;     /* borrowed from the core; NULL: finished */
	uint64_t message;             /* id of the message; 0: in progress */
	struct due due;               /* timeout of the wait, or end of PUSH_KEPT_MS */
	XXH128_hash_t key;            /* hash of queue and id; valid if `named` */
	uint64_t inherited_ms;        /* steady time of a push to an earlier process; else 0 */
	uint64_t queue;               /* that has got the message; 0: unknown */
	bool named;
	bool retried;      /* after the queue had turned out to be another one */
	bool duplicate;    /* `message` had the key already */
	bool unended_line; /* the client drops a line if the queue has whole_lines */
	/* While a request waits. `messages` is owned; all else is borrowed from the request. */
	struct core_push wanted;
	UT_hash_handle hh; /* api->pushes, oldest first, if `named` */
};

static void forget_wanted(struct core_push *wanted)
{
	free((void *)(uintptr_t)TAKE(wanted->messages));
}

static void push_free(struct api_push *p)
{
	forget_wanted(&p->wanted);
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

static void answer_pushed(struct http_request *r, const struct api_push *p)
{
	struct json j = api_begin();
	struct core_queue_info info;

	api_json_id(&j, "id", p->message);
	/* A client that splits text into lines asks by an empty push, which needs no right to read.
	 */
	if (p->message == 0 && core_queue_find(p->api->o.core, p->wanted.name, &info) &&
		info.attr.whole_lines) {
		json_bool(&j, "whole_lines", true);
		if (p->unended_line) {
			core_queue_count_dropped_line(p->api->o.core, info.queue);
		}
	}
	if (p->duplicate) {
		json_bool(&j, "duplicate", true);
	}
	api_answer(r, &j);
}

static void push_keep(struct api_push *p, uint64_t for_ms)
{
	due_set(&p->api->dues, &p->due, for_ms, on_forget);
}

/* The log may have the push. */
static void refuse_undecided(const struct api *a, struct http_request *r)
{
	if (api_health(a).revoked) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, status_name(ST_REVOKED),
			"the token of this machine was revoked or expired while the push was on "
			"its way, so the push may have taken effect");
	} else {
		api_refuse_status(r, ST_TIMEOUT);
	}
}

static void push_submit(struct api_push *p);

/* core_queue_fn */
static void on_pushed(void *arg, enum status st, uint64_t message)
{
	struct api_push *p = arg;
	struct core_queue_info info;
	struct http_request *r;

	p->op = NULL;
	if (p->request != NULL && p->named &&
		core_queue_find(p->api->o.core, p->wanted.name, &info)) {
		p->queue = info.queue;
	}
	if (st == ST_DENIED && p->request != NULL && !p->retried) {
		p->retried = true; /* this node knows the queue now: check its mode */
		push_submit(p);
		return;
	}
	r = TAKE(p->request);
	message = p->wanted.n > 0 ? message : 0; /* an empty list has only made the queue */
	forget_wanted(&p->wanted);
	p->duplicate = st == ST_EXISTS && p->wanted.key.len > 0;
	st = st == ST_EXISTS ? ST_OK : st;
	p->message = message;
	due_clear(&p->api->dues, &p->due);
	if (st == ST_OK && p->named && p->api->pushed != NULL) {
		pushed_put(p->api->pushed, &(struct pushed_record){p->key, message,
						   core_time(p->api->o.core).steady_ms});
	}
	if (r != NULL && st == ST_OK) {
		answer_pushed(r, p);
	} else if (r != NULL && st == ST_TOO_BIG && p->wanted.n > 1) {
		api_refuse(r, MHD_HTTP_CONTENT_TOO_LARGE, status_name(st),
			"the messages have more than 960 KiB together: push fewer at a time");
	} else if (r != NULL && st == ST_BUSY) {
		api_refuse(r, MHD_HTTP_CONFLICT, "key_reused",
			"an earlier push with this Idempotency-Key had other messages: give each "
			"push a key of its own");
	} else if (r != NULL && st == ST_STALE) {
		api_refuse_write_lost(r);
	} else if (r != NULL && st == ST_TIMEOUT) {
		refuse_undecided(p->api, r);
	} else if (r != NULL) {
		api_refuse_status(r, st);
	}
	if (st == ST_OK && p->named) {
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

	refuse_undecided(p->api, TAKE(p->request));
}

void api_pushes_give_up(struct api *a)
{
	for (struct api_push *p = a->pushes; p != NULL; p = p->hh.next) {
		if (p->request != NULL) {
			due_set(&a->dues, &p->due, 0, on_push_late);
		}
	}
}

/* Let `r` wait for the push. Only pushes with an id need a timeout here: the core ends the others
 * itself. */
static void push_wait(struct api_push *p, struct http_request *r, struct core_push *wanted)
{
	if (p->request != NULL) {
		api_refuse(p->request, MHD_HTTP_CONFLICT, "repeated",
			"the same message was pushed again while this request waited");
	}
	p->request = r;
	forget_wanted(&p->wanted);
	p->wanted = *wanted;
	wanted->messages = NULL;
	http_wait(r, on_pusher_gone, p);
	if (p->named) {
		due_set(&p->api->dues, &p->due, p->api->o.timeo_ms, on_push_late);
	}
}

/* Each user and each token has keys of its own, which are the same at all nodes. */
static uint64_t account_of(const struct api *a, const struct http_request *r)
{
	const struct api_user user = api_user(a, r);

	if (user.bearer != 0) {
		return token_account(api_token(a, r)->name);
	}
	if (api_is_privileged(user)) {
		return UINT64_MAX;
	}
	return user.anonymous ? 1 : (uint64_t)user.uid + 2;
}

/* The same for ids. DIR/pushes keeps hashes of these numbers. */
static uint64_t space_of(const struct api *a, const struct http_request *r)
{
	const uint64_t account = account_of(a, r);

	return account == UINT64_MAX && !a->needs_token ? 0 : account;
}

static XXH128_hash_t key_of(struct core_name queue, const struct field *id, uint64_t space)
{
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
	       (api_queue_is_dead(name) && core_queue_find(a->o.core, of, ret_info));
}

/* Any client may create a queue. Another node may just have created or replaced this one, so the
 * push of an ordinary user names the owner and mode that were checked, and the log refuses it if
 * the queue has others. */
static void push_submit(struct api_push *p)
{
	struct api *a = p->api;
	const struct api_user user = api_user(a, p->request);
	struct core_queue_info info;
	struct core_push push = p->wanted;

	push.certain = p->named;
	push.bearer = user.bearer;
	push.account = account_of(a, p->request);
	push.uid = user.uid;
	push.gid = user.gid;
	push.mode = api_file_mode(user);
	if (!api_is_privileged(user)) {
		push.queue = UINT64_MAX; /* no queue has this number: the name counts */
	}
	if (push.queue != 0 && find_guarding(a, push.name, &info)) {
		if (!api_queue_may(a, p->request, &info, 02)) {
			push_free(p);
			return;
		}
		push.uid = info.attr.uid;
		push.gid = info.attr.gid;
		push.mode = info.attr.mode;
	}
	/* The log would let an empty queue take any number of messages. */
	if (push.n > 1 && core_queue_find(a->o.core, push.name, &info) &&
		info.attr.max_depth != 0 && push.n > info.attr.max_depth) {
		api_refuse_status(p->request, ST_FULL);
		push_free(p);
		return;
	}
	p->op = (push.n == 0 ? core_queue_create_for : core_queue_push)(
		a->o.core, &push, on_pushed, p);
}

/* Refuses the request if it returns false. */
static bool read_list(
	struct http_request *r, const struct field *list, bool base64, struct core_push *to)
{
	struct core_bytes *messages;

	to->messages = messages = xcalloc(list->len, sizeof *messages);
	for (const cJSON *e = list->list; e != NULL; e = e->next) {
		struct field text = field_of(e);

		if (text.kind != FIELD_TEXT) {
			return api_bad_field(
				r, "messages", "'messages' has an element that is not a string");
		}
		/* In place, as in api_bytes(). */
		if (base64 && !base64_decode((char *)(uintptr_t)text.text, text.len, &text.len)) {
			return api_bad_field(r, "messages",
				"'messages' has an element that is not base64, although 'encoding' "
				"says so");
		}
		messages[to->n++] = (struct core_bytes){text.text, text.len};
	}
	return true;
}

/* Refuses the request if it returns false. */
static bool read_schedule(struct http_request *r, const struct fields *f, struct core_push *to)
{
	const struct field *delay = fields_get(f, "delay");
	const struct field *at = fields_get(f, "at");
	const struct field *key = fields_get(f, "unique");

	to->delay_ms = fields_value(f, "delay");
	to->at_unix_ms = fields_value(f, "at");
	if (at != NULL && delay != NULL) {
		return api_bad_field(r, "at", "'at' does not go with 'delay'");
	}
	if (key != NULL) {
		if (to->n > 1) {
			return api_bad_field(r, "unique",
				"'unique' does not go with several messages: push each by itself");
		}
		to->key = (struct core_bytes){key->text, key->len};
	}
	if (api_queue_is_dead(to->name) && (to->delay_ms != 0 || at != NULL || key != NULL)) {
		return api_bad_field(
			r, "queue_name", "'delay', 'at' and 'unique' do not go with dead letters");
	}
	return true;
}

/* Refuses the request if it returns false. */
static bool read_once(struct http_request *r, struct core_push *to)
{
	const char *key = http_header(r, ONCE_HEADER);

	if (key == NULL) {
		return true;
	}
	to->once = (struct core_bytes){key, strlen(key)};
	if (to->once.len == 0 || to->once.len > ONCE_MAX) {
		return api_bad_field(r, ONCE_HEADER,
			"the header Idempotency-Key is empty or too long: give 1 to 255 bytes");
	}
	return true;
}

/* Refuses the request if it returns false. */
static bool read_push(struct http_request *r, const struct fields *f, struct core_push *to)
{
	const struct field *list = fields_get(f, "messages");
	struct core_bytes one;
	const bool base64 = fields_value(f, "encoding");

	if (!api_queue_name(r, f, &to->name)) {
		return false;
	}
	if (list != NULL && fields_get(f, "message") != NULL) {
		return api_bad_field(r, "messages", "'messages' does not go with 'message'");
	}
	if (list != NULL) {
		if (!read_list(r, list, base64, to)) {
			return false;
		}
	} else if (api_bytes(r, f, "message", base64, &one)) {
		to->messages = xmemdup(&one, sizeof one);
		to->n = 1;
	} else {
		return false;
	}
	return read_schedule(r, f, to) && read_once(r, to);
}

void api_queue_push(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct field *id;
	CLEANUP(forget_wanted) struct core_push wanted = {.n = 0};
	XXH128_hash_t key;
	struct api_push *p = NULL;

	if (!read_push(r, f, &wanted)) {
		return;
	}
	a->o.serve_closes(a->o.ctx); /* the client may have closed a value just now */
	id = wanted.n > 0 ? fields_get(f, "id") : NULL;
	if (id != NULL) {
		key = key_of(wanted.name, id, space_of(a, r));
		p = TABLE_FIND(a->pushes, key);
	}
	if (p != NULL && p->inherited_ms != 0) {
		const struct core_time now = core_time(a->o.core);

		if (!now.known) {
			api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, status_name(ST_LOST),
				"this node has not reached the cluster since its start: try again");
			return;
		}
		if (now.steady_ms >= p->inherited_ms + PUSH_KEPT_MS) {
			push_free(TAKE(p));
		}
	}
	if (p != NULL && p->message != 0 && p->queue != 0 &&
		!core_queue_info(a->o.core, p->queue, &(struct core_queue_info){0})) {
		push_free(TAKE(p)); /* it has ended with its queue */
	}
	if (p == NULL) {
		p = push_new(a, id != NULL ? &key : NULL);
		p->unended_line = fields_value(f, "unended_line");
		push_wait(p, r, &wanted);
		push_submit(p);
	} else if (p->message != 0) { /* the client has pushed this before */
		answer_pushed(r, p);
	} else {
		push_wait(p, r, &wanted);
	}
}

void api_pushes_open(struct api *a)
{
	struct pushed_record record;
	uint64_t cursor = 0;
	int rc = pushed_open(a->o.dir, &a->o.journal, &a->dues, &a->pushed);

	if (rc < 0) {
		TRACE(&a->o.trace, TRACE_WARN, "api.pushes",
			"error=\"%s\" effect=\"a push that is repeated after a restart is there "
			"twice\"",
			strerror(-rc));
		return;
	}
	/* The node may not know the time yet, so the age of a push is judged when it is repeated.
	 */
	while (pushed_next(a->pushed, &cursor, &record)) {
		struct api_push *p = TABLE_FIND(a->pushes, record.key);

		p = p != NULL ? p : push_new(a, &record.key);
		p->message = record.message;
		p->inherited_ms = record.steady_ms;
		push_keep(p, PUSH_KEPT_MS);
	}
}

void api_pushes_close(struct api *a)
{
	struct api_push *p, *next;

	/* The ports are closed, so no requests are waiting. */
	HASH_ITER (hh, a->pushes, p, next) {
		push_free(p);
	}
	pushed_close(a->pushed);
}
