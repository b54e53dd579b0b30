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

bool cron_is_active(const struct cron_state *s)
{
	return !s->moved && (s->schedule.text[0] != '\0' || s->next != 0);
}

bool cron_has_left(const struct cron_state *s, uint32_t path)
{
	return s->moved || s->left_by == path;
}

bool cron_lacks_state(const struct cron_state *s)
{
	return s->predecessor[0] != '\0' && s->awaited_token == 0;
}

static bool has_come(const struct cron_state *s, int64_t now)
{
	return !s->paused && s->next != 0 && s->next <= now;
}

/* A time that a change of the clocks skips runs at that change, so the offset before it counts. */
static int64_t offset_before(const struct cron_state *s, int64_t time)
{
	int64_t offset_s;

	zone_enter(s->zone);
	offset_s = zone_offset_s(time - 1);
	zone_leave();
	return offset_s;
}

static void set_next(struct cron_state *s, int64_t next)
{
	s->next = next;
	s->has_offset = next != 0 && s->schedule.is_fixed && zone_exists(s->zone);
	s->offset_s = s->has_offset ? offset_before(s, next) : 0;
}

/* The moment that `next` stands for, by the zone data of this machine. */
static int64_t own_next(const struct cron_state *s)
{
	if (!s->has_offset || !zone_exists(s->zone)) {
		return s->next;
	}
	return next_after(s, s->next + s->offset_s - offset_before(s, s->next) - 1);
}

/* `from` never goes back, so a machine whose clock is behind repeats no time. */
static void count_from(struct cron_state *s, int64_t now)
{
	s->from = MAX(s->from, now);
	set_next(s, next_after(s, s->from));
}

/* The last run has failed, and is not repeated. */
static void give_up(struct cron_state *s)
{
	if (s->former_token != 0 && s->former_token != s->last.token) {
		s->former_token = 0;
		s->failure_to_notify = s->last.token;
	} else if (s->health != CRON_HAS_FAILED) {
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
 * restore; 0: none. If other zone data has given `next`, that time does not come a second time. */
static int64_t take_time(struct cron_state *s, int64_t now, int64_t restored, struct cron_gap *gap)
{
	const int64_t first = s->next, earliest = MAX(now - s->grace_s, restored + 1);
	const int64_t own = own_next(s);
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
	s->from = MAX(s->from, now);
	set_next(s, next_after(s, MAX(s->from, own)));
	return latest;
}

static bool owes_run(const struct cron_state *s, int64_t now)
{
	return has_come(s, now) && !cron_lacks_state(s) && s->schedule.text[0] != '\0';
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
	s->notices &= ~(unsigned)CRON_NOTICE_PAUSE_LEFT;
	s->schedule = job->schedule;
	memcpy(s->zone, job->zone, sizeof s->zone);
	s->differs[0] = '\0';
	s->has_offset = false; /* a time that has come is of the former line */
	if (!has_come(s, now)) {
		count_from(s, now);
	}
}

static bool agrees_on_next(const struct cron_state *s, const struct cron_job *job)
{
	if (s->has_offset && strcmp(s->zone, job->zone) == 0) {
		return own_next(s) == s->next;
	}
	return schedule_next(&job->schedule, job->zone, s->from) == s->next;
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
	agrees = agrees && agrees_on_next(s, job);
	if (strcmp(s->differs, agrees ? host : "") != 0) {
		return false;
	}
	(void)snprintf(s->differs, sizeof s->differs, "%s", agrees ? "" : host);
	return true;
}

/* A time that has passed by the new rule runs now, as one that summer time skips. Without an
 * offset, a fixed time stays, since it is unknown on which day the new rule has it. */
bool cron_follow_zone(struct cron_state *s, int64_t now)
{
	const struct cron_state was = *s;
	const int64_t own = own_next(s);

	if (s->schedule.text[0] == '\0' || !zone_exists(s->zone)) {
		return false;
	}
	if (own < s->next && own <= now) {
		s->next = MIN(s->next, now);
		s->offset_s += was.next - s->next;
	} else if (own != s->next) {
		set_next(s, own);
	} else if (s->next > now && (!s->schedule.is_fixed || next_after(s, s->from) == s->next)) {
		set_next(s, next_after(s, MAX(s->from, now)));
	}
	return s->next != was.next || s->has_offset != was.has_offset;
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
	s->notices &= ~(unsigned)CRON_NOTICE_HELD;
	if (!paused) {
		s->moved = false;
		s->left_by = 0;
	}
	if (resumes) {
		s->early_after = s->early_until = 0;
	}
	if (resumes && s->retry_at != 0) {
		give_up(s);
	}
	if (resumes && has_come(s, now)) {
		count_from(s, now);
	} else if (resumes) {
		s->from = MAX(s->from, now); /* a late edit has no times in the pause either */
	}
}

/* --- lines that go, and renames -------------------------------------------------------- */

static void miss_since(struct cron_state *s, int64_t first, int64_t now)
{
	s->missed = first;
	s->health = CRON_WAS_MISSED;
	widen(&s->skipped, (struct cron_gap){first, now + 1});
}

void cron_miss_earlier(struct cron_state *s, int64_t after)
{
	const int64_t first = next_after(s, after);

	if (!s->paused && first != 0 && first <= s->from) {
		miss_since(s, first, s->from);
	}
}

bool cron_miss_early_times(struct cron_state *s, int64_t read)
{
	const int64_t after = MAX(read, s->early_after);
	const int64_t first = after < s->early_until ? next_after(s, after) : 0;

	if (s->paused || first == 0 || first > s->early_until) {
		return false;
	}
	miss_since(s, first, s->early_until);
	s->early_until = after;
	return true;
}

static void report_owed_runs(struct cron_state *s, int64_t now)
{
	if (s->requested) {
		s->requested = false;
		miss_since(s, now, now);
	}
	if (owes_run(s, now)) {
		miss_since(s, s->next, now);
	}
	if (s->retry_at != 0) {
		give_up(s);
	}
}

/* The run under way is of another command than the job's, so its failure is final. The process that
 * records its end may be of an older release, and knows only these counts. */
static void use_up_retries(struct cron_state *s)
{
	s->failures = CRON_RETRIES_MAX;
	s->losses = CRON_LOSSES_MAX;
}

/* A failure of the former command must not hide one of the next. */
static void note_former_run(struct cron_state *s)
{
	if (s->predecessor[0] != '\0') {
		s->former_token = s->awaited_token;
	} else if (s->last.result != CRON_DONE) {
		s->former_token = s->last.token;
	}
}

void cron_lose_command(struct cron_state *s, int64_t now)
{
	report_owed_runs(s, now);
	note_former_run(s);
	if (owes_run(s, now)) {
		count_from(s, now);
	}
	if (s->last.result == CRON_RUNNING || s->predecessor[0] != '\0') {
		use_up_retries(s);
	}
}

void cron_gain_command(struct cron_state *s, const struct cron_state *former)
{
	note_former_run(s);
	if (s->paused && !cron_is_paused_by_user(former)) {
		s->held = true;
		s->notices |= CRON_NOTICE_HELD;
	}
}

void cron_retire(struct cron_state *s, int64_t now)
{
	report_owed_runs(s, now);
	s->notices &= ~(unsigned)CRON_NOTICE_HELD;
	s->schedule = (struct schedule){0};
	s->differs[0] = '\0';
	s->from = MAX(s->from, now);
	set_next(s, 0);
}

bool cron_is_paused_by_user(const struct cron_state *s)
{
	return s->moved ? s->was_paused : s->paused;
}

void cron_follow_job(struct cron_state *s, const struct cron_state *other)
{
	if (!cron_is_active(s) && !cron_is_active(other)) {
		s->from = MAX(s->from, other->from);
	}
	if (cron_is_paused_by_user(other) && !s->paused) {
		s->held = s->paused = true;
		s->notices |= CRON_NOTICE_HELD;
	}
}

void cron_hold(struct cron_state *s, int64_t now)
{
	if (!s->paused) {
		cron_pause(s, true, now);
		s->held = true;
		s->notices |= CRON_NOTICE_HELD;
	}
}

void cron_await(struct cron_state *s, const char *job, uint64_t token)
{
	(void)snprintf(s->awaited, sizeof s->awaited, "%s", job);
	s->awaited_token = token;
	s->predecessor[0] = '\0';
}

/* In a crontab without a name, an edit of a command renames its job. Another command must not
 * repeat the run of the old one. */
static void limit_retry(struct cron_state *s, const char *name, const char *former)
{
	if (s->retry_at != 0 && cron_short_name(name) == name && strcmp(name, former) != 0) {
		give_up(s);
	}
}

/* A run stays in the record in which it has begun, whichever job has that record now. It ends
 * there, and other jobs may await it. */
static void keep_run(struct cron_state *s, const struct cron_run *run)
{
	if (run->result != CRON_RUNNING) {
		return;
	}
	if (s->last.token != run->token) {
		use_up_retries(s);
	}
	s->last = *run;
}

void cron_end_wait(struct cron_state *s, const char *name, const struct cron_settings *is,
	const struct cron_state *other)
{
	const struct cron_run *run = &other->last, own = s->last;

	if (s->predecessor[0] != '\0' && other->moved && run->token == s->awaited_token) {
		s->last = *run;
		s->last.result = CRON_RUNNING;
		if (run->result != CRON_RUNNING) {
			cron_end(s, is, run->result,
				(int64_t)((run->began_ms + run->duration_ms) / 1000));
			limit_retry(s, name, s->predecessor);
		}
	}
	keep_run(s, &own);
	cron_await(s, "", 0);
}

/* A pause also stops the machines of releases that know no rename. */
void cron_close(struct cron_state *s, const char *successor, const struct cron_state *next)
{
	ASSERT(!s->moved);
	(void)snprintf(s->successor, sizeof s->successor, "%s", successor);
	s->moves = MAX(s->moves, next->moves);
	s->was_paused = s->paused;
	s->moved = s->paused = true;
}

/* The old times and failures are the successor's. */
void cron_reopen(struct cron_state *s, int64_t now)
{
	const struct cron_state closed = *s;

	ASSERT(s->moved);
	*s = (struct cron_state){
		.from = MAX(closed.from, now), .moves = closed.moves, .last = closed.last};
	if (s->last.result == CRON_RUNNING) {
		use_up_retries(s);
	}
	cron_follow_job(s, &closed);
}

void cron_take_decision(struct cron_state *s, const struct cron_state *other)
{
	if (other->decided > s->decided && !s->held) {
		cron_pause(s, cron_is_paused_by_user(other), other->decided);
	}
}

void cron_inherit(
	struct cron_state *s, const char *name, const struct cron_state *closed, const char *former)
{
	const struct cron_state own = *s;

	*s = *closed;
	s->paused = cron_is_paused_by_user(closed);
	s->moved = s->was_paused = false;
	s->left_by = 0;
	s->moves++;
	limit_retry(s, name, former);
	if (closed->last.result == CRON_RUNNING) {
		s->last = (struct cron_run){0};
	}
	/* If the job still awaits its run under an earlier name, this run is another job's. */
	if (closed->last.result == CRON_RUNNING && closed->predecessor[0] == '\0') {
		cron_await(s, former, closed->last.token);
		memcpy(s->predecessor, s->awaited, sizeof s->predecessor);
	} else if (strcmp(s->awaited, name) == 0) {
		cron_end_wait(s, name, &(struct cron_settings){0}, &own);
	}
	keep_run(s, &own.last);
	if (own.moved) {
		return;
	}
	s->held |= own.held;
	s->paused |= own.held;
	if (own.requested) {
		s->requested = true;
		s->requested_at = own.requested_at;
	}
}

/* --- times ----------------------------------------------------------------------------- */

int64_t cron_wake(const struct cron_state *s)
{
	if (!cron_is_active(s) || cron_lacks_state(s)) {
		return CRON_NEVER;
	}
	if (s->last.result == CRON_RUNNING || s->requested || s->awaited_token != 0 ||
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

int64_t cron_deadline(const struct cron_state *s)
{
	const bool may_begin = s->last.result != CRON_RUNNING && s->awaited_token == 0;
	int64_t due = s->paused || s->next == 0 || s->next == s->missed ? CRON_NEVER : s->next;

	if (s->missed != s->notified_missed) {
		return s->missed + s->grace_s + 1;
	}
	if (may_begin && s->retry_at != 0 && !s->paused) {
		due = MIN(due, s->retry_at);
	}
	if (may_begin && s->requested && s->requested_at != 0) {
		due = MIN(due, s->requested_at);
	}
	return due != CRON_NEVER ? due + s->grace_s + 1 : CRON_NEVER;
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
	if (s->retry_at == 0 || s->paused || !cron_is_active(s)) {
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

bool cron_has_news(const struct cron_state *s)
{
	enum cron_health reason;

	return !s->moved && (s->notices != 0 || s->unmailed || cron_must_notify(s, &reason));
}

/* A later time is that of a clock that was wrong. */
int64_t cron_notify_at(const struct cron_state *s, int64_t now)
{
	return s->notify_at <= now + CRON_NOTIFY_AGAIN_S * INT64_C(2) ? s->notify_at : 0;
}

void cron_notified(struct cron_state *s, const struct cron_state *was)
{
	s->notify_at = 0;
	if (was->notices != 0) {
		s->notices &= ~was->notices;
		return;
	}
	(void)cron_must_notify(was, &s->notified_health); /* one is pending */
	if (s->notified_health == CRON_WAS_MISSED) {
		s->notified_missed = was->missed;
	}
	if (s->notified_health == CRON_HAS_FAILED &&
		s->failure_to_notify == was->failure_to_notify) {
		s->failure_to_notify = 0;
	}
}
