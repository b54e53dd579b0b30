/*
 * fs.c - the mount in the uv loop: start, requests, end.
 *
 * fs_open() mounts the tree and polls /dev/fuse. Requests are read in batches. fs_close() stops
 * polling, answers waiting requests and unmounts; the struct is freed when its uv handles are
 * closed. If the mount disappears (ENODEV after umount or an abort), polling stops, and `unmounted`
 * asks the owner to call fs_close().
 */
#include "fs/fs.h"

#include <errno.h>
#include <poll.h>
#include <time.h>
#include <unistd.h>

#include "common/format.h"
#include "include/coordfs/problem.h"
#include "include/coordfs/queue.h"
#include "include/coordfs/util.h"
#include "fs/inotify/inotify.h"
#include "fs/takeover/journal.h"
#include "fs/mount/dentries.h"
#include "fs/mount/mount.h"
#include "fs/mount/mount_watch.h"
#include "fs/base/policy.h"
#include "fs/mount/requests.h"
#include "fs/base/rooms.h"
#include "fs/mount/save_all.h"

/* Requests read at one wake-up: enough to share one commit, few enough not to delay peers and disk.
 * Arbitrary. */
#define BATCH 64
#define BATCH_MS 10u /* or fewer, if they take so long */
/* The same for fs_serve_closes(): more than wait at a time, and an end if new ones keep coming. */
#define CLOSES_BATCH 256
/* How often serve_batch() looks for a second request without a reason. Arbitrary. */
#define PROBE_EVERY 16

/* The request is answered, or will be later. */
static void end_request(struct fs *fs, const struct fuse_buf *request)
{
	const struct pending_request *waits = pending_end(&fs->pending, request);

	if (waits != NULL) {
		requests_wait(fs, waits);
	}
	requests_handled(fs);
}

void fs_deliver(struct fs *fs, const struct fuse_buf *request)
{
	pending_begin(&fs->pending, request);
	fuse_session_process_buf(fs->se, request);
	end_request(fs, request);
}

/* Reads and delivers one request. False: there was none, or the session has exited (ENODEV). */
static bool serve_one(struct fs *fs, bool *ret_shares)
{
	if (!mount_receive(fs)) {
		return false;
	}
	/* Not earlier: this process may have been stopped before the request was made. */
	fs->o.begin(fs->o.ctx);
	if (fs_inotify_takes(fs, fs->buf.mem)) {
		pending_begin(&fs->pending, &fs->buf);
		fs_inotify_answer(fs, fs->buf.mem);
		end_request(fs, &fs->buf);
		return true;
	}
	if (requests_refuse_unknown(fs, &fs->buf)) {
		requests_handled(fs);
		return true;
	}
	pending_begin(&fs->pending, &fs->buf);
	fuse_session_process_buf(fs->se, &fs->buf);
	*ret_shares = fs->o.answer(fs->o.ctx);
	end_request(fs, &fs->buf); /* it may have been answered just now */
	return true;
}

/* A single process that locks and unlocks sends its next request only after the answer, and looking
 * for it in vain takes a good part of the time. So a second request is looked for only if the first
 * has left something to share, if there were several at once lately, or at every PROBE_EVERY-th
 * wake-up. */
static void serve_batch(struct fs *fs)
{
	const uint64_t end_ms = uv_now(fs->loop) + BATCH_MS; /* each request updates the time */
	bool probe = ++fs->wake_ups % PROBE_EVERY == 0;
	bool shares = false;
	int n = 0;

	while (n < BATCH && uv_now(fs->loop) < end_ms && serve_one(fs, &shares)) {
		n++;
		if (!shares && !fs->busy && !probe) {
			return;
		}
	}
	fs->busy = n > 1;
}

void fs_serve_closes(struct fs *fs)
{
	bool shares = false;
	int n = 0;

	while (fs->n_holds > 0 && uv_is_active((uv_handle_t *)&fs->poll) && n < CLOSES_BATCH &&
		serve_one(fs, &shares)) {
		n++;
	}
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct fs *fs = CONTAINER_OF(poll, struct fs, poll);

	busy_poll_asked(&fs->busy_poll);
	serve_batch(fs);
	/* An error status comes with the end of the connection. */
	if (!fs->closing && (status < 0 || fuse_session_exited(fs->se))) {
		(void)uv_poll_stop(&fs->poll); /* cannot fail */
		TRACE(&fs->o.trace, TRACE_WARN, "fs.unmounted", "path=%s", fs->o.mountpoint);
		fs->o.unmounted(fs->o.ctx);
	}
}

/* Programs that wait for a directory ahead of the pruner still send their requests. */
static void close_pruner(struct fs *fs)
{
	struct pollfd p = {.fd = fuse_session_fd(fs->se), .events = POLLIN};

	while (!dentries_stop(fs)) {
		(void)poll(&p, 1, 1); /* 1 ms; then look again in any case */
		if (mount_receive(fs)) {
			requests_refuse(fs, &fs->buf, ENOTCONN);
		}
	}
	dentries_close(fs);
}

static void end_serving(struct fs *fs)
{
	catch_up_shutdown(fs);
	fs_locks_shutdown(fs);
	fs_inotify_shutdown(fs);
	fs_cache_shutdown(fs);
	fs_reports_shutdown(fs);
	fs_history_shutdown(fs);
	fs_queues_shutdown(fs);
	while (fs->snapshots != NULL) {
		dir_snapshot_free(fs, fs->snapshots);
	}
	close_pruner(fs);
	/* Before the unmount closes /dev/fuse. */
	if (fs->poll.loop != NULL) {
		uv_close((uv_handle_t *)&fs->poll, fs_handle_closed);
	}
	uv_close((uv_handle_t *)&fs->busy_poll.idle, fs_handle_closed);
	mount_watch_close(TAKE(fs->mount_watch));
	dues_close(&fs->dues, fs_handle_closed);
	notifier_close(&fs->notifier, fs_handle_closed);
	mount_close(fs);
}

static int fs_serve(struct fs *fs)
{
	return uv_poll_start(&fs->poll, UV_READABLE, on_readable);
}

void fs_pause(struct fs *fs, bool pause)
{
	if (pause) {
		(void)uv_poll_stop(&fs->poll); /* cannot fail */
	} else {
		(void)fs_serve(fs); /* cannot fail: start_serving() has tried */
	}
}

const char *fs_drain_obstacle(struct fs *fs, bool paused)
{
	const char *text = fs_inotify_drain_obstacle(fs);

	if (text != NULL || !paused) {
		return text;
	}
	text = fs_locks_drain_obstacle(fs);
	text = text != NULL ? text : fs_queues_drain_obstacle(fs);
	return text != NULL ? text : fs_cache_drain_obstacle(fs);
}

int fs_fuse_fd(const struct fs *fs)
{
	return fuse_session_fd(fs->se);
}

/* core_listener.taken_over */
static void on_taken_over(void *ctx)
{
	struct fs *fs = ctx;
	bool drained = journal_head(fs->o.journal)->drained != 0;

	/* A third process would replay the requests again. */
	journal_clear_mount(fs->o.journal, JOURNAL_MOUNT_UNSAVED);
	fs_queues_taken_over(fs);
	fs_cache_taken_over(fs, drained);
	core_pops_return_rest(fs->o.core);
	fs_locks_compare(fs, false);
	requests_replay(fs);
	fs_locks_taken_over(fs);
	fs_locks_compare(fs, true);
	fs_save(fs, false);
	fs_inotify_taken_over(fs);
	fs_pause(fs, false);
}

/* The kernel may know numbers below the predecessor's ends that have no record. */
static int load(struct fs *fs)
{
	const struct journal_head *head = journal_head(fs->o.journal);
	int rc = load_all(fs);

	ids_begin(&fs->inodes, head->inodes_end);
	ids_begin(&fs->handles, head->handles_end);
	if (rc == 0) {
		dentries_load(fs);
		requests_recover(fs);
	}
	return rc;
}

static void root_init(struct fs *fs)
{
	fs->locks = (struct inode){&locks_dir_ops, INO_LOCKS, INO_LOCKS, 0};
	fs->queues = (struct inode){&queues_dir_ops, INO_QUEUES, INO_QUEUES, 0};
	fs->cache = (struct inode){&cached_dir_ops, INO_CACHE, INO_CACHE, 0};
	fs->root_entries[0] = (struct fixed_entry){"locks", &fs->locks, PUBLIC_DIR_MODE};
	fs->root_entries[1] = (struct fixed_entry){"queues", &fs->queues, PUBLIC_DIR_MODE};
	fs->root_entries[2] = (struct fixed_entry){"cache", &fs->cache, PUBLIC_DIR_MODE};
	fs->root_entries[3] = (struct fixed_entry){"status", &fs->status.inode, S_IFDIR | 0755};
	fs->root = (struct fixed_dir){{&root_ops, INO_ROOT, INO_ROOT, 0}, fs->root_entries, 4};
	ids_put(&fs->inodes, INO_ROOT, &fs->root.inode);
	ids_put(&fs->inodes, INO_LOCKS, &fs->locks);
	ids_put(&fs->inodes, INO_QUEUES, &fs->queues);
	ids_put(&fs->inodes, INO_CACHE, &fs->cache);
	ids_put(&fs->inodes, INO_STATUS, &fs->status.inode);
}

/* On failure the struct is freed, now or later by the loop. */
static int start_serving(struct fs *fs, struct core_listener *l)
{
	int rc;

	rc = notifier_open(
		&fs->notifier, fs, &journal_head(fs->o.journal)->notifier, "coordd-notifier");
	if (rc < 0) {
		mount_close(fs);
		fs_free(fs);
		return rc;
	}
	fs->handles_open++;
	busy_poll_init(&fs->busy_poll, fs->loop);
	fs_add_handle(fs, (uv_handle_t *)&fs->busy_poll.idle);
	dues_init(&fs->dues, fs->loop);
	fs_add_handle(fs, (uv_handle_t *)&fs->dues.timer);
	fs->mount_watch = mount_watch_open(fs);
	root_init(fs);
	fs_locks_open(fs, l);
	fs_queues_open(fs, l);
	fs_cache_open(fs, l);
	fs_inotify_open(fs, l);
	fs_reports_open(fs);
	fs_history_open(fs);
	l->taken_over = on_taken_over;
	rc = dentries_open(fs);
	if (rc == 0) {
		rc = uv_poll_init(
			fs->loop, &fs->poll, fuse_session_fd(fs->se)); /* sets O_NONBLOCK */
	}
	if (rc == 0) {
		fs_add_handle(fs, (uv_handle_t *)&fs->poll);
		rc = fs_serve(fs);
	} else {
		fs->poll.loop = NULL;
	}
	if (rc == 0 && fs->o.takeover) {
		fs_pause(fs, true); /* until on_taken_over() */
		rc = load(fs);
	} else if (rc == 0) {
		ids_begin(&fs->inodes, 0);
		fs_save(fs, false);
	}
	if (rc < 0) {
		fs->closing = true;
		end_serving(fs);
	}
	return rc;
}

int fs_open(
	uv_loop_t *loop, const struct fs_options *o, struct fs **ret_fs, char *err, size_t err_size)
{
	struct core_listener listener = {.ctx = NULL};
	struct fs *fs = xcalloc(1, sizeof(*fs));
	int rc;

	fs->loop = loop;
	fs->o = *o;
	fs->o.mountpoint = xstrdup(o->mountpoint);
	fs->uid = geteuid();
	fs->gid = getegid();
	(void)clock_gettime(CLOCK_REALTIME, &fs->born); /* cannot fail */

	rc = (o->takeover ? mount_take_over : mount_open)(fs, err, err_size);
	if (rc < 0) {
		fs_free(fs);
		return rc;
	}
	fs->dev = mount_device(fs);
	rc = start_serving(fs, &listener);
	if (rc < 0) {
		return fail_with(rc, err, err_size,
			"cannot serve %s (%s): start coordd again, which mounts it anew",
			o->mountpoint, uv_strerror(rc));
	}
	if (!o->no_kernel_cache && policy_against_tracing() != NULL) {
		core_kernel_denies(fs->o.core, PROBLEM_NO_PAGE_CACHE, policy_against_tracing());
	}
	listener.ctx = fs;
	core_listen(fs->o.core, &listener);
	TRACE(&fs->o.trace, TRACE_INFO, "fs.mounted", "path=%s", fs->o.mountpoint);
	*ret_fs = fs;
	return 0;
}

/* A thread may block in the kernel because of a locked page, whose reader waits for our answer. */
static void stop_notifier(struct fs *fs)
{
	struct pollfd p = {.fd = fuse_session_fd(fs->se), .events = POLLIN};
	bool shares;

	fs->o.begin(fs->o.ctx);
	while (!notifier_stop(&fs->notifier)) {
		(void)poll(&p, 1, 1); /* 1 ms; then look again in any case */
		(void)serve_one(fs, &shares);
	}
}

void fs_note_stop(struct fs *fs)
{
	fs->stopping = true;
}

void fs_close(struct fs *fs, void (*closed)(void *ctx), void *ctx)
{
	struct core_listener nobody = {.ctx = NULL};

	ASSERT(!fs->closing);
	fs->closing = true;
	fs->closed = closed;
	fs->closed_ctx = ctx;
	stop_notifier(fs);
	core_listen(fs->o.core, &nobody);
	end_serving(fs);
}
