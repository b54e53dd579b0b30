/*
 * base.c - see base.h.
 */
#include "core/base/base.h"

/* splitmix64 (Steele, Lea, Flood, 2014). */
uint64_t node_draw(struct node *n)
{
	uint64_t z = n->random += UINT64_C(0x9e3779b97f4a7c15);

	z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
	z ^= z >> 31;
	return z != 0 ? z : 1;
}

void node_send_frame(struct node *n, uint64_t to, const Wire__Frame *frame)
{
	if (to == n->o.raft.id) {
		n->receive(n, to, frame);
	} else if (!n->route(n, to, frame)) {
		node_send_to_member(n, to, frame);
	}
}

void node_send_to_member(struct node *n, uint64_t to, const Wire__Frame *frame)
{
	n->out.len = 0;
	wire_encode_frame(frame, &n->out);
	n->env->send(n->env->ctx, to, n->out.data, n->out.len);
}

void node_send_to_members(struct node *n, const Wire__Frame *frame)
{
	const struct raft_config *members = node_members(n);

	for (size_t i = 0; i < members->n; i++) {
		if (members->servers[i].id != n->o.raft.id) {
			node_send_to_member(n, members->servers[i].id, frame);
		}
	}
}

void node_send_to_server(struct node *n, const Wire__Frame *frame)
{
	if (n->link.server != 0) {
		n->out.len = 0;
		wire_encode_frame(frame, &n->out);
		n->env->server_send(n->env->ctx, n->out.data, n->out.len);
	}
}

/* A process uses fewer than 2^28 numbers for each entry of the log, which may have 2^36. */
uint64_t node_first_number(const struct node *n)
{
	return n->o.client ? n->lease.incarnation << 28 : 0;
}

const struct raft_config *node_members(const struct node *n)
{
	return n->o.client ? &n->link.members : raft_config(n->raft);
}

const char *member_address(const struct node *n, const struct raft_server *s)
{
	const struct raft_server *moved = raft_config_find(&n->moves, s->id);

	return moved != NULL ? moved->addr : s->addr;
}

/* A learner that was never seen does not count: no older release can join by then. */
static bool member_lacks(const struct node *n, const struct raft_server *member, uint32_t format)
{
	return (member->voter || state_member_uuid(n->state, member->id) != NULL) &&
	       state_member_applies(n->state, member->id) < format;
}

uint64_t members_lacking(const struct node *n, uint32_t format)
{
	const struct raft_config *config = node_members(n);

	if (state_format(n->state) >= format) {
		return 0; /* a new member must know the format anyway */
	}
	for (size_t i = 0; i < config->n; i++) {
		if (member_lacks(n, &config->servers[i], format)) {
			return config->servers[i].id;
		}
	}
	return 0;
}

const char *store_fault(const struct node *n)
{
	return n->env->store_fault != NULL ? n->env->store_fault(n->env->ctx) : NULL;
}

uint64_t names_deadline(const struct node *n)
{
	const struct lease *l = &n->lease;
	uint64_t patience_ms = MIN(n->o.timeo_ms, CORE_NAME_TIMEO_MS);

	if (l->state != LEASE_LIVE && n->now_ms >= l->lost_ms + patience_ms) {
		return n->now_ms; /* the node has been cut off for longer than that */
	}
	return n->now_ms + patience_ms;
}

void node_save(const struct node *n, enum journal_kind kind, uint64_t id, const ProtobufCMessage *w)
{
	size_t len = protobuf_c_message_get_packed_size(w);
	uint8_t small[1024];
	uint8_t *packed = len <= sizeof small ? small : xmalloc(len);

	n->env->journal.put(
		n->env->journal.ctx, kind, id, packed, protobuf_c_message_pack(w, packed));
	if (packed != small) {
		free(packed);
	}
}

void node_unsave(const struct node *n, enum journal_kind kind, uint64_t id)
{
	n->env->journal.put(n->env->journal.ctx, kind, id, NULL, 0);
}
