/*
 * commit.c - the steps of a commit: commit.h draws them.
 *
 * Like a change of names (op_names.c), a commit pins its lines in the order of their keys, sends
 * their unsaved changes, and keeps the lines until the log has its result. A line of a condition
 * needs only the right to read.
 *
 * While the command is on its way, this node does not read the lines that it changes. Another node
 * may have applied the command already, and shows its new directories without any line.
 */
#include <utlist.h>
#include <xxhash.h>

#include "core/cache/commit.h"
#include "core/state/access.h"
#include "core/state/plant.h"
#include "core/state/values/stage.h"

/* Lines that are asked for at once, so that their round trips overlap. Arbitrary. */
#define ASKED_AHEAD 128u

static void go_on(struct core_commit *c);

struct core_commit_blocker core_commit_blocker(struct core *core)
{
	const struct node *n = node_of_core(core);
	const uint64_t server = members_lacking(n, WIRE_FORMAT_COMMITS);
	const struct session *s = state_n_clients(n->state) > 0 ? state_sessions(n->state) : NULL;

	if (server != 0) {
		return (struct core_commit_blocker){
			server, false, state_member_host(n->state, server)};
	}
	while (s != NULL &&
		(!s->client || state_member_applies(n->state, s->node) >= WIRE_FORMAT_COMMITS)) {
		s = s->next;
	}
	if (s != NULL) {
		return (struct core_commit_blocker){s->node, true, s->host};
	}
	return (struct core_commit_blocker){.host = ""};
}

bool core_commit_is_possible(struct core *core)
{
	return core_commit_blocker(core).node == 0;
}

uint64_t core_commit_index_before_staging(struct core *core)
{
	const struct state *s = node_of_core(core)->state;
	const struct value *oldest = stage_oldest(s);

	return oldest != NULL ? oldest->place - 1 : state_index(s);
}

struct core_commit *core_commit_new(struct core *core, const struct core_commit_user *user)
{
	struct node *n = node_of_core(core);
	struct core_commit *c = xcalloc(1, sizeof *c);

	c->node = n;
	c->user = *user;
	c->author = author_of_call(n);
	c->stage = XXH3_64bits(c->author.token, strlen(c->author.token)) << STAGE_TOKEN_SHIFT |
		   ++n->caches->last_stage;
	c->op = (struct core_cache_op){
		.node = n, .state = CACHE_OP_FLIES, .no_bytes = true, .commit = c};
	DL_APPEND(n->caches->commits, c);
	return c;
}

/* --- lines ---------------------------------------------------------------------------------- */

/* The commit neither waits for the permit or a line then, nor has any. */
static void let_go(struct core_commit *c)
{
	struct node *n = c->node;

	cache_op_detach(n, &c->op);
	c->op.state = CACHE_OP_FLIES; /* on no list */
	for (size_t i = 0; i < c->n_pinned; i++) {
		struct cache_line *l = line_find(n, c->pins.of[i].key);

		l->sealed = false;
		if (c->pins.of[i].change) {
			cache_line_unpin(n, l);
		} else {
			l->pinned = NULL;
			line_queue(n, l);
		}
	}
	c->n_pinned = c->n_asked = c->n_sent = 0;
}

static void answer(struct core_commit *c, struct core_commit_result result)
{
	if (c->done != NULL && c->answer_prev == NULL) {
		c->result = result;
		DL_APPEND2(c->node->caches->commit_answers, c, answer_prev, answer_next);
	}
}

static void finish(struct core_commit *c, struct core_commit_result result)
{
	let_go(c);
	permit_end(c->node, &c->op.permit);
	c->step = COMMIT_OPEN;
	answer(c, result);
}

static void give_up(struct core_commit *c, enum status st)
{
	commit_fail(c, st, CORE_COMMIT_NO_MISS);
	commit_drop_loads(c);
	if (c->step != COMMIT_OPEN && c->step != COMMIT_FLIES) {
		finish(c, c->failure);
	}
}

static bool may_have(const struct core_commit *c, const struct commit_pin *pin)
{
	struct node *n = c->node;
	struct access lacks;

	return n->rights == NULL ||
	       node_report_unless(
		       n, access_line(n->state, n->rights, pin->key, pin->change, &lacks), &lacks);
}

/* Lines that come early are not pinned, and may leave again. A client may have to wait for the log
 * before it can ask. */
static void ask_ahead(struct core_commit *c)
{
	const size_t end = MIN(c->n_pinned + ASKED_AHEAD, c->pins.n);
	bool all = true;

	for (size_t i = MAX(c->n_asked, c->n_pinned); i < end; i++) {
		all = line_ask_ahead(c->node, c->pins.of[i].key, c->pins.of[i].change) && all;
		c->n_asked = all ? i + 1 : c->n_asked;
	}
}

/* A line that is here, and that nobody else wants, is pinned at once: the commit then leaves with
 * its staged values. */
static void wait_for_line(struct core_commit *c)
{
	ask_ahead(c);
	c->op.change = c->pins.of[c->n_pinned].change;
	cache_op_wait_on(c->node, &c->op, c->pins.of[c->n_pinned].key);
	if (c->op.line->waits == &c->op && c->op.line->recall == RECALL_NOT) {
		ops_serve(c->node, c->op.line);
	}
}

static bool has_all(const struct commit_pins *all, const struct commit_pins *some)
{
	size_t at = 0;

	for (size_t i = 0; i < some->n; i++) {
		while (at < all->n && all->of[at].key < some->of[i].key) {
			at++;
		}
		if (at == all->n || all->of[at].key != some->of[i].key ||
			all->of[at].change < some->of[i].change) {
			return false;
		}
	}
	return true;
}

/* Takes the pins. */
static void take_pins(struct core_commit *c, struct commit_pins pins)
{
	let_go(c);
	free(c->pins.of);
	c->pins = pins;
	for (size_t i = 0; i < pins.n && c->failure.status == ST_OK; i++) {
		if (!may_have(c, &pins.of[i])) {
			commit_fail(c, ST_FORBIDDEN, CORE_COMMIT_NO_MISS);
		}
	}
}

/* Submit the unsaved changes of all lines, as for a change of names. true: that is done. */
static bool bytes_are_sent(struct core_commit *c)
{
	const bool is_first = c->n_sent == 0;
	bool all = true;

	for (size_t i = c->n_sent; i < c->pins.n && (all || is_first); i++) {
		all = images_send(c->node, line_find(c->node, c->pins.of[i].key)) && all;
		c->n_sent = all ? i + 1 : c->n_sent;
	}
	return all;
}

/* --- the end -------------------------------------------------------------------------------- */

static void forget_answer(struct core_commit *c)
{
	if (c->answer_prev != NULL) {
		DL_DELETE2(c->node->caches->commit_answers, c, answer_prev, answer_next);
		c->answer_prev = NULL;
	}
}

static void commit_free(struct core_commit *c)
{
	forget_answer(c);
	DL_DELETE(c->node->caches->commits, c);
	commit_free_changes(c);
	free(c->pins.of);
	free(c);
}

/* command_fn. After a failure, the tick tries again. */
static void on_unstaged(struct node *n, void *arg, const struct command *result)
{
	struct core_commit *c = arg;

	c->is_unstaging = false;
	if (result->status == ST_OK) {
		c->n_staged = result->result != 0 ? c->n_staged : 0;
		go_on(c);
	}
}

/* Remove what a freed commit has staged, unless the end of the session does. Then free it. */
static void clean_up(struct core_commit *c)
{
	struct node *n = c->node;
	Wire__ValueUnstage w = WIRE__VALUE_UNSTAGE__INIT;
	ProtobufCBinaryData packed;

	if (c->step == COMMIT_FLIES || c->loads != NULL || c->is_unstaging) {
		return;
	}
	if (c->n_staged == 0 || c->index != 0 || c->incarnation == 0 ||
		c->incarnation != n->lease.incarnation || n->stopping ||
		STATE_PLANTED(PLANT_STATE_COMMIT_LEAVES_STAGED)) {
		commit_free(c);
		return;
	}
	w.stage = c->stage;
	packed = commit_pack(c, WIRE_COMMAND(VALUE_UNSTAGE, value_unstage, &w));
	(void)command_send_reserved(n, packed.data, packed.len, on_unstaged, c); /* not cancelled */
	free(packed.data);
	c->is_unstaging = true;
}

void core_commit_free(struct core_commit *c)
{
	if (c != NULL) {
		forget_answer(c);
		c->done = NULL;
		c->is_freed = true;
		give_up(c, ST_CANCELLED);
		clean_up(c);
	}
}

/* --- steps ---------------------------------------------------------------------------------- */

static struct core_commit_result result_of(const struct core_commit *c, enum status st)
{
	if (st == ST_OK) {
		return (struct core_commit_result){ST_OK};
	}
	if (st == ST_LOST || st == ST_TIMEOUT) { /* the outcome is unknown */
		return (struct core_commit_result){ST_TIMEOUT};
	}
	if (c->failure.status != ST_OK) {
		return c->failure;
	}
	if (st == ST_DENIED) {
		return (struct core_commit_result){ST_DENIED, CORE_COMMIT_NOT_HELD};
	}
	return (struct core_commit_result){st == ST_STALE ? ST_LOST : st};
}

/* command_fn. After ST_BUSY, this node knows what has changed. */
static void on_result(struct node *n, void *arg, const struct command *result)
{
	struct core_commit *c = arg;

	c->index = result->status == ST_OK ? result->result : 0;
	if (result->status == ST_BUSY && c->failure.status == ST_OK) {
		let_go(c);
		permit_end(n, &c->op.permit);
		c->step = COMMIT_STAGES;
	} else {
		finish(c, result_of(c, result->status));
	}
	go_on(c);
}

static void submit(struct core_commit *c, ProtobufCBinaryData command)
{
	struct node *n = c->node;

	for (size_t i = 0; i < c->pins.n; i++) {
		line_find(n, c->pins.of[i].key)->sealed =
			c->pins.of[i].change && !STATE_PLANTED(PLANT_STATE_COMMIT_UNSEALED);
	}
	c->step = COMMIT_FLIES;
	images_write_deferred(n);
	permit_spend(
		n, &c->op.permit, command_send(n, NULL, command.data, command.len, on_result, c));
}

/* With its lines, the plan is certain. If it needs others, the commit begins again with these. */
static void decide(struct core_commit *c)
{
	struct commit_plan plan = commit_plan(c, true);

	if (!has_all(&c->pins, &plan.pins)) {
		take_pins(c, plan.pins);
	} else {
		free(plan.pins.of);
		if (plan.result.status == ST_OK) {
			submit(c, plan.command);
		} else {
			finish(c, plan.result);
		}
	}
	free(plan.command.data);
}

static void pin_lines(struct core_commit *c)
{
	while (c->step == COMMIT_PINS && c->op.state != CACHE_OP_WAITS) {
		if (c->failure.status != ST_OK) {
			give_up(c, c->failure.status);
		} else if (c->n_pinned < c->pins.n) {
			wait_for_line(c);
		} else if (bytes_are_sent(c)) {
			decide(c);
		} else {
			return; /* a line is queued when its write-back goes on */
		}
	}
}

void commit_line_pinned(struct core_commit *c)
{
	c->n_pinned++;
}

void commit_pinned_step(struct core_commit *c)
{
	pin_lines(c);
}

static void on_admitted(void *arg)
{
	struct core_commit *c = arg;

	c->step = COMMIT_PINS;
	pin_lines(c);
}

static void begin_run(struct core_commit *c)
{
	const struct commit_plan plan = commit_plan(c, false);
	CORE_ACT_AS(core_of_node(c->node), &c->author); /* callers take turns at the permit */

	take_pins(c, plan.pins);
	if (plan.is_costly) {
		c->step = COMMIT_QUEUED;
		permit_want(c->node, &c->op.permit, on_admitted, c);
	} else {
		on_admitted(c);
	}
}

/* command_fn */
static void on_staged(struct node *n, void *arg, const struct command *result)
{
	commit_load_landed(arg, result, go_on);
}

/* Only a node with a session knows the releases of the others. */
static void stage(struct core_commit *c)
{
	struct node *n = c->node;

	if (!c->is_checked && !core_commit_is_possible(core_of_node(n))) {
		commit_fail(c, ST_TOO_OLD, CORE_COMMIT_NO_MISS);
		return;
	}
	c->is_checked = true;
	c->incarnation = n->lease.incarnation;
	commit_send_loads(c, on_staged);
	if (c->failure.status == ST_OK && c->runs && c->unsent == NULL) {
		begin_run(c);
	} else if (c->failure.status == ST_OK && c->loads == NULL) {
		c->part.n_entries = c->part.n_names = c->part.n_writes = c->part.weight = 0;
		finish(c, c->failure);
	}
}

/* May free the commit. */
static void go_on(struct core_commit *c)
{
	if (c->step == COMMIT_STAGES && c->failure.status == ST_OK && node_lives(c->node)) {
		stage(c);
	}
	if (c->failure.status != ST_OK) {
		give_up(c, c->failure.status);
	}
	if (c->is_freed) {
		clean_up(c);
	}
}

static void begin_wait(struct core_commit *c, bool runs, core_commit_fn *done, void *arg)
{
	ASSERT(c->step == COMMIT_OPEN);
	ASSERT(c->index == 0);
	c->step = COMMIT_STAGES;
	c->runs = runs;
	c->is_checked = false;
	c->since_ms = c->node->now_ms;
	c->done = done;
	c->arg = arg;
	if (node_refusal(c->node) != ST_OK) {
		commit_fail(c, node_refusal(c->node), CORE_COMMIT_NO_MISS);
	}
	go_on(c);
}

void core_commit_stage(struct core_commit *c, core_commit_fn *done, void *arg)
{
	begin_wait(c, false, done, arg);
}

void core_commit_run(struct core_commit *c, core_commit_fn *done, void *arg)
{
	begin_wait(c, true, done, arg);
}

uint64_t core_commit_version(const struct core_commit *c, size_t write)
{
	uint64_t version;

	ASSERT(write < c->part.n_writes);
	version = c->part.versions[write];
	if (version >> VALUE_VERSION_SHIFT == 0) {
		version += c->index << VALUE_VERSION_SHIFT;
	}
	return version;
}

bool core_commit_found(
	const struct core_commit *c, size_t condition, struct core_commit_condition *ret_found)
{
	if (condition < c->n_conditions) {
		*ret_found = c->conditions[condition].is;
		ret_found->version = c->conditions[condition].found_version;
		ret_found->names = c->conditions[condition].found_names;
	}
	return condition < c->n_conditions;
}

/* --- events --------------------------------------------------------------------------------- */

bool commits_stored(struct node *n, const struct stored_thing *thing, enum status st)
{
	struct core_commit *c = commit_load_stored(n, thing, st);

	if (c != NULL) {
		go_on(c);
	}
	return c != NULL;
}

/* Commits that end during the answers wait for the next pass. */
bool commits_answer(struct node *n)
{
	struct core_commit *c;
	size_t count;

	DL_COUNT2(n->caches->commit_answers, c, count, answer_next);
	for (size_t i = 0; i < count && (c = n->caches->commit_answers) != NULL; i++) {
		const struct core_commit_result result = c->result;

		forget_answer(c);
		TAKE(c->done)(c->arg, &result);
	}
	return count > 0;
}

/* A commit that is submitted keeps its lines until the log has its result. */
static void tick(struct core_commit *c)
{
	struct node *n = c->node;
	const bool is_over = n->now_ms >= c->since_ms + n->o.timeo_ms || n->link.revoked;

	if (c->step == COMMIT_FLIES && is_over) {
		commit_fail(c, ST_TIMEOUT, CORE_COMMIT_NO_MISS);
		answer(c, (struct core_commit_result){ST_TIMEOUT});
	} else if (c->step != COMMIT_OPEN && is_over) {
		commit_fail(c, n->link.revoked ? ST_REVOKED : ST_TIMEOUT, CORE_COMMIT_NO_MISS);
	} else if (c->op.state == CACHE_OP_WAITS && !may_have(c, &c->pins.of[c->n_pinned])) {
		commit_fail(c, ST_FORBIDDEN, CORE_COMMIT_NO_MISS); /* the rules have changed */
	}
	go_on(c);
}

void commits_retry_waits(struct node *n)
{
	for (const struct core_commit *c = n->caches->commits; c != NULL; c = c->next) {
		if (c->op.state == CACHE_OP_WAITS) {
			line_queue(n, c->op.line); /* asks again */
		}
	}
}

void commits_tick(struct node *n)
{
	struct core_commit *c, *next;

	DL_FOREACH_SAFE (n->caches->commits, c, next) {
		tick(c);
	}
	commits_retry_waits(n);
}

static enum wait_kind wait_of(const struct core_commit *c)
{
	if (c->step == COMMIT_PINS) {
		return c->op.state == CACHE_OP_WAITS ? WAIT_VALUE : caches_write_back_wait(c->node);
	}
	return commit_waits_for_store(c) && node_lives(c->node) ? WAIT_STORE : WAIT_LOG;
}

void commits_note_waits(const struct node *n, struct waits *w)
{
	for (const struct core_commit *c = n->caches->commits; c != NULL; c = c->next) {
		if (c->step != COMMIT_OPEN && c->step != COMMIT_QUEUED) {
			waits_note(w, wait_of(c), c->since_ms);
		}
	}
}

/* A submitted commit may still happen: the log decides that when it ends the session. */
void commits_session_lost(struct node *n)
{
	for (struct core_commit *c = n->caches->commits; c != NULL; c = c->next) {
		if (c->incarnation != 0) {
			let_go(c);
			give_up(c, ST_LOST);
		}
	}
}

void commits_shutdown(struct node *n)
{
	for (struct core_commit *c = n->caches->commits; c != NULL; c = c->next) {
		give_up(c, ST_SHUTDOWN);
	}
}

void commits_fini(struct node *n)
{
	while (n->caches->commits != NULL) {
		struct core_commit *c = n->caches->commits;

		cache_op_detach(n, &c->op); /* its lines are freed separately */
		permit_end(n, &c->op.permit);
		commit_free(c);
	}
	commit_free_windows(n);
}
