/*
 * author.h - the author of a command, and authors in messages and log lines.
 *
 * A member is believed, also about a change that it stores for another machine. A client is
 * believed only about its user: the machine is that of its session, and the token that of its link.
 */
#ifndef COORDFS_STATE_AUTHOR_H
#define COORDFS_STATE_AUTHOR_H

#include "include/coordfs/author.h"
#include "include/coordfs/trace.h"
#include "core/author_json.h"
#include "core/state/state.h"

/* Of the command that is being applied; all zeros if that has no session. Of a ValueWrite with
 * `end`, it is the last writer. A thin state knows only the machine that has sent the command. */
struct core_author state_author(const struct state *s);
/* What counts of the author that the machine `sender` has named. `claimed` may be NULL.
 * `client_token`: that of the sender's link, if the sender is a client. */
struct core_author author_vouched(const struct state *s, uint64_t sender, const char *client_token,
	const Wire__Author *claimed);
/* Can the author of such a command be asked for? The leader then adds the token of a client. */
bool command_has_author(const Wire__Command *cmd);

/* Returns `ret_wire`, which borrows the texts. */
Wire__Author *author_to_wire(const struct core_author *from, Wire__Author *ret_wire);
/* Accepts NULL, and cuts texts that are too long. */
struct core_author author_from_wire(const Wire__Author *w);
bool author_equal(const struct core_author *a, const struct core_author *b);

struct author_text {
	char text[TRACE_NAME_BYTES(sizeof(struct core_author))];
};

/* For a log line: node, host and token, and the other fields if they are set. */
struct author_text author_text(const struct core_author *a);

#endif
