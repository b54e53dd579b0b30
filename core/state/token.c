/*
 * token.c - the tokens of client mounts: their commands, and their records in snapshots.
 *
 * The table keeps the order in which tokens were added, which is the order of the log.
 *
 * Commands name the token that limits them, and may be on their way when it is revoked, as when
 * its clients change to another one. So a token with limits stays for a while, and lets nobody in.
 */
#include "core/state/internal.h"

#include <xxhash.h>

#include "core/state/access.h"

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

static struct token *find_by_name(const struct state *s, const char *name)
{
	struct token *t = s->tokens;

	while (t != NULL && (t->is.revoked || strcmp(t->is.name, name) != 0)) {
		t = t->hh.next;
	}
	return t;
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

enum status token_insert(struct state *s, const Wire__ClientToken *w)
{
	struct rights rights;
	struct token *t;

	if (w->id == 0 || !core_token_name_is_valid(w->name) || w->keys.len != sizeof t->is.keys ||
		!rights_from_wire(w->rights, &rights)) {
		return ST_DENIED;
	}
	if (state_token(s, w->id) != NULL || (!w->revoked && find_by_name(s, w->name) != NULL)) {
		return ST_EXISTS;
	}
	if (is_full(s)) {
		return ST_FULL;
	}
	t = xcalloc(1, sizeof *t);
	t->is.id = w->id;
	memcpy(t->is.name, w->name, strlen(w->name));
	t->is.created_unix_ms = w->created_unix_ms;
	t->is.expires_unix_ms = w->expires_unix_ms;
	memcpy(&t->is.keys, w->keys.data, sizeof t->is.keys);
	t->is.rights = rights;
	t->is.revoked = w->revoked;
	HASH_ADD(hh, s->tokens, is.id, sizeof t->is.id, t);
	return ST_OK;
}

static void retire(struct state *s, struct token *t)
{
	if (!t->is.revoked && rights_are_limited(&t->is.rights)) {
		t->is.revoked = true;
		t->is.expires_unix_ms = s->unix_ms + LINGER_MS;
	} else {
		TABLE_DROP(s->tokens, t);
	}
}

static void forget_expired(struct state *s)
{
	struct token *t, *next;

	HASH_ITER (hh, s->tokens, t, next) {
		if (token_has_expired(&t->is, s->unix_ms)) {
			retire(s, t);
		}
	}
}

enum status token_apply(struct state *s, const struct session *of, const Wire__Command *cmd)
{
	struct token *t;

	if (of->client) {
		return ST_DENIED; /* a client could outlive the revocation of its own token */
	}
	if (cmd->op_case == WIRE__COMMAND__OP_TOKEN_ADD) {
		forget_expired(s);
		return token_insert(s, cmd->token_add);
	}
	t = find_by_name(s, cmd->token_revoke->name);
	if (t == NULL) {
		return ST_NOT_FOUND;
	}
	retire(s, t);
	return ST_OK;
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
