#!/usr/bin/env bash
# coordctl_workers.sh - only a failure of the job counts against a message.
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

deliveries() { ctl queue run -1 -w $((10 * SLOW)) "$1" -- printenv COORDFS_DELIVERIES; } # QUEUE

why() { ctl --json queue dead "$1" | jq -r '.messages[].why' | grep "$2"; } # QUEUE PATTERN

a_command_that_cannot_start_ends_the_worker() {
	in_new_dir
	ctl queue push tool job
	expect_status 127 ctl queue run tool -- ./none 2>said
	grep 'goes back, and this worker ends' said
	expect_status 126 ctl queue run tool -- /
	expect_equal 1 "$(deliveries tool)" "deliveries"
}

# At each limit, another of the worker's processes is the first that cannot be started.
a_worker_that_cannot_fork_counts_no_failure() {
	local limit=1 user=$((2000000000 + $$)) # has no other process
	[ "$(id -u)" = 0 ] || skip "not root"
	! ldd "$BUILD/coordctl" | grep -E 'lib[at]san' || skip "the sanitizer needs threads of its own"
	in_new_dir
	ctl queue push forks job
	until setpriv --ruid $user --bounding-set -sys_resource,-sys_admin prlimit --nproc=$limit \
		coordctl queue run -1 -w $((10 * SLOW)) forks -- printenv COORDFS_DELIVERIES >got; do
		limit=$((limit + 1))
		[ $limit -lt 30 ]
	done
	[ $limit -gt 2 ]
	lines_are got 1
}

a_worker_whose_copier_was_killed_ends_at_a_failure() {
	local worker copier
	in_new_dir
	ctl queue set --max-deliveries 5 copierless
	coordctl queue run copierless -- sh -c 'echo >>ran; echo done >&2' 2>said &
	worker=$!
	wait_until 10 pgrep -P $worker -x coordfs-stderr
	copier=$(pgrep -P $worker -x coordfs-stderr)
	kill -KILL "$copier"
	wait_until 10 is_gone "$copier"
	ctl queue push copierless a b c
	wait_until 10 is_gone $worker
	expect_status 125 wait $worker
	grep 'this worker ends' said
	expect_equal 1 "$(wc -l <ran)" "runs"
}

pauses_grow_with_the_failures() {
	in_new_dir
	ctl queue set --max-deliveries 1 fails
	ctl queue push fails a b c d e
	ctl queue run -n fails -- sh -c 'date +%s%3N >>began; false'
	awk 'NR > 2 && $1 - last < 200 * 2 ^ (NR - 3) { short = 1 } { last = $1 } END { exit short || NR != 5 }' began
}

a_message_that_cannot_be_printed_goes_back() {
	ctl queue push unprinted job
	expect_status 125 ctl queue pop unprinted >/dev/full
	expect_status 125 sh -c 'coordctl queue pop unprinted >&-'
	expect_equal 1 "$(deliveries unprinted)" "deliveries"
}

a_dead_letter_that_is_put_off_stays() {
	in_new_dir
	ctl queue set --max-deliveries 1 undelayed
	ctl queue push undelayed job
	ctl queue run -n undelayed false
	ctl queue run -n --later 75 --delay 0.01 undelayed@dead -- sh -c 'mkdir tried && exit 75; cat >got' 2>said
	grep 'cannot delay a dead letter' said
	expect_equal job "$(<got)" "the second delivery"
}

a_stop_is_no_failure() {
	in_new_dir
	ctl queue push stop job
	coordctl queue run stop -- sh -c 'echo $$ >pid; sleep 1000' &
	has_begun
	kill $!
	expect_status 143 wait $!
	expect_equal 1 "$(deliveries stop)" "deliveries"
}

# For systemd, the exit status 143 is a failure. A shell cannot tell it from the signal.
a_stopped_worker_ends_by_the_signal() {
	local workers job
	for workers in 1 2; do
		for job in true 'exec sleep 1000'; do
			in_new_dir
			ctl queue push "unit$workers" "$job"
			python3 - coordctl queue run -j $workers "unit$workers" -- sh -c 'echo $$ >pid; eval "$COORDFS_MESSAGE"' <<-'PYTHON' &
				import pathlib, signal, subprocess, sys
				worker = subprocess.Popen(sys.argv[1:])
				pathlib.Path("worker").write_text(str(worker.pid))
				sys.exit(worker.wait() not in (-signal.SIGTERM, 0))
			PYTHON
			has_begun
			wait_until 10 test -s worker
			[ "$job" != true ] || ctl queue wait -w $((10 * SLOW)) "unit$workers"
			kill "$(cat worker)"
			wait $!
		done
	done
}

# Checks J23.
a_job_that_answers_a_stop_with_0_is_done() {
	in_new_dir
	ctl queue push polite job
	coordctl queue run polite -- sh -c 'trap "exit 0" TERM; echo $$ >pid; while :; do sleep 0.1; done' &
	has_begun
	kill $!
	wait $!
	ctl queue wait -w $((10 * SLOW)) polite
}

with_grace_the_job_is_finished() {
	in_new_dir
	ctl queue push grace one two
	coordctl queue run --grace 1h grace -- sh "$work/stubborn" &
	has_begun
	kill $!
	expect_failure comes_true 500 test -e signals
	touch go
	wait $!
	expect_equal two "$(ctl queue pop -n grace)" "the next message"
}

the_grace_has_an_end() {
	in_new_dir
	ctl queue push brief job
	coordctl queue run --grace 0.2 brief -- sh -c 'echo $$ >pid; sleep 1000' &
	has_begun
	kill $!
	expect_status 143 wait $!
	expect_equal 1 "$(deliveries brief)" "deliveries"
}

a_pending_retry_is_waited_for() {
	in_new_dir
	ctl queue push retry job
	ctl queue run -n -d 1 retry -- sh -c 'echo $COORDFS_DELIVERIES >>ran; [ $COORDFS_DELIVERIES = 2 ]'
	lines_are ran "1 2"
	expect_status 2 ctl queue run -n -d 32y retry true
}

# The request of curl stands for one of the worker whose answer the kill has cut off.
a_message_on_its_way_at_a_kill_is_waited_for() {
	outlast_kills 1
	ctl queue push cut job
	curl -sf --unix-socket "$COORDFS_SOCKET" http://localhost/queue/pop -d '{"queue_name":"cut","tentative":true,"ttl":3}'
	mc kill 1
	mc start 1
	expect_equal 1 "$(ctl queue run -n cut -- printenv COORDFS_DELIVERIES)" "deliveries"
}

with_whole_lines_half_a_line_is_not_pushed() {
	in_new_dir
	ctl queue set --whole-lines yes whole
	printf 'one\ntwo\ndelete /' | expect_status 125 ctl_on 2 queue push whole 2>said
	grep 'line 3 has no newline at its end, and is not pushed' said
	ctl queue push whole argument
	printf bytes | ctl queue push --whole whole
	ctl queue set --whole-lines no whole
	printf last | ctl queue push whole
	expect_equal "one two argument bytes last" "$(ctl queue run -n --line whole -- cat | xargs)" "jobs"
}

# Checks J38.
with_whole_lines_a_file_is_pushed_whole_or_not_at_all() {
	local list
	in_new_dir
	ctl queue set --whole-lines yes saved
	for list in 'a\nb' '\xef\xbb\xbfa\r\nb' 'a\r\nb\r' 'a\rb' 'a'; do
		printf %b "$list" >list
		expect_status 125 ctl queue push saved <list 2>said
		grep 'nothing is pushed: the last line of the file has no newline' said
	done
	printf 'a\0b\n' >list
	expect_status 125 ctl queue push -0 saved <list
	{ printf 'a\nb\n' && head -c $(((960 << 10) + 1)) /dev/zero | tr '\0' x && printf '\nc\n'; } >list
	expect_status 125 ctl queue push saved <list 2>said
	grep 'nothing is pushed: line 3 is too large' said
	tr '\n' '\0' <list >ended_by_nul
	expect_status 125 ctl queue push -0 saved <ended_by_nul 2>said
	grep 'nothing is pushed: line 3 is too large' said
	expect_status 125 ctl queue push piped < <(cat list) 2>said
	grep 'piped: line 3 is too large' said
	expect_equal 2 "$(queue_attribute 1 piped depth)" "jobs before the large line of a pipe"
	expect_status 2 ctl queue push --unique key piped < <(tail -n +2 list) 2>said
	expect_equal 2 "$(queue_attribute 1 piped depth)" "jobs after a refused --unique"
	{ head -c $((960 << 10)) /dev/zero | tr '\0' x && printf '\r\n'; } >list
	ctl queue push longest <list
	expect_equal 0 "$(queue_attribute 1 saved depth)" "jobs of the refused files"
	for list in '' '\xef\xbb\xbf' 'a\n' '\xef\xbb\xbfb\r\n' 'c\rd\r'; do
		printf %b "$list" >list
		ctl queue push saved <list
	done
	ctl queue push other e f
	ctl queue push saved <"$(queue 1 other@drain)"
	printf g >list
	ctl queue push other <list
	expect_equal "a b c d e f g" "$(cat "$(queue 1 saved@peek)" "$(queue 1 other@peek)" | xargs)" "jobs"
}

output_and_errors_in_one_file_keep_their_order() {
	local job='for i in $(seq 50); do echo "out $i"; echo "error $i" >&2; done; exit 3'
	in_new_dir
	sh -c "$job" >plain 2>&1 || [ $? = 3 ]
	ctl queue set --max-deliveries 1 merged
	ctl queue push merged one two
	coordctl queue run -1 merged -- sh -c "$job" >>worker 2>&1 || [ $? = 3 ]
	cmp plain worker
	coordctl lock run --once-per day merged -- sh -c "$job" >>cron 2>&1 || [ $? = 3 ]
	cmp plain cron
	wait_until 10 why merged 'exit status 3 on .*: error 50$'
	coordctl queue run -1 merged -- sh -c "$job" >out 2>errors || [ $? = 3 ]
	grep out plain | cmp - out
	grep error plain | cmp - errors
}

# Other workers append to the same file. The socket shows where each write ends.
lines_of_a_job_are_written_whole() {
	ctl queue push whole job
	python3 - coordctl queue run -1 whole -- sh -c 'for i in $(seq 40); do printf "%0999d\n" $i; done' <<-'PYTHON'
		import socket, subprocess, sys
		ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
		worker = subprocess.Popen(sys.argv[1:], stdout=theirs, stderr=theirs)
		theirs.close()
		sizes = [len(piece) for piece in iter(lambda: ours.recv(1 << 20), b"")]
		assert worker.wait() == 0 and sum(sizes) == 40000, sizes
		assert all(size % 1000 == 0 for size in sizes), sizes
	PYTHON
}

# Runs the command with a pipe that nobody reads as the streams in this list.
unread() { # STREAMS COMMAND...
	python3 - "$@" <<-'PYTHON'
		import os, subprocess, sys
		reader, writer = os.pipe()
		os.close(reader)
		sys.exit(subprocess.call(sys.argv[2:], **dict.fromkeys(sys.argv[1].split(), writer)))
	PYTHON
}

a_job_whose_output_is_lost_has_failed() {
	ctl queue set --max-deliveries 1 unread
	ctl queue push unread result silent warning
	expect_status 1 unread "stdout stderr" coordctl queue run -1 unread -- cat
	wait_until 10 why unread 'exit status 1 on .*: coordctl: cannot write the output: Broken pipe$'
	unread "stdout stderr" coordctl queue run -1 unread -- true
	unread stderr coordctl queue run -1 unread -- sh -c 'cat >&2'
	expect_status 1 unread "stdout stderr" coordctl lock run --once-per day unread -- echo result
}

a_worker_whose_reader_has_gone_ends_at_a_failure() {
	local streams options
	in_new_dir
	for streams in stdout "stdout stderr"; do
		for options in -n -nD1 -nj2; do
			: >ran
			ctl queue push readerless a b c d
			expect_status 125 unread "$streams" coordctl queue run "$options" readerless -- sh -c 'echo >>ran; cat'
			[ "$(wc -l <ran)" -le 2 ]
		done
	done
	unread stdout coordctl queue run -n readerless -- true
}

line_appends_a_newline() {
	ctl queue push line a b
	expect_equal 61 "$(ctl queue run -1 line -- xxd -p)" "the input"
	expect_equal 620a "$(ctl queue run -1 --line line -- xxd -p)" "the input with --line"
}

a_job_ends_before_the_timeout_of_its_queue() {
	in_new_dir
	ctl queue set --timeout 8 slow
	ctl queue push slow job
	expect_status 124 ctl queue run -1 slow -- "${STUBBORN[@]}" &
	has_begun
	ctl_on 2 queue run -1 slow -- "${IS_OVER[@]}"
	wait $!
}

# The worker has a quarter of the timeout to give its reason, before the cluster ends the delivery with another.
a_dead_letter_says_timeout() {
	ctl queue set --timeout $((2 + SLOW)) --max-deliveries 1 late
	ctl queue push late one two
	expect_status 124 ctl queue run -1 late -- sleep 1000
	wait_until 10 why late '^timeout on '
	expect_status 124 ctl queue run -1 --max-time 0.1 late -- sleep 1000
	wait_until 10 why late '^timeout (--max-time) on '
}

# after_brief_jobs QUEUE OPTION...: starts a worker, whose messages are commands, and sets $runner. Its keeper has most
# likely had other jobs when it gets the next one.
after_brief_jobs() {
	in_new_dir
	ctl queue push "$1" : : : : :
	coordctl queue run "${@:2}" "$1" -- sh &
	runner=$!
}

brief_jobs_share_a_keeper() {
	seq 20 | ctl queue push brief
	ctl queue run -n --line brief -- sh -c 'read -r input; echo "$PPID $input $COORDFS_MESSAGE"' >ran
	cut -d ' ' -f 2- ran | diff - <(paste -d ' ' <(seq 20) <(seq 20)) || fail "a job has got another message"
	[ -n "$(cut -d ' ' -f 1 ran | uniq -d)" ]
}

brief_jobs_share_a_keeper_but_no_message() {
	in_new_dir
	wait_until 20 brief_jobs_share_a_keeper
}

the_end_of_a_job_spares_the_daemon_of_the_one_before() {
	after_brief_jobs daemon
	ctl queue push daemon 'sleep 1000 & echo $! >daemon' 'echo $$ >pid; sleep 1000'
	has_begun
	kill "$runner"
	expect_status 143 wait "$runner"
	expect_failure is_gone "$(cat daemon)"
	kill "$(cat daemon)"
}

a_killed_keeper_takes_a_later_job_along() {
	after_brief_jobs later
	ctl queue set --max-deliveries 1 later
	ctl queue push later "echo \$PPID >keeper; ${STUBBORN[2]}"
	has_begun
	kill -KILL "$(cat keeper)"
	wait_until 10 why later '^exit status 137 '
	is_gone "$(cat pid)"
	kill "$runner"
}

a_signal_for_a_waiting_keeper_harms_no_job() {
	local sig
	after_brief_jobs waiting
	for sig in USR1 STOP KILL; do
		ctl queue push --wait waiting 'echo $PPID >keeper'
		kill -s $sig "$(cat keeper)" || true # it may have ended
		ctl queue push --wait waiting 'sleep 0.2; echo $COORDFS_DELIVERIES >>ran' # a signal is passed on after 0.1 s
	done
	lines_are ran "1 1 1"
	kill "$runner"
}

# Only a waiting keeper calls recvmsg(2). On a busy machine, many jobs get a new keeper.
a_keeper_that_dies_at_the_handover_costs_no_attempt() {
	local round
	in_new_dir
	for ((round = 0; round < 20; round++)); do
		ctl queue push handed a b c d e
		ASAN_OPTIONS=detect_leaks=0 strace -f -o trace -e trace=recvmsg -e inject=recvmsg:signal=KILL \
			coordctl queue run -n handed -- printenv COORDFS_DELIVERIES >ran
		lines_are ran "1 1 1 1 1"
		! grep -q recvmsg trace || return 0
	done
	fail "no keeper was killed"
}

# The job sends the signal itself, as its first step, so it usually has no witness of its own yet. It counts the signals
# until it gets another one, which the keeper passes on later.
is_signalled_once() { # PIDS, as the job's shell expands them
	cat >job <<-SCRIPT
		trap 'echo USR1 >>signals' USR1
		trap 'exit 0' USR2
		kill -USR1 $1
		until [ -s signals ]; do sleep 0.02; done
		kill -USR2 $runner
		while :; do sleep 0.02; done
	SCRIPT
	rm -f signals
	ctl queue push --wait -w $((20 * SLOW)) young '. ./job'
	lines_are signals USR1
}

a_signal_for_all_reaches_a_young_job_once() {
	ctl queue push --wait -w $((20 * SLOW)) young :
	is_signalled_once "$(pgrep -P "$runner" -x cat) 0 \$PPID $runner"
}

# On a busy machine, coordctl or a witness may be too slow, and the signal is then repeated.
a_young_job_gets_a_signal_once() {
	after_brief_jobs young
	wait_until 30 is_signalled_once "$runner \$PPID"
	wait_until 30 a_signal_for_all_reaches_a_young_job_once
	kill "$runner"
}

# The keeper starts its witness in the job's group, and must not wait for it there.
a_job_that_stops_its_own_group_stops_no_keeper() {
	seq 60 | ctl queue push stopping
	timeout -k 1 $((30 * SLOW)) "$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue run -n stopping -- \
		sh -c 'trap "" TSTP; i=0; while [ $((i += 1)) -lt 1000 ]; do kill -TSTP 0; done'
}

a_job_of_a_pool_that_needs_the_terminal_fails() {
	in_new_dir
	ctl queue set --max-deliveries 1 asking
	ctl queue push asking 'stty sane </dev/tty' 'trap "" HUP TERM; read -r line </dev/tty' \
		'echo begun >/dev/tty; until [ -e go ]; do sleep 0.05; done'
	timeout $((30 * SLOW)) python3 "$SOURCE/tests/mount/tools/terminal.py" pool "coordctl queue run -n -j 2 asking --" ""
	wait_until 10 why asking 'killed by SIGKILL'
}

one_ctrl_c_ends_a_worker_with_brief_jobs() {
	seq 2000 | ctl queue push typed
	timeout $((30 * SLOW)) python3 "$SOURCE/tests/mount/tools/terminal.py" worker \
		"$BUILD/coordctl --socket $cluster/node1/http.sock queue run typed --" ""
}

# Its parent stands for the first process of a container that reaps no orphans.
a_worker_that_ends_leaves_no_keeper() {
	seq 20 | ctl queue push last
	python3 - "$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue run -n last -- true <<-'PYTHON'
		import ctypes, os, subprocess, sys
		assert ctypes.CDLL(None).prctl(36, 1) == 0  # PR_SET_CHILD_SUBREAPER
		subprocess.run(sys.argv[1:], check=True)
		for child in open(f"/proc/self/task/{os.getpid()}/children").read().split():
		    assert "keeper" not in open(f"/proc/{child}/comm").read()
	PYTHON
}

a_job_is_one_argument_and_meets_no_shell() {
	local job jobs=('a  b' '$(touch x); `touch x` "' '*' $'two\nlines\n' -n '{}%s{}' '' $'\xff')
	in_new_dir
	ctl queue push words -- "${jobs[@]}"
	ctl queue run -n -I {} words -- printf '[%s]' {} '<{}{}>' >seen
	for job in "${jobs[@]}"; do printf '[%s]' "$job" "<$job$job>"; done | cmp - seen
	ctl queue push words job
	expect_status 2 ctl queue run -n -I {} words -- ./{} {}
	expect_status 2 ctl queue run -n -I {} words -- echo
	expect_status 2 ctl queue run -n -I '' words -- echo {}
	expect_equal job "$(ctl queue run -1 -I % words -- sh -c 'cat; echo "$0"' %)" "the argument, and no input"
}

a_job_that_is_no_argument_dies_and_the_worker_goes_on() {
	in_new_dir
	printf 'a\0b' | ctl queue push --whole unfit
	printf '%*s\n' 200000 '' 51200 '' 51199 '' | tr ' ' x | ctl queue push unfit
	ctl queue run -n -d 1h -I {} unfit -- echo {} {} >seen
	expect_equal 102400 "$(wc -c <seen)" "output of the longest job"
	wait_until 10 sh -c 'coordctl --json queue dead unfit | jq -es "[.[].messages[].reason | select(contains(\"NUL byte\"))] | length == 3"'
}

# --- each cause alone ----------------------------------------------------------------------------------------------

# start_job ARGUMENT...: pushes the job $id to the new queue $name, and starts a worker for it, $runner.
start_job() {
	in_new_dir
	name=${PWD##*/}
	ctl queue set --timeout "${queue_timeout:-0}" "$name"
	id=$(push_id "$name" job)
	coordctl queue run -1 --dead 9 --later 75 "$name" "$@" &
	runner=$!
}

fate_is() { [ "$(ctl --json queue show "$name" "$id" | jq -r '"\(.state) \(.deliveries // 0)"')" = "$1 $2" ]; } # STATE FAILURES

# Checks J24.
each_exit_of_a_command_alone_decides_about_its_job() {
	local status state failures code
	while read -r -u 3 status state failures code; do
		start_job --delay 1h -- sh -c "$code"
		expect_status "$status" wait "$runner"
		wait_until 10 fate_is "$state" "$failures"
	done 3<<-'TABLE'
		0    gone     0  exit 0
		3    delayed  1  exit 3
		9    dead     1  exit 9
		75   delayed  0  exit 75
		124  delayed  1  exit 124
		125  delayed  1  exit 125
		137  delayed  1  kill -KILL $$
		143  delayed  1  kill -TERM $$
	TABLE
}

# end_job_by CAUSE STATUS: the command answers SIGTERM with this status.
end_job_by() {
	local -a job=(-- sh -c "trap 'exit $2' TERM; echo \$\$ >pid; while :; do sleep 0.05; done")

	case $1 in
	max_time) start_job --max-time 0.3 "${job[@]}" ;;
	timeout) queue_timeout=$((3 * SLOW)) start_job "${job[@]}" ;;
	grace) start_job --grace 0.1 "${job[@]}" && has_begun && kill "$runner" ;;
	stop) start_job "${job[@]}" && has_begun && kill "$runner" ;;
	kill) start_job "${job[@]}" && has_begun && kill -KILL "$runner" ;;
	keeper) start_job "${job[@]}" && has_begun && kill -KILL "$(pgrep -P "$runner" -x coordfs-keeper)" ;;
	removal) start_job "${job[@]}" && has_begun && ctl queue remove "$name" "$id" ;;
	esac
}

# A command that dies of the signal would be a second cause of the failure, so these commands exit by themselves.
# Checks J7, J23.
each_cause_that_ends_a_command_alone_decides_about_its_job() {
	local cause answer status state failures
	while read -r -u 3 cause answer status state failures; do
		end_job_by "$cause" "$answer"
		expect_status "$status" wait "$runner"
		wait_until 10 fate_is "$state" "$failures"
	done 3<<-'TABLE'
		stop      0   0    gone     0
		stop      3   3    waiting  0
		stop      9   9    waiting  0
		stop      75  75   waiting  0
		grace     0   0    gone     0
		grace     3   3    waiting  0
		max_time  0   124  waiting  1
		max_time  9   124  waiting  1
		max_time  75  124  waiting  1
		timeout   0   124  waiting  1
		kill      0   137  waiting  1
		keeper    0   125  waiting  1
		removal   0   125  gone     0
	TABLE
}

cluster_up 2 --ttl 20s
run_cases \
	each_exit_of_a_command_alone_decides_about_its_job \
	each_cause_that_ends_a_command_alone_decides_about_its_job \
	a_command_that_cannot_start_ends_the_worker \
	pauses_grow_with_the_failures \
	a_message_that_cannot_be_printed_goes_back \
	a_dead_letter_that_is_put_off_stays \
	a_stop_is_no_failure \
	a_stopped_worker_ends_by_the_signal \
	a_job_that_answers_a_stop_with_0_is_done \
	with_grace_the_job_is_finished \
	the_grace_has_an_end \
	a_pending_retry_is_waited_for \
	a_message_on_its_way_at_a_kill_is_waited_for \
	with_whole_lines_half_a_line_is_not_pushed \
	with_whole_lines_a_file_is_pushed_whole_or_not_at_all \
	output_and_errors_in_one_file_keep_their_order \
	lines_of_a_job_are_written_whole \
	a_job_whose_output_is_lost_has_failed \
	a_worker_whose_reader_has_gone_ends_at_a_failure \
	a_worker_whose_copier_was_killed_ends_at_a_failure \
	a_worker_that_cannot_fork_counts_no_failure \
	line_appends_a_newline \
	a_job_is_one_argument_and_meets_no_shell \
	a_job_that_is_no_argument_dies_and_the_worker_goes_on \
	a_job_ends_before_the_timeout_of_its_queue \
	a_dead_letter_says_timeout \
	brief_jobs_share_a_keeper_but_no_message \
	the_end_of_a_job_spares_the_daemon_of_the_one_before \
	a_killed_keeper_takes_a_later_job_along \
	a_signal_for_a_waiting_keeper_harms_no_job \
	a_keeper_that_dies_at_the_handover_costs_no_attempt \
	a_young_job_gets_a_signal_once \
	a_job_that_stops_its_own_group_stops_no_keeper \
	a_job_of_a_pool_that_needs_the_terminal_fails \
	one_ctrl_c_ends_a_worker_with_brief_jobs \
	a_worker_that_ends_leaves_no_keeper
