/*
 * report.h - the files in status/: reports, and the stream of events beside them.
 */
#ifndef COORDFS_FS_STATUS_REPORT_H
#define COORDFS_FS_STATUS_REPORT_H

#include "fs/base/rooms.h"

struct report {
	const char *name;
	struct inode inode;       /* what each report_inode begins with */
	size_t len;               /* of the latest text */
	struct timespec made;     /* time of the latest text */
	struct report_text *last; /* borrowed: its descriptors own it; or NULL */
};

/* An inode for the kernel. The kernel keeps one size for an inode, but each reader has a text of
 * its own length. So each LOOKUP makes an inode, which only the process that opens it there uses.
 */
struct report_inode {
	struct inode inode;
	struct report *of;
	size_t len;                       /* of the text that was opened last */
	struct report_inode *prev, *next; /* report_state->inodes */
};

/* The size of a file that nobody has opened yet. With 0, programs that go by the size would not
 * read it. */
#define REPORT_LEN_UNKNOWN 4096

struct report_text;

struct report_state {
	struct report reports[CORE_REPORT_MAX_ + 1]; /* the last one is `events` */
	struct fixed_entry entries[CORE_REPORT_MAX_];
	struct report_inode *inodes; /* utlist; owned */
	struct report_text *texts;   /* utlist; open */
	size_t bytes;                /* of the texts that are open */
	struct stream *streams;      /* utlist; open descriptions of events */
	uv_timer_t idle;             /* answers waiting reads before the kernel's time limit */
};

static inline struct report_inode *report_inode_of(struct inode *inode)
{
	return CONTAINER_OF(inode, struct report_inode, inode);
}

void report_getattr(struct fs *fs, fuse_req_t req, struct inode *inode);
void report_forget(struct fs *fs, struct inode *inode, uint64_t nlookup);
void report_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner);
/* Refuses with EACCES: reports and events are read-only. */
void report_setattr(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
	int to_set, struct fuse_file_info *fi);

/* A new process takes over the open descriptions of events: see fs/takeover/saved.h. */
void streams_save(struct fs *fs);

/* Answers waiting reads and closes all open descriptions of events. */
void streams_shutdown(struct fs *fs);

#endif
