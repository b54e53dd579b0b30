/*
 * journal.h - what a coordd that is killed leaves to the next one: records in memory that the guard
 * keeps.
 *
 *   | struct journal_head | first half: records | second half: records |
 *
 * Each record has a kind and a number, and replaces the former one of these. All are written one
 * after the other into one half. When that is full of replaced ones, the others are copied to the
 * other half. coordd may be killed between any two stores, so a record counts only when
 * `head->end` is behind it.
 */
#ifndef COORDFS_FS_JOURNAL_H
#define COORDFS_FS_JOURNAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

/* Longer requests, which only write(2) makes, and longer answers are not kept. */
#define JOURNAL_REQUEST_MAX 4096u
#define JOURNAL_ANSWER_MAX 12032u

struct journal_head {
	char magic[8];
	uint32_t format; /* of the records: TAKEOVER_FORMAT */
	uint32_t whole;  /* 1: the next process can go on with this */
	/* The node's session, and the end of its lease; 0: it has none. */
	uint64_t session;
	uint64_t incarnation;
	uint64_t lease_end_ms; /* CLOCK_BOOTTIME */
	uint64_t end;          /* of the last record: offset in the memory */
	/* The kernel may know inodes and open descriptions by numbers below these. */
	uint64_t inodes_end;
	uint64_t handles_end;
	/* The answer that is being given to the kernel, which may have it or not. It counts, like
	 * the records of what it tells, when `end` has come to `answer_end`. */
	uint64_t answer_end;
	uint32_t answer_len; /* 0: none */
	_Alignas(8) uint8_t answer[JOURNAL_ANSWER_MAX];
	/* The beginning of the request that is being handled, as the kernel has sent it; zeros:
	 * none. */
	_Alignas(8) uint8_t request[JOURNAL_REQUEST_MAX];
};

struct journal;

/* -errno: there is no memory to share. */
int journal_new(uint32_t format, struct journal **ret_legacy);
/* Accepts NULL. */
void journal_delete(struct journal *l);
/* To be inherited by the guard; borrowed. */
int journal_fd(const struct journal *l);
struct journal_head *journal_head(struct journal *l);
/* Records that are put from here on belong to the next answer, and count only together with it. */
void journal_hold(struct journal *l);
/* Keeps this answer to the kernel: from here on, both count. An answer that is too long is not
 * kept, and its records count when the kernel has it: if this process is killed before, the request
 * is made again. */
void journal_answer(struct journal *l, const struct iovec *iov, int count);
/* The kernel has the answer. */
void journal_answered(struct journal *l);
/* Replaces the record; `bytes` NULL: removes it. If there is no room left, the next process cannot
 * go on with this. */
void journal_put(struct journal *l, uint32_t kind, uint64_t id, const void *bytes, size_t len);

/* The node's session; `end_ms` 0: it has no lease now. */
void journal_lease(struct journal *l, uint64_t session, uint64_t incarnation, uint64_t end_ms);

/* No process can go on with this any more. Accepts NULL. */
void journal_void(struct journal *l);

/* Opens the memory of a process that has ended. Takes `fd`. -EPROTO: the next
 * process cannot go on with it. */
int journal_open(int fd, uint32_t format, struct journal **ret_legacy);
/* Passes each record on, the lowest kind first, and each kind in order of the first time that it
 * was written. */
void journal_each(const struct journal *l,
	void (*fn)(void *arg, uint32_t kind, uint64_t id, const void *bytes, size_t len),
	void *arg);

#endif
