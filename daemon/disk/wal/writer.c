/*
 * writer.c - the thread that writes and syncs, in order.
 *
 * The thread takes all queued jobs, encodes their records into one buffer, and writes the buffer
 * durably. Then it puts the jobs on the done list and wakes the loop. It writes the buffer early at
 * the byte limit, at the end of a segment (so each batch is in one file), and before a vote (so the
 * disk keeps the order of the queue).
 *
 * Writes consist of whole blocks and bypass the page cache, which is a tenth quicker than pwrite
 * and fdatasync. So the buffer begins with the durable part of its first block, and is padded with
 * zeros.
 *
 * After the first error, jobs are handed back without being carried out.
 */
#include "common/crash_log.h"
#include "daemon/disk/wal/internal.h"

#include <errno.h>
#include <string.h>
#include <utlist.h>

#define ROOM_POLL_MS 20u /* well below an election timeout */

static uint64_t writer_offset(const struct wal_writer *wr)
{
	return wr->buf_at + wr->buf_len;
}

static size_t whole_blocks(size_t len)
{
	return (len + WAL_BLOCK_BYTES - 1) / WAL_BLOCK_BYTES * WAL_BLOCK_BYTES;
}

static bool has_unwritten(const struct wal_writer *wr)
{
	return writer_offset(wr) > wr->synced;
}

/* --- out ------------------------------------------------------------------------------------ */

/* Hand `jobs` back to the loop. */
static void writer_done(struct wal *w, struct wal_job **jobs)
{
	struct wal_job *job;

	uv_mutex_lock(&w->lock);
	DL_FOREACH (*jobs, job) {
		job->ok = w->failure.code == 0;
	}
	DL_CONCAT(w->done, *jobs);
	uv_mutex_unlock(&w->lock);
	*jobs = NULL;
	wal_ring(w);
}

/* Write the buffer as whole blocks, padded with zeros. */
static int writer_write(struct wal *w, struct wal_error *e)
{
	struct wal_writer *wr = &w->writer;
	size_t whole = whole_blocks(wr->buf_len);
	uint64_t from = uv_hrtime();
	int rc;

	memset(wr->buf + wr->buf_len, 0, whole - wr->buf_len);
	rc = wal_file_write_durable(&wr->file, wr->buf, whole, wr->buf_at, e);
	atomic_fetch_add_explicit(&w->syncs, 1, memory_order_relaxed);
	if (w->took != NULL) {
		took_add(w->took, (uv_hrtime() - from) / 1000);
	}
	return rc;
}

/* Keep the last block in the buffer if it has room: the next write begins with it. */
static void writer_keep_last_block(struct wal_writer *wr)
{
	size_t kept = wr->buf_len % WAL_BLOCK_BYTES;

	memmove(wr->buf, wr->buf + wr->buf_len - kept, kept);
	wr->buf_at += wr->buf_len - kept;
	wr->buf_len = kept;
}

/* Write the buffer, and hand back the jobs that are done with it. */
static int writer_flush(struct wal *w, struct wal_error *e)
{
	struct wal_writer *wr = &w->writer;
	struct wal_place place;
	int rc;

	if (has_unwritten(wr)) {
		rc = writer_write(w, e);
		if (rc < 0) {
			return rc;
		}
		wr->synced = writer_offset(wr);
		writer_keep_last_block(wr);
		place = (struct wal_place){wr->number, wr->synced, wr->sum};
		wal_keeper_synced(w, &place);
	}
	if (wr->encoded != NULL) {
		writer_done(w, &wr->encoded);
	}
	return 0;
}

/* --- segments ------------------------------------------------------------------------------- */

void wal_writer_add_live(struct wal_writer *wr, uint64_t max_index)
{
	GROW(wr->max_index, wr->cap_live, wr->n_live + 1);
	wr->max_index[wr->n_live++] = max_index;
}

static void writer_count_segments(struct wal *w)
{
	atomic_store_explicit(&w->segments, w->writer.n_live, memory_order_relaxed);
}

/* Release the segments before `first`; the keeper recycles them. */
static void writer_drop_before(struct wal *w, uint64_t first)
{
	struct wal_writer *wr = &w->writer;
	size_t n = (size_t)(first - wr->first);

	if (n == 0) {
		return;
	}
	wr->n_live -= n;
	memmove(wr->max_index, wr->max_index + n, wr->n_live * sizeof(uint64_t));
	wr->first = first;
	writer_count_segments(w);
	wal_keeper_release(w, first);
}

/* Release the segments that have only entries below `index`. max_index includes truncated entries,
 * so a truncation record is never kept without the entries that it cuts off. */
static void writer_drop_below(struct wal *w, uint64_t index)
{
	const struct wal_writer *wr = &w->writer;
	size_t n = 0;

	while (n + 1 < wr->n_live && wr->max_index[n] < index) {
		n++;
	}
	writer_drop_before(w, wr->first + n);
}

static int write_vote(struct wal *w, uint64_t term, uint64_t vote, struct wal_error *e)
{
	uint64_t v[WAL_TWIN_VALUES] = {0};
	int rc = writer_flush(w, e);

	v[WAL_VOTE_TERM] = term;
	v[WAL_VOTE_VOTE] = vote;
	return rc < 0 ? rc : wal_twin_write(&w->writer.vote, WAL_TWIN_VOTE, v, e);
}

/* Write a vote ahead of the entries before it. These are not acknowledged yet, so a crash in
 * between is like a loss of the messages that have brought them. */
static int writer_vote_ahead(struct wal *w, struct wal_job *vote, struct wal_error *e)
{
	int rc = write_vote(w, vote->a, vote->b, e);

	if (rc == 0) {
		DL_DELETE(w->writer.jobs, vote);
		DL_APPEND(w->writer.encoded, vote);
		writer_done(w, &w->writer.encoded);
	}
	return rc;
}

/* Do the part of the waiting jobs that needs no room. A compaction or a reset is queued only when
 * its snapshot is durable, and a follower gets that snapshot only while it can save new terms.
 * ret_closes: the log is to be closed. */
static int writer_work_ahead(struct wal *w, bool *ret_closes, struct wal_error *e)
{
	struct wal_job *job, *next;
	int rc = 0;

	uv_mutex_lock(&w->lock);
	DL_CONCAT(w->writer.jobs, w->queue);
	w->queue = NULL;
	uv_mutex_unlock(&w->lock);
	for (job = w->writer.jobs; job != NULL && rc == 0; job = next) {
		next = job->next;
		if (job->kind == WAL_JOB_COMPACT) {
			writer_drop_below(w, job->a);
		} else if (job->kind == WAL_JOB_RESET) {
			writer_drop_below(w, job->a + 1);
		} else if (job->kind == WAL_JOB_VOTE) {
			rc = writer_vote_ahead(w, job, e);
		} else if (job->kind == WAL_JOB_CLOSE) {
			*ret_closes = true;
		}
	}
	return rc;
}

/* Get the next segment. On a full disk, that may be one that a snapshot has made needless. */
static int writer_next_segment(struct wal *w, struct wal_ready *ret_ready, struct wal_error *e)
{
	const uint64_t until_ns = uv_hrtime() + w->writer.room_wait_ms * 1000000;
	int rc = wal_keeper_take(w, ret_ready, e);
	bool closes = false;

	while (rc == -ENOSPC) {
		rc = writer_work_ahead(w, &closes, e);
		if (rc < 0) {
			return rc;
		}
		rc = wal_keeper_take(w, ret_ready, e);
		if (rc != -ENOSPC || closes || uv_hrtime() >= until_ns) {
			return rc;
		}
		uv_sleep(ROOM_POLL_MS);
	}
	return rc;
}

/* Change to the next segment. Its header is written together with the first records. */
static int writer_turn_over(struct wal *w, const struct wal_job *reset, struct wal_error *e)
{
	struct wal_writer *wr = &w->writer;
	struct wal_header h = {.reset = reset != NULL};
	struct wal_ready ready;
	int rc = writer_flush(w, e);

	if (rc == 0) {
		rc = writer_next_segment(w, &ready, e);
	}
	if (rc < 0) {
		return rc;
	}
	ASSERT(ready.number == wr->number + 1);
	if (reset != NULL) {
		wr->last_index = reset->a;
		wr->last_term = reset->b;
	}
	h.number = ready.number;
	h.bytes = w->segment_bytes;
	h.prev_index = wr->last_index;
	h.prev_term = wr->last_term;
	h.prev_end = wr->synced;
	h.prev_sum = wr->sum;
	wal_file_close(&wr->file);
	wr->file = ready.file;
	wal_file_bypass_cache(&wr->file);
	wr->number = ready.number;
	wr->bytes = w->segment_bytes;
	wr->synced = 0;
	wr->buf_at = 0;
	wr->sum = wal_header_encode(&h, wr->buf);
	wr->buf_len = WAL_HEADER_BYTES;
	wal_writer_add_live(wr, 0);
	writer_count_segments(w);
	return 0;
}

/* --- records -------------------------------------------------------------------------------- */

static int writer_record(struct wal *w, struct wal_record *r, const void *data, struct wal_error *e)
{
	struct wal_writer *wr = &w->writer;
	size_t size = wal_record_size(r->len);
	int rc = 0;

	if (r->len > RAFT_ENTRY_BYTES_MAX || size > w->segment_bytes - WAL_HEADER_BYTES) {
		return wal_error_set(e, -EFBIG,
			"%s/%s: append: entry %" PRIu64 " of %" PRIu32 " bytes is too large",
			w->dir.path, wr->file.name, r->index, r->len);
	}
	if (writer_offset(wr) + size > wr->bytes) {
		rc = writer_turn_over(w, NULL, e);
	} else if (has_unwritten(wr) && wr->buf_len + size > w->batch_bytes) {
		rc = writer_flush(w, e);
	}
	if (rc < 0) {
		return rc;
	}
	r->segment = wr->number;
	r->offset = (uint32_t)writer_offset(wr);
	r->synced = (uint32_t)wr->synced;
	r->prev = wr->sum;
	wal_record_encode(r, data, wr->buf + wr->buf_len);
	wr->buf_len += size;
	wr->sum = r->sum;
	wr->last_index = r->index;
	wr->last_term = r->term;
	return 0;
}

static int run_append(struct wal *w, const struct wal_job *job, struct wal_error *e)
{
	struct wal_writer *wr = &w->writer;
	int rc = 0;

	for (size_t i = 0; i < job->n && rc == 0; i++) {
		const struct raft_entry *entry = job->entries[i];
		struct wal_record r = {
			.index = entry->index,
			.term = entry->term,
			.len = entry->len,
			.kind = (uint8_t)((int)entry->kind + WAL_NOOP),
		};

		rc = writer_record(w, &r, entry->data, e);
		if (rc == 0) {
			uint64_t *max = &wr->max_index[wr->n_live - 1];

			*max = MAX(*max, entry->index);
		}
	}
	return rc;
}

static int run_truncate(struct wal *w, const struct wal_job *job, struct wal_error *e)
{
	struct wal_record r = {.index = job->a, .term = job->b, .kind = WAL_TRUNCATE};

	return writer_record(w, &r, NULL, e);
}

/* Save the term before the log: if the log's term is later than the vote's, read_vote() reports a
 * lost vote. A snapshot of a later term shows that no vote of that term was durable, so none was
 * given. */
static int run_reset(struct wal *w, const struct wal_job *job, struct wal_error *e)
{
	bool ahead = job->b > w->writer.vote.v[WAL_VOTE_TERM];
	int rc = ahead ? write_vote(w, job->b, 0, e) : 0;

	if (rc == 0) {
		rc = writer_turn_over(w, job, e);
	}
	if (rc == 0) {
		rc = writer_flush(w, e);
	}
	if (rc == 0) {
		writer_drop_before(w, w->writer.number);
	}
	return rc;
}

static int run_compact(struct wal *w, const struct wal_job *job, struct wal_error *e)
{
	int rc = writer_flush(w, e);

	if (rc == 0) {
		writer_drop_below(w, job->a);
	}
	return rc;
}

static int writer_run(struct wal *w, const struct wal_job *job, struct wal_error *e)
{
	switch (job->kind) {
	case WAL_JOB_APPEND:
		return run_append(w, job, e);
	case WAL_JOB_TRUNCATE:
		return run_truncate(w, job, e);
	case WAL_JOB_VOTE:
		return write_vote(w, job->a, job->b, e);
	case WAL_JOB_RESET:
		return run_reset(w, job, e);
	case WAL_JOB_COMPACT:
		return run_compact(w, job, e);
	case WAL_JOB_CLOSE:
		return 0;
	}
	UNREACHABLE();
}

/* --- the thread ----------------------------------------------------------------------------- */

/* Take all queued jobs; wait until there is one. */
static struct wal_job *writer_take(struct wal *w)
{
	struct wal_job *jobs;

	uv_mutex_lock(&w->lock);
	while (w->queue == NULL) {
		uv_cond_wait(&w->wake, &w->lock);
	}
	jobs = TAKE(w->queue);
	uv_mutex_unlock(&w->lock);
	return jobs;
}

/* Carry out all queued jobs. Returns whether the log is to be closed. */
static bool writer_batch(struct wal *w)
{
	struct wal_job *job;
	struct wal_error e;
	bool last = false;
	int rc;

	w->writer.jobs = writer_take(w);
	rc = wal_failed(w) ? -EIO : 0;
	while ((job = w->writer.jobs) != NULL) {
		last = last || job->kind == WAL_JOB_CLOSE;
		if (rc == 0) {
			rc = writer_run(w, job, &e);
			if (rc < 0) {
				wal_fail(w, &e);
			}
		}
		DL_DELETE(w->writer.jobs, job);
		DL_APPEND(w->writer.encoded, job);
		if (rc == 0 && !has_unwritten(&w->writer)) {
			writer_done(
				w, &w->writer.encoded); /* a vote does not wait for later jobs */
		}
	}
	if (rc == 0) {
		rc = writer_flush(w, &e);
		if (rc < 0) {
			wal_fail(w, &e);
		}
	}
	if (rc < 0) {
		writer_done(w, &w->writer.encoded);
	}
	return last;
}

static void writer_main(void *arg)
{
	CLEANUP(crash_log_leave_thread) struct crash_stack stack;
	struct wal *w = arg;

	crash_log_enter_thread(&stack);
	while (!writer_batch(w)) {
	}
	wal_keeper_stop(w);
	uv_mutex_lock(&w->lock);
	w->finished = true;
	uv_mutex_unlock(&w->lock);
	wal_ring(w);
}

/* --- start ------------------------------------------------------------------------------------ */

void wal_writer_init(struct wal_writer *wr, size_t batch_bytes)
{
	size_t largest = MAX(batch_bytes, (size_t)WAL_HEADER_BYTES + WAL_RECORD_MAX);

	wr->file.fd = -1;
	wr->vote.file.fd = -1;
	wr->buf = aligned_alloc(WAL_BLOCK_BYTES, whole_blocks(largest));
	NEED_MEMORY(wr->buf != NULL);
}

int wal_writer_go_on(struct wal_writer *wr, uint64_t offset, struct wal_error *e)
{
	size_t got;
	int rc;

	wr->synced = offset;
	wr->buf_len = offset % WAL_BLOCK_BYTES;
	wr->buf_at = offset - wr->buf_len;
	rc = wal_file_read(&wr->file, wr->buf, wr->buf_len, wr->buf_at, &got, e);
	wal_file_bypass_cache(&wr->file);
	return rc;
}

int wal_writer_start(struct wal *w)
{
	writer_count_segments(w);
	return uv_thread_create(&w->writer.thread, writer_main, w);
}
