#!/usr/bin/env bash
# membership.sh - a node joins a running cluster, becomes a voter, and is removed again, while locks are used.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3 --ttl $((5 * SLOW))s

# members BODY [SECRET]: sends POST /members to the leader; prints the answer, and then its status on a line of its own.
members() {
	curl -s -m $((20 * SLOW)) -w '\n%{http_code}\n' -H "Authorization: Bearer ${2:-$(cat "$cluster/secret")}" \
		-d "$1" "http://127.0.0.1:$((port + $(leader 1) - 1))/members"
}

is_voter() { raft 1 "any(.servers[]; .id == $1 and .voter)" | grep -qx true; }

is_no_member() { ! is_member "$1"; }

is_member() { raft 1 "any(.servers[]; .id == $1)" | grep -qx true; }

a_fourth_node_joins_and_becomes_a_voter() {
	hold a 1 joining
	mc up -n 4
	wait_until 20 is_voter 4
	expect_status 1 flock -n "$(lock 4 joining)" true
	grab b 4 joining
	wait_until 5 waiters_are 1 joining 1
	drop a
	wait_until 5 has b
	[ "$(token_of b)" -gt "$(token_of a)" ] || fail "the token did not grow"
	drop b
}

four_nodes_go_on_without_one() {
	mc kill "$(leader 1 | awk '{ print $1 % 3 + 2 }')"
	wait_until 10 timeout $((2 * SLOW)) flock -n "$(lock 1 three)" true
	mc up
}

a_restarted_newcomer_remembers_who_it_is() {
	mc stop 4
	mc start 4
	expect_equal 4 "$(raft 4 .id)" "id"
	within 5000 flock -w $((5 * SLOW)) "$(lock 4 again)" true
}

owns_nothing() { jq -e "any(.nodes[]; .id == $1 and .weight == 0 and .share == 0)" "$(mnt 1)/status/ring"; } # NODE

a_node_of_weight_0_looks_after_nothing() {
	mc stop 4
	mc up -- --ttl $((5 * SLOW))s --weight 0 # for the node that starts now
	wait_until 10 owns_nothing 4
	echo job >"$(queue 4 light)"
	expect_equal job "$(head -n 1 "$(queue 4 light)")" "message"
	jq -e --arg host "$(uname -n)" 'all(.nodes[]; .host == $host)' "$(mnt 4)/status/nodes"
}

a_removed_node_is_no_member_and_the_rest_goes_on() {
	local answer
	[ "$(leader 1)" != 4 ] || mc stop 4
	answer=$(members '{"op":"remove","id":4}')
	expect_equal 200 "$(tail -n 1 <<<"$answer")" "status of $answer"
	wait_until 10 is_no_member 4
	within 5000 flock -w $((5 * SLOW)) "$(lock 1 removed)" true
	within 5000 flock -w $((5 * SLOW)) "$(lock 3 removed)" true
}

bad_requests_are_refused_with_a_reason() {
	local answer body
	for body in '{"op":"remove","id":77}' '{"op":"promote","id":77}' '{"op":"dance"}' '{"op":' '[]' \
		'{"op":"add"}' '{"op":"add","addr":"nonsense"}' '{"op":"remove","id":-1}' \
		'{"op":"remove","id":3.5}' '{"op":"add","addr":"0.0.0.0:7101"}' '{"op":"add","addr":"::1:7101"}' '{"op":"remove","id":"x"}' ''; do
		answer=$(members "$body")
		grep -qE '^4[0-9][0-9]$' <<<"$(tail -n 1 <<<"$answer")" || fail "'$body' was answered $answer"
		head -n 1 <<<"$answer" | jq -e '.error and .message' || fail "'$body' was answered $answer"
	done
	expect_equal 401 "$(members '{"op":"remove","id":3}' 'not the secret at all' | tail -n 1)" "status"
	is_member 3
}

run_cases \
	a_fourth_node_joins_and_becomes_a_voter \
	four_nodes_go_on_without_one \
	a_restarted_newcomer_remembers_who_it_is \
	a_node_of_weight_0_looks_after_nothing \
	a_removed_node_is_no_member_and_the_rest_goes_on \
	bad_requests_are_refused_with_a_reason
