/*
 * server.c - see server.h.
 *
 * Start: identity, store, snapshots, log, node, channels; each step can fail with one sentence.
 * Every input marks the turn; a check handle (after the poll for I/O) and a prepare handle (before
 * it, for inputs from timers) flush a marked turn. End: channels, log, snapshot files, store,
 * handles, then `closed`.
 */
#include "daemon/server/server_internal.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/format.h"
#include "common/reserve.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/cluster_time.h"
#include "include/coordfs/problem.h"
#include "include/coordfs/settings.h"
#include "include/coordfs/util.h"
#include "daemon/server/digests.h"
#include "daemon/net/channel/resolver.h"
#include "daemon/net/clients/clients.h"
#include "daemon/net/clients/uplink.h"
#include "daemon/net/http_json.h"
#include "daemon/net/listen.h"
#include "daemon/net/locks_http.h"
#include "daemon/net/members_http.h"
#include "daemon/net/peers/peers.h"
#include "daemon/net/redis/redis.h"
#include "daemon/disk/mapped.h"
#include "daemon/disk/snapshots/snapshots.h"
#include "daemon/disk/space.h"
#include "daemon/server/start.h"
#include "daemon/disk/wal/wal.h"

#define HANDLES 5
#define CHECK_MS 500u /* between two calls of check_machine(); arbitrary */
/* Speed of reading messages at the start, on a slow machine: about two thirds of what was measured.
 */
#define READ_BYTES_PER_MS (512u << 10)

/* --- events: world -> node ------------------------------------------------------------------ */

static void set_now(struct server *s)
{
	const uint64_t now_ms = clock_boot_ms(); /* first: see renewer_end_ms() */

	if (s->renewer != NULL) {
		node_takeover_renewed(s->node, renewer_end_ms(s->renewer));
	}
	node_set_now(s->node, now_ms, clock_unix_ms());
}

struct node *server_input(struct server *s)
{
	s->marked = true;
	uv_update_time(s->loop); /* the process may have been stopped */
	set_now(s);
	return s->node;
}

bool server_answer(struct server *s)
{
	if (node_has_answers(s->node)) {
		/* Update the time: the lease may have ended since the input. */
		set_now(s);
		node_answer(s->node);
	}
	return node_has_commands(s->node);
}

static void on_store_put(void *ctx, const struct stored_thing *thing, enum status st)
{
	node_store_put_done(server_input(ctx), thing, st);
}

static void on_store_got(void *ctx, uint64_t request, const void *data, size_t len)
{
	node_store_got(server_input(ctx), request, data, len);
}

static void on_store_checked(void *ctx, uint64_t request, bool found)
{
	node_store_checked(server_input(ctx), request, found);
}

static void on_store_changed(void *ctx)
{
	node_store_changed(server_input(ctx));
}

static void on_store_listed(void *ctx, const struct stored_thing *things, size_t n, bool more)
{
	node_store_listed(server_input(ctx), things, n, more);
}

static bool on_admit(void *ctx, uint64_t id, const uint8_t uuid[16])
{
	return node_admits(((struct server *)ctx)->node, id, uuid);
}

static void on_frame(void *ctx, uint64_t from, const void *body, size_t len)
{
	node_frame(server_input(ctx), from, body, len);
}

static void on_up(void *ctx, uint64_t id)
{
	node_peer_up(server_input(ctx), id);
}

static void on_busy(void *ctx, uint64_t id)
{
	node_peer_busy(server_input(ctx), id);
}

static void on_begin(void *ctx)
{
	server_input(ctx);
}

/* An authenticated request on the node's port. */
static void on_request(void *ctx, struct http_request *r)
{
	struct server *s = ctx;
	const char *path = http_path(r);

	server_input(s);
	if (strcmp(path, "/members") == 0) {
		members_http_request(node_core(s->node), r);
	} else if (strcmp(path, "/locks") == 0) {
		locks_http_request(s->node, &s->dues, on_begin, s, r);
	} else if (strcmp(path, "/rotate") == 0) {
		server_rotate(s, r);
	} else {
		http_answer_error(r, 404, "ENOENT", "there is no such path");
	}
}

/* --- turns ---------------------------------------------------------------------------------- */

static void on_more(uv_idle_t *handle)
{
	server_input(handle->data);
}

static void report_faults(struct core *c, struct snap_faults faults)
{
	if (faults.write_errno != 0) {
		core_problem_occurred(c, PROBLEM_WRITE_FAILED,
			FORMAT(128, "backlog/: %s; pushes fail", strerror(faults.write_errno)));
	}
	if (faults.damaged_from != 0) {
		core_problem_occurred(c, PROBLEM_SNAPSHOT_REFUSED,
			FORMAT(128, "node %" PRIu64 " has sent it", faults.damaged_from));
	}
}

static void flush_node(struct server *s)
{
	const struct raft *raft = node_raft(s->node);
	struct took *took = s->o.node.took;
	uint64_t applied = raft_applied(raft);
	uint64_t from = uv_hrtime();
	uint64_t now;

	node_flush(s->node);
	/* In the turn of a refused write: the problem `quota` may end with the next turn. */
	if (s->snapshots != NULL) {
		report_faults(node_core(s->node), snapshots_take_faults(s->snapshots));
	}
	if (took != NULL) {
		now = uv_hrtime();
		if (raft_applied(raft) != applied) {
			took_add(&took[TOOK_APPLY], (now - from) / 1000);
		}
		commits_look(&s->commits, raft_last_index(raft), raft_commit(raft), now,
			&took[TOOK_LOG_COMMIT]);
	}
}

static void on_turn_due(struct due *d)
{
	server_input(CONTAINER_OF(d, struct server, next_turn));
}

static void plan_turn(struct server *s)
{
	const uint64_t at_ms = node_next_turn_ms(s->node);

	if (at_ms != 0) {
		due_set(&s->dues, &s->next_turn, at_ms - MIN(at_ms, clock_boot_ms()), on_turn_due);
	}
}

static void flush(struct server *s)
{
	bool unflushed = false;

	if (!s->marked || s->closing) {
		return;
	}
	s->marked = false;
	/* The inputs may have taken long: update the time to check the lease. */
	node_set_now(s->node, clock_boot_ms(), clock_unix_ms());
	if (s->uplink != NULL) {
		node_flush(s->node);
		uplink_flush(s->uplink);
	} else {
		flush_node(s);
		peers_flush(s->peers);
		unflushed = clients_flush(s->clients);
	}
	plan_turn(s);
	if (unflushed || node_wants_turn(s->node)) {
		(void)uv_idle_start(&s->more, on_more); /* fails only for a NULL callback */
	} else {
		(void)uv_idle_stop(&s->more); /* never fails */
	}
	if (s->events.flushed != NULL) {
		s->events.flushed(s->events.ctx);
	}
}

static void on_after_poll(uv_check_t *handle)
{
	flush(handle->data);
}

static void on_before_poll(uv_prepare_t *handle)
{
	struct server *s = handle->data;

	flush(s);
	if (!s->closing && s->wal != NULL) {
		wal_go(s->wal);
	}
}

static void on_space(void *ctx, uint64_t free_bytes, uint64_t bytes, bool lacks_inodes)
{
	node_disk_space(((struct server *)ctx)->node, free_bytes, bytes, lacks_inodes);
}

static uint64_t find_trial(const struct server *s, enum secret_trial trial)
{
	return s->peers != NULL && !s->closing ? peers_find_trial(s->peers, trial) : 0;
}

static void report_secret(struct server *s)
{
	struct core *c = node_core(s->node);
	const uint64_t other = find_trial(s, SECRET_DIFFERS);

	if (s->secret_is_wrong) {
		core_problem_set(c, PROBLEM_SECRET_REFUSED, "the former secret stays valid");
	} else if (other != 0) {
		core_problem_set(c, PROBLEM_SECRET_REFUSED,
			FORMAT(64, "node %" PRIu64 " has another secret", other));
	} else {
		core_problem_clear(c, PROBLEM_SECRET_REFUSED);
	}
}

static void report_settings(struct server *s)
{
	struct core *c = node_core(s->node);

	if (s->o.connect != NULL) {
		return;
	}
	core_setting_is(c, CORE_SETTING_SECRET, digest_of_text(s->secret));
	core_setting_is(c, CORE_SETTING_STORE, digest_of_store(s->o.store));
	/* The default follows the memory and the disk of each machine. */
	core_setting_is(c, CORE_SETTING_STORE_QUOTA,
		s->o.node.quota_follows_disk ? UINT64_MAX : s->o.node.store_quota);
}

static void report_fallback(struct server *s)
{
	const char *fault = s->uplink != NULL ? uplink_fallback_fault(s->uplink) : NULL;

	if (fault != NULL) {
		core_problem_set(node_core(s->node), PROBLEM_SINGLE_SERVER, fault);
	} else {
		core_problem_clear(node_core(s->node), PROBLEM_SINGLE_SERVER);
	}
}

static void report_store(struct core *c, struct redis *redis)
{
	CLEANUP(redis_servers_fini) struct redis_servers servers = redis_overview(redis);
	const struct redis_problems problems = redis_servers_problems(&servers);

	for (const struct redis_problem *p = problems.at; p < problems.at + REDIS_PROBLEMS; p++) {
		if (p->detail[0] != '\0') {
			core_problem_set(c, p->what, p->detail);
		} else {
			core_problem_clear(c, p->what);
		}
	}
	core_certificate_expires(c, CORE_CERTIFICATE_STORE, redis_certificate_end(redis));
}

char *server_store_report(const struct server *s)
{
	CLEANUP(redis_servers_fini) struct redis_servers servers = {0};

	if (s->redis != NULL && !s->closing) {
		servers = redis_overview(s->redis);
	}
	return redis_servers_report(&servers);
}

static bool leads(const struct server *s)
{
	return !s->o.node.client && raft_role(node_raft(s->node)) == RAFT_LEADER;
}

static bool has_other_voter(const struct server *s)
{
	const struct raft_config *config = raft_config(node_raft(s->node));

	for (size_t i = 0; i < config->n; i++) {
		if (config->servers[i].voter && config->servers[i].id != s->identity.id) {
			return true;
		}
	}
	return false;
}

/* Report the problems of which only daemon/ knows. */
static void check_machine(struct server *s)
{
	struct core *c = node_core(s->node);

	s->checked_ms = uv_now(s->loop);
	heap_tick(&s->heap, s->checked_ms, leads(s) && has_other_voter(s));
	node_memory(s->node, s->heap.used_bytes, s->heap.resident_bytes);
	if (s->redis != NULL) {
		report_store(c, s->redis);
	}
	report_secret(s);
	report_settings(s);
	report_fallback(s);
	if (!reserve_has_room(RESERVE_CLUSTER)) {
		core_problem_occurred(c, PROBLEM_NO_DESCRIPTORS, NULL);
	}
}

static void on_tick(uv_timer_t *handle)
{
	struct server *s = handle->data;

	server_input(s);
	if (uv_now(s->loop) >= s->checked_ms + CHECK_MS) {
		check_machine(s);
	}
	node_tick(s->node);
	if (s->space != NULL) {
		space_tick(s->space);
	}
}

static void start_turns(struct server *s)
{
	uint64_t every = MAX(s->o.node.raft.heartbeat_ms / 4, 1);

	(void)uv_timer_init(s->loop, &s->tick); /* these four cannot fail */
	(void)uv_check_init(s->loop, &s->after_poll);
	(void)uv_prepare_init(s->loop, &s->before_poll);
	(void)uv_idle_init(s->loop, &s->more);
	s->tick.data = s;
	s->after_poll.data = s;
	s->before_poll.data = s;
	s->more.data = s;
	dues_init(&s->dues, s->loop);
	s->open_handles = HANDLES;
	(void)uv_timer_start(&s->tick, on_tick, every, every);
	(void)uv_check_start(&s->after_poll, on_after_poll);
	(void)uv_prepare_start(&s->before_poll, on_before_poll);
}

/* --- start: peers and store ----------------------------------------------------------------- */

/* For clients on other machines: `curl --cacert`, and browsers. Without the files, only they have a
 * problem. */
static void store_authority(struct server *s)
{
	char err[512];

	if (identity_store_text(s->o.dir, "authority.pem", peers_tls(s->peers).authority, err,
		    sizeof err) < 0 ||
		identity_store_text(s->o.dir, "browser-authority.pem",
			peers_browser_authority(s->peers), err, sizeof err) < 0) {
		TRACE(&s->o.trace, TRACE_WARN, "authority.not_stored", "text=\"%s\"", err);
	}
}

/* peers_events.renewed */
static void on_renewed(void *ctx)
{
	struct server *s = ctx;

	store_authority(s);
	if (s->events.renewed != NULL) {
		s->events.renewed(s->events.ctx);
	}
}

void server_condemn(void *arg)
{
	struct server *s = arg;

	identity_condemn(s->o.dir, &s->identity, &s->o.trace);
	if (s->events.condemned != NULL) {
		s->events.condemned(s->events.ctx);
	}
}

/* peers_events.unix_ms */
static uint64_t on_unix_ms(void *ctx)
{
	const struct core_time now = core_time(node_core(server_input(ctx)));

	return now.known ? now.unix_ms : 0;
}

/* peers_events.is_copy */
static void on_is_copy(void *ctx, uint64_t by)
{
	struct server *s = ctx;
	char text[1024];

	(void)snprintf(text, sizeof text,
		"this is a copy of node %llu: node %llu reaches the original at its address. To "
		"make this machine a new node, empty %s, and let it join",
		(unsigned long long)s->identity.id, (unsigned long long)by, s->o.dir);
	server_condemn(s);
	s->events.fatal(s->events.ctx, text);
}

/* peers_events.moved */
static uint64_t on_moved(void *ctx, const struct raft_server *told, bool dialled_there)
{
	return node_told_move(server_input(ctx), told, dialled_there);
}

/* A file that is wrong, or only half written, changes nothing. */
void server_read_secret(void *arg)
{
	struct server *s = arg;
	char *secret = NULL;
	char err[512];

	s->secret_is_wrong = start_cluster_secret(s->o.secret_file, &secret, err, sizeof err) < 0;
	report_secret(s);
	if (s->secret_is_wrong) {
		TRACE(&s->o.trace, TRACE_WARN, "secret.refused",
			"text=\"%s; the former one stays valid\"", err);
		return;
	}
	if (strcmp(secret, s->secret) != 0 && !s->closing) {
		free(s->secret);
		s->secret = secret;
		peers_set_secret(s->peers, secret);
		return;
	}
	free(secret);
}

/* Open connections stay as they are. A file that is wrong changes nothing. */
static void read_store_credentials(struct server *s)
{
	const char *file = s->o.store_password_file;
	char *password = NULL;
	char err[1024];
	struct stat st;

	if (file != NULL && stat(file, &st) == 0 && !S_ISREG(st.st_mode)) {
		password = xstrdup(s->store_password); /* a pipe can be read only once */
		file = NULL;
	}
	if ((file != NULL && start_secret("password", file, &password, err, sizeof err) < 0) ||
		!redis_renew(s->redis, password, err, sizeof err)) {
		TRACE(&s->o.trace, TRACE_WARN, "store.credentials",
			"text=\"%s; the former ones stay valid\"", err);
		core_problem_set(node_core(s->node), PROBLEM_STORE_CREDENTIALS_REFUSED, NULL);
		free(password);
		return;
	}
	core_problem_clear(node_core(s->node), PROBLEM_STORE_CREDENTIALS_REFUSED);
	free(s->store_password);
	s->store_password = password;
	TRACE(&s->o.trace, TRACE_INFO, "store.credentials", "text=\"read again\"");
}

static void on_files_changed(void *arg)
{
	struct server *s = arg;

	server_read_secret(s);
	if (s->redis != NULL && s->changes.n > 1 && !s->closing) {
		read_store_credentials(s);
	}
}

static void watch_files(struct server *s)
{
	const char *files[] = {s->o.secret_file, s->o.store_password_file, s->o.store_tls.authority,
		s->o.store_tls.certificate, s->o.store_tls.key};

	changes_watch(&s->changes, s->loop, files, ARRAY_SIZE(files), on_files_changed, s);
	on_files_changed(s); /* joining and reading the log may have taken long */
}

/* A node that joins first gets the log from before it was added: it may not be in there yet. */
static const struct raft_server *find_self(const struct server *s, const struct raft_config *config)
{
	const struct raft_server *self = raft_config_find(config, s->identity.id);

	return self != NULL ? self : raft_config_find(&s->identity.servers, s->identity.id);
}

#define LISTEN_LATER (LISTEN_ONE_FAMILY + 1)
/* Arbitrary: enough for a name server that works, and a small part of a TTL. */
#define OWN_NAME_WAIT_MS 200

/* Gets no address unless a lookup finds some in time. */
static void await_own_name(struct resolver *r, struct listen_found *found)
{
	const uint64_t until_ms = clock_boot_ms() + OWN_NAME_WAIT_MS;

	while (resolver_is_busy(r) && clock_boot_ms() < until_ms) {
		uv_sleep(1);
	}
	found->n = 0;
	while (!resolver_is_inherited(r) && found->n < ARRAY_SIZE(found->at) &&
		resolver_address(r, found->n, &found->at[found->n])) {
		found->n++;
	}
}

/* A node that has run before must start without the name server: its programs may hold locks, or it
 * may need another address. Its port then opens later (own_address.c). */
static int choose_listen(
	struct server *s, const char *addr, struct resolver *r, char *err, size_t err_size)
{
	struct listen_found found;

	if (raft_last_index(node_raft(s->node)) == 0 || listen_inherits_port(addr)) {
		return listen_choose(addr, s->listen, sizeof s->listen, err, err_size);
	}
	await_own_name(r, &found);
	if (found.n == 0) {
		return LISTEN_LATER;
	}
	return listen_choose_among(addr, &found, s->listen, sizeof s->listen);
}

static int open_peers(struct server *s, char *err, size_t err_size)
{
	const struct raft_config *config = raft_config(node_raft(s->node));
	const struct raft_server *self = find_self(s, config);
	const char *addr = self != NULL ? member_address(s->node, self) : NULL;
	struct peers_events events = {
		.ctx = s,
		.admit = on_admit,
		.frame = on_frame,
		.up = on_up,
		.busy = on_busy,
		.request = on_request,
		.renewed = on_renewed,
		.is_copy = on_is_copy,
		.moved = on_moved,
		.unix_ms = on_unix_ms,
	};
	struct peers_options o = {
		.id = s->identity.id,
		.arrived = identity_arrived(&s->identity),
		.dir = s->o.dir,
		.secret = s->secret,
		.listen = s->listen,
		.addr = addr,
		.http = s->o.http,
		.names = s->o.http_names,
		.trace = s->o.trace,
	};
	CLEANUP(resolver_unrefp) struct resolver *own_name = NULL;
	int rc = 0;

	if (s->o.listen != NULL && addr != NULL && strcmp(s->o.listen, addr) == 0) {
		rc = listen_choose_given(addr, s->listen, sizeof s->listen, err, err_size);
	} else if (s->o.listen != NULL) {
		(void)snprintf(s->listen, sizeof s->listen, "%s", s->o.listen);
	} else if (addr != NULL) {
		own_name = resolver_new(s->o.dir, s->identity.id, addr);
		resolver_start(own_name);
		rc = choose_listen(s, addr, own_name, err, err_size);
	}
	if (rc < 0) {
		return rc;
	}
	if (rc == LISTEN_ONE_FAMILY) {
		TRACE(&s->o.trace, TRACE_WARN, "node.one_family", "addr=%s text=\"%s\"", s->listen,
			"this name has IPv4 and IPv6 addresses, but only the first is open. "
			"--listen [::]:PORT opens all");
	}
	if (rc == LISTEN_LATER) {
		o.listen = NULL;
		(void)snprintf(s->listen, sizeof s->listen, "none");
	} else if (own_name == NULL && !identity_addr_valid(s->listen)) {
		return fail_with(-EINVAL, err, err_size, "--listen is not HOST:PORT");
	}
	memcpy(o.uuid, s->identity.uuid, sizeof o.uuid);
	server_open_clients(s);
	o.clients = s->clients;
	rc = peers_open(s->loop, &o, &events, &s->peers, err, err_size);
	if (rc == 0 && own_name != NULL) {
		peers_follow_address(s->peers, addr, own_name);
	}
	if (rc == 0) {
		store_authority(s);
		node_list_peers(s->node);
	}
	return rc;
}

static void open_store(struct server *s)
{
	const struct redis_events events = {.ctx = s,
		.put = on_store_put,
		.got = on_store_got,
		.checked = on_store_checked,
		.changed = on_store_changed,
		.listed = on_store_listed};
	struct redis_options o = {.url = s->o.store, .tls = s->o.store_tls, .trace = s->o.trace};

	if (s->o.store != NULL) {
		o.dir = s->o.dir;
		o.user = s->o.store_user;
		o.password = s->store_password;
		s->redis = redis_open(s->loop, &o, &events);
	}
}

static int open_member(struct server *s, char *err, size_t err_size)
{
	int rc = start_cluster_secret(s->o.secret_file, &s->secret, err, err_size);

	if (rc == 0 && s->o.store != NULL && s->o.store_password_file != NULL) {
		rc = start_secret(
			"password", s->o.store_password_file, &s->store_password, err, err_size);
	}
	if (rc == 0) {
		rc = start_identity(&s->o, s->secret, &s->identity, err, err_size);
	}
	if (rc == 0 && s->events.claimed != NULL) {
		s->events.claimed(s->events.ctx, &s->o);
	}
	if (rc == 0) {
		s->renewer = renewer_new(&s->o, &s->identity, s->secret);
		open_store(s);
		rc = server_open_disk(s, err, err_size);
	}
	if (rc == 0) {
		rc = open_peers(s, err, err_size);
	}
	if (rc < 0) {
		return rc;
	}
	s->space = space_new(s->loop, s->o.dir, on_space, s);
	watch_files(s);
	TRACE(&s->o.trace, TRACE_INFO, "node.start",
		"id=%llu listen=%s dir=%s last=%llu term=%llu read_ms=%llu",
		(unsigned long long)s->identity.id, s->listen, s->o.dir,
		(unsigned long long)raft_last_index(node_raft(s->node)),
		(unsigned long long)raft_term(node_raft(s->node)), (unsigned long long)s->read_ms);
	return 0;
}

static int open_client(struct server *s, char *err, size_t err_size)
{
	int rc = server_open_uplink(s, err, err_size);

	if (rc == 0 && s->events.claimed != NULL) {
		s->events.claimed(s->events.ctx, &s->o);
	}
	if (rc == 0) {
		rc = server_open_disk(s, err, err_size);
	}
	if (rc == 0) {
		TRACE(&s->o.trace, TRACE_INFO, "client.start", "id=%" PRIu64 " connect=%s dir=%s",
			s->identity.id, s->o.connect, s->o.dir);
	}
	return rc;
}

int server_open(uv_loop_t *loop, const struct server_options *o, const struct server_events *events,
	struct server **ret_server, char *err, size_t err_size)
{
	struct server *s = xcalloc(1, sizeof *s);
	char boot[BOOT_ID_LEN];
	int rc;

	heap_init();
	s->o = *o;
	s->events = *events;
	s->loop = loop;
	server_make_env(s);
	server_add_clients_to_env(s);
	(void)gethostname(s->host, sizeof s->host); /* it fits */
	s->o.node.host = s->host;
	read_boot_id(boot);
	s->o.node.boot = XXH3_64bits(boot, sizeof boot);
	s->o.node.client = o->connect != NULL;
	rc = s->o.node.client ? open_client(s, err, err_size) : open_member(s, err, err_size);
	if (rc < 0) {
		return rc; /* the process ends, which closes everything */
	}
	start_turns(s);
	*ret_server = s;
	return 0;
}

void server_run(struct server *s)
{
	node_takeover_renewed(s->node, renewer_free(TAKE(s->renewer)));
	(void)uv_run(s->loop, UV_RUN_DEFAULT); /* returns when everything is closed */
}

struct httpd_tls server_tls(const struct server *s)
{
	return s->peers != NULL ? peers_tls(s->peers) : (struct httpd_tls){0};
}

struct node *server_node(struct server *s)
{
	return s->node;
}

static const char *secret_refusal(const struct server *s)
{
	return find_trial(s, SECRET_DIFFERS) != 0 && !peers_are_renewing(s->peers)
		       ? "a member has another secret, and would refuse this node after a restart. "
			 "Give all nodes the same secret file"
		       : NULL;
}

const char *server_drain_obstacle(const struct server *s)
{
	if (s->peers != NULL &&
		(peers_are_renewing(s->peers) || find_trial(s, SECRET_UNTRIED) != 0)) {
		return "the secret is being changed";
	}
	return secret_refusal(s);
}

uint64_t server_data_bytes(const struct server *s)
{
	return s->o.store != NULL || s->o.node.client ? 0 : node_bytes_to_read(s->node);
}

bool server_is_sole_voter(const struct server *s)
{
	return leads(s) && !has_other_voter(s);
}

bool server_data_is_gone(const struct server *s)
{
	if (s->wal == NULL) {
		return false;
	}
	return wal_is_gone(s->wal) ||
	       (access(PATH_IN(s->o.dir, "identity"), F_OK) < 0 && errno == ENOENT);
}

/* Without a majority, no other machine renews its lease while the next process reads. A lease has
 * two thirds of its time left at least (node_drain_obstacle()), and that process needs time for its
 * session. */
const char *server_restart_refusal(struct server *s)
{
	uint64_t bytes = server_data_bytes(s);
	uint64_t since = bytes - MIN(bytes, s->read_bytes);

	if (server_data_is_gone(s)) {
		return "files in the data directory were removed or replaced, so the next process "
		       "would not find its data. Keep this one running, and see 'coordctl status'";
	}
	if (node_is_indispensable(s->node) &&
		s->read_ms + since / READ_BYTES_PER_MS > s->o.node.ttl_ms / 3) {
		return "this node needs too long to read its data, and there is no majority "
		       "without it: locks would be lost. Let the cluster have three servers, or "
		       "start all machines with a longer --ttl";
	}
	if (s->peers != NULL) {
		server_read_secret(s); /* the next process will, and it may have just changed */
	}
	return secret_refusal(s);
}

/* --- end ------------------------------------------------------------------------------------ */

void server_shutdown(struct server *s, uint32_t max_ms)
{
	node_shutdown(server_input(s), max_ms);
}

static void on_handle_closed(uv_handle_t *handle)
{
	struct server *s = handle->data;
	void (*closed)(void *ctx) = s->closed;
	void *ctx = s->closed_ctx;

	if (--s->open_handles > 0) {
		return;
	}
	node_free(s->node);
	identity_fini(&s->identity);
	free(s->secret);
	free(s->store_password);
	free(s);
	closed(ctx);
}

static void on_store_closed(void *ctx)
{
	struct server *s = ctx;

	uv_close((uv_handle_t *)&s->tick, on_handle_closed);
	uv_close((uv_handle_t *)&s->after_poll, on_handle_closed);
	uv_close((uv_handle_t *)&s->before_poll, on_handle_closed);
	uv_close((uv_handle_t *)&s->more, on_handle_closed);
	s->dues.timer.data = s;
	dues_close(&s->dues, on_handle_closed);
}

static void on_snapshots_closed(void *ctx)
{
	struct server *s = ctx;

	if (s->redis != NULL) {
		redis_close(s->redis, on_store_closed, s);
	} else {
		on_store_closed(s);
	}
}

static void on_wal_closed(void *ctx)
{
	struct server *s = ctx;

	snapshots_close(s->snapshots, on_snapshots_closed, s);
}

static void on_changes_closed(void *arg)
{
	struct server *s = arg;

	wal_close(s->wal, on_wal_closed, s);
}

static void on_peers_closed(void *ctx)
{
	changes_close(&((struct server *)ctx)->changes, on_changes_closed);
}

void server_close(struct server *s, void (*closed)(void *ctx), void *ctx)
{
	s->closing = true;
	s->closed = closed;
	s->closed_ctx = ctx;
	(void)uv_timer_stop(&s->tick); /* these never fail */
	(void)uv_idle_stop(&s->more);
	due_clear(&s->dues, &s->next_turn);
	server_close_clients(s);
	if (s->o.node.client) {
		on_store_closed(s);
		return;
	}
	space_free(TAKE(s->space));
	peers_close(s->peers, on_peers_closed, s);
}
