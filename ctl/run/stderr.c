/*
 * stderr.c - see stderr.h.
 */
#include "ctl/run/stderr.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/utf8.h"
#include "ctl/ctl.h"
#include "ctl/run/signals.h"
#include "ctl/table.h"
#include "include/coordfs/queue.h"

#define COPIED_MAX_MS 3000u
#define LOOK_MS 2
#define RING_BYTES (4 * (size_t)CORE_OUTPUT_MAX) /* with room for colour codes */
#define PIPE_BYTES (64u << 10)                   /* the default capacity */

/* Shared by the process that copies, coordctl and its keepers. */
struct stderr_copy {
	int pipe; /* the end for the commands; -1: nothing is copied */
	pid_t copier;
	bool is_merged;         /* their standard output goes there too */
	bool may_lose;          /* a failed write is no failure of the command */
	atomic_bool has_failed; /* a write since the command began */
	atomic_bool idle;       /* all that was taken from the pipe is copied, and noted here */
	_Atomic uint64_t end;   /* bytes so far; number i is at i % RING_BYTES */
	uint64_t begin;         /* `end` when the command began */
	char ring[RING_BYTES];
};

/* --- the process that copies ----------------------------------------------------------- */

/* false: see errno. */
static bool write_all(int fd, const char *bytes, size_t len)
{
	struct pollfd room = {.fd = fd, .events = POLLOUT};

	while (len > 0) {
		ssize_t n = write(fd, bytes, len);

		if (n < 0 && errno == EAGAIN) { /* another program has made it non-blocking */
			(void)poll(&room, 1, -1);
		} else if (n < 0 && errno != EINTR) {
			return false; /* nobody reads it: the command must not wait for that */
		}
		bytes += MAX(n, 0);
		len -= (size_t)MAX(n, 0);
	}
	return true;
}

static void remember(struct stderr_copy *s, const char *bytes, size_t len)
{
	const uint64_t end = s->end;

	for (size_t i = len - MIN(len, RING_BYTES); i < len; i++) {
		s->ring[(end + i) % RING_BYTES] = bytes[i];
	}
	s->end = end + len;
}

static void note_failure(struct stderr_copy *s, int error)
{
	char text[128];

	(void)snprintf(text, sizeof text, "\ncoordctl: cannot write the output: %s\n", /* fits */
		strerror(error));
	remember(s, text, strlen(text));
	s->has_failed = true;
}

/* Each read empties the pipe, so it cuts no line in two: other workers write to the same file. */
static _Noreturn void copy(struct stderr_copy *s, int from, int to)
{
	static char bytes[PIPE_BYTES];
	struct pollfd fd = {.fd = from, .events = POLLIN};
	ssize_t n;

	do {
		s->idle = true;
		(void)poll(&fd, 1, -1);
		s->idle = false; /* before the pipe is empty: see is_copied() */
		n = read(from, bytes, sizeof bytes);
		if (n > 0) {
			remember(s, bytes, (size_t)n);
			if (!write_all(to, bytes, (size_t)n) && s->is_merged) {
				note_failure(s, errno);
			}
		}
	} while (n > 0 || (n < 0 && errno == EINTR));
	s->idle = true;
	_exit(0);
}

/* Signals are meant for the commands, whose last words are wanted. */
static void stand_aside(void)
{
	(void)setsid(); /* cannot fail: a child of coordctl leads no process group */
	(void)prctl(PR_SET_NAME, "coordfs-stderr");
	(void)signal(SIGTERM, SIG_IGN);
	(void)signal(SIGPIPE, SIG_IGN);
	ctl_leave_pipes();
}

/* --- coordctl -------------------------------------------------------------------------- */

/* A device such as /dev/null has no order to keep. */
static bool output_is_merged(void)
{
	struct stat out, err;

	return fstat(STDOUT_FILENO, &out) == 0 && fstat(STDERR_FILENO, &err) == 0 &&
	       out.st_dev == err.st_dev && out.st_ino == err.st_ino && !S_ISCHR(out.st_mode);
}

static void start_copy(struct stderr_copy *s, int to)
{
	int ends[2];
	pid_t pid;

	(void)ctl_need(pipe2(ends, O_CLOEXEC));
	pid = ctl_need(fork());
	if (pid == 0) {
		(void)close(ends[1]);
		stand_aside();
		copy(s, ends[0], to);
	}
	(void)close(ends[0]);
	s->pipe = ends[1];
	s->copier = pid;
}

struct stderr_copy *stderr_copy_begin(bool wanted)
{
	struct stderr_copy *s = ctl_shared(sizeof *s);

	s->pipe = -1;
	if (wanted && !isatty(STDERR_FILENO)) {
		s->is_merged = output_is_merged();
		start_copy(s, STDERR_FILENO);
	}
	return s;
}

struct stderr_copy *stderr_copy_both(int to)
{
	struct stderr_copy *s = ctl_shared(sizeof *s);

	s->is_merged = true;
	s->may_lose = true;
	start_copy(s, to);
	return s;
}

bool stderr_redirect(const struct stderr_copy *s)
{
	return s->pipe < 0 || (dup2(s->pipe, STDERR_FILENO) >= 0 &&
				      (!s->is_merged || dup2(s->pipe, STDOUT_FILENO) >= 0));
}

static bool is_copied(const struct stderr_copy *s)
{
	int left = 0;

	/* In this order: what has left the pipe since is copied when `idle` is set again. */
	return ioctl(s->pipe, FIONREAD, &left) < 0 || (left == 0 && s->idle);
}

void stderr_copy_settle(const struct stderr_copy *s)
{
	uint64_t until_ms = ctl_now_ms() + COPIED_MAX_MS;

	while (s->pipe >= 0 && !is_copied(s) && ctl_now_ms() < until_ms) {
		(void)poll(NULL, 0, LOOK_MS);
	}
}

bool stderr_copy_has_lost_output(const struct stderr_copy *s)
{
	if (s->is_merged) {
		stderr_copy_settle(s);
	}
	return s->has_failed && !s->may_lose;
}

bool stderr_copy_has_ended(const struct stderr_copy *s)
{
	return poll(&(struct pollfd){.fd = s->pipe}, 1, 0) > 0;
}

bool stderr_copy_has_failed(const struct stderr_copy *s)
{
	return s->has_failed;
}

void stderr_copy_drain(const struct stderr_copy *s)
{
	struct pollfd signals = {.events = POLLIN};

	signals_defer();
	signals.fd = signals_open();
	(void)close(s->pipe); /* coordctl has written nothing */
	while (!signal_stops(signals_read(signals.fd)) && waitpid(s->copier, NULL, WNOHANG) == 0) {
		(void)poll(&signals, 1, -1);
	}
	(void)close(signals.fd); /* it was only read */
	signals_resume();
}

void stderr_copy_reset(struct stderr_copy *s)
{
	s->has_failed = false;
	s->begin = s->end;
}

char *stderr_copy_tail(const struct stderr_copy *s)
{
	char text[RING_BYTES + 1];
	uint64_t end;
	size_t len;

	stderr_copy_settle(s);
	end = s->end;
	len = MIN(end - s->begin, RING_BYTES);
	for (size_t i = 0; i < len; i++) {
		text[i] = s->ring[(end - len + i) % RING_BYTES];
	}
	table_clean(text, len);
	for (len = strlen(text); len > 0 && strchr(" \t\n", text[len - 1]) != NULL;) {
		text[--len] = '\0';
	}
	return xstrdup(utf8_tail(text, len, CORE_OUTPUT_MAX));
}
