#!/usr/bin/env bash
# never_hang.sh - without a majority, every request is still answered: from memory if possible, otherwise with
# ETIMEDOUT after `timeo`. Every wait can be interrupted.
#
# The other nodes are first killed, and then paused, so that their connections stay open. Also, a stalled disk must
# delay only requests that need it.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

TIMEO_MS=$((2800 + 200 * SLOW))
cluster_up 3 --ttl 2s --timeo ${TIMEO_MS}ms

everything_local_answers() {
	local file
	within 1000 ls -l "$(mnt 1)"
	within 1000 ls -l "$(mnt 1)/locks" "$(mnt 1)/queues" "$(mnt 1)/status"
	within 1000 ls "$(mnt 1)/cache"
	within 1000 df "$(mnt 1)"
	within 1000 stat "$(mnt 1)" "$(mnt 1)/locks" "$(mnt 1)/status"
	for file in raft nodes ring sessions clients locks queues cache version problems past; do
		within 1000 cat "$(mnt 1)/status/$file"
		jq -e . "$(mnt 1)/status/$file"
	done
	within 1000 cat "$(mnt 1)/status/metrics"
}

create_on() { # NAME: creates values until it is killed; without a majority they fail
	while :; do
		(: >"$(mnt 1)/cache/$1-$RANDOM") 2>/dev/null || true
	done
}

# The kernel locks the directory while the creation of a name in it waits for the cluster.
listings_do_not_queue_behind_who_creates() {
	local i
	local -a pids=()
	for i in {1..8}; do
		create_on "$i" &
		pids+=($!)
	done
	for i in {1..12}; do
		within $((TIMEO_MS + 1500)) ls "$(mnt 1)/cache" >/dev/null
		sleep 0.3
	done
	kill "${pids[@]}"
	wait "${pids[@]}" || true # ignore their status: they were killed
}

# gives_up COMMAND...: checks that the command fails with ETIMEDOUT, neither before nor long after `timeo`.
gives_up() {
	local begin took rc=0
	begin=$(now_ms)
	timeout $((10 * SLOW)) "$@" 2>"$work/error" || rc=$?
	took=$(($(now_ms) - begin))
	case $rc in
	0 | 124) fail "exit status $rc: $*" ;;
	esac
	grep -q 'timed out' "$work/error" || fail "said $(cat "$work/error")"
	[ "$took" -ge $((TIMEO_MS - 500)) ] || fail "gave up after $took ms"
	[ "$took" -le $(((TIMEO_MS + 2000) * SLOW)) ] || fail "gave up only after $took ms"
}

waits_and_is_interrupted() {
	local signal pid
	for signal in INT TERM; do
		env --default-signal=INT,TERM flock "$(lock 1 alone)" true &
		pid=$!
		wait_until 5 sleeps_in_flock "$pid"
		kill "-$signal" "$pid"
		wait_until 2 is_gone "$pid"
	done
}

# A signal with a handler interrupts the write. Descriptor 8 was opened while there was a majority.
a_write_is_interrupted() {
	timeout $((10 * SLOW)) python3 - <<-'PYTHON'
		import os, signal, sys
		class Interrupted(Exception): pass
		def interrupt(*_): raise Interrupted
		signal.signal(signal.SIGALRM, interrupt)
		try:
		    signal.setitimer(signal.ITIMER_REAL, 0.2)
		    os.write(8, b"y")
		except Interrupted: sys.exit(0)
		sys.exit("nothing was interrupted")
	PYTHON
}

# The kernel passes the writes on one after the other. The time limit counts for all of them together.
writers_give_up_together() {
	local begin pid
	local -a writers=()

	begin=$(now_ms)
	for _ in $(seq 30); do
		env printf y >&8 2>/dev/null &
		writers+=($!)
	done
	for pid in "${writers[@]}"; do
		expect_failure wait "$pid"
	done
	[ $(($(now_ms) - begin)) -le $((15 * TIMEO_MS)) ] || fail "30 writers have waited one after the other"
}

sleeps_in_flock() { grep -q "^$SYS_FLOCK " "/proc/$1/syscall"; } # PID

# without_a_majority VERB UNDO: the verb VERB of mount-cluster.sh takes nodes 2 and 3 away, and UNDO brings them back.
without_a_majority() {
	hold a 1 held -p -r
	echo x >"$(mnt 2)/cache/written"
	exec 8<>"$(mnt 1)/cache/written"
	mc "$1" 2
	mc "$1" 3
	everything_local_answers
	listings_do_not_queue_behind_who_creates
	wait_until 10 told a error # the lease has run out
	expect_equal EIO "$(event a error 2)" "the holder's I/O"
	everything_local_answers
	gives_up flock -n "$(lock 1 alone)" true
	gives_up flock -n "$(lock 1 held)" true
	waits_and_is_interrupted
	a_write_is_interrupted
	writers_give_up_together
	within 5000 ls -l "$(mnt 1)/cache"
	within 1000 ls -l "$(mnt 1)/cache"
	mc "$2" 2
	mc "$2" 3
	wait_until 20 takes_locks 1
	wait_until 20 takes_locks 2
	within 5000 flock -w $((5 * SLOW)) "$(lock 3 held)" true
	within 5000 flock -w $((5 * SLOW)) "$(lock 2 alone)" true
	exec 8>&-
	drop a
}

# Checks C2.
with_the_others_killed_nothing_hangs() {
	without_a_majority kill start
}

with_the_others_stopped_nothing_hangs() {
	without_a_majority pause resume
}

b_waits_for_a() {
	hold a 1 patient -p -r
	grab b 1 patient
	wait_until 5 waits_or_has 1 patient b
	has b || return 0
	drop b
	drop a
	return 1
}

# A wait that began while there was a majority has no time limit, even if leader or session are lost meanwhile.
a_blocked_wait_survives_the_loss_of_the_majority() {
	b_waits_for_a || b_waits_for_a || b_waits_for_a || fail "node 1 has lost its lease three times"
	mc kill 2
	mc kill 3
	wait_until 10 told a error
	gives_up flock -n "$(lock 1 alone)" true
	has_not b
	kill -0 "${process[b]}"
	mc start 2
	wait_until 20 has b
	[ "$(token_of b)" -gt "$(token_of a)" ] || fail "the token did not grow"
	mc start 3
	is_taken_or_lost 3 patient b
	drop b
	drop a
}

has_read() { [ "$(wc -l <"$work/read")" -gt "$1" ]; } # LINES

# A fast reader may have had all messages.
reads_on() { echo more >"$(queue 1 many)" && has_read "$1"; } # LINES

# The same is true of a read from a queue.
a_reader_survives_the_loss_of_the_majority() {
	local lines reader
	seq 30000 >"$(queue 1 many)"
	bash -c 'while read -r line; do echo "$line"; done' <"$(queue 1 many)" >"$work/read" 2>"$work/read.error" &
	reader=$!
	wait_until 10 has_read 100
	mc kill 2
	mc kill 3
	gives_up flock -n "$(lock 1 alone)" true
	gives_up flock -n "$(lock 1 alone)" true
	lines=$(wc -l <"$work/read")
	kill -0 "$reader"
	mc start 2
	wait_until 20 reads_on "$lines"
	mc start 3
	kill "$reader"
	expect_no_output "errors" cat "$work/read.error"
	rm "$(queue 1 many)"
}

a_blocked_wait_survives_the_loss_of_the_leader() {
	local old node
	old=$(leader 1)
	node=$((old % 3 + 1))
	hold a "$node" patient
	grab b "$node" patient
	wait_until 5 waits_or_has "$node" patient b
	mc kill "$old"
	wait_until 10 takes_locks "$node"
	has_not b || wait_until 5 is_gone "${process[a]}" # on a slow disk, the election outlasts the lease
	drop a
	wait_until 10 has b
	mc start "$old"
	drop b
}

is_traced() { grep -q '^TracerPid:.*[1-9]' "/proc/$1/status"; } # PID

pushes() { echo x >"$(queue "$1" pushed)"; } # NODE

# Has strace stopped a thread of the process in a write?
is_writing() { grep -q 'State:.*tracing stop' "/proc/$1"/task/*/status; } # PID

# Each node in turn, also the leader, has a disk where each write of the log takes ten seconds. The disks of the others
# are fast.
a_disk_that_stalls_holds_up_only_itself() {
	local node pid tracer
	for node in 1 2 3; do
		pid=$(node_pid $node)
		strace -f -qq -o "$work/strace" -p "$pid" \
			-e trace=pwritev2 -e inject=pwritev2:delay_enter=10000000 &
		tracer=$!
		wait_until 5 is_traced "$pid"
		for _ in {1..5}; do
			within 1000 pushes $((node % 3 + 1))
			wait_until 5 is_writing "$pid"
			within 1000 ls "$(mnt $node)/queues" "$(mnt $node)/status"
		done
		kill $tracer
		wait $tracer || true # ignore its status: it was killed
		within 5000 pushes $node
	done
}

run_cases \
	a_disk_that_stalls_holds_up_only_itself \
	with_the_others_killed_nothing_hangs \
	with_the_others_stopped_nothing_hangs \
	a_blocked_wait_survives_the_loss_of_the_majority \
	a_reader_survives_the_loss_of_the_majority \
	a_blocked_wait_survives_the_loss_of_the_leader
