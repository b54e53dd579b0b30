/*
 * children.c - reads the file `children` of each thread of a process.
 */
#include "fs/proc/children.h"

#include <inttypes.h>

#include "common/format.h"
#include "fs/proc/procfs.h"

#define PROCESSES_MAX 16384u /* of a list: limits how long the loop waits; arbitrary */
#define TEXT_BYTES ((size_t)8 * PROCESSES_MAX) /* an id has seven digits at most, and a blank */

/* A text that was cut may end in a part of an id, which then lacks its blank. */
static void add_children_of_thread(struct children *list, uint32_t pid, uint32_t tid, char *text)
{
	char *end;

	if (proc_read(pid, FORMAT(32, "task/%" PRIu32 "/children", tid), text, TEXT_BYTES) <= 0) {
		return;
	}
	for (uint32_t child = (uint32_t)strtoul(text, &end, 10);
		child != 0 && *end == ' ' && list->n < PROCESSES_MAX;
		child = (uint32_t)strtoul(end, &end, 10)) {
		GROW(list->all, list->room, list->n + 1);
		list->all[list->n++] = (struct child){child, pid};
	}
}

void children_add(struct children *list, uint32_t pid)
{
	static char text[TEXT_BYTES];
	struct proc_list threads = {.pid = pid};

	while (pid != PROC_ALL && proc_list_next(&threads)) {
		for (size_t i = 0; i < threads.n; i++) {
			add_children_of_thread(list, pid, threads.ids[i], text);
		}
	}
}
