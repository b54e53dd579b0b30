/*
 * push_keys.c - remembers and forgets the keys of pushes: see push_keys.h.
 */
#include "core/state/internal.h"

#include "core/state/queues/push_keys.h"

#define KEY_WORDS 6u      /* as in SnapPushKeys */
#define RECORD_KEYS 1024u /* arbitrary */

/* A client mount with limits may claim any key and account, so both go by its scope. */
static struct push_hash hash_of(const struct state *s, const Wire__Command *cmd)
{
	const Wire__PushKey *w = cmd->queue_push->once;

	return (struct push_hash){w->low, w->high ^ state_scope(s, cmd->limited_by)};
}

static uint64_t account_of(const struct state *s, const Wire__Command *cmd)
{
	return cmd->limited_by != 0 ? state_scope(s, cmd->limited_by)
				    : cmd->queue_push->once->account;
}

const struct push_key *push_key_of(const struct state *s, const Wire__Command *cmd)
{
	const struct push_key *k;
	struct push_hash hash;

	if (cmd->op_case != WIRE__COMMAND__OP_QUEUE_PUSH || cmd->queue_push->once == NULL ||
		cmd->format < WIRE_FORMAT_PUSH_KEYS) {
		return NULL;
	}
	hash = hash_of(s, cmd);
	k = TABLE_FIND(s->push_keys, hash);
	return k != NULL && (k->queue == 0 || state_queue_of_serial(s, k->queue) != NULL) ? k
											  : NULL;
}

static void insert(struct state *s, uint64_t account, const struct push_key *from)
{
	struct push_key *k = xmemdup(from, sizeof *from);

	k->of = TABLE_GET(s->push_accounts, account, account);
	k->of->n++;
	DL_APPEND(k->of->keys, k);
	HASH_ADD(hh, s->push_keys, hash, sizeof k->hash, k);
}

static void forget(struct state *s, struct push_key *k)
{
	struct push_account *of = k->of;

	DL_DELETE(of->keys, k);
	TABLE_DROP(s->push_keys, k);
	if (--of->n == 0) {
		TABLE_DROP(s->push_accounts, of);
	}
}

/* Ties go by the number: a snapshot does not keep the order of the accounts. */
static struct push_account *largest(const struct state *s)
{
	struct push_account *most = s->push_accounts;

	for (struct push_account *a = most; a != NULL; a = a->hh.next) {
		if (a->n > most->n || (a->n == most->n && a->account < most->account)) {
			most = a;
		}
	}
	return most;
}

static uint64_t queue_of(const struct state *s, const Wire__Command *cmd)
{
	const Wire__QueuePush *push = cmd->queue_push;
	const struct queue *q = state_queue_of_serial(s, push->queue);

	q = q != NULL ? q : state_queue(s, push->name.data, push->name.len);
	return q != NULL && cmd->format >= WIRE_FORMAT_KEYS_OF_QUEUES ? q->serial : 0;
}

static void forget_void(struct state *s, struct push_hash hash)
{
	struct push_key *k = TABLE_FIND(s->push_keys, hash);

	if (k != NULL) {
		forget(s, k);
	}
}

void push_key_add(struct state *s, uint64_t id)
{
	const Wire__Command *cmd = s->command;

	if (cmd->queue_push->once == NULL || cmd->format < WIRE_FORMAT_PUSH_KEYS) {
		return;
	}
	forget_void(s, hash_of(s, cmd));
	if (s->push_accounts != NULL && HASH_COUNT(s->push_keys) >= s->limits.push_keys_max) {
		forget(s, largest(s)->keys);
	}
	insert(s, account_of(s, cmd),
		&(struct push_key){.hash = hash_of(s, cmd),
			.content = cmd->queue_push->once->content,
			.id = id,
			.queue = queue_of(s, cmd),
			.steady_ms = steady_ms(s)});
}

void push_keys_expire(struct state *s)
{
	while (s->push_keys != NULL && s->push_keys->steady_ms + PUSH_KEY_MS < steady_ms(s)) {
		forget(s, s->push_keys);
	}
}

void push_keys_put(struct state_snapshot *snap)
{
	uint64_t words[RECORD_KEYS * KEY_WORDS];
	uint64_t queues[RECORD_KEYS];
	Wire__SnapPushKeys w = WIRE__SNAP_PUSH_KEYS__INIT;

	w.words = words;
	w.queues = queues;
	for (const struct push_key *k = snap->state->push_keys; k != NULL; k = k->hh.next) {
		const uint64_t of_key[KEY_WORDS] = {
			k->of->account, k->hash.low, k->hash.high, k->content, k->id, k->steady_ms};

		memcpy(words + w.n_words, of_key, sizeof of_key);
		w.n_words += KEY_WORDS;
		if (snap->state->format >= WIRE_FORMAT_KEYS_OF_QUEUES) {
			queues[w.n_queues++] = k->queue;
		}
		if (w.n_words == ARRAY_SIZE(words) || k->hh.next == NULL) {
			snapshot_put(snap, SNAP_RECORD(PUSH_KEYS, push_keys, &w), &snap->forced);
			w.n_words = w.n_queues = 0;
		}
	}
}

bool push_keys_restore(struct state *s, const Wire__SnapPushKeys *w)
{
	if (s->thin || w->n_words % KEY_WORDS != 0) {
		return false;
	}
	for (size_t i = 0; i < w->n_words; i += KEY_WORDS) {
		const uint64_t *at = w->words + i;
		const struct push_key k = {.hash = {at[1], at[2]},
			.content = at[3],
			.id = at[4],
			.steady_ms = at[5],
			.queue = i / KEY_WORDS < w->n_queues ? w->queues[i / KEY_WORDS] : 0};

		if (TABLE_FIND(s->push_keys, k.hash) != NULL) {
			return false;
		}
		insert(s, at[0], &k);
	}
	return true;
}

void push_keys_fini(struct state *s)
{
	TABLE_FREE(s->push_keys);
	TABLE_FREE(s->push_accounts);
}
