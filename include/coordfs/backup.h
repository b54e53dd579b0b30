/*
 * backup.h - notes when the last backup was saved, and puts jobs of a backup back into a queue.
 */
#ifndef COORDFS_BACKUP_H
#define COORDFS_BACKUP_H

#include "include/coordfs/core.h"
#include "include/coordfs/queue.h"

typedef void core_backup_fn(void *arg, enum status st);

/*
 * Note in the log that a backup was saved now. Returns ST_WAITING, and calls `done` once the
 * outcome is known, however long that takes. Or it refuses at once: ST_LOST without a session,
 * or ST_SHUTDOWN.
 */
enum status core_backup_saved(struct core *c, core_backup_fn *done, void *arg);

#define CORE_RESTORE_JOBS_MAX 4096u /* of one part; arbitrary */

struct core_restored {
	bool repeated; /* an earlier call has had this part, and the next two are its counts */
	uint64_t added;
	uint64_t key_taken; /* jobs that were left out, as a job of the queue has their key */
	/* The old ids of the jobs whose bytes the store lacks now. Borrowed for the callback. */
	const uint64_t *lost;
	size_t n_lost;
	uint32_t
		differs; /* of enum core_queue_attr_bit: the queue has other values than the part */
};

struct core_restore;

/* `result` is NULL unless `st` is ST_OK. */
typedef void core_restore_fn(void *arg, enum status st, const struct core_restored *result);

/*
 * On a server: add the jobs of `part`, a packed RestorePart of wire.proto, to the queue `name`, or
 * to its dead letters. A queue that does not exist is made with the settings and rights of the
 * part. The log takes each part once within an hour. The queue's max_depth does not count.
 *
 * NULL: the part is not valid, and `done` is not called. The statuses are those of
 * core_queue_push(), and:
 *
 * ST_NOT_FOUND  the part has dead letters, and their queue does not exist
 * ST_TOO_OLD    a member does not know such pushes
 */
struct core_restore *core_queue_restore(struct core *c, struct core_name name,
	struct core_bytes part, core_restore_fn *done, void *arg);
/* The callback will not be called. The jobs may still be added. */
void core_restore_forget(struct core_restore *restore);

#endif
