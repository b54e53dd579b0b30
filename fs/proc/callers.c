/*
 * callers.c - see callers.h.
 */
#include "fs/proc/callers.h"

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/proc/proc.h"

#define CALL_CPU_NS 1000000 /* the rest of a call takes some microseconds */
/* A thread that sleeps uninterruptibly for so long waits for something else than our page. */
#define SLEEP_MS 1000
#define SWEEP_EVERY 64 /* new threads, until those that have ended are removed; arbitrary */

struct caller {
	uint32_t tid;
	bool finished;
	uint64_t cpu_ns;   /* when it was first seen runnable; 0: not yet */
	uint64_t sleep_ms; /* since then it was seen in uninterruptible sleep; 0: not */
};

static struct caller *find(const struct callers *s, uint32_t tid)
{
	for (size_t i = 0; i < s->n; i++) {
		if (s->all[i].tid == tid) {
			return &s->all[i];
		}
	}
	return NULL;
}

static struct caller *append(struct callers *s)
{
	for (size_t i = s->n % SWEEP_EVERY == SWEEP_EVERY - 1 ? s->n : 0; i > 0; i--) {
		if (!proc_shows(s->all[i - 1].tid)) {
			s->all[i - 1] = s->all[--s->n];
		}
	}
	s->all = xrealloc(s->all, (s->n + 1) * sizeof(*s->all));
	return &s->all[s->n++];
}

void callers_add(struct callers *s, uint32_t tid)
{
	struct caller *t = find(s, tid);

	if (tid != 0) { /* 0: of another pid namespace */
		*(t != NULL ? t : append(s)) = (struct caller){.tid = tid};
	}
}

void callers_remove(struct callers *s, uint32_t tid)
{
	struct caller *t = find(s, tid);

	if (t != NULL) {
		*t = s->all[--s->n];
	}
}

void callers_reset(struct callers *s)
{
	for (size_t i = 0; i < s->n; i++) {
		s->all[i] = (struct caller){.tid = s->all[i].tid};
	}
}

void callers_clear(struct callers *s)
{
	free(s->all);
	*s = (struct callers){.all = NULL};
}

bool caller_has_run(uint32_t tid, uint64_t *first_ns)
{
	char text[64];
	uint64_t cpu_ns;

	if (proc_read(tid, "schedstat", text, sizeof(text)) <= 0) {
		return true;
	}
	cpu_ns = 1 + strtoull(text, NULL, 10);
	*first_ns = *first_ns != 0 ? *first_ns : cpu_ns;
	return cpu_ns >= *first_ns + CALL_CPU_NS;
}

static bool has_finished(struct caller *t, uint64_t now_ms)
{
	char state = proc_state(t->tid);
	const bool has_run = state == 'R' && caller_has_run(t->tid, &t->cpu_ns);

	if (state == 'D' || (state == 'R' && t->cpu_ns == 0)) { /* or its time is not shown */
		t->sleep_ms = t->sleep_ms != 0 ? t->sleep_ms : now_ms;
		return now_ms >= t->sleep_ms + SLEEP_MS;
	}
	return state != 'R' || has_run;
}

bool callers_are_busy(struct callers *s, uint32_t tid, uint64_t now_ms)
{
	bool busy = false;

	for (size_t i = 0; i < s->n; i++) {
		struct caller *t = &s->all[i];

		t->finished = t->finished || t->tid == tid;
		if (!t->finished && has_finished(t, now_ms)) {
			guess_count(GUESS_CALL_HAS_ENDED);
			t->finished = true;
		}
		busy = busy || !t->finished;
	}
	return busy;
}
