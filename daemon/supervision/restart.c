/*
 * restart.c - the steps of a planned restart, and the execve(2): see restart.h.
 */
#include "daemon/supervision/restart.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "daemon/net/listen.h"
#include "daemon/net/peers/tls.h"
#include "fs/takeover/journal.h"
#include "fs/proc/timed_call.h"
#include "fs/takeover/parent.h"
#include "include/coordfs/clock.h"

#define ENVIRONMENT "COORDFS_RELAY"
/* For the preparations, which under load need several attempts. */
#define LIMIT_MS 10000
/* Programs wait for so long at most; then the node serves for PAUSE_MS before the next attempt,
 * which may take twice as long, up to STOP_MAX_MS: a commit takes half a second on some disks. */
#define STOP_MS 100
#define PAUSE_MS 100
#define STOP_MAX_MS 800
#define LOOK_MS 2
#define REASON_BYTES 768u /* of the check's output; arbitrary */
#define JOURNAL_FULL                                                                               \
	"the journal has run out of room in /dev/shm. Make room, stop the node, and start it"

enum restart_step {
	RESTART_IDLE,
	RESTART_CHECKS,
	RESTART_DRAINS,
	RESTART_PAUSES,
	RESTART_LEAVES, /* the answer is on its way to the one that has asked */
};

struct restart {
	struct restart_options o;
	const char *program;
	enum restart_step step;
	uv_process_t *check; /* in CHECKS; its close callback frees it */
	int check_output;    /* in CHECKS; owned: a memfd with the stderr of `check` */
	uv_timer_t timer;
	uint64_t until_ms;
	uint64_t step_ms; /* uv_now(): when the step began, or may be tried */
	uint64_t stop_ms; /* limit of the present attempt */
	void (*done)(void *arg, const char *refusal);
	void *arg;
};

static struct restart restart;

/* --- the new process -------------------------------------------------------------------------- */

/* The connections of HTTP clients are passed on without duplicates: there may be thousands. */
static void set_flags(const Wire__SavedApi *api, int flags)
{
	for (size_t i = 0; i < api->n_connections; i++) {
		(void)fcntl(
			api->connections[i]->fd, F_SETFD, flags); /* cannot fail for an open one */
	}
}

static void inherit_fd(int fd)
{
	if (fd > 0) {
		(void)fcntl(fd, F_SETFD, FD_CLOEXEC); /* else a child has it, too */
	}
}

static Wire__SavedProcess *read_memory(int fd)
{
	off_t len = lseek(fd, 0, SEEK_END);
	void *data = len <= 0 ? MAP_FAILED : mmap(NULL, (size_t)len, PROT_READ, MAP_PRIVATE, fd, 0);
	Wire__SavedProcess *w;

	if (data == MAP_FAILED) {
		return NULL;
	}
	w = wire__saved_process__unpack(NULL, (size_t)len, data);
	(void)munmap(data, (size_t)len); /* cannot fail */
	return w;
}

Wire__SavedProcess *restart_inherit(char **ret_program)
{
	const char *text = getenv(ENVIRONMENT);
	int fd = text == NULL ? -1 : atoi(text);
	Wire__SavedProcess *w;

	*ret_program = realpath("/proc/self/exe", NULL);
	if (text == NULL) {
		return NULL;
	}
	(void)unsetenv(ENVIRONMENT); /* cannot fail for this name */
	w = read_memory(fd);
	(void)close(fd); /* only read from */
	for (size_t i = 0; w != NULL && i < w->n_sockets; i++) {
		inherit_fd(w->sockets[i]->fd);
		listen_inherit(w->sockets[i]->at, w->sockets[i]->fd);
	}
	if (w != NULL && w->api != NULL) {
		set_flags(w->api, FD_CLOEXEC);
	}
	if (w != NULL && w->seed.len == TLS_SEED_BYTES) {
		tls_inherit(w->secret, w->seed.data);
	}
	if (w != NULL) {
		inherit_fd(w->mount_fd);
		inherit_fd(w->journal_fd);
	}
	return w;
}

/* --- the end of the old one ------------------------------------------------------------------- */

/* Libraries open sockets that any new program would keep open. */
static void close_at_exec(void)
{
	CLEANUP(closedirp) DIR *dir = opendir("/proc/self/fd");
	const struct dirent *e;

	while (dir != NULL && (e = readdir(dir)) != NULL) {
		int fd = atoi(e->d_name);

		if (fd > STDERR_FILENO) {
			(void)fcntl(fd, F_SETFD, FD_CLOEXEC); /* cannot fail for an open one */
		}
	}
}

/* Descriptors for the next process. */
struct passed {
	Wire__SavedSocket sockets[8];
	Wire__SavedSocket *refs[8];
	size_t n;
};

static int pass_on(int fd)
{
	return fcntl(fd, F_DUPFD, STDERR_FILENO + 1); /* without FD_CLOEXEC */
}

static void pass_socket(void *arg, const char *at, int fd)
{
	struct passed *p = arg;
	int passed = p->n < ARRAY_SIZE(p->sockets) ? pass_on(fd) : -1;

	if (passed >= 0) {
		wire__saved_socket__init(&p->sockets[p->n]);
		p->sockets[p->n].at = (char *)(uintptr_t)at; /* only read */
		p->sockets[p->n].fd = passed;
		p->refs[p->n] = &p->sockets[p->n];
		p->n++;
	}
}

static int write_memory(const Wire__SavedProcess *w)
{
	size_t len = wire__saved_process__get_packed_size(w);
	int fd = memfd_create("coordd", 0);
	void *data = MAP_FAILED;

	if (fd >= 0 && ftruncate(fd, (off_t)len) == 0) {
		data = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	}
	if (data == MAP_FAILED) {
		close_if_open(fd);
		return -1;
	}
	(void)wire__saved_process__pack(w, data); /* returns `len` */
	(void)munmap(data, len);                  /* cannot fail */
	return fd;
}

static void block_signals(bool block)
{
	sigset_t set;

	(void)sigemptyset(&set); /* these cannot fail */
	(void)sigaddset(&set, SIGTERM);
	(void)sigaddset(&set, SIGINT);
	(void)sigaddset(&set, SIGHUP);
	(void)sigprocmask(block ? SIG_BLOCK : SIG_UNBLOCK, &set, NULL);
}

void restart_unblock_signals(void)
{
	block_signals(false);
}

static void replace_process(struct restart *r, int fd)
{
	int rc;

	/* Fails only without memory; then execve() does, too. */
	(void)setenv(ENVIRONMENT, FORMAT(16, "%d", fd), 1);
	/* A signal that comes while nobody handles it would end the process. */
	block_signals(true);
	(void)fflush(stderr);
	timed_call_stop();
	parent_report(PARENT_STARTS);
	(void)fcntl(parent_fd(), F_SETFD, 0); /* these two fail if there is no supervisor */
	(void)execv(r->program, r->o.argv);
	rc = errno;
	(void)fcntl(parent_fd(), F_SETFD, FD_CLOEXEC);
	block_signals(false);
	(void)unsetenv(ENVIRONMENT); /* cannot fail for this name */
	errno = rc;
}

/* Returns only if that has failed. */
static void leave(struct restart *r)
{
	Wire__SavedProcess w = WIRE__SAVED_PROCESS__INIT;
	Wire__SavedApi api;
	struct passed passed = {.n = 0};
	const char *secret;
	int rc, fd;

	close_at_exec(); /* before others are made to pass on */
	listen_each(pass_socket, &passed);
	api_save_connections(r->o.api, &api);
	set_flags(&api, 0);
	w.api = &api;
	w.seed = (ProtobufCBinaryData){
		.data = (uint8_t *)(uintptr_t)tls_seed(&secret), .len = TLS_SEED_BYTES};
	w.secret = (char *)(uintptr_t)secret; /* both are only read */
	if (secret == NULL) {                 /* a client mount */
		w.seed.len = 0;
	}
	w.sockets = passed.refs;
	w.n_sockets = passed.n;
	w.mount_fd = r->o.fs != NULL ? pass_on(fs_fuse_fd(r->o.fs)) : 0;
	w.journal_fd = pass_on(journal_fd(r->o.journal));
	fd = write_memory(&w);
	if (fd >= 0) {
		replace_process(r, fd);
	}
	rc = errno;
	TRACE(&r->o.trace, TRACE_WARN, "relay.failed",
		"program=%s error=\"%s\" text=\"this process goes on\"", r->program, strerror(rc));
	for (size_t i = 0; i < passed.n; i++) {
		(void)close(passed.sockets[i].fd); /* duplicates */
	}
	if (r->o.fs != NULL) {
		(void)close(w.mount_fd);
	}
	(void)close(w.journal_fd);
	close_if_open(fd);
	set_flags(&api, FD_CLOEXEC);
	api_free_connections(&api);
}

/* Returns only if that has failed: a text for people. */
static const char *save_and_leave(struct restart *r)
{
	struct journal_head *head = journal_head(r->o.journal);
	const char *text = NULL;

	if (r->o.fs != NULL) {
		fs_save(r->o.fs, true);
	}
	if (head->incomplete == 0) {
		head->drained = state_index(node_state(server_node(r->o.server)));
		if (r->o.argv == NULL) {
			TRACE(&r->o.trace, TRACE_INFO, "handover.done", "index=%" PRIu64,
				head->drained);
			_exit(EXIT_HANDED_OVER);
		}
		leave(r);
	} else {
		text = JOURNAL_FULL;
	}
	head->drained = 0;
	head->incomplete = 0; /* it was complete before */
	if (r->o.fs != NULL) {
		fs_save(r->o.fs, false);
	}
	return text;
}

/* --- steps ------------------------------------------------------------------------------------ */

static void move(struct restart *r, enum restart_step to)
{
	r->step = to;
	r->step_ms = uv_now(r->o.loop);
}

static void stop(struct restart *r, bool stop)
{
	if (stop) {
		journal_head(r->o.journal)->paused_ms = clock_boot_ms();
	}
	api_pause(r->o.api, stop);
	if (r->o.fs != NULL) {
		fs_pause(r->o.fs, stop);
	}
}

static void end(struct restart *r, const char *refusal)
{
	void (*done)(void *arg, const char *text) = TAKE(r->done);

	(void)uv_timer_stop(&r->timer); /* cannot fail */
	node_drain(server_node(r->o.server), false);
	move(r, RESTART_IDLE);
	if (refusal != NULL) {
		TRACE(&r->o.trace, TRACE_WARN, "relay.refused", "text=\"%s\"", refusal);
	}
	if (done != NULL) {
		done(r->arg, refusal);
	}
}

static const char *obstacle(struct restart *r, bool stopped)
{
	const char *text = api_drain_obstacle(r->o.api);

	text = text != NULL ? text : server_drain_obstacle(r->o.server);
	text = text != NULL || r->o.fs == NULL ? text : fs_drain_obstacle(r->o.fs, stopped);
	text = text != NULL || journal_head(r->o.journal)->incomplete == 0 ? text : JOURNAL_FULL;
	return text != NULL ? text : node_drain_obstacle(server_node(r->o.server), stopped);
}

static void prepare(struct restart *r, uint64_t now_ms)
{
	const char *text = obstacle(r, false);

	if (text == NULL && now_ms >= r->step_ms) {
		text = r->o.fs != NULL ? fs_restart_refusal(r->o.fs) : NULL;
		if (text != NULL) {
			end(r, text);
			return;
		}
		stop(r, true);
		move(r, RESTART_PAUSES);
	} else if (now_ms >= r->until_ms) {
		end(r, text != NULL ? text : "the node was too busy. Try again");
	}
}

static void finish(struct restart *r, uint64_t now_ms)
{
	const char *text = obstacle(r, true);

	if (text == NULL && r->done != NULL && r->o.argv != NULL) {
		TAKE(r->done)(r->arg, NULL);
		move(r, RESTART_LEAVES);
	} else if (text == NULL) {
		text = save_and_leave(r);
		stop(r, false);
		end(r, text);
	} else if (now_ms >= r->until_ms) {
		stop(r, false);
		end(r, text);
	} else if (now_ms >= r->step_ms + r->stop_ms) {
		TRACE(&r->o.trace, TRACE_INFO, "relay.waits", "text=\"%s\"", text);
		stop(r, false);
		move(r, RESTART_DRAINS);
		r->step_ms += PAUSE_MS;
		r->stop_ms = MIN(2 * r->stop_ms, STOP_MAX_MS);
	}
}

static void on_look(uv_timer_t *timer)
{
	struct restart *r = &restart;
	uint64_t now_ms = uv_now(r->o.loop);

	server_input(r->o.server);
	if (r->step == RESTART_DRAINS) {
		prepare(r, now_ms);
	} else {
		finish(r, now_ms);
	}
}

static void drain(struct restart *r)
{
	TRACE(&r->o.trace, TRACE_INFO, "relay.drains", "limit_ms=%d", LIMIT_MS);
	node_drain(server_input(r->o.server), true);
	move(r, RESTART_DRAINS);
	(void)uv_timer_start(&r->timer, on_look, 0, LOOK_MS); /* fails only without a callback */
}

void restart_try(void)
{
	if (restart.step == RESTART_DRAINS) {
		prepare(&restart, uv_now(restart.o.loop));
	}
}

/* --- the check -------------------------------------------------------------------------------- */

static void on_check_closed(uv_handle_t *handle)
{
	free(handle);
}

/* Logs the output of the check, whose last line is the reason of a refusal. `failure`: how the
 * check has ended; NULL: it has succeeded. */
static void end_check(struct restart *r, const char *failure)
{
	char said[4096] = "", refusal[1024];
	ssize_t len = pread(r->check_output, said, sizeof said - 1, 0);
	const char *reason = len > 0 ? said : failure;

	(void)close(r->check_output); /* was only read */
	(void)fputs(said, stderr);
	if (failure == NULL) {
		drain(r);
		return;
	}
	for (char *c = said; *c != '\0'; c++) {
		reason = c[0] == '\n' && c[1] != '\0' ? c + 1 : reason;
		if (*c == '"') { /* it would end the field in the log */
			*c = '\'';
		}
	}
	(void)snprintf(refusal, sizeof refusal,
		"the installed coordd cannot take over, so the running one goes on: %.*s",
		(int)MIN(strcspn(reason, "\n"), REASON_BYTES), reason);
	end(r, refusal);
}

static void on_checked(uv_process_t *process, int64_t status, int signo)
{
	char failure[64];

	uv_close((uv_handle_t *)process, on_check_closed);
	if (restart.step != RESTART_CHECKS || process != restart.check) {
		return; /* cancelled, or too late */
	}
	(void)snprintf(failure, sizeof failure, "it has ended with %s %d",
		signo != 0 ? "signal" : "status", signo != 0 ? signo : (int)status);
	end_check(&restart, status != 0 || signo != 0 ? failure : NULL);
}

static void on_check_late(uv_timer_t *timer)
{
	(void)uv_process_kill(restart.check, SIGKILL); /* it may have ended */
	end_check(&restart, "it does not answer");
}

/* Starts the installed program with --takes-over, which proves that it could serve, or fails. */
static void check(struct restart *r)
{
	const int output = memfd_create("coordd-check", MFD_CLOEXEC);
	char option[] = "--takes-over";
	uv_stdio_container_t files[] = {
		{.flags = UV_IGNORE},
		{.flags = UV_IGNORE},
		{.flags = UV_INHERIT_FD, .data.fd = output},
	};
	uv_process_options_t o = {
		.file = r->program,
		.exit_cb = on_checked,
		.stdio = files,
		.stdio_count = ARRAY_SIZE(files),
	};
	size_t n = 0;
	int rc;

	if (output < 0) {
		end(r, "coordd has too many open files, or no memory");
		return;
	}
	while (r->o.argv[n] != NULL) {
		n++;
	}
	o.args = xcalloc(n + 3, sizeof *o.args);
	memcpy(o.args, r->o.argv, n * sizeof *o.args);
	o.args[n] = option;
	o.args[n + 1] = FORMAT(16, "%u", TAKEOVER_FORMAT);
	close_at_exec();
	r->check = xcalloc(1, sizeof *r->check);
	r->check_output = output;
	rc = uv_spawn(r->o.loop, r->check, &o);
	free(o.args);
	if (rc < 0) {
		uv_close((uv_handle_t *)r->check, on_check_closed);
		end_check(r, uv_strerror(rc));
	} else {
		(void)uv_timer_start(&r->timer, on_check_late, LIMIT_MS, 0); /* cannot fail */
	}
}

void restart_begin(const struct restart_options *o, const char *program,
	void (*done)(void *arg, const char *refusal), void *arg)
{
	struct restart *r = &restart;
	const char *refusal = r->step != RESTART_IDLE ? "a restart is under way already"
						      : server_restart_refusal(o->server);

	if (refusal != NULL) {
		done(arg, refusal);
		return;
	}
	if (r->o.loop == NULL) {
		(void)uv_timer_init(o->loop, &r->timer); /* cannot fail */
		uv_unref((uv_handle_t *)&r->timer);
	}
	r->o = *o;
	r->program = program;
	r->done = done;
	r->arg = arg;
	r->until_ms = uv_now(o->loop) + LIMIT_MS;
	r->stop_ms = STOP_MS;
	move(r, RESTART_CHECKS);
	if (o->argv == NULL) {
		drain(r);
	} else if (program == NULL) {
		end(r, "the program of this process cannot be started again");
	} else {
		check(r);
	}
}

void restart_cancel(const char *refusal)
{
	if (restart.step >= RESTART_PAUSES) {
		stop(&restart, false);
	}
	if (restart.step == RESTART_CHECKS) {
		(void)uv_process_kill(restart.check, SIGKILL); /* it may have ended */
		(void)close(restart.check_output);             /* was never read */
	}
	if (restart.step != RESTART_IDLE) {
		end(&restart, refusal);
	}
}
