#!/usr/bin/env bash
# current_answers.sh - an answer that a program acts on is current, or waits while the client changes its server, or fails.
# Listings and attributes still come without a majority.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/answers.sh
. "$SOURCE/tests/lib/answers.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/clients.sh
. "$SOURCE/tests/lib/clients.sh"

TTL_S=$((3 + SLOW / 2))

cluster_up 3 --ttl ${TTL_S}s
clients_up 1 >"$work/up.log" 2>&1 || fail "no clients: $(cat "$work/up.log")"

from() { "${@:2}" <&"$1"; } # DESCRIPTOR COMMAND...

answer_field() { post "$1" "$2" "$3" -w '' | jq -r "$4"; } # NODE PATH BODY FILTER

# ask WHO PATTERN COMMAND...: starts the command. All of them ask at the same time, before the client has another server.
ask() {
	wanted[$1]=$2
	(set +x && "${@:3}" >"$work/answer-$1" 2>&1) &
	process[$1]=$!
}

# For the client, its server hangs. The cluster itself goes on at once.
silence_the_server() {
	wait_until 10 eval "raft c1 .server >'$work/server' && grep -v -x 0 '$work/server'"
	nsenter -t "$(node_pid c1)" -n iptables -A INPUT -p tcp --sport $((port + $(<"$work/server") - 1)) -j DROP
}

a_client_whose_server_hangs_answers_nothing_from_the_past() {
	local c s held

	c=$(mnt c1) s=$(mnt 1)
	touch "$s/queues/"{jobs,failing,popped,removed}
	setfattr -n user.coordfs.max_deliveries -v 1 "$s/queues/failing"
	echo poison >"$s/queues/failing"
	mkdir "$s/cache/dir"
	echo old >"$s/cache/dir/v1"
	ln -s dir/v1 "$s/cache/current"
	exec {held}<>"$s/locks/valued"
	flock "$held"
	echo -n old >&"$held"
	exec 3<"$c/queues/jobs@wait" 4<"$c/queues/jobs@wait" 5<"$c/queues/jobs@peek" 6<"$c/queues/failing@dead" 7<"$c/locks/valued"
	exec 8<>"$c/locks/later"

	silence_the_server
	echo job | tee "$s/queues/"{jobs,popped,new} >/dev/null
	rm "$s/queues/removed"
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_status 3 bash -c 'exec <"$1" && read -r && exit 3' - "$s/queues/failing"
	wait_until 10 test -s "$s/queues/failing@dead"
	mkdir "$s/locks/by-name" "$s/locks/later"
	echo -n +new >&"$held"
	echo new >"$s/cache/dir/v2"
	ln -s -f -T dir/v2 "$s/cache/current"

	from 3 cat >"$work/waited" &
	process[waiter]=$!
	ask peek job cat "$c/queues/jobs@peek"
	ask reopened job cat /dev/fd/5
	ask wait '*temporarily unavailable*' from 4 dd iflag=nonblock
	ask depth 1 attribute depth /dev/fd/5
	ask dead poison from 6 cat
	ask new-queue 4 stat -c %s "$c/queues/new"
	ask removed-queue '*No such file*' stat "$c/queues/removed"
	ask queues '*new*' ls "$c/queues"
	ask lock directory stat -c %F "$c/locks/by-name"
	ask locks '*by-name*' ls "$c/locks"
	ask value old+new from 7 cat
	ask mode exclusive attribute mode /dev/fd/8
	ask values '*v2' ls "$c/cache/dir"
	ask http-peek job answer_field c1 /queue/peek '{"queue_name":"new"}' '.messages[0].message'
	ask http-wait false answer_field c1 /queue/wait '{"queue_name":"jobs"}' .empty
	# On a slow machine the client may count as cut off meanwhile, but it must not say that there is no message.
	ask http-pop '@(job|timeout)' answer_field c1 /queue/pop '{"queue_name":"popped","timeout":0.05}' '.error // .message'
	ask http-list 2 answer_field c1 /cache/list '{"key":"dir"}' .total
	ask http-link new answer_field c1 /cache/read '{"key":"current","follow":true}' .value
	all_answers_are_right
	expect_failure is_gone "${process[waiter]}"
	expect_equal job "$(head -n 1 "$s/queues/jobs")" "the job"
	wait "${process[waiter]}"
	expect_equal 0 "$(<"$work/waited")" "the dead letters"
	nsenter -t "$(node_pid c1)" -n iptables -D INPUT 2
}

# An idle client gets counts only with its keep-alives.
a_wait_counts_what_was_pushed_after_its_open() {
	touch "$(queue 1 idle)"
	for _ in {1..5}; do
		exec 3<"$(queue c1 idle)@wait" 4<"$(queue c1 idle)@wait"
		echo job >"$(queue 1 idle)"
		expect_failure dd iflag=nonblock <&3
		expect_equal job "$(head -n 1 "$(queue 1 idle)")" "the job"
		expect_equal 0 "$(cat <&4)" "the dead letters"
	done
}

without_a_majority_nothing_is_denied_and_listings_come() {
	local node m waits waiters=()

	touch "$(queue 1 known)"
	exec 3<"$(queue 1 known)@wait" 4<"$(queue c1 known)@wait"
	mc pause 2
	mc pause 3
	for waits in 3 4; do
		cat <&"$waits" &
		waiters+=($!)
	done
	for node in 1 c1; do
		m=$(mnt "$node")
		ask "ls-$node" '*known*' ls -l "$m/queues" "$m/locks" "$m/cache"
		ask "depth-$node" 0 attribute depth "$m/queues/known"
		ask "list-$node" timeout answer_field "$node" /cache/list '{}' .error
		ask "peek-$node" '*timed out' cat "$m/queues/known@peek"
		ask "queue-$node" '*timed out' stat "$m/queues/unknown"
		ask "lock-$node" '*timed out' stat "$m/locks/unknown"
		ask "http-peek-$node" timeout answer_field "$node" /queue/peek '{"queue_name":"unknown"}' .error
		ask "http-pop-$node" timeout answer_field "$node" /queue/pop '{"queue_name":"unknown"}' .error
	done
	all_answers_are_right
	within 1000 ls -l "$(mnt c1)/queues" "$(mnt c1)/status"
	within 1000 df "$(mnt c1)"
	kill -0 "${waiters[0]}"
	kill -0 "${waiters[1]}"
	mc resume 2
	mc resume 3
	wait "${waiters[0]}"
	wait "${waiters[1]}"
}

run_cases \
	a_wait_counts_what_was_pushed_after_its_open \
	a_client_whose_server_hangs_answers_nothing_from_the_past \
	without_a_majority_nothing_is_denied_and_listings_come
