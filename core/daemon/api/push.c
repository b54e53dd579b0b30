/*
 * push.c - HTTP clients add messages to queues.
 *
 * A client may repeat a push whose answer was lost. The node recognises it by the id that the
 * client has given to the push, for PUSH_KEPT_MS, also after a restart (pushed.h). If the cluster
 * does not answer in time, the client gets an error, but the push is remembered until the log has
 * decided: it may still succeed, so it must not be pushed again.
 */
#include <microhttpd.h>
#include <uthash.h>

#include "coordfs/clock.h"
#include "core/daemon/api/internal.h"
#include "core/daemon/api/pushed.h"

#define PUSH_KEPT_MS 600000u /* arbitrary: far longer than clients repeat a request */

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

void api_pushes_open(struct api *a)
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

void api_pushes_close(struct api *a)
{
	struct api_push *p, *next;

	/* The ports are closed, so no requests are waiting. */
	HASH_ITER (hh, a->pushes, p, next) {
		push_free(p);
	}
	pushed_close(a->pushed);
}
