/*
 * inotify.c - connects the schedule with the core, the loop and the journal; start and end.
 */
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/cache/commit.h"
#include "include/coordfs/problem.h"
#include "include/coordfs/util.h"
#include "fs/inotify/internal.h"

#define IDLE_MS 10000     /* a worker ends after so long without a call; arbitrary */
#define DRAIN_MS 1000     /* a planned restart waits so long for events; arbitrary */
#define CALLS_MAX 100000u /* that wait, with about 500 bytes each; arbitrary */

/* --- calls ---------------------------------------------------------------------------------- */

static bool is_in_dir(const struct cached_op *op, uint64_t dir)
{
	return op->dir == dir || (op->kind == CACHED_RENAME && op->rename.dir == dir);
}

/* A rename between two directories also locks a directory that it moves. */
static bool locks_dir_of(const struct cached_op *op, const struct call *call, size_t side)
{
	const struct call_name *n = &call->names[side];

	return (n->dir != 0 && is_in_dir(op, n->dir)) ||
	       (call_moves_dir(call) && n->file != 0 && is_in_dir(op, n->file));
}

/* True if the call would block on one inode lock while it holds another that programs need. */
static bool is_blocked(struct inotify *in, const struct call *call)
{
	const struct cached_op *op;

	for (size_t i = 0; i < ARRAY_SIZE(call->names); i++) {
		const struct cached_inode *c = call_inode(in, &call->names[i]);

		if (c != NULL && c->blockers > 0) {
			return true;
		}
	}
	DL_FOREACH (in->fs->cached_state->ops, op) {
		if (cached_op_changes_names(op) &&
			inotify_now_ms(in) >= op->wait.since_ms + SCHEDULE_TICK_MS &&
			(locks_dir_of(op, call, 0) || locks_dir_of(op, call, 1))) {
			return true;
		}
	}
	return false;
}

static struct scheduled *next_call(struct inotify *in)
{
	struct scheduled *call = NULL;

	do {
		call = schedule_next_call(in->schedule, call, inotify_now_ms(in));
	} while (call != NULL && is_blocked(in, &call->is));
	return call;
}

static void run_comparison(struct inotify *in, struct scheduled *call)
{
	const uint64_t dir = call->is.names[0].dir, since = call->is.since;

	schedule_begin(in->schedule, call, inotify_now_ms(in));
	schedule_end(in->schedule, call);
	compare_dir(in, dir, since);
}

/* A takeover or a snapshot has hidden the changes after the journal's index. */
static void compare_if_due(struct inotify *in)
{
	if (in->schedule->compares_all && core_stored_index(in->fs->o.core) >= in->record->index) {
		in->schedule->compares_all = false;
		compare_all(in, in->record->index);
	}
}

static void revert_if_due(struct inotify *in)
{
	if (in->listens && !in->schedule->compares_all) {
		for (const struct reverted_file *r = in->reverted; r != NULL; r = r->hh.next) {
			changes_revert(in, r->file);
		}
		TABLE_FREE(in->reverted);
	}
}

/* Tells the journal up to which index all events are raised. A committed name has the index of its
 * staging, so the journal's index stays below that of each staged file. */
static void note_progress(struct inotify *in)
{
	if (in->listens && !in->schedule->compares_all) {
		const uint64_t settled = core_commit_index_before_staging(in->fs->o.core);

		in->record->index = MAX(schedule_done_index(in->schedule, settled), 1);
	}
}

/* --- the timer ------------------------------------------------------------------------------ */

static void on_timer(uv_timer_t *timer);

static void run_within(struct inotify *in, uint64_t ms)
{
	if (!uv_is_active((uv_handle_t *)&in->timer) || uv_timer_get_due_in(&in->timer) > ms) {
		(void)uv_timer_start(&in->timer, on_timer, ms, 0); /* cannot fail */
	}
}

void inotify_run(struct inotify *in)
{
	struct schedule *s = in->schedule;
	struct scheduled *call;

	revert_if_due(in);
	while (!schedule_is_empty(s) && !in->has_orphans && !in->fs->closing &&
		runners_have_room(in) && (call = next_call(in)) != NULL) {
		if (call->is_comparison) {
			run_comparison(in, call);
		} else {
			runners_begin(in, call);
		}
	}
	ASSERT_PARANOID((s->n_calls > SCHEDULE_BURST || (schedule_check(s), true)));
	note_progress(in);
	core_inotify_lag(in->fs->o.core, schedule_lag_ms(s, inotify_now_ms(in)));
	if (!schedule_is_empty(s) || s->compares_all || in->has_orphans) {
		run_within(in, SCHEDULE_TICK_MS);
	} else if (runners_exist(in) || schedule_prune(s, inotify_now_ms(in))) {
		run_within(in, IDLE_MS);
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct inotify *in = CONTAINER_OF(timer, struct inotify, timer);

	in->fs->o.begin(in->fs->o.ctx);
	if (in->has_orphans) {
		in->has_orphans = worker_lives(journal_fd(in->fs->o.journal), 0);
		answer_note_danger(in);
	}
	compare_if_due(in);
	if (inotify_now_ms(in) >= in->tidy_ms) {
		in->tidy_ms = inotify_now_ms(in) + IDLE_MS;
		(void)schedule_prune(in->schedule, inotify_now_ms(in)); /* the timer goes on */
	}
	runners_end_idle(in, IDLE_MS);
	inotify_run(in);
}

/* --- what the core tells -------------------------------------------------------------------- */

/* Main memory may be in the middle of the change, so calls begin in
 * the next turn of the loop. */
static void take_change(struct inotify *in, const struct core_change *change)
{
	struct schedule *s = in->schedule;
	const uint64_t last_number = s->last_number;

	if (!in->listens) {
		return;
	}
	if (change->kind == CORE_CHANGE_UNKNOWN) {
		s->compares_all = true;
		compare_if_due(in);
	} else if (!s->compares_all) {
		changes_repeat(in, change);
	}
	if (s->last_number != last_number || s->compares_all) {
		run_within(in, 0);
	}
}

/* core_listener.cache_changed */
static void on_changed(void *ctx, const struct core_change *change)
{
	const struct fs *fs = ctx;

	take_change(fs->inotify, change);
	note_progress(fs->inotify);
}

/* core_listener.cache_reverted */
static void on_reverted(void *ctx, uint64_t file)
{
	const struct fs *fs = ctx;

	if (!fs->o.no_inotify && !fs->o.read_only && !fs->closing) {
		(void)TABLE_GET(fs->inotify->reverted, file, file); /* a set */
		run_within(fs->inotify, 0);
	}
}

/* --- begin, end ----------------------------------------------------------------------------- */

void fs_inotify_open(struct fs *fs, struct core_listener *l)
{
	struct inotify *in = fs->inotify = xcalloc(1, sizeof(*in));
	const bool is_on = !fs->o.no_inotify && !fs->o.read_only;

	in->fs = fs;
	in->schedule = fs->schedule = xcalloc(1, sizeof(*fs->schedule));
	in->schedule->calls_max = CALLS_MAX;
	in->schedule->guesses = &process_guesses;
	NEED_MEMORY(uv_random(NULL, NULL, &in->secret, sizeof(in->secret), 0, NULL) == 0);
	in->serial = in->secret + RUNNERS_MAX;
	in->record = &journal_head(fs->o.journal)->inotify;
	in->listens = is_on && !fs->o.takeover;
	in->has_orphans = fs->o.takeover && worker_lives(journal_fd(fs->o.journal), 0);
	in->record->index = is_on && fs->o.takeover ? in->record->index : 0;
	in->record->root_is_unused = !fs->o.takeover;
	answer_note_danger(in);
	note_progress(in);
	fs_add_timer(fs, &in->timer);
	l->cache_reverted = on_reverted;
	l->cache_changed = on_changed;
	if (fs->o.read_only && !fs->o.no_inotify) {
		core_problem_set(fs->o.core, PROBLEM_NO_INOTIFY,
			"the mount is read-only, so watchers get no events");
	}
}

/* Without an index, the predecessor has raised no events, and nobody can have relied on them. */
void fs_inotify_taken_over(struct fs *fs)
{
	struct inotify *in = fs->inotify;

	in->listens = !fs->o.no_inotify && !fs->o.read_only;
	in->schedule->compares_all = in->listens && in->record->index != 0;
	compare_if_due(in);
	inotify_run(in);
}

/* A restart asks again and again, so a question after a longer silence begins another one. */
static bool drain_awaits_events(struct inotify *in)
{
	const uint64_t now_ms = inotify_now_ms(in);

	if (now_ms >= in->drain.seen_ms + SCHEDULE_PAUSE_MS) {
		in->drain.began_ms = now_ms;
		in->drain.index = core_stored_index(in->fs->o.core);
		schedule_hurry(in->schedule);
		run_within(in, 0);
	}
	in->drain.seen_ms = now_ms;
	return now_ms < in->drain.began_ms + DRAIN_MS &&
	       schedule_done_index(in->schedule, in->drain.index) < in->drain.index;
}

/* The successor finds the changes whose calls still wait, but not all names that have gone. */
const char *fs_inotify_drain_obstacle(struct fs *fs)
{
	struct inotify *in = fs->inotify;

	if (drain_awaits_events(in)) {
		return "events for inotify are still to be raised";
	}
	in->drain.index = 0; /* no call begins from here on */
	schedule_pause(in->schedule, inotify_now_ms(in));
	runners_end_idle(in, 0);
	note_progress(in);
	return runners_exist(in) || in->has_orphans ? "an event for inotify is being raised" : NULL;
}

/* The workers end when the mount does. */
void fs_inotify_shutdown(struct fs *fs)
{
	struct inotify *in = fs->inotify;

	runners_shutdown(in);
	TABLE_FREE(in->reverted);
	schedule_fini(in->schedule);
	uv_close((uv_handle_t *)&in->timer, fs_handle_closed);
}
