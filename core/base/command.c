/*
 * command.c - see command.h.
 */
#include <utlist.h>

#include "core/base/base.h"

static const struct stored_thing nothing;

static void decide(struct node *n, struct command *c, enum status st, uint64_t result)
{
	DL_DELETE(n->commands.sent, c);
	c->status = st;
	c->result = result;
	if (st == ST_OK) {
		c->stored = nothing; /* the state refers to it */
	}
	DL_APPEND(n->commands.decided, c);
}

static struct command *command_new(
	struct node *n, const struct stored_thing *stored, command_fn *done, void *arg)
{
	struct command *c = xcalloc(1, sizeof *c);

	c->stored = stored != NULL ? *stored : nothing;
	c->done = done;
	c->arg = arg;
	DL_APPEND(n->commands.sent, c);
	return c;
}

static struct command *submit(struct node *n, struct command *c, const void *packed, size_t len)
{
	c->incarnation = n->lease.incarnation;
	c->seq = submit_packed(n, c->stored.number, packed, len);
	return c;
}

struct command *command_send(struct node *n, const struct stored_thing *stored, const void *packed,
	size_t len, command_fn *done, void *arg)
{
	struct command *c = command_new(n, stored, done, arg);

	if (n->now_ms < n->no_space_ms) {
		decide(n, c, ST_NO_SPACE, 0);
		return c;
	}
	return submit(n, c, packed, len);
}

struct command *command_send_reserved(
	struct node *n, const void *packed, size_t len, command_fn *done, void *arg)
{
	return submit(n, command_new(n, NULL, done, arg), packed, len);
}

static bool any_refers(const struct command *list, const struct stored_thing *thing)
{
	const struct command *c;

	DL_FOREACH (list, c) {
		if (c->stored.number == thing->number &&
			c->stored.incarnation == thing->incarnation) {
			return true;
		}
	}
	return false;
}

bool commands_store(const struct node *n, const struct stored_thing *thing)
{
	return any_refers(n->commands.sent, thing) || any_refers(n->commands.decided, thing);
}

/* Commands are applied in the order in which they were submitted, so this is the oldest or none. */
void commands_result(
	struct node *n, uint64_t incarnation, uint64_t seq, enum status st, uint64_t result)
{
	struct command *c = n->commands.sent;

	if (c != NULL && c->incarnation == incarnation && c->seq == seq) {
		decide(n, c, st, result);
	}
}

/* An empty push takes the place of the command: the session's later commands need its number. */
void commands_no_space(struct node *n, struct pending *p)
{
	Wire__QueuePush empty = WIRE__QUEUE_PUSH__INIT;
	struct command *c, *next;

	DL_FOREACH_SAFE (n->commands.sent, c, next) {
		if (c->incarnation == n->lease.incarnation && c->seq == p->seq) {
			submit_replace(n, p, WIRE_COMMAND(QUEUE_PUSH, queue_push, &empty));
			decide(n, c, ST_NO_SPACE, 0);
		}
	}
}

/* The log may have the commands. If it refuses one later, the sweep finds what is in the store. */
void commands_session_lost(struct node *n)
{
	struct command *c;

	DL_FOREACH (n->commands.sent, c) {
		c->stored = nothing;
	}
}

void commands_session_event(struct node *n)
{
	const struct session *s = state_session_of_node(n->state, n->o.raft.id);
	struct command *c, *next;

	DL_FOREACH_SAFE (n->commands.sent, c, next) {
		if (s == NULL || s->incarnation != c->incarnation) {
			decide(n, c, ST_STALE, 0);
		}
	}
}

/* If the session has ended within the snapshot, the outcomes are unknown; if it lives, the state
 * has them. */
void commands_restored(struct node *n)
{
	const struct session *s = state_session_of_node(n->state, n->o.raft.id);
	struct command *c, *next;

	DL_FOREACH_SAFE (n->commands.sent, c, next) {
		bool known = s != NULL && s->incarnation == c->incarnation;
		const struct outcome *o = known ? state_outcome(s, c->seq) : NULL;

		if (o != NULL) {
			decide(n, c, o->status, o->token);
		} else if (!known || c->seq <= s->last_seq) {
			c->stored = nothing;
			decide(n, c, ST_LOST, 0);
		}
	}
}

bool commands_are_answered(const struct node *n)
{
	return n->commands.sent == NULL && n->commands.decided == NULL;
}

/* Not ST_SHUTDOWN, which promises that nothing was done: the log may have the commands. */
void commands_shutdown(struct node *n)
{
	commands_session_lost(n);
	while (n->commands.sent != NULL) {
		decide(n, n->commands.sent, ST_TIMEOUT, 0);
	}
}

bool commands_answer(struct node *n)
{
	bool any = n->commands.decided != NULL;
	struct command *c;

	while ((c = n->commands.decided) != NULL) {
		DL_DELETE(n->commands.decided, c);
		c->done(n, c->arg, c);
		free(c);
	}
	return any;
}

void commands_fini(struct node *n)
{
	LIST_FREE(n->commands.sent);
	LIST_FREE(n->commands.decided);
}
