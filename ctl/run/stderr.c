/*
 * stderr.c - see stderr.h.
 */
#include "ctl/run/stderr.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/utf8.h"
#include "ctl/ctl.h"

#define COPIED_MAX_MS 3000u
#define LOOK_MS 2

/* Shared by the process that copies, coordctl and its keepers. */
struct shared {
	atomic_bool idle;  /* all that was taken from the pipe is copied, and noted here */
	atomic_bool fresh; /* another command begins, with a line of its own */
	atomic_size_t len;
	char line[STDERR_LINE_MAX];
};

struct stderr_copy {
	int pipe; /* the end for the commands; -1: standard error is a terminal */
	struct shared *shared;
};

/* --- the process that copies ----------------------------------------------------------- */

/* A line that follows is kept apart until it has more than blanks. */
struct next_line {
	char text[STDERR_LINE_MAX];
	size_t len;
};

static void note(struct shared *s, struct next_line *next, const char *bytes, size_t len)
{
	if (atomic_exchange(&s->fresh, false)) {
		next->len = 0;
	}
	for (size_t i = 0; i < len; i++) {
		if (bytes[i] == '\n' || bytes[i] == '\r') {
			next->len = 0;
		} else if (next->len < sizeof next->text && (next->len > 0 || bytes[i] != ' ')) {
			next->text[next->len++] = bytes[i];
			memcpy(s->line, next->text, next->len);
			s->len = next->len;
		}
	}
}

static void write_all(int fd, const char *bytes, size_t len)
{
	struct pollfd room = {.fd = fd, .events = POLLOUT};

	while (len > 0) {
		ssize_t n = write(fd, bytes, len);

		if (n < 0 && errno == EAGAIN) { /* another program has made it non-blocking */
			(void)poll(&room, 1, -1);
		} else if (n < 0 && errno != EINTR) {
			return; /* nobody reads it: the command must not wait for that */
		}
		bytes += MAX(n, 0);
		len -= (size_t)MAX(n, 0);
	}
}

static _Noreturn void copy(struct shared *s, int from)
{
	struct pollfd fd = {.fd = from, .events = POLLIN};
	struct next_line next = {.len = 0};
	char bytes[4096];
	ssize_t n;

	do {
		s->idle = true;
		(void)poll(&fd, 1, -1);
		s->idle = false; /* before the pipe is empty: see stderr_copy_last() */
		n = read(from, bytes, sizeof bytes);
		if (n > 0) {
			write_all(STDERR_FILENO, bytes, (size_t)n);
			note(s, &next, bytes, (size_t)n);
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

struct stderr_copy *stderr_copy_begin(void)
{
	struct stderr_copy *s = xcalloc(1, sizeof *s);
	int ends[2];
	pid_t pid;

	s->pipe = -1;
	if (isatty(STDERR_FILENO)) {
		return s;
	}
	s->shared = ctl_shared(sizeof *s->shared);
	(void)ctl_need(pipe2(ends, O_CLOEXEC));
	pid = ctl_need(fork());
	if (pid == 0) {
		(void)close(ends[1]);
		stand_aside();
		copy(s->shared, ends[0]);
	}
	(void)close(ends[0]);
	s->pipe = ends[1];
	return s;
}

int stderr_copy_fd(const struct stderr_copy *s)
{
	return s->pipe >= 0 ? s->pipe : STDERR_FILENO;
}

static bool is_copied(const struct stderr_copy *s)
{
	int left = 0;

	/* In this order: what has left the pipe since is copied when `idle` is set again. */
	return ioctl(s->pipe, FIONREAD, &left) < 0 || (left == 0 && s->shared->idle);
}

static void wait_for_copy(const struct stderr_copy *s)
{
	uint64_t until_ms = ctl_now_ms() + COPIED_MAX_MS;

	while (!is_copied(s) && ctl_now_ms() < until_ms) {
		(void)poll(NULL, 0, LOOK_MS);
	}
}

void stderr_copy_settle(const struct stderr_copy *s)
{
	if (s->pipe >= 0) {
		wait_for_copy(s);
	}
}

void stderr_copy_reset(struct stderr_copy *s)
{
	if (s->pipe >= 0) {
		s->shared->len = 0;
		s->shared->fresh = true;
	}
}

void stderr_copy_last(const struct stderr_copy *s, char ret_line[STDERR_LINE_MAX + 1])
{
	size_t len = 0;

	if (s->pipe >= 0) {
		wait_for_copy(s);
		len = MIN(s->shared->len, STDERR_LINE_MAX);
		memcpy(ret_line, s->shared->line, len);
	}
	if (len == STDERR_LINE_MAX) { /* the last character may be cut */
		while (len > 0 && (ret_line[--len] & 0xc0) == 0x80) {
		}
	}
	ret_line[len] = '\0';
	for (size_t i = 0; !utf8_valid(ret_line, len) && i < len; i++) {
		if ((ret_line[i] & 0x80) != 0) {
			ret_line[i] = '?';
		}
	}
}
