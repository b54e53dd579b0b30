/*
 * journal_file.h - DIR/journal: a symbolic link to the file in /dev/shm that has the journal.
 *
 * That memory outlives both coordd and its guard, and no store to it waits for a disk. Where
 * /dev/shm cannot be used, DIR/journal is the file itself. A clean stop removes the journal.
 */
#ifndef COORDFS_DAEMON_SUPERVISION_JOURNAL_FILE_H
#define COORDFS_DAEMON_SUPERVISION_JOURNAL_FILE_H

#include "include/coordfs/trace.h"
#include "fs/takeover/journal.h"

enum journal_origin {
	JOURNAL_FOUND,
	JOURNAL_REMOVED,  /* by a clean stop, or the directory is new */
	JOURNAL_REBOOTED, /* it was of an earlier boot */
	JOURNAL_VANISHED, /* such as with a container, or the directory is a copy */
};

/* Sets *ret_journal only with JOURNAL_FOUND. */
enum journal_origin journal_file_open(const char *dir, struct journal **ret_journal);
/* Makes an empty journal in place of any other. -errno: there is no memory. If the directory takes
 * no file, only the guard can hand the journal on, and the log gets a warning. */
int journal_file_create(const char *dir, const struct tracer *trace, struct journal **ret_journal);
void journal_file_remove(const char *dir);

#endif
