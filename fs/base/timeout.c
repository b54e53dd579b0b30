/*
 * timeout.c - see timeout.h.
 */
#include "fs/base/timeout.h"

#include <errno.h>
#include <utlist.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"

static void on_due(struct due *due)
{
	struct timeout *l = CONTAINER_OF(due, struct timeout, due);
	struct fs *fs = l->fs;

	fs->o.begin(fs->o.ctx);
	l->overdue(l->req, l->data);
}

static void append(struct timeout *l)
{
	l->listed_ms = uv_now(l->fs->loop);
	DL_APPEND(l->fs->timeouts, l);
}

void timeout_begin(
	struct fs *fs, struct timeout *l, fuse_req_t req, fuse_interrupt_func_t overdue, void *data)
{
	*l = (struct timeout){.fs = fs, .req = req, .overdue = overdue, .data = data};
	if (req != NULL) {
		append(l);
	}
	if (fs->answer_within_ms != 0) {
		/* The kernel's clock of a request goes on during a takeover. */
		uint64_t waited_ms =
			fs->pending.since_ms != 0 ? clock_boot_ms() - fs->pending.since_ms : 0;

		due_set(&fs->dues, &l->due,
			fs->answer_within_ms - MIN(waited_ms, fs->answer_within_ms), on_due);
	}
}

void timeout_spare(struct timeout *l)
{
	if (l->prev != NULL) {
		DL_DELETE(l->fs->timeouts, l);
		l->prev = NULL;
	}
}

void timeout_end(struct fs *fs, struct timeout *l)
{
	timeout_spare(l);
	due_clear(&fs->dues, &l->due);
}

struct timeout *timeout_next(struct fs *fs, uint64_t age_ms)
{
	struct timeout *l = fs->timeouts;

	if (l == NULL || l->listed_ms + age_ms > uv_now(fs->loop)) {
		return NULL;
	}
	DL_DELETE(fs->timeouts, l);
	append(l);
	return l;
}

void timeout_cut_short(struct timeout *l)
{
	l->is_cut_short = true;
	l->overdue(l->req, l->data);
}

int timeout_errno(const struct timeout *l)
{
	return l->is_cut_short ? ETIMEDOUT : EINTR;
}
