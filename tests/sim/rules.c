/*
 * rules.c - client mounts have tokens with rules (`sim --with mounts,rules`).
 *
 * The rules allow all that the users of a client do, so every check of the simulator shows whether
 * enforcement refuses too much, as on a member that is behind. Every other client may only read
 * values: a home must then write a changed value to the log before it grants the line.
 *
 * With new-tokens, an operator replaces these tokens and one of the HTTP API, and revokes the old
 * ones. A client changes its token at its next link, and no holder may lose a lease by that.
 */
#include "tests/sim/sim.h"

#include "include/coordfs/token.h"
#include "core/state/state.h"

enum {
	TOKEN_WRITES = 1,
	TOKEN_READS,
	TOKEN_HTTP,
	NAMES = TOKEN_HTTP /* the successor of a token has its id plus this number */
};

#define STEP_US (200 * SIM_MS)

static const char *const names[] = {[TOKEN_WRITES] = "w", [TOKEN_READS] = "r", [TOKEN_HTTP] = "h"};

uint64_t rules_token(const struct sim *s, uint64_t id)
{
	if (!sim_has(s, WITH_RULES) || !mounts_has(s, id)) {
		return 0;
	}
	return (id + s->options.seed) % 2 == 0 ? TOKEN_WRITES : TOKEN_READS;
}

bool rules_only_read(const struct sim *s, uint64_t id)
{
	return rules_token(s, id) == TOKEN_READS;
}

static void on_added(void *arg, enum status st)
{
	/* The client or the operator repeats the command if a server still lacks its effect. */
}

static void add_token(struct sim *s, struct sim_event *e)
{
	const char *rules[] = {"write:queues/", "write:locks/",
		e->a == TOKEN_READS ? "read:cache/" : "write:cache/"};
	struct core_token t = {.id = e->a, .name = {names[e->a][0]}, .http = e->a == TOKEN_HTTP};
	struct sim_node *n = &s->nodes[e->node];

	for (size_t i = 0; i < ARRAY_SIZE(rules); i++) {
		const char *wrong = rights_add(&t.rights, rules[i]);

		ASSERT(wrong == NULL);
	}
	if (!node_is_closed(n)) {
		(void)core_token_add(node_core(n->node), &t, on_added, NULL); /* see on_added() */
	}
}

uint64_t rules_token_at(const struct sim *s, uint64_t server, uint64_t client)
{
	const struct state *state = node_state(s->nodes[server].node);
	const uint64_t first = rules_token(s, client);

	return first != 0 && state_token(state, first + NAMES) != NULL ? first + NAMES : first;
}

/* Returns false if the token `id` has its successor. */
static bool replace(struct sim *s, struct sim_node *n, uint64_t id)
{
	const struct core_token wanted = {id + NAMES, {names[id][0]}, .http = id == TOKEN_HTTP};
	const struct core_token *t = state_token(node_state(n->node), wanted.id);

	if (t == NULL && state_token(node_state(n->node), id) == NULL) {
		sim_at(s, s->now_us, n->id, add_token)->a = id;
	} else if (t == NULL) {
		(void)core_token_replace(node_core(n->node), &wanted, on_added, NULL);
	} else if (t->revoked || !t->rights.has_rules ||
		   (t->http ? core_token_of_bearer(node_core(n->node), id) == NULL
			    : t->scope != id)) {
		sim_fail(s, "tokens", "the new token of %s has not inherited from the old one",
			t->name);
	}
	return t == NULL;
}

/* Revocations come last. These servers cut no client off, and each new token makes the state forget
 * those that were revoked long ago. */
static void operate(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];
	bool replaces = false;

	if (node_is_closed(n)) {
		return;
	}
	for (uint64_t id = 1; id <= NAMES; id++) {
		replaces = replace(s, n, id) || replaces;
	}
	for (uint64_t id = 1; id <= NAMES && !replaces; id++) {
		const struct core_token *old = state_token(node_state(n->node), id);

		if (old != NULL && !old->revoked) {
			SIM_TRACE(s, n->id, "token.revoke", "name=%s", old->name);
			(void)core_token_revoke_old(node_core(n->node), names[id], on_added, NULL);
		}
	}
}

static void visit_a_server(struct sim *s, struct sim_event *e)
{
	const uint64_t id = rng_between(&s->rng, 1, s->next_id - 1);

	if (!s->chaos) {
		return;
	}
	if (s->nodes[id].presence == SIM_UP) {
		sim_at(s, s->now_us, id, operate);
	}
	sim_at(s, s->now_us + STEP_US, 0, visit_a_server);
}

void rules_start(struct sim *s)
{
	if (sim_has(s, WITH_NEW_TOKENS) && rules_token(s, SIM_IDS_MAX) != 0) {
		sim_at(s, s->options.chaos_ms * SIM_MS / 3, 0, visit_a_server);
	}
}

bool rules_admit(struct sim *s, uint64_t server, uint64_t client)
{
	const uint64_t token = rules_token_at(s, server, client);

	if (token == 0 || state_token(node_state(s->nodes[server].node), token) != NULL) {
		return true;
	}
	sim_at(s, s->now_us, server, add_token)->a = token;
	return false;
}
