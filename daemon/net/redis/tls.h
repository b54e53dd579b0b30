/*
 * tls.h - TLS for a connection to Redis (rediss://), on GnuTLS. It reads from and writes to memory;
 * link.c has the socket.
 */
#ifndef COORDFS_DAEMON_NET_REDIS_TLS_H
#define COORDFS_DAEMON_NET_REDIS_TLS_H

#include <stdbool.h>

#include "core/wire.h"

/* Paths of files in PEM. */
struct redis_tls_files {
	const char *authority;   /* NULL: those that the system trusts */
	const char *certificate; /* for a server that demands one; NULL: none */
	const char *key;         /* of `certificate` */
};

struct redis_trust;
struct redis_tls;

/* Can the files be used? If not, `err` gets one sentence. */
bool redis_tls_files_check(const struct redis_tls_files *files, char *err, size_t err_size);
/* A file that cannot be used counts as empty. */
struct redis_trust *redis_trust_new(const struct redis_tls_files *files);
/* A server must have a certificate for its own host, or for one that was added: clusters and
 * Sentinels name their servers by IP address. */
void redis_trust_add_host(struct redis_trust *t, const char *host);
/* The Unix time in ms at which the own certificate expires; 0: there is none. Accepts NULL. */
uint64_t redis_trust_end(const struct redis_trust *t);
/* Replace `*trust` by what the files have now. false: nothing has changed, and `err` says why. */
bool redis_trust_renew(struct redis_trust **trust, const struct redis_tls_files *files, char *err,
	size_t err_size);
void redis_trust_unref(struct redis_trust *t);

/* Begin a handshake with `host`. All bytes for the server are appended to `out`. `out` is
 * borrowed; the session keeps a reference to `trust`. */
struct redis_tls *redis_tls_new(struct redis_trust *trust, const char *host, struct wire_buf *out);
void redis_tls_free(struct redis_tls *t);

/* Take bytes from the server, and append their content to `plain`. Returns NULL, or why the
 * connection must end, as a text that `t` owns. */
const char *redis_tls_feed(
	struct redis_tls *t, const void *data, size_t len, struct wire_buf *plain);
/* Is the handshake complete? */
bool redis_tls_is_open(const struct redis_tls *t);
/* Once it is open. false: the connection must end. */
bool redis_tls_send(struct redis_tls *t, const void *data, size_t len);

#endif
