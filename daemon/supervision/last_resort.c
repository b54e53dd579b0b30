/*
 * last_resort.c - finds where a killed coordd waits, and aborts its mount: see last_resort.h.
 */
#include "daemon/supervision/last_resort.h"

#include <stdio.h>
#include <stdlib.h>

#include "include/coordfs/problem.h"
#include "daemon/supervision/journal_file.h"
#include "daemon/supervision/stuck_mount.h"
#include "fs/proc/proc.h"

struct hang {
	char wchan[64];
	uint32_t pid; /* at which coordd was looking; 0: none */
	char command[32];
};

/* SIGKILL has ended all threads that do not hang. The first one then stays as a zombie. */
static void find_wait(uint32_t coordd, struct hang *h)
{
	struct proc_list threads = {.pid = coordd};

	(void)proc_list_next(&threads); /* or it is empty */
	for (size_t i = 0; i < threads.n; i++) {
		if (proc_state(threads.ids[i]) != 'Z' &&
			proc_read(threads.ids[i], "wchan", h->wchan, sizeof(h->wchan)) > 1) {
			return;
		}
	}
	(void)snprintf(h->wchan, sizeof(h->wchan), "unknown");
}

/* A killed thread stays until its tracer lets it go. 0: no thread has a tracer. */
static uint32_t find_debugger(uint32_t coordd)
{
	static const char field[] = "\nTracerPid:";
	struct proc_list threads = {.pid = coordd};
	char status[PROC_STATUS_BYTES];
	uint32_t tracer = 0;

	(void)proc_list_next(&threads); /* or it is empty */
	for (size_t i = 0; i < threads.n && tracer == 0; i++) {
		if (proc_read_status(threads.ids[i], status) > 0 && strstr(status, field) != NULL) {
			tracer = (uint32_t)strtoul(strstr(status, field) + strlen(field), NULL, 10);
		}
	}
	return tracer;
}

static void find_program(uint32_t tid, struct hang *h)
{
	struct core_task task;

	task_of(tid, &task);
	h->pid = task.pid;
	(void)snprintf(h->command, sizeof(h->command), "%s", task.command); /* fits */
}

/* All users may read the status, so it lacks the program's name. */
static void tell_successor(struct journal_hang *note, const struct hang *h)
{
	(void)snprintf(note->text, sizeof(note->text), "in %s%s", h->wchan, /* fits */
		h->pid != 0 ? FORMAT(48, ", while it looked at process %" PRIu32, h->pid) : "");
}

static void abort_mount(pid_t coordd, struct journal_head *head, const struct server_options *o)
{
	struct hang h = {.pid = 0};
	char command[TRACE_NAME_BYTES(sizeof(h.command))];
	const uint32_t debugger = find_debugger((uint32_t)coordd);
	char quit[80];
	const char *next;

	find_wait((uint32_t)coordd, &h);
	find_program(head->hang.looked_at, &h);
	tell_successor(&head->hang, &h);
	next = stuck_mount_abort_at(head->notifier.mountpoint, o->dir);
	if (debugger != 0) {
		(void)snprintf(quit, sizeof(quit), /* fits */
			"quit the debugger that is attached to coordd: process %" PRIu32, debugger);
		next = quit;
	}
	TRACE(&o->trace, TRACE_ERROR, "supervisor.stuck",
		"wchan=%s looked_at=%" PRIu32 " command=%s next=\"%s\"", h.wchan, h.pid,
		trace_name(command, h.command, strlen(h.command)),
		next != NULL ? next : "none: there is no mount");
}

uint64_t last_resort(
	pid_t coordd, struct journal *j, const struct server_options *o, uint64_t now_ms)
{
	struct journal *opened = NULL;
	uint64_t end_ms;

	if (j == NULL && journal_file_open(o->dir, &opened) != JOURNAL_FOUND) {
		return UINT64_MAX; /* it has not come as far as a mount */
	}
	j = j != NULL ? j : opened;
	end_ms = __atomic_load_n(&journal_head(j)->lease.guard_ms, __ATOMIC_ACQUIRE);
	if (now_ms >= end_ms) {
		abort_mount(coordd, journal_head(j), o);
	}
	journal_close(opened);
	return now_ms >= end_ms ? UINT64_MAX : end_ms;
}

void last_resort_report(struct journal *j, struct core *c)
{
	struct journal_hang *note = &journal_head(j)->hang;

	if (note->text[0] != '\0') {
		core_problem_occurred(c, PROBLEM_COORDD_HUNG, note->text);
		note->text[0] = '\0';
	}
}
