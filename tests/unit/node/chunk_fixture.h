/*
 * chunk_fixture.h - nodes that keep their backlog in chunk files, which a test can damage.
 */
#ifndef TESTS_CHUNK_FIXTURE_H
#define TESTS_CHUNK_FIXTURE_H

#include "tests/unit/node/queue_node_fixture.h"

#include "core/node/internal.h"
#include "tests/lib/chunk_model.h"

static struct chunk_model disks[NODES_MAX];

static inline bool env_write(
	void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	chunk_model_write(ctx, file, offset, data, len);
	return true;
}

static inline bool env_rewrite(
	void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	chunk_model_rewrite(ctx, file, offset, data, len);
	return true;
}

static inline int env_read(void *ctx, uint64_t file, uint64_t offset, void *to, size_t len)
{
	return chunk_model_read_damaged(ctx, file, offset, to, len);
}

static inline void env_remove(void *ctx, uint64_t file)
{
	chunk_model_remove(ctx, file);
}

static inline void env_damaged(void *ctx, uint64_t file, uint64_t offset, const char *why)
{
}

static inline void env_snap_refers(void *ctx)
{
}

static inline void restart_with_chunks(struct world *w, uint64_t id, uint32_t chunk_messages)
{
	crash(w, id);
	w->boxes[id].env.snap_refers = env_snap_refers;
	w->boxes[id].env.backlog = (struct backlog_env){
		&disks[id], env_write, env_rewrite, env_read, env_remove, .damaged = env_damaged};
	w->options.backlog = (struct backlog_limits){1, 1, 4096, chunk_messages};
	restart(w, id);
}

static inline void disks_fini(void)
{
	for (size_t id = 0; id < NODES_MAX; id++) {
		chunk_model_fini(&disks[id]);
	}
}

static inline void take_snapshot(struct world *w, uint64_t id)
{
	const uint64_t index = core_snapshot_take(core_at(w, id));

	flush(w, id);
	a_while(w);
	assert_true(raft_snapshot_index(node_at(w, id)->raft) >= index);
}

static inline void spoil(uint64_t id)
{
	for (size_t i = 0; i < disks[id].n; i++) {
		chunk_model_damage(&disks[id].files[i], 0, disks[id].files[i].bytes.len);
	}
}

/* Damage all chunks on the node's disk, and have the node find that. */
static inline void damage(struct world *w, uint64_t id)
{
	spoil(id);
	damage_search(node_at(w, id)->state);
	assert_int_not_equal(backlog_usage(node_at(w, id)->own->disk_queues.backlog).damaged, 0);
	flush(w, id);
}

static inline void disk_recovers(uint64_t id)
{
	for (size_t i = 0; i < disks[id].n; i++) {
		disks[id].files[i].flips.len = 0;
	}
}

#endif
