/*
 * secret.h - comparing secrets with one that a client sent.
 */
#ifndef COORDFS_DAEMON_NET_SECRET_H
#define COORDFS_DAEMON_NET_SECRET_H

#include <stdbool.h>

/* `secrets`: one, or several with newlines between them. Is `given` one of them? NULL: no.
 *
 * The time taken depends only on the length of `given`, so response times do not reveal a secret
 * byte by byte. */
bool secret_among(const char *secrets, const char *given);

#endif
