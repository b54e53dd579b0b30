#!/usr/bin/env bash
# queue_results.sh - a job is not done before the results that it has written to cache/ are safe.
#
# No write is written back by its age here, so only an acknowledgement or fsync(2) can bring it into the log.
# shellcheck disable=SC2016 # inner shells expand their commands

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3 --ttl $((2 * SLOW))s --timeo $((30 * SLOW))s --writeback 1h

attr() { getfattr --absolute-names --only-values -n "user.coordfs.$1" "$2"; } # NAME FILE

# prepare NAME COUNT: makes a queue with so many jobs, and an empty value for their results.
prepare() {
	seq "$2" >"$(queue 3 "$1")"
	dd if=/dev/null of="$(value 3 "$1")" conv=fsync status=none
}

# Prints the number of dead letters.
is_done() { timeout $((20 * SLOW)) cat "$(queue 1 "$1")@wait"; } # QUEUE

is_unwritten() { [ "$(attr state "$(value 3 "$1")")" = M ]; } # NAME

# start_worker NAME LAST: starts a worker on node 3, which appends each job to the value, and sets $worker to its pid.
# Returns when it has written the result of the job LAST, which stays in flight until finish_job.
start_worker() {
	rm -f "$work/last" "$work/finish"
	mkfifo "$work/finish"
	bash -c 'exec 3<"$1" 4>>"$2"
		while read -r job <&3; do
			echo "$job" >&4
			[ "$job" != "$3" ] || break
		done
		: >"$0/last"
		read -r _ <"$0/finish"' "$work" "$(queue 3 "$1")" "$(value 3 "$1")" "$2" &
	worker=$!
	wait_until 20 test -e "$work/last"
}

finish_job() {
	echo >"$work/finish"
	wait "$worker"
}

# count NODE: runs the counter of the guide, which prints the next number.
count() {
	bash -e -c "$(sed "1,/^\`\`\`sh counter/d; /^\`\`\`/,\$d; s|/mnt/coord|$(mnt "$1")|g" "$SOURCE/docs/guide/values.md")"
}

# --- results -------------------------------------------------------------------------------------------------------

the_counter_gives_each_number_to_one_machine() {
	local node pid
	local -a pids=()
	for node in 1 2 3; do
		for _ in 1 2 3 4; do count $node; done >"$work/numbers.$node" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
	expect_equal "$(seq 12)" "$(sort -n "$work"/numbers.*)" "the numbers"
}

# Checks J13, V7, V22.
a_machine_that_dies_loses_no_result_and_repeats_no_number() {
	local name id number
	for name in loop run http; do
		prepare $name 1
	done
	seq 2 30 >"$(queue 3 loop)"

	ctl_on 3 queue run -n run -- sh -c 'echo "$COORDFS_MESSAGE" >>"$0"' "$(value 3 run)"
	is_done run
	expect_failure is_unwritten run

	id=$(post 3 /queue/pop '{"queue_name":"http"}' | sed '$d' | jq -r .id)
	echo 1 >>"$(value 3 http)"
	answers 200 .acked post 3 /queue/ack "{\"queue_name\":\"http\",\"id\":\"$id\"}"
	is_done http
	expect_failure is_unwritten http

	start_worker loop 21
	wait_until 10 eval '[ "$(attr depth "$(queue 1 loop)")" -lt 30 ]'
	number=$(count 3)
	kill -KILL "$(node_pid 3)"
	wait_until 20 has_no_session 1 3
	expect_equal $((number + 1)) "$(count 1)" "the next number"
	expect_equal "1 1" "$(cat "$(value 1 run)" "$(value 1 http)" | xargs)" "the results of finished jobs"
	expect_equal "$(seq 30)" "$(cat "$(value 1 loop)" "$(queue 1 loop)@peek" | sort -nu)" "results and jobs"
	wait_until 30 mc start 3
}

# Checks J13.
a_job_comes_again_if_its_result_is_lost_with_a_killed_coordd() {
	outlast_kills 3
	prepare killed 1
	start_worker killed 1
	kill_coordd_of 3
	wait_until 30 mc start 3
	expect_no_output "the result" cat "$(value 1 killed)"
	finish_job
	expect_equal 1 "$(timeout $((20 * SLOW)) head -n1 "$(queue 1 killed)")" "the job that has come again"
}

a_restart_repeats_no_job_and_loses_no_result() {
	prepare restart 2
	start_worker restart 2
	ctl_on 3 restart
	finish_job
	is_done restart
	expect_equal "1 2" "$(xargs <"$(value 1 restart)")" "the results"
}

# The value is held back for a second, and so are the acknowledgements of more jobs than a node can have in flight.
a_fast_worker_goes_on_while_its_acknowledgements_wait() {
	seq 70000 >"$(queue 3 fast)"
	timeout $((60 * SLOW)) cat "$(queue 3 fast)@batch@drain" >"$(value 3 fast)"
	is_done fast
	seq 70000 | cmp - "$(value 1 fast)"
}

# --- under a lease -------------------------------------------------------------------------------------------------

# take_leased COMMAND...: the command sends a pop. Prints the body of an ack for all its jobs.
take_leased() { "$@" | head -n 1 | jq -c '{queue_name: .lease_id, lease_id, ids: [.messages[].id]}'; }

leased_pop() { echo "{\"queue_name\":\"$1\",\"lease_id\":\"$1\",\"ttl\":600,\"timeout\":20,\"count\":2,\"worker_host\":\"far\"}"; }

# Checks J13.
a_leased_job_waits_for_a_value_that_is_open() {
	local ack
	prepare open 1
	ack=$(take_leased post 3 /queue/pop "$(leased_pop open)")
	perl -e 'open(my $f, ">>", shift) or die; syswrite($f, "1\n"); sleep' "$(value 3 open)" &
	wait_until 10 is_unwritten open
	answers 200 .acked post 3 /queue/ack "$ack"
	expect_failure is_unwritten open
}

# Checks J9, J13.
a_lost_write_fails_the_leased_jobs_of_its_machine_only() {
	local near far
	outlast_kills 3
	prepare near 2
	prepare far 2
	near=$(take_leased post 3 /queue/pop "$(leased_pop near)")
	far=$(take_leased api 3 /queue/pop -d "$(leased_pop far)")
	echo 1 >>"$(value 3 near)"
	kill_coordd_of 3
	wait_until 30 mc start 3
	expect_no_output "the result" cat "$(value 1 near)"
	answers 200 .acked api 3 /queue/ack -d "$far"
	is_done far
	answers 200 .acked post 3 /queue/ack "$near"
	answers 200 '[.messages[].reason | test("lost a write")] == [true, true]' post 3 /queue/peek '{"queue_name":"near"}'
	for _ in 1 2; do # retries come one by one
		answers 200 .acked post 3 /queue/ack "$(take_leased post 3 /queue/pop "$(leased_pop near)")"
	done
	is_done near
}

# --- the id --------------------------------------------------------------------------------------------------------

identity() { echo "$(attr id "/proc/$worker/fd/3") $(attr deliveries "/proc/$worker/fd/3")"; }

id_and_deliveries_stay_after_a_lost_session() {
	local id
	prepare ids 1
	start_worker ids 1
	id=$(attr id "/proc/$worker/fd/3")
	kill -STOP "$(node_pid 3)"
	wait_until 20 has_no_session 1 3
	kill -CONT "$(node_pid 3)"
	wait_until 20 has_session 1 3
	expect_equal "$id 1" "$(identity)" "id and deliveries"
	expect_equal 1 "$(timeout $((20 * SLOW)) head -n1 "$(queue 1 ids)")" "the job that has come again"
	is_done ids
	expect_equal "$id 1" "$(identity)" "id and deliveries after the job has left its queue"
}

leased=(a_leased_job_waits_for_a_value_that_is_open a_lost_write_fails_the_leased_jobs_of_its_machine_only)
[ -z "${COORDFS_ON_CLIENTS:-}" ] || leased=() # a client refuses jobs under a lease

run_cases \
	"${leased[@]}" \
	a_restart_repeats_no_job_and_loses_no_result \
	a_fast_worker_goes_on_while_its_acknowledgements_wait \
	a_job_comes_again_if_its_result_is_lost_with_a_killed_coordd \
	id_and_deliveries_stay_after_a_lost_session \
	the_counter_gives_each_number_to_one_machine \
	a_machine_that_dies_loses_no_result_and_repeats_no_number
