/*
 * merge.c - adds calls to the schedule: as they are, or merged with the waiting calls of their
 * name.
 *
 * A name keeps at most five merged calls, however often it changes: the old file goes, one is made,
 * one is moved in, it is written, and its attributes change. For that, a rename is split into a
 * departure and an arrival, as if the file went through a directory that nobody watches.
 */
#include "include/coordfs/check.h"
#include "include/coordfs/guess.h"
#include "include/coordfs/util.h"
#include "fs/schedule/queues.h"

/* --- budgets -------------------------------------------------------------------------------- */

static void charge(struct dir_queue *q, uint64_t now_ms)
{
	q->paid_ms = MAX(q->paid_ms, now_ms) + SCHEDULE_MERGE_MS / SCHEDULE_BURST;
	if (q->paid_ms > now_ms + SCHEDULE_MERGE_MS) {
		q->paid_ms = now_ms + SCHEDULE_MERGE_MS;
		q->busy_until_ms = now_ms + SCHEDULE_PAUSE_MS;
	}
}

static bool merges(const struct dir_queue *q, uint64_t now_ms)
{
	return now_ms < q->busy_until_ms || q->n_calls >= SCHEDULE_BURST;
}

/* --- merges --------------------------------------------------------------------------------- */

/* A directory that the kernel has may be a working directory, so its entry follows each change. */
static bool stays_whole(const struct call *c)
{
	return (call_changes_names(c) && call_has_dir_inode(c)) || c->after_dir != 0;
}

static enum name_step step_of(const struct call *c)
{
	switch (c->op) {
	case CALL_WRITE:
		return STEP_WRITE;
	case CALL_ATTRIB:
		return STEP_ATTRIB;
	case CALL_MAKE:
		return STEP_MADE;
	case CALL_EXCHANGE:
		return STEP_COMES;
	case CALL_REMOVE:
		return STEP_GOES;
	case CALL_RENAME:
		if (call_is_private(&c->names[call_side(c)])) {
			return STEP_MOVES;
		}
		return call_side(c) == 0 ? STEP_GOES : STEP_COMES;
	}
	UNREACHABLE();
}

/* Puts the call among the merged calls of its name, if there are any. */
static struct scheduled *insert(struct schedule *s, const struct call *c, struct waiting_name *w)
{
	const enum name_step step = step_of(c);
	struct scheduled *beside = NULL;
	struct call copy = *c;
	bool before = false;

	for (enum name_step i = 0; i < STEPS_ && !before; i++) {
		if (w->steps[i] != NULL) {
			beside = w->steps[i];
			before = i >= step;
			copy.since = MIN(copy.since, beside->is.since);
		}
	}
	return beside != NULL ? calls_insert(s, &copy, &beside->places[0], before) : NULL;
}

/* A waiting call raises the same events, or better ones: the watcher knows the first file that has
 * lost the name. */
static bool is_covered(const struct call *c, const struct scheduled *waiting)
{
	const struct call_name *n = &c->names[0];
	const enum name_step step = step_of(c);

	if (waiting == NULL || step == STEP_MADE || step == STEP_COMES ||
		waiting->is.since > c->since) {
		return false;
	}
	return step == STEP_GOES ||
	       (n->file == waiting->is.names[0].file && n->inode == waiting->is.names[0].inode);
}

/* Removes the calls that `c` outdates, and returns their number. `ret_dropped` gets them, and `c`
 * itself if it is not needed; only their numbers are valid, and whether their names are private. */
static size_t merge(
	struct schedule *s, const struct call *c, uint64_t now_ms, struct call ret_dropped[STEPS_])
{
	const enum name_step step = step_of(c);
	const enum name_step last = step <= STEP_COMES ? STEP_ATTRIB : step;
	struct waiting_name *w = calls_find_name(s, &c->names[call_side(c)]);
	struct scheduled *kept = w != NULL ? w->steps[step] : NULL;
	size_t n = 0;

	if (!is_covered(c, kept)) {
		kept = w != NULL ? insert(s, c, w) : NULL;
		kept = kept != NULL ? kept : calls_append(s, c, now_ms);
		w = kept->names[call_side(c)];
	} else if (step == STEP_GOES) {
		ret_dropped[n++] = *c;
	}
	for (enum name_step i = step; i <= last; i++) {
		struct scheduled *old = TAKE(w->steps[i]);

		if (old != NULL && old != kept) {
			ret_dropped[n++] = old->is;
			calls_remove(s, old);
		}
	}
	w->steps[step] = kept;
	return n;
}

/* Private calls are always merged, so an inode has few of them. */
static void add_private(struct schedule *s, const struct call *c, uint64_t now_ms)
{
	struct call dropped[STEPS_];

	if (stays_whole(c)) {
		(void)calls_append(s, c, now_ms); /* the schedule owns it */
	} else {
		(void)merge(s, c, now_ms, dropped); /* they were for the same inode */
	}
}

void schedule_rescue(struct schedule *s, const struct call *c, uint64_t now_ms)
{
	const struct call_name *n = &c->names[c->op == CALL_RENAME ? 1 : 0];
	const enum call_op op = c->op == CALL_RENAME ? CALL_REMOVE : c->op;
	struct call own = {
		.op = op, .directory = S_ISDIR(n->type), .since = c->since, .names = {*n}};

	/* The kernel would move a living directory into the private one. */
	if (n->inode == 0 || call_is_private(n) || op == CALL_MAKE || op == CALL_EXCHANGE ||
		(own.directory && op != CALL_REMOVE)) {
		return;
	}
	own.names[0].name = (struct core_name){NULL, 0};
	own.after_dir = c->after_dir;
	add_private(s, &own, now_ms);
}

/* --- splits --------------------------------------------------------------------------------- */

/* The file of `from` gets the name of `to`. A directory comes as a stand-in. */
static struct call arrival(const struct call *c, const struct call_name *from, struct call_name to)
{
	struct call half = {.op = CALL_RENAME,
		.since = c->since,
		.after_dir = c->after_dir,
		.names = {{.type = from->type}, to}};

	if (!S_ISDIR(from->type)) {
		half.names[0].file = from->file;
		half.names[0].inode = from->inode;
	}
	if (c->op == CALL_EXCHANGE) {
		half.names[1] = (struct call_name){.dir = to.dir, .name = to.name};
	}
	return half;
}

/* Half i has the name i. */
static void split(const struct call *c, struct call ret_halves[2])
{
	const struct call_name *from = &c->names[0], *to = &c->names[1];

	ASSERT(call_has_two_names(c));
	ret_halves[1] = arrival(c, from, *to);
	if (c->op == CALL_EXCHANGE) {
		ret_halves[0] = arrival(c, to, *from);
	} else {
		ret_halves[0] = (struct call){.op = CALL_RENAME,
			.since = c->since,
			.names = {{.dir = from->dir, .name = from->name, .type = from->type}}};
	}
}

void merge_split(struct schedule *s, struct scheduled *call)
{
	struct call halves[2];

	ASSERT(call_has_two_dirs(&call->is));
	split(&call->is, halves);
	for (size_t i = 0; i < ARRAY_SIZE(halves); i++) {
		(void)calls_insert(
			s, &halves[i], &call->places[i], true); /* the schedule owns it */
	}
	calls_remove(s, call);
}

/* A rename between two directories waits for both, so a long queue would delay the other one. */
static bool must_split(struct schedule *s, const struct call *c, uint64_t now_ms)
{
	for (size_t i = 0; i < ARRAY_SIZE(c->names) && call_has_two_names(c); i++) {
		const struct dir_queue *q = dir_queue_get(s, c->names[i].dir);

		if (call_has_two_dirs(c) ? merges(q, now_ms) || q->n_calls >= SCHEDULE_TURN
					 : merges(q, now_ms) && !stays_whole(c)) {
			return true;
		}
	}
	return false;
}

/* --- new calls ------------------------------------------------------------------------------ */

static bool overflows(const struct schedule *s, const struct dir_queue *q)
{
	return schedule_is_full(s) && q->n_calls >= SCHEDULE_TURN;
}

static void compare_later(
	struct schedule *s, struct dir_queue *q, const struct call *c, uint64_t now_ms)
{
	const struct call comparison = {.since = c->since, .names = {{.dir = q->dir}}};

	if (q->comparison == NULL) {
		q->comparison = calls_append(s, &comparison, now_ms);
		q->comparison->is_comparison = true;
	} else if (c->since < q->comparison->is.since) {
		q->comparison->is.since = c->since;
		heap_set(&s->by_index, &q->comparison->by_index, c->since);
	}
}

static void add_move(struct schedule *s, const struct call *c, uint64_t now_ms)
{
	struct dir_queue *from = dir_queue_get(s, c->names[0].dir);
	struct dir_queue *to = dir_queue_get(s, c->names[1].dir);

	if (overflows(s, from) || overflows(s, to)) {
		compare_later(s, from, c, now_ms);
		compare_later(s, to, c, now_ms);
		schedule_rescue(s, c, now_ms);
	} else {
		(void)calls_append(s, c, now_ms); /* the schedule owns it */
	}
}

static void add_unsplit(struct schedule *s, const struct call *c, uint64_t now_ms)
{
	const struct call_name *n = &c->names[call_side(c)];
	struct dir_queue *q = dir_queue_get(s, n->dir);
	struct call dropped[STEPS_];

	if (call_is_private(n)) {
		add_private(s, c, now_ms);
	} else if (overflows(s, q)) {
		compare_later(s, q, c, now_ms);
		schedule_rescue(s, c, now_ms);
	} else if (c->is_urgent) {
		calls_overtake(s, c, now_ms);
	} else if (!merges(q, now_ms) || call_has_two_names(c) || stays_whole(c)) {
		(void)calls_append(s, c, now_ms); /* the schedule owns it */
	} else {
		const size_t n_dropped = merge(s, c, now_ms, dropped);

		guess_count_in(s->guesses, GUESS_DIRECTORY_IS_FLOODED);
		for (size_t i = 0; i < n_dropped; i++) {
			schedule_rescue(s, &dropped[i], now_ms);
		}
	}
}

void schedule_add(struct schedule *s, const struct call *c, uint64_t now_ms)
{
	struct dir_queue *q = dir_queue_get(s, c->names[call_side(c)].dir);
	struct call halves[2];

	charge(q, now_ms);
	if (call_has_two_dirs(c)) {
		charge(dir_queue_get(s, c->names[1].dir), now_ms);
	}
	if (!merges(q, now_ms) && !schedule_is_full(s) && repeats_hold(s, c, now_ms)) {
		guess_count_in(s->guesses, GUESS_DIRECTORY_IS_FLOODED);
		return;
	}
	repeats_release_before(s, c);
	if (call_moves_dir(c)) {
		add_move(s, c, now_ms);
	} else if (must_split(s, c, now_ms)) {
		split(c, halves);
		add_unsplit(s, &halves[0], now_ms);
		add_unsplit(s, &halves[1], now_ms);
	} else {
		add_unsplit(s, c, now_ms);
	}
}

void schedule_append(struct schedule *s, const struct call *c, uint64_t now_ms)
{
	repeats_release_before(s, c);
	(void)calls_append(s, c, now_ms); /* the schedule owns it */
}
