/*
 * cron.h - what the name of a value says about a job or a crontab of `coordctl cron`.
 */
#ifndef COORDFS_CORE_REPORTS_CRON_H
#define COORDFS_CORE_REPORTS_CRON_H

#include "core/state/values/value.h"
#include "include/coordfs/cron.h"
#include "include/coordfs/problem.h"

struct cron_mark {
	const char *suffix;
	enum core_problem what;
	const char *text, *advice;
};

/* Is the value in the directory of a crontab? `ret_crontab` is empty if that has no name. */
bool cron_has_value(const struct value *v, struct core_name *ret_crontab);
/* NULL: the value is no mark. */
const struct cron_mark *cron_mark_of(const struct value *v);
/* For the mark of an outdated copy: the machine whose copy is current. Empty: this is another mark,
 * or the first `max` names of its directory do not say. */
struct core_name cron_current_machine(const struct value *mark, size_t max);

#endif
