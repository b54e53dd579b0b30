/*
 * token_uses.c - remembers the last users of each token, and tells them to the other servers.
 *
 * A frame has all remembered uses of one token, and the receiver keeps the later time for each
 * machine. So frames may be repeated, and the next one makes up for a lost one. The use by a client
 * needs no frame of its own, because all servers know the token of each client's link.
 */
#include "core/node/token_uses.h"

#include <stdio.h>

#include "include/coordfs/token_use.h"

#define SEND_MS 1000u /* between two frames about one token; arbitrary */
/* A frame can come before the entry of the log that makes its token. Arbitrary. */
#define UNKNOWN_MS 60000u

struct used_token {
	uint64_t id;
	struct token_use uses[TOKEN_USES_MAX]; /* newest first */
	size_t n_uses;
	bool unsent;
	uint64_t next_send_ms;
	uint64_t noted_ms;
	UT_hash_handle hh; /* node->used_tokens */
};

/* Where the machine is, or else a free place, or else that of the oldest use. */
static size_t place_of(const struct used_token *t, const char *host)
{
	size_t i = 0;

	while (i < t->n_uses && strcmp(t->uses[i].host, host) != 0) {
		i++;
	}
	return MIN(i, TOKEN_USES_MAX - 1);
}

static struct used_token *note(struct node *n, uint64_t id, const char *host, uint64_t unix_ms)
{
	struct used_token *t = TABLE_GET(n->used_tokens, id, id);
	struct token_use use = {.unix_ms = unix_ms};
	size_t i;

	(void)snprintf(use.host, sizeof use.host, "%s", host); /* may cut it */
	t->noted_ms = n->now_ms;
	i = place_of(t, use.host);
	if (i < t->n_uses && t->uses[i].unix_ms >= unix_ms) {
		return t;
	}
	t->n_uses = MAX(t->n_uses, i + 1);
	for (; i > 0 && t->uses[i - 1].unix_ms <= unix_ms; i--) {
		t->uses[i] = t->uses[i - 1];
	}
	t->uses[i] = use;
	return t;
}

/* `peer` 0: to all members. */
static void send_uses(struct node *n, struct used_token *t, uint64_t peer)
{
	Wire__TokenUse each[TOKEN_USES_MAX], *list[TOKEN_USES_MAX];
	Wire__TokenUses w = WIRE__TOKEN_USES__INIT;

	for (size_t i = 0; i < t->n_uses; i++) {
		wire__token_use__init(&each[i]);
		each[i].host = t->uses[i].host;
		each[i].unix_ms = t->uses[i].unix_ms;
		list[i] = &each[i];
	}
	w.token = t->id;
	w.uses = list;
	w.n_uses = t->n_uses;
	if (peer == 0) {
		node_send_to_members(n, WIRE_FRAME(TOKEN_USES, token_uses, &w));
	} else {
		node_send_to_member(n, peer, WIRE_FRAME(TOKEN_USES, token_uses, &w));
	}
}

static void send_if_due(struct node *n, struct used_token *t)
{
	if (t->unsent && n->now_ms >= t->next_send_ms) {
		t->unsent = false;
		t->next_send_ms = n->now_ms + SEND_MS;
		send_uses(n, t, 0);
	}
}

/* Without the cluster's time, a wall clock that is ahead would hide all later uses. */
static bool can_note(const struct node *n)
{
	return !n->o.client && cluster_clock_is_known(n);
}

void core_token_used(struct core *c, uint64_t token, const char *addr)
{
	struct node *n = node_of_core(c);

	if (can_note(n)) {
		struct used_token *t = note(n, token, addr, n->unix_ms);

		t->unsent = true;
		send_if_due(n, t);
	}
}

size_t core_token_uses(struct core *c, uint64_t token, const struct token_use **ret_uses)
{
	const struct used_token *t = TABLE_FIND(node_of_core(c)->used_tokens, token);

	*ret_uses = t != NULL ? t->uses : NULL;
	return t != NULL ? t->n_uses : 0;
}

static void note_clients(struct node *n)
{
	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		const struct core_token *token = s->client ? n->token_of(n, s->node) : NULL;

		if (token != NULL) {
			(void)note(n, token->id, s->host, n->unix_ms);
		}
	}
}

void token_uses_tick(struct node *n)
{
	struct used_token *t, *next;

	if (can_note(n)) {
		note_clients(n);
	}
	HASH_ITER (hh, n->used_tokens, t, next) {
		send_if_due(n, t);
		if (node_lives(n) && n->now_ms >= t->noted_ms + UNKNOWN_MS &&
			state_token(n->state, t->id) == NULL) {
			TABLE_DROP(n->used_tokens, t);
		}
	}
}

void token_uses_frame(struct node *n, const Wire__TokenUses *w)
{
	for (size_t i = 0; i < MIN(w->n_uses, TOKEN_USES_MAX); i++) {
		(void)note(n, w->token, w->uses[i]->host, w->uses[i]->unix_ms);
	}
}

void token_uses_peer_up(struct node *n, uint64_t peer)
{
	for (struct used_token *t = n->used_tokens; t != NULL; t = t->hh.next) {
		send_uses(n, t, peer);
	}
}

void token_uses_fini(struct node *n)
{
	TABLE_FREE(n->used_tokens);
}
