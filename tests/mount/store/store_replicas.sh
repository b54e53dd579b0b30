#!/usr/bin/env bash
# store_replicas.sh - a planned failover of Redis loses no job: with Sentinels, in a Redis Cluster, and behind one address.
# The replica that is promoted has joined late, and the node restarts in the middle of the failover.
#
#   COORDFS_REPLICAS  how many the master has (default 2)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/own_redis.sh
. "$SOURCE/tests/lib/own_redis.sh"

REPLICAS=${COORDFS_REPLICAS:-2}
LATE=$((REPLICAS + 1)) # server 1 is the master
ADDRESS=127.0.0.9      # moves to the master; open connections stay where they are
singles=0

role_has() { redis "$1" role | grep -x "$2" >/dev/null; } # SERVER LINE

# Sentinels promote the replica with the lowest number for its priority.
add_replica() { serve "$1" "replicaof 127.0.0.1 $base" "replica-priority $((100 - $1))"; } # SERVER

# set_up ADD URL: the function ADD starts each replica, the last one while the node runs.
set_up() {
	local i
	for ((i = 2; i <= LATE; i++)); do
		[ "$i" != "$LATE" ] || node_up "$2"
		"$1" "$i"
		wait_until 20 role_has "$i" connected
	done
	wait_until 20 grep -q " 127.0.0.$LATE:" "$cluster/node1/redis-replicated"
	wait_until 20 takes_jobs 1
}

push() { bulky "$1" >"$(queue 1 jobs)" && bulky "$1" >>pushed; } # JOB

takes_jobs() { # SERVER
	local before
	sleep 0.2
	before=$(redis "$1" dbsize) && push "single-$((++singles))" && [ "$(redis "$1" dbsize)" -gt "$before" ]
}

produce() {
	local i=0
	until [ -e enough ]; do
		push $((++i))
		sleep 0.05
	done
} 2>/dev/null

# promote COMMAND...: runs the command while jobs are pushed.
promote() {
	local producer
	produce &
	producer=$!
	wait_until 20 "$@"
	wait_until 30 role_has "$LATE" master
	push promoted
	ctl restart
	push restarted
	touch enough
	wait "$producer"
}

no_job_is_lost() { # MASTER
	wait_until 60 takes_jobs "$1"
	ctl queue set jobs --max-deliveries 1
	diff <(sort pushed) <(sort "$(queue 1 jobs@drain)")
	does_not_report 1 store_missing
}

sentinel() { redis-cli -e -p $((base + 1)) sentinel "$@"; }

sentinel_knows_all() { [ "$(sentinel replicas main | grep -A1 -x master-link-status | grep -cx ok)" = "$REPLICAS" ]; }

with_sentinels() {
	begin_anew
	serve 1
	printf '%s\n' "port $((base + 1))" "bind 127.0.0.1" "sentinel monitor main 127.0.0.1 $base 1" >sentinel.conf
	redis-server "$PWD/sentinel.conf" --sentinel >>"$work/redis.log" &
	set_up add_replica "redis+sentinel://127.0.0.1:$((base + 1))/main"
	sentinel reset main # it looks for replicas now
	wait_until 30 sentinel_knows_all
	promote sentinel failover main
	no_job_is_lost "$LATE"
}

serve_in_cluster() { serve "$1" "cluster-enabled yes" "cluster-port $((base + 1))" "cluster-announce-ip 127.0.0.$1"; } # SERVER

add_to_cluster() { # SERVER
	serve_in_cluster "$1"
	redis "$1" cluster set-config-epoch "$1"
	redis "$1" cluster meet 127.0.0.1 "$base" $((base + 1))
	wait_until 20 redis "$1" cluster replicate "$(redis 1 cluster myid)"
}

knows_the_late_one() { redis "$1" cluster nodes | grep "127.0.0.$LATE:.*slave" >/dev/null; } # SERVER

knows_the_slots() { redis "$1" cluster info | grep ^cluster_state:ok >/dev/null; } # SERVER

# With TAKEOVER, as with FORCE, the old master does not pause its writers. It needs no vote, which Redis asks for only once, and refuses
# while the epochs of new servers still change. So the master gets an epoch that needs no change.
in_a_redis_cluster() {
	begin_anew
	serve_in_cluster 1
	redis 1 cluster set-config-epoch 100
	redis 1 cluster addslotsrange 0 16383
	set_up add_to_cluster "redis://127.0.0.1:$base"
	wait_until 20 knows_the_late_one 1
	wait_until 20 knows_the_slots "$LATE"
	promote redis "$LATE" cluster failover takeover
	no_job_is_lost "$LATE"
}

# The operator takes longer than a replica needs to count as dead.
behind_one_address() {
	local i
	begin_anew
	serve 1 "bind 127.0.0.1 $ADDRESS"
	set_up add_replica "redis://$ADDRESS:$base"
	promote redis "$LATE" replicaof no one
	appears 1 store_unreplicated "store: on node 1, .*into the log.*: the replica 127.0.0.$LATE:$base of the master $ADDRESS:$base"
	for i in $(seq 16); do
		sleep 1
		push "slow-$i"
	done
	redis 1 config set bind 127.0.0.1
	redis "$LATE" config set bind "127.0.0.$LATE $ADDRESS"
	for ((i = 1; i < LATE; i++)); do
		redis "$i" replicaof "127.0.0.$LATE" "$base"
	done
	no_job_is_lost "$LATE"
	goes 1 store_unreplicated
}

# Behind NAT, the address of a replica can lead to its master. That must not pass for a finished failover.
a_replica_with_the_address_of_its_master_is_not_forgotten() {
	begin_anew
	serve 1
	serve 2 "replicaof 127.0.0.1 $base"
	serve 3 "replicaof 127.0.0.1 $base" "replica-announce-ip 127.0.0.1"
	wait_until 20 role_has 2 connected
	wait_until 20 role_has 3 connected
	node_up "redis://127.0.0.1:$base"
	wait_until 20 takes_jobs 1
	mc down
	redis 3 replicaof no one
	mc up
	appears 1 store_unreplicated "store: on node 1, .*: the replica 127.0.0.1:$base of the master"
}

# One replica is frozen, and an additional one is killed.
dead_replicas_do_not_keep_the_bytes_out_of_redis() {
	LATE=$((LATE + 1))
	begin_anew
	serve 1
	set_up add_replica "redis://127.0.0.1:$base"
	drop "redis$LATE"
	[ "$REPLICAS" = 1 ] || kill -STOP "${process[redis3]}"
	push "$(printf %05000d 0)"
	wait_until 10 bypassed_is -ge 5000
	no_job_is_lost 1
	goes 1 store_unreplicated
	grep -q "WARN store.replica_dead server=127.0.0.1:$base " "$cluster/node1/coordd.log"
	wait_until 10 bypassed_is = 0
}

has_no_replica() { redis "$1" info replication | grep ^connected_slaves:0 >/dev/null; } # SERVER

# The replica comes and goes while the node is down. No program reads the lost job.
a_failover_that_loses_a_job_is_reported() {
	begin_anew
	serve 1 "bind 127.0.0.1 $ADDRESS"
	add_replica 2
	wait_until 20 role_has 2 connected
	redis 2 replicaof no one
	wait_until 20 has_no_replica 1
	node_up "redis://$ADDRESS:$base"
	wait_until 20 takes_jobs 1
	drop redis1
	redis 2 config set bind "127.0.0.2 $ADDRESS"
	appears 1 store_missing "store: on node 1, .*: 1 job, 0 values and 0 former values"
}

# The status advises to shut a failing replica down, so it must not name the only living server as one.
a_promoted_replica_is_not_named_as_a_failing_one() {
	begin_anew
	serve 1 "bind 127.0.0.1 $ADDRESS"
	LATE=2 set_up add_replica "redis://$ADDRESS:$base"
	drop redis1
	redis 2 replicaof no one
	redis 2 config set bind "127.0.0.2 $ADDRESS"
	appears 1 store_unreplicated "store: on node 1, .*: the master is $ADDRESS:$base"
	push "$(printf %05000d 0)"
	wait_until 10 bypassed_is -ge 5000
	serve 3 "replicaof 127.0.0.2 $base"
	no_job_is_lost 2
	goes 1 store_unreplicated
}

# Without a replica, the offset of Redis 7.0 stands still. store_unsafe shows that the node has checked the server again.
a_demotion_that_is_taken_back_is_no_loss() {
	begin_anew
	serve 1
	node_up "redis://127.0.0.1:$base"
	wait_until 20 takes_jobs 1
	redis 1 replicaof 127.0.0.2 "$base"
	redis 1 replicaof no one
	redis 1 config set appendfsync everysec
	appears 1 store_unsafe "store: .*"
	no_job_is_lost 1
}

run_cases \
	with_sentinels \
	in_a_redis_cluster \
	behind_one_address \
	a_failover_that_loses_a_job_is_reported \
	a_promoted_replica_is_not_named_as_a_failing_one \
	a_replica_with_the_address_of_its_master_is_not_forgotten \
	a_demotion_that_is_taken_back_is_no_loss \
	dead_replicas_do_not_keep_the_bytes_out_of_redis
