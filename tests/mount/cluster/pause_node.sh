#!/usr/bin/env bash
# pause_node.sh - a node is paused for longer than its lease: other nodes then get its locks, with larger tokens. Its
# guard has signalled the old holders before that, also if coordd was killed. When the node resumes, their next I/O
# fails.
#
#   COORDFS_HANGS  number of times that a node with a holder fails in one of the ways in FAILURES (default 4)

if [ "$(id -u)" = 0 ] && [ "${COORDFS_MOUNT_NAMESPACE:-}" = "" ]; then
	COORDFS_MOUNT_NAMESPACE=1 exec unshare --mount "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

HANGS=${COORDFS_HANGS:-4}
FAILURES=(hangs killed hangs-unguarded)
mkdir -p "$cluster/node1"
if mount -t tmpfs -o size=256M none "$cluster/node1"; then # needs root
	FAILURES+=(full)
fi
cluster_up 3 --ttl 2s

# pauses NODE: pauses NODE, whose holder loses its lock to another node, and resumes it.
pauses() {
	local node=$1 other=$(($1 % 3 + 1))
	hold old "$node" paused -p -r
	grab new "$other" paused
	wait_until 5 waits_or_has "$other" paused new
	mc pause "$node"
	wait_until 8 has new
	[ "$(token_of new)" -gt "$(token_of old)" ] || fail "the token did not grow"
	mc resume "$node"
	wait_until 5 told old error
	wait_until 5 told old signal
	expect_equal EIO "$(event old error 2)" "the holder's next I/O"
	expect_equal TERM "$(event old signal 2)" "the signal to the holder"
	# The node continues with a new session, but the lock stays with the other node.
	wait_until 10 takes_locks "$node"
	expect_status 1 flock -n "$(lock "$node" paused)" true
	drop new
	within 5000 flock -w $((5 * SLOW)) "$(lock "$node" paused)" true
	drop old
}

# Checks L5.
a_paused_follower_loses_its_locks_and_knows_it() {
	local node=$(($(leader 1) % 3 + 1))
	pauses "$node"
}

a_paused_leader_loses_its_locks_and_knows_it() {
	pauses "$(leader 1)"
}

a_pause_within_the_lease_changes_nothing() {
	local node=$(($(leader 1) % 3 + 1)) session begin
	session=$(raft "$node" .session)
	hold old "$node" short -p -r
	begin=$(now_ms)
	mc pause "$node"
	mc resume "$node"
	since_then "$begin" 1000
	expect_status 1 timeout $((5 * SLOW)) flock -n "$(lock $((node % 3 + 1)) short)" true
	expect_equal "$session" "$(raft "$node" .session)" "session"
	if told old error || told old signal; then
		fail "the holder was told: $(cat "$work/old")"
	fi
	drop old
}

waits_or_is_gone() { waiters_are 2 "$1" 1 || is_gone "$2"; } # LOCK PROCESS

# The holder survives the signal.
the_guard_tells_holders_once() {
	hold old 1 guarded -r
	flock "$(lock 2 guarded)" true &
	wait_until 5 waits_or_is_gone guarded $!
	mc pause 1
	wait $!
	wait_until 5 told old signal
	mc resume 1
	wait_until 10 takes_locks 1
	expect_equal 1 "$(grep -c '^signal' "$work/old")" "signals"
}

have_said() { [ "$(cat "$work"/starts.* 2>/dev/null | grep -c "$1")" = 24 ]; } # EVENT

# A child that closes the lock's file in execve(2) waits for coordd, and who looks at it may wait as well. The holders
# block SIGTERM, so that the kernel shows whether they have got it, however busy the machine is.
holders_that_start_programs_are_told() {
	local states parent
	python3 - "$(lock 1 starts)" "$work" <<-'PYTHON' &
		import fcntl, os, signal, subprocess, sys, time
		parent = os.getpid()
		for i in range(24):
		    if os.fork() == 0: break
		else:
		    while True: time.sleep(1000)
		def say(what): print(what, os.getpid(), file=events, flush=True)
		events = open(sys.argv[2] + "/starts.%d" % i, "w")
		signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
		lock = open(sys.argv[1] + str(i), "w")
		fcntl.flock(lock, fcntl.LOCK_EX)
		say("held")
		while not os.path.exists(sys.argv[2] + "/go"): time.sleep(0.05)
		say("starts")
		subprocess.run(["sleep", "0"], close_fds=False)
		while os.getppid() == parent: time.sleep(0.1)
	PYTHON
	parent=$!
	wait_until 10 have_said held
	mapfile -t states < <(sed -n 's,^held \(.*\),/proc/\1/status,p' "$work"/starts.*)
	mc pause 1
	touch "$work/go"
	wait_until 5 have_said starts
	within 8000 flock -w $((8 * SLOW)) "$(lock 2 starts0)" cat "${states[@]}" >"$work/states"
	# SIGTERM is the third bit of the fourth digit.
	expect_equal 24 "$(grep -c '^ShdPnd:.*[4-7c-f]...$' "$work/states")" "holders told before another one has the lock"
	mc resume 1
	kill "$parent"
	wait_until 10 takes_locks 1
}

is_there() { [ -s "$work/$1" ]; }

is_guarded_anew() { [ "$(guards "$1")" != "$2" ] && guards_are "$1" 1; } # NODE FORMER-GUARD

ends_or_gets_more() { # PID
	is_gone "$1" && return
	dd if=/dev/zero of="$(mnt 2)/cache/ballast" bs=1M count=1 conv=fsync || true # the leader may just have ended
	return 1
}

# Ends node 1, whose log finds no more room.
fills_the_disk() {
	local pid
	pid=$(node_pid 1)
	cat /dev/zero >"$cluster/node1/ballast" || true # until the disk is full
	wait_until 60 ends_or_gets_more "$pid"
}

# fails HOW: node 1 stops doing its work, and then does it again.
fails() {
	local guard
	case $1 in
	hangs)
		mc pause 1
		wait "$next" || true # the process that it looks at may be gone
		mc resume 1
		;;
	hangs-unguarded)
		guard=$(guards 1)
		kill -KILL "$guard"
		wait_until 10 is_guarded_anew 1 "$guard"
		fails hangs
		;;
	killed)
		mc kill 1
		wait "$next" || true
		wait_until 5 guards_are 1 0
		mc start 1
		;;
	full)
		fills_the_disk
		wait "$next" || true
		rm -f "$cluster/node1/ballast" "$(mnt 2)/cache/ballast"
		mc start 1
		;;
	esac
}

# Can it still run code? A process that gets a fatal signal has SIGKILL pending, which is the ninth bit, until it ends.
could_run() { grep '^VmSize' "$1" && ! grep '^SigPnd:.*[13579bdf]..$' "$1"; } # STATUS-FILE

# A child of the command of flock(1) has the lock as well. The next holder looks at it while it has the lock.
# Checks L6.
the_former_holder_has_ended_when_the_next_one_has_the_lock() {
	local i next overlaps=0
	for ((i = 0; i < HANGS; i++)); do
		rm -f "$work/child"
		flock "$(lock 1 ends)" sh -c "sleep 1000 & echo \$! >$work/child; wait" &
		wait_until 10 is_there child
		# shellcheck disable=SC2016 # the inner shell expands it
		flock "$(lock 2 ends)" sh -c 'echo locked; cat "/proc/$1/status"' sh "$(cat "$work/child")" >"$work/state" 2>&1 &
		next=$!
		wait_until 5 waits_or_is_gone ends "$next"
		fails "${FAILURES[i % ${#FAILURES[@]}]}"
		grep -qx locked "$work/state" || fail "the next one got no lock: $(cat "$work/state")"
		! could_run "$work/state" || overlaps=$((overlaps + 1))
		wait_until 10 takes_locks 1
	done
	note "$HANGS times, $overlaps overlaps"
	expect_equal 0 "$overlaps" "overlaps"
}

the_maker_of_a_lock_by_name_is_told() {
	python3 -c 'import os, sys, time; os.mkdir(sys.argv[1]); time.sleep(1000)' "$(lock 1 named)" &
	wait_until 5 holders_are 2 named 1
	mc pause 1
	wait_until 8 mkdir "$(lock 2 named)"
	is_gone $! || fail "two hold the lock"
	mc resume 1
	rmdir "$(lock 2 named)"
	wait_until 10 takes_locks 1
}

the_disk_is_left() {
	mc down
	logs_are_clean
	note_journals "$cluster"
	! mountpoint "$cluster/node1" || wait_until 5 umount "$cluster/node1" # the end of a process may still hold it
}

run_cases \
	the_guard_tells_holders_once \
	holders_that_start_programs_are_told \
	the_former_holder_has_ended_when_the_next_one_has_the_lock \
	the_maker_of_a_lock_by_name_is_told \
	a_paused_follower_loses_its_locks_and_knows_it \
	a_paused_leader_loses_its_locks_and_knows_it \
	a_pause_within_the_lease_changes_nothing \
	the_disk_is_left
