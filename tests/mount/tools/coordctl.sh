#!/usr/bin/env bash
# coordctl.sh - the command line client runs a command only while it holds the lock or the message.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

# coordctl ends its command when the node has stood still for about a third of this time.
TTL=8s

ctl() { # NODE ARGUMENT...
	local node=$1
	shift
	"$BUILD/coordctl" --socket "$cluster/node$node/http.sock" "$@"
}

# busy PATTERN COUNT ARGUMENT...: as ctl 1, but the node refuses the first COUNT requests that match PATTERN.
busy() {
	local node status=0 child=(setpriv --pdeathsig KILL) # of a shell that is killed when the case fails
	rm -f "$work"/busy.sock*
	"${child[@]}" python3 "$SOURCE/tests/mount/tools/busy_node.py" "$work/busy.sock" "$cluster/node1/http.sock" "$1" "$2" &
	node=$!
	wait_until 10 test -S "$work/busy.sock"
	"${child[@]}" "$BUILD/coordctl" --socket "$work/busy.sock" "${@:3}" || status=$?
	kill $node
	return $status
}

# begin NODE LOCK [COMMAND]: starts `coordctl lock run` in the background, and sets $runner to its pid, $command to
# that of its command, and $child to that of a child in the same process group. The command ignores SIGTERM, and exits
# with 3 after SIGUSR1.
begin() {
	rm -f "$work/pids"
	# shellcheck disable=SC2016 # the inner shell expands it
	"$BUILD/coordctl" --socket "$cluster/node$1/http.sock" lock run "$2" -- \
		bash -c 'trap "" TERM; trap "exit 3" USR1; sleep 1000 & echo $$ $! >"$1.new"; mv "$1.new" "$1"; '"${3:-wait}" \
		bash "$work/pids" 2>"$work/said" &
	runner=$!
	wait_until 10 test -e "$work/pids"
	read -r command child <"$work/pids"
}

# A killed process executes nothing more, even if it takes a moment to end.
is_dead() { is_gone "$1" || grep -qs '^SigPnd:.*[13579bdf]..$' "/proc/$1/status" || is_gone "$1"; }

both_are_dead() { is_dead "$command" && is_dead "$child"; }

# The command must be dead by the time that another node gets the lock.
the_next_finds_it_dead() { # NODE LOCK
	export -f is_gone is_dead both_are_dead
	command=$command child=$child flock -w $((30 * SLOW)) "$(lock "$1" "$2")" bash -c both_are_dead
}

# Checks L19.
a_command_has_the_lock_while_it_runs() {
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_status 7 ctl 1 lock run held -- sh -c '
		flock -n "$1" true && exit 99
		[ "$COORDFS_TOKEN" = "$(getfattr -n user.coordfs.token --only-values "$1")" ] || exit 98
		[ "$COORDFS_LOCK" = held ] || exit 97
		exit 7' sh "$(lock 2 held)"
	flock -w $((5 * SLOW)) "$(lock 2 held)" true
	expect_status 143 ctl 1 lock run held -- sh -c 'kill $$'
	expect_status 127 ctl 1 lock run held -- "$work/none"
	expect_status 126 ctl 1 lock run held -- "$work"
	expect_status 2 ctl 1 lock run held
	expect_status 2 "$BUILD/coordctl" --socket "$work/none" --cluster "$(mnt 2)" lock run held true
	expect_status 2 "$BUILD/coordctl" --cluster "$(mnt 2)" --socket "$work/none" lock run held true
	COORDFS_SOCKET=$work/none "$BUILD/coordctl" --cluster "$(mnt 2)" lock run held true
}

who_is_in_the_way_is_respected() {
	hold other 2 busy
	expect_status 1 ctl 1 lock run -n busy true 2>"$work/holder"
	grep -E "^coordctl: busy is held by $(id -un) on node 2, mount_locker ${process[other]}, since .*[0-9]:[0-9]{2}$" "$work/holder"
	expect_status 0 ctl 1 lock run -n -E 0 busy true 2>"$work/holder"
	expect_failure grep 'is held by' "$work/holder"
	expect_status 5 ctl 1 lock run -w .2 -E 5 busy true
	expect_status 5 busy /lock/status 1 lock run -n -E 5 busy true 2>"$work/holder"
	grep '^coordctl: busy is held$' "$work/holder"
	drop other
	ctl 1 lock run -w 3e1 --ttl 10s busy true
	hold other 2 busy -s
	ctl 1 lock run -s -n busy true
	drop other
}

# The message has what would end the line and clear the screen.
others_learn_who_has_the_lock_and_why() {
	local holder waiter why='"OPS-17\u000a\u001b[2J"'
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" lock run --message $'OPS-17\n\e[2J' why -- sleep 1000 &
	holder=$!
	wait_until 10 holders_are 2 why 1
	expect_status 1 ctl 2 lock run -n why true 2>"$work/holder"
	grep "^coordctl: why is held by $(id -un) on node 1, sleep $holder, since " "$work/holder" | grep -F ": $why"
	ctl 2 lock list | grep " why$" | grep -F " ($(id -un): $why) "
	ctl 2 lock list | head -n 1 | grep -Ex 'SINCE +HOST +HELD BY +WAITING +LOCK' # scripts count the columns
	script -qefc "$BUILD/coordctl --socket $cluster/node2/http.sock lock run why true" "$work/terminal" </dev/null &
	waiter=$!
	wait_until 10 grep "^coordctl: waiting: why is held by $(id -un) .*OPS-17" "$work/terminal"
	kill $holder
	wait $waiter
}

# at_noon COMMAND...: runs it in a time zone where this test has begun five minutes after noon, so that no hour ends
# meanwhile. All calls use the same zone: in another one, hours and days begin at other times.
west_min=$((($(date -u +'%-H * 60 + %-M') + 12 * 60 - 5) % (24 * 60)))
at_noon() { TZ="DAY$((west_min / 60)):$((west_min % 60))" "$@"; }

once() { at_noon ctl "$1" lock run --once-per "$2" once -- "${@:3}"; } # NODE PERIOD COMMAND...

# A job is as short as can be, and the others ask while it runs, or later, as if their clocks were slow.
# Checks L23.
a_job_is_done_once_a_day() {
	local node jobs=()
	for node in 1 2 3 1 2 3; do
		# shellcheck disable=SC2016 # the inner shell expands it
		once "$node" day sh -c 'echo x >>"$0"' "$work/once" &
		jobs+=($!)
	done
	for node in "${jobs[@]}"; do
		wait "$node"
	done
	once 3 day false
	expect_equal 1 "$(wc -l <"$work/once")" "how often it ran"
	expect_status 3 once 1 hour sh -c 'exit 3'
	expect_status 4 once 2 hour sh -c 'exit 4'
	once 3 hour true
	once 1 hour false
	rm "$(mnt 2)/cache/once-per-day/once"
	expect_status 5 once 1 day sh -c 'exit 5'
	expect_status 2 once 1 year true
	expect_status 7 busy /cache/read 2 lock run --once-per day patient -- sh -c 'exit 7'
}

# The command says that it has succeeded, but somebody else may have the lock by then.
# Checks L23.
a_job_that_lost_its_lock_is_not_done() {
	local runner
	once 1 hour true
	rm "$(mnt 2)/cache/once-per-hour/once"
	# shellcheck disable=SC2016
	once 1 hour sh -c 'trap "exit 0" TERM; touch "$0"; while :; do sleep 0.1; done' "$work/began" &
	runner=$!
	wait_until 10 test -e "$work/began"
	ctl 2 lock break once
	expect_status 125 wait $runner
	expect_status 6 once 2 hour sh -c 'exit 6'
}

# recorded SECONDS: a record as of a machine whose clock is so far ahead.
recorded() { echo "$(($(date +%s) / 60 * 60 + $1)) done" >"$(mnt 1)/cache/once-per-minute/once"; }

clocks_may_differ() {
	once 1 minute true
	recorded 60
	once 2 minute false
	recorded 86400
	expect_status 1 once 2 minute false
	recorded -60
	expect_status 1 once 2 minute false
}

# The record is there when the command ends, but may be in the memory of one node only.
a_record_is_written_until_it_is_durable() {
	export -f recorded mnt
	cluster=$cluster once 1 minute bash -c 'recorded 0'
	grep " on $(uname -n)$" "$(mnt 2)/cache/once-per-minute/once"
}

# few NODE COMMAND...: one of the two that may run at the same time.
few() { ctl "$1" lock run --max 2 few -- "${@:2}"; }

until_there() {
	# shellcheck disable=SC2016 # the inner shell expands it
	few 1 sh -c 'until [ -e "$0" ]; do sleep 0.05; done' "$1"
}

# The second place stays taken, so the first one shows the order.
a_counting_lock_has_places_and_one_line() {
	local node
	until_there "$work/place1" &
	wait_until 10 holders_are 1 few.1 1
	until_there "$work/place2" &
	wait_until 10 holders_are 1 few.2 1
	expect_status 1 ctl 2 lock run -n --max 2 few -- true 2>"$work/places"
	grep 'few.2 is held by .* on node 1, sh ' "$work/places"
	for node in 1 2 3; do
		few "$node" sh -c "echo $node >>'$work/line'" &
		wait_until 10 waiters_are 1 few.1 "$node"
	done
	touch "$work/place1"
	wait_until 20 is_free 1 few.1
	expect_equal "1 2 3" "$(xargs <"$work/line")" "the order"
	holders_are 1 few.2 1
	touch "$work/place2"
	wait
}

# The node refuses the first request that waits for the first place, and only that place becomes free.
who_waits_is_in_all_lines() {
	local waiter
	expect_status 2 ctl 1 lock run --max 0 lines true
	hold line1 2 lines.1
	hold line2 2 lines.2
	busy '"lines".*"timeout":[^0]' 1 lock run --max 2 -w 60 lines true &
	waiter=$!
	wait_until 10 waiters_are 1 lines.1 1
	drop line1
	wait $waiter
	drop line2
}

no_more_run_than_may() {
	local i
	for i in {1..12}; do
		# shellcheck disable=SC2016 # the inner shell expands it
		few $((i % 3 + 1)) sh -c 'echo "+1 $COORDFS_TOKEN" >>"$0"; sleep 0.05; echo -1 >>"$0"' "$work/few" &
	done
	wait
	awk '{ n += $1 } n > 2 { exit 1 }' "$work/few"
	expect_equal 12 "$(awk '$1 == "+1" { print $2 }' "$work/few" | sort -u | wc -l)" "tokens"
}

signals_are_passed_on() {
	begin 1 signals
	kill -USR1 $runner
	expect_status 3 wait $runner
	flock -w $((5 * SLOW)) "$(lock 2 signals)" true
}

who_kills_coordctl_kills_its_command() {
	begin 1 killed
	kill -KILL $runner
	the_next_finds_it_dead 2 killed
}

# coordctl is stopped for longer than its lease, which is shorter than the TTL of the nodes.
a_stopped_coordctl_keeps_the_lock() {
	# shellcheck disable=SC2016 # the inner shell expands it
	begin 1 stopped 'until [ -e "$1.go" ]; do sleep 0.1; done; kill $!; exit 4'
	kill -STOP $runner
	expect_status 1 flock -w 8 "$(lock 2 stopped)" true
	touch "$work/pids.go"
	wait_until 10 is_gone "$command"
	kill -CONT $runner
	expect_status 4 wait $runner
	flock -w $((5 * SLOW)) "$(lock 2 stopped)" true
}

at_a_terminal() { # SCENARIO
	timeout $((60 * SLOW)) python3 "$SOURCE/tests/mount/tools/terminal.py" "$1" \
		"$BUILD/coordctl --socket $cluster/node1/http.sock lock run job" "flock -n $(lock 2 job) true"
	flock -w $((5 * SLOW)) "$(lock 2 job)" true
}

it_is_a_job_like_any_other() { at_a_terminal job; }

who_shares_the_terminal_can_use_it() { at_a_terminal pipeline; }

without_a_shell_nothing_stops() { at_a_terminal alone; }

# The parent may have ignored signals, or closed standard input and output.
it_runs_whatever_it_has_inherited() {
	local worker
	(
		trap '' CHLD
		expect_status 4 ctl 1 lock run heir -- sh -c 'exit 4'
	)
	ctl 1 lock run heir true <&- >&- 2>&-
	ctl 1 queue push heir one two
	# shellcheck disable=SC2016 # the inner shell expands it
	(
		trap '' HUP
		exec "$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue run -n heir -- \
			sh -c 'echo x >>"$0"; until [ -e "$0.go" ]; do sleep 0.05; done' "$work/heir"
	) &
	worker=$!
	wait_until 10 test -e "$work/heir"
	kill -HUP $worker
	touch "$work/heir.go"
	wait $worker
	expect_equal 2 "$(wc -l <"$work/heir")" "messages, one of them after the signal"
}

who_waits_outlives_the_node() {
	local waiter
	outlast_kills 1
	hold other 2 patient
	ctl 1 lock run patient true &
	waiter=$!
	wait_until 10 waiters_are 2 patient 1
	mc kill 1
	mc start 1
	drop other
	wait $waiter
}

a_killed_node_takes_the_command_along() {
	mc stop 1
	mc up -- --ttl 3s # the next holder has to wait for the end of this session
	begin 1 of_dead_node
	mc kill 1
	the_next_finds_it_dead 2 of_dead_node
	expect_status 125 wait $runner
	grep 'was lost' "$work/said"
	mc start 1
}

a_paused_node_does_so_too() {
	local asker
	begin 1 of_paused_node
	mc pause 1
	ctl 1 status 2>"$work/asker" &
	asker=$!
	the_next_finds_it_dead 2 of_paused_node
	expect_status 125 wait $runner
	expect_status 125 wait $asker
	grep 'does not answer' "$work/asker"
	mc resume 1
	mc stop 1
	mc up -- --ttl "$TTL"
}

a_lock_that_is_broken_ends_the_command() {
	begin 1 broken
	wait_until 10 holders_are 2 broken 1
	ctl 2 lock list | grep -E "node 1, bash $runner \($(id -un)\) +0 +broken$"
	ctl 2 lock break --token 1 broken && fail "the holder has a larger token"
	ctl 2 lock break broken
	wait_until 10 both_are_dead
	expect_status 125 wait $runner
	expect_status 1 ctl 2 lock break broken
	begin 1 broken
	curl -sf -H "Authorization: Bearer $(cat "$cluster/secret")" \
		-d '{"op":"break","name":"broken"}' "http://127.0.0.1:$((port + 1))/locks"
	wait_until 10 both_are_dead
	expect_status 125 wait $runner
}

# lists_all_locks FILE: does the table have a row for each lock? Locks of earlier cases may go meanwhile.
lists_all_locks() {
	ctl 1 lock list >"$1"
	[ "$(jq .total "$(mnt 1)/status/locks")" = "$(tail -n +2 "$1" | wc -l)" ]
}

# A name may have what ends a line or a column, or moves the cursor; ü has two bytes, 本 two columns.
tables_stay_tables() {
	local name=$'a\nb  c\e[2J\u202e'
	hold wild 1 "$name"
	wait_until 10 lists_all_locks "$work/table"
	grep -F '"a\u000ab  c\u001b[2J\u202e"' "$work/table"
	drop wild
	for name in 'sh 1  0  other' 'node 7, sh'; do
		curl -sf --unix-socket "$cluster/node1/http.sock" http://localhost/lock/acquire \
			-d "{\"lock_id\":\"wild\",\"client_id\":\"$name\"}"
		ctl 1 lock list | grep -F "node 1, \"$name\" "
		ctl 1 lock break wild
	done
	name=$'a\nb  c\e[2J\u202e'
	ctl 1 queue push 'ü 本' "$name" ü本
	ctl 1 queue list | grep -F '"ü 本"'
	ctl 1 queue peek 'ü 本' >"$work/table"
	expect_equal 3 "$(wc -l <"$work/table")" "rows of messages"
	expect_equal ü本 "$(awk 'NR == 1 { at = index($0, "MESSAGE") } END { print substr($0, at) }' "$work/table")" \
		"the last column"
}

limits_are() { # NODE QUEUE LIMITS
	local x
	[ "$(for x in max_deliveries timeout max_depth keep_taken; do
		getfattr -n "user.coordfs.$x" --only-values "$(queue "$1" "$2")"
		echo
	done | xargs)" = "$3" ]
}

messages_are() { # NODE QUEUE MESSAGES
	[ "$(ctl "$1" --json queue peek "$2" | jq -r '.messages[].message' | xargs)" = "$3" ]
}

dead_letters_go_round() {
	ctl 1 queue set --max-deliveries 1 --timeout 600.5 --max-depth 3 --keep-taken no round
	wait_until 10 limits_are 2 round "1 600.500 3 0"
	expect_status 1 ctl 1 queue dead round
	expect_status 1 ctl 1 queue requeue round
	ctl 1 queue push round one two three
	ctl 2 queue run -n round false
	wait_until 10 depth_is 3 round@dead 3
	ctl 3 queue dead round | grep -E '^[0-9]+ +1 +5 +three +(exit status 1 on .*|-)$' # "-": the cluster took over a second to take the reason
	expect_equal "one two" "$(ctl 3 --json queue peek -c 2 round@dead | jq -r '.messages[].message' | xargs)" "messages"
	ctl 1 queue push round full
	expect_status 125 ctl 3 queue requeue round 2>"$work/full"
	grep 'the rest stays with the dead letters' "$work/full"
	wait_until 10 messages_are 1 round "full one two"
	ctl 1 queue run -n round true
	wait_until 10 ctl 1 queue requeue round # node 3 may still be giving it back
	expect_equal three "$(ctl 2 queue pop round)" "the last one"
}

why() { # MESSAGE, which may have failed several times
	ctl 3 --json queue dead why | jq -r --arg message "$1" '.messages[] | select(.message == $message).why' | sort -u
}

why_is() { [ "$(why "$1")" = "exit status $2" ]; } # MESSAGE WHY

# fails COMMAND STATUS [TEXT]: a worker runs the shell command, and fails with this status and these last words.
fails() {
	ctl 1 queue push why "$1"
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_status "$2" ctl 2 queue run -1 why -- sh -c 'eval "$COORDFS_MESSAGE"'
	wait_until 10 why_is "$1" "$2 on $(uname -n)${3:+: $3}"
}

# The second command must not get the last words of the first.
half_and_whole_fail() {
	ctl 1 queue push why 'printf half >&2; false' 'printf whole >&2; false'
	# shellcheck disable=SC2016 # the inner shell expands it
	ctl 2 queue run -n why -- sh -c 'eval "$COORDFS_MESSAGE"'
	comes_true 2000 why_is 'printf whole >&2; false' "1 on $(uname -n): whole"
}

dead_letters_say_why() {
	ctl 1 queue set --max-deliveries 1 why
	fails 'echo one >&2; printf "no ü\r\n\n" >&2; exit 3' 3 "no ü" 2>"$work/why"
	grep -a "^no ü" "$work/why"
	fails 'exit 143' 143
	fails 'printf "\377\377" >&2; false' 1 '??'
	wait_until 10 half_and_whole_fail
	fails 'printf "%0300d" 0 >&2; false' 1 "$(printf %0199d 0)"
	ctl 3 queue dead why | grep -E '^[0-9]+ +1 +8 +"exit 143" +exit status 143 on '
}

# These libraries, and those that they need, took most of the time of a call.
a_call_at_the_socket_loads_no_library_for_the_network() {
	LD_DEBUG=files ctl 1 lock run light -- true 2>"$work/loaded"
	grep 'file=libcjson' "$work/loaded"
	expect_status 1 grep -E 'file=lib(curl|gnutls|microhttpd|uv|protobuf)' "$work/loaded"
}

a_copy_without_coordd_says_what_it_needs() {
	local -a alone=("$work/alone/coordctl" --socket "$cluster/node1/http.sock")

	install -D "$BUILD/coordctl" "$work/alone/coordctl"
	PATH=/nowhere "${alone[@]}" queue push alone x
	expect_status 125 env PATH=/nowhere "${alone[@]}" backup "$work/alone/backup" 2>"$work/said"
	grep '^coordctl: backup needs coordd' "$work/said"
	PATH=$BUILD "${alone[@]}" backup "$work/alone/backup"
	[ -s "$work/alone/backup" ]
}

it_says_how_to_choose_among_several_nodes() {
	expect_status 125 env -u COORDFS_SOCKET "$BUILD/coordctl" status 2>"$work/which"
	grep '^coordctl: several nodes run on this machine: choose one with --socket' "$work/which"
}

depth_is() { # NODE QUEUE COUNT
	[ "$(getfattr -n user.coordfs.depth --only-values "$(queue "$1" "$2")")" = "$3" ]
}

# Checks J24.
exit_codes_decide_about_messages() {
	printf 'one\ntwo' | ctl 1 queue push jobs
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_status 0 ctl 2 queue run -1 jobs -- \
		sh -c '[ "$(cat)" = one ] && [ "$COORDFS_MESSAGE" = one ] && [ "$COORDFS_DELIVERIES" = 1 ]'
	expect_status 3 busy /cache/write 1 queue run -1 jobs -- sh -c 'exit 3' # the reason is not kept
	# shellcheck disable=SC2016
	expect_status 9 ctl 3 queue run -1 -D 9 jobs -- \
		sh -c '[ "$COORDFS_MESSAGE$COORDFS_DELIVERIES" = two2 ] && exit 9'
	expect_equal two "$(ctl 1 queue pop -w 10 jobs@dead)" "the dead letter"
	ctl 1 queue push jobs three
	expect_equal three "$(ctl 1 queue pop -w 10 jobs)" "the next message"
	expect_status 1 ctl 1 queue pop -n jobs
	expect_status 0 ctl 1 queue run -n jobs false
}

# The node refuses only the request that ends the delivery. The workers run at once, because each tries for some seconds.
each_unconfirmed_end_of_a_job_alone_fails_the_worker() {
	local name request answer status options
	local -A workers=()
	while read -r -u 3 name request answer status options; do
		mkdir "$work/$name"
		ctl 1 queue push "$name" job
		# shellcheck disable=SC2086 # several words, or none
		work=$work/$name expect_status "$status" busy "^/queue/$request " 1000000 queue run -1 $options "$name" -- sh -c "exit $answer" &
		workers[$name]=$!
	done 3<<-'TABLE'
		unacknowledged  ack   0   125
		unburied        bury  9   125  --dead 9
		not-put-off     nack  75  125  --later 75
		undelayed       nack  3   125  --delay 1h
		unreturned      nack  3   3
	TABLE
	for name in "${!workers[@]}"; do
		wait "${workers[$name]}"
		expect_equal "1 message" "$(ctl 1 queue purge "$name")" "the jobs that $name still has"
	done
}

who_is_killed_gives_its_message_back() {
	local worker
	ctl 1 queue push work again
	# shellcheck disable=SC2016 # the inner shell expands it
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue run work -- \
		sh -c 'echo $$ >"$0"; exec sleep 1000' "$work/worker" &
	worker=$!
	wait_until 10 test -s "$work/worker"
	kill -KILL $worker
	export -f is_gone is_dead
	# shellcheck disable=SC2016
	ctl 2 queue run -w $((30 * SLOW)) -1 work -- \
		bash -c '[ "$COORDFS_MESSAGE$COORDFS_DELIVERIES" = again2 ] && is_dead "$1"' bash "$(cat "$work/worker")"
}

# Another worker has the message by then, and must keep it. The test asks the node to end the first worker's time, which
# would take as long as a lease.
who_has_slept_too_long_has_lost_its_message() {
	local worker next command id
	local -a asleep
	ctl 1 queue push slept x
	# shellcheck disable=SC2016 # the inner shell expands it
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue run -1 slept -- \
		sh -c 'echo $$ $COORDFS_ID >"$0"; exec sleep 1000' "$work/slept" &
	worker=$!
	wait_until 10 test -s "$work/slept"
	read -r command id <"$work/slept"
	mapfile -t asleep < <(pgrep -P $worker)
	kill -STOP $worker "${asleep[@]}"
	curl -sf --unix-socket "$cluster/node1/http.sock" http://localhost/queue/renew \
		-d "{\"queue_name\":\"slept\",\"id\":\"$id\",\"ttl\":0.1}"
	# shellcheck disable=SC2016
	ctl 1 queue run -w $((30 * SLOW)) -1 slept -- sh -c 'touch "$0.next"; until [ -e "$0.go" ]; do sleep 0.05; done' "$work/slept" &
	next=$!
	wait_until 20 test -e "$work/slept.next"
	kill -CONT $worker "${asleep[@]}"
	expect_status 125 wait $worker
	is_gone "$command"
	touch "$work/slept.go"
	wait $next
	expect_status 1 ctl 1 queue pop -n slept
}

messages_are_what_came_in() {
	printf 'a\377\nb\0' | ctl 1 queue push --whole bytes
	ctl 1 queue push --whole bytes </dev/null
	printf '\n' | ctl 1 queue push bytes
	expect_equal "61ff0a6200" "$(ctl 1 queue pop --whole bytes | xxd -p)" "the bytes"
	expect_no_output "the empty message" ctl 1 queue pop --whole bytes
	expect_equal "0a" "$(ctl 1 queue pop bytes | xxd -p)" "the empty line"
	expect_status 125 ctl 1 queue push bytes <"$work"
	expect_status 125 ctl 1 queue push bytes </dev/zero
	expect_status 1 ctl 1 queue pop -n bytes
}

# pushes LIST MESSAGES: pushes LIST, and expects MESSAGES in the queue. Both may have escapes, as for %b of printf(1).
pushes() {
	printf %b "$1" | ctl 1 queue push list
	expect_equal "$(printf %b "$2" | xxd -p)" "$(xxd -p <"$(queue 1 list@drain)")" "the messages of $1"
}

a_list_may_come_from_windows() {
	pushes '\xef\xbb\xbfone\r\n\r\ntwo\r\n' 'one\n\ntwo\n'
	pushes 'one\r\n\xef\xbb\xbftwo\nth\rree\r\r\nfour\r' 'one\n\xef\xbb\xbftwo\nth\rree\r\nfour\r\n'
	pushes '\xef\xbb\xbf' ''
	pushes '\xef\xbbone' '\xef\xbbone\n'
	printf 'one\r\n' | ctl 1 queue push --whole list
	ctl 1 queue push list $'\xef\xbb\xbftwo\r'
	expect_equal 6f6e650d0a "$(ctl 1 queue pop --whole list | xxd -p)" "a whole message"
	expect_equal efbbbf74776f0d "$(ctl 1 queue pop --whole list | xxd -p)" "an argument"
	{ head -c $((960 << 10)) /dev/zero | tr '\0' x && printf '\r\n'; } | ctl 1 queue push list
	expect_equal $((960 << 10)) "$(ctl 1 queue pop --whole list | wc -c)" "bytes of the longest line"
}

# is_refused ENCODING [MARK]: checks that a list in this encoding is refused, and that no message was pushed.
is_refused() {
	printf %b "${2:-}" >"$work/list"
	seq 3 | iconv -t "$1" >>"$work/list"
	expect_status 125 ctl 1 queue push list <"$work/list" 2>"$work/refused"
	grep 'it is UTF-16' "$work/refused"
	expect_status 1 ctl 1 queue pop -n list
}

a_list_in_utf16_is_refused() {
	is_refused UTF-16LE '\xff\xfe'
	is_refused UTF-16BE '\xfe\xff'
	is_refused UTF-16LE
	is_refused UTF-16BE
	pushes 'a\x00\n\x00b\n' 'a\x00\n\x00b\n'
	pushes '1\x002\x003\x004\x00\n5\x00' '1\x002\x003\x004\x00\n5\x00\n'
	pushes '\x00a\x00' '\x00a\x00\n'
}

# The program that writes the list pops each message before it writes the next line.
a_line_is_pushed_when_it_ends() {
	{
		echo
		ctl 1 queue pop -w $((10 * SLOW)) live >/dev/null
		echo x
		ctl 1 queue pop -w $((10 * SLOW)) live >/dev/null
	} | ctl 1 queue push live
}

# head(1) ends after one event, and coordctl must notice although no further event comes.
# watching NODE FILE ARGUMENT...: in the background; the output goes to FILE. $! is coordctl itself.
watching() {
	"$BUILD/coordctl" --socket "$cluster/node$1/http.sock" "${@:3}" >"$2" &
}

last_line_is() { [ "$(tail -n 1 "$1")" = "$2" ]; } # FILE LINE

# The value is emptied and filled on all nodes in turn; a watcher must see neither an empty one nor an old one.
a_watch_shows_what_a_value_becomes() {
	local i node dir watchers=()
	for node in 1 2 3; do
		watching $node "$work/watched$node" watch --current app/limit
		watchers+=($!)
	done
	mkdir "$(mnt 1)/cache/app"
	for i in {1..60}; do
		dir=$(mnt $((i % 3 + 1)))/cache/app
		echo "$i" >"$dir/new"
		mv "$dir/new" "$dir/limit" # with >limit, its own node could see it empty
	done
	for node in 1 2 3; do
		wait_until 10 last_line_is "$work/watched$node" 60
		sort -nuc "$work/watched$node"
		expect_failure grep -qv '^[0-9]' "$work/watched$node"
	done
	kill "${watchers[@]}"
	wait "${watchers[@]}" || true # they were killed
}

a_change_is_seen() { # FILE
	echo "$RANDOM$RANDOM" >"$(mnt 1)/cache/config"
	[ -s "$1" ]
}

a_watch_runs_a_command_for_each_change() {
	local watcher
	echo old >"$(mnt 1)/cache/config"
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_status 7 ctl 2 watch -c -1 config -- sh -c 'echo "$COORDFS_KEY $COORDFS_VALUE $(cat)"; exit 7' >"$work/ran"
	expect_equal "config old old" "$(cat "$work/ran")" "what the command saw"
	expect_status 127 ctl 2 watch -c config -- "$work/no-such-command"
	watching 2 "$work/again" watch -c config -- sh -c 'cat; exit 127'
	watcher=$!
	wait_until 10 last_line_is "$work/again" old
	echo new >"$(mnt 1)/cache/config"
	wait_until 10 last_line_is "$work/again" new
	kill $watcher
	wait $watcher || true # it was killed
	watching 2 "$work/removed" --json watch config
	watcher=$!
	wait_until 10 a_change_is_seen "$work/removed"
	rm "$(mnt 3)/cache/config"
	wait_until 10 last_line_is "$work/removed" '{"value":null,"version":"0"}'
	kill $watcher
	wait $watcher || true # it was killed
}

events_end_with_their_reader() {
	expect_status 141 timeout $((20 * SLOW)) "$BUILD/coordctl" --socket "$cluster/node1/http.sock" events > >(head -n1)
}

# made_and_shown NAME PATTERN FILE: makes the lock NAME, and checks that FILE has an event that matches PATTERN.
made_and_shown() {
	mkdir "$1"
	rmdir "$1"
	grep -qF "$2" "$3"
}

# Any user can choose a lock's name, which may contain U+202E: it reverses the text that follows.
events_do_nothing_to_a_terminal() {
	local name=$'wild\e[2J\xc2\x9b2J\u202e node=7'
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" events >"$work/shown" &
	wait_until 10 made_and_shown "$(lock 1 "$name")" ' lock="wild\u001b[2J\u009b2J\u202e node=7"' "$work/shown"
	expect_failure grep -q $'\e' "$work/shown"
}

is_learner() { ctl "$1" members | grep "^ *$2 .*learner"; } # NODE ID

members_come_and_go() {
	local id
	id=$(ctl 1 --json members add "127.0.0.1:$((port + 9))" | jq .id)
	wait_until 10 is_learner 2 "$id"
	ctl 2 members remove "$id"
	expect_status 125 ctl 1 members promote "$id"
}

new() { "$BUILD/coordctl" --socket "$work/new/http.sock" "$@"; }

a_new_cluster_begins_with_a_backup() {
	local old_token new_port=$((port + 10)) node second
	ctl 1 queue push saved first second
	mkdir -p "$(mnt 1)/cache/deep"
	echo value >"$(mnt 1)/cache/deep/key"
	sync "$(mnt 1)/cache/deep/key"
	flock "$(lock 1 permanent)" chmod 640 "$(lock 1 permanent)"
	wait_until 10 lock_mode_is 2 permanent 640
	wait_until 10 depth_is 2 saved 2
	ctl 2 backup "$work/backup"
	old_token=$(ctl 1 lock run permanent -- printenv COORDFS_TOKEN)

	mkfifo "$work/fifo"
	expect_status 125 ctl 2 backup "$work/fifo"
	test -p "$work/fifo"
	expect_status 125 ctl 1 restore "$work/backup" --dir "$cluster/node1" --listen "127.0.0.1:$new_port"
	expect_status 125 ctl 1 restore "$work/backup" --dir "$work" --listen "127.0.0.1:$new_port"
	mkdir -m 700 "$work/new"
	touch "$work/new"/{lock,start-error,coordd.log} # a refused start leaves them
	expect_status 125 flock "$work/new/lock" "$BUILD/coordctl" restore "$work/backup" --dir "$work/new" --listen "127.0.0.1:$new_port"
	new restore "$work/backup" --dir "$work/new" --listen "127.0.0.1:$new_port"
	"$COORDFS_COORDD" --dir "$work/new" --secret-file "$cluster/secret" --mount "$work/new.mnt" --http off \
		2>"$work/new.log" &
	node=$!
	wait_until 20 new status
	wait_until 20 mountpoint -q "$work/new.mnt"
	expect_equal "first second" "$(xargs <"$work/new.mnt/queues/saved@drain")" "the messages"
	expect_equal value "$(cat "$work/new.mnt/cache/deep/key")" "the value"
	expect_equal 640 "$(stat -c %a "$work/new.mnt/locks/permanent")" "the mode of the lock"
	[ "$(new lock run permanent -- printenv COORDFS_TOKEN)" -gt "$old_token" ]

	# Other nodes can join the restored one.
	"$COORDFS_COORDD" --dir "$work/second" --secret-file "$cluster/secret" --mount "$work/second.mnt" --http off \
		--join "127.0.0.1:$new_port" --listen "127.0.0.1:$((new_port + 1))" 2>"$work/second.log" &
	second=$!
	wait_until 20 test -e "$work/second.mnt/cache/deep/key"
	expect_equal value "$(cat "$work/second.mnt/cache/deep/key")" "the value at a node that has joined"
	kill $second
	wait $second
	kill $node
	wait $node

	head -c 200 "$work/backup" >"$work/half"
	expect_status 125 new restore "$work/half" --dir "$work/unmade" --listen "127.0.0.1:$new_port"
	expect_failure test -e "$work/unmade"
}

cluster_up 3 --ttl "$TTL"
run_cases \
	a_command_has_the_lock_while_it_runs \
	who_is_in_the_way_is_respected \
	others_learn_who_has_the_lock_and_why \
	a_job_is_done_once_a_day \
	a_job_that_lost_its_lock_is_not_done \
	clocks_may_differ \
	a_record_is_written_until_it_is_durable \
	a_counting_lock_has_places_and_one_line \
	who_waits_is_in_all_lines \
	no_more_run_than_may \
	signals_are_passed_on \
	who_kills_coordctl_kills_its_command \
	a_stopped_coordctl_keeps_the_lock \
	it_is_a_job_like_any_other \
	who_shares_the_terminal_can_use_it \
	without_a_shell_nothing_stops \
	it_runs_whatever_it_has_inherited \
	who_waits_outlives_the_node \
	a_killed_node_takes_the_command_along \
	a_paused_node_does_so_too \
	a_lock_that_is_broken_ends_the_command \
	tables_stay_tables \
	dead_letters_go_round \
	dead_letters_say_why \
	it_says_how_to_choose_among_several_nodes \
	a_call_at_the_socket_loads_no_library_for_the_network \
	a_copy_without_coordd_says_what_it_needs \
	exit_codes_decide_about_messages \
	each_unconfirmed_end_of_a_job_alone_fails_the_worker \
	who_is_killed_gives_its_message_back \
	who_has_slept_too_long_has_lost_its_message \
	messages_are_what_came_in \
	a_list_may_come_from_windows \
	a_list_in_utf16_is_refused \
	a_line_is_pushed_when_it_ends \
	a_watch_shows_what_a_value_becomes \
	a_watch_runs_a_command_for_each_change \
	events_end_with_their_reader \
	events_do_nothing_to_a_terminal \
	members_come_and_go \
	a_new_cluster_begins_with_a_backup
