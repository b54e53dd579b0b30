/*
 * internal.h - declarations shared by the files of the log; see the head of wal.c.
 *
 *   wal.c          the interface: queue, callbacks on the loop, open, create, close
 *   wal/writer.c   the thread that writes and syncs, in order
 *   wal/keeper.c   the low-priority thread: next segments, recycling, mark, reserve
 *   wal/recover.c  reads the log at start, and tells a torn tail from damage
 *   wal/format.c   segment headers, records, vote and mark: bytes and checksums
 *   wal/file.c     system calls, with errors that name the file
 *
 * Each of three threads has its own data: the loop's thread the "loop" fields of struct wal, the
 * writer struct wal_writer, the keeper the "own" fields of struct wal_keeper. They exchange jobs
 * and results under wal.lock, segments and the synced place under wal_keeper.lock. No thread holds
 * both locks at once.
 */
#ifndef COORDFS_DAEMON_DISK_WAL_INTERNAL_H
#define COORDFS_DAEMON_DISK_WAL_INTERNAL_H

#include <inttypes.h>
#include <stdatomic.h>

#include "common/format.h"
#include "daemon/disk/wal/wal.h"

/* --- errors and files (wal/file.c) ---------------------------------------------------------- */

struct wal_error {
	int code;
	char text[512];
};

/* Sets code and text, and returns `code`. */
int wal_error_set(struct wal_error *e, int code, const char *fmt, ...) PRINTF_LIKE(3, 4);

struct wal_dir {
	char *path; /* owned; as the operator wrote it */
	int fd;
	int log_fd; /* of log/, -1: not open */
};

#define WAL_NAME_BYTES 40

/* fd -1: not open. `name` is relative to the directory, "log/0000000001.seg". */
struct wal_file {
	const struct wal_dir *dir; /* borrowed: lives as long as the wal */
	int fd;
	char name[WAL_NAME_BYTES];
	dev_t dev;
	ino_t ino;
};

/* -EUCLEAN, with "<file>: offset <n>: <what>". */
int wal_damage(struct wal_error *e, const struct wal_dir *dir, const char *name, uint64_t offset,
	const char *fmt, ...) PRINTF_LIKE(5, 6);
/* -error, with "<file>: <operation>: <strerror>". */
int wal_error_sys(struct wal_error *e, const struct wal_dir *dir, const char *name,
	const char *operation, int error);
bool wal_error_is_space(int code);

int wal_file_open(const struct wal_dir *dir, const char *name, int flags, struct wal_file *ret_file,
	struct wal_error *e);
void wal_file_close(struct wal_file *f);
/* Does the name lead to no file, or to another than was opened? Does not use the descriptor. */
bool wal_file_is_gone(const struct wal_file *f);
int wal_file_size(const struct wal_file *f, uint64_t *ret_bytes, struct wal_error *e);
/* Reads up to `len` bytes, fewer only at the end of the file. */
int wal_file_read(const struct wal_file *f, void *buf, size_t len, uint64_t offset, size_t *ret_got,
	struct wal_error *e);
int wal_file_write(const struct wal_file *f, const void *buf, size_t len, uint64_t offset,
	struct wal_error *e);
/* From now on, writes and reads of `f` bypass the page cache, if the file system can do that:
 * buffers, offsets and lengths must be multiples of WAL_BLOCK_BYTES. */
void wal_file_bypass_cache(const struct wal_file *f);
/* The data is durable on return: by RWF_DSYNC, or by fdatasync(2) if the kernel lacks that flag.
 * Never retried: an error is final. */
int wal_file_write_durable(const struct wal_file *f, const void *buf, size_t len, uint64_t offset,
	struct wal_error *e);
int wal_file_zero(const struct wal_file *f, uint64_t from, uint64_t to, struct wal_error *e);
/* fdatasync(2), never retried: an error is final. */
int wal_file_sync(const struct wal_file *f, struct wal_error *e);
/* Renaming and unlinking are durable only after wal_dir_sync() or wal_dir_sync_log(). */
int wal_file_rename(
	const struct wal_dir *dir, const char *from, const char *to, struct wal_error *e);
int wal_file_unlink(const struct wal_dir *dir, const char *name, struct wal_error *e);
int wal_dir_sync(const struct wal_dir *dir, struct wal_error *e);
int wal_dir_sync_log(const struct wal_dir *dir, struct wal_error *e);

/* --- format (wal/format.c) -------------------------------------------------------------------- */

#define WAL_BLOCK_BYTES 4096u  /* no disk needs larger ones */
#define WAL_HEADER_BYTES 4096u /* one block: the first record starts on the next */
#define WAL_RECORD_BYTES 56u   /* a record's header; the payload is padded to 8 */
#define WAL_RECORD_MAX (WAL_RECORD_BYTES + RAFT_ENTRY_BYTES_MAX)
#define WAL_SEGMENT_MIN (16u << 10)
#define WAL_SEGMENT_MAX (1u << 30) /* offsets in records are 32 bits */

#define WAL_SEGMENT_NAME(n) FORMAT(WAL_NAME_BYTES, "log/%010" PRIu64 ".seg", n)
#define WAL_SPARE_NAME(n) FORMAT(WAL_NAME_BYTES, "log/spare-%" PRIu64 ".seg", n)

struct wal_header {
	uint64_t number;     /* as in the file's name: a header is valid in one file only */
	uint64_t bytes;      /* of the file */
	uint64_t prev_index; /* the log's last entry when the segment was begun */
	uint64_t prev_term;
	uint64_t prev_end; /* where the segment before ends */
	uint64_t prev_sum; /* checksum of that segment's last record */
	bool reset;        /* begun by wal_reset(): the log before it is void */
};

/* `buf` has WAL_HEADER_BYTES. Returns the header's checksum, to which the first record is
 * chained. */
uint64_t wal_header_encode(const struct wal_header *h, uint8_t *buf);
bool wal_header_decode(const uint8_t *buf, struct wal_header *ret_header, uint64_t *ret_sum);

/* Kinds of entries are enum raft_entry_kind plus one, so that zeros are no record. */
enum wal_kind {
	WAL_NOOP = 1,
	WAL_COMMAND = 2,
	WAL_CONFIG = 3,
	WAL_TRUNCATE = 16, /* no payload: the log was cut off after (index, term) */
};

struct wal_record {
	uint64_t index;
	uint64_t term;
	uint64_t segment; /* with `offset`, its place: a record is valid at one place only */
	uint32_t offset;
	uint32_t synced; /* the segment was durable up to here when this was written */
	uint32_t len;
	uint8_t kind;  /* enum wal_kind; not checked when read */
	uint64_t prev; /* checksum of the record before, which seeds `sum` */
	uint64_t sum;
};

size_t wal_record_size(uint32_t len);
/* Writes wal_record_size() bytes and sets `r->sum`. */
void wal_record_encode(struct wal_record *r, const void *data, uint8_t *buf);
void wal_record_decode(const uint8_t *buf, struct wal_record *ret_record);
/* Does the checksum match header and payload in `buf`? */
bool wal_record_whole(const struct wal_record *r, const uint8_t *buf);

/*
 * A file with a few numbers, in two slots. wal_twin_write() writes and syncs one slot, then the
 * other, and only then returns. So a crash at any moment leaves one slot whole, and if one slot is
 * damaged, the other has everything that was ever reported as durable.
 */
#define WAL_TWIN_VALUES 4

struct wal_twin {
	struct wal_file file;
	uint64_t gen;
	uint64_t v[WAL_TWIN_VALUES];
};

enum wal_twin_kind {
	WAL_TWIN_VOTE,
	WAL_TWIN_MARK
};
#define WAL_VOTE_FILE "vote"
#define WAL_MARK_FILE "mark"
#define WAL_RESERVE_FILE "reserve"

/* -ENOENT: no such file. -EUCLEAN: both slots are damaged. ret_repaired: one slot was damaged or
 * older, and was written again. */
int wal_twin_open(const struct wal_dir *dir, enum wal_twin_kind kind, struct wal_twin *ret_twin,
	bool *ret_repaired, struct wal_error *e);
/* Create the file under another name and rename it; durable on return. */
int wal_twin_create(const struct wal_dir *dir, enum wal_twin_kind kind,
	const uint64_t v[WAL_TWIN_VALUES], struct wal_error *e);
int wal_twin_write(struct wal_twin *t, enum wal_twin_kind kind, const uint64_t v[WAL_TWIN_VALUES],
	struct wal_error *e);

/* --- the keeper (wal/keeper.c) -------------------------------------------------------------- */

/* A place in the log: where a record ends, and its checksum. */
struct wal_place {
	uint64_t segment;
	uint64_t offset;
	uint64_t sum;
};

/* Values of the mark. At any later start, the log must reach from segment FIRST to the place
 * (SEGMENT, OFFSET, SUM) at least. */
enum {
	WAL_MARK_FIRST,
	WAL_MARK_SEGMENT,
	WAL_MARK_OFFSET,
	WAL_MARK_SUM
};
/* Values of the vote. */
enum {
	WAL_VOTE_TERM,
	WAL_VOTE_VOTE
};

#define WAL_READY_MAX 2 /* segments prepared ahead; with two, a change never waits */
#define WAL_SPARE_MAX 2 /* recycled files kept besides those */

struct wal_ready {
	uint64_t number;
	struct wal_file file;
};

struct wal_keeper {
	uv_thread_t thread;
	uv_mutex_t lock;
	uv_cond_t wake;   /* the keeper waits for work */
	uv_cond_t handed; /* the writer waits for a segment */

	/* under `lock` */
	struct wal_place synced;
	uint64_t synced_ns; /* when `synced` was set */
	uint64_t first;     /* segments before this one are no longer needed */
	struct wal_ready ready[WAL_READY_MAX];
	size_t n_ready;
	struct wal_ready taken; /* the writer's segment; the writer owns the descriptor */
	uint64_t lost;  /* the last segment that was gone when the writer left it; 0: none */
	bool exhausted; /* no segment ready, and no room for one */
	bool broken;    /* the keeper has ended with an error */
	bool stop;
	bool asleep; /* the keeper waits without a timeout */

	/* own */
	struct wal_twin mark;
	uint64_t oldest; /* segments from here to mark.first are leftovers to recycle */
	uint64_t next;   /* number of the next segment to prepare */
	uint64_t spares[WAL_SPARE_MAX];
	size_t n_spares;
	uint64_t reserve_bytes; /* current size of the reserve */
	bool low;
	uint64_t retry_ns; /* do not try to get space before this time */
};

int wal_keeper_start(struct wal *w);
/* From the writer: `place` is durable. */
void wal_keeper_synced(struct wal *w, const struct wal_place *place);
/* From the writer: segments before `first` may go. */
void wal_keeper_release(struct wal *w, uint64_t first);
/* From the writer: wait for the next segment. -ENOSPC: the disk is full and the reserve used up.
 * -EPIPE: the keeper has failed. */
int wal_keeper_take(struct wal *w, struct wal_ready *ret_ready, struct wal_error *e);
/* Write the last mark, then end and join the thread. */
void wal_keeper_stop(struct wal *w);
/* Create a file of zeros, durable on return. `stop` may be NULL; if it returns true, the result is
 * -ECANCELED. */
int wal_make_zeroed(const struct wal_dir *dir, const char *name, uint64_t bytes,
	bool (*stop)(void *ctx), void *ctx, struct wal_file *ret_file, struct wal_error *e);
/* Resize the reserve to `bytes`. */
int wal_reserve_resize(const struct wal_dir *dir, uint64_t bytes, struct wal_error *e);

/* --- the writer (wal/writer.c) -------------------------------------------------------------- */

enum wal_job_kind {
	WAL_JOB_APPEND,
	WAL_JOB_TRUNCATE, /* cut off the log after (a, b) = (index, term) */
	WAL_JOB_VOTE,     /* (a, b) = (term, vote) */
	WAL_JOB_RESET,    /* (a, b) = (index, term) */
	WAL_JOB_COMPACT,  /* a = first index needed */
	WAL_JOB_CLOSE,
};

struct wal_job {
	struct wal_job *prev, *next; /* on wal.queue, the writer's lists, then wal.done */
	enum wal_job_kind kind;
	bool ok; /* done; false: the log has failed */
	uint64_t gen;
	uint64_t a, b;
	size_t n;
	struct raft_entry *entries[]; /* one reference each */
};

struct wal_writer {
	uv_thread_t thread;
	struct wal_file file; /* the current segment */
	uint64_t number;
	uint64_t bytes;  /* of the file */
	uint64_t synced; /* durable up to here */
	uint64_t sum;    /* of the last record, written or still in buf */
	uint64_t last_index;
	uint64_t last_term;

	uint8_t *buf; /* owned; to be written at buf_at; begins with the synced part of its block */
	uint64_t buf_at;
	size_t buf_len;
	struct wal_job *jobs;    /* taken from wal.queue; the first one is under way */
	struct wal_job *encoded; /* jobs that are done with the next write */
	uint64_t room_wait_ms;   /* as in wal_options; 0 if the reserve was whole at the start */

	/* For each segment from `first` to `number`: the largest index that it has ever had. */
	uint64_t first;
	uint64_t *max_index;
	size_t n_live;
	size_t cap_live;

	struct wal_twin vote;
};

/* Add a segment after the last one of the list. */
void wal_writer_add_live(struct wal_writer *wr, uint64_t max_index);
void wal_writer_init(struct wal_writer *wr, size_t batch_bytes);
/* Continue the log at `offset` of the current segment. */
int wal_writer_go_on(struct wal_writer *wr, uint64_t offset, struct wal_error *e);
int wal_writer_start(struct wal *w);

/* --- the whole ------------------------------------------------------------------------------ */

/* Indexes from `first` on have `term`, up to the next run. */
struct wal_run {
	uint64_t first;
	uint64_t term;
};

struct wal {
	/* fixed */
	struct wal_dir dir;
	uint64_t segment_bytes;
	uint64_t reserve_bytes;
	size_t batch_bytes;
	int bell_fd; /* an eventfd, not a uv_async_t: see wal_ring() */
	struct wal_events events;
	struct tracer trace;

	/* loop */
	uv_poll_t bell;
	uint64_t last_index;  /* of the last entry queued */
	bool has_news;        /* jobs were queued since wal_go() last woke the writer */
	struct wal_run *runs; /* owned; terms of the log, for truncations */
	size_t n_runs, cap_runs;
	bool low_reported;
	bool fail_reported;
	bool closing;
	void (*closed)(void *ctx);
	void *closed_ctx;

	uv_mutex_t lock;
	uv_cond_t wake; /* the writer waits for jobs */
	/* under `lock` */
	struct wal_job *queue;
	struct wal_job *done;
	struct wal_error failure; /* code 0: none */
	bool low;
	bool finished; /* the writer has ended */

	struct wal_writer writer;
	struct wal_keeper keeper;

	struct took *took; /* borrowed; NULL: not measured */
	_Atomic uint64_t syncs, segments;
};

/* From any thread: wake the loop to collect results. This is not uv_async_send(), because the woken
 * loop spins until that call has finished. If the loop wakes on the sender's processor, this costs
 * tens of microseconds for each commit. */
void wal_ring(struct wal *w);
/* From any thread: report an error to the loop. Only the first one counts. */
void wal_fail(struct wal *w, const struct wal_error *e);
bool wal_failed(struct wal *w);
void wal_set_low(struct wal *w, bool low);

/* Read the log and the vote into `r`, and set up w->writer and w->keeper to continue where it
 * ends. */
int wal_recover(struct wal *w, uint64_t covered, struct wal_recovered *r, struct wal_error *e);

#endif
