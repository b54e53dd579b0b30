/*
 * author.c - see author.h.
 */
#include "core/base/author.h"

#include "core/base/base.h"

void core_acting_begin(struct core_acting *a)
{
	struct node *n = node_of_core(a->core);

	a->author.node = n->o.raft.id;
	a->former = n->acting;
	n->acting = &a->author;
}

void core_acting_end(struct core_acting *a)
{
	node_of_core(a->core)->acting = a->former;
}

struct core_author author_of_call(const struct node *n)
{
	struct core_author a = n->acting != NULL ? *n->acting : (struct core_author){0};
	const size_t len = strnlen(n->o.host, CORE_HOST_MAX);

	a.node = n->o.raft.id;
	memcpy(a.host, n->o.host, len);
	a.host[len] = '\0';
	return a;
}

struct core_author author_of_sender(
	const struct node *n, uint64_t sender, const Wire__Author *claimed)
{
	const struct core_token *t = n->token_of(n, sender);

	return author_vouched(n->state, sender, t != NULL ? t->name : "", claimed);
}

void author_put(const struct node *n, const struct core_author *author, Wire__Command *command,
	Wire__Author *ret_wire)
{
	command->author = author_to_wire(author, ret_wire);
	if (author->node == n->o.raft.id) { /* the session names the machine */
		ret_wire->node = 0;
		ret_wire->host = NULL;
	}
}

void author_stamp(const struct node *n, Wire__Command *command, Wire__Author *ret_wire)
{
	if (n->acting != NULL) {
		author_put(n, n->acting, command, ret_wire);
	}
}
