/*
 * internal.h - what the files of the API share.
 */
#ifndef COORDFS_API_INTERNAL_H
#define COORDFS_API_INTERNAL_H

#include <uthash.h>

#include "api/api.h"
#include "include/coordfs/author.h"
#include "include/coordfs/cache.h"
#include "include/coordfs/cache/commit.h"
#include "include/coordfs/due.h"
#include "api/fields/rules.h"
#include "daemon/disk/changes.h"
#include "api/httpd/httpd.h"
#include "api/values/pace.h"
#include "common/routes.h"
#include "core/json.h"
#include "include/coordfs/queue.h"
#include "include/coordfs/receipt.h"
#include "include/coordfs/took.h"

/* How often to check whether a request that does not want to wait does so for lack of a majority.
 */
#define API_UNASKED_WAIT_MS 100u
#define API_HEADER_WARNING "Coordfs-Warning" /* the request was served, but a field was ignored */
#define API_NOBODY 65534u                    /* the user nobody, and the group nogroup */

struct api_client;
struct api_commit;
struct api_job;
struct api_orphans;
struct api_feed;
struct api_push;
struct api_supervisor;
struct leases;
struct pushed;
struct seen_token;
struct readout;

/* How long requests to one path have taken. */
struct api_metric {
	struct took took;
	uint64_t failed;
};

enum api_limit {
	API_IN_FLIGHT, /* messages */
	API_READERS,   /* a pop that waits counts once for each of its queues */
	API_LIMITS_
};

/* See token_check.c. */
struct token_checks {
	uint64_t version; /* core_tokens_version() of the copy in api->credentials */
	bool has_session; /* when that was last compared */
	bool with_log; /* the copy follows entries that are not applied: it is only for reports */
	struct unchecked *waiting;          /* owned; utlist, oldest first */
	struct http_share share;            /* of all requests whose token is still to be checked */
	const struct http_request *checked; /* is being asked again; NULL: none */
	struct core_queue_op *op;           /* of the check under way; borrowed from the core */
	uint64_t begun, confirmed, failed;  /* the numbers of the last such checks */
	uint64_t begun_ms;
	struct due due;
};

struct api {
	struct api_options o;
	struct credentials credentials; /* of the files, and a copy of the cluster's HTTP tokens */
	struct token_checks checks;
	bool needs_token;
	bool was_revoked;       /* core_health.revoked in the last turn */
	struct changes changes; /* of the files that have the credentials */
	struct dues dues;
	struct due review; /* api_review_at() */
	uint64_t review_unix_ms;
	bool wants_review;   /* api_turn() then calls api_review_at() */
	uint64_t renewal_ms; /* uv_now() at the last /lock/renew with a lease_id */
	uint64_t renewal_id_hash;
	struct due lease_review;
	struct former_file *former_files; /* owned; until the leases are reviewed */
	struct replaced_token *replaced;  /* owned; by id; likewise */
	bool start_reviewed;              /* the first review of the leases is complete */
	struct httpd *tcp;                /* owned; NULL: no TCP port */
	struct httpd *socket;             /* owned; NULL: no socket */
	struct api_client *clients;       /* owned, by id */
	struct api_orphans *orphans;      /* owned, by the first bytes of the client's name */
	bool adopted;                 /* the locks left by the previous process were looked up */
	struct leases *leases;        /* owned */
	struct api_job *jobs;         /* owned, by message */
	struct api_push *pushes;      /* owned, by queue and id */
	struct pushed *pushed;        /* owned; NULL: the file could not be opened */
	struct api_commit *commits;   /* owned, by id: those that come in parts */
	struct api_feed *feed;        /* owned; NULL: no readers */
	struct api_share *shares;     /* owned, by name */
	uint64_t shared[API_LIMITS_]; /* their sum */
	struct due shares_due;
	/* Frees what a caller near its limit has no longer. The queues set it. */
	void (*trim_share)(struct api *a, const struct api_share *of);
	struct pace pace;                   /* of large reads, listings, and watchers */
	struct pace handlers;               /* of all requests, by the time that they take */
	bool is_resuming;                   /* the present request has waited there */
	struct readout *readouts;           /* uthash; owned by their references */
	struct api_supervisor *supervisors; /* owned, by their lock or message */
	struct api_supervisor *supervisors_by_pid;
	struct api_metric metrics[ROUTES_MAX]; /* indexed like the routes */
	uint64_t request_ms;  /* clock_boot_ms() just before the latest request was handled */
	uint64_t promised_ms; /* clock_boot_ms() at which the last `lease` of a lock ends */
	uint64_t stop_ms;     /* uv_now() at which the node stops, after api_give_notice(); 0: no */
	struct due stop;      /* looks whether clients still need that time */
	void (*may_stop)(void *ctx);
	int open_parts;
	void (*closed)(void *ctx);
	void *closed_ctx;
};

/* --- paths (api.c) --------------------------------------------------------------------- */

/* `f`: the checked fields of the request, borrowed for the call; NULL if its path has none. */
typedef void api_handler(struct api *a, struct http_request *r, const struct fields *f);

struct httpd_events api_dispatcher(struct api *a);

/* --- admission (admission.c) ----------------------------------------------------------- */

/* httpd_events.begin. `ctx`: the API. */
bool api_refuses_header(void *ctx, struct http_request *r);
/* May the caller's token use the route? Refuses the request if it returns false. */
bool api_token_allows(struct api *a, struct http_request *r, const struct route *route);
/* Refuse a request that waits, or whose answer is being sent, unless its token still allows it.
 * `ctx`: the API. */
bool api_refuses_now(void *ctx, struct http_request *r);

/* --- tokens of the cluster (token_check.c) --------------------------------------------- */

/* Bring the copy of the cluster's tokens up to date, and pass all tokens to the core. */
void api_tokens_copy(struct api *a);
/* Keep a complete request back until its token is checked, or refuse it. */
void api_await_check(struct api *a, struct http_request *r);
void api_checks_turn(struct api *a);
void api_checks_close(struct api *a);

/* --- reports, probes and pages (reports.c, page.c) ------------------------------------- */

api_handler api_get_report;
api_handler api_get_store;
api_handler api_get_metrics;
api_handler api_get_health;
api_handler api_get_live;
api_handler api_get_ready;
api_handler api_get_page;
/* NULL: there is no such path. All pages share one route, whose `path` is NULL. */
const struct route *api_route(const struct http_request *r);

/* --- the Unix socket (socket.c) -------------------------------------------------------- */

/* Returns the descriptor, or a negative errno with one sentence in `err`. */
int api_socket_listen(const struct api *a, char *err, size_t err_size);
void api_socket_remove(const struct api *a);

/* --- answers (answer.c) ---------------------------------------------------------------- */

/* Answers {"error": …, "message": …}. */
void api_refuse(struct http_request *r, unsigned status, const char *error, const char *message);
/* The same with 400, and with "field" unless that is NULL. */
void api_refuse_field(
	struct http_request *r, const char *error, const char *field, const char *message);
/* Refuse with 400 "bad_field", and with 403 "forbidden". Both return false. */
bool api_bad_field(struct http_request *r, const char *field, const char *message);
bool api_forbid(struct http_request *r, const char *message);
/* As http_wait(), for an operation that goes on without its client: `*r` becomes NULL then. */
void api_await(struct http_request **r);
/* Answer with a report of the core. */
void api_report(struct api *a, struct http_request *r, enum core_report which);
/* Refuse a request because its operation ended with `st`. */
void api_refuse_status(struct http_request *r, enum status st);
/* Refuse a request that had to follow a lost write. Not with 503, which clients repeat. */
void api_refuse_write_lost(struct http_request *r);
/* Send the object that api_begin() opened; frees its text. */
struct json api_begin(void);
void api_answer(struct http_request *r, struct json *json);
/* The same with another status than 200. */
void api_answer_with(struct http_request *r, unsigned status, struct json *json);
/* Send an object that has only this member. */
void api_answer_flag(struct http_request *r, const char *name, bool flag);
/* Answers {"done": true}, or refuses the request. */
void api_answer_status(struct http_request *r, enum status st);
/* Write a message as a string if it is valid text and `base64` is not set; otherwise in base64,
 * with an "encoding" member. */
void api_json_message(struct json *j, const char *key, const void *bytes, size_t len, bool base64);
/* Write an id as a string: a JSON number may lose its last digits. */
void api_json_id(struct json *j, const char *key, uint64_t id);
/* Write "lease": how long the client is certain to keep what it holds without another request. This
 * is its ttl, or less if the node's own lease ends before that. Unless `notice_ms` is UINT64_MAX,
 * that is all the time that the client has left, and "revoked" says so. Returns the lease. */
uint64_t api_json_lease(const struct api *a, struct json *j, uint64_t ttl_ms, uint64_t notice_ms);
/* Does the client still wait for the answer? Ask before a lease takes or writes something: after a
 * stall of this node, the client may have gone on at another one, and `r` would undo its later
 * requests. Refuses the request if it returns false. */
bool api_is_awaited(struct http_request *r);
/* May the client have the lock or message that has come for `r`? Not if the client is gone, or if
 * the node is stopping and would have to wait for the client, as for one with `notice`.
 * Refuses the request if it returns false. */
bool api_takes_grant(const struct api *a, struct http_request *r, bool delays_stop);

struct core_health api_health(const struct api *a);
/* Calls `answer`, which must be safe to repeat, when this node's memory is current, or refuses the
 * request. `f` is NULL for a route without fields. */
void api_catch_up(
	struct api *a, struct http_request *r, const struct fields *f, api_handler *answer);

/* --- reading requests (answer.c) ------------------------------------------------------- */

#define API_BODY_MIB 2u /* of a request, and so of a value that is written or read */

/* Each function refuses the request if it returns false. */
/* Read the body, and check it against the rules of the path (routes.def). Refuses names that
 * look like a misspelt one, or warns of them if that was added later. Ignores others, because
 * clients may send one object to several paths. */
bool api_fields(struct api *a, struct http_request *r, struct fields *ret_fields);
/* Read "lock_id", "queue_name". */
bool api_lock_name(struct http_request *r, const struct fields *f, struct core_name *ret_name);
bool api_queue_name(struct http_request *r, const struct fields *f, struct core_name *ret_name);
/* Does the "lock_id" mean the lock on a value: "cache/KEY", or that lock's name in reports? */
bool api_is_value_lock(const struct field *lock_id);
/* Does the queue have the dead letters of another? */
bool api_queue_is_dead(struct core_name queue);
/* Read "key": a path below cache/. */
bool api_key(struct http_request *r, const struct fields *f, const char **ret_key, size_t *ret_len);
/* Read a string, decoded if `base64` is set. */
bool api_bytes(struct http_request *r, const struct fields *f, const char *field, bool base64,
	struct core_bytes *ret_bytes);

/* These read fields that api_fields() has checked in full. */
struct core_name api_client_name(const struct fields *f);
/* "timeout", less the time that the request has waited in former processes. */
uint64_t api_timeout(struct http_request *r, const struct fields *f);

/* --- notice (notice.c) ----------------------------------------------------------------- */

/* The time that a notice gives a client with this ttl: at least what a lease has promised. */
uint64_t api_notice_ms(const struct api *a, uint64_t ttl_ms);
/* A client may rely on its locks for so long from now: a clean stop waits for that. */
void api_promise(struct api *a, uint64_t lease_ms);
/* The time until the last such promise ends. */
uint64_t api_promised_ms(const struct api *a);
/* UINT64_MAX: the node is not about to stop. */
uint64_t api_stops_in_ms(const struct api *a);
/* The time until a timer that is set. */
uint64_t api_left_ms(const struct api *a, const struct due *d);

/* --- rights (rights.c) ----------------------------------------------------------------- */

/* NULL: the request came by the socket, or has no token that this node knows. An expired token has
 * no role. */
const struct core_token *api_token(const struct api *a, const struct http_request *r);
/* Does the request show a token of the cluster, about which this server's memory may be wrong? */
bool api_token_is_in_doubt(const struct api *a, const struct http_request *r);
/* The role of the client's token. All rights, as far as file modes allow, if the node needs no
 * token, or if the client uses the socket. */
enum api_role api_role(const struct api *a, const struct http_request *r);
/* Refuses the request if it returns false. */
bool api_needs(const struct api *a, struct http_request *r, enum api_role role);

/* The next five check the rules of the caller's token, and on a client mount those of the
 * machine's token. They refuse the request if they return false. */
bool api_rules_allow(struct api *a, struct http_request *r, enum verb verb, enum folder folder,
	struct core_name name);
/* Check a read that may find nothing. A rule for KEY/ lets the caller wait for that directory. */
bool api_rules_allow_lookup(struct api *a, struct http_request *r, struct core_name key);
/* Check the names in a request whose fields are valid. */
bool api_rules_allow_fields(struct api *a, struct http_request *r, const struct fields *f);
/* Check them again in a request that waits. */
bool api_rules_still_allow(struct api *a, struct http_request *r);
/* Check the path. A token with rules is no operator's. */
bool api_rules_allow_path(struct api *a, struct http_request *r);
/* May a lease that this token has got go on? */
bool api_lease_is_allowed(const struct api *a, uint64_t bearer, enum verb verb, enum folder folder,
	struct core_name name);
/* Lower a ttl to the token's max-ttl. */
uint64_t api_cap_ttl(const struct api *a, uint64_t bearer, uint64_t ttl_ms);
/* Lower a duration to the time until the token expires. */
uint64_t api_until_expiry(const struct api *a, uint64_t bearer, uint64_t ms);

struct api_user {
	uint32_t uid;
	uint32_t gid;
	bool anonymous;  /* has shown neither a token nor a user id, and counts as nobody */
	uint64_t bearer; /* the id of its token; 0: none; of a holder, also BEARER_UNKNOWN */
};

struct api_user api_user(const struct api *a, const struct http_request *r);
/* For CORE_ACT_AS(). The handler of a route with `act` is called within one already. */
struct core_author api_author(const struct api *a, const struct http_request *r);
/* As core_report_act(), with the event of the request's route. */
void api_report_act(
	struct api *a, const struct http_request *r, const char *field, const char *text);
/* Is the user root or the daemon's user, whom file modes do not bind? */
bool api_is_privileged(struct api_user user);
/* May `user` renew or give up what `holder` has? */
bool api_acts_for(const struct api *a, struct api_user user, struct api_user holder);
/* Is the caller privileged? Refuses the request if it returns false. */
bool api_is_operator(struct api *a, struct http_request *r);
/* The mode of a queue or value that the user creates. */
uint32_t api_file_mode(struct api_user user);

struct api_owner {
	uint32_t uid;
	uint32_t gid;
};

/* Would a file with this owner and mode allow the access? `right`: a sum of 4 (read), 2 (write), 1
 * (search). */
bool api_may(const struct api *a, const struct http_request *r, struct api_owner owner,
	uint32_t mode, uint32_t right);

/* --- tokens that end or change (review.c) ------------------------------------------------ */

void api_review(struct api *a);
/* Review from the loop, at this time or later. */
void api_review_at(struct api *a, uint64_t unix_ms);

/* --- what each caller has (shares.c) --------------------------------------------------- */

/* A pop that waits for room in its share. */
struct api_share_wait {
	void (*wake)(struct api_share_wait *w); /* takes it off the list */
	struct api_share_wait *prev, *next;     /* `prev` NULL: it is on no list */
};

struct api_share {
	struct api *api;                    /* borrowed */
	char name[CORE_TOKEN_NAME_MAX + 1]; /* of a token, or "#UID" */
	struct http_share http;
	uint64_t has[API_LIMITS_];
	uint64_t batched;             /* messages that the batches of its pops may still bring */
	struct api_share_wait *waits; /* borrowed; utlist, oldest first */
	UT_hash_handle hh;            /* api->shares */
};

/* The share lives while it has anything, and at least until the end of the turn. */
struct api_share *api_share_of(struct api *a, struct api_user user);
struct share_use api_share_use(const struct api_share *s, enum api_limit limit);
void api_share_add(struct api_share *s, enum api_limit limit, int64_t n);
void api_shares_close(struct api *a);

/* --- locks (locks.c) ------------------------------------------------------------------- */

api_handler api_lock_acquire;
api_handler api_lock_release;
api_handler api_lock_renew;
api_handler api_lock_read;
api_handler api_lock_write;
api_handler api_lock_status;
/* Take over the locks that clients acquired through the previous process. */
void api_locks_open(struct api *a);
/* Does a client hold a lock that wants notice, or to which the lock may still be promised? */
bool api_locks_delay_stop(struct api *a);
/* Release the locks whose tokens no longer allow them. */
void api_locks_review(struct api *a);
void api_locks_close(struct api *a);

/* --- queues (pop.c, queues.c, receipts.c) ---------------------------------------------- */

uint64_t api_queue_name_hash(struct core_name name);
api_handler api_queue_pop;
/* Read "worker", "worker_pid" and "worker_host". */
struct core_worker api_worker(struct api *a, struct http_request *r, const struct fields *f);
/* The client has the message `m` of `pop` from now on, for the ttl of the lease. */
struct api_job *api_job_begin(struct api *a, struct core_pop *pop, uint64_t queue,
	const struct core_message *m, const struct core_pop_lease *lease);
/* Count the messages that the predecessor may have failed to send. Unless a client confirms them,
 * they go back when their leases end. */
size_t api_n_unconfirmed(const struct api *a, uint64_t queue);
struct core_promise api_job_promise(const struct api_job *job);
void api_json_promise(struct json *j, const struct core_promise *p);
struct core_lease;
struct core_lease_ref;
/* As api_lease_ref(), for a request about messages. Refuses it if it returns false. */
bool api_queue_lease(struct api *a, struct http_request *r, const struct fields *f,
	struct core_lease_ref *ret_ref);
/* Set the ttl and the certain time of a lease that was just renewed. */
void api_promise_of_lease(const struct api *a, const struct core_lease *l, struct core_promise *p);
/* Carry out a receipt for the messages that this node has given out. `ctx`: the API. */
core_receipt_handler api_jobs_receipt;
/* The answer to `r` renews the message `id`, which this node has given out: see supervisors.h. */
void api_job_supervise(
	struct api *a, const struct http_request *r, uint64_t id, const struct core_promise *p);
api_handler api_queue_ack;
api_handler api_queue_nack;
api_handler api_queue_bury;
api_handler api_queue_renew;
/* Read "id" or "ids": 1 to CORE_MOVE_MAX messages. The caller frees the ids. Refuses the request if
 * it returns false. */
bool api_message_ids(
	struct http_request *r, const struct fields *f, uint64_t **ret_ids, size_t *ret_n);
/* Does the mode of the queue allow it? Refuses the request if it returns false. `right`: as for
 * api_may(). */
bool api_queue_may(
	struct api *a, struct http_request *r, const struct core_queue_info *info, uint32_t right);
/* Take over the messages that clients have in hand. */
void api_queues_open(struct api *a);
/* Does a client that wants notice have a message in hand? */
bool api_queues_need_notice(const struct api *a);
/* Put the messages back whose tokens no longer allow them. */
void api_queues_review(struct api *a);
void api_queues_close(struct api *a);

/* --- pushes (push.c) ------------------------------------------------------------------- */

api_handler api_queue_push;
/* Load the ids of pushes that the previous process has recorded. */
void api_pushes_open(struct api *a);
/* The token of this machine is revoked: answer the pushes that are on their way. */
void api_pushes_give_up(struct api *a);
void api_pushes_close(struct api *a);

/* --- managing locks and queues (manage.c, peek.c, jobs.c) -------------------------------- */

api_handler api_lock_break;
api_handler api_writable;
api_handler api_queue_set;
api_handler api_queue_peek;
api_handler api_queue_wait;
api_handler api_queue_remove;
api_handler api_queue_restore;
api_handler api_queue_requeue;
api_handler api_queue_skip;
api_handler api_queue_purge;
api_handler api_queue_delete;
api_handler api_queue_show;
api_handler api_queue_results;
api_handler api_queue_finished;
/* Read "first_id" and "last_id", of which at least one is given. Refuses the request if it returns
 * false. */
bool api_ids_of_push(
	struct http_request *r, const struct fields *f, uint64_t *ret_first, uint64_t *ret_last);
/* Write the members of a job that has ended, and those of the beginning of its message. */
void api_json_ended(struct json *j, const struct core_ended_job *job, bool base64);
void api_json_excerpt(struct json *j, const struct core_ended_job *job);
/* Write the members of a message that is shown without being taken. */
void api_json_listed(struct json *j, const struct core_message *m, bool base64);
api_handler api_queue_workers;
api_handler api_queue_status;

/* --- values (values.c) ----------------------------------------------------------------- */

api_handler api_cache_read;
api_handler api_cache_write;
api_handler api_cache_replace;
api_handler api_cache_add;
api_handler api_cache_remove;
api_handler api_cache_hold;
api_handler api_cache_renew;
api_handler api_cache_release;
/* The maker that the request's caller, "client_id" and "key" stand for. */
struct core_maker held_maker(struct api *a, struct http_request *r, const struct fields *f);
/* Its "ttl", within the limits of the caller's token. */
uint64_t held_lease_ms(struct api *a, struct http_request *r, const struct fields *f);

/* --- commits (commit.c) ------------------------------------------------------------------ */

api_handler api_cache_commit;
/* The caller, without `may`. */
struct core_commit_user api_commit_user(const struct api *a, const struct http_request *r);
/* Give up the commits in parts that tokens have begun. */
void api_commits_review(struct api *a);
void api_commits_close(struct api *a);

/* --- answers to reads (readout.c) -------------------------------------------------------- */

/* The field "access": the mode, the owner and the group, such as "0644:0:0". Unused bytes are 0. */
struct api_access {
	char text[32];
};

struct api_access api_access_of(const struct core_cache_attr *attr);

#define READOUT_WHOLE UINT64_MAX

/* The answer for these bytes of the value, with "access" unless that is empty. With another offset
 * than READOUT_WHOLE, it has one piece and "size". The caller gets a reference. */
struct readout *readout_get(struct api *a, uint64_t file, uint64_t version, struct core_data *data,
	uint64_t offset, struct api_access access, bool base64);
void readout_unref(struct readout *o); /* accepts NULL */
/* Returns the cost, for pace_charge(). */
uint64_t readout_answer(struct readout *o, struct http_request *r);

/* --- directories and symbolic links (list.c, links.c) ------------------------------------ */

api_handler api_cache_list;

#define API_PATH_MAX 8192u /* a key and the target of a link fit */

/* A key without symbolic links. */
struct api_resolved {
	char text[API_PATH_MAX];
	size_t len;     /* 0: the root */
	uint64_t dir;   /* the directory that it names; 0: it names none */
	uint64_t value; /* the same for a value */
};

/* Follow the links in a key, as far as it exists and as this node knows them. Refuses the request
 * if it returns false. */
bool api_resolve(
	struct api *a, struct http_request *r, struct core_name key, struct api_resolved *ret_path);
/* End the watch also when the key may lead elsewhere. Call this right after the watch has begun. */
void api_watch_path(
	struct api *a, struct http_request *r, struct core_name key, struct core_cache_op *watch);

/* --- histories (history/) ---------------------------------------------------------------- */

api_handler api_history_read;
api_handler api_history_list;
api_handler api_history_changes;
api_handler api_history_set;
api_handler api_history_forget;

/* --- operators (cluster.c) --------------------------------------------------------------- */

api_handler api_members;
api_handler api_restart;
api_handler api_salvage;
api_handler api_backup;
api_handler api_backup_failed;
api_handler api_backup_saved;

/* --- tokens of the cluster (tokens.c) ---------------------------------------------------- */

api_handler api_token_create;
api_handler api_token_create_http;
api_handler api_token_revoke;
api_handler api_token_revoke_old;
api_handler api_token_list;

/* --- events (feed.c) ------------------------------------------------------------------- */

api_handler api_events;

#endif
