/*
 * internal.h - the state of fs/inotify/, and the functions that its files share.
 */
#ifndef COORDFS_FS_INOTIFY_INTERNAL_H
#define COORDFS_FS_INOTIFY_INTERNAL_H

#include "include/coordfs/cache/changes.h"
#include "fs/cache/cache.h"
#include "fs/inotify/inotify.h"
#include "fs/inotify/worker.h"
#include "fs/schedule/schedule.h"
#include "fs/takeover/journal.h"

#define RUNNERS_MAX 8   /* arbitrary; more than one are needed only while a call is blocked */
#define FAILURES_MAX 10 /* of a call whose path has changed; arbitrary */
#define MISSED_NAME ".coordfs-missed"
#define NO_PROCESS_DETAIL "events wait, as coordd cannot start a process"

/* A worker, as the loop sees it. */
struct runner {
	int socket;
	bool ends; /* it gets no more orders */
	uv_poll_t poll;
	struct inotify *in;
	uint64_t secret;        /* names and numbers the private directory */
	uint32_t pid;           /* in its requests; 0: none has come yet */
	struct scheduled *call; /* borrowed; NULL: idle */
	uint64_t since_ms;      /* uv_now() at which `call` was last set */
	/* The rest is about that call. */
	struct worker_order order;
	uint64_t dirs[2];       /* of its names; 0: the private directory */
	uint64_t serial;        /* numbers its stand-ins */
	struct call_name newer; /* a file that has lost its entry to the call; dir 0: none */
	bool shows_own[2];      /* the name was last answered with its file's inode */
	bool may_change;        /* a request that changes names is still to come */
	bool is_displaced;      /* it was refused, as it would take a name from a newer file */
};

struct reverted_file {
	uint64_t file;
	UT_hash_handle hh;
};

struct inotify {
	struct fs *fs;
	struct schedule *schedule;           /* borrowed: fs->schedule */
	struct journal_inotify *record;      /* borrowed: in the journal */
	bool listens;                        /* changes get calls */
	bool has_orphans;                    /* a predecessor's worker may live */
	struct runner *runners[RUNNERS_MAX]; /* owned, or NULL */
	struct reverted_file *reverted;      /* owned: values whose events wait for a comparison */
	uv_timer_t timer;
	uint64_t tidy_ms; /* uv_now() at which idle workers and queues are looked for again */
	struct {
		uint64_t began_ms; /* uv_now() of the first question of a restart */
		uint64_t seen_ms;  /* of its last one */
		uint64_t index;    /* it waits for the events up to this log index */
	} drain;
	uint64_t secret; /* random; a runner's is this plus its slot */
	uint64_t serial; /* of the next call; begins after those secrets */
};

static inline uint64_t inotify_now_ms(const struct inotify *in)
{
	return uv_now(in->fs->loop);
}

/* --- inotify.c ------------------------------------------------------------------------------ */

/* Begins the calls that can begin, and sets the timer. Not while the core applies a change. */
void inotify_run(struct inotify *in);

/* --- names.c -------------------------------------------------------------------------------- */

/* May somebody watch the value or directory? A watch keeps its inode in the kernel. */
bool inotify_knows(struct inotify *in, uint64_t file);
/* The inode that lookups return, or NULL. */
struct cached_inode *inotify_inode(struct inotify *in, uint64_t file);
/* The file was renamed, on any machine. That does not move an entry that a lookup or a call has
 * dropped, so changes on this mount get calls until its last writer has closed it. */
void inotify_note_rename(struct inotify *in, uint64_t file);
/* The inode that the worker gets for the name; NULL: a stand-in. */
struct cached_inode *call_inode(struct inotify *in, const struct call_name *n);
/* The name of `s`, at which the worker finds a stand-in, or the file's own inode. */
struct call_name name_with_stand_in(const struct core_stored *s);
struct call_name name_with_inode(struct inotify *in, const struct core_stored *s);
/* A call on the name of `s`, whose directory hears of it. */
struct call call_on(
	struct inotify *in, enum call_op op, const struct core_stored *s, uint64_t since);
/* Adds a call on each inode of the file: on all, or on those that lookups no longer return
 * (docs/internals/decisions/0014). No directory hears of these. */
void add_unnamed(
	struct inotify *in, enum call_op op, const struct core_stored *s, bool all, uint64_t since);
/* Makes MISSED_NAME appear, be written and go in the directory, if that may be watched. */
void add_missed(struct inotify *in, uint64_t dir, uint64_t since);

/* --- changes.c, compare.c ------------------------------------------------------------------- */

void changes_repeat(struct inotify *in, const struct core_change *change);
/* A lost write is taken back: each name of the value gets the events of a write. */
void changes_revert(struct inotify *in, uint64_t file);
/* Adds calls for what has changed in the directory after this log index. */
void compare_dir(struct inotify *in, uint64_t dir, uint64_t since);
/* The same for all that the kernel has. */
void compare_all(struct inotify *in, uint64_t since);

/* --- runners.c ------------------------------------------------------------------------------ */

/* Would a call get a worker now? */
bool runners_have_room(const struct inotify *in);
/* Only if they have. The call stays waiting if no worker can be started. */
void runners_begin(struct inotify *in, struct scheduled *call);
bool runners_exist(const struct inotify *in);
void runners_end_idle(struct inotify *in, uint64_t idle_ms);
void runners_shutdown(struct inotify *in);

/* --- results.c ------------------------------------------------------------------------------ */

/* Ends or repeats the runner's call. `result`: as the worker gives it. */
void results_take(struct runner *r, int result);

/* --- answer.c ------------------------------------------------------------------------------- */

/* Writes the path by which the kernel has the directory. False: there is none that fits. */
bool answer_path(struct inotify *in, uint64_t dir, char ret_path[PATH_MAX]);
/* Does the runner's call rename a directory's own inode into another parent? */
bool answer_moves_dir(const struct runner *r);
/* Tells the journal whether a worker may still send a request that changes names. */
void answer_note_danger(struct inotify *in);

#endif
