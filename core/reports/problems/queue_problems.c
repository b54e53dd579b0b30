/*
 * queue_problems.c - the rules that find problems of queues, and the questions to their owners.
 */
#include "core/queues/queues.h"
#include "core/reports/problems/problem_rules.h"
#include "core/state/access.h"
#include "core/state/backlog/damage.h"

#define ASK_EVERY_MS 3000u
/* A client asks for so long after its problems were read: more than between two scrapes. */
#define READ_MS 70000u
#define PENDING_MS 1000u /* for the first answers; arbitrary */
#define ASKED_MAX 100u   /* queues; each costs a frame to its owner */
/* Without a timeout, a job counts as hung after so many times --worry-after. Arbitrary. */
#define HUNG_WORRIES UINT64_C(10)
#define RATE_TURNS 4u         /* arbitrary */
#define NOTES 4u              /* of a long run, in each --worry-after; arbitrary */
#define FORMAT_WITH_NOTES 13u /* an owner that lacks it notes no long run */

/* Has the first message waited for long? Nobody is meant to read dead letters, or delayed
 * messages. */
static bool is_old(const struct node *n, const struct queue *q)
{
	return q->messages.depth > 0 && !queue_is_dead_letters(q) && q->of == NULL &&
	       is_long_ago(n, queue_oldest_unix_ms(n, q));
}

static struct problem of_queue(enum core_problem what, const struct queue *q)
{
	return (struct problem){.what = what, .name = {q->name, q->name_len}};
}

/* A job within the timeout of its queue is well. A long one is critical only if no timeout will end
 * it, and it holds up others: all workers have one, and messages wait. */
static void find_long_job(const struct problems *p, const struct queue *q,
	const struct core_queue_counts *counts, const struct core_queue_worker *w)
{
	const struct node *n = p->node;
	const uint64_t waiting = q->messages.depth - MIN(counts->in_flight, q->messages.depth);
	struct problem found = of_queue(PROBLEM_LONG_JOB, q);
	char machine[STATE_HOST_MAX + 1], job[STATE_HOST_MAX + 128];

	if (w->age_ms < MAX(n->o.worry_ms, q->attr.timeout_ms)) {
		return;
	}
	found.worker = w->worker.name[0] != '\0' ? &w->worker : NULL;
	(void)snprintf(job, sizeof job, "a worker on %s has had message %" PRIu64 " for %s",
		problems_machine(n, w->node, machine), w->id, span_of(w->age_ms).text);
	if (q->attr.timeout_ms == 0 && counts->consumers == 0 &&
		counts->newest_ms >= HUNG_WORRIES * n->o.worry_ms && waiting > q->n_retrying &&
		!q->attr.paused && !queue_waits_for_rate(n, q)) {
		found.what = PROBLEM_QUEUE_STUCK;
		problems_add(p, found, "nothing completes: %" PRIu64 " %s, and %s", waiting,
			waiting == 1 ? "message waits" : "messages wait", job);
	} else {
		problems_add(p, found, "%s", job);
	}
}

static uint64_t waited_ms(const struct node *n, const struct queue *q)
{
	const uint64_t since_ms = q->failing.waiting_unix_ms != 0 ? q->failing.waiting_unix_ms
								  : queue_oldest_unix_ms(n, q);

	return since_ms != 0 ? n->unix_ms - MIN(since_ms, n->unix_ms) : 0;
}

static bool has_jobs_to_do(const struct queue *q)
{
	return queue_undone(q) > 0 && !q->attr.paused && !queue_is_dead_letters(q) && q->of == NULL;
}

/* The time between two deliveries that the rate asks for. */
static uint64_t turn_ms(const struct queue *q)
{
	return q->attr.rate != 0 ? DAY_MS / MAX(rate_per_day(q->attr.rate), 1) : 0;
}

/* A slow rate explains the wait only until it has allowed a few deliveries. */
static bool is_excused_by_rate(const struct node *n, const struct queue *q)
{
	return queue_waits_for_rate(n, q) &&
	       waited_ms(n, q) < n->o.worry_ms + RATE_TURNS * turn_ms(q);
}

/* Have jobs waited for long, and none was done? A job that has come back from a delay looks new. */
static bool may_be_stalled(const struct node *n, const struct queue *q)
{
	return has_jobs_to_do(q) && waited_ms(n, q) >= n->o.worry_ms &&
	       (failing_has_setbacks(&q->failing) || is_old(n, q)) && !is_excused_by_rate(n, q);
}

/* Have failures gone on for long, without a success? Each of the runs may be long. */
static bool keeps_failing(const struct node *n, const struct queue *q)
{
	const struct failing *f = &q->failing;

	return f->count > 1 && f->last_unix_ms >= f->first_unix_ms + n->o.worry_ms &&
	       has_jobs_to_do(q);
}

/* What the owner of a queue has said. */
struct activity {
	struct core_queue_counts counts;
	struct core_queue_worker slowest;
	uint64_t age_ms; /* of this knowledge */
};

static bool is_unread(const struct activity *a)
{
	return a->counts.in_flight == 0 && a->counts.consumers == 0 && !a->counts.expected;
}

/* For how long has the oldest job been running? 0: none is. */
static uint64_t run_ms(const struct activity *a)
{
	return a->counts.in_flight > 0 ? a->slowest.age_ms + a->age_ms : 0;
}

/* The rule for the result: jobs had waited for --worry-after without a success before any present
 * run began. A long run excuses itself, because its notes restart the wait: failing_note_run(). */
static bool is_stalled(const struct node *n, const struct queue *q, const struct activity *a)
{
	const uint64_t worry_ms = n->o.worry_ms;

	if (!may_be_stalled(n, q) || waited_ms(n, q) < worry_ms + a->age_ms) {
		return false;
	}
	if (q->failing.waiting_unix_ms == 0) { /* this client does not hear of successes */
		return is_unread(a);
	}
	if (run_ms(a) >= worry_ms && members_lacking(n, FORMAT_WITH_NOTES) != 0) {
		return false;
	}
	return waited_ms(n, q) >= worry_ms + run_ms(a);
}

static void add_failing(const struct problems *p, const struct queue *q)
{
	const struct failing *f = &q->failing;
	const uint64_t to_retry = queue_to_retry(q);
	struct problem found = of_queue(PROBLEM_QUEUE_FAILING, q);

	found.job = f->last_id;
	if (f->count == 0) {
		found.advice =
			"repair what the jobs wait for. If they are meant to wait, run `coordctl "
			"queue pause NAME`";
		problems_add(p, found, "its workers put jobs off, and none was done in %s",
			span_of(waited_ms(p->node, q)).text);
		return;
	}
	problems_add(p, found, "%" PRIu64 " %s and no success in %s; %" PRIu64 " %s for a retry",
		f->count, f->count == 1 ? "failure" : "failures",
		span_since(p->node, MIN(f->first_unix_ms, p->node->unix_ms - waited_ms(p->node, q)))
			.text,
		to_retry, to_retry == 1 ? "job waits" : "jobs wait");
}

/* The queue is stalled, and its first message is old. Retry delays are left to queue_failing, and
 * so is a setback until the next run is overdue. Returns whether it has found a problem. */
static bool find_stuck(const struct problems *p, const struct queue *q, const struct activity *a)
{
	const struct node *n = p->node;
	const struct failing *f = &q->failing;
	const uint64_t setback_unix_ms = MAX(f->last_unix_ms, f->put_off_unix_ms);
	const uint64_t depth = q->messages.depth;
	const char *messages = depth == 1 ? "message" : "messages";
	const struct span oldest = span_since(n, queue_oldest_unix_ms(n, q));
	struct problem found = of_queue(PROBLEM_QUEUE_STUCK, q);

	found.job = f->last_id;
	if (is_unread(a)) {
		problems_add(p, found, "nobody reads it: %" PRIu64 " %s, waiting for up to %s",
			depth, messages, oldest.text);
		return true;
	}
	if (depth > q->n_retrying && is_long_ago(n, setback_unix_ms + turn_ms(q) + run_ms(a))) {
		found.advice = "see why in the logs of its workers, which `coordctl queue workers "
			       "NAME` lists. If they are busy with other queues, start more";
		problems_add(p, found,
			"its workers finish no job: %" PRIu64 " %s, waiting for up to %s", depth,
			messages, oldest.text);
		return true;
	}
	return false;
}

/* The causes only choose the name of the problem and its advice. */
static void find_undone_jobs(const struct problems *p, const struct queue *q)
{
	const struct node *n = p->node;
	struct activity a = {.age_ms = queue_counts_age_ms(n, q->serial)};
	const bool is_known = queue_known_counts(n, q->serial, &a.counts, &a.slowest);
	const bool stalled = is_known && is_stalled(n, q, &a);
	const bool runs = is_known && a.counts.in_flight > 0;
	/* One bad job beside a long one says nothing about the queue. */
	const bool has_long_job = runs && run_ms(&a) >= n->o.worry_ms;

	if ((stalled && failing_has_setbacks(&q->failing)) ||
		(keeps_failing(n, q) && (queue_to_retry(q) > 1 || (runs && !has_long_job)))) {
		add_failing(p, q);
	}
	if (!is_old(n, q) || (stalled && find_stuck(p, q, &a))) {
		return;
	}
	if (runs) {
		find_long_job(p, q, &a.counts, &a.slowest);
	}
}

static void add_lost(const struct problems *p, const struct queue *q, const struct damage *lost)
{
	const struct problem found = of_queue(PROBLEM_MESSAGES_LOST, q);
	const char *effect = q->of == NULL ? ": the queue stops there" : "";
	const uint64_t total = damage_count_lost(q);

	if (total > lost->count) {
		problems_add(p, found,
			"no node can read the %" PRIu64 " messages in several places, the first of "
			"which is %" PRIu64 "%s",
			total, lost->first_id, effect);
	} else if (lost->count == 1) {
		problems_add(p, found, "no node can read message %" PRIu64 "%s",
			queue_public_id(q, lost->first_id), effect);
	} else {
		problems_add(p, found,
			"no node can read the %" PRIu64 " messages from %" PRIu64 " to %" PRIu64
			"%s",
			lost->count, lost->first_id, lost->last_id, effect);
	}
}

static void find_queue(const struct problems *p, const struct queue *q)
{
	const struct node *n = p->node;
	const uint64_t depth = q->messages.depth;
	const char *messages = depth == 1 ? "message" : "messages";
	struct damage lost;

	if (damage_first_lost(q, &lost)) {
		add_lost(p, q, &lost);
	}
	if (depth > 0 && queue_is_dead_letters(q)) {
		struct problem found = of_queue(PROBLEM_DEAD_LETTERS, q);

		found.name.len -= sizeof CORE_QUEUE_DEAD - 1;
		problems_add(p, found, "%" PRIu64 " %s %s failed too often", depth, messages,
			depth == 1 ? "has" : "have");
	}
	if (queue_lacks_results(n, q)) {
		problems_add(p, of_queue(PROBLEM_RESULTS_DROPPED, q),
			"its oldest finished jobs were dropped for room; the others take %" PRIu64
			" KiB",
			q->finished.bytes >> 10);
	}
	if (q->attr.paused && is_old(n, q)) {
		problems_add(p, of_queue(PROBLEM_QUEUE_PAUSED, q),
			"paused for %s, with %" PRIu64 " %s", span_since(n, q->paused_unix_ms).text,
			depth, messages);
	}
	find_undone_jobs(p, q);
}

static bool is_suspect(const struct node *n, const struct queue *q)
{
	return is_old(n, q) || may_be_stalled(n, q) || keeps_failing(n, q);
}

/* turns_filter_fn */
static bool may_have_problem(const void *n, const void *queue)
{
	const struct queue *q = queue;
	struct damage lost;

	return queue_lacks_results(n, q) || is_suspect(n, q) ||
	       (q->messages.depth > 0 && (queue_is_dead_letters(q) || damage_first_lost(q, &lost)));
}

void problems_find_queues(const struct problems *p)
{
	CLEANUP(turns_fini) struct turns queues = {0};

	turns_add_queues(&queues, p->node->state, EXAMINED_MAX, may_have_problem, p->node);
	turns_choose(&queues, SIZE_MAX);
	for (size_t i = 0; i < queues.n; i++) {
		find_queue(p, queues.at[i].object);
	}
	p->found->cut = p->found->cut || queues.cut;
}

/* A client leaves the queues of other teams to the servers. A turns_filter_fn. */
static bool needs_question(const void *arg, const void *queue)
{
	const struct node *n = arg;
	const struct queue *q = queue;
	struct access lacks;

	return is_suspect(n, q) && queue_owner(n, q->serial) != n->o.raft.id &&
	       (access_queue(n->rights, VERB_READ, q, &lacks) ||
		       access_queue(n->rights, VERB_PUSH, q, &lacks));
}

static void find_questions(const struct node *n, struct turns *queues)
{
	turns_add_queues(queues, n->state, EXAMINED_MAX, needs_question, n);
	turns_choose(queues, ASKED_MAX);
}

/* For how long has the oldest job of a queue that this node owns been running? 0: none is. */
static uint64_t running_ms(const struct node *n, const struct queue *q)
{
	struct core_queue_worker slowest;
	struct core_queue_counts counts;

	return queue_known_counts(n, q->serial, &counts, &slowest) && counts.in_flight > 0
		       ? slowest.age_ms
		       : 0;
}

/* turns_filter_fn */
static bool needs_note(const void *arg, const void *queue)
{
	const struct node *n = arg;
	const struct queue *q = queue;

	return is_old(n, q) && n->unix_ms >= q->failing.running_unix_ms + n->o.worry_ms / NOTES &&
	       queue_owner(n, q->serial) == n->o.raft.id && running_ms(n, q) >= n->o.worry_ms;
}

/* A long run may end without a trace in the log, and together with its owner, as at a reboot. The
 * next run must not look late then, so the owner notes long runs while they last. */
static void note_long_runs(struct node *n)
{
	CLEANUP(turns_fini) struct turns queues = {0};

	turns_add_queues(&queues, n->state, EXAMINED_MAX, needs_note, n);
	turns_choose(&queues, ASKED_MAX);
	for (size_t i = 0; i < queues.n; i++) {
		queue_note_running(n, queues.at[i].order, running_ms(n, queues.at[i].object));
	}
}

void problems_tick(struct node *n)
{
	CLEANUP(turns_fini) struct turns queues = {0};

	if (n->now_ms < n->problems.due_ms || (n->o.client && n->now_ms >= n->problems.read_ms)) {
		return;
	}
	n->problems.due_ms = n->now_ms + ASK_EVERY_MS;
	find_questions(n, &queues);
	for (size_t i = 0; i < queues.n; i++) {
		(void)core_queue_count(core_of_node(n), queues.at[i].order, NULL, NULL);
	}
	n->problems.cut = queues.cut;
	if (!n->o.client && node_lives(n)) {
		note_long_runs(n);
	}
}

void problems_note_reader(struct node *n)
{
	if (n->o.client && n->now_ms >= n->problems.read_ms) {
		n->problems.pending_ms = n->now_ms + PENDING_MS;
	}
	n->problems.read_ms = n->now_ms + READ_MS;
}

bool problems_are_pending(const struct node *n)
{
	CLEANUP(turns_fini) struct turns queues = {0};
	struct core_queue_worker slowest;
	struct core_queue_counts counts;

	if (n->now_ms < n->problems.pending_ms) {
		find_questions(n, &queues);
	}
	for (size_t i = 0; i < queues.n; i++) {
		if (!queue_known_counts(n, queues.at[i].order, &counts, &slowest)) {
			return true;
		}
	}
	return false;
}
