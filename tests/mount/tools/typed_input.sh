#!/usr/bin/env bash
# typed_input.sh - durations, times, names and lists as people type them, through coordctl, files and HTTP.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

export TZ=CET-1CEST,M3.5.0,M10.5.0/3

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
	answers 200 .id post 1 /queue/push '{"queue_name":"at","message":"job","at":"2090-01-31 06:00 UTC"}'
	answers 400 '.message | test("lacks a date or a zone")' post 1 /queue/push '{"queue_name":"at","message":"job","at":"06:00"}'
	exec 3>"$(queue 1 at)"
	expect_failure setfattr -n user.coordfs.at -v 3789525600000 /dev/fd/3
	setfattr -n user.coordfs.at -v 2090-01-31T07:00+01:00 /dev/fd/3
	echo job >&3
	exec 3>&-
	expect_equal "[3789525600]" "$(dues at)" "when the jobs are due"
	answers 200 .id post 1 /queue/push '{"queue_name":"set","message":"job"}'
	answers 200 .done post 1 /queue/set '{"queue_name":"set","timeout":"1h30m"}'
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

# A user of coordctl has typed no field and no route of the HTTP API.
a_refusal_says_what_is_wrong_in_the_words_of_coordctl() {
	ctl put dir/value x
	says 125 "dir: the key is a directory, not a value: list it with 'coordctl ls'" coordctl get dir
	says 1 "none: there is no value with that key" coordctl rm none
	says 1 "none: there is no queue of that name" coordctl queue delete none
	says 125 "the key is empty" coordctl get ''
	says 125 "the key begins with a slash" coordctl put /dir/value x
	says 125 "the key ends with a slash" coordctl rm dir/
	says 125 "the key has two slashes in a row" coordctl get dir//value
	says 125 "the key has . or .. as a part" coordctl get dir/../value
	says 125 "the key has a part that is too long" coordctl get "$(printf %256d 0)"
	says 125 "the name of the queue is empty" coordctl queue push '' job
	says 125 "the name of the queue has a slash: use 'a-b'" coordctl queue push a/b job
	says 125 "the name of the queue has a slash: use ''key''" coordctl queue push "queues/'key'" job
	says 125 "the name of the queue ends with @dead" coordctl queue requeue a@dead
	says 125 "the name of the lock is too long" coordctl lock run "$(printf %256d 0)" true
	says 125 "--delay, --at and --unique do not go with dead letters" coordctl queue push --unique k a@dead job
	answers 400 '.message | startswith("\u0027ttl\u0027 is too short: give")' post 1 /queue/pop '{"queue_name":"a","ttl":0.001}'
	answers 400 '.message | startswith("\u0027key\u0027 is not a string")' post 1 /cache/read '{"key":1}'
	answers 400 '.message | startswith("\u0027key\u0027 is missing")' post 1 /cache/read '{}'
	answers 409 '.message | endswith("/cache/list")' post 1 /cache/read '{"key":"dir"}'
}

# The page is made from the same tables by other code.
explain_agrees_with_the_index_by_message() {
	local page=$SOURCE/docs/reference/problems.md name
	# shellcheck disable=SC2016 # the quotes of Markdown
	sed -n 's/^| `\([a-z_.]*\)` |.*/\1/p' "$page" | diff - <(coordctl --complete explain '' | cut -f 2)
	for name in disk_full disk.space raft.two_leaders raft.contradiction; do
		tr -d '`' <"$page" | grep "^| $name |" >"$work/row"
		grep -i -F -e "| $(ctl --json explain $name | jq -r '"\(.level) | \(.cause). | \(.remedy)."' | tr -d '`')" "$work/row"
	done
	coordctl --socket "$work/none" explain CoordfsDiskLow | grep -x 'remedy: make room on that disk.*'
	coordctl explain 'coordd: cannot listen on n1:7101: Address already in use' | grep '^remedy: find the other program'
	coordctl explain 'coordd: /d/log/1.seg: offset 9: record of kind 7, which this release does not know' | grep '^remedy: install'
	coordctl explain 'coordd: the log has an entry of a newer release' | grep '^remedy: install'
	coordctl explain 'coordd: /d: there is no log here' | grep '^remedy: check the disk, and replace the node'
	for name in crash 'coordd: crash: SIGSEGV, address 0x8'; do
		coordctl explain "$name" | grep '^remedy: report it'
	done
	says 1 "did you mean 'session.lost'?" coordctl explain session_lost
	says 1 "problems.md lists them" coordctl explain raft.elected
}

has_workers() { [ "$(ctl --json queue workers "$1" | jq -c '[.total, .running]')" = "$2" ]; } # QUEUE [TOTAL,RUNNING]

the_workers_of_queues_are_listed() {
	local id busy idle
	id=$(ctl --json queue push busy job | jq -r .id)
	ctl queue set --max-depth 5 'id le'
	ctl queue set --max-depth 5 unread
	coordctl queue run busy -- sleep 600 &
	busy=$!
	coordctl queue run 'id le' -- true &
	idle=$!
	wait_until 10 has_workers busy '[1,1]'
	wait_until 10 has_workers 'id le' '[1,0]'
	coordctl --url "$(url 1)" queue workers busy | grep -E " $busy +\S+ +$id +\S+s +busy\$"
	ctl queue workers >"$work/all"
	grep -E " $id +\S+s +busy\$" "$work/all"
	grep -E " $idle +\S+ +- +\S+s +\"id le\"\$" "$work/all"
	ctl --json queue workers | jq -e -s 'map(.queue) | contains(["busy", "id le"]) and (contains(["unread"]) | not)'
	expect_equal 1 "$(ctl queue workers unread | wc -l)" "lines without a worker"
	says 125 "there is no such queue; did you mean 'busy'?" coordctl queue workers bussy
	kill $busy $idle
}

joined_lists_get_a_warning() {
	printf '\xef\xbb\xbf%s\r\n' cat dog | says 0 'line 2 begins with a byte order mark' coordctl queue push joined
	expect_equal $'cat,\xef\xbb\xbfdog' "$(paste -s -d , "$(queue 1 joined@drain)")" "jobs"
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
	a_refusal_says_what_is_wrong_in_the_words_of_coordctl \
	explain_agrees_with_the_index_by_message \
	the_workers_of_queues_are_listed \
	joined_lists_get_a_warning \
	a_list_may_end_its_lines_with_cr \
	a_missing_queue_is_named_with_a_similar_one
