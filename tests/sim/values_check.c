/*
 * values_check.c - checks of cached values: see values.h.
 */
#include "tests/sim/values.h"

#include <inttypes.h>

#include "core/cache/internal.h"
#include "tests/sim/historians.h"

#define SLACK_US (80 * SIM_MS) /* for ticks, and for clocks that are off by 1 % */
#define HELD_US (CORE_CACHE_HOLD_MS * SIM_MS * 9 / 10)

uint64_t values_incarnation(const struct sim_node *n)
{
	const struct session *is = state_session(node_state(n->node), node_session(n->node));

	return is != NULL ? is->incarnation : 0;
}

uint64_t values_dir(const struct sim_node *n, unsigned name)
{
	const struct value *dir = state_value_named(
		node_state(n->node), CORE_CACHE_ROOT, (struct core_name){"dir", 3});

	return name % 2 == 0 ? CORE_CACHE_ROOT : dir != NULL ? dir->file : 0;
}

void values_state(const struct core_cache_info *info, struct value_state *ret_state)
{
	uint64_t at = info != NULL && info->size >= VALUES_LARGE ? VALUES_LARGE : 0;

	*ret_state = (struct value_state){0};
	if (info != NULL) {
		ret_state->file = info->file;
		ret_state->version = info->version;
		ret_state->hidden = info->hidden;
		ret_state->ttl_ms = info->attr.ttl_ms;
		ret_state->n = (unsigned)((info->size - at) / sizeof ret_state->words[0]);
		(void)core_data_read(info->data, at, ret_state->words, sizeof ret_state->words);
		if (at > 0) {
			(void)core_data_read(
				info->data, 0, &ret_state->head, sizeof ret_state->head);
		}
	}
}

static bool is_same(const struct value_state *a, const struct value_state *b)
{
	return a->file == b->file && a->version == b->version && a->head == b->head &&
	       a->n == b->n && memcmp(a->words, b->words, a->n * sizeof a->words[0]) == 0;
}

static struct value_state *truth_of(struct value_truth *t)
{
	return &t->history[t->n - 1];
}

static void restart(struct value_truth *t, const struct value_state *is)
{
	t->history[0] = *is;
	t->n = 1;
	t->floor = is->version;
	t->blurred = false;
}

/* The truth was unknown: take what this node reports. The state may still go back to an earlier
 * one. */
static void adopt(struct value_truth *t, const struct sim_node *n, const struct value_state *is)
{
	memset(t->unsure, 0, sizeof t->unsure);
	restart(t, is);
	t->history[0].node = n->id;
	t->history[0].incarnation = values_incarnation(n);
	t->history[0].at_us = n->sim->now_us;
	t->history[0].seen[n->id] = t->history[0].incarnation;
	t->floor = 0;
	t->blurred = true;
}

/* Has the session ended, as far as the reader's node knows? */
static bool has_ended(const struct sim_node *reader, uint64_t node, uint64_t incarnation)
{
	const struct session *is = state_session_of_node(node_state(reader->node), node);

	return is == NULL || is->incarnation != incarnation;
}

/* Can a change of names that was not answered yet explain the read? */
static bool is_pending(struct sim *s, const struct sim_node *reader, unsigned name)
{
	bool any = false;

	for (unsigned i = 0; i < s->values->n_users; i++) {
		struct value_user *u = &s->values->users[i];

		if (user_changes_names(u) &&
			(u->name == name || (u->deed >= DEED_RENAME && u->to == name)) &&
			has_ended(reader, u->node, u->incarnation)) {
			u->unsure = true;
			any = true;
		}
	}
	return any;
}

/* Is the truth unknown, because a node may have changed the name without an answer? The next look
 * from another node decides. */
static bool is_unsure(const struct value_truth *t)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (t->unsure[id] != 0) {
			return true;
		}
	}
	return false;
}

static bool settles(const struct value_truth *t, const struct sim_node *reader)
{
	return t->unsure[reader->id] == 0 || t->unsure[reader->id] != values_incarnation(reader);
}

static _Noreturn void fail(struct sim *s, const struct sim_node *n, const struct value_truth *t,
	const struct value_state *got, const char *why)
{
	const struct value_state *is = &t->history[t->n - 1];

	sim_fail(s, "values",
		"node %" PRIu64 " sees %s as file %" PRIu64 " version %" PRIx64
		" with %u words, last %" PRIu32 "; %s: file %" PRIu64 " version %" PRIx64
		" with %u words, last %" PRIu32 " of node %" PRIu64,
		n->id, t->name, got->file, got->version, got->n,
		got->n > 0 ? got->words[got->n - 1] : 0, why, is->file, is->version, is->n,
		is->n > 0 ? is->words[is->n - 1] : 0, is->node);
}

/* Have all sessions ended that could have kept this state? */
static bool could_be_lost(const struct sim_node *reader, const struct value_state *is)
{
	bool lost = has_ended(reader, is->node, is->incarnation);

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		lost = lost && (is->seen[id] == 0 || has_ended(reader, id, is->seen[id]));
	}
	return lost;
}

void values_held(struct sim *s, unsigned name, uint64_t file)
{
	/* The node's clock may be as fast as leases tolerate, and was read a moment ago. */
	s->values->truth[name].held_until_us = s->now_us + HELD_US;
	s->values->truth[name].held_file = file;
}

void values_released(struct sim *s, uint64_t file)
{
	for (unsigned i = 0; i < VALUES_NAMES; i++) {
		if (s->values->truth[i].held_file == file) {
			s->values->truth[i].held_until_us = 0;
		}
	}
}

/* Is the node changing the name? This ends a hold, at any moment before the answer. */
static bool changes_name(const struct sim_node *writer, const struct value_truth *t)
{
	const struct values *v = writer->sim->values;

	for (unsigned i = 0; i < v->n_users; i++) {
		const struct value_user *u = &v->users[i];

		if (u->node == writer->id && user_changes_names(u) &&
			(t == &v->truth[u->name] || t == &v->truth[u->to])) {
			return true;
		}
	}
	return false;
}

/* Is the value held back from the reader? A writer has saved the value if its node stops, for
 * example because it was removed. */
static bool is_held_back(const struct sim_node *reader, const struct value_truth *t)
{
	const struct value_state *is = &t->history[t->n - 1];
	const struct sim_node *writer = &reader->sim->nodes[is->node];

	return is->held && is->file == t->held_file && is->node != reader->id &&
	       reader->sim->now_us < t->held_until_us &&
	       !historians_have_synced(reader->sim, is->node, t->held_until_us - HELD_US) &&
	       writer->presence == SIM_UP && !writer->stopping &&
	       values_incarnation(writer) == is->incarnation && !changes_name(writer, t) &&
	       (writer->options.client ||
		       raft_config_find(node_members(writer->node), writer->id) != NULL);
}

/* A read returned state `keep`: check that all later states could be lost. */
static void lose(struct sim *s, const struct sim_node *n, struct value_truth *t, size_t keep,
	const struct value_state *got)
{
	const struct value_state *first = &t->history[keep + 1];
	const struct value_state *last = truth_of(t);

	while (first < last && first->held) {
		first++;
	}
	for (size_t i = keep + 1; i < t->n; i++) {
		if (!could_be_lost(n, &t->history[i])) {
			fail(s, n, t, got, "but this is newer, and not lost");
		}
	}
	if (got->version < t->floor) {
		fail(s, n, t, got, "but a later version was safe");
	}
	if (s->values->writeback_ms != 0 && first->node == last->node &&
		last->at_us - first->at_us >
			s->values->writeback_ms * SIM_MS * 101 / 100 + SLACK_US) {
		fail(s, n, t, got, "too much is lost");
	}
	s->values->n_lost++;
	t->n = keep + 1;
	t->held_until_us = 0; /* the hold was that of a lost state */
}

/* May the value have gone with its maker's session? Not if a later write to it is safe. */
static bool was_hidden(const struct value_truth *t)
{
	uint64_t file = t->history[t->n - 1].file;
	size_t i = t->n;

	while (i > 0 && !t->history[i - 1].hidden) {
		i--;
	}
	return (i > 0 && t->floor <= t->history[i - 1].version) ||
	       (t->hidden == file && t->shown != file);
}

/* Has the time to live of any state run out? The age of the first one is not known. */
static bool has_outlived(const struct sim *s, const struct value_truth *t)
{
	for (size_t i = 0; i < t->n; i++) {
		const struct value_state *was = &t->history[i];

		if (was->ttl_ms != 0 && (i == 0 || was->at_us + was->ttl_ms * SIM_MS <=
							   s->now_us + wall_clocks_slack_us(s))) {
			return true;
		}
	}
	return false;
}

/* May the value have expired? The last state that cannot be lost must have a time to live, or be
 * unknown. */
static bool may_have_expired(const struct sim_node *reader, const struct value_truth *t)
{
	size_t i = t->n;

	while (i > 1 && t->history[i - 1].ttl_ms == 0 &&
		could_be_lost(reader, &t->history[i - 1])) {
		i--;
	}
	return (t->history[i - 1].ttl_ms != 0 && has_outlived(reader->sim, t)) ||
	       (i == 1 && t->blurred && could_be_lost(reader, &t->history[0]));
}

void values_seen(struct sim_node *n, unsigned name, const struct value_state *got)
{
	struct sim *s = n->sim;
	struct value_truth *t = &s->values->truth[name];
	struct value_state *is = truth_of(t);

	s->values->n_reads++;
	sim_hash_u64(s, got->file ^ got->version, name);
	if (is_unsure(t)) {
		if (settles(t, n)) {
			adopt(t, n, got);
		}
		return;
	}
	if (is_same(is, got)) {
		if (is_held_back(n, t)) {
			fail(s, n, t, got, "but its writer is not done");
		}
		is->seen[n->id] = values_incarnation(n);
		return;
	}
	if (got->hidden && is->file == 0) {
		return; /* the value went with its maker's session; this node lags */
	}
	if (is_pending(s, n, name) ||
		(got->file == 0 && (was_hidden(t) || may_have_expired(n, t)))) {
		adopt(t, n, got);
		return;
	}
	for (size_t i = t->n - 1; i > 0; i--) {
		if (is_same(&t->history[i - 1], got)) {
			lose(s, n, t, i - 1, got);
			return;
		}
	}
	if (t->blurred && got->version >= t->floor &&
		has_ended(n, t->history[0].node, t->history[0].incarnation)) {
		adopt(t, n, got);
		return;
	}
	fail(s, n, t, got, "but it is");
}

void values_kernel_seen(struct sim_node *n, unsigned name, const struct value_state *got)
{
	struct value_truth *t = &n->sim->values->truth[name];

	n->sim->values->n_kernel_reads++;
	if (!is_unsure(t) && !is_same(truth_of(t), got)) {
		fail(n->sim, n, t, got, "from its kernel's pages, but it is");
	}
}

/* A node must refuse a write while its earlier ones are overdue, whether or not they get lost. */
static void check_not_overdue(
	const struct sim_node *n, const struct value_truth *t, const struct value_state *now)
{
	const uint64_t most_us = n->sim->values->writeback_ms * SIM_MS * 11 / 10 + SLACK_US;
	const uint64_t saved = value_version(state_value(node_state(n->node), now->file));

	for (size_t i = t->n - 1; i > 0 && n->sim->values->writeback_ms != 0; i--) {
		const struct value_state *is = &t->history[i];

		if (is->node != n->id || is->incarnation != now->incarnation || is->held ||
			is->hidden || is->version <= saved || now->held) {
			return;
		}
		if (now->at_us - is->at_us > most_us) {
			fail(n->sim, n, t, now, "and makes that, but has not written back");
		}
	}
}

void values_made(struct sim_node *n, unsigned name, const struct value_state *before,
	struct value_state state)
{
	struct value_truth *t = &n->sim->values->truth[name];

	n->sim->values->n_writes++;
	state.node = n->id;
	state.incarnation = values_incarnation(n);
	state.at_us = n->sim->now_us;
	state.held = core_cache_is_held(node_core(n->node), state.file);
	state.seen[n->id] = state.incarnation;
	n->sim->values->made[n->sim->values->n_writes % VALUES_MADE] = state;
	n->sim->values->last_writes[n->id][name] =
		(struct value_write){state.file, state.version, state.at_us};
	if (!state.held) {
		n->sim->values->last_closed[n->id][name] = n->sim->values->last_writes[n->id][name];
	}
	if (is_unsure(t)) { /* the writer has the line, so this is the truth */
		adopt(t, n, before);
	}
	if (state.version <= truth_of(t)->version && state.file == truth_of(t)->file) {
		fail(n->sim, n, t, &state, "which is no newer version than");
	}
	check_not_overdue(n, t, &state);
	if (t->n == VALUES_HISTORY) { /* the older half has long been in main memory */
		memmove(t->history, t->history + t->n / 2, t->n / 2 * sizeof *t->history);
		t->n /= 2;
	}
	t->history[t->n++] = state;
}

void values_left(struct sim_node *n, const struct core_cache_info *last)
{
	struct values *v = n->sim->values;
	struct value_state got;

	values_state(last, &got);
	for (unsigned i = 0; i < VALUES_MADE; i++) {
		const struct value_state *is = &v->made[i];

		if (is->file == got.file && is->version == got.version && !is_same(is, &got)) {
			fail(n->sim, n, &v->truth[0], &got, "which has gone, and was not so");
		}
	}
}

void values_synced(struct sim *s, uint64_t file, uint64_t version)
{
	for (unsigned i = 0; i < VALUES_NAMES; i++) {
		struct value_truth *t = &s->values->truth[i];

		if (truth_of(t)->file == file && truth_of(t)->version >= version) {
			t->floor = MAX(t->floor, version);
		}
	}
}

/* --- names ----------------------------------------------------------------------------------- */

static void nobody_knows(struct value_user *u, unsigned name)
{
	const struct sim_node *n = &u->sim->nodes[u->node];
	uint64_t now = values_incarnation(n); /* the change may still happen in it */

	u->sim->values->truth[name].unsure[u->node] = now != 0 ? now : 1;
}

/* Move the history to another name, with states that may be lost without any node having noticed.
 * `v` is the value as its node has it now. */
static void take_over(struct value_truth *to, const struct value_truth *from, const struct value *v)
{
	memcpy(to->history, from->history, from->n * sizeof *from->history);
	to->n = from->n;
	to->floor = from->floor;
	to->blurred = from->blurred;
	for (size_t i = 0; v != NULL && i < to->n; i++) {
		to->history[i].version =
			MAX(to->history[i].version, v->place << VALUE_VERSION_SHIFT);
	}
}

/* The renamed file is not the known one. This is possible if its maker has got no answer. */
static void learn(struct value_user *u, struct value_truth *t, uint64_t file)
{
	const struct sim_node *n = &u->sim->nodes[u->node];
	const struct value_state is = {.file = file, .version = file << VALUE_VERSION_SHIFT};

	if (!is_pending(u->sim, n, u->name)) {
		fail(u->sim, n, t, &is, "and has renamed it, but it is");
	}
	adopt(t, n, &is);
}

void values_names_changed(struct value_user *u, bool ok, uint64_t file)
{
	struct value_truth *t = &u->sim->values->truth[u->name];
	struct value_truth *to = &u->sim->values->truth[u->to];
	struct sim_node *n = &u->sim->nodes[u->node];
	struct value_state is = {.node = u->node, .incarnation = u->incarnation};

	if (!ok || u->unsure || n->node == NULL || values_incarnation(n) != u->incarnation ||
		is_unsure(t) || (u->deed >= DEED_RENAME && is_unsure(to))) {
		nobody_knows(u, u->name);
		if (u->deed >= DEED_RENAME) {
			nobody_knows(u, u->to);
		}
		return;
	}
	if (u->deed == DEED_RENAME) {
		if (truth_of(t)->file != file) {
			learn(u, t, file);
		}
		if (u->name != u->to) {
			take_over(to, t, state_value(node_state(n->node), file));
			restart(t, &is);
		}
		return;
	}
	if (u->deed == DEED_COMMIT) {
		if (state_name(node_state(n->node), values_dir(n, u->to),
			    (struct core_name){to->name, strlen(to->name)}) == NULL) {
			restart(to, &is); /* a commit leaves a hidden value */
		}
		is.file = file;
		is.version = u->version;
		is.words[is.n++] = u->word;
	}
	if (u->deed == DEED_CREATE) {
		is.file = file;
		is.version = file << VALUE_VERSION_SHIFT;
		is.hidden = u->version != 0;
	}
	restart(t, &is);
}

/* --- lines ------------------------------------------------------------------------------------ */

/* The state of a node's line. It is INVALID if the lease has ended. */
static enum core_cache_state line_of(const struct sim_node *n, uint64_t file)
{
	if (n->presence != SIM_UP || node_lease_end(n->node) <= node_clock_ms(n)) {
		return CORE_CACHE_INVALID;
	}
	return core_cache_state(node_core(n->node), file);
}

void values_check_lines(const struct sim_node *n)
{
	struct sim *s = n->sim;

	for (unsigned name = 0; name < VALUES_NAMES; name++) {
		uint64_t file = truth_of(&s->values->truth[name])->file;
		unsigned readers = 0;
		unsigned writers = 0;

		if (file == 0 || line_of(n, file) == CORE_CACHE_INVALID) {
			continue;
		}
		for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
			enum core_cache_state is = line_of(&s->nodes[id], file);

			readers += is == CORE_CACHE_SHARED;
			writers += is == CORE_CACHE_EXCLUSIVE || is == CORE_CACHE_MODIFIED;
		}
		if (writers > 1 || (writers == 1 && readers > 0)) {
			sim_fail(s, "lines", "%s has %u writers and %u readers",
				s->values->truth[name].name, writers, readers);
		}
	}
}

static uint64_t key_of(const struct sim_node *n, unsigned name)
{
	const char *text = n->sim->values->truth[name].name;

	return cache_key(values_dir(n, name), (struct core_name){text, strlen(text)});
}

/* A grant must make its receiver wait for the last write of a session that has ended. Reads show a
 * fault here only if the receiver happens to lag. */
static void check_grant(const struct sim_node *home, uint64_t to, const Wire__CacheGrant *w)
{
	for (unsigned name = 0; name < VALUES_NAMES && w->value == NULL; name++) {
		struct value_truth *t = &home->sim->values->truth[name];
		const struct value_state *is = truth_of(t);

		if (w->index < is->saved && is->saved <= state_index(node_state(home->node)) &&
			key_of(home, name) == w->line && is->node != to && is->seen[to] == 0 &&
			has_ended(home, is->node, is->incarnation)) {
			sim_fail(home->sim, "grants",
				"node %" PRIu64 " may read %s at index %" PRIu64
				", before its write at %" PRIu64,
				to, t->name, w->index, is->saved);
		}
	}
}

void values_sent(const struct sim_node *n, uint64_t to, const uint8_t *body, size_t len)
{
	struct wire_frame *frame = NULL;
	uint64_t field[WATCH_FIELDS];

	if (n->sim->values != NULL && watch_peek(WIRE__FRAME__BODY_CACHE_GRANT, body, len, field)) {
		ASSERT(wire_decode_frame(body, len, &frame) == 0);
		check_grant(n, to, wire_frame_body(frame)->cache_grant);
		wire_frame_free(frame);
	}
}

static bool kernel_shows(const struct value_page *p)
{
	uint64_t until_ms = MAX(p->inherited.until_ms, p->dead.until_ms);

	return MAX(until_ms, p->cached ? p->until_ms : 0) > node_clock_ms(p->of);
}

/* In a new membership epoch, a home waits only for the clients whose sessions use the line. So a
 * session must use each name that its machine's kernel still shows, from whichever process. */
static void check_uses(const struct sim_node *n)
{
	for (uint64_t id = SIM_IDS_MAX; mounts_has(n->sim, id); id--) {
		const struct session *s = state_session_of_node(node_state(n->node), id);

		for (unsigned name = 0; name < VALUES_NAMES; name++) {
			if (kernel_shows(&n->sim->values->pages[id][name]) &&
				(s == NULL || !uses_have(s->uses, USE_LINE, key_of(n, name)))) {
				sim_fail(n->sim, "uses",
					"the kernel of client %" PRIu64
					" shows value%u, which no session of it uses",
					id, name);
			}
		}
	}
}

/* Check that the store has all bytes to which the newest state refers. */
static void check_stored(const struct sim_node *n)
{
	const struct state *st = node_state(n->node);

	for (const struct value *v = state_values(st); v != NULL && n->sim->store != NULL;
		v = v->next) {
		if (v->data != NULL) {
			core_data_unref(store_value(n->sim, st, v));
		}
	}
}

void values_check_main(const struct sim_node *n)
{
	bool is_newest =
		!n->options.client && state_index(node_state(n->node)) > n->sim->values->looked;

	if (is_newest) {
		n->sim->values->looked = state_index(node_state(n->node));
		check_stored(n);
		check_uses(n);
	}
	for (unsigned name = 0; name < VALUES_NAMES; name++) {
		struct value_truth *t = &n->sim->values->truth[name];
		const struct value *v = state_value(node_state(n->node), truth_of(t)->file);

		if (v != NULL && t->n > 1 && v->version == truth_of(t)->version &&
			truth_of(t)->saved == 0 && is_newest) {
			truth_of(t)->saved = v->written;
		}
		if (v != NULL && v->rare->hidden != 0) {
			t->hidden = v->file;
		} else if (v != NULL) {
			t->shown = v->file;
		}
		if (v != NULL && v->rare->hidden == 0 && !is_unsure(t)) {
			t->floor = MAX(t->floor, v->version);
		}
	}
}

/* At the end, everything is in main memory: compare it with the truth. */
void values_check_end(struct sim *s)
{
	struct sim_node *n = cluster_leader(s);

	/* No program could read this yet while a dead mount shows a change that was lost. */
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		for (unsigned name = 0; name < VALUES_NAMES; name++) {
			s->values->pages[id][name].inherited.until_ms = 0;
			s->values->pages[id][name].dead.until_ms = 0;
		}
	}
	for (unsigned name = 0; name < VALUES_NAMES; name++) {
		const char *text = s->values->truth[name].name;
		const struct value *v = state_value_named(node_state(n->node), values_dir(n, name),
			(struct core_name){text, strlen(text)});
		struct core_cache_info info = {0};
		struct core_data *data = NULL;
		struct value_state got;

		if (v != NULL) {
			data = store_value(s, node_state(n->node), v);
			info = (struct core_cache_info){.file = v->file,
				.version = value_version(v),
				.attr = value_attr(v),
				.data = data,
				.size = core_data_size(data)};
		}
		values_state(v != NULL ? &info : NULL, &got);
		core_data_unref(data);
		if (!is_unsure(&s->values->truth[name])) { /* else a change may be under way */
			values_seen(n, name, &got);
		}
	}
}
