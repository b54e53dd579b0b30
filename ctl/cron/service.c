/*
 * service.c - the first process of `coordctl cron FILE`: see service.h.
 */
#include "ctl/cron/service.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/lossy_stderr.h"
#include "ctl/cron/check.h"
#include "ctl/cron/plan/copies.h"
#include "ctl/cron/hash.h"
#include "ctl/run/signals.h"
#include "include/coordfs/clock.h"

/* Between two polls of the file. It is read when two polls agree, so not while it is written. */
#define LOOK_MS 1000u
#define AGAIN_MS 5000u       /* after a child has failed; arbitrary */
#define MESSAGE_WAIT_MS 1000 /* for room on standard error; arbitrary */
#define REFUSAL_MAX_S 5u     /* to report a wrong file at the start; arbitrary */
#define SIGN_OFF_MAX_S 3u    /* otherwise the others notice the stop when the post ends */
/* A task is the index of a job for its turn, that plus the number of jobs for its notifier, or: */
#define FOLLOWER SIZE_MAX
#define OUTAGE (SIZE_MAX - 1)
#define ALARM (SIZE_MAX - 2)
#define ALARM_GAP_MS 60000u /* between two alarms, so that each names many jobs; arbitrary */

struct timer {
	uint64_t at_ms; /* ctl_now_ms(); UINT64_MAX: not set */
	pid_t pid;      /* of the child that it has started, until that has made a wish; or 0 */
};

struct child {
	pid_t pid;
	unsigned edition;
	size_t task;
};

/* The crontab is read again when one of these changes. */
struct source {
	struct stat file;
	char zone[ZONE_NAME_MAX + 1]; /* of this machine */
};

struct scheduler {
	struct cron_service service;
	struct timer follower, outage, alarm;
	struct cron_watchdog *watchdogs; /* owned: one for each job */
	struct cron_name_list overdue;   /* the jobs of the next alarm */
	uint64_t next_alarm_ms;          /* the earliest, as of CLOCK_MONOTONIC */
	struct timer *timers;            /* owned: one for each other task */
	struct child *children;          /* owned */
	size_t n_children, children_cap;
	int signals, wishes;
	struct source read, seen; /* at the last reading, and at the last poll */
	uint32_t zones;           /* see stamp_zones() */
	uint64_t look_ms;
};

/* --- children -------------------------------------------------------------------------- */

static struct timer *timer_of(struct scheduler *s, size_t task)
{
	if (task == OUTAGE || task == ALARM) {
		return task == OUTAGE ? &s->outage : &s->alarm;
	}
	return task == FOLLOWER ? &s->follower : &s->timers[task];
}

/* A job has no terminal, and does not outlive the first process. */
static _Noreturn void be_child(const struct scheduler *s, pid_t parent, size_t task)
{
	(void)setsid(); /* cannot fail for a new process */
	(void)prctl(PR_SET_PDEATHSIG, SIGTERM);
	if (getppid() != parent) {
		_exit(CTL_FAILED);
	}
	signals_resume();
	if (task == FOLLOWER) {
		cron_follow(&s->service);
	}
	if (task == OUTAGE) {
		cron_notify_of_outage(&s->service);
	}
	if (task == ALARM) {
		cron_notify_of_overdue(&s->service, s->overdue.text);
	}
	if (task >= s->service.tab.n_jobs) {
		cron_notifier(&s->service, &s->service.tab.jobs[task - s->service.tab.n_jobs]);
	}
	cron_turn(&s->service, &s->service.tab.jobs[task]);
}

/* Returns when to come back for it. */
static uint64_t start_if_due(struct scheduler *s, size_t task, uint64_t now_ms)
{
	struct timer *t = timer_of(s, task);
	const pid_t parent = t->pid == 0 && t->at_ms <= now_ms ? getpid() : 0;
	pid_t pid;

	if (parent == 0) {
		return t->pid == 0 ? t->at_ms : UINT64_MAX;
	}
	pid = fork();
	if (pid == 0) {
		be_child(s, parent, task);
	}
	if (pid < 0) {
		(void)fprintf(stderr, "coordctl: " CTL_CANNOT_START ": %s\n", strerror(errno));
		return t->at_ms = now_ms + AGAIN_MS;
	}
	GROW(s->children, s->children_cap, s->n_children + 1);
	s->children[s->n_children++] = (struct child){pid, s->service.edition, task};
	*t = (struct timer){UINT64_MAX, pid};
	return UINT64_MAX;
}

/* The earliest requested time counts: an extra check does no harm. */
static void read_wishes(struct scheduler *s)
{
	struct cron_wish wish;

	while (read(s->wishes, &wish, sizeof wish) == sizeof wish) {
		struct timer *t;

		if (wish.edition != s->service.edition) {
			continue;
		}
		t = &s->timers[wish.task];
		if (wish.kind == CRON_START) {
			t->at_ms = MIN(t->at_ms, wish.at_ms);
			t->pid = t->pid == wish.pid ? 0 : t->pid;
		} else {
			cron_watchdog_hear(&s->watchdogs[wish.task], &wish, t->pid);
		}
	}
}

static void has_ended(struct scheduler *s, const struct child *child, int status)
{
	struct timer *t;

	if (child->edition != s->service.edition && child->task != OUTAGE && child->task != ALARM) {
		return;
	}
	t = timer_of(s, child->task);
	if (status != 0 || t->pid == child->pid) {
		t->at_ms = MIN(t->at_ms, ctl_now_ms() + AGAIN_MS);
	}
	t->pid = t->pid == child->pid ? 0 : t->pid;
}

/* As the first process of a container, this one also has the orphans of the jobs. */
static void reap(struct scheduler *s)
{
	int status;

	for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
		read_wishes(s); /* its last one */
		for (size_t i = 0; i < s->n_children; i++) {
			if (s->children[i].pid == pid) {
				has_ended(s, &s->children[i], status);
				s->children[i] = s->children[--s->n_children];
				break;
			}
		}
	}
}

/* --- the crontab ----------------------------------------------------------------------- */

static struct source look_at(const char *path)
{
	struct stat st;
	struct source source = {stat(path, &st) == 0 ? st : (struct stat){0}};

	zone_local_name(source.zone);
	return source;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
	       memcmp(&a->st_mtim, &b->st_mtim, sizeof a->st_mtim) == 0 &&
	       memcmp(&a->st_ctim, &b->st_ctim, sizeof a->st_ctim) == 0;
}

static bool is_same(const struct source *a, const struct source *b)
{
	return is_same_file(&a->file, &b->file) && strcmp(a->zone, b->zone) == 0;
}

static void restart_follower(struct scheduler *s)
{
	if (s->follower.pid != 0) {
		(void)kill(s->follower.pid, SIGKILL); /* it is not reaped yet, so it exists */
	}
	s->follower.at_ms = 0;
}

static uint32_t stamp_zones(const struct crontab *tab)
{
	uint32_t stamp = 0;

	for (size_t i = 0; i < tab->n_jobs; i++) {
		if (i == 0 || strcmp(tab->jobs[i].zone, tab->jobs[i - 1].zone) != 0) {
			stamp += zone_stamp(tab->jobs[i].zone);
		}
	}
	return stamp;
}

/* The first round of a follower moves the next times to the new rules. */
static void follow_zones(struct scheduler *s)
{
	const uint32_t stamp = stamp_zones(&s->service.tab);

	if (stamp != s->zones) {
		s->zones = stamp;
		restart_follower(s);
	}
}

/* Under another name, each line would be a second job beside that of the other machines. */
static bool keeps_name(const struct cron_service *v, struct crontab *tab)
{
	const struct crontab *was = &v->tab;

	if (was->prefix[0] == '\0' || strcmp(was->prefix, tab->prefix) == 0 ||
		(v->shared->is_name_refused && !v->shared->has_used_name)) {
		return true;
	}
	(void)snprintf(tab->error, sizeof tab->error,
		"CRONTAB_NAME has changed: put it back, or stop all machines of the crontab first");
	return false;
}

static void name_copy(struct cron_service *v, const struct crontab *tab)
{
	char host[sizeof v->host];

	memcpy(host, v->host, sizeof host);
	(void)snprintf(v->copy, sizeof v->copy, "%s%s-%08x", tab->prefix, host, cron_hash(v->path));
}

/* Runs that have begun go on. Turns that wait end when they get their lock. */
static void use_crontab(struct scheduler *s, const struct crontab *tab)
{
	struct cron_service *v = &s->service;

	restart_follower(s);
	crontab_fini(&v->tab);
	v->tab = *tab;
	s->zones = stamp_zones(tab);
	v->version = cron_version_of(tab);
	if (v->shared->unsent_ms == 0) { /* otherwise an earlier edit may still wait */
		v->shared->unsent_ms = ctl_now_ms();
		v->written = v->edition == 0 ? s->read.file.st_ctime : time(NULL);
	}
	v->refusal[0] = '\0';
	name_copy(v, tab);
	v->shared->edition = ++v->edition;
	s->follower = (struct timer){0};
	s->timers = xrealloc(s->timers, (2 * tab->n_jobs + 1) * sizeof *s->timers);
	for (size_t i = 0; i < 2 * tab->n_jobs; i++) {
		s->timers[i] = (struct timer){UINT64_MAX};
	}
	free(s->watchdogs);
	s->watchdogs = xcalloc(tab->n_jobs + 1, sizeof *s->watchdogs);
	(void)fprintf(stderr, "coordctl: %s has %zu %s\n", v->path, tab->n_jobs,
		tab->n_jobs == 1 ? "job" : "jobs");
	cron_warn(tab);
}

static void follow_file(struct scheduler *s)
{
	const char *path = s->service.path;
	const struct source before = s->seen;
	struct crontab tab;
	bool is_right;

	s->look_ms = ctl_now_ms() + LOOK_MS;
	s->seen = look_at(path);
	if (is_same(&s->seen, &s->read) || !is_same(&s->seen, &before)) {
		return;
	}
	is_right = cron_load(&tab, path) && keeps_name(&s->service, &tab) &&
		   crontab_keeps_job_names(&s->service.tab, &tab);
	s->seen = look_at(path);
	if (is_same(&s->seen, &before)) {
		s->read = before;
		if (is_right) {
			use_crontab(s, &tab);
			return;
		}
		(void)fprintf(
			stderr, "coordctl: %s: %s. The jobs go on as before\n", path, tab.error);
		memcpy(s->service.refusal, tab.error, sizeof tab.error);
		restart_follower(s);
	}
	crontab_fini(&tab);
}

/* --- the loop -------------------------------------------------------------------------- */

/* Returns whether a signal has asked to end. */
static bool sleep_until(struct scheduler *s, uint64_t until_ms)
{
	struct pollfd fds[] = {{s->signals, POLLIN}, {s->wishes, POLLIN}};
	bool stops = false;

	(void)poll(fds, ARRAY_SIZE(fds), (int)ctl_left_ms(until_ms));
	for (int sig; (sig = signals_read(s->signals)) != 0;) {
		stops = stops || signal_stops(sig);
	}
	read_wishes(s);
	reap(s);
	return stops;
}

/* The notification of an outage stands for all its jobs, until they have had time to catch up. */
static void watch_jobs(struct scheduler *s, uint64_t now_ms)
{
	const uint64_t awake_ms = clock_ms(CLOCK_MONOTONIC);
	const bool may_alarm = s->alarm.pid == 0 && awake_ms >= s->next_alarm_ms;

	for (size_t i = 0; i < s->service.tab.n_jobs; i++) {
		struct cron_watchdog *w = &s->watchdogs[i];
		const enum cron_watchdog_step step = cron_watchdog_check(w, now_ms, awake_ms);

		if (cron_outage_is_notified()) {
			w->alarm_ms = 0;
		} else if (step == CRON_CHECK_AGAIN && s->timers[i].pid == 0) {
			s->timers[i].at_ms = 0;
		} else if (step == CRON_RAISE_ALARM && may_alarm) {
			cron_list_name(&s->overdue, s->service.tab.jobs[i].is.name);
			w->notified = w->deadline;
		}
	}
	if (s->overdue.len > 0) {
		(void)start_if_due(s, ALARM, now_ms); /* the next look comes back for it */
	}
	if (s->overdue.len > 0 && s->alarm.pid != 0) {
		s->overdue = (struct cron_name_list){""};
		s->next_alarm_ms = awake_ms + ALARM_GAP_MS;
	}
}

/* A node that is not found is an outage like any other, so the service goes on without one. */
static void find_node(struct ctl *ctl)
{
	if (ctl->socket == NULL) {
		ctl->socket = ctl_find_socket_if_any(ctl);
	}
}

static void serve(struct scheduler *s)
{
	uint64_t until_ms;

	do {
		const uint64_t now_ms = ctl_now_ms();

		if (now_ms >= s->look_ms) {
			find_node(s->service.ctl);
			follow_file(s);
			follow_zones(s);
			watch_jobs(s, now_ms);
		}
		if (cron_outage_is_due()) {
			(void)start_if_due(s, OUTAGE, now_ms); /* the next look comes back for it */
		}
		until_ms = start_if_due(s, FOLLOWER, now_ms);
		until_ms = MIN(until_ms, s->look_ms);
		for (size_t task = 0; task < 2 * s->service.tab.n_jobs; task++) {
			const uint64_t at_ms = start_if_due(s, task, now_ms);

			until_ms = MIN(until_ms, at_ms);
		}
	} while (!sleep_until(s, until_ms));
}

/* Returns true in a child that prints nothing and ends after `limit_s`, and false when it has
 * ended. */
static bool is_silent_child(unsigned limit_s)
{
	const pid_t pid = fork();

	if (pid == 0) {
		signals_reset();
		/* If this fails, the child only prints. */
		(void)dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR_FILENO);
		(void)alarm(limit_s);
	} else if (pid > 0) {
		(void)waitpid(pid, NULL, 0); /* its work may fail */
	}
	return pid == 0;
}

/* Runs go on for --grace. Another machine repeats those that are stopped then. This one
 * starts no more jobs, so it signs off first. */
static void stop(struct scheduler *s)
{
	for (size_t i = 0; i < s->n_children; i++) {
		(void)kill(s->children[i].pid, SIGTERM); /* it is not reaped yet, so it exists */
	}
	while (s->follower.pid != 0) { /* it would post that the machine runs */
		(void)sleep_until(s, ctl_now_ms() + LOOK_MS);
	}
	if (s->service.shared->unsent_ms != 0) {
		(void)fprintf(stderr,
			"coordctl: %s may not have reached the cluster. If it has new lines or "
			"schedules, their times before the next start may be neither run nor "
			"reported\n",
			s->service.path);
	}
	if (s->service.ctl->socket != NULL && !s->service.shared->is_name_refused &&
		is_silent_child(SIGN_OFF_MAX_S)) {
		cron_sign_off(&s->service);
		_exit(CTL_OK);
	}
	while (s->n_children > 0) {
		(void)sleep_until(s, ctl_now_ms() + LOOK_MS);
	}
}

/* Symbolic links stay in it: they may lead elsewhere later. The caller frees it. */
static char *absolute(const char *path)
{
	CLEANUP(freep) char *dir = path[0] != '/' ? getcwd(NULL, 0) : NULL;
	char *whole = NULL;

	path += strncmp(path, "./", 2) == 0 ? 2 : 0;
	NEED_MEMORY(asprintf(&whole, "%s%s%s", dir != NULL ? dir : "", dir != NULL ? "/" : "",
			    path) >= 0);
	return whole;
}

static void name_machine(const struct ctl *ctl, char ret_host[CRON_HOST_MAX + 1])
{
	if (ctl->name != NULL) {
		(void)snprintf(ret_host, CRON_HOST_MAX + 1, "%s", ctl->name);
	} else {
		(void)gethostname(ret_host, CRON_HOST_MAX); /* otherwise it stays empty */
	}
	if (!cron_name_is_valid(ret_host) ||
		(ctl->name != NULL && strcmp(ctl->name, ret_host) != 0)) {
		ctl_usage("the name of this machine cannot be used: give it one with --machine, of "
			  "up to %d bytes, without / or @",
			CRON_HOST_MAX);
	}
}

/* A silent child does this, so that no trouble with the cluster hides the error of the file. The
 * mark keeps a service that is restarted again and again from notifying each time. */
static void report_refusal(struct cron_service *v, const struct crontab *tab)
{
	const char *socket = v->ctl->socket;
	char detail[CRON_DETAIL_BYTES], *mark;
	struct client *c;
	bool is_new;

	if (!is_silent_child(REFUSAL_MAX_S)) {
		return;
	}
	v->tab = *tab;
	name_machine(v->ctl, v->host);
	name_copy(v, tab);
	c = client_new(socket != NULL ? socket : ctl_find_socket(v->ctl));
	is_new = cron_peek(c, v->copy, CRON_MARK_REFUSED, &mark) == CRON_MISSING;
	(void)snprintf(detail, sizeof detail, "%.400s: %s", v->path, tab->error);
	cron_mark(c, v->copy, CRON_MARK_REFUSED, detail);
	(void)alarm(0);
	_exit(!is_new || cron_notify_of_obstacle(v, tab->error) ? CTL_OK : CTL_FAILED);
}

/* Jobs must run although nobody reads the messages. They would inherit SIG_IGN. */
static void on_broken_pipe(int sig)
{
}

int ctl_cron(const struct ctl *ctl)
{
	CLEANUP(freep) char *path = absolute(ctl->operands[0]);
	struct ctl own = *ctl;
	struct scheduler s = {.service = {.ctl = &own, .path = path}, .read = look_at(path)};
	struct crontab tab;
	int ends[2];

	if (!ctl->checks) {
		lossy_stderr_begin(_IONBF, MESSAGE_WAIT_MS);
	}
	if (!cron_load(&tab, path)) {
		/* A mistyped command, as in `cron lsit`, is no problem of the cluster. */
		if (!ctl->checks &&
			(S_ISREG(s.read.file.st_mode) || strchr(ctl->operands[0], '/') != NULL)) {
			report_refusal(&s.service, &tab);
		}
		ctl_fail(CTL_USAGE, "%s: %s", ctl->operands[0], tab.error);
	}
	if (ctl->checks) {
		return cron_check(ctl, &tab);
	}
	if (ctl->at != NULL) {
		ctl_usage("--from needs --check");
	}
	if (!S_ISREG(s.read.file.st_mode)) {
		ctl_usage("%s is not a regular file, so it cannot be read again when it changes",
			ctl->operands[0]);
	}
	name_machine(ctl, s.service.host);
	signals_act_as_init();
	find_node(&own);
	s.service.shared = ctl_shared(sizeof *s.service.shared);
	cron_outage_init();
	(void)ctl_need(pipe2(ends, O_CLOEXEC));
	(void)fcntl(ends[0], F_SETFL, O_NONBLOCK); /* cannot fail */
	s.wishes = ends[0];
	s.service.wishes = ends[1];
	(void)signal(SIGPIPE, on_broken_pipe);
	signals_defer();
	s.signals = signals_open();
	use_crontab(&s, &tab);
	serve(&s);
	stop(&s);
	return CTL_OK;
}
