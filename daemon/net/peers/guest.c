/*
 * guest.c - answers machines that have a token instead of the cluster's secret: see invite.h.
 */
#include <microhttpd.h>

#include "daemon/net/peers/internal.h"
#include "daemon/net/peers/invite.h"

static const struct refusal bad_tokens[] = {
	[INVITE_MALFORMED] = {MHD_HTTP_FORBIDDEN, "bad_token",
		"the token is not whole: copy all of it"},
	[INVITE_FOREIGN] = {MHD_HTTP_FORBIDDEN, "bad_token",
		"the token is of another cluster: run 'coordctl token' on a node of this one"},
	[INVITE_FORGED] = {MHD_HTTP_FORBIDDEN, "bad_token",
		"no node of this cluster has made the token: was it copied without a mistake?"},
	[INVITE_EXPIRED] = {MHD_HTTP_FORBIDDEN, "bad_token",
		"the token has expired: run 'coordctl token' on a node for a new one"},
};

static const struct refusal no_time = {MHD_HTTP_SERVICE_UNAVAILABLE, "no_majority",
	"this node has not reached a majority since its start: try again, or ask another node"};

/* The cluster that the guest asks for; NULL: it asks for the secret. */
static const char *cluster_in(const char *path)
{
	static const char prefix[] = INVITE_AUTHORITY;

	return strncmp(path, prefix, sizeof prefix - 1) == 0 ? path + sizeof prefix - 1 : NULL;
}

bool guest_may_ask(const char *path)
{
	return cluster_in(path) != NULL || strcmp(path, INVITE_SECRET) == 0;
}

const struct refusal *guest_ask(
	const struct peers *p, const char *path, const char *token, const char **ret_text)
{
	const char *cluster = cluster_in(path);
	enum invite_fault fault;

	if (cluster == NULL) {
		const uint64_t now_ms = p->events.unix_ms(p->events.ctx);

		fault = invite_check(&p->tls, token, now_ms / 1000);
		if (fault == INVITE_GOOD && now_ms == 0) {
			return &no_time;
		}
	} else {
		fault = strcmp(cluster, p->tls.cluster) == 0 ? INVITE_GOOD : INVITE_FOREIGN;
	}
	*ret_text = cluster == NULL ? p->secret : p->tls.authority;
	return fault == INVITE_GOOD ? NULL : &bad_tokens[fault];
}
