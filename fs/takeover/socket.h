/*
 * socket.h - DIR/guard.sock: the socket through which a guard hands /dev/fuse and the journal to
 * the next coordd.
 *
 * The guard sends both descriptors to each client. Both sides refuse a process of another user.
 */
#ifndef COORDFS_GUARD_SOCKET_H
#define COORDFS_GUARD_SOCKET_H

#include <stdbool.h>

struct guard_fds {
	int mount;
	int journal;
};

/* Returns a listening socket for the guard, in place of any earlier one, or -errno. */
int guard_socket_open(const char *dir);
/* Closes the socket and removes its file. */
void guard_socket_close(const char *dir, int listener);
/* Answers one client, if there is one. Does not block. */
void guard_socket_serve(int listener, const struct guard_fds *fds);
/* Gets the descriptors of a guard, which the caller then owns. False: no guard of this user answers
 * on the socket. */
bool guard_socket_fetch(const char *dir, struct guard_fds *ret_fds);

#endif
