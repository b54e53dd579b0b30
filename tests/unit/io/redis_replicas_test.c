/*
 * redis_replicas_test.c - which replicas must have a put, as a master's answers to ROLE change.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/format.h"
#include "daemon/net/redis/replicas.h"
#include "include/coordfs/util.h"

struct step {
	uint64_t second;    /* 0: the end */
	const char *listed; /* a letter and an offset for each replica; the master is at 9 */
	size_t needed;
	int confirmed; /* -1: they do not all follow */
};

static const struct story {
	const char *name;
	struct step steps[8];
} stories[] = {
	{"the only one is needed for ever", {{1, "a9", 1, 9}, {2, "", 1, -1}, {999, "", 1, -1}}},
	{"late ones are needed at once", {{1, "a9", 1, 9}, {2, "a9b0", 2, 0}, {3, "a9b9c5", 3, 5}}},
	{"one leaves, and stays dead",
		{{1, "a9b9c9", 3, 9}, {2, "a9c9", 3, -1}, {16, "a9c9", 3, -1}, {17, "a9c9", 2, 9}}},
	{"a new one does not stand in for it", {{1, "a9b9", 2, 9}, {2, "a9c9", 3, -1}}},
	{"one returns, and leaves again",
		{{1, "a9b9", 2, 9}, {2, "a9", 2, -1}, {9, "a9b9", 2, 9}, {20, "a9", 2, -1}}},
	{"time passes only while one follows", {{1, "a9b9", 2, 9}, {2, "a9", 2, -1}, {3, "", 2, -1},
						       {50, "a9", 2, -1}, {65, "a9", 1, 9}}},
	{"a slow one is awaited",
		{{1, "a9b1", 2, 1}, {2, "a9b1", 2, 1}, {3, "a9b2", 2, 2}, {99, "a9b3", 2, 3}}},
	{"a frozen one dies, and comes back",
		{{1, "a9b1", 2, 1}, {2, "a9b1", 2, 1}, {4, "a9b1", 2, -1}, {19, "a9b1", 1, 9},
			{20, "a9b2", 2, 2}}},
	{"a dead one does not stand in for another",
		{{1, "a9b1", 2, 1}, {2, "a9b1", 2, 1}, {4, "a9b1", 2, -1}, {19, "a9b1", 1, 9},
			{20, "b1", 1, -1}}},
	{"two have one address", {{1, "a9a9", 2, 9}, {2, "a9", 2, -1}}},
	{"the master lists a former connection too",
		{{1, "a1a2", 2, 1}, {2, "a1a3", 2, 1}, {4, "a1a4", 2, -1}, {19, "a1a5", 1, 5},
			{20, "a6", 1, 6}}},
};

static void feed(redisReader *reader, const char *text)
{
	assert_int_equal(redisReaderFeed(reader, text, strlen(text)), REDIS_OK);
}

static void take_step(struct redis_replicas *set, const struct step *s)
{
	redisReader *reader = redisReaderCreate();
	void *role = NULL;

	feed(reader, FORMAT(64, "*3\r\n$6\r\nmaster\r\n:9\r\n*%zu\r\n", strlen(s->listed) / 2));
	for (const char *at = s->listed; *at != '\0'; at += 2) {
		feed(reader, FORMAT(64, "*3\r\n$1\r\n%c\r\n$1\r\n1\r\n$1\r\n%c\r\n", at[0], at[1]));
	}
	assert_int_equal(redisReaderGetReply(reader, &role), REDIS_OK);
	(void)redis_replicas_update(set, role, "", s->second * 1000); /* `needed` shows a death */
	freeReplyObject(role);
	redisReaderFree(reader);
}

static void each_replica_that_may_take_over_is_needed(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(stories); i++) {
		struct redis_replicas set = {0};

		for (const struct step *s = stories[i].steps; s->second != 0; s++) {
			take_step(&set, s);
			if (set.needed != s->needed ||
				(set.follow ? (int)set.confirmed : -1) != s->confirmed) {
				fail_msg("%s: wrong in second %d", stories[i].name, (int)s->second);
			}
		}
		redis_replicas_fini(&set);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_replica_that_may_take_over_is_needed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
