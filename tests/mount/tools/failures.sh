#!/usr/bin/env bash
# failures.sh - goes through the failures in docs/reference/limits.md: the status names each one that needs a person, and none that heals by
# itself. filesystems.sh has the frozen disk. A node that waits for the name server is down for the others.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

start() {
	mc up
	becomes_well 1
}

a_holder_dies_and_coordd_is_replaced_or_back_in_time() {
	outlast_kills 2
	hold holder 2 held
	drop holder
	becomes_well 1
	mc restart 2
	becomes_well 1
	mc kill 2
	start
}

coordd_is_stopped() {
	mc stop 2
	appears 1 member_dead 'node 2: connection refused'
	start
	goes 1 member_dead
}

# It owns queues, has a worker, and has written to cache/. Its guard and its journal are lost with it.
the_leader_dies() {
	local dead other
	dead=$(leader 1)
	other=$((dead % 3 + 1))
	echo job >"$(queue "$dead" jobs)"
	exec 3<"$(queue "$dead" jobs)"
	read -r -u 3 _
	echo written >"$(mnt "$dead")/cache/value"
	kill -KILL "$(guards "$dead")" "$(node_pid "$dead")"
	rm "$(readlink "$cluster/node$dead/journal")"
	appears $other member_dead "node $dead: connection refused"
	exec 3<&-
	start
}

a_node_hangs_or_is_suspended() {
	mc pause 3
	appears 1 member_dead 'node 3: '
	appears 2 member_dead 'node 3: '
	start
}

a_majority_is_gone_and_then_all_nodes() {
	mc kill 2
	mc kill 3
	appears 1 no_majority 'cluster: no majority'
	appears 1 member_unreachable 'node [23]: connection refused'
	start
	goes 1 no_majority
	goes 1 member_unreachable
	mc kill 1
	mc kill 2
	mc kill 3
	start
}

cluster_up 3 --ttl $((1000 + 500 * SLOW))ms --worry-after 1h
run_cases \
	a_holder_dies_and_coordd_is_replaced_or_back_in_time \
	coordd_is_stopped \
	the_leader_dies \
	a_node_hangs_or_is_suspended \
	a_majority_is_gone_and_then_all_nodes
