#!/usr/bin/env bash
# cache_grants.sh - a grant waits until the kernel has the present state of the values that its caller has open.
# It never waits for those of other programs.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 3 --ttl $((10 * SLOW))s # the session outlives a kill

# Copies its standard input by sendfile(2). Python would call fstat(2) on descriptor 0, but not on this one.
COPY=(python3 -c 'import os; os.sendfile(1, 3, 0, 100000)')

# outdated FUNCTION [ARGUMENT...]: calls it with descriptor 3 of the value $name on node 1. The value was empty, and node 2
# has written "new" into it.
outdated() {
	local name

	name=$(mktemp -u "$1-XXXXXX")
	: >"$(value 2 "$name")"
	{
		echo new >"$(value 2 "$name")"
		"$@"
	} 3<"$(value 1 "$name")"
}

copies_new() { expect_equal new "$("$@" "${COPY[@]}")" "the copy under $1"; } # [COMMAND...]

by_flock() { copies_new flock "$(lock 1 "$name")"; }

by_flock_for_this_shell() {
	exec 9>"$(lock 1 "$name")"
	flock 9 3<&-
	copies_new env
	exec 9>&-
}

by_lock_run() { copies_new ctl_on 1 lock run "$name"; }

at_socket() { # VERB
	curl -s -w '%{http_code}\n' --unix-socket "$cluster/node1/http.sock" "http://node/lock/$1" \
		-d "{\"lock_id\":\"$name\",\"client_id\":\"me\"}" 3<&-
}

by_socket() {
	answers 200 .granted at_socket acquire
	copies_new env
	answers 200 .released at_socket release
}

by_port() {
	answers 200 .granted acquire 1 "$name" remote
	copies_new env
	answers 200 .released release 1 "$name" remote
}

by_second_name() { # COMMAND
	(set -C && : >"$(lock 1 "$name.tmp")")
	echo newer >"$(value 2 "$name")"
	"$1" "$(lock 1 "$name.tmp")" "$(lock 1 "$name")"
	expect_equal newer "$("${COPY[@]}")" "the copy after $1"
	rm -f "$(lock 1 "$name.tmp")" "$(lock 1 "$name")"
}

# Its opener is not among the ancestors of the holder.
by_daemon() {
	setsid -f flock "$(lock 1 "$name")" "${COPY[@]}" >"$work/copy"
	wait_until 20 grep -x new "$work/copy"
}

after() { # FUNCTION
	(exec 3<&- && "$1")
	by_flock
}

restart_node() { ctl_on 1 restart; }

kill_node() { mc kill 1 && mc start 1; }

each_way_to_lock_refreshes_the_value() {
	outdated by_flock
	outdated by_flock_for_this_shell
	outdated by_lock_run
	outdated by_socket
	[ -n "${COORDFS_ON_CLIENTS:-}" ] || outdated by_port # the ports of clients are in other networks
	outdated by_second_name ln
	outdated by_second_name mv
	outdated by_daemon
	outdated after restart_node
	outdated after kill_node
}

# The new process does not know whether a copy of the old value has begun.
a_holder_can_copy_a_large_value_after_a_kill() {
	local look

	for look in true 'stat -L /dev/fd/3'; do
		seq 2000 >"$(value 2 large)"
		exec 3<"$(value 1 large)"
		(exec 3<&- && kill_node)
		echo new >"$(value 2 large)"
		$look
		copies_new flock "$(lock 1 large)"
		exec 3<&-
	done
}

after_a_kill_only_the_rest_of_a_rewritten_value_is_lost() {
	local line

	seq 2000 >"$(value 1 log)"
	seq 2000 >"$(value 1 log)" # a rewrite that does not count for readers here
	sync "$(value 1 log)"
	exec 3<"$(value 1 log)"
	read -r _ <&3
	(exec 3<&- && kill_node)
	echo more >>"$(value 2 log)"
	read -r line <&3
	expect_equal 2 "$line" "after an append"
	(exec 3<&- && kill_node)
	{ printf 'a\nb\n' && seq 3 2001; } >"$(value 2 log)"
	expect_failure head -n 1 <&3
	expect_equal "$(seq 3 2001)" "$(flock "$(lock 1 log)" dd status=none <&3)" "the rest, for a holder"
}

a_process_that_shares_the_lock_gets_no_old_bytes() {
	"$SOURCE/tests/mount/cache/lock_sharers.py" "$(value 1 shared)" "$(value 2 shared)" "$(lock 1 shared)"
}

a_running_program_keeps_its_bytes() {
	local earlier

	earlier=$(grep -c 'WARN fs.not_refreshed' "$cluster/node1/coordd.log" || true)
	cp "$(command -v cat)" "$(value 2 program)"
	mkfifo "$work/in" "$work/out"
	"$(value 1 program)" <"$work/in" >"$work/out" &
	exec 4>"$work/in" 5<"$work/out" 3<"$(value 1 program)"
	echo first >&4
	read -r _ <&5
	head -c 100 /dev/zero >"$(value 2 program)"
	flock "$(lock 1 program)" true
	flock "$(lock 1 program)" true
	expect_equal $((earlier + 1)) "$(grep -c 'WARN fs.not_refreshed' "$cluster/node1/coordd.log")" "warnings"
	exec 6>>"$(value 1 program)"
	echo more >&6
	flock "$(lock 1 program)" true
	rm "$(value 1 program)"
	echo more >&6
	echo second >&4
	exec 4>&-
	expect_equal second "$(cat <&5)" "the output"
	wait $!
}

# The holder has a newer inode of the same value.
another_programs_copy_keeps_its_version() {
	seq -f 'old-%04g' 2000 >"$(value 2 copied)"
	mkfifo "$work/to" "$work/from"
	python3 -c '
import os, sys
f = os.open(sys.argv[1], os.O_RDONLY)
os.sendfile(1, f, 0, 9)
input()
os.sendfile(1, f, 9, 9)' "$(value 1 copied)" <"$work/to" >"$work/from" &
	exec 4>"$work/to" 5<"$work/from"
	read -r _ <&5
	seq -f 'new-%04g' 2001 >"$(value 2 copied)"
	flock "$(lock 1 copied)" true
	flock "$(value 1 copied)" true
	echo >&4
	expect_equal old-0002 "$(cat <&5)" "the rest of the copy"
	wait $!
}

# Checks V15.
copies_and_mappings_without_a_lock_keep_their_version() {
	local action

	mkfifo "$work/done" "$work/actions"
	"$SOURCE/tests/mount/cache/lock_free_copies.py" "$(value 1 unlocked)" "$(value 2 unlocked)" "$(lock 1 unrelated)" \
		<"$work/done" >"$work/actions" &
	exec 4>"$work/done" 5<"$work/actions"
	while read -r -u 5 action; do
		"$action" 4>&- 5<&-
		echo >&4
	done
	wait $!
}

has_a_copy() { jq -e --arg key "$2" 'any(.cached[]; .key == $key and .state != "I")' "$(mnt "$1")/status/cache"; } # NODE NAME

# while_the_writer_is_silent NAME: only node 3 has the value, which is open here to read (3) and to append (4).
while_the_writer_is_silent() {
	[ -n "${COORDFS_ON_CLIENTS:-}" ] || [ "$(leader 1)" != 3 ] || ctl_on 3 restart
	touch "$(value 3 "$1")"
	exec 3<"$(value 1 "$1")"
	exec 4>>"$(value 1 "$1")"
	echo old >"$(value 3 "$1")"
	wait_until 20 has_a_copy 1 "$1" # a node asks again for a value that it has read, but only once
	echo new >"$(value 3 "$1")"
	kill -STOP "$(node_pid 3)" # on clients, `mc pause` would also stop a server, perhaps that of another mount
	wait_until 20 grep '^State:.T' "/proc/$(node_pid 3)/status"
}

a_holder_can_give_up_waiting_for_a_value() {
	while_the_writer_is_silent given-up
	expect_status 1 flock -w 0.5 "$(lock 1 silent)" true
	flock -w $((20 * SLOW)) "$(lock 2 silent)" true 3<&- 4>&-
	expect_failure mkdir "$(lock 1 silent)" 2>"$work/error"
	grep 'Connection timed out' "$work/error"
	wait_until 20 is_free 2 silent
	kill -CONT "$(node_pid 3)"
	copies_new flock "$(lock 1 silent)"
}

a_waiting_grant_survives_a_kill() {
	while_the_writer_is_silent killed
	flock "$(lock 1 killed)" "${COPY[@]}" >"$work/copy" &
	exec 3<&- 4>&-
	wait_until 20 holders_are 2 killed 1
	mc kill 1
	kill -CONT "$(node_pid 3)"
	mc start 1
	wait $!
	expect_equal new "$(<"$work/copy")" "the copy"
}

# The writer stays silent to the end, so a grant that waited for the value would never come.
a_silent_writer_of_other_programs_values_delays_no_grant() {
	local earlier

	earlier=$(grep -c 'WARN fs.not_refreshed' "$cluster/node1/coordd.log" || true)
	: >"$(value 3 of-others)"
	# shellcheck disable=SC2217 # it only keeps the value open
	setsid sleep infinity <"$(value 1 of-others)" &
	wait_until 20 grep -x sleep "/proc/$!/comm"
	while_the_writer_is_silent of-others
	flock -n "$(lock 1 other)" true 3<&- 4>&-
	ctl_on 1 lock run other true 3<&- 4>&-
	exec 3<&- 4>&-
	# More descriptors than coordd reads.
	(ulimit -n 2000 && for _ in $(seq 1100); do exec {_}</dev/null; done && flock "$(lock 1 other)" true)
	wait_until 20 is_free 1 other # during an election, mkdir would still see the released lock (V13)
	mkdir "$(lock 1 other)"
	rmdir "$(lock 1 other)"
	expect_equal "$earlier" "$(grep -c 'WARN fs.not_refreshed' "$cluster/node1/coordd.log")" "warnings"
	restart_node
	has_session 1 3 # so nothing has waited for its end
	kill -CONT "$(node_pid 3)"
	kill $!
}

fetches() { status_file 1 metrics | grep -F '"holder_uses_value"'; }

# A value has the same inode number on all mounts. The counter shows also a wait that is too short to fail a call.
a_descriptor_of_another_mount_delays_no_grant() {
	local open before

	for open in '<' '>' '>>' '<>'; do
		echo old >"$(value 2 "twin$open")"
		# shellcheck disable=SC2217 # it only keeps the value open
		sleep infinity <"$(value 1 "twin$open")" &
		wait_until 20 grep -x sleep "/proc/$!/comm"
		echo newer >>"$(value 2 "twin$open")"
		before=$(fetches)
		sh -ec "exec 3$open"'"$0" 9>"$1.script"; flock -n "$1" true; flock -n 9 3<&-; mkdir "$1.dir"; rmdir "$1.dir"' \
			"$(value 2 "twin$open")" "$(lock 1 "twin$open")"
		expect_equal "$before" "$(fetches)" "values that were fetched for a caller with $open"
		kill $!
	done
}

run_cases \
	a_descriptor_of_another_mount_delays_no_grant \
	each_way_to_lock_refreshes_the_value \
	a_holder_can_copy_a_large_value_after_a_kill \
	after_a_kill_only_the_rest_of_a_rewritten_value_is_lost \
	a_process_that_shares_the_lock_gets_no_old_bytes \
	a_running_program_keeps_its_bytes \
	another_programs_copy_keeps_its_version \
	copies_and_mappings_without_a_lock_keep_their_version \
	a_holder_can_give_up_waiting_for_a_value \
	a_waiting_grant_survives_a_kill \
	a_silent_writer_of_other_programs_values_delays_no_grant
