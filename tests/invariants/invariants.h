/*
 * invariants.h - asserts what the headers of the core say is always true, and compares states.
 *
 * These functions only read. They walk whole tables, so coordd never calls them.
 */
#ifndef COORDFS_TESTS_INVARIANTS_H
#define COORDFS_TESTS_INVARIANTS_H

#include <stddef.h>
#include <stdint.h>

struct core_data;
struct lock;
struct messages;
struct node;
struct raft;
struct ring;
struct state;

/* Equal states have equal digests, whichever commands led to them. O(everything). */
uint64_t state_digest(const struct state *s);
/* The same for what a client has of the state: equal for a server and a client at one index. */
uint64_t state_thin_digest(const struct state *s);

/* Assert every invariant of core/state/. O(everything). */
void state_check(const struct state *s);
/* Parts of state_check(): a lock in the table; the messages of a queue; all queues, whose number is
 * returned; the bytes of a value; all values; all histories. */
void lock_check(const struct lock *l);
void messages_check(const struct messages *m);
size_t queue_table_check(const struct state *s);
void data_check(const struct core_data *d);
void value_table_check(const struct state *s);
void histories_check(const struct state *s);

/* Assert what is always true between turns: of delegations, and queues_check(). */
void node_check(const struct node *n);
void queues_check(const struct node *n);

/* Walks the whole log. */
void raft_check(const struct raft *r);
void ring_check(const struct ring *r);

#endif
