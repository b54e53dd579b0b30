/*
 * burst.c - reports a reader that fails after it has taken messages faster than jobs get done.
 *
 * Each read acknowledges the message before it. A program that reads lines into a buffer or a pipe
 * therefore loses them when it fails, and no answer of a file can prevent that. coordd cannot tell
 * such a program from a worker whose jobs take no time. So it reports both when they fail, as long
 * as NAME@taken can still have the messages.
 */
#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/queues/queue.h"

/* A read within this time after the last answer is quick. Runtimes need a tenth of it to fill a
 * buffer, and a job that starts a program or waits for a disk takes longer. */
#define QUICK_NS UINT64_C(1000000)
/* The report also counts the slower reads before a burst, back to a pause of this length: a runtime
 * that has just started is slow. Arbitrary. */
#define PAUSE_NS UINT64_C(100000000)
#define QUICK_MIN 4 /* quick reads of a burst that is reported; arbitrary */

/* The reader of a closed description, which may still work through its buffer. */
struct closed_burst {
	struct fs *fs;
	uint64_t queue;
	struct core_task reader;
	struct queue_burst burst;
};

/* Slow reads do not end a burst while it has copies: a busy machine delays most reads. */
void queue_burst_count(struct queue_handle *h, uint64_t took_ns)
{
	struct queue_burst *b = &h->burst;

	if (b->quick > 0 && uv_now(h->fs->loop) - b->last_ms >= QUEUE_TAKEN_MS) {
		b->taken = b->quick = 0;
	}
	if (took_ns < QUICK_NS) {
		b->quick++;
		b->last_ms = uv_now(h->fs->loop);
	}
	b->taken = b->quick == 0 && took_ns >= PAUSE_NS ? 0 : b->taken + 1;
}

/* For how much longer a failure of the reader is reported. 0: it is not. */
static uint64_t report_for_ms(const struct fs *fs, const struct queue_burst *b)
{
	const uint64_t age_ms = uv_now(fs->loop) - b->last_ms;

	return b->quick >= QUICK_MIN && age_ms < QUEUE_TAKEN_MS ? QUEUE_TAKEN_MS - age_ms : 0;
}

void queue_burst_flush(struct queue_handle *h, uint32_t tid)
{
	if (report_for_ms(h->fs, &h->burst) > 0 && task_process(tid) == h->reader.pid) {
		queue_closer_is(h->fs, &h->burst.closer, tid, true);
	}
}

static void reader_is_over(void *arg)
{
	struct closed_burst *c = arg;

	if (c->burst.closer.end > TASK_ENDS) {
		guess_count(GUESS_READER_BUFFERS);
		core_report_burst(c->fs->o.core, c->queue, &c->reader, c->burst.taken);
	}
	queue_closer_reset(&c->burst.closer);
	free(c);
}

void queue_burst_close(struct queue_handle *h)
{
	const uint64_t limit_ms = report_for_ms(h->fs, &h->burst);
	struct closed_burst *c;

	if (limit_ms == 0) {
		queue_closer_reset(&h->burst.closer);
		return;
	}
	c = xmalloc(sizeof(*c));
	*c = (struct closed_burst){h->fs, h->inode->key.queue, h->reader, h->burst};
	h->burst = (struct queue_burst){0};
	if (!queue_closer_await(h->fs, &c->burst.closer, limit_ms, reader_is_over, c)) {
		reader_is_over(c);
	}
}
