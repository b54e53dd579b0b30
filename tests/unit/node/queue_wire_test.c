/*
 * queue_wire_test.c - frames of other nodes about queues are decoded, or refused.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/queue.h"
#include "include/coordfs/util.h"
#include "core/wire.h"

static int decode(const Wire__Frame *w)
{
	struct wire_buf b = {0};
	struct wire_frame *f = NULL;
	int rc;

	wire_encode_frame(w, &b);
	rc = wire_decode_frame(
		b.data + WIRE_FRAME_HEADER_BYTES, b.len - WIRE_FRAME_HEADER_BYTES, &f);
	wire_frame_free(f);
	wire_buf_fini(&b);
	return rc;
}

static void a_want_names_view_queue_and_pop(void **state)
{
	Wire__Frame w = WIRE__FRAME__INIT;
	Wire__QueueWant want = WIRE__QUEUE_WANT__INIT;

	(void)state;
	w.body_case = WIRE__FRAME__BODY_QUEUE_WANT;
	w.queue_want = &want;
	want.epoch = 1;
	want.queue = 2;
	assert_int_equal(decode(&w), -EBADMSG);
	want.pop = 3;
	assert_int_equal(decode(&w), 0);
	want.queue = 0;
	assert_int_equal(decode(&w), -EBADMSG);
	want.queue = 2;
	want.epoch = 0;
	assert_int_equal(decode(&w), -EBADMSG);
}

static void a_message_is_given_with_its_attempt_or_not_at_all(void **state)
{
	Wire__Frame w = WIRE__FRAME__INIT;
	Wire__QueueGive give = WIRE__QUEUE_GIVE__INIT;

	(void)state;
	w.body_case = WIRE__FRAME__BODY_QUEUE_GIVE;
	w.queue_give = &give;
	give.epoch = 1;
	give.queue = 2;
	give.pop = 3;
	assert_int_equal(decode(&w), 0); /* there is no message */
	give.id = 4;
	assert_int_equal(decode(&w), -EBADMSG);
	give.attempt = 1;
	assert_int_equal(decode(&w), 0);
	give.id = 0;
	assert_int_equal(decode(&w), -EBADMSG);
}

static void a_run_has_limits(void **state)
{
	Wire__QueueWant want = WIRE__QUEUE_WANT__INIT;
	Wire__QueueGive give = WIRE__QUEUE_GIVE__INIT;

	(void)state;
	want.epoch = want.queue = want.pop = give.epoch = give.queue = give.pop = 1;
	want.more = give.more = WIRE_RUN_MAX;
	assert_int_equal(decode(WIRE_FRAME(QUEUE_WANT, queue_want, &want)), 0);
	want.more++;
	assert_int_equal(decode(WIRE_FRAME(QUEUE_WANT, queue_want, &want)), -EBADMSG);
	want.more = 1;
	want.pop = UINT64_MAX;
	assert_int_equal(decode(WIRE_FRAME(QUEUE_WANT, queue_want, &want)), -EBADMSG);
	assert_int_equal(decode(WIRE_FRAME(QUEUE_GIVE, queue_give, &give)), -EBADMSG); /* no id */
	give.id = give.attempt = 1;
	assert_int_equal(decode(WIRE_FRAME(QUEUE_GIVE, queue_give, &give)), 0);
	give.id = UINT64_MAX;
	assert_int_equal(decode(WIRE_FRAME(QUEUE_GIVE, queue_give, &give)), -EBADMSG);
}

static void a_return_and_an_ask_name_their_view(void **state)
{
	Wire__Frame w = WIRE__FRAME__INIT;
	Wire__QueueReturn back = WIRE__QUEUE_RETURN__INIT;
	Wire__QueueAsk ask = WIRE__QUEUE_ASK__INIT;

	(void)state;
	w.body_case = WIRE__FRAME__BODY_QUEUE_RETURN;
	w.queue_return = &back;
	back.queue = 2;
	back.pop = 3;
	assert_int_equal(decode(&w), -EBADMSG);
	back.epoch = 1;
	assert_int_equal(decode(&w), 0);
	w.body_case = WIRE__FRAME__BODY_QUEUE_ASK;
	w.queue_ask = &ask;
	assert_int_equal(decode(&w), -EBADMSG);
	ask.epoch = 1;
	assert_int_equal(decode(&w), 0);
}

static void a_question_has_a_number(void **state)
{
	Wire__Frame w = WIRE__FRAME__INIT;
	Wire__QueueCounts counts = WIRE__QUEUE_COUNTS__INIT;

	(void)state;
	w.body_case = WIRE__FRAME__BODY_QUEUE_COUNTS;
	w.queue_counts = &counts;
	counts.queue = 2;
	assert_int_equal(decode(&w), -EBADMSG);
	counts.number = 1;
	assert_int_equal(decode(&w), 0);
}

static void a_list_has_no_pop_beyond_its_last(void **state)
{
	Wire__Frame w = WIRE__FRAME__INIT;
	Wire__QueueHeld held = WIRE__QUEUE_HELD__INIT;
	Wire__QueueHeldPop pop = WIRE__QUEUE_HELD_POP__INIT;
	Wire__QueueHeldPop *pops[] = {&pop};

	(void)state;
	w.body_case = WIRE__FRAME__BODY_QUEUE_HELD;
	w.queue_held = &held;
	held.epoch = 1;
	assert_int_equal(decode(&w), -EBADMSG); /* no serial */
	held.serial = 1;
	assert_int_equal(decode(&w), 0); /* the node holds nothing */
	held.pops = pops;
	held.n_pops = 1;
	pop.queue = 2;
	pop.pop = 3;
	held.last_pop = 2;
	assert_int_equal(decode(&w), -EBADMSG);
	held.last_pop = 3;
	assert_int_equal(decode(&w), 0);
	pop.id = 5;
	assert_int_equal(decode(&w), -EBADMSG);
	pop.attempt = 1;
	assert_int_equal(decode(&w), 0);
	pop.queue = 0;
	assert_int_equal(decode(&w), -EBADMSG);
}

/* A node with as many pops as it may have must still be able to list them. */
static void the_longest_list_fits_a_frame(void **state)
{
	Wire__Frame w = WIRE__FRAME__INIT;
	Wire__QueueHeld held = WIRE__QUEUE_HELD__INIT;
	Wire__QueueHeldPop *pops = xcalloc(CORE_POPS_MAX, sizeof *pops);
	Wire__QueueHeldPop **refs = xcalloc(CORE_POPS_MAX, sizeof(*refs));

	(void)state;
	for (size_t i = 0; i < CORE_POPS_MAX; i++) {
		wire__queue_held_pop__init(&pops[i]);
		pops[i].queue = pops[i].pop = pops[i].id = pops[i].waited_ms = UINT64_MAX;
		pops[i].attempt = UINT32_MAX;
		refs[i] = &pops[i];
	}
	held.epoch = held.serial = held.index = held.last_pop = UINT64_MAX;
	held.pops = refs;
	held.n_pops = CORE_POPS_MAX;
	w.body_case = WIRE__FRAME__BODY_QUEUE_HELD;
	w.queue_held = &held;
	assert_int_equal(decode(&w), 0);
	free(refs);
	free(pops);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_want_names_view_queue_and_pop),
		cmocka_unit_test(a_message_is_given_with_its_attempt_or_not_at_all),
		cmocka_unit_test(a_run_has_limits),
		cmocka_unit_test(a_return_and_an_ask_name_their_view),
		cmocka_unit_test(a_question_has_a_number),
		cmocka_unit_test(a_list_has_no_pop_beyond_its_last),
		cmocka_unit_test(the_longest_list_fits_a_frame),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
