/*
 * bankers.c - see bankers.h.
 */
#include "tests/sim/bankers.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/base.h"
#include "core/state/values/stage.h"
#include "tests/sim/values.h"

#define ACCOUNTS 4u
#define LARGE_BYTES (2 * CORE_DATA_PIECE + 100) /* it goes to the store, and comes in two parts */

static const char *const keys[ACCOUNTS] = {"bank/a", "bank/b", "bank/branch/c", "cash"};

/* The first bytes of an account. Zeros: it does not exist. */
struct account {
	int32_t balance;
	uint32_t edition; /* counts its transfers */
	uint32_t partner; /* of the last one, */
	uint32_t partner_edition;
	uint32_t receipt; /* the edition for which it has one; 0: none */
};

struct reading {
	struct account is;
	uint64_t file, version;
};

struct banker {
	struct sim *sim;
	uint64_t node;
	uint64_t plan; /* number of the newest wake-up; others are ignored */
	enum {
		TRANSFERS,
		AUDITS,
		REWRITES,
		LINKS,
	} does;
	unsigned from, to;
	unsigned n_read;
	struct reading read[ACCOUNTS];
	bool waits;                 /* for a line, or for a change of names */
	struct core_commit *commit; /* owned, unless its node is gone; or NULL */
	bool is_between_parts;
	bool lacks_lock;
	union {
		struct account account;
		uint8_t bytes[LARGE_BYTES];
	} becomes; /* of the account `from` */
};

struct bankers {
	struct rng rng;
	struct banker on[SIM_IDS_MAX + 1];
	uint32_t shown[ACCOUNTS]; /* the edition that a node has proved to exist */
	uint64_t summed;          /* the index of the last state whose sum was checked */
};

static struct core *core_of(const struct banker *b)
{
	return node_core(b->sim->nodes[b->node].node);
}

static struct core_name name_of(const char *text)
{
	return (struct core_name){text, strlen(text)};
}

static struct account account_of(const struct core_data *data)
{
	struct account a = {0};

	(void)core_data_read(data, 0, &a, sizeof a);
	return a;
}

/* --- checks --------------------------------------------------------------------------------- */

static void check_shown(const struct sim_node *n, unsigned account, const struct account *a)
{
	uint32_t *shown = n->sim->bankers->shown;

	if (a->edition < shown[account]) {
		sim_fail(n->sim, "commits",
			"node %" PRIu64 " shows half of a transfer: edition %" PRIu32
			" of %s, after a node has shown a part of edition %" PRIu32,
			n->id, a->edition, keys[account], shown[account]);
	}
	shown[account] = a->edition;
	shown[a->partner] = MAX(shown[a->partner], a->partner_edition);
}

/* Read an account as a front-end does. ST_WAITING: `ret_dir` and `ret_name` are what it needs. */
static enum status read_account(const struct sim_node *n, unsigned account, uint64_t *ret_dir,
	struct core_name *ret_name, struct reading *ret_read)
{
	struct core_cache_info info = {.file = CORE_CACHE_ROOT};
	enum status st = ST_OK;

	for (const char *at = keys[account]; st == ST_OK && *at != '\0'; at += *at == '/') {
		*ret_dir = info.file;
		*ret_name = (struct core_name){at, strcspn(at, "/")};
		st = core_cache_find(node_core(n->node), *ret_dir, *ret_name, &info);
		at += ret_name->len;
	}
	*ret_read = st == ST_OK ? (struct reading){account_of(info.data), info.file, info.version}
				: (struct reading){{0}};
	if (st != ST_WAITING) {
		check_shown(n, account, &ret_read->is);
	}
	return st;
}

static const struct value *value_at(const struct state *st, const char *at)
{
	const struct value *v = state_value(st, CORE_CACHE_ROOT);

	for (; v != NULL && *at != '\0'; at += *at == '/') {
		const struct core_name name = {at, strcspn(at, "/")};

		v = state_value_named(st, v->file, name);
		at += name.len;
	}
	return v;
}

/* A receipt is called "ACCOUNT.EDITION". */
static void note_receipts(const struct sim_node *n)
{
	const struct value *dir = value_at(node_state(n->node), "receipts");
	uint32_t *shown = n->sim->bankers->shown;
	struct core_cache_entry e;
	uint64_t cursor = 0;

	while (dir != NULL && core_cache_next(node_core(n->node), dir->file, &cursor, &e)) {
		char text[32] = "";
		const unsigned account = *(const unsigned char *)e.name.bytes - '0';

		memcpy(text, e.name.bytes, e.name.len);
		shown[account] = MAX(shown[account], (uint32_t)strtoul(text + 2, NULL, 10));
	}
}

static void check_sum(struct sim *s, const struct state *st)
{
	int64_t sum = 0;

	for (unsigned i = 0; i < ACCOUNTS; i++) {
		const struct value *v = value_at(st, keys[i]);
		struct core_data *data = v != NULL ? store_value(s, st, v) : core_data_new();

		sum += account_of(data).balance;
		core_data_unref(data);
	}
	if (sum != 0) {
		sim_fail(s, "commits", "at index %" PRIu64 " the accounts add up to %" PRId64,
			state_index(st), sum);
	}
}

void bankers_turn(struct sim_node *n)
{
	struct bankers *all = n->sim->bankers;
	struct core_name name;
	struct reading read;
	uint64_t dir;

	if (all == NULL) {
		return;
	}
	if (!n->options.client && state_index(node_state(n->node)) > all->summed) {
		all->summed = state_index(node_state(n->node));
		check_sum(n->sim, node_state(n->node));
	}
	note_receipts(n);
	for (unsigned i = 0; i < ACCOUNTS && !node_is_closed(n); i++) {
		(void)read_account(n, i, &dir, &name, &read); /* only for its check */
	}
}

/* --- commits -------------------------------------------------------------------------------- */

static void wakes(struct sim *s, struct sim_event *e);

static void wake_within(struct banker *b, uint64_t most_us)
{
	struct sim *s = b->sim;

	sim_at(s, s->now_us + rng_magnitude(&s->bankers->rng, 20, most_us), b->node, wakes)->a =
		++b->plan;
}

static void go_on(struct banker *b)
{
	core_commit_free(TAKE(b->commit));
	b->waits = b->is_between_parts = false;
	wake_within(b, 200 * SIM_MS);
}

static void check_refusal(const struct banker *b)
{
	struct core_commit_condition found;
	bool differs = false;

	for (size_t i = 0; core_commit_found(b->commit, i, &found); i++) {
		differs = differs || found.version != b->read[i].version;
	}
	if (!differs) {
		sim_fail(b->sim, "commits", "a commit is stale, but names no other version");
	}
}

static void check_success(const struct banker *b)
{
	const struct value *v = value_at(node_state(b->sim->nodes[b->node].node), keys[b->to]);
	int64_t sum = 0;

	for (unsigned i = 0; i < ACCOUNTS; i++) {
		sum += b->read[i].is.balance;
	}
	if (b->lacks_lock || (b->does == AUDITS && sum != 0)) {
		sim_fail(b->sim, "commits", "node %" PRIu64 " commits %s", b->node,
			b->lacks_lock ? "without its lock" : "an audit with a wrong sum");
	}
	if (b->does == TRANSFERS && value_version(v) < core_commit_version(b->commit, 0)) {
		sim_fail(b->sim, "commits", "a commit answers a version that its value lacks");
	}
}

/* core_commit_fn */
static void committed(void *arg, const struct core_commit_result *result)
{
	struct banker *b = arg;

	SIM_TRACE(b->sim, b->node, "commit", "%s %s miss=%d",
		b->does == AUDITS ? "audit" : "transfer", status_name(result->status),
		(int)result->miss);
	sim_hash_u64(b->sim, result->status, result->miss);
	if (result->status == ST_OK) {
		check_success(b);
	} else if (result->miss == CORE_COMMIT_STALE) {
		check_refusal(b);
	} else if (result->status == ST_TOO_BIG || result->miss > CORE_COMMIT_NOT_HELD) {
		sim_fail(b->sim, "commits", "a commit is refused: %s, miss %d",
			status_name(result->status), (int)result->miss);
	}
	go_on(b);
}

/* A caller may leave at any moment. */
static void run(struct banker *b)
{
	struct rng *r = &b->sim->bankers->rng;

	b->lacks_lock = rng_permille(r, 30);
	if (b->lacks_lock) {
		core_commit_require_lock(b->commit, UINT64_MAX, name_of("bank"), 0);
	}
	core_commit_run(b->commit, committed, b);
	if (rng_permille(r, 100)) {
		wake_within(b, 100 * SIM_MS);
	}
}

/* The first `len` bytes of the account `from` are written already. */
static void end_transfer(struct banker *b, size_t len)
{
	const struct account was = b->read[b->from].is, other = b->read[b->to].is;
	const struct account *is = &b->becomes.account;
	const struct account to = {other.balance + was.balance - is->balance, other.edition + 1,
		b->from, is->edition, other.receipt};
	char key[32];

	core_commit_write(b->commit,
		&(struct core_commit_write){name_of(keys[b->to]), .bytes = &to, .len = sizeof to});
	core_commit_write(b->commit,
		&(struct core_commit_write){name_of(keys[b->from]), .bytes = b->becomes.bytes + len,
			.len = len > 0 ? LARGE_BYTES - len : sizeof *is, .offset = len});
	(void)snprintf(key, sizeof key, "receipts/%u.%" PRIu32, b->from, is->edition);
	core_commit_write(
		b->commit, &(struct core_commit_write){name_of(key), CORE_COMMIT_DIRECTORY});
	(void)snprintf(key, sizeof key, "receipts/%u.%" PRIu32, b->from, was.receipt);
	core_commit_remove(b->commit, name_of(key));
	run(b);
}

static const struct state *state_seen_by(struct banker *b)
{
	return node_of_core(core_of(b))->state;
}

static void check_index_before_staging(struct banker *b)
{
	const uint64_t index = core_commit_index_before_staging(core_of(b));

	for (const struct value *v = state_values(state_seen_by(b)); v != NULL; v = v->next) {
		if (v->dir != NULL && value_is_staged(v) && v->place <= index) {
			sim_fail(b->sim, "commits", "a value was staged by index %" PRIu64, index);
		}
	}
}

/* core_commit_fn */
static void staged(void *arg, const struct core_commit_result *result)
{
	struct banker *b = arg;

	check_index_before_staging(b);
	if (result->status != ST_OK || rng_permille(&b->sim->bankers->rng, 100)) {
		go_on(b);
	} else {
		b->is_between_parts = true;
		wake_within(b, 500 * SIM_MS);
	}
}

static void begin_transfer(struct banker *b)
{
	struct rng *r = &b->sim->bankers->rng;
	const struct account was = b->read[b->from].is;
	const struct account is = {was.balance - 1 - (int32_t)rng_below(r, 1000), was.edition + 1,
		b->to, b->read[b->to].is.edition + 1, was.edition + 1};

	b->becomes.account = is;
	if (rng_permille(r, 700)) {
		end_transfer(b, 0);
		return;
	}
	core_commit_write(
		b->commit, &(struct core_commit_write){name_of(keys[b->from]),
				   .bytes = b->becomes.bytes, .len = CORE_DATA_PIECE * (size_t)2});
	core_commit_stage(b->commit, staged, b);
}

/* The conditions are on all accounts, so some lines are only read. */
static void begin_commit(struct banker *b)
{
	const uint64_t blocker = core_commit_blocker(core_of(b)).node;

	if (blocker != 0 &&
		state_member_applies(state_seen_by(b), blocker) >= WIRE_FORMAT_COMMITS) {
		sim_fail(b->sim, "commits", "node %" PRIu64 " is blamed, but can commit", blocker);
	}
	if (!core_commit_is_possible(core_of(b))) {
		go_on(b);
		return;
	}
	b->commit = core_commit_new(
		core_of(b), &(struct core_commit_user){.mode = 0600, .privileged = true});
	for (unsigned i = 0; i < ACCOUNTS; i++) {
		core_commit_require(
			b->commit, &(struct core_commit_condition){name_of(keys[i]),
					   .has_version = true, .version = b->read[i].version});
	}
	(b->does == AUDITS ? run : begin_transfer)(b);
}

/* --- other changes -------------------------------------------------------------------------- */

/* core_cache_fn */
static void done(void *arg, enum status st, uint64_t file)
{
	go_on(arg);
}

/* core_cache_fn. The account gets a new version with the same bytes, which may be lost. */
static void rewrite(void *arg, enum status st, uint64_t file)
{
	struct banker *b = arg;
	const struct reading *read = &b->read[b->from];
	const struct core_cache_change change = {
		.if_version = read->version, .bytes = &read->is, .len = sizeof read->is};

	if (st == ST_OK) {
		(void)core_cache_change(core_of(b), read->file, &change, NULL); /* may be stale */
	}
	go_on(b);
}

/* A transfer moves the old account to its further name. */
static void change_names(struct banker *b)
{
	const struct core_cache_rename rename = {
		CORE_CACHE_ROOT, name_of("copy"), CORE_CACHE_ROOT, name_of("old-copy")};

	if (value_at(node_state(b->sim->nodes[b->node].node), "copy") != NULL) {
		(void)core_cache_rename(core_of(b), &rename, done, b);
	} else {
		(void)core_cache_link(
			core_of(b), b->read[b->from].file, CORE_CACHE_ROOT, rename.from, done, b);
	}
}

/* --- wake-ups ------------------------------------------------------------------------------- */

static void act(struct banker *b)
{
	b->waits = b->does >= REWRITES;
	if (b->does < REWRITES) {
		begin_commit(b);
	} else if (b->read[b->from].file == 0) {
		go_on(b);
	} else if (b->does == REWRITES) {
		(void)core_cache_want_file(core_of(b), b->read[b->from].file, true, rewrite, b);
	} else {
		change_names(b);
	}
}

/* core_cache_fn. No wait is cancelled, so their handles are not needed. */
static void read_on(void *arg, enum status st, uint64_t file)
{
	struct banker *b = arg;
	const struct sim_node *n = &b->sim->nodes[b->node];
	struct core_name name;
	uint64_t dir;

	if (st != ST_OK) {
		go_on(b);
		return;
	}
	for (; b->n_read < ACCOUNTS; b->n_read++) {
		if (read_account(n, b->n_read, &dir, &name, &b->read[b->n_read]) == ST_WAITING) {
			b->waits = true;
			(void)core_cache_want(core_of(b), dir, name, false, read_on, b);
			return;
		}
	}
	act(b);
}

static void wakes(struct sim *s, struct sim_event *e)
{
	static const unsigned weights[] = {
		[TRANSFERS] = 6, [AUDITS] = 2, [REWRITES] = 2, [LINKS] = 1};
	struct banker *b = &s->bankers->on[e->node];
	struct rng *r = &s->bankers->rng;

	if (b->plan != e->a || node_is_closed(&s->nodes[b->node])) {
		return;
	}
	if (b->is_between_parts) {
		b->is_between_parts = false;
		end_transfer(b, CORE_DATA_PIECE * (size_t)2);
	} else if (b->commit != NULL) {
		go_on(b);
	} else if (!s->values->ending) {
		b->does = rules_only_read(s, b->node)
				  ? AUDITS
				  : (unsigned)rng_weighted(r, weights, ARRAY_SIZE(weights));
		b->from = (unsigned)rng_below(r, ACCOUNTS);
		b->to = (b->from + 1 + (unsigned)rng_below(r, ACCOUNTS - 1)) % ACCOUNTS;
		b->n_read = 0;
		read_on(b, ST_OK, 0);
	}
}

/* --- the run -------------------------------------------------------------------------------- */

void bankers_start(struct sim *s)
{
	if (sim_has(s, WITH_COMMITS)) {
		s->bankers = xcalloc(1, sizeof *s->bankers);
		s->bankers->rng.state = s->options.seed * 13 + 5;
	}
}

void bankers_node_up(struct sim_node *n)
{
	struct banker *b = n->sim->bankers != NULL ? &n->sim->bankers->on[n->id] : NULL;

	if (b != NULL) {
		b->sim = n->sim;
		b->node = n->id;
		go_on(b);
	}
}

void bankers_node_gone(struct sim *s, uint64_t node)
{
	struct banker *b = s->bankers != NULL ? &s->bankers->on[node] : NULL;

	if (b != NULL) {
		b->commit = NULL;
		b->waits = false;
		b->plan++;
	}
}

bool bankers_are_well(struct sim *s, char *why, size_t size)
{
	if (s->bankers == NULL) {
		return true;
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (s->bankers->on[id].waits || s->bankers->on[id].commit != NULL) {
			(void)snprintf(why, size, "the banker on node %u has no answer", id);
			return false;
		}
	}
	for (const struct value *v = state_values(node_state(cluster_leader(s)->node)); v != NULL;
		v = v->next) {
		if (value_is_staged(v)) {
			(void)snprintf(why, size, "value %" PRIu64 " stays staged", v->file);
			return false;
		}
	}
	return true;
}
