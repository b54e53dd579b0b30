/*
 * commit.h - what the files of a commit share: see include/coordfs/cache/commit.h.
 *
 *   commit_stage.c  takes its changes, and stages the values
 *   commit_plan.c   follows its keys: which lines it needs, whether it is refused, and its command
 *   commit.c        its steps
 *
 *   OPEN --stage--> STAGES --main memory has all--> OPEN
 *     +----run----> STAGES --all is submitted--> QUEUED, if costly --> PINS --> FLIES --> OPEN
 *                                                  ^                              |
 *                                                  +--- a directory has changed --+
 *
 * The commit's command follows those of its staged values without waiting for them, so a node that
 * has the lines needs one round of the log.
 */
#ifndef COORDFS_CORE_CACHE_COMMIT_H
#define COORDFS_CORE_CACHE_COMMIT_H

#include "include/coordfs/cache/commit.h"
#include "core/cache/op.h"

enum commit_deed {
	COMMIT_ONLY_REMOVES,
	COMMIT_PUTS_VALUE,
	COMMIT_PUTS_LINK,
	COMMIT_PUTS_DIRECTORY,  /* with all that is written below its key */
	COMMIT_KEEPS_DIRECTORY, /* and sets its attributes */
};

/* What happens to a name in a directory that exists. */
struct commit_change {
	uint64_t hash; /* of the key */
	struct core_name key;
	bool removes; /* before the deed */
	enum commit_deed deed;
	uint32_t number; /* of the staged value */
	uint64_t bytes;  /* as in ValuePut */
	unsigned set;
	struct core_cache_attr attr;
	UT_hash_handle hh; /* commit->changes: those that put come in the order of their numbers */
	char text[];       /* of the key */
};

struct commit_condition {
	struct core_commit_condition is; /* its key is owned */
	uint64_t found_version, found_names;
};

struct commit_pin {
	uint64_t key;
	bool change; /* false: a condition reads the line */
};

/* Ascending and unique, so that commits and changes of names cannot deadlock. */
struct commit_pins {
	struct commit_pin *of; /* owned */
	size_t n, cap;
};

enum commit_step {
	COMMIT_OPEN,
	COMMIT_STAGES,
	COMMIT_QUEUED,
	COMMIT_PINS,
	COMMIT_FLIES,
};

struct core_commit {
	struct node *node; /* borrowed */
	struct core_commit_user user;
	struct core_author author;
	uint64_t stage;
	uint64_t incarnation; /* in which it has begun to stage; 0: none yet */
	/* Not ST_OK: a part has failed, and so does all that follows. */
	struct core_commit_result failure;

	/* commit_stage.c */
	struct commit_change *changes;       /* uthash; owned */
	struct commit_condition *conditions; /* owned */
	size_t n_conditions, conditions_cap;
	size_t n_changes;   /* as CORE_COMMIT_CHANGES_MAX counts them */
	uint32_t n_staged;  /* values that a change puts */
	uint64_t n_below;   /* names below these */
	uint64_t weight;    /* the names in the keys of changes and conditions */
	uint64_t key_bytes; /* of these keys */
	uint64_t lease, token;
	struct core_name lock;      /* owned */
	struct staged_dir *dirs;    /* uthash; owned */
	struct commit_load *loads;  /* utlist; owned: until main memory has them */
	struct commit_load *unsent; /* borrowed: the first of these that is not submitted */
	struct commit_part {
		size_t n_entries, n_names;
		uint64_t weight;
		/* Owned: for each write. One without an index gets that of the commit. */
		uint64_t *versions;
		size_t n_writes, cap;
	} part;

	/* commit.c */
	enum commit_step step;
	bool runs;       /* STAGES: the commit follows */
	bool is_checked; /* STAGES: all machines can apply it */
	bool is_freed;
	bool is_unstaging;
	uint64_t index;          /* of its entry, if that has succeeded; otherwise 0 */
	struct core_cache_op op; /* waits for one line after the other, and has pinned them */
	struct commit_pins pins;
	size_t n_pinned;
	size_t n_asked; /* lines that were asked for ahead */
	size_t n_sent;  /* pinned lines whose changes are submitted */
	uint64_t since_ms;
	core_commit_fn *done; /* NULL: no caller waits */
	void *arg;
	struct core_commit_result result;
	struct core_commit *prev, *next;               /* caches->commits */
	struct core_commit *answer_prev, *answer_next; /* caches->commit_answers; NULL: not there */
};

/* Only the first failure counts. */
static inline void commit_fail(struct core_commit *c, enum status st, enum core_commit_miss miss)
{
	if (c->failure.status == ST_OK) {
		c->failure = (struct core_commit_result){st, miss};
	}
}

/* Take the first part off `rest`, which is not empty. */
static inline struct core_name commit_next_part(struct core_name *rest)
{
	const char *slash = memchr(rest->bytes, '/', rest->len);
	const struct core_name part = {rest->bytes,
		slash != NULL ? (size_t)(slash - (const char *)rest->bytes) : rest->len};
	const size_t taken = MIN(part.len + 1, rest->len);

	*rest = (struct core_name){(const char *)rest->bytes + taken, rest->len - taken};
	return part;
}

/* commit_stage.c */
/* Submit the staged values in order, as far as the store has their bytes and the user's window has
 * room. The node lives. `landed` gets the results, with their loads. */
void commit_send_loads(struct core_commit *c, command_fn *landed);
bool commit_waits_for_store(const struct core_commit *c);
/* May free the commit. */
typedef void commit_go_on_fn(struct core_commit *c);
/* Free the load. Calls `go_on` for its commit, and for those that have waited for room. */
void commit_load_landed(
	struct commit_load *l, const struct command *result, commit_go_on_fn *go_on);
void commit_free_windows(struct node *n);
/* The result of a put. Returns the commit of the thing; NULL: it has none. */
struct core_commit *commit_load_stored(
	struct node *n, const struct stored_thing *thing, enum status st);
/* Drop the values that are not submitted. */
void commit_drop_loads(struct core_commit *c);
void commit_free_changes(struct core_commit *c);
/* Pack a command of the commit, with its format and its token. The caller frees the bytes. */
ProtobufCBinaryData commit_pack(const struct core_commit *c, Wire__Command *command);
/* The attributes of something new in a directory with the attributes `in`. */
struct core_cache_attr commit_new_attr(
	const struct core_commit *c, const struct core_cache_attr *in, enum core_commit_type type);

/* commit_plan.c */
struct commit_plan {
	struct commit_pins pins; /* owned by the caller */
	bool is_costly;
	/* These are right only if the commit has pinned `pins`. */
	struct core_commit_result result;
	ProtobufCBinaryData command; /* with ST_OK, if it was asked for; owned by the caller */
};

struct commit_plan commit_plan(struct core_commit *c, bool with_command);

#endif
