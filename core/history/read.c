/*
 * read.c - collects a range of former bytes: from memory at once, and from the store piece by
 * piece.
 */
#include "core/history/internal.h"

#include "core/state/values/data.h"
#include "core/store/store.h"

/* The part of one piece that the range has. */
struct part {
	struct history_read *read; /* borrowed */
	struct store_fetch *fetch; /* NULL: answered, or not in the store */
	size_t skip;               /* bytes of the piece before the part */
	size_t len;
	uint8_t *to; /* in read->bytes */
};

struct history_read {
	uint8_t *bytes; /* owned */
	size_t len;
	size_t n_fetches;
	bool lost;
	size_t n;
	struct part parts[];
};

/* store_fetched_fn */
static void fetched(void *arg, uint8_t **bytes)
{
	struct part *p = arg;

	p->fetch = NULL;
	p->read->n_fetches--;
	if (bytes != NULL) {
		memcpy(p->to, *bytes + p->skip, p->len);
	} else {
		p->read->lost = true;
	}
}

/* Behind the bytes that the store has, a piece is zeros. */
static void fetch(struct node *n, struct part *p, const struct data_place *place)
{
	if (place->len <= p->skip) {
		return;
	}
	p->len = MIN(p->len, place->len - p->skip);
	p->fetch = store_fetch(n, &place->stored, place->len, fetched, p);
	if (p->fetch != NULL) {
		p->read->n_fetches++;
	} else {
		p->read->lost = true;
	}
}

struct history_read *history_read_begin(
	struct node *n, const struct core_data *d, uint64_t offset, size_t len)
{
	const size_t parts_max = len / CORE_DATA_PIECE + 2;
	struct history_read *r = xcalloc(1, sizeof *r + parts_max * sizeof r->parts[0]);

	r->len = offset < d->size ? (size_t)MIN(len, d->size - offset) : 0;
	r->bytes = xcalloc(1, r->len);
	for (size_t done = 0; done < r->len && !r->lost;) {
		const size_t skip = (offset + done) % CORE_DATA_PIECE;
		const size_t piece = (size_t)((offset + done) / CORE_DATA_PIECE);
		const size_t part_len = MIN(CORE_DATA_PIECE - skip, r->len - done);
		struct data_place place;

		if (data_piece_is_away(d, piece, &place)) {
			r->parts[r->n] = (struct part){r, NULL, skip, part_len, r->bytes + done};
			fetch(n, &r->parts[r->n++], &place);
		} else {
			(void)core_data_read(d, offset + done, r->bytes + done, part_len); /* all */
		}
		done += part_len;
	}
	return r;
}

enum status history_read_result(const struct history_read *r, struct wire_buf *answer)
{
	Wire__HistoryAnswer w = WIRE__HISTORY_ANSWER__INIT;

	if (r->lost || r->n_fetches > 0) {
		return r->lost ? ST_BYTES_LOST : ST_WAITING;
	}
	w.data = wire_name(r->bytes, r->len);
	history_answer_add(answer, &w);
	return ST_OK;
}

void history_read_free(struct node *n, struct history_read *r)
{
	if (r == NULL) {
		return;
	}
	for (size_t i = 0; i < r->n; i++) {
		if (r->parts[i].fetch != NULL) {
			store_fetch_forget(n, r->parts[i].fetch);
		}
	}
	free(r->bytes);
	free(r);
}
