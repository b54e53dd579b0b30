/*
 * token.c - the tokens of the cluster: their commands, and their records in snapshots.
 *
 * The table keeps the order in which tokens were added, which is the order of the log.
 * All tokens of one name are of one kind, and each has replaced those before it.
 *
 * Commands name the token that limits them, and may be on their way when it is revoked, as when
 * its clients change to another one. So a client token with limits stays for a while, and lets
 * nobody in.
 */
#include "core/state/internal.h"

#include <xxhash.h>

#include "core/state/access.h"
#include "core/state/scratch.h"
#include "core/state/token_preview.h"

#define LINGER_MS 60000 /* servers cut clients off within a second; arbitrary */

/* With those that linger. Arbitrary. */
#define TABLE_MAX (4 * (size_t)CORE_TOKENS_MAX)

struct token {
	struct core_token is; /* first: state_token_after() gets this member */
	UT_hash_handle hh;    /* state->tokens, by is.id */
};

bool core_token_name_is_valid(const char *name)
{
	static const char allowed[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
	const size_t len = strspn(name, allowed);

	return name[len] == '\0' && len > 0 && len <= CORE_TOKEN_NAME_MAX &&
	       strchr("._-", name[0]) == NULL;
}

uint64_t token_account(const char *name)
{
	return XXH3_64bits(name, strlen(name)) | 1;
}

const struct core_token *state_token(const struct state *s, uint64_t id)
{
	const struct token *t = TABLE_FIND(s->tokens, id);

	return t != NULL ? &t->is : NULL;
}

const struct core_token *state_token_after(const struct state *s, const struct core_token *after)
{
	const struct token *t =
		after == NULL ? s->tokens : ((const struct token *)(const void *)after)->hh.next;

	return t != NULL ? &t->is : NULL;
}

uint64_t state_tokens_version(const struct state *s)
{
	return s->tokens_version;
}

uint64_t state_scope(const struct state *s, uint64_t id)
{
	const struct core_token *t = id != 0 ? state_token(s, id) : NULL;

	return t != NULL ? token_scope(t) : id;
}

const struct core_token *state_token_of_scope(
	const struct state *s, uint64_t scope, const struct core_token *after, uint64_t unix_ms)
{
	const struct core_token *t = after == NULL ? state_token(s, scope) : NULL;

	if (t == NULL) {
		t = state_token_after(s, after);
	}
	while (t != NULL &&
		(token_scope(t) != scope || t->revoked || token_has_expired(t, unix_ms))) {
		t = state_token_after(s, t);
	}
	return t;
}

static bool has_name(const struct token *t, const char *name)
{
	return !t->is.revoked && strcmp(t->is.name, name) == 0;
}

static const struct token *find_newest(const struct state *s, const char *name)
{
	const struct token *newest = NULL;

	for (const struct token *t = s->tokens; t != NULL; t = t->hh.next) {
		if (has_name(t, name)) {
			newest = t;
		}
	}
	return newest;
}

size_t state_n_tokens(const struct state *s)
{
	return HASH_COUNT(s->tokens);
}

/* A snapshot, which has no command, may have all that the table takes. */
static bool is_full(const struct state *s)
{
	size_t counted = 0;

	if (s->command == NULL || state_n_tokens(s) >= TABLE_MAX) {
		return state_n_tokens(s) >= TABLE_MAX;
	}
	for (const struct token *t = s->tokens; t != NULL; t = t->hh.next) {
		counted += !t->is.revoked || s->command->format < WIRE_FORMAT_LIVE_TOKENS;
	}
	return counted >= CORE_TOKENS_MAX;
}

static void add_replaced(struct core_token *t, const uint64_t *ids, size_t n)
{
	for (size_t i = 0; i < n && t->n_replaced < TOKEN_REPLACED_MAX; i++) {
		if (!token_has_replaced(t, ids[i])) {
			t->replaced[t->n_replaced++] = ids[i];
		}
	}
}

/* Read the fields that both commands and snapshots have. Returns false if one is invalid. */
static bool from_wire(const Wire__ClientToken *w, struct core_token *ret_token)
{
	memset(ret_token, 0, sizeof *ret_token);
	ret_token->id = w->id;
	ret_token->created_unix_ms = w->created_unix_ms;
	ret_token->expires_unix_ms = w->expires_unix_ms;
	ret_token->revoked = w->revoked;
	ret_token->http = w->http;
	if (w->id == 0 || !core_token_name_is_valid(w->name) || w->role >= ROLES ||
		w->keys.len != sizeof ret_token->keys) {
		return false;
	}
	memcpy(ret_token->name, w->name, strlen(w->name));
	memcpy(&ret_token->keys, w->keys.data, sizeof ret_token->keys);
	if (w->http) {
		ret_token->role = (enum api_role)w->role;
		add_replaced(ret_token, w->replaced, w->n_replaced);
	}
	return rights_from_wire(w->rights, &ret_token->rights);
}

static enum status insert(struct state *s, const struct core_token *is, bool may_share_name)
{
	const struct token *namesake = is->revoked ? NULL : find_newest(s, is->name);
	struct token *t;

	if (state_token(s, is->id) != NULL ||
		(namesake != NULL && (!may_share_name || namesake->is.http != is->http))) {
		return ST_EXISTS;
	}
	if (is_full(s)) {
		return ST_FULL;
	}
	t = xcalloc(1, sizeof *t);
	t->is = *is;
	if (t->is.http && t->is.role == ROLE_NONE) {
		t->is.role = ROLE_WORK;
	}
	HASH_ADD(hh, s->tokens, is.id, sizeof t->is.id, t);
	s->tokens_version = s->index;
	return ST_OK;
}

enum status token_restore(struct state *s, const Wire__ClientToken *w)
{
	struct core_token t;

	if (!from_wire(w, &t)) {
		return ST_DENIED;
	}
	t.scope = w->scope;
	t.was_unlimited = w->was_unlimited;
	return insert(s, &t, s->format >= WIRE_FORMAT_HTTP_TOKENS);
}

static void retire(struct state *s, struct token *t)
{
	s->tokens_version = s->index;
	if (!t->is.revoked && !t->is.http && rights_are_limited(&t->is.rights)) {
		t->is.revoked = true;
		t->is.expires_unix_ms = s->unix_ms + LINGER_MS;
		return;
	}
	if (s->digest_cursor.token == &t->is) {
		s->digest_cursor.token = state_token_after(s, &t->is);
	}
	TABLE_DROP(s->tokens, t);
}

/* With a `name`, the tokens of other names stay in the list, and can still be replaced. */
static void forget_expired(struct state *s, const char *name)
{
	struct token *t, *next;

	HASH_ITER (hh, s->tokens, t, next) {
		if (token_has_expired(&t->is, s->unix_ms) &&
			(name == NULL || t->is.revoked || has_name(t, name))) {
			retire(s, t);
		}
	}
}

void token_inherit_rights(struct core_token *t, const struct core_token *predecessor)
{
	const struct rights *from = &predecessor->rights;

	if (t->role == ROLE_NONE) {
		t->role = predecessor->role;
	}
	if (!t->rights.has_rules) {
		t->rights.has_rules = from->has_rules;
		t->rights.n_rules = from->n_rules;
		memcpy(t->rights.rules, from->rules, sizeof from->rules);
	}
	if (t->rights.max_ttl_ms == 0) {
		t->rights.max_ttl_ms = from->max_ttl_ms;
	}
	if (t->rights.quota == 0) {
		t->rights.quota = from->quota;
	}
}

static void inherit(struct core_token *t, const struct core_token *predecessor)
{
	token_inherit_rights(t, predecessor);
	if (t->http) {
		add_replaced(t, &predecessor->id, 1);
		add_replaced(t, predecessor->replaced, predecessor->n_replaced);
	} else if (rights_are_limited(&predecessor->rights)) {
		t->scope = token_scope(predecessor);
		t->was_unlimited = predecessor->was_unlimited;
	} else {
		t->was_unlimited = true;
	}
}

static enum status add(struct state *s, const Wire__ClientToken *w)
{
	struct core_token t;

	forget_expired(s, NULL);
	return from_wire(w, &t) ? insert(s, &t, false) : ST_DENIED;
}

/* A predecessor that has expired still passes its rights on. */
static enum status replace(struct state *s, const Wire__ClientToken *w)
{
	const struct token *predecessor = find_newest(s, w->name);
	struct core_token t;

	if (!from_wire(w, &t)) {
		return ST_DENIED;
	}
	if (predecessor == NULL && t.n_replaced == 0) {
		return ST_NOT_FOUND;
	}
	if (predecessor != NULL && predecessor->is.http != t.http) {
		return ST_EXISTS;
	}
	if (predecessor != NULL) {
		inherit(&t, &predecessor->is);
	}
	forget_expired(s, is_full(s) ? NULL : t.name);
	return insert(s, &t, true);
}

static enum status revoke_name(struct state *s, const Wire__TokenRevoke *w)
{
	const struct token *newest = find_newest(s, w->name);
	const uint64_t kept = newest != NULL && w->only_old ? newest->is.id : 0;
	struct token *t, *next;

	if (newest == NULL) {
		return ST_NOT_FOUND;
	}
	if (w->only_old && token_has_expired(&newest->is, s->unix_ms)) {
		return ST_DENIED; /* the name would lose all that it holds */
	}
	HASH_ITER (hh, s->tokens, t, next) {
		if (has_name(t, w->name) && t->is.id != kept) {
			retire(s, t);
		}
	}
	return ST_OK;
}

uint32_t token_format(const Wire__Command *cmd)
{
	if (cmd->op_case == WIRE__COMMAND__OP_TOKEN_REVOKE) {
		return cmd->token_revoke->only_old ? WIRE_FORMAT_HTTP_TOKENS : WIRE_FORMAT_CLIENTS;
	}
	return cmd->token_add->http || cmd->token_add->replaces ? WIRE_FORMAT_HTTP_TOKENS
								: WIRE_FORMAT_LIVE_TOKENS;
}

enum status token_apply(struct state *s, const struct session *of, const Wire__Command *cmd)
{
	if (of->client) {
		return ST_DENIED; /* a client could outlive the revocation of its own token */
	}
	if (cmd->format < WIRE_FORMAT_HTTP_TOKENS && token_format(cmd) == WIRE_FORMAT_HTTP_TOKENS) {
		return ST_DENIED; /* no snapshot of an older format may have such a token */
	}
	if (cmd->op_case == WIRE__COMMAND__OP_TOKEN_REVOKE) {
		return revoke_name(s, cmd->token_revoke);
	}
	return cmd->token_add->replaces ? replace(s, cmd->token_add) : add(s, cmd->token_add);
}

struct state *token_preview_new(const struct state *s)
{
	struct state *preview = state_new(NULL, NULL);

	for (const struct token *t = s->tokens; t != NULL; t = t->hh.next) {
		(void)insert(preview, &t->is, true); /* `s` has taken it */
	}
	return preview;
}

void token_preview_apply(struct state *preview, const void *command, size_t len)
{
	static const struct session member;
	struct scratch scratch;
	const Wire__Command *cmd;

	scratch_init(&scratch);
	cmd = wire__command__unpack(&scratch.allocator, len, command);
	if (command_check(cmd) == 0 && (cmd->op_case == WIRE__COMMAND__OP_TOKEN_ADD ||
					       cmd->op_case == WIRE__COMMAND__OP_TOKEN_REVOKE)) {
		preview->unix_ms = cmd->unix_ms;
		(void)token_apply(preview, &member, cmd); /* nobody waits for the result */
	}
	scratch_fini(&scratch);
}

void token_to_wire(
	const struct core_token *from, Wire__ClientToken *ret_wire, struct rights_wire *ret_rights)
{
	wire__client_token__init(ret_wire);
	ret_wire->id = from->id;
	ret_wire->name = (char *)(uintptr_t)from->name; /* packing only reads it */
	ret_wire->created_unix_ms = from->created_unix_ms;
	ret_wire->expires_unix_ms = from->expires_unix_ms;
	ret_wire->keys = wire_name(&from->keys, sizeof from->keys);
	ret_wire->rights = rights_to_wire(&from->rights, ret_rights);
	ret_wire->revoked = from->revoked;
	ret_wire->http = from->http;
	ret_wire->role = from->role;
	ret_wire->n_replaced = from->n_replaced;
	ret_wire->replaced = (uint64_t *)(uintptr_t)from->replaced; /* likewise */
	ret_wire->scope = from->scope;
	ret_wire->was_unlimited = from->was_unlimited;
}

void tokens_put(struct state_snapshot *snap)
{
	struct rights_wire rights;
	Wire__ClientToken w;

	for (const struct token *t = snap->state->tokens; t != NULL; t = t->hh.next) {
		token_to_wire(&t->is, &w, &rights);
		snapshot_put(snap, SNAP_RECORD(TOKEN, token, &w), &snap->forced);
	}
}

void tokens_fini(struct state *s)
{
	TABLE_FREE(s->tokens);
}
