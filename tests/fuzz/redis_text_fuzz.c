/*
 * redis_text_fuzz.c - fuzzes the parsers of Redis replies and of the store's URL.
 *
 * An accepted address must be one that a node can connect to, and an accepted slot must exist.
 */
#include "tests/fuzz/fuzz.h"

#include "include/coordfs/util.h"
#include "daemon/disk/identity.h"
#include "daemon/net/redis/text.h"

#define FROM "[fe80::1%eth0]:7000"
/* hiredis allocates as many elements as a server announces, so skip inputs with larger numbers. */
#define ELEMENTS_MAX 100000

static void check_addr(const char *addr)
{
	char complete[RAFT_ADDR_MAX];

	if (redis_addr_complete(addr, FROM, complete)) {
		ASSERT(identity_addr_valid(complete));
	}
}

static void check_redirection(const char *text)
{
	struct redis_redirection r;

	if (redis_redirection_parse(text, &r)) {
		ASSERT(r.slot < REDIS_SLOTS);
		ASSERT(memchr(r.addr, '\0', sizeof r.addr) != NULL);
		check_addr(r.addr);
	}
}

/* An accepted key must have exactly one text: formatting it gives the input again. */
static void check_key(const char *text, size_t len)
{
	struct store_key key;
	char again[REDIS_KEY_MAX];

	if (redis_key_parse(text, len, &key)) {
		ASSERT(redis_key_format(&key, again) == len);
		ASSERT(memcmp(text, again, len) == 0);
	}
	ASSERT(redis_slot(text, len) < REDIS_SLOTS);
}

static void count_addr(void *arg, const char *addr)
{
	ASSERT(identity_addr_valid(addr));
	++*(size_t *)arg;
}

static void check_url(const char *text)
{
	size_t calls = 0;
	size_t n = redis_url_parse(text, &(struct redis_url){0}, count_addr, &calls);

	ASSERT(n <= REDIS_SEEDS_MAX);
	ASSERT(n == 0 || n == calls);
	ASSERT(redis_url_parse(text, &(struct redis_url){0}, NULL, NULL) == n);
}

/* Treat the reply as a range of the slot map, whatever it is. */
static void check_range(const redisReply *reply)
{
	struct redis_range r;

	ASSERT(!redis_master_parse(reply, r.addr) || identity_addr_valid(r.addr));
	(void)redis_replica_parse(reply, r.addr); /* any offset is valid */
	ASSERT(strcmp(r.addr, "?") == 0 || identity_addr_valid(r.addr));
	ASSERT(redis_has_room(reply, 0) || !redis_has_room(reply, 1));
	if (redis_range_parse(reply, FROM, &r)) {
		ASSERT(r.first <= r.last);
		ASSERT(r.last < REDIS_SLOTS);
		ASSERT(identity_addr_valid(r.addr));
	}
}

static void check_reply(const redisReply *reply)
{
	check_range(reply);
	for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
		check_reply(reply->element[i]);
	}
	if (reply->type == REDIS_REPLY_ERROR) {
		check_redirection(reply->str);
	}
	if (reply->type == REDIS_REPLY_STRING) {
		check_key(reply->str, reply->len);
	}
}

static bool announces_much(const char *text)
{
	for (const char *at = strchr(text, '*'); at != NULL; at = strchr(at + 1, '*')) {
		if (strtoll(at + 1, NULL, 10) > ELEMENTS_MAX) {
			return true;
		}
	}
	return false;
}

static void check_stream(const uint8_t *data, size_t size)
{
	redisReader *reader = redisReaderCreate();
	void *reply = NULL;

	ASSERT(reader != NULL);
	(void)redisReaderFeed(reader, (const char *)data, size); /* GetReply() reports errors */
	while (redisReaderGetReply(reader, &reply) == REDIS_OK && reply != NULL) {
		check_reply(reply);
		freeReplyObject(reply);
	}
	redisReaderFree(reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = xmalloc(size + 1);
	char addr[RAFT_ADDR_MAX];

	memcpy(text, data, size);
	text[size] = '\0';
	check_redirection(text);
	check_addr(text);
	ASSERT(!redis_sync_parse(text, addr) || identity_addr_valid(addr));
	check_url(text);
	check_key(text, size);
	if (strlen(text) == size && !announces_much(text)) {
		check_stream(data, size);
	}
	free(text);
	return 0;
}
