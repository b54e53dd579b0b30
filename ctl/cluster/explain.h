/*
 * explain.h - the names that `coordctl explain` knows, for completion.
 */
#ifndef COORDFS_CTL_CLUSTER_EXPLAIN_H
#define COORDFS_CTL_CLUSTER_EXPLAIN_H

/* Offer the problems and events whose names begin so, as cli_offer() does. */
void explain_offer(const char *begun);

#endif
