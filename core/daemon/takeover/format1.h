/*
 * format1.h - takes over from a release that had no journal: takeover format 1.
 *
 * Such a coordd kept holders in DIR/holders and records in memory of its guard, and wrote both node
 * and mount down anew for a planned restart. format1_import() copies all that into a new journal.
 * The guard of that release has no socket: it is found by its name, and runs on until this process
 * has a lease.
 */
#ifndef COORDFS_FORMAT1_H
#define COORDFS_FORMAT1_H

#include "core/daemon/takeover/journal_file.h"
#include "core/wire.h"

/* Was the predecessor of that release? `process` may be NULL. */
bool format1_was_last(const char *dir, const Wire__SavedProcess *process);
/* Fills a new journal. Returns its origin, which is `origin` if there is nothing to import. */
enum journal_origin format1_import(struct journal *j, const char *dir,
	const Wire__SavedProcess *process, enum journal_origin origin);
/* Returns a duplicate of the /dev/fuse that such a guard keeps; -1: there is none. */
int format1_fuse_fd(struct journal *j, const char *dir);
/* There is no takeover: has such guards signal the holders, and waits until they have ended. */
void format1_give_up(struct journal *j, const char *dir);
/* This process has a lease: ends such guards. */
void format1_end_guards(struct journal *j, const char *dir);

#endif
