/*
 * routes.c - the rows of routes.def as an array, without their fields and handlers.
 */
#include "common/routes.h"

#include "include/coordfs/util.h"

#define SLOW .slow = true
#define ABORTABLE .abortable = true
#define ON_SERVER .on_server = true
#define OF_PROCESS .of_process = true
#define OF_GRANT .of_grant = true
#define FOR_SENDER .for_sender = true
#define LOGGED(event) .act = (event)
#define NEEDS(what, where) .has_rule = true, .verb = VERB_##what, .folder = (where)

#define MEMBERS(...) __VA_ARGS__
#define ROUTE(method, path, handler, role, class, members, ...)                                    \
	{#method, path, ROLE_##role, ROUTE_##class, MEMBERS members},

const struct route routes[] = {
#include "common/routes.def"
};
const size_t n_routes = ARRAY_SIZE(routes);

_Static_assert(ARRAY_SIZE(routes) <= ROUTES_MAX, "raise ROUTES_MAX");

const struct route *route_find(const char *path)
{
	for (size_t i = 0; i < n_routes; i++) {
		if (strcmp(routes[i].path, path) == 0) {
			return &routes[i];
		}
	}
	return NULL;
}
