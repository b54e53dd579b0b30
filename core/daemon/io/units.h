/*
 * units.h - times and sizes as people type them: 5s, 1.5 s, 500ms, 2G, 2GiB, 64k.
 */
#ifndef COORDFS_IO_UNITS_H
#define COORDFS_IO_UNITS_H

#include <stdbool.h>
#include <stdint.h>

struct unit {
	const char *name; /* in any case; "": none is given */
	uint64_t factor;
};

/* Both end with {0}. Times are in milliseconds, and need a unit. For sizes, K is 1024 bytes. */
extern const struct unit units_time[];
extern const struct unit units_size[];

/* Read a number, which may have a fraction and a blank before its unit. false: the text is none, or
 * its value is not from `min` to `max`, which is at most 2^53. */
bool units_parse(const char *text, const struct unit *units, uint64_t min, uint64_t max,
	uint64_t *ret_value);

#endif
