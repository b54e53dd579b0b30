/*
 * call.h - a request as a command describes it for client_call(). Points in time are those of
 * ctl_now_ms().
 */
#ifndef COORDFS_CTL_HTTP_CALL_H
#define COORDFS_CTL_HTTP_CALL_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CALL_NEVER UINT64_MAX
/* How long an answer may take: a node without a cluster refuses after its --timeo, 30 s by default.
 */
#define CALL_PATIENCE_MS 60000u

enum call_result {
	CALL_NOT_SENT, /* no node has taken the request on */
	CALL_UNKNOWN,  /* it may have taken effect, or may still do so */
	CALL_ANSWERED, /* a node has carried it out, or has refused it for good */
};

/* All but the first two fields may be 0. */
struct call {
	const char *path;
	cJSON *body;     /* the call frees it; NULL: a GET */
	const char *key; /* its Idempotency-Key */

	/* The class of a request is that of its route in common/routes.def, unless one of these is
	 * set. */
	bool is_idempotent; /* a second copy does no harm, as with a key or a "version" */
	bool only_once;     /* the caller reports a lost answer, and does not wait for the node */

	bool tells_repeat; /* the caller warns of a second copy after a kept connection broke */

	uint64_t deadline_ms; /* the call returns by then; 0: after CALL_PATIENCE_MS */
	uint64_t try_ms;      /* for the answer to one try, beyond its wait */
	uint64_t slow_ms;     /* in the place of RETRY_SLOW_MS, and for a call of any class */
	bool may_trickle; /* at a URL, an answer may pass the deadline while its data keeps coming
			   */

	/* The node may wait until then: each try gets a "timeout". The answer may come sooner, as a
	 * try waits for at most `slice_ms`, and for no longer than proxies allow. */
	uint64_t wait_until_ms;
	uint64_t slice_ms;

	uint64_t persist_until_ms; /* until then, wait for the end of an outage, */
	bool needs_contact; /* unless no node has ever been reached: the address may be wrong */
	bool no_pause;      /* wait for no node at all: the caller has its own timing */
	bool is_hedged; /* the same call may run beside it: take the next endpoint, without a probe
			 */

	bool grants; /* it asks for a lock or a message */
	/* Others wait for it, so its pauses are short and silent. Its time does not run while
	 * coordd takes over behind the socket. */
	bool gives_back;

	/* Gets each piece of an answer with the status 200, and returns whether to continue. It is
	 * also called every second without data. */
	bool (*piece)(void *arg, const char *data, size_t len);
	void *arg;
};

#endif
