/*
 * look.c - lists messages for readers that do not take them.
 *
 * A look copies what the state has at once, and fetches the bytes that are in the store. It is
 * answered when the store has answered for each message, or after `timeo`. A client has no
 * messages, and first asks its server: again on each new link. A look that begins in a damaged
 * chunk is repeated at each tick.
 *
 * The store also lacks the bytes of a message that has just been acknowledged elsewhere. So after a
 * miss, the look catches up with the cluster and begins once more: the bytes are lost if the
 * message is still there.
 */
#include <utlist.h>

#include "core/queues/internal.h"
#include "core/state/access.h"
#include "core/store/store.h"

struct look_part {
	struct core_look *look;      /* borrowed */
	struct store_fetch *fetch;   /* NULL: answered */
	uint8_t *bytes;              /* owned; NULL: the store does not have them */
	void *key, *reason, *output; /* owned */
};

struct core_look {
	struct node *node; /* borrowed */
	uint64_t deadline_ms;
	enum status status;
	bool answered;
	bool again;
	bool of_backup;   /* its messages are in no queue, so missing bytes are no problem */
	bool skips_store; /* such messages are not in this cluster's store */
	struct core_queue_op *catching_up; /* borrowed; or NULL */
	uint64_t *missed; /* owned: the ids without bytes in the first pass, sorted */
	size_t n_missed;
	size_t n_missing; /* fetches without an answer, or 1 for the server's */
	struct core_listing listing;
	uint64_t request; /* to the server; 0: it is answered, or this is no client */
	core_look_fn *done;
	void *arg;
	struct core_look *prev, *next; /* queues->looks */
	struct core_page page;         /* `messages` is NULL until it is complete */
	size_t n;
	struct core_message *messages; /* owned; in order of id */
	struct look_part *parts;       /* owned; one for each of them */
	struct core_ended_job *ended;  /* owned: those of `page` */
	struct finished_job **texts;   /* owned; one for each of them */
};

static void caught_up(void *arg, enum status st, uint64_t result);

static int compare_ids(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* The store has answered all fetches of the first pass. */
static void check_misses(struct core_look *look)
{
	look->missed = xcalloc(look->n, sizeof *look->missed);
	for (size_t i = 0; i < look->n; i++) {
		if (look->parts[i].bytes == NULL) {
			look->missed[look->n_missed++] = look->messages[i].id;
		}
	}
	if (look->n_missed > 0) {
		qsort(look->missed, look->n_missed, sizeof *look->missed, compare_ids);
		look->n_missing = 1;
		look->catching_up = core_queue_catch_up(core_of_node(look->node), caught_up, look);
	}
}

static bool was_missed(const struct core_look *look, uint64_t id)
{
	return look->n_missed > 0 &&
	       bsearch(&id, look->missed, look->n_missed, sizeof id, compare_ids) != NULL;
}

static void fetched(void *arg, uint8_t **bytes)
{
	struct look_part *part = arg;

	part->fetch = NULL;
	part->bytes = bytes != NULL ? TAKE(*bytes) : NULL;
	part->look->n_missing--;
	if (part->look->n_missing == 0 && part->look->missed == NULL && !part->look->of_backup) {
		check_misses(part->look);
	}
}

static struct core_bytes copy(ProtobufCBinaryData from, void **ret_owned)
{
	*ret_owned = from.len > 0 ? xmemdup(from.data, from.len) : NULL;
	return (struct core_bytes){*ret_owned, from.len};
}

static void add(struct core_look *look, const Wire__LookedMessage *w)
{
	struct core_message *shown = &look->messages[look->n];
	struct look_part *part = &look->parts[look->n++];
	struct stored stored;

	*part = (struct look_part){.look = look};
	*shown = (struct core_message){.id = w->id,
		.public_id = w->public_id,
		.deliveries = w->deliveries,
		.due_unix_ms = w->due_unix_ms,
		.key = copy(w->key, &part->key),
		.reason = copy(w->reason, &part->reason),
		.output = copy(w->output, &part->output),
		.failed_unix_ms = w->failed_unix_ms,
		.dead = w->dead,
		.len = w->stored != NULL ? w->stored->len : w->data.len};
	if (w->stored == NULL) {
		part->bytes = xmemdup(w->data.data, w->data.len);
		return;
	}
	if (look->skips_store) {
		return;
	}
	stored = stored_from_wire(w->stored);
	part->fetch = store_fetch(look->node, &stored, shown->len, fetched, part);
	if (part->fetch != NULL) {
		part->fetch->queue = look->listing.queue;
		part->fetch->id = w->id;
	}
	look->n_missing += part->fetch != NULL;
	look->status = part->fetch != NULL ? ST_OK : ST_BYTES_LOST;
}

static struct core_bytes bytes_of(ProtobufCBinaryData text)
{
	return (struct core_bytes){text.data, text.len};
}

static struct core_ended_job ended_of(const Wire__EndedJob *w)
{
	struct core_ended_job job = {.public_id = w->id,
		.fate = (enum core_fate)w->fate,
		.result.state = (enum core_result_state)w->result,
		.done_unix_ms = w->done_ms,
		.duration_ms = w->duration_ms,
		.node = w->node,
		.host = bytes_of(w->host),
		.excerpt = bytes_of(w->message),
		.excerpt_cut = w->message_cut};

	*(job.fate == CORE_FATE_DEAD ? &job.reason : &job.result.bytes) = bytes_of(w->text);
	return job;
}

static void take_ended(struct core_look *look, const Wire__Looked *w)
{
	look->ended = xmalloc(w->n_ended * sizeof *look->ended);
	look->texts = xmalloc(w->n_ended * sizeof(struct finished_job *));
	for (size_t i = 0; i < w->n_ended; i++) {
		look->texts[i] = finished_job_new(w->ended[i]);
		look->ended[i] = ended_of(&look->texts[i]->wire);
	}
	look->page.ended = look->ended;
	look->page.n_ended = w->n_ended;
}

static void take_page(struct core_look *look, const Wire__Looked *w)
{
	look->request = 0;
	look->n_missing = 0;
	look->again = false;
	look->messages = xmalloc(w->n_messages * sizeof *look->messages);
	look->parts = xmalloc(w->n_messages * sizeof *look->parts);
	look->page = (struct core_page){.at = w->at,
		.next_id = w->next_id,
		.more = w->more,
		.tells_fates = w->tells_fates,
		.removed = w->removed,
		.unknown = w->unknown};
	take_ended(look, w);
	for (size_t i = 0; i < w->n_messages && look->status == ST_OK; i++) {
		add(look, w->messages[i]);
	}
}

static void ask_server(struct node *n, const struct core_look *look)
{
	Wire__Look w = WIRE__LOOK__INIT;

	w.request = look->request;
	w.queue = look->listing.queue;
	w.start = look->listing.start;
	w.from = look->listing.from;
	w.until = look->listing.until;
	w.count = look->listing.count;
	w.bytes = look->listing.bytes;
	w.no_data = look->listing.no_data;
	w.moved = look->listing.moved;
	if (n->link.synced) {
		node_send_to_server(n, WIRE_FRAME(LOOK, look, &w));
	}
}

void queues_server_synced(struct node *n)
{
	const struct core_look *look;

	DL_FOREACH (n->queues->looks, look) {
		if (look->request != 0) {
			ask_server(n, look);
		}
	}
}

void queues_looked(struct node *n, const Wire__Looked *w)
{
	struct core_look *look;

	DL_SEARCH_SCALAR(n->queues->looks, look, request, MAX(w->request, w->again));
	if (look != NULL && w->again != 0) {
		look->again = true;
	} else if (look != NULL && w->request != 0) {
		take_page(look, w);
	}
}

static void begin(struct node *n, struct core_look *look)
{
	struct page page;

	look->again = false;
	if (n->o.client) {
		ask_server(n, look);
		return;
	}
	page_init(&page, n, &look->listing);
	look->again = page.damaged;
	if (!page.damaged) {
		take_page(look, &page.wire);
	}
	page_fini(&page);
}

static enum status refusal(struct node *n, const struct core_listing *l)
{
	const enum verb verb = access_verb_of_listing(
		n->rights, state_queue_of_serial(n->state, l->queue), l->start, l->no_data);

	if (!core_may_queue(core_of_node(n), verb, l->queue)) {
		return ST_FORBIDDEN;
	}
	return ST_OK;
}

static struct core_look *look_new(struct node *n, core_look_fn *done, void *arg)
{
	struct core_look *look = xcalloc(1, sizeof *look);

	look->node = n;
	look->deadline_ms = n->now_ms + n->o.timeo_ms;
	look->done = done;
	look->arg = arg;
	DL_APPEND(n->queues->looks, look);
	return look;
}

struct core_look *look_at_backup(
	struct node *n, const Wire__RestorePart *part, core_look_fn *done, void *arg)
{
	struct core_look *look = look_new(n, done, arg);
	Wire__Looked page = WIRE__LOOKED__INIT;

	look->of_backup = true;
	look->skips_store = !store_exists(n) || part->cluster != state_cluster(n->state);
	page.messages = part->jobs;
	page.n_messages = part->n_jobs;
	take_page(look, &page);
	return look;
}

struct core_look *core_queue_look(
	struct core *c, const struct core_listing *listing, core_look_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_look *look = look_new(n, done, arg);

	look->listing = *listing;
	look->status = refusal(n, listing);
	if (look->status != ST_OK) {
		return look;
	}
	look->request = n->o.client ? ++n->queues->last_look : 0;
	look->n_missing = 1;
	begin(n, look);
	return look;
}

/* Give the messages their bytes, and leave out those that may have left the queue. */
static void complete(struct core_look *look)
{
	struct core_page *page = &look->page;

	for (size_t i = 0; i < look->n; i++) {
		if (look->parts[i].bytes != NULL) {
			look->messages[i].data = look->parts[i].bytes;
			look->messages[page->n++] = look->messages[i];
		} else if (look->of_backup || was_missed(look, look->messages[i].id)) {
			look->messages[i].bytes_lost = true;
			look->messages[i].data = "";
			look->messages[i].len = 0;
			look->messages[page->n++] = look->messages[i];
			if (!look->of_backup) {
				store_note_missing(look->node);
			}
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
	if (look->catching_up != NULL) {
		core_queue_forget(core_of_node(look->node), TAKE(look->catching_up));
	}
	for (size_t i = 0; i < look->n; i++) {
		if (look->parts[i].fetch != NULL) {
			store_fetch_forget(look->node, TAKE(look->parts[i].fetch));
		}
	}
	look->n_missing = 0;
	look->request = 0;
}

static void drop_page(struct core_look *look)
{
	for (size_t i = 0; i < look->n; i++) {
		free(look->parts[i].bytes);
		free(look->parts[i].key);
		free(look->parts[i].reason);
		free(look->parts[i].output);
	}
	for (size_t i = 0; i < look->page.n_ended; i++) {
		free(look->texts[i]);
	}
	free(TAKE(look->texts));
	free(TAKE(look->ended));
	free(TAKE(look->parts));
	free(TAKE(look->messages));
	look->n = look->page.n_ended = 0;
}

static void look_free(struct node *n, struct core_look *look)
{
	drop_page(look);
	free(look->missed);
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

static void caught_up(void *arg, enum status st, uint64_t result)
{
	struct core_look *look = arg;
	struct node *n = look->node;

	look->catching_up = NULL;
	if (st != ST_OK) {
		over(look, st);
		return;
	}
	drop_page(look);
	look->request = n->o.client ? ++n->queues->last_look : 0;
	begin(n, look);
}

void looks_tick(struct node *n)
{
	struct core_look *look;

	DL_FOREACH (n->queues->looks, look) {
		if (look->n_missing > 0 && n->link.revoked) {
			over(look, ST_REVOKED);
		} else if (look->n_missing > 0 && n->now_ms >= look->deadline_ms) {
			over(look, look->again ? ST_DAMAGED : ST_TIMEOUT);
		} else if (look->n_missing > 0 && look->again) {
			begin(n, look);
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

void looks_note_waits(const struct node *n, struct waits *w)
{
	const struct core_look *look;

	DL_FOREACH (n->queues->looks, look) {
		if (!look->answered && look->n_missing > 0) {
			waits_note(w, WAIT_STORE, look->deadline_ms - n->o.timeo_ms);
		}
	}
}
