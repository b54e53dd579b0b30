/*
 * roles.h - the lines "ROLE TOKEN" of a token file, which coordd and coordctl both read.
 */
#ifndef COORDFS_COMMON_ROLES_H
#define COORDFS_COMMON_ROLES_H

#include <stddef.h>

#include "include/coordfs/role.h"

/* For a client: the token in the first line of the file, which may have a role. */
int credentials_first_token(const char *file, char **ret_token, char *err, size_t err_size);

const char *role_name(enum api_role role);
/* The role that a line begins with, if a blank follows. `ret_token`: the rest of the line. */
enum api_role role_of_line(const char *line, const char **ret_token);

#endif
