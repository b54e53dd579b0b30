/*
 * purge.c - empties a queue: lists a page of its messages, removes these, and so on.
 *
 * Messages that are pushed after the beginning stay. An older one may move between the queue and
 * NAME@delayed meanwhile, and so escape the listings of both. But it gets a new id then, and one
 * listing finds all such messages in both places at the same instant. The purge makes these three
 * listings in rounds, until one round finds nothing.
 */
#include "core/queues/internal.h"

enum place {
	PLACE_DELAYED, /* NAME@delayed */
	PLACE_QUEUE,
	PLACE_MOVED, /* either, under a new id; only with CORE_PURGE_ALL */
};

struct core_purge {
	struct node *node; /* borrowed */
	struct core_author author;
	uint64_t queue;
	enum core_purge_what what;
	uint64_t last_id; /* that the log may have given out at the beginning */
	enum place place;
	struct core_listing listing;
	bool more;  /* the listing has further pages */
	bool found; /* this round has found a message */
	uint64_t removed;
	size_t removing;          /* messages that `op` names */
	struct core_look *look;   /* owned; NULL while `op` is under way */
	struct core_queue_op *op; /* borrowed */
	core_queue_fn *done;
	void *arg;
};

static uint64_t last_id(const struct node *n)
{
	return ((state_index(n->state) + 1) << QUEUE_ID_SHIFT) - 1;
}

/* Only this node knows that its removals were one purge: tell all servers, for their events. */
static void report(const struct core_purge *p, bool complete)
{
	Wire__QueuePurged purged = WIRE__QUEUE_PURGED__INIT;
	Wire__QueueMove w = WIRE__QUEUE_MOVE__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_MOVE, queue_move, &w);
	Wire__Author author;

	purged.messages = p->removed + (p->op != NULL ? p->removing : 0);
	purged.only_delayed = p->what == CORE_PURGE_DELAYED;
	purged.only_dead = p->what == CORE_PURGE_DEAD;
	w.queue = p->queue;
	w.purged = &purged;
	command->format = WIRE_FORMAT_JOBS;
	author_put(p->node, &p->author, command, &author);
	if ((complete || purged.messages > 0) && node_lives(p->node)) {
		(void)submit_command(p->node, command, NULL); /* nothing waits for the result */
	}
}

static void finish(struct core_purge *p, enum status st)
{
	report(p, st == ST_OK);
	p->done(p->arg, st, p->removed);
	free(p);
}

static void on_page(void *arg, enum status st);

/* A queue that does not exist gives an empty page. */
static void begin_place(struct core_purge *p, enum place place)
{
	const struct queue *q = state_queue_of_serial(p->node->state, p->queue);

	if (q != NULL && p->what == CORE_PURGE_DEAD) {
		q = queue_dead_letters(p->node->state, q);
	} else if (q != NULL && place == PLACE_DELAYED) {
		q = q->delayed;
	}
	p->place = place;
	p->listing = (struct core_listing){.queue = q != NULL ? q->serial : 0,
		.start = p->what == CORE_PURGE_DELAYED && place == PLACE_QUEUE ? CORE_LIST_BY_DUE
									       : CORE_LIST_FROM_ID,
		.until = p->what == CORE_PURGE_DEAD ? p->last_id : last_id(p->node),
		.count = SIZE_MAX,
		.bytes = SIZE_MAX,
		.no_data = true};
	if (place == PLACE_MOVED) {
		p->listing.moved = true;
		p->listing.from = UINT64_MAX; /* a server that ignores `moved` finds nothing */
		p->listing.until = p->last_id;
	}
	p->look = core_queue_look(core_of_node(p->node), &p->listing, on_page, p);
}

static void go_on(struct core_purge *p)
{
	if (p->more) {
		p->look = core_queue_look(core_of_node(p->node), &p->listing, on_page, p);
	} else if (p->place == PLACE_DELAYED) {
		begin_place(p, PLACE_QUEUE);
	} else if (p->place == PLACE_QUEUE && p->what == CORE_PURGE_ALL) {
		begin_place(p, PLACE_MOVED);
	} else if (p->found && p->what != CORE_PURGE_DEAD) {
		p->found = false;
		begin_place(p, PLACE_DELAYED);
	} else {
		finish(p, ST_OK);
	}
}

/* core_queue_fn */
static void on_removed(void *arg, enum status st, uint64_t count)
{
	struct core_purge *p = arg;

	p->op = NULL;
	if (st != ST_OK) {
		finish(p, st);
		return;
	}
	p->removed += count;
	go_on(p);
}

/* Begins to remove the messages of the page. Returns false if they all stay. */
static bool remove_page(struct core_purge *p, const struct core_page *page)
{
	CLEANUP(freep) uint64_t *ids = xcalloc(page->n, sizeof *ids);
	struct core_move move = {.queue = p->listing.queue, .ids = ids};

	for (size_t i = 0; i < page->n; i++) {
		if (page->messages[i].public_id <= p->last_id) {
			ids[move.n++] = page->messages[i].public_id;
		}
	}
	p->more = page->more;
	p->listing.from = page->next_id - (p->listing.start == CORE_LIST_BY_DUE);
	if (move.n > 0) {
		p->found = true;
		p->removing = move.n;
		p->op = core_queue_move(core_of_node(p->node), &move, on_removed, p);
	}
	return move.n > 0;
}

/* core_look_fn */
static void on_page(void *arg, enum status st)
{
	struct core_purge *p = arg;
	const bool removes = st == ST_OK && remove_page(p, core_look_page(p->look));

	core_look_end(core_of_node(p->node), TAKE(p->look));
	if (st != ST_OK) {
		finish(p, st);
	} else if (!removes) {
		go_on(p);
	}
}

struct core_purge *core_queue_purge(
	struct core *c, uint64_t queue, enum core_purge_what what, core_queue_fn *done, void *arg)
{
	struct core_purge *p = xcalloc(1, sizeof *p);

	*p = (struct core_purge){.node = node_of_core(c),
		.author = author_of_call(node_of_core(c)),
		.queue = queue,
		.what = what,
		.last_id = last_id(node_of_core(c)),
		.done = done,
		.arg = arg};
	begin_place(p, what == CORE_PURGE_DEAD ? PLACE_QUEUE : PLACE_DELAYED);
	return p;
}

void core_purge_forget(struct core_purge *p)
{
	report(p, false);
	if (p->look != NULL) {
		core_look_end(core_of_node(p->node), p->look);
	}
	if (p->op != NULL) {
		core_queue_forget(core_of_node(p->node), p->op);
	}
	free(p);
}
