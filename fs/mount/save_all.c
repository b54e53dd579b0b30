/*
 * save_all.c - writes the records of all folders, and passes each record that is read to its
 * folder.
 */
#include "fs/mount/save_all.h"

#include <errno.h>
#include <linux/fuse.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/rooms.h"
#include "fs/mount/dentries.h"
#include "fs/takeover/journal.h"
#include "fs/takeover/saved.h"

/* --- writing ---------------------------------------------------------------------------------- */

static void put_start(const struct fs *fs)
{
	Saved__Start w = SAVED__START__INIT;

	w.init = saved_bytes(fs->init, fs->init_len);
	w.born_ns = ns_of(fs->born);
	w.answer_within_ms = fs->answer_within_ms;
	SAVE(fs, START, start, 0, &w);
}

static void put_listings(const struct fs *fs)
{
	const struct dir_snapshot *l;

	DL_FOREACH (fs->snapshots, l) {
		Saved__Listing w = SAVED__LISTING__INIT;

		w.id = l->id;
		w.inode = l->inode_id;
		if (l->copied.len == 0) { /* else the successor begins again */
			w.entries = saved_bytes(l->buf, l->used);
			w.starts = l->starts;
			w.n_starts = l->n;
		}
		SAVE(fs, LISTING, listing, w.id, &w);
	}
}

void fs_save(struct fs *fs, bool drained)
{
	struct journal_head *head = journal_head(fs->o.journal);

	head->inodes_end = fs->inodes.n;
	head->handles_end = fs->handles.n;
	journal_begin(fs->o.journal);
	journal_remove_kinds(fs->o.journal, 0, SAVED_POLLER);
	put_start(fs);
	if (drained) {
		put_listings(fs);
	}
	fs_locks_save(fs);
	fs_queues_save(fs);
	fs_cache_save(fs, drained);
	fs_reports_save(fs, drained);
	fs_history_save(fs);
	dentries_save(fs);
	for (const struct pending_request *a = fs->pending.waiting; a != NULL; a = a->hh.next) {
		save_pending(fs, a);
	}
	journal_commit(fs->o.journal);
	journal_mount_saved(fs->o.journal);
}

/* --- reading ---------------------------------------------------------------------------------- */

static int read_start(struct fs *fs, const Saved__Start *w)
{
	if (w->init.len < sizeof(struct fuse_in_header)) {
		return -EPROTO;
	}
	fs->born = timespec_of(w->born_ns);
	fs->init = xmemdup(w->init.data, w->init.len);
	fs->init_len = w->init.len;
	fs->answer_within_ms = w->answer_within_ms; /* the kernel keeps the limit of mount time */
	return 0;
}

static int read_pending(struct fs *fs, const Saved__Pending *w)
{
	if (w->request.len < sizeof(struct fuse_in_header)) {
		return -EPROTO;
	}
	(void)pending_add(
		&fs->pending, w->request.data, w->request.len, w->interrupted, w->since_ms);
	return 0;
}

static int read_listing(struct fs *fs, const Saved__Listing *w)
{
	struct dir_snapshot *l = xcalloc(1, sizeof(*l));

	l->id = w->id;
	l->inode_id = w->inode;
	l->buf = xmemdup(w->entries.data, w->entries.len);
	l->used = l->size = w->entries.len;
	l->n = w->n_starts;
	l->starts = xmemdup(w->starts, w->n_starts * sizeof(*l->starts));
	ids_put(&fs->handles, l->id, l);
	DL_APPEND(fs->snapshots, l);
	return 0;
}

static int read_record(struct fs *fs, const Saved__Record *r)
{
	switch (r->record_case) {
	case SAVED__RECORD__RECORD_START:
		return read_start(fs, r->start);
	case SAVED__RECORD__RECORD_PENDING:
		return read_pending(fs, r->pending);
	case SAVED__RECORD__RECORD_LISTING:
		return read_listing(fs, r->listing);
	case SAVED__RECORD__RECORD_LOCKS:
		return load_locks(fs, r->locks);
	case SAVED__RECORD__RECORD_LOCK_INODE:
		return load_lock_inode(fs, r->lock_inode);
	case SAVED__RECORD__RECORD_LOCK_HANDLE:
		return load_lock_handle(fs, r->lock_handle);
	case SAVED__RECORD__RECORD_LOCK_OWNER:
		return load_lock_owner(fs, r->lock_owner);
	case SAVED__RECORD__RECORD_QUEUES:
		return load_queues(fs, r->queues);
	case SAVED__RECORD__RECORD_QUEUE_INODE:
		return load_queue_inode(fs, r->queue_inode);
	case SAVED__RECORD__RECORD_QUEUE_HANDLE:
		return load_queue_handle(fs, r->queue_handle);
	case SAVED__RECORD__RECORD_QUEUE_VERDICT:
		return load_queue_verdict(fs, r->queue_verdict);
	case SAVED__RECORD__RECORD_QUEUE_LAST_LINE:
		return load_queue_last_line(fs, r->queue_last_line);
	case SAVED__RECORD__RECORD_VALUE_BYTES:
		return load_value_bytes(fs, r->value_bytes);
	case SAVED__RECORD__RECORD_VALUE_FILE:
		return load_value_file(fs, r->value_file);
	case SAVED__RECORD__RECORD_VALUE_INODE:
		return load_value_inode(fs, r->value_inode);
	case SAVED__RECORD__RECORD_VALUE_HANDLE:
		return load_value_handle(fs, r->value_handle);
	case SAVED__RECORD__RECORD_REPORT_INODE:
		return load_report_inode(fs, r->report_inode);
	case SAVED__RECORD__RECORD_REPORT_TEXT:
		return load_report_text(fs, r->report_text);
	case SAVED__RECORD__RECORD_EVENT_STREAM:
		return load_event_stream(fs, r->event_stream);
	case SAVED__RECORD__RECORD_HISTORY_INODE:
		return load_history_inode(fs, r->history_inode);
	case SAVED__RECORD__RECORD__NOT_SET:
	case _SAVED__RECORD__RECORD__CASE_IS_INT_SIZE:
		break; /* of a newer release */
	}
	return 0;
}

static int load(struct fs *fs, uint32_t first, uint32_t end)
{
	size_t n;
	CLEANUP(freep) struct journal_record *all = journal_read(fs->o.journal, first, end, &n);
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < n; i++) {
		Saved__Record *r = saved__record__unpack(NULL, all[i].len, all[i].bytes);

		rc = r != NULL ? read_record(fs, r) : -EPROTO;
		saved__record__free_unpacked(r, NULL); /* accepts NULL */
	}
	return rc;
}

int load_init(struct fs *fs)
{
	int rc = load(fs, SAVED__RECORD__RECORD_START, SAVED__RECORD__RECORD_START + 1);

	return rc == 0 && fs->init == NULL ? -EPROTO : rc;
}

int load_all(struct fs *fs)
{
	return load(fs, SAVED__RECORD__RECORD_START + 1, SAVED_POLLER);
}
