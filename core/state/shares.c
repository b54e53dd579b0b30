/*
 * shares.c - counts the queues, locks and names of each token: see shares.h.
 */
#include "core/state/internal.h"

#include "core/state/access.h"

/* What a queue counts against a token's quota: about its memory. */
#define QUEUE_BYTES 1024u
/* Tokens may have so many bytes of values for each lock that they may have. Arbitrary. */
#define LOCK_VALUE_BYTES 64u

static struct share *find(const struct state *s, const char *name)
{
	return TABLE_FIND_BYTES(hh, s->shares, name, strlen(name));
}

struct share *share_charge(struct state *s, enum share_kind kind)
{
	struct share *of =
		s->payer != NULL && s->payer[0] != '\0' ? find(s, s->payer) : &s->unlimited;

	if (of == NULL && core_token_name_is_valid(s->payer)) {
		of = xcalloc(1, sizeof *of);
		memcpy(of->name, s->payer, strlen(s->payer));
		HASH_ADD_STR(s->shares, name, of);
	}
	of = of != NULL ? of : &s->unlimited;
	share_add(s, of, kind, 1);
	return of;
}

void share_add(struct state *s, struct share *of, enum share_kind kind, int64_t n)
{
	static const uint64_t nothing[SHARE_KINDS_];

	of->has[kind] += (uint64_t)n;
	if (of == &s->unlimited) {
		return;
	}
	s->shared[kind] += (uint64_t)n;
	if (memcmp(of->has, nothing, sizeof nothing) == 0) {
		TABLE_DROP(s->shares, of);
	}
}

const struct share *state_share_after(const struct state *s, const struct share *after)
{
	return after == NULL ? &s->unlimited : after == &s->unlimited ? s->shares : after->hh.next;
}

/* A quota also limits queues and the values of locks here. Names count against it in the store. */
static struct share_use use_of(
	const struct state *s, enum share_kind kind, uint64_t own, uint64_t quota)
{
	const uint64_t tables[SHARE_KINDS_] = {[SHARE_QUEUES] = s->limits.queues_max,
		[SHARE_LOCKS] = s->limits.locks_max,
		[SHARE_LOCK_VALUES] = (uint64_t)s->limits.locks_max * LOCK_VALUE_BYTES,
		[SHARE_NAMES] = s->limits.values_max};
	struct share_use use = share_use(own, s->shared[kind], tables[kind] / 4);

	if (quota != 0 && (kind == SHARE_QUEUES || kind == SHARE_LOCK_VALUES)) {
		use.max =
			MIN(use.max, kind == SHARE_QUEUES ? (quota - 1) / QUEUE_BYTES + 1 : quota);
	}
	return use;
}

struct share_use state_share_use(
	const struct state *s, const struct share *of, enum share_kind kind)
{
	return use_of(s, kind, of->has[kind], of->quota);
}

static bool is_new_queue(const struct state *s, ProtobufCBinaryData name)
{
	return queue_find(s, name.data, name.len) == NULL;
}

static bool is_new_name(const struct state *s, uint64_t dir, ProtobufCBinaryData name)
{
	return value_child(s, dir, (struct core_name){name.data, name.len}) == NULL;
}

/* Of what would the command make more? SHARE_KINDS_: of nothing. */
static enum share_kind kind_of(const struct state *s, const Wire__Command *cmd)
{
	const Wire__QueuePush *push = cmd->queue_push;
	const struct lock *l;

	if (cmd->lease != NULL && cmd->op_case != WIRE__COMMAND__OP_LOCK_SET_VALUE) {
		return cluster_lease_needs_room(s, cmd) ? SHARE_LOCKS : SHARE_KINDS_;
	}
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
	case WIRE__COMMAND__OP_LOCK_LINK:
		return SHARE_LOCKS;
	case WIRE__COMMAND__OP_LOCK_SET_ATTR:
		l = lock_find(s, cmd->lock_set_attr->name.data, cmd->lock_set_attr->name.len);
		return l == NULL && !cmd->lock_set_attr->end ? SHARE_LOCKS : SHARE_KINDS_;
	case WIRE__COMMAND__OP_LOCK_SET_VALUE:
		l = lock_find(s, cmd->lock_set_value->name.data, cmd->lock_set_value->name.len);
		return l != NULL && cmd->lock_set_value->value.len > l->value_len
			       ? SHARE_LOCK_VALUES
			       : SHARE_KINDS_;
	case WIRE__COMMAND__OP_QUEUE_CREATE:
		return is_new_queue(s, cmd->queue_create->name) ? SHARE_QUEUES : SHARE_KINDS_;
	case WIRE__COMMAND__OP_QUEUE_PUSH:
		return push->n_messages + push->n_stored > 0 &&
				       queue_of_serial(s, push->queue) == NULL &&
				       is_new_queue(s, push->name)
			       ? SHARE_QUEUES
			       : SHARE_KINDS_;
	case WIRE__COMMAND__OP_VALUE_CREATE:
		return is_new_name(s, cmd->value_create->dir, cmd->value_create->name)
			       ? SHARE_NAMES
			       : SHARE_KINDS_;
	case WIRE__COMMAND__OP_VALUE_LINK:
		return SHARE_NAMES;
	case WIRE__COMMAND__OP_VALUE_STAGE:
		return cmd->value_stage->offset == 0 ? SHARE_NAMES : SHARE_KINDS_;
	default:
		return SHARE_KINDS_;
	}
}

enum status share_carry_out(
	struct state *s, struct session *of, const Wire__Command *cmd, struct applied_command *c)
{
	enum share_kind kind;
	struct share *share;
	struct payer payer;
	enum status st;

	if (cmd->format < WIRE_FORMAT_SHARES || !state_payer(s, cmd, &payer)) {
		return command_carry_out(s, of, cmd, &c->token);
	}
	kind = kind_of(s, cmd);
	share = find(s, payer.name);
	if (share != NULL) {
		share->quota = payer.rights->quota;
	}
	c->refused = kind != SHARE_KINDS_ &&
		     share_room(use_of(s, kind, share != NULL ? share->has[kind] : 0,
			     payer.rights->quota)) == 0;
	s->payer = payer.name;
	st = c->refused ? ST_NO_SPACE : command_carry_out(s, of, cmd, &c->token);
	s->payer = NULL;
	return st;
}
