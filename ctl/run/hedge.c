/*
 * hedge.c - runs the overlapping tries of a renewal, each on a connection of its own.
 */
#include "ctl/run/hedge.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include "ctl/ctl.h"

/* Within half of a lease. If one of three nodes is bad, all fail once in 43 million renewals. */
#define TRIES 16u
/* From the start of one try to that of the next. Both are arbitrary. */
#define DELAY_MIN_MS 50u
#define DELAY_MAX_MS 1000u
/* New connections under way, until a quarter of the lease has passed. On a slow link each renewal
 * is hedged, and more handshakes would keep a busy proxy from recovering. Arbitrary. */
#define CONNECTING_MAX 2u

/* While `is_busy`, the fields below it belong to the thread. */
struct attempt {
	struct hedge *hedge;
	pthread_t thread;
	bool has_thread;
	bool is_connected; /* a node has answered its last try */
	bool is_busy;
	struct client *client; /* owned; NULL: not needed yet */
	struct call call;
	struct answer answer;
};

struct hedge {
	const char *node, *path; /* borrowed */
	int ended[2];            /* a pipe, with the index of each try that has ended */
	uint64_t newest_ms;      /* tries that were sent before this are ignored */
	uint64_t started_ms;     /* of the last try */
	struct attempt attempts[TRIES + 1];
};

struct hedge *hedge_new(const char *node, const char *path)
{
	struct hedge *h = xmalloc(sizeof *h);

	*h = (struct hedge){node, path};
	(void)ctl_need(pipe2(h->ended, O_CLOEXEC));
	return h;
}

static void *run(void *arg)
{
	struct attempt *a = arg;
	const uint8_t index = (uint8_t)(a - a->hedge->attempts);
	ssize_t written;

	a->answer = client_call(a->client, &a->call);
	written = write(a->hedge->ended[1], &index, 1);
	ASSERT(written == 1); /* the pipe has room for all */
	return NULL;
}

/* A free attempt, if possible with a connection. NULL: no try may start now. */
static struct attempt *free_attempt(struct hedge *h, bool is_urgent)
{
	struct attempt *unconnected = NULL;
	unsigned n_connecting = 0;

	for (struct attempt *a = h->attempts; a < h->attempts + ARRAY_SIZE(h->attempts); a++) {
		if (a->is_busy) {
			n_connecting += !a->is_connected;
		} else if (a->is_connected) {
			return a;
		} else if (unconnected == NULL) {
			unconnected = a;
		}
	}
	return is_urgent || n_connecting < CONNECTING_MAX ? unconnected : NULL;
}

static void start(struct hedge *h, cJSON *body, uint64_t limit_ms)
{
	struct attempt *a = free_attempt(h, ctl_now_ms() >= h->newest_ms + limit_ms / 2);

	if (a == NULL) {
		cJSON_Delete(body);
		return;
	}
	a->hedge = h;
	a->is_busy = true;
	a->client = a->client != NULL ? a->client : client_new(h->node);
	a->call = (struct call){h->path, body, .deadline_ms = call_in(limit_ms), .no_pause = true,
		.is_hedged = true};
	a->has_thread = pthread_create(&a->thread, NULL, run, a) == 0;
	if (!a->has_thread) { /* the command may have used up the limit of processes */
		(void)run(a);
	}
}

/* Wait until `end_ms` for the end of a try that is not ignored. */
static bool collect(struct hedge *h, uint64_t end_ms, struct answer *ret_answer)
{
	struct pollfd ended = {.fd = h->ended[0], .events = POLLIN};
	uint8_t index;

	while (poll(&ended, 1, (int)ctl_left_ms(end_ms)) > 0 && read(ended.fd, &index, 1) == 1) {
		struct attempt *a = &h->attempts[index];

		if (a->has_thread) {
			(void)pthread_join(a->thread, NULL); /* cannot fail */
		}
		a->is_busy = false;
		a->is_connected = a->answer.status != 0;
		if (a->answer.asked_ms >= h->newest_ms) {
			if (a->answer.result == CALL_ANSWERED) {
				h->newest_ms = a->answer.asked_ms;
			}
			*ret_answer = a->answer;
			return true;
		}
		answer_fini(&a->answer);
	}
	return false;
}

bool hedge_renew(struct hedge *h, cJSON *body, uint64_t lease_ms, struct answer *ret_answer)
{
	const uint64_t delay_ms = MIN(MAX(lease_ms / 2 / TRIES, DELAY_MIN_MS), DELAY_MAX_MS);

	/* Tries that fail at once must not flood a cluster in trouble. */
	if (collect(h, h->started_ms + delay_ms / 4, ret_answer)) {
		cJSON_Delete(body);
		return true;
	}
	h->started_ms = ctl_now_ms();
	start(h, body, TRIES * delay_ms);
	return collect(h, call_in(delay_ms), ret_answer);
}

void hedge_forget(struct hedge *h)
{
	h->newest_ms = ctl_now_ms();
}
