/*
 * catch_up.c - requests that wait until this node's memory is current: see catch_up.h.
 */
#include "fs/base/catch_up.h"

#include <utlist.h>

#include "include/coordfs/catch_up.h"
#include "include/coordfs/queue.h"
#include "include/coordfs/util.h"
#include "fs/base/interruption.h"
#include "fs/proc/task.h"
#include "fs/base/status_errno.h"
#include "fs/base/timeout.h"

#define LISTING_NS UINT64_C(10000000) /* arbitrary: a small part of an election timeout */

struct catch_up {
	struct fs *fs;
	struct catch_up *prev, *next;  /* fs->catch_ups */
	struct core_queue_op *core_op; /* borrowed from the core */
	uint64_t asked_ns;
	struct interruption interruption;
	struct timeout timeout;
	catch_up_fn *answer;
	struct catch_up_call call;
	char name[];
};

/* A node that stops is about to be cut off. `result`: of the core's operation. */
static void reply(struct fs *fs, struct catch_up_call call, catch_up_fn *answer, enum status st,
	uint64_t result)
{
	if (st == ST_OK ||
		(st == ST_SHUTDOWN && !call.needs_majority && core_has_caught_up(fs->o.core))) {
		call.is_behind = st != ST_OK || result == CORE_IS_BEHIND;
		answer(fs, &call);
	} else {
		(void)fuse_reply_err(call.req, errno_of(st)); /* the caller may be gone */
	}
}

static void finish(struct catch_up *c, enum status st, uint64_t result)
{
	DL_DELETE(c->fs->catch_ups, c);
	fuse_req_interrupt_func(c->call.req, NULL, NULL); /* `answer` may keep the request */
	interruption_end(&c->interruption);
	timeout_end(c->fs, &c->timeout);
	reply(c->fs, c->call, c->answer, st, result);
	free(c);
}

static core_queue_fn caught_up;

static void ask(struct catch_up *c)
{
	struct core *core = c->fs->o.core;

	c->asked_ns = uv_hrtime();
	c->core_op = c->call.needs_majority ? core_queue_catch_up(core, caught_up, c)
					    : core_queue_catch_up_if_connected(core, caught_up, c);
}

/* When listings have copied names for a while, the others of the same round catch up again, which
 * lets the node do other work in between. */
static void caught_up(void *arg, enum status st, uint64_t result)
{
	struct catch_up *c = arg;
	struct fs *fs = c->fs;
	const uint64_t began_ns = uv_hrtime();
	const bool lists = st == ST_OK && c->call.snapshot != NULL;

	if (lists && c->asked_ns < fs->listing_paused_ns) {
		ask(c);
		return;
	}
	finish(c, st, result);
	fs->listing_ns += lists ? uv_hrtime() - began_ns : 0;
	if (fs->listing_ns > LISTING_NS) {
		fs->listing_paused_ns = uv_hrtime();
		fs->listing_ns = 0;
	}
}

static void give_up(struct catch_up *c, enum status st)
{
	core_queue_forget(c->fs->o.core, c->core_op);
	finish(c, st, 0);
}

/* A program that survives the signal would take a failed stat(2) for a name that does not exist. */
static void on_signal(struct interruption *i)
{
	if (task_is_killed(i->tid)) {
		give_up(CONTAINER_OF(i, struct catch_up, interruption), ST_CANCELLED);
	} else {
		interruption_repeat(i);
	}
}

static void on_overdue(fuse_req_t req, void *data)
{
	give_up(data, ST_TIMEOUT);
}

void catch_up(struct fs *fs, const struct catch_up_call *call, catch_up_fn *answer)
{
	const size_t size = call->name != NULL ? strlen(call->name) + 1 : 0;
	struct catch_up *c;

	if (fs->closing) {
		reply(fs, *call, answer, ST_SHUTDOWN, 0);
		return;
	}
	c = xcalloc(1, sizeof(*c) + size);
	c->fs = fs;
	c->answer = answer;
	c->call = *call;
	c->call.name = size > 0 ? memcpy(c->name, call->name, size) : NULL;
	ask(c);
	DL_APPEND(fs->catch_ups, c);
	interruption_begin(fs, call->req, &c->interruption, on_signal);
	timeout_begin(fs, &c->timeout, c->call.req, on_overdue, c);
	c->timeout.may_block_others = call->dir != NULL;
}

void catch_up_shutdown(struct fs *fs)
{
	while (fs->catch_ups != NULL) {
		give_up(fs->catch_ups, ST_SHUTDOWN);
	}
}
