/*
 * bearer.c - requests on behalf of a token of the HTTP API: finds the token, and lets its limits
 * travel with the command.
 */
#include "core/base/bearer.h"

#include "core/base/base.h"

void core_set_bearers(struct core *c, const struct core_token *tokens, size_t n)
{
	for (size_t i = 1; i < n; i++) {
		ASSERT(tokens[i - 1].id <= tokens[i].id);
	}
	node_of_core(c)->bearers = tokens;
	node_of_core(c)->n_bearers = n;
}

/* The state also has the tokens that core_set_bearers() is yet to bring. */
static const struct core_token *find_in_state(const struct node *n, uint64_t bearer)
{
	const struct core_token *t = NULL, *newest = NULL;

	while ((t = state_token_after(n->state, t)) != NULL) {
		if (!t->http || token_has_expired(t, n->unix_ms)) {
			continue;
		}
		if (t->id == bearer) {
			return t;
		}
		if (token_has_replaced(t, bearer)) {
			newest = t;
		}
	}
	return newest;
}

const struct core_token *bearer_find(const struct node *n, uint64_t bearer)
{
	const struct core_token *t;

	if (bearer == 0) {
		return NULL;
	}
	t = core_tokens_search(n->bearers, n->n_bearers, bearer);
	return t != NULL && !token_has_expired(t, n->unix_ms) ? t : find_in_state(n, bearer);
}

bool scope_is_inherited(const struct node *n, uint64_t scope)
{
	const struct core_token *first =
		scope != 0 ? state_token_of_scope(n->state, scope, NULL, n->unix_ms) : NULL;

	return first != NULL && first->id != scope;
}

const struct core_token *core_token_of_bearer(struct core *c, uint64_t bearer)
{
	return bearer_find(node_of_core(c), bearer);
}

const struct rights *bearer_rights(const struct node *n, uint64_t bearer)
{
	const struct core_token *t = bearer_find(n, bearer);

	return t != NULL ? &t->rights : NULL;
}

uint64_t bearer_quota(const struct node *n, uint64_t bearer, uint64_t quota)
{
	return quota_within(n, bearer_rights(n, bearer), quota);
}

static bool adds_bytes(const Wire__Command *command)
{
	return command->op_case == WIRE__COMMAND__OP_QUEUE_PUSH ||
	       command->op_case == WIRE__COMMAND__OP_VALUE_CREATE ||
	       command->op_case == WIRE__COMMAND__OP_VALUE_STAGE ||
	       command->op_case == WIRE__COMMAND__OP_VALUE_COMMIT ||
	       command->op_case == WIRE__COMMAND__OP_HISTORY_SET;
}

void bearer_stamp(
	const struct node *n, uint64_t bearer, Wire__Command *command, struct bearer_wire *ret_wire)
{
	const struct core_token *t = bearer_find(n, bearer);

	if (t == NULL || !rights_are_limited(&t->rights)) {
		return;
	}
	wire__bearer__init(&ret_wire->bearer);
	ret_wire->bearer.name = (char *)(uintptr_t)t->name; /* packing only reads it */
	ret_wire->bearer.limits = rights_to_wire(&t->rights, &ret_wire->rights);
	if (adds_bytes(command) && quota_is_own(n, &t->rights)) {
		command->format = MAX(command->format, WIRE_FORMAT_QUOTAS);
	} else {
		ret_wire->bearer.limits->n_rules = 0; /* the API has checked them */
		ret_wire->bearer.limits->shared = 0;
	}
	ret_wire->bearer.has_rules = t->rights.has_rules;
	command->bearer = &ret_wire->bearer;
	command->format = MAX(command->format, WIRE_FORMAT_BEARERS);
}
