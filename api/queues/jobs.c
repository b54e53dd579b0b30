/*
 * jobs.c - removes and requeues messages, and empties and deletes queues.
 *
 * Requeueing needs the right to write the queue. Removing also needs the right to read it, or a
 * user who may only push could remove the jobs of others.
 */
#include "api/queues/queue_request.h"

/* --- remove, requeue, skip ------------------------------------------------------------- */

struct moving {
	struct queue_request base;
	struct core_move move; /* with the ids that no part has had yet */
	bool is_of_all;        /* dead letters, or lost messages */
	uint64_t found;
	uint64_t kept;  /* of these */
	uint64_t ids[]; /* those of `move` */
};

static core_queue_fn on_moved;

static void move_part(struct moving *m)
{
	struct core *core = m->base.api->o.core;
	struct core_move part = m->move;

	part.n = core_queue_move_part(core, &part);
	m->move.ids += part.n;
	m->move.n -= part.n;
	m->base.op = core_queue_move(core, &part, on_moved, m);
}

static void on_moved(void *arg, enum status st, uint64_t count)
{
	struct moving *m = arg;
	struct queue_request *e = &m->base;
	struct json j;

	e->op = NULL;
	if (st != ST_OK && st != ST_FULL) {
		queue_request_refuse(e, st);
		return;
	}
	m->found += count % CORE_MOVE_DROPPED;
	m->kept += count / CORE_MOVE_KEPT;
	if (m->is_of_all ? count > 0 : m->move.n > 0 && st == ST_OK) {
		CORE_ACT_AS(e->api->o.core, &e->author);

		move_part(m);
		return;
	}
	j = api_begin();
	json_u64(&j, "count", m->found - m->kept);
	if (m->kept > 0) {
		json_u64(&j, "kept", m->kept);
	}
	if (st == ST_FULL) {
		json_bool(&j, "full", true);
	}
	queue_request_answer(e, &j);
}

static void move(struct queue_request *e, const struct core_queue_info *info)
{
	struct moving *m = CONTAINER_OF(e, struct moving, base);

	m->move.queue = e->queue;
	m->move.ids = m->ids;
	/* A worker may be failing what was just requeued. */
	m->move.up_to = core_queue_last_dead(e->api->o.core, e->queue);
	move_part(m);
}

static void begin_move(struct queue_request e, struct core_move how)
{
	const size_t size = sizeof(struct moving) + how.n * sizeof *how.ids;
	CLEANUP(freep) struct moving *m = xcalloc(1, size);

	m->base = e;
	m->base.rights = how.requeue ? 02 : 06;
	m->base.begin = move;
	m->move = how;
	m->is_of_all = how.n == 0;
	for (size_t i = 0; i < how.n; i++) {
		m->ids[i] = how.ids[i];
	}
	queue_request_begin(&m->base, size);
}

static void move_named(struct api *a, struct http_request *r, const struct fields *f, bool requeue)
{
	struct queue_request e = {.api = a, .request = r};
	CLEANUP(freep) uint64_t *ids = NULL;
	size_t n = 0;

	if (!api_queue_name(r, f, &e.name)) {
		return;
	}
	if (requeue && api_queue_is_dead(e.name)) {
		api_bad_field(r, "queue_name",
			"'queue_name' ends with @dead: name the queue that the dead "
			"letters go back to");
	} else if ((requeue && f->n == 1) || api_message_ids(r, f, &ids, &n)) {
		/* All dead letters only without any other field, which may be meant as an id. */
		begin_move(e, (struct core_move){.requeue = requeue, .ids = ids, .n = n});
	}
}

void api_queue_remove(struct api *a, struct http_request *r, const struct fields *f)
{
	move_named(a, r, f, false);
}

void api_queue_requeue(struct api *a, struct http_request *r, const struct fields *f)
{
	move_named(a, r, f, true);
}

void api_queue_skip(struct api *a, struct http_request *r, const struct fields *f)
{
	struct queue_request e = {.api = a, .request = r};

	if (api_queue_name(r, f, &e.name)) {
		begin_move(e, (struct core_move){.skip = true});
	}
}

/* --- purge, delete --------------------------------------------------------------------- */

struct purging {
	struct queue_request base;
	enum core_purge_what what;
};

/* core_queue_fn */
static void on_purged(void *arg, enum status st, uint64_t count)
{
	struct queue_request *e = arg;
	struct json j;

	e->purge = NULL;
	if (st != ST_OK) {
		queue_request_refuse(e, st);
		return;
	}
	j = api_begin();
	json_u64(&j, "count", count);
	queue_request_answer(e, &j);
}

static void purge(struct queue_request *e, const struct core_queue_info *info)
{
	e->purge = core_queue_purge(e->api->o.core, e->queue,
		CONTAINER_OF(e, struct purging, base)->what, on_purged, e);
}

void api_queue_purge(struct api *a, struct http_request *r, const struct fields *f)
{
	static const enum core_purge_what only[] = {
		CORE_PURGE_ALL, CORE_PURGE_DEAD, CORE_PURGE_DELAYED};
	struct purging p = {.base = {.api = a, .request = r, .rights = 06, .begin = purge}};

	if (!api_queue_name(r, f, &p.base.name)) {
		return;
	}
	/* Such as "dead": true or an id, which must not empty the queue. */
	if (f->n > 1u + (fields_get(f, "only") != NULL)) {
		api_bad_field(r, rules_unknown(f),
			"there are too many fields: give 'queue_name', and at most 'only' "
			"with pending, dead or delayed");
		return;
	}
	p.what = only[fields_value(f, "only")];
	queue_request_begin(&p.base, sizeof p);
}

/* core_queue_fn */
static void on_deleted(void *arg, enum status st, uint64_t result)
{
	struct queue_request *e = arg;

	e->op = NULL;
	api_answer_status(e->request, st);
	queue_request_free(e);
}

/* queues/ is sticky, as /tmp is. */
static void delete_queue(struct queue_request *e, const struct core_queue_info *info)
{
	const struct api_user user = api_user(e->api, e->request);

	if (user.uid == info->attr.uid || api_is_operator(e->api, e->request)) {
		e->op = core_queue_delete(e->api->o.core, e->name, e->queue, on_deleted, e);
	} else {
		queue_request_free(e);
	}
}

void api_queue_delete(struct api *a, struct http_request *r, const struct fields *f)
{
	struct queue_request e = {.api = a, .request = r, .begin = delete_queue};

	if (!api_queue_name(r, f, &e.name)) {
		return;
	}
	if (f->n > 1) { /* such as an id, which must not cost the whole queue */
		api_bad_field(r, rules_unknown(f),
			"there are too many fields: give only 'queue_name'. /queue/remove "
			"removes messages");
	} else {
		queue_request_begin(&e, sizeof e);
	}
}
