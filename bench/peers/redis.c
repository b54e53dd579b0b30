/*
 * redis.c - values, queues and locks of a Redis server: see backend.h.
 *
 * Each client has a connection of its own. A queue is a stream with one consumer group. A lock is a
 * key that is set only if it does not exist. If the server has replicas, a push waits until one of
 * them has synced it too.
 */
#include <hiredis/hiredis.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <unistd.h>

#include "bench/backend.h"
#include "bench/samples.h"

#define RETRY_US 1000 /* Redis has no wait for a lock, so clients try again; arbitrary */

const char backend_place[] = "the port of a Redis server on this machine";

struct connection {
	redisContext *redis; /* owned */
	unsigned number;     /* tells this consumer or holder from the others */
	char *key;           /* owned */
	char in_hand[48];    /* id of the message that was taken last; empty: none */
	bool has_replicas;
};

static const char zeros[VALUE_BYTES];

static struct connection *connect_to(const char *place, const char *key)
{
	static atomic_uint connections;
	struct connection *c = xcalloc(1, sizeof *c);

	c->redis = redisConnect("127.0.0.1", atoi(place));
	if (c->redis == NULL || c->redis->err != 0) {
		bench_fail(place, c->redis == NULL ? "no memory" : c->redis->errstr);
	}
	c->number = atomic_fetch_add(&connections, 1);
	c->key = xstrdup(key);
	return c;
}

void backend_close(struct connection *c)
{
	redisFree(c->redis);
	free(c->key);
	free(c);
}

/* --- commands ------------------------------------------------------------------------------- */

static void reply_freep(redisReply **reply)
{
	freeReplyObject(*reply);
}

/* Add a command to those that the next receive() sends. */
static void append(struct connection *c, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (redisvAppendCommand(c->redis, format, args) != REDIS_OK) {
		bench_fail(format, c->redis->errstr);
	}
	va_end(args);
}

/* Wait for the next reply, which the caller must free. */
static redisReply *receive(struct connection *c)
{
	void *reply = NULL;

	if (redisGetReply(c->redis, &reply) != REDIS_OK) {
		bench_fail("Redis", c->redis->errstr);
	}
	return reply;
}

static void expect(bool as_expected, const char *command, const redisReply *reply)
{
	if (!as_expected) {
		bench_fail(command,
			reply->type == REDIS_REPLY_ERROR ? reply->str : "unexpected reply");
	}
}

/* Wait for the reply to a command that must have changed one thing. */
static void receive_one(struct connection *c, const char *command)
{
	CLEANUP(reply_freep) redisReply *reply = receive(c);

	expect(reply->type == REDIS_REPLY_INTEGER && reply->integer == 1, command, reply);
}

static void receive_type(struct connection *c, const char *command, int type)
{
	CLEANUP(reply_freep) redisReply *reply = receive(c);

	expect(reply->type == type, command, reply);
}

/* --- values --------------------------------------------------------------------------------- */

struct connection *values_connect(const char *place)
{
	struct connection *c = connect_to(place, "value");

	for (unsigned i = 0; i < VALUES_MAX && c->number == 0; i++) {
		values_write(c, i);
	}
	return c;
}

void values_read(struct connection *c, unsigned value)
{
	CLEANUP(reply_freep) redisReply *reply = NULL;

	append(c, "GET %s-%u", c->key, value);
	reply = receive(c);
	expect(reply->type == REDIS_REPLY_STRING && reply->len == VALUE_BYTES, "GET", reply);
}

void values_write(struct connection *c, unsigned value)
{
	append(c, "SET %s-%u %b", c->key, value, zeros, sizeof zeros);
	receive_type(c, "SET", REDIS_REPLY_STATUS);
}

/* --- queues --------------------------------------------------------------------------------- */

static bool has_replicas(struct connection *c)
{
	CLEANUP(reply_freep) redisReply *reply = NULL;

	append(c, "ROLE");
	reply = receive(c);
	expect(reply->type == REDIS_REPLY_ARRAY && reply->elements == 3, "ROLE", reply);
	return reply->element[2]->elements > 0;
}

struct connection *queue_open(const char *place, const char *name, bool consumes)
{
	struct connection *c = connect_to(place, name);
	CLEANUP(reply_freep) redisReply *reply = NULL;

	append(c, "XGROUP CREATE %s workers $ MKSTREAM", name);
	reply = receive(c);
	expect(reply->type == REDIS_REPLY_STATUS ||
			(reply->type == REDIS_REPLY_ERROR &&
				strstr(reply->str, "BUSYGROUP") != NULL),
		"XGROUP", reply);
	c->has_replicas = has_replicas(c);
	return c;
}

/* A replica answers the question of a WAITAOF before it syncs what has come with the question, and
 * by itself only once a second. So the question follows the write's answer, and is repeated. */
static bool is_synced_twice(struct connection *c)
{
	CLEANUP(reply_freep) redisReply *reply = NULL;

	append(c, "WAITAOF 1 1 1");
	reply = receive(c);
	expect(reply->type == REDIS_REPLY_ARRAY && reply->elements == 2, "WAITAOF", reply);
	return reply->element[0]->integer >= 1 && reply->element[1]->integer >= 1;
}

void queue_push(struct connection *c)
{
	append(c, "XADD %s * message %b", c->key, zeros, (size_t)MESSAGE_BYTES);
	receive_type(c, "XADD", REDIS_REPLY_STRING);
	while (c->has_replicas && !is_synced_twice(c)) {
	}
}

/* Keep the id of the message in a reply of the form [[stream, [[id, fields]]]]. */
static void note_in_hand(struct connection *c, const redisReply *reply)
{
	static const size_t way[] = {0, 1, 0, 0};

	for (size_t i = 0; i < ARRAY_SIZE(way); i++) {
		expect(reply->type == REDIS_REPLY_ARRAY && reply->elements > way[i], "XREADGROUP",
			reply);
		reply = reply->element[way[i]];
	}
	expect(reply->type == REDIS_REPLY_STRING, "XREADGROUP", reply);
	(void)snprintf(
		c->in_hand, sizeof c->in_hand, "%s", reply->str); /* two numbers of 64 bits */
}

/* Both commands are sent at once, because one read(2) does both in coordfs. */
void queue_take(struct connection *c)
{
	CLEANUP(reply_freep) redisReply *reply = NULL;
	bool acknowledges = c->in_hand[0] != '\0';

	if (acknowledges) {
		append(c, "XACK %s workers %s", c->key, c->in_hand);
	}
	append(c, "XREADGROUP GROUP workers %u COUNT 1 BLOCK 0 STREAMS %s >", c->number, c->key);
	if (acknowledges) {
		receive_one(c, "XACK");
	}
	reply = receive(c);
	note_in_hand(c, reply);
}

/* --- locks ---------------------------------------------------------------------------------- */

struct connection *lock_open(const char *place, const char *name)
{
	return connect_to(place, name);
}

static bool try_acquire(struct connection *c)
{
	CLEANUP(reply_freep) redisReply *reply = NULL;

	append(c, "SET %s %u NX PX 30000", c->key, c->number);
	reply = receive(c);
	expect(reply->type == REDIS_REPLY_STATUS || reply->type == REDIS_REPLY_NIL, "SET", reply);
	return reply->type == REDIS_REPLY_STATUS;
}

void lock_acquire(struct connection *c)
{
	while (!try_acquire(c)) {
		(void)usleep(RETRY_US); /* a shorter pause does no harm */
	}
}

void lock_release(struct connection *c)
{
	append(c, "DEL %s", c->key);
	receive_one(c, "DEL");
}
