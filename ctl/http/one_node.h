/*
 * one_node.h - for commands whose requests are all about the same node.
 *
 * Behind a proxy, each request may reach another node. Answers name their node, except at a socket
 * and from releases before 0.6.0.
 */
#ifndef COORDFS_CTL_HTTP_ONE_NODE_H
#define COORDFS_CTL_HTTP_ONE_NODE_H

#include "ctl/http/client.h"

/* Are the answers known to come from different nodes? */
bool one_node_differs(const struct answer *a, const struct answer *b);
/* Ask again for those of the `n` reports that another node than that of the first has sent. Warns
 * if they cannot be had from that node. */
void one_node_align(struct client *c, const char *const *paths, struct answer *reports, size_t n);

#endif
