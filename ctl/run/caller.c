/*
 * caller.c - chooses between a lease of the cluster and a client of one node, and makes its id.
 */
#include "ctl/run/caller.h"

#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/run/lease.h"

#define COMMAND_BYTES 24 /* of the command's name in an id; arbitrary */

void caller_choose(struct caller *who, const char *node, const char *command)
{
	uint64_t random = 0;
	int len = 0;

	if (getrandom(&random, sizeof random, 0) != sizeof random) {
		ctl_fail(CTL_FAILED, "the system gives no random numbers: getrandom(2) has failed");
	}
	if (command != NULL) {
		const char *slash = strrchr(command, '/');

		len = snprintf(who->id, sizeof who->id, "%.*s %ld ", COMMAND_BYTES,
			slash != NULL ? slash + 1 : command, (long)getpid());
	}
	(void)snprintf(who->id + len, sizeof who->id - (size_t)len, "%0*llx", RANDOM_DIGITS,
		(unsigned long long)random);
	for (char *at = who->id; *at != '\0'; at++) {
		if (*at < ' ' || *at > '~') {
			*at = '?'; /* a cut name may be no UTF-8 */
		}
	}
	who->has_lease = client_is_url(node);
}

cJSON *caller_add(const struct caller *who, cJSON *body)
{
	return body_add(body, who->has_lease ? "lease_id" : "client_id", who->id);
}

enum hold_owner caller_owner(const struct caller *who)
{
	return who->has_lease ? HOLD_BY_OWN_LEASE : HOLD_BY_CLIENT;
}

bool caller_end(const struct caller *who, struct client *c)
{
	CLEANUP(answer_fini) struct answer a = {0};

	if (!who->has_lease) {
		return true;
	}
	a = lease_send(c, "/lease/end", body_with("lease_id", who->id), RELEASE_MAX_MS);
	return a.status == 200 || answer_says(&a, "not_held");
}
