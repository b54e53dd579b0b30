#!/usr/bin/env bash
# supervisor.sh - coordd --supervise, --take-over and --stand-by, with a client of one server. A container is a mount
# namespace here. containers.sh has real ones, and tools/service.sh has systemd. handover.sh has the cases that wait for no timer.
#
#   COORDFS_ROLLBACKS  so many new containers are stopped at a random moment (default 6)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/supervised.sh
. "$SOURCE/tests/lib/supervised.sh"

SHORT=(--ttl $((2 + SLOW))s) # for cases that wait for the end of a lease

is_signalled_in_time() { # WHO LOCK
	hold next 1 "$2"
	told "$1" signal
	[ "$(event "$1" signal 3)" -le "$(held_ms next)" ] || fail "the signal came after the next grant"
}

a_killed_or_hung_coordd_is_replaced_and_locks_stay() {
	begin
	supervised "${client[@]}" --supervise --ttl $((2 + 2 * SLOW))s
	hold holder c kept -r
	signal_coordd KILL
	"$BUILD/coordctl" --socket "$dir/http.sock" restart
	signal_coordd STOP
	grep 'WARN supervisor.restart cause="coordd has hung' "$dir/coordd.log"
	grep 'guess="coordd_hangs"} [1-9]' "$tree/status/metrics"
	is_kept holder kept
	expect_equal "$(node_pid c)" "$(pgrep -P "$first" | without_inspectors)" "children of the supervisor"
	expect_equal TS "$(ps -o cls= -p "$(node_pid c)" | xargs)" "scheduling class of coordd"
	guards_are c 0
	ends_well "$first"
	told holder signal
}

# with_starts CODE...: each of the next starts of $work/coordd runs one piece of shell code before coordd.
with_starts() {
	printf '%s\n' "$@" >"$work/starts"
	cat >"$work/script" <<-END
		#!/usr/bin/env bash
		if [[ \$* != *--takes-over* ]]; then
			code=\$(head -n 1 "$work/starts")
			sed -i 1d "$work/starts"
			eval "\$code"
		fi
		exec "$COORDFS_COORDD" "\$@"
	END
	chmod +x "$work/script"
	mv "$work/script" "$work/coordd"
}

a_coordd_that_hangs_in_a_planned_restart_is_replaced_and_locks_stay() {
	local pid
	begin
	install "$COORDFS_COORDD" "$work/coordd"
	supervised "$work/coordd" "${client[@]:1}" --supervise --ttl $((4 + 2 * SLOW))s
	hold holder c restarted -r
	pid=$(node_pid c)
	with_starts 'exec sleep 600'
	"$BUILD/coordctl" --socket "$dir/http.sock" restart || true # it may give up before the supervisor does
	wait_until 20 is_replaced "$pid"
	is_kept holder restarted
	ends_well "$first"
}

# With this TTL, a start hangs after 1.5 to 2 s. The first start works for longer before it hangs, and the second one waits for longer.
a_start_that_works_or_is_slow_is_no_hang() {
	begin
	install "$COORDFS_COORDD" "$work/coordd"
	supervised "$work/coordd" "${client[@]:1}" --supervise --ttl 4s
	: >"$dir/coordd.log"
	with_starts "for _ in {1..11}; do sleep 0.2; done; : >'$work/worked'; exec sleep 600" 'sleep 2.1'
	signal_coordd KILL
	[ -e "$work/worked" ]
	expect_equal "1500 ms" "$(grep -o '[0-9]* ms in its start' "$dir/coordd.log" | cut -d ' ' -f 1,2)" "hangs"
	ends_well "$first"
}

# The next process says once that its loop runs (PARENT_ALIVE). Then it works for twice the time of a hang, and then hangs.
a_long_turn_that_works_is_no_hang() {
	local alive="printf '\\4\\0\\0\\0\\0\\0\\0\\0' >&\$COORDFS_SUPERVISOR"
	begin
	install "$COORDFS_COORDD" "$work/coordd"
	supervised "$work/coordd" "${client[@]:1}" --supervise --ttl 4s
	: >"$dir/coordd.log"
	with_starts "$alive; while ((SECONDS < 5)); do :; done; : >'$work/computed'; exec sleep 600"
	signal_coordd KILL
	[ -e "$work/computed" ]
	grep 'coordd has hung for [0-9]* ms"' "$dir/coordd.log"
	ends_well "$first"
}

hangs() { grep -o 'hung for [0-9]* ms"' "$dir/coordd.log" | cut -d ' ' -f 3 | xargs; }

# With this TTL, a loop hangs after 2 s.
after_two_kills_without_progress_the_supervisor_waits_longer() {
	begin
	supervised "${client[@]}" --supervise --ttl 4s
	: >"$dir/coordd.log"
	for _ in 1 2; do
		signal_coordd STOP
	done
	signal_coordd KILL # is no progress
	signal_coordd STOP
	expect_equal "2000 2000 4000" "$(hangs)" "hangs"
	ends_well "$first"
}

a_loop_that_has_run_for_long_is_progress() {
	begin
	supervised "${client[@]}" --supervise --ttl 4s
	: >"$dir/coordd.log"
	signal_coordd STOP
	sleep 21 # ten times the limit: this time is the progress
	for _ in 1 2; do
		signal_coordd STOP
	done
	expect_equal "2000 2000 2000" "$(hangs)" "hangs"
	ends_well "$first"
}

# Restarts do not count. A series ends after five times --worry-after.
a_client_that_is_killed_again_and_again_is_a_problem() {
	begin
	supervised "${client[@]}" --supervise --worry-after $((1 + SLOW))s
	for _ in 1 2; do
		signal_coordd KILL
		"$BUILD/coordctl" --socket "$dir/http.sock" restart
	done
	does_not_report "$dir" crashing
	signal_coordd KILL
	appears 1 crashing 'machine: on .*, coordd is killed or crashes again and again: 3 times'
	appears "$dir" crashing 'machine: on '
	goes 1 crashing
	ends_well "$first"
}

a_server_without_a_supervisor_has_that_problem_until_it_is_stopped() {
	for _ in 1 2 3; do
		mc kill 1
		mc start 1
	done
	appears 1 crashing 'machine: on node 1, coordd is killed'
	follow_advice 1 crashing debug
	grep -q 'coordd is killed or crashes' "$work"/coordfs-debug-*.txt
	mc stop 1
	mc start 1
	does_not_report 1 crashing
}

# 127 is the status of the loader while an upgrade replaces a library.
a_failed_start_is_repeated_unless_coordd_has_given_up() {
	begin
	install "$COORDFS_COORDD" "$work/coordd"
	supervised "$work/coordd" "${client[@]:1}" --supervise
	hold holder c upgraded -r
	with_starts 'exit 127' 'exit 126'
	signal_coordd KILL
	is_kept holder upgraded
	with_starts 'exit 3'
	kill_coordd
	wait_until 10 told holder signal
	expect_status 3 wait "$first"
	supervised "${client[@]}" --supervise # replaces the dead mount
	ends_well "$first"
}

# The next coordd cannot read its token.
holders_are_signalled_when_no_coordd_starts() {
	begin
	(umask 077 && echo "$COORDFS_CLIENT_TOKEN" >"$work/token")
	COORDFS_CLIENT_TOKEN="" supervised "${client[@]}" --supervise "${SHORT[@]}" --client-token "$work/token"
	hold holder c failed -r
	rm "$work/token"
	kill_coordd
	is_signalled_in_time holder failed
	expect_status 1 wait "$first"
}

coordd_gets_a_guard_when_its_supervisor_is_killed() {
	begin
	supervised "${client[@]}" --supervise
	hold holder c orphan -r
	kill -KILL "$first"
	wait_until 5 guards_are c 1
	"$BUILD/coordctl" --socket "$dir/http.sock" restart
	wait_until 5 guards_are c 1
	kill_coordd
	supervised "${client[@]}" --supervise
	wait_until 5 guards_are c 0
	is_kept holder orphan
	ends_well "$first"
}

# This case and the next leave a dead mount, which would delay the start of a client with a long TTL. So they run late.
the_tree_returns_when_the_successor_is_killed() {
	local old pid
	begin
	supervised "${pod[@]}" "${SHORT[@]}"
	old=$first
	supervised "${pod[@]}" "${SHORT[@]}"
	hold holder c killed -r
	pid=$(node_pid c)
	kill -STOP "$first" "$pid"
	kill -KILL "$pid" "$first"
	wait_until 20 serves "$old"
	is_signalled_in_time holder killed
	ends_well "$old"
}

# The old supervisor is frozen until its successor has drained for it.
holders_are_signalled_when_both_containers_are_stopped() {
	local old
	begin
	supervised "${pod[@]}" "${SHORT[@]}"
	old=$first
	supervised "${pod[@]}" "${SHORT[@]}"
	hold holder c both -r
	: >"$dir/coordd.log"
	kill -STOP "$old"
	kill "$first"
	wait_until 20 grep -q -e handover.done -e node.end "$dir/coordd.log"
	kill -KILL "$old"
	wait "$first"
	wait_until 5 told holder signal
}

# A runtime starts a container again that has ended, as one does that is refused. Sets $next.
next_pod_serves() {
	if is_gone "$next"; then
		"${pod[@]}" 2>>"$dir/coordd.log" &
		next=$!
	fi
	serves "$next"
}

has_begun() { [ "/proc/$1/exe" -ef "$COORDFS_COORDD" ] || is_gone "$1"; } # PID

some_moment() { sleep $((RANDOM % (1 << RANDOM % 10)))e-3; }

# Kubernetes deletes the new pod in both cases. In a second rollout it also starts a third one, and then deletes the first.
a_rollback_or_a_second_rollout_at_any_moment_costs_no_lock() {
	local round new next
	begin
	supervised "${pod[@]}"
	hold holder c rolled -r
	start_writer 0.02
	for ((round = 0; round < ${COORDFS_ROLLBACKS:-6}; round++)); do
		"${pod[@]}" 2>>"$dir/coordd.log" &
		new=$!
		wait_until 10 has_begun "$new" # else the shell would run its traps
		some_moment
		kill "$new"
		if ((round % 2)); then
			some_moment
			"${pod[@]}" 2>>"$dir/coordd.log" &
			next=$!
			wait_until 20 next_pod_serves
			ends_well "$first"
			first=$next
		fi
		wait_until 20 is_gone "$new"
		wait_until 20 serves "$first"
		is_kept holder rolled
	done
	all_was_written
	ends_well "$first"
}

# The stand-by begins first, and has to follow a new journal. containers.sh kills a container; this case freezes one.
a_stand_by_signals_for_a_whole_container() {
	local standby pid
	begin
	"$COORDFS_COORDD" --stand-by "$dir" 2>"$work/said" &
	standby=$!
	supervised "${client[@]}" --take-over
	(
		trap '' TERM
		exec 9>"$tree/locks/deaf"
		flock 9
		mkdir "$tree/locks/named"
		exec sleep 600
	) &
	wait_until 10 [ -d "$tree/locks/named" ]
	ends_well "$first"
	supervised "${client[@]}" --take-over "${SHORT[@]}"
	hold holder c whole -r
	pid=$(node_pid c)
	kill -STOP "$first" "$pid"
	is_signalled_in_time holder whole
	wait_until 5 grep -q guard.stood_in "$work/said"
	expect_equal "holders=1" "$(grep -o 'holders=.*' "$work/said")" "signals, of which a clean stop needs none"
	kill -CONT "$first" "$pid"
	wait_until 20 serves "$first"
	expect_equal "$pid" "$(node_pid c)" "coordd, which has not hung"
	ends_well "$standby"
	ends_well "$first"
}

# The start fails before the mount, or after it, when the server refuses the token.
a_failed_start_leaves_a_new_mount_point_writable() {
	local new=$work/shared/new right revoked
	begin
	revoked=$("$BUILD/coordctl" --socket "$cluster/node1/http.sock" --json token --client --name revoked | jq -r .token)
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" token revoke revoked
	for right in +linux_immutable -linux_immutable; do
		set -- setpriv --bounding-set $right "${client[@]}" --supervise --mount "$new"
		expect_status 1 "$@" --client-token "$work/missing"
		rmdir "$new"
	done
	COORDFS_CLIENT_TOKEN=$revoked expect_status 1 "$@" --dir "$work/refused" 2>"$work/said"
	grep fs.mounted "$work/said"
	rmdir "$new"
	mkdir "$new"
	mount -t tmpfs -o ro coordfs-unmounted "$new" # as another node has left it
	expect_status 1 "$@" --client-token "$work/missing"
	expect_failure touch "$new/local"
}

run_cases \
	a_killed_or_hung_coordd_is_replaced_and_locks_stay \
	a_coordd_that_hangs_in_a_planned_restart_is_replaced_and_locks_stay \
	a_start_that_works_or_is_slow_is_no_hang \
	a_long_turn_that_works_is_no_hang \
	after_two_kills_without_progress_the_supervisor_waits_longer \
	a_loop_that_has_run_for_long_is_progress \
	a_client_that_is_killed_again_and_again_is_a_problem \
	a_failed_start_is_repeated_unless_coordd_has_given_up \
	holders_are_signalled_when_no_coordd_starts \
	coordd_gets_a_guard_when_its_supervisor_is_killed \
	a_rollback_or_a_second_rollout_at_any_moment_costs_no_lock \
	a_stand_by_signals_for_a_whole_container \
	a_failed_start_leaves_a_new_mount_point_writable \
	the_tree_returns_when_the_successor_is_killed \
	holders_are_signalled_when_both_containers_are_stopped \
	a_server_without_a_supervisor_has_that_problem_until_it_is_stopped
