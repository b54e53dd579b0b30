/*
 * grant.c - see grant.h.
 */
#include <stdio.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/locks/holders.h"
#include "ctl/locks/grant.h"
#include "ctl/run/lease.h"

#define STARTS_MS 10000u /* for a node that starts to get its session; arbitrary */

cJSON *grant_body(const struct grant *g)
{
	return caller_add(&g->caller, cJSON_CreateObject());
}

void grant_let_go(const struct grant *g, struct client *c)
{
	struct answer a = lease_send(
		c, "/lock/release", body_add(grant_body(g), "lock_id", g->name), RELEASE_MAX_MS);

	answer_fini(&a);
}

static cJSON *acquire_body(const struct grant *g, uint64_t wait_ms)
{
	cJSON *body = body_add(grant_body(g), "message", g->message);

	wait_ms = MIN(wait_ms, WAIT_MAX_MS);
	(void)cJSON_AddStringToObject(body, "lock_id", g->name);
	(void)cJSON_AddStringToObject(body, "type", g->shared ? "shared" : "exclusive");
	(void)cJSON_AddNumberToObject(body, "timeout", (double)wait_ms / 1000);
	(void)cJSON_AddNumberToObject(body, "ttl", (double)g->ttl_ms / 1000);
	(void)cJSON_AddTrueToObject(body, "notice");
	if (g->max > 0) {
		(void)cJSON_AddNumberToObject(body, "max", g->max);
	}
	return body;
}

static bool is_granted(const struct answer *a)
{
	return a->status == 200 &&
	       cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(a->json, "granted"));
}

/* --- acquire --------------------------------------------------------------------------- */

/* The answer names the slot of a counting lock: from here on, that is the lock. */
static void take_slot(struct grant *g, const struct answer *a)
{
	(void)snprintf(g->slot, sizeof g->slot, "%s", ctl_text(a->json, "lock_id"));
	g->name = g->slot;
}

bool grant_acquire(struct grant *g, struct client *c)
{
	uint64_t began_ms = ctl_now_ms();
	/* A person is told for whom the command waits, so the first request does not wait. */
	bool must_tell = isatty(STDERR_FILENO);

	for (;;) {
		uint64_t waited_ms = ctl_now_ms() - began_ms;
		uint64_t left_ms = g->timeout_ms > waited_ms ? g->timeout_ms - waited_ms : 0;
		struct answer a = {0};
		int rc = client_ask(c, "/lock/acquire", acquire_body(g, must_tell ? 0 : left_ms),
			client_limit(left_ms), &a);

		if (rc == 0 && is_granted(&a)) {
			g->token = answer_u64(&a, "token");
			if (g->max > 0) {
				take_slot(g, &a);
			}
			answer_fini(&a);
			return true;
		}
		if (rc == 0 && a.status == 503 && waited_ms < STARTS_MS &&
			strcmp(ctl_text(a.json, "error"), "no_session") == 0) {
			/* The node has just started: it will say whether the lock is free. */
			client_pause(c, rc, &a);
			answer_fini(&a);
			continue;
		}
		if (rc == 0 && a.status != 200 && (a.status != 503 || left_ms == 0)) {
			ctl_fail(CTL_FAILED, "%s: %s", g->name, answer_message(&a));
		}
		if (rc < 0 && (!client_reached(c) || left_ms == 0)) {
			client_fail(c, rc);
		}
		if (rc == 0 && a.status == 200 && left_ms == 0) {
			answer_fini(&a);
			return false;
		}
		if (rc < 0 || a.status != 200) {
			client_pause(c, rc, &a);
		} else if (must_tell) {
			grant_tell_holders(g, c, "waiting: ");
			must_tell = false;
		}
		answer_fini(&a);
	}
}

void grant_tell_holders(const struct grant *g, struct client *c, const char *before)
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
