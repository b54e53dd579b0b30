/*
 * backup.c - coordctl backup, restore.
 */
#include "daemon/commands/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/files.h"
#include "include/coordfs/shell_word.h"
#include "ctl/http/client.h"
#include "ctl/ctl.h"
#include "ctl/run/signals.h"
#include "daemon/disk/backup.h"
#include "daemon/disk/extract/extract.h"
#include "daemon/disk/identity.h"

#define TRIES 3 /* a busy node may replace its snapshot while it is being read */

/* End the process. The node cannot see a failure at the destination, so it is told. `c` NULL: the
 * backup is of a directory. */
static _Noreturn void PRINTF_LIKE(2, 3) fail(struct client *c, const char *format, ...)
{
	struct answer answer = {0};
	char text[2 * PATH_MAX];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(text, sizeof text, format, args);
	va_end(args);
	if (c != NULL) { /* the node may be gone */
		answer = CALL(c, "/backup/failed", cJSON_CreateObject(),
			.deadline_ms = call_in(REPORT_MAX_MS));
		answer_fini(&answer);
	}
	ctl_fail(CTL_FAILED, "%s", text);
}

static bool on_piece(void *arg, const char *data, size_t len)
{
	return fwrite(data, 1, len, arg) == len;
}

/* Write the backup to `part` and sync it. Returns false if the connection broke and another try
 * makes sense. */
static bool fetch(struct client *c, const char *part, bool last)
{
	int fd = open(part, O_WRONLY | O_TRUNC | O_CLOEXEC);
	FILE *f = fd < 0 ? NULL : fdopen(fd, "w");
	struct answer refusal = {0};
	bool written, again;
	int rc;

	if (f == NULL) {
		fail(c, "%s: %s", part, strerror(errno));
	}
	refusal = CALL(c, "/backup", .deadline_ms = CALL_NEVER, .piece = on_piece, .arg = f);
	rc = refusal.error;
	written = ferror(f) == 0 && fflush(f) == 0 && fsync(fd) == 0;
	written = fclose(f) == 0 && written;
	again = rc == -EIO && !last;
	if (!written || (rc < 0 && !again) || (rc == 0 && refusal.status != 200)) {
		(void)unlink(part); /* incomplete */
	}
	if (!written) {
		fail(c, "%s cannot be written: is the disk full?",
			strncmp(part, "/proc/", 6) == 0 ? "the temporary file in TMPDIR" : part);
	}
	if (rc == -EIO && !again) {
		ctl_fail(CTL_FAILED,
			"the node has broken the backup off %d times: its log says why "
			"(backup.failed), unless it has ended",
			TRIES);
	}
	if (!again) {
		client_need_status(c, &refusal);
	}
	if (rc == 0 && refusal.status != 200) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&refusal));
	}
	answer_fini(&refusal);
	return rc == 0;
}

/* Create a temporary file beside `file`, with a unique name: two backups may run at once. */
static char *make_part(struct client *c, const char *file)
{
	char *part = xcalloc(1, strlen(file) + sizeof ".XXXXXX");
	struct stat st;
	int fd;

	if (lstat(file, &st) == 0 && !S_ISREG(st.st_mode)) {
		fail(c,
			"%s is %s, and will not be replaced: choose another name, or - for "
			"standard output",
			file, S_ISLNK(st.st_mode) ? "a symbolic link" : "not a regular file");
	}
	(void)sprintf(part, "%s.XXXXXX", file);
	fd = mkostemp(part, O_CLOEXEC);
	if (fd < 0) {
		fail(c, "%s cannot be made: %s", file, strerror(errno));
	}
	(void)close(fd); /* nothing was written to it */
	return part;
}

/* Rename the backup to its final name, and make that durable. */
static void publish(struct client *c, const char *part, const char *file)
{
	CLEANUP(freep) char *path = xstrdup(file);
	int dir = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (dir < 0 || rename(part, file) < 0 || fsync(dir) < 0) {
		int error = errno;

		(void)unlink(part); /* fails if it was renamed already */
		fail(c, "%s: %s", file, strerror(error));
	}
	(void)close(dir); /* already synced */
}

int backup_spool(struct client *c)
{
	const char *dir = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/var/tmp";
	char path[PATH_MAX];
	int fd;

	(void)snprintf(path, sizeof path, "%s/coordfs-backup.XXXXXX", dir);
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0 || unlink(path) < 0) {
		fail(c, "no temporary file can be made in %s (%s): set TMPDIR", dir,
			strerror(errno));
	}
	return fd;
}

static void copy(struct client *c, int from, int to)
{
	char data[1 << 16];
	ssize_t len, sent = 0;

	while (sent >= 0 && (len = read(from, data, sizeof data)) > 0) {
		for (ssize_t at = 0; at < len && sent >= 0; at += sent) {
			sent = write(to, data + at, (size_t)(len - at));
		}
	}
	if (sent < 0 || len < 0) {
		fail(c, "the backup cannot be %s: %s", sent < 0 ? "written" : "read",
			strerror(errno));
	}
}

static void fetch_backup(struct client *c, const char *part)
{
	for (int i = 1; !fetch(c, part, i == TRIES); i++) {
	}
}

/* The backup is good even if the cluster does not hear of it. */
static void report_saved(struct client *c)
{
	struct answer a = CALL(
		c, "/backup/saved", cJSON_CreateObject(), .deadline_ms = call_in(REPORT_MAX_MS));
	const char *differs =
		cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(a.json, "differs"));

	if (differs != NULL) {
		(void)fprintf(stderr,
			"coordctl: the backup is saved, but the data of this server differs from "
			"that of other servers (%s): keep the older backups, and make one on "
			"another "
			"server\n",
			differs);
	}
	if (a.status != 200) {
		(void)fprintf(stderr,
			"coordctl: the backup is saved, but the cluster has not noted its time: "
			"%s\n",
			a.status == 0 ? strerror(-a.error) : answer_message(&a));
	}
	answer_fini(&a);
}

static void on_left_out(void *arg, const struct backup_gap *gap)
{
	*(uint64_t *)arg += gap->count;
	(void)fprintf(stderr, "coordctl: %s: %llu unreadable %s left out, from %llu to %llu\n",
		gap->queue, (unsigned long long)gap->count,
		gap->count == 1 ? "message is" : "messages are", (unsigned long long)gap->first_id,
		(unsigned long long)gap->last_id);
}

static void print_saved(FILE *to, bool json, unsigned long long index, unsigned long long bytes,
	unsigned long long in_redis)
{
	if (json) {
		(void)fprintf(to, "{\"index\":%llu,\"bytes\":%llu,\"redis_bytes\":%llu}\n", index,
			bytes, in_redis);
	} else if (in_redis == 0) {
		(void)fprintf(to, "all up to entry %llu of the log, %llu bytes\n", index, bytes);
	} else {
		(void)fprintf(to,
			"up to entry %llu of the log, %llu bytes. Another %llu bytes are in Redis, "
			"and not in this file: back up Redis now\n",
			index, bytes, in_redis);
	}
}

int ctl_backup(const struct ctl *ctl)
{
	CLEANUP(freep) char *part = NULL;
	struct client *c = NULL;
	const char *dir = ctl->dir, *file = ctl->operands[0];
	char err[1024] = "";
	struct snap_id id;
	struct stat st;
	uint64_t left_out = 0, in_redis = 0;
	const struct backup_salvage salvage = {on_left_out, &left_out};
	const bool piped = strcmp(file, "-") == 0;
	int spool = -1;

	if (ctl->salvage && dir == NULL) {
		ctl_usage("--salvage needs --dir");
	}
	if (piped && isatty(STDOUT_FILENO)) {
		ctl_usage("standard output is a terminal: redirect it, and give docker or kubectl "
			  "no -t");
	}
	signals_act_as_init();
	if (dir == NULL) {
		CLEANUP(freep) char *found = ctl->socket == NULL ? ctl_find_socket(ctl) : NULL;

		c = client_new(found != NULL ? found : ctl->socket);
	}
	if (piped) {
		spool = backup_spool(c);
		NEED_MEMORY(asprintf(&part, "/proc/self/fd/%d", spool) >= 0);
	} else {
		part = make_part(c, file);
	}
	if (c != NULL) {
		fetch_backup(c, part);
	}
	if ((dir != NULL && backup_of_dir(dir, part, ctl->salvage ? &salvage : NULL, err,
				    sizeof err) < 0) ||
		backup_check(part, &id, &in_redis, err, sizeof err) < 0 || stat(part, &st) < 0) {
		(void)unlink(part); /* not usable */
		fail(c, "%s", err[0] != '\0' ? err : "the backup has vanished");
	}
	if (piped) {
		(void)signal(SIGPIPE, SIG_IGN); /* the node must hear of the failure */
		copy(c, spool, STDOUT_FILENO);
	} else {
		publish(c, part, file);
	}
	if (c != NULL) {
		report_saved(c);
	}
	client_free(c);
	print_saved(piped ? stderr : stdout, ctl->json, id.index, (uint64_t)st.st_size, in_redis);
	return left_out > 0 ? CTL_NO : CTL_OK;
}

static void print_valid(const struct core_token *t)
{
	(void)fprintf(stderr, "coordctl: the %s token %s is valid again\n",
		t->http ? "HTTP" : "client", t->name);
}

const char *backup_seekable(const char *file)
{
	CLEANUP(closep) int fifo = -1;
	struct stat st;
	int spool;

	if (strcmp(file, "-") != 0) {
		if (stat(file, &st) < 0 || !S_ISFIFO(st.st_mode)) {
			return file;
		}
		fifo = open(file, O_RDONLY | O_CLOEXEC);
		if (fifo < 0) {
			ctl_fail(CTL_FAILED, "%s: %s", file, strerror(errno));
		}
	}
	spool = backup_spool(NULL);
	copy(NULL, fifo < 0 ? STDIN_FILENO : fifo, spool);
	(void)dup2(spool, STDIN_FILENO); /* cannot fail; error messages name the file */
	return "/dev/stdin";
}

static int restore_node(const struct ctl *ctl)
{
	const char *dir = ctl->dir, *addr = ctl->address, *file = ctl->operands[0];
	char err[1024];
	uint64_t node;

	if (dir == NULL || addr == NULL) {
		ctl_usage("%s is missing", dir == NULL ? "--dir DIR" : "--listen HOST:PORT");
	}
	if (!identity_addr_reachable(addr)) {
		ctl_usage("--listen: '%s' is not valid: give HOST:PORT as the other nodes will "
			  "reach it",
			addr);
	}
	if (backup_restore(backup_seekable(file), dir, addr, print_valid, &node, err, sizeof err) <
		0) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
	(void)printf(
		ctl->json
			? "{\"id\":%llu}\n"
			: "node %llu of a new cluster: start it, with 'coordctl init' or by hand, "
			  "and let others join it\n",
		(unsigned long long)node);
	(void)fputs("coordctl: tokens that were revoked after the backup are valid again, "
		    "and newer ones are unknown: check 'coordctl token list' when the node runs\n"
		    "coordctl: warning: the backup's tokens work in both clusters. If the old one "
		    "runs or may return, revoke them in the new one: see "
		    "docs/reference/recovery.md#two-clusters-with-the-same-tokens\n",
		stderr);
	return CTL_OK;
}

static void print_note(const char *path, const char *text)
{
	CLEANUP(freep) char *word = shell_word(path);

	(void)fprintf(stderr, "coordctl: %s: %s\n", word, text);
}

static void warn_of_files(uint64_t count, const char *text)
{
	if (count > 0) {
		(void)fprintf(stderr, "coordctl: %llu of the files could not be given %s\n",
			(unsigned long long)count, text);
	}
}

static int restore_files(const struct ctl *ctl)
{
	struct extract_totals t;
	char err[1024];

	if (ctl->dir != NULL || ctl->address != NULL) {
		ctl_usage("%s does not go with --to", ctl->dir != NULL ? "--dir" : "--listen");
	}
	if (extract_backup(backup_seekable(ctl->operands[0]), ctl->to, print_note, &t, err,
		    sizeof err) < 0) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
	warn_of_files(t.without_owner, "their owner or group: that needs root");
	warn_of_files(t.without_ttl, "their ttl: that needs a filesystem with extended attributes");
	if (t.errors > 0) {
		ctl_fail(CTL_FAILED,
			"the backup is intact, but %s is incomplete: try a directory on another "
			"disk",
			ctl->to);
	}
	if (t.in_redis > 0) {
		ctl_fail(CTL_FAILED,
			"the backup is intact, but lacks the bytes that are in Redis: see "
			"docs/reference/recovery.md#a-backup-with-redis. All else is in %s. "
			"Term: %llu, entry: %llu",
			ctl->to, (unsigned long long)t.term, (unsigned long long)t.index);
	}
	(void)printf(ctl->json ? "{\"term\":%llu,\"index\":%llu,\"values\":%llu,\"jobs\":%llu}\n"
			       : "the backup is intact. "
				 "Term: %llu, entry: %llu, values: %llu, jobs: %llu\n",
		(unsigned long long)t.term, (unsigned long long)t.index,
		(unsigned long long)t.values, (unsigned long long)t.jobs);
	return CTL_OK;
}

int ctl_restore(const struct ctl *ctl)
{
	if (ctl->to == NULL && ctl->dir == NULL && ctl->address == NULL) {
		ctl_usage("--dir DIR is missing, or --to DIR for ordinary files");
	}
	return ctl->to != NULL ? restore_files(ctl) : restore_node(ctl);
}
