/*
 * predecessor.h - what this process inherits from the node's previous one, however that has ended:
 * the journal, and perhaps the mount. See docs/internals/takeover.md.
 */
#ifndef COORDFS_DAEMON_SUPERVISION_PREDECESSOR_H
#define COORDFS_DAEMON_SUPERVISION_PREDECESSOR_H

#include "api/saved.h"
#include "daemon/config/options.h"
#include "fs/takeover/holders.h"

struct inheritance {
	Wire__SavedProcess *process; /* owned: from restart_inherit(); NULL: none, or it is over */
	/* Set by inheritance_find(). */
	char *dir;                      /* owned; absolute */
	struct journal *journal;        /* owned */
	struct holders *holders;        /* owned */
	struct predecessor predecessor; /* its arrays are owned */
	int fuse_fd;                    /* with `predecessor.takeover` and a mount */
	bool guard_has_mount;           /* without: see struct fs_options */
	bool was_sole_voter;            /* as in struct server_options */
	bool has_lease;                 /* this process has had one */
	bool warned;                    /* that the journal is full */
};

/* For the node, which may use it after inheritance_find(). */
struct journal_env inheritance_env(struct inheritance *i);
struct api_journal inheritance_api_journal(struct inheritance *i);
/* Opens or makes the journal, and decides whether this process takes over. Call this when the
 * directory is claimed: then the predecessor has ended. -errno: there is no memory. */
int inheritance_find(struct inheritance *i, const struct options *o);
/* By clock_boot_ms(): the end of the predecessor's lease, as renewed so far; 0: it is lost. Any
 * thread may call this. */
uint64_t inheritance_lease_end_ms(void *inheritance);
/* Call this at the end of each turn, with server_is_sole_voter(). */
void inheritance_note_voters(struct inheritance *i, bool is_sole_voter);
/* The node and its front-ends have taken over, or have signalled the holders. */
void inheritance_taken_over(struct inheritance *i);
/* Call this at the end of each turn after that, or if there is no takeover. */
void inheritance_turn(struct inheritance *i, const struct tracer *trace);
/* The process ends: removes the journal, unless a successor needs it. */
void inheritance_remove_if_unneeded(struct inheritance *i);
/* The same after a clean stop, which also frees everything. */
void inheritance_close(struct inheritance *i);

/* coordd --guard DIR: starts a guard in the background for a coordd that has ended. Returns the
 * exit status. */
int inheritance_guard(const char *dir);

#endif
