/*
 * store_check_test.c - a store loses parts at random, and each server counts what they belong to.
 */
#include "core/base/base.h"
#include "core/state/history/history.h"
#include "core/store/references.h"
#include "core/state/values/data.h"
#include "include/coordfs/problem.h"
#include "tests/unit/node/cache_node_fixture.h"
#include "tests/unit/node/store_fixture.h"

#define SEEDS 6u
#define PARTS_MAX 16384u
#define VALUES 5u
#define CHECK_MS 8000u   /* --check-every */
#define PROMPT_MS 1000u  /* for one check */
#define RECHECK_MS 5000u /* for the rest after a check that has found something, and the next */
#define JOB "a message that is worth the way to the store"

struct part {
	struct stored what;
	size_t len;
	size_t held; /* what the store has of it */
	bool dropped;
};

struct request {
	uint64_t node, number; /* number 0: a put */
	struct stored what;
	uint32_t len;
};

static struct {
	struct world *w;
	uint64_t random;
	uint64_t files[VALUES];
	struct part parts[PARTS_MAX];
	size_t n_parts;
	struct request requests[4 * REFERENCES_MAX];
	size_t n_requests;
	size_t n_checks;
} s;

static uint64_t draw(uint64_t below)
{
	s.random = s.random * UINT64_C(6364136223846793005) + 1442695040888963407u;
	return (s.random >> 33) % below;
}

/* --- the store ------------------------------------------------------------------------------ */

static bool is_of(const struct part *p, const struct stored_thing *thing)
{
	return p->what.thing.number == thing->number &&
	       p->what.thing.incarnation == thing->incarnation;
}

static bool has(const struct stored *what, size_t len)
{
	const struct part *p = s.parts;

	while (!is_of(p, &what->thing)) {
		p++;
	}
	return !p[what->part].dropped && p[what->part].held >= len;
}

static void note(const struct request *r)
{
	assert_true(s.n_requests < ARRAY_SIZE(s.requests));
	s.requests[s.n_requests++] = *r;
}

static void env_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	assert_true(s.n_parts + n <= PARTS_MAX);
	for (uint32_t i = 0; i < n; i++) {
		s.parts[s.n_parts++] = (struct part){{key->thing, i}, parts[i].len, parts[i].len};
	}
	note(&(struct request){((struct box *)ctx)->id, 0, {key->thing}});
}

static void env_check(
	void *ctx, uint64_t number, const struct store_key *key, uint32_t part, uint32_t len)
{
	s.n_checks++;
	note(&(struct request){((struct box *)ctx)->id, number, {key->thing, part}, len});
}

static void env_get(void *ctx, uint64_t request, const struct store_key *key, uint32_t part)
{
	fail_msg("no bytes are to be read");
}

static void env_delete(void *ctx, const struct store_key *key, uint32_t part)
{
	for (struct part *p = s.parts; p < s.parts + s.n_parts; p++) {
		p->dropped |=
			is_of(p, &key->thing) && (part == STORE_ALL_PARTS || part == p->what.part);
	}
}

static void answer_all(void)
{
	for (size_t i = 0; i < s.n_requests; i++) {
		const struct request *r = &s.requests[i];

		if (r->number != 0) {
			node_store_checked(node_at(s.w, r->node), r->number, has(&r->what, r->len));
		} else {
			node_store_put_done(node_at(s.w, r->node), &r->what.thing, ST_OK);
			flush(s.w, r->node);
		}
	}
	s.n_requests = 0;
}

static void run(unsigned ms)
{
	for (unsigned t = 0; t < ms; t += 10) {
		pass(s.w, 10);
		answer_all();
	}
}

static void connect_node(uint64_t id)
{
	struct env *env = &s.w->boxes[id].env;

	env->store_put = env_put;
	env->store_get = env_get;
	env->store_check = env_check;
	env->store_drop = env_delete;
	env->store_list = env_list;
	node_at(s.w, id)->o.check_ms = CHECK_MS;
}

static void fail_over(void)
{
	for (uint64_t id = 1; id <= 3; id++) {
		node_store_changed(node_at(s.w, id));
	}
}

/* --- work ----------------------------------------------------------------------------------- */

static void await(struct one *o)
{
	for (unsigned i = 0; i < 500 && o->answers == 0; i++) {
		run(10);
	}
	assert_answer(o, ST_OK);
}

/* Returns the public id of a single job. */
static uint64_t push(const char *queue, size_t count, uint64_t delay_ms)
{
	CLEANUP(freep) struct core_bytes *jobs = xcalloc(count, sizeof *jobs);
	const struct core_push p = {.name = name_of(queue),
		.messages = jobs,
		.n = count,
		.mode = 0600,
		.delay_ms = delay_ms};
	struct one o = {0};

	for (size_t i = 0; i < count; i++) {
		jobs[i] = (struct core_bytes){JOB, strlen(JOB)};
	}
	(void)core_queue_push(core_at(s.w, 1), &p, on_done, &o);
	await(&o);
	return o.result;
}

static const struct queue *queue_named(const char *name)
{
	return state_queue(node_at(s.w, 1)->state, name, strlen(name));
}

static void move_job(const char *queue, uint64_t id, bool requeue)
{
	const struct core_move move = {queue_named(queue)->serial, requeue, .ids = &id, .n = 1};
	struct one o = {0};

	(void)core_queue_move(core_at(s.w, 1), &move, on_done, &o);
	flush(s.w, 1);
	settle(s.w);
	assert_answer(&o, ST_OK);
	assert_int_equal(o.result, 1);
}

static void write_value(void)
{
	static char text[4 * CORE_DATA_PIECE];
	const uint64_t file = s.files[draw(VALUES)];
	struct one o;

	memset(text, 'v', sizeof text);
	text[CORE_DATA_PIECE + 1 + draw(2 * CORE_DATA_PIECE)] = '\0';
	put(s.w, 1, file, text);
	sync_begin(s.w, 1, file, &o);
	await(&o);
}

static void work(void)
{
	static const char *const queues[] = {"a", "b", "c"};

	for (unsigned i = 0; i < 12; i++) {
		if (draw(2) == 0) {
			write_value();
		} else {
			push(queues[draw(3)], 1 + draw(draw(8) == 0 ? 1500 : 5),
				draw(2) * 86400000);
		}
	}
}

static void on_history(void *arg, const struct history_answer *a)
{
	on_done(arg, a->status, 0);
}

static uint64_t make(uint64_t dir, const char *name, bool directory)
{
	const struct core_cache_create req = {
		.dir = dir, .name = name_of(name), .directory = directory, .attr.mode = 0755};
	struct one o = {0};

	o.op = core_cache_create(core_at(s.w, 1), &req, on_done, &o);
	await(&o);
	return o.result;
}

static uint64_t make_kept(const char *name)
{
	const uint64_t dir = make(CORE_CACHE_ROOT, name, true);
	struct one o = {0};

	(void)core_history_set(core_at(s.w, 1),
		&(struct history_setting){name_of(name), .keep_ms = 3600000},
		(struct history_user){.privileged = true}, on_history, &o);
	await(&o);
	return dir;
}

static void start(uint64_t seed)
{
	memset(&s, 0, sizeof s);
	s.random = seed;
	s.w = world_new(3);
	(void)settled_leader(s.w);
	elect(s.w, 1);
	for (uint64_t id = 1; id <= 3; id++) {
		connect_node(id);
	}

	const uint64_t dirs[] = {make_kept("kept"), make_kept("also"), CORE_CACHE_ROOT};

	for (size_t i = 0; i < VALUES; i++) {
		s.files[i] =
			make(dirs[i % ARRAY_SIZE(dirs)], (char[]){(char)('0' + i), '\0'}, false);
	}
}

/* --- the truth ------------------------------------------------------------------------------ */

static bool lacks(const struct core_data *d)
{
	struct data_place place;
	bool any = false;

	for (size_t i = 0; d != NULL && i < d->n; i++) {
		any |= data_piece_is_away(d, i, &place) && !has(&place.stored, place.len);
	}
	return any;
}

static void assert_reports(uint64_t id, unsigned jobs, unsigned values, unsigned former)
{
	const char *detail = core_problem_detail(core_at(s.w, id), PROBLEM_STORE_MISSING);
	char text[128] = "nothing";

	if (jobs + values + former > 0) {
		(void)snprintf(text, sizeof text, "%u job%s, %u value%s and %u former value%s",
			jobs, jobs == 1 ? "" : "s", values, values == 1 ? "" : "s", former,
			former == 1 ? "" : "s");
	}
	assert_string_equal(detail != NULL ? detail : "nothing", text);
}

/* Returns how much is missing. */
static unsigned assert_all_report_the_truth(void)
{
	const struct state *st = node_at(s.w, 1)->state;
	unsigned jobs = 0, values = 0, former = 0;

	for (const struct queue *q = state_queues(st); q != NULL; q = q->next) {
		for (struct message m = {0}; queue_message_from(q, m.id + 1, &m);) {
			jobs += !has(&m.stored, m.len);
		}
	}
	for (const struct value *v = state_values(st); v != NULL; v = v->next) {
		values += lacks(v->data);
	}
	for (const struct history *h = state_histories(st); h != NULL; h = h->hh.next) {
		for (size_t i = 0; i < h->entries.n; i++) {
			former += lacks(history_ring_at(&h->entries, i)->data);
		}
	}
	for (uint64_t id = 1; id <= 3; id++) {
		assert_reports(id, jobs, values, former);
	}
	return jobs + values + former;
}

/* --- tests ---------------------------------------------------------------------------------- */

/* Some parts of a span of time are lost or cut short. */
static void lose_some(void)
{
	const size_t from = draw(2) == 0 ? 0 : draw(s.n_parts);
	const uint64_t one_in = 1 + draw(3);

	for (struct part *p = s.parts + from; p < s.parts + s.n_parts; p++) {
		if (draw(one_in) == 0) {
			p->held = draw(2) * draw(p->len);
		}
	}
}

/* The report has no gap, also while the next check is under way. */
static void run_and_see_a_problem(unsigned ms)
{
	for (unsigned t = 0; t < ms; t += 10) {
		run(10);
		for (uint64_t id = 1; id <= 3; id++) {
			assert_non_null(
				core_problem_detail(core_at(s.w, id), PROBLEM_STORE_MISSING));
		}
	}
}

/* Checks C27. */
static void any_loss_is_counted_in_time_and_until_it_is_mended(void **state)
{
	unsigned missing = 0;

	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		start(seed);
		work();
		fail_over();
		run(PROMPT_MS);
		assert_int_equal(assert_all_report_the_truth(), 0);
		lose_some();
		if (seed % 3 == 0) {
			fail_over();
		} else if (seed % 3 == 1) {
			run(CHECK_MS);
		} else { /* only this node checks, and the others hear of it */
			crash(s.w, 3);
			restart(s.w, 3);
			connect_node(3);
			run(RECHECK_MS);
		}
		run(PROMPT_MS);
		missing += assert_all_report_the_truth();
		work();
		run(RECHECK_MS);
		if (assert_all_report_the_truth() > 0) {
			run_and_see_a_problem(RECHECK_MS);
		}
		for (struct part *p = s.parts; p < s.parts + s.n_parts; p++) {
			p->held = p->len;
		}
		run(RECHECK_MS);
		assert_int_equal(assert_all_report_the_truth(), 0);
		world_free(s.w);
	}
	assert_true(missing > SEEDS);
}

static void a_node_that_lags_misses_no_job_that_was_removed(void **state)
{
	start(0);
	push("a", 1, 0);
	run(PROMPT_MS);
	keep(s.w, 1, 3, WIRE__FRAME__BODY_RAFT);
	move_job("a", queue_first_id(queue_named("a")), false);
	assert_true(s.parts[0].dropped);
	s.n_checks = 0;
	fail_over();
	for (unsigned i = 0; i < 100; i++) {
		if (i == 30) {
			assert_int_equal(s.n_checks, 1);
			(void)release(s.w, 1, 3);
		}
		run(10);
		assert_reports(3, 0, 0, 0);
	}
	world_free(s.w);
}

/* The job moves at each moment of the check in turn, to a queue that comes earlier in the walk. */
static void a_lost_job_that_moves_is_found(void **state)
{
	for (unsigned moment = 0; moment < 16; moment++) {
		uint64_t job;

		start(0);
		push("a", 1, 0);
		push("b", REFERENCES_MAX, 0);
		job = push("a", 1, 86400000);
		run(PROMPT_MS);
		s.parts[s.n_parts - 1].held = 0;
		node_store_changed(node_at(s.w, 1));
		for (unsigned i = 0; i < moment; i++) {
			tick(s.w, 1);
			answer_all();
		}
		move_job("a", job, true);
		run(PROMPT_MS);
		assert_non_null(core_problem_detail(core_at(s.w, 1), PROBLEM_STORE_MISSING));
		world_free(s.w);
	}
}

static void an_outage_of_the_store_does_not_put_off_the_next_check(void **state)
{
	start(0);
	push("a", 1, 0);
	run(PROMPT_MS);
	s.parts[0].held = 0;
	fail_over();
	pass_coarsely(s.w, 100000); /* without an answer */
	run(PROMPT_MS);
	assert_int_equal(assert_all_report_the_truth(), 1);
	s.parts[0].held = s.parts[0].len;
	run(60000 + PROMPT_MS);
	assert_int_equal(assert_all_report_the_truth(), 0);
	world_free(s.w);
}

/* The former master has taken the bytes, and the job reaches the log after the check. */
/* Checks C27. */
static void a_loss_that_is_committed_after_the_failover_is_found(void **state)
{
	start(0);
	for (uint64_t id = 1; id <= 3; id++) {
		node_at(s.w, id)->o.check_ms = 100 * CHECK_MS;
	}
	fail_over();
	run(PROMPT_MS);
	push("a", 1, 0);
	s.parts[0].held = 0;
	run(30000);
	assert_int_equal(assert_all_report_the_truth(), 1);
	world_free(s.w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_loss_is_counted_in_time_and_until_it_is_mended),
		cmocka_unit_test(a_node_that_lags_misses_no_job_that_was_removed),
		cmocka_unit_test(a_lost_job_that_moves_is_found),
		cmocka_unit_test(an_outage_of_the_store_does_not_put_off_the_next_check),
		cmocka_unit_test(a_loss_that_is_committed_after_the_failover_is_found),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
