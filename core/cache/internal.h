/*
 * internal.h - the node's part in cached values, and the interfaces between its files.
 *
 *   caches.c  connects the parts: events of the log, frames, turns
 *   value.c   reads and changes of front-ends, at once from memory
 *   listing.c the names of a directory, from memory
 *   op.c, op_names.c, op_watches.c   operations that wait: for a line or a sync, for a change of
 *             names, and as a watch
 *   commit.c, commit_stage.c, commit_plan.c   changes of several values in one step
 *   recent.c  the names that have changed lately, for watchers of directories
 *   keys.c    the lines that a change of names needs
 *   line.c    lines that this node has, asks for, and gives back
 *   loan.c    lines that this node may read for a moment, while a writer waits for a silent node
 *   idle.c    a client gives back the rights that it does not use
 *   stalls.c  long waits for a silent node, for reports
 *   hold.c    values that are held back from other nodes
 *   losses.c  values that have lost bytes
 *   image.c   changes that main memory lacks, and their write-back
 *   written.c up to which change of this node main memory is complete, for acks and pushes
 *   throttle.c  who waits while a replica of the store lags
 *   bytes.c   bytes that main memory has in the store, fetched with a line
 *   home.c    the home's side: the holders of each line, and the requests for it
 *   sync.c    a new view: each node lists its lines to their homes
 *   own_lists.c     makes those lists
 *   holdings.c      the lines that each client has at this home
 *   client_lists.c  the lists of clients, whose sessions begin no view
 *   makers.c, ephemeral.c   ephemeral values: this node's makers; removes and restores values
 *   checks.c  when each ephemeral value is compared with its makers
 *   info.c    counters, states
 *
 * Main memory is the replicated state. A line is the right to decide about one name
 * (docs/internals/decisions/0013); its home is the node that grants it. The content of a line is
 * this node's copy of the state, or the image of the value if there is one: a line with an image is
 * modified. If the state has only places in the store, a request for the line waits for the bytes
 * as well.
 *
 *            want                    grant                 change
 *   INVALID ------> (home: others ---------> EXCLUSIVE <----------> with images
 *      ^             give back)  |             |         written       |
 *      |                         v    recall   v                       |
 *      +------ recall -------- SHARED <--------+---- recall: images ---+
 *                                                    are written, or go along
 *
 * This is coherent, because
 *   - a home grants a line to one node alone, or to several that only read, and recalls it before
 *     it grants it to others. It lends a line only while no node has it alone, and grants it to one
 *     alone only when all loans are over;
 *   - a node that returns a line says up to which index main memory is complete, and adds the value
 *     that it lacks. Both go with each grant, and the next holder uses the line when it has applied
 *     the log up to that index;
 *   - a value that main memory lacks is kept by all nodes that have had it (image.c);
 *   - a right is identified by the number of the request that it answers. A node that does not know
 *     the number of a recall has no such right, and says so; the home ignores a return whose number
 *     is not the current one;
 *   - each frame belongs to a view. Lines survive a change of view, and a home grants nothing in
 *     the new view before it knows all of them;
 *   - a node without a session answers no recall: its commands may still get into the log, until
 *     the log has ended the session.
 */
#ifndef COORDFS_CACHE_INTERNAL_H
#define COORDFS_CACHE_INTERNAL_H

#include <uthash.h>

#include "include/coordfs/heap.h"
#include "include/coordfs/watch.h"
#include "core/base/audit_budget.h"
#include "core/cache/caches.h"
#include "core/cache/permit.h"

/* --- lines ---------------------------------------------------------------------------------- */

/* Limit of a node's lines: their keys must fit one frame. */
#define CACHE_LINES_MAX 262144u
/* Bytes that a line counts against `cache_size`, in addition to its value. */
#define CACHE_LINE_OVERHEAD 256u
/* Lines that each step of a new view handles in one pass of a turn: about a millisecond. */
#define CACHE_SLICE 2048u

enum cache_recall {
	RECALL_NOT,
	RECALL_SHARE, /* another node wants to read: keep the line for reading */
	RECALL_EVICT, /* give the line back to make room, or because it is not used */
	RECALL_ALL,   /* another node wants to change the value: give the line back */
};

/* The right to read a line that is not held, until a time: loan.c. */
struct cache_loan {
	uint64_t until_ms;              /* 0: there is no loan */
	uint32_t length_ms;             /* of the last one */
	uint32_t trip_ms;               /* how long the last one took to arrive */
	bool dropping;                  /* it has ended, and the kernel still has pages from it */
	struct cache_line *prev, *next; /* caches->borrowed */
};

struct cache_line {
	uint64_t key;
	enum core_cache_state held; /* never CORE_CACHE_MODIFIED: see `images` */
	uint64_t number;            /* identifies this node's right to the line */
	uint64_t index; /* main memory is complete here, except for images; do not use the line
			   before this is applied */
	uint64_t want;  /* number of the request under way; 0: none */
	bool want_change;
	uint64_t asked_ms;
	uint32_t retry_ms; /* after `asked_ms` */
	uint64_t used_ms;
	uint64_t changed_ms; /* the last change here, or the grant for one; 0: none */
	struct cache_loan loan;
	enum cache_recall recall;
	bool throttled; /* core_cache_change() has just refused bulk: its caller begins a wait */
	bool served;    /* used since the grant: may be given back */
	bool was_read;  /* read since the grant */
	bool leaving;   /* the recall is being executed: change nothing here any more */
	bool unsure;    /* the kernel still caches pages from a lost session */
	bool sealed;    /* `pinned` is a commit that another node may show already: do not read */
	struct core_cache_op *pinned;  /* borrowed: a change of names that relies on the line */
	struct core_cache_op *waits;   /* utlist by wait_prev/wait_next */
	struct core_cache_op *watches; /* the same; they keep the line here while nothing changes */
	size_t n_answering;            /* operations that were served and are not answered yet */
	struct core_keep *keeps;       /* utlist; owned by the front-end */
	struct cache_copy *copy;       /* owned: bytes from the store; or NULL */
	struct cache_image *images;    /* utlist by line_prev/line_next */
	uint64_t file;                 /* the value last used here, for reports; 0: none */
	uint64_t bytes;                /* counted against `cache_size` */
	bool queued;                   /* on caches->work or caches->late */
	struct cache_line *prev, *next; /* caches->lines: least recently used first */
	struct cache_line *work_prev, *work_next;
	UT_hash_handle hh; /* caches->lines_by_key */
};

/* --- images --------------------------------------------------------------------------------- */

/* A value at some time. */
struct cache_value {
	uint64_t file;
	uint64_t version;
	uint64_t revision; /* as in struct value */
	struct core_cache_attr attr;
	struct core_data *data; /* owned; NULL: there is no value here */
	struct core_author
		author; /* of its bytes if main memory lacked these, else of its last change */
};

/* The same in a frame. */
struct cache_value_wire {
	Wire__CacheValue value;
	Wire__ValueAttr attr;
	Wire__Author author;
};

/* One command of a flight. It is submitted when its bytes are in the store, and after the commands
 * before it. */
struct cache_load {
	struct cache_image *image;  /* borrowed */
	struct stored_thing stored; /* number 0: nothing of it is in the store */
	bool ready;
	uint8_t *packed; /* owned */
	size_t len;
	struct cache_load *prev, *next; /* image->loads */
	UT_hash_handle hh;              /* caches->loads, by `stored` */
};

/* What throttle.c knows of an image. */
struct cache_bulk {
	uint64_t unsent_bytes;  /* changed bytes that belong in the store, and are in no flight */
	uint64_t sent_bytes;    /* those of the flight */
	uint64_t sent_ms;       /* when the flight began */
	uint64_t pending_bytes; /* throttle.bytes at that time */
	bool is_followed;       /* a push waits for the flight */
};

struct cache_throttle {
	uint64_t bytes;      /* unsent and sent ones of all images */
	uint64_t sent_bytes; /* only the sent ones */
	uint64_t window_bytes;
	struct stored_thing given_up; /* a put whose bytes have gone into the log; number 0: none */
	/* At the last tick: */
	bool lagged;
	bool writers_wait; /* an operation is THROTTLED */
	bool others_wait;  /* another one waits to change a value */
};

/* A value that main memory lacks: changed by this node, or received from another one. While it is
 * written back it is "in flight"; changes made meanwhile need another flight. */
struct cache_image {
	struct node *node;       /* borrowed */
	struct cache_line *line; /* borrowed; NULL: dropped, but still has commands in flight */
	struct cache_value is;
	bool show;
	bool hidden;   /* hidden in main memory, which removes it with the session of its creator */
	uint64_t owed; /* this node must write it back up to this revision */
	uint64_t since_ms;  /* oldest owed change not in flight, or the image's arrival */
	uint64_t own;       /* revision of the last change that was made here; 0: none */
	uint64_t closed;    /* the same for the last one that was closed: core_cache_close() */
	uint64_t rewritten; /* the same for the last one of bytes that was no append */
	uint64_t shared;    /* other nodes may have it up to this revision */
	uint64_t written;   /* main memory has those changes up to this caches->last_change */
	/* The last change made here that has left the bytes as they were. */
	uint64_t attr_revision;
	struct core_author attr_author;
	/* core_cache_release() */
	uint64_t held_until_ms; /* 0: it is not held */
	uint64_t held_since_ms;
	uint64_t before_change;    /* caches->last_change when the hold began */
	struct cache_value before; /* while held: the former value; data NULL: nothing to write */

	struct core_data *base; /* owned: main memory's bytes at `base_revision`, if not 0 */
	uint64_t base_revision;
	struct cache_value flight; /* data NULL: nothing is in flight */
	uint64_t flight_since_ms;
	uint64_t flight_change; /* `written` once main memory has the flight */
	bool flight_show;
	size_t at;                /* the next piece of the flight to look at */
	bool begun;               /* its first command was made */
	bool sent;                /* its last command was made */
	size_t n_flying;          /* commands in flight */
	struct cache_load *loads; /* utlist; owned: the commands that are not submitted yet */
	enum status failed;
	bool in_log; /* until a flight has arrived, its bytes go into the log, not to the store */
	struct cache_bulk bulk;

	struct core_cache_op *syncs;     /* utlist by wait_prev/wait_next */
	struct cache_image *prev, *next; /* caches->images, or caches->dropped */
	struct cache_image *line_prev, *line_next;
	UT_hash_handle hh; /* caches->images_by_file */
};

/* --- operations ------------------------------------------------------------------------------- */

/* Lines of one change of names. For each of two names: its own, and that of the value's first or
 * next name. */
#define CACHE_KEYS_MAX 4u

struct cache_keys {
	uint64_t of[CACHE_KEYS_MAX]; /* ascending, so that operations cannot deadlock */
	unsigned n;
};

enum cache_op_state {
	CACHE_OP_WAITS,     /* waits for `line` */
	CACHE_OP_THROTTLED, /* waits while throttle_is_closed(), and then for its line */
	CACHE_OP_QUEUED,    /* is costly: waits for the permit, and then for its line */
	CACHE_OP_READY,     /* has the line; on the list of answers */
	CACHE_OP_SYNCS,     /* waits for the write-back of `image` */
	CACHE_OP_FOLLOWS,   /* waits for the write-back of all changes up to `last_change` */
	CACHE_OP_WATCHES,   /* waits for a change of `line`, of a tree, or of its path */
	CACHE_OP_FLIES,     /* its command is on its way into the log */
	CACHE_OP_DONE,      /* on the list of answers, with `status` */
};

/* A name on the path of a watch. */
struct cache_step {
	struct core_watch watch; /* in caches->steps */
	struct cache_step *next;
};

struct core_cache_op {
	struct node *node; /* borrowed */
	enum cache_op_state state;
	bool change;
	bool is_bulk;          /* its change brings bytes for the store */
	bool no_bytes;         /* the line is enough: see core_cache_without_bytes() */
	uint64_t dir;          /* the directory of `name`, if there is one; otherwise 0 */
	struct core_name name; /* its bytes are owned */
	bool submitted; /* FLIES: its command is submitted; false: bytes must be submitted first */
	bool overdue;   /* FLIES: on the list of answers, for ST_TIMEOUT */
	uint64_t file;  /* for core_cache_want_file(); 0: `name` counts */
	struct cache_keys keys;
	unsigned n_pins;  /* lines that it has pinned */
	uint64_t unseen;  /* for a removal: the file, if it must still be unseen; otherwise 0 */
	bool hides;       /* for a creation: the value is hidden */
	bool unmade;      /* for a removal: the value of `name` must still have no living maker */
	bool removes;     /* a removal that a program has asked for, not an expiry */
	bool is_permit;   /* it only pins the line of permit.c */
	bool is_admitted; /* it has got the permit */
	struct permit_wait permit;
	struct core_commit
		*commit; /* borrowed: that it is a part of, and not on caches->ops; or NULL */
	core_cache_may_fn *may; /* must allow the change before it is submitted; NULL: no check */
	uint8_t *packed;        /* owned: the command of a change of names; or NULL */
	size_t len;
	struct cache_line *line;   /* borrowed: WAITS, READY, WATCHES */
	struct cache_image *image; /* borrowed: SYNCS */
	uint64_t revision;         /* SYNCS: the revision that main memory must reach */
	uint64_t last_change;      /* FOLLOWS: caches->last_change at its beginning */
	uint64_t after;            /* FOLLOWS: a later revision must not be lost */
	struct core_watch watch;   /* WATCHES: in caches->trees, if it watches a tree */
	struct cache_step *steps;  /* WATCHES: owned */
	struct heap_node timeout;  /* WATCHES: in caches->timeouts, and not on caches->ops */
	uint64_t since_ms;
	uint64_t deadline_ms;
	enum status status;
	uint64_t result;
	core_cache_fn *done; /* NULL: no caller waits */
	void *arg;
	struct core_cache_op *prev, *next;           /* caches->ops */
	struct core_cache_op *wait_prev, *wait_next; /* line->waits, line->watches, image->syncs,
							caches->follows or answers */
};

/* Does the operation remove a value for a program, and not just one of its names? Then a full store
 * has more room. */
static inline bool op_makes_room(const struct core_cache_op *op)
{
	return op->removes && op->keys.n == 1;
}

/* --- the home's side -------------------------------------------------------------------------- */

struct home_holder {
	uint64_t awaited_ms; /* since when the home wants the line back; 0: it does not */
	uint64_t node;
	uint64_t number;
	bool exclusive;
	uint32_t round;       /* the last rebuild that has kept its key: holdings.c */
	uint64_t recalled_ms; /* when it was last recalled; 0: never */
};

struct home_request {
	uint64_t node;
	uint64_t number;
	bool change;
	bool shares; /* as in CacheWant */
	struct home_request *prev, *next;
};

struct home_line {
	uint64_t key;
	struct home_holder *holders; /* owned */
	size_t n_holders;
	size_t cap;
	struct home_request *requests; /* utlist, oldest first; owned */
	uint64_t since_ms;             /* when the first request became the first */
	uint64_t reported_ms;          /* when its wait was last reported: stalls.c */
	uint64_t lent_ms;              /* nodes may have it on loan until then */
	uint64_t index;                /* main memory is complete here, except for `value` */
	struct cache_value value;      /* data NULL: main memory lacks nothing */
	uint64_t saving_seq;           /* of the command by which the home writes `value` */
	bool queued;                   /* on caches->home_work */
	struct home_line *prev, *next; /* caches->busy: lines with requests */
	struct home_line *value_prev, *value_next; /* caches->home_values: lines with a value */
	struct home_line *work_prev, *work_next;
	UT_hash_handle hh; /* caches->home */
};

struct cache_counters {
	uint64_t hits;        /* look-ups that were decided here */
	uint64_t misses;      /* lines requested from their home */
	uint64_t invalidated; /* lines given back because another node writes */
	uint64_t shared;      /* lines that became read-only because another node reads */
	uint64_t evicted;
	uint64_t dropped; /* files that the kernel was asked to drop */
	uint64_t written_back;
	uint64_t written_bytes;
	uint64_t lost;    /* lost images */
	uint64_t granted; /* lines that this node has granted as their home */
	uint64_t recalled;
	uint64_t checked; /* ephemeral values that were compared with their makers */
	uint64_t rebuilt; /* lines that were listed, entered or dropped because a machine came or
			     went */
};

/* permit.c */
struct permits {
	enum {
		PERMIT_FREE,
		PERMIT_ASKED,
		PERMIT_USED,
		PERMIT_ENDED,
		PERMIT_RESTS
	} step;
	struct permit_wait *waiting;      /* utlist; borrowed */
	const struct permit_wait *holder; /* borrowed; NULL: none */
	struct core_cache_op *op;         /* borrowed: has or wants the line; or NULL */
	uint64_t caller;                  /* of the holder */
	uint64_t incarnation, seq;        /* of its command; `seq` 0: it has sent none */
	uint64_t granted_ms, rest_ms;
	uint64_t until_ms; /* of ENDED and RESTS; otherwise 0 */
};

/* true: something has happened, and lines may have work. */
bool permits_turn(struct node *n);

struct caches {
	struct cache_line *lines; /* utlist; owned */
	struct cache_line *lines_by_key;
	struct cache_line *work;     /* utlist: to be looked at in this turn */
	struct cache_line *late;     /* utlist: to be looked at when more of the log is applied */
	struct cache_line *borrowed; /* utlist by loan.prev/loan.next */
	size_t n_loans_dropping;
	uint64_t sweep_ms; /* when to look for idle lines again */
	size_t n_lines;
	size_t n_keeps; /* in all lines */
	uint64_t bytes;
	uint64_t last_number;

	struct cache_image *images; /* utlist; owned */
	struct cache_image *images_by_file;
	struct cache_image *dropped;   /* utlist; owned */
	struct cache_load *loads;      /* uthash: commands with bytes in the store, or on the way */
	struct cache_copy *gone;       /* utlist; owned: removed values that programs have open */
	struct cache_loss *losses;     /* uthash; owned */
	struct cache_loss *lost_names; /* uthash: those of new values, oldest first */
	uint64_t grown;                /* growth of main memory by all images, at least */
	uint64_t due_ms;               /* refuse changes after this time: a write-back is overdue */
	uint64_t last_new_ms;          /* when a new value was last released; 0: never */
	uint64_t deferred;             /* a new value that is not written yet: hold.c; 0: none */
	uint64_t last_change;          /* counts the changes of values that were made here */
	uint64_t written;        /* no image has a change up to this one that is not written */
	uint64_t awaited;        /* changes up to this one are written without delay */
	bool may_lack_closed;    /* false: main memory has all closed changes */
	uint64_t n_closed_lost;  /* images that were lost with such a change */
	uint64_t untracked_loss; /* the highest lost revision that `losses` does not have */
	struct cache_throttle throttle;
	struct permits permits;
	uint64_t wakings; /* counts the walks of op_watches.c */
	bool has_unlogged_losses;
	struct audit_budget loss_lines; /* of the log */
	struct core_cache_op *follows;  /* utlist by wait_prev/wait_next, oldest first */

	struct maker *makers;         /* uthash; owned */
	struct ephemeral *ephemerals; /* uthash; owned */
	struct heap_node *checks;     /* of `ephemerals`, by when each is due */
	struct watch_list *marks;     /* of `ephemerals`, by the node or session of the mark */
	uint64_t makers_tick_ms;      /* the last call of ephemeral_tick() */

	struct core_commit *commits;        /* utlist; owned */
	struct core_commit *commit_answers; /* utlist by answer_prev/answer_next */
	struct commit_load *commit_loads; /* uthash: those with bytes in the store, or on the way */
	struct commit_window *commit_windows; /* uthash; owned */
	uint32_t last_stage;

	struct core_cache_op *ops; /* utlist; owned */
	struct core_cache_op *answers;
	struct watch_list *trees;           /* by directory */
	struct watch_list *steps;           /* by cache_key() */
	struct heap_node *timeouts;         /* of all watches, which it owns */
	struct cache_recent *recent;        /* owned; NULL: nobody has asked */
	const struct cache_line *answering; /* line of the operation being answered; or NULL */

	struct home_line *home; /* uthash; owned */
	struct home_line *busy;
	struct home_line *home_work; /* utlist: to be looked at in this turn */
	struct home_line *home_values;
	struct home_line *former_home; /* owned; linked by hh.next: of former views, to be freed */
	struct home_list *home_lists;  /* utlist; owned: to be entered */
	struct holdings *holdings;     /* uthash; owned */
	uint64_t home_index;           /* the highest home_line.index so far */
	uint64_t barrier; /* the same as home_line.index, for lines that nobody holds */
	uint64_t lent_ms; /* the same for home_line.lent_ms */
	struct cache_stall stalls[CACHE_STALLS_MAX];

	uint64_t epoch;             /* the view of the home's side */
	uint64_t held;              /* number of all rights that are older than the view */
	struct own_list *own_lists; /* uthash; owned: those rights */
	const struct cache_line
		*unsorted; /* next in lines_by_key for these lists; NULL: complete */
	bool lists_due;    /* a client sends its lists unasked only if it uses lines */
	bool told;         /* this node has listed its lines to their homes */
	/* The kernel may keep values that it got from the former process, which was killed. */
	bool inherited_pages;
	uint64_t *heard; /* owned: members that have listed their lines */
	size_t n_heard;
	bool rebuilt;                  /* all live members have */
	struct cache_client *clients;  /* uthash; owned */
	struct cache_client *unlisted; /* utlist: those whose lists are expected */
	uint64_t asked_ms;             /* when the others were last asked */
	uint32_t ask_ms;               /* when they are asked again, after that */
	struct cache_counters counters;
};

/* --- interfaces between the files ------------------------------------------------------------- */

/* caches.c */
uint64_t cache_key(uint64_t dir, struct core_name name);
uint64_t cache_key_of(const struct value *v);               /* not for the root */
uint64_t cache_home_of(const struct node *n, uint64_t key); /* 0: no node is live */

/* line.c */
struct cache_line *line_find(const struct node *n, uint64_t key); /* NULL: there is none */
struct cache_line *line_get(struct node *n, uint64_t key);        /* created if there is none */
/* May this node read what the line covers, or change it? */
bool line_reads(const struct node *n, const struct cache_line *l);
bool line_writes(const struct node *n, const struct cache_line *l);
/* The line was used, and its value has `bytes` bytes. */
void line_used(struct node *n, struct cache_line *l, uint64_t bytes);
/* The line has changed: look at it before the turn ends. */
void line_queue(struct node *n, struct cache_line *l);
void line_granted(struct node *n, const Wire__CacheGrant *w);
void line_recalled(struct node *n, const Wire__CacheRecall *w);
void lines_view_changed(struct node *n);
void lines_session_lost(struct node *n);
void lines_shutdown(struct node *n);
/* More of the log may be applied: look again at the lines that wait for that. */
void lines_late(struct node *n);
void lines_turn(struct node *n);
void lines_evict(struct node *n);
/* Ask for a line that an operation will wait for. false: this node may not ask yet. */
bool line_ask_ahead(struct node *n, uint64_t key, bool change);
/* Send the pending request again. */
void line_ask_again(struct node *n, struct cache_line *l);
/* Take the index and the value of a grant or a loan. */
void line_received(struct node *n, struct cache_line *l, const Wire__CacheGrant *w);
/* The right to read the line has ended without a recall, so other nodes may change it already. */
void line_lapsed(struct node *n, struct cache_line *l);
/* Does an operation wait to change the line's value (`change`), or to read it? */
bool line_is_wanted(const struct cache_line *l, bool change);
/* Is the line held, and does nothing rely on it or wait for it? */
bool line_is_spare(const struct cache_line *l);
void lines_fini(struct node *n);

/* loan.c */
/* Ask for a loan in the request, if programs here want to read. */
void loan_ask(const struct node *n, const struct cache_line *l, Wire__CacheWant *w);
void loan_received(struct node *n, const Wire__CacheLoan *w);
/* The line was granted: its right takes the place of the loan, if there is one. */
void loan_replace(struct node *n, struct cache_line *l);
/* The kernel has dropped something of the line. */
void loan_dropped(struct node *n, struct cache_line *l);
void loans_end(struct node *n);
void loans_tick(struct node *n);

/* idle.c */
void idle_lines_tick(struct node *n);

/* stalls.c */
/* The first request for the line waits for `node`: report that if it has lasted long. */
void stall_report(struct node *n, struct home_line *h, uint64_t node);
void stall_reported(struct node *n, const Wire__CacheStall *w);

/* value.c */
/* Has this node not applied the creation of the value yet? Then the value may well exist. */
bool value_is_ahead(const struct node *n, uint64_t file);
/* Does this client's token keep it from having the value's line? Accepts NULL. */
bool value_is_closed(const struct node *n, const struct value *v);
uint32_t value_without_setid(uint32_t mode);
/* `l`: the value's line, if this node has it; or NULL. */
void value_describe(const struct value *v, const struct cache_line *l, const struct cache_image *im,
	struct core_cache_info *ret_info);

/* image.c */
/* The image of a value, if main memory still lacks it, as far as this node has applied the log; or
 * NULL. */
struct cache_image *image_find(const struct node *n, uint64_t file);
/* The same, created if there is none; `l` is the value's line. If this node does not have the
 * value's bytes, the new image is empty, and the caller must set all of them. */
struct cache_image *image_get(struct node *n, const struct value *v, struct cache_line *l);
/* The image was modified: schedule its write-back. */
void image_changed(struct node *n, struct cache_image *im);
bool image_is_owed(const struct node *n, const struct cache_image *im);
/* A change was made at `since_ms`: refuse other changes if it is not written back in time. */
void images_due(struct node *n, uint64_t since_ms);
/* A grant came with this value. */
void image_received(struct node *n, struct cache_line *l, const Wire__CacheValue *w);
/* Is a write-back overdue? This is checked at each change and not at a tick, because a process that
 * was stopped for a while may get a request before its next tick. */
bool images_are_overdue(const struct node *n);
/* Write the image back as soon as its present flight has landed. */
void image_write(struct node *n, struct cache_image *im);
/* Is all of the flight submitted, and will the log apply it unless it refuses the node's later
 * commands, too? */
bool image_flight_is_sure(const struct node *n, const struct cache_image *im);
/* Write all images of the line back. true: all commands are submitted, so later ones come after
 * them. */
bool images_send(struct node *n, struct cache_line *l);
/* Was there no room for the last write of each image? */
bool images_lack_room(const struct cache_line *l);
/* The line is about to be given back. true: main memory has all images except *ret_along (or NULL),
 * which can go with the line. `all`: main memory must have that one, too. */
bool images_leave(
	struct node *n, struct cache_line *l, bool all, const struct cache_image **ret_along);
/* The image that can go with the line, or NULL. */
const struct cache_image *image_along(const struct node *n, const struct cache_line *l);
/* Answers its syncs with `st`. */
void image_drop(struct node *n, struct cache_image *im, enum status st);
/* Write back all images except those of lines that this node has alone. true: main memory has
 * them. */
bool images_write_shared(struct node *n);
void images_view_changed(struct node *n);
/* The values of the line may have other names now, with other lines. */
void images_follow(struct node *n, struct cache_line *l);
void images_session_lost(struct node *n);
void images_tick(struct node *n);
void images_fini(struct node *n);
/* Does main memory lack this value, as far as this node has applied the log? */
bool cache_value_is_news(const struct node *n, const struct cache_value *is);
/* Returns a pointer into `ret_wire`. */
Wire__CacheValue *cache_value_to_wire(
	const struct cache_value *from, struct cache_value_wire *ret_wire);
/* Replaces `to`. */
void cache_value_set(struct cache_value *to, const Wire__CacheValue *from);

/* written.c */
/* Does main memory lack a change of the image that was made here? */
bool image_has_own_changes(const struct node *n, const struct cache_image *im);
/* A front-end has changed the image. */
void image_count_change(struct node *n, struct cache_image *im);
/* Does main memory lack a change of the image that caches_hurry() has asked for? */
bool image_is_awaited(const struct node *n, const struct cache_image *im);
/* The changes that were made here so far are closed. */
void image_close(struct node *n, struct cache_image *im);
/* Does main memory lack one of them? */
bool image_has_closed_changes(const struct node *n, const struct cache_image *im);

/* throttle.c */
/* Must a change whose bytes belong in the store wait? */
bool throttle_is_closed(const struct node *n);
/* Such a change was made. */
void throttle_count(struct node *n, struct cache_image *im, uint64_t bytes);
void throttle_flight_begins(struct node *n, struct cache_image *im);
void throttle_flight_arrived(struct node *n, struct cache_image *im);
void throttle_image_dropped(struct node *n, struct cache_image *im);
/* Must the rest of the flight go into the log? */
bool throttle_gives_up(const struct node *n, const struct cache_image *im);
/* Does a writer wait for the write-back of this image? */
bool throttle_awaits(const struct node *n, const struct cache_image *im);
/* Take over a put that was given up, until the store answers it. */
void throttle_keep_put(struct node *n, const struct stored_thing *thing);
bool throttle_has_put(const struct node *n, const struct stored_thing *thing);
void throttle_drop_put(struct node *n);
void throttle_tick(struct node *n);

/* hold.c */
void image_hold(struct node *n, struct cache_image *im);
void image_release(struct node *n, struct cache_image *im);
/* Write the new value that waits for the next change of names, if there is one. */
void images_write_deferred(struct node *n);
/* Is a value of the line held back? Then the line stays here. */
bool images_are_held(const struct cache_line *l);
/* Does main memory still lack the value from before the hold? */
bool image_waits_before(const struct node *n, const struct cache_image *im);

/* bytes.c */
/* The bytes of a value in main memory; NULL: some are in the store, and not fetched. */
const struct core_data *bytes_here(const struct cache_line *l, const struct value *v);
/* Fetch the bytes of a value whose line may be read. ST_OK: they are here, or `v` is NULL.
 * ST_WAITING: they are being fetched, and the line will be queued then. ST_BYTES_LOST: the store
 * does not have all of them. */
enum status bytes_want(struct node *n, struct cache_line *l, const struct value *v);
/* Is a fetch under way, however old? */
bool bytes_are_awaited(const struct cache_line *l);
/* Must the line stay because its bytes are being fetched? */
bool bytes_are_coming(const struct node *n, const struct cache_line *l);
/* Main memory has the value `is` now: keep its bytes. */
void bytes_keep(
	struct node *n, struct cache_line *l, const struct value *v, const struct cache_value *is);
/* The value may have another name now: move its bytes to that line, if it is here. */
void bytes_follow(struct node *n, struct cache_line *l);
/* All callers that waited for lost bytes were answered: the next request tries again. */
void bytes_told(struct cache_line *l);
void bytes_forget(struct cache_line *l);
/* The node loses the line, but the value may well stay the same: keep bytes that are costly to
 * fetch again, as long as they count against `cache_size`. */
void bytes_set_aside(struct cache_line *l);
/* Are the bytes of this removed file being fetched? ret_key: the line to wait for. */
bool bytes_are_left(const struct node *n, uint64_t file, uint64_t *ret_key);
void bytes_turn(struct node *n);
/* Free the copy without telling the env. */
void copy_free(struct cache_copy *c);
void bytes_fini(struct node *n);

/* keys.c */
/* The keys of all lines that the command needs, as far as this node knows. */
struct cache_keys cache_keys_of(const struct node *n, const Wire__Command *c);
bool cache_keys_have(const struct cache_keys *all, const struct cache_keys *some);

/* recent.c */
/* `whole`: all names below this one may have changed, too. */
void recent_add(struct node *n, const struct value *name, bool whole);
void recent_forget(struct node *n);

/* losses.c */
/* This node has lost this revision of the value, unless the log gets it after all. */
void losses_add(struct node *n, const Wire__SavedLoss *w);
/* Report a lost write of the value: as a problem, and in the log at a bounded rate. */
void losses_log(struct node *n, uint64_t file, const char *why);
/* Call this when the changes that main memory lacks are others: they are lost if this process is
 * killed. */
void losses_journal(const struct node *n, uint64_t file);
/* Has the value lost a change, and was it not written anew since? */
bool losses_have(const struct node *n, uint64_t file);
/* Has this node lost a later revision than this of any value, except a periodic job's record? */
bool losses_since(const struct node *n, uint64_t revision);
/* What this node would lose with the image. */
Wire__SavedLoss losses_of_image(const struct node *n, const struct cache_image *im);
/* The value is about to be changed; `whole`: all its bytes. `repairs`: as in core_cache_change. */
void losses_changed(struct node *n, const struct value *v, bool whole, bool repairs);
/* Main memory shows a value or directory under this name. */
void losses_name_shown(struct node *n, const struct value *name);
/* As core_cache_report_loss(), for the values to which the command would give a new name. */
bool losses_refuse(struct node *n, const Wire__Command *c);
/* Forgets the losses that are over. A write of a lost session that reaches the log does so before
 * the next view begins, and other nodes can change the value only after that. */
void losses_view_changed(struct node *n);
/* Reports the writes that were lost with the predecessor. */
void losses_tick(struct node *n);
void losses_fini(struct node *n);

/* op.c, op_names.c, op_watches.c */
/* Is the value still hidden? With its line, this node knows if another node has published it. */
bool value_is_unseen(const struct node *n, uint64_t file);
/* Serve the operations that can use the line now. */
void ops_serve(struct node *n, struct cache_line *l);
/* Does the first operation that waits for the line look for a name that no value has? */
bool ops_miss_name(const struct node *n, const struct cache_line *l);
void op_synced(struct node *n, struct core_cache_op *op, enum status st);
/* What the line covers was changed here, or may be changed elsewhere from now on: tell those who
 * watch it. */
void ops_watched(struct node *n, struct cache_line *l);
/* Main memory has a write that may have changed the mode or owner of `v`. */
void ops_attributes_written(struct node *n, const struct value *v);
/* The operation that has pinned a line may be able to go on. */
void op_pinned_step(struct node *n, struct core_cache_op *op);
/* The value's time to live is over, or the session of its maker: remove it if the log agrees.
 * `unmade`: its maker on this node has ended, which the log cannot know. */
void op_expire(struct node *n, const struct value *v, bool unmade);
/* A snapshot has replaced the state: any watched name may have changed. */
void ops_restored(struct node *n);
void ops_session_lost(struct node *n);
void ops_turn(struct node *n);
void ops_tick(struct node *n);
void ops_shutdown(struct node *n);
void ops_fini(struct node *n);

/* commit.c */
/* The commit's operation has pinned the line that it has waited for. */
void commit_line_pinned(struct core_commit *c);
/* As op_pinned_step(). */
void commit_pinned_step(struct core_commit *c);
bool commits_answer(struct node *n);
void commits_retry_waits(struct node *n);
void commits_tick(struct node *n);
void commits_note_waits(const struct node *n, struct waits *w);
void commits_session_lost(struct node *n);
void commits_shutdown(struct node *n);
void commits_fini(struct node *n);

/* home.c */
void home_want(struct node *n, uint64_t from, const Wire__CacheWant *w);
void home_returned(struct node *n, uint64_t from, const Wire__CacheReturn *w);
void home_listed(struct node *n, uint64_t from, const Wire__CacheHeld *w);
/* Drop all rights and requests of a client. */
void home_forget_node(struct node *n, uint64_t node);
/* More lines are known: serve the requests that came meanwhile. */
void home_rebuilt(struct node *n);
void home_tick(struct node *n);
/* Main memory has a change of the line's value. */
void home_value_changed(struct node *n, uint64_t key);
void home_turn(struct node *n);
/* Enter a part of the lists, and free a part of the former view. */
void home_slice(struct node *n);
/* The node's right to the line, or NULL. */
struct home_holder *home_holder(const struct node *n, uint64_t key, uint64_t node);
void home_clear(struct node *n);
void home_fini(struct node *n);

/* holdings.c */
/* The client is about to become a holder of the line. */
void holdings_add(struct node *n, uint64_t node, uint64_t key);
/* Forget the client. The caller gets the keys of all its lines, and perhaps of others; or NULL. */
uint64_t *holdings_take(struct node *n, uint64_t node, size_t *ret_count);
void holdings_clear(struct node *n);

/* own_lists.c */
void own_lists_begin(struct node *n);
/* Go on with the lists. true: they are complete. */
bool own_lists_make(struct node *n);
void own_lists_send(struct node *n, uint64_t home);
void own_lists_clear(struct node *n);

/* periodic.c */
/* Zeros: these bytes are not the record of a periodic job. */
struct core_last_run periodic_last_run(const struct core_data *record);

/* client_lists.c */
void client_lists_view_changed(struct node *n);
/* A snapshot has replaced the state within the same view. */
void client_lists_restored(struct node *n);
/* A client that may have the line from an earlier view, and has not listed its lines; 0: none. */
uint64_t client_lists_lack(const struct node *n, uint64_t line);
/* May this home take requests and returns from the node? */
bool client_lists_admit(struct node *n, uint64_t from);
void client_lists_take(struct node *n, const struct session *from, const Wire__CacheHeld *w);
void client_lists_turn(struct node *n);
void client_lists_clear(struct node *n);

/* sync.c */
/* Pauses between requests for a list: a few round trips. They double, as lists may be large. */
#define CACHE_ASK_MS 20
#define CACHE_ASK_MOST_MS 200
void cache_sync_view_changed(struct node *n);
void cache_sync_ask(struct node *n, uint64_t from);
void cache_sync_held(struct node *n, uint64_t from, const Wire__CacheHeld *w);
void cache_sync_turn(struct node *n);
void cache_sync_tick(struct node *n);

#endif
