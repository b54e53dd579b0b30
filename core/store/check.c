/*
 * check.c - checks that the store has all that the state refers to, and reports `store_missing`.
 *
 * Each server checks for itself: at its start, every --check-every, when the store has another
 * master, when a read has failed, and again and again while something is missing.
 *
 *   RESTS --due--> WALKS --a slice--> ASKS --a part is missing--> CATCHES_UP
 *     ^             ^                  |                              |
 *     +-- no more --+------------------+------------------------------+
 *
 * Another node may have dropped a part whose removal this node has not applied yet. So a part
 * counts only if the state still refers to it after all that was committed when the store had
 * answered.
 */
#include <inttypes.h>
#include <xxhash.h>

#include "core/state/history/history.h"
#include "core/store/internal.h"
#include "include/coordfs/problem.h"

/* While something is missing, the node rests so long, and so many times as long as the last check
 * has taken. That may have waited through an outage, so there is a limit. All arbitrary. */
#define REST_MS 3000u
#define REST_MAX_MS 60000u
#define REST_FACTOR 4u
/* The check after a change of the master is repeated, because commands that refer to the last puts
 * of the former master may still be under way. The default of --timeo. */
#define AGAIN_MS 30000u

static bool has_found_any(const struct check *c)
{
	return c->last_counted != 0;
}

static const char *plural(uint64_t count)
{
	return count == 1 ? "" : "s";
}

static void report(struct node *n, const char *prefix)
{
	const uint64_t *missing = n->store->check.missing;
	char text[160];

	(void)snprintf(text, sizeof text,
		"%s%" PRIu64 " job%s, %" PRIu64 " value%s and %" PRIu64 " former value%s", prefix,
		missing[REFERRER_JOB], plural(missing[REFERRER_JOB]), missing[REFERRER_VALUE],
		plural(missing[REFERRER_VALUE]), missing[REFERRER_FORMER_VALUE],
		plural(missing[REFERRER_FORMER_VALUE]));
	core_problem_set(core_of_node(n), PROBLEM_STORE_MISSING, text);
}

static void begin(struct node *n, struct check *c)
{
	references_begin(&c->references, n);
	memset(c->missing, 0, sizeof c->missing);
	c->last_counted = 0;
	c->begun_ms = n->now_ms;
	c->due_ms = n->now_ms + n->o.check_ms;
	c->is_wanted = false;
}

static void end(struct node *n, struct check *c)
{
	const uint64_t took_ms = n->now_ms - c->begun_ms;

	references_fini(&c->references);
	c->step = CHECK_RESTS;
	c->has_counts = has_found_any(c);
	if (c->missing[REFERRER_FORMER_VALUE] == 0) {
		c->named = 0;
	}
	if (c->has_counts) {
		report(n, "");
		c->due_ms = n->now_ms + MIN(MAX(REST_MS, REST_FACTOR * took_ms), REST_MAX_MS);
	} else if (!c->is_wanted) { /* otherwise, the result may be outdated */
		core_problem_clear(core_of_node(n), PROBLEM_STORE_MISSING);
	}
}

static void ask(struct node *n, struct check *c)
{
	const struct references *r = &c->references;

	references_next(&c->references, n);
	c->step = CHECK_ASKS;
	c->is_last = references_are_done(r);
	c->first_request = n->store->last_request + 1;
	n->store->last_request += r->n;
	c->unanswered = r->n;
	c->has_misses = false;
	for (size_t i = 0; i < r->n; i++) {
		const struct store_key key = {state_cluster(n->state), r->at[i].what.thing};

		n->env->store_check(
			n->env->ctx, c->first_request + i, &key, r->at[i].what.part, r->at[i].len);
	}
}

void store_checked(struct node *n, uint64_t request, bool found)
{
	struct check *c = &n->store->check;

	ASSERT(c->unanswered > 0 && request - c->first_request < c->references.n);
	c->unanswered--;
	c->is_missed[request - c->first_request] = !found;
	c->has_misses = c->has_misses || !found;
}

static bool has_caught_up(struct node *n, struct check *c)
{
	if (c->asked_in != n->lease.incarnation) {
		c->asked_in = n->lease.incarnation;
		c->question = n->ask_commit(n);
		c->committed = 0;
	}
	return (c->committed != 0 || n->told_commit(n, c->question, &c->committed)) &&
	       state_index(n->state) >= c->committed;
}

/* Nobody meets a lost former value by chance, and its remedy needs its key. So the log names the
 * first one of each check, unless the check before has named the same. */
static void name_former_value(struct node *n, struct check *c, const struct reference *ref)
{
	const struct history_entry *e = references_entry(&c->references, n, ref);
	char quoted[TRACE_NAME_BYTES(HISTORY_PATH_MAX)];
	struct history_path path;
	uint64_t hash;

	history_path_of(e->name, &path);
	hash = XXH3_64bits(path.bytes, path.len);
	if (hash != c->named) {
		c->named = hash;
		TRACE(&n->o.raft.trace, TRACE_WARN, "store.former_missing", "key=%s",
			trace_name(quoted, path.bytes, path.len));
	}
}

static void count(struct node *n, struct check *c)
{
	const struct references *r = &c->references;

	for (size_t i = 0; i < r->n; i++) {
		if (!c->is_missed[i]) {
			continue;
		}
		if (!references_has(r, n, &r->at[i])) { /* it may have moved to another queue */
			c->is_last = c->is_last && references_are_done(r);
		} else if (r->at[i].number != c->last_counted) {
			c->last_counted = r->at[i].number;
			if (c->missing[r->kind]++ == 0 && r->kind == REFERRER_FORMER_VALUE) {
				name_former_value(n, c, &r->at[i]);
			}
		}
	}
	if (has_found_any(c) && !c->has_counts) {
		report(n, "at least ");
	}
}

static bool is_due(const struct node *n, const struct check *c)
{
	return n->now_ms >= c->due_ms || (c->is_wanted && !c->has_counts);
}

void check_tick(struct node *n)
{
	struct check *c = &n->store->check;

	if (n->env->store_check == NULL || !node_lives(n) || n->stopping) {
		return;
	}
	if (c->again_ms != 0 && n->now_ms >= c->again_ms) {
		c->again_ms = 0;
		c->is_wanted = true;
	}
	if (c->step == CHECK_ASKS && c->unanswered == 0) {
		c->step = c->has_misses ? CHECK_CATCHES_UP : CHECK_WALKS;
		c->asked_in = 0;
	}
	if (c->step == CHECK_CATCHES_UP && has_caught_up(n, c)) {
		count(n, c);
		c->step = CHECK_WALKS;
	}
	if (c->step == CHECK_WALKS && c->is_last) {
		end(n, c);
	} else if (c->step == CHECK_WALKS) {
		ask(n, c);
	} else if (c->step == CHECK_RESTS && is_due(n, c)) {
		begin(n, c);
		ask(n, c);
	}
}

void store_check_soon(struct node *n)
{
	n->store->check.is_wanted = true;
}

void store_changed(struct node *n)
{
	store_check_soon(n);
	n->store->check.again_ms = n->now_ms + AGAIN_MS;
}

void store_note_missing(struct node *n)
{
	struct core *c = core_of_node(n);

	if (n->env->store_check == NULL) {
		core_problem_occurred(c, PROBLEM_STORE_MISSING, NULL);
	} else if (core_problem_detail(c, PROBLEM_STORE_MISSING) == NULL) {
		core_problem_set(c, PROBLEM_STORE_MISSING, NULL);
	}
	store_check_soon(n);
}
