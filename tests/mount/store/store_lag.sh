#!/usr/bin/env bash
# store_lag.sh - a replica of Redis that is slow, behind, unsafe or out of reach: who waits for it, and what the status says.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/own_redis.sh
. "$SOURCE/tests/lib/own_redis.sh"

servers() { report_on "$cluster/node1" store/status; }

server_is() { servers | jq -e ".servers[] | select(.addr == \"127.0.0.$1:$base\") | $2" >/dev/null; } # SERVER CONDITION

has_replicas() { [ "$(redis 1 info replication | grep -c state=online)" = "$1" ]; } # COUNT

add_replica() { serve "$1" "replicaof 127.0.0.1 $base" "${@:2}"; } # SERVER SETTING...

link_of() { # SERVER BYTES_PER_SECOND
	"$SOURCE/tests/mount/store/slow_link.py" "127.0.0.$1" $((base + 2)) "$base" "$2" &
	process[link]=$!
}

stores_a_job() {
	local before
	before=$(redis 1 dbsize) && bulky job >"$(queue 1 jobs)" && [ "$(redis 1 dbsize)" -gt "$before" ]
}

JOBS_ARE_MISSING='store: on node 1, .*: [1-9][0-9]* jobs?, 0 values and 0 former values$'

name_of() { echo "the replica 127.0.0.$1:$base of the master 127.0.0.1:$base"; } # SERVER

write_bulk() { # MACHINE
	local i=0
	until [ -e enough ]; do
		i=$((i + 1))
		head -c 1000000 /dev/urandom >"$(value "$1" "bulk$i")"
	done
	sync "$(value "$1" "bulk$i")"
}

small_work() { # MACHINE NUMBER
	echo "$2" | dd of="$(value "$1" flag)" conv=fsync status=none
	echo short >"$(queue "$1" short)"
	ctl lock run --once-per day "report$2" true
}

# It takes 14 seconds, and no step of it waits long on the server.
a_large_value_of_the_client_is_no_hang() {
	local writer
	head -c 2800000 /dev/urandom >large
	dd if=large of="$(value c1 large)" bs=4M conv=fsync status=none &
	writer=$!
	appears c1 store_replica_slow "store: on .*: the status on node 1 lists the replicas"
	while kill -0 "$writer" 2>/dev/null; do
		does_not_report c1 requests_hang
		sleep 0.5
	done
	wait "$writer"
}

# Checks J42.
only_the_writers_of_bulk_wait_for_a_slow_replica() {
	local machine=${1:-1} i writer
	begin_anew
	serve 1
	link_of 2 200000
	serve 2 "replicaof 127.0.0.2 $((base + 2))"
	wait_until 20 has_replicas 1
	node_up "redis://127.0.0.1:$base"
	[ "$machine" = 1 ] || mc up --clients 1
	wait_until 20 stores_a_job

	# One command of Redis takes 4 seconds on this link. Nobody else waits.
	head -c 800000 /dev/zero | ctl queue push --whole large
	appears 1 store_replica_slow "store: on node 1, .*: $(name_of 2)"
	[ "$machine" = 1 ] || a_large_value_of_the_client_is_no_hang
	write_bulk "$machine" &
	writer=$!
	wait_until 30 test -e "$(value "$machine" bulk2)"
	for i in 1 2 3; do
		within 5000 small_work "$machine" "$i"
	done
	touch enough
	wait "$writer"
	wait_until 20 server_is 2 '.lag_bytes == 0'
	note "$(bypassed) bytes have gone into the log"
	bypassed_is -lt 1000000
	goes 1 store_replica_slow

	# Another user of Redis fills the link for a minute.
	head -c 20000 /dev/zero | redis 1 -r 600 -x set other >/dev/null
	head -c 10000 /dev/urandom >input
	cp input "$(value "$machine" input)"
	within 5000 small_work "$machine" 4
	within 5000 cmp input "$(value 1 input)"
	does_not_report 1 requests_hang
}

the_same_holds_on_a_client() { only_the_writers_of_bulk_wait_for_a_slow_replica c1; }

# Server 3 keeps running, and cannot log in at its master any more.
leave_behind() { # URL
	node_up "$1"
	wait_until 20 server_is 3 '.reachable and .awaited and .state == "follows"'
	wait_until 20 stores_a_job
	redis 3 config set masterauth wrong
	redis 1 client kill addr "$(redis 1 client list type replica | grep -o 'addr=127.0.0.3:[0-9]*' | cut -d= -f2)"
	wait_until 40 server_is 3 '.state == "dead"'
	wait_until 20 stores_a_job
	appears 1 store_replica_behind "store: on node 1, .*lacks acknowledged bytes: $(name_of 3)$"
	status_on 1 | grep -E "^127.0.0.3:$base +replica +dead +[1-9][0-9]* +no +yes +safe +yes$"
}

sentinel() { redis-cli -e -p $((base + 1)) sentinel "$@"; }

sentinel_has() { sentinel replicas main | grep -A1 -x "$1" | grep -x "$2" >/dev/null; } # FIELD VALUE

promotes_server_3() {
	sentinel failover main || true # refused while it is under way, or knows no good replica
	redis 3 role | grep -x master >/dev/null
}

# Checks C19 and C27.
a_replica_that_is_behind_is_named_and_so_is_its_promotion() {
	begin_anew
	serve 1
	add_replica 2 "replica-priority 0"
	add_replica 3
	wait_until 20 has_replicas 2
	printf '%s\n' "port $((base + 1))" "bind 127.0.0.1" "sentinel monitor main 127.0.0.1 $base 1" >sentinel.conf
	redis-server "$PWD/sentinel.conf" --sentinel >>"$work/redis.log" &
	wait_until 20 sentinel_has ip 127.0.0.3
	leave_behind "redis+sentinel://127.0.0.1:$((base + 1))/main"
	status_on 1 | grep 'CONFIG SET replica-priority 0'
	redis 3 config set replica-priority 0
	goes 1 store_replica_behind
	redis 3 config set replica-priority 100
	appears 1 store_replica_behind "store: .*"

	# After their restarts, the node knows none of its puts, and the replica has forgotten its master's stream.
	drop redis3
	goes 1 store_replica_behind
	ctl restart
	echo "masterauth wrong" >>redis3.conf
	serve_again 3
	appears 1 store_replica_behind "store: .*"
	mc down # the node misses the failover
	wait_until 60 promotes_server_3
	mc up
	appears 1 store_missing "$JOBS_ARE_MISSING"
}

# Masters with equal epochs raise them one by one, which can undo a takeover.
serve_in_cluster() { # SERVER
	serve "$1" "cluster-enabled yes" "cluster-port $((base + 1))" "cluster-announce-ip 127.0.0.$1"
	redis "$1" cluster set-config-epoch "$1"
}

meet_cluster() { # SERVER
	serve_in_cluster "$1"
	redis "$1" cluster meet 127.0.0.1 "$base" $((base + 1))
}

replicate() { wait_until 20 redis "$1" cluster replicate "$(redis "$2" cluster myid)"; } # SERVER MASTER

# A Redis Cluster ignores the priority.
the_same_holds_in_a_redis_cluster() {
	local i
	begin_anew
	serve_in_cluster 1
	redis 1 cluster addslotsrange 0 16383
	for i in 2 3; do
		meet_cluster "$i"
		replicate "$i" 1
	done
	wait_until 20 has_replicas 2
	redis 3 config set replica-priority 0
	leave_behind "redis://127.0.0.1:$base"
	redis 3 config set cluster-replica-no-failover yes
	goes 1 store_replica_behind
	ctl restart
	wait_until 20 server_is 3 '.reachable and .behind'
	redis 2 cluster failover
	wait_until 20 server_is 3 ".behind and .master == \"127.0.0.2:$base\""
	wait_until 20 server_is 1 '.state == "follows" and (.behind | not)'
	does_not_report 1 store_missing
	redis 3 cluster failover takeover
	appears 1 store_missing "$JOBS_ARE_MISSING"
}

# ROLE does not list such a replica, and Sentinels promote it all the same.
a_replica_in_its_first_sync_is_named_and_so_is_its_promotion() {
	begin_anew
	serve 1 "bind 127.0.0.1 127.0.0.9" "repl-diskless-sync-delay 3600"
	node_up "redis://127.0.0.9:$base"
	add_replica 2
	wait_until 20 server_is 2 '.reachable and .may_take_over and (.awaited | not)'
	wait_until 20 stores_a_job
	drop redis1
	redis 2 replicaof no one
	redis 2 config set bind "127.0.0.2 127.0.0.9"
	appears 1 store_missing "$JOBS_ARE_MISSING"
}

knows_all_slots() { redis "$1" cluster info | grep cluster_slots_assigned:16384 >/dev/null; } # SERVER

the_first_sync_counts_in_a_redis_cluster_too() {
	begin_anew
	serve_in_cluster 1
	redis 1 config set repl-diskless-sync-delay 3600
	redis 1 cluster addslotsrange 0 16383
	meet_cluster 2
	node_up "redis://127.0.0.1:$base"
	wait_until 20 stores_a_job
	wait_until 20 knows_all_slots 2
	replicate 2 1
	wait_until 20 server_is 2 '.reachable and .may_take_over and (.awaited | not)'
	redis 2 cluster failover takeover
	appears 1 store_missing "$JOBS_ARE_MISSING"
}

is_only_a_master() { [ "$(servers | jq -r ".servers[] | select(.addr == \"127.0.0.$1:$base\") | .role")" = master ]; } # SERVER

a_replica_that_has_become_the_master_of_other_slots_is_forgotten() {
	local i
	begin_anew
	serve_in_cluster 1
	redis 1 cluster addslotsrange 1 16383
	for i in 2 3 4; do
		meet_cluster "$i"
	done
	redis 4 cluster addslots 0
	replicate 2 1
	replicate 3 1
	wait_until 20 has_replicas 2
	node_up "redis://127.0.0.1:$base"
	wait_until 20 server_is 3 '.reachable and .state == "follows"'
	wait_until 20 knows_all_slots 3
	replicate 3 4
	redis 3 cluster failover takeover
	wait_until 20 is_only_a_master 3
	wait_until 20 stores_a_job
	goes 1 store_unreplicated
}

a_replica_with_a_new_address_is_the_same_replica() {
	begin_anew
	serve 1
	add_replica 2 "bind 127.0.0.2 127.0.0.3"
	wait_until 20 has_replicas 1
	node_up "redis://127.0.0.1:$base"
	wait_until 20 grep -q ' id ' "$cluster/node1/redis-replicated"
	mc down
	redis 2 config set replica-announce-ip 127.0.0.3 bind 127.0.0.3
	redis 1 client kill type replica
	mc up
	wait_until 20 server_is 3 '.reachable and .state == "follows"'
	wait_until 20 eval 'servers | jq -e ".servers | length == 2"'
	expect_failure grep store.replica_dead "$cluster/node1/coordd.log"
	wait_until 20 stores_a_job
}

the_settings_of_replicas_are_checked() {
	local user="user coord on >a-password-of-this-test ~* +@all"
	begin_anew
	serve 1 "$user"
	add_replica 2 "$user" "appendfsync everysec" "maxmemory-policy allkeys-lru"
	add_replica 3 "$user -config" "appendonly no" "replica-priority 0"
	add_replica 4 "$user" "replica-announce-port $((base + 2))"
	add_replica 5
	add_replica 6 "$user -config -info"
	wait_until 20 has_replicas 5
	node_up "redis://coord:a-password-of-this-test@127.0.0.1:$base"
	appears 1 store_unsafe "store: on node 1, .*: $(name_of 2)$"
	appears 1 store_replica_evicts "store: on node 1, .*: $(name_of 2)$"
	redis 2 config set appendfsync always maxmemory-policy noeviction
	goes 1 store_unsafe
	goes 1 store_replica_evicts
	server_is 6 '.reachable and .settings == "unknown"'

	# Replicas that cannot be asked are named, and are no problem.
	becomes_well 1
	stores_a_job
	status_on 1 >said
	grep "cannot ask the replica 127.0.0.4:$((base + 2)) .*: connection refused" said
	grep "cannot ask the replica 127.0.0.5:$base .*: WRONGPASS" said
	expect_failure grep ^REDIS said
	expect_equal 2 "$(grep -c ' store.unknown ' "$cluster/node1/coordd.log")" "warnings"

	redis 3 config set replica-priority 1
	appears 1 store_unsafe "store: on node 1, .*: $(name_of 3)$"
	status_on 1 --json | jq -e '.store.servers | length == 6'
}

run_cases \
	only_the_writers_of_bulk_wait_for_a_slow_replica \
	the_same_holds_on_a_client \
	a_replica_that_is_behind_is_named_and_so_is_its_promotion \
	the_same_holds_in_a_redis_cluster \
	a_replica_in_its_first_sync_is_named_and_so_is_its_promotion \
	the_first_sync_counts_in_a_redis_cluster_too \
	a_replica_that_has_become_the_master_of_other_slots_is_forgotten \
	a_replica_with_a_new_address_is_the_same_replica \
	the_settings_of_replicas_are_checked
