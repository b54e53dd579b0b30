/*
 * token_uses.h - the node's side of coordfs/token_use.h.
 */
#ifndef COORDFS_NODE_TOKEN_USES_H
#define COORDFS_NODE_TOKEN_USES_H

#include "core/base/base.h"

/* Note the connected clients, send what is unsent, and forget the tokens that have ended. Call this
 * about once a second. */
void token_uses_tick(struct node *n);
void token_uses_frame(struct node *n, const Wire__TokenUses *w);
/* Send all uses to the peer, which may be a new process. */
void token_uses_peer_up(struct node *n, uint64_t peer);
void token_uses_fini(struct node *n);

#endif
