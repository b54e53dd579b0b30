#!/usr/bin/env bash
# queue_ends.sh - no job is lost or cut by the way in which a reader or a writer ends, or by the size that a reader sees.
# shellcheck disable=SC2016 # the inner shells expand their variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 1 --ttl $((5 * SLOW))s

LOG=$cluster/node1/coordd.log

in_flight() { getfattr --absolute-names -n user.coordfs.inflight --only-values "$(queue 1 "$1")"; } # NAME

# is_left NAME TEXT: does the queue have these messages, and none in flight?
is_left() { [ "$(in_flight "$1")" = 0 ] && lines_are "$(queue 1 "$1@peek")" "$2"; }

# --- the size -----------------------------------------------------------------------------------

only_a_reader_that_takes_messages_sees_no_size() {
	local file
	file=$(queue 1 size)
	seq 3 >"$file"
	python3 - "$file" <<-'PYTHON'
		import os, sys
		name = sys.argv[1]
		for view, flags, size in [("", os.O_RDONLY, 0), ("", os.O_RDWR, 0), ("@drain", os.O_RDONLY, 0),
		                          ("@batch", os.O_RDONLY, 0), ("@peek", os.O_RDONLY, 6), ("", os.O_NOFOLLOW, 6),
		                          ("", os.O_WRONLY, 6)]:
		    fd = os.open(name + view, flags)
		    assert os.fstat(fd).st_size == size, (view, flags)
		    assert os.stat(name + view).st_size == 6, (view, flags)
		fd = os.open(name, os.O_RDONLY)
		assert os.read(fd, 100) == b"1\n"
		assert os.lseek(fd, 0, os.SEEK_END) == 0
		assert os.read(fd, 100) == b"2\n"
		os.chmod(name, 0o400)
		assert os.fstat(fd).st_mode & 0o777 == 0o400
	PYTHON
	wait_until 5 is_left size 3
	test -s "$file"
	expect_equal 3 "$(busybox cat "$file@drain")" "what sendfile's fallback has read"
	wait_until 5 test ! -s "$file"
}

tail_f_prints_every_message() {
	local old file
	for old in 0 3 3000; do
		file=$(queue 1 "tail$old")
		seq "$old" >"$file"
		tail -s 0.05 -f "$file" >"$work/tail" 2>&1 &
		wait_until 20 lines_are "$work/tail" "$(seq -s " " "$old")"
		echo new >"$file"
		wait_until 10 grep -q new "$work/tail"
		[ "$old" != 3 ] || ctl restart
		echo newer >"$file"
		wait_until 10 is_left "tail$old" ""
		wait_until 10 grep -q newer "$work/tail"
		expect_equal "$(seq "$old" && echo new && echo newer)" "$(cat "$work/tail")" "what tail has printed"
		kill $!
		wait $! || true # it was killed
	done
	seq 3 >"$file"
	busybox tail -f "$file" >"$work/tail" &
	wait_until 10 lines_are "$work/tail" "1 2 3"
	seq 20 >"$(queue 1 last)"
	expect_no_output "tail without -f" tail "$(queue 1 last)"
	expect_equal "19 20" "$(tail -n 2 "$(queue 1 last@drain)" | xargs)" "the end of a drained queue"
}

# --- readers ------------------------------------------------------------------------------------

# Checks J29.
a_closed_message_is_done_after_five_seconds() {
	local begin
	echo job >"$(queue 1 lives)"
	begin=$(now_ms)
	read -r _ <"$(queue 1 lives)"
	wait_until 10 is_left lives ""
	[ $(($(now_ms) - begin)) -ge 4900 ] || fail "the message was done after $(($(now_ms) - begin)) ms"
}

# The worker would fail the message, had it not opened a queue. To write or to peek is not enough.
a_closed_message_is_done_when_its_reader_opens_a_queue_again() {
	seq 2 >"$(queue 1 again)"
	touch "$(queue 1 other)"
	expect_status 1 bash -c 'read -r _ <"$0"; : <"$1"; exit 1' "$(queue 1 again)" "$(queue 1 other)"
	wait_until 5 is_left again 2
	expect_status 1 bash -c 'read -r _ <"$0"; : <"$1@peek"; echo failed >"$1"; exit 1' "$(queue 1 again)" "$(queue 1 other)"
	wait_until 5 is_left again 2
}

# Checks J29.
a_descriptor_holds_only_the_message_that_was_read_from_it() {
	seq 2 >"$(queue 1 named)"
	expect_status 1 bash -c 'exec <"$0"; job=$(head -n 1); exit 1' "$(queue 1 named)"
	wait_until 5 is_left named "1 2"
	expect_failure grep queue.reopened "$LOG"
	expect_status 1 bash -c 'exec <"$0"; job=$(head -n 1 /dev/stdin); exit 1' "$(queue 1 named)"
	wait_until 5 is_left named 2
	wait_until 5 grep "queue.reopened queue=.*named" "$LOG"
}

a_closed_message_is_not_done_early_for_the_timeout_of_its_queue() {
	ctl queue set --timeout 1s timed
	echo job >"$(queue 1 timed)"
	expect_status 1 bash -c 'trap "sleep 0.8" EXIT; while read -r _; do exit 1; done <"$0"' "$(queue 1 timed)"
	wait_until 5 is_left timed job
}

# The reader closes the file before the restart, and the shell that has opened it closes it afterwards.
a_reader_is_watched_across_a_restart() {
	echo job >"$(queue 1 watched)"
	dash -c 'sh -c "read -r _; exec <&-; coordctl restart; exit 1" <"$0"; true' "$(queue 1 watched)"
	wait_until 5 is_left watched job
	dash -c 'exec <"$0"; head -n 1; coordctl restart' "$(queue 1 watched)"
	wait_until 5 is_left watched ""
}

a_slow_exit_is_seen_across_a_restart() {
	local begin
	echo job >"$(queue 1 restarted)"
	begin=$(now_ms)
	expect_status 1 bash -c 'trap "coordctl restart" EXIT; while read -r _; do exit 1; done <"$0"' "$(queue 1 restarted)"
	since_then "$begin" 5000
	wait_until 5 is_left restarted job
}

random_ends() { python3 "$SOURCE/tests/mount/queues/random_ends.py" "$(mnt 1)/queues" "$RANDOM" "$@"; } # [COMMAND...]

# Checks J5.
only_its_own_processes_decide_about_a_job() {
	random_ends
	random_ends coordctl restart
}

# The shell has opened the queue for the worker, closes it last, and succeeds.
the_failure_of_a_reader_counts_whoever_closes_last() {
	local worker
	for worker in 'read -r _; exit 1' 'read -r _; exec <&-; exit 1' 'read -r _; kill -9 $$'; do
		echo job >"$(queue 1 opened)"
		dash -c 'sh -c "$1" <"$0"; true' "$(queue 1 opened)" "$worker"
		wait_until 5 is_left opened job
		# The next worker on the same descriptor gets the job again.
		expect_equal job "$(dash -c 'exec <"$0@drain"; sh -c "$1"; head -n 1' "$(queue 1 opened)" "$worker")" "$worker"
		wait_until 5 is_left opened ""
	done
	echo job >"$(queue 1 opened)"
	mkfifo "$work/go"
	expect_status 1 bash -c '{ read -r _; cat "$1" 3<&0 & } <"$0"; : >"$1"; wait; exit 1' "$(queue 1 opened)" "$work/go"
	wait_until 5 is_left opened job
}

# The worker reads through head. Its child keeps the queue open until the worker has ended, and succeeds.
# Checks J5.
a_later_close_does_not_hide_a_failure() {
	local file worker
	file=$(queue 1 helped)
	mkfifo "$work/end"
	for worker in 'exec 3<"$0"; cat "$1" & job=$(head -n 1 <&3); exit 1' \
		'{ cat "$1" & job=$(head -n 1 <&3); } 3<"$0"; exit 1' \
		'exec 3<"$0"; cat "$1" & job=$(head -n 1 <&3); kill -9 $$'; do
		echo job >"$file"
		expect_failure bash -c "$worker" "$file" "$work/end"
		ctl restart
		: >"$work/end"
		wait_until 5 is_left helped job
		ctl queue purge helped
	done
	echo job >"$file"
	dash -c 'sh -c "head -n 1; exit 1" <"$0"; true' "$file"
	wait_until 5 is_left helped job
	expect_equal job "$(dash -c 'exec <"$0@drain"; sh -c "head -n 1 >&2; exit 1"; head -n 1' "$file")" "the next worker's job"
	wait_until 5 is_left helped ""
}

# grep inherits the queue, and fails.
a_failed_command_does_not_fail_a_worker_that_succeeds() {
	local take
	for take in 'read -r job <&3' 'job=$(head -n 1 <&3)'; do
		seq 2 >"$(queue 1 tolerant)"
		bash -c 'exec 3<"$0"; for i in 1 2; do '"$take"'; grep -q x /dev/null; done; exit 0' "$(queue 1 tolerant)"
		wait_until 5 is_left tolerant ""
	done
}

# bash has read the whole message, and seeks back for the second line.
a_reader_never_gets_another_message_as_the_rest_of_its_own() {
	printf 'user ann\naction keep' | ctl queue push --whole parts
	exec 3<"$(queue 1 parts)"
	read -r -u 3 _
	ctl queue purge parts
	echo other >"$(queue 1 parts)"
	expect_failure read -r -u 3 _ 2>"$work/said"
	grep 'Input/output error' "$work/said"
	expect_equal other "$(head -n 1 <&3)" "the next message"
}

reports() { grep -c "queue.reader_failed queue=\"$1\"" "$LOG" || true; } # NAME

a_reader_that_fails_after_a_burst_is_reported() {
	local file
	file=$(queue 1 burst)
	follow events 1
	seq 500 >"$file"
	expect_status 1 bash -c 'mapfile jobs <"$0@drain"; exit 1' "$file"
	wait_until 5 saw events '.event == "queue.reader_failed" and .queue == "burst" and .command == "bash"
		and .copies == "burst@taken" and .count > 400 and .count <= 500'
	grep -E ' WARN .*queue.reader_failed queue="burst" command="bash" pid=[0-9]+ count=[45].. copies="burst@taken"' "$LOG"
	seq 500 | cmp - "$file@taken"

	ctl queue set --keep-taken no burst
	seq 500 >"$file"
	expect_status 1 bash -c 'mapfile jobs <"$0@drain"; exit 1' "$file"
	wait_until 5 saw events '.event == "queue.reader_failed" and .copies == null'
}

# On a busy machine, most reads of a program that fills its buffer are slow.
slow_reads_do_not_hide_a_burst() {
	seq 900 >"$(queue 1 busy)"
	expect_status 1 perl -e 'open(my $queue, "<", $ARGV[0]) or exit 2;
		while (sysread($queue, my $job, 99)) { select(undef, undef, undef, 0.0011) if $job > 100 }
		exit 1' "$(queue 1 busy)@drain"
	wait_until 5 grep -q 'queue.reader_failed queue="busy"' "$LOG"
}

# The last reader is reported, which shows that the others have been dealt with.
a_healthy_worker_is_not_reported() {
	local file
	file=$(queue 1 healthy)
	seq 500 >"$file"
	cat "$file@drain" >/dev/null
	seq 30 >"$file"
	expect_status 1 bash -c 'while read -r job; do sleep 0.002; [ "$job" != 20 ] || exit 1; done <"$0"' "$file"
	wait_until 5 is_left healthy "$(seq -s ' ' 20 30)"
	expect_status 143 bash -c 'while read -r job; do sleep 0.002; done <"$0@drain"; kill $$' "$file"
	seq 500 >"$(queue 1 marker)"
	expect_status 1 bash -c 'mapfile jobs <"$0@drain"; exit 1' "$(queue 1 marker)"
	wait_until 5 grep -q 'queue.reader_failed queue="marker"' "$LOG"
	expect_equal 0 "$(reports healthy)" "reports"
}

# --- writers ------------------------------------------------------------------------------------

HALF='$| = 1; print "one\ntwo\nhal";'

is_dropped() { grep -q " WARN .*queue.line_dropped queue=\"$1\" command=\"$2\" pid=[0-9]* bytes=3 " "$LOG"; } # NAME COMMAND

half_a_line_is_dropped_whoever_closes_last() {
	local shell script end n=0
	for end in 'kill 9, $$' 'exit 2'; do
		for shell in bash dash; do
			for script in 'perl -e "$1" >"$0"' '{ perl -e "$1"; } >"$0"' 'timeout 1000 perl -e "$1" >"$0"'; do
				n=$((n + 1))
				"$shell" -c "$script; true" "$(queue 1 "half$n")" "$HALF $end"
				wait_until 5 is_dropped "half$n" perl
				is_left "half$n" "one two"
			done
		done
	done
	dash -c '{ perl -e "$1"; echo next; } >"$0"' "$(queue 1 next)" "$HALF"' kill 9, $$'
	is_left next "one two next"
	dash -c '{ echo one; printf "rm /"; sh -c "printf a; kill -9 \$\$"; echo /tmp; echo two; } >"$0"' "$(queue 1 mixed)"
	is_left mixed "one two"
	dash -c '{ echo one; printf "rm /"; sh -c "printf a; exit 1"; echo /tmp; } >"$0"' "$(queue 1 continued)"
	is_left continued "one rm /a/tmp"
	dash -c 'perl -e "$1" >"$0"; true' "$(queue 1 only)" '$| = 1; print "hal"; kill 9, $$'
	wait_until 5 is_dropped only perl
	is_left only ""
}

a_last_line_without_a_newline_is_a_job() {
	local shell script n=0
	for shell in bash dash; do
		for script in 'printf "one\ntwo" >"$0"' 'printf one >"$0"; sh -c "printf two; exit 1" >"$0"' \
			'printf "one\ntwo" | cat >"$0"' '{ perl -e "print qq(one\ntwo)"; sh -c "kill -9 \$\$"; } >"$0"' \
			'timeout 1000 python3 -S -c "print(\"one\ntwo\", end=\"\")" >"$0"'; do
			n=$((n + 1))
			"$shell" -c "$script; true" "$(queue 1 "whole$n")"
			is_left "whole$n" "one two"
		done
	done
}

# The parent closes its descriptor while the child is in the middle of a line.
the_close_of_another_process_cuts_no_line() {
	python3 - "$(queue 1 shared)" <<-'PYTHON'
		import subprocess, sys
		with open(sys.argv[1], "w") as queue:
		    child = subprocess.Popen(["sh", "-c", "printf wh; echo >&2; read _; echo ole"],
		                             stdin=subprocess.PIPE, stdout=queue, stderr=subprocess.PIPE)
		    child.stderr.readline()
		child.communicate(b"\n")
	PYTHON
	is_left shared whole
}

a_writer_is_judged_after_a_restart() {
	dash -c 'perl -e "$1" >"$0"; true' "$(queue 1 resumed)" "$HALF"' system("coordctl restart >&2"); kill 9, $$'
	wait_until 5 is_dropped resumed perl
	is_left resumed "one two"
}

# The second queue is replaced by one with the same owner and mode, which the writer may use.
a_writer_knows_the_group_and_mode_of_its_queue_after_a_restart() {
	local remade replaced before
	remade=$(queue 1 remade) replaced=$(queue 1 replaced)
	touch "$remade" "$replaced"
	[ "$(id -u)" != 0 ] || chgrp 4242 "$remade"
	chmod 660 "$remade"
	before=$(stat -c %u:%g:%a "$remade")
	exec 7>>"$remade" 8>>"$replaced"
	ctl restart
	rm "$remade" "$replaced"
	touch "$replaced"
	echo one >&7
	echo two >&8
	expect_equal "$before" "$(stat -c %u:%g:%a "$remade")" "owner, group and mode"
	is_left replaced two
}

limit_open_files() { # NODE LIMIT
	local pid
	for pid in "$(node_pid "$1")" $(pgrep -P "$(node_pid "$1")" -x coordd-inspect); do
		prlimit --pid "$pid" --nofile="$2":
	done
}

# Without descriptors, coordd and its inspector cannot look into /proc.
half_a_line_is_dropped_if_the_end_of_its_writer_is_unknown() {
	local limit
	touch "$(queue 1 unknown)" "$(queue 1 alone)"
	limit=$(prlimit --pid "$(node_pid 1)" --nofile --output SOFT --noheadings --raw)
	limit_open_files 1 3
	dash -c 'perl -e "$1" >"$0"; true' "$(queue 1 unknown)" "$HALF"' kill 9, $$' || true
	printf job >"$(queue 1 alone)" || true
	printf 'three\nfour' | LC_ALL=C tee "$(queue 1 unknown)" 2>"$work/said" || true
	limit_open_files 1 "$limit"
	grep 'Input/output error' "$work/said"
	is_dropped unknown ""
	is_left unknown "one two three"
	is_left alone job
}

# --- each cause alone ---------------------------------------------------------------------------

export SHORT_PACKET='
import errno, os, sys
try:
    os.read(os.open(sys.argv[1], os.O_RDONLY | os.O_DIRECT), 2)
except OSError as error:
    sys.exit(error.errno != errno.EMSGSIZE)
sys.exit("the message fits")'

# A reader exits with 0 unless its exit is the cause. The first row has no cause, so its job is done.
# Checks J5.
each_cause_alone_returns_the_job_of_a_reader() {
	local name timeout status left code
	while read -r -u 3 name timeout status left code; do
		ctl queue set --timeout "$timeout" "$name"
		ctl queue push "$name" job
		expect_status "$status" bash -c 'exec <"$0"; '"$code" "$(queue 1 "$name")"
		wait_until 10 is_left "$name" "${left#-}"
	done 3<<-'TABLE'
		by-nothing   0    0    -    read -r _
		by-exit      0    3    job  read -r _; exit 3
		by-kill      0    137  job  read -r _; kill -KILL $$
		by-ancestor  0    3    job  head -n 1; exit 3
		by-a-part    0    0    job  dd bs=2 count=1
		by-its-size  0    0    job  exec python3 -c "$SHORT_PACKET" "$0"
		by-nack      0    0    job  read -r _; setfattr -n user.coordfs.nack -v 0 /dev/stdin
		by-timeout   0.2  0    job  read -r _; until getfattr -n user.coordfs.inflight "$0" | grep '"0"'; do sleep 0.05; done
	TABLE
}

# Makes an io_uring with SQPOLL, uses the queue, and ends by `exit N` or `kill N`. Exits with 77 if there is no such ring.
WITH_POLLER='
import ctypes, os, struct, sys
queue, use, end, number = sys.argv[1:]
if ctypes.CDLL(None).syscall(425, 4, ctypes.create_string_buffer(struct.pack("8xI", 2), 120)) < 0:
    sys.exit(77)
if use == "read":
    os.read(os.open(queue, os.O_RDONLY), 100)
else:
    os.write(os.open(queue, os.O_WRONLY), b"hal")
if end == "kill":
    os.kill(os.getpid(), int(number))
os._exit(int(number))'

# The ring's thread mostly ends last, so it closes the files. Its own status is 0.
# Checks J5.
the_thread_of_an_io_uring_hides_no_failure() {
	local file status=0
	file=$(queue 1 ring)
	seq 2 >"$file"
	python3 -c "$WITH_POLLER" "$file" read exit 0 || status=$?
	[ "$status" != 77 ] || skip "no io_uring with SQPOLL"
	wait_until 10 is_left ring 2
	expect_status 3 python3 -c "$WITH_POLLER" "$file" read exit 3
	wait_until 10 is_left ring 2
	expect_status 137 python3 -c "$WITH_POLLER" "$file" read kill 9
	wait_until 10 is_left ring 2
	expect_status 137 python3 -c "$WITH_POLLER" "$file" write kill 9
	wait_until 10 is_dropped ring python3
	is_left ring 2
}

run_cases each_cause_alone_returns_the_job_of_a_reader the_thread_of_an_io_uring_hides_no_failure \
	only_a_reader_that_takes_messages_sees_no_size tail_f_prints_every_message \
	a_closed_message_is_done_after_five_seconds a_closed_message_is_done_when_its_reader_opens_a_queue_again \
	a_closed_message_is_not_done_early_for_the_timeout_of_its_queue a_reader_is_watched_across_a_restart \
	a_descriptor_holds_only_the_message_that_was_read_from_it only_its_own_processes_decide_about_a_job \
	a_slow_exit_is_seen_across_a_restart a_later_close_does_not_hide_a_failure \
	a_failed_command_does_not_fail_a_worker_that_succeeds \
	the_failure_of_a_reader_counts_whoever_closes_last a_reader_that_fails_after_a_burst_is_reported \
	slow_reads_do_not_hide_a_burst a_reader_never_gets_another_message_as_the_rest_of_its_own \
	a_healthy_worker_is_not_reported half_a_line_is_dropped_whoever_closes_last a_last_line_without_a_newline_is_a_job \
	the_close_of_another_process_cuts_no_line a_writer_is_judged_after_a_restart \
	a_writer_knows_the_group_and_mode_of_its_queue_after_a_restart \
	half_a_line_is_dropped_if_the_end_of_its_writer_is_unknown
