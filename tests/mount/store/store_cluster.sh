#!/usr/bin/env bash
# store_cluster.sh - messages and values are in a Redis Cluster of three masters and three replicas. Keys move from one
# master to another, and a master is killed under load: its replica must have all acknowledged data.
#
#   COORDFS_LOAD_S  time during which masters are killed, paused and replaced under load (default 1: one is killed)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/load.sh
. "$(dirname "$0")/../../lib/load.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
SERVERS=(1 2 3 4 5 6)
LOAD_S=${COORDFS_LOAD_S:-1}

need_fuse
first_port=$(free_port) # of the Redis servers, not of the nodes

redis_port() { echo $((first_port + $1)); }

redis() { # SERVER COMMAND...
	local at
	at=$(redis_port "$1")
	shift
	timeout $((5 * SLOW)) redis-cli -h 127.0.0.1 -p "$at" "$@"
}

redis_stop() {
	local i
	for i in "${SERVERS[@]}"; do
		kill -KILL "$(cat "$work/redis$i/pid")" 2>/dev/null || true # one may be dead already
	done
}
trap 'redis_stop; cleanup' EXIT

answers() { [ "$(redis "$1" ping)" = PONG ]; }

says() { redis "$1" cluster info | tr -d '\r' | grep -qx "$2"; } # SERVER LINE

start_server() { # SERVER
	redis-server --port "$(redis_port "$1")" --cluster-port $(($(redis_port "$1") + 8)) --bind 127.0.0.1 \
		--dir "$work/redis$1" --cluster-enabled yes --cluster-node-timeout $((1000 + 1000 * SLOW)) \
		--appendonly yes --appendfsync always --save '' </dev/null >>"$work/redis$1/log" 2>&1 &
	echo $! >"$work/redis$1/pid"
}

start_servers() {
	local i
	local -a all=()
	for i in "${SERVERS[@]}"; do
		mkdir "$work/redis$i"
		start_server "$i"
		all+=("127.0.0.1:$(redis_port "$i")")
	done
	for i in "${SERVERS[@]}"; do
		wait_until 10 answers "$i"
	done
	redis-cli --cluster create "${all[@]}" --cluster-replicas 1 --cluster-yes >"$work/create.log"
	for i in "${SERVERS[@]}"; do
		wait_until 20 says "$i" cluster_state:ok
	done
}

if ! (start_servers) >"$work/redis.log" 2>&1; then
	tail -n 20 "$work/redis.log" "$work/create.log"
	echo "not ok store_cluster: a Redis Cluster comes up"
	exit 1
fi

COORDFS_STORE=redis://127.0.0.1:$(redis_port 4),127.0.0.1:$(redis_port 1)
cluster_up 3 --timeo $((30 * SLOW))s --ttl $((5 * SLOW))s

keys_on() { redis "$1" dbsize; } # SERVER

each_master_has_some() { [ "$(keys_on 1)" -gt 0 ] && [ "$(keys_on 2)" -gt 0 ] && [ "$(keys_on 3)" -gt 0 ]; }

no_keys_are_left() { [ "$(keys_on 1) $(keys_on 2) $(keys_on 3)" = "0 0 0" ]; }

push_each() { # NODE NAME FIRST LAST
	local i
	for ((i = $3; i <= $4; i++)); do
		bulky "$i" >"$(queue "$1" "$2")" || return 1
	done
}

shows() { [ "$(cat "$(queue "$1" "$2@peek")")" = "$3" ]; } # NODE NAME TEXT

messages_are_spread_and_found() {
	push_each 1 spread 1 60
	each_master_has_some || fail "one server has nothing"
	wait_until 5 shows 2 spread "$(bulky {1..60})"
	wait_until 5 test -f "$(queue 3 spread)"
	expect_equal "$(bulky {1..60})" "$(cat "$(queue 3 spread@drain)")" "what is taken"
	wait_until 10 no_keys_are_left
}

values_are_spread_and_found() {
	local i
	head -c 200000 /dev/urandom >"$work/value"
	for i in $(seq 12); do
		dd if="$work/value" of="$cluster/mnt1/cache/spread$i" bs=64k conv=fsync status=none
	done
	each_master_has_some || fail "one server has nothing"
	for i in $(seq 12); do
		cmp "$work/value" "$cluster/mnt$((i % 2 + 2))/cache/spread$i"
	done
	rm "$cluster"/mnt1/cache/spread*
	wait_until 20 no_keys_are_left
}

read_at_0() { python3 -c 'import os; print(os.pread(0, 100, 0).decode().strip())'; }

# A close would wait for the killed coordd, so the descriptor is closed first.
kill_and_start() ( # NODE
	exec 5<&-
	kill_coordd_of "$1"
	mc start "$1"
)

# The new size puts the version into the journal. So the next coordd knows it, but has yet to fetch its bytes.
# Checks V7.
an_old_descriptor_reads_the_new_value_after_a_kill() {
	printf %-6000s older | dd of="$(mnt 2)/cache/polled" bs=8k iflag=fullblock conv=fsync status=none
	exec 5<"$(mnt 1)/cache/polled"
	expect_equal older "$(read_at_0 <&5)" "the first read"
	printf %-5000s new | dd of="$(mnt 2)/cache/polled" bs=8k iflag=fullblock conv=fsync status=none
	expect_equal 5000 "$(stat -c %s - <&5)" "the size"
	kill_and_start 1
	expect_equal new "$(read_at_0 <&5)" "the read after the kill"
	exec 5<&-
	rm "$(mnt 2)/cache/polled"
	wait_until 20 no_keys_are_left
}

# Keys are written and read while their slot moves to another server (ASK), and after that (MOVED).
keys_may_move() {
	push_each 1 moves 1 40
	redis-cli --cluster reshard "127.0.0.1:$(redis_port 1)" --cluster-from "$(redis 1 cluster myid)" \
		--cluster-to "$(redis 2 cluster myid)" --cluster-slots 2000 --cluster-yes >"$work/reshard.log" &
	push_each 2 moves 41 120
	wait $! || fail "$(tail -n 5 "$work/reshard.log")"
	push_each 3 moves 121 160
	expect_equal "$(bulky {1..160})" "$(cat "$(queue 3 moves@drain)")" "what is taken"
	wait_until 10 no_keys_are_left
}

is_master() { [ "$(redis "$1" role | head -n1)" = master ]; } # SERVER

# replica_of SERVER: prints the replica of this master; fails if there is none. The answer of ROLE has "master", an
# offset, and the address and offset of each replica.
replica_of() {
	local at
	at=$(redis "$1" role | sed -n '1 { /^master/! q; }; 4 p')
	[ -n "$at" ] && echo $((at - first_port))
}

masters() {
	local i
	for i in "${SERVERS[@]}"; do
		! is_master "$i" || echo "$i"
	done
}

each_master_has_a_replica() {
	local i all
	all=$(masters)
	[ "$(wc -w <<<"$all")" = 3 ] || return 1
	for i in $all; do
		replica_of "$i" >/dev/null && says "$i" cluster_state:ok || return 1
	done
}

# Redis gives a planned failover up after five seconds.
hands_over_to() { redis "$1" cluster failover && comes_true 6000 is_master "$1"; } # REPLICA

# Lets a replica take over from a master, which is killed, paused, or told to hand over.
replace_a_master() { # HOW OFTEN BEFORE
	local master replica pid
	local -a all
	mapfile -t all < <(masters)
	master=${all[RANDOM % ${#all[@]}]}
	replica=$(replica_of "$master")
	pid=$(cat "$work/redis$master/pid")
	case $(($1 % 3)) in
	0) kill -KILL "$pid" ;;
	1) kill -STOP "$pid" ;;
	2) wait_until 30 hands_over_to "$replica" ;;
	esac
	wait_until 30 is_master "$replica"
	case $(($1 % 3)) in
	0) start_server "$master" ;;
	1) kill -CONT "$pid" ;;
	esac
}

a_master_that_dies_takes_nothing_along() {
	local end times=0
	begin_load dies
	end=$(($(now_ms) + LOAD_S * 1000))
	while [ "$times" = 0 ] || [ "$(now_ms)" -lt "$end" ]; do
		sleep "$((RANDOM % 2)).$((RANDOM % 10))"
		wait_until 60 each_master_has_a_replica
		replace_a_master $times
		times=$((times + 1))
	done
	end_load "$times masters replaced"
}

run_cases \
	messages_are_spread_and_found \
	values_are_spread_and_found \
	an_old_descriptor_reads_the_new_value_after_a_kill \
	keys_may_move \
	a_master_that_dies_takes_nothing_along
