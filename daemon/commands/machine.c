/*
 * machine.c - see machine.h.
 */
#include "daemon/commands/machine.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <libgen.h>
#include <limits.h>
#include <linux/capability.h>
#include <net/if.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/files.h"
#include "ctl/http/client.h"
#include "ctl/ctl.h"
#include "ctl/http/starting.h"
#include "common/base64.h"
#include "daemon/net/listen.h"
#include "daemon/config/options_file.h"
#include "daemon/server/start.h"
#include "ctl/cluster/progress.h"
#include "include/coordfs/shell_word.h"

#define MOUNT_HELPER "/sbin/mount.coordfs" /* where mount(8) looks */
#define PORT "7101"
#define LIVE_MAX_MS 60000        /* without progress: a new node may be loading a large snapshot */
#define CLIENT_LIVE_MAX_MS 20000 /* arbitrary: a client needs a second */
#define END_MAX_MS 30000         /* a clean end takes three seconds at most */
#define LOOK_EVERY_US 50000

extern char **environ;

static bool is_client(void)
{
	return access(CLIENT_OPTIONS_FILE, F_OK) == 0;
}

void machine_need(int rc, const char *err)
{
	if (rc < 0) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
}

void machine_need_root(void)
{
	if (geteuid() != 0) {
		ctl_fail(CTL_FAILED, "only root can set up this machine: use sudo");
	}
}

void machine_claim(bool as_client)
{
	machine_need_root();
	if (as_client && machine_has_node()) {
		ctl_fail(CTL_FAILED,
			"this machine is a node of a cluster. To make it a client: remove it with "
			"'coordctl members remove', stop coordd, and delete " MACHINE_SECRET
			" and " MACHINE_DIR ". To add a client of a further cluster, use --name");
	}
	if (!as_client && is_client()) {
		ctl_fail(CTL_FAILED,
			"this machine is a client. To make it a node: stop coordd, and "
			"delete " CLIENT_OPTIONS_FILE ", " MACHINE_CLIENT_TOKEN
			" and " MACHINE_DIR);
	}
}

bool machine_has_node(void)
{
	return access(MACHINE_DIR "/identity", F_OK) == 0;
}

void machine_check_unused(void)
{
	struct identity i = {0};
	char err[1024];

	machine_need(identity_load(MACHINE_DIR, &i, err, sizeof err), err);
	if (i.initialised || i.servers.n > 1) {
		ctl_fail(CTL_FAILED,
			"this node has another secret, but " MACHINE_SECRET " is missing: copy it "
			"from another node or a backup. If it is lost, give all nodes the same new "
			"one");
	}
	identity_fini(&i);
}

/* --- the secret ------------------------------------------------------------------------ */

char *machine_secret(void)
{
	char err[1024];
	char *secret = NULL;

	if (access(MACHINE_SECRET, F_OK) == 0) {
		machine_need(start_cluster_secret(MACHINE_SECRET, &secret, err, sizeof err), err);
	}
	return secret;
}

void machine_draw_secret(char ret_text[MACHINE_SECRET_CHARS + 1])
{
	uint8_t random[MACHINE_SECRET_CHARS / 4 * 3]; /* base64 without padding */

	if (start_draw(random, sizeof random) < 0) {
		ctl_fail(CTL_FAILED, "the system gives no random numbers: getrandom(2) has failed");
	}
	base64_encode(ret_text, random, sizeof random);
	ret_text[MACHINE_SECRET_CHARS] = '\0';
}

/* Write a file that only root can read. With the end of the line, `>>` can add another one. */
static void keep_line(const char *path, const char *text)
{
	CLEANUP(freep) char *line = NULL;
	char err[1024];

	(void)ctl_need(asprintf(&line, "%s\n", text));
	machine_need(identity_make_dir(MACHINE_CONFIG_DIR, err, sizeof err), err);
	machine_need(identity_store_text(
			     MACHINE_CONFIG_DIR, strrchr(path, '/') + 1, line, err, sizeof err),
		err);
}

void machine_keep_secret(const char *secret)
{
	keep_line(MACHINE_SECRET, secret);
}

/* --- the address ----------------------------------------------------------------------- */

/* The interface of the default route. "": there is none. */
static void default_interface(char ret_name[IF_NAMESIZE])
{
	CLEANUP(fclosep) FILE *routes = fopen("/proc/net/route", "re");
	char line[512], name[IF_NAMESIZE];
	unsigned long to;

	ret_name[0] = '\0';
	while (routes != NULL && ret_name[0] == '\0' && fgets(line, sizeof line, routes) != NULL) {
		if (sscanf(line, "%15s %lx", name, &to) == 2 && to == 0) {
			(void)snprintf(ret_name, IF_NAMESIZE, "%s", name);
		}
	}
}

/* The address at the default route, or the only one that is not for this machine alone. */
static void find_host(char *ret_host, size_t size)
{
	struct ifaddrs *list = NULL;
	char name[IF_NAMESIZE];
	unsigned found = 0;

	default_interface(name);
	(void)getifaddrs(&list); /* if it fails, there are none */
	for (const struct ifaddrs *i = list; i != NULL; i = i->ifa_next) {
		const bool at_route = strcmp(i->ifa_name, name) == 0;

		if (i->ifa_addr == NULL || i->ifa_addr->sa_family != AF_INET ||
			(i->ifa_flags & IFF_LOOPBACK) != 0 || (i->ifa_flags & IFF_UP) == 0 ||
			(name[0] != '\0' && !at_route)) {
			continue;
		}
		if (found++ == 0) {
			(void)inet_ntop(AF_INET,
				&((const struct sockaddr_in *)(const void *)i->ifa_addr)->sin_addr,
				ret_host, (socklen_t)size);
		}
	}
	freeifaddrs(list);
	if (found == 0 || (found > 1 && name[0] == '\0')) {
		ctl_fail(CTL_FAILED,
			"this machine has %s that others may reach: choose one with --address",
			found == 0 ? "no address" : "several addresses");
	}
}

static bool has_port(const char *text)
{
	const char *colon = strrchr(text, ':');

	return colon != NULL && strchr(colon, ']') == NULL;
}

/* Before anything is made: can the node listen there? */
static void try_address(const char *addr)
{
	char where[RAFT_ADDR_MAX], err[1024];
	int rc = listen_choose(addr, where, sizeof where, err, sizeof err);

	if (rc >= 0) {
		rc = listen_open(where, err, sizeof err);
	}
	if (rc < 0) {
		ctl_fail(
			CTL_FAILED, "%s: --address HOST:PORT chooses another address or port", err);
	}
	(void)close(rc); /* nobody has connected yet */
}

void machine_warn_if_local(const char *addr)
{
	if (!identity_addr_local(addr) && listen_is_local(addr)) {
		(void)fprintf(stderr,
			"coordctl: warning: other machines cannot reach %s, as that is a local "
			"address here. In /etc/hosts, replace the name's address with this "
			"machine's real one, and restart coordd\n",
			addr);
	}
}

void machine_with_port(const char *given, char *ret_addr, size_t size)
{
	(void)snprintf(ret_addr, size, "%s%s", given, has_port(given) ? "" : ":" PORT);
}

void machine_address(const char *given, const char *host, char *ret_addr, size_t size)
{
	char found[INET6_ADDRSTRLEN];

	if (given != NULL) {
		machine_with_port(given, ret_addr, size);
	} else {
		if (host == NULL) {
			find_host(found, sizeof found);
			host = found;
		}
		(void)snprintf(ret_addr, size,
			strchr(host, ':') == NULL ? "%s:" PORT : "[%s]:" PORT, host);
	}
	if (!identity_addr_reachable(ret_addr)) {
		ctl_usage(
			"--address: '%s' is not HOST or HOST:PORT, where others reach this machine",
			given);
	}
	try_address(ret_addr);
}

/* --- the node -------------------------------------------------------------------------- */

/* With the --id of an earlier node, coordd would refuse the new directory. */
static void check_options(void)
{
	CLEANUP(option_words_fini) struct option_words words = {0};
	CLEANUP(option_words_fini) struct option_words unused = {0};
	char err[1024];

	machine_need(options_file_read(OPTIONS_FILE, &words, &unused, err, sizeof err), err);
	for (size_t i = 0; i < words.n; i++) {
		if (strncmp(words.at[i].text, "--id", 4) == 0) {
			ctl_fail(CTL_FAILED,
				"%s has the number of an earlier node: remove --id and --peers",
				OPTIONS_FILE);
		}
	}
}

/* Wait for a child. Returns its exit status. There is none if SIGCHLD is ignored, which the
 * program that has started coordctl may have passed on. */
static int status_of(pid_t pid)
{
	int status;

	while (waitpid(pid, &status, 0) < 0) {
		ASSERT(errno == EINTR); /* it is a child of ours */
	}
	return WIFEXITED(status) ? WEXITSTATUS(status) : CTL_FAILED;
}

void machine_make_node(const char *addr, const char *join, const char *secret, bool learner)
{
	char peers[RAFT_ADDR_MAX + 2];
	struct server_options o = {.dir = MACHINE_DIR, .join = join, .learner = learner};
	struct identity identity = {0};
	char err[1024];
	pid_t pid;

	check_options();
	(void)snprintf(peers, sizeof peers, "1=%s", addr);
	if (join != NULL) {
		o.listen = addr;
	} else {
		o.id = 1;
		o.peers = peers;
	}
	/* In a process of its own, which claims the directory until it ends. */
	(void)signal(SIGCHLD, SIG_DFL); /* see status_of() */
	pid = fork();
	if (pid < 0) {
		ctl_fail(CTL_FAILED, "cannot start a process: %s", strerror(errno));
	}
	if (pid == 0) {
		machine_need(start_identity(&o, secret, &identity, err, sizeof err), err);
		_exit(0);
	}
	if (status_of(pid) != 0) {
		exit(CTL_FAILED); /* the child has said why */
	}
}

/* --- a client -------------------------------------------------------------------------- */

void machine_check_servers(const char *servers)
{
	CLEANUP(freep) char *list = xstrdup(servers);
	char addr[RAFT_ADDR_MAX];
	char *rest = list;

	while (rest != NULL) {
		const char *server = strsep(&rest, ",");

		machine_with_port(server, addr, sizeof addr);
		if (!identity_addr_reachable(addr) || strpbrk(addr, " \t\r\n\"'\\#") != NULL) {
			ctl_usage("'%s' is not HOST or HOST:PORT of a server", server);
		}
	}
}

/* All users must be able to pass the directories, to reach the client's socket. */
static void make_named_places(const struct places *p)
{
	char err[1024];

	machine_need(identity_make_dir(PLACES_NAMED_DIR, err, sizeof err), err);
	if (chmod(PLACES_NAMED_DIR, 0755) < 0) {
		ctl_fail(CTL_FAILED, PLACES_NAMED_DIR ": %s", strerror(errno));
	}
	if (access(p->options, F_OK) != 0) {
		keep_line(p->options, "# Options of coordd for this cluster, such as: --ttl 10s");
	}
}

void machine_make_client(const struct places *p, const char *servers, const char *token)
{
	CLEANUP(freep) char *options = NULL;
	/* The usual port for HTTP belongs to the cluster without a name. */
	const int len = asprintf(&options, "--connect %s --client-token %s%s", servers,
		p->client_token, p->name != NULL ? " --http off" : "");

	NEED_MEMORY(len >= 0);
	if (p->name != NULL) {
		make_named_places(p);
	} else {
		check_options();
	}
	keep_line(p->client_token, token);
	keep_line(p->client_options, options);
}

/* --- start ----------------------------------------------------------------------------- */

static int run(const char *const argv[])
{
	pid_t pid;
	int rc;

	(void)signal(SIGCHLD, SIG_DFL); /* see status_of() */
	rc = posix_spawnp(&pid, argv[0], NULL, NULL, (char *const *)(uintptr_t)argv, environ);
	if (rc != 0) {
		ctl_fail(CTL_NOT_RUN, "cannot run %s: %s", argv[0], strerror(rc));
	}
	return status_of(pid);
}

struct start_watch {
	struct progress_watch progress;
	uint64_t moved_ms; /* the start, or when the node last received data */
	bool answers;      /* a coordd has answered the last request, live or not */
};

static bool names_node(const cJSON *problem, double id)
{
	const cJSON *host;

	cJSON_ArrayForEach(host, cJSON_GetObjectItemCaseSensitive(problem, "hosts"))
	{
		if (ctl_number(host, "node") == id) {
			return true;
		}
	}
	return false;
}

/* A node fetches a snapshot that does not fit again and again, which would count as progress. */
static void check_room(struct client *c, double id)
{
	struct answer a = CALL(c, "/problems", .deadline_ms = call_in(REPORT_MAX_MS));
	const cJSON *p;

	cJSON_ArrayForEach(p, cJSON_GetObjectItemCaseSensitive(a.json, "problems"))
	{
		if (strcmp(ctl_text(p, "problem"), "snapshot_failed") == 0 && names_node(p, id)) {
			ctl_fail(CTL_FAILED,
				"the cluster's data does not fit on the disk of " MACHINE_DIR
				". Make room there, and the node catches up by itself. To give up, "
				"run 'coordctl leave'");
		}
	}
	answer_fini(&a);
}

static bool is_live(struct client *c, struct start_watch *w)
{
	struct answer a = CALL(c, "/raft/status", .deadline_ms = call_in(REPORT_MAX_MS));
	const bool live = ctl_number(a.json, "leader") != 0 && ctl_number(a.json, "lease_ms") != 0;
	const double received = w->progress.received;

	w->answers = a.status != 0;
	if (!live && progress_watch(&w->progress, a.json)) {
		w->moved_ms = ctl_now_ms();
	}
	if (w->progress.received < received) { /* the snapshot has begun anew */
		check_room(c, ctl_number(a.json, "id"));
	}
	answer_fini(&a);
	return live;
}

/* The path of an installed file, such as "sbin/mount.coordfs", under the prefix of coordctl. That
 * has executed the coordd beside it, which may be a link to another place. false: it is not there.
 */
static bool find_installed(const char *name, char ret_path[PATH_MAX])
{
	CLEANUP(freep) char *executed = xstrdup((const char *)getauxval(AT_EXECFN));
	CLEANUP(freep) char *bin = realpath(dirname(executed), NULL);

	return bin != NULL &&
	       snprintf(ret_path, PATH_MAX, "%s/%s", dirname(bin), name) < PATH_MAX &&
	       access(ret_path, F_OK) == 0;
}

static bool has_systemd(void)
{
	return access("/run/systemd/system", F_OK) == 0; /* as sd_booted(3) */
}

void machine_check_fuse(void)
{
	const bool has_device = access("/dev/fuse", F_OK) == 0;

	/* A unit has rights of its own, and may have been changed to mount nothing. */
	if (has_systemd() || (has_device && prctl(PR_CAPBSET_READ, CAP_SYS_ADMIN) != 0)) {
		return;
	}
	ctl_fail(CTL_FAILED,
		"nothing was set up, because this machine cannot mount the tree: %s.\n"
		"A container can mount if it is started with:\n"
		"  docker run --device /dev/fuse --cap-add SYS_ADMIN --cap-add SYS_PTRACE "
		"--security-opt apparmor=unconfined ...\n"
		"coordctl and the HTTP API need no mount. To try them, start a node of your own:\n"
		"  (umask 077; set -C; head -c 32 /dev/urandom | base64 >secret)\n"
		"  coordd --dir node --secret-file secret --id 1 --peers 1=127.0.0.1:" PORT " &",
		has_device ? "the capability SYS_ADMIN is missing"
			   : "there is no /dev/fuse (outside a container, run 'modprobe fuse')");
}

/* Under most prefixes systemd does not look for units. It links one that is given by path. */
static void start_unit(const struct places *p)
{
	const char *const is_known[] = {
		"sh", "-c", "systemctl cat \"$0\" >/dev/null 2>&1", p->unit, NULL};
	const char *file = p->name != NULL ? "lib/systemd/system/coordd@.service"
					   : "lib/systemd/system/coordd.service";
	char path[PATH_MAX];
	const bool by_path = run(is_known) != 0 && find_installed(file, path);
	const char *const link_template[] = {"systemctl", "--quiet", "link", path, NULL};
	const char *const enable[] = {"systemctl", "--quiet", "enable", "--now",
		by_path && p->name == NULL ? path : p->unit, NULL};

	if ((by_path && p->name != NULL && run(link_template) != 0) || run(enable) != 0) {
		starting_print_error(p->socket);
		ctl_fail(CTL_FAILED, "coordd does not start: 'journalctl -u %s' has the reason",
			p->unit);
	}
}

/* As the unit does, for machines without systemd. */
static void start_mount(const struct places *p, bool client)
{
	char path[PATH_MAX], options[256];
	const char *helper = find_installed("sbin/mount.coordfs", path) ? path : MOUNT_HELPER;

	(void)snprintf(options, sizeof options, "options-file=%s%s%s",
		client ? p->client_options : "", client ? ",options-file=" : "", p->options);
	if (run((const char *const[]){helper, p->dir, p->mount, "-o", options, NULL}) != 0) {
		ctl_fail(CTL_FAILED, "coordd does not start: %s/coordd.log has the reason", p->dir);
	}
	(void)fprintf(stderr,
		"There is no systemd here. To start the node when the machine starts, add this "
		"line to /etc/fstab:\n  %s %s coordfs _netdev,%s 0 0\n",
		p->dir, p->mount, options);
	if (access(MOUNT_HELPER, F_OK) != 0) {
		CLEANUP(freep) char *word = shell_word(helper);

		(void)fprintf(stderr, "and run:\n  ln -s %s " MOUNT_HELPER "\n", word);
	}
}

void machine_start(const struct places *p)
{
	struct client *c = client_new(p->socket);
	const bool client = p->name != NULL || is_client();
	const uint64_t begun_ms = ctl_now_ms();
	struct start_watch w = {.moved_ms = begun_ms};
	bool started = false;

	if (has_systemd()) {
		start_unit(p);
		started = true;
	}
	while (!is_live(c, &w)) {
		if (!started && !w.answers) {
			start_mount(p, client);
			started = true;
			continue;
		}
		if (client && ctl_now_ms() - begun_ms > CLIENT_LIVE_MAX_MS) {
			ctl_fail(CTL_FAILED,
				"no server lets this client in. Are the addresses right, and does "
				"'coordctl token list' on a server show the token? The log says "
				"more: 'journalctl -u %s', or %s/coordd.log",
				p->unit, p->dir);
		}
		if (ctl_now_ms() - w.moved_ms > LIVE_MAX_MS) {
			ctl_fail(CTL_FAILED,
				"the node runs, but has no contact with a majority of the cluster. "
				"Do the nodes reach each other's addresses ('coordctl members')? "
				"If "
				"this one was removed, stop it, delete " MACHINE_DIR
				", and let it join again");
		}
		(void)usleep(LOOK_EVERY_US);
	}
	client_free(c);
}

/* --- end ------------------------------------------------------------------------------- */

int machine_open_daemon(struct client *c)
{
	struct ucred peer = {0};
	socklen_t len = sizeof peer;

	if (getsockopt(client_fd(c), SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0 || peer.pid <= 0) {
		return -ESRCH;
	}
	return ctl_need(pidfd_open(peer.pid, 0));
}

bool machine_stop_daemon(int daemon)
{
	struct pollfd end = {.fd = daemon, .events = POLLIN};
	bool ended;

	(void)pidfd_send_signal(daemon, SIGTERM, NULL, 0); /* it may have ended */
	ended = poll(&end, 1, END_MAX_MS) > 0;
	(void)close(daemon); /* nothing was written to it */
	return ended;
}

static bool stop_client(const struct places *p, struct client *c)
{
	int daemon;

	if (has_systemd()) {
		return run((const char *const[]){"systemctl", "stop", p->unit, NULL}) == 0;
	}
	daemon = machine_open_daemon(c);
	return daemon >= 0 && machine_stop_daemon(daemon);
}

/* -1: no client answers. */
static double lease_left_ms(struct client *c)
{
	struct answer a = CALL(c, "/raft/status", .deadline_ms = call_in(REPORT_MAX_MS));
	const double ms = a.status == 200 ? ctl_number(a.json, "lease_ms") : -1;

	answer_fini(&a);
	return ms;
}

/* Waits until the lease is renewed, or has run out. Returns as lease_left_ms(). */
static double await_lease(struct client *c)
{
	double left = lease_left_ms(c), before = left;

	while (left > 0 && left <= before) {
		before = left;
		(void)usleep(LOOK_EVERY_US);
		left = lease_left_ms(c);
	}
	return left;
}

bool machine_stop_stranded_client(const struct places *p)
{
	struct client *c = client_new(p->socket);
	const double left_ms = await_lease(c);

	if (left_ms == 0 && !stop_client(p, c)) {
		ctl_fail(CTL_FAILED,
			"coordd runs with the old addresses: stop it, and repeat the command");
	}
	client_free(c);
	return left_ms <= 0;
}

/* The directory itself stays: it may be a mount point. Only the files of a node are deleted. */
void machine_forget_node(void)
{
	static const char *const disable[] = {
		"systemctl", "--quiet", "disable", "--now", "coordd", NULL};
	static const char *const wipe[] = {"sh", "-c",
		"cd " MACHINE_DIR " && rm -rf log snap backlog vote mark reserve snap-reserve "
		"journal leases pushes lock mount-point " START_ERROR_FILE " "
		"address.* authority.pem browser-authority.pem redis-replicated "
		"identity " MACHINE_SECRET,
		NULL};

	if (!has_systemd()) {
		(void)fputs("If /etc/fstab has a line for " MACHINE_MOUNT ", remove it.\n", stderr);
	} else if (run(disable) != 0) {
		ctl_fail(CTL_FAILED, "the node has left, but its unit is still enabled");
	}
	if (run(wipe) != 0) {
		ctl_fail(CTL_FAILED,
			"the node has left: delete " MACHINE_DIR " and " MACHINE_SECRET);
	}
}
