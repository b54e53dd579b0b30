/*
 * internal.h - what the files of history/ share.
 *
 *   op.c       the steps of a question or a change
 *   answer.c   answers a question from the state
 *   read.c     collects the bytes of an answer, also from the store
 *   flush.c    gets the changes of values into main memory, before their past is erased
 *   deliver.c  turns a question and an answer from and into their messages
 */
#ifndef COORDFS_HISTORY_INTERNAL_H
#define COORDFS_HISTORY_INTERNAL_H

#include "core/history/history_ops.h"
#include "core/state/history/history.h"

/* --- answer.c --------------------------------------------------------------------------------- */

/* Names or entries that one page looks at. When the questions of a turn have looked at so many,
 * the others wait. Arbitrary: a turn stays short. */
#define HISTORY_EXAMINED_MAX 16384u

struct history_inquiry {
	const struct state *state;
	const struct rights *rights; /* of a client's token; NULL: no limits */
	uint64_t now_us;             /* the end of the cluster's present millisecond */
	const Wire__HistoryQuestion *question;

	/* Results. */
	struct wire_buf *answer;      /* gets a packed HistoryAnswer, without `data` */
	size_t *examined;             /* grows by the names and entries that were looked at */
	const struct core_data *data; /* borrowed from the state: the bytes to read; or NULL */
	bool is_forbidden;            /* by `rights` */
};

/* false: the moment is not final yet, and `answer` is as it was. */
bool history_inquire(struct history_inquiry *q);
/* Append to a packed answer. */
void history_answer_add(struct wire_buf *answer, const Wire__HistoryAnswer *part);

/* --- read.c ----------------------------------------------------------------------------------- */

struct history_read;

/* Begin to collect up to `len` bytes from `offset` on. `d` is borrowed for the call. */
struct history_read *history_read_begin(
	struct node *n, const struct core_data *d, uint64_t offset, size_t len);
/* ST_WAITING, ST_BYTES_LOST, or ST_OK: the bytes are appended to the answer. */
enum status history_read_result(const struct history_read *r, struct wire_buf *answer);
void history_read_free(struct node *n, struct history_read *r); /* accepts NULL */

/* --- flush.c ---------------------------------------------------------------------------------- */

struct history_flush;

/* Begin to store all changes that any node has made so far at the path and below it. The path
 * is borrowed until the flush is freed. */
struct history_flush *history_flush_begin(struct node *n, struct core_name path);
/* Call in each turn. `examined`: as in struct history_inquiry. false: names are left for the next
 * turn. */
bool history_flush_list(struct history_flush *f, size_t *examined);
/* ST_WAITING, ST_OK, or why a change is not stored. */
enum status history_flush_result(const struct history_flush *f);
void history_flush_free(struct history_flush *f); /* accepts NULL */

/* --- deliver.c -------------------------------------------------------------------------------- */

/* The result borrows from `q`. */
Wire__HistoryQuestion history_question_to_wire(const struct history_question *q);
/* Call `done` with the answer. */
void history_deliver(
	const Wire__HistoryAnswer *w, uint64_t erased, core_history_fn *done, void *arg);

#endif
