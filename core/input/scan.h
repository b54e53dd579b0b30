/*
 * scan.h - what the parsers of quantities and of points in time share.
 */
#ifndef COORDFS_INPUT_SCAN_H
#define COORDFS_INPUT_SCAN_H

#include "include/coordfs/quantity.h"

#define DIGITS "0123456789"

/* Each function returns NULL, or the text of a `struct quantity_error`. SCAN_UNREADABLE stands for
 * the usual one, which says what is expected. A value that is too large becomes UINT64_MAX. */
#define SCAN_UNREADABLE ""

/* `is_seconds`: a number without a unit is seconds. */
const char *scan_duration(const char *text, bool is_seconds, uint64_t *ret_ms);
/* The same for a duration that may be months. */
const char *scan_long_duration(const char *text, bool is_seconds, uint64_t *ret_ms);
const char *scan_time(const char *text, const struct time_context *context, uint64_t *ret_unix_ms);
/* scan_time() has read the text as `unix_ms`. If the text is a time of day without a date, this
 * gives the last moment at which the clock has shown that time, and otherwise `unix_ms`. */
uint64_t scan_time_backwards(
	const char *text, const struct time_context *context, uint64_t unix_ms);

/* The length of the word at `at`: letters of any alphabet. */
size_t scan_word(const char *at);
/* Is the word of `len` bytes one of `names`, which have spaces between them, in any case? */
bool scan_is(const char *word, size_t len, const char *names);

#endif
