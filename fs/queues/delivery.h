/*
 * delivery.h - decides whether a message that was read from the mount is done or has failed.
 *
 * Pure: events go in, and an outcome comes out. tracker.c finds out how processes end; pop.c and
 * deferred_ack.c carry the outcome out.
 *
 *             READ_PART             READ_END             RELEASE
 *      NONE ------------> PARTIAL ------------> READ ---------------> CLOSED
 *       |                  |  ^                 | ^ |                   |
 *       |                  |  +-- UNREAD, or ---+ | |                   |
 *       |                  |      ASK that seeks  | |                   |
 *       +-- READ_END ------|----------------------+ |                   |
 *                          |                        | ASK; RELEASE if   | TIME_UP; EXIT or
 *                          | RELEASE                | nobody is watched | REOPEN that decides
 *                          v                        v                   v
 *                        failed               done or failed      done or failed
 *
 * NACK and UNMOUNT fail the message in each state that has one. GONE ends it without an outcome.
 * Both outcomes lead to NONE.
 *
 * The *worker* is the process that has read the message, together with its ancestors, as a script
 * may read through head(1). A message is done when its reader asks for the next one. Otherwise any
 * failure wins: that of a process of the worker, and at the last close also that of another process
 * that had the file open, unless the worker has outlived it. (A command such as grep(1) inherits
 * the descriptor, and the script decides what its status means.)
 *
 * Always true (delivery_is_valid()):
 *   - only READ and CLOSED have watched processes, and CLOSED has at least one;
 *   - the exit status of a watched process is not known;
 *   - NONE knows of no close.
 */
#ifndef COORDFS_FS_QUEUES_DELIVERY_H
#define COORDFS_FS_QUEUES_DELIVERY_H

#include <stddef.h>

#include "fs/proc/task.h"

/* The journal has these numbers. */
enum delivery_state {
	DELIVERY_NONE,    /* no program has seen a byte of a message */
	DELIVERY_PARTIAL, /* the message was read in part */
	DELIVERY_READ,    /* it was read to its end, and the file is open */
	DELIVERY_CLOSED,  /* the file is closed, and a process that counts still runs */
	DELIVERY_STATES_,
};

/* The reader and its nearest ancestors; arbitrary. Those above count as other processes. */
#define DELIVERY_WORKER_MAX 8

/* Indexes of delivery.processes. */
enum {
	DELIVERY_OTHER,  /* outside the worker: the first that has failed, or the last to close */
	DELIVERY_READER, /* its parent comes next, and so on */
	DELIVERY_PROCESSES = DELIVERY_READER + DELIVERY_WORKER_MAX,
};

struct delivery_process {
	uint32_t pid;      /* 0: none, or a reader in another pid namespace */
	enum task_end end; /* as known since its last close; TASK_GOES_ON without a close */
	bool is_watched;   /* an EXIT may follow */
};

/* Zeros are NONE. saved_states.c saves all of it. */
struct delivery {
	enum delivery_state state;
	struct delivery_process processes[DELIVERY_PROCESSES];
};

enum delivery_event_kind {
	DELIVERY_NEW_READER, /* another process is about to get bytes */
	DELIVERY_READ_PART,  /* the reader gets bytes of the message, but not the last one */
	DELIVERY_READ_END,   /* it gets the last byte */
	DELIVERY_UNREAD,     /* those bytes have not reached it */
	DELIVERY_ASK,        /* a read(2) asks for more */
	DELIVERY_CLOSE,      /* a process closes one descriptor */
	DELIVERY_RELEASE,    /* the last descriptor is closed */
	DELIVERY_EXIT,       /* a watched process exits, or cannot be watched any more */
	DELIVERY_REOPEN,     /* a watched process opens a queue to take messages */
	DELIVERY_TIME_UP, /* the watched processes have outlived the last close for long enough */
	DELIVERY_NACK,    /* a program refuses the message */
	DELIVERY_UNMOUNT, /* the mount ends, while the worker may still be busy */
	DELIVERY_GONE,    /* the message has left this reader in another way */
	DELIVERY_EVENTS_,
};

struct delivery_event {
	enum delivery_event_kind kind;
	struct delivery_process process; /* CLOSE, EXIT; of REOPEN only the pid */
	const uint32_t *worker; /* NEW_READER: DELIVERY_WORKER_MAX pids, the reader first */
	bool by_reader;         /* ASK: the same thread has read the message */
	bool seeks_back;        /* ASK: for bytes of this message */
};

struct delivery_outcome {
	enum delivery_fate {
		DELIVERY_UNDECIDED,
		DELIVERY_DONE,
		DELIVERY_FAILED,
	} fate;
	const char *reason; /* FAILED: a literal for core_pop_blame() */
	bool is_doubtful;   /* FAILED: only because an exit status is unknown */
};

/* Every event is allowed in every state. One that means nothing there changes nothing. */
struct delivery_outcome delivery_step(struct delivery *d, const struct delivery_event *e);
/* The index that a CLOSE of this process uses. */
size_t delivery_index_of(const struct delivery *d, uint32_t pid);
/* The index of the watched process that has closed the file last; DELIVERY_PROCESSES: none. */
size_t delivery_awaited(const struct delivery *d);
bool delivery_is_valid(const struct delivery *d);

#endif
