/*
 * queue_settings.c - the rows of queue_settings.h as an array, and access to their values.
 */
#include "include/coordfs/queue_settings.h"

#include "include/coordfs/util.h"

#define ROW(id, bit, name, type, member, range, otherwise, format, fields, help)                   \
	{name, bit, range, otherwise, help},
#define GET(id, bit, name, type, member, ...)                                                      \
	case bit:                                                                                  \
		return attr->member ^ inversion(s);
#define PUT(id, bit, name, type, member, ...)                                                      \
	case bit:                                                                                  \
		attr->member = (type)(value ^ inversion(s));                                       \
		return;

const struct queue_setting queue_settings[QUEUE_SETTINGS_N] = {QUEUE_SETTINGS(ROW)};

/* 1: the member says the opposite of the flag. */
static uint64_t inversion(const struct queue_setting *s)
{
	return s->range.type == QUANTITY_FLAG ? s->otherwise : 0;
}

uint64_t queue_setting_get(const struct queue_setting *s, const struct core_queue_attr *attr)
{
	switch (s->bit) {
		QUEUE_SETTINGS(GET)
	default:
		UNREACHABLE();
	}
}

void queue_setting_put(const struct queue_setting *s, struct core_queue_attr *attr, uint64_t value)
{
	switch (s->bit) {
		QUEUE_SETTINGS(PUT)
	default:
		UNREACHABLE();
	}
}
