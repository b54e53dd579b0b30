#!/usr/bin/env bash
# events.sh - shells, tail and poll can read status/events as a stream, and a holder learns that others wait.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

cluster_up 3

has_nobody() { [ "$(stat -c %s "$(events "$1")")" = 4096 ]; } # NODE: no process has the stream open

lines_are() { [ "$(wc -l <"$1")" = "$2" ]; } # FILE COUNT

a_lease_loses_only_the_locks_that_it_does_not_give_back() {
	follow leases 3
	"$BUILD/coordctl" --url "$(url 1)" lock run by-run true
	post_body 1 /lock/acquire '{"lock_id":"by-end","lease_id":"ends","ttl":600}'
	post_body 2 /lease/end '{"lease_id":"ends"}'
	post_body 1 /lock/acquire "{\"lock_id\":\"by-time\",\"lease_id\":\"expires\",\"ttl\":$SLOW}"
	wait_until 10 saw leases '.lock == "by-time" and .event != "lock.granted"'
	expect_equal "by-run lock.released by-end lock.released by-time lock.lost" \
		"$(jq -r 'select((.lock // "" | startswith("by-")) and .event != "lock.granted") | .lock, .event' "$work/leases" | xargs)" "the ends"
	drop leases
}

a_reader_sees_every_step_of_a_lock_on_any_node() {
	follow reader 3
	hold a 1 steps
	grab b 2 steps -s
	wait_until 5 waiters_are 3 steps 1
	drop a
	wait_until 5 has b
	drop b
	wait_until 5 saw reader '.event == "lock.released" and .node == 2'
	expect_equal "lock.granted exclusive 1
lock.waiting shared 2
lock.released exclusive 1
lock.granted shared 2
lock.released shared 2" \
		"$(jq -r 'select(.lock == "steps") | "\(.event) \(.mode) \(.node)"' "$work/reader")" "steps"
	saw reader ".event == \"lock.granted\" and .node == 1 and .token == $(token_of a) and .pid > 0"
	jq -e -s '[.[].n] | . == sort and . == unique' "$work/reader"
	drop reader
}

a_wait_that_is_given_up_is_told() {
	follow reader 1
	hold a 1 patience
	wait_until 5 holders_are 2 patience 1 # a wait that ends before that has no event
	expect_status 1 flock -w 0.2 "$(lock 2 patience)" true
	wait_until 5 saw reader '.event == "lock.cancelled" and .lock == "patience" and .node == 2'
	drop a
	drop reader
}

# Each change gets into the log before the next one is made, so each has an event of its own. With > instead of 1<>, a
# slow shell would make two changes, because it empties the value first.
a_changed_value_is_told_on_every_node() {
	local node version
	mkdir -p "$(mnt 1)/cache/seen"
	mkdir -m 700 "$(mnt 1)/cache/private"
	for node in 1 2 3; do
		follow values$node $node
	done
	echo x >"$(mnt 1)/cache/private/x"
	sync "$(mnt 1)/cache/private/x"
	for node in 1 2 3; do
		echo "$node" 1<>"$(mnt $node)/cache/seen/k"
		sync "$(mnt $node)/cache/seen/k"
	done
	version=$(curl -s "http://127.0.0.1:$((port + 16))/cache/read" -d '{"key":"seen/k"}' | jq -r .version)
	mv "$(mnt 1)/cache/seen/k" "$(mnt 1)/cache/seen/l"
	rm "$(mnt 1)/cache/seen/l"
	for node in 1 2 3; do
		wait_until 10 saw values$node '.event == "value.removed" and .key == "seen/l"'
		saw values$node ".event == \"value.changed\" and .version == \"$version\""
		expect_equal "changed seen/k,changed seen/k,changed seen/k,removed seen/k,changed seen/l,removed seen/l" \
			"$(jq -r 'select(.key) | "\(.event[6:]) \(.key)"' "$work/values$node" | paste -sd ,)" "node $node"
		drop values$node
	done
}

ordinary_tools_read_it() {
	local file pid tools=()
	file=$(events 2)
	timeout $((20 * SLOW)) head -n1 "$file" >"$work/head" & tools+=($!)
	timeout $((20 * SLOW)) grep -m1 tooled "$file" >"$work/grep" & tools+=($!)
	tail -f "$file" >"$work/tail" & process[tail]=$!
	tail -n0 -f "$file" >"$work/tail0" & process[tail0]=$!
	# shellcheck disable=SC2016 # the inner shell expands it
	timeout $((20 * SLOW)) bash -c 'n=0; while read -r line; do echo "$line"; [ "$((++n))" -lt 4 ] || exit 0; done' \
		<"$file" >"$work/read" & tools+=($!)
	timeout $((20 * SLOW)) python3 -u -c 'import sys
for i, line in enumerate(sys.stdin):
    sys.stdout.write(line)
    if i == 3:
        break' <"$file" >"$work/python" & tools+=($!)
	wait_until 10 test -s "$work/tail" # it shows earlier events, too

	while :; do
		flock "$(lock 1 tooled)" sleep 0.1
	done & process[locker]=$!
	for pid in "${tools[@]}"; do
		wait "$pid"
	done
	wait_until 10 grep -q tooled "$work/tail0" # it shows only new events, and may have begun late
	drop locker
	for file in head grep read python; do
		jq -e .event "$work/$file"
	done
	lines_are "$work/head" 1
	lines_are "$work/grep" 1
	lines_are "$work/read" 4
	lines_are "$work/python" 4
	wait_until 10 grep -q tooled "$work/tail"
	drop tail
	drop tail0
	expect_failure grep -q session.open "$work/tail0"
	# The lines must be consecutive: none may be lost by reading ahead.
	jq -e -s '[.[].n] | .[-1] - .[0] == length - 1' "$work/read"
	jq -e -s '[.[].n] | .[-1] - .[0] == length - 1' "$work/tail"
}

# busybox and uutils ask the kernel to copy as many bytes as the size says, which may be out of date.
the_size_cuts_nothing_off() {
	local status
	status=$(mnt 3)/status
	busybox cat "$status/sessions" | jq -e .
	busybox cat "$status/locks" | jq -e .
	hold a 3 a-lock-with-a-long-name-that-makes-the-report-longer
	busybox cat "$status/locks" | jq -e 'any(.locks[]; .holders[0].node == 3)'
	timeout $((20 * SLOW)) busybox cat "$status/events" >"$work/stream" & process[stream]=$!
	wait_until 10 eval "flock '$(lock 3 streamed)' true; [ -s '$work/stream' ]"
	drop a
	drop stream
}

# A program such as tail waits at the end that it was told, which must not be that of another reader.
each_reader_has_its_own_size() {
	hold a 1 sized
	python3 - "$(mnt 1)/status" <<-'PYTHON'
		import fcntl, os, sys
		status = sys.argv[1]

		def reader(name):
		    return os.open(f"{status}/{name}", os.O_RDONLY)

		def size(fd):
		    return os.fstat(fd).st_size

		one = reader("events")
		end = os.lseek(one, 0, os.SEEK_END)
		other = reader("events")
		assert size(one) == end
		assert size(other) == 4096 != end, (size(other), end)
		assert os.fstat(one)[1:3] == os.fstat(other)[1:3], "two files"

		old = reader("locks")
		length = size(old)
		assert length == len(os.pread(old, 1 << 20, 0))
		holder = open(f"{status}/../locks/sized-by-another-holder", "w")
		fcntl.flock(holder, fcntl.LOCK_EX)
		new = reader("locks")
		assert length == size(old) != size(new) == len(os.pread(new, 1 << 20, 0))
	PYTHON
	drop a
}

many_open_reports_share_their_memory() {
	[[ ${BUILD##*/} != *asan* ]] || skip "what a sanitizer has freed stays in memory"
	python3 - "$(mnt 1)" "$(node_pid 1)" <<-'PYTHON'
		import fcntl, os, resource, sys
		mnt, pid = sys.argv[1:]
		hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
		resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))

		def rss_mib():
		    with open(f"/proc/{pid}/status") as status:
		        return next(int(line.split()[1]) for line in status if line.startswith("VmRSS")) // 1024

		locks = [os.open(f"{mnt}/locks/shares-{i}", os.O_RDWR | os.O_CREAT) for i in range(1000)]
		for fd in locks:
		    fcntl.flock(fd, fcntl.LOCK_EX)
		before = rss_mib()
		reports = [os.open(f"{mnt}/status/locks", os.O_RDONLY) for _ in range(900)]
		assert os.fstat(reports[0]).st_size > 200000
		assert rss_mib() - before < 100, rss_mib()
		assert len(os.pread(reports[-1], 1 << 20, 0)) > 200000
	PYTHON
}

what_is_rare_is_kept_for_tail() {
	timeout $((5 * SLOW)) tail -n 1000 "$(events 1)" >"$work/kept"
	jq -e -s 'any(.[]; .event == "node.started" and .node == 1)' "$work/kept"
	jq -e -s 'any(.[]; .event == "leader.changed" and .leader > 0)' "$work/kept"
	jq -e -s '[.[] | select(.event == "session.open").node] | unique == [1, 2, 3]' "$work/kept"
	jq -e -s 'all(.[]; .lock != "patience")' "$work/kept" # events of locks are not kept
}

many_read_at_once_and_the_dead_leave_nothing() {
	local i
	for i in 1 2 3 4 5 6 7 8 9 10; do
		follow "r$i" 1
	done
	hold a 2 crowd
	wait_until 5 holders_are 1 crowd 1
	drop a
	for i in 1 2 3 4 5 6 7 8 9 10; do
		wait_until 5 saw "r$i" '.lock == "crowd" and .event == "lock.released"'
		cmp <(grep crowd "$work/r1") <(grep crowd "$work/r$i")
	done
	for i in 1 2 3 4 5 6 7 8 9 10; do
		within 2000 drop "r$i"
	done
	wait_until 5 has_nobody 1
}

a_reader_that_does_not_read_is_told_how_much_it_missed() {
	exec 8<"$(events 1)"
	python3 -c 'import fcntl, sys
f = open(sys.argv[1], "w")
for _ in range(2500):
    fcntl.flock(f, fcntl.LOCK_EX)
    fcntl.flock(f, fcntl.LOCK_UN)' "$(lock 1 busy)"
	timeout $((5 * SLOW)) head -c 100000 <&8 >"$work/slow"
	expect_equal events.missed "$(head -n1 "$work/slow" | jq -r .event)" "the first line"
	[ "$(head -n1 "$work/slow" | jq .count)" -gt 0 ]
	exec 8<&-
}

has_grants() { [ "$(grep '"lock.granted"' "$work/listener" | grep -c '"ring"')" -ge "$1" ]; } # COUNT

# The API keeps 4096 lines for its listeners. Each round fits, and all together fill that ring three times.
a_listener_of_the_api_gets_each_of_many_events_once() {
	local round

	curl -sN "$(url 1)/events?kept=1" >"$work/listener" &
	process[listener]=$!
	wait_until 5 test -s "$work/listener"
	for round in 1 2 3 4 5; do
		python3 -c 'import fcntl, sys
f = open(sys.argv[1], "w")
for _ in range(1250):
    fcntl.flock(f, fcntl.LOCK_EX)
    fcntl.flock(f, fcntl.LOCK_UN)' "$(lock 1 ring)"
		wait_until 10 has_grants $((round * 1250))
	done
	drop listener
	jq -e -n -R '[inputs | fromjson? | select(.event == "lock.granted" and .lock == "ring") | .n] | length == 6250 and . == unique' "$work/listener"
}

poll_and_non_blocking_reads_work() {
	cat >"$work/poll.py" <<-'PYTHON'
		import fcntl, json, os, select, sys
		fd = os.open(sys.argv[1], os.O_RDONLY | os.O_NONBLOCK)
		try:
		    os.read(fd, 4096)
		    sys.exit("read something")
		except BlockingIOError:
		    pass
		poll = select.poll()
		poll.register(fd, select.POLLIN)
		assert poll.poll(0) == [], "readable at once"
		lock = open(sys.argv[2], "w")
		fcntl.flock(lock, fcntl.LOCK_EX)
		assert poll.poll(60000) == [(fd, select.POLLIN)], "not readable"
		assert select.select([fd], [], [], 0)[0] == [fd]
		# A line that is longer than the buffer continues in the next read; other lines come whole.
		text = os.read(fd, 10)
		assert len(text) == 10
		text += os.read(fd, 4096)
		assert text.endswith(b"\n"), text
		events = [json.loads(line) for line in text.splitlines()]
		assert events[0]["event"] == "lock.granted" and events[0]["lock"] == "polled", events
		assert poll.poll(0) == [], "readable after the last line"
		# After a seek to the start, the reader gets the kept events again, but only once.
		fcntl.flock(lock, fcntl.LOCK_UN)
		assert poll.poll(60000) == [(fd, select.POLLIN)], "not readable"
		last = os.read(fd, 4096)
		assert b"lock.released" in last, last
		os.lseek(fd, 0, os.SEEK_SET)
		assert os.read(fd, 4096) == last
		try:
		    sys.exit("once more: %r" % os.read(fd, 4096))
		except BlockingIOError:
		    pass
	PYTHON
	# An election would add events, so try again after one.
	for _ in 1 2 3; do
		follow watcher 3
		if timeout $((20 * SLOW)) python3 "$work/poll.py" "$(events 3)" "$(lock 1 polled)"; then
			return
		fi
		wait_until 10 saw watcher '.lock != "polled"'
		drop watcher
		wait_until 10 is_free 3 polled
	done
	fail "three times"
}

a_blocked_read_can_be_interrupted() {
	timeout --preserve-status -s INT 0.3 cat "$(events 2)" >/dev/null || true
	expect_failure timeout 2 bash -c "echo >'$(events 2)'"
	expect_status 124 timeout 0.3 cat "$(events 2)"
}

a_change_of_leader_and_a_lost_session_are_told() {
	local old survivor
	old=$(leader 1)
	survivor=$((old % 3 + 1))
	follow reader "$survivor"
	hold a "$old" doomed
	wait_until 5 holders_are "$survivor" doomed 1 # the other nodes know of it
	mc kill "$old"
	wait_until 10 saw reader ".event == \"leader.changed\" and .leader > 0 and .leader != $old"
	wait_until 15 saw reader ".event == \"session.ended\" and .node == $old and .why == \"expired\" and .locks_lost == 1"
	saw reader ".event == \"lock.lost\" and .lock == \"doomed\" and .node == $old and .token == $(token_of a)"
	drop a
	drop reader
	mc start "$old"
	wait_until 15 holders_are "$old" doomed 0
}

a_node_stops_although_somebody_reads() {
	follow reader 2
	within 10000 mc stop 2
	wait_until 5 is_gone "${process[reader]}"
	drop reader
	mc start 2
}

# --- contention ---------------------------------------------------------------------------------

a_holder_that_polls_is_told_when_somebody_begins_to_wait() {
	cat >"$work/urgent.py" <<-'PYTHON'
		import fcntl, select, sys
		lock = open(sys.argv[1], "r+" if len(sys.argv) > 3 else "w")
		fcntl.flock(lock, fcntl.LOCK_SH if sys.argv[2] == "sh" else fcntl.LOCK_EX)
		poll = select.poll()
		poll.register(lock, select.POLLPRI)
		assert poll.poll(0) == [], "urgent before anybody waits"
		print("held", flush=True)
		assert poll.poll(60000) == [(lock.fileno(), select.POLLPRI)], "not urgent"
		# The event remains as long as there are waiters, also for select.
		assert poll.poll(0) != []
		assert select.select([], [], [lock], 0)[2] == [lock]
		print("urgent", flush=True)
		sys.stdin.readline()
		assert poll.poll(0) == [], "urgent though nobody waits any more"
		print("calm", flush=True)
		sys.stdin.readline()
	PYTHON
	local mode waiter
	for mode in ex sh; do
		rm -f "$work/said"
		mkfifo "$work/go"
		python3 "$work/urgent.py" "$(lock 1 "urgent$mode")" $mode <"$work/go" >"$work/said" &
		process[urgent]=$!
		exec 7>"$work/go"
		wait_until 5 grep -q held "$work/said"
		flock "$(lock 2 "urgent$mode")" true &
		waiter=$!
		wait_until 5 grep -q urgent "$work/said"
		kill "$waiter"
		wait "$waiter" || true
		wait_until 5 waiters_are 1 "urgent$mode" 0
		echo >&7
		wait_until 5 grep -q calm "$work/said"
		exec 7>&-
		wait "${process[urgent]}"
		rm "$work/go" "$work/said"
	done
}

run_cases \
	a_reader_sees_every_step_of_a_lock_on_any_node \
	a_lease_loses_only_the_locks_that_it_does_not_give_back \
	a_wait_that_is_given_up_is_told \
	ordinary_tools_read_it \
	a_changed_value_is_told_on_every_node \
	the_size_cuts_nothing_off \
	each_reader_has_its_own_size \
	many_open_reports_share_their_memory \
	what_is_rare_is_kept_for_tail \
	many_read_at_once_and_the_dead_leave_nothing \
	a_reader_that_does_not_read_is_told_how_much_it_missed \
	a_listener_of_the_api_gets_each_of_many_events_once \
	poll_and_non_blocking_reads_work \
	a_blocked_read_can_be_interrupted \
	a_change_of_leader_and_a_lost_session_are_told \
	a_node_stops_although_somebody_reads \
	a_holder_that_polls_is_told_when_somebody_begins_to_wait
