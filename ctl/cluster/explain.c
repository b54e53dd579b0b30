/*
 * explain.c - coordctl explain: the cause and remedy of a problem, or of a line of the log.
 */
#include "ctl/cluster/explain.h"

#include <stdio.h>

#include "common/cli.h"
#include "common/format.h"
#include "common/spelling.h"
#include "include/coordfs/problem_table.h"
#include "ctl/cluster/log_table.h"
#include "ctl/ctl.h"

#define LABEL_WIDTH 8
#define TEXT_WIDTH 90 /* with the label, a line is as wide as those of --help */

static const char *const problem_levels[PROBLEM_LEVELS_] = {
	[PROBLEM_CRITICAL] = "critical", [PROBLEM_WARNING] = "warning", [PROBLEM_NOTICE] = "info"};

/* By its name, or that of its alert. NULL: there is none. */
static const struct problem_row *find_problem(const char *name)
{
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		const struct problem_row *row = problem_row(what);

		if (strcmp(row->name, name) == 0 || strcmp(row->alert, name) == 0) {
			return row;
		}
	}
	return NULL;
}

/* NULL: there is none. */
static const struct log_row *find_event(const char *name)
{
	const struct log_row *row = log_rows;

	while (row->name != NULL && strcmp(row->name, name) != 0) {
		row++;
	}
	return row->name != NULL ? row : NULL;
}

/* By the line, or the part of it that names the row. NULL: there is none. */
static const struct log_row *find_fatal(const char *line)
{
	const struct log_row *row = fatal_rows;
	const char *with_colon = FORMAT(64, "%s:", line);

	while (row->name != NULL && strstr(line, row->name) == NULL &&
		strcmp(with_colon, row->name) != 0) {
		row++;
	}
	return row->name != NULL ? row : NULL;
}

static const struct log_row *find_in_log(const char *text)
{
	const struct log_row *event = find_event(text);

	return event != NULL ? event : find_fatal(text);
}

/* The linter of the table has checked that `remedy_of` names a row with a remedy. */
static const char *remedy_of(const struct log_row *row)
{
	const struct problem_row *problem;
	const struct log_row *event;

	if (row->remedy != NULL) {
		return row->remedy;
	}
	problem = find_problem(row->remedy_of);
	if (problem != NULL) {
		return problem->advice;
	}
	event = find_in_log(row->remedy_of);
	ASSERT(event != NULL);
	return event->remedy;
}

/* Print the text after its label, in as many lines as it takes. */
static void print_wrapped(const char *label, const char *text)
{
	while (*text != '\0') {
		int len = (int)strnlen(text, TEXT_WIDTH);

		while (text[len] != '\0' && text[len] != ' ' && len > 1) {
			len--;
		}
		(void)printf("%-*s%.*s\n", LABEL_WIDTH, label, len, text);
		text += len + (text[len] == ' ');
		label = "";
	}
}

static void print_json(const struct log_row *row, const char *source)
{
	cJSON *json = cJSON_CreateObject();
	CLEANUP(freep) char *text = NULL;

	(void)cJSON_AddStringToObject(json, "name", row->name);
	(void)cJSON_AddStringToObject(json, "source", source);
	(void)cJSON_AddStringToObject(json, "level", row->level);
	(void)cJSON_AddStringToObject(json, "cause", row->cause);
	(void)cJSON_AddStringToObject(json, "remedy", remedy_of(row));
	if (row->see != NULL) {
		(void)cJSON_AddStringToObject(json, "see", row->see);
	}
	text = cJSON_PrintUnformatted(json);
	NEED_MEMORY(text != NULL);
	(void)puts(text);
	cJSON_Delete(json);
}

/* `source`: "status" or "log". */
static void print_row(const struct ctl *ctl, const struct log_row *row, const char *source)
{
	if (ctl->json) {
		print_json(row, source);
		return;
	}
	(void)printf("%s (%s, in the %s)\n", row->name, row->level, source);
	print_wrapped("cause:", row->cause);
	print_wrapped("remedy:", remedy_of(row));
	if (row->see != NULL) {
		(void)printf("%-*sdocs/%s\n", LABEL_WIDTH, "see:", row->see);
	}
}

/* NULL: no name is like this one. */
static const char *similar_name(const char *name)
{
	for (const struct log_row *row = log_rows; row->name != NULL; row++) {
		if (name_is_like(name, row->name)) {
			return row->name;
		}
	}
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		if (name_is_like(name, problem_row(what)->name)) {
			return problem_row(what)->name;
		}
	}
	return NULL;
}

int ctl_explain(const struct ctl *ctl)
{
	const char *name = ctl->operands[0];
	const struct problem_row *problem = find_problem(name);
	const struct log_row *event = find_in_log(name);

	if (problem != NULL) {
		const struct log_row row = {problem->name, problem_levels[problem->level],
			problem->cause, problem->advice, .see = problem->see};

		print_row(ctl, &row, "status");
		return CTL_OK;
	}
	if (event != NULL) {
		print_row(ctl, event, "log");
		return CTL_OK;
	}
	if (similar_name(name) != NULL) {
		ctl_fail(CTL_NO, "'%s' is not a problem, warning or error: did you mean '%s'?",
			name, similar_name(name));
	}
	ctl_fail(CTL_NO,
		"'%s' is not a problem, warning or error: docs/reference/problems.md lists them",
		name);
}

void explain_offer(const char *begun)
{
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		cli_offer(begun, "", problem_row(what)->name, "");
	}
	for (const struct log_row *row = log_rows; row->name != NULL; row++) {
		cli_offer(begun, "", row->name, "");
	}
}
