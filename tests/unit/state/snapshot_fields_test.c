/*
 * snapshot_fields_test.c - a state that is restored again and again stays like one that never was.
 *
 * Both get the same random commands. So a member that snapshots lack shows in the digest, or when
 * a later command needs it. The test goes on until each field of a snapshot has had a value.
 * In every third history, the restored state keeps its messages in chunk files.
 */
#include "core/state/internal.h"
#include "core/state/history/history.h"
#include "tests/unit/random_message.h"
#include "tests/unit/state/backlog_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

#define HISTORIES_MIN 60
#define HISTORIES_MAX 2000 /* many times what the rarest field needs */
#define SNAPSHOTS 25       /* in a history */
#define COMMANDS 20        /* between two snapshots */
#define NODES 3

static struct state *original;
static const struct queue *queue; /* of the command that is being drawn; NULL: none */

/* --- commands that name what the state has -------------------------------------------------- */

/* Sets `chosen` to a random element of the list, or to NULL if it is empty. */
#define CHOOSE(chosen, list)                                                                       \
	do {                                                                                       \
		uint64_t n_ = 0;                                                                   \
                                                                                                   \
		(chosen) = NULL;                                                                   \
		for (__typeof__(chosen) at_ = (list); at_ != NULL; at_ = at_->next) {              \
			(chosen) = random_below(++n_) == 0 ? at_ : (chosen);                       \
		}                                                                                  \
	} while (0)

static uint64_t the_queue(void)
{
	return queue != NULL ? queue->serial : 0;
}

static uint64_t a_message(void)
{
	struct message m = {0};
	uint64_t id = 0;

	while (queue != NULL && (id == 0 || random_below(2) == 0) &&
		queue_message_from(queue, id + 1, &m)) {
		id = m.id;
	}
	return id;
}

static uint64_t a_value(void)
{
	const struct value *v;

	CHOOSE(v, original->values);
	return v != NULL ? v->file : 0;
}

static uint64_t a_lease(void)
{
	const struct cluster_lease *l;

	CHOOSE(l, original->leases);
	return l != NULL ? l->session.id : 0;
}

static uint64_t a_session(void)
{
	const struct session *s;

	CHOOSE(s, original->sessions);
	return s != NULL ? s->id : 0;
}

static uint64_t the_index(void)
{
	return original->index + 1;
}

static uint64_t a_later_version(void)
{
	return (the_index() << 40) + random_below(1000);
}

static uint64_t the_time(void)
{
	return (UINT64_C(1) << 40) + 100 * the_index();
}

static const struct field_rule rules[] = {
	/* Records of older releases are left to released_data.sh. */
	{"SnapMessages.messages", .is_left_out = true},
	/* These are not replicated. */
	{"QueueSummary.done QueueSummary.failed QueueSummary.retried QueueSummary.oldest_unix_ms",
		.is_left_out = true},
	{"QueueSummary.failures QueueSummary.first_failure_unix_ms QueueSummary.unexplained "
	 "QueueSummary.last_failure_unix_ms QueueSummary.last_failed_id "
	 "QueueSummary.waiting_unix_ms QueueSummary.put_off_unix_ms",
		.is_left_out = true},
	/* These need far more claims and removals than a history has. */
	{"SnapLock.more SnapRemovals.known_from", .is_left_out = true},
	/* These need a clock that is set back: see history_test.c. */
	{"SnapHistory.set_back_from_us SnapHistory.set_back_until_us", .is_left_out = true},
	/* Only frames have these. */
	{"QueueWorker.id QueueWorker.age_ms QueueWorker.pause_ms EndedJob.fate",
		.is_left_out = true},
	/* Only commands have the first, and the others follow from it: see token_test.c. */
	{"ClientToken.replaces ClientToken.scope ClientToken.was_unlimited", .is_left_out = true},
	/* The leader's repairs of damaged chunks. */
	{".skip .unreadable .salvager SnapChunk.lost", .is_left_out = true},
	/* Commands that destroy are rare, so that the state grows. */
	{".session_open .session_end .queue_remove .lease_end .lease_expire", .one_in = 8},
	{".session_owns_nothing .clock_step .backup_saved .token_revoke .value_remove",
		.one_in = 4},
	{"Command.format", WIRE_FORMAT_NEWEST, WIRE_FORMAT_NEWEST},
	{".value_stage .value_unstage .value_commit", .one_in = 4},
	{"ValueStage.stage ValueUnstage.stage ValueCommit.stage ValueStage.number ValuePut.number",
		1, 1},
	{"ValueStage.path", .text = "a", .one_in = 3},
	{"ValueStage.offset ValueStage.stored ValueStage.quota ValueCommit.lease "
	 "ValueCommit.checks "
	 "ValueCommit.attrs ValueCommit.removals ValueStage.data",
		.one_in = 4},
	{"ValuePut.bytes", VALUE_OVERHEAD, VALUE_OVERHEAD},
	{"HistorySet.dir HistoryErase.path", .text = "a"},
	{"HistorySet.privileged", 1, 1},
	{"HistorySet.keep_ms", 1000, 100000},
	{"HistorySet.max_bytes", HISTORY_BYTES_MIN, HISTORY_BYTES_DEFAULT},
	{"HistorySet.max_entries", 1, 30},
	{"Command.applies", WIRE_FORMAT_LEASES, WIRE_FORMAT_NEWEST},
	{"Command.unix_ms Command.lease_clock_ms", .number = the_time},
	{"Command.seen", .number = the_index, .one_in = 4},
	{"Command.stored", .number = the_index, .one_in = 2},
	{"LeasedBy.index", .number = the_index},
	{".revision .version", .number = a_later_version},
	{"Command.limited_by", 1, 3, .one_in = 30},
	{"Command.bearer .leased_by LockAcquire.shared .test .delegate .once .symlink .key .dead "
	 ".directory",
		.one_in = 4},
	{"QueuePush.restore .line_dropped .protect", .one_in = 8},
	{".returned .released .told .from_name .token .epoch .upon .put_off", .one_in = 8},
	{"ValueCreate.hidden .maker_session .max_depth .paused .client .what", .one_in = 4},
	{"SessionOpen.node", 1, NODES},
	{"SessionOpen.uuid", .text = "0123456789abcdef"},
	{"SessionOpen.weight", 1, 4},
	{"SessionUse.kind", 0, USE_KINDS_ - 1},
	{".session .incarnation .replaces", .number = a_session},
	{".name .target .to .from LeaseRef.id", 1, 1},
	{"LeaseRef.owner", .text = "owner"},
	{"LeaseRef.serial", .number = a_lease, .one_in = 2},
	{"LeasedBy.lease LeaseExpire.serial", .number = a_lease},
	{".owner .scope ClientToken.id", 1, 3},
	{"LockAcquire.kind", .one_in = 2},
	{".slots", 2, 2, .one_in = 4},
	{"LockAcquire.start LockRelease.start .offset", 1, 9, .one_in = 2},
	{"LockAcquire.end LockRelease.end .size", 24, 40},
	{".mode", 0, 0777},
	{".queue", .number = the_queue},
	{".ids .due .starting .up_to QueueAck.last_run .returned_run", .number = a_message},
	{".attempts .due_attempts .last_attempt", 1, 1},
	{".max_deliveries", 1, 3},
	{"EndedJob.result", 0, CORE_RESULT_NO_ROOM},
	{"QueuePush.stored ValueBytes.stored .zeros", CORE_DATA_PIECE, CORE_DATA_PIECE,
		.one_in = 6},
	{"ValueWrite.file ValueLink.file ValueSetAttr.file .dir .from_dir .to_dir",
		.number = a_value},
	{".delay_ms .at_unix_ms .lease_ms .backoff_ms .stepped_ms", 1, 10000, .one_in = 3},
	{".ttl_ms .keep_results_ms .timeout_ms .max_backoff_ms", 1000, 10000},
	{"ClientToken.keys", sizeof((struct core_token){0}).keys,
		sizeof((struct core_token){0}).keys},
	{"ClientToken.role", 0, ROLES - 1},
	{"Rights.rules", .text = "write:cache/a", .one_in = 2},
	{".attr .next .by .quota .quota_of_results"},
	{NULL},
};

static bool may_have_lease(const Wire__Command *c)
{
	return c->op_case == WIRE__COMMAND__OP_LEASE_RENEW ||
	       c->op_case == WIRE__COMMAND__OP_LEASE_END ||
	       (c->op_case == WIRE__COMMAND__OP_LOCK_ACQUIRE && random_below(2) == 0) ||
	       random_below(20) == 0;
}

static void name_a_claim(Wire__LockBlocked *w, const struct session *of)
{
	for (const struct claim *c = of->claims; c != NULL; c = c->session_next) {
		if (c->token == 0) {
			w->name = wire_name(c->lock->name, c->lock->name_len);
			w->owner = c->owner;
			w->acquire_seq = c->seq;
		}
	}
}

/* A waiter that was handed the lock early passes it on. */
static void hand_on(Wire__LockRelease *w, const struct session *of)
{
	for (const struct claim *c = of->claims; c != NULL; c = c->session_next) {
		if (c->token == 0 && c->next != NULL && claim_is_plain(c) &&
			claim_is_plain(c->next)) {
			w->name = wire_name(c->lock->name, c->lock->name_len);
			w->owner = c->owner;
			w->kind = WIRE__LOCK_KIND__FLOCK;
			w->next->incarnation = c->next->of->incarnation;
			w->next->seq = c->next->seq;
			w->next->token = original->index << LOCK_TOKEN_SHIFT;
		}
	}
}

/* Fields that depend on each other. */
static void fit(Wire__Command *c, const struct session *of)
{
	c->session = of->id;
	c->incarnation = of->incarnation;
	c->seq = of->last_seq + 1;
	if (!may_have_lease(c)) {
		c->lease = NULL;
	}
	if (c->op_case == WIRE__COMMAND__OP_LOCK_BLOCKED) {
		name_a_claim(c->lock_blocked, of);
	} else if (c->op_case == WIRE__COMMAND__OP_LOCK_RELEASE) {
		hand_on(c->lock_release, of);
	} else if (c->op_case == WIRE__COMMAND__OP_LOCK_ACQUIRE &&
		   c->lock_acquire->kind == WIRE__LOCK_KIND__NAME) {
		c->lock_acquire->owner = 0;
	} else if (c->op_case == WIRE__COMMAND__OP_QUEUE_ACK) {
		for (size_t i = 0; i < c->queue_ack->n_finished; i++) {
			c->queue_ack->finished[i]->id = c->queue_ack->ids[i];
		}
	} else if (c->op_case == WIRE__COMMAND__OP_VALUE_WRITE && random_below(3) == 0) {
		c->value_write->size = (uint64_t)3 * CORE_DATA_PIECE;
		for (size_t i = 0; i < c->value_write->n_bytes; i++) {
			wire__value_bytes__init(c->value_write->bytes[i]);
			c->value_write->bytes[i]->offset = (2 - i) * CORE_DATA_PIECE;
			c->value_write->bytes[i]->stored = CORE_DATA_PIECE;
		}
	}
}

static void apply_to_both(struct state *restored)
{
	const struct session *of = state_session(original, a_session());
	const uint64_t index = the_index();
	Wire__Command *c;
	uint8_t *bytes;
	size_t len;

	CHOOSE(queue, original->queues);
	c = random_message(&wire__command__descriptor);
	if (of == NULL || index <= NODES) {
		c->op_case = WIRE__COMMAND__OP_SESSION_OPEN;
		c->session_open = random_message(&wire__session_open__descriptor);
		c->session_open->client &= original->members != NULL; /* a server comes first */
	} else {
		if (random_below(6) == 0) { /* so that locks get waiters */
			c->op_case = WIRE__COMMAND__OP_LOCK_ACQUIRE;
			c->lock_acquire = random_message(&wire__lock_acquire__descriptor);
		}
		fit(c, of);
	}
	bytes = xmalloc(wire__command__get_packed_size(c));
	len = wire__command__pack(c, bytes);
	assert_int_equal(state_apply(original, index, bytes, len), 0);
	assert_int_equal(state_apply(restored, index, bytes, len), 0);
	free(bytes);
	random_messages_free();
}

/* --- snapshots ------------------------------------------------------------------------------ */

static Wire__SnapRecord *next_record(const struct wire_buf *b, size_t *at)
{
	const uint8_t *start = b->data + *at;

	assert_true(*at < b->len);
	*at += snapshot_record_bytes(start);
	return wire__snap_record__unpack(NULL,
		snapshot_record_bytes(start) - SNAP_RECORD_HEADER_BYTES,
		start + SNAP_RECORD_HEADER_BYTES);
}

static void assert_same_records(const struct wire_buf *a, const struct wire_buf *b)
{
	for (size_t in_a = 0, in_b = 0; in_a < a->len || in_b < b->len;) {
		Wire__SnapRecord *of_a = next_record(a, &in_a), *of_b = next_record(b, &in_b);

		assert_string_equal(message_difference(of_a, of_b), "");
		message_note(of_a);
		wire__snap_record__free_unpacked(of_a, NULL);
		wire__snap_record__free_unpacked(of_b, NULL);
	}
}

static void note_chunks(const struct wire_buf *b)
{
	for (size_t at = 0; at < b->len;) {
		Wire__SnapRecord *r = next_record(b, &at);

		if (r->record_case == WIRE__SNAP_RECORD__RECORD_CHUNK) {
			message_note(r);
		}
		wire__snap_record__free_unpacked(r, NULL);
	}
}

static void take_thin(struct state *s, struct wire_buf *out)
{
	struct state_snapshot *snap = state_snapshot_begin_thin(s);

	while (state_snapshot_next(snap, SIZE_MAX, out)) {
	}
	state_snapshot_free(snap);
}

static void assert_client_gets_all(struct state *restored)
{
	struct wire_buf expected = {0}, got = {0};
	struct state_restore *r = state_restore_new_thin(NULL);
	struct state *client;

	take_thin(original, &expected);
	take_thin(restored, &got);
	assert_same_records(&expected, &got);
	assert_int_equal(state_restore_feed(r, got.data, got.len), 0);
	assert_int_equal(state_restore_end(r, &client), 0);
	assert_int_equal(state_thin_digest(client), state_thin_digest(original));
	state_free(client);
	wire_buf_fini(&expected);
	wire_buf_fini(&got);
}

/* Frees `s`, and returns what its snapshot gives. */
static struct state *through_a_snapshot(struct state *s)
{
	struct wire_buf expected = {0}, got = {0};

	take(s, &got);
	state_free(s);
	assert_int_equal(restore(got.data, got.len, &s), 0);
	got.len = 0;
	take(s, &got);
	take(original, &expected);
	assert_same_records(&expected, &got);
	assert_int_equal(state_digest(s), state_digest(original));
	state_check(s);
	wire_buf_fini(&expected);
	wire_buf_fini(&got);
	return s;
}

/* So small that nearly all messages leave the memory. */
static void open_backlog(struct disk_fixture *d)
{
	static const struct backlog_limits tiny = {
		.memory_bytes = 1, .ends_bytes = 1, .file_bytes = 600, .chunk_messages = 2};
	CLEANUP(freep) struct backlog_found *found = chunk_model_list(&d->files);

	backlog_free(d->backlog);
	d->env.numbers_after = d->files.last_number;
	d->backlog = backlog_new(&tiny, &d->env, found, d->files.n);
}

/* One record for each message, because the two states divide their queues into different chunks. */
static void take_messages(const struct state *s, struct wire_buf *out)
{
	for (const struct queue *q = s->queues; q != NULL; q = q->next) {
		for (struct message m = {0}; queue_message_from(q, m.id + 1, &m);) {
			messages_to_record(q, &m, 1, out);
		}
	}
}

/* The same as through_a_snapshot(), with one that refers to chunk files. */
static struct state *through_chunk_files(struct disk_fixture *d, struct state *s)
{
	struct wire_buf expected = {0}, got = {0};

	backlog_snapshot_begins(d->backlog, state_index(s), true);
	snapshot_end(d, state_snapshot_begin_referring(s), &(struct wire_buf){0});
	note_chunks(&d->newest);
	state_free(s);
	open_backlog(d);
	assert_int_equal(restore_with(&d->newest, d->backlog, &s), 0);
	backlog_started(d->backlog, state_index(s));
	take_messages(original, &expected);
	take_messages(s, &got);
	assert_same_records(&expected, &got);
	assert_int_equal(state_digest(s), state_digest(original));
	state_check(s);
	wire_buf_fini(&expected);
	wire_buf_fini(&got);
	return s;
}

static void run_history(bool with_files)
{
	struct state *restored = state_new(NULL, NULL);
	struct disk_fixture disk = {0};

	if (with_files) {
		disk.env = disk_env_of(&disk);
		open_backlog(&disk);
		state_set_backlog(restored, disk.backlog);
	}
	original = state_new(NULL, NULL);
	state_number_used(original, NODES + 1);
	state_number_used(restored, NODES + 1);
	state_set_restored(original, 1);
	state_set_restored(restored, 1);
	for (unsigned i = 0; i < SNAPSHOTS; i++) {
		for (unsigned k = 0; k < COMMANDS; k++) {
			apply_to_both(restored);
		}
		restored = with_files ? through_chunk_files(&disk, restored)
				      : through_a_snapshot(restored);
		assert_client_gets_all(restored);
	}
	state_free(restored);
	state_free(original);
	disk_fini(&disk);
}

static void every_field_passes_through_snapshots(void **state)
{
	const char *missing = "";

	random_messages_begin(rules);
	for (unsigned i = 0; i < HISTORIES_MIN || (missing[0] != '\0' && i < HISTORIES_MAX); i++) {
		run_history(i % 3 == 2);
		missing = fields_never_set(&wire__snap_record__descriptor);
	}
	assert_string_equal(missing, "");
	random_messages_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_field_passes_through_snapshots),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
