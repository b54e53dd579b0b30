/*
 * thin_test.c - which commands the feed of a client has, and which records a client refuses.
 */
#include "core/state/thin.h"

#include "tests/unit/state/command_fixture.h"

static bool feeds_break(struct state_fixture *f, bool notice)
{
	const struct applied_command c = {
		.command = COMMAND(LOCK_BREAK, LockBreak, lock_break, .notice = notice)};

	return thin_has_command(f->state, &c);
}

/* Without leases there may be an older client, which would take the notice for the break. */
static void clients_get_a_notice_only_while_there_are_leases(void **state)
{
	struct state_fixture *f = *state;

	assert_true(feeds_break(f, false));
	assert_false(feeds_break(f, true));
	(void)make_lease(f, "l");
	assert_true(feeds_break(f, true));
}

static struct state *thin_copy(struct state *of)
{
	struct state_snapshot *snap = state_snapshot_begin_thin(of);
	struct state_restore *r = state_restore_new_thin(NULL);
	struct wire_buf bytes = {0};
	struct state *s = NULL;

	while (state_snapshot_next(snap, SIZE_MAX, &bytes)) {
	}
	assert_int_equal(state_restore_feed(r, bytes.data, bytes.len), 0);
	assert_int_equal(state_restore_end(r, &s), 0);
	state_snapshot_free(snap);
	wire_buf_fini(&bytes);
	return s;
}

static int feed(struct state *s, Wire__Command *cmd, uint64_t index, uint64_t last_seq)
{
	Wire__FeedRecord *record = MESSAGE(FeedRecord, feed_record, index, last_seq,
		WIRE__FEED_RECORD__RECORD_COMMAND, .command = cmd);
	const Wire__FeedBatch *batch = MESSAGE(FeedBatch, feed_batch, 1, &record, index);
	uint8_t bytes[256];

	cmd->format = WIRE_FORMAT;
	return thin_apply(s, bytes, wire__feed_batch__pack(batch, bytes), &(struct thin_totals){0});
}

static void a_client_refuses_records_that_no_server_sends(void **state)
{
	struct state_fixture *f = *state;
	struct state *s = thin_copy(f->state);
	Wire__Command *good = COMMAND(LOCK_RELEASE, LockRelease, lock_release, bytes_of("x"), 1);
	const uint64_t huge = UINT64_MAX >> LOCK_TOKEN_SHIFT;
	const struct {
		Wire__Command *cmd;
		uint64_t index, last_seq;
	} rows[] = {
		{COMMAND(QUEUE_PUSH, QueuePush, queue_push, .name = bytes_of("q")), f->index + 1,
			0},
		{COMMAND(TOKEN_REVOKE, TokenRevoke, token_revoke, .only_old = true), f->index + 1,
			0},
		{good, f->index, 0},
		{good, huge, 0},
		{good, f->index + 1, huge},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_int_equal(feed(s, rows[i].cmd, rows[i].index, rows[i].last_seq), -EBADMSG);
		assert_int_equal(state_index(s), f->index);
	}
	assert_int_equal(feed(s, good, f->index + 1, 0), 0);
	state_free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(clients_get_a_notice_only_while_there_are_leases),
		unit_test_with_state(a_client_refuses_records_that_no_server_sends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
