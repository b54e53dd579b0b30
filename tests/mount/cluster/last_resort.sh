#!/usr/bin/env bash
# last_resort.sh - the supervisor frees a coordd that SIGKILL does not end. planted_hang.c makes it hang.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/supervised.sh
. "$SOURCE/tests/lib/supervised.sh"

# hangs_and_returns OPTION...: sets $leader to the program at which coordd has hung.
hangs_and_returns() {
	local pid

	begin
	trap 'umount -f "$tree" || true; case_cleanup; kill_coordd; umount -l "$work/shared"' EXIT # first: a hang that is left
	rm -f "$work/signalled"
	: >"$dir/coordd.log"
	supervised env PLANTED_HANG="$work/plant" LD_PRELOAD="$TOOLS/mount_planted_hang.so" \
		ASAN_OPTIONS="${ASAN_OPTIONS:-}:verify_asan_link_order=0" "${client[@]}" --supervise --ttl $((2 + SLOW))s "$@"
	echo 1 >"$tree/cache/setting"
	hold bystander c beside -r
	pid=$(node_pid c)
	python3 "$SOURCE/tests/mount/cluster/last_resort.py" "$tree" "$work/plant" "$work/signalled" &
	leader=$!
	wait_until 30 is_replaced "$pid"
	grep -E "ERROR supervisor.stuck wchan=\w+ looked_at=$leader "'command="lead \\u0022er\\u0022" next="none: the mount was aborted"' \
		"$dir/coordd.log"
	grep 'WARN supervisor.restart cause="coordd has hung' "$dir/coordd.log"
}

# Checks C23.
a_coordd_that_sigkill_does_not_end_is_freed() {
	hangs_and_returns --worry-after $((4 + SLOW))s
	appears 1 coordd_hung "machine: on .*SIGKILL did not end it.*in [a-z_0-9]+, while it looked at process $leader"
	wait_until 10 [ -e "$work/signalled" ]
	hold next 1 beside
	told bystander signal
	[ "$(event bystander signal 3)" -le "$(held_ms next)" ] || fail "the signal came after the next grant"
	goes 1 coordd_hung
	ends_well "$first"
}

so_is_one_that_has_no_guard() {
	hangs_and_returns --lost-signal none
	ends_well "$first"
}

# The tracer stands for a debugger at its prompt.
a_debugger_that_keeps_coordd_is_named() {
	local pid tracer

	begin
	: >"$dir/coordd.log"
	supervised "${client[@]}" --supervise --ttl $((2 + SLOW))s
	pid=$(node_pid c)
	: >"$work/tracer"
	python3 "$SOURCE/tests/mount/cluster/kill_notifier.py" keep "$pid" >"$work/tracer" &
	tracer=$!
	wait_until 10 told tracer ready
	kill -STOP "$pid"
	wait_until 30 grep 'ERROR supervisor.stuck' "$dir/coordd.log"
	grep "supervisor.stuck .* next=\"quit the debugger that is attached to coordd: process $tracer\"" "$dir/coordd.log"
	kill "$tracer"
	wait_until 30 is_replaced "$pid"
	ends_well "$first"
}

# The script between the two removes what only a new supervisor passes on.
coordd_warns_of_a_supervisor_without_a_last_resort() {
	begin
	: >"$dir/coordd.log"
	install "$COORDFS_COORDD" "$work/coordd"
	supervised "$work/coordd" "${client[@]:1}" --supervise
	expect_failure grep supervisor.outdated "$dir/coordd.log"
	printf '#!/bin/sh\nexec env -u COORDFS_SUPERVISOR_INSPECTS %s "$@"\n' "$COORDFS_COORDD" >"$work/script"
	chmod +x "$work/script"
	mv "$work/script" "$work/coordd"
	signal_coordd KILL
	grep "WARN supervisor.outdated pid=$first " "$dir/coordd.log"
	ends_well "$first"
}

run_cases \
	coordd_warns_of_a_supervisor_without_a_last_resort \
	a_coordd_that_sigkill_does_not_end_is_freed \
	so_is_one_that_has_no_guard \
	a_debugger_that_keeps_coordd_is_named
