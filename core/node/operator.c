/*
 * operator.c - an operator's requests to add and revoke the tokens of the cluster, and to note
 * the time of a backup.
 */
#include "include/coordfs/backup.h"
#include "include/coordfs/token.h"
#include "core/base/base.h"
#include "core/clients/clients.h"
#include "core/node/internal.h"
#include "core/state/access.h"
#include "core/state/token_preview.h"

struct operator_change {
	core_token_fn *done;
	void *arg;
};

const struct core_token *core_token_find(struct core *c, uint64_t id)
{
	const struct node *n = node_of_core(c);
	const struct core_token *t = state_token(n->state, id);

	if (t == NULL || t->http || t->revoked ||
		(t->expires_unix_ms != 0 && !cluster_clock_is_known(n))) {
		return NULL;
	}
	return token_has_expired(t, n->unix_ms) ? NULL : t;
}

const struct core_token *core_token_after(struct core *c, const struct core_token *t)
{
	do {
		t = state_token_after(node_of_core(c)->state, t);
	} while (t != NULL && t->revoked);
	return t;
}

static struct state *preview_log(const struct node *n)
{
	struct state *preview = token_preview_new(n->state);

	for (uint64_t i = state_index(n->state) + 1; i <= raft_last_index(n->raft); i++) {
		const struct raft_entry *e = raft_entry_at(n->raft, i);

		if (e != NULL && e->kind == RAFT_COMMAND) {
			token_preview_apply(preview, e->data, e->len);
		}
	}
	return preview;
}

void core_http_tokens_each(
	struct core *c, bool with_log, void (*fn)(void *arg, const struct core_token *t), void *arg)
{
	const struct node *n = node_of_core(c);
	struct state *preview = with_log ? preview_log(n) : NULL;
	const struct core_token *t = NULL;

	while ((t = state_token_after(with_log ? preview : n->state, t)) != NULL) {
		if (t->http) {
			fn(arg, t);
		}
	}
	state_free(preview);
}

uint64_t core_tokens_version(struct core *c)
{
	return state_tokens_version(node_of_core(c)->state);
}

void core_token_clients(struct core *c, core_token_client_fn *fn, void *arg)
{
	const struct node *n = node_of_core(c);

	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		const struct core_token *t = routes_token(n, s->node);

		if (t != NULL) {
			fn(arg, t, s->node, s->host);
		}
	}
}

static void on_decided(struct node *n, void *arg, const struct command *c)
{
	struct operator_change *change = arg;

	change->done(change->arg, c->status);
	free(change);
}

static enum status propose(
	struct node *n, Wire__Command *command, uint32_t format, core_token_fn *done, void *arg)
{
	CLEANUP(freep) void *packed = NULL;
	struct operator_change *change;
	Wire__Author author;

	if (n->stopping || !node_lives(n) || !cluster_clock_is_known(n)) {
		return n->stopping ? ST_SHUTDOWN : ST_LOST;
	}
	if (format > WIRE_FORMAT_OLDEST_PEER && members_lacking(n, format) != 0) {
		return ST_TOO_OLD;
	}
	command->format = format;
	author_stamp(n, command, &author);
	packed = xmalloc(wire__command__get_packed_size(command));
	change = xmalloc(sizeof *change);
	*change = (struct operator_change){done, arg};
	(void)command_send(
		n, NULL, packed, wire__command__pack(command, packed), on_decided, change);
	return ST_WAITING;
}

static enum status propose_add(
	struct node *n, const struct core_token *t, bool replaces, core_token_fn *done, void *arg)
{
	struct rights_wire rights;
	Wire__ClientToken w;
	Wire__Command *command = WIRE_COMMAND(TOKEN_ADD, token_add, &w);

	token_to_wire(t, &w, &rights);
	w.created_unix_ms = n->unix_ms;
	w.replaces = replaces;
	return propose(n, command, token_format(command), done, arg);
}

enum status core_token_add(
	struct core *c, const struct core_token *t, core_token_fn *done, void *arg)
{
	return propose_add(node_of_core(c), t, false, done, arg);
}

enum status core_token_replace(
	struct core *c, const struct core_token *t, core_token_fn *done, void *arg)
{
	return propose_add(node_of_core(c), t, true, done, arg);
}

static enum status propose_revoke(
	struct node *n, const char *name, bool only_old, core_token_fn *done, void *arg)
{
	Wire__TokenRevoke w = WIRE__TOKEN_REVOKE__INIT;
	Wire__Command *command = WIRE_COMMAND(TOKEN_REVOKE, token_revoke, &w);

	w.name = (char *)(uintptr_t)name; /* packing only reads it */
	w.only_old = only_old;
	return propose(n, command, token_format(command), done, arg);
}

enum status core_token_revoke(struct core *c, const char *name, core_token_fn *done, void *arg)
{
	return propose_revoke(node_of_core(c), name, false, done, arg);
}

enum status core_token_revoke_old(struct core *c, const char *name, core_token_fn *done, void *arg)
{
	return propose_revoke(node_of_core(c), name, true, done, arg);
}

enum status core_backup_saved(struct core *c, core_backup_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	Wire__BackupSaved w = WIRE__BACKUP_SAVED__INIT;

	return propose(n, WIRE_COMMAND(BACKUP_SAVED, backup_saved, &w), WIRE_FORMAT_BACKUP_TIME,
		done, arg);
}

static void free_changes(const struct command *list)
{
	for (const struct command *c = list; c != NULL; c = c->next) {
		if (c->done == on_decided) {
			free(c->arg);
		}
	}
}

void operator_fini(struct node *n)
{
	free_changes(n->commands.sent);
	free_changes(n->commands.decided);
}
