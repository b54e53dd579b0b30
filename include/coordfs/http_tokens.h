/*
 * http_tokens.h - how the HTTP API gets its copy of the cluster's tokens.
 */
#ifndef COORDFS_HTTP_TOKENS_H
#define COORDFS_HTTP_TOKENS_H

#include "include/coordfs/token.h"

/* Call `fn` for each HTTP token of the cluster, expired or not. `with_log`: as if this server had
 * applied its whole log, of which it applies nothing after a start without a majority. That decodes
 * all those entries, and some may never be committed. */
void core_http_tokens_each(struct core *c, bool with_log,
	void (*fn)(void *arg, const struct core_token *t), void *arg);

#endif
