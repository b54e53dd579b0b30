/*
 * acts_test.c - each kind of act that any user can repeat has its own budget of reports.
 */
#include "core/state/history/internal.h"
#include "tests/unit/node/node_fixture.h"

#include "core/reports/acts/acts.h"
#include "include/coordfs/queue.h"

#define BUDGETS (offsetof(struct acts, notices) / sizeof(struct audit_budget))

#define NAME(text)                                                                                 \
	{                                                                                          \
		sizeof(text) - 1, (uint8_t *)(text)                                                \
	}
#define ACT(KIND, field, Type, ...)                                                                \
	{                                                                                          \
		.op_case = WIRE__COMMAND__OP_##KIND, .field = &(Wire__##Type){__VA_ARGS__},        \
		.author = &author                                                                  \
	}

static Wire__Author author;
static Wire__QueuePurged purged;

static const struct {
	const char *event;
	Wire__Command command;
} kinds[] = {
	{"queue.removed", ACT(QUEUE_REMOVE, queue_remove, QueueRemove, .name = NAME("q"))},
	{"queue.purged", ACT(QUEUE_MOVE, queue_move, QueueMove, .purged = &purged)},
	{"queue.messages_removed", ACT(QUEUE_MOVE, queue_move, QueueMove, .requeue = false)},
	{"queue.requeued", ACT(QUEUE_MOVE, queue_move, QueueMove, .requeue = true)},
	{"queue.skipped", ACT(QUEUE_MOVE, queue_move, QueueMove, .skip = true)},
	{"queue.changed",
		ACT(QUEUE_SET_ATTR, queue_set_attr, QueueSetAttr, .mask = CORE_QUEUE_SET_MODE)},
	{"lock.break_announced",
		ACT(LOCK_BREAK, lock_break, LockBreak, .name = NAME("l"), .notice = true)},
	{"directory.removed", ACT(VALUE_REMOVE, value_remove, ValueRemove, .dir = CORE_CACHE_ROOT,
				      .name = NAME("d"), .directory = true)},
	{"history.set", ACT(HISTORY_SET, history_set, HistorySet, .dir = NAME("kept"))},
	{"history.ended", ACT(HISTORY_SET, history_set, HistorySet, .dir = NAME("ended"))},
	{"history.forgotten",
		ACT(HISTORY_ERASE, history_erase, HistoryErase, .path = NAME("kept"))},
};

_Static_assert(ARRAY_SIZE(kinds) == BUDGETS, "each budget has a row");

struct lines {
	const char *event;
	unsigned count;
};

static void count_line(void *ctx, enum trace_level level, const char *event, const char *kv)
{
	struct lines *lines = ctx;

	assert_string_equal(event, lines->event);
	lines->count++;
}

/* Returns the number of lines in the log. */
static unsigned repeat(struct node *n, struct acts *all, size_t kind, unsigned times)
{
	const struct applied_command c = {&kinds[kind].command, .status = ST_OK, .token = 1};
	const struct tracer former = n->o.raft.trace;
	struct lines lines = {kinds[kind].event};
	struct events events = {0};

	n->o.raft.trace = (struct tracer){count_line, &lines, TRACE_INFO};
	for (unsigned i = 0; i < times; i++) {
		acts_applied(n, &events, all, &c);
	}
	n->o.raft.trace = former;
	assert_int_equal(events.n, lines.count);
	events_fini(&events);
	return lines.count;
}

/* Checks C20. */
static void a_flood_of_one_kind_hides_no_other(void **state)
{
	struct world *w = world_new(1);
	struct node *n = node_at(w, settled_leader(w));
	struct acts all = {0};

	(void)history_new(n->state, &(struct history_setting){.dir = {"kept", 4},
					    .keep_ms = 60000,
					    .max_bytes = HISTORY_BYTES_DEFAULT,
					    .max_entries = HISTORY_ENTRIES_MAX});
	for (size_t kind = 0; kind < ARRAY_SIZE(kinds); kind++) {
		assert_int_equal(repeat(n, &all, kind, 101), 100);
	}
	pass(w, 1000);
	for (size_t kind = 0; kind < ARRAY_SIZE(kinds); kind++) {
		assert_int_equal(repeat(n, &all, kind, 2), 1);
	}
	world_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_flood_of_one_kind_hides_no_other),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
