/*
 * socket.c - the files of the API's Unix socket.
 *
 * The socket is DIR/http.sock. With --socket it is elsewhere, for containers that must not see DIR,
 * and DIR/http.sock is a symbolic link to it.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "api/internal.h"
#include "daemon/net/listen.h"

#define UNFINISHED "~" /* ends the name of a socket that is not in its place yet */

static int bind_to(const char *path, const char *suffix)
{
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	int len = snprintf(addr.sun_path, sizeof addr.sun_path, "%s%s", path, suffix);

	if (len < 0 || (size_t)len >= sizeof addr.sun_path) {
		return -ENAMETOOLONG;
	}
	(void)unlink(addr.sun_path); /* left by a process that was killed, if it exists */
	return listen_at((const struct sockaddr *)&addr, sizeof addr);
}

/* Replace the socket of a killed process in one step: without a view of DIR, coordctl takes a
 * missing socket for a node that has stopped. */
static int bind_outside(const char *path)
{
	char unfinished[PATH_MAX + sizeof UNFINISHED];
	struct stat st;
	int fd;

	if (lstat(path, &st) == 0 && !S_ISSOCK(st.st_mode)) {
		return -EEXIST;
	}
	fd = bind_to(path, UNFINISHED);
	(void)snprintf(unfinished, sizeof unfinished, "%s" UNFINISHED, path);
	if (fd >= 0 && (chmod(unfinished, 0666) < 0 || rename(unfinished, path) < 0)) {
		const int rc = -errno;

		(void)close(fd); /* only listened on */
		return rc;
	}
	return fd;
}

static void link_to(const struct api *a, const char *usual)
{
	CLEANUP(freep) char *target = realpath(a->o.socket, NULL);

	(void)unlink(usual); /* it may not exist */
	if (target == NULL || symlink(target, usual) < 0) {
		TRACE(&a->o.trace, TRACE_WARN, "api.no_socket", "file=%s error=\"%s\"", usual,
			strerror(errno));
	}
}

/* Let all users reach the socket. They cannot list the directory, and the node's files are private.
 */
static void open_to_all(const struct api *a, const char *path)
{
	struct stat dir;

	if (chmod(path, 0666) < 0 || stat(a->o.dir, &dir) < 0 ||
		((dir.st_mode & 011) != 011 && chmod(a->o.dir, (dir.st_mode & 07777) | 011) < 0)) {
		TRACE(&a->o.trace, TRACE_WARN, "api.private_socket",
			"error=\"%s\" effect=\"other users cannot use the socket\"",
			strerror(errno));
	}
}

int api_socket_listen(const struct api *a, char *err, size_t err_size)
{
	char usual[PATH_MAX];
	const char *path = a->o.socket != NULL ? a->o.socket : usual;
	int fd;

	(void)snprintf(usual, sizeof usual, "%s/" API_SOCKET, a->o.dir);
	fd = listen_inherited(path);
	if (fd < 0) {
		fd = a->o.socket != NULL ? bind_outside(path) : bind_to(path, "");
		if (fd < 0) {
			(void)snprintf(
				err, err_size, "cannot listen on %s: %s", path, strerror(-fd));
			return fd;
		}
		listen_note(path, fd);
		if (a->o.socket != NULL) {
			link_to(a, usual);
		}
	}
	open_to_all(a, path);
	return fd;
}

/* If this fails, the next start replaces the files. */
void api_socket_remove(const struct api *a)
{
	char usual[PATH_MAX];

	(void)snprintf(usual, sizeof usual, "%s/" API_SOCKET, a->o.dir);
	(void)unlink(usual);
	if (a->o.socket != NULL) {
		(void)unlink(a->o.socket);
	}
}
