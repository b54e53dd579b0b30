/*
 * units.c - see units.h.
 */
#include "core/daemon/io/units.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

const struct unit units_time[] = {{"ms", 1}, {"s", 1000}, {"sec", 1000}, {"m", 60000},
	{"min", 60000}, {"h", 3600000}, {"d", 86400000}, {0}};
const struct unit units_size[] = {{"", 1}, {"B", 1}, {"K", 1u << 10}, {"KB", 1u << 10},
	{"KiB", 1u << 10}, {"M", 1u << 20}, {"MB", 1u << 20}, {"MiB", 1u << 20}, {"G", 1u << 30},
	{"GB", 1u << 30}, {"GiB", 1u << 30}, {"T", UINT64_C(1) << 40}, {"TB", UINT64_C(1) << 40},
	{"TiB", UINT64_C(1) << 40}, {0}};

bool units_parse(
	const char *text, const struct unit *units, uint64_t min, uint64_t max, uint64_t *ret_value)
{
	size_t digits = strspn(text, "0123456789.");
	const char *unit = text + digits + strspn(text + digits, " ");
	char *end;
	double value = strtod(text, &end);

	/* strtod() also reads signs, blanks, exponents, hexadecimal numbers, and names. */
	if (digits == 0 || end != text + digits) {
		return false;
	}
	while (units->name != NULL && strcasecmp(unit, units->name) != 0) {
		units++;
	}
	if (units->name == NULL) {
		return false;
	}
	value *= (double)units->factor;
	if (!(value >= (double)min && value <= (double)max)) {
		return false;
	}
	*ret_value = (uint64_t)value;
	return units->factor != 1 || (double)*ret_value == value;
}
