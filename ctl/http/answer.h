/*
 * answer.h - what has come of a call.
 */
#ifndef COORDFS_CTL_HTTP_ANSWER_H
#define COORDFS_CTL_HTTP_ANSWER_H

#include "ctl/http/call.h"

#define ANSWER_UNKNOWN                                                                             \
	"the node's answer is not understood: use the same release of coordctl and coordd"

struct answer {
	enum call_result result;
	bool repeated; /* an earlier try may have taken effect */
	/* The rest is of the last try. Without a status, `error` is
	 * -ENOENT        there is no socket: the node has stopped, and has released all it held
	 * -ECONNREFUSED  nobody listens: the node has died
	 * -ETIMEDOUT     the time is over
	 * -EREMOTEIO     a proxy has answered in the place of a node
	 * or another negative errno. */
	int error;
	bool broke_off;  /* the error came within the body of the answer */
	unsigned status; /* of HTTP; 0: none. A node that is unavailable gives one, but no result */
	char *text;      /* owned */
	cJSON *json;     /* owned; NULL: the body is not JSON */
	uint64_t node;   /* that has answered at a URL; 0: not known */
	uint64_t asked_ms; /* no node has got the request before this time */
};

/* Has the node refused the request because too many others wait? */
bool answer_is_busy(const struct answer *a);
void answer_fini(struct answer *a);
/* A count, or the number of a machine; 0: there is none. Larger numbers come as strings. */
uint64_t answer_u64(const struct answer *a, const char *field);
/* Is it a refusal with this "error"? */
bool answer_says(const struct answer *a, const char *error);
/* The error message in the answer, in the words of coordctl. Valid until the next call. */
const char *answer_message(const struct answer *a);

#endif
