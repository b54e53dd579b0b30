#!/usr/bin/env bash
# benchmarks.sh - the clients of bench/ do what their results say, in coordfs, Redis and etcd, and bench/cost.py counts
# what the nodes spend. No case judges a speed.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
CASE_S=$((5 * CASE_S))
# shellcheck source=bench/peers/servers.sh
. "$SOURCE/bench/peers/servers.sh"
# shellcheck source=bench/quota.sh
. "$SOURCE/bench/quota.sh"

# wait_until drops what goes to stderr.
die() { fail "$@" 2>&1; }

export ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 # clients keep their connections until the process ends
cluster_up 3
servers_port=$((port + 24))

# figure METRIC: prints a result of the last measure.
figure() { awk -v metric="$1" '$2 == metric { print $3 }' "$work/results"; }

# figure_is METRIC CONDITION: the condition is an expression of awk, in which x is the result.
figure_is() { awk -v x="$(figure "$1")" "BEGIN { exit !(x != \"\" && ($2)) }"; }

# run COMMAND...: makes a short measure.
run() { { "$@" -s 0.2 >"$work/results"; } 2>&1; }

# measure RATE COMMAND...: repeats a measure until RATE is above 0, as a busy machine may give the clients no turn.
measure() { wait_until 30 has_measured "$@"; }

has_measured() {
	run "${@:2}" || die "the measure has failed: ${*:2}"
	figure_is "$1" 'x > 0'
}

redis() { redis-cli -p "$servers_port" "$@"; }

# The case's trap ends the server.
redis_anew() {
	has_redis || skip "no redis-server"
	rm -rf "$work/servers"
	wait_until 10 port_is_free "$servers_port"
	redis_start "$servers_port" always
}

port_is_free() { ! (: <>"/dev/tcp/127.0.0.1/$1"); }

a_contended_lock_changes_its_holder() {
	measure handover_3c_changes "$BUILD/bench/bench-mount" handover -c 3 "$(mnt 1)" "$(mnt 2)" "$(mnt 3)"
	figure_is handover_3c_rate 'x > 0'
	figure_is handover_3c_p99 "x >= $(figure handover_3c_p50)"
}

# On a busy machine, another node may lead by the time of the measure, or one node may lag behind.
every_role_has_worked() {
	local role

	run "$SOURCE/bench/cost.py" "$cluster" "$BUILD/bench/bench-queue" -p 2 -c 2 "$(mnt $(($(leader 1) % 3 + 1)))" || return
	for role in caller leader voter; do
		figure_is "queue_2p2c_cpu_$role" 'x > 0' && figure_is "queue_2p2c_sent_$role" 'x > 0' &&
			figure_is "queue_2p2c_written_$role" 'x >= 100' || return
	done
	figure_is queue_2p2c_rate 'x > 0'
}

# A message has 100 bytes.
costs_are_counted_for_each_role() {
	[ "$(stat -f -c %T "$work")" != tmpfs ] || skip "the kernel counts no writes to a tmpfs"
	wait_until 30 every_role_has_worked
	figure_is queue_2p2c_sent_leader 'x >= 100'
	figure_is queue_2p2c_log 'x >= 100'
	figure_is queue_2p2c_cpu_busiest "x >= $(figure queue_2p2c_cpu_leader)"
}

events_and_their_costs_are_measured() {
	"$SOURCE/bench/watches.py" --samples 2 --changes 20 "$cluster" >"$work/results"
	figure_is event_write_max "x >= $(figure event_write_p50)"
	figure_is cost_names_used 'x > 0'
	figure_is cost_hot_unused 'x > 0'
}

the_costs_of_a_history_are_measured() {
	"$SOURCE/bench/history.py" --pairs 10 --entries 2000 --seconds 1 "$cluster" >"$work/results"
	expect_equal 3 "$(figure put_p50 | wc -l)" "the figures of a put"
	expect_equal 3 "$(figure past_read_p50 | wc -l)" "the figures of a read"
	figure_is history 'x > 0'
}

a_commit_has_sixteen_values() {
	measure commit_2c_rate "$BUILD/bench/bench-commits" commit -c 2 $((port + 16)) $((port + 17))
	expect_equal 1600 "$(cat "$(mnt 3)"/cache/commit-1/* | wc -c)" "the bytes of one client"
	measure replace_1c_rate "$BUILD/bench/bench-commits" replace $((port + 16))
}

a_quota_is_set_and_leaves_nothing_behind() {
	local pid before group

	(quota_begin && quota_end) 2>/dev/null || skip "no cgroup with a CPU quota can be made"
	sleep 600 &
	pid=$!
	before=$(cat "/proc/$pid/cgroup")
	quota_begin
	quota_set 5 "$pid"
	group=$(quota_cgroup_of "$pid")
	(cd "$group" && { cat cpu.max 2>/dev/null || cat cpu.cfs_quota_us cpu.cfs_period_us; }) >"$work/quota" || true
	quota_end
	expect_equal "1000 20000" "$(xargs <"$work/quota")" "quota and period"
	expect_equal "$before" "$(cat "/proc/$pid/cgroup")" "cgroups of the process afterwards"
	[ ! -e "${group%/*}" ]
}

a_crowd_is_as_many_clients() {
	(umask 077 && "$BUILD/coordctl" --socket "$cluster/node1/http.sock" --json token --client | jq -r .token >"$work/token")
	"$BUILD/bench/bench-crowd" 5 --dir "$work/crowd" --connect "127.0.0.1:$port" --client-token "$work/token" >"$work/crowd.out" &
	wait_until 30 grep -x ready "$work/crowd.out"
	wait_until 10 jq -e '.total == 5' "$(mnt 1)/status/clients"
}

rounds_with_steal_are_left_out() {
	printf 'a %s us %s\n' 'some 30' 0 'some 900' 40 'some 10' 5 'some 20' 1 'all 7' 30 'all 5' 20 >"$work/rounds"
	# shellcheck disable=SC2016 # the inner shell expands it
	bash -c '. "$1/bench/lib.sh"; results=$2; medians 5; medians 100' - "$SOURCE" "$work/rounds" >"$work/medians"
	printf 'a %s\n' 'some 20 us 10 30 3' 'all 5 us 5 5 1' 'some 25 us 10 900 4' 'all 6 us 5 7 2' | diff - "$work/medians"
}

ratios_are_those_of_one_round() {
	printf '%s\n' 'a x_rate 10 /s 0 1' 'b x_rate 5 /s 0 1' 'a x_rate 90 /s 0 2' 'b x_rate 30 /s 0 2' 'a x_rate 7 /s 0 3' \
		'a x_rate 8 /s 0 4' 'b x_rate 1 /s 40 4' 'a y 3 us 0 1' 'b z 6 us 0 1' >"$work/rounds"
	# shellcheck disable=SC2016 # the inner shell expands it
	bash -c '. "$1/bench/lib.sh"; results=$2; record_ratios a b; record_ratios a b y z; medians 5' - "$SOURCE" "$work/rounds" >"$work/medians"
	expect_equal $'a/b x_rate 2.5 x 2 3 2\na/b y 0.5 x 0.5 0.5 1' "$(grep ^a/b "$work/medians")" "ratios"
}

clients_of_redis_leave_what_they_should() {
	redis_anew
	measure handover_3c_rate "$BUILD/bench/bench-locks-redis" handover -c 3 "$servers_port"
	expect_equal 0 "$(redis dbsize)" "locks that are left"
	measure queue_2p2c_rate "$BUILD/bench/bench-queue-redis" -p 2 -c 2 "$servers_port"
	[ "$(redis xlen bench)" -gt 0 ]
	expect_no_output "messages that nobody has taken" redis xreadgroup group workers late streams bench '>'
	measure value_mix_2c_rate "$BUILD/bench/bench-values-redis" -c 2 "$servers_port"
	expect_equal 1024 "$(redis strlen value-999)" "bytes of the last value"
}

an_idle_process_is_not_the_busiest_server() {
	redis_anew
	measure queue_2p2c_rate "$SOURCE/bench/busiest.py" "$BASHPID ${server_pids[0]}" "$BUILD/bench/bench-queue-redis" -p 2 -c 2 "$servers_port"
	figure_is queue_2p2c_cpu_busiest 'x > 1'
}

calls_of() { redis info commandstats | sed -n "s/^cmdstat_$1:calls=\([0-9]*\).*/\1/p"; } # COMMAND

each_push_to_redis_with_replicas_waits_for_a_second_copy() {
	{ has_redis && waitaof_server; } || skip "no valkey-server, and no redis-server of 7.2 or later"
	rm -rf "$work/servers"
	wait_until 10 port_is_free "$servers_port"
	replicated_start "$servers_port"
	redis config resetstat
	measure queue_2p2c_rate "$BUILD/bench/bench-queue-redis" -p 2 -c 2 "$servers_port"
	[ "$(calls_of xadd)" -gt 0 ]
	[ "$(calls_of waitaof)" -ge "$(calls_of xadd)" ] # a wait is repeated until it succeeds
}

# A server that reads its old file refuses commands meanwhile.
a_server_starts_without_the_data_of_the_last_round() {
	redis_anew
	redis set old data
	servers_stop
	redis_start "$servers_port" always
	expect_equal 0 "$(redis dbsize)" "keys"
}

a_server_of_another_program_is_not_measured() {
	redis_anew
	mv "$work/servers" "$work/others"
	if (redis_start "$servers_port" always) 2>"$work/said"; then
		fail "the other server was taken for our own"
	fi
	grep 'redis-server has ended' "$work/said"
}

a_refusal_ends_a_client_with_the_reason() {
	redis_anew
	redis config set maxmemory 1
	expect_status 1 "$BUILD/bench/bench-locks-redis" lock -s 0.1 "$servers_port" 2>"$work/said"
	grep '^bench-locks-redis: SET: OOM' "$work/said"
}

# etcd_keys PREFIX NEXT: prints the number of keys from PREFIX to NEXT.
etcd_keys() {
	etcd_ask "${server_ports[0]}" /v3/kv/range -d "$(jq -n --arg from "$1" --arg to "$2" \
		'{key: ($from | @base64), range_end: ($to | @base64), count_only: true}')" | jq -r '.count // 0'
}

# An election on a busy machine fails the calls that are under way, so each attempt has a new cluster.
etcd_is_measured() {
	servers_stop
	etcd_start "$servers_port"
	run "$BUILD/bench/bench-locks-etcd" lock -c 3 "${server_ports[@]}" &&
		figure_is lock_3c_rate 'x > 0' && [ "$(etcd_keys lock- lock.)" = 0 ] &&
		run "$BUILD/bench/bench-values-etcd" -c 2 "${server_ports[@]}" &&
		figure_is value_miss_p50 'x > 0' && [ "$(etcd_keys value- value.)" = 1000 ] &&
		run "$BUILD/bench/bench-commits-etcd" commit -c 2 "${server_ports[@]}" && [ "$(etcd_keys commit- commit.)" = 32 ]
}

# The package is not installed, because that would leave a service running.
etcd_unpack() {
	(cd "$work" && apt-get download etcd-server) && dpkg-deb -x "$work"/etcd-server_*.deb "$BUILD/etcd"
}

clients_of_etcd_leave_what_they_should() {
	PATH+=:$BUILD/etcd/usr/bin
	has_etcd || etcd_unpack || skip "no etcd, and apt-get cannot download etcd-server"
	rm -rf "$work/servers"
	wait_until 10 port_is_free "$servers_port"
	wait_until 30 etcd_is_measured
}

run_cases a_contended_lock_changes_its_holder costs_are_counted_for_each_role events_and_their_costs_are_measured \
	the_costs_of_a_history_are_measured a_commit_has_sixteen_values a_quota_is_set_and_leaves_nothing_behind rounds_with_steal_are_left_out ratios_are_those_of_one_round \
	a_crowd_is_as_many_clients clients_of_redis_leave_what_they_should an_idle_process_is_not_the_busiest_server \
	each_push_to_redis_with_replicas_waits_for_a_second_copy \
	a_server_starts_without_the_data_of_the_last_round a_server_of_another_program_is_not_measured \
	a_refusal_ends_a_client_with_the_reason clients_of_etcd_leave_what_they_should
