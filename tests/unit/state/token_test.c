/*
 * token_test.c - the tokens of the cluster in the replicated state.
 */
#include "tests/unit/state/snapshot_state_fixture.h"

#include "core/state/access.h"
#include "core/state/token_preview.h"
#include "tests/unit/state/command_fixture.h"

static enum status send_token(
	struct state_fixture *f, struct core_token token, uint32_t format, bool replaces)
{
	Wire__Command cmd = command_of(f, 1);
	struct rights_wire rights;
	Wire__ClientToken w;

	memset(&token.keys, (int)token.id, sizeof token.keys);
	token_to_wire(&token, &w, &rights);
	w.replaces = replaces;
	cmd.format = format;
	cmd.op_case = WIRE__COMMAND__OP_TOKEN_ADD;
	cmd.token_add = &w;
	apply(f, &cmd);
	assert_true(f->answered);
	return f->status;
}

static enum status add_in_format(struct state_fixture *f, struct core_token token, uint32_t format)
{
	return send_token(f, token, format, false);
}

static enum status add_token(struct state_fixture *f, struct core_token token)
{
	return add_in_format(f, token, WIRE_FORMAT_CLIENTS);
}

#define replace(f, ...)                                                                            \
	send_token(f, (struct core_token){__VA_ARGS__}, WIRE_FORMAT_HTTP_TOKENS, true)
#define add(f, ...) add_token(f, (struct core_token){__VA_ARGS__})

static enum status revoke_token(struct state_fixture *f, const char *name)
{
	Wire__Command cmd = command_of(f, 2);
	Wire__TokenRevoke w = WIRE__TOKEN_REVOKE__INIT;

	w.name = (char *)(uintptr_t)name;
	cmd.format = WIRE_FORMAT_CLIENTS;
	cmd.op_case = WIRE__COMMAND__OP_TOKEN_REVOKE;
	cmd.token_revoke = &w;
	apply(f, &cmd);
	assert_true(f->answered);
	return f->status;
}

static void assert_names(const struct state *s, const char *wanted)
{
	const struct core_token *t = NULL;
	char names[256] = "";

	while ((t = state_token_after(s, t)) != NULL) {
		(void)strcat(strcat(names, names[0] != '\0' ? " " : ""), t->name);
	}
	assert_string_equal(names, wanted);
}

static void token_is_there_until_it_is_revoked(void **state)
{
	struct state_fixture *f = *state;

	assert_int_equal(add(f, 9, "farm"), ST_OK);
	assert_int_equal(add(f, 7, "ci"), ST_OK);
	assert_names(f->state, "farm ci");
	assert_string_equal(state_token(f->state, 9)->name, "farm");
	assert_int_equal(state_format(f->state), WIRE_FORMAT_CLIENTS);
	assert_int_equal(revoke_token(f, "farm"), ST_OK);
	assert_null(state_token(f->state, 9));
	assert_int_equal(revoke_token(f, "farm"), ST_NOT_FOUND);
	assert_names(f->state, "ci");
}

static void names_and_ids_are_valid_and_unique(void **state)
{
	struct state_fixture *f = *state;

	assert_int_equal(add(f, 1, "a-1.b_C"), ST_OK);
	assert_int_equal(add(f, 2, "a-1.b_C"), ST_EXISTS);
	assert_int_equal(add(f, 1, "other"), ST_EXISTS);
	assert_int_equal(add(f, 0, "other"), ST_DENIED);
	assert_int_equal(add(f, 3, ""), ST_DENIED);
	assert_int_equal(add(f, 3, "-x"), ST_DENIED);
	assert_int_equal(add(f, 3, "a b"), ST_DENIED);
	assert_names(f->state, "a-1.b_C");
}

static void expired_tokens_make_room_in_a_full_table(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t end_ms = f->unix_ms + 60000;

	for (uint64_t id = 1; id <= CORE_TOKENS_MAX; id++) {
		struct core_token t = {id, .expires_unix_ms = id > 1 ? end_ms : 0};

		(void)snprintf(t.name, sizeof t.name, "t%d", (int)id);
		assert_int_equal(add_token(f, t), ST_OK);
	}
	assert_int_equal(add(f, 5000, "late"), ST_FULL);
	f->unix_ms = end_ms;
	assert_int_equal(add(f, 5000, "late"), ST_OK);
	assert_names(f->state, "t1 late");
}

/* Tokens with limits stay in the table for a while. */
static void expired_tokens_with_limits_do_not_count(void **state)
{
	struct state_fixture *f = *state;
	const struct core_token late = {5000, "late"};
	CLEANUP(wire_buf_fini) struct wire_buf bytes = {0};
	struct state *restored;

	for (uint64_t id = 1; id <= CORE_TOKENS_MAX; id++) {
		struct core_token t = {
			id, .expires_unix_ms = f->unix_ms + 60000, .rights.quota = 1};

		(void)snprintf(t.name, sizeof t.name, "t%d", (int)id);
		assert_int_equal(add_token(f, t), ST_OK);
	}
	assert_int_equal(add_in_format(f, late, WIRE_FORMAT_LIVE_TOKENS), ST_FULL);
	f->unix_ms += 60000;
	assert_int_equal(add_token(f, late), ST_FULL); /* as in 0.4.0 */
	assert_int_equal(add_in_format(f, late, WIRE_FORMAT_LIVE_TOKENS), ST_OK);
	take(f->state, &bytes);
	assert_int_equal(restore(bytes.data, bytes.len, &restored), 0);
	assert_int_equal(state_n_tokens(restored), CORE_TOKENS_MAX + 1);
	state_free(restored);
}

static void snapshot_has_the_tokens(void **state)
{
	struct state_fixture *f = *state;
	CLEANUP(wire_buf_fini) struct wire_buf bytes = {0};
	struct state *restored;

	assert_int_equal(add(f, 9, "farm", 1234, f->unix_ms + 5678), ST_OK);
	assert_int_equal(add(f, 7, "ci"), ST_OK);
	take(f->state, &bytes);
	assert_int_equal(restore(bytes.data, bytes.len, &restored), 0);
	assert_names(restored, "farm ci");
	assert_memory_equal(
		state_token(restored, 9), state_token(f->state, 9), sizeof(struct core_token));
	assert_int_equal(state_digest(restored), state_digest(f->state));
	state_free(restored);
}

static void snapshot_for_a_client_has_no_token(void **state)
{
	struct state_fixture *f = *state;
	CLEANUP(wire_buf_fini) struct wire_buf bytes = {0};
	struct state_snapshot *snap;

	assert_int_equal(add(f, 9, "farm"), ST_OK);
	snap = state_snapshot_begin_thin(f->state);
	while (state_snapshot_next(snap, SIZE_MAX, &bytes)) {
	}
	state_snapshot_free(snap);
	assert_null(
		memmem(bytes.data, bytes.len, state_token(f->state, 9)->keys.own, TOKEN_KEY_BYTES));
}

static void assert_for_members(Wire__Command *cmd)
{
	struct state_origin origin;
	uint8_t bytes[256];

	cmd->format = WIRE_FORMAT_CLIENTS;
	assert_int_equal(state_vet(bytes, wire__command__pack(cmd, bytes), &origin), 0);
	assert_true(origin.for_members);
}

/* Or a client could outlive the revocation of its own token. */
static void only_members_change_tokens(void **state)
{
	Wire__ClientToken token = WIRE__CLIENT_TOKEN__INIT;
	Wire__TokenRevoke revocation = WIRE__TOKEN_REVOKE__INIT;

	assert_for_members(WIRE_COMMAND(TOKEN_ADD, token_add, &token));
	assert_for_members(WIRE_COMMAND(TOKEN_REVOKE, token_revoke, &revocation));
}

static void assert_snapshot_is_equal(struct state_fixture *f)
{
	CLEANUP(wire_buf_fini) struct wire_buf bytes = {0};
	struct state *restored;

	take(f->state, &bytes);
	assert_int_equal(restore(bytes.data, bytes.len, &restored), 0);
	assert_int_equal(state_digest(restored), state_digest(f->state));
	state_free(restored);
}

static void a_client_token_inherits_limits_and_scope(void **state)
{
	struct state_fixture *f = *state;
	const struct core_token *t;

	assert_int_equal(replace(f, 1, "farm"), ST_NOT_FOUND);
	assert_int_equal(add(f, 1, "farm"), ST_OK);
	assert_int_equal(replace(f, 2, "farm", .http = true), ST_EXISTS);
	assert_int_equal(replace(f, 2, "farm", .rights.quota = 5), ST_OK);
	assert_int_equal(replace(f, 3, "farm", .rights.max_ttl_ms = 600), ST_OK);
	assert_int_equal(replace(f, 4, "farm", .rights.quota = 9), ST_OK);
	assert_snapshot_is_equal(f);
	t = state_token(f->state, 4);
	assert_int_equal(t->rights.quota, 9);
	assert_int_equal(t->rights.max_ttl_ms, 600);
	assert_int_equal(token_scope(t), 2);
	assert_true(t->was_unlimited);
	assert_int_equal(revoke_token(f, "farm"), ST_OK);
	assert_null(state_token(f->state, 1));
	assert_null(state_token_of_scope(f->state, 2, NULL, 0));
}

static void an_http_token_knows_its_latest_predecessors(void **state)
{
	const struct core_token first = {1, "ci", .http = true, .role = ROLE_READ};
	const uint64_t last = TOKEN_REPLACED_MAX + 2;
	struct state_fixture *f = *state;

	assert_int_equal(add_in_format(f, first, WIRE_FORMAT_HTTP_TOKENS - 1), ST_DENIED);
	assert_int_equal(add_in_format(f, first, WIRE_FORMAT_HTTP_TOKENS), ST_OK);
	for (uint64_t id = 2; id <= last; id++) {
		assert_int_equal(replace(f, id, "ci", .http = true), ST_OK);
	}
	assert_snapshot_is_equal(f);
	assert_int_equal(state_token(f->state, last)->role, ROLE_READ);
	assert_true(token_has_replaced(state_token(f->state, last), 2));
	assert_false(token_has_replaced(state_token(f->state, last), 1));
	assert_int_equal(revoke_token(f, "ci"), ST_OK);
	assert_names(f->state, "");
}

static void an_invalid_token_replaces_none(void **state)
{
	struct state_fixture *f = *state;

	assert_ok(add(f, 1, "ci"));
	assert_int_equal(replace(f, 0, "ci"), ST_DENIED);
	assert_names(f->state, "ci");
}

static void old_tokens_stay_if_their_successor_has_expired(void **state)
{
	struct state_fixture *f = *state;
	char name[] = "ci";

	assert_ok(add(f, 1, "ci"));
	assert_ok(replace(f, 2, "ci", .expires_unix_ms = f->unix_ms + 1000));
	f->unix_ms += 2000;
	assert_int_equal(SUBMIT(f, TOKEN_REVOKE, TokenRevoke, token_revoke, name, true), ST_DENIED);
	assert_non_null(state_token(f->state, 1));
}

static void the_version_of_the_tokens_changes_only_with_them(void **state)
{
	struct state_fixture *f = *state;

	assert_ok(add(f, 1, "ci"));
	assert_int_equal(add(f, 1, "ci"), ST_EXISTS);
	assert_int_equal(state_tokens_version(f->state), f->index - 1);
	assert_ok(revoke_token(f, "ci"));
	assert_int_equal(state_tokens_version(f->state), f->index);
}

static void a_preview_follows_the_commands_on_tokens_and_no_others(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf log = {0};
	struct state *preview;
	uint32_t len;

	assert_ok(add(f, 1, "stays"));
	assert_ok(add(f, 2, "goes"));
	preview = token_preview_new(f->state);
	f->log = &log;
	assert_ok(revoke_token(f, "goes"));
	acquire(f, ann, "x", EX);
	assert_ok(add(f, 3, "comes"));
	f->log = NULL;
	assert_names(preview, "stays goes");
	for (size_t at = 0; at < log.len; at += sizeof len + len) {
		memcpy(&len, log.data + at, sizeof len);
		token_preview_apply(preview, log.data + at + sizeof len, len);
	}
	token_preview_apply(preview, "\xff", 1);
	assert_names(preview, "stays comes");
	assert_int_equal(state_n_locks(preview), 0);
	state_free(preview);
	wire_buf_fini(&log);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(token_is_there_until_it_is_revoked),
		unit_test_with_state(names_and_ids_are_valid_and_unique),
		unit_test_with_state(expired_tokens_make_room_in_a_full_table),
		unit_test_with_state(expired_tokens_with_limits_do_not_count),
		unit_test_with_state(snapshot_has_the_tokens),
		unit_test_with_state(snapshot_for_a_client_has_no_token),
		unit_test_with_state(a_client_token_inherits_limits_and_scope),
		unit_test_with_state(an_http_token_knows_its_latest_predecessors),
		cmocka_unit_test(only_members_change_tokens),
		unit_test_with_state(an_invalid_token_replaces_none),
		unit_test_with_state(old_tokens_stay_if_their_successor_has_expired),
		unit_test_with_state(the_version_of_the_tokens_changes_only_with_them),
		unit_test_with_state(a_preview_follows_the_commands_on_tokens_and_no_others),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
