/*
 * trace.h - trace events: an event name and key=value pairs.
 *
 * Pure code has no log: it emits trace events, which the daemon prints and the simulator asserts. A
 * tracer with a NULL `emit` is silent. Levels: error, a person must act; warn, the node goes on,
 * degraded; info, life cycle and leadership; debug, every move.
 *
 *     TRACE(t, TRACE_INFO, "raft.leader", "term=%" PRIu64, term);
 */
#ifndef COORDFS_TRACE_H
#define COORDFS_TRACE_H

#include <inttypes.h>
#include <stdarg.h>
#include <stdint.h>

#include "include/coordfs/util.h"

enum trace_level {
	TRACE_ERROR,
	TRACE_WARN,
	TRACE_INFO,
	TRACE_DEBUG,
};

struct tracer {
	/* `kv` is formatted, without control characters, and valid for the call only. */
	void (*emit)(void *ctx, enum trace_level level, const char *event, const char *kv);
	void *ctx;
	enum trace_level max; /* events above this level are not formatted */
};

void trace_emit(const struct tracer *t, enum trace_level level, const char *event, const char *fmt,
	...) PRINTF_LIKE(4, 5);

/* Format a name for `kv` as a JSON string, as users may put spaces and quotes into names. `out`
 * needs TRACE_NAME_BYTES(len) bytes. */
#define TRACE_NAME_BYTES(len) ((len)*6 + 3)
const char *trace_name(char *out, const char *bytes, size_t len);

#define TRACE(t, level, event, ...)                                                                \
	do {                                                                                       \
		if ((t)->emit != NULL && (level) <= (t)->max) {                                    \
			trace_emit((t), (level), (event), __VA_ARGS__);                            \
		}                                                                                  \
	} while (0)

#endif
