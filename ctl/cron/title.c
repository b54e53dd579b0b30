/*
 * title.c - turns the key of a problem into words. api/pages/dashboard/lists.js does the same.
 */
#include "ctl/cron/title.h"

#include <stdio.h>

#include "ctl/table.h"
#include "include/coordfs/cron.h"
#include "include/coordfs/util.h"

const char *cron_name_of_key(const char *key)
{
	const size_t len = strlen(CORE_CRON_DIR);

	return strncmp(key, CORE_CRON_DIR, len) == 0 && (key[len] == '/' || key[len] == '.')
		       ? key + len + 1
		       : key;
}

char *cron_title(const char *key)
{
	CLEANUP(freep) char *name = xstrdup(cron_name_of_key(key)), *shown = NULL, *tab = NULL;
	char *suffix = name + strcspn(name, "@"), *title = NULL, *hash, *slash;
	const bool is_job = suffix[0] == '\0' || strcmp(suffix, CRON_MARK_UNSENT) == 0;

	*suffix = '\0';
	hash = strrchr(name, '-');
	if (is_job || hash == NULL) {
		shown = table_name(name);
		NEED_MEMORY(asprintf(&title, "cron job %s", shown) >= 0);
		return title;
	}
	*hash = '\0';
	slash = strchr(name, '/');
	shown = table_name(slash != NULL ? slash + 1 : name);
	if (slash == NULL) {
		NEED_MEMORY(asprintf(&title, "crontab on %s", shown) >= 0);
		return title;
	}
	*slash = '\0';
	tab = table_name(name);
	NEED_MEMORY(asprintf(&title, "crontab %s on %s", tab, shown) >= 0);
	return title;
}

char *cron_one_line(const char *command)
{
	char *text = xstrdup(command);

	table_clean(text, strlen(text));
	for (char *at = text; (at = strpbrk(at, "\t\n")) != NULL;) {
		*at = ' ';
	}
	return text;
}
