#!/usr/bin/env bash
# queue_fates.sh - the sender of a job can see what has become of it, and one bad job hurts only itself.
# shellcheck disable=SC2016 # inner shells expand their commands

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3

shows() { ctl_on 3 --json queue show "$1" "$2" | jq -e "$3"; } # QUEUE ID FILTER

texts() { ctl --json queue "$@" | jq -r '[.messages[].message] | join(" ")'; } # peek|dead|delayed QUEUE

texts_are() { [ "$(texts "$1" "$2")" = "$3" ]; } # peek|dead|delayed QUEUE TEXTS

attr_is() { [ "$(getfattr --absolute-names --only-values -n "user.coordfs.$2" "$(queue 2 "$1")")" = "$3" ]; } # QUEUE NAME VALUE

# --- one bad job hurts only itself ---------------------------------------------------------------------------------

a_mistyped_line_becomes_a_dead_letter_and_the_others_run() {
	local workers
	in_new_dir
	for workers in 1 2 3 8; do
		ctl queue set --max-deliveries 2 "typo$workers"
		ctl queue push "typo$workers" ecoh "echo a >>ran$workers" "echo b >>ran$workers"
		ctl queue run -n -j $workers "typo$workers" -- sh
		expect_equal "a b" "$(sort "ran$workers" | xargs)" "jobs that have run"
		wait_until 10 texts_are dead "typo$workers" ecoh
		ctl queue dead "typo$workers" | grep 'exit status 127 on .*ecoh: not found'
	done
}

many_mistyped_lines_in_a_row_hold_up_no_other() {
	in_new_dir
	ctl queue set --max-deliveries 2 typos
	seq -f 'ecoh %g' 40 | ctl queue push typos
	ctl queue push typos 'echo a >>ran' 'echo b >>ran'
	timeout $((20 * SLOW)) coordctl queue run -n typos -- sh
	lines_are ran "a b"
	wait_until 10 attr_is typos died 40
	ctl queue requeue typos
	ctl queue push typos true
	coordctl queue run -j 3 typos -- sh &
	wait_until 20 eval 'ctl queue push --wait -w $((20 * SLOW)) typos true && attr_is typos died 80'
}

a_worker_without_the_tool_leaves_the_jobs_to_others() {
	in_new_dir
	ctl queue set --max-deliveries 3 shared
	seq 60 | ctl queue push shared
	coordctl queue run shared -- sh -c 'touch "tried$COORDFS_MESSAGE"; no-such-tool' &
	wait_until 20 test -e tried20
	coordctl queue run shared -- sh -c 'echo >>ran' &
	ctl queue wait -w $((20 * SLOW)) shared
	has_lines ran 60
}

only_the_bad_line_of_a_batch_dies() {
	local limit
	in_new_dir
	for limit in 1 2; do
		ctl queue set --max-deliveries $limit "batch$limit"
		printf '%s\n' 1 2 bad 4 5 >"$(queue 2 "batch$limit")"
		until python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_RDONLY)
while lines := os.read(fd, 4096):
    if b"bad" in lines:
        os._exit(1)
    os.write(1, lines)' "$(queue 2 "batch$limit@batch@drain")" >>"done$limit"; do
			wait_until 10 attr_is "batch$limit" inflight 0
		done
		lines_are "done$limit" "1 2 4 5"
		wait_until 10 texts_are dead "batch$limit" bad
	done
}

failures_in_one_queue_do_not_delay_another() {
	in_new_dir
	ctl queue set --max-deliveries 0 low
	ctl queue push low bad
	ctl queue push high </dev/null
	coordctl queue run high/low -- sh -c 'echo "$COORDFS_MESSAGE" >>ran; [ "$COORDFS_QUEUE" = high ]' 2>said &
	wait_until 20 grep 'low: 5 jobs in a row have failed: pausing' said
	wait_until 10 attr_is high consumers 1 # although "low" has a job
	ctl queue push --wait high urgent
	grep -x urgent ran
}

# --- workers follow their queue ------------------------------------------------------------------------------------

workers_follow_the_name_and_jobs_their_queue() {
	local busy
	in_new_dir
	ctl queue push moved old
	coordctl queue run -1 --ttl "$SLOW" moved -- sh "$work/stubborn" &
	busy=$!
	has_begun
	coordctl queue run moved -- sh -c 'echo "$COORDFS_MESSAGE" >>ran' &
	wait_until 10 attr_is moved consumers 1
	mv "$(queue 2 moved)" "$(queue 2 moved.old)"
	ctl queue push moved.old stays
	ctl queue push --wait -w $((20 * SLOW)) moved new
	lines_are ran new
	touch go
	wait $busy
	[ ! -e signals ]
	wait_until 10 texts_are peek moved.old stays
}

a_pool_stays_whole_while_jobs_push_jobs() {
	in_new_dir
	: >began
	ctl queue push tree root
	timeout $((30 * SLOW)) coordctl queue run -n -j 3 tree -- sh -c 'if [ "$COORDFS_MESSAGE" = root ]; then
			until [ "$(getfattr --only-values -n user.coordfs.consumers "$0")" = 2 ]; do sleep 0.02; done
			exec coordctl queue push tree 1 2 3
		fi
		echo >>began
		until [ "$(wc -l <began)" = 3 ]; do sleep 0.05; done' "$(queue 2 tree)"
}

a_worker_that_will_end_does_not_wait_for_a_paused_queue() {
	ctl queue push resting job
	expect_status 1 ctl queue run -1 -d 1h resting -- false
	ctl queue pause resting
	timeout $((20 * SLOW)) coordctl queue run -n resting -- true
}

a_pool_takes_signals_as_one_worker_does() {
	local workers
	for workers in 1 3; do
		in_new_dir
		ctl queue push "signals$workers" job
		coordctl queue run -j $workers --grace 1h "signals$workers" -- sh -c "trap 'touch usr1' USR1; . '$work/stubborn'" &
		has_begun
		wait_until 10 attr_is "signals$workers" consumers $((workers - 1))
		kill -USR1 $!
		wait_until 10 test -e usr1
		attr_is "signals$workers" consumers $((workers - 1))
		kill $!
		wait_until 10 attr_is "signals$workers" consumers 0
		expect_failure comes_true 300 test -e signals
		touch go
		wait $!
	done
}

a_removed_job_has_time_to_clean_up() {
	local id
	in_new_dir
	id=$(push_id removed job)
	coordctl queue run -1 --ttl "$SLOW" removed -- sh -c 'trap "sleep 0.5; touch cleaned; exit 1" TERM
		echo $$ >pid
		while :; do sleep 0.05; done' &
	has_begun
	ctl_on 2 queue remove removed "$id"
	expect_status 125 wait $!
	[ -e cleaned ]
}

# --- the fate of a job ---------------------------------------------------------------------------------------------

a_push_waits_for_its_own_jobs() {
	in_new_dir
	ctl queue set --max-deliveries 1 own
	ctl queue push --delay 1h own true
	expect_status 2 ctl queue push -w 1 own true
	expect_status 124 ctl queue push --wait -w 0.1 own true
	coordctl queue run -j 2 own -- sh &
	ctl queue push --wait --unique k own true
	expect_status 1 ctl_on 2 queue push --wait own 'touch a' false 'touch b' 2>said
	grep '1 message has died' said
	ls a b
	ctl_on 3 queue push --wait --delay 0.2 own 'touch c'
	[ -e c ]
	ctl queue purge --delayed own
	ctl queue wait own 2>said
	grep '1 message has died before this wait' said
}

a_push_does_not_take_a_removed_dead_letter_for_done() {
	local pusher removal
	for removal in "pop hidden@dead" "purge --dead hidden"; do
		in_new_dir
		coordctl queue push --wait hidden slow bad 2>said &
		pusher=$!
		coordctl queue run -1 hidden -- sh "$work/stubborn" &
		has_begun
		expect_status 1 ctl queue run -1 --dead 1 hidden -- false
		wait_until 10 texts_are dead hidden bad
		# shellcheck disable=SC2086 # several words
		ctl queue $removal
		wait_until 10 texts_are dead hidden ""
		touch go
		expect_status 125 wait $pusher
		grep '1 message was removed or purged' said
	done
	# The dead letter of another push leaves no doubt while it is there.
	ctl queue push hidden false
	coordctl queue push --wait hidden true &
	wait_until 10 attr_is hidden depth 2
	ctl queue run -n --dead 1 hidden -- sh
	wait $!
}

a_push_does_not_take_a_removed_queue_for_done() {
	in_new_dir
	coordctl queue push --wait doomed job 2>said &
	wait_until 10 attr_is doomed depth 1
	rm "$(queue 2 doomed)"
	expect_status 125 wait $!
	grep doomed said
	coordctl queue push --wait away job 2>said &
	wait_until 10 attr_is away depth 1
	mv "$(queue 2 away)" "$(queue 2 away.old)"
	expect_status 125 wait $!
	grep away said
}

# passes ID STATE [LISTING]: waits until the job of the queue "drawn" is in this state, and notes the state.
passes() {
	wait_until 10 eval "{ ctl queue show drawn $1 || true; } | grep '^state: *$2'"
	[ $# = 2 ] || ctl queue "$3" drawn | grep -w "$1"
	echo "$2" >>states
}

a_job_passes_the_states_of_the_guides_drawing() {
	local id drawing=$SOURCE/docs/pictures/job.svg
	[ -e "$drawing" ] || skip "no manual"
	in_new_dir
	ctl queue set --backoff 1h --max-deliveries 2 --keep-results 1h drawn
	id=$(push_id drawn job)
	passes "$id" waiting peek
	coordctl queue run -1 drawn -- sh -c ". '$work/stubborn'; exit 3" &
	has_begun
	passes "$id" "in flight" workers
	touch go
	expect_status 3 wait $!
	passes "$id" delayed delayed
	ctl queue requeue drawn "$id"
	expect_status 3 ctl queue run -1 drawn -- sh -c 'exit 3'
	passes "$id" dead dead
	ctl queue requeue drawn
	ctl queue run -1 drawn -- true
	passes "$id" "done"
	ctl queue set --keep-results 0 drawn
	passes "$id" gone
	expect_equal "$(sort states)" "$(sed -n 's/.*class="state">\([^<]*\)<.*/\1/p' "$drawing" | sort)" "the states of the drawing"
}

a_job_is_shown_wherever_it_is() {
	local id long
	in_new_dir
	long=$(printf 'x%.0s' {1..3000})
	ctl queue set --max-deliveries 2 shown
	id=$(push_id --at 2090-01-31T05:00:00Z --unique k shown "$long")
	shows shown "$id" '.state == "delayed" and .due == 3789522000 and .unique == "k" and (.message | length) == 3000'
	ctl queue requeue shown "$id"
	shows shown "$id" '.state == "waiting" and .deliveries == 0'
	coordctl queue run -1 shown -- sh -c ". '$work/stubborn'; printf 'no \033[2J room\n' >&2; exit 3" &
	has_begun
	shows shown "$id" ".state == \"in_flight\" and .worker.command == \"sh\" and .worker.host == \"$(hostname)\""
	ctl queue show shown "$id" | grep "^state: *in flight for .* s: sh [0-9]* on $(hostname)"
	touch go
	expect_status 3 wait $!
	wait_until 10 shows shown "$id" '.state == "waiting" and .deliveries == 1 and (.reason | test("^exit status 3 on .* room$"))'
	expect_failure grep $'\033' <(ctl queue show shown "$id")
	expect_status 4 ctl queue run -1 shown -- sh -c 'exit 4'
	wait_until 10 shows shown "$id" '.state == "dead" and .deliveries == 2 and (.reason | startswith("exit status 4"))'
	ctl queue remove shown "$id"
	expect_status 1 ctl queue show shown "$id" >said
	grep '^state: *gone' said
	expect_status 2 ctl queue show shown first
}

each_message_has_its_own_reason() {
	local -a ids=()
	local i
	ctl queue set --max-deliveries 1 why
	for i in 0 1 2 3 4 5; do
		ids+=("$(push_id why same)")
	done
	expect_status 7 ctl queue run -1 why -- sh -c 'exit 7'
	post 1 /queue/pop '{"queue_name":"why"}'
	answers 200 .nacked post 1 /queue/nack "{\"queue_name\":\"why\",\"id\":\"${ids[1]}\",\"reason\":\"x$(printf 'ü%.0s' {1..200})\"}"
	post 1 /queue/pop '{"queue_name":"why"}'
	answers 200 .buried post 1 /queue/bury "{\"queue_name\":\"why\",\"id\":\"${ids[2]}\",\"reason\":\"<b>bad</b>\"}"
	expect_status 137 bash -c 'exec <"$0"; read -r job; kill -KILL $$' "$(queue 2 why)"
	post 1 /queue/pop '{"queue_name":"why","ttl":0.1,"worker":"web"}'
	wait_until 10 attr_is why died 5
	ctl queue set --timeout 0.1 why
	post 1 /queue/pop '{"queue_name":"why","worker":"slow"}'
	wait_until 10 attr_is why died 6
	ctl_on 3 restart
	shows why "${ids[0]}" '.reason | startswith("exit status 7 on ")'
	shows why "${ids[1]}" '.reason == "x" + "ü" * 159'
	shows why "${ids[2]}" '.reason == "<b>bad</b>"'
	shows why "${ids[3]}" '.reason | test("^bash on .* was killed$")'
	shows why "${ids[4]}" '.reason | test("^web on .* has not renewed")'
	shows why "${ids[5]}" '.reason | test("^slow on .* within the timeout")'
}

a_reason_of_release_0_2_0_is_shown() {
	local hash file
	touch "$(queue 1 older)"
	echo job >"$(queue 1 older@dead)"
	hash=$(ctl --json queue dead older | jq -r '.messages[0].hash')
	file=$(mnt 1)/cache/queue-failures/older/$(printf %03x $((0x${hash: -3} % 1024)))
	mkdir -p "${file%/*}"
	echo "0123456789abcdef exit status 8 on elm" >"$file"
	ctl queue dead older | grep -E ' job +-$'
	echo "$hash exit status 9 on elm: no room" >"$file"
	ctl queue dead older | grep 'exit status 9 on elm: no room$'
}

all_that_waits_for_its_time_is_in_one_list() {
	ctl queue push --delay 3h timed third
	ctl queue push --delay 1h timed first
	ctl queue push timed second now
	expect_status 1 ctl queue run -1 -d 2h timed -- false
	wait_until 10 texts_are delayed timed "first second third"
	seq 600 | ctl queue push --delay 4h timed
	ctl queue push --delay 1m timed next
	expect_equal "next first second third $(seq -s ' ' 600)" "$(texts delayed -c 1000 timed)" "the list"
}

a_purge_keeps_the_settings() {
	in_new_dir
	ctl queue set --max-deliveries 7 purged
	ctl queue push purged dead retried
	expect_status 1 ctl queue run -1 --dead 1 purged -- false
	expect_status 1 ctl queue run -1 -d 1h purged -- false
	ctl queue push --delay 1h --unique k purged delayed
	seq 1200 | ctl queue push purged
	answers 400 '.error != null' post 1 /queue/purge '{"queue_name":"purged","dead":true}'
	expect_status 2 ctl queue purge --dead --delayed purged
	expect_status 125 ctl queue purge purgd
	answers 400 ".message | endswith(\"use 'purged'\")" post 1 /queue/purge '{"queue_name":"purged@delayed"}'
	expect_equal "2 messages" "$(ctl_on 2 queue purge --delayed purged)" "delayed messages"
	ctl queue push --delay 1h --unique k purged delayed
	post 1 /queue/pop '{"queue_name":"purged"}'
	expect_equal "1201 messages" "$(ctl_on 3 queue purge purged)" "all messages"
	expect_equal "dead" "$(texts peek purged)$(texts delayed purged)$(texts dead purged)" "what is left"
	expect_equal "1 message" "$(ctl queue purge --dead purged)" "dead letters"
	texts_are dead purged ""
	attr_is purged max_deliveries 7
}

a_push_says_that_its_key_is_taken() {
	in_new_dir
	ctl queue push --unique k taken one
	ctl --json queue push --unique k taken two | jq -e .duplicate
	expect_no_output "what a script gets" sh -c 'coordctl queue push --unique k taken two 2>&1'
	script -qec 'coordctl queue push --unique k taken two' /dev/null </dev/null | grep 'nothing was added'
}

a_job_can_schedule_its_successor() {
	in_new_dir
	ctl queue set --free-key yes chain
	ctl queue push --unique tick chain 1
	ctl --json queue push --unique tick chain 9 | jq -e .duplicate
	ctl queue run -n chain -- sh -c 'echo "$COORDFS_MESSAGE" >>ran
		[ "$COORDFS_MESSAGE" = 4 ] || coordctl queue push --unique tick chain $((COORDFS_MESSAGE + 1))'
	lines_are ran "1 2 3 4"
}

# Node 3 is killed, and stays away. If it owned the queue, nobody would know that it had the message.
a_push_waits_through_a_restart_and_a_failover() {
	local pusher name=through
	in_new_dir
	until ctl_on 2 queue set --max-deliveries 1 $name && attr_is $name owner 2; do
		name+=x
	done
	coordctl queue push --wait $name lost good 2>said &
	pusher=$!
	wait_until 10 attr_is $name depth 2
	ctl restart
	api 3 /queue/pop --unix-socket "$cluster/node3/http.sock" -d "{\"queue_name\":\"$name\",\"ttl\":3600,\"worker\":\"far\"}"
	mc kill 3
	wait_until 60 attr_is $name died 1
	kill -0 $pusher
	ctl queue pop $name
	expect_status 1 wait $pusher
	grep '1 message has died' said
	ctl queue dead $name | grep 'far on .* has vanished'
}

run_cases \
	a_mistyped_line_becomes_a_dead_letter_and_the_others_run \
	many_mistyped_lines_in_a_row_hold_up_no_other \
	a_worker_without_the_tool_leaves_the_jobs_to_others \
	only_the_bad_line_of_a_batch_dies \
	failures_in_one_queue_do_not_delay_another \
	workers_follow_the_name_and_jobs_their_queue \
	a_pool_stays_whole_while_jobs_push_jobs \
	a_worker_that_will_end_does_not_wait_for_a_paused_queue \
	a_pool_takes_signals_as_one_worker_does \
	a_removed_job_has_time_to_clean_up \
	a_push_waits_for_its_own_jobs \
	a_push_does_not_take_a_removed_dead_letter_for_done \
	a_push_does_not_take_a_removed_queue_for_done \
	a_job_passes_the_states_of_the_guides_drawing \
	a_job_is_shown_wherever_it_is \
	each_message_has_its_own_reason \
	a_reason_of_release_0_2_0_is_shown \
	all_that_waits_for_its_time_is_in_one_list \
	a_purge_keeps_the_settings \
	a_push_says_that_its_key_is_taken \
	a_job_can_schedule_its_successor \
	a_push_waits_through_a_restart_and_a_failover
