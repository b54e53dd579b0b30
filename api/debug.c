/*
 * debug.c - /log/level and /debug. Both answer from memory, so they need no majority.
 */
#include "api/debug.h"

#include <sys/utsname.h>

#include "common/format.h"
#include "core/trace_level.h"
#include "daemon/server/log.h"

static const char *const level_names[] = {[TRACE_ERROR] = "error",
	[TRACE_WARN] = "warn",
	[TRACE_INFO] = "info",
	[TRACE_DEBUG] = "debug"};

static bool find_level(const struct field *name, enum trace_level *ret_level)
{
	for (size_t i = 0; i < ARRAY_SIZE(level_names); i++) {
		if (name->len == strlen(level_names[i]) &&
			memcmp(name->text, level_names[i], name->len) == 0) {
			*ret_level = (enum trace_level)i;
			return true;
		}
	}
	return false;
}

/* The change is logged at any level, because it explains why other lines are missing. */
static void change_level(enum trace_level level)
{
	const enum trace_level before = trace_level_get();

	if (level != before) {
		trace_level_set(level);
		log_event(NULL, TRACE_INFO, "log.level",
			FORMAT(32, "from=%s to=%s", level_names[before], level_names[level]));
	}
}

void api_log_level(struct api *a, struct http_request *r, const struct fields *f)
{
	enum trace_level level = trace_level_get();
	struct json j;

	if (!api_is_operator(a, r)) {
		return;
	}
	if (fields_has(f, "level") && !find_level(fields_get(f, "level"), &level)) {
		(void)api_bad_field(
			r, "level", "'level' is not valid: give error, warn, info or debug");
		return;
	}
	if (level != trace_level_get()) {
		api_report_act(a, r, "level", level_names[level]);
	}
	change_level(level);
	j = api_begin();
	json_string(&j, "level", level_names[level]);
	json_u64(&j, "node", api_health(a).node);
	api_answer(r, &j);
}

void api_debug(struct api *a, struct http_request *r, const struct fields *f)
{
	CLEANUP(freep) char *log = NULL;
	struct utsname system;
	struct json j;

	if (!api_is_operator(a, r)) {
		return;
	}
	log = log_recent();
	(void)uname(&system); /* cannot fail */
	j = api_begin();
	json_string(&j, "kernel",
		FORMAT(sizeof system, "%s %s %s %s", system.sysname, system.release, system.version,
			system.machine));
	json_open(&j, "options", '[');
	for (char *const *word = a->o.argv + 1; *word != NULL; word++) {
		json_string(&j, NULL, *word);
	}
	json_close(&j, ']');
	json_string(&j, "log_level", level_names[trace_level_get()]);
	json_string(&j, "log", log);
	api_answer(r, &j);
}
