#!/usr/bin/env bash
# blocked_programs.sh - each kind of program that waits for a file system, against each occasion on which coordd or its guard looks
# at a process. A program waits for the mount of node 2 ("here"), or for another one that hangs for good ("elsewhere").
# blocked_programs/kinds.py has the kinds, and occasions.py the requests. debian_kernel.sh repeats this test under a kernel on
# which a program in execve(2) blocks more looks.
#
#   COORDFS_KINDS  only the kinds whose names match this regular expression, such as epoll_here (default: all)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/net.sh
. "$SOURCE/tests/lib/net.sh"

chmod 755 "$work"
net_cluster_up --ttl $((4000 + 250 * SLOW))ms

# --- the programs -------------------------------------------------------------------------------

start_programs() {
	coproc PROGRAMS { exec python3 -B "$SOURCE/tests/mount/cluster/blocked_programs" "$cluster" "$(mktemp -u "$work/hanging.XXXXXX")"; }
	programs_pid=$!
}

# The other mount is aborted, which ends all waits for it.
end_programs() {
	local input=${PROGRAMS[1]:--1}

	[ "$input" = -1 ] || exec {input}>&-
	comes_true $((2000 * SLOW)) is_gone "$programs_pid" || true # it may wait for a coordd that hangs
}

# programs COMMAND...: see blocked_programs/__main__.py. Sets $reply.
programs() {
	local outcome=no

	reply="no reply to $*"
	echo "$*" >&"${PROGRAMS[1]}"
	read -r -t $((25 * SLOW)) outcome reply <&"${PROGRAMS[0]}" && [ "$outcome" = ok ]
}

expect() { programs "$@" || { note "$1: $reply" && fail "$1: $reply"; }; } # COMMAND...

# --- node 2 -------------------------------------------------------------------------------------

# start_node [OPTION...]: unlike net_start, it takes over the mount of a coordd that was killed. Sets $started.
start_node() {
	nice -n -15 nsenter --net="/run/netns/$(host 2)" "$work/coordd" --dir "$cluster/node2" --id 2 --mount "$(mnt 2)" --secret-file "$work/secret" \
		--peers "1=$NET.1:$NET_PORT,2=$NET.2:$NET_PORT,3=$NET.3:$NET_PORT" "${net_options[@]}" "$@" \
		</dev/null >>"$cluster/node2/coordd.log" 2>&1 &
	started=$!
	disown
}

# pgrep(1) would wait for a program in execve(2).
processes_of_node() { grep -l -s -z -x -F -f <(echo "$cluster/node2") /proc/[0-9]*/cmdline | cut -d / -f 3; }

places_of_node() {
	local pid places=

	for pid in $(processes_of_node); do
		places+="${places:+, }$(cat "/proc/$pid/comm") is in $(cat "/proc/$pid/wchan")" || true # it may have ended
	done
	echo "$places"
}

has_no_processes() { [ -z "$(processes_of_node || true)" ]; }

# Ends whatever a failure has left, and mounts anew.
replace_node() {
	local pid

	umount -f -l "$(mnt 2)" 2>/dev/null || true # aborts the connection, if there is one
	for pid in $(processes_of_node); do
		kill -KILL "$pid" || true # it may have ended
	done
	wait_until 10 has_no_processes
	join_again 2
	net_start 2
	wait_until 30 serves 2
}

finish() {
	local status=$?

	[ "$status" = 0 ] || note "at the end: $(places_of_node)"
	end_programs
	if [ "$status" != 0 ] || [ -n "${needs_new_node:-}" ]; then
		replace_node
	fi
	wait_until 10 is_gone "$programs_pid"
	wait_until 30 serves 2
}

begin() {
	ln -s -f "$COORDFS_COORDD" "$work/coordd"
	start_programs
	trap finish EXIT
}

# --- a running coordd looks at a caller ---------------------------------------------------------

# meets OCCASION...: goes on after a failure, so that the notes name all cells that fail.
meets() {
	local occasion cells cell failed=0

	begin
	expect cells
	cells=$reply
	for occasion in "$@"; do
		for cell in $cells; do
			programs meet "$occasion" "$cell" && continue
			note "$occasion, $cell: $reply; $(places_of_node)"
			failed=$((failed + 1))
			end_programs
			replace_node
			wait_until 10 is_gone "$programs_pid"
			start_programs
		done
	done
	expect_equal 0 "$failed" "cells that have failed"
}

# Checks C22.
a_lock_is_granted_beside_an_old_value() {
	meets grant_of_flock grant_of_fcntl grant_of_mkdir grant_by_http
	expect obstacles
	[ -z "$reply" ] || note "kinds are left out: $reply"
}

# Checks C22.
a_rewritten_value_is_read() { meets read_after_a_lock_of_another_program; }

# Checks C22.
queues_are_written_and_read() { meets close_of_half_a_line pop_and_end_of_a_worker; }

# Checks C22.
requests_at_the_socket_are_answered() { meets pop_by_http http_request_of_another_user; }

# Checks C22.
a_program_waits_for_a_lock() { meets wait_for_a_lock; }

# Checks C22.
a_lock_is_opened_during_a_search() { meets open_during_a_search; }

# --- all kinds at once lose their locks, or keep them -------------------------------------------

# The signals must fit into the margin of the lease. The tests that run beside this one must not decide that.
prefer_node() {
	local pid

	for pid in $(processes_of_node); do
		# shellcheck disable=SC2046 # its threads
		renice -n -15 -p $(ls "/proc/$pid/task") >/dev/null || true # one may have ended
	done
}

gather() {
	prefer_node
	expect gather running
	expect block_here
	expect answers
}

stop_coordd_in_a_crowd() {
	prefer_node
	expect gather stopped
	expect contend
	kill -STOP "$(node_pid 2)"
	expect block_here
}

# Checks C22.
a_forced_release_signals_all_holders() {
	begin
	gather
	expect break_locks
	expect answers
	expect meet_plainly grant_of_flock grant_by_http close_of_half_a_line pop_and_end_of_a_worker wait_for_a_lock open_during_a_search
}

# Checks C22, L6.
a_node_that_is_cut_off_signals_all_holders_in_time() {
	begin
	gather
	expect contend
	cut_off 2
	expect signals_precede_grants
	expect answers
	join_again 2
}

# Checks C22, L6.
the_guard_of_a_stopped_coordd_signals_all_holders_in_time() {
	begin
	stop_coordd_in_a_crowd
	expect signals_precede_grants
	kill -CONT "$(node_pid 2)"
	expect answers
}

is_new() { [ "$(node_pid 2)" != "$1" ]; } # PID OF COORDD

# Checks C22, L6.
coordd_restarts_is_replaced_and_stops_while_its_looks_are_stuck() {
	begin
	gather
	expect start_a_search
	expect contend
	timeout $((20 * SLOW)) "$BUILD/coordctl" --socket "$(socket 2)" restart
	expect answers
	expect locks_are_kept

	expect start_a_search
	kill_coordd_of 2
	start_node
	expect answers
	expect locks_are_kept

	expect start_a_search
	needs_new_node=yes
	kill -TERM "$started"
	expect signals_precede_grants
	wait_until 20 is_gone "$started"
}

supervise() {
	net_stop_all 2
	needs_new_node=yes
	rm "$work/coordd"
	cp "$COORDFS_COORDD" "$work/coordd"
	start_node --supervise
	wait_until 30 serves 2
}

# Checks C22.
the_supervisor_replaces_a_coordd_whose_looks_are_stuck() {
	local pid

	begin
	supervise
	gather
	expect start_a_search
	expect contend
	pid=$(node_pid 2)
	kill -KILL "$pid"
	wait_until 20 is_new "$pid"
	expect answers
	expect locks_are_kept
	kill -TERM "$started"
	expect signals_precede_grants
	wait_until 20 is_gone "$started"
}

# Checks C22, L6.
the_supervisor_of_a_stopped_coordd_signals_all_holders_in_time() {
	begin
	supervise
	printf '#!/bin/sh\nexit 1\n' >"$work/failing"
	chmod +x "$work/failing"
	mv "$work/failing" "$work/coordd" # no successor may save the locks
	stop_coordd_in_a_crowd
	expect signals_precede_grants
}

run_cases \
	a_lock_is_granted_beside_an_old_value \
	a_rewritten_value_is_read \
	queues_are_written_and_read \
	requests_at_the_socket_are_answered \
	a_program_waits_for_a_lock \
	a_lock_is_opened_during_a_search \
	a_forced_release_signals_all_holders \
	a_node_that_is_cut_off_signals_all_holders_in_time \
	the_guard_of_a_stopped_coordd_signals_all_holders_in_time \
	coordd_restarts_is_replaced_and_stops_while_its_looks_are_stuck \
	the_supervisor_replaces_a_coordd_whose_looks_are_stuck \
	the_supervisor_of_a_stopped_coordd_signals_all_holders_in_time \
	the_nodes_stop_cleanly
