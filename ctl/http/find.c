/*
 * find.c - finds the node to use if no socket is given: that of a cluster's name or mount point,
 * the one that this machine is set up with, or else the only one running here. Prints its
 * authority.
 *
 * The kernel lists all listening Unix sockets. A node's socket is called http.sock, and the node's
 * identity, or that of a client mount, is in the same directory. A container sees neither that list
 * nor that directory, but it may see a tree, and the socket MOUNT.sock beside it (coordd --socket).
 */
#include <errno.h>
#include <limits.h>
#include <mntent.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/paths.h"
#include "ctl/ctl.h"
#include "ctl/http/starting.h"
#include "ctl/http/client.h"
#include "ctl/places.h"
#include "include/coordfs/shell_word.h"

#define SOCKETS_SHOWN 8 /* in the error message */
#define AGAIN_MS 200u   /* between searches for a node that is not there yet; arbitrary */

static bool is_beside(const char *socket, const char *slash, const char *name)
{
	char path[4096];

	(void)snprintf(path, sizeof path, "%.*s/%s", (int)(slash - socket), socket, name);
	/* EACCES: this user may not access the node, and the client reports that. */
	return access(path, F_OK) == 0 || errno == EACCES;
}

static bool is_node(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL && strcmp(slash + 1, API_SOCKET) == 0 &&
	       (is_beside(path, slash, "identity") || is_beside(path, slash, "client"));
}

/* Any user can make something that looks like a node. So a node of root or of this user comes
 * first, then one of another user, then one that this user cannot reach. */
static int rank_of(const char *path)
{
	struct stat st;

	if (stat(path, &st) < 0 || access(path, W_OK) < 0) {
		return 0;
	}
	return st.st_uid == 0 || st.st_uid == geteuid() ? 2 : 1;
}

static int by_path(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

int ctl_ca(const struct ctl *ctl)
{
	const char *slash = strrchr(ctl->socket, '/');
	char path[4096], text[4096];
	FILE *f;
	size_t n;

	if (strstr(ctl->socket, "://") != NULL) {
		ctl_usage("--url does not go with ca: run this command on a server");
	}
	(void)snprintf(path, sizeof path, "%.*sauthority.pem",
		slash == NULL ? 0 : (int)(slash + 1 - ctl->socket), ctl->socket);
	f = fopen(path, "re");
	if (f == NULL) {
		ctl_fail(CTL_FAILED, "%s: %s%s", path, strerror(errno),
			errno == ENOENT ? ": if this machine is a client, do this on a server"
					: "");
	}
	while ((n = fread(text, 1, sizeof text, f)) > 0) {
		(void)fwrite(text, 1, n, stdout); /* an error shows at the end */
	}
	(void)fclose(f); /* only read from */
	return CTL_OK;
}

/* The sockets of the best rank so far. */
struct found {
	char *paths[SOCKETS_SHOWN]; /* owned */
	size_t n;
	int rank;
	bool has_named; /* a client of `join --name` was passed over */
};

/* A cluster with a name is never the default. Otherwise, while the usual node is down, commands
 * would take locks in a cluster where they exclude nobody. */
static void consider(struct found *f, const char *path)
{
	const int rank = rank_of(path);
	CLEANUP(freep) char *real = realpath(path, NULL);

	if (strstr(real != NULL ? real : path, PLACES_NAMED_DIR "/") != NULL) {
		f->has_named = true;
		return;
	}
	while (rank > f->rank && f->n > 0) {
		free(f->paths[--f->n]);
	}
	f->rank = MAX(f->rank, rank);
	if (rank == f->rank && f->n < SOCKETS_SHOWN) {
		f->paths[f->n++] = xstrdup(path);
	}
}

static void find_listening(struct found *f)
{
	FILE *list = fopen("/proc/net/unix", "re");
	char line[4096];

	while (list != NULL && fgets(line, sizeof line, list) != NULL) {
		char *path = strchr(line, '/');

		line[strcspn(line, "\n")] = '\0';
		/* 00010000 is the flag of a listening socket. */
		if (path != NULL && strstr(line, " 00010000 ") != NULL && is_node(path)) {
			consider(f, path);
		}
	}
	if (list != NULL) {
		(void)fclose(list); /* read only */
	}
}

/* A container may see a tree several times. */
static bool is_found(const struct found *f, const struct stat *socket)
{
	struct stat st;

	for (size_t i = 0; i < f->n; i++) {
		if (stat(f->paths[i], &st) == 0 && st.st_dev == socket->st_dev &&
			st.st_ino == socket->st_ino) {
			return true;
		}
	}
	return false;
}

static void find_beside_mounts(struct found *f)
{
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	char path[4096];
	struct stat st;

	while (mounts != NULL && (m = getmntent(mounts)) != NULL) {
		(void)snprintf(path, sizeof path, "%s" API_SOCKET_BESIDE, m->mnt_dir);
		if (strcmp(m->mnt_type, "fuse.coordfs") == 0 && stat(path, &st) == 0 &&
			S_ISSOCK(st.st_mode) && !is_found(f, &st)) {
			consider(f, path);
		}
	}
	if (mounts != NULL) {
		(void)endmntent(mounts); /* always returns 1 */
	}
}

bool ctl_has_mount(void)
{
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	bool found = false;

	while (!found && mounts != NULL && (m = getmntent(mounts)) != NULL) {
		found = strcmp(m->mnt_type, "fuse.coordfs") == 0;
	}
	if (mounts != NULL) {
		(void)endmntent(mounts); /* always returns 1 */
	}
	return found;
}

/* --- a cluster that is asked for ------------------------------------------------------- */

static const char *cluster_of(const struct ctl *ctl)
{
	return ctl->cluster != NULL ? ctl->cluster : getenv("COORDFS_CLUSTER");
}

static bool is_unknown_name(const char *name)
{
	struct places places;

	if (!places_is_name(name)) {
		return false;
	}
	places = places_of(name);
	return access(places.dir, F_OK) < 0 && errno == ENOENT;
}

static char *socket_of_name(const char *name)
{
	struct places places;

	if (!places_is_name(name)) {
		ctl_usage("--cluster: '%s' is neither a name nor a path with a slash", name);
	}
	if (is_unknown_name(name)) {
		ctl_fail(CTL_FAILED,
			"this machine has no cluster of the name %s: add it with 'coordctl join "
			"--client --name %s', or give a mount point, such as ./%s",
			name, name, name);
	}
	places = places_of(name);
	return xstrdup(places.socket);
}

/* Other users may be able to put a socket beside a mount, as in /tmp. */
static bool is_socket_of(const char *path, const struct mntent *m)
{
	const char *user = hasmntopt(m, "user_id");
	struct stat st;

	return stat(path, &st) == 0 && S_ISSOCK(st.st_mode) && user != NULL &&
	       st.st_uid == strtoul(user + strlen("user_id="), NULL, 10);
}

/* The source of a mount is its node's directory. In a container, that path may be another node's,
 * so the socket beside the mount comes first. Of several mounts at one place, the last is on top.
 */
static char *socket_of_mount(const char *given, bool may_lack)
{
	CLEANUP(freep) char *real = realpath(given, NULL);
	const char *point = real != NULL ? real : given; /* the mount of a dead node has errors */
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	char path[PATH_MAX] = "";

	while (mounts != NULL && (m = getmntent(mounts)) != NULL) {
		if (strcmp(m->mnt_type, "fuse.coordfs") != 0 || strcmp(m->mnt_dir, point) != 0) {
			continue;
		}
		(void)snprintf(path, sizeof path, "%s" API_SOCKET_BESIDE, point);
		if (!is_socket_of(path, m) && m->mnt_fsname[0] == '/') {
			(void)snprintf(path, sizeof path, "%s/" API_SOCKET, m->mnt_fsname);
		}
	}
	if (mounts != NULL) {
		(void)endmntent(mounts); /* always returns 1 */
	}
	if (path[0] == '\0' && may_lack) {
		return NULL;
	}
	if (path[0] == '\0' && access("/proc/self/mounts", F_OK) < 0) {
		ctl_fail(CTL_FAILED, "/proc is not mounted, so the node of %s cannot be found",
			given);
	}
	if (path[0] == '\0') {
		ctl_fail(CTL_FAILED,
			"no tree is mounted at %s: 'findmnt -t fuse.coordfs' lists the mount "
			"points",
			given);
	}
	return xstrdup(path);
}

/* --- the choice ------------------------------------------------------------------------ */

static char *only_socket(bool may_lack)
{
	CLEANUP(freep) char *first = NULL;
	struct found f = {0};

	find_listening(&f);
	find_beside_mounts(&f);
	if (f.n == 1 || (f.n == 0 && may_lack)) {
		return f.n == 1 ? f.paths[0] : NULL;
	}
	if (f.n == 0) {
		starting_print_error(MACHINE_SOCKET);
	}
	if (f.n == 0 && f.has_named) {
		ctl_fail(CTL_FAILED,
			"only clusters with a name run on this machine: choose one with "
			"--cluster NAME ('ls " PLACES_NAMED_DIR "'), or start coordd");
	}
	if (f.n == 0) {
		ctl_fail(CTL_FAILED, "no node runs on this machine: start coordd, or name a node "
				     "with --socket DIR/http.sock or --url URL");
	}
	qsort(f.paths, f.n, sizeof f.paths[0], by_path);
	first = shell_word(f.paths[0]);
	(void)fprintf(stderr,
		"coordctl: several nodes run on this machine: choose one with --socket FILE or "
		"--cluster MOUNT, or once and for all with\n"
		"  export COORDFS_SOCKET=%s\n"
		"Their sockets are:\n",
		first);
	for (size_t i = 0; i < f.n; i++) {
		(void)fprintf(stderr, "  %s\n", f.paths[i]);
	}
	exit(CTL_FAILED);
}

/* `init` and `join` leave one of these files, and `leave` deletes it. */
static bool is_set_up(void)
{
	return access(MACHINE_DIR "/identity", F_OK) == 0 ||
	       access(MACHINE_DIR "/client", F_OK) == 0;
}

/* With `may_lack`, returns NULL if there is no node or no mount. */
static char *find(const struct ctl *ctl, bool may_lack)
{
	const char *cluster = cluster_of(ctl);

	if (cluster == NULL) {
		return is_set_up() ? xstrdup(MACHINE_SOCKET) : only_socket(may_lack);
	}
	return strchr(cluster, '/') != NULL ? socket_of_mount(cluster, may_lack)
					    : socket_of_name(cluster);
}

char *ctl_find_socket(const struct ctl *ctl)
{
	return find(ctl, false);
}

char *ctl_find_socket_or_usual(const struct ctl *ctl)
{
	char *found = find(ctl, cluster_of(ctl) == NULL);

	return found != NULL ? found : xstrdup(MACHINE_SOCKET);
}

char *ctl_find_socket_if_any(const struct ctl *ctl)
{
	const char *cluster = cluster_of(ctl);

	return cluster != NULL && is_unknown_name(cluster) ? NULL : find(ctl, true);
}

/* Other errors are left for the first request to report. */
static bool is_absent(const char *path)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	const bool absent =
		strstr(path, "://") == NULL &&
		snprintf(at.sun_path, sizeof at.sun_path, "%s", path) < (int)sizeof at.sun_path &&
		connect(fd, (const struct sockaddr *)&at, sizeof at) < 0 &&
		(errno == ENOENT || errno == ECONNREFUSED);

	(void)close(fd); /* nothing was written */
	return absent;
}

/* A node listens before it has a session. */
static bool is_healthy(const char *path, uint64_t limit_ms)
{
	CLEANUP(client_freep) struct client *c = client_new(path);
	CLEANUP(answer_fini)
	struct answer a = CALL(c, "/healthz", .deadline_ms = call_in(MIN(limit_ms, REPORT_MAX_MS)),
		.no_pause = true);

	return a.status == 200;
}

void ctl_await_socket(struct ctl *ctl)
{
	const uint64_t end_ms = ctl->timeout_ms == CTL_UNSET ? 0 : ctl_now_ms() + ctl->timeout_ms;
	const bool shortens = strcmp(ctl->command, "queue run") != 0; /* its -w is for each job */
	uint64_t left_ms;

	for (bool told = false; (left_ms = ctl_left_ms(end_ms)) > 0; told = true) {
		char *found = ctl->socket == NULL ? find(ctl, true) : NULL;
		const char *path = found != NULL ? found : ctl->socket;

		if (path != NULL && !is_absent(path) && (!told || is_healthy(path, left_ms))) {
			ctl->socket = path;
			return;
		}
		if (!told) {
			(void)fprintf(
				stderr, "coordctl: waits for coordd, which does not run yet\n");
		}
		free(found);
		(void)poll(NULL, 0, (int)MIN(left_ms, AGAIN_MS));
		ctl->timeout_ms = shortens ? MAX(ctl_left_ms(end_ms), 1) : ctl->timeout_ms;
	}
	ctl->socket = ctl->socket != NULL ? ctl->socket : ctl_find_socket(ctl);
}
