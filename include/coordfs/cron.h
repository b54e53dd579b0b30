/*
 * cron.h - the names by which nodes understand the values of `coordctl cron` (ctl/cron/names.h).
 */
#ifndef COORDFS_CRON_H
#define COORDFS_CRON_H

#include "include/coordfs/cache.h"

/* With the name of a crontab: its directory in cache/. */
#define CRON_NAMED_DIR CORE_CRON_DIR "."
/* With CRONTAB.JOB: the lock of one of its jobs. */
#define CRON_NAMED_LOCK "cron."

/* A mark is a value that stands for a problem. Its name is that of a job, with this suffix, */
#define CRON_MARK_UNSENT "@unsent"
/* or that of a machine's copy of a crontab, MACHINE-HASH, with one of these. */
#define CRON_MARK_UNREADABLE "@unreadable"
#define CRON_MARK_DIFFERS "@differs"
#define CRON_MARK_SHARED "@shared"
#define CRON_MARK_OUTDATED "@outdated"
#define CRON_MARK_MOVED "@moved"
#define CRON_MARK_FOREIGN "@foreign"
#define CRON_MARK_HELD "@held"
#define CRON_MARK_RENAMED "@renamed"
#define CRON_MARK_UNNAMED "@unnamed"
#define CRON_MARK_REFUSED "@refused"
#define CRON_MARK_DROPPED "@dropped"

/* After the name of a machine that has the current version. Nodes need not have the bytes of a
 * value, so its name says this. Of several, the one that was written last counts. */
#define CRON_CURRENT_ON "@current"

#endif
