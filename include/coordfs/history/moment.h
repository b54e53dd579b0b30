/*
 * moment.h - a moment of a history as text. Moments are Unix microseconds.
 */
#ifndef COORDFS_HISTORY_MOMENT_H
#define COORDFS_HISTORY_MOMENT_H

#include "include/coordfs/quantity.h"

/* As quantity_parse_time(), with six decimals of a second; further ones are cut off. A time of day
 * without a date is its last occurrence, and not its next. */
bool moment_parse(const char *text, const struct time_context *context, uint64_t *ret_us,
	struct quantity_error *ret_error);

struct moment_text {
	char text[48];
};

/* As `date -Is` prints it in a zone that is `offset_s` east of UTC, with six decimals. */
struct moment_text moment_print(uint64_t us, int64_t offset_s);

#endif
