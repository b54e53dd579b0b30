#!/usr/bin/env bash
# deadlock.sh - requests that wait for each other in a ring: the one that closes the ring fails with EDEADLK, the
# others continue, and status/events shows the whole ring. Requests outside of a ring are not affected.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3

AVOIDED='Resource deadlock avoided'

# Starts a shell on NODE that locks FIRST and writes "first" to $work/WHO. Once the file $work/WHO.go exists, the
# shell locks SECOND, through another descriptor, and writes "second" or the error of flock(1) to $work/WHO.
shell() { # WHO NODE FIRST SECOND
	rm -f "$work/$1" "$work/$1.go"
	bash -c '
		exec 8>"$1" 9>"$2"
		flock 8 && echo first >>"$3"
		until [ -e "$3.go" ]; do sleep 0.02; done
		begin=$EPOCHREALTIME
		if flock 9 2>"$3.said"; then echo second >"$3.said"; fi
		end=$EPOCHREALTIME
		echo "$(<"$3.said")" $(((${end/[.,]/} - ${begin/[.,]/}) / 1000)) >>"$3"
	' shell "$(lock "$2" "$3")" "$(lock "$2" "$4")" "$work/$1" &
	process[$1]=$!
	wait_until 10 says "$1" first
}

says() { grep -q "$2" "$work/$1" 2>/dev/null; } # WHO TEXT

go() { : >"$work/$1.go"; }

# Does the cluster know which tasks are blocked by a waiter for the lock?
is_known() { # LOCK
	lock_report 3 "$1" | jq -e 'any(.waiters[]; .blocks != null)' >/dev/null
}

# ring FOLLOWER FILTER: checks that there was one deadlock event, and that it passes the filter.
ring() {
	wait_until 5 saw "$1" '.event == "lock.deadlock"'
	# The follower may be writing another line, and jq fails at half of one.
	grep '"lock.deadlock"' "$work/$1" | jq -e -s "length == 1 and (.[0] | $2)"
	drop "$1"
}

two_shells_on_two_nodes() {
	follow reader 3
	shell one 1 a b
	shell two 2 b a
	go one
	wait_until 5 is_known b
	go two
	wait_until 5 says two "$AVOIDED"
	wait_until 5 says one second
	note "EDEADLK after $(awk '/avoided/ { print $NF }' "$work/two") ms"
	ring reader '.answer == "EDEADLK" and .length == 2 and
		([.cycle[] | "\(.node) \(.command) \(.lock) \(.kind) \(.mode) \(.behind)"] ==
			["'"$(id_of 2)"' flock a flock exclusive holder", "'"$(id_of 1)"' flock b flock exclusive holder"]) and
		all(.cycle[]; .pid > 0 and .tid > 0)'
}

five_in_a_ring_over_three_nodes() {
	local i
	follow reader 2
	for i in 1 2 3 4 5; do
		shell "s$i" $((i % 3 + 1)) "r$i" "r$((i % 5 + 1))"
	done
	for i in 1 2 3 4; do
		go "s$i"
		wait_until 5 is_known "r$((i + 1))"
	done
	go s5
	wait_until 5 says s5 "$AVOIDED"
	for i in 4 3 2 1; do
		wait_until 5 says "s$i" second
	done
	note "EDEADLK after $(awk '/avoided/ { print $NF }' "$work/s5") ms"
	ring reader '[.cycle[].lock] == ["r1", "r2", "r3", "r4", "r5"] and
		[.cycle[].node] == '"$(for i in 3 2 3 1 2; do id_of "$i"; done | jq -s -c .)"
}

flock_against_fcntl() {
	follow reader 1
	timeout $((30 * SLOW)) python3 "$SOURCE/tests/mount/locks/deadlock.py" mixed \
		"$(lock 1 f)" "$(lock 2 f)" "$(lock 1 g)" "$(lock 2 g)"
	ring reader '[.cycle[].kind] | sort == ["fcntl", "flock"]'
}

two_readers_that_want_to_write() {
	follow reader 1
	timeout $((30 * SLOW)) python3 "$SOURCE/tests/mount/locks/deadlock.py" upgrade \
		"$(lock 1 up)" "$(lock 2 up)"
	ring reader '[.cycle[] | "\(.kind) \(.start) \(.end)"] == ["fcntl 0 9", "fcntl 0 9"]'
}

# Starts a flock that holds FIRST, and runs another flock, which waits for SECOND.
nested() { # NODE FIRST SECOND
	# shellcheck disable=SC2016 # the inner shell expands it
	flock "$(lock "$1" "$2")" sh -c '
		: >"$2/$3"
		until [ -e "$2/$4" ]; do sleep 0.02; done
		exec flock "$1" true' sh "$(lock "$1" "$3")" "$work" "$2" "$3" 2>>"$work/said" &
	process[$2]=$!
}

nested_commands() {
	follow reader 2
	rm -f "$work/in" "$work/out" "$work/said"
	nested 1 in out
	nested 2 out in
	wait_until 10 is_gone "${process[in]}"
	wait_until 10 is_gone "${process[out]}"
	expect_equal 1 "$(grep -c "$AVOIDED" "$work/said")" "who was refused"
	ring reader '.length == 2'
}

a_command_in_itself() {
	timeout $((10 * SLOW)) flock "$(lock 1 self)" flock "$(lock 1 self)" true 2>"$work/self" &&
		fail "it got the lock twice"
	says self "$AVOIDED"
	within 10000 flock "$(lock 1 plain)" flock "$(lock 1 other)" true
}

# --- waits that are no deadlock -----------------------------------------------------------------

plain_contention_is_none() {
	local pids=() i
	follow reader 1
	for i in $(seq 12); do
		for _ in 1 2 3; do
			flock "$(lock $((i % 3 + 1)) crowd)" flock "$(lock $((i % 3 + 1)) inner)" sleep 0.05
		done & pids+=($!)
	done
	for i in "${pids[@]}"; do
		wait "$i"
	done
	expect_failure saw reader '.event == "lock.deadlock"'
	drop reader
}

other_threads_are_none() {
	follow reader 1
	timeout $((30 * SLOW)) python3 "$SOURCE/tests/mount/locks/deadlock.py" threads \
		"$(lock 1 t)" "$(lock 2 t)" "$(lock 1 u)" "$(lock 2 u)"
	expect_failure saw reader '.event == "lock.deadlock"'
	drop reader
}

# Threads of a pool lock for different tasks, and all release their locks in the end.
a_thread_that_locks_for_others_is_none() {
	timeout $((60 * SLOW)) python3 "$SOURCE/tests/mount/locks/deadlock.py" pool "$(lock 1 pool)"
}

who_has_handed_a_file_to_a_holder_is_none() {
	follow reader 1
	timeout $((30 * SLOW)) python3 "$SOURCE/tests/mount/locks/deadlock.py" handed \
		"$(lock 1 file)" "$(lock 1 wanted)" "$(lock 2 file)" "$(lock 2 wanted)"
	expect_failure saw reader '.event == "lock.deadlock"'
	drop reader
}

# The job waits for a lock of node 2, which waits for a lock of the shell. But the shell is not blocked.
a_shell_with_a_job_in_the_background_is_none() {
	follow reader 1
	shell far 2 away home
	mkfifo "$work/near.go"
	bash -c '
		exec 8>"$1"
		flock 8 && echo first >>"$3"
		flock "$2" true 8>&- & job=$!
		setpriv --pdeathsig KILL cat "$3.go" # one command all the time: between two, the job is the only child of the shell
		exec 8>&-
		wait $job && echo second >>"$3"
	' shell "$(lock 1 home)" "$(lock 1 away)" "$work/near" &
	process[near]=$!
	wait_until 10 says near first
	wait_until 10 waiters_are 3 away 1
	go far
	wait_until 10 is_known home
	sleep 1.2 # the wait is checked again after a second
	expect_equal 1 "$(lock_report 3 home | jq .n_waiters)" "who waits for the shell"
	go near
	wait_until 10 says far second
	wait_until 10 says near second
	expect_failure saw reader '.event == "lock.deadlock"'
	drop reader
}

# The shell has passed its lock to a daemon, which is not blocked, and releases it.
a_lock_that_was_inherited_is_none() {
	follow reader 1
	shell far 2 taken left
	rm -f "$work/near" "$work/ends"
	bash -c '
		exec 9>"$1"
		flock 9 && echo first >>"$3"
		(bash -c "until [ -e \"\$1\" ]; do sleep 0.02; done" daemon "$4" &)
		exec 9>&-
		flock "$2" true && echo second >>"$3"
	' shell "$(lock 1 left)" "$(lock 1 taken)" "$work/near" "$work/ends" &
	process[near]=$!
	wait_until 10 says near first
	wait_until 10 waiters_are 3 taken 1
	go far
	wait_until 10 waiters_are 3 left 1
	sleep 1.2 # the wait is checked again after a second
	expect_equal 1 "$(lock_report 3 left | jq .n_waiters)" "who waits for the daemon"
	touch "$work/ends"
	wait_until 10 says far second
	wait_until 10 says near second
	expect_failure saw reader '.event == "lock.deadlock"'
	drop reader
}

# --- with other options -------------------------------------------------------------------------

# The process has been orphaned, and will release the lock for which its parent's shell waits.
who_has_inherited_a_lock_may_release_it() {
	bash -c '
		exec 9>"$1"
		flock 9
		setsid -f sh -c "until [ -e \"$2.go\" ]; do sleep 0.02; done; flock -u 9"
		flock "$1" true 9>&- && echo second >"$2"
	' shell "$(lock 1 inherited)" "$work/heir" &
	wait_until 10 waiters_are 1 inherited 1
	go heir
	wait_until 10 says heir second
}

again() { # DEADLOCK-OPTION
	mc down
	mc up -- --deadlock "$1"
}

reported_only_it_goes_on() {
	again report
	follow reader 3
	shell one 1 a b
	shell two 2 b a
	go one
	wait_until 5 is_known b
	go two
	ring reader '.answer == "none" and .length == 2'
	expect_equal 1 "$(lock_report 3 a | jq .n_waiters)" "who waits for a"
	expect_equal 1 "$(lock_report 3 b | jq .n_waiters)" "who waits for b"
	pkill -P "${process[one]}"
	wait_until 5 says two second
}

switched_off_nobody_looks() {
	again off
	follow reader 3
	shell one 1 a b
	shell two 2 b a
	go one
	go two
	wait_until 5 waiters_are 3 a 1
	wait_until 5 waiters_are 3 b 1
	sleep 1.2 # longer than until the second check
	expect_failure is_known a
	expect_failure saw reader '.event == "lock.deadlock"'
	drop reader
	pkill -P "${process[one]}"
	wait_until 5 says two second
}

run_cases \
	two_shells_on_two_nodes \
	five_in_a_ring_over_three_nodes \
	flock_against_fcntl \
	two_readers_that_want_to_write \
	nested_commands \
	a_command_in_itself \
	plain_contention_is_none \
	other_threads_are_none \
	a_thread_that_locks_for_others_is_none \
	who_has_handed_a_file_to_a_holder_is_none \
	a_shell_with_a_job_in_the_background_is_none \
	a_lock_that_was_inherited_is_none \
	who_has_inherited_a_lock_may_release_it \
	reported_only_it_goes_on \
	switched_off_nobody_looks
