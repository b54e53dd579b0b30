/*
 * backup_test.c - backups of directories and files that are damaged, incomplete or too new.
 *
 * A backup or a restore has all the data, or is refused with a reason.
 */
#include <sys/file.h>
#include <sys/mman.h>

#include "core/state/internal.h"
#include "tests/unit/io/wal_fixture.h"
#include "tests/unit/state/queue_state_fixture.h"

#include "common/files.h"
#include "core/state/backlog/damage.h"
#include "daemon/disk/backup.h"
#include "daemon/disk/backup_backlog.h"
#include "daemon/disk/backup_parts.h"

#define TERM 2
#define DAMAGED "its content is damaged"
#define NEWER "written by a newer release"
#define LONG_JOB_BYTES (60u << 10)
#define LONG_JOBS 200 /* more than a backup keeps in memory */

static bool is_another_user;

/* Replaces the one of libc. */
uid_t geteuid(void)
{
	return getuid() + is_another_user;
}

/* A node's state, and its directory, which has only what a test writes to it. */
struct node {
	struct state_fixture *f;
	struct log *log;
	struct backup_backlog backlog; /* of `f`, if its queue is long */
	struct wire_buf payload;       /* of its next snapshot */
	char backup[300], snapshot[300];
	char err[512];
};

static struct snap_err err_of(struct node *n)
{
	return (struct snap_err){n->err, sizeof n->err};
}

static void encode_state(struct node *n, struct state_snapshot *snap)
{
	n->payload.len = 0;
	while (state_snapshot_next(snap, 1u << 20, &n->payload)) {
	}
	state_snapshot_free(snap);
}

static struct node *node_new_at(uint64_t index)
{
	struct node *n = xcalloc(1, sizeof *n);

	n->f = fixture_new_at(index, NULL, 1);
	n->log = log_new();
	(void)snprintf(n->backup, sizeof n->backup, "%s/backup", n->log->dir);
	assert_int_equal(sh("touch '%s/identity'", n->log->dir), 0);
	log_open(n->log, true);
	save_vote(n->log, TERM, 1);
	return n;
}

/* The payload of its next snapshot has the job "a" in the queue "q". */
static struct node *node_with_job_at(uint64_t index)
{
	struct node *n = node_new_at(index);

	push(n->f, "q", "a");
	encode_state(n, state_snapshot_begin(n->f->state));
	return n;
}

static void node_free(struct node *n)
{
	fixture_free(n->f);
	backup_backlog_fini(&n->backlog, true);
	log_free(n->log);
	wire_buf_fini(&n->payload);
	free(n);
}

static void write_snapshot(struct node *n)
{
	const struct snap_id id = {n->f->index, TERM};
	char name[SNAP_NAME_MAX];
	struct snap_dir dir;
	struct snap_file file;

	assert_int_equal(snap_dir_open(n->log->dir, SNAP_DIR, &dir, err_of(n)), 0);
	assert_int_equal(snap_file_create(&file, &dir, SNAP_TMP_OWN, err_of(n)), 0);
	file.refers = n->backlog.first_new != 0;
	assert_int_equal(snap_file_write_header(&file, id, NULL, 0, err_of(n)), 0);
	assert_int_equal(
		snap_file_write_payload(&file, n->payload.data, n->payload.len, err_of(n)), 0);
	assert_int_equal(snap_file_write_end(&file, err_of(n)), 0);
	assert_int_equal(snap_file_publish(&file, id, err_of(n)), 0);
	snap_name(id, name);
	(void)snprintf(n->snapshot, sizeof n->snapshot, "%s/%s", dir.path, name);
	snap_dir_close(&dir);
}

/* The log begins behind the snapshot. */
static void compact(struct node *n)
{
	write_snapshot(n);
	reset_log(n->log, n->f->index, TERM);
}

static void log_bytes(struct node *n, uint64_t term, const void *data, size_t len)
{
	struct raft_entry *e =
		raft_entry_new(++n->log->last, term, RAFT_COMMAND, data, (uint32_t)len);

	wal_append(n->log->w, n->log->gen, &e, 1);
	wal_go(n->log->w);
	raft_entry_unref(e);
	wait_durable(n->log);
}

static void log_command(struct node *n, uint64_t term, const Wire__Command *cmd)
{
	uint8_t bytes[256];

	assert_in_range(wire__command__get_packed_size(cmd), 1, sizeof bytes);
	log_bytes(n, term, bytes, wire__command__pack(cmd, bytes));
}

static void log_push(struct node *n, uint64_t term, uint32_t format, const char *job)
{
	Wire__Command cmd = command_of(n->f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	ProtobufCBinaryData message = bytes_of(job);

	op.name = bytes_of("q");
	op.messages = &message;
	op.n_messages = 1;
	cmd.format = format;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	log_command(n, term, &cmd);
}

static int back_up(struct node *n, const struct backup_salvage *salvage)
{
	if (n->log->w != NULL) {
		log_close(n->log);
	}
	return backup_of_dir(n->log->dir, n->backup, salvage, n->err, sizeof n->err);
}

/* A snapshot that has all its messages is a backup. */
static int restore(struct node *n, const char *dir, uint64_t *ret_node)
{
	return backup_restore(n->snapshot, dir, "a:1", NULL, ret_node, n->err, sizeof n->err);
}

/* Replace the node's state by the one that a file has. Its chunks go to `spool`. */
static int load(struct node *n, const char *file, int spool, struct snap_id *ret_id)
{
	state_free(TAKE(n->f->state));
	backup_backlog_fini(&n->backlog, true);
	n->backlog = (struct backup_backlog){0};
	backup_backlog_init_spool(&n->backlog, spool);
	return backup_load(file, &n->backlog, &n->f->state, ret_id, err_of(n));
}

static void assert_refused(const struct node *n, int rc, int error, const char *text)
{
	if (rc != error || strstr(n->err, text) == NULL) {
		fail_msg("expected %d and \"%s\", got %d and \"%s\"", error, text, rc, n->err);
	}
}

/* --- payloads with valid checksums ---------------------------------------------------------- */

static void append_no_record(struct node *n)
{
	wire_buf_append(&n->payload, "\1\0\0\0\377", 5);
}

static void cut_last_byte(struct node *n)
{
	n->payload.len--;
}

static void make_newer(struct node *n)
{
	Wire__SnapRecord record = WIRE__SNAP_RECORD__INIT;
	Wire__SnapHeader header = WIRE__SNAP_HEADER__INIT;

	header.format = WIRE_FORMAT_NEWEST + 1;
	record.record_case = WIRE__SNAP_RECORD__RECORD_HEADER;
	record.header = &header;
	n->payload.len = 0;
	snapshot_pack(&record, &n->payload);
}

static void content_that_cannot_be_loaded_is_neither_backed_up_nor_restored(void **state)
{
	static const struct {
		void (*spoil)(struct node *n);
		int error;
		const char *text;
	} rows[] = {
		{append_no_record, -EBADMSG, DAMAGED},
		{cut_last_byte, -EBADMSG, DAMAGED},
		{make_newer, -EPROTO, NEWER},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct node *n = node_with_job_at(0);
		const char *dir = PATH_IN(n->log->dir, "restored");
		uint64_t id;

		rows[i].spoil(n);
		compact(n);
		assert_refused(n, back_up(n, NULL), rows[i].error, rows[i].text);
		assert_int_equal(access(n->backup, F_OK), -1);
		assert_refused(n, restore(n, dir, &id), rows[i].error, rows[i].text);
		assert_int_equal(access(dir, F_OK), -1);
		node_free(n);
	}
}

static void the_check_of_a_backup_reads_its_records(void **state)
{
	struct node *n = node_with_job_at(0);
	struct snap_id id;
	uint64_t stored;

	write_snapshot(n);
	assert_int_equal(backup_check(n->snapshot, &id, &stored, n->err, sizeof n->err), 0);
	append_no_record(n);
	write_snapshot(n);
	assert_refused(n, backup_check(n->snapshot, &id, &stored, n->err, sizeof n->err), -EUCLEAN,
		DAMAGED);
	node_free(n);
}

static void a_file_that_is_no_snapshot_is_not_a_backup(void **state)
{
	static const char *const names[] = {"identity", "vote"}; /* too short, and long enough */
	struct node *n = node_new_at(0);
	struct snap_id id;

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		assert_refused(n, load(n, PATH_IN(n->log->dir, names[i]), -1, &id), -EINVAL,
			"is not a backup");
	}
	node_free(n);
}

/* A coordd that waits to join a cluster has only the lock in its directory. */
static void a_directory_in_use_is_neither_backed_up_nor_restored_to(void **state)
{
	struct node *n = node_with_job_at(0);
	const char *joins = PATH_IN(n->log->dir, "joins");
	const char *const dirs[] = {n->log->dir, joins};
	int locks[ARRAY_SIZE(dirs)];
	uint64_t id;

	compact(n);
	assert_int_equal(mkdir(joins, 0700), 0);
	for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
		locks[i] = open(PATH_IN(dirs[i], "lock"), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
		assert_int_equal(flock(locks[i], LOCK_EX), 0);
	}
	assert_refused(n, back_up(n, NULL), -EBUSY, "its coordd runs");
	assert_refused(n, restore(n, joins, &id), -EBUSY, "is in use");
	assert_int_equal(close(locks[0]) | close(locks[1]), 0);
	assert_refused(n, restore(n, n->log->dir, &id), -ENOTEMPTY, "is not empty");
	assert_int_equal(back_up(n, NULL), 0);
	assert_int_equal(restore(n, joins, &id), 0);
	node_free(n);
}

/* A fencing token has 43 bits for the index. */
static void a_restore_whose_tokens_would_overflow_is_refused(void **state)
{
	struct node *n = node_with_job_at((UINT64_C(1) << 43) - 100);
	const char *dir = PATH_IN(n->log->dir, "restored");
	uint64_t id;

	write_snapshot(n);
	assert_refused(n, restore(n, dir, &id), -EOVERFLOW, "fencing tokens");
	assert_int_equal(access(dir, F_OK), -1);
	node_free(n);
}

/* --- the directory of a stopped node -------------------------------------------------------- */

static void remove_identity(struct node *n)
{
	assert_int_equal(unlink(PATH_IN(n->log->dir, "identity")), 0);
}

static void remove_snapshot(struct node *n)
{
	assert_int_equal(unlink(n->snapshot), 0);
}

static void cut_snapshot(struct node *n)
{
	assert_int_equal(truncate(n->snapshot, 60), 0);
}

static void remove_vote(struct node *n)
{
	assert_int_equal(unlink(PATH_IN(n->log->dir, "vote")), 0);
}

static void log_no_command(struct node *n)
{
	log_bytes(n, TERM, "\377", 1);
	log_push(n, TERM, WIRE_FORMAT, "c");
}

static void log_newer_command(struct node *n)
{
	log_push(n, TERM, WIRE_FORMAT_NEWEST + 1, "c");
}

static void a_directory_that_lacks_data_is_not_backed_up(void **state)
{
	static const struct {
		void (*spoil)(struct node *n);
		int error;
		const char *text;
	} rows[] = {
		{remove_identity, -ENOENT, "not the directory of a node"},
		{remove_snapshot, -EUCLEAN, "the snapshot before the log is missing"},
		{cut_snapshot, -EUCLEAN, "the file ends here"},
		{remove_vote, -EUCLEAN, "/vote: offset 0: the file is missing"},
		{log_no_command, -EBADMSG, DAMAGED},
		{log_newer_command, -EPROTO, NEWER},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct node *n = node_with_job_at(0);

		compact(n);
		log_push(n, TERM, WIRE_FORMAT, "b");
		rows[i].spoil(n);
		assert_refused(n, back_up(n, NULL), rows[i].error, rows[i].text);
		assert_int_equal(access(n->backup, F_OK), -1);
		node_free(n);
	}
}

/* The opening of the log may make files, which the owner's coordd could not use. */
static void the_directory_of_another_user_is_not_backed_up(void **state)
{
	struct node *n = node_with_job_at(0);
	int rc;

	compact(n);
	is_another_user = true;
	rc = back_up(n, NULL);
	is_another_user = false;
	assert_refused(n, rc, -EPERM, "as the user who owns the directory");
	node_free(n);
}

static void a_node_without_data_is_not_backed_up(void **state)
{
	struct node *n = node_new_at(0);

	assert_refused(n, back_up(n, NULL), -ENODATA, "has never had any data");
	node_free(n);
}

/* The node may have stopped between the leader's snapshot and the reset of its log. */
static void the_log_counts_only_if_it_continues_the_snapshot(void **state)
{
	static const struct {
		uint64_t term;    /* of the log */
		uint64_t entries; /* of the log; the snapshot has two */
		const char *jobs;
		uint64_t index; /* of the backup */
	} rows[] = {
		{TERM, 3, "a b", 3},
		{TERM - 1, 3, "a", 2},
		{TERM, 1, "a", 2},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct node *n = node_with_job_at(0);
		struct snap_id id;

		write_snapshot(n);
		while (n->log->last + 1 < rows[i].entries) {
			append_durably(n->log, 1, rows[i].term, 1);
		}
		log_push(n, rows[i].term, WIRE_FORMAT, "b");
		assert_int_equal(back_up(n, NULL), 0);
		assert_int_equal(load(n, n->backup, -1, &id), 0);
		assert_queue(n->f, "q", rows[i].jobs);
		assert_int_equal(id.index, rows[i].index);
		assert_int_equal(id.term, TERM);
		node_free(n);
	}
}

/* --- long queues ---------------------------------------------------------------------------- */

/* Returns the id of a job that has left the memory. */
static uint64_t push_long_jobs(struct node *n)
{
	CLEANUP(freep) uint8_t *job = xcalloc(1, LONG_JOB_BYTES);
	CLEANUP(freep) uint8_t *packed = xmalloc(LONG_JOB_BYTES + 256);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	uint64_t id = 0;

	op.name = bytes_of("q");
	op.messages = &(ProtobufCBinaryData){.data = job, .len = LONG_JOB_BYTES};
	op.n_messages = 1;
	n->f->unchecked = true;
	for (unsigned i = 0; i < LONG_JOBS; i++) {
		Wire__Command cmd = command_of(n->f, NODE);

		cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
		cmd.queue_push = &op;
		assert_int_equal(apply_bytes(n->f, packed, wire__command__pack(&cmd, packed)), 0);
		backlog_trim(n->backlog.backlog);
		if (i == 10) {
			id = n->f->token;
		}
	}
	return id;
}

static void count_gap(void *arg, const struct backup_gap *gap)
{
	assert_string_equal(gap->queue, "q");
	*(uint64_t *)arg += gap->count;
}

/* Its snapshot refers to a chunk file. The log acknowledges a job of that file, and pushes one. */
static struct node *node_with_long_queue(void)
{
	struct node *n = node_new_at(0);
	Wire__QueueAck op = WIRE__QUEUE_ACK__INIT;
	Wire__Command cmd;
	uint64_t job;

	assert_int_equal(backup_backlog_init(&n->backlog, n->log->dir, err_of(n)), 0);
	state_set_backlog(n->f->state, n->backlog.backlog);
	job = push_long_jobs(n);
	encode_state(n, state_snapshot_begin_referring(n->f->state));
	compact(n);
	op.queue = serial_of(n->f, "q");
	op.ids = &job;
	op.n_ids = 1;
	cmd = command_of(n->f, NODE);
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	cmd.queue_ack = &op;
	log_command(n, TERM, &cmd);
	log_push(n, TERM, WIRE_FORMAT, "b");
	return n;
}

/* A missing file is noticed at once, other damage only by the command. Later entries count too. */
static void a_command_for_a_lost_job_needs_a_salvage(void **state)
{
	static const struct {
		const char *damage; /* of the file $f */
		const char *text;
	} rows[] = {
		{"rm $f", "the file is missing. Start the node"},
		{"s=$(stat -c %s $f) && : >$f && truncate -s $s $f", "is wrong. Start the node"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct node *n = node_with_long_queue();
		CLEANUP(closep) const int spool = memfd_create("spool", 0);
		uint64_t left_out = 0;
		struct snap_id id;

		assert_int_equal(sh("cd '%s/backlog' && f=%" PRIu64 " && %s", n->log->dir,
					 n->backlog.first_new, rows[i].damage),
			0);
		assert_refused(n, back_up(n, NULL), -EUCLEAN, rows[i].text);
		assert_int_equal(access(n->backup, F_OK), -1);
		assert_int_equal(back_up(n, &(struct backup_salvage){count_gap, &left_out}), 0);
		assert_int_equal(load(n, n->backup, spool, &id), 0);
		assert_int_equal(id.index, n->log->last);
		assert_in_range(left_out, 1, LONG_JOBS / 2);
		assert_int_equal(queue_named(n->f, "q")->messages.depth + left_out, LONG_JOBS);
		node_free(n);
	}
}

static void a_snapshot_that_refers_to_chunk_files_is_not_a_backup(void **state)
{
	struct node *n = node_with_long_queue();
	uint64_t id;

	assert_refused(n, restore(n, PATH_IN(n->log->dir, "restored"), &id), -EINVAL,
		"a snapshot that lacks the messages");
	node_free(n);
}

/* Otherwise the next attempt would find the directory not empty. */
static void a_restore_that_fails_removes_its_chunk_files(void **state)
{
	struct node *n = node_new_at(0);
	const char *dir = PATH_IN(n->log->dir, "restored");
	uint64_t id;

	(void)push_long_jobs(n);
	encode_state(n, state_snapshot_begin(n->f->state));
	cut_last_byte(n);
	write_snapshot(n);
	assert_refused(n, restore(n, dir, &id), -EBADMSG, DAMAGED);
	assert_int_equal(access(dir, F_OK), -1);
	node_free(n);
}

/* A backup only reads the node's files. The chunk is still in memory, so its jobs are not lost. */
static void a_damaged_place_is_not_written_again(void **state)
{
	struct node *n = node_new_at(0);
	struct message m;
	uint64_t job;
	char byte;

	assert_int_equal(backup_backlog_init(&n->backlog, n->log->dir, err_of(n)), 0);
	state_set_backlog(n->f->state, n->backlog.backlog);
	job = push_long_jobs(n);
	assert_true(queue_message_from(queue_named(n->f, "q"), job, &m));
	assert_int_equal(chunk_files_remove(&n->backlog.files, n->backlog.first_new), 0);
	damage_search(n->f->state);
	assert_true(backlog_usage(n->backlog.backlog).unrepaired);
	assert_int_equal(
		chunk_files_read(&n->backlog.files, n->backlog.first_new, 0, &byte, 1), -ENOENT);
	assert_true(queue_message_from(queue_named(n->f, "q"), job, &m));
	assert_int_equal(m.id, job);
	node_free(n);
}

/* Returns the number of jobs in all parts, or the error that has ended them. */
static int count_jobs_in_parts(struct node *n)
{
	struct backup_parts *parts =
		backup_parts_new(n->f->state, (struct snap_id){1, 1}, queue_named(n->f, "q"));
	struct backup_part part;
	int rc, count = 0;

	while ((rc = backup_parts_next(parts, &part)) > 0) {
		assert_true(part.wire->n_jobs * LONG_JOB_BYTES < RAFT_ENTRY_BYTES_MAX);
		count += (int)part.wire->n_jobs;
	}
	backup_parts_free(parts);
	return rc < 0 ? rc : count;
}

/* Otherwise 'coordctl queue restore' would leave jobs out, and report success. */
static void the_parts_of_a_queue_have_all_jobs_or_end_with_an_error(void **state)
{
	for (int is_cut = 0; is_cut <= 1; is_cut++) {
		struct node *n = node_new_at(0);
		CLEANUP(closep) const int spool = memfd_create("spool", 0);

		backup_backlog_init_spool(&n->backlog, spool);
		state_set_backlog(n->f->state, n->backlog.backlog);
		(void)push_long_jobs(n);
		assert_true(!is_cut || ftruncate(spool, 0) == 0);
		assert_int_equal(count_jobs_in_parts(n), is_cut ? -EIO : LONG_JOBS);
		assert_int_equal(strstr(n->backlog.damage, "cannot be read") != NULL, is_cut);
		node_free(n);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(content_that_cannot_be_loaded_is_neither_backed_up_nor_restored),
		cmocka_unit_test(the_check_of_a_backup_reads_its_records),
		cmocka_unit_test(a_file_that_is_no_snapshot_is_not_a_backup),
		cmocka_unit_test(a_directory_in_use_is_neither_backed_up_nor_restored_to),
		cmocka_unit_test(a_restore_whose_tokens_would_overflow_is_refused),
		cmocka_unit_test(a_directory_that_lacks_data_is_not_backed_up),
		cmocka_unit_test(the_directory_of_another_user_is_not_backed_up),
		cmocka_unit_test(a_node_without_data_is_not_backed_up),
		cmocka_unit_test(the_log_counts_only_if_it_continues_the_snapshot),
		cmocka_unit_test(a_command_for_a_lost_job_needs_a_salvage),
		cmocka_unit_test(a_snapshot_that_refers_to_chunk_files_is_not_a_backup),
		cmocka_unit_test(a_restore_that_fails_removes_its_chunk_files),
		cmocka_unit_test(a_damaged_place_is_not_written_again),
		cmocka_unit_test(the_parts_of_a_queue_have_all_jobs_or_end_with_an_error),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
