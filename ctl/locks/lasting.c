/*
 * lasting.c - coordctl lock acquire, renew and release: a lock that outlives the command, because
 * a lease of the cluster holds it.
 */
#include <stdio.h>

#include "ctl/advice.h"
#include "ctl/ctl.h"
#include "ctl/locks/grant.h"
#include "ctl/locks/waiter.h"
#include "ctl/table.h"

/* The lease that --lease names. */
static struct caller given_lease(const struct ctl *ctl)
{
	struct caller who = {.has_lease = true};

	if (ctl->lease == NULL) {
		ctl_usage("--lease is missing: give the id that 'lock acquire' has printed or was "
			  "given");
	}
	(void)snprintf(
		who.id, sizeof who.id, "%s", ctl->lease); /* its row has checked the length */
	return who;
}

/* grant_send_fn. Ends the process unless the answer is 200 or "not_held". */
static struct answer ask(struct client *c, const char *path, cJSON *body)
{
	struct answer a = CALL(c, path, body);

	client_need_status(c, &a);
	if (a.status != 200 && !answer_says(&a, "not_held")) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
	return a;
}

static _Noreturn void fail_not_held(const struct caller *who, const char *lock)
{
	const char *id = table_name(who->id);

	if (lock == NULL) {
		ctl_fail(CTL_NO,
			"the lease %s holds no lock: it has expired or ended, its locks were "
			"broken, or it is another user's",
			id);
	}
	ctl_fail(CTL_NO,
		"the lease %s does not hold %s: it has expired, the lock was released or broken, "
		"or the lease is another user's",
		id, table_name(lock));
}

/* Renew the lease. `sets_ttl`: give it --ttl, even if that is shorter than its own. */
static struct answer renew(
	const struct ctl *ctl, struct client *c, const struct caller *who, bool sets_ttl)
{
	cJSON *body = cJSON_CreateObject();

	if (sets_ttl) {
		(void)cJSON_AddNumberToObject(body, "ttl", (double)ctl->ttl_ms / 1000);
	}
	return ask(c, "/lock/renew", caller_add(who, body));
}

/* Has the lease less than --ttl? The caller would then work on after the lock has passed on. */
static bool is_capped(const struct ctl *ctl, const struct answer *renewal)
{
	return ctl->has_ttl && ctl_number(renewal->json, "ttl") < (double)ctl->ttl_ms / 1000;
}

static _Noreturn void fail_capped(const struct answer *renewal)
{
	ctl_fail(CTL_FAILED,
		"the token's max-ttl limits the lease to %g s: give a --ttl within that and renew "
		"in time, or use 'lock run'",
		ctl_number(renewal->json, "ttl"));
}

/* This is no failure: the token may be prolonged or replaced in time. */
static void warn_of_expiry(const struct answer *renewal)
{
	if (cJSON_HasObjectItem(renewal->json, "expires_in")) {
		(void)fprintf(stderr,
			"coordctl: warning: the token expires in %.0f s, and the lock ends then: "
			"prolong the token, or renew with a new one of the same name\n",
			ctl_number(renewal->json, "expires_in"));
	}
}

static void print_grant(const struct ctl *ctl, const struct grant *g, const struct answer *renewal)
{
	cJSON *row = caller_add(&g->caller, cJSON_CreateObject());
	CLEANUP(freep) char *text = NULL;

	(void)body_add(row, "lock_id", g->name);
	(void)body_add(row, "token_string", ctl_text(grant_row(renewal, g->name), "token_string"));
	(void)cJSON_AddNumberToObject(row, "ttl", ctl_number(renewal->json, "ttl"));
	text = cJSON_PrintUnformatted(row);
	NEED_MEMORY(text != NULL);
	cJSON_Delete(row);
	if (ctl->json || ctl->lease == NULL) {
		(void)puts(ctl->json ? text : g->caller.id);
	}
}

/* The text is never freed, because a signal may need it until the process ends. */
static const char *release_advice(const struct ctl *ctl, const struct grant *g)
{
	static char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	NEED_MEMORY(f != NULL);
	(void)fputs("coordctl: the lease may hold the lock, or may still get it. To free the lock, "
		    "run:\n  ",
		f);
	advice_begin(f, ctl);
	(void)fputs(" lock release", f);
	advice_option(f, "--lease", g->caller.id);
	advice_operand(f, g->name);
	(void)fputc('\n', f);
	NEED_MEMORY(fclose(f) == 0);
	return text;
}

/* Nobody else knows a new id, so such a lease gets its long ttl only when it has the lock. */
int ctl_lock_acquire(const struct ctl *ctl)
{
	struct grant g = {.node = ctl->socket,
		.name = ctl->operands[0],
		.message = ctl->message,
		.shared = ctl->shared,
		.timeout_ms = ctl->timeout_ms,
		.conflict = (int)ctl->conflict,
		.lasts = true,
		.shares_lease = ctl->lease != NULL};
	CLEANUP(client_freep) struct client *c = NULL;
	CLEANUP(answer_fini) struct answer a = {0};

	if (!ctl->has_ttl) {
		ctl_usage("--ttl is missing: say for how long the lock stays without a renewal, "
			  "such as 30m");
	}
	if (g.shares_lease) {
		g.caller = given_lease(ctl);
		g.ttl_ms = ctl->ttl_ms;
	} else {
		caller_choose(&g.caller, ctl->socket, NULL);
		g.caller.has_lease = true;
	}
	g.release_advice = release_advice(ctl, &g);
	c = client_new(ctl->socket);
	if (!grant_acquire(&g, c)) {
		return g.conflict;
	}
	ctl_at_failure(waiter_dismiss); /* a late release could hit the next try of a script */
	ctl_progress("the lease %s may hold the lock", g.caller.id);
	a = renew(ctl, c, &g.caller, !g.shares_lease);
	if (grant_row(&a, g.name) == NULL) {
		ctl_progress("%s", "");
		ctl_fail(CTL_FAILED, "%s was lost right after it was granted: try again", g.name);
	}
	if (is_capped(ctl, &a)) {
		/* A given lease may have had the lock before, for a program that relies on it. */
		if (!g.shares_lease) {
			caller_end(&g.caller, c);
			ctl_progress("%s", "");
		}
		fail_capped(&a);
	}
	warn_of_expiry(&a);
	print_grant(ctl, &g, &a);
	if (fflush(stdout) != 0 && !g.shares_lease) {
		caller_end(&g.caller, c); /* ctl_end() reports the error */
	}
	waiter_dismiss();
	return CTL_OK;
}

int ctl_lock_renew(const struct ctl *ctl)
{
	const struct caller who = given_lease(ctl);
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer a = renew(ctl, c, &who, ctl->has_ttl);

	if (ctl->json) {
		(void)fputs(a.text, stdout);
	}
	if (grant_row(&a, ctl->operands[0]) == NULL) {
		fail_not_held(&who, ctl->operands[0]);
	}
	if (is_capped(ctl, &a)) {
		fail_capped(&a);
	}
	warn_of_expiry(&a);
	return CTL_OK;
}

/* Name the serial, so that a request that is carried out late ends no new lease with this id. */
static struct answer end_lease(struct client *c, const struct grant *g)
{
	struct answer a = ask(c, "/lock/renew", grant_body(g));
	cJSON *body;

	if (a.status != 200) {
		return a;
	}
	body = body_add(grant_body(g), "if_serial", ctl_text(a.json, "serial"));
	answer_fini(&a);
	a = ask(c, "/lease/end", body);
	if (a.repeated) {
		a.status = 200; /* the first request may have done it */
	}
	return a;
}

int ctl_lock_release(const struct ctl *ctl)
{
	const struct grant g = {.name = ctl->operands[0], .caller = given_lease(ctl)};
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini)
	struct answer a = g.name != NULL ? grant_release(&g, c, ask) : end_lease(c, &g);

	if (ctl->json) {
		(void)fputs(a.text, stdout);
	}
	if (a.status != 200) {
		fail_not_held(&g.caller, g.name);
	}
	return CTL_OK;
}
