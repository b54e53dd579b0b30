/*
 * wire.c - frames between nodes, from and to bytes.
 *
 * Encoding: raft's messages are the hot path, so their fields are written
 * straight from struct raft_msg. What comes out is, byte for byte, what
 * protobuf-c would write (the unit test compares); every field number here is one
 * of wire.proto.
 *
 * Decoding: protobuf-c allocates each message and each field by itself. Here it
 * takes them from an arena that belongs to the frame, so a frame costs one or
 * few mallocs and is freed at once; and a frame of some bytes cannot ask for
 * any amount of memory.
 */
#include "core/wire.h"

#include <errno.h>
#include <stdalign.h>

#include "include/coordfs/receipt.h"
#include "include/coordfs/cache.h"
#include "include/coordfs/rights.h"
#include "include/coordfs/check.h"
#include "include/coordfs/oneof.h"
#include "include/coordfs/history/history.h"
#include "include/coordfs/queue.h"
#include "include/coordfs/util.h"

/* --- protobuf's wire format ---------------------------------------------------------- */

enum wire_type {
	VARINT = 0,
	BYTES = 2, /* length, then that many bytes: also for messages */
};

/* Numbers up to 15 make a tag of one byte, others of two. */
enum frame_field {
	FRAME_RAFT = 1
};
enum raft_field {
	RAFT_F_KIND = 1,
	RAFT_F_TERM,
	RAFT_F_INDEX,
	RAFT_F_LOG_TERM,
	RAFT_F_COMMIT,
	RAFT_F_ROUND,
	RAFT_F_OK,
	RAFT_F_TRANSFER,
	RAFT_F_ENTRIES,
	RAFT_F_OFFSET,
	RAFT_F_DONE,
	RAFT_F_DATA,
	RAFT_F_CONFIG,
	RAFT_F_ACKED,
	RAFT_F_VOTED,
	RAFT_F_READONLY,
};
enum entry_field {
	ENTRY_F_INDEX = 1,
	ENTRY_F_TERM,
	ENTRY_F_KIND,
	ENTRY_F_DATA
};

static size_t varint_size(uint64_t v)
{
	/* 7 bits a byte, at least one byte. */
	return ((size_t)(64 - __builtin_clzll(v | 1)) + 6) / 7;
}

static uint8_t *put_tag(uint8_t *p, unsigned field, enum wire_type type)
{
	return put_varint(p, field << 3 | type);
}

/* proto3: a zero is not sent. */
static size_t number_size(uint64_t v)
{
	return v == 0 ? 0 : 1 + varint_size(v);
}

static uint8_t *put_number(uint8_t *p, unsigned field, uint64_t v)
{
	return v == 0 ? p : put_varint(put_tag(p, field, VARINT), v);
}

/* Of a message or of bytes that are there. */
static size_t bytes_size(size_t len)
{
	return 1 + varint_size(len) + len;
}

static uint8_t *put_length(uint8_t *p, unsigned field, size_t len)
{
	return put_varint(put_tag(p, field, BYTES), len);
}

static uint8_t *put_bytes(uint8_t *p, unsigned field, const void *data, size_t len)
{
	p = put_length(p, field, len);
	memcpy(p, data, len);
	return p + len;
}

/* --- frames out ---------------------------------------------------------------------- */

/* Writes the header and returns where the body goes. */
static uint8_t *frame_begin(struct wire_buf *out, size_t body_len)
{
	uint8_t *p;

	ASSERT(body_len <= WIRE_FRAME_BYTES_MAX - WIRE_FRAME_HEADER_BYTES);
	p = wire_buf_reserve(out, WIRE_FRAME_HEADER_BYTES + body_len);
	for (unsigned i = 0; i < WIRE_FRAME_HEADER_BYTES; i++) {
		*p++ = (uint8_t)(body_len >> (8 * i));
	}
	return p;
}

static void frame_end(struct wire_buf *out, size_t body_len, const uint8_t *end)
{
	out->len += WIRE_FRAME_HEADER_BYTES + body_len;
	ASSERT(end == out->data + out->len);
}

void wire_encode_frame(const Wire__Frame *frame, struct wire_buf *out)
{
	/* All members of the union are pointers to messages. */
	const ProtobufCMessage *body = (const ProtobufCMessage *)frame->raft;
	size_t body_len = protobuf_c_message_get_packed_size(body);
	size_t len = varint_size(frame->body_case << 3) + varint_size(body_len) + body_len;

	frame_end(out, len, oneof_pack(frame_begin(out, len), frame->body_case, body, body_len));
}

static size_t entry_size(const struct raft_entry *e)
{
	return number_size(e->index) + number_size(e->term) + number_size(e->kind) +
	       (e->len > 0 ? bytes_size(e->len) : 0);
}

static uint8_t *put_entry(uint8_t *p, const struct raft_entry *e)
{
	p = put_length(p, RAFT_F_ENTRIES, entry_size(e));
	p = put_number(p, ENTRY_F_INDEX, e->index);
	p = put_number(p, ENTRY_F_TERM, e->term);
	p = put_number(p, ENTRY_F_KIND, e->kind);
	return e->len > 0 ? put_bytes(p, ENTRY_F_DATA, e->data, e->len) : p;
}

/* The packed configuration; `data` NULL if the message has none. */
struct packed_config {
	uint8_t *data;
	size_t len;
};

static size_t raft_size(const struct raft_msg *m, const struct packed_config *config)
{
	size_t n = number_size(m->kind) + number_size(m->term) + number_size(m->index) +
		   number_size(m->log_term) + number_size(m->commit) + number_size(m->round) +
		   number_size(m->ok) + number_size(m->transfer) + number_size(m->offset) +
		   number_size(m->done) + number_size(m->acked) + number_size(m->voted) +
		   (m->readonly ? 1 + number_size(m->readonly) : 0);

	for (size_t i = 0; i < m->n_entries; i++) {
		n += bytes_size(entry_size(m->entries[i]));
	}
	if (m->data_len > 0) {
		n += bytes_size(m->data_len);
	}
	if (config->data != NULL) {
		n += bytes_size(config->len);
	}
	return n;
}

static uint8_t *put_raft(uint8_t *p, const struct raft_msg *m, const struct packed_config *config)
{
	p = put_number(p, RAFT_F_KIND, m->kind);
	p = put_number(p, RAFT_F_TERM, m->term);
	p = put_number(p, RAFT_F_INDEX, m->index);
	p = put_number(p, RAFT_F_LOG_TERM, m->log_term);
	p = put_number(p, RAFT_F_COMMIT, m->commit);
	p = put_number(p, RAFT_F_ROUND, m->round);
	p = put_number(p, RAFT_F_OK, m->ok);
	p = put_number(p, RAFT_F_TRANSFER, m->transfer);
	for (size_t i = 0; i < m->n_entries; i++) {
		p = put_entry(p, m->entries[i]);
	}
	p = put_number(p, RAFT_F_OFFSET, m->offset);
	p = put_number(p, RAFT_F_DONE, m->done);
	if (m->data_len > 0) {
		p = put_bytes(p, RAFT_F_DATA, m->data, m->data_len);
	}
	if (config->data != NULL) {
		p = put_bytes(p, RAFT_F_CONFIG, config->data, config->len);
	}
	p = put_number(p, RAFT_F_ACKED, m->acked);
	p = put_number(p, RAFT_F_VOTED, m->voted);
	return put_number(p, RAFT_F_READONLY, m->readonly);
}

void wire_encode_raft(const struct raft_msg *msg, struct wire_buf *out)
{
	struct packed_config config = {0};
	size_t raft_len;
	size_t len;
	uint8_t *p;

	if (msg->config != NULL) {
		raft_config_encode(msg->config, &config.data, &config.len);
	}
	raft_len = raft_size(msg, &config);
	len = bytes_size(raft_len);
	p = frame_begin(out, len);
	p = put_length(p, FRAME_RAFT, raft_len);
	p = put_raft(p, msg, &config);
	frame_end(out, len, p);
	free(config.data);
}

/* --- frames of clients -------------------------------------------------------------- */

#define ROUTED_OVERHEAD 128u         /* more than all fields of a Routed but `frame` take */
#define HEALTH_BYTES_MAX (64u << 10) /* arbitrary: several times what all problems take */

void wire_wrap(const Wire__Frame *frame, uint64_t applied, Wire__Routed *w)
{
	w->index = applied;
	if (frame->body_case == WIRE__FRAME__BODY_CACHE_GRANT) {
		w->index = MAX(applied, frame->cache_grant->index);
	} else if (frame->body_case == WIRE__FRAME__BODY_CACHE_LOAN) {
		w->index = MAX(applied, frame->cache_loan->grant->index);
	}
	w->frame.data = xmalloc(wire__frame__get_packed_size(frame));
	w->frame.len = wire__frame__pack(frame, w->frame.data);
}

bool wire_is_of_view(const Wire__Frame *f)
{
	return f->body_case >= WIRE__FRAME__BODY_QUEUE_WANT &&
	       f->body_case <= WIRE__FRAME__BODY_CACHE_STALL;
}

bool wire_is_for_clients(const Wire__Frame *f)
{
	switch ((int)f->body_case) {
	case WIRE__FRAME__BODY_REFUSED:
	case WIRE__FRAME__BODY_KEEP_ALIVE_ACK:
	case WIRE__FRAME__BODY_LEASES_RENEWED:
	case WIRE__FRAME__BODY_LOCK_HANDOFF:
	case WIRE__FRAME__BODY_LOCK_REVOKE:
	case WIRE__FRAME__BODY_QUEUE_GIVE:
	case WIRE__FRAME__BODY_QUEUE_ASK:
	case WIRE__FRAME__BODY_QUEUE_COUNTS:
	case WIRE__FRAME__BODY_CACHE_GRANT:
	case WIRE__FRAME__BODY_CACHE_RECALL:
	case WIRE__FRAME__BODY_CACHE_ASK:
	case WIRE__FRAME__BODY_CACHE_LOAN:
	case WIRE__FRAME__BODY_CACHE_STALL:
		return true;
	default:
		return false;
	}
}

/* --- the memory of a decoded frame --------------------------------------------------- */

/*
 * What one frame may take. Commands of 30 bytes, the smallest that make sense,
 * take about four times their bytes in protobuf-c's structs and its scan of the fields; a
 * frame that takes more than eight times the largest frame is made to hurt.
 */
#define ARENA_BYTES_MAX (8 * (size_t)WIRE_FRAME_BYTES_MAX)

struct arena_block {
	struct arena_block *next; /* owned */
	size_t cap;
	size_t used;
	alignas(max_align_t) uint8_t bytes[];
};

struct wire_frame {
	ProtobufCAllocator allocator; /* takes from `blocks`; returns nothing */
	struct arena_block *blocks;   /* owned, newest first; the last one holds this struct */
	size_t arena_bytes;
	bool no_memory; /* malloc failed */
	Wire__Frame *body;
	struct raft_msg raft; /* owns a reference to each entry */
	struct raft_config config;
};

static struct arena_block *block_new(size_t bytes)
{
	struct arena_block *b = malloc(sizeof *b + bytes);

	if (b != NULL) {
		*b = (struct arena_block){.cap = bytes};
	}
	return b;
}

/* 0 on overflow. */
static size_t align_up(size_t bytes)
{
	return (bytes + alignof(max_align_t) - 1) & ~(alignof(max_align_t) - 1);
}

/* NULL: does not fit. */
static void *block_take(struct arena_block *b, size_t bytes)
{
	void *p = b->bytes + b->used;

	if (b->cap - b->used < bytes) {
		return NULL;
	}
	b->used += bytes;
	return p;
}

static void *arena_alloc(void *ctx, size_t bytes)
{
	struct wire_frame *f = ctx;
	size_t take = align_up(bytes);
	struct arena_block *b;
	void *p;

	if (take < bytes || take > ARENA_BYTES_MAX - f->arena_bytes) {
		return NULL;
	}
	p = block_take(f->blocks, take);
	if (p == NULL) {
		b = block_new(MAX(2 * f->blocks->cap, take));
		if (b == NULL) {
			f->no_memory = true;
			return NULL;
		}
		b->next = f->blocks;
		f->blocks = b;
		p = block_take(b, take);
	}
	f->arena_bytes += take;
	return p;
}

/* All of it goes in wire_frame_free(). */
static void arena_free(void *ctx, void *p)
{
}

static struct wire_frame *frame_new(size_t body_len)
{
	/* Twice the bytes is enough for most frames; 1 KiB for what each has. */
	struct arena_block *b = block_new(sizeof(struct wire_frame) + 2 * body_len + 1024);
	struct wire_frame *f;

	if (b == NULL) {
		return NULL;
	}
	f = block_take(b, align_up(sizeof *f));
	*f = (struct wire_frame){
		.allocator = {.alloc = arena_alloc, .free = arena_free, .allocator_data = f},
		.blocks = b,
	};
	return f;
}

void wire_frame_free(struct wire_frame *f)
{
	struct arena_block *b;

	if (f == NULL) {
		return;
	}
	for (size_t i = 0; i < f->raft.n_entries; i++) {
		raft_entry_unref(f->raft.entries[i]);
	}
	raft_config_fini(&f->config);
	b = f->blocks;
	while (b != NULL) { /* the last one holds *f */
		struct arena_block *next = b->next;

		free(b);
		b = next;
	}
}

/* --- frames in: every length, id and kind is checked --------------------------------- */

static int decode_entry(const Wire__Entry *w, struct raft_entry **ret_entry)
{
	if (w->index == 0 || w->term == 0 || w->kind > RAFT_CONFIG ||
		w->data.len > RAFT_ENTRY_BYTES_MAX) {
		return -EBADMSG;
	}
	*ret_entry = raft_entry_new(
		w->index, w->term, (enum raft_entry_kind)w->kind, w->data.data, w->data.len);
	return 0;
}

static int decode_entries(struct wire_frame *f, const Wire__Raft *w)
{
	int rc;

	f->raft.entries = arena_alloc(f, w->n_entries * sizeof(struct raft_entry *));
	if (f->raft.entries == NULL) {
		return -EBADMSG;
	}
	for (size_t i = 0; i < w->n_entries; i++) {
		rc = decode_entry(w->entries[i], &f->raft.entries[i]);
		if (rc < 0) {
			return rc;
		}
		f->raft.n_entries++;
	}
	return 0;
}

/* Packed once more for raft_config_decode(), which knows what a configuration must be. */
static int decode_config(struct wire_frame *f, const Wire__RaftConfig *w)
{
	uint8_t *packed = arena_alloc(f, wire__raft_config__get_packed_size(w));
	int rc;

	if (packed == NULL) {
		return -EBADMSG;
	}
	rc = raft_config_decode(packed, wire__raft_config__pack(w, packed), &f->config);
	if (rc < 0) {
		return rc;
	}
	f->raft.config = &f->config;
	return 0;
}

/* Only these carry more than numbers. */
static bool raft_payload_fits(const Wire__Raft *w)
{
	if (w->n_entries > 0 && w->kind != RAFT_APPEND_REQ) {
		return false;
	}
	return (w->data.len == 0 && w->config == NULL) || w->kind == RAFT_SNAPSHOT_REQ;
}

static int decode_raft(struct wire_frame *f, const Wire__Raft *w)
{
	int rc = 0;

	f->raft = (struct raft_msg){
		.kind = (enum raft_msg_kind)w->kind,
		.term = w->term,
		.index = w->index,
		.log_term = w->log_term,
		.commit = w->commit,
		.round = w->round,
		.ok = w->ok,
		.transfer = w->transfer,
		.offset = w->offset,
		.done = w->done,
		.acked = w->acked,
		.voted = w->voted,
		.readonly = w->readonly,
		.data = w->data.data,
		.data_len = w->data.len,
	};
	if (w->n_entries > 0) {
		rc = decode_entries(f, w);
	}
	if (rc == 0 && w->config != NULL) {
		rc = decode_config(f, w->config);
	}
	return rc;
}

static bool propose_valid(const Wire__Propose *w)
{
	/* The last sequence number must be one, too. */
	if (w->n_commands == 0 || w->first_seq > UINT64_MAX - (w->n_commands - 1)) {
		return false;
	}
	if (w->session != 0 && w->first_seq == 0) {
		return false;
	}
	for (size_t i = 0; i < w->n_commands; i++) {
		if (w->commands[i].len == 0 || w->commands[i].len > RAFT_ENTRY_BYTES_MAX) {
			return false;
		}
	}
	return true;
}

static bool address_valid(const char *addr)
{
	return addr[0] != '\0' && strlen(addr) < RAFT_ADDR_MAX;
}

static bool contact_valid(const Wire__Contact *w)
{
	for (size_t i = 0; i < w->n_moves; i++) {
		const Wire__RaftServer *s = w->moves[i];

		if (s->id == 0 || s->move == 0 || s->arrived > s->move || !address_valid(s->addr)) {
			return false;
		}
	}
	return address_valid(w->addr) && w->n_voters <= RAFT_VOTERS_MAX &&
	       w->n_moves <= RAFT_SERVERS_MAX;
}

static bool member_change_valid(const Wire__MemberChange *w)
{
	size_t addr_len = strlen(w->addr);

	switch (w->op) {
	case WIRE__MEMBER_CHANGE__OP__ADD_LEARNER:
		return addr_len > 0 && addr_len < RAFT_ADDR_MAX;
	case WIRE__MEMBER_CHANGE__OP__PROMOTE:
	case WIRE__MEMBER_CHANGE__OP__REMOVE:
	case WIRE__MEMBER_CHANGE__OP__DEMOTE:
		return w->id != 0 && addr_len < RAFT_ADDR_MAX;
	case _WIRE__MEMBER_CHANGE__OP_IS_INT_SIZE:
		break;
	}
	return false;
}

static bool stored_valid(const Wire__StoredBytes *w)
{
	return w == NULL || (w->number != 0 && w->len <= RAFT_ENTRY_BYTES_MAX);
}

static bool history_answer_valid(const Wire__HistoryAnswer *w)
{
	bool valid = w->status < ST_MAX_ && w->status != ST_WAITING && w->miss < HISTORY_MISSES_;

	for (size_t i = 0; i < w->n_items; i++) {
		valid = valid && w->items[i]->change < HISTORY_CHANGES_;
	}
	return valid;
}

static bool looked_valid(const Wire__Looked *w)
{
	for (size_t i = 0; i < w->n_messages; i++) {
		if (!stored_valid(w->messages[i]->stored) ||
			w->messages[i]->reason.len > CORE_REASON_MAX) {
			return false;
		}
	}
	for (size_t i = 0; i < w->n_ended; i++) {
		if (w->ended[i]->fate > CORE_FATE_UNKNOWN ||
			w->ended[i]->result > CORE_RESULT_NOT_KEPT) {
			return false;
		}
	}
	return true;
}

static bool queue_held_valid(const Wire__QueueHeld *w)
{
	if (w->epoch == 0 || w->serial == 0) {
		return false;
	}
	for (size_t i = 0; i < w->n_pops; i++) {
		const Wire__QueueHeldPop *p = w->pops[i];

		if (p->queue == 0 || p->pop == 0 || p->pop > w->last_pop ||
			(p->id != 0) != (p->attempt != 0)) {
			return false;
		}
	}
	return true;
}

/* The numbers from `first` to `first` + `more`. */
static bool run_valid(uint64_t first, uint32_t more)
{
	return first != 0 && more <= WIRE_RUN_MAX && first <= UINT64_MAX - more;
}

static bool cache_value_valid(const Wire__CacheValue *w)
{
	return w == NULL || (w->file != 0 && w->revision != 0 && w->attr != NULL &&
				    w->data.len <= CORE_DATA_PIECE);
}

static bool cache_grant_valid(const Wire__CacheGrant *w)
{
	return w != NULL && w->epoch != 0 && w->number != 0 && cache_value_valid(w->value);
}

/* proto3 keeps what it does not know: then the body may be of a later release. */
static bool frame_unknown(const Wire__Frame *w)
{
	return w->base.n_unknown_fields > 0;
}

/* Some 35,000 years. Sums of a few such times do not overflow. */
#define TIME_MAX_MS (INT64_C(1) << 50)

static bool span_valid(int64_t ms)
{
	return ms > -TIME_MAX_MS && ms < TIME_MAX_MS;
}

static bool time_valid(const Wire__ClusterTime *w)
{
	return w == NULL ||
	       (w->unix_ms < TIME_MAX_MS && w->error_ms < TIME_MAX_MS && span_valid(w->stepped_ms));
}

static bool keep_alive_ack_valid(const Wire__KeepAliveAck *w)
{
	for (size_t i = 0; i < w->n_wrong_clocks; i++) {
		if (!span_valid(w->wrong_clocks[i]->ahead_ms)) {
			return false;
		}
	}
	return w->session != 0 && time_valid(w->time) && w->n_wrong_clocks <= WIRE_WRONG_CLOCKS_MAX;
}

static bool client_links_valid(const Wire__ClientLinks *w)
{
	return w->n_clients == w->n_stamps && w->n_tokens == w->n_limited &&
	       (w->n_tokens == 0 || w->n_tokens == w->n_clients);
}

/* The size has a limit because servers forward the frame with another sender. */
static bool health_valid(const Wire__Health *w)
{
	return w->node != 0 && w->n_behind <= RAFT_SERVERS_MAX &&
	       w->n_unproved <= RAFT_VOTERS_MAX &&
	       wire__health__get_packed_size(w) <= HEALTH_BYTES_MAX;
}

static bool body_valid(const Wire__Frame *w)
{
	switch (w->body_case) {
	case WIRE__FRAME__BODY__NOT_SET:
		return frame_unknown(w);
	case WIRE__FRAME__BODY_RAFT:
		return w->raft->kind >= RAFT_PREVOTE_REQ && w->raft->kind <= RAFT_TIMEOUT_NOW &&
		       raft_payload_fits(w->raft);
	case WIRE__FRAME__BODY_PROPOSE:
		return propose_valid(w->propose);
	case WIRE__FRAME__BODY_REFUSED:
		return true; /* any of its numbers may be 0: unknown */
	case WIRE__FRAME__BODY_KEEP_ALIVE:
		return w->keep_alive->session != 0 && span_valid(w->keep_alive->clock_ahead_ms);
	case WIRE__FRAME__BODY_KEEP_ALIVE_ACK:
		return keep_alive_ack_valid(w->keep_alive_ack);
	case WIRE__FRAME__BODY_LEASES_RENEW:
		return w->leases_renew->n_serials <= WIRE_LEASES_MAX;
	case WIRE__FRAME__BODY_LEASES_RENEWED:
		return w->leases_renewed->clock_ms < TIME_MAX_MS;
	case WIRE__FRAME__BODY_CLOCK_PROBE:
		return w->clock_probe->term != 0;
	case WIRE__FRAME__BODY_CLOCK_ANSWER:
		return w->clock_answer->term != 0 && w->clock_answer->wall_ms < TIME_MAX_MS &&
		       time_valid(w->clock_answer->time);
	case WIRE__FRAME__BODY_MEMBER_CHANGE:
		return member_change_valid(w->member_change);
	case WIRE__FRAME__BODY_MEMBER_CHANGED:
		return w->member_changed->error >= 0;
	case WIRE__FRAME__BODY_CONTACT:
		return contact_valid(w->contact);
	case WIRE__FRAME__BODY_HEALTH:
		return health_valid(w->health);
	case WIRE__FRAME__BODY_LOCK_REVOKE:
		return w->lock_revoke->owner != 0 && w->lock_revoke->token != 0;
	case WIRE__FRAME__BODY_LOCK_HANDOFF:
		return w->lock_handoff->owner != 0 && w->lock_handoff->next != NULL &&
		       w->lock_handoff->next->token != 0;
	case WIRE__FRAME__BODY_QUEUE_WANT:
		return w->queue_want->epoch != 0 && w->queue_want->queue != 0 &&
		       run_valid(w->queue_want->pop, w->queue_want->more);
	case WIRE__FRAME__BODY_QUEUE_GIVE:
		return w->queue_give->epoch != 0 && w->queue_give->queue != 0 &&
		       run_valid(w->queue_give->pop, w->queue_give->more) &&
		       (w->queue_give->more == 0 ||
			       run_valid(w->queue_give->id, w->queue_give->more)) &&
		       stored_valid(w->queue_give->stored) &&
		       (w->queue_give->id != 0) == (w->queue_give->attempt != 0);
	case WIRE__FRAME__BODY_QUEUE_RETURN:
		return w->queue_return->epoch != 0 && w->queue_return->queue != 0 &&
		       w->queue_return->pop != 0;
	case WIRE__FRAME__BODY_QUEUE_ASK:
		return w->queue_ask->epoch != 0;
	case WIRE__FRAME__BODY_QUEUE_HELD:
		return queue_held_valid(w->queue_held);
	case WIRE__FRAME__BODY_QUEUE_COUNTS:
		return w->queue_counts->queue != 0 && w->queue_counts->number != 0;
	case WIRE__FRAME__BODY_QUEUE_RECEIPT:
		return w->queue_receipt->verb <= CORE_RECEIPT_LOCATE &&
		       w->queue_receipt->result <= CORE_RESULT_CUT &&
		       w->queue_receipt->queue.len > 0 && w->queue_receipt->n_ids > 0 &&
		       w->queue_receipt->n_ids <= CORE_MOVE_MAX;
	case WIRE__FRAME__BODY_QUEUE_RECEIPT_RESULT:
		return w->queue_receipt_result->found.len <= CORE_MOVE_MAX / 8;
	case WIRE__FRAME__BODY_CACHE_WANT:
		return w->cache_want->epoch != 0 && w->cache_want->number != 0;
	case WIRE__FRAME__BODY_CACHE_GRANT:
		return cache_grant_valid(w->cache_grant);
	case WIRE__FRAME__BODY_CACHE_LOAN:
		return cache_grant_valid(w->cache_loan->grant);
	case WIRE__FRAME__BODY_CACHE_STALL:
		return w->cache_stall->node != 0;
	case WIRE__FRAME__BODY_CACHE_RECALL:
		return w->cache_recall->epoch != 0 && w->cache_recall->number != 0;
	case WIRE__FRAME__BODY_CACHE_RETURN:
		return w->cache_return->epoch != 0 && w->cache_return->number != 0 &&
		       cache_value_valid(w->cache_return->value);
	case WIRE__FRAME__BODY_CACHE_ASK:
		return w->cache_ask->epoch != 0;
	case WIRE__FRAME__BODY_CACHE_HELD:
		return w->cache_held->epoch != 0 && w->cache_held->number != 0;
	case WIRE__FRAME__BODY_ROUTED:
		/* It must still fit when its server has named the sender. */
		return w->routed->frame.len <= WIRE_FRAME_BYTES_MAX - ROUTED_OVERHEAD;
	case WIRE__FRAME__BODY_CLIENT_LINKS:
		return client_links_valid(w->client_links);
	case WIRE__FRAME__BODY_DENIED:
		return w->denied->verb < VERBS_ && w->denied->folder < FOLDERS_;
	case WIRE__FRAME__BODY_CLIENT_HELLO:
		return w->client_hello->stamp != 0;
	case WIRE__FRAME__BODY_FETCH:
		return stored_valid(w->fetch->stored);
	case WIRE__FRAME__BODY_LOOK:
		return w->look->start <= CORE_LIST_LAST_DONE;
	case WIRE__FRAME__BODY_LOOKED:
		return looked_valid(w->looked);
	case WIRE__FRAME__BODY_HISTORY_QUESTION:
		return w->history_question->ask < HISTORY_ASKS_ &&
		       w->history_question->len <= HISTORY_READ_MAX;
	case WIRE__FRAME__BODY_HISTORY_ANSWER:
		return history_answer_valid(w->history_answer);
	case WIRE__FRAME__BODY_SLICE_DIFFERS:
		return w->slice_differs->n_nodes == w->slice_differs->n_digests &&
		       w->slice_differs->n_nodes <= RAFT_SERVERS_MAX;
	case WIRE__FRAME__BODY_PROOF_WANT:
	case WIRE__FRAME__BODY_PROOF:
	case WIRE__FRAME__BODY_SLICE_DIGEST:
	case WIRE__FRAME__BODY_CLIENT_OVERDUE:
	case WIRE__FRAME__BODY_CHUNK_WANT:
	case WIRE__FRAME__BODY_SNAPSHOT_WANT:
		return true; /* any numbers will do */
	case WIRE__FRAME__BODY_UPLOAD:
		return w->upload->n_parts <= CORE_PUSH_MESSAGES_MAX;
	case WIRE__FRAME__BODY_UPLOADED:
		return w->uploaded->status < ST_MAX_;
	case WIRE__FRAME__BODY_SERVER_VIEW:
	case WIRE__FRAME__BODY_FEED:
	case WIRE__FRAME__BODY_FETCHED:
	case WIRE__FRAME__BODY_SETTINGS:
	case WIRE__FRAME__BODY_TOKEN_USES:
	case WIRE__FRAME__BODY_CHUNK_OFFER:
	case WIRE__FRAME__BODY_SNAPSHOT_PART:
		return true; /* their bytes are checked where they are read */
	case _WIRE__FRAME__BODY__CASE_IS_INT_SIZE:
		break;
	}
	return false;
}

int wire_decode_frame(const void *body, size_t len, struct wire_frame **ret_frame)
{
	struct wire_frame *f;
	int rc;

	if (len > WIRE_FRAME_BYTES_MAX - WIRE_FRAME_HEADER_BYTES) {
		return -EBADMSG;
	}
	f = frame_new(len);
	if (f == NULL) {
		return -ENOMEM;
	}
	f->body = wire__frame__unpack(&f->allocator, len, body);
	rc = f->body != NULL && body_valid(f->body) ? 0 : -EBADMSG;
	if (rc == 0 && f->body->body_case == WIRE__FRAME__BODY_RAFT) {
		rc = decode_raft(f, f->body->raft);
	}
	if (rc < 0) {
		rc = f->no_memory ? -ENOMEM : rc;
		wire_frame_free(f);
		return rc;
	}
	*ret_frame = f;
	return 0;
}

const Wire__Frame *wire_frame_body(const struct wire_frame *f)
{
	return f->body;
}

struct raft_msg *wire_frame_raft(struct wire_frame *f)
{
	return f->body->body_case == WIRE__FRAME__BODY_RAFT ? &f->raft : NULL;
}
