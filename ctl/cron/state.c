/*
 * state.c - see state.h.
 */
#include "ctl/cron/state.h"

#include <stdio.h>

#include "include/coordfs/cluster_time.h"
#include "include/coordfs/util.h"

#define FAR_AHEAD_S 3600 /* of a clock that was wrong; those of machines differ by seconds */

static int64_t next_after(const struct cron_state *s, int64_t after)
{
	return schedule_next(&s->schedule, s->zone, after);
}

static bool has_come(const struct cron_state *s, int64_t now)
{
	return !s->paused && s->next != 0 && s->next <= now;
}

/* `from` never goes back, so a machine whose clock is behind repeats no time. */
static void count_from(struct cron_state *s, int64_t now)
{
	s->from = MAX(s->from, now);
	s->next = next_after(s, s->from);
}

/* The last run has failed, and is not repeated. */
static void give_up(struct cron_state *s)
{
	if (s->health != CRON_HAS_FAILED) {
		s->failure_to_notify = s->last.token;
	}
	s->health = CRON_HAS_FAILED;
	s->retry_at = 0;
}

/* --- the schedule ---------------------------------------------------------------------- */

static void widen(struct cron_gap *gap, struct cron_gap by)
{
	gap->first = gap->first != 0 ? MIN(gap->first, by.first) : by.first;
	gap->until = MAX(gap->until, by.until);
}

/* Moves `next` behind `now`. Returns the latest time that is within the grace time, and after the
 * restore; 0: none. */
static int64_t take_time(struct cron_state *s, int64_t now, int64_t restored, struct cron_gap *gap)
{
	const int64_t first = s->next, earliest = MAX(now - s->grace_s, restored + 1);
	int64_t t = first >= earliest ? first : next_after(s, earliest - 1), latest = 0;

	if (first < earliest && s->missed != first) {
		s->missed = first;
		s->health = CRON_WAS_MISSED;
	}
	for (; t != 0 && t <= now; t = next_after(s, t)) {
		latest = t;
	}
	if (latest != first) {
		widen(gap, (struct cron_gap){first, latest != 0 ? latest : now});
	}
	count_from(s, now);
	return latest;
}

/* Until a handover, the times are those of the predecessor. */
static bool owes_run(const struct cron_state *s, int64_t now)
{
	return has_come(s, now) && s->predecessor[0] == '\0' && s->schedule.text[0] != '\0';
}

/* Of the times that have come, leave only the one that gets a run. */
static void skip_to_latest(struct cron_state *s, int64_t now)
{
	const int64_t from = s->from, latest = take_time(s, now, 0, &s->skipped);

	if (latest != 0) {
		s->from = MAX(from, latest - 1);
		s->next = latest;
	}
}

static void take_line(struct cron_state *s, const struct cron_job *job, int64_t now)
{
	s->grace_s = (int64_t)(job->is.grace_ms / 1000);
	if (owes_run(s, now) && !schedule_equals(&s->schedule, &job->schedule)) {
		skip_to_latest(s, now);
	}
	s->schedule = job->schedule;
	memcpy(s->zone, job->zone, sizeof s->zone);
	s->differs[0] = '\0';
	if (!has_come(s, now)) {
		count_from(s, now);
	}
}

/* Zones have several names, so they are compared by the next time. One that has come may be of an
 * earlier line. */
bool cron_compare(struct cron_state *s, const struct cron_job *job, const char *host,
	bool is_edited, int64_t now)
{
	bool agrees = schedule_equals(&s->schedule, &job->schedule);
	const bool was_ahead = s->from > now + FAR_AHEAD_S;

	if (was_ahead) {
		s->from = 0;
		s->retry_at = MIN(s->retry_at, now);
		count_from(s, now);
	}
	if (is_edited || s->schedule.text[0] == '\0') {
		take_line(s, job, now);
		return true;
	}
	if (was_ahead) {
		return true;
	}
	if (agrees && has_come(s, now)) {
		return false;
	}
	agrees = agrees && schedule_next(&job->schedule, job->zone, s->from) == s->next;
	if (strcmp(s->differs, agrees ? host : "") != 0) {
		return false;
	}
	(void)snprintf(s->differs, sizeof s->differs, "%s", agrees ? "" : host);
	return true;
}

/* The schedule may have been that machine's alone. */
bool cron_drop(struct cron_state *s)
{
	if (s->differs[0] == '\0') {
		return false;
	}
	s->schedule.text[0] = s->differs[0] = '\0';
	return true;
}

void cron_pause(struct cron_state *s, bool paused, int64_t now)
{
	const bool resumes = s->paused && !paused;

	if (paused && owes_run(s, now)) {
		(void)cron_note_overdue(s, now); /* the caller writes the state in any case */
		widen(&s->skipped, (struct cron_gap){s->next, now + 1});
		count_from(s, now);
	}
	s->paused = paused;
	s->was_paused = paused && s->moved;
	s->decided = now;
	s->held = false;
	if (!paused) {
		s->moved = false;
		s->left_by = 0;
	}
	if (resumes && s->retry_at != 0) {
		give_up(s);
	}
	if (resumes && has_come(s, now)) {
		count_from(s, now);
	}
}

/* A pause also stops the machines of releases that know no handover. */
bool cron_close(struct cron_state *s, const struct cron_settings *is, int64_t now)
{
	if (s->last.result == CRON_RUNNING) {
		cron_end(s, is, CRON_LOST, now);
	}
	if (!s->moved) {
		s->was_paused = s->paused;
	}
	s->moved = s->paused = true;
	return s->from != 0;
}

/* Without a predecessor, its old times are over: its successor may have run them. */
void cron_open(struct cron_state *s, const char *predecessor, int64_t now)
{
	ASSERT(s->from == 0 || s->moved);
	(void)snprintf(s->predecessor, sizeof s->predecessor, "%s", predecessor);
	s->paused = s->held || (s->was_paused && predecessor[0] == '\0');
	s->moved = s->requested = false;
	s->decided = 0;
	if (s->from == 0 || predecessor[0] == '\0') {
		s->from = MAX(s->from, now);
		s->next = s->retry_at = 0;
	}
}

static bool is_paused_by_user(const struct cron_state *s)
{
	return s->moved ? s->was_paused : s->paused;
}

/* Takes the pause or resume under the other name of the job, if that is the later one. */
static void take_decision(struct cron_state *s, const struct cron_state *other)
{
	if (other->decided > s->decided) {
		cron_pause(s, is_paused_by_user(other), other->decided);
	}
}

/* The predecessor may itself have been waiting to take a job over, or have been taken over. The new
 * line counts from its first time, and a pause or resume from when it was given. */
void cron_inherit(struct cron_state *s, const struct cron_state *closed, const struct cron_job *job,
	int64_t now)
{
	const struct cron_state own = *s;
	const int64_t edited = own.next > closed->from ? MIN(own.next - 1, now) : now;

	if (closed->from == 0 || strcmp(closed->predecessor, job->is.name) == 0) {
		s->predecessor[0] = '\0';
		s->paused = own.paused || own.was_paused;
		return;
	}
	if (closed->predecessor[0] != '\0') {
		memcpy(s->predecessor, closed->predecessor, sizeof s->predecessor);
		if (!own.held) {
			take_decision(s, closed);
		}
		return;
	}
	*s = *closed;
	s->line = own.line;
	s->paused = is_paused_by_user(closed);
	s->requested = own.requested || closed->requested;
	s->requested_at = own.requested ? own.requested_at : closed->requested_at;
	s->moved = s->was_paused = false;
	s->left_by = 0;
	if (s->retry_at != 0 &&
		strcmp(cron_short_name(own.predecessor), cron_short_name(job->is.name)) != 0) {
		give_up(s); /* the new name may stand for another command */
	}
	if (own.decided <= edited) {
		take_decision(s, &own);
	}
	take_line(s, job, edited);
	take_decision(s, &own);
	s->paused |= own.paused;
	s->held |= own.held;
}

/* --- times ----------------------------------------------------------------------------- */

int64_t cron_wake(const struct cron_state *s)
{
	if (s->moved) {
		return CRON_NEVER;
	}
	if (s->last.result == CRON_RUNNING || s->requested || s->predecessor[0] != '\0' ||
		s->skipped.first != 0) {
		return 0;
	}
	if (s->paused) {
		return CRON_NEVER;
	}
	return MIN(
		s->next != 0 ? s->next : CRON_NEVER, s->retry_at != 0 ? s->retry_at : CRON_NEVER);
}

int64_t cron_overdue_at(const struct cron_state *s)
{
	return s->paused || s->next == 0 ? CRON_NEVER : s->next + s->grace_s + 1;
}

bool cron_note_overdue(struct cron_state *s, int64_t now)
{
	if (now < cron_overdue_at(s) || s->missed == s->next) {
		return false;
	}
	s->missed = s->next;
	s->health = CRON_WAS_MISSED;
	return true;
}

/* --- runs ------------------------------------------------------------------------------ */

/* The next time has come before the last run was repeated. If that run was only interrupted, the
 * next one makes up for it, and inherits its losses: a job that never gets to its end must fail. */
static bool pass_on(struct cron_state *s)
{
	if (s->retry_at == 0) {
		return false;
	}
	s->retry_at = 0;
	if (s->failures > 0) {
		give_up(s);
		return false;
	}
	return true;
}

/* A lost run has no duration, so its grace time counts from its start. The cluster before a restore
 * may have finished or repeated the run after its backup. */
static bool may_repeat(const struct cron_state *s, int64_t now, int64_t restored)
{
	const int64_t ended = (int64_t)((s->last.began_ms + s->last.duration_ms) / 1000);

	if (s->last.result == CRON_STOPPED || s->last.result == CRON_LOST) {
		return ended > restored && now <= ended + s->grace_s;
	}
	return s->retry_at > restored;
}

/* The cluster before the restore may have served the request. */
static void miss_request(struct cron_state *s, int64_t restored, struct cron_gap *gap)
{
	s->requested = false;
	s->missed = s->requested_at;
	s->health = CRON_WAS_MISSED;
	widen(gap, (struct cron_gap){s->missed, restored + 1});
}

bool cron_begin(struct cron_state *s, const struct cron_run *run, int64_t restored,
	struct cron_gap *ret_gap)
{
	const int64_t now = (int64_t)(run->began_ms / 1000);
	bool inherits = false;
	int64_t time = 0;

	ASSERT(s->last.result != CRON_RUNNING);
	*ret_gap = s->skipped;
	s->skipped = (struct cron_gap){0};
	if (restored > now + CLOCK_WRONG_MS / 1000) {
		restored = 0; /* its clock was wrong, which must not stop all jobs */
	}
	if (has_come(s, now)) {
		inherits = pass_on(s);
		time = take_time(s, now, restored, ret_gap);
	} else if (s->retry_at != 0 && !may_repeat(s, now, restored)) {
		give_up(s);
	}
	if (s->requested && s->requested_at != 0 && s->requested_at <= restored) {
		miss_request(s, restored, ret_gap);
	}
	if (time == 0 && s->requested) {
		time = now;
	}
	if (time != 0) {
		s->failures = 0;
		s->losses = inherits ? s->losses : 0;
	} else if (cron_wake(s) <= now) {
		time = s->last.time;
	} else {
		return false;
	}
	s->requested = false;
	s->retry_at = 0;
	s->last = *run;
	s->last.time = time;
	s->last.result = CRON_RUNNING;
	return true;
}

/* When is the run repeated? 0: never. */
static int64_t retry_time(struct cron_state *s, const struct cron_settings *is, int64_t now)
{
	if (s->last.result == CRON_STOPPED || s->last.result == CRON_LOST) {
		return ++s->losses < CRON_LOSSES_MAX ? now : 0;
	}
	return ++s->failures <= is->retries ? now + (int64_t)((is->retry_delay_ms + 999) / 1000)
					    : 0;
}

void cron_end(
	struct cron_state *s, const struct cron_settings *is, enum cron_result result, int64_t now)
{
	ASSERT(s->last.result == CRON_RUNNING && result > CRON_RUNNING);
	s->last.result = result;
	if (result == CRON_DONE) {
		s->succeeded = now;
		s->health = now < cron_overdue_at(s) ? CRON_WELL : s->health;
		return;
	}
	s->retry_at = retry_time(s, is, now);
	if (s->retry_at == 0 || s->paused) {
		give_up(s);
	}
}

/* --- notifications --------------------------------------------------------------------- */

/* A missed time and a failure are reported even if a later run has succeeded. Of the two, the one
 * that the job has now comes last. */
bool cron_must_notify(const struct cron_state *s, enum cron_health *ret_reason)
{
	const bool has_miss = s->missed != s->notified_missed;
	const bool has_failure = s->failure_to_notify != 0;

	*ret_reason = s->health;
	if (has_failure && (!has_miss || s->health == CRON_WAS_MISSED)) {
		*ret_reason = CRON_HAS_FAILED;
	} else if (has_miss) {
		*ret_reason = CRON_WAS_MISSED;
	}
	return has_miss || has_failure || s->health != s->notified_health;
}

void cron_notified(struct cron_state *s, const struct cron_state *was)
{
	(void)cron_must_notify(was, &s->notified_health); /* one is pending */
	if (s->notified_health == CRON_WAS_MISSED) {
		s->notified_missed = was->missed;
	}
	if (s->notified_health == CRON_HAS_FAILED &&
		s->failure_to_notify == was->failure_to_notify) {
		s->failure_to_notify = 0;
	}
}
