/*
 * cron_world.c - does the steps of the planner as ctl/cron/follower.c does, but on a JSON object.
 */
#include "tests/unit/input/cron_world.h"

#include "ctl/cron/hash.h"

#define STEPS_MAX 200

struct world world_new(void)
{
	struct world w = {cJSON_CreateObject(), START};

	for (int m = 0; m < MACHINES; m++) {
		w.machines[m].writes = cJSON_CreateArray();
	}
	return w;
}

struct world world_copy(const struct world *w)
{
	struct world copy = *w;

	copy.values = cJSON_Duplicate(w->values, true);
	for (int m = 0; m < MACHINES; m++) {
		copy.machines[m].writes = cJSON_Duplicate(w->machines[m].writes, true);
	}
	return copy;
}

void world_fini(struct world *w)
{
	cJSON_Delete(w->values);
	for (int m = 0; m < MACHINES; m++) {
		cJSON_Delete(w->machines[m].writes);
	}
}

/* --- values ---------------------------------------------------------------------------- */

void world_put(struct world *w, const char *name, const char *text)
{
	cJSON_DeleteItemFromObjectCaseSensitive(w->values, name);
	if (text != NULL) {
		(void)cJSON_AddStringToObject(w->values, name, text);
	}
}

struct cron_state world_record(const struct world *w, const char *job)
{
	struct cron_state s;

	assert_non_null(job);
	cron_record_parse(&s, ctl_text(w->values, job));
	return s;
}

void world_save(struct world *w, const char *job, const struct cron_state *s)
{
	CLEANUP(freep) char *text = cron_record_text(s);

	world_put(w, job, text);
}

const char *world_job(const struct world *w, int machine, size_t line)
{
	static char job[CRON_KEY_BYTES];
	const struct crontab *tab = w->machines[machine].tab;
	CLEANUP(json_freep) cJSON *version = NULL;
	const char *name;

	if (tab->prefix[0] == '\0') {
		return tab->jobs[line].is.name;
	}
	version = cJSON_Parse(ctl_text(w->values, "shop/" CRON_CURRENT));
	name = cron_version_job(version, cron_version_of(tab), line);
	return name != NULL ? memcpy(job, name, strlen(name) + 1) : NULL;
}

static void read_value(const struct world *w, struct cron_view *view, const char *name)
{
	CLEANUP(json_freep) cJSON *names = NULL;
	CLEANUP(freep) char *text = NULL;

	if (strcmp(cron_short_name(name), CRON_LISTING) != 0) {
		(void)cron_view_set(view, name, cJSON_GetStringValue(cron_item(w->values, name)));
		return;
	}
	names = cJSON_CreateObject();
	CRON_EACH (value, w->values) {
		if ((strchr(value->string, '/') == NULL) == (strchr(name, '/') == NULL)) {
			(void)cJSON_AddNullToObject(names, value->string);
		}
	}
	text = cJSON_PrintUnformatted(names);
	(void)cron_view_set(view, name, text);
}

/* --- machines -------------------------------------------------------------------------- */

/* Each text is parsed once, and kept. */
static const struct crontab *crontab_of(const char *text)
{
	static struct {
		char *text;
		struct crontab tab;
	} known[200];
	size_t i = 0;

	while (known[i].text != NULL && strcmp(known[i].text, text) != 0) {
		assert_true(++i < ARRAY_SIZE(known));
	}
	if (known[i].text == NULL) {
		known[i].text = xstrdup(text);
		assert_true(crontab_parse(&known[i].tab, text, strlen(text)));
	}
	return &known[i].tab;
}

static struct cron_copy copy_of(const struct world *w, int machine, char ret_name[64])
{
	static const char *const hosts[MACHINES] = {"n0", "n1", "n2"};
	const struct machine *m = &w->machines[machine];
	const char *path = m->path != NULL ? m->path : "/crontab";

	(void)snprintf(
		ret_name, 64, "%s%.2s-%08x", m->tab->prefix, hosts[machine], cron_hash(path));
	return (struct cron_copy){m->tab, path, hosts[machine], ret_name, "",
		cron_version_of(m->tab), .written = m->written, .unsent = m->unsent};
}

static void post(struct world *w, int machine, bool is_running)
{
	char name[64], key[CRON_KEY_BYTES];
	const struct cron_copy copy = copy_of(w, machine, name);
	CLEANUP(freep) char *text = cron_post_text(&copy, is_running);

	(void)snprintf(key, sizeof key, "%s" CRON_COPY, name);
	world_put(w, key, text);
}

static void post_seen(struct world *w, int machine, bool is_running)
{
	char name[64], key[CRON_KEY_BYTES];
	CLEANUP(freep) char *text = cron_seen_text(w->now, is_running);

	(void)snprintf(key, sizeof key, "%s" CRON_SEEN, copy_of(w, machine, name).name);
	if (w->machines[machine].unsent == 0) {
		world_put(w, key, text);
	}
}

void world_crash(struct world *w, int machine)
{
	struct machine *m = &w->machines[machine];

	cJSON_Delete(m->writes);
	*m = (struct machine){m->tab, m->path, m->zones, m->written, m->unsent, .is_first = true,
		.writes = cJSON_CreateArray()};
}

static void use_zones(const struct machine *m)
{
	assert_int_equal(m->zones != NULL ? setenv("TZDIR", m->zones, 1) : 0, 0);
}

void world_boot(struct world *w, int machine, const char *crontab, int64_t built)
{
	struct machine *m = &w->machines[machine];

	use_zones(m);
	m->tab = crontab_of(crontab);
	m->written = built;
	m->unsent = w->now;
	world_crash(w, machine);
	post(w, machine, true);
}

void world_load(struct world *w, int machine, const char *crontab)
{
	struct machine *m = &w->machines[machine];
	const int64_t unsent = m->tab != NULL ? m->unsent : 0;

	world_boot(w, machine, crontab, unsent != 0 ? m->written : w->now);
	m->unsent = unsent != 0 ? unsent : w->now;
}

void world_stop(struct world *w, int machine)
{
	post(w, machine, false);
	post_seen(w, machine, false);
	w->machines[machine].tab = NULL;
}

void world_restore(struct world *w, const cJSON *backup)
{
	cJSON_Delete(w->values);
	w->values = cJSON_Duplicate(backup, true);
	w->restored = w->now;
	for (int m = 0; m < MACHINES; m++) {
		world_crash(w, m);
	}
}

/* Read until the planner has writes, or ends the round. */
static bool plan(struct world *w, int machine, struct cron_view *view, struct cron_step *ret_step)
{
	struct machine *m = &w->machines[machine];
	char name[64];
	const struct cron_copy copy = copy_of(w, machine, name);

	use_zones(m);
	view->now = w->now;
	view->restored = w->restored;
	view->orphaned_since = m->orphaned_since;
	view->outdated_since = m->outdated_since;
	view->is_first = m->is_first;
	for (cron_plan(&copy, view, ret_step); ret_step->reads->child != NULL;
		cron_plan(&copy, view, ret_step)) {
		CRON_EACH (read, ret_step->reads) {
			read_value(w, view, read->string);
		}
		cron_step_fini(ret_step);
	}
	if (ret_step->n_writes > 0) {
		return true;
	}
	m->is_first = ret_step->must_restart;
	m->has_claimed = false;
	m->unsent = m->is_first ? m->unsent : 0;
	if (!ret_step->is_orphaned || m->orphaned_since == 0) {
		m->orphaned_since = ret_step->is_orphaned ? w->now : 0;
	}
	m->n_unattended = cJSON_GetArraySize(ret_step->unattended);
	m->outdated_since = ret_step->outdated_since;
	m->has_obstacle = ret_step->obstacle[0] != '\0';
	memcpy(m->current_on, ret_step->current_on, sizeof m->current_on);
	m->warnings = 0;
	for (unsigned i = 0; i < CRON_WARNINGS; i++) {
		m->warnings |= (unsigned)(ret_step->warnings[i][0] != '\0') << i;
	}
	return false;
}

static void queue_write(const struct world *w, cJSON *queue, const struct cron_write *write)
{
	cJSON *json = cJSON_CreateObject();

	(void)cJSON_AddStringToObject(json, "name", write->name);
	(void)cJSON_AddStringToObject(json, "text", write->text != NULL ? write->text : "");
	(void)cJSON_AddBoolToObject(json, "claims", write->is_edit && write->is_private);
	(void)cJSON_AddStringToObject(json, "old", ctl_text(w->values, write->name));
	if (write->guard[0] != '\0') {
		(void)cJSON_AddStringToObject(json, "guard", write->guard);
		(void)cJSON_AddStringToObject(json, "guarded", ctl_text(w->values, write->guard));
	}
	(void)cJSON_AddItemToArray(queue, json);
}

static bool has_text(const struct world *w, const char *name, const char *text)
{
	return strcmp(ctl_text(w->values, name), text) == 0;
}

/* One request reads the guard, and a later one writes. Only the written value has a version in that
 * request. The guard of the whole step is read before all of these, so it counts as part of the
 * plan. */
static void send_next(struct world *w, struct machine *m)
{
	cJSON *write = m->writes->child;
	const char *name = ctl_text(write, "name"), *text = ctl_text(write, "text");

	if (cron_item(write, "guard") != NULL) {
		if (has_text(w, ctl_text(write, "guard"), ctl_text(write, "guarded"))) {
			cJSON_DeleteItemFromObjectCaseSensitive(write, "guard");
			cJSON_DeleteItemFromObjectCaseSensitive(write, "guarded");
			return;
		}
	} else if (has_text(w, name, ctl_text(write, "old"))) {
		world_put(w, name, text[0] != '\0' ? text : NULL);
		m->has_claimed |= ctl_is(write, "claims");
	}
	cJSON_DeleteItemFromArray(m->writes, 0);
}

/* The commands are only shown to users. Leaving them out saves most orders. */
static bool skip_commands(struct cron_view *view, struct cron_step *step)
{
	if (strstr(step->writes[0].name, CRON_COMMAND_TEXT) == NULL ||
		step->writes[0].text == NULL) {
		return false;
	}
	for (size_t i = 0; i < step->n_writes; i++) {
		cron_view_find(view, step->writes[i].name)->outcome = CRON_WRITTEN;
	}
	cron_step_fini(step);
	return true;
}

bool world_step(struct world *w, int machine)
{
	struct machine *m = &w->machines[machine];
	struct cron_view view = {0};
	struct cron_step step;

	if (m->writes->child != NULL) {
		send_next(w, m);
		return true;
	}
	read_value(w, &view, "shop/" CRON_CURRENT);
	view.values->has_edit = m->has_claimed;
	CRON_EACH (value, w->values) { /* each value that the view lacks costs another plan */
		(void)cron_view_set(&view, value->string, value->valuestring);
	}
	while (plan(w, machine, &view, &step) && skip_commands(&view, &step)) {
	}
	for (size_t i = 0; i < step.n_writes; i++) {
		queue_write(w, m->writes, &step.writes[i]);
	}
	cron_step_fini(&step);
	cron_view_reset(&view, false);
	return m->writes->child != NULL;
}

static bool write_at_once(struct world *w, struct cron_view *view, const struct cron_write *write)
{
	struct cron_value *v = cron_view_set(view, write->name, write->text);

	if ((w->longest != 0 && write->text != NULL && strlen(write->text) > w->longest) ||
		(w->refused != NULL && strcmp(write->name, w->refused) == 0)) {
		v->outcome = write->is_optional ? CRON_ASSUMED : CRON_BLOCKED;
		return false;
	}
	v->outcome = CRON_WRITTEN;
	v->has_edit |= write->is_edit;
	world_put(w, write->name, write->text);
	return write->is_news;
}

/* Returns whether it has news for the others. */
static bool run_round(struct world *w, int machine)
{
	bool has_news = w->machines[machine].is_first && w->longest == 0;
	struct cron_view view = {0};
	struct cron_step step;

	for (int n = 0; plan(w, machine, &view, &step); n++) {
		assert_true(n < STEPS_MAX);
		for (size_t i = 0; i < step.n_writes; i++) {
			has_news |= write_at_once(w, &view, &step.writes[i]);
		}
		cron_step_fini(&step);
		cron_view_forget(&view);
	}
	cron_step_fini(&step);
	cron_view_reset(&view, false);
	post_seen(w, machine, true);
	return has_news;
}

void world_settle(struct world *w)
{
	bool has_news = true;

	for (int n = 0; has_news; n++) {
		assert_true(n < STEPS_MAX);
		has_news = false;
		for (int m = 0; m < MACHINES; m++) {
			has_news |= w->machines[m].tab != NULL && run_round(w, m);
		}
	}
}

/* --- runs ------------------------------------------------------------------------------ */

bool world_turn(struct world *w, int machine)
{
	const struct cron_run run = {.token = 1, .began_ms = (uint64_t)w->now * 1000};
	const char *job = world_job(w, machine, 0);
	struct cron_state s = world_record(w, job);
	bool runs;

	use_zones(&w->machines[machine]);
	runs = cron_begin(&s, &run, w->restored, &(struct cron_gap){0});
	if (runs) {
		cron_end(&s, &(struct cron_settings){0}, CRON_DONE, w->now);
	}
	world_save(w, job, &s);
	return runs;
}

void world_begin_run(struct world *w, const char *job)
{
	struct cron_state s = world_record(w, job);
	const struct cron_run run = {.token = MAX(cron_hash(job), s.last.token + 1),
		.began_ms = (uint64_t)w->now * 1000};

	s.requested = true;
	assert_true(cron_begin(&s, &run, 0, &(struct cron_gap){0}));
	world_save(w, job, &s);
}

/* The log is just the name of the result. */
void world_end_run(struct world *w, const char *job, enum cron_result result)
{
	struct cron_state s = world_record(w, job);
	char log[CRON_KEY_BYTES];

	(void)snprintf(log, sizeof log, "%s" CRON_RUNS, job);
	world_put(w, log, cron_result_names[result]);
	cron_end(&s, &(struct cron_settings){0}, result, w->now);
	world_save(w, job, &s);
}

void world_pause(struct world *w, const char *job, bool paused)
{
	struct cron_state s = world_record(w, job);

	assert_true(cron_is_active(&s));
	cron_pause(&s, paused, w->now);
	world_save(w, job, &s);
}
