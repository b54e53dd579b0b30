/*
 * request.c - a request of the kernel that waits for the answer to a question about histories.
 */
#include "fs/history/history.h"

#include <errno.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/status_errno.h"
#include "fs/proc/task.h"

/* ENOENT says that the name did not exist. Programs must not conclude that from a moment that the
 * history lacks. */
static int errno_of_answer(const struct history_answer *a)
{
	if (a->status == ST_NOT_FOUND) {
		return a->miss == HISTORY_ABSENT || a->miss == HISTORY_NOT_KEPT ? ENOENT : ENODATA;
	}
	if (a->status == ST_DENIED) {
		return EACCES;
	}
	return a->status == ST_TOO_BIG ? ENAMETOOLONG : errno_of(a->status);
}

static void on_answer(void *arg, const struct history_answer *a);
static void on_signal(struct interruption *i);

static void ask(struct history_request *r)
{
	r->op = core_history_ask(r->fs->o.core, &r->question, on_answer, r);
	r->interruption = (struct interruption){0};
	interruption_begin(r->fs, r->req, &r->interruption, on_signal);
}

/* core_history_fn */
static void on_answer(void *arg, const struct history_answer *a)
{
	struct history_request *r = arg;

	fuse_req_interrupt_func(r->req, NULL, NULL);
	interruption_end(&r->interruption);
	if (a->status != ST_OK) {
		if (r->listing != NULL) {
			r->listing->n = 0; /* the next READDIR begins again */
		}
		(void)fuse_reply_err(r->req, errno_of_answer(a)); /* the caller may be gone */
	} else if (!r->reply(r, a)) {
		ask(r);
		return;
	}
	timeout_end(r->fs, &r->timeout);
	DL_DELETE(r->fs->history_state->requests, r);
	free(r);
}

static void give_up(struct history_request *r, enum status st)
{
	core_history_cancel(r->fs->o.core, r->op);
	on_answer(r, &(struct history_answer){.status = st});
}

/* A program that survives the signal would take a failed stat(2) for a name that did not exist. */
static void on_signal(struct interruption *i)
{
	if (task_is_killed(i->tid)) {
		give_up(CONTAINER_OF(i, struct history_request, interruption), ST_CANCELLED);
	} else {
		interruption_repeat(i);
	}
}

static void on_overdue(fuse_req_t req, void *data)
{
	give_up(data, ST_TIMEOUT);
}

void history_request(const struct history_request *want)
{
	const struct core_name path = want->question.path;
	struct history_request *r;

	if (want->fs->closing) {
		(void)fuse_reply_err(want->req, errno_of(ST_SHUTDOWN)); /* nothing was asked */
		return;
	}
	r = xmalloc(sizeof(*r) + path.len);
	*r = *want;
	r->question.path.bytes = memcpy(r->path, path.bytes, path.len);
	DL_APPEND(r->fs->history_state->requests, r);
	timeout_begin(r->fs, &r->timeout, r->req, on_overdue, r); /* for all pages together */
	r->timeout.may_block_others = true;
	ask(r);
}

void history_requests_shutdown(struct fs *fs)
{
	while (fs->history_state->requests != NULL) {
		give_up(fs->history_state->requests, ST_SHUTDOWN);
	}
}
