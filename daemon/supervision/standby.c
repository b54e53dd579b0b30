/*
 * standby.c - follows the journal of a directory, and signals in place of its guard: see standby.h.
 */
#include "daemon/supervision/standby.h"

#include <sys/stat.h>

#include "common/format.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "daemon/server/log.h"
#include "daemon/supervision/journal_file.h"
#include "fs/proc/task.h"
#include "fs/takeover/guard.h"
#include "fs/takeover/signaller.h"

static bool is_open(const struct standby *s, const struct stat *file)
{
	struct stat open;

	return s->journal != NULL && fstat(journal_fd(s->journal), &open) == 0 &&
	       file->st_dev == open.st_dev && file->st_ino == open.st_ino;
}

static bool is_current(const struct standby *s)
{
	struct stat linked;

	return stat(PATH_IN(s->dir, "journal"), &linked) == 0 && is_open(s, &linked);
}

static void signal_holders(struct standby *s)
{
	size_t n = guard_signal_now(s->journal);

	if (n > 0) {
		TRACE(&s->trace, TRACE_WARN, "guard.stood_in", "dir=%s holders=%zu", s->dir, n);
	}
	signaller_log_misses(s->journal, &s->trace);
}

static void follow(struct standby *s)
{
	struct journal *found = NULL;
	enum journal_origin origin = journal_file_open(s->dir, &found);
	struct stat file;

	if (origin == JOURNAL_FOUND) {
		if (s->journal != NULL && fstat(journal_fd(found), &file) == 0 &&
			!is_open(s, &file)) {
			signal_holders(s); /* the new journal does not know them */
		}
		standby_close(s);
		s->journal = found;
	} else if (origin == JOURNAL_VANISHED && s->journal == NULL && !s->warned) {
		s->warned = true;
		TRACE(&s->trace, TRACE_WARN, "guard.no_journal", "dir=%s next=\"%s\"", s->dir,
			"if coordd runs there, give this process the same user and /dev/shm");
	}
}

/* UINT64_MAX: there is no journal. */
static uint64_t due_ms(const struct standby *s)
{
	const struct journal_head *head = s->journal != NULL ? journal_head(s->journal) : NULL;

	return head == NULL ? UINT64_MAX
			    : __atomic_load_n(&head->lease.guard_ms, __ATOMIC_ACQUIRE) +
				      head->listing_ms / 2;
}

uint64_t standby_turn(struct standby *s)
{
	uint64_t now_ms = clock_boot_ms();

	/* Look again: the holders may be those of a lease that has just begun. */
	if (now_ms >= due_ms(s) && guard_owes_signals(s->journal) && now_ms >= due_ms(s)) {
		signal_holders(s);
	}
	if (!is_current(s)) {
		follow(s);
	}
	return MIN(due_ms(s) > now_ms ? due_ms(s) : UINT64_MAX, now_ms + GUARD_POLL_MS);
}

bool standby_is_needed(const struct standby *s)
{
	return s->journal != NULL && !task_lives(&journal_head(s->journal)->guard) &&
	       guard_owes_signals(s->journal);
}

void standby_close(struct standby *s)
{
	journal_close(TAKE(s->journal));
}

int standby_main(const char *dir)
{
	struct standby s = {.dir = dir, .trace = {.emit = log_event, .max = TRACE_INFO}};
	struct guard_wait wait = guard_wait_open();
	bool stopping = false;

	log_open();
	guard_prepare();
	for (uint64_t until_ms = standby_turn(&s); !stopping || standby_is_needed(&s);
		until_ms = standby_turn(&s)) {
		stopping = guard_wait(&wait, NULL, -1, until_ms) || stopping;
	}
	standby_close(&s);
	return 0;
}
