/*
 * peer.c - snapshot files from and to other nodes.
 *
 * Receiving: chunks queue up, and one job at a time writes the first to snap/tmp-leader. After the
 * last chunk, the job reads the whole file back before it syncs and renames it. If a chunk does not
 * follow the bytes received so far, the answer names the offset that is missing, so that the leader
 * resumes there. The same snapshot has different bytes on different nodes, so a transfer cannot
 * continue with another leader. A damaged file is dropped and requested again from offset 0; so is
 * one that the sender has replaced meanwhile at the same index. A file that does not fit on the
 * disk is dropped, and the node decides when to ask again.
 *
 * Sending: each read opens the file by its name, so no state must be kept up to date when a newer
 * file replaces it. If the file is unlinked by the end of the read, the read is stale. A snapshot
 * that refers to chunk files is read through an export, which is kept for the peer's next read.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "daemon/disk/snapshots/export.h"
#include "daemon/disk/snapshots/internal.h"
#include "include/coordfs/util.h"

/* Limit of waiting chunks. Leaders wait for each answer, so more than a few are repetitions.
 * Arbitrary. */
#define CHUNKS_MAX 16
/* Limit of one read; arbitrary, above raft's snapshot_chunk_bytes and below a frame. */
#define READ_BYTES_MAX (1u << 20)
/* Limit of reads under way. Raft has one for each peer; arbitrary, above RAFT_SERVERS_MAX. */
#define READS_MAX 256

/* --- receiving ------------------------------------------------------------------------------- */

enum chunk_fate {
	CHUNK_FIRST,    /* starts a new file */
	CHUNK_FOLLOWS,  /* continues the file */
	CHUNK_MISPLACED /* is not written, only answered */
};

struct snap_chunk {
	struct snap_chunk *prev, *next; /* snapshots.chunks */
	struct snap_job job;
	struct snap_file *file; /* lent to the job: snapshots.incoming */
	uint64_t from;
	struct snap_id id;
	uint64_t offset;
	bool last;
	enum chunk_fate fate;
	bool may_take_reserve; /* no job is resizing it */
	bool damaged;          /* the whole file is damaged; job.text says where */
	size_t len;
	uint8_t data[];
};

static void chunk_remove(struct snapshots *s, struct snap_chunk *c)
{
	DL_DELETE(s->chunks, c);
	s->n_chunks--;
	free(c);
}

void snap_chunks_fini(struct snapshots *s)
{
	while (s->chunks != NULL) {
		chunk_remove(s, s->chunks);
	}
	snap_file_discard(&s->incoming);
}

/* The last chunk is written: verify the file and give it its final name. */
static int accept_file(struct snap_chunk *c, const struct snap_dir *dir, struct snap_err err)
{
	int rc = snap_file_trim(c->file, err);

	if (rc == 0) {
		rc = snap_file_walk(dir, c->file->fd, c->file->name, c->id, NULL, NULL, err);
	}
	if (rc == -EUCLEAN) {
		c->damaged = true;
		snap_file_discard(c->file);
		return 0;
	}
	return rc < 0 ? rc : snap_file_publish(c->file, c->id, err);
}

static void chunk_work(struct snap_job *j)
{
	struct snap_chunk *c = CONTAINER_OF(j, struct snap_chunk, job);
	struct snap_err err = snap_job_err(j);

	if (c->fate == CHUNK_MISPLACED) {
		return;
	}
	if (c->fate == CHUNK_FIRST) {
		snap_file_discard(c->file);
		j->error = c->may_take_reserve
				   ? snap_reserve_create(c->file, &j->s->dir, SNAP_TMP_LEADER, err)
				   : snap_file_create(c->file, &j->s->dir, SNAP_TMP_LEADER, err);
	}
	if (j->error == 0) {
		j->error = snap_file_write_raw(c->file, c->data, c->len, err);
	}
	if (j->error == 0 && c->last) {
		j->error = accept_file(c, &j->s->dir, err);
	}
	if (snap_has_no_room(j)) {
		snap_file_discard(c->file);
	}
}

static bool chunk_is_of_transfer(const struct snapshots *s, const struct snap_chunk *c)
{
	return s->incoming.fd >= 0 && s->incoming_from == c->from &&
	       s->incoming_id.index == c->id.index && s->incoming_id.term == c->id.term;
}

static void chunk_answer(struct snapshots *s, const struct snap_chunk *c)
{
	bool done = c->last && c->fate != CHUNK_MISPLACED && !c->damaged;
	uint64_t next = chunk_is_of_transfer(s, c) ? s->incoming.size : 0;

	if (c->damaged) {
		TRACE(&s->trace, TRACE_ERROR, "snapshot.refused", "from=%" PRIu64 " error=\"%s\"",
			c->from, c->job.text);
		s->faults.damaged_from = c->from;
	}
	if (done) {
		next = c->offset + c->len;
		snap_adopt(s, c->id, true);
	}
	s->events.received(s->events.ctx, c->from, c->id.index, next, done);
}

static void chunk_worked(struct snap_job *j)
{
	struct snap_chunk *c = CONTAINER_OF(j, struct snap_chunk, job);
	struct snapshots *s = j->s;

	s->chunk_busy = false;
	DL_DELETE(s->chunks, c);
	s->n_chunks--;
	if (j->error < 0 && !snap_has_no_room(j)) {
		snap_fail(s, j);
	}
	if (!snap_quiet(s) && j->error < 0) {
		snap_tell_no_room(s, j, c->from, c->id.index);
	} else if (!snap_quiet(s)) {
		chunk_answer(s, c);
	}
	free(c);
}

static void chunk_start(struct snapshots *s, struct snap_chunk *c)
{
	if (c->offset == 0) {
		c->fate = CHUNK_FIRST;
		c->may_take_reserve = !s->own_busy;
		s->incoming_from = c->from;
		s->incoming_id = c->id;
	} else if (chunk_is_of_transfer(s, c) && c->offset == s->incoming.size) {
		c->fate = CHUNK_FOLLOWS;
	} else {
		c->fate = CHUNK_MISPLACED;
	}
	c->file = &s->incoming;
	s->chunk_busy = true;
	snap_job_start(s, &c->job, chunk_work, chunk_worked);
}

void snap_chunks_run(struct snapshots *s)
{
	while (s->chunks != NULL && !s->chunk_busy && !snap_quiet(s)) {
		struct snap_chunk *c = s->chunks;

		if (c->id.index < s->newest.index) { /* this node has a newer snapshot */
			TRACE(&s->trace, TRACE_DEBUG, "snapshot.old_chunk",
				"from=%" PRIu64 " index=%" PRIu64, c->from, c->id.index);
			chunk_remove(s, c);
		} else {
			chunk_start(s, c);
		}
	}
}

void snapshots_receive(struct snapshots *s, uint64_t from, uint64_t index, uint64_t term,
	uint64_t offset, const void *data, size_t len, bool done)
{
	struct snap_chunk *c;

	if (snap_quiet(s) || s->n_chunks >= CHUNKS_MAX) {
		return; /* the leader sends it again */
	}
	c = xcalloc(1, sizeof *c + len);
	c->from = from;
	c->id = (struct snap_id){.index = index, .term = term};
	c->offset = offset;
	c->last = done;
	c->len = len;
	if (len > 0) {
		memcpy(c->data, data, len);
	}
	DL_APPEND(s->chunks, c);
	s->n_chunks++;
	snap_chunks_run(s);
}

/* --- sending -------------------------------------------------------------------------------- */

struct snap_transfer {
	uint64_t to;
	struct snap_export *export; /* owned */
	struct snap_transfer *next; /* snapshots.transfers */
};

/* NULL: the peer has none. */
static struct snap_export *transfer_take(struct snapshots *s, uint64_t to)
{
	struct snap_export *export = NULL;
	struct snap_transfer *t;

	LL_SEARCH_SCALAR(s->transfers, t, to, to);
	if (t != NULL) {
		export = t->export;
		LL_DELETE(s->transfers, t);
		free(t);
	}
	return export;
}

static void transfer_keep(struct snapshots *s, uint64_t to, struct snap_export *export)
{
	struct snap_transfer *t = xmalloc(sizeof *t);

	snap_export_close(transfer_take(s, to));
	*t = (struct snap_transfer){.to = to, .export = export};
	LL_PREPEND(s->transfers, t);
}

void snap_transfers_end(struct snapshots *s)
{
	while (s->transfers != NULL) {
		snap_export_close(transfer_take(s, s->transfers->to));
	}
}

struct read_job {
	struct snap_job job;
	struct snap_export *export; /* owned; NULL: none is open */
	uint64_t to;
	struct snap_id id;
	uint64_t generation;
	bool is_newest;
	bool missing; /* the file was replaced meanwhile, or else somebody has removed it */
	uint64_t offset;
	size_t max;
	uint64_t total;
	size_t len;
	uint8_t *data; /* owned */
	struct snap_piece piece;
};

static int read_export(struct read_job *r)
{
	const struct snap_err err = snap_job_err(&r->job);
	const struct snap_piece *piece = &r->piece;
	int rc = r->export != NULL
			 ? 0
			 : snap_export_open(r->job.s->parent, r->id, true, &r->export, err);

	if (rc == 0) {
		rc = snap_export_read(r->export, r->offset, r->max, &r->piece, err);
	}
	if (rc == 0) {
		r->data = xmemdup(piece->data, piece->len);
		r->len = piece->len;
		r->total = piece->last ? r->offset + piece->len : SNAP_TOTAL_UNKNOWN;
	}
	return rc;
}

static int read_from(struct read_job *r, int fd)
{
	struct stat st;

	if (fstat(fd, &st) < 0) {
		return -errno;
	}
	r->total = (uint64_t)st.st_size;
	if (r->offset >= r->total) {
		return -ESTALE; /* the peer asks for bytes beyond the end */
	}
	r->len = (size_t)MIN(r->total - r->offset, r->max);
	r->data = xmalloc(r->len);
	return snap_read_all(fd, r->data, r->len, r->offset);
}

static bool is_unlinked(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && st.st_nlink == 0;
}

static void read_work(struct snap_job *j)
{
	struct read_job *r = CONTAINER_OF(j, struct read_job, job);
	char name[SNAP_NAME_MAX];
	int fd;

	if (!r->is_newest) {
		j->error = -ESTALE;
		return;
	}
	snap_name(r->id, name);
	fd = openat(j->s->dir.fd, name, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		r->missing = errno == ENOENT;
		j->error = r->missing ? -ESTALE : -errno;
		(void)snprintf(j->text, sizeof j->text, "snap/%s cannot be opened", name);
		return;
	}
	j->error = snap_file_refers(fd) ? read_export(r) : read_from(r, fd);
	if (is_unlinked(fd)) {
		j->error = -ESTALE; /* the file may have shrunk before it was read */
	}
	(void)close(fd); /* read only */
}

static void read_done(struct snap_job *j)
{
	struct read_job *r = CONTAINER_OF(j, struct read_job, job);
	struct snapshots *s = j->s;

	s->n_reads--;
	if (r->export != NULL && (j->error == 0 || j->error == -EAGAIN) &&
		r->generation == s->generation) {
		transfer_keep(s, r->to, TAKE(r->export));
	}
	snap_export_close(r->export);
	if (j->error == -EAGAIN) {
		if (r->id.index == s->newest.index && !snap_quiet(s)) {
			s->events.chunk_damaged(s->events.ctx, r->piece.file, r->piece.offset);
		}
	} else if (j->error == -EUCLEAN || (r->missing && r->generation == s->generation)) {
		snap_tell_damaged(s, j, r->id.index);
	} else if (j->error < 0 && j->error != -ESTALE) {
		TRACE(&s->trace, TRACE_WARN, "snapshot.read", "index=%" PRIu64 " error=\"%s\"",
			r->id.index, strerror(-j->error));
	}
	if (!snap_quiet(s)) {
		s->events.chunk(s->events.ctx, r->to, r->id.index, r->offset,
			j->error < 0 ? NULL : r->data, j->error < 0 ? 0 : r->len, r->total,
			j->error);
	}
	free(r->data);
	free(r);
}

void snapshots_read(struct snapshots *s, uint64_t to, uint64_t index, uint64_t offset, size_t max)
{
	struct read_job *r;

	if (snap_quiet(s)) {
		return;
	}
	if (s->n_reads >= READS_MAX) {
		TRACE(&s->trace, TRACE_WARN, "snapshot.reads", "to=%" PRIu64 " too many, ignoring",
			to);
		return;
	}
	r = xcalloc(1, sizeof *r);
	r->to = to;
	r->id = (struct snap_id){.index = index, .term = s->newest.term};
	r->generation = s->generation;
	r->is_newest = index == s->newest.index && index != 0;
	r->export = r->is_newest ? transfer_take(s, to) : NULL;
	r->offset = offset;
	r->max = MIN(max, READ_BYTES_MAX);
	s->n_reads++;
	snap_job_start(s, &r->job, read_work, read_done);
}
