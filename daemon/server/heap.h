/*
 * heap.h - measures the memory of the process, and gives freed memory back to the system.
 *
 * By itself, glibc returns only the top of the heap, which any one live object keeps in place.
 */
#ifndef COORDFS_DAEMON_SERVER_HEAP_H
#define COORDFS_DAEMON_SERVER_HEAP_H

#include <stdbool.h>
#include <stdint.h>

/* Zeros: nothing was measured yet. */
struct heap {
	uint64_t used_bytes;     /* allocated, and not freed */
	uint64_t resident_bytes; /* without mapped files; 0: unknown */
	uint64_t slack_bytes;    /* the least excess of resident memory since the last trim */
	uint64_t free_chunks;
	uint64_t due_ms;
};

/* Lets the heap keep a few free megabytes, so that large requests need no new pages each time. */
void heap_init(void);
/* Call often: it measures every few seconds, and trims if much was freed. Both walk all free
 * chunks, which could outlast the election timeout. So while a node `leads` others, and had very
 * many such chunks at the last walk, it measures only its resident memory. */
void heap_tick(struct heap *h, uint64_t now_ms, bool leads);

#endif
