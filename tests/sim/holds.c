/*
 * holds.c - checks the guarantees of locks, as the processes see them.
 *
 *   - Mutual exclusion: at no moment of virtual real time may two processes rely on conflicting
 *     locks, in any byte. When a node's lease has run out, its processes rely on nothing, because
 *     any call makes the node look at its clock, and returns EIO. So the check lets a running node
 *     look at its clock first. While a node is paused or after it was killed, its processes rely on
 *     their locks until its guard has signalled them, at the time that the real guard is given, and
 *     they have had time to end; or until the node's next process has notified them.
 *   - A token is larger than the tokens of all earlier grants that conflict with it.
 *   - A test must report a conflict if one lock was in the way during the whole test.
 *   - The lock table has exactly the holders and waiters that exist.
 */
#include "tests/sim/sim.h"
#include "tests/sim/tours.h"

#include <inttypes.h>
#include <stdio.h>

/* A process that may hold locks: one of the three pointers is set. */
struct party {
	struct sim_client *client;
	struct sim_owner *owner;
	struct sim_maker *maker;
};

static struct party party_of_client(struct sim_client *c)
{
	return (struct party){.client = c};
}

static struct party party_of_owner(struct sim_owner *o)
{
	return (struct party){.owner = o};
}

static struct party party_of_maker(struct sim_maker *m)
{
	return (struct party){.maker = m};
}

struct sim_grip client_grip(const struct sim_client *c)
{
	return (struct sim_grip){
		.any = c->holds ? SIM_ALL_BYTES : 0,
		.exclusive = c->holds && !c->holds_shared ? SIM_ALL_BYTES : 0,
	};
}

/* A maker that was forced out, or is about to be, relies on nothing. */
static struct sim_grip maker_grip(const struct sim_maker *m)
{
	bool holds = m->holds && m->token > m->sim->locks[m->lock].forced;

	return (struct sim_grip){holds ? SIM_ALL_BYTES : 0, holds ? SIM_ALL_BYTES : 0};
}

static struct sim_grip grip_of(struct party p)
{
	if (p.maker != NULL) {
		return maker_grip(p.maker);
	}
	return p.client != NULL ? client_grip(p.client) : owner_grip(p.owner);
}

static unsigned lock_of(struct party p)
{
	if (p.maker != NULL) {
		return p.maker->lock;
	}
	return p.client != NULL ? p.client->lock : p.owner->lock;
}

static uint64_t node_of(struct party p)
{
	if (p.maker != NULL) {
		return p.maker->node;
	}
	return p.client != NULL ? p.client->node : p.owner->node;
}

static struct sim *sim_of(struct party p)
{
	if (p.maker != NULL) {
		return p.maker->sim;
	}
	return p.client != NULL ? p.client->sim : p.owner->sim;
}

/* The bytes in which two processes exclude each other. */
static uint32_t clash(struct sim_grip a, struct sim_grip b)
{
	return (a.exclusive & b.any) | (a.any & b.exclusive);
}

/* --- tokens -------------------------------------------------------------------------- */

/* Check that the token is larger than all that it must follow. Answers to shared requests may
 * overtake each other on the way to their processes, but never one to an exclusive request. */
static void token_grows(
	struct sim *s, unsigned lock, uint32_t bytes, bool shared, uint64_t token, const char *who)
{
	struct sim_lock *l = &s->locks[lock];

	for (unsigned b = 0; b < SIM_BYTES; b++) {
		uint64_t above = shared ? l->exclusive[b] : l->any[b];

		if ((bytes >> b & 1) == 0) {
			continue;
		}
		if (token <= above) {
			sim_fail(s, "token",
				"%s gets token %" PRIu64 " of lock %s, and %" PRIu64
				" was there before",
				who, token, l->name, above);
		}
		l->any[b] = MAX(l->any[b], token);
		l->exclusive[b] = shared ? l->exclusive[b] : token;
	}
}

void holds_granted(struct sim_client *c, uint64_t token)
{
	char who[64];

	/* The same grant: the client already had this mode, or a stronger one. Or the killed
	 * process had not passed on its last release, so the client never lost the lock. */
	if ((c->converts || c->repeats) && c->token == token) {
		return;
	}
	(void)snprintf(who, sizeof who, "client %u on node %" PRIu64, c->index, c->node);
	token_grows(c->sim, c->lock, SIM_ALL_BYTES, c->shared, token, who);
}

void holds_made(struct sim_maker *m, uint64_t token)
{
	char who[64];

	(void)snprintf(who, sizeof who, "the maker on node %" PRIu64, m->node);
	if (token > m->sim->locks[m->lock].forced) {
		token_grows(m->sim, m->lock, SIM_ALL_BYTES, false, token, who);
	} /* else the maker was forced out before the answer came */
}

void holds_granted_range(struct sim_thread *t, uint64_t token)
{
	const struct sim_owner *o = t->owner;
	uint32_t same = t->shared ? o->held.any & ~o->held.exclusive : o->held.exclusive;
	char who[64];

	/* Either the owner had the bytes in this mode, or may have had them. Or the next process
	 * has taken over the owner's locks after their holder was told that they are lost. */
	if (((t->bytes & ~(same | o->unsure)) == 0 || o->lost) && token != 0 && token <= o->token) {
		return;
	}
	(void)snprintf(who, sizeof who, "owner %u on node %" PRIu64, o->index, o->node);
	token_grows(o->sim, o->lock, t->bytes, t->shared, token, who);
}

/* --- mutual exclusion ---------------------------------------------------------------- */

/* What the process may rely on now, according to the node's clock. */
static struct sim_grip relied_on(struct party p)
{
	struct sim *s = sim_of(p);
	struct sim_node *n = &s->nodes[node_of(p)];

	if (n->presence == SIM_PAUSED && node_clock_ms(n) >= clients_end_ms(n)) {
		return (struct sim_grip){0};
	}
	cluster_probe(n);
	return grip_of(p);
}

static void describe(struct party p, char *text, size_t size)
{
	struct sim_grip grip = grip_of(p);

	if (p.maker != NULL) {
		(void)snprintf(text, size, "the maker on node %" PRIu64 " (token %" PRIu64 ")",
			p.maker->node, p.maker->token);
		return;
	}
	(void)snprintf(text, size,
		"%s %u on node %" PRIu64 " (bytes %03x, %03x of them exclusive, token %" PRIu64 ")",
		p.client != NULL ? "client" : "owner",
		p.client != NULL ? p.client->index : p.owner->index, node_of(p), grip.any,
		grip.exclusive, p.client != NULL ? p.client->token : p.owner->token);
}

static void check_pair(struct sim *s, struct party a, struct party b)
{
	char text_a[128], text_b[128];
	struct sim_grip of_b;

	/* Most pairs do not conflict. For the others, look again after the nodes have looked at
	 * their clocks. */
	if (lock_of(a) != lock_of(b) || clash(grip_of(a), grip_of(b)) == 0) {
		return;
	}
	of_b = relied_on(b);
	if (clash(relied_on(a), of_b) == 0 || clash(grip_of(a), grip_of(b)) == 0) {
		return;
	}
	describe(a, text_a, sizeof text_a);
	describe(b, text_b, sizeof text_b);
	sim_fail(s, "mutual exclusion", "lock %s: %s and %s", s->locks[lock_of(a)].name, text_a,
		text_b);
}

/* Check a grant against the locks on which processes of killed nodes still rely. */
static void check_left(struct sim *s, struct party p)
{
	char text[128];

	for (size_t i = 0; i < MIN(s->n_left, ARRAY_SIZE(s->left)); i++) {
		const struct sim_left *l = &s->left[i];

		if (s->now_us < l->until_us && l->lock == lock_of(p) &&
			clash(grip_of(p), l->grip) != 0 && clash(relied_on(p), l->grip) != 0) {
			describe(p, text, sizeof text);
			sim_fail(s, "mutual exclusion",
				"lock %s: %s and process %" PRIu32 " (token %" PRIu64
				"), which node %" PRIu64 " has not told before",
				s->locks[l->lock].name, text, l->task.pid, l->token, l->node);
		}
	}
}

static void check_party(struct sim *s, struct party p)
{
	check_left(s, p);
	for (size_t i = 0; i < s->n_clients; i++) {
		if (p.client != &s->clients[i]) {
			check_pair(s, p, party_of_client(&s->clients[i]));
		}
	}
	for (size_t i = 0; i < s->n_owners; i++) {
		if (p.owner != &s->owners[i]) {
			check_pair(s, p, party_of_owner(&s->owners[i]));
		}
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (p.maker != &s->makers[id] && s->makers[id].holds) {
			check_pair(s, p, party_of_maker(&s->makers[id]));
		}
	}
}

void holds_check(struct sim *s, uint64_t node, bool all)
{
	for (size_t i = 0; i < s->n_clients; i++) {
		struct sim_client *c = &s->clients[i];

		if (c->node == node && c->holds && (all || c->fresh)) {
			c->fresh = false;
			check_party(s, party_of_client(c));
		}
	}
	for (size_t i = 0; i < s->n_owners; i++) {
		struct sim_owner *o = &s->owners[i];

		if (o->node == node && o->held.any != 0 && (all || o->fresh)) {
			o->fresh = false;
			check_party(s, party_of_owner(o));
		}
	}
	if (s->makers[node].holds && (all || s->makers[node].fresh)) {
		s->makers[node].fresh = false;
		check_party(s, party_of_maker(&s->makers[node]));
	}
}

void holds_check_all(struct sim *s)
{
	for (size_t i = 0; i < s->n_clients; i++) {
		if (s->clients[i].holds) {
			check_party(s, party_of_client(&s->clients[i]));
		}
	}
	for (size_t i = 0; i < s->n_owners; i++) {
		if (s->owners[i].held.any != 0) {
			check_party(s, party_of_owner(&s->owners[i]));
		}
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (s->makers[id].holds) {
			check_party(s, party_of_maker(&s->makers[id]));
		}
	}
}

/* --- tests --------------------------------------------------------------------------- */

/* The part of the grip that the process has had in the same mode since before `us`. */
static struct sim_grip grip_since(struct party p, uint64_t us)
{
	struct sim_grip grip = grip_of(p);
	uint32_t old = 0;

	for (unsigned b = 0; b < SIM_BYTES; b++) {
		uint64_t since = p.maker != NULL    ? p.maker->since_us
				 : p.client != NULL ? p.client->since_us
						    : p.owner->since_us[b];

		old |= since < us ? UINT32_C(1) << b : 0;
	}
	return (struct sim_grip){grip.any & old, grip.exclusive & old};
}

static void was_not_in_the_way(struct sim *s, const struct sim_thread *t, struct party p)
{
	const struct sim_grip asked = {t->bytes, t->shared ? 0 : t->bytes};
	char text[128];

	if (p.owner == t->owner || lock_of(p) != t->owner->lock ||
		clash(asked, grip_since(p, t->asked_us)) == 0 || clash(asked, relied_on(p)) == 0) {
		return;
	}
	describe(p, text, sizeof text);
	sim_fail(s, "test", "owner %u on node %" PRIu64 " sees nobody, and there is %s",
		t->owner->index, t->owner->node, text);
}

void holds_tested(struct sim_thread *t, const struct core_conflict *conflict)
{
	struct sim *s = t->owner->sim;

	if (conflict != NULL) {
		if ((sim_bytes_of(conflict->range) & t->bytes) == 0 ||
			(conflict->shared && t->shared)) {
			sim_fail(s, "test",
				"owner %u on node %" PRIu64 " is told of what is not in the way",
				t->owner->index, t->owner->node);
		}
		return;
	}
	for (size_t i = 0; i < s->n_clients; i++) {
		was_not_in_the_way(s, t, party_of_client(&s->clients[i]));
	}
	for (size_t i = 0; i < s->n_owners; i++) {
		was_not_in_the_way(s, t, party_of_owner(&s->owners[i]));
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (s->makers[id].holds) {
			was_not_in_the_way(s, t, party_of_maker(&s->makers[id]));
		}
	}
}

/* --- the lock table ------------------------------------------------------------------ */

static const struct sim_client *client_of(
	struct sim *s, const struct state *st, const struct claim *claim)
{
	const struct session *session = state_session(st, claim->session);

	for (size_t i = 0; session != NULL && i < s->n_clients; i++) {
		const struct sim_client *c = &s->clients[i];

		if (c->node == session->node && c->owner == claim->owner) {
			return c;
		}
	}
	return NULL;
}

static const struct sim_owner *owner_of(
	struct sim *s, const struct state *st, const struct claim *claim)
{
	const struct session *session = state_session(st, claim->session);

	for (size_t i = 0; session != NULL && i < s->n_owners; i++) {
		const struct sim_owner *o = &s->owners[i];

		if (o->node == session->node && o->id == claim->owner) {
			return o;
		}
	}
	return NULL;
}

static bool is_named(const struct sim *s, unsigned lock, const struct lock *l)
{
	const char *name = s->locks[lock].name;

	return strlen(name) == l->name_len && memcmp(name, l->name, l->name_len) == 0;
}

static bool is_holder(const struct sim_client *c, const struct lock *l, const struct claim *claim)
{
	return c != NULL && is_named(c->sim, c->lock, l) && c->holds &&
	       c->holds_shared == claim->shared &&
	       c->token <= claim->token; /* a smaller token was told before the log had the grant */
}

static bool is_waiter(const struct sim_client *c, const struct lock *l, const struct claim *claim)
{
	return c != NULL && is_named(c->sim, c->lock, l) && c->state == CLIENT_ASKING &&
	       !c->sets_value && (c->wait || claim->no_wait) && c->shared == claim->shared;
}

static bool is_range_holder(
	const struct sim_owner *o, const struct lock *l, const struct claim *claim)
{
	uint32_t bytes = sim_bytes_of(claim_range(claim));

	return o != NULL && is_named(o->sim, o->lock, l) && (bytes & ~o->held.any) == 0 &&
	       (o->held.exclusive & bytes) == (claim->shared ? 0 : bytes);
}

static bool is_range_waiter(
	const struct sim_owner *o, const struct lock *l, const struct claim *claim)
{
	uint32_t bytes = sim_bytes_of(claim_range(claim));

	for (size_t i = 0; o != NULL && i < SIM_THREADS; i++) {
		const struct sim_thread *t = &o->thread[i];

		if (is_named(o->sim, o->lock, l) && t->op != NULL && t->test == claim->test &&
			(t->wait || claim->no_wait || claim->test) && t->bytes == bytes &&
			t->shared == claim->shared) {
			return true;
		}
	}
	return false;
}

static bool is_made(
	struct sim *s, const struct state *st, const struct lock *l, const struct claim *claim)
{
	const struct session *session = state_session(st, claim->session);
	const struct sim_maker *m = session == NULL ? NULL : &s->makers[session->node];

	return m != NULL && m->holds && is_named(s, m->lock, l) && m->token == claim->token;
}

/* Does the process of the claim confirm it? */
static bool is_known(
	struct sim *s, const struct state *st, const struct lock *l, const struct claim *claim)
{
	bool waits = claim->token == 0;

	if (claim->name) {
		return is_made(s, st, l, claim);
	}
	if (claim->record) {
		return (waits ? is_range_waiter : is_range_holder)(
			owner_of(s, st, claim), l, claim);
	}
	return (waits ? is_waiter : is_holder)(client_of(s, st, claim), l, claim);
}

static bool claims_match(struct sim *s, const struct state *st, const struct lock *l,
	const struct claim *claims, char *why, size_t size)
{
	for (const struct claim *claim = claims; claim != NULL; claim = claim->next) {
		if (!is_known(s, st, l, claim)) {
			(void)snprintf(why, size,
				"a ghost %s %s: session %" PRIu64 " %s owner %" PRIu64,
				claim->token == 0 ? "waits for" : "holds", l->name, claim->session,
				claim->record ? "record" : "flock", claim->owner);
			return false;
		}
	}
	return true;
}

/* Number of waits and of held bytes. A lock of flock(2) counts with all its bytes. */
struct totals {
	size_t waits;
	size_t bytes;
};

static void add_claims(const struct lock *l, struct totals *t)
{
	t->waits += l->n_waiters;
	for (const struct claim *c = l->holders; c != NULL; c = c->next) {
		t->bytes += (size_t)__builtin_popcount(sim_bytes_of(claim_range(c)));
	}
}

static struct totals totals_of_processes(const struct sim *s)
{
	struct totals t = {0};

	for (size_t i = 0; i < s->n_clients; i++) {
		const struct sim_client *c = &s->clients[i];

		t.waits += c->state == CLIENT_ASKING;
		t.bytes += c->holds ? SIM_BYTES : 0;
	}
	for (size_t i = 0; i < s->n_owners; i++) {
		const struct sim_owner *o = &s->owners[i];

		t.bytes += (size_t)__builtin_popcount(o->held.any);
		for (size_t j = 0; j < SIM_THREADS; j++) {
			t.waits += o->thread[j].op != NULL;
		}
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		t.bytes += s->makers[id].holds ? SIM_BYTES : 0;
	}
	return t;
}

bool holds_match(struct sim *s, char *why, size_t size)
{
	const struct sim_node *leader = cluster_leader(s);
	struct totals told = totals_of_processes(s);
	struct totals table = {0};
	const struct state *st;

	if (leader == NULL) {
		(void)snprintf(why, size, "nobody leads");
		return false;
	}
	st = node_state(leader->node);
	for (const struct lock *l = state_locks(st); l != NULL; l = l->next) {
		if (tours_use(l->name)) {
			continue;
		}
		add_claims(l, &table);
		if (!claims_match(s, st, l, l->holders, why, size) ||
			!claims_match(s, st, l, l->waiters, why, size)) {
			return false;
		}
	}
	if (table.waits != told.waits || table.bytes != told.bytes) {
		(void)snprintf(why, size,
			"processes hold %zu bytes and wait %zu times, the table has %zu and %zu",
			told.bytes, told.waits, table.bytes, table.waits);
		return false;
	}
	return true;
}
