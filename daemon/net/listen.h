/*
 * listen.h - listening sockets.
 */
#ifndef COORDFS_DAEMON_NET_LISTEN_H
#define COORDFS_DAEMON_NET_LISTEN_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

/* Split "HOST:PORT" or "[HOST]:PORT". The host is copied; the port points into `text`. -EINVAL: the
 * text is neither. */
int listen_split(const char *text, char *ret_host, size_t host_size, const char **ret_port);
/* Listen at "HOST:PORT" or "[HOST]:PORT". Returns a descriptor, or a negative errno with one
 * sentence in `err`. */
int listen_open(const char *addr, char *err, size_t err_size);
/* The name has both an IPv4 and an IPv6 address of this machine, and only one is used. */
#define LISTEN_ONE_FAMILY 1
/* Choose where to listen if others reach this node at `addr`. That is `addr` itself, or all
 * addresses if this machine does not have it, as behind a router, or if it is 127.0.1.1, which
 * Debian's installer gives to the machine's name. If the former process has passed on a socket with
 * this port, that socket's address is chosen.
 * Returns 0, a negative errno, or LISTEN_ONE_FAMILY. */
int listen_choose(const char *addr, char *ret_addr, size_t size, char *err, size_t err_size);
/* The same if the user has also asked to listen at `addr`: an address that this machine lacks is
 * kept, so that listen_open() fails. */
int listen_choose_given(const char *addr, char *ret_addr, size_t size, char *err, size_t err_size);
/* As listen_choose(), but without a lookup: `found` is one of the addresses of `addr`. true: it is
 * chosen; false: all addresses are, unless a further one is. */
bool listen_choose_found(
	const char *addr, const struct sockaddr_storage *found, char *ret_addr, size_t size);
struct listen_found {
	struct sockaddr_storage at[96]; /* as many as a lookup gives (lookup.h) */
	size_t n;
};
/* As listen_choose(), but without a lookup: `found` has all addresses of `addr`, at least one. */
int listen_choose_among(const char *addr, struct listen_found *found, char *ret_addr, size_t size);
/* Does listen_choose() lead to an address that other machines cannot reach? */
bool listen_is_local(const char *addr);
/* At start-up: block until the address resolves, or a lookup fails after a minute. */
void listen_await_name(const char *addr);
int listen_at(const struct sockaddr *addr, socklen_t len);

/* --- sockets that stay open for the next process (daemon/supervision/restart.h) --------------- */

/* Returns the socket on which the former process has listened at `at`, the address or path as
 * given. -ENOENT: there is none. */
int listen_inherited(const char *at);
/* Has the former process passed on a socket with the port of `addr`? */
bool listen_inherits_port(const char *addr);
/* This process listens there: listen_each() passes it on. listen_open() does both by itself. */
void listen_note(const char *at, int fd);
/* This socket is about to be closed. */
void listen_forget(int fd);
void listen_each(void (*fn)(void *arg, const char *at, int fd), void *arg);
/* The former process has passed this one on. */
void listen_inherit(const char *at, int fd);

#endif
