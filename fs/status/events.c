/*
 * events.c - status/events: a file that never ends.
 *
 * Each open is a stream of its own. It begins with the events after the open, and a read waits for
 * the next one. A program that first asks for the end of the file (lseek to SEEK_END, as tail(1)
 * does) gets the events that are still kept as the file's beginning, so that `tail` shows the last
 * ones and `tail -f` continues from there.
 *
 * Some programs read ahead on a file that can seek, and seek back to the end of a line (head, read
 * of the shell). So a stream keeps what it gave until a read at a later offset shows that it is not
 * needed any more:
 *
 *    0           base             given           base + len
 *    | forgotten | may be read again | not yet given | not yet asked of the core
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/takeover/saved.h"
#include "fs/status/report.h"

/* Answers a blocked read where the kernel ends the mount for requests that take too long. */
#define IDLE_LINE "{\"event\":\"events.idle\"}\n"
/* tail(1) asks for the size each second and reads up to it. If there are new events, the size is
 * raised by this, which is more than they need. Arbitrary. */
#define UNWRITTEN_BYTES 65536

/* A waiting read(2). */
struct stream_read {
	struct stream *stream;
	fuse_req_t req;
	uint64_t off;
	size_t size;
	struct stream_read *prev, *next; /* stream->reads */
};

struct stream {
	uint64_t id; /* in fs->handles */
	struct fs *fs;
	const struct report_inode *inode;
	struct core_events *reader; /* owned */
	bool begun;
	uint64_t kept_end; /* end of the kept events, if the reader asked for them */
	uint64_t base;
	uint64_t given;
	char *text; /* owned */
	size_t len;
	size_t cap;
	struct stream_read *reads;      /* owned; oldest first */
	struct fuse_pollhandle *poller; /* owned */
	struct stream *prev, *next;     /* fs->report_state->streams */
};

static struct stream *stream_of(const struct fuse_file_info *fi)
{
	return (struct stream *)(uintptr_t)fi->fh;
}

/* --- text ----------------------------------------------------------------------------------- */

static uint64_t stream_end(const struct stream *s)
{
	return s->base + s->len;
}

static void stream_append(struct stream *s, const char *text, size_t len)
{
	GROW(s->text, s->cap, s->len + len);
	if (len > 0) { /* else both may be NULL */
		memcpy(s->text + s->len, text, len);
	}
	s->len += len;
}

/* Adds events until there are `bytes` bytes from `from` on, or no more events. */
static void stream_fill(struct stream *s, uint64_t from, size_t bytes)
{
	const char *line;
	size_t len;

	while (stream_end(s) < from + bytes && (len = core_events_next(s->reader, &line)) > 0) {
		stream_append(s, line, len);
	}
}

/* Forgets the text before `off`, which nobody will read again. */
static void stream_forget(struct stream *s, uint64_t off)
{
	size_t gone = (size_t)MIN(off - MIN(off, s->base), s->len);

	if (gone > 0) {
		memmove(s->text, s->text + gone, s->len - gone);
		s->len -= gone;
	}
	s->base = MAX(s->base, off);
}

/* Cuts the text after its last newline, if it has one. */
static size_t cut(const char *text, size_t len)
{
	const char *last = memrchr(text, '\n', len);

	return last == NULL ? len : (size_t)(last - text) + 1;
}

/* --- reading -------------------------------------------------------------------------------- */

/* Answers the read if there is text. Returns whether it has. */
static bool answer_read(struct stream *s, fuse_req_t req, uint64_t off, size_t size)
{
	const char *text;
	size_t n;

	if (off < s->base) {
		s->base = off; /* the old text is forgotten: show the rest there */
	} else if (off >= s->kept_end) {
		stream_forget(s, off);
	}
	stream_fill(s, off, size);
	n = (size_t)MIN(stream_end(s) - MIN(off, stream_end(s)), size);
	if (n == 0) {
		return false;
	}
	text = s->text + (off - s->base);
	if (off >= s->kept_end) {
		n = cut(text, n);
	}
	s->given = off + n;
	/* An interrupted reader reads the same offset again. */
	(void)fuse_reply_buf(req, text, n);
	return true;
}

static void read_end(struct stream_read *r)
{
	DL_DELETE(r->stream->reads, r);
	free(r);
}

static void read_refuse(struct stream_read *r, int answer)
{
	(void)fuse_reply_err(r->req, answer); /* a caller that is gone has lost nothing */
	read_end(r);
}

static void read_interrupted(fuse_req_t req, void *data)
{
	read_refuse(data, EINTR);
}

static void read_wait(struct stream *s, fuse_req_t req, uint64_t off, size_t size)
{
	struct stream_read *r;

	if (fuse_req_interrupted(req)) {
		(void)fuse_reply_err(req, EINTR); /* nothing was read */
		return;
	}
	r = xcalloc(1, sizeof(*r));
	r->stream = s;
	r->req = req;
	r->off = off;
	r->size = size;
	fuse_req_interrupt_func(req, read_interrupted, r);
	DL_APPEND(s->reads, r);
}

static void events_read(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off,
	struct fuse_file_info *fi)
{
	struct stream *s = stream_of(fi);
	uint64_t from = (uint64_t)MAX(off, 0);

	if (fi->lock_owner == 0) { /* sendfile(2), which would stop at the size */
		(void)fuse_reply_err(req, EINVAL);
		return;
	}
	s->begun = true;
	if (size == 0) {
		(void)fuse_reply_buf(req, NULL, 0); /* the caller may be gone */
	} else if (answer_read(s, req, from, size)) {
		return;
	} else if ((fi->flags & O_NONBLOCK) != 0) {
		(void)fuse_reply_err(req, EAGAIN); /* nothing has changed */
	} else {
		read_wait(s, req, from, size);
	}
}

static void answer_reads(struct stream *s)
{
	struct stream_read *r, *next;

	DL_FOREACH_SAFE (s->reads, r, next) {
		if (answer_read(s, r->req, r->off, r->size)) {
			read_end(r);
		}
	}
}

static bool stream_has_more(struct stream *s)
{
	return core_events_pending(s->reader) || s->given < stream_end(s);
}

static void events_poll(struct fs *fs, fuse_req_t req, struct inode *inode,
	struct fuse_pollhandle *ph, struct fuse_file_info *fi)
{
	struct stream *s = stream_of(fi);

	if (ph != NULL) {
		if (s->poller != NULL) {
			fuse_pollhandle_destroy(s->poller); /* the old one is for the same file */
		}
		s->poller = ph;
	}
	(void)fuse_reply_poll(req, stream_has_more(s) ? POLLIN | POLLRDNORM : 0);
}

static void poke(struct stream *s)
{
	if (s->poller != NULL) {
		(void)fuse_lowlevel_notify_poll(s->poller); /* -ENOENT: nobody polls any more */
		fuse_pollhandle_destroy(TAKE(s->poller));
	}
}

/* From the core, outside any request. */
static void on_wake(void *arg)
{
	struct stream *s = arg;

	s->inode->of->made = fs_now(s->fs);
	answer_reads(s);
	poke(s);
}

/* --- opening and closing -------------------------------------------------------------------- */

static void on_idle(uv_timer_t *timer)
{
	struct fs *fs = timer->data;
	struct stream *s;

	DL_FOREACH (fs->report_state->streams, s) {
		if (s->reads != NULL) {
			stream_append(s, IDLE_LINE, strlen(IDLE_LINE));
			answer_reads(s);
		}
	}
}

static void stream_close(struct fs *fs, struct stream *s)
{
	while (s->reads != NULL) {
		read_refuse(s->reads, ESHUTDOWN);
	}
	if (s->poller != NULL) {
		fuse_pollhandle_destroy(s->poller);
	}
	DL_DELETE(fs->report_state->streams, s);
	core_events_close(s->reader);
	ids_free(&fs->handles, s->id);
	free(s->text);
	free(s);
	if (fs->report_state->streams == NULL) {
		(void)uv_timer_stop(&fs->report_state->idle); /* cannot fail */
	}
}

static struct stream *stream_new(struct fs *fs, const struct report_inode *inode)
{
	struct stream *s = xcalloc(1, sizeof(*s));

	s->fs = fs;
	s->inode = inode;
	s->reader = core_events_open(fs->o.core, on_wake, s);
	DL_APPEND(fs->report_state->streams, s);
	if (fs->answer_within_ms != 0 && !uv_is_active((uv_handle_t *)&fs->report_state->idle)) {
		/* Fails only while the timer is closing, when nobody opens files any more. */
		(void)uv_timer_start(&fs->report_state->idle, on_idle, fs->answer_within_ms,
			fs->answer_within_ms);
	}
	return s;
}

static void events_open(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	struct stream *s;

	if ((fi->flags & O_ACCMODE) != O_RDONLY) {
		(void)fuse_reply_err(req, EACCES); /* for root, which the mode does not stop */
		return;
	}
	s = stream_new(fs, report_inode_of(inode));
	s->id = ids_new(&fs->handles, s);
	fi->fh = s->id;
	fi->direct_io = 1;
	fi->noflush = 1;
	if (fuse_reply_open(req, fi) != 0) {
		stream_close(fs, s); /* interrupted: no RELEASE will come */
	}
}

static void events_release(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	stream_close(fs, stream_of(fi));
	(void)fuse_reply_err(req, 0); /* nobody waits for it */
}

/* --- a new process takes over: see fs/takeover/saved.h
 * ----------------------------------------------- */

/* The new process begins with the events that this one has not reported. */
void streams_save(struct fs *fs)
{
	struct stream *s;

	DL_FOREACH (fs->report_state->streams, s) {
		Saved__EventStream w = SAVED__EVENT_STREAM__INIT;

		stream_fill(s, 0, SIZE_MAX);
		w.id = s->id;
		w.inode = s->inode->inode.id;
		w.begun = s->begun;
		w.kept_end = s->kept_end;
		w.first = s->base;
		w.given = s->given;
		w.text = saved_bytes(s->text, s->len);
		SAVE(fs, EVENT_STREAM, event_stream, w.id, &w);
	}
}

int load_event_stream(struct fs *fs, const Saved__EventStream *w)
{
	struct inode *inode = ids_find(&fs->inodes, w->inode);
	struct stream *s;

	if (inode == NULL || inode->ops != &events_ops) {
		return -EPROTO;
	}
	s = stream_new(fs, report_inode_of(inode));
	s->id = w->id;
	ids_put(&fs->handles, s->id, s);
	s->begun = w->begun;
	s->kept_end = w->kept_end;
	s->base = w->first;
	s->given = w->given;
	stream_append(s, (const char *)w->text.data, w->text.len);
	return 0;
}

void streams_shutdown(struct fs *fs)
{
	while (fs->report_state->streams != NULL) {
		stream_close(fs, fs->report_state->streams);
	}
}

/* --- attributes ----------------------------------------------------------------------------- */

static void reply_attr(struct fs *fs, fuse_req_t req, struct inode *inode, uint64_t size)
{
	report_inode_of(inode)->len = size > 0 ? (size_t)size : REPORT_LEN_UNKNOWN;
	report_getattr(fs, req, inode);
}

/* The kernel does not name the descriptor for fstat(2). There may be several: /dev/stdin opens the
 * inode of the descriptor 0 once more. So this is the largest size of them. */
static void events_getattr(struct fs *fs, fuse_req_t req, struct inode *inode)
{
	struct stream *s;
	uint64_t size = 0;

	DL_FOREACH (fs->report_state->streams, s) {
		if (s->inode == report_inode_of(inode)) {
			uint64_t more = core_events_pending(s->reader) ? UNWRITTEN_BYTES : 0;

			size = MAX(size, stream_end(s) + more);
		}
	}
	reply_attr(fs, req, inode, size);
}

/* For lseek(2) to the end, the kernel names the descriptor. */
static void events_getattr_open(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	struct stream *s = stream_of(fi);

	if (!s->begun) {
		guess_count(GUESS_TAIL_FOLLOWS);
		s->begun = true;
		core_events_rewind(s->reader);
		stream_fill(s, 0, SIZE_MAX);
		s->kept_end = stream_end(s);
		s->given = s->kept_end;
	}
	reply_attr(fs, req, inode, stream_end(s));
}

const struct inode_ops events_ops = {
	.getattr = events_getattr,
	.getattr_open = events_getattr_open,
	.forget = report_forget,
	.save = report_save,
	.setattr = report_setattr,
	.open = events_open,
	.release = events_release,
	.read = events_read,
	.poll = events_poll,
};
