/*
 * grant.c - asks for a lock until it is granted or the time is over, and releases it.
 *
 * A client of one node waits in one request, whose connection is its place in the wait queue. A
 * lease first tries without waiting. Then it waits in short requests, each at any node, and keeps
 * its place between them.
 */
#include <stdio.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/locks/holders.h"
#include "ctl/locks/grant.h"
#include "ctl/locks/waiter.h"
#include "ctl/run/lease.h"

#define STARTS_MS 10000u /* for a node that starts to get its session; arbitrary */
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
		if (grant_row(&renewal, g->name) == NULL) {
			return a;
		}
		answer_fini(&a);
	}
	a = send(c, "/lock/release",
		body_add(release_body(g), "if_token",
			ctl_text(grant_row(&renewal, g->name), "token_string")));
	if (answer_says(&a, "not_held") && client_repeated(c)) {
		a.status = 200; /* the first request may have done it */
	}
	return a;
}

/* grant_send_fn */
static struct answer send_briefly(struct client *c, const char *path, cJSON *body)
{
	return lease_send(c, path, body, RELEASE_MAX_MS);
}

void grant_let_go(const struct grant *g, struct client *c)
{
	struct answer a;

	if (g->caller.has_lease && !g->shares_lease) {
		caller_end(&g->caller, c);
		return;
	}
	a = g->caller.has_lease ? grant_release(g, c, send_briefly)
				: send_briefly(c, "/lock/release", release_body(g));
	answer_fini(&a);
}

/* --- acquire --------------------------------------------------------------------------- */

/* Print who holds the lock, after the words `before`. */
static void tell_holders(const struct grant *g, struct client *c, const char *before)
{
	struct answer report = {0};
	char name[sizeof g->slot];

	/* If this fails, the holders are not named. */
	(void)client_ask(c, "/lock/status", NULL, REPORT_MAX_MS, &report);
	if (g->max == 0) {
		holders_tell(&report, g->name, before);
	}
	for (unsigned slot = 1; slot <= g->max; slot++) {
		(void)snprintf(name, sizeof name, "%s.%u", g->name, slot);
		holders_tell(&report, name, before);
	}
	answer_fini(&report);
}

static cJSON *acquire_body(const struct grant *g, uint64_t wait_ms)
{
	cJSON *body = body_add(grant_body(g), "message", g->message);

	wait_ms = MIN(wait_ms, WAIT_MAX_MS);
	(void)cJSON_AddStringToObject(body, "lock_id", g->name);
	(void)cJSON_AddStringToObject(body, "type", g->shared ? "shared" : "exclusive");
	(void)cJSON_AddNumberToObject(body, "timeout", (double)wait_ms / 1000);
	(void)cJSON_AddBoolToObject(body, "notice", !g->lasts);
	if (g->ttl_ms > 0) {
		(void)cJSON_AddNumberToObject(body, "ttl", (double)g->ttl_ms / 1000);
	}
	if (g->max > 0) {
		(void)cJSON_AddNumberToObject(body, "max", g->max);
	}
	if (g->caller.has_lease && wait_ms > 0) {
		(void)cJSON_AddTrueToObject(body, "keep_place");
	}
	return body;
}

/* Send one request, which waits for up to `wait_ms`. Returns as client_ask() does. */
static int ask(const struct grant *g, struct client *c, uint64_t wait_ms, struct answer *ret_answer)
{
	static const char path[] = "/lock/acquire";
	const uint64_t slice_ms =
		g->ttl_ms == 0 ? SLICE_MAX_MS : MIN(MAX(g->ttl_ms / 4, SLICE_MIN_MS), SLICE_MAX_MS);

	if (!g->caller.has_lease) {
		return client_ask(
			c, path, acquire_body(g, wait_ms), client_limit(wait_ms), ret_answer);
	}
	if (wait_ms == 0) {
		return client_retry(
			c, path, acquire_body(g, 0), NULL, CLIENT_PATIENCE_MS, ret_answer);
	}
	wait_ms = client_slice(c, MIN(wait_ms, slice_ms));
	return client_ask(c, path, acquire_body(g, wait_ms), wait_ms + slice_ms, ret_answer);
}

enum outcome {
	GRANTED,
	HELD_BY_OTHERS,
	UNDECIDED, /* ask again */
};

/* Ends the process if there is no use in asking again. `is_last`: the time to wait is over.
 * `may_start`: a node that has just started is still waited for. */
static enum outcome outcome_of(const struct grant *g, struct client *c, int rc,
	const struct answer *a, bool is_last, bool may_start)
{
	if (rc < 0 && (!client_reached(c) || is_last)) {
		client_fail(c, rc);
	}
	if (rc < 0) {
		return UNDECIDED;
	}
	if (a->status == 200) {
		return ctl_is(a->json, "granted") ? GRANTED : HELD_BY_OTHERS;
	}
	if (a->status == 503 && (!is_last || (may_start && answer_says(a, "no_session")))) {
		return UNDECIDED;
	}
	/* Nobody else ends a lease of our own, so it has expired, as during a pause. */
	if (answer_says(a, "not_held") && !g->shares_lease && !is_last) {
		return UNDECIDED;
	}
	ctl_fail(CTL_FAILED, "%s: %s", g->name, answer_message(a));
}

/* The answer names the slot of a counting lock: from here on, that is the lock. */
static void take_grant(struct grant *g, const struct answer *a)
{
	g->token = answer_u64(a, "token");
	if (g->max > 0) {
		(void)snprintf(g->slot, sizeof g->slot, "%s", ctl_text(a->json, "lock_id"));
		g->name = g->slot;
	}
}

/* The lock is held by others, and the wait for it begins. */
static void begin_wait(const struct grant *g, struct client *c, struct waiter *w)
{
	if (isatty(STDERR_FILENO)) {
		tell_holders(g, c, "waiting: ");
	}
	if (g->caller.has_lease) {
		waiter_begin(w, g);
	}
}

static bool wait_for_lock(struct grant *g, struct client *c, struct waiter *w)
{
	const uint64_t began_ms = ctl_now_ms();
	bool waits = !g->caller.has_lease && !isatty(STDERR_FILENO);

	for (;;) {
		const uint64_t waited_ms = ctl_now_ms() - began_ms;
		const uint64_t left_ms = g->timeout_ms - MIN(g->timeout_ms, waited_ms);
		CLEANUP(answer_fini) struct answer a = {0};
		const int rc = ask(g, c, waits ? left_ms : 0, &a);

		if (rc == 0 && caller_falls_back(&g->caller, &a)) {
			if (g->lasts) {
				ctl_fail(CTL_FAILED, GRANT_TOO_OLD);
			}
			continue;
		}
		switch (outcome_of(g, c, rc, &a, left_ms == 0, waited_ms < STARTS_MS)) {
		case GRANTED:
			take_grant(g, &a);
			return true;
		case HELD_BY_OTHERS:
			if (left_ms == 0) {
				return false;
			}
			if (!waits) {
				begin_wait(g, c, w);
				waits = true;
			}
			break;
		case UNDECIDED:
			client_pause(c, rc, &a);
			break;
		}
	}
}

bool grant_acquire(struct grant *g, struct client *c)
{
	struct waiter w = {0};
	const bool granted = wait_for_lock(g, c, &w);

	if (!granted && g->conflict != CTL_OK) { /* otherwise it is no failure */
		tell_holders(g, c, "");
	}
	waiter_end(&w, granted);
	return granted;
}
