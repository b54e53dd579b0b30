/*
 * access.h - which right each command and each object needs: turns the numbers in a request into
 * names, and asks rights_allow() (docs/internals/decisions/0041).
 *
 * Each function takes rights that may be NULL. If it refuses, `ret_lacks` has the missing right.
 */
#ifndef COORDFS_STATE_ACCESS_H
#define COORDFS_STATE_ACCESS_H

#include "include/coordfs/rights.h"
#include "core/state/state.h"

/* The rights of a token that has limits. `id` 0: NULL. An unknown token allows nothing. */
const struct rights *state_rights(const struct state *s, uint64_t id);

/* ST_OK, ST_FORBIDDEN, or ST_NO_SPACE for the token's quota or its share of a table. A command for
 * a queue or value that does not exist passes, since it has no effect. */
enum status access_command(const struct state *s, const struct rights *r, const Wire__Command *cmd,
	struct access *ret_lacks);

/* The token that is charged for a command, of either kind. */
struct payer {
	uint64_t account;            /* token_account() */
	const char *name;            /* borrowed from the command or the state */
	const struct rights *rights; /* only its limits and `has_rules` count */
	struct rights of_bearer;     /* `rights` may point here */
};

/* false: the command has no token with limits, or the state is that of a client. A client with
 * limits pays for the tokens of its HTTP API, since it could name any. */
bool state_payer(const struct state *s, const Wire__Command *cmd, struct payer *ret_payer);
/* access_command() for the tokens that the command names. */
enum status access_logged(
	const struct state *s, const Wire__Command *cmd, struct access *ret_lacks);

/* These two accept NULL for the object, and allow it. One of a value's names is enough. */
bool access_queue(
	const struct rights *r, enum verb verb, const struct queue *q, struct access *ret_lacks);
/* The right that a listing of the queue needs. The right to push is enough for the fates and
 * results of jobs, without their messages. */
enum verb access_verb_of_listing(
	const struct rights *r, const struct queue *q, enum core_listing_start start, bool no_data);
bool access_value(const struct state *s, const struct rights *r, enum verb verb,
	const struct value *v, struct access *ret_lacks);
/* `name`: as in the lock table, which also has the locks of values. */
bool access_lock(const struct state *s, const struct rights *r, enum verb verb,
	struct core_name name, struct access *ret_lacks);
/* May a node have the line of the cache for reading, or with `change` for itself alone? The name of
 * a line without a value is unknown, so any rule for cache/ will do. */
bool access_line(const struct state *s, const struct rights *r, uint64_t line, bool change,
	struct access *ret_lacks);
/* Take back the request for a delegation if the token allows only shared locks: the client could
 * grant itself any lock under it. */
void access_limit_acquire(const struct state *s, uint64_t token, Wire__LockAcquire *w);
/* May a client with limits hand its claim's lock to `to`? Only if the table proves it right. */
bool access_handoff(const struct claim *from, const Wire__LockNext *to);
/* Does the command write a small value, or create the record of a periodic job? No quota refuses
 * that; a token's quota does if the command is older than WIRE_FORMAT_RETRIES. */
bool access_needs_no_room(const struct state *s, const Wire__Command *cmd);

/* Does the token have a quota, and rules that can narrow what it counts? */
static inline bool access_has_own_quota(const struct rights *r)
{
	return r != NULL && r->quota != 0 && r->has_rules;
}

/* The bytes that count against the token's quota in a command of this format: from
 * WIRE_FORMAT_QUOTAS on, those under its rules with `push` or `write`; before, or without rules,
 * the whole store. The cost does not depend on what the store has. */
uint64_t access_used(const struct state *s, const struct rights *r, uint32_t format);
/* The same for the output of a failed job, for which the rules with `take` count, too. */
uint64_t access_used_by_worker(const struct state *s, const struct rights *r, uint32_t format);
/* May a client have so many bytes in the store that no command refers to yet? */
bool access_upload(const struct rights *r, uint64_t bytes);
/* Does the quota let the value have this size? */
bool access_size(const struct state *s, const struct rights *r, uint32_t format,
	const struct value *v, uint64_t size);

/* The largest `max_bytes` that the quotas of the command's tokens leave for the history of this
 * directory. All other histories that a token may use count against its quota, with their limits.
 */
uint64_t access_history_room(const struct state *s, const Wire__Command *cmd, struct core_name dir);

/* The access to `name` in the directory. With an empty name, the path ends in a slash. */
struct access *access_of_path(
	struct access *ret_access, enum verb verb, const struct value *dir, struct core_name name);

/* Rights as frames and commands have them. */
struct rights_wire {
	Wire__Rights rights;
	char *refs[RIGHTS_RULES_MAX];
	char rules[RIGHTS_RULES_MAX][RIGHTS_TEXT_BYTES];
};

/* Returns a pointer into `ret_wire`, or NULL if there are no limits. */
Wire__Rights *rights_to_wire(const struct rights *from, struct rights_wire *ret_wire);
/* Accepts NULL. Returns false if a rule is invalid. */
bool rights_from_wire(const Wire__Rights *w, struct rights *ret_rights);

#endif
