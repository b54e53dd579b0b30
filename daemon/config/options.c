/*
 * options.c - the table of the options of coordd, and the rules between them.
 */
#include "daemon/config/options.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/version.h"
#include "common/cli.h"
#include "common/format.h"
#include "daemon/net/clients/servers.h"
#include "daemon/disk/identity.h"
#include "daemon/disk/start_error.h"
#include "daemon/config/drift.h"
#include "daemon/config/options_file.h"
#include "daemon/net/redis/text.h"
#include "core/node/option_rows.h"

/* Leaves room in a path of 4096 bytes for the files in the directory. */
#define DIR_BYTES_MAX 3840

/* --- values that are no number, choice or plain text ------------------------------------------ */

static const struct cli_choice signals[] = {{"TERM", SIGTERM}, {"INT", SIGINT}, {"HUP", SIGHUP},
	{"KILL", SIGKILL}, {"USR1", SIGUSR1}, {"USR2", SIGUSR2}, {"none", 0}, {0}};
static const struct cli_choice levels[] = {{"error", TRACE_ERROR}, {"warn", TRACE_WARN},
	{"info", TRACE_INFO}, {"debug", TRACE_DEBUG}, {0}};
static const struct cli_choice deadlocks[] = {
	{"error", DEADLOCK_ERROR}, {"report", DEADLOCK_REPORT}, {"off", DEADLOCK_OFF}, {0}};
static const struct cli_choice on_off[] = {{"on", true}, {"off", false}, {0}};

static bool take_mount_option(struct options *o, const char *item)
{
	static const char deadlock[] = "deadlock=";

	if (strncmp(item, deadlock, strlen(deadlock)) == 0) {
		for (const struct cli_choice *c = deadlocks; c->name != NULL; c++) {
			if (strcmp(item + strlen(deadlock), c->name) == 0) {
				o->server.node.deadlock = (enum deadlock_mode)c->value;
				return true;
			}
		}
		return false;
	}
	if (strcmp(item, "ro") == 0) {
		o->read_only = true;
	} else if (strcmp(item, "nokcache") == 0) {
		o->no_kernel_cache = true;
	} else if (strcmp(item, "noinotify") == 0) {
		o->no_inotify = true;
	} else if (strcmp(item, "allow_other") == 0) {
		o->allow_other = true;
	} else {
		return strcmp(item, "rw") == 0 || item[0] == '\0';
	}
	return true;
}

static bool take_mount_options(void *into, const char *value)
{
	CLEANUP(freep) char *copy = xstrdup(value);
	bool valid = true;

	for (char *rest = copy; rest != NULL && valid;) {
		valid = take_mount_option(into, strsep(&rest, ","));
	}
	return valid;
}

static bool take_quota(void *into, const char *value)
{
	((struct options *)into)->server.node.quota_follows_disk = false;
	return true;
}

static bool take_inline(void *into, const char *value)
{
	((struct options *)into)->server.node.store_small_value = 0;
	return true;
}

static bool is_addr(void *into, const char *value)
{
	return identity_addr_valid(value);
}

static bool is_addr_or_off(void *into, const char *value)
{
	return strcmp(value, "off") == 0 || identity_addr_valid(value);
}

static bool is_hosts(void *into, const char *value)
{
	CLEANUP(freep) char *copy = xstrdup(value);
	bool valid = true;

	for (char *rest = copy; rest != NULL && valid;) {
		const char *host = strsep(&rest, ",");

		valid = identity_addr_valid(FORMAT(RAFT_ADDR_MAX + 1, "%s:1", host));
	}
	return valid;
}

static bool is_servers(void *into, const char *value)
{
	return servers_valid(value);
}

static bool is_store(void *into, const char *value)
{
	return redis_url_parse(value, &(struct redis_url){0}, NULL, NULL) > 0;
}

/* expand() has replaced each --options-file that may stand. */
static bool is_misplaced(void *into, const char *value)
{
	return false;
}

/* --- the table -------------------------------------------------------------------------------- */

#define AT(member) CLI_FIELD(struct options, member)
#define ADDRESS "HOST:PORT (an IPv6 address in brackets)"
#define SERVERS "a list HOST[:PORT],... (an IPv6 address in brackets)"

/* clang-format off */
#define VALUE_DURATION "TIME"
#define VALUE_SIZE "SIZE"
#define VALUE_COUNT "N"
#define NODE_ROW(name, member, kind, least, most, usual, ...) \
	{name, 0, VALUE_##kind, .field = AT(server.node.member), .range.type = QUANTITY_##kind, \
		.range.min = (least), .range.max = (most), .otherwise = usual, .help = __VA_ARGS__},

static const struct cli_option table[] = {
	{"dir", 0, "DIR", "data directory, made if missing", AT(server.dir)},
	{"secret-file", 0, "FILE", "the cluster's secret: one line, at least 16 bytes",
		AT(server.secret_file)},
	{"mount", 0, "DIR", "mount point, made if missing; without it nothing is mounted",
		AT(mountpoint)},
	{NULL, 'o', "OPT,...", "ro, nokcache, noinotify, allow_other (the default for root), deadlock=WHAT",
		.take = take_mount_options,
		.expected = "a list of ro, rw, allow_other, nokcache, noinotify and deadlock=error|report|off"},
	{"listen", 0, "HOST:PORT", "the address at which other nodes reach this one (default: as in --peers)",
		AT(server.listen), .take = is_addr, .expected = ADDRESS},

	{.help = "First start of a node (ignored later):"},
	{"id", 0, "N", "a new cluster: the number of this node in --peers",
		AT(server.id), {QUANTITY_COUNT, 1, UINT32_MAX}},
	{"peers", 0, "1=HOST:PORT,...", "a new cluster: the same list on every node",
		AT(server.peers)},
	{"join", 0, "HOST:PORT", "join a running cluster through that node",
		AT(server.join), .take = is_addr, .expected = ADDRESS},
	{"replace", 0, NULL, "with --join: first remove the member that has this node's address",
		AT(server.replace)},

	{.help = "A client mount, which only dials out and has no secret and no log:"},
	{"connect", 0, "HOST[:PORT],...", "the addresses of some servers (or $COORDFS_CONNECT)",
		AT(server.connect), .take = is_servers, .expected = SERVERS},
	{"client-token", 0, "FILE", "the file with the client token that 'coordctl token --client' prints (or $COORDFS_CLIENT_TOKEN)",
		AT(server.client_token_file)},

	{.help = "The HTTP API:"},
	{"http", 0, "HOST:PORT", "the address of the API (127.0.0.1:8081); off: serve only the socket DIR/http.sock",
		AT(server.http), .take = is_addr_or_off, .expected = ADDRESS " or off"},
	{"socket", 0, "FILE", "put that socket here; coordctl finds MOUNT.sock by itself",
		AT(socket)},
	{"http-require-token", 0, NULL, "the port takes only requests with a token, as of 'coordctl token --http'; then other machines may reach it",
		AT(http_require_token)},
	{"http-token", 0, "FILE", "a file with further HTTP tokens; implies --http-require-token",
		AT(http.tokens), .abbreviation = "http-"},
	{"http-metrics-token", 0, "FILE", "the file with a token that reads only metrics and reports",
		AT(http.metrics_token)},
	{"http-names", 0, "HOST,...", "more names for the certificate that the cluster signs",
		AT(server.http_names), .take = is_hosts,
		.expected = "a list HOST,... (an IPv6 address in brackets)"},
	{"http-cert", 0, "FILE", "the certificate for https, in PEM (default: one that the cluster signs)",
		AT(http.certificate)},
	{"http-key", 0, "FILE", "the key of --http-cert", AT(http.key)},

	{.help = "Times and sizes:"},
	NODE_OPTIONS(NODE_ROW)

	{.help = "Locks:"},
	{"lost-signal", 0, "NAME", "the signal for holders of lost locks",
		AT(lost_signal), .choices = signals, .otherwise = "TERM"},
	{"deadlock", 0, "WHAT", "how to treat a lock request that would deadlock",
		AT(server.node.deadlock), .choices = deadlocks, .otherwise = "error"},
	{"delegation", 0, "on|off", "grant locks that only this node uses without the log",
		AT(server.node.delegation), .choices = on_off, .otherwise = OPTION_DELEGATION},

	{.help = "Messages and values:"},
	{"store-quota", 0, "SIZE", "the storage quota; 0: none (default: 1G in memory, and half of the free disk for long queues)",
		AT(server.node.store_quota), {QUANTITY_SIZE, 0, OPTION_BYTES_MAX}, .take = take_quota},
	{"store", 0, "URL", "keep messages and values in Redis, such as redis://HOST:PORT; the same on every node",
		AT(server.store), .take = is_store,
		.expected = "redis://[[USER:]PASSWORD@]HOST[:PORT][,HOST[:PORT]...][/0], or the same with "
			"redis+sentinel:// and /MASTER; rediss for TLS. In a password, write / as %2F and % as %25"},
	{"store-ca", 0, "FILE", "with rediss:// (TLS): the certificate authority of Redis (default: the system's)",
		AT(server.store_tls.authority)},
	{"store-cert", 0, "FILE", "the certificate of this node, if Redis demands one",
		AT(server.store_tls.certificate)},
	{"store-key", 0, "FILE", "the key of --store-cert", AT(server.store_tls.key)},
	{"store-user", 0, "NAME", "the user for Redis (default: its default user)",
		AT(server.store_user)},
	{"store-password", 0, "FILE", "the password for Redis: one line, at least 16 bytes", AT(server.store_password_file)},

	{.help = "The process:"},
	{"log-level", 0, "LEVEL", "what the log shows",
		AT(log_level), .choices = levels, .otherwise = "info"},
	{"options-file", 0, "FILE", "more options, in a line COORDD_OPTIONS=...",
		.take = is_misplaced, .expected = "this option on the command line, with its whole name"},
	{"supervise", 0, NULL, "start coordd as a child, and again when it is killed or hangs",
		AT(supervise)},
	{"take-over", 0, NULL, "as --supervise, but first take the mount over from a coordd in DIR",
		AT(take_over)},
	{"stand-by", 0, "DIR", "run no node, but signal the holders of locks if the guard in DIR cannot",
		AT(stand_by_dir)},
	{"guard", 0, "DIR", "run no node, but start a guard for a coordd that has ended", AT(guard_dir)},
	{"unprotect", 0, "DIR", "run no node, but undo the protection of the bare mount point DIR", AT(unprotect_dir)},
	{"takes-over", 0, "FORMAT", NULL, AT(takes_over), {QUANTITY_COUNT, 1, UINT32_MAX}},
	{"help", 'h', NULL, "print this text", AT(wants_help)},
	{"version", 0, NULL, "print the version and the commit", AT(wants_version)},
	{0},
};
/* clang-format on */

/* --- the command line ------------------------------------------------------------------------- */

static void help(void)
{
	(void)puts(
		"Usage: coordd --dir DIR --secret-file FILE [OPTIONS]\n"
		"       coordd --dir DIR --connect HOST[:PORT],... --client-token FILE [OPTIONS]\n"
		"One node of a coordfs cluster: keeps its share of the replicated state in DIR\n"
		"and mounts the cluster's tree.\n");
	cli_help(table);
	(void)puts("\nDefaults are in brackets. TIME has a unit: 500ms, 1.5s, 1h30m. SIZE may have "
		   "one: 2G.\n"
		   "Runs in the foreground and logs to standard error. SIGTERM ends it cleanly.\n"
		   "See coordd(8) and coordfs(5).");
}

/* The command line, with the words of --options-file in place of that option. It stays until the
 * process ends. */
static struct {
	struct option_words words;
	const char *file;
	char **argv;
	struct option_words ignored; /* a sentence for each line of a file that has no effect */
	char error[2048];
} given;

static int usage(const char *text, const char *what)
{
	(void)snprintf(given.error, sizeof given.error, "%s%s", text, what);
	(void)fprintf(stderr, "coordd: %s%s\nTry 'coordd --help'.\n", text, what);
	return 2;
}

/* The error may have ended the parsing before --dir. */
void options_store_error(char *const *argv, const struct options *o)
{
	static const char joined[] = "--dir=";
	const char *dir = o->server.dir;

	for (; dir == NULL && *argv != NULL; argv++) {
		if (strcmp(*argv, "--dir") == 0) {
			dir = argv[1];
		} else if (strncmp(*argv, joined, strlen(joined)) == 0) {
			dir = *argv + strlen(joined);
		}
	}
	start_error_store(dir, given.error);
}

/* Finds the option that a variable such as ttl or COORDD_HTTP_TOKEN is named after. */
static const struct cli_option *option_like(const char *variable)
{
	static const char prefix[] = "COORDD_";
	const bool has_prefix = strncasecmp(variable, prefix, strlen(prefix)) == 0;
	CLEANUP(freep) char *name = xstrdup(variable + (has_prefix ? strlen(prefix) : 0));

	for (char *c = strchr(name, '_'); c != NULL; c = strchr(c, '_')) {
		*c = '-';
	}
	for (const struct cli_option *o = table; o->name != NULL || o->help != NULL; o++) {
		if (o->name != NULL && strcasecmp(o->name, name) == 0) {
			return o;
		}
	}
	return NULL;
}

static void note_ignored(const struct option_word *unused)
{
	const struct cli_option *meant = option_like(unused->text);
	char text[1024];

	if (unused->text[0] == '\0') {
		(void)snprintf(text, sizeof text,
			"line %u of %s has no effect, because a later COORDD_OPTIONS= replaces it: "
			"put all options into one line",
			unused->line, given.file);
	} else if (meant != NULL) {
		(void)snprintf(text, sizeof text,
			"line %u of %s has no effect: put --%s into the line COORDD_OPTIONS=",
			unused->line, given.file, meant->name);
	} else {
		return; /* for the environment, such as TZ */
	}
	option_words_add(&given.ignored, text, unused->line);
}

/* Such lines are not refused: an upgraded node with such a file would stay down after a reboot. */
void options_log_ignored(const struct tracer *trace)
{
	for (size_t i = 0; i < given.ignored.n; i++) {
		TRACE(trace, TRACE_WARN, "options.ignored", "text=\"%s\"",
			given.ignored.at[i].text);
	}
}

static int expand(int argc, char **argv)
{
	static const char option[] = "--options-file=";
	const size_t len = strlen(option) - 1;
	char err[1024];

	for (int i = 0; i < argc; i++) {
		CLEANUP(option_words_fini) struct option_words unused = {0};
		const size_t first = given.words.n;

		if (strncmp(argv[i], option, len + 1) == 0) {
			given.file = argv[i] + len + 1;
		} else if (strncmp(argv[i], option, len) == 0 && argv[i][len] == '\0' &&
			   i + 1 < argc) {
			given.file = argv[++i];
		} else {
			option_words_add(&given.words, argv[i], 0);
			continue;
		}
		if (options_file_read(given.file, &given.words, &unused, err, sizeof err) < 0) {
			return usage(err, "");
		}
		drift_note_options(given.file, &given.words, first);
		for (size_t k = 0; k < unused.n; k++) {
			note_ignored(&unused.at[k]);
		}
	}
	given.argv = xcalloc(given.words.n + 1, sizeof(*given.argv));
	for (size_t i = 0; i < given.words.n; i++) {
		given.argv[i] = given.words.at[i].text;
	}
	return -1;
}

/* Report an error in word `i` of the command line. A URL of Redis may have a password, so the
 * message quotes only its scheme. */
static int bad_word(ptrdiff_t i, const char *error)
{
	const char *word = given.words.at[i].text;
	const char *url = strstr(word, "redis") != NULL || strchr(word, '@') != NULL
				  ? strstr(word, "://")
				  : NULL;
	const char *quoted = url != NULL ? strstr(error, "://") : NULL;
	size_t len = 0;
	char where[1024] = "";

	if (given.words.at[i].line != 0) {
		(void)snprintf(where, sizeof where,
			"line %u of the options file %s: ", given.words.at[i].line, given.file);
	}
	if (quoted == NULL) {
		return usage(where, error);
	}
	while (url[len] != '\0' && url[len] == quoted[len]) {
		len++;
	}
	return usage(
		where, FORMAT(2048, "%.*s://...%s", (int)(quoted - error), error, quoted + len));
}

static int check_peers(const struct options *o)
{
	struct raft_config servers = {0};
	char err[512] = "";

	if (o->server.peers != NULL &&
		identity_parse_servers(o->server.peers, &servers, err, sizeof err) < 0) {
		return usage("--peers: ", err);
	}
	raft_config_fini(&servers);
	return -1;
}

/* A client ignores the other options of members, so that one options file serves both. */
static int settle_client(struct server_options *s)
{
	const char *variable = getenv("COORDFS_CONNECT");

	if (s->connect == NULL && variable != NULL && variable[0] != '\0') {
		s->connect = variable;
	}
	if (s->connect == NULL) {
		return s->client_token_file == NULL ? -1
						    : usage("--client-token needs --connect", "");
	}
	if (!servers_valid(s->connect)) {
		return usage("COORDFS_CONNECT is not valid: give ", SERVERS);
	}
	if (s->id != 0 || s->peers != NULL || s->join != NULL || s->listen != NULL) {
		return usage(s->connect == variable ? "COORDFS_CONNECT" : "--connect",
			" makes a client, which excludes --id, --peers, --join and --listen");
	}
	s->store_ignored = s->store != NULL;
	s->store = s->store_user = s->store_password_file = NULL;
	s->store_tls = (struct redis_tls_files){0};
	s->http = s->http != NULL ? s->http : "off";
	return -1;
}

static int check_store_tls(const struct server_options *s)
{
	const struct redis_tls_files *files = &s->store_tls;
	char err[1024];

	if ((files->certificate == NULL) != (files->key == NULL)) {
		return usage("--store-cert and --store-key belong together", "");
	}
	if (files->authority == NULL && files->certificate == NULL) {
		return -1;
	}
	if (s->store == NULL || strncmp(s->store, "rediss", strlen("rediss")) != 0) {
		return usage("--store-ca and --store-cert need --store rediss://...", "");
	}
	return redis_tls_files_check(files, err, sizeof err) ? -1 : usage(err, "");
}

static int check_store_login(const struct server_options *s)
{
	struct redis_url url = {0};

	if (s->store != NULL) {
		(void)redis_url_parse(s->store, &url, NULL, NULL); /* is_store() has accepted it */
	}
	if (url.password[0] != '\0' && s->store_password_file != NULL) {
		return usage("--store has a password: remove it, or --store-password. "
			     "A user alone goes into --store-user",
			"");
	}
	if (url.user[0] != '\0' && s->store_user != NULL) {
		return usage("--store has a user: remove it, or --store-user", "");
	}
	if (url.password[0] != '\0' || s->store_password_file != NULL) {
		return -1;
	}
	if (url.user[0] != '\0') {
		return usage("the user in --store needs a password, or --store-password", "");
	}
	return s->store_user != NULL ? usage("--store-user needs --store-password", "") : -1;
}

static int check(struct options *o)
{
	if (o->guard_dir != NULL || o->stand_by_dir != NULL || o->unprotect_dir != NULL) {
		return given.words.n <= 3 ? -1
					  : usage("--guard, --stand-by and --unprotect do not go "
						  "with other options",
						    "");
	}
	o->supervise = o->supervise || o->take_over;
	if (settle_client(&o->server) >= 0) {
		return 2;
	}
	if (o->server.dir == NULL || (o->server.secret_file == NULL && o->server.connect == NULL)) {
		return usage("--dir and --secret-file are needed",
			"; for a client, --dir and --connect");
	}
	if (strlen(o->server.dir) > DIR_BYTES_MAX) {
		return usage("--dir: the name is too long", "");
	}
	if (o->server.join != NULL && (o->server.peers != NULL || o->server.id != 0)) {
		return usage("--join excludes --id and --peers: the cluster gives the id", "");
	}
	if (o->server.replace && o->server.join == NULL) {
		return usage("--replace needs --join", "");
	}
	if ((o->http.certificate == NULL) != (o->http.key == NULL)) {
		return usage("--http-cert and --http-key belong together", "");
	}
	if (o->http.metrics_token != NULL && o->http.tokens == NULL && !o->http_require_token) {
		return usage("--http-metrics-token needs --http-token", " or --http-require-token");
	}
	if (check_store_tls(&o->server) >= 0 || check_store_login(&o->server) >= 0) {
		return 2;
	}
	if (o->server.node.raft.heartbeat_ms * 2 > o->server.node.raft.election_timeout_ms) {
		return usage(
			"--election-timeout is too short: give at least twice the --heartbeat", "");
	}
	if (o->server.node.raft.election_timeout_ms * 3 > o->server.node.ttl_ms) {
		return usage("--ttl is too short: give at least three times the "
			     "--election-timeout, so that sessions outlive an election",
			"");
	}
	return check_peers(o);
}

static void defaults(struct options *o)
{
	memset(o, 0, sizeof *o);
	node_options_default(&o->server.node);
	o->server.node.version = coordfs_version;
	o->server.node.commit = coordfs_commit;
	o->allow_other = geteuid() == 0;
	cli_defaults(table, o);
}

static int complete(char **words, struct options *o)
{
	struct cli c = {.options = table, .into = o, .words = words};
	const char *begun = cli_cut_last(words);

	while (*c.words != NULL && cli_is_option(*c.words)) {
		(void)cli_read(&c); /* the rest can be completed after a mistake, too */
	}
	(void)cli_complete(&c, begun[0] == '\0' && !cli_lacks_value(&c) ? "-" : begun);
	return 0;
}

int options_parse(int argc, char **argv, struct options *ret_options)
{
	struct cli c = {.options = table, .into = ret_options};

	defaults(ret_options);
	if (argc > 1 && strcmp(argv[1], "--complete") == 0) {
		return complete(argv + 2, ret_options);
	}
	if (expand(argc, argv) >= 0) {
		return 2;
	}
	ret_options->argv = given.argv;
	for (c.words = given.argv + 1; *c.words != NULL && cli_is_option(*c.words);) {
		if (!cli_read(&c)) {
			return bad_word(c.words - 1 - given.argv, c.error);
		}
		if (ret_options->wants_help) {
			help();
			return 0;
		}
		if (ret_options->wants_version) {
			(void)printf("coordd %s (%s)\n", coordfs_version, coordfs_commit);
			return 0;
		}
	}
	c.words += *c.words != NULL && strcmp(*c.words, "--") == 0;
	if (*c.words != NULL) {
		(void)snprintf(c.error, sizeof c.error,
			"'%s' is not an option, nor the value of one", *c.words);
		return bad_word(c.words - given.argv, c.error);
	}
	return check(ret_options);
}
