/*
 * snapshot.c - writes the state of one moment as bytes, while commands go on.
 *
 * A cursor walks the locks in order of creation, some in each slice. A lock that is about to change
 * before the cursor reaches it is written first (lock_touch), into a buffer that goes out with the
 * next slice. A lock's mark shows whether it is done: the mark is the number of the last snapshot
 * that has the lock, or that began before the lock was created. So only what changes is copied.
 */
#include "core/state/internal.h"

#include "core/state/access.h"
#include "core/state/history/internal.h"
#include "core/state/queues/push_keys.h"

/* What a skipped object costs of a slice's budget, so that one slice does not walk a long list. */
#define SKIP_BYTES 16

/* --- records ------------------------------------------------------------------------------ */

size_t snapshot_record_bytes(const uint8_t header[SNAP_RECORD_HEADER_BYTES])
{
	size_t body = 0;

	for (unsigned i = 0; i < SNAP_RECORD_HEADER_BYTES; i++) {
		body |= (size_t)header[i] << (8 * i);
	}
	return SNAP_RECORD_HEADER_BYTES + body;
}

void snapshot_pack(const Wire__SnapRecord *record, struct wire_buf *out)
{
	size_t len = wire__snap_record__get_packed_size(record);
	uint8_t *p = wire_buf_reserve(out, SNAP_RECORD_HEADER_BYTES + len);

	ASSERT(len <= SNAP_RECORD_BYTES_MAX);
	for (unsigned i = 0; i < SNAP_RECORD_HEADER_BYTES; i++) {
		*p++ = (uint8_t)(len >> (8 * i));
	}
	(void)wire__snap_record__pack(record, p); /* its length is known */
	out->len += SNAP_RECORD_HEADER_BYTES + len;
}

void snapshot_put(struct state_snapshot *snap, const Wire__SnapRecord *record, struct wire_buf *out)
{
	snapshot_pack(record, out);
	snap->records++;
}

/* Only such a member has a use for the time of the last command. */
static bool has_member_with_clock(const struct state *s)
{
	const struct member *m = s->members;

	while (m != NULL && m->applies < WIRE_FORMAT_CLOCK) {
		m = m->hh.next;
	}
	return m != NULL;
}

static void put_header(struct state_snapshot *snap, const struct state *s)
{
	Wire__SnapHeader w = WIRE__SNAP_HEADER__INIT;

	w.format = snap->thin ? thin_format(s) : s->format;
	w.index = s->index;
	w.epoch = s->epoch;
	w.locks_created = s->locks_created;
	w.queues_created = s->queues_created;
	w.cluster = s->cluster;
	w.number_max = s->number_max;
	w.backup_unix_ms = snap->thin ? 0 : s->backup_unix_ms;
	w.restored_unix_ms = s->restored_unix_ms;
	w.unix_ms = has_member_with_clock(s) ? s->unix_ms : 0;
	w.stepped_ms = s->stepped_ms;
	w.lease_clock_ms = s->lease_clock_ms;
	w.message_bytes = snap->thin ? s->store_bytes : 0;
	w.finished_bytes = snap->thin ? state_store_bytes(s) - state_pinned_bytes(s) : 0;
	snapshot_put(snap, SNAP_RECORD(HEADER, header, &w), &snap->forced);
}

static void put_member(struct state_snapshot *snap, struct member *m)
{
	Wire__SnapMember w = WIRE__SNAP_MEMBER__INIT;

	w.node = m->node;
	w.applies = m->applies;
	w.host = m->host;
	if (m->has_uuid) {
		w.uuid = (ProtobufCBinaryData){.data = m->uuid, .len = sizeof m->uuid};
	}
	snapshot_put(snap, SNAP_RECORD(MEMBER, member, &w), &snap->forced);
}

/* For SnapSession.applies. A client of an unknown release counts as one of the oldest. */
static uint32_t applies_of(const struct state *s, const struct session *of, uint32_t implied)
{
	uint32_t applies = MAX(state_member_applies(s, of->node), WIRE_FORMAT_RIGHTS);

	return of->client && applies != implied ? applies : 0;
}

static void put_session(struct state_snapshot *snap, const struct session *from, uint32_t applies)
{
	Wire__SnapSession w = WIRE__SNAP_SESSION__INIT;

	w.id = from->id;
	w.incarnation = from->incarnation;
	w.node = from->node;
	w.nonce = from->nonce;
	w.ttl_ms = from->ttl_ms;
	w.weight = from->weight;
	w.last_seq = from->last_seq;
	w.began_seq = from->began_seq;
	w.opened_unix_ms = from->opened_unix_ms;
	w.client = from->client;
	w.applies = applies;
	w.owns_nothing = from->weight == 0;
	w.host = (char *)(uintptr_t)from->host; /* packing only reads it */
	if (!snap->thin) {
		w.last_upload = from->last_upload;
		uses_to_wire(from, &w);
	}
	snapshot_put(snap, SNAP_RECORD(SESSION, session, &w), &snap->forced);
}

/* --- locks -------------------------------------------------------------------------------- */

struct packed_claim {
	struct claim_wire wire;
	Wire__Task blocked[CORE_BLOCKED_MAX];
	Wire__Task *blocked_refs[CORE_BLOCKED_MAX];
};

void core_task_to_wire(const struct core_task *from, Wire__Task *to)
{
	wire__task__init(to);
	to->pid = from->pid;
	to->tid = from->tid;
	to->start = from->start;
	to->command = (char *)(uintptr_t)from->command; /* packing only reads it */
}

void claim_to_wire(const struct claim *from, struct claim_wire *to)
{
	wire__snap_claim__init(&to->claim);
	to->claim.session = from->session;
	to->claim.owner = from->owner;
	to->claim.seq = from->seq;
	to->claim.shared = from->shared;
	to->claim.token = from->token;
	to->claim.promised = from->promised;
	to->claim.uid = from->uid;
	to->claim.lease_ms = from->lease_ms;
	to->claim.slots = from->slots;
	to->claim.notice = from->notice;
	to->claim.since_unix_ms = from->since_unix_ms;
	to->claim.no_wait = from->no_wait;
	to->claim.test = from->test;
	if (from->revoked != NULL) {
		to->claim.notice_until_ms = from->revoked->until_ms;
		to->claim.notice_node = from->revoked->node;
		to->claim.notice_uid = from->revoked->uid;
	}
	if (from->name) {
		to->claim.kind = WIRE__LOCK_KIND__NAME;
	} else if (from->record) {
		to->claim.kind = WIRE__LOCK_KIND__RECORD;
		to->claim.start = from->extent->range.start;
		to->claim.end = from->extent->range.end;
	}
	core_task_to_wire(&from->task, &to->task);
	to->task.command = (char *)(uintptr_t)claim_command(from); /* as above */
	if (from->pod != NULL) {
		to->task.pod = from->pod;
	}
	if (from->token_name != NULL) {
		to->task.token_name = from->token_name;
	}
	to->claim.task = &to->task;
	core_task_to_wire(&from->opener, &to->opener);
	to->claim.opener = &to->opener;
}

static void pack_claim(const struct claim *from, bool readable, struct packed_claim *to)
{
	size_t n = from->blocked == NULL ? 0 : from->blocked->n;

	claim_to_wire(from, &to->wire);
	if (readable && from->message != NULL) {
		to->wire.task.message = from->message;
	}
	to->wire.claim.share = from->share->name;
	for (size_t i = 0; i < n; i++) {
		const struct blocked_task *t = &from->blocked->tasks[i];
		Wire__Task *task = &to->blocked[i];

		wire__task__init(task);
		task->pid = t->of->key.pid;
		task->start = t->of->key.start;
		task->tid = t->tid;
		task->alone = t->alone;
		to->blocked_refs[i] = task;
	}
	to->wire.claim.n_blocked = n;
	to->wire.claim.blocked = to->blocked_refs;
	to->wire.claim.report = n > 0 && from->blocked->report;
}

static void pack_file(const struct lock_file *from, Wire__LockFile *to)
{
	wire__lock_file__init(to);
	to->directory = from->directory;
	to->permanent = from->permanent;
	to->id = from->id;
	to->mode = from->attr.mode;
	to->uid = from->attr.uid;
	to->gid = from->attr.gid;
	to->mtime_ns = from->attr.mtime_ns;
}

/* Pack claims from *at on, behind the first `n`, as long as there is room. Advances *at and returns
 * the new number of packed claims. `readable`: the receiver may have their messages. */
static size_t pack_claims(struct claim **at, bool readable, struct packed_claim *packed,
	Wire__SnapClaim **refs, size_t n)
{
	for (; *at != NULL && n < SNAP_CLAIMS_MAX; *at = (*at)->next) {
		pack_claim(*at, readable, &packed[n]);
		refs[n] = &packed[n].wire.claim;
		n++;
	}
	return n;
}

static void put_leases_of(
	struct state_snapshot *snap, const struct claim *list, struct wire_buf *out)
{
	for (const struct claim *c = list; c != NULL; c = c->next) {
		if (c->of->is_lease) {
			(void)cluster_lease_put(
				snap, CONTAINER_OF(c->of, struct cluster_lease, session), out);
		}
	}
}

void snapshot_put_lock(struct state_snapshot *snap, struct lock *l, struct wire_buf *out)
{
	struct packed_claim packed[SNAP_CLAIMS_MAX];
	Wire__SnapClaim *refs[SNAP_CLAIMS_MAX];
	Wire__SnapLock w = WIRE__SNAP_LOCK__INIT;
	Wire__LockFile file;
	Wire__SnapDelegation delegation = WIRE__SNAP_DELEGATION__INIT;
	struct claim *holder = l->holders;
	struct claim *waiter = l->waiters;
	struct access lacks;
	const bool readable = access_lock(snap->state, state_rights(snap->state, snap->limited_by),
		VERB_READ, (struct core_name){l->name, l->name_len}, &lacks);

	put_leases_of(snap, l->holders, out);
	put_leases_of(snap, l->waiters, out);
	w.name = (ProtobufCBinaryData){.data = (uint8_t *)l->name, .len = l->name_len};
	w.serial = l->serial;
	w.share = l->share->name;
	if (l->value_len > 0 && readable) {
		w.value = (ProtobufCBinaryData){.data = l->value, .len = l->value_len};
	}
	if (l->file != NULL) {
		pack_file(l->file, &file);
		w.file = &file;
	}
	w.holders = refs;
	if (l->delegate != NULL) {
		delegation.session = l->delegate->id;
		delegation.index = l->delegation;
		delegation.seq = l->delegation_seq;
		w.delegation = &delegation;
	}
	do {
		w.n_holders = pack_claims(&holder, readable, packed, refs, 0);
		w.waiters = refs + w.n_holders;
		w.n_waiters =
			pack_claims(&waiter, readable, packed, refs, w.n_holders) - w.n_holders;
		snapshot_put(snap, SNAP_RECORD(LOCK, lock, &w), out);
		w.more = true;
		w.value = (ProtobufCBinaryData){0};
		w.file = NULL;
		w.delegation = NULL;
	} while (holder != NULL || waiter != NULL);
	SNAP_DONE(snap, l);
}

static struct state_snapshot **slot_of(struct state *s, bool thin)
{
	return thin ? &s->thin_snap : &s->snap;
}

void snapshot_orphan(struct state_snapshot *snap)
{
	if (!snap->thin) {
		queue_table_forget_removed(snap->state);
	}
	snapshot_thaw(snap);
	histories_thaw(snap);
	*slot_of(snap->state, snap->thin) = NULL;
	snap->state = NULL;
	snap->lock = NULL;
}

/* --- slices ------------------------------------------------------------------------------- */

static struct state_snapshot *begin(struct state *s, bool thin)
{
	const uint32_t implied = members_imply_format(s);
	struct state_snapshot *snap = xcalloc(1, sizeof *snap);
	const struct session *session;
	struct member *m;

	ASSERT(*slot_of(s, thin) == NULL);
	if (!thin && state_is_unfinished(s)) {
		history_finish(s);
	}
	snap->state = s;
	snap->index = s->index;
	snap->thin = thin;
	snap->locks_created = s->locks_created;
	snap->lock = s->locks;
	snap->lease = s->leases;
	snap->queues = (struct queue_cursor){.created = s->queues_created, .at = s->queues};
	snap->value = s->values;
	*slot_of(s, thin) = snap;
	SNAP_MARK(snap, s)++;
	put_header(snap, s);
	for (m = s->members; m != NULL; m = m->hh.next) {
		if (!m->client) {
			put_member(snap, m);
		}
	}
	if (!thin) {
		tokens_put(snap);
		push_keys_put(snap);
		histories_put(snap);
	}
	DL_FOREACH (s->sessions, session) {
		put_session(snap, session, applies_of(s, session, implied));
	}
	DL_FOREACH (s->sessions, session) {
		outcomes_put(snap, session);
	}
	return snap;
}

struct state_snapshot *state_snapshot_begin(struct state *s)
{
	return begin(s, false);
}

struct state_snapshot *state_snapshot_begin_referring(struct state *s)
{
	struct state_snapshot *snap = begin(s, false);

	snap->refers = true;
	return snap;
}

struct state_snapshot *state_snapshot_begin_thin(struct state *s)
{
	return begin(s, true);
}

void state_snapshot_limit(struct state_snapshot *snap, uint64_t token)
{
	snap->limited_by = token;
}

bool state_snapshot_is_incomplete(const struct state_snapshot *snap)
{
	return snap->incomplete;
}

uint64_t state_snapshot_index(const struct state_snapshot *snap)
{
	return snap->index;
}

static void write_locks(struct state_snapshot *snap, size_t budget_bytes, struct wire_buf *out)
{
	size_t start = out->len;
	size_t skipped_bytes = 0;

	while (snap->lock != NULL &&
		(out->len == start || out->len - start + skipped_bytes < budget_bytes)) {
		struct lock *l = snap->lock;

		if (l->serial > snap->locks_created) {
			snap->lock = NULL; /* the other locks are newer than the snapshot */
			return;
		}
		snap->lock = l->next;
		if (!SNAP_HAS(snap, l)) {
			snapshot_put_lock(snap, l, out);
		} else {
			skipped_bytes += SKIP_BYTES;
		}
	}
}

/* Of chunks that one slice reads back. Arbitrary: well under a millisecond from the page cache. */
#define VERIFIED_BYTES (1u << 20)

/* Write leases, queues, values and histories. Returns true when all of them are written. */
static bool write_rest(struct state_snapshot *snap, size_t budget_bytes, struct wire_buf *out)
{
	size_t start = out->len;
	size_t skipped_bytes = 0;
	bool skipped = false;

	snap->verified_bytes = 0;
	while (out->len == start || (out->len - start + skipped_bytes < budget_bytes &&
					    snap->verified_bytes < VERIFIED_BYTES)) {
		if (!snapshot_step_leases(snap, out, &skipped) &&
			!snapshot_step_queues(snap, out, &skipped) &&
			!snapshot_step_values(snap, out, &skipped) &&
			!snapshot_step_histories(snap, out, &skipped)) {
			return true;
		}
		skipped_bytes += skipped ? SKIP_BYTES : 0;
	}
	return false;
}

static bool write_slice(struct state_snapshot *snap, size_t budget_bytes, struct wire_buf *out)
{
	wire_buf_append(out, snap->forced.data, snap->forced.len);
	wire_buf_fini(&snap->forced);
	if (snap->lock != NULL) {
		write_locks(snap, budget_bytes, out);
	}
	return snap->lock == NULL && write_rest(snap, budget_bytes, out);
}

bool state_snapshot_next(struct state_snapshot *snap, size_t budget_bytes, struct wire_buf *out)
{
	Wire__SnapEnd end = WIRE__SNAP_END__INIT;

	ASSERT(snap->state != NULL);
	if (!write_slice(snap, budget_bytes, out)) {
		return true;
	}
	end.records = snap->records;
	snapshot_put(snap, SNAP_RECORD(END, end, &end), out);
	snapshot_orphan(snap);
	return false;
}

void state_snapshot_free(struct state_snapshot *snap)
{
	if (snap == NULL) {
		return;
	}
	if (snap->state != NULL) {
		snapshot_orphan(snap);
	}
	wire_buf_fini(&snap->forced);
	free(snap);
}
