/*
 * tail.h - keeps the text after the last newline of a description, and decides whether it is a job.
 *
 * Pure: events go in, and an action comes out. push.c sends the events of write(2), and
 * last_line.c those of close(2).
 *
 *               WRITTEN            WRITER_CLOSE            LAST_CLOSE with
 *      EMPTY -------------> OPEN <--------------> LEFT ----- whole_lines -----> UNENDED
 *       ^ |                 ^  |                  |  |                             |
 *       | | TOO_LONG        |  | WRITE      WRITE |  | LAST_CLOSE                  | WRITE
 *       | v         WRITTEN |  v                  |  v                             |
 *       | REFUSING          CUT <-----------------+  pushed or dropped: EMPTY      |
 *       |  |                 ^-----------------------------------------------------+
 *       +--+-- SKIPPING <-- a killed process has continued the line of another one
 *     the line ends
 *
 * RELEASE leads to EMPTY from everywhere, and pushes only the text of OPEN and LEFT.
 *
 * In a queue with whole_lines, the text never becomes a job without its newline, and is dropped as
 * soon as the process that began it fails. Elsewhere its fate is a guess. Programs write their
 * buffer when it is full, wherever the line is, so a program that crashes leaves half a line. Only
 * the close of the process that wrote the text shows how it ends: a shell may have the file open
 * for longer, and end well. The text is dropped if its writer is killed. After whole lines it is
 * also dropped if its writer exits with an error, or if its end is unknown. Text without lines
 * before it is mostly `printf job`, which must work wherever coordd runs.
 *
 * Always true (tail_is_valid()):
 *   - exactly OPEN, LEFT, CUT and UNENDED have text, and only text can be mixed;
 *   - exactly REFUSING has a refused process.
 */
#ifndef COORDFS_FS_QUEUES_TAIL_H
#define COORDFS_FS_QUEUES_TAIL_H

#include <stddef.h>

#include "fs/proc/task.h"

/* The journal has these numbers. */
enum tail_state {
	TAIL_EMPTY,
	TAIL_OPEN,     /* the writer of the text has the file open */
	TAIL_LEFT,     /* it has closed its last descriptor */
	TAIL_CUT,      /* the write that continues the text is under way, or has failed */
	TAIL_UNENDED,  /* a close has failed for lack of the newline, but may not be the last one */
	TAIL_SKIPPING, /* the text was dropped, and so is the rest of its line */
	TAIL_REFUSING, /* a line is too long: its writer's writes fail until one ends the line */
	TAIL_STATES_,
};

/* Zeros are EMPTY. saved_states.c saves all of it. */
struct tail {
	enum tail_state state;
	char *text; /* owned */
	size_t len;
	size_t cap;
	bool follows_lines;       /* the description has pushed whole lines */
	struct core_task writer;  /* the process that wrote the end of the text */
	bool is_mixed;            /* another process wrote its beginning */
	enum task_end writer_end; /* at the writer's last close; before that, TASK_ENDS */
	uint32_t refused;         /* a pid; 0: none */
	uint32_t first_pid;       /* the process that began the text; 0: unknown */
};

enum tail_event_kind {
	TAIL_WRITE,        /* a write(2) of `data` begins */
	TAIL_TOO_LONG,     /* its first line is too long for a message */
	TAIL_WRITTEN,      /* it has succeeded, and `data` is its text after the last newline */
	TAIL_WRITE_KILLED, /* its process is killed while it waits */
	TAIL_WRITE_LOST,   /* it has failed because coordd was killed */
	TAIL_WRITER_CLOSE, /* the writer of the text closes one descriptor */
	TAIL_ABANDONED,    /* under whole_lines, the process that began the text has failed */
	TAIL_LAST_CLOSE,   /* after a close, nobody seems to have the file open */
	TAIL_RELEASE,      /* the last descriptor is closed for certain */
	TAIL_EVENTS_,
};

struct tail_event {
	enum tail_event_kind kind;
	const char *data; /* WRITE, TOO_LONG, WRITTEN */
	size_t size;
	/* The process that writes. WRITTEN needs all of it; TOO_LONG, WRITE_KILLED, and WRITE in
	 * REFUSING need the pid. */
	struct core_task writer;
	bool has_lines; /* WRITTEN: it has pushed lines, of which the first began with the text */
	enum task_end end; /* WRITER_CLOSE, ABANDONED */
	bool has_left;     /* WRITER_CLOSE: the writer has no further descriptor of the file */
	bool whole_lines;  /* from WRITER_CLOSE on: the setting of the queue */
};

struct tail_action {
	enum tail_action_kind {
		TAIL_GO_ON,
		TAIL_SKIP,   /* answer the write with `len`, and push nothing */
		TAIL_REFUSE, /* fail the write */
		TAIL_PUSH,   /* push `text` */
		TAIL_DROP,   /* log that `len` bytes are no job; a LAST_CLOSE fails */
	} kind;
	char *text; /* PUSH: the caller frees it */
	size_t len;
	const char *reason; /* DROP: a literal sentence, without its full stop */
};

/* Every event is allowed in every state. One that means nothing there changes nothing. */
struct tail_action tail_step(struct tail *t, const struct tail_event *e);
bool tail_is_valid(const struct tail *t);

#endif
