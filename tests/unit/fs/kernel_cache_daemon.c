/*
 * kernel_cache_daemon.c - the daemon's part of the model: see kernel_cache_model.h.
 *
 * One step is one turn of the loop, or one call of the notifier. The comments name the functions of
 * fs/ that the steps stand for. The waits that protect readers without a lock are left out: the
 * rule must hold without them.
 */
#include "tests/unit/fs/kernel_cache_model.h"

#include "coordfs/util.h"

static void size_may_be(struct daemon *d, uint8_t size)
{
	d->least_size = MIN(d->least_size, size);
	d->most_size = MAX(d->most_size, size);
}

static bool size_is_certain(const struct daemon *d)
{
	return d->least_size == d->size && d->most_size == d->size;
}

static void set_version(struct daemon *d, uint8_t value)
{
	d->view = value;
	d->size = size_of(value);
	size_may_be(d, d->size);
}

static void count_late_size(struct daemon *d, bool has_inode_lock)
{
	if (d->late_size != 0) {
		size_may_be(d, d->late_size - 1);
		d->late_size = has_inode_lock ? 0 : d->late_size;
		d->late_is_over = false;
	}
}

static void set_late_size(const struct scenario *sc, struct daemon *d, uint8_t size)
{
	size_may_be(d, size);
	d->late_size = sc->ignores_late_sizes || sc->trusts_answers ? 0 : 1 + size;
	d->late_is_over = false;
}

static bool size_may_go_back(const struct daemon *d)
{
	return d->late_size != 0 && !d->late_is_over && d->late_size - 1 != d->size;
}

/* --- the notifier --------------------------------------------------------------------------- */

static void invalidate(struct daemon *d, enum cause cause)
{
	if (d->job != JOB_NONE) {
		d->again = true;
		return;
	}
	d->job = JOB_INVALIDATES;
	d->job_cause = cause;
	d->has_pages = false;
	d->page_version = NO_VALUE;
}

static void end_recall(struct daemon *d)
{
	d->recalled = d->tracked = d->cached = false;
}

/* cached_invalidated() */
static void end_job(struct daemon *d)
{
	enum cause cause = d->job_cause;

	if (d->sizing != SIZING_KEEP && !d->refused) {
		d->most_size = d->sizing == SIZING_SET ? d->size : d->most_size;
		d->least_size = d->size;
	}
	d->job = d->job_cause = d->sizing = d->refused = 0;
	if (d->again) {
		d->again = false;
		invalidate(d, cause);
	} else if (cause == CAUSE_RECALL || cause == CAUSE_TAKEOVER) {
		end_recall(d);
	}
}

/* fuse_reverse_inval_inode() and fuse_notify_store() in the kernel. Returns what has happened. */
static const char *work(struct world *w)
{
	static const uint8_t after_drop[] = {JOB_ENDS, JOB_STORES, JOB_LOOKS_UP};
	struct daemon *d = &w->d;

	switch (d->job) {
	case JOB_INVALIDATES:
		kernel_touch(w, -1, d->job_cause);
		w->k.has_attrs = false;
		d->job = JOB_DROPS_PAGE;
		return "invalidates the attributes";
	case JOB_DROPS_PAGE:
		w->k.page = NO_VALUE;
		d->job = after_drop[d->sizing];
		if (d->job == JOB_LOOKS_UP) {
			w->p[OWN_STAT] = (struct program){
				.call = CALL_STAT, .step = STEP_ANSWERED, .size = d->size};
		}
		return kernel_page_is_locked(w) ? NULL : "drops the page";
	case JOB_STORES: /* and invalidates once more, here in the same step */
		kernel_touch(w, -1, d->job_cause);
		w->k = (struct kernel){.size = MAX(w->k.size, d->size), .page = NO_VALUE};
		d->job = JOB_ENDS;
		return kernel_page_is_locked(w) ? NULL : "stores the last byte";
	case JOB_ENDS:
		end_job(d);
		return "has finished its job";
	default:
		return NULL;
	}
}

static bool has_open_answers(const struct world *w)
{
	for (int i = 0; i < PROGRAMS; i++) {
		if (w->p[i].step >= STEP_ANSWERED) {
			return true;
		}
	}
	return false;
}

/* begin_recall() */
static const char *recall(const struct scenario *sc, struct world *w)
{
	struct daemon *d = &w->d;
	bool waits = sc->trusts_answers && d->most_size > d->size;

	if (!d->recalled || d->job != JOB_NONE ||
		(waits && has_open_answers(w) && !sc->gives_up_waiting)) {
		return NULL;
	}
	if (waits && !has_open_answers(w) && !d->cached && !d->has_pages) {
		end_recall(d);
		return "ends the recall without an invalidation";
	}
	invalidate(d, CAUSE_RECALL);
	return "begins the recall";
}

/* --- requests ------------------------------------------------------------------------------- */

/* needs_size(), cached_size_prepare() */
static enum sizing sizing_for(const struct scenario *sc, struct world *w, const struct program *p)
{
	struct daemon *d = &w->d;
	bool may_copy =
		w->p[HOLDER].step != STEP_IDLE && !sc->stat_leaves_size && !sc->trusts_answers;

	if (p->call > (may_copy ? CALL_STAT : CALL_READ)) {
		return SIZING_KEEP;
	}
	if (sc->trusts_answers) {
		bool may_store = d->most_size <= d->size || p->call == CALL_READ;

		return may_store && d->size > d->least_size ? SIZING_RAISE : SIZING_KEEP;
	}
	if (p->step != STEP_PREPARED || d->late_is_over) {
		count_late_size(d, p->call == CALL_SEEK || d->late_is_over);
	}
	if (size_is_certain(d)) {
		return SIZING_KEEP;
	}
	return d->most_size > d->size ? SIZING_SET : SIZING_RAISE;
}

static bool relies_on_size(const struct scenario *sc, const struct program *p)
{
	bool copies = p->call == CALL_COPY && sc->copies_after != AFTER_FSTAT;

	return (is_read(p->call) || p->call == CALL_PAGE_SEEK || copies) &&
	       !sc->reads_before_late_size;
}

/* wait_for_late_size(). A read that gives up does no harm, so only lseek(2) does here. */
static const char *wait_for_late_size(struct program *p)
{
	if (p->call == CALL_PAGE_SEEK) {
		*p = (struct program){.step = STEP_IDLE};
		return "gets ESTALE";
	}
	p->step = STEP_ASKS;
	return "waits for a late size";
}

/* page_reader_is_behind() */
static bool is_behind(const struct world *w, int i)
{
	return w->d.seen[i] != 0 && size_of(w->d.seen[i] - 1) != size_of(w->value);
}

/* page_reader_choose(), cached_position_choose(). NO_VALUE: the read fails. A program without a
 * lock is taken for one here, as an error would harm the holder less. */
static uint8_t choose(const struct scenario *sc, const struct world *w, int i)
{
	bool is_locked = w->p[HOLDER].step != STEP_IDLE && sc->lock != LOCK_NOT_COUNTED;
	uint8_t told_size = w->d.told_size;

	if (w->p[i].call != CALL_READ_ON || !is_behind(w, i)) {
		return w->value;
	}
	if (i == HOLDER && is_locked) {
		return sc->lock == LOCK_OF_KNOWN_PROCESS ? w->value : NO_VALUE;
	}
	if (is_locked && (told_size == 1 + size_of(w->value) || told_size == TOLD_ANY_SIZE)) {
		return NO_VALUE; /* is_size_in_use() */
	}
	return w->d.seen[i] - 1;
}

/* The end of cached_show(). Returns whether a reader is behind. */
static bool note_answer(const struct scenario *sc, struct world *w, int who)
{
	bool uses_size = w->p[who].call <= CALL_COPY, any_behind = false;

	for (int i = 0; i < PROGRAMS; i++) {
		if ((sc->calls[i] & BIT(CALL_READ_ON)) == 0) {
			continue;
		}
		if (!is_behind(w, i) ||
			(i == who && is_read(w->p[i].call) && w->d.view == w->value)) {
			w->d.seen[i] = 1 + w->value;
		}
		if (who == HOLDER && uses_size) {
			w->d.told_size = 1 + w->d.size;
		}
		any_behind = any_behind || is_behind(w, i);
	}
	return any_behind;
}

/* cached_show(), cached_timeout() */
static const char *show(const struct scenario *sc, struct world *w, struct program *p)
{
	struct daemon *d = &w->d;
	const int i = (int)(p - w->p);
	const uint8_t shown = choose(sc, w, i);
	bool any_behind;

	if (d->job != JOB_NONE || (d->recalled && p->step != STEP_PREPARED)) {
		return NULL;
	}
	d->has_line = d->tracked = true;
	if (shown == NO_VALUE) {
		*p = (struct program){.step = STEP_IDLE};
		return "gets ESTALE";
	}
	set_version(d, shown);
	if (size_may_go_back(d) && relies_on_size(sc, p)) {
		return wait_for_late_size(p);
	}
	d->sizing = sizing_for(sc, w, p);
	if (d->sizing != SIZING_KEEP || (d->has_pages && d->page_version != shown)) {
		invalidate(d, CAUSE_PREPARATION);
		p->step = STEP_PREPARED;
		return "waits for the notifier";
	}
	any_behind = note_answer(sc, w, i);
	if (p->call == CALL_COPY && sc->copies_after == AFTER_GRANT) { /* refresh_run() */
		*p = (struct program){.call = CALL_COPY, .step = STEP_USES_SIZE};
		return "is granted the lock";
	}
	if (p->call == CALL_TOUCH) {
		count_late_size(d, true);
		set_late_size(sc, d, d->size);
	} else if (!d->recalled && !any_behind) {
		p->may_cache = sc->trusts_answers ? d->most_size <= d->size
						  : size_is_certain(d) && !size_may_go_back(d);
		d->cached = d->cached || p->may_cache;
	}
	p->step = STEP_ANSWERED;
	p->size = d->size;
	return "is answered";
}

/* cached_change(): the value gets one byte more, or loses all. */
static const char *change(const struct scenario *sc, struct world *w, struct program *p)
{
	struct daemon *d = &w->d;

	if (d->job != JOB_NONE || d->recalled) {
		return NULL;
	}
	if (d->tracked) {
		d->recalled = true;
		return "waits for a recall";
	}
	d->has_line = true;
	w->value = p->call == CALL_APPEND ? MIN(w->value + 2, VALUES - 1) : 0;
	set_version(d, w->value);
	if (p->call == CALL_TRUNCATE) {
		d->least_size = d->most_size = 0;
		set_late_size(sc, d, 0);
	} else {
		count_late_size(d, true);
		if (p->size > d->size) {
			set_late_size(sc, d, p->size);
		}
		d->least_size = MAX(d->least_size, MIN(p->size, d->size));
	}
	if (d->has_pages) {
		invalidate(d, CAUSE_PREPARATION);
	}
	p->step = STEP_ANSWERED;
	return "has changed the value";
}

/* cached_page() */
static const char *give_page(struct world *w, struct program *p)
{
	struct daemon *d = &w->d;
	bool busy = d->job != JOB_NONE;
	bool kept = !d->recalled && (d->has_line || !busy);
	bool is_old = d->view != NO_VALUE &&
		      (size_of(d->view) != size_of(w->value) || (busy && !d->has_line));

	if (!kept && !busy) {
		return NULL;
	}
	if (kept) {
		d->has_line = d->tracked = d->cached = true;
	}
	p->page = d->page_version = is_old ? d->view : w->value;
	p->step = STEP_GOT_PAGE;
	d->has_pages = true;
	d->least_size = MIN(d->least_size, size_of(p->page));
	if (is_old || !kept) {
		invalidate(d, CAUSE_STALE_PAGE);
		return "gets a stale page";
	}
	return "gets the page";
}

static const char *serve(const struct scenario *sc, struct world *w, struct program *p)
{
	if (p->step == STEP_ASKS_PAGE) {
		return give_page(w, p);
	}
	if (p->step != STEP_ASKS && p->step != STEP_PREPARED) {
		return NULL;
	}
	if (p->call == CALL_CHECK) { /* late_size_takes_lookup() */
		size_may_be(&w->d, w->d.size);
		p->step = STEP_ANSWERED;
		p->size = w->d.size;
		return "is answered at once";
	}
	return p->call >= CALL_TRUNCATE ? change(sc, w, p) : show(sc, w, p);
}

/* --- the other node, and a kill ------------------------------------------------------------- */

static void other_node_steps(struct search *s, const struct world *w)
{
	bool lock_is_free = w->p[HOLDER].step == STEP_IDLE;
	struct world next = *w;

	if (w->d.has_line && (lock_is_free || search_scenario(s)->idle_recalls)) {
		next.d.recalled = w->d.tracked;
		next.d.has_line = w->d.tracked;
		search_event(s, &next, -1, "is asked for the line");
	}
	for (uint8_t value = 0; !w->d.has_line && lock_is_free && value < VALUES; value++) {
		next.value = value;
		search_event(s, &next, -1, "does not see another node replace the value");
	}
}

/* load_value_inode(), take_over_from_killed(). The successor gets the unanswered requests. */
static void kill_daemon(struct search *s, const struct world *w)
{
	struct world next = *w;

	next.d = (struct daemon){.has_line = true,
		.tracked = true,
		.recalled = true,
		.view = NO_VALUE,
		.size = w->d.most_size,
		.most_size = w->d.most_size,
		.late_size = w->d.late_size};
	memcpy(next.d.seen, w->d.seen, sizeof(next.d.seen));
	if (w->d.told_size != 0 && !search_scenario(s)->forgets_told_size) {
		next.d.told_size = TOLD_ANY_SIZE;
	}
	invalidate(&next.d, CAUSE_TAKEOVER);
	next.p[OWN_STAT] = (struct program){.step = STEP_IDLE}; /* its answer is overtaken now */
	for (int i = 0; i < PROGRAMS; i++) {
		next.p[i].step = w->p[i].step == STEP_PREPARED ? STEP_ASKS : w->p[i].step;
	}
	search_event(s, &next, -1, "is killed, and another one takes over");
}

static void step_if(struct search *s, const struct world *next, int who, const char *what)
{
	if (what != NULL) {
		search_step(s, next, who, what);
	}
}

void daemon_steps(struct search *s, const struct world *w)
{
	const struct scenario *sc = search_scenario(s);
	struct world next;

	for (int i = 0; i < PROGRAMS; i++) {
		next = *w;
		step_if(s, &next, i, serve(sc, &next, &next.p[i]));
	}
	next = *w;
	step_if(s, &next, -1, work(&next));
	next = *w;
	step_if(s, &next, -1, recall(sc, &next));
	if (w->d.late_size != 0 && !w->d.late_is_over && !kernel_inode_is_locked(w)) {
		next = *w;
		next.d.late_is_over = true; /* late_size_inode_locked() */
		search_step(s, &next, -1, "sees that its child has the inode's lock");
	}
	other_node_steps(s, w);
	if (sc->kills) {
		kill_daemon(s, w);
	}
}
