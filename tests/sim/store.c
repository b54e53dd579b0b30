/*
 * store.c - the store of a cluster (core/store/store.h), and its checks.
 *
 * All members share one store, which clients use through their servers. It keeps what arrives, even
 * if the sender has ended. It is slow, and sometimes unavailable, full, or without a replica, and
 * then it may lose the put. A put may arrive a second time, later, because clients repeat a put
 * that was not answered. A drop may be lost.
 *
 * The store must have everything that the newest state refers to, as it was pushed (jobs_check.c)
 * or written (values_check.c). Once the faults have stopped, it must have nothing else. So no
 * node may report that something is missing, although it checks that after each listing.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>

#include <uthash.h>

#include "core/state/values/data.h"
#include "core/state/history/history.h"
#include "include/coordfs/problem.h"

#define LIST_MAX 40
#define SWEEP_MS 500

struct part_key {
	struct store_key key;
	uint64_t part;
};

struct part {
	struct part_key key;
	uint64_t serial; /* in order of arrival */
	size_t len;
	uint8_t *bytes; /* owned */
	UT_hash_handle hh;
};

struct sim_store {
	struct rng rng;
	struct part *parts; /* uthash; owned */
	uint64_t last_serial;
	uint64_t away_until_us;
	enum store_state state; /* after a put that has failed, until `state_until_us` */
	uint64_t state_until_us;
	uint64_t listed[SIM_IDS_MAX + 1]; /* last serial that each node has listed */
};

/* A request on its way to the store. The parts of a put follow it. */
struct request {
	struct store_key key;
	uint64_t node;
	uint32_t life;
	uint64_t number;
	uint32_t part;
	uint32_t least_len; /* of a check */
	bool silent;        /* a repeated put, which gets no answer */
	size_t n;
	uint32_t lens[]; /* followed by the bytes of all parts */
};

static uint64_t delay_us(struct sim *s)
{
	return rng_magnitude(&s->store->rng, 20, 4000);
}

/* Clients repeat a request until the store is available. */
static uint64_t arrival_us(struct sim *s)
{
	return MAX(s->now_us, s->store->away_until_us) + delay_us(s);
}

static void leave_for_a_while(struct sim *s)
{
	if (s->chaos && s->now_us >= s->store->away_until_us && rng_permille(&s->store->rng, 5)) {
		s->store->away_until_us =
			s->now_us + rng_magnitude(&s->store->rng, 1000, 4000 * SIM_MS);
		SIM_TRACE(s, 0, "store.away", "until=%" PRIu64, s->store->away_until_us);
	}
}

/* Make the answer an input of the node, unless its process has ended. */
static void answer(struct sim *s, const struct request *r,
	void (*run)(struct sim *s, struct sim_event *e), const void *data, size_t len)
{
	struct sim_event *e;

	if (s->nodes[r->node].life != r->life || !cluster_runs(&s->nodes[r->node])) {
		return;
	}
	e = sim_at(s, s->now_us + delay_us(s), r->node, run);
	e->a = r->number;
	e->data = data != NULL ? xmemdup(data, len) : NULL;
	e->len = len;
}

static struct sim_event *sent(struct sim *s, const struct request *r, size_t bytes,
	void (*run)(struct sim *s, struct sim_event *e), uint64_t at_us)
{
	struct sim_event *e = sim_at(s, at_us, 0, run);

	e->data = xmemdup(r, bytes);
	e->len = bytes;
	return e;
}

static struct request request_of(const struct sim_node *n, const struct store_key *key)
{
	return (struct request){.key = *key, .node = n->id, .life = n->life};
}

/* --- put ------------------------------------------------------------------------------------ */

static struct part *find(const struct sim *s, const struct store_key *key, uint32_t part)
{
	const struct part_key k = {*key, part};
	struct part *p;

	HASH_FIND(hh, s->store->parts, &k, sizeof k, p);
	return p;
}

static void keep(
	struct sim *s, const struct store_key *key, uint32_t part, const void *bytes, size_t len)
{
	struct part *p = find(s, key, part);

	if (p != NULL) {
		if (p->len != len || memcmp(p->bytes, bytes, len) != 0) {
			sim_fail(s, "store", "thing %" PRIu64 " is put with other bytes",
				key->thing.number);
		}
		return;
	}
	p = xcalloc(1, sizeof *p);
	p->key = (struct part_key){*key, part};
	p->serial = ++s->store->last_serial;
	p->len = len;
	p->bytes = xmemdup(bytes, len);
	HASH_ADD(hh, s->store->parts, key, sizeof p->key, p);
}

static void put_answered(struct sim *s, struct sim_event *e)
{
	const struct stored_thing *thing = e->data;

	node_store_put_done(s->nodes[e->node].node, thing, (enum status)e->a);
}

static void put_arrives(struct sim *s, struct sim_event *e)
{
	struct request *r = e->data;
	const uint8_t *bytes = (const uint8_t *)(r->lens + r->n);
	bool full = s->chaos && !r->silent && rng_permille(&s->store->rng, 10);
	bool alone = s->chaos && !r->silent && rng_permille(&s->store->rng, 20);
	bool lost = full || (alone && rng_permille(&s->store->rng, 500));

	if (full || alone) {
		s->store->state = full ? STORE_FULL : STORE_UNREPLICATED;
		s->store->state_until_us =
			s->now_us + rng_magnitude(&s->store->rng, 100, 200 * SIM_MS);
	}
	for (uint32_t i = 0; i < r->n && !lost; i++) {
		keep(s, &r->key, i, bytes, r->lens[i]);
		bytes += r->lens[i];
	}
	if (!r->silent) {
		r->number = full ? ST_NO_SPACE : alone ? ST_BUSY : ST_OK;
		answer(s, r, put_answered, &r->key.thing, sizeof r->key.thing);
	}
}

static void env_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	struct sim_node *node = ctx;
	struct sim *s = node->sim;
	size_t len = sizeof(struct request) + n * sizeof(uint32_t);
	struct request *r;
	uint8_t *to;

	leave_for_a_while(s);
	for (size_t i = 0; i < n; i++) {
		len += parts[i].len;
	}
	r = xcalloc(1, len);
	*r = request_of(node, key);
	r->n = n;
	to = (uint8_t *)(r->lens + n);
	for (size_t i = 0; i < n; i++) {
		r->lens[i] = (uint32_t)parts[i].len;
		memcpy(to, parts[i].data, parts[i].len);
		to += parts[i].len;
	}
	(void)sent(s, r, len, put_arrives, arrival_us(s));
	if (s->chaos && rng_permille(&s->store->rng, 50)) {
		r->silent = true;
		(void)sent(s, r, len, put_arrives, arrival_us(s) + 1000 * SIM_MS);
	}
	free(r);
}

/* To the nodes, every third outage looks like a slow replica. */
static bool env_lags(void *ctx)
{
	const struct sim *s = ((struct sim_node *)ctx)->sim;

	return s->store->away_until_us % 3 == 1 &&
	       s->now_us < s->store->away_until_us + 2000 * SIM_MS;
}

/* Nodes know of other outages in each other second, so that they also wait for the store. */
static enum store_state env_state(void *ctx)
{
	const struct sim *s = ((struct sim_node *)ctx)->sim;

	if (s->now_us < s->store->away_until_us && s->now_us / (1000 * SIM_MS) % 2 == 0 &&
		!env_lags(ctx)) {
		return STORE_AWAY;
	}
	return s->chaos && s->now_us < s->store->state_until_us ? s->store->state : STORE_READY;
}

/* --- get ------------------------------------------------------------------------------------ */

static void got(struct sim *s, struct sim_event *e)
{
	node_store_got(s->nodes[e->node].node, e->a, e->data, e->len);
}

static void get_arrives(struct sim *s, struct sim_event *e)
{
	const struct request *r = e->data;
	const struct part *p = find(s, &r->key, r->part);

	answer(s, r, got, p != NULL ? p->bytes : NULL, p != NULL ? p->len : 0);
}

static void env_get(void *ctx, uint64_t number, const struct store_key *key, uint32_t part)
{
	struct sim_node *n = ctx;
	struct request r = request_of(n, key);

	leave_for_a_while(n->sim);
	r.number = number;
	r.part = part;
	(void)sent(n->sim, &r, sizeof r, get_arrives, arrival_us(n->sim));
}

static void env_forget(void *ctx, uint64_t number)
{
	(void)ctx; /* the node ignores answers to this number */
	(void)number;
}

/* --- check ---------------------------------------------------------------------------------- */

static void checked(struct sim *s, struct sim_event *e)
{
	node_store_checked(s->nodes[e->node].node, e->a, e->data != NULL);
}

static void check_arrives(struct sim *s, struct sim_event *e)
{
	const struct request *r = e->data;
	const struct part *p = find(s, &r->key, r->part);

	answer(s, r, checked, p != NULL && p->len >= r->least_len ? "" : NULL, 1);
}

static void env_check(
	void *ctx, uint64_t number, const struct store_key *key, uint32_t part, uint32_t len)
{
	struct sim_node *n = ctx;
	struct request r = request_of(n, key);

	r.number = number;
	r.part = part;
	r.least_len = len;
	(void)sent(n->sim, &r, sizeof r, check_arrives, arrival_us(n->sim));
}

/* --- drop ----------------------------------------------------------------------------------- */

static void part_free(struct sim *s, struct part *p)
{
	HASH_DEL(s->store->parts, p);
	free(p->bytes);
	free(p);
}

static bool is_of(const struct part *p, const struct store_key *key)
{
	return memcmp(&p->key.key, key, sizeof *key) == 0;
}

static void drop_arrives(struct sim *s, struct sim_event *e)
{
	const struct request *r = e->data;
	struct part *p, *next;

	HASH_ITER (hh, s->store->parts, p, next) {
		if (is_of(p, &r->key) && (r->part == STORE_ALL_PARTS || r->part == p->key.part)) {
			part_free(s, p);
		}
	}
}

static void env_drop(void *ctx, const struct store_key *key, uint32_t part)
{
	struct sim_node *n = ctx;
	struct request r = request_of(n, key);

	if (n->sim->chaos && rng_permille(&n->sim->store->rng, 100)) {
		return; /* the request is lost */
	}
	r.part = part;
	(void)sent(n->sim, &r, sizeof r, drop_arrives, arrival_us(n->sim));
}

/* --- list ----------------------------------------------------------------------------------- */

static void listed(struct sim *s, struct sim_event *e)
{
	struct node *n = s->nodes[e->node].node;
	const char *missing = core_problem_detail(node_core(n), PROBLEM_STORE_MISSING);

	if (missing != NULL && strstr(missing, "job") != NULL) {
		sim_fail(s, "store", "node %" PRIu32 " misses %s", e->node, missing);
	}
	node_store_changed(n);
	node_store_listed(n, e->data, e->len / sizeof(struct stored_thing), e->a != 0);
}

static void list_arrives(struct sim *s, struct sim_event *e)
{
	struct request *r = e->data;
	struct stored_thing things[LIST_MAX];
	uint64_t *at = &s->store->listed[r->node];
	size_t n = 0;
	const struct part *p;

	for (p = s->store->parts; p != NULL && n < LIST_MAX; p = p->hh.next) {
		if (p->serial > *at && p->key.key.cluster == r->key.cluster) {
			things[n++] = p->key.key.thing;
			*at = p->serial;
		}
	}
	r->number = n == LIST_MAX;
	answer(s, r, listed, things, n * sizeof things[0]);
}

static void env_list(void *ctx, uint64_t cluster, bool first)
{
	struct sim_node *n = ctx;
	const struct store_key key = {.cluster = cluster};
	struct request r = request_of(n, &key);

	if (first) {
		n->sim->store->listed[n->id] = 0;
	}
	(void)sent(n->sim, &r, sizeof r, list_arrives, arrival_us(n->sim));
}

/* --- start and end -------------------------------------------------------------------------- */

void store_start(struct sim *s)
{
	if (!sim_has(s, WITH_STORE)) {
		return;
	}
	s->store = xcalloc(1, sizeof *s->store);
	s->store->rng.state = s->options.seed * 5 + 1;
}

void store_free(struct sim *s)
{
	struct part *p, *next;

	if (s->store == NULL) {
		return;
	}
	HASH_ITER (hh, s->store->parts, p, next) {
		part_free(s, p);
	}
	free(TAKE(s->store));
}

void store_env(struct sim_node *n)
{
	if (n->sim->store == NULL) {
		return;
	}
	n->env.store_put = env_put;
	n->env.store_get = env_get;
	n->env.store_check = env_check;
	n->env.store_forget = env_forget;
	n->env.store_drop = env_drop;
	n->env.store_list = env_list;
	n->env.store_state = env_state;
	n->env.store_lags = env_lags;
	n->options.store_inline = 0;
	n->options.store_small_value = 0;
	n->options.store_sweep_ms = SWEEP_MS;
}

/* --- checks --------------------------------------------------------------------------------- */

const void *store_bytes(struct sim *s, const struct state *st, const struct message *m)
{
	const struct store_key key = {state_cluster(st), m->stored.thing};
	const struct part *p;

	if (!is_stored(&m->stored)) {
		return m->data;
	}
	p = find(s, &key, m->stored.part);
	if (p == NULL || p->len != m->len) {
		sim_fail(s, "store",
			"message %" PRIu64 " is in the log, and part %" PRIu32 " of thing %" PRIu64
			" of %" PRIu64 " is not in the store",
			m->id, m->stored.part, m->stored.thing.number, m->stored.thing.incarnation);
	}
	return p->bytes;
}

struct core_data *store_value(struct sim *s, const struct state *st, const struct value *v)
{
	struct core_data *data = core_data_ref(v->data);
	struct data_place place;

	for (size_t i = 0; i < v->data->n; i++) {
		if (data_piece_is_away(v->data, i, &place)) {
			const struct stored *at = &place.stored;
			const struct store_key key = {state_cluster(st), at->thing};
			const struct part *p = find(s, &key, at->part);

			if (p == NULL || p->len < place.len) {
				sim_fail(s, "store",
					"value %" PRIu64 " is in the log, and part %" PRIu32
					" of thing %" PRIu64 " of %" PRIu64 " is not in the store",
					v->file, at->part, at->thing.number, at->thing.incarnation);
			}
			data_bring(&data, i, p->bytes);
		}
	}
	return data;
}

struct search {
	const struct stored_thing *thing;
	bool found;
};

static void compare(void *arg, const struct stored *what)
{
	struct search *search = arg;

	search->found |= memcmp(&what->thing, search->thing, sizeof what->thing) == 0;
}

static bool is_of_value(const struct state *st, const struct stored_thing *thing)
{
	struct search search = {.thing = thing};

	for (const struct value *v = state_values(st); v != NULL; v = v->next) {
		(void)state_value_stored(v, compare, &search);
	}
	state_history_stored(st, compare, &search);
	return search.found;
}

static bool is_spoken_of(const struct state *st, const struct stored_thing *thing)
{
	for (const struct queue *q = state_queues(st); q != NULL; q = q->next) {
		struct message m = {0};

		while (queue_message_from(q, m.id + 1, &m)) {
			if (memcmp(&m.stored.thing, thing, sizeof *thing) == 0) {
				return true;
			}
		}
	}
	return is_of_value(st, thing);
}

/* Parts are not checked one by one: a part whose drop was lost goes with the last part of its
 * thing. */
bool store_is_swept(struct sim *s, char *why, size_t size)
{
	const struct state *st = node_state(cluster_leader(s)->node);
	const struct part *p = s->store != NULL ? s->store->parts : NULL;

	while (p != NULL && is_spoken_of(st, &p->key.key.thing)) {
		p = p->hh.next;
	}
	if (p != NULL) {
		(void)snprintf(why, size,
			"thing %" PRIu64 " of %" PRIu64 " is in the store, and nobody speaks of it",
			p->key.key.thing.number, p->key.key.thing.incarnation);
	}
	return p == NULL;
}
