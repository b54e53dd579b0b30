/*
 * token_losses.h - what the former tokens of a name allow, and their successor does not.
 */
#ifndef COORDFS_API_TOKEN_LOSSES_H
#define COORDFS_API_TOKEN_LOSSES_H

#include "include/coordfs/token.h"
#include "core/json.h"

/* Initialise as {.successor = T}. */
struct token_losses {
	const struct core_token *successor; /* borrowed */
	struct token_loss *found;           /* owned; by text, in the order of their discovery */
};

void token_losses_add(struct token_losses *l, const struct core_token *former);
/* Write the member "lost", which names each loss once, unless there is none. */
void token_losses_json(const struct token_losses *l, struct json *j);
void token_losses_fini(struct token_losses *l);

#endif
