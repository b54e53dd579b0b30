#!/usr/bin/env bash
# queue_kills.sh - while nodes are killed, no delayed job is lost or early, and no key is in a queue twice.
#
#   COORDFS_KILLS  how many (default 3)
# shellcheck disable=SC2016 # inner shells expand their commands

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

DELAY_MS=700

cluster_up 3 --ttl $((2 * SLOW))s --snapshot-log 64K

# produce NODE: each delayed job has the time before which it must not begin.
produce() {
	local i=0 job

	until [ -e stop ]; do
		job="$(($(now_ms) + DELAY_MS)) $1.$((++i))"
		! ctl_on "$1" queue push --delay ${DELAY_MS}ms timed "$job" || echo "$job" >>pushed
		ctl_on "$1" queue push --delay $((i % 2 * 200))ms --unique $((i % 3)) keyed $((i % 3)) || true
		sleep 0.1
	done
}

# churn NODE: takes a job with a key now and then, and notes keys that are there twice. Nobody else takes these jobs, and
# each is delayed before it waits. So two ids with one key are in the queue at once.
churn() {
	local taken

	until [ -e stop ]; do
		taken=$(ctl_on "$1" --json queue peek -c 1 keyed | jq -r '.messages[0].id') &&
			until ctl_on "$1" queue remove keyed "$taken" || [ $? = 1 ]; do sleep 0.1; done
		sleep 0.1
		{ ctl_on "$1" queue delayed keyed || true; ctl_on "$1" queue peek keyed; } >listed || true
		awk '/^[0-9]/ { print $1, $NF }' listed | sort -u | cut -d ' ' -f 2 | sort | uniq -d >>twice
		echo >>looks
	done
}

has_grown() { [ "$(wc -l <begun)" -gt "$1" ]; }

jobs_keep_their_times_and_keys() {
	local node round
	local -a loops=()
	in_new_dir
	touch begun twice
	ctl queue set --max-deliveries 0 --backoff 0.05 timed
	touch "$(queue 1 keyed)"
	for node in 1 2 3; do
		produce $node &
		loops+=($!)
		until [ -e finished ]; do
			ctl_on $node queue run -w 1 timed -- bash -c 'echo "$COORDFS_MESSAGE ${EPOCHREALTIME/./}" >>begun' || sleep 0.1
		done &
	done
	churn 1 &
	loops+=($!)
	for ((round = 0; round < ${COORDFS_KILLS:-3}; round++)); do
		node=$((round % 3 + 1))
		wait_until 30 has_grown $(($(wc -l <begun) + 3))
		mc kill $node
		[ $((round % 2)) = 0 ] || wait_until 30 has_no_session $((node % 3 + 1)) $node
		wait_until 30 mc start $node
	done
	touch stop
	wait "${loops[@]}"
	ctl queue wait -w $((60 * SLOW)) timed
	touch finished
	wait
	cut -d ' ' -f 1,2 begun >begun.jobs
	expect_no_output "lost jobs" lines_not_in begun.jobs pushed
	# shellcheck disable=SC2016 # awk expands it
	expect_no_output "early jobs" awk '$3 / 1000 < $1' begun
	expect_no_output "keys that were there twice" cat twice
	note "$(wc -l <pushed) delayed jobs, $(wc -l <looks) looks at the keys"
}

run_cases jobs_keep_their_times_and_keys
