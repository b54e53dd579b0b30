/*
 * cache_commit_test.c - commits on several nodes: their lines, their limits, and their ends.
 */
#include "core/base/base.h"
#include "core/state/values/stage.h"
#include "include/coordfs/cache/commit.h"
#include "tests/unit/node/cache_node_fixture.h"

struct attempt {
	struct world *w;
	uint64_t id;
	struct core_commit *commit; /* owned */
	unsigned answers;
	enum status status;
	enum core_commit_miss miss;
};

static void on_commit(void *arg, const struct core_commit_result *result)
{
	struct attempt *a = arg;

	a->answers++;
	a->status = result->status;
	a->miss = result->miss;
}

static struct attempt commit_at(struct world *w, uint64_t id)
{
	const struct core_commit_user user = {.mode = 0644, .privileged = true};

	notice(w, id);
	return (struct attempt){w, id, core_commit_new(core_at(w, id), &user)};
}

static void writes(struct attempt *a, const char *key, const char *text)
{
	core_commit_write(a->commit,
		&(struct core_commit_write){name_of(key), .bytes = text, .len = strlen(text)});
}

static void requires_version(struct attempt *a, const char *key, uint64_t version)
{
	core_commit_require(a->commit, &(struct core_commit_condition){name_of(key),
					       .has_version = true, .version = version});
}

static void run(struct attempt *a)
{
	a->answers = 0;
	core_commit_run(a->commit, on_commit, a);
	flush(a->w, a->id);
}

static void end(struct attempt *a, enum status st, enum core_commit_miss miss)
{
	a_while(a->w);
	assert_answer(a, st);
	assert_int_equal(a->miss, miss);
	core_commit_free(TAKE(a->commit));
	a_while(a->w);
}

static void succeeds(struct attempt *a)
{
	run(a);
	end(a, ST_OK, CORE_COMMIT_NO_MISS);
}

static uint64_t version_of(struct world *w, uint64_t id, const char *name)
{
	struct one o;

	read_begin(w, id, name, &o);
	settle(w);
	assert_answer(&o, ST_OK);
	return o.info.version;
}

static const struct state *state_at(struct world *w, uint64_t id)
{
	return node_state(node_at(w, id));
}

static size_t n_staged(struct world *w, uint64_t id)
{
	size_t n = 0;

	for (const struct value *v = state_values(state_at(w, id)); v != NULL; v = v->next) {
		n += value_is_staged(v);
	}
	return n;
}

/* Checks V38. */
static void a_condition_sees_a_write_that_only_another_node_has(void **state)
{
	struct world *w = *state;
	const uint64_t file = create(w, 1, "a", false);
	struct core_commit_condition found;
	struct attempt a;
	uint64_t version;

	put(w, 1, file, "one");
	version = version_of(w, 2, "a");
	put(w, 3, file, "two");
	a = commit_at(w, 2);
	requires_version(&a, "a", version);
	writes(&a, "b", "refused");
	run(&a);
	settle(w);
	assert_true(core_commit_found(a.commit, 0, &found));
	assert_int_equal(found.version, version_of(w, 3, "a"));
	end(&a, ST_DENIED, CORE_COMMIT_STALE);
	assert_value(w, "b", "-");
	assert_int_equal(n_staged(w, 1), 0);
	a = commit_at(w, 2);
	requires_version(&a, "a", found.version);
	requires_version(&a, "b", 0);
	writes(&a, "b", "done");
	succeeds(&a);
	assert_value(w, "b", "done");
}

/* Checks V38. The commit has begun with the line of the free name. */
static void a_condition_sees_such_a_write_in_a_directory_that_has_just_moved(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), id = leader % 3 + 1;
	struct attempt a = commit_at(w, leader);
	const struct value *v;

	writes(&a, "next/a", "one");
	succeeds(&a);
	v = state_name(state_at(w, leader), CORE_CACHE_ROOT, name_of("next"));
	v = state_name(state_at(w, leader), v->file, name_of("a"));
	keep(w, leader, id, WIRE__FRAME__BODY_RAFT);
	rename_name(w, leader, "next", "now");
	put(w, leader, v->file, "two");
	a = commit_at(w, id);
	requires_version(&a, "now/a", v->version);
	writes(&a, "b", "refused");
	run(&a);
	settle(w);
	(void)release(w, leader, id);
	end(&a, ST_DENIED, CORE_COMMIT_STALE);
}

/* The staged values and the commit go to the leader in one frame. */
static void a_node_that_has_the_lines_needs_one_round(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), id = leader % 3 + 1;

	for (unsigned round = 0; round < 2; round++) {
		struct attempt a = commit_at(w, id);

		writes(&a, "a", "1");
		writes(&a, "b", "2");
		keep(w, id, leader, round == 1 ? WIRE__FRAME__BODY_PROPOSE : 0);
		run(&a);
		settle(w);
		if (round == 1) {
			assert_int_equal(a.answers, 0);
			give_copies(w, id, leader);
			settle(w);
			assert_int_equal(release(w, id, leader), 1);
		}
		assert_int_equal(a.answers, 1);
		end(&a, ST_OK, CORE_COMMIT_NO_MISS);
	}
}

/* Checks V37. Another node shows a new directory without asking anybody. */
static void the_committing_node_reads_no_old_value_while_others_may_have_the_commit(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), id = leader % 3 + 1;
	struct attempt a;
	struct one o;

	put(w, id, create(w, id, "a", false), "old");
	a = commit_at(w, id);
	writes(&a, "a", "new");
	writes(&a, "dir/b", "new");
	keep(w, leader, id, WIRE__FRAME__BODY_RAFT);
	run(&a);
	settle(w);
	assert_non_null(state_name(state_at(w, leader), CORE_CACHE_ROOT, name_of("dir")));
	read_begin(w, id, "a", &o);
	assert_int_equal(o.answers, 0);
	(void)release(w, leader, id);
	end(&a, ST_OK, CORE_COMMIT_NO_MISS);
	assert_string_equal(o.text, "new");
}

static void commits_that_name_their_keys_in_another_order_do_not_deadlock(void **state)
{
	struct world *w = *state;
	struct attempt all[3];
	char name[16];

	for (unsigned i = 0; i < 3; i++) {
		all[i] = commit_at(w, i + 1);
		for (unsigned k = 0; k < 20; k++) {
			(void)snprintf(name, sizeof name, "%u", (k * 3 + i * 7) % 20);
			writes(&all[i], name, (const char[]){(char)('a' + i), '\0'});
		}
		run(&all[i]);
	}
	for (unsigned i = 0; i < 3; i++) {
		end(&all[i], ST_OK, CORE_COMMIT_NO_MISS);
	}
	assert_int_equal(version_of(w, 1, "0") >> VALUE_VERSION_SHIFT,
		version_of(w, 2, "19") >> VALUE_VERSION_SHIFT);
}

/* Checks V40. */
static void a_new_directory_is_one_change_and_more_changes_are_refused(void **state)
{
	struct world *w = *state;
	char key[32];

	for (unsigned round = 0; round < 3; round++) {
		const unsigned count = CORE_COMMIT_CHANGES_MAX + (round < 2);
		const uint64_t index = state_index(state_at(w, 2));
		struct attempt a = commit_at(w, 2);

		for (unsigned i = 0; i < count; i++) {
			(void)snprintf(key, sizeof key, "app/%u", i);
			writes(&a, key, "x");
		}
		run(&a);
		pass(w, 1000);
		end(&a, round == 1 ? ST_TOO_BIG : ST_OK, CORE_COMMIT_NO_MISS);
		assert_true(round != 1 || state_index(state_at(w, 2)) == index);
	}
	assert_int_equal(state_n_values(state_at(w, 1)), CORE_COMMIT_CHANGES_MAX + 3);
}

static void a_small_commit_does_not_wait_behind_all_values_of_a_large_one(void **state)
{
	struct world *w = *state;
	struct attempt large = commit_at(w, 2), small = commit_at(w, 2);
	const uint64_t index = state_index(state_at(w, 2));
	char key[32];

	for (unsigned i = 1; i < CORE_COMMIT_PART_MAX; i++) {
		(void)snprintf(key, sizeof key, "app/%u", i);
		writes(&large, key, "x");
	}
	writes(&small, "small/a", "x");
	run(&large);
	run(&small);
	pass(w, 1000);
	assert_answer(&small, ST_OK);
	assert_in_range(core_commit_version(small.commit, 0) >> VALUE_VERSION_SHIFT, index,
		index + CORE_COMMIT_PART_MAX * 3 / 4);
	end(&small, ST_OK, CORE_COMMIT_NO_MISS);
	end(&large, ST_OK, CORE_COMMIT_NO_MISS);
}

static void many_large_commits_wait_for_room_and_others_do_not(void **state)
{
	static const char bytes[256 << 10];
	struct world *w = *state;
	const uint64_t index = state_index(state_at(w, 2));
	struct attempt large[30], small, other = {w, 2};
	char key[32];

	for (unsigned i = 0; i < ARRAY_SIZE(large); i++) {
		(void)snprintf(key, sizeof key, "large%u", i);
		large[i] = commit_at(w, 2);
		core_commit_write(large[i].commit, &(struct core_commit_write){name_of(key),
							   .bytes = bytes, .len = sizeof bytes});
		core_commit_run(large[i].commit, on_commit, &large[i]);
	}
	small = commit_at(w, 2);
	writes(&small, "small/a", "x");
	other.commit = core_commit_new(
		core_at(w, 2), &(struct core_commit_user){.uid = 1, .privileged = true});
	core_commit_write(other.commit,
		&(struct core_commit_write){name_of("other"), .bytes = bytes, .len = sizeof bytes});
	core_commit_run(other.commit, on_commit, &other);
	run(&small);
	settle(w); /* without a tick */
	assert_answer(&other, ST_OK);
	assert_in_range(core_commit_version(other.commit, 0) >> VALUE_VERSION_SHIFT, index,
		index + ARRAY_SIZE(large));
	core_commit_free(other.commit);
	assert_answer(&small, ST_OK);
	assert_in_range(core_commit_version(small.commit, 0) >> VALUE_VERSION_SHIFT, index,
		index + ARRAY_SIZE(large));
	core_commit_free(small.commit);
	for (unsigned i = 0; i < ARRAY_SIZE(large); i++) {
		assert_answer(&large[i], ST_OK);
		core_commit_free(large[i].commit);
	}
}

static void a_directory_that_comes_between_the_parts_refuses_the_commit(void **state)
{
	struct world *w = *state;
	struct attempt slow = commit_at(w, 1), fast = commit_at(w, 2);

	writes(&slow, "app/a", "slow");
	core_commit_stage(slow.commit, on_commit, &slow);
	a_while(w);
	assert_answer(&slow, ST_OK);
	assert_int_equal(n_staged(w, 3), 2);
	writes(&fast, "app/b", "fast");
	succeeds(&fast);
	run(&slow);
	end(&slow, ST_DENIED, CORE_COMMIT_MOVED);
	assert_int_equal(n_staged(w, 3), 0);
}

/* Checks V40. */
static void the_parts_go_with_the_session(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), id = leader % 3 + 1;
	struct attempt a = commit_at(w, id);

	writes(&a, "a", "first");
	core_commit_stage(a.commit, on_commit, &a);
	a_while(w);
	isolate(w, id);
	pass_coarsely(w, 2 * TTL_MS);
	assert_int_equal(n_staged(w, leader), 0);
	heal(w);
	(void)settled_leader(w);
	writes(&a, "b", "second");
	run(&a);
	end(&a, ST_LOST, CORE_COMMIT_NO_MISS);
	assert_value(w, "b", "-");
}

/* Checks V40. */
static void a_commit_is_refused_beside_an_older_release(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), old = leader % 3 + 1;
	struct attempt a;

	crash(w, old);
	opens_as_older_release(w, old, leader, WIRE_FORMAT_HISTORY);
	pass_coarsely(w, 2 * TTL_MS);
	assert_false(core_commit_is_possible(core_at(w, leader)));
	a = commit_at(w, leader);
	writes(&a, "a", "early");
	run(&a);
	end(&a, ST_TOO_OLD, CORE_COMMIT_NO_MISS);
	assert_true(state_format(state_at(w, leader)) < WIRE_FORMAT_COMMITS);
	restart(w, old);
	(void)settled_leader(w);
	a_while(w);
	a = commit_at(w, leader);
	writes(&a, "a", "in time");
	succeeds(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(a_condition_sees_a_write_that_only_another_node_has),
		cache_test(a_condition_sees_such_a_write_in_a_directory_that_has_just_moved),
		cache_test(a_node_that_has_the_lines_needs_one_round),
		cache_test(the_committing_node_reads_no_old_value_while_others_may_have_the_commit),
		cache_test(commits_that_name_their_keys_in_another_order_do_not_deadlock),
		cache_test(a_new_directory_is_one_change_and_more_changes_are_refused),
		cache_test(a_small_commit_does_not_wait_behind_all_values_of_a_large_one),
		cache_test(many_large_commits_wait_for_room_and_others_do_not),
		cache_test(a_directory_that_comes_between_the_parts_refuses_the_commit),
		cache_test(the_parts_go_with_the_session),
		cache_test(a_commit_is_refused_beside_an_older_release),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
