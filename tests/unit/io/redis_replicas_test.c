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

static void list_at(struct redis_replicas *set, uint64_t second, const char *listed)
{
	take_step(set, &(struct step){.second = second, .listed = listed});
}

/* Replica b leaves, and a put after offset 5 is acknowledged without it. */
static const struct redis_replica *leave_behind(struct redis_replicas *set)
{
	list_at(set, 1, "a9b1");
	list_at(set, 2, "a9");
	list_at(set, 17, "a9");
	assert_true(set->all->next->dead);
	assert_false(set->all->next->behind);
	redis_replicas_note_put(set, 5);
	assert_false(set->all->behind);
	assert_true(set->all->next->behind);
	return set->all->next;
}

static void a_replica_is_behind_until_it_has_the_last_put(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};
	const struct redis_replica *b = leave_behind(&set);

	list_at(&set, 20, "a9b5");
	assert_false(b->dead);
	assert_true(b->behind);
	list_at(&set, 21, "a9b6");
	assert_false(b->behind);
}

static void a_replica_that_stays_away_is_forgotten(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};

	(void)leave_behind(&set);
	list_at(&set, REPLICA_FORGET_MS / 1000, "a9");
	assert_non_null(set.all->next);
	list_at(&set, REPLICA_FORGET_MS / 1000 + 1, "a9");
	assert_null(set.all->next);
}

/* Replica b may be the master on the other side of a partition. */
static void no_replica_of_an_unconfirmed_master_dies(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};

	list_at(&set, 1, "a9b9");
	list_at(&set, 2, "a9");
	set.unconfirmed = true;
	list_at(&set, 6, "a9");
	list_at(&set, 99, "a9");
	assert_false(set.follow);
	assert_int_equal(set.needed, 2);
	set.unconfirmed = false;
	list_at(&set, 100, "a9");
	list_at(&set, 114, "a9");
	assert_false(set.follow);
	list_at(&set, 115, "a9");
	assert_true(set.follow);
}

static void an_unconfirmed_master_needs_its_dead_replica_however_long(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};
	const uint64_t later = 2 * REPLICA_FORGET_MS / 1000;

	(void)leave_behind(&set);
	set.unconfirmed = true;
	list_at(&set, 18, "a9");
	assert_false(set.follow);
	list_at(&set, later, "a9");
	assert_false(set.follow);
	list_at(&set, later + 1, "a9b9");
	assert_true(set.follow);
}

static void a_new_replica_has_time_to_catch_up(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};

	list_at(&set, 1, "a9");
	redis_replicas_note_put(&set, 5);
	list_at(&set, 2, "a9b0");
	list_at(&set, 16, "a9b1");
	assert_false(set.all->next->behind);
	list_at(&set, 17, "a9b2");
	assert_true(set.all->next->behind);
}

static void sync_at(struct redis_replicas *set, uint64_t second)
{
	redis_replicas_note_sync(set, "b:1", "", second * 1000);
	list_at(set, second, "a9");
}

static void a_long_first_sync_is_behind_and_holds_up_no_put(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};

	list_at(&set, 1, "a9");
	sync_at(&set, 2);
	redis_replicas_note_put(&set, 5);
	sync_at(&set, 16);
	assert_false(set.all->next->behind);
	sync_at(&set, 17);
	assert_true(set.all->next->behind);
	assert_true(set.follow);
	assert_int_equal(set.needed, 1);
	list_at(&set, 18, "a9b0");
	assert_true(set.all->next->behind);
	assert_int_equal(set.needed, 2);
	list_at(&set, 19, "a9b9");
	assert_false(set.all->next->behind);
	assert_null(set.all->next->next);
}

/* It may have returned without its data. */
static void a_dead_replica_in_a_long_sync_is_behind_without_any_put(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};

	list_at(&set, 1, "a9b9");
	list_at(&set, 2, "a9");
	list_at(&set, 17, "a9");
	sync_at(&set, 50);
	assert_false(set.all->next->behind);
	sync_at(&set, 65);
	assert_true(set.all->next->behind);
	list_at(&set, 66, "a9b9");
	assert_false(set.all->next->behind);
}

/* Each address leads to the server whose run_id is the letter at its place in `ids`. */
static void identify(struct redis_replicas *set, const char *ids)
{
	for (struct redis_replica *r = set->all; r != NULL; r = r->next) {
		redis_replicas_identify(set, r, FORMAT(2, "%c", ids[r->addr[0] - 'a']));
	}
}

/* Valkey lists the second connection of a full sync under another address than the first. */
static void a_second_connection_makes_no_second_replica(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};

	redis_replicas_note_sync(&set, "a:1", "", 1000);
	redis_replicas_note_sync(&set, "b:1", "", 1000);
	identify(&set, "xx");
	assert_false(redis_replica_is_double(&set, set.all));
	assert_true(redis_replica_is_double(&set, set.all->next));
	list_at(&set, 2, "a9");
	assert_null(set.all->next);
}

static void a_new_address_makes_no_second_replica(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};

	list_at(&set, 1, "a9");
	identify(&set, "x");
	list_at(&set, 2, "b9");
	assert_false(set.follow);
	identify(&set, "xx");
	list_at(&set, 3, "b9");
	assert_true(set.follow);
	assert_null(set.all->next);
}

/* Behind NAT, the replica that has left may have been promoted. */
static void an_address_that_leads_to_another_replica_is_still_needed(void **state)
{
	CLEANUP(redis_replicas_fini) struct redis_replicas set = {0};

	list_at(&set, 1, "a9");
	identify(&set, "x");
	list_at(&set, 2, "a9b9");
	identify(&set, "xx");
	identify(&set, "xx");
	list_at(&set, 3, "b9");
	identify(&set, "xx");
	list_at(&set, 17, "b9");
	assert_false(set.follow);
	assert_false(redis_replica_is_double(&set, set.all));
	list_at(&set, 18, "b9");
	assert_true(set.follow);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_replica_that_may_take_over_is_needed),
		cmocka_unit_test(a_replica_is_behind_until_it_has_the_last_put),
		cmocka_unit_test(a_replica_that_stays_away_is_forgotten),
		cmocka_unit_test(no_replica_of_an_unconfirmed_master_dies),
		cmocka_unit_test(an_unconfirmed_master_needs_its_dead_replica_however_long),
		cmocka_unit_test(a_new_replica_has_time_to_catch_up),
		cmocka_unit_test(a_second_connection_makes_no_second_replica),
		cmocka_unit_test(a_new_address_makes_no_second_replica),
		cmocka_unit_test(an_address_that_leads_to_another_replica_is_still_needed),
		cmocka_unit_test(a_long_first_sync_is_behind_and_holds_up_no_put),
		cmocka_unit_test(a_dead_replica_in_a_long_sync_is_behind_without_any_put),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
