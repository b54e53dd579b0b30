/*
 * output.c - creates the files and directories of an extraction: see output.h.
 */
#include "daemon/disk/extract/output.h"

#include <sys/stat.h>

#include "common/files.h"

void output_failed(struct extraction *x, const char *path, int rc)
{
	x->note(path, strerror(-rc));
	x->totals.errors++;
	x->stopped = x->stopped || rc == -ENOSPC || rc == -EDQUOT;
}

int output_mkdir(int dir, const char *name)
{
	int fd;

	if (mkdirat(dir, name, 0700) < 0) {
		return -errno;
	}
	fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

int output_create(int dir, const char *name, FILE **ret_file)
{
	const int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0) {
		return -errno;
	}
	*ret_file = fdopen(fd, "w");
	NEED_MEMORY(*ret_file != NULL);
	return 0;
}

int output_write(FILE *f, const void *bytes, size_t len)
{
	return len == 0 || fwrite(bytes, len, 1, f) == 1 ? 0 : -errno;
}

int output_close(int dir, const char *name, FILE *f, int rc)
{
	if (fclose(f) != 0 && rc == 0) {
		rc = -errno;
	}
	if (rc < 0) {
		(void)unlinkat(dir, name, 0); /* the first error is reported */
	}
	return rc;
}

/* As with cp -a, a file that has not got its owner loses the bits that would run it as another. */
int output_set_attr(struct extraction *x, int dir, const char *name, struct output_attr attr)
{
	const struct timespec times[2] = {
		{.tv_nsec = UTIME_OMIT}, {.tv_sec = (time_t)(attr.mtime_ns / 1000000000),
						 .tv_nsec = (long)(attr.mtime_ns % 1000000000)}};
	struct stat st;

	(void)!fchownat(dir, name, attr.uid, attr.gid, AT_SYMLINK_NOFOLLOW); /* `st` tells */
	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
		return -errno;
	}
	if (st.st_uid != attr.uid || st.st_gid != attr.gid) {
		x->totals.without_owner++;
		attr.mode &= ~(uint32_t)(S_ISUID | S_ISGID);
	}
	if (!S_ISLNK(st.st_mode) && fchmodat(dir, name, attr.mode, 0) < 0) {
		return -errno;
	}
	return utimensat(dir, name, times, AT_SYMLINK_NOFOLLOW) < 0 ? -errno : 0;
}
