/*
 * ask.h - one blocking HTTP request to any node, for programs without a loop. It loads libcurl,
 * so the process of a running node does not call it.
 */
#ifndef COORDFS_DAEMON_NET_PEERS_ASK_H
#define COORDFS_DAEMON_NET_PEERS_ASK_H

#include <netinet/in.h>

#include "daemon/net/peers/tls.h"

struct ask {
	const struct tls *tls; /* NULL: trust any server, and prove nothing */
	const char *host_port;
	const char *method;
	const char *path;
	const char *body;  /* NULL: none */
	const char *token; /* for the header Authorization; NULL: none */
};

struct asked {
	char *body;                  /* owned */
	char from[INET6_ADDRSTRLEN]; /* the address that this machine has used */
};

/* Returns the HTTP status, or a negative errno with one sentence in `err`. */
int ask_node(const struct ask *ask, struct asked *ret_asked, char *err, size_t err_size);

#endif
