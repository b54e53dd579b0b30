/*
 * saved.h - a new process takes over the mount, with all that programs have open.
 *
 *   old:  serves --stop--> reads no requests; answers those that are soon decided --> written down
 *   new:  reads that --> waits for the core (core_listener.taken_over) --> asks again --> serves
 *
 * Programs notice nothing but a pause. The kernel knows inodes and open descriptions by numbers
 * (ids.h), which stay the same. A request that waits is kept as the kernel has sent it (asked.h),
 * and is delivered to the new process as if it came then.
 *
 * The folders write their objects as records (relay.proto): fs_X_relay() writes those of its
 * folder.
 */
#ifndef COORDFS_FS_SAVED_H
#define COORDFS_FS_SAVED_H

#include "fs/fs_internal.h"
#include "fs/takeover/saved.pb-c.h"

/* The notes of a killed process have the last owner and message numbers from when it began to
 * serve. The next process skips so many: more than can have been used since. */
#define SKIPPED_NUMBERS (UINT64_C(1) << 32)

/* Records, each after its length. */
struct relay_out {
	uint8_t *data; /* owned */
	size_t len;
	size_t cap;
	struct journal *legacy; /* NULL, or the records go there instead: notes.h */
};

/* Returns the place of a packed record of this length. */
void *relay_room(struct relay_out *out, size_t len);
void save_record(struct relay_out *out, const Saved__Record *record);
/* Writes all records. */
void relay_write(struct fs *fs, struct relay_out *out);

/* save_record() of one message: SAVE(out, LOCK_INODE, lock_inode, &message). */
#define SAVE(out, kind, field, message)                                                            \
	save_record(                                                                               \
		out, &(Saved__Record){.base = PROTOBUF_C_MESSAGE_INIT(&saved__record__descriptor), \
			     .record_case = SAVED__RECORD__RECORD_##kind,                          \
			     .field = (message)})

void save_pending(struct relay_out *out, const struct pending_request *a);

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

/* Read the records of fs->o.relay: only the kernel's INIT request, or all of them. -EPROTO: they
 * are of a newer release, or damaged. */
int load_init(struct fs *fs);
int load_all(struct fs *fs);
/* Delivers the requests that the former process has not answered. */
void requests_replay(struct fs *fs);

/* Each reads one record. */
int load_locks(struct fs *fs, const Saved__Locks *w);
int load_lock_inode(struct fs *fs, const Saved__LockInode *w);
int load_lock_handle(struct fs *fs, const Saved__LockHandle *w);
int load_lock_owner(struct fs *fs, const Saved__LockOwner *w);
int load_queues(struct fs *fs, const Saved__Queues *w);
int load_queue_inode(struct fs *fs, const Saved__QueueInode *w);
int load_queue_handle(struct fs *fs, const Saved__QueueHandle *w);
int load_queue_verdict(struct fs *fs, const Saved__QueueVerdict *w);
int load_value_bytes(struct fs *fs, const Saved__ValueBytes *w);
int load_value_file(struct fs *fs, const Saved__ValueFile *w);
int load_value_inode(struct fs *fs, const Saved__ValueInode *w);
int load_value_handle(struct fs *fs, const Saved__ValueHandle *w);
int load_report_inode(struct fs *fs, const Saved__ReportInode *w);
int load_report_text(struct fs *fs, const Saved__ReportText *w);
int load_event_stream(struct fs *fs, const Saved__EventStream *w);

#endif
