/*
 * rights.c - who has sent a request, and what that caller may do.
 *
 *   caller                                       user          file modes   operators' requests
 *   at the socket: root, or the daemon's user    its own       do not bind  yes
 *   at the socket: any other user                its own       bind         no
 *   at the port, with a token                    the daemon's  do not bind  by the token's role
 *   at the port of a node that needs no token    nobody        bind         no
 */
#include <microhttpd.h>
#include <stdio.h>
#include <unistd.h>

#include "core/daemon/api/internal.h"

/* --- roles of tokens ------------------------------------------------------------------- */

enum api_role api_role(const struct api *a, const struct http_request *r)
{
	struct http_peer peer;

	return !a->needs_token || http_peer(r, &peer)
		       ? ROLE_ADMIN
		       : credentials_role(&a->credentials, http_bearer(r));
}

bool api_needs(const struct api *a, struct http_request *r, enum api_role role)
{
	enum api_role has = api_role(a, r);
	char message[128];

	if (has >= role) {
		return true;
	}
	(void)snprintf(message, sizeof message,
		"this takes a token of the role %s, and yours has the role %s", role_name(role),
		role_name(has));
	api_refuse(r, MHD_HTTP_FORBIDDEN, "forbidden", message);
	return false;
}

/* --- users ----------------------------------------------------------------------------- */

struct api_user api_user(const struct api *a, const struct http_request *r)
{
	struct http_peer peer;

	if (http_peer(r, &peer)) {
		return (struct api_user){peer.uid, peer.gid, .anonymous = false};
	}
	return a->needs_token ? (struct api_user){geteuid(), getegid(), .anonymous = false}
			      : (struct api_user){API_NOBODY, API_NOBODY, .anonymous = true};
}

bool api_is_privileged(struct api_user user)
{
	return !user.anonymous && (user.uid == 0 || user.uid == geteuid());
}

bool api_acts_for(struct api_user user, struct api_user holder)
{
	return api_is_privileged(user) ||
	       (user.uid == holder.uid && user.anonymous == holder.anonymous);
}

bool api_is_operator(struct api *a, struct http_request *r)
{
	const struct api_user user = api_user(a, r);

	if (api_is_privileged(user)) {
		return true;
	}
	api_refuse(r, MHD_HTTP_FORBIDDEN, "forbidden",
		user.anonymous ? "this takes a token (see --http-token), or root at the socket in "
				 "the node's directory"
			       : "only root and the user of coordd may do this: use sudo");
	return false;
}

uint32_t api_file_mode(struct api_user user)
{
	return user.anonymous ? 0666 : 0644;
}

bool api_may(const struct api *a, const struct http_request *r, struct api_owner owner,
	uint32_t mode, uint32_t right)
{
	const struct api_user user = api_user(a, r);

	if (api_is_privileged(user)) {
		return true;
	}
	if (user.uid == owner.uid) {
		mode >>= 6;
	} else if (user.gid == owner.gid || http_peer_has_group(r, owner.gid)) {
		mode >>= 3;
	}
	return (mode & right) == right;
}
