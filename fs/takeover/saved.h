/*
 * saved.h - the objects of the mount as records of the journal (saved.proto).
 *
 * Each inode and open description that the kernel knows has a record, which is written before the
 * kernel learns of the object, and again when the object changes. The kernel knows these objects by
 * numbers (ids.h), which stay the same in the successor.
 *
 * Open listings, open reports and the bytes that programs are reading are saved only for a planned
 * restart. After a crash, a read(2) that needs them fails.
 */
#ifndef COORDFS_FS_SAVED_H
#define COORDFS_FS_SAVED_H

#include "fs/base/fs_internal.h"
#include "fs/takeover/saved.pb-c.h"

/* The journal has the last owner and reader numbers from when the predecessor began to serve. The
 * successor skips so many: more than can have been used since. */
#define SKIPPED_NUMBERS (UINT64_C(1) << 32)
/* A kind of record besides those of saved.proto: by the number of an open description, the number
 * with which a poll(2) of it is woken. */
#define SAVED_POLLER 900u
/* Another one: the answer that is being given, if the head of the journal has no room for it. */
#define SAVED_LONG_ANSWER 901u
/* And a name that the kernel has: fs/mount/dentries.c. */
#define SAVED_DENTRY 902u

void save_record(const struct fs *fs, uint64_t id, const Saved__Record *record);
/* save_record() of one message: SAVE(fs, LOCK_INODE, lock_inode, id, &message). */
#define SAVE(fs, kind, field, id, message)                                                         \
	save_record(fs, id,                                                                        \
		&(Saved__Record){.base = PROTOBUF_C_MESSAGE_INIT(&saved__record__descriptor),      \
			.record_case = SAVED__RECORD__RECORD_##kind,                               \
			.field = (message)})

void save_pending(struct fs *fs, const struct pending_request *request);
/* Saves an inode, or one of its open descriptions if `handle_id` is not 0: see inode_ops.save. */
void save_object(struct fs *fs, uint64_t inode_id, uint64_t handle_id, uint64_t lock_owner);
/* The object with this number is gone. */
void unsave_inode(struct fs *fs, uint64_t id);
void unsave_handle(struct fs *fs, uint64_t id);
void unsave_owner(struct fs *fs, uint64_t owner);
void unsave_verdict(struct fs *fs, uint64_t message);
void unsave_last_line(struct fs *fs, uint64_t number);

/* A task as a message that points to it. */
Saved__Task saved_task(const struct core_task *task);
struct core_task saved_task_of(const Saved__Task *w); /* NULL: unknown */
static inline ProtobufCBinaryData saved_bytes(const void *data, size_t len)
{
	return (ProtobufCBinaryData){
		.data = (uint8_t *)(uintptr_t)data, .len = len}; /* only read */
}

/* Copies `from`, which has no address if it is empty. */
static inline void saved_copy(void *to, ProtobufCBinaryData from, size_t max)
{
	if (from.len > 0) {
		memcpy(to, from.data, MIN(from.len, max));
	}
}

/* Each reads one record for load_all(), and is in the folder that has written the record. */
int load_locks(struct fs *fs, const Saved__Locks *w);
int load_lock_inode(struct fs *fs, const Saved__LockInode *w);
int load_lock_handle(struct fs *fs, const Saved__LockHandle *w);
int load_lock_owner(struct fs *fs, const Saved__LockOwner *w);
int load_queues(struct fs *fs, const Saved__Queues *w);
int load_queue_inode(struct fs *fs, const Saved__QueueInode *w);
int load_queue_handle(struct fs *fs, const Saved__QueueHandle *w);
int load_queue_verdict(struct fs *fs, const Saved__QueueVerdict *w);
int load_queue_last_line(struct fs *fs, const Saved__QueueLastLine *w);
int load_value_bytes(struct fs *fs, const Saved__ValueBytes *w);
int load_value_file(struct fs *fs, const Saved__ValueFile *w);
int load_value_inode(struct fs *fs, const Saved__ValueInode *w);
int load_value_handle(struct fs *fs, const Saved__ValueHandle *w);
int load_report_inode(struct fs *fs, const Saved__ReportInode *w);
int load_report_text(struct fs *fs, const Saved__ReportText *w);
int load_event_stream(struct fs *fs, const Saved__EventStream *w);
int load_history_inode(struct fs *fs, const Saved__HistoryInode *w);

#endif
