#!/usr/bin/env bash
# guarantees.sh - shows the limits of docs/reference/contract.md that no other test meets. If coordfs overcomes one, its case
# fails, and the sentence can go.
# shellcheck disable=SC2016 # the inner shells expand their variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 2 --ttl $((10 * SLOW))s

has_jobs() { [ "$(xargs <"$(queue 1 "$1@peek")")" = "$2" ]; } # QUEUE JOBS

# A script for sh: makes the file "begun", and waits for the file "go". It also ends with the test's directory.
WORK='touch begun; while [ -e begun ] && [ ! -e go ]; do sleep 0.05; done'

# Checks L17.
a_lock_on_a_directory_excludes_only_its_machine() {
	local dir

	mkdir "$(value 1 dir)"
	for dir in locks cache/dir; do
		exec 9<"$(mnt 1)/$dir"
		flock 9
		expect_status 1 flock -n "$(mnt 1)/$dir" true
		flock -n "$(mnt 2)/$dir" true
	done
}

# The receiver can tell the two holders apart by their tokens.
# Checks L12, L19.
a_holder_that_ignores_the_signal_goes_on_beside_the_next() {
	in_new_dir
	sh -c 'trap "" TERM; exec 9>"$0"; flock 9; token=$(getfattr -n user.coordfs.token --only-values "$0")
		'"$WORK"'; echo "$token" >late' "$(lock 1 deaf)" &
	wait_until 10 test -e begun
	wait_until 10 holders_are 2 deaf 1
	ctl_on 2 lock break deaf
	ctl_on 2 lock run deaf -- sh -c 'touch go; until [ -s late ]; do sleep 0.05; done; [ "$(cat late)" -lt "$COORDFS_TOKEN" ]'
	wait $!
}

# Checks L13.
a_process_without_the_descriptor_gets_no_signal() {
	in_new_dir
	sh -c 'mkdir "$0" && '"$WORK" "$(lock 1 made)" &
	wait_until 10 test -e begun
	wait_until 10 holders_are 2 made 1
	ctl_on 2 lock break made
	wait_until 10 flock -n "$(lock 1 made)" true
	touch go
	wait $!

	in_new_dir
	flock -o "$(lock 1 closed)" sh -c "$WORK; touch ended" &
	wait_until 10 test -e begun
	wait_until 10 holders_are 2 closed 1
	ctl_on 2 lock break closed
	expect_status 143 wait $!
	touch go
	wait_until 10 test -e ended
}

# Checks C7.
an_unseen_program_gets_no_signal_and_loses_its_job() {
	local holder

	unshare -pf true || skip "no namespaces here"
	in_new_dir
	ctl_on 1 --json token --client --name unseen | jq -r .token | install -m 600 /dev/stdin token
	unshare -pf "$COORDFS_COORDD" --dir "$PWD/dir" --connect "127.0.0.1:$port" --client-token token --mount "$PWD/tree" \
		--ttl $((10 * SLOW))s 2>"$work/said" &
	client=$!
	trap 'kill $(pgrep -P "$client"); wait "$client" || true; case_cleanup' EXIT
	wait_until 20 grep -q session.live "$work/said"

	sh -c 'exec 9>tree/locks/unseen; flock 9; '"$WORK"'; ! echo lost >&9' &
	holder=$!
	wait_until 10 test -e begun
	wait_until 10 holders_are 2 unseen 1
	ctl_on 2 lock break unseen
	wait_until 10 flock -n tree/locks/unseen true
	touch go
	wait "$holder"

	echo job >tree/queues/unseen
	wait_until 10 has_jobs unseen job
	expect_status 137 sh -c 'exec <tree/queues/unseen; read -r job; kill -KILL $$'
	wait_until 10 has_jobs unseen ""
	grep 'guess="done_unwatched"} [1-9]' tree/status/metrics
	grep 'guess="lock_lookup_may_open"} [1-9]' tree/status/metrics
	expect_no_output "dead letters" cat "$(queue 1 unseen@dead)"
}

# Checks J20.
a_file_that_is_moved_onto_a_queue_replaces_its_jobs() {
	echo old >"$(queue 1 moved)"
	echo new >"$work/list"
	mv "$work/list" "$(queue 1 moved)"
	wait_until 10 has_jobs moved new
}

# Checks J21.
half_a_line_from_behind_a_pipe_is_a_job() {
	expect_status 1 eval "sh -c 'printf \"whole\nhal\"; exit 1' | cat >'$(queue 1 piped)'"
	wait_until 10 has_jobs piped "whole hal"
}

# Checks J26.
reading_on_finishes_a_failed_job() {
	seq 2 >"$(queue 1 ignored)"
	expect_status 1 sh -c 'exec <"$0"; read -r job; false; read -r job; exit 1' "$(queue 1 ignored)"
	wait_until 10 has_jobs ignored 2
}

# replace VALUE SCRIPT: follows the rule of the page, with the script as `generate`.
replace() {
	local rule

	rule=$(sed -n 's/^- [^ ]* Replace a value with `\([^`]*\)`.*/\1/p' "$SOURCE/docs/reference/contract.md")
	[[ $rule = *generate* ]] || fail "the page has no such rule"
	sh -c "generate() ($2); ${rule//NAME/$1}"
}

# Checks V14, V18.
only_mv_hides_a_part_of_a_value() {
	local generate='printf part; exit 1'

	echo old >"$(value 1 list)"
	expect_failure replace "$(value 1 list)" "$generate"
	expect_failure compgen -G "$(value 1 list).*"
	sync "$(value 1 list)"
	expect_equal old "$(cat "$(value 2 list)")" "the value after a failure before the mv"
	exec 8<"$(value 2 list)"
	replace "$(value 1 list)" "echo the new one"
	expect_equal old "$(cat <&8)" "what a reader from before the mv gets"
	expect_equal "the new one" "$(cat "$(value 2 list)")" "what a later reader gets"

	exec 9>"$(value 1 list)"
	printf first >&9
	expect_equal first "$(cat "$(value 2 list)")" "what a reader gets beside a slow writer"
	exec 9>&-
	expect_failure sh -c "$generate" >"$(value 1 list)"
	expect_equal part "$(cat "$(value 2 list)")" "what a failed writer leaves"
}

# Checks V18.
two_writers_that_follow_the_rule_publish_whole_values() {
	in_new_dir
	replace "$(value 1 both)" "echo slow 1; $WORK; echo slow 2" &
	wait_until 10 test -e begun
	replace "$(value 2 both)" "echo fast 1; echo fast 2"
	expect_equal "fast 1 fast 2" "$(xargs <"$(value 1 both)")" "the value of the fast writer"
	touch go
	wait $!
	expect_equal "slow 1 slow 2" "$(xargs <"$(value 2 both)")" "the value of the slow writer"
	expect_equal 644 "$(stat -c %a "$(value 2 both)")" "the mode"
}

# Checks V19.
a_lock_on_a_value_does_not_survive_mv() {
	echo old >"$(value 1 locked)"
	exec 9<"$(value 1 locked)"
	flock 9
	expect_status 1 flock -n "$(value 2 locked)" true
	replace "$(value 1 locked)" "echo new"
	flock -n "$(value 2 locked)" true
}

# Checks V17.
an_ephemeral_value_stays_while_its_program_hangs() {
	sh -c 'exec 9>"$0"; setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9; echo here >&9; kill -STOP $$' "$(value 1 hung)" &
	wait_until 10 grep -q '^State:.T' "/proc/$!/status"
	wait_until 10 grep -qx here "$(value 2 hung)"
	kill -KILL $!
	wait_until 10 test ! -e "$(value 2 hung)"
}

# The last case: it stops the cluster.
# As ffmpeg does, the command takes a "q" on its standard input for quit.
# Checks J25.
a_job_on_standard_input_can_end_its_command() {
	local -a convert=(sh -c 'grep -q q || touch "$COORDFS_MESSAGE"')

	in_new_dir
	ctl queue push videos q3
	ctl queue run -n videos -- "${convert[@]}"
	wait_until 10 has_jobs videos ""
	test ! -e q3
	ctl queue push videos q3
	ctl queue run -n -I {} videos -- "${convert[@]}" {}
	test -e q3
}

# Checks J33.
the_stop_of_a_worker_that_reads_the_file_counts() {
	in_new_dir
	ctl_on 1 queue set --max-deliveries 1 ended
	echo job >"$(queue 1 ended)"
	sh -c 'exec <"$0"; read -r job; touch begun; exec sleep infinity' "$(queue 2 ended)" &
	wait_until 10 test -e begun
	kill $!
	wait_until 10 ctl_on 1 queue dead ended
}

# Checks J34.
a_worker_that_polls_does_not_finish_its_last_job() {
	command -v busybox || skip "no busybox"
	in_new_dir
	echo last >"$(queue 1 polled)"
	busybox sh -c 'exec <"$0"; while read -r job; do : >"$job"; done' "$(queue 2 polled)" &
	wait_until 10 test -e last
	expect_status 124 ctl_on 1 queue wait -w 1 polled
	echo next >"$(queue 1 polled)"
	wait_until 10 has_jobs polled next
	ctl_on 1 explain long_job | grep BusyBox
}

# Checks V27.
version_0_is_any_on_the_mount_and_none_over_http() {
	ctl_on 1 put --if-version 0 zero one
	expect_status 3 ctl_on 1 put --if-version 0 zero two
	python3 -c 'import os; os.setxattr(1, "user.coordfs.if_version", b"0"); os.write(1, b"new")' 1<>"$(value 2 zero)"
	expect_equal new "$(ctl_on 1 get zero)" "the value"
}

# Checks J30.
a_worker_ends_with_0_when_its_node_stops() {
	local worker

	in_new_dir
	echo job >"$(queue 2 stopped)"
	sh -c 'exec <"$0"; while read -r job; do touch begun </dev/null || exit 1; done' "$(queue 2 stopped)" &
	worker=$!
	wait_until 10 test -e begun
	mc down
	wait "$worker"
}

run_cases a_lock_on_a_directory_excludes_only_its_machine a_holder_that_ignores_the_signal_goes_on_beside_the_next \
	a_process_without_the_descriptor_gets_no_signal an_unseen_program_gets_no_signal_and_loses_its_job \
	a_file_that_is_moved_onto_a_queue_replaces_its_jobs half_a_line_from_behind_a_pipe_is_a_job reading_on_finishes_a_failed_job \
	only_mv_hides_a_part_of_a_value two_writers_that_follow_the_rule_publish_whole_values a_lock_on_a_value_does_not_survive_mv \
	an_ephemeral_value_stays_while_its_program_hangs a_job_on_standard_input_can_end_its_command \
	the_stop_of_a_worker_that_reads_the_file_counts a_worker_that_polls_does_not_finish_its_last_job \
	version_0_is_any_on_the_mount_and_none_over_http a_worker_ends_with_0_when_its_node_stops
