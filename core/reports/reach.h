/*
 * reach.h - which members this node reaches, and what is wrong with the others.
 *
 * The log has one warning when a member was not reached for REACH_WARN_MS, and one line when it is
 * reached again. Then the other machines are told, too (core/node/health.c).
 */
#ifndef COORDFS_REACH_H
#define COORDFS_REACH_H

#include "core/base/base.h"

#define REACH_WARN_MS UINT64_C(3000)

struct reach_trouble {
	const char *reason;               /* a literal; NULL: nothing is wrong */
	char advice[RAFT_ADDR_MAX + 128]; /* the next step, for the operator */
	uint64_t silent_ms; /* nothing has come from the member for so long; 0: not known */
};

/* What a machine can say about a member. */
enum member_state {
	MEMBER_LIVE,
	MEMBER_CATCHING_UP,
	MEMBER_UNREACHABLE,
	MEMBER_DEAD,
	MEMBER_UNKNOWN,
};

/* What is wrong between two members. */
enum link_fault {
	LINK_FAULT_DOWN,
	LINK_FAULT_FORWARDED,
	LINK_FAULT_UNDIALABLE,
	LINK_FAULT_NO_ROOM, /* the member has ended for lack of room on its disk */
	LINK_FAULTS_
};

void reach_init(struct node *n);
void reach_fini(struct node *n);
/* Warn of members that are not reached. */
void reach_tick(struct node *n);
/* A node has said which nodes form the cluster. `differs`: this node was started with another list.
 */
void reach_told_list(struct node *n, uint64_t from, bool differs);
/* A node has said that this one was removed. That counts only while this one has no leader: a node
 * that was started with another list may be wrong. */
void reach_told_removed(struct node *n, uint64_t from);
bool reach_is_removed(const struct node *n);
/* Does this node reach the member? `ret_trouble` says what is wrong with the member, which can also
 * be the case if it is reached. */
bool reach_member(
	const struct node *n, const struct raft_server *s, struct reach_trouble *ret_trouble);
/* Does this machine know which members have a session now? Only a leader can tell it. */
bool reach_knows_sessions(const struct node *n);
enum member_state reach_state(const struct node *n, const struct raft_server *s);

/* A member, perhaps this one, whose link to `member` has had the fault for a while; 0: none. */
uint64_t reach_witness(const struct node *n, uint64_t member, enum link_fault fault);
/* Has the link of the member `from` to `to` had the fault for a while? */
bool reach_has_fault(const struct node *n, uint64_t from, uint64_t to, enum link_fault fault);
/* Has the member `from` a direct link to `to`? Of another member, this machine knows only the
 * faults that have lasted for a while. */
bool reach_is_direct(const struct node *n, uint64_t from, uint64_t to);
/* A process of the member has connected to this node. */
void reach_peer_up(struct node *n, uint64_t member);
/* List the members to which this node's own link has had the fault for a while. */
size_t reach_to_wire(
	const struct node *n, enum link_fault fault, uint64_t ret_ids[RAFT_SERVERS_MAX]);
/* Replace what `w->node` has said of its links. */
void reach_from_wire(struct node *n, const Wire__Health *w);

#endif
