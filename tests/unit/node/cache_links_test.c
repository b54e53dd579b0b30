/*
 * cache_links_test.c - values with several names, on several nodes.
 */
#include "core/state/state.h"
#include "tests/unit/node/cache_node_fixture.h"

/* The *_begin() functions do not wait for the answer. */
static void link_begin(
	struct world *w, uint64_t id, uint64_t file, const char *name, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->op = core_cache_link(
		core_at(w, id), file, CORE_CACHE_ROOT, name_of(name), on_done, ret_one);
	flush(w, id);
}

static void rename_begin(struct world *w, uint64_t id, const char *from, const char *to,
	bool exchange, struct one *ret_one)
{
	const struct core_cache_rename req = {.from_dir = CORE_CACHE_ROOT,
		.from = name_of(from),
		.to_dir = CORE_CACHE_ROOT,
		.to = name_of(to),
		.exchange = exchange};

	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->op = core_cache_rename(core_at(w, id), &req, on_done, ret_one);
	flush(w, id);
}

static void remove_begin(struct world *w, uint64_t id, const char *name, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->op = core_cache_remove(
		core_at(w, id), CORE_CACHE_ROOT, name_of(name), false, on_done, ret_one);
	flush(w, id);
}

static void link_now(struct world *w, uint64_t id, uint64_t file, const char *name)
{
	struct one o;

	link_begin(w, id, file, name, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static void every_node_sees_a_value_by_all_its_names(void **state)
{
	struct world *w = *state;
	uint64_t file;
	struct one o;

	assert_value(w, "y", "-"); /* all nodes cache now that there is no y */
	file = create(w, 1, "x", false);
	put(w, 1, file, "one");
	link_now(w, 2, file, "y");
	assert_value(w, "y", "one");
	put(w, 3, file, "two");
	assert_value(w, "x", "two");
	assert_value(w, "y", "two");
	read_begin(w, 2, "y", &o);
	assert_answer(&o, ST_OK);
	assert_int_equal(o.info.file, file);
	assert_int_equal(o.info.links, 2);
	remove_name(w, 2, "y");
	assert_value(w, "y", "-");
	assert_value(w, "x", "two");
}

/* Only node 1 has the bytes when node 2 removes the name by which node 1 has them. */
static void bytes_stay_with_the_names_that_are_left(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);

	link_now(w, 1, file, "y");
	link_now(w, 3, file, "z");
	put(w, 1, file, "unsaved");
	remove_name(w, 2, "x");
	assert_value(w, "x", "-");
	assert_value(w, "y", "unsaved");
	put(w, 3, file, "more");
	remove_name(w, 3, "y");
	assert_value(w, "z", "more");
	remove_name(w, 1, "z");
	assert_value(w, "z", "-");
	assert_int_equal(state_n_values(node_state(node_at(w, 2))), 1);
}

/* Otherwise the value from before the loss would replace a good one. */
static void a_rename_does_not_hide_that_bytes_are_lost(void **state)
{
	struct world *w = *state;
	uint64_t tmp = create(w, 1, "tmp", false);
	struct one o;

	put(w, 1, create(w, 2, "x", false), "good");
	put(w, 1, tmp, "of before");
	pass(w, 2000);
	isolate(w, 1);
	pass(w, TTL_MS - 1000);
	put(w, 1, tmp, "lost");
	rename_begin(w, 1, "tmp", "x", false, &o);
	pass(w, 1500); /* node 1's session ends, and the rename is tried again in the next one */
	heal(w);
	pass(w, 3000);
	assert_answer(&o, ST_LOST);
	assert_value(w, "x", "good");
	rename_begin(w, 1, "tmp", "x", false, &o);
	a_while(w);
	assert_answer(&o, ST_LOST);
	rename_begin(w, 1, "x", "tmp", true, &o);
	a_while(w);
	assert_answer(&o, ST_LOST);
	assert_value(w, "x", "good");
	put(w, 1, tmp, "whole again");
	rename_name(w, 1, "tmp", "x");
	assert_value(w, "x", "whole again");
}

static void a_link_does_not_hide_it_either(void **state)
{
	struct world *w = *state;
	uint64_t tmp = create(w, 1, "tmp", false);
	struct one o;

	put(w, 1, tmp, "of before");
	pass(w, 2000);
	isolate(w, 1);
	put(w, 1, tmp, "lost");
	pass(w, 3 * TTL_MS);
	heal(w);
	pass(w, 3000);
	link_begin(w, 1, tmp, "x", &o);
	a_while(w);
	assert_answer(&o, ST_LOST);
	put(w, 1, tmp, "whole again");
	link_now(w, 1, tmp, "x");
	assert_value(w, "x", "whole again");
}

/* The reader loses its copy with the session, but the writer has written the value back. */
static void a_value_that_was_only_read_can_be_renamed_after_a_cut(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 2, "job", false);
	struct one o;

	put(w, 2, file, "work");
	read_begin(w, 1, "job", &o);
	a_while(w);
	assert_string_equal(o.text, "work");
	isolate(w, 1);
	pass(w, 3 * TTL_MS);
	heal(w);
	pass(w, 3000);
	rename_name(w, 1, "job", "mine");
	assert_value(w, "mine", "work");
}

static void exchanged_names_are_so_for_all(void **state)
{
	struct world *w = *state;
	uint64_t x = create(w, 1, "x", false);
	uint64_t y = create(w, 2, "y", false);
	struct one o;

	put(w, 1, x, "of x");
	put(w, 2, y, "of y");
	link_now(w, 1, y, "z");
	rename_begin(w, 3, "x", "z", true, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_value(w, "x", "of y");
	assert_value(w, "y", "of y");
	assert_value(w, "z", "of x");
}

static void a_symbolic_link_is_read_but_not_written(void **state)
{
	const struct core_cache_create req = {.dir = CORE_CACHE_ROOT,
		.name = name_of("s"),
		.exclusive = true,
		.symlink = name_of("x")};
	const struct core_cache_change owner = {.set = CORE_CACHE_SET_UID, .attr.uid = 5};
	struct world *w = *state;
	struct core_cache_change change;
	struct one o = {0};
	uint64_t file;

	notice(w, 1);
	o.op = core_cache_create(core_at(w, 1), &req, on_done, &o);
	flush(w, 1);
	a_while(w);
	assert_answer(&o, ST_OK);
	file = o.result;
	assert_value(w, "s", "x");
	write_begin(w, 2, file, "y", &change, &o);
	a_while(w);
	assert_answer(&o, ST_DENIED);
	begin(w, 2, "s", file, &owner, &o); /* lchown(2) */
	a_while(w);
	assert_answer(&o, ST_OK);
	pass(w, 2000);
	read_begin(w, 3, "s", &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_true(o.info.symlink);
	assert_int_equal(o.info.attr.uid, 5);
	assert_string_equal(o.text, "x");
}

/* The node that removes the name has not applied the link yet, so it does not know which value the
 * name stands for. Nodes that have the line of this value must give it back all the same. */
static void a_name_that_another_node_has_just_added_is_removed_for_all(void **state)
{
	struct world *w = *state;
	uint64_t leader = leader_of(w);
	uint64_t a = leader % 3 + 1;
	uint64_t b = 6 - leader - a;
	uint64_t file = create(w, leader, "x", false);
	struct core_cache_info info;
	struct one removal, reader;

	keep(w, leader, a, WIRE__FRAME__BODY_RAFT);
	link_now(w, leader, file, "y");
	remove_begin(w, a, "y", &removal);
	a_while(w);
	assert_int_equal(removal.answers, 0);
	assert_int_equal(
		core_cache_find(core_at(w, b), CORE_CACHE_ROOT, name_of("y"), &info), ST_WAITING);
	read_begin(w, b, "y", &reader);
	a_while(w);
	assert_int_equal(
		core_cache_find(core_at(w, b), CORE_CACHE_ROOT, name_of("y"), &info), ST_OK);
	keep(w, leader, b, WIRE__FRAME__BODY_RAFT);
	(void)release(w, leader, a);
	a_while(w);
	assert_answer(&removal, ST_OK);
	assert_int_equal(
		core_cache_find(core_at(w, b), CORE_CACHE_ROOT, name_of("y"), &info), ST_WAITING);
	(void)release(w, leader, b);
	a_while(w);
	assert_value(w, "y", "-");
	assert_value(w, "x", "");
}

/* --- members of older releases -------------------------------------------------------------- */

/* As in a cluster that was stopped under an early release: the member can only come back upgraded.
 */
static void links_do_not_wait_for_a_member_that_is_down(void **state)
{
	struct world *w = *state;
	uint64_t leader = leader_of(w);
	uint64_t old = leader % 3 + 1;
	uint64_t file = create(w, leader, "x", false);
	uint64_t index;

	crash(w, old);
	opens_as_older_release(w, old, leader, 0);
	pass(w, 8000);
	link_now(w, leader, file, "y");
	index = state_index(node_state(node_at(w, leader)));
	restart(w, old);
	(void)settled_leader(w);
	a_while(w);
	assert_value(w, "y", "");
	/* The other members have reported again which commands they can apply, each once. */
	assert_in_range(state_index(node_state(node_at(w, leader))) - index, 1, 8);
}

/* --- all at once ---------------------------------------------------------------------------- */

#define AT_ONCE 4u
#define ROUNDS 500u

static const char *const names[] = {"a", "b", "c", "d"};

static uint64_t draw(uint64_t *seed, uint64_t n)
{
	*seed = *seed * 6364136223846793005u + 1442695040888963407u;
	return (*seed >> 33) % n;
}

static const struct value *behind(struct world *w, uint64_t id, const char *name)
{
	return state_value_named(node_state(node_at(w, id)), CORE_CACHE_ROOT, name_of(name));
}

static void create_begin(struct world *w, uint64_t id, const char *name, struct one *ret_one)
{
	const struct core_cache_create req = {.dir = CORE_CACHE_ROOT, .name = name_of(name)};

	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->op = core_cache_create(core_at(w, id), &req, on_done, ret_one);
	flush(w, id);
}

static void begin_something(struct world *w, uint64_t id, uint64_t *seed, struct one *ret_one)
{
	const char *a = names[draw(seed, ARRAY_SIZE(names))];
	const char *b = names[draw(seed, ARRAY_SIZE(names))];
	const struct value *v = behind(w, id, b);

	switch (draw(seed, 6)) {
	case 0:
		create_begin(w, id, a, ret_one);
		break;
	case 1:
		remove_begin(w, id, a, ret_one);
		break;
	case 2:
	case 3:
		link_begin(w, id, v != NULL ? v->file : 4711, a, ret_one);
		break;
	default:
		rename_begin(w, id, a, b, draw(seed, 2), ret_one);
		break;
	}
}

static unsigned n_answered(const struct one *all, unsigned begun)
{
	unsigned n = 0;

	for (unsigned i = 0; i < begun; i++) {
		n += all[i].answers;
	}
	return n;
}

/* A node that has not heard of the last changes must answer with the present state, or wait.
 * Returns how many names it has answered for. */
static unsigned assert_reads_are_true(struct world *w, uint64_t late, uint64_t leader)
{
	unsigned answered = 0;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		const struct value *v = behind(w, leader, names[i]);
		struct core_cache_info info;
		enum status st;

		notice(w, late);
		st = core_cache_find(core_at(w, late), CORE_CACHE_ROOT, name_of(names[i]), &info);
		answered += st != ST_WAITING;
		if (st == ST_OK) {
			assert_non_null(v);
			assert_int_equal(info.file, v->file);
			assert_int_equal(info.links, 1 + v->rare->n_further);
		} else if (st == ST_NOT_FOUND) {
			assert_null(v);
		}
	}
	return answered;
}

/* When one node writes a value by one name, all nodes must read the new bytes by all its names. */
static void assert_coherent(struct world *w, uint64_t id, const char *text)
{
	uint64_t file = 0;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		const struct value *v = behind(w, id, names[i]);

		if (v != NULL && file == 0) {
			file = v->file;
			put(w, id, file, text);
		}
		if (v == NULL || v->file == file) {
			assert_value(w, names[i], v == NULL ? "-" : text);
		}
	}
}

/* Each change needs lines that other changes have or wait for, and meanwhile the names come to
 * stand for other values. */
static void changes_of_the_same_names_do_not_get_in_each_others_way(void **state)
{
	struct world *w = *state;
	uint64_t seed = 3;
	unsigned answered = 0;

	for (unsigned round = 0; round < ROUNDS; round++) {
		uint64_t leader = settled_leader(w);
		uint64_t late = 1 + (leader + draw(&seed, 2)) % 3;
		unsigned begun = 1 + (unsigned)draw(&seed, AT_ONCE);
		struct one all[AT_ONCE];
		char text[16];

		keep(w, leader, late, WIRE__FRAME__BODY_RAFT);
		for (unsigned i = 0; i < begun; i++) {
			begin_something(w, 1 + draw(&seed, 3), &seed, &all[i]);
			settle(w);
		}
		if (n_answered(all, begun) == begun) {
			answered += assert_reads_are_true(w, late, leader);
		}
		(void)release(w, leader, late);
		pass(w, 300);
		assert_int_equal(n_answered(all, begun), begun);
		for (unsigned i = 0; i < begun; i++) {
			assert_int_not_equal(all[i].status, ST_TIMEOUT);
		}
		(void)snprintf(text, sizeof text, "%u", round);
		assert_coherent(w, 1 + draw(&seed, 3), text);
	}
	assert_true(answered > ROUNDS / 10); /* otherwise nothing was tested */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(every_node_sees_a_value_by_all_its_names),
		cache_test(bytes_stay_with_the_names_that_are_left),
		cache_test(a_rename_does_not_hide_that_bytes_are_lost),
		cache_test(a_link_does_not_hide_it_either),
		cache_test(a_value_that_was_only_read_can_be_renamed_after_a_cut),
		cache_test(exchanged_names_are_so_for_all),
		cache_test(a_symbolic_link_is_read_but_not_written),
		cache_test(a_name_that_another_node_has_just_added_is_removed_for_all),
		cache_test(links_do_not_wait_for_a_member_that_is_down),
		cache_test(changes_of_the_same_names_do_not_get_in_each_others_way),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
