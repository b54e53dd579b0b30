/*
 * inode.c - inodes of queues: see queue.h for why there are several of one queue.
 */
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/st_ino.h"
#include "fs/queues/queue.h"
#include "fs/takeover/saved.h"

/* st_blksize, which programs use as their buffer size. One buffer written is one commit.
 * Arbitrary. */
#define BLOCK_BYTES 65536

/* The numbers of a queue must stay across an upgrade. So they are in groups of this many views, and
 * a further group has a range of its own. */
#define VIEWS_IN_GROUP 8
#define GROUP_SHIFT 49
_Static_assert(QUEUE_VIEWS_ <= 2 * VIEWS_IN_GROUP, "ST_INO_QUEUES has room for two groups");

uint64_t queue_st_ino(const struct fs *fs, struct queue_inode_key key)
{
	const struct kept_st_ino *kept = TABLE_FIND(fs->queue_state->kept_st_inos, key);

	if (kept != NULL) {
		return kept->st_ino;
	}
	return ST_INO_QUEUES | (key.view / VIEWS_IN_GROUP) << GROUP_SHIFT |
	       (key.queue * VIEWS_IN_GROUP + key.view % VIEWS_IN_GROUP);
}

void queue_inodes_renumber(struct fs *fs)
{
	struct queue_state *s = fs->queue_state;
	struct queue_inode *q;

	DL_FOREACH (s->inodes, q) {
		if (q->handles != NULL && q->inode.st_ino >= ST_INO_END) {
			TABLE_GET(s->kept_st_inos, key, q->key)->st_ino = q->inode.st_ino;
		}
	}
	DL_FOREACH (s->inodes, q) {
		q->inode.st_ino = queue_st_ino(fs, q->key);
	}
}

static void name_is(struct queue_inode *q, struct core_name name)
{
	ASSERT(name.len < sizeof(q->name));
	memcpy(q->name, name.bytes, name.len);
	q->name_len = name.len;
	q->name[name.len] = '\0';
}

/* Enters the inode in free_inodes if it is known and not open, and removes it otherwise. One for
 * each key is enough. */
static void set_free(struct fs *fs, struct queue_inode *q)
{
	bool now = q->handles == NULL && q->nlookup > 0 && q->key.queue != 0;

	if (q->free && !now) {
		HASH_DEL(fs->queue_state->free_inodes, q);
		q->free = false;
	} else if (!q->free && now && TABLE_FIND(fs->queue_state->free_inodes, q->key) == NULL) {
		HASH_ADD(hh, fs->queue_state->free_inodes, key, sizeof(q->key), q);
		q->free = true;
	}
}

/* Does not return an inode that another thread has looked up, as both may be about to open it. */
static struct queue_inode *find_for(struct fs *fs, const struct queue_inode_key *key, uint32_t tid)
{
	struct queue_inode *q = TABLE_FIND(fs->queue_state->free_inodes, *key);

	if (q != NULL && q->looker != 0 && q->looker != tid) {
		HASH_DEL(fs->queue_state->free_inodes, q);
		q->free = false;
		return NULL;
	}
	return q;
}

static uint64_t queue_of_letters(struct fs *fs, struct core_name name)
{
	const char *at = memchr(name.bytes, '@', name.len);
	struct core_queue_info info = {.queue = 0};

	name.len = (size_t)(at - (const char *)name.bytes);
	(void)core_queue_find(
		fs->o.core, name, &info); /* if it is gone, there will be no dead letters */
	return info.queue;
}

struct queue_inode *queue_inode_new(struct fs *fs, const struct queue_inode_key *key)
{
	struct queue_inode *q = xcalloc(1, sizeof(*q));

	q->inode.ops = &queue_file_ops;
	q->inode.st_ino = queue_st_ino(fs, *key);
	q->key = *key;
	q->uid = fs->uid;
	q->gid = fs->gid;
	q->mode = 0600;
	DL_APPEND(fs->queue_state->inodes, q);
	return q;
}

struct queue_inode *queue_inode_get(
	struct fs *fs, uint64_t queue, struct core_name name, enum queue_view view, uint32_t tid)
{
	const struct queue_inode_key key = {queue, view};
	struct queue_inode *q = find_for(fs, &key, tid);

	if (q == NULL) {
		q = queue_inode_new(fs, &key);
		q->inode.id = ids_new(&fs->inodes, &q->inode);
	}
	name_is(q, name);
	q->of = queue == 0 ? queue_of_letters(fs, name) : 0;
	q->looker = tid;
	q->nlookup++;
	set_free(fs, q);
	return q;
}

void queue_inode_used(struct fs *fs, struct queue_inode *q)
{
	set_free(fs, q);
	if (q->nlookup == 0 && q->handles == NULL) {
		DL_DELETE(fs->queue_state->inodes, q);
		unsave_inode(fs, q->inode.id);
		ids_free(&fs->inodes, q->inode.id);
		free(q);
	}
}

void queue_inode_forget(struct fs *fs, struct queue_inode *q, uint64_t nlookup)
{
	q->nlookup -= MIN(nlookup, q->nlookup);
	queue_inode_used(fs, q);
}

/* Reads the queue whose dead letters these would be, and updates their name, as the queue may have
 * been renamed. false: these dead letters exist, or the queue is gone. */
static bool letters_info(struct fs *fs, struct queue_inode *q, struct core_queue_info *ret_of)
{
	size_t len;

	if (q->key.queue != 0 || !core_queue_info(fs->o.core, q->of, ret_of)) {
		return false;
	}
	len = ret_of->name.len;
	memcpy(q->name, ret_of->name.bytes, len);
	(void)strcpy(q->name + len, CORE_QUEUE_DEAD);
	q->name_len = len + strlen(CORE_QUEUE_DEAD);
	return true;
}

bool queue_inode_info(struct fs *fs, struct queue_inode *q, struct core_queue_info *ret_info)
{
	if (q->key.queue == 0) {
		return letters_info(fs, q, ret_info) &&
		       core_queue_find(fs->o.core,
			       (struct core_name){.bytes = q->name, .len = q->name_len}, ret_info);
	}
	if (!core_queue_info(fs->o.core, q->key.queue, ret_info)) {
		return false;
	}
	name_is(q, ret_info->name); /* updates it after a rename */
	if (q->key.view == QUEUE_DELAYED &&
		!core_queue_info(fs->o.core, ret_info->delayed_queue, ret_info)) {
		*ret_info =
			(struct core_queue_info){.name = ret_info->name, .attr = ret_info->attr};
	}
	return true;
}

bool queue_inode_is_none(struct fs *fs, struct queue_inode *q, struct core_queue_info *ret_info)
{
	if (!letters_info(fs, q, ret_info)) {
		return false;
	}
	ret_info->depth = ret_info->bytes = 0;
	ret_info->leaving = ret_info->leaving_bytes = 0;
	return true;
}

bool queue_inode_is_full(struct fs *fs, struct queue_inode *q)
{
	struct core_queue_info info;

	return queue_inode_info(fs, q, &info) && info.attr.max_depth != 0 &&
	       info.depth + info.delayed >= info.attr.max_depth;
}

void queue_inode_stat(struct fs *fs, struct queue_inode *q, struct stat *ret_st)
{
	struct core_queue_info info;
	bool there = queue_inode_info(fs, q, &info) || queue_inode_is_none(fs, q, &info);

	if (there &&
		(q->uid != info.attr.uid || q->gid != info.attr.gid || q->mode != info.attr.mode)) {
		q->uid = info.attr.uid;
		q->gid = info.attr.gid;
		q->mode = info.attr.mode;
		if (q->handles != NULL) { /* a writer may have to make the queue again */
			save_object(fs, q->inode.id, 0, 0);
		}
	}
	*ret_st = (struct stat){
		.st_ino = q->inode.st_ino,
		.st_mode = S_IFREG | q->mode,
		.st_uid = q->uid,
		.st_gid = q->gid,
		.st_blksize = BLOCK_BYTES,
		.st_mtim = fs->born,
	};
	if (there) {
		ret_st->st_nlink = 1;
		ret_st->st_size =
			q->key.view == QUEUE_TAKEN
				? (off_t)queue_taken_bytes(fs, q->key.queue)
				: (off_t)(info.bytes + info.depth - info.leaving_bytes -
					  info.leaving); /* counts a newline for each message */
		if (q->handles != NULL) {
			ret_st->st_size = MAX(ret_st->st_size, q->size);
		}
		q->size = ret_st->st_size;
		ret_st->st_mtim = timespec_of(info.changed_unix_ms * 1000000);
	}
	ret_st->st_blocks = (ret_st->st_size + 511) / 512;
	ret_st->st_atim = ret_st->st_mtim;
	ret_st->st_ctim = ret_st->st_mtim;
}
