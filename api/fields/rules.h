/*
 * rules.h - what the fields of a request may be, and the check of a request against that.
 */
#ifndef COORDFS_API_FIELDS_RULES_H
#define COORDFS_API_FIELDS_RULES_H

#include "include/coordfs/ranges.h"
#include "api/fields/fields.h"

#define API_TTL_DEFAULT_MS 30000u

enum rule_kind {
	RULE_NUMBER, /* a quantity, as a JSON number or a text; a flag as true or false */
	RULE_SIGNED, /* any int64_t */
	RULE_TEXT,   /* the range is that of its bytes */
	RULE_LIST,   /* the range is that of the number of its elements */
	RULE_CHOICE, /* one of `choices`; its value is the index */
};

/* Lists of rules end with {0}. */
struct field_rule {
	const char *name;
	enum rule_kind kind;
	struct quantity range;
	const char *const *choices; /* ends with NULL */
	const char *help;
	uint64_t otherwise; /* the value of a missing field */
	bool required;
	/* The route was released without this field, so programs may send names of their own that
	 * resemble it. */
	bool added_later;
	bool takes_scalars; /* RULE_TEXT: a number or a boolean stands for its JSON text */
	/* RULE_LIST: the field in whose place the list stands, or NULL. Beside that field, an empty
	 * list counts as missing, since generated clients send one. */
	const char *replaces;
	/* Only for openapi.json; each may be NULL. */
	const char *details; /* follows `help` */
	const char *pattern;
	const char *json_type; /* of an id, or of the elements of a list; NULL: integer or string */
};

struct route_fields {
	const char *path;
	const struct field_rule *rules;
};

/* Ends with {0}. */
extern const struct route_fields route_fields[];

/* NULL: the path takes no fields. */
const struct field_rule *route_fields_of(const char *path);
/* Has a route with the same first part a field of this name? /history/ counts as /cache/. */
bool route_fields_of_sibling(const char *path, const char *name);
/* Does any route have a list of this name? */
bool route_fields_have_list(const char *name);

/* Find a member that looks like a missing one of the rules: "tll" or "ttl_ms" for "ttl", "lockId"
 * for "lock_id". Returns the rule that is meant, or NULL; one that was added later only if no other
 * is meant. */
const struct field_rule *rules_misspelt(
	const struct field_rule *rules, const struct fields *f, const char **ret_given);

/* Is this member no field of the route at `path`, but one of a sibling? Its sender then expects an
 * effect that it does not have, unless it is null. */
bool rules_misplaced(const char *path, const struct field_rule *rules, const struct field *member);

/* Check each field that has a rule, and work out its value. Returns NULL, or a sentence in
 * `f->error`. `now_unix_ms`: for points in time; 0: unknown. */
const char *rules_check(const struct field_rule *rules, struct fields *f, uint64_t now_unix_ms);

/* After rules_check(): the name of the first member without a rule, or NULL. */
const char *rules_unknown(const struct fields *f);
/* After rules_check(): has the route this field, and the request given it? */
bool fields_has(const struct fields *f, const char *name);
/* After rules_check(): the value of a number, flag or choice, or its default. */
uint64_t fields_value(const struct fields *f, const char *name);
/* After rules_check(): the "ttl", or API_TTL_DEFAULT_MS. */
uint64_t fields_ttl_ms(const struct fields *f);

/* Read a JSON number or a text as a quantity. `ret_error` may be NULL. */
bool field_quantity(const struct field *f, const struct quantity *q, uint64_t now_unix_ms,
	uint64_t *ret_value, struct quantity_error *ret_error);

#endif
