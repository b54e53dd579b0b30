/*
 * series.h - lets one keeper supervise several commands, one after the other.
 *
 * A new keeper costs more than a brief command. So a keeper waits for the next command if the last
 * one was brief, has succeeded, and has left no process behind. Each command still has its own
 * process group and lease. It gets the empty cgroup of the last one, and shares a witness with
 * others while it is brief (witness.h).
 *
 * A keeper takes commands only during its first second. So an idle worker has no keeper, and
 * commands soon inherit a change of coordctl's priority, limits or cgroup.
 *
 * coordctl and a waiting keeper may both end the wait. An atomic exchange of the keeper's progress
 * decides between them: KEEPER_WAITS becomes KEEPER_SUPERVISES for a command, or KEEPER_DONE.
 */
#ifndef COORDFS_CTL_RUN_SERIES_H
#define COORDFS_CTL_RUN_SERIES_H

#include "ctl/run/keeper.h"

/* In coordctl: pass `s->job` to the keeper of the last command. false: that keeper does not wait,
 * or cannot take this job; it ends when the link is closed. */
bool series_hand_over(struct keeper_setup *s);

/* In the keeper: close the descriptors of `s->job`, report that the command is done, and wait for
 * the next job until `until_ms`. false: none has come, and the keeper must end. */
bool series_await(struct keeper_setup *s, uint64_t until_ms);

#endif
