/*
 * bytes.c - the bytes of values that main memory has in the store, fetched with their lines.
 *
 *   NONE --read or change--> FETCHING --all pieces are here--> COPY --line given back--> NONE
 *                              |--one is missing--> LOST --callers told--> NONE
 *                              +--line given back--> NONE
 *
 * When main memory has a value that this node has written, its bytes become a copy. A copy is freed
 * with its line, and the state has only places in the store: so the limit for lines bounds all
 * memory that values take. A large copy stays when a loan ends or an idle line is given back: the
 * next read uses it if the version is still the same.
 *
 * Pieces are fetched only while the line is here, so the value cannot change meanwhile: a piece
 * that the store does not have is lost, not late.
 *
 * If a value loses its last name while a program on this node has it open, its bytes are fetched
 * without a line: the store keeps them for a moment (store.c).
 */
#include <utlist.h>

#include "core/cache/internal.h"
#include "core/store/store.h"
#include "core/state/values/data.h"

#define FETCHES_MAX 256u /* for one value at a time: a megabyte */
/* For how long a line stays here for a fetch without progress; arbitrary. */
#define PATIENCE_MS 1000
#define SET_ASIDE_MIN_BYTES 16384u /* smaller copies are soon fetched again; arbitrary */

struct piece_fetch {
	struct cache_copy *copy; /* borrowed */
	size_t piece;
	struct store_fetch *fetch;
	struct piece_fetch *prev, *next; /* copy->fetches */
};

struct cache_copy {
	struct node *node;       /* borrowed */
	struct cache_line *line; /* borrowed; NULL: the value was removed */
	uint64_t file;
	uint64_t version;
	struct core_data *data; /* owned; complete when no piece is away */
	size_t at;              /* the next piece to look at */
	size_t n_fetches;
	struct piece_fetch *fetches; /* utlist; owned */
	uint64_t progress_ms;
	bool lost;
	uint64_t key;                   /* of a removed value: the line that it had */
	struct core_cache_attr attr;    /* of a removed value */
	struct cache_copy *prev, *next; /* caches->gone */
};

static struct cache_copy *copy_new(
	struct node *n, const struct value *v, const struct core_data *data)
{
	struct cache_copy *c = xcalloc(1, sizeof *c);

	c->node = n;
	c->file = v->file;
	c->version = v->version;
	c->data = core_data_ref(data);
	c->progress_ms = n->now_ms;
	return c;
}

static struct cache_copy *copy_of_line(
	struct node *n, struct cache_line *l, const struct value *v, const struct core_data *data)
{
	bytes_forget(l);
	l->copy = copy_new(n, v, data);
	l->copy->line = l;
	return l->copy;
}

static bool is_whole(const struct cache_copy *c)
{
	return c->data->n_away == 0;
}

/* Is the copy of the version that main memory has now? */
static bool is_of(const struct cache_copy *c, const struct value *v)
{
	return c != NULL && c->file == v->file && c->version == v->version;
}

static const struct core_data *in_state_or_copy(const struct cache_line *l, const struct value *v)
{
	if (v->data->n_away == 0) {
		return v->data;
	}
	return l != NULL && is_of(l->copy, v) && is_whole(l->copy) ? l->copy->data : NULL;
}

/* An image that another node has written to main memory becomes a copy only at the next tick. */
const struct core_data *bytes_here(const struct cache_line *l, const struct value *v)
{
	const struct core_data *data = in_state_or_copy(l, v);
	const struct cache_image *im;

	DL_FOREACH2 (data == NULL && l != NULL ? l->images : NULL, im, line_next) {
		if (im->is.file == v->file && im->is.version == v->version) {
			return im->is.data;
		}
	}
	return data;
}

/* --- fetches -------------------------------------------------------------------------------- */

static void fetch_end(struct piece_fetch *f)
{
	f->copy->n_fetches--;
	DL_DELETE(f->copy->fetches, f);
	free(f);
}

static void forget_fetches(struct cache_copy *c)
{
	while (c->fetches != NULL) {
		store_fetch_forget(c->node, c->fetches->fetch);
		fetch_end(c->fetches);
	}
}

/* All pieces are here, or one never will be. bytes_turn() handles removed values. */
static void is_over(struct cache_copy *c)
{
	forget_fetches(c);
	c->lost = !is_whole(c);
	if (c->lost && c->line != NULL && !c->node->o.client) {
		store_note_missing(c->node);
	}
	if (c->line != NULL) {
		line_queue(c->node, c->line);
	}
}

static void fetch_some(struct cache_copy *c);

static void fetched(void *arg, uint8_t **bytes)
{
	struct piece_fetch *f = arg;
	struct cache_copy *c = f->copy;
	size_t piece = f->piece;

	fetch_end(f);
	if (bytes != NULL) {
		data_bring(&c->data, piece, *bytes);
		c->progress_ms = c->node->now_ms;
	}
	if (bytes == NULL || is_whole(c)) {
		is_over(c);
	} else {
		fetch_some(c);
	}
}

static struct store_fetch *fetch_piece(struct piece_fetch *f, const struct data_place *place)
{
	const struct cache_copy *c = f->copy;
	const struct value_piece piece = {
		c->file, c->line != NULL ? c->version : 0, (uint32_t)f->piece};

	return c->node->o.client ? store_fetch_piece(c->node, &piece, place->len, fetched, f)
				 : store_fetch(c->node, &place->stored, place->len, fetched, f);
}

static void fetch_some(struct cache_copy *c)
{
	struct data_place place;

	for (; c->at < c->data->n && c->n_fetches < FETCHES_MAX; c->at++) {
		struct piece_fetch *f;

		if (!data_piece_is_away(c->data, c->at, &place)) {
			continue;
		}
		f = xcalloc(1, sizeof *f);
		f->copy = c;
		f->piece = c->at;
		DL_APPEND(c->fetches, f);
		c->n_fetches++;
		f->fetch = fetch_piece(f, &place);
		if (f->fetch == NULL) {
			fetch_end(f);
			is_over(c);
			return;
		}
	}
}

enum status bytes_want(struct node *n, struct cache_line *l, const struct value *v)
{
	if (v == NULL || v->directory || bytes_here(l, v) != NULL ||
		image_find(n, v->file) != NULL) {
		return ST_OK;
	}
	if (!is_of(l->copy, v)) {
		fetch_some(copy_of_line(n, l, v, v->data));
		line_used(n, l, core_data_size(v->data));
	}
	return l->copy->lost ? ST_BYTES_LOST : ST_WAITING;
}

bool bytes_are_awaited(const struct cache_line *l)
{
	return l->copy != NULL && l->copy->fetches != NULL;
}

bool bytes_are_coming(const struct node *n, const struct cache_line *l)
{
	return bytes_are_awaited(l) && n->now_ms < l->copy->progress_ms + PATIENCE_MS;
}

/* --- copies ---------------------------------------------------------------------------------- */

void bytes_keep(
	struct node *n, struct cache_line *l, const struct value *v, const struct cache_value *is)
{
	if (l->held != CORE_CACHE_INVALID && is->version == v->version &&
		in_state_or_copy(l, v) == NULL) {
		(void)copy_of_line(n, l, v, is->data);
	}
}

void bytes_follow(struct node *n, struct cache_line *l)
{
	const struct value *v = l->copy != NULL ? state_value(n->state, l->copy->file) : NULL;
	struct cache_line *to = v != NULL ? line_find(n, cache_key_of(v)) : NULL;

	if (to == NULL || to == l || to->held == CORE_CACHE_INVALID) {
		return;
	}
	bytes_forget(to);
	to->copy = TAKE(l->copy);
	to->copy->line = to;
	line_used(n, to, core_data_size(to->copy->data));
}

void bytes_told(struct cache_line *l)
{
	if (l->copy != NULL && l->copy->lost) {
		bytes_forget(l);
	}
}

void bytes_forget(struct cache_line *l)
{
	if (l->copy != NULL) {
		forget_fetches(l->copy);
		copy_free(TAKE(l->copy));
	}
}

void bytes_set_aside(struct cache_line *l)
{
	if (l->copy != NULL && (!is_whole(l->copy) || l->bytes < SET_ASIDE_MIN_BYTES)) {
		bytes_forget(l);
	}
}

void copy_free(struct cache_copy *c)
{
	if (c == NULL) {
		return;
	}
	while (c->fetches != NULL) {
		fetch_end(c->fetches);
	}
	core_data_unref(c->data);
	free(c);
}

/* --- removed values --------------------------------------------------------------------------- */

/* true: the front-end wants to be called again with the bytes. */
static bool tell_gone(const struct node *n, const struct core_cache_info *last)
{
	return n->listener.cache_gone != NULL && n->listener.cache_gone(n->listener.ctx, last);
}

void bytes_gone(struct node *n, const struct value *v)
{
	struct cache_line *l = line_find(n, cache_key_of(v));
	/* A program here removes the value, and main memory had no room for its last bytes. */
	bool refused = l != NULL && l->pinned != NULL && op_makes_room(l->pinned);
	struct core_cache_info last;
	struct cache_copy *c;

	value_describe(v, l, refused ? image_find(n, v->file) : NULL, &last);

	if (!tell_gone(n, &last) || last.data != NULL) {
		return;
	}
	c = copy_new(n, v, v->data);
	c->key = cache_key_of(v);
	c->version = last.version;
	c->attr = value_attr(v);
	DL_APPEND(n->caches->gone, c);
	fetch_some(c);
}

bool bytes_are_left(const struct node *n, uint64_t file, uint64_t *ret_key)
{
	const struct cache_copy *c;

	DL_SEARCH_SCALAR(n->caches->gone, c, file, file);
	if (c != NULL) {
		*ret_key = c->key;
	}
	return c != NULL;
}

void bytes_turn(struct node *n)
{
	struct cache_copy *c, *next;
	struct cache_line *l;

	DL_FOREACH_SAFE (n->caches->gone, c, next) {
		if (!c->lost && !is_whole(c)) {
			continue;
		}
		DL_DELETE(n->caches->gone, c);
		if (!c->lost) {
			(void)tell_gone(n, &(struct core_cache_info){.file = c->file,
						   .attr = c->attr,
						   .version = c->version,
						   .size = core_data_size(c->data),
						   .data = c->data});
		}
		l = line_find(n, c->key);
		if (l != NULL) {
			line_queue(n, l); /* requests for the removed value wait on this line */
		}
		copy_free(c);
	}
}

void bytes_fini(struct node *n)
{
	while (n->caches->gone != NULL) {
		struct cache_copy *c = n->caches->gone;

		DL_DELETE(n->caches->gone, c);
		copy_free(c);
	}
}
