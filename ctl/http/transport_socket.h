/*
 * transport_socket.h - the transport to a node's Unix socket. It does without libcurl, because
 * loading that takes several times as long as a whole call of coordctl.
 */
#ifndef COORDFS_CTL_HTTP_TRANSPORT_SOCKET_H
#define COORDFS_CTL_HTTP_TRANSPORT_SOCKET_H

#include "common/transport.h"

/* All transfers of this transport must name the same socket. */
struct transport *transport_socket_new(void);

#endif
