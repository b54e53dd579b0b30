/*
 * rules.c - client mounts have tokens with rules (`sim --with mounts,rules`).
 *
 * The rules allow all that the users of a client do, so every check of the simulator shows whether
 * enforcement refuses too much, as on a member that is behind. Every other client may only read
 * values: a home must then write a changed value to the log before it grants the line.
 */
#include "tests/sim/sim.h"

#include "include/coordfs/token.h"
#include "core/state/state.h"

enum {
	TOKEN_WRITES = 1,
	TOKEN_READS
};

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
	/* The client dials again, and repeats the command if the server still lacks the token. */
}

static void add_token(struct sim *s, struct sim_event *e)
{
	const char *rules[] = {"write:queues/", "write:locks/",
		e->a == TOKEN_READS ? "read:cache/" : "write:cache/"};
	struct core_token t = {.id = e->a, .name = {e->a == TOKEN_READS ? 'r' : 'w'}};
	struct sim_node *n = &s->nodes[e->node];

	for (size_t i = 0; i < ARRAY_SIZE(rules); i++) {
		const char *wrong = rights_add(&t.rights, rules[i]);

		ASSERT(wrong == NULL);
	}
	if (!node_is_closed(n)) {
		(void)core_token_add(node_core(n->node), &t, on_added, NULL); /* see on_added() */
	}
}

bool rules_admit(struct sim *s, uint64_t server, uint64_t client)
{
	const uint64_t token = rules_token(s, client);

	if (token == 0 || state_token(node_state(s->nodes[server].node), token) != NULL) {
		return true;
	}
	sim_at(s, s->now_us, server, add_token)->a = token;
	return false;
}
