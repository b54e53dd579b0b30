/*
 * queue.c - what a command does to a queue: see queue.h.
 */
#include "core/state/internal.h"

#include "core/state/access.h"
#include "core/state/plant.h"
#include "core/state/queues/finished.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"
#include "core/state/queues/push_keys.h"

void queue_tell(const struct state *s, const struct queue_event *e)
{
	if (s->hooks.queue != NULL) {
		const bool assumed = salvage_assume(s->backlog, false);

		s->hooks.queue(s->hooks.ctx, e);
		(void)salvage_assume(s->backlog, assumed);
	}
}

static void tell_of(const struct state *s, const struct queue *q, enum queue_event_kind kind)
{
	const struct queue_event e = {.kind = kind, .queue = q};

	queue_tell(s, &e);
}

/* Build the name of the queue with a suffix. Returns its length. */
static size_t name_with(const struct queue *q, const char *suffix, char ret_name[QUEUE_NAME_MAX])
{
	size_t suffix_len = strlen(suffix);

	memcpy(ret_name, q->name, q->name_len);
	memcpy(ret_name + q->name_len, suffix, suffix_len); /* NOLINT: names have no NUL */
	return q->name_len + suffix_len;
}

/* Is it neither dead letters nor delayed messages? */
static bool is_main(const struct queue *q)
{
	return memchr(q->name, '@', q->name_len) == NULL;
}

struct queue *queue_dead_letters(const struct state *s, const struct queue *q)
{
	char name[QUEUE_NAME_MAX];

	return is_main(q) ? queue_find(s, name, name_with(q, CORE_QUEUE_DEAD, name)) : NULL;
}

/* The queue whose dead letters have this name; NULL: the name is not of dead letters, or there is
 * no such queue. */
static const struct queue *queue_of_dead(const struct state *s, const ProtobufCBinaryData *name)
{
	const uint8_t *at = name->len == 0 ? NULL : memchr(name->data, '@', name->len);

	return at == NULL ? NULL : queue_find(s, name->data, (size_t)(at - name->data));
}

/* A queue of dead letters exists only beside its queue, and has the same owner and mode. Otherwise
 * a user could create it first, and read the failed messages of a queue that this user may not
 * read. */
static bool may_make(const struct state *s, const ProtobufCBinaryData *name)
{
	return memchr(name->data, '@', name->len) == NULL || queue_of_dead(s, name) != NULL;
}

static void own_as(struct core_queue_attr *attr, const struct core_queue_attr *of)
{
	attr->uid = of->uid;
	attr->gid = of->gid;
	attr->mode = of->mode;
}

static bool is_owned_as(const struct core_queue_attr *attr, const struct core_queue_attr *of)
{
	return attr->uid == of->uid && attr->gid == of->gid && attr->mode == of->mode;
}

static struct queue *make(
	struct state *s, const ProtobufCBinaryData *name, struct core_queue_attr *attr)
{
	const struct queue *of = queue_of_dead(s, name);
	const char *payer = s->payer;
	struct queue *q;

	if (of != NULL) {
		own_as(attr, &of->attr);
		s->payer = of->share->name;
	}
	q = queue_new(s, name->data, name->len, ++s->queues_created, attr);
	s->payer = payer;
	q->paused_unix_ms = attr->paused ? s->unix_ms : 0;
	if (queue_name_is_delayed(name->data, name->len)) {
		(void)queue_link_delayed(s, q); /* only made beside its queue */
	}
	tell_of(s, q, QUEUE_CREATED);
	return q;
}

struct queue *queue_beside(struct state *s, struct queue *q, const char *suffix)
{
	struct core_queue_attr attr = {.mode = 0};
	char bytes[QUEUE_NAME_MAX];
	const ProtobufCBinaryData name = wire_name(bytes, name_with(q, suffix, bytes));
	struct queue *beside = queue_find(s, name.data, name.len);

	return beside != NULL ? beside : make(s, &name, &attr);
}

static struct core_queue_attr new_attr(uint32_t uid, uint32_t gid, uint32_t mode)
{
	struct core_queue_attr attr = {.uid = uid, .gid = gid, .mode = mode & 07777};

	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		queue_setting_put(&queue_settings[i], &attr, queue_settings[i].otherwise);
	}
	return attr;
}

static uint64_t next_id(struct state *s)
{
	ASSERT(s->n_pushed < 1u << QUEUE_ID_SHIFT);
	return (s->index << QUEUE_ID_SHIFT) + s->n_pushed++;
}

/* --- made, named, removed ----------------------------------------------------------------- */

static enum status create(struct state *s, const Wire__QueueCreate *cmd, uint64_t *ret_serial)
{
	struct core_queue_attr attr = new_attr(cmd->uid, cmd->gid, cmd->mode);
	const struct queue *q;

	if (!queue_name_is_valid(cmd->name.data, cmd->name.len)) {
		return ST_DENIED;
	}
	q = queue_find(s, cmd->name.data, cmd->name.len);
	if (q != NULL && cmd->exclusive) {
		return ST_EXISTS;
	}
	if (q == NULL && !may_make(s, &cmd->name)) {
		return ST_NOT_FOUND;
	}
	if (q == NULL && s->n_queues >= s->limits.queues_max) {
		return ST_NO_SPACE;
	}
	*ret_serial = q != NULL ? q->serial : make(s, &cmd->name, &attr)->serial;
	return ST_OK;
}

/* `serial` 0: any queue of that name. */
static struct queue *find_meant(struct state *s, const ProtobufCBinaryData *name, uint64_t serial)
{
	struct queue *q = queue_find(s, name->data, name->len);

	return q != NULL && serial != 0 && q->serial != serial ? NULL : q;
}

/* A queue protects its dead letters too, and protected dead letters keep their queue. */
static bool is_protected(const struct state *s, const struct queue *q)
{
	const struct queue *of = queue_find(s, q->name, strcspn(q->name, "@"));
	const struct queue *dead = queue_dead_letters(s, q);

	return q->attr.protect || (of != NULL && of->attr.protect) ||
	       (dead != NULL && dead->attr.protect);
}

static enum status remove_queue(struct state *s, const Wire__QueueRemove *cmd)
{
	struct queue *q = find_meant(s, &cmd->name, cmd->queue);
	struct queue *dead = q != NULL ? queue_dead_letters(s, q) : NULL;

	if (q == NULL) {
		return ST_NOT_FOUND;
	}
	if (is_protected(s, q) && !cmd->despite_protect) {
		return ST_DENIED;
	}
	if (queue_is_dead_letters(q)) {
		removals_add_dead(s, q);
	}
	if (dead != NULL) {
		tell_of(s, dead, QUEUE_REMOVED);
		queue_remove(s, dead);
	}
	if (q->delayed != NULL) {
		tell_of(s, q->delayed, QUEUE_REMOVED);
		queue_remove(s, q->delayed);
	}
	tell_of(s, q, QUEUE_REMOVED);
	queue_remove(s, q);
	return ST_OK;
}

static void give_name(struct state *s, struct queue *q, const void *name, size_t len)
{
	queue_touch(s, q);
	queue_set_name(s, q, name, len);
	tell_of(s, q, QUEUE_CHANGED);
}

/* A rename never replaces a queue, since that would discard its messages. Dead letters are renamed
 * with their queue, and no queue can be renamed to become another one's dead letters. */
static enum status rename_queue(struct state *s, const Wire__QueueRename *cmd)
{
	struct queue *q = find_meant(s, &cmd->name, cmd->queue);
	const struct queue *other = queue_find(s, cmd->to.data, cmd->to.len);
	struct queue *dead = q != NULL ? queue_dead_letters(s, q) : NULL;
	char name[QUEUE_NAME_MAX];

	if (!queue_name_is_valid(cmd->to.data, cmd->to.len) || (q != NULL && q->of != NULL) ||
		(q != other && memchr(cmd->to.data, '@', cmd->to.len) != NULL)) {
		return ST_DENIED;
	}
	if (q == NULL) {
		return ST_NOT_FOUND;
	}
	if (other != NULL) {
		return other == q ? ST_OK : ST_EXISTS;
	}
	if (is_protected(s, q)) {
		return ST_DENIED;
	}
	if (queue_is_dead_letters(q)) {
		removals_add_dead(s, q);
	}
	give_name(s, q, cmd->to.data, cmd->to.len);
	if (dead != NULL &&
		queue_dead_letters(s, q) == NULL) { /* older releases may leave orphans */
		give_name(s, dead, name, name_with(q, CORE_QUEUE_DEAD, name));
	}
	if (q->delayed != NULL) {
		give_name(s, q->delayed, name, name_with(q, CORE_QUEUE_DELAYED, name));
	}
	return ST_OK;
}

#define OWNERSHIP (CORE_QUEUE_SET_UID | CORE_QUEUE_SET_GID | CORE_QUEUE_SET_MODE)

/* `beside`: the dead letters or delayed messages of `q`, or NULL. */
static void pass_ownership(struct state *s, const struct queue *q, struct queue *beside)
{
	if (beside != NULL) {
		queue_touch(s, beside);
		own_as(&beside->attr, &q->attr);
		tell_of(s, beside, QUEUE_CHANGED);
	}
}

#define TAKE_SETTING(id, bit, name, type, member, ...)                                             \
	q->attr.member = (cmd->mask & (bit)) != 0 ? cmd->member : q->attr.member;

static void set_settings(struct state *s, struct queue *q, const Wire__QueueSetAttr *cmd)
{
	const bool was_paused = q->attr.paused;

	QUEUE_SETTINGS(TAKE_SETTING)
	if (q->attr.paused != was_paused) {
		q->paused_unix_ms = q->attr.paused ? s->unix_ms : 0;
		failing_begin_wait(&q->failing, s->unix_ms);
	}
	finished_plan(s, q);
}

static enum status set_attr(struct state *s, const Wire__QueueSetAttr *cmd)
{
	struct queue *q = queue_of_serial(s, cmd->queue);
	struct queue *dead = q != NULL ? queue_dead_letters(s, q) : NULL;
	struct core_queue_attr *attr = q != NULL ? &q->attr : NULL;

	if (attr == NULL) {
		return ST_NOT_FOUND;
	}
	queue_touch(s, q);
	if (cmd->mask & CORE_QUEUE_SET_UID) {
		attr->uid = cmd->uid;
	}
	if (cmd->mask & CORE_QUEUE_SET_GID) {
		attr->gid = cmd->gid;
	}
	if (cmd->mask & CORE_QUEUE_SET_MODE) {
		attr->mode = cmd->mode & 07777;
	}
	set_settings(s, q, cmd);
	tell_of(s, q, QUEUE_CHANGED);
	if ((cmd->mask & OWNERSHIP) != 0) {
		pass_ownership(s, q, dead);
		pass_ownership(s, q, q->delayed);
	}
	return ST_OK;
}

/* --- pushed ------------------------------------------------------------------------------- */

/* The number of messages, which are either all in the command or all in the store. */
static size_t count_of(const Wire__QueuePush *cmd)
{
	return cmd->n_messages + cmd->n_stored;
}

static uint64_t bytes_of(const Wire__QueuePush *cmd)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < cmd->n_messages; i++) {
		bytes += cmd->messages[i].len;
	}
	for (size_t i = 0; i < cmd->n_stored; i++) {
		bytes += cmd->stored[i];
	}
	return bytes;
}

static bool has_room(const struct queue *q, const Wire__QueuePush *cmd)
{
	uint64_t depth = queue_load(q);
	uint64_t most = q->attr.max_depth;

	/* An empty queue takes any push, or one of more than max_depth messages could never
	 * succeed. */
	return most == 0 || depth == 0 || cmd->last || cmd->restore != NULL ||
	       depth + count_of(cmd) <= most || (cmd->beyond && depth < most);
}

static struct core_bytes key_of(const Wire__QueuePush *cmd)
{
	return (struct core_bytes){cmd->key.data, cmd->key.len};
}

/* The delay of the pushed messages; `delay_ms` 0: none. */
static struct retry delay_of(const struct state *s, const Wire__QueuePush *cmd)
{
	if (cmd->at_unix_ms > s->unix_ms) {
		return (struct retry){.delay_ms = cmd->at_unix_ms};
	}
	return (struct retry){.failed_unix_ms = MAX(steady_ms(s), 1), .delay_ms = cmd->delay_ms};
}

/* Only a main queue takes a delay or a key, and nobody pushes to NAME@delayed. */
static bool is_allowed(const struct queue *q, const Wire__QueuePush *cmd)
{
	bool plain = cmd->delay_ms == 0 && cmd->at_unix_ms == 0 && cmd->key.len == 0;

	if (cmd->key.len > CORE_KEY_MAX || (cmd->key.len > 0 && count_of(cmd) > 1)) {
		return false;
	}
	if (q != NULL) {
		return q->of == NULL && (plain || is_main(q));
	}
	return queue_name_is_valid(cmd->name.data, cmd->name.len) &&
	       (plain || memchr(cmd->name.data, '@', cmd->name.len) == NULL);
}

uint64_t queue_push_needs(const Wire__QueuePush *cmd)
{
	return cmd->last ? 1 : bytes_of(cmd) + count_of(cmd) * (uint64_t)QUEUE_MESSAGE_OVERHEAD;
}

static enum status push_refusal(
	const struct state *s, const struct queue *q, const Wire__QueuePush *cmd)
{
	if (count_of(cmd) > CORE_PUSH_MESSAGES_MAX || bytes_of(cmd) > CORE_MESSAGE_MAX) {
		return ST_TOO_BIG;
	}
	if (!is_allowed(q, cmd) || (cmd->restore != NULL && !restored_jobs_are_valid(cmd))) {
		return ST_DENIED;
	}
	if (q != NULL && label_of_key(q, key_of(cmd)) != NULL) {
		return ST_EXISTS;
	}
	if (q == NULL && !may_make(s, &cmd->name)) {
		return ST_NOT_FOUND;
	}
	if (q == NULL && s->n_queues >= s->limits.queues_max) {
		return ST_NO_SPACE;
	}
	if (cmd->quota != 0 && state_pinned_bytes(s) + queue_push_needs(cmd) > cmd->quota) {
		return ST_NO_SPACE;
	}
	return q != NULL && !has_room(q, cmd) ? ST_FULL : ST_OK;
}

static void append(struct state *s, struct queue *q, const struct message *m)
{
	queue_touch(s, q);
	if (queue_undone(q) == 0) {
		failing_note_first_job(&q->failing, s->unix_ms);
	}
	q->changed_unix_ms = s->unix_ms;
	message_append(s, q, m);
}

uint64_t queue_transfer(
	struct state *s, struct queue *from, struct queue *to, const struct message *m)
{
	const struct label *l = queue_label(from, m->id);
	struct label_texts texts = label_texts(m->deliveries > 0 ? l : NULL);
	struct message moved = *m;

	texts.key = label_texts(STATE_PLANTED(PLANT_STATE_KEY_STAYS_BEHIND) ? NULL : l).key;
	moved.id = next_id(s);
	append(s, to, &moved);
	/* Before that format, a member may be of a release that keeps no labels. */
	if (s->format >= WIRE_FORMAT_JOBS) {
		label_set(s, to, moved.id, l != NULL ? l->public_id : m->id, texts);
	}
	removals_widen(s, to, queue_public_id(to, moved.id), queue_public_id(to, moved.id));
	(void)message_remove(s, from, m->id); /* cannot fail */
	return moved.id;
}

uint64_t queue_append_pushed(struct state *s, struct queue *q, const Wire__QueuePush *cmd,
	const struct stored_thing *thing, size_t i, uint32_t deliveries)
{
	struct message m = {.id = next_id(s), .deliveries = deliveries};

	if (cmd->n_stored > 0) {
		m.len = cmd->stored[i];
		m.stored = (struct stored){*thing, (uint32_t)i};
	} else {
		m.data = cmd->messages[i].data;
		m.len = cmd->messages[i].len;
	}
	append(s, q, &m);
	return m.id;
}

static enum status push(struct state *s, const Wire__QueuePush *cmd,
	const struct stored_thing *thing, uint64_t *ret_id)
{
	struct core_queue_attr attr = new_attr(cmd->uid, cmd->gid, cmd->mode);
	struct queue *q = queue_of_serial(s, cmd->queue);
	struct queue_event e = {.kind = QUEUE_PUSHED, .n = count_of(cmd)};
	struct retry delay = delay_of(s, cmd);
	const struct queue *other;
	enum status st;

	if (cmd->n_stored > 0 && (cmd->n_messages > 0 || thing->number == 0)) {
		return ST_DENIED;
	}
	if (q == NULL) {
		q = queue_find(s, cmd->name.data, cmd->name.len);
		other = q != NULL ? q : queue_of_dead(s, &cmd->name);
		if (other != NULL && cmd->queue != 0 && !is_owned_as(&other->attr, &attr)) {
			return ST_DENIED; /* the sender opened an earlier queue of that name */
		}
	}
	st = push_refusal(s, q, cmd);
	if (st == ST_FULL) {
		*ret_id = q->serial;
	} else if (st == ST_EXISTS) {
		*ret_id = label_of_key(q, key_of(cmd))->public_id;
	}
	if (st == ST_OK && cmd->restore != NULL) {
		QUEUE_SETTINGS_COPY(&attr, cmd->restore->settings);
		q = q != NULL ? q : make(s, &cmd->name, &attr);
		*ret_id = restored_jobs_add(s, q, cmd, thing);
		return ST_OK;
	}
	if (st != ST_OK || e.n == 0) {
		return st;
	}
	q = q != NULL ? q : make(s, &cmd->name, &attr);
	e.id = (s->index << QUEUE_ID_SHIFT) + s->n_pushed;
	removals_widen(s, q, e.id, e.id + e.n - 1);
	e.queue = q = delay.delay_ms != 0 ? queue_beside(s, q, CORE_QUEUE_DELAYED) : q;
	for (size_t i = 0; i < e.n; i++) {
		delay.id = queue_append_pushed(s, q, cmd, thing, i, 0);
		if (delay.delay_ms != 0) {
			retry_set(q, &delay);
		}
	}
	if (cmd->key.len > 0) {
		label_set(s, q, e.id, e.id, (struct label_texts){.key = key_of(cmd)});
	}
	*ret_id = e.id;
	queue_tell(s, &e);
	return ST_OK;
}

static enum status push_once(struct state *s, const Wire__Command *cmd, uint64_t *ret_id)
{
	const struct push_key *earlier = push_key_of(s, cmd);
	enum status st;

	if (earlier != NULL) {
		*ret_id = earlier->id;
		return earlier->content == cmd->queue_push->once->content ? ST_EXISTS : ST_BUSY;
	}
	st = push(
		s, cmd->queue_push, &(struct stored_thing){cmd->incarnation, cmd->stored}, ret_id);
	/* A restore that has found the bytes of no job may find them at its next try. */
	if ((st == ST_OK || st == ST_EXISTS) &&
		(cmd->queue_push->restore == NULL || count_of(cmd->queue_push) > 0)) {
		push_key_add(s, *ret_id);
	}
	return st;
}

static enum status count_dropped_line(struct state *s, const Wire__QueuePush *cmd)
{
	struct queue *q = queue_of_serial(s, cmd->queue);

	if (q == NULL) {
		return ST_NOT_FOUND;
	}
	queue_touch(s, q);
	q->n_dropped_lines++;
	tell_of(s, q, QUEUE_CHANGED);
	return ST_OK;
}

/* --- done with ---------------------------------------------------------------------------- */

static void free_keys(struct state *s, struct queue *q, const Wire__QueueAck *cmd)
{
	for (size_t i = 0; i < cmd->n_starting; i++) {
		struct label_texts texts = label_texts(queue_label(q, cmd->starting[i]));

		if (texts.key.len > 0) {
			texts.key.len = 0;
			message_touch(s, q, cmd->starting[i]);
			label_change(s, q, cmd->starting[i], texts);
		}
	}
}

/* `job`: what the queue may keep of it, or NULL. */
static void finish(
	struct state *s, struct queue *q, const struct message *m, const Wire__EndedJob *job)
{
	const struct queue_event e = {
		.kind = QUEUE_ACKED, .queue = q, .id = m->id, .stored = m->stored};
	const uint64_t public_id = job != NULL ? queue_public_id(q, e.id) : 0;

	if (queue_is_dead_letters(q)) {
		removals_add(s, q, e.id);
	}
	queue_touch(s, q);
	failing_note_success(&q->failing, queue_to_retry(q), s->unix_ms);
	(void)message_remove(s, q, e.id); /* cannot fail */
	if (job != NULL) {
		finished_add(s, q, job, public_id);
	}
	q->n_done++;
	queue_tell(s, &e);
}

static void take_notes(struct state *s, struct queue *q, const Wire__QueueAck *cmd)
{
	const ProtobufCBinaryData *reason = &cmd->return_reason;

	if (cmd->running_ms != 0 && s->command->limited_by == 0) {
		failing_note_run(&q->failing, cmd->running_ms, s->unix_ms);
		tell_of(s, q, QUEUE_NOTED);
	}
	if (reason->len > 0) {
		queue_touch(s, q);
		free(q->return_reason);
		q->return_reason =
			strndup((const char *)reason->data, MIN(reason->len, CORE_REASON_MAX));
		NEED_MEMORY(q->return_reason != NULL);
		q->failing.last_id = cmd->returned_job;
		tell_of(s, q, QUEUE_NOTED);
	}
}

static enum status ack(struct state *s, const Wire__QueueAck *cmd)
{
	struct queue *q = queue_of_serial(s, cmd->queue);

	if (q == NULL) {
		return ST_NOT_FOUND;
	}
	if (!leased_all_by(q, cmd->leased_by, cmd->ids, cmd->n_ids)) {
		return ST_DENIED;
	}
	for (size_t i = 0, k = 0; i < cmd->n_ids; i++) {
		const bool described = k < cmd->n_finished && cmd->finished[k]->id == cmd->ids[i];
		const Wire__EndedJob *job = described ? cmd->finished[k++] : NULL;
		struct message m;

		if (queue_message(q, cmd->ids[i], &m) &&
			(i >= cmd->n_attempts || cmd->attempts[i] > m.deliveries)) {
			finish(s, q, &m, job);
		}
	}
	delays_end(s, q, cmd);
	free_keys(s, q, cmd);
	last_run_apply(s, q, cmd);
	take_notes(s, q, cmd);
	if (cmd->expire && s->command->limited_by == 0) {
		finished_expire(s, q);
	}
	if (cmd->shed_bytes > 0 && s->command->format >= WIRE_FORMAT_SHED &&
		s->command->limited_by == 0) {
		finished_shed(s, q, cmd->shed_bytes);
	}
	if (cmd->gives_until_ms > q->gives_until_ms && s->format >= WIRE_FORMAT_RATE &&
		s->command->limited_by == 0) {
		queue_touch(s, q);
		q->gives_until_ms = cmd->gives_until_ms;
		tell_of(s, q, QUEUE_NOTED);
	}
	return ST_OK;
}

/* Move a message to the dead letters, with its count of failures. */
static void bury(struct state *s, struct queue *q, uint64_t id)
{
	struct queue *dead = queue_beside(s, q, CORE_QUEUE_DEAD);
	struct queue_event e = {.kind = QUEUE_PUSHED, .queue = dead, .n = 1};
	struct message m;
	bool there = queue_message(q, id, &m);

	ASSERT(there);
	e.id = queue_transfer(s, q, dead, &m);
	queue_touch(s, q);
	q->n_died++;
	queue_tell(s, &e);
}

bool queue_is_last_delivery(const struct queue *q, uint32_t attempt)
{
	return q->attr.max_deliveries != 0 && attempt >= q->attr.max_deliveries;
}

static bool is_dead(const struct queue *q, const Wire__QueueFail *cmd, uint32_t failures)
{
	const bool is_last = queue_is_last_delivery(q, failures);

	return (cmd->dead || (is_last && !cmd->spare)) && is_main(q) &&
	       !STATE_PLANTED(PLANT_STATE_NO_DEAD_LETTERS);
}

/* A failure without a reason removes the reason of the one before. */
static void set_reason(struct state *s, struct queue *q, const Wire__QueueFail *cmd, size_t i)
{
	const struct label *l = queue_label(q, cmd->ids[i]);
	struct label_texts texts = {
		.key = label_texts(l).key, .failed_on = label_texts(l).failed_on};

	if (i < cmd->n_reasons) {
		texts.reason = (struct core_bytes){
			cmd->reasons[i].data, MIN(cmd->reasons[i].len, CORE_REASON_MAX)};
	}
	if (texts.reason.len > 0 && s->format >= WIRE_FORMAT_RETRIES) {
		struct payer p; /* a client with limits may not have kept to its quota */
		const bool keeps =
			i == 0 && (!state_payer(s, s->command, &p) || p.rights->quota == 0 ||
					  access_used_by_worker(s, p.rights, s->command->format) <
						  p.rights->quota);

		texts.output = (struct core_bytes){
			cmd->output.data, keeps ? MIN(cmd->output.len, CORE_OUTPUT_MAX) : 0};
		texts.failed_unix_ms = s->unix_ms;
	}
	if (texts.reason.len + label_texts(l).reason.len > 0) {
		label_change(s, q, cmd->ids[i], texts);
	}
}

/* Does the reason begin with `head`, or end with `tail`? Only the reason says how a run has ended
 * in the commands of all releases. */
static bool reason_has(const Wire__QueueFail *cmd, size_t i, const char *head, const char *tail)
{
	const size_t head_len = strlen(head), tail_len = strlen(tail);
	const ProtobufCBinaryData r = i < cmd->n_reasons ? cmd->reasons[i] : wire_name(NULL, 0);

	return (r.len >= head_len && memcmp(r.data, head, head_len) == 0) ||
	       (r.len >= tail_len && memcmp(r.data + r.len - tail_len, tail, tail_len) == 0);
}

static void note_failure(struct state *s, struct queue *q, const struct queue_event *e,
	const Wire__QueueFail *cmd, size_t i)
{
	queue_touch(s, q);
	q->n_failed++;
	free(TAKE(q->return_reason));
	if (reason_has(cmd, i, CORE_REASON_LOST_TOUCH, CORE_REASON_VANISHED)) {
		failing_note_loss(&q->failing, queue_to_retry(q), e->attempt, s->unix_ms);
		return;
	}
	failing_note_failure(&q->failing, queue_to_retry(q), e->public_id, e->attempt, s->unix_ms);
	if (reason_has(cmd, i, FAILING_REASON_TIMEOUT, FAILING_REASON_OVERDUE)) {
		failing_note_timeout(&q->failing);
	}
}

static enum status fail(struct state *s, const Wire__QueueFail *cmd)
{
	struct queue *q = queue_of_serial(s, cmd->queue);

	if (q == NULL) {
		return ST_NOT_FOUND;
	}
	if (cmd->epoch != 0 && cmd->epoch != s->epoch) {
		return ST_STALE; /* a new owner may have delivered the messages again */
	}
	if (cmd->n_ids != cmd->n_attempts || cmd->n_ids > CORE_PUSH_MESSAGES_MAX || q->of != NULL ||
		!leased_all_by(q, cmd->leased_by, cmd->ids, cmd->n_ids)) {
		return ST_DENIED;
	}
	for (size_t i = 0; i < cmd->n_ids; i++) {
		const struct queue_event e = {.kind = QUEUE_FAILED,
			.queue = q,
			.id = cmd->ids[i],
			.attempt = cmd->attempts[i],
			.public_id = queue_public_id(q, cmd->ids[i]),
			.dead = is_dead(q, cmd, cmd->attempts[i])};
		const struct leased_message *leased = queue_leased(q, e.id);

		if (leased != NULL && cmd->leased_by == NULL) {
			continue;
		}
		if (cmd->put_off && s->format >= WIRE_FORMAT_PUT_OFF) {
			delay_put_off(s, q, &e, cmd->delay_ms);
			continue;
		}
		if (!message_count_failure(s, q, e.id, e.attempt)) {
			continue;
		}
		note_failure(s, q, &e, cmd, i);
		set_reason(s, q, cmd, i);
		if (cmd->avoid && cmd->machine != 0 && s->command->format >= WIRE_FORMAT_MACHINES) {
			label_add_failed_on(s, q, e.id, cmd->machine);
		} else if (cmd->avoid && s->format >= WIRE_FORMAT_FAILED_ON) {
			label_add_failed_on(s, q, e.id,
				leased != NULL ? leased->node
					       : state_session(s, s->command->session)->node);
		}
		leased_clear(s, q, e.id);
		last_run_clear(s, q, e.id);
		if (e.dead) {
			bury(s, q, e.id);
		} else {
			delay_failed(s, q, &e, cmd);
		}
		queue_tell(s, &e);
	}
	if (cmd->leased_by != NULL) { /* a salvage may have guessed wrong about a lost message */
		leased_return(s, q, cmd->ids, cmd->n_ids);
	}
	return ST_OK;
}

static enum status dispatch(struct state *s, const Wire__Command *cmd, uint64_t *ret_token)
{
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_PUSH && cmd->queue_push->line_dropped &&
		cmd->format >= WIRE_FORMAT_DROPPED_LINES) {
		return count_dropped_line(s, cmd->queue_push);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_PUSH) {
		return push_once(s, cmd, ret_token);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_ACK) {
		return ack(s, cmd->queue_ack);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_FAIL) {
		return fail(s, cmd->queue_fail);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_LEASE) {
		return leased_apply(s, cmd->queue_lease, ret_token);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_MOVE) {
		return queue_move(s, cmd->queue_move, ret_token);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_CREATE) {
		return create(s, cmd->queue_create, ret_token);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_REMOVE) {
		return remove_queue(s, cmd->queue_remove);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_QUEUE_RENAME) {
		return rename_queue(s, cmd->queue_rename);
	}
	ASSERT(cmd->op_case == WIRE__COMMAND__OP_QUEUE_SET_ATTR);
	return set_attr(s, cmd->queue_set_attr);
}

enum status queue_apply(struct state *s, const Wire__Command *cmd, uint64_t *ret_token)
{
	enum status st;

	push_keys_expire(s);
	(void)salvage_assume(s->backlog, true);
	st = dispatch(s, cmd, ret_token);
	(void)salvage_assume(s->backlog, false);
	return st;
}
