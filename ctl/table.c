/*
 * table.c - see table.h.
 */
#include "ctl/table.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistr.h>
#include <uniwidth.h>

#include "common/utf8.h"
#include "core/json.h"
#include "include/coordfs/trace.h"

#define WIDTH_MAX 40           /* of all columns but the last; arbitrary: two fit on a terminal */
#define LAST_WIDTH_MAX 300     /* of the last one: any usual name, but not a whole message */
#define EXTENSION_WIDTH_MAX 60 /* arbitrary: a name and a few words */

struct cell {
	char *text;  /* owned; UTF-8, whatever the locale */
	int width;   /* columns of the terminal */
	bool is_cut; /* a mark follows the text, and counts in its width */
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

/* The length of the escape sequence that begins with this ESC (ECMA-48). A string, such as a title,
 * ends before a BEL or an ESC, which are removed in their turn. */
static size_t escape_len(const char *text)
{
	const char last_within = text[1] == '[' ? '?' : '/';
	size_t n = text[1] == '[' ? 2 : 1;

	if (text[1] != '\0' && strchr("]PX^_", text[1]) != NULL) {
		return 1 + strcspn(text + 1, "\a\033\n");
	}
	while (text[n] >= ' ' && text[n] <= last_within) {
		n++;
	}
	return n + (text[n] >= '0' && text[n] <= '~');
}

void table_restore_bytes(char *name)
{
	const uint8_t *from = (const uint8_t *)name;
	ucs4_t character;

	while ((from = u8_next(&character, from)) != NULL) {
		*name++ = (char)character;
	}
	*name = '\0';
}

void table_clean(char *text, size_t len)
{
	char *to = text;

	text[len] = '\0';
	for (size_t at = 0, n; at < len; at += n) {
		ucs4_t c;
		const int bytes = u8_mbtoucr(&c, (const uint8_t *)text + at, len - at);

		n = c == '\033' ? escape_len(text + at) : (size_t)MAX(bytes, 1);
		if (bytes < 0 || (c == '\r' && text[at + 1] != '\n')) {
			*to++ = bytes < 0 ? '?' : '\n';
		} else if (c == '\n' || c == '\t' || c == 0x200c || c == 0x200d || /* joiners */
			   json_shown(text + at, n) > 0) {
			to = (char *)memmove(to, text + at, n) + n;
		}
	}
	*to = '\0';
}

void table_print_output(const char *output)
{
	CLEANUP(freep) char *text = xstrdup(output);

	table_clean(text, strlen(text));
	for (char *rest = text; rest != NULL && *rest != '\0';) {
		(void)printf("    %s\n", strsep(&rest, "\n"));
	}
}

static const char *format_time(double unix_ms, bool seconds, char ret_text[32])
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
	if (seconds) {
		const size_t len = strlen(ret_text);

		(void)strftime(ret_text + len, 32 - len, ":%S", &then);
	}
	return ret_text;
}

const char *table_time(double unix_ms, char ret_text[32])
{
	return format_time(unix_ms, false, ret_text);
}

const char *table_time_with_seconds(double unix_ms, char ret_text[32])
{
	return format_time(unix_ms, true, ret_text);
}

/* Cut the text to `max` columns, the last of which then shows that something is missing. */
static void cut(struct cell *c, int max)
{
	const uint8_t *const text = (const uint8_t *)c->text;
	size_t fits = 0; /* bytes that leave room for the mark */
	int width = 0;
	ucs4_t character;

	for (const uint8_t *at = text; (at = u8_next(&character, at)) != NULL;) {
		int next = MAX(uc_width(character, "UTF-8"), 0);

		if (width + next > max) {
			c->text[fits] = '\0';
			c->is_cut = true;
			c->width++;
			return;
		}
		width += next;
		if (width < max) {
			fits = (size_t)(at - text);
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
	va_list ap;
	int len;

	va_start(ap, fmt);
	len = vasprintf(&text, fmt, ap);
	va_end(ap);
	NEED_MEMORY(len >= 0);
	c.text = xstrdup(utf8_valid(text, (size_t)len) ? text : "?");
	cut(&c, last ? LAST_WIDTH_MAX : WIDTH_MAX);
	t->cells = xrealloc(t->cells, (t->n + 1) * sizeof *t->cells);
	t->cells[t->n++] = c;
}

void table_extend(struct table *t, const char *text)
{
	struct cell *c = &t->cells[t->n - 1];
	struct cell more = {.text = xstrdup(utf8_valid(text, strlen(text)) ? text : "?")};
	char *both = NULL;

	cut(&more, EXTENSION_WIDTH_MAX);
	NEED_MEMORY(asprintf(&both, "%s%s%s", c->text, c->is_cut ? "…" : "", more.text) >= 0);
	free(c->text);
	free(more.text);
	*c = (struct cell){.text = both, .width = c->width + more.width, .is_cut = more.is_cut};
}

void table_add_text(struct table *t, const char *text)
{
	CLEANUP(freep) char *shown = table_name(text);

	table_add(t, "%s", shown);
}

void table_add_duration(struct table *t, const cJSON *run)
{
	table_add_ms(t, cJSON_GetNumberValue(cJSON_GetObjectItemCaseSensitive(run, "duration_ms")));
}

void table_add_ms(struct table *t, double ms)
{
	const long long s = ms >= 0 ? (long long)MIN(ms / 1000, 1e15) : -1; /* NAN is not */

	if (s < 0) {
		table_add(t, "-");
	} else if (s < 60) {
		table_add(t, "%.1fs", ms / 1000);
	} else if (s < 3600) {
		table_add(t, "%lldm%02llds", s / 60, s % 60);
	} else {
		table_add(t, "%lldh%02lldm", s / 3600, s / 60 % 60);
	}
}

void table_print(struct table *t)
{
	int widths[TABLE_COLUMNS_MAX] = {0};

	ASSERT(t->columns <= TABLE_COLUMNS_MAX);
	for (size_t i = 0; i < t->n; i++) {
		widths[i % t->columns] = MAX(widths[i % t->columns], t->cells[i].width);
	}
	for (size_t i = 0; i < t->n; i++) {
		bool last = i % t->columns == t->columns - 1;
		int pad = last ? 0 : widths[i % t->columns] - t->cells[i].width + 2;

		(void)printf("%s%s%*s%s", t->cells[i].text, t->cells[i].is_cut ? "…" : "", pad, "",
			last ? "\n" : "");
		free(t->cells[i].text);
	}
	free(TAKE(t->cells));
	t->n = 0;
}
