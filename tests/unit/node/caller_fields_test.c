/*
 * caller_fields_test.c - each field of a caller's request reaches the other node, and each field of
 * the answer comes back.
 *
 * The product copies these frames in one direction only, so the test does the opposite copy. A new
 * field fails here until that copy says where the product keeps it.
 */
#include "core/clients/clients.h"
#include "core/node/internal.h"
#include "core/queues/internal.h"
#include "core/store/store.h"
#include "tests/unit/node/fields_fixture.h"

#define CLIENT 4
#define AGE_MAX_MS 100 /* less than the nodes have run */
#define FIRST_POP 100  /* the owner remembers the pop of setup_nodes() */

/* --- frames that a node sends --------------------------------------------------------------- */

static Wire__Frame__BodyCase awaited;
static struct wire_frame *last_caught; /* owned */

/* env->server_send */
static void catch_bytes(void *ctx, const void *frame, size_t len)
{
	struct wire_buf bytes = {0};
	struct wire_frame *f;

	wire_buf_append(&bytes, frame, len);
	f = decoded(&bytes);
	if (wire_frame_body(f)->body_case == awaited) {
		wire_frame_free(last_caught);
		last_caught = f;
	} else {
		wire_frame_free(f);
	}
}

/* node->route */
static bool catch_frame(struct node *n, uint64_t to, const Wire__Frame *frame)
{
	struct wire_buf bytes = {0};

	wire_encode_frame(frame, &bytes);
	catch_bytes(NULL, bytes.data, bytes.len);
	wire_buf_fini(&bytes);
	return true;
}

/* From now on, the frames of the node reach only the test. */
static struct node *tap(struct world *w, uint64_t id, Wire__Frame__BodyCase kind)
{
	awaited = kind;
	wire_frame_free(TAKE(last_caught));
	w->boxes[id].env.server_send = catch_bytes;
	node_at(w, id)->route = catch_frame;
	return node_at(w, id);
}

static const Wire__Frame *caught(void)
{
	assert_non_null(last_caught);
	return wire_frame_body(last_caught);
}

static void with_client(struct world *w)
{
	start_client(w, CLIENT, 1);
	pass(w, 1000);
}

static ProtobufCBinaryData wire_of(struct core_bytes bytes)
{
	return wire_name(bytes.data, bytes.len);
}

/* --- workers -------------------------------------------------------------------------------- */

static struct one ignored;

static void send_want(struct world *w, Wire__QueueWant *sent)
{
	struct node *n = tap(w, consumer(w, 0), WIRE__FRAME__BODY_QUEUE_WANT);
	struct core_pop *p =
		core_queue_pop(core_of_node(n), serial(w, 1), !sent->no_wait, on_popped, &ignored);

	sent->epoch = state_epoch(n->state);
	sent->index = state_index(n->state);
	sent->queue = serial(w, 1);
	worker_unpack(sent->worker, &p->worker);
	if (sent->ahead) {
		sent->worker = NULL;
	}
	p->asked_ms -= sent->waited_ms;
	p->reader = sent->reader;
	p->ahead = sent->ahead;
	p->for_lease = sent->for_lease;
	sent->only_new &= sent->no_wait;
	p->only_new = sent->only_new;
	pops_turn(n);
	sent->pop = p->number;
	assert_arrived(sent, caught()->queue_want);
	p->reader = 0; /* the node has no such reader */
	p->ahead = false;
}

static void pass_want(struct world *w, void *message)
{
	Wire__QueueWant *sent = message;
	Wire__QueueWant got = WIRE__QUEUE_WANT__INIT;
	struct node *n = node_at(w, owner(w));
	Wire__QueueWorker worker;
	struct delivery *d;

	send_want(w, sent);
	owner_want(n, consumer(w, 0), sent);
	d = delivery_by_key(n, consumer(w, 0), sent->pop);
	got.epoch = state_epoch(n->state);
	got.queue = d->of->queue;
	got.index = d->of->index;
	got.pop = d->key.pop;
	got.no_wait = d->no_wait;
	got.only_new = d->only_new;
	got.for_lease = d->awaits_log;
	got.waited_ms = n->now_ms - d->asked_ms;
	got.reader = d->reader;
	got.ahead = d->ahead;
	got.worker = worker_to_wire(&d->worker, &worker);
	assert_arrived(sent, &got);
	delivery_forget(n, d);
}

static const struct field_rule pop_rules[] = {
	{".waited_ms QueueGive.age_ms", 0, AGE_MAX_MS},
	{"StoredBytes.len", 1, CORE_MESSAGE_MAX},
	{".pop .worker .name .host .attempt"},
	/* Only listings of workers have these. */
	{"QueueWorker.node QueueWorker.id QueueWorker.age_ms QueueWorker.pause_ms",
		.is_left_out = true},
	{".more", .is_left_out = true},   /* stands for further frames */
	{".unseen", .is_left_out = true}, /* is not kept: queue_rate_test.c has its effect */
	{NULL},
};

static void a_request_for_a_job_arrives_whole(void **state)
{
	for_random_messages(*state, &wire__queue_want__descriptor, pop_rules, pass_want);
}

static void pass_give(struct world *w, void *message)
{
	Wire__QueueGive *sent = message;
	Wire__QueueGive got = WIRE__QUEUE_GIVE__INIT;
	struct node *n = tap(w, CLIENT, WIRE__FRAME__BODY_QUEUE_WANT);
	struct core_pop *p =
		core_queue_pop(core_of_node(n), serial(w, 1), true, on_popped, &ignored);
	Wire__StoredBytes stored;
	struct core_withheld withheld = {0};

	sent->epoch = got.epoch = state_epoch(n->state);
	sent->queue = got.queue = p->queue;
	sent->withheld &= sent->id == 0;
	sent->awaits_log &= sent->id != 0;
	sent->only_retry &= sent->withheld;
	if (!sent->withheld || sent->only_retry) {
		sent->due_in_ms = 0;
	}
	if (sent->id == 0) {
		sent->public_id = sent->age_ms = sent->attempt = 0;
		sent->stored = NULL;
	}
	if (sent->id == 0 || sent->stored != NULL) {
		sent->data.len = 0;
	}
	pops_turn(n);
	sent->pop = got.pop = p->number;
	p->withheld = &withheld;
	pops_given(n, owner(w), sent);
	p->withheld = NULL;
	got.withheld = withheld.for_rate || withheld.for_machine;
	got.only_retry = withheld.for_machine;
	got.due_in_ms = withheld.due_in_ms;
	got.id = p->id;
	got.public_id = p->public_id;
	got.attempt = p->attempt;
	got.awaits_log = p->awaits_log;
	got.age_ms = p->id != 0 ? n->now_ms - p->given_ms : 0;
	if (sent->stored != NULL) {
		stored_to_wire(&p->message.stored, p->message.len, &stored);
		got.stored = &stored;
	} else {
		got.data = wire_name(p->bytes, p->message.len);
	}
	assert_arrived(sent, &got);
}

static void a_job_for_a_client_arrives_whole(void **state)
{
	set_attr(*state, &(struct core_queue_attr){.rate = 3600}, CORE_QUEUE_SET_RATE);
	with_client(*state);
	pop(*state, CLIENT, &ignored); /* a client announces a queue before its first request */
	a_while(*state);
	for_random_messages(*state, &wire__queue_give__descriptor, pop_rules, pass_give);
}

/* The owner learns of the pop as a new owner does. */
static struct delivery *list_to_owner(struct world *w, uint64_t from, Wire__QueueHeldPop *pop)
{
	const Wire__QueueHeld list = WIRE__QUEUE_HELD__INIT;
	struct node *n = node_at(w, owner(w));

	pop->queue = serial(w, 1);
	owned_get(n, pop->queue)->ready = pop->id == 0;
	owner_listed(n, from, pop, &list);
	owned_get(n, pop->queue)->ready = true;
	return delivery_by_key(n, from, pop->pop);
}

static void pass_held(struct world *w, void *message)
{
	Wire__QueueHeldPop *sent = message;
	Wire__QueueHeldPop got = WIRE__QUEUE_HELD_POP__INIT;
	struct node *n = node_at(w, owner(w));
	Wire__QueueWorker worker;
	struct delivery *d;

	if (sent->id == 0) {
		sent->attempt = 0;
		sent->done = false;
	}
	d = list_to_owner(w, consumer(w, 0), sent);
	got.queue = d->of->queue;
	got.pop = d->key.pop;
	got.id = d->id;
	got.attempt = d->attempt;
	got.waited_ms = n->now_ms - (d->id != 0 ? d->since_ms : d->asked_ms);
	got.reader = d->reader;
	got.ahead = d->ahead;
	got.done = d->done;
	got.awaits_log = d->awaits_log;
	got.worker = worker_to_wire(&d->worker, &worker);
	assert_arrived(sent, &got);
	delivery_forget(n, d);
}

static void a_listed_pop_arrives_whole(void **state)
{
	for_random_messages(*state, &wire__queue_held_pop__descriptor, pop_rules, pass_held);
}

/* Gives the owner the workers of `counts`. The last one may wait or pause, and the others have a
 * job. */
static void employ(struct world *w, Wire__QueueCounts *counts)
{
	counts->consumers = counts->n_workers > 0 && counts->consumers != 0;
	counts->pausing = counts->n_workers > counts->consumers && counts->pausing != 0 &&
			  counts->consumers == 0;
	counts->in_flight = counts->n_workers - counts->consumers - counts->pausing;
	counts->newest_ms = 0;
	if (counts->pausing) {
		Wire__QueueWorker *last = counts->workers[counts->in_flight];

		last->id = last->age_ms = 0;
		last->pause_ms = last->pause_ms % AGE_MAX_MS + 1;
		pauses_note(node_at(w, owner(w)), last->node, serial(w, 1), last);
	}
	for (size_t i = 0; i < counts->n_workers - counts->pausing; i++) {
		Wire__QueueHeldPop pop = WIRE__QUEUE_HELD_POP__INIT;

		pop.worker = counts->workers[i];
		pop.worker->pause_ms = 0;
		if (i < counts->in_flight) {
			counts->newest_ms = pop.worker->age_ms;
		} else {
			pop.worker->id = 0;
		}
		pop.pop = FIRST_POP + i;
		pop.id = pop.worker->id;
		pop.attempt = 1;
		pop.waited_ms = pop.worker->age_ms;
		assert_non_null(list_to_owner(w, pop.worker->node, &pop));
	}
}

static void assert_counts_read(const Wire__QueueCounts *sent)
{
	struct core_queue_counts counts;
	CLEANUP(freep) struct core_queue_worker *workers = workers_read(sent, &counts);

	assert_int_equal(counts.in_flight, sent->in_flight);
	assert_int_equal(counts.consumers, sent->consumers);
	assert_int_equal(counts.pausing, sent->pausing);
	assert_int_equal(counts.newest_ms, sent->newest_ms);
	assert_int_equal(counts.expected, sent->expected);
	assert_int_equal(counts.n_workers, sent->n_workers);
	for (size_t i = 0; i < counts.n_workers; i++) {
		Wire__QueueWorker got;

		(void)worker_pack(&workers[i].worker, &got);
		got.node = workers[i].node;
		got.id = workers[i].id;
		got.age_ms = workers[i].age_ms;
		got.pause_ms = workers[i].pause_ms;
		assert_arrived(sent->workers[i], &got);
	}
}

static void pass_counts(struct world *w, void *message)
{
	Wire__QueueCounts *sent = message;
	Wire__QueueCounts question = WIRE__QUEUE_COUNTS__INIT;
	struct node *n = tap(w, owner(w), WIRE__FRAME__BODY_QUEUE_COUNTS);

	employ(w, sent);
	question.queue = sent->queue = serial(w, 1);
	question.expected = true;
	counts_frame(n, consumer(w, 0), &question);
	question.expected = false;
	question.number = sent->number;
	question.all_workers = true;
	counts_frame(n, consumer(w, 0), &question);
	assert_arrived(sent, caught()->queue_counts);
	assert_counts_read(sent);
	pauses_forget(n, UINT64_MAX);
	for (size_t i = 0; i < sent->n_workers - sent->pausing; i++) {
		delivery_forget(n, delivery_by_key(n, sent->workers[i]->node, FIRST_POP + i));
	}
}

static void a_list_of_workers_arrives_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".age_ms", 0, AGE_MAX_MS},
		{".node", 1, 3},
		{".number .answer .expected .id .host"},
		/* Only questions have these. */
		{".all_workers .public_id QueueCounts.machine", .is_left_out = true},
		{NULL},
	};

	for_random_messages(*state, &wire__queue_counts__descriptor, rules, pass_counts);
}

/* --- listings of a client ------------------------------------------------------------------- */

static uint64_t job_ids[5];

static uint64_t a_job(void)
{
	return job_ids[random_below(ARRAY_SIZE(job_ids))];
}

static void on_page(void *expected, Wire__Looked *answer)
{
	assert_arrived(expected, answer);
}

/* The server must answer what it would answer a caller of its own. */
static void pass_look(struct world *w, void *message)
{
	Wire__Look *sent = message;
	struct node *n = tap(w, CLIENT, WIRE__FRAME__BODY_LOOK);
	const struct core_listing listing = {.queue = serial(w, 1),
		.start = (enum core_listing_start)sent->start,
		.from = sent->from,
		.until = sent->until,
		.count = sent->count,
		.bytes = sent->bytes,
		.no_data = sent->no_data,
		.moved = sent->moved};
	struct core_look *look = core_queue_look(core_of_node(n), &listing, on_popped, &ignored);
	struct page expected;

	sent->queue = listing.queue;
	sent->request = n->queues->last_look;
	assert_arrived(sent, caught()->look);
	core_look_end(core_of_node(n), look);

	page_init(&expected, node_at(w, 1), &listing);
	expected.wire.request = sent->request;
	queues_answer_look(node_at(w, 1), sent, on_page, &expected.wire);
	page_fini(&expected);
}

static void a_request_for_a_listing_arrives_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".start", 0, CORE_LIST_LAST_DONE},
		{".from .until", .number = a_job},
		{".count", 1, ARRAY_SIZE(job_ids)},
		{".bytes", 1, 20},
		{".moved", .one_in = 4},
		{NULL},
	};
	struct world *w = *state;

	for (size_t i = 0; i < ARRAY_SIZE(job_ids); i++) {
		push(w, 1, "job");
		job_ids[i] =
			queue_last_id(state_queue_of_serial(node_at(w, 1)->state, serial(w, 1)));
	}
	with_client(w);
	for_random_messages(w, &wire__look__descriptor, rules, pass_look);
}

static void assert_message(const Wire__LookedMessage *sent, const struct core_message *m)
{
	Wire__LookedMessage got = WIRE__LOOKED_MESSAGE__INIT;

	got.id = m->id;
	got.public_id = m->public_id;
	got.deliveries = m->deliveries;
	got.due_unix_ms = m->due_unix_ms;
	got.failed_unix_ms = m->failed_unix_ms;
	got.dead = m->dead;
	got.key = wire_of(m->key);
	got.reason = wire_of(m->reason);
	got.output = wire_of(m->output);
	got.data = wire_name(m->data, m->len);
	assert_arrived(sent, &got);
}

static void assert_ended(const Wire__EndedJob *sent, const struct core_ended_job *job)
{
	Wire__EndedJob got = WIRE__ENDED_JOB__INIT;

	got.id = job->public_id;
	got.fate = job->fate;
	got.result = job->result.state;
	got.text = wire_of(job->fate == CORE_FATE_DEAD ? job->reason : job->result.bytes);
	got.message = wire_of(job->excerpt);
	got.message_cut = job->excerpt_cut;
	got.host = wire_of(job->host);
	got.node = job->node;
	got.duration_ms = job->duration_ms;
	got.done_ms = job->done_unix_ms;
	assert_arrived(sent, &got);
}

static void pass_page(struct world *w, void *message)
{
	Wire__Looked *sent = message;
	Wire__Looked got = WIRE__LOOKED__INIT;
	struct node *n = tap(w, CLIENT, WIRE__FRAME__BODY_LOOK);
	const struct core_listing listing = {.queue = serial(w, 1), .count = 10};
	struct core_look *look = core_queue_look(core_of_node(n), &listing, on_popped, &ignored);
	const struct core_page *page;

	sent->request = got.request = caught()->look->request;
	if (sent->n_messages == 0) {
		sent->at = 0; /* a place in the first message */
	}
	queues_looked(n, sent);
	page = core_look_page(look);
	got.at = page->at;
	got.next_id = page->next_id;
	got.more = page->more;
	got.tells_fates = page->tells_fates;
	got.removed = page->removed;
	got.unknown = page->unknown;
	got.n_messages = page->n;
	got.n_ended = page->n_ended;
	got.messages = sent->messages; /* the entries of both lists are compared below */
	got.ended = sent->ended;
	assert_arrived(sent, &got);
	for (size_t i = 0; i < page->n; i++) {
		assert_message(sent->messages[i], &page->messages[i]);
	}
	for (size_t i = 0; i < page->n_ended; i++) {
		assert_ended(sent->ended[i], &page->ended[i]);
	}
	core_look_end(core_of_node(n), look);
}

static void a_page_of_a_listing_arrives_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".fate", 0, CORE_FATE_UNKNOWN},
		{".result", 0, CORE_RESULT_NOT_KEPT},
		{".again", .is_left_out = true},  /* is no page */
		{".stored", .is_left_out = true}, /* the caller gets the fetched bytes instead */
		{NULL},
	};

	with_client(*state);
	for_random_messages(*state, &wire__looked__descriptor, rules, pass_page);
}

/* --- changes of the members ----------------------------------------------------------------- */

static void on_changed(void *arg, int error, uint64_t id, const char *text)
{
	const Wire__MemberChanged **answer = arg;
	Wire__MemberChanged got = WIRE__MEMBER_CHANGED__INIT;

	got.request = (*answer)->request;
	got.error = error;
	got.id = id;
	got.text = (char *)(uintptr_t)text;
	assert_arrived(*answer, &got);
	*answer = NULL;
}

static void pass_change(struct world *w, void *message)
{
	Wire__MemberChange *sent = message;
	Wire__MemberChanged *answer = random_message(&wire__member_changed__descriptor);
	struct node *n = tap(w, leader_of(w) % 3 + 1, WIRE__FRAME__BODY_MEMBER_CHANGE);

	if (sent->op != WIRE__MEMBER_CHANGE__OP__ADD_LEARNER) {
		sent->id = MAX(sent->id, 1);
	}
	const struct core_author author = author_from_wire(sent->author);
	CORE_ACT_AS(node_core(n), &author);

	sent->author->node = n->o.raft.id; /* the node names itself */
	n->o.host = author.host;
	node_change_member(
		n, (enum raft_change)sent->op, sent->id, sent->addr, on_changed, &answer);
	n->o.host = "";
	members_tick(n);
	answer->request = sent->request = n->own->member_serial;
	assert_arrived(sent, caught()->member_change);
	members_answer_frame(n, leader_of(w), answer);
	assert_null(answer);
}

static void a_change_of_the_members_and_its_answer_arrive_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".addr", .text = "node:7000"},
		{".author"},
		{".leader", .is_left_out = true}, /* the node learns that from Raft */
		{NULL},
	};

	for_random_messages(*state, &wire__member_change__descriptor, rules, pass_change);
}

/* --- refusals ------------------------------------------------------------------------------- */

static void pass_denial(struct world *w, void *message)
{
	Wire__Denied *sent = message;
	struct node *n = tap(w, CLIENT, WIRE__FRAME__BODY_DENIED);
	struct access lacks;

	sent->shared &= sent->verb == VERB_LOCK;
	n->now_ms += 60000; /* frequent refusals are not all reported */
	denied_report(n, sent->node, denied_access(sent, &lacks));
	assert_arrived(sent, caught()->denied);
}

static void a_refusal_arrives_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".verb", 0, VERB_WRITE}, {".folder", 0, FOLDERS_ - 1}, {NULL}};

	with_client(*state);
	for_random_messages(*state, &wire__denied__descriptor, rules, pass_denial);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		with_nodes(a_request_for_a_job_arrives_whole),
		with_nodes(a_job_for_a_client_arrives_whole),
		with_nodes(a_listed_pop_arrives_whole),
		with_nodes(a_list_of_workers_arrives_whole),
		with_nodes(a_request_for_a_listing_arrives_whole),
		with_nodes(a_page_of_a_listing_arrives_whole),
		with_nodes(a_change_of_the_members_and_its_answer_arrive_whole),
		with_nodes(a_refusal_arrives_whole),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
