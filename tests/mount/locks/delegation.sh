#!/usr/bin/env bash
# delegation.sh - a lock that only one node uses is delegated to it, and needs no log entries. Another node can
# still get it as soon as it asks, or once the first node is gone.
#
#   COORDFS_DELEGATIONS  number of locks that are delegated to a node when it dies (default 10000)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

COUNT=${COORDFS_DELEGATIONS:-10000}
TTL_S=5

cluster_up 3 --ttl ${TTL_S}s

many() { "$SOURCE/tests/mount/locks/many_locks.py" "$@"; }

# delegations_are NODE COUNT: has the session of NODE this number of delegations, according to status/sessions?
delegations_are() {
	[ "$(sessions_of $(($1 % 3 + 1)) | jq "map(select(.node == $(id_of "$1")).delegations) | add // 0")" = "$2" ]
}

# Some entries are allowed, because a busy machine may need more than 100 ms for some pairs.
locking_in_a_loop_makes_no_entries() {
	local before
	many loop "$(lock 2 loop)" 1
	before=$(raft 2 .commit)
	many loop "$(lock 2 loop)" 2000
	[ $(($(raft 2 .commit) - before)) -le $((20 * SLOW)) ] || fail "from entry $before to $(raft 2 .commit)"
	wait_until 5 is_free 2 loop # if the last pair was slow, too, its release is in the log a moment later
	wait_until 5 is_free 1 loop
	expect_failure test -e "$(lock 2 loop)"
	expect_failure test -e "$(lock 1 loop)"
}

another_node_gets_what_is_not_held() {
	many loop "$(lock 2 idle)" 10
	within 2000 flock -n "$(lock 3 idle)" true
}

what_is_held_is_found_so() {
	hold a 1 found
	expect_status 1 flock -n "$(lock 2 found)" true
	drop a
	hold a 1 tested
	expect_equal locked "$(many range "$(lock 2 tested)")" "F_GETLK on another node"
	drop a
	wait_until 5 is_free 2 tested
	expect_equal free "$(many range "$(lock 2 tested)")" "F_GETLK on another node"
}

a_recall_leaves_the_holder_his_lock() {
	hold a 1 recalled
	grab b 2 recalled
	wait_until 5 waiters_are 3 recalled 1
	grab c 1 recalled
	wait_until 5 waiters_are 3 recalled 2
	has_not b
	drop a
	wait_until 5 has b
	[ "$(token_of b)" -gt "$(token_of a)" ] || fail "the token did not grow"
	drop b
	wait_until 5 has c
	drop c
}

others_see_a_holder_soon() {
	hold a 1 seen
	wait_until 2 holders_are 2 seen 1
	wait_until 2 holders_are 3 seen 1
	expect_equal "$(token_of a)" "$(token 3 seen)" "the token on another node"
	drop a
	wait_until 2 is_free 2 seen
}

# If two nodes take turns, each turn costs no more than a commit. A node that stalls causes other log entries, so
# only one of several attempts has to stay below the limit.
nodes_in_turn_do_not_fight_for_it() {
	local i before entries
	for _ in $(seq $((3 * SLOW))); do
		many loop "$(lock 1 turns)" 1
		before=$(raft 1 .commit)
		for i in 1 2 3 4 5 6 7 8 9 10; do
			many loop "$(lock $((1 + i % 2)) turns)" 1
		done
		entries=$(($(raft 1 .commit) - before))
		# Twenty requests are forty entries at most; a recall and a return come with the first.
		[ "$entries" -gt 44 ] || return 0
	done
	fail "$entries entries"
}

what_a_killed_process_had_stays() {
	local session begin lease
	many loop "$(lock 2 dead)" 1
	session=$(raft 2 .session)
	hold a 2 dead
	begin=$(now_ms)
	lease=$(raft 2 .lease_ms)
	mc kill 2
	mc start 2
	wait_until 5 has_lease 2
	since_then "$begin" "$lease"
	expect_equal "$session" "$(raft 2 .session)" "session after the restart"
	expect_failure flock -n "$(lock 3 dead)" true
	is_gone "${process[a]}" && fail "the holder was signalled"
	drop a
	within 2000 flock "$(lock 3 dead)" true
}

# thousands VERB COUNT: delegates COUNT locks to node 3, which holds half of them, and checks that it loses all of them
# when it is killed or paused.
thousands() {
	local begin
	rm -f "$work/ready"
	mkfifo "$work/ready"
	many hold "$cluster/mnt3/locks" "$2" >"$work/ready" &
	process[many]=$!
	if ! read -r _ <"$work/ready"; then
		wait "${process[many]}" || [ $? != 77 ] || skip "too few descriptors are allowed"
		fail "the locks were not taken"
	fi
	mc "$1" 3
	begin=$(now_ms)
	wait_until $((TTL_S + 1)) delegations_are 3 0
	note "$2 locks of the node were free after $(($(now_ms) - begin)) ms"
	many take "$cluster/mnt1/locks" "$2" 97
}

thousands_of_a_killed_node_are_free_within_the_ttl() {
	thousands kill "$COUNT"
	drop many
	mc start 3
}

thousands_of_a_stopped_node_are_free_within_the_ttl() {
	thousands pause "$COUNT"
	mc resume 3
	wait_until 10 is_gone "${process[many]}" # killed by the lost_signal
	drop many
}

a_stopped_node_loses_them() {
	local old
	many loop "$(lock 2 stopped)" 1
	old=$(raft 2 .session)
	mc pause 2
	within $(((TTL_S + 2) * 1000)) flock "$(lock 1 stopped)" true
	mc resume 2
	within 10000 flock "$(lock 2 stopped)" true
	[ "$(raft 2 .session)" != "$old" ] || fail "the session is the old one"
}

what_is_not_used_is_given_back() {
	many loop "$(lock 1 unused)" 1
	wait_until 20 delegations_are 1 0
	wait_until 20 delegations_are 2 0
}

run_cases \
	locking_in_a_loop_makes_no_entries \
	another_node_gets_what_is_not_held \
	what_is_held_is_found_so \
	a_recall_leaves_the_holder_his_lock \
	others_see_a_holder_soon \
	nodes_in_turn_do_not_fight_for_it \
	what_a_killed_process_had_stays \
	thousands_of_a_killed_node_are_free_within_the_ttl \
	thousands_of_a_stopped_node_are_free_within_the_ttl \
	a_stopped_node_loses_them \
	what_is_not_used_is_given_back
