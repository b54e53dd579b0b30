/*
 * snapfile.c - the snapshots of one node, on the disk of disk.c.
 *
 * The newest snapshot is durable. The node may be writing one of its own and receiving another one;
 * a crash loses both. Nodes send each other the whole file:
 *
 *     u64 index   u64 term   u64 bytes of configuration   configuration   payload
 */
#include "tests/sim/sim.h"

#include <errno.h>
#include <inttypes.h>

#define HEADER_BYTES (3 * sizeof(uint64_t))

/* --- the file ------------------------------------------------------------------------ */

void snap_file_clear(struct snap_file *f)
{
	free(f->bytes);
	*f = (struct snap_file){0};
}

static void file_append(struct snap_file *f, const void *data, size_t len)
{
	if (f->len + len > f->cap) {
		f->cap = MAX(2 * f->cap, f->len + len);
		f->bytes = xrealloc(f->bytes, f->cap);
	}
	if (len > 0) {
		memcpy(f->bytes + f->len, data, len);
		f->len += len;
	}
}

static uint64_t header_word(const struct snap_file *f, size_t i)
{
	uint64_t v;

	memcpy(&v, f->bytes + i * sizeof v, sizeof v);
	return v;
}

static size_t payload_offset(const struct snap_file *f)
{
	return HEADER_BYTES + header_word(f, 2);
}

bool snap_file_config(const struct snap_file *f, struct raft_config *ret_config)
{
	if (f->len < HEADER_BYTES || f->len < payload_offset(f)) {
		return false;
	}
	return raft_config_decode(f->bytes + HEADER_BYTES, header_word(f, 2), ret_config) == 0;
}

void snapfile_export(struct sim_node *n)
{
	struct disk *d = &n->disk;
	const struct snap_file *f = &d->newest;

	d->exported.len = 0;
	if (f->index != 0 && n->env.backlog.read != NULL) {
		wire_buf_append(&d->exported, f->bytes, payload_offset(f));
		chunkfile_expand(
			n, f->bytes + payload_offset(f), f->len - payload_offset(f), &d->exported);
	}
}

/* Replace the newest snapshot, unless it is newer than `f`. */
static void becomes_newest(struct sim_node *n, struct snap_file *f)
{
	struct disk *d = &n->disk;

	if (f->index >= d->newest.index) {
		d->rewritten = f->index == d->newest.index ? f->index : d->rewritten;
		snap_file_clear(&d->newest);
		d->newest = *f;
		*f = (struct snap_file){0};
		snapfile_export(n);
	} else {
		snap_file_clear(f);
	}
}

static uint64_t write_time(struct sim_node *n, uint64_t *ready_us)
{
	struct sim *s = n->sim;

	*ready_us = MAX(*ready_us, s->now_us) + n->disk.latency_us +
		    rng_below(&s->rng, n->disk.spread_us + 1);
	return *ready_us;
}

/* --- the node's own snapshot --------------------------------------------------------- */

static void env_begin(
	void *ctx, uint64_t index, uint64_t term, const void *config, size_t config_len)
{
	struct sim_node *n = ctx;
	struct disk *d = &n->disk;
	uint64_t header[3] = {index, term, config_len};

	snap_file_clear(&d->own);
	d->own_gen++;
	d->own_buffered = 0;
	d->own.index = index;
	d->own.term = term;
	file_append(&d->own, header, sizeof header);
	file_append(&d->own, config, config_len);
	SIM_TRACE(n->sim, n->id, "snap.begin", "index=%" PRIu64, index);
}

static void env_refers(void *ctx)
{
	((struct sim_node *)ctx)->disk.own.refers = true;
}

static void env_abort(void *ctx)
{
	struct sim_node *n = ctx;

	snap_file_clear(&n->disk.own);
	n->disk.own_gen++;
	n->disk.own_buffered = 0;
}

static void own_does_not_fit(struct sim_node *n)
{
	uint64_t index = n->disk.own.index;

	env_abort(n);
	SIM_TRACE(n->sim, n->id, "snap.no_room", "index=%" PRIu64, index);
	node_snap_no_room(n->node, 0, index);
}

static void own_written(struct sim *s, struct sim_event *e)
{
	struct disk *d = &s->nodes[e->node].disk;

	if (d->own_gen == (uint32_t)e->a && d->full && d->own.index != 0) {
		own_does_not_fit(&s->nodes[e->node]);
	} else if (d->own_gen == (uint32_t)e->a) {
		d->own_buffered -= e->b;
		node_snap_written(s->nodes[e->node].node, d->own_buffered);
	}
}

static void env_snap_append(void *ctx, const void *data, size_t len)
{
	struct sim_node *n = ctx;
	struct disk *d = &n->disk;
	struct sim_event *e;

	sim_hash(n->sim, data, len);
	file_append(&d->own, data, len);
	d->own_buffered += len;
	e = sim_at(n->sim, write_time(n, &d->own_ready_us), n->id, own_written);
	e->a = d->own_gen;
	e->b = len;
}

/* Few snapshots are ever loaded, so load each. Messages that are lost would be missing. */
static void check_newest(struct sim_node *n)
{
	const struct disk *d = &n->disk;
	const size_t at = payload_offset(&d->newest);

	if (sim_has(n->sim, WITH_LOSSES)) {
		return;
	}
	if (d->exported.len > 0) {
		watch_snapshot_state(n, d->exported.data + at, d->exported.len - at);
	} else {
		watch_snapshot_state(n, d->newest.bytes + at, d->newest.len - at);
	}
}

static void own_is_done(struct sim_node *n, struct snap_file *f)
{
	uint64_t index = f->index;

	watch_snapshot(n, f);
	if (f->refers) {
		chunkfile_sync(&n->disk);
	}
	becomes_newest(n, f);
	check_newest(n);
	SIM_TRACE(n->sim, n->id, "snap.done", "index=%" PRIu64, index);
	node_snap_done(n->node, index);
}

static void own_finished(struct sim *s, struct sim_event *e)
{
	struct disk *d = &s->nodes[e->node].disk;

	if (d->own_gen == (uint32_t)e->a) {
		own_is_done(&s->nodes[e->node], &d->own);
	}
}

static void own_published(struct sim *s, struct sim_event *e)
{
	own_is_done(&s->nodes[e->node], &s->nodes[e->node].disk.publishing);
}

/* Half of the time, the snapshot can no longer be aborted, as if its file were being renamed
 * already. */
static void env_finish(void *ctx)
{
	struct sim_node *n = ctx;
	struct disk *d = &n->disk;
	uint64_t at_us = write_time(n, &d->own_ready_us);

	if (d->publishing.index == 0 && rng_permille(&n->sim->rng, 500)) {
		d->publishing = d->own;
		d->own = (struct snap_file){0};
		sim_at(n->sim, at_us, n->id, own_published);
	} else {
		sim_at(n->sim, at_us, n->id, own_finished)->a = d->own_gen;
	}
}

/* --- between nodes ------------------------------------------------------------------- */

static void chunk_is_read(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];
	const struct snap_file *f = &n->disk.newest;
	uint64_t to = e->len & 0xff;
	uint64_t max = e->len >> 8;
	uint64_t index = e->a;
	uint64_t offset = e->b;
	const bool exported = n->disk.exported.len > 0;
	const uint8_t *bytes = exported ? n->disk.exported.data : f->bytes;
	const uint64_t total = exported ? n->disk.exported.len : f->len;

	if (f->index != index || offset > total) {
		node_snap_chunk(n->node, to, index, offset, NULL, 0, 0, -ESTALE);
		return;
	}
	if (f->refers && !chunkfile_can_export(
				 n, f->bytes + payload_offset(f), f->len - payload_offset(f))) {
		node_snap_chunk(n->node, to, index, offset, NULL, 0, 0, -EAGAIN);
		return;
	}
	/* As in daemon/disk/snapshots/peer.c, the length of an export is known only at its end. */
	node_snap_chunk(n->node, to, index, offset, bytes + offset, MIN(max, total - offset),
		f->refers && offset + max < total ? UINT64_C(1) << 48 : total, 0);
}

static void env_read(void *ctx, uint64_t to, uint64_t index, uint64_t offset, size_t max)
{
	struct sim_node *n = ctx;
	struct sim *s = n->sim;
	struct sim_event *e = sim_at(s,
		s->now_us + n->disk.latency_us + rng_below(&s->rng, n->disk.spread_us + 1), n->id,
		chunk_is_read);

	ASSERT(to <= SIM_IDS_MAX);
	e->a = index;
	e->b = offset;
	e->len = to | max << 8;
}

/* A received chunk that is being written to the file. */
struct chunk {
	uint64_t from, index, term, offset;
	bool done;
	size_t len;
	uint8_t data[];
};

/* Stands for the checksum of the file: the sender may have replaced it during the transfer. */
static bool is_mixed(const struct snap_file *got, const struct disk *sender)
{
	const bool exported = sender->exported.len > 0;

	return got->index <= sender->rewritten &&
	       (got->len != (exported ? sender->exported.len : sender->newest.len) ||
		       memcmp(got->bytes, exported ? sender->exported.data : sender->newest.bytes,
			       got->len) != 0);
}

static void chunk_is_kept(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];
	struct disk *d = &n->disk;
	const struct chunk *c = e->data;

	if (d->full) {
		snap_file_clear(&d->received);
		SIM_TRACE(s, n->id, "snap.no_room", "from=%" PRIu64 " index=%" PRIu64, c->from,
			c->index);
		node_snap_no_room(n->node, c->from, c->index);
		return;
	}
	if (c->offset == 0) {
		snap_file_clear(&d->received);
		d->received.index = c->index;
		d->received.term = c->term;
	}
	/* Frames of earlier attempts may arrive late: see CHUNK_MISPLACED in
	 * daemon/disk/snapshots/peer.c. */
	if (c->offset != d->received.len || c->index != d->received.index) {
		node_snap_received(n->node, c->from, c->index,
			c->index == d->received.index ? d->received.len : 0, false);
		return;
	}
	file_append(&d->received, c->data, c->len);
	if (c->done && is_mixed(&d->received, &s->nodes[c->from].disk)) {
		snap_file_clear(&d->received);
		node_snap_received(n->node, c->from, c->index, 0, false);
		return;
	}
	if (c->done) {
		struct raft_config config;

		if (!snap_file_config(&d->received, &config) ||
			header_word(&d->received, 0) != c->index ||
			header_word(&d->received, 1) != c->term) {
			sim_fail(s, "snapshot chunks", "node %" PRIu64 " received no snapshot",
				n->id);
		}
		raft_config_fini(&config);
		becomes_newest(n, &d->received);
	}
	node_snap_received(n->node, c->from, c->index, c->offset + c->len, c->done);
}

static void env_receive(void *ctx, uint64_t from, uint64_t index, uint64_t term, uint64_t offset,
	const void *data, size_t len, bool done)
{
	struct sim_node *n = ctx;
	struct chunk *c = xmalloc(sizeof *c + len);

	sim_hash_u64(n->sim, index, offset);
	*c = (struct chunk){from, index, term, offset, done, len};
	if (len > 0) {
		memcpy(c->data, data, len);
	}
	sim_at(n->sim, write_time(n, &n->disk.received_ready_us), n->id, chunk_is_kept)->data = c;
}

/* --- loading ------------------------------------------------------------------------- */

static int env_load(
	void *ctx, bool first, int (*piece)(void *arg, const void *data, size_t len), void *arg)
{
	struct sim_node *n = ctx;
	struct disk *d = &n->disk;
	const struct snap_file *f = &d->newest;
	size_t len;
	int rc;

	ASSERT(f->index > 0);
	if (first) {
		d->loading = f->index;
		d->loaded = payload_offset(f);
	}
	if (d->loading != f->index) {
		sim_fail(n->sim, "snapshot loading",
			"node %" PRIu64 " loads %" PRIu64 ", and %" PRIu64 " has taken its place",
			n->id, d->loading, f->index);
	}
	len = rng_between(&n->sim->rng, 1, 4096);
	len = MIN(len, f->len - d->loaded);
	rc = piece(arg, f->bytes + d->loaded, len);
	d->loaded += len;
	return rc == 0 ? d->loaded < f->len : rc;
}

void snapfile_env(struct env *env)
{
	env->snap_begin = env_begin;
	env->snap_refers = env_refers;
	env->snap_append = env_snap_append;
	env->snap_finish = env_finish;
	env->snap_abort = env_abort;
	env->snap_read = env_read;
	env->snap_receive = env_receive;
	env->snap_load = env_load;
}
