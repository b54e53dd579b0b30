/*
 * repair_test.c - a node does not give up damaged messages while a copy may still come back.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/node/internal.h"
#include "tests/lib/chunk_model.h"

#define MESSAGES 24

static struct chunk_model disks[NODES_MAX];
static uint64_t middle; /* the id of a message that is on the disks */

static bool env_write(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	chunk_model_write(ctx, file, offset, data, len);
	return true;
}

static bool env_rewrite(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	chunk_model_rewrite(ctx, file, offset, data, len);
	return true;
}

static int env_read(void *ctx, uint64_t file, uint64_t offset, void *to, size_t len)
{
	return chunk_model_read_damaged(ctx, file, offset, to, len);
}

static void env_remove(void *ctx, uint64_t file)
{
	chunk_model_remove(ctx, file);
}

static void env_damaged(void *ctx, uint64_t file, uint64_t offset, const char *why)
{
}

static void env_snap_refers(void *ctx)
{
}

/* Node 1 leads. The chunks of node 2 are smaller than those of the others. */
static int setup(void **state)
{
	struct world *w = *state = world_new(3);
	struct core_bytes jobs[MESSAGES];
	const struct core_push all = {.name = name_of(Q), .messages = jobs, .n = MESSAGES};
	struct one o = {0};

	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		w->boxes[id].env.snap_refers = env_snap_refers;
		w->boxes[id].env.backlog = (struct backlog_env){&disks[id], env_write, env_rewrite,
			env_read, env_remove, .damaged = env_damaged};
		w->options.backlog = (struct backlog_limits){1, 1, 4096, id == 2 ? 3 : 4};
		restart(w, id);
	}
	elect(w, 1);
	for (size_t i = 0; i < MESSAGES; i++) {
		jobs[i] = (struct core_bytes){"job", 3};
	}
	(void)core_queue_push(core_at(w, 1), &all, on_done, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	middle = o.result + MESSAGES / 2;
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	for (size_t id = 0; id < NODES_MAX; id++) {
		chunk_model_fini(&disks[id]);
	}
	return 0;
}

/* Damage all chunks on the node's disk, and have the node find that. */
static void damage(struct world *w, uint64_t id)
{
	for (size_t i = 0; i < disks[id].n; i++) {
		chunk_model_damage(&disks[id].files[i], 0, disks[id].files[i].bytes.len);
	}
	damage_search(node_at(w, id)->state);
	flush(w, id);
	assert_int_not_equal(node_at(w, id)->damage.chunks, 0);
}

static void disk_recovers(uint64_t id)
{
	for (size_t i = 0; i < disks[id].n; i++) {
		disks[id].files[i].flips.len = 0;
	}
}

static void assert_never_lost(struct world *w)
{
	for (unsigned ms = 0; ms < 3 * TTL_MS; ms += 50) {
		pass(w, 50);
		assert_int_not_equal(node_at(w, 1)->damage.chunks, 0);
		assert_int_equal(node_at(w, 1)->damage.lost, 0);
	}
}

static void assert_repaired(struct world *w)
{
	pass(w, 2 * TTL_MS);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_int_equal(node_at(w, id)->damage.chunks, 0);
	}
}

/* --- when a chunk is lost ------------------------------------------------------------------- */

static void a_chunk_is_lost_when_no_member_has_a_copy(void **state)
{
	struct world *w = *state;

	for (uint64_t id = 1; id <= 3; id++) {
		damage(w, id);
	}
	pass(w, TTL_MS);
	assert_int_equal(node_at(w, 1)->damage.lost, node_at(w, 1)->damage.chunks);
	disk_recovers(3);
	assert_repaired(w);
}

static void a_member_that_does_not_answer_may_have_a_copy(void **state)
{
	struct world *w = *state;

	keep(w, 2, 1, WIRE__FRAME__BODY_CHUNK_OFFER);
	keep(w, 2, 3, WIRE__FRAME__BODY_CHUNK_OFFER);
	damage(w, 1);
	damage(w, 3);
	assert_never_lost(w);
	(void)release(w, 2, 1);
	(void)release(w, 2, 3);
	assert_repaired(w);
}

static void a_member_without_a_connection_may_have_a_copy(void **state)
{
	struct world *w = *state;

	isolate(w, 2);
	damage(w, 1);
	damage(w, 3);
	assert_never_lost(w);
	heal(w);
	assert_repaired(w);
}

/* Node 2 still waits for an answer of node 3, about chunks that begin at other messages. */
static void a_member_that_repairs_its_own_copy_may_have_one_later(void **state)
{
	struct world *w = *state;

	keep(w, 2, 3, WIRE__FRAME__BODY_CHUNK_WANT);
	for (uint64_t id = 1; id <= 3; id++) {
		damage(w, id);
	}
	assert_never_lost(w);
}

/* --- when a salvage begins ------------------------------------------------------------------ */

/* All logs get an entry that needs a chunk, and then all disks fail. The entry is committed after
 * `outage_ms` without a network. Returns how long the nodes are stalled before the salvage. */
static unsigned ms_until_salvage(struct world *w, uint64_t outage_ms)
{
	static struct one o;
	const struct core_move move = {.queue = serial(w, 1), .ids = &middle, .n = 1};
	unsigned ms = 0;

	keep(w, 2, 1, WIRE__FRAME__BODY_RAFT);
	keep(w, 3, 1, WIRE__FRAME__BODY_RAFT);
	(void)core_queue_move(core_at(w, 1), &move, on_done, &o);
	settle(w);
	for (uint64_t id = 1; id <= 3; id++) {
		damage(w, id);
	}
	settle(w);
	for (uint64_t id = 1; id <= 3; id++) {
		isolate(w, id);
		(void)release(w, id, 1);
	}
	pass(w, outage_ms);
	heal(w);
	for (unsigned i = 0; i < 3 * TTL_MS / 10; i++) {
		bool stalled = false;

		pass(w, 10);
		for (uint64_t id = 1; id <= 3; id++) {
			if (node_at(w, id)->own->stall.salvaged_index != 0) {
				return ms;
			}
			stalled |= node_at(w, id)->damage.stalled;
		}
		ms += stalled ? 10 : 0;
	}
	return UINT32_MAX;
}

static void a_salvage_waits_for_the_disks_but_not_until_the_leases_end(void **state)
{
	assert_in_range(ms_until_salvage(*state, 0), TTL_MS / 4 - 20, TTL_MS / 2);
}

static void without_leases_a_salvage_waits_for_a_whole_ttl(void **state)
{
	assert_in_range(ms_until_salvage(*state, 2 * TTL_MS), TTL_MS - 20, 2 * TTL_MS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_chunk_is_lost_when_no_member_has_a_copy),
		TEST(a_member_that_does_not_answer_may_have_a_copy),
		TEST(a_member_without_a_connection_may_have_a_copy),
		TEST(a_member_that_repairs_its_own_copy_may_have_one_later),
		TEST(a_salvage_waits_for_the_disks_but_not_until_the_leases_end),
		TEST(without_leases_a_salvage_waits_for_a_whole_ttl),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
