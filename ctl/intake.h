/*
 * intake.h - decides which message a worker takes next, and when it ends for lack of one.
 *
 * A worker cannot tell whether a job that fails is at fault itself. So after consecutive failures
 * in a queue, it leaves that queue to other workers for a while.
 *
 * Nor can it tell whether the status 126 or 127 means a mistyped job or a tool that this machine
 * lacks. Such a message is a *suspect*: it goes back uncounted, and the worker passes it over. Once
 * another job has succeeded, the worker is known to work, and the suspect's failures count.
 *
 * To reach the job behind the suspects, the worker has to take them all. It returns them before
 * that job begins, and leaves them to other workers for as long as it has had them.
 */
#ifndef COORDFS_CTL_INTAKE_H
#define COORDFS_CTL_INTAKE_H

#include "core/daemon/api/choice.h"
#include "ctl/message.h"
#include "ctl/pool.h"

struct intake {
	struct client *client; /* borrowed */
	struct message_request request;
	struct pool_member pool;
	bool once;
	struct intake_queue {
		char name[CORE_NAME_MAX + sizeof CORE_QUEUE_DEAD];
		unsigned failures;  /* in a row */
		uint64_t resume_ms; /* ctl_now_ms() at which its pause ends */
	} queues[CHOICE_QUEUES_MAX];
	size_t n_queues;    /* that have had a failure */
	uint64_t resume_ms; /* ctl_now_ms() until which it leaves the suspects to other workers */
};

enum intake_result {
	INTAKE_TAKEN,
	INTAKE_EMPTY,
	INTAKE_SUSPECTS, /* only suspects are left */
};

enum intake_result intake_take(struct intake *in, struct message *ret_message);

/* Does the status 126 or 127 count as a failure of this message? */
bool intake_is_at_fault(const struct intake *in, const struct message *m);

/* Say what has become of the job. */
void intake_succeeded(struct intake *in);
void intake_ended(struct intake *in, const struct message *m, bool failed);
/* Returns false if there are so many suspects that the worker must end. */
bool intake_suspect(struct intake *in, const struct message *m);

#endif
