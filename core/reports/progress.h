/*
 * progress.h - the members that are catching up with the log, and how far they have come.
 *
 * The leader knows that, and core/node/health.c tells all other nodes.
 */
#ifndef COORDFS_PROGRESS_H
#define COORDFS_PROGRESS_H

#include "core/base/base.h"

void progress_init(struct node *n);
void progress_fini(struct node *n);
/* On the leader: measure the members. Call this about once a second. */
void progress_measure(struct node *n);
/* Fill in what this node has measured, borrowed until the next measurement. Returns the number. */
size_t progress_to_wire(const struct node *n, Wire__Progress *ret_list[RAFT_SERVERS_MAX]);
/* Take the list of `w->node`, if that is the leader. It counts until `until_ms`. */
void progress_from_wire(struct node *n, const Wire__Health *w, uint64_t until_ms);
/* NULL: the member is not known to be catching up. */
const Wire__Progress *progress_of(const struct node *n, uint64_t member);
/* Has the member made no progress for longer than any step takes? */
bool progress_has_stopped(const Wire__Progress *w);
/* The last entry that was committed some seconds ago, and that each member should have by now. */
uint64_t progress_due_index(const struct node *n);

#endif
