/*
 * follower.c - the loop around the planner (plan.h): it reads, plans and writes, after each
 * announcement and once a minute. If the cluster does not answer, the first process starts another.
 */
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/cron/plan/copies.h"
#include "ctl/cron/hash.h"
#include "ctl/cron/service.h"
#include "ctl/http/cluster_time.h"

#define WAIT_MS 50000u  /* for an announcement, between two reads of the cluster's time */
#define SETTLE_MS 2000u /* the same after a change: a listing can be a second late */
#define WATCH_MS 10000u /* the same while lines of this machine do not run; arbitrary */
#define STEP_MS 1000    /* after a larger step of that time, all jobs are checked again */

struct follower {
	const struct cron_service *service;
	struct client *client; /* owned */
	struct cron_copy copy;
	struct cron_view view;
	char changes[CORE_NAME_MAX];
	bool has_news,
		has_unnamed_news; /* to announce, for this crontab and those without a name */
	bool is_marked[CRON_WARNINGS];
	pid_t reporter; /* if above 0 */
};

/* All callers with a URL are one user. */
static struct cron_copy copy_of(const struct cron_service *v)
{
	return (struct cron_copy){&v->tab, v->path, v->host, v->copy, v->refusal, v->version,
		.user = client_is_url(v->ctl->socket) ? UINT32_MAX : geteuid(),
		.written = v->written};
}

static void post_copy(const struct cron_copy *copy, struct client *c, bool is_running)
{
	CLEANUP(freep) char *text = cron_post_text(copy, is_running);

	cron_post(c, copy->name, CRON_COPY, text);
}

static void post_seen(const struct cron_service *v, struct client *c, bool is_running)
{
	CLEANUP(freep) char *text = cron_seen_text(cron_now(), is_running);

	cron_post_for(c, v->copy, CRON_SEEN, text, CRON_KEEP_S);
}

void cron_sign_off(const struct cron_service *v)
{
	CLEANUP(client_freep) struct client *c = client_new(v->ctl->socket);
	const struct cron_copy copy = copy_of(v);
	CLEANUP(freep) char *post = NULL;
	CLEANUP(answer_fini) struct answer status = {0};

	if (cron_peek(c, v->copy, CRON_COPY, &post) == CRON_STORED) {
		post_copy(&copy, c, false);
		(void)cron_announce(c, v->copy); /* otherwise their next round finds the post */
		cron_mark(c, v->copy, CRON_MARK_OUTDATED, "");
	}
	if (v->shared->unsent_ms == 0 && cluster_time_ask(c, &status)) {
		post_seen(v, c, false);
	}
}

/* --- steps ----------------------------------------------------------------------------- */

static void read_value(struct follower *f, const char *name)
{
	const struct cron_value *known = cron_view_find(&f->view, name);
	enum cron_stored stored = CRON_STORED;
	CLEANUP(freep) char *text = NULL;

	if (known != NULL && known->is_known) {
		return;
	}
	if (strcmp(cron_short_name(name), CRON_LISTING) == 0) {
		CLEANUP(freep) char *prefix = xstrdup(name);
		CLEANUP(json_freep) cJSON *names = NULL;

		prefix[strlen(name) - strlen(CRON_LISTING)] = '\0';
		names = cron_names(f->client, prefix, strcmp(prefix, f->copy.tab->prefix) != 0);
		cron_need_answer(names != NULL ? CRON_STORED : CRON_UNANSWERED);
		text = cJSON_PrintUnformatted(names);
	} else {
		stored = cron_peek(f->client, name, NULL, &text);
		cron_need_answer(stored);
	}
	cron_view_set(&f->view, name, stored == CRON_STORED ? text : NULL)->is_unreadable =
		stored == CRON_REFUSED;
}

/* Is the value still as in the view? If not, the view forgets it. */
static bool is_unchanged(const struct follower *f, const char *name)
{
	struct cron_value *v = cron_view_find(&f->view, name);
	CLEANUP(freep) char *text = NULL;
	enum cron_stored stored;

	if (v == NULL || v->outcome == CRON_ASSUMED) {
		return true;
	}
	stored = cron_peek(f->client, name, NULL, &text);
	cron_need_answer(stored);
	v->is_known &= cron_value_is(v, stored == CRON_STORED ? text : NULL);
	return v->is_known;
}

struct replacement {
	const struct cron_value *old;
	const char *text;
	bool is_stale;
};

/* cron_edit.change. The text is there already if the answer to an earlier try was lost. */
static char *replace(void *arg, const char *text)
{
	struct replacement *r = arg;

	r->is_stale = !cron_value_is(r->old, text) && (text == NULL || strcmp(text, r->text) != 0);
	return r->is_stale ? NULL : xstrdup(r->text);
}

static enum cron_outcome send_write(
	struct follower *f, const struct cron_write *w, const struct cron_value *old)
{
	struct replacement r = {old, w->text};
	struct cron_edit edit = {w->name, NULL, replace, &r, w->is_private ? RECORD_PRIVATE : NULL,
		.is_quiet = w->is_optional};
	enum cron_stored stored;

	if (old->outcome == CRON_ASSUMED && w->is_optional) {
		return CRON_ASSUMED;
	}
	if (!is_unchanged(f, w->guard)) {
		return CRON_UNWRITTEN;
	}
	stored = w->text != NULL ? cron_edit(f->client, &edit)
				 : cron_remove_if(f->client, w->name, old->text, &r.is_stale);
	cron_need_answer(stored);
	if (stored <= CRON_MISSING) {
		return r.is_stale ? CRON_UNWRITTEN : CRON_WRITTEN;
	}
	if (w->is_optional) {
		return CRON_ASSUMED;
	}
	return edit.is_foreign ? CRON_DENIED : CRON_BLOCKED;
}

/* false: another write came first. */
static bool write_value(struct follower *f, const struct cron_write *w)
{
	struct cron_value *v = cron_view_find(&f->view, w->name);

	v->outcome = send_write(f, w, v);
	v->has_edit |= w->is_edit && v->outcome == CRON_WRITTEN;
	v->is_known = false;
	if (v->outcome == CRON_ASSUMED) {
		v = cron_view_set(&f->view, w->name, w->text);
	}
	if (v->outcome == CRON_WRITTEN && w->is_news) {
		f->has_news = true;
		f->has_unnamed_news |= cron_short_name(w->name) == w->name;
	}
	if (v->outcome == CRON_WRITTEN && w->message[0] != '\0') {
		cron_say(w->name, "%s", w->message);
	}
	return v->outcome != CRON_UNWRITTEN;
}

/* After a conflict, only the written values are read again. Otherwise, in a large crontab, the
 * record of a frequent job might always have changed before its write. */
static void write_values(struct follower *f, const struct cron_step *step)
{
	bool has_conflict = false;

	if (!f->view.is_idle && is_unchanged(f, step->guard)) {
		for (size_t i = 0; i < step->n_writes; i++) {
			has_conflict |= !write_value(f, &step->writes[i]);
		}
	}
	if (!has_conflict) {
		cron_view_forget(&f->view);
	}
}

static void take_steps(struct follower *f, struct cron_step *ret_last)
{
	for (;; cron_step_fini(ret_last)) {
		f->view.now = cron_now();
		f->view.restored = cron_restored();
		cron_plan(&f->copy, &f->view, ret_last);
		CRON_EACH (name, ret_last->reads) {
			read_value(f, name->string);
		}
		if (ret_last->n_writes > 0) {
			write_values(f, ret_last);
		} else if (ret_last->reads->child == NULL) {
			return;
		}
	}
}

/* --- rounds ---------------------------------------------------------------------------- */

static void report(const struct cron_service *v, const char *obstacle, const cJSON *jobs)
{
	CLEANUP(client_freep) struct client *c = client_new(v->ctl->socket);
	bool is_done = true;

	if (ctl_now_ms() < v->shared->report_ms) {
		return;
	}
	if (obstacle[0] != '\0' && v->shared->notified != cron_hash(obstacle)) {
		is_done = cron_notify_of_obstacle(v, obstacle);
		v->shared->notified = is_done ? cron_hash(obstacle) : 0;
	}
	CRON_EACH (job, jobs) {
		is_done &= cron_notify_of_unattended(v, c, job->string);
	}
	v->shared->report_ms = is_done ? 0 : call_in(CRON_NOTIFY_AGAIN_S * UINT64_C(1000));
}

/* A slow notification must not hold up an edit. The next round makes up for a failure here. */
static void start_reporter(struct follower *f, const struct cron_step *step)
{
	if (step->obstacle[0] == '\0') {
		f->service->shared->notified = 0;
	}
	if (f->reporter > 0 && waitpid(f->reporter, NULL, WNOHANG) == 0) {
		return;
	}
	f->reporter = -1;
	if (step->obstacle[0] != '\0' || step->unattended->child != NULL) {
		f->reporter = fork();
	}
	if (f->reporter == 0) {
		(void)prctl(PR_SET_PDEATHSIG, SIGTERM);
		report(f->service, step->obstacle, step->unattended);
		_exit(CTL_OK);
	}
}

static void schedule_jobs(const struct follower *f, const struct cron_step *step)
{
	const struct cron_job *job = f->copy.tab->jobs;

	CRON_EACH (name, step->jobs) {
		const struct cron_state *s = &cron_view_find(&f->view, name->string)->state;

		if (cron_has_left(s, cron_hash(f->copy.path))) {
			cron_watch(f->service, job++, CRON_RECORDED, CRON_NEVER);
			continue;
		}
		if (cron_is_active(s)) {
			cron_watch(f->service, job, CRON_RECORDED, cron_deadline(s));
		}
		cron_wish(f->service, job, cron_wake(s));
		cron_notify_soon(f->service, job++, s);
	}
	for (size_t i = 0; i < f->copy.tab->n_jobs && !step->is_current; i++) {
		cron_watch(f->service, &f->copy.tab->jobs[i], CRON_RECORDED, CRON_NEVER);
	}
}

static void publish(struct follower *f, const struct cron_step *step)
{
	post_copy(&f->copy, f->client, true);
	if (f->has_news || f->view.is_first) {
		cron_need_answer(cron_announce(f->client, f->copy.name));
	}
	if (f->has_unnamed_news && f->copy.tab->prefix[0] != '\0') {
		cron_need_answer(cron_announce(f->client, cron_short_name(f->copy.name)));
	}
	f->has_news = f->has_unnamed_news = false;
	if (step->current_on[0] != '\0') {
		char name[CRON_KEY_BYTES];

		(void)snprintf(name, sizeof name, "%s%s", f->copy.tab->prefix, step->current_on);
		cron_post(f->client, name, CRON_CURRENT_ON, "\n");
	}
	for (size_t i = 0; i < CRON_WARNINGS; i++) {
		const bool warns = step->warnings[i][0] != '\0';

		if (warns || f->is_marked[i] || f->view.is_first) {
			cron_mark(
				f->client, f->copy.name, cron_warning_marks[i], step->warnings[i]);
		}
		f->is_marked[i] = warns;
	}
}

/* Returns the longest time until the next round. */
static uint64_t run_round(struct follower *f)
{
	CLEANUP(cron_step_fini) struct cron_step step = {0};
	bool is_stuck;

	take_steps(f, &step);
	if (!f->view.is_idle) {
		schedule_jobs(f, &step);
	}
	publish(f, &step);
	if (step.must_restart) {
		report(f->service, step.obstacle, step.unattended);
		ctl_end(CTL_FAILED);
	}
	f->service->shared->unsent_ms = 0;
	f->copy.unsent = 0;
	post_seen(f->service, f->client, true);
	start_reporter(f, &step);
	is_stuck = !step.is_current || step.obstacle[0] != '\0';
	f->view.is_first = false;
	f->view.outdated_since = step.outdated_since;
	f->view.is_idle = !is_stuck && !step.is_orphaned && step.unattended->child == NULL;
	if (!step.is_orphaned) {
		f->view.orphaned_since = 0;
		return is_stuck ? WATCH_MS : WAIT_MS;
	}
	if (f->view.orphaned_since == 0) {
		f->view.orphaned_since = f->view.now;
	}
	return SETTLE_MS;
}

/* --- the loop -------------------------------------------------------------------------- */

/* The post precedes the claim, or a long first round would look like a machine that has gone. */
static void need_name(const struct follower *f)
{
	const struct cron_service *v = f->service;
	char why[CRON_DETAIL_BYTES];

	v->shared->is_name_refused = !cron_may_use_name(v, f->client, why);
	if (v->shared->is_name_refused) {
		cron_mark(f->client, cron_short_name(v->copy), CRON_MARK_FOREIGN, why);
		report(v, why, NULL);
		ctl_fail(CTL_FAILED, "%s", why);
	}
	v->shared->has_used_name = true;
	post_copy(&f->copy, f->client, true);
}

/* A token may allow only some of the jobs without a name, so the others still run. */
static void check_locks(const struct follower *f)
{
	char why[CRON_DETAIL_BYTES];

	f->service->shared->is_name_refused = false;
	if (!cron_may_lock(f->service, f->client, why)) {
		report(f->service, why, NULL);
	}
}

static cJSON *former_prefixes(const struct follower *f)
{
	CLEANUP(json_freep) cJSON *names = cron_all_names(f->client);
	char own[CRON_KEY_BYTES];
	cJSON *prefixes;

	cron_need_answer(names != NULL ? CRON_STORED : CRON_UNANSWERED);
	(void)snprintf(own, sizeof own, "%s" CRON_LAST_VERSION, f->copy.name);
	prefixes = cJSON_CreateObject();
	CRON_EACH (each, names) {
		char *name = each->string;
		const char *rest = cron_short_name(name);

		if (rest != name && strcmp(name, own) != 0 &&
			strcmp(rest, cron_short_name(own)) == 0) {
			name[rest - name] = '\0';
			(void)cJSON_AddNullToObject(prefixes, name);
		}
	}
	return prefixes;
}

/* Wait for a while until the announcements have another version; "": do not wait. */
static void await_version(
	const struct follower *f, uint64_t wait_ms, char version[CRON_VERSION_BYTES])
{
	const bool waits = version[0] != '\0';
	cJSON *body = body_add(cron_body(f->changes, NULL), "not_version", waits ? version : NULL);
	CLEANUP(answer_fini)
	struct answer a = CALL(f->client, "/cache/read", body, .deadline_ms = CALL_NEVER,
		.try_ms = CALL_PATIENCE_MS, .wait_until_ms = waits ? call_in(wait_ms) : 0,
		.persist_until_ms = CALL_NEVER);

	if (a.status != 200 && a.status != 404) {
		CLEANUP(json_freep) cJSON *asked = cron_body(f->changes, NULL);

		report(f->service, answer_message(&a), NULL);
		ctl_fail(CTL_FAILED, "cache/%s: %s", ctl_text(asked, "key"), answer_message(&a));
	}
	cron_note_answer();
	(void)snprintf(version, CRON_VERSION_BYTES, "%s",
		a.status == 200 ? ctl_text(a.json, "version") : "0");
}

/* The cluster's time minus the time since the boot, by which the first process sleeps. */
static int64_t learn_time(const struct follower *f)
{
	for (;;) {
		CLEANUP(answer_fini) struct answer status = {0};

		if (cluster_time_ask(f->client, &status)) {
			return (int64_t)(cluster_time_ms() - ctl_now_ms());
		}
		if (status.status == 401) {
			report(f->service, answer_message(&status), NULL);
			ctl_fail(CTL_FAILED, "%s", answer_message(&status));
		}
		client_pause(f->client, &status);
	}
}

/* The first round may never end, and the jobs are due all the same. */
static void estimate_deadlines(const struct cron_service *v)
{
	for (size_t i = 0; i < v->tab.n_jobs && v->shared->unsent_ms != 0; i++) {
		const struct cron_job *job = &v->tab.jobs[i];
		const struct cron_state s = {.grace_s = (int64_t)(job->is.grace_ms / 1000),
			.next = schedule_next(&job->schedule, job->zone, cron_now())};

		cron_watch(v, job, CRON_ESTIMATED, cron_deadline(&s));
	}
}

void cron_follow(const struct cron_service *v)
{
	struct follower f = {v, .view.is_first = true};
	char version[CRON_VERSION_BYTES] = "", seen[CRON_VERSION_BYTES] = "";
	const uint64_t unsent_ms = v->shared->unsent_ms;
	int64_t offset_ms, now_ms;
	uint64_t restored_ms;

	estimate_deadlines(v);
	if (v->ctl->socket == NULL) {
		free(ctl_find_socket(v->ctl)); /* says why there is none */
		ctl_end(CTL_FAILED);
	}
	f.client = client_new(v->ctl->socket);
	f.copy = copy_of(v);
	offset_ms = learn_time(&f);
	restored_ms = cluster_time_restored_ms();
	f.copy.unsent = unsent_ms != 0 ? ((int64_t)unsent_ms + offset_ms) / 1000 : 0;
	(void)snprintf(f.changes, sizeof f.changes, "%s" CRON_CHANGES, v->tab.prefix);
	if (v->tab.prefix[0] != '\0') {
		need_name(&f);
	}
	f.copy.former = former_prefixes(&f);
	await_version(&f, 0, version);
	if (v->tab.prefix[0] == '\0') {
		check_locks(&f);
	}
	for (;;) {
		uint64_t wait_ms = run_round(&f);

		wait_ms = strcmp(seen, version) != 0 ? SETTLE_MS : wait_ms;
		memcpy(seen, version, sizeof seen);
		await_version(&f, wait_ms, version);
		now_ms = learn_time(&f);
		if (cluster_time_restored_ms() != restored_ms) {
			ctl_end(CTL_OK); /* the next follower repeats the edits since the backup */
		}
		if (strcmp(seen, version) != 0 || llabs(now_ms - offset_ms) > STEP_MS) {
			offset_ms = now_ms;
			f.view.is_idle = false;
		}
		cron_view_reset(&f.view, f.view.is_idle);
	}
}
