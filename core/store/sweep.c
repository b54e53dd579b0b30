/*
 * sweep.c - drops things from the store that nothing refers to any more.
 *
 * They are left behind by nodes that die between putting bytes and submitting their command, or
 * before dropping what has left the state, and by queues that are removed whole.
 *
 *   RESTS --due--> MARKS --all seen--> LISTS --the store has said all--> RESTS
 *     ^              |                   |
 *     +--------------+-- session lost, --+
 *                        state replaced
 *
 * First, each thing that a message, a value or a history refers to gets a mark; until the sweep
 * ends, so does each that is pushed, written, or moved to the dead letters. Then the store lists
 * what it has. This node drops the objects that it owns and that have no mark, unless a
 * command on its way refers to them. That is safe: whatever the state has referred to since the
 * sweep began has a mark. A thing without one will never be referred to once its session has ended,
 * or its node has no command under way for it. Clients tell that to the leader in keep-alives.
 *
 * Marks are bits, found by a hash (Bloom, 1970): ten million messages take 20 MB during a sweep. A
 * few things without a reference share their bits with others. They are dropped by a later sweep,
 * whose hash has another seed.
 */
#include <utlist.h>

#include "core/store/internal.h"
#include "core/plant.h"
#include "core/state/history/history.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/* Messages, or pieces of values, that one tick looks at. Arbitrary: takes a millisecond. */
#define MARK_MESSAGES 16384u
#define MARK_BITS 16u /* per message: one thing in seventy is kept by mistake */
#define MARKS_MIN 1024u
/* From sweep_soon() to the sweep: by then, most commands under way have ended. */
#define SOON_MS 10000
#define ANSWER_MS 60000 /* then give up: the store may have lost the request */

/* --- marks ---------------------------------------------------------------------------------- */

static bool has_mark(const struct sweep *w, uint64_t hash)
{
	uint64_t bit = hash % (w->n_marks * 64);

	return (w->marks[bit / 64] >> (bit % 64) & 1) != 0;
}

static void set_mark(struct sweep *w, uint64_t hash)
{
	uint64_t bit = hash % (w->n_marks * 64);

	w->marks[bit / 64] |= UINT64_C(1) << (bit % 64);
}

/* Each thing has two hashes, so that fewer things look like another one. */
static XXH128_hash_t hash_of(const struct sweep *w, const struct stored_thing *thing)
{
	return XXH3_128bits_withSeed(thing, sizeof *thing, w->seed);
}

void sweep_mark(struct node *n, const struct stored_thing *thing)
{
	struct sweep *w = &n->store->sweep;
	XXH128_hash_t h = hash_of(w, thing);

	set_mark(w, h.low64);
	set_mark(w, h.high64);
}

static bool is_marked(const struct sweep *w, const struct stored_thing *thing)
{
	XXH128_hash_t h = hash_of(w, thing);

	return has_mark(w, h.low64) && has_mark(w, h.high64);
}

/* --- steps ---------------------------------------------------------------------------------- */

static void begin(struct node *n)
{
	struct sweep *w = &n->store->sweep;
	const struct late_drop *d;
	const struct queue *q;
	uint64_t depth = 0;

	for (q = state_queues(n->state); q != NULL; q = q->next) {
		depth += q->messages.depth;
	}
	depth += state_n_values(n->state) + state_value_bytes(n->state) / CORE_DATA_PIECE;
	for (const struct history *h = state_histories(n->state); h != NULL; h = h->hh.next) {
		depth += h->setting.entries;
	}
	w->n_marks = MAX(depth * MARK_BITS / 64, MARKS_MIN);
	w->marks = xcalloc(w->n_marks, sizeof *w->marks);
	w->seed = node_draw(n);
	w->queue = w->id = w->file = 0;
	w->step = SWEEP_MARKS;
	w->due_ms = UINT64_MAX; /* until sweep_soon(): this sweep may mark what is removed later */
	DL_FOREACH (n->store->late, d) {
		sweep_mark(n, &d->what.thing);
	}
}

const struct queue *store_queue_from(const struct node *n, uint64_t serial)
{
	const struct queue *q = state_queue_of_serial(n->state, serial);

	q = q != NULL ? q : state_queues(n->state);
	while (q != NULL && q->serial < serial) {
		q = q->next;
	}
	return q;
}

/* Mark what the next messages refer to. false: no message is left. */
static bool mark_some(struct node *n)
{
	struct sweep *w = &n->store->sweep;
	const struct queue *q = store_queue_from(n, w->queue);
	struct message m;

	for (unsigned i = 0; i < MARK_MESSAGES && q != NULL; i++) {
		if (q->serial != w->queue) {
			w->queue = q->serial;
			w->id = 0;
		}
		if (!queue_message_from(q, w->id + 1, &m)) {
			if (!queue_is_readable_from(q, w->id + 1)) {
				return true; /* wait for the repair */
			}
			q = q->next;
			continue;
		}
		w->id = m.id;
		if (is_stored(&m.stored)) {
			sweep_mark(n, &m.stored.thing);
		}
	}
	return q != NULL;
}

static void mark_piece(void *arg, const struct stored *what)
{
	sweep_mark(arg, &what->thing);
}

/* The same for values. */
static bool mark_values(struct node *n)
{
	struct sweep *w = &n->store->sweep;
	const struct value *v = state_values_after(n->state, w->file);

	for (size_t looked = 0; looked < MARK_MESSAGES && v != NULL; v = v->next) {
		looked += 1 + state_value_stored(v, mark_piece, n);
		w->file = v->file;
	}
	return v != NULL;
}

static void ask(struct node *n, bool first)
{
	n->store->sweep.listed_ms = n->now_ms;
	n->env->store_list(n->env->ctx, state_cluster(n->state), first);
}

static void end(struct node *n)
{
	struct sweep *w = &n->store->sweep;

	free(TAKE(w->marks));
	w->step = SWEEP_RESTS;
	w->due_ms = MIN(w->due_ms, n->now_ms + n->o.store_sweep_ms);
}

void sweep_listed(struct node *n, const struct stored_thing *things, size_t count, bool more,
	store_is_coming_fn *is_coming)
{
	struct sweep *w = &n->store->sweep;

	if (w->step != SWEEP_LISTS) {
		return;
	}
	for (size_t i = 0; i < count; i++) {
		if (store_is_ours(n, &things[i]) && !is_marked(w, &things[i]) &&
			(!is_coming(n, &things[i]) || NODE_PLANTED(PLANT_STORE_SWEPT_EARLY))) {
			store_drop_thing(n, &things[i]);
		}
	}
	if (more) {
		ask(n, false);
	} else {
		end(n);
	}
}

void sweep_soon(struct node *n)
{
	struct sweep *w = &n->store->sweep;

	w->due_ms = MIN(w->due_ms, n->now_ms + MIN(SOON_MS, n->o.store_sweep_ms));
}

void sweep_stop(struct node *n)
{
	if (n->store->sweep.step != SWEEP_RESTS) {
		end(n);
	}
	sweep_soon(n);
}

void sweep_tick(struct node *n)
{
	struct sweep *w = &n->store->sweep;

	if (n->env->store_put == NULL || !node_lives(n) || n->stopping) {
		return;
	}
	if (node_leads(n) && w->led_term != node_term(n)) {
		w->led_term = node_term(n);
		sweep_soon(n); /* no node has dropped the parts of clients during the election */
	}
	if (w->step == SWEEP_RESTS && n->now_ms >= w->due_ms) {
		begin(n);
	} else if (w->step == SWEEP_MARKS && !mark_some(n) && !mark_values(n)) {
		/* Last and at once: until now, pieces could move from unmarked values into entries.
		 */
		state_history_stored(n->state, mark_piece, n);
		w->step = SWEEP_LISTS;
		ask(n, true);
	} else if (w->step == SWEEP_LISTS && n->now_ms >= w->listed_ms + ANSWER_MS) {
		end(n);
	}
}
