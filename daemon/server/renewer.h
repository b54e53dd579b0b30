/*
 * renewer.h - renews the predecessor's lease while a server starts and has no loop yet.
 *
 * A large node reads its snapshot and its log for longer than a lease lasts. Once a start turns out
 * to be slow, a thread dials the other members, and sends keep-alives for the predecessor's
 * session, which only the leader answers. It drops all other frames, so to Raft the node is still
 * down. It stores each new end of the lease in the journal, where the guard reads it.
 *
 * The only voter has nobody to ask. But it is the next leader, whose timers start at its election,
 * so the lease of such a node just does not run. Until it has read its log, it knows from the
 * journal that it is the only one.
 *
 * The thread renews only while the starting thread uses the processor, and for ten minutes at most:
 * a start that hangs loses the locks. A lease that has run out is not renewed.
 */
#ifndef COORDFS_DAEMON_SERVER_RENEWER_H
#define COORDFS_DAEMON_SERVER_RENEWER_H

#include "daemon/disk/identity.h"
#include "daemon/server/server.h"

struct renewer;

/* Returns NULL if there is no lease to renew. Borrows the first two until renewer_free(). */
struct renewer *renewer_new(
	const struct server_options *o, const struct identity *identity, const char *secret);
/* The newest configuration that is known so far. `alone`: no other node can lead. Accepts NULL, as
 * does the next one. */
void renewer_set_members(struct renewer *r, const struct raft_config *members, bool alone);
/* Waits for the thread, and closes its channels. Returns the end of the lease. */
uint64_t renewer_free(struct renewer *r);
/* The present end of the lease. If it is before a time that the caller has read earlier, it is
 * final. */
uint64_t renewer_end_ms(struct renewer *r);

#endif
