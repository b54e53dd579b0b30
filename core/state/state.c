/*
 * state.c - the entry points: decodes a command, has it carried out by the file for its kind, and
 * reports the result.
 */
#include "core/state/internal.h"

#include <errno.h>

#include "core/state/access.h"
#include "core/state/author.h"
#include "core/state/backlog/salvage.h"
#include "core/state/history/internal.h"
#include "core/state/queues/finished.h"
#include "core/state/queues/leased.h"
#include "core/state/queues/push_keys.h"
#include "core/state/scratch.h"

void state_limits_default(struct state_limits *l)
{
	*l = (struct state_limits){
		.locks_max = (size_t)16 << 20,
		.waiters_max = (size_t)1 << LOCK_TOKEN_SHIFT,
		.session_claims_max = (size_t)16 << 20,
		.records_max = 8192,
		.queues_max = (size_t)1 << 20,
		.push_keys_max = PUSH_KEYS_MAX,
		.values_max = (size_t)16 << 20,
	};
}

struct state *state_new(const struct state_limits *limits, const struct state_hooks *hooks)
{
	struct state *s = xcalloc(1, sizeof *s);

	if (limits != NULL) {
		s->limits = *limits;
	} else {
		state_limits_default(&s->limits);
	}
	ASSERT(s->limits.waiters_max <= (size_t)1 << LOCK_TOKEN_SHIFT);
	state_set_hooks(s, hooks);
	s->format = WIRE_FORMAT;
	s->slice_end = UINT64_MAX;
	value_table_init(s);
	return s;
}

void state_set_backlog(struct state *s, struct backlog *b)
{
	ASSERT(s->queues == NULL);
	s->backlog = b;
}

void state_set_hooks(struct state *s, const struct state_hooks *hooks)
{
	s->hooks = hooks != NULL ? *hooks : (struct state_hooks){0};
}

static void free_claims(struct claim *list)
{
	struct claim *c, *next;

	DL_FOREACH_SAFE (list, c, next) {
		claim_delete(c);
	}
}

static void free_locks(struct state *s, size_t locks)
{
	for (; s->locks != NULL && locks > 0; locks--) {
		struct lock *l = s->locks;

		DL_DELETE(s->locks, l);
		free_claims(l->holders);
		free_claims(l->waiters);
		free(l->value);
		free(l->file);
		free(l);
	}
}

bool state_free_some(struct state *s, size_t locks)
{
	struct session *session, *next_session;

	if (s->snap != NULL) {
		snapshot_orphan(s->snap);
	}
	if (s->thin_snap != NULL) {
		snapshot_orphan(s->thin_snap);
	}
	HASH_CLEAR(hh, s->claims);
	HASH_CLEAR(hh, s->locks_by_name);
	HASH_CLEAR(hh, s->sessions_by_id);
	free_locks(s, locks);
	if (s->locks != NULL || !cluster_leases_free_some(s, locks) ||
		!histories_free_some(s, locks) || !value_table_free_some(s, locks)) {
		return false;
	}
	queue_table_fini(s);
	if (!state_free_discarded(s, locks)) {
		return false;
	}
	push_keys_fini(s);
	tokens_fini(s);
	TABLE_FREE(s->shares);
	TABLE_FREE(s->files);
	DL_FOREACH_SAFE (s->sessions, session, next_session) {
		session_free(session);
	}
	TABLE_FREE(s->sleepers);
	free(s->granted_slots);
	TABLE_FREE(s->members);
	free(s);
	return true;
}

void state_free(struct state *s)
{
	if (s != NULL) {
		(void)state_free_some(s, SIZE_MAX); /* all */
	}
}

/* --- commands ----------------------------------------------------------------------------- */

void core_task_from_wire(struct core_task *t, const Wire__Task *w)
{
	*t = (struct core_task){0};
	if (w != NULL) {
		t->pid = w->pid;
		t->tid = w->tid;
		t->start = w->start;
		memcpy(t->command, w->command, strnlen(w->command, sizeof t->command - 1));
	}
}

/* NULL: the text is empty, or too long. */
static char *copy_text(const char *text, size_t max)
{
	return text[0] != '\0' && strlen(text) <= max ? xstrdup(text) : NULL;
}

void claim_set_tasks(struct claim *c, const Wire__Task *task, const Wire__Task *opener)
{
	core_task_from_wire(&c->task, task);
	core_task_from_wire(&c->opener, opener);
	free(c->client);
	c->client = NULL;
	if (c->lease_ms != 0 && task != NULL && strlen(task->command) >= CORE_COMMAND_MAX) {
		c->client = xstrdup(task->command);
	}
	free(TAKE(c->pod));
	free(TAKE(c->token_name));
	free(TAKE(c->message));
	if (task != NULL) {
		c->pod = copy_text(task->pod, CORE_POD_MAX);
	}
	if (task != NULL && c->lease_ms != 0 && !c->record) {
		c->token_name = copy_text(task->token_name, CORE_TOKEN_NAME_MAX);
		c->message = copy_text(task->message, CORE_LOCK_MESSAGE_MAX);
	}
}

enum status command_carry_out(
	struct state *s, struct session *of, const Wire__Command *cmd, uint64_t *ret_token)
{
	if (cmd->lease != NULL) {
		return cluster_lease_apply(s, of, cmd, ret_token);
	}
	switch (cmd->op_case) {
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
		access_limit_acquire(s, s->thin ? 0 : cmd->limited_by, cmd->lock_acquire);
		return lock_acquire(s, of, cmd->seq, cmd->lock_acquire, ret_token);
	case WIRE__COMMAND__OP_LOCK_CANCEL:
		return lock_cancel(
			s, of, LOCK_REF(cmd->lock_cancel), cmd->lock_cancel->acquire_seq);
	case WIRE__COMMAND__OP_LOCK_RELEASE:
		if (s->command->limited_by != 0) { /* `cmd` may be inside a SessionOpen */
			lock_limit_release(s, of, cmd->lock_release);
		}
		return lock_release(s, of,
			LOCK_REF(cmd->lock_release,
				.range = {cmd->lock_release->start, cmd->lock_release->end}),
			cmd->lock_release);
	case WIRE__COMMAND__OP_LOCK_SET_VALUE:
		return lock_set_value(
			s, of, LOCK_REF(cmd->lock_set_value), &cmd->lock_set_value->value);
	case WIRE__COMMAND__OP_LOCK_BLOCKED:
		return deadlock_annotate(s, of, LOCK_REF(cmd->lock_blocked), cmd->lock_blocked);
	case WIRE__COMMAND__OP_QUEUE_CREATE:
	case WIRE__COMMAND__OP_QUEUE_PUSH:
	case WIRE__COMMAND__OP_QUEUE_REMOVE:
	case WIRE__COMMAND__OP_QUEUE_RENAME:
	case WIRE__COMMAND__OP_QUEUE_SET_ATTR:
	case WIRE__COMMAND__OP_QUEUE_ACK:
	case WIRE__COMMAND__OP_QUEUE_FAIL:
	case WIRE__COMMAND__OP_QUEUE_LEASE:
	case WIRE__COMMAND__OP_QUEUE_MOVE:
		return queue_apply(s, cmd, ret_token);
	case WIRE__COMMAND__OP_VALUE_CREATE:
	case WIRE__COMMAND__OP_VALUE_REMOVE:
	case WIRE__COMMAND__OP_VALUE_RENAME:
	case WIRE__COMMAND__OP_VALUE_WRITE:
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
	case WIRE__COMMAND__OP_VALUE_LINK:
	case WIRE__COMMAND__OP_VALUE_STAGE:
	case WIRE__COMMAND__OP_VALUE_UNSTAGE:
	case WIRE__COMMAND__OP_VALUE_COMMIT:
		return value_apply(s, of, cmd, ret_token);
	case WIRE__COMMAND__OP_HISTORY_SET:
	case WIRE__COMMAND__OP_HISTORY_ERASE:
	case WIRE__COMMAND__OP_HISTORY_SEAL:
		return history_apply(s, cmd, ret_token);
	case WIRE__COMMAND__OP_TOKEN_ADD:
	case WIRE__COMMAND__OP_TOKEN_REVOKE:
		return token_apply(s, of, cmd);
	case WIRE__COMMAND__OP_BACKUP_SAVED:
		s->backup_unix_ms = s->unix_ms;
		return ST_OK;
	case WIRE__COMMAND__OP_LOCK_LINK:
		return lock_link(s, of, cmd->seq, cmd->lock_link, ret_token);
	case WIRE__COMMAND__OP_LOCK_SET_ATTR:
		return lock_set_attr(s, cmd->lock_set_attr);
	case WIRE__COMMAND__OP_LOCK_BREAK:
		return cmd->lock_break->notice ? lease_locks_give_notice(s, of, cmd->lock_break)
					       : lock_break(s, of, cmd->lock_break);
	case WIRE__COMMAND__OP_LOCK_RETURN:
		return delegation_return(s, of, cmd->seq, cmd->lock_return);
	case WIRE__COMMAND__OP_SESSION_USE:
		return session_use(of, cmd->session_use->kind, cmd->session_use->key);
	case WIRE__COMMAND__OP_SESSION_OWNS_NOTHING:
		return session_owns_nothing(s, of);
	case WIRE__COMMAND__OP_CLOCK_STEP:
		return ST_OK;
	case WIRE__COMMAND__OP_LEASE_RENEW: /* without a lease */
	case WIRE__COMMAND__OP_LEASE_END:
		return ST_DENIED;
	case WIRE__COMMAND__OP_LEASE_EXPIRE:
	case WIRE__COMMAND__OP_SESSION_OPEN:
	case WIRE__COMMAND__OP_SESSION_END:
	case WIRE__COMMAND__OP__NOT_SET:
	case _WIRE__COMMAND__OP__CASE_IS_INT_SIZE:
		break;
	}
	UNREACHABLE();
}

/* Would the end of this session go unnoticed in the tree? Accepts NULL. */
static bool ends_unnoticed(const struct session *live)
{
	return live == NULL || (live->client && live->n_claims == 0 && live->n_delegations == 0 &&
				       !uses_any(live->uses, USE_LINE));
}

static void apply_end(struct state *s, const Wire__Command *cmd)
{
	const struct applied_command c = {.command = cmd,
		.of_idle_client = ends_unnoticed(session_find(s, cmd->session_end->session))};

	session_end(s, cmd->session_end);
	lease_slots_settle(s);
	NOTIFY(s->hooks, applied, &c);
}

static void apply_open(struct state *s, const Wire__Command *cmd)
{
	const struct session *live = state_session_of_node(s, cmd->session_open->node);
	const struct applied_command c = {.command = cmd,
		.last_seq = live != NULL ? live->last_seq : 0,
		.of_idle_client = cmd->session_open->client && ends_unnoticed(live)};
	struct access lacks;

	if (access_logged(s, cmd, &lacks) != ST_OK) {
		return;
	}
	session_open(s, s->index, cmd);
	lease_slots_settle(s);
	NOTIFY(s->hooks, applied, &c);
}

static void apply_of_session(struct state *s, const Wire__Command *cmd)
{
	struct session *of = session_accept(s, cmd);
	struct access lacks;
	struct applied_command c = {.command = cmd, .lacks = &lacks};

	if (of == NULL) {
		return;
	}
	if (cmd->applies != 0) {
		member_applies(s, of->node, cmd->applies);
	}
	c.node = of->node;
	c.status = access_logged(s, cmd, &lacks);
	if (c.status == ST_OK && cmd->lease != NULL) {
		c.status = cluster_lease_admit(s, cmd);
	}
	c.refused = c.status != ST_OK;
	if (!c.refused) {
		c.status = share_carry_out(s, of, cmd, &c);
		lease_slots_settle(s);
	}
	if (of->client && c.status == ST_OK) {
		of->last_upload = MAX(of->last_upload, cmd->stored);
	}
	if (outcome_is_awaited(cmd)) {
		outcome_add(s, of, cmd->seq, c.status, c.token);
	}
	NOTIFY(s->hooks, result, cmd->incarnation, cmd->seq, c.status, c.token);
	NOTIFY(s->hooks, applied, &c);
}

static bool is_of_lease(const Wire__Command *cmd)
{
	return cmd->lease != NULL || cmd->op_case == WIRE__COMMAND__OP_LEASE_EXPIRE;
}

void command_apply(struct state *s, uint64_t index, const Wire__Command *cmd)
{
	s->command = cmd;
	s->index = index;
	s->unix_ms = cmd->unix_ms;
	s->stepped_ms = cmd->stepped_ms;
	/* A plain push does not count: older releases can read the state that it leaves. */
	if (cmd->op_case != WIRE__COMMAND__OP_QUEUE_PUSH || cmd->format >= WIRE_FORMAT_JOBS) {
		s->format = MAX(s->format, cmd->format);
	}
	if (is_of_lease(cmd)) {
		s->lease_clock_ms = MAX(s->lease_clock_ms, cmd->lease_clock_ms);
	}
	s->n_granted = 0;
	s->n_pushed = 0;
	if (s->histories != NULL) {
		set_backs_note(s);
		histories_expire(s);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_SESSION_OPEN) {
		apply_open(s, cmd);
	} else if (cmd->op_case == WIRE__COMMAND__OP_SESSION_END) {
		apply_end(s, cmd);
	} else if (cmd->op_case == WIRE__COMMAND__OP_LEASE_EXPIRE) {
		cluster_lease_expire(s, cmd->lease_expire);
		lease_slots_settle(s);
		NOTIFY(s->hooks, applied, &(struct applied_command){.command = cmd});
	} else {
		apply_of_session(s, cmd);
	}
	s->command = NULL;
}

int command_check(const Wire__Command *cmd)
{
	if (cmd == NULL || cmd->format == 0) {
		return -EBADMSG;
	}
	if (cmd->format > WIRE_FORMAT_NEWEST) {
		return -EPROTO;
	}
	return cmd->op_case == WIRE__COMMAND__OP__NOT_SET ? -EBADMSG : 0;
}

static bool gives_back(const Wire__Command *cmd)
{
	switch (cmd->op_case) {
	case WIRE__COMMAND__OP_SESSION_END:
	case WIRE__COMMAND__OP_LOCK_CANCEL:
	case WIRE__COMMAND__OP_LOCK_RELEASE:
	case WIRE__COMMAND__OP_LOCK_RETURN:
	case WIRE__COMMAND__OP_LOCK_BLOCKED:
	case WIRE__COMMAND__OP_LOCK_BREAK:
	case WIRE__COMMAND__OP_QUEUE_ACK:
	case WIRE__COMMAND__OP_QUEUE_FAIL:
	case WIRE__COMMAND__OP_QUEUE_LEASE:
	case WIRE__COMMAND__OP_QUEUE_MOVE:
	case WIRE__COMMAND__OP_QUEUE_REMOVE:
	case WIRE__COMMAND__OP_VALUE_REMOVE:
	case WIRE__COMMAND__OP_VALUE_UNSTAGE:
	case WIRE__COMMAND__OP_TOKEN_REVOKE:
	case WIRE__COMMAND__OP_SESSION_USE: /* a client needs it to empty a queue */
	case WIRE__COMMAND__OP_SESSION_OWNS_NOTHING:
	case WIRE__COMMAND__OP_CLOCK_STEP:
	case WIRE__COMMAND__OP_LEASE_END:
	case WIRE__COMMAND__OP_LEASE_EXPIRE:
	case WIRE__COMMAND__OP_HISTORY_ERASE:
	case WIRE__COMMAND__OP_HISTORY_SEAL: /* the past must be readable while a disk is full */
		return true;
	case WIRE__COMMAND__OP_HISTORY_SET:
		return cmd->history_set->keep_ms == 0;
	case WIRE__COMMAND__OP_LEASE_RENEW:
		return !cmd->lease_renew->create;
	case WIRE__COMMAND__OP_QUEUE_PUSH:
		return cmd->queue_push->restore == NULL && !cmd->queue_push->line_dropped &&
		       cmd->queue_push->n_messages == 0 &&
		       cmd->queue_push->n_stored == 0; /* an empty push replaces a refused one */
	case WIRE__COMMAND__OP_SESSION_OPEN:
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
	case WIRE__COMMAND__OP_LOCK_SET_VALUE:
	case WIRE__COMMAND__OP_LOCK_LINK:
	case WIRE__COMMAND__OP_LOCK_SET_ATTR:
	case WIRE__COMMAND__OP_QUEUE_CREATE:
	case WIRE__COMMAND__OP_QUEUE_RENAME:
	case WIRE__COMMAND__OP_QUEUE_SET_ATTR:
	case WIRE__COMMAND__OP_VALUE_CREATE:
	case WIRE__COMMAND__OP_VALUE_RENAME:
	case WIRE__COMMAND__OP_VALUE_WRITE:
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
	case WIRE__COMMAND__OP_VALUE_LINK:
	case WIRE__COMMAND__OP_VALUE_STAGE:
	case WIRE__COMMAND__OP_VALUE_COMMIT:
	case WIRE__COMMAND__OP_TOKEN_ADD:
	case WIRE__COMMAND__OP_BACKUP_SAVED:
	case WIRE__COMMAND__OP__NOT_SET:
	case _WIRE__COMMAND__OP__CASE_IS_INT_SIZE:
		return false;
	}
	UNREACHABLE();
}

static struct state_origin origin_of(const Wire__Command *cmd)
{
	struct state_origin o = {
		.gives_back = gives_back(cmd), .time = {cmd->unix_ms, cmd->stepped_ms}};

	o.format = cmd->format;
	o.moves = cmd->op_case == WIRE__COMMAND__OP_QUEUE_MOVE;
	o.sets_history = cmd->op_case == WIRE__COMMAND__OP_HISTORY_SET;
	o.has_quota = cmd->bearer != NULL && cmd->bearer->limits != NULL &&
		      cmd->bearer->limits->quota != 0;
	o.of_lease = is_of_lease(cmd);
	o.has_author = command_has_author(cmd);
	o.is_vouched = cmd->limited_by != 0 || cmd->client_token[0] != '\0';
	o.is_stored = cmd->stored != 0;
	o.for_members = cmd->op_case == WIRE__COMMAND__OP_TOKEN_ADD ||
			cmd->op_case == WIRE__COMMAND__OP_TOKEN_REVOKE ||
			cmd->op_case == WIRE__COMMAND__OP_BACKUP_SAVED ||
			cmd->op_case == WIRE__COMMAND__OP_CLOCK_STEP ||
			cmd->op_case == WIRE__COMMAND__OP_HISTORY_SEAL ||
			cmd->op_case == WIRE__COMMAND__OP_QUEUE_LEASE ||
			(cmd->op_case == WIRE__COMMAND__OP_QUEUE_PUSH &&
				cmd->queue_push->restore != NULL) ||
			(o.moves && cmd->queue_move->salvager != 0);
	if (cmd->op_case == WIRE__COMMAND__OP_SESSION_OPEN) {
		o.for_clients = cmd->session_open->client;
		o.for_members = !o.for_clients;
		o.node = cmd->session_open->node;
		o.has_uuid = o.for_members && cmd->session_open->uuid.len == STATE_UUID_BYTES;
		if (o.has_uuid) {
			memcpy(o.uuid, cmd->session_open->uuid.data, STATE_UUID_BYTES);
		}
	} else if (cmd->op_case == WIRE__COMMAND__OP_SESSION_END) {
		o.session = cmd->session_end->session;
		o.incarnation = cmd->session_end->incarnation;
	} else if (cmd->op_case != WIRE__COMMAND__OP_LEASE_EXPIRE) { /* only the leader's own */
		o.session = cmd->session;
		o.incarnation = cmd->incarnation;
		o.seq = cmd->seq;
	}
	return o;
}

int state_vet(const void *command, size_t len, struct state_origin *ret_origin)
{
	struct scratch scratch;
	Wire__Command *cmd;
	int rc;

	scratch_init(&scratch);
	cmd = wire__command__unpack(&scratch.allocator, len, command);
	rc = command_check(cmd);
	if (rc == 0) {
		*ret_origin = origin_of(cmd);
	}
	scratch_fini(&scratch);
	return rc;
}

static int apply_in_slice(struct state *s, uint64_t index, const Wire__Command *cmd)
{
	if (s->histories != NULL && !history_before(s, cmd)) {
		return -EINPROGRESS;
	}
	backlog_applies(s->backlog, index);
	command_apply(s, index, cmd);
	backlog_trim(s->backlog);
	if (s->histories != NULL) {
		history_after(s, cmd);
	}
	return 0;
}

int state_apply(struct state *s, uint64_t index, const void *command, size_t len)
{
	const uint64_t loaded = backlog_loaded_bytes(s->backlog);
	struct scratch scratch;
	Wire__Command *cmd;
	int rc;

	ASSERT(index > s->index);
	if (state_slice_is_over(s)) { /* also if the last command is unfinished */
		return -EINPROGRESS;
	}
	if (salvage_entry_node(command, len) != 0) {
		leased_clear_missing(s);
		state_skip(s, index);
		return 0;
	}
	scratch_init(&scratch);
	cmd = wire__command__unpack(&scratch.allocator, len, command);
	rc = command_check(cmd);
	if (rc == 0 && s->backlog != NULL && !command_read_needs(s, cmd)) {
		rc = -EAGAIN;
	}
	if (rc == 0) {
		const uint64_t work = s->work;

		s->slice_end += s->free_work;
		rc = apply_in_slice(s, index, cmd);
		s->slice_end -= s->free_work;
		s->work += (backlog_loaded_bytes(s->backlog) - loaded) / WORK_MESSAGE_BYTES;
		s->work -= MIN(s->work - work, s->free_work);
	}
	scratch_fini(&scratch);
	return rc;
}

void state_skip(struct state *s, uint64_t index)
{
	ASSERT(index > s->index);
	s->index = index;
}

/* --- reads -------------------------------------------------------------------------------- */

uint64_t state_index(const struct state *s)
{
	return s->index;
}

bool state_is_applying(const struct state *s)
{
	return s->command != NULL;
}

const Wire__Command *state_command(const struct state *s)
{
	return s->command;
}

uint64_t state_epoch(const struct state *s)
{
	return s->epoch;
}

uint32_t state_format(const struct state *s)
{
	return s->format;
}

uint64_t state_cluster(const struct state *s)
{
	return s->cluster;
}

uint64_t state_unix_ms(const struct state *s)
{
	return s->unix_ms;
}

uint64_t state_backup_unix_ms(const struct state *s)
{
	return s->backup_unix_ms;
}

uint64_t state_restored_unix_ms(const struct state *s)
{
	return s->restored_unix_ms;
}

void state_set_restored(struct state *s, uint64_t unix_ms)
{
	s->restored_unix_ms = unix_ms;
}

struct log_time state_time(const struct state *s)
{
	return (struct log_time){s->unix_ms, s->stepped_ms};
}

const struct session *state_session(const struct state *s, uint64_t id)
{
	return session_find(s, id);
}

const struct session *state_claimant(const struct state *s, uint64_t id)
{
	const struct cluster_lease *l = cluster_lease_find(s, id);

	return l != NULL ? &l->session : session_find(s, id);
}

const struct session *state_session_of_node(const struct state *s, uint64_t node)
{
	const struct member *m = member_find(s, node);

	return m != NULL ? m->session : NULL;
}

const struct session *state_sessions(const struct state *s)
{
	return s->sessions;
}

size_t state_n_sessions(const struct state *s)
{
	return s->n_sessions;
}

size_t state_n_clients(const struct state *s)
{
	return s->n_clients;
}

const struct lock *state_lock(const struct state *s, const void *name, size_t name_len)
{
	return name_len <= CORE_NAME_MAX ? lock_find(s, name, name_len) : NULL;
}

const struct lock *state_locks(const struct state *s)
{
	return s->locks;
}

size_t state_n_locks(const struct state *s)
{
	return s->n_locks;
}

size_t state_n_quiet(const struct state *s)
{
	return s->n_quiet;
}

size_t state_n_waiters(const struct state *s)
{
	return s->n_waiters;
}

const struct lock *state_awaited_locks(const struct state *s)
{
	return s->awaited;
}

const struct claim *state_claim(const struct state *s, uint64_t session, uint64_t owner)
{
	return claim_find(s, session, owner);
}

const uint8_t *state_member_uuid(const struct state *s, uint64_t node)
{
	const struct member *m = member_find(s, node);

	return m != NULL && m->has_uuid ? m->uuid : NULL;
}

const char *state_member_host(const struct state *s, uint64_t node)
{
	const struct member *m = member_find(s, node);

	return m != NULL ? m->host : "";
}

uint32_t state_member_applies(const struct state *s, uint64_t node)
{
	const struct member *m = member_find(s, node);

	return m != NULL ? m->applies : 0;
}

void state_number_used(struct state *s, uint64_t node)
{
	s->number_max = MAX(s->number_max, node);
}

uint64_t state_member_max(const struct state *s)
{
	return MAX(s->member_max, s->number_max);
}
