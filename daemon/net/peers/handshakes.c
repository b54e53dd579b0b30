/*
 * handshakes.c - the queues of new channels, and their share of each turn: see handshakes.h.
 */
#include "daemon/net/peers/handshakes.h"

#include <poll.h>
#include <sys/resource.h>
#include <utlist.h>

#include "common/files.h"
#include "include/coordfs/util.h"

#define BEGUN_MAX 256u    /* as many as quiet HTTP connections */
#define WAITING_MAX 4096u /* in each of the two queues: the clients of one token on a server */

enum stage {
	STAGE_GREETED,
	STAGE_WAITING,
	STAGE_WAITING_LAST,
	STAGE_BEGUN, /* the dialler has the next step; the stages above are served in their order */
	STAGES,
};

struct handshake {
	struct handshakes *all; /* borrowed */
	enum stage stage;
	int fd;                  /* owned while it waits; then -1 */
	struct channel *channel; /* owned; NULL while it waits */
	void *hello;             /* owned; with STAGE_GREETED */
	size_t hello_len;
	struct handshake *prev, *next; /* all->queue[stage] */
};

struct handshakes {
	struct certs *const *certs; /* borrowed */
	struct handshake_events events;
	struct handshake *queue[STAGES]; /* owned; oldest first */
	size_t count[STAGES];
	uv_idle_t turn;
};

static void on_turn(uv_idle_t *turn);

static void enqueue(struct handshake *h, enum stage stage)
{
	h->stage = stage;
	DL_APPEND(h->all->queue[stage], h);
	h->all->count[stage]++;
	(void)uv_idle_start(&h->all->turn, on_turn); /* fails only for a NULL callback */
}

static void dequeue(struct handshake *h)
{
	DL_DELETE(h->all->queue[h->stage], h);
	h->all->count[h->stage]--;
}

static void handshake_free(struct handshake *h)
{
	dequeue(h);
	close_if_open(h->fd);
	channel_close(h->channel);
	free(h->hello);
	free(h);
}

/* A dialler sends nothing between its Hello and the answer. */
static void on_frame(void *ctx, struct channel *c, const void *body, size_t len)
{
	struct handshake *h = ctx;

	if (h->stage == STAGE_GREETED) {
		handshake_free(h);
		return;
	}
	h->hello = xmemdup(body, len);
	h->hello_len = len;
	dequeue(h);
	enqueue(h, STAGE_GREETED);
}

static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	struct handshake *h = ctx;

	if (fault == PEER_OTHER_SECRET) {
		h->all->events.distrusted(h->all->events.ctx, channel_addr(c));
	}
	handshake_free(h);
}

static void begin(struct handshake *h)
{
	static const struct channel_events events = {.frame = on_frame, .ended = on_ended};
	struct handshakes *all = h->all;

	dequeue(h);
	if (all->count[STAGE_BEGUN] == BEGUN_MAX) {
		handshake_free(all->queue[STAGE_BEGUN]);
	}
	h->channel = channel_accept(all->turn.loop, h->fd, *all->certs, &events, h);
	h->fd = -1;
	enqueue(h, STAGE_BEGUN);
}

static void finish(struct handshake *h)
{
	h->all->events.hello(h->all->events.ctx, TAKE(h->channel), h->hello, h->hello_len);
	handshake_free(h);
}

static bool has_hung_up(int fd)
{
	return poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, 0) == 1;
}

static void on_turn(uv_idle_t *turn)
{
	struct handshakes *all = turn->data;
	unsigned steps = 0;

	for (enum stage stage = 0; stage < STAGE_BEGUN; stage++) {
		struct handshake *h, *next;

		DL_FOREACH_SAFE (all->queue[stage], h, next) {
			if (stage != STAGE_GREETED && has_hung_up(h->fd)) {
				handshake_free(h);
				continue;
			}
			(stage == STAGE_GREETED ? finish : begin)(h);
			if (++steps == HANDSHAKE_STEPS_PER_TURN) {
				return;
			}
		}
	}
	(void)uv_idle_stop(turn); /* cannot fail */
}

/* Strangers must leave descriptors for the log, also where the limit is low. */
static size_t waiting_max(void)
{
	struct rlimit files = {0};

	(void)getrlimit(RLIMIT_NOFILE, &files); /* cannot fail */
	return (size_t)MIN(WAITING_MAX, files.rlim_cur / 4 + 1);
}

int handshakes_offer(struct handshakes *all, int fd)
{
	bool can_wait = false;
	const int wanted = channel_is_wanted(fd, &can_wait);
	const enum stage stage = can_wait ? STAGE_WAITING_LAST : STAGE_WAITING;

	if (wanted != 1) {
		return wanted;
	}
	enqueue(xmemdup(&(struct handshake){.all = all, .fd = fd}, sizeof(struct handshake)),
		stage);
	if (all->count[stage] > waiting_max()) {
		handshake_free(all->queue[stage]); /* its dialler is the first to give up */
	}
	return 1;
}

struct handshakes *handshakes_new(
	uv_loop_t *loop, struct certs *const *certs, const struct handshake_events *events)
{
	struct handshakes *all = xcalloc(1, sizeof *all);

	all->certs = certs;
	all->events = *events;
	(void)uv_idle_init(loop, &all->turn); /* cannot fail */
	all->turn.data = all;
	return all;
}

static void on_closed(uv_handle_t *turn)
{
	free(turn->data);
}

void handshakes_close(struct handshakes *all)
{
	for (enum stage stage = 0; stage < STAGES; stage++) {
		struct handshake *h, *next;

		DL_FOREACH_SAFE (all->queue[stage], h, next) {
			handshake_free(h);
		}
	}
	uv_close((uv_handle_t *)&all->turn, on_closed);
}
