/*
 * renewer.c - the thread that renews the predecessor's lease: see renewer.h.
 */
#include "daemon/server/renewer.h"

#include <pthread.h>
#include <signal.h>
#include <time.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "common/crash_log.h"
#include "core/wire.h"
#include "daemon/net/peers/peers.h"

#define RENEWALS_PER_TTL 10 /* as a node's keep-alives; a start that takes one period is slow */
/* A start may also hang in a loop that uses the processor. Far longer than any real one. */
#define RENEWING_MAX_MS 600000u

struct renewer {
	const struct server_options *o;
	const struct identity *identity;
	uint64_t arrived;   /* the starting thread may change the moves of `identity` */
	char *secret;       /* owned: the server may read a new one */
	uint64_t began_ms;  /* of the start */
	uint64_t span_ms;   /* what was left of the lease at the start */
	clockid_t progress; /* the processor time of the starting thread */
	bool runs;
	pthread_t thread;

	pthread_mutex_t mutex; /* for the next three */
	struct journal_lease lease;
	struct raft_config members;
	bool alone;

	/* The rest belongs to the thread. */
	uv_loop_t loop;
	uv_async_t stop;
	uv_timer_t timer;
	struct peers *peers;  /* NULL: none were needed yet, or they cannot be opened */
	struct timespec seen; /* `progress` at the last renewal */
	bool owes;            /* there was progress since the last answer */
	bool is_slow;         /* the timer has run */
};

static void lock(struct renewer *r)
{
	(void)pthread_mutex_lock(&r->mutex); /* cannot fail */
}

static void unlock(struct renewer *r)
{
	(void)pthread_mutex_unlock(&r->mutex); /* cannot fail */
}

/* --- the thread ----------------------------------------------------------------------------- */

static bool has_lease(const struct renewer *r)
{
	return clock_boot_ms() < r->lease.end_ms && !r->o->journal.is_lost(r->o->journal.ctx);
}

/* Needs the mutex. Only this thread changes the lease, so it may read that without. */
static void extend(struct renewer *r, uint64_t end_ms)
{
	if (has_lease(r) && end_ms > r->lease.end_ms) {
		r->lease.guard_ms += end_ms - r->lease.end_ms;
		r->lease.end_ms = end_ms;
		r->owes = false;
		r->o->journal.set_lease(r->o->journal.ctx, &r->lease);
	}
}

static bool has_worked(struct renewer *r)
{
	const struct timespec before = r->seen;

	(void)clock_gettime(r->progress, &r->seen); /* if it fails, there is no progress */
	return r->seen.tv_sec != before.tv_sec || r->seen.tv_nsec != before.tv_nsec;
}

static void ask(struct renewer *r, uint64_t member)
{
	struct wire_buf frame = {0};
	Wire__KeepAlive ka;

	takeover_renewal(&r->lease, clock_boot_ms(), &ka);
	wire_encode_frame(WIRE_FRAME(KEEP_ALIVE, keep_alive, &ka), &frame);
	peers_send(r->peers, member, frame.data, frame.len);
	peers_flush(r->peers);
	wire_buf_fini(&frame);
}

/* peers_events.admit: an answer needs a majority, so it does not matter which directory gives it.
 */
static bool on_admit(void *ctx, uint64_t id, const uint8_t uuid[16])
{
	return true;
}

static void on_up(void *ctx, uint64_t id)
{
	struct renewer *r = ctx;

	if (r->owes) {
		ask(r, id);
	}
}

static void on_frame(void *ctx, uint64_t from, const void *body, size_t len)
{
	struct renewer *r = ctx;
	struct wire_frame *frame = NULL;

	if (wire_decode_frame(body, len, &frame) < 0) {
		return;
	}
	if (wire_frame_raft(frame) == NULL &&
		wire_frame_body(frame)->body_case == WIRE__FRAME__BODY_KEEP_ALIVE_ACK) {
		lock(r);
		extend(r, takeover_renewed_until(&r->lease, wire_frame_body(frame)->keep_alive_ack,
				  clock_boot_ms()));
		unlock(r);
	}
	wire_frame_free(frame);
}

static void open_peers(struct renewer *r, const struct raft_server *self)
{
	const struct peers_events events = {
		.ctx = r, .admit = on_admit, .frame = on_frame, .up = on_up};
	struct peers_options o = {.id = r->identity->id,
		.dir = r->o->dir,
		.arrived = r->arrived,
		.addr = self->addr,
		.secret = r->secret,
		.trace = r->o->trace};
	char err[512];

	memcpy(o.uuid, r->identity->uuid, sizeof o.uuid);
	o.trace.max = MIN(o.trace.max, TRACE_WARN); /* these are not the node's channels */
	/* The server's own attempt reports a failure. */
	(void)peers_open(&r->loop, &o, &events, &r->peers, err, sizeof err);
}

static void ask_all(struct renewer *r, const struct raft_config *members)
{
	const struct raft_server *self = raft_config_find(members, r->identity->id);

	if (r->peers == NULL && self != NULL && members->n > 1) {
		open_peers(r, self);
	}
	if (r->peers != NULL) {
		peers_set(r->peers, members);
		for (size_t i = 0; i < members->n; i++) {
			ask(r, members->servers[i].id);
		}
	}
}

static void rest(struct renewer *r)
{
	(void)uv_timer_stop(&r->timer); /* cannot fail */
	if (r->peers != NULL) {
		peers_close(TAKE(r->peers), NULL, NULL);
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct renewer *r = timer->data;
	struct raft_config members = {0};
	const bool works = has_worked(r) && clock_boot_ms() < r->began_ms + RENEWING_MAX_MS;
	bool lives;

	if (!r->is_slow) {
		r->is_slow = true;
		TRACE(&r->o->trace, TRACE_INFO, "session.renewing", "session=%" PRIu64,
			r->lease.session);
	}
	r->owes = r->owes || works;
	lock(r);
	lives = has_lease(r);
	if (works && r->alone) {
		extend(r, clock_boot_ms() + r->span_ms);
	} else if (works) {
		(void)raft_config_copy(&r->members, &members); /* if it fails, nobody is asked */
	}
	unlock(r);
	if (!lives) {
		rest(r); /* the supervisor takes any use of the processor for progress */
	} else if (members.n > 0) {
		ask_all(r, &members);
	}
	raft_config_fini(&members);
}

static void on_stop(uv_async_t *stop)
{
	struct renewer *r = stop->data;

	rest(r);
	uv_close((uv_handle_t *)&r->timer, NULL);
	uv_close((uv_handle_t *)&r->stop, NULL);
}

static void *run(void *arg)
{
	CLEANUP(crash_log_leave_thread) struct crash_stack stack;
	struct renewer *r = arg;

	crash_log_enter_thread(&stack);
	(void)uv_run(&r->loop, UV_RUN_DEFAULT); /* returns when all handles are closed */
	(void)uv_loop_close(&r->loop);
	return NULL;
}

/* --- the starting thread -------------------------------------------------------------------- */

/* Without the resources for it, the start just has to be fast enough. */
static bool start_thread(struct renewer *r)
{
	const uint64_t every_ms = MAX(MIN(r->o->node.ttl_ms / RENEWALS_PER_TTL, r->span_ms / 3), 1);
	sigset_t all, before;
	int rc;

	if (pthread_getcpuclockid(pthread_self(), &r->progress) != 0 ||
		uv_loop_init(&r->loop) < 0) {
		return false;
	}
	if (uv_async_init(&r->loop, &r->stop, on_stop) < 0) {
		(void)uv_loop_close(&r->loop); /* it has no handles */
		return false;
	}
	(void)uv_timer_init(&r->loop, &r->timer); /* none of these can fail */
	r->stop.data = r->timer.data = r;
	(void)uv_timer_start(&r->timer, on_timer, r->span_ms / RENEWALS_PER_TTL, every_ms);
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	rc = pthread_create(&r->thread, NULL, run, r);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (rc != 0) {
		on_stop(&r->stop);
		(void)run(r);
	}
	return rc == 0;
}

struct renewer *renewer_new(
	const struct server_options *o, const struct identity *identity, const char *secret)
{
	const struct predecessor *p = &o->predecessor;
	const uint64_t now_ms = clock_boot_ms();
	struct renewer *r;

	if (!p->takeover || p->crashing || p->lease.end_ms <= now_ms) {
		return NULL;
	}
	r = xcalloc(1, sizeof *r);
	r->o = o;
	r->identity = identity;
	r->arrived = identity_arrived(identity);
	r->secret = xstrdup(secret);
	r->span_ms = p->lease.end_ms - now_ms;
	r->began_ms = now_ms;
	r->lease = p->lease;
	(void)pthread_mutex_init(&r->mutex, NULL); /* cannot fail */
	r->runs = start_thread(r);
	return r;
}

void renewer_set_members(struct renewer *r, const struct raft_config *members, bool alone)
{
	if (r == NULL) {
		return;
	}
	lock(r);
	raft_config_fini(&r->members);
	r->members = (struct raft_config){0};
	r->alone = raft_config_copy(members, &r->members) == 0 && alone;
	unlock(r);
}

uint64_t renewer_end_ms(struct renewer *r)
{
	uint64_t end_ms;

	lock(r);
	end_ms = r->lease.end_ms;
	unlock(r);
	return end_ms;
}

uint64_t renewer_free(struct renewer *r)
{
	uint64_t end_ms;

	if (r == NULL) {
		return 0;
	}
	if (r->runs) {
		(void)uv_async_send(&r->stop); /* these cannot fail */
		(void)pthread_join(r->thread, NULL);
	}
	end_ms = r->lease.end_ms;
	(void)pthread_mutex_destroy(&r->mutex); /* cannot fail */
	raft_config_fini(&r->members);
	free(r->secret);
	free(r);
	return end_ms;
}
