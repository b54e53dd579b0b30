/*
 * backlog.c - which chunks are in memory, and their way to the disk and back: see backlog.h.
 */
#include "core/state/backlog/backlog_internal.h"

#include "core/state/plant.h"
#include "core/state/backlog/salvage.h"

/* Arbitrary: each snapshot writes this much again, so it is a small part of the log between two. */
#define MEMORY_BYTES_MAX (8u << 20)
/* Arbitrary: the least has room for a few of the largest messages. */
#define ENDS_BYTES_MIN (4u << 20)
#define ENDS_BYTES_MAX (32u << 20)
#define FILE_BYTES_MIN (256u << 10)
#define FILE_BYTES_MAX (32u << 20)
/* Memory that a chunk on disk still takes: both structs, and a pointer in its queue. */
#define HEADER_BYTES 176u
/* In a snapshot: the id, the failures and the delay of a message. */
#define NOTE_BYTES 32u
/* Numbers that are set aside for a scratch backlog: enough for 4 TiB in the smallest files. */
#define SCRATCH_FILES (1u << 24)

struct backlog_limits backlog_limits_for(uint64_t snapshot_log_bytes)
{
	return (struct backlog_limits){
		.memory_bytes = MIN(snapshot_log_bytes / 8, MEMORY_BYTES_MAX),
		.ends_bytes = MAX(MIN(snapshot_log_bytes / 2, ENDS_BYTES_MAX), ENDS_BYTES_MIN),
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
	struct backlog_usage usage = {0};

	if (b != NULL) {
		usage = b->usage;
		usage.unsaved = MIN(usage.bytes, b->moved - b->moved_done);
		usage.wasteful = !usage.refused && usage.damaged == 0 && backlog_is_wasteful(b);
		usage.unrepaired = b->unrepaired;
	}
	return usage;
}

struct backlog *backlog_new(const struct backlog_limits *limits, const struct backlog_env *env,
	const struct backlog_found *found, size_t n_found)
{
	struct backlog *b = xcalloc(1, sizeof *b);

	ASSERT(limits->chunk_messages >= 1 && limits->chunk_messages <= QUEUE_CHUNK_MESSAGES);
	b->limits = *limits;
	b->env = *env;
	b->last_number = env->numbers_after;
	b->keep_after = UINT64_MAX;
	for (size_t i = 0; i < n_found; i++) {
		backlog_file_add(b, found[i].file, found[i].bytes)->found_bytes = found[i].bytes;
	}
	return b;
}

void backlog_free(struct backlog *b)
{
	struct backlog_file *f;

	if (b == NULL) {
		return;
	}
	salvage_end(b);
	f = b->files;
	HASH_CLEAR(hh, b->files); /* leaves the elements linked */
	while (f != NULL) {
		struct backlog_file *next = f->hh.next;

		ASSERT(f->used == 0);
		free(f->retired);
		free(f);
		f = next;
	}
	free(b);
}

static bool refuse_rewrite(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	return false;
}

static void ignore_damage(void *ctx, uint64_t file, uint64_t offset, const char *why)
{
}

struct backlog *backlog_new_scratch(struct backlog *of)
{
	struct backlog_env env = of->env;
	struct backlog *b;

	env.rewrite = refuse_rewrite;
	env.damaged = ignore_damage;
	env.numbers_after = of->last_number;
	of->last_number += SCRATCH_FILES;
	b = backlog_new(&of->limits, &env, NULL, 0);
	for (const struct backlog_file *f = of->files; f != NULL; f = f->hh.next) {
		backlog_file_add(b, f->number, f->bytes)->found_bytes = f->bytes;
	}
	return b;
}

void backlog_free_scratch(struct backlog *b)
{
	for (uint64_t file = b->last_number; file > b->env.numbers_after; file--) {
		b->env.remove(b->env.ctx, file);
	}
	backlog_free(b);
}

void backlog_applies(struct backlog *b, uint64_t index)
{
	if (b != NULL) {
		b->index = index;
	}
}

/* --- chunks ------------------------------------------------------------------------------- */

/* What a chunk on disk takes off the memory, in the terms of the quota. */
static uint64_t saving_of(const struct message_chunk *c)
{
	uint64_t bytes = c->held + c->n * (uint64_t)QUEUE_MESSAGE_OVERHEAD;

	return bytes > HEADER_BYTES ? bytes - HEADER_BYTES : 1;
}

void chunk_unlist(struct message_chunk *c)
{
	if (c->list != CHUNKS_UNLISTED) {
		struct chunk_list *list = &c->queue->backlog->lists[c->list];

		DL_DELETE(list->chunks, c);
		list->bytes -= c->listed_bytes;
		c->listed_bytes = 0;
		c->list = CHUNKS_UNLISTED;
	}
}

void backlog_used(struct message_chunk *c)
{
	struct chunk_list *list;

	if (c->queue->backlog == NULL || c->slots == NULL) {
		return;
	}
	chunk_unlist(c);
	if (c->copy != NULL) {
		c->list = CHUNKS_CACHED;
	} else {
		c->list = chunk_is_at_an_end(c) ? CHUNKS_ENDS : CHUNKS_MIDDLE;
	}
	list = &c->queue->backlog->lists[c->list];
	c->listed_bytes = c->room + c->cap * (uint32_t)sizeof *c->slots;
	DL_APPEND(list->chunks, c);
	list->bytes += c->listed_bytes;
}

void backlog_forget(struct message_chunk *c)
{
	if (chunk_is_damaged(c)) {
		damage_clear(c);
	}
	chunk_unlist(c);
	if (c->copy != NULL) {
		c->queue->backlog->usage.bytes -= saving_of(c);
		c->queue->backlog->usage.noted_bytes -= c->copy->n_noted * (uint64_t)NOTE_BYTES;
		backlog_retire(c, c->copy);
		free(TAKE(c->copy));
	}
}

static void count_copy(struct backlog *b, const struct message_chunk *c)
{
	b->usage.bytes += saving_of(c);
	b->usage.noted_bytes += c->copy->n_noted * (uint64_t)NOTE_BYTES;
}

void backlog_adopt(struct message_chunk *c)
{
	struct backlog *b = c->queue->backlog;
	const char *fault = c->copy->place.file != 0 ? backlog_enter(b, c->copy) : "lost";

	count_copy(b, c);
	if (fault != NULL) {
		damage_found(c, fault);
	}
}

bool backlog_read(struct message_chunk *c, uint8_t *to)
{
	const char *fault;

	if (chunk_is_damaged(c)) {
		return false;
	}
	fault = chunk_copy_read(c, &c->queue->backlog->env, to);
	if (fault != NULL) {
		damage_found(c, fault);
	}
	return fault == NULL;
}

static void load(struct message_chunk *c)
{
	const uint32_t len = c->copy->place.len;
	CLEANUP(freep) uint8_t *record = xmalloc(len);

	if (!backlog_read(c, record)) {
		return;
	}
	c->queue->backlog->loaded_bytes += len;
	if (chunk_from_record(c, record, len)) {
		backlog_used(c);
	} else {
		damage_found(c, "not the chunk that the snapshot names");
	}
}

bool backlog_load(struct message_chunk *c)
{
	if (!chunk_is_damaged(c)) {
		load(c);
	}
	if (chunk_is_damaged(c)) {
		damage_hurry(c);
	}
	return c->slots != NULL;
}

uint64_t backlog_loaded_bytes(const struct backlog *b)
{
	return b != NULL ? b->loaded_bytes : 0;
}

void backlog_take_back(struct message_chunk *c)
{
	ASSERT(c->slots != NULL);
	if (!STATE_PLANTED(PLANT_STATE_CHANGED_CHUNK_DROPPED) || c->n == 1) {
		backlog_forget(c);
		c->came_back = true;
		backlog_used(c);
	}
}

static void write_out(struct backlog *b, struct message_chunk *c)
{
	struct wire_buf record = {0};
	CLEANUP(freep) struct chunk_copy *copy = chunk_to_record(c, &record);

	if (backlog_append(b, record.data, copy)) {
		chunk_unlist(c);
		chunk_unload(c);
		copy->index = b->index;
		c->copy = TAKE(copy);
		count_copy(b, c);
		b->moved += saving_of(c);
	}
	wire_buf_fini(&record);
}

/* A chunk that has come back will probably do so again, for one message each time. It is written
 * in parts, which makes that cheaper. */
static void trim_unwritten(struct backlog *b, enum chunk_list_kind kind, size_t most)
{
	while (b->lists[kind].bytes > most && !b->usage.refused) {
		struct message_chunk *c = b->lists[kind].chunks;

		if (kind == CHUNKS_MIDDLE && chunk_is_at_an_end(c)) {
			backlog_used(c);
			continue;
		}
		for (struct message_chunk *part; c->came_back && (part = chunk_split(c)) != NULL;) {
			backlog_used(part);
			write_out(b, part);
		}
		write_out(b, c);
	}
}

void backlog_trim(struct backlog *b)
{
	if (b == NULL) {
		return;
	}
	trim_unwritten(b, CHUNKS_MIDDLE, b->limits.memory_bytes);
	trim_unwritten(b, CHUNKS_ENDS, b->limits.ends_bytes);
	while (b->lists[CHUNKS_CACHED].bytes > b->limits.memory_bytes) {
		struct message_chunk *c = b->lists[CHUNKS_CACHED].chunks;

		chunk_unlist(c);
		chunk_unload(c);
	}
}

void backlog_retry(struct backlog *b)
{
	b->usage.refused = false;
}
