/*
 * node.c - puts the parts of a node together: events, frames, turns.
 *
 * An input only records what follows from it. At the end of the turn, node_flush() sends commands
 * to the leader, lets raft write, send and apply, and gives the answers. These steps may lead to
 * more: a front-end asks for the next lock, or a new session submits the operations that waited for
 * it. So node_flush() repeats them until nothing is left.
 */
#include "core/node/node.h"

#include <errno.h>
#include <stdio.h>

#include "core/cache/caches.h"
#include "core/cache/permit.h"
#include "core/base/settings.h"
#include "core/clients/clients.h"
#include "core/history/history_ops.h"
#include "core/leases/cluster_leases.h"
#include "core/locks/locks.h"
#include "core/node/internal.h"
#include "core/node/token_uses.h"
#include "core/node/option_rows.h"
#include "core/queues/queues.h"
#include "core/reports/conditions.h"
#include "core/reports/news.h"
#include "core/reports/reach.h"
#include "core/reports/past.h"
#include "core/reports/problems/problems.h"
#include "core/reports/progress.h"
#include "core/reports/tolerance/fresh_proof.h"
#include "core/reports/tolerance/proof.h"
#include "core/state/work.h"
#include "core/store/store.h"

/* Limit of repetitions in one flush: the rest waits for the next turn. */
#define PASSES_MAX 8

/* --- the env of raft ------------------------------------------------------------------------ */

static void on_append(void *ctx, uint64_t gen, struct raft_entry *const *entries, size_t count)
{
	struct node *n = ctx;

	n->env->log_append(n->env->ctx, gen, entries, count);
}

static void on_truncate(void *ctx, uint64_t from)
{
	struct node *n = ctx;

	n->env->log_truncate(n->env->ctx, from);
}

static void on_save_vote(void *ctx, uint64_t term, uint64_t vote)
{
	struct node *n = ctx;

	n->env->save_vote(n->env->ctx, term, vote);
}

static void on_send(void *ctx, const struct raft_msg *msg)
{
	struct node *n = ctx;

	n->out.len = 0;
	wire_encode_raft(msg, &n->out);
	n->env->send(n->env->ctx, msg->to, n->out.data, n->out.len);
}

static void on_apply(void *ctx, const struct raft_entry *e)
{
	struct node *n = ctx;
	int rc = 0;

	if (n->failed) {
		return;
	}
	if (n->own->snapshot_fetch.last || n->own->compaction.install_index != 0) {
		raft_apply_later(n->raft); /* a snapshot is about to replace the state */
		return;
	}
	if (stall_holds_back(n, e)) {
		raft_apply_later(n->raft);
		return;
	}
	news_applies(n, e->index);
	switch (e->kind) {
	case RAFT_COMMAND:
		rc = state_apply(n->state, e->index, e->data, e->len);
		break;
	case RAFT_CONFIG:
		state_skip(n->state, e->index);
		members_applied(n, e->index, e->term);
		news_members(n, e->index, n->own->member_seen);
		members_self(n, e->index);
		break;
	case RAFT_NOOP:
		state_skip(n->state, e->index);
		break;
	}
	stall_applied(n, rc == -EAGAIN);
	if (rc == -EAGAIN || rc == -EINPROGRESS) {
		(rc == -EAGAIN ? raft_apply_later : raft_end_slice)(n->raft);
		return;
	}
	if (rc < 0) {
		node_fatal(n,
			rc == -EPROTO ? "the log has an entry of a newer release"
				      : "the log has an entry that is no command",
			rc);
		return;
	}
	compaction_applied(n, sizeof *e + e->len);
}

static void on_read_ready(void *ctx, uint64_t read_id, uint64_t index, bool ok)
{
	if ((read_id & CLUSTER_LEASES_READ) != 0) {
		lease_timers_read_ready(ctx, read_id, index, ok);
	} else {
		leader_read_ready(ctx, read_id, index, ok);
	}
}

static void on_role_changed(void *ctx)
{
	leader_role_changed(ctx);
	news_leader(ctx);
}

static void on_config_changed(void *ctx, const struct raft_config *config)
{
	moves_config_changed(ctx);
	contacts_keep_streams(ctx);
	feed_members_changed(ctx);
}

static void on_forgot(void *ctx, const char *what)
{
	node_forgot(ctx, what);
}

static void on_snapshot_read(void *ctx, uint64_t to, uint64_t index, uint64_t offset, size_t max)
{
	struct node *n = ctx;

	scrub_snapshot(n);
	n->env->snap_read(n->env->ctx, to, index, offset, max);
}

static void on_snapshot_write(void *ctx, const struct raft_msg *msg)
{
	compaction_receive(ctx, msg);
}

/* --- what the parts share ------------------------------------------------------------------- */

void node_fatal(struct node *n, const char *what, int rc)
{
	char text[320];

	n->failed = true;
	(void)snprintf(text, sizeof text, "%s (error %d)", what, -rc);
	n->env->fatal(n->env->ctx, text);
}

void node_forgot(struct node *n, const char *what)
{
	char text[256];

	if (n->o.client) {
		node_fatal(n, "another client runs under the number of this one", -EEXIST);
		return;
	}
	(void)snprintf(text, sizeof text,
		"node %" PRIu64
		" has lost %s: its directory is an older copy, or its disk lost what "
		"was synced. Remove the node from the cluster, empty the directory, and let it "
		"join "
		"as a new one",
		n->o.raft.id, what);
	n->env->condemn(n->env->ctx); /* its log grows until the process ends, and would hide it */
	node_fatal(n, text, -EUCLEAN);
}

static void begin_ages(struct node *n)
{
	(cluster_clock_is_known(n) ? ages_begin : ages_guess)(
		&n->ages, state_index(n->state), n->unix_ms);
}

void node_replace_state(struct node *n, struct state *fresh)
{
	uint64_t session = n->lease.session;

	past_pause(n);
	state_free(n->own->compaction.freeing);
	n->own->compaction.freeing = n->state;
	n->state = fresh;
	n->own->compaction.work_then = state_work(fresh);
	state_set_hooks(n->state, &n->own->hooks);
	feed_restored(n);
	view_changed(n);
	begin_ages(n);
	news_restored(n, n->o.client || n->own->member_seen);
	comparison_restored(n);
	if (!n->o.client) {
		leader_role_changed(n);
	}
	lease_restored(n);
	takeover_session_event(n);
	if (session != 0 && n->lease.session == session) {
		locks_restored(
			n, n->own->compaction.freeing, state_session(n->state, session)->last_seq);
	}
	commands_restored(n);
	cluster_leases_restored(n);
	store_check_soon(n); /* the one that is under way has not seen how jobs have moved */
	queues_restored(n);
	caches_restored(n);
	if (n->o.client && n->lease.session != session) { /* as in on_session() */
		queues_view_changed(n);
		caches_view_changed(n);
	}
}

/* --- frames --------------------------------------------------------------------------------- */

static void on_no_space(struct node *n, struct pending *p)
{
	(p->op != NULL ? locks_no_space : commands_no_space)(n, p);
}

static void receive(struct node *n, uint64_t from, const Wire__Frame *f)
{
	switch (f->body_case) {
	case WIRE__FRAME__BODY_PROPOSE:
		leader_propose(n, from, f->propose);
		break;
	case WIRE__FRAME__BODY_REFUSED:
		submit_refused(n, from, f->refused, on_no_space);
		break;
	case WIRE__FRAME__BODY_KEEP_ALIVE:
		leader_keep_alive(n, from, f->keep_alive);
		break;
	case WIRE__FRAME__BODY_KEEP_ALIVE_ACK:
		takeover_ack(n, f->keep_alive_ack);
		lease_ack(n, f->keep_alive_ack);
		break;
	case WIRE__FRAME__BODY_LEASES_RENEW:
		lease_timers_frame(n, from, f->leases_renew);
		break;
	case WIRE__FRAME__BODY_LEASES_RENEWED:
		cluster_leases_renewed_frame(n, f->leases_renewed);
		break;
	case WIRE__FRAME__BODY_MEMBER_CHANGE:
		members_frame(n, from, f->member_change);
		break;
	case WIRE__FRAME__BODY_MEMBER_CHANGED:
		members_answer_frame(n, from, f->member_changed);
		break;
	case WIRE__FRAME__BODY_CONTACT:
		moves_frame(n, from, f->contact);
		contacts_frame(n, from, f->contact);
		break;
	case WIRE__FRAME__BODY_SETTINGS:
		settings_frame(n, from, f->settings);
		break;
	case WIRE__FRAME__BODY_SLICE_DIGEST:
		comparison_digest_frame(n, from, f->slice_digest);
		break;
	case WIRE__FRAME__BODY_SLICE_DIFFERS:
		comparison_differs_frame(n, f->slice_differs);
		break;
	case WIRE__FRAME__BODY_TOKEN_USES:
		token_uses_frame(n, f->token_uses);
		break;
	case WIRE__FRAME__BODY_HEALTH:
		health_frame(n, from, f->health);
		break;
	case WIRE__FRAME__BODY_PROOF_WANT:
		fresh_proof_want_frame(n, from, f->proof_want);
		break;
	case WIRE__FRAME__BODY_PROOF:
		fresh_proof_frame(n, f->proof);
		break;
	case WIRE__FRAME__BODY_CLOCK_PROBE:
		timekeeper_probe_frame(n, from, f->clock_probe);
		break;
	case WIRE__FRAME__BODY_CLOCK_ANSWER:
		timekeeper_answer_frame(n, from, f->clock_answer);
		break;
	case WIRE__FRAME__BODY_LOCK_REVOKE:
		leased_frame(n, from, f->lock_revoke);
		break;
	case WIRE__FRAME__BODY_LOCK_HANDOFF:
		handoff_frame(n, from, f->lock_handoff);
		break;
	case WIRE__FRAME__BODY_QUEUE_WANT:
	case WIRE__FRAME__BODY_QUEUE_GIVE:
	case WIRE__FRAME__BODY_QUEUE_RETURN:
	case WIRE__FRAME__BODY_QUEUE_ASK:
	case WIRE__FRAME__BODY_QUEUE_HELD:
	case WIRE__FRAME__BODY_QUEUE_COUNTS:
	case WIRE__FRAME__BODY_QUEUE_RECEIPT:
	case WIRE__FRAME__BODY_QUEUE_RECEIPT_RESULT:
		queues_frame(n, from, f);
		break;
	case WIRE__FRAME__BODY_CACHE_WANT:
	case WIRE__FRAME__BODY_CACHE_GRANT:
	case WIRE__FRAME__BODY_CACHE_RECALL:
	case WIRE__FRAME__BODY_CACHE_RETURN:
	case WIRE__FRAME__BODY_CACHE_ASK:
	case WIRE__FRAME__BODY_CACHE_HELD:
	case WIRE__FRAME__BODY_CACHE_LOAN:
	case WIRE__FRAME__BODY_CACHE_STALL:
		caches_frame(n, from, f);
		break;
	case WIRE__FRAME__BODY_ROUTED:
	case WIRE__FRAME__BODY_CLIENT_LINKS:
		routes_frame(n, from, f);
		break;
	case WIRE__FRAME__BODY_DENIED:
		denied_frame(n, f->denied);
		break;
	case WIRE__FRAME__BODY_CLIENT_OVERDUE:
		leader_client_overdue(n, f->client_overdue);
		break;
	case WIRE__FRAME__BODY_CHUNK_WANT:
	case WIRE__FRAME__BODY_CHUNK_OFFER:
	case WIRE__FRAME__BODY_SNAPSHOT_WANT:
	case WIRE__FRAME__BODY_SNAPSHOT_PART:
		repair_frame(n, from, f);
		break;
	case WIRE__FRAME__BODY_RAFT:         /* node_frame() handles these */
	case WIRE__FRAME__BODY_CLIENT_HELLO: /* these are only on the links of clients */
	case WIRE__FRAME__BODY_SERVER_VIEW:
	case WIRE__FRAME__BODY_FEED:
	case WIRE__FRAME__BODY_FETCH:
	case WIRE__FRAME__BODY_FETCHED:
	case WIRE__FRAME__BODY_LOOK:
	case WIRE__FRAME__BODY_LOOKED:
	case WIRE__FRAME__BODY_HISTORY_QUESTION:
	case WIRE__FRAME__BODY_HISTORY_ANSWER:
	case WIRE__FRAME__BODY_UPLOAD:
	case WIRE__FRAME__BODY_UPLOADED:
	case WIRE__FRAME__BODY__NOT_SET:
	case _WIRE__FRAME__BODY__CASE_IS_INT_SIZE:
		break; /* of a newer release */
	}
}

/* --- life ----------------------------------------------------------------------------------- */

static uint64_t default_of(enum quantity_type type, const char *text)
{
	uint64_t value = 0;
	const bool valid =
		quantity_parse(&(struct quantity){type, 0, UINT64_MAX}, text, &value, NULL);

	ASSERT(valid);
	return value;
}

#define SET_DEFAULT(name, member, type, min, max, otherwise, ...)                                  \
	o->member = (__typeof__(o->member))default_of(QUANTITY_##type, otherwise);

void node_options_default(struct node_options *o)
{
	memset(o, 0, sizeof *o);
	raft_options_default(&o->raft);
	state_limits_default(&o->limits);
	NODE_OPTIONS(SET_DEFAULT)
	o->snapshot_slice_bytes = 8u << 10;
	o->work_slice = 256u << 10;
	o->costly_names = 64;
	o->compared_slice_size = 2048;
	o->delegation = strcmp(OPTION_DELEGATION, "on") == 0;
	o->delegations_idle_max = 65536;
	o->delegation_idle_ms = 10000;
	o->voters_wanted = 5;
	o->store_quota = UINT64_C(1) << 30;
	o->quota_follows_disk = true;
	o->store_small_value = CORE_DATA_PIECE;
	o->store_sweep_ms = 3600000;
	o->version = "";
	o->host = "";
}

static void wire_up(struct node *n)
{
	n->own->raft_env = (struct raft_env){
		.ctx = n,
		.append = on_append,
		.truncate = on_truncate,
		.save_vote = on_save_vote,
		.send = on_send,
		.apply = on_apply,
		.read_ready = on_read_ready,
		.role_changed = on_role_changed,
		.config_changed = on_config_changed,
		.forgot = on_forgot,
		.snapshot_read = on_snapshot_read,
		.snapshot_write = on_snapshot_write,
	};
	hooks_init(n);
	n->receive = receive;
	n->route = n->o.client ? client_route : routes_send;
	n->ask_commit = lease_ask;
	n->told_commit = lease_told;
	n->rights_of = routes_rights;
	n->token_of = routes_token;
	n->denied = denied_report;
	n->write_lost = queues_write_lost;
}

static int start_raft(struct node *n, const struct node_start *start)
{
	const struct raft_server *self = raft_config_find(start->raft.config, n->o.raft.id);
	int rc = raft_new(&n->o.raft, &n->own->raft_env, &start->raft, n->now_ms, &n->raft);

	if (rc < 0) {
		return rc;
	}
	admission_learn(n, start);
	n->lease.own->log_end = raft_last_index(n->raft);
	view_changed(n);
	caches_restored(n);
	news_begin(n, start->raft.config);
	moves_start(n, start->moves);
	contacts_keep_streams(n);
	n->own->member_seen = self != NULL && (self->voter || start->snapshot);
	return 0;
}

int node_new(const struct node_options *o, const struct env *env, const struct node_start *start,
	uint64_t now_ms, struct node **ret_node)
{
	struct node *n = xcalloc(1, sizeof *n);
	int rc = 0;

	n->o = *o;
	n->o.raft.trace = env->trace;
	n->env = env;
	n->now_ms = now_ms;
	n->random = o->raft.seed;
	n->own = xcalloc(1, sizeof *n->own);
	n->own->member_serial = node_draw(n);
	n->lease.own = &n->own->lease;
	n->lease.lost_ms = now_ms;
	n->lease.heard_ms = now_ms;
	submit_init(n);
	store_init(n);
	locks_init(n);
	cluster_leases_init(n);
	queues_init(n);
	caches_init(n);
	history_ops_init(n);
	clients_init(n);
	news_init(n);
	reach_init(n);
	conditions_init(n);
	settings_init(n);
	progress_init(n);
	proof_init(n);
	fresh_proof_init(n);
	past_init(n);
	wire_up(n);
	takeover_init(n, &start->predecessor);
	disk_queues_init(n, start);
	if (start->snapshot) {
		rc = node_load_snapshot(n, &n->state);
	} else {
		n->state = state_new(&n->o.limits, &n->own->hooks);
		state_set_backlog(n->state, backlog_of(n));
	}
	if (rc == 0) {
		disk_queues_started(n);
		ages_begin(&n->ages, state_index(n->state), 0); /* see node_set_now() */
		state_set_hooks(n->state, &n->own->hooks);
		rc = n->o.client ? 0 : start_raft(n, start);
	}
	if (rc < 0) {
		node_free(n);
		return rc;
	}
	*ret_node = n;
	return 0;
}

void node_free(struct node *n)
{
	if (n == NULL) {
		return;
	}
	clients_fini(n);
	client_fini(n);
	submit_fini(n);
	cluster_leases_fini(n);
	operator_fini(n);
	commands_fini(n);
	locks_fini(n);
	history_ops_fini(n);
	caches_fini(n);
	queues_fini(n);
	store_fini(n);
	lease_fini(n);
	leader_fini(n);
	timekeeper_fini(n);
	compaction_fini(n);
	rebuild_fini(n);
	members_fini(n);
	contacts_fini(n);
	moves_fini(n);
	admission_fini(n);
	takeover_fini(n);
	news_fini(n);
	reach_fini(n);
	conditions_fini(n);
	settings_fini(n);
	token_uses_fini(n);
	progress_fini(n);
	proof_fini(n);
	fresh_proof_fini(n);
	past_fini(n);
	ring_fini(&n->ring);
	ring_fini(&n->former_ring);
	raft_free(n->raft);
	state_free(n->state);
	backlog_free(backlog_of(n));
	wire_buf_fini(&n->out);
	free(n->own);
	free(n);
}

struct core *node_core(struct node *n)
{
	return core_of_node(n);
}

void core_listen(struct core *c, const struct core_listener *l)
{
	node_of_core(c)->listener = *l;
	ephemeral_review(node_of_core(c)); /* the makers of a mount end with it */
}

void node_set_now(struct node *n, uint64_t now_ms, uint64_t unix_ms)
{
	const bool first = n->unix_ms == 0;

	n->now_ms = MAX(n->now_ms, now_ms);
	cluster_clock_read(n, unix_ms);
	if (first) {
		begin_ages(n);
	}
	news_time(n);
	lease_set_now(n);
	takeover_set_now(n);
}

/* --- turns ---------------------------------------------------------------------------------- */

void node_tick(struct node *n)
{
	lag_tick(&n->own->lag, n);
	if (n->o.client) {
		client_tick(n);
	} else {
		raft_tick(n->raft, n->now_ms);
		leader_tick(n);
		timekeeper_tick(n);
	}
	cluster_clock_tick(n);
	lease_tick(n);
	submit_tick(n);
	locks_tick(n);
	cluster_leases_tick(n);
	queues_tick(n);
	store_tick(n);
	caches_tick(n);
	delegation_tick(n);
	past_tick(n);
	problems_tick(n);
	health_tick(n);
	fresh_proof_tick(n);
	if (!n->o.client) {
		takeover_keep_alive(n);
		members_tick(n);
		moves_tick(n);
		contacts_tick(n);
		clients_tick(n);
		reach_tick(n);
		snapshot_fetch_tick(n);
		scrub_tick(n);
		comparison_tick(n);
	}
	drain_tick(n);
	if (n->stopping) {
		shutdown_tick(n);
	}
}

uint64_t node_next_turn_ms(const struct node *n)
{
	const uint64_t a = queues_next_turn_ms(n), b = permits_next_turn_ms(n);

	return a == 0 || b == 0 ? MAX(a, b) : MIN(a, b);
}

void node_flush(struct node *n)
{
	bool again = true;

	compaction_load(n);
	takeover_turn(n);
	if (!n->o.client) {
		state_begin_slice(n->state, n->o.work_slice);
	}
	history_ops_begin_turn(n);
	queues_begin_turn(n);
	for (int pass = 0; again && pass < PASSES_MAX && !n->failed; pass++) {
		submit_flush(n);
		if (n->o.client) {
			client_flush(n);
		} else {
			raft_flush(n->raft, n->now_ms);
			timekeeper_turn(n);
		}
		handoff_turn(n);
		lease_leader_changed(n);
		leader_answer(n);
		if (node_uses_turn(n)) {
			caches_retry_waits(n);
		}
		queues_turn(n);
		caches_turn(n);
		again = node_has_answers(n) && locks_answer(n);
		again = commands_answer(n) || again;
		again = cluster_leases_turn(n) || again;
		again = queues_answer(n) || again;
		again = caches_answer(n) || again;
		again = history_ops_turn(n) || again;
		again = submit_has_unsent(n) || (!n->o.client && raft_wants_round(n->raft)) ||
			again;
	}
	if (!n->failed) {
		rebuild_turn(n);
		repair_turn(n);
		stall_turn(n);
		disk_queues_turn(n);
		compaction_turn(n);
		clients_turn(n);
		store_remote_turn(n);
		upload_turn(n);
		news_wake(n);
		takeover_answer(n);
	}
}

bool node_has_answers(const struct node *n)
{
	return locks_has_answers(n) && (n->stopping || !caches_have_lapsed_pages(n));
}

void node_answer(struct node *n)
{
	if (node_has_answers(n)) {
		(void)locks_answer(n); /* its result matters at the end of the turn only */
	}
}

bool node_has_commands(const struct node *n)
{
	return submit_has_unsent(n);
}

/* --- events --------------------------------------------------------------------------------- */

void node_frame(struct node *n, uint64_t from, const void *body, size_t len)
{
	struct wire_frame *frame = NULL;
	struct raft_msg *msg;
	int rc = wire_decode_frame(body, len, &frame);

	if (rc < 0) {
		TRACE(&n->o.raft.trace, TRACE_WARN, "frame.bad", "from=%" PRIu64 " bytes=%zu", from,
			len);
		return;
	}
	msg = wire_frame_raft(frame);
	if (msg != NULL) {
		msg->from = from;
		msg->to = n->o.raft.id;
		raft_recv(n->raft, msg, n->now_ms);
	} else {
		receive(n, from, wire_frame_body(frame));
	}
	wire_frame_free(frame);
}

void node_peer_up(struct node *n, uint64_t id)
{
	contacts_say(n, id);
	raft_peer_up(n->raft, id);
	queues_peer_up(n, id);
	routes_peer_up(n, id);
	health_peer_up(n, id);
	token_uses_peer_up(n, id);
	if (id == raft_leader(n->raft)) {
		node_leader_reached(n);
	}
}

void node_peer_busy(struct node *n, uint64_t id)
{
	raft_peer_busy(n->raft, id, n->now_ms);
}

void node_leader_reached(struct node *n)
{
	submit_resend(n);
	lease_resend(n);
}

void node_client_up(struct node *n, uint64_t client, uint64_t token)
{
	link_up(n, client, token);
}

void node_client_frame(struct node *n, uint64_t client, const void *body, size_t len)
{
	link_frame(n, client, body, len);
}

void node_client_down(struct node *n, uint64_t client)
{
	link_down(n, client);
}

void node_store_put_done(struct node *n, const struct stored_thing *thing, enum status st)
{
	if (!uploads_stored(n, thing, st) && !images_stored(n, thing, st) &&
		!commits_stored(n, thing, st)) {
		queue_op_stored(n, thing, st);
	}
}

void node_store_got(struct node *n, uint64_t request, const void *data, size_t len)
{
	store_got(n, request, data, len);
}

void node_store_checked(struct node *n, uint64_t request, bool found)
{
	store_checked(n, request, found);
}

void node_store_changed(struct node *n)
{
	store_changed(n);
}

bool node_expects_stored(const struct node *n, const struct stored_thing *thing)
{
	return commands_store(n, thing) || queue_ops_store(n, thing) || images_store(n, thing) ||
	       commits_store(n, thing);
}

static bool is_coming(const struct node *n, const struct stored_thing *thing)
{
	return node_expects_stored(n, thing) ||
	       (thing->incarnation != n->lease.incarnation && leader_expects_stored(n, thing));
}

void node_store_listed(struct node *n, const struct stored_thing *things, size_t count, bool more)
{
	sweep_listed(n, things, count, more, is_coming);
}

void node_log_durable(struct node *n, uint64_t gen, uint64_t index)
{
	raft_log_durable(n->raft, gen, index);
}

void node_vote_durable(struct node *n, uint64_t term, uint64_t vote)
{
	raft_vote_durable(n->raft, term, vote);
}

void node_low_space(struct node *n, bool low)
{
	raft_set_readonly(n->raft, low, n->now_ms);
	if (low != n->low_space) {
		n->low_space = low;
		news_low_space(n);
	}
}

void node_disk_space(struct node *n, uint64_t free_bytes, uint64_t bytes, bool lacks_inodes)
{
	n->disk_free = free_bytes;
	n->disk_size = bytes;
	n->lacks_inodes = lacks_inodes;
	disk_queues_measured(n);
}

void node_memory(struct node *n, uint64_t heap_bytes, uint64_t resident_bytes)
{
	n->memory.heap = heap_bytes;
	n->memory.resident = resident_bytes;
}

void node_snap_chunk(struct node *n, uint64_t to, uint64_t index, uint64_t offset, const void *data,
	size_t len, uint64_t total, int error)
{
	raft_snapshot_chunk(n->raft, to, index, offset, data, len, total, error);
	snapshot_fetch_read(n, &(struct snapshot_read){to, index, offset}, error == 0 ? data : NULL,
		len, total);
}

/* --- what it knows -------------------------------------------------------------------------- */

const struct raft *node_raft(const struct node *n)
{
	return n->raft;
}

const struct state *node_state(const struct node *n)
{
	return n->state;
}

uint64_t node_session(const struct node *n)
{
	return n->lease.session;
}

bool node_has_unsaved_values(const struct node *n)
{
	return caches_dirty(n);
}

uint64_t node_lease_end(const struct node *n)
{
	return node_lives(n) ? n->lease.end_ms : 0;
}
