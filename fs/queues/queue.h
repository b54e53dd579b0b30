/*
 * queue.h - the state of queues/: its inodes, open descriptions, and the functions its files share.
 *
 *    dir.c     the directory: names, looked up and listed
 *    inode.c   inodes and their attributes
 *    change.c  requests that create, remove or rename a queue, or set its attributes
 *    file.c    open, close and stat of a queue's file
 *    push.c    write(2)
 *    tail.c    decides whether the text after the last newline is a job; no I/O
 *    last_line.c  close(2) of a written queue: pushes that text
 *    pop.c     read(2) that takes messages
 *    ack.c     NAME@ack: fsync(2) that ends a job
 *    poll.c    poll(2)
 *    size.c    the size that a reader sees
 *    delivery.c  decides whether a message that was read is done or has failed; no I/O
 *    tracker.c   turns what processes do into events of delivery.c
 *    closer.c  finds out how a process ends that has closed the file
 *    deferred_ack.c  keeps the last message of a closed file in flight until its outcome
 *    burst.c   reports a failed reader that may have lost messages in its buffer
 *    peek.c    read(2) that takes nothing
 *    taken.c   NAME@taken: the messages taken last
 *    wait.c    NAME@wait: read(2) that waits until the queue is empty
 *    xattr.c   extended attributes
 *    saved_queues.c, saved_states.c  the records for a takeover
 *
 * Each open description has an inode of its own: a lookup never returns an inode that is open, or
 * that another thread has just looked up, but another one of the same queue. There are two reasons.
 * The kernel allows only one write(2) of an inode at a time, while producers should commit in
 * parallel. And it does not say by which descriptor an extended attribute is asked for, while
 * `user.coordfs.nack` is about one descriptor.
 */
#ifndef COORDFS_FS_QUEUE_H
#define COORDFS_FS_QUEUE_H

#include <fcntl.h>
#include <uthash.h>

#include "include/coordfs/queue.h"
#include "fs/base/rooms.h"
#include "fs/base/timeout.h"
#include "fs/proc/exits.h"
#include "fs/proc/task.h"
#include "fs/queues/delivery.h"
#include "fs/queues/tail.h"

#define QUEUE_FILE_NAME_MAX (CORE_NAME_MAX + sizeof CORE_QUEUE_DEAD - 1)
#define QUEUE_TAKEN_MS 600000 /* for so long NAME@taken keeps a message; arbitrary */
/* A node knows all that was committed before its last push began. For so long after that moment, a
 * writer's open trusts this memory, and a write without a newline trusts that there is a majority.
 * So rename(2), chmod(2) and chown(2) of a queue return only when this time has passed since their
 * commit. It must be above the time of a push. */
#define QUEUE_TRUST_MS 100
#define QUEUE_WARN_EVERY_MS 60000 /* for a warning that each job would repeat; arbitrary */
/* The kernel splits a call into requests of 256 pages. For io_uring and Linux AIO, it sends them
 * all, whatever the answer to the first is. A request above this size may be followed by such a
 * piece: the margin to 1 MiB is for buffers that do not fill their pages. */
#define QUEUE_PIECE_BYTES CORE_MESSAGE_MAX

enum queue_view {
	QUEUE_FILE,
	QUEUE_PEEK,        /* NAME@peek: reading takes nothing */
	QUEUE_DRAIN,       /* NAME@drain: reading an empty queue ends the file */
	QUEUE_TAKEN,       /* NAME@taken: the messages taken last */
	QUEUE_DELAYED,     /* NAME@delayed: as NAME@peek, for the delayed messages */
	QUEUE_WAIT,        /* NAME@wait */
	QUEUE_BATCH,       /* NAME@batch: a read takes as many messages as fit */
	QUEUE_BATCH_DRAIN, /* NAME@batch@drain */
	QUEUE_ACK,         /* NAME@ack: a job is done by fsync(2) */
	QUEUE_ACK_DRAIN,   /* NAME@ack@drain */
	QUEUE_VIEWS_,
};

/* For what is written through an open inode. */
struct queue_schedule {
	uint64_t delay_ms;
	uint64_t at_unix_ms;
	size_t key_len;
	char key[CORE_KEY_MAX + 1];
};

/* Where the messages of a description go. The core makes a queue that is gone anew. */
struct queue_target {
	uint64_t queue;
	size_t name_len;
	char name[QUEUE_FILE_NAME_MAX];
	uint32_t uid;
	uint32_t gid;
	uint32_t mode;
	struct queue_schedule schedule;
};

struct queue_inode_key {
	uint64_t queue;
	uint64_t view;
};

/* A number of 0.5.0, which all inodes with this key keep: fs/base/st_ino.h. */
struct kept_st_ino {
	struct queue_inode_key key;
	uint64_t st_ino;
	UT_hash_handle hh;
};

struct queue_inode {
	struct inode inode;
	/* The queue's serial; 0 for the dead letters, not there yet, of the queue `of`. */
	struct queue_inode_key key;
	uint64_t of;
	uint64_t nlookup;
	struct queue_handle *handles;    /* utlist; owned */
	struct queue_inode *prev, *next; /* fs->queue_state->inodes */
	bool free;                       /* in fs->queue_state->free_inodes: a lookup may find it */
	bool reopen_logged;
	uint32_t looker; /* the thread that looked it up and has not opened it; 0: none */
	UT_hash_handle hh;
	/* The queue's attributes as the kernel was last told. */
	uid_t uid;
	gid_t gid;
	mode_t mode;
	off_t size; /* as told; not lowered while open, or grep(1) would see a hole */
	struct queue_schedule schedule; /* zeros while it is not open */
	size_t name_len;
	char name[QUEUE_FILE_NAME_MAX + 1];
};

struct queue_item;
struct queue_read;
struct queue_push;
struct queue_peek;
struct queue_wait;

/* A process that has closed a file. Zeros: none. */
struct queue_closer {
	enum task_end end;
	bool status_lost;         /* `end` is TASK_SUCCEEDS only for lack of a source of statuses */
	uint32_t pid;             /* of a process that is watched */
	struct exit_watch *watch; /* owned; or NULL */
};

/* A delivery, and the means to watch its processes. */
struct queue_tracker {
	struct delivery delivery;
	struct queue_closer closers[DELIVERY_PROCESSES]; /* of those that are watched */
	uint32_t status_lost_pid; /* a process that only counts as successful; 0: none */
};

/* Messages that a reader has taken in a row, some of them too quickly to work on them. */
struct queue_burst {
	uint64_t taken;
	uint64_t quick;
	uint64_t last_ms;           /* uv_now() of the last quick read */
	struct queue_closer closer; /* the reader */
};

/* An open file description. */
struct queue_handle {
	uint64_t id; /* in fs->handles */
	struct fs *fs;
	struct queue_inode *inode;        /* borrowed: lives while it has handles */
	struct queue_handle *prev, *next; /* inode->handles */
	uint64_t number;         /* identifies the reader; never used again by this mount */
	struct core_task reader; /* the process that has the message in flight */
	uint32_t opener;         /* the thread; 0: unknown */
	int access;              /* O_RDONLY, O_WRONLY, O_RDWR */
	bool walks;   /* O_NOFOLLOW or O_NOATIME, as programs that read whole trees use */
	bool packets; /* opened with O_DIRECT: see queue_is_packet() */
	bool lost;    /* the rest of what it was reading has ended with the predecessor */

	/* push.c */
	struct tail tail;
	/* Under whole_lines: the process that began the tail, once it has closed the file. */
	struct queue_closer first_writer;
	struct queue_push *pushes; /* utlist; under way in the core */
	bool stopped;              /* a write was refused because coordd stops */
	off_t write_piece_off; /* a write here would follow bytes that were not taken; 0: none */

	/* pop.c */
	bool drains;              /* an empty queue is the end of the file */
	struct queue_read *reads; /* utlist; waiting, oldest first */
	struct queue_item *items; /* utlist; messages asked for; the first is read now or next */
	size_t n_items;
	struct core_batch *batch;     /* borrowed: further messages are on their way; or NULL */
	bool batched;                 /* they have been joined to the first */
	bool may_read_vectors;        /* some read was not known to have a single buffer */
	struct queue_tracker tracker; /* of the first message */
	char *text;                   /* owned: a message that is read in parts */
	size_t text_len;
	size_t text_at;
	off_t begun_off;      /* file offset at which the first message begins */
	size_t begun_len;     /* with its newline */
	off_t read_off;       /* file offset of the last read */
	size_t read_size;     /* of the last read that got bytes; 0 after a takeover */
	off_t read_piece_off; /* the end of the last request, if it was large and got less; or 0 */
	bool written;         /* a write(2) has moved the file offset since */
	size_t pace;          /* number of messages to ask for; grows with a fast reader */
	unsigned in_vain;     /* times in a row that no message came ahead */
	unsigned pass;        /* messages to read before asking ahead again */
	uint64_t answered_ns; /* uv_hrtime() of the last answer */
	uint64_t idle_ms;     /* uv_now(): then unread messages go back */
	uint64_t inherited;   /* message that the predecessor had in flight; 0: none */
	uint32_t inherited_attempt;
	bool inherited_in_parts; /* the new one makes `text` anew */
	bool stocked;            /* on fs->queue_state->stocked */
	struct queue_handle *stock_prev, *stock_next;
	struct fuse_pollhandle *poller; /* owned */
	fuse_req_t check; /* a poll(2) without a timeout, which waits for the owner; or NULL */
	struct due check_due;

	struct queue_burst burst; /* burst.c */

	/* ack.c */
	fuse_req_t fsync;                       /* waits for the log; or NULL */
	struct core_confirmation *confirmation; /* borrowed, while `fsync` waits */
	struct timeout fsync_timeout;

	/* size.c */
	bool follows;   /* the reader has sought the end before its first read */
	bool has_grown; /* and has asked for the size since */

	/* taken.c */
	uint64_t taken_from; /* range of the text that is shown */
	uint64_t taken_to;

	/* wait.c, which also uses `peeked` */
	uint64_t died;            /* core_queue_info.died at open(2) */
	struct queue_wait *waits; /* utlist */

	/* peek.c */
	uint64_t peek_until; /* id of the last message that is shown */
	uint64_t peek_id;    /* lowest id of the next message */
	uint64_t peek_off;   /* file offset of the next message */
	char *peeked;        /* owned: the lines before `peek_off` */
	size_t peeked_len;
	struct queue_peek *peeks; /* utlist; waiting for the store, oldest first */
};

struct queue_state {
	struct queue_inode *inodes;         /* utlist; all */
	struct queue_inode *free_inodes;    /* uthash; those that a lookup may return */
	struct kept_st_ino *kept_st_inos;   /* uthash; owned */
	struct queue_question *questions;   /* utlist; asked of the queues' owners */
	struct queue_change *changes;       /* utlist; under way */
	struct queue_last_line *last_lines; /* utlist; of closed descriptions, not pushed yet */
	struct queue_deferred_ack *deferred_acks; /* utlist */
	struct queue_exit_wait *exit_waits;       /* utlist; oldest first */
	size_t n_exit_waits;
	struct exits *exits;          /* owned */
	uv_poll_t exits_poll;         /* of exits_fd(), if there is one */
	uint64_t warn_ms;             /* uv_now(): the next lost exit status may be logged */
	uint64_t unacked_warn_ms;     /* likewise, for a read before fsync(2) in NAME@ack */
	struct queue_handle *stocked; /* utlist; those with messages that were fetched ahead */
	uv_timer_t stock;             /* runs while `stocked` is not empty */
	struct taken_queue *taken;    /* uthash by queue */
	size_t taken_bytes;           /* of all messages in `taken` */
	size_t write_pollers;         /* descriptions that poll for room */
	uint64_t trusted_until_ms;    /* clock_boot_ms(): see QUEUE_TRUST_MS */
	uint64_t last_number;         /* of a description or a last line */
	struct {
		void (*done)(void *ctx); /* NULL: fs_finish_lines() was not called */
		uint64_t until_ms;       /* uv_now() */
		struct due poll;
	} stop;
};

static inline struct queue_inode *queue_inode_of(struct inode *inode)
{
	return CONTAINER_OF(inode, struct queue_inode, inode);
}

static inline struct queue_handle *queue_handle_of(const struct fuse_file_info *fi)
{
	return (struct queue_handle *)(uintptr_t)fi->fh;
}

/* --- queues/saved_queues.c: as in struct inode_ops -------------------------------------------- */

void queue_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner);

/* --- inode.c -------------------------------------------------------------------------------- */

/* Returns an inode that is not open, for thread `tid`, and counts a lookup, which the caller gives
 * back with queue_inode_forget(). */
struct queue_inode *queue_inode_get(
	struct fs *fs, uint64_t queue, struct core_name name, enum queue_view view, uint32_t tid);
/* Makes an inode that has no number and no name yet. */
struct queue_inode *queue_inode_new(struct fs *fs, const struct queue_inode_key *key);
void queue_inode_forget(struct fs *fs, struct queue_inode *q, uint64_t nlookup);
/* Call this when the handles of the inode have changed. May free it. */
void queue_inode_used(struct fs *fs, struct queue_inode *q);
/* Reads the queue's present state, which for NAME@delayed is that of the delayed messages; false:
 * it is gone. */
bool queue_inode_info(struct fs *fs, struct queue_inode *q, struct core_queue_info *ret_info);
/* The queue's serial, or that of the queue whose dead letters these are. */
static inline uint64_t queue_inode_serial(const struct queue_inode *q)
{
	return q->key.queue != 0 ? q->key.queue : q->of;
}

/* Is the inode of dead letters that do not exist yet? Then describes them as an empty queue. */
bool queue_inode_is_none(struct fs *fs, struct queue_inode *q, struct core_queue_info *ret_info);
/* Has the queue reached its limit of messages? */
bool queue_inode_is_full(struct fs *fs, struct queue_inode *q);
void queue_inode_stat(struct fs *fs, struct queue_inode *q, struct stat *ret_st);
/* st_ino of a queue's file in one of its views. */
uint64_t queue_st_ino(const struct fs *fs, struct queue_inode_key key);
/* After a takeover: replaces the numbers of 0.5.0, except those of open queues. */
void queue_inodes_renumber(struct fs *fs);

/* --- change.c: each answers `req` ----------------------------------------------------------- */

void queue_change_create(struct fs *fs, fuse_req_t req, struct core_name name, mode_t mode,
	const struct fuse_file_info *fi);
/* The kernel has checked the rights to `queue`, and not to a newer one of this name. */
void queue_change_remove(struct fs *fs, fuse_req_t req, struct core_name name, uint64_t queue);
void queue_change_rename(
	struct fs *fs, fuse_req_t req, struct core_name from, uint64_t queue, struct core_name to);
void queue_change_attr(
	struct fs *fs, fuse_req_t req, struct queue_inode *q, const struct stat *attr, int to_set);
/* For setxattr(2) of a limit. */
void queue_change_limit(struct fs *fs, fuse_req_t req, struct queue_inode *q,
	const struct core_queue_attr *attr, uint32_t mask);
/* For setxattr(2) that removes or requeues the message with this public id; 0: all dead letters. */
void queue_change_move(
	struct fs *fs, fuse_req_t req, struct queue_inode *q, bool requeue, uint64_t id);
/* Does a change that is committed still wait for QUEUE_TRUST_MS? */
bool queue_changes_linger(const struct fs *fs);
void queue_changes_shutdown(struct fs *fs);

/* --- file.c --------------------------------------------------------------------------------- */

/* Thread `tid` opens the inode. */
struct queue_handle *queue_handle_new(
	struct fs *fs, struct queue_inode *q, int flags, uint32_t tid);
/* Is the description in packet mode? The flags of the request are not enough, as dd(1) removes
 * O_DIRECT for the last block. */
static inline bool queue_is_packet(const struct queue_handle *h, int flags)
{
	return h->packets || (flags & O_DIRECT) != 0;
}

void queue_handle_close(struct fs *fs, struct queue_handle *h);
/* Does reading through the handle take nothing? */
bool queue_handle_peeks(const struct queue_handle *h);

/* --- push.c --------------------------------------------------------------------------------- */

void queue_write(struct fs *fs, fuse_req_t req, struct inode *inode, const char *data, size_t size,
	off_t off, struct fuse_file_info *fi);
/* A write of the predecessor has failed, and may have continued the tail. */
void queue_write_lost(struct queue_handle *h, size_t size, off_t off);
/* Is a write under way that ends without a newline? */
bool queue_push_leaves_text(const struct queue_handle *h);
void queue_push_close(struct queue_handle *h);
void queue_target_of(struct queue_handle *h, struct queue_target *ret_target);
/* The result borrows from `to`. */
struct core_push queue_target_push(
	const struct queue_target *to, const struct core_bytes *messages, size_t n);
/* The log has answered a push that began at this clock_boot_ms(): see QUEUE_TRUST_MS. */
void queue_note_commit(struct fs *fs, uint64_t began_ms);
/* tail_step(), which also logs a text that is dropped. */
struct tail_action queue_tail_step(struct queue_handle *h, const struct tail_event *e);
/* The queue that would get the tail: if the open one is gone, the one that has its name now. */
bool queue_of_last_line(struct queue_handle *h, struct core_queue_info *ret_info);

#define QUEUE_WRITER_TEXT_MAX                                                                      \
	(TRACE_NAME_BYTES(QUEUE_FILE_NAME_MAX) + TRACE_NAME_BYTES(CORE_COMMAND_MAX) + 32)
/* Names the queue and the writer of the tail for the log, in `text` of that size. Returns it. */
const char *queue_writer_text(const struct queue_handle *h, char *text);

/* --- last_line.c ---------------------------------------------------------------------------- */

/* Answers close(2). If nobody else seems to have the file open, first pushes the unterminated last
 * line, without waiting for room. */
void queue_last_line_flush(struct queue_handle *h, fuse_req_t req);
/* Before a write(2): drops the text if the process that began it has failed since its close. */
void queue_last_line_check_writer(struct queue_handle *h);
/* Ends the description: pushes what is left of the last line, and nobody waits for the result. */
void queue_last_line_release(struct queue_handle *h);
void queue_last_lines_shutdown(struct fs *fs);
void queue_last_lines_save(struct fs *fs);
void queue_last_lines_taken_over(struct fs *fs);

/* --- pop.c ---------------------------------------------------------------------------------- */

/* Has a program got any of the first message? */
static inline bool queue_pop_has_begun(const struct queue_handle *h)
{
	return h->tracker.delivery.state != DELIVERY_NONE;
}

/* Was the first message read to its end? */
static inline bool queue_pop_is_read(const struct queue_handle *h)
{
	return h->tracker.delivery.state == DELIVERY_READ;
}

void queue_pop_read(struct queue_handle *h, fuse_req_t req, size_t size, off_t off, int flags);
void queue_pop_close(struct queue_handle *h);
/* A new process takes over: gives back what nobody has begun to read. false: there is such a
 * message at this moment. */
bool queue_pop_settles(struct queue_handle *h);
/* The message that is being read, or was; its id is 0 if there is none. */
struct core_message queue_pop_message(const struct queue_handle *h);
/* Takes over h->inherited. */
void queue_pop_inherit(struct queue_handle *h);
/* Is there a message in hand? */
bool queue_pop_has(const struct queue_handle *h);
/* Has the message for the next read come? */
bool queue_pop_has_next(const struct queue_handle *h);
/* For poll(2): is a message there? If not, asks for one. */
bool queue_pop_expect(struct queue_handle *h);
/* Gives the message in hand back as failed. false: there is none. */
bool queue_pop_nack(struct queue_handle *h, uint64_t delay_ms);
/* Takes the message that was read from the description. The caller must end the pop. */
struct core_pop *queue_pop_take(struct queue_handle *h);

/* --- ack.c ---------------------------------------------------------------------------------- */

static inline bool queue_needs_ack(const struct queue_handle *h)
{
	return h->inode->key.view == QUEUE_ACK || h->inode->key.view == QUEUE_ACK_DRAIN;
}

/* Must a read of this size get no bytes, because it only fills the buffer behind the job? */
bool queue_ack_ends_read(const struct queue_handle *h, size_t size);
/* Must a read fail, because the last job is not acknowledged? Then this logs it. */
bool queue_ack_refuses_read(struct queue_handle *h);
/* The worker has tried to end its job, so it may read the next one, also after a kill. */
void queue_ack_job_is_over(struct queue_handle *h);
void queue_fsync(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);
void queue_ack_close(struct queue_handle *h);

/* --- poll.c --------------------------------------------------------------------------------- */

/* Takes `ph`. */
void queue_poll(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_pollhandle *ph,
	struct fuse_file_info *fi);
void queue_poll_close(struct queue_handle *h);
/* Notifies the handle's poller. */
void queue_poke(struct queue_handle *h);
/* For core_listener. */
void queue_room_changed(void *ctx, uint64_t queue);

/* --- tracker.c ------------------------------------------------------------------------------ */

/* For an event that has no arguments. */
struct delivery_outcome queue_track(struct queue_tracker *t, enum delivery_event_kind kind);
/* h->reader is about to get bytes of the message. */
void queue_track_read(struct queue_handle *h, bool to_end);
/* Thread `tid` reads. */
struct delivery_outcome queue_track_ask(struct queue_handle *h, uint32_t tid, bool seeks_back);
/* Thread `tid` closes one descriptor. */
void queue_track_close(struct queue_handle *h, uint32_t tid);
struct delivery_outcome queue_track_release(struct queue_tracker *t);
/* While a release has no outcome: the process for queue_closer_await(), and the end of its wait. */
struct queue_closer *queue_tracker_awaited(struct queue_tracker *t);
struct delivery_outcome queue_track_wait_end(struct queue_tracker *t, bool is_time_up);
/* Looks at the watched processes of an open description. */
void queue_tracker_refresh(struct queue_tracker *t);
/* Watches the processes that t->delivery, which the predecessor has saved, names. */
struct delivery_outcome queue_tracker_inherit(struct fs *fs, struct queue_tracker *t);

/* --- closer.c ------------------------------------------------------------------------------- */

void queue_closer_reset(struct queue_closer *c);
/* Notes how the thread that closes the file ends. `watch`: if it goes on, watch its process. */
void queue_closer_is(struct fs *fs, struct queue_closer *c, uint32_t tid, bool watch);
/* Watches a process that the predecessor has watched. Without c->watch, c->end is final. */
void queue_closer_inherit(struct fs *fs, struct queue_closer *c, uint32_t pid, enum task_end end);
/* Updates c->end to what is known now, and returns it. */
enum task_end queue_closer_end(struct queue_closer *c);
/* Calls `done` later, when c->end is final: TASK_GOES_ON after `limit_ms`, or when the process
 * opens a queue to take messages. `c` is borrowed until then. false: c->end is final already. */
bool queue_closer_await(struct fs *fs, struct queue_closer *c, uint64_t limit_ms,
	void (*done)(void *arg), void *arg);
/* The thread opens a queue to take messages: ends the waits for its process. */
void queue_closers_reopen(struct fs *fs, uint32_t tid);
void queue_closers_open(struct fs *fs);
void queue_closers_shutdown(struct fs *fs);

/* --- deferred_ack.c ------------------------------------------------------------------------- */

/* Carries out the outcome of a release, or waits for one. Takes `pop`, and the tracker of `h`. */
void queue_ack_defer(struct queue_handle *h, struct core_pop *pop, struct delivery_outcome outcome);
void queue_deferred_acks_save(struct fs *fs);
void queue_deferred_acks_taken_over(struct fs *fs);

/* --- burst.c -------------------------------------------------------------------------------- */

/* The reader asks for the next message, `took_ns` after it got the last one. */
void queue_burst_count(struct queue_handle *h, uint64_t took_ns);
/* Thread `tid` closes one descriptor. */
void queue_burst_flush(struct queue_handle *h, uint32_t tid);
void queue_burst_close(struct queue_handle *h);

/* --- size.c --------------------------------------------------------------------------------- */

void queue_getattr(struct fs *fs, fuse_req_t req, struct inode *inode);
/* For inode_ops.getattr_open: with direct I/O, the kernel names a descriptor only for lseek(2). */
void queue_seek_end(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);
/* Answers a read by which tail(1) looks for old lines. false: it is another read. */
bool queue_read_old_lines(struct queue_handle *h, fuse_req_t req, off_t off);

/* --- peek.c --------------------------------------------------------------------------------- */

void queue_peek_open(struct queue_handle *h);
void queue_peek_read(struct queue_handle *h, fuse_req_t req, size_t size, off_t off, int flags);
/* For a mapping, however the file was opened. */
void queue_peek_map(struct queue_handle *h, fuse_req_t req, size_t size, off_t off);
void queue_peek_close(struct queue_handle *h);

/* --- taken.c -------------------------------------------------------------------------------- */

/* Acknowledges a message that `by` has read, and keeps a copy for a while. */
void queue_taken_ack(
	struct fs *fs, uint64_t queue, const struct core_task *by, struct core_pop *pop);
void queue_taken_open(struct queue_handle *h);
void queue_taken_read(struct queue_handle *h, fuse_req_t req, size_t size, off_t off);
/* Length of all kept messages as lines. */
size_t queue_taken_bytes(const struct fs *fs, uint64_t queue);
/* Writes one line for each run of messages that the same process took, with the time, latest first.
 * Returns the length. */
size_t queue_taken_by(const struct fs *fs, uint64_t queue, char *text, size_t size);
void queue_taken_forget(struct fs *fs, uint64_t queue);
void queue_taken_shutdown(struct fs *fs);

/* --- wait.c --------------------------------------------------------------------------------- */

void queue_wait_open(struct queue_handle *h);
void queue_wait_read(struct queue_handle *h, fuse_req_t req, size_t size, off_t off, int flags);
void queue_wait_close(struct queue_handle *h);

/* --- xattr.c -------------------------------------------------------------------------------- */

void queue_getxattr(
	struct fs *fs, fuse_req_t req, struct inode *inode, const char *name, size_t size);
void queue_setxattr(struct fs *fs, fuse_req_t req, struct inode *inode, const char *name,
	const char *value, size_t size);
void queue_listxattr(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size);
void queue_questions_shutdown(struct fs *fs);

#endif
