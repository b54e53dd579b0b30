/*
 * scrub.c - reads the newest snapshot and all chunks on disk in the background: see repair.h.
 *
 * A pass begins every --check-every, and the first one soon after the start, as a node may be
 * restarted more often than that. Its steps are paced so that it takes at most half of that time.
 * The env reads in a helper thread, and reports what is damaged.
 *
 * With each pass, the node also compares its state with the other servers: see comparison.h.
 */
#include "core/node/internal.h"

/* Arbitrary: the disk is busy with other work at a start. */
#define FIRST_PASS_MS 60000u
/* Arbitrary: 4 MiB a second, in reads that do not delay the log by much. */
#define STEP_BYTES (1u << 20)
#define STEP_CHUNKS 64
#define PAUSE_MS_MAX 250u
/* Arbitrary: a dying disk is not read at full speed all the time. */
#define HURRY_EVERY_MS 600000u

static uint64_t pause_ms(const struct node *n)
{
	const uint64_t bytes = backlog_usage(backlog_of(n)).used_bytes + n->own->compaction.bytes;

	return n->own->scrub.hurried
		       ? 0
		       : MIN(n->o.check_ms / 2 / (bytes / STEP_BYTES + 1), PAUSE_MS_MAX);
}

static void check_snapshot(struct node *n, bool first)
{
	struct scrub *s = &n->own->scrub;

	s->step = SCRUB_SNAPSHOT;
	s->busy = true;
	s->known_index = first ? raft_snapshot_index(n->raft) : s->known_index;
	n->env->check_snapshot(n->env->ctx, first);
}

static void check_chunks(struct node *n)
{
	struct scrub *s = &n->own->scrub;
	struct chunk_place places[STEP_CHUNKS];
	size_t count = 0;

	for (size_t bytes = 0; count < STEP_CHUNKS && bytes < STEP_BYTES &&
			       damage_walk(n->state, &s->at, &places[count]);) {
		bytes += places[count++].len;
	}
	if (count > 0) {
		s->busy = true;
		n->env->check_chunks(n->env->ctx, places, count);
		return;
	}
	TRACE(&n->o.raft.trace, TRACE_DEBUG, "check.done", "damaged=%" PRIu64, n->damage.chunks);
	s->step = SCRUB_RESTS;
	s->hurried = false;
}

void scrub_tick(struct node *n)
{
	struct scrub *s = &n->own->scrub;

	if (s->due_ms == 0) {
		s->due_ms = n->now_ms + MIN(n->o.check_ms, FIRST_PASS_MS);
	}
	if (n->env->check_chunks == NULL || s->busy || n->now_ms < s->step_ms || n->stopping) {
		return;
	}
	if (s->step == SCRUB_SNAPSHOT) {
		check_snapshot(n, false);
	} else if (s->step == SCRUB_CHUNKS) {
		check_chunks(n);
	} else if (n->now_ms >= s->due_ms) {
		s->due_ms = n->now_ms + n->o.check_ms;
		s->at = (struct backlog_cursor){0};
		comparison_request(n);
		check_snapshot(n, true);
	}
}

void node_checked(struct node *n, bool more)
{
	struct scrub *s = &n->own->scrub;

	s->busy = false;
	s->step = more ? SCRUB_SNAPSHOT : SCRUB_CHUNKS;
	s->step_ms = n->now_ms + pause_ms(n);
	scrub_tick(n);
}

void scrub_hurry(struct node *n)
{
	struct scrub *s = &n->own->scrub;

	if (n->now_ms >= s->hurried_ms) {
		s->hurried_ms = n->now_ms + HURRY_EVERY_MS;
		s->hurried = true;
		s->due_ms = MAX(n->now_ms, 1);
	}
}

/* A pass that is under way goes on with its chunks afterwards; else there are none to check. */
void scrub_snapshot(struct node *n)
{
	struct scrub *s = &n->own->scrub;

	if (n->env->check_snapshot != NULL && !s->busy &&
		s->known_index != raft_snapshot_index(n->raft)) {
		s->at.queue = s->step == SCRUB_RESTS ? UINT64_MAX : s->at.queue;
		check_snapshot(n, true);
	}
}
