/*
 * units_test.c - times and sizes as people type them.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "coordfs/util.h"
#include "core/daemon/io/units.h"

static void assert_value(const char *text, const struct unit *units, uint64_t value)
{
	uint64_t got = UINT64_MAX;

	if (!units_parse(text, units, 0, UINT64_C(1) << 41, &got) || got != value) {
		fail_msg("'%s' is %llu", text, (unsigned long long)got);
	}
}

static void times_and_sizes_are_read_as_people_type_them(void **state)
{
	(void)state;
	assert_value("5s", units_time, 5000);
	assert_value("5 s", units_time, 5000);
	assert_value("1.5s", units_time, 1500);
	assert_value(".5s", units_time, 500);
	assert_value("500ms", units_time, 500);
	assert_value("2 min", units_time, 120000);
	assert_value("1h", units_time, 3600000);
	assert_value("0", units_size, 0);
	assert_value("2G", units_size, UINT64_C(2) << 30);
	assert_value("2g", units_size, UINT64_C(2) << 30);
	assert_value("2GB", units_size, UINT64_C(2) << 30);
	assert_value("2GiB", units_size, UINT64_C(2) << 30);
	assert_value("1.5 kb", units_size, 1536);
	assert_value("1T", units_size, UINT64_C(1) << 40);
	assert_value("1099511627775", units_size, (UINT64_C(1) << 40) - 1);
}

static void what_is_not_clear_is_refused(void **state)
{
	static const char *const bad[] = {"", " ", "5", "5x", "5 s s", "-5s", "+5s", " 5s", ".s",
		"1,5s", "1.5.2s", "0x10s", "1e3s", "infs", "nans", "s", "99999999999999999999s",
		"0.5ms", "5s "};
	static const char *const bad_sizes[] = {"1.5", "2GG", "2Gi", "3T", "0x1G", "1e3"};
	uint64_t value;

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		if (units_parse(bad[i], units_time, 0, 1u << 30, &value)) {
			fail_msg("accepted: '%s'", bad[i]);
		}
	}
	for (size_t i = 0; i < ARRAY_SIZE(bad_sizes); i++) {
		if (units_parse(bad_sizes[i], units_size, 0, UINT64_C(1) << 41, &value)) {
			fail_msg("accepted: '%s'", bad_sizes[i]);
		}
	}
	assert_false(units_parse("99ms", units_time, 100, 1000, &value));
	assert_false(units_parse("1.1s", units_time, 100, 1000, &value));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(times_and_sizes_are_read_as_people_type_them),
		cmocka_unit_test(what_is_not_clear_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
