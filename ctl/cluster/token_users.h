/*
 * token_users.h - prints who uses a token, and which leases outlive it.
 */
#ifndef COORDFS_CTL_CLUSTER_TOKEN_USERS_H
#define COORDFS_CTL_CLUSTER_TOKEN_USERS_H

#include "ctl/ctl.h"
#include "ctl/table.h"

/* Add the cell that tells a token from the others of its name, and that of its last use. `token`:
 * an entry of /token/list. */
void token_add_created(struct table *t, const cJSON *token);
void token_add_last_use(struct table *t, const cJSON *token);
/* Print which token each client has, for the names that have several. `list`: the answer of
 * /token/list. */
void token_print_clients(const cJSON *list);
/* Name the recent users of the old tokens of `name`, on standard error. `list`: likewise. */
void token_warn_of_old_users(const cJSON *list, const char *name);
/* `revoked`: the answer of /token/revoke. */
void token_print_left_leases(const struct ctl *ctl, const cJSON *revoked);

#endif
