/*
 * routes.h - what coordd and coordctl both know of each route. routes.def has the table.
 */
#ifndef COORDFS_COMMON_ROUTES_H
#define COORDFS_COMMON_ROUTES_H

#include "include/coordfs/rights.h"
#include "common/roles.h"

#define ROUTES_MAX 80u /* arbitrary; the size of arrays that are indexed like the routes */

/* May a client repeat a request that has got no answer? */
enum route_class {
	ROUTE_READ, /* yes: it changes nothing */
	/* Yes: it names its holder or its delivery, and a repetition has no further effect. The
	 * answer may differ, as "not_held" after a release. */
	ROUTE_IDEMPOTENT,
	/* Only if the request itself prevents a second effect: by an Idempotency-Key or a
	 * "version". */
	ROUTE_ONCE,
};

struct route {
	const char *method;
	const char *path;
	/* That a client's token must have. ROLE_NONE: the answer reveals nothing about the cluster.
	 */
	enum api_role role;
	enum route_class class;
	bool slow;       /* may wait, for the cluster or for clients; the others answer at once */
	bool abortable;  /* like a read, it can be refused while it waits, and leaves no effect */
	bool on_server;  /* is about the membership, all data or the tokens: a client has none */
	bool of_process; /* is about this coordd, and works without a valid client token */
	bool of_grant;   /* without "lease_id", it is for the node that gave the lock or message */
	bool for_sender; /* tells the fates of jobs: the right to push will do for `verb` */
	/* What the path needs for the names in its request. A token with rules can use no path
	 * without that, except those of reports: names are visible to all. */
	bool has_rule;
	enum verb verb;
	enum folder folder; /* FOLDERS_: the handler checks names, or shows nothing else */
	/* The event by which servers report the request with its author, or NULL. Each route of the
	 * role admin that changes something has one. */
	const char *act;
	enum core_report report; /* that api_get_report() answers with */
};

extern const struct route routes[];
extern const size_t n_routes;

/* `path` has no query. NULL: there is no such route. */
const struct route *route_find(const char *path);

#endif
