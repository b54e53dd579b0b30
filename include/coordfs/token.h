/*
 * token.h - the tokens of client mounts and of the HTTP API.
 *
 * Both kinds have a name, rights and an expiry. The id stands for the secret, and the name for the
 * holder. A token that replaces another has its name, and inherits what that one holds.
 *
 * The replicated state of members has both kinds. daemon/net/client_token.h has the text of a
 * client token, and says what its keys prove. A node may read further HTTP tokens from a file
 * (daemon/config/credentials.h). The id of an HTTP token is the `bearer` of a request.
 */
#ifndef COORDFS_TOKEN_H
#define COORDFS_TOKEN_H

#include "include/coordfs/rights.h"
#include "include/coordfs/role.h"

/* Of tokens that are neither revoked nor expired. Arbitrary: one serves any number of clients. */
#define CORE_TOKENS_MAX 1024u
#define CORE_TOKEN_NAME_MAX 63u
/* A holder that renews nothing outlasts so many replacements of its HTTP token. Arbitrary. */
#define TOKEN_REPLACED_MAX 64u
#define TOKEN_KEY_BYTES 32u

/* Ed25519 keys of one side of a link. */
struct token_keys {
	uint8_t own[TOKEN_KEY_BYTES];  /* private */
	uint8_t peer[TOKEN_KEY_BYTES]; /* public: of the other side */
};

struct core_token {
	uint64_t id; /* not 0 */
	char name[CORE_TOKEN_NAME_MAX + 1];
	uint64_t created_unix_ms;
	uint64_t expires_unix_ms; /* 0: never */
	struct token_keys keys; /* the servers'; of an HTTP token, `peer` is the hash of its text */
	struct rights rights;
	bool revoked; /* or forgotten after its expiry; see core/state/token.c */
	bool http;

	/* Of an HTTP token. */
	enum api_role role;
	bool is_unnamed; /* in its file: `name` is made of `id` */
	size_t n_replaced;
	uint64_t replaced[TOKEN_REPLACED_MAX]; /* the ids of its predecessors, newest first */

	/* Of a client token. */
	uint64_t scope;     /* the id of its first predecessor with limits; 0: none */
	bool was_unlimited; /* a predecessor had no limits, and so made its leases in scope 0 */
};

/* The leases and the keys of pushes of a client token with limits are kept under this number. */
static inline uint64_t token_scope(const struct core_token *t)
{
	return t->scope != 0 ? t->scope : t->id;
}

static inline bool token_has_replaced(const struct core_token *t, uint64_t id)
{
	for (size_t i = 0; i < t->n_replaced; i++) {
		if (t->replaced[i] == id) {
			return true;
		}
	}
	return false;
}

/* Give a token the role, the rules and each limit of its predecessor that it lacks. */
void token_inherit_rights(struct core_token *t, const struct core_token *predecessor);

/* Letters, digits, '.', '_' and '-', with a letter or digit first. */
bool core_token_name_is_valid(const char *name);

/* The number under which all tokens of this name are charged. Not 0. */
uint64_t token_account(const char *name);

/* Of a lease that a release without this field has granted. */
#define BEARER_UNKNOWN UINT64_MAX
/* Set in the id of each HTTP token of the cluster, and in none of a file. */
#define BEARER_OF_CLUSTER (UINT64_C(1) << 57)

static inline bool bearer_is_of_cluster(uint64_t bearer)
{
	return bearer != BEARER_UNKNOWN && (bearer & BEARER_OF_CLUSTER) != 0;
}

/* `tokens` are sorted by id. NULL: none has this one. */
static inline const struct core_token *core_tokens_search(
	const struct core_token *tokens, size_t n, uint64_t id)
{
	size_t from = 0;

	for (size_t to = n; from < to;) {
		const size_t middle = from + (to - from) / 2;

		if (tokens[middle].id < id) {
			from = middle + 1;
		} else {
			to = middle;
		}
	}
	return from < n && tokens[from].id == id ? &tokens[from] : NULL;
}

/* These are the tokens of this node's HTTP API, sorted by id. They are borrowed until the next
 * call.
 */
void core_set_bearers(struct core *c, const struct core_token *tokens, size_t n);
/* The token that owns what `bearer` has taken: that token while it is valid, and then the newest
 * valid one that has replaced it. NULL: there is none, or `bearer` is 0. */
const struct core_token *core_token_of_bearer(struct core *c, uint64_t bearer);

/* The token that lets a client in now; NULL: it is unknown, revoked or expired, or it expires and
 * the node does not know the time yet. Tokens are borrowed until the node's next input. */
const struct core_token *core_token_find(struct core *c, uint64_t id);
/* The token that was made after `t`, expired or not. `t` NULL: the oldest. NULL: there is none. */
const struct core_token *core_token_after(struct core *c, const struct core_token *t);
/* Call `fn` for each HTTP token of the cluster, expired or not. `with_log`: as if this server had
 * applied its whole log, of which it applies nothing after a start without a majority. That decodes
 * all those entries, and some may never be committed. */
void core_http_tokens_each(struct core *c, bool with_log,
	void (*fn)(void *arg, const struct core_token *t), void *arg);
/* A number that changes with the tokens of the cluster. */
uint64_t core_tokens_version(struct core *c);

typedef void core_token_client_fn(
	void *arg, const struct core_token *t, uint64_t client, const char *host);

/* Call `fn` for each client that has a session, with the token by which it is connected. */
void core_token_clients(struct core *c, core_token_client_fn *fn, void *arg);

typedef void core_token_fn(void *arg, enum status st);

/*
 * These calls return ST_WAITING, and call `done` once the outcome is known, however long that
 * takes. Or they refuse at once: ST_LOST without a session, ST_TOO_OLD, or ST_SHUTDOWN.
 *
 * Adding sets the time of creation, and forgets the tokens that have expired. ST_EXISTS: the name
 * or the id is taken. ST_FULL: there are CORE_TOKENS_MAX tokens.
 */
enum status core_token_add(
	struct core *c, const struct core_token *t, core_token_fn *done, void *arg);
/* Add a token beside those of its name, with token_inherit_rights() from the newest. ST_NOT_FOUND:
 * the name has none, and `t` replaces no token of a file. ST_EXISTS: they are of the other kind. */
enum status core_token_replace(
	struct core *c, const struct core_token *t, core_token_fn *done, void *arg);
/* Revoke all tokens of the name. ST_NOT_FOUND: there is none. */
enum status core_token_revoke(struct core *c, const char *name, core_token_fn *done, void *arg);
/* The same, but keep the newest. */
enum status core_token_revoke_old(struct core *c, const char *name, core_token_fn *done, void *arg);

#endif
