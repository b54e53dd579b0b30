/*
 * supervisors_test.c - any number of promises to supervisors outlast any number of takeovers.
 */
#include "tests/unit/input/draw.h"

#include <sys/mman.h>

#include "include/coordfs/clock.h"
#include "api/supervisors.h"
#include "fs/takeover/journal.h"

#define HOLDS 5u
#define FIRST_PID 100u
#define FIRST_UID 200u

/* Sets of holds, with a bit for each. */
static unsigned promised, overdue, killed;

static size_t kill_command(uint32_t pid, uint32_t uid, uint64_t seen_ms)
{
	const uint32_t hold = (pid - FIRST_PID) % HOLDS;

	assert_int_equal(uid, FIRST_UID + hold);
	assert_int_equal(seen_ms, hold);
	assert_false(killed & 1u << hold);
	killed |= 1u << hold;
	return 1;
}

static void put_record(void *ctx, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	journal_put(ctx, kind, id, bytes, len);
}

static struct journal_record *read_records(void *ctx, uint32_t kind, size_t *ret_n)
{
	return journal_read(ctx, kind, kind + 1, ret_n);
}

static void promise(struct journal *j, uint32_t hold)
{
	const bool is_overdue = draw(2) == 0;
	const struct saved_supervisor s = {.pid = FIRST_PID + hold,
		.uid = FIRST_UID + hold,
		.seen_ms = hold,
		.kill_ms = clock_boot_ms() + (is_overdue ? 0 : HOUR_MS)};

	put_record(j, JOURNAL_HTTP_SUPERVISOR, 1 + hold, &s, sizeof s);
	promised |= 1u << hold;
	overdue = (overdue & ~(1u << hold)) | (unsigned)is_overdue << hold;
}

static void stop_loop(struct due *d)
{
	uv_stop(uv_default_loop());
}

/* In the life of a process, some holds end, and its timers may run. */
static void live(struct api *a)
{
	unsigned ended = 0;
	struct due last = {0};

	killed = 0;
	supervisors_open(a);
	for (uint32_t hold = 0; hold < HOLDS; hold++) {
		if (draw(4) == 0) {
			supervisor_end(a, 1 + hold);
			ended |= 1u << hold;
		}
	}
	if (draw(2) == 0) {
		due_set(&a->dues, &last, 1, stop_loop);
		(void)uv_run(uv_default_loop(), UV_RUN_DEFAULT);
		ended |= overdue;
	}
	supervisors_close(a);
	assert_int_equal(killed, promised & overdue & ended);
	promised &= ~ended;
}

/* Checks L9. */
static void each_overdue_command_is_killed_once_and_no_other(void **state)
{
	static struct api a = {.o.kill_command = kill_command};
	struct journal *j;

	assert_int_equal(journal_create(memfd_create("test", 0), &j), 0);
	a.o.journal = (struct api_journal){.ctx = j, .put = put_record, .read = read_records};
	dues_init(&a.dues, uv_default_loop());
	for (uint64_t life = 1; life <= ROUNDS / 10; life++) {
		size_t n_records;

		for (uint64_t n = draw(HOLDS); n > 0; n--) {
			promise(j, (uint32_t)draw(HOLDS));
		}
		put_record(j, JOURNAL_HTTP_INCARNATION, 0, &life, sizeof life);
		if (draw(8) != 0) {
			put_record(j, JOURNAL_HTTP_SUPERVISING, 0, &life, sizeof life);
		} else {
			promised = 0; /* the predecessor was of 0.4.0 */
		}
		live(&a);
		free(read_records(j, JOURNAL_HTTP_SUPERVISOR, &n_records));
		assert_int_equal(n_records, __builtin_popcount(promised));
	}
	dues_close(&a.dues, NULL);
	(void)uv_run(uv_default_loop(), UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(uv_default_loop()), 0);
	journal_close(j);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_overdue_command_is_killed_once_and_no_other),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
