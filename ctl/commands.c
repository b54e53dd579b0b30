/*
 * commands.c - the tables of coordctl: each command and each option is declared here, and only
 * here.
 */
#include "ctl/commands.h"

#include <stdio.h>

#include "include/coordfs/core.h"
#include "include/coordfs/history/history.h"
#include "include/coordfs/ranges.h"
#include "include/coordfs/role.h"
#include "ctl/examples.h"
#include "ctl/locks/period.h"
#include "ctl/places.h"
#include "ctl/queues/pool.h"

/* --- values that are no number or plain text -------------------------------------------------- */

/* Several --url add up. */
static bool take_url(void *into, const char *url)
{
	static char *urls;
	const size_t len = urls != NULL ? strlen(urls) : 0;

	urls = xrealloc(urls, len + strlen(url) + sizeof ",");
	(void)sprintf(urls + len, "%s%s", len > 0 ? "," : "", url);
	((struct ctl *)into)->socket = urls;
	return true;
}

/* --cluster overrides COORDFS_SOCKET and COORDFS_URL. */
static bool take_cluster(void *into, const char *cluster)
{
	struct ctl *ctl = into;

	if (ctl->socket == ctl->env_socket) {
		ctl->socket = NULL;
	}
	return true;
}

static bool is_cluster_name(void *into, const char *name)
{
	return places_is_name(name);
}

static bool take_ca(void *into, const char *file)
{
	(void)setenv(CTL_CA, file, 1); /* fails only without memory */
	return true;
}

static bool take_token_file(void *into, const char *file)
{
	(void)setenv(CTL_TOKEN, file, 1); /* fails only without memory */
	return true;
}

static bool take_ttl(void *into, const char *value)
{
	((struct ctl *)into)->has_ttl = true;
	return true;
}

static bool take_delay(void *into, const char *value)
{
	((struct ctl *)into)->has_delay = true;
	return true;
}

static bool take_rule(void *into, const char *rule)
{
	struct ctl *ctl = into;
	size_t n = 0;

	while (ctl->allow[n] != NULL) {
		n++;
	}
	ctl->allow[n] = n < RIGHTS_RULES_MAX ? rule : NULL;
	return n < RIGHTS_RULES_MAX;
}

static bool is_lease_id(void *into, const char *id)
{
	return id[0] != '\0' && strlen(id) <= CORE_NAME_MAX;
}

/* A long message is no error: it is often a text such as the title of a commit. */
static bool take_message(void *into, const char *message)
{
	if (strlen(message) > CORE_LOCK_MESSAGE_MAX) {
		(void)fprintf(stderr,
			"coordctl: warning: only the first %d bytes of --message are kept\n",
			CORE_LOCK_MESSAGE_MAX);
	}
	return true;
}

static bool is_period(void *into, const char *value)
{
	return period_parse(&(struct period){0}, value);
}

/* --- options ---------------------------------------------------------------------------------- */

#define AT(member) CLI_FIELD(struct ctl, member)

/* clang-format off */
#define RANGE_STATUS {QUANTITY_COUNT, 0, 255}
#define ROW_ADDRESS {"address", 0, "HOST[:PORT]", "the address at which other machines reach this one", AT(address)}
#define ROW_TOKEN_TTL(help) \
	{"ttl", 0, "TIME", help, AT(ttl_ms), RANGE_SECONDS, .otherwise = "30m", .take = take_ttl}
#define ROW_LEASE(what) \
	{"ttl", 0, "TIME", "how long the node keeps the " what " when coordctl is silent", \
		AT(ttl_ms), RANGE_LEASE, .otherwise = "10s", .wider = RANGE_SECONDS}
#define ROW_NONBLOCK(help) \
	{"nonblock", 'n', NULL, help, AT(timeout_ms), .clears = true, .abbreviation = "n"}
#define ROW_TIMEOUT(help) {"timeout", 'w', "TIME", help, AT(timeout_ms), RANGE_SECONDS}
#define ROW_MAX_TIME(help) {"max-time", 0, "TIME", help, AT(max_time_ms), RANGE_SECONDS}
#define ROW_CONFLICT \
	{"conflict-exit-code", 'E', "STATUS", "the exit status if others have the lock", \
		AT(conflict), RANGE_STATUS, .otherwise = "1"}
#define ROW_SHARED {"shared", 's', NULL, "take a shared lock", AT(shared)}
#define ROW_EXCLUSIVE \
	{"exclusive", 'x', NULL, "take an exclusive lock, which is the default", AT(shared), .clears = true}
#define ROW_MESSAGE \
	{"message", 0, "TEXT", "tell others why the lock is held", AT(message), .take = take_message}
#define ROW_FORWARD_HUP \
	{"forward-hup", 0, NULL, "SIGHUP reloads the command, and is no request to stop", AT(forwards_hup)}
#define ROW_LEASE_ID(help) \
	{"lease", 0, "ID", help, AT(lease), .take = is_lease_id, .expected = "a text of 1 to 255 bytes"}
#define ROW_LONG_TTL(help) {"ttl", 0, "TIME", help, AT(ttl_ms), RANGE_LONG_LEASE, .take = take_ttl}
#define ROW_IF_VERSION \
	{"if-version", 0, "VERSION", "exit with 3 unless the value has this version; 0: it is missing", AT(if_version), RANGE_ID}
#define ROW_PAST {"at", 0, "WHEN", "read the history: as it was at this time, such as '10m ago' or '2030-01-31 06:00'", AT(at)}
#define ROW_DRY_RUN(help) {"dry-run", 0, NULL, help, AT(dry_run)}
#define ROW_PRINT_VERSION(help) {"print-version", 0, NULL, help, AT(print_version)}

const struct cli_option commands_shared[] = {
	{"socket", 0, "FILE", "the socket of the node, DIR/http.sock; also COORDFS_SOCKET. Default: the node on this machine", AT(socket)},
	{"cluster", 0, "NAME", "the cluster that 'join --name' has added, or the one at a mount point such as /mnt/coord; also COORDFS_CLUSTER", AT(cluster), .take = take_cluster},
	{"url", 0, "URL", "the address of a node's HTTP API, such as https://n1:8081; also COORDFS_URL. Of several, repeated or with commas, the first healthy one is used", .take = take_url},
	{"ca", 0, "FILE", "with --url: the certificate that 'coordctl ca' prints on a node; also COORDFS_CA",
		.take = take_ca, .abbreviation = "c"},
	{"token-file", 0, "FILE", "with --url: the file with the HTTP token; also COORDFS_TOKEN_FILE",
		.take = take_token_file},
	{"json", 0, NULL, "print JSON, for programs", AT(json)},
	{"help", 'h', NULL, "print this help, or that of the command", AT(help)},
	{"version", 0, NULL, "print the version and the commit", AT(version)},
	{0},
};

static const struct cli_option init_options[] = {
	ROW_ADDRESS,
	ROW_TOKEN_TTL("how long others can join with the token"),
	{0},
};

static const struct cli_option join_options[] = {
	{"client", 0, NULL, "join as a client, as workers should; HOST may be a list", AT(client)},
	{"name", 0, "NAME", "with --client: add a further cluster, at " MACHINE_MOUNT "-NAME",
		AT(name), .take = is_cluster_name, .expected = PLACES_NAME_RULE},
	ROW_ADDRESS,
	{"learner", 0, NULL, "join without a vote", AT(learner)},
	{0},
};

static const struct cli_choice roles[] = {{"read", ROLE_READ}, {"work", ROLE_WORK}, {"admin", ROLE_ADMIN}, {0}};

static const struct cli_option token_options[] = {
	{"client", 0, NULL, "the machines become clients: for workers, any number", AT(client)},
	{"http", 0, NULL, "print a token for the HTTP API of all servers", AT(http)},
	{"name", 0, "NAME", "of a client token or an HTTP token, for list and revoke", AT(name)},
	{"replace", 0, NULL, "a new token for that name, with the same rights unless others are given; the old one is valid until 'token revoke --old'", AT(replaces)},
	{"role", 0, "ROLE", "of an HTTP token, if it is not work", AT(role), .choices = roles},
	ROW_TOKEN_TTL("how long it can be used; a client token or an HTTP token has no limit without this"),
	{"allow", 0, "RULE", "the token allows only this, such as take:queues/ci-; can be repeated",
		.take = take_rule, .expected = "at most 32 rules"},
	{"max-ttl", 0, "TIME", "how long its users may keep others waiting", AT(max_ttl_ms), RANGE_MAX_TTL},
	{"quota", 0, "SIZE", "its users add nothing while the cluster stores so much", AT(quota), RANGE_QUOTA},
	{"secret-file", 0, "FILE", "of the node, if it is not " MACHINE_SECRET, AT(secret_file)},
	{0},
};

static const struct cli_option revoke_options[] = {
	{"old", 0, NULL, "keep the newest token of the name, which takes over what the others hold", AT(only_old)},
	{0},
};

static const struct cli_option rotate_options[] = {
	{"secret-file", 0, "FILE", "of this node", AT(secret_file), .otherwise = MACHINE_SECRET},
	{0},
};

static const struct cli_option lock_run_options[] = {
	ROW_NONBLOCK("do not wait for the lock"),
	ROW_TIMEOUT("do not wait for longer than this"),
	ROW_CONFLICT,
	{"max", 0, "N", "let up to N commands hold the lock at the same time",
		AT(max), RANGE_SLOTS, .abbreviation = "m"},
	ROW_MAX_TIME("end the command when it has run for this long"),
	{"once-per", 0, "PERIOD", "run the command only if it has not succeeded in this period yet, on any node: minute, hour, day, week, month, or a time such as 15m", AT(once_per), .take = is_period,
		.expected = "minute, hour, day, week, month, or a time of up to a day such as 15m or 6h"},
	{"no-retry", 0, NULL, "with --once-per: do not repeat a command that has begun in this period", AT(no_retry)},
	ROW_SHARED,
	ROW_EXCLUSIVE,
	ROW_MESSAGE,
	ROW_FORWARD_HUP,
	ROW_LEASE("lock"),
	{0},
};

static const struct cli_option lock_acquire_options[] = {
	ROW_LONG_TTL("how long the lease, with all its locks, stays without a renewal (needed)"),
	ROW_LEASE_ID("the lease that holds the lock; otherwise a new id is printed"),
	ROW_MESSAGE,
	ROW_NONBLOCK("do not wait for the lock"),
	ROW_TIMEOUT("do not wait for longer than this"),
	ROW_CONFLICT,
	ROW_SHARED,
	ROW_EXCLUSIVE,
	{0},
};

static const struct cli_option lock_renew_options[] = {
	ROW_LEASE_ID("the id of 'lock acquire' (needed)"),
	ROW_LONG_TTL("how long the lease lasts from now on; otherwise as long as before"),
	{0},
};

static const struct cli_option lock_release_options[] = {
	ROW_LEASE_ID("the id of 'lock acquire' (needed)"),
	{0},
};

static const struct cli_option lock_break_options[] = {
	{"token", 0, "TOKEN", "break only holders whose fencing token is at most this",
		AT(token), RANGE_TOKEN, .wider = RANGE_ID},
	{0},
};

static const struct cli_option push_options[] = {
	{"whole", 0, NULL, "standard input is one message", AT(whole), .abbreviation = "w"},
	{"null", '0', NULL, "the messages on standard input end with NUL, as from find -print0", AT(null)},
	{"delay", 'd', "TIME", "the messages join the queue after this long, such as 10m",
		AT(delay_ms), RANGE_SECONDS},
	{"at", 0, "TIME", "the messages join the queue at this time, such as 18:30 or '2030-01-31 06:00'", AT(at)},
	{"unique", 0, "KEY", "add nothing while the queue has a message with this key", AT(unique)},
	{"wait", 0, NULL, "wait for room, then for these jobs; fail unless all are done", AT(wait)},
	{"results", 0, NULL, "with --wait: print the jobs' results, in the order of the list", AT(results)},
	ROW_TIMEOUT("with --wait: exit with 124 after this long"),
	{0},
};

static const struct cli_option pop_options[] = {
	ROW_NONBLOCK("do not wait for a message"),
	ROW_TIMEOUT("do not wait for longer than this"),
	{"whole", 0, NULL, "print the message without a newline", AT(whole)},
	ROW_LEASE("message"),
	{0},
};

static const struct cli_option queue_run_options[] = {
	{"jobs", 'j', "N", "run up to N commands at once",
		AT(jobs), {QUANTITY_COUNT, 1, POOL_MAX}, .otherwise = "1"},
	{"once", '1', NULL, "take one message", AT(once)},
	ROW_NONBLOCK("end when the queue is empty"),
	ROW_TIMEOUT("end when the queue has been empty for this long"),
	{"delay", 'd', "TIME", "wait before a failed message comes again", AT(delay_ms), RANGE_SECONDS, .take = take_delay},
	{"dead", 'D', "STATUS", "the exit status that makes a message a dead letter",
		AT(dead), RANGE_STATUS},
	{"later", 0, "STATUS", "the exit status that puts a message back, after --delay or 5 seconds, without a failure",
		AT(later), {QUANTITY_COUNT, 1, 255}},
	{"line", 0, NULL, "end the command's input with a newline, for 'read'", AT(line), .abbreviation = "l"},
	{"replace", 'I', "TEXT", "put the message in the place of TEXT, such as {}, in the command's arguments", AT(replace)},
	ROW_MAX_TIME("end a job, as failed, when it has run for this long"),
	{"grace", 0, "TIME", "when asked to stop, let the job go on for this long",
		AT(grace_ms), RANGE_SECONDS},
	ROW_LEASE("message"),
	{0},
};

static const struct cli_option peek_options[] = {
	{"count", 'c', "N", "how many", AT(count), RANGE_PEEK_COUNT, .otherwise = "100"},
	{0},
};

static const struct cli_option wait_options[] = {
	{"results", 0, NULL, "print the results of the jobs with these ids, in their order", AT(results)},
	{"serial", 0, "N", "with ids: fail unless the queue has this serial number, as Ctrl-C prints it", AT(serial), RANGE_ID},
	ROW_TIMEOUT("exit with 124 after this long"),
	{0},
};

static const struct cli_option purge_options[] = {
	{"dead", 0, NULL, "remove the dead letters instead", AT(only_dead)},
	{"delayed", 0, NULL, "remove only delayed messages and pending retries", AT(only_delayed)},
	{0},
};

static struct cli_option set_options[QUEUE_SETTINGS_N + 1]; /* see commands_init() */

static const struct cli_option get_options[] = {ROW_PRINT_VERSION("print its version instead"), ROW_PAST, {0}};
static const struct cli_option put_options[] = {
	{"replace", 0, NULL, "put a new file in the value's place, as mv does; readers keep the old one whole", AT(replaces_file)},
	ROW_IF_VERSION,
	ROW_PRINT_VERSION("print the new version"),
	{0},
};
static const struct cli_option rm_options[] = {ROW_IF_VERSION, {0}};

static const struct cli_option ls_options[] = {
	{"recursive", 'R', NULL, "also list the directories below, and print whole keys", AT(recursive)},
	{"prefix", 0, NULL, "print the key of each value that begins with KEY", AT(prefix)},
	ROW_PAST,
	{0},
};

static const struct cli_option apply_options[] = {
	{"delete", 0, NULL, "also remove what DIRECTORY lacks, except ephemeral values", AT(deletes)},
	{"owners", 0, NULL, "also copy owners and groups; this needs root", AT(owners)},
	ROW_DRY_RUN("only print the changes"),
	{0},
};

static const struct cli_option history_options[] = {
	{"restore", 0, "WHEN", "make KEY, in one step, as it was at this time, such as '1 hour ago'; what is newer is removed", AT(at)},
	ROW_DRY_RUN("with --restore: only print the changes"),
	{"keep", 0, "PERIOD", "keep the changes of this directory at the top of cache/ for so long, with a unit, such as 30d; 0 ends its history",
		AT(keep_ms), {QUANTITY_DURATION, SECOND_MS, LONGEST_MS, .or_zero = true}},
	{"max-bytes", 0, "SIZE", "with --keep: drop the oldest changes beyond this size; at first 64M", AT(max_bytes), RANGE_HISTORY_BYTES(SIZE)},
	{"max-entries", 0, "N", "with --keep: the same for their number; at first 100000", AT(max_entries), RANGE_HISTORY_ENTRIES},
	{"forget", 0, NULL, "erase the former bytes of KEY, and of all keys below it", AT(forgets)},
	{0},
};

static const struct cli_option value_run_options[] = {
	ROW_LEASE("value"),
	ROW_FORWARD_HUP,
	{"check", 0, "COMMAND", "keep the value only while this shell command succeeds", AT(check)},
	{"check-interval", 0, "TIME", "the pause between two checks",
		AT(check_interval_ms), {QUANTITY_SECONDS, 1, HOUR_MS}, .otherwise = "5s"},
	{"check-timeout", 0, "TIME", "a check that runs for this long has failed",
		AT(check_timeout_ms), {QUANTITY_SECONDS, 1, HOUR_MS}, .otherwise = "5s"},
	{"check-failures", 0, "N", "remove the value after N failures in a row",
		AT(check_failures), {QUANTITY_COUNT, 1, 1000}, .otherwise = "3"},
	{0},
};

static const struct cli_option watch_options[] = {
	{"current", 'c', NULL, "begin with the value that is there", AT(current)},
	{"once", '1', NULL, "end after the first change", AT(once)},
	{"skip-empty", 0, NULL, "ignore a value that is missing or empty", AT(skip_empty)},
	{"debounce", 0, "TIME", "wait until nothing has changed for this long",
		AT(debounce_ms), {QUANTITY_SECONDS, 1, HOUR_MS}, .otherwise = "100ms"},
	{"retry", 0, "TIME", "run a failed command again after this long", AT(retry_ms), {QUANTITY_SECONDS, 1, HOUR_MS}},
	ROW_MAX_TIME("end the command, as failed, when it has run for this long"),
	{0},
};

static const struct cli_option cron_options[] = {
	{"check", 0, NULL, "print the next times of each job, and run nothing", AT(checks)},
	{"count", 0, "N", "with --check: how many times", AT(count), {QUANTITY_COUNT, 1, 100000}, .otherwise = "3"},
	{"from", 0, "WHEN", "with --check: print the times after this one, such as '2030-03-31 00:00'", AT(at)},
	{"grace", 0, "TIME", "when asked to stop, let running jobs go on for this long",
		AT(grace_ms), RANGE_SECONDS},
	{"machine", 0, "NAME", "the name of this machine, if its host name changes, as in a container", AT(name)},
	ROW_LEASE("lock of a job"),
	{0},
};

static const struct cli_option status_options[] = {
	{"check", 0, NULL, "also exit with 1 if there is a problem, for monitors", AT(checks)},
	{0},
};

static const struct cli_option debug_options[] = {
	{"log", 0, "FILE", "take the log from this file, such as the saved output of a container", AT(log_file)},
	{0},
};

static const struct cli_option backup_options[] = {
	{"dir", 0, "DIR", "read the directory of a stopped node; needs no majority", AT(dir)},
	{"salvage", 0, NULL, "with --dir: leave out damaged messages, and list them", AT(salvage)},
	{0},
};

static const struct cli_option restore_options[] = {
	{"dir", 0, "DIR", "the data directory of the first node of a new cluster", AT(dir)},
	{"listen", 0, "HOST:PORT", "the address at which other nodes will reach that node (needed with --dir)", AT(address)},
	{"to", 0, "DIR", "make no node: check the backup, and write its values and jobs as files into this empty directory", AT(to)},
	{0},
};

/* --- commands --------------------------------------------------------------------------------- */

const struct command commands[] = {
	{"lock run", "NAME -- COMMAND...", "take the lock, run a command, and release the lock",
		ctl_lock_run, lock_run_options, NAMES_LOCK, REST_PROGRAM, .heading = "Locks"},
	{"lock list", "", "list the locks and their holders", ctl_lock_list},
	{"lock acquire", "NAME", "take the lock for a lease, which keeps it without a process",
		ctl_lock_acquire, lock_acquire_options, NAMES_LOCK},
	{"lock renew", "[NAME]", "renew a lease; exit with 1 if it has lost the lock",
		ctl_lock_renew, lock_renew_options, NAMES_LOCK},
	{"lock release", "[NAME]", "release the lock of a lease, or end the whole lease",
		ctl_lock_release, lock_release_options, NAMES_LOCK},
	{"lock runs", "", "list the last run of each job of --once-per", ctl_lock_runs},
	{"lock break", "NAME", "take a lock, or that on the value cache/KEY, away from all its holders",
		ctl_lock_break, lock_break_options, NAMES_LOCK},
	{"lock read", "NAME", "print the value of a lock", ctl_lock_read, NULL, NAMES_LOCK},
	{"lock write", "[VALUE]", "within 'lock run': set the lock's value to VALUE, or to standard input",
		ctl_lock_write, .offline = true},

	{"queue push", "NAME [MESSAGE...]", "push messages, or each line of standard input",
		ctl_queue_push, push_options, NAMES_QUEUE, REST_MESSAGES, .heading = "Queues"},
	{"queue pop", "NAME", "take the oldest message and print it",
		ctl_queue_pop, pop_options, NAMES_QUEUE},
	{"queue run", "NAME[/NAME...] -- COMMAND...",
		"run a command for each message, taken from the first queue that has one",
		ctl_queue_run, queue_run_options, NAMES_QUEUE, REST_PROGRAM},
	{"queue list", "", "list the queues, with their messages, readers and limits", ctl_queue_list},
	{"queue workers", "[NAME]", "list the workers of a queue, or of all queues, with their jobs",
		ctl_queue_workers, NULL, NAMES_QUEUE},
	{"queue peek", "NAME", "show the oldest messages without taking them",
		ctl_queue_peek, peek_options, NAMES_QUEUE},
	{"queue dead", "NAME", "show the dead letters: messages that failed too often",
		ctl_queue_dead, peek_options, NAMES_QUEUE},
	{"queue delayed", "NAME", "show the messages that wait for their time, the next one first",
		ctl_queue_delayed, peek_options, NAMES_QUEUE},
	{"queue show", "NAME ID", "show where a message is, and why it has failed",
		ctl_queue_show, NULL, NAMES_QUEUE},
	{"queue wait", "NAME [ID...]", "wait until no message is left, or none of these; exit with 1 if one has died",
		ctl_queue_wait, wait_options, NAMES_QUEUE},
	{"queue requeue", "NAME [ID...]",
		"put the dead letters back into their queue, or these dead or delayed messages",
		ctl_queue_requeue, NULL, NAMES_QUEUE, .any_name = true},
	{"queue remove", "NAME ID...", "remove messages: waiting, in flight, delayed or dead",
		ctl_queue_remove, NULL, NAMES_QUEUE},
	{"queue purge", "NAME", "remove all messages but the dead letters; the settings stay",
		ctl_queue_purge, purge_options, NAMES_QUEUE},
	{"queue skip", "NAME", "give up the messages that no node can read from its disk",
		ctl_queue_skip, NULL, NAMES_QUEUE},
	{"queue pause", "NAME", "stop delivering messages; pushes are still accepted",
		ctl_queue_pause, NULL, NAMES_QUEUE},
	{"queue resume", "NAME", "deliver messages again", ctl_queue_resume, NULL, NAMES_QUEUE},
	{"queue set", "NAME", "change the settings of a queue",
		ctl_queue_set, set_options, NAMES_QUEUE},
	{"queue delete", "NAME", "remove a queue with its messages, dead letters and settings",
		ctl_queue_delete, NULL, NAMES_QUEUE},
	{"queue restore", "BACKUP NAME", "put one queue of a backup back into the running cluster",
		ctl_queue_restore, NULL, NAMES_FILE},

	{"get", "KEY", "print the value cache/KEY", ctl_get, get_options, .heading = "Values"},
	{"put", "KEY [VALUE]", "set cache/KEY to VALUE, or to standard input", ctl_put, put_options},
	{"ls", "[KEY...]", "list the names in cache/, or in these directories of it", ctl_ls, ls_options},
	{"rm", "KEY", "remove the value, link or empty directory cache/KEY", ctl_rm, rm_options},
	{"apply", "DIRECTORY KEY", "give cache/KEY the files of a local directory, in one step",
		ctl_apply, apply_options, NAMES_FILE},
	{"history", "[KEY]", "list who has changed cache/KEY and when, or undo that; or keep a history",
		ctl_history, history_options},
	{"watch", "KEY [-- COMMAND...]",
		"print the value or directory cache/KEY, or run a command, at each change",
		ctl_watch, watch_options, .rest = REST_PROGRAM},
	{"value run", "KEY VALUE -- COMMAND...", "keep VALUE in cache/KEY for as long as a command runs",
		ctl_value_run, value_run_options, .rest = REST_PROGRAM},

	{"cron", "FILE", "run each job of a crontab, at its times, on one of the machines that run this",
		ctl_cron, cron_options, NAMES_FILE, .offline = true, .heading = "Periodic jobs"},
	{"cron list", "", "list the jobs, with their last and next run", ctl_cron_list},
	{"cron log", "NAME", "show the last runs of a job, with the end of their output", ctl_cron_log},
	{"cron run", "NAME", "start a job now, on one of its machines", ctl_cron_run},
	{"cron pause", "NAME", "leave out the times of a job until it is resumed", ctl_cron_pause},
	{"cron resume", "NAME", "run a job at its times again", ctl_cron_resume},
	{"cron forget", "NAME", "remove a job whose machines are gone for good, with its log", ctl_cron_forget},

	{"status", "", "show the problems, the nodes, and the numbers of locks, queues and values",
		ctl_status, status_options, .heading = "When something goes wrong"},
	{"explain", "NAME", "print the cause and remedy of a problem, or of a warning or error of the log",
		ctl_explain, .names = NAMES_MESSAGE, .offline = true},
	{"events", "", "print the events of the cluster as they happen", ctl_events},
	{"debug", "[FILE]", "write a file for a bug report, without secrets, messages or values",
		ctl_debug, debug_options, NAMES_FILE, .offline = true},
	{"log-level", "[LEVEL]", "show the level of the node's log, or set it: error, warn, info, debug",
		ctl_log_level},
	{"salvage", "", "give up, for good, the lost messages that keep the nodes stalled", ctl_salvage},

	{"init", "", "make this machine the first node of a new cluster",
		ctl_init, init_options, .offline = true, .heading = "Setting up machines"},
	{"join", "HOST[:PORT] TOKEN",
		"make this machine a node or a client of the cluster that has made the token",
		ctl_join, join_options, .offline = true},
	{"token", "", "print the command by which another machine joins, or an HTTP token", ctl_token, token_options},
	{"token list", "", "the tokens of clients and of the HTTP API", ctl_token_list},
	{"token revoke", "NAME", "shut out the clients or programs that have this token", ctl_token_revoke, revoke_options},
	{"leave", "", "remove this machine's node from its cluster, stop it, and delete its data",
		ctl_leave},
	{"ca", "", "print the certificate by which clients recognise the nodes: for curl --cacert",
		ctl_ca},

	{"members", "", "list the nodes of the cluster", ctl_members,
		.heading = "Running the cluster"},
	{"members list", "", "the same as 'members'", ctl_members},
	{"members add", "HOST:PORT", "add a node by hand",
		ctl_members_change, .any_name = true},
	{"members promote", "NODE", "make a learner a voter",
		ctl_members_change, .any_name = true},
	{"members demote", "NODE", "make a voter a learner",
		ctl_members_change, .any_name = true},
	{"members move", "NODE HOST:PORT", "give a node a new address, also without a majority",
		ctl_members_move},
	{"members remove", "NODE", "remove a node for good",
		ctl_members_change, .any_name = true},
	{"clients", "[PATTERN]", "list the client mounts, or those whose host name matches", ctl_clients},
	{"restart", "", "replace the node's coordd by the installed one; the mount and locks stay",
		ctl_restart},
	{"secret rotate", "", "give all nodes a new secret while they run",
		ctl_secret_rotate, rotate_options},
	{"backup", "FILE", "save all queues, values and permanent locks in a file",
		ctl_backup, backup_options, NAMES_FILE, .offline = true},
	{"restore", "FILE", "turn a backup into a new cluster, or into ordinary files",
		ctl_restore, restore_options, NAMES_FILE, .offline = true},
	{0},
};
/* clang-format on */

void commands_init(struct ctl *ctl)
{
	static const char *const values[] = {[QUANTITY_COUNT] = "N",
		[QUANTITY_SIZE] = "SIZE",
		[QUANTITY_SECONDS] = "TIME",
		[QUANTITY_FLAG] = "yes|no",
		[QUANTITY_RATE] = "RATE"};
	static char names[QUEUE_SETTINGS_N][32];

	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		const struct queue_setting *s = &queue_settings[i];

		for (size_t n = 0; s->name[n] != '\0' && n < sizeof names[i] - 1; n++) {
			names[i][n] = (char)(s->name[n] == '_' ? '-' : s->name[n]);
		}
		set_options[i] = (struct cli_option){
			names[i], 0, values[s->range.type], s->help, AT(settings[0]), s->range};
		set_options[i].field.offset += i * sizeof ctl->settings[0];
		ctl->settings[i] = CTL_UNSET;
	}
	set_options[QUEUE_SETTING_FORGETS].abbreviation = "k";
	set_options[QUEUE_SETTING_PAUSED].abbreviation = "p";
}

const struct command *command_find(const char *name)
{
	const struct command *c = commands;

	while (c->name != NULL && strcmp(c->name, name) != 0) {
		c++;
	}
	return c->name != NULL ? c : NULL;
}

const char *command_in_group(const struct command *c, const char *group)
{
	const size_t len = strlen(group);

	if (len == 0) {
		return c->name;
	}
	return strncmp(c->name, group, len) == 0 && c->name[len] == ' ' ? c->name + len + 1 : NULL;
}

/* --- help ------------------------------------------------------------------------------------- */

static void print_synopsis(const char *before, const struct command *c, const char *between)
{
	(void)printf("%s%s%s%s%s\n%s%s\n", before, c->name,
		c->options != NULL ? " [OPTION...]" : "", c->operands[0] != '\0' ? " " : "",
		c->operands, between, c->does);
}

static void print_general_help(void)
{
	static const char *const common[] = {
		"status", "lock run", "queue push", "queue run", "get", "put", "ls"};

	(void)puts("Usage: coordctl [--socket FILE | --url URL] [--json] COMMAND\n"
		   "Works with the locks, queues and values of a coordfs cluster, and runs it.\n"
		   "\nCommon commands:");
	for (size_t i = 0; i < ARRAY_SIZE(common); i++) {
		print_synopsis("  ", command_find(common[i]), "        ");
	}
	for (const struct command *c = commands; c->name != NULL; c++) {
		if (c->heading != NULL) {
			(void)printf("\n%s:\n", c->heading);
		}
		(void)printf("  %-15s  %s\n", c->name, c->does);
	}
	(void)puts("\nOptions of all commands:");
	cli_help(commands_shared);
	(void)puts("\n'coordctl COMMAND --help' has the arguments and options of a command. See "
		   "coordctl(1).");
}

void commands_help(const char *name)
{
	const struct command *own = command_find(name);
	const char *gap = "\n";

	if (name[0] == '\0') {
		print_general_help();
		return;
	}
	if (own == NULL) {
		(void)printf(
			"Usage: coordctl [--socket FILE | --url URL] [--json] %s COMMAND\n", name);
	} else {
		print_synopsis("Usage: coordctl [--socket FILE] [--json] ", own, "\n");
		(void)fputs(own->options != NULL ? "\n" : "", stdout);
		cli_help(own->options);
	}
	for (const struct command *c = commands; c->name != NULL; c++) {
		if (command_in_group(c, name) != NULL) {
			(void)fputs(gap, stdout);
			gap = "";
			print_synopsis("  ", c, "        ");
		}
	}
	if (own == NULL) {
		(void)putchar('\n');
		cli_help(commands_shared);
	}
	(void)puts(own != NULL && own->options != NULL
			   ? "\nDefaults are in brackets. A TIME without a unit is seconds. See "
			     "coordctl(1)."
			   : "\nSee coordctl(1).");
	examples_print(name);
}
