/*
 * disk.c - disks that lose and tear unflushed sectors when their power is cut.
 *
 *   histories_disk MOUNTPOINT SEED
 *
 * Serves one disk as the file MOUNTPOINT/disk, for a loop device. The file system on that device is
 * a real one. A sector is safe once a flush has followed its write. At a power cut, each other
 * sector keeps its new or its old bytes, at random.
 *
 * A number N that is written to MOUNTPOINT/power cuts the power during the Nth flush from now on,
 * or at once if it is 0. A negative number brings the power back. The size of that file is 1 while
 * the disk has power, and 0 otherwise.
 */
#define FUSE_USE_VERSION 31

#include <errno.h>
#include <fuse.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>

#define SECTOR_BYTES ((size_t)512)
#define SECTORS ((size_t)1 << 21)
#define DISK_BYTES (SECTORS * SECTOR_BYTES)

static struct {
	char *bytes;    /* what a read returns */
	char *safe;     /* what the last flush has left */
	bool *is_dirty; /* for each sector: written since that flush */
	size_t *dirty;  /* the numbers of these sectors */
	size_t n_dirty;
	long flushes_left; /* until the power is cut; 0: no cut is planned */
	bool has_power;
	unsigned seed;
} disk = {.has_power = true};

static bool is_disk(const char *path)
{
	return strcmp(path, "/disk") == 0;
}

static void keep_dirty_sectors(int percent)
{
	for (size_t i = 0; i < disk.n_dirty; i++) {
		size_t at = disk.dirty[i] * SECTOR_BYTES;

		if (rand_r(&disk.seed) % 100 < percent) {
			memcpy(disk.safe + at, disk.bytes + at, SECTOR_BYTES);
		} else {
			memcpy(disk.bytes + at, disk.safe + at, SECTOR_BYTES);
		}
		disk.is_dirty[disk.dirty[i]] = false;
	}
	disk.n_dirty = 0;
}

static void cut_power(void)
{
	static const int percents[] = {0, 0, 30, 70, 95};

	keep_dirty_sectors(percents[(size_t)rand_r(&disk.seed) % (sizeof percents / sizeof(int))]);
	disk.has_power = false;
	disk.flushes_left = 0;
}

static void switch_power(const char *text, size_t len)
{
	char number[24];
	long flushes;

	(void)snprintf(number, sizeof number, "%.*s", (int)len, text); /* a longer one is cut */
	flushes = strtol(number, NULL, 10);
	if (flushes < 0) {
		disk.has_power = true;
	} else if (flushes == 0) {
		cut_power();
	} else {
		disk.flushes_left = flushes;
	}
}

static int disk_getattr(const char *path, struct stat *st, struct fuse_file_info *file)
{
	*st = (struct stat){.st_mode = S_IFREG | 0600, .st_nlink = 1};
	if (strcmp(path, "/") == 0) {
		st->st_mode = S_IFDIR | 0700;
	} else if (is_disk(path)) {
		st->st_size = (off_t)DISK_BYTES;
	} else {
		st->st_size = disk.has_power;
	}
	return 0;
}

static bool can_reach(off_t at, size_t len)
{
	return disk.has_power && (size_t)at + len <= DISK_BYTES;
}

static int disk_read(const char *path, char *to, size_t len, off_t at, struct fuse_file_info *file)
{
	if (!is_disk(path) || !can_reach(at, len)) {
		return -EIO;
	}
	memcpy(to, disk.bytes + at, len);
	return (int)len;
}

static int disk_write(
	const char *path, const char *from, size_t len, off_t at, struct fuse_file_info *file)
{
	if (!is_disk(path)) {
		switch_power(from, len);
		return (int)len;
	}
	if (!can_reach(at, len)) {
		return -EIO;
	}
	memcpy(disk.bytes + at, from, len);
	for (size_t s = (size_t)at / SECTOR_BYTES; s * SECTOR_BYTES < (size_t)at + len; s++) {
		if (!disk.is_dirty[s]) {
			disk.is_dirty[s] = true;
			disk.dirty[disk.n_dirty++] = s;
		}
	}
	return (int)len;
}

static int disk_fsync(const char *path, int data_only, struct fuse_file_info *file)
{
	if (disk.flushes_left > 0 && --disk.flushes_left == 0) {
		cut_power();
	}
	if (!disk.has_power) {
		return -EIO;
	}
	keep_dirty_sectors(100);
	return 0;
}

/* The last process of a mount namespace unmounts its file systems, and does so before its files are
 * closed. If that were this one, ext4 would wait for its answer forever, and block all loop
 * devices. */
static void leave_mounts(void)
{
	if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
		umount2("/", MNT_DETACH) != 0) {
		exit(1); /* mkfs then fails */
	}
}

static void *disk_init(struct fuse_conn_info *connection, struct fuse_config *config)
{
	leave_mounts();
	config->direct_io = 1;
	config->attr_timeout = 0;
	return NULL;
}

/* Only the pages that are written take memory. */
static void *zeroes(size_t len)
{
	void *p = mmap(NULL, len, PROT_READ | PROT_WRITE,
		MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	if (p == MAP_FAILED) {
		perror("mmap");
		exit(1);
	}
	return p;
}

int main(int argc, char **argv)
{
	static const struct fuse_operations operations = {
		.init = disk_init,
		.getattr = disk_getattr,
		.read = disk_read,
		.write = disk_write,
		.fsync = disk_fsync,
	};
	char one_thread[] = "-s";

	if (argc != 3) {
		(void)fprintf(stderr, "usage: %s MOUNTPOINT SEED\n", argv[0]); /* it ends anyway */
		return 2;
	}
	disk.seed = (unsigned)strtoul(argv[2], NULL, 10);
	disk.bytes = zeroes(DISK_BYTES);
	disk.safe = zeroes(DISK_BYTES);
	disk.is_dirty = zeroes(SECTORS * sizeof *disk.is_dirty);
	disk.dirty = zeroes(SECTORS * sizeof *disk.dirty);
	argv[2] = one_thread;
	return fuse_main(argc, argv, &operations, NULL);
}
