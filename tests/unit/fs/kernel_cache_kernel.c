/*
 * kernel_cache_kernel.c - the kernel's part of the model: see kernel_cache_model.h.
 *
 * Each step is what Linux does under one lock. The names in the comments are its functions, in
 * fs/fuse/ and mm/filemap.c. These rules are the same in 6.1 and 6.12.
 */
#include "tests/unit/fs/kernel_cache_model.h"

#include "coordfs/util.h"

static bool uses_page(const struct program *p)
{
	return is_read(p->call) || p->call == CALL_COPY;
}

static bool locks_inode(const struct program *p)
{
	return p->step != STEP_IDLE && !uses_page(p) && p->call != CALL_STAT &&
	       p->call != CALL_CHECK;
}

static bool locks_page(const struct program *p)
{
	return p->step == STEP_ASKS_PAGE || p->step == STEP_GOT_PAGE;
}

/* FUSE_I_SIZE_UNSTABLE */
static bool truncates(const struct program *p)
{
	return p->step != STEP_IDLE && p->call == CALL_TRUNCATE;
}

static bool is_change(const struct program *p)
{
	return p->call >= CALL_UNLINK;
}

static bool any(const struct world *w, bool (*is)(const struct program *p))
{
	for (int i = 0; i < PROGRAMS; i++) {
		if (is(&w->p[i])) {
			return true;
		}
	}
	return false;
}

bool kernel_page_is_locked(const struct world *w)
{
	return any(w, locks_page);
}

bool kernel_inode_is_locked(const struct world *w)
{
	return any(w, locks_inode);
}

void kernel_touch(struct world *w, int who, enum cause cause)
{
	for (int i = 0; i <= OWN_STAT; i++) {
		struct program *p = &w->p[i];
		bool waits = (p->step >= STEP_ASKS && p->step <= STEP_ANSWERED) || locks_page(p);

		if (i != who && waits && !is_change(p)) {
			p->overtaken = true;
		}
	}
	if (who != HOLDER && w->p[HOLDER].step != STEP_IDLE && w->spoiled_by == CAUSE_NONE) {
		w->spoiled_by = cause;
	}
}

static void move(struct program *p, enum step step)
{
	*p = (struct program){.call = step == STEP_IDLE ? 0 : p->call, .step = step};
}

static void finish(struct search *s, struct world *w, int i, bool is_right)
{
	if (i == HOLDER && !is_right) {
		search_fault(s, w->spoiled_by);
	}
	w->spoiled_by = i == HOLDER ? CAUSE_NONE : w->spoiled_by;
	move(&w->p[i], STEP_IDLE);
}

/* fuse_file_llseek(), fuse_update_attributes() */
static bool begin(const struct scenario *sc, struct world *w, int i, enum call call)
{
	struct program asks = {.call = call, .step = STEP_ASKS};

	if (locks_inode(&asks) && any(w, locks_inode)) {
		return false;
	}
	asks.step = w->k.has_attrs && call <= CALL_STAT ? STEP_USES_SIZE : STEP_ASKS;
	asks.size = call == CALL_APPEND ? MIN(w->k.size + 1, LARGEST) : 0;
	asks.step = call == CALL_UNLINK ? STEP_ANSWERED : asks.step;
	if (call == CALL_COPY && sc->copies_after >= AFTER_GRANT) {
		bool waits = i == HOLDER && sc->copies_after == AFTER_GRANT;

		asks.step = waits ? STEP_ASKS : STEP_USES_SIZE;
	}
	w->p[i] = asks;
	return true;
}

/* fuse_change_attributes(); for a change fuse_entry_unlinked(), fuse_do_setattr() or
 * fuse_write_update_attr() */
static const char *use_answer(struct world *w, int i)
{
	struct program *p = &w->p[i];
	bool only_raises = p->call == CALL_APPEND || p->call == CALL_UNLINK;
	uint8_t size = only_raises ? MAX(w->k.size, p->size) : p->size;

	if (!is_change(p) && (p->overtaken || any(w, truncates))) {
		move(p, STEP_USES_SIZE);
		return "ignores its answer";
	}
	kernel_touch(w, i, CAUSE_PROGRAM);
	w->k.has_attrs = p->may_cache;
	move(p, size != w->k.size && !only_raises ? STEP_DROPS_PAGE : STEP_USES_SIZE);
	w->k.size = size;
	return "uses its answer";
}

/* filemap_read(), filemap_splice_read() */
static const char *find_page(struct search *s, struct world *w, int i)
{
	struct program *p = &w->p[i];

	if (w->k.size == 0) {
		finish(s, w, i, size_of(w->value) == 0);
		return "reads nothing";
	}
	if (kernel_page_is_locked(w)) {
		return NULL;
	}
	move(p, w->k.page == NO_VALUE ? STEP_ASKS_PAGE : STEP_COPIES);
	p->page = w->k.page;
	return w->k.page == NO_VALUE ? "asks for the page" : "finds the page";
}

/* fuse_short_read() */
static const char *use_page(struct world *w, int i)
{
	struct program *p = &w->p[i];

	if (!p->overtaken && !any(w, truncates) && size_of(p->page) < w->k.size) {
		kernel_touch(w, i, CAUSE_PROGRAM);
		w->k.size = size_of(p->page);
	}
	w->k.page = p->page;
	p->step = STEP_COPIES;
	p->overtaken = false;
	return "unlocks the page";
}

static const char *use_size(struct search *s, struct world *w, int i)
{
	const struct program *p = &w->p[i];

	if (uses_page(p)) {
		return find_page(s, w, i);
	}
	if (i == OWN_STAT) {
		w->d.refused = w->k.size != w->d.size && !search_scenario(s)->ignores_result;
		w->d.job = JOB_ENDS;
	}
	finish(s, w, i, p->call > CALL_PAGE_SEEK || w->k.size == size_of(w->value));
	return "returns";
}

/* Returns what the program has done; NULL: it waits. */
static const char *advance(struct search *s, struct world *w, int i)
{
	struct program *p = &w->p[i];

	switch (p->step) {
	case STEP_ANSWERED:
		return use_answer(w, i);
	case STEP_DROPS_PAGE:
		w->k.page = NO_VALUE;
		move(p, STEP_USES_SIZE);
		return kernel_page_is_locked(w) ? NULL : "drops the page";
	case STEP_USES_SIZE:
		return use_size(s, w, i);
	case STEP_GOT_PAGE:
		return use_page(w, i);
	case STEP_COPIES:
		finish(s, w, i,
			w->k.size == size_of(w->value) && (w->k.size == 0 || p->page == w->value));
		return "copies from the page, up to the kernel's size";
	default:
		return NULL;
	}
}

/* The holder takes the lock with its call. Without idle recalls, the node that has had the lock is
 * not waiting for the line any more. */
static void start_calls(struct search *s, const struct world *w, int i)
{
	static const char *const names[CALLS] = {"calls lseek", "calls lseek with the page cache",
		"reads on", "calls pread", "begins to copy", "calls fstat", "looks the inode up",
		"calls unlink", "calls utimensat", "calls ftruncate", "appends"};

	if (i == HOLDER && w->d.recalled && !search_scenario(s)->idle_recalls) {
		return;
	}

	for (unsigned call = 0; call < CALLS; call++) {
		struct world next = *w;

		if ((search_scenario(s)->calls[i] & BIT(call)) != 0 &&
			begin(search_scenario(s), &next, i, call)) {
			search_event(s, &next, i, names[call]);
		}
	}
}

void kernel_steps(struct search *s, const struct world *w)
{
	for (int i = 0; i <= OWN_STAT; i++) {
		struct world next = *w;
		const char *what = advance(s, &next, i);

		if (what != NULL) {
			search_step(s, &next, i, what);
		}
		if (i != OWN_STAT && w->p[i].step == STEP_IDLE) {
			start_calls(s, w, i);
		}
	}
}
