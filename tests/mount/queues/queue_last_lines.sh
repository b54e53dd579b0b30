#!/usr/bin/env bash
# queue_last_lines.sh - text without a newline: under whole_lines it is no job, and otherwise it is not lost.
# shellcheck disable=SC2016 # the inner shells expand their variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 3 --ttl $((10 + 2 * SLOW))s --timeo $((3 + SLOW / 4))s --writeback 5s

has_jobs() { lines_are "$(queue 2 "$1@peek")" "$2"; } # NAME TEXT

logs() { grep -c " WARN .*queue.$1 queue=\"$2\" " "$cluster/node1/coordd.log" || true; } # EVENT NAME

has_logged() { [ "$(logs "$1" "$2")" = "$3" ]; } # EVENT NAME COUNT

has_dropped() { jq -e --arg name "$2" --argjson n "$3" '.queues[] | select(.name == $name) | .dropped_lines == $n' "$(mnt "$1")/status/queues"; } # NODE NAME COUNT

CLOSES_AND_FAILS='import sys
with open(sys.argv[1], "w") as queue:
    queue.write("one\nhal")
sys.exit(3)'

# Checks J3.
under_whole_lines_text_without_a_newline_is_no_job() {
	local file
	file=$(queue 1 strict)
	ctl queue set --whole-lines yes strict
	expect_status 1 python3 -I -S -c "$CLOSES_AND_FAILS" "$file" 2>"$work/said"
	grep 'Input/output error' "$work/said"
	has_logged line_dropped strict 1
	printf 'two\nhal' | expect_failure tee "$file"
	printf 'three\nhal' | dash -c 'cat >"$0"; true' "$file"
	printf alone >"$file"
	wait_until 5 has_logged line_dropped strict 4
	{
		env printf fo
		ctl restart >&2
		env printf 'ur\n'
	} >"$file"
	printf five | dd of="$file" oflag=direct status=none
	has_jobs strict "one two three four five"
	has_logged line_dropped strict 4
	wait_until 5 has_dropped 3 strict 4
	printf 'six\nhal' | expect_status 125 ctl_on 2 queue push strict
	wait_until 5 has_dropped 3 strict 5
	ctl queue list 2>&1 | grep -x 'coordctl: strict: whole_lines has dropped 5 lines without a newline'
}

# The writer's close seems to be the last one, but its child has the file too.
# Checks J3.
under_whole_lines_a_failed_close_cuts_no_line() {
	ctl queue set --whole-lines yes shared
	python3 -I -S - "$(queue 1 shared)" <<-'PYTHON'
		import errno, os, subprocess, sys
		fd = os.open(sys.argv[1], os.O_WRONLY)
		child = subprocess.Popen(["sh", "-c", "read _; echo ole"], stdin=subprocess.PIPE, stdout=fd)
		os.write(fd, b"wh")
		try:
		    os.close(fd)
		    sys.exit("the close has succeeded")
		except OSError as e:
		    assert e.errno == errno.EIO, e
		child.communicate(b"\n")
	PYTHON
	has_jobs shared whole
	has_dropped 1 shared 0
}

# Checks J3.
under_whole_lines_half_a_line_goes_with_its_failed_writer() {
	local ending
	ctl queue set --whole-lines yes loop
	for ending in 'exit 1' 'exec >&-; exit 1' 'kill -KILL $$' 'exec >&-; kill -KILL $$'; do
		dash -c "printf 'a\nhal'; $ending" || echo b
	done >"$(queue 1 loop)"
	has_jobs loop "a b a b a b a b"
}

# A script begins a line, and a command continues it. Each end of the command meets each end of the script.
# Checks J3.
under_whole_lines_the_process_that_began_a_line_decides() {
	local command script wanted=()
	ctl queue set --whole-lines yes parts
	for command in 'exit 0' 'exit 1' 'exec >&-; exit 1'; do
		for script in 'echo c' 'echo c; exit 1' {,'printf c; '}{,'exec >&-; '}{'exit 1','kill -KILL $$'}; do
			dash -c "printf a; dash -c 'printf b; $command'; $script" || true # the jobs tell
			echo next
			[[ $script != echo* ]] || wanted+=(abc)
			wanted+=(next)
		done
	done >"$(queue 1 parts)"
	has_jobs parts "${wanted[*]}"
}

# Checks J21.
otherwise_half_a_line_is_a_job_and_is_logged() {
	printf alone >"$(queue 1 lenient)"
	expect_status 3 python3 -I -S -c "$CLOSES_AND_FAILS" "$(queue 1 lenient)"
	has_jobs lenient "alone one hal"
	has_logged line_unterminated lenient 1
}

# Checks J22.
parallel_producers_need_their_own_descriptors() {
	local file
	file=$(queue 1 parallel)
	exec 7>"$file" 8>"$file"
	env printf 'o' >&7
	env printf 'two\n' >&8
	env printf 'ne\nth' >&7
	env printf 'four\n' >&7
	has_jobs parallel "two one thfour"
}

# The file is closed only when the stop has begun.
# Checks J2.
a_stop_pushes_the_line_that_it_has_accepted() {
	local pid
	pid=$(node_pid 3)
	python3 -I -S - "$(queue 3 stopped)" "$(queue 3 probe)" "$pid" <<-'PYTHON'
		import contextlib, os, signal, sys
		line, probe = (os.open(path, os.O_WRONLY | os.O_CREAT) for path in sys.argv[1:3])
		os.write(line, b"job")
		os.write(probe, b"x")
		os.kill(int(sys.argv[3]), signal.SIGTERM)
		with contextlib.suppress(BrokenPipeError):
		    while True:
		        os.write(probe, b"x")
		os.close(line)
		with contextlib.suppress(OSError):
		    os.write(probe, b"rest\n")
		    sys.exit("a line was pushed without its refused part")
	PYTHON
	wait_until 20 is_gone "$pid"
	mc start 3
	has_jobs stopped job
}

has_no_lease() { [ "$(raft 1 .lease_ms)" = 0 ]; }

# On client mounts, the majority is that of their servers.
signal_majority() { kill "-$1" "$(<"${servers:-$cluster}/node2/coordd.pid")" "$(<"${servers:-$cluster}/node3/coordd.pid")"; } # SIGNAL

has_job() { grep -q -x "$2" "$(queue 2 "$1@peek")"; } # NAME TEXT

# The first line is on its way into the log when its close fails. The second one is not, as the node has no session.
# Checks J2.
without_a_majority_the_write_fails_and_a_closed_line_is_pushed_later() {
	local file
	file=$(queue 1 bare)
	exec 7>"$file" 8>"$(queue 1 later)"
	printf first >&7
	printf second >&8
	signal_majority STOP
	exec 7>&-
	LC_ALL=C expect_failure bash -c 'printf refused >"$0"' "$file" 2>"$work/said"
	grep 'timed out' "$work/said"
	wait_until 30 has_no_lease
	exec 8>&-
	signal_majority CONT
	wait_until 30 has_job bare first
	wait_until 30 has_job later second
	has_jobs later second
	has_jobs bare first
}

has_lost_a_line_or_pushed_it() { grep -q fs.queue_lost "$cluster/node1/coordd.log" || has_job needy job; }

# The write-back of this input takes several rounds, so the line waits for it. Its push times out after the loss, as does
# the write that begins later.
# Checks J2.
a_closed_line_is_not_pushed_later_without_its_input() {
	local input
	input=$(mnt 1)/cache/input
	wait_until 30 dd if=/dev/null of="$input" conv=fsync status=none
	exec 7>"$(queue 1 needy)" 8>"$(queue 1 needy)"
	printf job >&7
	signal_majority STOP
	head -c 3M /dev/urandom 7>&- >"$input"
	exec 7>&-
	wait_until 30 has_no_lease
	expect_failure env printf 'refused\n' >&8
	signal_majority CONT
	wait_until 30 has_lost_a_line_or_pushed_it
	expect_failure has_job needy job
	expect_equal 0 "$(wc -c <"$(mnt 2)/cache/input")" "the size of the input"
}

# The writer's node is a follower, so no log has the line.
# Checks J2.
a_closed_line_that_waits_for_a_majority_survives_a_kill() {
	local leader victim
	outlast_kills 1 2 3
	wait_until 30 touch "$(queue 1 kept)"
	leader=$(leader 1)
	victim=$((leader % 3 + 1))
	exec 7>"$(queue $victim kept)"
	wait_until 30 eval 'printf job >&7'
	mc kill "$leader" 7>&-
	mc kill $((victim % 3 + 1)) 7>&-
	exec 7>&-
	kill_coordd_of $victim
	mc up
	wait_until 30 has_job kept job
}

run_cases under_whole_lines_the_process_that_began_a_line_decides \
	under_whole_lines_text_without_a_newline_is_no_job under_whole_lines_a_failed_close_cuts_no_line \
	under_whole_lines_half_a_line_goes_with_its_failed_writer a_stop_pushes_the_line_that_it_has_accepted \
	otherwise_half_a_line_is_a_job_and_is_logged parallel_producers_need_their_own_descriptors \
	without_a_majority_the_write_fails_and_a_closed_line_is_pushed_later \
	a_closed_line_is_not_pushed_later_without_its_input a_closed_line_that_waits_for_a_majority_survives_a_kill
