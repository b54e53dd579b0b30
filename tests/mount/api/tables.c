/*
 * tables.c - prints the routes with their fields, and the settings of queues, as JSON: for
 * api_tables.py and api/pages/describe.py. Durations and times are in milliseconds.
 */
#include <stdio.h>

#include "include/coordfs/queue_settings.h"
#include "api/fields/rules.h"
#include "common/routes.h"

static void add_if_set(struct json *j, const char *key, const char *text)
{
	if (text != NULL) {
		json_string(j, key, text);
	}
}

static void add_field(struct json *j, const struct field_rule *r)
{
	static const char *const kinds[] = {[RULE_SIGNED] = "signed",
		[RULE_TEXT] = "text",
		[RULE_LIST] = "list",
		[RULE_CHOICE] = "choice"};
	static const char *const types[] = {[QUANTITY_COUNT] = "count",
		[QUANTITY_SECONDS] = "seconds",
		[QUANTITY_TIME] = "time",
		[QUANTITY_FLAG] = "flag",
		[QUANTITY_RATE] = "rate"};

	json_open(j, NULL, '{');
	json_string(j, "name", r->name);
	json_string(j, "type", r->kind == RULE_NUMBER ? types[r->range.type] : kinds[r->kind]);
	json_u64(j, "min", r->range.min);
	json_u64(j, "max", r->range.max);
	json_u64(j, "default", r->otherwise);
	json_bool(j, "required", r->required);
	json_bool(j, "takes_scalars", r->takes_scalars);
	add_if_set(j, "help", r->help);
	add_if_set(j, "details", r->details);
	add_if_set(j, "replaces", r->replaces);
	add_if_set(j, "pattern", r->pattern);
	add_if_set(j, "json_type", r->json_type);
	json_open(j, "choices", '[');
	for (size_t i = 0; r->choices != NULL && r->choices[i] != NULL; i++) {
		json_string(j, NULL, r->choices[i]);
	}
	json_close(j, ']');
	json_close(j, '}');
}

static void add_route(struct json *j, const struct route *route)
{
	const struct field_rule *rule = route_fields_of(route->path);

	json_open(j, NULL, '{');
	json_string(j, "method", route->method);
	json_string(j, "path", route->path);
	json_string(j, "role", route->role == ROLE_NONE ? "" : role_name(route->role));
	json_bool(j, "changes", route->class != ROUTE_READ);
	add_if_set(j, "act", route->act);
	json_open(j, "fields", '[');
	while (rule != NULL && rule->name != NULL) {
		add_field(j, rule++);
	}
	json_close(j, ']');
	json_close(j, '}');
}

int main(void)
{
	struct json j = {0};

	json_open(&j, NULL, '{');
	json_open(&j, "routes", '[');
	for (size_t i = 0; i < n_routes; i++) {
		add_route(&j, &routes[i]);
	}
	json_close(&j, ']');
	json_open(&j, "settings", '[');
	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		const struct queue_setting *s = &queue_settings[i];

		add_field(&j, &(struct field_rule){
				      s->name, RULE_NUMBER, s->range, .otherwise = s->otherwise});
	}
	json_close(&j, ']');
	json_close(&j, '}');
	printf("%.*s\n", (int)j.text.len, (const char *)j.text.data);
	wire_buf_fini(&j.text);
	return 0;
}
