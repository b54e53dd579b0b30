/*
 * heap.c - when the heap is measured and trimmed: see heap.h.
 */
#include "daemon/server/heap.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "include/coordfs/util.h"

/* Both steps walk all free chunks. So the pause is PAUSE_TIMES as long as they took, or more. The
 * numbers are arbitrary. */
#define PAUSE_MIN_MS 5000u
#define PAUSE_TIMES 1000u
/* A trim must promise so much, and a quarter of what is used: that room is soon used again. */
#define GAIN_MIN_BYTES (4u << 20)
#define LEADER_CHUNKS_MAX (1u << 19) /* each costs a miss of the processor's cache */

static uint64_t processor_us(void)
{
	struct timespec t = {0};

	(void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t); /* cannot fail */
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* The file has pages: all, the resident ones, and those of them that are shared or of files. */
static uint64_t resident_bytes(void)
{
	const int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
	char text[128] = "", *at = text;
	uint64_t pages[3];

	if (fd < 0) {
		return 0;
	}
	if (read(fd, text, sizeof text - 1) < 0) {
		text[0] = '\0';
	}
	(void)close(fd); /* was only read */
	for (size_t i = 0; i < ARRAY_SIZE(pages); i++) {
		pages[i] = strtoull(at, &at, 10);
	}
	return (pages[1] - MIN(pages[1], pages[2])) * (uint64_t)sysconf(_SC_PAGESIZE);
}

static uint64_t slack_bytes(const struct heap *h)
{
	return h->resident_bytes - MIN(h->resident_bytes, h->used_bytes);
}

/* free() returns the top of the heap when that is twice the largest mapped block that was freed:
 * see mallopt(3). Setting that limit with mallopt() would stop it from growing. */
void heap_init(void)
{
	void *volatile block = xmalloc(GAIN_MIN_BYTES / 2);

	free(block);
}

void heap_tick(struct heap *h, uint64_t now_ms, bool leads)
{
	struct mallinfo2 info;
	uint64_t began_us;

	if (now_ms < h->due_ms) {
		return;
	}
	h->resident_bytes = resident_bytes();
	h->due_ms = now_ms + PAUSE_MIN_MS;
	if (leads && h->free_chunks > LEADER_CHUNKS_MAX) {
		return;
	}
	began_us = processor_us();
	info = mallinfo2();
	h->free_chunks = info.ordblks + info.smblks;
	h->used_bytes = info.uordblks + info.hblkhd;
	h->slack_bytes = MIN(h->slack_bytes, slack_bytes(h));
	if (slack_bytes(h) >= h->slack_bytes + MAX(GAIN_MIN_BYTES, h->used_bytes / 4)) {
		(void)malloc_trim(0); /* the result says whether there was anything */
		h->resident_bytes = resident_bytes();
		h->slack_bytes = slack_bytes(h);
	}
	h->due_ms = now_ms + MAX(PAUSE_MIN_MS, (processor_us() - began_us) * PAUSE_TIMES / 1000);
}
