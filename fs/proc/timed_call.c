/*
 * timed_call.c - see timed_call.h.
 *
 * One thread is kept for all calls. If a call takes too long, its thread is abandoned and ends
 * after the call. That is usually soon: the loop goes on and answers what the other process waits
 * for. But that process may also wait for another file system, which a user may have made for the
 * purpose. So the number of abandoned threads is limited, and beyond the limit all calls fail.
 *
 * On a busy machine, the thread may only be waiting for a processor. Then the call gets more time.
 */
#include "fs/proc/timed_call.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/proc/proc.h"

/* A call takes 10 to 100 us. */
static unsigned look_ms = 50; /* arbitrary */
/* A thread that waits for a processor gets that time so often. All together is far below the time
 * after which other nodes take this one for dead. */
#define LOOK_TIMES 10

struct helper {
	uv_mutex_t mutex;        /* for all below */
	uv_cond_t cond;          /* only one of the two threads waits at a time */
	void (*look)(void *arg); /* NULL: nothing to do */
	void *arg;
	bool left;
	atomic_uint tid; /* of the thread; 0: it has not begun */
};

static struct helper *kept; /* owned; NULL: none yet, or abandoned */
static atomic_int n_left;
static int left_max = 16; /* arbitrary */

static void helper_free(struct helper *h)
{
	uv_cond_destroy(&h->cond); /* nobody waits */
	uv_mutex_destroy(&h->mutex);
	free(h);
}

static void *run(void *arg)
{
	struct helper *h = arg;

	h->tid = (unsigned)gettid();
	uv_mutex_lock(&h->mutex);
	while (!h->left) {
		if (h->look == NULL) {
			uv_cond_wait(&h->cond, &h->mutex);
			continue;
		}
		uv_mutex_unlock(&h->mutex);
		h->look(h->arg);
		uv_mutex_lock(&h->mutex);
		h->look = NULL;
		uv_cond_signal(&h->cond);
	}
	uv_mutex_unlock(&h->mutex);
	free(h->arg);
	helper_free(h);
	atomic_fetch_sub(&n_left, 1);
	return NULL;
}

/* NULL: the system allows no more threads. */
static struct helper *helper_new(void)
{
	struct helper *h = xcalloc(1, sizeof(*h));
	pthread_t thread;

	NEED_MEMORY(uv_cond_init(&h->cond) == 0 && uv_mutex_init(&h->mutex) == 0);
	if (pthread_create(&thread, NULL, run, h) != 0) {
		helper_free(h);
		return NULL;
	}
	(void)pthread_detach(thread); /* it ends by itself */
	return h;
}

static bool is_blocked(const struct helper *h)
{
	struct proc_stat st;

	return h->tid != 0 && (!proc_read_stat(h->tid, &st) || st.state != 'R');
}

/* Call this with the mutex locked. */
static void wait_for(struct helper *h)
{
	bool blocked = false;

	for (int i = 0; i < LOOK_TIMES && h->look != NULL && !blocked; i++) {
		while (h->look != NULL &&
			uv_cond_timedwait(&h->cond, &h->mutex, look_ms * UINT64_C(1000000)) == 0) {
		}
		if (h->look != NULL) {
			/* Otherwise the thread may be waiting for the mutex. */
			uv_mutex_unlock(&h->mutex);
			blocked = is_blocked(h);
			uv_mutex_lock(&h->mutex);
		}
	}
}

static bool look_with(struct helper *h, void (*look)(void *arg), void *arg)
{
	bool done;

	uv_mutex_lock(&h->mutex);
	h->look = look;
	h->arg = arg;
	uv_cond_signal(&h->cond);
	wait_for(h);
	done = h->look == NULL;
	if (!done) {
		h->left = true;
		atomic_fetch_add(&n_left, 1);
	}
	uv_mutex_unlock(&h->mutex);
	return done;
}

void timed_call_limit(unsigned ms, int n)
{
	look_ms = ms;
	left_max = n;
}

bool timed_call(void (*look)(void *arg), void *arg, size_t size)
{
	void *copy;

	if (kept == NULL && atomic_load(&n_left) < left_max) {
		kept = helper_new();
	}
	if (kept == NULL) {
		guess_count(GUESS_PROCESS_IS_UNREADABLE);
		return false;
	}
	copy = xmemdup(arg, size);
	if (!look_with(kept, look, copy)) {
		guess_count(GUESS_PROCESS_IS_UNREADABLE);
		kept = NULL; /* its thread owns it, and `copy` */
		return false;
	}
	memcpy(arg, copy, size);
	free(copy);
	return true;
}
