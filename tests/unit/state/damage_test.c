/*
 * damage_test.c - damaged chunks: commands wait for them, and another node's messages repair them.
 */
#include "tests/unit/state/backlog_fixture.h"

#include <xxhash.h>

#include "core/state/backlog/damage.h"
#include "core/state/backlog/salvage.h"
#include "core/state/queues/leased.h"
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/records_fixture.h"

/* Two nodes that have applied the same 100 pushes to the queue `q`. */
struct pair {
	struct disk_fixture *ours, *theirs;
};

static int pair_setup(void **state)
{
	struct pair *p = xcalloc(1, sizeof *p);

	(void)disk_setup((void **)&p->ours);
	(void)disk_setup((void **)&p->theirs);
	p->ours->f->unchecked = p->theirs->f->unchecked = true;
	push_many(p->ours->f, "q", 100);
	push_many(p->theirs->f, "q", 100);
	*state = p;
	return 0;
}

static int pair_teardown(void **state)
{
	struct pair *p = *state;

	(void)disk_teardown((void **)&p->ours);
	(void)disk_teardown((void **)&p->theirs);
	free(p);
	return 0;
}

/* Have the node find all damage, and that its log does not help. */
static void search(struct disk_fixture *d)
{
	struct backlog_cursor at = {0};

	damage_search(d->f->state);
	while (damage_rebuild(d->f->state, NULL, &at, &(uint64_t){0}, &(struct damage){0})) {
	}
}

/* Damage the first chunk of file 2, and have the node find that. */
static struct damage damage(struct disk_fixture *d)
{
	struct damage chunk;

	chunk_model_damage(chunk_model_find(&d->files, 2), 50, 1);
	search(d);
	assert_string_equal(d->damage, "2 at 0: the checksum of this chunk is wrong");
	assert_true(damage_next(d->backlog, false, &chunk));
	return chunk;
}

static bool set_lost(struct disk_fixture *d, const struct damage *chunk)
{
	return damage_set_state(d->backlog, chunk, &(enum damage_state){DAMAGE_LOST});
}

static bool repair(struct pair *p, const struct damage *chunk)
{
	struct wire_buf record = {0};
	bool repaired;

	(void)damage_offer(p->theirs->f->state, chunk, state_index(p->ours->f->state), &record);
	repaired = damage_repair(p->ours->backlog, chunk, record.data, record.len);
	wire_buf_fini(&record);
	return repaired;
}

/* Returns what state_apply() does, for a command that the leader, if any, has amended. */
static int try_move(struct state_fixture *f, Wire__QueueMove *op, const struct state *leader)
{
	Wire__Command cmd = command_of(f, NODE);
	uint8_t bytes[256];
	ProtobufCBinaryData packed = {.data = bytes}, amended = {0};
	int rc;

	op->queue = serial_of(f, "q");
	cmd.format = WIRE_FORMAT_REPAIR;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_MOVE;
	cmd.queue_move = op;
	packed.len = wire__command__pack(&cmd, bytes);
	amended = leader != NULL ? state_amend_move(leader, &packed) : amended;
	packed = amended.data != NULL ? amended : packed;
	rc = apply_bytes(f, packed.data, packed.len);
	free(amended.data);
	return rc;
}

static void assert_whole(struct disk_fixture *d)
{
	backlog_trim(d->backlog);
	search(d);
	assert_int_equal(backlog_usage(d->backlog).damaged, 0);
	state_check(d->f->state);
}

static void readers_can_tell_damage_from_the_end(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);
	const struct queue *q = queue_named(p->ours->f, "q");
	struct message m;

	assert_int_equal(chunk.count, 4);
	assert_false(queue_message_from(q, chunk.first_id - 1, &m));
	assert_false(queue_is_readable_from(q, chunk.first_id - 1));
	assert_true(queue_is_readable(q, chunk.first_id - 1));
	assert_false(queue_is_readable(q, chunk.last_id));
	assert_true(queue_message_from(q, chunk.last_id + 1, &m));
	assert_true(repair(p, &chunk));
	assert_whole(p->ours);
	assert_int_equal(state_digest(p->ours->f->state), state_digest(p->theirs->f->state));
}

static void a_command_waits_for_its_chunk_and_changes_nothing(void **state)
{
	struct pair *p = *state;
	struct damage chunk = damage(p->ours);
	uint64_t ids[] = {queue_first_id(queue_named(p->ours->f, "q")), chunk.last_id};
	Wire__QueueMove op = WIRE__QUEUE_MOVE__INIT;

	op.ids = ids;
	op.n_ids = 2;
	assert_int_equal(try_move(p->ours->f, &op, p->theirs->f->state), -EAGAIN);
	assert_true(repair(p, &chunk));
	assert_int_equal(state_digest(p->ours->f->state), state_digest(p->theirs->f->state));
}

static void the_leader_refuses_to_move_messages_that_it_cannot_read(void **state)
{
	struct pair *p = *state;
	struct damage chunk = damage(p->ours);
	Wire__QueueMove op = WIRE__QUEUE_MOVE__INIT;

	op.ids = &chunk.last_id;
	op.n_ids = 1;
	assert_int_equal(try_move(p->ours->f, &op, p->ours->f->state), 0);
	assert_status(p->ours->f, ST_DAMAGED);
	assert_int_equal(queue_named(p->ours->f, "q")->messages.depth, 100);
}

static void a_node_that_has_consumed_the_messages_helps_until_its_files_go(void **state)
{
	struct pair *p = *state;
	struct damage chunk = damage(p->ours);

	ack_all(p->theirs->f, "q");
	assert_true(repair(p, &chunk));
	assert_whole(p->ours);
	snapshot(p->theirs);
	(void)state_digest(p->ours->f->state); /* later chunks push this one out of the memory */
	backlog_trim(p->ours->backlog);
	chunk = damage(p->ours);
	assert_false(repair(p, &chunk));
}

static void messages_that_have_changed_since_are_not_taken(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);

	fails(p->theirs->f, "q", chunk.first_id, 1);
	snapshot(p->theirs);
	assert_int_equal(restart_from(p->theirs, &p->theirs->newest), 0);
	assert_false(repair(p, &chunk));
	assert_int_equal(backlog_usage(p->ours->backlog).damaged, 1);
}

static void remake_theirs(struct pair *p, uint32_t chunk_messages)
{
	struct backlog_limits other = limits;

	(void)disk_teardown((void **)&p->theirs);
	(void)disk_setup((void **)&p->theirs);
	other.chunk_messages = chunk_messages;
	backlog_free(p->theirs->backlog);
	p->theirs->backlog = backlog_new(&other, &p->theirs->env, NULL, 0);
	state_set_backlog(p->theirs->f->state, p->theirs->backlog);
	push_many(p->theirs->f, "q", 100);
}

static void a_node_with_other_chunks_helps_too(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);

	remake_theirs(p, 3);
	ack(p->theirs->f, "q", chunk.first_id);
	assert_true(repair(p, &chunk));
	assert_whole(p->ours);
}

static void consumed_chunks_help_that_overlap_by_one_message(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);

	remake_theirs(p, 1);
	ack_all(p->theirs->f, "q");
	assert_true(repair(p, &chunk));
	assert_whole(p->ours);
}

static void missing_and_short_files_come_back_after_a_start(void **state)
{
	struct pair *p = *state;
	struct disk_fixture *d = p->ours;
	struct wire_buf whole = {0};
	struct damage chunk;
	uint64_t digest;

	snapshot(d);
	digest = state_digest(d->f->state);
	chunk_model_find(&d->files, 1)->bytes.len = 50;
	chunk_model_remove(&d->files, d->files.n);
	assert_int_equal(
		chunk_model_expand(&d->env, d->newest.data, d->newest.len, &whole), -EAGAIN);
	assert_string_equal(d->damage, "1 at 0: the file ends within this chunk");
	assert_int_equal(restart_from(d, &d->newest), 0);
	assert_non_null(strstr(d->damage, "the file is missing"));
	push_many(d->f, "later", 100);
	while (damage_next(d->backlog, false, &chunk)) {
		assert_true(repair(p, &chunk));
	}
	assert_whole(d);
	assert_export(d, digest);
	wire_buf_fini(&whole);
}

static void a_chunk_that_cannot_be_written_again_stays_in_memory(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);

	p->ours->full = true;
	assert_true(repair(p, &chunk));
	assert_true(backlog_usage(p->ours->backlog).unrepaired);
	assert_whole(p->ours);
	snapshot(p->ours);
	assert_false(backlog_usage(p->ours->backlog).unrepaired);
	assert_export(p->ours, state_digest(p->ours->f->state));
}

static void a_snapshot_with_all_messages_says_that_it_lacks_some(void **state)
{
	struct pair *p = *state;
	struct state_snapshot *snap = state_snapshot_begin(p->ours->f->state);
	struct wire_buf out = {0};

	chunk_model_damage(chunk_model_find(&p->ours->files, 2), 50, 1);
	while (state_snapshot_next(snap, 1000, &out)) {
	}
	assert_true(state_snapshot_is_incomplete(snap));
	state_snapshot_free(snap);
	wire_buf_fini(&out);
}

static void a_skip_removes_only_lost_messages_and_the_same_on_all_nodes(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);
	const struct state *leader = p->ours->f->state;
	Wire__QueueMove op = WIRE__QUEUE_MOVE__INIT;

	op.skip = true;
	assert_int_equal(try_move(p->theirs->f, &op, leader), 0);
	assert_int_equal(try_move(p->ours->f, &op, leader), 0);
	assert_int_equal(queue_named(p->ours->f, "q")->messages.depth, 100);
	assert_true(set_lost(p->ours, &chunk));
	assert_int_equal(try_move(p->theirs->f, &op, leader), 0);
	assert_int_equal(try_move(p->ours->f, &op, leader), 0);
	assert_int_equal(queue_named(p->ours->f, "q")->messages.depth, 96);
	assert_int_equal(
		queue_fate_of(queue_named(p->ours->f, "q"), chunk.last_id), QUEUE_FATE_UNKNOWN);
	assert_int_equal(backlog_usage(p->ours->backlog).lost, 0);
	assert_whole(p->ours);
	assert_int_equal(state_digest(p->ours->f->state), state_digest(p->theirs->f->state));
}

static enum damage_copy copy_of(struct disk_fixture *d, const struct damage *chunk)
{
	struct wire_buf record = {0};
	const enum damage_copy copy = damage_offer(d->f->state, chunk, 0, &record);

	wire_buf_fini(&record);
	return copy;
}

static void a_node_with_other_damage_is_a_hope_until_it_has_asked_the_others(void **state)
{
	struct pair *p = *state;
	const struct damage theirs = damage(p->theirs);
	struct damage wanted = theirs;

	assert_int_equal(copy_of(p->theirs, &wanted), COPY_UNREADABLE);
	wanted.last_id += 1 << QUEUE_ID_SHIFT;
	wanted.count++;
	assert_int_equal(copy_of(p->theirs, &wanted), COPY_REPAIRING);
	assert_true(damage_set_state(
		p->theirs->backlog, &theirs, &(enum damage_state){DAMAGE_REFUSED}));
	assert_int_equal(copy_of(p->theirs, &wanted), COPY_UNREADABLE);
}

static void messages_are_not_lost_for_lack_of_descriptors(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	struct damage chunk;

	d->read_error = -EMFILE;
	search(d);
	assert_true(damage_next(d->backlog, false, &chunk));
	assert_false(set_lost(d, &chunk));
	assert_int_equal(copy_of(d, &chunk), COPY_READABLE);
	d->read_error = 0;
	assert_true(damage_repair(d->backlog, &chunk, NULL, 0));
}

/* --- salvage -------------------------------------------------------------------------------- */

static void lose_file(struct disk_fixture *d, uint64_t file)
{
	struct model_file *f = chunk_model_find(&d->files, file);
	struct damage chunk;

	chunk_model_damage(f, 0, f->bytes.len);
	search(d);
	while (damage_next(d->backlog, false, &chunk)) {
		assert_true(set_lost(d, &chunk));
	}
}

static void lost_messages_are_counted_in_all_places(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	const struct queue *q = queue_named(d->f, "q");
	struct damage first;

	lose_file(d, 1);
	lose_file(d, 3);
	assert_true(damage_first_lost(q, &first));
	assert_true(damage_count_lost(q) > first.count);
	assert_int_equal(damage_count_lost(q), 4 * q->n_lost_chunks);
}

/* Otherwise an operator who has put the files back would skip readable messages. */
static void after_one_lost_chunk_is_repaired_none_counts_as_lost(void **state)
{
	struct pair *p = *state;
	const struct queue *q = queue_named(p->ours->f, "q");
	struct damage chunk;

	lose_file(p->ours, 1);
	lose_file(p->ours, 3);
	assert_true(damage_next(p->ours->backlog, true, &chunk));
	assert_true(repair(p, &chunk));
	assert_false(damage_first_lost(q, &chunk));
	while (damage_next(p->ours->backlog, false, &chunk)) {
		assert_true(repair(p, &chunk));
	}
	assert_whole(p->ours);
}

static void note_gone(void *arg, const struct queue *q, const struct damage *chunk)
{
	*(struct damage *)arg = *chunk;
}

/* As for a backup. The last entry has pushed some of the messages. */
static void messages_that_are_given_up_do_not_count_as_done(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	const struct queue *q = queue_named(d->f, "q");
	static const uint8_t bytes[2000];
	ProtobufCBinaryData messages[4];
	struct damage last = {0};

	for (size_t i = 0; i < ARRAY_SIZE(messages); i++) {
		messages[i] = wire_name(bytes, sizeof bytes);
	}
	push_bytes(d->f, "q", messages, ARRAY_SIZE(messages));
	for (size_t i = 0; i < d->files.n; i++) {
		chunk_model_damage(&d->files.files[i], 0, d->files.files[i].bytes.len);
	}
	damage_search(d->f->state);
	damage_give_up(d->f->state, note_gone, &last);
	assert_int_equal(last.last_id >> QUEUE_ID_SHIFT, state_index(d->f->state));
	assert_int_equal(queue_fate_of(q, last.first_id), QUEUE_FATE_UNKNOWN);
	assert_int_equal(queue_fate_of(q, last.last_id), QUEUE_FATE_UNKNOWN);
	assert_int_equal(queue_fate_of(q, push_one(d->f, "q", "new")), QUEUE_FATE_DONE);
}

/* A salvage cannot tell a repeated acknowledgement, which then takes another message's place. */
static void a_message_that_a_salvage_has_miscounted_does_not_count_as_done(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	const struct queue *q = queue_named(d->f, "q");
	struct damage lost;

	lose_file(d, 2);
	assert_true(damage_first_lost(q, &lost));
	salvage_begin(d->backlog);
	for (uint64_t i = 0; i < 4; i++) {
		ack(d->f, "q", lost.first_id + i);
	}
	assert_int_equal(
		queue_fate_of(q, lost.first_id + (1u << QUEUE_ID_SHIFT)), QUEUE_FATE_UNKNOWN);
}

static void give_to_new_lease(struct state_fixture *f, uint64_t id)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__LeaseRenew renew = WIRE__LEASE_RENEW__INIT;
	Wire__LeaseRef ref = WIRE__LEASE_REF__INIT;
	Wire__QueueLease take = WIRE__QUEUE_LEASE__INIT;
	Wire__LeasedBy by = WIRE__LEASED_BY__INIT;
	char name[32];
	uint32_t attempt = 1;

	(void)snprintf(name, sizeof name, "%llu", (unsigned long long)id);
	ref.owner = ref.id = name;
	ref.ttl_ms = 1000;
	renew.create = true;
	cmd.format = WIRE_FORMAT_LEASES;
	cmd.lease = &ref;
	cmd.op_case = WIRE__COMMAND__OP_LEASE_RENEW;
	cmd.lease_renew = &renew;
	apply(f, &cmd);

	by.lease = state_index(f->state);
	take.queue = serial_of(f, "q");
	take.by = &by;
	take.ids = &id;
	take.attempts = &attempt;
	take.n_ids = take.n_attempts = 1;
	cmd = command_of(f, NODE);
	cmd.format = WIRE_FORMAT_LEASES;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_LEASE;
	cmd.queue_lease = &take;
	apply(f, &cmd);
	assert_status(f, ST_OK);
}

/* Such a message would count as in flight for as long as its lease lives. */
static void no_lease_keeps_a_message_that_a_salvage_has_miscounted(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	const struct queue *q = queue_named(d->f, "q");
	uint8_t entry[SALVAGE_ENTRY_BYTES];
	struct damage lost;
	uint64_t second;

	lose_file(d, 2);
	assert_true(damage_first_lost(q, &lost));
	second = lost.first_id + (1u << QUEUE_ID_SHIFT);
	salvage_begin(d->backlog);
	give_to_new_lease(d->f, second);
	give_to_new_lease(d->f, lost.last_id);
	give_to_new_lease(d->f, queue_first_id(q));
	for (uint64_t i = 0; i < 4; i++) {
		ack(d->f, "q", lost.first_id + i);
	}
	assert_non_null(queue_leased(q, second)); /* or a batch with it would be refused */
	salvage_end(d->backlog);
	assert_int_equal(apply_bytes(d->f, entry, salvage_entry_pack(NODE, entry)), 0);
	assert_null(queue_leased(q, second));
	assert_non_null(queue_leased(q, lost.last_id));
	assert_non_null(queue_leased(q, queue_first_id(q)));
}

static const char *const places[] = {"q", "q@delayed", "q@dead"};

/* Both have the same queues and counts, and each message of ours is the same or lost. */
static void assert_alike(const struct state *ours, const struct state *theirs)
{
	assert_int_equal(state_store_bytes(ours), state_store_bytes(theirs));
	for (const struct queue *t = state_queues(theirs); t != NULL; t = t->next) {
		const struct queue *q = state_queue_of_serial(ours, t->serial);
		struct message m = {0}, own;

		assert_string_equal(q->name, t->name);
		assert_int_equal(q->messages.depth, t->messages.depth);
		assert_int_equal(q->n_retrying, t->n_retrying);
		while (queue_message_from(t, m.id + 1, &m)) {
			assert_int_equal(queue_public_id(q, m.id), queue_public_id(t, m.id));
			if (queue_is_readable(q, m.id)) {
				assert_true(queue_message(q, m.id, &own));
				assert_int_equal(own.deliveries, m.deliveries);
				assert_memory_equal(own.data, m.data, m.len);
			}
		}
	}
}

/* Acknowledge, fail, release or requeue a message; `choice` says which. */
static void act_on(struct state_fixture *f, const char *name, struct message m, uint32_t choice)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueAck done = WIRE__QUEUE_ACK__INIT;
	Wire__QueueFail failure = WIRE__QUEUE_FAIL__INIT;
	Wire__QueueMove move = WIRE__QUEUE_MOVE__INIT;
	uint32_t attempt = m.deliveries + 1;

	cmd.format = WIRE_FORMAT_JOBS;
	done.queue = failure.queue = serial_of(f, name);
	done.ids = done.due = failure.ids = &m.id;
	done.due_attempts = &m.deliveries;
	done.n_due = done.n_due_attempts = queue_retry(queue_named(f, name), m.id) != NULL;
	done.n_ids = !done.n_due;
	failure.attempts = &attempt;
	failure.n_ids = failure.n_attempts = 1;
	failure.dead = choice % 8 == 0;
	failure.delay_ms = choice % 8 == 1 ? 5 : 0;
	move.queue = serial_of(f, "q");
	move.requeue = true;
	move.up_to = m.id;
	if (name == places[2]) {
		cmd.op_case = WIRE__COMMAND__OP_QUEUE_MOVE;
		cmd.queue_move = &move;
	} else if (done.n_due == 0 && choice % 8 < 4) {
		cmd.op_case = WIRE__COMMAND__OP_QUEUE_FAIL;
		cmd.queue_fail = &failure;
	} else {
		cmd.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
		cmd.queue_ack = &done;
	}
	apply(f, &cmd);
}

static void set_backoff(struct state_fixture *f)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueSetAttr op = WIRE__QUEUE_SET_ATTR__INIT;

	op.queue = serial_of(f, "q");
	op.mask = CORE_QUEUE_SET_BACKOFF;
	op.backoff_ms = 10;
	cmd.format = WIRE_FORMAT_JOBS;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_SET_ATTR;
	cmd.queue_set_attr = &op;
	apply(f, &cmd);
}

/* All messages fail, as `how` tells act_on(), and are then damaged in `place`. */
static void assert_move_waits(struct disk_fixture *d, const char *place, uint32_t how)
{
	const struct queue *q = queue_named(d->f, "q");
	Wire__QueueMove op = WIRE__QUEUE_MOVE__INIT;
	struct damage chunk;
	struct message m;
	uint64_t id;

	set_backoff(d->f);
	while (queue_message_from(q, 0, &m)) {
		act_on(d->f, "q", m, how);
	}
	backlog_trim(d->backlog);
	for (size_t i = 0; i < d->files.n; i++) {
		chunk_model_damage(&d->files.files[i], 0, d->files.files[i].bytes.len);
	}
	search(d);
	assert_true(damage_next(d->backlog, false, &chunk));
	assert_int_equal(chunk.queue, serial_of(d->f, place));
	id = queue_public_id(queue_named(d->f, place), chunk.first_id);
	op.ids = &id;
	op.n_ids = 1;
	assert_int_equal(try_move(d->f, &op, NULL), -EAGAIN);
}

static void a_move_waits_for_delayed_messages_and_dead_letters_too(void **state)
{
	struct pair *p = *state;

	assert_move_waits(p->ours, "q@delayed", 1);
	assert_move_waits(p->theirs, "q@dead", 0);
}

/* What another node restores from the newest snapshot is alike, too. */
static void assert_travels(struct pair *p)
{
	struct backlog_env env = p->ours->env;
	struct wire_buf whole = {0};
	struct disk_fixture *third;

	assert_int_equal(
		chunk_model_expand(&env, p->ours->newest.data, p->ours->newest.len, &whole) == 0,
		backlog_usage(p->ours->backlog).lost == 0);
	env.passes_lost = true;
	whole.len = 0;
	assert_int_equal(
		chunk_model_expand(&env, p->ours->newest.data, p->ours->newest.len, &whole), 0);
	(void)disk_setup((void **)&third);
	assert_int_equal(restart_from(third, &whole), 0);
	state_check(third->f->state);
	assert_alike(third->f->state, p->theirs->f->state);
	(void)disk_teardown((void **)&third);
	wire_buf_fini(&whole);
}

static void a_salvage_changes_nothing_but_the_lost_messages(void **state)
{
	struct pair *p = *state;

	lose_file(p->ours, 1);
	lose_file(p->ours, 3);
	damage_let_travel(p->ours->backlog);
	salvage_begin(p->ours->backlog);
	for (uint32_t step = 1; queue_named(p->theirs->f, "q")->messages.depth > 0; step++) {
		const uint64_t dice = XXH3_64bits(&step, sizeof step);
		const char *name = places[dice % 8 < 3 ? dice % 8 : 0];
		const struct queue *q = queue_named(p->theirs->f, name);
		struct message m = {0};

		for (uint64_t i = 0; q != NULL && i <= (dice >> 8) % 7; i++) {
			(void)queue_message_from(q, m.id + 1, &m); /* else the last one will do */
		}
		for (uint64_t i = 0; m.id != 0 && i <= ((dice >> 16) % 4 == 0); i++) {
			act_on(p->theirs->f, name, m, (uint32_t)(dice >> 32));
			act_on(p->ours->f, name, m, (uint32_t)(dice >> 32));
		}
		if (step == 60) {
			set_backoff(p->ours->f);
			set_backoff(p->theirs->f);
		}
		state_check(p->ours->f->state);
		assert_alike(p->ours->f->state, p->theirs->f->state);
		if (step % 10 == 0) {
			snapshot(p->theirs);
			snapshot(p->ours);
			assert_travels(p);
		}
	}
}

static void a_salvage_entry_names_its_node_and_changes_nothing(void **state)
{
	struct state_fixture *f = ((struct pair *)*state)->ours->f;
	const uint64_t unix_ms = state_unix_ms(f->state);
	uint8_t entry[SALVAGE_ENTRY_BYTES];
	const size_t len = salvage_entry_pack(UINT64_MAX, entry);

	assert_int_equal(salvage_entry_node(entry, len), UINT64_MAX);
	assert_int_equal(salvage_entry_node(entry, len - 1), 0);
	assert_int_equal(apply_bytes(f, entry, len), 0);
	assert_int_equal(state_unix_ms(f->state), unix_ms);
}

/* --- commands and snapshots that meet damage ------------------------------------------------ */

/* A node applies the same entry again after the repair. */
static void assert_waits(struct state_fixture *f, Wire__QueueMove *op)
{
	assert_int_equal(try_move(f, op, NULL), -EAGAIN);
	f->nodes[NODE].seq--;
}

/* The nodes that can read the chunk would remove only some of its messages. */
static void a_skip_of_a_part_of_a_damaged_chunk_waits(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);
	Wire__QueueMove *op = MESSAGE(QueueMove, queue_move, .skip = true,
		.skip_from = chunk.first_id + 1, .up_to = chunk.last_id);

	assert_waits(p->ours->f, op);
	assert_int_equal(queue_named(p->ours->f, "q")->messages.depth, 100);
	assert_true(repair(p, &chunk));
	assert_int_equal(try_move(p->ours->f, op, NULL), 0);
	assert_int_equal(queue_named(p->ours->f, "q")->messages.depth, 97);
	assert_true(
		queue_message(queue_named(p->ours->f, "q"), chunk.first_id, &(struct message){0}));
}

static void a_requeue_of_all_waits_for_damaged_dead_letters(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;

	assert_move_waits(d, "q@dead", 0);
	d->f->nodes[NODE].seq--;
	assert_waits(d->f, MESSAGE(QueueMove, queue_move, .requeue = true, .up_to = UINT64_MAX));
	assert_queue(d->f, "q", "");
}

static void skipped_dead_letters_leave_no_labels(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	const struct queue *dead;
	struct damage chunk;

	assert_move_waits(d, "q@dead", 0);
	d->f->nodes[NODE].seq--;
	dead = queue_named(d->f, "q@dead");
	assert_true(damage_next(d->backlog, false, &chunk));
	assert_true(set_lost(d, &chunk));
	assert_non_null(queue_label(dead, chunk.first_id));
	assert_int_equal(
		try_move(d->f, MESSAGE(QueueMove, queue_move, .skip = true), d->f->state), 0);
	assert_int_equal(dead->messages.depth, 100 - chunk.count);
	assert_int_equal(HASH_COUNT(dead->labels), dead->messages.depth);
}

static void a_record_that_is_not_the_chunk_repairs_nothing(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);
	static const uint8_t garbage[] = {1, 0, 0, 0, 0xff};

	assert_false(damage_repair(p->ours->backlog, &chunk, garbage, sizeof garbage));
	assert_int_equal(backlog_usage(p->ours->backlog).damaged, 1);
	assert_true(repair(p, &chunk));
}

/* The answer of another node may come after the repair. */
static void a_repaired_chunk_is_not_declared_lost(void **state)
{
	struct pair *p = *state;
	const struct damage chunk = damage(p->ours);

	assert_true(repair(p, &chunk));
	assert_false(set_lost(p->ours, &chunk));
	assert_int_equal(backlog_usage(p->ours->backlog).lost, 0);
}

static void a_place_without_a_chunk_is_no_suspect(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;

	assert_true(damage_suspect(d->f->state, 2, 0));
	ack_all(d->f, "q");
	assert_false(damage_suspect(d->f->state, 2, 0));
}

static void a_reader_of_lines_gets_the_first_message_of_a_damaged_chunk(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	const struct damage chunk = damage(d);
	const struct queue *q = queue_named(d->f, "q");
	const uint64_t before = (chunk.first_id - queue_first_id(q)) >> QUEUE_ID_SHIFT;
	uint64_t id;
	size_t at;

	assert_true(queue_line_at(q, (before + 2) * 21 + 5, &id, &at)); /* a line has 21 bytes */
	assert_int_equal(id, chunk.first_id);
	assert_int_equal(at, 0);
}

static size_t count_places(struct disk_fixture *d)
{
	struct backlog_cursor at = {0};
	struct chunk_place place;
	size_t n = 0;

	while (damage_walk(d->f->state, &at, &place)) {
		CLEANUP(freep) uint8_t *record = xmalloc(place.len);

		assert_null(chunk_place_read(&d->env, &place, record));
		n++;
	}
	return n;
}

static void a_walk_leaves_out_the_known_damage(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	const size_t n = count_places(d);

	(void)damage(d);
	assert_int_equal(count_places(d), n - 1);
}

static void a_walk_goes_on_behind_a_queue_that_is_removed(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	struct backlog_cursor at;

	push_many(d->f, "removed", 100);
	push_many(d->f, "last", 100);
	at = (struct backlog_cursor){serial_of(d->f, "removed")};
	remove_queue(d->f, "removed");
	assert_true(damage_walk(d->f->state, &at, &(struct chunk_place){0}));
	assert_int_equal(at.queue, serial_of(d->f, "last"));
}

static void only_chunks_that_a_salvage_has_changed_count_as_given_up(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	const struct queue *q = queue_named(d->f, "q");
	struct damage lost;

	lose_file(d, 2);
	assert_true(damage_first_lost(q, &lost));
	assert_int_equal(damage_count_given_up(q), 0);
	salvage_begin(d->backlog);
	ack(d->f, "q", lost.first_id);
	assert_int_equal(damage_count_given_up(q), 3);
}

static void a_second_state_neither_repairs_nor_reports_the_files_of_the_first(void **state)
{
	struct pair *p = *state;
	struct disk_fixture *d = p->ours;
	const uint64_t id = damage(p->theirs).first_id;
	struct backlog *scratch;
	struct state *second = NULL;
	struct message m;

	snapshot(d);
	scratch = backlog_new_scratch(d->backlog);
	assert_int_equal(restore_with(&d->newest, scratch, &second), 0);
	assert_true(queue_message(state_queues(second), id, &m));
	chunk_model_damage(chunk_model_find(&d->files, 2), 50, 1);
	damage_search(second);
	assert_string_equal(d->damage, "");
	assert_true(backlog_usage(scratch).unrepaired);
	assert_true(queue_message(state_queues(second), id, &m));
	state_free(second);
	backlog_free_scratch(scratch);
	assert_int_equal(damage(d).first_id, id);
}

/* Take a snapshot, and let `change` spoil the record of a chunk, with the help of the next one. */
static void spoil_snapshot(
	struct disk_fixture *d, void (*change)(Wire__SnapChunk *w, const Wire__SnapChunk *next))
{
	struct records r;

	snapshot(d);
	unpack_all(&d->newest, &r);
	change(r.r[record_at(&r, WIRE__SNAP_RECORD__RECORD_CHUNK, 0)]->chunk,
		r.r[record_at(&r, WIRE__SNAP_RECORD__RECORD_CHUNK, 1)]->chunk);
	pack_all(&r, &d->newest);
	scratch_fini(&r.memory);
}

static void take_place(Wire__SnapChunk *w, const Wire__SnapChunk *next)
{
	w->file = next->file;
	w->offset = next->offset;
	w->len = next->len;
	w->check = next->check;
}

static void a_whole_record_of_other_messages_is_damage(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	struct message m = {0};

	spoil_snapshot(d, take_place);
	assert_int_equal(restart_from(d, &d->newest), 0);
	while (queue_message_from(queue_named(d->f, "q"), m.id + 1, &m)) {
	}
	assert_non_null(strstr(d->damage, "not the chunk that the snapshot names"));
	assert_false(queue_is_readable_from(queue_named(d->f, "q"), m.id + 1));
}

static void take_ids(Wire__SnapChunk *w, const Wire__SnapChunk *next)
{
	w->first_id = next->first_id;
}

static void a_snapshot_whose_chunks_overlap_is_refused(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;

	spoil_snapshot(d, take_ids);
	assert_int_equal(restart_from(d, &d->newest), -EBADMSG);
}

static void make_huge(Wire__SnapChunk *w, const Wire__SnapChunk *next)
{
	w->len = UINT32_MAX;
}

static void a_chunk_of_an_impossible_size_is_not_exported(void **state)
{
	struct disk_fixture *d = ((struct pair *)*state)->ours;
	struct wire_buf whole = {0};

	spoil_snapshot(d, make_huge);
	assert_int_equal(
		chunk_model_expand(&d->env, d->newest.data, d->newest.len, &whole), -EBADMSG);
	wire_buf_fini(&whole);
}

#define PAIR_TEST(test) cmocka_unit_test_setup_teardown(test, pair_setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		PAIR_TEST(readers_can_tell_damage_from_the_end),
		PAIR_TEST(a_command_waits_for_its_chunk_and_changes_nothing),
		PAIR_TEST(the_leader_refuses_to_move_messages_that_it_cannot_read),
		PAIR_TEST(a_node_that_has_consumed_the_messages_helps_until_its_files_go),
		PAIR_TEST(messages_that_have_changed_since_are_not_taken),
		PAIR_TEST(a_node_with_other_chunks_helps_too),
		PAIR_TEST(consumed_chunks_help_that_overlap_by_one_message),
		PAIR_TEST(missing_and_short_files_come_back_after_a_start),
		PAIR_TEST(a_chunk_that_cannot_be_written_again_stays_in_memory),
		PAIR_TEST(a_snapshot_with_all_messages_says_that_it_lacks_some),
		PAIR_TEST(a_skip_removes_only_lost_messages_and_the_same_on_all_nodes),
		PAIR_TEST(a_node_with_other_damage_is_a_hope_until_it_has_asked_the_others),
		PAIR_TEST(messages_are_not_lost_for_lack_of_descriptors),
		PAIR_TEST(lost_messages_are_counted_in_all_places),
		PAIR_TEST(after_one_lost_chunk_is_repaired_none_counts_as_lost),
		PAIR_TEST(messages_that_are_given_up_do_not_count_as_done),
		PAIR_TEST(a_message_that_a_salvage_has_miscounted_does_not_count_as_done),
		PAIR_TEST(no_lease_keeps_a_message_that_a_salvage_has_miscounted),
		PAIR_TEST(a_move_waits_for_delayed_messages_and_dead_letters_too),
		PAIR_TEST(a_salvage_changes_nothing_but_the_lost_messages),
		PAIR_TEST(a_salvage_entry_names_its_node_and_changes_nothing),
		PAIR_TEST(a_skip_of_a_part_of_a_damaged_chunk_waits),
		PAIR_TEST(a_requeue_of_all_waits_for_damaged_dead_letters),
		PAIR_TEST(skipped_dead_letters_leave_no_labels),
		PAIR_TEST(a_record_that_is_not_the_chunk_repairs_nothing),
		PAIR_TEST(a_repaired_chunk_is_not_declared_lost),
		PAIR_TEST(a_place_without_a_chunk_is_no_suspect),
		PAIR_TEST(a_reader_of_lines_gets_the_first_message_of_a_damaged_chunk),
		PAIR_TEST(a_walk_leaves_out_the_known_damage),
		PAIR_TEST(a_walk_goes_on_behind_a_queue_that_is_removed),
		PAIR_TEST(only_chunks_that_a_salvage_has_changed_count_as_given_up),
		PAIR_TEST(a_second_state_neither_repairs_nor_reports_the_files_of_the_first),
		PAIR_TEST(a_whole_record_of_other_messages_is_damage),
		PAIR_TEST(a_snapshot_whose_chunks_overlap_is_refused),
		PAIR_TEST(a_chunk_of_an_impossible_size_is_not_exported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
