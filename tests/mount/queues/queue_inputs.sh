#!/usr/bin/env bash
# queue_inputs.sh - a push, and the record of a periodic job, come after the earlier writes of their machine to cache/.
#
# No write is written back by its age here, so only these can bring it into the log.
# shellcheck disable=SC2016 # inner shells expand their commands

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3 --ttl $((4 + SLOW / 2))s --timeo $((30 * SLOW))s --writeback 1h

state_of() { getfattr --absolute-names --only-values -n user.coordfs.state "$(value 3 "$1")"; } # NAME

is_unwritten() { [ "$(state_of "$1")" = M ]; } # NAME

is_written() { [ "$(state_of "$1")" = E ]; } # NAME

# prepare NAME: makes an empty queue, and a value with "old" on disk.
prepare() {
	: >"$(queue 3 "$1")"
	echo old | dd of="$(value 3 "$1")" conv=fsync status=none
}

# --- pushes --------------------------------------------------------------------------------------------------------

# Checks J12.
a_job_arrives_with_its_input_although_its_machine_dies() {
	local name names=(mount append last_line http coordctl)
	for name in "${names[@]}"; do
		prepare "$name"
	done

	echo new >"$(value 3 mount)"
	echo job >"$(queue 3 mount)"
	is_written mount

	echo new >>"$(value 3 append)"
	echo job >"$(queue 3 append)"
	is_written append

	echo new >"$(value 3 last_line)"
	printf job >"$(queue 3 last_line)"
	wait_until 10 grep -q job "$(queue 1 last_line)@peek"
	is_written last_line

	answers 200 .version post 3 /cache/write '{"key":"http","value":"new\n","sync":false}'
	is_unwritten http
	answers 200 . post 3 /queue/push '{"queue_name":"http","message":"job"}'
	is_written http

	echo new >"$(value 3 coordctl)"
	ctl_on 3 queue push coordctl job
	kill_coordd_of 3
	wait_until 30 has_no_session 1 3
	for name in "${names[@]}"; do
		expect_equal "job new" "$(cat "$(queue 1 "$name")@peek") $(tail -n 1 "$(value 1 "$name")")" "job and input of $name"
	done
	wait_until 30 mc start 3
}

# Checks J12.
an_open_value_delays_no_push() {
	prepare emptied
	prepare appended
	coproc python3 -c '
import os, sys
os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND), b"new\n")
print(flush=True)
input()' "$(value 3 appended)"
	read -r _ <&"${COPROC[0]}"
	exec 3>"$(value 3 emptied)"
	echo new >&3 # the shell closes a copy of the descriptor
	echo job >"$(queue 3 emptied)"
	ctl_on 3 queue push appended job
	is_unwritten emptied
	is_unwritten appended

	exec 3>&-
	echo >&"${COPROC[1]}"
	wait
	ctl_on 3 queue push appended job
	is_written emptied
	is_written appended
}

knows_no_leader() { ! api 3 /raft/status | head -n 1 | jq -e '.leader // 0 | . > 0'; }

requests_that_follow_a_lost_write_are_refused() {
	local version pusher
	prepare lost
	version=$(post 3 /cache/write '{"key":"record","value":"1","sync":true}' | head -n 1 | jq .version)
	echo new >"$(value 3 lost)"
	mc kill 1
	mc kill 2
	wait_until 5 knows_no_leader
	answers 424 '.error == "write_lost"' post 3 /queue/push '{"queue_name":"lost","message":"job"}' &
	pusher=$!
	wait_until 20 has_no_lease 3
	mc up
	wait $pusher
	expect_no_output "the jobs of the queue" cat "$(queue 1 lost)@peek"
	answers 424 '.error == "write_lost"' post 3 /cache/write "{\"key\":\"record\",\"value\":\"2\",\"after\":$version}"
	expect_equal "old 1" "$(cat "$(value 1 lost)" "$(value 1 record)" | xargs)" "the values"
}

# --- periodic jobs -------------------------------------------------------------------------------------------------

# Checks J13.
a_periodic_job_is_done_after_its_result() {
	prepare daily
	ctl_on 3 lock run --once-per day daily -- sh -c 'echo new >"$0"' "$(value 3 daily)"
	is_written daily
}

# Checks J13.
a_periodic_job_runs_again_if_its_result_is_lost() {
	local runner
	outlast_kills 3
	prepare again
	in_new_dir
	mkfifo finish
	ctl_on 3 lock run --once-per day again -- sh -c 'echo new >"$0"; echo $$ >pid; read -r _ <finish' "$(value 3 again)" 2>said &
	runner=$!
	has_begun
	kill_coordd_of 3
	wait_until 30 mc start 3
	expect_equal old "$(cat "$(value 1 again)")" "the result"
	echo 1<>finish
	expect_status 125 wait $runner
	grep 'has lost a write' said
	ctl_on 1 lock run --once-per day again -- touch ran
	test -e ran
}

# --- another coordd ------------------------------------------------------------------------------------------------

# Checks J16.
a_worker_with_a_url_warns_beside_a_mount() {
	in_new_dir
	prepare url
	coordctl --url "$(url 1)" queue run -n url -- true 2>said
	grep 'warning: this machine has a mount' said
	coordctl queue run -n url -- true 2>said
	expect_no_output "what a worker says that uses the socket" cat said
}

run_cases \
	an_open_value_delays_no_push \
	a_periodic_job_is_done_after_its_result \
	a_worker_with_a_url_warns_beside_a_mount \
	a_periodic_job_runs_again_if_its_result_is_lost \
	a_job_arrives_with_its_input_although_its_machine_dies \
	requests_that_follow_a_lost_write_are_refused
