#!/usr/bin/env bash
# fixtures.sh - the shared functions return when their effect is visible, and a case begins on a cluster that has recovered.
# No case here waits for anything itself.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3
mc up --clients 1 >"$work/up.log" 2>&1 || fail "no client: $(cat "$work/up.log")"

others() { echo c1 "$(($1 % 3 + 1))" "$((($1 + 1) % 3 + 1))"; } # SERVER

all_know_of_a_stop_and_of_a_start() {
	local first other
	first=$(leader 1)
	mc stop "$first"
	for other in $(others "$first"); do
		has_no_session "$other" "$first"
	done
	mc start "$first"
	for other in $(others "$first"); do
		has_session "$other" "$first"
	done
}

a_killed_node_has_closed_its_files() {
	mc kill 3
	flock -n "$cluster/node3/lock" true
}

the_next_case_begins_when_its_session_has_ended() {
	local other
	for other in $(others 3); do
		has_no_session "$other" 3
	done
	mc start 3
}

a_node_that_is_left_paused_is_named() {
	mc pause 2
	expect_status 1 python3 "$SOURCE/tests/lib/settle.py" settled "$cluster" 0 2>"$work/said"
	grep -x 'after 0 s, node2 is paused' "$work/said"
	mc resume 2
}

ttl_of() { sessions_of 1 ".[] | select(.node == $1) | .ttl_ms"; } # NODE

a_long_session_outlasts_a_kill() {
	local session
	outlast_kills 3
	session=$(raft 3 .session)
	mc kill 3
	mc start 3
	expect_equal "$session $((10000 * SLOW))" "$(raft 3 .session) $(ttl_of 3)" "the session and its TTL"
}

the_next_case_has_the_usual_ttl() { expect_equal 5000 "$(ttl_of 3)" "the TTL"; }

run_cases \
	all_know_of_a_stop_and_of_a_start \
	a_killed_node_has_closed_its_files \
	the_next_case_begins_when_its_session_has_ended \
	a_node_that_is_left_paused_is_named \
	a_long_session_outlasts_a_kill \
	the_next_case_has_the_usual_ttl
