/*
 * data.c - see data.h.
 */
#include "core/state/values/data.h"

#include <errno.h>

#include "include/coordfs/util.h"

#define PIECE ((size_t)CORE_DATA_PIECE)

static uint32_t pieces_of(uint64_t size)
{
	return (uint32_t)((size + PIECE - 1) / PIECE);
}

static size_t len_at(uint64_t size, size_t i)
{
	uint64_t start = (uint64_t)i * PIECE;

	return size <= start ? 0 : (size_t)MIN(size - start, PIECE);
}

size_t data_piece_len(const struct core_data *d, size_t i)
{
	return len_at(d->size, i);
}

static void piece_unref(struct data_piece *p)
{
	if (p != NULL && --p->refs == 0) {
		free(p);
	}
}

static struct data_piece *piece_new(size_t room, size_t bytes)
{
	struct data_piece *p = xmalloc(sizeof *p + bytes);

	p->refs = 1;
	p->room = (uint32_t)room;
	return p;
}

static bool is_away(const struct data_piece *p)
{
	return p != NULL && p->room == 0;
}

/* Takes `p`, which may be NULL. */
static void set_piece(struct core_data *d, size_t i, struct data_piece *p)
{
	d->n_away += is_away(p);
	d->n_away -= is_away(d->pieces[i]);
	piece_unref(d->pieces[i]);
	d->pieces[i] = p;
}

struct core_data *core_data_new(void)
{
	struct core_data *d = xcalloc(1, sizeof *d);

	d->refs = 1;
	d->cap = 1;
	d->pieces = &d->only;
	return d;
}

struct core_data *core_data_ref(const struct core_data *d)
{
	struct core_data *same = (struct core_data *)(uintptr_t)d; /* only the count changes */

	ASSERT(same->refs < UINT32_MAX);
	same->refs++;
	return same;
}

void core_data_unref(struct core_data *d)
{
	if (d == NULL || --d->refs > 0) {
		return;
	}
	for (size_t i = 0; i < d->n; i++) {
		piece_unref(d->pieces[i]);
	}
	if (d->pieces != &d->only) {
		free(d->pieces);
	}
	free(d);
}

uint64_t core_data_size(const struct core_data *d)
{
	return d->size;
}

/* --- reading -------------------------------------------------------------------------------- */

size_t core_data_span(const struct core_data *d, uint64_t offset, const void **ret_bytes)
{
	static const uint8_t zeros[CORE_DATA_PIECE];
	size_t i = (size_t)(offset / PIECE);
	size_t at = (size_t)(offset % PIECE);

	if (offset >= d->size) {
		return 0;
	}
	ASSERT(!is_away(d->pieces[i]));
	*ret_bytes = (d->pieces[i] != NULL ? d->pieces[i]->bytes : zeros) + at;
	return data_piece_len(d, i) - at;
}

size_t core_data_read(const struct core_data *d, uint64_t offset, void *buf, size_t len)
{
	uint8_t *to = buf;
	size_t done = 0;
	const void *from;
	size_t n;

	while (done < len && (n = core_data_span(d, offset + done, &from)) > 0) {
		n = MIN(n, len - done);
		memcpy(to + done, from, n);
		done += n;
	}
	return done;
}

size_t data_next_change(const struct core_data *d, const struct core_data *base, size_t from)
{
	size_t i = from;

	while (i < d->n && d->pieces[i] == (i < base->n ? base->pieces[i] : NULL)) {
		i++;
	}
	return i;
}

bool core_data_same(const struct core_data *a, const struct core_data *b, uint64_t len)
{
	bool same = a->size >= len && b->size >= len;
	size_t i = data_next_change(a, b, 0);

	while (same && (uint64_t)i * CORE_DATA_PIECE < len) {
		uint64_t at = (uint64_t)i * CORE_DATA_PIECE;
		const void *in_a, *in_b;

		(void)core_data_span(a, at, &in_a); /* both have the piece, up to `len` */
		(void)core_data_span(b, at, &in_b);
		same = memcmp(in_a, in_b, (size_t)MIN(len - at, CORE_DATA_PIECE)) == 0;
		i = data_next_change(a, b, i + 1);
	}
	return same;
}

/* --- changing ------------------------------------------------------------------------------- */

/* Make room for `n` pieces. */
static void reserve(struct core_data *d, uint32_t n)
{
	if (n <= d->cap) {
		return;
	}
	d->cap = MAX(n, 2 * d->cap);
	if (d->pieces == &d->only) {
		d->pieces = xmalloc(d->cap * sizeof(struct data_piece *));
		d->pieces[0] = TAKE(d->only);
	} else {
		d->pieces = xrealloc(d->pieces, d->cap * sizeof(struct data_piece *));
	}
}

/* Make *d a struct with one reference, by a copy if needed. Its pieces may still be shared. */
static struct core_data *own(struct core_data **d)
{
	struct core_data *old = *d;
	struct core_data *new;

	if (old->refs == 1) {
		return old;
	}
	new = core_data_new();
	new->size = old->size;
	new->n = old->n;
	new->n_away = old->n_away;
	reserve(new, old->n);
	for (size_t i = 0; i < old->n; i++) {
		new->pieces[i] = old->pieces[i];
		if (new->pieces[i] != NULL) {
			new->pieces[i]->refs++;
		}
	}
	core_data_unref(old);
	*d = new;
	return new;
}

/* Room doubles up to a whole piece: most values are small, and large ones grow at their end. */
static size_t room_for(size_t len)
{
	size_t room = 16; /* with the header, the smallest block of malloc */

	while (room < len) {
		room *= 2;
	}
	return MIN(room, PIECE);
}

/* Make piece `i` unshared, with room for `want` bytes. Its first `have` bytes stay; zeros
 * follow. */
static uint8_t *own_piece(struct core_data *d, size_t i, size_t have, size_t want)
{
	struct data_piece *old = d->pieces[i];
	struct data_piece *p = old;

	if (old == NULL || old->refs > 1 || old->room < want) {
		size_t room = room_for(want);

		p = piece_new(room, room);
		if (old != NULL) {
			memcpy(p->bytes, old->bytes, have);
		} else {
			memset(p->bytes, 0, have);
		}
		set_piece(d, i, p);
	}
	if (want > have) {
		memset(p->bytes + have, 0, want - have);
	}
	return p->bytes;
}

static void set_away(struct core_data *d, size_t i, const struct data_place *place)
{
	struct data_piece *p = piece_new(0, sizeof *place);

	memcpy(p->bytes, place, sizeof *place);
	set_piece(d, i, p);
}

static void cut(struct core_data *d, uint64_t size)
{
	uint32_t n = pieces_of(size);
	struct data_place place;

	for (size_t i = n; i < d->n; i++) {
		set_piece(d, i, NULL);
	}
	if (n > 0 && data_piece_is_away(d, n - 1, &place) && place.len > len_at(size, n - 1)) {
		place.len = (uint32_t)len_at(size, n - 1); /* growing again adds zeros */
		set_away(d, n - 1, &place);
	}
	d->n = n;
	d->size = size;
}

static void grow(struct core_data *d, uint64_t size)
{
	uint32_t n = pieces_of(size);
	size_t last = d->n - 1;

	if (d->n > 0 && d->pieces[last] != NULL && !is_away(d->pieces[last]) &&
		len_at(size, last) > len_at(d->size, last)) {
		(void)own_piece(d, last, len_at(d->size, last), len_at(size, last));
	}
	reserve(d, n);
	for (size_t i = d->n; i < n; i++) {
		d->pieces[i] = NULL;
	}
	d->n = n;
	d->size = size;
}

int core_data_resize(struct core_data **d, uint64_t size)
{
	struct core_data *own_d;

	if (size > CORE_VALUE_MAX) {
		return -EFBIG;
	}
	if (size == (*d)->size) {
		return 0;
	}
	own_d = own(d);
	if (size < own_d->size) {
		cut(own_d, size);
	} else {
		grow(own_d, size);
	}
	return 0;
}

int core_data_write(struct core_data **d, uint64_t offset, const void *bytes, size_t len)
{
	const uint8_t *from = bytes;
	struct core_data *own_d;
	size_t done = 0;

	if (len > CORE_VALUE_MAX || offset > CORE_VALUE_MAX - len) {
		return -EFBIG;
	}
	if (len == 0) {
		return 0;
	}
	own_d = own(d);
	if (offset + len > own_d->size) {
		grow(own_d, offset + len);
	}
	while (done < len) {
		size_t i = (size_t)((offset + done) / PIECE);
		size_t at = (size_t)((offset + done) % PIECE);
		size_t n = MIN(PIECE - at, len - done);
		size_t valid = data_piece_len(own_d, i);

		if (is_away(own_d->pieces[i])) {
			ASSERT(at == 0 && n == valid); /* see data_is_pieces() */
			set_piece(own_d, i, NULL);
		}
		memcpy(own_piece(own_d, i, valid, valid) + at, from + done, n);
		done += n;
	}
	return 0;
}

void data_clear_pieces(struct core_data **d, size_t from, size_t n)
{
	struct core_data *own_d = own(d);

	for (size_t i = from; i < from + n; i++) {
		set_piece(own_d, i, NULL);
	}
}

/* --- away ------------------------------------------------------------------------------------- */

bool data_piece_is_away(const struct core_data *d, size_t i, struct data_place *ret_place)
{
	if (!is_away(d->pieces[i])) {
		return false;
	}
	memcpy(ret_place, d->pieces[i]->bytes, sizeof *ret_place);
	return true;
}

uint64_t data_bytes_in_memory(const struct core_data *d)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < d->n; i++) {
		bytes += d->pieces[i] != NULL && !is_away(d->pieces[i]) ? data_piece_len(d, i) : 0;
	}
	return bytes;
}

void data_put_away(struct core_data **d, uint64_t offset, uint64_t len, struct stored *next)
{
	struct core_data *own_d = own(d);

	ASSERT(offset % PIECE == 0);
	ASSERT(offset + len <= own_d->size);
	for (uint64_t done = 0; done < len; done += PIECE) {
		const struct data_place place = {*next, (uint32_t)MIN(PIECE, len - done)};

		set_away(own_d, (size_t)((offset + done) / PIECE), &place);
		next->part++;
	}
}

struct core_data *data_all_away(uint64_t size)
{
	struct core_data *d = core_data_new();
	struct data_place place = {.stored.thing.number = UINT64_MAX};

	grow(d, size);
	for (size_t i = 0; i < d->n; i++) {
		place.len = (uint32_t)data_piece_len(d, i);
		if (i > 0 && place.len == PIECE) {
			d->pieces[0]->refs++;
			set_piece(d, i, d->pieces[0]);
		} else {
			set_away(d, i, &place);
		}
	}
	return d;
}

void data_bring(struct core_data **d, size_t i, const void *bytes)
{
	struct core_data *own_d = own(d);
	struct data_place place;
	bool away = data_piece_is_away(own_d, i, &place);

	ASSERT(away);
	set_piece(own_d, i, NULL);
	memcpy(own_piece(own_d, i, 0, data_piece_len(own_d, i)), bytes, place.len);
}

bool data_is_pieces(uint64_t offset, uint64_t len, uint64_t size)
{
	return offset % PIECE == 0 && ((offset + len) % PIECE == 0 || offset + len == size);
}
