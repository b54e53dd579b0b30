#!/usr/bin/env bash
# membership.sh - a node joins a running cluster, becomes a voter, and is removed again, while locks are used.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3 --ttl $((5 * SLOW))s

# members BODY [SECRET]: sends POST /members to the leader; prints the answer, and then its status on a line of its own.
members() {
	curl -s -m $((20 * SLOW)) -w '\n%{http_code}\n' -H "Authorization: Bearer ${2:-$(cat "$cluster/secret")}" \
		-d "$1" "http://127.0.0.1:$((port + $(leader 1) - 1))/members"
}

is_voter() { raft 1 "any(.servers[]; .id == $1 and .voter)" | grep -qx true; }

reaches_all() { jq -e 'all(.nodes[]; .reachable)' "$(mnt "$1")/status/nodes"; } # NODE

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

# Node 4 has needed libcurl to join.
no_running_node_has_loaded_libcurl() {
	local i

	for i in 1 4; do
		cat "/proc/$(node_pid "$i")/maps" >"$work/maps"
		grep -q libgnutls "$work/maps"
		expect_failure grep -E 'lib(curl|ldap|krb5|ssl)' "$work/maps"
	done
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
	members '{"op" "add"}' | grep "line 1, column 7"
	expect_equal 401 "$(members '{"op":"remove","id":3}' 'not the secret at all' | tail -n 1)" "status"
	is_member 3
}

a_live_voter_stays_while_another_one_is_down() {
	local host
	host="host \"$(uname -n)\""
	mc stop 3
	expect_status 125 ctl members remove 2 2>"$work/said"
	grep -F "node 2 (127.0.0.1:$((port + 1)), $host) stays" "$work/said"
	grep -F "Down or behind: node 3 (127.0.0.1:$((port + 2))" "$work/said"
	expect_status 125 ctl members remove "127.0.0.1:$((port + 1))" 2>"$work/said"
	grep -E "stays, because it runs and 127.0.0.1:$((port + 2)) is down|Down or behind: node 3" "$work/said"
	expect_equal 409 "$(members '{"op":"demote","id":1}' | tail -n 1)" "status"
	flock -w $((5 * SLOW)) "$(lock 1 stayed)" true
	mc start 3
	expect_status 125 ctl members demote 127.0.0.1 2>"$work/said"
	grep -F "several members have the address '127.0.0.1'" "$work/said"
	expect_status 125 ctl members demote 127.0.0 2>"$work/said"
	grep -F "no member has the address '127.0.0'" "$work/said"
	ctl members demote "127.0.0.1:$((port + 2))" | grep "^node 3 (127.0.0.1:$((port + 2)).*) is demoted$"
	wait_until 10 ctl members promote 3
}

# The copy runs on this machine, at another port.
a_copy_of_a_running_node_is_refused_and_named() {
	local -a copy=(timeout $((60 * SLOW)) coordd --dir "$work/copy" --secret-file "$cluster/secret"
		--listen "127.0.0.1:$((port + 8))" --http off --mount "$work/copy.mnt")
	mc stop 3
	cp -a "$cluster/node3" "$work/copy"
	mc start 3
	hold original 3 cloned
	wait_until 10 reaches_all 3
	expect_status 3 "${copy[@]}" 2>"$work/said"
	grep "this is a copy of node 3" "$work/said"
	expect_failure grep -F "$work/copy.mnt" /proc/self/mountinfo
	[ ! -L "$work/copy/journal" ]
	grep -h "WARN peer.copy id=3 addr=127.0.0.1" "$cluster"/node[12]/coordd.log
	expect_status 1 flock -n "$(lock 1 cloned)" true
	expect_status 1 "${copy[@]}"
	mc kill 3 # the original may come back
	mc start 3
	wait_until 10 reaches_all 3
	drop original
}

# shows SECRET: prints the status with which node 2 answers a request with this secret.
shows() { curl -s -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $1" "http://127.0.0.1:$((port + 1))/nothing"; }

the_secret_is_changed_only_if_all_members_run() {
	local old
	old=$(cat "$cluster/secret")
	mc stop 3
	expect_status 125 ctl secret rotate --secret-file "$cluster/secret" 2>"$work/said"
	grep "127.0.0.1:$((port + 2)).*the secret is as it was" "$work/said"
	expect_equal "$old" "$(cat "$cluster/secret")" "secret"
	expect_status 125 ctl leave 2>"$work/said" # nor may one of the other two leave
	grep "too few of the other voters can be reached for a majority, 1 of 2" "$work/said"
	mc start 3
	hold keeper 2 rotating
	ctl secret rotate --secret-file "$cluster/secret" | grep "All 3 nodes have the new secret"
	expect_failure grep 'http.denied.*path="/rotate"' "$cluster"/node*/coordd.log
	expect_equal "401 404" "$(shows "$old") $(shows "$(cat "$cluster/secret")")" "status of the old and the new secret"
	mc stop 3
	mc start 3
	expect_status 1 flock -n "$(lock 3 rotating)" true
	drop keeper
}

an_address_that_leads_to_another_member_fails_a_rotation() {
	local old id
	old=$(cat "$cluster/secret")
	id=$(members "{\"op\":\"add\",\"addr\":\"localhost:$port\"}" | sed -n 1p | jq -e .id)
	wait_until 10 is_member "$id"
	expect_status 125 ctl secret rotate --secret-file "$cluster/secret" 2>"$work/said"
	grep "the address of node $id leads to node 1" "$work/said"
	expect_equal "$old" "$(cat "$cluster/secret")" "secret"
	ctl members remove "$id"
}

# leaves NODE
leaves() {
	local pid
	pid=$(node_pid "$1")
	wait_until 10 reaches_all "$1"
	ctl_on "$1" leave | grep "Node $1 has left"
	is_gone "$pid"
	expect_failure mountpoint -q "$(mnt "$1")"
}

the_leader_and_a_follower_leave_but_not_the_last_node() {
	local first last
	first=$(leader 1)
	leaves "$first"
	wait_until 20 flock -w "$SLOW" "$(lock $((first % 3 + 1)) left)" true
	last=$(leader $((first % 3 + 1)))
	leaves $((6 - first - last))
	wait_until 20 flock -w "$SLOW" "$(lock "$last" left)" true
	expect_status 125 ctl_on "$last" leave 2>"$work/said"
	grep "last voter" "$work/said"
	coordd --dir "$cluster/node$first" --secret-file "$cluster/secret" --http off 2>"$work/said" &
	wait_until 20 grep 'node.removed\|was removed' "$work/said"
	kill $! || true # it may have ended by itself
	wait $! || true
}

run_cases \
	a_fourth_node_joins_and_becomes_a_voter \
	no_running_node_has_loaded_libcurl \
	four_nodes_go_on_without_one \
	a_restarted_newcomer_remembers_who_it_is \
	a_node_of_weight_0_looks_after_nothing \
	a_removed_node_is_no_member_and_the_rest_goes_on \
	bad_requests_are_refused_with_a_reason \
	a_live_voter_stays_while_another_one_is_down \
	a_copy_of_a_running_node_is_refused_and_named \
	the_secret_is_changed_only_if_all_members_run \
	an_address_that_leads_to_another_member_fails_a_rotation \
	the_leader_and_a_follower_leave_but_not_the_last_node
