#!/usr/bin/env bash
# queue_ack.sh - a job that is read from NAME@ack is done only by fsync, and a worker that repeats interrupted reads gets its jobs.
# The workers are in queue_ack.py.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3 --ttl $((4000 + 250 * SLOW))ms

# Runs the function of queue_ack.py that has the name of the case.
try() { python3 -B "$SOURCE/tests/mount/queues/queue_ack.py" "$cluster" "${FUNCNAME[1]}"; }

# Checks J43.
each_end_without_fsync_gives_the_job_back() { try; }

# Checks J43.
a_read_before_fsync_fails_and_takes_nothing() {
	try
	grep 'WARN queue.not_acknowledged queue="a_read_before' "$cluster/node1/coordd.log"
}

# Checks J43.
a_reader_that_fills_its_buffer_gets_one_job() { try; }

a_job_is_read_in_parts_as_a_packet_or_until_the_queue_is_empty() { try; }

any_thread_or_process_can_acknowledge() { try; }

# Checks J44.
fsync_fails_if_the_job_is_no_longer_the_workers() { try; }

poll_reports_the_next_job_only_after_fsync() { try; }

a_pool_that_is_stopped_again_and_again_loses_nothing() { try; }

# Checks J45.
in_the_plain_queue_an_exit_with_0_ends_the_job_of_a_waiting_thread() { try; }

a_worker_under_a_fast_timer_gets_its_jobs() { try; }

a_drain_that_waits_for_the_rate_ends_under_a_timer() { try; }

# across COMMAND...: the worker of this case stops in the middle, and goes on after the command.
across() {
	local name=${FUNCNAME[1]} pid input

	coproc WORKER { exec python3 -B "$SOURCE/tests/mount/queues/queue_ack.py" "$cluster" "$name"; }
	pid=$! input=${WORKER[1]}
	read -r _ <&"${WORKER[0]}"
	"$@"
	echo >&"$input"
	wait "$pid"
}

kill_and_start() { kill_coordd_of 1 && mc start 1; }

start_after_its_session() { wait_until 20 has_no_session 2 1 && mc start 1; }

lose_the_session_and_restart() {
	kill -STOP "$(node_pid 1)"
	wait_until 20 has_no_session 2 1
	kill -CONT "$(node_pid 1)"
	wait_until 20 has_session 2 1
	mc restart 1
}

a_job_is_acknowledged_after_a_restart() { across mc restart 1; }

a_job_is_acknowledged_after_a_kill() {
	outlast_kills 1
	across kill_and_start
}

a_worker_goes_on_after_a_failed_job_and_a_kill() {
	outlast_kills 1
	across kill_and_start
}

# Checks J44.
a_job_that_has_gone_back_stays_so_after_a_kill() {
	outlast_kills 1
	across kill_and_start
}

a_nack_never_gives_back_the_job_of_another_descriptor() { try; }

a_job_that_went_with_the_session_is_not_taken_for_the_next() { across lose_the_session_and_restart; }

# Checks J44.
the_end_and_the_writes_of_a_job_outlast_its_machine() {
	across start_after_its_session
	expect_equal result "$(cat "$(value 2 result)")" "the job's write"
	expect_no_output "the jobs" cat "$(queue 2 "${FUNCNAME[0]}@peek")"
}

pause_the_others() { mc pause 2 && mc pause 3; }

fsync_fails_without_a_majority() {
	across pause_the_others
	mc resume 2
	mc resume 3
}

run_cases \
	each_end_without_fsync_gives_the_job_back \
	a_read_before_fsync_fails_and_takes_nothing \
	a_reader_that_fills_its_buffer_gets_one_job \
	a_job_is_read_in_parts_as_a_packet_or_until_the_queue_is_empty \
	any_thread_or_process_can_acknowledge \
	fsync_fails_if_the_job_is_no_longer_the_workers \
	poll_reports_the_next_job_only_after_fsync \
	a_pool_that_is_stopped_again_and_again_loses_nothing \
	in_the_plain_queue_an_exit_with_0_ends_the_job_of_a_waiting_thread \
	a_worker_under_a_fast_timer_gets_its_jobs \
	a_drain_that_waits_for_the_rate_ends_under_a_timer \
	a_job_is_acknowledged_after_a_restart \
	a_job_is_acknowledged_after_a_kill \
	a_worker_goes_on_after_a_failed_job_and_a_kill \
	a_job_that_has_gone_back_stays_so_after_a_kill \
	a_nack_never_gives_back_the_job_of_another_descriptor \
	a_job_that_went_with_the_session_is_not_taken_for_the_next \
	the_end_and_the_writes_of_a_job_outlast_its_machine \
	fsync_fails_without_a_majority
