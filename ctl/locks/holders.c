/*
 * holders.c - coordctl lock list, lock break; see also holders.h.
 */
#include "ctl/locks/holders.h"

#include <pwd.h>
#include <stdio.h>
#include <sys/utsname.h>

#include "ctl/ctl.h"
#include "ctl/locks/slots.h"
#include "ctl/run/caller.h"
#include "ctl/table.h"

#define HOLDER_MAX 512  /* bytes of a holder's description; arbitrary */
#define MACHINE_MAX 128 /* the same of its machine */

/* Can the text stand between others without looking like several of them? */
static bool is_one(const char *text)
{
	size_t len = strlen(text);

	return len > 0 && text[0] != ' ' && text[len - 1] != ' ' && strchr(text, ',') == NULL &&
	       strstr(text, "  ") == NULL;
}

/* Describe a machine: "node 2" or "client"; with a host, "node 2 (n2)" or "client (worker7)". */
static void describe_machine(double node, const char *host, char ret_text[MACHINE_MAX])
{
	CLEANUP(freep) char *shown = table_name(host);
	const int len = ctl_is_client(node) ? snprintf(ret_text, MACHINE_MAX, "client")
					    : snprintf(ret_text, MACHINE_MAX, "node %.0f", node);

	if (host[0] != '\0' && len < MACHINE_MAX) {
		(void)snprintf(ret_text + len, (size_t)(MACHINE_MAX - len), " (%s)", shown);
	}
}

static bool has_lease(const cJSON *holder)
{
	return cJSON_HasObjectItem(holder, "lease_id");
}

/* Describe a holder: "node 2, tar 4711", or "lease job-7", which no machine holds. `host`: shown
 * with the machine, unless it is empty. */
static void describe(const cJSON *holder, const char *host, char ret_text[HOLDER_MAX])
{
	char machine[MACHINE_MAX];
	CLEANUP(freep) char *command = xstrdup(ctl_text(holder, "command"));
	CLEANUP(freep) char *shown = NULL;
	const double pid = has_lease(holder) ? 0 : ctl_number(holder, "pid");
	size_t len = strlen(command);

	/* See caller_choose(). */
	if (pid == 0 && len > RANDOM_DIGITS && command[len - RANDOM_DIGITS - 1] == ' ' &&
		strspn(&command[len - RANDOM_DIGITS], "0123456789abcdef") == RANDOM_DIGITS) {
		command[len - RANDOM_DIGITS - 1] = '\0';
	}
	shown = table_text(command, is_one(command));
	if (has_lease(holder)) {
		(void)snprintf(ret_text, HOLDER_MAX, "lease %s", shown);
		return;
	}
	describe_machine(ctl_number(holder, "node"), host, machine);
	len = (size_t)snprintf(ret_text, HOLDER_MAX, "%s, %s", machine, shown);
	if (pid != 0 && len < HOLDER_MAX) { /* a client has it in its name */
		(void)snprintf(ret_text + len, HOLDER_MAX - len, " %.0f", pid);
	}
}

/* Describe a holder's user: "ann", "uid 1017" or "token ci". The caller frees the text. */
static char *describe_user(const cJSON *holder)
{
	const char *token = ctl_text(holder, "token_name");
	const char *name = token[0] != '\0' ? token : ctl_text(holder, "user");
	const uid_t uid = (uid_t)ctl_number(holder, "uid");
	/* The node asks no name service. */
	const struct passwd *entry = name[0] == '\0' ? getpwuid(uid) : NULL;
	CLEANUP(freep) char *shown = table_name(entry != NULL ? entry->pw_name : name);
	char *text = NULL;
	int len;

	if (name[0] == '\0' && entry == NULL) {
		len = asprintf(&text, "uid %u", uid);
	} else {
		len = asprintf(&text, "%s%s", token[0] != '\0' ? "token " : "", shown);
	}
	NEED_MEMORY(len >= 0);
	return text;
}

/* The host name that the holder itself sees: that of its pod, if it runs in one. */
static const char *host_of(const cJSON *holder)
{
	return ctl_text(holder, ctl_text(holder, "pod")[0] != '\0' ? "pod" : "host");
}

static const cJSON *list_of(const cJSON *of, const char *field)
{
	return cJSON_GetObjectItemCaseSensitive(of, field);
}

/* --- one lock -------------------------------------------------------------------------- */

static const cJSON *find(const cJSON *report, const char *name)
{
	const cJSON *lock;

	cJSON_ArrayForEach(lock, list_of(report, "locks"))
	{
		if (strcmp(ctl_text(lock, "name"), name) == 0) {
			return lock;
		}
	}
	return NULL;
}

void holders_tell(const struct answer *report, const char *lock, const char *before)
{
	const cJSON *holder = cJSON_GetArrayItem(list_of(find(report->json, lock), "holders"), 0);
	CLEANUP(freep) char *name = table_name(lock);
	const char *host = host_of(holder);
	char who[HOLDER_MAX], since[32];
	struct utsname here;

	if (holder == NULL) {
		(void)fprintf(stderr, "coordctl: %s%s is held\n", before, name);
	} else {
		const char *message = ctl_text(holder, "message");
		CLEANUP(freep) char *user = describe_user(holder);
		CLEANUP(freep) char *why = table_text(message, true);

		describe(holder, uname(&here) == 0 && strcmp(here.nodename, host) == 0 ? "" : host,
			who);
		(void)fprintf(stderr, "coordctl: %s%s is held by %s %s %s, since %s%s%s\n", before,
			name, user, has_lease(holder) ? "under" : "on", who,
			table_time(ctl_number(holder, "since"), since),
			message[0] != '\0' ? ": " : "", message[0] != '\0' ? why : "");
	}
}

bool holders_none(const struct answer *report, const char *lock)
{
	const cJSON *row = find(report->json, lock);

	if (row == NULL) { /* unless the report is cut */
		return ctl_number(report->json, "total") <=
		       cJSON_GetArraySize(list_of(report->json, "locks"));
	}
	return ctl_number(row, "n_holders") == 0 && ctl_number(row, "delegate") == 0;
}

/* --- lock list ------------------------------------------------------------------------- */

/* Nodes of an older release tell no host names. */
static void add_host(struct table *t, const char *host)
{
	table_add_text(t, host[0] != '\0' ? host : "?");
}

/* Scripts may count the columns, from either end, so the user and the message have none of their
 * own. Two blanks would look like the end of a column. */
static void add_user_and_message(struct table *t, const cJSON *holder)
{
	const char *message = ctl_text(holder, "message");
	CLEANUP(freep) char *user = describe_user(holder);
	CLEANUP(freep) char *why = message[0] != '\0' ? table_text(message, true) : xstrdup("");
	CLEANUP(freep) char *text = NULL;

	NEED_MEMORY(asprintf(&text, " (%s%s%s)", user, why[0] != '\0' ? ": " : "", why) >= 0);
	for (char *at = text; (at = strstr(at, "  ")) != NULL;) {
		memmove(at, at + 1, strlen(at));
	}
	table_extend(t, text);
}

static void add_lock(struct table *t, const cJSON *lock)
{
	const cJSON *holder = cJSON_GetArrayItem(list_of(lock, "holders"), 0);
	const double holders = ctl_number(lock, "n_holders");
	char who[HOLDER_MAX], since[32];
	struct slot slot;

	if (holder != NULL) {
		describe(holder, "", who);
		table_add(t, "%s", table_time(ctl_number(holder, "since"), since));
		add_host(t, host_of(holder));
		if (holders > 1) {
			table_add(t, "%.0f, such as %s", holders, who);
		} else if (slot_read(lock, &slot)) {
			table_add(t, "slot %u of %u: %s", slot.number, slot.max, who);
		} else {
			table_add(t, "%s", who);
		}
		add_user_and_message(t, holder);
	} else if (ctl_number(lock, "delegate") != 0) { /* only that node knows more */
		table_add(t, "?");
		add_host(t, ctl_text(lock, "delegate_host"));
		describe_machine(ctl_number(lock, "delegate"), "", who);
		table_add(t, "%s", who);
	} else {
		table_add(t, "-");
		table_add(t, "-");
		table_add(t, "free");
	}
	table_add(t, "%.0f", ctl_number(lock, "n_waiters"));
	table_add_text(t, ctl_shown_name(lock));
}

static void print_locks(const cJSON *locks)
{
	static const char *const titles[] = {"SINCE", "HOST", "HELD BY", "WAITING", "LOCK"};
	struct table t = {.columns = ARRAY_SIZE(titles)};
	const cJSON *lock;

	for (size_t i = 0; i < ARRAY_SIZE(titles); i++) {
		table_add(&t, "%s", titles[i]);
	}
	cJSON_ArrayForEach(lock, locks)
	{
		add_lock(&t, lock);
	}
	table_print(&t);
}

int ctl_lock_list(const struct ctl *ctl)
{
	struct client *c = client_new(ctl->socket);
	struct answer a = client_report(c, "/lock/status");

	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else {
		print_locks(list_of(a.json, "locks"));
	}
	ctl_tell_cut(a.json, "locks");
	answer_fini(&a);
	client_free(c);
	return CTL_OK;
}

/* --- lock break ------------------------------------------------------------------------ */

/* Returns false if nobody holds the lock. `token` NULL: whoever holds it. */
static bool break_one(const struct ctl *ctl, struct client *c, const char *name, const char *token)
{
	cJSON *body = body_add(body_with("lock_id", name), "token", token);
	CLEANUP(answer_fini) struct answer a = CALL(c, "/lock/break", body);

	client_need_status(c, &a);
	if (a.status != 200 && a.status != 404) {
		ctl_fail(CTL_FAILED, "%s: %s", name, answer_message(&a));
	}
	if (a.status == 200 && ctl->json) {
		(void)fputs(a.text, stdout);
	}
	return a.status == 200;
}

/* Break the slots of the counting lock `name`; returns how many were held. */
static unsigned break_slots(
	const struct ctl *ctl, struct client *c, const char *name, const char *token)
{
	struct answer report = client_must(c, "/lock/status", NULL);
	const cJSON *lock;
	unsigned n = 0;

	cJSON_ArrayForEach(lock, list_of(report.json, "locks"))
	{
		if (slot_is_of(lock, name) && break_one(ctl, c, ctl_text(lock, "name"), token)) {
			ctl_progress("slots broken before this: %u", ++n);
		}
	}
	answer_fini(&report);
	return n;
}

int ctl_lock_break(const struct ctl *ctl)
{
	struct client *c = client_new(ctl->socket);
	const char *name = ctl->operands[0];

	if (!break_one(ctl, c, name, ctl->token) && break_slots(ctl, c, name, ctl->token) == 0) {
		ctl_fail(CTL_NO, "%s: nobody holds this lock%s", name,
			ctl->token != NULL ? " with this token or an older one" : "");
	}
	client_free(c);
	return CTL_OK;
}
