/*
 * passed_fields_test.c - each field reaches another node, or the next process of this one.
 *
 * A random message goes into the product's own structs, and must come out of them as it was.
 * caller_fields_test.c has more frames, and tests/message_types.py lists those that no test draws.
 */
#include "core/base/cluster_clock.h"
#include "core/cache/internal.h"
#include "core/cache/makers.h"
#include "core/locks/internal.h"
#include "core/node/internal.h"
#include "core/queues/internal.h"
#include "tests/unit/node/fields_fixture.h"

/* --- to other nodes ------------------------------------------------------------------------- */

static void pass_raft(struct world *w, void *message)
{
	Wire__Raft *sent = message;
	struct wire_buf first = {0}, second = {0};
	struct wire_frame *f;

	if (sent->kind != RAFT_APPEND_REQ) {
		sent->n_entries = 0;
	}
	for (size_t i = 0; i < sent->config->n_servers; i++) {
		Wire__RaftServer *s = sent->config->servers[i];

		s->id = i + 1;
		s->voter |= i == 0;
		s->demoted &= !s->voter;
	}
	if (sent->kind != RAFT_SNAPSHOT_REQ) {
		sent->data.len = 0;
		sent->config = NULL;
	}
	wire_encode_frame(WIRE_FRAME(RAFT, raft, sent), &first);
	f = decoded(&first);
	wire_encode_raft(wire_frame_raft(f), &second);
	wire_frame_free(f);
	f = decoded(&second);
	assert_arrived(sent, wire_frame_body(f)->raft);
	wire_frame_free(f);
}

static void a_message_of_raft_arrives_whole(void **state)
{
	static const struct field_rule rules[] = {
		{"Raft.kind", RAFT_PREVOTE_REQ, RAFT_TIMEOUT_NOW},
		{"Entry.kind", 0, RAFT_CONFIG},
		{".addr", 20, 40},
		{"Entry.index Entry.term .config .servers"},
		{"RaftConfig.author", .is_left_out = true}, /* only in the bytes of an entry */
		{NULL},
	};

	for_random_messages(*state, &wire__raft__descriptor, rules, pass_raft);
}

static struct wire_buf last_frame;

/* node->route */
static bool catch_frame(struct node *n, uint64_t to, const Wire__Frame *frame)
{
	last_frame.len = 0;
	wire_encode_frame(frame, &last_frame);
	return true;
}

struct front_end {
	struct core_receipt receipt;       /* the last one that it has got */
	struct core_receipt_result result; /* its answer */
};

static void on_receipt(void *ctx, const struct core_receipt *r, struct core_receipt_result *result)
{
	struct front_end *front = ctx;

	front->receipt = *r;
	*result = front->result;
}

/* Returns the frame that node 1 sends with the receipt itself, once node 2 has the delivery. */
static struct wire_frame *forwarded(struct node *n)
{
	Wire__QueueReceiptResult located = WIRE__QUEUE_RECEIPT_RESULT__INIT;
	struct wire_frame *f;

	forwards_turn(n);
	f = decoded(&last_frame);
	if (wire_frame_body(f)->queue_receipt->verb != CORE_RECEIPT_LOCATE) {
		return f;
	}
	located.number = wire_frame_body(f)->queue_receipt->number;
	located.found = wire_name("\1", 1);
	wire_frame_free(f);
	forwards_result(n, 2, &located);
	forwards_turn(n);
	return decoded(&last_frame);
}

/* Node 1 stands between a caller at node 3 and the delivery at node 2. */
static void pass_receipt(
	struct world *w, Wire__QueueReceipt *sent, Wire__QueueReceiptResult *answer)
{
	struct node *n = node_at(w, 1);
	__typeof__(n->route) route = n->route;
	struct front_end front = {0};
	struct core_forward *forward;
	struct wire_frame *f;

	n->route = catch_frame;
	core_receipts_listen(core_at(w, 1), on_receipt, &front);
	forwards_receipt(n, 3, sent);
	forward = core_receipt_forward(core_at(w, 1), 2, &front.receipt, &front.result, NULL, NULL);
	f = forwarded(n);
	answer->number = sent->number = wire_frame_body(f)->queue_receipt->number;
	assert_arrived(sent, wire_frame_body(f)->queue_receipt);
	wire_frame_free(f);

	forwards_result(n, 2, answer);
	core_forward_forget(core_at(w, 1), forward);
	forwards_receipt(n, 3, sent);
	f = decoded(&last_frame);
	assert_arrived(answer, wire_frame_body(f)->queue_receipt_result);
	wire_frame_free(f);
	core_receipts_listen(core_at(w, 1), NULL, NULL);
	n->route = route;
}

static void a_receipt_and_its_result_arrive_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".verb", 0, CORE_RECEIPT_RETURN},
		{".result", 0, CORE_RESULT_CUT},
		{".found", 1, 1},
		{".queue .ids .name QueueReceiptResult.ttl_ms"},
		{".again", .is_left_out = true}, /* is no result */
		{".node .id .age_ms .pause_ms",
			.is_left_out = true}, /* only in listings of workers */
		{NULL},
	};

	random_messages_begin(rules);
	for (unsigned i = 0; i < ROUNDS; i++) {
		Wire__QueueReceipt *sent = random_message(&wire__queue_receipt__descriptor);

		pass_receipt(*state, sent, random_message(&wire__queue_receipt_result__descriptor));
	}
	assert_string_equal(fields_never_set(&wire__queue_receipt__descriptor), "");
	assert_string_equal(fields_never_set(&wire__queue_receipt_result__descriptor), "");
	random_messages_end();
}

static void pass_value(struct world *w, void *sent)
{
	struct cache_value value = {0};
	struct cache_value_wire got;

	cache_value_set(&value, sent);
	assert_arrived(sent, cache_value_to_wire(&value, &got));
	core_data_unref(value.data);
}

static void a_cached_value_arrives_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".mode", 0, CORE_MODE_MAX}, {".file .revision .attr .author"}, {NULL}};

	for_random_messages(*state, &wire__cache_value__descriptor, rules, pass_value);
}

/* --- to the next process -------------------------------------------------------------------- */

static void assert_saved(struct world *w, uint32_t kind, uint64_t id, const ProtobufCMessage *sent)
{
	struct predecessor p = {0};
	ProtobufCMessage *got = NULL;

	journal_model_read(&w->boxes[1].journal, &p);
	for (const struct journal_record *r = p.records; r < p.records + p.n_records; r++) {
		if (r->kind == kind && r->id == id) {
			got = protobuf_c_message_unpack(sent->descriptor, NULL, r->len, r->bytes);
		}
	}
	assert_arrived(sent, got);
	protobuf_c_message_free_unpacked(got, NULL);
}

static void pass_pop(struct world *w, void *message)
{
	static uint64_t number = 1000;
	Wire__SavedPop *sent = message;

	sent->queue = serial(w, 1);
	sent->id = first_message(w, 1, sent->queue).id;
	sent->pop = ++number;
	sent->failed &= !sent->done;
	sent->stored &= !sent->done && !sent->failed;
	sent->write_lost &= !sent->done;
	if (!sent->stored) {
		sent->data.len = 0;
	}
	if (sent->failed) {
		sent->finished = NULL;
	} else {
		sent->delay_ms = sent->reason.len = sent->output.len = 0;
	}
	queues_inherit_pops(node_at(w, 1), &sent, 1);
	assert_saved(w, JOURNAL_POP, sent->pop, &sent->base);
}

static void a_job_in_flight_is_inherited_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".given_ms", 1, 1000}, {".data", 3, 3}, {".ttl_ms .attempt .reason"}, {NULL}};

	push(*state, 1, "job");
	for_random_messages(*state, &wire__saved_pop__descriptor, rules, pass_pop);
}

static void pass_maker(struct world *w, void *message)
{
	const Wire__SavedMaker *sent = message;
	struct node *n = node_at(w, 1);

	makers_inherit(n, sent);
	maker_save(TABLE_FIND(n->caches->makers, sent->attr->maker_owner));
	assert_saved(w, JOURNAL_MAKER, sent->attr->maker_owner, &sent->base);
}

static void an_ephemeral_value_is_inherited_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".mode", 0, CORE_MODE_MAX}, {".file .name .attr .maker_owner"}, {NULL}};

	for_random_messages(*state, &wire__saved_maker__descriptor, rules, pass_maker);
}

static void pass_loss(struct world *w, void *message)
{
	const Wire__SavedLoss *sent = message;

	caches_inherit_loss(node_at(w, 1), sent);
	assert_saved(w, JOURNAL_LOSS, sent->file, &sent->base);
}

static void a_lost_write_is_inherited_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".file .revision"},
		{".unwritten", .is_left_out = true}, /* only the first successor logs the loss */
		{NULL},
	};

	for_random_messages(*state, &wire__saved_loss__descriptor, rules, pass_loss);
}

static void pass_clock(struct world *w, void *message)
{
	Wire__SavedClock *sent = message;
	struct node *n = node_at(w, 1);

	cluster_clock_inherit(n, sent);
	assert_int_equal(n->clock.set_ms, sent->set_ms);
	cluster_clock_set(n, n->clock.reading, n->clock.stepped_ms);
	sent->set_ms = n->now_ms;
	assert_saved(w, JOURNAL_CLOCK, 0, &sent->base);
}

static void the_clock_is_inherited_whole(void **state)
{
	static const struct field_rule rules[] = {{".set_ms", 1, 1000},
		{".offset_ms .stepped_ms .error_ms", 0, UINT64_C(1) << 48}, {NULL}};

	for_random_messages(*state, &wire__saved_clock__descriptor, rules, pass_clock);
}

static void on_name_taken(void *ret_token, enum status st, uint64_t token)
{
	assert_int_equal(st, ST_OK);
	*(uint64_t *)ret_token = token;
}

static void on_name_lost(void *ctx, struct core_name name, const struct core_task *task)
{
	const Wire__SavedName **awaited = ctx;
	Wire__SavedName got = WIRE__SAVED_NAME__INIT;
	Wire__Task holder;

	core_task_to_wire(task, &holder);
	got.session = (*awaited)->session;
	got.name = wire_name(name.bytes, name.len);
	got.task = &holder;
	assert_arrived(*awaited, &got);
	*awaited = NULL;
}

static void pass_name(struct world *w, void *message)
{
	Wire__SavedName *sent = message;
	const Wire__SavedName *awaited = sent;
	struct node *n = node_at(w, 1);
	const struct core_listener listener = n->listener;
	struct core_name_request request = {.name = {sent->name.data, sent->name.len}};
	uint64_t token = 0;

	core_task_from_wire(&request.task, sent->task);
	(void)core_name_take(core_at(w, 1), &request, on_name_taken, &token);
	flush(w, 1);
	settle(w);
	sent->session = n->lease.session;
	assert_saved(w, JOURNAL_NAME, token, &sent->base);

	n->listener = (struct core_listener){.ctx = &awaited, .name_lost = on_name_lost};
	names_check_inherited(n, sent->session, token + 1, sent); /* as if the lock was broken */
	n->listener = listener;
	assert_null(awaited);
}

static void a_lock_by_name_is_inherited_whole(void **state)
{
	static const struct field_rule rules[] = {
		{".name", 30, CORE_NAME_MAX},
		{".task"},
		/* The record only serves to signal the holder. */
		{".alone .pod .token_name .message", .is_left_out = true},
		{NULL},
	};

	for_random_messages(*state, &wire__saved_name__descriptor, rules, pass_name);
}

static void unacknowledged_creates_are_inherited_whole(void **state)
{
	static const struct field_rule rules[] = {{".seq"}, {NULL}};
	struct world *w = *state;
	Wire__SessionOpen open = WIRE__SESSION_OPEN__INIT;
	const Wire__SavedCreate *sent[CREATES_MAX];

	random_messages_begin(rules);
	for (size_t i = 0; i < CREATES_MAX; i++) {
		sent[i] = random_message(&wire__saved_create__descriptor);
		creates_begin(node_at(w, 1), sent[i]->seq);
		assert_saved(w, JOURNAL_CREATE, sent[i]->seq, &sent[i]->base);
	}
	flush(w, 1);
	crash(w, 1);
	restart(w, 1);
	takeover_to_wire(node_at(w, 1), &open);
	assert_int_equal(open.n_unacknowledged, CREATES_MAX);
	for (size_t i = 0; i < CREATES_MAX; i++) {
		assert_non_null(memmem(open.unacknowledged, CREATES_MAX * sizeof(uint64_t),
			&sent[i]->seq, sizeof(uint64_t)));
	}
	assert_string_equal(fields_never_set(&wire__saved_create__descriptor), "");
	random_messages_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_message_of_raft_arrives_whole),
		cmocka_unit_test(a_cached_value_arrives_whole),
		with_nodes(a_receipt_and_its_result_arrive_whole),
		with_nodes(a_job_in_flight_is_inherited_whole),
		with_nodes(an_ephemeral_value_is_inherited_whole),
		with_nodes(a_lost_write_is_inherited_whole),
		with_nodes(the_clock_is_inherited_whole),
		with_nodes(a_lock_by_name_is_inherited_whole),
		with_nodes(unacknowledged_creates_are_inherited_whole),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
