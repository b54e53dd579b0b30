/*
 * name_node_test.c - operations on locks that a node holds by name: interrupts, time limits, lost
 * sessions, restarts, snapshots; and which nodes hear of a forced release.
 */
#include "tests/unit/node/node_fixture.h"

#include "core/wire.h"

/* What node 2 or 3 has told its listener. */
struct heard {
	unsigned names_lost;
	unsigned broken;
	unsigned sessions_lost;
	bool session_first; /* the last name was lost after a session */
	struct core_owner owner;
	char name[32];
	uint64_t held[8]; /* tokens of locks by name; 0: none */
	unsigned told;    /* calls of name_held */
};

static uint64_t *find_held(struct heard *h, uint64_t token)
{
	for (size_t i = 0; i < ARRAY_SIZE(h->held); i++) {
		if (h->held[i] == token) {
			return &h->held[i];
		}
	}
	return NULL;
}

static unsigned n_held(const struct heard *h)
{
	unsigned n = 0;

	for (size_t i = 0; i < ARRAY_SIZE(h->held); i++) {
		n += h->held[i] != 0;
	}
	return n;
}

static void on_name_held(void *ctx, uint64_t token, const struct core_task *task)
{
	struct heard *h = ctx;

	assert_true(token != 0);
	assert_true(task->pid != 0);
	h->told++;
	if (find_held(h, token) == NULL) {
		assert_non_null(find_held(h, 0));
		*find_held(h, 0) = token;
	}
}

static void on_name_free(void *ctx, uint64_t token)
{
	struct heard *h = ctx;

	if (token == 0) {
		memset(h->held, 0, sizeof h->held);
	} else if (find_held(h, token) != NULL) {
		*find_held(h, token) = 0;
	}
}

static void on_name_lost(void *ctx, struct core_name name, const struct core_task *task)
{
	struct heard *h = ctx;

	assert_true(task->pid != 0);
	h->names_lost++;
	h->session_first = h->sessions_lost > 0;
	memcpy(h->name, name.bytes, name.len);
	h->name[name.len] = '\0';
}

static void on_broken(void *ctx, struct core_name name, struct core_owner owner)
{
	struct heard *h = ctx;

	h->broken++;
	h->owner = owner;
	memcpy(h->name, name.bytes, name.len);
	h->name[name.len] = '\0';
}

static void on_session_lost(void *ctx)
{
	((struct heard *)ctx)->sessions_lost++;
}

static void listen(struct world *w, uint64_t id, struct heard *h)
{
	const struct core_listener listener = {
		.ctx = h,
		.session_lost = on_session_lost,
		.name_lost = on_name_lost,
		.name_held = on_name_held,
		.name_free = on_name_free,
		.broken = on_broken,
	};

	memset(h, 0, sizeof *h);
	core_listen(core_at(w, id), &listener);
}

static int setup(void **state)
{
	*state = world_new_with(3, false);
	elect(*state, 1);
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static int setup_small_log(void **state)
{
	*state = world_new_small_log();
	elect(*state, 1);
	return 0;
}

static bool held_by_name(struct world *w, uint64_t at, const char *name, uint64_t by)
{
	struct core_lock_info info;

	return core_lock_info(core_at(w, at), (struct core_name){name, strlen(name)}, &info) &&
	       info.by_name && holder_node(w, at, name) == by;
}

static void take_now(struct world *w, uint64_t id, const char *name, enum status expected)
{
	struct ask ask;

	take_name(w, id, name, &ask);
	settle(w);
	assert_answer(&ask, expected);
}

static void one_of_two_nodes_gets_it(void **state)
{
	struct world *w = *state;
	struct ask a, b;

	take_name(w, 2, "x", &a);
	take_name(w, 3, "x", &b);
	settle(w);
	assert_int_equal(a.answers, 1);
	assert_int_equal(b.answers, 1);
	assert_int_equal((a.status == ST_OK) + (b.status == ST_OK), 1);
	assert_int_equal((a.status == ST_BUSY) + (b.status == ST_BUSY), 1);
}

/* The answer comes when no node can see the lock any more. */
static void an_interrupted_taking_is_undone_when_it_is_answered(void **state)
{
	struct world *w = *state;
	struct ask ask;

	take_name(w, 2, "x", &ask);
	give_up(w, 2, &ask);
	give_up(w, 2, &ask);
	assert_waits(&ask);
	settle(w);
	assert_answer(&ask, ST_CANCELLED);
	assert_lock(w, "x", 0, 0);
	take_name(w, 2, "x", &ask);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	settle(w);
	assert_int_equal(holder_node(w, 1, "x"), 2); /* node 2 does not know it yet */
	give_up(w, 2, &ask);
	settle(w);
	assert_waits(&ask);
	(void)release(w, 1, 2);
	settle(w);
	assert_answer(&ask, ST_CANCELLED);
	assert_lock(w, "x", 0, 0);
	take_now(w, 3, "x", ST_OK);
}

static void an_interrupted_taking_is_answered_in_time(void **state)
{
	struct world *w = *state;
	struct ask sent, queued;

	isolate(w, 2);
	take_name(w, 2, "x", &sent);
	give_up(w, 2, &sent);
	pass(w, CORE_NAME_TIMEO_MS + 500);
	assert_answer(&sent, ST_CANCELLED);
	crash(w, 2); /* node 2 then has no session, but has not been without one for long */
	restart(w, 2);
	take_name(w, 2, "y", &queued);
	pass(w, 100);
	assert_waits(&queued);
	give_up(w, 2, &queued);
	pass(w, 100);
	assert_answer(&queued, ST_CANCELLED);
	heal(w);
	pass(w, 2 * TTL_MS);
	assert_lock(w, "x", 0, 0);
	assert_lock(w, "y", 0, 0);
}

/* When the mount ends, the request is answered at once, and undone later. */
static void a_taking_cut_short_leaves_nothing(void **state)
{
	struct world *w = *state;
	struct ask ask;

	take_name(w, 2, "x", &ask);
	interrupt(w, 2, &ask);
	settle(w);
	assert_lock(w, "x", 0, 0);
}

static void an_interrupted_link_leaves_the_old_name_only(void **state)
{
	struct world *w = *state;
	struct ask ask;

	take_now(w, 2, "temp", ST_OK);
	link_name(w, 2, "temp", "x", false, &ask);
	give_up(w, 2, &ask);
	settle(w);
	assert_answer(&ask, ST_CANCELLED);
	assert_lock(w, "x", 0, 0);
	assert_true(held_by_name(w, 3, "temp", 2));
}

/* The kernel keeps the directory locked until it has the answer. */
static void it_gives_up_sooner_than_others_and_at_once_when_cut_off_for_long(void **state)
{
	struct world *w = *state;
	struct ask ask;

	isolate(w, 2);
	take_name(w, 2, "x", &ask);
	pass(w, CORE_NAME_TIMEO_MS - 500);
	assert_waits(&ask);
	pass(w, 1000);
	assert_answer(&ask, ST_TIMEOUT);
	pass(w, 2 * TTL_MS);
	take_name(w, 2, "y", &ask);
	tick(w, 2);
	flush(w, 2);
	assert_answer(&ask, ST_TIMEOUT);
	heal(w);
	pass(w, 2 * TTL_MS);
	assert_lock(w, "x", 0, 0);
	assert_lock(w, "y", 0, 0);
	take_now(w, 2, "x", ST_OK);
}

/* A program that removes the file waits for this, while the kernel has the directory locked. */
static void a_value_gives_up_as_soon(void **state)
{
	struct world *w = *state;
	struct ask held, value;

	lock(w, 2, "x", 7, EX, &held);
	settle(w);
	assert_answer(&held, ST_OK);
	isolate(w, 2);
	set_value(w, 2, "x", 7, "hello", &value);
	pass(w, CORE_NAME_TIMEO_MS - 100);
	assert_waits(&value);
	pass(w, 200);
	assert_answer(&value, ST_TIMEOUT);
}

static void a_restart_within_the_ttl_keeps_it(void **state)
{
	struct world *w = *state;
	struct ask ask;

	take_now(w, 2, "x", ST_OK);
	lock(w, 2, "flock", 7, EX, &ask);
	settle(w);
	crash(w, 2);
	restart(w, 2);
	pass(w, 1000);
	assert_int_equal(w->boxes[2].orphans, 1); /* the holder of the flock */
	assert_true(held_by_name(w, 3, "x", 2));
	take_now(w, 3, "x", ST_BUSY);
	drop_name(w, 2, "x", &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
	take_now(w, 3, "x", ST_OK);
}

/* Node 2 asks for x and gets it, but does not hear of it: the log is kept back. */
static void take_unheard(struct world *w, struct ask *ret_ask)
{
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	take_name(w, 2, "x", ret_ask);
	settle(w);
	assert_waits(ret_ask);
	assert_true(held_by_name(w, 1, "x", 2));
}

/* Restart node 2, which must resume its session. */
static void comes_back(struct world *w)
{
	uint64_t session = node_session(node_at(w, 2));

	crash(w, 2);
	heal(w);
	(void)release(w, 1, 2);
	restart(w, 2);
	pass(w, 1000);
	assert_int_equal(node_session(node_at(w, 2)), session);
}

static void a_restart_leaves_none_whose_maker_was_not_answered(void **state)
{
	struct world *w = *state;
	struct ask ask;

	take_now(w, 2, "y", ST_OK);
	take_unheard(w, &ask);
	comes_back(w);
	assert_int_equal(holder_node(w, 1, "x"), 0);
	assert_true(held_by_name(w, 1, "y", 2));
}

static void a_restart_leaves_none_whose_maker_was_told_of_a_timeout(void **state)
{
	struct world *w = *state;
	struct ask ask;

	take_unheard(w, &ask);
	cut(w, 2, 1);
	pass(w, CORE_NAME_TIMEO_MS + 100);
	assert_answer(&ask, ST_TIMEOUT);
	assert_true(held_by_name(w, 1, "x", 2));
	comes_back(w);
	assert_int_equal(holder_node(w, 1, "x"), 0);
}

/* The guard must know them. What else the node holds costs no time. */
static void makers_are_reported_once_each(void **state)
{
	struct world *w = *state;
	struct heard heard;
	struct ask ask;

	listen(w, 2, &heard);
	take_now(w, 2, "a", ST_OK);
	take_now(w, 2, "b", ST_OK);
	take_now(w, 3, "c", ST_OK);
	take_now(w, 2, "d", ST_OK);
	assert_int_equal(heard.told, 3);
	assert_int_equal(n_held(&heard), 3);
	drop_name(w, 2, "a", &ask);
	link_name(w, 2, "b", "e", true, &ask);
	settle(w);
	assert_int_equal(heard.told, 4);
	assert_int_equal(n_held(&heard), 2);
	break_lock(w, 3, "e", &ask);
	settle(w);
	assert_int_equal(n_held(&heard), 1);
	crash(w, 2);
	restart(w, 2);
	listen(w, 2, &heard);
	pass(w, 1000);
	assert_int_equal(n_held(&heard), 1); /* of the session that goes on */
}

/* The programs that made locks in this session were told that these are lost. */
static void a_lost_session_is_not_taken_up(void **state)
{
	struct world *w = *state;

	take_now(w, 2, "x", ST_OK);
	isolate(w, 2);
	pass(w, TTL_MS - MARGIN_MS + 100);
	assert_int_equal(w->boxes[2].lost, 1);
	assert_true(held_by_name(w, 1, "x", 2));
	crash(w, 2);
	heal(w);
	restart(w, 2);
	pass(w, 300);
	assert_int_equal(holder_node(w, 1, "x"), 0);
	take_now(w, 2, "x", ST_OK);
	crash(w, 2);
	restart(w, 2);
	pass(w, 1000);
	assert_true(held_by_name(w, 1, "x", 2));
}

/* The guard of the former process tells the makers while the next process starts. */
static void a_session_whose_makers_are_told_meanwhile_ends(void **state)
{
	struct world *w = *state;

	take_now(w, 2, "x", ST_OK);
	crash(w, 2);
	restart(w, 2);
	w->boxes[2].journal.lost = true;
	pass(w, 1000);
	assert_int_equal(holder_node(w, 1, "x"), 0);
	take_now(w, 2, "x", ST_OK);
	crash(w, 2);
	restart(w, 2);
	keep(w, 1, 2, WIRE__FRAME__BODY_KEEP_ALIVE_ACK);
	pass(w, 500);
	assert_true(held_by_name(w, 1, "x", 2)); /* resumed, but not live */
	w->boxes[2].journal.lost = true;
	(void)release(w, 1, 2);
	pass(w, 1000);
	assert_int_equal(holder_node(w, 1, "x"), 0);
	take_now(w, 2, "x", ST_OK);
}

static void a_lost_session_takes_it_and_tells(void **state)
{
	struct world *w = *state;
	struct heard heard;

	take_now(w, 2, "x", ST_OK);
	listen(w, 2, &heard);
	isolate(w, 2);
	pass(w, TTL_MS);
	assert_int_equal(heard.names_lost, 1);
	assert_int_equal(n_held(&heard), 0);
	assert_string_equal(heard.name, "x");
	assert_int_equal(heard.sessions_lost, 1);
	/* The maker's signal must not come before those to the heirs of its flocks. */
	assert_true(heard.session_first);
	pass(w, TTL_MS);
	assert_int_equal(holder_node(w, 1, "x"), 0);
	heal(w);
	pass(w, TTL_MS);
	assert_int_equal(heard.names_lost, 1);
	take_now(w, 2, "x", ST_OK);
}

static void a_clean_end_ends_it(void **state)
{
	struct world *w = *state;

	take_now(w, 2, "x", ST_OK);
	node_shutdown(node_at(w, 2), 3000);
	flush(w, 2);
	pass(w, 1000);
	assert_int_equal(holder_node(w, 1, "x"), 0);
}

static void force_tells_those_who_held(void **state)
{
	struct world *w = *state;
	struct heard two, three;
	struct ask ask;

	listen(w, 2, &two);
	listen(w, 3, &three);
	take_now(w, 2, "name", ST_OK);
	lock(w, 2, "flock", 7, EX, &ask);
	lock_range(w, 2, "range", 9, EX, (struct core_range){0, 4}, &ask);
	settle(w);
	break_lock(w, 3, "name", &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
	assert_int_equal(two.names_lost, 1);
	break_lock(w, 3, "flock", &ask);
	settle(w);
	assert_int_equal(two.broken, 1);
	assert_int_equal(two.owner.kind, CORE_FLOCK);
	assert_int_equal(two.owner.id, 7);
	break_lock(w, 3, "range", &ask);
	settle(w);
	assert_int_equal(two.broken, 2);
	assert_int_equal(two.owner.kind, CORE_RECORD);
	assert_int_equal(three.names_lost + three.broken, 0);
	break_lock(w, 3, "range", &ask);
	settle(w);
	assert_answer(&ask, ST_DENIED);
	assert_int_equal(two.sessions_lost, 0);
}

static void told(void *arg, enum status st, uint64_t token)
{
	struct ask *ask = arg;

	(void)token;
	ask->answers++;
	ask->status = st;
}

/* The grant and the forced release are applied in one turn, before the answer. */
static void a_grant_that_force_has_taken_already_is_not_told_as_one(void **state)
{
	const struct core_name_request r = {.name = {"x", 1}, .task = {.pid = 1}};
	struct world *w = *state;
	struct ask take = {0}, force = {0};
	struct heard heard;

	listen(w, 2, &heard);
	notice(w, 2);
	(void)core_name_take(core_at(w, 2), &r, told, &take);
	(void)core_lock_break(core_at(w, 2), r.name, 0, 0, told, &force);
	flush(w, 2);
	settle(w);
	assert_answer(&force, ST_OK);
	assert_answer(&take, ST_LOST);
	assert_int_equal(heard.names_lost, 1);
}

static void a_snapshot_settles_what_is_under_way(void **state)
{
	struct world *w = *state;
	struct ask got, refused, dropped;

	take_now(w, 3, "theirs", ST_OK);
	take_now(w, 2, "old", ST_OK);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	keep(w, 3, 2, WIRE__FRAME__BODY_RAFT);
	take_name(w, 2, "x", &got);
	take_name(w, 2, "theirs", &refused);
	drop_name(w, 2, "old", &dropped);
	settle(w);
	miss_entries(w);
	assert_waits(&got);
	(void)release(w, 1, 2);
	(void)release(w, 3, 2);
	pass(w, 3000);
	assert_true(raft_snapshot_index(node_raft(node_at(w, 2))) > 100);
	assert_answer(&got, ST_OK);
	assert_true(got.token != 0);
	assert_answer(&refused, ST_BUSY);
	assert_answer(&dropped, ST_OK);
	assert_true(held_by_name(w, 2, "x", 2));
}

/* A node must hear of a forced release even if it learns of it only from a snapshot. */
static void a_snapshot_tells_of_force(void **state)
{
	struct world *w = *state;
	struct heard heard;
	struct ask ask;

	listen(w, 2, &heard);
	take_now(w, 2, "name", ST_OK);
	take_now(w, 2, "kept", ST_OK);
	take_now(w, 2, "dropped", ST_OK);
	lock_range(w, 2, "range", 9, EX, (struct core_range){0, 4}, &ask);
	settle(w);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	keep(w, 3, 2, WIRE__FRAME__BODY_RAFT);
	break_lock(w, 3, "name", &ask);
	break_lock(w, 3, "range", &ask);
	settle(w);
	drop_name(w, 2, "dropped", &ask);
	settle(w);
	miss_entries(w);
	assert_int_equal(heard.names_lost + heard.broken, 0);
	(void)release(w, 1, 2);
	(void)release(w, 3, 2);
	pass(w, 3000);
	assert_true(raft_snapshot_index(node_raft(node_at(w, 2))) > 100);
	assert_int_equal(heard.names_lost, 1);
	assert_int_equal(heard.broken, 1);
	assert_int_equal(heard.owner.id, 9);
	assert_int_equal(heard.sessions_lost, 0);
	assert_int_equal(n_held(&heard), 1);
	assert_answer(&ask, ST_OK);
	assert_true(held_by_name(w, 2, "kept", 2));
}

/* A waiter wants only the locks on bytes that it waits for. */
static void only_who_holds_what_is_waited_for_is_wanted(void **state)
{
	const struct core_name name = {"x", 1};
	struct world *w = *state;
	struct ask ask;

	lock_range(w, 2, "x", 7, EX, (struct core_range){0, 4}, &ask);
	lock_range(w, 2, "x", 8, EX, (struct core_range){10, 14}, &ask);
	settle(w);
	lock_range(w, 3, "x", 9, EX, (struct core_range){3, 3}, &ask);
	settle(w);
	assert_waits(&ask);
	assert_true(core_lock_wanted(core_at(w, 2), name, (struct core_owner){CORE_RECORD, 7}));
	assert_false(core_lock_wanted(core_at(w, 2), name, (struct core_owner){CORE_RECORD, 8}));
	assert_false(core_lock_wanted(core_at(w, 3), name, (struct core_owner){CORE_RECORD, 7}));
	assert_false(core_lock_wanted(core_at(w, 2), name, core_flock_owner(7)));
}

#define node_unit_test(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		node_unit_test(one_of_two_nodes_gets_it),
		node_unit_test(an_interrupted_taking_is_undone_when_it_is_answered),
		node_unit_test(an_interrupted_taking_is_answered_in_time),
		node_unit_test(a_taking_cut_short_leaves_nothing),
		node_unit_test(an_interrupted_link_leaves_the_old_name_only),
		node_unit_test(it_gives_up_sooner_than_others_and_at_once_when_cut_off_for_long),
		node_unit_test(a_value_gives_up_as_soon),
		node_unit_test(a_restart_within_the_ttl_keeps_it),
		node_unit_test(a_restart_leaves_none_whose_maker_was_not_answered),
		node_unit_test(a_restart_leaves_none_whose_maker_was_told_of_a_timeout),
		node_unit_test(makers_are_reported_once_each),
		node_unit_test(a_lost_session_is_not_taken_up),
		node_unit_test(a_session_whose_makers_are_told_meanwhile_ends),
		node_unit_test(a_lost_session_takes_it_and_tells),
		node_unit_test(a_clean_end_ends_it),
		node_unit_test(force_tells_those_who_held),
		node_unit_test(a_grant_that_force_has_taken_already_is_not_told_as_one),
		cmocka_unit_test_setup_teardown(
			a_snapshot_settles_what_is_under_way, setup_small_log, teardown),
		cmocka_unit_test_setup_teardown(
			a_snapshot_tells_of_force, setup_small_log, teardown),
		node_unit_test(only_who_holds_what_is_waited_for_is_wanted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
