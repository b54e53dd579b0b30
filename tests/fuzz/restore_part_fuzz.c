/*
 * restore_part_fuzz.c - fuzzes a part of a backup, from its decoder to the state of a server.
 *
 * Whatever the part has, it is answered, the state keeps its invariants and can be restored from a
 * snapshot, and the same part adds nothing a second time.
 */
#include "tests/fuzz/fuzz.h"

#include "include/coordfs/backup.h"
#include "core/base/base.h"
#include "core/state/queues/queue.h"
#include "tests/invariants/invariants.h"
#include "tests/unit/node/node_fixture.h"

static const struct core_name name = {"q", 1};

/* core_restore_fn */
static void restored(void *is_answered, enum status st, const struct core_restored *result)
{
	*(bool *)is_answered = true;
}

/* Returns the number of jobs in all queues afterwards. */
static uint64_t send_part(struct world *w, struct core_bytes part)
{
	const struct state *s = node_state(node_at(w, 1));
	bool is_answered = false;
	uint64_t jobs = 0;

	if (core_queue_restore(core_at(w, 1), name, part, restored, &is_answered) != NULL) {
		for (unsigned ms = 0; !is_answered && ms < TTL_MS; ms += 10) {
			pass(w, 10);
		}
		ASSERT(is_answered);
	}
	state_check(s);
	for (const struct queue *q = state_queues(s); q != NULL; q = q->next) {
		jobs += q->messages.depth;
	}
	return jobs;
}

/* Dead letters need their queue. */
static void make_queue(struct world *w)
{
	Wire__QueueSetAttr attr = WIRE__QUEUE_SET_ATTR__INIT;
	Wire__RestorePart part = WIRE__RESTORE_PART__INIT;
	uint8_t packed[16];

	part.attr = &attr;
	(void)send_part(w, (struct core_bytes){packed, wire__restore_part__pack(&part, packed)});
}

static void check_snapshot(struct state *s)
{
	struct state_snapshot *snap = state_snapshot_begin(s);
	struct state_restore *r = state_restore_new(NULL);
	struct wire_buf bytes = {0};
	struct state *again = NULL;

	while (state_snapshot_next(snap, SIZE_MAX, &bytes)) {
	}
	state_snapshot_free(snap);
	ASSERT(state_restore_feed(r, bytes.data, bytes.len) == 0);
	ASSERT(state_restore_end(r, &again) == 0);
	ASSERT(state_digest(again) == state_digest(s));
	state_free(again);
	wire_buf_fini(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	Wire__RestorePart *part = wire__restore_part__unpack(NULL, size, data);
	struct world *w;
	uint64_t jobs;

	if (part == NULL) {
		return 0;
	}
	w = world_new(1);
	(void)settled_leader(w);
	if (part->dead) {
		make_queue(w);
	}
	jobs = send_part(w, (struct core_bytes){data, size});
	ASSERT(jobs <= part->n_jobs);
	ASSERT(send_part(w, (struct core_bytes){data, size}) == jobs);
	check_snapshot(node_at(w, 1)->state);
	world_free(w);
	wire__restore_part__free_unpacked(part, NULL);
	return 0;
}
