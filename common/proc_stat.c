/*
 * proc_stat.c - parses "pid (command) state ppid …". The command may hold any character.
 */
#include "common/proc_stat.h"

#include "include/coordfs/util.h"

/* Numbered as in the manual page. */
enum field {
	STATE = 3,
	PARENT = 4,
	GROUP = 5,
	FLAGS = 9,
	THREADS = 20,
	START = 22,
	IGNORED = 33
};

bool proc_stat_parse(const char *text, struct proc_stat *ret_stat)
{
	const char *open = strchr(text, '('), *close = strrchr(text, ')'), *at = close;
	const char *fields[IGNORED + 1];

	if (open == NULL || close == NULL || close < open) {
		return false;
	}
	for (int i = STATE; i <= IGNORED; i++) {
		at = strchr(at, ' ');
		if (at == NULL) {
			return false;
		}
		fields[i] = ++at;
	}
	*ret_stat = (struct proc_stat){.task.pid = (uint32_t)strtoul(text, NULL, 10),
		.task.start = strtoull(fields[START], NULL, 10),
		.ppid = (uint32_t)strtoul(fields[PARENT], NULL, 10),
		.group = (uint32_t)strtoul(fields[GROUP], NULL, 10),
		.threads = strtoul(fields[THREADS], NULL, 10),
		.flags = strtoul(fields[FLAGS], NULL, 10),
		.ignored = strtoull(fields[IGNORED], NULL, 10),
		.state = *fields[STATE]};
	memcpy(ret_stat->task.command, open + 1,
		MIN((size_t)(close - open - 1), sizeof(ret_stat->task.command) - 1));
	return true;
}
