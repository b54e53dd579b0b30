/*
 * client_rights_test.c - a client that ignores the rules of its token changes nothing, gets no
 * forbidden byte, and is not noticed by others.
 *
 * The first two tests walk the kinds of commands and frames that wire.proto has, and fail at one
 * that they do not know.
 */
#include "tests/unit/node/rights_fixture.h"

#include "include/coordfs/cache.h"
#include "include/coordfs/history/history.h"
#include "core/state/leases/cluster_lease.h"
#include "core/cache/internal.h"
#include "core/state/access.h"
#include "tests/unit/node/store_fixture.h"

#define SECRET "not for the client"
#define PUBLIC "for the client"

/* Besides these, there are the queue Q, and the lock "deploy" of node 1, for which node 3 waits. */
static struct {
	uint64_t secret, conf, own, dir; /* values, and a directory */
	uint64_t own_queue;
	struct ask holds, waits;
	size_t store_gets;
	struct stored_thing thing; /* the last one that was put into the store */
	struct core_lease lease;   /* of a member */
} has;

static bool got(const char *text)
{
	return client_end.got.len > 0 &&
	       memmem(client_end.got.data, client_end.got.len, text, strlen(text)) != NULL;
}

/* --- what members do ------------------------------------------------------------------------ */

/* The log does not have the change yet when this returns. */
static void put(struct world *w, uint64_t file, const char *text)
{
	const struct core_cache_change change = {
		.resize = true, .bytes = text, .len = strlen(text)};
	struct one o = {0};

	(void)core_cache_want_file(core_at(w, 1), file, true, on_done, &o);
	(void)outcome(w, &o);
	assert_int_equal(core_cache_change(core_at(w, 1), file, &change, NULL), ST_OK);
	flush(w, 1);
}

static void assert_value(struct world *w, uint64_t file, const char *text)
{
	struct core_cache_info info;
	struct one o = {0};
	char bytes[64] = "";

	(void)core_cache_want_file(core_at(w, 3), file, false, on_done, &o);
	(void)outcome(w, &o);
	assert_int_equal(core_cache_info(core_at(w, 3), file, &info), ST_OK);
	(void)core_data_read(info.data, 0, bytes, sizeof bytes - 1);
	assert_string_equal(bytes, text);
}

static void rename_queue(struct world *w, const char *from, const char *to)
{
	struct one o = {0};

	(void)core_queue_rename(core_at(w, 1), name_of(from), 0, name_of(to), on_done, &o);
	(void)outcome(w, &o);
}

/* The records of a snapshot, without those of sessions. */
static uint64_t digest_tree(struct world *w)
{
	struct state_snapshot *snap = state_snapshot_begin(node_at(w, 1)->state);
	struct wire_buf all = {0};
	uint64_t digest = 0;
	uint32_t len;

	while (state_snapshot_next(snap, 1u << 20, &all)) {
	}
	for (size_t at = 0; at < all.len; at += sizeof len + len) {
		Wire__SnapRecord *r;

		memcpy(&len, all.data + at, sizeof len);
		len = le32toh(len);
		r = wire__snap_record__unpack(NULL, len, all.data + at + sizeof len);
		if (r->record_case == WIRE__SNAP_RECORD__RECORD_LOCK ||
			r->record_case >= WIRE__SNAP_RECORD__RECORD_QUEUE) {
			for (size_t i = 0; i < len; i++) {
				digest = digest * 31 + all.data[at + sizeof len + i];
			}
		}
		wire__snap_record__free_unpacked(r, NULL);
	}
	state_snapshot_free(snap);
	wire_buf_fini(&all);
	return digest;
}

/* --- what the client does ------------------------------------------------------------------- */

static void stay(struct world *w)
{
	const struct session *s = session_of(w, CLIENT);

	route(w, 1, FRAME(KEEP_ALIVE, KeepAlive, keep_alive, s->id, s->incarnation, 1));
}

static uint64_t line_of(const char *name)
{
	return cache_key(CORE_CACHE_ROOT, name_of(name));
}

static void list_nothing(struct world *w)
{
	to_all(w, FRAME(CACHE_HELD, CacheHeld, cache_held, epoch(w), 1));
	to_all(w, FRAME(QUEUE_HELD, QueueHeld, queue_held, epoch(w), ++client_end.seq));
}

static void want_line(struct world *w, const char *name, bool change)
{
	to_all(w, FRAME(CACHE_WANT, CacheWant, cache_want, epoch(w), line_of(name), 2, change));
	a_while(w);
}

static void return_line(struct world *w, const char *name, uint64_t file)
{
	to_all(w, FRAME(CACHE_RETURN, CacheReturn, cache_return, epoch(w), line_of(name), 2,
			  .value = NEW(CacheValue, cache_value, file, UINT64_C(1) << 50,
				  UINT64_C(1) << 50, NEW(ValueAttr, value_attr, 0644),
				  NAME("forged"))));
}

static void fetch(struct world *w, uint64_t file, uint64_t version)
{
	send_frame(w, FRAME(FETCH, Fetch, fetch, 1, file, version));
}

static void env_get(void *ctx, uint64_t request, const struct store_key *key, uint32_t part)
{
	has.store_gets++;
}

static void env_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	has.thing = key->thing;
}

static void env_forget(void *ctx, uint64_t request)
{
}

/* core_lease_fn */
static void on_lease(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	assert_int_equal(st, ST_OK);
	has.lease = *l;
}

static int setup_tree(void **state)
{
	struct world *w;
	struct ask set;

	(void)setup(state);
	w = *state;
	memset(&has, 0, sizeof has);
	use_token(w, TOKEN, 0);
	push(w, 1, SECRET);
	has.dir = create(w, "other", true);
	put(w, has.secret = create(w, "secret", false), SECRET);
	put(w, has.conf = create(w, "conf", false), PUBLIC);
	put(w, has.own = create(w, "ci-value", false), "own");
	lock(w, 1, "deploy", 1, EX, &has.holds);
	a_while(w);
	set_value(w, 1, "deploy", 1, SECRET, &set);
	lock(w, 3, "deploy", 2, EX, &has.waits);
	pass(w, 1000);
	assert_answer(&set, ST_OK);
	(void)core_lease_renew(core_at(w, 1),
		&(struct core_lease_ref){"", "theirs", .ttl_ms = 3600000}, true, on_lease, NULL);
	a_while(w);
	assert_int_not_equal(has.lease.serial, 0);
	open_session(w, CLIENT, true);
	ALLOWED(QUEUE_CREATE, QueueCreate, queue_create, NAME("ci-1"));
	has.own_queue = state_queue(state_of(w), "ci-1", 4)->serial;
	list_nothing(w);
	return 0;
}

static void assert_unnoticed(struct world *w, uint64_t digest)
{
	struct one o, line = {0};

	a_while(w);
	assert_int_equal(digest_tree(w), digest);
	assert_false(got(SECRET));
	assert_waits(&has.waits);
	assert_value(w, has.secret, SECRET);
	assert_value(w, has.conf, PUBLIC);
	(void)core_cache_want_file(core_at(w, 1), has.secret, true, on_done, &line);
	(void)outcome(w, &line);
	pop(w, 3, &o);
	a_while(w);
	assert_has(w, 3, &o, SECRET, 1);
	unlock(w, 1, "deploy", 1);
	a_while(w);
	assert_answer(&has.waits, ST_OK);
}

/* --- every command -------------------------------------------------------------------------- */

static void try_lock_command(struct world *w, uint32_t kind)
{
	char of_conf[CORE_CACHE_LOCK_NAME_LEN];
	Wire__LockFile *file = NEW(LockFile, lock_file, .mode = 0600);

	core_cache_lock_name(has.conf, of_conf);
	switch (kind) {
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
		FORBIDDEN(LOCK_ACQUIRE, LockAcquire, lock_acquire, NAME("deploy"), 1, .wait = true);
		FORBIDDEN(
			LOCK_ACQUIRE, LockAcquire, lock_acquire, NAME("free"), 1, .delegate = true);
		FORBIDDEN(LOCK_ACQUIRE, LockAcquire, lock_acquire,
			wire_name(of_conf, sizeof of_conf), 1);
		break;
	case WIRE__COMMAND__OP_LOCK_CANCEL:
		TRY(LOCK_CANCEL, LockCancel, lock_cancel, NAME("deploy"), 2, 1);
		break;
	case WIRE__COMMAND__OP_LOCK_RELEASE:
		TRY(LOCK_RELEASE, LockRelease, lock_release, NAME("deploy"), 1);
		break;
	case WIRE__COMMAND__OP_LOCK_RETURN:
		TRY(LOCK_RETURN, LockReturn, lock_return, NAME("deploy"));
		break;
	case WIRE__COMMAND__OP_LOCK_BLOCKED:
		TRY(LOCK_BLOCKED, LockBlocked, lock_blocked, NAME("deploy"), 2);
		break;
	case WIRE__COMMAND__OP_LOCK_SET_VALUE:
		FORBIDDEN(
			LOCK_SET_VALUE, LockSetValue, lock_set_value, NAME("deploy"), 1, NAME("x"));
		break;
	case WIRE__COMMAND__OP_LOCK_LINK:
		FORBIDDEN(LOCK_LINK, LockLink, lock_link, NAME("ci-1"), NAME("free"));
		FORBIDDEN(LOCK_LINK, LockLink, lock_link, NAME("deploy"), NAME("ci-1"));
		break;
	case WIRE__COMMAND__OP_LOCK_SET_ATTR:
		FORBIDDEN(LOCK_SET_ATTR, LockSetAttr, lock_set_attr, NAME("ci-1"), file,
			.set_mode = true);
		FORBIDDEN(LOCK_SET_ATTR, LockSetAttr, lock_set_attr, NAME("deploy"), file,
			.set_mtime = true);
		break;
	case WIRE__COMMAND__OP_LOCK_BREAK:
		FORBIDDEN(LOCK_BREAK, LockBreak, lock_break, NAME("deploy"));
		FORBIDDEN(LOCK_BREAK, LockBreak, lock_break, NAME("ci-1"));
		break;
	default:
		fail_msg("command %u has no test of its rights", kind);
	}
}

/* Name the member's lease by its id, and by its serial. */
static void try_with_lease(struct world *w, Wire__Command *command)
{
	static char none[] = "", id[] = "theirs";

	command->format = WIRE_FORMAT_LEASES;
	command->lease = NEW(LeaseRef, lease_ref, 0, 0, none, id, 0, 100, 100);
	propose(w, session_of(w, CLIENT), command);
	command->lease = NEW(LeaseRef, lease_ref, has.lease.serial, TOKEN, none, none, 0, 100, 100);
	propose(w, session_of(w, CLIENT), command);
}

static void try_queue_command(struct world *w, uint32_t kind)
{
	const uint64_t q = serial(w, 1);
	uint64_t id = first_message(w, 1, q).id;
	ProtobufCBinaryData job = NAME("job");
	uint32_t attempt = 1;

	switch (kind) {
	case WIRE__COMMAND__OP_QUEUE_CREATE:
		FORBIDDEN(QUEUE_CREATE, QueueCreate, queue_create, NAME("new"));
		break;
	case WIRE__COMMAND__OP_QUEUE_PUSH:
		FORBIDDEN(QUEUE_PUSH, QueuePush, queue_push, q, NAME("ci-1"), 1, &job);
		FORBIDDEN(QUEUE_PUSH, QueuePush, queue_push, 99, NAME(Q), 1, &job);
		TRY(QUEUE_PUSH, QueuePush, queue_push, 0, NAME("new"));
		break;
	case WIRE__COMMAND__OP_QUEUE_REMOVE:
		FORBIDDEN(QUEUE_REMOVE, QueueRemove, queue_remove, NAME(Q));
		FORBIDDEN(QUEUE_REMOVE, QueueRemove, queue_remove, NAME("ci-1"));
		break;
	case WIRE__COMMAND__OP_QUEUE_RENAME:
		FORBIDDEN(QUEUE_RENAME, QueueRename, queue_rename, NAME(Q), NAME("ci-2"));
		break;
	case WIRE__COMMAND__OP_QUEUE_SET_ATTR:
		FORBIDDEN(QUEUE_SET_ATTR, QueueSetAttr, queue_set_attr, has.own_queue,
			CORE_QUEUE_SET_MODE, .mode = 0777);
		break;
	case WIRE__COMMAND__OP_QUEUE_ACK:
		TRY(QUEUE_ACK, QueueAck, queue_ack, q, 1, &id);
		break;
	case WIRE__COMMAND__OP_QUEUE_FAIL:
		TRY(QUEUE_FAIL, QueueFail, queue_fail, q, 1, &id, 1, &attempt, .dead = true);
		break;
	case WIRE__COMMAND__OP_QUEUE_LEASE:
		TRY(QUEUE_LEASE, QueueLease, queue_lease, WIRE__QUEUE_LEASE__WHAT__TAKE, q, 1, &id,
			NEW(LeasedBy, leased_by, has.lease.serial), 1, &attempt);
		break;
	case WIRE__COMMAND__OP_QUEUE_MOVE:
		FORBIDDEN(QUEUE_MOVE, QueueMove, queue_move, q, false, 1, &id);
		FORBIDDEN(QUEUE_MOVE, QueueMove, queue_move, has.own_queue, true);
		break;
	default:
		try_lock_command(w, kind);
	}
}

static enum status result_in_format(struct world *w, Wire__Command *command)
{
	command->format = WIRE_FORMAT_COMMITS;
	return result_of(w, command);
}

#define OF_COMMIT(st, ...) assert_int_equal(result_in_format(w, COMMAND(__VA_ARGS__)), st)

/* Any right to write allows staging. The names count at the commit, also those in a directory. */
static void try_commit(struct world *w)
{
	const uint64_t root = CORE_CACHE_ROOT;
	Wire__ValuePut *puts[] = {NEW(ValuePut, value_put, root, NAME("conf"), 1, VALUE_OVERHEAD),
		NEW(ValuePut, value_put, root, NAME("c"), 2, 2 * VALUE_OVERHEAD)};
	Wire__ValueRemove *removal = NEW(ValueRemove, value_remove, root, NAME("conf"));
	Wire__ValueSetAttr *attr = NEW(ValueSetAttr, value_set_attr, has.dir, CORE_CACHE_SET_MODE);

	OF_COMMIT(ST_OK, VALUE_STAGE, ValueStage, value_stage, 1, 1);
	OF_COMMIT(ST_OK, VALUE_STAGE, ValueStage, value_stage, 1, 2, .directory = true);
	OF_COMMIT(ST_OK, VALUE_STAGE, ValueStage, value_stage, 1, 2, NAME("ci-1"));
	for (size_t i = 0; i < ARRAY_SIZE(puts); i++) {
		OF_COMMIT(ST_FORBIDDEN, VALUE_COMMIT, ValueCommit, value_commit, 1, .n_puts = 1,
			.puts = &puts[i]);
	}
	OF_COMMIT(ST_FORBIDDEN, VALUE_COMMIT, ValueCommit, value_commit, 1, .n_removals = 1,
		.removals = &removal);
	OF_COMMIT(ST_FORBIDDEN, VALUE_COMMIT, ValueCommit, value_commit, 1, .n_attrs = 1,
		.attrs = &attr);
	OF_COMMIT(ST_OK, VALUE_UNSTAGE, ValueUnstage, value_unstage, 1);
}

static void try_value_command(struct world *w, uint32_t kind)
{
	const uint64_t root = CORE_CACHE_ROOT;

	switch (kind) {
	case WIRE__COMMAND__OP_VALUE_CREATE:
		FORBIDDEN(VALUE_CREATE, ValueCreate, value_create, root, NAME("conf2"));
		FORBIDDEN(VALUE_CREATE, ValueCreate, value_create, root, NAME("ci"), true);
		FORBIDDEN(VALUE_CREATE, ValueCreate, value_create, has.dir, NAME("ci-1"));
		break;
	case WIRE__COMMAND__OP_VALUE_REMOVE:
		FORBIDDEN(VALUE_REMOVE, ValueRemove, value_remove, root, NAME("conf"));
		FORBIDDEN(VALUE_REMOVE, ValueRemove, value_remove, root, NAME("other"), true);
		break;
	case WIRE__COMMAND__OP_VALUE_RENAME:
		FORBIDDEN(VALUE_RENAME, ValueRename, value_rename, root, NAME("secret"), root,
			NAME("ci-2"));
		FORBIDDEN(VALUE_RENAME, ValueRename, value_rename, root, NAME("ci-value"), root,
			NAME("conf"));
		break;
	case WIRE__COMMAND__OP_VALUE_LINK:
		FORBIDDEN(VALUE_LINK, ValueLink, value_link, has.conf, root, NAME("ci-2"));
		FORBIDDEN(VALUE_LINK, ValueLink, value_link, has.own, root, NAME("new"));
		break;
	case WIRE__COMMAND__OP_VALUE_WRITE:
		FORBIDDEN(VALUE_WRITE, ValueWrite, value_write, has.conf, true, .end = true,
			.revision = UINT64_MAX);
		break;
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
		FORBIDDEN(
			VALUE_SET_ATTR, ValueSetAttr, value_set_attr, has.dir, CORE_CACHE_SET_MODE);
		FORBIDDEN(VALUE_SET_ATTR, ValueSetAttr, value_set_attr, root, CORE_CACHE_SET_MODE);
		break;
	case WIRE__COMMAND__OP_VALUE_STAGE:
	case WIRE__COMMAND__OP_VALUE_UNSTAGE:
	case WIRE__COMMAND__OP_VALUE_COMMIT:
		try_commit(w);
		break;
	case WIRE__COMMAND__OP_HISTORY_SET:
		FORBIDDEN(HISTORY_SET, HistorySet, history_set, NAME("dir"), 0, true, 1000);
		break;
	case WIRE__COMMAND__OP_HISTORY_ERASE:
		FORBIDDEN(HISTORY_ERASE, HistoryErase, history_erase, NAME("dir/x"), 0, true);
		break;
	default:
		try_queue_command(w, kind);
	}
}

static void try_command(struct world *w, uint32_t kind)
{
	static char name[] = "t7", host[] = "";
	const struct session *own = session_of(w, CLIENT), *other = session_of(w, 3);
	const uint64_t incarnation = own->incarnation;
	const struct token_keys keys = {0};

	switch (kind) {
	case WIRE__COMMAND__OP_SESSION_OPEN:
		propose(w, NULL,
			COMMAND(SESSION_OPEN, SessionOpen, session_open, CLIENT, 78, TTL_MS + 1,
				.replaces = incarnation, .client = true, .host = host));
		assert_int_equal(session_of(w, CLIENT)->incarnation, incarnation);
		break;
	case WIRE__COMMAND__OP_SESSION_END:
		propose(w, NULL,
			COMMAND(SESSION_END, SessionEnd, session_end, other->id,
				other->incarnation));
		break;
	case WIRE__COMMAND__OP_SESSION_USE:
		TRY(SESSION_USE, SessionUse, session_use, USE_QUEUE, serial(w, 1));
		break;
	case WIRE__COMMAND__OP_SESSION_OWNS_NOTHING:
		TRY(SESSION_OWNS_NOTHING, SessionOwnsNothing, session_owns_nothing);
		break;
	case WIRE__COMMAND__OP_LEASE_RENEW:
		try_with_lease(w, COMMAND(LEASE_RENEW, LeaseRenew, lease_renew));
		break;
	case WIRE__COMMAND__OP_LEASE_END:
		try_with_lease(w, COMMAND(LEASE_END, LeaseEnd, lease_end));
		break;
	case WIRE__COMMAND__OP_LEASE_EXPIRE:
		propose(w, NULL,
			COMMAND(LEASE_EXPIRE, LeaseExpire, lease_expire, has.lease.serial,
				has.lease.serial));
		break;
	case WIRE__COMMAND__OP_BACKUP_SAVED:
		TRY(BACKUP_SAVED, BackupSaved, backup_saved);
		break;
	case WIRE__COMMAND__OP_HISTORY_SEAL:
		TRY(HISTORY_SEAL, HistorySeal, history_seal);
		break;
	case WIRE__COMMAND__OP_CLOCK_STEP:
		TRY(CLOCK_STEP, ClockStep, clock_step);
		break;
	case WIRE__COMMAND__OP_TOKEN_ADD:
		propose(w, own,
			WIRE_COMMAND(TOKEN_ADD, token_add,
				NEW(ClientToken, client_token, 9, name + 1,
					.keys = wire_name(&keys, sizeof keys))));
		break;
	case WIRE__COMMAND__OP_TOKEN_REVOKE:
		TRY(TOKEN_REVOKE, TokenRevoke, token_revoke, name);
		break;
	default:
		try_value_command(w, kind);
	}
}

static void try_each(struct world *w, const ProtobufCMessageDescriptor *of,
	void (*try)(struct world *w, uint32_t kind))
{
	const uint64_t digest = digest_tree(w);

	for (unsigned i = 0; i < of->n_fields; i++) {
		if ((of->fields[i].flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
			stay(w);
			try(w, of->fields[i].id);
			assert_null(client_end.closed);
		}
	}
	assert_unnoticed(w, digest);
}

static void no_command_has_an_effect_outside_the_rules(void **state)
{
	try_each(*state, &wire__command__descriptor, try_command);
}

/* --- every frame ---------------------------------------------------------------------------- */

static void try_members_frame(struct world *w, uint32_t kind)
{
	const ProtobufCMessageDescriptor *of =
		protobuf_c_message_descriptor_get_field(&wire__frame__descriptor, kind)->descriptor;
	CLEANUP(freep) void *body = xmalloc(of->sizeof_message);
	Wire__Frame f = *WIRE_FRAME(RAFT, raft, body);
	Wire__Routed routed = WIRE__ROUTED__INIT;

	protobuf_c_message_init(of, body);
	f.body_case = (Wire__Frame__BodyCase)kind;
	send_frame(w, &f);
	assert_non_null(client_end.closed);
	connect_client(w);
	routed.to = 1;
	routed.frame.data = xmalloc(wire__frame__get_packed_size(&f));
	routed.frame.len = wire__frame__pack(&f, routed.frame.data);
	send_frame(w, WIRE_FRAME(ROUTED, routed, &routed));
	free(routed.frame.data);
	assert_non_null(client_end.closed);
	connect_client(w);
}

static void try_to_lift_the_limits(struct world *w)
{
	Wire__Command *command = COMMAND(QUEUE_REMOVE, QueueRemove, queue_remove, NAME(Q));

	command->limited_by = TOKEN + 1;
	propose(w, session_of(w, CLIENT), command);
}

static void try_fetches(struct world *w)
{
	const uint64_t q = serial(w, 1), id = first_message(w, 1, q).id;
	Wire__StoredBytes *place = NEW(StoredBytes, stored_bytes, 1, 1, 0, 10);

	fetch(w, has.secret, state_value(state_of(w), has.secret)->version);
	w->boxes[2].env.store_get = env_get;
	send_frame(w, FRAME(FETCH, Fetch, fetch, 1, .stored = place));
	send_frame(w, FRAME(FETCH, Fetch, fetch, 1, .stored = place, .queue = q, .id = id));
	send_frame(w,
		FRAME(FETCH, Fetch, fetch, 1, .stored = place, .queue = has.own_queue, .id = id));
	w->boxes[2].env.store_get = NULL;
	assert_int_equal(has.store_gets, 0);
}

static void try_frame(struct world *w, uint32_t kind)
{
	const struct session *waiter = session_of(w, 3);
	const uint64_t q = serial(w, 1), seq = waiter->last_seq;
	Wire__QueueHeldPop *pop = NEW(QueueHeldPop, queue_held_pop, q, 5);
	uint64_t line = line_of("secret");

	list_nothing(w);
	switch (kind) {
	case WIRE__FRAME__BODY_PROPOSE:
		try_to_lift_the_limits(w);
		break;
	case WIRE__FRAME__BODY_ROUTED: /* all others are inside one */
	case WIRE__FRAME__BODY_KEEP_ALIVE:
		stay(w);
		break;
	case WIRE__FRAME__BODY_LEASES_RENEW:
		route(w, 1,
			FRAME(LEASES_RENEW, LeasesRenew, leases_renew,
				session_of(w, CLIENT)->incarnation, 1, 1, &has.lease.serial));
		break;
	case WIRE__FRAME__BODY_CLIENT_HELLO:
		connect_client(w);
		break;
	case WIRE__FRAME__BODY_HEALTH:
		send_frame(w, FRAME(HEALTH, Health, health, 3));
		break;
	case WIRE__FRAME__BODY_UPLOAD: /* client_uploads_test.c has more */
		send_frame(w, FRAME(UPLOAD, Upload, upload, waiter->incarnation, 1));
		break;
	case WIRE__FRAME__BODY_DENIED:
		send_frame(w, FRAME(DENIED, Denied, denied, 3));
		break;
	case WIRE__FRAME__BODY_LOCK_HANDOFF:
		route(w, 3,
			FRAME(LOCK_HANDOFF, LockHandoff, lock_handoff, 2,
				NEW(LockNext, lock_next, waiter->incarnation,
					state_claim(state_of(w), waiter->id, 2)->seq,
					has.holds.token + 1)));
		assert_int_equal(waiter->last_seq, seq);
		break;
	case WIRE__FRAME__BODY_LOCK_REVOKE:
		route(w, 1, FRAME(LOCK_REVOKE, LockRevoke, lock_revoke, 1, has.holds.token));
		break;
	case WIRE__FRAME__BODY_QUEUE_WANT:
		to_all(w, FRAME(QUEUE_WANT, QueueWant, queue_want, epoch(w), q, 4));
		break;
	case WIRE__FRAME__BODY_QUEUE_HELD:
		to_all(w, FRAME(QUEUE_HELD, QueueHeld, queue_held, epoch(w), ++client_end.seq, 0, 5,
				  1, &pop));
		break;
	case WIRE__FRAME__BODY_QUEUE_RETURN:
		to_all(w, FRAME(QUEUE_RETURN, QueueReturn, queue_return, epoch(w), q, 1));
		break;
	case WIRE__FRAME__BODY_QUEUE_COUNTS:
		to_all(w,
			FRAME(QUEUE_COUNTS, QueueCounts, queue_counts, q, 1, .all_workers = true));
		break;
	case WIRE__FRAME__BODY_LOOK:
		send_frame(w, FRAME(LOOK, Look, look, 1, q, .until = UINT64_MAX, .count = 9,
				      .bytes = 999));
		break;
	case WIRE__FRAME__BODY_HISTORY_QUESTION: /* clients/rights.sh asks about kept directories */
		send_frame(w, FRAME(HISTORY_QUESTION, HistoryQuestion, history_question, 1,
				      .privileged = true, .path = NAME("secret")));
		break;
	case WIRE__FRAME__BODY_FETCH:
		try_fetches(w);
		break;
	case WIRE__FRAME__BODY_CACHE_WANT:
		want_line(w, "secret", false);
		want_line(w, "conf", true);
		break;
	case WIRE__FRAME__BODY_CACHE_RETURN:
		want_line(w, "conf", false);
		return_line(w, "conf", has.conf);
		want_line(w, "ci-value", true);
		return_line(w, "ci-value", has.conf);
		break;
	case WIRE__FRAME__BODY_CACHE_HELD: /* only the first list of an incarnation counts */
		propose(w, NULL,
			COMMAND(SESSION_OPEN, SessionOpen, session_open, CLIENT, 79, TTL_MS,
				.replaces = session_of(w, CLIENT)->incarnation, .client = true));
		a_while(w);
		to_all(w, FRAME(CACHE_HELD, CacheHeld, cache_held, epoch(w), 1, .n_exclusive = 1,
				  .exclusive = &line));
		break;
	case WIRE__FRAME__BODY_RAFT:
	case WIRE__FRAME__BODY_REFUSED:
	case WIRE__FRAME__BODY_KEEP_ALIVE_ACK:
	case WIRE__FRAME__BODY_LEASES_RENEWED:
	case WIRE__FRAME__BODY_MEMBER_CHANGE:
	case WIRE__FRAME__BODY_MEMBER_CHANGED:
	case WIRE__FRAME__BODY_CONTACT:
	case WIRE__FRAME__BODY_CLOCK_PROBE:
	case WIRE__FRAME__BODY_CLOCK_ANSWER:
	case WIRE__FRAME__BODY_PROOF_WANT:
	case WIRE__FRAME__BODY_PROOF:
	case WIRE__FRAME__BODY_SETTINGS:
	case WIRE__FRAME__BODY_SLICE_DIGEST:
	case WIRE__FRAME__BODY_SLICE_DIFFERS:
	case WIRE__FRAME__BODY_TOKEN_USES:
	case WIRE__FRAME__BODY_QUEUE_GIVE:
	case WIRE__FRAME__BODY_QUEUE_ASK:
	case WIRE__FRAME__BODY_QUEUE_RECEIPT:
	case WIRE__FRAME__BODY_QUEUE_RECEIPT_RESULT:
	case WIRE__FRAME__BODY_CACHE_GRANT:
	case WIRE__FRAME__BODY_CACHE_RECALL:
	case WIRE__FRAME__BODY_CACHE_ASK:
	case WIRE__FRAME__BODY_CACHE_LOAN:
	case WIRE__FRAME__BODY_CACHE_STALL:
	case WIRE__FRAME__BODY_CLIENT_LINKS:
	case WIRE__FRAME__BODY_CLIENT_OVERDUE:
	case WIRE__FRAME__BODY_SERVER_VIEW:
	case WIRE__FRAME__BODY_FEED:
	case WIRE__FRAME__BODY_FETCHED:
	case WIRE__FRAME__BODY_LOOKED:
	case WIRE__FRAME__BODY_HISTORY_ANSWER:
	case WIRE__FRAME__BODY_UPLOADED:
	case WIRE__FRAME__BODY_CHUNK_WANT:
	case WIRE__FRAME__BODY_CHUNK_OFFER:
	case WIRE__FRAME__BODY_SNAPSHOT_WANT:
	case WIRE__FRAME__BODY_SNAPSHOT_PART:
		try_members_frame(w, kind);
		break;
	default:
		fail_msg("frame %u has no test of its rights", kind);
	}
}

static void a_lease_ends_with_the_token_of_its_client(void **state)
{
	static char none[] = "", id[] = "own";
	struct world *w = *state;
	Wire__Command *make = COMMAND(LEASE_RENEW, LeaseRenew, lease_renew, true);
	struct one o = {0};

	make->format = WIRE_FORMAT_LEASES;
	make->lease = NEW(LeaseRef, lease_ref, 0, TOKEN, none, id, 0, 3600000, TTL_MS);
	propose(w, session_of(w, CLIENT), make);
	a_while(w);
	assert_int_equal(state_lease_named(state_of(w), TOKEN, none, id)->ttl_ms, TTL_MS);
	(void)core_token_revoke(core_at(w, 1), "t7", on_token, &o);
	(void)outcome(w, &o);
	pass(w, 200);
	assert_null(state_lease_named(state_of(w), TOKEN, none, id));
	assert_non_null(state_lease(state_of(w), has.lease.serial));
}

static void an_http_token_admits_no_client(void **state)
{
	struct world *w = *state;

	assert_int_equal(add_token(w, &(struct core_token){99, "web", .http = true}), ST_WAITING);
	assert_null(core_token_find(core_at(w, 1), 99));
	assert_non_null(core_token_of_bearer(core_at(w, 1), 99));
	assert_null(core_token_of_bearer(core_at(w, 1), TOKEN));
}

static void replace_token(struct world *w, const struct core_token *t)
{
	struct one o = {0};

	assert_int_equal(core_token_replace(core_at(w, 1), t, on_token, &o), ST_WAITING);
	(void)outcome(w, &o);
}

static void make_lease(struct world *w, uint64_t scope)
{
	static char none[] = "", id[] = "own";
	Wire__Command *make = COMMAND(LEASE_RENEW, LeaseRenew, lease_renew, true);

	make->format = WIRE_FORMAT_LONG_LEASES;
	make->lease = NEW(LeaseRef, lease_ref, 0, scope, none, id, 0, 3600000);
	propose(w, session_of(w, CLIENT), make);
	a_while(w);
}

static void a_lease_outlasts_the_expiry_of_a_replaced_token(void **state)
{
	struct world *w = *state;
	const uint64_t now_ms = state_unix_ms(state_of(w));
	struct one o = {0};

	make_lease(w, TOKEN);
	replace_token(w, &(struct core_token){98, "t7", .expires_unix_ms = now_ms + 20000});
	(void)core_token_revoke_old(core_at(w, 1), "t7", on_token, &o);
	(void)outcome(w, &o);
	pass(w, 200);
	replace_token(w, &(struct core_token){99, "t7", .expires_unix_ms = now_ms + 40000});
	pass(w, 25000);
	assert_non_null(state_lease_named(state_of(w), TOKEN, "", "own"));
	pass(w, 20000);
	assert_null(state_lease_named(state_of(w), TOKEN, "", "own"));
}

static void the_successor_of_a_token_without_limits_reaches_no_foreign_lease(void **state)
{
	struct world *w = *state;
	Wire__Command *end = COMMAND(LEASE_END, LeaseEnd, lease_end);

	assert_int_equal(add_token(w, &(struct core_token){98, "farm"}), ST_WAITING);
	replace_token(w, &(struct core_token){99, "farm", .rights.quota = 1 << 20});
	client_end.token = client_end.limited_by = 99;
	connect_client(w);
	make_lease(w, 0);
	make_lease(w, 99);
	assert_null(state_lease_named(state_of(w), 0, "", "own"));
	assert_non_null(state_lease_named(state_of(w), 99, "", "own"));
	end->format = WIRE_FORMAT_LONG_LEASES;
	end->lease = NEW(LeaseRef, lease_ref, has.lease.serial);
	propose(w, session_of(w, CLIENT), end);
	assert_non_null(state_lease(state_of(w), has.lease.serial));
}

static void no_frame_has_an_effect_outside_the_rules(void **state)
{
	try_each(*state, &wire__frame__descriptor, try_frame);
}

/* --- names that change, and bytes that bypass the log --------------------------------------- */

static void the_name_at_the_commit_decides(void **state)
{
	struct world *w = *state;
	ProtobufCBinaryData job = NAME("job");
	struct one o = {0};

	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT); /* the client's server knows only the old name */
	(void)core_queue_rename(core_at(w, 1), name_of("ci-1"), 0, name_of("theirs"), on_done, &o);
	(void)outcome(w, &o);
	FORBIDDEN(QUEUE_PUSH, QueuePush, queue_push, has.own_queue, NAME("ci-1"), 1, &job);
}

static void a_waiting_reader_gets_nothing_after_a_rename(void **state)
{
	struct world *w = *state;
	struct one o;

	to_all(w, FRAME(QUEUE_WANT, QueueWant, queue_want, epoch(w), has.own_queue, 1));
	rename_queue(w, Q, "former");
	rename_queue(w, "ci-1", Q);
	push(w, 1, SECRET);
	pop(w, 3, &o);
	a_while(w);
	assert_has(w, 3, &o, SECRET, 1);
	assert_false(got(SECRET));
	push(w, 1, PUBLIC);
	rename_queue(w, Q, "ci-1");
	to_all(w, FRAME(QUEUE_WANT, QueueWant, queue_want, epoch(w), has.own_queue, 2));
	assert_true(got(PUBLIC));
}

/* A reader could not write the value back, so the home does. */
static void a_reader_gets_only_what_the_log_has(void **state)
{
	struct world *w = *state;
	const uint64_t version = state_value(state_of(w), has.conf)->version;

	put(w, has.conf, "news");
	to_all(w, FRAME(CACHE_WANT, CacheWant, cache_want, epoch(w), line_of("conf"), 2));
	assert_false(got("news"));
	assert_true(state_value(state_of(w), has.conf)->version > version);
	fetch(w, has.conf, state_value(state_of(w), has.conf)->version);
	assert_true(got("news"));
}

static void a_writer_passes_its_value_on_with_the_line(void **state)
{
	struct world *w = *state;

	want_line(w, "ci-value", true);
	return_line(w, "ci-value", has.own);
	assert_value(w, has.own, "forged");
}

/* A client would mix the pieces of two versions. */
static void a_fetch_gets_only_the_version_that_it_names(void **state)
{
	struct world *w = *state;
	const uint64_t version = state_value(state_of(w), has.conf)->version;

	fetch(w, has.conf, version - 1);
	fetch(w, has.conf, version + 1);
	assert_false(got(PUBLIC));
	fetch(w, has.conf, version);
	assert_true(got(PUBLIC));
}

/* Node 1 pushes two messages to the client's queue, through the store. Returns the first id. */
static uint64_t push_stored(struct world *w)
{
	static const char job[100];
	const struct core_bytes jobs[] = {{job, sizeof job}, {job, sizeof job}};
	const struct core_push push = {.name = name_of("ci-1"), .messages = jobs, .n = 2};
	struct one o = {0};

	for (uint64_t id = 1; id <= 3; id++) {
		struct env *env = &w->boxes[id].env;

		env->store_put = env_put;
		env->store_get = env_get;
		env->store_forget = env_forget;
		env->store_drop = env_drop;
		env->store_list = env_list;
	}
	(void)core_queue_push(core_at(w, 1), &push, on_done, &o);
	flush(w, 1);
	node_store_put_done(node_at(w, 1), &has.thing, ST_OK);
	return outcome(w, &o);
}

static void a_fetch_gets_only_the_stored_bytes_of_the_message_that_it_names(void **state)
{
	struct world *w = *state;
	const uint64_t id = push_stored(w);
	const struct stored_thing t = has.thing;
	Wire__StoredBytes *places[] = {
		NEW(StoredBytes, stored_bytes, t.incarnation + 1, t.number, 0, 100),
		NEW(StoredBytes, stored_bytes, t.incarnation, t.number + 1, 0, 100),
		NEW(StoredBytes, stored_bytes, t.incarnation, t.number, 1, 100),
		NEW(StoredBytes, stored_bytes, t.incarnation, t.number, 0, 100)};

	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		send_frame(w, FRAME(FETCH, Fetch, fetch, 1, .stored = places[i],
				      .queue = has.own_queue, .id = id));
		assert_int_equal(has.store_gets, i + 1 == ARRAY_SIZE(places));
	}
}

static void removed_values_keep_their_rules(void **state)
{
	struct world *w = *state;
	struct one secret = {0}, conf = {0};

	(void)core_cache_remove(
		core_at(w, 1), CORE_CACHE_ROOT, name_of("secret"), false, on_done, &secret);
	(void)core_cache_remove(
		core_at(w, 1), CORE_CACHE_ROOT, name_of("conf"), false, on_done, &conf);
	fetch(w, outcome(w, &secret), 0);
	fetch(w, outcome(w, &conf), 0);
	assert_false(got(SECRET));
	assert_true(got(PUBLIC));
}

static void feeds_and_snapshots_have_the_values_of_allowed_locks_only(void **state)
{
	struct world *w = *state;
	const uint64_t opened = session_of(w, CLIENT)->incarnation;
	struct ask holds, set[2];

	lock(w, 1, "ci-lock", 5, EX, &holds);
	a_while(w);
	set_value(w, 1, "ci-lock", 5, PUBLIC, &set[0]);
	set_value(w, 1, "deploy", 1, SECRET, &set[1]);
	a_while(w);
	for (int way = 0; way < 3; way++) { /* the feed, its history, a snapshot */
		assert_true(got(PUBLIC));
		assert_false(got(SECRET));
		client_end.got.len = client_end.resumed = 0;
		connect_with(w, opened, way == 0 ? opened : 0);
		assert_int_equal(client_end.resumed, way == 0);
	}
	client_end.token = 0;
	connect_with(w, opened, opened);
	assert_int_equal(client_end.resumed, 0);
	assert_true(got(SECRET));
}

static void on_granted(void *arg, enum status st, uint64_t token)
{
	assert_int_equal(st, ST_OK);
}

static void lock_with_message(
	struct world *w, const char *name, uint64_t owner, const char *message)
{
	const struct core_lock_request request = {.name = {name, strlen(name)},
		.owner = core_flock_owner(owner),
		.wait = true,
		.lease_ms = TTL_MS,
		.message = {message, strlen(message)}};

	(void)core_lock(core_at(w, 1), &request, on_granted, NULL);
	a_while(w);
}

static void feeds_and_snapshots_have_the_messages_of_allowed_locks_only(void **state)
{
	struct world *w = *state;
	const uint64_t opened = session_of(w, CLIENT)->incarnation;

	lock_with_message(w, "ci-lock", 5, "a public reason");
	lock_with_message(w, "merger", 6, "a private reason");
	for (int way = 0; way < 3; way++) { /* the feed, its history, a snapshot */
		assert_true(got("a public reason"));
		assert_false(got("private reason"));
		client_end.got.len = client_end.resumed = 0;
		connect_with(w, opened, way == 0 ? opened : 0);
	}
	client_end.token = 0;
	connect_with(w, opened, opened);
	assert_true(got("a private reason"));
}

/* --- limits --------------------------------------------------------------------------------- */

static void a_client_that_keeps_a_line_loses_its_session(void **state)
{
	struct world *w = *state;
	struct one o = {0};
	unsigned ms = 0;

	want_line(w, "conf", false);
	(void)core_cache_want_file(core_at(w, 1), has.conf, true, on_done, &o);
	for (; session_of(w, CLIENT) != NULL && ms < 3 * TTL_MS; ms += 250) {
		stay(w);
		pass(w, 250);
	}
	(void)outcome(w, &o);
	assert_in_range(ms, TTL_MS, 2 * TTL_MS + 500);
}

static void the_quota_stops_a_client(void **state)
{
	struct world *w = *state;
	const uint64_t quota =
		access_used(state_of(w), state_rights(state_of(w), TOKEN), WIRE_FORMAT_QUOTAS) + 3 +
		QUEUE_MESSAGE_OVERHEAD;
	ProtobufCBinaryData job = NAME("job");

	assert_true(state_store_bytes(state_of(w)) > quota); /* with the bytes of others */
	use_token(w, TOKEN + 1, quota);
	ALLOWED(QUEUE_PUSH, QueuePush, queue_push, 0, NAME("ci-1"), 1, &job);
	assert_int_equal(
		result_of(w, COMMAND(QUEUE_PUSH, QueuePush, queue_push, 0, NAME("ci-1"), 1, &job)),
		ST_NO_SPACE);
	assert_int_equal(result_of(w, COMMAND(VALUE_CREATE, ValueCreate, value_create,
					      CORE_CACHE_ROOT, NAME("ci-2"))),
		ST_NO_SPACE);
	FORBIDDEN(VALUE_WRITE, ValueWrite, value_write, has.own, true, 2 * quota + VALUE_SMALL,
		.end = true, .revision = UINT64_MAX);
	ALLOWED(VALUE_REMOVE, ValueRemove, value_remove, CORE_CACHE_ROOT, NAME("ci-value"));
	push(w, 1, "members go on");
}

static const char *maker_of_a_new_queue(struct world *w)
{
	ALLOWED(QUEUE_CREATE, QueueCreate, queue_create, NAME("ci-new"));
	return state_queue(state_of(w), "ci-new", 6)->share->name;
}

static void what_a_client_makes_counts_for_its_token(void **state)
{
	assert_string_equal(maker_of_a_new_queue(*state), "t7");
}

static enum status write_at_the_quota(struct world *w, uint64_t file, uint64_t size)
{
	return result_of(w, COMMAND(VALUE_WRITE, ValueWrite, value_write, file, true, size,
				    .end = true, .revision = UINT64_MAX));
}

static void a_small_value_passes_the_quota(void **state)
{
	use_token(*state, TOKEN + 1, 1);
	assert_int_equal(write_at_the_quota(*state, has.own, VALUE_SMALL + 1), ST_FORBIDDEN);
	assert_int_equal(write_at_the_quota(*state, has.own, VALUE_SMALL), ST_OK);
}

static void a_history_gets_at_most_the_default_limits(void **state)
{
	struct world *w = *state;
	Wire__Command *command =
		COMMAND(HISTORY_SET, HistorySet, history_set, NAME("ci-dir"), 0, true, 1000);

	(void)create(w, "ci-dir", true);
	command->format = WIRE_FORMAT_HISTORY;
	command->history_set->max_bytes = HISTORY_BYTES_DEFAULT + 1;
	assert_int_equal(result_of(w, command), ST_DENIED);
	command->history_set->max_bytes = HISTORY_BYTES_DEFAULT;
	assert_int_equal(result_of(w, command), ST_OK);
}

/* --- tokens --------------------------------------------------------------------------------- */

/* Its server has not cut the client off yet, which is about to change to another token. */
static void a_revoked_token_keeps_its_rules_for_commands_on_their_way(void **state)
{
	struct world *w = *state;
	struct one o = {0};

	assert_int_equal(core_token_revoke(core_at(w, 1), "t7", on_token, &o), ST_WAITING);
	(void)outcome(w, &o);
	assert_null(core_token_find(core_at(w, 2), TOKEN));
	assert_null(core_token_after(core_at(w, 2), NULL));
	ALLOWED(QUEUE_CREATE, QueueCreate, queue_create, NAME("ci-2"));
	FORBIDDEN(QUEUE_REMOVE, QueueRemove, queue_remove, NAME(Q));
	assert_int_equal(add_token(w, &(struct core_token){9, "t7"}), ST_WAITING);
}

static void refusals_are_reported_at_a_bounded_rate(void **state)
{
	struct world *w = *state;
	struct core_events *events = core_events_open(core_at(w, 3), NULL, NULL);
	size_t len, refusals = 0;
	const char *line;

	for (int i = 0; i < 150; i++) {
		FORBIDDEN(QUEUE_REMOVE, QueueRemove, queue_remove, NAME(Q));
	}
	pass(w, 1000);
	want_line(w, "secret", false);
	while ((len = core_events_next(events, &line)) > 0) {
		static const char who[] = "\"node\":5000000000,\"token_name\":\"t7\"";
		const char *what = refusals++ < 100 ? "write:queues/jobs" : "\"left_out\":50}";

		assert_non_null(memmem(line, len, who, strlen(who)));
		assert_non_null(memmem(line, len, what, strlen(what)));
	}
	assert_int_equal(refusals, 101);
	core_events_close(events);
}

static struct core_token sharer(void)
{
	struct core_token t = {9, "sharer"};

	assert_null(rights_add(&t.rights, "share:locks/conf"));
	return t;
}

/* Under a delegation, the client could grant itself an exclusive lock. */
static void a_client_that_may_only_share_gets_no_delegation(void **state)
{
	struct world *w = *state;
	const struct core_token t = sharer();

	assert_int_equal(add_token(w, &t), ST_WAITING);
	client_end.token = client_end.limited_by = t.id;
	connect_client(w);
	ALLOWED(LOCK_ACQUIRE, LockAcquire, lock_acquire, NAME("conf"), 8, .shared = true,
		.delegate = true);
	assert_null(state_lock(state_of(w), "conf", 4)->delegate);
	FORBIDDEN(LOCK_ACQUIRE, LockAcquire, lock_acquire, NAME("conf"), 8);
}

static void a_bearer_pays_unless_a_client_has_sent_the_command(void **state)
{
	struct world *w = *state;
	const struct core_token t = sharer();
	Wire__Command command = WIRE__COMMAND__INIT;
	struct bearer_wire wire;
	struct payer payer;

	use_token(w, TOKEN, 0);
	core_set_bearers(core_at(w, 1), &t, 1);
	bearer_stamp(node_at(w, 1), t.id, &command, &wire);
	assert_true(state_payer(state_of(w), &command, &payer));
	assert_int_equal(payer.account, token_account("sharer"));
	assert_true(payer.rights->has_rules);
	command.limited_by = TOKEN; /* a client pays itself, whichever name it gives */
	assert_true(state_payer(state_of(w), &command, &payer));
	assert_string_equal(payer.name, "t7");
	core_set_bearers(core_at(w, 1), NULL, 0);
}

#define TREE_TEST(name) cmocka_unit_test_setup_teardown(name, setup_tree, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TREE_TEST(no_command_has_an_effect_outside_the_rules),
		TREE_TEST(no_frame_has_an_effect_outside_the_rules),
		TREE_TEST(a_lease_ends_with_the_token_of_its_client),
		TREE_TEST(an_http_token_admits_no_client),
		TREE_TEST(a_lease_outlasts_the_expiry_of_a_replaced_token),
		TREE_TEST(the_successor_of_a_token_without_limits_reaches_no_foreign_lease),
		TREE_TEST(the_name_at_the_commit_decides),
		TREE_TEST(a_waiting_reader_gets_nothing_after_a_rename),
		TREE_TEST(a_reader_gets_only_what_the_log_has),
		TREE_TEST(a_writer_passes_its_value_on_with_the_line),
		TREE_TEST(a_fetch_gets_only_the_version_that_it_names),
		TREE_TEST(a_fetch_gets_only_the_stored_bytes_of_the_message_that_it_names),
		TREE_TEST(removed_values_keep_their_rules),
		TREE_TEST(feeds_and_snapshots_have_the_values_of_allowed_locks_only),
		TREE_TEST(feeds_and_snapshots_have_the_messages_of_allowed_locks_only),
		TREE_TEST(a_client_that_keeps_a_line_loses_its_session),
		TREE_TEST(the_quota_stops_a_client),
		TREE_TEST(a_small_value_passes_the_quota),
		TREE_TEST(a_history_gets_at_most_the_default_limits),
		TREE_TEST(a_client_that_may_only_share_gets_no_delegation),
		cmocka_unit_test_setup_teardown(
			a_bearer_pays_unless_a_client_has_sent_the_command, setup, teardown),
		TREE_TEST(what_a_client_makes_counts_for_its_token),
		TREE_TEST(a_revoked_token_keeps_its_rules_for_commands_on_their_way),
		TREE_TEST(refusals_are_reported_at_a_bounded_rate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
