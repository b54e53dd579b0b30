/*
 * journal.h - the memory in which each coordd of a node keeps what its guard and its successor
 * need: see docs/internals/takeover.md.
 *
 *   | struct journal_head | slots of holders | first half: records | second half: records |
 *
 * Records are appended to one half. When most of them are outdated, the others are copied to the
 * other half. coordd may be killed between any two stores, so a record counts only when `head->end`
 * is behind it. The successor goes on in the same memory.
 */
#ifndef COORDFS_FS_JOURNAL_H
#define COORDFS_FS_JOURNAL_H

#include <stdbool.h>
#include <sys/uio.h>

#include "include/coordfs/core.h"
#include "include/coordfs/journal.h"
#include "fs/base/notifier_record.h"
#include "fs/proc/sharers.h"

/* The head has no room for longer requests, which only write(2) makes, and longer answers. */
#define JOURNAL_REQUEST_MAX 4096u
#define JOURNAL_ANSWER_MAX 12032u
/* Arbitrary, and more locks than the programs of a machine hold. */
#define JOURNAL_HOLDERS_MAX 262144u

enum journal_mount {
	JOURNAL_NO_MOUNT,
	JOURNAL_MOUNT_UNSAVED, /* no successor can go on with the mount */
	JOURNAL_MOUNT_SAVED,
	/* Saved, but a worker of fs/inotify/ may send a request that must not be carried out.
	 * Releases that do not know of workers do not know this value either, and mount anew. */
	JOURNAL_MOUNT_HAS_WORKERS,
};

/* fs/inotify/ */
struct journal_inotify {
	uint64_t index;          /* the changes up to this log index have had their events; or 0 */
	uint32_t root_is_unused; /* the kernel has never looked cache/ up */
	uint32_t has_workers;    /* as in enum journal_mount */
};

/* daemon/supervision/crashes.h */
struct journal_crashes {
	uint32_t running;  /* the last coordd has not ended by itself */
	uint32_t count;    /* in the present series */
	uint64_t until_ms; /* the series ends then */
};

/* daemon/supervision/succession.h */
struct journal_successor {
	struct core_task task;
	uint32_t generation; /* of the guard that it follows */
};

/* The numbers of the last grants: holders.h */
struct journal_grants {
	uint64_t last;
	uint64_t to_client; /* over HTTP */
	uint64_t to_lease;  /* of the cluster */
};

/* Processes that may have missed the lost signal, since that was last logged: signaller.h */
struct journal_misses {
	uint32_t n_unsent;
	uint32_t unsent_pid; /* the last one, as is the next */
	int32_t unsent_error;
	uint32_t n_unsearched;
	uint32_t unsearched_pid;
};

/* daemon/supervision/last_resort.h */
struct journal_hang {
	uint32_t looked_at; /* by coordd's loop: see proc_note_looks_in() */
	char text[124];     /* where a predecessor hung, until the status has it; or "" */
};

struct journal_head {
	char magic[16];
	uint64_t owner;      /* identifies the data directory and the boot: journal_file.h */
	uint64_t end;        /* of the last record: offset in the memory */
	uint32_t incomplete; /* a record is missing for lack of room: no successor can take over */
	uint32_t lost;       /* holders were signalled: no successor may resume the session */
	uint32_t unused;     /* keeps the layout of 0.2.0 */
	uint32_t supervised; /* the guard is a supervisor, which a successor must not kill */
	uint64_t drained;    /* not 0: a planned restart has drained the node at this log index */
	struct journal_lease lease;

	/* The guard. */
	struct core_task guard;
	uint32_t generation; /* of that guard; older ones end */
	int32_t signo;
	uint32_t listing_ms;   /* half of the time that the guard has for its signals */
	uint32_t gave_up;      /* coordd cannot go on: signal the holders when it has ended */
	uint64_t signalled_ms; /* the last `lease.guard_ms` at which a guard has signalled */
	uint32_t n_holders;    /* later slots were never used */

	/* The mount. */
	uint32_t mount; /* enum journal_mount */
	/* The kernel may know inodes and open descriptions by numbers below these. */
	uint64_t inodes_end;
	uint64_t handles_end;
	/* The answer that is being given to the kernel, which may have it or not. It counts,
	 * together with its records, when `end` has reached `answer_end`. */
	uint64_t answer_end;
	uint32_t answer_len; /* 0: none */
	_Alignas(8) uint8_t answer[JOURNAL_ANSWER_MAX];
	/* The beginning of the request that is being handled; its length is 0 if there is none. */
	_Alignas(8) uint8_t request[JOURNAL_REQUEST_MAX];

	/* 0.3.0 leaves these alone, and they are zero in its journals. */
	struct notifier_record notifier;
	struct journal_crashes crashes;
	struct journal_inotify inotify;
	struct journal_successor successor;
	struct notifier_record pruner;
	uint64_t sole_voter; /* the incarnation that has led without another voter at its last turn
			      */
	uint64_t paused_ms;  /* when a planned restart has last stopped taking requests */
	uint64_t search_ms;  /* the longest search of signaller.h since coordd has last looked */
	struct journal_grants grants;
	struct journal_misses misses;
	struct journal_hang hang;
};

enum journal_slot_kind {
	JOURNAL_BY_FILE,
	JOURNAL_BY_NAME,   /* the lock outlives the mount */
	JOURNAL_OPEN_FILE, /* `held` is 0, so 0.5.0 takes the slot for a free one */
};

/* A process that holds a lock, or an open file of a lock or a value: holders.h. */
struct journal_holder {
	uint32_t held;
	uint32_t kind;         /* enum journal_slot_kind */
	uint64_t signalled_ms; /* as in the head; 0: no guard has signalled it */
	union {
		struct {
			struct core_task holder;
			struct core_task opener;
		};
		struct open_file open;
	};
	uint64_t inos[2]; /* st_ino of the file; 0: none */
};

_Static_assert(sizeof(struct open_file) <= 2 * sizeof(struct core_task), "the released layout");

struct journal;

/* Says which limit of this process leaves no room for a journal, and what to do; NULL: none. */
const char *journal_obstacle(void);
/* These two take `fd`, also if they fail with -errno. journal_create() empties the file.
 * journal_open() fails with -EPROTO if the file is no journal of this format. */
int journal_create(int fd, struct journal **ret_journal);
int journal_open(int fd, struct journal **ret_journal);
/* Accepts NULL. */
void journal_close(struct journal *j);
int journal_fd(const struct journal *j);
struct journal_head *journal_head(struct journal *j);
struct journal_holder *journal_holders(struct journal *j);
/* Adds a slot for a holder. False: there is no room. */
bool journal_add_holder(struct journal *j);
void journal_set_lease(struct journal *j, const struct journal_lease *lease);

/* Indexes the records of an opened journal, whose writer has ended. Call this before the functions
 * below. Damaged records are dropped, and make the journal incomplete. */
void journal_recover(struct journal *j);
/* Returns a copy of the records with kinds from `first` to below `end`, by kind, and then in the
 * order of their first appearance. The caller frees it with one free(). */
struct journal_record *journal_read(
	const struct journal *j, uint32_t first, uint32_t end, size_t *ret_n);
/* Replaces the record; `bytes` NULL: removes it. */
void journal_put(struct journal *j, uint32_t kind, uint64_t id, const void *bytes, size_t len);
void journal_putv(
	struct journal *j, uint32_t kind, uint64_t id, const struct iovec *iov, int count);
/* Is there a record of this kind? Looks at all records. */
bool journal_has(const struct journal *j, uint32_t kind);
/* Removes all records with kinds from `first` to below `end`. */
void journal_remove_kinds(struct journal *j, uint32_t first, uint32_t end);
/* Removes all that the journal has about the mount. */
void journal_clear_mount(struct journal *j, enum journal_mount mount);
/* The records of the mount are complete. */
void journal_mount_saved(struct journal *j);
/* Says whether JOURNAL_MOUNT_HAS_WORKERS applies, now and whenever the mount is saved. */
void journal_set_workers(struct journal *j, bool has_workers);

/* Begins a transaction: records that are put from here on count together, at journal_commit(). */
void journal_begin(struct journal *j);
/* Commits the transaction together with an answer to the kernel, which a successor would repeat.
 * False: the answer is too long, and nothing is committed. */
bool journal_commit_answer(struct journal *j, const struct iovec *iov, int count);
/* Does the open transaction have a record? */
bool journal_has_uncommitted(struct journal *j);
/* Also forgets that answer: the kernel has it. */
void journal_commit(struct journal *j);

#endif
