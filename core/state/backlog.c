/*
 * backlog.c - which chunks go to disk, and when a chunk file can be removed: see backlog.h.
 */
#include "core/state/internal.h"

#include <errno.h>

#include "core/state/plant.h"

/* Arbitrary: each snapshot writes this much again, so it is a small part of the log between two. */
#define MEMORY_BYTES_MAX (8u << 20)
#define FILE_BYTES_MIN (256u << 10)
#define FILE_BYTES_MAX (32u << 20)
/* Memory that a chunk on disk still takes: both structs, and a pointer in its queue. */
#define HEADER_BYTES 176u
/* The rest of a file is copied if less than one part in so many is used. Arbitrary. */
#define SPARSE_PARTS 4

struct backlog_file {
	uint64_t number;
	uint64_t bytes;
	uint64_t used;        /* bytes of the chunks that are in it */
	uint64_t used_before; /* the same when the last snapshot began */
	bool sparse;          /* the snapshot moves its chunks to the current file */
	uint64_t remove_at;   /* no snapshot from this index on refers to it; 0: not known */
	UT_hash_handle hh;    /* backlog->files */
};

/* Chunks in memory, the oldest first. */
struct chunk_list {
	struct message_chunk *chunks; /* utlist; borrowed */
	size_t bytes;
};

struct backlog {
	struct backlog_limits limits;
	struct backlog_env env;
	struct backlog_file *files;   /* owned; by number */
	struct backlog_file *current; /* the one that is appended to; NULL: a new one is next */
	uint64_t last_number;
	struct chunk_list unwritten, cached;
	bool refused; /* the last write */
	unsigned holds;
	uint64_t bytes, file_bytes, idle_bytes; /* see struct backlog_usage */
	uint64_t begun_index, done_index;       /* of snapshots */
	uint64_t moved;                         /* sum of all additions to `bytes` by writes */
	uint64_t moved_begun, moved_done;       /* of these: what such a snapshot refers to */
};

struct backlog_limits backlog_limits_for(uint64_t snapshot_log_bytes)
{
	return (struct backlog_limits){
		.memory_bytes = MIN(snapshot_log_bytes / 8, MEMORY_BYTES_MAX),
		.file_bytes =
			(uint32_t)MAX(MIN(snapshot_log_bytes / 2, FILE_BYTES_MAX), FILE_BYTES_MIN),
		.chunk_messages = QUEUE_CHUNK_MESSAGES,
	};
}

uint32_t backlog_chunk_messages(const struct backlog *b)
{
	return b != NULL ? b->limits.chunk_messages : QUEUE_CHUNK_MESSAGES;
}

struct backlog_usage backlog_usage(const struct backlog *b)
{
	if (b == NULL) {
		return (struct backlog_usage){0};
	}
	return (struct backlog_usage){.bytes = b->bytes,
		.unsaved = MIN(b->bytes, b->moved - b->moved_done),
		.file_bytes = b->file_bytes,
		.idle_bytes = b->idle_bytes,
		.refused = b->refused};
}

/* --- files -------------------------------------------------------------------------------- */

static struct backlog_file *file_add(struct backlog *b, uint64_t number, uint64_t bytes)
{
	struct backlog_file *f = xcalloc(1, sizeof *f);

	f->number = number;
	f->bytes = bytes;
	HASH_ADD(hh, b->files, number, sizeof f->number, f);
	b->last_number = MAX(b->last_number, number);
	b->file_bytes += bytes;
	return f;
}

static void file_remove(struct backlog *b, struct backlog_file *f)
{
	ASSERT(f->used == 0);
	b->env.remove(b->env.ctx, f->number);
	b->file_bytes -= f->bytes;
	HASH_DELETE(hh, b->files, f);
	free(f);
}

struct backlog *backlog_new(const struct backlog_limits *limits, const struct backlog_env *env,
	const struct backlog_found *found, size_t n_found)
{
	struct backlog *b = xcalloc(1, sizeof *b);

	ASSERT(limits->chunk_messages >= 1 && limits->chunk_messages <= QUEUE_CHUNK_MESSAGES);
	b->limits = *limits;
	b->env = *env;
	for (size_t i = 0; i < n_found; i++) {
		(void)file_add(b, found[i].file, found[i].bytes); /* it is in the table */
	}
	return b;
}

void backlog_free(struct backlog *b)
{
	struct backlog_file *f;

	if (b == NULL) {
		return;
	}
	f = b->files;
	HASH_CLEAR(hh, b->files); /* leaves the elements linked */
	while (f != NULL) {
		struct backlog_file *next = f->hh.next;

		ASSERT(f->used == 0);
		free(f);
		f = next;
	}
	free(b);
}

static void remove_unused(struct backlog *b)
{
	struct backlog_file *f, *next;

	HASH_ITER (hh, b->files, f, next) {
		if (f->remove_at != 0 && f->remove_at <= b->done_index && b->holds == 0) {
			file_remove(b, f);
		}
	}
}

void backlog_started(struct backlog *b, uint64_t index)
{
	struct backlog_file *f, *next;

	b->begun_index = b->done_index = index;
	HASH_ITER (hh, b->files, f, next) {
		if (f->used == 0) {
			file_remove(b, f);
		}
	}
}

/* A file that consumers are emptying is left to them. One snapshot moves at most a file's worth. */
static void mark_sparse(struct backlog *b)
{
	uint64_t bytes = 0;

	for (struct backlog_file *f = b->files; f != NULL; f = f->hh.next) {
		f->sparse = f != b->current && f->used == f->used_before &&
			    f->used < f->bytes / SPARSE_PARTS && bytes < b->limits.file_bytes;
		bytes += f->sparse ? f->used : 0;
		f->used_before = f->used;
	}
}

/* An earlier snapshot of the same index may refer to files that this one does not, and nobody can
 * tell which of the two has become durable. */
void backlog_snapshot_begins(struct backlog *b, uint64_t index, bool refers)
{
	for (struct backlog_file *f = b->files; f != NULL; f = f->hh.next) {
		if (f->used == 0 && f->remove_at == 0) {
			f->remove_at = index + (index == b->begun_index);
		}
	}
	b->idle_bytes = 0;
	b->begun_index = index;
	b->moved_begun = refers ? b->moved : 0;
	mark_sparse(b);
	if (STATE_PLANTED(PLANT_STATE_FILE_REMOVED_EARLY)) {
		backlog_snapshot_done(b, index);
	}
}

void backlog_snapshot_done(struct backlog *b, uint64_t index)
{
	b->done_index = MAX(b->done_index, index);
	if (index == b->begun_index) {
		b->moved_done = b->moved_begun;
	}
	remove_unused(b);
}

void backlog_hold(struct backlog *b, bool on)
{
	ASSERT(on || b->holds > 0);
	b->holds = on ? b->holds + 1 : b->holds - 1;
	remove_unused(b);
}

/* Write a record, and set the file and the offset of `to`. Returns false if that is refused. */
static bool append(struct backlog *b, const void *record, struct chunk_copy *to)
{
	struct backlog_file *f = b->current;

	if (f != NULL && f->bytes >= b->limits.file_bytes) {
		f = NULL;
	}
	b->refused =
		b->refused || !b->env.write(b->env.ctx, f != NULL ? f->number : b->last_number + 1,
				      f != NULL ? f->bytes : 0, record, to->place.len);
	if (b->refused) {
		return false;
	}
	b->current = to->file = f = f != NULL ? f : file_add(b, b->last_number + 1, 0);
	to->place.file = f->number;
	to->place.offset = (uint32_t)f->bytes;
	f->bytes += to->place.len;
	f->used += to->place.len;
	b->file_bytes += to->place.len;
	return true;
}

/* A file that has become empty is never used again. */
static void file_leave(struct backlog *b, struct backlog_file *f, uint32_t len)
{
	f->used -= len;
	if (f->used == 0) {
		b->idle_bytes += f->bytes;
		b->current = b->current == f ? NULL : b->current;
	}
}

/* --- chunks ------------------------------------------------------------------------------- */

/* What a chunk on disk takes off the memory, in the terms of the quota. */
static uint64_t saving_of(const struct message_chunk *c)
{
	uint64_t bytes = c->held + c->n * (uint64_t)QUEUE_MESSAGE_OVERHEAD;

	return bytes > HEADER_BYTES ? bytes - HEADER_BYTES : 1;
}

static struct chunk_list *list_of(const struct message_chunk *c)
{
	return c->copy != NULL ? &c->queue->backlog->cached : &c->queue->backlog->unwritten;
}

static void unlist(struct message_chunk *c)
{
	if (c->listed_bytes != 0) {
		DL_DELETE(list_of(c)->chunks, c);
		list_of(c)->bytes -= c->listed_bytes;
		c->listed_bytes = 0;
	}
}

void backlog_offer(struct message_chunk *c)
{
	if (c->queue->backlog != NULL && c->listed_bytes == 0 && c->slots != NULL) {
		c->listed_bytes = c->room + c->cap * (uint32_t)sizeof *c->slots;
		DL_APPEND(list_of(c)->chunks, c);
		list_of(c)->bytes += c->listed_bytes;
	}
}

void backlog_forget(struct message_chunk *c)
{
	struct backlog *b = c->queue->backlog;

	unlist(c);
	if (c->copy != NULL) {
		b->bytes -= saving_of(c);
		file_leave(b, c->copy->file, c->copy->place.len);
		free(TAKE(c->copy));
	}
}

bool backlog_adopt(struct message_chunk *c, struct chunk_copy *copy)
{
	struct backlog *b = c->queue->backlog;
	const struct chunk_place *p = &copy->place;
	struct backlog_file *f;

	HASH_FIND(hh, b->files, &p->file, sizeof p->file, f);
	if (f == NULL || f->remove_at != 0 || (uint64_t)p->offset + p->len > f->bytes) {
		b->env.damaged(b->env.ctx, p->file, p->offset,
			chunk_read_error(f == NULL ? -ENOENT : -ENODATA));
		return false;
	}
	copy->file = f;
	f->used += p->len;
	c->copy = copy;
	b->bytes += saving_of(c);
	return true;
}

void backlog_read(const struct message_chunk *c, uint8_t *to)
{
	int rc = chunk_place_read(&c->queue->backlog->env, &c->copy->place, to);

	ASSERT(rc == 0); /* env->damaged() does not return */
}

void backlog_load(struct message_chunk *c)
{
	const struct backlog_env *env = &c->queue->backlog->env;
	const struct chunk_place *p = &c->copy->place;
	CLEANUP(freep) uint8_t *record = xmalloc(p->len);

	backlog_read(c, record);
	if (!chunk_from_record(c, record, p->len)) {
		env->damaged(env->ctx, p->file, p->offset, "not the chunk that the snapshot names");
		UNREACHABLE();
	}
	backlog_offer(c);
}

void backlog_take_back(struct message_chunk *c)
{
	chunk_need(c);
	if (!STATE_PLANTED(PLANT_STATE_CHANGED_CHUNK_DROPPED) || c->n == 1) {
		backlog_forget(c);
		backlog_offer(c);
	}
}

void backlog_tidy(struct message_chunk *c)
{
	struct backlog *b = c->queue->backlog;
	struct backlog_file *from = c->copy->file;
	CLEANUP(freep) uint8_t *record = NULL;

	if (!from->sparse || b->refused) {
		return;
	}
	record = xmalloc(c->copy->place.len);
	backlog_read(c, record);
	if (append(b, record, c->copy)) {
		file_leave(b, from, c->copy->place.len);
	}
}

static void write_out(struct backlog *b, struct message_chunk *c)
{
	struct wire_buf record = {0};
	CLEANUP(freep) struct chunk_copy *copy = chunk_to_record(c, &record);

	if (append(b, record.data, copy)) {
		unlist(c);
		chunk_unload(c);
		c->copy = TAKE(copy);
		b->bytes += saving_of(c);
		b->moved += saving_of(c);
	}
	wire_buf_fini(&record);
}

void backlog_trim(struct backlog *b)
{
	while (b != NULL && b->unwritten.bytes > b->limits.memory_bytes && !b->refused) {
		struct message_chunk *c = b->unwritten.chunks;

		if (chunk_is_at_an_end(c)) {
			unlist(c); /* the last one is offered again when it is full */
		} else {
			write_out(b, c);
		}
	}
	while (b != NULL && b->cached.bytes > b->limits.memory_bytes) {
		struct message_chunk *c = b->cached.chunks;

		unlist(c);
		chunk_unload(c);
	}
}

void backlog_retry(struct backlog *b)
{
	b->refused = false;
}
