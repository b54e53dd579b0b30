/*
 * rules.c - checks the fields of a request against the rules of its route, and finds misspelt
 * names.
 */
#include "api/fields/rules.h"

#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "common/spelling.h"

#define WHOLE_MAX ((double)JSON_WHOLE_MAX) /* the parser rounds 2^53 + 1 to 2^53 */

/* NULL: no rule has the name. */
static const struct field_rule *rule_of(const struct field_rule *rules, const char *name)
{
	while (rules->name != NULL && strcmp(rules->name, name) != 0) {
		rules++;
	}
	return rules->name != NULL ? rules : NULL;
}

/* The index of a member, which may be null; `f->n` if it is missing. */
static size_t index_of(const struct fields *f, const char *name)
{
	size_t i = 0;

	while (i < f->n && strcmp(f->field[i].name, name) != 0) {
		i++;
	}
	return i;
}

/* --- misspelt names -------------------------------------------------------------------- */

/* Is it what other job queues, or the mount, call the field? If that were ignored, a job would run
 * too early or twice, or a write would undo another. */
static bool is_synonym(const char *given, const char *meant)
{
	static const char *const pairs[][2] = {{"runat", "at"}, {"performat", "at"},
		{"processat", "at"}, {"executeat", "at"}, {"scheduleat", "at"},
		{"scheduledat", "at"}, {"startafter", "at"}, {"notbefore", "at"}, {"eta", "at"},
		{"runin", "delay"}, {"performin", "delay"}, {"processin", "delay"},
		{"countdown", "delay"}, {"singletonkey", "unique"}, {"deduplicationid", "unique"},
		{"ifversion", "version"}, {"expectedversion", "version"}};
	struct plain_name plain;

	name_make_plain(given, &plain);
	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
		if (strcmp(pairs[i][0], plain.text) == 0 && strcmp(pairs[i][1], meant) == 0) {
			return true;
		}
	}
	return false;
}

const struct field_rule *rules_misspelt(
	const struct field_rule *rules, const struct fields *f, const char **ret_given)
{
	const struct field_rule *meant = NULL;

	for (size_t i = 0; i < f->n; i++) {
		const char *given = f->field[i].name;

		if (rule_of(rules, given) != NULL) {
			continue;
		}
		for (const struct field_rule *rule = rules; rule->name != NULL; rule++) {
			if ((meant == NULL || meant->added_later) &&
				index_of(f, rule->name) == f->n &&
				(name_is_like(given, rule->name) ||
					is_synonym(given, rule->name))) {
				*ret_given = given;
				meant = rule;
			}
		}
	}
	return meant;
}

bool rules_misplaced(const char *path, const struct field_rule *rules, const struct field *member)
{
	return member->kind != FIELD_NULL && rule_of(rules, member->name) == NULL &&
	       route_fields_of_sibling(path, member->name);
}

/* --- values ---------------------------------------------------------------------------- */

/* The text of a field, or that of a JSON number in `room`. "": the field is something else, or a
 * number that may have lost digits. */
static const char *text_of(const struct field *f, char room[32])
{
	if (f->kind != FIELD_NUMBER || !(f->number >= -WHOLE_MAX && f->number <= WHOLE_MAX)) {
		return f->kind == FIELD_TEXT ? f->text : "";
	}
	if (f->number == (double)(int64_t)f->number) {
		(void)snprintf(room, 32, "%" PRId64, (int64_t)f->number);
	} else { /* a tiny duration must not become 0 */
		(void)snprintf(room, 32, "%.9f", f->number > 0 ? MAX(f->number, 1e-9) : f->number);
	}
	return room;
}

bool field_quantity(const struct field *f, const struct quantity *q, uint64_t now_unix_ms,
	uint64_t *ret_value, struct quantity_error *ret_error)
{
	char room[32];

	return quantity_parse_time(
		q, text_of(f, room), &(struct time_context){now_unix_ms}, ret_value, ret_error);
}

/* The value is in two's complement. */
static bool read_signed(struct field *f)
{
	char room[32];
	const char *text = text_of(f, room);
	const bool negative = text[0] == '-';
	const struct quantity range = RANGE_COUNT((uint64_t)INT64_MAX + negative);
	const bool good = quantity_parse(&range, text + negative, &f->value, NULL);

	f->value = negative ? -f->value : f->value;
	return good;
}

static bool read_choice(const struct field_rule *rule, struct field *f, struct quantity_error *e)
{
	size_t len = 0;

	for (size_t i = 0; rule->choices[i] != NULL; i++) {
		if (f->kind == FIELD_TEXT && strcmp(f->text, rule->choices[i]) == 0) {
			f->value = i;
			return true;
		}
		len += (size_t)snprintf(e->text + len, sizeof e->text - len, "%s%s",
			i == 0 ? "is not valid: give " : " or ", rule->choices[i]);
	}
	return false;
}

static bool read_length(const struct field_rule *rule, struct field *f, struct quantity_error *e)
{
	const struct quantity *q = &rule->range;
	const bool is_list = rule->kind == RULE_LIST;

	if (f->kind != (is_list ? FIELD_LIST : FIELD_TEXT)) {
		(void)snprintf(e->text, sizeof e->text, "is not a %s", is_list ? "list" : "string");
		return false;
	}
	if (f->len < q->min) {
		(void)snprintf(
			e->text, sizeof e->text, "is %s", f->len == 0 ? "empty" : "too short");
		return false;
	}
	if (f->len > q->max) {
		(void)snprintf(e->text, sizeof e->text, "is too long: the limit is %" PRIu64 " %s",
			q->max, is_list ? "elements" : "bytes");
		return false;
	}
	return true;
}

static bool read_field(const struct field_rule *rule, struct field *f, uint64_t now_unix_ms,
	struct quantity_error *e)
{
	if ((rule->kind == RULE_SIGNED && (f->number > WHOLE_MAX || f->number < -WHOLE_MAX)) ||
		(rule->kind == RULE_NUMBER && rule->range.max == UINT64_MAX &&
			f->number > WHOLE_MAX)) {
		*e = (struct quantity_error){"is a number of 2^53 or more: send it as a string"};
		return false;
	}
	switch (rule->kind) {
	case RULE_NUMBER:
		if (rule->range.type == QUANTITY_FLAG) {
			*e = (struct quantity_error){
				"is not valid: give true or false, without quotes"};
			f->value = f->kind == FIELD_TRUE;
			return f->kind == FIELD_TRUE || f->kind == FIELD_FALSE;
		}
		return field_quantity(f, &rule->range, now_unix_ms, &f->value, e);
	case RULE_SIGNED:
		*e = (struct quantity_error){"is not valid: give a whole number, such as 1 or -1"};
		return read_signed(f);
	case RULE_TEXT:
	case RULE_LIST:
		return read_length(rule, f, e);
	case RULE_CHOICE:
		return read_choice(rule, f, e);
	}
	UNREACHABLE();
}

static const char *refuse(struct fields *f, const char *field, const char *message)
{
	f->wrong_field = field;
	return message;
}

/* A route with both fields takes one of them, and only a lease of the cluster has a long ttl. */
static const char *check_holder(struct fields *f)
{
	static const struct quantity of_client = RANGE_LEASE;

	if (fields_has(f, "lease_id") && fields_has(f, "client_id")) {
		return refuse(f, "client_id", "'client_id' does not go with 'lease_id'");
	}
	if (rule_of(f->rules, "lease_id") == NULL || fields_has(f, "lease_id")) {
		return NULL;
	}
	if (rule_of(f->rules, "client_id") != NULL && !fields_has(f, "client_id")) {
		return refuse(f, "client_id",
			"'client_id' is missing: give it, or 'lease_id' for a lease that any node "
			"serves");
	}
	if (fields_has(f, "ttl") && fields_value(f, "ttl") > of_client.max) {
		return refuse(f, "ttl", "'ttl' is too long: the limit is a day without 'lease_id'");
	}
	return NULL;
}

static bool is_unused_list(
	const struct field_rule *rule, const struct fields *f, const struct field *given)
{
	return rule->replaces != NULL && given->kind == FIELD_LIST && given->len == 0 &&
	       fields_get(f, rule->replaces) != NULL;
}

const char *rules_check(const struct field_rule *rules, struct fields *f, uint64_t now_unix_ms)
{
	f->rules = rules;
	for (const struct field_rule *rule = rules; rule->name != NULL; rule++) {
		const size_t i = index_of(f, rule->name);
		struct quantity_error e = {"is missing"};

		if (i < f->n && is_unused_list(rule, f, &f->field[i])) {
			f->field[i].kind = FIELD_NULL;
		}
		if (i < f->n && rule->takes_scalars) {
			fields_make_text(f, &f->field[i]);
		}
		if (i < f->n && f->field[i].kind != FIELD_NULL
				? !read_field(rule, &f->field[i], now_unix_ms, &e)
				: rule->required) {
			(void)snprintf(f->error, sizeof f->error, "'%s' %s (%s)", rule->name,
				e.text, rule->help);
			return refuse(f, rule->name, f->error);
		}
	}
	return check_holder(f);
}

const char *rules_unknown(const struct fields *f)
{
	for (size_t i = 0; i < f->n; i++) {
		if (rule_of(f->rules, f->field[i].name) == NULL) {
			return f->field[i].name;
		}
	}
	return NULL;
}

bool fields_has(const struct fields *f, const char *name)
{
	return rule_of(f->rules, name) != NULL && fields_get(f, name) != NULL;
}

uint64_t fields_value(const struct fields *f, const char *name)
{
	const struct field_rule *rule = rule_of(f->rules, name);
	const struct field *field = fields_get(f, name);

	ASSERT(rule != NULL);
	return field != NULL ? field->value : rule->otherwise;
}

uint64_t fields_ttl_ms(const struct fields *f)
{
	return fields_has(f, "ttl") ? fields_value(f, "ttl") : API_TTL_DEFAULT_MS;
}
