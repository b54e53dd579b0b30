/*
 * snapshot_records_test.c - one wrong field makes a snapshot invalid. Each line of a test is a row
 * of a table: a change to the records of a valid snapshot.
 */
#include "core/state/internal.h"

#include "tests/unit/state/records_fixture.h"
#include "tests/unit/state/sample_state_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

static struct records records;

#define AT(KIND, skip) record_at(&records, WIRE__SNAP_RECORD__RECORD_##KIND, (skip))
#define HEADER records.r[0]->header
#define END records.r[records.n - 1]->end
#define TOKEN records.r[AT(TOKEN, 0)]->token
#define KEYS records.r[AT(PUSH_KEYS, 0)]->push_keys
#define SESSION records.r[AT(SESSION, 0)]->session
#define LEASE(i) records.r[AT(LEASE, i)]->lease
#define LOCK(i) records.r[AT(LOCK, i)]->lock
#define QUEUE(i) records.r[AT(QUEUE, i)]->queue
#define MESSAGES records.r[AT(MESSAGES, 0)]->messages
#define LEASED(i) records.r[AT(LEASED_MESSAGE, i)]->leased_message
#define LAST_RUN(i) records.r[AT(LAST_RUN, i)]->last_run
#define FINISHED(i) records.r[AT(FINISHED_JOB, i)]->finished_job
#define VALUE(i) records.r[AT(VALUE, i)]->value
#define BYTES(i) records.r[AT(VALUE_BYTES, i)]->value_bytes

static void begin_change(struct state_fixture *f)
{
	struct wire_buf good = {0};

	if (state_n_leases(f->state) == 0) {
		make_sample(f);
	}
	take(f->state, &good);
	unpack_all(&good, &records);
	wire_buf_fini(&good);
}

static void end_change(const char *change, int expected)
{
	struct wire_buf changed = {0};
	struct state *restored = NULL;
	int rc;

	pack_all(&records, &changed);
	rc = restore(changed.data, changed.len, &restored);
	if (rc == 0 && expected == 0) {
		state_check(restored);
	}
	state_free(restored);
	wire_buf_fini(&changed);
	scratch_fini(&records.memory);
	if (rc != expected) {
		fail_msg("%s: the restore returns %d", change, rc);
	}
}

#define TAKEN(...) (begin_change(*state), __VA_ARGS__, end_change(#__VA_ARGS__, 0))
#define REFUSED(...) (begin_change(*state), __VA_ARGS__, end_change(#__VA_ARGS__, -EBADMSG))

static void invalid_leases_are_refused(void **state)
{
	TAKEN(LEASE(1)->ttl_ms = CLUSTER_LEASE_TTL_MAX_MS);
	REFUSED(LEASE(1)->ttl_ms = CLUSTER_LEASE_TTL_MAX_MS + 1);
	REFUSED(LEASE(1)->ttl_ms = 0);
	REFUSED(LEASE(1)->id[0] = '\0');
	REFUSED(LEASE(1)->id = LEASE(0)->id);
	REFUSED(LEASE(1)->serial = 0);
	REFUSED(LEASE(1)->serial = LEASE(0)->serial, LEASE(1)->renewed = HEADER->index);
	REFUSED(LEASE(1)->serial = SESSION->id);
	REFUSED(LEASE(1)->renewed = LEASE(1)->serial - 1);
	REFUSED(LEASE(1)->renewed = HEADER->index + 1);
}

static void invalid_locks_are_refused(void **state)
{
	TAKEN(swap(&records, AT(LOCK, 0), AT(LOCK, 1)));
	REFUSED(swap(&records, AT(LOCK, 0), AT(LOCK, 1)), END->records++); /* must not leak */
	REFUSED(swap(&records, AT(LOCK, 0), 0));
	REFUSED(LOCK(0)->holders[0]->lease_ms = 1000); /* a range */
	REFUSED(LOCK(1)->file->mode = CORE_MODE_MAX + 1);
	REFUSED(LOCK(1)->file->id = 0);
}

static void invalid_tokens_and_push_keys_are_refused(void **state)
{
	REFUSED(TOKEN->id = 0);
	REFUSED(TOKEN->name[0] = '-');
	REFUSED(TOKEN->role = ROLES);
	REFUSED(TOKEN->keys.len--);
	REFUSED(KEYS->n_words--);
	REFUSED(memcpy(KEYS->words, KEYS->words + KEYS->n_words / 2, KEYS->n_words / 2 * 8));
}

static void invalid_queues_are_refused(void **state)
{
	REFUSED(QUEUE(1)->serial = QUEUE(0)->serial);
	REFUSED(QUEUE(1)->name = bytes_of("s")); /* r@delayed has no queue */
	REFUSED(QUEUE(0)->removals->n_bounds--);
	REFUSED(MESSAGES->failed_on[0].len--);
}

/* Put `n` messages into the record, as the oldest snapshots have them. */
static void list_each(size_t n)
{
	static Wire__SnapMessage each[QUEUE_CHUNK_MESSAGES + 1], *refs[QUEUE_CHUNK_MESSAGES + 1];
	const uint64_t first = MESSAGES->steps[0];

	for (size_t i = 0; i < n; i++) {
		each[i] = *MESSAGE(SnapMessage, snap_message, first + i, .data = bytes_of("a"));
		refs[i] = &each[i];
	}
	*MESSAGES = *MESSAGE(SnapMessages, snap_messages, MESSAGES->queue, n, refs);
}

static void too_many_messages_in_the_oldest_format_are_refused(void **state)
{
	struct state_fixture *f = *state;

	(void)make_lease(f, "instead of the sample");
	(void)push_one(f, "q", "a");
	TAKEN(list_each(QUEUE_CHUNK_MESSAGES), QUEUE(0)->removals = NULL);
	REFUSED(list_each(QUEUE_CHUNK_MESSAGES + 1), QUEUE(0)->removals = NULL);
}

static void invalid_jobs_are_refused(void **state)
{
	REFUSED(LEASED(1)->queue = 99);
	REFUSED(LEASED(1)->worker = NULL);
	REFUSED(LEASED(1)->attempt = 0);
	REFUSED(LEASED(1)->index = HEADER->index + 1);
	REFUSED(LEASED(1)->id = LEASED(0)->id);
	REFUSED(LEASED(1)->public_id = LEASED(0)->public_id);
	REFUSED(LAST_RUN(1)->queue = 99);
	REFUSED(LAST_RUN(1)->id = LAST_RUN(0)->id);
	REFUSED(FINISHED(1)->queue = 99);
	REFUSED(FINISHED(1)->job = NULL);
	REFUSED(FINISHED(1)->job->result = CORE_RESULT_NO_ROOM + 1);
	REFUSED(FINISHED(1)->job->id = (HEADER->index + 1) << QUEUE_ID_SHIFT);
	REFUSED(FINISHED(1)->job->id = FINISHED(0)->job->id);
}

/* VALUE(0) is the root. BYTES(0) names a piece in the store, and BYTES(1) has the next one. */
static void invalid_values_are_refused(void **state)
{
	REFUSED(VALUE(2)->place = VALUE(1)->place);
	REFUSED(BYTES(0)->data = bytes_of("also here"));
	REFUSED(BYTES(0)->number = 0);
	REFUSED(BYTES(0)->offset = 1);
	REFUSED(BYTES(0)->part = UINT32_MAX / 2 + 1);
	REFUSED(BYTES(1)->offset = 0); /* a part of the piece in the store */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(invalid_leases_are_refused),
		unit_test_with_state(invalid_locks_are_refused),
		unit_test_with_state(invalid_tokens_and_push_keys_are_refused),
		unit_test_with_state(invalid_queues_are_refused),
		unit_test_with_state(too_many_messages_in_the_oldest_format_are_refused),
		unit_test_with_state(invalid_jobs_are_refused),
		unit_test_with_state(invalid_values_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
