#!/usr/bin/env bash
# typed_input.sh - durations, times, names and lists as people type them, through coordctl, files and HTTP.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

export TZ=CET-1CEST,M3.5.0,M10.5.0/3

post() { api 1 "$1" --unix-socket "$COORDFS_SOCKET" -d "$2"; } # PATH BODY

dues() { ctl --json queue delayed "$1" | jq -c '[.messages[].due] | unique'; } # QUEUE

# noted PROGRAM...: keeps its standard error, without the trace of the shell.
noted() { "$@" 2>"$work/said"; }

# says STATUS TEXT COMMAND...: the command ends with the status, and has the text on standard error.
says() {
	expect_status "$1" noted "${@:3}"
	grep -F -e "$2" "$work/said" || fail "not '$2': $(cat "$work/said")"
}

is_silent() { # STATUS COMMAND...
	expect_status "$1" noted "${@:2}"
	[ ! -s "$work/said" ] || fail "$(cat "$work/said")"
}

each_way_in_takes_the_same_forms() {
	ctl queue push --at '2090-01-31 7am' at job
	ctl queue push --at "$(LC_ALL=C date -d @3789525600)" at job
	answers 200 .id post /queue/push '{"queue_name":"at","message":"job","at":"2090-01-31 06:00 UTC"}'
	answers 400 '.message | test("a date and a zone")' post /queue/push '{"queue_name":"at","message":"job","at":"06:00"}'
	exec 3>"$(queue 1 at)"
	expect_failure setfattr -n user.coordfs.at -v 3789525600000 /dev/fd/3
	setfattr -n user.coordfs.at -v 2090-01-31T07:00+01:00 /dev/fd/3
	echo job >&3
	exec 3>&-
	expect_equal "[3789525600]" "$(dues at)" "when the jobs are due"
	answers 200 .id post /queue/push '{"queue_name":"set","message":"job"}'
	answers 200 .done post /queue/set '{"queue_name":"set","timeout":"1h30m"}'
	ctl queue set --backoff '90 minutes' set
	setfattr -n user.coordfs.max_backoff -v '1h 30m' "$(queue 1 set)"
	ctl --json queue list | jq -e '.queues[] | select(.name == "set") | [.timeout_ms, .backoff_ms, .max_backoff_ms] | unique == [5400000]'
	ctl queue list | grep -E '^MESSAGES .* MAX-DELIVERIES +TIMEOUT +MAX-DEPTH +QUEUE'
}

a_doubtful_time_is_refused_or_gets_a_warning() {
	says 2 'write 2030-01-31' coordctl queue push --at 01/02/2090 past job
	says 0 'is long past' coordctl queue push --at 2020-01-01 past job
	is_silent 0 coordctl queue push --at "$(date -Iseconds -d '1 minute ago')" past job
	expect_equal "job job" "$(paste -s -d ' ' "$(queue 1 past@peek)")" "jobs that are due"
}

a_time_without_quotes_makes_no_queue() {
	local before
	before=$(ls "$(mnt 1)/queues")
	says 2 "--at '2090-01-31 06:00'" coordctl queue push --at 2090-01-31 06:00 mails job
	says 2 "--at '2090-01-31 06:00 UTC'" coordctl queue push --at 2090-01-31 06:00 UTC mails job
	says 2 "--at '6:30 pm'" coordctl queue push --at=6:30 pm mails job
	says 2 "--at '18:30 EST'" coordctl queue push --at 18:30 EST mails job
	says 2 "--delay '10 minutes'" coordctl queue push --delay 10 minutes mails job
	says 2 "--delay '1h 30 min'" coordctl queue push -d 1h 30 min mails job
	says 2 "--timeout '10 minutes'" coordctl queue set --timeout 10 minutes
	expect_equal "$before" "$(ls "$(mnt 1)/queues")" "queues"
	is_silent 0 coordctl queue push --at 2090-01-31T06:00+01:00 JOBS 06:00
	is_silent 0 coordctl queue push --delay 10 -- minutes job
	is_silent 0 coordctl queue push --delay 10 minutes job # now the queue exists
}

# shellcheck disable=SC2016 # the command expands it
a_time_without_quotes_names_no_lock() {
	says 2 "--timeout '1 min'" coordctl lock run -w 1 min nightly true
	says 2 "--max-time '1h 30 min'" coordctl lock run --max-time 1h 30 min nightly -- true
	says 2 "--grace '1 min'" coordctl queue run -n --grace 1 min nightly true
	says 0 "warning: 'min' is taken as the NAME" coordctl lock run -w 1 min sh -c '[ "$COORDFS_LOCK" = min ]'
	is_silent 0 coordctl lock run -w 1 min -- sleep 0
	is_silent 0 coordctl lock run -w 1 -- min sleep 0
	is_silent 0 coordctl lock run -w 1 min true
}

a_path_is_no_name() {
	says 125 "is a path: give only the name of the queue, mails" coordctl queue pop -n "$(queue 1 mails)"
	says 125 "is a path: give only the name of the lock, build" coordctl lock run ./build -- true
	says 125 "use 'build'" coordctl lock run locks/build -- true
	says 125 "use 'mails'" coordctl queue push queues/mails job
	says 125 "$(mnt 1) is no socket" coordctl --socket "$(mnt 1)" lock list
}

a_list_may_end_its_lines_with_cr() {
	printf 'cat\r\rdog\r' | says 0 'line 2 is blank' coordctl queue push mac
	printf '\xef\xbb\xbffox\rowl' | is_silent 0 coordctl queue push mac
	expect_equal "cat,,dog,fox,owl" "$(paste -s -d , "$(queue 1 mac@drain)")" "jobs"
	printf 'cat\rdog\n' | says 0 'carriage return' coordctl queue push mac
	expect_equal $'cat\rdog' "$(ctl queue pop mac)" "the line that ends with LF"
	printf 'cat\rdog\r' | iconv -t UTF-16LE | says 125 'it is UTF-16' coordctl queue push mac
}

a_missing_queue_is_named_with_a_similar_one() {
	local verb
	ctl queue push thumbnails </dev/null
	# shellcheck disable=SC2086 # several words
	for verb in peek dead delayed requeue 'pop -n'; do
		says 1 "thumbnials: there is no such queue; did you mean 'thumbnails'?" coordctl queue $verb thumbnials
		is_silent 1 coordctl queue $verb thumbnails
	done
	for verb in wait pause resume; do
		says 125 "did you mean 'thumbnails'?" coordctl queue $verb thumbnials
		expect_equal 1 "$(wc -l <"$work/said")" "lines of the error"
		is_silent 0 coordctl queue $verb thumbnails
	done
	says 0 "did you mean 'thumbnails'?" coordctl queue run -n Thumb true
	says 0 'there is no such queue' coordctl queue run -n --jobs 3 other true
	expect_equal "coordctl: other: there is no such queue" "$(cat "$work/said")" "the message of three workers"
	is_silent 0 coordctl queue run -n thumbnails true
	coordctl queue run --jobs 3 thumbnials true 2>"$work/waiting" &
	wait_until 10 grep "did you mean 'thumbnails'?" "$work/waiting"
	ctl queue push --wait thumbnials job
	kill $!
	expect_equal 1 "$(wc -l <"$work/waiting")" "lines of workers that wait"
}

cluster_up 1
run_cases \
	each_way_in_takes_the_same_forms \
	a_doubtful_time_is_refused_or_gets_a_warning \
	a_time_without_quotes_makes_no_queue \
	a_time_without_quotes_names_no_lock \
	a_path_is_no_name \
	a_list_may_end_its_lines_with_cr \
	a_missing_queue_is_named_with_a_similar_one
