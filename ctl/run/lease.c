/*
 * lease.c - the threads that renew the lease of a lock or a message.
 */
#include "ctl/run/lease.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/http/starting.h"
#include "ctl/run/hedge.h"
#include "ctl/run/signals.h"

struct lease_deadlines lease_deadlines(struct lease *l)
{
	struct lease_deadlines now;

	(void)pthread_mutex_lock(&l->mutex);
	now = l->hold.deadlines;
	(void)pthread_mutex_unlock(&l->mutex);
	return now;
}

/* --- renewing -------------------------------------------------------------------------- */

static void note_renewal(struct lease *l, const struct answer *a)
{
	(void)pthread_mutex_lock(&l->mutex);
	hold_renewed(&l->hold, a, (struct hold_times){a->asked_ms, ctl_now_ms()});
	(void)pthread_mutex_unlock(&l->mutex);
}

static void renew(struct lease *l, struct client *c, uint64_t limit_ms)
{
	CLEANUP(answer_fini)
	struct answer a = CALL(c, l->request.path, l->request.new_body(l->request.arg),
		.deadline_ms = CALL_NEVER, .try_ms = MAX(limit_ms, 1), .no_pause = true);

	l->connection = client_fd(c);
	note_renewal(l, &a);
}

static void renew_at_any_node(struct lease *l, struct hedge *h)
{
	const uint64_t lease_ms = l->hold.longest_ms != 0 ? l->hold.longest_ms : l->request.ttl_ms;
	CLEANUP(answer_fini) struct answer a = {0};

	l->connection = -1;
	if (hedge_renew(h, l->request.new_body(l->request.arg), lease_ms, &a)) {
		note_renewal(l, &a);
	}
}

/* Renew until a node answers, or a signal asks coordctl to end. This process will fork a keeper,
 * which must inherit no lock of another thread. So the threads of the hedge run in a child. */
static void renew_in_child(struct lease *l, uint64_t until_ms)
{
	struct hold *result = ctl_shared(sizeof *result);
	const pid_t parent = getpid();
	const pid_t child = fork();
	int status = -1;

	if (child == 0) {
		struct hedge *h = hedge_new(l->node, l->request.path);

		while (l->hold.unanswered && getppid() == parent && ctl_now_ms() < until_ms) {
			(void)poll(NULL, 0, (int)ctl_left_ms(l->hold.renew_ms));
			renew_at_any_node(l, h);
		}
		*result = l->hold;
		_exit(0);
	}
	while (child > 0 && waitpid(child, &status, WNOHANG) == 0) {
		if (signals_pending_stop() != 0) {
			(void)kill(child, SIGKILL); /* cannot fail before it is reaped */
		}
		(void)poll(NULL, 0, HOLD_RETRY_MS);
	}
	if (status == 0) {
		l->hold = *result;
	}
	(void)munmap(result, sizeof *result); /* cannot fail */
}

bool lease_init(struct lease *l, const struct lease_request *request, struct client *c)
{
	const uint64_t until_ms = call_in(request->ttl_ms);

	*l = (struct lease){.request = *request,
		.node = client_node(c),
		.changed = -1,
		.mutex = PTHREAD_MUTEX_INITIALIZER,
		.hold = *request->granted};
	while (signals_pending_stop() == 0 && ctl_now_ms() < until_ms &&
		l->hold.state == HOLD_HELD) {
		renew(l, c, request->ttl_ms / (l->hold.owner == HOLD_BY_CLIENT ? 1 : 4));
		if (l->hold.unanswered && l->hold.owner != HOLD_BY_CLIENT) {
			renew_in_child(l, until_ms);
		}
		if (hold_begin_run(&l->hold, ctl_now_ms())) {
			return true;
		}
		(void)poll(NULL, 0, HOLD_RETRY_MS);
	}
	return false;
}

/* Sleep until the next renewal, or until the node closes the connection: it may have ended. */
static void wait_for_turn(const struct lease *l)
{
	struct pollfd closed = {.fd = l->connection, .events = POLLIN};

	if (poll(&closed, 1, (int)ctl_left_ms(l->hold.renew_ms)) > 0) {
		(void)poll(NULL, 0,
			HOLD_RETRY_MS); /* a crowded node closes every connection at once */
	}
}

/* Asks the start socket while renewals have no answer. It is a thread of its own, because a renewal
 * waits for its answer for a large part of the time that is left. */
static void *watch_start(void *arg)
{
	struct lease *l = arg;

	(void)pthread_mutex_lock(&l->mutex);
	while (l->hold.unanswered && l->hold.state == HOLD_HELD) {
		const uint64_t asked_ms = ctl_now_ms(), longest_ms = l->hold.longest_ms;
		uint64_t lease_ms;

		(void)pthread_mutex_unlock(&l->mutex);
		lease_ms = starting_lease_ms(l->node, MIN(longest_ms, HOLD_RENEW_MAX_MS));
		(void)pthread_mutex_lock(&l->mutex);
		if (lease_ms != 0) {
			hold_prolonged(
				&l->hold, lease_ms, (struct hold_times){asked_ms, ctl_now_ms()});
			(void)eventfd_write(l->changed, 1); /* the counter cannot overflow */
		}
		(void)pthread_mutex_unlock(&l->mutex);
		(void)poll(NULL, 0, (int)MAX(longest_ms / (lease_ms != 0 ? 8 : 32), HOLD_RETRY_MS));
		(void)pthread_mutex_lock(&l->mutex);
	}
	l->watches_start = false;
	(void)pthread_mutex_unlock(&l->mutex);
	return NULL;
}

/* Without the thread, the start of the node just has to be fast enough. */
static void begin_watching_start(struct lease *l)
{
	pthread_t thread;

	(void)pthread_mutex_lock(&l->mutex);
	if (l->hold.unanswered && l->hold.state == HOLD_HELD && !l->watches_start &&
		!client_is_url(l->node) && pthread_create(&thread, NULL, watch_start, l) == 0) {
		l->watches_start = true;
		(void)pthread_detach(thread);
	}
	(void)pthread_mutex_unlock(&l->mutex);
}

static void *keep(void *arg)
{
	struct lease *l = arg;
	struct client *c = NULL;
	struct hedge *h = NULL;

	while (l->hold.state != HOLD_LOST) {
		wait_for_turn(l); /* most jobs of a worker end before this does */
		if (l->hold.owner != HOLD_BY_CLIENT) {
			h = h != NULL ? h : hedge_new(l->node, l->request.path);
			renew_at_any_node(l, h);
		} else {
			c = c != NULL ? c : client_new(l->node);
			renew(l, c, MAX(l->hold.longest_ms / 4, HOLD_RETRY_MS));
			begin_watching_start(l);
		}
		(void)eventfd_write(l->changed, 1); /* the counter cannot overflow */
	}
	client_free(c);
	return NULL;
}

void lease_keep(struct lease *l)
{
	pthread_t thread;

	l->changed = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	/* If there is no thread, the lease runs out, and the command is ended in time. */
	if (l->changed >= 0 && pthread_create(&thread, NULL, keep, l) == 0) {
		(void)pthread_detach(thread);
	}
}

/* --- other requests -------------------------------------------------------------------- */

struct answer lease_send(struct client *c, const char *path, cJSON *body, uint64_t limit_ms)
{
	const uint64_t try_ms = cJSON_HasObjectItem(body, "lease_id") ? limit_ms / 3 : 0;

	return CALL(c, path, body, .deadline_ms = call_in(limit_ms), .try_ms = try_ms,
		.persist_until_ms = CALL_NEVER, .gives_back = true);
}
