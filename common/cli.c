/*
 * cli.c - reads, explains and completes options by their rows: see cli.h.
 */
#include "common/cli.h"

#include <stdarg.h>
#include <stdio.h>

#include "include/coordfs/util.h"

#define HELP_COLUMN 26 /* where the explanation of an option begins */
#define HELP_WIDTH 100

static bool is_row(const struct cli_option *o)
{
	return o != NULL && (o->name != NULL || o->help != NULL);
}

struct text {
	char at[512];
};

static void PRINTF_LIKE(2, 3) append(struct text *t, const char *fmt, ...)
{
	const size_t len = strlen(t->at);
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(t->at + len, sizeof t->at - len, fmt, ap);
	va_end(ap);
}

/* "a, b or c" */
static void append_choices(struct text *t, const struct cli_choice *choices)
{
	for (const struct cli_choice *c = choices; c->name != NULL; c++) {
		append(t, "%s%s", c == choices ? "" : c[1].name != NULL ? ", " : " or ", c->name);
	}
}

/* --- values ----------------------------------------------------------------------------------- */

static void store(struct cli_field field, void *into, const char *text, uint64_t number)
{
	void *to = (char *)into + field.offset;

	if (field.is_text) {
		*(const char **)to = text;
	} else if (field.size == sizeof(uint64_t)) {
		*(uint64_t *)to = number;
	} else if (field.size == sizeof(uint32_t)) {
		ASSERT(number <= UINT32_MAX);
		*(uint32_t *)to = (uint32_t)number;
	} else if (field.size == sizeof(bool)) {
		*(bool *)to = number != 0;
	}
}

/* Store the value, or say what is wrong with it. */
static bool parse(const struct cli_option *o, void *into, const char *value, struct text *ret_error)
{
	const struct cli_choice *choice = o->choices;
	struct quantity_error error;
	uint64_t number = 0;

	if (choice != NULL) {
		while (choice->name != NULL && strcmp(choice->name, value) != 0) {
			choice++;
		}
		if (choice->name == NULL) {
			append(ret_error, "is not valid: give ");
			append_choices(ret_error, o->choices);
			return false;
		}
		number = (uint64_t)choice->value;
	} else if (o->range.max != 0 && !quantity_parse(&o->range, value, &number, &error)) {
		append(ret_error, "%s", error.text);
		return false;
	}
	store(o->field, into, value, number);
	return true;
}

void cli_defaults(const struct cli_option *options, void *into)
{
	for (const struct cli_option *o = options; is_row(o); o++) {
		struct text error = {""};
		bool valid = o->otherwise == NULL || parse(o, into, o->otherwise, &error);

		ASSERT(valid);
	}
}

/* --- words ------------------------------------------------------------------------------------ */

static bool PRINTF_LIKE(2, 3) fail(struct cli *c, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(c->error, sizeof c->error, fmt, ap);
	va_end(ap);
	return false;
}

/* Find the option that the word "--NAME[=VALUE]" means. NULL: see `c->error`. */
static const struct cli_option *find_name(struct cli *c, const char *word)
{
	const char *name = word + strlen("--");
	const size_t len = strcspn(name, "=");
	const struct cli_option *found = NULL, *released = NULL;
	struct text all = {""};
	unsigned n = 0;

	for (const struct cli_option *o = c->options; is_row(o); o++) {
		if (o->name == NULL || len == 0 || strncmp(o->name, name, len) != 0) {
			continue;
		}
		if (o->name[len] == '\0') {
			return o;
		}
		if (o->abbreviation != NULL && len >= strlen(o->abbreviation)) {
			released = o;
		}
		append(&all, "%s--%s", n++ > 0 ? " or " : "", o->name);
		found = o;
	}
	if (released != NULL || n == 1) {
		return released != NULL ? released : found;
	}
	for (const struct cli_option *o = c->shared; is_row(o); o++) {
		if (o->name != NULL && strncmp(o->name, name, len) == 0 && o->name[len] == '\0') {
			return o;
		}
	}
	(void)fail(c, "'--%.*s' %s%s", (int)len, name, n > 0 ? "may be " : "is not an option here",
		all.at);
	return NULL;
}

static const struct cli_option *find_letter(const struct cli_option *options, char letter)
{
	for (const struct cli_option *o = options; is_row(o); o++) {
		if (o->letter == letter) {
			return o;
		}
	}
	return NULL;
}

/* Carry out `c->last`. `attached`: the value, if it is in the word of the option; or NULL. */
static bool take(struct cli *c, const char *attached)
{
	const struct cli_option *o = c->last;
	const char letter[] = {o->letter, '\0'};
	struct text name = {""}, error = {""};

	append(&name, "%s%s", o->name != NULL ? "--" : "-", o->name != NULL ? o->name : letter);
	c->value = attached;
	if (o->value == NULL) {
		store(o->field, c->into, NULL, !o->clears);
		return attached == NULL || fail(c, "%s: it takes no value", name.at);
	}
	if (attached == NULL && *c->words == NULL) {
		return fail(c, "%s: %s is missing", name.at, o->value);
	}
	c->value = attached != NULL ? attached : *c->words++;
	if (!parse(o, c->into, c->value, &error)) {
		c->too_far = o->wider.max != 0 &&
			     quantity_parse(&o->wider, c->value, &(uint64_t){0}, NULL);
		return fail(c, "%s: '%.400s' %s", name.at, c->value, error.at);
	}
	if (c->value[0] == '\0' && o->field.is_text && !c->takes_empty) {
		return fail(c, "%s: the value is empty", name.at);
	}
	return o->take == NULL || o->take(c->into, c->value) ||
	       fail(c, "%s: '%.400s' is not valid: give %s", name.at, c->value, o->expected);
}

bool cli_is_option(const char *word)
{
	return word[0] == '-' && word[1] != '\0' && strcmp(word, "--") != 0;
}

bool cli_read(struct cli *c)
{
	const char *word = *c->words++;

	if (word[1] == '-') {
		const char *equals = strchr(word, '=');

		c->last = find_name(c, word);
		return c->last != NULL && take(c, equals != NULL ? equals + 1 : NULL);
	}
	for (const char *at = word + 1; *at != '\0'; at++) {
		c->last = find_letter(c->options, *at);
		c->last = c->last != NULL ? c->last : find_letter(c->shared, *at);
		if (c->last == NULL) {
			return fail(c, "'%s' is not an option here", word);
		}
		if (c->last->value != NULL) {
			return take(c, at[1] != '\0' ? at + 1 : NULL);
		}
		(void)take(c, NULL); /* fails only with a value */
	}
	return true;
}

bool cli_lacks_value(const struct cli *c)
{
	return c->last != NULL && c->last->value != NULL && c->value == NULL;
}

/* --- help ------------------------------------------------------------------------------------- */

/* Print the text from HELP_COLUMN on, in as many lines as it takes. */
static void explain(const char *text, int column)
{
	if (column + 2 > HELP_COLUMN) {
		(void)putchar('\n');
		column = 0;
	}
	for (int len; *text != '\0'; text += len + (text[len] == ' '), column = 0) {
		len = (int)strnlen(text, HELP_WIDTH - HELP_COLUMN);
		while (text[len] != '\0' && text[len] != ' ' && len > 1) {
			len--;
		}
		(void)printf("%*s%.*s\n", HELP_COLUMN - column, "", len, text);
	}
}

static void help_row(const struct cli_option *o)
{
	struct text left = {""}, right = {""};

	if (o->letter != '\0') {
		append(&left, "-%c%s", o->letter, o->name != NULL ? ", " : "");
	}
	if (o->name != NULL) {
		append(&left, "--%s", o->name);
	}
	if (o->value != NULL) {
		append(&left, " %s", o->value);
	}
	append(&right, "%s", o->help);
	if (o->choices != NULL && strchr(o->value, '|') == NULL) {
		append(&right, ": ");
		append_choices(&right, o->choices);
	}
	if (o->otherwise != NULL) {
		append(&right, " [%s]", o->otherwise);
	}
	explain(right.at, printf("  %s", left.at));
}

void cli_help(const struct cli_option *options)
{
	for (const struct cli_option *o = options; is_row(o); o++) {
		if (o->name == NULL && o->letter == '\0') {
			(void)printf("\n%s\n", o->help);
		} else if (o->help != NULL) {
			help_row(o);
		}
	}
}

/* --- completion ------------------------------------------------------------------------------- */

const char *cli_cut_last(char **words)
{
	while (words[0] != NULL && words[1] != NULL) {
		words++;
	}
	return *words != NULL ? TAKE(*words) : "";
}

void cli_offer(const char *begun, const char *prefix, const char *name, const char *description)
{
	struct text word = {""};

	append(&word, "%s%s", prefix, name);
	if (strncmp(word.at, begun, strlen(begun)) == 0) {
		(void)printf("word\t%s\t%s\n", word.at, description);
	}
}

static void offer_values(const struct cli_option *o, const char *begun, const char *prefix)
{
	for (const struct cli_choice *c = o->choices; c != NULL && c->name != NULL; c++) {
		cli_offer(begun, prefix, c->name, "");
	}
	if (o->range.type == QUANTITY_FLAG) {
		cli_offer(begun, prefix, "yes", "");
		cli_offer(begun, prefix, "no", "");
	}
	if (strcmp(o->value, "FILE") == 0 || strcmp(o->value, "DIR") == 0) {
		(void)puts("files");
	}
}

static void offer_options(const struct cli_option *options, const char *begun)
{
	for (const struct cli_option *o = options; is_row(o); o++) {
		struct text prefix = {""};

		if (o->name == NULL || o->help == NULL) {
			continue;
		}
		cli_offer(begun, "--", o->name, o->help);
		append(&prefix, "--%s=", o->name);
		if (o->value != NULL && strncmp(begun, prefix.at, strlen(prefix.at)) == 0) {
			offer_values(o, begun, prefix.at);
		}
	}
}

bool cli_complete(const struct cli *c, const char *begun)
{
	if (cli_lacks_value(c)) {
		offer_values(c->last, begun, "");
	} else if (begun[0] == '-') {
		offer_options(c->options, begun);
		offer_options(c->shared, begun);
	}
	return cli_lacks_value(c) || begun[0] == '-';
}
