/*
 * snapshot_state_fixture.h - takes a snapshot of a state and restores it at once.
 */
#ifndef TESTS_SNAPSHOT_STATE_FIXTURE_H
#define TESTS_SNAPSHOT_STATE_FIXTURE_H

#include "tests/unit/state/state_fixture.h"

static inline void take(struct state *s, struct wire_buf *out)
{
	struct state_snapshot *snap = state_snapshot_begin(s);
	const uint64_t work = state_work(s); /* the last command is finished only now */

	while (state_snapshot_next(snap, SIZE_MAX, out)) {
	}
	state_snapshot_free(snap);
	assert_int_equal(state_work(s), work); /* otherwise it brings the next snapshot nearer */
}

static inline int restore(const void *data, size_t len, struct state **ret_state)
{
	struct state_restore *r = state_restore_new(NULL);
	int rc = state_restore_feed(r, data, len);

	if (rc < 0) {
		assert_int_equal(state_restore_end(r, ret_state), rc);
		return rc;
	}
	return state_restore_end(r, ret_state);
}

#endif
