/*
 * author.h - who has asked for a change: the machine, and the user or the token.
 *
 * A front-end names the user or the token with CORE_ACT_AS(). The core adds the machine, and
 * carries the author with the change, however late and by whichever node that is submitted. What a
 * client says of its machine and its token does not count: see core/state/author.h.
 */
#ifndef COORDFS_AUTHOR_H
#define COORDFS_AUTHOR_H

#include "include/coordfs/token.h"
#include "include/coordfs/util.h"

#define CORE_HOST_MAX 64u
#define CORE_ADDR_MAX 47u /* room for any IPv6 address */
/* In the place of a token: the request has shown the cluster's secret. No token has this name. */
#define CORE_AUTHOR_SECRET "cluster secret"

/* All zeros: unknown. Without a user and a token, the machine has acted by itself. */
struct core_author {
	uint64_t node;
	uint32_t uid;
	bool has_uid;
	/* The machine has only stored a change that it got from another one, and no server knows
	 * whose that was. */
	bool passed_on;
	char host[CORE_HOST_MAX + 1];
	char token[CORE_TOKEN_NAME_MAX + 1]; /* of the HTTP request, or of the client mount */
	char from[CORE_ADDR_MAX + 1];        /* the address of a request over the network */
};

/* Private to CORE_ACT_AS(). */
struct core_acting {
	struct core_author author;
	struct core *core;
	const struct core_author *former;
};

void core_acting_begin(struct core_acting *a);
void core_acting_end(struct core_acting *a);

/* Until the end of the block, `who` is the author of all calls of the core. It is copied, and its
 * machine does not count. A callback needs its own CORE_ACT_AS(). */
#define CORE_ACT_AS(c, who)                                                                        \
	CLEANUP(core_acting_end) struct core_acting acting = {.author = *(who), .core = (c)};      \
	core_acting_begin(&acting)

/* Report an operator's act that is no entry of the cluster's log, as a log line and an event of
 * this machine. `field` NULL: the event has no field with `text`. */
void core_report_act(struct core *c, const char *event, const char *field, const char *text);

#endif
