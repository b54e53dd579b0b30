/*
 * redis_text_test.c - texts for Redis and from it: keys, slots, addresses, and what is invalid.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "daemon/net/redis/text.h"

#define FROM "10.0.0.1:7000"

static void a_key_is_read_as_it_was_written(void **state)
{
	const struct store_key keys[] = {
		{1, {2, 3}}, {UINT64_MAX, {UINT64_MAX, UINT64_MAX}}, {0, {0, 0}}};

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		char text[REDIS_KEY_MAX];
		size_t len = redis_key_format(&keys[i], text);
		struct store_key read;

		assert_true(redis_key_parse(text, len, &read));
		assert_memory_equal(&read, &keys[i], sizeof read);
		assert_false(redis_key_parse(text, len - 1, &read) && read.thing.number == 3);
	}
}

/* Listed keys may be dropped, so a key in another spelling must not be taken for ours. */
static void what_is_no_key_of_ours_is_left_alone(void **state)
{
	static const char *const others[] = {"", "coordfs:", "coordfs:1:2:3", "session:42",
		"coordfs:0000000000000001:2", "coordfs:0000000000000001:2:3 ",
		"coordfs:0000000000000001:02:3", "coordfs:0000000000000001:2:0x3",
		"coordfs:0000000000000001:A:3", "coordfs:0000000000000001: 2:3",
		"coordfs:0000000000000001:2:3:4", "Coordfs:0000000000000001:2:3",
		"coordfs:0000000000000001:2:11112222333344445"};
	struct store_key key;

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		if (redis_key_parse(others[i], strlen(others[i]), &key)) {
			fail_msg("taken for ours: %s", others[i]);
		}
	}
}

/* The first value is the check value of that CRC; the others are what `CLUSTER KEYSLOT` says. */
static void slots_are_those_of_the_servers(void **state)
{
	(void)state;
	assert_int_equal(redis_slot("123456789", 9), 0x31c3 % REDIS_SLOTS);
	assert_int_equal(redis_slot("foo", 3), 12182);
	assert_int_equal(redis_slot("", 0), 0);
}

static void who_has_moved_is_found(void **state)
{
	struct redis_redirection r;

	(void)state;
	assert_true(redis_redirection_parse("MOVED 3999 127.0.0.1:6381", &r));
	assert_false(r.ask);
	assert_int_equal(r.slot, 3999);
	assert_string_equal(r.addr, "127.0.0.1:6381");
	assert_true(redis_redirection_parse("ASK 16383 :6381", &r));
	assert_true(r.ask);
	assert_int_equal(r.slot, 16383);
	assert_string_equal(r.addr, ":6381");
	assert_true(redis_redirection_parse("ASK 1 fe80::1:6381", &r));
	assert_string_equal(r.addr, "[fe80::1]:6381");
}

static void other_errors_send_nobody_anywhere(void **state)
{
	static const char *const others[] = {"", "MOVED", "MOVED ", "MOVED 1", "MOVED 1 ",
		"MOVED 16384 a:1", "MOVED -1 a:1", "MOVED 1 a", "MOVED 1 a:0", "MOVED 1 a:65536",
		"MOVED x a:1", "MOVED 1  a:1", "MOVED 1 a:1 b", "ASK", "ASKING 1 a:1",
		"moved 1 a:1", "ERR MOVED 1 a:1", "CLUSTERDOWN Hash slot not served"};
	struct redis_redirection r;

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		if (redis_redirection_parse(others[i], &r)) {
			fail_msg("taken for a redirection: %s", others[i]);
		}
	}
}

/* Parse what a server would send; return false if redis_range_parse() refuses it. */
static bool read_range(const char *text, struct redis_range *ret_range)
{
	redisReader *reader = redisReaderCreate();
	void *reply = NULL;
	bool good;

	assert_int_equal(redisReaderFeed(reader, text, strlen(text)), REDIS_OK);
	assert_int_equal(redisReaderGetReply(reader, &reply), REDIS_OK);
	assert_non_null(reply);
	good = redis_range_parse(reply, FROM, ret_range);
	freeReplyObject(reply);
	redisReaderFree(reader);
	return good;
}

static void ranges_of_slots_have_a_master(void **state)
{
	struct redis_range r;

	(void)state;
	assert_true(read_range("*4\r\n:0\r\n:5460\r\n"
			       "*3\r\n$9\r\n127.0.0.1\r\n:7001\r\n$2\r\nid\r\n"
			       "*3\r\n$9\r\n127.0.0.1\r\n:7004\r\n$2\r\nid\r\n",
		&r));
	assert_int_equal(r.first, 0);
	assert_int_equal(r.last, 5460);
	assert_string_equal(r.addr, "127.0.0.1:7001");
	assert_true(read_range("*3\r\n:7\r\n:7\r\n*2\r\n$3\r\n::1\r\n:7001\r\n", &r));
	assert_string_equal(r.addr, "[::1]:7001");
	assert_true(read_range("*3\r\n:7\r\n:7\r\n*2\r\n$-1\r\n:7001\r\n", &r));
	assert_string_equal(r.addr, "10.0.0.1:7001");
	assert_true(read_range("*3\r\n:7\r\n:7\r\n*2\r\n$0\r\n\r\n:7001\r\n", &r));
	assert_string_equal(r.addr, "10.0.0.1:7001");
}

static void a_server_without_a_hostname_is_found_by_its_address(void **state)
{
	struct redis_range r;

	(void)state;
	assert_true(read_range("*3\r\n:7\r\n:7\r\n*4\r\n$1\r\n?\r\n:7001\r\n$2\r\nid\r\n"
			       "*2\r\n$2\r\nip\r\n$8\r\n10.0.0.1\r\n",
		&r));
	assert_string_equal(r.addr, "10.0.0.1:7001");
	assert_false(read_range("*3\r\n:7\r\n:7\r\n*2\r\n$1\r\n?\r\n:7001\r\n", &r));
}

static void what_is_no_range_is_refused(void **state)
{
	static const char *const others[] = {"+OK\r\n", "*0\r\n", "*2\r\n:0\r\n:1\r\n",
		"*3\r\n:0\r\n:16384\r\n*2\r\n$1\r\na\r\n:1\r\n",
		"*3\r\n:-1\r\n:1\r\n*2\r\n$1\r\na\r\n:1\r\n",
		"*3\r\n:2\r\n:1\r\n*2\r\n$1\r\na\r\n:1\r\n",
		"*3\r\n$1\r\n0\r\n:1\r\n*2\r\n$1\r\na\r\n:1\r\n", "*3\r\n:0\r\n:1\r\n:2\r\n",
		"*3\r\n:0\r\n:1\r\n*1\r\n$1\r\na\r\n", "*3\r\n:0\r\n:1\r\n*2\r\n$1\r\na\r\n:0\r\n",
		"*3\r\n:0\r\n:1\r\n*2\r\n$1\r\na\r\n:70000\r\n",
		"*3\r\n:0\r\n:1\r\n*2\r\n$1\r\n?\r\n:7001\r\n",
		"*3\r\n:0\r\n:1\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n"};
	struct redis_range r;

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		if (read_range(others[i], &r)) {
			fail_msg("taken for a range: %s", others[i]);
		}
	}
}

static void count(void *arg, const char *addr)
{
	(void)addr;
	++*(size_t *)arg;
}

static void keep_addr(void *arg, const char *addr)
{
	(void)snprintf(arg, RAFT_ADDR_MAX, "%s", addr);
}

static void ordinary_urls_are_understood(void **state)
{
	static const struct {
		const char *text, *addr, *user, *password, *shown;
	} rows[] = {
		{"redis://a", "a:6379", "", "", "redis://a"},
		{"redis://[::1]/", "[::1]:6379", "", "", "redis://[::1]/"},
		{"redis://pw@a:1/0", "a:1", "", "pw", "redis://a:1/0"},
		{"rediss://:p:@%2fw@a", "a:6379", "", "p:@/w", "rediss://a"},
		{"redis+sentinel://u:pw@a/m@n", "a:26379", "u", "pw", "redis+sentinel://a/m@n"},
	};
	struct redis_url url;
	char addr[RAFT_ADDR_MAX];

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_int_equal(redis_url_parse(rows[i].text, &url, keep_addr, addr), 1);
		assert_string_equal(addr, rows[i].addr);
		assert_string_equal(url.user, rows[i].user);
		assert_string_equal(url.password, rows[i].password);
		assert_string_equal(url.shown, rows[i].shown);
	}
}

static void the_option_names_servers(void **state)
{
	struct redis_url url;
	static const char *const bad[] = {"", "redis", "redis://", "redis://a:", "redis://a:1,b:x",
		"redis://a:1/2", "http://a:1", "redis://:pw@", "redis://:p/w@a", "redis://:p%@a",
		"redis://:p%00@a", "redis://a?password=pw"};
	size_t n = 0;

	(void)state;
	assert_int_equal(redis_url_parse("redis://a:1", &url, count, &n), 1);
	assert_int_equal(redis_url_parse("redis://a:1,[::1]:2,c.d:3", &url, count, &n), 3);
	assert_int_equal(n, 4);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_int_equal(redis_url_parse(bad[i], &url, NULL, NULL), 0);
	}
	assert_int_equal(redis_url_parse("redis+sentinel://a:1,b:1/main", &url, NULL, NULL), 2);
	assert_string_equal(url.master, "main");
	assert_int_equal(redis_url_parse("redis+sentinel://a:1,b:1", &url, NULL, NULL), 0);
	assert_int_equal(redis_url_parse("redis+sentinel:///main", &url, NULL, NULL), 0);
}

static void replicas_in_a_full_sync_are_found(void **state)
{
	static const struct {
		const char *value, *addr;
	} rows[] = {
		{"ip=10.0.0.2,port=1,state=wait_bgsave,offset=0,lag=0\r\n", "10.0.0.2:1"},
		{"ip=::1,port=6379,state=send_bulk,offset=0,lag=0,type=replica\r\n", "[::1]:6379"},
		{"ip=r2,port=1,state=online,offset=9,lag=0\r\n", ""},
		{"ip=10.0.0.2,port=0,state=wait_bgsave,offset=0,lag=0\r\n", ""},
		{"ip=a b,port=1,state=send_bulk", ""},
		{"ip=r2,port=", ""},
	};
	char addr[RAFT_ADDR_MAX];

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_string_equal(
			redis_sync_parse(rows[i].value, addr) ? addr : "", rows[i].addr);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_key_is_read_as_it_was_written),
		cmocka_unit_test(what_is_no_key_of_ours_is_left_alone),
		cmocka_unit_test(slots_are_those_of_the_servers),
		cmocka_unit_test(who_has_moved_is_found),
		cmocka_unit_test(other_errors_send_nobody_anywhere),
		cmocka_unit_test(ranges_of_slots_have_a_master),
		cmocka_unit_test(a_server_without_a_hostname_is_found_by_its_address),
		cmocka_unit_test(what_is_no_range_is_refused),
		cmocka_unit_test(the_option_names_servers),
		cmocka_unit_test(ordinary_urls_are_understood),
		cmocka_unit_test(replicas_in_a_full_sync_are_found),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
