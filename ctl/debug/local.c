/*
 * local.c - the parts of a bug report that come from this machine, and not from coordd's answers.
 *
 * They are there also if coordd hangs, is down, or is too old for /debug. And only the file or the
 * journal has the log of a coordd that has crashed.
 */
#include <gnu/libc-version.h>
#include <libgen.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/utsname.h>

#include "common/files.h"
#include "common/format.h"
#include "ctl/debug/bug_report.h"
#include "ctl/debug/capture.h"
#include "ctl/debug/redact.h"
#include "ctl/places.h"

#define PROC(pid, name) FORMAT(64, "/proc/%d/%s", (int)(pid), name)
#define LOG_FILE "coordd.log" /* of mount.coordfs and mount-cluster.sh, in the node's directory */
#define JOURNAL_LINES "2000"  /* arbitrary */
#define OPTIONS_VARIABLE "COORDD_OPTIONS="

void bug_report_add_system(struct bug_report *r)
{
	CLEANUP(capture_fini) struct capture release = capture_file("/etc/os-release");
	const char *name = strstr(release.text, "PRETTY_NAME=");
	struct utsname system;

	(void)uname(&system); /* cannot fail */
	bug_report_section(r, "the machine of coordctl");
	(void)fprintf(r->out, "%s %s %s %s\nglibc %s\n%ld processors\n", system.sysname,
		system.release, system.version, system.machine, gnu_get_libc_version(),
		sysconf(_SC_NPROCESSORS_ONLN));
	if (name != NULL) {
		(void)fprintf(r->out, "%.*s\n", (int)strcspn(name, "\n"), name);
	}
}

/* --- the process ------------------------------------------------------------------------------ */

/* The kernel accepts the connection also for a process that hangs. 0: no coordd listens, or it is
 * in another pid namespace. */
static pid_t listener_of(const char *path)
{
	CLEANUP(closep) const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	struct ucred peer;
	char name[32];

	if (snprintf(at.sun_path, sizeof at.sun_path, "%s", path) >= (int)sizeof at.sun_path ||
		connect(fd, (const struct sockaddr *)&at, sizeof at) < 0 ||
		getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) < 0 ||
		file_read(PROC(peer.pid, "comm"), name, sizeof name) < 0 ||
		strncmp(name, "coordd", strlen("coordd")) != 0) {
		return 0;
	}
	return peer.pid;
}

/* These files have only figures and the kernel's words. */
static void add_state(struct bug_report *r, pid_t pid)
{
	static const char *const names[] = {"status", "limits", "wchan", "stack"};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(capture_fini) struct capture file = capture_file(PROC(pid, names[i]));

		if (file.len > 0) {
			bug_report_section(r, "%s", PROC(pid, names[i]));
			(void)fprintf(r->out, "%s\n", file.text);
		}
	}
}

/* --- options ---------------------------------------------------------------------------------- */

static void add_command_line(struct bug_report *r, pid_t pid)
{
	CLEANUP(capture_fini) struct capture line = capture_file(PROC(pid, "cmdline"));
	CLEANUP(freep) char **words = xcalloc(line.len + 1, sizeof *words);
	size_t n = 0;

	for (char *word = line.text; word < line.text + line.len; word += strlen(word) + 1) {
		words[n++] = word;
	}
	if (n > 0) {
		bug_report_section(r, "options, from the command line");
		redact_options(r->out, words + 1);
		r->has_options = true;
	}
}

/* Unlike coordd's reader, this one accepts a wrong file, which may be why coordd is down. */
static void add_options_line(struct bug_report *r, char *line)
{
	static const char separators[] = " \t\r\"'\\";
	CLEANUP(freep) char **words = xcalloc(strlen(line) + 1, sizeof *words);
	char *variable = strstr(line, OPTIONS_VARIABLE), *rest = NULL;
	size_t n = 0;

	if (line[strspn(line, separators)] == '#') {
		return;
	}
	line = variable != NULL ? variable + strlen(OPTIONS_VARIABLE) : line;
	for (char *word = strtok_r(line, separators, &rest); word != NULL;
		word = strtok_r(NULL, separators, &rest)) {
		words[n++] = word;
	}
	redact_options(r->out, words);
}

static void add_options_file(struct bug_report *r, const char *path)
{
	CLEANUP(capture_fini) struct capture file = capture_file(path);

	if (file.error != 0) {
		return;
	}
	bug_report_section(r, "options, from %s", path);
	for (char *rest = file.text; rest != NULL;) {
		add_options_line(r, strsep(&rest, "\n"));
	}
	r->has_options = true;
}

/* --- the log ---------------------------------------------------------------------------------- */

static void add_log(struct bug_report *r, const char *source, struct capture *log)
{
	if (log->len == 0) {
		return;
	}
	for (size_t i = 0; i < log->len; i++) { /* a power cut can leave zeros in a file */
		if (log->text[i] == '\0') {
			log->text[i] = '\n';
		}
	}
	bug_report_section(r, "log, from %s", source);
	redact_log(r->out, log->text);
	r->has_log = true;
}

/* Returns 0 or an errno. */
static int add_file(struct bug_report *r, const char *source, const char *path)
{
	CLEANUP(capture_fini) struct capture log = capture_file(path);

	add_log(r, source, &log);
	return log.error;
}

void bug_report_add_log_file(struct bug_report *r, const char *path)
{
	const int error = add_file(r, path, path);

	if (error != 0) {
		bug_report_lacks(r, "the log in %s: %s", path,
			error == ESPIPE ? "it is not a regular file" : strerror(error));
	}
}

/* `unit` NULL: the lines of every coordd on this machine. */
static void add_journal(struct bug_report *r, const char *unit)
{
	CLEANUP(capture_fini)
	struct capture log = capture_program((const char *const[]){"journalctl", "--quiet", "--all",
		"--output=cat", "--lines", JOURNAL_LINES, unit != NULL ? "--unit" : "--identifier",
		unit != NULL ? unit : "coordd", NULL});

	add_log(r, "the journal", &log);
}

/* `pid` 0: the process is not known, so its log may be in either place. */
static void find_log(struct bug_report *r, pid_t pid, const char *dir, const char *unit)
{
	char target[16] = "";

	if (pid == 0 || readlink(PROC(pid, "fd/2"), target, sizeof target - 1) < 0) {
		(void)add_file(r, LOG_FILE, PATH_IN(dir, LOG_FILE)); /* it need not exist */
		if (unit != NULL || !r->has_log) {
			add_journal(r, unit);
		}
	} else if (strncmp(target, "socket:", strlen("socket:")) == 0) {
		add_journal(r, unit);
	} else if (target[0] == '/') { /* a terminal fails, and then coordd's memory serves */
		(void)add_file(r, "the file of standard error", PROC(pid, "fd/2"));
	}
}

/* --- all of it -------------------------------------------------------------------------------- */

/* Is the directory that of a unit which `coordctl init` or `join` sets up? */
static bool find_places(const char *dir, struct places *ret_places)
{
	const char *slash = strrchr(dir, '/');

	*ret_places = places_of(NULL);
	if (strcmp(dir, ret_places->dir) != 0 && slash != NULL && places_is_name(slash + 1)) {
		*ret_places = places_of(slash + 1);
	}
	return strcmp(dir, ret_places->dir) == 0;
}

void bug_report_add_process(struct bug_report *r, const char *socket)
{
	CLEANUP(freep) char *copy = xstrdup(socket);
	const char *dir = dirname(copy);
	const pid_t pid = listener_of(socket);
	struct places places;
	const bool has_unit = find_places(dir, &places);

	if (pid != 0) {
		add_state(r, pid);
	}
	if (!r->has_options && pid != 0) {
		add_command_line(r, pid);
	}
	if (!r->has_options && has_unit) {
		add_options_file(r, places.client_options);
		add_options_file(r, places.options);
	}
	if (!r->has_log) {
		find_log(r, pid, dir, has_unit ? places.unit : NULL);
	}
}
