/*
 * plan.c - the stages of cron_plan(): which version is current, and what its lines write.
 */
#include "ctl/cron/plan/plan.h"

#include <stdio.h>

#include "ctl/cron/plan/copies.h"
#include "ctl/cron/hash.h"
#include "ctl/ctl.h"
#include "ctl/table.h"

#define TIMES_BYTES (SCHEDULE_TEXT_MAX + ZONE_NAME_MAX + 32)
#define COMMAND_BYTES 4096 /* that are shown; arbitrary */

typedef void stage_fn(struct planner *p);

/* Go on to the next stage only when one has nothing left to do. */
static void run_stages(struct planner *p, stage_fn *const *stages)
{
	for (; *stages != NULL && !planner_has_step(p); stages++) {
		(*stages)(p);
	}
}

static void write_optional(const struct planner *p, const char *name, const char *suffix,
	const char *text, bool is_private)
{
	struct cron_write *w = planner_write(p, name, suffix, text);

	if (w != NULL) {
		w->is_optional = true;
		w->is_private = is_private;
	}
}

/* Mark the write of this value, which was added last, as that of an edit. */
static void count_as_edit(const struct planner *p, const char *name)
{
	const size_t n = p->step->n_writes;

	if (n > 0 && strcmp(p->step->writes[n - 1].name, name) == 0) {
		p->step->writes[n - 1].is_edit = true;
	}
}

/* No running machine has the edit that keeps this one from its jobs. Returns whether that has
 * lasted for longer than a restart. */
static bool note_orphaned(const struct planner *p)
{
	const int64_t since = p->view->orphaned_since;

	p->step->is_orphaned = true;
	return since != 0 && p->view->now - since >= CRON_RESTART_S;
}

/* Since when may the file have waited for the cluster? Its age alone says nothing: in an image,
 * that is the age of the build. So it counts only since the machine has last had the cluster, and
 * not while the machine has left the crontab to others. 0: it has not waited. */
static int64_t waiting_since(const struct planner *p)
{
	const struct cron_copy *own = p->own;
	const cJSON *seen = planner_value(p, own->name, CRON_SEEN)->json;
	const int64_t restored = p->view->restored;
	const int64_t earliest = MAX(own->written, (int64_t)cron_number(cron_item(seen, "at")));
	int64_t since = own->unsent;

	if (earliest <= restored && restored <= p->view->now) {
		return earliest;
	}
	if (seen != NULL) {
		const int64_t left_until = ctl_is(seen, "running") ? 0 : cron_posted_until(p);

		since = MIN(since, MAX(earliest, left_until));
	}
	return p->view->now - since > CRON_LATE_S ? since : 0;
}

static struct cron_claim claim_of(const struct planner *p, bool is_edit)
{
	return (struct cron_claim){
		p->own->tab, p->own->version, p->view->now, is_edit, .since = waiting_since(p)};
}

/* --- a copy without a name ------------------------------------------------------------- */

static const cJSON *own_list(const struct planner *p)
{
	return planner_value(p, "@", p->own->name)->json;
}

static const char *listed_times(const struct cron_job *job, char ret_text[TIMES_BYTES])
{
	(void)snprintf(ret_text, TIMES_BYTES, "%s|%s|%llu", job->schedule.text, job->zone,
		(unsigned long long)job->is.grace_ms / 1000);
	return ret_text;
}

static void write_list(const struct planner *p, const cJSON *list)
{
	CLEANUP(freep) char *text = cJSON_PrintUnformatted(list);

	write_optional(p, "@", p->own->name, text, false);
}

/* The list is written before the others are read. Of two machines that drop a line at the same
 * time, at least one then sees that the other has dropped it. */
static void list_jobs(struct planner *p)
{
	CLEANUP(json_freep) cJSON *list = cJSON_CreateObject();

	if (cron_item(p->version.json, "added") == NULL || cron_lists_version(p, own_list(p))) {
		return;
	}
	for (size_t i = 0; i < p->version.jobs.n; i++) {
		const char *job = p->version.jobs.at[i].name;

		(void)cJSON_AddStringToObject(list, job, ctl_text(own_list(p), job));
	}
	write_list(p, list);
}

/* The times are listed after the records have them, so that an interrupted edit is repeated. */
static void list_times(struct planner *p)
{
	CLEANUP(json_freep) cJSON *list = cJSON_CreateObject();
	const struct crontab *tab = p->own->tab;
	char times[TIMES_BYTES];

	for (size_t i = 0; i < tab->n_jobs; i++) {
		(void)cJSON_AddStringToObject(
			list, tab->jobs[i].is.name, listed_times(&tab->jobs[i], times));
	}
	if (planner_is_current(p)) {
		write_list(p, list);
	}
}

static bool lists_own_lines(const struct planner *p)
{
	const struct crontab *tab = p->own->tab;
	size_t n = 0;

	CRON_EACH (job, own_list(p)) {
		if (n == tab->n_jobs || strcmp(job->string, tab->jobs[n++].is.name) != 0) {
			return false;
		}
	}
	return n == tab->n_jobs || own_list(p) == NULL;
}

static void find_shared(const struct planner *p, struct cron_lines lines)
{
	for (size_t i = 0; i < lines.n && !planner_has_step(p); i++) {
		lines.at[i].is_shared = cron_is_shared(p, lines.at[i].name);
	}
}

/* Two services with one machine's name and path must not undo each other's claims for ever. */
static void claim_unnamed(struct planner *p)
{
	const struct cron_claim claim = claim_of(p, true);

	if (!planner_is_current(p) && !p->is_blocked && (p->view->is_first || lists_own_lines(p))) {
		find_shared(p, p->version.jobs);
		find_shared(p, p->version.gone);
		planner_write_version(p, cron_version_next(&p->version, &claim));
	}
}

/* Take back the jobs that a copy has renamed, when no running machine has their new lines. */
static void take_back(struct planner *p)
{
	CLEANUP(json_freep) cJSON *jobs = cJSON_CreateObject();
	cJSON *version;

	for (size_t i = 0; i < p->version.jobs.n && !p->is_blocked; i++) {
		const char *job = p->version.jobs.at[i].name;
		const char *to = planner_record(p, job)->moved ? cron_successor_of(p, job) : "";

		if (to[0] != '\0' && cron_short_name(to) == to && !cron_is_listed(p, to, true) &&
			note_orphaned(p) &&
			planner_value(p, p->key, "")->outcome == CRON_UNWRITTEN) {
			(void)cJSON_AddStringToObject(jobs, job, cron_holder_of(p, job));
		}
	}
	if (jobs->child != NULL) {
		version = cJSON_Duplicate(p->version.json, true);
		(void)cJSON_AddStringToObject(version, "reverted", jobs->child->string);
		(void)cJSON_AddItemToObject(version, "predecessors", TAKE(jobs));
		planner_write_version(p, version);
	}
}

/* --- a named crontab ------------------------------------------------------------------- */

/* What remains of the copy from before its name: one without lines. */
static struct cron_copy unnamed_copy(const struct planner *p)
{
	static const struct crontab empty;
	struct cron_copy copy = *p->own;

	copy.tab = &empty;
	copy.name = cron_short_name(copy.name);
	copy.version = cron_version_of(&empty);
	return copy;
}

static void claim_first(const struct planner *p)
{
	struct cron_claim claim = claim_of(p, true);
	const struct cron_copy copy = unnamed_copy(p);
	CLEANUP(planner_fini) struct planner before = {&copy, p->view, p->step};

	claim.gets_name = true;
	if (planner_sees(p, "@", copy.name)) {
		planner_init(&before);
		run_stages(&before, (stage_fn *const[]){list_jobs, cron_settle, NULL});
	}
	if (!planner_has_step(p)) {
		planner_write_version(p, cron_version_next(&before.version, &claim));
	}
}

/* Has a running machine the current version, or a newer one than this machine? One of 0.6.0 never
 * goes back to its version, so it is not waited for. */
static bool is_outranked(const struct planner *p)
{
	const int own_age = cron_version_age(&p->version, p->own->version);

	for (struct cron_other o = {p->own->tab->prefix}; cron_next_other(p, &o);) {
		if (o.is_running &&
			(o.version == p->version.hash ||
				(ctl_is(o.post->json, "running") &&
					cron_version_age(&p->version, o.version) < own_age))) {
			return true;
		}
	}
	return false;
}

static const char *hash_text(const struct planner *p, char ret_text[16])
{
	(void)snprintf(ret_text, 16, "%u", p->own->version);
	return ret_text;
}

static bool has_new_edit(const struct planner *p)
{
	char text[16];

	return p->view->is_first &&
	       !cron_value_is(
		       planner_value(p, p->own->name, CRON_LAST_VERSION), hash_text(p, text));
}

/* `returns`: the cluster has had this version before. */
static void claim_other(const struct planner *p, const struct cron_claim *claim, bool returns)
{
	cJSON *next = cron_version_next(&p->version, claim);

	if (returns) {
		cron_version_note_rollback(next, &p->version, claim->tab, p->own->host);
	}
	planner_write_version(p, next);
}

/* A version of 0.6.0 is claimed again, which adds the traits that it lacks. */
static void claim_named(struct planner *p)
{
	const struct cron_version *v = &p->version;
	const struct cron_claim claim = claim_of(p, has_new_edit(p));
	const int age = cron_version_age(v, claim.hash), current_age = cron_version_age(v, v->hash);

	if (p->is_blocked || planner_has_step(p)) {
		return;
	}
	if (v->json == NULL) {
		if (p->view->is_first) {
			claim_first(p);
		}
	} else if (planner_is_current(p)) {
		if (v->serial == 0 || (claim.is_edit && age != 0)) {
			planner_write_version(p, cron_version_next(v, &claim));
		}
	} else if (claim.is_edit || age < current_age) {
		claim_other(p, &claim, age < CRON_VERSIONS_MAX);
	} else if (!is_outranked(p) && note_orphaned(p)) {
		claim_other(p, &claim, true);
	}
	count_as_edit(p, p->key);
}

/* This follows the claim, so that an interrupted one is repeated. */
static void remember_edit(struct planner *p)
{
	const bool is_newest =
		planner_is_current(p) && cron_version_age(&p->version, p->own->version) == 0;
	char text[16];

	if ((is_newest || planner_value(p, p->key, "")->has_edit) && has_new_edit(p)) {
		write_optional(p, p->own->name, CRON_LAST_VERSION, hash_text(p, text), true);
	}
}

/* A time zone that is new on this machine counts as an edit of each line. */
static bool has_new_zone(const struct planner *p)
{
	const char *last = planner_value(p, p->own->name, CRON_LAST_ZONE)->text;

	return strcmp(last != NULL ? last : "", p->own->tab->local_zone) != 0;
}

static void remember_zone(struct planner *p)
{
	if (p->view->is_first && planner_is_current(p) && has_new_zone(p)) {
		write_optional(p, p->own->name, CRON_LAST_ZONE, p->own->tab->local_zone, false);
	}
}

static void withdraw(const struct planner *p, const char *copy, const char *suffix)
{
	if (planner_sees(p, copy, suffix)) {
		(void)planner_write(
			p, copy, suffix, NULL); /* otherwise it is gone, or ends by itself */
	}
}

/* Give up what the copy has had before its name, once no job awaits a run of that time. */
static void leave_unnamed(struct planner *p)
{
	struct cron_view view = *p->view;
	const struct cron_copy copy = unnamed_copy(p);
	CLEANUP(planner_fini) struct planner before = {&copy, &view, p->step};

	if (!planner_is_current(p) || p->is_blocked) {
		return;
	}
	withdraw(p, copy.name, CRON_COPY);
	for (size_t i = 0; i < CRON_WARNINGS; i++) {
		withdraw(p, copy.name, cron_warning_marks[i]);
	}
	for (size_t i = 0; i < p->version.jobs.n; i++) {
		if (planner_record(p, p->version.jobs.at[i].name)->awaited_token != 0) {
			return;
		}
	}
	if (planner_sees(p, "@", copy.name)) {
		view.is_first = true;
		planner_init(&before);
		run_stages(&before, (stage_fn *const[]){list_jobs, cron_settle, claim_unnamed,
					    cron_expire, NULL});
	}
}

/* --- lines ----------------------------------------------------------------------------- */

uint32_t cron_times_of(const struct crontab *tab, const struct cron_job *job)
{
	char text[TIMES_BYTES];

	(void)snprintf(text, sizeof text, "%s|%s|%llu", job->schedule.text,
		crontab_variable(tab, job, "CRON_TZ"), (unsigned long long)job->is.grace_ms);
	return cron_hash(text);
}

static bool has_new_times(const struct planner *p, const struct cron_job *job)
{
	char times[TIMES_BYTES];

	if (!p->view->is_first) {
		return false;
	}
	return p->is_named
		       ? has_new_zone(p)
		       : strcmp(ctl_text(own_list(p), job->is.name), listed_times(job, times)) != 0;
}

static bool has_schedule_of(const struct cron_state *s, const struct cron_job *job)
{
	return strcmp(s->schedule.text, job->schedule.text) == 0 && strcmp(s->zone, job->zone) == 0;
}

static bool has_times_of(const struct cron_state *s, const struct cron_job *job)
{
	return has_schedule_of(s, job) && s->grace_s == (int64_t)(job->is.grace_ms / 1000);
}

/* From when on does the line run? No time falls between a line and the one that it follows. */
static int64_t line_start(const struct planner *p, const struct cron_state *s)
{
	if (cron_is_active(s) || s->from == 0 || p->version.at == 0) {
		return p->view->now;
	}
	return MIN(p->view->now, MAX(s->from, p->version.at));
}

/* Another machine may have read the new schedule earlier, and be without the cluster. `from` is as
 * before the edit, unless cron_settle() has set it to the start of the wait. */
static void note_early_times(const struct planner *p, struct cron_state *s, int64_t from)
{
	const int64_t since = p->version.since;

	s->early_after = from == since ? s->last.time : from;
	s->early_until = since != 0 ? MIN(s->from, since) : s->from;
}

/* This machine has waited with an edit, and another one has brought it to the cluster first. */
static void report_early_times(struct planner *p, const char *name, const struct cron_job *job)
{
	const int64_t read = p->own->unsent;
	struct cron_state s = *planner_record(p, name);

	if (read != 0 && p->view->now - read > CRON_LATE_S && has_schedule_of(&s, job) &&
		cron_miss_early_times(&s, read)) {
		planner_write_record(p, name, &s, "");
	}
}

static void enrol_line(struct planner *p, const char *name, const struct cron_job *job)
{
	const uint32_t line = p->is_named ? cron_times_of(p->own->tab, job) : 0;
	struct cron_state s = *planner_record(p, name);
	const int64_t from = s.from;
	const bool had_schedule = has_schedule_of(&s, job);
	char message[CRON_KEY_BYTES] = "";
	bool is_edited, has_moved = false;

	if (cron_may_reopen(p, name)) {
		cron_reopen(&s, p->view->now);
	}
	if (cron_has_left(&s, cron_hash(p->own->path))) {
		return;
	}
	is_edited = s.line != line || (has_new_times(p, job) && !has_times_of(&s, job) &&
					      !planner_value(p, name, "")->has_edit);
	s.line = line;
	/* Only once, or two machines with different zone data would move the time for ever. */
	if (p->view->is_first && !planner_value(p, name, "")->has_edit) {
		has_moved = cron_follow_zone(&s, p->view->now);
	}
	if (!cron_compare(&s, job, p->own->host, is_edited, line_start(p, &s)) && !has_moved) {
		report_early_times(p, name, job);
		return;
	}
	if (!had_schedule && has_schedule_of(&s, job)) {
		note_early_times(p, &s, from);
	}
	/* The times of a late edit are only reported. The line may be younger than the wait, and
	 * another machine or a lost cluster may have run them under another name. */
	if (p->version.since != 0 && from != 0 && from < p->version.at) {
		cron_miss_earlier(&s, MAX(from, p->version.since));
	}
	if (strcmp(s.differs, p->own->host) == 0) {
		(void)snprintf(message, sizeof message,
			"another machine has '%.150s' in the zone '%.80s', which counts",
			s.schedule.text, s.zone);
	}
	planner_write_record(p, name, &s, message);
	count_as_edit(p, name);
}

/* After a refusal, the lines that the edit has not touched go on. */
static void enrol(struct planner *p)
{
	const cJSON *version = p->is_blocked ? p->version.json : NULL;
	const struct crontab *tab = p->own->tab;

	p->step->is_current = !p->is_named || planner_is_current(p);
	p->step->must_restart =
		!p->step->is_current && (p->version.json == NULL || has_new_edit(p));
	for (size_t i = 0; i < tab->n_jobs && p->step->is_current; i++) {
		const char *job = p->is_named ? p->version.jobs.at[i].name : tab->jobs[i].is.name;

		(void)cJSON_AddNullToObject(p->step->jobs, job);
		if (!p->view->is_idle && cron_item(cron_item(version, "added"), job) == NULL &&
			cron_item(cron_item(version, "predecessors"), job) == NULL &&
			(planner_is_current(p) ||
				cron_item(cron_item(p->version.json, "gone"), job) == NULL)) {
			enrol_line(p, job, &tab->jobs[i]);
		}
	}
}

/* Where different lines share a job, the one that was read last is shown. */
static void show_commands(struct planner *p)
{
	const bool is_new =
		p->view->is_first || planner_value(p, p->key, "")->outcome == CRON_WRITTEN;
	const struct cron_job *job = p->own->tab->jobs;
	char command[COMMAND_BYTES];

	CRON_EACH (name, p->step->jobs) {
		const struct cron_value *record = planner_value(p, name->string, "");

		if ((is_new || record->outcome == CRON_WRITTEN) && cron_is_active(&record->state) &&
			planner_value(p, name->string, CRON_COMMAND_TEXT)->outcome ==
				CRON_UNWRITTEN) {
			(void)snprintf(command, sizeof command, "%s", job->command);
			table_clean(command, strlen(command));
			write_optional(p, name->string, CRON_COMMAND_TEXT, command, true);
		}
		job++;
	}
}

/* --- the plan -------------------------------------------------------------------------- */

static void drop_writes(struct cron_step *step)
{
	while (step->n_writes > 0) {
		free(step->writes[--step->n_writes].text);
	}
}

void cron_plan(
	const struct cron_copy *own, const struct cron_view *view, struct cron_step *ret_step)
{
	static stage_fn *const named[] = {remember_edit, cron_settle, claim_named, enrol,
		remember_zone, show_commands, leave_unnamed, cron_expire, cron_find_warnings, NULL};
	static stage_fn *const unnamed[] = {list_jobs, cron_settle, claim_unnamed, enrol,
		list_times, take_back, show_commands, cron_expire, cron_find_warnings, NULL};
	CLEANUP(planner_fini) struct planner p = {own, view, ret_step};

	*ret_step = (struct cron_step){.reads = cJSON_CreateObject(),
		.jobs = cJSON_CreateObject(),
		.unattended = cJSON_CreateObject()};
	planner_init(&p);
	run_stages(&p, p.is_named ? named : unnamed);
	if (ret_step->reads->child != NULL) {
		drop_writes(ret_step);
	}
}

void cron_step_fini(struct cron_step *step)
{
	drop_writes(step);
	free(step->writes);
	cJSON_Delete(step->reads);
	cJSON_Delete(step->jobs);
	cJSON_Delete(step->unattended);
}
