/*
 * digests_test.c - servers notice a difference in each part of a setting alone.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "daemon/server/digests.h"
#include "include/coordfs/util.h"

static uint64_t seen[64];
static size_t n_seen;

static void assert_new(uint64_t digest)
{
	for (size_t i = 0; i < n_seen; i++) {
		assert_int_not_equal(seen[i], digest);
	}
	assert_true(n_seen < ARRAY_SIZE(seen));
	seen[n_seen++] = digest;
}

#define assert_new_token(...) assert_new(digest_of_tokens(&(struct core_token){__VA_ARGS__}, 1))

static void each_part_of_a_token_counts(void **state)
{
	for (enum api_role role = 0; role < ROLES; role++) {
		assert_new_token(.role = role);
	}
	assert_new_token(.id = 2);
	assert_new_token(.name = "ci");
	assert_new_token(.expires_unix_ms = 2);
	assert_new_token(.rights.max_ttl_ms = 2);
	assert_new_token(.rights.quota = 2);
	assert_new_token(.rights.has_rules = true);
	for (enum verb verb = 0; verb < VERBS_; verb++) {
		for (enum folder folder = 0; folder < FOLDERS_; folder++) {
			assert_new_token(.rights = {true, 1, {{verb, folder}}});
		}
	}
	assert_new_token(.rights = {true, 1, {{.len = 1, .name = "a"}}});
}

static void each_part_of_the_stores_url_counts_but_the_login(void **state)
{
	static const char *const urls[] = {NULL, "redis://a", "redis://b", "redis://a:1",
		"redis://a,b", "rediss://a", "redis+sentinel://a:6379/m",
		"redis+sentinel://a:6379/n"};

	for (size_t i = 0; i < ARRAY_SIZE(urls); i++) {
		assert_new(digest_of_store(urls[i]));
	}
	assert_int_equal(digest_of_store("redis://ann:secret@a"), digest_of_store("redis://a"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_part_of_a_token_counts),
		cmocka_unit_test(each_part_of_the_stores_url_counts_but_the_login),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
