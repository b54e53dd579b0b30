/*
 * log.h - the lines of the log, on standard error.
 *
 * If that is the journal, each line begins with its priority, which the journal takes off: see
 * sd-daemon(3). `journalctl -p warning` then shows what needs attention.
 */
#ifndef COORDFS_DAEMON_SERVER_LOG_H
#define COORDFS_DAEMON_SERVER_LOG_H

#include "include/coordfs/trace.h"

/* Call first, before there are threads. */
void log_open(void);
/* Logs a backtrace when the process crashes. Call it right after log_open(). */
void log_catch_crashes(const char *version);
/* A tracer's `emit`. */
void log_event(void *ctx, enum trace_level level, const char *event, const char *kv);
/* The last events that this process has logged, as whole lines. The caller frees them. */
char *log_recent(void);
/* The last line of a process that cannot go on. */
void log_last(const char *text);

#endif
