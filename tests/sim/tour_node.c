/*
 * tour_node.c - the tours of an operator: reports and problems, snapshots, and tokens.
 */
#include "tests/sim/tours.h"

#include <stdio.h>

#include <cjson/cJSON.h>

#include "core/base/base.h"
#include "include/coordfs/problem.h"

/* --- reports ---------------------------------------------------------------------------------- */

static bool is_json(const char *text)
{
	cJSON *parsed = cJSON_Parse(text);

	cJSON_Delete(parsed);
	return parsed != NULL;
}

static void read_reports(struct tour *t)
{
	CLEANUP(freep)
	char *locks = core_report_locks(t->core, &(struct core_report_reader){.is_operator = true});

	TOUR_CHECK(t, is_json(locks));
	for (enum core_report r = 0; r < CORE_REPORT_MAX_; r++) {
		CLEANUP(freep) char *text = core_report(t->core, r);

		TOUR_CHECK(t, strlen(core_report_name(r)) > 0);
		TOUR_CHECK(t, is_json(text) == (r != CORE_REPORT_METRICS));
		TOUR_CHECK(t, text[strlen(text) - 1] == '\n');
	}
	tour_go_on(t);
}

/* A step runs only while its node has a session. */
static void check_health(struct tour *t)
{
	const enum core_problem obstacle = core_obstacle(t->core);

	TOUR_CHECK(t, obstacle != PROBLEM_NO_SESSION);
	TOUR_CHECK(t, obstacle == PROBLEMS_ || core_why_unready(t->core) != NULL);
	TOUR_CHECK(t, !t->node->options.client ||
			      (core_why_unready(t->core) == NULL) == (obstacle == PROBLEMS_));
	TOUR_CHECK(t, core_has_caught_up(t->core) && !core_cache_is_cut_off(t->core));
	TOUR_CHECK(t, core_timeo_ms(t->core) == t->node->options.timeo_ms);
	TOUR_CHECK(t, !core_grants_are_delayed(t->core) || sim_has(t->node->sim, WITH_SLOW_GRANTS));
	core_setting_is(t->core, CORE_SETTING_HTTP_TOKENS, t->node->sim->options.seed);
	tour_go_on(t);
}

static void check_client(void *tour, const struct core_token *token, uint64_t id, const char *host)
{
	const struct tour *t = tour;

	TOUR_CHECK(t, token_scope(token) == rules_token(t->node->sim, id));
}

static void check_rights(struct tour *t)
{
	const struct sim *s = t->node->sim;

	TOUR_CHECK(t, (core_rights(t->core) != NULL) == (rules_token(s, t->node->id) != 0));
	TOUR_CHECK(t, core_may(t->core, VERB_READ, FOLDER_CACHE, t->name));
	TOUR_CHECK(t, core_may(t->core, VERB_WRITE, FOLDER_CACHE, t->name) ==
			      !rules_only_read(s, t->node->id));
	core_token_clients(t->core, check_client, t);
	tour_go_on(t);
}

static bool is_reported(const struct tour *t, enum core_problem what)
{
	CLEANUP(freep) char *text = core_report(t->core, CORE_REPORT_PROBLEMS);

	return strstr(text, problem_row(what)->name) != NULL;
}

static void check_and_clear(const struct tour *t, enum core_problem what, const char *detail)
{
	TOUR_CHECK(t, is_reported(t, what));
	TOUR_CHECK(t, strcmp(core_problem_detail(t->core, what), detail) == 0);
	core_problem_clear(t->core, what);
	TOUR_CHECK(t, core_problem_detail(t->core, what) == NULL);
}

static void report_problems(struct tour *t)
{
	TOUR_CHECK(t, !is_reported(t, PROBLEM_SETTINGS_DIFFER));
	core_problem_set(t->core, PROBLEM_MOUNT_MOVED, t->text);
	check_and_clear(t, PROBLEM_MOUNT_MOVED, t->text);
	core_problem_occurred(t->core, PROBLEM_BACKUP_FAILED, t->text);
	check_and_clear(t, PROBLEM_BACKUP_FAILED, t->text);
	core_kernel_lacks(t->core, PROBLEM_NO_INOTIFY);
	check_and_clear(t, PROBLEM_NO_INOTIFY, "");
	core_kernel_denies(t->core, PROBLEM_NO_EXIT_STATUS, t->text);
	check_and_clear(t, PROBLEM_NO_EXIT_STATUS, t->text);
	core_inotify_lag(t->core, 3600000);
	core_certificate_expires(t->core, CORE_CERTIFICATE_HTTP, 1);
	TOUR_CHECK(t, is_reported(t, PROBLEM_INOTIFY_LATE));
	TOUR_CHECK(t, is_reported(t, PROBLEM_CERTIFICATE_EXPIRES));
	core_inotify_lag(t->core, 0);
	core_certificate_expires(t->core, CORE_CERTIFICATE_HTTP, 0);
	tour_go_on(t);
}

static void is_woken(void *tour)
{
	const struct tour *t = tour;

	sim_fail(t->node->sim, "tour", "a reader of events is woken within a call");
}

/* Reads all events. Returns the number of those that name the tour. */
static unsigned read_events(const struct tour *t, struct core_events *reader)
{
	char quoted[sizeof t->text + 2];
	unsigned n = 0;

	(void)snprintf(quoted, sizeof quoted, "\"%s\"", t->text);
	while (core_events_pending(reader)) {
		const char *line;
		const size_t len = core_events_next(reader, &line);

		TOUR_CHECK(t, len > 0 && line[len - 1] == '\n');
		n += memmem(line, len, quoted, strlen(quoted)) != NULL;
	}
	return n;
}

/* Repeated refusals and breaks are summed up, so these two may give no event. */
static void report_acts(struct tour *t)
{
	struct core_events *reader = core_events_open(t->core, is_woken, t);
	struct access lacks;

	core_report_act(t->core, "tour.made", "name", t->text);
	TOUR_CHECK(t, read_events(t, reader) == 1);
	core_events_rewind(reader);
	TOUR_CHECK(t, read_events(t, reader) == 1);
	core_report_break(t->core, t->name);
	TOUR_CHECK(t, read_events(t, reader) <= 1);
	core_report_denied(t->core, t->text, access_set(&lacks, VERB_READ, FOLDER_LOCKS, t->name));
	TOUR_CHECK(t, read_events(t, reader) <= 1);
	core_events_close(reader);
	tour_go_on(t);
}

const struct tour_kind tour_of_reports = {"reports",
	(const struct tour_step[]){{read_reports}, {check_health}, {check_rights},
		{report_problems}, {report_acts}, {NULL}},
	.on_clients = true};

/* --- /readyz ---------------------------------------------------------------------------------- */

/* core_ready_fn. A voter that was promoted or removed meanwhile may have proved nothing. */
static void is_checked(void *tour, const char *why_not)
{
	struct tour *t = tour;
	const struct raft_config *config = raft_config(node_raft(t->node->node));
	size_t n_voters = 0, n_proved = 0;

	t->ready_check = NULL;
	for (const struct raft_server *s = config->servers; s < config->servers + config->n; s++) {
		n_voters += s->voter;
		n_proved += s->voter && disk_stored(&t->node->sim->nodes[s->id].disk) > t->index;
	}
	TOUR_CHECK(t, why_not != NULL || n_proved == n_voters || n_voters != t->calls);
	tour_go_on(t);
}

static void check_readiness(struct tour *t)
{
	const struct raft *raft = node_raft(t->node->node);
	const struct raft_config *config = raft_config(raft);

	if (!core_ready_needs_proof(t->core)) {
		tour_go_on(t);
		return;
	}
	t->index = raft_commit(raft);
	for (size_t i = 0; i < config->n; i++) {
		t->calls += config->servers[i].voter;
	}
	core_ready_forget(t->core, core_ready_check(t->core, is_checked, t)); /* is never called */
	t->ready_check = core_ready_check(t->core, is_checked, t);
}

static void forget_check(struct tour *t)
{
	if (t->ready_check != NULL) {
		core_ready_forget(t->core, t->ready_check);
	}
}

const struct tour_kind tour_of_readiness = {
	"readiness", (const struct tour_step[]){{check_readiness}, {NULL}}, .leave = forget_check};

/* --- snapshots, as for a backup --------------------------------------------------------------- */

/* ST_WAITING promises a callback. Any other status is the answer. */
static void unless_waiting(struct tour *t, enum status st)
{
	if (st != ST_WAITING) {
		tour_done(t, st);
	}
}

/* core_given_up_fn. Runs with tours have no damage. */
static void is_given_up(void *sim, struct core_name queue, uint64_t count)
{
	sim_fail(sim, "tour", "messages are given up without any damage");
}

/* core_salvage_fn */
static void is_refused(void *tour, int error, const char *text)
{
	struct tour *t = tour;

	TOUR_CHECK(t, error != 0 && text[0] != '\0');
	t->calls++;
}

static void ask_for_snapshot(struct tour *t)
{
	core_given_up(t->core, is_given_up, t->node->sim);
	core_salvage(t->core, is_refused, t); /* the node is not stalled */
	TOUR_CHECK(t, t->calls == 1);
	t->index = core_snapshot_take(t->core);
	TOUR_CHECK(t, t->index == core_stored_index(t->core));
	core_snapshot_hold(t->core, true);
	t->holds_snapshot = true;
	tour_go_on(t);
}

static void await_snapshot(struct tour *t)
{
	struct core_snapshot newest;

	core_snapshot_newest(t->core, &newest);
	tour_await(t, newest.index >= t->index && !newest.faulty);
}

static void report_damage(struct tour *t)
{
	struct core_snapshot newest;

	core_snapshot_newest(t->core, &newest);
	TOUR_CHECK(t, newest.index <= t->node->disk.newest.index);
	TOUR_CHECK(t, !core_snapshot_damaged(t->core, newest.index, 0, 0));
	core_snapshot_newest(t->core, &newest);
	TOUR_CHECK(t, newest.faulty);
	tour_go_on(t);
}

static void note_backup(struct tour *t)
{
	unless_waiting(t, core_backup_saved(t->core, tour_done, t));
}

static void release_snapshot(struct tour *t)
{
	if (t->holds_snapshot) {
		core_snapshot_hold(t->core, false);
	}
}

const struct tour_kind tour_of_snapshots = {"snapshots",
	(const struct tour_step[]){{ask_for_snapshot}, {await_snapshot}, {report_damage},
		{await_snapshot}, {note_backup}, {NULL}},
	.leave = release_snapshot};

/* --- tokens ----------------------------------------------------------------------------------- */

static void add_token(struct tour *t)
{
	struct core_token token = {.http = t->serial % 2 == 0};

	t->token = token.id = (token.http ? BEARER_OF_CLUSTER : 0) | t->serial;
	t->version = core_tokens_version(t->core);
	(void)snprintf(token.name, sizeof token.name, "%s", t->text);
	unless_waiting(t, core_token_add(t->core, &token, tour_done, t));
}

static void count_token(void *tour, const struct core_token *token)
{
	struct tour *t = tour;

	t->calls += token->id == t->token && !token->revoked;
}

static void check_token(struct tour *t, bool is_valid)
{
	const bool is_http = bearer_is_of_cluster(t->token);

	TOUR_CHECK(t, core_tokens_version(t->core) != t->version);
	t->version = core_tokens_version(t->core);
	TOUR_CHECK(t, (core_token_find(t->core, t->token) != NULL) == (is_valid && !is_http));
	t->calls = 0;
	for (const struct core_token *at = NULL; (at = core_token_after(t->core, at)) != NULL;) {
		count_token(t, at);
	}
	TOUR_CHECK(t, t->calls == is_valid);
	t->calls = 0;
	core_http_tokens_each(t->core, false, count_token, t);
	core_http_tokens_each(t->core, true, count_token, t);
	TOUR_CHECK(t, t->calls == (is_valid && is_http ? 2 : 0));
}

static void use_token(struct tour *t)
{
	const struct core_token of_file = {.id = TOURS_MAX + t->serial, .http = true};
	const struct token_use *uses;

	check_token(t, true);
	core_token_used(t->core, t->token, t->text);
	if (cluster_clock_is_known(t->node->node)) {
		TOUR_CHECK(t, core_token_uses(t->core, t->token, &uses) == 1);
		TOUR_CHECK(t, strcmp(uses[0].host, t->text) == 0);
	}
	core_set_bearers(t->core, &of_file, 1);
	TOUR_CHECK(t, core_token_of_bearer(t->core, of_file.id) == &of_file);
	core_set_bearers(t->core, NULL, 0);
	TOUR_CHECK(t, core_token_of_bearer(t->core, of_file.id) == NULL);
	tour_go_on(t);
}

static void revoke_token(struct tour *t)
{
	unless_waiting(t, core_token_revoke(t->core, t->text, tour_done, t));
}

static void check_revoked(struct tour *t)
{
	check_token(t, false);
	tour_go_on(t);
}

/* A new token makes the state forget revoked ones, which rules.c relies on. */
const struct tour_kind tour_of_tokens = {"tokens",
	(const struct tour_step[]){{add_token}, {use_token}, {revoke_token}, {check_revoked},
		{revoke_token, ST_NOT_FOUND}, {NULL}},
	.bars = WITH_RULES};
