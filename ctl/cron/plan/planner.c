/*
 * planner.c - looks values up in the view, and collects the reads and writes of a step.
 */
#include "ctl/cron/plan/planner.h"

#include <stdio.h>

#include "ctl/cron/record.h"
#include "include/coordfs/util.h"

static const char *join(const char *name, const char *suffix, char ret_key[CRON_KEY_BYTES])
{
	const size_t len = MIN(strlen(name), CRON_KEY_BYTES - 1);
	const size_t more = MIN(strlen(suffix), CRON_KEY_BYTES - 1 - len);

	memcpy(mempcpy(ret_key, name, len), suffix, more);
	ret_key[len + more] = '\0';
	return ret_key;
}

static bool is_unnamed_job(const cJSON *item)
{
	return cron_name_is_valid(item->string) &&
	       (!cJSON_IsString(item) || cron_name_is_valid(item->valuestring));
}

/* Any user can make a value beside those of the crontabs without a name. So their versions must not
 * lead to the jobs of named ones. */
static bool stays_in_directory(const cJSON *version)
{
	bool stays = true;

	CRON_EACH (part, version) {
		stays &= is_unnamed_job(part);
		CRON_EACH (job, part) {
			stays &= is_unnamed_job(job);
		}
	}
	return stays;
}

void planner_init(struct planner *p)
{
	const cJSON *stored, *list = NULL;

	p->is_named = p->own->tab->prefix[0] != '\0';
	if (p->is_named) {
		stored =
			planner_value(p, join(p->own->tab->prefix, CRON_CURRENT, p->key), "")->json;
	} else {
		stored = planner_value(p, join(p->own->name, CRON_LINES, p->key), "")->json;
		stored = stays_in_directory(stored) ? stored : NULL;
		list = planner_value(p, "@", p->own->name)->json;
	}
	cron_version_init(&p->version, stored, list);
}

void planner_fini(struct planner *p)
{
	cron_version_fini(&p->version);
}

bool planner_has_step(const struct planner *p)
{
	return p->step->reads->child != NULL || p->step->n_writes > 0;
}

bool planner_is_current(const struct planner *p)
{
	return p->version.hash == p->own->version && p->version.jobs.n == p->own->tab->n_jobs;
}

const struct cron_value *planner_value(
	const struct planner *p, const char *name, const char *suffix)
{
	static const struct cron_value unknown;
	char key[CRON_KEY_BYTES];
	const struct cron_value *v = cron_view_find(p->view, join(name, suffix, key));

	if (v != NULL && v->is_known) {
		return v;
	}
	(void)cJSON_AddNullToObject(p->step->reads, key);
	return &unknown;
}

const struct cron_state *planner_record(const struct planner *p, const char *job)
{
	return &planner_value(p, job, "")->state;
}

bool planner_sees(const struct planner *p, const char *name, const char *suffix)
{
	char prefix[CRON_KEY_BYTES], key[CRON_KEY_BYTES];

	(void)snprintf(prefix, sizeof prefix, "%.*s", (int)(cron_short_name(name) - name), name);
	return cron_item(planner_value(p, prefix, CRON_LISTING)->json, join(name, suffix, key)) !=
	       NULL;
}

bool planner_owns(const struct planner *p, const char *job)
{
	const char *prefix = p->own->tab->prefix;

	return cron_short_name(job) == job + strnlen(job, strlen(prefix)) &&
	       strncmp(job, prefix, strlen(prefix)) == 0;
}

const struct cron_state *planner_gone_record(const struct planner *p, const char *job)
{
	static const struct cron_state none;

	return planner_owns(p, job) || planner_sees(p, job, "") ? planner_record(p, job) : &none;
}

struct cron_write *planner_write(
	const struct planner *p, const char *name, const char *suffix, const char *text)
{
	const struct cron_value *v = planner_value(p, name, suffix);
	struct cron_step *step = p->step;
	struct cron_write *w;

	if (v->outcome == CRON_DENIED || v->outcome == CRON_BLOCKED || cron_value_is(v, text)) {
		return NULL;
	}
	GROW(step->writes, step->writes_cap, step->n_writes + 1);
	w = &step->writes[step->n_writes++];
	*w = (struct cron_write){.text = text != NULL ? xstrdup(text) : NULL};
	(void)join(name, suffix, w->name);
	memcpy(step->guard, p->key, sizeof step->guard);
	return w;
}

void planner_write_record(
	struct planner *p, const char *job, const struct cron_state *s, const char *message)
{
	CLEANUP(freep) char *text = cron_record_text(s);
	struct cron_write *w = planner_write(p, job, "", text);

	p->is_blocked |= planner_value(p, job, "")->outcome == CRON_BLOCKED;
	if (w != NULL) {
		w->is_news = true;
		(void)snprintf(w->message, sizeof w->message, "%s", message);
	}
}

/* No other machine reads the version of a copy without a name, so its jobs run without it. */
void planner_write_version(const struct planner *p, cJSON *version)
{
	CLEANUP(freep) char *text = cJSON_PrintUnformatted(version);
	struct cron_write *w;

	NEED_MEMORY(text != NULL);
	w = planner_write(p, p->key, "", text);
	if (w != NULL) {
		w->is_private = true;
		w->is_news = p->is_named;
		w->is_optional = !p->is_named;
	}
	cJSON_Delete(version);
}
