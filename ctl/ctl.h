/*
 * ctl.h - what the commands of coordctl have in common.
 *
 * coordctl is an ordinary client: it speaks HTTP with one node (docs/reference/http-api.md), over
 * the socket in the node's directory or over the network, and uses no other source of information.
 * Only `ca`, which reads a file beside the socket, and the commands that set up this machine
 * (machine.h) do more.
 */
#ifndef COORDFS_CTL_CTL_H
#define COORDFS_CTL_CTL_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stdint.h>

#include "include/coordfs/queue_settings.h"
#include "include/coordfs/rights.h"
#include "include/coordfs/util.h"

enum ctl_exit {
	CTL_OK = 0,
	CTL_NO = 1, /* a negative result: lock held by others, queue empty, node unhealthy */
	CTL_USAGE = 2,
	CTL_STALE = 3,      /* the value has another version than --if-version */
	CTL_OVERTIME = 124, /* 124 to 127 mean the same as for timeout(1) */
	CTL_FAILED = 125,
	CTL_NOT_RUN = 126,
	CTL_NOT_FOUND = 127,
};

/* For a number whose option has no default and was not given. */
#define CTL_UNSET UINT64_MAX

/* The command line. The rows of commands.c say which option sets which member. */
struct ctl {
	const char *socket;     /* the node's socket, or its URL */
	const char *cluster;    /* a name or a mount point */
	const char *env_socket; /* `socket` before the options: from the environment */
	bool names_node;        /* `socket` is from an option or the environment */
	bool json;              /* output for programs */
	bool help, version;
	const char *command; /* such as "queue push" */
	char **operands;     /* the words that are no options; ends with NULL */

	bool output_was_closed; /* at the start; standard output is /dev/null since */
	const char *address, *secret_file, *name, *dir, *to, *at, *unique, *once_per, *token;
	uint64_t timeout_ms, dead, later; /* or CTL_UNSET */
	uint64_t ttl_ms, delay_ms, max_time_ms, grace_ms, count;
	uint64_t max_ttl_ms, quota;              /* of a token, as are the next three lines */
	const char *allow[RIGHTS_RULES_MAX + 1]; /* ends with NULL */
	unsigned role;                           /* enum api_role */
	bool http, replaces, only_old;
	unsigned conflict, max, jobs;
	bool has_ttl, client, learner, shared, no_retry, whole, once, line, current, salvage;
	bool wait, checks, only_dead, only_delayed;
	bool results, null, has_delay;
	const char *if_version, *replace, *serial;
	const char *message, *lease; /* of a lock */
	uint64_t retry_ms, debounce_ms;
	bool print_version, skip_empty, replaces_file;
	bool recursive, prefix;                   /* of `ls` */
	uint64_t keep_ms, max_bytes, max_entries; /* of `history`, as is the next; or CTL_UNSET */
	bool forgets;
	bool dry_run, deletes, owners; /* of `apply` */
	bool forwards_hup;
	const char *check;
	const char *log_file;
	uint64_t check_interval_ms, check_timeout_ms, check_failures;
	uint64_t settings[QUEUE_SETTINGS_N]; /* of `queue set`; or CTL_UNSET */
	/* The name and the value of an option, if that is a time and the next word is the first
	 * operand, which may belong to it. */
	const char *open_option, *open_time;
};

/* Exit without freeing memory. */
_Noreturn void ctl_end(int status);
/* Print "coordctl: …" and exit. */
_Noreturn void PRINTF_LIKE(2, 3) ctl_fail(enum ctl_exit status, const char *fmt, ...);
/* ctl_fail() calls this after its message. NULL: nothing. */
void ctl_at_failure(void (*say_more)(void));
/* Say how far the command has come: a later ctl_fail() prints this as a second line. */
void PRINTF_LIKE(1, 2) ctl_progress(const char *fmt, ...);
/* Report a wrong command line, after the name of the command, and exit. */
_Noreturn void PRINTF_LIKE(1, 2) ctl_usage(const char *fmt, ...);
/* The command that ctl_usage() names. The text is borrowed until the end, and may change. */
void ctl_set_name(const char *name);

#define CTL_CANNOT_START "cannot start a process"

/* Returns `result`, that of a system call that makes a process or a descriptor. Ends the process if
 * the call has failed. */
int ctl_need(int result);

/* Zeroed memory that this process shares with the children that it forks later. */
void *ctl_shared(size_t bytes);

/* In a helper process: let go of standard input and output, so that the other programs of a
 * pipeline wait only for the command. */
void ctl_leave_pipes(void);

/* The socket of the cluster that --cluster or COORDFS_CLUSTER names, or else of the only node on
 * this machine. Ends the process if there is none, or more than one. */
char *ctl_find_socket(const struct ctl *ctl);
/* The same, but if no cluster is named and no node runs, the socket of the unit coordd.service. */
char *ctl_find_socket_or_usual(const struct ctl *ctl);
/* As ctl_find_socket(), but returns NULL if there is none. */
char *ctl_find_socket_if_any(const struct ctl *ctl);
/* Sets `socket` as ctl_find_socket() finds it, unless it is set. With -w, first waits for so long
 * until a node listens there, and takes the time off the command's own wait. */
void ctl_await_socket(struct ctl *ctl);
/* Does this process see a mounted tree? */
bool ctl_has_mount(void);

/* With --url, these variables have the names of two files: the certificate of the authority that
 * the node must prove itself by, and the token. Commands that coordctl runs inherit them. */
#define CTL_CA "COORDFS_CA"
#define CTL_TOKEN "COORDFS_TOKEN_FILE"

/* CLOCK_BOOTTIME: continues while the machine sleeps, as leases do on other nodes. */
uint64_t ctl_now_ms(void);
/* The time until ctl_now_ms() reaches `end_ms`, or 0. MIN() would read the clock twice. */
uint64_t ctl_left_ms(uint64_t end_ms);

/* The first operand as a key, which may be written as cache/KEY. */
const char *ctl_key(const struct ctl *ctl);

/* Members of a report; 0, "" or false if there is none of this type. */
double ctl_number(const cJSON *of, const char *field);
const char *ctl_text(const cJSON *of, const char *field);
bool ctl_is(const cJSON *of, const char *field);
/* What people call the subject of a row: the "path" of a lock on a value, or else the "name". */
const char *ctl_shown_name(const cJSON *row);
/* Use this to print what may contain the number of a client: cJSON would round its 16 digits, and
 * add an exponent. The caller frees the text. */
char *ctl_json(const cJSON *json);
/* Is this number of a machine that of a client mount? */
static inline bool ctl_is_client(double node)
{
	return node > UINT32_MAX;
}
/* Say so on standard error if the report has a larger "total" than its list `field` has rows. */
void ctl_tell_cut(const cJSON *report, const char *field);

/* --- commands: each returns the exit status --------------------------------------------------- */

int ctl_init(const struct ctl *ctl);
int ctl_join(const struct ctl *ctl);
int ctl_leave(const struct ctl *ctl);
int ctl_secret_rotate(const struct ctl *ctl);
int ctl_token(const struct ctl *ctl);
int ctl_token_list(const struct ctl *ctl);
int ctl_token_revoke(const struct ctl *ctl);
int ctl_status(const struct ctl *ctl);
int ctl_members(const struct ctl *ctl);
int ctl_members_change(const struct ctl *ctl);
int ctl_members_move(const struct ctl *ctl);
int ctl_clients(const struct ctl *ctl);
int ctl_restart(const struct ctl *ctl);
int ctl_salvage(const struct ctl *ctl);
int ctl_debug(const struct ctl *ctl);
int ctl_log_level(const struct ctl *ctl);
int ctl_explain(const struct ctl *ctl);
int ctl_events(const struct ctl *ctl);
int ctl_lock_list(const struct ctl *ctl);
int ctl_lock_run(const struct ctl *ctl);
int ctl_lock_acquire(const struct ctl *ctl);
int ctl_lock_renew(const struct ctl *ctl);
int ctl_lock_release(const struct ctl *ctl);
int ctl_lock_runs(const struct ctl *ctl);
int ctl_lock_break(const struct ctl *ctl);
int ctl_lock_read(const struct ctl *ctl);
int ctl_lock_write(const struct ctl *ctl);
int ctl_cron(const struct ctl *ctl);
int ctl_cron_list(const struct ctl *ctl);
int ctl_cron_log(const struct ctl *ctl);
int ctl_cron_run(const struct ctl *ctl);
int ctl_cron_pause(const struct ctl *ctl);
int ctl_cron_resume(const struct ctl *ctl);
int ctl_cron_forget(const struct ctl *ctl);
int ctl_queue_list(const struct ctl *ctl);
int ctl_queue_workers(const struct ctl *ctl);
int ctl_queue_push(const struct ctl *ctl);
int ctl_queue_pop(const struct ctl *ctl);
int ctl_queue_run(const struct ctl *ctl);
int ctl_queue_peek(const struct ctl *ctl);
int ctl_queue_delayed(const struct ctl *ctl);
int ctl_queue_pause(const struct ctl *ctl);
int ctl_queue_resume(const struct ctl *ctl);
int ctl_queue_wait(const struct ctl *ctl);
int ctl_queue_remove(const struct ctl *ctl);
int ctl_queue_restore(const struct ctl *ctl);
int ctl_queue_purge(const struct ctl *ctl);
int ctl_queue_show(const struct ctl *ctl);
int ctl_queue_skip(const struct ctl *ctl);
int ctl_queue_dead(const struct ctl *ctl);
int ctl_queue_requeue(const struct ctl *ctl);
int ctl_queue_set(const struct ctl *ctl);
int ctl_queue_delete(const struct ctl *ctl);
int ctl_get(const struct ctl *ctl);
int ctl_put(const struct ctl *ctl);
int ctl_ls(const struct ctl *ctl);
int ctl_rm(const struct ctl *ctl);
int ctl_apply(const struct ctl *ctl);
int ctl_history(const struct ctl *ctl);
int ctl_value_run(const struct ctl *ctl);
int ctl_watch(const struct ctl *ctl);
int ctl_backup(const struct ctl *ctl);
int ctl_ca(const struct ctl *ctl);
int ctl_restore(const struct ctl *ctl);

#endif
