/*
 * file.h - one snapshot file: its format, writing and reading it.
 *
 * These functions block, and know nothing of the loop: snapshots.c and its parts call them from
 * uv's thread pool, or at start.
 *
 *   "coordsnp"                       8 bytes
 *   HEADER  format, index, term, packed wire.RaftConfig
 *   BLOCK   up to SNAP_BLOCK_BYTES of the payload, any number of times
 *   END     payload's length
 *
 * HEADER, BLOCK and END are records: {u32 kind, u32 bytes, u64 check} and that many bytes,
 * little-endian. The check is XXH3 of kind, bytes and data, seeded with the check of the record
 * before (0 at first). So END seals the whole file, and reading finds any damage and its offset.
 */
#ifndef COORDFS_DAEMON_DISK_SNAPSHOTS_FILE_H
#define COORDFS_DAEMON_DISK_SNAPSHOTS_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* To be raised when an older release would misread the file. */
#define SNAP_FORMAT 1u
/* Of a snapshot that refers to chunk files. It never leaves its node: see export.h. */
#define SNAP_FORMAT_REFERS 2u
#define SNAP_BLOCK_BYTES (256u << 10)     /* arbitrary; read whole before it can be verified */
#define SNAP_PIECE_BYTES (32u << 10)      /* the state machine loads one in about a millisecond */
#define SNAP_CONFIG_BYTES_MAX (64u << 10) /* room for RAFT_SERVERS_MAX addresses */
#define SNAP_NAME_MAX 48                  /* two numbers of 20 digits, "-", NUL */
#define SNAP_DIR "snap"
#define SNAP_TMP_OWN "tmp-own"
#define SNAP_TMP_LEADER "tmp-leader"
#define SNAP_RESERVE "snap-reserve" /* in the node's directory */

/* The directory of the snapshots, and a buffer for one sentence about an error. */
struct snap_dir {
	int fd;
	char *path; /* owned; for error texts */
};
struct snap_err {
	char *text;
	size_t size;
};

/* Open the directory `name` in `parent`; it is made if it is missing. Call snap_dir_close() also
 * after an error. */
int snap_dir_open(
	const char *parent, const char *name, struct snap_dir *ret_dir, struct snap_err err);
/* As openat(2) with O_CREAT. Makes the directory again if it was removed; the caller syncs that. */
int snap_dir_create(const struct snap_dir *dir, const char *name, int flags);
void snap_dir_close(struct snap_dir *dir);
/* Call `each` for every name in the directory. */
int snap_dir_list(const struct snap_dir *dir, void (*each)(void *ctx, const char *name), void *ctx,
	struct snap_err err);
/* These two return 0 or a negative errno; -ENODATA: the file ends before. */
int snap_read_all(int fd, void *to, size_t len, uint64_t offset);
int snap_write_all(int fd, const void *data, size_t len, uint64_t offset);
/* Have the kernel drop the clean pages of a range, so that the next read goes to the disk. `len` 0:
 * up to the end. */
void snap_uncache(int fd, uint64_t offset, uint64_t len);

struct snap_id {
	uint64_t index; /* 0: none */
	uint64_t term;
};

/* "<index>-<term>" */
void snap_name(struct snap_id id, char ret_name[SNAP_NAME_MAX]);
/* -EINVAL: not the name of a snapshot. */
int snap_name_parse(const char *name, struct snap_id *ret_id);

struct wire_buf;

/* A file being written under a temporary name. */
struct snap_file {
	const struct snap_dir *dir;
	const char *name; /* static */
	int fd;           /* -1: not open */
	uint64_t size;
	uint64_t check; /* of the last record */
	uint64_t payload_bytes;
	uint64_t flushed;        /* bytes known to have reached the disk */
	bool refers;             /* to chunk files; set it before the header is written */
	struct wire_buf *memory; /* borrowed; if not NULL, it gets the bytes in the place of `fd` */
};

/*
 * These functions return 0, or a negative errno with a sentence in `err`. After an error the file
 * can only be discarded.
 */
/* Create an empty file; an old one of this name is truncated. */
int snap_file_create(
	struct snap_file *f, const struct snap_dir *dir, const char *name, struct snap_err err);
/* The same, but take over the file at the path `from`, and write over its blocks. */
int snap_file_reuse(struct snap_file *f, const struct snap_dir *dir, const char *name,
	const char *from, struct snap_err err);
/* Cut off what a reused file has behind the bytes that were written. */
int snap_file_trim(struct snap_file *f, struct snap_err err);
int snap_file_write_header(struct snap_file *f, struct snap_id id, const void *config,
	size_t config_len, struct snap_err err);
int snap_file_write_payload(struct snap_file *f, const void *data, size_t len, struct snap_err err);
int snap_file_write_end(struct snap_file *f, struct snap_err err);
/* Append bytes of a file that another node wrote. */
int snap_file_write_raw(struct snap_file *f, const void *data, size_t len, struct snap_err err);
/* Sync the file, close it, rename it to its final name, and sync the directory. After -ENOSPC or
 * -EDQUOT the file is still open under its temporary name. */
int snap_file_publish(struct snap_file *f, struct snap_id id, struct snap_err err);
/* Remove and close the file. Does nothing if it is not open. */
void snap_file_discard(struct snap_file *f);
/* Remove a file. A process that has it open sees it shrink, but only after it is unlinked (st_nlink
 * 0), and not after snap_file_keep(). */
int snap_dir_remove(const struct snap_dir *dir, const char *name);

/* Keep the bytes of a file while `fd` is open, even if the file is removed. */
void snap_file_keep(int fd);

/* Does the header, unverified, say that the snapshot refers to chunk files? */
bool snap_file_refers(int fd);
/* Read index and term from a file's header, without verifying them. -EINVAL: it is no snapshot. */
int snap_file_id(int fd, struct snap_id *ret_id);

/*
 * Read and verify a whole file from `fd`, which stays open; `name` is for error texts. `piece`, if
 * not NULL, gets the payload, and ends the walk by a negative errno.
 * -EUCLEAN: the file is damaged, or not the snapshot `id`; `err` names file and offset.
 * All pieces before the error are intact.
 */
typedef int snap_piece_fn(void *ctx, const void *data, size_t len);
int snap_file_walk(const struct snap_dir *dir, int fd, const char *name, struct snap_id id,
	snap_piece_fn *piece, void *ctx, struct snap_err err);

/*
 * Read a file piece by piece, up to SNAP_PIECE_BYTES of the payload each. snap_reader_next()
 * returns 1 with a piece, which belongs to the reader and is valid until the next call; or 0 at the
 * end of an intact file. snap_reader_close() accepts NULL.
 */
struct snap_reader;
int snap_reader_open(const struct snap_dir *dir, struct snap_id id, struct snap_reader **ret_reader,
	struct snap_err err);
/* Read the rest from the disk itself. */
void snap_reader_uncache(const struct snap_reader *r);
/* The packed configuration, borrowed until the first snap_reader_next(). */
const void *snap_reader_config(const struct snap_reader *r, size_t *ret_len);
int snap_reader_next(
	struct snap_reader *r, const uint8_t **ret_piece, size_t *ret_len, struct snap_err err);
void snap_reader_close(struct snap_reader *r);

/* Write "dir/name: doing: error" to `err`. Returns `error`, a negative errno. */
int snap_error(const struct snap_dir *dir, const char *name, const char *doing, int error,
	struct snap_err err);

#endif
