/*
 * bug_report.c - the headings of a bug report, and the list of its missing parts.
 */
#include "ctl/debug/bug_report.h"

#include <stdarg.h>

void bug_report_section(struct bug_report *r, const char *title, ...)
{
	va_list args;

	(void)fputs("\n=== ", r->out);
	va_start(args, title);
	(void)vfprintf(r->out, title, args);
	va_end(args);
	(void)fputc('\n', r->out);
}

void bug_report_lacks(struct bug_report *r, const char *text, ...)
{
	char line[512];
	va_list args;

	va_start(args, text);
	(void)vsnprintf(line, sizeof line, text, args);
	va_end(args);
	(void)cJSON_AddItemToArray(r->missing, cJSON_CreateString(line));
}
