/*
 * kernel_cache_model.c - visits all states of the model, breadth first: see kernel_cache_model.h.
 */
#include "tests/unit/fs/kernel_cache_model.h"

#include <stdio.h>
#include <xxhash.h>

#include "coordfs/util.h"

struct state {
	struct world w;
	int8_t who;
	uint32_t parent;
	const char *what;
};

struct search {
	const struct scenario *sc;
	struct state *states; /* owned; in the order in which they were found */
	uint32_t n, visited;
	uint32_t *slots; /* owned; a hash table of 1 + the index in `states`, at most half full */
	uint32_t n_slots;
	bool can_go_on; /* the visited state has a step */
	unsigned causes, expected;
};

const struct scenario *search_scenario(const struct search *s)
{
	return s->sc;
}

static uint32_t *slot_of(const struct search *s, const struct world *w)
{
	uint64_t at = XXH3_64bits(w, sizeof(*w));

	for (;; at++) {
		uint32_t *slot = &s->slots[at & (s->n_slots - 1)];

		if (*slot == 0 || memcmp(&s->states[*slot - 1].w, w, sizeof(*w)) == 0) {
			return slot;
		}
	}
}

static void grow(struct search *s)
{
	s->n_slots = MAX(2 * s->n_slots, 1024);
	s->states = xrealloc(s->states, s->n_slots / 2 * sizeof(*s->states));
	free(s->slots);
	s->slots = xcalloc(s->n_slots, sizeof(*s->slots));
	for (uint32_t i = 0; i < s->n; i++) {
		*slot_of(s, &s->states[i].w) = 1 + i;
	}
}

void search_event(struct search *s, const struct world *next, int who, const char *what)
{
	struct world w = *next;
	uint32_t *slot;

	w.spoiled_by = s->sc->trusts_answers ? w.spoiled_by : CAUSE_NONE;
	if (s->n == s->n_slots / 2) {
		grow(s);
	}
	slot = slot_of(s, &w);
	if (*slot == 0) {
		s->states[s->n++] = (struct state){w, (int8_t)who, s->visited, what};
		*slot = s->n;
	}
}

void search_step(struct search *s, const struct world *next, int who, const char *what)
{
	s->can_go_on = true;
	search_event(s, next, who, what);
}

static void print_way(const struct search *s, uint32_t to)
{
	static const char *const names[] = {
		"the daemon", "the holder", "program 1", "program 2", "the daemon's process"};
	const struct state *t = &s->states[to];

	if (to != 0) {
		print_way(s, t->parent);
	}
	printf("  size %u, in the kernel %u: %s %s\n", size_of(t->w.value), t->w.k.size,
		names[1 + t->who], t->what);
}

void search_fault(struct search *s, enum cause cause)
{
	if (((s->causes | s->expected) & BIT(cause)) == 0) {
		printf("the rule is broken, by cause %d:\n", cause);
		print_way(s, s->visited);
	}
	s->causes |= BIT(cause);
}

static bool is_in_a_call(const struct world *w)
{
	for (int i = 0; i < PROGRAMS; i++) {
		if (w->p[i].step != STEP_IDLE) {
			return true;
		}
	}
	return false;
}

struct verdict model_check(const struct scenario *sc, unsigned expected)
{
	const struct world first = {.k.page = NO_VALUE, .d.page_version = NO_VALUE};
	struct search s = {.sc = sc, .expected = expected};

	search_event(&s, &first, -1, "starts");
	for (; s.visited < s.n; s.visited++) {
		const struct world w = s.states[s.visited].w;

		s.can_go_on = false;
		kernel_steps(&s, &w);
		daemon_steps(&s, &w);
		if (!s.can_go_on && is_in_a_call(&w)) {
			search_fault(&s, CAUSE_DEADLOCK);
		}
	}
	free(s.states);
	free(s.slots);
	return (struct verdict){.causes = s.causes, .states = s.n};
}
