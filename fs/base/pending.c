/*
 * pending.c - a table of the kernel's requests by their numbers: see pending.h.
 */
#include "fs/base/pending.h"

#define FUSE_USE_VERSION 312

#include <fuse_lowlevel.h>
#include <linux/fuse.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "fs/proc/procfs.h"

/* The caller of these requests sleeps until the answer, and no execve(2) of its process can close
 * files before that. A FLUSH may come from that execve(2), and a READ or WRITE may be asynchronous.
 */
static bool holds_caller(uint32_t opcode)
{
	switch (opcode) {
	case FUSE_LOOKUP:
	case FUSE_GETATTR:
	case FUSE_READLINK:
	case FUSE_OPEN:
	case FUSE_OPENDIR:
	case FUSE_CREATE:
	case FUSE_MKNOD:
	case FUSE_MKDIR:
	case FUSE_LINK:
	case FUSE_RENAME:
	case FUSE_RENAME2:
	case FUSE_SETLK:
	case FUSE_SETLKW:
		return true;
	default:
		return false;
	}
}

void pending_begin(struct pending_requests *l, const struct fuse_buf *buf)
{
	l->request = buf->mem;
	l->now = l->request->unique;
	if (l->request->opcode == FUSE_FLUSH) {
		proc_set_closer(l->request->pid);
	} else {
		proc_set_caller(holds_caller(l->request->opcode) ? l->request->pid : 0);
	}
	if (l->request->opcode == FUSE_SETATTR && buf->size <= sizeof(l->setattr)) {
		l->request = memcpy(l->setattr, buf->mem, buf->size);
	}
}

const struct fuse_in_header *pending_header(struct pending_requests *l, uint64_t unique)
{
	const struct pending_request *a = unique == l->now ? NULL : TABLE_FIND(l->waiting, unique);

	return unique == l->now ? l->request : a != NULL ? (const void *)a->request : NULL;
}

const struct pending_request *pending_interrupt(
	struct pending_requests *l, const struct fuse_in_header *header)
{
	const struct fuse_interrupt_in *in = (const void *)(header + 1);
	struct pending_request *a = TABLE_FIND(l->waiting, in->unique);

	if (a != NULL) {
		a->interrupted = true;
	}
	return a;
}

const struct pending_request *pending_add(struct pending_requests *l, const void *request,
	size_t len, bool is_interrupted, uint64_t since_ms)
{
	const struct fuse_in_header *header = request;
	struct pending_request *a = xmalloc(sizeof(*a) + len);

	a->unique = header->unique;
	a->interrupted = is_interrupted;
	a->since_ms = since_ms != 0 ? since_ms : clock_boot_ms();
	a->len = len;
	memcpy(a->request, request, len);
	HASH_ADD(hh, l->waiting, unique, sizeof(a->unique), a);
	return a;
}

const struct pending_request *pending_end(struct pending_requests *l, const struct fuse_buf *buf)
{
	const struct fuse_in_header *header = buf->mem;
	const struct pending_request *a = NULL;

	if (header->opcode == FUSE_INTERRUPT) {
		a = pending_interrupt(l, header);
	} else if (l->now != 0 && header->opcode != FUSE_FORGET &&
		   header->opcode != FUSE_BATCH_FORGET) {
		a = pending_add(l, l->request, buf->size, false, l->since_ms);
	}
	l->now = 0;
	l->since_ms = 0;
	proc_set_caller(0);
	return a;
}

void pending_answered(struct pending_requests *l, uint64_t unique)
{
	struct pending_request *a;

	if (unique == l->now) {
		l->now = 0;
		proc_set_caller(0);
		return;
	}
	a = TABLE_FIND(l->waiting, unique);
	if (a != NULL) {
		TABLE_DROP(l->waiting, a);
	}
}

void pending_fini(struct pending_requests *l)
{
	TABLE_FREE(l->waiting);
}
