/*
 * history.h - what a front-end may ask of the node about the past of values.
 *
 * A history is kept for a name at the top of cache/. Paths begin with that name, and have no empty
 * part, no "." and no "..". Moments are Unix microseconds. The rules of coordfs/core.h hold here.
 *
 * Each answer has all that was committed when the question came. An answer about a moment never
 * changes, unless that moment is dropped or passed twice by the clock, or the bytes are erased.
 */
#ifndef COORDFS_HISTORY_HISTORY_H
#define COORDFS_HISTORY_HISTORY_H

#include "include/coordfs/author.h"
#include "include/coordfs/core.h"
#include "include/coordfs/rights.h"

/* All releases must agree on these numbers, since they decide what the state keeps. */
#define HISTORY_BYTES_DEFAULT (UINT64_C(64) << 20)
#define HISTORY_BYTES_MIN (UINT64_C(1) << 20)
#define HISTORY_BYTES_TOTAL (UINT64_C(1) << 30) /* the sum of the limits of all histories */
/* Also the default. One command may make or drop so many entries, in one turn of each server. */
#define HISTORY_ENTRIES_MAX 100000u
/* clang-format off */
#define RANGE_HISTORY_BYTES(type) {QUANTITY_##type, HISTORY_BYTES_MIN, HISTORY_BYTES_TOTAL}
#define RANGE_HISTORY_ENTRIES {QUANTITY_COUNT, 1, HISTORY_ENTRIES_MAX}
/* clang-format on */
#define HISTORY_ENTRY_OVERHEAD 512u /* an entry counts with this, its path and the former size */
/* The content of a directory with a longer path is not kept, and cannot be asked for. */
#define HISTORY_DIR_PATH_MAX 4095u
#define HISTORY_PATH_MAX (HISTORY_DIR_PATH_MAX + 1 + CORE_NAME_MAX)

#define HISTORY_READ_MAX (2u << 20) /* bytes in one answer */
#define HISTORY_PAGE_MAX 1000u      /* names or changes in one answer */
#define HISTORY_LATEST 100u         /* moments that HISTORY_ASK_MOMENTS lists */

/* Snapshots and frames have the numbers of the enums in this file: add new ones at the end. */
enum history_type {
	HISTORY_NOTHING,
	HISTORY_VALUE,
	HISTORY_DIRECTORY,
	HISTORY_SYMLINK,
	HISTORY_TYPES_
};

/* What a path was at some moment. */
struct history_stat {
	enum history_type type;
	uint32_t mode, uid, gid;
	uint32_t links;
	bool erased;   /* its bytes are forgotten */
	uint64_t file; /* the same for all names of a value */
	uint64_t size;
	uint64_t mtime_ns; /* 0 for a directory */
};

enum history_change {
	HISTORY_CREATED,
	HISTORY_WRITTEN,
	HISTORY_ATTRIBUTES, /* the mode, the owner, the mtime, or the number of links */
	HISTORY_REMOVED,
	HISTORY_EXPIRED,
	HISTORY_MOVED_AWAY,
	HISTORY_MOVED_HERE,
	HISTORY_REPLACED, /* by a rename */
	HISTORY_CHANGES_
};

struct history_setting {
	struct core_name dir;
	uint32_t owner; /* of the directory when the history was set */
	uint64_t keep_ms;
	uint64_t max_bytes, max_entries;
	uint64_t bytes, entries;
	uint64_t since_us; /* the earliest moment that can be read */
};

/* The user who asks. */
struct history_user {
	uint32_t uid;
	bool privileged; /* need not be the owner */
	uint64_t bearer; /* the token of the HTTP API, for its quota; 0: none */
};

/* The first part of a path, which names its history. */
struct core_name history_dir_of(struct core_name path);
/* The right that a token needs for the history of this path. Returns `ret_access`. */
struct access *history_access(struct core_name path, struct access *ret_access);

/* --- questions -------------------------------------------------------------------------------- */

enum history_ask {
	HISTORY_ASK_STAT,    /* with an empty path: has any history this moment? */
	HISTORY_ASK_READ,    /* `len` bytes from `offset` on */
	HISTORY_ASK_LIST,    /* in the order of the names; with an empty path, the kept ones */
	HISTORY_ASK_CHANGES, /* of the path and all below it; with an empty one, only settings */
	HISTORY_ASK_MOMENTS, /* of the latest changes in all histories */
	HISTORY_ASKS_
};

/* Lists of all histories have only those that the user may read. */
struct history_question {
	enum history_ask ask;
	struct history_user user;
	struct core_name path;
	uint64_t at_us;
	bool follow; /* symbolic links within the kept directory; the answer then has `way` */
	uint64_t offset;
	uint32_t len;
	struct core_name after_name; /* LIST: from the answer before; empty: the first page */
	uint64_t before_serial;      /* CHANGES: likewise; 0: the newest */
};

/* Why an answer has ST_NOT_FOUND. */
enum history_miss {
	HISTORY_ABSENT, /* the path did not exist at that moment */
	HISTORY_NOT_KEPT,
	HISTORY_TOO_EARLY,
	HISTORY_FUTURE,
	HISTORY_CLOCK_SET_BACK, /* so it passes that moment twice */
	HISTORY_ERASED,
	HISTORY_BAD_LINK, /* a symbolic link leaves the kept directory, or links form a loop */
	HISTORY_MISSES_
};

/* A name of a listing, a change, or a moment. */
struct history_item {
	struct core_name name;    /* of a change: the path */
	struct history_stat stat; /* of a change: only the last type and size */
	uint64_t time_us;
	enum history_change change;
	struct core_author author;
	struct core_name
		target; /* of a link in a listing; empty: erased, or the server is too old */
};

/*
 * All pointers are borrowed for the callback. Besides the failures of any operation:
 *
 * ST_NOT_FOUND   see `miss`
 * ST_DENIED      the user is not the history's owner
 * ST_FORBIDDEN   the token of this machine may not write all of the directory
 * ST_IS_DIR, ST_NOT_DIR
 * ST_TOO_BIG     the path is too long
 * ST_BYTES_LOST  the store does not have the bytes
 * ST_TOO_OLD     a server runs a release without histories
 */
struct history_answer {
	enum status status;
	enum history_miss miss;
	struct history_stat stat;       /* of the path */
	const struct history_stat *way; /* the directories that were searched, also on failure */
	size_t n_way;
	const struct history_item *items; /* changes and moments: the newest first */
	size_t n_items;
	const struct history_setting *settings; /* CHANGES, and with HISTORY_TOO_EARLY */
	size_t n_settings;
	const void *data;
	size_t len;
	/* Not empty, not 0: another page follows, even if this one has no items. */
	struct core_name after_name;
	uint64_t before_serial;
	uint64_t erased; /* core_history_erase(): the number of entries */
};

struct core_history_op;
typedef void core_history_fn(void *arg, const struct history_answer *answer);

struct core_history_op *core_history_ask(
	struct core *c, const struct history_question *q, core_history_fn *done, void *arg);

/* --- changes ---------------------------------------------------------------------------------- */

/*
 * Set or change the history of `to->dir`, or end it with `keep_ms` 0. Only that and the two limits
 * are read; a limit of 0 stays as it is, or gets its default.
 *
 * ST_NOT_FOUND, ST_NOT_DIR  a new history needs an existing directory
 * ST_NO_SPACE               HISTORY_BYTES_TOTAL, or the quota of a token, would be exceeded
 */
struct core_history_op *core_history_set(struct core *c, const struct history_setting *to,
	struct history_user user, core_history_fn *done, void *arg);
/* Erase the former bytes of the path and of all below it, and those of the same values under other
 * names in this history. ST_NOT_FOUND: there is no history. */
struct core_history_op *core_history_erase(struct core *c, struct core_name path,
	struct history_user user, core_history_fn *done, void *arg);

/* The callback will not be called. A change may still happen. */
void core_history_cancel(struct core *c, struct core_history_op *op);

#endif
