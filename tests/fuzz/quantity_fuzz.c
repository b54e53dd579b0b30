/*
 * quantity_fuzz.c - fuzzes the parsers of counts, sizes, durations, flags and points in time.
 *
 * An accepted value must be in its range and survive a round trip, and a refusal must say why.
 */
#include "tests/fuzz/fuzz.h"

#include "include/coordfs/history/moment.h"
#include "include/coordfs/ranges.h"
#include "include/coordfs/util.h"

/* The clocks change every ten days. */
static struct time_zone zone_at(int64_t unix_s)
{
	return unix_s / 864000 % 2 == 0 ? (struct time_zone){3600, "CET"}
					: (struct time_zone){7200, "CEST"};
}

static void check(const struct quantity *q, const char *text, const struct time_context *context)
{
	struct quantity_error error = {""};
	uint64_t value, again;

	if (!quantity_parse_time(q, text, context, &value, &error)) {
		ASSERT(error.text[0] != '\0');
		ASSERT(strlen(error.text) < sizeof error.text - 1); /* not cut */
		return;
	}
	ASSERT(value >= q->min);
	ASSERT(value <= q->max);
	ASSERT(quantity_parse(q, quantity_print(q->type, value).text, &again, NULL));
	ASSERT(again == value);
}

static void check_moment(const char *text)
{
	const struct time_context context = {0};
	uint64_t us, again;

	if (moment_parse(text, &context, &us, NULL)) {
		ASSERT(moment_parse(moment_print(us, 0).text, &context, &again, NULL));
		ASSERT(again == us);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct quantity all[] = {RANGE_ID, RANGE_FLAG, RANGE_VALUE_TTL, RANGE_AT,
		{QUANTITY_DURATION, 5, HOUR_MS}, {QUANTITY_SIZE, 0, UINT64_C(1) << 40}};
	char *text = xcalloc(1, size + 1); /* exact size, so that ASan sees reads past the end */

	if (size > 0) {
		memcpy(text, data, size);
	}
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		check(&all[i], text, &(struct time_context){0});
		check(&all[i], text, &(struct time_context){UINT64_C(1896069600000), zone_at});
	}
	check_moment(text);
	free(text);
	return 0;
}
