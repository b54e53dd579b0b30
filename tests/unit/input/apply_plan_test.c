/*
 * apply_plan_test.c - the difference of two trees, and the requests that it becomes.
 */
#include "tests/unit/input/draw.h"

#include "include/coordfs/cache/commit.h"
#include "common/base64.h"
#include "common/format.h"
#include "ctl/apply/parts.h"
#include "ctl/ctl.h"

#define DELETES ((struct plan_rules){.deletes = true})
#define PLAIN ((struct plan_rules){0})

/* --- trees and plans as text ------------------------------------------------------------------ */

/* KEY/, KEY=BYTES or KEY>TARGET. Before it: ^ on the way, * ephemeral, ! erased, ? not UTF-8, +
 * with another mode, @ with another owner. */
static void add_word(struct tree *t, const char *word)
{
	static const char marks[] = " ^*!?"; /* as enum tree_kind */
	const size_t n_marks = strspn(word, "^*!?+@");
	const char *key = word + n_marks;
	const size_t len = strcspn(key, "=>");
	const bool is_directory = key[len] == '\0';
	struct tree_entry *e = tree_add(t, "", FORMAT(64, "%.*s", (int)(len - is_directory), key));

	e->type = TREE_DIRECTORY;
	if (!is_directory) {
		e->type = key[len] == '=' ? TREE_VALUE : TREE_LINK;
		e->bytes = xstrdup(key + len + 1);
		e->size = strlen(e->bytes);
	}
	e->version = 7;
	for (const char *mark = word; mark < key; mark++) {
		e->mode += *mark == '+';
		e->uid += *mark == '@';
		if (strchr(marks, *mark) != NULL) {
			e->kind = (enum tree_kind)(strchr(marks, *mark) - marks);
		}
	}
}

static struct tree tree_of(const char *text)
{
	CLEANUP(freep) char *words = xstrdup(text);
	struct tree t = {0};

	for (char *rest, *word = strtok_r(words, " ", &rest); word != NULL;
		word = strtok_r(NULL, " ", &rest)) {
		add_word(&t, word);
	}
	tree_sort(&t);
	return t;
}

struct outcome {
	char changes[256];    /* such as "+a ~b:mode -c", then "spares d" or "obstacle 1 at e" */
	char conditions[256]; /* such as "a=0 b=7 c=7,names" */
	size_t n_counted;
};

#define APPEND(text, ...)                                                                          \
	(void)snprintf((text) + strlen(text), sizeof(text) - strlen(text), __VA_ARGS__)

static struct outcome outcome_of(const char *wanted, const char *present, struct plan_rules rules)
{
	CLEANUP(tree_fini) struct tree from = tree_of(wanted);
	CLEANUP(tree_fini) struct tree to = tree_of(present);
	CLEANUP(plan_fini) struct plan p = plan_make(&from, &to, rules);
	struct outcome o = {" ", " ", p.n_counted};

	for (size_t i = 0; i < p.n_changes && p.obstacle == PLAN_FREE; i++) {
		const struct plan_change *c = &p.changes[i];

		APPEND(o.changes, "%c%s%s%s ", "+~%-"[c->deed], plan_subject(c) -> key,
			c -> sets_mode ? ":mode" : "", c->sets_owner ? ":owner" : "");
	}
	for (size_t i = 0; i < p.n_spared; i++) {
		APPEND(o.changes, "spares %s ", p.spared[i]->key);
	}
	if (p.obstacle != PLAN_FREE) {
		APPEND(o.changes, "obstacle %d at %s ", p.obstacle, p.in_the_way->key);
	}
	for (size_t i = 0; i < p.n_conditions; i++) {
		APPEND(o.conditions, "%s=%" PRIu64 "%s ", p.conditions[i].key,
			p.conditions[i].version, p.conditions[i].has_names ? ",names" : "");
	}
	return o;
}

#define assert_words(got, expected)                                                                \
	assert_string_equal(got, FORMAT(256, " %s%s", expected, (expected)[0] != '\0' ? " " : ""))
#define assert_plan(wanted, present, rules, expected)                                              \
	assert_words(outcome_of(wanted, present, rules).changes, expected)
#define assert_obstacle(wanted, present, rules, obstacle, key)                                     \
	assert_plan(wanted, present, rules, FORMAT(64, "obstacle %d at %s", obstacle, key))

/* --- cases ------------------------------------------------------------------------------------ */

/* Checks V42. */
static void only_what_differs_is_changed(void **state)
{
	assert_plan("a=1 d/ d/l>a e=", "a=1 d/ d/l>a e=", DELETES, "");
	assert_plan("a=1 b=22 l>a n=1", "a=2 b=2 l>b old=1", PLAIN, "~a ~b ~l +n:mode");
	assert_plan("+a=1 +b=1 +d/ +l>a", "a=1 b=2 d/ l>a", PLAIN, "%a:mode ~b:mode %d:mode");
	assert_plan("a=x l>x", "a>x l=x", PLAIN, "~a:mode ~l");
	assert_plan("^+d/ d/a=1", "d/", PLAIN, "+d/a:mode");
	assert_plan("^+d/", "", PLAIN, "+d:mode");
}

static void owners_count_only_if_they_are_asked_for(void **state)
{
	const struct plan_rules owners = {.owners = true};

	assert_plan("@a=1 @d/ @l>a", "a=1 d/ l>a", PLAIN, "");
	assert_plan("@a=1 @d/ @l>a", "a=1 d/ l>a", owners, "%a:owner %d:owner %l:owner");
	assert_plan("a=2 l>b n=1", "a=1 l>a", owners, "~a ~l:owner +n:mode:owner");
}

/* Checks V42. */
static void removals_spare_ephemeral_values_and_their_directories(void **state)
{
	assert_plan("", "a=1 d/ d/x=1", PLAIN, "");
	assert_plan("", "^w/ w/d/ w/d/x=1", DELETES, "-w/d -w/d/x");
	assert_plan("", "d/ d/a=1 d/s/ *d/s/e=1 d.x/ d/t/", DELETES, "-d/a -d/t -d.x");
	assert_plan("", "d/ ?d/odd=1 d/x=1", DELETES, "-d/x spares d/odd");
	assert_obstacle("e=1", "*e=1", DELETES, PLAN_EPHEMERAL, "e");
}

static void a_directory_gives_way_only_if_all_of_it_may_go(void **state)
{
	assert_plan("d=1", "d/", PLAIN, "~d:mode");
	assert_plan("d/ d/x=1", "d>elsewhere", PLAIN, "~d:mode +d/x:mode");
	assert_plan("d=1", "d/ d/x=1", DELETES, "~d:mode -d/x");
	assert_obstacle("d=1", "d/ d/x=1", PLAIN, PLAN_NOT_EMPTY, "d");
	assert_obstacle("d=1", "d/ *d/e=1", DELETES, PLAN_EPHEMERAL, "d/e");
	assert_plan("d=1", "d/ ?d/o=1", DELETES,
		FORMAT(64, "spares d/o obstacle %d at d/o", PLAN_NOT_UTF8));
	assert_obstacle("^d/", "d>elsewhere", DELETES, PLAN_NO_DIRECTORY, "d");
}

/* Checks V43. */
static void what_cannot_be_read_stays_as_it_is(void **state)
{
	assert_plan("a=1 !p=x", "a=2 p=new", DELETES, "~a spares p");
	assert_plan("!p=x", "", DELETES, "spares p");
	assert_plan("!p=x", "p/ p/x=1 q=1", DELETES, "-q spares p");
	assert_plan("?o/", "?o/", DELETES, "spares o");
}

static void all_that_was_compared_is_a_condition(void **state)
{
	static const char wanted[] = "^d/ d/equal=1 d/new/ d/new/x=1 d/other=1";
	static const char present[] = "d/ d/equal=1 d/other=2 d/surplus=1 *d/service=1";

	assert_words(
		outcome_of(wanted, present, PLAIN).conditions, "d=7 d/equal=7 d/new=0 d/other=7");
	assert_words(outcome_of(wanted, present, DELETES).conditions,
		"d=7,names d/equal=7 d/new=0 d/other=7 d/surplus=7");
}

/* The value may have gone by then, and a new one must not get the default mode. */
static void a_value_that_is_insisted_on_has_no_condition_and_inherits_nothing(void **state)
{
	const struct outcome o = outcome_of("a=1 b=1 d=1", "a=2 b=1 c=1 d/",
		(struct plan_rules){.deletes = true, .owners = true, .insists = true});

	assert_words(o.changes, "~a:mode:owner -c ~d:mode:owner");
	assert_words(o.conditions, "b=7 c=7 d=7,names");
}

static void a_new_directory_counts_as_one_change(void **state)
{
	assert_int_equal(outcome_of("d/ d/a=1 d/s/ d/s/b=1 e=1", "", PLAIN).n_counted, 2);
	assert_int_equal(outcome_of("d/ d/a=1", "d=1", PLAIN).n_counted, 2);
	assert_int_equal(outcome_of("+d/ d/a=1 d/b=1", "d/", PLAIN).n_counted, 3);
	assert_int_equal(outcome_of("", "d/ d/a=1 d/b=1", DELETES).n_counted, 3);
}

/* --- requests, against a model of the route --------------------------------------------------- */

static struct tree_entry *find(const struct tree *t, const char *key)
{
	size_t i = t->n;

	while (i > 0 && strcmp(t->entries[i - 1].key, key) != 0) {
		i--;
	}
	return i > 0 ? &t->entries[i - 1] : NULL;
}

static uint64_t number_of(const cJSON *entry, const char *field, int base, uint64_t otherwise)
{
	return cJSON_HasObjectItem(entry, field) ? strtoull(ctl_text(entry, field), NULL, base)
						 : otherwise;
}

static void model_remove(struct tree *t, const cJSON *entry)
{
	struct tree_entry *e = find(t, ctl_text(entry, "key")), last = t->entries[t->n - 1];

	assert_non_null(e);
	t->entries[t->n - 1] = *e;
	*e = e == &t->entries[t->n - 1] ? *e : last;
	tree_cut(t, t->n - 1);
}

static void model_begin(struct tree_entry *e, const cJSON *entry, bool is_new)
{
	enum tree_type type = TREE_VALUE;
	bool inherits;

	while (strcmp(tree_type_name(type), ctl_text(entry, "type")) != 0) {
		type++;
	}
	assert_true(is_new || (type == TREE_DIRECTORY) == (e->type == TREE_DIRECTORY));
	inherits = !is_new && type == e->type && type != TREE_LINK;
	e->mode = (uint32_t)number_of(entry, "mode", 8, inherits ? e->mode : 0777);
	e->uid = (uint32_t)number_of(entry, "uid", 10, inherits ? e->uid : 999);
	e->type = type;
	e->size = 0;
}

static void model_write(struct tree *t, const cJSON *entry)
{
	CLEANUP(freep) char *bytes = xstrdup(ctl_text(entry, "value"));
	struct tree_entry *old = find(t, ctl_text(entry, "key"));
	struct tree_entry *e = old != NULL ? old : tree_add(t, "", ctl_text(entry, "key"));
	size_t len = 0;

	if (!cJSON_HasObjectItem(entry, "offset")) {
		model_begin(e, entry, old == NULL);
	}
	assert_int_equal(number_of(entry, "offset", 10, 0), e->size);
	assert_int_equal(e->size % CORE_DATA_PIECE, 0);
	assert_true(base64_decode(bytes, strlen(bytes), &len));
	e->bytes = xrealloc(e->bytes, e->size + len);
	memcpy(e->bytes + e->size, bytes, len);
	e->size += len;
}

/* Carry out all parts on `model`. Returns their number. */
static size_t model_commit(struct tree *model, const struct plan *plan)
{
	struct parts parts = {plan};
	size_t n_parts = 0, n_conditions = 0;

	for (bool more = true; more; n_parts++) {
		cJSON *body = parts_next(&parts), *list, *entry;
		CLEANUP(freep) char *text = cJSON_PrintUnformatted(body);
		int n_entries = 0;

		cJSON_ArrayForEach(list, body)
		{
			n_entries += cJSON_GetArraySize(list);
		}
		assert_in_range(n_entries, 0, CORE_COMMIT_PART_MAX);
		assert_in_range(strlen(text), 2, (2u << 20) - 100);
		cJSON_ArrayForEach(entry, cJSON_GetObjectItem(body, "remove"))
		{
			model_remove(model, entry);
		}
		cJSON_ArrayForEach(entry, cJSON_GetObjectItem(body, "write"))
		{
			model_write(model, entry);
		}
		n_conditions += (size_t)cJSON_GetArraySize(cJSON_GetObjectItem(body, "if"));
		more = ctl_is(body, "more");
		cJSON_Delete(body);
	}
	assert_int_equal(n_conditions, plan->n_conditions);
	assert_in_range(n_conditions, 0, CORE_COMMIT_CONDITIONS_MAX);
	tree_sort(model);
	return n_parts;
}

static void assert_same_trees(const struct tree *a, const struct tree *b)
{
	assert_int_equal(a->n, b->n);
	for (size_t i = 0; i < a->n; i++) {
		const struct tree_entry *x = &a->entries[i], *y = &b->entries[i];

		assert_string_equal(x->key, y->key);
		assert_int_equal(x->type, y->type);
		assert_true(x->type == TREE_LINK || x->mode == y->mode);
		assert_int_equal(x->uid, y->uid);
		assert_int_equal(x->size, y->size);
		assert_true(x->size == 0 || memcmp(x->bytes, y->bytes, x->size) == 0);
	}
}

struct words {
	char text[1024];
};

/* "a.b" sorts between "a" and "a/a" by its bytes. */
static struct words draw_words(void)
{
	static const char *const keys[] = {
		"a", "a/a", "a/a/a", "a/a/b", "a/b", "a.b", "a.b/a", "b"};
	static const char *const ends[] = {"/", "/", "/", "=", "=1", "=2", ">1", ">2"};
	static const char *const marks[] = {"", "", "+", "@"};
	struct words w = {" "}, dirs = {" "};

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		const char *slash = strrchr(keys[i], '/'), *end = ends[draw(ARRAY_SIZE(ends))];
		const int len = slash != NULL ? (int)(slash - keys[i]) : 0;

		if (draw(4) > 0 && (len == 0 || strstr(dirs.text, FORMAT(32, " %.*s/ ", len,
									  keys[i])) != NULL)) {
			APPEND(w.text, "%s%s%s ", marks[draw(ARRAY_SIZE(marks))], keys[i], end);
			APPEND(dirs.text, "%s%s ", keys[i], end);
		}
	}
	return w;
}

static void the_requests_turn_any_tree_into_any_other(void **state)
{
	const struct plan_rules all = {.deletes = true, .owners = true};

	for (uint64_t round = ROUNDS; round > 0; round--) {
		const struct words before = draw_words();
		CLEANUP(tree_fini) struct tree wanted = tree_of(draw_words().text);
		CLEANUP(tree_fini) struct tree present = tree_of(before.text);
		CLEANUP(tree_fini) struct tree model = tree_of(before.text);
		CLEANUP(plan_fini) struct plan plan = plan_make(&wanted, &present, all);

		assert_int_equal(plan.obstacle, PLAN_FREE);
		assert_int_equal(model_commit(&model, &plan), 1);
		assert_same_trees(&wanted, &model);
		plan_fini(&plan);
		plan = plan_make(&wanted, &model, all);
		assert_int_equal(plan.n_changes, 0);
	}
}

static void add_value(struct tree *t, const char *name, size_t size)
{
	struct tree_entry *e = tree_add(t, "d", name);

	e->bytes = xmalloc(size);
	e->size = size;
	for (size_t i = 0; i < size; i++) {
		e->bytes[i] = (char)(i % 251);
	}
}

static void large_and_many_values_go_in_parts(void **state)
{
	static const size_t sizes[] = {0, 1u << 20, (1u << 20) + 1, 5000000, 700000, 700000};
	CLEANUP(tree_fini) struct tree wanted = tree_of("d/");
	CLEANUP(tree_fini) struct tree model = {0};
	CLEANUP(plan_fini) struct plan plan = {0};

	for (size_t i = 0; i < 5000; i++) {
		add_value(&wanted, FORMAT(16, "%zu", i), i < ARRAY_SIZE(sizes) ? sizes[i] : 3);
	}
	tree_sort(&wanted);
	plan = plan_make(&wanted, &(struct tree){0}, (struct plan_rules){.owners = true});
	assert_int_equal(plan.n_counted, 1);
	assert_in_range(model_commit(&model, &plan), 6, 12);
	assert_same_trees(&wanted, &model);
}

static void a_change_in_a_large_tree_keeps_its_condition(void **state)
{
	CLEANUP(tree_fini) struct tree wanted = {0};
	CLEANUP(tree_fini) struct tree present = {0};
	CLEANUP(plan_fini) struct plan plan = {0};

	for (size_t i = 0; i < 30000; i++) {
		add_value(&wanted, FORMAT(16, "%05zu", i), 1);
		add_value(&present, FORMAT(16, "%05zu", i), i == 29999 ? 2 : 1);
	}
	plan = plan_make(&wanted, &present, PLAIN);
	assert_int_equal(plan.n_changes, 1);
	assert_in_range(plan.n_conditions, 5000, CORE_COMMIT_CONDITIONS_MAX);
	assert_string_equal(plan.conditions[plan.n_conditions - 1].key, "d/29999");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_what_differs_is_changed),
		cmocka_unit_test(owners_count_only_if_they_are_asked_for),
		cmocka_unit_test(removals_spare_ephemeral_values_and_their_directories),
		cmocka_unit_test(a_directory_gives_way_only_if_all_of_it_may_go),
		cmocka_unit_test(what_cannot_be_read_stays_as_it_is),
		cmocka_unit_test(all_that_was_compared_is_a_condition),
		cmocka_unit_test(a_value_that_is_insisted_on_has_no_condition_and_inherits_nothing),
		cmocka_unit_test(a_new_directory_counts_as_one_change),
		cmocka_unit_test(the_requests_turn_any_tree_into_any_other),
		cmocka_unit_test(large_and_many_values_go_in_parts),
		cmocka_unit_test(a_change_in_a_large_tree_keeps_its_condition),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
