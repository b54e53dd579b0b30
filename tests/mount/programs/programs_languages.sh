#!/usr/bin/env bash
# programs_languages.sh - the programs of docs/reference/languages.md work as printed.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3

printed() { # LANGUAGE
	awk -v fence="\`\`\`$1" '$0 == fence { on = 1; next } /^```/ { on = 0 } on' "$SOURCE/docs/reference/languages.md"
}

has_jobs() { [ "$(cat "$(queue 3 files@peek)")" = "$1" ]; } # LINES

gives_a_failed_job_back() { # PID
	local jobs

	jobs=$(echo "$work/missing" && seq 20)
	echo "$jobs" >"$(queue 2 files)"
	wait_until 10 is_gone "$1"
	expect_status 1 wait "$1"
	wait_until 10 has_jobs "$jobs"
	expect_equal "$jobs" "$(timeout $((10 * SLOW)) head -n 21 "$(queue 3 files)" | sort -n)" "the jobs that are delivered again"
	rm "$(queue 3 files)"
}

# takes_a_lock_a_value_and_jobs COMMAND...: runs the program on node 1, and watches it from the other nodes.
takes_a_lock_a_value_and_jobs() {
	local program token

	echo 6 >"$(mnt 2)/cache/release"
	hold first 2 release
	(cd "$(mnt 1)" && exec "$@") >"$work/said" &
	program=$!
	wait_until 10 waiters_are 2 release 1
	expect_equal 6 "$(cat "$(mnt 3)/cache/release")" "the value while the program waits for the lock"
	drop first

	printf 123 >"$work/three"
	echo "$work/three" >"$(queue 2 files)"
	wait_until 10 told said "size 3"
	token=$(event said token 2)
	[ "$token" -gt "$(token_of first)" ] || fail "the token $token is not above that of the former holder"
	hold next 3 release
	[ "$token" -lt "$(token_of next)" ] || fail "the token $token is not below that of the next holder"
	drop next
	expect_equal 7 "$(event said release 2)" "the value that the program has read"
	expect_equal 7 "$(cat "$(mnt 3)/cache/release")" "the value on another node"

	gives_a_failed_job_back "$program"
}

# takes_jobs COMMAND...: the same for a program that is only a worker.
takes_jobs() {
	(cd "$(mnt 1)" && exec "$@") >"$work/said" &
	wait_until 30 test -e "$(queue 2 files)"
	printf 123 >"$work/three"
	echo "$work/three" >"$(queue 2 files)"
	wait_until 10 told said "size 3"
	gives_a_failed_job_back $!
}

the_python_program_works_as_printed() {
	printed python >"$work/example.py"
	flake8 "$work/example.py"
	takes_a_lock_a_value_and_jobs python3 "$work/example.py"
}

the_go_program_works_as_printed() {
	printed go >"$work/example.go"
	gofmt "$work/example.go" | diff "$work/example.go" -
	GOCACHE=$work/go-cache GOPATH=$work/go go build -o "$work/example-go" "$work/example.go"
	takes_a_lock_a_value_and_jobs "$work/example-go"
}

the_c_program_works_as_printed() {
	printed c >"$work/example.c"
	"${CC:-cc}" -Wall -Wextra -Werror -o "$work/example-c" "$work/example.c"
	takes_a_lock_a_value_and_jobs "$work/example-c"
}

the_java_worker_works_as_printed() {
	printed java >"$work/Worker.java"
	javac -Xlint -Werror "$work/Worker.java"
	takes_jobs java -XX:-UsePerfData -cp "$work" Worker
}

the_node_worker_works_as_printed() {
	printed js >"$work/example.js"
	takes_jobs node "$work/example.js"
}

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

run_cases the_python_program_works_as_printed the_go_program_works_as_printed the_c_program_works_as_printed \
	the_java_worker_works_as_printed the_node_worker_works_as_printed fsync_fails_if_the_token_is_that_of_another_holder
