/*
 * tls.h - what a node proves itself with: certificates that are made from the cluster's secret.
 *
 * The secret is stretched to the private key of a certificate authority, which is the same on all
 * nodes and exists only in their memory. Each process signs a certificate for a new key of its own.
 * So a certificate of this authority proves that its owner knows the secret, and the secret itself
 * is never sent.
 *
 * These keys are Ed25519, which browsers do not accept. For browsers there is a second authority
 * and certificate, with ECDSA. Nodes do not trust that authority.
 */
#ifndef COORDFS_DAEMON_NET_PEERS_TLS_H
#define COORDFS_DAEMON_NET_PEERS_TLS_H

#include <curl/curl.h>
#include <stddef.h>
#include <stdint.h>

#include "api/httpd/httpd.h"

#define TLS_SEED_BYTES 32
#define TLS_CLUSTER_BYTES 15u
#define TLS_CLUSTER_CHARS 20u /* in base64 */

/* Texts in PEM. */
struct tls {
	char *authority;   /* owned: the authority's certificate, which is the same on all nodes */
	char *certificate; /* owned; NULL: of a guest */
	char *key;         /* owned: of `certificate` */
	/* The same three for browsers; owned. NULL: this process is only a client. */
	char *browser_authority;
	char *browser_certificate;
	char *browser_key;
	/* A hash of the authority's public key, in base64url. */
	char cluster[TLS_CLUSTER_CHARS + 1];
	uint8_t invite_key[32]; /* for invitations: see invite.h */
};

/* `secret` may have several lines. The first one signs this node's certificate; certificates of all
 * are accepted, and `authority` has one for each.
 *
 * `hosts` are the names and addresses at which others reach this node, with commas. NULL: this
 * process is only a client. -EIO: GnuTLS refused, with its reason in `err`. */
int tls_init(struct tls *t, const char *secret, const char *hosts, char *err, size_t err_size);
/* For a machine that does not know the secret yet: `authority` claims to be the certificate of
 * `cluster`, but comes from anybody. -EACCES: it is not. */
int tls_init_guest(struct tls *t, const char *authority, const char *cluster);
/* The stretched secret, TLS_SEED_BYTES long, which the next process would need a tenth of a second
 * to compute (daemon/supervision/restart.h): tls_init() uses it if the secret is the same.
 * Borrowed until the next tls_init(), which may run in a thread: see peers_are_renewing(). NULL:
 * none. */
const uint8_t *tls_seed(const char **ret_secret);
void tls_inherit(const char *secret, const uint8_t *seed);
/* `t` may be zero. */
void tls_fini(struct tls *t);

/* The same texts for a server. */
struct httpd_tls tls_shown(const struct tls *t);

/* Let a transfer prove itself with `t`, and accept only servers that do the same. libcurl must be
 * loaded. */
CURLcode tls_use(const struct tls *t, CURL *easy);

#endif
