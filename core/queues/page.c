/*
 * page.c - finds the messages of a listing in the state, for this node or for one of its clients.
 */
#include "core/queues/internal.h"
#include "core/store/store.h"

#define PAGE_BYTES_MAX (2u << 20) /* with one more message, a page fits a frame */

/* The id from which the listing begins; UINT64_MAX: none. */
static uint64_t first_id(const struct queue *q, const struct core_listing *l, size_t *ret_at)
{
	uint64_t id = l->from;
	struct message m;

	switch (l->start) {
	case CORE_LIST_FROM_ID:
		return id;
	case CORE_LIST_AFTER_PUBLIC_ID:
		if (q != NULL && !queue_is_readable(q, queue_id_of(q, id))) {
			return queue_id_of(q, id); /* the listing waits there */
		}
		id = q != NULL && queue_message_known_as(q, id, &m) ? m.id : id;
		return id + (id != UINT64_MAX);
	case CORE_LIST_AT_OFFSET:
		return q != NULL && queue_line_at(q, l->from, &id, ret_at) ? id : UINT64_MAX;
	case CORE_LIST_BY_DUE:
	case CORE_LIST_PUBLIC_IDS:
	case CORE_LIST_ENDED:
	case CORE_LIST_LAST_DONE:
		break;
	}
	UNREACHABLE();
}

static uint64_t due_unix_ms(const struct node *n, const struct retry *r)
{
	const uint64_t from_ms =
		r->failed_unix_ms != 0 ? r->failed_unix_ms + (uint64_t)n->clock.stepped_ms : 0;

	return from_ms + MIN(r->delay_ms, UINT64_MAX - from_ms);
}

/* A page that is being filled. */
struct filling {
	struct page *page;
	const struct node *node;
	const struct core_listing *listing;
	size_t len;  /* of its messages, each with a newline */
	size_t read; /* their bytes, also if the page leaves them out */
};

/* If the job was given back after its last failure, that reason takes the place of the failure. */
static void add_return_reason(const struct queue *q, Wire__LookedMessage *w)
{
	if (q->return_reason != NULL && q->failing.last_id == w->public_id) {
		w->reason = wire_name(q->return_reason, strlen(q->return_reason));
		w->output.len = 0;
		w->failed_unix_ms = 0;
	}
}

/* Returns false if the page has no room for the message. */
static bool add(struct filling *f, const struct queue *q, const struct message *m)
{
	struct page *page = f->page;
	const size_t len = f->listing->no_data ? 0 : m->len;
	const struct label *l = queue_label(q, m->id);
	const struct label_texts t = label_texts(f->listing->no_data ? NULL : l);
	const struct retry *r = queue_retry(q, m->id);
	struct page_message *to = &page->messages[page->wire.n_messages];
	Wire__LookedMessage *w = &to->wire;

	if (f->len > 0 && f->len + len >= f->listing->bytes) {
		return false;
	}
	if (page->wire.n_messages == PAGE_MESSAGES_MAX || f->len >= PAGE_BYTES_MAX ||
		f->read >= QUEUE_NAMED_BYTES) {
		page->wire.more = true;
		return false;
	}
	f->len += len + 1;
	f->read += is_stored(&m->stored) ? 0 : m->len;
	page->wire.messages[page->wire.n_messages++] = w;
	wire__looked_message__init(w);
	w->id = m->id;
	w->public_id = l != NULL ? l->public_id : m->id;
	w->deliveries = m->deliveries;
	w->key = wire_name(t.key.data, t.key.len);
	w->reason = wire_name(t.reason.data, t.reason.len);
	w->failed_unix_ms = t.failed_unix_ms;
	if (f->listing->start == CORE_LIST_PUBLIC_IDS && f->listing->count == 1 &&
		!f->listing->no_data) {
		w->output = wire_name(t.output.data, t.output.len);
		add_return_reason(q->of != NULL ? q->of : q, w);
	}
	w->dead = queue_is_dead_letters(q);
	w->due_unix_ms = r != NULL ? due_unix_ms(f->node, r) : 0;
	if (len > 0 && is_stored(&m->stored)) {
		w->stored = &to->stored;
		stored_to_wire(&m->stored, len, w->stored);
	} else {
		w->data = wire_name(m->data, len);
	}
	return true;
}

static bool wants_more(const struct filling *f)
{
	return f->page->wire.n_messages < f->listing->count && f->len < MAX(f->listing->bytes, 1);
}

static void stop_at_damage(struct page *page)
{
	page->wire.more = true;
	page->damaged = page->wire.n_messages == 0;
}

static void fill_by_id(struct filling *f, const struct queue *q)
{
	Wire__Looked *w = &f->page->wire;
	struct message m;
	size_t at = 0;

	w->next_id = first_id(q, f->listing, &at);
	w->at = at;
	while (q != NULL && wants_more(f) && queue_message_from(q, w->next_id, &m)) {
		if (m.id > f->listing->until || !add(f, q, &m)) {
			return;
		}
		w->next_id = m.id + 1;
	}
	if (wants_more(f) && w->next_id <= f->listing->until &&
		!queue_is_readable_from(q, w->next_id)) {
		stop_at_damage(f->page);
	}
}

/* --- by due time ---------------------------------------------------------------------------- */

struct due_message {
	uint64_t due_unix_ms;
	uint64_t id;
	const struct queue *queue;
};

static int by_due(const void *left, const void *right)
{
	const struct due_message *a = left, *b = right;

	return a->due_unix_ms != b->due_unix_ms ? (a->due_unix_ms > b->due_unix_ms ? 1 : -1)
						: (a->id > b->id) - (a->id < b->id);
}

/* One more than a page has, so that add() can tell that there are more. */
#define DUE_WANTED (PAGE_MESSAGES_MAX + 1)

/* Keeps the first DUE_WANTED messages behind `after`. The list is sorted and cut when it is full.
 */
struct due_search {
	struct due_message after, before;
	struct due_message list[2 * DUE_WANTED];
	size_t n;
};

static void cut_sorted(struct due_search *s)
{
	qsort(s->list, s->n, sizeof *s->list, by_due);
	if (s->n >= DUE_WANTED) {
		s->n = DUE_WANTED;
		s->before = s->list[DUE_WANTED - 1];
	}
}

static void search_due(struct due_search *s, const struct node *n, const struct queue *q)
{
	for (const struct retry *r = q != NULL ? q->retries : NULL; r != NULL; r = r->hh.next) {
		const struct due_message m = {due_unix_ms(n, r), r->id, q};

		if (by_due(&s->after, &m) < 0 && by_due(&m, &s->before) < 0) {
			s->list[s->n++] = m;
		}
		if (s->n == ARRAY_SIZE(s->list)) {
			cut_sorted(s);
		}
	}
}

/* All 0 if the queue has no such delayed message. */
static struct due_message due_of(const struct node *n, const struct queue *q, uint64_t public_id)
{
	const struct retry *r = q != NULL ? queue_retry(q, queue_id_of(q, public_id)) : NULL;

	return r != NULL ? (struct due_message){due_unix_ms(n, r), r->id} : (struct due_message){0};
}

static void fill_by_due(struct filling *f, const struct queue *q)
{
	struct due_search s = {
		.after = due_of(f->node, q, f->listing->from), .before = {UINT64_MAX, UINT64_MAX}};

	if (s.after.id == 0) {
		s.after = due_of(f->node, q->delayed, f->listing->from);
	}
	search_due(&s, f->node, q);
	search_due(&s, f->node, q->delayed);
	cut_sorted(&s);
	for (const struct due_message *d = s.list; d < s.list + s.n && wants_more(f); d++) {
		struct message m;

		if (!queue_message(d->queue, d->id, &m)) {
			stop_at_damage(f->page);
			return;
		}
		if (!add(f, d->queue, &m)) {
			return;
		}
		f->page->wire.next_id = queue_public_id(d->queue, d->id) + 1;
	}
}

/* --- by public id --------------------------------------------------------------------------- */

/* Returns false if the page ends with this id, or before it. */
static bool add_known_as(struct filling *f, const struct queue *q, uint64_t public_id)
{
	const struct queue *places[] = {q, q->delayed, queue_dead_letters(f->node->state, q)};
	enum queue_fate fate;
	struct message m;

	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		if (places[i] != NULL && queue_message_known_as(places[i], public_id, &m)) {
			const bool added = add(f, places[i], &m);

			f->page->wire.next_id += added;
			return added && queue_is_dead_letters(places[i]);
		}
		if (places[i] != NULL &&
			!queue_is_readable(places[i], queue_id_of(places[i], public_id))) {
			stop_at_damage(f->page);
			return false;
		}
	}
	fate = queue_fate_of(q, public_id);
	f->page->wire.removed += fate == QUEUE_FATE_REMOVED;
	f->page->wire.unknown += fate == QUEUE_FATE_UNKNOWN;
	f->page->wire.next_id++;
	return true;
}

static void fill_by_public_id(struct filling *f, const struct queue *q)
{
	Wire__Looked *w = &f->page->wire;

	w->next_id = f->listing->from;
	while (w->next_id <= MIN(f->listing->until, UINT64_MAX - 1) && wants_more(f)) {
		if (w->next_id - f->listing->from == CORE_PUSH_MESSAGES_MAX) {
			w->more = true;
			return;
		}
		if (!add_known_as(f, q, w->next_id)) {
			return;
		}
	}
}

/* --- messages that have moved --------------------------------------------------------------- */

/* Each of these has a label. Returns false if the page ends here. */
static bool add_moved(struct filling *f, const struct queue *q)
{
	for (const struct label *l = q != NULL ? q->labels : NULL; l != NULL; l = l->hh.next) {
		struct message m;

		if (l->public_id > f->listing->until || l->id <= f->listing->until) {
			continue;
		}
		if (!queue_message(q, l->id, &m)) {
			stop_at_damage(f->page);
			return false;
		}
		if (!wants_more(f) || !add(f, q, &m)) {
			return false;
		}
	}
	return true;
}

static void fill_moved(struct filling *f, const struct queue *q)
{
	f->page->wire.next_id = f->listing->from;
	if (q != NULL && add_moved(f, q)) {
		(void)add_moved(f, q->delayed); /* the page ends in any case */
	}
}

/* --- pages ---------------------------------------------------------------------------------- */

void page_init(struct page *page, const struct node *n, const struct core_listing *l)
{
	const struct queue *q = state_queue_of_serial(n->state, l->queue);
	const size_t most = MIN(l->count, PAGE_MESSAGES_MAX);
	struct filling f = {page, n, l};

	wire__looked__init(&page->wire);
	page->damaged = false;
	page->ended = NULL;
	page->messages = xmalloc(most * sizeof *page->messages);
	page->wire.messages = xmalloc(most * sizeof(Wire__LookedMessage *));
	if (l->moved) {
		fill_moved(&f, q);
		return;
	}
	if (l->start < CORE_LIST_BY_DUE) {
		fill_by_id(&f, q);
		return;
	}
	/* A client may not know yet that the queue is removed: its messages must not seem done. */
	page->wire.next_id = l->from + (l->start == CORE_LIST_BY_DUE);
	page->wire.tells_fates = l->start == CORE_LIST_PUBLIC_IDS;
	if (q != NULL && l->start >= CORE_LIST_ENDED) {
		page_fill_ended(page, n, l, q);
	} else if (q != NULL) {
		(l->start == CORE_LIST_BY_DUE ? fill_by_due : fill_by_public_id)(&f, q);
	}
}

void page_fini(struct page *page)
{
	free(page->wire.messages);
	free(page->messages);
	free(page->wire.ended);
	free(page->ended);
}

void queues_answer_look(const struct node *n, const Wire__Look *w,
	void (*send)(void *arg, Wire__Looked *answer), void *arg)
{
	const struct core_listing listing = {.queue = w->queue,
		.start = (enum core_listing_start)w->start,
		.from = w->from,
		.until = w->until,
		.count = w->count,
		.bytes = w->bytes,
		.no_data = w->no_data,
		.moved = w->moved};
	struct page page;

	page_init(&page, n, &listing);
	*(page.damaged ? &page.wire.again : &page.wire.request) = w->request;
	send(arg, &page.wire);
	page_fini(&page);
}
