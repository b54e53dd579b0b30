/*
 * tables.c - prints the rows of the routes' fields and of the queues' settings for api_tables.py,
 * one JSON object a line. Durations and times are in milliseconds.
 */
#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/queue_settings.h"
#include "api/fields/rules.h"

static void print_row(const char *table, const struct field_rule *r)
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

	printf("{\"table\":\"%s\",\"name\":\"%s\",\"type\":\"%s\",\"min\":%" PRIu64
	       ",\"max\":%" PRIu64 ",\"default\":%" PRIu64 ",\"required\":%d,\"choices\":[",
		table, r->name, r->kind == RULE_NUMBER ? types[r->range.type] : kinds[r->kind],
		r->range.min, r->range.max, r->otherwise, r->required);
	for (size_t i = 0; r->choices != NULL && r->choices[i] != NULL; i++) {
		printf("%s\"%s\"", i > 0 ? "," : "", r->choices[i]);
	}
	puts("]}");
}

int main(void)
{
	for (const struct route_fields *route = route_fields; route->path != NULL; route++) {
		for (const struct field_rule *rule = route->rules; rule->name != NULL; rule++) {
			print_row(route->path, rule);
		}
	}
	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		const struct queue_setting *s = &queue_settings[i];

		print_row("settings", &(struct field_rule){s->name, RULE_NUMBER, s->range,
					      .otherwise = s->otherwise});
	}
	return 0;
}
