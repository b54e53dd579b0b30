/*
 * names.h - the values of `coordctl cron`. Crontabs without a name share cache/once-per-cron/.
 * A named one has cache/once-per-cron.CRONTAB/, and the names here then begin with "CRONTAB/".
 * COPY is a machine's copy of a crontab: MACHINE-HASH, with the hash of the file's path.
 *
 *   JOB             the record of a job (record.h)
 *   JOB@runs        its last runs (history.h)
 *   JOB@output      the end of their output; private
 *   JOB@command     its command; private
 *   current@version the current version of a named crontab (version.h); private
 *   COPY@version    the hash of the version that this copy last had, in a named crontab
 *   COPY@zone       the time zone that it last had, in a named crontab
 *   COPY@lines      the version of a copy without a name; private
 *   @COPY           the list of its jobs, each with its schedule, zone and grace time
 *   COPY@copy       what the machine runs now (copies.h); private
 *   COPY@seen       when its service has last had the cluster (copies.h); private
 *   MACHINE@current for the status: an outdated machine has seen the current version there
 *   JOB@unsent, …   marks of problems (include/coordfs/cron.h)
 *   @changes        is written after a record has changed other than by a run. So each
 *                   `coordctl cron` waits for one value, however many jobs it has
 */
#ifndef COORDFS_CTL_CRON_NAMES_H
#define COORDFS_CTL_CRON_NAMES_H

#include <cjson/cJSON.h>

#include "include/coordfs/cron.h"

#define CRON_RUNS "@runs"
#define CRON_OUTPUT "@output"
#define CRON_COMMAND_TEXT "@command"
#define CRON_CURRENT "current@version"
#define CRON_LAST_VERSION "@version"
#define CRON_LAST_ZONE "@zone"
#define CRON_LINES "@lines"
#define CRON_COPY "@copy"
#define CRON_SEEN "@seen"
#define CRON_CHANGES "@changes"
/* The suffixes of all values of a job. The record is last, so that a repeated removal finds it. */
#define CRON_JOB_SUFFIXES CRON_MARK_UNSENT, CRON_COMMAND_TEXT, CRON_OUTPUT, CRON_RUNS, ""

#define CRON_KEY_BYTES 320 /* of any of these names */

static inline void json_freep(cJSON **json)
{
	cJSON_Delete(*json);
}

static inline cJSON *cron_item(const cJSON *object, const char *name)
{
	return cJSON_GetObjectItemCaseSensitive(object, name);
}

/* 0 for anything but a number that fits. */
static inline uint32_t cron_number(const cJSON *item)
{
	const double value = cJSON_GetNumberValue(item);

	return value > 0 && value <= UINT32_MAX ? (uint32_t)value : 0;
}

/* Loops over the members of an object. Anything else has none. */
/* NOLINTBEGIN(bugprone-macro-parentheses): `item` is declared here */
#define CRON_EACH(item, object)                                                                    \
	for (const cJSON *item = cron_first(object); (item) != NULL; (item) = (item)->next)
/* NOLINTEND(bugprone-macro-parentheses) */

static inline const cJSON *cron_first(const cJSON *object)
{
	return object != NULL && cJSON_IsObject(object) ? object->child : NULL;
}

#endif
