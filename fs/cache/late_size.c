/*
 * late_size.c - see late_size.h.
 */
#include "fs/cache/late_size.h"

#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/base/own_stat.h"

/* The child's name for the inode: the prefix, the inode's number, and a random token. */
#define PREFIX ".late-size-"
#define NAME_FORMAT PREFIX "%" PRIx64 "-%" PRIx64
#define NAME_BYTES 48

static void *run_child(void *path)
{
	own_stat_lock_inode(path);
	free(path);
	return NULL;
}

/* After a failure, the first read that gives up waiting lets the next one try again. */
void late_size_check(struct cached_inode *c)
{
	sigset_t all, before;
	pthread_t thread;
	char *path;

	if (c->size.answer != LATE_PENDING || c->late_is_checked ||
		uv_random(NULL, NULL, &c->late_token, sizeof(c->late_token), 0, NULL) < 0) {
		return;
	}
	c->late_is_checked = true;
	path = xmalloc(PATH_MAX + NAME_BYTES);
	(void)snprintf(path, PATH_MAX + NAME_BYTES, "%s/" NAME_FORMAT, c->fs->o.mountpoint,
		c->inode.id, c->late_token); /* fits */
	/* No handler may run in the child. Only pthread_create() can fail. */
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_BLOCK, &all, &before);
	if (pthread_create(&thread, NULL, run_child, path) == 0) {
		(void)pthread_detach(thread);
	} else {
		free(path);
	}
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

static struct cached_inode *value_of(struct fs *fs, uint64_t ino)
{
	struct inode *inode = ids_find(&fs->inodes, ino);

	return inode != NULL && inode->ops == &cached_file_ops ? cached_inode_of(inode) : NULL;
}

bool late_size_takes_lookup(struct fs *fs, fuse_req_t req, const char *name)
{
	char expected[NAME_BYTES];
	struct cached_inode *c;

	if (strncmp(name, PREFIX, strlen(PREFIX)) != 0) {
		return false;
	}
	c = value_of(fs, strtoull(name + strlen(PREFIX), NULL, 16));
	if (c == NULL || c->late_token == 0) {
		return false;
	}
	/* It fits. */
	(void)snprintf(expected, sizeof(expected), NAME_FORMAT, c->inode.id, c->late_token);
	if (strcmp(name, expected) != 0) {
		return false;
	}
	c->late_token = 0;
	cached_size_may_be(c, c->size.told);
	cached_size_reply_entry(c, req, c->size.told);
	return true;
}

void late_size_inode_locked(struct fs *fs, fuse_ino_t ino)
{
	struct cached_inode *c = value_of(fs, ino);

	if (c != NULL) {
		kernel_size_late_used(&c->size);
		c->late_is_checked = false;
	}
}
