/*
 * saved_fields_test.c - each field of saved.proto passes through one takeover after another.
 *
 * A journal gets one random record of each kind. A new process loads them into the objects of a
 * mount, and saves those. The records must then be as they were.
 */
#include <linux/fuse.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/queues/queues.h"
#include "fs/base/rooms.h"
#include "fs/cache/cache.h"
#include "fs/locks/handle.h"
#include "fs/mount/dentries.h"
#include "fs/mount/save_all.h"
#include "fs/queues/queue.h"
#include "fs/takeover/holders.h"
#include "fs/takeover/journal.h"
#include "fs/takeover/saved.h"
#include "tests/unit/node/queue_node_fixture.h"
#include "tests/unit/random_message.h"
#include "tests/unit/needs.h"

#define JOURNALS 150
#define TAKEOVERS 2
#define KINDS_END 128
#define JOB "job"

/* The numbers by which the records name each other. */
enum {
	OF_LOCK = 100,
	OF_QUEUE,
	OF_VALUE,
	OF_EVENTS,
	OF_REPORT,
	OF_LISTING,
	OF_HISTORY,
};

static const struct field_rule rules[] = {
	{"LockInode.id LockHandle.id LockOwner.handles", OF_LOCK, OF_LOCK},
	{"ValueHandle.lock", OF_LOCK, OF_LOCK, .one_in = 2},
	{"QueueInode.id QueueHandle.id QueueHandle.inode", OF_QUEUE, OF_QUEUE},
	{"ValueInode.id ValueHandle.id ValueHandle.inode .file", OF_VALUE, OF_VALUE},
	{"ReportInode.id EventStream.id EventStream.inode", OF_EVENTS, OF_EVENTS},
	{"ReportText.id", OF_REPORT, OF_REPORT},
	{"Listing.id", OF_LISTING, OF_LISTING},
	{"HistoryInode.id", OF_HISTORY, OF_HISTORY},
	{"ReportInode.report", .text = "events"},
	{"ReportText.report", .text = "locks"},
	{"ValueFile.bytes", 1, 1},
	{"ValueInode.view ValueHandle.seen ValueHandle.was", 1, 1, .one_in = 2},
	{"Start.init Pending.request", sizeof(struct fuse_in_header), 100},
	{"LockInode.face", 0, LOCK_FACES_ - 1, .one_in = 4},
	{"LockHandle.held", CORE_FREE, CORE_EXCLUSIVE},
	{"Range.start Range.end", 2, UINT64_C(1) << 60},
	{"QueueInode.view", 0, QUEUE_VIEWS_ - 1},
	{"QueueInode.mode", S_IFREG, S_IFREG | 07777},
	{"QueueProcess.end QueueHandle.writer_end", 0, TASK_KILLED, .one_in = 2},
	{"QueueDelivery.state", DELIVERY_NONE, DELIVERY_READ},
	{"QueueHandle.tail_state", 1, TAIL_STATES_},
	{"ValueInode.type", S_IFREG, S_IFREG},
	{"ValueInode.unconfirmed", 0, CACHED_NAME_WRONG},
	/* These are never empty. */
	{".nlookup .holder .reader .attr .seen_attr .delivery .processes .pieces .st_ino "
	 ".name_ino .grant"},
	{"Pending.since_ms LockInode.name LockOwner.held LockOwner.opener QueueProcess.pid"},
	{".tail .writer .refused .attempt QueueLastLine.text ValueInode.name ValueHandle.next_off"},
	/* The successor decides it anew, by the requests that it replays. */
	{"LockHandle.abandoned", .is_left_out = true},
	{NULL},
};

static Saved__Record records[KINDS_END]; /* by kind; `record_case` 0: none */

#define RECORD(kind) records[SAVED__RECORD__RECORD_##kind]

/* --- fields that depend on each other ------------------------------------------------------- */

static void fit_lock(Saved__LockInode *inode, Saved__LockHandle *h, Saved__LockOwner *owner)
{
	uint64_t at = 0;

	if (inode->face != LOCK_FILE) {
		RECORD(LOCK_HANDLE).record_case = RECORD(LOCK_OWNER).record_case = 0;
		RECORD(VALUE_HANDLE).value_handle->lock = 0;
		return;
	}
	inode->user = 0;
	h->name = owner->name = inode->name;
	if (h->lost || h->opener == NULL) {
		h->held = CORE_FREE;
	}
	h->inherited &= h->held != CORE_FREE;
	h->grant = h->held != CORE_FREE ? h->grant : 0;
	owner->n_handles = 1;
	for (size_t i = 0; i < owner->n_held; i++) {
		at = owner->held[i]->start += at;
		at = owner->held[i]->end += at;
	}
}

static void fit_delivery(Saved__QueueDelivery *d, Saved__QueueProcess **processes)
{
	d->processes = processes;
	d->n_processes = DELIVERY_READER + 1 + random_below(DELIVERY_WORKER_MAX);
	for (size_t i = 0; i < d->n_processes; i++) {
		Saved__QueueProcess *p = random_message(&saved__queue_process__descriptor);

		processes[i] = p;
		p->is_watched &= d->state >= DELIVERY_READ && !task_end_is_known(p->end);
		if (d->state == DELIVERY_NONE) {
			p->pid = i == DELIVERY_OTHER ? 0 : p->pid;
			p->end = TASK_GOES_ON;
		} else if (d->state == DELIVERY_READ && p->is_watched) {
			p->pid = (uint32_t)getpid(); /* the successor watches it at once */
			p->end = TASK_GOES_ON;
		}
	}
}

static void fit_verdict(Saved__QueueDelivery *d)
{
	static Saved__QueueProcess *processes[DELIVERY_PROCESSES];
	Saved__QueueProcess *awaited;

	d->state = DELIVERY_CLOSED;
	fit_delivery(d, processes);
	awaited = processes[random_below(d->n_processes)];
	awaited->end = TASK_GOES_ON;
	awaited->is_watched = true;
}

static void fit_reader(Saved__QueueHandle *h, uint64_t message)
{
	static Saved__QueueProcess *processes[DELIVERY_PROCESSES];

	fit_delivery(h->delivery, processes);
	h->lost |= RECORD(QUEUE_INODE).queue_inode->view == QUEUE_TAKEN;
	h->message = message;
	h->finished = h->delivery->state == DELIVERY_READ;
	if (h->delivery->state == DELIVERY_NONE) {
		h->message = h->attempt = h->in_parts = 0;
	} else if (h->in_parts) {
		h->packets = false;
		h->begun_len = strlen(JOB "\n");
		h->text_at %= h->begun_len;
	}
}

static void fit_writer(Saved__QueueHandle *h)
{
	const enum tail_state state = h->tail_state - 1;

	if (state < TAIL_OPEN || state > TAIL_UNENDED) {
		h->tail.len = h->is_mixed = 0;
		h->writer = NULL;
	}
	if (state != TAIL_REFUSING) {
		h->refused = 0;
	}
}

static void fit_value(Saved__ValueHandle *h)
{
	if (h->writes) {
		h->seen = h->seen_small.len = h->pages = 0;
	} else {
		h->write_only = false;
		h->no_appends = true;
	}
	if (h->pages) {
		RECORD(VALUE_INODE).value_inode->late_size = 0; /* that would need the kernel */
	}
	h->view_lost &= !h->writes && !h->pages;
	h->if_refused &= h->if_version != 0;
	h->synced = MIN(h->synced, h->wrote);
	h->lost &= h->synced < h->wrote;
	h->emptied &= h->synced == 0 && h->wrote > 0;
	RECORD(VALUE_BYTES).value_bytes->n_pieces = 1;
}

/* Only a planned restart saves these: see saved.h. */
static void fit_crash(Saved__ValueHandle *h)
{
	RECORD(LISTING).record_case = RECORD(REPORT_TEXT).record_case = 0;
	RECORD(EVENT_STREAM).record_case = 0;
	RECORD(VALUE_BYTES).record_case = RECORD(VALUE_FILE).record_case = 0;
	RECORD(VALUE_INODE).value_inode->view = h->seen = h->was = 0;
}

static void draw_records(uint64_t message, bool drained)
{
	for (size_t i = 0; i < saved__record__descriptor.n_fields; i++) {
		const ProtobufCFieldDescriptor *kind = &saved__record__descriptor.fields[i];

		assert_true(kind->id < KINDS_END);
		saved__record__init(&records[kind->id]);
		records[kind->id].record_case = kind->id;
		records[kind->id].start = random_message(kind->descriptor); /* in a union */
	}
	fit_lock(RECORD(LOCK_INODE).lock_inode, RECORD(LOCK_HANDLE).lock_handle,
		RECORD(LOCK_OWNER).lock_owner);
	fit_verdict(RECORD(QUEUE_VERDICT).queue_verdict->delivery);
	fit_reader(RECORD(QUEUE_HANDLE).queue_handle, message);
	fit_writer(RECORD(QUEUE_HANDLE).queue_handle);
	fit_value(RECORD(VALUE_HANDLE).value_handle);
	if (drained) {
		RECORD(VALUE_HANDLE).value_handle->seen_small.len = 0;
	} else {
		fit_crash(RECORD(VALUE_HANDLE).value_handle);
	}
}

/* --- a successor ---------------------------------------------------------------------------- */

static void inherit_job(struct world *w, struct queue_handle *h)
{
	Wire__SavedPop job = WIRE__SAVED_POP__INIT;

	job.queue = serial(w, 1);
	job.pop = 1;
	job.id = RECORD(QUEUE_HANDLE).queue_handle->message;
	job.attempt = RECORD(QUEUE_HANDLE).queue_handle->attempt;
	queues_inherit_pops(node_at(w, 1), &(Wire__SavedPop *){&job}, 1);
	queue_pop_inherit(h);
}

static void load_and_save(struct world *w, struct journal *journal, bool drained)
{
	static struct fs fs;
	struct core_listener listener;
	struct queue_handle *h;

	fs.loop = uv_default_loop();
	fs.o = (struct fs_options){.core = core_at(w, 1),
		.mountpoint = "",
		.journal = journal,
		.holders = holders_new(journal)};
	dues_init(&fs.dues, fs.loop);
	fs_locks_open(&fs, &listener);
	fs_queues_open(&fs, &listener);
	fs_cache_open(&fs, &listener);
	fs_reports_open(&fs);
	fs_history_open(&fs);
	ASSERT(dentries_open(&fs) == 0);
	ASSERT(load_init(&fs) == 0);
	ASSERT(load_all(&fs) == 0);
	h = ids_find(&fs.handles, OF_QUEUE);
	if (h->inherited != 0) {
		inherit_job(w, h);
	}
	fs_save(&fs, drained);
}

/* Returns the journal as the next process finds it. */
static struct journal *take_over(struct world *w, struct journal *journal, bool drained)
{
	const int fd = dup(journal_fd(journal));
	const pid_t pid = fork();
	int status;

	if (pid == 0) {
		(void)signal(SIGSEGV, SIG_DFL); /* cmocka would go on with the tests */
		load_and_save(w, journal, drained);
		_exit(0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
	journal_close(journal);
	assert_int_equal(journal_open(fd, &journal), 0);
	journal_recover(journal);
	return journal;
}

static struct journal *journal_with_records(void)
{
	static struct fs fs;

	assert_int_equal(journal_create(memfd_create("journal", 0), &fs.o.journal), 0);
	for (size_t kind = 0; kind < KINDS_END; kind++) {
		if (records[kind].record_case != 0) {
			save_record(&fs, 0, &records[kind]);
			message_note(&records[kind]);
		}
	}
	return fs.o.journal;
}

static void assert_records(const struct journal *journal)
{
	for (uint32_t kind = 0; kind < KINDS_END; kind++) {
		size_t n;
		struct journal_record *found = journal_read(journal, kind, kind + 1, &n);

		assert_int_equal(n, records[kind].record_case != 0);
		if (n > 0) {
			Saved__Record *got = saved__record__unpack(NULL, found->len, found->bytes);

			assert_string_equal(message_difference(&records[kind], got), "");
			saved__record__free_unpacked(got, NULL);
		}
		free(found);
	}
}

static void every_field_passes_through_takeovers(void **state)
{
	struct world *w = *state;

	need_pidfd_open();
	push(w, 1, JOB);
	random_messages_begin(rules);
	for (unsigned i = 0; i < JOURNALS; i++) {
		const bool drained = i % 2 == 0;
		struct journal *journal;

		draw_records(first_message(w, 1, serial(w, 1)).id, drained);
		journal = journal_with_records();
		for (unsigned k = 0; k < TAKEOVERS; k++) {
			journal = take_over(w, journal, drained);
			/* The load of an owner uses up one more number. */
			RECORD(LOCKS).locks->last_owner +=
				SKIPPED_NUMBERS + (RECORD(LOCK_OWNER).record_case != 0);
			RECORD(QUEUES).queues->last_number += SKIPPED_NUMBERS;
			assert_records(journal);
		}
		journal_close(journal);
	}
	assert_string_equal(fields_never_set(&saved__record__descriptor), "");
	random_messages_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			every_field_passes_through_takeovers, setup_nodes, teardown_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
