/*
 * node_fixture.c - see node_fixture.h.
 */
#include "tests/invariants/invariants.h"
#include "tests/unit/node/node_fixture.h"

#include <errno.h>
#include <utlist.h>

#define STEP_MS 5u
#define COARSE_STEP_MS 50u /* half of the time between heartbeats */
/* Some 50 days. The clock passes 32 bits during the first election. */
#define BEGIN_MS UINT64_C(4294967000)

struct frame {
	uint64_t from;
	uint64_t to;
	int kind;
	size_t len;
	uint8_t *body; /* owned */
	struct frame *prev, *next;
};

/* --- frames ------------------------------------------------------------------------------ */

static void frame_free(struct world *w, struct frame *f)
{
	DL_DELETE(w->net, f);
	free(f->body);
	free(f);
}

static int kind_of(const uint8_t *body, size_t len)
{
	struct wire_frame *f = NULL;
	int kind;

	assert_int_equal(wire_decode_frame(body, len, &f), 0);
	kind = (int)wire_frame_body(f)->body_case;
	wire_frame_free(f);
	return kind;
}

static void post(void *ctx, uint64_t to, const void *data, size_t len)
{
	struct box *b = ctx;
	struct world *w = b->w;
	struct frame *f = xcalloc(1, sizeof *f);

	f->from = b->id;
	f->to = to;
	f->len = len - WIRE_FRAME_HEADER_BYTES;
	f->body = xmemdup((const uint8_t *)data + WIRE_FRAME_HEADER_BYTES, f->len);
	f->kind = kind_of(f->body, f->len);
	DL_APPEND(w->net, f);
	w->n_frames++;
}

static void env_send(void *ctx, uint64_t to, const void *data, size_t len)
{
	struct box *b = ctx;
	const struct box *other = &b->w->boxes[to];

	if (!b->w->cut[b->id][to] && raft_config_find(&b->streams, to) != NULL &&
		other->node != NULL && node_admits(other->node, b->id, b->uuid)) {
		post(b, to, data, len);
	}
}

static void deliver(struct world *w, const struct frame *f)
{
	struct node *to = w->boxes[f->to].node;

	if (w->boxes[f->to].server != 0) {
		node_server_frame(to, f->body, f->len);
	} else if (w->boxes[f->from].server != 0) {
		node_client_frame(to, f->from, f->body, f->len);
	} else {
		node_frame(to, f->from, f->body, f->len);
	}
}

static void env_peers(void *ctx, const struct raft_config *config)
{
	struct box *b = ctx;

	raft_config_fini(&b->streams);
	assert_int_equal(raft_config_copy(config, &b->streams), 0);
}

static uint64_t env_silent_ms(void *ctx, uint64_t id)
{
	const struct box *b = ctx;

	return b->w->cut[id][b->id] || b->w->boxes[id].node == NULL ? UINT64_MAX : 0;
}

/* The network of a world is cut; its machines answer at once. */
static enum peer_fault env_fault(void *ctx, uint64_t id)
{
	const struct box *b = ctx;

	return id == b->id ? PEER_WELL : b->w->cut[id][b->id] ? PEER_TIMED_OUT : PEER_NOT_LISTENING;
}

static bool is_kept(const struct world *w, const struct frame *f)
{
	return w->kept[f->from][f->to] == f->kind;
}

static bool is_between(const struct frame *f, uint64_t from, uint64_t to)
{
	return f->from == from && f->to == to;
}

void keep(struct world *w, uint64_t from, uint64_t to, int kind)
{
	w->kept[from][to] = kind;
}

size_t n_kept(struct world *w, uint64_t from, uint64_t to)
{
	struct frame *f;
	size_t n = 0;

	DL_FOREACH (w->net, f) {
		n += is_between(f, from, to) && is_kept(w, f);
	}
	return n;
}

size_t release(struct world *w, uint64_t from, uint64_t to)
{
	size_t n = n_kept(w, from, to);

	w->kept[from][to] = 0;
	return n;
}

void lose(struct world *w, uint64_t from, uint64_t to)
{
	struct frame *f, *next;

	DL_FOREACH_SAFE (w->net, f, next) {
		if (is_between(f, from, to) && is_kept(w, f)) {
			frame_free(w, f);
		}
	}
}

void give_copies(struct world *w, uint64_t from, uint64_t to)
{
	struct frame *f;

	notice(w, to);
	DL_FOREACH (w->net, f) {
		if (is_between(f, from, to) && is_kept(w, f)) {
			deliver(w, f);
		}
	}
	flush(w, to);
}

/* --- env: the rest ----------------------------------------------------------------------- */

static void env_fatal(void *ctx, const char *text)
{
	((struct box *)ctx)->fatal = true;
	fail_msg("%s", text);
}

static void env_condemn(void *ctx)
{
	fail_msg("node %u is condemned", (unsigned)((struct box *)ctx)->id);
}

static void env_stopped(void *ctx)
{
	((struct box *)ctx)->stopped = true;
}

static void on_lost(void *ctx)
{
	((struct box *)ctx)->lost++;
}

static void on_orphan(void *ctx, const struct core_task *task, const struct core_task *opener)
{
	((struct box *)ctx)->orphans++;
}

static void on_name_lost(void *ctx, struct core_name name, const struct core_task *task)
{
	((struct box *)ctx)->names_lost++;
}

static void on_taken_over(void *ctx)
{
	struct box *b = ctx;
	void (*taken_over)(struct world * w, uint64_t id) = TAKE(b->taken_over);

	if (taken_over != NULL) {
		taken_over(b->w, b->id);
	}
	node_takeover_end(b->node);
}

/* --- nodes ------------------------------------------------------------------------------- */

static void config_add(struct raft_config *c, uint64_t id, bool voter)
{
	struct raft_server *s;

	c->servers = xrealloc(c->servers, (c->n + 1) * sizeof *s);
	s = &c->servers[c->n++];
	*s = (struct raft_server){.id = id, .voter = voter};
	(void)snprintf(s->addr, sizeof s->addr, "node%u:7100", (unsigned)id);
}

static void box_init(struct world *w, uint64_t id)
{
	struct box *b = &w->boxes[id];

	b->w = w;
	b->id = id;
	memset(b->uuid, (int)id, sizeof b->uuid);
	b->env = (struct env){
		.ctx = b,
		.send = env_send,
		.peers = env_peers,
		.silent_ms = env_silent_ms,
		.fault = env_fault,
		.journal = journal_model_env(&b->journal),
		.fatal = env_fatal,
		.condemn = env_condemn,
		.stopped = env_stopped,
	};
	disk_env(&b->env);
}

void restart(struct world *w, uint64_t id)
{
	struct box *b = &w->boxes[id];
	struct core_listener listener = {.ctx = b,
		.session_lost = on_lost,
		.orphan = on_orphan,
		.name_lost = on_name_lost,
		.taken_over = on_taken_over};
	struct node_options o = w->options;
	const struct orphaned_holder holder = {.task.pid = 1};
	struct node_start start = {.snapshot = b->snapshot != NULL,
		.predecessor = {b->mount_stays, b->drained, .holders = &holder,
			.n_holders = b->has_holder}};
	struct raft_config config = {0};
	size_t covered = (size_t)(b->snapshot_index - b->prev_index);

	journal_model_read(&b->journal, &start.predecessor);
	assert_null(b->node);
	o.raft.id = id;
	o.client = b->server != 0;
	o.raft.seed = ++w->lives;
	memcpy(o.uuid, b->uuid, sizeof o.uuid);
	start.owners = b->owners;
	start.n_owners = b->n_owners;
	start.moves = &b->moves;
	start.raft.term = b->term;
	start.raft.vote = b->vote;
	start.raft.config = &b->boot;
	if (b->snapshot != NULL) {
		disk_snapshot_config(b, &config);
		start.raft.config = &config;
		start.raft.snapshot_index = b->snapshot_index;
		start.raft.snapshot_term = b->snapshot_term;
	}
	start.raft.n_entries = b->n_entries - covered;
	start.raft.entries = b->n_entries > covered ? b->entries + covered : NULL;
	assert_int_equal(node_new(&o, &b->env, &start, w->now, &b->node), 0);
	raft_config_fini(&config);
	core_listen(node_core(b->node), &listener);
	b->stopped = false;
	b->mount_stays = b->has_holder = false;
	b->drained = 0;
}

void crash(struct world *w, uint64_t id)
{
	struct box *b = &w->boxes[id];
	struct frame *f, *next;

	b->journal.frozen = true;
	node_free(TAKE(b->node));
	disk_crash(b);
	if (b->server != 0 && w->boxes[b->server].node != NULL) {
		node_client_down(node_at(w, b->server), id);
	}
	DL_FOREACH_SAFE (w->net, f, next) {
		if (f->to == id || f->from == id) {
			frame_free(w, f);
		}
	}
}

void hand_over_node(struct world *w, uint64_t id)
{
	struct node *n = node_at(w, id);

	node_drain(n, true);
	for (unsigned i = 0; i < 200 && node_drain_obstacle(n, true) != NULL; i++) {
		pass(w, STEP_MS);
	}
	assert_null(node_drain_obstacle(n, true));
	w->boxes[id].mount_stays = true;
	w->boxes[id].drained = state_index(node_state(n));
	crash(w, id);
}

void replace_process(struct world *w, uint64_t id)
{
	hand_over_node(w, id);
	restart(w, id);
	for (unsigned i = 0; i < 200 && node_lease_end(node_at(w, id)) == 0; i++) {
		pass(w, STEP_MS);
	}
	assert_int_not_equal(node_lease_end(node_at(w, id)), 0);
}

void opens_as_older_release(struct world *w, uint64_t id, uint64_t leader, uint32_t applies)
{
	Wire__SessionOpen open = WIRE__SESSION_OPEN__INIT;
	Wire__Command command = WIRE__COMMAND__INIT;
	Wire__Propose propose = WIRE__PROPOSE__INIT;
	Wire__Frame frame = WIRE__FRAME__INIT;
	uint8_t packed[256];
	ProtobufCBinaryData data = {.data = packed};
	struct wire_buf out = {0};

	open.node = id;
	open.nonce = 12345;
	open.ttl_ms = TTL_MS;
	open.replaces = state_session_of_node(node_state(node_at(w, leader)), id)->incarnation;
	open.uuid = (ProtobufCBinaryData){.data = w->boxes[id].uuid, .len = 16};
	command.format = WIRE_FORMAT;
	command.applies = applies;
	command.op_case = WIRE__COMMAND__OP_SESSION_OPEN;
	command.session_open = &open;
	data.len = wire__command__pack(&command, packed);
	propose.n_commands = 1;
	propose.commands = &data;
	frame.body_case = WIRE__FRAME__BODY_PROPOSE;
	frame.propose = &propose;
	wire_encode_frame(&frame, &out);
	node_frame(node_at(w, leader), id, out.data + WIRE_FRAME_HEADER_BYTES,
		out.len - WIRE_FRAME_HEADER_BYTES);
	flush(w, leader);
	wire_buf_fini(&out);
	pass(w, 150);
}

void wipe(struct world *w, uint64_t id)
{
	struct box *b = &w->boxes[id];

	assert_null(b->node);
	disk_clear(b);
	memset(b->uuid, 0x80 + (int)id, sizeof b->uuid);
}

void join(struct world *w, uint64_t id)
{
	struct box *b = &w->boxes[id];
	const struct raft_config *known = raft_config(node_raft(node_at(w, leader_of(w))));

	raft_config_fini(&b->boot);
	assert_int_equal(raft_config_copy(known, &b->boot), 0);
	assert_non_null(raft_config_find(&b->boot, id));
	restart(w, id);
}

static void env_server_send(void *ctx, const void *data, size_t len)
{
	post(ctx, ((struct box *)ctx)->server, data, len);
}

static void env_server_leave(void *ctx, const char *why)
{
	fail_msg("the client leaves its server: %s", why);
}

static void env_server_seek(void *ctx, const char *why)
{
	((struct box *)ctx)->seeks = why != NULL;
}

static const char *env_server_fault(void *ctx)
{
	return "";
}

static size_t env_nothing_queued(void *ctx, uint64_t client)
{
	return 0;
}

static void env_link_close(void *ctx, uint64_t client, const char *why)
{
	fail_msg("the server ends the link: %s", why);
}

void start_client(struct world *w, uint64_t id, uint64_t server)
{
	struct box *b = &w->boxes[id];

	b->server = server;
	b->env.server_send = env_server_send;
	b->env.server_leave = env_server_leave;
	b->env.server_seek = env_server_seek;
	b->env.server_fault = env_server_fault;
	w->boxes[server].env.client_send = post;
	w->boxes[server].env.client_queued = env_nothing_queued;
	w->boxes[server].env.client_close = env_link_close;
	restart(w, id);
	node_client_up(node_at(w, server), id, 0);
	node_server_up(b->node, server);
}

struct world *world_new(uint64_t n)
{
	struct node_options usual;

	node_options_default(&usual);
	return world_new_with(n, usual.delegation);
}

struct world *world_new_with(uint64_t n, bool delegation)
{
	struct world *w = xcalloc(1, sizeof *w);
	struct raft_config boot = {0};

	w->now = BEGIN_MS;
	node_options_default(&w->options);
	assert_int_equal(w->options.ttl_ms, TTL_MS);
	w->options.delegation = delegation;
	for (uint64_t id = 1; id < NODES_MAX; id++) {
		box_init(w, id);
	}
	for (uint64_t id = 1; id <= n; id++) {
		config_add(&boot, id, true);
	}
	for (uint64_t id = 1; id <= n; id++) {
		assert_int_equal(raft_config_copy(&boot, &w->boxes[id].boot), 0);
		restart(w, id);
	}
	raft_config_fini(&boot);
	return w;
}

struct world *world_new_small_log(void)
{
	struct world *w = world_new_with(3, false);

	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		w->options.snapshot_log_bytes = 20000;
		w->options.raft.trailing_entries = 10;
		restart(w, id);
	}
	return w;
}

struct world *world_new_old(uint64_t index, uint64_t term, uint64_t now_ms)
{
	struct world *w = world_new_with(3, true);

	w->now = now_ms;
	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		disk_begin_at(&w->boxes[id], index, term);
		restart(w, id);
	}
	return w;
}

void world_free(struct world *w)
{
	for (uint64_t id = 1; id < NODES_MAX; id++) {
		struct box *b = &w->boxes[id];

		crash(w, id);
		disk_clear(b);
		free(b->entries);
		raft_config_fini(&b->boot);
		raft_config_fini(&b->moves);
		raft_config_fini(&b->streams);
		wire_buf_fini(&b->own);
		wire_buf_fini(&b->incoming);
		journal_model_clear(&b->journal);
	}
	free(w);
}

struct node *node_at(struct world *w, uint64_t id)
{
	assert_non_null(w->boxes[id].node);
	return w->boxes[id].node;
}

struct core *core_at(struct world *w, uint64_t id)
{
	return node_core(node_at(w, id));
}

/* --- time, turns ------------------------------------------------------------------------- */

void sleep_ms(struct world *w, uint64_t ms)
{
	w->now += ms;
}

void notice(struct world *w, uint64_t id)
{
	node_set_now(node_at(w, id), w->now, w->now + w->boxes[id].wall_ahead_ms);
}

void tick(struct world *w, uint64_t id)
{
	notice(w, id);
	node_tick(node_at(w, id));
}

void flush(struct world *w, uint64_t id)
{
	node_flush(node_at(w, id));
	node_check(node_at(w, id));
}

static bool hand(struct world *w, uint64_t to)
{
	struct frame *f, *next;
	struct frame *last = w->net == NULL ? NULL : w->net->prev;
	bool any = false;

	DL_FOREACH_SAFE (w->net, f, next) {
		bool is_last = f == last;

		if (f->to == to && !is_kept(w, f)) {
			any = true;
			deliver(w, f);
			frame_free(w, f);
		}
		if (is_last) {
			break;
		}
	}
	return any;
}

void hand_over(struct world *w, uint64_t to)
{
	(void)hand(w, to);
}

void settle(struct world *w)
{
	bool more = true;

	while (more) {
		more = false;
		for (uint64_t id = 1; id < NODES_MAX; id++) {
			struct box *b = &w->boxes[id];

			if (b->node == NULL) {
				continue;
			}
			notice(w, id);
			more |= disk_work(b);
			more |= hand(w, id);
			flush(w, id);
			more |= node_wants_turn(b->node);
		}
	}
}

static void pass_in_steps(struct world *w, uint64_t ms, uint64_t step_ms)
{
	for (uint64_t end = w->now + ms; w->now < end;) {
		sleep_ms(w, MIN(step_ms, end - w->now));
		for (uint64_t id = 1; id < NODES_MAX; id++) {
			if (w->boxes[id].node != NULL) {
				tick(w, id);
			}
		}
		settle(w);
	}
}

void pass(struct world *w, uint64_t ms)
{
	pass_in_steps(w, ms, STEP_MS);
}

void pass_coarsely(struct world *w, uint64_t ms)
{
	pass_in_steps(w, ms, COARSE_STEP_MS);
}

uint64_t leader_of(struct world *w)
{
	uint64_t leader = 0;
	uint64_t term = 0;

	for (uint64_t id = 1; id < NODES_MAX; id++) {
		const struct raft *r = w->boxes[id].node == NULL ? NULL : node_raft(node_at(w, id));

		if (r != NULL && raft_leader_ready(r) && raft_term(r) > term) {
			term = raft_term(r);
			leader = id;
		}
	}
	return leader;
}

static bool all_live(struct world *w)
{
	for (uint64_t id = 1; id < NODES_MAX; id++) {
		if (w->boxes[id].node != NULL && node_lease_end(w->boxes[id].node) == 0) {
			return false;
		}
	}
	return leader_of(w) != 0;
}

uint64_t settled_leader(struct world *w)
{
	for (unsigned i = 0; i < 2000 && !all_live(w); i++) {
		pass(w, STEP_MS);
	}
	assert_true(all_live(w));
	return leader_of(w);
}

void elect(struct world *w, uint64_t id)
{
	for (unsigned i = 0; i < 50 && settled_leader(w) != id; i++) {
		struct raft *r = (struct raft *)(uintptr_t)node_raft(node_at(w, leader_of(w)));

		(void)raft_transfer(r, id, w->now); /* the loop tries again if this fails */
		pass(w, 100);
	}
	assert_int_equal(settled_leader(w), id);
}

static void lose_cut(struct world *w)
{
	struct frame *f, *next;

	DL_FOREACH_SAFE (w->net, f, next) {
		if (w->cut[f->from][f->to]) {
			frame_free(w, f);
		}
	}
}

void cut(struct world *w, uint64_t a, uint64_t b)
{
	w->cut[a][b] = w->cut[b][a] = true;
	lose_cut(w);
}

void isolate(struct world *w, uint64_t id)
{
	for (uint64_t other = 1; other < NODES_MAX; other++) {
		if (other != id) {
			cut(w, id, other);
		}
	}
}

void heal(struct world *w)
{
	memset(w->cut, 0, sizeof w->cut);
}

/* --- requests ---------------------------------------------------------------------------- */

static void answered(void *arg, enum status st, uint64_t token)
{
	struct ask *ask = arg;

	ask->answers++;
	ask->op = NULL;
	ask->status = st;
	ask->token = token;
}

static struct core_name name_of(const char *name)
{
	return (struct core_name){.bytes = name, .len = strlen(name)};
}

void ask_and_keep_the_turn(struct world *w, uint64_t id, const char *name, uint64_t owner,
	enum how how, struct ask *ret_ask)
{
	struct core_lock_request r = {
		.name = name_of(name),
		.owner = core_flock_owner(owner),
		.shared = how == SH || how == SH_NB,
		.wait = how == EX || how == SH,
		.task = {.pid = 100 + (uint32_t)id},
	};

	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_lock(core_at(w, id), &r, answered, ret_ask);
	assert_int_equal(ret_ask->answers, 0);
}

void lock(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how,
	struct ask *ret_ask)
{
	ask_and_keep_the_turn(w, id, name, owner, how, ret_ask);
	flush(w, id);
}

void interrupt_at_once(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how)
{
	struct ask ask;

	ask_and_keep_the_turn(w, id, name, owner, how, &ask);
	interrupt(w, id, &ask);
}

void unlock(struct world *w, uint64_t id, const char *name, uint64_t owner)
{
	notice(w, id);
	core_unlock(core_at(w, id), name_of(name), core_flock_owner(owner), CORE_RANGE_WHOLE);
	flush(w, id);
}

void set_value(struct world *w, uint64_t id, const char *name, uint64_t owner, const char *value,
	struct ask *ret_ask)
{
	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_lock_set_value(core_at(w, id), name_of(name), core_flock_owner(owner),
		value, strlen(value), answered, ret_ask);
	assert_int_equal(ret_ask->answers, 0);
	flush(w, id);
}

void set_mode(struct world *w, uint64_t id, const char *name, uint32_t mode, struct ask *ret_ask)
{
	const struct core_attr attr = {.mode = mode};

	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_lock_set_attr(
		core_at(w, id), name_of(name), CORE_SET_MODE, &attr, 0, answered, ret_ask);
	assert_int_equal(ret_ask->answers, 0);
	flush(w, id);
}

void interrupt(struct world *w, uint64_t id, struct ask *ask)
{
	notice(w, id);
	core_interrupt(core_at(w, id), ask->op);
	assert_answer(ask, ST_CANCELLED);
	flush(w, id);
}

static void ask_range(
	struct world *w, uint64_t id, const struct core_lock_request *r, struct ask *ret_ask)
{
	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_lock(core_at(w, id), r, answered, ret_ask);
	assert_int_equal(ret_ask->answers, 0);
	flush(w, id);
}

void lock_range(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how,
	struct core_range range, struct ask *ret_ask)
{
	const struct core_lock_request r = {
		.name = name_of(name),
		.owner = {CORE_RECORD, owner},
		.range = range,
		.shared = how == SH || how == SH_NB,
		.wait = how == EX || how == SH,
		.task = {.pid = 100 + (uint32_t)id},
	};

	ask_range(w, id, &r, ret_ask);
}

void test_range(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how,
	struct core_range range, struct core_conflict *ret_conflict, struct ask *ret_ask)
{
	const struct core_lock_request r = {
		.name = name_of(name),
		.owner = {CORE_RECORD, owner},
		.range = range,
		.shared = how == SH_NB,
		.ret_test = ret_conflict,
	};

	ask_range(w, id, &r, ret_ask);
}

void unlock_range(
	struct world *w, uint64_t id, const char *name, uint64_t owner, struct core_range range)
{
	notice(w, id);
	core_unlock(core_at(w, id), name_of(name), (struct core_owner){CORE_RECORD, owner}, range);
	flush(w, id);
}

void give_up(struct world *w, uint64_t id, struct ask *ask)
{
	notice(w, id);
	core_lock_give_up(core_at(w, id), ask->op);
	flush(w, id);
}

/* --- locks held by name ------------------------------------------------------------------ */

void take_name(struct world *w, uint64_t id, const char *name, struct ask *ret_ask)
{
	const struct core_name_request r = {
		.name = name_of(name),
		.attr = {.mode = 0644},
		.task = {.pid = 100 + (uint32_t)id},
	};

	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_name_take(core_at(w, id), &r, answered, ret_ask);
	flush(w, id);
}

void drop_name(struct world *w, uint64_t id, const char *name, struct ask *ret_ask)
{
	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_name_drop(core_at(w, id), name_of(name), answered, ret_ask);
	flush(w, id);
}

void link_name(struct world *w, uint64_t id, const char *from, const char *to, bool move,
	struct ask *ret_ask)
{
	const struct core_link_request r = {
		.name = name_of(from),
		.target = name_of(to),
		.move = move,
		.task = {.pid = 100 + (uint32_t)id},
	};

	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_name_link(core_at(w, id), &r, answered, ret_ask);
	flush(w, id);
}

void break_lock(struct world *w, uint64_t id, const char *name, struct ask *ret_ask)
{
	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_lock_break(core_at(w, id), name_of(name), 0, 0, answered, ret_ask);
	flush(w, id);
}

/* --- assertions -------------------------------------------------------------------------- */

void assert_lock(struct world *w, const char *name, size_t holders, size_t waiters)
{
	for (uint64_t id = 1; id < NODES_MAX; id++) {
		struct core_lock_info info = {0};

		if (w->boxes[id].node != NULL) {
			(void)core_lock_info(core_at(w, id), name_of(name), &info);
			assert_int_equal(info.n_holders, holders);
			assert_int_equal(info.n_waiters, waiters);
			state_check(node_state(node_at(w, id)));
		}
	}
}

uint64_t holder_node(struct world *w, uint64_t at, const char *name)
{
	const struct state *s = node_state(node_at(w, at));
	const struct lock *l = state_lock(s, name, strlen(name));

	return l == NULL || l->holders == NULL ? 0 : state_session(s, l->holders->session)->node;
}

void miss_entries(struct world *w)
{
	for (unsigned i = 0; i < 240; i++) {
		struct ask ask;

		lock(w, 3, "churn", 1000 + i, EX, &ask);
		settle(w);
		unlock(w, 3, "churn", 1000 + i);
		if (i % 60 == 59) {
			pass(w, 500);
			lose(w, 1, 2);
			lose(w, 3, 2);
		}
	}
	for (uint64_t id = 1; id <= 3; id += 2) {
		(void)core_snapshot_take(core_at(w, id)); /* a leader would put it off for node 2 */
	}
	pass(w, 50);
	lose(w, 1, 2);
	lose(w, 3, 2);
	assert_null(raft_entry_at(
		node_raft(node_at(w, leader_of(w))), state_index(node_state(node_at(w, 2))) + 1));
}
