/*
 * backup_parts.c - walks through a queue, its delayed jobs and its dead letters: see
 * backup_parts.h.
 */
#include "daemon/disk/backup_parts.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/backup.h"
#include "include/coordfs/util.h"
#include "core/state/backlog/backlog.h"
#include "core/state/queues/queue.h"
#include "core/state/state.h"
#include "core/store/store.h"

#define PART_BYTES (512u << 10) /* well within a push; a larger job is a part of its own */
#define JOB_OVERHEAD 96u        /* more than the numbers and tags of a job take in a part */

/* In the order in which they are sent. */
enum section {
	SECTION_QUEUE, /* no jobs */
	SECTION_WAITING,
	SECTION_RETRIES,
	SECTION_DELAYED,
	SECTION_DEAD_QUEUE, /* no jobs: dead letters have settings of their own */
	SECTION_DEAD,
	SECTIONS_,
};

struct backup_parts {
	const struct state *state; /* borrowed, as are the queues */
	const struct queue *queue, *dead;
	struct snap_id id;
	enum section section;
	uint64_t last_id; /* of the section's jobs that earlier parts have passed */
	char once[128];
	Wire__RestorePart part;
	Wire__QueueSetAttr attr;
	Wire__LookedMessage *refs[CORE_RESTORE_JOBS_MAX];
	Wire__LookedMessage jobs[CORE_RESTORE_JOBS_MAX];
	Wire__StoredBytes stored[CORE_RESTORE_JOBS_MAX];
};

struct backup_parts *backup_parts_new(
	const struct state *s, struct snap_id id, const struct queue *q)
{
	struct backup_parts *p = xcalloc(1, sizeof *p);

	p->state = s;
	p->queue = q;
	p->dead = queue_dead_letters(s, q);
	p->id = id;
	return p;
}

void backup_parts_free(struct backup_parts *p)
{
	free(p);
}

uint64_t backup_parts_jobs(const struct backup_parts *p)
{
	return queue_load(p->queue) + (p->dead != NULL ? p->dead->messages.depth : 0);
}

/* --- one job --------------------------------------------------------------------------- */

/* The Unix time at which the delay began; 0: the delay is a Unix time itself. */
static uint64_t began_unix_ms(const struct backup_parts *p, const struct retry *r)
{
	return r->failed_unix_ms != 0
		       ? r->failed_unix_ms + (uint64_t)state_time(p->state).stepped_ms
		       : 0;
}

/* A job that its worker has put off awaits no retry: its delay began after its last failure. */
static bool awaits_retry(
	const struct backup_parts *p, const struct queue *q, const struct message *m)
{
	const struct retry *r = queue_retry(q, m->id);
	const uint64_t failed_unix_ms = label_texts(queue_label(q, m->id)).failed_unix_ms;

	return r->delivered && m->deliveries > 0 &&
	       (failed_unix_ms == 0 || began_unix_ms(p, r) <= failed_unix_ms);
}

static bool is_of_section(
	const struct backup_parts *p, const struct queue *q, const struct message *m)
{
	return q->of == NULL || awaits_retry(p, q, m) == (p->section == SECTION_RETRIES);
}

static size_t size_of(const struct queue *q, const struct message *m)
{
	const struct label_texts t = label_texts(queue_label(q, m->id));

	return JOB_OVERHEAD + m->len + t.key.len + t.reason.len + t.output.len;
}

static void add_job(struct backup_parts *p, const struct queue *q, const struct message *m)
{
	const struct label_texts t = label_texts(queue_label(q, m->id));
	const size_t i = p->part.n_jobs++;
	Wire__LookedMessage *w = p->refs[i] = &p->jobs[i];

	wire__looked_message__init(w);
	w->public_id = queue_public_id(q, m->id);
	w->key = wire_name(t.key.data, t.key.len);
	if (m->len > 0 && is_stored(&m->stored)) {
		w->stored = &p->stored[i];
		stored_to_wire(&m->stored, m->len, w->stored);
	} else {
		w->data = wire_name(m->data, m->len);
	}
	if (p->section == SECTION_DELAYED) {
		const struct retry *r = queue_retry(q, m->id);
		const uint64_t began_ms = began_unix_ms(p, r);

		w->due_unix_ms = began_ms + MIN(r->delay_ms, UINT64_MAX - began_ms);
	} else if (p->section == SECTION_DEAD) {
		w->deliveries = m->deliveries;
		w->reason = wire_name(t.reason.data, t.reason.len);
		w->output = wire_name(t.output.data, t.output.len);
		w->failed_unix_ms = t.failed_unix_ms;
	}
}

/* --- one part -------------------------------------------------------------------------- */

/* `of`: the queue, or its dead letters. */
static void begin_part(struct backup_parts *p, const struct queue *of)
{
	wire__queue_set_attr__init(&p->attr);
	p->attr.uid = of->attr.uid;
	p->attr.gid = of->attr.gid;
	p->attr.mode = of->attr.mode;
	QUEUE_SETTINGS_COPY(&p->attr, &of->attr);
	wire__restore_part__init(&p->part);
	p->part.cluster = state_cluster(p->state);
	p->part.dead = of == p->dead;
	p->part.attr = &p->attr;
	p->part.jobs = p->refs;
}

/* Add the next jobs of the section, which are in `q`. It may be NULL. Returns 0 or -EIO. */
static int fill_part(struct backup_parts *p, const struct queue *q)
{
	const int len =
		snprintf(p->once, sizeof p->once, "%" PRIx64 " %" PRIx64 " %" PRIx64 " %d %" PRIx64,
			p->part.cluster, p->id.term, p->id.index, (int)p->section, p->last_id);
	size_t bytes = 0;
	struct message m;

	p->part.once = wire_name(p->once, (size_t)len);
	while (q != NULL && p->last_id < queue_last_id(q) &&
		p->part.n_jobs < CORE_RESTORE_JOBS_MAX) {
		if (p->part.n_jobs == 0) {
			backlog_trim(q->backlog); /* later on, the part has borrowed bytes */
		}
		if (!queue_message_from(q, p->last_id + 1, &m)) {
			return -EIO;
		}
		bytes += size_of(q, &m); /* of other jobs too, as their chunks stay in memory */
		if (bytes > PART_BYTES && p->part.n_jobs > 0) {
			break;
		}
		if (is_of_section(p, q, &m)) {
			add_job(p, q, &m);
		} else if (p->part.n_jobs == 0) {
			bytes = 0;
		}
		p->last_id = m.id;
	}
	return 0;
}

static enum job_place place_of(enum section section)
{
	if (section >= SECTION_DEAD_QUEUE) {
		return PLACE_DEAD;
	}
	return section == SECTION_DELAYED ? PLACE_DELAYED : PLACE_WAITING;
}

int backup_parts_next(struct backup_parts *p, struct backup_part *ret_part)
{
	for (; p->section < (p->dead != NULL ? SECTIONS_ : SECTION_DEAD_QUEUE); p->section++) {
		const struct queue *of = p->section >= SECTION_DEAD_QUEUE ? p->dead : p->queue;
		const bool in_delayed =
			p->section == SECTION_RETRIES || p->section == SECTION_DELAYED;

		*ret_part = (struct backup_part){&p->part, place_of(p->section)};
		begin_part(p, of);
		if (p->section == SECTION_QUEUE || p->section == SECTION_DEAD_QUEUE) {
			p->section++;
			return 1;
		}
		if (fill_part(p, in_delayed ? of->delayed : of) < 0) {
			return -EIO;
		}
		if (p->part.n_jobs > 0) {
			return 1;
		}
		p->last_id = 0;
	}
	return 0;
}
