/*
 * history.c - see history.h.
 */
#include "ctl/cron/history.h"

#include "ctl/cron/record.h"
#include "ctl/ctl.h"

static cJSON *array_of(const char *text)
{
	cJSON *array = cJSON_Parse(text != NULL ? text : "");

	if (!cJSON_IsArray(array)) {
		cJSON_Delete(array);
		array = cJSON_CreateArray();
	}
	return array;
}

/* A run is known by its token, and a gap by its first time. */
static cJSON *same_as(const cJSON *array, const cJSON *entry)
{
	const char *token = ctl_text(entry, "token");
	cJSON *other;

	cJSON_ArrayForEach(other, array)
	{
		if (strcmp(ctl_text(other, "token"), token) == 0 &&
			(token[0] != '\0' ||
				ctl_number(other, "time") == ctl_number(entry, "time"))) {
			break;
		}
	}
	return other;
}

/* cron_edit.change */
static char *with_entry(void *entry, const char *text)
{
	cJSON *array = array_of(text);
	char *changed;

	cJSON_Delete(cJSON_DetachItemViaPointer(array, same_as(array, entry)));
	(void)cJSON_AddItemToArray(array, cJSON_Duplicate(entry, true));
	while (cJSON_GetArraySize(array) > CRON_HISTORY_MAX) {
		cJSON_DeleteItemFromArray(array, 0);
	}
	changed = cJSON_PrintUnformatted(array);
	cJSON_Delete(array);
	return changed;
}

void history_add_run(struct client *c, const char *name, const struct cron_run *run,
	const char *output, uint64_t limit_ms)
{
	cJSON *entry = cron_run_json(run);
	cJSON *said = body_add(body_with("token", ctl_text(entry, "token")), "output", output);

	if (output[0] != '\0') {
		(void)cron_edit(c, &(struct cron_edit){name, CRON_OUTPUT, with_entry, said,
					   RECORD_PRIVATE, .limit_ms = limit_ms});
	}
	(void)cron_edit(
		c, &(struct cron_edit){name, CRON_RUNS, with_entry, entry, .limit_ms = limit_ms});
	cJSON_Delete(said);
	cJSON_Delete(entry);
}

cJSON *history_gap_json(const struct cron_gap *gap, int64_t missed)
{
	cJSON *entry = body_with("result", cron_health_names[CRON_WAS_MISSED]);

	(void)cJSON_AddNumberToObject(entry, "time", (double)gap->first);
	(void)cJSON_AddNumberToObject(entry, "until", (double)gap->until);
	if (missed < gap->first) {
		(void)cJSON_AddTrueToObject(entry, "skipped");
	}
	return entry;
}

void history_add_gap(struct client *c, const char *name, const struct cron_gap *gap, int64_t missed)
{
	cJSON *entry = history_gap_json(gap, missed);

	(void)cron_edit(c, &(struct cron_edit){name, CRON_RUNS, with_entry, entry});
	cJSON_Delete(entry);
}

cJSON *history_read(struct client *c, const char *name)
{
	CLEANUP(answer_fini) struct answer runs = {0}, said = {0};
	cJSON *array, *outputs, *run;

	if (cron_ask(c, "/cache/read", cron_body(name, CRON_RUNS), &runs) > CRON_MISSING) {
		return NULL;
	}
	/* Other users are refused. */
	said = CALL(c, "/cache/read", cron_body(name, CRON_OUTPUT));
	array = array_of(ctl_text(runs.json, "value"));
	outputs = array_of(ctl_text(said.json, "value"));
	cJSON_ArrayForEach(run, array)
	{
		const cJSON *output = same_as(outputs, run);

		(void)body_add(run, "output", output != NULL ? ctl_text(output, "output") : NULL);
	}
	cJSON_Delete(outputs);
	return array;
}
