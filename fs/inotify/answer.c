/*
 * answer.c - answers the requests of workers, at once and without the core.
 *
 * Other programs never see what a worker is told, because the kernel looks each name up again at
 * each path walk. But the kernel has one entry for a name, and drops it if an answer differs. A
 * program would then lose the path of its working directory or of its executable, so such an answer
 * is not given where that matters.
 */
#include <errno.h>
#include <sys/uio.h>

#include "include/coordfs/util.h"
#include "fs/base/st_ino.h"
#include "fs/inotify/internal.h"

#define STAND_IN (UINT64_C(1) << 62) /* in the numbers of stand-ins and of workers' descriptors */
#define DEPTH_MAX (PATH_MAX / 2)
/* After any other error, the kernel drops the entry that it has asked about. */
#define REFUSAL ENOMEM
#define OPEN_NO_FLUSH (1u << 5) /* FOPEN_NOFLUSH, from Linux 5.16 on */

/* --- where the kernel has a directory ------------------------------------------------------- */

/* Returns the directory or running program that the kernel has under the name, unless it is `file`.
 */
static const struct cached_inode *occupant(
	struct inotify *in, uint64_t dir, struct core_name name, uint64_t file)
{
	struct core_stored now;
	const struct cached_inode *c = core_stored_name(in->fs->o.core, dir, name, &now)
					       ? inotify_inode(in, now.file)
					       : NULL;

	return c != NULL && now.file != file && cached_is_called(c, dir, name) &&
			       (now.directory || cached_has_handle(c, cached_handle_executes))
		       ? c
		       : NULL;
}

/* The kernel may still have such a directory in its former parent: fs/cache/moved_dir.c. */
static bool has_moved(const struct cached_inode *c)
{
	struct core_stored now;

	return c->type == S_IFDIR && core_stored_file(c->fs->o.core, c->of->file, &now) &&
	       now.placed != now.file;
}

/* True unless `c` is a new directory that no program has entered or opened. The kernel's entry of
 * such a directory can be dropped for a moment, so that recursive watchers get its creation. */
static bool needs_entry(const struct cached_inode *c)
{
	return c->type != S_IFDIR || has_moved(c) || c->may_be_entered || c->is_inherited ||
	       dir_is_open(c->fs, &c->inode);
}

/* Sets the parent and name under which a lookup leaves the directory where it is, if the kernel has
 * it in a parent. Otherwise those of main memory. False: neither has it. */
static bool place_of(struct inotify *in, uint64_t dir, struct core_stored *ret_place)
{
	const struct cached_inode *c = inotify_inode(in, dir);

	if (c != NULL && inotify_knows(in, c->dir)) {
		*ret_place = (struct core_stored){.dir = c->dir, .name = {c->name, c->name_len}};
		if (occupant(in, c->dir, ret_place->name, dir) == NULL) {
			return true;
		}
	}
	return core_stored_file(in->fs->o.core, dir, ret_place);
}

bool answer_path(struct inotify *in, uint64_t dir, char ret_path[PATH_MAX])
{
	char *const end = ret_path + PATH_MAX - 1, *start = end;
	struct core_stored place;

	*end = '\0';
	for (; dir != CORE_CACHE_ROOT; dir = place.dir) {
		if (!place_of(in, dir, &place) ||
			(size_t)(start - ret_path) < place.name.len + sizeof("cache/")) {
			return false;
		}
		start = memcpy(start - place.name.len, place.name.bytes, place.name.len);
		*--start = '/';
	}
	memmove(stpcpy(ret_path, "cache"), start, (size_t)(end - start) + 1);
	return true;
}

/* --- answers -------------------------------------------------------------------------------- */

/* writev() gives the answer to the journal first: fs/base/device.h. */
static bool reply(struct fs *fs, const struct fuse_in_header *h, int error, void *body, size_t len)
{
	struct fuse_out_header out = {(uint32_t)(sizeof(out) + len), -error, h->unique};
	const struct iovec iov[] = {{&out, sizeof(out)}, {body, len}};

	return writev(fuse_session_fd(fs->se), iov, len > 0 ? 2 : 1) > 0;
}

static void reply_error(struct fs *fs, const struct fuse_in_header *h, int error)
{
	(void)reply(fs, h, error, NULL, 0); /* the caller may be gone */
}

/* The size and the times are those that the kernel was told last, so it keeps its pages. The rights
 * are the newest that this node has, as this answer may overtake that of another program. */
static void real_stat(struct cached_inode *c, struct stat *ret_st)
{
	struct core_cache_info info = {.attr = c->attr, .size = c->size.told, .links = 1};
	struct core_stored now;

	if (core_stored_file(c->fs->o.core, c->of->file, &now)) {
		info.links = now.links;
		if (now.attr.ctime_ns > c->attr.ctime_ns || c->type == S_IFDIR) {
			info.attr.mode = now.attr.mode;
			info.attr.uid = now.attr.uid;
			info.attr.gid = now.attr.gid;
		}
	}
	cached_size_may_be(c, c->size.told);
	cached_stat(c, &info, ret_st);
	ret_st->st_nlink = info.links; /* the kernel is yet to see the removal */
}

/* The lowest bits of a stand-in's number are its type. The kernel caches none of the attributes. */
static struct fuse_attr attr_of(struct fs *fs, uint64_t id)
{
	struct stat st = {.st_ino = st_ino_of_hash(id),
		.st_mode = (mode_t)(id & S_IFMT) | S_IRWXU,
		.st_nlink = 1,
		.st_uid = fs->uid,
		.st_gid = fs->gid};

	if (id == INO_CACHE) {
		fixed_stat(fs, &fs->cache, PUBLIC_DIR_MODE, &st);
	} else if ((id & STAND_IN) == 0) {
		real_stat(cached_inode_of(ids_get(&fs->inodes, id)), &st);
	}
	return (struct fuse_attr){st.st_ino, (uint64_t)st.st_size, (uint64_t)st.st_blocks,
		(uint64_t)st.st_atim.tv_sec, (uint64_t)st.st_mtim.tv_sec,
		(uint64_t)st.st_ctim.tv_sec, (uint32_t)st.st_atim.tv_nsec,
		(uint32_t)st.st_mtim.tv_nsec, (uint32_t)st.st_ctim.tv_nsec, st.st_mode,
		(uint32_t)st.st_nlink, st.st_uid, st.st_gid, .blksize = (uint32_t)st.st_blksize};
}

/* `c` NULL: the stand-in `id`. */
static void reply_entry(
	struct fs *fs, const struct fuse_in_header *h, struct cached_inode *c, uint64_t id)
{
	struct fuse_entry_out out = {.nodeid = c != NULL ? c->inode.id : id};

	out.attr = attr_of(fs, out.nodeid);
	if (c != NULL) {
		c->nlookup++;
	}
	if (!reply(fs, h, 0, &out, sizeof(out)) && c != NULL) {
		cached_inode_forget(fs, c, 1); /* the kernel has not counted the lookup */
	}
}

static uint64_t stand_in(uint64_t serial, size_t side, mode_t type)
{
	return STAND_IN | (serial << 17 & (STAND_IN - 1)) | side << 16 | type;
}

/* --- lookups -------------------------------------------------------------------------------- */

static struct core_name name_of(const struct runner *r, size_t side)
{
	return (struct core_name){r->order.names[side], strlen(r->order.names[side])};
}

static bool changes_parent(const struct runner *r)
{
	return r->call->is.op == CALL_RENAME && r->dirs[0] != r->dirs[1];
}

bool answer_moves_dir(const struct runner *r)
{
	return changes_parent(r) && r->shows_own[0] && r->call->is.names[0].type == S_IFDIR;
}

/*
 * An answer with a directory's inode moves its entry to the name, and only the call itself may do
 * that. But during a rename between two directories, the kernel takes no entry from another parent:
 * the call fails with ESTALE. So it can be tried where a program may have moved the entry.
 */
static bool may_show_dir(const struct runner *r, const struct cached_inode *c, size_t side)
{
	struct core_stored now;

	if (!core_stored_file(c->fs->o.core, c->of->file, &now)) {
		return true;
	}
	if (r->call->is.op >= CALL_RENAME && r->dirs[1 - side] == 0) {
		return false; /* it would end in the private directory */
	}
	return cached_is_called(c, r->dirs[side], name_of(r, side)) ||
	       (changes_parent(r) && r->call->is.names[side].inode != 0 && c->dir != r->dirs[side]);
}

static void look_up_name(struct runner *r, const struct fuse_in_header *h, size_t side)
{
	struct inotify *in = r->in;
	const struct call_name *n = &r->call->is.names[side];
	struct cached_inode *c = call_inode(in, n);
	const struct cached_inode *newer;

	if (c != NULL && c->type == S_IFDIR && !may_show_dir(r, c, side)) {
		c = NULL;
	}
	r->shows_own[side] = c != NULL;
	newer = occupant(in, r->dirs[side], name_of(r, side), c != NULL ? n->file : 0);
	if (newer != NULL && answer_moves_dir(r) && newer->of->file == r->call->is.names[0].file) {
		newer = NULL; /* the kernel has just found it under the first name */
	}
	if (newer != NULL && (needs_entry(newer) || !call_changes_names(&r->call->is))) {
		r->is_displaced = true;
		reply_error(in->fs, h, REFUSAL);
		return;
	}
	if (newer != NULL && r->newer.dir == 0) {
		r->newer = (struct call_name){.dir = n->dir,
			.name = n->name,
			.type = newer->type,
			.file = newer->of->file};
	}
	if (n->type == 0) {
		reply_error(in->fs, h, ENOENT);
	} else if (c != NULL && r->call->is.op == CALL_WRITE &&
		   cached_has_handle(c, cached_handle_executes)) {
		reply_error(in->fs, h, REFUSAL); /* execve(2) may be about to deny writers */
	} else {
		r->call->opens = c != NULL && r->call->is.op == CALL_WRITE ? c->inode.id : 0;
		if (c != NULL && c->type == S_IFDIR) {
			cached_dir_shown_to_worker(c, h->nodeid, r->dirs[side]);
		}
		reply_entry(in->fs, h, c, stand_in(r->serial, side, n->type));
	}
}

/* Answers for a directory on the path to `dir`. False: the name is none of these. */
static bool look_up_path(
	struct inotify *in, const struct fuse_in_header *h, uint64_t parent, uint64_t dir)
{
	const struct core_name name = {h + 1, strlen((const char *)(h + 1))};
	struct core_stored place;

	for (size_t i = 0; i < DEPTH_MAX && dir > CORE_CACHE_ROOT && place_of(in, dir, &place);
		i++) {
		if (place.dir == parent && place.name.len == name.len &&
			memcmp(place.name.bytes, name.bytes, name.len) == 0) {
			reply_entry(in->fs, h, cached_dir_at(in->fs, dir, h->nodeid, name), 0);
			return true;
		}
		dir = place.dir;
	}
	return false;
}

/* A name of the call may also be on the path to the other one. Then it is a directory there. */
static void look_up(struct runner *r, const struct fuse_in_header *h)
{
	struct fs *fs = r->in->fs;
	struct inode *inode = ids_find(&fs->inodes, h->nodeid);
	const uint64_t parent = inode != NULL ? cached_dir_file(fs, inode) : 0;

	if (look_up_path(r->in, h, parent, r->dirs[0]) ||
		look_up_path(r->in, h, parent, r->dirs[1])) {
		return;
	}
	for (size_t i = 0; i < ARRAY_SIZE(r->dirs); i++) {
		if (r->dirs[i] == parent && strcmp(r->order.names[i], (const char *)(h + 1)) == 0) {
			look_up_name(r, h, i);
			return;
		}
	}
	reply_error(fs, h, REFUSAL); /* a directory has moved since the call began */
}

/* --- requests ------------------------------------------------------------------------------- */

void answer_note_danger(struct inotify *in)
{
	bool danger = in->has_orphans;

	for (size_t i = 0; i < RUNNERS_MAX; i++) {
		danger = danger || (in->runners[i] != NULL && in->runners[i]->may_change);
	}
	journal_set_workers(in->fs->o.journal, danger);
}

static struct runner *runner_of(struct inotify *in, const struct fuse_in_header *h)
{
	const bool in_root = h->opcode == FUSE_LOOKUP && h->nodeid == INO_ROOT;

	for (size_t i = 0; i < RUNNERS_MAX; i++) {
		struct runner *r = in->runners[i];

		if (r != NULL && r->call != NULL &&
			(in_root ? strcmp((const char *)(h + 1), r->order.private_name) == 0
				 : h->pid != 0 && h->pid == r->pid)) {
			return r;
		}
	}
	return NULL;
}

/* The worker makes its call only after this answer. Its requests must have the pid that it has
 * locked, which they lack in another pid namespace than that of the mount. */
static void show_private_dir(struct runner *r, const struct fuse_in_header *h)
{
	if (h->pid == 0 ||
		(r->pid != 0 ? r->pid != h->pid
			     : !worker_lives(journal_fd(r->in->fs->o.journal), h->pid))) {
		reply_error(r->in->fs, h, REFUSAL);
		return;
	}
	r->pid = h->pid;
	r->may_change = call_changes_names(&r->call->is);
	answer_note_danger(r->in);
	reply_entry(r->in->fs, h, NULL, stand_in(r->secret, 0, S_IFDIR));
}

/* The inode that the rename takes from this name to the other one, or NULL. */
static struct cached_inode *renamed_inode(const struct runner *r, size_t side)
{
	return r->shows_own[side] && r->dirs[1 - side] != 0 &&
			       (side == 0 || r->call->is.op == CALL_EXCHANGE)
		       ? call_inode(r->in, &r->call->is.names[side])
		       : NULL;
}

/* The kernel moves the entries after the answer. A directory that has come back to a name stays
 * there once a program has found it, or ".." would lead that program to a former parent. */
static int rename_entries(struct runner *r, const struct fuse_in_header *h)
{
	const uint64_t parents[] = {
		h->nodeid, ((const struct fuse_rename_in *)(const void *)(h + 1))->newdir};

	for (size_t i = 0; i < ARRAY_SIZE(parents); i++) {
		const struct cached_inode *c = renamed_inode(r, i);

		if (c != NULL && cached_dir_was_found_at(c, r->dirs[i], name_of(r, i))) {
			r->is_displaced = true;
			return REFUSAL;
		}
	}
	for (size_t i = 0; i < ARRAY_SIZE(parents); i++) {
		struct cached_inode *c = renamed_inode(r, i);

		if (c != NULL && c->type == S_IFDIR) {
			/* A program's lookup may be yet to take the entry to c->parent. */
			c->may_not_have_moved &= c->parent != parents[1 - i];
			c->parent = parents[1 - i];
		}
		if (c != NULL &&
			(c->type == S_IFDIR || cached_is_called(c, r->dirs[i], name_of(r, i)))) {
			cached_inode_renamed(c, r->dirs[1 - i], name_of(r, 1 - i));
		}
	}
	return 0;
}

static bool changes_names(const struct fuse_in_header *h)
{
	return h->opcode == FUSE_MKNOD || h->opcode == FUSE_MKDIR || h->opcode == FUSE_UNLINK ||
	       h->opcode == FUSE_RMDIR || h->opcode == FUSE_RENAME || h->opcode == FUSE_RENAME2;
}

/* The kernel names no process when it releases a descriptor. */
static bool closes_for_worker(const struct fuse_in_header *h)
{
	return (h->opcode == FUSE_RELEASE || h->opcode == FUSE_FLUSH) &&
	       ((const struct fuse_flush_in *)(const void *)(h + 1))->fh == STAND_IN;
}

/*
 * fanotify opens the file of a worker's event for each listener, and a scanner such as ClamAV's
 * ends if that fails. All further requests but the close get ESTALE. An open(2) never comes this
 * far: the kernel first asks for the stand-in's mode, gets ESTALE, and looks the name up again.
 */
static bool opens_stand_in(const struct fuse_in_header *h)
{
	return h->opcode == FUSE_OPEN && (h->nodeid & STAND_IN) != 0;
}

static void reply_open(struct fs *fs, const struct fuse_in_header *h)
{
	struct fuse_open_out out = {.fh = STAND_IN, .open_flags = FOPEN_KEEP_CACHE | OPEN_NO_FLUSH};

	(void)reply(fs, h, 0, &out, sizeof(out)); /* the caller may be gone */
}

bool fs_inotify_takes(struct fs *fs, const struct fuse_in_header *h)
{
	struct inotify *in = fs->inotify;

	schedule_thread_runs(in->schedule, h->pid);
	if (h->nodeid == INO_ROOT) {
		if (h->opcode == FUSE_LOOKUP && strcmp((const char *)(h + 1), "cache") == 0) {
			in->record->root_is_unused = 0;
		}
		return h->opcode == FUSE_LOOKUP && runner_of(in, h) != NULL;
	}
	return h->opcode != FUSE_FORGET && h->nodeid != 0 &&
	       ((h->nodeid & STAND_IN) != 0 || closes_for_worker(h) || runner_of(in, h) != NULL ||
		       (in->has_orphans && changes_names(h) && h->pid != 0 &&
			       worker_lives(journal_fd(fs->o.journal), h->pid)));
}

void fs_inotify_answer(struct fs *fs, const struct fuse_in_header *h)
{
	struct runner *r = runner_of(fs->inotify, h);
	const struct inode *inode = ids_find(&fs->inodes, h->nodeid);

	if (opens_stand_in(h)) {
		reply_open(fs, h);
		return;
	}
	if (r == NULL || (inode == NULL && (h->nodeid & STAND_IN) == 0)) {
		reply_error(fs, h, closes_for_worker(h) ? 0 : ESTALE);
		return;
	}
	switch (h->opcode) {
	case FUSE_LOOKUP:
		(h->nodeid == INO_ROOT ? show_private_dir : look_up)(r, h);
		break;
	case FUSE_GETATTR: /* the worker may be gone */
		(void)reply(fs, h, 0, &(struct fuse_attr_out){.attr = attr_of(fs, h->nodeid)},
			sizeof(struct fuse_attr_out));
		break;
	case FUSE_OPEN:
		reply_open(fs, h);
		break;
	case FUSE_MKNOD:
	case FUSE_MKDIR:
		reply_entry(fs, h, NULL,
			stand_in(r->serial, 0, r->call->is.directory ? S_IFDIR : S_IFREG));
		break;
	case FUSE_RENAME:
	case FUSE_RENAME2:
		reply_error(fs, h, rename_entries(r, h));
		break;
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_REMOVEXATTR:
	case FUSE_FALLOCATE:
	case FUSE_FLUSH:
	case FUSE_RELEASE:
		reply_error(fs, h, 0);
		break;
	default:
		reply_error(fs, h, EOPNOTSUPP);
	}
	if (changes_names(h)) { /* the kernel repeats a call only after ESTALE */
		r->may_change = false;
		answer_note_danger(r->in);
	}
}
