/*
 * zone.c - see zone.h.
 */
#include "ctl/cron/zone.h"

#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "ctl/cron/hash.h"
#include "include/coordfs/util.h"

#define ZONES_DIR "/usr/share/zoneinfo"

/* TZ belongs to the process, and so does this. */
static struct {
	bool is_changed;
	char *before; /* owned; NULL: TZ was not set */
} entered;

static const char *path_of(const char *name, char ret_path[PATH_MAX])
{
	const char *dir = getenv("TZDIR");

	(void)snprintf(ret_path, PATH_MAX, "%s/%s", dir != NULL ? dir : ZONES_DIR, name);
	return ret_path;
}

bool zone_exists(const char *name)
{
	char path[PATH_MAX], magic[4] = "";
	FILE *file;

	if (strcmp(name, "UTC") == 0) {
		return true;
	}
	if (strlen(name) > ZONE_NAME_MAX || name[0] == '/' || strstr(name, "..") != NULL) {
		return false;
	}
	file = fopen(path_of(name, path), "re");
	if (file != NULL) {
		(void)!fread(magic, 1, sizeof magic, file);
		(void)fclose(file); /* it was only read */
	}
	return memcmp(magic, "TZif", sizeof magic) == 0;
}

uint32_t zone_stamp(const char *name)
{
	char path[PATH_MAX];
	struct stat st;

	if (name[0] == '\0' || stat(path_of(name, path), &st) < 0) {
		return 0;
	}
	return XXH32(&st.st_ctim, sizeof st.st_ctim, (uint32_t)st.st_ino);
}

void zone_local_name(char ret_name[ZONE_NAME_MAX + 1])
{
	const char *name = getenv("TZ");
	char link[PATH_MAX] = "";

	if (name == NULL) {
		(void)!readlink("/etc/localtime", link, sizeof link - 1);
		name = strstr(link, "zoneinfo/");
		name = name != NULL ? name + strlen("zoneinfo/") : "";
	}
	name += name[0] == ':';
	(void)snprintf(
		ret_name, ZONE_NAME_MAX + 1, "%.*s", ZONE_NAME_MAX, zone_exists(name) ? name : "");
}

void zone_enter(const char *name)
{
	const char *before = getenv("TZ");

	ASSERT(!entered.is_changed);
	if (name[0] != '\0' && zone_exists(name)) {
		entered.is_changed = true;
		entered.before = before != NULL ? xstrdup(before) : NULL;
		NEED_MEMORY(setenv("TZ", name, 1) == 0);
	}
	tzset();
}

void zone_leave(void)
{
	if (!entered.is_changed) {
		return;
	}
	NEED_MEMORY(
		(entered.before != NULL ? setenv("TZ", entered.before, 1) : unsetenv("TZ")) == 0);
	free(TAKE(entered.before));
	entered.is_changed = false;
	tzset();
}

int64_t zone_offset_s(int64_t unix_s)
{
	const time_t t = (time_t)unix_s;
	struct tm tm;

	return localtime_r(&t, &tm) != NULL ? tm.tm_gmtoff : 0;
}

const char *zone_time_text(const char *name, int64_t unix_s, char ret_text[48])
{
	const time_t t = (time_t)unix_s;
	struct tm tm = {0};

	zone_enter(name);
	(void)localtime_r(&t, &tm);
	if (strftime(ret_text, 48, tm.tm_sec != 0 ? "%a %F %T %Z" : "%a %F %R %Z", &tm) == 0) {
		ret_text[0] = '\0';
	}
	zone_leave();
	return ret_text;
}
