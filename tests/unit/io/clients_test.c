/*
 * clients_test.c - client mounts and their servers: proofs, failover, and limits.
 */
#include "tests/unit/io/peers_fixture.h"

#include <dlfcn.h>
#include <glob.h>
#include <netdb.h>
#include <signal.h>
#include <xxhash.h>

#include "common/files.h"
#include "common/format.h"
#include "daemon/disk/identity.h"
#include "daemon/net/clients/clients.h"
#include "daemon/net/clients/servers.h"
#include "daemon/net/clients/uplink.h"
#include "daemon/net/listen.h"

struct server {
	struct node *node;
	struct clients *clients;
	struct core_token record;
	uint64_t cluster;
	bool revoked;
	bool cut_off; /* from the cluster */
	size_t hellos, ups, downs, frames;
	uint64_t last_id;
};

struct client {
	struct node log; /* only its trace is used */
	struct uplink *uplink;
	uint64_t id;
	uint64_t server; /* 0: none */
	size_t ups, frames;
	bool may_move;
	size_t asked_to_move;
	size_t revoked;
	char refusal[512];
};

static struct world {
	struct fixture *f;
	struct server servers[NODES + 1];
	struct client clients[2];
	struct client_token token;
	struct core_token record;
	char dir[64];
	uint64_t switch_ms;
} w;

static const struct clients_limits roomy = {100, 64u << 20, 512u << 20};

/* --- servers ----------------------------------------------------------------------------- */

static const struct core_token *server_token(void *ctx, uint64_t token)
{
	struct server *s = ctx;

	return token == s->record.id && !s->revoked ? &s->record : NULL;
}

static bool server_is_current(void *ctx)
{
	return !((struct server *)ctx)->cut_off;
}

static void server_up(void *ctx, uint64_t id, uint64_t token)
{
	((struct server *)ctx)->ups++;
	((struct server *)ctx)->last_id = id;
}

static void server_frame(void *ctx, uint64_t id, const void *body, size_t len)
{
	((struct server *)ctx)->frames++;
	((struct server *)ctx)->last_id = id;
}

static void server_down(void *ctx, uint64_t id)
{
	((struct server *)ctx)->downs++;
}

static uint64_t server_cluster(void *ctx)
{
	((struct server *)ctx)->hellos++;
	return ((struct server *)ctx)->cluster;
}

static struct server *serve(uint64_t id, const struct clients_limits *limits)
{
	struct server *s = &w.servers[id];
	struct node *n = &w.f->nodes[id];
	const struct peers_events events = node_events(n);
	struct peers_options o = {.id = id,
		.listen = n->addr,
		.secret = SECRET,
		.trace = {.emit = node_traced, .ctx = n, .max = TRACE_DEBUG}};
	char err[256];

	*s = (struct server){.node = n, .record = w.record, .cluster = 1};
	o.clients = s->clients = clients_new(&w.f->loop, id, limits,
		&(struct clients_events){s, server_token, server_is_current, server_up,
			server_frame, server_down, server_cluster},
		&o.trace);
	assert_int_equal(peers_open(&w.f->loop, &o, &events, &n->peers, err, sizeof err), 0);
	return s;
}

static void halt(struct server *s)
{
	clients_close(TAKE(s->clients));
	stop(s->node);
}

/* --- clients ----------------------------------------------------------------------------- */

static void client_up(void *ctx, uint64_t server)
{
	struct client *c = ctx;

	assert_int_equal(c->server, 0);
	c->server = server;
	c->ups++;
}

static void client_frame(void *ctx, const void *body, size_t len)
{
	((struct client *)ctx)->frames++;
}

static void client_down(void *ctx)
{
	assert_int_not_equal(((struct client *)ctx)->server, 0);
	((struct client *)ctx)->server = 0;
}

static bool client_may_move(void *ctx)
{
	struct client *c = ctx;

	c->asked_to_move++;
	return c->may_move;
}

static bool client_can_wait(void *ctx)
{
	return true;
}

static void client_refused(void *ctx, const char *text)
{
	struct client *c = ctx;

	(void)snprintf(c->refusal, sizeof c->refusal, "%s", text);
}

static void client_revoked(void *ctx)
{
	((struct client *)ctx)->revoked++;
}

/* Starts client `i`, which is told of node 1 only. */
static struct client *dial_as(uint8_t i, uint8_t key)
{
	struct client *c = &w.clients[i];
	const struct uplink_options o = {.dir = w.dir,
		.servers = w.f->nodes[1].addr,
		.token = w.token,
		.key = {key},
		.switch_ms = w.switch_ms,
		.trace = {.emit = node_traced, .ctx = &c->log, .max = TRACE_INFO}};

	memset(c, 0, sizeof *c);
	c->id = greeting_number(o.key);
	c->uplink = uplink_new(&w.f->loop, &o,
		&(struct uplink_events){c, client_up, client_frame, NULL, client_down,
			client_may_move, client_refused, client_revoked,
			.can_wait = client_can_wait});
	return c;
}

static struct client *dial(uint8_t i)
{
	return dial_as(i, i);
}

/* A client that has sent its Hello, which `spoil` may change, and reads only when it is told to.
 * Returns the status of the answer. */
static unsigned raw_client(struct raw *r, uint8_t key, void (*spoil)(struct greeting *g))
{
	static const char label[] = "EXPORTER-coordfs-channel";
	uint8_t binding[GREETING_BINDING_BYTES];
	struct greeting g;

	raw_tls(r, &w.f->nodes[1], NULL, "coordfs/1");
	assert_int_equal(gnutls_prf_rfc5705(r->tls, sizeof label - 1, label, 0, NULL,
				 sizeof binding, (char *)binding),
		0);
	greeting_make(&g, &w.token, (const uint8_t[TOKEN_KEY_BYTES]){key}, binding);
	if (spoil != NULL) {
		spoil(&g);
	}
	return raw_greet(r, &g.hello);
}

static void make_token(uint8_t fill, struct client_token *ret_token, struct core_token *ret_record)
{
	uint8_t random[CLIENT_TOKEN_RANDOM_BYTES];
	char text[CLIENT_TOKEN_CHARS + 1];

	memset(random, fill, sizeof random);
	client_token_make(random, text, ret_record);
	assert_null(client_token_parse(text, ret_token));
}

static int world_setup(void **state)
{
	const char *tmp = getenv("TMPDIR");

	memset(&w, 0, sizeof w);
	(void)setup(state);
	w.f = *state;
	w.switch_ms = UINT64_MAX;
	make_token(1, &w.token, &w.record);
	(void)snprintf(w.dir, sizeof w.dir, "%s/clients.XXXXXX",
		tmp != NULL && strlen(tmp) < 40 ? tmp : "/tmp");
	assert_non_null(mkdtemp(w.dir));
	return 0;
}

static int world_teardown(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(w.clients); i++) {
		uplink_close(w.clients[i].uplink);
	}
	for (size_t i = 1; i <= NODES; i++) {
		if (w.servers[i].clients != NULL) {
			halt(&w.servers[i]);
		}
	}
	servers_forget(w.dir);
	assert_int_equal(rmdir(w.dir), 0);
	return teardown(state);
}

/* --- frames and failover ----------------------------------------------------------------- */

static void frames_go_both_ways_under_the_number_of_the_client(void **state)
{
	struct server *s = serve(1, &roomy);
	struct client *a = dial(0), *b = dial(1);

	AWAIT(w.f, a->server == 1 && b->server == 1);
	assert_int_not_equal(a->id, b->id);
	assert_in_range(a->id, UINT64_C(1) << 32, (UINT64_C(1) << 53) - 1);
	uplink_send(a->uplink, "\1\0\0\0x", 5);
	uplink_flush(a->uplink);
	AWAIT(w.f, s->frames == 1);
	assert_int_equal(s->last_id, a->id);
	clients_send(s->clients, b->id, "\1\0\0\0x", 5);
	clients_send(s->clients, b->id, "\1\0\0\0x", 5);
	assert_int_equal(clients_queued(s->clients, b->id), 10);
	clients_flush(s->clients);
	AWAIT(w.f, b->frames == 2);
	assert_int_equal(a->frames, 0);
	assert_int_equal(s->node->frames[1] + s->node->ups, 0); /* it is no peer */
}

static void a_client_goes_on_with_a_server_that_it_has_learned_of(void **state)
{
	struct server *first = serve(1, &roomy), *second = serve(2, &roomy);
	struct client *c = dial(0);
	struct raft_server member = {.id = 2};

	AWAIT(w.f, c->server == 1);
	(void)snprintf(member.addr, sizeof member.addr, "%s", second->node->addr);
	uplink_set_servers(c->uplink, &(struct raft_config){.servers = &member, .n = 1});
	uplink_leave(c->uplink, "it is behind");
	assert_int_equal(c->server, 1); /* `down` comes from the loop */
	AWAIT(w.f, c->ups == 2 && first->downs >= 1);
	assert_true(c->server == 2 || traced(&c->log, "it does not answer") > 0); /* too slow */
	halt(first);
	uplink_close(c->uplink);
	c = dial(0); /* the next process */
	AWAIT(w.f, c->server == 2);
}

static void a_client_gives_up_a_server_that_does_not_answer(void **state)
{
	char err[256];
	int mute = listen_open(w.f->nodes[1].addr, err, sizeof err);
	struct client *c = dial(0);

	AWAIT(w.f, traced(&c->log, "it does not answer") >= 1);
	assert_int_equal(close(mute), 0);
	(void)serve(1, &roomy);
	AWAIT(w.f, c->server == 1);
}

/* Tells the client that the nodes up to `n` are the members. Returns its home. */
static uint64_t learn(struct client *c, size_t n)
{
	struct raft_server members[NODES] = {0};
	const struct raft_config config = {.servers = members, .n = n};
	struct servers s;
	uint64_t home;

	for (size_t i = 0; i < n; i++) {
		members[i].id = i + 1;
		(void)snprintf(members[i].addr, RAFT_ADDR_MAX, "%s", w.f->nodes[i + 1].addr);
	}
	uplink_set_servers(c->uplink, &config);
	servers_init(&s, w.dir, w.f->nodes[1].addr, c->id);
	servers_learn(&s, &config);
	home = servers_home(&s)->member;
	servers_fini(&s);
	return home;
}

/* The client dials the mute address first, because that worked last. If the machine stands still,
 * the attempt runs out of time all the same, and the test is repeated. */
static void a_client_does_not_wait_for_one_address_after_the_other(void **state)
{
	struct client *c = dial(0);
	size_t before, tries = 0;
	char err[256];

	(void)serve(1, &roomy);
	AWAIT(w.f, c->server == 1);
	(void)learn(c, 2);
	do {
		const uint64_t last = c->server, other = 3 - last;
		int mute;

		assert_in_range(++tries, 1, 10);
		before = traced(&c->log, "it does not answer");
		(void)serve(other, &roomy);
		halt(&w.servers[last]);
		mute = listen_open(w.f->nodes[last].addr, err, sizeof err);
		assert_true(mute >= 0);
		AWAIT(w.f, c->server == other);
		assert_int_equal(close(mute), 0);
	} while (traced(&c->log, "it does not answer") > before);
}

static void a_client_keeps_its_channel_until_another_server_admits_it(void **state)
{
	struct server *first = serve(1, &roomy);
	struct client *c = dial(0);

	AWAIT(w.f, c->server == 1);
	(void)learn(c, 2);
	first->record.keys.peer[0] ^= 1; /* it admits nobody */
	uplink_seek(c->uplink, "it is late");
	AWAIT(w.f, traced(first->node, "http.denied") >= 1);
	clients_send(first->clients, c->id, "\1\0\0\0x", 5);
	clients_flush(first->clients);
	AWAIT(w.f, c->frames == 1);
	assert_int_equal(c->server, 1);
	(void)serve(2, &roomy);
	AWAIT(w.f, c->server == 2 && first->downs == first->ups);
	assert_int_equal(traced(&c->log, "it is late"), 1);
}

/* The second client knows no members, and runs out of time twice meanwhile. */
static void a_client_keeps_its_place_while_most_members_are_busy(void **state)
{
	char err[256];
	const int first = listen_open(w.f->nodes[1].addr, err, sizeof err);
	const int second = listen_open(w.f->nodes[2].addr, err, sizeof err);
	const uint64_t since = uv_now(&w.f->loop);
	struct client *c = dial(0), *other = dial(1);

	(void)learn(c, 3);
	AWAIT(w.f, traced(&other->log, "it does not answer") >= 2);
	assert_true(
		traced(&c->log, "it does not answer") == 0 || uv_now(&w.f->loop) - since >= 9000);
	assert_int_equal(close(first), 0);
	(void)serve(3, &roomy);
	AWAIT(w.f, c->server == 3);
	assert_int_equal(close(second), 0);
}

#define HANGING_HOST "hangs.invalid"

#define MOVED_HOST "moved.invalid"
#define UNKNOWN_HOST "unknown.invalid"

/* Takes the place of the C library's function. One lookup never ends, one is slow, and one fails.
 */
int getaddrinfo(
	const char *name, const char *service, const struct addrinfo *req, struct addrinfo **pai)
{
	__typeof__(getaddrinfo) *real;

	while (name != NULL && strcmp(name, HANGING_HOST) == 0) {
		(void)pause();
	}
	if (name != NULL && strcmp(name, UNKNOWN_HOST) == 0) {
		return EAI_NONAME;
	}
	if (name != NULL && strcmp(name, MOVED_HOST) == 0) {
		(void)usleep(300000);
		name = "127.0.0.2";
	}
	*(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
	return real(name, service, req, pai);
}

/* Its load balancer is dialled again only in the next round. The second client is the clock. */
static void a_client_keeps_no_place_at_members_that_it_cannot_look_up(void **state)
{
	char err[256];
	const int balancer = listen_open(w.f->nodes[1].addr, err, sizeof err);
	struct raft_server member = {.id = 2, .addr = HANGING_HOST ":1"};
	struct client *c = dial(0), *other = dial(1);

	uplink_set_servers(c->uplink, &(struct raft_config){.servers = &member, .n = 1});
	AWAIT(w.f, traced(&other->log, "it does not answer") >= 2);
	assert_true(traced(&c->log, "it does not answer") >= 2);
	assert_int_equal(close(balancer), 0);
}

/* As behind a load balancer. */
static void a_search_may_lead_to_the_same_server(void **state)
{
	struct server *s = serve(1, &roomy);
	struct client *c = dial(0);

	AWAIT(w.f, c->server == 1);
	uplink_seek(c->uplink, "it is late");
	AWAIT(w.f, s->downs >= 1);
	uplink_seek(c->uplink, NULL);
	AWAIT(w.f, c->ups == 2);
	assert_true(s->ups == 2 || traced(&c->log, "it does not answer") > 0); /* too slow */
}

/* The second client shows that there was time for a handshake. */
static void a_client_that_stops_its_search_stays(void **state)
{
	struct server *other = serve(2, &roomy);
	struct client *c = dial(0), *later;

	(void)serve(1, &roomy);
	AWAIT(w.f, c->server == 1);
	later = dial(1);
	(void)learn(c, 2);
	uplink_seek(c->uplink, "it is late");
	(void)uv_run(&w.f->loop, UV_RUN_NOWAIT);
	uplink_seek(c->uplink, NULL);
	AWAIT(w.f, later->ups == 1);
	uplink_leave(later->uplink, "once more");
	AWAIT(w.f, later->ups == 2);
	assert_int_equal(other->ups, 0);
	assert_int_equal(c->ups, 1);
}

static void a_client_moves_to_its_home_when_both_are_ready(void **state)
{
	struct client *c = NULL;
	struct server *first = serve(1, &roomy), *home = serve(2, &roomy);
	char path[128];

	(void)snprintf(path, sizeof path, "%s/servers", w.dir);
	for (uint8_t key = 0; c == NULL; key++) {
		(void)unlink(path); /* the first client finds none */
		c = dial_as(0, key);
		AWAIT(w.f, c->server == 1);
		if (learn(c, 2) != 2) {
			uplink_close(c->uplink);
			c = NULL;
		}
	}
	AWAIT(w.f, c->asked_to_move >= 1);
	home->cut_off = c->may_move = true;
	AWAIT(w.f, traced(home->node, "no contact with the cluster") >= 1);
	assert_int_equal(c->ups, 1);
	home->cut_off = false;
	AWAIT(w.f, c->server == 2 && first->downs == first->ups);
	assert_int_equal(c->ups, 2);
}

/* A client that was told of a balancer, and has learned of the members a, b and c. */
static void know_servers(struct servers *s, uint64_t client)
{
	struct raft_server members[] = {
		{.id = 1, .addr = "a:1"}, {.id = 2, .addr = "b:1"}, {.id = 3, .addr = "c:1"}};

	servers_init(s, w.dir, "balancer:1", client);
	servers_learn(s, &(struct raft_config){.servers = members, .n = ARRAY_SIZE(members)});
}

static void what_worked_last_is_dialled_first_and_what_was_given_up_last(void **state)
{
	const struct server_addr *order[SERVERS_MAX];
	struct servers s;

	know_servers(&s, 7);
	servers_order(&s, "", 1000, order);
	assert_ptr_equal(order[0], servers_home(&s));
	servers_order(&s, "balancer:1", 1000, order);
	assert_string_equal(order[0]->addr, "balancer:1");
	servers_avoid(&s, "b:1", 1000);
	servers_avoid(&s, "a:1", 2000);
	servers_order(&s, "a:1", 2000, order);
	assert_string_equal(order[0]->addr, "c:1");
	assert_string_equal(order[2]->addr, "b:1");
	assert_string_equal(order[3]->addr, "a:1");
	servers_order(&s, "a:1", 100000, order);
	assert_string_equal(order[0]->addr, "a:1");
	servers_fini(&s);
}

static void clients_spread_evenly_also_over_the_servers_that_remain(void **state)
{
	size_t moves[4][4] = {0};

	for (uint64_t client = 1; client <= 1200; client++) {
		const struct server_addr *order[SERVERS_MAX];
		struct servers s;

		know_servers(&s, client);
		servers_order(&s, "", 1000, order);
		moves[order[0]->member][order[1]->member]++;
		servers_fini(&s);
	}
	for (size_t home = 1; home <= 3; home++) {
		assert_in_range(moves[home][home % 3 + 1], 160, 240);
		assert_in_range(moves[home % 3 + 1][home], 160, 240);
	}
}

static void a_new_channel_of_a_client_replaces_its_old_one(void **state)
{
	struct server *s = serve(1, &roomy);
	struct raw older, newer;

	assert_int_equal(raw_client(&older, 0, NULL), 200);
	assert_int_equal(raw_client(&newer, 0, NULL), 200);
	assert_int_equal(s->ups, 2);
	assert_int_equal(s->downs, 1);
	AWAIT_POLLING(w.f, raw_hung_up(&older));
	raw_close(&older);
	raw_close(&newer);
}

/* --- two clusters ------------------------------------------------------------------------ */

/* Node 1 is of the client's cluster. The address of its node 2 leads to another cluster. */
static struct client *dial_beside_another_cluster(void)
{
	struct client *c = dial(0);

	(void)serve(1, &roomy);
	serve(2, &roomy)->cluster = 2;
	AWAIT(w.f, c->server == 1);
	(void)learn(c, 2);
	return c;
}

static void await_refusals(void)
{
	w.servers[2].hellos = 0;
	AWAIT(w.f, w.servers[2].ups > 0 || w.servers[2].hellos >= 3);
	assert_int_equal(w.servers[2].ups, 0);
}

static void a_client_waits_for_its_own_cluster_also_after_a_restart(void **state)
{
	struct client *c = dial_beside_another_cluster();

	halt(&w.servers[1]);
	await_refusals();
	uplink_close(c->uplink);
	c = dial(0);
	await_refusals();
	(void)serve(1, &roomy);
	AWAIT(w.f, c->server == 1);
}

static void a_refusal_of_another_cluster_is_no_revocation(void **state)
{
	struct client *c;

	w.switch_ms = 0;
	c = dial_beside_another_cluster();
	w.servers[2].revoked = true;
	halt(&w.servers[1]);
	AWAIT(w.f, w.servers[2].hellos >= 4); /* also in rounds that take any cluster */
	(void)serve(1, &roomy);
	AWAIT(w.f, c->server == 1);
	assert_int_equal(c->revoked, 0);
}

static void a_client_changes_the_cluster_only_if_its_own_does_not_answer(void **state)
{
	struct client *c;

	w.switch_ms = 1000;
	c = dial_beside_another_cluster();
	w.servers[1].revoked = true;
	AWAIT(w.f, c->server == 2 || c->revoked > 0);
	assert_true(c->server != 2 || traced(&c->log, "it does not answer") > 0); /* too slow */
	halt(&w.servers[1]);
	AWAIT(w.f, c->server == 2);
	assert_int_equal(traced(&c->log, "server.other_cluster"), 1);
	assert_int_equal(servers_saved_cluster(w.dir), 2);
}

static void a_client_with_a_new_token_takes_any_cluster(void **state)
{
	struct client *c = dial_beside_another_cluster();

	uplink_close(c->uplink);
	halt(&w.servers[1]);
	make_token(2, &w.token, &w.servers[2].record);
	c = dial(0);
	AWAIT(w.f, c->server == 2);
	assert_int_equal(traced(&c->log, "server.other_cluster"), 0);
}

/* Starts a client whose former process knew `host` as node 2, at 127.0.0.1, and UNKNOWN_HOST as
 * node 3, at the same address. */
static struct client *dial_with_inherited(const char *host)
{
	char addrs[2][RAFT_ADDR_MAX], err[256];

	for (size_t i = 0; i < ARRAY_SIZE(addrs); i++) {
		const int len = snprintf(addrs[i], RAFT_ADDR_MAX, "%s%s",
			i == 0 ? host : UNKNOWN_HOST, strrchr(w.f->nodes[2 + i].addr, ':'));

		assert_int_equal(
			identity_store_text(w.dir,
				FORMAT(32, "address.%" PRIu64, XXH3_64bits(addrs[i], (size_t)len)),
				FORMAT(512, "%s 127.0.0.1", addrs[i]), err, sizeof err),
			0);
	}
	assert_int_equal(identity_store_text(w.dir, "servers",
				 FORMAT(1024, "%s\n%s,%s", w.f->nodes[1].addr, addrs[0], addrs[1]),
				 err, sizeof err),
		0);
	return dial(0);
}

/* Returns how many there were. */
static size_t remove_addresses(void)
{
	glob_t found;
	size_t n;

	assert_int_equal(glob(PATH_IN(w.dir, "address.*"), 0, NULL, &found), 0);
	for (n = 0; n < found.gl_pathc; n++) {
		assert_int_equal(unlink(found.gl_pathv[n]), 0);
	}
	globfree(&found);
	return n;
}

static bool has_saved_new_address(void)
{
	const char *addr = FORMAT(RAFT_ADDR_MAX, MOVED_HOST "%s", strrchr(w.f->nodes[2].addr, ':'));
	char text[512];

	(void)file_read(FORMAT(128, "%s/address.%" PRIu64, w.dir, XXH3_64bits(addr, strlen(addr))),
		text, sizeof text);
	return strstr(text, "127.0.0.2") != NULL;
}

/* As on a machine that is started from an image, in a network with a DNS of its own. */
static void a_name_with_a_new_address_voids_all_inherited_ones(void **state)
{
	const uint64_t since = uv_hrtime();
	struct client *c;
	bool too_slow;

	(void)serve(2, &roomy);
	(void)serve(3, &roomy);
	c = dial_with_inherited(MOVED_HOST);
	AWAIT(w.f, c->ups > 0 || traced(&c->log, "server.not_reached") > 0);
	too_slow = uv_hrtime() - since >= 2000000000u;
	assert_true(c->ups == 0 || too_slow);
	AWAIT_POLLING(w.f, has_saved_new_address());
	assert_true(remove_addresses() == 1 || too_slow);
}

/* Looks up MOVED_HOST, which has the address 127.0.0.2. `kept` NULL: no address was kept. */
static bool counts_as_changed(const char *kept)
{
	static const char addr[] = MOVED_HOST ":1";
	struct resolver *r;
	char err[256];
	bool changed;

	if (kept != NULL) {
		assert_int_equal(identity_store_text(w.dir, "address.1",
					 FORMAT(256, "%s %s", addr, kept), err, sizeof err),
			0);
	}
	r = resolver_new(w.dir, 1, addr);
	resolver_start(r);
	AWAIT_POLLING(w.f, !resolver_is_busy(r));
	changed = resolver_has_changed(r);
	resolver_unref(r);
	assert_int_equal(remove_addresses(), 1);
	return changed;
}

static void only_an_address_that_was_not_among_the_kept_ones_is_new(void **state)
{
	assert_false(counts_as_changed("127.0.0.3 127.0.0.2"));
	assert_false(counts_as_changed(NULL));
	assert_true(counts_as_changed("127.0.0.21"));
}

static void inherited_addresses_serve_without_a_name_server(void **state)
{
	struct client *c;

	(void)serve(3, &roomy);
	c = dial_with_inherited(HANGING_HOST);
	AWAIT(w.f, c->server == 3);
	assert_int_equal(remove_addresses(), 2);
}

/* --- proofs ------------------------------------------------------------------------------ */

static void spoil_token_proof(struct greeting *g)
{
	g->token_proof[0] ^= 1;
}

/* As if the client had seen the public key of another one. */
static void spoil_key(struct greeting *g)
{
	struct greeting other;

	greeting_make(&other, &w.token, (const uint8_t[TOKEN_KEY_BYTES]){9},
		(const uint8_t[GREETING_BINDING_BYTES]){0});
	memcpy(g->key, other.key, sizeof g->key);
}

/* As if the Hello were copied from another connection. */
static void spoil_session(struct greeting *g)
{
	greeting_make(g, &w.token, (const uint8_t[TOKEN_KEY_BYTES]){0},
		(const uint8_t[GREETING_BINDING_BYTES]){0});
}

static void a_wrong_proof_is_refused(void **state)
{
	void (*const spoilers[])(struct greeting *) = {spoil_token_proof, spoil_key, spoil_session};
	struct server *s = serve(1, &roomy);
	struct raw r;

	for (size_t i = 0; i < ARRAY_SIZE(spoilers); i++) {
		assert_int_equal(raw_client(&r, 0, spoilers[i]), 403);
		AWAIT_POLLING(w.f, raw_hung_up(&r));
		raw_close(&r);
	}
	assert_int_equal(s->ups, 0);
}

static void be_of_an_older_release(struct greeting *g)
{
	g->hello.lanes = false;
}

static void a_client_before_0_3_0_is_refused(void **state)
{
	struct server *s = serve(1, &roomy);
	struct raw r;

	assert_int_equal(raw_client(&r, 0, be_of_an_older_release), 426);
	raw_close(&r);
	assert_int_equal(s->ups, 0);
}

static void a_server_must_prove_that_it_knows_the_token(void **state)
{
	struct server *s = serve(1, &roomy);
	struct client *c = dial(0);

	s->record.keys.own[0] ^= 1;
	AWAIT(w.f, traced(&c->log, "no server of the token's cluster") >= 1);
	assert_int_equal(c->ups, 0);
}

static void a_revoked_token_ends_the_channel_with_a_line_on_both_sides(void **state)
{
	struct server *s = serve(1, &roomy);
	struct client *c = dial(0);

	AWAIT(w.f, c->server == 1);
	s->revoked = true;
	AWAIT(w.f, s->downs >= 1 && traced(&c->log, "server.not_reached") == 1);
	assert_int_equal(traced(s->node, "token is revoked or expired"), 1);
	assert_true(traced(&c->log, "token is revoked or expired") >= 1);
	assert_string_equal(c->refusal, ""); /* it was admitted once, and keeps trying */
}

static void only_a_server_with_contact_says_that_a_token_is_unknown(void **state)
{
	struct server *s = serve(1, &roomy);
	struct client *c = dial(0);

	s->revoked = s->cut_off = true;
	AWAIT(w.f, traced(&c->log, "server.not_reached") == 1);
	assert_int_equal(traced(&c->log, "the token is"), 0);
	s->cut_off = false;
	AWAIT(w.f, c->refusal[0] != '\0');
	assert_non_null(strstr(c->refusal, "coordctl token --client"));
}

/* --- limits ------------------------------------------------------------------------------ */

/* One token gets half of them. */
static void a_server_takes_only_so_many_clients(void **state)
{
	struct server *s = serve(1, &(struct clients_limits){2, 1u << 20, 1u << 20});
	struct client *c;
	struct raw r;

	assert_int_equal(raw_client(&r, 7, NULL), 200);
	c = dial(0);
	AWAIT(w.f, traced(&c->log, "as many clients as it takes") >= 1);
	assert_true(traced(s->node, "as many clients as it takes") >= 1);
	raw_close(&r);
	AWAIT(w.f, c->server == 1);
}

static void frames_are_small_before_the_token_and_limited_after_it(void **state)
{
	struct server *s = serve(1, &roomy);
	struct client *c = dial(0);
	struct raw r;
	uint64_t since;

	raw_tls(&r, s->node, NULL, "coordfs/1");
	since = uv_now(&w.f->loop);
	raw_send(&r, "\0\20\0\0", 4); /* 4 KiB */
	AWAIT_POLLING(w.f, raw_hung_up(&r));
	assert_in_range(uv_now(&w.f->loop) - since, 0, 9000); /* not for its slowness */
	raw_close(&r);
	AWAIT(w.f, c->server == 1);
	uplink_send(c->uplink, "\0\0\100\0", 4); /* 4 MiB */
	uplink_flush(c->uplink);
	AWAIT(w.f, traced(&c->log, "the length of a frame is out of range") >= 1);
	assert_int_equal(traced(s->node, "client.cut_off"), 1);
}

/* Sends 20 MB, more than the kernel takes, to a client that does not read. */
static void stuff(const struct clients_limits *limits, const char *reason)
{
	static uint8_t frame[4 + (1 << 16)] = {0, 0, 1, 0, 'x'};
	struct server *s = serve(1, limits);
	struct client *other = dial(0);
	struct raw r;

	AWAIT(w.f, other->server == 1);
	assert_int_equal(raw_client(&r, 7, NULL), 200);
	for (int i = 0; i < 320; i++) {
		clients_send(s->clients, s->last_id, frame, sizeof frame);
		clients_flush(s->clients);
	}
	assert_int_equal(s->downs, 0); /* it comes from the loop */
	AWAIT(w.f, s->downs == 1);
	assert_int_equal(traced(s->node, reason), 1);
	assert_int_equal(other->ups, 1);
	raw_close(&r);
}

static void a_client_for_which_too_much_waits_is_cut_off(void **state)
{
	stuff(&(struct clients_limits){100, 1u << 20, 512u << 20}, "too many bytes wait for it");
}

static void a_client_that_does_not_read_is_cut_off(void **state)
{
	stuff(&roomy, "the client does not read");
}

static void all_clients_together_have_a_limit(void **state)
{
	struct server *s = serve(1, &(struct clients_limits){100, 1u << 20, 10000});
	struct client *other = dial(0);
	static uint8_t part[12000] = {0, 0, 1, 0}; /* of a frame of 64 KiB */
	struct raw r;

	AWAIT(w.f, other->server == 1);
	assert_int_equal(raw_client(&r, 7, NULL), 200);
	raw_send(&r, part, sizeof part);
	AWAIT(w.f, s->downs == 1);
	assert_int_equal(traced(s->node, "the server's buffers are full"), 1);
	assert_int_equal(other->ups, 1);
	raw_close(&r);
}

static void the_oldest_channel_without_a_hello_makes_room(void **state)
{
	enum {
		STRANGERS = 257
	};
	struct raw *r = xcalloc(STRANGERS, sizeof *r);
	struct server *s = serve(1, &roomy);
	uint64_t since = uv_now(&w.f->loop);
	struct client *c;

	for (size_t i = 0; i < STRANGERS; i++) {
		raw_tls(&r[i], s->node, NULL, "coordfs/1");
	}
	AWAIT_POLLING(w.f, raw_hung_up(&r[0]));
	assert_true(
		!raw_hung_up(&r[1]) || uv_now(&w.f->loop) - since >= 10000); /* its time limit */
	c = dial(0);
	AWAIT(w.f, c->server == 1);
	for (size_t i = 0; i < STRANGERS; i++) {
		raw_close(&r[i]);
	}
	free(r);
}

static void lists_of_servers_are_checked(void **state)
{
	static const char *const wrong[] = {
		"", ",", "a,", "a,,b", "a:", "a:0", "a:70000", "::1", "0.0.0.0", "a b"};

	assert_true(servers_valid("a,b:7000,10.0.0.1,[::1],[::1]:7000"));
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		assert_false(servers_valid(wrong[i]));
	}
}

#define IN_WORLD(test) cmocka_unit_test_setup_teardown(test, world_setup, world_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		IN_WORLD(frames_go_both_ways_under_the_number_of_the_client),
		IN_WORLD(a_client_goes_on_with_a_server_that_it_has_learned_of),
		IN_WORLD(a_client_gives_up_a_server_that_does_not_answer),
		IN_WORLD(a_client_does_not_wait_for_one_address_after_the_other),
		IN_WORLD(a_client_keeps_its_channel_until_another_server_admits_it),
		IN_WORLD(a_client_keeps_its_place_while_most_members_are_busy),
		IN_WORLD(a_client_keeps_no_place_at_members_that_it_cannot_look_up),
		IN_WORLD(a_search_may_lead_to_the_same_server),
		IN_WORLD(a_client_that_stops_its_search_stays),
		IN_WORLD(a_client_moves_to_its_home_when_both_are_ready),
		IN_WORLD(what_worked_last_is_dialled_first_and_what_was_given_up_last),
		IN_WORLD(clients_spread_evenly_also_over_the_servers_that_remain),
		IN_WORLD(a_new_channel_of_a_client_replaces_its_old_one),
		IN_WORLD(a_client_waits_for_its_own_cluster_also_after_a_restart),
		IN_WORLD(a_refusal_of_another_cluster_is_no_revocation),
		IN_WORLD(a_client_changes_the_cluster_only_if_its_own_does_not_answer),
		IN_WORLD(a_client_with_a_new_token_takes_any_cluster),
		IN_WORLD(a_name_with_a_new_address_voids_all_inherited_ones),
		IN_WORLD(only_an_address_that_was_not_among_the_kept_ones_is_new),
		IN_WORLD(inherited_addresses_serve_without_a_name_server),
		IN_WORLD(a_wrong_proof_is_refused),
		IN_WORLD(a_client_before_0_3_0_is_refused),
		IN_WORLD(a_server_must_prove_that_it_knows_the_token),
		IN_WORLD(a_revoked_token_ends_the_channel_with_a_line_on_both_sides),
		IN_WORLD(only_a_server_with_contact_says_that_a_token_is_unknown),
		IN_WORLD(a_server_takes_only_so_many_clients),
		IN_WORLD(frames_are_small_before_the_token_and_limited_after_it),
		IN_WORLD(a_client_for_which_too_much_waits_is_cut_off),
		IN_WORLD(a_client_that_does_not_read_is_cut_off),
		IN_WORLD(all_clients_together_have_a_limit),
		IN_WORLD(the_oldest_channel_without_a_hello_makes_room),
		cmocka_unit_test(lists_of_servers_are_checked),
	};

	(void)signal(SIGPIPE, SIG_IGN); /* as the daemon does */
	return cmocka_run_group_tests(tests, NULL, NULL);
}
