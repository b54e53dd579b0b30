/*
 * look.c - lists messages for readers that do not take them.
 *
 * A look copies what the state has at once, and fetches the bytes that are in the store. It is
 * answered when the store has answered for each message, or after `timeo`.
 */
#include <utlist.h>

#include "core/queues/internal.h"
#include "core/store/store.h"

#define LOOK_MESSAGES_MAX 512u /* arbitrary: many small messages for one round trip */

struct look_part {
	struct core_look *look;    /* borrowed */
	struct store_fetch *fetch; /* NULL: answered */
	uint8_t *bytes;            /* owned; NULL: the store does not have them */
	void *key;                 /* owned */
};

struct core_look {
	struct node *node; /* borrowed */
	uint64_t deadline_ms;
	enum status status;
	bool answered;
	size_t n_missing; /* fetches without an answer */
	core_look_fn *done;
	void *arg;
	struct core_look *prev, *next; /* queues->looks */
	struct core_page page;         /* `messages` is NULL until it is complete */
	size_t n;
	struct core_message *messages; /* owned; in order of id */
	struct look_part *parts;       /* owned; one for each of them */
};

static void fetched(void *arg, uint8_t **bytes)
{
	struct look_part *part = arg;

	part->fetch = NULL;
	part->bytes = bytes != NULL ? TAKE(*bytes) : NULL;
	part->look->n_missing--;
}

static void add(struct core_look *look, const struct queue *q, const struct message *m)
{
	const struct label *l = queue_label(q, m->id);
	const struct retry *r = queue_retry(q, m->id);
	struct core_message *shown = &look->messages[look->n];
	struct look_part *part = &look->parts[look->n++];

	*part = (struct look_part){.look = look};
	*shown = (struct core_message){
		.id = m->id, .public_id = m->id, .deliveries = m->deliveries, .len = m->len};
	if (l != NULL) {
		part->key = xmemdup(l->key, l->key_len);
		shown->key = (struct core_bytes){part->key, l->key_len};
		shown->public_id = l->public_id;
	}
	if (r != NULL) {
		shown->due_unix_ms =
			r->failed_unix_ms + MIN(r->delay_ms, UINT64_MAX - r->failed_unix_ms);
	}
	if (!is_stored(&m->stored)) {
		part->bytes = xmemdup(m->data, m->len);
		return;
	}
	part->fetch = store_fetch(look->node, &m->stored, m->len, fetched, part);
	look->n_missing += part->fetch != NULL;
	look->status = part->fetch != NULL ? ST_OK : ST_LOST;
}

/* The id from which the listing begins; UINT64_MAX: none. */
static uint64_t first_id(const struct queue *q, const struct core_listing *l, size_t *ret_at)
{
	uint64_t id = l->from;
	struct message m;

	switch (l->start) {
	case CORE_LIST_FROM_ID:
		return id;
	case CORE_LIST_AFTER_PUBLIC_ID:
		id = q != NULL && queue_message_known_as(q, id, &m) ? m.id : id;
		return id + (id != UINT64_MAX);
	case CORE_LIST_AT_OFFSET:
		return q != NULL && queue_line_at(q, l->from, &id, ret_at) ? id : UINT64_MAX;
	}
	UNREACHABLE();
}

static void list(struct core_look *look, const struct core_listing *l)
{
	const struct queue *q = state_queue_of_serial(look->node->state, l->queue);
	const size_t most = MIN(l->count, LOOK_MESSAGES_MAX);
	struct core_page *page = &look->page;
	struct message m;
	size_t len = 0;

	look->messages = xmalloc(most * sizeof *look->messages);
	look->parts = xmalloc(most * sizeof *look->parts);
	page->next_id = first_id(q, l, &page->at);
	while (q != NULL && look->n < l->count && look->status == ST_OK &&
		queue_message_from(q, page->next_id, &m) && m.id <= l->until &&
		(len == 0 || len + m.len < l->bytes)) {
		if (look->n == most) {
			page->more = true;
			return;
		}
		add(look, q, &m);
		len += m.len + 1;
		page->next_id = m.id + 1;
	}
}

struct core_look *core_queue_look(
	struct core *c, const struct core_listing *listing, core_look_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_look *look = xcalloc(1, sizeof *look);

	look->node = n;
	look->deadline_ms = n->now_ms + n->o.timeo_ms;
	look->done = done;
	look->arg = arg;
	DL_APPEND(n->queues->looks, look);
	list(look, listing);
	return look;
}

/* Give the messages their bytes, and leave out those that have none. */
static void complete(struct core_look *look)
{
	struct core_page *page = &look->page;

	for (size_t i = 0; i < look->n; i++) {
		if (look->parts[i].bytes != NULL) {
			look->messages[i].data = look->parts[i].bytes;
			look->messages[page->n++] = look->messages[i];
		}
	}
	if (look->n == 0 || look->parts[0].bytes == NULL) {
		page->at = 0;
	}
	page->more = page->more || page->n < look->n;
	page->messages = look->messages;
}

const struct core_page *core_look_page(struct core_look *look)
{
	if (look->status != ST_OK || look->n_missing > 0) {
		return NULL;
	}
	if (look->page.messages == NULL) {
		complete(look);
	}
	return &look->page;
}

static void forget_fetches(struct core_look *look)
{
	for (size_t i = 0; i < look->n; i++) {
		if (look->parts[i].fetch != NULL) {
			store_fetch_forget(look->node, TAKE(look->parts[i].fetch));
		}
	}
	look->n_missing = 0;
}

static void look_free(struct node *n, struct core_look *look)
{
	for (size_t i = 0; i < look->n; i++) {
		free(look->parts[i].bytes);
		free(look->parts[i].key);
	}
	free(look->parts);
	free(look->messages);
	DL_DELETE(n->queues->looks, look);
	free(look);
}

void core_look_end(struct core *c, struct core_look *look)
{
	forget_fetches(look);
	look_free(node_of_core(c), look);
}

static void over(struct core_look *look, enum status st)
{
	forget_fetches(look);
	look->status = st;
}

void looks_tick(struct node *n)
{
	struct core_look *look;

	DL_FOREACH (n->queues->looks, look) {
		if (look->n_missing > 0 && n->now_ms >= look->deadline_ms) {
			over(look, ST_TIMEOUT);
		}
	}
}

/* A callback may end this look and others, so start over after each. */
bool looks_answer(struct node *n)
{
	struct core_look *look;
	bool any = false;

	do {
		DL_FOREACH (n->queues->looks, look) {
			if (!look->answered && (look->n_missing == 0 || look->status != ST_OK)) {
				break;
			}
		}
		if (look != NULL) {
			forget_fetches(look);
			look->answered = true;
			look->done(look->arg, look->status);
			any = true;
		}
	} while (look != NULL);
	return any;
}

void looks_shutdown(struct node *n)
{
	struct core_look *look;

	DL_FOREACH (n->queues->looks, look) {
		if (!look->answered) {
			over(look, ST_SHUTDOWN);
		}
	}
}

void looks_fini(struct node *n)
{
	while (n->queues->looks != NULL) {
		look_free(n, n->queues->looks);
	}
}
