/*
 * restore_part.c - adds one part of a queue of a backup: see coordfs/backup.h.
 *
 * Happy path: a look fetches the bytes that the backup lacks from the store, and one push adds the
 * jobs that have bytes. The push stores these anew, because a sweep may drop the old ones any time.
 *
 * Failures: the status of the look or the push ends it. The caller may send the part again.
 */
#include "include/coordfs/backup.h"

#include <stdio.h>

#include "core/base/author.h"
#include "core/queues/internal.h"

/* All restores share one account of push keys, so another user may finish what one has begun. */
#define RESTORE_ACCOUNT (UINT64_MAX - 1)

struct core_restore {
	struct node *node;        /* borrowed */
	Wire__RestorePart *part;  /* owned */
	struct core_look *look;   /* owned; NULL: it has ended */
	struct core_queue_op *op; /* borrowed; or NULL */
	core_restore_fn *done;
	void *arg;
	struct core_author author;
	size_t name_len;
	char name[QUEUE_NAME_MAX]; /* NAME or NAME@dead */
	size_t n_lost;
	uint64_t lost[];
};

void core_restore_forget(struct core_restore *r)
{
	if (r->look != NULL) {
		core_look_end(core_of_node(r->node), r->look);
	}
	if (r->op != NULL) {
		core_queue_forget(core_of_node(r->node), r->op);
	}
	wire__restore_part__free_unpacked(r->part, NULL);
	free(r);
}

#define NOTE_DIFFERENCE(id, bit, name, type, member, ...)                                          \
	mask |= q->attr.member != saved->member ? (bit) : 0;

static uint32_t differences(const struct queue *q, const Wire__QueueSetAttr *saved)
{
	uint32_t mask = 0;

	QUEUE_SETTINGS(NOTE_DIFFERENCE)
	mask |= q->attr.uid != saved->uid ? CORE_QUEUE_SET_UID : 0;
	mask |= q->attr.gid != saved->gid ? CORE_QUEUE_SET_GID : 0;
	mask |= q->attr.mode != saved->mode ? CORE_QUEUE_SET_MODE : 0;
	return mask;
}

/* core_queue_fn */
static void pushed(void *arg, enum status st, uint64_t counts)
{
	struct core_restore *r = arg;
	const struct queue *q = state_queue(r->node->state, r->name, r->name_len);
	const struct core_restored result = {.repeated = st == ST_EXISTS,
		.added = counts % RESTORED_KEY_TAKEN,
		.key_taken = counts / RESTORED_KEY_TAKEN,
		.lost = r->lost,
		.n_lost = r->n_lost,
		.differs = q != NULL ? differences(q, r->part->attr) : 0};

	r->op = NULL;
	if (st == ST_OK || st == ST_EXISTS) {
		r->done(r->arg, ST_OK, &result);
	} else {
		r->done(r->arg, st, NULL);
	}
	core_restore_forget(r);
}

static void job_to_wire(const struct core_message *m, Wire__RestoredJob *ret_job)
{
	wire__restored_job__init(ret_job);
	ret_job->key = wire_name(m->key.data, m->key.len);
	ret_job->due_unix_ms = m->due_unix_ms;
	ret_job->deliveries = m->deliveries;
	ret_job->reason = wire_name(m->reason.data, m->reason.len);
	ret_job->output = wire_name(m->output.data, m->output.len);
	ret_job->failed_unix_ms = m->failed_unix_ms;
}

static void push(struct core_restore *r, const struct core_page *page)
{
	CLEANUP(freep) struct core_bytes *messages = xcalloc(page->n, sizeof *messages);
	CLEANUP(freep) Wire__RestoredJob *jobs = xcalloc(page->n, sizeof *jobs);
	CLEANUP(freep) Wire__RestoredJob **refs = xcalloc(page->n, sizeof(Wire__RestoredJob *));
	Wire__QueueRestore w = WIRE__QUEUE_RESTORE__INIT;
	struct core_push what = {.name = {r->name, r->name_len},
		.messages = messages,
		.uid = r->part->attr->uid,
		.gid = r->part->attr->gid,
		.mode = r->part->attr->mode,
		.once = {r->part->once.data, r->part->once.len},
		.account = RESTORE_ACCOUNT};

	for (const struct core_message *m = page->messages; m < page->messages + page->n; m++) {
		if (m->bytes_lost) {
			r->lost[r->n_lost++] = m->public_id;
			continue;
		}
		job_to_wire(m, &jobs[what.n]);
		refs[what.n] = &jobs[what.n];
		messages[what.n++] = (struct core_bytes){m->data, m->len};
	}
	w.settings = r->part->attr;
	w.jobs = refs;
	w.n_jobs = what.n;
	r->op = queue_op_push(r->node, &what, caches_mark(r->node), &w, pushed, r);
}

/* core_look_fn */
static void looked(void *arg, enum status st)
{
	struct core_restore *r = arg;
	const struct core_author author = r->author;
	CORE_ACT_AS(core_of_node(r->node), &author);

	if (st != ST_OK) {
		r->done(r->arg, st, NULL);
		core_restore_forget(r);
		return;
	}
	push(r, core_look_page(r->look));
	core_look_end(core_of_node(r->node), TAKE(r->look));
}

/* The state checks the jobs. This is for what happens before: the push must fit into an entry. */
static bool is_valid(const Wire__RestorePart *part)
{
	size_t bytes;

	if (part == NULL || part->attr == NULL || part->n_jobs > CORE_RESTORE_JOBS_MAX ||
		(part->n_jobs > 0 && part->once.len == 0)) {
		return false;
	}
	bytes = wire__restore_part__get_packed_size(part);
	for (size_t i = 0; i < part->n_jobs; i++) {
		bytes += part->jobs[i]->stored != NULL ? part->jobs[i]->stored->len : 0;
	}
	return bytes <= CORE_MESSAGE_MAX + 2 * CORE_OUTPUT_MAX;
}

struct core_restore *core_queue_restore(struct core *c, struct core_name name,
	struct core_bytes part, core_restore_fn *done, void *arg)
{
	Wire__RestorePart *w = wire__restore_part__unpack(NULL, part.len, part.data);
	struct core_restore *r;

	if (!is_valid(w) || name.len > CORE_NAME_MAX) {
		if (w != NULL) {
			wire__restore_part__free_unpacked(w, NULL);
		}
		return NULL;
	}
	r = xcalloc(1, sizeof *r + w->n_jobs * sizeof *r->lost);
	r->node = node_of_core(c);
	r->part = w;
	r->done = done;
	r->arg = arg;
	r->author = author_of_call(r->node);
	r->name_len = (size_t)snprintf(r->name, sizeof r->name, "%.*s%s", (int)name.len,
		(const char *)name.bytes, w->dead ? CORE_QUEUE_DEAD : "");
	r->look = look_at_backup(r->node, w, looked, r);
	return r;
}
