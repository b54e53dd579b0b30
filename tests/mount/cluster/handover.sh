#!/usr/bin/env bash
# handover.sh - a mount passes from one coordd to the next, by --take-over or after a kill, with exactly the locks that its
# programs hold. supervisor.sh has the cases that wait for a hang or for the end of a lease.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/supervised.sh
. "$SOURCE/tests/lib/supervised.sh"

another_container_takes_the_mount_over() {
	local old
	begin
	supervised "${pod[@]}"
	hold holder c moved -r
	start_writer 0.002
	for _ in 1 2 3; do
		old=$first
		supervised "${pod[@]}"
		expect_failure is_gone "$old"
		ends_well "$old"
	done
	all_was_written
	signal_coordd KILL
	is_kept holder moved
	ends_well "$first"
}

one_serves() { serves "$1" || serves "$2"; } # SUPERVISOR SUPERVISOR

a_successor_that_is_stopped_hands_the_mount_back() {
	local a b
	begin
	supervised "${pod[@]}"
	a=$first
	hold holder c back -r
	start_writer 0.02
	supervised "${pod[@]}"
	b=$first
	supervised "${pod[@]}"
	ends_well "$first"
	wait_until 20 one_serves "$a" "$b"
	ends_well "$b"
	wait_until 20 serves "$a"
	all_was_written
	is_kept holder back
	ends_well "$a"
	told holder signal
	expect_failure grep -F " $tree " <(grep fuse.coordfs /proc/self/mountinfo)
}

# The coordd of the successor takes over, and then fails: it cannot listen.
the_mount_is_taken_back_from_a_successor_that_does_not_start() {
	begin
	supervised "${pod[@]}"
	hold holder c unstarted -r
	: >"$dir/coordd.log"
	expect_status 1 "${pod[@]}" --http "127.0.0.1:$port" 2>"$work/said"
	wait_until 20 serves "$first"
	grep 'supervisor.restart cause="the successor has ended"' "$dir/coordd.log"
	is_kept holder unstarted
	ends_well "$first"
}

a_successor_that_does_not_fit_is_refused() {
	local pid
	begin
	supervised "${client[@]}" --supervise
	pid=$(node_pid c)
	hold holder c stays -r
	expect_status 1 "${client[@]}" --supervise 2>"$work/said"
	grep "in use by another coordd" "$work/said"
	expect_status 1 unshare -p -f --mount-proc "${client[@]}" --take-over 2>"$work/said"
	grep "does not hand over: it runs in another pid namespace" "$work/said"
	expect_status 1 "${client[@]}" --take-over --mount "$work/shared/other" 2>"$work/said"
	grep "its tree is not at" "$work/said"
	expect_status 1 "${client[@]}" --take-over --client-token "$work/missing"
	expect_equal "$pid" "$(node_pid c)" "coordd"
	is_kept holder stays
	ends_well "$first"
}

refuses_files() {
	expect_failure mkdir "$tree/locks"
	expect_failure flock "$tree/local" true
}

# A container may mount, but not make a file immutable.
the_bare_mount_point_takes_no_files() {
	local without=(setpriv --bounding-set -linux_immutable)
	begin
	mkdir "$tree"
	touch "$tree/local"
	expect_status 1 "${client[@]}" --supervise 2>"$work/said"
	grep "their locks excluded nobody" "$work/said"
	rm "$tree/local"
	for _ in 1 2; do
		supervised "${IN_CONTAINER[@]}" "${without[@]}" "${client[@]}" --supervise
		ends_well "$first"
		refuses_files
	done
	umount "$tree"
	touch "$tree/local" # there was only one mount
	rm "$tree/local"
	expect_status 1 "${client[@]}" --supervise --client-token "$work/missing"
	refuses_files
}

a_forced_release_that_a_killed_coordd_has_missed_is_reported() {
	local name program
	begin
	supervised "${client[@]}" --supervise
	hold holder c missed -r
	python3 "$SOURCE/tests/mount/locks/record_locks.py" a_forced_release_ends_all_calls \
		"$(lock c broken)" "$(lock 1 broken)" "$work/ready" &
	program=$!
	wait_until 20 [ -e "$work/ready" ]
	# A forced release of a delegated lock would wait for the client. The waiters have ended the delegation of the other lock.
	wait_until 10 holders_are 1 missed 1
	kill -STOP "$(node_pid c)"
	for name in missed broken; do
		curl -fsS -H "Authorization: Bearer $(cat "$cluster/secret")" -d "{\"op\":\"break\",\"name\":\"$name\"}" \
			"http://127.0.0.1:$port/locks"
	done
	signal_coordd KILL
	wait_until 10 told holder signal
	wait "$program"
	ends_well "$first"
}

run_cases \
	another_container_takes_the_mount_over \
	a_successor_that_is_stopped_hands_the_mount_back \
	the_mount_is_taken_back_from_a_successor_that_does_not_start \
	a_successor_that_does_not_fit_is_refused \
	the_bare_mount_point_takes_no_files \
	a_forced_release_that_a_killed_coordd_has_missed_is_reported
