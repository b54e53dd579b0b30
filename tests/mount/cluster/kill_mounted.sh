#!/usr/bin/env bash
# kill_mounted.sh - a node's coordd is killed and started again: the mount stays, with all locks.
#
#   COORDFS_CRASHES  kills under load (default 3)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3 --ttl $((5 * SLOW))s

# As a service manager does, which has nothing open in the mount.
again() ( # NODE
	cd /
	unset OLDPWD # a new shell looks at it
	for fd in 5 6 7 8; do # one by one: else bash may keep copies
		eval "exec $fd<&-"
	done
	kill_coordd_of "$1"
	mc start "$1"
)

# Checks C5.
what_programs_have_stays() {
	local before
	before=$(raft 2 .session)
	printf 'first\nsecond\n' >"$(mnt 2)/cache/lines"
	hold holder 2 busy
	grab here 2 busy
	wait_until 5 waiters_are 2 busy 1
	grab there 3 busy
	wait_until 5 waiters_are 2 busy 2
	mkdir "$(lock 2 made)" "$(mnt 2)/cache/dir"
	exec 5<"$(mnt 2)/cache/lines" 6>>"$(mnt 2)/cache/written"
	read -r line <&5
	echo before >&6
	wait_until 5 grep -qx before "$(mnt 3)/cache/written"
	cd "$(mnt 2)/cache/dir"
	again 2
	expect_equal "$before" "$(raft 2 .session)" "session"
	touch here
	expect_equal here "$(echo *)" "names in the working directory"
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
	wait_until 5 has here
	has_not there
	drop here
	wait_until 5 has there
	drop there
	cd /
}

# Checks C5.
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
	again 1
	touch "$work/go"
	wait_until 10 has_lines "$work/done" 3
	expect_equal "1 2 3" "$(paste -sd ' ' "$work/begun")" "jobs"
	again 1 # while it waits for the next one
	echo 4 >"$(queue 2 work)"
	wait_until 5 has_lines "$work/done" 4
	kill "$worker"
}

# The others do not answer, so the node cannot take up its session when it is killed again.
# The node is stopped during the purge, so that only its successor learns of it.
only_a_seek_back_fails_in_a_batch_that_was_read_and_purged() {
	local name reader
	for name in ended rewound; do
		printf 'one\ntwo\n' >"$(queue 1 $name)"
	done
	mkfifo "$work/purged"
	python3 - "$work" "$(queue 2 ended)" "$(queue 2 rewound)" <<'PYTHON' &
import errno, os, sys
ended, rewound = (os.open(path + "@batch@drain", os.O_RDONLY) for path in sys.argv[2:])
assert os.read(ended, 4096) == os.read(rewound, 4096) == b"one\ntwo\n"
open(sys.argv[1] + "/batches-read", "w").close()
open(sys.argv[1] + "/purged").read()
assert os.read(ended, 4096) == b""
os.lseek(rewound, 4, os.SEEK_SET)
try:
    rest = os.read(rewound, 4096)
except OSError as e:
    rest = e.errno
assert rest in (errno.EIO, b""), rest
PYTHON
	reader=$!
	wait_until 10 test -e "$work/batches-read"
	kill -STOP "$(node_pid 2)"
	for name in ended rewound; do
		wait_until 20 "$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue purge $name
	done
	again 2
	timeout $((10 * SLOW)) tee "$work/purged" <<<yes
	wait "$reader"
}

killed_again_at_once() {
	local pid guard
	hold holder 1 twice
	guard=$(guards 1)
	kill -STOP "$(node_pid 2)" "$(node_pid 3)"
	pid=$(node_pid 1)
	kill -KILL "$pid"
	wait_until 5 is_gone "$pid"
	"$SOURCE/mount-cluster.sh" start --dir "$cluster" 1 >"$work/start.log" 2>&1 &
	wait_until 5 has_another "$pid"
	wait_until 5 is_gone "$guard" # the new one has replaced it
	pid=$(node_pid 1)
	kill -KILL "$pid"
	kill -CONT "$(node_pid 2)" "$(node_pid 3)"
	kill $! || true
	wait_until 5 is_gone "$pid"
	mc start 1
	expect_failure flock -n "$(lock 3 twice)" true
	is_gone "${process[holder]}" && fail "the holder was signalled"
	drop holder
	flock -w $((5 * SLOW)) "$(lock 3 twice)" true
}

has_another() { [ "$(node_pid 1)" != "$1" ]; }

a_forced_release_meanwhile_is_signalled() {
	local maker
	python3 -c 'import os, sys, time; os.mkdir(sys.argv[1]); time.sleep(1000)' "$(lock 1 forced)" &
	maker=$!
	wait_until 5 holders_are 1 forced 1
	wait_until 5 holders_are 2 forced 1
	hold holder 1 spared
	mc kill 1
	"$BUILD/coordctl" --socket "$cluster/node2/http.sock" lock break forced
	mc start 1
	wait_until 5 is_gone "$maker"
	is_gone "${process[holder]}" && fail "another holder was signalled"
	drop holder
}

# What only the killed process had is lost. Then the writer is told, and the value is the old one as a whole.
values_are_old_or_new() {
	local value name
	value=$(mnt 1)/cache
	for name in emptied half moved replaced; do
		echo "the old value" >"$value/$name"
		sync "$value/$name"
	done
	exec 5>"$value/emptied" 6>"$value/half" 7>"$value/made" 8>"$value/fresh"
	printf 'new ' >&6
	printf 'new ' >&8
	echo "new value" >"$value/moved"
	again 1
	again 1 # what the first process has lost is still known
	is_new_if emptied "new value" "the old value" printf 'new value\n' >&5
	is_new_if half "new value" "the old value" printf 'value\n' >&6
	is_new_if made "new value" "" printf 'new value\n' >&7
	is_new_if fresh "new value" "" printf 'value\n' >&8
	is_new_if replaced "new value" "the old value" mv "$value/moved" "$value/replaced"
	exec 5>&- 6>&- 7>&- 8>&-
}

# sendfile(2) asks for no size, so only the journal tells which version the kernel was shown at the grant.
# Checks V7.
a_holder_copies_the_present_value_after_a_kill() {
	local new
	for new in "new" "a longer one"; do
		printf old | dd of="$(mnt 2)/cache/copied" conv=fsync status=none
		exec 5<"$(mnt 1)/cache/copied" 6>"$(lock 1 copied)"
		printf %s "$new" | dd of="$(mnt 2)/cache/copied" conv=fsync status=none
		flock 6
		again 1
		expect_equal "$new" "$(python3 -c 'import os; os.sendfile(1, 5, 0, 100)')" "the copy"
		exec 5<&- 6>&-
	done
}

# An open value that was emptied is held back for a second, so the kill loses the write.
# Checks V6.
a_lost_write_is_reported_after_kills_and_restarts() {
	local value
	value=$(mnt 1)/cache/reported
	echo old >"$value"
	sync "$value"
	exec 5>"$value"
	echo new >&5
	again 1
	exec 5>&-
	[ "$(cat "$value")" != new ] || skip "too slow a machine: the value was written back before the kill"
	expect_equal old "$(cat "$value")" "the value"
	expect_failure sync "$value"
	again 1
	expect_failure sync "$value"
	wait_until 20 "$BUILD/coordctl" --socket "$cluster/node1/http.sock" restart # refused while the node is too busy
	echo more >>"$(mnt 2)/cache/reported"
	expect_failure sync "$value"
	expect_failure mv "$value" "$value.moved"
	sync "$(mnt 2)/cache/reported"
	echo anew >"$(mnt 2)/cache/reported"
	sync "$value"
	mv "$value" "$value.moved"
}

# A condition goes to the descriptors that the process has opened, and also counts for those that it has inherited.
a_condition_holds_for_an_inherited_descriptor_after_a_kill() {
	local value
	value=$(mnt 1)/cache/conditional
	echo old >"$value"
	sync "$value"
	mkfifo "$work/condition"
	exec 5<>"$value"
	python3 - "$value" "$work/condition" <<-'PYTHON' &
		import errno, os, sys
		own = os.open(sys.argv[1], os.O_WRONLY)
		os.setxattr(5, "user.coordfs.if_version", b"1")
		open(sys.argv[2], "w").close()
		open(sys.argv[2]).close()
		try:
		    os.write(5, b"bad")
		    sys.exit("written")
		except OSError as e:
		    assert e.errno == errno.ESTALE, e
	PYTHON
	: <"$work/condition"
	again 1
	: >"$work/condition"
	wait $!
	exec 5>&-
}

# Each value goes through another order of write, fsync, truncate and unlink, and has a reader of its first bytes.
# Checks V4.
a_removed_value_never_goes_back_to_older_bytes() {
	mkfifo "$work/removed"
	python3 - "$(mnt 1)/cache/removed" "$work/removed" <<-'PYTHON' &
		import errno, itertools, os, sys
		def result(call, *arguments):
		    try:
		        return call(*arguments)
		    except OSError as e:
		        return errno.errorcode[e.errno]
		path, values = sys.argv[1], []
		steps = {"w": lambda: os.write(fd, b"more"), "s": lambda: os.fsync(fd),
		         "t": lambda: os.ftruncate(fd, 2), "u": lambda: os.unlink(path)}
		for order in map("".join, itertools.permutations(steps)):
		    fd = os.open(path, os.O_RDWR | os.O_CREAT)
		    os.write(fd, b"first")
		    os.fsync(fd)
		    os.read(os.open(path, os.O_RDONLY), 1)
		    for step in order:
		        steps[step]()
		    values.append((order, fd, os.pread(fd, 99, 0)))
		open(sys.argv[2], "w").close()
		open(sys.argv[2]).close()
		for order, fd, before in values:
		    got = result(os.pread, fd, 99, 0), result(os.fsync, fd), result(os.write, fd, b"x")
		    assert got[0] == before or got == ("ESTALE", "EIO", "ESTALE"), (order, before, got)
	PYTHON
	: <"$work/removed"
	again 1
	: >"$work/removed"
	wait $!
}

is_new_if() { # NAME, VALUE AFTER SUCCESS, AFTER FAILURE, COMMAND...
	local want=$3
	if "${@:4}"; then want=$2; fi
	note "$1: $want"
	expect_equal "$want" "$(cat "$(mnt 2)/cache/$1" || true)" "$1"
}

# Open directories and reports are not kept, nor is the owner of a range that was refused.
what_is_not_kept_disturbs_nobody() {
	local pid
	hold holder 1 kept
	exec 7<"$(mnt 1)/locks" 8<"$(mnt 1)/status/raft"
	python3 "$SOURCE/tests/mount/locks/refused_range.py" "$(mnt 1)/cache/range"
	again 1
	pid=$(node_pid 1)
	wait_until 20 "$BUILD/coordctl" --socket "$cluster/node1/http.sock" restart # refused while the node is too busy
	exec 7<&- 8<&-
	ls "$(mnt 1)/locks" >/dev/null
	raft 1 .session
	expect_equal "$pid" "$(node_pid 1)" "pid"
	drop holder
}

# Prints which pushes are sure, or may have happened.
pushed() { sort "$work/stop.pushed" <(sed -n 's/^pushes //p' "$work/stop.unsure"); }

# Node 2 may hear a moment later that the last writer has released its lock.
rows() { sqlite3 -cmd ".timeout $((10000 * SLOW))" "$(mnt 2)/cache/db/rows" "select * from rows" | sort; }

# The nodes are killed in turn, with programs at work on all of them.
programs_under_load_go_on() {
	local i kills=${COORDFS_CRASHES:-3} counted total
	local -a load=()
	echo 0 >"$(mnt 1)/cache/counter"
	mkdir "$(mnt 1)/cache/db"
	sqlite3 "$(mnt 1)/cache/db/rows" 'create table rows (node, count)'
	touch "$(queue 1 jobs)" "$work/stop.unsure" "$work/taken"
	# A job fails if a kill loses a write of its machine. It is then a dead letter, so that no job may come twice.
	setfattr -n user.coordfs.max_deliveries -v 1 "$(queue 1 jobs)"
	hold long 1 long
	for i in 1 2 3; do
		wait_until 5 [ -e "$(queue "$i" jobs)" ]
		wait_until 5 [ -e "$(mnt "$i")/cache/db/rows" ]
		grab "waits$i" "$i" long
		wait_until 5 waiters_are 1 long "$i" # they get the lock in this order
		"$SOURCE/tests/mount/cluster/replaced_load.py" "$(mnt "$i")" "$i" "$work/stop" killed \
			>"$work/load$i" 2>"$work/failed$i" &
		load+=($!)
		(while read -r job; do echo "$job" >>"$work/taken"; done <"$(queue "$i" jobs)") &
	done
	wait_until 10 [ -s "$work/stop.pushed" ]
	for ((i = 0; i < kills; i++)); do
		again $((i % 3 + 1))
	done
	touch "$work/stop"
	for i in 1 2 3; do
		wait "${load[$((i - 1))]}" || fail "node $i: $(cat "$work/failed$i")"
		has_not "waits$i"
	done
	is_gone "${process[long]}" && fail "the holder was signalled"
	note "calls that failed: $(wc -l <"$work/stop.unsure"); longest call: $(sort -n "$work"/load? | tail -n 1) ms"
	counted=$(cat "$work/stop.counted."* | wc -c)
	total=$(cat "$(mnt 2)/cache/counter")
	if [ "$total" -lt "$counted" ] || [ "$total" -gt $((counted + $(grep -c counts_ "$work/stop.unsure"))) ]; then
		fail "$counted were counted under a lock, and the counter has $total"
	fi
	rows >"$work/rows.found"
	expect_no_output "rows that are lost" lines_not_in "$work/rows.found" "$work/stop.rows"
	wait_until 20 all_are_taken
	expect_no_output "messages that nobody pushed" lines_not_in <(pushed) "$work/taken"
	expect_no_output "messages that were given twice" repeated_lines "$work/taken"
	# Without dead letters, coordctl prints nothing and exits with 1.
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" --json queue dead jobs >"$work/dead" || [ $? = 1 ]
	jq -e -s 'all(.[].messages[]; .reason | endswith("has lost a write to cache/"))' "$work/dead"
	drop long
	for i in 1 2 3; do
		wait_until 5 has "waits$i"
		drop "waits$i"
	done
}

all_are_taken() { [ -z "$(comm -23 <(sort "$work/stop.pushed") <(sort "$work/taken"))" ]; }

run_cases \
	what_programs_have_stays \
	a_worker_keeps_its_job \
	only_a_seek_back_fails_in_a_batch_that_was_read_and_purged \
	killed_again_at_once \
	a_forced_release_meanwhile_is_signalled \
	values_are_old_or_new \
	a_holder_copies_the_present_value_after_a_kill \
	a_condition_holds_for_an_inherited_descriptor_after_a_kill \
	a_lost_write_is_reported_after_kills_and_restarts \
	a_removed_value_never_goes_back_to_older_bytes \
	what_is_not_kept_disturbs_nobody \
	programs_under_load_go_on
