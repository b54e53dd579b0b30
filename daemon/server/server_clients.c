/*
 * server_clients.c - connects the node with the channels of client mounts: on a member with those
 * of its clients, and on a client with the one to its server.
 */
#include "daemon/server/server_internal.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sha256.h"
#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/cluster_time.h"
#include "core/state/state.h"
#include "daemon/net/clients/clients.h"
#include "daemon/net/clients/uplink.h"
#include "daemon/server/start.h"

#define KEY_FILE "client"

/* --- on a member ---------------------------------------------------------------------------- */

static const struct core_token *on_token(void *ctx, uint64_t id)
{
	return core_token_find(node_core(((struct server *)ctx)->node), id);
}

static bool on_is_current(void *ctx)
{
	struct node *n = ((struct server *)ctx)->node;

	return node_lease_end(n) != 0 && core_time(node_core(n)).known;
}

/* A restore keeps the state's own number, which is part of the keys in Redis. */
static uint64_t on_cluster(void *ctx)
{
	const struct state *s = node_state(((struct server *)ctx)->node);

	return state_cluster(s) ^ state_restored_unix_ms(s);
}

static void on_client_up(void *ctx, uint64_t id, uint64_t token)
{
	node_client_up(server_input(ctx), id, token);
}

static void on_client_frame(void *ctx, uint64_t id, const void *body, size_t len)
{
	node_client_frame(server_input(ctx), id, body, len);
}

static void on_client_down(void *ctx, uint64_t id)
{
	node_client_down(server_input(ctx), id);
}

static void env_client_send(void *ctx, uint64_t id, const void *frame, size_t len)
{
	const struct server *s = ctx;

	if (s->clients != NULL) {
		clients_send(s->clients, id, frame, len);
	}
}

static size_t env_client_queued(void *ctx, uint64_t id)
{
	const struct server *s = ctx;

	return s->clients != NULL ? clients_queued(s->clients, id) : 0;
}

static void env_client_close(void *ctx, uint64_t id, const char *why)
{
	const struct server *s = ctx;

	if (s->clients != NULL) {
		clients_cut_off(s->clients, id, why);
	}
}

void server_open_clients(struct server *s)
{
	/* The manual has these figures. The node queues a few MiB for a client at most. */
	static const struct clients_limits limits = {
		.clients_max = 8192, .queued_max = 64u << 20, .buffered_max = 512u << 20};
	const struct clients_events events = {.ctx = s,
		.token = on_token,
		.is_current = on_is_current,
		.up = on_client_up,
		.frame = on_client_frame,
		.down = on_client_down,
		.cluster = on_cluster};

	s->clients = clients_new(s->loop, s->identity.id, &limits, &events, &s->o.trace);
}

/* --- on a client ---------------------------------------------------------------------------- */

static void on_server_up(void *ctx, uint64_t server)
{
	node_server_up(server_input(ctx), server);
}

static void on_server_frame(void *ctx, const void *body, size_t len)
{
	node_server_frame(server_input(ctx), body, len);
}

static void on_server_busy(void *ctx)
{
	node_server_busy(server_input(ctx));
}

static void on_server_down(void *ctx)
{
	node_server_down(server_input(ctx));
}

static void on_revoked(void *ctx)
{
	node_server_revoked(server_input(ctx));
}

static bool on_may_move(void *ctx)
{
	return node_may_change_server(((struct server *)ctx)->node);
}

static bool on_can_wait(void *ctx)
{
	return node_can_wait_for_server(((struct server *)ctx)->node);
}

static bool on_is_live(void *ctx, uint64_t member)
{
	return node_member_is_live(((struct server *)ctx)->node, member);
}

static void on_refused(void *ctx, const char *text)
{
	const struct server *s = ctx;

	s->events.refused(s->events.ctx, text);
}

static void env_server_send(void *ctx, const void *frame, size_t len)
{
	const struct server *s = ctx;

	if (s->uplink != NULL) {
		uplink_send(s->uplink, frame, len);
	}
}

static const char *env_server_fault(void *ctx)
{
	const struct server *s = ctx;

	return s->uplink != NULL ? uplink_fault(s->uplink) : "it is stopping";
}

static void env_server_leave(void *ctx, const char *why)
{
	const struct server *s = ctx;

	if (s->uplink != NULL) {
		uplink_leave(s->uplink, why);
	}
}

static void env_server_seek(void *ctx, const char *why)
{
	const struct server *s = ctx;

	if (s->uplink != NULL) {
		uplink_seek(s->uplink, why);
	}
}

static void env_servers(void *ctx, const struct raft_config *config)
{
	const struct server *s = ctx;

	if (s->uplink != NULL) {
		uplink_set_servers(s->uplink, config);
	}
}

/* Returns false if the file is missing or empty. */
static bool hash_file(struct sha256_ctx *sha, const char *path)
{
	char text[128 + 1];
	const ssize_t len = file_read(path, text, sizeof text);

	sha256_update(sha, (size_t)MAX(len, 0), (const uint8_t *)text);
	return len > 0;
}

static void hash_inode(struct sha256_ctx *sha, const char *path)
{
	struct stat st = {0};

	(void)stat(path, &st); /* without /proc, the rest must do */
	sha256_update(sha, sizeof st.st_dev, (const uint8_t *)&st.st_dev);
	sha256_update(sha, sizeof st.st_ino, (const uint8_t *)&st.st_ino);
}

/* The next process in this directory must be the same client, to take its session over. A clone of
 * the directory, the container or the machine must be another one. */
static int derive_key(const char *dir, uint8_t ret_key[TOKEN_KEY_BYTES], char *err, size_t err_size)
{
	struct sha256_ctx sha;
	uint64_t random[2] = {0};
	char text[40];
	int rc = 0;

	sha256_init(&sha);
	if (!hash_file(&sha, PATH_IN(dir, KEY_FILE))) {
		rc = start_draw(random, sizeof random);
		(void)snprintf(
			text, sizeof text, "%016" PRIx64 "%016" PRIx64 "\n", random[0], random[1]);
		rc = rc < 0 ? rc : identity_store_text(dir, KEY_FILE, text, err, err_size);
		sha256_update(&sha, strlen(text), (const uint8_t *)text);
	}
	(void)hash_file(&sha, "/proc/sys/kernel/random/boot_id"); /* as in hash_inode() */
	hash_inode(&sha, "/proc/self/ns/pid");
	hash_inode(&sha, dir);
	sha256_finish(&sha, ret_key);
	return rc;
}

int server_open_uplink(struct server *s, char *err, size_t err_size)
{
	const struct uplink_events events = {.ctx = s,
		.up = on_server_up,
		.frame = on_server_frame,
		.busy = on_server_busy,
		.down = on_server_down,
		.may_move = on_may_move,
		.can_wait = on_can_wait,
		.is_live = on_is_live,
		.refused = on_refused,
		.revoked = on_revoked};
	struct uplink_options o = {.dir = s->o.dir,
		.servers = s->o.connect,
		.token_file = s->o.client_token_file,
		.switch_ms = s->o.node.ttl_ms,
		.trace = s->o.trace};
	int rc = client_token_load(o.token_file, &o.token, err, err_size);

	if (s->o.store_ignored) {
		TRACE(&s->o.trace, TRACE_WARN, "store.ignored",
			"text=\"a client ignores --store, because its server uses Redis for it: "
			"remove the option and the password from this machine\"");
	}
	rc = rc < 0 ? rc : start_client_dir(&s->o, err, err_size);
	rc = rc < 0 ? rc : derive_key(o.dir, o.key, err, err_size);
	if (rc == 0) {
		s->identity.id = greeting_number(o.key);
		s->uplink = uplink_new(s->loop, &o, &events);
	}
	return rc;
}

/* --- both ----------------------------------------------------------------------------------- */

void server_add_clients_to_env(struct server *s)
{
	s->env.client_send = env_client_send;
	s->env.client_queued = env_client_queued;
	s->env.client_close = env_client_close;
	s->env.server_send = env_server_send;
	s->env.server_leave = env_server_leave;
	s->env.server_seek = env_server_seek;
	s->env.server_fault = env_server_fault;
	if (s->o.connect != NULL) {
		s->env.peers = env_servers;
	}
}

/* A client that has stopped has no session. Without the file, snapshots of this machine that are
 * resumed side by side start different clients, too. */
void server_close_clients(struct server *s)
{
	if (s->uplink != NULL) {
		(void)unlink(PATH_IN(s->o.dir, KEY_FILE)); /* else the next one has this number */
	}
	uplink_close(TAKE(s->uplink));
	clients_close(TAKE(s->clients));
}
