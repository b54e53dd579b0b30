#!/usr/bin/env bash
# queue_table.sh - the fate of a job, for each kind of worker, each setting of its queue, and each way of ending.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 3 --ttl $((3 + 2 * SLOW))s

runs_or_has_failed() { [ -e running ] || is_gone "$table"; }

# begin ENDING: returns when all jobs run, through node 1. That node owns about a third of their queues.
begin() {
	in_new_dir
	mkfifo judge
	python3 -B "$SOURCE/tests/mount/queues/queue_table.py" "$1" "$(socket 1)" "$(mnt 1)/queues" "$(url 1)" 0<>judge &
	table=$!
	wait_until 60 runs_or_has_failed
	[ -e running ]
}

judge_at() { # SOCKET
	echo "$1" >judge
	wait "$table"
}

ends_by() { # ENDING
	begin "$1"
	judge_at "$(socket 2)"
}

a_job_that_succeeds_is_done() { ends_by success; }

# Checks J6.
a_job_that_fails_counts() { ends_by failure; }

# Checks J6.
a_worker_that_is_killed_counts() { ends_by sigkill; }

# Checks J7.
a_worker_that_is_stopped_does_not_count() { ends_by sigterm; }

a_new_queue_of_the_same_name_starts_clean() { ends_by removal; }

# Checks J7, J9.
a_stop_of_coordd_counts_unless_the_job_has_a_lease() {
	begin stop
	mc stop 1
	mc start 1
	judge_at "$(socket 2)"
}

# Checks J7, J9.
a_stop_of_the_cluster_counts_unless_the_job_has_a_lease() {
	begin shutdown
	mc stop 3
	mc stop 2
	mc stop 1
	mc up
	wait_until 30 is_served
	judge_at "$(socket 2)"
}

# Checks J7, J9.
an_outage_counts_unless_the_job_has_a_lease() {
	begin outage
	mc pause 2
	mc pause 3
	wait_until 30 has_no_lease 1
	mc resume 2
	mc resume 3
	wait_until 30 is_served
	judge_at "$(socket 2)"
}

# Checks J7.
a_restore_is_no_failure() {
	local restored
	begin restore
	ctl backup backup
	ctl restore backup --dir "$work/restored" --listen "127.0.0.1:$((port + 8))"
	"$COORDFS_COORDD" --dir "$work/restored" --secret-file "$cluster/secret" --http off &
	restored=$!
	wait_until 30 ctl --socket "$work/restored/http.sock" queue list
	judge_at "$work/restored/http.sock"
	kill "$restored"
	wait "$restored"
}

run_cases \
	a_job_that_succeeds_is_done \
	a_job_that_fails_counts \
	a_worker_that_is_killed_counts \
	a_worker_that_is_stopped_does_not_count \
	a_new_queue_of_the_same_name_starts_clean \
	a_stop_of_coordd_counts_unless_the_job_has_a_lease \
	a_stop_of_the_cluster_counts_unless_the_job_has_a_lease \
	an_outage_counts_unless_the_job_has_a_lease \
	a_restore_is_no_failure
