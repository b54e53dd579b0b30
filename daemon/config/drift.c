/*
 * drift.c - watches the data directory and the options files, and compares them with the start.
 */
#include "daemon/config/drift.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <utlist.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/format.h"
#include "include/coordfs/problem.h"
#include "daemon/disk/changes.h"
#include "daemon/server/server.h"

/* Has a line "DIGEST PATH" for each options file. */
#define ENVIRONMENT "COORDFS_OPTIONS_IN_FORCE"

struct watched_options {
	struct drift *drift; /* borrowed */
	char *path;          /* owned */
	uint64_t digest;
	struct changes changes;
	struct watched_options *next; /* drift->options */
};

struct drift {
	struct server *server; /* borrowed */
	struct core *core;     /* borrowed */
	const char *dir;       /* borrowed */
	struct stat lock;      /* of DIR/lock, which this process keeps open */
	struct changes changes;
	struct watched_options *options; /* owned */
};

/* --- options --------------------------------------------------------------------------------- */

/* Words from the environment do not count: systemd has put the file's former words there. Nor
 * does --connect: `coordctl join` rewrites it, and a running client learns of servers by itself. */
static uint64_t digest_of(const struct option_words *words, size_t first)
{
	uint64_t digest = 0;

	for (size_t i = first; i < words->n; i++) {
		if (strcmp(words->at[i].text, "--connect") == 0) {
			i++;
		} else if (words->at[i].line != 0 &&
			   strncmp(words->at[i].text, "--connect=", 10) != 0) {
			digest = XXH64(words->at[i].text, strlen(words->at[i].text), digest);
		}
	}
	return digest;
}

/* A pipe can be read only once. */
static bool is_special(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && !S_ISREG(st.st_mode);
}

void drift_note_options(const char *path, const struct option_words *words, size_t first)
{
	const char *before = getenv(ENVIRONMENT);
	char *all;

	if (!is_special(path) && asprintf(&all, "%s%" PRIx64 " %s\n", before != NULL ? before : "",
					 digest_of(words, first), path) >= 0) {
		(void)setenv(ENVIRONMENT, all, 1); /* without memory, the file is not watched */
		free(all);
	}
}

static bool differs(const struct watched_options *o)
{
	CLEANUP(option_words_fini) struct option_words words = {0};
	CLEANUP(option_words_fini) struct option_words unused = {0};
	char err[1024];

	return is_special(o->path) ||
	       options_file_read(o->path, &words, &unused, err, sizeof err) < 0 ||
	       digest_of(&words, 0) != o->digest;
}

static void check_options(const struct drift *d)
{
	const struct watched_options *o;

	LL_FOREACH (d->options, o) {
		if (differs(o)) {
			core_problem_set(d->core, PROBLEM_OPTIONS_CHANGED, o->path);
			return;
		}
	}
	core_problem_clear(d->core, PROBLEM_OPTIONS_CHANGED);
}

static void on_options_changed(void *arg)
{
	check_options(((struct watched_options *)arg)->drift);
}

static void watch_options(struct drift *d, uv_loop_t *loop)
{
	const char *record = getenv(ENVIRONMENT);
	CLEANUP(freep) char *lines = xstrdup(record != NULL ? record : "");

	for (char *rest = lines; rest != NULL;) {
		char *end;
		const uint64_t digest = strtoull(strsep(&rest, "\n"), &end, 16);

		if (*end == ' ') {
			struct watched_options *o = xmalloc(sizeof *o);

			*o = (struct watched_options){
				.drift = d, .path = xstrdup(end + 1), .digest = digest};
			changes_watch(&o->changes, loop, (const char *const[]){o->path}, 1,
				on_options_changed, o);
			LL_APPEND(d->options, o);
		}
	}
	check_options(d);
}

static void on_options_closed(void *arg)
{
	struct watched_options *o = arg;

	free(o->path);
	free(o);
}

/* --- the directory --------------------------------------------------------------------------- */

static bool dir_is_gone(const struct drift *d)
{
	struct stat st;

	if (stat(PATH_IN(d->dir, "lock"), &st) < 0) {
		return errno == ENOENT || errno == ENOTDIR;
	}
	return st.st_dev != d->lock.st_dev || st.st_ino != d->lock.st_ino;
}

static void on_dir_changed(void *arg)
{
	const struct drift *d = arg;

	if (dir_is_gone(d) || server_data_is_gone(d->server)) {
		core_problem_set(d->core, PROBLEM_DIR_REMOVED, NULL);
	} else {
		core_problem_clear(d->core, PROBLEM_DIR_REMOVED);
	}
}

struct drift *drift_open(uv_loop_t *loop, const char *dir, struct server *server)
{
	const char *const files[] = {PATH_IN(dir, "lock"), dir, PATH_IN(dir, "log")};
	struct drift *d = xcalloc(1, sizeof *d);

	d->server = server;
	d->core = node_core(server_node(server));
	d->dir = dir;
	(void)stat(files[0], &d->lock); /* if it is gone already, the watch reports that */
	changes_watch(&d->changes, loop, files, ARRAY_SIZE(files), on_dir_changed, d);
	watch_options(d, loop);
	return d;
}

void drift_close(struct drift *d)
{
	struct watched_options *o, *next;

	LL_FOREACH_SAFE (d->options, o, next) {
		changes_close(&o->changes, on_options_closed);
	}
	changes_close(&d->changes, free);
}
