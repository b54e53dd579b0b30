/*
 * catch_up.c - see catch_up.h.
 */
#include "fs/catch_up.h"

#include <errno.h>
#include <utlist.h>

#include "coordfs/queue.h"
#include "coordfs/util.h"
#include "fs/fs_internal.h"

#define LIMIT_MS 500 /* arbitrary: a person who lists a directory does not wait longer */

/* A question to the leader. It stays until the core answers, also if the request was answered. */
struct catch_up {
	struct fs *fs;
	struct catch_up *prev, *next;  /* fs->catch_ups.all */
	struct core_queue_op *core_op; /* borrowed from the core */
	struct due limit;
	catch_up_fn *answer; /* NULL: the request is answered */
	struct catch_up_call call;
	char name[];
};

bool catch_up_has_state(struct fs *fs)
{
	struct core_health health;

	core_health(fs->o.core, &health);
	return !health.no_state;
}

static void answer_request(struct catch_up *c)
{
	catch_up_fn *answer = TAKE(c->answer);

	due_clear(&c->fs->timeouts, &c->limit);
	if (answer != NULL && !catch_up_has_state(c->fs)) {
		(void)fuse_reply_err(c->call.req, ETIMEDOUT); /* the caller may be gone */
	} else if (answer != NULL) {
		answer(c->fs, &c->call);
	}
}

static void finish(struct catch_up *c)
{
	DL_DELETE(c->fs->catch_ups.all, c);
	answer_request(c);
	free(c);
}

static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct catch_up *c = arg;

	c->fs->catch_ups.silent = st != ST_OK;
	finish(c);
}

static void on_limit(struct due *due)
{
	struct catch_up *c = CONTAINER_OF(due, struct catch_up, limit);

	c->fs->o.begin(c->fs->o.ctx);
	c->fs->catch_ups.silent = true;
	answer_request(c);
}

static struct catch_up *ask_leader(struct fs *fs, const char *name)
{
	size_t size = name != NULL ? strlen(name) + 1 : 0;
	struct catch_up *c = xcalloc(1, sizeof(*c) + size);

	if (name != NULL) {
		memcpy(c->name, name, size);
	}
	c->fs = fs;
	c->core_op = core_queue_catch_up(fs->o.core, on_caught_up, c);
	DL_APPEND(fs->catch_ups.all, c);
	return c;
}

void catch_up(struct fs *fs, const struct catch_up_call *call, catch_up_fn *answer)
{
	const bool has_state = catch_up_has_state(fs);
	struct catch_up *c;

	if (has_state && (fs->closing || fs->catch_ups.silent)) {
		if (!fs->closing && fs->catch_ups.all == NULL) {
			(void)ask_leader(fs, NULL); /* only to learn when the leader is back */
		}
		answer(fs, call);
		return;
	}
	if (fs->closing) {
		(void)fuse_reply_err(call->req, ESHUTDOWN); /* the caller may be gone */
		return;
	}
	c = ask_leader(fs, call->name);
	c->answer = answer;
	c->call = *call;
	c->call.name = c->name;
	if (has_state) { /* else the core's own limit ends the wait */
		due_set(&fs->timeouts, &c->limit, LIMIT_MS, on_limit);
	}
}

void catch_up_shutdown(struct fs *fs)
{
	while (fs->catch_ups.all != NULL) {
		struct catch_up *c = fs->catch_ups.all;

		if (!core_queue_interrupt(
			    fs->o.core, c->core_op)) { /* true: on_caught_up() has run */
			core_queue_forget(fs->o.core, c->core_op);
			finish(c);
		}
	}
}
