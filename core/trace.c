/*
 * trace.c - see trace.h.
 */
#include "include/coordfs/trace.h"

#include <stdatomic.h>
#include <stdio.h>

#include "core/json.h"
#include "core/trace_level.h"

static _Atomic enum trace_level process_level = TRACE_DEBUG;

enum trace_level trace_level_get(void)
{
	return atomic_load_explicit(&process_level, memory_order_relaxed);
}

void trace_level_set(enum trace_level level)
{
	atomic_store_explicit(&process_level, level, memory_order_relaxed);
}

/* Values come from the network, too: none may begin a line of its own, or speak to a terminal. */
static void mask_controls(char *text)
{
	size_t left = strlen(text);

	while (left > 0) {
		size_t shown = json_shown(text, left);

		if (shown == 0) {
			*text = '?';
			shown = 1;
		}
		text += shown;
		left -= shown;
	}
}

const char *trace_name(char *out, const char *bytes, size_t len)
{
	*json_quote(out, bytes, len) = '\0';
	return out;
}

void trace_emit(
	const struct tracer *t, enum trace_level level, const char *event, const char *fmt, ...)
{
	char kv[1024]; /* arbitrary; a longer event is cut, never lost */
	va_list ap;

	if (level > trace_level_get()) {
		return;
	}
	va_start(ap, fmt);
	(void)vsnprintf(kv, sizeof kv, fmt, ap);
	va_end(ap);
	mask_controls(kv);
	t->emit(t->ctx, level, event, kv);
}
