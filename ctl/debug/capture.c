/*
 * capture.c - the child process that reads, and the wait for it: see capture.h.
 */
#include "ctl/debug/capture.h"

#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "common/files.h"
#include "ctl/ctl.h"

#define TAIL_BYTES (256 << 10) /* arbitrary: about 2,000 lines of the log */
#define READ_BYTES 65536u

/* Runs in the child, writes to standard output, and returns 0 or an errno. */
typedef int source_fn(const void *arg);

static int print_tail(const void *path)
{
	static char text[TAIL_BYTES];
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
	const char *first = text;
	size_t len = 0;
	struct stat st;
	ssize_t n;

	if (fd < 0 || fstat(fd, &st) < 0) {
		return errno;
	}
	if (!S_ISREG(st.st_mode)) {
		return ESPIPE;
	}
	if (st.st_size > TAIL_BYTES && lseek(fd, st.st_size - TAIL_BYTES, SEEK_SET) < 0) {
		return errno;
	}
	while ((n = read(fd, text + len, sizeof text - len)) > 0) {
		len += (size_t)n;
	}
	if (n < 0) {
		return errno;
	}
	if (st.st_size > TAIL_BYTES) { /* the first line is incomplete */
		first = memchr(text, '\n', len);
		first = first != NULL ? first + 1 : text + len;
	}
	return write(STDOUT_FILENO, first, len - (size_t)(first - text)) < 0 ? errno : 0;
}

static int run_program(const void *arg)
{
	char *const *argv = (char *const *)arg;

	(void)execvp(argv[0], argv);
	return errno;
}

/* The child may stay behind, and must then keep no pipe of the caller open. */
static _Noreturn void run_child(source_fn *source, const void *arg, int output)
{
	ctl_leave_pipes();
	(void)dup2(STDOUT_FILENO, STDERR_FILENO); /* both descriptors are open */
	(void)dup2(output, STDOUT_FILENO);
	(void)close_range(STDERR_FILENO + 1, ~0u, 0); /* an old kernel leaves them open */
	_exit(source(arg));
}

/* Returns false if the time is over first. */
static bool read_to_end(int fd, struct capture *c)
{
	const uint64_t end_ms = ctl_now_ms() + CAPTURE_MAX_MS;
	struct pollfd input = {.fd = fd, .events = POLLIN};

	while (ctl_left_ms(end_ms) > 0 && poll(&input, 1, (int)ctl_left_ms(end_ms)) > 0) {
		ssize_t n;

		c->text = xrealloc(c->text, c->len + READ_BYTES + 1);
		n = read(fd, c->text + c->len, READ_BYTES);
		if (n <= 0) {
			return true;
		}
		c->len += (size_t)n;
	}
	return false;
}

static struct capture capture(source_fn *source, const void *arg)
{
	struct capture c = {.text = xstrdup("")};
	int ends[2], status = 0;
	pid_t child;

	if (pipe2(ends, O_CLOEXEC) < 0) {
		c.error = errno;
		return c;
	}
	child = fork();
	if (child == 0) {
		run_child(source, arg, ends[1]);
	}
	close_if_open(ends[1]);
	if (child < 0) {
		c.error = errno;
	} else if (!read_to_end(ends[0], &c)) {
		(void)kill(child, SIGKILL); /* cannot fail for a child */
		c.error = ETIME;
	} else if (waitpid(child, &status, 0) == child && status != 0) {
		c.error = WIFEXITED(status) ? WEXITSTATUS(status) : EIO;
	}
	close_if_open(ends[0]);
	c.len = c.error == 0 ? c.len : 0;
	c.text[c.len] = '\0';
	return c;
}

struct capture capture_file(const char *path)
{
	return capture(print_tail, path);
}

struct capture capture_program(const char *const *argv)
{
	return capture(run_program, argv);
}

void capture_fini(struct capture *c)
{
	free(c->text);
	*c = (struct capture){0};
}
