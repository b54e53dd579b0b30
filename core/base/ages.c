/*
 * ages.c - see ages.h.
 */
#include "core/base/ages.h"

#define EVERY_MS 1000u

void ages_begin(struct ages *a, uint64_t index, uint64_t unix_ms)
{
	a->every_ms = EVERY_MS;
	a->n = 1;
	a->guessed = false;
	a->at[0].index = index;
	a->at[0].unix_ms = unix_ms;
}

void ages_guess(struct ages *a, uint64_t index, uint64_t unix_ms)
{
	ages_begin(a, index, unix_ms);
	a->guessed = true;
}

void ages_confirm(struct ages *a, uint64_t unix_ms)
{
	if (a->guessed && unix_ms != 0) {
		ages_begin(a, a->at[0].index, unix_ms);
	}
}

/* Double the distances. A time after a long pause stays, as the one before it would be wrong. */
static void thin_out(struct ages *a)
{
	size_t kept = 1;

	a->every_ms *= 2;
	for (size_t i = 1; i < a->n; i++) {
		if (a->at[i].unix_ms >= a->at[kept - 1].unix_ms + a->every_ms) {
			a->at[kept++] = a->at[i];
		}
	}
	a->n = kept;
}

void ages_note(struct ages *a, uint64_t index, uint64_t unix_ms)
{
	ages_confirm(a, unix_ms);
	/* The log is replayed with the times of the past. */
	if (a->n == 1 && unix_ms != 0 && (a->at[0].unix_ms == 0 || unix_ms < a->at[0].unix_ms)) {
		a->at[0].unix_ms = unix_ms;
	}
	while (unix_ms >= a->at[a->n - 1].unix_ms + a->every_ms) {
		if (a->n < AGES_MAX) {
			a->at[a->n].index = index;
			a->at[a->n++].unix_ms = unix_ms;
			return;
		}
		thin_out(a);
	}
}

uint64_t ages_time(const struct ages *a, uint64_t index)
{
	size_t low = 0;

	for (size_t high = a->n; high - low > 1;) {
		size_t middle = low + (high - low) / 2;

		if (a->at[middle].index <= index) {
			low = middle;
		} else {
			high = middle;
		}
	}
	return a->at[low].unix_ms;
}
