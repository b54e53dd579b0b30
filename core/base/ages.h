/*
 * ages.h - when messages were pushed.
 *
 * The state has no times of messages, but the id of each has the index of its log entry. So the
 * node remembers the times of some entries: the further they reach back, the fewer.
 *
 * Pure. An entry before the beginning, such as one that only a snapshot has, gets the time of the
 * beginning, or that of the first entry after it if that is earlier: its message is at least so
 * old.
 */
#ifndef COORDFS_AGES_H
#define COORDFS_AGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define AGES_MAX 1024

struct ages {
	uint64_t every_ms; /* least distance between two times */
	size_t n;          /* at least 1 after ages_begin() */
	bool guessed;      /* the only time is from a clock that may be wrong */
	struct {
		uint64_t index;
		uint64_t unix_ms;
	} at[AGES_MAX];
};

/* Start, or start again, at this entry. A time of 0 is unknown, here and in ages_note(). */
void ages_begin(struct ages *a, uint64_t index, uint64_t unix_ms);
/* The same with the time of a clock that may be wrong. The next time that is given replaces it. */
void ages_guess(struct ages *a, uint64_t index, uint64_t unix_ms);
/* The time is known now. */
void ages_confirm(struct ages *a, uint64_t unix_ms);
/* An entry with messages was applied. Call this in the order of the log. */
void ages_note(struct ages *a, uint64_t index, uint64_t unix_ms);
/* The time of an entry, or up to `every_ms` earlier. */
uint64_t ages_time(const struct ages *a, uint64_t index);

#endif
