/*
 * openapi.c - completes pages/openapi.json with the rows of the table of queue settings.
 */
#include "include/coordfs/queue_settings.h"
#include "api/pages.h"
#include "core/wire.h"

/* `reported`: the setting as the report of queues has it; otherwise as /queue/set takes it. */
static void describe(struct wire_buf *out, const struct queue_setting *s, bool reported)
{
	const bool is_time = s->range.type == QUANTITY_SECONDS, seconds = is_time && !reported;
	const enum quantity_type unit = seconds ? QUANTITY_SECONDS : QUANTITY_COUNT;

	ASSERT(strpbrk(s->help, "\"\\") == NULL);
	wire_buf_print(out, "\"%s%s\": {\"description\": \"%s%s\", ", s->name,
		is_time && reported ? "_ms" : "", seconds ? "In seconds: " : "", s->help);
	if (s->range.type == QUANTITY_FLAG) {
		wire_buf_print(out, "\"type\": \"boolean\"}");
	} else {
		wire_buf_print(out, "\"type\": %s, \"minimum\": %s, \"maximum\": %s}",
			seconds ? "\"number\"" : "\"integer\", \"format\": \"int64\"",
			quantity_print_plain(unit, reported ? 0 : s->range.min).text,
			quantity_print_plain(unit, s->range.max).text);
	}
}

struct page openapi_complete(struct page page)
{
	static const char *const marks[] = {"\"SETTINGS TO SET\": {}", "\"SETTINGS REPORTED\": {}"};
	static struct wire_buf text; /* until the process ends */
	const char *at = page.data, *end = page.data + page.len;

	if (text.len == 0) {
		for (size_t reported = 0; reported < ARRAY_SIZE(marks); reported++) {
			const size_t len = strlen(marks[reported]);
			const char *mark = memmem(at, (size_t)(end - at), marks[reported], len);

			ASSERT(mark != NULL);
			wire_buf_append(&text, at, (size_t)(mark - at));
			for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
				wire_buf_print(&text, "%s", i > 0 ? ", " : " ");
				describe(&text, &queue_settings[i], reported);
			}
			at = mark + len;
		}
		wire_buf_append(&text, at, (size_t)(end - at));
	}
	return (struct page){page.path, page.type, (const char *)text.data, text.len};
}
