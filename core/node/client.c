/*
 * client.c - a node that is a client mount: no Raft, no log, and a link to one server.
 *
 *   no link --up--> linked --thin snapshot--> synced --batches of the feed--> …
 *      ^               |                         |
 *      +---------------+------- down ------------+
 *
 * In the place of the snapshot, a server may send a batch with all that the client has missed.
 *
 * The client has a session and a lease of its own, and all other parts of the node work as on a
 * member. Their frames go through the server (core/clients/). Keep-alives need only a link, not the
 * snapshot, so a change of servers does not endanger the lease.
 *
 * The client looks for another server if the leader does not answer through its own, or if the feed
 * stays behind. It keeps its link meanwhile, and stops looking when the server answers: all servers
 * may be busy, and a client that left would wait for a handshake behind thousands of others.
 * That only restores progress: safety never depends on the choice of the server.
 */
#include <errno.h>

#include "core/cache/caches.h"
#include "core/history/history_ops.h"
#include "core/node/internal.h"
#include "core/plant.h"
#include "core/queues/queues.h"
#include "core/reports/news.h"
#include "core/reports/past.h"
#include "core/state/access.h"
#include "core/state/thin.h"
#include "core/store/store.h"

/* The least time that a server has to make progress. It doubles for each server in a row that
 * makes none, in case it is the network that is slow. */
#define PATIENCE_MIN_MS 1000
#define DOUBLINGS_MAX 3
#define SHORT_LOAD_MS 1000 /* a pause that is worth an even load on the servers; arbitrary */
/* Of one batch: what a server collects at most, and the counts of a million queues. */
#define BATCH_BYTES_MAX (512u << 20)

static void forget_partial(struct client *c)
{
	state_restore_free(TAKE(c->loading));
	wire_buf_fini(&c->batch);
}

static void unlink_server(struct node *n)
{
	struct client *c = &n->own->client;

	c->doublings = MIN(c->doublings + c->stalled, DOUBLINGS_MAX);
	c->stalled = false;
	c->seeks = false;
	n->link.server = 0;
	n->link.leader = 0;
	n->link.synced = false;
	c->leaderless = false;
	c->inbox.len = 0;
	upload_link_ended(n);
	forget_partial(c);
}

static void leave(struct node *n, const char *why)
{
	unlink_server(n);
	n->env->server_leave(n->env->ctx, why);
}

void client_fini(struct node *n)
{
	forget_partial(&n->own->client);
	wire_buf_fini(&n->own->client.inbox);
	raft_config_fini(&n->link.members);
	free(n->rights);
}

/* --- frames out ----------------------------------------------------------------------------- */

bool client_route(struct node *n, uint64_t to, const Wire__Frame *frame)
{
	Wire__Routed w = WIRE__ROUTED__INIT;

	w.to = to;
	w.incarnation = n->lease.incarnation;
	w.lazy = frame->body_case == WIRE__FRAME__BODY_KEEP_ALIVE && node_lives(n) &&
		 n->lease.own->asked <= n->lease.own->answered;
	wire_wrap(frame, state_index(n->state), &w);
	node_send_to_server(n, WIRE_FRAME(ROUTED, routed, &w));
	free(w.frame.data);
	return true;
}

void client_add_settled(struct node *n, Wire__KeepAlive *ka)
{
	ka->settled_upload = upload_settled(n, node_expects_stored);
	ka->settled_index = ka->settled_upload != 0 ? state_index(n->state) : 0;
}

void node_server_up(struct node *n, uint64_t server)
{
	struct client *c = &n->own->client;
	const struct session *s = state_session_of_node(n->state, n->o.raft.id);
	Wire__ClientHello w = WIRE__CLIENT_HELLO__INIT;

	unlink_server(n);
	n->link.server = server;
	n->link.revoked = false;
	if (NODE_PLANTED(PLANT_CLIENT_LEASE_FROM_LINK) && node_lives(n)) {
		n->lease.end_ms = n->now_ms + n->o.ttl_ms;
	}
	c->linked_ms = c->progress_ms = n->now_ms;
	w.index = state_index(n->state);
	w.incarnation = s != NULL && !c->torn ? s->incarnation : 0;
	w.limited_by = c->state_limited_by;
	c->stamp = w.stamp = MAX(c->stamp + 1, n->now_ms);
	node_send_to_server(n, WIRE_FRAME(CLIENT_HELLO, client_hello, &w));
}

void node_server_busy(struct node *n)
{
	n->own->client.progress_ms = n->now_ms;
}

void node_server_down(struct node *n)
{
	unlink_server(n);
}

void node_server_revoked(struct node *n)
{
	n->link.revoked = true;
	node_tick(n);
}

bool node_may_change_server(const struct node *n)
{
	return node_lives(n) && n->link.synced && !n->stopping &&
	       n->own->client.load_took_ms < SHORT_LOAD_MS;
}

bool node_met_other_state(const struct node *n)
{
	return n->own->client.other_state;
}

bool node_can_wait_for_server(const struct node *n)
{
	return lease_protects_nothing(n) && !n->taking_over && !caches_have_makers(n);
}

/* --- the feed ------------------------------------------------------------------------------- */

static void set_synced(struct node *n)
{
	n->link.synced = true;
	n->own->client.state_limited_by = n->link.limited_by;
	n->own->client.progress_ms = n->now_ms;
	store_remote_restart(n);
	queues_server_synced(n);
	history_ops_server_synced(n);
}

static void install(struct node *n, struct state *fresh)
{
	if (state_index(n->state) == 0) {
		n->lease.own->log_end = state_index(fresh); /* all that a predecessor has seen */
		news_applies(n, UINT64_MAX);
	}
	n->own->client.torn = false;
	set_synced(n);
	node_replace_state(n, fresh);
	lease_tick(n); /* programs may wait for the session */
}

static int load_snapshot(struct node *n, const Wire__Feed *w)
{
	struct client *c = &n->own->client;
	struct state *fresh = NULL;
	int rc;

	if (w->first) {
		forget_partial(c);
		n->link.synced = false;
		c->loading = state_restore_new_thin(&n->o.limits);
		c->loading_since_ms = n->now_ms;
	}
	rc = c->loading != NULL ? state_restore_feed(c->loading, w->data.data, w->data.len)
				: -EBADMSG;
	c->progress_ms = n->now_ms;
	if (rc < 0 || !w->last) {
		return rc;
	}
	c->load_took_ms = n->now_ms - c->loading_since_ms;
	rc = state_restore_end(TAKE(c->loading), &fresh);
	if (rc == 0 && state_index(n->state) != 0 &&
		state_cluster(fresh) != state_cluster(n->state)) {
		state_free(fresh);
		return -EXDEV;
	}
	if (rc == 0 && state_index(fresh) < state_index(n->state) &&
		!NODE_PLANTED(PLANT_CLIENT_STALE_SNAPSHOT)) {
		state_free(fresh);
		return -EXDEV;
	}
	if (rc == 0) {
		install(n, fresh);
	}
	return rc;
}

static int apply_batch(struct node *n, const Wire__Feed *w)
{
	struct client *c = &n->own->client;
	struct thin_totals totals = {0};
	int rc;

	if (n->link.synced == w->resumes || w->first != (c->batch.len == 0) ||
		c->batch.len + w->data.len > BATCH_BYTES_MAX) {
		return -EBADMSG;
	}
	if (w->resumes && w->last) {
		past_feed_resumes(n);
		set_synced(n);
	}
	if (w->first && w->last) {
		rc = thin_apply(n->state, w->data.data, w->data.len, &totals);
	} else {
		wire_buf_append(&c->batch, w->data.data, w->data.len);
		if (!w->last) {
			return 0;
		}
		rc = thin_apply(n->state, c->batch.data, c->batch.len, &totals);
		wire_buf_fini(&c->batch);
	}
	c->torn = rc < 0;
	n->messages_pushed += totals.pushed;
	n->messages_done += totals.done;
	return rc;
}

/* --- frames in ------------------------------------------------------------------------------ */

/* A lease that is shorter than the session's TTL is safe. */
static bool take_rights(struct node *n, const Wire__ServerView *w)
{
	struct rights rights;

	if (!rights_from_wire(w->rights, &rights)) {
		return false;
	}
	n->link.limited_by = w->limited_by != 0 ? w->limited_by : w->scope;
	n->link.scope = w->scope;
	n->link.was_unlimited = w->was_unlimited;
	(void)snprintf(n->link.token_name, sizeof n->link.token_name, "%s",
		core_token_name_is_valid(w->token_name) ? w->token_name : "");
	free(n->rights);
	n->rights = w->rights != NULL ? xmemdup(&rights, sizeof rights) : NULL;
	if (rights.max_ttl_ms != 0) {
		n->o.ttl_ms = (uint32_t)MIN(n->o.ttl_ms, rights.max_ttl_ms);
	}
	return true;
}

/* A client that reaches no server with the store stays in the end, because locks need none. */
static bool leave_for_store(struct node *n, const Wire__ServerView *w)
{
	struct client *c = &n->own->client;

	if (!w->lacks_store) {
		c->storeless = 0;
	} else if (c->storeless + 1 < n->link.members.n) {
		c->storeless++;
		leave(n, "this server has no --store, unlike others");
		return true;
	}
	return false;
}

static int take_view(struct node *n, const Wire__ServerView *w)
{
	struct raft_config members = {0};
	bool first = n->link.members.n == 0;

	if (!take_rights(n, w) ||
		raft_config_decode(w->members.data, w->members.len, &members) < 0) {
		return -EBADMSG;
	}
	raft_config_fini(&n->link.members);
	n->link.members = members;
	if (w->leader != 0 && w->leader != n->link.leader) { /* no server could answer before */
		n->own->client.answered_ms = n->own->client.progress_ms = n->now_ms;
	}
	n->link.leader = w->leader;
	n->own->client.leaderless = w->leader == 0;
	n->link.term = w->term;
	n->o.store_quota = w->store_quota;
	n->disk_quota = (struct disk_quota){w->disk_bytes, w->disk_room, w->disk_full};
	n->env->peers(n->env->ctx, &n->link.members);
	news_client_members(n, first);
	if (leave_for_store(n, w)) {
		return 0;
	}
	upload_take_view(n, w);
	news_leader(n);
	if (w->reconnected) {
		node_leader_reached(n);
	}
	return 0;
}

static int take_routed(struct node *n, const Wire__Routed *w)
{
	struct wire_frame *inner = NULL;
	const Wire__Frame *f;

	if (wire_decode_frame(w->frame.data, w->frame.len, &inner) < 0) {
		return -EBADMSG;
	}
	f = wire_frame_body(inner);
	if (wire_is_for_clients(f) &&
		(!wire_is_of_view(f) || w->incarnation == n->lease.incarnation)) {
		n->receive(n, w->from, f);
	}
	wire_frame_free(inner);
	return 0;
}

static int receive(struct node *n, const Wire__Frame *f)
{
	switch ((int)f->body_case) {
	case WIRE__FRAME__BODY_ROUTED:
		return take_routed(n, f->routed);
	case WIRE__FRAME__BODY_SERVER_VIEW:
		return take_view(n, f->server_view);
	case WIRE__FRAME__BODY_FEED:
		return (f->feed->snapshot ? load_snapshot : apply_batch)(n, f->feed);
	case WIRE__FRAME__BODY_HEALTH:
		health_frame(n, n->link.server, f->health);
		return 0;
	case WIRE__FRAME__BODY_LOOKED:
		queues_looked(n, f->looked);
		return 0;
	case WIRE__FRAME__BODY_HISTORY_ANSWER:
		history_ops_answered(n, f->history_answer);
		return 0;
	case WIRE__FRAME__BODY_UPLOADED:
		upload_answered(n, f->uploaded, node_store_put_done);
		return 0;
	case WIRE__FRAME__BODY_FETCHED:
		store_remote_fetched(n, f->fetched);
		return 0;
	default:
		return 0; /* of a newer release */
	}
}

static void take_frame(struct node *n, const void *body, size_t len)
{
	struct wire_frame *frame = NULL;
	int rc;

	rc = wire_decode_frame(body, len, &frame);
	rc = rc < 0 ? rc : receive(n, wire_frame_body(frame));
	wire_frame_free(frame);
	if (rc == -EPROTO) {
		node_fatal(n, "the cluster needs a newer release of coordfs on this client", rc);
	} else if (rc == -EXDEV) {
		n->own->client.other_state = true;
		node_fatal(n,
			"the servers have another state than this client had from them, as after "
			"a restore from a backup: start the client again",
			rc);
	} else if (rc < 0) {
		leave(n, "the server has sent a frame that makes no sense");
	}
}

/* As on a member, the state changes only within node_flush(), where all that follows from a change
 * is done before a front-end can look. Other frames keep their place behind the feed. */
void node_server_frame(struct node *n, const void *body, size_t len)
{
	if (n->link.server != 0) {
		n->own->client.frame_ms = n->now_ms;
		wire_buf_append(&n->own->client.inbox, &len, sizeof len);
		wire_buf_append(&n->own->client.inbox, body, len);
	}
}

void client_flush(struct node *n)
{
	struct wire_buf *inbox = &n->own->client.inbox;
	size_t len;

	for (size_t at = 0; at < inbox->len && !n->failed; at += sizeof len + len) {
		memcpy(&len, inbox->data + at, sizeof len);
		take_frame(n, inbox->data + at + sizeof len, len);
	}
	inbox->len = 0;
	upload_fail_stranded(n, node_store_put_done);
}

/* --- the choice of the server --------------------------------------------------------------- */

/* Progress is a state that has all that the leader had committed at some time. Without a session,
 * the client does not hear of the leader's index. */
static void note_progress(struct node *n)
{
	struct client *c = &n->own->client;

	if (c->heard_ms != n->lease.heard_ms) {
		c->heard_ms = n->lease.heard_ms;
		c->answered_ms = n->now_ms;
	}
	if (n->link.synced && c->goal_ms != 0 && state_index(n->state) >= c->goal) {
		c->doublings = c->goal_ms >= c->linked_ms ? 0 : c->doublings;
		c->progress_ms = MAX(c->progress_ms, c->goal_ms);
		c->goal_ms = 0;
	}
	if (c->goal_ms == 0 && node_lives(n)) {
		c->goal = n->lease.own->committed;
		c->goal_ms = c->answered_ms;
	}
}

/* The other servers may have a leader again, which removes this client's ephemeral values after one
 * TTL. So a server that says that it has no leader gets no more time than the first one. */
static uint64_t patience_ms(const struct node *n)
{
	const struct client *c = &n->own->client;
	const uint64_t least_ms = MAX(n->o.ttl_ms / 3, PATIENCE_MIN_MS);

	return c->leaderless && caches_have_makers(n) ? least_ms : least_ms << c->doublings;
}

static bool has_lease(const struct node *n)
{
	return node_lives(n) || n->taking_over;
}

/* Late answers count, unless they are so late that the lease is about to end. */
static bool lacks_answers(const struct node *n)
{
	const struct client *c = &n->own->client;
	const uint64_t third_ms = n->o.ttl_ms / 3;
	const uint64_t answered_ms = MIN(c->answered_ms, n->lease.heard_ms + third_ms);

	return has_lease(n) &&
	       n->now_ms > MAX(MAX(c->linked_ms, c->idle_ms), answered_ms) + third_ms;
}

/* `fault`: of the present server; NULL: it has none. */
static void choose_server(struct node *n, const char *fault)
{
	struct client *c = &n->own->client;

	if ((fault != NULL) != c->seeks) {
		c->seeks = fault != NULL;
		n->env->server_seek(n->env->ctx, fault);
	} else if (fault != NULL && !has_lease(n) &&
		   n->now_ms > MAX(c->frame_ms, c->linked_ms) + lease_length_ms(n->o.ttl_ms)) {
		leave(n, fault); /* the server hangs, and there is no lease to save */
	}
}

void client_tick(struct node *n)
{
	struct client *c = &n->own->client;
	uint64_t third_ms = n->o.ttl_ms / 3;

	if (n->now_ms > c->tick_ms + third_ms) {
		c->linked_ms = c->progress_ms = n->now_ms; /* this process slept, not the server */
	}
	c->tick_ms = n->now_ms;
	if (n->link.server == 0) {
		return;
	}
	takeover_keep_alive(n);
	note_progress(n);
	/* Without a leader no keep-alive is sent, so none would be missed. */
	if (lease_is_idle(n) && n->link.synced && !c->leaderless &&
		state_index(n->state) >= n->lease.own->committed) {
		c->idle_ms = n->now_ms - MIN(n->now_ms, lease_interval_ms(n));
	}
	if (lacks_answers(n)) {
		c->stalled = false;
		choose_server(n, "the leader does not answer through this server");
		return;
	}
	c->stalled = n->now_ms > MAX(c->progress_ms, c->idle_ms) + patience_ms(n);
	choose_server(
		n, c->stalled ? "this server is behind the others, or reaches no majority" : NULL);
}
