/*
 * kernel_cache_model.h - a model of one value in the kernel's cache, and a search of all its
 * states.
 *
 * The first program takes a lock, makes one call, and unlocks. One or two other programs make calls
 * without the lock. Another node replaces the value while the lock is free. All of them go on for
 * ever, and any of them may pause between any two steps. The rule: the holder of the lock gets the
 * true size and bytes, or an error.
 *
 *    kernel_cache_kernel.c   the calls, as Linux makes them
 *    kernel_cache_daemon.c   fs/cache/, the other node, and a kill
 *    kernel_cache_model.c    the search
 */
#ifndef COORDFS_TESTS_KERNEL_CACHE_MODEL_H
#define COORDFS_TESTS_KERNEL_CACHE_MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BIT(n) (1u << (n))

#define HOLDER 0
#define PROGRAMS 3
#define OWN_STAT PROGRAMS /* the daemon's own process */

/* A value is a number. 0 is empty, 1 and 2 have the same size, 3 is larger. All fit into a page. */
#define VALUES 4
#define NO_VALUE VALUES
#define LARGEST 2

static inline uint8_t size_of(uint8_t value)
{
	return (uint8_t)((value + 1) / 2);
}

enum call {
	CALL_SEEK,      /* lseek(SEEK_END), on a descriptor with direct I/O */
	CALL_PAGE_SEEK, /* the same on a descriptor that uses the page cache */
	CALL_READ_ON,   /* read(2) from the page cache, in the middle of a version */
	CALL_READ,      /* pread(2) of the whole value from the page cache */
	CALL_COPY,      /* sendfile(2) of the whole value, after what scenario.copies_after says */
	CALL_STAT,      /* fstat(2), or a lookup */
	CALL_CHECK,     /* the lookup of the child of late_size.c */
	CALL_UNLINK,    /* of another name of the value */
	CALL_TOUCH,     /* utimensat(2) or chmod(2) */
	CALL_TRUNCATE,
	CALL_APPEND,
	CALLS,
};

static inline bool is_read(uint8_t call)
{
	return call == CALL_READ || call == CALL_READ_ON;
}

enum step {
	STEP_IDLE,
	STEP_ASKS,     /* the kernel has noted the attribute version; the request waits */
	STEP_PREPARED, /* the same, and the notifier has worked for it */
	STEP_ANSWERED,
	STEP_DROPS_PAGE, /* because the answer has changed the size */
	STEP_USES_SIZE,
	STEP_ASKS_PAGE,
	STEP_GOT_PAGE,
	STEP_COPIES,
};

/* What has changed the attribute version or the size during a call. */
enum cause {
	CAUSE_NONE,
	CAUSE_PROGRAM,
	CAUSE_RECALL,
	CAUSE_STALE_PAGE,
	CAUSE_PREPARATION,
	CAUSE_TAKEOVER,
	CAUSE_DEADLOCK, /* not a wrong result, but none at all */
};

struct program {
	uint8_t call, step;
	uint8_t overtaken; /* the inode's attribute version is newer than the request */
	uint8_t size;      /* in the answer; for CALL_APPEND, where the kernel thinks it ends */
	uint8_t may_cache;
	uint8_t page; /* the value in the page that it has got */
};

struct kernel {
	uint8_t size;
	uint8_t has_attrs;
	uint8_t page; /* a value, or NO_VALUE */
};

enum job {
	JOB_NONE,
	JOB_INVALIDATES,
	JOB_DROPS_PAGE,
	JOB_STORES,
	JOB_LOOKS_UP,
	JOB_ENDS,
};

enum sizing {
	SIZING_KEEP,
	SIZING_RAISE,
	SIZING_SET
};

/* The names are those of struct cached_inode. */
struct daemon {
	uint8_t has_line, tracked, cached, recalled;
	uint8_t view, size, least_size, most_size;
	uint8_t late_size; /* 1 + the size; 0: none */
	uint8_t late_is_over;
	uint8_t has_pages, page_version;
	uint8_t seen[PROGRAMS]; /* of the descriptors for CALL_READ_ON: 1 + the value; 0: none */
	uint8_t told_size;      /* to the holder */
	uint8_t job, job_cause, sizing, refused, again;
};

/* Only bytes, so that states compare with memcmp(). */
struct world {
	uint8_t value;
	uint8_t spoiled_by; /* enum cause: the first one during the holder's call */
	struct kernel k;
	struct daemon d;
	struct program p[PROGRAMS + 1];
};

#define TOLD_ANY_SIZE UINT8_MAX

/* What the daemon knows of the holder's lock. */
enum lock_kind {
	LOCK_OF_KNOWN_PROCESS,
	LOCK_OF_UNKNOWN_PROCESS, /* taken by mkdir(1), over HTTP, or hidden from /proc */
	LOCK_NOT_COUNTED,        /* not part of the design */
};

enum copy_start {
	AFTER_FSTAT,
	AFTER_OPEN,
	AFTER_GRANT,   /* for the holder; other programs make no request before their copies */
	AFTER_NOTHING, /* not part of the design: a grant does not wait for the kernel */
};

struct scenario {
	unsigned calls[PROGRAMS]; /* BIT(enum call) */
	bool idle_recalls;        /* the line may go at any time: another node sets a time, or it is
				     evicted */
	bool kills;
	enum copy_start copies_after;
	enum lock_kind lock;

	/* The other design: callers rely on their own answers for a smaller size. A recall then
	 * waits until they have used them, and does not invalidate unless the kernel has pages. */
	bool trusts_answers;
	bool gives_up_waiting; /* after a time, or because /proc does not show the caller */

	/* Parts of the design that are left out. */
	bool ignores_late_sizes;
	bool reads_before_late_size; /* page readers do not wait until it is over */
	bool forgets_told_size;      /* in a takeover */
	bool stat_leaves_size;       /* also while a lock is held */
	bool ignores_result;         /* of its own lookup */
};

struct search;

struct verdict {
	/* BIT(enum cause) for each way in which the rule is broken. Telling the causes of wrong
	 * results apart takes many states, so that is done only with `trusts_answers`. */
	unsigned causes;
	size_t states;
};

/* Visits all states. Prints the shortest way to each cause that is not among `expected`. */
struct verdict model_check(const struct scenario *sc, unsigned expected);

/* --- between the files of the model --------------------------------------------------------- */

const struct scenario *search_scenario(const struct search *s);
/* `next` follows the state that is being visited. `who`: a program, or -1. */
void search_step(struct search *s, const struct world *next, int who, const char *what);
/* The same for an event that need not happen, and so does not end a deadlock. */
void search_event(struct search *s, const struct world *next, int who, const char *what);
/* The holder gets a wrong result in the state that is being visited. */
void search_fault(struct search *s, enum cause cause);

void kernel_steps(struct search *s, const struct world *w);
/* Raises the attribute version of the inode. `who`: the program that does it, or -1. */
void kernel_touch(struct world *w, int who, enum cause cause);
bool kernel_page_is_locked(const struct world *w);
bool kernel_inode_is_locked(const struct world *w);

void daemon_steps(struct search *s, const struct world *w);

#endif
