/*
 * crowd_filter.h - lets the clients of a crowd discard what an idle client does not need.
 *
 * A real client keeps all sessions and names. For 10,000 clients on one machine, the sessions alone
 * would take over 30 GB. So a client of the crowd receives and decrypts all that its server sends,
 * but keeps only its own session and those of the members. The linker puts the filter in between.
 */
#ifndef COORDFS_BENCH_CROWD_FILTER_H
#define COORDFS_BENCH_CROWD_FILTER_H

struct node;

/* Call this for each client before its first turn. */
void crowd_filter_add(const struct node *n);

#endif
