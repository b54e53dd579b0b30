#!/usr/bin/env bash
# slow_start.sh - a server that loads its state for longer than its lease keeps its locks, and `coordctl restart` reports a loss.
#
#   COORDFS_NAMES  make so many names, such as 1000000, instead of slowing the load
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

TTL_MS=$((2000 + 1000 * SLOW))
[ -z "${COORDFS_NAMES:-}" ] || TTL_MS=5000

mkdir "$work/bin"
cat >"$work/bin/coordd" <<-SCRIPT
	#!/bin/bash
	export SLOW_LOAD=$work/slow LD_PRELOAD=$TOOLS/mount_slow_load.so
	ASAN_OPTIONS=\${ASAN_OPTIONS:-}:verify_asan_link_order=0 exec "$BUILD/coordd" "\$@"
SCRIPT
chmod +x "$work/bin/coordd"
export COORDFS_COORDD=$work/bin/coordd

cluster_up 3 --ttl ${TTL_MS}ms --snapshot-log 64K

LONG_MS=$((TTL_MS * 5 / 4))

slow_down() { # CHECK LOG LOAD NAP: see slow_load.c
	[ -n "${COORDFS_NAMES:-}" ] || echo "$@" >"$work/slow"
}

has_snapshot() { [ "$(jq .snapshot "$1/status/raft")" -gt 0 ]; } # MOUNT

make_names() { # DIRECTORY COUNT
	mkdir -p "$1"
	(cd "$1" && seq "$2" | xargs touch)
}

fill() { # MOUNT
	local i makers=()
	rm -f "$work/slow"
	! has_snapshot "$1" || return 0
	for ((i = 0; i < 100 && i < ${COORDFS_NAMES:-0}; i++)); do
		make_names "$1/cache/$i" $((COORDFS_NAMES / 100)) &
		makers+=($!)
	done
	for i in "${makers[@]}"; do wait "$i"; done
	head -c 200K /dev/zero >"$1/cache/filler"
	wait_until 20 has_snapshot "$1"
}

has_a_waiter_elsewhere() {
	fill "$(mnt 2)"
	hold holder 2 kept
	grab other 3 kept
	wait_until 5 waiters_are 3 kept 1
}

has_kept_the_lock() {
	wait_until 120 raft 2 .session
	expect_equal taken-over "$(raft 2 .takeover)" "the takeover"
	has_not other
	is_gone "${process[holder]}" && fail "the holder was signalled"
	drop holder
	wait_until 5 has other
	drop other
}

# begin_command NAME ARGUMENT...: starts `coordctl ARGUMENT...` on node 2, with a command that runs until there is a file `go`.
begin_command() {
	coordctl --socket "$cluster/node2/http.sock" "${@:2}" -- sh -c 'touch "$0"; until [ -e go ]; do sleep 0.2; done' "$1" 2>"$1.said" &
	process[$1]=$!
	wait_until 10 test -e "$1"
}

begin_commands() {
	in_new_dir
	trap 'touch go; case_cleanup' EXIT
	ctl_on 2 queue push jobs job
	ctl_on 2 queue push brief job
	# This job ends as soon as the start has begun. Its ack has to wait.
	coordctl --socket "$cluster/node2/http.sock" queue run --once brief -- \
		sh -c 'touch brief; until [ -e "$0" ] || [ -e go ]; do sleep 0.2; done' "$cluster/node2/http.sock.start" 2>brief.said &
	process[brief]=$!
	wait_until 10 test -e brief
	begin_command runner lock run supervised
	begin_command worker queue run --once jobs
}

commands_have_gone_on() {
	expect_status 75 ctl_on 3 lock run -n -E 75 supervised -- true
	touch go
	wait "${process[runner]}"
	wait "${process[worker]}"
	wait "${process[brief]}"
	expect_no_output "the complaints" cat runner.said worker.said brief.said
	# An acknowledgement reaches the log after its answer.
	ctl_on 3 queue wait -w $((5 * SLOW)) brief
	ctl_on 3 queue wait -w $((5 * SLOW)) jobs
	expect_status 1 ctl_on 3 queue peek brief
	expect_status 1 ctl_on 3 queue peek jobs
	expect_failure test -e "$cluster/node2/http.sock.start"
}

# Checks C5.
locks_survive_a_slow_restart() {
	has_a_waiter_elsewhere
	begin_commands
	slow_down $LONG_MS 0 $LONG_MS 20
	ctl_on 2 restart
	grep session.renewing "$cluster/node2/coordd.log"
	has_kept_the_lock
	commands_have_gone_on
}

# The start must outlast the TTL, which therefore is short. On a busy machine, `mc start` might not launch coordd within the lease.
locks_survive_a_kill_and_a_slow_start() {
	local -a words
	mapfile -d '' words <"/proc/$(node_pid 2)/cmdline"
	has_a_waiter_elsewhere
	begin_commands
	slow_down 0 $LONG_MS 0 20
	kill_coordd_of 2
	env -C / setsid -f "$COORDFS_COORDD" "${words[@]:1}" >>"$cluster/node2/coordd.log" 2>&1
	has_kept_the_lock
	commands_have_gone_on
}

# The node goes on promising the lock while it hears no notice.
a_break_waits_for_a_node_that_starts() {
	[ -z "${COORDFS_NAMES:-}" ] || skip "needs the slowed load"
	fill "$(mnt 2)"
	in_new_dir
	coordctl --socket "$cluster/node2/http.sock" lock run broken -- "${STUBBORN[@]}" &
	process[runner]=$!
	has_begun
	slow_down 0 0 $((TTL_MS * 3 / 2)) 20
	ctl_on 2 restart &
	process[restart]=$!
	wait_until 20 test -e "$cluster/node2/http.sock.start"
	ctl_on 3 lock break broken &
	process[break]=$!
	ctl_on 3 lock run -w $((40 * SLOW)) broken -- "${IS_OVER[@]}"
	wait "${process[restart]}"
	wait "${process[break]}"
	expect_status 125 wait "${process[runner]}"
}

# A directory in its place keeps coordd from making its start socket.
coordctl_says_so_if_a_command_is_ended() {
	[ -z "${COORDFS_NAMES:-}" ] || skip "needs the slowed load"
	fill "$(mnt 2)"
	in_new_dir
	trap 'touch go; rmdir "$cluster/node2/http.sock.start"; case_cleanup' EXIT
	mkdir "$cluster/node2/http.sock.start"
	begin_command runner lock run lapsed
	slow_down 0 0 $((TTL_MS * 3 / 4)) 20
	expect_status 125 ctl_on 2 restart 2>said
	grep "too slow for commands of 'lock run'" said
	expect_status 125 wait "${process[runner]}"
}

# Its lease runs out during the start, but not because of it.
coordctl_does_not_blame_the_start_for_a_killed_command() {
	[ -z "${COORDFS_NAMES:-}" ] || skip "needs the slowed load"
	fill "$(mnt 2)"
	in_new_dir
	trap 'touch go; case_cleanup' EXIT
	begin_command runner lock run killed
	kill -STOP "${process[runner]}" # or it would release the lock when its keeper dies
	pkill -KILL -P "${process[runner]}"
	kill -KILL "${process[runner]}"
	expect_status 137 wait "${process[runner]}"
	slow_down 0 0 $((TTL_MS * 3 / 4)) 20
	ctl_on 2 restart
}

# A periodic job that waits for its record does not renew its lock either.
nor_for_a_command_that_had_stopped_renewing() {
	local keeper
	[ -z "${COORDFS_NAMES:-}" ] || skip "needs the slowed load"
	fill "$(mnt 2)"
	in_new_dir
	begin_command runner lock run paused
	keeper=$(pgrep -P "${process[runner]}")
	# shellcheck disable=SC2064 # the variable is local
	trap "touch go; kill -CONT $keeper ${process[runner]} || :; case_cleanup" EXIT
	kill -STOP "${process[runner]}" # first, or it would wake its keeper
	wait_until 10 grep -q '^State:.T' "/proc/${process[runner]}/status"
	kill -STOP "$keeper"
	sleep "$((TTL_MS / 2))e-3" # for three renewals to be missed
	slow_down 0 0 $((TTL_MS * 3 / 4)) 20
	ctl_on 2 restart
}

a_start_that_hangs_loses_the_locks_and_coordctl_says_so() {
	[ -z "${COORDFS_NAMES:-}" ] || skip "needs the slowed load"
	has_a_waiter_elsewhere
	slow_down 0 0 $LONG_MS $LONG_MS
	expect_status 125 ctl_on 2 restart >"$work/said" 2>&1
	grep 'locks and jobs of this machine are lost (lease-ran-out)' "$work/said"
	expect_failure grep 'has taken over' "$work/said"
	wait_until 20 has other
	drop other
	drop holder
}

the_only_server_keeps_its_locks_too() {
	local dir=$work/alone pid
	rm -f "$work/slow"
	"$COORDFS_COORDD" --dir "$dir" --mount "$dir.mnt" --secret-file "$cluster/secret" --http off --ttl ${TTL_MS}ms \
		--snapshot-log 64K --id 1 --peers "1=127.0.0.1:$((port + 8))" 2>"$dir.log" &
	pid=$!
	# shellcheck disable=SC2064 # the variable is local
	trap "kill $pid; wait $pid; case_cleanup" EXIT
	wait_until 20 grep session.live "$dir.log"
	fill "$dir.mnt"
	: >"$work/holder"
	"$TOOLS/mount_locker" "$dir.mnt/locks/kept" "$work/holder" &
	process[holder]=$!
	wait_until 10 has holder
	slow_down $LONG_MS 0 $((TTL_MS / 2)) 20
	coordctl --socket "$dir/http.sock" restart
	grep session.renewing "$dir.log"
	expect_failure flock -n "$dir.mnt/locks/kept" true
	drop holder
}

run_cases \
	locks_survive_a_slow_restart \
	locks_survive_a_kill_and_a_slow_start \
	a_break_waits_for_a_node_that_starts \
	coordctl_says_so_if_a_command_is_ended \
	coordctl_does_not_blame_the_start_for_a_killed_command \
	nor_for_a_command_that_had_stopped_renewing \
	a_start_that_hangs_loses_the_locks_and_coordctl_says_so \
	the_only_server_keeps_its_locks_too
