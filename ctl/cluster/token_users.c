/*
 * token_users.c - the parts of coordctl token list and token revoke that are about the users of a
 * token.
 */
#include "ctl/cluster/token_users.h"

#include <stdio.h>
#include <unistd.h>

#include "common/format.h"
#include "ctl/advice.h"
#include "ctl/http/client.h"
#include "include/coordfs/ranges.h"

#define LATELY_MS (25.0 * 3600 * 1000) /* includes the last run of a daily job */

static const cJSON *member(const cJSON *of, const char *field)
{
	return cJSON_GetObjectItemCaseSensitive(of, field);
}

static bool has_name(const cJSON *token, const char *name)
{
	return strcmp(ctl_text(token, "name"), name) == 0;
}

/* --- token list ------------------------------------------------------------------------ */

void token_add_created(struct table *t, const cJSON *token)
{
	char time[32];

	table_add(t, "%s%s", table_time(ctl_number(token, "created"), time),
		ctl_is(token, "old") ? " (old)" : "");
}

void token_add_last_use(struct table *t, const cJSON *token)
{
	const cJSON *last = cJSON_GetArrayItem(member(token, "used_by"), 0);
	CLEANUP(freep) char *host = NULL;
	char time[32];

	if (ctl_number(token, "clients") > 0) {
		table_add(t, "now");
	} else if (last == NULL) {
		table_add(t, "-");
	} else {
		host = table_name(ctl_text(last, "host"));
		table_add(t, "%s by ", table_time_with_seconds(ctl_number(last, "at"), time));
		table_extend(t, host);
	}
}

static bool has_old_token(const cJSON *tokens, const char *name)
{
	const cJSON *token;

	cJSON_ArrayForEach(token, tokens)
	{
		if (ctl_is(token, "old") && has_name(token, name)) {
			return true;
		}
	}
	return false;
}

void token_print_clients(const cJSON *list)
{
	const cJSON *tokens = member(list, "tokens"), *token, *host;
	struct table t = {.columns = 3};

	cJSON_ArrayForEach(token, tokens)
	{
		const char *name = ctl_text(token, "name");
		const cJSON *hosts = has_old_token(tokens, name) ? member(token, "hosts") : NULL;

		cJSON_ArrayForEach(host, hosts)
		{
			if (t.n == 0) {
				table_add(&t, "CLIENT");
				table_add(&t, "TOKEN");
				table_add(&t, "CREATED");
			}
			table_add_text(&t, cJSON_IsString(host) ? host->valuestring : "");
			table_add_text(&t, name);
			token_add_created(&t, token);
		}
	}
	if (t.n > 0) {
		(void)putchar('\n');
		table_print(&t);
	}
}

/* --- token revoke --old ---------------------------------------------------------------- */

static bool is_connected(const cJSON *token, const char *wanted)
{
	const cJSON *host;

	cJSON_ArrayForEach(host, member(token, "hosts"))
	{
		if (cJSON_IsString(host) && strcmp(host->valuestring, wanted) == 0) {
			return true;
		}
	}
	return false;
}

/* `count`: the users that were named before. */
static void name_user(const char *host, const char *when, size_t *count)
{
	CLEANUP(freep) char *shown = table_name(host);

	if ((*count)++ == 0) {
		(void)fputs(
			"coordctl: these machines have used an old token lately, and are refused "
			"unless they have the new one by now:\n",
			stderr);
	}
	(void)fprintf(stderr, "  %s, until %s\n", shown, when);
}

static void name_users(const cJSON *token, double since_ms, size_t *count)
{
	const cJSON *host, *use;
	char time[32];

	cJSON_ArrayForEach(host, member(token, "hosts"))
	{
		name_user(cJSON_IsString(host) ? host->valuestring : "", "now", count);
	}
	cJSON_ArrayForEach(use, member(token, "used_by"))
	{
		const double at_ms = ctl_number(use, "at");

		if (at_ms >= since_ms && !is_connected(token, ctl_text(use, "host"))) {
			name_user(
				ctl_text(use, "host"), table_time_with_seconds(at_ms, time), count);
		}
	}
}

void token_warn_of_old_users(const cJSON *list, const char *name)
{
	static const char *const kinds[] = {"tokens", "http_tokens"};
	const cJSON *token;
	size_t count = 0;

	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		cJSON_ArrayForEach(token, member(list, kinds[i]))
		{
			if (ctl_is(token, "old") && has_name(token, name)) {
				name_users(token, ctl_number(list, "now") - LATELY_MS, &count);
			}
		}
	}
}

/* --- token revoke ---------------------------------------------------------------------- */

static void print_holdings(const cJSON *lease)
{
	const cJSON *locks = member(lease, "locks"), *lock;
	const double more = ctl_number(lease, "n_locks") - cJSON_GetArraySize(locks);

	cJSON_ArrayForEach(lock, locks)
	{
		CLEANUP(freep) char *name = table_name(ctl_text(lock, "name"));

		(void)printf("  It %s the lock %s.\n",
			ctl_is(lock, "waits") ? "waits for" : "holds", name);
	}
	if (more > 0) {
		(void)printf("  Further locks: %.0f\n", more);
	}
	if (ctl_number(lease, "n_values") > 0) {
		(void)printf("  Ephemeral values: %.0f\n", ctl_number(lease, "n_values"));
	}
}

/* Only its owner can end a lease, and an operator can act for a user only at a socket. Unlike
 * sudo -u, setpriv takes a user who has no account on this machine. */
static void print_release(const struct ctl *ctl, const char *uid, const char *id)
{
	(void)fputs("  To end it, run: ", stdout);
	if (strcmp(uid, FORMAT(16, "%u", (unsigned)geteuid())) != 0) {
		(void)fputs(geteuid() == 0 ? "setpriv --reuid" : "sudo setpriv --reuid", stdout);
		advice_word(stdout, uid);
		(void)putchar(' ');
	}
	advice_begin(stdout, ctl);
	(void)fputs(" lock release", stdout);
	advice_option(stdout, "--lease", id);
	(void)putchar('\n');
}

static void print_breaks(const struct ctl *ctl, const cJSON *lease)
{
	const cJSON *lock;

	cJSON_ArrayForEach(lock, member(lease, "locks"))
	{
		if (!ctl_is(lock, "waits")) {
			(void)fputs("  To take the lock from all its holders, run: ", stdout);
			advice_begin(stdout, ctl);
			(void)fputs(" lock break", stdout);
			advice_operand(stdout, ctl_text(lock, "name"));
			(void)putchar('\n');
		}
	}
}

static void print_lease(const struct ctl *ctl, const cJSON *lease)
{
	CLEANUP(freep) char *id = table_name(ctl_text(lease, "lease_id"));
	CLEANUP(freep) char *host = table_name(ctl_text(lease, "host"));
	const uint64_t left_ms = (uint64_t)ctl_number(lease, "left_ms");
	const uint64_t unit_ms = left_ms > 60000 ? 60000 : 1000;
	const char *owner = ctl_text(lease, "owner");

	(void)printf("But the lease %s of %s stays for up to %s.\n", id, host,
		quantity_print(QUANTITY_DURATION, (left_ms + unit_ms - 1) / unit_ms * unit_ms)
			.text);
	if (ctl_is(lease, "client_gone")) {
		(void)puts("  That client was not connected, and may have another token.");
	}
	print_holdings(lease);
	if (strncmp(owner, "uid:", strlen("uid:")) == 0 && !client_is_url(ctl->socket)) {
		print_release(ctl, owner + strlen("uid:"), ctl_text(lease, "lease_id"));
	} else {
		print_breaks(ctl, lease);
	}
}

void token_print_left_leases(const struct ctl *ctl, const cJSON *revoked)
{
	const cJSON *leases = member(revoked, "leases"), *lease;
	const double more = ctl_number(revoked, "total") - cJSON_GetArraySize(leases);

	cJSON_ArrayForEach(lease, leases)
	{
		print_lease(ctl, lease);
	}
	if (more > 0) {
		(void)printf("Further leases that stay: %.0f. 'coordctl lock list' shows their "
			     "locks, and 'coordctl lock break' frees them.\n",
			more);
	}
}
