/*
 * command.c - runs a command line of the crontab under a lock, in the surroundings of cron(8).
 */
#include <pwd.h>
#include <stdio.h>
#include <unistd.h>

#include "common/files.h"
#include "ctl/cron/service.h"
#include "ctl/run/signals.h"

void cron_lock_name(const char *job, const char *suffix, char ret_lock[CORE_NAME_MAX + 1])
{
	const bool is_named = cron_short_name(job) != job;

	(void)snprintf(ret_lock, CORE_NAME_MAX + 1, "%s%s%s",
		is_named ? CRON_NAMED_LOCK : CORE_CRON_LOCK, job, suffix);
	if (is_named) {
		ret_lock[strcspn(ret_lock, "/")] = '.';
	}
}

bool cron_command_lock(
	struct cron_command *m, struct client *c, const char *suffix, uint64_t wait_ms)
{
	const struct ctl *ctl = m->service->ctl;

	cron_lock_name(m->job->is.name, suffix, m->lock);
	m->grant = (struct grant){
		.node = ctl->socket, .name = m->lock, .timeout_ms = wait_ms, .ttl_ms = ctl->ttl_ms};
	caller_choose(&m->grant.caller, ctl->socket, "cron");
	if (!grant_acquire(&m->grant, c)) {
		return false;
	}
	signals_defer();
	return true;
}

void cron_command_cancel(struct cron_command *m, struct client *c)
{
	grant_let_go(&m->grant, c);
	signals_resume();
}

/* setenv(3) fails only without memory. */
static void export_number(const char *name, uint64_t number)
{
	char text[24];

	(void)snprintf(text, sizeof text, "%llu", (unsigned long long)number);
	(void)setenv(name, text, 1);
}

/* The variables of coordctl stay: those of a container are more specific than its image's file. */
static void export_system(void)
{
	CLEANUP(fclosep) FILE *file = fopen("/etc/environment", "re");
	CLEANUP(freep) char *line = NULL;
	size_t size = 0;

	while (file != NULL && getline(&line, &size, file) >= 0) {
		char *value = cron_environment_line(line);

		if (value != NULL) {
			const char *name = strsep(&value, "=");

			(void)setenv(name, value, 0);
		}
	}
}

/* run.prepare */
static void prepare(void *arg)
{
	const struct cron_command *m = arg;
	const char *home;

	(void)setenv("SHELL", "/bin/sh", 1);
	for (size_t i = 0; i < m->job->n_variables; i++) {
		(void)putenv(m->service->tab.variables[i]);
	}
	(void)setenv("COORDFS_JOB", m->job->is.name, 1);
	export_number("COORDFS_TIME", (uint64_t)m->time);
	export_number("COORDFS_TOKEN", m->grant.token);
	if (m->reason != NULL) {
		(void)setenv("COORDFS_REASON", m->reason, 1);
	}
	home = getenv("HOME");
	if (chdir(home != NULL ? home : "/") == 0) {
		return;
	}
	if (m->reason == NULL) {
		(void)fprintf(stderr,
			"coordctl: cannot enter HOME, %s: %m. Create it, or set HOME in the "
			"crontab\n",
			home != NULL ? home : "/");
		_exit(CTL_NOT_RUN);
	}
	(void)!chdir("/"); /* the notification of that failure must get out */
}

/* Services and containers may lack these. */
static void export_user(void)
{
	const struct passwd *user = getpwuid(geteuid());

	if (user != NULL) {
		(void)setenv("HOME", user->pw_dir, 0);
		(void)setenv("LOGNAME", user->pw_name, 0);
	}
}

/* lease_request.new_body */
static cJSON *renewal_body(const void *grant)
{
	return grant_body(grant);
}

/* run_hold.settle */
static bool settle(void *arg, struct client *c, const struct run_end *end)
{
	struct cron_command *m = arg;
	const bool is_recorded = m->ended(m, c, end);

	grant_let_go(&m->grant, c);
	return is_recorded;
}

struct run_end cron_command_run(struct cron_command *m, struct client *c)
{
	const char *chosen = crontab_variable(&m->service->tab, m->job, "SHELL");
	CLEANUP(freep) char *shell = xstrdup(chosen[0] != '\0' ? chosen : "/bin/sh");
	const int input = run_input(m->input, strlen(m->input), false);
	const struct run_hold hold = {.client = c,
		.renewal = {"/lock/renew", renewal_body, &m->grant, m->grant.ttl_ms,
			&m->grant.hold},
		.settle = settle,
		.arg = m};
	char option[] = "-c";
	struct run_end end;

	export_user();
	export_system();
	end = run_command(&(struct run){.argv = (char *[]){shell, option, m->line, NULL},
		.input = input,
		.errors = m->output,
		.prepare = prepare,
		.arg = m,
		.hold = m->ended != NULL ? &hold : NULL,
		.max_time_ms = m->max_time_ms,
		.grace_ms = m->reason == NULL ? m->service->ctl->grace_ms : 0});
	(void)close(input); /* it was only read */
	signals_resume();
	return end;
}
