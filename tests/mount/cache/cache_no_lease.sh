#!/usr/bin/env bash
# cache_no_lease.sh - calls on a node that has no lease, as in the first moments of a client.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

[ -z "${COORDFS_ON_CLIENTS:-}" ] || skip_all "it pauses only servers"

cluster_up 3 --ttl 2s --timeo $((60 * SLOW))s

# The node knows the name, but not whether the creator has finished. It has no old answer to give, and must wait.
the_lookup_of_a_value_that_is_being_created_waits() {
	local rc=0 creator reader third

	creator=$(leader 1)
	reader=$((creator % 3 + 1))
	third=$((reader % 3 + 1))
	python3 -c 'import signal, sys; f = open(sys.argv[1], "w"); print(flush=True); signal.pause()' "$(mnt "$creator")/cache/new" >"$work/opened" &
	wait_until 20 test -s "$work/opened"
	flock "$(lock "$reader" applied)" true # comes after the creation in the log
	kill -STOP "$(node_pid "$creator")" "$(node_pid "$third")"
	wait_until 20 grep -q ' session\.lost ' "$cluster/node$reader/coordd.log"
	timeout 1 stat "$(mnt "$reader")/cache/new" || rc=$?
	kill -CONT "$(node_pid "$creator")" "$(node_pid "$third")"
	[ $rc != 0 ] || skip "the value was published before its node was stopped"
	expect_equal 124 $rc "status of a lookup that should still be waiting"
}

a_killed_program_ends_although_a_write_waits() {
	wait_until 20 flock -n "$(lock 1 ready)" true
	echo x >"$(mnt 2)/cache/appended"
	"$SOURCE/tests/mount/cache/killed_waiters.py" "$(mnt 1)/cache/appended" "$(mnt 2)/cache/appended" $((5 * SLOW)) "$(node_pid 2)" "$(node_pid 3)"
	grep 'guess="killed_waits_behind"} [1-9]' "$(mnt 1)/status/metrics"
	grep 'guess="waited_behind_timeout"} [1-9]' "$(mnt 1)/status/metrics"
}

# After a timeout, changes of names fail at once for a moment. Lookups that wait only for this machine must not prolong that.
names_change_again_after_an_outage_of_a_busy_machine() {
	local top round

	command -v inotifywait || skip "no inotifywait"
	top=$(mnt 1)/cache/watched
	wait_until 20 mkdir -p "$top"
	inotifywait -m -e create "$top" >"$work/events" &
	"$SOURCE/tests/mount/cache/new_directories.py" "$cluster/node2/http.sock" "$top" &
	wait_until 20 test -s "$work/events"
	for round in 1 2 3; do
		kill -STOP "$(node_pid 2)" "$(node_pid 3)"
		mkdir "$top/refused$round" || true # the nodes must go on in any case
		kill -CONT "$(node_pid 2)" "$(node_pid 3)"
		wait_until 10 mkdir -p "$top/made$round"
	done
}

run_cases \
	the_lookup_of_a_value_that_is_being_created_waits \
	a_killed_program_ends_although_a_write_waits \
	names_change_again_after_an_outage_of_a_busy_machine
