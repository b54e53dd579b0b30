/*
 * chunkfile.c - the chunk files of one node, in runs with --backlog.
 *
 * Chunks have a few messages, and files a few chunks. Bytes become durable only with a snapshot
 * that says that it refers to them; a crash keeps any part of the others, with wrong bytes in it.
 * The newest snapshot must be readable with all its chunks at every moment.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>

static bool env_write(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	struct sim_node *n = ctx;

	if (!n->disk.full) {
		SIM_TRACE(n->sim, n->id, "chunk.write", "file=%" PRIu64 " offset=%" PRIu64, file,
			offset);
		chunk_model_write(&n->disk.chunks, file, offset, data, len);
	}
	return !n->disk.full;
}

static int env_read(void *ctx, uint64_t file, uint64_t offset, void *to, size_t len)
{
	return chunk_model_read(&((struct sim_node *)ctx)->disk.chunks, file, offset, to, len);
}

static void env_remove(void *ctx, uint64_t file)
{
	struct sim_node *n = ctx;

	SIM_TRACE(n->sim, n->id, "chunk.remove", "file=%" PRIu64, file);
	chunk_model_remove(&n->disk.chunks, file);
	snapfile_export(n);
}

static void env_damaged(void *ctx, uint64_t file, uint64_t offset, const char *why)
{
	struct sim_node *n = ctx;

	sim_fail(n->sim, "chunk files",
		"node %" PRIu64 ", file %" PRIu64 ", offset %" PRIu64 ": %s", n->id, file, offset,
		why);
}

void chunkfile_env(struct sim_node *n)
{
	struct rng own = {n->sim->options.seed ^ UINT64_C(0x6261636b6c6f67) ^ n->id << 56};

	if (!sim_has(n->sim, WITH_BACKLOG)) {
		return;
	}
	n->env.backlog = (struct backlog_env){.ctx = n,
		.write = env_write,
		.read = env_read,
		.remove = env_remove,
		.damaged = env_damaged};
	n->options.backlog.chunk_messages = (uint32_t)rng_between(&own, 1, 3);
	n->options.backlog.memory_bytes = rng_magnitude(&own, 1, 200);
	n->options.backlog.file_bytes = (uint32_t)rng_magnitude(&own, 20, 2000);
}

void chunkfile_sync(struct disk *d)
{
	for (size_t i = 0; i < d->chunks.n; i++) {
		d->chunks.files[i].synced = d->chunks.files[i].bytes.len;
	}
}

void chunkfile_crash(struct sim_node *n)
{
	struct chunk_model *m = &n->disk.chunks;
	struct rng *rng = &n->sim->rng;

	for (size_t i = m->n; i-- > 0;) {
		struct model_file *f = &m->files[i];

		f->bytes.len = rng_between(rng, f->synced, f->bytes.len);
		if (f->bytes.len > f->synced) {
			f->bytes.data[rng_between(rng, f->synced, f->bytes.len - 1)] ^= 0xff;
		}
		if (f->synced == 0 && rng_permille(rng, 500)) {
			chunk_model_remove(m, f->number);
		}
	}
	snapfile_export(n);
}
