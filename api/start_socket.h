/*
 * start_socket.h - extends the leases of supervised commands while a successor starts.
 *
 * The API opens when the takeover is decided, which on a large or busy node takes longer than a
 * lease lasts. Until then a thread listens beside the API's socket, and answers each connection
 * with one line: for how many milliseconds the node's own lease lasts. A supervisor whose lease has
 * not run out (ctl/run/lease.h) may rely on its hold for so long, but for no longer than its ttl,
 * since
 *
 *   - the hold was there when the predecessor ended, and this process has released nothing;
 *   - the ttl of each hold begins anew when the API opens;
 *   - a forced release waits for this node's answer (core/locks/leased.c).
 */
#ifndef COORDFS_API_START_SOCKET_H
#define COORDFS_API_START_SOCKET_H

#include "api/saved.h"

struct start_socket;

struct start_socket_options {
	const char *dir; /* these two as in struct api_options */
	const char *socket;
	struct api_journal journal;
	uint64_t paused_ms; /* by clock_boot_ms(): since then, no renewal was answered */
	/* By clock_boot_ms(); 0: the lease is lost. Is called in the thread. */
	uint64_t (*lease_end_ms)(void *ctx);
	void *ctx;
	uint32_t (*parent_of)(uint32_t pid); /* 0: unknown. Is called in the thread */
};

/* If the socket or its thread cannot be made, the start just has to be fast enough. */
struct start_socket *start_socket_open(const struct start_socket_options *o);
/* Call this before api_open(): it stores the extended leases in the journal. Returns the number of
 * supervisors that had no lease for too long, and so have ended their commands. Accepts NULL. */
size_t start_socket_close(struct start_socket *s);

#endif
