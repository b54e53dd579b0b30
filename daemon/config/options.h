/*
 * options.h - the command line of coordd.
 */
#ifndef COORDFS_DAEMON_CONFIG_OPTIONS_H
#define COORDFS_DAEMON_CONFIG_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>

#include "daemon/config/credentials.h"
#include "daemon/server/server.h"

struct options {
	char **argv; /* with the words of --options-file: a restart keeps the options */
	struct server_options server;
	struct credentials_files http; /* for clients of the HTTP API */
	const char *mountpoint;        /* NULL: no mount */
	const char *socket;            /* of the HTTP API; NULL: in the directory */
	bool http_require_token;
	bool read_only;
	bool no_kernel_cache;
	bool no_inotify;
	bool allow_other;
	bool supervise;
	bool take_over;
	int lost_signal; /* 0: none */
	enum trace_level log_level;
	unsigned takes_over;   /* --takes-over: only say whether this program can; 0: not asked */
	const char *guard_dir; /* --guard: only start a guard; NULL: not asked */
	const char *stand_by_dir;  /* the same for --stand-by */
	const char *unprotect_dir; /* and for --unprotect */
	bool wants_help;
	bool wants_version;
};

/* Returns -1 to continue, otherwise the exit status (--help, --version, usage errors). Call it
 * once: the strings stay until the process ends. */
int options_parse(int argc, char **argv, struct options *ret_options);
/* Keep the usage error of options_parse() for coordctl: see daemon/disk/start_error.h. */
void options_store_error(char *const *argv, const struct options *o);

/* Warn of the lines of the options files that have no effect. */
void options_log_ignored(const struct tracer *trace);

/* Without a guard, the mount ends when coordd is killed. */
static inline bool options_have_guard(const struct options *o)
{
	return o->mountpoint != NULL && o->lost_signal != 0;
}

#endif
