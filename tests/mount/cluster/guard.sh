#!/usr/bin/env bash
# guard.sh - which processes a node takes for its guard, and what happens when the guard is killed with coordd.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

chmod 755 "$work"
cluster_up 3 --ttl $((3 * SLOW))s

# A node without a mount waits for the end of its former guards, and a node with a mount ends them.
a_process_of_another_user_is_no_guard() {
	local impostor mount pid
	[ "$(id -u)" = 0 ] || skip "not root"
	cp "$(command -v bash)" "$work/coordd-guard"
	# Gets the name and the arguments of a guard: bash runs the "script" that the directory is at first.
	echo "trap '' USR1; touch '$work/tmp/runs'; while :; do sleep 0.1; done" >"$work/alone"
	mkdir -m 777 "$work/tmp"
	# shellcheck disable=SC2016 # the inner shell expands it
	setpriv --reuid 65534 --regid 65534 --clear-groups \
		bash -c 'exec -a coordd-guard "$1/coordd-guard" "$1/alone" 3 4 5 6' bash "$work" &
	impostor=$!
	wait_until 5 [ -e "$work/tmp/runs" ]
	rm "$work/alone"
	mkdir "$work/alone"
	for mount in "" "$work/mnt"; do
		"$COORDFS_COORDD" --dir "$work/alone" --secret-file "$cluster/secret" --http off --id 1 \
			--peers "1=127.0.0.1:$((port + 10))" ${mount:+--mount "$mount"} 2>"$work/alone.log" &
		pid=$!
		wait_until 10 grep -q session.live "$work/alone.log"
		kill "$pid"
		wait "$pid"
		expect_failure is_gone "$impostor"
	done
}

run_cases \
	a_process_of_another_user_is_no_guard
