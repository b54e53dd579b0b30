/*
 * socket.h - DIR/guard.N.sock: the socket through which a guard hands /dev/fuse and the journal
 * (legacy.h) to the next coordd.
 *
 * Each coordd takes the lowest number on which no guard listens, because the guard of its
 * predecessor lives on until the takeover is complete. The guard sends both descriptors to each
 * client. Both sides refuse a process of another user.
 */
#ifndef COORDFS_GUARD_SOCKET_H
#define COORDFS_GUARD_SOCKET_H

#include <stdbool.h>

/* Limit of the guards of one node. Arbitrary: a guard lives on for one lease at most. */
#define GUARDS_MAX 16u

struct guard_fds {
	int mount;
	int journal;
};

/* Returns a listening socket for the guard, or -errno. */
int guard_socket_open(const char *dir, unsigned *ret_number);
/* Closes the socket and removes its file. */
void guard_socket_close(const char *dir, unsigned number, int listener);
/* Answers one client, if there is one. Does not block. */
void guard_socket_serve(int listener, const struct guard_fds *fds);
/* Gets the descriptors of a guard, which the caller then owns. False: no guard of this user answers
 * on the socket. */
bool guard_socket_fetch(const char *dir, unsigned number, struct guard_fds *ret_fds);

#endif
