/*
 * settle.c - brings the records of jobs in line with a stored version.
 *
 * A renamed job moves in three writes, and waits for no lock:
 *
 *   1. The old record is closed and names its successor, so it begins no further run.
 *   2. Its log is copied.
 *   3. The new record gets its state, with a higher count of moves.
 *
 * A run that is under way ends in the old record. The new one awaits that run, and then takes its
 * result. Meanwhile it has the times and the pause, and may be edited or renamed again.
 */
#include <stdio.h>

#include "ctl/cron/plan/copies.h"
#include "ctl/cron/hash.h"
#include "ctl/ctl.h"

#define RENAMES_MAX 1000 /* that are followed: damaged records may form a cycle */
#define GONE_MAX 2000    /* so that the version fits into one request */

static const cJSON *part(const struct planner *p, const char *name)
{
	return cron_item(p->version.json, name);
}

/* --- renames --------------------------------------------------------------------------- */

static bool has_state(const struct cron_state *s)
{
	return cron_is_active(s) && !cron_lacks_state(s);
}

/* Does this crontab follow the record to its successor? */
static bool is_forwarded(const struct planner *p, const struct cron_state *s)
{
	return s->moved && s->successor[0] != '\0' &&
	       (planner_owns(p, s->successor) || cron_short_name(s->successor) == s->successor);
}

/* The record that has the state of the job now. `ret_decider` may be changed to a record on the way
 * that has a later pause or resume. */
static const char *holder_of(
	const struct planner *p, const char *job, const struct cron_state **ret_decider)
{
	const char *const first = job;

	for (int i = 0; i < RENAMES_MAX; i++) {
		const struct cron_state *s = planner_record(p, job);

		if (is_forwarded(p, s)) {
			const struct cron_state *next = planner_record(p, s->successor);

			if (next->moves <= s->moves && !has_state(next)) {
				break;
			}
			job = s->successor;
		} else if (cron_lacks_state(s)) {
			if (*ret_decider == NULL || s->decided > (*ret_decider)->decided) {
				*ret_decider = s;
			}
			job = s->predecessor;
		} else {
			break;
		}
		if (strcmp(job, first) == 0) {
			break;
		}
	}
	return job;
}

const char *cron_holder_of(const struct planner *p, const char *job)
{
	const struct cron_state *decider = NULL;

	return holder_of(p, job, &decider);
}

const char *cron_successor_of(const struct planner *p, const char *job)
{
	const char *holder = cron_holder_of(p, job);
	const struct cron_state *s = planner_record(p, holder);

	return s->moved ? s->successor : holder;
}

bool cron_may_reopen(const struct planner *p, const char *job)
{
	const struct cron_state *s = planner_record(p, job), *last;
	const char *holder;

	if (p->is_named || !is_forwarded(p, s)) {
		return p->is_named && s->moved;
	}
	holder = cron_holder_of(p, job);
	last = planner_record(p, holder);
	if (s->left_by != cron_hash(p->own->path)) {
		return true; /* a different crontab has renamed it */
	}
	return !last->moved &&
	       (cron_version_has(&p->version, holder) ||
		       (!cron_is_active(last) && !cron_is_listed(p, holder, false)));
}

/* Returns whether nothing is left to copy. */
static bool copy_log(const struct planner *p, const char *from, const char *to)
{
	static const char *const suffixes[] = {CRON_OUTPUT, CRON_RUNS};
	bool is_done = true;

	for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
		const char *log = planner_value(p, from, suffixes[i])->text;
		struct cron_write *w = log != NULL ? planner_write(p, to, suffixes[i], log) : NULL;

		if (w != NULL) {
			w->is_private = i == 0;
			(void)snprintf(w->guard, sizeof w->guard, "%s", to);
			is_done = false;
		}
	}
	return is_done;
}

/* A notification that fails again marks the job under its new name. */
static void remove_mark(const struct planner *p, const char *job)
{
	struct cron_write *w = planner_write(p, job, CRON_MARK_UNSENT, NULL);

	if (w != NULL) {
		w->is_optional = true; /* it ends by itself after CRON_POST_TTL_S */
	}
}

static void deliver(
	struct planner *p, const char *from, const char *to, const struct cron_state *decider)
{
	struct cron_state closed = *planner_record(p, from);
	struct cron_state s = *planner_record(p, to);
	char message[CRON_KEY_BYTES];

	/* A job that gets its name back during a run has the later log there. */
	if (strcmp(closed.predecessor, to) == 0 || copy_log(p, from, to)) {
		remove_mark(p, from);
		cron_inherit(&s, to, &closed, from);
		if (decider != NULL) {
			cron_take_decision(&s, decider);
		}
		(void)snprintf(message, sizeof message, "takes over the job %.240s", from);
		planner_write_record(p, to, &s, message);
	}
}

/* A job that a different line shares is closed only for the copies of this crontab. */
static void close_record(struct planner *p, const char *job, const char *successor)
{
	struct cron_state s = *planner_record(p, job);

	if (planner_owns(p, job) || s.left_by != 0 || !cron_was_shared(p, job)) {
		cron_close(&s, successor, planner_record(p, successor));
	}
	if (cron_short_name(job) == job) {
		s.left_by = cron_hash(p->own->path);
	}
	planner_write_record(p, job, &s, "");
}

/* Has the job had this record after that one, and been renamed again? */
static bool has_passed(
	const struct planner *p, const struct cron_state *s, const struct cron_state *former)
{
	return s->moved && is_forwarded(p, former) && s->moves > former->moves;
}

/* Another copy has got a name, and the job with it. An edit of this copy does not bring it back. */
static void leave_to_named(struct planner *p, const char *job, const struct cron_state *closed)
{
	struct cron_state s = *closed;

	s.last = (struct cron_run){0};
	if (!planner_record(p, job)->moved) {
		planner_write_record(p, job, &s, "");
	}
}

static void move_to(struct planner *p, const char *job)
{
	const struct cron_state *own = planner_record(p, job), *decider = NULL;
	const bool is_waiting = cron_lacks_state(own) && !own->moved;
	const char *from = is_waiting ? job : ctl_text(part(p, "predecessors"), job);
	const struct cron_value *old;

	if (has_state(own) || from[0] == '\0' || has_passed(p, own, planner_record(p, from))) {
		return;
	}
	from = holder_of(p, from, &decider);
	old = planner_value(p, from, "");
	if (is_forwarded(p, &old->state)) {
		deliver(p, from, old->state.successor, decider);
	} else if (old->state.from == 0 || old->outcome == CRON_DENIED ||
		   cron_lacks_state(&old->state) || cron_version_has(&p->version, from)) {
		if (is_waiting) {
			struct cron_state s = *own;

			s.predecessor[0] = '\0';
			s.paused |= s.was_paused;
			planner_write_record(p, job, &s, "");
		}
	} else if (!p->is_named && old->state.successor[0] != '\0' &&
		   old->state.left_by == cron_hash(p->own->path)) {
		leave_to_named(p, job, &old->state);
	} else if (cron_has_left(&old->state, cron_hash(p->own->path))) {
		deliver(p, from, job, decider);
	} else {
		close_record(p, from, job);
	}
}

static void move_renamed(struct planner *p)
{
	for (size_t i = 0; i < p->version.jobs.n; i++) {
		move_to(p, p->version.jobs.at[i].name);
	}
}

/* --- lines that have gone, and new ones ------------------------------------------------ */

/* 0.6.0 does not note which jobs have gone, and a late write may bring one back. */
static void adopt_strays(struct planner *p)
{
	cJSON *version = NULL;

	if (!p->is_named || p->view->is_idle) {
		return;
	}
	CRON_EACH (entry, planner_value(p, p->own->tab->prefix, CRON_LISTING)->json) {
		const char *job = entry->string;

		if (cron_name_is_valid(cron_short_name(job)) &&
			!cron_version_has(&p->version, job) &&
			cron_item(part(p, "gone"), job) == NULL &&
			planner_record(p, job)->from != 0) {
			version =
				version != NULL ? version : cJSON_Duplicate(p->version.json, true);
			cron_version_add_gone(version,
				&(struct cron_line){job, .gone_at = p->view->now, .left = 1});
		}
	}
	if (version != NULL) {
		planner_write_version(p, version);
	}
}

static bool is_elsewhere(const struct planner *p, const char *job)
{
	return cron_short_name(job) == job && cron_is_listed(p, job, false);
}

static void retire_gone(struct planner *p)
{
	for (size_t i = 0; i < p->version.gone.n; i++) {
		const struct cron_line *line = &p->version.gone.at[i];
		struct cron_state s = *planner_gone_record(p, line->name);

		if (!cron_is_active(&s)) {
			continue;
		}
		if (!is_elsewhere(p, line->name)) {
			cron_retire(&s, p->view->now);
			if (s.paused && cron_has_traits(line) && line->followed == 0) {
				s.notices |= CRON_NOTICE_PAUSE_LEFT;
			}
			planner_write_record(
				p, line->name, &s, "has no line any more, and is kept for a week");
		} else if (part(p, "added") != NULL && line->left == p->version.serial &&
			   planner_value(p, line->name, "")->outcome == CRON_UNWRITTEN &&
			   cron_drop(&s)) {
			planner_write_record(p, line->name, &s, "");
		}
	}
}

/* Let the job wait for the run of `job`, or for the run that `job` waits for. */
static void await_job(
	const struct planner *p, const char *job, struct cron_state *s, bool also_active)
{
	const struct cron_state *other = planner_gone_record(p, job);

	if (other->awaited_token != 0) {
		job = other->awaited;
		other = planner_gone_record(p, job);
	}
	if (other->last.result == CRON_RUNNING && (also_active || !cron_is_active(other))) {
		cron_await(s, job, other->last.token);
	}
}

/* Let the job wait for a run of a similar line that has gone. */
static void await_similar(const struct planner *p, const struct cron_line *line,
	struct cron_state *s, bool also_active)
{
	for (size_t i = 0; i < p->version.gone.n && s->awaited_token == 0; i++) {
		const struct cron_line *old = &p->version.gone.at[i];

		if (old != line && cron_has_traits(old) && cron_are_similar(old, line)) {
			await_job(p, old->name, s, also_active);
		}
	}
}

/* A pause passes on once. Otherwise each deploy of a week would pause the lines again. */
static bool follow_similar(
	const struct planner *p, const struct cron_line *line, bool is_new, struct cron_state *s)
{
	bool follows = false;

	for (size_t i = 0; i < p->version.gone.n; i++) {
		const struct cron_line *old = &p->version.gone.at[i];

		if (old->followed == p->version.serial && (is_new || old->left == old->followed) &&
			cron_are_similar(old, line)) {
			cron_follow_job(s, planner_gone_record(p, old->name));
			follows = true;
		}
	}
	return follows;
}

/* From when on has a new line its times? */
static int64_t start_of(const struct cron_version *v)
{
	return v->since != 0 ? v->since : v->at;
}

/* The record of a job of the version, which may have been closed by an earlier rename. */
static struct cron_state opened_record(const struct planner *p, const char *job)
{
	struct cron_state s = *planner_record(p, job);
	const int64_t from = start_of(&p->version);

	if (cron_may_reopen(p, job)) {
		cron_reopen(&s, from != 0 ? from : p->view->now);
		/* With the text of before the rename, a late write could close the record again. */
		s.moves += p->is_named;
	}
	return s;
}

static void open_job(struct planner *p, size_t i, bool is_new)
{
	const struct cron_line *line = &p->version.jobs.at[i];
	const char *origin = ctl_text(part(p, "origins"), line->name);
	struct cron_state s = opened_record(p, line->name);
	const struct cron_state *twin = NULL;
	bool follows;

	/* A machine of 0.6.0 makes the record without waiting for this stage. */
	if (s.moved || (cron_is_active(&s) && (!p->is_named || s.last.result != CRON_NO_RUN))) {
		return;
	}
	follows = follow_similar(p, line, is_new, &s);
	if (p->is_named && is_new && planner_is_current(p)) {
		twin = cron_unnamed_twin(p, &p->own->tab->jobs[i]);
	}
	if (twin != NULL) {
		cron_follow_job(&s, twin);
	}
	if (origin[0] != '\0') {
		await_job(p, origin, &s, true);
	}
	await_similar(p, line, &s, true);
	/* A report alone is no reason to hold up the other jobs. */
	if (follows || twin != NULL || s.awaited_token != 0 ||
		(p->version.since != 0 &&
			planner_value(p, line->name, "")->outcome != CRON_BLOCKED)) {
		s.from = MAX(s.from, start_of(&p->version));
		planner_write_record(p, line->name, &s, "");
	}
}

static void open_added(struct planner *p)
{
	for (size_t i = 0; i < p->version.jobs.n; i++) {
		const cJSON *added = cron_item(part(p, "added"), p->version.jobs.at[i].name);

		if (added != NULL) {
			open_job(p, i, cJSON_IsTrue(added));
		}
	}
}

/* A name that goes on with another command must not run that in the place of its former one. */
static void report_runs_of_origins(struct planner *p)
{
	for (size_t i = 0; i < p->version.jobs.n; i++) {
		const char *job = p->version.jobs.at[i].name;
		struct cron_state s;

		if (!cron_version_is_origin(p->version.json, job)) {
			continue;
		}
		s = *planner_record(p, job);
		if (s.from != 0 && !s.moved) {
			cron_lose_command(&s, p->view->now);
			planner_write_record(p, job, &s, "");
		}
	}
}

/* A command that was not paused must not stop in silence because its new job is. */
static void pass_commands_on(struct planner *p)
{
	CRON_EACH (origin, part(p, "origins")) {
		const char *job = origin->string, *former = ctl_text(part(p, "origins"), job);
		struct cron_state s = *planner_record(p, job);

		if (s.from != 0 && !s.moved) {
			cron_gain_command(&s, planner_gone_record(p, former));
			planner_write_record(p, job, &s, "");
		}
	}
}

/* This precedes the holds, so that a pause passes no further than its command. */
static void drop_unpaused_origins(struct planner *p)
{
	CLEANUP(json_freep) cJSON *version = NULL;

	CRON_EACH (origin, part(p, "origins")) {
		const char *job = ctl_text(part(p, "origins"), origin->string);

		if (!cron_is_paused_by_user(planner_gone_record(p, job))) {
			version =
				version != NULL ? version : cJSON_Duplicate(p->version.json, true);
			cJSON_DeleteItemFromObjectCaseSensitive(
				cron_item(version, "origins"), origin->string);
		}
	}
	if (version != NULL) {
		planner_write_version(p, TAKE(version));
	}
}

/* A pause holds up a command also under another job's name. */
static void hold_by_origins(struct planner *p)
{
	for (size_t i = 0; i < p->version.jobs.n; i++) {
		const char *job = p->version.jobs.at[i].name;
		struct cron_state s;

		if (cron_item(part(p, "origins"), job) == NULL) {
			continue;
		}
		s = opened_record(p, job);
		if (!s.moved) {
			cron_hold(&s, p->view->now);
			s.from = s.from != 0 ? s.from : p->version.at;
			planner_write_record(p, job, &s, "");
		}
	}
}

/* Which jobs of a rollback are paused is known only after the holds. */
static void note_paused_starts(struct planner *p)
{
	struct cron_name_list start = {"none"}, paused = {""};
	cJSON *version;

	if (part(p, "reverted") == NULL) {
		return;
	}
	CRON_EACH (job, part(p, "added")) {
		cron_list_name(
			planner_record(p, job->string)->paused ? &paused : &start, job->string);
	}
	if (paused.len > 0) {
		version = cJSON_Duplicate(p->version.json, true);
		cron_version_note_starts(version, &start, &paused);
		planner_write_version(p, version);
	}
}

static void note_revert(struct planner *p)
{
	const char *job = ctl_text(p->version.json, "reverted");

	if (job[0] != '\0') {
		struct cron_state s = *planner_record(p, job);

		s.notices |= CRON_NOTICE_REVERTED;
		if (s.from == 0) { /* the job may have gone before it had a record */
			s.from = p->version.at;
		}
		planner_write_record(p, job, &s, "goes on with an earlier version of the crontab");
	}
}

static void finish(struct planner *p)
{
	if (part(p, "added") != NULL || part(p, "predecessors") != NULL ||
		cron_first(part(p, "origins")) != NULL) {
		cJSON *version = cJSON_Duplicate(p->version.json, true);

		cJSON_DeleteItemFromObjectCaseSensitive(version, "predecessors");
		cJSON_DeleteItemFromObjectCaseSensitive(version, "added");
		cJSON_DeleteItemFromObjectCaseSensitive(version, "origins");
		cJSON_DeleteItemFromObjectCaseSensitive(version, "reverted");
		planner_write_version(p, version);
	}
}

/* --- awaited runs ---------------------------------------------------------------------- */

static void end_wait(
	struct planner *p, const struct cron_line *line, const struct cron_settings *is)
{
	const struct cron_state *own = planner_gone_record(p, line->name), *other;
	struct cron_state s;

	if (own->awaited_token == 0 || own->moved) {
		return;
	}
	other = planner_record(p, own->awaited);
	if (other->last.token == own->awaited_token && other->last.result == CRON_RUNNING) {
		return;
	}
	if (own->predecessor[0] == '\0' || !other->moved || copy_log(p, own->awaited, line->name)) {
		s = *own;
		cron_end_wait(&s, line->name, is, other);
		if (own->predecessor[0] == '\0') {
			await_similar(p, line, &s, false);
		}
		planner_write_record(p, line->name, &s, "");
	}
}

static void end_waits(struct planner *p)
{
	static const struct cron_settings no_retries;

	for (size_t i = 0; i < p->version.jobs.n; i++) {
		end_wait(p, &p->version.jobs.at[i],
			planner_is_current(p) ? &p->own->tab->jobs[i].is : &no_retries);
	}
	for (size_t i = 0; i < p->version.gone.n; i++) {
		end_wait(p, &p->version.gone.at[i], &no_retries);
	}
}

/* The waits come first: a job takes the result of its run from a closed record, before another job
 * gets that record. */
void cron_settle(struct planner *p)
{
	static void (*const stages[])(struct planner * p) = {end_waits, move_renamed, adopt_strays,
		retire_gone, open_added, report_runs_of_origins, pass_commands_on,
		drop_unpaused_origins, hold_by_origins, note_paused_starts, note_revert, finish};

	if (p->version.json == NULL) {
		return;
	}
	for (size_t i = 0; i < ARRAY_SIZE(stages) && !planner_has_step(p) && !p->is_blocked; i++) {
		stages[i](p);
	}
}

/* --- the end of a job ------------------------------------------------------------------ */

static void remove_job(const struct planner *p, const char *job)
{
	static const char *const suffixes[] = {CRON_JOB_SUFFIXES};

	for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
		struct cron_write *w = planner_write(p, job, suffixes[i], NULL);

		if (w != NULL) {
			(void)snprintf(w->guard, sizeof w->guard, "%s", job);
		}
	}
}

/* A job that a named crontab has taken over must leave its name to other crontabs. Its record stays
 * if that of a former name leads there. */
static bool is_expired(const struct planner *p, size_t i, const struct cron_state *s)
{
	const struct cron_line *line = &p->version.gone.at[i];

	if (p->view->now - line->gone_at >= CRON_KEEP_S) {
		return cron_is_active(s) || p->view->now - s->from >= CRON_KEEP_S;
	}
	return s->last.result != CRON_RUNNING &&
	       (p->version.gone.n - i > GONE_MAX ||
		       (!p->is_named && s->moved && s->moves == 0 && !is_forwarded(p, s) &&
			       !is_elsewhere(p, line->name)));
}

void cron_expire(struct planner *p)
{
	CLEANUP(json_freep) cJSON *version = NULL;

	for (size_t i = 0; i < p->version.gone.n && !p->is_blocked; i++) {
		const char *job = p->version.gone.at[i].name;
		const struct cron_state *s = planner_gone_record(p, job);

		if (!is_expired(p, i, s)) {
			continue;
		}
		if (planner_owns(p, job) && !is_elsewhere(p, job)) {
			remove_job(p, job);
		}
		version = version != NULL ? version : cJSON_Duplicate(p->version.json, true);
		cJSON_DeleteItemFromObjectCaseSensitive(cron_item(version, "gone"), job);
	}
	if (version != NULL && !planner_has_step(p)) {
		planner_write_version(p, TAKE(version));
	}
}
