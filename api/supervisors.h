/*
 * supervisors.h - ends the command of `coordctl lock run` or `queue run` if its supervisor is
 * paused.
 *
 * Each renewal promises a lock or a message for some time, and nothing gives it to another holder
 * earlier: not the ttl, a forced release, a queue's timeout, a stop or a lost session. A supervisor
 * that runs kills its command before that time is over (ctl/run/lease.h). So a command that is
 * still there at the last moment has a paused supervisor, and this node kills it.
 *
 * The journal has the promises, so that a successor keeps them.
 */
#ifndef COORDFS_API_SUPERVISORS_H
#define COORDFS_API_SUPERVISORS_H

#include "api/internal.h"

/* The answer to `r` promises a hold for `lease_ms`, and for no longer than `limit_ms` whatever was
 * promised before; UINT64_MAX: no limit. `hold`: the owner of a lock, or the id of a message. Does
 * nothing if the caller is no process of this machine. */
void supervisor_renewed(struct api *a, const struct http_request *r, uint64_t hold,
	uint64_t lease_ms, uint64_t limit_ms);
/* The hold ends. Kills the command if that is overdue. */
void supervisor_end(struct api *a, uint64_t hold);

void supervisors_open(struct api *a);
/* Leaves the journal as it is. Call this before the holds are freed. */
void supervisors_close(struct api *a);

#endif
