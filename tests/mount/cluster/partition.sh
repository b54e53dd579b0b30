#!/usr/bin/env bash
# partition.sh - when a node is cut off, holders there get EIO before the majority grants their locks to others.
# Before that: what other machines can read of the traffic between the nodes, and what the nodes refuse them.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/timing.sh
. "$(dirname "$0")/../../lib/timing.sh"
# shellcheck source=tests/lib/net.sh
. "$(dirname "$0")/../../lib/net.sh"

TTL_MS=$((2000 + 250 * SLOW)) # other tests can keep the disk busy for seconds
net_cluster_up --ttl ${TTL_MS}ms

# ask FROM TO SCHEME PATH [CURL-OPTION...]: sends a request from the machine of one node to another node, or to itself;
# prints the HTTP status.
ask() {
	local url="$3://$NET.$2:$NET_PORT/$4"
	nsenter --net="/run/netns/$(host "$1")" curl -s -m $((10 * SLOW)) -o "$work/answer" -w '%{http_code}' \
		--cacert "$cluster/node$1/authority.pem" "${@:5}" "$url" || true # the status tells
}

plain_http_is_answered_to_the_same_machine_only() {
	local secret
	secret=$(cat "$work/secret")
	expect_equal 404 "$(ask 1 1 http nowhere -H "Authorization: Bearer $secret")" "status, same machine"
	expect_equal 426 "$(ask 1 2 http nowhere -H "Authorization: Bearer $secret")" "status, other machine"
	grep -q https "$work/answer" || fail "no advice in: $(cat "$work/answer")"
	grep -q "http.denied addr=$NET.1 .*https" "$cluster/node2/coordd.log" || fail "node 2 does not log it"
	expect_equal 404 "$(ask 1 2 https nowhere -H "Authorization: Bearer $secret")" "status with TLS"
	expect_equal 401 "$(ask 1 2 https nowhere -H "Authorization: Bearer another-secret")" "status, other secret"
	expect_equal 401 "$(ask 1 2 https nowhere)" "status without a secret"
}

# Everything that the nodes send each other goes through the bridge.
nobody_can_read_what_the_nodes_say() {
	local word
	nsenter --net="/run/netns/$(host 0)" "$SOURCE/tests/mount/cluster/capture.py" >"$work/packets" 2>"$work/capture" &
	process[capture]=$!
	wait_until 10 grep -q ready "$work/capture"
	flock "$(lock 1 telltale-lock)" flock "$(lock 2 telltale-lock2)" true
	flock "$(lock 2 telltale-lock)" true
	echo telltale-message >"$(queue 1 telltale-queue)"
	wait_until 5 [ -e "$(queue 3 telltale-queue)" ]
	within 5000 head -n 1 "$(queue 3 telltale-queue)"
	echo telltale-value >"$(mnt 2)/cache/telltale-key"
	expect_equal telltale-value "$(cat "$(mnt 3)/cache/telltale-key")" "value"
	expect_equal 426 "$(ask 1 2 http telltale-request)" "status"
	wait_until 5 grep -qa telltale-request "$work/packets" # the capture works
	drop capture
	for word in telltale-lock telltale-message telltale-queue telltale-value telltale-key "$(cat "$work/secret")"; do
		expect_status 1 grep -qaF -- "$word" "$work/packets"
	done
}

# between replace|del A B: lets the machines of two nodes drop their packets to each other, or ends that.
between() {
	ip -n "$(host "$2")" neigh "$1" "$NET.$3" lladdr 02:00:00:00:00:99 dev eth0 nud permanent
	ip -n "$(host "$3")" neigh "$1" "$NET.$2" lladdr 02:00:00:00:00:99 dev eth0 nud permanent
}

reaches_via() { # NODE OTHER THIRD; 0: directly
	grep -E "peer\.(up|down) id=$2 " "$cluster/node$1/coordd.log" | tail -n 1 | grep -q " via=$3\$"
}

# Each node is the home of some of the values, and the owner of some of the queues.
exchange() { # FROM TO TEXT
	local i
	for i in {1..12}; do
		within 10000 timeout $((10 * SLOW)) sh -c "echo $3 >'$(mnt "$1")/cache/apart$i' && echo $3 >'$(queue "$1" "apart$i")'"
		expect_equal "$3" "$(timeout $((10 * SLOW)) cat "$(mnt "$2")/cache/apart$i")" "value"
		wait_until 5 [ -e "$(queue "$2" "apart$i")" ]
		expect_equal "$3" "$(timeout $((10 * SLOW)) head -n 1 "$(queue "$2" "apart$i")")" "message"
	done
}

two_followers_that_do_not_reach_each_other_talk_through_the_leader() {
	local third a b
	third=$(leader 1)
	a=$((third % 3 + 1))
	b=$((a % 3 + 1))
	# shellcheck disable=SC2064 # the variables are gone by then
	trap "between del $a $b 2>/dev/null || true; case_cleanup" EXIT
	between replace "$a" "$b"
	exchange "$a" "$b" there
	exchange "$b" "$a" back
	wait_until 5 reaches_via "$a" "$b" "$third"
	appears "$third" member_forwarded "node $b: node $a does not reach it at $NET.$b:"
	between del "$a" "$b"
	wait_until 10 reaches_via "$a" "$b" 0
	goes "$third" member_forwarded
	exchange "$a" "$b" again
}

# warns_of NODE OTHER: has it logged that it does not reach the other node, and not reached it since? Prints that line.
warns_of() { grep -E "peer\.(not_)?reached id=$2 " "$cluster/node$1/coordd.log" | tail -n 1 | grep not_reached; }

# is_cut leader|follower: cuts such a node off, and checks what happens to its lock.
is_cut() {
	local node other begin
	node=$(leader 1)
	[ "$1" = leader ] || node=$((node % 3 + 1))
	other=$((node % 3 + 1))
	hold old "$node" minority -p -r
	grab new "$other" minority
	wait_until 5 waits_or_has "$other" minority new
	# shellcheck disable=SC2064 # the variable is gone by then
	trap "join_again $node; case_cleanup" EXIT
	cut_off "$node"
	begin=$(boot_ms)
	wait_until 10 has new
	note "$1 cut off: the other side has the lock after $(($(held_ms new) - begin)) ms"
	it_took $(($(held_ms new) - begin))
	wait_until 5 told old error
	[ "$(event old error 3)" -le "$(held_ms new)" ] ||
		fail "no EIO at $(event old error 3) ms, granted at $(held_ms new) ms"
	expect_equal EIO "$(event old error 2)" "the holder's I/O"
	[ "$(token_of new)" -gt "$(token_of old)" ] || fail "the token did not grow"
	wait_until 5 told old signal
	wait_until 10 warns_of "$other" "$node"
	warns_of "$other" "$node" >>"$work/warnings"
	within 1000 ls "$(mnt "$node")"
	within 1000 cat "$(mnt "$node")/status/raft"
	join_again "$node"
	wait_until 20 serves "$node"
	is_taken_or_lost "$node" minority new
	drop new
	within 5000 flock -w $((5 * SLOW)) "$(lock "$node" minority)" true
	drop old
}

# Checks L5, L6.
a_cut_off_follower_knows_before_the_majority_grants() {
	expect_in_time $((TTL_MS + 1000)) 1 is_cut follower
}

a_cut_off_leader_knows_before_the_majority_grants() {
	expect_in_time $((TTL_MS + 1000)) 1 is_cut leader
}

# cut_busy_holders [ROW...]: starts busy_holders.py on a follower, and cuts that off. Sets `node` and `holders`.
cut_busy_holders() {
	node=$(($(leader 1) % 3 + 1))
	: >"$work/busy"
	"$SOURCE/tests/mount/locks/busy_holders.py" "$(mnt "$node")" "$work" "$@" >"$work/busy" &
	process[busy]=$!
	wait_until 20 told busy ready
	read -r -a holders < <(cut -d ' ' -f 2- "$work/busy")
	grab new $((node % 3 + 1)) busy
	wait_until 5 waits_or_has $((node % 3 + 1)) busy new
	# shellcheck disable=SC2064 # the variable is gone by then
	trap "join_again $node; kill -CONT $(node_pid "$node"); case_cleanup" EXIT
	cut_off "$node"
	kill -USR1 "${process[busy]}"
}

# Without help, the calls would wait for the 30 seconds of --timeo.
all_handle_their_signal() {
	comes_true 20000 told busy handled || fail "only these have handled the signal: $(cat "$work/handled")"
	wait_until 10 has new
	join_again "$node"
	wait "${process[busy]}" || fail "a call has not outlasted the outage"
	wait_until 20 serves "$node"
	drop new
}

holders_are_busy() { # [ROW...]
	local node holders row at_ms

	cut_busy_holders "$@"
	all_handle_their_signal
	read -r row at_ms < <(sort -n -k 2 "$work/handled" | tail -n 1)
	note "the last of ${#holders[@]} holders, $row, has ended at $at_ms ms, and the next one began at $(held_ms new) ms"
	it_took $((at_ms - $(held_ms new)))
}

# Checks L30.
no_call_keeps_a_holder_from_handling_its_signal() {
	expect_in_time 0 1 holders_are_busy
}

# coordd helps these holders only after a fixed time, which needs the half second that the default --ttl leaves them.
# Checks L30.
nor_does_a_pause_after_the_call_or_a_wait_behind_others() {
	expect_in_time $((TTL_MS < 5000 ? 500 - TTL_MS / 10 : 0)) 1 holders_are_busy \
		{push,buffered_push,fsync_of_a_job,read_of_a_value,fsync_of_a_value,value_of_a_lock}_and_a_pause \
		behind_{many_threads,a_lookup_of_a_value,a_lookup_of_a_queue,a_writer} start_of_a_program
}

# While coordd searches the processes, it reads requests late, so that a close looks like the pause.
# Checks L30.
nor_a_close_before_the_pause_on_a_crowded_machine() {
	local node holders

	for _ in {1..500}; do
		sleep 600 &
	done
	cut_busy_holders close_and_a_pause{,,,,,,,,,,,}
	all_handle_their_signal
}

has_sigterm_pending() { grep -q '^ShdPnd:.*4000$' "/proc/$1/status"; } # PID

# coordd does not learn from the guard which processes have inherited a lock.
nor_if_the_guard_has_sent_the_signal() {
	local node holders

	cut_busy_holders push_with_signalfd
	kill -STOP "$(node_pid "$node")"
	wait_until 10 has_sigterm_pending "${holders[0]}"
	wait_until 10 has new
	kill -CONT "$(node_pid "$node")"
	all_handle_their_signal
}

# A node that is slow warns before it has given up the connection, and then knows only that nothing comes.
the_warning_about_a_cut_has_its_reason() {
	local cuts=0

	until grep 'reason="connection timed out"' "$work/warnings"; do
		((++cuts <= 3)) || fail "no reason: $(cat "$work/warnings")"
		is_cut follower
	done
}

# The node holds half of its delegated locks. It has not reported all of them yet, but other nodes must still get them.
a_cut_off_node_knows_first_also_of_locks_that_were_delegated_to_it() {
	local node=$(($(leader 1) % 3 + 1)) other begin took
	other=$((node % 3 + 1))
	mkfifo "$work/ready"
	"$SOURCE/tests/mount/locks/many_locks.py" hold "$(mnt "$node")/locks" 1000 >"$work/ready" &
	process[many]=$!
	read -r _ <"$work/ready" || fail "the locks were not taken"
	hold old "$node" delegated -p -r
	cut_off "$node"
	begin=$(now_ms)
	grab new "$other" delegated
	"$SOURCE/tests/mount/locks/many_locks.py" wait "$(mnt "$other")/locks" 1000 7
	wait_until 10 has new
	took=$(($(now_ms) - begin))
	note "locks of a node that was cut off are others' after $took ms"
	[ "$took" -le $(((TTL_MS + 1000) * SLOW)) ] || fail "only after $took ms"
	wait_until 5 told old error
	[ "$(event old error 3)" -le "$(held_ms new)" ] ||
		fail "no EIO at $(event old error 3) ms, granted at $(held_ms new) ms"
	drop new
	drop old
	drop many
	join_again "$node"
	wait_until 20 serves "$node"
}

# All three nodes are cut off from each other, so there is no majority, and no lock may be granted.
# Checks C2.
without_a_majority_nobody_is_granted_anything() {
	local i
	hold old 1 nobody -p -r
	for i in 1 2 3; do
		cut_off "$i"
	done
	wait_until 10 told old error
	for i in 1 2 3; do
		expect_status 124 timeout 2 flock -n "$(lock "$i" nobody)" true
	done
	for i in 1 2 3; do
		join_again "$i"
	done
	for i in 1 2 3; do
		wait_until 20 serves "$i"
	done
	within 10000 flock -w $((10 * SLOW)) "$(lock 2 nobody)" true
	drop old
}

# Checks J12.
a_push_fails_if_its_input_is_lost() {
	local value by_mount by_http
	value=$(mnt 3)/cache/input
	exec 3>>"$(queue 3 inputs)"
	echo old | dd of="$value" conv=fsync status=none
	cut_off 3
	echo new >"$value"
	echo job >&3 &
	by_mount=$!
	"$BUILD/coordctl" --socket "$cluster/node3/http.sock" queue push inputs one two 2>"$work/said" &
	by_http=$!
	wait_until 30 has_no_session 1 3
	join_again 3
	expect_failure wait $by_mount
	expect_status 125 wait $by_http
	grep 'has lost an earlier write' "$work/said"
	expect_equal old "$(cat "$(queue 1 inputs)@peek" "$(mnt 1)/cache/input")" "jobs and input"
	wait_until 30 serves 3
}

run_cases \
	plain_http_is_answered_to_the_same_machine_only \
	nobody_can_read_what_the_nodes_say \
	a_cut_off_follower_knows_before_the_majority_grants \
	a_cut_off_leader_knows_before_the_majority_grants \
	no_call_keeps_a_holder_from_handling_its_signal \
	nor_does_a_pause_after_the_call_or_a_wait_behind_others \
	nor_a_close_before_the_pause_on_a_crowded_machine \
	nor_if_the_guard_has_sent_the_signal \
	the_warning_about_a_cut_has_its_reason \
	a_cut_off_node_knows_first_also_of_locks_that_were_delegated_to_it \
	without_a_majority_nobody_is_granted_anything \
	two_followers_that_do_not_reach_each_other_talk_through_the_leader \
	a_push_fails_if_its_input_is_lost \
	the_nodes_stop_cleanly
