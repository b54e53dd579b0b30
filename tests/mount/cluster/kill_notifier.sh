#!/usr/bin/env bash
# kill_notifier.sh - no thread or child of a killed coordd keeps the next one from starting, or its mount from ending.
#
#   COORDFS_READER_KILLS  kills while small values are read and rewritten (default 20)

if [ "$(id -u)" = 0 ] && [ "${COORDFS_MOUNT_NAMESPACE:-}" = "" ]; then
	COORDFS_MOUNT_NAMESPACE=1 exec unshare --mount "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ "$(id -u)" = 0 ] || skip_all "not root"
KILLS=${COORDFS_READER_KILLS:-20}
CASE_S=$((CASE_S + KILLS))
HELPER=$SOURCE/tests/mount/cluster/kill_notifier.py
NAMES=$SOURCE/tests/mount/cache/old_names.py
cluster_up 1 --worry-after 1s
read -r _ _ _ servers COORDFS_CLIENT_TOKEN < <("$BUILD/coordctl" --socket "$cluster/node1/http.sock" token --client | tail -n 1)
export COORDFS_CLIENT_TOKEN
dir=$cluster/nodec
tree=$work/tree
mkdir "$dir"
umount /sys/fs/fuse/connections 2>/dev/null || true # as in a container; it may not be mounted

serves() { ! is_gone "$(node_pid c)" && timeout $((5 * SLOW)) flock -w 1 "$tree/locks/probe$first" true; }

end_all() {
	local pid
	umount -f -c "$tree" || true # after a failure; it may be busy
	case_cleanup
	for pid in $(node_pid c 2>/dev/null) $(guards c); do
		if grep -qsF "$dir" "/proc/$pid/cmdline" && kill -KILL "$pid"; then
			wait_until 5 is_gone "$pid"
		fi
	done
	umount -l -c "$tree" /sys/fs/fuse/connections || true # either may be gone
}

# start OPTION...: runs a client, and sets $first to its first process. Each case begins with a new client. With the same data
# directory, a client that was killed or that had replaced a dead mount would pass its long TTL on, whatever --ttl says.
start() {
	trap end_all EXIT
	if [ -z "${first:-}" ]; then
		wipe "$dir"
		mkdir "$dir"
	fi
	: >"$dir/coordd.log"
	"$COORDFS_COORDD" --dir "$dir" --connect "$servers" --mount "$tree" --ttl $((20 * SLOW))s "$@" 2>>"$dir/coordd.log" &
	first=$!
	wait_until 20 grep -q -e session.live -e relay.crashed "$dir/coordd.log"
	wait_until 20 serves
}

stop() {
	kill "$first"
	wait "$first"
	trap case_cleanup EXIT
}

is_replaced() { [ "$(node_pid c)" != "$1" ] && serves; } # PID

is_in_state() { grep -q "^State:.$2" "/proc/$1/status"; } # PID STATE

# The state D alone may be a short wait for the disk or for another processor. So these two also ask where the process waits.

waits_in_fault() { is_in_state "$1" D && grep -q '^-1 ' "/proc/$1/syscall"; } # PID

waits_in_notification() { # PID
	local call fd
	read -r call fd _ <"/proc/$1/syscall" && [[ $call == [0-9]* ]] &&
		[ "$(readlink "/proc/$1/fd/$((fd))")" = /dev/fuse ] && is_in_state "$1" D
}

write() { echo "$2" | dd of="$(mnt 1)/cache/$1" conv=notrunc,fsync status=none; } # NAME TEXT

has_notifier() { # NAME
	python3 "$HELPER" read "$tree/cache/$1"
	write "$1" old
	notifier=$(pgrep -P "$(node_pid c)" -x coordd-notifier)
}

# Sets $pid and $notifier, and lets $reader have the page of the value.
with_reader() { # NAME
	write "$1" old
	wait_until 10 has_notifier "$1"
	pid=$(node_pid c)
	: >"$work/reader"
	python3 "$HELPER" fault "$tree/cache/$1" >"$work/reader" &
	reader=$!
	wait_until 10 told reader ready
}

# Leaves coordd stopped, and its notifier waiting for a page whose READ coordd has not answered. $writer waits for that.
make_stuck() { # NAME
	with_reader "$1"
	kill -STOP "$notifier"
	write "$1" new &
	writer=$!
	wait_until 20 reports 1 value_blocked ''
	status_on 1 | grep coordd-notifier
	kill -STOP "$pid"
	wait_until 5 is_in_state "$pid" T
	kill -USR1 "$reader"
	wait_until 5 waits_in_fault "$reader"
	kill -CONT "$notifier"
	wait_until 5 waits_in_notification "$notifier"
}

# keep_from_ending PID: sets $tracer to a process that keeps it from ending after a kill, with its files open.
keep_from_ending() {
	: >"$work/tracer"
	python3 "$HELPER" keep "$1" >"$work/tracer" &
	tracer=$!
	wait_until 10 told tracer ready
}

all_go_on() { # NAME
	wait_until 20 is_gone "$notifier"
	wait_until 20 is_gone "$reader"
	wait_until 20 is_gone "$writer"
	wait "$writer"
	expect_equal new "$(cat "$tree/cache/$1")" "value"
	stop
}

the_successor_answers_the_read_that_the_notifier_waits_for() {
	start --supervise
	make_stuck taken
	kill -KILL "$pid"
	wait_until 20 is_replaced "$pid"
	grep relay.crashed "$dir/coordd.log"
	all_go_on taken
}

# Some kernels let SIGKILL end the notifier's wait. So a tracer keeps the notifier, here and in the next case.
a_successor_that_mounts_anew_aborts_the_old_mount() {
	start --lost-signal none --ttl $((3 + SLOW))s
	make_stuck anew
	keep_from_ending "$notifier"
	kill -KILL "$pid"
	wait_until 5 is_gone "$pid"
	mount -t fusectl none /sys/fs/fuse/connections
	start --lost-signal none
	umount /sys/fs/fuse/connections
	grep 'fs.stuck.*was aborted' "$dir/coordd.log" # coordd writes that before it opens its session
	wait_until 20 is_gone "$reader"
	kill "$tracer"
	all_go_on anew
}

without_a_successor_calls_fail_at_the_end_of_the_lease() {
	start --ttl $((3 + SLOW))s
	make_stuck left
	keep_from_ending "$notifier"
	kill -KILL "$pid"
	wait_until 20 is_gone "$reader"
	expect_status 1 stat -f "$tree" 2>"$work/said"
	grep 'not connected' "$work/said"
	kill "$tracer"
	wait_until 20 is_gone "$notifier"
	start
	all_go_on left
}

use_names() { python3 "$NAMES" churn "$tree" "$1"; } # COUNT

# Leaves coordd stopped, and $pruner waiting for the lock of locks/, behind two programs that coordd has not answered.
make_pruner_stuck() {
	local fd

	pid=$(node_pid c)
	use_names 300 # enough for one batch
	wait_until 10 pgrep -P "$pid" -r S -x coordd-pruner
	pruner=$(pgrep -P "$pid" -x coordd-pruner)
	kill -STOP "$pruner"
	wait_until 5 is_in_state "$pruner" T
	use_names 600
	exec 3<"$tree/locks" 4<"$tree/locks"
	kill -STOP "$pid"
	wait_until 5 is_in_state "$pid" T
	for fd in 3 4; do
		: >"$work/lister"
		python3 "$NAMES" list $fd >"$work/lister" &
		lister=$!
		wait_until 10 told lister ready
		wait_until 5 is_in_state "$lister" '[SD]'
	done
	exec 3<&- 4<&-
	kill -CONT "$pruner"
	wait_until 5 waits_in_notification "$pruner"
}

the_successor_frees_the_directory_that_the_pruner_waits_for() {
	start --supervise
	make_pruner_stuck
	kill -KILL "$pid"
	wait_until 20 is_replaced "$pid"
	wait_until 20 is_gone "$pruner"
	stop
}

a_pruner_that_waits_keeps_no_mount_and_no_stop() {
	start
	make_pruner_stuck
	kill "$pid"
	kill -CONT "$pid"
	wait_until 20 is_gone "$pid"
	wait_until 20 is_gone "$lister"
	start --ttl $((3 + SLOW))s
	make_pruner_stuck
	kill -KILL "$pid"
	wait_until 20 is_gone "$pruner"
	wait_until 20 is_gone "$lister"
	expect_status 1 stat -f "$tree" 2>"$work/said"
	grep 'not connected' "$work/said"
	start
	stop
}

has_own_notifier() { pgrep -P "$first" -x coordd-notifier; }

# The successor has a notifier of its own by then, which has had the kernel drop the page as the lease ran out.
a_stop_during_a_takeover_aborts_nothing() {
	local ttl=$((2 + 2 * SLOW))s
	start --ttl "$ttl"
	write unread old
	wait_until 10 has_notifier unread
	mc pause 1
	kill -KILL "$first"
	wait_until 5 is_gone "$first"
	: >"$dir/coordd.log"
	"$COORDFS_COORDD" --dir "$dir" --connect "$servers" --mount "$tree" --ttl "$ttl" 2>>"$dir/coordd.log" &
	first=$!
	wait_until 20 has_own_notifier
	kill "$first"
	wait_until 30 is_gone "$first"
	mc resume 1
	expect_failure grep fs.stuck "$dir/coordd.log"
}

# A tracer keeps the old notifier from ending. It stands for one that is about to store a byte of the old value.
no_value_changes_hands_before_the_old_notifier_has_ended() {
	start --supervise
	with_reader late
	keep_from_ending "$notifier"
	kill -KILL "$pid"
	wait_until 20 is_replaced "$pid"
	write late new &
	writer=$!
	wait_until 20 reports 1 value_blocked ''
	expect_failure is_gone "$writer"
	kill "$tracer" "$reader"
	all_go_on late
}

# A tracer keeps a thread from ending. It stands for one whose write waits for the disk.
no_successor_has_the_directory_before_the_last_thread_has_ended() {
	local threads
	start --supervise
	pid=$(node_pid c)
	threads=("/proc/$pid/task/"*)
	keep_from_ending "${threads[-1]##*/}"
	kill -KILL "$pid"
	wait_until 5 is_in_state "${threads[-1]##*/}" t
	expect_status 1 "$COORDFS_COORDD" --dir "$dir" --connect "$servers" --mount "$tree" 2>"$work/said"
	grep "in use by another coordd" "$work/said"
	kill "$tracer"
	wait_until 20 is_replaced "$pid"
	expect_equal 1 "$(grep -c supervisor.restart "$dir/coordd.log")" "restarts"
	stop
}

the_notifier_and_coordd_end_together() {
	start --supervise
	write together old
	wait_until 10 has_notifier together
	"$BUILD/coordctl" --socket "$dir/http.sock" restart
	wait_until 5 [ ! -e "/proc/$notifier" ] # nor is it a zombie
	wait_until 10 has_notifier together
	pid=$(node_pid c)
	kill -KILL "$notifier"
	wait_until 20 is_replaced "$pid"
	stop
}

# As at the limit for processes. Threads are made with clone3(2), or were there before.
without_room_for_a_notifier_values_still_change() {
	local tracer
	write crowded old
	start
	strace -f -o "$work/calls" -p "$first" -e trace=clone -e inject=clone:error=EAGAIN 2>"$work/strace" &
	tracer=$!
	wait_until 20 grep -q attached "$work/strace"
	python3 "$HELPER" read "$tree/cache/crowded"
	write crowded new
	expect_equal new "$(cat "$tree/cache/crowded")" "value"
	kill "$tracer"
	wait "$tracer" || true # has the status of the signal
	grep 'flags=CLONE_VM).*INJECTED' "$work/calls"
	wait_until 10 has_notifier crowded
	stop
}

# The child asks whether the daemon of a mount lives, and gets no answer.
a_child_that_waits_for_another_mount_keeps_no_lock() {
	local other child
	start
	kill -STOP "$first"
	"$COORDFS_COORDD" --dir "$work/other" --connect "$servers" --mount "$tree" &
	other=$!
	wait_until 20 pgrep -P "$other" -r D,S
	child=$(pgrep -P "$other")
	kill -KILL "$other"
	flock -w $((5 * SLOW)) "$work/other/lock" true
	expect_failure is_gone "$child"
	kill -CONT "$first"
	stop
}

kills_under_readers_never_hang_the_mount() {
	local result
	start --supervise --http off
	ln -s "$tree" "$cluster/mntc"
	hold holder c kept -r
	rm "$cluster/mntc"
	result=$(python3 "$HELPER" kill "$dir" "$(mnt 1)/cache" "$tree/cache" "$KILLS" $((20 * SLOW)))
	note "$result"
	expect_failure told holder signal
	drop holder
	stop
}

run_cases \
	the_successor_answers_the_read_that_the_notifier_waits_for \
	a_successor_that_mounts_anew_aborts_the_old_mount \
	without_a_successor_calls_fail_at_the_end_of_the_lease \
	the_successor_frees_the_directory_that_the_pruner_waits_for \
	a_pruner_that_waits_keeps_no_mount_and_no_stop \
	a_stop_during_a_takeover_aborts_nothing \
	no_value_changes_hands_before_the_old_notifier_has_ended \
	no_successor_has_the_directory_before_the_last_thread_has_ended \
	the_notifier_and_coordd_end_together \
	without_room_for_a_notifier_values_still_change \
	a_child_that_waits_for_another_mount_keeps_no_lock \
	kills_under_readers_never_hang_the_mount
