/*
 * tail.c - the text after the last newline: is it a last line, or half of one?
 *
 * Programs write their buffer when it is full, wherever the line is, so a program that is killed or
 * crashes leaves half a line. Only the process that wrote the text can tell: the shell or a wrapper
 * may have the file open for longer, and end well. The writer always closes the file, at the latest
 * when it exits, and that close shows how it ends.
 *
 * The text is dropped if its writer is killed. After whole lines it is also dropped, unless another
 * process continues it, if its writer exits with an error or the writer's end is unknown. Text
 * without lines before it is mostly `printf job`, which must work wherever coordd runs.
 */
#include <inttypes.h>

#include "include/coordfs/util.h"
#include "fs/queues/queue.h"

void queue_tail_clear(struct queue_tail *t)
{
	free(TAKE(t->text));
	t->len = t->cap = 0;
	t->is_mixed = false;
}

void queue_tail_append(struct queue_tail *t, uint32_t tid, const char *data, size_t size)
{
	if (size == 0) {
		return;
	}
	GROW(t->text, t->cap, t->len + size);
	if (tid != t->writer.tid) {
		const uint32_t before = t->writer.pid;

		task_of(tid, &t->writer);
		t->is_mixed = t->is_mixed || (t->len > 0 && t->writer.pid != before);
	}
	memcpy(t->text + t->len, data, size);
	t->len += size;
	t->writer_end = TASK_ENDS;
	t->writer_has_left = false;
}

size_t queue_tail_skip(struct queue_tail *t, const char *data, size_t size)
{
	const char *end;

	if (!t->skips) {
		return 0;
	}
	end = memchr(data, '\n', size);
	t->skips = end == NULL;
	return end == NULL ? size : (size_t)(end - data) + 1;
}

/* The log does not get the text, which may be private. */
static void drop(struct queue_handle *h)
{
	char queue[TRACE_NAME_BYTES(QUEUE_FILE_NAME_MAX)],
		command[TRACE_NAME_BYTES(CORE_COMMAND_MAX)];
	struct queue_tail *t = &h->tail;

	TRACE(&h->fs->o.trace, TRACE_WARN, "queue.line_dropped",
		"queue=%s command=%s pid=%" PRIu32 " bytes=%zu text=\"the text after the last "
		"newline may be half a job, and was not pushed. Its writer %s\"",
		trace_name(queue, h->inode->name, h->inode->name_len),
		trace_name(command, t->writer.command, strlen(t->writer.command)), t->writer.pid,
		t->len, delivery_failure_text(t->writer_end));
	queue_tail_clear(t);
}

bool queue_tail_note_close(struct queue_handle *h, uint32_t tid)
{
	struct queue_tail *t = &h->tail;

	/* If the writer is unknown, any process may be the writer. */
	if (t->writer.pid != 0 && tid != t->writer.tid && task_process(tid) != t->writer.pid) {
		return false;
	}
	t->writer_end = task_end_of(tid);
	/* At once, or the next writer's first line would begin with the tail. But a script that has
	 * begun the line will also end it, and that end is no job either. */
	if (t->writer_end == TASK_KILLED) {
		t->skips = t->is_mixed;
		drop(h);
	}
	return true;
}

bool queue_tail_finish(struct queue_handle *h)
{
	if (h->tail.follows_lines && h->tail.writer_end >= TASK_ENDS) {
		drop(h);
		return false;
	}
	return true;
}
