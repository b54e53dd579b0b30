#!/usr/bin/env bash
# queue_failures.sh - `coordctl queue run` with broken machines, bad jobs, retries, and loops that skip their message.
# shellcheck disable=SC2016 # inner shells expand their commands

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3

attr_is() { [ "$(getfattr --absolute-names --only-values -n "user.coordfs.$2" "$(queue 1 "$1")")" = "$3" ]; } # QUEUE NAME VALUE

shows() { ctl --json queue show "$1" "$2" | jq -e "$3"; } # QUEUE ID FILTER

# works NODE ARGUMENT...: starts `queue run` in the background.
works() { coordctl --socket "$cluster/node$1/http.sock" queue run "${@:2}" & }

# is_busy NODE QUEUE: the node's worker has a job until there is a file `go`, and succeeds with all others.
is_busy() {
	ctl queue push "$2" long
	works "$1" "$2" -- sh "$work/stubborn"
	has_begun
}

# --- broken machines -----------------------------------------------------------------------------------------------

# Checks J7.
a_job_with_one_delivery_runs_once() {
	local status
	in_new_dir
	ctl queue set --max-deliveries 1 mails
	is_busy 1 mails
	for status in 3 127; do
		ctl queue push mails "$status"
		expect_status "$status" ctl_on 2 queue run -1 mails -- sh -c 'echo "$COORDFS_MESSAGE" >>sent; exit "$COORDFS_MESSAGE"'
	done
	wait_until 10 attr_is mails died 2
	expect_equal "3 127" "$(paste -sd ' ' sent)" "runs"
}

# The worker with -n stays, as a retry is pending.
# Checks J8.
a_broken_machine_leaves_the_last_delivery_to_a_busy_one() {
	local limit id broken
	for limit in 2 4; do
		in_new_dir
		ctl queue set --max-deliveries $limit "busy$limit"
		is_busy 1 "busy$limit"
		id=$(push_id "busy$limit" good)
		works 2 -n "busy$limit" -- sh -c 'echo >>failed; exit 3' 2>said
		broken=$!
		wait_until 20 shows "busy$limit" "$id" ".deliveries == $((limit - 1))"
		wait_until 10 grep 'waiting for a retry' said
		touch go
		ctl queue wait -w $((30 * SLOW)) "busy$limit"
		wait $broken
		attr_is "busy$limit" died 0
		expect_equal $((limit - 1)) "$(wc -l <failed)" "runs on the broken machine"
	done
}

# The pause after seven failures is longer than the time for which a silent machine counts.
# Checks J8.
a_machine_in_a_pause_gets_the_last_delivery() {
	in_new_dir
	ctl queue set --max-deliveries 1 pausing
	ctl queue push pausing false false false false false false false
	works 1 pausing -- sh 2>said
	wait_until 30 grep 'pausing for 6.4 s' said
	wait_until 10 attr_is pausing died 7
	ctl queue set --max-deliveries 2 pausing
	works 2 pausing -- false
	ctl queue push --wait -w $((30 * SLOW)) pausing true
}

# The lease is not renewed during the wait, so only the node can say that the client is still there.
a_client_that_is_busy_with_another_queue_counts() {
	local id
	ctl queue set --max-deliveries 2 second
	ctl queue push first_of_two long
	answers 200 '.message == "long"' post 1 /queue/pop '{"queue_names":["first_of_two","second"],"ttl":600}'
	id=$(push_id second job)
	expect_status 3 ctl_on 2 queue run -1 second -- sh -c 'exit 3'
	expect_status 1 ctl_on 2 queue pop -w 7 second
	answers 200 '. == {messages: []}' post 1 /queue/pop '{"queue_name":"second","count":0}'
	answers 200 ".id == \"$id\"" post 1 /queue/pop '{"queue_name":"second"}'
}

a_client_gets_its_retry_elsewhere_only_if_it_asks() {
	local id pop="{\"queue_name\":\"asked\",\"timeout\":$((10 * SLOW))}"
	in_new_dir
	ctl queue set --max-deliveries 2 asked
	is_busy 2 asked
	id=$(push_id asked job)
	post 1 /queue/pop "$pop"
	answers 200 '. == {nacked: true}' post 1 /queue/nack "{\"queue_name\":\"asked\",\"id\":\"$id\"}"
	answers 200 '.deliveries == 2' post 1 /queue/pop "$pop"
	answers 200 '.spared == false' post 1 /queue/nack "{\"queue_name\":\"asked\",\"id\":\"$id\",\"spare\":\"always\"}"
	wait_until 10 attr_is asked died 1
	id=$(push_id asked job)
	post 1 /queue/pop "$pop"
	answers 200 .nacked post 1 /queue/nack "{\"queue_name\":\"asked\",\"id\":\"$id\",\"spare\":\"auto\"}"
	answers 200 '.message == null and .delayed == 1' post 1 /queue/pop '{"queue_name":"asked","delayed":true}'
}

a_job_remembers_its_machine_across_restarts() {
	local node
	in_new_dir
	ctl queue set --max-deliveries 2 restarted
	is_busy 2 restarted
	ctl queue push restarted job
	expect_status 3 ctl_on 3 queue run -1 restarted -- sh -c 'exit 3'
	for node in 1 2 3; do
		ctl_on $node restart
	done
	expect_status 1 ctl_on 3 queue pop -w 1 restarted
	touch go
	ctl queue wait -w $((30 * SLOW)) restarted
	attr_is restarted died 0
}

a_worker_without_the_tool_ends_and_buries_nothing() {
	local workers
	for workers in 1 3; do
		ctl queue set --max-deliveries 3 "tool$workers"
		seq 12 | ctl queue push "tool$workers"
		expect_status 127 timeout $((20 * SLOW)) coordctl queue run -j $workers "tool$workers" -- sh -c no-such-tool
		wait_until 10 attr_is "tool$workers" depth 12
		attr_is "tool$workers" died 0
	done
}

a_worker_without_the_tool_ends_after_two_jobs_with_one_delivery() {
	ctl queue set --max-deliveries 1 single
	seq 12 | ctl queue push single
	expect_status 127 timeout $((20 * SLOW)) coordctl queue run single -- sh -c no-such-tool
	wait_until 10 attr_is single died 2
	attr_is single depth 10
}

# --- bad jobs ------------------------------------------------------------------------------------------------------

the_retries_of_bad_jobs_cause_no_pause() {
	in_new_dir
	ctl queue push mixed false false false true
	ctl queue run -n mixed -- sh 2>said
	expect_no_output "long pauses" matching_lines pausing said
	wait_until 10 attr_is mixed died 3
}

# A success ends a run of failures, and each queue has a run of its own.
a_few_bad_jobs_in_a_row_are_no_outage() {
	in_new_dir
	ctl queue push few false false false false true false false false false
	ctl queue push further false false false false
	ctl queue run -n few/further -- sh 2>said
	expect_no_output "long pauses" matching_lines pausing said
	wait_until 10 attr_is few died 8
	wait_until 10 attr_is further died 4
}

an_outage_buries_few_jobs() {
	in_new_dir
	seq 200 | ctl queue push outage
	works 1 -j 4 outage -- false 2>said
	wait_until 30 grep 'pausing for 12.8 s' said
	kill $!
	wait $! || true # the signal has ended it
	[ "$(queue_attribute 1 outage died)" -le 10 ]
}

# lists_a_pause NODE QUEUE PID
lists_a_pause() { ctl_on "$1" queue workers | grep -E " $3 +sh +- +pause until [0-9:]{8} +$2\$"; }

# Each bad job has run once before the good one, and at most one of them again.
# Checks J35.
a_new_job_waits_for_no_pause() {
	local at
	for at in "--socket=$cluster/node1/http.sock" "--url=$(url 2)"; do
		in_new_dir
		ctl queue set --backoff 1s --max-deliveries 10 passing
		seq -f 'echo >>bad; exit %g' 12 | ctl queue push passing
		coordctl "$at" queue run urgent/passing -- sh 2>said &
		wait_until 20 eval 'ctl --json queue list | jq -e ".queues[] | select(.name == \"passing\") | .to_retry == 12 and .failed >= 12"'
		wait_until 10 lists_a_pause 3 passing $!
		ctl queue push --wait -w $((20 * SLOW)) passing 'cp bad before'
		[ "$(wc -l <before)" -le 13 ]
		kill $!
		wait $! || true # the signal has ended it
		wait_until 10 eval 'ctl --json queue workers passing | jq -e ".total == 0"'
		ctl queue delete passing
	done
}

a_lone_bad_job_dies_on_machines_that_have_had_no_success() {
	local node
	ctl queue set --max-deliveries 2 lone
	for node in 1 2 3; do
		works $node -j 2 lone -- sh
	done
	wait_until 10 attr_is lone consumers 6
	expect_status 1 ctl queue push --wait -w $((30 * SLOW)) lone 'echo bad input >&2; exit 3'
	ctl queue dead lone | grep 'exit status 3 on .*: bad input$'
}

a_lone_mistyped_job_dies_before_its_worker_ends() {
	ctl queue set --max-deliveries 3 first
	ctl queue push first ecoh
	expect_status 127 timeout $((20 * SLOW)) coordctl queue run first -- sh
	ctl queue dead first | grep 'exit status 127 on .*ecoh: not found'
}

each_mistyped_job_of_a_worker_that_has_worked_dies() {
	local job
	ctl queue set --max-deliveries 2 later
	works 1 -j 3 later -- sh
	ctl queue push --wait later true
	for job in 'ecoh one' 'ecoh two'; do
		expect_status 1 ctl queue push --wait -w $((20 * SLOW)) later "$job"
	done
	ctl queue push --wait -w $((20 * SLOW)) later true
}

a_pool_waits_for_its_first_good_job_before_it_gives_up() {
	in_new_dir
	ctl queue set --max-deliveries 2 slow
	ctl queue push slow ". '$work/stubborn'" 'echo >>tried; ecoh' 'echo >>tried; ecoh'
	works 1 -n -j 2 slow -- sh
	has_begun
	wait_until 10 eval '[ "$(wc -l <tried)" = 3 ]'
	touch go
	wait $!
	wait_until 10 attr_is slow died 2
}

# With each reading of the clock a millisecond later, a time limit passes between any two of them.
a_pool_ends_on_an_empty_queue_whenever_the_clock_ticks() {
	local limit
	ctl queue push empty </dev/null
	for limit in -n -w0.00{1..8}; do
		ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 timeout $((20 * SLOW)) \
			env LD_PRELOAD="$TOOLS/mount_ticking_clock.so" coordctl queue run "$limit" -j 2 empty -- true
	done
}

# --- retries -------------------------------------------------------------------------------------------------------

a_retry_is_listed_and_can_be_ended() {
	local id how
	ctl queue set --max-deliveries 0 retry
	id=$(push_id retry job)
	for how in run nack attribute; do
		case $how in
		run) expect_status 1 ctl queue run -1 -d 1h retry -- false ;;
		nack)
			post 1 /queue/pop "{\"queue_name\":\"retry\",\"timeout\":$((10 * SLOW))}"
			post 1 /queue/nack "{\"queue_name\":\"retry\",\"id\":\"$id\",\"delay\":3600}"
			;;
		attribute) bash -c 'exec <"$0"; read -r job; setfattr -n user.coordfs.nack -v 3600 /dev/stdin' "$(queue 1 retry)" ;;
		esac
		ctl queue delayed retry | grep "$id"
		ctl_on 2 queue requeue retry "$id"
		expect_status 1 ctl queue requeue retry "$id"
	done
	expect_equal "$id 4" "$(ctl queue run -1 -w $((10 * SLOW)) retry -- sh -c 'echo "$COORDFS_ID $COORDFS_DELIVERIES"')" "the job"
}

# --- while read ----------------------------------------------------------------------------------------------------

# warnings ARGUMENT...: prints how often `queue run` warns for two jobs.
warnings() {
	ctl queue push loop one two
	PATH=$PWD:$PATH ctl queue run -n "$@" 2>&1 | grep -c 'use --line' || true
}

a_loop_that_skips_its_message_gets_one_warning() {
	local loop='while IFS= read -r job; do :; done'
	in_new_dir
	printf '#!/bin/sh\nwhile read job\ndo :; done\n' >script
	chmod +x script
	expect_equal 1 "$(warnings -j 2 loop -- sh -c "$loop")" "warnings of sh -c"
	expect_equal 1 "$(warnings loop -- env bash -ec "cd /; $loop")" "warnings of bash -c"
	expect_equal 1 "$(warnings loop -- ./script)" "warnings of a script"
	expect_equal 1 "$(warnings loop -- timeout 1000 ./script)" "warnings of a script behind a wrapper"
	expect_equal 1 "$(warnings loop -- script)" "warnings of a script in PATH"
	expect_equal 1 "$(warnings loop -- bash -e script)" "warnings of the script of a shell"
}

workers_that_are_fine_get_no_warning() {
	local script
	expect_equal 0 "$(warnings --line loop -- sh -c 'while read -r job; do :; done')" "warnings with --line"
	for script in cat 'read -r job; true' 'while read -r job || [ -n "$job" ]; do :; done' \
		'xargs -n 1 | while read -r word; do :; done' 'while read -r line; do :; done </dev/null'; do
		expect_equal 0 "$(warnings loop -- sh -c "$script")" "warnings of $script"
	done
	echo whole | ctl queue push --whole loop
	expect_equal whole "$(coordctl queue run -n loop -- sh -c 'while read -r job; do echo "$job"; done' 2>&1)" "the output"
}

run_cases \
	a_job_with_one_delivery_runs_once \
	a_broken_machine_leaves_the_last_delivery_to_a_busy_one \
	a_machine_in_a_pause_gets_the_last_delivery \
	a_client_that_is_busy_with_another_queue_counts \
	a_client_gets_its_retry_elsewhere_only_if_it_asks \
	a_job_remembers_its_machine_across_restarts \
	a_worker_without_the_tool_ends_and_buries_nothing \
	a_worker_without_the_tool_ends_after_two_jobs_with_one_delivery \
	a_lone_bad_job_dies_on_machines_that_have_had_no_success \
	the_retries_of_bad_jobs_cause_no_pause \
	a_few_bad_jobs_in_a_row_are_no_outage \
	an_outage_buries_few_jobs \
	a_new_job_waits_for_no_pause \
	a_lone_mistyped_job_dies_before_its_worker_ends \
	each_mistyped_job_of_a_worker_that_has_worked_dies \
	a_pool_waits_for_its_first_good_job_before_it_gives_up \
	a_pool_ends_on_an_empty_queue_whenever_the_clock_ticks \
	a_retry_is_listed_and_can_be_ended \
	a_loop_that_skips_its_message_gets_one_warning \
	workers_that_are_fine_get_no_warning
