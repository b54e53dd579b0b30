/*
 * lag.c - measures the round trips of keep-alives, and the stalls of the loop and of the disk.
 */
#include "core/node/lag.h"

#include <inttypes.h>

/* Includes the stall that has just ended: a lease runs out before the next tick. */
static uint64_t longest_of_loop_ms(const struct lag *l, const struct node *n)
{
	return l->tick_ms != 0 ? MAX(l->current.loop_ms, n->now_ms - l->tick_ms) : 0;
}

static void time_disk(struct lag *l, const struct node *n)
{
	const uint64_t last = raft_last_index(n->raft); /* falls if the log is truncated */

	if (raft_durable_index(n->raft) < MIN(l->disk_index, last)) {
		l->current.disk_ms = MAX(l->current.disk_ms, n->now_ms - l->disk_since_ms);
	} else {
		l->disk_index = last;
		l->disk_since_ms = n->now_ms;
	}
}

void lag_tick(struct lag *l, const struct node *n)
{
	if (n->now_ms >= l->period_ms + n->o.ttl_ms) {
		l->period_ms = n->now_ms;
		l->previous = l->current;
		l->current = (struct longest_stalls){0};
	}
	l->current.loop_ms = longest_of_loop_ms(l, n);
	l->tick_ms = n->now_ms;
	if (!n->o.client) {
		time_disk(l, n);
	}
}

void lag_round_trip(struct lag *l, uint64_t took_ms)
{
	l->round_trips_ms[l->n_round_trips++ % LAG_ROUND_TRIPS] = took_ms;
}

char *lag_text(const struct lag *l, const struct node *n)
{
	const uint64_t first = l->n_round_trips - MIN(l->n_round_trips, LAG_ROUND_TRIPS);
	const uint64_t loop_ms = longest_of_loop_ms(l, n);
	struct wire_buf text = {0};

	wire_buf_print(&text, "round_trips_ms=%s", l->n_round_trips == 0 ? "none" : "");
	for (uint64_t i = first; i < l->n_round_trips; i++) {
		wire_buf_print(&text, "%s%" PRIu64, i == first ? "" : ",",
			l->round_trips_ms[i % LAG_ROUND_TRIPS]);
	}
	wire_buf_print(&text, " loop_stall_ms=%" PRIu64, MAX(loop_ms, l->previous.loop_ms));
	if (!n->o.client) {
		wire_buf_print(&text, " disk_stall_ms=%" PRIu64,
			MAX(l->current.disk_ms, l->previous.disk_ms));
	}
	wire_buf_append(&text, "", 1);
	return (char *)text.data;
}
