#!/usr/bin/env bash
# durable.sh - measures jobs beside a Redis that keeps as many synced copies as coordfs does.

set -euo pipefail

# shellcheck source=bench/lib.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib.sh"

usage() {
	cat <<'TEXT'
usage: bench/durable.sh [OPTIONS]

Builds coordfs, and measures the jobs that 1 and 16 producers pass to as many consumers. Each round starts the systems
anew, one after the other. Prints medians over the rounds, and the ratios. Needs redis-server and redis-cli.

  one     one node, beside one Redis that syncs before each answer
  three   three nodes, beside a server with two replicas, whose pushes wait until two copies are synced (WAITAOF).
          That server is valkey-server if it is installed, or else a redis-server of 7.2 or later
  single  three nodes, beside one Redis that syncs before each answer, also with 64 and 256 producers.
          Also beside one valkey-server, if that is installed

options:
  --only PARTS  some of the above, with commas
  --rounds N    default 7
  --seconds S   of each measure; default 1
  --port PORT   the first of six ports on 127.0.0.1; default 7501
  --dir DIR     where the work directory is made, on a real disk; default /var/tmp
  --build DIR   build there, and keep it; default inside the work directory
  --help
TEXT
}

only=one,three,single
rounds=7
seconds=1
producers="1 16"
port=7501
base=/var/tmp

cleanup() { work_remove; }

# pass_jobs PROGRAM WHO PLACE...: for each number of $producers.
pass_jobs() {
	local clients

	for clients in $producers; do
		record "$build/bench/$1" -n "$2" -s "$seconds" -p "$clients" -c "$clients" "${@:3}"
	done
}

# measure_coordfs NODES WHO: node 1 starts alone, so that a single producer is at the leader, as it is at Redis.
measure_coordfs() {
	local size

	for size in 1 "$1"; do
		cluster up -n "$size" --coordd "$build/coordd" --port "$port" --http-port $((port + 3)) >/dev/null
	done
	pass_jobs bench-queue "$2" "$work"/cluster/mnt[0-9]*
	cluster down >/dev/null
	rm -rf --one-file-system "$work/cluster"
}

measure_redis() { # PROGRAM WHO
	redis_start "$port" always "$1"
	pass_jobs bench-queue-redis "$2" "$port"
	servers_stop
}

round_one() {
	measure_coordfs 1 coordfs-1
	measure_redis redis-server redis-1
}

round_three() {
	measure_coordfs 3 coordfs-3
	replicated_start "$port"
	pass_jobs bench-queue-redis redis-3 "$port"
	servers_stop
}

round_single() {
	local producers="1 16 64 256"

	measure_redis redis-server redis
	measure_coordfs 3 coordfs
	! command -v valkey-server >/dev/null || measure_redis valkey-server valkey
}

parse_options "rounds|seconds|port" "$@"
has_redis || die "redis-server or redis-cli is missing: install the package redis-server"
[[ $only != *three* ]] || waitaof_server >/dev/null || die "no server has WAITAOF: install valkey-server, or use --only one"
work_make "$base"
build_release bench-queue bench-queue-redis
run_rounds "$rounds"
record_ratios coordfs-1 redis-1
record_ratios coordfs-3 redis-3
record_ratios coordfs redis
record_ratios coordfs valkey
echo "# who metric median unit least most rounds"
medians 100 | grep -E 'c_rate |c_put_p50 '
[ "$failures" = 0 ] || die "$failures measures have failed"
