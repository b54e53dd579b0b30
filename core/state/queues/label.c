/*
 * label.c - public ids and unique keys of messages, and why and where their deliveries have failed.
 *
 * Most messages have no label: their public id is their id, and they have no key. A dead letter
 * keeps its key for a requeue, but the key is free meanwhile.
 */
#include "core/state/internal.h"

#include <endian.h>

#include "core/state/plant.h"

static struct label *find(const struct queue *q, uint64_t id)
{
	return TABLE_FIND(q->labels, id);
}

const struct label *queue_label(const struct queue *q, uint64_t id)
{
	return find(q, id);
}

uint64_t queue_public_id(const struct queue *q, uint64_t id)
{
	const struct label *l = find(q, id);

	return l != NULL ? l->public_id : id;
}

uint64_t queue_id_of(const struct queue *q, uint64_t public_id)
{
	const struct label *l =
		TABLE_FIND_BYTES(hh_public, q->labels_by_public_id, &public_id, sizeof public_id);

	return l != NULL ? l->id : public_id;
}

bool queue_message_known_as(const struct queue *q, uint64_t public_id, struct message *ret_message)
{
	const uint64_t id = queue_id_of(q, public_id);

	return queue_public_id(q, id) == public_id && queue_message(q, id, ret_message);
}

static const struct label *find_key(const struct queue *q, struct core_bytes key)
{
	return q != NULL && key.len > 0
		       ? TABLE_FIND_BYTES(hh_key, q->labels_by_key, key.data, key.len)
		       : NULL;
}

const struct label *label_of_key(const struct queue *q, struct core_bytes key)
{
	const struct label *l = find_key(q, key);

	if (l != NULL || STATE_PLANTED(PLANT_STATE_KEY_NOT_DELAYED)) {
		return l;
	}
	return find_key(q->delayed, key);
}

/* This goes by the name, since a queue that is being restored is not linked yet. */
static bool holds_key(const struct queue *q, const struct label *l)
{
	return l->key_len > 0 && (memchr(q->name, '@', q->name_len) == NULL ||
					 queue_name_is_delayed(q->name, q->name_len));
}

static uint64_t bytes_of(const struct label *l)
{
	return QUEUE_LABEL_OVERHEAD + l->key_len + l->reason_len + l->output_len + l->failed_on_len;
}

struct label_texts label_texts(const struct label *l)
{
	const uint8_t *reason, *output;

	if (l == NULL) {
		return (struct label_texts){0};
	}
	reason = l->key + l->key_len;
	output = reason + l->reason_len;
	return (struct label_texts){.key = {l->key, l->key_len},
		.reason = {reason, l->reason_len},
		.output = {output, l->output_len},
		.failed_unix_ms = l->failed_unix_ms,
		.failed_on = {output + l->output_len, l->failed_on_len}};
}

bool label_has_failed_on(const struct label *l, uint64_t node)
{
	const struct core_bytes all = label_texts(l).failed_on;
	const uint64_t one = htole64(node);

	for (size_t at = 0; at < all.len; at += sizeof one) {
		if (memcmp((const uint8_t *)all.data + at, &one, sizeof one) == 0) {
			return true;
		}
	}
	return false;
}

static uint8_t *put(uint8_t *to, struct core_bytes text)
{
	return text.len > 0 ? mempcpy(to, text.data, text.len) : to;
}

void label_add_failed_on(struct state *s, struct queue *q, uint64_t id, uint64_t node)
{
	const struct label *l = find(q, id);
	const uint64_t one = htole64(node);
	struct label_texts texts = label_texts(l);
	uint8_t all[FAILED_ON_BYTES_MAX + sizeof one];
	const size_t len = texts.failed_on.len + sizeof one;
	const size_t kept = MIN(len, FAILED_ON_BYTES_MAX);

	if (label_has_failed_on(l, node)) {
		return;
	}
	memcpy(put(all, texts.failed_on), &one, sizeof one);
	texts.failed_on = (struct core_bytes){all + len - kept, kept};
	label_change(s, q, id, texts);
}

static struct label *label_new(uint64_t id, uint64_t public_id, struct label_texts t)
{
	struct label *l =
		xcalloc(1, sizeof *l + t.key.len + t.reason.len + t.output.len + t.failed_on.len);

	ASSERT(t.key.len <= CORE_KEY_MAX && t.reason.len <= CORE_REASON_MAX);
	l->id = id;
	l->public_id = public_id;
	l->key_len = (uint8_t)t.key.len;
	l->reason_len = (uint16_t)t.reason.len;
	l->output_len = (uint16_t)t.output.len;
	l->failed_on_len = (uint8_t)t.failed_on.len;
	l->failed_unix_ms = t.failed_unix_ms;
	(void)put(put(put(put(l->key, t.key), t.reason), t.output), t.failed_on);
	return l;
}

static void add(struct state *s, struct queue *q, struct label *l)
{
	HASH_ADD(hh, q->labels, id, sizeof l->id, l);
	HASH_ADD(hh_public, q->labels_by_public_id, public_id, sizeof l->public_id, l);
	if (holds_key(q, l)) {
		HASH_ADD_KEYPTR(hh_key, q->labels_by_key, l->key, l->key_len, l);
		q->n_keys++;
	}
	q->n_with_reason += l->reason_len > 0;
	q->label_bytes += bytes_of(l);
	queue_charge(s, q, (int64_t)bytes_of(l));
}

void label_set(
	struct state *s, struct queue *q, uint64_t id, uint64_t public_id, struct label_texts texts)
{
	add(s, q, label_new(id, public_id, texts));
}

void label_change(struct state *s, struct queue *q, uint64_t id, struct label_texts texts)
{
	const uint64_t public_id = queue_public_id(q, id);
	const bool needed =
		public_id != id || texts.key.len + texts.reason.len + texts.failed_on.len > 0;
	struct label *l = needed ? label_new(id, public_id, texts) : NULL;

	label_clear(s, q, id);
	if (l != NULL) {
		add(s, q, l);
	}
}

void label_clear(struct state *s, struct queue *q, uint64_t id)
{
	struct label *l = find(q, id);

	if (l == NULL) {
		return;
	}
	HASH_DELETE(hh, q->labels, l);
	HASH_DELETE(hh_public, q->labels_by_public_id, l);
	if (l->hh_key.tbl != NULL) {
		HASH_DELETE(hh_key, q->labels_by_key, l);
		q->n_keys--;
	}
	q->n_with_reason -= l->reason_len > 0;
	q->label_bytes -= bytes_of(l);
	queue_charge(s, q, -(int64_t)bytes_of(l));
	free(l);
}

void labels_fini(struct queue *q)
{
	HASH_CLEAR(hh_key, q->labels_by_key);
	HASH_CLEAR(hh_public, q->labels_by_public_id);
	TABLE_FREE(q->labels);
}
