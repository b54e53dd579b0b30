/*
 * tour_queues.c - the tours of a queue with three jobs, and of a job under a lease.
 *
 * They keep out of the runs of jobs.h, whose checks get weaker with each queue that is removed.
 */
#include "tests/sim/tours.h"

#define JOBS 3u
#define TIMEOUT_MS 3600000u /* longer than any run */
#define POP_LEASE_MS 4711u

static const struct core_bytes jobs[JOBS] = {{"a", 1}, {"bb", 2}, {"ccc", 3}};
static const struct core_worker worker = {.pid = 4711, .name = "tourist", .machine = 42};

static struct core_queue_info info_of(const struct tour *t)
{
	struct core_queue_info info;

	TOUR_CHECK(t, core_queue_info(t->core, t->queue, &info) && tour_is_named(t, info.name));
	return info;
}

static struct core_message message_of(const struct tour *t)
{
	struct core_message m;

	TOUR_CHECK(t, core_pop_message(t->core, t->pop, &m));
	TOUR_CHECK(t, m.public_id - t->id < JOBS && m.len == jobs[m.public_id - t->id].len);
	return m;
}

/* core_pop_fn */
static void popped(void *tour, enum status st)
{
	struct tour *t = tour;

	t->pop = st == ST_OK ? t->pop : NULL;
	tour_done(t, st);
}

static void pop(struct tour *t)
{
	t->pop = core_queue_pop(t->core, t->queue, true, popped, t);
	core_pop_backdate(t->pop, t->serial);
	core_pop_set_worker(t->pop, &worker);
}

static void leave_message(struct tour *t)
{
	if (t->pop != NULL) {
		core_pop_return(t->core, TAKE(t->pop));
	}
}

/* --- a queue ---------------------------------------------------------------------------------- */

static void count_call(void *tour)
{
	((struct tour *)tour)->calls++;
}

static void create(struct tour *t)
{
	t->watch = (struct core_watch){count_call, t};
	core_queue_watch_name(t->core, t->name, &t->watch);
	(void)core_queue_create_for(
		t->core, &(struct core_push){.name = t->name, .mode = 0640}, tour_answered, t);
}

static void protect(struct tour *t)
{
	struct core_data_usage usage;
	struct core_queue_info info;
	unsigned listed = 0;

	t->queue = t->result;
	TOUR_CHECK(t, t->calls == 1);
	TOUR_CHECK(t, info_of(t).attr.mode == 0640);
	TOUR_CHECK(t, core_may_queue(t->core, VERB_TAKE, t->queue));
	for (uint64_t cursor = 0; core_queue_next(t->core, &cursor, &info);) {
		listed += info.queue == t->queue;
	}
	TOUR_CHECK(t, listed == 1);
	core_data_usage(t->core, &usage);
	TOUR_CHECK(t, usage.queues >= 1);
	(void)core_queue_set_attr(t->core, t->queue,
		&(struct core_queue_attr){.timeout_ms = TIMEOUT_MS, .protect = true},
		CORE_QUEUE_SET_TIMEOUT | CORE_QUEUE_SET_PROTECT, tour_answered, t);
}

static void pop_nothing(struct tour *t)
{
	t->pop = core_queue_pop(t->core, t->queue, false, popped, t);
	core_pop_note_withheld(t->pop, &t->withheld);
}

static void push(struct tour *t)
{
	TOUR_CHECK(t, !t->withheld.for_rate && !t->withheld.for_machine);
	core_queue_watch(t->core, t->queue, &t->watch);
	(void)core_queue_push_after(t->core, &(struct core_push){t->queue, t->name, jobs, JOBS},
		core_push_mark_now(t->core), tour_answered, t);
}

static void look(struct tour *t)
{
	t->id = t->result;
	TOUR_CHECK(t, t->calls == 2);
	t->look = core_queue_look(t->core,
		&(struct core_listing){t->queue, .until = UINT64_MAX, .count = 10, .bytes = 100},
		tour_done, t);
}

static void check_page(struct tour *t)
{
	const struct core_page *page = core_look_page(t->look);

	TOUR_CHECK(t, page != NULL && (page->n == JOBS || page->more));
	for (size_t i = 0; i < page->n; i++) {
		const struct core_message *m = &page->messages[i];

		TOUR_CHECK(t, m->public_id == t->id + i && m->len == jobs[i].len);
		TOUR_CHECK(t, memcmp(m->data, jobs[i].data, m->len) == 0);
	}
	core_look_end(t->core, TAKE(t->look));
	tour_go_on(t);
}

/* core_batch_fn */
static void is_cancelled(void *sim)
{
	sim_fail(sim, "tour", "a cancelled batch is answered");
}

/* The jobs of the batch go back, and later steps need them. */
static void hold(struct tour *t)
{
	struct core_batch *batch;
	uint64_t left_ms;

	TOUR_CHECK(t, message_of(t).public_id == t->id);
	TOUR_CHECK(t, core_pop_machine(t->pop) == worker.machine);
	TOUR_CHECK(t, core_pop_time_left(t->core, t->pop, &left_ms));
	TOUR_CHECK(t, left_ms > TIMEOUT_MS / 2 && left_ms <= TIMEOUT_MS);
	core_pop_set_lease(t->core, t->pop, &(struct core_pop_lease){POP_LEASE_MS});
	batch = core_pop_more(t->core, t->pop, JOBS, 100, is_cancelled, t->node->sim);
	if (batch != NULL) {
		core_batch_cancel(batch);
	}
	tour_go_on(t);
}

/* core_count_fn. The owner hears of the worker within a second. */
static void worker_found(void *tour, enum status st, const struct core_queue_counts *counts)
{
	struct tour *t = tour;

	if (st != ST_OK) {
		tour_done(t, st);
		return;
	}
	TOUR_CHECK(t, counts->in_flight <= JOBS);
	tour_await(t, counts->n_workers > 0 && counts->workers[0].id == t->id &&
			      counts->workers[0].node == t->node->id &&
			      counts->workers[0].worker.pid == worker.pid);
}

static void await_worker_of_job(struct tour *t)
{
	(void)core_queue_worker_of(t->core, t->queue, t->id, worker_found, t);
}

static void await_among_workers(struct tour *t)
{
	(void)core_queue_workers(t->core, t->queue, worker_found, t);
}

static void bury(struct tour *t)
{
	TOUR_CHECK(t, core_queue_last_dead(t->core, t->queue) == 0);
	core_pop_bury(t->core, TAKE(t->pop));
	(void)core_queue_catch_up(t->core, tour_answered, t);
}

static void check_dead_letter(struct tour *t)
{
	struct core_queue_info dead;

	TOUR_CHECK(t, core_queue_dead_letters(t->core, t->queue, &dead) && dead.depth == 1);
	TOUR_CHECK(t, core_queue_last_dead(t->core, t->queue) == dead.last_id);
	TOUR_CHECK(t, info_of(t).depth == JOBS - 1);
	(void)core_queue_catch_up_if_connected(t->core, tour_answered, t);
}

static void acknowledge(struct tour *t)
{
	TOUR_CHECK(t, message_of(t).deliveries == 1);
	core_pop_leave(t->core, t->pop);
	TOUR_CHECK(t, info_of(t).leaving == 1);
	core_pop_ack(t->core, TAKE(t->pop));
	tour_go_on(t);
}

static void await_one_job(struct tour *t)
{
	tour_await(t, info_of(t).depth == 1);
}

static void remove_job(struct tour *t)
{
	const uint64_t id = message_of(t).public_id;
	const struct core_move move = {t->queue, .ids = &id, .n = 1};

	TOUR_CHECK(t, !core_pop_is_removed(t->core, t->pop));
	TOUR_CHECK(t, core_queue_move_part(t->core, &move) == 1);
	(void)core_queue_move(t->core, &move, tour_answered, t);
}

static void check_removed(struct tour *t)
{
	struct core_message m;

	TOUR_CHECK(t, t->result == 1);
	TOUR_CHECK(t, !core_pop_message(t->core, t->pop, &m));
	TOUR_CHECK(t, core_pop_is_removed(t->core, t->pop));
	leave_message(t);
	tour_go_on(t);
}

/* core_count_fn */
static void pause_found(void *tour, enum status st, const struct core_queue_counts *counts)
{
	if (st == ST_OK) {
		tour_await(
			tour, counts->expected && counts->pausing == 1 && counts->in_flight == 0);
	} else {
		tour_done(tour, st);
	}
}

/* core_count_fn */
static void is_forgotten(void *sim, enum status st, const struct core_queue_counts *counts)
{
	sim_fail(sim, "tour", "a forgotten count is answered");
}

static void await_pause(struct tour *t)
{
	core_queue_expect_worker(t->core, t->queue, worker.machine);
	core_queues_expect_worker(t->core, &(struct core_wanted){{t->queue}, 1}, worker.machine);
	core_queue_note_pause(t->core, t->queue, &worker, TIMEOUT_MS);
	core_queue_note_return(t->core, t->queue, 1, (struct core_bytes){"no tool", 7});
	core_queue_count_forget(
		t->core, core_queue_count(t->core, t->queue, is_forgotten, t->node->sim));
	(void)core_queue_count(t->core, t->queue, pause_found, t);
}

static void drop_line(struct tour *t)
{
	core_queue_count_dropped_line(t->core, t->queue);
	(void)core_queue_remove(t->core, t->name, t->queue, tour_answered, t);
}

static void delete_queue(struct tour *t)
{
	TOUR_CHECK(t, info_of(t).dropped_lines == 1);
	core_report_burst(t->core, t->queue, &(struct core_task){worker.pid}, JOBS);
	(void)core_queue_delete(t->core, t->name, t->queue, tour_answered, t);
}

static void check_deleted(struct tour *t)
{
	struct core_queue_info info;

	TOUR_CHECK(t, !core_queue_info(t->core, t->queue, &info));
	tour_go_on(t);
}

const struct tour_kind tour_of_queues = {"queues",
	(const struct tour_step[]){{create}, {protect}, {pop_nothing, ST_BUSY}, {push}, {look},
		{check_page}, {pop}, {hold}, {await_worker_of_job}, {await_among_workers}, {bury},
		{check_dead_letter}, {pop}, {acknowledge}, {await_one_job}, {pop}, {remove_job},
		{check_removed}, {await_pause}, {drop_line, ST_DENIED}, {delete_queue},
		{check_deleted}, {NULL}},
	.bars = WITH_QUEUES, .leave = leave_message};

/* core_leased_pop_fn */
static void return_inherited(
	void *node, struct core_pop *inherited, uint64_t queue, const struct core_pop_lease *lease)
{
	struct sim_node *n = node;

	if (lease->ttl_ms != POP_LEASE_MS) {
		sim_fail(n->sim, "tour", "the takeover has changed the lease of a message");
	}
	core_pop_return(node_core(n->node), inherited);
}

void tours_taken_over(struct sim_node *n)
{
	if (sim_has(n->sim, WITH_TOURS)) {
		core_pops_leased(node_core(n->node), return_inherited, n);
	}
}

/* --- a job under a lease ---------------------------------------------------------------------- */

static void push_one(struct tour *t)
{
	t->queue = t->result;
	(void)core_queue_push(
		t->core, &(struct core_push){t->queue, t->name, jobs, 1}, tour_answered, t);
}

static void make_lease(struct tour *t)
{
	t->id = t->result;
	(void)core_lease_renew(t->core, tour_new_lease(t), true, tour_leased, t);
}

static void pop_for_lease(struct tour *t)
{
	pop(t);
	core_pop_for_lease(t->pop);
}

static struct core_taking *give_to_lease(struct tour *t, core_taking_fn *done)
{
	TOUR_CHECK(t, message_of(t).deliveries == 1);
	return core_pop_to_lease(t->core, TAKE(t->pop),
		&(struct core_lease_take){t->lease.serial, 0, t->name, {{t->queue}, 1}}, done, t);
}

/* core_taking_fn, core_forward_fn */
static void is_abandoned(void *tour, enum status st)
{
	const struct tour *t = tour;

	sim_fail(t->node->sim, "tour", "a forgotten call is answered with %s", status_name(st));
}

/* The next pop shows that the job has gone back, and that no failure was counted. */
static void forget_taking(struct tour *t)
{
	core_taking_forget(give_to_lease(t, is_abandoned));
	tour_go_on(t);
}

static void take(struct tour *t)
{
	(void)give_to_lease(t, tour_done);
}

static bool is_refused(void *tour, uint64_t bearer, struct core_name queue)
{
	return tour_is_named(tour, queue);
}

/* Likewise. */
static void refuse_lease(struct tour *t)
{
	core_leased_messages_review(t->core, is_refused, t);
	tour_go_on(t);
}

static void forget_receipt(struct tour *t)
{
	const struct core_receipt receipt = {CORE_RECEIPT_RENEW, t->name, &t->id, 1};
	struct core_receipt_result result = {0};
	struct core_forward *forward =
		core_receipt_forward(t->core, 0, &receipt, &result, is_abandoned, t);

	if (forward != NULL) {
		core_forward_forget(t->core, forward);
	}
	tour_go_on(t);
}

const struct tour_kind tour_of_leased_messages = {"leased messages",
	(const struct tour_step[]){{create}, {push_one}, {make_lease}, {pop_for_lease},
		{forget_taking}, {pop_for_lease}, {take}, {refuse_lease}, {pop}, {forget_receipt},
		{acknowledge}, {NULL}},
	.bars = WITH_QUEUES, .leave = leave_message};
