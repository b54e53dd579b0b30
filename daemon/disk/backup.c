/*
 * backup.c - see backup.h.
 */
#include "daemon/disk/backup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "common/paths.h"
#include "include/coordfs/clock.h"
#include "daemon/disk/backup_dir.h"
#include "daemon/disk/identity.h"
#include "daemon/disk/restore_index.h"
#include "core/state/leases/cluster_lease.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"
#include "core/state/state.h"
#include "core/state/stored_count.h"
#include "core/wire.h"

#define SLICE_BYTES (1u << 20) /* of the state, held in memory at a time */

/* --- reading --------------------------------------------------------------------------- */

/* A directory for a file with any path. Its own path is for error texts, which say "./FILE". */
static struct snap_dir dir_of(const char *file)
{
	return (struct snap_dir){
		.fd = AT_FDCWD, .path = (char *)(uintptr_t)(file[0] == '/' ? "" : ".")};
}

static int walk(const char *file, snap_piece_fn *piece, void *ctx, struct snap_id *ret_id,
	struct snap_err err)
{
	struct snap_dir here = dir_of(file);
	const char *name = file[0] == '/' ? file + 1 : file;
	CLEANUP(closep) int fd = open(file, O_RDONLY | O_CLOEXEC);

	if (fd < 0) {
		return snap_error(&here, name, "open", -errno, err);
	}
	if (snap_file_id(fd, ret_id) < 0) {
		return fail_with(-EINVAL, err.text, err.size, "%s is not a backup", file);
	}
	if (snap_file_refers(fd)) {
		return fail_with(-EINVAL, err.text, err.size,
			"%s is not a backup, but a snapshot that lacks the messages in the node's "
			"directory. Use 'coordctl backup --dir' there",
			file);
	}
	return snap_file_walk(&here, fd, name, *ret_id, piece, ctx, err);
}

static int count_stored(void *ctx, const void *data, size_t len)
{
	return stored_count_feed(ctx, data, len);
}

int backup_check(const char *file, struct snap_id *ret_id, uint64_t *ret_stored_bytes, char *err,
	size_t err_size)
{
	struct stored_count count = {0};
	int rc;

	err[0] = '\0';
	rc = walk(file, count_stored, &count, ret_id,
		(struct snap_err){.text = err, .size = err_size});
	wire_buf_fini(&count.rest);
	*ret_stored_bytes = count.bytes;
	if (rc < 0 && err[0] == '\0') {
		return fail_with(-EUCLEAN, err, err_size, "%s: its content is damaged", file);
	}
	return rc;
}

struct loading {
	struct state_restore *restore;
	struct backup_backlog *backlog;
	struct snap_err err;
};

/* Stop when the disk is full: the rest might not fit into the memory. */
static int feed(void *ctx, const void *data, size_t len)
{
	struct loading *l = ctx;

	return l->backlog->error < 0 ? backup_backlog_sync(l->backlog, l->err)
				     : state_restore_feed(l->restore, data, len);
}

static int load(const char *file, struct backup_backlog *backlog, struct state **ret_state,
	struct snap_id *ret_id, struct snap_err err)
{
	struct state_restore *r = state_restore_new(NULL);
	int rc;

	state_restore_set_backlog(r, backlog->backlog);
	err.text[0] = '\0';
	rc = walk(file, feed, &(struct loading){r, backlog, err}, ret_id, err);
	if (rc < 0) {
		state_restore_free(r);
	} else {
		rc = state_restore_end(r, ret_state);
	}
	if (rc < 0 && err.text[0] == '\0') {
		(void)snprintf(err.text, err.size, "%s: %s", file,
			rc == -EPROTO ? "written by a newer release: use that release"
				      : "its content is damaged or has an unknown format");
	}
	return rc;
}

/* --- restore --------------------------------------------------------------------------- */

static void apply(struct state *s, Wire__Command *command, uint32_t format)
{
	uint8_t packed[512]; /* the commands below take less than 100 bytes */
	int rc;

	command->format = format;
	command->unix_ms = state_unix_ms(s);
	command->stepped_ms = state_time(s).stepped_ms;
	ASSERT(wire__command__get_packed_size(command) <= sizeof packed);
	rc = state_apply(s, state_index(s) + 1, packed, wire__command__pack(command, packed));
	ASSERT(rc == 0);
}

/* A lease of the backup may have ended since, and would keep its locks for days. */
static void end_leases(struct state *s)
{
	const struct cluster_lease *old;

	while ((old = state_leases(s)) != NULL) {
		Wire__LeaseExpire end = WIRE__LEASE_EXPIRE__INIT;

		leased_excuse(s, old->session.id); /* a restore is no failure of a job */
		end.serial = old->session.id;
		end.renewed = old->renewed;
		apply(s, WIRE_COMMAND(LEASE_EXPIRE, lease_expire, &end), WIRE_FORMAT_LEASES);
	}
}

/* End the sessions of all old nodes, as the leader does with silent ones. */
static void end_sessions(struct state *s)
{
	const struct session *old;

	while ((old = state_sessions(s)) != NULL) {
		Wire__SessionEnd end = WIRE__SESSION_END__INIT;

		end.session = old->id;
		end.incarnation = old->incarnation;
		end.expired = true;
		apply(s, WIRE_COMMAND(SESSION_END, session_end, &end), WIRE_FORMAT);
	}
}

static void end_holders(struct state *s)
{
	end_leases(s);
	last_runs_excuse(s);
	end_sessions(s);
	state_drop_ephemeral(s);
}

int backup_load(const char *file, struct backup_backlog *backlog, struct state **ret_state,
	struct snap_id *ret_id, struct snap_err err)
{
	const int rc = load(file, backlog, ret_state, ret_id, err);

	if (rc == 0) {
		end_holders(*ret_state);
	}
	return rc;
}

/* -EUCLEAN, without a sentence: a chunk is damaged. */
static int write_state(struct snap_file *f, struct state *s, uint64_t term,
	const struct raft_config *config, struct snap_err err)
{
	struct state_snapshot *snap =
		f->refers ? state_snapshot_begin_referring(s) : state_snapshot_begin(s);
	CLEANUP(freep) uint8_t *packed = NULL;
	struct wire_buf out = {0};
	bool more = true;
	size_t len;
	int rc;

	raft_config_encode(config, &packed, &len);
	rc = snap_file_write_header(f, (struct snap_id){state_index(s), term}, packed, len, err);
	while (rc == 0 && more) {
		out.len = 0;
		more = state_snapshot_next(snap, SLICE_BYTES, &out);
		rc = state_snapshot_is_incomplete(snap)
			     ? -EUCLEAN
			     : snap_file_write_payload(f, out.data, out.len, err);
	}
	wire_buf_fini(&out);
	state_snapshot_free(snap);
	return rc == 0 ? snap_file_write_end(f, err) : rc;
}

/* The members are left out: a restore replaces them. */
int backup_of_dir(const char *dir, const char *file, const struct backup_salvage *salvage,
	char *err, size_t err_size)
{
	const struct snap_err text = {.text = err, .size = err_size};
	const struct snap_dir here = dir_of(file);
	struct stopped_node node = {.salvage = salvage};
	struct snap_file f;
	int rc = backup_dir_open(dir, &node, text);

	if (rc < 0) {
		return rc;
	}
	rc = snap_file_create(&f, &here, file, text);
	if (rc == 0) {
		rc = write_state(&f, node.state, node.term, &(struct raft_config){0}, text);
		if (rc == -EUCLEAN) {
			rc = backup_dir_damaged(&node, text);
		}
		if (rc == 0 && fsync(f.fd) < 0) {
			rc = snap_error(&here, file, "fsync", -errno, text);
		}
		(void)close(f.fd); /* synced, or of no use */
	}
	backup_dir_close(&node);
	return rc;
}

static int write_snapshot(const char *dir, struct state *s, bool refers, uint64_t term,
	const struct raft_config *config, struct snap_err err)
{
	const struct snap_id id = {state_index(s), term};
	struct snap_dir d;
	struct snap_file f = {.fd = -1};
	int rc = snap_dir_open(dir, SNAP_DIR, &d, err);

	if (rc == 0) {
		rc = snap_file_create(&f, &d, SNAP_TMP_OWN, err);
	}
	if (rc == 0) {
		f.refers = refers;
		rc = write_state(&f, s, term, config, err);
	}
	if (rc == 0) {
		rc = snap_file_publish(&f, id, err);
	}
	snap_file_discard(&f);
	snap_dir_close(&d);
	return rc;
}

/* Empty `dir` again, as it was before the restore. Best effort: the next attempt names files that
 * are left. */
static void undo(const char *dir)
{
	CLEANUP(closedirp) DIR *snap = opendir(PATH_IN(dir, SNAP_DIR));
	const struct dirent *e;

	/* First: with it, the rest would count as a node's directory. */
	(void)unlink(PATH_IN(dir, "identity"));
	while (snap != NULL && (e = readdir(snap)) != NULL) {
		(void)unlinkat(dirfd(snap), e->d_name, 0);
	}
	(void)rmdir(PATH_IN(dir, SNAP_DIR));
	(void)rmdir(PATH_IN(dir, CHUNK_FILES_DIR));
}

/* Write the identity last: without it coordd refuses an unfinished directory. */
static int write_dir(const char *dir, struct state *s, struct backup_backlog *backlog,
	uint64_t term, struct identity *i, struct snap_err err)
{
	int rc = backup_backlog_sync(backlog, err);

	if (rc < 0) {
		return rc;
	}
	if (getrandom(i->uuid, sizeof i->uuid, 0) != sizeof i->uuid) {
		return fail_with(-EIO, err.text, err.size,
			"the system gives no random numbers: getrandom(2) has failed");
	}
	rc = write_snapshot(dir, s, backlog->first_new != 0, term, &i->servers, err);
	return rc < 0 ? rc : identity_store(dir, i, err.text, err.size);
}

/* The directory may be a mount point, and coordd may have refused to start in it. */
static bool may_stay(const char *name)
{
	static const char *const names[] = {
		".", "..", "lost+found", "lock", START_ERROR_FILE, "coordd.log"};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		if (strcmp(name, names[i]) == 0) {
			return true;
		}
	}
	return false;
}

/* A missing directory counts as empty. `lock`: DIR/lock, or -1. A coordd that waits to join a
 * cluster holds that lock, and has no other file yet. */
static int claim_empty(const char *dir, int lock, struct snap_err err)
{
	const bool in_use = lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) < 0;
	CLEANUP(closedirp) DIR *list = opendir(dir);
	const struct dirent *e;

	while (list != NULL && (e = readdir(list)) != NULL) {
		if (!may_stay(e->d_name)) {
			return fail_with(-ENOTEMPTY, err.text, err.size,
				"%s is not empty: %s is in it. A new cluster begins with an "
				"empty directory",
				dir, e->d_name);
		}
	}
	if (in_use) {
		return fail_with(
			-EBUSY, err.text, err.size, "%s is in use: stop its coordd first", dir);
	}
	return 0;
}

static int skip_old_tokens(struct state *s, struct snap_err err)
{
	const struct restore_from backup = {.index = state_index(s), .unix_ms = state_unix_ms(s)};
	const uint64_t index = restore_index(backup, clock_unix_ms());

	if (index == 0) {
		return fail_with(-EOVERFLOW, err.text, err.size,
			"new fencing tokens follow the clock, and would be too large: "
			"check the date of this machine");
	}
	state_skip_lost(s, index);
	return 0;
}

static void list_tokens(const struct state *s, void (*valid)(const struct core_token *t))
{
	const struct core_token *t = NULL;

	while ((t = state_token_after(s, t)) != NULL) {
		if (!t->revoked && !token_has_expired(t, clock_unix_ms())) {
			valid(t);
		}
	}
}

int backup_restore(const char *file, const char *dir, const char *addr,
	void (*valid)(const struct core_token *t), uint64_t *ret_node, char *err, size_t err_size)
{
	struct snap_err text = {.text = err, .size = err_size};
	struct raft_server self = {.voter = true};
	struct identity i = {.servers = {.servers = &self, .n = 1}};
	struct backup_backlog backlog = {0};
	const bool existed = access(dir, F_OK) == 0;
	struct state *s = NULL;
	struct snap_id id;
	CLEANUP(closep) int lock = open(PATH_IN(dir, "lock"), O_RDWR | O_CLOEXEC);
	int rc = claim_empty(dir, lock, text);

	if (rc == 0) {
		rc = identity_make_dir(dir, err, err_size);
	}
	if (rc < 0) {
		return rc;
	}
	rc = backup_backlog_init(&backlog, dir, text);
	if (rc == 0) {
		rc = load(file, &backlog, &s, &id, text);
	}
	if (rc == 0) {
		rc = skip_old_tokens(s, text);
	}
	if (rc == 0) {
		end_holders(s);
		state_set_restored(s, clock_unix_ms());
		*ret_node = i.id = self.id = state_member_max(s) + 1;
		(void)snprintf(self.addr, sizeof self.addr, "%s", addr);
		rc = write_dir(dir, s, &backlog, id.term, &i, text);
	}
	if (rc == 0) {
		list_tokens(s, valid);
	}
	state_free(s);
	backup_backlog_fini(&backlog, rc == 0);
	if (rc < 0) {
		undo(dir);
	}
	if (rc < 0 && !existed) {
		(void)rmdir(dir); /* as above */
	}
	return rc;
}
