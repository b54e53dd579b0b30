/*
 * wal_power_test.c - the power is cut at any moment of a log's life (power.h).
 *
 * The log that is left must always open. And it must be what the log was after one of the requests:
 * not before the last one that was reported as durable, nor after one that was not made yet.
 */
#include "tests/unit/io/wal_fixture.h"

#include "tests/unit/io/power.h"

#define LIVES 8 /* each begins with what a cut has left of the one before */
#define CUTS 12 /* in each life */
#define REQUESTS_MAX 4096
#define NEVER UINT64_MAX

enum kind {
	ENTRY,
	TRUNCATE, /* the last entry is `index` then */
	RESET,    /* likewise, and nothing is before it */
	VOTE,
};

struct request {
	enum kind kind;
	uint64_t index; /* VOTE: the term */
	uint64_t term;  /* VOTE: the vote */
	uint64_t gen;
	uint32_t len;
	uint64_t made; /* power_now() */
	uint64_t told; /* when it was reported as durable; NEVER: not yet */
};

struct life {
	uv_loop_t loop;
	char dir[256];
	struct wal *w;
	struct wal_recovered r;
	char error[512];
	bool closed;
	uint64_t random;
	uint64_t gen;
	uint64_t last;
	uint64_t term;
	uint64_t first; /* entries before it may be gone */
	struct request requests[REQUESTS_MAX];
	size_t n_requests;
};

static uint64_t draw(struct life *l, uint64_t below)
{
	l->random = l->random * 6364136223846793005u + 1442695040888963407u;
	return (l->random >> 33) % below;
}

/* --- the log ------------------------------------------------------------------------------------
 */

static void ask(struct life *l, struct request r)
{
	assert_true(l->n_requests < REQUESTS_MAX);
	r.made = power_now();
	r.told = NEVER;
	l->requests[l->n_requests++] = r;
}

static void tell(struct life *l, enum kind kind, uint64_t index, uint64_t other)
{
	size_t i = l->n_requests;

	do {
		assert_true(i > 0);
		i--;
	} while (l->requests[i].kind != kind || l->requests[i].index != index ||
		 (kind == ENTRY && l->requests[i].gen != other) ||
		 (kind == VOTE && l->requests[i].term != other));
	l->requests[i].told = MIN(l->requests[i].told, power_now());
}

static void entries_are_durable(void *ctx, uint64_t gen, uint64_t index)
{
	tell(ctx, ENTRY, index, gen);
}

static void vote_is_durable(void *ctx, uint64_t term, uint64_t vote)
{
	tell(ctx, VOTE, term, vote);
}

static void reset_is_done(void *ctx, uint64_t index)
{
	tell(ctx, RESET, index, 0);
}

static void disk_failed(void *ctx, int error, const char *text)
{
	fail_msg("%s", text);
}

static void is_closed(void *ctx)
{
	((struct life *)ctx)->closed = true;
}

static void open_log(struct life *l, const char *dir, bool create)
{
	const struct wal_options o = {.dir = dir,
		.segment_bytes = 32 << 10,
		.reserve_bytes = 4096,
		.batch_bytes = 8 << 10,
		.create = create};
	const struct wal_events events = {.ctx = l,
		.durable = entries_are_durable,
		.vote_durable = vote_is_durable,
		.reset_done = reset_is_done,
		.low_space = on_low,
		.failed = disk_failed};

	assert_int_equal(uv_loop_init(&l->loop), 0);
	l->closed = false;
	if (wal_open(&l->loop, &o, &events, &l->w, &l->r, l->error, sizeof l->error) < 0) {
		fail_msg("%s", l->error);
	}
}

static void close_log(struct life *l)
{
	wal_close(l->w, is_closed, l);
	while (!l->closed) {
		(void)uv_run(&l->loop, UV_RUN_ONCE);
	}
	wal_recovered_fini(&l->r);
	assert_int_equal(uv_loop_close(&l->loop), 0);
}

/* --- the life of a log ----------------------------------------------------------------------- */

/* The recovered log and vote count as the first requests, which are durable. */
static void begin(struct life *l)
{
	l->n_requests = 0;
	l->gen = 1;
	l->last = l->first = l->r.prev_index;
	l->term = l->r.term;
	ask(l, (struct request){.kind = VOTE, .index = l->r.term, .term = l->r.vote});
	ask(l, (struct request){.kind = RESET, .index = l->last});
	for (size_t i = 0; i < l->r.n_entries; i++) {
		const struct raft_entry *e = l->r.entries[i];

		ask(l, (struct request){ENTRY, e->index, e->term, 0, e->len});
		l->last = e->index;
	}
	for (size_t i = 0; i < l->n_requests; i++) {
		l->requests[i].made = l->requests[i].told = 0;
	}
}

static void wait_for_the_disk(struct life *l)
{
	const struct request *r = &l->requests[l->n_requests - 1];

	while (r->told == NEVER && r->kind != TRUNCATE) {
		(void)uv_run(&l->loop, UV_RUN_ONCE);
	}
}

static void append_entries(struct life *l, size_t n)
{
	struct raft_entry *entries[32];

	assert_true(n <= ARRAY_SIZE(entries));
	for (size_t i = 0; i < n; i++) {
		uint32_t len = (uint32_t)draw(l, draw(l, 20) == 0 ? 12000 : 700);

		l->last++;
		ask(l, (struct request){ENTRY, l->last, l->term, l->gen, len});
		entries[i] = raft_entry_new(l->last, l->term, RAFT_COMMAND, NULL, len);
		payload(l->last, l->term, len, entries[i]->data);
	}
	wal_append(l->w, l->gen, entries, n);
	wal_go(l->w);
	for (size_t i = 0; i < n; i++) {
		raft_entry_unref(entries[i]);
	}
}

static void vote(struct life *l)
{
	uint64_t whom = draw(l, 3);

	l->term++;
	ask(l, (struct request){.kind = VOTE, .index = l->term, .term = whom});
	wal_save_vote(l->w, l->term, whom);
}

static void replace_some(struct life *l)
{
	if (l->last > l->first + 5) {
		vote(l);
		l->last -= 1 + draw(l, MIN(l->last - l->first - 2, 30));
		ask(l, (struct request){.kind = TRUNCATE, .index = l->last});
		wal_truncate(l->w, l->last + 1);
		l->gen++;
		append_entries(l, 1 + draw(l, 5));
	}
}

static void start_over(struct life *l)
{
	l->last += 1 + draw(l, 50);
	l->first = l->last;
	ask(l, (struct request){.kind = RESET, .index = l->last, .term = l->term});
	wal_reset(l->w, l->last, l->term);
	l->gen++;
}

static void compact(struct life *l)
{
	wait_for_the_disk(l);
	if (l->last > l->first + 40) {
		l->first = l->last - 1 - draw(l, 30);
		wal_compact(l->w, l->first + 1);
	}
}

static void live(struct life *l)
{
	for (uint64_t steps = 5 + draw(l, 40); steps > 0; steps--) {
		switch (draw(l, 24)) {
		case 0:
			start_over(l);
			break;
		case 1:
		case 2:
			vote(l);
			break;
		case 3:
		case 4:
			replace_some(l);
			break;
		case 5:
		case 6:
			compact(l);
			break;
		default:
			append_entries(l, 1 + draw(l, 25));
			if (draw(l, 2) == 0) {
				wait_for_the_disk(l);
			}
			break;
		}
	}
}

/* --- what a cut leaves --------------------------------------------------------------------------
 */

/* The log after the first `n` requests. */
struct expected {
	uint64_t base;
	uint64_t last;
	const struct request *entry[MODEL_MAX];
};

static void follow(struct expected *x, const struct request *r)
{
	if (r->kind == VOTE) {
		return;
	}
	x->last = r->index;
	if (r->kind == RESET) {
		x->base = r->index;
	} else if (r->kind == ENTRY) {
		assert_true(r->index < MODEL_MAX);
		x->entry[r->index] = r;
	}
}

static bool is_entry(const struct raft_entry *e, const struct request *r)
{
	CLEANUP(freep) uint8_t *data = xmalloc((size_t)r->len + 1);

	payload(r->index, r->term, r->len, data);
	return e->index == r->index && e->term == r->term && e->len == r->len &&
	       memcmp(e->data, data, r->len) == 0;
}

static bool is_log(const struct wal_recovered *r, const struct expected *x, uint64_t first)
{
	if (r->prev_index + r->n_entries != x->last || r->prev_index > MAX(x->base, first)) {
		return false;
	}
	for (uint64_t i = MAX(x->base, r->prev_index) + 1; i <= x->last; i++) {
		if (!is_entry(r->entries[i - r->prev_index - 1], x->entry[i])) {
			return false;
		}
	}
	return true;
}

static bool has_vote(const struct life *l, const struct wal_recovered *r, uint64_t at)
{
	bool possible = false;

	for (size_t i = 0; i < l->n_requests && l->requests[i].made <= at; i++) {
		const struct request *v = &l->requests[i];

		if (v->kind == VOTE) {
			possible = (possible && v->told > at) ||
				   (v->index == r->term && v->term == r->vote);
		}
	}
	return possible;
}

static bool has_log(const struct life *l, const struct wal_recovered *r, uint64_t at)
{
	static struct expected x;
	size_t least = 0;

	x.base = x.last = 0;
	for (size_t i = 0; i < l->n_requests; i++) {
		least = l->requests[i].told <= at ? i : least;
	}
	for (size_t i = 0; i < l->n_requests && l->requests[i].made <= at; i++) {
		follow(&x, &l->requests[i]);
		if (i >= least && is_log(r, &x, l->first)) {
			return true;
		}
	}
	return false;
}

static void cut_into(const char *dir, uint64_t at, uint64_t seed)
{
	assert_int_equal(sh("rm -rf '%s' && mkdir -p '%s/log'", dir, dir), 0);
	power_cut(at, seed, dir);
}

static void check_cut(struct life *l, uint64_t end)
{
	struct life *after = xcalloc(1, sizeof *after);
	uint64_t seed = draw(l, UINT32_MAX);
	uint64_t at = draw(l, 4) == 0 ? draw(l, end) : power_busy_moment(seed);

	(void)snprintf(after->dir, sizeof after->dir, "%.200s.cut", l->dir);
	cut_into(after->dir, at, seed);
	open_log(after, after->dir, false);
	if (!has_log(l, &after->r, at) || !has_vote(l, &after->r, at)) {
		fail_msg("after a cut at %" PRIu64 " of %" PRIu64 " the log ends at %" PRIu64
			 ", and the vote is of term %" PRIu64,
			at, end, after->r.prev_index + after->r.n_entries, after->r.term);
	}
	close_log(after);
	free(after);
}

static void everything_reported_survives_a_power_cut(void **state)
{
	struct life *l = xcalloc(1, sizeof *l);
	const char *tmp = getenv("TMPDIR");
	const char *seed = getenv("COORDFS_SEED");

	(void)state;
	l->random = seed == NULL ? 1 : strtoull(seed, NULL, 10);
	(void)snprintf(
		l->dir, sizeof l->dir, "%.200s/wal-power-XXXXXX", tmp != NULL ? tmp : "/var/tmp");
	assert_non_null(mkdtemp(l->dir));
	open_log(l, l->dir, true);
	close_log(l);
	for (unsigned i = 0; i < LIVES; i++) {
		uint64_t end;

		power_refuses_dsync = i % 3 == 2;
		power_record(l->dir);
		open_log(l, l->dir, false);
		begin(l);
		live(l);
		end = power_now();
		power_stop();
		for (unsigned j = 0; j < CUTS; j++) {
			check_cut(l, end);
		}
		wait_for_the_disk(l);
		close_log(l);
		cut_into(l->dir, power_busy_moment(draw(l, UINT32_MAX)), draw(l, UINT32_MAX));
	}
	power_fini();
	assert_int_equal(sh("rm -rf '%s' '%s.cut'", l->dir, l->dir), 0);
	free(l);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(everything_reported_survives_a_power_cut),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
