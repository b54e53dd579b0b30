/*
 * tail.c - the state machine of the text after the last newline: tail.h draws it.
 */
#include "fs/queues/tail.h"

#include "include/coordfs/check.h"
#include "include/coordfs/util.h"

#define WRITER_KILLED "Its writer was killed"
#define WRITER_FAILED "Its writer has exited with an error"

static const struct tail_action go_on = {.kind = TAIL_GO_ON};

static bool has_text(enum tail_state state)
{
	return state == TAIL_OPEN || state == TAIL_LEFT || state == TAIL_CUT ||
	       state == TAIL_UNENDED;
}

static bool ends_line(const struct tail_event *e)
{
	return e->size > 0 && e->data[e->size - 1] == '\n';
}

static void clear(struct tail *t)
{
	free(TAKE(t->text));
	t->state = TAIL_EMPTY;
	t->len = t->cap = 0;
	t->is_mixed = false;
	t->refused = 0;
}

static struct tail_action drop(struct tail *t, const char *reason)
{
	const struct tail_action action = {.kind = TAIL_DROP, .len = t->len, .reason = reason};

	clear(t);
	return action;
}

/* At once, or the next writer's first line would begin with the text. But a script that has begun
 * the line will also end it, and that end is no job either. */
static struct tail_action drop_of_killed(struct tail *t, bool is_mixed)
{
	const struct tail_action action = drop(t, WRITER_KILLED);

	t->state = is_mixed ? TAIL_SKIPPING : TAIL_EMPTY;
	return action;
}

/* --- write(2) ------------------------------------------------------------------------------- */

static void cut(struct tail *t)
{
	if (has_text(t->state)) {
		t->state = TAIL_CUT;
	}
}

static struct tail_action skip(struct tail *t, const struct tail_event *e)
{
	const char *end = memchr(e->data, '\n', e->size);

	if (end == NULL) {
		return (struct tail_action){.kind = TAIL_SKIP, .len = e->size};
	}
	clear(t);
	return (struct tail_action){.kind = TAIL_SKIP, .len = (size_t)(end - e->data) + 1};
}

static struct tail_action refuse(struct tail *t, const struct tail_event *e)
{
	clear(t);
	if (!ends_line(e) && e->writer.pid != 0) {
		t->state = TAIL_REFUSING;
		t->refused = e->writer.pid;
	}
	return (struct tail_action){.kind = TAIL_REFUSE};
}

static struct tail_action on_write(struct tail *t, const struct tail_event *e)
{
	if (t->state == TAIL_SKIPPING) {
		return skip(t, e);
	}
	if (t->state == TAIL_REFUSING) {
		if (e->writer.pid == t->refused) {
			return refuse(t, e);
		}
		clear(t);
	}
	cut(t); /* until the write succeeds, so that a program can repeat a failed one */
	return go_on;
}

static void on_written(struct tail *t, const struct tail_event *e)
{
	if (e->has_lines || t->state == TAIL_REFUSING) {
		clear(t);
	}
	t->follows_lines = t->follows_lines || e->has_lines;
	if (e->size == 0 || t->state == TAIL_SKIPPING) {
		return;
	}
	if (t->len == 0) {
		t->first_pid = e->writer.pid;
	}
	GROW(t->text, t->cap, t->len + e->size);
	memcpy(t->text + t->len, e->data, e->size);
	t->is_mixed = t->is_mixed || (t->len > 0 && e->writer.pid != t->writer.pid);
	t->len += e->size;
	t->writer = e->writer;
	t->writer_end = TASK_ENDS;
	t->state = TAIL_OPEN;
}

/* --- close(2) ------------------------------------------------------------------------------- */

static struct tail_action on_writer_close(struct tail *t, const struct tail_event *e)
{
	t->writer_end = e->end;
	if (e->end == TASK_KILLED) {
		return drop_of_killed(t, t->is_mixed);
	}
	if (t->state == TAIL_OPEN || t->state == TAIL_LEFT) {
		t->state = e->has_left ? TAIL_LEFT : TAIL_OPEN;
	}
	return go_on;
}

/* Nobody seems to continue the text. */
static struct tail_action finish(struct tail *t, bool whole_lines)
{
	struct tail_action action = {.kind = TAIL_PUSH, .len = t->len};

	if (whole_lines) {
		/* The text stays: a process that was overlooked may yet write the rest of the line,
		 * and that rest alone would be half a job. */
		t->state = TAIL_UNENDED;
		action.kind = TAIL_DROP;
		action.reason = "The queue has the setting whole_lines";
		return action;
	}
	if (t->follows_lines && t->writer_end >= TASK_ENDS) {
		return drop(t, t->writer_end == TASK_ENDS
				       ? "Its writer may have failed: its exit status is unknown"
				       : WRITER_FAILED);
	}
	action.text = TAKE(t->text);
	clear(t);
	return action;
}

static struct tail_action on_release(struct tail *t, const struct tail_event *e)
{
	struct tail_action action = go_on;

	if (t->state == TAIL_OPEN || t->state == TAIL_LEFT) {
		action = finish(t, e->whole_lines);
	} else if (t->state == TAIL_CUT) {
		action = drop(t, "The next write has failed");
	}
	clear(t);
	return action;
}

/* --- events --------------------------------------------------------------------------------- */

static struct tail_action step(struct tail *t, const struct tail_event *e)
{
	switch (e->kind) {
	case TAIL_WRITE:
		return on_write(t, e);
	case TAIL_TOO_LONG:
		return refuse(t, e);
	case TAIL_WRITTEN:
		on_written(t, e);
		return go_on;
	case TAIL_WRITE_KILLED:
		if (!has_text(t->state)) {
			return go_on;
		}
		return drop_of_killed(t, t->is_mixed || e->writer.pid != t->writer.pid);
	case TAIL_WRITE_LOST:
		cut(t);
		return go_on;
	case TAIL_WRITER_CLOSE:
		return has_text(t->state) ? on_writer_close(t, e) : go_on;
	case TAIL_ABANDONED:
		if (!has_text(t->state)) {
			return go_on;
		}
		return drop(t, e->end == TASK_KILLED ? WRITER_KILLED : WRITER_FAILED);
	case TAIL_LAST_CLOSE:
		return t->state == TAIL_LEFT ? finish(t, e->whole_lines) : go_on;
	case TAIL_RELEASE:
		return on_release(t, e);
	case TAIL_EVENTS_:
		break;
	}
	UNREACHABLE();
}

struct tail_action tail_step(struct tail *t, const struct tail_event *e)
{
	const struct tail_action action = step(t, e);

	ASSERT(tail_is_valid(t));
	ASSERT(action.kind != TAIL_PUSH || !e->whole_lines);
	return action;
}

bool tail_is_valid(const struct tail *t)
{
	return t->state < TAIL_STATES_ && t->writer_end <= TASK_KILLED &&
	       has_text(t->state) == (t->len > 0) && (t->len > 0 || !t->is_mixed) &&
	       (t->state == TAIL_REFUSING) == (t->refused != 0);
}
