/*
 * problem.h - the problems that a person should look at, and how a part of coordd reports one.
 *
 * Each has a row in core/reports/problem_table.c, from which `coordctl status`, the metric
 * coordfs_problem and the alert rules follow. core/README.md says how to add one.
 */
#ifndef COORDFS_PROBLEM_H
#define COORDFS_PROBLEM_H

#include "include/coordfs/core.h"
#include "include/coordfs/util.h"

/* Nodes send the names of problems, so the order may change. */
enum core_problem {
	PROBLEM_NODE_REMOVED,
	PROBLEM_NO_MAJORITY,
	PROBLEM_NO_SESSION,
	PROBLEM_NO_SERVER,
	PROBLEM_REQUESTS_HANG,
	PROBLEM_MEMBER_DEAD,
	PROBLEM_MEMBER_UNREACHABLE,
	PROBLEM_MEMBER_FORWARDED,
	PROBLEM_MEMBER_UNDIALABLE,
	PROBLEM_SINGLE_SERVER,
	PROBLEM_CATCHING_UP,
	PROBLEM_NOT_STORING,
	PROBLEM_CLOCK,
	PROBLEM_DISK_HANGS,
	PROBLEM_DISK_FULL,
	PROBLEM_DISK_FILLING,
	PROBLEM_SNAPSHOT_FAILED,
	PROBLEM_WRITE_FAILED,
	PROBLEM_DIR_REMOVED,
	PROBLEM_WRITES_LOST,
	PROBLEM_SNAPSHOT_REFUSED,
	PROBLEM_DAMAGE,
	PROBLEM_STALLED,
	PROBLEM_STATE_DIFFERS,
	PROBLEM_MESSAGES_LOST,
	PROBLEM_BACKUP_FAILED,
	PROBLEM_QUOTA,
	PROBLEM_TOKEN_QUOTA,
	PROBLEM_STORE_FAULT,
	PROBLEM_STORE_UNSAFE,
	PROBLEM_STORE_UNREPLICATED,
	PROBLEM_STORE_REPLICA_BEHIND,
	PROBLEM_STORE_REPLICA_EVICTS,
	PROBLEM_STORE_REPLICA_SLOW,
	PROBLEM_STORE_BYPASSED,
	PROBLEM_STORE_MISSING,
	PROBLEM_NO_EXIT_STATUS,
	PROBLEM_NO_DESCENDANTS,
	PROBLEM_UNSEEN_CALLERS,
	PROBLEM_NO_PAGE_CACHE,
	PROBLEM_NO_INOTIFY,
	PROBLEM_INOTIFY_LATE,
	PROBLEM_JOURNAL_FULL,
	PROBLEM_NO_GUARD,
	PROBLEM_CRASHING,
	PROBLEM_COORDD_HUNG,
	PROBLEM_NO_DESCRIPTORS,
	PROBLEM_MOUNT_MOVED,
	PROBLEM_OPTIONS_CHANGED,
	PROBLEM_SETTINGS_DIFFER,
	PROBLEM_SECRET_REFUSED,
	PROBLEM_CREDENTIALS_REFUSED,
	PROBLEM_STORE_CREDENTIALS_REFUSED,
	PROBLEM_CERTIFICATE_EXPIRES,
	PROBLEM_TOKEN_EXPIRES,
	PROBLEM_SHARE_IN_FLIGHT,
	PROBLEM_SHARE_WAITING,
	PROBLEM_SHARE_OBJECTS,
	PROBLEM_VALUE_BLOCKED,
	PROBLEM_HISTORY_SHORT,
	PROBLEM_QUEUE_STUCK,
	PROBLEM_QUEUE_FAILING,
	PROBLEM_QUEUE_PAUSED,
	PROBLEM_DEAD_LETTERS,
	PROBLEM_PERIODIC_JOB,
	PROBLEM_CRON_JOB,
	PROBLEM_CRON_SCHEDULE,
	PROBLEM_RESULTS_DROPPED,
	PROBLEM_LONG_JOB,
	PROBLEM_LOCK_WAIT,
	PROBLEM_CLIENT_GONE,
	PROBLEM_LOCK_TABLE,
	PROBLEM_UNKNOWN,
	PROBLEMS_
};

/* This machine has the problem until core_problem_clear(), and all nodes report it. `detail`, such
 * as the text of an error, is copied, and shown behind the summary in the table; NULL: none.
 * Everybody may read it, so it must not have a secret or a name that a user has chosen.
 * Operators choose the names of tokens. */
void core_problem_set(struct core *c, enum core_problem what, const char *detail);
void core_problem_clear(struct core *c, enum core_problem what);
/* Like core_problem_set(), for a failure whose end the caller does not learn of: the problem goes
 * when the failure has not recurred for --worry-after. */
void core_problem_occurred(struct core *c, enum core_problem what, const char *detail);

/* Why this machine cannot do what needs the cluster, as its status has it: PROBLEM_NO_SERVER,
 * PROBLEM_NO_MAJORITY, PROBLEM_NO_SESSION, PROBLEM_REQUESTS_HANG, or PROBLEM_NOT_STORING if too few
 * voters are left that store entries. PROBLEMS_: it can. */
enum core_problem core_obstacle(struct core *c);
/* The detail of a problem of this machine, borrowed. NULL: the machine does not have it. */
const char *core_problem_detail(struct core *c, enum core_problem what);

/* The mount has to do without a feature of the kernel: sets the problem, and logs it once. */
void core_kernel_lacks(struct core *c, enum core_problem what);
/* The same, with the cause and its remedy as the detail. */
void core_kernel_denies(struct core *c, enum core_problem what, const char *cause);

/* The oldest change whose inotify event is still to come has waited for so long. 0: none. */
void core_inotify_lag(struct core *c, uint64_t lag_ms);

enum core_certificate {
	CORE_CERTIFICATE_HTTP,
	CORE_CERTIFICATE_STORE,
	CORE_CERTIFICATES_
};

/* This machine uses a certificate that expires at `unix_ms`. 0: it uses none that expires. */
void core_certificate_expires(struct core *c, enum core_certificate which, uint64_t unix_ms);

/* --- /readyz: is it safe to stop another voter now? ------------------------------------------ */

struct core_ready_check;

/* `why_not`: as core_why_unready() returns it. */
typedef void core_ready_fn(void *arg, const char *why_not);

/* Why it is not safe by what this machine knows already, as a literal; NULL: it knows no reason. A
 * client is ready when it has a session. */
const char *core_why_unready(struct core *c);
/* false: core_why_unready() is the whole answer. That is so if it has a reason, on a client, and
 * under a leader of an older release. */
bool core_ready_needs_proof(struct core *c);
/* Wait until each voter has stored an entry that the leader has appended after this call. `done` is
 * called once, in a later turn and within 2.5 seconds, unless the check is forgotten before. */
struct core_ready_check *core_ready_check(struct core *c, core_ready_fn *done, void *arg);
void core_ready_forget(struct core *c, struct core_ready_check *check);

#endif
