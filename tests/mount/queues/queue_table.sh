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
	python3 -B "$SOURCE/tests/mount/queues/queue_table.py" "$1" "$(socket 1)" "$(mnt 1)/queues" "$(url 1)" \
		"${servers:-$cluster}/node1/http.sock" 0<>judge &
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

has_worker() { ctl --json queue workers "$1" | jq -e '.total == 1'; } # QUEUE

# Checks J6.
a_job_that_its_worker_has_not_begun_does_not_count() {
	local node worker deliveries
	for node in "--socket=$(socket 1)" "--url=$(url 1)"; do
		ctl queue set --max-deliveries 1 unbegun
		coordctl "$node" queue run --ttl 2 unbegun true &
		worker=$!
		wait_until 30 has_worker unbegun
		kill -STOP "$worker"
		ctl queue push unbegun job
		deliveries=$(ctl queue run -1 -w $((10 * SLOW)) unbegun -- printenv COORDFS_DELIVERIES) || deliveries=none
		kill -KILL "$worker"
		expect_status 137 wait "$worker"
		expect_equal 1 "$deliveries" "deliveries with $node"
	done
}

is_dead() { ctl --json queue dead "$1" | jq -e '.messages | length == 1'; } # QUEUE

# Checks J7.
a_pop_that_is_killed_while_it_prints_counts() {
	local reader
	in_new_dir
	mkfifo pipe
	ctl queue set --max-deliveries 1 printed
	seq 100000 | ctl queue push --whole printed
	coordctl --url "$(url 1)" queue pop --ttl $((2 + SLOW)) printed 1<>pipe &
	reader=$!
	read -r -t $((10 * SLOW)) _ <>pipe
	kill -KILL "$reader"
	expect_status 137 wait "$reader"
	wait_until 30 is_dead printed
}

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
	ctl --socket "${servers:-$cluster}/node1/http.sock" backup backup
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
	a_job_that_its_worker_has_not_begun_does_not_count \
	a_pop_that_is_killed_while_it_prints_counts \
	a_new_queue_of_the_same_name_starts_clean \
	a_stop_of_coordd_counts_unless_the_job_has_a_lease \
	a_stop_of_the_cluster_counts_unless_the_job_has_a_lease \
	an_outage_counts_unless_the_job_has_a_lease \
	a_restore_is_no_failure
