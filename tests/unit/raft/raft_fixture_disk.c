/*
 * raft_fixture_disk.c - the disks of raft_fixture.c: writes wait in a queue until the test carries
 * them out, or a crash loses them.
 */
#include "tests/unit/raft/raft_fixture_disk.h"

#include <errno.h>

#include <utlist.h>

#include "include/coordfs/util.h"

enum op_kind {
	OP_APPEND,
	OP_TRUNCATE,
	OP_VOTE,
	OP_CHUNK_READ,
	OP_CHUNK_WRITE,
	OP_RESET, /* of the log, behind an installed snapshot */
};

struct disk_op {
	enum op_kind kind;
	uint64_t gen;
	struct raft_entry **entries;
	size_t n;
	uint64_t from; /* truncate: index; chunks: the other server */
	uint64_t term;
	uint64_t vote;
	uint64_t index;
	uint64_t offset;
	size_t max;
	bool done;
	struct raft_config config;
	struct disk_op *prev, *next;
};

/* --- the queue --------------------------------------------------------------------------- */

static struct disk_op *op_new(struct server *s, enum op_kind kind)
{
	struct disk_op *op = xcalloc(1, sizeof *op);

	op->kind = kind;
	DL_APPEND(s->ops, op);
	return op;
}

static void op_free(struct server *s, struct disk_op *op)
{
	DL_DELETE(s->ops, op);
	for (size_t i = 0; i < op->n; i++) {
		raft_entry_unref(op->entries[i]);
	}
	free(op->entries);
	raft_config_fini(&op->config);
	free(op);
}

static void env_append(void *ctx, uint64_t gen, struct raft_entry *const *entries, size_t n)
{
	struct server *s = ctx;
	struct disk_op *op = op_new(s, OP_APPEND);

	op->gen = gen;
	op->n = n;
	op->entries = xmemdup(entries, n * sizeof op->entries[0]);
	for (size_t i = 0; i < n; i++) {
		(void)raft_entry_ref(entries[i]);
		history_saw_entry(s->f->history, entries[i]);
	}
}

static void env_truncate(void *ctx, uint64_t from)
{
	op_new(ctx, OP_TRUNCATE)->from = from;
}

static void env_save_vote(void *ctx, uint64_t term, uint64_t vote)
{
	struct disk_op *op = op_new(ctx, OP_VOTE);

	op->term = term;
	op->vote = vote;
}

static void env_snapshot_read(void *ctx, uint64_t to, uint64_t index, uint64_t offset, size_t max)
{
	struct disk_op *op = op_new(ctx, OP_CHUNK_READ);

	op->from = to;
	op->index = index;
	op->offset = offset;
	op->max = max;
}

/* Each byte shows which snapshot it belongs to. */
static uint8_t snapshot_byte(const struct snapshot_file *file, uint64_t at)
{
	uint64_t words[2] = {file->index, file->digest};

	return at < sizeof words ? ((uint8_t *)words)[at] : (uint8_t)(file->digest + at);
}

static void env_snapshot_write(void *ctx, const struct raft_msg *m)
{
	struct server *s = ctx;
	struct disk_op *op = op_new(s, OP_CHUNK_WRITE);
	int rc;

	if (m->offset == 0) {
		s->incoming_len = 0;
	}
	assert_int_equal(m->offset, s->incoming_len);
	s->incoming = xrealloc(s->incoming, s->incoming_len + m->data_len);
	memcpy(s->incoming + s->incoming_len, m->data, m->data_len);
	s->incoming_len += m->data_len;
	s->chunks_written++;
	op->from = m->from;
	op->index = m->index;
	op->term = m->log_term;
	op->offset = s->incoming_len;
	op->done = m->done;
	rc = raft_config_copy(m->config, &op->config);
	assert_int_equal(rc, 0);
}

void disk_lose_ops(struct server *s)
{
	while (s->ops != NULL) {
		op_free(s, s->ops);
	}
}

void disk_make_env(struct raft_env *env)
{
	env->append = env_append;
	env->truncate = env_truncate;
	env->save_vote = env_save_vote;
	env->snapshot_read = env_snapshot_read;
	env->snapshot_write = env_snapshot_write;
}

/* --- carrying out operations ------------------------------------------------------------- */

void disk_forget_from(struct server *s, size_t n)
{
	while (s->n_entries > n) {
		raft_entry_unref(s->entries[--s->n_entries]);
	}
}

static void write_entries(struct server *s, const struct disk_op *op)
{
	s->entries = xrealloc(s->entries, (s->n_entries + op->n) * sizeof s->entries[0]);
	for (size_t i = 0; i < op->n; i++) {
		if (s->n_entries > 0) {
			assert_int_equal(
				op->entries[i]->index, s->entries[s->n_entries - 1]->index + 1);
		}
		s->entries[s->n_entries++] = raft_entry_ref(op->entries[i]);
	}
}

static void truncate_entries(struct server *s, uint64_t from)
{
	while (s->n_entries > 0 && s->entries[s->n_entries - 1]->index >= from) {
		disk_forget_from(s, s->n_entries - 1);
	}
}

static void read_chunk(struct server *s, const struct disk_op *op)
{
	size_t total = s->f->snapshot_bytes;
	uint8_t data[4096];
	size_t len = op->offset < total ? MIN(op->max, total - op->offset) : 0;

	if (op->index != s->snapshot.index) {
		raft_snapshot_chunk(s->raft, op->from, op->index, op->offset, NULL, 0, 0, -ESTALE);
		return;
	}
	assert_true(len <= sizeof data);
	for (size_t i = 0; i < len; i++) {
		data[i] = snapshot_byte(&s->snapshot, op->offset + i);
	}
	raft_snapshot_chunk(s->raft, op->from, op->index, op->offset, data, len, total, 0);
}

/* The snapshot file is durable, but the log on the disk is unchanged: a crash may come here. */
static void keep_snapshot(struct server *s, struct disk_op *op)
{
	struct disk_op *reset;
	uint64_t words[2];

	assert_true(op->offset == s->incoming_len && s->incoming_len >= sizeof words);
	memcpy(words, s->incoming, sizeof words);
	assert_int_equal(words[0], op->index);
	raft_config_fini(&s->snapshot.config);
	s->snapshot = (struct snapshot_file){
		.index = op->index, .term = op->term, .config = op->config, .digest = words[1]};
	op->config = (struct raft_config){.n = 0};
	for (size_t i = 0; i < s->incoming_len; i++) {
		assert_int_equal(s->incoming[i], snapshot_byte(&s->snapshot, i));
	}
	/* Flush as a driver does in each turn: what was received before is written first. */
	flush(s->f, s->id);
	reset = op_new(s, OP_RESET);
	reset->from = op->from;
	reset->index = op->index;
	reset->offset = op->offset;
}

static void install_snapshot(struct server *s, const struct disk_op *op)
{
	disk_forget_from(s, 0);
	s->applied = s->snapshot.index;
	s->digest = s->snapshot.digest;
	assert_int_equal(s->digest, history_digest_at(s->f->history, s->applied));
	raft_snapshot_written(s->raft, op->from, op->index, op->offset, true);
}

static void carry_out(struct server *s, struct disk_op *op, bool tell)
{
	switch (op->kind) {
	case OP_APPEND:
		write_entries(s, op);
		if (tell) {
			raft_log_durable(s->raft, op->gen, op->entries[op->n - 1]->index);
		}
		break;
	case OP_TRUNCATE:
		truncate_entries(s, op->from);
		break;
	case OP_VOTE:
		s->term = op->term;
		s->vote = op->vote;
		if (tell) {
			raft_vote_durable(s->raft, op->term, op->vote);
		}
		break;
	case OP_CHUNK_READ:
		read_chunk(s, op);
		break;
	case OP_CHUNK_WRITE:
		if (op->done) {
			keep_snapshot(s, op);
		} else {
			raft_snapshot_written(s->raft, op->from, op->index, op->offset, false);
		}
		break;
	case OP_RESET:
		install_snapshot(s, op);
		break;
	}
}

bool disk_work(struct fixture *f, uint64_t id, bool tell)
{
	struct server *s = server(f, id);
	struct disk_op *op = s->ops;

	if (s->raft == NULL || op == NULL) {
		return false;
	}
	carry_out(s, op, tell);
	op_free(s, op);
	return true;
}

void hold_disk(struct fixture *f, uint64_t id)
{
	server(f, id)->disk_held = true;
}

void release_disk(struct fixture *f, uint64_t id)
{
	server(f, id)->disk_held = false;
}

void take_snapshot(struct fixture *f, uint64_t id)
{
	struct server *s = server(f, id);
	uint64_t index = raft_applied(s->raft);
	struct raft_config config;
	uint64_t first;
	size_t gone = 0;

	if (index <= s->snapshot.index) {
		return;
	}
	assert_int_equal(raft_config_copy(raft_config_at(s->raft, index), &config), 0);
	raft_config_fini(&s->snapshot.config);
	s->snapshot = (struct snapshot_file){.index = index,
		.term = raft_term_at(s->raft, index),
		.config = config,
		.digest = s->digest};
	first = raft_snapshot_taken(s->raft, index);
	while (gone < s->n_entries && s->entries[gone]->index < first) {
		raft_entry_unref(s->entries[gone++]);
	}
	if (gone > 0) {
		s->n_entries -= gone;
		memmove(s->entries, s->entries + gone, s->n_entries * sizeof s->entries[0]);
	}
}
