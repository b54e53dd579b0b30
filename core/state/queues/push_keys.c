/*
 * push_keys.c - remembers and forgets the keys of pushes: see push_keys.h.
 */
#include "core/state/internal.h"

#include "core/state/queues/push_keys.h"

#define KEY_WORDS 6u      /* as in SnapPushKeys */
#define RECORD_KEYS 1024u /* arbitrary */

/* A client mount with limits may claim any key and account, so both go by its token. */
static struct push_hash hash_of(const Wire__Command *cmd)
{
	const Wire__PushKey *w = cmd->queue_push->once;

	return (struct push_hash){w->low, w->high ^ cmd->limited_by};
}

static uint64_t account_of(const Wire__Command *cmd)
{
	return cmd->limited_by != 0 ? cmd->limited_by : cmd->queue_push->once->account;
}

const struct push_key *push_key_of(const struct state *s, const Wire__Command *cmd)
{
	struct push_hash hash;

	if (cmd->op_case != WIRE__COMMAND__OP_QUEUE_PUSH || cmd->queue_push->once == NULL ||
		cmd->format < WIRE_FORMAT_PUSH_KEYS) {
		return NULL;
	}
	hash = hash_of(cmd);
	return TABLE_FIND(s->push_keys, hash);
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

void push_key_add(struct state *s, uint64_t id)
{
	const Wire__Command *cmd = s->command;

	if (cmd->queue_push->once == NULL || cmd->format < WIRE_FORMAT_PUSH_KEYS) {
		return;
	}
	if (s->push_accounts != NULL && HASH_COUNT(s->push_keys) >= s->limits.push_keys_max) {
		forget(s, largest(s)->keys);
	}
	insert(s, account_of(cmd),
		&(struct push_key){.hash = hash_of(cmd),
			.content = cmd->queue_push->once->content,
			.id = id,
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
	Wire__SnapPushKeys w = WIRE__SNAP_PUSH_KEYS__INIT;

	w.words = words;
	for (const struct push_key *k = snap->state->push_keys; k != NULL; k = k->hh.next) {
		const uint64_t of_key[KEY_WORDS] = {
			k->of->account, k->hash.low, k->hash.high, k->content, k->id, k->steady_ms};

		memcpy(words + w.n_words, of_key, sizeof of_key);
		w.n_words += KEY_WORDS;
		if (w.n_words == ARRAY_SIZE(words) || k->hh.next == NULL) {
			snapshot_put(snap, SNAP_RECORD(PUSH_KEYS, push_keys, &w), &snap->forced);
			w.n_words = 0;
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
		const struct push_key k = {
			.hash = {at[1], at[2]}, .content = at[3], .id = at[4], .steady_ms = at[5]};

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
