#!/usr/bin/env bash
# coordctl_paused.sh - coordd kills the command of a paused supervisor before its lock or its job goes to another program.
#
# SIGSTOP for all processes stands for a paused container.
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

LEASE=$((4 + SLOW / 2))

# Succeeds if the stubborn process has ended. Its keeper is paused, so nobody reaps it.
IS_DEAD=(sh -c 'for _ in $(seq 100); do
	status=$(cat "/proc/$(cat pid)/status" 2>/dev/null) || exit 0
	case $status in *"(zombie)"*) exit 0 ;; *"(stopped)"*) exit 1 ;; esac
	sleep 0.1 # it has got the signal, and waits for a processor
done; exit 1')

# begin COMMAND...: starts a supervisor, and sets $runner when its command has begun.
begin() {
	in_new_dir
	"$@" 2>said &
	runner=$!
	has_begun
}

is_stopped() { grep -q '^State:.T' "/proc/$1/status"; } # PID

stands_still() { is_gone "$1" || is_stopped "$1"; } # PID

# A parent has stopped before its children are listed. Otherwise coordctl would wake its keeper, and a shell would never stop
# if its child were stopped between vfork and exec.
pause_tree() { # PID
	local child

	paused+=("$1")
	kill -STOP "$1" 2>/dev/null || true # a short-lived one may have ended
	wait_until 10 stands_still "$1"
	for child in $(pgrep -P "$1"); do
		pause_tree "$child"
	done
}

# A failed case leaves nothing stopped.
pause() {
	paused=()
	trap 'touch go; wake; case_cleanup' EXIT
	pause_tree "$runner"
}

wake() { kill -CONT "${paused[@]}" 2>/dev/null || true; } # some are reaped at once

next_holder() { ctl_on 2 lock run -w $((40 * SLOW)) "$1" -- "${@:2}"; } # LOCK COMMAND...

next_worker() { ctl_on 2 queue run --once -w $((40 * SLOW)) "$1" -- "${@:2}"; } # QUEUE COMMAND...

wakes_without_its_lock() {
	wake
	expect_status 125 wait "$runner"
	grep 'was lost, and the command was ended' said
}

# --- locks ---------------------------------------------------------------------------------------------------------

# Checks L9.
a_paused_command_ends_before_its_lock() {
	begin coordctl lock run --ttl $LEASE paused -- "${STUBBORN[@]}"
	pause
	next_holder paused "${IS_DEAD[@]}"
	wakes_without_its_lock
	expect_failure test -e signals
}

# Checks L9.
so_it_does_before_a_break() {
	begin coordctl lock run --ttl 1h broken -- "${STUBBORN[@]}"
	pause
	ctl_on 2 lock break broken &
	next_holder broken "${IS_DEAD[@]}"
	wakes_without_its_lock
	wait
}

# Checks L9.
a_successor_kills_it_too() {
	begin coordctl lock run --ttl $LEASE restarted -- "${STUBBORN[@]}"
	pause
	ctl restart 2>restart.said || grep 'too slow for commands' restart.said # on a busy machine, the lease ends meanwhile
	next_holder restarted "${IS_DEAD[@]}"
	wakes_without_its_lock
}

# The node's own lease is shorter than this ttl, so the lock is still there when the supervisor wakes.
a_command_that_was_killed_has_not_merely_failed() {
	begin coordctl lock run --ttl 1h long -- "${STUBBORN[@]}"
	pause
	wait_until 40 "${IS_DEAD[@]}"
	holders_are 2 long 1
	wakes_without_its_lock
}

other_children_of_coordctl_stay() {
	begin sh -c 'sleep 1000 & echo $! >other; exec coordctl lock run --ttl "$0" others -- "$@"' $LEASE "${STUBBORN[@]}"
	pause
	next_holder others "${IS_DEAD[@]}"
	is_stopped "$(cat other)"
	kill "$(cat other)"
	wakes_without_its_lock
}

# This coordctl may change its user, as sudo does, but may not kill the processes of others.
# Checks L10.
a_process_that_the_caller_may_not_kill_stays() {
	[ "$(id -u)" = 0 ] || skip "needs root"
	begin setpriv --bounding-set -kill coordctl lock run --ttl $LEASE foreign -- sh -c '
		setpriv --reuid 65534 sleep 1000 &
		until [ "$(ps -o comm= -p $!)" = sleep ]; do sleep 0.02; done
		echo $! >other; echo $$ >pid; wait'
	pause
	next_holder foreign "${IS_DEAD[@]}"
	is_stopped "$(cat other)"
	kill -KILL "$(cat other)"
	wakes_without_its_lock
}

# Any user can get CAP_KILL in a user namespace, where it does not cover the children from before. Such a process is no
# real keeper, so curl plays it: it takes the lock, renews it once, and then waits.
# Checks L10.
a_capability_counts_only_in_its_user_namespace() {
	[ "$(id -u)" = 0 ] || skip "needs root"
	unshare -U -r true || skip "no user namespaces"
	ctl queue push --delay 1h empty job
	begin sh -c '
		setpriv --reuid 65534 sleep 1000 &
		until [ "$(ps -o comm= -p $!)" = sleep ]; do sleep 0.02; done
		echo $! >other
		sleep 1000 &
		echo $! >pid
		exec unshare -U -r "$@"' - "$work/coordfs-keeper" \
		-s --unix-socket "$COORDFS_SOCKET" http://localhost/lock/acquire \
		-d '{"lock_id":"nested","client_id":"nested","notice":true,"ttl":'$LEASE'}' --next \
		-s --unix-socket "$COORDFS_SOCKET" http://localhost/lock/renew -d '{"client_id":"nested"}' --next \
		-s --unix-socket "$COORDFS_SOCKET" http://localhost/queue/pop -d '{"queue_name":"empty","timeout":1000}'
	trap 'kill -KILL "$runner" "$(cat other)" "$(cat pid)" 2>/dev/null || true; case_cleanup' EXIT
	wait_until 40 "${IS_DEAD[@]}"
	next_holder nested true
	expect_equal S "$(ps -o state= -p "$(cat other)")" "the state of the other user's process"
}

# curl plays the keeper here too. coordd takes longer to parse its renewal than the margin of this ttl, which is 3 ms.
# Checks L9.
a_slow_last_renewal_spares_no_command() {
	local -a ask=(-s --unix-socket "$COORDFS_SOCKET")
	ctl queue push --delay 1h later job
	jq -c -n '{client_id: "slow", ttl: 0.2, padding: ("\n" * 1000000)}' >"$work/renewal"
	begin sh -c 'sleep 1000 & kill -STOP $!; echo $! >pid; exec "$@" >answers' - "$work/coordfs-keeper" \
		"${ask[@]}" -N http://localhost/lock/acquire -d '{"lock_id":"slow","client_id":"slow","notice":true,"ttl":3600}' --next \
		"${ask[@]}" -N http://localhost/lock/renew -d "@$work/renewal" --next \
		"${ask[@]}" http://localhost/queue/pop -d '{"queue_name":"later","timeout":1000}'
	trap 'kill -KILL "$(cat pid)" 2>/dev/null || true; case_cleanup' EXIT
	wait_until 20 grep -q -e locks -e error answers
	grep locks answers
	next_holder slow "${IS_DEAD[@]}"
}

# Checks L10, L20.
a_version_stops_the_late_write_of_an_unseen_holder() {
	local version
	ctl put list start
	version=$(ctl get --print-version list)
	begin env -u COORDFS_SOCKET coordctl --url "$(url 1)" lock run --ttl $LEASE list -- "${STUBBORN[@]}"
	pause
	next_holder list coordctl --socket "$cluster/node2/http.sock" put list second
	is_stopped "$(cat pid)"
	expect_status 3 ctl put --if-version "$version" list first
	expect_equal second "$(ctl get list)" "the value"
}

# --- jobs ----------------------------------------------------------------------------------------------------------

# Checks L9.
a_paused_job_ends_before_it_comes_again() {
	ctl queue push jobs job
	begin coordctl queue run --once --ttl $LEASE jobs -- "${STUBBORN[@]}"
	pause
	next_worker jobs "${IS_DEAD[@]}"
	wake
	expect_status 125 wait "$runner"
}

# Checks L9.
so_it_does_before_the_timeout_of_its_queue() {
	ctl queue push timed job
	setfattr -n user.coordfs.timeout -v ${LEASE}s "$(queue 1 timed)"
	begin coordctl queue run --once --ttl 1h timed -- "${STUBBORN[@]}"
	pause
	next_worker timed "${IS_DEAD[@]}"
	wake
	expect_status 124 wait "$runner"
}

ln -s "$(command -v curl)" "$work/coordfs-keeper"
cluster_up 3 --ttl $((LEASE + 2))s
run_cases \
	a_paused_command_ends_before_its_lock \
	so_it_does_before_a_break \
	a_successor_kills_it_too \
	a_command_that_was_killed_has_not_merely_failed \
	other_children_of_coordctl_stay \
	a_process_that_the_caller_may_not_kill_stays \
	a_capability_counts_only_in_its_user_namespace \
	a_slow_last_renewal_spares_no_command \
	a_version_stops_the_late_write_of_an_unseen_holder \
	a_paused_job_ends_before_it_comes_again \
	so_it_does_before_the_timeout_of_its_queue
