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
		: >"$work/alone.log" # else the wait may find the line of the last round, before coordd takes signals
		"$COORDFS_COORDD" --dir "$work/alone" --secret-file "$cluster/secret" --http off --id 1 \
			--peers "1=127.0.0.1:$((port + 10))" ${mount:+--mount "$mount"} 2>"$work/alone.log" &
		pid=$!
		wait_until 10 grep -q session.live "$work/alone.log"
		kill "$pid"
		wait "$pid"
		expect_failure is_gone "$impostor"
	done
}

kill_with_guard() { # NODE
	local pid guard
	pid=$(node_pid "$1")
	kill -STOP "$pid" # else it would start another guard
	for guard in $(guards "$1"); do
		kill -KILL "$guard"
		wait_until 5 is_gone "$guard"
	done
	kill -KILL "$pid"
	wait_until 5 is_gone "$pid"
}

# A descriptor on the dead mount reads the kernel's pages until the end of the lease.
no_old_value_is_read() {
	echo old >"$(mnt 1)/cache/shown"
	: >"$work/read"
	mkfifo "$work/written"
	python3 - "$(mnt 2)/cache/shown" "$work/written" >"$work/read" <<-'PYTHON' &
		import os, sys
		fd = os.open(sys.argv[1], os.O_RDONLY)
		print([os.pread(fd, 9, 0) for _ in range(3)][-1], flush=True)
		open(sys.argv[2]).read()
		try:
		    print(os.pread(fd, 9, 0))
		except OSError:
		    print("error")
	PYTHON
	wait_until 5 grep -q old "$work/read"
	kill_with_guard 2
	mc start 2
	echo new | dd of="$(mnt 1)/cache/shown" conv=notrunc,fsync
	echo >"$work/written"
	wait $!
	rm "$work/written"
	expect_equal error "$(tail -n 1 "$work/read")" "read on the dead mount after another node's fsync"
	expect_equal new "$(cat "$(mnt 2)/cache/shown")" "value"
}

a_dead_mount_shows_no_old_value() { no_old_value_is_read; }

nor_does_one_that_had_no_guard() {
	cluster=$work/unguarded
	cluster_up 3 --ttl $((3 * SLOW))s --lost-signal none
	no_old_value_is_read
	mc down
}

# The systemd unit of 0.2.0 runs this command whenever coordd has ended.
stand_by() { "$COORDFS_COORDD" --guard "$cluster/node$1"; } # NODE

standby_guards_are() { [ "$(pgrep -f -x "$COORDFS_COORDD --guard $cluster/node$1" | without_inspectors | wc -l)" = "$2" ]; } # NODE COUNT

a_standby_guard_signals_the_holders() {
	hold old 3 standby -r
	kill_with_guard 3
	stand_by 3
	stand_by 3 # as after a failed start
	wait_until 1 standby_guards_are 3 1
	hold new 1 standby
	told old signal
	[ "$(event old signal 3)" -le "$(held_ms new)" ] || fail "the signal came after the next grant"
	wait_until 5 standby_guards_are 3 0
	mc start 3
}

a_standby_guard_disturbs_no_takeover() {
	outlast_kills 3
	hold old 3 stays -r
	mc kill 3
	stand_by 3
	mc start 3
	wait_until 5 standby_guards_are 3 0
	expect_failure told old signal
	expect_failure flock -n "$(lock 1 stays)" true
}

# The first listing of /proc takes the whole margin.
a_slow_search_of_the_guard_is_logged() {
	local pid tracer
	[ "$(id -u)" = 0 ] || skip "not root"
	pid=$(node_pid 3)
	hold old 3 slow -r
	strace -o /dev/null -p "$(guards 3)" -e trace=getdents64 -e "inject=getdents64:delay_enter=$((300 * SLOW))ms:when=1" 2>"$work/strace" &
	tracer=$!
	wait_until 5 grep -q attached "$work/strace"
	kill -STOP "$pid"
	hold new 1 slow
	wait_until 5 told old signal
	kill "$tracer"
	wait "$tracer" || true
	wait_until 5 grep -q poll "/proc/$(guards 3)/wchan"
	kill -CONT "$pid"
	wait_until 5 grep -q "fs.slow_search ms=[0-9]* margin_ms=$((300 * SLOW))" "$cluster/node3/coordd.log"
}

a_clean_stop_leaves_no_journal() {
	local journal
	journal=$(readlink "$cluster/node3/journal")
	[ -f "$journal" ] || fail "no journal"
	mc stop 3
	[ ! -e "$journal" ] || fail "$journal is left"
	stand_by 3
	standby_guards_are 3 0
	mc start 3
}

run_cases \
	a_process_of_another_user_is_no_guard \
	a_dead_mount_shows_no_old_value \
	nor_does_one_that_had_no_guard \
	a_standby_guard_signals_the_holders \
	a_standby_guard_disturbs_no_takeover \
	a_slow_search_of_the_guard_is_logged \
	a_clean_stop_leaves_no_journal
