/*
 * lease.c - renews the lease of a lock or a message, and computes the deadlines of the command.
 */
#include "ctl/run/lease.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>

#include "ctl/ctl.h"
#include "ctl/http/starting.h"
#include "ctl/run/signals.h"

#define RENEW_MAX_MS 1000u /* between renewals: a revoked hold is noticed this soon */
#define RETRY_MS 25u       /* after a request without an answer; arbitrary */
#define TRY_MIN_MS 400u    /* for a renewal that any node can serve; arbitrary */
/* A queue's timeout is the job's time to work, so little of it is kept back: an eighth for each
 * of these, but no more than this. */
#define TIMEOUT_TERM_MS 5000u /* from SIGTERM to SIGKILL */
#define TIMEOUT_KILL_MS 1000u /* from SIGKILL to the timeout */

/* --- deadlines ------------------------------------------------------------------------- */

static uint64_t ms_of(const struct answer *a, const char *field)
{
	return (uint64_t)(MAX(ctl_number(a->json, field), 0) * 1000);
}

static struct deadline before(uint64_t end_ms, uint64_t term_ms, uint64_t kill_ms)
{
	return (struct deadline){end_ms - MIN(end_ms, term_ms), end_ms - MIN(end_ms, kill_ms)};
}

/* A deadline only moves on: an earlier promise of the node stays valid. But one that has passed
 * while the command ran stays, as coordd may have killed the command then. */
static void postpone(struct lease *l, struct deadline to)
{
	struct deadline *d = &l->deadlines.lease;

	if (l->changed >= 0 && ctl_now_ms() >= d->kill_ms) {
		return;
	}
	*d = (struct deadline){MAX(d->term_ms, to.term_ms), MAX(d->kill_ms, to.kill_ms)};
}

static void extend(struct lease *l, uint64_t asked_ms, const struct answer *a)
{
	const uint64_t lease_ms = ms_of(a, "lease");
	uint64_t span_ms;

	/* A node that is cut off answers with ever shorter leases, which all end at the same time.
	 * The margins must not shrink to nothing with them. */
	l->longest_ms = MAX(l->longest_ms, lease_ms);
	span_ms = MAX(lease_ms, l->longest_ms / 2);
	l->end_ms = MAX(l->end_ms, asked_ms + lease_ms);
	l->renew_ms = asked_ms + MIN(MAX(span_ms / 8, RETRY_MS), RENEW_MAX_MS);
	l->revoked = ctl_is(a->json, "revoked");
	l->survives_kill =
		l->of_cluster || !l->request.is_message || ctl_is(a->json, "survives_kill");
	if (l->revoked) {
		l->deadlines.lease = before(asked_ms + lease_ms, LEASE_NEVER, span_ms / 8);
	} else {
		postpone(l, before(asked_ms + lease_ms, span_ms * 3 / 8, span_ms / 8));
	}
}

static void wait_for_restart(struct lease *l)
{
	if (!l->revoked) {
		postpone(l, before(l->end_ms, l->longest_ms * 3 / 32, l->longest_ms / 32));
	}
}

static void set_timeout(struct lease *l, uint64_t asked_ms, const struct answer *a)
{
	const uint64_t left_ms = ms_of(a, "time_left");
	uint64_t kill_ms, term_ms;

	if (!cJSON_HasObjectItem(a->json, "time_left")) {
		l->deadlines.timeout = (struct deadline){LEASE_NEVER, LEASE_NEVER};
		return;
	}
	l->longest_timeout_ms = MAX(l->longest_timeout_ms, left_ms);
	kill_ms = MIN(l->longest_timeout_ms / 8, TIMEOUT_KILL_MS);
	term_ms = MIN(l->longest_timeout_ms / 8, TIMEOUT_TERM_MS) + kill_ms;
	l->deadlines.timeout = before(asked_ms + left_ms, term_ms, kill_ms);
}

struct lease_deadlines lease_deadlines(struct lease *l)
{
	struct lease_deadlines now;

	(void)pthread_mutex_lock(&l->mutex);
	now = l->deadlines;
	(void)pthread_mutex_unlock(&l->mutex);
	return now;
}

/* --- renewing -------------------------------------------------------------------------- */

enum renewal {
	RENEWED,
	UNANSWERED,
	RESTARTING,
	LOST,
};

bool lease_is_refused(const struct answer *a)
{
	const cJSON *locks = cJSON_GetObjectItemCaseSensitive(a->json, "locks");

	/* The node still knows a client whose only lock was broken. */
	return a->status == 404 || a->status == 409 ||
	       (locks != NULL && cJSON_GetArraySize(locks) == 0);
}

static enum renewal judge(const struct lease *l, int error, const struct answer *a)
{
	if (error == -ECONNREFUSED) {
		return l->survives_kill ? RESTARTING : LOST;
	}
	if (error == -ENOENT) {
		/* A node that has stopped has released everything. One of an older release also
		 * removes its socket for a moment when it starts. */
		return l->error == -ENOENT ? LOST : UNANSWERED;
	}
	if (lease_is_refused(a)) {
		return LOST;
	}
	return a->status == 200 ? RENEWED : a->status == 503 ? RESTARTING : UNANSWERED;
}

static bool names_lease(const cJSON *body)
{
	return cJSON_HasObjectItem(body, "lease_id");
}

/* false: the hold is lost. */
static bool renew(struct lease *l, struct client *c, uint64_t limit_ms)
{
	const uint64_t asked_ms = ctl_now_ms();
	struct answer a = {0};
	int error =
		client_ask(c, l->request.path, l->request.new_body(l->request.arg), limit_ms, &a);
	enum renewal result = judge(l, error, &a);

	l->error = error;
	l->connection = client_fd(c);
	l->renew_ms = ctl_now_ms() + RETRY_MS;
	(void)pthread_mutex_lock(&l->mutex);
	l->unanswered = result == UNANSWERED || result == RESTARTING;
	switch (result) {
	case RENEWED:
		extend(l, asked_ms, &a);
		set_timeout(l, asked_ms, &a);
		break;
	case UNANSWERED:
		break;
	case RESTARTING:
		wait_for_restart(l);
		break;
	case LOST:
		l->deadlines.lease = (struct deadline){
			0, ctl_is(a.json, "removed") ? ctl_now_ms() + KILL_AFTER_MS : 0};
		break;
	}
	(void)pthread_mutex_unlock(&l->mutex);
	answer_fini(&a);
	return result != LOST;
}

bool lease_init(struct lease *l, const struct lease_request *request, struct client *c)
{
	const uint64_t until_ms = ctl_now_ms() + request->ttl_ms;
	cJSON *body = request->new_body(request->arg);

	*l = (struct lease){.request = *request,
		.node = client_node(c),
		.changed = -1,
		.mutex = PTHREAD_MUTEX_INITIALIZER,
		.survives_kill = true,
		.of_cluster = names_lease(body)};
	cJSON_Delete(body);
	while (signals_pending_stop() == 0 && ctl_now_ms() < until_ms &&
		renew(l, c, request->ttl_ms / (l->of_cluster ? 4 : 1)) && !l->revoked) {
		if (ctl_now_ms() < l->deadlines.lease.term_ms) {
			return true;
		}
		(void)poll(NULL, 0, RETRY_MS);
	}
	return false;
}

/* Sleep until the next renewal, or until the node closes the connection: it may have ended. */
static void wait_for_turn(const struct lease *l)
{
	struct pollfd closed = {.fd = l->connection, .events = POLLIN};

	if (poll(&closed, 1, (int)ctl_left_ms(l->renew_ms)) > 0) {
		(void)poll(NULL, 0, RETRY_MS); /* a crowded node closes every connection at once */
	}
}

/* Behind a proxy, any try may meet a node that does not answer, so many tries must fit into a
 * lease. They are as short as the measured answers allow, and grow while none is answered. */
struct tries {
	uint64_t next_ms;
	uint64_t least_ms; /* has room for a new connection; 0: no answer has come yet */
};

static bool renew_at_any_node(struct lease *l, struct client *c, struct tries *t)
{
	const uint64_t asked_ms = ctl_now_ms();
	const uint64_t limit_ms = MIN(t->next_ms, MAX(l->longest_ms / 6, RETRY_MS));
	const bool held = renew(l, c, limit_ms);
	const uint64_t took_ms = ctl_now_ms() - asked_ms;

	if (l->error == -ETIMEDOUT) {
		t->next_ms = limit_ms + limit_ms / 3;
	} else if (l->error == 0) {
		t->least_ms = t->least_ms != 0 ? t->least_ms : MAX(TRY_MIN_MS, 4 * took_ms);
		t->next_ms = MAX(t->least_ms, 2 * took_ms);
	}
	return held;
}

/* Asks the start socket while renewals have no answer. It is a thread of its own, because a renewal
 * waits for its answer for a large part of the time that is left. */
static void *watch_start(void *arg)
{
	struct lease *l = arg;

	(void)pthread_mutex_lock(&l->mutex);
	while (l->unanswered && !l->revoked) {
		const uint64_t asked_ms = ctl_now_ms(), longest_ms = l->longest_ms;
		uint64_t lease_ms;

		(void)pthread_mutex_unlock(&l->mutex);
		lease_ms = starting_lease_ms(l->node, MIN(longest_ms, RENEW_MAX_MS));
		(void)pthread_mutex_lock(&l->mutex);
		if (lease_ms != 0 && l->unanswered && ctl_now_ms() < l->end_ms) {
			l->end_ms = MAX(l->end_ms, asked_ms + MIN(lease_ms, longest_ms));
			wait_for_restart(l);
			(void)eventfd_write(l->changed, 1); /* the counter cannot overflow */
		}
		(void)pthread_mutex_unlock(&l->mutex);
		(void)poll(NULL, 0, (int)MAX(longest_ms / (lease_ms != 0 ? 8 : 32), RETRY_MS));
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
	if (l->unanswered && !l->revoked && !l->watches_start && !client_is_url(l->node) &&
		pthread_create(&thread, NULL, watch_start, l) == 0) {
		l->watches_start = true;
		(void)pthread_detach(thread);
	}
	(void)pthread_mutex_unlock(&l->mutex);
}

static void *keep(void *arg)
{
	struct lease *l = arg;
	struct client *c = NULL;
	struct tries tries = {.next_ms = UINT64_MAX};
	bool held = true;

	while (held) {
		wait_for_turn(l);
		c = c != NULL ? c : client_new(l->node); /* most jobs of a worker end before this */
		if (l->of_cluster) {
			held = renew_at_any_node(l, c, &tries);
		} else {
			held = renew(l, c, MAX(l->longest_ms / 4, RETRY_MS));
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
	uint64_t until_ms = ctl_now_ms() + limit_ms;
	const uint64_t try_ms = names_lease(body) ? limit_ms / 3 : limit_ms;
	struct answer a = {0};

	for (uint64_t now_ms = ctl_now_ms(); now_ms < until_ms; now_ms = ctl_now_ms()) {
		int rc;

		answer_fini(&a);
		rc = client_ask_through_start(
			c, path, cJSON_Duplicate(body, true), MIN(until_ms - now_ms, try_ms), &a);
		if (rc == -ENOENT || (rc == 0 && a.status != 503)) {
			break;
		}
		if (rc == -ECONNREFUSED && !client_is_url(client_node(c)) &&
			starting_lease_ms(client_node(c), limit_ms) != 0) {
			until_ms = ctl_now_ms() + limit_ms;
		}
		(void)poll(NULL, 0, RETRY_MS);
	}
	cJSON_Delete(body);
	return a;
}
