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

/* A record of the journal. Times are by clock_boot_ms(). */
struct saved_supervisor {
	uint64_t seen_ms; /* the last renewal */
	uint64_t kill_ms;
	uint64_t late_ms;    /* without a renewal, the supervisor ends its command about then */
	uint64_t limit_ms;   /* `kill_ms` is never later */
	uint64_t longest_ms; /* of its leases */
	uint32_t pid;
	uint32_t uid;
};

/* The answer to `r` promises a hold for `lease_ms`, and for no longer than `limit_ms` whatever was
 * promised before; UINT64_MAX: no limit. `hold`: the owner of a lock, or the id of a message. Does
 * nothing if the caller is no process of this machine. */
void supervisor_renewed(struct api *a, const struct http_request *r, uint64_t hold,
	uint64_t lease_ms, uint64_t limit_ms);
/* The start socket has told the supervisor that the node's lease lasts for `lease_ms`. */
void supervisor_extend(struct saved_supervisor *s, uint64_t now_ms, uint64_t lease_ms);
/* The hold ends. Kills the command if that is overdue. */
void supervisor_end(struct api *a, uint64_t hold);

/* Has the predecessor kept the records of the journal up to date? */
bool supervisors_are_current(const struct api_journal *j);
void supervisors_open(struct api *a);
/* Leaves the journal as it is. Call this before the holds are freed. */
void supervisors_close(struct api *a);

#endif
