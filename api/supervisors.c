/*
 * supervisors.c - see supervisors.h.
 */
#include "api/supervisors.h"

#include "include/coordfs/clock.h"

/* The command is killed so long before the promise ends. A supervisor that runs is earlier: it
 * keeps at least twice that part of the lease back. */
#define MARGIN_PART 64u
#define MARGIN_MAX_MS 50u
/* Parts of a lease, each a little on the safe side of ctl/run/lease.h: a supervisor sends SIGTERM
 * after the first; or, if it knows that the node is starting, so long before the end. */
#define LATE_32NDS 19u
#define STARTING_32NDS 4u

struct api_supervisor {
	struct api *api; /* borrowed */
	uint64_t hold;
	struct saved_supervisor is;
	struct due due;
	UT_hash_handle hh;     /* api->supervisors, by hold */
	UT_hash_handle pid_hh; /* api->supervisors_by_pid */
};

static uint64_t left_ms(const struct api_supervisor *s)
{
	const uint64_t now_ms = clock_boot_ms();

	return s->is.kill_ms - MIN(s->is.kill_ms, now_ms);
}

static void supervisor_free(struct api_supervisor *s)
{
	struct api *a = s->api;

	due_clear(&a->dues, &s->due);
	HASH_DELETE(pid_hh, a->supervisors_by_pid, s);
	TABLE_DROP(a->supervisors, s);
}

static void forget(struct api_supervisor *s)
{
	const struct api_journal *j = &s->api->o.journal;

	j->put(j->ctx, JOURNAL_HTTP_SUPERVISOR, s->hold, NULL, 0);
	supervisor_free(s);
}

static void kill_command(const struct api_supervisor *s)
{
	const size_t n = s->api->o.kill_command(s->is.pid, s->is.uid, s->is.seen_ms);

	if (n > 0) {
		TRACE(&s->api->o.trace, TRACE_WARN, "api.command_killed",
			"supervisor=%u processes=%zu", s->is.pid, n);
	}
}

/* The loop's clock may have been behind when the timer was set. */
static void on_due(struct due *d)
{
	struct api_supervisor *s = CONTAINER_OF(d, struct api_supervisor, due);

	if (left_ms(s) > 0) {
		due_set(&s->api->dues, d, left_ms(s), on_due);
		return;
	}
	kill_command(s);
	forget(s);
}

/* A worker has one job at a time. Its next command must not die for a job that it has given up
 * without reaching this node. */
static void add(struct api *a, uint64_t hold, struct saved_supervisor is)
{
	struct api_supervisor *s =
		TABLE_FIND_BYTES(pid_hh, a->supervisors_by_pid, &is.pid, sizeof is.pid);

	if (s != NULL) {
		forget(s);
	}
	s = TABLE_NEW(a->supervisors, hold, hold);
	s->api = a;
	s->is = is;
	HASH_ADD(pid_hh, a->supervisors_by_pid, is.pid, sizeof is.pid, s);
	due_set(&a->dues, &s->due, left_ms(s), on_due);
}

static uint64_t less_margin(uint64_t ms)
{
	return ms - MIN(ms / MARGIN_PART, MARGIN_MAX_MS);
}

static bool is_of_coordctl(const struct http_request *r)
{
	const char *agent = http_header(r, "User-Agent");

	return agent != NULL && strcmp(agent, API_SOCKET_AGENT) == 0;
}

void supervisor_renewed(struct api *a, const struct http_request *r, uint64_t hold,
	uint64_t lease_ms, uint64_t limit_ms)
{
	struct api_supervisor *before = TABLE_FIND(a->supervisors, hold);
	/* The timers that end the hold count from the start of the request too. Counted from
	 * now, the kill would come after the end of the hold if coordd has stalled meanwhile. */
	const uint64_t from_ms = a->request_ms;
	struct saved_supervisor is = {.seen_ms = from_ms,
		.kill_ms = from_ms + less_margin(lease_ms),
		.late_ms = from_ms + lease_ms * LATE_32NDS / 32,
		.limit_ms = limit_ms != UINT64_MAX ? from_ms + less_margin(limit_ms) : UINT64_MAX,
		.longest_ms = lease_ms};
	struct http_peer peer;

	if (lease_ms == 0) {
		return; /* the supervisor goes by the last promise, which may be a predecessor's */
	}
	if (before != NULL) {
		is.kill_ms = MAX(is.kill_ms, before->is.kill_ms);
		is.late_ms = MAX(is.late_ms, before->is.late_ms);
		is.longest_ms = MAX(is.longest_ms, before->is.longest_ms);
		forget(before);
	}
	if (!http_peer(r, &peer) || peer.pid == 0) {
		return;
	}
	is.kill_ms = MIN(is.kill_ms, is.limit_ms);
	if (!is_of_coordctl(r)) {
		is.late_ms = UINT64_MAX; /* other programs have rules of their own */
	}
	is.pid = peer.pid;
	is.uid = peer.uid;
	add(a, hold, is);
	a->o.journal.put(a->o.journal.ctx, JOURNAL_HTTP_SUPERVISOR, hold, &is, sizeof is);
}

void supervisor_extend(struct saved_supervisor *s, uint64_t now_ms, uint64_t lease_ms)
{
	lease_ms = MIN(lease_ms, s->longest_ms);
	s->kill_ms = MIN(MAX(s->kill_ms, now_ms + less_margin(lease_ms)), s->limit_ms);
	if (now_ms < s->late_ms) {
		s->late_ms = MAX(s->late_ms,
			now_ms + lease_ms - MIN(lease_ms, s->longest_ms * STARTING_32NDS / 32));
	}
}

void supervisor_end(struct api *a, uint64_t hold)
{
	struct api_supervisor *s = TABLE_FIND(a->supervisors, hold);

	if (s == NULL) {
		return;
	}
	if (left_ms(s) == 0) {
		kill_command(s);
	}
	forget(s);
}

/* 0: the journal has none. */
static uint64_t read_incarnation(const struct api_journal *j, enum api_journal_kind kind)
{
	size_t n;
	CLEANUP(freep) struct journal_record *records = j->read(j->ctx, kind, &n);
	uint64_t incarnation = 0;

	if (n == 1 && records->len == sizeof incarnation) {
		memcpy(&incarnation, records->bytes, sizeof incarnation);
	}
	return incarnation;
}

/* A process of 0.4.0 renews holds, and leaves the records as they are. After such a process, they
 * would have healthy commands killed. */
bool supervisors_are_current(const struct api_journal *j)
{
	return read_incarnation(j, JOURNAL_HTTP_SUPERVISING) ==
	       read_incarnation(j, JOURNAL_HTTP_INCARNATION);
}

void supervisors_open(struct api *a)
{
	const struct api_journal *j = &a->o.journal;
	const bool are_current = supervisors_are_current(j);
	size_t n;
	CLEANUP(freep)
	struct journal_record *records = j->read(j->ctx, JOURNAL_HTTP_SUPERVISOR, &n);
	struct saved_supervisor is;

	for (size_t i = 0; i < n && records[i].len == sizeof is; i++) {
		if (are_current) {
			memcpy(&is, records[i].bytes, sizeof is);
			add(a, records[i].id, is);
		} else {
			j->put(j->ctx, JOURNAL_HTTP_SUPERVISOR, records[i].id, NULL, 0);
		}
	}
}

void supervisors_close(struct api *a)
{
	struct api_supervisor *s, *next;

	HASH_ITER (hh, a->supervisors, s, next) {
		supervisor_free(s);
	}
}
