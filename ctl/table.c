/*
 * table.c - see table.h.
 */
#include "ctl/table.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <wchar.h>

#include "include/coordfs/trace.h"

#define WIDTH_MAX 40       /* of all columns but the last; arbitrary: two fit on a terminal */
#define LAST_WIDTH_MAX 300 /* of the last one: any usual name, but not a whole message */

struct cell {
	wchar_t *text; /* owned */
	int width;     /* columns of the terminal */
};

char *table_text(const char *text, bool plain)
{
	size_t len = strlen(text);
	char *quoted = xmalloc(TRACE_NAME_BYTES(len));

	(void)trace_name(quoted, text, len);
	if (len > 0 && plain && strlen(quoted) == len + 2) {
		memmove(quoted, quoted + 1, len);
		quoted[len] = '\0';
	}
	return quoted;
}

char *table_name(const char *name)
{
	return table_text(name, strchr(name, ' ') == NULL);
}

const char *table_time(double unix_ms, char ret_text[32])
{
	time_t at = (time_t)(unix_ms / 1000);
	time_t now = time(NULL);
	struct tm then, today;

	(void)localtime_r(&at, &then);
	(void)localtime_r(&now, &today);
	(void)strftime(ret_text, 32,
		then.tm_yday == today.tm_yday && then.tm_year == today.tm_year ? "%H:%M"
									       : "%F %H:%M",
		&then);
	return ret_text;
}

/* Cut the text to `max` columns, the last of which then shows that something is missing. */
static void cut(struct cell *c, int max)
{
	size_t fits = 0; /* characters that leave room for the mark */
	int width = 0;

	for (size_t i = 0; c->text[i] != L'\0'; i++) {
		int next = MAX(wcwidth(c->text[i]), 0);

		if (width + next > max) {
			c->text[fits] = L'…';
			c->text[fits + 1] = L'\0';
			c->width++;
			return;
		}
		width += next;
		if (width < max) {
			fits = i + 1;
			c->width = width;
		}
	}
	c->width = width;
}

void table_add(struct table *t, const char *fmt, ...)
{
	bool last = t->n % t->columns == t->columns - 1;
	CLEANUP(freep) char *text = NULL;
	struct cell c = {0};
	size_t size;
	va_list ap;
	int len;

	va_start(ap, fmt);
	len = vasprintf(&text, fmt, ap);
	va_end(ap);
	NEED_MEMORY(len >= 0);
	size = (size_t)len + 1;
	c.text = xcalloc(size + 1, sizeof *c.text);
	if (mbstowcs(c.text, text, size) == (size_t)-1) {
		c.text[0] = L'?'; /* the locale lacks UTF-8 */
		c.text[1] = L'\0';
	}
	cut(&c, last ? LAST_WIDTH_MAX : WIDTH_MAX);
	t->cells = xrealloc(t->cells, (t->n + 1) * sizeof *t->cells);
	t->cells[t->n++] = c;
}

void table_add_text(struct table *t, const char *text)
{
	CLEANUP(freep) char *shown = table_name(text);

	table_add(t, "%s", shown);
}

void table_print(struct table *t)
{
	int widths[TABLE_COLUMNS_MAX] = {0};

	for (size_t i = 0; i < t->n; i++) {
		widths[i % t->columns] = MAX(widths[i % t->columns], t->cells[i].width);
	}
	for (size_t i = 0; i < t->n; i++) {
		bool last = i % t->columns == t->columns - 1;
		int pad = last ? 0 : widths[i % t->columns] - t->cells[i].width + 2;

		(void)printf("%ls%*s%s", t->cells[i].text, pad, "", last ? "\n" : "");
		free(t->cells[i].text);
	}
	free(TAKE(t->cells));
	t->n = 0;
}
