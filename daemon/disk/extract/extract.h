/*
 * extract.h - writes the values and jobs of a backup as ordinary files: coordctl restore --to.
 *
 * Any user of the cluster has chosen names and links in the backup, and root runs this. Nothing is
 * written outside the directory, because:
 *   - the directory begins empty, and no other user can enter it;
 *   - a state has no name with a slash, and neither "." nor "..";
 *   - each file is created exclusively, by one name in an open directory, so no link is followed.
 */
#ifndef COORDFS_DAEMON_DISK_EXTRACT_EXTRACT_H
#define COORDFS_DAEMON_DISK_EXTRACT_EXTRACT_H

#include <stddef.h>
#include <stdint.h>

struct extract_totals {
	uint64_t index, term;  /* of the last entry of the log that the backup has */
	uint64_t values, jobs; /* that were written; each name of a value counts */
	uint64_t in_redis;     /* values and jobs whose bytes the backup lacks */
	uint64_t errors;
	uint64_t without_owner, without_ttl; /* files that could not be given these */
};

/* Something that the user must know about one file. `path` is relative to the directory, and may
 * have any bytes. */
typedef void extract_note_fn(const char *path, const char *text);

/* Returns a negative errno, with one sentence in `err`, if the backup or the directory is of no
 * use: then nothing is written. A file that cannot be written is noted and counted. */
int extract_backup(const char *file, const char *dir, extract_note_fn *note,
	struct extract_totals *ret_totals, char *err, size_t err_size);

#endif
