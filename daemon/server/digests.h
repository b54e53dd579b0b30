/*
 * digests.h - digests of the settings that servers compare (coordfs/settings.h). Two spellings of
 * one setting, such as two orders of a list, have the same digest.
 */
#ifndef COORDFS_DAEMON_SERVER_DIGESTS_H
#define COORDFS_DAEMON_SERVER_DIGESTS_H

#include "include/coordfs/token.h"

uint64_t digest_of_text(const char *text);
/* Of the tokens of the files, with their names, roles, rules and limits. */
uint64_t digest_of_tokens(const struct core_token *tokens, size_t n);
/* Of the servers in a valid --store, or NULL. Each node may have its own user and password. */
uint64_t digest_of_store(const char *url);

#endif
