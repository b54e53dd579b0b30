/*
 * redis_test.c - the store in Redis (daemon/net/redis/redis.h) with servers that answer as a
 * test wants: in trouble, half-informed, wrong.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <cmocka.h>
#include <hiredis/hiredis.h>
#include <signal.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "common/format.h"
#include "include/coordfs/util.h"
#include "daemon/net/redis/redis.h"

#define DEADLINE_MS 20000
#define SERVERS 5
#define PUTS_MAX 64
#define ALONE "*3\r\n$6\r\nmaster\r\n:7\r\n*0\r\n"
/* The master is at offset 7. Port 0 is not valid, so nothing connects to these replicas. */
#define MASTER_OF(count) "*3\r\n$6\r\nmaster\r\n:7\r\n*" #count "\r\n"
#define REPLICA_AT(offset) "*3\r\n$1\r\na\r\n$1\r\n0\r\n$1\r\n" #offset "\r\n"
#define WITH_A_REPLICA MASTER_OF(1) REPLICA_AT(7)
#define A_SENTINEL "*2\r\n$8\r\nsentinel\r\n*0\r\n"
#define A_REPLICA "*5\r\n$5\r\nslave\r\n$1\r\na\r\n:7001\r\n$9\r\nconnected\r\n:7\r\n"
#define CLUSTER_OK "$18\r\ncluster_state:ok\r\n\r\n"
#define CLUSTER_DOWN "$20\r\ncluster_state:fail\r\n\r\n"

/* A server's answer to a command, unless a test sets another one. */
struct answer {
	const char *word;
	const char *text; /* NULL: this client gets no more answers */
	size_t n;         /* how often it was asked */
};

static const struct answer usual[] = {
	{"CONFIG", "*4\r\n$10\r\nappendonly\r\n$3\r\nyes\r\n$11\r\nappendfsync\r\n$6\r\nalways\r\n",
		0},
	{"INFO", "$27\r\nmaxmemory_policy:noeviction\r\n", 0},
	{"AUTH", "+OK\r\n", 0},
	{"ROLE", ALONE, 0},
	{"CLUSTER", "-ERR This instance has cluster support disabled\r\n", 0},
	{"CLUSTER INFO", CLUSTER_OK, 0},
	{"HSET", ":1\r\n", 0},
	{"HGET", "$-1\r\n", 0},
	{"HSTRLEN", ":4\r\n", 0},
	{"HDEL", ":1\r\n", 0},
	{"UNLINK", ":1\r\n", 0},
	{"ASKING", "+OK\r\n", 0},
	{"WAIT", ":0\r\n", 0},
	{"SENTINEL", "*-1\r\n", 0},
};

struct server {
	uv_tcp_t tcp;
	size_t n_clients;
	char user[32]; /* the last user that has logged in */
	char addr[32];
	char named[96]; /* how a Sentinel names this server */
	char map[128];  /* of a Redis Cluster in which this server has all slots */
	struct answer answers[ARRAY_SIZE(usual)];
};

struct client {
	uv_tcp_t tcp;
	struct server *server;
	redisReader *reader;
	bool silent;
};

struct fixture {
	uv_loop_t loop;
	uv_timer_t deadline;
	bool too_late;
	struct server servers[SERVERS];
	struct redis *redis;
	char url[128];
	char dir[32];
	enum status refusal; /* of the last put that has failed */
	bool closed;
	/* How often the store has confirmed each thing, by number. */
	size_t n_put[PUTS_MAX];
	size_t n_found, n_missing; /* answers to gets and checks */
	size_t n_changed;
	bool drops_others; /* as a node that has lost its session */
	char trace[32768];
};

/* --- servers -------------------------------------------------------------------------------- */

static struct answer *answer_to(struct server *s, const char *word)
{
	for (size_t i = 0; i < ARRAY_SIZE(s->answers); i++) {
		if (strcasecmp(s->answers[i].word, word) == 0) {
			return &s->answers[i];
		}
	}
	fail_msg("a server is told %s", word);
	return NULL;
}

static void says(struct server *s, const char *word, const char *text)
{
	answer_to(s, word)->text = text;
}

static size_t asked(struct server *s, const char *word)
{
	return answer_to(s, word)->n;
}

static void client_closed(uv_handle_t *handle)
{
	struct client *c = handle->data;

	c->server->n_clients--;
	redisReaderFree(c->reader);
	free(c);
}

static void written(uv_write_t *write, int status)
{
	(void)status;
	free(write);
}

static const char *word_of(const redisReply *command)
{
	if (command->elements == 2 && strcmp(command->element[1]->str, "INFO") == 0) {
		return "CLUSTER INFO";
	}
	return command->element[0]->str;
}

static void reply(struct client *c, const redisReply *command)
{
	struct answer *a = answer_to(c->server, word_of(command));
	const char *text = a->text != NULL ? a->text : "";
	uv_buf_t buf = uv_buf_init((char *)(uintptr_t)text, (unsigned)strlen(text));
	uv_write_t *write = xcalloc(1, sizeof *write);

	a->n++;
	if (strcmp(a->word, "AUTH") == 0 && command->elements == 3) {
		(void)snprintf(
			c->server->user, sizeof c->server->user, "%s", command->element[1]->str);
	}
	c->silent = c->silent || a->text == NULL;
	buf.len = c->silent ? 0 : buf.len;
	assert_int_equal(uv_write(write, (uv_stream_t *)&c->tcp, &buf, 1, written), 0);
}

static void read_some(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct client *c = stream->data;
	void *command = NULL;

	if (n < 0) {
		uv_close((uv_handle_t *)stream, client_closed);
	} else {
		assert_int_equal(redisReaderFeed(c->reader, buf->base, (size_t)n), REDIS_OK);
	}
	free(buf->base);
	while (n > 0 && redisReaderGetReply(c->reader, &command) == REDIS_OK && command != NULL) {
		reply(c, command);
		freeReplyObject(command);
	}
}

static void allocate(uv_handle_t *handle, size_t size, uv_buf_t *buf)
{
	(void)handle;
	*buf = uv_buf_init(xmalloc(size), (unsigned)size);
}

static void connected(uv_stream_t *listener, int status)
{
	struct client *c = xcalloc(1, sizeof *c);

	assert_int_equal(status, 0);
	c->server = listener->data;
	c->server->n_clients++;
	c->reader = redisReaderCreate();
	assert_int_equal(uv_tcp_init(listener->loop, &c->tcp), 0);
	c->tcp.data = c;
	assert_int_equal(uv_accept(listener, (uv_stream_t *)&c->tcp), 0);
	assert_int_equal(uv_read_start((uv_stream_t *)&c->tcp, allocate, read_some), 0);
}

static void serve(struct fixture *f, struct server *s)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int len = sizeof a;

	memcpy(s->answers, usual, sizeof usual);
	assert_int_equal(uv_tcp_init(&f->loop, &s->tcp), 0);
	s->tcp.data = s;
	assert_int_equal(uv_tcp_bind(&s->tcp, (struct sockaddr *)&a, 0), 0);
	assert_int_equal(uv_listen((uv_stream_t *)&s->tcp, 16, connected), 0);
	assert_int_equal(uv_tcp_getsockname(&s->tcp, (struct sockaddr *)&a, &len), 0);
	(void)snprintf(s->addr, sizeof s->addr, "127.0.0.1:%d", ntohs(a.sin_port));
}

/* --- the loop ------------------------------------------------------------------------------- */

static void deadline_ran(uv_timer_t *t)
{
	((struct fixture *)t->data)->too_late = true;
}

#define AWAIT(f, condition)                                                                        \
	do {                                                                                       \
		(f)->too_late = false;                                                             \
		(void)uv_timer_start(&(f)->deadline, deadline_ran, DEADLINE_MS, 0);                \
		while (!(condition)) {                                                             \
			if ((f)->too_late) {                                                       \
				print_error("%s", (f)->trace);                                     \
				fail_msg("waited in vain for %s", #condition);                     \
			}                                                                          \
			(void)uv_run(&(f)->loop, UV_RUN_ONCE);                                     \
		}                                                                                  \
		(void)uv_timer_stop(&(f)->deadline);                                               \
	} while (0)

/* --- the user of the store ------------------------------------------------------------------ */

static struct store_key key_of(uint64_t number)
{
	return (struct store_key){.cluster = 1, .thing = {.incarnation = 2, .number = number}};
}

static void put(struct fixture *f, uint64_t number)
{
	const struct store_key key = key_of(number);
	const struct core_bytes part = {"what", 4};

	redis_put(f->redis, &key, &part, 1);
}

static void was_put(void *ctx, const struct stored_thing *thing, enum status st)
{
	struct fixture *f = ctx;

	if (st != ST_OK) {
		f->refusal = st;
		return;
	}
	f->n_put[thing->number]++;
	for (uint64_t i = 1; i < PUTS_MAX && f->drops_others; i++) {
		const struct store_key key = key_of(i);

		redis_drop(f->redis, &key, STORE_ALL_PARTS);
	}
}

static void was_got(void *ctx, uint64_t request, const void *data, size_t len)
{
	struct fixture *f = ctx;

	f->n_found += data != NULL;
	f->n_missing += data == NULL;
}

static void was_checked(void *ctx, uint64_t request, bool found)
{
	was_got(ctx, request, found ? "" : NULL, 0);
}

static void has_changed(void *ctx)
{
	((struct fixture *)ctx)->n_changed++;
}

static void get(struct fixture *f, uint64_t number)
{
	const struct store_key key = key_of(number);

	redis_get(f->redis, number, &key, 0);
}

static void traced(void *ctx, enum trace_level level, const char *event, const char *kv)
{
	struct fixture *f = ctx;
	size_t used = strlen(f->trace);

	(void)level;
	(void)snprintf(f->trace + used, sizeof f->trace - used, "%s %s\n", event, kv);
}

static size_t traces(const struct fixture *f, const char *text)
{
	size_t n = 0;

	for (const char *at = f->trace; (at = strstr(at, text)) != NULL; at++) {
		n++;
	}
	return n;
}

static void use_url(struct fixture *f)
{
	const struct redis_events events = {.ctx = f,
		.put = was_put,
		.got = was_got,
		.checked = was_checked,
		.changed = has_changed};
	const struct redis_options o = {.url = f->url,
		.dir = f->dir,
		.user = "coord",
		.password = "secret",
		.trace = {.emit = traced, .ctx = f, .max = TRACE_DEBUG}};

	f->redis = redis_open(&f->loop, &o, &events);
}

static void use(struct fixture *f, size_t n_servers)
{
	(void)snprintf(f->url, sizeof f->url, n_servers == 1 ? "redis://%s" : "redis://%s,%s",
		f->servers[0].addr, f->servers[1].addr);
	use_url(f);
}

/* --- setup and teardown --------------------------------------------------------------------- */

static int setup(void **state)
{
	struct fixture *f = xcalloc(1, sizeof *f);

	assert_int_equal(uv_loop_init(&f->loop), 0);
	assert_int_equal(uv_timer_init(&f->loop, &f->deadline), 0);
	f->deadline.data = f;
	(void)snprintf(f->dir, sizeof f->dir, "/tmp/coordfs-redis.XXXXXX");
	assert_non_null(mkdtemp(f->dir));
	for (size_t i = 0; i < SERVERS; i++) {
		serve(f, &f->servers[i]);
	}
	*state = f;
	return 0;
}

static void store_closed(void *ctx)
{
	((struct fixture *)ctx)->closed = true;
}

static void close_store(struct fixture *f)
{
	f->closed = false;
	redis_close(f->redis, store_closed, f);
	AWAIT(f, f->closed);
}

static void forget_replicas(const struct fixture *f)
{
	(void)unlink(FORMAT(64, "%s/redis-replicated", f->dir)); /* it may not exist */
}

static int teardown(void **state)
{
	struct fixture *f = *state;

	close_store(f);
	forget_replicas(f);
	assert_int_equal(rmdir(f->dir), 0);
	uv_close((uv_handle_t *)&f->deadline, NULL);
	for (size_t i = 0; i < SERVERS; i++) {
		uv_close((uv_handle_t *)&f->servers[i].tcp, NULL);
	}
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(uv_loop_close(&f->loop), 0);
	free(f);
	return 0;
}

/* --- copies --------------------------------------------------------------------------------- */

/* The node learns of the end of its session with the first answer, and drops the other things. */
static void who_is_told_of_one_copy_may_drop_the_others(void **state)
{
	struct fixture *f = *state;

	says(&f->servers[0], "ROLE", WITH_A_REPLICA);
	says(&f->servers[0], "WAIT", ":1\r\n");
	f->drops_others = true;
	use(f, 1);
	for (uint64_t i = 1; i <= 8; i++) {
		put(f, i);
	}
	AWAIT(f, asked(&f->servers[0], "UNLINK") >= PUTS_MAX - 1);
	assert_int_equal(f->n_put[1], 1);
	assert_int_equal(f->n_put[2], 0);
}

/* The node then keeps the bytes in its log. */
static void an_error_of_wait_confirms_no_copy(void **state)
{
	static const char *const errors[] = {
		"-NOPERM this user has no permissions to run the 'wait' command\r\n",
		"-ERR WAIT cannot be used with replica instances.\r\n"};
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "ROLE", WITH_A_REPLICA);
	use(f, 1);
	for (size_t i = 0; i < ARRAY_SIZE(errors); i++) {
		says(s, "WAIT", errors[i]);
		f->refusal = ST_OK;
		put(f, i + 1);
		AWAIT(f, f->refusal == ST_BUSY);
		assert_int_equal(redis_state(f->redis), STORE_UNREPLICATED);
		says(s, "WAIT", ":1\r\n");
		AWAIT(f, redis_state(f->redis) == STORE_READY);
		assert_int_equal(f->n_put[i + 1], 0);
	}
	assert_non_null(strstr(f->trace, "the 'wait' command"));
}

/* The replica may be elected without the newest writes. */
static void a_master_that_had_a_replica_is_never_trusted_alone(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "ROLE", MASTER_OF(1) REPLICA_AT(6)); /* which is silent */
	use(f, 1);
	put(f, 1);
	AWAIT(f, f->refusal == ST_BUSY);
	assert_int_equal(redis_state(f->redis), STORE_UNREPLICATED);
	says(s, "ROLE", WITH_A_REPLICA);
	says(s, "WAIT", ":1\r\n");
	AWAIT(f, redis_state(f->redis) == STORE_READY);

	close_store(f);
	says(s, "ROLE", ALONE);
	says(s, "WAIT", ":0\r\n");
	f->refusal = ST_OK;
	use(f, 1);
	put(f, 2);
	AWAIT(f, f->refusal == ST_BUSY);

	close_store(f);
	forget_replicas(f);
	use(f, 1);
	put(f, 3);
	AWAIT(f, f->n_put[3] == 1);
}

static void a_master_that_demands_its_replica_holds_up_no_put(void **state)
{
	struct fixture *f = *state;

	says(&f->servers[0], "ROLE", WITH_A_REPLICA);
	says(&f->servers[0], "HSET", "-NOREPLICAS Not enough good replicas to write.\r\n");
	use(f, 1);
	put(f, 1);
	AWAIT(f, f->refusal == ST_BUSY);
}

static void await_answers(struct fixture *f, const char *word, size_t count)
{
	const size_t before = asked(&f->servers[0], word);

	AWAIT(f, asked(&f->servers[0], word) >= before + count);
}

/* WAIT never counts the slow one, because the master has newer writes by then. */
static void a_put_waits_for_the_slower_replica(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "ROLE", MASTER_OF(2) REPLICA_AT(7) REPLICA_AT(5));
	says(s, "WAIT", ":1\r\n");
	use(f, 1);
	put(f, 1);
	await_answers(f, "WAIT", 2);
	says(s, "ROLE", MASTER_OF(2) REPLICA_AT(7) REPLICA_AT(6));
	await_answers(f, "WAIT", 2);
	assert_int_equal(f->n_put[1], 0);
	says(s, "ROLE", "*3\r\n$6\r\nmaster\r\n:9\r\n*2\r\n" REPLICA_AT(9) REPLICA_AT(7));
	AWAIT(f, f->n_put[1] == 1);
	assert_int_equal(f->refusal, ST_OK);
}

/* A small put that fits does not mean that the next value does. */
static void a_server_is_full_until_it_has_room(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "HSET", "-OOM command not allowed\r\n");
	says(s, "INFO", "$38\r\nused_memory:8900000\r\nmaxmemory:9000000\r\n");
	use(f, 1);
	put(f, 1);
	AWAIT(f, f->refusal == ST_NO_SPACE);
	says(s, "HSET", ":1\r\n");
	put(f, 2);
	AWAIT(f, f->n_put[2] == 1);
	await_answers(f, "INFO", 3);
	assert_int_equal(redis_state(f->redis), STORE_FULL);
	says(s, "INFO", "$38\r\nused_memory:7000000\r\nmaxmemory:9000000\r\n");
	AWAIT(f, redis_state(f->redis) == STORE_READY);
	assert_int_equal(asked(s, "HSET"), 2);
}

static void a_server_that_refuses_is_asked_ten_times_a_second(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];
	const uint64_t began_ms = uv_now(&f->loop);
	const size_t drops = 1000;

	says(s, "UNLINK", "-MISCONF Errors writing to the AOF file\r\n");
	says(s, "HGET", "$1\r\nx\r\n");
	use(f, 1);
	for (uint64_t i = 0; i < drops; i++) {
		const struct store_key key = key_of(PUTS_MAX + i);

		redis_drop(f->redis, &key, STORE_ALL_PARTS);
	}
	await_answers(f, "UNLINK", drops + 5);
	get(f, 1);
	AWAIT(f, f->n_found == 1);
	assert_in_range(asked(s, "UNLINK") - drops, 5, (uv_now(&f->loop) - began_ms) / 100);
	assert_in_range(asked(s, "ROLE"), 1, drops / 2);
	says(s, "UNLINK", ":1\r\n");
	await_answers(f, "UNLINK", drops - 1);
}

/* As during FAILOVER or CLIENT PAUSE WRITE. */
static void a_server_that_answers_all_but_writes_is_away(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "HSET", NULL);
	use(f, 1);
	put(f, 1);
	AWAIT(f, redis_state(f->redis) == STORE_AWAY);
	assert_non_null(strstr(redis_fault(f->redis), "it does not answer"));
	says(s, "HSET", ":1\r\n");
	AWAIT(f, f->n_put[1] == 1 && redis_state(f->redis) == STORE_READY);
}

/* --- checks --------------------------------------------------------------------------------- */

static bool has_part(struct fixture *f, uint32_t len)
{
	const struct store_key key = key_of(1);

	f->n_found = f->n_missing = 0;
	redis_check(f->redis, 1, &key, 0, len);
	AWAIT(f, f->n_found + f->n_missing == 1);
	return f->n_found == 1;
}

static void a_check_reads_no_bytes_unless_it_must(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	use(f, 1);
	assert_true(has_part(f, 4));
	assert_false(has_part(f, 5));
	says(s, "HSTRLEN", "-WRONGTYPE Operation against a key holding the wrong kind\r\n");
	assert_false(has_part(f, 4));
	assert_int_equal(asked(s, "HGET"), 0);
	assert_false(has_part(f, 0));
	says(s, "HSTRLEN", "-NOPERM this user has no permissions to run the 'hstrlen' command\r\n");
	says(s, "HGET", "$4\r\nwhat\r\n");
	assert_true(has_part(f, 4));
	assert_false(has_part(f, 5));
	assert_int_equal(traces(f, "store.check_reads"), 1);
	assert_null(redis_fault(f->redis));
}

/* A proxy can keep the connection across a failover. */
static void a_new_stream_of_the_master_is_a_change(void **state)
{
	struct fixture *f = *state;

	says(&f->servers[0], "INFO", "$28\r\nrole:master\r\nmaster_replid:a\r\n");
	use(f, 1);
	await_answers(f, "ROLE", 3);
	assert_int_equal(f->n_changed, 1);
	says(&f->servers[0], "INFO", "$28\r\nrole:master\r\nmaster_replid:b\r\n");
	AWAIT(f, f->n_changed == 2);
}

/* --- clusters ------------------------------------------------------------------------------- */

/* Return a map of the cluster in which `s` has all slots. */
static const char *all_slots(struct server *s)
{
	(void)snprintf(s->map, sizeof s->map,
		"*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$9\r\n127.0.0.1\r\n:%s\r\n",
		strchr(s->addr, ':') + 1);
	return s->map;
}

static void who_cannot_tell_yet_is_asked_again_for_the_map(void **state)
{
	struct fixture *f = *state;

	for (size_t i = 0; i < SERVERS; i++) {
		says(&f->servers[i], "CLUSTER",
			"-LOADING Redis is loading the dataset in memory\r\n");
	}
	use(f, 2);
	put(f, 1);
	AWAIT(f, asked(&f->servers[0], "CLUSTER") + asked(&f->servers[1], "CLUSTER") > 0);
	for (size_t i = 0; i < SERVERS; i++) {
		says(&f->servers[i], "CLUSTER", all_slots(&f->servers[1]));
	}
	AWAIT(f, f->n_put[1] == 1);
	assert_int_equal(asked(&f->servers[1], "HSET"), 1);
}

/* The silent server may be a master that has just died, and is still in the map. */
static void who_does_not_answer_does_not_keep_the_map_from_us(void **state)
{
	struct fixture *f = *state;
	struct server *other;

	says(&f->servers[0], "CLUSTER", NULL);
	says(&f->servers[1], "CLUSTER", NULL);
	use(f, 2);
	put(f, 1);
	AWAIT(f, asked(&f->servers[0], "CLUSTER") + asked(&f->servers[1], "CLUSTER") > 0);
	other = &f->servers[asked(&f->servers[0], "CLUSTER")];
	says(other, "CLUSTER", all_slots(other));
	AWAIT(f, f->n_put[1] == 1);
	assert_int_equal(traces(f, "store.lost"), 0);
}

/* The server is asked now and then, and not as fast as it answers. */
static void who_sends_us_round_in_circles_is_not_hurried(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];
	char moved[64];

	(void)snprintf(moved, sizeof moved, "-MOVED 1 %s\r\n", s->addr);
	says(s, "CLUSTER", all_slots(s));
	says(s, "HSET", moved);
	use(f, 1);
	put(f, 1);
	AWAIT(f, asked(s, "ROLE") >= 3); /* two seconds */
	assert_in_range(asked(s, "HSET"), 1, 100);
	says(s, "HSET", "-ASK 1 127.0.0.1:1\r\n"); /* no server listens there */
	AWAIT(f, asked(s, "ROLE") >= 5);
	assert_in_range(asked(s, "HSET"), 1, 200);
	says(s, "HSET", ":1\r\n");
	AWAIT(f, f->n_put[1] == 1);
}

/* Another cluster may get its address. */
static void a_server_that_has_left_the_map_is_forgotten(void **state)
{
	struct fixture *f = *state;
	struct server *seed = &f->servers[0], *former = &f->servers[1];
	const char *moved = FORMAT(64, "-MOVED 1 %s\r\n", seed->addr);

	says(seed, "CLUSTER", all_slots(former));
	use(f, 1);
	put(f, 1);
	AWAIT(f, f->n_put[1] == 1);
	assert_int_equal(seed->n_clients, 1);
	assert_int_equal(former->n_clients, 1);
	says(seed, "CLUSTER", all_slots(seed));
	says(former, "HSET", moved);
	put(f, 2);
	AWAIT(f, f->n_put[2] == 1 && former->n_clients == 0);
}

static void an_idle_node_finds_a_new_master(void **state)
{
	struct fixture *f = *state;
	struct server *seed = &f->servers[0], *added = &f->servers[1];

	says(seed, "CLUSTER", all_slots(seed));
	use(f, 1);
	put(f, 1);
	AWAIT(f, f->n_put[1] == 1);
	says(seed, "CLUSTER", all_slots(added));
	AWAIT(f, added->n_clients == 1);
}

static void a_plain_server_does_not_end_the_use_of_a_cluster(void **state)
{
	struct fixture *f = *state;
	struct server *member = &f->servers[0], *plain = &f->servers[1];

	says(member, "CLUSTER", "*0\r\n");
	use(f, 2);
	put(f, 1);
	AWAIT(f, asked(plain, "CLUSTER") >= 2);
	says(member, "CLUSTER", all_slots(member));
	AWAIT(f, f->n_put[1] == 1);
	assert_int_equal(asked(plain, "HSET"), 0);
}

/* With cluster-allow-reads-when-down, the former master still answers reads. */
static void a_master_that_is_cut_off_from_its_cluster_is_not_believed(void **state)
{
	struct fixture *f = *state;
	struct server *old = &f->servers[0], *new = &f->servers[1];
	size_t before;

	says(old, "CLUSTER", all_slots(old));
	says(new, "CLUSTER", all_slots(old));
	use(f, 2);
	get(f, 1);
	AWAIT(f, f->n_missing == 1);
	says(old, "CLUSTER INFO", CLUSTER_DOWN);
	says(new, "CLUSTER", all_slots(new));
	says(new, "HGET", "$1\r\nx\r\n");
	get(f, 2);
	AWAIT(f, f->n_found + f->n_missing == 2);
	assert_int_equal(f->n_found, 1);

	/* Each refusal makes the node ask the next server for the map. */
	says(new, "HSET", "-TRYAGAIN\r\n");
	put(f, 1);
	before = asked(old, "CLUSTER");
	AWAIT(f, asked(old, "CLUSTER") >= before + 2 || asked(old, "HSET") > 0);
	assert_int_equal(asked(old, "HSET"), 0);
}

/* As while another master is dead, and has no replica. */
static void a_cluster_that_is_down_serves_reads_and_loses_nothing(void **state)
{
	struct fixture *f = *state;
	struct server *old = &f->servers[0], *new = &f->servers[1];

	says(old, "CLUSTER", all_slots(old));
	says(old, "CLUSTER INFO", CLUSTER_DOWN);
	says(new, "CLUSTER INFO", CLUSTER_DOWN);
	use(f, 1);
	get(f, 1);
	await_answers(f, "CLUSTER", 3);
	assert_int_equal(f->n_missing, 0);
	says(old, "CLUSTER", all_slots(new));
	says(new, "CLUSTER", all_slots(new));
	says(new, "HGET", "$1\r\nx\r\n");
	AWAIT(f, f->n_found == 1);

	says(new, "HGET", "$-1\r\n");
	says(new, "CLUSTER INFO", "-NOPERM this user has no permissions to run the command\r\n");
	get(f, 2);
	AWAIT(f, f->n_missing == 1);
}

/* --- failover of a single server ------------------------------------------------------------ */

/* Another node has put the part into the new master. */
static void a_part_that_a_demoted_master_lacks_is_not_missing(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	use(f, 1);
	get(f, 1);
	AWAIT(f, f->n_missing == 1);
	says(s, "ROLE", A_REPLICA);
	get(f, 2);
	AWAIT(f, redis_fault(f->redis) != NULL);
	assert_non_null(strstr(redis_fault(f->redis), "it is a replica"));
	says(s, "ROLE", ALONE);
	says(s, "HGET", "$1\r\nx\r\n");
	AWAIT(f, f->n_found == 1 && redis_fault(f->redis) == NULL);
	assert_int_equal(f->n_missing, 1);
	assert_int_equal(traces(f, "store.down"), 1);
	assert_int_equal(traces(f, "store.ok"), 1);
}

/* The name may lead to the promoted replica by now. */
static void a_miss_at_a_master_without_its_replica_is_checked_on_a_new_connection(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "ROLE", WITH_A_REPLICA);
	use(f, 1);
	AWAIT(f, asked(s, "ROLE") >= 3); /* the connection is not recent any more */
	get(f, 1);
	AWAIT(f, f->n_missing == 1);
	assert_int_equal(asked(s, "AUTH"), 1);
	says(s, "ROLE", ALONE);
	get(f, 2);
	get(f, 3);
	AWAIT(f, f->n_missing > 1);
	assert_int_equal(asked(s, "AUTH"), 2);
	AWAIT(f, f->n_missing == 3);
}

/* The name in the URL may lead other nodes to the promoted replica already. */
static void a_miss_does_not_count_at_a_master_whose_replica_was_promoted(void **state)
{
	struct fixture *f = *state;
	struct server *old = &f->servers[0], *new = &f->servers[1];
	const char *port = strchr(new->addr, ':') + 1;
	const char *role =
		FORMAT(128, MASTER_OF(1) "*3\r\n$9\r\n127.0.0.1\r\n$%zu\r\n%s\r\n$1\r\n7\r\n",
			strlen(port), port);

	says(old, "ROLE", role);
	says(old, "INFO", "$28\r\nrole:master\r\nmaster_replid:a\r\n");
	says(new, "INFO", "$29\r\nrole:master\r\nmaster_replid2:a\r\n");
	use(f, 1);
	AWAIT(f, asked(new, "ROLE") >= 2);
	says(old, "ROLE", ALONE);
	get(f, 1);
	AWAIT(f, f->n_missing > 0 || traces(f, "may be a former master") > 0);
	assert_int_equal(f->n_missing, 0);
	says(new, "INFO", "$10\r\nrole:slave\r\n");
	says(new, "ROLE", A_REPLICA);
	AWAIT(f, f->n_missing == 1);
}

static void names(struct server *sentinel, struct server *master)
{
	const char *port = strchr(master->addr, ':') + 1;

	(void)snprintf(master->named, sizeof master->named,
		"*2\r\n$9\r\n127.0.0.1\r\n$%zu\r\n%s\r\n", strlen(port), port);
	says(sentinel, "SENTINEL", master->named);
}

/* Both servers believe that they are the master. The Sentinels need no password. */
static void the_master_is_the_one_that_most_sentinels_name(void **state)
{
	struct fixture *f = *state;
	struct server *old = &f->servers[0], *new = &f->servers[1], *sentinels = &f->servers[2];
	size_t before;

	for (size_t i = 0; i < 3; i++) {
		says(&sentinels[i], "ROLE", A_SENTINEL);
		says(&sentinels[i], "AUTH", "-WRONGPASS invalid username-password pair\r\n");
		names(&sentinels[i], old);
	}
	(void)snprintf(f->url, sizeof f->url, "redis+sentinel://%s,%s,%s/main", sentinels[0].addr,
		sentinels[1].addr, sentinels[2].addr);
	use_url(f);
	AWAIT(f, asked(&sentinels[1], "SENTINEL") > 1 && asked(&sentinels[2], "SENTINEL") > 1);
	names(&sentinels[0], new);
	before = asked(&sentinels[0], "SENTINEL");
	AWAIT(f, asked(&sentinels[0], "SENTINEL") > before + 1);
	put(f, 1);
	AWAIT(f, f->n_put[1] == 1);
	assert_int_equal(asked(new, "ROLE"), 0);

	names(&sentinels[1], new);
	says(new, "HGET", "$1\r\nx\r\n");
	get(f, 2);
	AWAIT(f, f->n_found + f->n_missing == 1);
	assert_int_equal(f->n_found, 1);
}

/* The node was cut off together with the master and one Sentinel, and reaches only these yet. */
static void a_miss_does_not_count_by_the_word_of_a_minority_of_sentinels(void **state)
{
	struct fixture *f = *state;
	struct server *old = &f->servers[0], *new = &f->servers[1], *sentinels = &f->servers[2];
	size_t before;

	for (size_t i = 0; i < 3; i++) {
		says(&sentinels[i], "ROLE", i == 0 ? A_SENTINEL : "-ERR not reached\r\n");
		names(&sentinels[i], i == 0 ? old : new);
	}
	says(new, "HGET", "$1\r\nx\r\n");
	(void)snprintf(f->url, sizeof f->url, "redis+sentinel://%s,%s,%s/main", sentinels[0].addr,
		sentinels[1].addr, sentinels[2].addr);
	use_url(f);
	get(f, 1);
	AWAIT(f, asked(old, "HGET") > 0);
	before = asked(&sentinels[0], "SENTINEL");
	AWAIT(f, asked(&sentinels[0], "SENTINEL") > before + 5);
	assert_int_equal(f->n_missing, 0);

	says(&sentinels[1], "ROLE", A_SENTINEL); /* a tie */
	AWAIT(f, asked(&sentinels[1], "SENTINEL") > 3);
	assert_int_equal(f->n_missing, 0);

	says(&sentinels[2], "ROLE", A_SENTINEL);
	AWAIT(f, f->n_found == 1);
	says(new, "HGET", "$-1\r\n");
	get(f, 2);
	AWAIT(f, f->n_missing == 1);
}

/* Only the first of three Sentinels answers, and server 0 has one replica that follows. */
static void use_a_minority_of_sentinels(struct fixture *f)
{
	struct server *master = &f->servers[0], *sentinels = &f->servers[2];

	says(master, "ROLE", WITH_A_REPLICA);
	says(master, "WAIT", ":1\r\n");
	for (size_t i = 0; i < 3; i++) {
		says(&sentinels[i], "ROLE", i == 0 ? A_SENTINEL : "-ERR not reached\r\n");
		names(&sentinels[i], master);
	}
	(void)snprintf(f->url, sizeof f->url, "redis+sentinel://%s,%s,%s/main", sentinels[0].addr,
		sentinels[1].addr, sentinels[2].addr);
	use_url(f);
}

static void record_a_dead_replica(const struct fixture *f, const struct server *master)
{
	FILE *file = fopen(FORMAT(64, "%s/redis-replicated", f->dir), "w");

	assert_non_null(file);
	assert_true(fprintf(file, "%s\n%s b:0 run dead\n", master->addr, master->addr) > 0);
	assert_int_equal(fclose(file), 0);
}

/* The other Sentinels may have promoted the replica. */
static void a_master_that_lacks_a_replica_needs_the_word_of_the_sentinels(void **state)
{
	struct fixture *f = *state;
	struct server *second = &f->servers[3];

	record_a_dead_replica(f, &f->servers[0]);
	use_a_minority_of_sentinels(f);
	put(f, 1);
	AWAIT(f, f->n_put[1] == 1 || f->refusal == ST_BUSY);
	assert_int_equal(f->n_put[1], 0);
	assert_int_equal(redis_state(f->redis), STORE_UNREPLICATED);

	says(second, "ROLE", A_SENTINEL);
	AWAIT(f, redis_state(f->redis) == STORE_READY);
	put(f, 2);
	AWAIT(f, f->n_put[2] == 1);

	names(second, &f->servers[1]); /* a tie */
	AWAIT(f, redis_state(f->redis) == STORE_UNREPLICATED);
}

static void a_master_with_all_its_replicas_needs_no_sentinel(void **state)
{
	struct fixture *f = *state;

	use_a_minority_of_sentinels(f);
	put(f, 1);
	AWAIT(f, f->n_put[1] == 1);
	says(&f->servers[2], "ROLE", "-ERR not reached\r\n");
	says(&f->servers[2], "SENTINEL", "-DENIED it closes the connection\r\n");
	AWAIT(f, traces(f, "store.lost") == 1);
	await_answers(f, "ROLE", 1);
	put(f, 2);
	AWAIT(f, f->n_put[2] == 1);
	assert_int_equal(f->refusal, ST_OK);
	assert_int_equal(redis_state(f->redis), STORE_READY);
}

#define SLOTS_AT(first, last) "*3\r\n:" #first "\r\n:" #last "\r\n*2\r\n$9\r\n127.0.0.1\r\n:%s\r\n"

/* A master that is cut off reports its cluster as up until its node timeout has passed. */
static void a_master_that_lacks_a_replica_needs_half_of_its_cluster(void **state)
{
	struct fixture *f = *state;
	struct server *s = f->servers;
	const char *map = FORMAT(256,
		"*3\r\n" SLOTS_AT(0, 16381) SLOTS_AT(16382, 16382) SLOTS_AT(16383, 16383),
		strchr(s[0].addr, ':') + 1, strchr(s[1].addr, ':') + 1, strchr(s[2].addr, ':') + 1);

	for (size_t i = 0; i < 3; i++) {
		says(&s[i], "CLUSTER", map);
		says(&s[i], "ROLE", i == 0 ? WITH_A_REPLICA : "-ERR not reached\r\n");
	}
	says(&s[0], "WAIT", ":1\r\n");
	record_a_dead_replica(f, &s[0]);
	use(f, 1);
	AWAIT(f, redis_fault(f->redis) != NULL);
	put(f, 1);
	AWAIT(f, f->n_put[1] == 1 || f->refusal == ST_BUSY);
	assert_int_equal(f->n_put[1], 0);

	says(&s[1], "ROLE", ALONE);
	AWAIT(f, redis_state(f->redis) != STORE_UNREPLICATED);
	put(f, 2);
	AWAIT(f, f->n_put[2] == 1);
}

/* --- servers that cannot be relied on ------------------------------------------------------- */

static void what_a_crash_would_lose_is_told(void **state)
{
	struct fixture *f = *state;

	says(&f->servers[0], "CONFIG",
		"*6\r\n$10\r\nappendonly\r\n$3\r\nyes\r\n$11\r\nappendfsync\r\n$6\r\nalways\r\n"
		"$25\r\nno-appendfsync-on-rewrite\r\n$3\r\nyes\r\n");
	use(f, 1);
	AWAIT(f, traces(f, "store.up") > 0);
	assert_int_equal(traces(f, "store.unsafe"), 1);
}

static bool is_unsafe(const struct fixture *f)
{
	CLEANUP(redis_servers_fini) struct redis_servers servers = redis_overview(f->redis);

	return servers.at[0].settings == REDIS_SETTINGS_UNSAFE;
}

static void a_missing_append_only_file_is_seen_without_config(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "CONFIG", "-ERR unknown command 'CONFIG'\r\n");
	says(s, "INFO", "$13\r\naof_enabled:0\r\n");
	use(f, 1);
	AWAIT(f, is_unsafe(f));
	says(s, "INFO", "$13\r\naof_enabled:1\r\n");
	AWAIT(f, !is_unsafe(f));
	assert_int_equal(traces(f, "store.unsafe"), 1);
}

/* INFO shows the policy where the user may not ask for CONFIG. */
static void a_server_that_drops_what_it_likes_is_not_used(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "CONFIG", "-NOPERM this user has no permissions to run the 'config' command\r\n");
	says(s, "INFO", "$28\r\nmaxmemory_policy:allkeys-lru\r\n");
	use(f, 1);
	AWAIT(f, asked(s, "AUTH") >= 3);
	assert_int_equal(traces(f, "store.unknown"), 0);
	assert_int_equal(traces(f, "store.up"), 0);
	assert_int_equal(traces(f, "store.refused"), 1);
	says(s, "INFO", "$-1\r\n");
	AWAIT(f, traces(f, "store.up") == 1);
	assert_string_equal(s->user, "coord");
}

static void a_server_that_refuses_info_is_not_used(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "INFO", "-NOPERM this user has no permissions to run the 'info' command\r\n");
	use(f, 1);
	put(f, 1);
	AWAIT(f, traces(f, "but fails: NOPERM") > 0);
	says(s, "INFO", "-ERR unknown command 'INFO'\r\n");
	AWAIT(f, asked(s, "AUTH") >= 3);
	assert_int_equal(traces(f, "store.up"), 0);
	says(s, "INFO", "$27\r\nmaxmemory_policy:noeviction\r\n");
	AWAIT(f, f->n_put[1] == 1);
}

static void why_a_server_is_not_reached_is_told_once(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "AUTH", "-DENIED Redis is running in protected mode\r\n");
	use(f, 1);
	AWAIT(f, asked(s, "AUTH") >= 3);
	assert_int_equal(traces(f, "store.unreached"), 1);
	assert_non_null(strstr(f->trace, "protected mode"));
	says(s, "AUTH", "+OK\r\n");
	says(s, "CLUSTER", "*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$1\r\n?\r\n:7001\r\n");
	AWAIT(f, asked(s, "CLUSTER") >= 3);
	assert_int_equal(traces(f, "store.unreached"), 2);
}

static void many_who_wait_for_one_server_are_one_line_in_the_log(void **state)
{
	struct fixture *f = *state;
	struct server *s = &f->servers[0];

	says(s, "HSET", "-LOADING Redis is loading the dataset in memory\r\n");
	use(f, 1);
	for (uint64_t i = 1; i < PUTS_MAX; i++) {
		put(f, i);
	}
	AWAIT(f, asked(s, "HSET") >= PUTS_MAX + 3);
	assert_in_range(traces(f, "store.busy"), 1, 3);
	says(s, "HSET", ":1\r\n");
	AWAIT(f, f->n_put[1] == 1 && f->n_put[PUTS_MAX - 1] == 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_check_reads_no_bytes_unless_it_must, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_new_stream_of_the_master_is_a_change, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_server_that_answers_all_but_writes_is_away, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_master_that_demands_its_replica_holds_up_no_put, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_server_is_full_until_it_has_room, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_put_waits_for_the_slower_replica, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_server_that_refuses_is_asked_ten_times_a_second, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_missing_append_only_file_is_seen_without_config, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_part_that_a_demoted_master_lacks_is_not_missing, setup, teardown),
		cmocka_unit_test_setup_teardown(
			the_master_is_the_one_that_most_sentinels_name, setup, teardown),
		cmocka_unit_test_setup_teardown(
			who_is_told_of_one_copy_may_drop_the_others, setup, teardown),
		cmocka_unit_test_setup_teardown(an_error_of_wait_confirms_no_copy, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_master_that_had_a_replica_is_never_trusted_alone, setup, teardown),
		cmocka_unit_test_setup_teardown(
			who_cannot_tell_yet_is_asked_again_for_the_map, setup, teardown),
		cmocka_unit_test_setup_teardown(
			who_does_not_answer_does_not_keep_the_map_from_us, setup, teardown),
		cmocka_unit_test_setup_teardown(
			who_sends_us_round_in_circles_is_not_hurried, setup, teardown),
		cmocka_unit_test_setup_teardown(what_a_crash_would_lose_is_told, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_server_that_drops_what_it_likes_is_not_used, setup, teardown),
		cmocka_unit_test_setup_teardown(
			why_a_server_is_not_reached_is_told_once, setup, teardown),
		cmocka_unit_test_setup_teardown(
			many_who_wait_for_one_server_are_one_line_in_the_log, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_server_that_has_left_the_map_is_forgotten, setup, teardown),
		cmocka_unit_test_setup_teardown(an_idle_node_finds_a_new_master, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_plain_server_does_not_end_the_use_of_a_cluster, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_server_that_refuses_info_is_not_used, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_miss_at_a_master_without_its_replica_is_checked_on_a_new_connection,
			setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_master_that_is_cut_off_from_its_cluster_is_not_believed, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_cluster_that_is_down_serves_reads_and_loses_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_miss_does_not_count_at_a_master_whose_replica_was_promoted, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			a_miss_does_not_count_by_the_word_of_a_minority_of_sentinels, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			a_master_that_lacks_a_replica_needs_the_word_of_the_sentinels, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			a_master_with_all_its_replicas_needs_no_sentinel, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_master_that_lacks_a_replica_needs_half_of_its_cluster, setup, teardown),
	};

	(void)signal(SIGPIPE, SIG_IGN); /* as the daemon does */
	return cmocka_run_group_tests(tests, NULL, NULL);
}
