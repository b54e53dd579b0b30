/*
 * author.h - the author of the present call of a front-end, and its way into a command.
 */
#ifndef COORDFS_BASE_AUTHOR_H
#define COORDFS_BASE_AUTHOR_H

#include "core/state/author.h"

struct node;

/* This machine, with the user or the token of CORE_ACT_AS() if there is one. */
struct core_author author_of_call(const struct node *n);
/* Another machine, with its token if it is a client. `claimed`: as in author_vouched(). */
struct core_author author_of_sender(
	const struct node *n, uint64_t sender, const Wire__Author *claimed);

/* Name the author in the command, which then points into `author` and `ret_wire`. */
void author_put(const struct node *n, const struct core_author *author, Wire__Command *command,
	Wire__Author *ret_wire);
/* The same for the author of CORE_ACT_AS(), if there is one. */
void author_stamp(const struct node *n, Wire__Command *command, Wire__Author *ret_wire);

#endif
