/*
 * author_fixture.h - notes the author of each change of a value that node 3 applies.
 */
#ifndef TESTS_AUTHOR_FIXTURE_H
#define TESTS_AUTHOR_FIXTURE_H

#include "tests/unit/node/node_fixture.h"

#include "core/node/internal.h"

static struct {
	void (*applied)(void *ctx, const struct applied_command *c); /* of the node */
	struct core_author author;                                   /* of the last change */
	uint64_t sender;
	int op;
} noted;

static inline void note_author(void *ctx, const struct applied_command *c)
{
	const struct node *n = ctx;

	if (c->status == ST_OK && command_has_author(c->command)) {
		noted.author = state_author(n->state);
		noted.sender = c->node;
		noted.op = (int)c->command->op_case;
	}
	noted.applied(ctx, c);
}

static inline void note_authors(struct world *w)
{
	struct node *n = node_at(w, 3);

	memset(&noted, 0, sizeof noted);
	noted.applied = n->own->hooks.applied;
	n->own->hooks.applied = note_author;
	state_set_hooks(n->state, &n->own->hooks);
}

/* The last change is a command of this kind, and has this author. */
#define assert_noted(KIND, ...)                                                                    \
	do {                                                                                       \
		assert_int_equal(noted.op, WIRE__COMMAND__OP_##KIND);                              \
		assert_string_equal(author_text(&noted.author).text,                               \
			author_text(&(struct core_author){__VA_ARGS__}).text);                     \
	} while (0)

#endif
