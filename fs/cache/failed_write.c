/*
 * failed_write.c - refuses the truncation by which the kernel cleans up after a failed write.
 *
 * If a write through io_uring or Linux AIO would have extended the file and fails, the kernel
 * truncates the file to the size that it knew last, and ignores the answer. That would remove what
 * other nodes have appended since.
 *
 * The request equals that of ftruncate(2), which many programs call after a failed write. So the
 * thread's next truncation is refused only if /proc shows that it is in another call. The kernel's
 * request for security.capability before an ftruncate(2) is no such sign: it may be left out.
 */
#include <sys/syscall.h>

#include "fs/cache/cache.h"
#include "fs/proc/procfs.h"

/* Of 32-bit programs on x86-64 and arm64. No 64-bit call with these numbers writes. */
#define FTRUNCATE_32 93
#define FTRUNCATE64_32 194

static bool is_ftruncate(long call)
{
	return call == SYS_ftruncate || call == FTRUNCATE_32 || call == FTRUNCATE64_32;
}

enum status cached_check_truncation(struct cached_op *op)
{
	const uint32_t tid = cached_op_tid(op);
	char call[32];
	bool is_known;

	if (op->h == NULL || (cached_op_sets(op) & FUSE_SET_ATTR_SIZE) == 0 || tid == 0 ||
		op->h->failed_writer != tid) {
		return ST_OK;
	}
	is_known = proc_read(tid, "syscall", call, sizeof(call)) > 0;
	if (is_known && strncmp(call, "running", strlen("running")) == 0) {
		op->sleeps_ms = 1; /* it waits for our answer, so it is about to sleep */
		return ST_WAITING;
	}
	op->h->failed_writer = 0;
	return is_known && !is_ftruncate(strtol(call, NULL, 10)) ? ST_DENIED : ST_OK;
}
