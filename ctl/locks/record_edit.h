/*
 * record_edit.h - changes a record of `--once-per` or cron: a read, and a write that names the
 * version that was read.
 */
#ifndef COORDFS_CTL_LOCKS_RECORD_EDIT_H
#define COORDFS_CTL_LOCKS_RECORD_EDIT_H

#include "ctl/http/client.h"

/* Arbitrary: longer than an election, or a restart of the node. */
#define RECORD_ASK_MAX_MS 30000u
#define RECORD_LOST_MAX_MS 1000u /* the same after a loss: the node is probably away */

/* With this mode, nothing is written into a value that another user has made first. */
#define RECORD_PRIVATE "0600"

struct record_edit {
	struct call
		call; /* for both requests: the timing, and a body with the key, which is freed */
	/* Returns the new text, which is freed; NULL: nothing is written. `text` NULL: there is no
	 * such value. */
	char *(*change)(void *arg, const char *text);
	void *arg;
	const char *mode;     /* of a new value; NULL: all may read it */
	const char *dir_mode; /* of a new directory */
	const char *after;    /* as in /cache/write; NULL: none */
	bool writes;          /* is set if the answer is that of the write */
};

/* Make one try, and give its last answer. false: try again, as an answer is missing, or another
 * write came first. */
bool record_edit(struct client *c, struct record_edit *e, struct answer *ret_answer);

#endif
