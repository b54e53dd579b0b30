/*
 * predecessor.c - finds the journal and the mount, and decides how this process goes on: see
 * predecessor.h.
 */
#include "daemon/supervision/predecessor.h"

#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "daemon/supervision/journal_file.h"
#include "daemon/supervision/old_release.h"
#include "daemon/supervision/stuck_mount.h"
#include "fs/fs.h"
#include "fs/proc/procfs.h"
#include "fs/takeover/guard.h"
#include "fs/takeover/keeper.h"
#include "fs/takeover/socket.h"

/* A start that always crashes must not keep the locks for ever. So none renews a lease that earlier
 * starts have renewed for so long: `pages_ms` is where it ended before. Arbitrary. */
#define RENEWED_MAX_MS 60000u

/* --- struct journal_env ----------------------------------------------------------------------- */

static void env_put(void *ctx, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	journal_put(((struct inheritance *)ctx)->journal, kind, id, bytes, len);
}

static void env_set_lease(void *ctx, const struct journal_lease *lease)
{
	journal_set_lease(((struct inheritance *)ctx)->journal, lease);
}

static void env_set_lost(void *ctx, bool lost)
{
	__atomic_store_n(
		&journal_head(((struct inheritance *)ctx)->journal)->lost, lost, __ATOMIC_SEQ_CST);
}

static bool env_is_lost(void *ctx)
{
	return __atomic_load_n(
		&journal_head(((struct inheritance *)ctx)->journal)->lost, __ATOMIC_SEQ_CST);
}

struct journal_env inheritance_env(struct inheritance *i)
{
	return (struct journal_env){i, env_put, env_set_lease, env_set_lost, env_is_lost};
}

static struct journal_record *api_read(void *ctx, uint32_t kind, size_t *ret_n)
{
	struct journal *j = ((struct inheritance *)ctx)->journal;

	*ret_n = 0;
	return journal_head(j)->incomplete == 0 ? journal_read(j, kind, kind + 1, ret_n) : NULL;
}

struct api_journal inheritance_api_journal(struct inheritance *i)
{
	return (struct api_journal){i, env_put, api_read};
}

/* --- start ------------------------------------------------------------------------------------ */

/* Finds the descriptors that a planned restart has passed on, or else those of a guard. */
static struct guard_fds find_fds(const struct inheritance *i)
{
	struct guard_fds fds = {-1, -1};

	if (i->process != NULL) {
		fds.mount = i->process->mount_fd > 0 ? i->process->mount_fd : -1;
		fds.journal = i->process->journal_fd > 0 ? i->process->journal_fd : -1;
	} else {
		(void)guard_socket_fetch(i->dir, &fds); /* there may be no guard */
	}
	return fds;
}

static int create_journal(
	struct inheritance *i, const struct options *o, enum journal_origin origin)
{
	int rc = journal_file_create(i->dir, &o->server.trace, &i->journal);
	struct journal_head *head;

	if (rc < 0) {
		return rc;
	}
	head = journal_head(i->journal);
	head->lost = origin == JOURNAL_REMOVED;
	i->predecessor.rebooted = origin == JOURNAL_REBOOTED;
	if (origin == JOURNAL_VANISHED && o->mountpoint != NULL) {
		/* The predecessor's lease is unknown, but began before now. */
		head->lease.pages_ms = clock_boot_ms() + o->server.node.ttl_ms;
	}
	return 0;
}

static bool can_take_over(const struct inheritance *i, const struct options *o)
{
	const struct journal_head *head = journal_head(i->journal);

	if (i->process != NULL) {
		return true; /* if the lease is over, the mount stays all the same */
	}
	return options_have_guard(o) && i->fuse_fd >= 0 &&
	       (head->mount == JOURNAL_MOUNT_SAVED || head->mount == JOURNAL_MOUNT_HAS_WORKERS) &&
	       head->incomplete == 0 && head->lease.end_ms > clock_boot_ms() &&
	       !old_release_wrote(i->journal) && fs_is_mounted(o->mountpoint, i->dir);
}

static void list_orphans(struct inheritance *i)
{
	uint32_t n = journal_head(i->journal)->n_holders;
	struct orphaned_holder *orphans = xcalloc(n + 1, sizeof *orphans);

	for (const struct journal_holder *h = journal_holders(i->journal); n > 0; n--, h++) {
		if (h->held != 0 && h->kind == JOURNAL_BY_FILE && h->signalled_ms == 0) {
			orphans[i->predecessor.n_holders++] =
				(struct orphaned_holder){h->holder, h->opener};
		}
	}
	i->predecessor.holders = orphans;
}

/* The predecessor's mount, if it had one, is dead. */
static void start_anew(struct inheritance *i, const struct options *o)
{
	struct journal_head *head = journal_head(i->journal);

	if (i->fuse_fd >= 0) {
		(void)close(i->fuse_fd); /* a duplicate */
		i->guard_has_mount = true;
	}
	stuck_mount_abort(i->journal, i->dir);
	journal_clear_mount(i->journal, JOURNAL_NO_MOUNT);
	if (head->incomplete != 0) { /* an outdated record could end a lock that is in use */
		head->incomplete = 0;
		journal_remove_kinds(i->journal, 0, JOURNAL_LOSS); /* losses do no such harm */
		journal_remove_kinds(i->journal, JOURNAL_LOSS + 1, UINT32_MAX);
	}
	list_orphans(i);
	if (!options_have_guard(o)) { /* then nothing else would signal the holders */
		head->generation++;   /* a supervisor lets go of the mount */
		if (head->supervised == 0) {
			guard_end(&head->guard);
		}
		(void)guard_signal_now(i->journal); /* the number is for a guard's log */
		head->signo = 0;
	}
}

int inheritance_find(struct inheritance *i, const struct options *o)
{
	struct predecessor *p = &i->predecessor;
	enum journal_origin origin = JOURNAL_FOUND;
	struct guard_fds fds;
	int rc = 0;

	i->dir = realpath(o->server.dir, NULL);
	i->dir = i->dir != NULL ? i->dir : xstrdup(o->server.dir);
	fds = find_fds(i);
	if (fds.journal < 0 || journal_open(fds.journal, &i->journal) < 0) {
		origin = journal_file_open(i->dir, &i->journal);
	}
	if (origin == JOURNAL_FOUND) {
		journal_recover(i->journal);
	} else if ((rc = create_journal(i, o, origin)) < 0) {
		return rc;
	}
	journal_head(i->journal)->hang.looked_at = 0;
	proc_note_looks_in(&journal_head(i->journal)->hang.looked_at);
	i->fuse_fd = fds.mount;
	p->takeover = can_take_over(i, o);
	if (!p->takeover) {
		start_anew(i, o);
	} else if (i->process == NULL && journal_head(i->journal)->drained == 0) {
		TRACE(&o->server.trace, TRACE_WARN, "relay.crashed", "dir=%s", o->server.dir);
	}
	i->holders = holders_new(i->journal);
	p->drained = journal_head(i->journal)->drained;
	p->lease = journal_head(i->journal)->lease;
	i->was_sole_voter = p->lease.incarnation != 0 &&
			    p->lease.incarnation == journal_head(i->journal)->sole_voter;
	p->crashing =
		p->lease.pages_ms != 0 && p->lease.end_ms > p->lease.pages_ms + RENEWED_MAX_MS;
	p->records = journal_read(i->journal, JOURNAL_CORE_KINDS, JOURNAL_KINDS_END, &p->n_records);
	return 0;
}

/* The end is read first: journal_set_lease() clears it before it stores another session. */
uint64_t inheritance_lease_end_ms(void *inheritance)
{
	struct inheritance *i = inheritance;
	const struct journal_lease *lease = &journal_head(i->journal)->lease;
	const uint64_t end_ms = __atomic_load_n(&lease->end_ms, __ATOMIC_ACQUIRE);
	const uint64_t session = __atomic_load_n(&lease->session, __ATOMIC_ACQUIRE);

	return session == i->predecessor.lease.session && !env_is_lost(i) ? end_ms : 0;
}

/* --- afterwards ------------------------------------------------------------------------------- */

/* With the incarnation, the note is void after a process of 0.4.0, which leaves it as it is. */
void inheritance_note_voters(struct inheritance *i, bool is_sole_voter)
{
	struct journal_head *head = journal_head(i->journal);
	const uint64_t incarnation = is_sole_voter ? head->lease.incarnation : 0;

	if (head->sole_voter != incarnation) { /* the journal may be a file on the disk */
		head->sole_voter = incarnation;
	}
}

static void release(struct inheritance *i)
{
	holders_disown(i->holders);
	free((void *)(uintptr_t)TAKE(i->predecessor.records));
	free((void *)(uintptr_t)TAKE(i->predecessor.holders));
	wire__saved_process__free_unpacked(TAKE(i->process), NULL); /* accepts NULL */
}

void inheritance_taken_over(struct inheritance *i)
{
	journal_head(i->journal)->drained = 0;
	release(i);
}

/* With the first lease, the predecessor's holders have kept their locks or were signalled. */
void inheritance_turn(struct inheritance *i, const struct tracer *trace)
{
	if (!i->warned && journal_head(i->journal)->incomplete != 0) {
		i->warned = true;
		TRACE(trace, TRACE_WARN, "journal.full", "effect=\"%s\"",
			"no coordd can take over the mount. Make room in /dev/shm, stop the node, "
			"and start it");
	}
	if (!i->has_lease && journal_head(i->journal)->lease.end_ms != 0) {
		i->has_lease = true;
		release(i);
	}
}

void inheritance_remove_if_unneeded(struct inheritance *i)
{
	const struct journal_head *head = i->journal != NULL ? journal_head(i->journal) : NULL;

	if (head != NULL && head->lost != 0 && head->lease.guard_ms == 0 && head->n_holders == 0 &&
		!journal_has(i->journal, JOURNAL_LOSS)) {
		journal_file_remove(i->dir);
	}
}

void inheritance_close(struct inheritance *i)
{
	if (!i->has_lease && !i->predecessor.takeover) {
		(void)guard_signal_now(i->journal); /* the predecessor's holders */
	}
	if (journal_head(i->journal)->lease.dead_pages_ms <= clock_boot_ms() &&
		!journal_has(i->journal, JOURNAL_LOSS)) {
		journal_file_remove(i->dir);
	}
	release(i);
	holders_free(TAKE(i->holders));
	proc_note_looks_in(NULL);
	journal_close(TAKE(i->journal));
	free(TAKE(i->dir));
}

/* --- coordd --guard --------------------------------------------------------------------------- */

int inheritance_guard(const char *dir)
{
	struct journal *j = NULL;
	pid_t pid = 1;

	if (access(dir, R_OK | X_OK) < 0) {
		(void)fprintf(stderr, "coordd: cannot read %s: %m\n", dir);
		return 1;
	}
	if (journal_file_open(dir, &j) == JOURNAL_FOUND && journal_head(j)->signo != 0) {
		pid = fork();
	}
	if (pid == 0) {
		(void)setsid(); /* cannot fail in a child */
		return guard_stand_by(j, dir);
	}
	if (pid < 0) {
		(void)fprintf(stderr,
			"coordd: cannot start a guard (%m): raise the limit for processes\n");
	}
	journal_close(j);
	return pid < 0;
}
