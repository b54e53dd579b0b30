/*
 * cache_room_test.c - what values and their lines may take when room is short, and over time.
 */
#include "tests/unit/node/cache_node_fixture.h"

#include "core/cache/internal.h"

static enum status try_create(
	struct world *w, uint64_t dir, const char *name, bool directory, uint64_t *ret_file)
{
	const struct core_cache_create request = {
		.dir = dir, .name = name_of(name), .directory = directory};
	struct one o = {.w = w, .id = 1};

	notice(w, 1);
	o.op = core_cache_create(core_at(w, 1), &request, on_done, &o);
	flush(w, 1);
	a_while(w);
	assert_int_equal(o.answers, 1);
	*ret_file = o.result;
	return o.status;
}

static void a_full_store_takes_a_limited_number_of_records_and_no_other_name(void **state)
{
	struct world *w = *state;
	uint64_t dir, file;
	char name[16];

	node_at(w, 1)->o.store_quota = 1;
	assert_int_equal(try_create(w, CORE_CACHE_ROOT, "other", true, &file), ST_NO_SPACE);
	assert_int_equal(try_create(w, CORE_CACHE_ROOT, "once-per-day", false, &file), ST_NO_SPACE);
	assert_int_equal(try_create(w, CORE_CACHE_ROOT, "once-per-day", true, &dir), ST_OK);
	assert_int_equal(try_create(w, dir, "once-per-day", true, &file), ST_NO_SPACE);
	for (unsigned i = 0; i <= 256; i++) {
		(void)snprintf(name, sizeof name, "job%u", i);
		assert_int_equal(
			try_create(w, dir, name, false, &file), i < 256 ? ST_OK : ST_NO_SPACE);
	}
}

/* The leader's disk may fill up between the open(2) and the write(2). */
static void a_full_disk_lets_a_writer_put_the_value_back(void **state)
{
	struct world *w = *state;
	const uint64_t file = create(w, 1, "x", false);
	struct core *c = core_at(w, 1);
	struct core_cache_change back = {.undoes = true};
	struct core_cache_info info;
	struct core_data *former;

	put(w, 1, file, "old");
	assert_int_equal(core_cache_info(c, file, &info), ST_OK);
	back.data = former = core_data_ref(info.data);
	assert_int_equal(core_cache_change(c, file,
				 &(struct core_cache_change){.resize = true, .hold = true}, NULL),
		ST_OK);
	node_at(w, 1)->no_space_ms = UINT64_MAX;
	assert_int_equal(
		core_cache_change(c, file,
			&(struct core_cache_change){.bytes = "new", .len = 3, .room = 3}, NULL),
		ST_NO_SPACE);
	assert_int_equal(core_cache_change(c, file, &back, NULL), ST_OK);
	node_at(w, 1)->no_space_ms = 0;
	core_cache_release(c, file);
	core_data_unref(former);
	assert_value(w, "x", "old");
}

static enum status try_write(struct world *w, uint64_t file, size_t len)
{
	static char bytes[3 << 20]; /* more than the commands that are in flight at once */

	assert_true(len <= sizeof bytes);
	memset(bytes, 'x', len);
	return core_cache_change(core_at(w, 1), file,
		&(struct core_cache_change){.resize = true, .bytes = bytes, .len = len}, NULL);
}

static void a_large_write_counts_once_at_each_step_of_its_write_back(void **state)
{
	struct world *w = *state;
	struct node *n = node_at(w, 1);
	const uint64_t large = create(w, 1, "large", false), small = create(w, 1, "small", false);
	bool saw_a_part = false;
	struct one sync;

	put(w, 1, large, "");
	put(w, 1, small, "");
	n->o.store_quota = state_pinned_bytes(n->state) + (3 << 20) + 50000;
	assert_int_equal(try_write(w, large, 3 << 20), ST_OK);
	sync_begin(w, 1, large, &sync);
	for (unsigned step = 0; step < 1000 && sync.answers == 0; step++) {
		const uint64_t id = 1 + step % 3;

		hand_over(w, id);
		(void)disk_work(&w->boxes[id]); /* it may have none */
		flush(w, id);
		saw_a_part |= state_value(n->state, large)->rare->draft_bytes > 0;
		assert_int_equal(try_write(w, small, 50001), ST_NO_SPACE);
		assert_int_equal(try_write(w, small, 50000), ST_OK);
		assert_int_equal(try_write(w, small, 0), ST_OK);
	}
	assert_answer(&sync, ST_OK);
	assert_true(saw_a_part);
}

static void a_server_returns_the_lines_of_names_that_do_not_exist(void **state)
{
	struct world *w = *state;
	const struct caches *c = node_at(w, 1)->caches;
	static struct one reads[100];
	static char names[ARRAY_SIZE(reads)][16];

	for (unsigned round = 0; round < 15; round++) {
		for (unsigned i = 0; i < ARRAY_SIZE(reads); i++) {
			(void)snprintf(names[i], sizeof names[i], "%u-%u", round, i);
			read_begin(w, 1, names[i], &reads[i]);
		}
		a_while(w);
	}
	assert_int_equal(c->n_lines, 1500);
	pass(w, 8000);
	assert_int_equal(c->n_lines, 1024 + state_n_values(node_state(node_at(w, 1))));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(a_full_store_takes_a_limited_number_of_records_and_no_other_name),
		cache_test(a_full_disk_lets_a_writer_put_the_value_back),
		cache_test(a_large_write_counts_once_at_each_step_of_its_write_back),
		cache_test(a_server_returns_the_lines_of_names_that_do_not_exist),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
