/*
 * json_fields.c - reads the members of parsed JSON, and prints it again.
 */
#include <stdio.h>

#include "ctl/ctl.h"

double ctl_number(const cJSON *of, const char *field)
{
	const cJSON *value = cJSON_GetObjectItemCaseSensitive(of, field);

	return cJSON_IsNumber(value) ? value->valuedouble : 0;
}

/* Above 2^53, the parser has already rounded the number, and the exponent shows that. */
static void keep_digits(cJSON *item) /* NOLINT(misc-no-recursion): cJSON limits the depth */
{
	if (cJSON_IsNumber(item) && item->valuedouble >= 1e15 && item->valuedouble <= 0x1p53) {
		NEED_MEMORY(asprintf(&item->valuestring, "%.0f", item->valuedouble) >= 0);
		item->type = (item->type & ~cJSON_Number) | cJSON_Raw;
	}
	for (cJSON *child = item->child; child != NULL; child = child->next) {
		keep_digits(child);
	}
}

char *ctl_json(const cJSON *json)
{
	cJSON *copy = cJSON_Duplicate(json, true);
	char *text;

	NEED_MEMORY(copy != NULL);
	keep_digits(copy);
	text = cJSON_PrintUnformatted(copy);
	NEED_MEMORY(text != NULL);
	cJSON_Delete(copy);
	return text;
}

const char *ctl_text(const cJSON *of, const char *field)
{
	const char *value = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(of, field));

	return value != NULL ? value : "";
}

const char *ctl_shown_name(const cJSON *row)
{
	return ctl_text(row, cJSON_HasObjectItem(row, "path") ? "path" : "name");
}

bool ctl_is(const cJSON *of, const char *field)
{
	return cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(of, field));
}
