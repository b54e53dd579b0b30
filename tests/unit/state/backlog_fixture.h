/*
 * backlog_fixture.h - a state with chunk files in memory, and its snapshots.
 */
#ifndef TESTS_BACKLOG_FIXTURE_H
#define TESTS_BACKLOG_FIXTURE_H

#include "tests/unit/state/queue_state_fixture.h"

#include "tests/lib/chunk_model.h"

static const struct backlog_limits limits = {
	.memory_bytes = 200, .ends_bytes = 1000, .file_bytes = 600, .chunk_messages = 4};

struct disk_fixture {
	struct state_fixture *f;
	struct chunk_model files;
	struct backlog_env env;
	struct backlog *backlog;
	struct wire_buf newest; /* the durable snapshot */
	bool full;
	int read_error;
	unsigned reads;
	uint64_t punched; /* bytes */
	char damage[128];
};

static inline bool env_write(
	void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	struct disk_fixture *d = ctx;

	if (!d->full) {
		chunk_model_write(&d->files, file, offset, data, len);
	}
	return !d->full;
}

static inline int env_read(void *ctx, uint64_t file, uint64_t offset, void *to, size_t len)
{
	struct disk_fixture *d = ctx;

	d->reads++;
	return d->read_error < 0 ? d->read_error
				 : chunk_model_read_damaged(&d->files, file, offset, to, len);
}

static inline bool env_rewrite(
	void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	struct disk_fixture *d = ctx;

	if (!d->full) {
		chunk_model_rewrite(&d->files, file, offset, data, len);
	}
	return !d->full;
}

static inline void env_punch(void *ctx, uint64_t file, uint64_t offset, uint64_t len)
{
	struct disk_fixture *d = ctx;

	chunk_model_damage(chunk_model_find(&d->files, file), offset, len);
	d->punched += len;
}

static inline void env_remove(void *ctx, uint64_t file)
{
	chunk_model_remove(&((struct disk_fixture *)ctx)->files, file);
}

static inline void env_damaged(void *ctx, uint64_t file, uint64_t offset, const char *why)
{
	struct disk_fixture *d = ctx;

	(void)snprintf(
		d->damage, sizeof d->damage, "%u at %u: %s", (unsigned)file, (unsigned)offset, why);
}

static inline struct backlog_env disk_env_of(struct disk_fixture *d)
{
	return (struct backlog_env){
		d, env_write, env_rewrite, env_read, env_remove, env_punch, env_damaged, false, 0};
}

static inline void disk_fini(struct disk_fixture *d)
{
	backlog_free(d->backlog);
	chunk_model_fini(&d->files);
	wire_buf_fini(&d->newest);
}

static inline int disk_setup(void **state)
{
	struct disk_fixture *d = xcalloc(1, sizeof *d);

	d->f = fixture_new(NULL, 1);
	d->env = disk_env_of(d);
	d->backlog = backlog_new(&limits, &d->env, NULL, 0);
	state_set_backlog(d->f->state, d->backlog);
	*state = d;
	return 0;
}

static inline int disk_teardown(void **state)
{
	struct disk_fixture *d = *state;

	fixture_free(d->f);
	disk_fini(d);
	free(d);
	return 0;
}

static inline void push_many(struct state_fixture *f, const char *name, unsigned n)
{
	for (unsigned i = 0; i < n; i++) {
		char text[32];

		(void)snprintf(text, sizeof text, "%020u", i);
		(void)push_one(f, name, text);
	}
}

static inline void ack_all(struct state_fixture *f, const char *name)
{
	for (uint64_t id; (id = queue_first_id(queue_named(f, name))) != 0;) {
		ack(f, name, id);
	}
}

static inline struct state_snapshot *snapshot_begin(struct disk_fixture *d)
{
	backlog_snapshot_begins(d->backlog, state_index(d->f->state), true);
	return state_snapshot_begin_referring(d->f->state);
}

/* Takes `out`. */
static inline void snapshot_end(
	struct disk_fixture *d, struct state_snapshot *snap, struct wire_buf *out)
{
	while (state_snapshot_next(snap, 1000, out)) {
	}
	wire_buf_fini(&d->newest);
	d->newest = *out;
	*out = (struct wire_buf){0};
	backlog_snapshot_done(d->backlog, state_snapshot_index(snap));
	state_snapshot_free(snap);
}

static inline void snapshot(struct disk_fixture *d)
{
	create(d->f, "other", false); /* so that it has a new index */
	snapshot_end(d, snapshot_begin(d), &(struct wire_buf){0});
}

static inline int restore_with(
	const struct wire_buf *from, struct backlog *b, struct state **ret_state)
{
	struct state_restore *r = state_restore_new(NULL);

	state_restore_set_backlog(r, b);
	(void)state_restore_feed(r, from->data, from->len); /* the end has the error, too */
	return state_restore_end(r, ret_state);
}

/* Start from these bytes, as a new process would. */
static inline int restart_from(struct disk_fixture *d, const struct wire_buf *from)
{
	CLEANUP(freep) struct backlog_found *found = chunk_model_list(&d->files);
	int rc;

	state_free(TAKE(d->f->state));
	backlog_free(d->backlog);
	d->env.numbers_after = d->files.last_number;
	d->backlog = backlog_new(&limits, &d->env, found, d->files.n);
	rc = restore_with(from, d->backlog, &d->f->state);
	if (rc == 0) {
		state_set_hooks(d->f->state, hooks_of(d->f));
		backlog_started(d->backlog, state_index(d->f->state));
	}
	return rc;
}

/* The newest snapshot, with its chunks written out, gives this digest without a disk. */
static inline void assert_export(struct disk_fixture *d, uint64_t digest)
{
	struct wire_buf whole = {0};
	struct state *s = NULL;

	assert_int_equal(chunk_model_expand(&d->env, d->newest.data, d->newest.len, &whole), 0);
	assert_int_equal(restore_with(&whole, NULL, &s), 0);
	state_check(s);
	assert_int_equal(state_digest(s), digest);
	state_free(s);
	wire_buf_fini(&whole);
}

static inline uint64_t in_memory(const struct disk_fixture *d)
{
	const struct messages *m = &queue_named(d->f, "q")->messages;
	uint64_t n = 0;

	for (size_t i = 0; i < m->n; i++) {
		n += m->chunks[m->first + i]->slots != NULL ? m->chunks[m->first + i]->n : 0;
	}
	return n;
}

#define DISK_TEST(test) cmocka_unit_test_setup_teardown(test, disk_setup, disk_teardown)

#endif
