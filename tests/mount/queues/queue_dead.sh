#!/usr/bin/env bash
# queue_dead.sh - dead letters belong to their queue: they have the same rights, and are removed with it. Also tests
# queues with a small store and on a read-only mount.

# shellcheck disable=SC2016 # the inner shell expands it
# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3 --store-quota 100K
chmod 777 "$work" # for the user nobody

somebody() { setpriv --reuid 65534 --regid nogroup --clear-groups "$@"; }

# fail_once NODE NAME: lets the first message fail, so that it goes to the dead letters.
fail_once() {
	setfattr -n user.coordfs.max_deliveries -v 1 "$(queue "$1" "$2")"
	expect_status 3 bash -c 'exec <"$1"; read -r job; exit 3' bash "$(queue "$1" "$2")"
	wait_until 5 has_dead "$1" "$2"
}

has_dead() { [ "$(queue_attribute "$1" "$2@dead" depth)" = 1 ]; } # NODE NAME

nobody_else_reads_what_fails_in_a_private_queue() {
	[ "$(id -u)" = 0 ] || skip "needs a second user"
	expect_failure somebody sh -c 'echo bait >"$1"' sh "$(queue 1 private@dead)" 2>"$work/out"
	(umask 077 && echo secret >"$(queue 1 private)")
	follow reader 2
	fail_once 1 private
	wait_until 5 saw reader '.event == "queue.dead_letter" and .queue == "private" and .id_string == (.id | tostring)'
	drop reader
	expect_equal "600 root" "$(stat -c '%a %U' "$(queue 2 private@dead)")" "mode and owner"
	expect_failure somebody cat "$(queue 2 private@dead)" 2>"$work/out"
	chmod 644 "$(queue 1 private)"
	chown nobody "$(queue 1 private)"
	expect_equal "644 nobody" "$(stat -c '%a %U' "$(queue 1 private@dead)")" "mode and owner"
}

# A user opens the dead letters of his own queue, and removes the queue. If another user then creates a private queue with
# this name, the old descriptors must not give access to it.
who_had_the_name_before_reads_and_writes_nothing() {
	[ "$(id -u)" = 0 ] || skip "needs a second user"
	rm -f "$work/go"
	somebody bash -c '
		echo first >"$1"
		exec 6>>"$1@dead" 7<"$1@dead" 8>>"$1"
		rm "$1"
		echo >"$2.ready"
		until [ -e "$2" ]; do sleep 0.02; done
		cat <&7
		if echo intruder >&8; then echo written; fi
		if echo intruder >&6; then echo written; fi
	' bash "$(queue 1 taken)" "$work/go" >"$work/got" 2>"$work/out" &
	wait_until 10 test -e "$work/go.ready"
	(umask 077 && echo secret >"$(queue 1 taken)")
	fail_once 1 taken
	touch "$work/go"
	wait $! || true # its status is that of its last command
	expect_no_output "what somebody else has seen" cat "$work/got"
	expect_no_output "what somebody else has written" cat "$(queue 1 taken@drain)"
	expect_equal secret "$(cat "$(queue 1 taken@dead)")" "dead letters"
}

they_can_be_looked_at_while_their_queue_empties() {
	local job
	seq 5 >"$(queue 1 busy)"
	exec 7<"$(queue 1 busy)"
	read -r job <&7
	exec 7<&-
	expect_equal 0 "$(stat -c %s "$(queue 1 busy@dead)")" "size after job $job"
}

they_go_where_their_queue_goes() {
	echo job >"$(queue 1 old)"
	expect_equal 0 "$(queue_attribute 1 old@dead depth)" "dead letters"
	rm "$(queue 1 old@dead)" # succeeds although there are none
	fail_once 1 old
	mv "$(queue 1 old)" "$(queue 1 new)"
	expect_equal job "$(cat "$(queue 1 new@dead@peek)")" "what has failed"
	expect_failure test -e "$(queue 1 old@dead)"
	expect_failure mv "$(queue 1 new)" "$(queue 1 other@dead)" 2>"$work/out"
	rm "$(queue 1 new)"
	expect_failure test -e "$(queue 1 new@dead)"
}

# On the node that takes the last message, the size must be 0 at once, even if other nodes do not know it yet.
a_queue_that_is_worked_off_looks_empty() {
	local i
	for i in 1 2 3 4 5; do
		seq 3 >"$(queue 2 off)"
		timeout $((20 * SLOW)) sh -c 'while [ -s "$1" ]; do head -n1 "$1"; done' sh "$(queue 2 off)" >"$work/got"
		expect_equal "1 2 3" "$(xargs <"$work/got")" "round $i"
		seq 3 >"$(queue 2 off)"
		timeout $((20 * SLOW)) bash -c 'while [ -s "$1" ]; do read -r job <"$1"; echo "$job"; done' bash \
			"$(queue 2 off)" >"$work/got"
		expect_equal "1 2 3" "$(xargs <"$work/got")" "round $i of a shell"
	done
}

push() { echo "$1" | cat >"$2"; } # LINE FILE

is_roomy() { [ "$(df --output=avail -B1 "$cluster/mnt1" | tail -n1)" -gt 90000 ]; }

a_full_store_is_a_full_disk() {
	local line
	expect_equal 102400 "$(df --output=size -B1 "$cluster/mnt1" | tail -n1 | xargs)" "size"
	wait_until 5 is_roomy
	line=$(printf 'x%.0s' {1..40000})
	echo "$line" >"$(queue 1 full)"
	echo "$line" >"$(queue 1 full)"
	expect_failure push "$line" "$(queue 1 full)" 2>"$work/out"
	grep -qi 'No space left' "$work/out"
	[ "$(df --output=avail -B1 "$cluster/mnt1" | tail -n1)" -lt 40000 ] || fail "df shows room"
	expect_equal 2 "$(wc -l <"$(queue 1 full@drain)")" "messages"
	wait_until 5 is_roomy
	echo "$line" >"$(queue 1 full)"
}

# --- with other options -------------------------------------------------------------------------

is_left() { # NAME TEXT
	[ "$(queue_attribute 1 "$1" inflight)" = 0 ] && [ "$(xargs <"$(queue 1 "$1@peek")")" = "$2" ]
}

# In some containers the daemon may not trace the workers, and then the kernel does not show it their exit status.
an_unknown_end_is_no_success() {
	local end file minor
	mc down
	setpriv --bounding-set=-sys_ptrace "$SOURCE/mount-cluster.sh" up --dir "${servers:-$cluster}" # see on_clients.sh
	file=$(queue 1 unseen)
	for end in 'exit 1' 'kill -KILL $$' 'sleep 0.5 & kill -KILL $$'; do
		echo job >"$file"
		expect_failure sh -c "exec 3<'$file'; read -r job <&3; $end"
		wait_until 10 is_left unseen job
		cat "$file@drain" >"$work/got"
	done
	minor=$(uname -r | cut -d. -f2)
	if [ "$(uname -r | cut -d. -f1)" -gt 6 ] || [ "${minor%%[!0-9]*}" -ge 15 ]; then # the kernel shows it after the exit
		echo job >"$file"
		sh -c "exec <'$file'; read -r job"
		wait_until 10 is_left unseen ""
	fi
}

a_mount_that_only_reads_takes_nothing() {
	seq 3 >"$(queue 1 looked-at)"
	mc down
	mc up -- -o ro
	expect_equal "1 2 3" "$(timeout $((10 * SLOW)) cat "$(queue 1 looked-at)" | xargs)" "messages"
	expect_equal "1 2 3" "$(timeout $((10 * SLOW)) cat "$(queue 2 looked-at)" | xargs)" "messages, again"
	expect_failure sh -c 'echo 4 >"$1"' sh "$(queue 1 looked-at)" 2>"$work/out"
	grep -qi 'Read-only' "$work/out"
	expect_failure cat "$(queue 1 looked-at@ack)" 2>"$work/out"
	grep -qi 'Read-only' "$work/out"
	chmod a+x "$work" "$cluster"
	somebody curl -s --unix-socket "$cluster/node1/http.sock" http://node/queue/push -d '{"queue_name":"new","message":"x"}' |
		jq -e '.error == "read_only"'
}

has_taken() { [ "$(cat "$(queue 1 "$1@taken")")" = "$2" ]; } # NAME TEXT

those_that_were_read_by_mistake_are_kept() {
	echo letter >"$(queue 1 counted)"
	fail_once 1 counted
	has_taken counted ""
	expect_equal 1 "$(wc -l <"$(queue 1 counted@dead)")" "dead letters"
	wait_until 10 has_taken counted letter
}

run_cases \
	nobody_else_reads_what_fails_in_a_private_queue \
	who_had_the_name_before_reads_and_writes_nothing \
	they_can_be_looked_at_while_their_queue_empties \
	they_go_where_their_queue_goes \
	those_that_were_read_by_mistake_are_kept \
	a_queue_that_is_worked_off_looks_empty \
	a_full_store_is_a_full_disk \
	an_unknown_end_is_no_success \
	a_mount_that_only_reads_takes_nothing
