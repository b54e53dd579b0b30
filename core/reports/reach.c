/*
 * reach.c - see reach.h.
 */
#include "core/reports/reach.h"

#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

#include "include/coordfs/problem_table.h"
#include "core/reports/progress.h"

#define LOOK_MS 250u /* between two looks at all members; arbitrary */
/* No leader has answered for so long: it is more than an election. */
#define SILENT_MS UINT64_C(3000)
/* Two followers may exchange nothing but a Contact every 2 s. */
#define FOLLOWER_SILENT_MS (SILENT_MS + 2000)
/* A member repeats the faults of its links every second. */
#define TOLD_MS UINT64_C(3000)

struct away {
	uint64_t id;
	bool away;
	bool warned;
	bool undialable;
	bool no_room;          /* its last process has said so when it ended */
	uint64_t since_ms;     /* when it was reached last */
	uint64_t forwarded_ms; /* since when its channel is forwarded; 0: it is not */
};

/* The last report of a member that has faulty links. */
struct told {
	uint64_t by;
	uint64_t until_ms;
	size_t n[LINK_FAULTS_];
	uint64_t members[LINK_FAULTS_][RAFT_SERVERS_MAX];
	struct told *next; /* reach->told */
};

struct reach {
	uint64_t looked_ms;
	size_t n;
	struct away members[RAFT_SERVERS_MAX];
	uint64_t others[RAFT_SERVERS_MAX]; /* nodes with another list of nodes */
	size_t n_others;
	bool removed;      /* reach_told_removed() */
	struct told *told; /* owned */
};

static const struct {
	const char *reason;
	const char *advice; /* `%` stands for the port of the member, or of this node */
} texts[PEER_FAULTS_] = {
	[PEER_WELL] = {"no answer yet", "wait a moment"},
	[PEER_NOT_LISTENING] = {"connection refused",
		"start coordd there, or open port % in its firewall"},
	[PEER_NO_ROUTE] = {"no route to its machine",
		"check its address and the network, or open port % in its firewall"},
	[PEER_TIMED_OUT] = {"connection timed out",
		"check that its machine runs, and open port % in its firewall"},
	[PEER_UNKNOWN_NAME] = {"the name in its address is unknown",
		"make this machine resolve the name: in DNS or in /etc/hosts"},
	[PEER_MUTE] = {"it does not answer", "look why coordd hangs there, and restart it"},
	[PEER_BREAKS_OFF] = {"it breaks off the connection", "read the log of coordd there"},
	[PEER_OTHER_SECRET] = {"it has another secret", "give both nodes the same secret file"},
	[PEER_NOT_ADMITTED] = {"it does not admit this node",
		"if its log has `node.not_remembered`, check its disk. Otherwise it is in another "
		"cluster, or knows another data directory of this node: remove this node, and let "
		"it join with an empty one"},
	[PEER_EXPECTS_MOVE] = {"it expects this node at a new address",
		"start this node at the address that `coordctl members` shows for it, and let the "
		"other servers dial it there"},
	[PEER_OTHER_FORMAT] = {"it speaks another format",
		"install the same release of coordfs on all nodes"},
	[PEER_TLS_POLICY] = {"this machine's policy for GnuTLS forbids the connection",
		"allow TLS 1.3, one of its groups, and signatures with Ed25519 in "
		"/etc/gnutls/config"},
	[PEER_NO_NODE] = {"another program answers there",
		"check its address: port % must be that of its coordd"},
	[PEER_LOCAL] = {"other machines cannot reach the address where it listens",
		"start it with --listen 0.0.0.0:%"},
};

/* --- lists that differ -------------------------------------------------------------------- */

#define OTHER_LIST "it was started with another list of nodes"
#define SAME_LIST                                                                                  \
	"give all nodes the same --peers: start a new cluster again with empty directories, or "   \
	"replace the node whose list was wrong"

static size_t find_other(const struct reach *r, uint64_t id)
{
	size_t i = 0;

	while (i < r->n_others && r->others[i] != id) {
		i++;
	}
	return i;
}

void reach_told_list(struct node *n, uint64_t from, bool differs)
{
	struct reach *r = n->reach;
	size_t i = find_other(r, from);

	if (i < r->n_others && !differs) {
		r->others[i] = r->others[--r->n_others];
	} else if (i == r->n_others && differs && i < ARRAY_SIZE(r->others)) {
		r->others[r->n_others++] = from;
		TRACE(&n->o.raft.trace, TRACE_WARN, "peer.other_list",
			"id=%" PRIu64 " reason=\"" OTHER_LIST "\" next=\"" SAME_LIST "\"", from);
	}
}

/* --- a removal that this node has missed -------------------------------------------------- */

void reach_told_removed(struct node *n, uint64_t from)
{
	if (!n->reach->removed && !n->stopping && node_leader(n) == 0) {
		n->reach->removed = true;
		TRACE(&n->o.raft.trace, TRACE_WARN, "node.not_member",
			"from=%" PRIu64 " text=\"%s\"", from,
			problem_row(PROBLEM_NODE_REMOVED)->summary);
	}
}

bool reach_is_removed(const struct node *n)
{
	return n->reach->removed;
}

/* --- what is wrong ------------------------------------------------------------------------- */

static void advise(struct reach_trouble *t, const char *advice, const char *addr)
{
	const char *port = strrchr(addr, ':');
	int before = (int)strcspn(advice, "%");

	(void)snprintf(t->advice, sizeof t->advice, "%.*s%s%s", before, advice,
		advice[before] == '\0' || port == NULL ? "" : port + 1,
		advice[before] == '\0' ? "" : advice + before + 1);
}

/* There is a stream to the member, but none from it: it answers nothing. */
static void explain_silence(const struct node *n, struct reach_trouble *t)
{
	const struct raft_server *self = raft_config_find(raft_config(n->raft), n->o.raft.id);

	t->reason = "nothing comes from it";
	if (self == NULL) {
		advise(t,
			"this node has left or was removed, unless it is just joining: let it join "
			"with an empty directory",
			"");
	} else {
		advise(t,
			"read the log of coordd there: it must run, and reach port % of this node",
			member_address(n, self));
	}
}

/* The leader answers all, and all answer a leader or a candidate. A member that is catching up may
 * not know of this node yet, and the leader vouches for it. */
static uint64_t silence_allowed_ms(const struct node *n, uint64_t member)
{
	const uint64_t leader = raft_leader(n->raft);

	if (leader == 0 || leader == n->o.raft.id || leader == member) {
		return SILENT_MS;
	}
	return progress_of(n, member) != NULL ? UINT64_MAX : FOLLOWER_SILENT_MS;
}

static bool reach_from_member(
	const struct node *n, const struct raft_server *s, struct reach_trouble *ret_trouble)
{
	bool self = s->id == n->o.raft.id;
	enum peer_fault fault = n->env->fault(n->env->ctx, s->id);
	uint64_t silent_ms = self ? 0 : n->env->silent_ms(n->env->ctx, s->id);

	if (self && fault == PEER_LOCAL && raft_config(n->raft)->n > 1) {
		silent_ms = UINT64_MAX;
	}
	*ret_trouble = (struct reach_trouble){0};
	if (silent_ms < silence_allowed_ms(n, s->id)) {
		if (find_other(n->reach, s->id) < n->reach->n_others) {
			ret_trouble->reason = OTHER_LIST;
			advise(ret_trouble, SAME_LIST, member_address(n, s));
		}
		return true;
	}
	if (silent_ms != UINT64_MAX) {
		ret_trouble->silent_ms = silent_ms;
		explain_silence(n, ret_trouble);
	} else {
		ret_trouble->reason = texts[fault].reason;
		advise(ret_trouble, texts[fault].advice, member_address(n, s));
	}
	return false;
}

/* A client reaches the members through its server, and knows only what they tell it. */
bool reach_member(
	const struct node *n, const struct raft_server *s, struct reach_trouble *ret_trouble)
{
	if (!n->o.client) {
		return reach_from_member(n, s, ret_trouble);
	}
	*ret_trouble = (struct reach_trouble){0};
	if (n->link.server == 0) {
		ret_trouble->reason = "this client has no link to any server";
		advise(ret_trouble, "it needs a valid token, and must reach port % of a server",
			member_address(n, s));
	}
	if (!reach_knows_sessions(n)) {
		return s->id == n->link.server;
	}
	return state_session_of_node(n->state, s->id) != NULL;
}

bool reach_knows_sessions(const struct node *n)
{
	return node_leader(n) != 0 && node_lives(n) && (!n->o.client || n->link.server != 0);
}

enum member_state reach_state(const struct node *n, const struct raft_server *s)
{
	struct reach_trouble trouble;
	const bool reached = reach_member(n, s, &trouble);

	if (progress_of(n, s->id) != NULL) {
		return MEMBER_CATCHING_UP;
	}
	if (!reach_knows_sessions(n)) {
		return reached || n->o.client ? MEMBER_UNKNOWN : MEMBER_UNREACHABLE;
	}
	if (state_session_of_node(n->state, s->id) == NULL) {
		return MEMBER_DEAD;
	}
	if (!reached || (n->o.client && reach_witness(n, s->id, LINK_FAULT_DOWN) != 0)) {
		return MEMBER_UNREACHABLE;
	}
	return MEMBER_LIVE;
}

/* --- members that are not reached --------------------------------------------------------- */

static struct away find(const struct reach *r, uint64_t id)
{
	for (size_t i = 0; i < r->n; i++) {
		if (r->members[i].id == id) {
			return r->members[i];
		}
	}
	return (struct away){.id = id};
}

static struct away look(const struct node *n, const struct raft_server *s, struct away before)
{
	struct reach_trouble t;
	struct away now = before;

	if (reach_member(n, s, &t)) {
		const enum peer_fault fault = n->env->fault(n->env->ctx, s->id);

		if (before.warned) {
			TRACE(&n->o.raft.trace, TRACE_INFO, "peer.reached",
				"id=%" PRIu64 " addr=%s after_ms=%" PRIu64, s->id,
				member_address(n, s), n->now_ms - before.since_ms);
		}
		now = (struct away){.id = s->id,
			.undialable = s->voter && fault == PEER_UNDIALABLE,
			.no_room = before.no_room};
		if (fault == PEER_FORWARDED) {
			now.forwarded_ms =
				before.forwarded_ms != 0 ? before.forwarded_ms : n->now_ms;
		}
		return now;
	}
	now.forwarded_ms = 0;
	now.undialable = false;
	if (!now.away) {
		now.away = true;
		now.since_ms = n->now_ms - MIN(t.silent_ms, n->now_ms);
	}
	if (!now.warned && n->now_ms - now.since_ms >= REACH_WARN_MS) {
		now.warned = true;
		TRACE(&n->o.raft.trace, TRACE_WARN, "peer.not_reached",
			"id=%" PRIu64 " addr=%s reason=\"%s\" next=\"%s\"", s->id,
			member_address(n, s), t.reason, t.advice);
	}
	return now;
}

void reach_tick(struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	struct reach *r = n->reach;
	struct away now[RAFT_SERVERS_MAX];

	if (n->stopping || n->now_ms < r->looked_ms + LOOK_MS) {
		return;
	}
	r->looked_ms = n->now_ms;
	r->removed = r->removed && node_leader(n) == 0;
	for (size_t i = 0; i < config->n; i++) {
		now[i] = look(n, &config->servers[i], find(r, config->servers[i].id));
	}
	r->n = config->n;
	memcpy(r->members, now, config->n * sizeof *now);
}

/* --- links between any two members -------------------------------------------------------- */

static bool has_fault(const struct node *n, struct away link, enum link_fault fault)
{
	if (fault == LINK_FAULT_DOWN) {
		return link.warned && link.id != n->o.raft.id;
	}
	if (fault == LINK_FAULT_UNDIALABLE) {
		return link.undialable;
	}
	if (fault == LINK_FAULT_NO_ROOM) {
		return link.no_room;
	}
	return link.forwarded_ms != 0 && n->now_ms >= link.forwarded_ms + REACH_WARN_MS;
}

/* All machines know of a member without a session anyway, but not why it has ended. */
size_t reach_to_wire(
	const struct node *n, enum link_fault fault, uint64_t ret_ids[RAFT_SERVERS_MAX])
{
	const struct reach *r = n->reach;
	size_t count = 0;

	for (const struct away *link = r->members; link < r->members + r->n; link++) {
		if (has_fault(n, *link, fault) &&
			(fault == LINK_FAULT_NO_ROOM ||
				state_session_of_node(n->state, link->id) != NULL)) {
			ret_ids[count++] = link->id;
		}
	}
	return count;
}

static void set_no_room(struct reach *r, uint64_t member, bool no_room)
{
	for (struct away *link = r->members; link < r->members + r->n; link++) {
		if (link->id == member) {
			link->no_room = no_room;
		}
	}
}

void reach_peer_up(struct node *n, uint64_t member)
{
	set_no_room(n->reach, member, false);
}

static void take_told(struct told *t, enum link_fault fault, const uint64_t *ids, size_t count)
{
	for (size_t i = 0; i < MIN(count, RAFT_SERVERS_MAX); i++) {
		t->members[fault][t->n[fault]++] = ids[i];
	}
}

static bool names(
	const struct node *n, const struct told *t, enum link_fault fault, uint64_t member)
{
	for (size_t i = 0; i < t->n[fault] && n->now_ms < t->until_ms; i++) {
		if (t->members[fault][i] == member) {
			return true;
		}
	}
	return false;
}

/* Forget the last report of `by`, and all that have expired. */
static void forget_told(struct node *n, uint64_t by)
{
	struct told **at = &n->reach->told;

	while (*at != NULL) {
		struct told *t = *at;

		if (t->by == by || n->now_ms >= t->until_ms) {
			*at = t->next;
			free(t);
		} else {
			at = &t->next;
		}
	}
}

void reach_from_wire(struct node *n, const Wire__Health *w)
{
	struct told *t;

	if (raft_config_find(node_members(n), w->node) == NULL) {
		return;
	}
	forget_told(n, w->node);
	if (w->ends_without_room) {
		set_no_room(n->reach, w->node, true);
	}
	if (w->n_unreached + w->n_forwarded + w->n_undialable + w->n_without_room == 0) {
		return;
	}
	t = xcalloc(1, sizeof *t);
	t->by = w->node;
	t->until_ms = n->now_ms + TOLD_MS;
	take_told(t, LINK_FAULT_DOWN, w->unreached, w->n_unreached);
	take_told(t, LINK_FAULT_FORWARDED, w->forwarded, w->n_forwarded);
	take_told(t, LINK_FAULT_UNDIALABLE, w->undialable, w->n_undialable);
	take_told(t, LINK_FAULT_NO_ROOM, w->without_room, w->n_without_room);
	LL_PREPEND(n->reach->told, t);
}

uint64_t reach_witness(const struct node *n, uint64_t member, enum link_fault fault)
{
	if (has_fault(n, find(n->reach, member), fault)) {
		return n->o.raft.id;
	}
	for (const struct told *t = n->reach->told; t != NULL; t = t->next) {
		if (names(n, t, fault, member)) {
			return t->by;
		}
	}
	return 0;
}

bool reach_has_fault(const struct node *n, uint64_t from, uint64_t to, enum link_fault fault)
{
	const struct told *t;

	if (from == n->o.raft.id) {
		return has_fault(n, find(n->reach, to), fault);
	}
	LL_SEARCH_SCALAR(n->reach->told, t, by, from);
	return t != NULL && names(n, t, fault, to);
}

bool reach_is_direct(const struct node *n, uint64_t from, uint64_t to)
{
	if (from == to) {
		return true;
	}
	if (reach_has_fault(n, from, to, LINK_FAULT_DOWN)) {
		return false;
	}
	if (from == n->o.raft.id) {
		return n->env->fault(n->env->ctx, to) != PEER_FORWARDED;
	}
	return !reach_has_fault(n, from, to, LINK_FAULT_FORWARDED);
}

void reach_init(struct node *n)
{
	n->reach = xcalloc(1, sizeof *n->reach);
}

void reach_fini(struct node *n)
{
	LIST_FREE(n->reach->told);
	free(n->reach);
}
