/*
 * lost_signal.c - see lost_signal.h.
 */
#include "fs/locks/lost_signal.h"

#include <inttypes.h>

#include "common/guesses.h"
#include "include/coordfs/problem.h"
#include "fs/takeover/holders.h"
#include "fs/locks/handle.h"
#include "fs/locks/locks.h"

/* For the search in one turn of the loop. Arbitrary. */
#define SEARCH_NS (30 * UINT64_C(1000000))

/* If this process hung when the lease ended, or did not run, the guard has signalled the holders.
 */
static void learn_from_guard(struct losses *losses, struct journal *j)
{
	const struct journal_head *head = journal_head(j);
	uint64_t at_ms = __atomic_load_n(&head->signalled_ms, __ATOMIC_ACQUIRE);

	if (at_ms != head->lease.guard_ms || at_ms == losses->learned_ms) {
		return;
	}
	losses->learned_ms = at_ms;
	for (uint32_t i = 0; i < head->n_holders; i++) {
		const struct journal_holder *h = &journal_holders(j)[i];

		if (h->kind != JOURNAL_OPEN_FILE && h->signalled_ms == at_ms) {
			signaller_skip(&losses->signaller, &h->holder);
		}
	}
}

/* False: the process has ended, or that is unsure. */
static bool signal_task(struct fs *fs, const struct core_task *task, bool dead_mount)
{
	struct signaller *s = &fs->lock_state->losses.signaller;
	size_t before = s->n_signals;
	bool sent;

	if (dead_mount) { /* the journal may be gone too */
		sharers_adopt(signaller_search(s, true), task->pid);
	}
	sent = signaller_send(s, task);
	if (signaller_has_sent(task->pid)) {
		hurry_process(fs, task->pid);
	}
	if (s->n_signals > before && s->n_signals <= LOSSES_NAMED_MAX) {
		TRACE(&fs->o.trace, TRACE_WARN, "fs.signal", "pid=%" PRIu32 " signal=%d", task->pid,
			fs->o.lost_signal);
	}
	return sent;
}

void lost_signal_send(struct fs *fs, const struct core_task *holder, const struct core_task *opener,
	bool dead_mount)
{
	if (fs->o.lost_signal == 0) {
		return;
	}
	learn_from_guard(&fs->lock_state->losses, fs->o.journal);
	if (!signal_task(fs, holder, dead_mount) && signal_task(fs, opener, dead_mount)) {
		guess_count(GUESS_OPENER_HOLDS);
	}
}

bool lost_signal_reserve(struct fs *fs, bool *ret_reserved)
{
	*ret_reserved = fs->o.lost_signal != 0 && holders_reserve(fs->o.holders);
	if (*ret_reserved || fs->o.lost_signal == 0) {
		return true;
	}
	core_problem_occurred(fs->o.core, PROBLEM_JOURNAL_FULL, "locks are refused");
	if (!fs->lock_state->losses.warned) {
		fs->lock_state->losses.warned = true;
		TRACE(&fs->o.trace, TRACE_WARN, "journal.full", "effect=\"%s\"",
			"locks are refused, as the guard could not signal their holders. Make room "
			"in /dev/shm");
	}
	return false;
}

void lost_signal_prepare(struct fs *fs, struct lock_handle *h)
{
	uint64_t inos[2];

	if (h->held == CORE_FREE) {
		holders_remove(fs->o.holders, &h->holder_slot);
	} else {
		lock_handle_inos(fs, h, inos);
		h->holder_slot =
			holders_set(fs->o.holders, h->holder_slot, &h->holder, &h->opener, inos);
	}
	lost_signal_note(fs, h);
}

static struct open_file open_file_of(const struct fs *fs, const struct lock_handle *h)
{
	return (struct open_file){.id = h->id,
		.dev = fs->dev,
		.opened_at = h->opened_at,
		.opener_tid = h->opener.pid != 0 ? h->opener.pid : h->opener_tid,
		.asker_tid = h->asker_tid,
		.access = h->access,
		.holds = !h->lost && (h->held != CORE_FREE || h->uses != NULL),
		.made_name = !h->lost && h->made != 0};
}

void lost_signal_note(struct fs *fs, struct lock_handle *h)
{
	const struct open_file open = open_file_of(fs, h);
	uint64_t inos[2];

	lock_handle_inos(fs, h, inos);
	h->open_slot = holders_set_open(fs->o.holders, h->open_slot, &open, inos);
}

static bool guard_has_searched(struct journal *j, uint32_t slot)
{
	const uint64_t at_ms = __atomic_load_n(&journal_head(j)->signalled_ms, __ATOMIC_ACQUIRE);

	return at_ms != 0 && slot != 0 && journal_holders(j)[slot - 1].signalled_ms == at_ms;
}

void lost_signal_expect(struct fs *fs, const struct lock_handle *h)
{
	struct sharers *search;
	uint64_t inos[2];

	if (fs->o.lost_signal == 0 || h->lost || guard_has_searched(fs->o.journal, h->open_slot)) {
		return;
	}
	search = signaller_search(&fs->lock_state->losses.signaller, false);
	if (h->open_slot == 0) { /* the journal had no room */
		const struct open_file open = open_file_of(fs, h);

		lock_handle_inos(fs, h, inos);
		sharers_add(search, &open, inos);
	}
	sharers_lose(search, h->id);
}

/* Also for the guard, which has no log. */
static void warn_if_slow(struct fs *fs, struct journal_head *head)
{
	const uint64_t ms = __atomic_exchange_n(&head->search_ms, 0, __ATOMIC_RELAXED);

	if (ms > head->listing_ms) {
		TRACE(&fs->o.trace, TRACE_WARN, "fs.slow_search",
			"ms=%" PRIu64 " margin_ms=%" PRIu32, ms, 2 * head->listing_ms);
	}
}

bool lost_signal_go_on(struct fs *fs)
{
	uint64_t end = uv_hrtime() + SEARCH_NS;
	struct signaller *s = &fs->lock_state->losses.signaller;
	uint32_t pid;
	bool more;

	do {
		more = signaller_next(s, &pid);
		if (more && pid != 0) {
			signaller_send_to(s, pid);
			hurry_process(fs, pid);
		}
	} while (more && (fs->stopping || uv_hrtime() < end));
	signaller_end_turn();
	if (!more && s->journal != NULL) {
		warn_if_slow(fs, journal_head(s->journal));
		signaller_log_misses(s->journal, &fs->o.trace); /* this turn may be the last */
	}
	return more;
}
