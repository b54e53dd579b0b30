/*
 * grant.c - asks for a lock until it is granted or the time is over, and releases it.
 *
 * A client of one node waits in one request, whose connection is its place in the wait queue. A
 * lease first tries without waiting. Then it waits in short requests, each at any node, and keeps
 * its place between them. A lease that the user has named joins the wait queue only once, so that a
 * release by another command ends the wait.
 */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/locks/holders.h"
#include "ctl/locks/grant.h"
#include "ctl/locks/slots.h"
#include "ctl/locks/waiter.h"
#include "ctl/run/lease.h"

/* A lease waits for a quarter of its ttl at a time, and gives the node as long again to answer, but
 * within these limits. So a node that hangs does not cost the lease its place. Both are arbitrary.
 */
#define SLICE_MIN_MS 1000u
#define SLICE_MAX_MS 5000u

cJSON *grant_body(const struct grant *g)
{
	return caller_add(&g->caller, cJSON_CreateObject());
}

const cJSON *grant_row(const struct answer *renewal, const char *name)
{
	const cJSON *lock;

	cJSON_ArrayForEach(lock, cJSON_GetObjectItemCaseSensitive(renewal->json, "locks"))
	{
		if (name == NULL || strcmp(ctl_text(lock, "lock_id"), name) == 0) {
			return lock;
		}
	}
	return NULL;
}

bool grant_renew(struct grant *g, struct client *c, uint64_t deadline_ms)
{
	const uint64_t asked_ms = ctl_now_ms();
	CLEANUP(answer_fini)
	struct answer a = CALL(c, "/lock/renew", grant_body(g), .deadline_ms = deadline_ms,
		.no_pause = !g->caller.has_lease);

	hold_renewed(&g->hold, &a, (struct hold_times){asked_ms, ctl_now_ms()});
	return g->hold.state != HOLD_LOST && !g->hold.unanswered;
}

/* --- release --------------------------------------------------------------------------- */

static cJSON *release_body(const struct grant *g)
{
	return body_add(grant_body(g), "lock_id", g->name);
}

struct answer grant_release(const struct grant *g, struct client *c, grant_send_fn *send)
{
	CLEANUP(answer_fini) struct answer renewal = send(c, "/lock/renew", grant_body(g));
	struct answer a;

	if (grant_row(&renewal, g->name) == NULL) {
		cJSON *body = release_body(g);

		(void)cJSON_AddTrueToObject(body, "if_waiting");
		a = send(c, "/lock/release", body);
		if (!answer_says(&a, "not_held")) {
			return a;
		}
		answer_fini(&renewal);
		renewal = send(c, "/lock/renew", grant_body(g)); /* the grant may have come first */
		if (renewal.result != CALL_ANSWERED) {
			answer_fini(&a);
			return (struct answer){CALL_UNKNOWN, .error = -ETIMEDOUT};
		}
		if (grant_row(&renewal, g->name) == NULL) {
			return a;
		}
		answer_fini(&a);
	}
	a = send(c, "/lock/release",
		body_add(release_body(g), "if_token",
			ctl_text(grant_row(&renewal, g->name), "token_string")));
	if (answer_says(&a, "not_held") && a.repeated) {
		a.status = 200; /* the first request may have done it */
	}
	return a;
}

/* grant_send_fn */
static struct answer send_briefly(struct client *c, const char *path, cJSON *body)
{
	return lease_send(c, path, body, RELEASE_MAX_MS);
}

bool grant_let_go(const struct grant *g, struct client *c)
{
	CLEANUP(answer_fini) struct answer a = {0};

	switch (hold_debt(&g->hold)) {
	case HOLD_NOTHING:
		return true;
	case HOLD_END_LEASE:
		return caller_end(&g->caller, c);
	case HOLD_RELEASE:
		a = g->caller.has_lease ? grant_release(g, c, send_briefly)
					: send_briefly(c, "/lock/release", release_body(g));
		break;
	}
	return a.status == 200 || answer_says(&a, "not_held");
}

/* --- acquire --------------------------------------------------------------------------- */

/* Print who holds the lock, after the words `before`. */
static void tell_holders(const struct grant *g, struct client *c, const char *before)
{
	struct answer report = {0};
	char name[sizeof g->slot];

	/* If this fails, the holders are not named. */
	report = CALL(c, "/lock/status", .deadline_ms = call_in(REPORT_MAX_MS));
	if (g->max == 0) {
		holders_tell(&report, g->name, before);
	}
	for (unsigned slot = 1; slot <= g->max; slot++) {
		(void)snprintf(name, sizeof name, "%s.%u", g->name, slot);
		holders_tell(&report, name, before);
	}
	answer_fini(&report);
}

static cJSON *acquire_body(const struct grant *g)
{
	cJSON *body = body_add(grant_body(g), "message", g->message);

	(void)cJSON_AddStringToObject(body, "lock_id", g->name);
	(void)cJSON_AddStringToObject(body, "type", g->shared ? "shared" : "exclusive");
	(void)cJSON_AddBoolToObject(body, "notice", !g->lasts);
	if (g->ttl_ms > 0) {
		(void)cJSON_AddNumberToObject(body, "ttl", (double)g->ttl_ms / 1000);
	}
	if (g->max > 0) {
		(void)cJSON_AddNumberToObject(body, "max", g->max);
	}
	if (hold_is_queued(&g->hold)) {
		(void)cJSON_AddTrueToObject(body, "keep_place");
	}
	if (g->shares_lease && g->hold.state == HOLD_QUEUED) {
		(void)cJSON_AddTrueToObject(body, "if_waiting");
	}
	return body;
}

/* A call that is repeated through outages until `end_ms`. */
static struct call call_of(const struct grant *g, const char *path, cJSON *body, uint64_t end_ms)
{
	return (struct call){path, body, .deadline_ms = g->timeout_ms != 0 ? CALL_NEVER : 0,
		.try_ms = CALL_PATIENCE_MS, .persist_until_ms = end_ms, .needs_contact = true,
		.grants = true};
}

/* Ask once. `waits`: the node may wait for a part of the time until `end_ms`. */
static struct answer ask(const struct grant *g, struct client *c, uint64_t end_ms, bool waits)
{
	struct call call = call_of(g, "/lock/acquire", acquire_body(g), end_ms);
	const bool joins = g->shares_lease && g->hold.state == HOLD_JOINING;

	call.wait_until_ms = waits ? end_ms : 0;
	/* No other node could answer a client, and -n does not wait for this one. */
	call.only_once = !g->caller.has_lease && g->timeout_ms == 0;
	if (g->caller.has_lease && waits) {
		call.try_ms = g->ttl_ms == 0 ? SLICE_MAX_MS
					     : MIN(MAX(g->ttl_ms / 4, SLICE_MIN_MS), SLICE_MAX_MS);
		/* A repetition of the request that joins would undo a release, so it is brief. */
		call.slice_ms = joins ? 1 : call.try_ms;
	}
	return !waits || joins ? waiter_call(c, &call) : client_call(c, &call);
}

/* The answer names the slot of a counting lock: from here on, that is the lock. */
static void take_grant(struct grant *g, const struct answer *a)
{
	g->token = strtoull(ctl_text(a->json, "token_string"), NULL, 10);
	if (g->max > 0) {
		(void)snprintf(g->slot, sizeof g->slot, "%s", ctl_text(a->json, "lock_id"));
		g->name = g->slot;
	}
}

/* End the process after a request that has failed. The waiter gives back what is left. */
static _Noreturn void fail(const struct grant *g, struct client *c, const struct answer *a)
{
	if (hold_debt(&g->hold) == HOLD_NOTHING) {
		waiter_dismiss();
	} else {
		waiter_begin(g);
	}
	if (g->shares_lease && g->hold.state != HOLD_FREE) {
		(void)fputs(g->release_advice, stderr);
	}
	client_need_status(c, a);
	if (answer_says(a, "not_held")) {
		ctl_fail(CTL_FAILED,
			"%s: the wait is over: the lease has released the lock, or has ended",
			g->name);
	}
	ctl_fail(CTL_FAILED, "%s: %s", g->name, answer_message(a));
}

static bool wait_for_lock(struct grant *g, struct client *c, uint64_t end_ms)
{
	for (bool waits = !g->caller.has_lease && !isatty(STDERR_FILENO);; waits = true) {
		const bool is_last = waits ? ctl_left_ms(end_ms) == 0 : g->timeout_ms == 0;
		CLEANUP(answer_fini) struct answer a = ask(g, c, end_ms, waits && !is_last);
		/* Nobody else ends a lease of our own, so it has expired, as during a pause. When
		 * the time is over, a lost place no longer matters. */
		const bool may_be_gone = is_last ? hold_is_queued(&g->hold) : !g->shares_lease;

		hold_asked(&g->hold, &a);
		if (g->hold.state == HOLD_HELD) {
			take_grant(g, &a);
			return true;
		}
		if (a.status != 200 && !(answer_says(&a, "not_held") && may_be_gone)) {
			fail(g, c, &a);
		}
		if (is_last) {
			return false;
		}
		if (!waits && isatty(STDERR_FILENO)) {
			tell_holders(g, c, "waiting: ");
		}
		hold_join(&g->hold);
		if (hold_debt(&g->hold) != HOLD_NOTHING) {
			waiter_begin(g);
		}
	}
}

/* A named lease may have the lock already, for a program that relies on it. */
static bool is_held_already(const struct grant *g, struct client *c, uint64_t end_ms)
{
	const struct call call = call_of(g, "/lock/renew", grant_body(g), end_ms);
	CLEANUP(answer_fini) struct answer a = client_call(c, &call);

	if (a.result != CALL_ANSWERED) {
		fail(g, c, &a);
	}
	return grant_row(&a, g->name) != NULL;
}

bool grant_acquire(struct grant *g, struct client *c)
{
	const uint64_t end_ms = call_in(g->timeout_ms);
	bool granted;

	hold_init(&g->hold, HOLD_LOCK,
		g->shares_lease ? HOLD_BY_NAMED_LEASE : caller_owner(&g->caller));
	client_end_after(c, g->timeout_ms);
	if (g->max > 0) {
		slots_warn(c, g->name, g->max);
	}
	if (g->lasts && !(g->shares_lease && is_held_already(g, c, end_ms))) {
		waiter_begin(g);
	}
	granted = wait_for_lock(g, c, end_ms);
	if (!granted) {
		if (g->conflict != CTL_OK) { /* otherwise it is no failure */
			tell_holders(g, c, "");
		}
		if (!grant_let_go(g, c) && g->lasts) {
			(void)fputs(g->release_advice, stderr);
		}
	}
	if (!granted || !g->lasts) {
		waiter_dismiss();
	}
	client_end_at(c, CALL_NEVER);
	return granted;
}
