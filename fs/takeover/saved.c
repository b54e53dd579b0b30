/*
 * saved.c - writes and removes single records of the mount: see saved.h.
 */
#include "fs/takeover/saved.h"

#include "include/coordfs/oneof.h"
#include "include/coordfs/util.h"
#include "fs/takeover/journal.h"

void save_record(const struct fs *fs, uint64_t id, const Saved__Record *record)
{
	/* All members of the union are pointers to messages. */
	const ProtobufCMessage *member = (const ProtobufCMessage *)record->start;
	size_t len = protobuf_c_message_get_packed_size(member);
	uint8_t small[1024];
	uint8_t *packed =
		ONEOF_HEAD_MAX + len <= sizeof(small) ? small : xmalloc(ONEOF_HEAD_MAX + len);

	journal_put(fs->o.journal, record->record_case, id, packed,
		(size_t)(oneof_pack(packed, record->record_case, member, len) - packed));
	if (packed != small) {
		free(packed);
	}
}

Saved__Task saved_task(const struct core_task *task)
{
	Saved__Task w = SAVED__TASK__INIT;

	w.pid = task->pid;
	w.tid = task->tid;
	w.start = task->start;
	w.command = saved_bytes(task->command, strnlen(task->command, sizeof(task->command)));
	return w;
}

struct core_task saved_task_of(const Saved__Task *w)
{
	struct core_task task = {.pid = 0};

	if (w != NULL) {
		task.pid = w->pid;
		task.tid = w->tid;
		task.start = w->start;
		saved_copy(task.command, w->command, sizeof(task.command) - 1);
	}
	return task;
}

void save_pending(struct fs *fs, const struct pending_request *a)
{
	Saved__Pending w = SAVED__PENDING__INIT;

	w.request = saved_bytes(a->request, a->len);
	w.interrupted = a->interrupted;
	w.since_ms = a->since_ms;
	SAVE(fs, PENDING, pending, a->unique, &w);
}

void save_object(struct fs *fs, uint64_t inode_id, uint64_t handle_id, uint64_t lock_owner)
{
	struct inode *inode = ids_find(&fs->inodes, inode_id);
	void *handle = ids_find(&fs->handles, handle_id);

	if (inode != NULL && inode->ops->save != NULL && (handle != NULL || handle_id == 0)) {
		inode->ops->save(fs, inode, handle, lock_owner);
	}
}

void unsave_inode(struct fs *fs, uint64_t id)
{
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_LOCK_INODE, id, NULL, 0);
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_QUEUE_INODE, id, NULL, 0);
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_VALUE_INODE, id, NULL, 0);
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_REPORT_INODE, id, NULL, 0);
}

void unsave_handle(struct fs *fs, uint64_t id)
{
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_LOCK_HANDLE, id, NULL, 0);
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_QUEUE_HANDLE, id, NULL, 0);
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_VALUE_HANDLE, id, NULL, 0);
	journal_put(fs->o.journal, SAVED_POLLER, id, NULL, 0);
}

void unsave_owner(struct fs *fs, uint64_t owner)
{
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_LOCK_OWNER, owner, NULL, 0);
}

void unsave_verdict(struct fs *fs, uint64_t message)
{
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_QUEUE_VERDICT, message, NULL, 0);
}

void unsave_last_line(struct fs *fs, uint64_t number)
{
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_QUEUE_LAST_LINE, number, NULL, 0);
}
