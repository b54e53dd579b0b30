/*
 * cluster_lease_test.c - a lease of the cluster ends when it is not renewed, and only then.
 */
#include "tests/unit/node/node_fixture.h"

#include <stdio.h>

#include "include/coordfs/receipt.h"
#include "core/leases/cluster_leases.h"
#include "tests/unit/input/draw.h"

#define LEASE_MS 4000u
#define DAYS_MS (3u * 24 * 3600 * 1000)

/* core_lease_fn */
static void on_answer(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	*(struct ask *)arg =
		(struct ask){.answers = 1, .status = st, .token = lock != NULL ? lock->token : 0};
}

static struct core_lease_ref ref_of(const char *id, uint32_t ttl_ms)
{
	struct core_lease_ref ref = {.owner = "uid:0", .ttl_ms = ttl_ms};

	(void)snprintf(ref.id, sizeof ref.id, "%s", id);
	return ref;
}

static void await(struct world *w, uint64_t at, const struct ask *ask)
{
	flush(w, at);
	settle(w);
	for (unsigned ms = 0; ask->answers == 0 && ms < 4 * TTL_MS; ms += 50) {
		pass(w, 50);
	}
	assert_int_equal(ask->answers, 1);
}

static void ask_lock(struct world *w, uint64_t at, struct core_lease_ref ref, bool wait,
	uint8_t slots, struct ask *ret_ask)
{
	*ret_ask = (struct ask){0};
	notice(w, at);
	(void)core_lease_lock(core_at(w, at), &ref,
		&(struct core_lock_request){.name = {"a", 1}, .wait = wait, .slots = slots},
		on_answer, ret_ask);
	flush(w, at);
	settle(w);
}

static struct ask try_lock(struct world *w, uint64_t at, const char *id, uint32_t ttl_ms)
{
	struct ask ask;

	ask_lock(w, at, ref_of(id, ttl_ms), false, 0, &ask);
	await(w, at, &ask);
	return ask;
}

static enum status renew(struct world *w, uint64_t at, const char *id)
{
	const struct core_lease_ref ref = ref_of(id, 0);
	struct ask ask = {0};

	notice(w, at);
	(void)core_lease_renew(core_at(w, at), &ref, false, on_answer, &ask);
	await(w, at, &ask);
	return ask.status;
}

static const struct state *state_at(struct world *w, uint64_t id)
{
	return node_state(node_at(w, id));
}

static void a_lease_ends_after_its_ttl_and_not_before(void **state)
{
	struct world *w = *state;

	assert_int_equal(try_lock(w, 2, "x", LEASE_MS).status, ST_OK);
	pass(w, LEASE_MS - 100);
	assert_int_equal(renew(w, 3, "x"), ST_OK);
	pass(w, LEASE_MS - 100);
	assert_lock(w, "a", 1, 0);
	pass(w, 400);
	assert_lock(w, "a", 0, 0);
	assert_int_equal(renew(w, 3, "x"), ST_NOT_FOUND);
}

static void only_a_renewal_shortens_a_lease(void **state)
{
	struct world *w = *state;
	const struct core_lease_ref brief = ref_of("x", LEASE_MS / 8);
	struct ask taking = {0}, renewal = {0};

	assert_int_equal(try_lock(w, 2, "x", LEASE_MS).status, ST_OK);
	assert_int_equal(try_lock(w, 3, "x", brief.ttl_ms).status, ST_OK);
	notice(w, 2);
	(void)core_lease_renew(core_at(w, 2), &brief, true, on_answer, &taking);
	await(w, 2, &taking);
	pass(w, LEASE_MS - 200);
	assert_lock(w, "a", 1, 0);
	notice(w, 3);
	(void)core_lease_renew(core_at(w, 3), &brief, false, on_answer, &renewal);
	await(w, 3, &renewal);
	assert_answer(&renewal, ST_OK);
	pass(w, LEASE_MS / 4);
	assert_lock(w, "a", 0, 0);
}

static void most_renewals_write_nothing(void **state)
{
	struct world *w = *state;
	uint64_t index;

	assert_int_equal(try_lock(w, 2, "x", LEASE_MS).status, ST_OK);
	index = state_index(state_at(w, 1));
	for (unsigned i = 0; i < 60; i++) {
		pass(w, LEASE_MS / 4);
		assert_int_equal(renew(w, 1 + i % 3, "x"), ST_OK);
	}
	assert_in_range(state_index(state_at(w, 1)) - index, 2, 12); /* with those of the clock */
}

/* Checks L8. */
static void time_without_a_majority_does_not_count(void **state)
{
	struct world *w = *state;

	assert_int_equal(try_lock(w, 2, "x", LEASE_MS).status, ST_OK);
	pass(w, LEASE_MS - 200);
	isolate(w, 2);
	isolate(w, 3);
	assert_int_equal(renew(w, 1, "x"), ST_TIMEOUT);
	pass(w, 10 * LEASE_MS);
	heal(w);
	(void)settled_leader(w);
	assert_int_equal(renew(w, 2, "x"), ST_OK);
	assert_lock(w, "a", 1, 0);
}

static void frequent_elections_do_not_make_it_last_for_ever(void **state)
{
	struct world *w = *state;
	const uint64_t began = w->now;

	assert_int_equal(try_lock(w, 2, "x", LEASE_MS).status, ST_OK);
	for (unsigned i = 1; state_n_leases(state_at(w, 1)) > 0; i++) {
		assert_true(w->now - began < 15 * LEASE_MS);
		elect(w, 1 + i % 3);
		pass(w, LEASE_MS / 4);
	}
	assert_true(w->now - began >= LEASE_MS);
}

static void an_expiry_has_no_effect_behind_a_renewal_in_the_log(void **state)
{
	struct world *w = *state;
	struct ask again;

	assert_int_equal(try_lock(w, 1, "x", LEASE_MS).status, ST_OK);
	pass(w, LEASE_MS - 50);
	ask_lock(w, 1, ref_of("x", LEASE_MS), false, 0, &again);
	assert_answer(&again, ST_OK);
	{
		Wire__LeaseExpire late = WIRE__LEASE_EXPIRE__INIT;

		late.serial = late.renewed = state_leases(state_at(w, 1))->session.id;
		assert_true(submit_unsequenced(
			node_at(w, 1), WIRE_COMMAND(LEASE_EXPIRE, lease_expire, &late)));
	}
	pass(w, 500);
	assert_lock(w, "a", 1, 0);
}

static void a_request_that_waits_keeps_its_lease(void **state)
{
	struct world *w = *state;
	struct ask holder, waiter;

	lock(w, 1, "a", 1, EX, &holder);
	settle(w);
	start_client(w, 4, 2);
	pass(w, 1000);
	ask_lock(w, 4, ref_of("x", LEASE_MS), true, 0, &waiter);
	pass(w, 8 * LEASE_MS);
	assert_int_equal(waiter.answers, 0);
	unlock(w, 1, "a", 1);
	await(w, 4, &waiter);
	assert_answer(&waiter, ST_OK);
	assert_true(waiter.token > holder.token);
	pass(w, LEASE_MS - 200);
	assert_int_equal(try_lock(w, 3, "x", 0).token, waiter.token);
}

static void two_slots_that_come_free_together_go_to_two_leases(void **state)
{
	struct world *w = *state;
	struct ask first, second, x, y;

	lock(w, 3, "a.1", 1, EX, &first);
	lock(w, 3, "a.2", 2, EX, &second);
	settle(w);
	ask_lock(w, 1, ref_of("x", DAYS_MS), true, 2, &x);
	ask_lock(w, 2, ref_of("y", DAYS_MS), true, 2, &y);
	assert_lock(w, "a.2", 1, 2);
	crash(w, 3);
	await(w, 1, &x);
	await(w, 2, &y);
	assert_answer(&x, ST_OK);
	assert_answer(&y, ST_OK);
	assert_lock(w, "a.1", 1, 0);
	assert_lock(w, "a.2", 1, 0);
	assert_int_not_equal(state_lock(state_at(w, 1), "a.1", 3)->holders->session,
		state_lock(state_at(w, 1), "a.2", 3)->holders->session);
}

/* --- a delivery without a lease -------------------------------------------------------------- */

struct front_end {
	bool has_delivery;
	bool forgets; /* the delivery ends right after it is located */
	uint64_t mark;
	unsigned returns; /* that it was asked for */
};

/* core_receipt_handler */
static void on_receipt(void *ctx, const struct core_receipt *r, struct core_receipt_result *result)
{
	struct front_end *f = ctx;

	if (f->has_delivery) {
		core_receipt_set_found(result, 0);
	}
	if (r->verb == CORE_RECEIPT_LOCATE) {
		f->mark = r->mark;
		f->has_delivery = f->has_delivery && !f->forgets;
	} else {
		assert_int_not_equal(r->mark, 0);
		assert_int_equal(r->mark, f->mark);
		f->returns++;
	}
}

/* core_forward_fn */
static void on_forwarded(void *arg, enum status st)
{
	on_answer(arg, st, NULL, NULL);
}

static void a_nack_goes_only_to_the_delivery_that_was_located(void **state)
{
	struct world *w = *state;
	const uint64_t id = 7;
	const struct core_receipt nack = {CORE_RECEIPT_RETURN, {"q", 1}, &id, 1};

	for (unsigned forgets = 0; forgets <= 1; forgets++) {
		struct front_end holder = {.has_delivery = true, .forgets = forgets}, other = {0};
		struct core_receipt_result result = {.spared = false};
		struct ask ask = {0};

		core_receipts_listen(core_at(w, 2), on_receipt, &holder);
		core_receipts_listen(core_at(w, 3), on_receipt, &other);
		notice(w, 1);
		(void)core_receipt_forward(core_at(w, 1), 0, &nack, &result, on_forwarded, &ask);
		await(w, 1, &ask);
		assert_int_equal(ask.status, forgets ? ST_TIMEOUT : ST_OK);
		assert_int_equal(core_receipt_found(&result, 0), !forgets);
		assert_int_equal(holder.returns, 1);
		assert_int_equal(other.returns, 0);
	}
}

/* --- random uses of several leases, against a model ----------------------------------------- */

enum use {
	USE_LOCK,
	USE_UNLOCK,
	USE_TAKE, /* the renewal before a pop, or before a value is held */
	USE_RENEW,
	USE_END,
};

/* Zeros: there is no such lease. */
struct model {
	uint32_t ttl_ms;
	bool holds;
	bool has_taken;
};

static enum status predict(
	struct model *m, enum use use, const struct core_lease_ref *ref, bool is_busy)
{
	const bool held = m->holds;
	const bool may_shorten = use == USE_RENEW || (use == USE_LOCK && !held && !m->has_taken);

	if (m->ttl_ms == 0 && use != USE_TAKE && (use != USE_LOCK || is_busy)) {
		return use == USE_LOCK ? ST_BUSY : ST_NOT_FOUND;
	}
	if (use == USE_END) {
		*m = (struct model){0};
		return ST_OK;
	}
	if (use == USE_UNLOCK) {
		m->holds = false;
		return held ? ST_OK : ST_DENIED;
	}
	if (ref->ttl_ms > m->ttl_ms || (ref->ttl_ms != 0 && may_shorten)) {
		m->ttl_ms = ref->ttl_ms;
	}
	if (ref->max_ttl_ms != 0) {
		m->ttl_ms = MIN(m->ttl_ms, ref->max_ttl_ms);
	}
	m->has_taken |= use == USE_TAKE;
	m->holds |= use == USE_LOCK && !is_busy;
	return use == USE_LOCK && is_busy ? ST_BUSY : ST_OK;
}

static enum status perform(
	struct world *w, uint64_t at, enum use use, const struct core_lease_ref *ref)
{
	struct core *c = core_at(w, at);
	struct ask ask = {0};

	notice(w, at);
	if (use == USE_LOCK) {
		ask_lock(w, at, *ref, false, 0, &ask);
	} else if (use == USE_UNLOCK) {
		(void)core_lease_unlock(
			c, ref, &(struct core_lease_release){.name = {"a", 1}}, on_answer, &ask);
	} else if (use == USE_END) {
		(void)core_lease_end(c, ref, 0, on_answer, &ask);
	} else {
		(void)core_lease_renew(c, ref, use == USE_TAKE, on_answer, &ask);
	}
	await(w, at, &ask);
	pass(w, 200);
	return ask.status;
}

/* Checks L8. */
static void a_lease_has_the_ttl_that_all_its_uses_rely_on(void **state)
{
	static const enum use uses[] = {
		USE_LOCK, USE_LOCK, USE_LOCK, USE_UNLOCK, USE_UNLOCK, USE_TAKE, USE_RENEW, USE_END};
	struct world *w = world_new_small_log(); /* so a node starts from a snapshot */
	struct model leases[2] = {{0}};

	(void)settled_leader(w);
	for (uint64_t round = 0; round < ROUNDS; round++) {
		const size_t i = draw(2);
		const uint64_t at = 1 + draw(3);
		const enum use use = uses[draw(ARRAY_SIZE(uses))];
		const uint32_t parts = (uint32_t)draw(5) + (leases[i].ttl_ms == 0);
		struct core_lease_ref ref = ref_of("x", parts * DAYS_MS);

		(void)snprintf(ref.owner, sizeof ref.owner, "uid:%zu", i);
		ref.max_ttl_ms = draw(8) == 0 ? 2 * DAYS_MS : 0;
		if (draw(40) == 0) {
			crash(w, at);
			restart(w, at);
			(void)settled_leader(w);
		}
		assert_string_equal(status_name(perform(w, at, use, &ref)),
			status_name(predict(&leases[i], use, &ref, leases[1 - i].holds)));
		for (uint64_t id = 1; id <= 3; id++) {
			struct core_lease l;

			assert_int_equal(core_lease_find(core_at(w, id), &ref, &l) ? l.ttl_ms : 0,
				leases[i].ttl_ms);
		}
		assert_lock(w, "a", leases[0].holds || leases[1].holds, 0);
	}
	world_free(w);
}

static int setup(void **state)
{
	struct world *w = *state = world_new(3);

	(void)settled_leader(w);
	elect(w, 1);
	pass(w, 1000);
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

/* --- an acquire that waits, beside another use of its lease --------------------------------- */

enum disturbance {
	CALM,
	ELECTION,
	CRASH, /* of the node that the other use has asked */
	DISTURBANCES_,
};

struct meeting {
	uint32_t waiter_ttl_ms;
	enum use use;
	uint32_t use_ttl_ms;
	bool use_is_first;
	enum disturbance disturbance;
};

static void use_beside_waiter(struct world *w, const struct meeting *m, uint32_t *ttl_ms)
{
	const struct core_lease_ref ref = ref_of("x", m->use_ttl_ms);
	struct ask ask = {0};

	if (m->use == USE_LOCK) {
		notice(w, 3);
		(void)core_lease_lock(core_at(w, 3), &ref,
			&(struct core_lock_request){.name = {"b", 1}}, on_answer, &ask);
		await(w, 3, &ask);
		assert_answer(&ask, ST_OK);
	} else {
		assert_int_equal(perform(w, 3, m->use, &ref), ST_OK);
	}
	*ttl_ms = m->use == USE_RENEW ? ref.ttl_ms : MAX(*ttl_ms, ref.ttl_ms);
}

/* Waits until the log has a new bound for the lease, which the waiting request renews. */
static void outwait_bound(struct world *w)
{
	const uint64_t began = w->now, bound_ms = state_leases(state_at(w, 2))->until_ms;

	do {
		assert_true(w->now - began < 100 * LEASE_MS);
		pass(w, LEASE_MS / 4);
		assert_int_equal(state_n_leases(state_at(w, 2)), 1);
	} while (state_leases(state_at(w, 2))->until_ms == bound_ms);
}

static void check_meeting(struct world *w, const struct meeting *m)
{
	const struct core_lease_ref first = ref_of("x", LEASE_MS);
	uint32_t ttl_ms = first.ttl_ms;
	struct ask holder, waiter;

	lock(w, 1, "a", 1, EX, &holder);
	await(w, 1, &holder);
	assert_int_equal(perform(w, 1, USE_TAKE, &first), ST_OK);
	if (m->use_is_first) {
		use_beside_waiter(w, m, &ttl_ms);
	}
	ask_lock(w, 2, ref_of("x", m->waiter_ttl_ms), true, 0, &waiter);
	ttl_ms = MAX(ttl_ms, m->waiter_ttl_ms);
	if (!m->use_is_first) {
		use_beside_waiter(w, m, &ttl_ms);
	}
	if (m->disturbance == ELECTION) {
		elect(w, 2);
	} else if (m->disturbance == CRASH) {
		crash(w, 3);
	}
	pass(w, 200);
	outwait_bound(w);
	assert_int_equal(waiter.answers, 0);
	unlock(w, 1, "a", 1);
	await(w, 2, &waiter);
	assert_answer(&waiter, ST_OK);
	assert_int_equal(state_leases(state_at(w, 2))->ttl_ms, ttl_ms);
	pass(w, ttl_ms - 200);
	assert_int_equal(state_n_leases(state_at(w, 2)), 1);
	pass(w, 600);
	assert_int_equal(state_n_leases(state_at(w, 2)), 0);
}

/* Checks L8. */
static void a_waiting_acquire_leaves_the_ttl_to_each_other_use(void **state)
{
	static const uint32_t ttls_ms[] = {3 * LEASE_MS / 4, 2 * LEASE_MS, 0};
	static const enum use uses[] = {USE_LOCK, USE_TAKE, USE_RENEW};

	for (unsigned i = 0; i < 3 * 3 * 2 * 2; i++) {
		const struct meeting m = {.waiter_ttl_ms = ttls_ms[i % 3],
			.use = uses[i / 3 % 3],
			.use_ttl_ms = ttls_ms[i / 9 % 2],
			.use_is_first = i / 18 % 2,
			/* Each disturbance meets each value of the other fields. */
			.disturbance = (i + i / 3 + i / 9) % DISTURBANCES_};

		(void)setup(state);
		check_meeting(*state, &m);
		(void)teardown(state);
	}
}

#define lease_test(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		lease_test(a_lease_ends_after_its_ttl_and_not_before),
		lease_test(only_a_renewal_shortens_a_lease),
		lease_test(most_renewals_write_nothing),
		lease_test(time_without_a_majority_does_not_count),
		lease_test(frequent_elections_do_not_make_it_last_for_ever),
		lease_test(an_expiry_has_no_effect_behind_a_renewal_in_the_log),
		lease_test(a_request_that_waits_keeps_its_lease),
		lease_test(two_slots_that_come_free_together_go_to_two_leases),
		lease_test(a_nack_goes_only_to_the_delivery_that_was_located),
		cmocka_unit_test(a_lease_has_the_ttl_that_all_its_uses_rely_on),
		cmocka_unit_test(a_waiting_acquire_leaves_the_ttl_to_each_other_use),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
