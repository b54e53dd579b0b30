/*
 * view.c - a table of the values that were read, each parsed once.
 */
#include "ctl/cron/plan/view.h"

#include <stdio.h>

#include "ctl/cron/record.h"
#include "include/coordfs/util.h"

struct cron_value *cron_view_find(const struct cron_view *view, const char *name)
{
	return TABLE_FIND_BYTES(hh, view->values, name, strlen(name));
}

static bool is_record(const struct cron_value *v)
{
	return strchr(v->name, '@') == NULL;
}

static void clear(struct cron_value *v)
{
	free(TAKE(v->text));
	cJSON_Delete(TAKE(v->json));
	v->is_known = v->is_unreadable = false;
}

struct cron_value *cron_view_set(struct cron_view *view, const char *name, const char *text)
{
	struct cron_value *v = cron_view_find(view, name);

	if (v == NULL) {
		v = xcalloc(1, sizeof *v);
		(void)snprintf(v->name, sizeof v->name, "%s", name);
		HASH_ADD_KEYPTR(hh, view->values, v->name, strlen(v->name), v);
	}
	clear(v);
	v->is_known = true;
	v->text = text != NULL ? xstrdup(text) : NULL;
	if (is_record(v)) {
		cron_record_parse(&v->state, text != NULL ? text : "");
	} else {
		v->json = cJSON_Parse(text);
	}
	return v;
}

void cron_view_forget(struct cron_view *view)
{
	view->is_idle = false;
	for (struct cron_value *v = view->values; v != NULL; v = v->hh.next) {
		if (v->outcome != CRON_ASSUMED) {
			clear(v);
		}
	}
}

void cron_view_reset(struct cron_view *view, bool is_idle)
{
	view->is_idle = is_idle;
	for (struct cron_value *v = view->values; v != NULL; v = v->hh.next) {
		v->outcome = CRON_UNWRITTEN;
		v->has_edit = false;
		if (!is_idle || !is_record(v)) {
			clear(v);
		}
	}
	if (!is_idle) {
		TABLE_FREE(view->values);
	}
}

bool cron_value_is(const struct cron_value *v, const char *text)
{
	return text == NULL || v->text == NULL ? text == v->text : strcmp(text, v->text) == 0;
}
