/*
 * runners.c - starts and ends workers, gives them their orders, and receives the results.
 *
 * One worker makes all calls. If a call is blocked in the kernel, another worker makes those of the
 * other directories.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "include/coordfs/problem.h"
#include "include/coordfs/util.h"
#include "fs/inotify/internal.h"

/* --- workers -------------------------------------------------------------------------------- */

static void on_runner_closed(uv_handle_t *poll)
{
	struct runner *r = CONTAINER_OF((uv_poll_t *)poll, struct runner, poll);

	fs_handle_closed(poll);
	free(r);
}

static void runner_end(struct runner *r)
{
	for (size_t i = 0; i < RUNNERS_MAX; i++) {
		r->in->runners[i] = r->in->runners[i] == r ? NULL : r->in->runners[i];
	}
	uv_close((uv_handle_t *)&r->poll, on_runner_closed);
	(void)close(r->socket); /* nothing is lost */
}

static void runner_dismiss(struct runner *r)
{
	r->ends = true;
	(void)shutdown(r->socket, SHUT_WR); /* cannot fail */
}

void runners_end_idle(struct inotify *in, uint64_t idle_ms)
{
	for (size_t i = 0; i < RUNNERS_MAX; i++) {
		struct runner *r = in->runners[i];

		if (r != NULL && r->call == NULL && inotify_now_ms(in) >= r->since_ms + idle_ms) {
			runner_dismiss(r);
		}
	}
}

bool runners_exist(const struct inotify *in)
{
	size_t i = 0;

	while (i < RUNNERS_MAX && in->runners[i] == NULL) {
		i++;
	}
	return i < RUNNERS_MAX;
}

void runners_shutdown(struct inotify *in)
{
	for (size_t i = 0; i < RUNNERS_MAX; i++) {
		if (in->runners[i] != NULL) {
			runner_end(in->runners[i]);
		}
	}
}

static void on_result(uv_poll_t *poll, int status, int events)
{
	struct runner *r = CONTAINER_OF(poll, struct runner, poll);
	struct inotify *in = r->in;
	int result = WORKER_NO_PROCESS;
	const ssize_t n = recv(r->socket, &result, sizeof(result), 0);

	if (n < 0 && errno == EAGAIN) {
		return;
	}
	in->fs->o.begin(in->fs->o.ctx);
	if (r->call != NULL) {
		results_take(r, result);
	}
	r->since_ms = inotify_now_ms(in);
	r->shows_own[0] = r->shows_own[1] = r->may_change = r->is_displaced = false;
	answer_note_danger(in);
	if (n <= 0) {
		runner_end(r);
	}
	inotify_run(in);
}

static struct runner *runner_start(struct inotify *in, size_t slot)
{
	struct fs *fs = in->fs;
	struct runner *r = xcalloc(1, sizeof(*r));

	r->socket = worker_start(fs->o.mountpoint, journal_fd(fs->o.journal));
	if (r->socket < 0) {
		schedule_pause(in->schedule, inotify_now_ms(in));
		core_problem_occurred(fs->o.core, PROBLEM_NO_INOTIFY, NO_PROCESS_DETAIL);
		free(r);
		return NULL;
	}
	r->in = in;
	r->secret = in->secret + slot;
	(void)snprintf(r->order.private_name, sizeof(r->order.private_name), ".inotify-%" PRIx64,
		r->secret); /* fits */
	NEED_MEMORY(uv_poll_init(fs->loop, &r->poll, r->socket) == 0);
	fs_add_handle(fs, (uv_handle_t *)&r->poll);
	(void)uv_poll_start(&r->poll, UV_READABLE, on_result); /* cannot fail for a new socket */
	return in->runners[slot] = r;
}

/* The slot of an idle worker or, if all are blocked, a free one. RUNNERS_MAX: none. */
static size_t slot_for_call(const struct inotify *in)
{
	size_t free_slot = RUNNERS_MAX;
	bool all_blocked = true;

	for (size_t i = 0; i < RUNNERS_MAX; i++) {
		const struct runner *r = in->runners[i];

		if (r == NULL) {
			free_slot = MIN(free_slot, i);
		} else if (r->call == NULL && !r->ends) {
			return i;
		} else if (inotify_now_ms(in) < r->since_ms + SCHEDULE_TICK_MS) {
			all_blocked = false;
		}
	}
	return all_blocked ? free_slot : RUNNERS_MAX;
}

bool runners_have_room(const struct inotify *in)
{
	return slot_for_call(in) < RUNNERS_MAX;
}

/* --- orders --------------------------------------------------------------------------------- */

/* A name whose directory nobody can be watching, or reach, is in the private directory. That has
 * only two names, as the kernel keeps each. */
static void place_name(struct runner *r, const struct call *call, size_t side)
{
	const struct call_name *n = &call->names[side];
	const bool is_dir = n->type == S_IFDIR || call_moves_dir(call);
	const char *name = side == 0 ? "from" : "to";

	if (!call_is_private(n) && (is_dir || inotify_knows(r->in, n->dir)) &&
		answer_path(r->in, n->dir, r->order.dirs[side])) {
		r->dirs[side] = n->dir;
		name = n->name.bytes;
	} else {
		r->dirs[side] = 0;
		r->order.dirs[side][0] = '\0';
	}
	(void)snprintf(r->order.names[side], sizeof(r->order.names[side]), "%s", name); /* fits */
}

void runners_begin(struct inotify *in, struct scheduled *call)
{
	const size_t slot = slot_for_call(in);
	const struct cached_inode *c = call_inode(in, &call->is.names[0]);
	struct runner *r;

	ASSERT(slot < RUNNERS_MAX);
	r = in->runners[slot] != NULL ? in->runners[slot] : runner_start(in, slot);
	if (r == NULL) {
		return;
	}
	ASSERT(r->call == NULL);
	schedule_begin(in->schedule, call, inotify_now_ms(in));
	if (call->is.op == CALL_WRITE && c != NULL &&
		cached_has_handle(c, cached_handle_executes)) {
		call->is.op = CALL_ATTRIB;
	}
	r->order.op = call->is.op;
	r->order.directory = call->is.directory;
	r->order.drops_target =
		call_is_private(&call->is.names[0]) && call_is_private(&call->is.names[1]);
	place_name(r, &call->is, 0);
	place_name(r, &call->is, 1);
	r->call = call;
	r->since_ms = inotify_now_ms(in);
	r->serial = in->serial++;
	if (send(r->socket, &r->order, sizeof(r->order), MSG_NOSIGNAL) < 0) {
		runner_dismiss(r); /* the call waits for another worker */
	}
}
