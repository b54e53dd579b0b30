/*
 * start_socket.c - the socket and the thread that answer supervisors during a takeover: see
 * start_socket.h.
 */
#include "api/start_socket.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "api/supervisors.h"
#include "common/crash_log.h"
#include "common/format.h"
#include "include/coordfs/clock.h"

struct inherited_supervisor {
	uint64_t hold;
	struct saved_supervisor is;
	bool was_renewing; /* when the restart began */
	UT_hash_handle hh; /* start_socket->supervisors, by pid */
};

struct start_socket {
	struct start_socket_options o;
	struct sockaddr_un addr;
	int fd; /* -1: there is no socket, and no thread */
	pthread_t thread;
	struct inherited_supervisor *supervisors; /* owned; the thread's while that runs */
};

/* --- the thread ----------------------------------------------------------------------------- */

/* coordctl itself makes the first renewal, and its child, the keeper, all later ones. */
static struct inherited_supervisor *find_peer(const struct start_socket *s, int fd)
{
	struct inherited_supervisor *found;
	struct ucred peer;
	socklen_t len = sizeof peer;
	uint32_t pid;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0) {
		return NULL;
	}
	pid = (uint32_t)peer.pid;
	found = TABLE_FIND(s->supervisors, pid);
	if (found == NULL) {
		pid = s->o.parent_of(pid);
		found = TABLE_FIND(s->supervisors, pid);
	}
	return found;
}

/* false: the node's lease is over. */
static bool answer(struct start_socket *s, int fd)
{
	struct inherited_supervisor *peer = find_peer(s, fd);
	const uint64_t end_ms = s->o.lease_end_ms(s->o.ctx);
	const uint64_t now_ms = clock_boot_ms();
	const char *line;

	if (now_ms >= end_ms) {
		return false;
	}
	line = FORMAT(32, "%" PRIu64 "\n", end_ms - now_ms);
	if (send(fd, line, strlen(line), MSG_DONTWAIT | MSG_NOSIGNAL) > 0 && peer != NULL) {
		supervisor_extend(&peer->is, now_ms, end_ms - now_ms);
	}
	return true;
}

/* It ends with the lease, because coordd's supervisor takes any use of the processor for progress.
 */
static void *run(void *arg)
{
	CLEANUP(crash_log_leave_thread) struct crash_stack stack;
	struct start_socket *s = arg;
	bool goes_on = true;

	crash_log_enter_thread(&stack);
	while (goes_on) {
		const int fd = accept4(s->fd, NULL, NULL, SOCK_CLOEXEC);

		if (fd >= 0) {
			goes_on = answer(s, fd);
			(void)close(fd); /* the line stays readable */
		} else {
			goes_on = errno == EINTR || errno == ECONNABORTED;
		}
	}
	(void)shutdown(s->fd, SHUT_RDWR); /* cannot fail for this socket */
	return NULL;
}

/* --- open and close ------------------------------------------------------------------------- */

/* A process that has ended counts as dead, even if nobody has waited for it yet. */
static bool may_live(uint32_t pid)
{
	struct pollfd p = {.fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN};
	bool has_ended;

	if (p.fd < 0) {
		return errno != ESRCH;
	}
	has_ended = poll(&p, 1, 0) > 0;
	(void)close(p.fd); /* only polled */
	return !has_ended;
}

static void read_supervisors(struct start_socket *s)
{
	const struct api_journal *j = &s->o.journal;
	size_t n;
	CLEANUP(freep)
	struct journal_record *records = j->read(j->ctx, JOURNAL_HTTP_SUPERVISOR, &n);
	struct saved_supervisor is;

	for (size_t i = 0; i < n && records[i].len == sizeof is; i++) {
		struct inherited_supervisor *one;

		memcpy(&is, records[i].bytes, sizeof is);
		one = TABLE_GET(s->supervisors, is.pid, is.pid);
		one->hold = records[i].id;
		one->is = is;
		/* One that runs a command renews after an eighth of its lease. */
		one->was_renewing =
			may_live(is.pid) && s->o.paused_ms < is.seen_ms + is.longest_ms * 3 / 8;
	}
}

static bool start_thread(struct start_socket *s)
{
	sigset_t all, before;
	int rc;

	(void)sigfillset(&all); /* these three cannot fail */
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	rc = pthread_create(&s->thread, NULL, run, s);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	return rc == 0;
}

static void remove_socket(struct start_socket *s)
{
	(void)close(s->fd);             /* only listened on */
	(void)unlink(s->addr.sun_path); /* if this fails, the next takeover replaces it */
	s->fd = -1;
}

static void open_socket(struct start_socket *s)
{
	char *path = s->addr.sun_path;
	const int len = snprintf(path, sizeof s->addr.sun_path, "%s" START_SOCKET_SUFFIX,
		s->o.socket != NULL ? s->o.socket : PATH_IN(s->o.dir, API_SOCKET));
	struct stat st;

	if (len < 0 || (size_t)len >= sizeof s->addr.sun_path ||
		(lstat(path, &st) == 0 && (!S_ISSOCK(st.st_mode) || unlink(path) < 0))) {
		return;
	}
	s->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (s->fd >= 0 && (bind(s->fd, (const struct sockaddr *)&s->addr, sizeof s->addr) < 0 ||
				  chmod(path, 0666) < 0 || listen(s->fd, SOMAXCONN) < 0 ||
				  !start_thread(s))) {
		remove_socket(s);
	}
}

struct start_socket *start_socket_open(const struct start_socket_options *o)
{
	struct start_socket *s = xmalloc(sizeof *s);

	*s = (struct start_socket){.o = *o, .addr.sun_family = AF_UNIX, .fd = -1};
	/* After a process of 0.4.0, a forced release would not wait for this node's answer. */
	if (supervisors_are_current(&o->journal)) {
		read_supervisors(s);
		open_socket(s);
	}
	return s;
}

size_t start_socket_close(struct start_socket *s)
{
	size_t lapsed = 0;

	if (s == NULL) {
		return 0;
	}
	if (s->fd >= 0) {
		(void)shutdown(s->fd, SHUT_RDWR); /* ends accept4(); these two cannot fail */
		(void)pthread_join(s->thread, NULL);
		remove_socket(s);
	}
	for (const struct inherited_supervisor *one = s->supervisors; one != NULL;
		one = one->hh.next) {
		lapsed += one->was_renewing && clock_boot_ms() >= one->is.late_ms;
		s->o.journal.put(s->o.journal.ctx, JOURNAL_HTTP_SUPERVISOR, one->hold, &one->is,
			sizeof one->is);
	}
	TABLE_FREE(s->supervisors);
	free(s);
	return lapsed;
}
