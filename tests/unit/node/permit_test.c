/*
 * permit_test.c - costly commands come one at a time, and others neither wait for them nor lose
 * their leases. All work is counted, and all time is virtual.
 */
#include "core/base/base.h"
#include "core/history/internal.h"
#include "core/state/history/history.h"
#include "core/state/values/value.h"
#include "core/state/work.h"
#include "include/coordfs/author.h"
#include "tests/unit/node/cache_node_fixture.h"

#define NAMES 200u
#define FLOOD 30u /* requests on each node */
#define SLICE 1024u

struct scene {
	struct world *w;
	uint64_t app; /* a kept directory of NAMES names */
	unsigned answered;
};

struct forgetting {
	struct scene *of;
	struct core_history_op *op;
	unsigned place; /* in the order of all answers, from 1 on; 0: it waits */
};

static void on_forgotten(void *arg, const struct history_answer *a)
{
	struct forgetting *f = arg;

	assert_int_equal(a->status, ST_OK);
	f->place = ++f->of->answered;
}

static void forget(struct scene *s, uint64_t id, uint32_t uid, struct forgetting *ret_f)
{
	CORE_ACT_AS(core_at(s->w, id), (&(struct core_author){.uid = uid, .has_uid = true}));

	*ret_f = (struct forgetting){s};
	ret_f->op = core_history_erase(core_at(s->w, id), name_of("app"),
		(struct history_user){.privileged = true}, on_forgotten, ret_f);
}

static uint64_t make_in(struct world *w, uint64_t dir, const char *name)
{
	const struct core_cache_create req = {.dir = dir, .name = name_of(name), .directory = true};
	struct one o = {0};

	o.op = core_cache_create(core_at(w, 1), &req, on_done, &o);
	settle(w);
	assert_answer(&o, ST_OK);
	return o.result;
}

static void move(struct scene *s, uint64_t id, bool back, struct one *ret_one)
{
	const struct core_cache_rename req = {.from_dir = CORE_CACHE_ROOT,
		.from = name_of(back ? "away" : "app"),
		.to_dir = CORE_CACHE_ROOT,
		.to = name_of(back ? "app" : "away")};

	*ret_one = (struct one){0};
	ret_one->op = core_cache_rename(core_at(s->w, id), &req, on_done, ret_one);
}

static void move_there_and_back(struct scene *s)
{
	struct one o;

	for (unsigned back = 0; back <= 1; back++) {
		move(s, 1, back, &o);
		a_while(s->w);
		assert_answer(&o, ST_OK);
	}
}

static int scene_new(void **state)
{
	struct scene *s = *state = xcalloc(1, sizeof *s);
	struct forgetting set = {s};
	char name[16];

	s->w = world_new_with(3, false);
	(void)settled_leader(s->w);
	a_while(s->w);
	s->app = make_in(s->w, CORE_CACHE_ROOT, "app");
	for (unsigned i = 1; i < NAMES; i++) {
		(void)snprintf(name, sizeof name, "%u", i);
		(void)make_in(s->w, s->app, name);
	}
	(void)core_history_set(core_at(s->w, 1),
		&(struct history_setting){name_of("app"), .keep_ms = 3600000},
		(struct history_user){.privileged = true}, on_forgotten, &set);
	a_while(s->w);
	assert_int_equal(set.place, 1);
	s->answered = 0;
	move_there_and_back(s);
	return 0;
}

static int scene_free(void **state)
{
	struct scene *s = *state;

	world_free(s->w);
	free(s);
	return 0;
}

/* Checks C24. */
static void a_flood_from_all_nodes_is_admitted_one_at_a_time_and_a_lock_passes_it(void **state)
{
	struct scene *s = *state;
	struct forgetting all[3 * FLOOD];
	struct ask ask;

	for (unsigned i = 0; i < 3 * FLOOD; i++) {
		forget(s, 1 + i % 3, 1, &all[i]);
	}
	for (unsigned owner = 1; s->answered < 3 * FLOOD; owner++) {
		const unsigned before = s->answered;

		assert_true(owner < 20 * FLOOD);
		pass(s->w, 1);
		lock(s->w, 1 + owner % 3, "other", owner, EX, &ask);
		settle(s->w);
		assert_answer(&ask, ST_OK);
		unlock(s->w, 1 + owner % 3, "other", owner);
		assert_in_range(s->answered - before, 0, 1);
	}
	for (unsigned id = 0; id < 3; id++) {
		assert_in_range(all[id].place, 1, 4); /* the nodes take turns */
	}
}

static void the_users_of_a_node_take_turns(void **state)
{
	struct scene *s = *state;
	struct forgetting flood[FLOOD], other;

	for (unsigned i = 0; i < FLOOD; i++) {
		forget(s, 2, 1, &flood[i]);
	}
	settle(s->w);
	forget(s, 2, 2, &other);
	pass(s->w, 100 * FLOOD);
	assert_int_equal(s->answered, FLOOD + 1);
	assert_int_equal(other.place, 2);
}

static uint64_t follower(struct world *w)
{
	return leader_of(w) % 3 + 1;
}

/* Otherwise callers that go away at once could fill the log with costly commands. */
static void the_permit_outlasts_a_caller_that_has_gone(void **state)
{
	struct scene *s = *state;
	const uint64_t id = follower(s->w), leader = leader_of(s->w);
	struct one first, second;

	keep(s->w, id, leader, WIRE__FRAME__BODY_PROPOSE);
	move(s, id, false, &first);
	a_while(s->w);
	assert_false(core_cache_has_not_begun(first.op));
	core_cache_forget(core_at(s->w, id), first.op);
	move(s, leader, false, &second);
	pass(s->w, 400);
	assert_true(core_cache_has_not_begun(second.op));
	(void)release(s->w, id, leader);
	pass(s->w, 900); /* the rest is three times as long, up to a second */
	assert_waits(&second);
	pass(s->w, 200);
	assert_answer(&second, ST_NOT_FOUND);
}

/* Otherwise all erasures whose flushes were slow would go into the log together. */
static void an_erasure_whose_flush_outlasts_the_permit_waits_again(void **state)
{
	struct scene *s = *state;
	const uint64_t id = follower(s->w), leader = leader_of(s->w);
	struct forgetting all[2];

	forget(s, id, 1, &all[0]);
	a_while(s->w); /* the node has the line now */
	s->answered = 0;
	keep(s->w, leader, id, WIRE__FRAME__BODY_KEEP_ALIVE_ACK); /* a flush catches up first */
	forget(s, id, 1, &all[0]);
	forget(s, id, 1, &all[1]);
	pass(s->w, 3500);
	assert_int_equal(s->answered, 0);
	(void)release(s->w, leader, id);
	for (unsigned ms = 0; s->answered < 2; ms++) {
		const unsigned before = s->answered;

		assert_true(ms < 2000);
		pass(s->w, 1);
		assert_in_range(s->answered - before, 0, 1);
	}
}

static void the_permit_of_a_dead_node_ends_with_its_session(void **state)
{
	struct scene *s = *state;
	const uint64_t id = follower(s->w);
	struct forgetting dead;
	struct one o;

	forget(s, id, 1, &dead);
	settle(s->w);
	crash(s->w, id);
	move(s, leader_of(s->w), false, &o);
	pass(s->w, TTL_MS + 1000);
	assert_answer(&o, ST_OK);
}

static void add_names(struct world *w, uint64_t file, unsigned names)
{
	struct one o = {0};
	char name[16];

	for (unsigned i = 1; i < names; i++) {
		(void)snprintf(name, sizeof name, "link%u", i);
		o = (struct one){0};
		o.op = core_cache_link(
			core_at(w, 1), file, CORE_CACHE_ROOT, name_of(name), on_done, &o);
		pass(w, 20);
		assert_answer(&o, ST_OK);
	}
}

static void each_write_back_of_a_value_with_many_names_needs_the_permit(void **state)
{
	struct scene *s = *state;
	const uint64_t file = create(s->w, 1, "value", false);
	const struct core_cache_change change = {.bytes = "x", .len = 1};
	struct core *core = core_at(s->w, 1);
	struct one o;

	add_names(s->w, file, (unsigned)s->w->options.costly_names);
	a_while(s->w);
	for (unsigned i = 0; i < 2; i++) {
		assert_int_equal(core_cache_change(core, file, &change, NULL), ST_WAITING);
		put(s->w, 1, file, "y");
		assert_int_equal(core_cache_change(core, file, &change, NULL), ST_OK);
		sync_begin(s->w, 1, file, &o);
		a_while(s->w);
		assert_answer(&o, ST_OK);
	}
	assert_value(s->w, "link1", "x");
}

static void a_value_gets_no_more_names_than_the_limit(void **state)
{
	struct world *w = world_new(1);
	Wire__ValueLink link = WIRE__VALUE_LINK__INIT;
	struct one o = {0};
	char name[16];

	(void)settled_leader(w);
	link.file = create(w, 1, "value", false);
	link.dir = CORE_CACHE_ROOT;
	for (unsigned i = 2; i < CORE_CACHE_LINKS_MAX; i++) {
		link.name = wire_name(name, (size_t)snprintf(name, sizeof name, "%u", i));
		(void)submit_command(
			node_at(w, 1), WIRE_COMMAND(VALUE_LINK, value_link, &link), NULL);
	}
	a_while(w);
	for (unsigned i = 0; i < 2; i++) {
		o = (struct one){0};
		o.op = core_cache_link(core_at(w, 1), link.file, CORE_CACHE_ROOT,
			name_of(i == 0 ? "last" : "more"), on_done, &o);
		pass(w, 200);
		assert_answer(&o, i == 0 ? ST_OK : ST_TOO_BIG);
	}
	world_free(w);
}

/* One turn of each node takes 20 ms, and applies one slice. */
static void slow_turn(struct world *w)
{
	sleep_ms(w, 20);
	for (uint64_t id = 1; id <= 3; id++) {
		const uint64_t before = state_work(node_state(node_at(w, id)));

		tick(w, id);
		(void)disk_work(&w->boxes[id]);
		hand_over(w, id);
		flush(w, id);
		assert_in_range(state_work(node_state(node_at(w, id))) - before, 0, 2 * SLICE);
	}
}

/* As if a client of an older release had sent the commands, which needs no permit. Checks C24. */
static void leases_are_renewed_while_a_backlog_of_costly_commands_is_applied(void **state)
{
	struct scene *s = *state;
	const uint64_t term = node_term(node_at(s->w, 1)), began_ms = s->w->now;
	Wire__ValueRename w = WIRE__VALUE_RENAME__INIT;
	uint64_t seq = 0;

	for (uint64_t id = 1; id <= 3; id++) {
		node_at(s->w, id)->o.work_slice = SLICE;
	}
	w.from_dir = w.to_dir = CORE_CACHE_ROOT;
	for (unsigned i = 0; i < FLOOD; i++) {
		w.from = i % 2 == 0 ? wire_name("app", 3) : wire_name("away", 4);
		w.to = i % 2 == 0 ? wire_name("away", 4) : wire_name("app", 3);
		seq = submit_command(
			node_at(s->w, 1), WIRE_COMMAND(VALUE_RENAME, value_rename, &w), NULL);
	}
	while (submit_is_under_way(node_at(s->w, 1), seq)) {
		slow_turn(s->w);
	}
	assert_true(s->w->now - began_ms > 2 * TTL_MS);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_int_equal(s->w->boxes[id].lost, 0);
		assert_int_equal(node_term(node_at(s->w, id)), term);
	}
}

/* Checks C24. */
static void work_counts_towards_the_next_snapshot(void **state)
{
	struct scene *s = *state;
	const uint64_t index = state_index(node_state(node_at(s->w, 1)));

	assert_int_equal(s->w->boxes[3].snapshot_index, 0);
	crash(s->w, 3);
	s->w->options.snapshot_log_bytes = 1u << 20;
	restart(s->w, 3);
	pass(s->w, TTL_MS + 1000);
	for (unsigned i = 0; i < FLOOD; i++) {
		move_there_and_back(s);
	}
	assert_true(s->w->boxes[3].snapshot_index > index);
}

/* Otherwise each snapshot of a large history makes the next one due. */
static void an_idle_cluster_takes_no_further_snapshot(void **state)
{
	struct scene *s = *state;
	uint64_t index;

	crash(s->w, 3);
	s->w->options.snapshot_log_bytes = NAMES * WORK_OF_OBJECT;
	restart(s->w, 3);
	pass(s->w, TTL_MS + 1000);
	move_there_and_back(s);
	pass(s->w, TTL_MS);
	index = s->w->boxes[3].snapshot_index;
	assert_int_not_equal(index, 0);
	pass(s->w, TTL_MS);
	assert_int_equal(s->w->boxes[3].snapshot_index, index);
}

/* Give the listing the rest of a turn, which is enough for half of the names of the directory. */
static bool list_a_little(struct history_flush *f)
{
	size_t examined = HISTORY_EXAMINED_MAX - NAMES / 2;
	const bool is_done = history_flush_list(f, &examined);

	assert_true(examined <= HISTORY_EXAMINED_MAX + 1);
	return is_done;
}

static void an_erasure_lists_in_slices_and_finds_a_directory_that_moves_meanwhile(void **state)
{
	struct scene *s = *state;
	const struct state *known = node_state(node_at(s->w, 2));
	const uint64_t first = state_value_named(known, s->app, name_of("1"))->file;
	const uint64_t last = make_in(s->w, s->app, "last");
	const struct core_cache_create create = {
		.dir = make_in(s->w, last, "sub"), .name = name_of("secret"), .attr.mode = 0644};
	const struct core_cache_rename rename = {
		.from_dir = last, .from = name_of("sub"), .to_dir = first, .to = name_of("sub")};
	struct one made = {0}, written, moved = {0};
	struct core_cache_change change;
	struct history_flush *f;

	made.op = core_cache_create(core_at(s->w, 1), &create, on_done, &made);
	a_while(s->w);
	write_begin(s->w, 1, made.result, "new", &change, &written);
	settle(s->w);
	assert_answer(&written, ST_OK);

	f = history_flush_begin(node_at(s->w, 2), name_of("app"));
	settle(s->w);
	for (unsigned i = 0; i < 3; i++) {
		assert_false(list_a_little(f));
	}
	moved.op = core_cache_rename(core_at(s->w, 1), &rename, on_done, &moved);
	settle(s->w);
	assert_answer(&moved, ST_OK);
	assert_int_equal(core_data_size(state_value(known, made.result)->data), 0);
	while (!list_a_little(f)) {
		assert_int_equal(history_flush_result(f), ST_WAITING);
	}
	settle(s->w);
	assert_int_equal(history_flush_result(f), ST_OK);
	assert_int_equal(core_data_size(state_value(known, made.result)->data), 3);
	history_flush_free(f);
}

#define scene_test(name) cmocka_unit_test_setup_teardown(name, scene_new, scene_free)

int main(void)
{
	const struct CMUnitTest tests[] = {
		scene_test(a_flood_from_all_nodes_is_admitted_one_at_a_time_and_a_lock_passes_it),
		scene_test(the_users_of_a_node_take_turns),
		scene_test(the_permit_outlasts_a_caller_that_has_gone),
		scene_test(an_erasure_whose_flush_outlasts_the_permit_waits_again),
		scene_test(the_permit_of_a_dead_node_ends_with_its_session),
		scene_test(each_write_back_of_a_value_with_many_names_needs_the_permit),
		cmocka_unit_test(a_value_gets_no_more_names_than_the_limit),
		scene_test(leases_are_renewed_while_a_backlog_of_costly_commands_is_applied),
		scene_test(work_counts_towards_the_next_snapshot),
		scene_test(an_idle_cluster_takes_no_further_snapshot),
		scene_test(an_erasure_lists_in_slices_and_finds_a_directory_that_moves_meanwhile),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
