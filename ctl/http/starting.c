/*
 * starting.c - the client of coordd's start socket, and the reason for a failed start.
 */
#include "ctl/http/starting.h"

#include <libgen.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "common/paths.h"
#include "ctl/ctl.h"
#include "ctl/table.h"

/* Other users may be able to make a socket in that directory. */
static bool is_of_same_user(int fd, const char *api_socket)
{
	struct ucred peer;
	socklen_t len = sizeof peer;
	struct stat st;

	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 &&
	       stat(api_socket, &st) == 0 && st.st_uid == peer.uid;
}

static bool dial(int fd, const char *api_socket)
{
	CLEANUP(freep) char *real = realpath(api_socket, NULL);
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	const int len = snprintf(addr.sun_path, sizeof addr.sun_path, "%s" START_SOCKET_SUFFIX,
		real != NULL ? real : api_socket);

	return len > 0 && (size_t)len < sizeof addr.sun_path &&
	       connect(fd, (const struct sockaddr *)&addr, sizeof addr) == 0 &&
	       is_of_same_user(fd, api_socket);
}

uint64_t starting_lease_ms(const char *api_socket, uint64_t limit_ms)
{
	struct pollfd p = {
		socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), POLLIN, 0};
	char line[32] = "", *end;
	uint64_t lease_ms;

	if (p.fd < 0) {
		return 0;
	}
	if (dial(p.fd, api_socket) && poll(&p, 1, (int)limit_ms) > 0) {
		(void)recv(p.fd, line, sizeof line - 1, 0); /* if it fails, the line is empty */
	}
	(void)close(p.fd); /* only read from */
	lease_ms = strtoull(line, &end, 10);
	return *end == '\n' ? lease_ms : 0;
}

bool starting_print_error(const char *api_socket)
{
	CLEANUP(freep) char *copy = xstrdup(api_socket);
	const char *path = PATH_IN(dirname(copy), START_ERROR_FILE);
	CLEANUP(freep) char *shown = NULL;
	char text[2048];
	struct stat st;

	if (lstat(path, &st) == 0 && S_ISREG(st.st_mode) &&
		file_read(path, text, sizeof text) > 0) {
		text[strcspn(text, "\n")] = '\0';
		shown = table_text(text, true);
		(void)fprintf(stderr, "coordctl: the last start of coordd has failed: %s\n", shown);
		return true;
	}
	return false;
}
