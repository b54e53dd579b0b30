#!/usr/bin/env bash
# coordctl_surprises.sh - coordctl says so when it does less than, or something other than, a user would expect.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

messages() { ctl --json queue peek "$1" | jq -r '.messages[].message' | paste -s -d ' '; } # QUEUE

help_and_version_need_no_dashes() {
	local topic
	for topic in "" lock "lock run" cron "cron list" get; do
		# shellcheck disable=SC2086 # several words, or none
		expect_equal "$(coordctl $topic --help)" "$(coordctl help $topic)" "help $topic"
	done
	expect_equal "$(coordctl queue --help)" "$(coordctl queue help)" "queue help"
	expect_status 2 ctl help lock dance
	coordctl version | grep -x -F "$(coordctl --version)"
	ctl put help version
	expect_equal version "$(ctl get help)" "a value with these words"
}

options_behind_the_name_are_refused() {
	local late
	expect_status 2 ctl queue push late --whole <<<text 2>"$work/said"
	grep -F 'queue push: --whole comes before the name' "$work/said"
	for late in "--wait --results" "-0 --wait" "-w 60 --wait --json" "--wait -w60 --socket x"; do
		# shellcheck disable=SC2086 # several words
		expect_status 2 ctl queue push late $late <<<text
	done
	expect_status 1 ctl queue peek late
	ctl queue push late -- --whole
	ctl queue push late -n --whole
	expect_equal "--whole -n --whole" "$(messages late)" "the messages"
}

a_push_says_how_far_it_came() {
	ctl queue set --max-depth 2 lines
	seq 5 | expect_status 125 ctl queue push lines 2>"$work/said"
	grep 'messages pushed before this: 2$' "$work/said"
	ctl queue set --max-depth 1 words
	expect_status 125 ctl queue push words a b 2>"$work/said"
	grep 'messages pushed before this: 1$' "$work/said"
}

# As between a kill of coordd and its next start.
a_push_waits_for_a_node_that_is_started_again() {
	strace -o /dev/null -e inject=connect:error=ECONNREFUSED:when=1 coordctl queue push again once
	expect_equal once "$(messages again)" "the messages"
	expect_status 125 strace -o /dev/null -e inject=connect:error=ECONNREFUSED coordctl queue push again never 2>"$work/said"
	grep 'has died' "$work/said"
	expect_failure grep 'may have been pushed' "$work/said"
}

reports_wait_for_a_node_that_is_started_again() {
	local command
	for command in status members clients "lock list" "queue list" "token list"; do
		# shellcheck disable=SC2086 # several words
		strace -o /dev/null -e inject=connect:error=ECONNREFUSED:when=1 coordctl $command
	done
}

a_worker_with_n_outlasts_a_broken_connection() {
	ctl queue push idle </dev/null
	strace -o /dev/null -e inject=recvfrom:error=ECONNRESET:when=1 coordctl queue run -n idle -- true
	expect_status 125 strace -o /dev/null -e inject=recvfrom:error=ECONNRESET coordctl queue run -n idle -- true
}

a_push_without_an_answer_says_so() {
	expect_status 125 strace -o /dev/null -e inject=recvfrom:error=ECONNRESET coordctl queue push unanswered a b 2>"$work/said"
	grep 'the next 2 may have been pushed' "$work/said"
}

# libcurl sends a request again if a kept connection breaks, and reports only that the second connection was refused.
a_push_that_a_dead_node_has_got_stays_in_doubt_if_another_refuses_it() {
	in_new_dir
	coordctl --url "$(url 1)" queue push full job
	ctl queue set --max-depth 1 full
	python3 "$SOURCE/tests/mount/tools/dying_node.py" url &
	wait_until 10 test -s url
	seq 8193 >lines # one more than a request takes
	expect_status 125 coordctl --url "$(cat url),$(url 1)" queue push full <lines 2>said
	grep 'pushed before this: 8192; the next 1 may have been pushed too' said
	grep 'is full' said
}

a_push_that_is_sent_again_without_a_key_says_so() {
	in_new_dir
	python3 "$SOURCE/tests/mount/tools/dying_node.py" url --comes-back &
	python3 "$SOURCE/tests/mount/tools/dying_node.py" socket ./node.sock --comes-back &
	seq 8194 >lines
	wait_until 10 test -s socket -a -s url
	coordctl --socket "$(cat socket)" queue push again <lines 2>said
	grep 'messages 8193 to 8194 of this push may have been pushed twice' said
	coordctl --url "$(cat url)" queue push again <lines 2>said
	coordctl --url "$(url 1)" queue push once <lines 2>>said
	coordctl queue push once <lines 2>>said
	expect_no_output "the warnings" cat said
}

a_requeue_says_how_far_it_came() {
	ctl queue set --max-depth 2 round
	ctl queue push round@dead a b c
	expect_status 125 ctl queue requeue round 2>"$work/said"
	grep 'messages requeued before this: 2$' "$work/said"
}

a_listing_that_is_cut_says_so() {
	ctl queue push many a b c
	ctl queue peek -c 2 many 2>"$work/said"
	grep 'only the first 2 messages are listed' "$work/said"
	{
		ctl queue peek -c 3 many
		ctl queue list
		ctl lock list
	} 2>"$work/said"
	expect_failure grep 'are listed' "$work/said"
}

# Scripts tell the answer "no", which is 1, from a failure, which is 125.
each_cause_of_the_answer_no_alone_gives_1() {
	local dead waiting command
	ctl queue set --max-deliveries 1 empty
	dead=$(push_id --unique key keyed first)
	expect_status 1 ctl queue run -1 --dead 1 keyed -- false
	wait_until 10 ctl queue dead keyed
	waiting=$(push_id --unique key keyed second)
	ctl queue push --delay 1d postponed job
	ctl queue push paused job
	ctl queue pause paused
	ctl lock acquire --lease holder --ttl 1h held
	ctl lock acquire --lease other --ttl 1h another
	while read -r -u 3 -a command; do
		expect_status 1 ctl "${command[@]}"
		expect_status 125 coordctl --socket "$work/no-node" "${command[@]}"
	done 3<<-TABLE
		clients nobody
		lock run -n held true
		lock run -n --shared held true
		lock run -n --once-per day held true
		lock acquire -n --ttl 1h held
		lock renew --lease ended
		lock renew --lease ended held
		lock renew --lease other held
		lock release --lease ended
		lock release --lease ended held
		lock release --lease other held
		lock break free
		lock read free
		cron log missing
		cron run missing
		cron pause missing
		cron resume missing
		cron forget missing
		queue pop -n empty
		queue pop -n postponed
		queue pop -n paused
		queue run -1 -n empty true
		queue run -1 -n postponed true
		queue run -1 -n paused true
		queue peek empty
		queue dead empty
		queue delayed empty
		queue show empty $waiting
		queue remove empty $waiting
		queue skip empty
		queue requeue empty
		queue requeue keyed
		queue requeue keyed $dead
		queue requeue keyed $waiting
		queue delete missing
		get missing
		rm missing
		ls missing
		ls --prefix missing
		history missing
	TABLE
	ctl lock release --lease holder held
	ctl lock release --lease other another
}

cluster_up 1
run_cases \
	help_and_version_need_no_dashes \
	options_behind_the_name_are_refused \
	a_push_says_how_far_it_came \
	a_push_waits_for_a_node_that_is_started_again \
	reports_wait_for_a_node_that_is_started_again \
	a_worker_with_n_outlasts_a_broken_connection \
	a_push_without_an_answer_says_so \
	a_push_that_a_dead_node_has_got_stays_in_doubt_if_another_refuses_it \
	a_push_that_is_sent_again_without_a_key_says_so \
	a_requeue_says_how_far_it_came \
	a_listing_that_is_cut_says_so \
	each_cause_of_the_answer_no_alone_gives_1
