/*
 * random_locks.c - makes random calls of flock(2) and fcntl(2) on the mounts of a cluster, and
 * compares each result with a model of the lock (tests/lib/lock_model.h).
 *
 *   random_locks [-s SEED] [-n CALLS] [-t SECONDS] LOCKS...
 *
 * LOCKS are the locks/ directories of the mounts. Each mount has some worker processes, which take,
 * test and release POSIX, OFD and flock locks, close files, and are interrupted and killed. Only
 * one call is made at a time, so the model predicts exactly whether it succeeds, fails or waits,
 * which other waits it ends, and what a test finds. The seed determines the sequence of calls.
 *
 * Calls through different nodes must not overlap either. So the test waits for three things:
 *   - A call that waits is in the log once its node counts it among the waiters.
 *   - A release is answered before it is committed (coordfs(5)). Before a call through another
 * node, the test makes a request to the releasing node that the log answers, and so after the
 * release.
 *   - The last close of a description releases its locks only after close(2) returns. The test
 * waits until the node reports the expected numbers of holders and waiters. A call that would cause
 * a deadlock is made without waiting: deadlock.sh tests deadlocks.
 *
 * If a result differs from the model, the program prints the last calls and exits with status 1.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include <utlist.h>

#include "include/coordfs/util.h"
#include "tests/lib/lock_model.h"
#include "tests/mount/locks/lock_worker.h"

enum {
	NODES_MAX = 8,
	WORKERS_A_NODE = 3,
	WORKERS_MAX = NODES_MAX * WORKERS_A_NODE,
	LOCKS = 2,
	LAST = LOCK_MODEL_BYTES - 1,
	TOLD_MAX = 60, /* calls that a failure shows */
	PATIENCE_MS = 30000,
};

/* Owners of one worker on a lock: see party(). */
enum {
	OWNER_POSIX = 1,
	OWNER_FIRST_SLOT = 2,
};

struct slot {
	bool open;
	unsigned lock;
};

struct actor {
	struct worker process;
	unsigned node;
	struct slot slot[WORKER_SLOTS];
	bool waits; /* its last call is blocked */
	unsigned wait_lock;
	uint64_t wait_seq;
};

struct tally {
	uint64_t calls, granted, refused, waited, tested, released, interrupted, closed, killed;
};

struct run {
	uint64_t seed, random;
	uint64_t calls_max;
	double seconds_max;
	int patience_ms;
	char *const *dirs;
	unsigned n_nodes, n_actors;
	struct actor actor[WORKERS_MAX];
	struct model_lock lock[LOCKS];
	int look[NODES_MAX][LOCKS]; /* descriptors for reading the number of holders */
	int barrier[NODES_MAX];     /* descriptors for ask_the_log() */
	unsigned behind;            /* the node whose last release may not be in the log yet */
	uint64_t seq;
	char told[TOLD_MAX][160];
	struct tally tally;
};

static struct run r;

/* --- failing ------------------------------------------------------------------------- */

static void tell(const char *fmt, ...) PRINTF_LIKE(1, 2);
static _Noreturn void fail(const char *fmt, ...) PRINTF_LIKE(1, 2);

static void tell(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(r.told[r.tally.calls % TOLD_MAX], sizeof r.told[0], fmt, ap);
	va_end(ap);
}

static _Noreturn void fail(const char *fmt, ...)
{
	va_list ap;

	for (uint64_t i = r.tally.calls < TOLD_MAX ? 0 : r.tally.calls - TOLD_MAX + 1;
		i <= r.tally.calls; i++) {
		(void)fprintf(stderr, "%8" PRIu64 " %s\n", i, r.told[i % TOLD_MAX]);
	}
	(void)fprintf(stderr, "seed %" PRIu64 ", call %" PRIu64 ": ", r.seed, r.tally.calls);
	va_start(ap, fmt);
	(void)vfprintf(stderr, fmt, ap);
	va_end(ap);
	(void)fputc('\n', stderr);
	exit(1);
}

/* --- random numbers ------------------------------------------------------------------ */

/* splitmix64 (Steele, Lea, Flood: "Fast Splittable Pseudorandom Number Generators", 2014). */
static uint64_t draw(uint64_t below)
{
	uint64_t z = (r.random += UINT64_C(0x9e3779b97f4a7c15));

	z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
	return (z ^ (z >> 31)) % below;
}

static double now(void)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* --- the state that the cluster reports ---------------------------------------------- */

static size_t count(int fd, const char *name)
{
	char text[32];
	ssize_t len = fgetxattr(fd, name, text, sizeof text - 1);

	if (len < 0) {
		fail("%s: %s", name, strerror(errno));
	}
	text[len] = '\0';
	return strtoul(text, NULL, 10);
}

/* Returns the number of separate ranges that the owner holds, each in one mode. */
static size_t pieces(const struct model_party *p)
{
	size_t n = 0;

	for (size_t b = 0; b < LOCK_MODEL_BYTES; b++) {
		n += p->held[b] != MODEL_NONE && (b == 0 || p->held[b - 1] != p->held[b]);
	}
	return n;
}

static size_t model_holders(const struct model_lock *l)
{
	const struct model_party *p;
	size_t n = 0;

	DL_FOREACH (l->parties, p) {
		n += pieces(p);
	}
	return n;
}

static size_t model_waiters(const struct model_lock *l)
{
	const struct model_wait *w;
	size_t n = 0;

	DL_COUNT(l->waits, w, n);
	return n;
}

static bool says_the_same(unsigned node, unsigned lock)
{
	return count(r.look[node][lock], "user.coordfs.waiters") == model_waiters(&r.lock[lock]) &&
	       count(r.look[node][lock], "user.coordfs.holders") == model_holders(&r.lock[lock]);
}

/* Make a request that the log answers: earlier requests to this node are in the log before it. */
static void ask_the_log(unsigned node)
{
	struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

	if (fcntl(r.barrier[node], F_OFD_GETLK, &range) < 0) {
		fail("node %u does not answer a test: %s", node, strerror(errno));
	}
}

/* Without the request, a node that has not heard of the last calls through others could count a
 * waiter that has gone, and the present call would seem to wait before it is made. */
static void await_same(unsigned node, unsigned lock)
{
	const struct timespec pause = {.tv_nsec = 50000};
	double end = now() + r.patience_ms / 1e3;

	ask_the_log(node);
	while (!says_the_same(node, lock)) {
		if (now() > end) {
			fail("node %u counts %zu holders and %zu waiters of lock %u, the model "
			     "%zu and %zu",
				node, count(r.look[node][lock], "user.coordfs.holders"),
				count(r.look[node][lock], "user.coordfs.waiters"), lock,
				model_holders(&r.lock[lock]), model_waiters(&r.lock[lock]));
		}
		(void)nanosleep(&pause, NULL);
	}
}

static void settle_before(unsigned node)
{
	if (r.behind != node && r.behind < r.n_nodes) {
		ask_the_log(r.behind);
		r.behind = r.n_nodes;
	}
}

/* --- the model's side ---------------------------------------------------------------- */

static struct model_party *party(const struct actor *a, unsigned slot, enum order_kind kind)
{
	uint64_t owner = kind == ORDER_POSIX ? OWNER_POSIX : OWNER_FIRST_SLOT + slot;

	return lock_model_party(&r.lock[a->slot[slot].lock], (uint64_t)(a - r.actor) + 1, owner,
		kind != ORDER_FLOCK);
}

static const struct model_wait *wait_of(const struct actor *a)
{
	const struct model_wait *w;

	DL_FOREACH (r.lock[a->wait_lock].waits, w) {
		if (w->seq == a->wait_seq) {
			return w;
		}
	}
	return NULL;
}

static bool leads_back(
	const struct model_lock *l, const struct model_wait *w, size_t to, unsigned *seen);

/* Does the blocking party `p` itself wait, directly or through others, for the actor `to`? */
static bool party_leads_back(const struct model_party *p, size_t to, unsigned *seen)
{
	size_t i = p->session - 1;
	const struct actor *a = &r.actor[i];

	if (i == to) {
		return true;
	}
	if ((*seen >> i & 1) == 1 || !a->waits || wait_of(a) == NULL) {
		return false;
	}
	*seen |= 1u << i;
	return leads_back(&r.lock[a->wait_lock], wait_of(a), to, seen);
}

static bool leads_back(
	const struct model_lock *l, const struct model_wait *w, size_t to, unsigned *seen)
{
	const struct model_party *p;

	DL_FOREACH (l->parties, p) {
		if (lock_model_holder_blocks(p, w) && party_leads_back(p, to, seen)) {
			return true;
		}
	}
	for (const struct model_wait *o = l->waits; o != NULL && o != w; o = o->next) {
		if (lock_model_waiter_blocks(o, w) && party_leads_back(o->party, to, seen)) {
			return true;
		}
	}
	return false;
}

/* Has the actor, which has just begun to wait, caused a deadlock? */
static bool closes_a_circle(const struct actor *a)
{
	unsigned seen = 0;

	return leads_back(&r.lock[a->wait_lock], wait_of(a), (size_t)(a - r.actor), &seen);
}

/* --- answers ------------------------------------------------------------------------- */

static struct answer hear(const struct actor *a)
{
	struct answer answer;

	if (!worker_hear(&a->process, r.patience_ms, &answer)) {
		fail("no answer from worker %td", a - r.actor);
	}
	return answer;
}

static void expect(const struct actor *a, int error)
{
	struct answer answer = hear(a);

	if (answer.error != error) {
		fail("worker %td: %s, and the model says %s", a - r.actor, strerror(answer.error),
			strerror(error));
	}
}

/* Check that the waits that the model has ended are over, and that no others are. */
static void hear_grants(void)
{
	struct answer answer;

	for (unsigned i = 0; i < r.n_actors; i++) {
		struct actor *a = &r.actor[i];

		if (!a->waits) {
			continue;
		}
		if (wait_of(a) == NULL) {
			expect(a, 0);
			a->waits = false;
		} else if (worker_hear(&a->process, 0, &answer)) {
			fail("worker %u: %s, and the model lets it wait", i,
				strerror(answer.error));
		}
	}
	for (unsigned i = 0; i < LOCKS; i++) {
		lock_model_forget_idle(&r.lock[i]);
	}
}

/* --- calls --------------------------------------------------------------------------- */

static const char *kind_name(enum order_kind kind)
{
	static const char *const names[] = {"open", "close", "flock", "posix", "ofd"};

	return names[kind];
}

static void open_slot(struct actor *a, unsigned slot)
{
	struct order o = {.kind = ORDER_OPEN, .slot = slot};

	(void)snprintf(o.path, sizeof o.path, "%s/random%u", r.dirs[a->node], a->slot[slot].lock);
	worker_tell(&a->process, &o);
	expect(a, 0);
	a->slot[slot].open = true;
}

static struct model_wait draw_request(const struct actor *a, const struct order *o)
{
	struct model_wait w = {
		.party = party(a, o->slot, o->kind),
		.seq = ++r.seq,
		.mode = o->type == F_RDLCK ? MODEL_SHARED : MODEL_EXCLUSIVE,
		.to = LAST,
	};

	if (o->kind != ORDER_FLOCK && draw(10) > 0) {
		w.from = draw(LOCK_MODEL_BYTES);
		w.to = w.from + draw(draw(3) == 0 ? LOCK_MODEL_BYTES : 3);
		w.to = MIN(w.to, LAST);
	}
	return w;
}

static void set_range(struct order *o, const struct model_wait *w)
{
	o->start = (off_t)w->from;
	o->len = w->to == LAST ? 0 : (off_t)(w->to - w->from + 1);
}

static void describe(const struct actor *a, const struct order *o, const struct model_wait *w)
{
	tell("worker %td (node %u) slot %u lock %u: %s%s%s %zu..%zu%s", a - r.actor, a->node,
		o->slot, a->slot[o->slot].lock, o->test ? "test " : "", kind_name(o->kind),
		o->type == F_RDLCK   ? " shared"
		: o->type == F_WRLCK ? " exclusive"
				     : " unlock",
		w->from, w->to, o->wait ? " wait" : "");
}

/* Ask the model for the outcome. If the wait would cause a deadlock, the call is made without
 * waiting: for the model, a wait that is cancelled at once has the same effect. */
static enum model_outcome ask_model(struct actor *a, struct order *o, const struct model_wait *w)
{
	struct model_lock *l = &r.lock[a->slot[o->slot].lock];
	enum model_outcome outcome;

	o->wait = draw(2) == 0;
	outcome = lock_model_acquire(l, w, o->wait);
	a->wait_lock = a->slot[o->slot].lock;
	a->wait_seq = w->seq;
	if (outcome == MODEL_WAITS && closes_a_circle(a)) {
		o->wait = false;
		lock_model_cancel(l, w->party, w->seq);
		return MODEL_REFUSED;
	}
	return outcome;
}

static void lock_call(struct actor *a, struct order *o)
{
	struct model_wait w = draw_request(a, o);
	enum model_outcome outcome = ask_model(a, o, &w);

	set_range(o, &w);
	describe(a, o, &w);
	worker_tell(&a->process, o);
	if (outcome == MODEL_WAITS) {
		a->waits = true;
		await_same(a->node, a->wait_lock);
		r.tally.waited++;
		return;
	}
	expect(a, outcome == MODEL_GRANTED ? 0 : EAGAIN);
	r.tally.granted += outcome == MODEL_GRANTED;
	r.tally.refused += outcome == MODEL_REFUSED;
}

static void unlock_call(struct actor *a, struct order *o)
{
	struct model_wait w = draw_request(a, o);

	set_range(o, &w);
	describe(a, o, &w);
	worker_tell(&a->process, o);
	lock_model_release(&r.lock[a->slot[o->slot].lock], w.party, w.from, w.to);
	expect(a, 0);
	r.behind = a->node;
	r.tally.released++;
}

/* Is the lock that the test reported real? One holder must hold this whole range in this mode, and
 * clash with `w`. */
static bool is_in_the_way(
	const struct model_lock *l, const struct model_wait *w, const struct answer *answer)
{
	enum model_mode mode = answer->type == F_RDLCK ? MODEL_SHARED : MODEL_EXCLUSIVE;
	size_t from = MIN((size_t)answer->start, LAST);
	size_t to = answer->len == 0 ? LAST : MIN((size_t)(answer->start + answer->len - 1), LAST);
	const struct model_party *p;

	DL_FOREACH (l->parties, p) {
		if (from <= w->to && w->from <= to && lock_model_holder_blocks(p, w) &&
			lock_model_holds_all(p, mode, from, to) &&
			(mode == MODEL_EXCLUSIVE || w->mode == MODEL_EXCLUSIVE)) {
			return true;
		}
	}
	return false;
}

static void test_call(struct actor *a, struct order *o)
{
	const struct model_lock *l = &r.lock[a->slot[o->slot].lock];
	struct model_wait w = draw_request(a, o);
	const struct model_party *p;
	struct answer answer;
	bool busy = false;

	set_range(o, &w);
	o->test = true;
	describe(a, o, &w);
	worker_tell(&a->process, o);
	DL_FOREACH (l->parties, p) {
		busy = busy || lock_model_holder_blocks(p, &w);
	}
	answer = hear(a);
	if (answer.error != 0 || (answer.type != F_UNLCK) != busy ||
		(busy && !is_in_the_way(l, &w, &answer))) {
		fail("worker %td: %s, type %d %jd+%jd, and the model says %s", a - r.actor,
			strerror(answer.error), answer.type, (intmax_t)answer.start,
			(intmax_t)answer.len, busy ? "busy" : "free");
	}
	r.tally.tested++;
}

/* Close a descriptor. That releases all POSIX locks of the process on this file, and the OFD locks
 * and the flock of this open file description. */
static void close_call(struct actor *a, unsigned slot)
{
	unsigned lock = a->slot[slot].lock;
	const struct order o = {.kind = ORDER_CLOSE, .slot = slot};

	tell("worker %td (node %u) slot %u lock %u: close", a - r.actor, a->node, slot, lock);
	worker_tell(&a->process, &o);
	lock_model_release(&r.lock[lock], party(a, slot, ORDER_POSIX), 0, LAST);
	lock_model_release(&r.lock[lock], party(a, slot, ORDER_OFD), 0, LAST);
	lock_model_release(&r.lock[lock], party(a, slot, ORDER_FLOCK), 0, LAST);
	expect(a, 0);
	a->slot[slot].open = false;
	await_same(a->node, lock);
	hear_grants();
	a->slot[slot].lock = (unsigned)draw(LOCKS);
	open_slot(a, slot);
	r.behind = a->node;
	r.tally.closed++;
}

static void interrupt(struct actor *a)
{
	const struct model_wait *w = wait_of(a);

	tell("worker %td (node %u): interrupted", a - r.actor, a->node);
	if (kill(a->process.pid, WORKER_INTERRUPT) < 0) {
		fail("kill: %s", strerror(errno));
	}
	lock_model_cancel(&r.lock[a->wait_lock], w->party, a->wait_seq);
	expect(a, EINTR);
	a->waits = false;
	r.behind = a->node; /* a cancelled flock, like a release, is committed after its answer */
	r.tally.interrupted++;
}

static void start_actor(struct actor *a)
{
	a->process = worker_start();
	a->waits = false;
	for (unsigned slot = 0; slot < WORKER_SLOTS; slot++) {
		a->slot[slot].lock = (unsigned)draw(LOCKS);
		open_slot(a, slot);
	}
}

static void kill_actor(struct actor *a)
{
	tell("worker %td (node %u): killed", a - r.actor, a->node);
	worker_kill(&a->process);
	a->waits = false;
	for (unsigned lock = 0; lock < LOCKS; lock++) {
		lock_model_end_session(&r.lock[lock], (uint64_t)(a - r.actor) + 1);
		await_same(a->node, lock);
	}
	r.behind = a->node;
	r.tally.killed++;
}

/* --- the run ------------------------------------------------------------------------- */

static void idle_actor_calls(struct actor *a)
{
	static const enum order_kind kinds[] = {
		ORDER_FLOCK, ORDER_POSIX, ORDER_POSIX, ORDER_POSIX, ORDER_OFD, ORDER_OFD};
	struct order o = {
		.kind = kinds[draw(ARRAY_SIZE(kinds))],
		.slot = (unsigned)draw(WORKER_SLOTS),
		.type = draw(2) == 0 ? F_RDLCK : F_WRLCK,
	};
	uint64_t dice = draw(100);

	if (dice < 50) {
		lock_call(a, &o);
	} else if (dice < 60 && o.kind != ORDER_FLOCK) {
		test_call(a, &o);
	} else if (dice < 90) {
		o.type = F_UNLCK;
		unlock_call(a, &o);
	} else {
		close_call(a, o.slot);
	}
}

static void next_call(void)
{
	struct actor *a = &r.actor[draw(r.n_actors)];
	uint64_t dice = draw(1000);

	if (a->waits && dice >= 200) {
		return; /* leave most waiting workers alone */
	}
	settle_before(a->node);
	r.tally.calls++;
	if (dice < 5) {
		kill_actor(a);
		start_actor(a);
	} else if (a->waits) {
		interrupt(a);
	} else {
		idle_actor_calls(a);
	}
	hear_grants();
}

/* Compare what each node reports with the model, once all nodes have applied all calls. */
static void compare_all(void)
{
	for (unsigned node = 0; node < r.n_nodes; node++) {
		ask_the_log(node);
	}
	for (unsigned node = 0; node < r.n_nodes; node++) {
		ask_the_log(node);
		for (unsigned lock = 0; lock < LOCKS; lock++) {
			await_same(node, lock);
		}
	}
}

static int open_or_fail(const char *dir, const char *name)
{
	char path[4096];
	int fd;

	(void)snprintf(path, sizeof path, "%s/%s", dir, name);
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
	if (fd < 0) {
		fail("%s: %s", path, strerror(errno));
	}
	return fd;
}

static void set_up(void)
{
	char name[32];

	for (unsigned node = 0; node < r.n_nodes; node++) {
		r.barrier[node] = open_or_fail(r.dirs[node], "nobody-locks-this");
		for (unsigned lock = 0; lock < LOCKS; lock++) {
			(void)snprintf(name, sizeof name, "random%u", lock);
			r.look[node][lock] = open_or_fail(r.dirs[node], name);
		}
	}
	r.n_actors = r.n_nodes * WORKERS_A_NODE;
	r.behind = r.n_nodes;
	for (unsigned i = 0; i < r.n_actors; i++) {
		r.actor[i].node = i / WORKERS_A_NODE;
		start_actor(&r.actor[i]);
	}
}

static void finish(double began)
{
	const struct tally *t = &r.tally;

	compare_all();
	for (unsigned i = 0; i < r.n_actors; i++) {
		kill_actor(&r.actor[i]);
	}
	compare_all();
	(void)printf("seed %" PRIu64 ": %" PRIu64 " calls as the model says in %.1f s: %" PRIu64
		     " granted, %" PRIu64 " refused, %" PRIu64 " waited, %" PRIu64
		     " tested, %" PRIu64 " released, %" PRIu64 " interrupted, %" PRIu64
		     " closed, %" PRIu64 " killed\n",
		r.seed, t->calls, now() - began, t->granted, t->refused, t->waited, t->tested,
		t->released, t->interrupted, t->closed, t->killed - r.n_actors);
}

static void parse(int argc, char **argv)
{
	int o;

	r.seed = (uint64_t)time(NULL);
	r.calls_max = UINT64_MAX;
	r.seconds_max = 1e9;
	r.patience_ms = PATIENCE_MS;
	while ((o = getopt(argc, argv, "s:n:t:")) != -1) {
		switch (o) {
		case 's':
			r.seed = strtoull(optarg, NULL, 10);
			break;
		case 'n':
			r.calls_max = strtoull(optarg, NULL, 10);
			break;
		case 't':
			r.seconds_max = strtod(optarg, NULL);
			break;
		default:
			(void)fprintf(stderr,
				"usage: random_locks [-s SEED] [-n CALLS] [-t SECONDS] LOCKS...\n");
			exit(2);
		}
	}
	r.random = r.seed;
	r.dirs = argv + optind;
	r.n_nodes = (unsigned)(argc - optind);
	if (r.n_nodes < 1 || r.n_nodes > NODES_MAX) {
		(void)fprintf(stderr, "random_locks: 1 to %d directories\n", NODES_MAX);
		exit(2);
	}
}

int main(int argc, char **argv)
{
	double began = now();

	parse(argc, argv);
	set_up();
	while (r.tally.calls < r.calls_max && now() - began < r.seconds_max) {
		next_call();
		if (r.tally.calls % 1000 == 999) {
			compare_all();
		}
	}
	finish(began);
	return 0;
}
