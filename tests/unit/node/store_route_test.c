/*
 * store_route_test.c - where the next bytes go, for all facts (core/store/route.h).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/store/route.h"
#include "include/coordfs/util.h"

static const struct row {
	enum store_state state;
	enum status failure;
	enum store_route to[4]; /* a push, a change, a write-back, a last line */
} rows[] = {
	{STORE_READY, ST_OK, {TO_STORE, TO_STORE, TO_STORE, TO_STORE}},
	{STORE_FULL, ST_OK, {TO_STORE, TO_BE_REFUSED, TO_LOG, TO_STORE}},
	{STORE_AWAY, ST_OK, {TO_NOWHERE_YET, TO_LOG, TO_LOG, TO_NOWHERE_YET}},
	{STORE_UNREPLICATED, ST_OK, {TO_LOG, TO_LOG, TO_LOG, TO_LOG}},
	{STORE_READY, ST_NO_SPACE, {TO_BE_REFUSED, TO_BE_REFUSED, TO_LOG, TO_LOG}},
	{STORE_FULL, ST_NO_SPACE, {TO_BE_REFUSED, TO_BE_REFUSED, TO_LOG, TO_LOG}},
	{STORE_AWAY, ST_NO_SPACE, {TO_BE_REFUSED, TO_BE_REFUSED, TO_LOG, TO_LOG}},
	{STORE_UNREPLICATED, ST_NO_SPACE, {TO_BE_REFUSED, TO_BE_REFUSED, TO_LOG, TO_LOG}},
	{STORE_READY, ST_BUSY, {TO_LOG, TO_LOG, TO_LOG, TO_LOG}},
	{STORE_FULL, ST_BUSY, {TO_LOG, TO_LOG, TO_LOG, TO_LOG}},
	{STORE_AWAY, ST_BUSY, {TO_LOG, TO_LOG, TO_LOG, TO_LOG}},
	{STORE_UNREPLICATED, ST_BUSY, {TO_LOG, TO_LOG, TO_LOG, TO_LOG}},
};

static void check_rows(bool bulk, bool urgent)
{
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		for (enum store_bytes_kind kind = 0; kind < ARRAY_SIZE(rows[i].to); kind++) {
			const struct store_facts f = {
				kind, bulk, urgent, rows[i].state, rows[i].failure};

			if (store_route(&f) != (bulk && !urgent ? rows[i].to[kind] : TO_LOG)) {
				fail_msg("row %zu, column %d: route %d", i, (int)kind,
					(int)store_route(&f));
			}
		}
	}
}

static void the_bulk_goes_where_the_table_says(void **state)
{
	check_rows(true, false);
}

static void small_or_urgent_bytes_always_go_into_the_log(void **state)
{
	check_rows(false, false);
	check_rows(false, true);
	check_rows(true, true);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_bulk_goes_where_the_table_says),
		cmocka_unit_test(small_or_urgent_bytes_always_go_into_the_log),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
