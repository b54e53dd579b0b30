/*
 * commit_test.c - staged values, and the command that gives them their names.
 */
#include "core/state/access.h"
#include "core/state/values/stage.h"
#include "include/coordfs/cache/commit.h"
#include "tests/unit/state/history_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

#define STAGE 5u
#define KEEP_MS 3600000u
#define SLICE UINT64_C(4096)

/* A commit of node 1, while it is built. */
struct draft {
	Wire__ValueCommit wire;
	Wire__ValuePut puts[8], *put_refs[8];
	Wire__ValueRemove removals[8], *removal_refs[8];
	Wire__ValueCheck check, *check_ref;
};

static struct draft draft;
static const struct rights *token; /* of the commands; NULL: none */

static void send_op(struct state_fixture *f, Wire__Command *op)
{
	Wire__Command cmd = command_of(f, 1);
	Wire__Bearer bearer = WIRE__BEARER__INIT;
	struct rights_wire rights;
	char name[] = "team";

	if (token != NULL) {
		bearer.name = name;
		bearer.limits = rights_to_wire(token, &rights);
		bearer.has_rules = true;
		cmd.bearer = &bearer;
	}
	cmd.format = WIRE_FORMAT_COMMITS;
	cmd.op_case = op->op_case;
	cmd.value_stage = op->value_stage; /* whichever operation it is */
	apply(f, &cmd);
}

/* `text` NULL: a directory. Returns its number. */
static uint64_t stage(struct state_fixture *f, uint32_t number, const char *path, const char *text)
{
	Wire__ValueStage w = WIRE__VALUE_STAGE__INIT;

	w.stage = STAGE;
	w.number = number;
	w.path = bytes_of(path);
	w.directory = text == NULL;
	w.data = bytes_of(text != NULL ? text : "");
	send_op(f, WIRE_COMMAND(VALUE_STAGE, value_stage, &w));
	return f->index;
}

static void unstage(struct state_fixture *f)
{
	Wire__ValueUnstage w = WIRE__VALUE_UNSTAGE__INIT;

	w.stage = STAGE;
	send_op(f, WIRE_COMMAND(VALUE_UNSTAGE, value_unstage, &w));
}

static void begin_draft(void)
{
	draft = (struct draft){.wire = WIRE__VALUE_COMMIT__INIT};
	draft.wire.stage = STAGE;
	draft.wire.puts = draft.put_refs;
	draft.wire.removals = draft.removal_refs;
}

static Wire__ValuePut *put(struct state_fixture *f, uint32_t number, const char *path)
{
	const struct value *v = stage_find(f->state, f->nodes[1].session, STAGE, number);
	const struct place p = place_of(f, path);
	Wire__ValuePut *w = draft.put_refs[draft.wire.n_puts] = &draft.puts[draft.wire.n_puts];

	draft.wire.n_puts++;
	wire__value_put__init(w);
	w->dir = p.dir;
	w->name = p.name;
	w->number = number;
	w->bytes = v != NULL ? v->tally.own : 0;
	return w;
}

static void take_away(struct state_fixture *f, const char *path)
{
	const struct place p = place_of(f, path);
	Wire__ValueRemove *w = &draft.removals[draft.wire.n_removals];

	draft.removal_refs[draft.wire.n_removals++] = w;
	wire__value_remove__init(w);
	w->dir = p.dir;
	w->name = p.name;
	w->directory = value_at(f, path)->directory;
}

static void check_names(struct state_fixture *f, const char *path)
{
	const struct value *v = value_at(f, path);

	draft.check = (Wire__ValueCheck){PROTOBUF_C_MESSAGE_INIT(&wire__value_check__descriptor),
		v->dir->file, place_of(f, path).name, v->file, 0, v->mode, v->uid, v->gid, true,
		v->rare->names_hash};
	draft.check_ref = &draft.check;
	draft.wire.checks = &draft.check_ref;
	draft.wire.n_checks = 1;
}

static void commit(struct state_fixture *f, enum status expected)
{
	send_op(f, WIRE_COMMAND(VALUE_COMMIT, value_commit, &draft.wire));
	assert_status(f, expected);
	begin_draft();
}

static uint64_t staged_bytes(const struct state_fixture *f)
{
	return stage_bytes_of_session(f->state, f->nodes[1].session);
}

static void make_app(struct state_fixture *f)
{
	token = NULL;
	begin_draft();
	make_dir(f, "app");
	create(f, "app/a");
	create(f, "app/b");
	write_at(f, "app/a", "old");
}

/* Checks V37, V39. */
static void all_changes_have_one_moment_and_one_index(void **state)
{
	struct state_fixture *f = *state;
	const struct history_ring *entries;

	make_app(f);
	KEEP(f, "app", .keep_ms = KEEP_MS);
	entries = &history_at(f, "app")->entries;
	stage(f, 1, "", "new");
	stage(f, 2, "", NULL);
	stage(f, 2, "x", "below");
	assert_int_equal(entries->n, 0);
	assert_string_equal(listing(f, value_at(f, "app")->file), "a b");
	put(f, 1, "app/a");
	put(f, 2, "app/b");
	take_away(f, "app/b");
	commit(f, ST_OK);
	assert_value(f, "app/a", "new");
	assert_value(f, "app/b/x", "below");
	assert_int_equal(
		value_version(value_at(f, "app/a")), (f->token << VALUE_VERSION_SHIFT) + 1);
	assert_int_equal(staged_bytes(f), 0);
	assert_int_equal(entries->n, 3);
	assert_int_equal(
		history_ring_at(entries, 0)->time_us, history_ring_at(entries, 2)->time_us);
}

/* Checks V37. */
static void one_wrong_change_refuses_all(void **state)
{
	struct state_fixture *f = *state;

	make_app(f);
	stage(f, 1, "", "new");
	stage(f, 2, "", NULL);
	stage(f, 3, "", "other");
	for (unsigned fault = 0; fault < 8; fault++) {
		put(f, 1, "app/a");
		if (fault == 0) {
			put(f, 9, "app/c"); /* is not staged */
		} else if (fault == 1) {
			put(f, 2, "app/c")->bytes++; /* lacks a part */
		} else if (fault == 2) {
			put(f, 2, "app/b"); /* a directory for a value */
		} else if (fault == 3) {
			put(f, 3, "app"); /* the reverse */
		} else if (fault == 4) {
			put(f, 3, "app/a");
		} else if (fault == 5) {
			put(f, 1, "app/c");
		} else if (fault == 6) {
			take_away(f, "app/b");
			take_away(f, "app/b");
		} else {
			take_away(f, "app/a");
			take_away(f, "app/b");
			take_away(f, "app"); /* which gets a name */
		}
		commit(f, ST_BUSY);
		assert_value(f, "app/a", "old");
		assert_string_equal(listing(f, value_at(f, "app")->file), "a b");
	}
	put(f, 1, "app/a");
	draft.wire.lease = 77;
	commit(f, ST_DENIED);
	assert_value(f, "app/a", "old");
}

static void a_check_sees_a_name_that_was_added(void **state)
{
	struct state_fixture *f = *state;

	make_app(f);
	check_names(f, "app");
	write_at(f, "app/a", "the names stay");
	commit(f, ST_OK);
	check_names(f, "app");
	rename_at(f, "app/b", "app/c", false);
	commit(f, ST_BUSY);
}

/* Otherwise a listing under way would miss a name that has always existed. */
static void a_name_never_moves_back_in_its_listing(void **state)
{
	struct state_fixture *f = *state;

	make_app(f);
	stage(f, 1, "", "1");
	create(f, "app/c");
	stage(f, 2, "", "2");
	stage(f, 3, "", "3");
	create(f, "app/d");
	link_at(f, "app/d", "app/e");
	put(f, 1, "app/a");
	put(f, 2, "app/d");
	put(f, 3, "app/new");
	commit(f, ST_OK);
	assert_string_equal(listing(f, value_at(f, "app")->file), "b a c new d e");
	assert_value(f, "app/d", "2");
	assert_value(f, "app/e", "");
}

static void no_other_command_finds_a_staged_value(void **state)
{
	struct state_fixture *f = *state;
	Wire__ValueCreate inside = WIRE__VALUE_CREATE__INIT;
	Wire__ValueRemove removal = WIRE__VALUE_REMOVE__INIT;
	Wire__ValueLink link = WIRE__VALUE_LINK__INIT;

	make_app(f);
	inside.dir = removal.dir = stage(f, 1, "", NULL);
	link.file = stage(f, 1, "x", "secret");
	link.dir = CORE_CACHE_ROOT;
	inside.name = link.name = bytes_of("y");
	removal.name = bytes_of("x");
	write_part(f, 2, link.file, 0, "other", 5, ALL);
	assert_status(f, ST_NOT_FOUND);
	send_op(f, WIRE_COMMAND(VALUE_LINK, value_link, &link));
	assert_status(f, ST_NOT_FOUND);
	send_op(f, WIRE_COMMAND(VALUE_CREATE, value_create, &inside));
	assert_status(f, ST_NOT_FOUND);
	send_op(f, WIRE_COMMAND(VALUE_REMOVE, value_remove, &removal));
	assert_status(f, ST_NOT_FOUND);
	stage(f, 2, "", "value");
	put(f, 2, "y")->dir = inside.dir;
	commit(f, ST_BUSY);
}

/* Checks V40. */
static void staged_values_are_in_a_snapshot_and_go_with_their_process(void **state)
{
	struct state_fixture *f = *state;
	uint64_t bytes;

	make_app(f);
	bytes = state_value_bytes(f->state);
	for (unsigned end = 0; end < 4; end++) {
		CLEANUP(wire_buf_fini) struct wire_buf snapshot = {0};
		struct state *copy;

		stage(f, 1, "", NULL);
		stage(f, 1, "d", NULL);
		stage(f, 1, "d/x", "12345");
		assert_int_equal(staged_bytes(f), 3 * VALUE_OVERHEAD + 5);
		take(f->state, &snapshot);
		assert_int_equal(restore(snapshot.data, snapshot.len, &copy), 0);
		state_check(copy);
		assert_int_equal(state_digest(copy), state_digest(f->state));
		state_free(copy);
		if (end < 2) {
			take_over_session(f, 1, end == 0);
		} else {
			open_session(f, 1, end == 2);
		}
		assert_int_equal(state_value_bytes(f->state), bytes);
	}
}

static void a_quota_counts_what_is_staged(void **state)
{
	struct state_fixture *f = *state;
	struct rights r = {.quota = 4 * VALUE_OVERHEAD + 10};

	make_app(f);
	assert_null(rights_add(&r, "write:cache/app/"));
	token = &r;
	stage(f, 1, "", "1");
	stage(f, 2, "", "2");
	assert_status(f, ST_OK);
	stage(f, 3, "", "3");
	assert_status(f, ST_NO_SPACE);
	create(f, "app/meanwhile");
	put(f, 1, "app/c");
	put(f, 2, "app/d");
	commit(f, ST_NO_SPACE);
	put(f, 1, "app/a");
	put(f, 2, "app/d");
	commit(f, ST_OK);
}

static void a_quota_counts_a_removed_and_written_name_once(void **state)
{
	struct state_fixture *f = *state;
	struct rights r = {.quota = 4 * VALUE_OVERHEAD + 10};

	make_app(f);
	assert_null(rights_add(&r, "write:cache/app/"));
	token = &r;
	stage(f, 1, "", "1");
	stage(f, 2, "", "2");
	create(f, "app/meanwhile");
	create(f, "app/too");
	take_away(f, "app/a");
	put(f, 1, "app/a");
	put(f, 2, "app/d");
	commit(f, ST_NO_SPACE);
}

#define NAMES 5000u

static void stage_tree(struct state_fixture *f)
{
	char name[16];

	f->unchecked = true;
	stage(f, 1, "", NULL);
	for (unsigned i = 0; i < NAMES; i++) {
		(void)snprintf(name, sizeof name, "%u", i);
		stage(f, 1, name, "");
	}
}

/* Checks C24. */
static void a_large_tree_takes_short_steps(void **state)
{
	struct state_fixture *f = *state;
	unsigned commands = 0;

	make_app(f);
	KEEP(f, "app", .keep_ms = KEEP_MS);
	stage_tree(f);
	do {
		unstage(f);
		commands++;
	} while (f->token != 0);
	assert_int_equal(commands, 3);
	assert_int_equal(staged_bytes(f), 0);
	stage_tree(f);
	put(f, 1, "app/tree");
	f->slice = SLICE;
	commit(f, ST_OK);
	assert_in_range(f->longest_slice, SLICE, SLICE + 16 * WORK_OF_OBJECT);
	assert_int_equal(history_at(f, "app")->entries.n, NAMES + 1);
	state_check(f->state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(all_changes_have_one_moment_and_one_index),
		unit_test_with_state(one_wrong_change_refuses_all),
		unit_test_with_state(a_check_sees_a_name_that_was_added),
		unit_test_with_state(a_name_never_moves_back_in_its_listing),
		unit_test_with_state(no_other_command_finds_a_staged_value),
		unit_test_with_state(staged_values_are_in_a_snapshot_and_go_with_their_process),
		unit_test_with_state(a_quota_counts_what_is_staged),
		unit_test_with_state(a_quota_counts_a_removed_and_written_name_once),
		unit_test_with_state(a_large_tree_takes_short_steps),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
