/*
 * route_fields.c - the fields of common/routes.def, as rules for the check of a request.
 */
#include "include/coordfs/cache.h"
#include "include/coordfs/history/history.h"
#include "include/coordfs/queue.h"
#include "include/coordfs/rights.h"
#include "api/fields/rules.h"

/* clang-format off */
#define LATER .added_later = true
#define NUMBER(...) RULE_NUMBER, __VA_ARGS__, NULL
#define FLAG RULE_NUMBER, RANGE_FLAG, NULL
#define SIGNED RULE_SIGNED, {0}, NULL
#define TEXT(min, max) RULE_TEXT, {QUANTITY_COUNT, min, max}, NULL
#define ANY_TEXT TEXT(0, UINT64_MAX)
#define LIST(min, max) RULE_LIST, {QUANTITY_COUNT, min, max}, NULL
#define CHOICE(...) RULE_CHOICE, {0}, (const char *const[]){__VA_ARGS__, NULL}

#define ROUTE(method, path, handler, role, class, members, ...) \
	{path, (const struct field_rule[]){__VA_ARGS__ __VA_OPT__(,) {0}}},

const struct route_fields route_fields[] = {
#include "common/routes.def"
	{0},
};
/* clang-format on */

const struct field_rule *route_fields_of(const char *path)
{
	const struct route_fields *route = route_fields;

	while (route->path != NULL && strcmp(route->path, path) != 0) {
		route++;
	}
	return route->path != NULL && route->rules->name != NULL ? route->rules : NULL;
}

/* The first part of a path. The past of values belongs to the values. */
static struct core_name family_of(const char *path)
{
	if (strncmp(path, "/history/", strlen("/history/")) == 0) {
		path = "/cache/";
	}
	return (struct core_name){path, 1 + strcspn(path + 1, "/")};
}

bool route_fields_of_sibling(const char *path, const char *name)
{
	const struct core_name family = family_of(path);

	for (const struct route_fields *route = route_fields; route->path != NULL; route++) {
		const struct core_name other = family_of(route->path);

		if (other.len != family.len || memcmp(other.bytes, family.bytes, family.len) != 0) {
			continue;
		}
		for (const struct field_rule *rule = route->rules; rule->name != NULL; rule++) {
			if (strcmp(rule->name, name) == 0) {
				return true;
			}
		}
	}
	return false;
}

bool route_fields_have_list(const char *name)
{
	for (const struct route_fields *route = route_fields; route->path != NULL; route++) {
		for (const struct field_rule *rule = route->rules; rule->name != NULL; rule++) {
			if (rule->kind == RULE_LIST && strcmp(rule->name, name) == 0) {
				return true;
			}
		}
	}
	return false;
}
