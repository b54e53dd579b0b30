/*
 * backup_parts.h - cuts one queue of a backup into the parts that /queue/restore takes.
 *
 * The parts and their keys follow from the backup alone. So a restore that is repeated sends the
 * same parts, and the log recognises them.
 */
#ifndef COORDFS_DAEMON_DISK_BACKUP_PARTS_H
#define COORDFS_DAEMON_DISK_BACKUP_PARTS_H

#include "core/wire.h"
#include "daemon/disk/snapshots/file.h"

struct queue;
struct state;

/* Where the jobs of a part will be. */
enum job_place {
	PLACE_WAITING,
	PLACE_DELAYED,
	PLACE_DEAD,
	PLACES_,
};

struct backup_part {
	const Wire__RestorePart *wire;
	enum job_place place;
};

struct backup_parts;

/* `s` is the state of the backup `id`. It and its queue `q` are borrowed. */
struct backup_parts *backup_parts_new(
	const struct state *s, struct snap_id id, const struct queue *q);
void backup_parts_free(struct backup_parts *p);
/* The number of jobs in all parts. */
uint64_t backup_parts_jobs(const struct backup_parts *p);
/* Get the next part, which is valid until the next call. The first one has no jobs, and only makes
 * the queue. Returns 1, 0 after the last part, or -EIO if the backlog cannot be read. */
int backup_parts_next(struct backup_parts *p, struct backup_part *ret_part);

#endif
