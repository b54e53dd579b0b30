#!/usr/bin/env bash
# spread.sh - clients spread over all servers, although they were told of one, and again after a rolling restart.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

# Each server gets 16 on average. By chance, it gets fewer than 3 in one of 100,000 runs.
CLIENTS=48
FEWEST=3

cluster_up 3 --ttl $((5 * SLOW))s

clients_of() { ss -H -t -n -p state established dport = ":$((port + $1 - 1))" | grep -c "pid=${process[crowd]},"; } # NODE

are_spread() {
	local node

	for node in 1 2 3; do
		[ "$(clients_of "$node")" -ge $FEWEST ] || return 1
	done
}

# An attempt to move is a connection, too, but ends within a second.
stay_spread() { are_spread && sleep 1 && are_spread; }

clients_spread_and_come_back_after_a_rolling_restart() {
	local node

	(umask 077 && ctl --json token --client | jq -r .token >"$work/token")
	"$BUILD/bench/bench-crowd" $CLIENTS --dir "$work/crowd" --connect "127.0.0.1:$port" --client-token "$work/token" \
		--ttl $((10 * SLOW))s >"$work/crowd.out" &
	process[crowd]=$!
	wait_until 30 grep -x ready "$work/crowd.out"
	wait_until 30 stay_spread
	for node in 1 2 3; do
		mc stop "$node"
		mc start "$node"
	done
	wait_until 30 stay_spread
	note "clients of the servers: $(clients_of 1), $(clients_of 2), $(clients_of 3)"
	kill -0 "${process[crowd]}" # it ends if a client loses its lease
}

run_cases clients_spread_and_come_back_after_a_rolling_restart
