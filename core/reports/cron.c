/*
 * cron.c - finds the crontab of a record, and has the words for each mark.
 */
#include "core/reports/cron.h"

#include "include/coordfs/util.h"

static const struct cron_mark marks[] = {
	{CRON_MARK_UNSENT, PROBLEM_CRON_JOB, "its notification or mail has failed",
		"mend CRON_NOTIFY or sendmail, which are tried again each minute"},
	{CRON_MARK_UNREADABLE, PROBLEM_CRON_SCHEDULE,
		"its last edit is refused, so its jobs go on as before",
		"mend the file: `coordctl cron list` says what is wrong"},
	{CRON_MARK_DIFFERS, PROBLEM_CRON_SCHEDULE,
		"another machine has a different copy, so an edited line may run twice",
		"make the copies equal, or give each crontab a CRONTAB_NAME: see `coordctl cron "
		"list`"},
	{CRON_MARK_SHARED, PROBLEM_CRON_SCHEDULE,
		"it shares a cron job with a different line, and only one of them runs",
		"give each crontab a CRONTAB_NAME: `coordctl cron list` names the job"},
	{CRON_MARK_OUTDATED, PROBLEM_CRON_SCHEDULE,
		"the copies differ, and only the current one starts jobs",
		"deploy the version that you want to all machines, or give each crontab its own "
		"CRONTAB_NAME: see `coordctl cron list`"},
	{CRON_MARK_MOVED, PROBLEM_CRON_SCHEDULE,
		"a crontab with a name has taken over jobs of this copy",
		"give this copy the same CRONTAB_NAME, or another if it is a different crontab. To "
		"take the name back, see `coordctl cron list`"},
	{CRON_MARK_FOREIGN, PROBLEM_CRON_SCHEDULE,
		"another user controls its name, or the name is refused, so it starts no jobs",
		"take the CRONTAB_NAME back, or choose another: `coordctl cron list` says why"},
	{CRON_MARK_REFUSED, PROBLEM_CRON_SCHEDULE,
		"the file is refused, so this machine starts none of its jobs",
		"mend the file, and start the service: `coordctl cron list` says what is wrong"},
	{CRON_MARK_RENAMED, PROBLEM_CRON_SCHEDULE,
		"its jobs also exist under its former CRONTAB_NAME, and may run twice",
		"put the name back, or change it on all machines and forget the old jobs: see "
		"`coordctl cron list`"},
	{CRON_MARK_UNNAMED, PROBLEM_CRON_SCHEDULE,
		"its jobs also exist in a crontab without a name, and may run twice",
		"give that one the same CRONTAB_NAME, or another if it is a different crontab. If "
		"its machines are gone, see `coordctl cron list`"},
	{CRON_MARK_HELD, PROBLEM_CRON_SCHEDULE,
		"a paused line was edited, so the lines that may continue it are paused",
		"resume or pause each of them: `coordctl cron list` has their names"},
	{CRON_MARK_DROPPED, PROBLEM_CRON_SCHEDULE,
		"a line has gone, and no other has taken over its due time or its pause",
		"put the line back, or forget its job, which `coordctl cron list` names"},
};

bool cron_has_value(const struct value *v, struct core_name *ret_crontab)
{
	const size_t len = strlen(CRON_NAMED_DIR);
	struct core_name dir;

	*ret_crontab = (struct core_name){"", 0};
	if (!value_has_records(v->dir)) {
		return false;
	}
	dir = value_name(v->dir);
	if (dir.len > len && memcmp(dir.bytes, CRON_NAMED_DIR, len) == 0) {
		*ret_crontab = (struct core_name){(const char *)dir.bytes + len, dir.len - len};
		return true;
	}
	return value_name_is_of_cron(dir);
}

static bool has_suffix(const struct value *v, const char *suffix)
{
	const struct core_name name = value_name(v);
	const size_t len = strlen(suffix);

	return name.len > len &&
	       memcmp((const char *)name.bytes + name.len - len, suffix, len) == 0;
}

static bool is_outdated(const struct value *dir, struct core_name machine, size_t max)
{
	const size_t len = machine.len + strlen("-0123abcd" CRON_MARK_OUTDATED);
	const struct value *v = dir->rare->children;

	for (size_t i = 0; i < max && v != NULL; i++, v = v->dir_next) {
		if (value_name(v).len == len && has_suffix(v, CRON_MARK_OUTDATED) &&
			memcmp(value_name(v).bytes, machine.bytes, machine.len) == 0) {
			return true;
		}
	}
	return false;
}

struct core_name cron_current_machine(const struct value *mark, size_t max)
{
	const struct value *v =
		has_suffix(mark, CRON_MARK_OUTDATED) ? mark->dir->rare->children : NULL;
	const struct value *last = NULL;
	struct core_name machine;

	for (size_t i = 0; i < max && v != NULL; i++, v = v->dir_next) {
		if (has_suffix(v, CRON_CURRENT_ON) &&
			(last == NULL || v->mtime_ns > last->mtime_ns)) {
			last = v;
		}
	}
	if (last == NULL) {
		return (struct core_name){"", 0};
	}
	machine = value_name(last);
	machine.len -= strlen(CRON_CURRENT_ON);
	/* An outdated machine of 0.7.0 names no current one, so this may be an old name. */
	return is_outdated(mark->dir, machine, max) ? (struct core_name){"", 0} : machine;
}

const struct cron_mark *cron_mark_of(const struct value *v)
{
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++) {
		if (has_suffix(v, marks[i].suffix)) {
			return &marks[i];
		}
	}
	return NULL;
}
