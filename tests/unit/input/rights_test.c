/*
 * rights_test.c - the rules of tokens: their text, and what they allow.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "include/coordfs/rights.h"
#include "include/coordfs/token.h"
#include "include/coordfs/util.h"

static struct rights rights_of(const char *rule)
{
	struct rights r = {0};

	assert_null(rights_add(&r, rule));
	return r;
}

static bool allows(const char *rule, enum verb verb, enum folder folder, const char *name)
{
	const struct rights r = rights_of(rule);
	struct access a;

	return rights_allow(
		&r, access_set(&a, verb, folder, (struct core_name){name, strlen(name)}));
}

static void a_rule_covers_the_names_that_begin_with_its_prefix(void **state)
{
	assert_true(allows("take:queues/ci-", VERB_TAKE, FOLDER_QUEUES, "ci-"));
	assert_true(allows("take:queues/ci-", VERB_TAKE, FOLDER_QUEUES, "ci-1@dead"));
	assert_true(allows("take:queues/", VERB_TAKE, FOLDER_QUEUES, "any"));
	assert_false(allows("take:queues/ci-", VERB_TAKE, FOLDER_QUEUES, "ci"));
	assert_false(allows("take:queues/ci-", VERB_TAKE, FOLDER_QUEUES, "my-ci-1"));
	assert_false(allows("write:queues/ci-", VERB_READ, FOLDER_LOCKS, "ci-1"));
	assert_false(allows("write:cache/ci/", VERB_WRITE, FOLDER_CACHE, "ci"));
}

/* The letters are in the order of the enums. */
static const struct {
	const char *verbs;   /* that it includes */
	const char *folders; /* in which a rule may have it */
} meanings[VERBS_] = {
	[VERB_READ] = {"ynnnnn", "yyy"},
	[VERB_PUSH] = {"nynnnn", "ynn"},
	[VERB_TAKE] = {"ynynnn", "ynn"},
	[VERB_LOCK] = {"ynnyny", "nyy"},
	[VERB_WRITE] = {"yyyyyy", "yyy"},
	[VERB_SHARE] = {"ynnnny", "nyy"},
};

static void check_rule_alone(const struct access *rule)
{
	const bool is_valid = meanings[rule->verb].folders[rule->folder] == 'y';
	char text[RIGHTS_TEXT_BYTES];

	(void)access_text(rule, text);
	assert_int_equal(rights_add(&(struct rights){0}, text) == NULL, is_valid);
	for (enum verb verb = 0; verb < VERBS_ && is_valid; verb++) {
		for (enum folder folder = 0; folder < FOLDERS_; folder++) {
			assert_int_equal(allows(text, verb, folder, "x"),
				folder == rule->folder && meanings[rule->verb].verbs[verb] == 'y');
		}
	}
}

static void each_verb_includes_others_only_in_its_folder(void **state)
{
	for (enum verb verb = 0; verb < VERBS_; verb++) {
		assert_int_equal(strlen(meanings[verb].verbs), VERBS_);
		assert_int_equal(strlen(meanings[verb].folders), FOLDERS_);
		for (enum folder folder = 0; folder < FOLDERS_; folder++) {
			check_rule_alone(&(struct access){verb, folder});
		}
	}
}

static void each_limit_alone_counts_and_passes_to_a_successor(void **state)
{
	const struct rights alone[] = {
		rights_of("read:cache/a"), {.max_ttl_ms = 5000}, {.quota = 7}};

	/* A new limit needs a row above. */
	assert_int_equal(
		sizeof(struct rights), offsetof(struct rights, max_ttl_ms) + 2 * sizeof(uint64_t));
	for (const struct rights *r = alone; r < alone + ARRAY_SIZE(alone); r++) {
		struct core_token successor = {0};

		assert_true(rights_are_limited(r));
		token_inherit_rights(&successor, &(struct core_token){.rights = *r});
		assert_int_equal(successor.rights.has_rules, r->has_rules);
		assert_int_equal(successor.rights.n_rules, r->n_rules);
		assert_int_equal(successor.rights.max_ttl_ms, r->max_ttl_ms);
		assert_int_equal(successor.rights.quota, r->quota);
	}
}

static void wrong_rules_are_refused(void **state)
{
	static const char *const wrong[] = {"", "take", "take:", "take:queues", "queues/a",
		"get:queues/a", "take:/queues/a", "read:status/", "take:cache/a", "push:locks/a",
		"lock:queues/a", "share:queues/a", "take:queues/ci-*", "take:queues/a@dead",
		"lock:locks/a/b", "read:cache//a", "read:cache/a/../b", "read:cache/./a",
		"read:cache/a\n"};
	struct rights r = {0};

	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		assert_non_null(rights_add(&r, wrong[i]));
	}
	assert_false(rights_are_limited(&r));
}

static void two_rules_in_one_are_refused_unless_a_token_has_them(void **state)
{
	struct rights r = {0};

	assert_non_null(rights_add(&r, "read:cache/a/,write:cache/b/"));
	assert_non_null(rights_add(&r, "read:cache/a,b, take:queues/"));
	assert_null(rights_add(&r, "read:cache/a,b write,"));
	assert_non_null(rights_add(&r, "read:cache/a,share:cache/b"));
	assert_null(rights_add_stored(&r, "read:cache/a,share:cache/b"));
}

static void rules_have_limits_and_keep_their_text(void **state)
{
	char rule[RIGHTS_TEXT_BYTES + 1] = "write:queues/", text[RIGHTS_TEXT_BYTES];
	struct rights r = {0};

	memset(rule + strlen(rule), 'x', RIGHTS_PREFIX_MAX + 1);
	assert_non_null(rights_add(&r, rule));
	rule[strlen(rule) - 1] = '\0';
	for (size_t i = 0; i < RIGHTS_RULES_MAX; i++) {
		assert_null(rights_add(&r, rule));
	}
	assert_non_null(rights_add(&r, rule));
	assert_int_equal(access_text(&r.rules[0], text), strlen(rule));
	assert_string_equal(text, rule);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_rule_covers_the_names_that_begin_with_its_prefix),
		cmocka_unit_test(each_verb_includes_others_only_in_its_folder),
		cmocka_unit_test(each_limit_alone_counts_and_passes_to_a_successor),
		cmocka_unit_test(wrong_rules_are_refused),
		cmocka_unit_test(two_rules_in_one_are_refused_unless_a_token_has_them),
		cmocka_unit_test(rules_have_limits_and_keep_their_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
