/*
 * lock.c - coordctl lock run: runs a command while holding a lock.
 */
#include <stdio.h>
#include <unistd.h>

#include "ctl/http/cluster_time.h"
#include "ctl/ctl.h"
#include "ctl/locks/grant.h"
#include "ctl/locks/once.h"
#include "ctl/run/run.h"
#include "ctl/run/signals.h"
#include "ctl/when.h"

struct locked_run {
	struct grant grant;
	struct once once;
	const struct ctl *ctl;
};

/* run_hold.settle */
static bool settle(void *arg, struct client *c, const struct run_end *end)
{
	struct locked_run *l = arg;
	bool recorded = !once_is_set(&l->once) || once_end(&l->once, c, end);

	grant_let_go(&l->grant, c);
	return recorded;
}

static int exit_status(const struct locked_run *l, const struct run_end *end)
{
	const char *name = l->grant.name;

	if (end->outcome == RUN_NOT_HELD) {
		ctl_fail(CTL_FAILED, "%s was lost before the command began: try again", name);
	}
	if (end->outcome == RUN_LOST) {
		ctl_fail(CTL_FAILED,
			"%s was lost, and the command was ended: %s, or somebody has broken the "
			"lock",
			name,
			l->grant.caller.has_lease
				? "the cluster has not renewed the lease in time or has refused "
				  "the token"
				: "the node has stopped or has had no contact with the cluster");
	}
	if (end->outcome == RUN_MAX_TIME) {
		ctl_fail(CTL_OVERTIME, "%s: the command has reached --max-time, and was ended",
			name);
	}
	return end->unsettled || end->outcome == RUN_KILLED ? CTL_FAILED : end->status;
}

/* lease_request.new_body */
static cJSON *renewal_body(const void *grant)
{
	return grant_body(grant);
}

static int run_locked(struct locked_run *l, struct client *c, char **command)
{
	const struct grant *g = &l->grant;
	const struct run_hold hold = {.client = c,
		.renewal = {"/lock/renew", renewal_body, g, g->ttl_ms, &g->hold},
		.settle = settle,
		.arg = l};
	struct run_end end;
	char token[24];

	(void)snprintf(token, sizeof token, "%llu", (unsigned long long)g->token);
	(void)setenv("COORDFS_LOCK", g->name, 1); /* fails only without memory */
	(void)setenv("COORDFS_TOKEN", token, 1);
	(void)setenv("COORDFS_LOCK_NODE", client_node(c), 1); /* the rest is for `lock write` */
	(void)unsetenv("COORDFS_LOCK_LEASE"); /* of an outer `lock run`, as is the next */
	(void)unsetenv("COORDFS_LOCK_CLIENT");
	(void)setenv(g->caller.has_lease ? "COORDFS_LOCK_LEASE" : "COORDFS_LOCK_CLIENT",
		g->caller.id, 1);
	end = run_command(&(struct run){.argv = command,
		.input = STDIN_FILENO,
		.errors = l->once.errors,
		.hold = &hold,
		.offers_forward_hup = true,
		.max_time_ms = l->ctl->max_time_ms});
	stderr_copy_settle(l->once.errors);
	signals_resume();
	return exit_status(l, &end);
}

/* Run the command if it is its turn in this period. */
static int run_once(struct locked_run *l, struct client *c, char **command)
{
	struct grant *g = &l->grant;
	enum once_verdict verdict;

	l->once.retry = l->ctl->no_retry     ? ONCE_RETRY_NEVER
			: g->timeout_ms == 0 ? ONCE_RETRY_CUT_SHORT
					     : ONCE_RETRY_ALWAYS;
	verdict = once_begin(&l->once, c, g);
	if (verdict == ONCE_RUNS) {
		return run_locked(l, c, command);
	}
	grant_let_go(g, c);
	signals_resume();
	return verdict == ONCE_DONE ? CTL_OK : verdict == ONCE_TRIED ? g->conflict : CTL_FAILED;
}

int ctl_lock_run(const struct ctl *ctl)
{
	struct locked_run l = {.ctl = ctl,
		.grant = {.node = ctl->socket,
			.name = ctl->operands[0],
			.message = ctl->message,
			.shared = ctl->shared,
			.max = ctl->max,
			.timeout_ms = ctl->timeout_ms,
			.ttl_ms = ctl->ttl_ms,
			.conflict = (int)ctl->conflict}};
	char **command = ctl->operands + 1;
	struct grant *g = &l.grant;
	struct client *c;

	(void)cluster_time_began_ms(); /* the period of --once-per is that of this moment */
	if (ctl->once_per != NULL) {
		(void)period_parse(&l.once.period, ctl->once_per); /* its row has checked it */
	}
	if (once_is_set(&l.once) + (g->max > 0) + g->shared > 1) {
		ctl_usage("--shared, --max and --once-per exclude each other");
	}
	if (ctl->no_retry && !once_is_set(&l.once)) {
		ctl_usage("--no-retry needs --once-per");
	}
	when_check_program(ctl);
	caller_choose(&g->caller, ctl->socket, command[0]);
	l.once.errors = stderr_copy_begin(once_is_set(&l.once));
	c = client_new(ctl->socket);
	if (!grant_acquire(g, c)) {
		return g->conflict;
	}
	signals_defer();
	return (once_is_set(&l.once) ? run_once : run_locked)(&l, c, command);
}
