/*
 * kernel_size.h - what is known of the size in the kernel's inode.
 *
 * Pure: fs/cache/size.c says why that size matters, and has the notifier correct it. The kernel may
 * ignore an answer or use it late, so only bounds are known. A function that returns true has
 * raised the upper bound, which the journal must have before the kernel gets the answer.
 */
#ifndef COORDFS_FS_KERNEL_SIZE_H
#define COORDFS_FS_KERNEL_SIZE_H

#include <stdbool.h>
#include <stdint.h>

/* The kernel uses the answer to a change even after the notifier has set the size. Until then the
 * caller has the inode's lock, so the next request that is made with that lock proves the use. */
enum late_answer {
	LATE_NONE,
	LATE_PENDING, /* it may still set the size to `late` */
	LATE_USED,    /* it has done so, which the bounds do not count yet */
};

struct kernel_size {
	uint64_t told;        /* in the last answer */
	uint64_t least, most; /* the kernel's size is certainly between these; least <= most */
	enum late_answer answer;
	uint64_t late;
};

/* Does the kernel have the size that it was told last, whatever becomes of the answers? */
static inline bool kernel_size_is_certain(const struct kernel_size *s)
{
	return s->least == s->told && s->most == s->told;
}

/* May the kernel have another size than it was told last, now or after the answer to a change? */
static inline bool kernel_size_may_differ(const struct kernel_size *s)
{
	return !kernel_size_is_certain(s) || (s->answer != LATE_NONE && s->late != s->told);
}

/* May the answer to a change still give the kernel another size than it was told last? */
static inline bool kernel_size_may_go_back(const struct kernel_size *s)
{
	return s->answer == LATE_PENDING && s->late != s->told;
}

/* The kernel certainly has this size. */
void kernel_size_is(struct kernel_size *s, uint64_t size);
/* The kernel gets an answer with this size, which it may ignore. */
bool kernel_size_may_be(struct kernel_size *s, uint64_t size);
/* The kernel raises its size to `end` before the caller's write(2) returns. */
bool kernel_size_written(struct kernel_size *s, uint64_t end);

/* The kernel gets the answer to a change, which it uses whenever the caller runs. */
void kernel_size_set_late(struct kernel_size *s, uint64_t size);
/* A request has come that the kernel makes with the inode's lock. */
void kernel_size_late_used(struct kernel_size *s);
/* Widens the bounds by a late answer, and forgets it if the kernel has used it. `has_inode_lock`:
 * the present request proves that. */
bool kernel_size_count_late(struct kernel_size *s, bool has_inode_lock);

struct size_facts {
	int error;       /* of the notifier's last attempt, as a negative errno; 0: none */
	bool has_bytes;  /* of the value, at this node */
	bool has_handle; /* the request is a descriptor's own call */
};

enum size_step {
	SIZE_READY, /* answer the request */
	SIZE_WAITS, /* a truncation is under way, and has to go first */
	SIZE_FAILS, /* the caller would use a wrong size */
	SIZE_SET,   /* have the notifier set the size by a lookup */
	SIZE_RAISE, /* have the notifier store the last byte */
	SIZE_FETCH, /* wait for the bytes, to raise it then */
};

/* What makes the size certain for a caller that relies on it? */
enum size_step kernel_size_step(const struct kernel_size *s, struct size_facts facts);

#endif
