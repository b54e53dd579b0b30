#!/usr/bin/env bash
# coordctl_supervisor.sh - no process of a command outlives its lock, and none gets a signal twice.
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

begin() { # ARGUMENT...: runs the stubborn command, and sets $runner
	in_new_dir
	coordctl lock run "$@" -- "${STUBBORN[@]}" &
	runner=$!
	has_begun
}

next() { ctl_on 2 lock run -w $((40 * SLOW)) "$1" -- "${IS_OVER[@]}"; } # LOCK

keeper() { pgrep -P "$runner" -x coordfs-keeper; }

a_stop_holds_the_lock_until_all_are_gone() {
	begin stop
	kill "$runner"
	wait_until 10 test -s signals
	expect_status 1 ctl_on 2 lock run -w 0.5 stop true
	touch go
	expect_status 143 wait "$runner"
	next stop
}

a_signal_for_all_is_not_repeated() {
	local -a all
	in_new_dir
	coordctl lock run all -- python3 -c '
import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print(os.getpid(), file=open("pid", "w"), flush=True)
signal.sigwait([signal.SIGTERM])
exit(signal.sigtimedwait([signal.SIGTERM], 1) is not None)' &
	runner=$!
	has_begun
	wait_until 10 pgrep -x -g "$(cat pid)" cat
	mapfile -t all < <(below "$runner" | tac)
	kill "${all[@]}"
	wait "$runner"
}

a_signal_for_coordctl_and_its_keeper_is_passed_on() {
	begin both
	kill "$runner" "$(keeper)"
	wait_until 10 test -s signals
	touch go
	expect_status 143 wait "$runner"
}

# Starts a server that has a worker, and that writes a line to `reloads` at each SIGHUP. Sets $runner.
serve() { # ARGUMENT...
	in_new_dir
	coordctl "$@" -- sh -c 'trap "echo HUP >>reloads" HUP; sleep 1000 & echo $! >worker; echo $$ >pid
		until [ -e go ]; do sleep 0.05; done; exit 7' 2>said &
	runner=$!
}

reloads() { kill -HUP "$runner" && wait_until 10 lines_are reloads "$1"; } # LINES

# A coordctl that is stopping would wait for the worker.
a_forwarded_hup_reaches_only_the_command() {
	local way
	for way in "lock run --forward-hup reloaded" "value run --forward-hup reloaded x"; do
		# shellcheck disable=SC2086 # several words
		serve $way
		has_begun
		reloads HUP
		reloads "HUP HUP"
		touch go
		expect_status 7 wait "$runner"
		grep '^State:.S' "/proc/$(cat worker)/status"
		kill "$(cat worker)"
		expect_no_output "messages" cat said
	done
}

a_standby_ignores_a_forwarded_hup() {
	local first
	begin standby
	first=$PWD
	serve lock run --forward-hup standby
	wait_until 10 waiters_are 1 standby 1
	kill -HUP "$runner"
	touch "$first/go"
	has_begun
	reloads HUP
	kill "$runner"
	expect_status 143 wait "$runner"
	lines_are reloads HUP
}

# The script lacks `exec`, so the signal kills it and not its server. The server takes its time to end.
a_command_that_dies_of_a_forwarded_signal_takes_its_server_along() {
	local sig standby
	for sig in HUP USR1 USR2; do
		in_new_dir
		echo 'trap "" HUP USR1 USR2; trap "touch asked" TERM; echo $$ >pid; until [ -e go ]; do sleep 0.05; done' >server
		coordctl lock run --forward-hup wrapped -- sh -c 'sh server 2>/dev/null; true' 2>said &
		runner=$!
		has_begun
		coordctl lock run wrapped -- sh -c '! kill -0 "$(cat pid)"' &
		standby=$!
		wait_until 10 waiters_are 1 wrapped 1
		kill "-$sig" "$runner"
		wait_until 10 test -e asked
		touch go
		wait "$standby"
		expect_status $((128 + $(kill -l "$sig"))) wait "$runner"
		grep "SIG$sig has killed the command.* with exec" said
	done
}

a_command_that_outlives_a_hup_is_told_the_option() {
	serve lock run unreloaded
	has_begun
	reloads HUP
	wait_until 10 is_gone "$(cat worker)"
	wait_until 10 grep -e --forward-hup said
	reloads "HUP HUP"
	touch go
	expect_status 7 wait "$runner"
	expect_equal 1 "$(grep -c -e --forward-hup said)" "warnings"
}

a_killed_coordctl_takes_all_along() {
	begin killed
	kill -KILL "$runner"
	next killed
}

a_killed_keeper_takes_all_along() {
	begin keeper
	kill -KILL "$(keeper)"
	ctl_on 2 lock run keeper -- test ! -e "/proc/$(cat pid)"
	expect_status 125 wait "$runner"
}

the_next_command_clears_an_abandoned_cgroup() {
	local helper
	begin --ttl 4 abandoned
	grep -q "^0::.*/coordctl-$runner-" "/proc/$(cat pid)/cgroup" || { touch go && skip "no cgroup can be made here"; }
	helper=$(keeper)
	kill -STOP "$runner"
	kill -KILL "$helper" "$runner"
	ctl lock run abandoned true
	wait_until 10 is_gone "$(cat pid)"
}

a_command_that_ends_by_itself_may_leave_a_daemon() {
	in_new_dir
	ctl lock run daemon -- sh -c 'setsid sh "$0" & until [ -s pid ]; do sleep 0.02; done' "$work/stubborn"
	ctl lock run -w 10 daemon -- kill -0 "$(cat pid)"
	touch go
	expect_failure test -e signals
}

max_time_ends_the_command() {
	expect_status 124 ctl lock run --max-time 0.3 long -- sh -c 'trap "exit 0" TERM; timeout 1000 sleep 1000 & wait'
	ctl lock run --max-time 1h long true
}

# Checks L18.
a_break_waits_for_all() {
	begin broken
	ctl_on 3 lock break broken &
	next broken
	expect_status 125 wait "$runner"
	wait
}

a_break_knows_the_slots_of_a_counting_lock() {
	in_new_dir
	coordctl lock run --max 2 few -- sleep 1000 &
	runner=$!
	wait_until 10 holders_are 2 few.1 1
	hold plain 2 few.7
	ctl_on 2 lock list | grep 'slot 1 of 2: node 1, sleep .* few\.1$'
	ctl_on 2 lock run --max 2 few true 2>said
	expect_failure grep warning said
	ctl_on 2 lock run --max 3 few true 2>said
	grep 'others use few with --max 2, not 3' said
	ctl_on 2 lock break few
	expect_status 125 wait "$runner"
	holders_are 2 few.7 1
}

as_pid_1_it_reaps_and_ends_on_a_signal() {
	unshare -pf true || skip "no PID namespaces"
	unshare -pf --mount-proc coordctl lock run init -- sh -c '
		orphan=$(sh -c "true & echo \$!"); while [ -e /proc/$orphan ]; do sleep 0.02; done'
	hold other 2 init
	unshare -pf --kill-child coordctl lock run init true &
	wait_until 10 waiters_are 2 init 1
	kill "$(pgrep -P $!)"
	expect_status 143 wait $!
}

the_lack_of_proc_is_named() {
	local -a blind=(unshare -m sh -c 'mount -t tmpfs none /proc && exec "$@"' -)
	"${blind[@]}" true || skip "no mount namespaces"
	in_new_dir
	"${blind[@]}" coordctl lock run blind true 2>said
	grep '/proc is not mounted, so processes that leave' said
}

a_clean_stop_waits_for_all() {
	begin clean
	next clean &
	mc stop 1
	wait $!
	expect_status 125 wait "$runner"
	mc start 1
}

# Checks L18.
a_node_that_hangs_leaves_no_process() {
	begin hangs
	mc pause 1
	next hangs
	mc resume 1
	expect_status 125 wait "$runner"
}

start_daily() { # ARGUMENT...: sets $runner
	coordctl lock run --once-per day daily "$@" &
	runner=$!
}

# A command that gets SIGTERM exits with 0, so its own status is no second cause of a failure.
end_daily_by() { # CAUSE
	local -a job=(-- sh -c 'trap "exit 0" TERM; echo $$ >pid; while :; do sleep 0.05; done')

	case $1 in
	success) start_daily true ;;
	failure) start_daily -- sh -c 'exit 3' ;;
	signal) start_daily -- sh -c 'kill -KILL $$' ;;
	missing) start_daily ./none ;;
	unfit) start_daily / ;;
	max_time) start_daily --max-time 0.3 "${job[@]}" ;;
	stop) start_daily "${job[@]}" && has_begun && kill "$runner" ;;
	break) start_daily "${job[@]}" && has_begun && ctl lock break daily ;;
	kill) start_daily "${job[@]}" && has_begun && kill -KILL "$runner" ;;
	keeper) start_daily "${job[@]}" && has_begun && kill -KILL "$(keeper)" ;;
	unrecorded) start_daily -- sh -c 'coordctl get once-per-day/daily >record' ;; # as a dead machine leaves it
	esac
}

# next_daily_gives STATUS OPTION...: with the saved record. The command exits with 7 if it runs.
next_daily_gives() {
	ctl put once-per-day/daily <record
	wait_until 10 is_free 1 daily
	expect_status "$1" ctl lock run --once-per day "${@:2}" daily -- sh -c 'exit 7'
}

# The columns: the cause, the status of that run, and those of the next one: without an option, with -n, and with --no-retry.
# Checks L23.
each_end_of_a_periodic_job_alone_decides_about_the_next_run() {
	local cause status plain nonblock no_retry
	local -x TZ
	TZ=$(noon_zone)
	while read -r -u 3 cause status plain nonblock no_retry; do
		in_new_dir
		end_daily_by "$cause"
		expect_status "$status" wait "$runner"
		wait_until 10 is_free 1 daily
		[ -e record ] || ctl get once-per-day/daily >record
		next_daily_gives "$plain"
		next_daily_gives "$nonblock" -n
		next_daily_gives "$no_retry" --no-retry
		ctl rm once-per-day/daily
	done 3<<-'TABLE'
		success     0    0  0  0
		failure     3    7  1  1
		signal      137  7  1  1
		max_time    124  7  1  1
		missing     127  7  7  7
		unfit       126  7  7  7
		stop        0    7  7  1
		break       125  7  7  1
		kill        137  7  7  1
		keeper      125  7  7  1
		unrecorded  0    7  7  1
	TABLE
}

# A directory takes the place of the record, before the command or during it. A failure needs no record to be repeated.
each_unusable_record_alone_fails_a_periodic_job() {
	local when answer status ran record
	record=$(value 1 once-per-day/spoilt)
	while read -r -u 3 when answer status ran; do
		in_new_dir
		echo no >ran
		[ "$when" = during ] || mkdir -p "$record"
		expect_status "$status" ctl lock run --once-per day spoilt -- \
			sh -c 'echo yes >ran; rm "$0"; mkdir "$0"; exit "$1"' "$record" "$answer"
		expect_equal "$ran" "$(cat ran)" "whether the command has run"
		rmdir "$record"
	done 3<<-'TABLE'
		before  0  125  no
		during  0  125  yes
		during  3  3    yes
	TABLE
}

cluster_up 3 --ttl 8s
run_cases \
	each_unusable_record_alone_fails_a_periodic_job \
	each_end_of_a_periodic_job_alone_decides_about_the_next_run \
	a_stop_holds_the_lock_until_all_are_gone \
	a_signal_for_all_is_not_repeated \
	a_signal_for_coordctl_and_its_keeper_is_passed_on \
	a_forwarded_hup_reaches_only_the_command \
	a_standby_ignores_a_forwarded_hup \
	a_command_that_dies_of_a_forwarded_signal_takes_its_server_along \
	a_command_that_outlives_a_hup_is_told_the_option \
	a_killed_coordctl_takes_all_along \
	a_killed_keeper_takes_all_along \
	the_next_command_clears_an_abandoned_cgroup \
	a_command_that_ends_by_itself_may_leave_a_daemon \
	max_time_ends_the_command \
	a_break_waits_for_all \
	a_break_knows_the_slots_of_a_counting_lock \
	as_pid_1_it_reaps_and_ends_on_a_signal \
	the_lack_of_proc_is_named \
	a_clean_stop_waits_for_all \
	a_node_that_hangs_leaves_no_process
