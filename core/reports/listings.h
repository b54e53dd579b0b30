/*
 * listings.h - status/queues and status/cache. For status/locks, see core_report_locks().
 */
#ifndef COORDFS_LISTINGS_H
#define COORDFS_LISTINGS_H

struct node;

/* The caller frees the text. */
char *listing_of_queues(const struct node *n);
char *listing_of_cache(const struct node *n);

#endif
