/*
 * start.c - see start.h.
 */
#include "daemon/server/start.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "daemon/net/members_http.h"
#include "common/textfile.h"

#define SECRET_BYTES_MIN 16
#define SECRETS_MAX 2
#define CLUSTER_SECRET_MAX 1024 /* arbitrary; it must fit into a request header */
#define CLAIM_PAUSE_US 10000
#define CLAIM_TRIES 100 /* arbitrary: a second, for a process to get a turn on a busy machine */

int start_secret(const char *what, const char *file, char **ret_secret, char *err, size_t err_size)
{
	CLEANUP(textfile_fini) struct textfile f = {what, file, err, err_size};
	const char *line;
	int rc = textfile_read(&f, 077);

	if (rc < 0) {
		return rc;
	}
	line = textfile_line(&f);
	if (line == NULL) {
		return textfile_refuse_empty(&f);
	}
	if (strlen(line) < SECRET_BYTES_MIN) {
		return textfile_refuse(
			&f, "is too short: give at least %d bytes", SECRET_BYTES_MIN);
	}
	if (textfile_line(&f) != NULL) {
		return textfile_refuse(&f, "is one too many: the %s is one line", what);
	}
	*ret_secret = xstrdup(line);
	return 0;
}

/* Nodes send the secret in a header. */
static int check_secret(const struct textfile *f, const char *line)
{
	size_t len = strlen(line), seen = 0;
	char detail[64] = "";

	while (isgraph((unsigned char)line[seen])) {
		seen++;
	}
	if (seen < len) {
		(void)snprintf(detail, sizeof detail, ", but number %zu is %s", seen + 1,
			isblank((unsigned char)line[seen]) ? "a blank" : "not one");
	} else if (len >= SECRET_BYTES_MIN && len <= CLUSTER_SECRET_MAX) {
		return 0;
	}
	return textfile_refuse(f, "is not valid: give %d to %d visible ASCII characters%s",
		SECRET_BYTES_MIN, CLUSTER_SECRET_MAX, detail);
}

bool start_is_secret(const char *line)
{
	char err[1];

	return check_secret(&(struct textfile){"", "", err, sizeof err}, line) == 0;
}

int start_cluster_secret(const char *file, char **ret_secret, char *err, size_t err_size)
{
	CLEANUP(textfile_fini) struct textfile f = {"secret", file, err, err_size};
	char secrets[SECRETS_MAX * (CLUSTER_SECRET_MAX + 1)] = "";
	const char *line;
	size_t n = 0;
	int rc = textfile_read(&f, 077);

	while (rc == 0 && (line = textfile_line(&f)) != NULL) {
		rc = n < SECRETS_MAX ? check_secret(&f, line)
				     : textfile_refuse(&f, "is a third secret: two are allowed");
		if (rc == 0) {
			(void)strcat(strcat(secrets, n++ == 0 ? "" : "\n"), line);
		}
	}
	if (rc < 0) {
		return rc;
	}
	if (n == 0) {
		return textfile_refuse_empty(&f);
	}
	*ret_secret = xstrdup(secrets);
	return 0;
}

int start_draw(void *out, size_t bytes)
{
	return getrandom(out, bytes, 0) == (ssize_t)bytes ? 0 : -EIO;
}

/* Other machines usually cannot reach `addr`; but they may be the same machine, or use a tunnel. */
static void warn_local(const struct server_options *o, const char *addr)
{
	TRACE(&o->trace, TRACE_WARN, "peers.local_address",
		"text=\"other machines cannot reach the node at %s: give the address "
		"that they use for it, the same on all nodes\"",
		addr);
}

/* A list of one machine has no other addresses than local ones. */
static void check_addresses(const struct server_options *o, const struct raft_config *c)
{
	const struct raft_server *local = NULL;
	size_t n_local = 0;

	for (size_t i = 0; i < c->n; i++) {
		if (identity_addr_local(c->servers[i].addr)) {
			local = &c->servers[i];
			n_local++;
		}
	}
	if (n_local != 0 && n_local != c->n) {
		warn_local(o, local->addr);
	}
}

static int bootstrap(const struct server_options *o, struct identity *i, char *err, size_t err_size)
{
	int rc = identity_parse_servers(o->peers, &i->servers, err, err_size);

	if (rc < 0) {
		return rc;
	}
	if (i->servers.n > RAFT_VOTERS_MAX) {
		return fail_with(-EINVAL, err, err_size,
			"--peers has too many nodes: start the cluster with at most %d, and let "
			"the others join",
			RAFT_VOTERS_MAX);
	}
	i->id = o->id;
	if (raft_config_find(&i->servers, o->id) == NULL) {
		return fail_with(-EINVAL, err, err_size, "--id %llu is not in the list of --peers",
			(unsigned long long)o->id);
	}
	check_addresses(o, &i->servers);
	return 0;
}

static int join_and_store(const struct server_options *o, const char *secret, struct identity *i,
	char *err, size_t err_size)
{
	int rc = o->replace ? members_http_vacate(o->join, secret, o->listen, err, err_size) : 0;

	if (rc == 0) {
		rc = members_http_join(
			o->join, secret, o->listen, o->learner, &i->id, &i->servers, err, err_size);
	}
	return rc < 0 ? rc : identity_store(o->dir, i, err, err_size);
}

/* Join in a child process, and read the identity that it has stored. The requests need libcurl,
 * which cannot be unloaded, and the node may run for months. No other thread exists yet. */
static int join_in_child(const struct server_options *o, const char *secret, struct identity *i,
	char *err, size_t err_size)
{
	const pid_t parent = getpid();
	struct {
		int rc;
		char err[1024];
	} *result = mmap(
		NULL, sizeof *result, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pid_t child;
	int rc;

	NEED_MEMORY(result != MAP_FAILED);
	result->rc = fail_with(-EINTR, result->err, sizeof result->err,
		"cannot join through %s: the process that asked was killed", o->join);
	child = fork();
	if (child == 0) {
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* cannot fail */
		if (getppid() == parent) {
			result->rc = join_and_store(o, secret, i, result->err, sizeof result->err);
		}
		_exit(0);
	}
	if (child < 0) {
		rc = fail_with(-errno, err, err_size,
			"cannot start the process that joins (%m): raise the limit for processes");
	} else {
		/* If SIGCHLD is ignored, this fails, but also only when the child has ended. */
		(void)TEMP_FAILURE_RETRY(waitpid(child, NULL, 0));
		rc = result->rc < 0 ? fail_with(result->rc, err, err_size, "%s", result->err)
				    : identity_load(o->dir, i, err, err_size);
	}
	(void)munmap(result, sizeof *result); /* cannot fail */
	return rc;
}

static int make_identity(const struct server_options *o, const char *secret, struct identity *i,
	char *err, size_t err_size)
{
	int rc;

	if (o->join != NULL && (o->listen == NULL || !identity_addr_reachable(o->listen))) {
		return fail_with(-EINVAL, err, err_size,
			"--join needs --listen HOST:PORT, where the other nodes reach this one");
	}
	if (o->join != NULL && identity_addr_local(o->listen) && !identity_addr_local(o->join)) {
		warn_local(o, o->listen);
	}
	if (o->join == NULL && (o->peers == NULL || o->id == 0)) {
		return fail_with(-EINVAL, err, err_size,
			"%s has no node: is a disk missing? For a new node, run 'coordctl init' "
			"or 'coordctl join', or give --id and --peers, or --join",
			o->dir);
	}
	rc = start_draw(i->uuid, sizeof i->uuid);
	if (rc < 0) {
		return rc;
	}
	if (o->join != NULL) {
		return join_in_child(o, secret, i, err, err_size);
	}
	rc = bootstrap(o, i, err, err_size);
	return rc < 0 ? rc : identity_store(o->dir, i, err, err_size);
}

/* Disable copy-on-write on btrfs: it writes each block to a new place, which a full disk does not
 * have, so the space that the log has preallocated would be useless. New files inherit the flag
 * from their directory. */
static void write_in_place(const char *dir, const char *name)
{
	CLEANUP(closep) int fd = open(PATH_IN(dir, name), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct statfs st;
	int flags;

	/* A directory that is not created yet will inherit the flag. */
	if (fd >= 0 && fstatfs(fd, &st) == 0 && st.f_type == BTRFS_SUPER_MAGIC &&
		ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) == 0) {
		flags |= FS_NOCOW_FL;
		/* A failure matters only when the disk is full. */
		(void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
	}
}

/* A child that a killed coordd has just started shares its lock, until the child gets to run. */
static int lock_dir(int fd)
{
	for (int tries = 1; flock(fd, LOCK_EX | LOCK_NB) < 0; tries++) {
		if (errno != EWOULDBLOCK || tries == CLAIM_TRIES) {
			return -errno;
		}
		(void)usleep(CLAIM_PAUSE_US); /* a signal may shorten the pause */
	}
	return 0;
}

/* Allow one process per directory: a second one would vote and write under the same identity. */
static int claim_dir(const struct server_options *o, char *err, size_t err_size)
{
	const char *path = PATH_IN(o->dir, "lock");
	int fd;
	int rc = identity_make_dir(o->dir, err, err_size);

	if (rc < 0) {
		return rc;
	}
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	rc = fd < 0 ? -errno : lock_dir(fd);
	if (rc == -EWOULDBLOCK) {
		(void)snprintf(err, err_size,
			"%s: the directory is in use by another coordd: stop that one, or give "
			"another --dir",
			path);
	} else if (rc < 0) {
		(void)snprintf(err, err_size,
			"%s: %s. Give coordd a --dir to which its user can write", path,
			strerror(-rc));
	}
	write_in_place(o->dir, ".");
	write_in_place(o->dir, "log"); /* directory of an older version */
	write_in_place(o->dir, "snap");
	return rc; /* the open descriptor holds the lock until the process ends */
}

int start_client_dir(const struct server_options *o, char *err, size_t err_size)
{
	if (access(PATH_IN(o->dir, "identity"), F_OK) == 0) {
		return fail_with(-EEXIST, err, err_size,
			"%s belongs to a member of a cluster: give a client another --dir", o->dir);
	}
	return claim_dir(o, err, err_size);
}

/* A client's directory has no identity, so it looks new. A node in it would inherit the journal of
 * the client, and the client could not use the directory again. */
static int refuse_client_dir(const char *dir, char *err, size_t err_size)
{
	if (access(PATH_IN(dir, "client"), F_OK) == 0 ||
		access(PATH_IN(dir, "servers"), F_OK) == 0) {
		return fail_with(-EEXIST, err, err_size,
			"%s belongs to a client: start it with --connect, or give a node "
			"another --dir, or empty this one",
			dir);
	}
	return 0;
}

int start_identity(const struct server_options *o, const char *secret, struct identity *i,
	char *err, size_t err_size)
{
	int rc = claim_dir(o, err, err_size);

	if (rc < 0) {
		return rc;
	}
	rc = identity_load(o->dir, i, err, err_size);
	if (rc == -ENOENT) {
		rc = refuse_client_dir(o->dir, err, err_size);
		rc = rc < 0 ? rc : identity_check_new(o->dir, err, err_size);
		if (rc == 0) {
			rc = make_identity(o, secret, i, err, err_size);
		}
	}
	if (rc == 0 && o->id != 0 && o->id != i->id) {
		rc = fail_with(-EINVAL, err, err_size,
			"%s belongs to node %llu, not to node %llu: correct --id or --dir", o->dir,
			(unsigned long long)i->id, (unsigned long long)o->id);
	}
	return rc;
}
