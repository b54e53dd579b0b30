/*
 * warnings.c - what the user must hear about a copy of a crontab, from the input of the planner.
 */
#include <stdio.h>

#include "ctl/cron/plan/copies.h"
#include "ctl/cron/hash.h"
#include "ctl/ctl.h"

#define DROPPED_S                                                                                  \
	3600 /* for so long a lost time or pause is a problem: above the alert's delay             \
	      */

#define WARN(p, kind, ...) (void)snprintf((p)->step->warnings[kind], CRON_DETAIL_BYTES, __VA_ARGS__)

const char *const cron_warning_marks[CRON_WARNINGS] = {
	[CRON_WARN_UNREADABLE] = CRON_MARK_UNREADABLE,
	[CRON_WARN_DIFFERS] = CRON_MARK_DIFFERS,
	[CRON_WARN_SHARED] = CRON_MARK_SHARED,
	[CRON_WARN_OUTDATED] = CRON_MARK_OUTDATED,
	[CRON_WARN_MOVED] = CRON_MARK_MOVED,
	[CRON_WARN_FOREIGN] = CRON_MARK_FOREIGN,
	[CRON_WARN_HELD] = CRON_MARK_HELD,
	[CRON_WARN_RENAMED] = CRON_MARK_RENAMED,
	[CRON_WARN_UNNAMED] = CRON_MARK_UNNAMED,
	[CRON_WARN_REFUSED] = CRON_MARK_REFUSED,
	[CRON_WARN_DROPPED] = CRON_MARK_DROPPED,
};

static void warn_of_shared(const struct planner *p, const cJSON *jobs, const char *host)
{
	for (size_t i = 0; i < p->own->tab->n_jobs; i++) {
		const struct cron_job *job = &p->own->tab->jobs[i];
		const cJSON *other = cron_item(jobs, job->is.name);

		if (other != NULL &&
			cJSON_GetNumberValue(other) != cron_hash_of_line(p->own, job)) {
			WARN(p, CRON_WARN_SHARED,
				"%.400s: line %u is the job %s, and so is a different line on "
				"%.64s",
				p->own->path, job->line, job->is.name, host);
			return;
		}
	}
}

static void warn_of_copies(const struct planner *p)
{
	if (p->is_named && p->step->is_current) {
		return;
	}
	if (p->is_named) {
		const int64_t claimed = p->version.at != 0 ? p->version.at : p->view->now;

		p->step->outdated_since =
			p->view->outdated_since != 0 ? p->view->outdated_since : claimed;
		WARN(p, CRON_WARN_OUTDATED, "no running machine has the current version");
	}
	for (struct cron_other o = {p->own->tab->prefix}; cron_next_other(p, &o);) {
		if (o.post->is_unreadable) { /* it is another user's, whose list has the names */
			warn_of_shared(p, o.list, o.host);
		} else if (o.is_running && !p->is_named && !o.has_same_path) {
			warn_of_shared(p, cron_item(o.post->json, "jobs"), o.host);
		} else if (o.is_running && !p->is_named && o.version != p->own->version) {
			WARN(p, CRON_WARN_DIFFERS, "%.400s differs from the copy on %.64s",
				p->own->path, o.host);
		} else if (o.is_running && p->is_named && o.version == p->version.hash) {
			WARN(p, CRON_WARN_OUTDATED,
				"%.400s differs from the copy on %.64s, which is current",
				p->own->path, o.host);
			memcpy(p->step->current_on, o.host, sizeof o.host);
		}
	}
}

static void warn_of_former_names(const struct planner *p, const struct cron_job *job)
{
	char line[CRON_KEY_BYTES];

	CRON_EACH (prefix, p->own->former) {
		const cJSON *version = planner_value(p, prefix->string, CRON_CURRENT)->json;
		const char *name;

		(void)snprintf(
			line, sizeof line, "%s%s", prefix->string, cron_short_name(job->is.name));
		name = ctl_text(cron_item(version, "names"), line);
		if (name[0] != '\0' && planner_sees(p, name, "")) {
			WARN(p, CRON_WARN_RENAMED, "one of its lines is also the job %s", name);
		}
	}
	if (p->is_named && p->step->warnings[CRON_WARN_UNNAMED][0] == '\0' &&
		cron_unnamed_twin(p, job) != NULL) {
		WARN(p, CRON_WARN_UNNAMED,
			"a crontab without a name has its line too. If that is gone for good: "
			"coordctl "
			"cron forget " CORE_CRON_DIR "/%s",
			cron_short_name(job->is.name));
	}
}

static void warn_of_job(const struct planner *p, const char *job)
{
	const struct cron_value *record = planner_value(p, job, "");
	const struct cron_state *s = &record->state;

	if (cron_has_left(s, cron_hash(p->own->path))) {
		const char *to = s->moved ? cron_successor_of(p, job) : "";

		if (to[0] == '\0' || cron_short_name(to) != to) {
			WARN(p, CRON_WARN_MOVED,
				"a named crontab has its job. If that is gone for good: coordctl "
				"cron "
				"resume " CORE_CRON_DIR "/%s",
				job);
		}
	} else if (record->outcome > CRON_WRITTEN || !cron_is_active(s)) {
		(void)snprintf(p->step->obstacle, CRON_DETAIL_BYTES,
			"the record of the job %s cannot be written", job);
	} else if (s->held) {
		WARN(p, CRON_WARN_HELD, "resume or pause the job %s", job);
	}
}

static void warn_of_gone(const struct planner *p, const struct cron_line *line)
{
	const struct cron_state *s = planner_gone_record(p, line->name);
	const bool has_pause = s->paused && cron_has_traits(line) && line->followed == 0;

	if (cron_is_active(s)) {
		return;
	}
	if (cron_has_news(s) || s->last.result == CRON_RUNNING) {
		(void)cJSON_AddNullToObject(p->step->unattended, line->name);
	}
	if (!s->moved && p->view->now - s->from < DROPPED_S &&
		(has_pause || (s->skipped.first != 0 && s->missed >= s->skipped.first))) {
		WARN(p, CRON_WARN_DROPPED, "the job %s was %s when its line went", line->name,
			has_pause ? "paused" : "due");
	}
}

static void find_obstacle(const struct planner *p)
{
	struct cron_step *step = p->step;

	if (p->own->refusal[0] != '\0') {
		(void)snprintf(step->obstacle, sizeof step->obstacle,
			"its last edit is refused, and the jobs go on as before: %s",
			p->own->refusal);
	} else if (step->must_restart && p->view->is_first) {
		(void)snprintf(
			step->obstacle, sizeof step->obstacle, "the cluster refuses to store it");
	} else if (step->warnings[CRON_WARN_SHARED][0] != '\0') {
		memcpy(step->obstacle, step->warnings[CRON_WARN_SHARED], sizeof step->obstacle);
	} else if (step->outdated_since != 0 && !step->is_orphaned &&
		   p->view->now - step->outdated_since >= CRON_OUTDATED_MINUTES * INT64_C(60)) {
		(void)snprintf(step->obstacle, sizeof step->obstacle,
			"another version has been current for %d minutes, so this machine starts "
			"no jobs. 'coordctl status' names a machine with that version",
			CRON_OUTDATED_MINUTES);
	}
}

void cron_find_warnings(struct planner *p)
{
	const struct cron_job *job = p->own->tab->jobs;

	WARN(p, CRON_WARN_UNREADABLE, "%s", p->own->refusal);
	warn_of_copies(p);
	CRON_EACH (name, p->step->jobs) {
		warn_of_job(p, name->string);
		warn_of_former_names(p, job++);
	}
	for (size_t i = 0; i < p->version.gone.n; i++) {
		warn_of_gone(p, &p->version.gone.at[i]);
	}
	/* An outdated machine starts no job, but it may be the only one that can report a miss. */
	for (size_t i = 0; i < p->version.jobs.n && !p->step->is_current; i++) {
		struct cron_state s = *planner_record(p, p->version.jobs.at[i].name);

		if (p->view->now >= cron_overdue_at(&s) &&
			(cron_note_overdue(&s, p->view->now) || cron_has_news(&s))) {
			(void)cJSON_AddNullToObject(
				p->step->unattended, p->version.jobs.at[i].name);
		}
	}
	find_obstacle(p);
}
