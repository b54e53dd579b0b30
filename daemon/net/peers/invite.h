/*
 * invite.h - tokens that let a new machine learn the cluster's secret.
 *
 *   bytes  4                  14     15
 *          time of its end    proof  cluster
 *
 * The proof is a MAC whose key is made from the cluster's secret. So each node recognises the
 * tokens of all others, and no node has to remember any. `cluster` names the certificate authority
 * of the cluster, by which the new machine recognises the nodes. The text is base64url.
 *
 * Happy path: the new machine gets the authority's certificate from a node that it cannot trust yet
 * (GET /authority/CLUSTER), and compares it with the token. Then it connects again, trusts only
 * nodes with certificates of this authority, shows the token, and gets the secret (GET /secret).
 * Failures: both sides say why. A token is shown only to nodes of its own cluster.
 */
#ifndef COORDFS_DAEMON_NET_PEERS_INVITE_H
#define COORDFS_DAEMON_NET_PEERS_INVITE_H

#include "daemon/net/peers/ask.h"

#define INVITE_CHARS (24 + TLS_CLUSTER_CHARS)

#define INVITE_AUTHORITY "/authority/"
#define INVITE_SECRET "/secret"

enum invite_fault {
	INVITE_GOOD,
	INVITE_MALFORMED, /* cut off, or something else */
	INVITE_FOREIGN,   /* of another cluster */
	INVITE_FORGED,    /* not made with this cluster's secret */
	INVITE_EXPIRED,
};

/* `end_s`, `now_s`: seconds since 1970, by the clock of the node. */
void invite_make(const struct tls *t, uint32_t end_s, char ret_token[INVITE_CHARS + 1]);
enum invite_fault invite_check(const struct tls *t, const char *token, uint64_t now_s);
/* The cluster of a token, within its text. NULL: the text is no token. */
const char *invite_cluster(const char *token);

/* On the new machine: ask the node at `through` for the cluster's secret, which is the body of the
 * answer; blocks. Returns 0 or a negative errno, with one sentence in `err`. */
int invite_accept(const char *through, const char *token, struct asked *ret_secret, char *err,
	size_t err_size);

#endif
