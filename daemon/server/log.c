/*
 * log.c - see log.h.
 */
#include "daemon/server/log.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/crash_log.h"
#include "common/format.h"
#include "common/lossy_stderr.h"
#include "include/coordfs/clock.h"

static const struct {
	const char *name;
	const char *priority;
} levels[] = {
	[TRACE_ERROR] = {"ERROR", "<3>"},
	[TRACE_WARN] = {"WARN", "<4>"},
	[TRACE_INFO] = {"INFO", "<6>"},
	[TRACE_DEBUG] = {"DEBUG", "<7>"},
};

static bool to_journal;

/* The end of the log. The lock of `stderr` protects it, which fork(2) leaves usable. */
static struct {
	char ring[128 << 10]; /* arbitrary: about 1,000 lines */
	uint64_t written;
} recent;

/* systemd says which file the journal is, as a child may have another standard error. */
static bool is_journal(const char *stream)
{
	struct stat st;

	return stream != NULL && fstat(STDERR_FILENO, &st) == 0 &&
	       strcmp(stream, FORMAT(64, "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino)) ==
		       0;
}

void log_open(void)
{
	lossy_stderr_begin(_IOLBF, 0); /* lines of several threads stay whole */
	to_journal = is_journal(getenv("JOURNAL_STREAM"));
}

static const char *priority(enum trace_level level)
{
	return to_journal ? levels[level].priority : "";
}

void log_catch_crashes(const char *version)
{
	crash_log_open(FORMAT(16, "%scoordd: ", priority(TRACE_ERROR)), version);
}

static void remember(const char *line)
{
	for (const char *c = line; *c != '\0'; c++) {
		recent.ring[recent.written++ % sizeof recent.ring] = *c;
	}
}

char *log_recent(void)
{
	char *text = xcalloc(sizeof recent.ring + 1, 1);
	uint64_t at = 0;

	flockfile(stderr);
	if (recent.written > sizeof recent.ring) { /* the oldest line is incomplete */
		at = recent.written - sizeof recent.ring;
		while (at < recent.written && recent.ring[at++ % sizeof recent.ring] != '\n') {
		}
	}
	for (size_t len = 0; at < recent.written; at++) {
		text[len++] = recent.ring[at % sizeof recent.ring];
	}
	funlockfile(stderr);
	return text;
}

void log_event(void *ctx, enum trace_level level, const char *event, const char *kv)
{
	uint64_t now = clock_unix_ms();
	time_t seconds = (time_t)(now / 1000);
	struct tm tm;
	char when[32], line[1280]; /* trace_emit() cuts `kv` at 1 KiB */

	(void)gmtime_r(&seconds, &tm);
	(void)strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%S", &tm);
	(void)snprintf(line, sizeof line, "%s.%03uZ %s %.100s %.1024s\n", when,
		(unsigned)(now % 1000), levels[level].name, event, kv);
	flockfile(stderr);
	remember(line);
	(void)fprintf(stderr, "%s%s", priority(level), line);
	funlockfile(stderr);
}

void log_last(const char *text)
{
	(void)fprintf(stderr, "%scoordd: %s\n", priority(TRACE_ERROR), text);
	(void)fflush(stderr);
}
