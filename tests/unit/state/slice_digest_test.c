/*
 * slice_digest_test.c - the digests that servers compare: their meaning, and the walk over a state.
 */
#include "core/state/history/internal.h"

#include "common/format.h"
#include "core/state/access.h"
#include "tests/unit/state/backlog_fixture.h"

#define ID(index, n) (((uint64_t)(index) << 20) + (n))

static Wire__StateSlice start_of(enum digest_part part, uint32_t size)
{
	Wire__StateSlice slice = WIRE__STATE_SLICE__INIT;

	slice.part = part;
	slice.size = size;
	return slice;
}

static uint64_t digest_of(struct state *s, enum digest_part part)
{
	const Wire__StateSlice slice = start_of(part, 100000);
	uint64_t digest;

	assert_true(slice_digest(s, &slice, false, &digest));
	return digest;
}

/* --- the meaning ---------------------------------------------------------------------------- */

/* A state that is made without commands, so that no change of these changes its digests. */
struct sample {
	struct state *s;
	struct value *dir, *value, *further;
	struct queue *queue, *delayed;
	struct lock *held, *delegated;
	struct claim *holder;
};

static void add_values(struct sample *m)
{
	struct core_data *data = core_data_new();

	m->dir = value_new(m->s, 10, true);
	value_link(m->s, m->dir, m->s->values, (struct core_name){"dir", 3}, 10);
	m->value = value_new(m->s, 11, false);
	value_link(m->s, m->value, m->dir, (struct core_name){"value", 5}, 11);
	value_set_attr(m->s, m->value, (struct core_cache_attr){.mode = 0640, .uid = 7, .gid = 8});
	assert_int_equal(core_data_write(&data, 0, "bytes", 5), 0);
	value_set_data(m->s, m->value, data);
	m->value->version = ID(12, 3);
	m->further = value_new_further(m->s, 13, 11);
	value_add_further(m->value, m->further);
	value_link(m->s, m->further, m->dir, (struct core_name){"link", 4}, 13);
}

static void add_queues(struct sample *m)
{
	static const uint8_t large[600] = {1, 2, 3};
	const struct core_queue_attr attr = {.uid = 1,
		.gid = 2,
		.mode = 0660,
		.max_deliveries = 3,
		.timeout_ms = 4,
		.max_depth = 5,
		.forgets = true,
		.backoff_ms = 6,
		.max_backoff_ms = 7,
		.frees_keys = true,
		.keep_results_ms = 8,
		.rate = 9};
	const struct message jobs[] = {
		{.id = ID(20, 0), .data = (const uint8_t *)"job", .len = 3, .deliveries = 2},
		{.id = ID(20, 1), .data = large, .len = sizeof large},
		{.id = ID(21, 0), .len = 1000, .stored = {{5, 6}, 0}},
		{.id = ID(9000, 0)},
		{.id = ID(9000, 1)},
	};

	m->queue = queue_new(m->s, "q", 1, 1, &attr);
	for (size_t i = 0; i < ARRAY_SIZE(jobs); i++) {
		message_append(m->s, m->queue, &jobs[i]);
	}
	label_set(m->s, m->queue, ID(20, 0), ID(19, 0), (struct label_texts){.key = {"key", 3}});
	m->delayed = queue_new(m->s, "q@delayed", 9, 2, &(struct core_queue_attr){0});
	assert_true(queue_link_delayed(m->s, m->delayed));
	message_append(m->s, m->delayed, &(struct message){.id = ID(22, 0)});
	retry_set(m->delayed, &(struct retry){.id = ID(22, 0), .failed_unix_ms = 5, .delay_ms = 6});
}

static void add_locks(struct sample *m)
{
	struct session *of = session_new(m->s, member_new(m->s, 1, false),
		&(struct session){.id = 3, .incarnation = 3, .node = 1});
	Wire__SnapDelegation delegation = WIRE__SNAP_DELEGATION__INIT;

	m->held = lock_new(m->s, "held", 4, 1);
	m->holder = claim_new(m->s, of, 4, 1, m->held, &(struct core_range){10, 19});
	claim_to_holders(m->holder, ID(30, 1));
	m->delegated = lock_new(m->s, "delegated", 9, 2);
	delegation.index = 31;
	delegation_restore(m->s, m->delegated, of, &delegation);
}

/* A piece in memory, one of zeros, one in the store, and a short one. */
static struct core_data *mixed_data(void)
{
	struct core_data *d = core_data_new();

	assert_int_equal(core_data_write(&d, 0, "first", 5), 0);
	assert_int_equal(core_data_write(&d, (uint64_t)3 * CORE_DATA_PIECE, "last", 4), 0);
	data_put_away(
		&d, (uint64_t)2 * CORE_DATA_PIECE, CORE_DATA_PIECE, &(struct stored){{5, 6}, 7});
	return d;
}

static struct history *add_history(struct state *s, const char *name)
{
	return history_new(s, &(struct history_setting){.dir = {name, strlen(name)},
				      .owner = 1,
				      .keep_ms = 2,
				      .max_bytes = HISTORY_BYTES_TOTAL,
				      .max_entries = 3000,
				      .since_us = 4});
}

/* Takes `data`. */
static void add_entry(struct state *s, struct history *h, struct core_data *data)
{
	struct history_entry *e = xmalloc(sizeof *e);

	*e = (struct history_entry){
		.name = history_name_get_in(h->root, (struct core_name){"value", 5}),
		.time_us = history_next_moment(s),
		.was = {HISTORY_VALUE, 1, 2, 3, 4, false, 5, core_data_size(data), 6},
		.data = data,
		.change = HISTORY_REMOVED,
		.type = HISTORY_SYMLINK,
		.size = 7,
		.author = {8, 9, true, false, "host", "token", "from"}};
	history_hold_pieces(s, e);
	history_append(s, h, e);
}

static void add_token(struct state *s, uint64_t id, const char *name)
{
	struct core_token t = {id, "", 2, 3, {{4}, {5}}, .http = true, .role = ROLE_WORK,
		.n_replaced = 1, .replaced = {6}, .scope = 7};
	struct rights_wire rights;
	Wire__ClientToken w;

	memcpy(t.name, name, strlen(name));
	assert_null(rights_add(&t.rights, "read:cache/dir"));
	t.rights.max_ttl_ms = 8;
	t.rights.quota = 9;
	token_to_wire(&t, &w, &rights);
	assert_int_equal(token_restore(s, &w), ST_OK);
}

static void add_lease(struct state *s, uint64_t serial, const char *id)
{
	const Wire__SnapLease w = {.serial = serial,
		.scope = 1,
		.owner = (char[]){"owner"},
		.id = (char *)(uintptr_t)id,
		.bearer = 2,
		.renewed = s->index,
		.until_ms = 3,
		.ttl_ms = 4,
		.node = 5,
		.host = (char[]){"host"},
		.only_locks = true,
		.share = (char[]){"share"}};

	assert_true(cluster_lease_restore(s, &w));
}

/* Two objects of each part from DIGEST_BYTES on. */
static struct state *second_sample_new(void)
{
	struct state *s = state_new(NULL, NULL);
	struct history *first = add_history(s, "dir");

	state_skip(s, 10000);
	value_set_data(s, value_new(s, 11, false), mixed_data());
	value_set_data(s, value_new(s, 12, false), mixed_data());
	add_entry(s, first, mixed_data());
	add_entry(s, first, mixed_data());
	add_entry(s, add_history(s, "other"), mixed_data());
	s->histories->set_backs = (struct set_backs){{1}, {2}, 1};
	add_token(s, 21, "first");
	add_token(s, 22, "second");
	add_lease(s, 31, "first");
	add_lease(s, 32, "second");
	return s;
}

static struct sample sample_new(void)
{
	struct sample m = {.s = state_new(NULL, NULL)};

	state_skip(m.s, 10000);
	add_values(&m);
	add_queues(&m);
	add_locks(&m);
	return m;
}

/* Servers of different releases compare these digests. If this test fails, an upgrade would raise a
 * false critical alarm: never change a constant, but add a part. */
static void the_digests_are_those_of_all_releases(void **state)
{
	static const struct {
		uint32_t part, size;
		uint64_t first, first_item;
		const char *first_name;
		uint64_t digest;
	} slices[] = {
		{0, 2048, 0, 0, "", 0x57b2d1bee861bfd9},
		{0, 2, 0, 0, "", 0xb05a2e6661f3f856},
		{0, 1, 11, 0, "", 0xb69edd1688a722c2},
		{0, 1, 12, 0, "", 0xc77b3abb6f87acd9},
		{1, 2048, 0, 0, "", 0x328374a5ae25987f},
		{1, 17, 0, 0, "", 0x67815645726197d6},
		{1, 18, 0, 0, "", 0x67815645726197d6},
		{1, 20, 0, 0, "", 0x67815645726197d6},
		{1, 21, 0, 0, "", 0x67815645726197d6},
		{1, 17, 1, ID(21, 1), "", 0x6227d90b9a69f0af},
		{1, 34, 1, ID(21, 1), "", 0x62dbeac1f3298f44},
		{1, 35, 1, ID(21, 1), "", 0x123495d77f7184a7},
		{1, 1, 3, 0, "", 0xd0a66a65c7528968},
		{2, 2048, 0, 0, "", 0xf8aefa824945452f},
		{2, 2, 0, 0, "", 0x35ada206467f9637},
		{2, 1, 0, 0, "delegated", 0xd234172bd5a56497},
		{2, 1, 0, 0, "gone", 0x2d06800538d394c2},
	};
	const struct sample m = sample_new();

	for (size_t i = 0; i < ARRAY_SIZE(slices); i++) {
		Wire__StateSlice slice = start_of(slices[i].part, slices[i].size);
		uint64_t digest;

		slice.first = slices[i].first;
		slice.first_item = slices[i].first_item;
		slice.first_name = bytes_of(slices[i].first_name);
		assert_true(slice_digest(m.s, &slice, false, &digest));
		assert_int_equal(digest, slices[i].digest);
	}
	state_free(m.s);
}

/* The same, for the digests of a whole pass with slices of each size. */
static void the_later_parts_have_the_digests_of_all_releases(void **state)
{
	static const uint64_t expected[DIGEST_PARTS] = {[DIGEST_BYTES] = 0xbcfb9b5e27c4f859,
		[DIGEST_HISTORIES] = 0x2b30203642c7af95,
		[DIGEST_TOKENS] = 0x3be60b1f48c539dd,
		[DIGEST_LEASES] = 0xa95bc3745bfbcee2};
	struct state *s = second_sample_new();
	uint64_t sums[DIGEST_PARTS] = {0}, digest;
	Wire__StateSlice slice;

	for (uint32_t size = 1; size < 50; size++) {
		for (slice_rewind(s); slice_next(s, &slice);) {
			slice.size = size;
			assert_true(slice_digest(s, &slice, true, &digest));
			sums[slice.part] += digest;
		}
	}
	for (enum digest_part part = DIGEST_BYTES; part < DIGEST_PARTS; part++) {
		assert_int_equal(sums[part], expected[part]);
	}
	state_free(s);
}

/* Flip a bit of the field: that must change the digest of `part`, and of no other part. */
static void assert_covered(struct state *s, void *field, enum digest_part part)
{
	for (enum digest_part p = 0; p < DIGEST_PARTS; p++) {
		const uint64_t before = digest_of(s, p);
		bool changed;

		*(uint8_t *)field ^= 1;
		changed = digest_of(s, p) != before;
		*(uint8_t *)field ^= 1;
		assert_int_equal(changed, p == part);
	}
}

static void each_field_that_users_see_changes_the_digest_of_its_part(void **state)
{
	const struct sample m = sample_new();
	struct core_queue_attr *a = &m.queue->attr;
	struct message_chunk *jobs = chunk_at(&m.queue->messages, 0);
	void *const of_values[] = {m.value->key, m.value->key + VALUE_KEY_DIR_BYTES,
		&m.value->version, &m.value->mode, &m.value->uid, &m.value->gid, &m.value->symlink,
		&m.dir->directory, &m.further->own_rare->names};
	void *const of_queues[] = {m.queue->name, &a->uid, &a->gid, &a->mode, &a->max_deliveries,
		&a->timeout_ms, &a->max_depth, &a->forgets, &a->backoff_ms, &a->max_backoff_ms,
		&a->paused, &a->frees_keys, &a->whole_lines, &a->keep_results_ms, &a->rate,
		jobs->data, &jobs->slots[2].id, &jobs->slots[0].deliveries, m.queue->labels->key,
		&m.queue->labels->public_id, &m.delayed->retries->delay_ms,
		&m.delayed->retries->failed_unix_ms};
	void *const of_locks[] = {m.held->name, &m.holder->session, &m.holder->owner,
		&m.holder->token, &m.holder->shared, &m.holder->extent->range.start,
		&m.holder->extent->range.end, &m.delegated->delegation};
	void *const of_none[] = {&m.value->written, &m.value->changed, &m.queue->n_done,
		&m.queue->n_died, &m.queue->n_removed, &m.held->serial, &m.held->left};
	const uint64_t of_five_bytes = digest_of(m.s, DIGEST_VALUES);

	m.value->data->size--;
	assert_int_not_equal(digest_of(m.s, DIGEST_VALUES), of_five_bytes);
	assert_covered(m.s, m.value->data->only->bytes, DIGEST_BYTES);
	for (size_t i = 0; i < ARRAY_SIZE(of_values); i++) {
		assert_covered(m.s, of_values[i], DIGEST_VALUES);
	}
	for (size_t i = 0; i < ARRAY_SIZE(of_queues); i++) {
		assert_covered(m.s, of_queues[i], DIGEST_QUEUES);
	}
	for (size_t i = 0; i < ARRAY_SIZE(of_locks); i++) {
		assert_covered(m.s, of_locks[i], DIGEST_LOCKS);
	}
	for (size_t i = 0; i < ARRAY_SIZE(of_none); i++) {
		assert_covered(m.s, of_none[i], DIGEST_PARTS);
	}
	state_free(m.s);
}

static void a_part_of_a_later_release_has_no_digest(void **state)
{
	const Wire__StateSlice slice = start_of(DIGEST_PARTS, 1);
	const struct sample m = sample_new();
	uint64_t digest;

	assert_false(slice_digest(m.s, &slice, false, &digest));
	state_free(m.s);
}

/* --- passes --------------------------------------------------------------------------------- */

/* Returns false at the end of the pass. `other` may be NULL, or must have the same digest. */
static bool step(struct state *s, uint32_t size, struct state *other, bool *ret_known)
{
	uint64_t digest, of_other;
	Wire__StateSlice slice;

	if (!slice_next(s, &slice)) {
		return false;
	}
	slice.size = size;
	*ret_known = slice_digest(s, &slice, true, &digest);
	if (other != NULL && *ret_known) {
		assert_true(slice_digest(other, &slice, false, &of_other));
		assert_int_equal(digest, of_other);
	}
	return true;
}

static struct state *copy_in_memory(struct state *s)
{
	struct state_snapshot *snap = state_snapshot_begin(s);
	struct wire_buf bytes = {0};
	struct state *copy;

	while (state_snapshot_next(snap, 1000, &bytes)) {
	}
	state_snapshot_free(snap);
	assert_int_equal(restore_with(&bytes, NULL, &copy), 0);
	wire_buf_fini(&bytes);
	return copy;
}

static void jobs_on_disk_have_the_digests_of_jobs_in_memory(void **state)
{
	struct disk_fixture *d = *state;
	struct state *copy;
	uint64_t loaded;
	bool known;

	push_many(d->f, "q", 100);
	push_many(d->f, "r", 30);
	copy = copy_in_memory(d->f->state);
	snapshot(d);
	assert_int_equal(restart_from(d, &d->newest), 0);
	remove_queue(d->f, "other");
	loaded = in_memory(d);
	assert_in_range(loaded, 0, 50);
	for (uint32_t size = 1; size < 200; size += 3) {
		slice_rewind(d->f->state);
		while (step(d->f->state, size, copy, &known)) {
			assert_true(known);
		}
	}
	assert_int_equal(in_memory(d), loaded);
	state_free(copy);
}

static void a_slice_with_unreadable_jobs_has_no_digest_and_the_pass_goes_on(void **state)
{
	struct disk_fixture *d = *state;
	unsigned slices[2] = {0};
	struct state *copy;
	bool known;

	push_many(d->f, "q", 100);
	copy = copy_in_memory(d->f->state);
	snapshot(d);
	assert_int_equal(restart_from(d, &d->newest), 0);
	remove_queue(d->f, "other");
	chunk_model_damage(&d->files.files[0], 0, d->files.files[0].bytes.len);
	slice_rewind(d->f->state);
	while (step(d->f->state, 23, copy, &known)) {
		slices[known]++;
	}
	assert_in_range(slices[false], 1, 10);
	assert_in_range(slices[true], 10, 30);
	state_free(copy);
}

static void a_pass_goes_on_behind_objects_that_are_removed(void **state)
{
	const struct sample m = sample_new();
	struct lock *last = lock_new(m.s, "last", 4, 3);
	Wire__StateSlice slice;
	uint64_t digest;
	bool known;

	slice_rewind(m.s);
	assert_true(step(m.s, 4, NULL, &known)); /* all values */
	assert_true(step(m.s, 100, NULL, &known));
	assert_true(step(m.s, 3, NULL, &known));
	assert_ptr_equal(m.s->digest_cursor.lock, last);
	(void)lock_new(m.s, "behind", 6, 4);
	lock_free(m.s, last);
	assert_true(slice_next(m.s, &slice));
	assert_memory_equal(slice.first_name.data, "behind", 6);

	slice_rewind(m.s);
	(void)value_new(m.s, 14, true);
	assert_true(step(m.s, 3, NULL, &known));
	assert_true(slice_next(m.s, &slice));
	assert_int_equal(slice.first, 13);
	value_remove_name(m.s, m.further); /* between the command and its entry */
	assert_true(slice_digest(m.s, &slice, true, &digest));
	assert_true(slice_next(m.s, &slice));
	assert_int_equal(slice.first, 14);

	assert_true(step(m.s, 1, NULL, &known));
	assert_true(step(m.s, 1, NULL, &known));
	(void)queue_new(m.s, "behind", 6, 3, &(struct core_queue_attr){0});
	queue_remove(m.s, m.delayed);
	queue_remove(m.s, m.queue);
	assert_true(slice_next(m.s, &slice));
	assert_int_equal(slice.first, 3);
	assert_int_equal(slice.first_item, 0);
	state_free(m.s);
}

static void a_pass_ends_although_a_queue_grows_faster(void **state)
{
	struct disk_fixture *d = *state;
	unsigned slices = 0;
	bool known;

	push_many(d->f, "q", 10);
	slice_rewind(d->f->state);
	while (step(d->f->state, 1, NULL, &known)) {
		push_many(d->f, "q", 2);
		assert_in_range(++slices, 1, 20);
	}
}

/* Make a pass. Returns the number of slices that differ. */
static size_t count_differences(struct state *s, struct state *other, uint32_t size)
{
	uint64_t digest, of_other;
	Wire__StateSlice slice;
	size_t count = 0;

	for (slice_rewind(s); slice_next(s, &slice);) {
		slice.size = size;
		assert_true(slice_digest(s, &slice, true, &digest));
		assert_true(slice_digest(other, &slice, false, &of_other));
		count += digest != of_other;
	}
	return count;
}

static void each_piece_is_in_exactly_one_slice(void **state)
{
	struct state *s = second_sample_new(), *other = second_sample_new();
	const struct history *h = state_histories(other);
	struct core_data *const all[] = {value_find(other, 11)->data, value_find(other, 12)->data,
		history_ring_at(&h->entries, 0)->data, history_ring_at(&h->entries, 1)->data,
		history_ring_at(&((const struct history *)h->hh.next)->entries, 0)->data};
	static const size_t not_zeros[] = {0, 2, 3};

	for (uint32_t size = 1; size < 30; size++) {
		assert_int_equal(count_differences(s, other, size), 0);
		for (size_t i = 0; i < ARRAY_SIZE(all) * ARRAY_SIZE(not_zeros); i++) {
			uint8_t *byte = all[i % ARRAY_SIZE(all)]
						->pieces[not_zeros[i / ARRAY_SIZE(all)]]
						->bytes;

			*byte ^= 1;
			assert_int_equal(count_differences(s, other, size), 1);
			*byte ^= 1;
		}
	}
	state_free(s);
	state_free(other);
}

static void zeros_in_memory_equal_a_hole(void **state)
{
	struct state *s = second_sample_new(), *other = second_sample_new();

	assert_int_equal(core_data_write(&value_find(other, 11)->data, CORE_DATA_PIECE, "", 1), 0);
	for (uint32_t size = 1; size < 30; size++) {
		assert_int_equal(count_differences(s, other, size), 0);
	}
	state_free(s);
	state_free(other);
}

/* A slice of the default size has 2 MiB. The pieces are holes, which cost the same. */
static void the_largest_value_and_entry_take_many_slices(void **state)
{
	struct state *s = state_new(NULL, NULL);
	struct core_data *data = core_data_new();
	size_t slices[DIGEST_PARTS] = {0};
	bool known;

	state_skip(s, 10000);
	assert_int_equal(core_data_resize(&data, CORE_VALUE_MAX), 0);
	add_entry(s, add_history(s, "dir"), core_data_ref(data));
	value_set_data(s, value_new(s, 11, false), data);
	for (slice_rewind(s); step(s, 2048, NULL, &known);) {
		slices[s->digest_cursor.part]++;
	}
	assert_in_range(slices[DIGEST_BYTES], 128, 129);
	assert_in_range(slices[DIGEST_HISTORIES], 128, 129);
	state_free(s);
}

/* Get the second slice of the part, when each has one object or piece. */
static Wire__StateSlice second_slice(struct state *s, enum digest_part part)
{
	Wire__StateSlice slice;
	bool known;

	for (slice_rewind(s); s->digest_cursor.part < part;) {
		slice_skip_part(s);
	}
	assert_true(step(s, part == DIGEST_BYTES ? 2 : 1, NULL, &known)); /* the root costs 1 */
	assert_true(slice_next(s, &slice));
	assert_int_equal(slice.part, part);
	return slice;
}

static void a_pass_begins_the_next_object_anew_if_one_is_removed_halfway(void **state)
{
	struct state *s = second_sample_new();
	Wire__StateSlice slice = second_slice(s, DIGEST_BYTES);
	Wire__TokenRevoke revoke = {.name = (char[]){"second"}};
	uint64_t digest;

	assert_int_equal(slice.first_piece, 1);
	value_link(s, value_find(s, 11), s->values, (struct core_name){"value", 5}, 11);
	value_remove(s, value_find(s, 11));
	assert_true(slice_next(s, &slice));
	assert_int_equal(slice.first, 12);
	assert_int_equal(slice.first_piece, 0);

	slice = second_slice(s, DIGEST_HISTORIES);
	slice.size = 1;
	assert_int_equal(slice.first_piece, 1);
	history_drop_oldest(s, s->histories->all);
	assert_true(slice_digest(s, &slice, true, &digest));
	assert_true(slice_next(s, &slice));
	assert_int_equal(slice.first_item, 2);
	assert_int_equal(slice.first_piece, 1);
	history_end(s, s->histories->all);
	assert_true(slice_next(s, &slice));
	assert_memory_equal(slice.first_name.data, "other", 5);
	assert_int_equal(slice.first_item + slice.first_piece, 0);

	assert_int_equal(second_slice(s, DIGEST_TOKENS).first, 22);
	assert_int_equal(token_apply(s, &(struct session){0},
				 WIRE_COMMAND(TOKEN_REVOKE, token_revoke, &revoke)),
		ST_OK);
	assert_true(slice_next(s, &slice));
	assert_int_equal(slice.part, DIGEST_LEASES);

	assert_int_equal(second_slice(s, DIGEST_LEASES).first, 32);
	cluster_lease_end(s, s->leases->next, CLUSTER_LEASE_EXPIRED);
	assert_false(slice_next(s, &slice));
	state_free(s);
}

static void a_pass_ends_although_values_entries_and_leases_come_faster(void **state)
{
	struct state *s = second_sample_new();
	unsigned slices = 0;
	bool known;

	for (slice_rewind(s); s->digest_cursor.part < DIGEST_BYTES;) {
		slice_skip_part(s);
	}
	while (step(s, 1, NULL, &known)) {
		assert_in_range(++slices, 1, 50);
		state_skip(s, s->index + 1);
		value_set_data(s, value_new(s, s->index, false), mixed_data());
		add_entry(s, s->histories->all, mixed_data());
		add_lease(s, s->index, FORMAT(16, "%u", slices));
	}
	state_free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_digests_are_those_of_all_releases),
		cmocka_unit_test(the_later_parts_have_the_digests_of_all_releases),
		cmocka_unit_test(each_field_that_users_see_changes_the_digest_of_its_part),
		cmocka_unit_test(a_part_of_a_later_release_has_no_digest),
		DISK_TEST(jobs_on_disk_have_the_digests_of_jobs_in_memory),
		DISK_TEST(a_slice_with_unreadable_jobs_has_no_digest_and_the_pass_goes_on),
		cmocka_unit_test(a_pass_goes_on_behind_objects_that_are_removed),
		DISK_TEST(a_pass_ends_although_a_queue_grows_faster),
		cmocka_unit_test(each_piece_is_in_exactly_one_slice),
		cmocka_unit_test(zeros_in_memory_equal_a_hole),
		cmocka_unit_test(the_largest_value_and_entry_take_many_slices),
		cmocka_unit_test(a_pass_begins_the_next_object_anew_if_one_is_removed_halfway),
		cmocka_unit_test(a_pass_ends_although_values_entries_and_leases_come_faster),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
