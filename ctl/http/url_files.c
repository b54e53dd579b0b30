/*
 * url_files.c - rewrites the variables that name the files of --ca and --token-file.
 */
#include "ctl/http/url_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format.h"
#include "ctl/ctl.h"

#define AUTHORITY_MAX (16u << 20) /* arbitrary: far above the bundle of a system */

/* Symbolic links stay, as a new token may come by a change of one. */
static void make_absolute(const char *variable)
{
	const char *file = getenv(variable);
	CLEANUP(freep) char *dir = getcwd(NULL, 0);
	CLEANUP(freep) char *path = NULL;

	if (file == NULL || file[0] == '\0' || file[0] == '/' || dir == NULL) {
		return;
	}
	NEED_MEMORY(asprintf(&path, "%s/%s", dir, file) >= 0);
	if (access(path, F_OK) == 0) { /* a directory above may be closed to this user */
		NEED_MEMORY(setenv(variable, path, 1) == 0);
	}
}

/* libcurl reads the authority anew for each handle. Commands inherit the copy, which is no secret.
 */
static void copy_authority(const char *fifo)
{
	const int copy = ctl_need(memfd_create("ca", 0));
	const int fd = open(fifo, O_RDONLY | O_CLOEXEC);
	char bytes[4096];
	size_t total = 0;
	ssize_t n;

	if (fd < 0) {
		ctl_fail(CTL_FAILED, "--ca: %s: %s", fifo, strerror(errno));
	}
	while ((n = read(fd, bytes, sizeof bytes)) != 0) {
		if (n < 0 || total > AUTHORITY_MAX || write(copy, bytes, (size_t)n) != n) {
			ctl_fail(CTL_FAILED, "--ca: %s cannot be read to its end: give a file",
				fifo);
		}
		total += (size_t)n;
	}
	(void)close(fd); /* only read from */
	NEED_MEMORY(setenv(CTL_CA, FORMAT(32, "/proc/self/fd/%d", copy), 1) == 0);
}

void url_files_pin(void)
{
	const char *authority = getenv(CTL_CA);
	struct stat st;

	if (authority != NULL && stat(authority, &st) == 0 && S_ISFIFO(st.st_mode)) {
		copy_authority(authority);
	}
	make_absolute(CTL_CA);
	make_absolute(CTL_TOKEN);
}
