/*
 * recover.c - reads the log at start, and tells a torn tail from damage.
 *
 * The head of wal.c explains how the two are told apart. The segments are read in order, beginning
 * with the first one that the mark names. Each record is checked and folded into the list of
 * entries. Reading stops where no whole record follows. Then everything is checked that could prove
 * that more of the log had been durable: the next segment's header, later records, and the mark.
 *
 * Files are read through a window, so memory use does not depend on their size.
 */
#include "daemon/disk/wal/internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/files.h"
#include "common/format.h"

#define WINDOW_BYTES (4u << 20)

/* --- a window on a file --------------------------------------------------------------------- */

struct window {
	const struct wal_file *file;
	uint64_t bytes; /* of the file */
	uint64_t at;
	size_t len;
	uint8_t *buf; /* WINDOW_BYTES */
};

/* Get `n` bytes at `offset`. The caller has checked that the file is long enough. */
static int window_get(struct window *win, uint64_t offset, size_t n, const uint8_t **ret_bytes,
	struct wal_error *e)
{
	if (offset < win->at || offset + n > win->at + win->len) {
		int rc = wal_file_read(win->file, win->buf,
			(size_t)MIN(win->bytes - offset, WINDOW_BYTES), offset, &win->len, e);

		if (rc < 0) {
			return rc;
		}
		win->at = offset;
		if (win->len < n) {
			return wal_damage(
				e, win->file->dir, win->file->name, offset, "the file ends here");
		}
	}
	*ret_bytes = win->buf + (offset - win->at);
	return 0;
}

enum found {
	FOUND_NOTHING, /* no record for this place: zeros, or the old content of a recycled file */
	FOUND_TORN,    /* a record for this place, but its checksum does not match */
	FOUND_RECORD,
};

/* Look for a record at `offset` of segment `number`. ret_data: its payload, valid until the next
 * call. */
static int window_record(struct window *win, uint64_t number, uint64_t offset,
	enum found *ret_found, struct wal_record *ret_record, const uint8_t **ret_data,
	struct wal_error *e)
{
	const uint8_t *p = NULL;
	int rc;

	*ret_found = FOUND_NOTHING;
	if (offset + WAL_RECORD_BYTES > win->bytes) {
		return 0;
	}
	rc = window_get(win, offset, WAL_RECORD_BYTES, &p, e);
	if (rc < 0) {
		return rc;
	}
	wal_record_decode(p, ret_record);
	if (ret_record->segment != number || ret_record->offset != offset) {
		return 0;
	}
	*ret_found = FOUND_TORN;
	if (ret_record->len > RAFT_ENTRY_BYTES_MAX ||
		offset + wal_record_size(ret_record->len) > win->bytes) {
		return 0;
	}
	rc = window_get(win, offset, WAL_RECORD_BYTES + ret_record->len, &p, e);
	if (rc < 0) {
		return rc;
	}
	if (wal_record_whole(ret_record, p)) {
		*ret_found = FOUND_RECORD;
		*ret_data = p + WAL_RECORD_BYTES;
	}
	return 0;
}

/* --- the entries ---------------------------------------------------------------------------- */

struct recovery {
	struct wal *w;
	struct wal_recovered *r;
	uint64_t covered; /* see wal_options */
	size_t cap;       /* of r->entries */
	const uint64_t *mark;
	uint64_t *numbers; /* owned; the numbers of the files <number>.seg, ascending */
	size_t n_numbers;
	uint8_t *buf; /* owned; WINDOW_BYTES */

	/* The segment being read; after reading, the last one. */
	struct wal_file file;
	struct wal_header header;
	uint64_t offset; /* where the next record is expected */
	uint64_t sum;
	uint64_t max_index;
	bool mark_seen; /* the mark's place was found between two records */
};

static void fold_forget(struct wal_recovered *r, size_t from)
{
	while (r->n_entries > from) {
		raft_entry_unref(r->entries[--r->n_entries]);
	}
}

static uint64_t fold_last_index(const struct wal_recovered *r)
{
	return r->prev_index + r->n_entries;
}

static uint64_t fold_last_term(const struct wal_recovered *r)
{
	return r->n_entries > 0 ? r->entries[r->n_entries - 1]->term : r->prev_term;
}

static int fold_truncate(struct recovery *rec, const struct wal_record *record, struct wal_error *e)
{
	struct wal_recovered *r = rec->r;

	if (record->index > fold_last_index(r)) {
		return wal_damage(e, &rec->w->dir, rec->file.name, record->offset,
			"truncation to %" PRIu64 " of a log that ends at %" PRIu64, record->index,
			fold_last_index(r));
	}
	if (record->index >= r->prev_index) {
		fold_forget(r, (size_t)(record->index - r->prev_index));
		return 0;
	}
	fold_forget(r, 0);
	r->prev_index = record->index;
	r->prev_term = record->term;
	return 0;
}

static int fold_entry(struct recovery *rec, const struct wal_record *record, const uint8_t *data,
	struct wal_error *e)
{
	struct wal_recovered *r = rec->r;

	if (record->index != fold_last_index(r) + 1 || record->term < fold_last_term(r)) {
		return wal_damage(e, &rec->w->dir, rec->file.name, record->offset,
			"entry %" PRIu64 " of term %" PRIu64 " does not follow entry %" PRIu64
			" of term %" PRIu64,
			record->index, record->term, fold_last_index(r), fold_last_term(r));
	}
	GROW(r->entries, rec->cap, r->n_entries + 1);
	r->entries[r->n_entries++] = raft_entry_new(record->index, record->term,
		(enum raft_entry_kind)(record->kind - WAL_NOOP), data,
		record->index > rec->covered ? record->len : 0);
	rec->max_index = MAX(rec->max_index, record->index);
	return 0;
}

static int fold_record(struct recovery *rec, const struct wal_record *record, const uint8_t *data,
	struct wal_error *e)
{
	switch (record->kind) {
	case WAL_NOOP:
	case WAL_COMMAND:
	case WAL_CONFIG:
		return fold_entry(rec, record, data, e);
	case WAL_TRUNCATE:
		return fold_truncate(rec, record, e);
	default:
		return wal_damage(e, &rec->w->dir, rec->file.name, record->offset,
			"record of kind %u, which this release does not know", record->kind);
	}
}

/* --- one segment ---------------------------------------------------------------------------- */

static void note_mark(struct recovery *rec)
{
	if (rec->header.number == rec->mark[WAL_MARK_SEGMENT] &&
		rec->offset == rec->mark[WAL_MARK_OFFSET] && rec->sum == rec->mark[WAL_MARK_SUM]) {
		rec->mark_seen = true;
	}
}

/* Fold all records after the header, until no whole record follows. */
static int read_records(struct recovery *rec, struct window *win, struct wal_error *e)
{
	const struct wal_dir *dir = &rec->w->dir;

	for (;;) {
		struct wal_record record;
		enum found found;
		const uint8_t *data;
		int rc;

		note_mark(rec);
		rc = window_record(win, rec->header.number, rec->offset, &found, &record, &data, e);
		if (rc < 0 || found != FOUND_RECORD) {
			return rc;
		}
		if (record.prev != rec->sum) {
			return wal_damage(e, dir, rec->file.name, rec->offset,
				"the record is whole but does not follow the one before");
		}
		rc = fold_record(rec, &record, data, e);
		if (rc < 0) {
			return rc;
		}
		rec->offset += wal_record_size(record.len);
		rec->sum = record.sum;
	}
}

#define ZEROS_BYTES (64u << 10)

/* How far the next record may begin after `offset`, where there is none. Most of a segment is
 * zeros, and a record does not begin with them. */
static uint64_t next_place(const struct window *win, uint64_t offset)
{
	const uint8_t *p = win->buf + (offset - win->at);

	if (win->at + win->len < offset + ZEROS_BYTES || p[0] != 0 ||
		memcmp(p, p + 1, ZEROS_BYTES - 1) != 0) {
		return 8;
	}
	return ZEROS_BYTES - (WAL_RECORD_BYTES + 7) / 8 * 8;
}

/*
 * Look for whole records of segment `number` from `offset` on. ret_synced: the largest offset up to
 * which one of them says that the segment was durable. ret_end: where the last of them ends;
 * `offset` if there is none.
 */
static int scan(struct window *win, uint64_t number, uint64_t offset, uint64_t *ret_synced,
	uint64_t *ret_end, struct wal_error *e)
{
	*ret_synced = 0;
	*ret_end = offset;
	while (offset + WAL_RECORD_BYTES <= win->bytes) {
		struct wal_record record;
		enum found found;
		const uint8_t *data;
		int rc = window_record(win, number, offset, &found, &record, &data, e);

		if (rc < 0) {
			return rc;
		}
		if (found == FOUND_RECORD) {
			*ret_synced = MAX(*ret_synced, record.synced);
			offset += wal_record_size(record.len);
			*ret_end = offset;
		} else {
			offset += next_place(win, offset);
		}
	}
	return 0;
}

/* Read a file's header. ret_used: it is the header of segment `number`. */
static int read_header(const struct wal_file *f, uint64_t number, struct wal_header *ret_header,
	uint64_t *ret_sum, bool *ret_used, struct wal_error *e)
{
	uint8_t buf[WAL_HEADER_BYTES];
	size_t got;
	int rc = wal_file_read(f, buf, sizeof(buf), 0, &got, e);

	if (rc < 0) {
		return rc;
	}
	*ret_used = got == sizeof(buf) && wal_header_decode(buf, ret_header, ret_sum);
	if (*ret_used && ret_header->number != number) {
		return wal_damage(e, f->dir, f->name, 16,
			"this is segment %" PRIu64 " under another's name", ret_header->number);
	}
	return 0;
}

static int check_size(const struct wal_file *f, const struct wal_header *h, struct wal_error *e)
{
	uint64_t bytes;
	int rc = wal_file_size(f, &bytes, e);

	if (rc == 0 && bytes != h->bytes) {
		return wal_damage(e, f->dir, f->name, MIN(bytes, h->bytes),
			"the file has %" PRIu64 " bytes and should have %" PRIu64, bytes, h->bytes);
	}
	return rc;
}

/* Does `h`, the header of the next segment, continue the log read so far? */
static int check_follows(const struct recovery *rec, const struct wal_header *h, const char *name,
	struct wal_error *e)
{
	const struct wal_dir *dir = &rec->w->dir;

	if (h->prev_end != rec->offset) {
		return wal_damage(e, dir, rec->file.name, rec->offset,
			"no whole record here, but the next segment says that this one was durable "
			"up "
			"to %" PRIu64,
			h->prev_end);
	}
	if (h->prev_sum != rec->sum) {
		return wal_damage(e, dir, name, 0, "the segment does not follow the one before");
	}
	if (!h->reset && (h->prev_index != fold_last_index(rec->r) ||
				 h->prev_term != fold_last_term(rec->r))) {
		return wal_damage(e, dir, name, 32,
			"begins after entry %" PRIu64 ", the segment before ends with %" PRIu64,
			h->prev_index, fold_last_index(rec->r));
	}
	return 0;
}

/*
 * If segment `number` is in use, make it the current one and fold its records. ret_used = false: it
 * was not begun, or its header is damaged.
 */
static int read_segment(struct recovery *rec, uint64_t number, bool *ret_used, struct wal_error *e)
{
	bool first = number == rec->mark[WAL_MARK_FIRST];
	struct wal_file f;
	struct wal_header h;
	struct window win;
	uint64_t sum;
	int rc = wal_file_open(&rec->w->dir, WAL_SEGMENT_NAME(number), O_RDWR, &f, e);

	if (rc < 0) {
		return rc;
	}
	rc = read_header(&f, number, &h, &sum, ret_used, e);
	if (rc == 0 && *ret_used) {
		rc = check_size(&f, &h, e);
	}
	if (rc == 0 && *ret_used && !first) {
		rc = check_follows(rec, &h, f.name, e);
	}
	if (rc < 0 || !*ret_used) {
		wal_file_close(&f);
		return rc;
	}
	wal_file_close(&rec->file);
	if (first || h.reset) {
		rec->w->writer.first = number;
		rec->w->writer.n_live = 0;
		fold_forget(rec->r, 0);
		rec->r->prev_index = h.prev_index;
		rec->r->prev_term = h.prev_term;
	}
	rec->file = f;
	rec->header = h;
	rec->offset = WAL_HEADER_BYTES;
	rec->sum = sum;
	rec->max_index = 0;
	win = (struct window){.file = &rec->file, .bytes = h.bytes, .buf = rec->buf};
	rc = read_records(rec, &win, e);
	wal_writer_add_live(&rec->w->writer, rec->max_index);
	return rc;
}

/* --- the end -------------------------------------------------------------------------------- */

/*
 * Check a segment after the last one in use. Either it was only prepared, or a write that never
 * became durable had begun it. If it must have been durable, the log is damaged. ret_clean: it has
 * no records.
 */
static int judge_unused(
	const struct recovery *rec, uint64_t number, bool *ret_clean, struct wal_error *e)
{
	struct wal_file f;
	struct wal_header h;
	struct window win = {.file = &f, .buf = rec->buf};
	uint64_t synced = 0, end = 0, sum;
	bool used = false;
	int rc = wal_file_open(&rec->w->dir, WAL_SEGMENT_NAME(number), O_RDWR, &f, e);

	if (rc < 0) {
		return rc;
	}
	rc = wal_file_size(&f, &win.bytes, e);
	if (rc == 0) {
		rc = read_header(&f, number, &h, &sum, &used, e);
	}
	if (rc == 0 && !used) {
		rc = scan(&win, number, WAL_HEADER_BYTES, &synced, &end, e);
	}
	if (rc == 0 && (used || synced > 0)) {
		rc = wal_damage(e, &rec->w->dir, WAL_SEGMENT_NAME(rec->header.number + 1), 0,
			"the segment's header is damaged, but what follows it was durable");
	}
	wal_file_close(&f);
	*ret_clean = end == WAL_HEADER_BYTES && win.bytes == rec->w->segment_bytes;
	return rc;
}

/* Hand the next prepared segment to the keeper. */
static int adopt_prepared(struct recovery *rec, struct wal_error *e)
{
	struct wal_keeper *k = &rec->w->keeper;
	struct wal_ready ready = {.number = k->next};
	int rc = wal_file_open(&rec->w->dir, WAL_SEGMENT_NAME(k->next), O_RDWR, &ready.file, e);

	if (rc < 0) {
		return rc;
	}
	rc = wal_file_zero(&ready.file, 0, WAL_HEADER_BYTES, e); /* the header may be torn */
	if (rc == 0) {
		rc = wal_file_sync(&ready.file, e);
	}
	k->ready[k->n_ready++] = ready;
	k->next++;
	return rc;
}

/*
 * Keep the first files from `at` on that have no records, and remove the rest. The last one is
 * removed first: if the process is killed here, there must be no gap, which the next start would
 * take for damage.
 */
static int settle_unused(struct recovery *rec, size_t at, const bool *clean, struct wal_error *e)
{
	size_t keep = at;
	int rc = 0;

	while (keep < rec->n_numbers && clean[keep] && keep - at < WAL_READY_MAX) {
		keep++;
	}
	for (size_t i = rec->n_numbers; rc == 0 && i > keep; i--) {
		rc = wal_file_unlink(&rec->w->dir, WAL_SEGMENT_NAME(rec->numbers[i - 1]), e);
	}
	rec->w->keeper.next = rec->header.number + 1;
	for (; rc == 0 && at < keep; at++) {
		rc = adopt_prepared(rec, e);
	}
	return rc;
}

static int check_mark(const struct recovery *rec, struct wal_error *e)
{
	const struct wal_dir *dir = &rec->w->dir;
	uint64_t segment = rec->mark[WAL_MARK_SEGMENT];
	uint64_t offset = rec->mark[WAL_MARK_OFFSET];

	if (rec->mark_seen) {
		return 0;
	}
	if (segment > rec->header.number) {
		return wal_damage(e, dir, WAL_SEGMENT_NAME(rec->header.number + 1), 0,
			"the segment is damaged or missing; the log was durable up to segment "
			"%" PRIu64 ", offset %" PRIu64,
			segment, offset);
	}
	if (segment == rec->header.number && offset > rec->offset) {
		return wal_damage(e, dir, rec->file.name, rec->offset,
			"no whole record here, but the log was durable up to %" PRIu64, offset);
	}
	return wal_damage(e, dir, WAL_SEGMENT_NAME(segment), offset,
		"the log is not the one that the mark was made for");
}

/*
 * Check the end of the last segment, where reading has stopped. If a later whole record proves that
 * more was durable, the log is damaged. Otherwise the rest is a torn tail. It is filled with zeros,
 * so that none of its records is found when the log has grown up to them. The records that were
 * read may never have been synced, so sync them now.
 */
static int judge_tail(struct recovery *rec, struct wal_error *e)
{
	struct window win = {.file = &rec->file, .bytes = rec->header.bytes, .buf = rec->buf};
	struct wal_record record;
	enum found found;
	const uint8_t *data;
	uint64_t synced = 0;
	uint64_t end = 0;
	int rc = window_record(&win, rec->header.number, rec->offset, &found, &record, &data, e);

	if (rc == 0) {
		rc = scan(&win, rec->header.number, rec->offset, &synced, &end, e);
	}
	if (rc < 0) {
		return rc;
	}
	if (synced > rec->offset) {
		return wal_damage(e, &rec->w->dir, rec->file.name, rec->offset,
			"no whole record here, but later ones show that the log was durable up to "
			"%" PRIu64,
			synced);
	}
	if (found == FOUND_TORN || end > rec->offset) {
		rec->r->truncated_tail = true;
		end = MAX(end, MIN(rec->offset + WAL_RECORD_BYTES, rec->header.bytes));
		rc = wal_file_zero(&rec->file, rec->offset, end, e);
	}
	return rc < 0 ? rc : wal_file_sync(&rec->file, e);
}

/* --- the directory -------------------------------------------------------------------------- */

static int by_number(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* Keep a spare file of the right size for the keeper; remove others. */
static int adopt_spare(struct recovery *rec, uint64_t number, struct wal_error *e)
{
	struct wal_keeper *k = &rec->w->keeper;
	const char *name = WAL_SPARE_NAME(number);
	struct stat st;

	if (k->n_spares < WAL_SPARE_MAX && fstatat(rec->w->dir.fd, name, &st, 0) == 0 &&
		(uint64_t)st.st_size == rec->w->segment_bytes) {
		k->spares[k->n_spares++] = number;
		return 0;
	}
	return wal_file_unlink(&rec->w->dir, name, e);
}

static int list_name(struct recovery *rec, const char *name, struct wal_error *e)
{
	const uint64_t number = strtoull(name + strcspn(name, "0123456789"), NULL, 10);
	const char *path = PATH_IN("log", name);

	if (strcmp(path, WAL_SPARE_NAME(number)) == 0) {
		return adopt_spare(rec, number, e);
	}
	if (strcmp(path, WAL_SEGMENT_NAME(number)) == 0) {
		rec->numbers = xrealloc(rec->numbers, (rec->n_numbers + 1) * sizeof(uint64_t));
		rec->numbers[rec->n_numbers++] = number;
	}
	return 0; /* files with other names are ignored */
}

static int list_directory(struct recovery *rec, struct wal_error *e)
{
	int fd = openat(rec->w->dir.fd, "log", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	CLEANUP(closedirp) DIR *d = fd < 0 ? NULL : fdopendir(fd);
	struct dirent *de;
	int rc = 0;

	if (d == NULL) {
		close_if_open(fd);
		return wal_error_sys(e, &rec->w->dir, "log", "open", errno);
	}
	for (errno = 0; rc == 0 && (de = readdir(d)) != NULL; errno = 0) {
		rc = list_name(rec, de->d_name, e);
	}
	if (rc == 0 && errno != 0) {
		rc = wal_error_sys(e, &rec->w->dir, "log", "read", errno);
	}
	if (rec->n_numbers > 0) {
		qsort(rec->numbers, rec->n_numbers, sizeof(uint64_t), by_number);
	}
	return rc;
}

/* Check that no segment is missing from the mark's first one on. ret_at: the position of that
 * one. */
static int check_numbers(const struct recovery *rec, size_t *ret_at, struct wal_error *e)
{
	uint64_t expected = rec->mark[WAL_MARK_FIRST];
	size_t i = 0;

	while (i < rec->n_numbers && rec->numbers[i] < expected) {
		i++;
	}
	*ret_at = i;
	for (; i < rec->n_numbers && rec->numbers[i] == expected; i++) {
		expected++;
	}
	if (i < rec->n_numbers || expected <= rec->mark[WAL_MARK_SEGMENT]) {
		return wal_damage(
			e, &rec->w->dir, WAL_SEGMENT_NAME(expected), 0, "the segment is missing");
	}
	return 0;
}

/* Check everything before changing anything. `at`: the first file after the last segment in use. */
static int finish_unused(struct recovery *rec, size_t at, struct wal_error *e)
{
	bool *clean = xcalloc(rec->n_numbers, sizeof(*clean));
	int rc = 0;

	for (size_t i = at; rc == 0 && i < rec->n_numbers; i++) {
		rc = judge_unused(rec, rec->numbers[i], &clean[i], e);
	}
	if (rc == 0) {
		rc = judge_tail(rec, e);
	}
	if (rc == 0) {
		rc = settle_unused(rec, at, clean, e);
	}
	free(clean);
	return rc;
}

static int read_all(struct recovery *rec, struct wal_error *e)
{
	struct wal *w = rec->w;
	size_t at;
	bool used = true;
	int rc = check_numbers(rec, &at, e);

	while (rc == 0 && at < rec->n_numbers) {
		rc = read_segment(rec, rec->numbers[at], &used, e);
		if (!used) {
			break;
		}
		at++;
	}
	if (rc == 0 && w->writer.n_live == 0) {
		rc = wal_damage(e, &w->dir, WAL_SEGMENT_NAME(rec->mark[WAL_MARK_FIRST]), 0,
			"the header of the first segment is damaged");
	}
	if (rc == 0) {
		rc = check_mark(rec, e);
	}
	if (rc == 0) {
		rc = finish_unused(rec, at, e);
	}
	return rc == 0 ? wal_dir_sync_log(&w->dir, e) : rc;
}

/* --- the whole ------------------------------------------------------------------------------ */

static int read_vote(struct recovery *rec, struct wal_error *e)
{
	struct wal *w = rec->w;
	uint64_t term = w->writer.vote.v[WAL_VOTE_TERM];

	if (term < fold_last_term(rec->r)) {
		return wal_damage(e, &w->dir, WAL_VOTE_FILE, 0,
			"term %" PRIu64 " is before term %" PRIu64 " of the last entry", term,
			fold_last_term(rec->r));
	}
	rec->r->term = term;
	rec->r->vote = w->writer.vote.v[WAL_VOTE_VOTE];
	return 0;
}

static int open_twin(
	struct wal *w, enum wal_twin_kind kind, struct wal_twin *t, struct wal_error *e)
{
	bool repaired;
	int rc = wal_twin_open(&w->dir, kind, t, &repaired, e);

	if (rc == -ENOENT) {
		return wal_damage(e, &w->dir, kind == WAL_TWIN_VOTE ? WAL_VOTE_FILE : WAL_MARK_FILE,
			0, "the file is missing, but there is a log");
	}
	if (rc == 0 && repaired) {
		TRACE(&w->trace, TRACE_WARN, "wal.slot_repaired", "file=%s/%s", w->dir.path,
			t->file.name);
	}
	return rc;
}

/* Set up writer and keeper to continue the log here. */
static int place_threads(struct recovery *rec, struct wal_error *e)
{
	struct wal_writer *wr = &rec->w->writer;
	struct wal_keeper *k = &rec->w->keeper;
	struct stat st;

	wr->file = rec->file;
	rec->file.fd = -1;
	wr->number = rec->header.number;
	wr->bytes = rec->header.bytes;
	wr->sum = rec->sum;
	wr->last_index = fold_last_index(rec->r);
	wr->last_term = fold_last_term(rec->r);
	k->synced = (struct wal_place){rec->header.number, rec->offset, rec->sum};
	k->synced_ns = uv_hrtime();
	k->first = wr->first;
	k->taken = (struct wal_ready){wr->number, wr->file};
	k->oldest = MIN(rec->numbers[0], wr->first);
	if (fstatat(rec->w->dir.fd, WAL_RESERVE_FILE, &st, 0) == 0) {
		k->reserve_bytes = (uint64_t)st.st_size; /* missing: 0; the keeper creates it */
	}
	return wal_writer_go_on(wr, rec->offset, e);
}

int wal_recover(struct wal *w, uint64_t covered, struct wal_recovered *r, struct wal_error *e)
{
	struct recovery rec = {.w = w, .r = r, .covered = covered, .file = {.fd = -1}};
	int rc = open_twin(w, WAL_TWIN_VOTE, &w->writer.vote, e);

	if (rc == 0) {
		rc = open_twin(w, WAL_TWIN_MARK, &w->keeper.mark, e);
	}
	if (rc == 0) {
		rec.mark = w->keeper.mark.v;
		rec.buf = xmalloc(WINDOW_BYTES);
		rc = list_directory(&rec, e);
	}
	if (rc == 0) {
		rc = read_all(&rec, e);
	}
	if (rc == 0) {
		rc = read_vote(&rec, e);
	}
	if (rc == 0) {
		rc = place_threads(&rec, e);
	}
	wal_file_close(&rec.file);
	free(rec.buf);
	free(rec.numbers);
	return rc;
}
