/*
 * value.h - the tree of cached values: names, attributes, bytes.
 *
 * This is the main memory of the cache: it is in the log and survives any crash. Changes that a
 * node has not written back yet are only on that node (core/cache/image.c), and the nodes agree
 * among themselves on which of them may write (core/cache/home.c). The state machine carries out a
 * command of any node.
 *
 * A value is identified by the index of the entry that created it, whatever its name becomes. A
 * large value is written by several commands, which build a draft that belongs to a session:
 *
 *   value --begin--> value + draft --bytes--> ... --end--> the draft is the value
 *                       |
 *                       +-- its session ends or is resumed --> value, as it was
 *
 * Several nodes may write back the same value at a time: the one that changed it, and nodes that
 * had it before and make sure that their changes are not lost (core/cache/image.c). Each change
 * builds on the one before, so the highest revision wins, whatever the order of arrival.
 *
 * A hidden value is removed with the session that created it, unless it was written to.
 *
 * A value may have several names, by link(2). The value itself has the first one. Each further name
 * is a struct value of its own in its directory, which has only that name and the value's number
 * (`names`). When the first name is removed, the value moves to the place of the oldest further
 * name. A symbolic link is a value whose bytes are its target.
 *
 * Always true (state_check() asserts it):
 *   - every value but the root has a directory, and a valid name that is unique there;
 *   - the path up from each value ends at the root, or in the stage (stage.h);
 *   - hidden values and drafts belong to a live session, and are on the state's list `loose`;
 *   - a further name belongs to a value that is no directory, is on that value's list, and has no
 *     bytes;
 *   - a value has a struct value_rare of its own only while it needs one;
 *   - value_bytes is the sum over all values, and a directory's tally that over its subtree.
 */
#ifndef COORDFS_STATE_VALUES_VALUE_H
#define COORDFS_STATE_VALUES_VALUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "include/coordfs/cache/changes.h"
#include "include/coordfs/heap.h"
#include "include/coordfs/util.h"
#include "core/state/tally.h"
#include "core/state/values/value_index.h"
#include "core/wire.pb-c.h"

/* Overhead of a value that counts against the quota of the store. All releases must agree on it, so
 * it does not follow the size of the structs. */
#define VALUE_OVERHEAD 256u
/* A value may grow to this size at any quota. The record of a periodic job fits. */
#define VALUE_SMALL 512u
/* A version is the log index that its writer had applied, shifted by this, plus a count. */
#define VALUE_VERSION_SHIFT 20

/* Of a value with a time to live: see expiry.c. Each names the key of its heap. */
enum expiry_stage {
	EXPIRY_ALIVE,   /* the steady time at which it expires */
	EXPIRY_EXPIRED, /* its time to live */
	EXPIRY_OFFERED, /* the node's own time at which it is offered again */
	EXPIRY_STAGES,
};

struct value_expiry {
	struct value *of; /* borrowed */
	uint64_t ttl_ms;
	enum expiry_stage stage; /* not part of the state */
	struct heap_node node;   /* in state->expiry[stage] */
};

/* What most values do not have. value_needs_rare() must know each use. */
struct value_rare {
	uint64_t hidden;         /* its creator's session until it is written to; else 0 */
	struct core_data *draft; /* owned; NULL: none */
	uint64_t draft_of;       /* a session */
	uint64_t draft_bytes;    /* bytes written to the draft so far */
	struct value *loose_prev, *loose_next; /* state->loose: hidden, or with a draft */

	struct core_maker maker;
	struct value *maker_prev, *maker_next; /* state->ephemeral */
	struct core_last_run run;
	struct value *run_prev, *run_next; /* state->records */

	uint64_t names;        /* not 0: this is only a further name of that value */
	struct value *further; /* utlist by further_prev/further_next: oldest first */
	struct value *further_prev, *further_next;
	uint32_t n_further; /* number of further names */

	/* Of a directory: how often its names have changed again in the millisecond of its mtime.
	 * Shown as microseconds, so that each change gives another time. Not part of the state. */
	uint32_t same_ms;
	struct value *children; /* utlist by place */
	size_t n_children;
	uint64_t names_hash;       /* the sum of the hashes of their keys */
	struct tally *child_names; /* the children once more */
	struct value *listed;      /* borrowed: the child that a listing returned last, or NULL */
	/* These let a walk up from many names visit each directory once. Not part of the state. */
	struct kept_dir {
		uint64_t walk;           /* the others are valid while this is state->walk */
		struct history *history; /* borrowed, as is the name */
		struct history_name *name;
	} kept;
	uint64_t woken; /* core/cache/op_watches.c */
};

/* Every machine has one for every name. What a listing reads comes first, in 64 bytes. */
struct value {
	struct value *dir_next; /* dir->rare->children, with `dir_prev` */
	uint64_t file;
	uint64_t place; /* index of the entry that put the value there; listings have this order */
	uint64_t version; /* grows with each change of its bytes */
	union {
		const struct value_rare *rare; /* never NULL: most values share one of zeros */
		struct value_rare *own_rare;   /* owned; only after value_own_rare() */
	};
	uint8_t *key; /* owned: the directory's number, 8 bytes, and the name */
	uint16_t key_len;
	bool directory;
	bool symlink;

	/* As in struct core_cache_attr. value_attr() returns all attributes. */
	uint32_t mode, uid, gid;
	uint64_t mtime_ns, atime_ns, ctime_ns, generation;

	struct value *dir;         /* borrowed; NULL: the root */
	uint64_t revision;         /* grows with each change of a value, attributes included */
	uint64_t written;          /* index of the entry that wrote the value, or of a later one */
	uint64_t changed;          /* as in struct core_stored. Not part of the state */
	uint64_t changed_unix_ms;  /* a steady time: see struct log_time */
	struct core_data *data;    /* owned; NULL of a directory and of a further name */
	struct value *prev, *next; /* all, by file */

	/* private to state/ from here on */
	struct value_expiry *expiry;   /* owned; NULL: it has no time to live */
	struct share *share;           /* that the value or further name counts for */
	uint32_t snap_mark, thin_mark; /* as in struct lock */
	struct tally tally; /* in `child_names`: its part of value_bytes, with all below it */
	struct value *dir_prev;
	struct value *bucket_next[VALUE_INDEX_KINDS];
};

_Static_assert(sizeof(struct value) <= 248, "use struct value_rare, or correct the manual's sizes");

struct core_cache_attr value_attr(const struct value *v);

/* 0: it has no time to live. */
static inline uint64_t value_ttl_ms(const struct value *v)
{
	return v->expiry != NULL ? v->expiry->ttl_ms : 0;
}

/* As struct core_change. */
struct value_change {
	enum core_change_kind kind;
	uint64_t session; /* that has sent the last command on values */
	const struct value *at;
	const struct value *to; /* of a rename; NULL: the name below is free */
	uint64_t to_dir;
	struct core_name to_name;
};

/* The version of the value's bytes under its present name. A renamed value may be older than the
 * value that had the name before, but its version must be newer: a reader that asks for the old
 * version must not get the new bytes. */
static inline uint64_t value_version(const struct value *v)
{
	return MAX(v->version, v->place << VALUE_VERSION_SHIFT);
}

/* The name after `v` in a walk of `top` and all below it; NULL: there is none. */
static inline const struct value *value_next_below(const struct value *top, const struct value *v)
{
	if (v->rare->children != NULL) {
		return v->rare->children;
	}
	while (v != top && v->dir_next == NULL) {
		v = v->dir;
	}
	return v != top ? v->dir_next : NULL;
}

/* The name before this one in its directory; NULL: there is none. */
static inline struct value *value_before(const struct value *v)
{
	return v != v->dir->rare->children ? v->dir_prev : NULL;
}

#define VALUE_KEY_DIR_BYTES 8u
#define VALUE_KEY_BYTES_MAX (VALUE_KEY_DIR_BYTES + CORE_NAME_MAX)

/* Build the key of a name in a directory, the same on all machines. Returns its length; the name
 * has at most CORE_NAME_MAX bytes. */
size_t value_key(uint64_t dir, struct core_name name, uint8_t ret_key[VALUE_KEY_BYTES_MAX]);
bool value_name_is_valid(struct core_name name);

static inline struct core_name value_name(const struct value *v)
{
	return (struct core_name){v->key + VALUE_KEY_DIR_BYTES, v->key_len - VALUE_KEY_DIR_BYTES};
}

tally_name_fn value_name_in_tally;

/* Is this a name for a directory of the records of periodic jobs? */
static inline bool value_name_is_of_records(struct core_name name)
{
	return name.len > strlen(CORE_RECORD_DIR) &&
	       memcmp(name.bytes, CORE_RECORD_DIR, strlen(CORE_RECORD_DIR)) == 0;
}

static inline bool value_name_is_of_cron(struct core_name name)
{
	return name.len == strlen(CORE_CRON_DIR) &&
	       memcmp(name.bytes, CORE_CRON_DIR, name.len) == 0;
}

static inline bool value_has_records(const struct value *dir)
{
	return dir->dir != NULL && dir->dir->dir == NULL &&
	       value_name_is_of_records(value_name(dir));
}

/* Each change gets a later ctime, also within a millisecond. */
static inline void value_advance_ctime(uint64_t *ctime_ns, uint64_t unix_ms)
{
	*ctime_ns = MAX(*ctime_ns + 1, unix_ms * 1000000);
}

/* `to` borrows the name of the maker. */
void value_attr_to_wire(const struct core_cache_attr *from, Wire__ValueAttr *to);
struct core_cache_attr value_attr_from_wire(const Wire__ValueAttr *from);

#endif
