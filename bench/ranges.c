/*
 * ranges.c - measures requests for a byte range, depending on the number of ranges that the lock
 * has.
 *
 *     bench-ranges
 *
 * Times are CPU times of the state machine alone. Each round locks, tests and unlocks a range
 * between those that are held.
 */
#include <stdio.h>
#include <time.h>

#include "include/coordfs/util.h"
#include "core/state/state.h"

#define ROUNDS 2000u
#define COMMAND_BYTES_MAX 160u

struct bench {
	struct state *state;
	uint64_t index;
	uint64_t session;
	uint64_t seq;
};

/* The owners of the ranges that exist when the rounds begin. */
enum layout {
	ONE_OWNER, /* one owner holds all ranges, and makes the rounds */
	OWNERS,    /* each range has its own owner, and another one makes the rounds */
	READERS,   /* the same, but all hold shared locks on the same bytes */
	WAITERS,   /* one owner holds some bytes, and the others wait for them */
	LAYOUTS,
};

static double now_s(void)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t); /* exists on Linux */
	return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

static Wire__Command command(struct bench *b)
{
	Wire__Command c = WIRE__COMMAND__INIT;

	c.format = WIRE_FORMAT;
	c.session = b->session;
	c.incarnation = b->session;
	c.seq = ++b->seq;
	c.seen = b->index;
	c.unix_ms = 1700000000000 + b->seq;
	return c;
}

static void apply(struct bench *b, const Wire__Command *c)
{
	uint8_t bytes[COMMAND_BYTES_MAX];
	int rc = state_apply(b->state, ++b->index, bytes, wire__command__pack(c, bytes));

	ASSERT(rc == 0);
}

static void open_session(struct bench *b)
{
	Wire__Command c = command(b);
	Wire__SessionOpen op = WIRE__SESSION_OPEN__INIT;

	op.node = 1;
	op.nonce = 1;
	c.op_case = WIRE__COMMAND__OP_SESSION_OPEN;
	c.session_open = &op;
	apply(b, &c);
	b->session = b->index;
	b->seq = 0;
}

static ProtobufCBinaryData name(void)
{
	static uint8_t bytes[] = "table";

	return (ProtobufCBinaryData){.data = bytes, .len = sizeof bytes - 1};
}

static void acquire(struct bench *b, uint64_t owner, uint64_t at, bool shared, bool test)
{
	Wire__Command c = command(b);
	Wire__LockAcquire op = WIRE__LOCK_ACQUIRE__INIT;

	op.name = name();
	op.owner = owner;
	op.kind = WIRE__LOCK_KIND__RECORD;
	op.start = at;
	op.end = at;
	op.shared = shared;
	op.test = test;
	op.wait = !test;
	c.op_case = WIRE__COMMAND__OP_LOCK_ACQUIRE;
	c.lock_acquire = &op;
	apply(b, &c);
}

static void release(struct bench *b, uint64_t owner, uint64_t at)
{
	Wire__Command c = command(b);
	Wire__LockRelease op = WIRE__LOCK_RELEASE__INIT;

	op.name = name();
	op.owner = owner;
	op.kind = WIRE__LOCK_KIND__RECORD;
	op.start = at;
	op.end = at;
	c.op_case = WIRE__COMMAND__OP_LOCK_RELEASE;
	c.lock_release = &op;
	apply(b, &c);
}

/* Lock bytes 0, 4, 8, …, which are not adjacent to the ranges of the rounds. */
static void fill(struct bench *b, enum layout layout, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		acquire(b, layout == ONE_OWNER ? 1 : i + 2, layout >= READERS ? 0 : 4 * i,
			layout == READERS, false);
	}
}

static void measure(enum layout layout, size_t n)
{
	struct bench b = {.state = state_new(NULL, NULL)};
	double start = now_s();
	double filled;

	open_session(&b);
	fill(&b, layout, n);
	filled = now_s();
	for (size_t i = 0; i < ROUNDS; i++) {
		uint64_t at = layout == READERS ? 0 : i * 7919 % n * 4 + 2;

		acquire(&b, 1, at, layout == READERS, true);
		acquire(&b, 1, at, layout == READERS, false);
		release(&b, 1, at);
	}
	printf("%8.2f us (%.1f ms to lock them all)", (now_s() - filled) / (3 * ROUNDS) * 1e6,
		(filled - start) * 1e3);
	state_free(b.state);
}

int main(void)
{
	static const char *const names[] = {"of one owner", "of as many owners",
		"of as many owners, all the same bytes", "that wait for the same bytes"};
	static const size_t sizes[] = {10, 100, 1000, 8000};

	for (enum layout layout = 0; layout < LAYOUTS; layout++) {
		for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
			printf("%5zu ranges %s:", sizes[i], names[layout]);
			measure(layout, sizes[i]);
			printf("\n");
		}
	}
	return 0;
}
