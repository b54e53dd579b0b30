/*
 * periodic.c - summarises the record of a periodic job (ctl/locks/record.h) in its attributes.
 *
 * Clients, and nodes with a store, have the attributes of all values but not their bytes. So the
 * machine that changes a record reads it, once, and all others can report the job from memory.
 */
#include <cjson/cJSON.h>

#include "core/cache/internal.h"

#define RECORD_BYTES_MAX 65536u /* far more than coordctl writes */

static cJSON *second_line(const struct core_data *data)
{
	const size_t size = MIN(core_data_size(data), RECORD_BYTES_MAX);
	CLEANUP(freep) char *text = xcalloc(size + 1, 1);

	(void)core_data_read(data, 0, text, size); /* it has so many bytes */
	return cJSON_Parse(text + strcspn(text, "\n"));
}

static uint32_t time_of(const cJSON *json, const char *field)
{
	const double unix_s = cJSON_GetNumberValue(cJSON_GetObjectItem(json, field)); /* or NAN */

	return unix_s > 0 && unix_s <= UINT32_MAX ? (uint32_t)unix_s : 0;
}

struct core_last_run periodic_last_run(const struct core_data *record)
{
	cJSON *json = second_line(record);
	const char *result = cJSON_GetStringValue(cJSON_GetObjectItem(json, "result"));
	struct core_last_run run = {0};

	if (result != NULL && cJSON_IsNumber(cJSON_GetObjectItem(json, "period")) &&
		cJSON_IsString(cJSON_GetObjectItem(json, "token"))) {
		run.result = strcmp(result, "done") == 0      ? CORE_RUN_DONE
			     : strcmp(result, "running") == 0 ? CORE_RUN_RUNNING
							      : CORE_RUN_FAILED;
		run.due_unix_s = time_of(json, "due");
		run.succeeded_unix_s = time_of(json, "succeeded");
		run.differs = cJSON_HasObjectItem(json, "differs");
	}
	cJSON_Delete(json);
	return run;
}
