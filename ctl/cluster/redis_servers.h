/*
 * redis_servers.h - the part of `coordctl status` about the servers of Redis.
 */
#ifndef COORDFS_CTL_CLUSTER_REDIS_SERVERS_H
#define COORDFS_CTL_CLUSTER_REDIS_SERVERS_H

#include <cjson/cJSON.h>

/* Print the table of /store/status if /problems has a problem of the store, and name the replicas
 * that the node cannot ask. `store` may be NULL. */
void redis_servers_print(const cJSON *store, const cJSON *problems);

#endif
