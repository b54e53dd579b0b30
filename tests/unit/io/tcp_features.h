/*
 * tcp_features.h - asks for two features of Linux's TCP that gVisor lacks. See tests/unit/needs.h.
 */
#ifndef COORDFS_TESTS_TCP_FEATURES_H
#define COORDFS_TESTS_TCP_FEATURES_H

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include "common/files.h"
#include "include/coordfs/util.h"
#include "tests/unit/needs.h"

#define CORKED_DATA "a TCP that sends corked data, for HTTPS"

/* Returns a socket that is connected to *ret_peer. */
static inline int tcp_pair(int *ret_peer)
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	CLEANUP(closep) int listener = socket(AF_INET, SOCK_STREAM, 0);
	const int fd = socket(AF_INET, SOCK_STREAM, 0);
	socklen_t len = sizeof at;

	assert_int_equal(bind(listener, (struct sockaddr *)&at, len), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &len), 0);
	assert_int_equal(connect(fd, (struct sockaddr *)&at, len), 0);
	*ret_peer = accept(listener, NULL, NULL);
	return fd;
}

/* libmicrohttpd ends an answer over TLS with these calls. */
static inline bool tcp_sends_corked_data(void)
{
	CLEANUP(closep) int peer = -1;
	CLEANUP(closep) int fd = tcp_pair(&peer);
	const int on = 1;

	assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on), 0);
	assert_int_equal(write(fd, "", 1), 1);
	assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
	return poll(&(struct pollfd){.fd = peer, .events = POLLIN}, 1, 5000) != 0;
}

static inline bool tcp_can_disconnect(void)
{
	const struct sockaddr none = {.sa_family = AF_UNSPEC};
	CLEANUP(closep) int peer = -1;
	CLEANUP(closep) int fd = tcp_pair(&peer);

	return connect(fd, &none, sizeof none) == 0;
}

#endif
