#!/usr/bin/env bash
# programs_languages.sh - the programs of docs/reference/programs.md work as printed.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3

WORKERS=4 # of each pool

printed() { # LANGUAGE [NAME]
	awk -v fence="\`\`\`$*" '$0 == fence { on = 1; next } /^```/ { on = 0 } on' "$SOURCE/docs/reference/programs.md"
}

# build LANGUAGE [NAME]: checks and compiles a block of the page, and sets `command`.
build() {
	local source=$work/example.$1

	printed "$@" >"$source"
	command=("$work/example")
	case $1 in
	python)
		flake8 "$source"
		command=(python3 "$source")
		;;
	go)
		gofmt "$source" | diff "$source" -
		GOCACHE=$work/go-cache GOPATH=$work/go go build -o "$work/example" "$source"
		;;
	c) "${CC:-cc}" -Wall -Wextra -Werror -pthread -o "$work/example" "$source" ;;
	java)
		mv "$source" "$work/Worker.java"
		javac -Xlint -Werror "$work/Worker.java"
		command=(java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -cp "$work" Worker)
		;;
	js) command=(node "$source") ;;
	esac
}

# Runs the program on node 1. The cases watch it from the other nodes.
start() {
	: >"$work/said"
	(cd "$(mnt 1)" && exec "${command[@]}") >>"$work/said" 2>&1 &
	program=$!
}

exits_with_0() {
	wait_until 10 is_gone "$program"
	wait "$program"
}

# A process that stands still has left its system calls.
stop_and_continue() {
	kill -STOP "$program"
	wait_until 10 is_paused "$program"
	kill -CONT "$program"
}

# --- workers ------------------------------------------------------------------------------------

# A job is the name of a file. A job that names a pipe runs until the test closes that pipe.
for i in $(seq $WORKERS); do mkfifo "$work/pipe$i"; done
for i in $(seq 300); do printf "%${i}s" "" >"$work/size$i"; done

push() { env printf '%s\n' "${@/#/$work/}" >"$(queue 2 files)"; } # FILE...

report() { status_file 2 queues | jq ".queues[] | select(.name == \"files\") | .$1"; } # FIELD

report_is() { [ "$(report "$1")" = "$2" ]; } # FIELD VALUE

sizes() { sed -n 's/^size //p' "$work/said"; }

has_done() { grep -q -x "size $1" "$work/said"; } # SIZE

# begin_job NUMBER: returns when a worker has opened that pipe, and sets pipes[NUMBER].
begin_job() {
	local fd

	push "pipe$1"
	exec {fd}>"$work/pipe$1"
	pipes[$1]=$fd
}

end_job() { # NUMBER
	local fd=${pipes[$1]}

	printf "%$1s" "" >&"$fd"
	exec {fd}>&-
	wait_until 10 has_done "$1"
}

runs_jobs_at_once() {
	local i

	for i in $(seq $WORKERS); do begin_job "$i"; done
	expect_equal $WORKERS "$(queue_attribute 3 files depth)" "the jobs that are not done"
	for i in $(seq $WORKERS); do end_job "$i"; done
	wait_until 10 report_is depth 0
}

# The job is delivered five times, so one of the four workers has gone on after a failure.
gives_a_failed_job_back() {
	push missing
	wait_until 10 report_is died 1
	expect_equal "$work/missing" "$(cat "$(queue 3 files@dead)")" "the dead letter"
	expect_equal 5 "$(grep -c "failed: $work/missing" "$work/said")" "reports of the failure"
}

reports_a_failed_fsync() {
	begin_job 1
	"$BUILD/coordctl" --socket "$(socket 1)" queue purge files
	end_job 1
	wait_until 10 grep -q "not acknowledged: $work/pipe1" "$work/said"
}

survives_signals() {
	stop_and_continue
	kill -CHLD "$program"
	kill -WINCH "$program"
}

descriptors_are() { [ "$(find "/proc/$program/fd" -lname '*/files@ack*' | wc -l)" = "$1" ]; } # COUNT

# The idle workers leave at once, and the job that is pushed afterwards stays.
stops_during_a_job() {
	start
	begin_job 1
	wait_until 10 descriptors_are $WORKERS
	kill -TERM "$program"
	wait_until 10 descriptors_are 1
	push size2
	end_job 1
	exits_with_0
	expect_equal "$work/size2" "$(cat "$(queue 3 files@peek)")" "the jobs that are left"
	expect_equal 1 "$(sizes)" "the jobs that were done"
}

ends_with_its_queue() {
	start
	wait_until 30 has_done 2
	wait_until 10 descriptors_are $WORKERS
	rm "$(queue 3 files)"
	exits_with_0
}

# Each stop comes while jobs arrive and others run. A job that was acknowledged never runs again.
loses_no_job_in_stops() {
	local round job

	: >"$work/done"
	for round in 0 1 2; do
		start
		push "size$((round * 100 + 1))"
		wait_until 30 has_done $((round * 100 + 1))
		for job in {2..100}; do
			echo "$work/size$((round * 100 + job))"
			[ "$job" != 50 ] || kill -TERM "$program"
		done >"$(queue 2 files)"
		exits_with_0
		sizes >>"$work/done"
	done
	sed 's/.*size//' "$(queue 3 files@peek)" >>"$work/done"
	expect_equal "$(seq 300)" "$(sort -n "$work/done")" "the jobs that were done or are left"
}

# As after root has set the queue up.
needs_no_right_to_write() {
	local -a command=(setpriv --reuid 65534 --regid 65534 --clear-groups "${command[@]}")

	rm "$(queue 2 files)"
	(umask 022 && push size1)
	chmod a+x "$work" "$cluster"
	start
	wait_until 30 has_done 1
	gives_a_failed_job_back
	kill -TERM "$program"
	exits_with_0
}

pool_works() { # LANGUAGE
	local -a pipes

	build "$1"
	rm -f "$(queue 2 files)"
	start
	wait_until 30 test -e "$(queue 2 files)"
	runs_jobs_at_once
	gives_a_failed_job_back
	reports_a_failed_fsync
	survives_signals
	: >"$work/said"
	runs_jobs_at_once # so no worker has ended
	kill -TERM "$program"
	exits_with_0

	stops_during_a_job
	ends_with_its_queue
	loses_no_job_in_stops
	[ "$1" = java ] || expect_equal 0 "$(report failed)" "failures that the stops have caused"
	[ "$(id -u)" != 0 ] || needs_no_right_to_write
}

# Checks J43.
the_python_pool_works_as_printed() { pool_works python; }

# Checks J43.
the_go_pool_works_as_printed() { pool_works go; }

# Checks J43.
the_c_pool_works_as_printed() { pool_works c; }

# Checks J43.
the_java_pool_works_as_printed() { pool_works java; }

# Checks J43.
the_node_pool_works_as_printed() { pool_works js; }

# --- locks and values ---------------------------------------------------------------------------

takes_a_lock_and_replaces_a_value() { # LANGUAGE
	local token

	build "$1" "lock-$1"
	echo 6 >"$(mnt 2)/cache/release"
	hold first 2 release
	start
	wait_until 10 waiters_are 2 release 1
	stop_and_continue
	expect_equal 6 "$(cat "$(mnt 3)/cache/release")" "the value while the program waits for the lock"
	drop first
	exits_with_0

	token=$(event said token 2)
	[ "$token" -gt "$(token_of first)" ] || fail "the token $token is not above that of the former holder"
	hold next 3 release
	[ "$token" -lt "$(token_of next)" ] || fail "the token $token is not below that of the next holder"
	drop next
	expect_equal 7 "$(event said release 2)" "the value that the program has read"
	expect_equal 7 "$(cat "$(mnt 3)/cache/release")" "the value on another node"
}

the_python_lock_works_as_printed() { takes_a_lock_and_replaces_a_value python; }

the_go_lock_works_as_printed() { takes_a_lock_and_replaces_a_value go; }

the_c_lock_works_as_printed() { takes_a_lock_and_replaces_a_value c; }

# The reason for the fsync in the programs.
fsync_fails_if_the_token_is_that_of_another_holder() {
	trap '' TERM # the signal for the lost lock
	exec 9>>"$(lock 1 taken)"
	flock 9
	"$BUILD/coordctl" --socket "$cluster/node2/http.sock" lock break taken
	hold other 2 taken 9>&-
	wait_until 10 has_token 1 taken "$(token_of other)"
	expect_status 1 python3 -c 'import os; os.fsync(9)' 2>"$work/said"
	grep "Input/output error" "$work/said"
}

has_token() { [ "$(token "$1" "$2")" = "$3" ]; } # NODE NAME TOKEN

run_cases the_python_pool_works_as_printed the_go_pool_works_as_printed the_c_pool_works_as_printed \
	the_java_pool_works_as_printed the_node_pool_works_as_printed \
	the_python_lock_works_as_printed the_go_lock_works_as_printed the_c_lock_works_as_printed \
	fsync_fails_if_the_token_is_that_of_another_holder
