/*
 * backup.h - temporary files of the commands that handle a backup. An error ends the process.
 */
#ifndef COORDFS_DAEMON_COMMANDS_BACKUP_H
#define COORDFS_DAEMON_COMMANDS_BACKUP_H

struct client;

/* Create a file without a name in TMPDIR. `c`: the node that is told of a failure, or NULL. */
int backup_spool(struct client *c);
/* Returns the path of the backup, or of a copy if it is a pipe or "-", standard input. */
const char *backup_seekable(const char *file);

#endif
