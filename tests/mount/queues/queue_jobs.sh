#!/usr/bin/env bash
# queue_jobs.sh - delays, backoff, unique keys, pause, wait, single messages, parallel workers, priorities and hung
# workers, each through coordctl, files and HTTP.
# shellcheck disable=SC2016 # inner shells expand their commands

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3 --worry-after 1s

attr() { getfattr --absolute-names --only-values -n "user.coordfs.$2" "$1"; } # FILE NAME

attr_is() { [ "$(attr "$1" "$2")" = "$3" ]; } # FILE NAME VALUE

set_attr() { setfattr -n "user.coordfs.$2" -v "\"$3\"" "$1"; } # FILE NAME VALUE

ids() { ctl --json queue "$@" | jq -r '[.messages[].id] | join(" ")'; } # peek|dead|delayed NAME

# is_later MS BEGIN: fails unless so much time has passed.
is_later() { [ $(($(now_ms) - $2)) -ge "$1" ] || fail "after $(($(now_ms) - $2)) ms, and not $1"; }

a_delayed_job_comes_at_its_time_and_holds_up_no_other() {
	local begin id
	ctl queue push --delay 1h later 'in an hour'
	ctl queue push --at '2090-01-31T06:00:00+01:00' later 'in 2090'
	ctl queue push --at 2020-01-01 later now
	ctl queue push --at 2090-01-31T05:00:00.250Z exact x
	ctl queue push --delay 2d exact y
	answers 200 .id post 1 /queue/push '{"queue_name":"exact","message":"z","delay":"3600"}'
	ctl --json queue delayed exact |
		jq -e '.messages | .[2].due == 3789522000.25 and ((.[1].due - now) / 3600 | round) == 48 and length == 3'
	expect_equal now "$(cat "$(queue 2 later@peek)")" "what waits"
	expect_equal $'in an hour\nin 2090' "$(cat "$(queue 2 later@delayed)")" "what is delayed"
	expect_equal 2 "$(attr "$(queue 2 later)" delayed)" "the count"
	expect_equal 3789522000 "$(ctl --json queue delayed later | jq '.messages[1].due')" "the time"
	ctl queue list | grep '^1+2 .* later$'
	expect_equal later "$(cd "$(mnt 3)/queues" && echo later*)" "the listing"
	expect_equal now "$(ctl queue pop -n later)" "the first job"
	expect_status 1 ctl queue pop -n later
	begin=$(now_ms)
	id=$(push_id --delay 0.5 later soon)
	expect_equal "$id soon" "$(ctl_on 3 queue run -1 later -- sh -c 'echo "$COORDFS_ID $COORDFS_MESSAGE"')" "the delayed job"
	is_later 500 "$begin"
	mv "$(queue 1 later)" "$(queue 1 renamed)"
	expect_equal 2 "$(wc -l <"$(queue 2 renamed@delayed)")" "delayed jobs of the renamed queue"
	rm "$(queue 1 renamed)"
	touch "$(queue 1 renamed)"
	expect_no_output "delayed jobs of a new queue" cat "$(queue 1 renamed@delayed)"
}

a_descriptor_has_a_delay_and_a_key_of_its_own() {
	local file
	file=$(queue 1 written)
	exec 3>"$file"
	set_attr /dev/fd/3 delay 3600
	printf 'a\nb\n' >&3
	echo plain >"$file"
	ctl restart
	set_attr /dev/fd/3 unique k
	echo first >&3
	echo second >&3
	expect_failure env printf 'two\nlines\n' >&3
	set_attr /dev/fd/3 unique ''
	set_attr /dev/fd/3 at 1
	echo past >&3
	expect_failure set_attr /dev/fd/3 delay soon
	expect_failure set_attr "$file" delay 1
	set_attr /dev/fd/3 delay 3600
	exec 3>&-
	echo after >"$file"
	expect_equal "a b first" "$(paste -s -d ' ' "$file@delayed")" "delayed jobs"
	expect_equal "plain past after" "$(paste -s -d ' ' "$file@peek")" "other jobs"
}

bad_delays_and_keys_are_refused() {
	local fields
	expect_status 2 ctl queue push --at 2030-02-30 bad x
	expect_status 2 ctl queue push --at tomorrow bad x
	expect_status 2 ctl queue push --at 12:00 --delay 1 bad x
	expect_status 2 ctl queue push --at '9999-12-31 23:59' bad x
	expect_status 2 ctl queue push bad --delay 10m x
	expect_status 2 ctl queue push bad x --delay 10m
	expect_status 2 ctl queue push bad x y --unique=k
	ctl queue push words -- x --at
	ctl queue push -- words --at
	ctl queue push words -d -- --at
	expect_equal "x --at --at -d -- --at" "$(paste -s -d ' ' "$(queue 1 words@peek)")" "words behind --"
	answers 400 '.error == "unknown_field"' post 1 /queue/push '{"queue_name":"bad","message":"x","run_at":1900000000}'
	expect_status 2 ctl queue push --unique k bad x y
	expect_status 2 ctl queue push --unique k bad <<<$'x\ny'
	expect_status 125 ctl queue push --unique '' bad x
	for fields in '"delay":-1' '"at":1900000000000' '"at":1,"delay":1' "\"unique\":\"$(printf %0256d 0)\""; do
		answers 400 '.error == "bad_field"' post 1 /queue/push "{\"queue_name\":\"bad\",\"message\":\"x\",$fields}"
	done
	answers 400 '.error == "bad_field"' post 1 /queue/push '{"queue_name":"bad@dead","message":"x","delay":1}'
	[ ! -e "$(queue 1 bad)" ]
}

a_key_is_in_a_queue_once() {
	local id
	id=$(push_id --unique report keyed one)
	expect_equal "$id" "$(push_id --unique report keyed two)" "the id for the second push"
	answers 200 ".id == \"$id\"" post 1 /queue/pop '{"queue_name":"keyed"}'
	answers 200 '.duplicate' post 1 /queue/push '{"queue_name":"keyed","message":"three","unique":"report"}'
	answers 200 .acked post 1 /queue/ack "{\"queue_name\":\"keyed\",\"id\":\"$id\"}"
	ctl queue wait keyed
	ctl_on 2 queue push --unique report keyed four
	expect_equal four "$(cat "$(queue 3 keyed@peek)")" "the queue"
}

a_failing_shell_worker_backs_off() {
	local begin
	ctl queue set --backoff 0.2 --max-deliveries 3 shaky
	expect_equal 0.200 "$(attr "$(queue 2 shaky)" backoff)" "the backoff"
	echo job >"$(queue 1 shaky)"
	begin=$(now_ms)
	for _ in 1 2 3; do
		expect_status 1 timeout $((20 * SLOW)) bash -c 'while read -r job; do exit 1; done <"$0"' "$(queue 2 shaky)"
	done
	is_later 600 "$begin"
	wait_until 10 attr_is "$(queue 2 shaky)" died 1
}

the_delay_of_a_worker_replaces_the_backoff() {
	ctl queue set --backoff 1h hurried
	ctl queue push hurried job
	expect_status 1 ctl queue run -1 -d 0.1 hurried -- false
	expect_equal job "$(ctl queue pop -w $((10 * SLOW)) hurried)" "the retry"
}

a_worker_that_will_end_waits_for_retries_and_not_for_reminders() {
	in_new_dir
	ctl queue set --backoff 0.1 retried
	ctl queue push --delay 1h retried reminder
	ctl queue push retried job
	ctl queue run -n retried -- sh -c 'echo "$COORDFS_DELIVERIES" >>tries; [ "$COORDFS_DELIVERIES" = 3 ]'
	lines_are tries "1 2 3"
}

a_paused_queue_takes_pushes_and_lets_jobs_finish() {
	local id
	in_new_dir
	expect_status 125 ctl queue pause paused
	id=$(push_id paused one)
	post 1 /queue/pop '{"queue_name":"paused"}'
	ctl queue pause paused
	echo two >"$(queue 2 paused)"
	head -n 1 "$(queue 3 paused)" >got &
	answers 200 .acked post 1 /queue/ack "{\"queue_name\":\"paused\",\"id\":\"$id\"}"
	wait_until 10 attr_is "$(queue 2 paused)" consumers 1
	expect_status 1 ctl queue pop -n paused
	expect_equal 1 "$(attr "$(queue 2 paused)" paused)" "the attribute"
	[ ! -s got ]
	ctl queue resume paused
	wait $!
	lines_are got two
	set_attr "$(queue 2 paused)" paused 1
	ctl_on 2 queue list | grep ' paused .* paused$'
}

waits_answered() { api "$1" /metrics --unix-socket "$cluster/node$1/http.sock" | awk '/_count\{path="\/queue\/wait"/ { n = $2 } END { print n + 0 }'; } # NODE

has_answered_a_wait() { [ "$(waits_answered "$1")" -gt "$2" ]; } # NODE THE-NUMBER-BEFORE

a_wait_ends_with_the_last_job_and_tells_of_deaths() {
	local waiter before
	in_new_dir
	expect_status 125 ctl queue wait fanned
	ctl queue push fanned </dev/null
	ctl_on 2 queue wait fanned
	ctl queue set --max-deliveries 1 fanned
	ctl queue push --delay 0.3 fanned good
	expect_status 124 ctl_on 2 queue wait -w 0.05 fanned
	coordctl queue run fanned -- sh -c '[ "$COORDFS_MESSAGE" = good ] && touch finished' &
	ctl_on 3 queue wait fanned
	[ -e finished ]
	ctl queue pause fanned
	ctl queue push fanned bad
	exec 3<"$(queue 3 fanned@wait)"
	before=$(waits_answered 2)
	coordctl --socket "$cluster/node2/http.sock" queue wait fanned &
	waiter=$!
	wait_until 10 has_answered_a_wait 2 "$before" # the first request tells how many have died so far
	ctl_on 2 restart
	ctl queue resume fanned
	expect_status 1 wait $waiter
	expect_equal 1 "$(cat <&3)" "deaths since the open"
	expect_equal 0 "$(cat "$(queue 3 fanned@wait)")" "deaths since a later open"
}

a_message_has_one_id() {
	local id other
	follow ids 2
	ctl queue set --max-deliveries 2 --backoff 0.01 single
	id=$(push_id --delay 1h single job)
	expect_equal "$id" "$(ids delayed single)" "the delayed job"
	ctl queue requeue single "$id"
	expect_equal "$id" "$(ids peek single)" "the waiting job"
	expect_equal "$id" "$(bash -c 'exec <"$0"; read -r job; getfattr --only-values -n user.coordfs.id /dev/stdin; exit 1' "$(queue 2 single)" || true)" "the job in flight"
	expect_status 1 ctl_on 2 queue run -1 single -- false
	other=$(push_id single other)
	ctl queue run -n --dead 3 single -- sh -c 'exit 3'
	wait_until 10 saw ids ".event == \"queue.dead_letter\" and .id == $id"
	expect_equal "$id $other" "$(ids dead single)" "the dead letters"
	expect_equal "1 message" "$(ctl queue requeue single "$other")" "the answer"
	set_attr "$(queue 2 single)" requeue all
	wait_until 10 attr_is "$(queue 1 single)" depth 2
	expect_equal "$other $id" "$(ids peek single)" "the requeued jobs"
	answers 200 "[.messages[].id] == [\"$id\"]" post 1 /queue/peek "{\"queue_name\":\"single\",\"after\":\"$other\"}"
	expect_status 1 ctl queue requeue single "$id" "$other" 2>"$work/said"
	grep 'single: cannot requeue 2 messages: .* no dead or delayed message with such an id' "$work/said"
	ctl queue remove single "$id"
	expect_status 1 ctl queue remove single "$id" 2>"$work/said"
	grep 'single: cannot remove 1 message: the queue has no such id' "$work/said"
	set_attr "$(queue 1 single)" remove "$other"
	expect_failure set_attr "$(queue 1 single)" remove "$other"
	expect_failure set_attr "$(queue 1 single)" remove all
	expect_equal 0 "$(attr "$(queue 1 single)" depth)" "the depth"
}

a_requeue_does_what_it_says() {
	local fields
	in_new_dir
	ctl queue push --unique k revived first
	ctl queue push revived second
	ctl queue run -n --dead 1 revived -- false
	for fields in '"message_id":"5"' '"id":null' '"ids":null'; do
		answers 400 '.error == "bad_field"' post 1 /queue/requeue "{\"queue_name\":\"revived\",$fields}"
	done
	ctl queue push --unique k revived again
	expect_status 1 ctl queue requeue revived >said 2>&1
	grep "^1 message$" said
	grep "same key as 1 dead letter: not requeued" said
	expect_failure set_attr "$(queue 1 revived)" requeue all 2>said
	grep "File exists" said
	expect_equal first "$(cat "$(queue 1 revived@dead@peek)")" "the dead letters"
	expect_equal "again second" "$(paste -s -d ' ' "$(queue 1 revived@peek)")" "the queue"
	expect_status 1 ctl queue run -1 --dead 1 revived -- false
	ctl queue set --max-depth 1 revived
	expect_failure set_attr "$(queue 1 revived)" requeue all 2>said
	grep "No space left" said
}

removing_a_job_in_flight_ends_its_command() {
	local id
	in_new_dir
	id=$(push_id cancelled job)
	coordctl queue run -n --ttl "$SLOW" cancelled -- sh -c 'echo $$ >pid; exec sleep 1000' 2>said &
	has_begun
	ctl_on 2 queue remove cancelled "$id"
	wait $!
	is_gone "$(cat pid)"
	grep "message $id was lost or removed" said
}

all_are_gone() { # FILE OF PIDS
	local pid

	while read -r pid; do
		is_gone "$pid" || return 1
	done <"$1"
}

parallel_workers_run_at_once_and_end_together() {
	local signal
	in_new_dir
	seq 5 | ctl queue push pool
	for signal in TERM KILL; do
		: >pids
		coordctl queue run -j 3 pool -- sh -c 'echo $$ >>pids; exec sleep 1000' &
		wait_until 10 has_lines pids 3
		expect_equal 3 "$(attr "$(queue 2 pool)" inflight)" "jobs in flight"
		kill -$signal $!
		expect_status $((128 + $(kill -l $signal))) wait $!
		wait_until 10 all_are_gone pids
		wait_until 20 attr_is "$(queue 2 pool)" inflight 0
	done
	expect_status 127 ctl queue run -j 8 pool -- ./missing
	wait_until 20 attr_is "$(queue 2 pool)" inflight 0
	ctl queue run -j 3 -n --line pool -- cat | sort >finished
	lines_are finished "1 2 3 4 5"
}

the_first_queue_that_has_a_job_is_served() {
	in_new_dir
	ctl queue run -n high/low -- true 2>&1 | grep "none of these exists"
	ctl queue push low l1 l2
	ctl queue push high h1
	coordctl queue run high/normal/low -- sh -c 'echo "$COORDFS_QUEUE:$COORDFS_MESSAGE" >>order
		[ "$COORDFS_MESSAGE" != l1 ] || coordctl queue push high h2' &
	wait_until 10 lines_are order "high:h1 low:l1 high:h2 low:l2"
	wait_until 10 attr_is "$(queue 2 low)" consumers 1
	echo n1 >"$(queue 2 normal)" # it did not exist so far
	wait_until 10 lines_are order "high:h1 low:l1 high:h2 low:l2 normal:n1"
	echo l3 >"$(queue 3 low)"
	wait_until 10 lines_are order "high:h1 low:l1 high:h2 low:l2 normal:n1 low:l3"
}

status_has() { ctl_on "$1" status | grep -A 1 "$2" | grep "$3"; } # NODE LINE THE-NEXT-ONE

# Checks J17.
a_hung_worker_is_named() {
	local node reader
	ctl queue push hung 1 2 3
	ctl queue push stuck 1 2
	ctl queue push behind 1
	ctl queue push last 1
	coordctl queue run hung/behind -- sleep 600 &
	coordctl queue run -j 2 last -- sleep 600 &
	bash -c 'exec <"$0"; read -r job; sleep 600 </dev/null; :' "$(queue 2 stuck)" &
	reader=$!
	for node in 1 2 3; do
		wait_until 20 status_has $node '^! queue hung: nothing completes: 2 messages wait' "worker is sleep, pid [0-9]*, on $(hostname)"
		wait_until 20 status_has $node '^! queue stuck: nothing completes: 1 message waits' "worker is bash, pid $reader, on "
		wait_until 20 status_has $node '^- job last: a worker on .* has had message' "worker is sleep, pid [0-9]*, on $(hostname)"
		wait_until 20 status_has $node '^! queue behind: its workers finish no job' 'busy with other queues'
	done
	answers 200 '.workers | length == 1 and .[0].command == "bash" and .[0].age >= 1' \
		post 1 /queue/workers '{"queue_name":"stuck"}'
	pkill -P "$reader" # the end of the case kills only the shell
}

run_cases \
	a_delayed_job_comes_at_its_time_and_holds_up_no_other \
	a_descriptor_has_a_delay_and_a_key_of_its_own \
	bad_delays_and_keys_are_refused \
	a_key_is_in_a_queue_once \
	a_failing_shell_worker_backs_off \
	the_delay_of_a_worker_replaces_the_backoff \
	a_worker_that_will_end_waits_for_retries_and_not_for_reminders \
	a_paused_queue_takes_pushes_and_lets_jobs_finish \
	a_wait_ends_with_the_last_job_and_tells_of_deaths \
	a_message_has_one_id \
	a_requeue_does_what_it_says \
	removing_a_job_in_flight_ends_its_command \
	parallel_workers_run_at_once_and_end_together \
	the_first_queue_that_has_a_job_is_served \
	a_hung_worker_is_named
