#!/usr/bin/env bash
# store_bulk.sh - 512 MiB of large jobs and values from clients add less than 100 MiB to the memory of any server.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/redis.sh
. "$SOURCE/tests/lib/redis.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
export COORDFS_STORE=redis
cluster_up 3 --store-quota 2G --timeo $((30 * SLOW))s

memory_mib() { awk -v field="$2:" '$1 == field { print int($2 / 1024) }' "/proc/$(node_pid "$1")/status"; } # NODE FIELD

# Writes 128 MiB of jobs, and as much of values.
write_from() { # CLIENT
	local i

	for i in {1..32}; do
		cat "$work/lines" >"$(queue "$1" jobs)"
		dd if="$work/lines" of="$(value "$1" "$1-$i")" bs=4M count=1 conv=fsync status=none
	done
}

the_bulk_of_clients_stays_off_the_servers() {
	local node grown other
	local -a before

	wait_until 20 all_reach_redis
	mc up --clients 2
	head -c $((3 << 20)) /dev/urandom | base64 -w $((256 << 10)) >"$work/lines"
	for node in 1 2 3; do
		before[node]=$(memory_mib "$node" VmRSS)
	done
	write_from c1 &
	other=$!
	write_from c2
	wait "$other"
	for node in 1 2 3; do
		grown=$(($(memory_mib "$node" VmHWM) - before[node]))
		note "node $node has grown by $grown MiB at its peak"
		[ "$grown" -lt 100 ] || fail "node $node has grown by $grown MiB"
	done
	parts_are $((64 * (16 + 1024)))
	cmp <(head -c 4M "$work/lines") "$(value c1 c2-32)"
	cmp <(head -n 1 "$work/lines") <(head -n 1 "$(queue c2 jobs)")
	rm -r "$(queue 1 jobs)" "$(mnt 1)"/cache/c?-*
	wait_until 60 has_few_keys
}

# A sweep keeps some keys by chance, which the next one removes.
has_few_keys() { [ "$(redis dbsize)" -lt 100 ]; }

run_cases the_bulk_of_clients_stays_off_the_servers
