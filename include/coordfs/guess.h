/*
 * guess.h - the table of coordd's guesses: its conclusions about a program that the program has
 * not stated, and that may be wrong. docs/internals/guesses.md explains each one.
 *
 * Each has a counter in the metric guesses_total, which no decision reads. Pure code counts in the
 * struct that it was given, and all other code calls guess_count() (common/guesses.h).
 * tests/guesses.py checks that this table, those calls and the page agree.
 */
#ifndef COORDFS_GUESS_H
#define COORDFS_GUESS_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* The constant, and the label in the metric. */
#define GUESS_TABLE(X)                                                                             \
	X(GUESS_DONE_BY_NEXT_READ, "done_by_next_read")                                            \
	X(GUESS_DONE_BY_REOPEN, "done_by_reopen")                                                  \
	X(GUESS_DONE_BY_LIVING_ON, "done_by_living_on")                                            \
	X(GUESS_DONE_UNWATCHED, "done_unwatched")                                                  \
	X(GUESS_DONE_WITHOUT_STATUS, "done_without_status")                                        \
	X(GUESS_FAILED_WITHOUT_STATUS, "failed_without_status")                                    \
	X(GUESS_SCRIPT_IS_WORKER, "script_is_worker")                                              \
	X(GUESS_CHILD_IS_WORKER, "child_is_worker")                                                \
	X(GUESS_READER_BUFFERS, "reader_buffers")                                                  \
	X(GUESS_SEEK_BACK, "seek_back")                                                            \
	X(GUESS_READ_FILLS_BUFFER, "read_fills_buffer")                                            \
	X(GUESS_TAIL_FOLLOWS, "tail_follows")                                                      \
	X(GUESS_TREE_WALKER, "tree_walker")                                                        \
	X(GUESS_FAST_READER, "fast_reader")                                                        \
	X(GUESS_POLLER_READS, "poller_reads")                                                      \
	X(GUESS_MACHINE_HAS_WORKERS, "machine_has_workers")                                        \
	X(GUESS_WORKERS_ARE_GONE, "workers_are_gone")                                              \
	X(GUESS_LAST_CLOSE, "last_close")                                                          \
	X(GUESS_LAST_LINE_WHOLE, "last_line_whole")                                                \
	X(GUESS_LAST_LINE_CUT, "last_line_cut")                                                    \
	X(GUESS_LINE_CONTINUES, "line_continues")                                                  \
	X(GUESS_CREATOR_WRITES, "creator_writes")                                                  \
	X(GUESS_LOCK_OPEN_CREATES, "lock_open_creates")                                            \
	X(GUESS_LOCK_LOOKUP_MAY_OPEN, "lock_lookup_may_open")                                      \
	X(GUESS_FLOCK_ON_DIRECTORY, "flock_on_directory")                                          \
	X(GUESS_HOLDER_WRITES, "holder_writes")                                                    \
	X(GUESS_HOLDER_REMOVES, "holder_removes")                                                  \
	X(GUESS_LOCK_READ_CONTINUES, "lock_read_continues")                                        \
	X(GUESS_LOCK_INHERITED, "lock_inherited")                                                  \
	X(GUESS_PARENT_WAITS, "parent_waits")                                                      \
	X(GUESS_OTHER_MAY_RELEASE, "other_may_release")                                            \
	X(GUESS_SAME_THREAD, "same_thread")                                                        \
	X(GUESS_OPENER_HOLDS, "opener_holds")                                                      \
	X(GUESS_DESCENDANT_HOLDS, "descendant_holds")                                              \
	X(GUESS_VALUE_IS_FILLED, "value_is_filled")                                                \
	X(GUESS_WRITER_WAITS, "writer_waits")                                                      \
	X(GUESS_EPHEMERAL_IS_WRITTEN, "ephemeral_is_written")                                      \
	X(GUESS_EPHEMERAL_DESCRIPTOR, "ephemeral_descriptor")                                      \
	X(GUESS_SECOND_START_FAILED, "second_start_failed")                                        \
	X(GUESS_SERIES_OF_VALUES, "series_of_values")                                              \
	X(GUESS_WRITE_REPAIRS, "write_repairs")                                                    \
	X(GUESS_IF_VERSION_DESCRIPTOR, "if_version_descriptor")                                    \
	X(GUESS_READ_CONTINUES, "read_continues")                                                  \
	X(GUESS_READER_HOLDS_LOCK, "reader_holds_lock")                                            \
	X(GUESS_HOLDER_USES_VALUE, "holder_uses_value")                                            \
	X(GUESS_HOLDER_IGNORES_VALUE, "holder_ignores_value")                                      \
	X(GUESS_PAGE_BY_CALL, "page_by_call")                                                      \
	X(GUESS_CALL_HAS_ENDED, "call_has_ended")                                                  \
	X(GUESS_SEEK_BLOCKS_SIZE, "seek_blocks_size")                                              \
	X(GUESS_USER_IS_TRACEABLE, "user_is_traceable")                                            \
	X(GUESS_KILLED_WAITS_BEHIND, "killed_waits_behind")                                        \
	X(GUESS_WAITED_BEHIND_TIMEOUT, "waited_behind_timeout")                                    \
	X(GUESS_CALLER_IS_PRIVILEGED, "caller_is_privileged")                                      \
	X(GUESS_CALLER_IS_IN_GROUP, "caller_is_in_group")                                          \
	X(GUESS_LINK_IS_ONLY_SHOWN, "link_is_only_shown")                                          \
	X(GUESS_MOVE_WAS_REFUSED, "move_was_refused")                                              \
	X(GUESS_DIRECTORY_NOT_ENTERED, "directory_not_entered")                                    \
	X(GUESS_LISTING_IS_EXAMINED, "listing_is_examined")                                        \
	X(GUESS_DIRECTORY_IS_FLOODED, "directory_is_flooded")                                      \
	X(GUESS_MAPPING_OR_COPY, "mapping_or_copy")                                                \
	X(GUESS_CALLER_RETURNS, "caller_returns")                                                  \
	X(GUESS_PROCESS_IS_UNREADABLE, "process_is_unreadable")                                    \
	X(GUESS_HTTP_CLIENT_GONE, "http_client_gone")                                              \
	X(GUESS_COORDD_HANGS, "coordd_hangs")

#define GUESS_CONSTANT(constant, label) constant,
enum guess {
	GUESS_TABLE(GUESS_CONSTANT) GUESSES_,
};
#undef GUESS_CONSTANT

struct guesses {
	_Atomic uint64_t counts[GUESSES_];
};

/* Any thread may count. `g` NULL: nothing is counted. */
static inline void guess_count_in(struct guesses *g, enum guess guess)
{
	if (g != NULL) {
		atomic_fetch_add_explicit(&g->counts[guess], 1, memory_order_relaxed);
	}
}

#endif
