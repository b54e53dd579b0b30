/*
 * main.c - coordd: options, start, signals, end.
 *
 * Start: server (directory, log, streams), then the HTTP API and the mount. End, after SIGTERM,
 * SIGINT, SIGHUP or an unmount: HTTP clients get notice, the session is closed and leadership
 * handed over, the tree is unmounted, then API, streams, log and files are closed. A node that
 * cannot go on (a failed fsync, a damaged log) says so in its last line and ends at once.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "common/files.h"
#include "common/format.h"
#include "common/guesses.h"
#include "include/coordfs/problem.h"
#include "include/coordfs/version.h"
#include "api/api.h"
#include "api/start_socket.h"
#include "core/trace_level.h"
#include "core/wire.h"
#include "daemon/net/client_token.h"
#include "daemon/server/log.h"
#include "daemon/disk/mount_record.h"
#include "daemon/disk/start_error.h"
#include "daemon/config/drift.h"
#include "daemon/config/options.h"
#include "daemon/supervision/ready.h"
#include "daemon/server/resources.h"
#include "daemon/server/server.h"
#include "daemon/server/start.h"
#include "daemon/supervision/crashes.h"
#include "daemon/supervision/handover.h"
#include "daemon/supervision/last_resort.h"
#include "daemon/supervision/journal_file.h"
#include "daemon/supervision/old_release.h"
#include "daemon/supervision/predecessor.h"
#include "daemon/supervision/restart.h"
#include "daemon/supervision/standby.h"
#include "daemon/supervision/stuck_mount.h"
#include "daemon/supervision/succession.h"
#include "daemon/supervision/supervisor.h"
#include "ctl/main.h"
#include "fs/fs.h"
#include "fs/proc/command.h"
#include "fs/proc/pod.h"
#include "fs/proc/task.h"
#include "fs/takeover/guard.h"
#include "fs/takeover/keeper.h"
#include "fs/takeover/parent.h"
#include "fs/takeover/signaller.h"

/* A clean end takes a commit and an election; without a majority it must end all the same. */
#define SHUTDOWN_MAX_MS 3000
/* With half as much, coordd crashes when an ordinary user starts it. */
#define STACK_MIN_BYTES (512u << 10)
#define BEING_STOPPED "the node is being stopped"
#define PID_FILE "coordd.pid"

struct daemon {
	struct options options;
	char *program; /* owned: path of this program; NULL: unknown */
	struct inheritance inherited;
	struct credentials http; /* until the API takes them */
	struct took took[TOOK_MAX_];
	uv_loop_t loop;
	uv_signal_t signals[4];
	size_t n_signals;
	uv_timer_t alive; /* for the supervisor, or systemd's watchdog */
	struct server *server;
	struct drift *drift;
	struct guard_keeper *guard; /* NULL: holders of lost locks get no signal */
	struct fs *fs;
	struct start_socket *start_socket; /* during a takeover, until `api` is there */
	struct api *api;
	bool stopping;
	bool first_mount; /* this process has written the record of mount_record.h */
	bool condemned;   /* the directory never starts again */
	char *refusal;    /* owned: why the servers refuse this client; NULL: they do not */
};

static struct daemon daemon_state;

static _Noreturn void end_now(const char *text, int status)
{
	log_last(text);
	_exit(status); /* nothing more is written, sent or answered */
}

static _Noreturn void die(const char *text)
{
	crashes_note_end(daemon_state.inherited.journal);
	inheritance_remove_if_unneeded(&daemon_state.inherited);
	start_error_store(daemon_state.options.server.dir, text);
	end_now(text, 1);
}

/* --- end ------------------------------------------------------------------------------------ */

static void on_server_closed(void *ctx)
{
	struct daemon *d = ctx;

	d->server = NULL;
	handover_close();
	guard_keeper_close(TAKE(d->guard));
	for (size_t i = 0; i < d->n_signals; i++) {
		uv_close((uv_handle_t *)&d->signals[i], NULL);
	}
	uv_close((uv_handle_t *)&d->alive, NULL);
	parent_report(PARENT_PAUSES);
}

static void on_api_closed(void *ctx)
{
	struct daemon *d = ctx;

	drift_close(TAKE(d->drift));
	server_close(d->server, on_server_closed, d);
}

static void close_api(struct daemon *d)
{
	(void)start_socket_close(TAKE(d->start_socket)); /* all holders lose their locks anyway */
	if (d->api != NULL) {
		api_close(d->api, on_api_closed, d);
	} else {
		on_api_closed(d); /* this process has not taken over yet */
	}
}

static void on_fs_closed(void *ctx)
{
	struct daemon *d = ctx;

	d->fs = NULL;
	close_api(d);
}

/* A node that was removed stops by itself. */
static void on_stopped(void *ctx)
{
	struct daemon *d = ctx;

	d->stopping = true;
	restart_cancel(BEING_STOPPED);
	if (d->api == NULL && /* the takeover has not ended */
		(!notifier_record_is_own(&journal_head(d->inherited.journal)->notifier) ||
			notifier_record_lives(&journal_head(d->inherited.journal)->pruner))) {
		stuck_mount_abort(d->inherited.journal, d->options.server.dir);
	}
	if (d->fs != NULL) {
		fs_close(d->fs, on_fs_closed, d);
	} else {
		close_api(d);
	}
}

static void shut_down(void *ctx)
{
	struct daemon *d = ctx;

	if (d->fs != NULL) {
		fs_note_stop(d->fs);
	}
	server_shutdown(d->server, SHUTDOWN_MAX_MS);
}

static void finish_lines(void *ctx)
{
	struct daemon *d = ctx;

	if (d->fs != NULL) {
		fs_finish_lines(d->fs, shut_down);
	} else {
		shut_down(d);
	}
}

static void stop(void *ctx)
{
	struct daemon *d = ctx;

	if (d->stopping) {
		return;
	}
	d->stopping = true;
	restart_cancel(BEING_STOPPED);
	if (d->api != NULL) {
		api_give_notice(d->api, finish_lines);
	} else {
		shut_down(d);
	}
}

static void on_signal(uv_signal_t *handle, int signum)
{
	stop(&daemon_state);
}

static void on_leave(uv_signal_t *handle, int signum)
{
	const struct daemon *d = &daemon_state;

	if (d->stopping) {
		return;
	}
	if (d->api == NULL) { /* the takeover has not ended, and the next coordd repeats it */
		_exit(EXIT_HANDED_OVER);
	}
	handover_leave();
}

static void on_unmounted(void *ctx)
{
	struct daemon *d = ctx;

	TRACE(&d->options.server.trace, TRACE_WARN, "mount.gone", "mount=%s",
		d->options.mountpoint);
	stop(d);
}

/* server_events.refused */
static void on_refused(void *ctx, const char *text)
{
	struct daemon *d = ctx;

	if (!d->stopping) {
		d->refusal = xstrdup(text);
		stop(d);
	}
}

/* server_events.condemned: no successor would clean up. The guard has the journal open. */
static void on_condemned(void *ctx)
{
	struct daemon *d = ctx;

	d->condemned = true;
	if (d->fs != NULL) {
		fs_abandon(d->fs);
	}
	journal_file_remove(d->options.server.dir);
}

static void on_fatal(void *ctx, const char *text)
{
	const struct daemon *d = ctx;
	struct journal_head *head = journal_head(d->inherited.journal);
	const bool new_start_helps =
		d->server != NULL && node_met_other_state(server_node(d->server));

	head->incomplete = 1; /* no successor takes over */
	head->gave_up = 1;
	if (d->condemned) {
		start_error_store(d->options.server.dir, text);
	}
	end_now(text, new_start_helps ? 1 : EXIT_GAVE_UP);
}

/* --- start ---------------------------------------------------------------------------------- */

static void on_begin(void *ctx)
{
	server_input(((struct daemon *)ctx)->server);
}

static bool on_fs_answer(void *ctx)
{
	return server_answer(((struct daemon *)ctx)->server);
}

static void on_renewed(void *ctx)
{
	struct daemon *d = ctx;
	const struct httpd_tls tls = server_tls(d->server);

	if (!d->stopping && d->api != NULL) {
		api_set_tls(d->api, &tls);
	}
}

static void start_api(struct daemon *d);

/* Requests of HTTP clients wait until this node has its session again. */
static void end_take_over(struct daemon *d)
{
	const size_t lapsed = start_socket_close(TAKE(d->start_socket));

	/* After a kill, supervisors wait for longer than this count assumes. */
	if (lapsed > 0 && d->inherited.predecessor.drained != 0) {
		TRACE(&d->options.server.trace, TRACE_WARN, "relay.leases_lapsed", "commands=%zu",
			lapsed);
		node_takeover_lapsed(server_node(d->server));
	}
	start_api(d);
	node_takeover_end(server_input(d->server));
	if (d->inherited.process != NULL && d->inherited.process->api != NULL) {
		api_adopt_connections(d->api, d->inherited.process->api);
	}
	inheritance_taken_over(&d->inherited);
}

static void report_problems(struct daemon *d)
{
	struct core *c = node_core(server_node(d->server));

	if (journal_head(d->inherited.journal)->incomplete != 0) {
		core_problem_set(c, PROBLEM_JOURNAL_FULL, "no coordd can take over the mount");
	}
	if (d->guard != NULL && guard_keeper_error(d->guard) != 0) {
		core_problem_set(c, PROBLEM_NO_GUARD, strerror(guard_keeper_error(d->guard)));
	} else {
		core_problem_clear(c, PROBLEM_NO_GUARD);
	}
	crashes_report(d->inherited.journal, c);
	last_resort_report(d->inherited.journal, c);
	signaller_log_misses(d->inherited.journal, &d->options.server.trace); /* also the guard's */
}

/* server_events.flushed */
static void on_flushed(void *ctx)
{
	struct daemon *d = ctx;

	inheritance_note_voters(&d->inherited, server_is_sole_voter(d->server));
	restart_try();
	if (node_is_taking_over(server_node(d->server))) {
		return;
	}
	if (d->api == NULL && !d->stopping) {
		end_take_over(d);
	}
	if (!d->stopping) {
		api_turn(d->api);
	}
	inheritance_turn(&d->inherited, &d->options.server.trace);
	report_problems(d);
}

/* Before anything is made: a bad file must leave nothing behind. */
static void read_credentials(struct daemon *d)
{
	char err[1024];

	if (credentials_read(&d->options.http, &d->http, err, sizeof err) < 0) {
		die(err);
	}
}

static void open_start_socket(struct daemon *d)
{
	d->start_socket = start_socket_open(&(struct start_socket_options){
		.dir = d->options.server.dir,
		.socket = d->options.socket,
		.journal = inheritance_api_journal(&d->inherited),
		.paused_ms = journal_head(d->inherited.journal)->paused_ms,
		.lease_end_ms = inheritance_lease_end_ms,
		.parent_of = task_parent,
		.ctx = &d->inherited,
	});
}

/* server_events.claimed */
static void on_claimed(void *ctx, struct server_options *o)
{
	struct daemon *d = ctx;

	parent_report(PARENT_STARTS);
	supervisor_warn_if_outdated(&o->trace);
	if (inheritance_find(&d->inherited, &d->options) < 0) {
		die("there is no memory for the journal");
	}
	o->predecessor = d->inherited.predecessor;
	o->was_sole_voter = d->inherited.was_sole_voter;
	if (o->predecessor.takeover) {
		open_start_socket(d);
	}
	crashes_note_start(d->inherited.journal, o->predecessor.drained != 0, o->node.worry_ms);
}

static void start_server(struct daemon *d)
{
	struct server_events events = {.ctx = d,
		.claimed = on_claimed,
		.fatal = on_fatal,
		.condemned = on_condemned,
		.refused = on_refused,
		.stopped = on_stopped,
		.flushed = on_flushed,
		.renewed = on_renewed};
	char err[1024] = "cannot start";

	if (d->options.server.join != NULL) {
		parent_report(
			PARENT_PAUSES); /* until on_claimed(); a join has its own time limits */
	}
	d->options.server.journal = inheritance_env(&d->inherited);
	if (server_open(&d->loop, &d->options.server, &events, &d->server, err, sizeof err) < 0) {
		die(err);
	}
}

/* `argv`: as in struct restart_options. */
static void begin_restart(
	struct daemon *d, char **argv, void (*done)(void *arg, const char *refusal), void *arg)
{
	const struct restart_options o = {
		.loop = &d->loop,
		.argv = argv,
		.server = d->server,
		.fs = d->fs,
		.api = d->api,
		.journal = d->inherited.journal,
		.trace = d->options.server.trace,
	};

	if (d->stopping) {
		done(arg, BEING_STOPPED);
	} else {
		restart_begin(&o, d->program, done, arg);
	}
}

static void on_lock_client(void *ctx, uint64_t owner, uint32_t pid)
{
	holders_set_client(((struct daemon *)ctx)->inherited.holders, owner, pid);
}

static bool descends_from_client(void *ctx, uint64_t owner, uint32_t pid)
{
	const struct holders_client c =
		holders_client(((struct daemon *)ctx)->inherited.holders, owner);
	struct core_task client = {0};

	return task_of_since(c.pid, c.seen_at, &client) && task_descends(pid, &client, &client);
}

static void on_lock_ended(void *ctx, uint64_t owner)
{
	holders_remove_client(((struct daemon *)ctx)->inherited.holders, owner);
}

static void on_serve_closes(void *ctx)
{
	struct daemon *d = ctx;

	if (d->fs != NULL) {
		fs_serve_closes(d->fs);
	}
}

/* api_options.store_report */
static char *on_store_report(void *ctx)
{
	return server_store_report(((struct daemon *)ctx)->server);
}

/* api_options.restart */
static void on_restart(void *ctx, void (*done)(void *arg, const char *refusal), void *arg)
{
	begin_restart(ctx, ((struct daemon *)ctx)->options.argv, done, arg);
}

/* handover_options.begin */
static void on_handover(void *ctx, void (*refused)(void *arg, const char *text), void *arg)
{
	struct daemon *d = ctx;

	if (d->api == NULL) {
		refused(arg, "this coordd is still taking over from its predecessor. Try again");
	} else {
		begin_restart(d, NULL, refused, arg);
	}
}

static void start_api(struct daemon *d)
{
	char err[1024] = "cannot start the HTTP API";
	struct api_options o = {
		.argv = d->options.argv,
		.dir = d->options.server.dir,
		.mountpoint = d->options.mountpoint,
		.socket = d->options.socket,
		.addr = d->options.server.http,
		.files = d->options.http,
		.credentials = &d->http,
		.tls = server_tls(d->server),
		.timeo_ms = d->options.server.node.timeo_ms,
		.is_client = d->options.server.connect != NULL,
		.read_only = d->options.read_only,
		.journal = inheritance_api_journal(&d->inherited),
		.survives_kill = options_have_guard(&d->options),
		.core = node_core(server_node(d->server)),
		.trace = d->options.server.trace,
		.ctx = d,
		.begin = on_begin,
		.pod_of = pod_of,
		.requires_token = d->options.http_require_token,
		.lock_client = on_lock_client,
		.descends_from_client = descends_from_client,
		.lock_ended = on_lock_ended,
		.serve_closes = on_serve_closes,
		.kill_command = command_kill,
		.store_report = on_store_report,
		.restart = on_restart,
		.inherited = d->inherited.process != NULL ? d->inherited.process->api : NULL,
	};

	if (api_open(&d->loop, &o, &d->api, err, sizeof err) < 0) {
		die(err);
	}
}

static void start_guard(struct daemon *d)
{
	const struct guard_options o = {
		.dir = d->options.server.dir,
		.journal = d->inherited.journal,
		.mount_fd = fs_fuse_fd(d->fs),
		.signo = d->options.lost_signal,
		.ttl_ms = d->options.server.node.ttl_ms,
		.trace = d->options.server.trace,
	};

	d->guard = guard_keeper_open(&d->loop, &o);
	if (d->options.supervise) { /* only a supervisor outlives coordd in a container */
		handover_open(&d->loop, &(struct handover_options){
						o.dir, o.journal, o.trace, d, on_handover, stop});
	}
}

static void start_fs(struct daemon *d)
{
	/* `mount -a` compares the source with fstab to see whether the tree is mounted. */
	CLEANUP(freep) char *source = realpath(d->options.server.dir, NULL);
	struct fs_options o = {
		.mountpoint = d->options.mountpoint,
		.source = source != NULL ? source : "coordfs",
		.core = node_core(server_node(d->server)),
		.read_only = d->options.read_only,
		.no_kernel_cache = d->options.no_kernel_cache,
		.no_inotify = d->options.no_inotify,
		.allow_other = d->options.allow_other,
		.protect = d->options.supervise,
		.lost_signal = d->options.lost_signal,
		.timeo_ms = d->options.server.node.timeo_ms,
		.journal = d->inherited.journal,
		.holders = d->inherited.holders,
		.takeover = d->inherited.predecessor.takeover,
		.fuse_fd = d->inherited.fuse_fd,
		.guard_has_mount = d->inherited.guard_has_mount,
		.ttl_ms = d->options.server.node.ttl_ms,
		.trace = d->options.server.trace,
		.took = d->took,
		.ctx = d,
		.begin = on_begin,
		.answer = on_fs_answer,
		.unmounted = on_unmounted,
	};
	char err[1024] = "cannot mount";

	if (o.mountpoint == NULL) {
		return;
	}
	if (!o.takeover) {
		(void)mkdir(o.mountpoint, 0755); /* a failure shows in the mount */
	}
	if (fs_open(&d->loop, &o, &d->fs, err, sizeof err) < 0) {
		journal_clear_mount(
			o.journal, JOURNAL_MOUNT_UNSAVED); /* lest the next one fail, too */
		die(err);
	}
	d->first_mount =
		o.protect && mount_record_store(d->options.server.dir, o.mountpoint, &o.trace);
}

/* Writes over the predecessor's pid, so that no reader finds the file empty during a takeover.
 *
 * A failure is only logged: on a full disk, the log has space in reserve, and the cluster needs
 * this node. */
static void write_pid(const struct daemon *d)
{
	const char *path = PATH_IN(d->options.server.dir, PID_FILE);
	CLEANUP(closep) int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
	const int len = fd >= 0 ? dprintf(fd, "%ld\n", (long)getpid()) : -1;

	if (len < 0 || ftruncate(fd, len) < 0) {
		TRACE(&d->options.server.trace, TRACE_WARN, "pid.not_written",
			"file=%s error=\"%s\"", path, strerror(errno));
		(void)unlink(path); /* remove an empty file */
	}
}

/* The streams and /proc need descriptors; take as many as the system gives. */
static void raise_limits(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
		limit.rlim_cur = limit.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &limit); /* works with fewer */
	}
}

/* The other half is for all that is not the cache. */
static void fit_cache(struct server_options *o)
{
	const uint64_t half = resources_memory_limit() / 2;

	if (o->node.cache_size > half) {
		o->node.cache_size = half;
		TRACE(&o->trace, TRACE_INFO, "cache.limited",
			"bytes=%" PRIu64 " why=\"half of the cgroup's memory limit\"", half);
	}
}

/* Refuses limits that would end the process by a signal, without a word. */
static void check_limits(void)
{
	const char *obstacle = journal_obstacle();
	struct rlimit stack;

	(void)signal(SIGXFSZ, SIG_IGN); /* a file at its limit is an error of the write */
	if (getrlimit(RLIMIT_STACK, &stack) == 0 && stack.rlim_cur < STACK_MIN_BYTES) {
		obstacle =
			"coordd needs 512 KiB of stack: raise that limit (ulimit -s, LimitSTACK=)";
	}
	if (obstacle != NULL) {
		start_error_store(daemon_state.options.server.dir, obstacle);
		end_now(obstacle, 1);
	}
}

/* nohup(1) starts programs with SIGHUP ignored. */
static bool hangup_is_ignored(void)
{
	struct sigaction now;

	return sigaction(SIGHUP, NULL, &now) == 0 && now.sa_handler == SIG_IGN;
}

static void catch_signal(struct daemon *d, int signo, uv_signal_cb caught)
{
	uv_signal_t *handle = &d->signals[d->n_signals++];

	(void)uv_signal_init(&d->loop, handle); /* these need no resources, so they cannot fail */
	(void)uv_signal_start(handle, caught, signo);
}

static void start_signals(struct daemon *d)
{
	catch_signal(d, SIGTERM, on_signal);
	catch_signal(d, SIGINT, on_signal);
	if (!hangup_is_ignored()) {
		catch_signal(d, SIGHUP, on_signal);
	}
	if (d->options.supervise && options_have_guard(&d->options)) {
		catch_signal(d, HANDOVER_SIGNAL, on_leave);
	}
	if (d->inherited.process != NULL) {
		restart_unblock_signals();
	}
}

static void on_alive(uv_timer_t *timer)
{
	parent_report(PARENT_ALIVE);
	ready_tell("WATCHDOG=1", false);
}

static void start_watchdog(struct daemon *d)
{
	uint64_t every_ms =
		d->options.supervise ? supervisor_alive_ms(&d->options) / 2 : ready_watchdog_ms();

	(void)uv_timer_init(&d->loop, &d->alive); /* cannot fail */
	if (every_ms != 0) {
		(void)uv_timer_start(&d->alive, on_alive, every_ms, every_ms);
	}
}

static bool is_predecessor_too_old(const struct options *o)
{
	return (o->takes_over != 0 && o->takes_over < TAKEOVER_FORMAT_OLDEST) ||
	       old_release_runs(o->server.dir);
}

/* Files, libraries and policies may have changed since the running process has read them. False:
 * `err` says why not. */
static bool can_take_over(struct daemon *d, char *err, size_t err_size)
{
	static char *secret, *password; /* until the process ends */
	const struct server_options *o = &d->options.server;
	const char *text = certs_policy_obstacle(o->connect == NULL);
	struct client_token token;

	if ((o->connect != NULL
			    ? client_token_load(o->client_token_file, &token, err, err_size)
			    : start_cluster_secret(o->secret_file, &secret, err, err_size)) < 0 ||
		(o->store_password_file != NULL && start_secret("password", o->store_password_file,
							   &password, err, err_size) < 0) ||
		credentials_read(&d->options.http, &d->http, err, err_size) < 0 ||
		(d->options.mountpoint != NULL && fs_check_library(err, err_size) < 0)) {
		return false;
	}
	if (is_predecessor_too_old(&d->options)) {
		text = "no takeover from a release before 0.5.0: " WIRE_UPGRADE_ADVICE;
	} else if (d->options.takes_over > TAKEOVER_FORMAT) {
		text = "no takeover from a later release: stop the node, and start it";
	}
	if (text != NULL) {
		(void)snprintf(err, err_size, "%s", text);
	}
	return text == NULL;
}

/* coordd --takes-over. The predecessor reports the last line of a failure. */
static int answer_predecessor(struct daemon *d)
{
	char err[1024];

	if (!can_take_over(d, err, sizeof err)) {
		end_now(err, 1);
	}
	return 0;
}

static int run_supervisor(struct daemon *d)
{
	char err[1024];

	if (d->options.take_over && options_have_guard(&d->options)) {
		if (!can_take_over(d, err, sizeof err)) {
			handover_decline(&d->options, err);
			log_last(err);
			return 1;
		}
		succession_offer(d->options.server.dir);
		if (handover_ask(&d->options, err, sizeof err) < 0) {
			log_last(err);
			return 1;
		}
	}
	return supervisor_main(&d->options);
}

static int supervise(struct daemon *d)
{
	const char *mountpoint = d->options.mountpoint;
	const bool has_protected = mountpoint != NULL && fs_protect_mount_point(mountpoint);
	const int status = run_supervisor(d);

	if (status != 0 && has_protected && !mount_record_is(d->options.server.dir, mountpoint)) {
		(void)fs_unprotect_mount_point(mountpoint); /* the manual shows another way */
	}
	return status;
}

static int unprotect(const char *mountpoint)
{
	const int rc = fs_unprotect_mount_point(mountpoint);

	if (rc < 0) {
		(void)fprintf(stderr, "coordd: %s stays as it is: %s\n", mountpoint,
			rc == -EBUSY ? "the tree is mounted there" : strerror(-rc));
	}
	return rc < 0;
}

static void open_log(void)
{
	log_open();
	log_catch_crashes(FORMAT(96, "%s (%s)", coordfs_version, coordfs_commit));
}

int main(int argc, char **argv)
{
	struct daemon *d = &daemon_state;
	int rc;

	if (strcmp(argv[0], GUARD_NAME) == 0) {
		open_log();
		rc = guard_main(argc, argv);
		if (rc == 0) {
			stuck_mount_abort_if_abandoned(argv[GUARD_ARG_DIR]);
		}
		return rc;
	}
	if (argc > 1 && strcmp(argv[1], CTL_IN_COORDD) == 0) {
		(void)prctl(PR_SET_NAME, "coordctl"); /* so that `pgrep coordd` finds only nodes */
		ctl_main(argc - 1, argv + 1);
	}
	rc = options_parse(argc, argv, &d->options);
	if (rc > 0) {
		options_store_error(argv, &d->options);
	}
	if (rc >= 0) {
		return rc;
	}
	check_limits();
	if (d->options.guard_dir != NULL) {
		return inheritance_guard(d->options.guard_dir);
	}
	if (d->options.stand_by_dir != NULL) {
		return standby_main(d->options.stand_by_dir);
	}
	if (d->options.unprotect_dir != NULL) {
		return unprotect(d->options.unprotect_dir);
	}
	if (d->options.takes_over != 0) {
		return answer_predecessor(d);
	}
	open_log();
	trace_level_set(d->options.log_level);
	d->options.server.trace = (struct tracer){.emit = log_event, .max = TRACE_DEBUG};
	options_log_ignored(&d->options.server.trace);
	if (d->options.supervise && parent_fd() < 0) {
		return supervise(d);
	}
	(void)fcntl(parent_fd(), F_SETFD, FD_CLOEXEC); /* fails if there is no supervisor */
	d->inherited.process = restart_inherit(&d->program);
	(void)umask(0077);
	(void)signal(SIGPIPE, SIG_IGN); /* a peer that closed its end is an error of the write */
	raise_limits();
	fit_cache(&d->options.server);
	d->options.server.node.took = d->took;
	d->options.server.node.guesses = &process_guesses;
	supervisor_inherit_hangs();
	if (uv_loop_init(&d->loop) < 0) {
		die("the event loop cannot be made: raise the limit for open files");
	}
	if (d->inherited.process == NULL && !resources_allow_threads()) {
		die("cannot start threads: raise the limit for processes, such as TasksMax=, or "
		    "those for memory (LimitDATA=, LimitAS=)");
	}
	read_credentials(d);
	start_server(d);
	d->drift = drift_open(&d->loop, d->options.server.dir, d->server);
	start_signals(d);
	if (d->inherited.process == NULL) {
		write_pid(d);
	}
	if (!d->inherited.predecessor.takeover) {
		start_api(d); /* else see on_flushed() */
	}
	start_fs(d);
	if (options_have_guard(&d->options)) {
		start_guard(d);
	}
	start_watchdog(d);
	start_error_remove(d->options.server.dir);
	parent_report(PARENT_READY);
	ready_tell("READY=1", true);
	server_run(d->server);
	(void)uv_loop_close(&d->loop); /* the process ends in any case */
	crashes_note_end(d->inherited.journal);
	inheritance_close(&d->inherited);
	/* If this fails, readers see that no such process runs. */
	(void)unlink(PATH_IN(d->options.server.dir, PID_FILE));
	start_error_remove(d->options.server.dir); /* of a second coordd in this directory */
	if (d->refusal != NULL) {
		if (d->first_mount && !d->inherited.has_lease) {
			mount_record_remove(d->options.server.dir);
		}
		die(d->refusal);
	}
	TRACE(&d->options.server.trace, TRACE_INFO, "node.end", "dir=%s", d->options.server.dir);
	return 0;
}
