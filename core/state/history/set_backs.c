/*
 * set_backs.c - remembers the times that the cluster's clock has passed twice.
 *
 * The history clock never falls. While the cluster's clock is behind it, changes get later times
 * than that clock shows, and earlier changes have times that are still to come. So a time in
 * between does not say which changes were made before it, also after the clock has caught up.
 */
#include "core/state/history/internal.h"

/* More than the clock is corrected by without a step (CLOCK_STEP_MS), plus the error of a command's
 * time. A span begins so much earlier, because `date -Is` rounds down. */
#define TOLERANCE_US UINT64_C(2000000)

static void join_oldest(struct set_backs *b)
{
	b->n--;
	memmove(b->from_us + 1, b->from_us + 2, (b->n - 1) * sizeof *b->from_us);
	memmove(b->until_us, b->until_us + 1, b->n * sizeof *b->until_us);
}

/* A client with limits could claim any time. The leader logs each step of the clock itself. */
void set_backs_note(struct state *s)
{
	struct set_backs *b = &s->histories->set_backs;
	const uint64_t now_us = history_command_us(s);
	uint64_t from_us = now_us - MIN(now_us, TOLERANCE_US);

	if (now_us + TOLERANCE_US >= s->histories->clock_us || s->command->limited_by != 0) {
		return;
	}
	for (; b->n > 0 && b->until_us[b->n - 1] >= from_us; b->n--) {
		from_us = MIN(from_us, b->from_us[b->n - 1]);
	}
	if (b->n == SET_BACKS_MAX) {
		join_oldest(b);
	}
	b->from_us[b->n] = from_us;
	b->until_us[b->n++] = s->histories->clock_us;
}

bool state_history_passed_twice(const struct state *s, uint64_t at_us)
{
	for (size_t i = 0; s->histories != NULL && i < s->histories->set_backs.n; i++) {
		if (at_us <= s->histories->set_backs.until_us[i]) {
			return at_us >= s->histories->set_backs.from_us[i];
		}
	}
	return false;
}

void set_backs_to_wire(struct set_backs *b, Wire__SnapHistory *w)
{
	w->n_set_back_from_us = w->n_set_back_until_us = b->n;
	w->set_back_from_us = b->from_us;
	w->set_back_until_us = b->until_us;
}

bool set_backs_restore(struct set_backs *b, const Wire__SnapHistory *w)
{
	if (w->n_set_back_from_us > SET_BACKS_MAX ||
		w->n_set_back_from_us != w->n_set_back_until_us) {
		return false;
	}
	for (b->n = 0; b->n < w->n_set_back_from_us; b->n++) {
		const uint64_t from_us = w->set_back_from_us[b->n];
		const uint64_t until_us = w->set_back_until_us[b->n];

		if (from_us > until_us || until_us > w->clock_us ||
			(b->n > 0 && from_us <= b->until_us[b->n - 1])) {
			return false;
		}
		b->from_us[b->n] = from_us;
		b->until_us[b->n] = until_us;
	}
	return true;
}
