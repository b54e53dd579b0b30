/*
 * guard.h - the guard: a small process that signals the holders of locks when coordd cannot.
 *
 * Only coordd knows that its node has lost its session, and tells the holders
 * (locks/lost_signal.h). If coordd hangs or was killed, the guard does that, after the end of the
 * lease and before another node can be granted the locks. It is coordd's program under another name
 * (GUARD_NAME), so there is no second file to install.
 *
 *   coordd:  keeper.c starts the guard, and another one if it ends; locks/ notes holders in table.c
 *   guard:   guard.c waits for the end of the lease (guard_decide() in table.c)
 *
 * The guard also keeps /dev/fuse open. So if coordd is killed, the mount stays until the end of the
 * lease, and a coordd that is started by then takes it over (socket.h, former.h).
 */
#ifndef COORDFS_GUARD_H
#define COORDFS_GUARD_H

#include <signal.h>

#define GUARD_NAME "coordd-guard" /* argv[0], and the command in /proc: at most 15 bytes */

/* Has a guard whose coordd has ended tell the holders at once, and end. */
#define GUARD_GIVES_UP SIGUSR1

/* Runs the guard. Its arguments are GUARD_NAME, the data directory, and descriptors: of the table,
 * of one end of a pair of sockets whose other end coordd has, of /dev/fuse, and of what coordd
 * leaves (legacy.h). It keeps the last two for the next coordd. Before the first signal, `lost`
 * gets a copy of the directory on another thread, and must see to it that no process resumes the
 * session. Returns the exit status. */
int guard_main(int argc, char **argv, void (*lost)(void *dir));

#endif
