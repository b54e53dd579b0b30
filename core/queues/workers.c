/*
 * workers.c - which programs take messages: consumers tell the owner, and the owner tells reports.
 */
#include "core/queues/internal.h"

void core_pop_set_worker(struct core_pop *pop, const struct core_worker *worker)
{
	pop->worker = *worker;
	pop->worker.machine = machine_of_worker(pop->node, worker->machine);
	sync_soon(pop->node);
}

uint64_t core_pop_machine(const struct core_pop *pop)
{
	return pop->worker.machine;
}

Wire__QueueWorker *worker_to_wire(const struct core_worker *worker, Wire__QueueWorker *w)
{
	return worker->name[0] != '\0' || worker->machine != 0 ? worker_pack(worker, w) : NULL;
}

void worker_add_host(const struct node *n, uint64_t node, struct core_worker *worker)
{
	const struct session *s =
		worker->host[0] == '\0' ? state_session_of_node(n->state, node) : NULL;

	if (s != NULL) {
		worker->host[sizeof worker->host - 1] = '\0';
		memcpy(worker->host, s->host, MIN(strlen(s->host) + 1, sizeof worker->host - 1));
	}
}

/* The host is taken now: it goes with the session, and the reason of that failure needs it. */
void delivery_set_worker(const struct node *n, struct delivery *d, const Wire__QueueWorker *w)
{
	if (w != NULL) {
		worker_unpack(w, &d->worker);
		worker_add_host(n, d->key.node, &d->worker);
	}
}

void worker_blame(const struct core_worker *worker, const char *what, struct wire_buf *out)
{
	wire_buf_print(out, "%s%s%s%s%s %s", worker->name[0] != '\0' ? worker->name : "a worker",
		worker->pod[0] != '\0' ? " in " : "", worker->pod,
		worker->host[0] != '\0' ? " on " : "", worker->host, what);
}

size_t text_len_within(struct core_bytes text, size_t most)
{
	const uint8_t *bytes = text.data;
	size_t len = MIN(text.len, most);

	while (len < text.len && len > 0 && (bytes[len] & 0xc0) == 0x80) {
		len--;
	}
	return len;
}

size_t reason_len(struct core_bytes reason)
{
	return text_len_within(reason, CORE_REASON_MAX);
}

void core_pop_set_reason(struct core_pop *pop, struct core_bytes reason)
{
	for (; pop != NULL; pop = pop->joined) {
		pop->reason.len = 0;
		wire_buf_append(&pop->reason, reason.data, reason_len(reason));
	}
}

static bool fits_own_quota(const struct node *n, const struct rights *r, size_t len, unsigned parts)
{
	return !quota_is_own(n, r) ||
	       access_used_by_worker(n->state, r, WIRE_FORMAT_QUOTAS) + len <=
		       r->quota / parts * (parts - 1);
}

bool fits_beside_reserve(const struct node *n, uint64_t bearer, size_t len, unsigned parts)
{
	const uint64_t quota = bearer_quota(n, bearer, quota_of_values(n));
	const uint64_t reserve = MIN(quota, n->o.store_quota) / parts;
	/* No finished job is dropped for the quota of a token. */
	const bool is_of_token = quota == bearer_quota(n, bearer, quota_within(n, n->rights, 0));
	const uint64_t used =
		is_of_token ? state_store_bytes(n->state) : state_pinned_bytes(n->state);

	return (quota == 0 || used + len + reserve <= quota) &&
	       fits_own_quota(n, n->rights, len, parts) &&
	       fits_own_quota(n, bearer_rights(n, bearer), len, parts);
}

/* Outputs stay in memory. They leave half of the quota to messages and values. */
bool output_fits(const struct node *n, uint64_t bearer, size_t len)
{
	return fits_beside_reserve(n, bearer, len, 2);
}

void core_pop_set_output(struct core_pop *pop, struct core_bytes output)
{
	if (output_fits(pop->node, pop->lease.bearer, output.len)) {
		wire_buf_append(&pop->output, output.data, output.len);
	}
}

void core_pop_blame(struct core_pop *pop, const char *what)
{
	struct core_worker worker = pop->worker;
	struct wire_buf text = {0};

	worker_add_host(pop->node, pop->node->o.raft.id, &worker);
	worker_blame(&worker, what, &text);
	core_pop_set_reason(pop, (struct core_bytes){text.data, text.len});
	wire_buf_fini(&text);
}

static void describe(const struct node *n, const struct delivery *d, struct core_queue_worker *to)
{
	const struct queue *q = state_queue_of_serial(n->state, d->of->queue);
	const bool flies = d->state == DELIVERY_FLIES;

	*to = (struct core_queue_worker){.worker = d->worker,
		.node = d->key.node,
		.id = flies && q != NULL ? queue_public_id(q, d->id) : d->id,
		.age_ms = n->now_ms - (flies ? d->since_ms : d->asked_ms)};
	worker_add_host(n, d->key.node, &to->worker);
}

static void describe_leased(
	const struct node *n, const struct leased_message *m, struct core_queue_worker *to)
{
	*to = (struct core_queue_worker){m->worker, m->node, m->public_id, leased_age_ms(n, m)};
}

/* Describe up to `most` deliveries in flight, the oldest first. Returns their number. */
static size_t describe_flights(const struct node *n, const struct delivery *d,
	const struct leased_message *m, struct core_queue_worker *workers, size_t most)
{
	size_t count = 0;

	for (; count < most && (d != NULL || m != NULL); count++) {
		if (m == NULL || (d != NULL && n->now_ms - d->since_ms > leased_age_ms(n, m))) {
			describe(n, d, &workers[count]);
			d = d->next;
		} else {
			describe_leased(n, m, &workers[count]);
			m = m->hh.next;
		}
	}
	return count;
}

static uint64_t newest_ms(
	const struct node *n, const struct delivery *flights, const struct leased_message *leased)
{
	uint64_t age_ms = flights != NULL ? n->now_ms - flights->prev->since_ms : UINT64_MAX;

	if (leased != NULL) {
		age_ms = MIN(age_ms,
			leased_age_ms(n, ELMT_FROM_HH(leased->hh.tbl, leased->hh.tbl->tail)));
	}
	return age_ms != UINT64_MAX ? age_ms : 0;
}

void owner_counts(const struct node *n, uint64_t queue, struct core_queue_worker *workers,
	size_t most, struct core_queue_counts *ret_counts)
{
	static const struct owned_queue idle;
	const struct owned_queue *o = owned_find(n, queue) != NULL ? owned_find(n, queue) : &idle;
	const struct queue *q = state_queue_of_serial(n->state, queue);
	const struct leased_message *leased = q != NULL ? q->leased : NULL;
	size_t count = describe_flights(n, o->flights, leased, workers, most);

	for (const struct delivery *d = o->waits; d != NULL && count < most; d = d->next) {
		describe(n, d, &workers[count++]);
	}
	*ret_counts = (struct core_queue_counts){.in_flight = o->n_flights + HASH_COUNT(leased),
		.consumers = o->n_waits,
		.newest_ms = newest_ms(n, o->flights, leased),
		.expected = counts_expect_worker(n, queue),
		.workers = workers,
		.n_workers = count};
	pauses_list(n, queue, workers, most, ret_counts);
}

/* Returns their number, 0 or 1. */
static size_t workers_of_message(const struct node *n, const Wire__QueueCounts *question,
	struct core_queue_worker *ret_worker)
{
	const struct queue *q = state_queue_of_serial(n->state, question->queue);
	const struct delivery *d =
		q != NULL ? delivery_by_id(n, queue_id_of(q, question->public_id)) : NULL;
	const struct leased_message *m = state_leased(n->state, question->public_id);

	if (m != NULL && m->queue == q) {
		describe_leased(n, m, ret_worker);
		return 1;
	}
	if (d == NULL || d->state != DELIVERY_FLIES || d->of->queue != question->queue) {
		return 0;
	}
	describe(n, d, ret_worker);
	return 1;
}

void workers_answer(struct node *n, uint64_t to, const Wire__QueueCounts *question)
{
	struct core_queue_worker workers[CORE_QUEUE_WORKERS_MAX];
	Wire__QueueWorker rows[CORE_QUEUE_WORKERS_MAX];
	Wire__QueueWorker *refs[CORE_QUEUE_WORKERS_MAX];
	Wire__QueueCounts w = WIRE__QUEUE_COUNTS__INIT;
	const bool owns = queue_owner(n, question->queue) == n->o.raft.id;
	struct core_queue_counts counts;

	if (question->all_workers && !(owns && sync_knows(n, question->queue))) {
		return; /* the list would lack workers: the sender asks again */
	}
	owner_counts(n, question->queue, workers,
		question->all_workers ? CORE_QUEUE_WORKERS_MAX : 1, &counts);
	if (question->public_id != 0) {
		counts.n_workers = workers_of_message(n, question, workers);
	}
	for (size_t i = 0; i < counts.n_workers; i++) {
		(void)worker_pack(&workers[i].worker, &rows[i]);
		rows[i].node = workers[i].node;
		rows[i].id = workers[i].id;
		rows[i].age_ms = workers[i].age_ms;
		rows[i].pause_ms = workers[i].pause_ms;
		refs[i] = &rows[i];
	}
	w.queue = question->queue;
	w.number = question->number;
	w.answer = true;
	w.in_flight = counts.in_flight;
	w.consumers = counts.consumers;
	w.pausing = counts.pausing;
	w.newest_ms = counts.newest_ms;
	w.expected = counts.expected;
	w.workers = refs;
	w.n_workers = counts.n_workers;
	node_send_frame(n, to, WIRE_FRAME(QUEUE_COUNTS, queue_counts, &w));
}

struct core_queue_worker *workers_read(
	const Wire__QueueCounts *w, struct core_queue_counts *ret_counts)
{
	const size_t count = MIN(w->n_workers, CORE_QUEUE_WORKERS_MAX);
	struct core_queue_worker *workers = xcalloc(count, sizeof *workers);

	for (size_t i = 0; i < count; i++) {
		worker_unpack(w->workers[i], &workers[i].worker);
		workers[i].node = w->workers[i]->node;
		workers[i].id = w->workers[i]->id;
		workers[i].age_ms = w->workers[i]->age_ms;
		workers[i].pause_ms = w->workers[i]->pause_ms;
	}
	*ret_counts = (struct core_queue_counts){.in_flight = w->in_flight,
		.consumers = w->consumers,
		.pausing = w->pausing,
		.newest_ms = w->newest_ms,
		.expected = w->expected,
		.workers = workers,
		.n_workers = count};
	return workers;
}

bool queue_known_counts(const struct node *n, uint64_t queue, struct core_queue_counts *ret_counts,
	struct core_queue_worker *ret_slowest)
{
	const struct told_counts *told = counts_told(n, queue);

	if (queue_owner(n, queue) == n->o.raft.id && node_lives(n)) {
		owner_counts(n, queue, ret_slowest, 1, ret_counts);
		return true;
	}
	if (told != NULL) {
		*ret_counts = told->counts;
		*ret_slowest = told->oldest;
	}
	return told != NULL;
}

uint64_t queue_counts_age_ms(const struct node *n, uint64_t queue)
{
	const struct told_counts *told = counts_told(n, queue);

	if (told == NULL || (queue_owner(n, queue) == n->o.raft.id && node_lives(n))) {
		return 0;
	}
	return n->now_ms - told->at_ms;
}

static void submit_note(struct node *n, Wire__QueueAck *w)
{
	if (node_lives(n) && !n->stopping && !n->draining) {
		(void)submit_command(n, WIRE_COMMAND(QUEUE_ACK, queue_ack, w), NULL);
	}
}

void queue_note_running(struct node *n, uint64_t queue, uint64_t age_ms)
{
	Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;

	w.queue = queue;
	w.running_ms = age_ms;
	submit_note(n, &w);
}

void core_queue_note_return(
	struct core *c, uint64_t queue, uint64_t public_id, struct core_bytes reason)
{
	Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;

	if (reason.len > 0) {
		w.queue = queue;
		w.returned_job = public_id;
		w.return_reason = wire_name(reason.data, reason_len(reason));
		submit_note(node_of_core(c), &w);
	}
}
