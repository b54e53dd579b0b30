/*
 * children.c - reads the file `children` of each thread of a process.
 */
#include "fs/proc/children.h"

#include <dirent.h>
#include <stdio.h>

#include "common/files.h"
#include "include/coordfs/util.h"
#include "fs/proc/proc.h"

#define PROCESSES_MAX 16384u /* of a list: limits how long the loop waits; arbitrary */

static void add_children_of_thread(struct children *list, uint32_t pid, const char *tid)
{
	CLEANUP(fclosep) FILE *file = fopen(PROC_PATH(pid, "task/%.16s/children", tid), "re");
	uint32_t child;

	while (file != NULL && list->n < PROCESSES_MAX && fscanf(file, "%" SCNu32, &child) == 1) {
		GROW(list->all, list->room, list->n + 1);
		list->all[list->n++] = (struct child){child, pid};
	}
}

void children_add(struct children *list, uint32_t pid)
{
	CLEANUP(closedirp) DIR *threads = opendir(PROC_PATH(pid, "%s", "task"));
	const struct dirent *entry;

	while (threads != NULL && (entry = readdir(threads)) != NULL) {
		if (entry->d_name[0] != '.') {
			add_children_of_thread(list, pid, entry->d_name);
		}
	}
}
