#!/usr/bin/env bash
# failover.sh - coordctl with several addresses, and when it cannot reach the cluster.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

cluster_up 3 --ttl $((2 * SLOW))s

all() { echo "$(url 1),$(url 2),$(url 3)"; }

ctl() { "$BUILD/coordctl" --url "$(all)" "$@"; }

waits_at() { lock_report 3 "$1" | jq -e "any(.waiters[]?; .node == $2)"; } # LOCK NODE

is_healthy() { [ "$(api "$1" /healthz | tail -n 1)" = 200 ]; } # NODE

is_served() { is_healthy 1 && is_healthy 2 && is_healthy 3; }

wrong_addresses_are_named() {
	expect_status 2 "$BUILD/coordctl" --url "$(url 1),n2:8081" status 2>"$work/error"
	grep "'n2:8081' must begin with http" "$work/error"
	expect_status 125 "$BUILD/coordctl" --url "$(url 8),$(url 9)" lock run none -- true 2>"$work/error"
	grep "nor do the other nodes" "$work/error"
}

# A node that hangs accepts connections, and answers nothing.
a_wait_goes_on_at_another_node() { # pause | stop
	local standby
	wait_until 20 is_served
	answers 200 .granted acquire 3 "$1" holder '"ttl":600'
	"$BUILD/coordctl" --url "$(all)" lock run "$1" -- touch "$work/$1" &
	standby=$!
	wait_until 10 waits_at "$1" 1
	mc "$1" 1
	wait_until 20 waits_at "$1" 2
	ctl queue push "$1" job
	expect_equal job "$(ctl queue pop -w 30 "$1")" "message"
	release 3 "$1" holder # the lock may have ended with the session of a busy node
	wait "$standby"
	[ -e "$work/$1" ]
	mc start 1
}

a_node_that_hangs_is_left() { a_wait_goes_on_at_another_node pause; }

a_node_that_stops_is_left() { a_wait_goes_on_at_another_node stop; }

an_outage_is_told_once() {
	local standby
	wait_until 20 is_served
	mc pause 2
	mc pause 3
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" lock run outage -- true 2>"$work/said" &
	standby=$!
	wait_until 20 grep "cannot reach the cluster" "$work/said"
	mc kill 1 # another reason, in the same outage
	mc resume 2
	mc resume 3
	mc start 1
	wait "$standby"
	expect_equal 1 "$(grep -c "cannot reach the cluster" "$work/said")" "lines"
}

run_cases \
	wrong_addresses_are_named \
	a_node_that_hangs_is_left \
	a_node_that_stops_is_left \
	an_outage_is_told_once
