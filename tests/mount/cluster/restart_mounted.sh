#!/usr/bin/env bash
# restart_mounted.sh - `coordctl restart` replaces a node's coordd while the mount stays: programs notice a pause.
#
#   COORDFS_RESTARTS  restarts under load (default 3, which is the least)
#   COORDFS_OTHER     build directory of another commit: nodes change from this build to that one, and back
#   COORDFS_OLDER     build directory of an older release: only tests the upgrade from that one; see upgrade.sh
#   COORDFS_LEASED    1: that upgrade also has leases, token files, cron jobs and a history

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"

# The installed program, which a case replaces.
cp "${COORDFS_OLDER:-$BUILD}"/{coordd,coordctl} "$work/"
export COORDFS_COORDD=$work/coordd
if [ -n "${COORDFS_LEASED:-}" ]; then
	# shellcheck source=tests/mount/cluster/upgrade/tokens.sh
	. "$SOURCE/tests/mount/cluster/upgrade/tokens.sh"
	write_token_files
fi
cluster_up 3 --ttl $((5 * SLOW))s ${COORDFS_LEASED:+--http-token "$work/http-tokens"}

ctl() { "$work/coordctl" --socket "$cluster/node$1/http.sock" "${@:2}"; } # NODE ARGUMENT...

has_restarted() { # NODE
	ctl "$1" restart 2>"$work/refusal" && return
	! grep "its log says why" "$work/refusal" || fail "the installed program did not take over"
	return 1
}

# The node refuses while it is too busy.
replace() { wait_until 20 has_restarted "$1"; } # NODE

has_no_old_child() { [ "$(ps -o comm= --ppid "$1" | sort | xargs)" = "coordd-guard coordd-inspect" ]; } # PID OF COORDD

# One reader begins before its locks are granted, and so gets the present value. The other one finishes its version.
a_reader_tells_old_locks_from_new_ones() {
	local kind got
	for kind in name flock http; do
		head -c 300000 /dev/zero | tr '\0' a >"$(mnt 2)/cache/$kind"
		exec 5<"$(mnt 2)/cache/$kind" 6<"$(mnt 2)/cache/$kind"
		read -r -N 1 -u 5
		case $kind in
		name) mkdir "$(lock 2 by-name)" ;;
		flock) exec 9>"$(lock 2 by-flock)" && flock 9 ;;
		http) answers 200 .granted acquire 2 by-http reader '"ttl":600' ;;
		esac
		read -r -N 1 -u 6
		head -c 300000 /dev/zero | tr '\0' b >"$(mnt 3)/cache/$kind"
		replace 2
		got="$(tr -s ab <&5) $(tr -s ab <&6)"
		expect_equal "b a" "$got" "the rest for both readers, with a lock by $kind"
	done
	exec 5<&- 6<&- 9>&-
	rmdir "$(lock 2 by-name)"
	answers 200 . release 2 by-http reader
}

# What a program holds, waits for or has open stays, on the node and for the others.
what_programs_have_stays() {
	local pid before shared
	pid=$(node_pid 2)
	before=$(raft 2 .session)
	printf 'first\nsecond\n' >"$(mnt 2)/cache/lines"
	hold holder 2 busy
	grab here 2 busy
	wait_until 5 waiters_are 2 busy 1
	grab there 3 busy
	wait_until 5 waiters_are 2 busy 2
	flock -s "$(lock 2 shared)" sleep $((60 * SLOW)) &
	shared=$!
	wait_until 5 holders_are 2 shared 1
	(exec 9<"$(lock 2 shared)" && flock -s 9 && flock -x 9 && echo >"$work/upgraded" && sleep 60) &
	wait_until 5 waiters_are 2 shared 1
	mkdir "$(lock 2 made)"
	exec 5<"$(mnt 2)/cache/lines" 6>"$(mnt 2)/cache/written"
	read -r line <&5
	echo before >&6
	follow stream 2
	cd "$(mnt 2)/cache"

	replace 2
	expect_equal "$pid" "$(node_pid 2)" "pid"
	expect_equal "$before" "$(raft 2 .session)" "session"
	wait_until 5 has_no_old_child "$pid" # each new one gives itself its name
	expect_equal "lines written" "$(echo *)" "names in the working directory"
	read -r line <&5
	expect_equal second "$line" "rest of an open value"
	echo after >&6
	exec 5<&- 6>&-
	expect_equal "before after" "$(tr '\n' ' ' <"$(mnt 3)/cache/written" | sed 's/ $//')" "what was written"
	expect_failure mkdir "$(lock 3 made)"
	rmdir "$(lock 2 made)"
	has_not here
	is_gone "${process[holder]}" && fail "the holder was signalled"
	drop holder
	kill "$shared" "$(pgrep -P "$shared")"
	wait_until 5 [ -e "$work/upgraded" ]
	wait_until 5 has here
	has_not there
	drop here
	wait_until 5 has there
	drop there
	wait_until 5 saw stream '.event == "session.open" and .node == 2 and .locks_lost == 0'
	drop stream
	cd /
}

# A worker keeps its job, and its loop goes on with the next ones.
a_worker_keeps_its_job() {
	local worker
	touch "$(queue 1 work)"
	(while read -r job; do
		echo "$job" >>"$work/begun"
		until [ -e "$work/go" ]; do sleep 0.02; done
		echo "$job" >>"$work/done"
	done <"$(queue 1 work)") &
	worker=$!
	printf '1\n2\n3\n' >"$(queue 3 work)"
	wait_until 5 [ -s "$work/begun" ]
	replace 1
	touch "$work/go"
	wait_until 10 has_lines "$work/done" 3
	expect_equal "1 2 3" "$(sort "$work/begun" | paste -sd ' ')" "jobs"
	replace 1 # while it waits for the next one
	echo 4 >"$(queue 2 work)"
	wait_until 5 has_lines "$work/done" 4
	kill "$worker"
}

letters_are() { # N
	[ "$(getfattr --absolute-names -n user.coordfs.depth --only-values "$(queue 1 fails)@dead")" = "$1" ]
}

# The file was opened before the first dead letter.
a_dead_letter_stays_in_hand() {
	touch "$(queue 1 fails)"
	setfattr -n user.coordfs.max_deliveries -v 1 "$(queue 1 fails)"
	exec 7<"$(queue 1 fails)@dead"
	echo letter >"$(queue 1 fails)"
	# shellcheck disable=SC2016
	expect_status 3 bash -c 'exec <"$1"; read -r job; exit 3' bash "$(queue 1 fails)"
	wait_until 5 letters_are 1
	read -r line <&7
	expect_equal letter "$line" "dead letter"
	replace 1
	exec 7<&-
	wait_until 5 letters_are 0
}

# Other nodes wait for a new value for up to a second, while its maker has it open.
a_reader_that_waits_goes_on() {
	exec 8>"$(mnt 2)/cache/fresh"
	echo written >&8
	cat "$(mnt 1)/cache/fresh" >"$work/fresh" 8>&- &
	wait_until 5 grep -qx cat "/proc/$!/comm"
	replace 1
	exec 8>&-
	wait $!
	expect_equal written "$(cat "$work/fresh")" "what it has read"
}

# Checks L3.
an_open_that_waits_for_a_lock_keeps_its_place() {
	local first second
	exec 8>"$(lock 3 in-turn)"
	flock 8
	(exec 8>&- && exec 9>"$(lock 1 in-turn@ex)" && echo first >>"$work/turns") &
	first=$!
	wait_until 5 waiters_are 3 in-turn 1
	(exec 8>&- && exec 9>"$(lock 2 in-turn@ex)" && echo second >>"$work/turns") &
	second=$!
	wait_until 5 waiters_are 3 in-turn 2
	replace 1
	exec 8>&-
	wait "$first"
	wait "$second"
	expect_equal "first second" "$(xargs <"$work/turns")" "the order"
	wait_until 5 flock -n "$(lock 3 in-turn)" true
}

# install BUILD: other nodes may be running the old file.
install_build() {
	cp "$1/coordd" "$work/coordd.new"
	mv "$work/coordd.new" "$work/coordd"
	cp --remove-destination "$1/coordctl" "$work/"
}

# Programs would wait for the copy of such a value, so they are not even stopped.
a_large_value_that_is_being_read_is_in_the_way() {
	truncate -s 65M "$(mnt 1)/cache/large"
	exec 7<"$(mnt 1)/cache/large"
	head -c 1 <&7 >"$work/out"
	expect_failure ctl 1 restart 2>"$work/refusal"
	grep -q "more than 64 MiB" "$work/refusal" || fail "$(cat "$work/refusal")"
	grep -q "relay.waits.*64 MiB" "$cluster/node1/coordd.log" && fail "programs had to wait"
	exec 7<&-
	replace 1
	rm "$(mnt 1)/cache/large"
}

# The kernel of node 1 still knows the inodes. Like a bind mount, O_PATH keeps one without opening it.
# Checks V26.
values_that_nobody_has_open_are_not_in_the_way() {
	local name binder

	for name in removed moved rewritten; do
		truncate -s 65M "$(mnt 2)/cache/$name"
		head -c 1 "$(mnt 1)/cache/$name" >"$work/out"
	done
	echo old >"$(mnt 2)/cache/small"
	python3 -c 'import os, signal, sys
for fd, path in enumerate(sys.argv[1:], 100):
    os.dup2(os.open(path, os.O_PATH), fd)
signal.pause()' "$(mnt 1)"/cache/{moved,small} &
	binder=$!
	wait_until 5 test -e "/proc/$binder/fd/101"
	rm "$(mnt 2)"/cache/{small,removed}
	echo new >"$(mnt 2)/cache/moved.new"
	mv "$(mnt 2)/cache/moved.new" "$(mnt 2)/cache/moved"
	echo new >"$(mnt 2)/cache/rewritten"
	mkdir "$(mnt 1)/cache/caught-up"
	rmdir "$(mnt 1)/cache/caught-up"
	expect_equal old "$(cat "/proc/$binder/fd/101")" "the removed value"
	replace 1
	expect_equal old "$(cat "/proc/$binder/fd/101")" "the removed value after the restart"
	expect_failure head -c 1 "/proc/$binder/fd/100" 2>"$work/error"
	grep -q "Stale file handle" "$work/error" || fail "$(cat "$work/error")"
	kill "$binder"
	expect_failure cat "$(mnt 1)/cache/removed"
	expect_equal "new new" "$(cat "$(mnt 1)"/cache/{moved,rewritten} | xargs)" "the values"
	rm "$(mnt 1)"/cache/{moved,rewritten}
}

# Copies the names in the working directory until the test stops it.
sits_in_the_mount() { # NODE
	cd "$(mnt "$1")/cache"
	until [ -e "$work/stop" ]; do
		[ -e counter ] && [ -e ../locks/long ] || exit 1
		sleep 0.05
	done
}

# Node 2 may hear a moment later that the last writer has released its lock.
rows() { sqlite3 -cmd ".timeout $((10000 * SLOW))" "$(mnt 2)/cache/db/rows" "select * from rows" | sort; }

has_worked_since() { [ "$(wc -l <"$work/stop.pushed")" -gt $(($1 + 20)) ]; } # JOBS PUSHED

# The program on this machine still holds the grant with which it began, and its end frees the lock.
keeps_its_lock() { # MACHINE
	local other=2
	[ "$1" != 2 ] || other=3
	is_gone "${process[throughout$1]}" && fail "the holder on $1 was signalled"
	expect_status 1 flock -n "$(lock "$other" "throughout$1")" true
	expect_equal "$(token_of "throughout$1")" "$(getfattr --absolute-names --only-values -n user.coordfs.token "$(lock "$other" "throughout$1")")" "the token of the holder on $1"
	drop "throughout$1"
	flock -w $((10 * SLOW)) "$(lock "$other" "throughout$1")" true
}

# under_load COMMAND MACHINE...: runs the command, which restarts all nodes, with programs at work on these machines.
under_load() {
	local i worst=0 command=$1
	local -A load=() sits=()
	shift
	echo 0 >"$(mnt 1)/cache/counter"
	mkdir "$(mnt 1)/cache/db" # a listing waits for new files, such as SQLite's journals
	sqlite3 "$(mnt 1)/cache/db/rows" 'create table rows (node, count)'
	touch "$(queue 1 jobs)"
	hold long 1 long
	for i in "$@"; do
		hold "throughout$i" "$i" "throughout$i"
		wait_until 5 [ -e "$(queue "$i" jobs)" ]
		wait_until 5 [ -e "$(mnt "$i")/cache/db/rows" ]
		wait_until 5 [ -e "$(lock "$i" long)" ]
		grab "waits$i" "$i" long
		wait_until 5 waiters_are 1 long $((${#load[@]} + 1)) # they get the lock in this order
		follow "stream$i" "$i"
		sits_in_the_mount "$i" &
		sits[$i]=$!
		"$SOURCE/tests/mount/cluster/replaced_load.py" "$(mnt "$i")" "$i" "$work/stop" >"$work/load$i" &
		load[$i]=$!
		(while read -r job; do echo "$job" >>"$work/taken"; done <"$(queue "$i" jobs)") &
	done
	wait_until 10 [ -s "$work/stop.pushed" ]
	"$command"
	touch "$work/stop"
	for i in "$@"; do
		wait "${load[$i]}" || fail "a call failed on node $i"
		wait "${sits[$i]}" || fail "a name was missing on node $i"
		worst=$(($(cat "$work/load$i") > worst ? $(cat "$work/load$i") : worst))
		has_not "waits$i"
		wait_until 5 saw "stream$i" '.event == "session.open" and .node == 3'
		saw "stream$i" '.event == "session.open" and .locks_lost > 0' && fail "locks were lost"
	done
	note "longest call: $worst ms"
	expect_equal "$(cat "$work/stop.counted."* | wc -c)" "$(cat "$(mnt 2)/cache/counter")" "count under a lock"
	wait_until 20 has_lines "$work/taken" "$(wc -l <"$work/stop.pushed")"
	sort "$work/taken" "$work/stop.pushed" | uniq -c >"$work/counts"
	expect_no_output "messages lost or doubled" matching_lines -v '^ *2 ' "$work/counts"
	for i in "$@"; do
		keeps_its_lock "$i"
	done
	is_gone "${process[long]}" && fail "the holder was signalled"
	drop long
	for i in "$@"; do
		wait_until 5 has "waits$i"
		drop "waits$i"
	done
	rows >"$work/rows.found"
	expect_no_output "rows that are lost" lines_not_in "$work/rows.found" "$work/stop.rows"
}

restart_in_turn() {
	local i
	for ((i = 0; i < ${COORDFS_RESTARTS:-3}; i++)); do
		if [ -n "${COORDFS_OTHER:-}" ]; then
			install_build "$( ((i / 3 % 2)) && echo "$BUILD" || echo "$COORDFS_OTHER")"
		fi
		replace $((i % 3 + 1))
	done
}

programs_under_load_notice_a_pause() { under_load restart_in_turn 1 2 3; }

# The installed program takes over, and one that cannot is refused before anything is stopped.
the_installed_program_takes_over() {
	hold holder 1 kept
	mv "$work/coordd" "$work/good"
	printf '#!/bin/sh\nexit 2\n' >"$work/coordd"
	chmod +x "$work/coordd"
	expect_failure ctl 1 restart 2>"$work/refusal"
	grep -q "cannot take over" "$work/refusal" || fail "$(cat "$work/refusal")"
	cp "$work/good" "$work/coordd"
	chmod 644 "$cluster/secret"
	expect_failure ctl 1 restart 2>"$work/refusal"
	grep -q "cannot take over" "$work/refusal" || fail "$(cat "$work/refusal")"
	grep -q "coordd: .*secret.*chmod 600" "$cluster/node1/coordd.log" || fail "the log does not say why"
	chmod 600 "$cluster/secret"
	cp "$work/good" "$work/coordd.new"
	mv "$work/coordd.new" "$work/coordd"
	replace 1
	expect_equal "$work/coordd" "$(readlink "/proc/$(node_pid 1)/exe")" "program"
	wait_until 5 holders_are 2 kept 1
	drop holder
}

# The restart of node 1 waits for a client, which does not read its large answer.
begin_a_restart_that_waits() {
	rm -f "$work/reader" "$work/refusal1" "$work/refusal2"
	head -c 1000000 /dev/zero >"$(mnt 1)/cache/unread"
	python3 - "$cluster/node1/http.sock" >"$work/reader" <<-'PYTHON' &
		import signal, socket, sys
		s = socket.socket(socket.AF_UNIX)
		s.connect(sys.argv[1])
		s.sendall(b'POST /cache/read HTTP/1.0\r\nContent-Length: 16\r\n\r\n{"key":"unread"}')
		print(s.recv(12).decode(), flush=True)
		signal.pause()
	PYTHON
	wait_until 5 grep -q 200 "$work/reader"
	ctl 1 restart 2>"$work/refusal1" &
	ctl 1 restart 2>"$work/refusal2" &
	wait_until 5 grep -q "under way already" "$work/refusal1" "$work/refusal2"
}

a_node_can_be_stopped_meanwhile() {
	begin_a_restart_that_waits
	mc stop 1
	wait_until 5 grep -q "being stopped" "$work/refusal1" "$work/refusal2"
	grep -q node.end "$cluster/node1/coordd.log" || fail "no clean end"
	mc start 1
}

# A removed node stops by itself. The open directory and report must not leak then.
a_node_can_be_removed_meanwhile() {
	local pid
	pid=$(node_pid 1)
	exec 5<"$(mnt 1)/cache" 6<"$(mnt 1)/status/raft"
	begin_a_restart_that_waits
	ctl 2 members remove 1
	wait_until 10 is_gone "$pid"
	grep "being stopped" "$work/refusal1" "$work/refusal2"
	exec 5<&- 6<&-
}

has_died() { [ "$(getfattr --only-values --absolute-names -n user.coordfs.died "$(queue "$1" "$2")")" = 1 ]; } # NODE QUEUE

# the_limit_holds MACHINE WITNESS: fails both deliveries of a job in a new queue, and asks for retries elsewhere. An old
# WITNESS would stop at a command that it does not know.
the_limit_holds() {
	local id name=spare$1 spare
	id=$(ctl "$1" --json queue push "$name" job | jq -er .id)
	ctl "$1" queue set --max-deliveries 2 "$name"
	for spare in auto always; do
		answers 200 ".id == \"$id\"" post "$1" /queue/pop "{\"queue_name\":\"$name\",\"timeout\":$((10 * SLOW))}"
		answers 200 '.spared == false' post "$1" /queue/nack "{\"queue_name\":\"$name\",\"id\":\"$id\",\"spare\":\"$spare\"}"
	done
	wait_until 10 has_died "$2" "$name"
}

# A new client works with old servers first, and an old client with new servers last.
upgrade_in_turn() {
	local i
	install_build "$BUILD"
	for i in c1 1 2 3 c2; do
		expect_failure cmp -s "$BUILD/coordd" "/proc/$(node_pid "$i")/exe"
		replace "$i"
		cmp "$BUILD/coordd" "/proc/$(node_pid "$i")/exe"
		case $i in
		c1 | 2) the_limit_holds "$i" 3 ;;
		3) the_limit_holds "$i" c2 ;;
		esac
		wait_until 20 has_worked_since "$(wc -l <"$work/stop.pushed")"
		[ -z "${COORDFS_LEASED:-}" ] || cron_goes_on
	done
}

# The lease of an HTTP client stays as it was renewed, although the log has only the ttl with which the lock was taken.
# Checks C5.
servers_and_clients_lose_no_lock_and_no_job() {
	mc up --clients 2
	answers 200 .granted acquire 1 upgraded c '"ttl":20'
	answers 200 .ttl api 1 /lock/renew -d '{"client_id":"c","ttl":3000}'
	under_load upgrade_in_turn 1 2 3 c1 c2
	answers 200 '.ttl == 3000 and .locks[0].lock_id == "upgraded"' api 1 /lock/renew -d '{"client_id":"c"}'
}

leases_and_cron_jobs_lose_no_lock_job_or_run() {
	# shellcheck source=tests/mount/cluster/upgrade/leased.sh
	. "$SOURCE/tests/mount/cluster/upgrade/leased.sh"
	# shellcheck source=tests/mount/cluster/upgrade/past.sh
	. "$SOURCE/tests/mount/cluster/upgrade/past.sh"
	mc up --clients 2
	begin_history 1 2 3 c1 c2
	begin_leases_and_cron 1 2 3 c1 c2
	begin_token_holders 1 2 3
	under_load upgrade_in_turn 1 2 3 c1 c2
	token_holds_all 1 2 3
	token_moves_into_the_cluster 1 2 3
	token_holds_all 1 2 3
	leases_have_stayed 1 2 3 c1 c2
	token_holders_end_well 1 2 3
	each_command_has_run_once
	cron_is_upgraded 1 2 3 c1 c2
	writers_of_versions_end_well 1 2 3 c1 c2
	history_has_all_versions 1 2 3 c1 c2
}

nothing_is_lost_with_redis_and_a_named_crontab() {
	# shellcheck source=tests/lib/redis.sh
	. "$SOURCE/tests/lib/redis.sh"
	# shellcheck source=tests/mount/cluster/upgrade/bulk.sh
	. "$SOURCE/tests/mount/cluster/upgrade/bulk.sh"
	mc up --clients 2
	begin_bulk 1 2 3 c1 c2
	crontab_name=shop leases_and_cron_jobs_lose_no_lock_job_or_run
	bulk_outlasts_a_restart 1 2 3 c1 c2
	history_has_all_versions 1 2 3 c1 c2
}

if [ -n "${COORDFS_LEASED:-}" ] && [ -n "${COORDFS_STORE:-}" ]; then
	run_cases nothing_is_lost_with_redis_and_a_named_crontab
	exit
elif [ -n "${COORDFS_LEASED:-}" ]; then
	run_cases leases_and_cron_jobs_lose_no_lock_job_or_run
	exit
elif [ -n "${COORDFS_OLDER:-}" ]; then
	run_cases servers_and_clients_lose_no_lock_and_no_job
	exit
fi
run_cases \
	what_programs_have_stays \
	a_reader_tells_old_locks_from_new_ones \
	a_worker_keeps_its_job \
	a_dead_letter_stays_in_hand \
	a_reader_that_waits_goes_on \
	an_open_that_waits_for_a_lock_keeps_its_place \
	programs_under_load_notice_a_pause \
	a_large_value_that_is_being_read_is_in_the_way \
	values_that_nobody_has_open_are_not_in_the_way \
	the_installed_program_takes_over \
	a_node_can_be_stopped_meanwhile \
	a_node_can_be_removed_meanwhile
