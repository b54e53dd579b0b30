/*
 * results.c - what follows from the result of a call.
 *
 * If the worker cannot reach the mount, the call waits. If a call is refused, simpler ones take its
 * place, so that each of its names still gets an event. If even the simplest fails, that is
 * reported.
 */
#include <errno.h>

#include "common/format.h"
#include "include/coordfs/problem.h"
#include "include/coordfs/util.h"
#include "fs/inotify/internal.h"

static void report(struct inotify *in, const char *detail)
{
	core_problem_occurred(in->fs->o.core, PROBLEM_NO_INOTIFY, detail);
}

static void add_attrib(struct inotify *in, const struct call *failed, struct call_name n)
{
	struct call call = {.op = CALL_ATTRIB, .since = failed->since, .names = {n}};

	if (n.type == 0) {
		call.names[0].type = failed->directory ? S_IFDIR : S_IFREG;
	}
	schedule_add(in->schedule, &call, inotify_now_ms(in));
}

/* Adds the call that fits the name as it is now, and takes no entry from a file. */
static void add_present_state(struct inotify *in, const struct call *failed, struct call_name n)
{
	struct core_stored now;

	n.file = n.inode = 0;
	if (core_stored_name(in->fs->o.core, n.dir, n.name, &now)) {
		add_attrib(in, failed, name_with_inode(in, &now));
	} else if (failed->op == CALL_REMOVE || n.type == 0) {
		add_attrib(in, failed, n);
	} else {
		const struct call removal = {.op = CALL_REMOVE,
			.directory = n.type == S_IFDIR,
			.since = failed->since,
			.names = {n}};

		schedule_add(in->schedule, &removal, inotify_now_ms(in));
	}
}

/* MISSED_NAME wakes the watchers that do not ask for IN_ATTRIB. */
static void replace_change(struct inotify *in, const struct call *failed)
{
	for (size_t i = 0; i < ARRAY_SIZE(failed->names); i++) {
		const struct call_name *n = &failed->names[i];

		if (!call_is_private(n)) {
			add_present_state(in, failed, *n);
		}
		if (n->dir != 0 && (i == 0 || n->dir != failed->names[0].dir)) {
			add_missed(in, n->dir, failed->since);
		}
	}
	schedule_rescue(in->schedule, failed, inotify_now_ms(in));
}

/* Nothing is lost if the directory has gone, or if a newer file has the name. */
static void give_up(const struct runner *r, int error)
{
	struct core_stored dir;

	if (!r->is_displaced &&
		core_stored_file(r->in->fs->o.core, r->call->is.names[0].dir, &dir)) {
		report(r->in,
			error == EXDEV
				? "watchers get no events for names that a mount in cache/ covers"
				: FORMAT(128, "an event is lost: %s", strerror(error)));
	}
}

static void replace(const struct runner *r, int error)
{
	struct inotify *in = r->in;
	const struct call *failed = &r->call->is;

	if (error == EACCES || error == EPERM) {
		report(in, "where the user of coordd may not write, watchers get only IN_ATTRIB");
	} else if (error == EOPNOTSUPP && failed->op == CALL_WRITE) {
		report(in, "watchers get no IN_MODIFY, as the kernel refuses fallocate(2) on this "
			   "mount, which it does after a call under coordfs 0.3.0. Stop coordd and "
			   "start it");
	} else if (failed->op == CALL_ATTRIB) {
		give_up(r, error);
	} else if (call_changes_names(failed) && strcmp(r->order.names[0], MISSED_NAME) != 0) {
		replace_change(in, failed);
		return;
	}
	for (size_t i = 0; i < ARRAY_SIZE(failed->names) && failed->op != CALL_ATTRIB; i++) {
		if (failed->names[i].dir != 0) {
			add_attrib(in, failed, failed->names[i]);
		}
	}
}

/* Why no call can succeed for now, or NULL. */
static const char *hindrance(int result)
{
	switch (result) {
	case WORKER_NO_PROCESS:
		return NO_PROCESS_DETAIL;
	case WORKER_NO_MOUNT:
		return "events wait, as the mount is covered, has moved, or was made in another "
		       "pid "
		       "namespace";
	case EROFS:
		return "events wait, as the mount point has become read-only";
	default:
		return NULL;
	}
}

/* Returns whether the call is over. */
static bool conclude(const struct runner *r, int result)
{
	struct inotify *in = r->in;

	if (hindrance(result) != NULL) {
		report(in, hindrance(result));
		schedule_pause(in->schedule, inotify_now_ms(in));
		return false;
	}
	if (result == 0) {
		return true;
	}
	TRACE(&in->fs->o.trace, TRACE_DEBUG, "fs.inotify_failed", "op=%d error=\"%s\"",
		r->call->is.op, strerror(result));
	/* openat2(2) also fails with EXDEV if a directory is moved off the path meanwhile. */
	if ((result == ENOMEM || result == ESTALE || result == EXDEV) && !r->is_displaced &&
		++r->call->failures < FAILURES_MAX) {
		if (result == ESTALE && answer_moves_dir(r)) { /* a program has moved it first */
			r->call->is.names[0].file = r->call->is.names[0].inode = 0;
		}
		return false;
	}
	replace(r, result);
	return true;
}

void results_take(struct runner *r, int result)
{
	if (r->newer.dir != 0) { /* gives the file its entry back */
		add_attrib(r->in, &r->call->is, r->newer);
		r->newer = (struct call_name){.dir = 0};
	}
	if (conclude(r, result)) {
		schedule_end(r->in->schedule, TAKE(r->call));
	} else {
		schedule_retry(r->in->schedule, TAKE(r->call));
	}
}
