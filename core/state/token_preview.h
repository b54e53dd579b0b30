/*
 * token_preview.h - the tokens that entries of the log would leave, without applying those entries.
 */
#ifndef COORDFS_STATE_TOKEN_PREVIEW_H
#define COORDFS_STATE_TOKEN_PREVIEW_H

#include "core/state/state.h"

/* A state that has only the tokens of `s`. Free it with state_free(). */
struct state *token_preview_new(const struct state *s);
/* Apply a packed command if it is about tokens, whatever its session. */
void token_preview_apply(struct state *preview, const void *command, size_t len);

#endif
