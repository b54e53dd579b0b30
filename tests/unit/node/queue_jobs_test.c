/*
 * queue_jobs_test.c - delays, backoff, keys, pause, and messages that are removed or requeued.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/queues/internal.h"

static struct one push_with(struct world *w, const char *text, struct core_push push)
{
	const struct core_bytes message = {text, strlen(text)};
	struct one o = {0};

	push.name = push.name.len != 0 ? push.name : name_of(Q);
	push.messages = &message;
	push.n = 1;
	notice(w, 1);
	(void)core_queue_push(core_at(w, 1), &push, on_done, &o);
	flush(w, 1);
	a_while(w);
	assert_int_equal(o.answers, 1);
	return o;
}

#define KEY(text) .key = {(text), sizeof(text) - 1}
#define push_job(w, text, ...) push_with((w), (text), (struct core_push){__VA_ARGS__})

static struct one move(struct world *w, bool requeue, uint64_t id)
{
	const struct core_move how = {.queue = serial(w, 1),
		.requeue = requeue,
		.ids = &id,
		.n = id != 0,
		.up_to = UINT64_MAX};
	struct one o = {0};

	notice(w, 1);
	(void)core_queue_move(core_at(w, 1), &how, on_done, &o);
	flush(w, 1);
	a_while(w);
	assert_int_equal(o.answers, 1);
	return o;
}

static struct core_queue_info info_of(struct world *w, const char *name)
{
	struct core_queue_info info;

	assert_true(core_queue_find(core_at(w, leader_of(w)), name_of(name), &info));
	return info;
}

static struct core_message first_of(struct world *w, const char *name)
{
	return first_message(w, leader_of(w), info_of(w, name).queue);
}

static void take_and_fail(struct world *w)
{
	struct one o;

	pop(w, 2, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	failed(w, 2, &o, 0);
	a_while(w);
}

static void delayed_messages_come_in_the_order_of_their_times(void **state)
{
	struct world *w = *state;
	struct one a, b, c;

	push_job(w, "late", .delay_ms = 3000);
	push_job(w, "soon", .at_unix_ms = node_at(w, 1)->unix_ms + 1500);
	push_job(w, "now", .at_unix_ms = 1);
	assert_int_equal(info_of(w, Q).delayed, 2);
	pop(w, 2, &a);
	pop(w, 2, &b);
	pop(w, 2, &c);
	pass(w, 1000);
	assert_has(w, 2, &a, "now", 1);
	assert_none(&b);
	pass(w, 500);
	assert_has(w, 2, &b, "soon", 1);
	assert_none(&c);
	pass(w, 1500);
	assert_has(w, 2, &c, "late", 1);
}

/* An owner has several of the queues, and the earliest delay of each begins last. */
static void each_of_many_queues_ends_its_delays_in_time(void **state)
{
	static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
	struct world *w = *state;
	const uint64_t first_ms = node_at(w, 1)->unix_ms + 5000;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		const struct core_name name = name_of(names[i * 3 % ARRAY_SIZE(names)]);

		push_job(w, "late", .name = name, .delay_ms = 3600000);
		push_job(w, "soon", .name = name,
			.at_unix_ms = first_ms + i * 3 % ARRAY_SIZE(names) * 500);
	}
	pass(w, first_ms - 250 - node_at(w, 1)->unix_ms);
	for (size_t due = 0; due <= ARRAY_SIZE(names); due++) {
		for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
			assert_int_equal(info_of(w, names[i]).depth, i < due);
		}
		pass(w, 500);
	}
}

static void a_delayed_message_survives_the_death_of_the_owner(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one o;

	push_job(w, "m", .delay_ms = 4 * TTL_MS);
	crash(w, owner(w));
	pop(w, id, &o);
	pass(w, 4 * TTL_MS - 500);
	assert_none(&o);
	pass(w, 1000);
	assert_has(w, id, &o, "m", 1);
}

static void the_backoff_doubles_up_to_its_limit(void **state)
{
	static const uint64_t least_ms[] = {1000, 2000, 3000, 3000};
	const struct core_queue_attr attr = {.backoff_ms = 1000, .max_backoff_ms = 3000};
	struct world *w = *state;

	set_attr(w, &attr, CORE_QUEUE_SET_BACKOFF | CORE_QUEUE_SET_MAX_BACKOFF);
	push(w, 1, "m");
	for (size_t i = 0; i < ARRAY_SIZE(least_ms); i++) {
		const struct queue *q;

		take_and_fail(w);
		q = state_queue_of_serial(node_at(w, 2)->state, info_of(w, Q).delayed_queue);
		assert_in_range(q->retries->delay_ms, least_ms[i], least_ms[i] * 5 / 4);
		assert_int_equal(info_of(w, Q).retrying, 1);
		pass(w, least_ms[i] - 300);
		assert_int_equal(depth(w, 2), 0);
		pass(w, least_ms[i] / 4 + 500);
		assert_int_equal(depth(w, 2), 1);
	}
}

static void a_key_is_taken_while_its_message_is_delayed_waits_or_is_in_flight(void **state)
{
	struct world *w = *state;
	uint64_t id = push_job(w, "m", KEY("k"), .delay_ms = 1000).result;
	struct one o;

	assert_int_equal(push_job(w, "delayed", KEY("k")).status, ST_EXISTS);
	pass(w, 1200);
	assert_int_equal(push_job(w, "waits", KEY("k"), .delay_ms = 1).status, ST_EXISTS);
	pop(w, 2, &o);
	a_while(w);
	assert_int_equal(push_job(w, "in flight", KEY("k")).result, id);
	assert_int_equal(push_job(w, "other", KEY("K")).status, ST_OK);
	ack(w, 2, &o);
	a_while(w);
	assert_int_equal(push_job(w, "again", KEY("k")).status, ST_OK);
	assert_int_equal(depth(w, 2), 2);
}

static void a_message_has_one_id_wherever_it_is(void **state)
{
	const struct core_queue_attr attr = {.max_deliveries = 1};
	struct world *w = *state;
	uint64_t id = push_job(w, "m", .delay_ms = 60000).result;

	set_attr(w, &attr, CORE_QUEUE_SET_MAX_DELIVERIES);
	assert_int_equal(first_of(w, Q "@delayed").public_id, id);
	assert_int_equal(move(w, true, id).result, 1);
	assert_int_equal(first_of(w, Q).public_id, id);
	assert_int_equal(move(w, true, id).result, 0); /* it is neither dead nor delayed */
	take_and_fail(w);
	assert_int_equal(first_of(w, Q "@dead").public_id, id);
	assert_int_equal(info_of(w, Q).died, 1);
	assert_int_equal(move(w, true, 0).result, 1);
	assert_int_equal(first_of(w, Q).public_id, id);
	assert_int_equal(first_of(w, Q).deliveries, 0);
	assert_int_equal(move(w, false, first_of(w, Q).id).result, 0); /* its place is no id */
	assert_int_equal(move(w, false, id).result, 1);
	assert_int_equal(state_store_bytes(node_at(w, 1)->state), 0);
}

static void a_requeue_ends_the_delay_of_a_retry_in_its_place(void **state)
{
	struct world *w = *state;
	uint64_t id = push_job(w, "m", .delay_ms = 0).result;
	struct one o;

	pop(w, 2, &o);
	a_while(w);
	failed(w, 2, &o, 60000);
	pop(w, 3, &o);
	a_while(w);
	assert_none(&o);
	assert_int_equal(move(w, true, id).result, 1);
	assert_has(w, 3, &o, "m", 2);
	assert_int_equal(move(w, true, id).result, 0);
}

static void a_requeue_respects_keys_and_the_depth(void **state)
{
	const struct core_queue_attr attr = {.max_deliveries = 1, .max_depth = 1};
	struct world *w = *state;

	set_attr(w, &attr, CORE_QUEUE_SET_MAX_DELIVERIES | CORE_QUEUE_SET_MAX_DEPTH);
	push_job(w, "a", KEY("k"));
	take_and_fail(w);
	push(w, 1, "b");
	take_and_fail(w);
	assert_int_equal(push_job(w, "c", KEY("k"), .delay_ms = 60000).status, ST_OK);
	assert_int_equal(push_job(w, "d", .delay_ms = 0).status, ST_FULL);
	assert_int_equal(move(w, true, 0).result, 1 + CORE_MOVE_KEPT); /* "a", for "c" */
	assert_int_equal(move(w, true, 0).status, ST_FULL);
	assert_int_equal(info_of(w, Q "@dead").depth, 2);
	assert_int_equal(depth(w, 1), 0);
}

static void a_message_in_flight_can_be_removed(void **state)
{
	struct world *w = *state;
	struct core_message m;
	struct one o;

	push(w, 1, "m");
	pop(w, 2, &o);
	a_while(w);
	assert_int_equal(move(w, false, first_of(w, Q).public_id).result, 1);
	assert_false(core_pop_message(core_at(w, 2), o.pop, &m));
	failed(w, 2, &o, 0);
	a_while(w);
	assert_int_equal(depth(w, 3), 0);
}

static void a_paused_queue_takes_pushes_and_gives_nothing(void **state)
{
	struct world *w = *state;
	struct one a, b, c;

	push(w, 1, "m1");
	pop(w, 2, &a);
	a_while(w);
	set_attr(w, &(struct core_queue_attr){.paused = true}, CORE_QUEUE_SET_PAUSED);
	push(w, 1, "m2");
	pop(w, 3, &b);
	pop_as(w, 2, false, &c);
	ack(w, 2, &a);
	pass(w, 1000);
	assert_none(&b);
	assert_answer(&c, ST_BUSY);
	assert_int_equal(depth(w, 1), 1);
	set_attr(w, &(struct core_queue_attr){.paused = false}, CORE_QUEUE_SET_PAUSED);
	assert_has(w, 3, &b, "m2", 1);
}

static void only_a_main_queue_takes_delays_and_keys(void **state)
{
	struct world *w = *state;

	push_job(w, "m", .delay_ms = 60000);
	assert_int_equal(push_job(w, "m", .name = name_of(Q "@delayed")).status, ST_DENIED);
	assert_int_equal(push_job(w, "m", .name = name_of(Q "@dead"), KEY("k")).status, ST_DENIED);
	assert_int_equal(
		push_job(w, "m", .name = name_of(Q "@dead"), .delay_ms = 1).status, ST_DENIED);
}

static void timers_of_removed_messages_do_not_keep_others_from_coming(void **state)
{
	struct world *w = *state;

	push_job(w, "stays", .delay_ms = 20000);
	for (int i = 0; i < 40; i++) {
		assert_int_equal(
			move(w, false, push_job(w, "m", .delay_ms = 5000).result).result, 1);
	}
	assert_int_equal(depth(w, 1), 0);
	pass(w, 9000);
	assert_int_equal(depth(w, 1), 1);
	assert_null(node_at(w, owner(w))->queues->timers);
}

static void whole_lines_raises_the_format_of_the_state(void **state)
{
	struct world *w = *state;

	set_attr(w, &(struct core_queue_attr){.whole_lines = true}, CORE_QUEUE_SET_WHOLE_LINES);
	assert_true(info_of(w, Q).attr.whole_lines);
	assert_int_equal(state_format(node_at(w, 2)->state), WIRE_FORMAT_WHOLE_LINES);
}

static void assert_settings(struct world *w, const struct core_queue_attr *expected)
{
	for (uint64_t id = 1; id <= 4; id++) {
		struct core_queue_info info;

		assert_true(core_queue_find(core_at(w, id), name_of(Q), &info));
		for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
			const struct queue_setting *s = &queue_settings[i];

			if (queue_setting_get(s, &info.attr) != queue_setting_get(s, expected)) {
				fail_msg("node %" PRIu64 " has a wrong %s", id, s->name);
			}
		}
	}
}

/* Each request has new values for all settings, and only its mask keeps the others out. Node 3
 * reads the result from a snapshot, and the client from its feed. */
static void each_setting_alone_changes_on_all_machines(void **state)
{
	struct world *w = *state;
	struct core_queue_attr expected = info_of(w, Q).attr;

	elect(w, 1);
	start_client(w, 4, 2);
	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		const struct queue_setting *s = &queue_settings[i];
		struct core_queue_attr request = {0};

		for (const struct queue_setting *other = queue_settings;
			other < queue_settings + QUEUE_SETTINGS_N; other++) {
			const uint64_t now = queue_setting_get(other, &expected);

			queue_setting_put(other, &request,
				other->range.type == QUANTITY_FLAG ? !now : now + 3600 * (i + 1));
		}
		queue_setting_put(s, &expected, queue_setting_get(s, &request));
		set_attr(w, &request, s->bit);
		(void)core_snapshot_take(core_at(w, 3));
		a_while(w);
		crash(w, 3);
		restart(w, 3);
		assert_settings(w, &expected);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(delayed_messages_come_in_the_order_of_their_times),
		queue_test(each_of_many_queues_ends_its_delays_in_time),
		queue_test(a_delayed_message_survives_the_death_of_the_owner),
		queue_test(the_backoff_doubles_up_to_its_limit),
		queue_test(a_key_is_taken_while_its_message_is_delayed_waits_or_is_in_flight),
		queue_test(a_message_has_one_id_wherever_it_is),
		queue_test(a_requeue_ends_the_delay_of_a_retry_in_its_place),
		queue_test(a_requeue_respects_keys_and_the_depth),
		queue_test(a_message_in_flight_can_be_removed),
		queue_test(a_paused_queue_takes_pushes_and_gives_nothing),
		queue_test(only_a_main_queue_takes_delays_and_keys),
		queue_test(timers_of_removed_messages_do_not_keep_others_from_coming),
		queue_test(whole_lines_raises_the_format_of_the_state),
		queue_test(each_setting_alone_changes_on_all_machines),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
