#!/usr/bin/env bash
# run.sh - measures the parts of coordfs on one disk, each beside its floor. scenarios.sh compares with other systems.
#
# Each round measures the floor (a local file, an empty FUSE file system), a mounted cluster and consensus
# alone, one after the other. There are several rounds, so that a busy moment of the
# machine does not affect only one system. A figure is the median of its rounds.

set -euo pipefail

# shellcheck source=bench/lib.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib.sh"

PORT=7601 # of the cluster's first node; arbitrary
TIMES=5   # repetitions in measure_in_turn(); arbitrary

usage() {
	cat <<'TEXT'
usage: bench/run.sh [OPTIONS]

Builds coordfs, brings up three nodes in a fresh directory and measures: locks and queues through the mounts,
consensus alone (also with 1 ms and 5 ms of delay between the nodes), a table of a million locks, and
an acquire beside what it cannot do without, in pairs; beside them a local file and an empty FUSE
file system. Prints medians over the rounds and
what was wanted of them. About five minutes on two cores; nothing else should run.
bench/scenarios.sh compares coordfs with Redis and etcd.

options:
  --quick          one short round, 100,000 locks: to see that everything works
  --rounds N       default 3
  --seconds S      for each measure of a round; default 3
  --pairs N        rounds of the acquire beside its floors, of six seconds each; default 11
  --only PARTS     some of mount,values,queue,consensus,table,pairs, with commas
  --dir DIR        where the work directory is made, on a real disk; default /var/tmp
  --build DIR      build there, and keep it; default inside the work directory
  --json FILE      write everything there as well
  --markdown FILE  the same as tables
  --help
TEXT
}

# --- options ------------------------------------------------------------------------------------

rounds=3
seconds=3
locks=1000000
messages=1000000
snapshots=6
only=mount,values,queue,consensus,table,pairs
pairs=11
base=/var/tmp
json=
markdown=

parse() {
	while [ $# -gt 0 ]; do
		case $1 in
		--quick)
			rounds=1 seconds=1 locks=100000 messages=20000 snapshots=2 pairs=1
			shift
			continue
			;;
		--help)
			usage
			exit 0
			;;
		esac
		[ $# -ge 2 ] || die "$1 is not an option or lacks its value; see --help"
		case $1 in
		--rounds) rounds=$2 ;;
		--seconds) seconds=$2 ;;
		--only) only=$2 ;;
		--pairs) pairs=$2 ;;
		--dir) base=$2 ;;
		--build) build=$2 ;;
		--json) json=$2 ;;
		--markdown) markdown=$2 ;;
		*) die "$1 is not an option; see --help" ;;
		esac
		shift 2
	done
	[[ $rounds =~ ^[1-9][0-9]?$ ]] || die "--rounds must be 1 to 99"
	[[ $seconds =~ ^[1-9][0-9]?$ ]] || die "--seconds must be 1 to 99"
	[[ $pairs =~ ^[1-9][0-9]?$ ]] || die "--pairs must be 1 to 99"
	check_disk "$base"
	[ -z "$json" ] || : >>"$json" || die "$json cannot be written"
	[ -z "$markdown" ] || : >>"$markdown" || die "$markdown cannot be written"
}

wants() { [[ ,$only, == *,$1,* ]]; }

# --- work directory -----------------------------------------------------------------------------

cleanup() {
	if [ -s "$results" ]; then
		report # interrupted: print the results so far
	fi
	work_remove
}

prepare() {
	work_make "$base"
	build_release bench-{mount,values,queue,floor,fuse-floor,consensus,locktable}
}

# --- measures -----------------------------------------------------------------------------------

pin=() # command that starts a client on a chosen core

# measure NAME MEASURE CLIENTS DIR...
measure() {
	local name=$1 what=$2 clients=$3

	shift 3
	record "${pin[@]}" "$build/bench/bench-mount" "$what" -n "$name" -s "$seconds" -c "$clients" "$@"
}

# apart COMMAND...: runs the command's clients on one core, and the servers on the others. If the scheduler chose
# the cores, a request would take 5 us or 65, depending on its choice.
apart() {
	local cores

	cores=$(nproc)
	if [ "$cores" -lt 2 ]; then
		"$@"
		return
	fi
	serve_on "1-$((cores - 1))"
	pin=(taskset -c 0)
	"$@"
	pin=()
	serve_on "0-$((cores - 1))"
}

serve_on() {
	local pid

	for pid in $floor_pid $(cat "$work"/cluster/node*/coordd.pid); do
		taskset -a -p -c "$1" "$pid" >/dev/null
	done
}

measure_floor() {
	mkdir -p "$work/local"
	measure local-disk lock 1 "$work/local"
	measure local-disk open 1 "$work/local"
	measure local-disk handover 8 "$work/local"
	floor_start
	measure fuse-floor parts 1 "$work/floor"
	measure fuse-floor open 1 "$work/floor"
	measure fuse-floor spawn 1 "$work/floor"
	floor_stop
}

leader() { jq -r .leader "$work/cluster/mnt1/status/raft"; }

# cluster_fresh [OPTION...]: starts a new cluster with these options of coordd. Sets $at to the mount of the leader,
# and $other to that of a follower.
cluster_fresh() {
	cluster down >/dev/null 2>&1 || true # there may be none
	rm -rf --one-file-system "$work/cluster"
	cluster up --port "$PORT" --coordd "$build/coordd" -- "$@" >/dev/null
	at=$work/cluster/mnt$(leader)
	other=$work/cluster/mnt$(($(leader) % 3 + 1))
}

# Repeats these measures in turn, because their results vary: they have more clients than cores, or start programs.
measure_in_turn() {
	local seconds=1 i

	for ((i = 0; i < TIMES; i++)); do
		measure fuse-floor lock 16 "$work/floor"
		measure coordfs-one-mount lock 16 "$at"
		measure local-disk spawn 1 "$work/local"
		measure coordfs spawn 1 "$at"
	done
}

# Measures locks with default options, so that a lock used by one node is delegated to it. The empty file system is
# measured right before or after, for comparison.
measure_mount() {
	local at other

	cluster_fresh
	floor_start
	apart measure fuse-floor lock 1 "$work/floor"
	apart measure coordfs lock 1 "$at"
	measure_in_turn
	floor_stop
	measure coordfs-follower lock 1 "$other"
	measure coordfs open 1 "$at"
	measure coordfs lock 64 "$work"/cluster/mnt{1,2,3}
	measure coordfs handover 8 "$work"/cluster/mnt{1,2,3}
	measure coordfs handover 64 "$work"/cluster/mnt{1,2,3}
}

# Measures values in three situations: values that the node has, compared with a local file and the empty file
# system; values that another node has, compared with round trips; and clients on all nodes.
measure_values() {
	local what

	cluster_fresh
	mkdir -p "$work/local"
	floor_start
	for what in read openread write; do
		apart measure local-disk $what 1 "$work/local"
		apart measure fuse-floor $what 1 "$work/floor"
		apart measure coordfs $what 1 "$at"
	done
	measure local-disk cat 1 "$work/local"
	measure fuse-floor cat 1 "$work/floor"
	measure coordfs cat 1 "$at"
	floor_stop
	record "$build/bench/bench-floor" "$work/local"
	record "$build/bench/bench-values" -s "$seconds" "$work"/cluster/mnt{1,2,3}
	cluster down >/dev/null
}

# Measures locks without delegation, so that each acquire and each release is an entry of the log.
measure_log() {
	local at other

	cluster_fresh --delegation off
	measure coordfs-log lock 1 "$at"
	measure coordfs-log parts 1 "$at"
	measure coordfs-log open 1 "$at"
	measure coordfs-log spawn 1 "$at"
	measure coordfs-log-follower lock 1 "$other"
	measure coordfs-log-follower parts 1 "$other"
	measure coordfs-log lock 16 "$work"/cluster/mnt{1,2,3}
	measure coordfs-log lock 64 "$work"/cluster/mnt{1,2,3}
	measure coordfs-log handover 8 "$work"/cluster/mnt{1,2,3}
	cluster down >/dev/null
}

# bulk METRIC COUNT COMMAND...: measures the messages per second of a command that moves COUNT messages.
bulk() {
	local metric=$1 count=$2 begin=$EPOCHREALTIME
	shift 2
	"$@" || { note "failed: $metric"; return; }
	awk -v metric="$metric" -v n="$count" -v begin="$begin" -v end="$EPOCHREALTIME" \
		'BEGIN { printf "coordfs %s %.6g msg/s\n", metric, n / (end - begin) }' >>"$results"
}

push_all() { seq "$messages" >"$1/queues/bulk"; }

# shellcheck disable=SC2002 # users would write it like this
drain_all() { [ "$(cat "$1/queues/bulk@drain" | wc -l)" = "$messages" ]; }

# queue PRODUCERS CONSUMERS WHO DIR...
queue() {
	record "$build/bench/bench-queue" -s "$seconds" -p "$1" -c "$2" -n "$3" "${@:4}"
}

measure_queue() {
	local at other

	cluster_fresh
	queue 1 1 coordfs "$at"
	queue 1 1 coordfs-follower "$other"
	record beside_rewrites "$at" "$build/bench/bench-queue" -s "$seconds" -n coordfs "$at"
	queue 4 4 coordfs "$work"/cluster/mnt{1,2,3}
	queue 16 16 coordfs "$work"/cluster/mnt{1,2,3}
	bulk queue_seq_rate "$messages" push_all "$at"
	bulk queue_drain_rate "$messages" drain_all "$other"
	cluster down >/dev/null
}

# consensus WHO DIR [DELAY_MS [RATE [WRITE_US]]]
consensus() {
	mkdir "$2"
	# shellcheck disable=SC2016 # the inner shell expands it
	record bash -c 'set -o pipefail; "$@" | sed "s/^coordfs /$0 /"' "$1" \
		"$build/bench/bench-consensus" "$2" "$seconds" "${@:3}"
	rm -r "$2"
}

OWN_DISK_US=130 # arbitrary; the value of the disk on which this was first measured

measure_consensus() {
	local delay

	consensus coordfs "$work/consensus"
	consensus coordfs-own-disks "$(mktemp -u /dev/shm/coordfs-bench-XXXXXX)" 0 0 $OWN_DISK_US
	for delay in 1 5; do
		consensus coordfs-${delay}ms "$work/consensus" $delay
		consensus coordfs-${delay}ms-own-disks "$(mktemp -u /dev/shm/coordfs-bench-XXXXXX)" \
			$delay 1000 $OWN_DISK_US
	done
}

# Measures once how an acquire compares with the sum of its unavoidable parts: a write that is durable on two of
# three disks, a round trip to another node, and a FUSE request. Each part is measured hot (alone, without pauses)
# and as a node uses it (see bench/floor.c; the FUSE request follows a pause, like the acquire). The measures go to
# $work/pair, and the ratios to the results.
measure_pair() {
	local seconds=0.5 all=$results results=$work/pair

	: >"$results"
	record "$build/bench/bench-floor" "$work/floors"
	measure fuse_hot lock 1 "$work/floor"
	measure fuse_used parts 1 "$work/floor"
	measure leader parts 1 "$at"
	measure follower parts 1 "$other"
	awk '
		{ v[$1 " " $2] = $3 }
		function out(metric, value, unit) { printf "pair %s %.6g %s\n", metric, value, unit }
		END {
			hot[1] = v["floor fdatasync_hot_p50"]; used[1] = v["floor fdatasync_used_p50"]
			hot[2] = v["floor round_trip_hot_p50"]; used[2] = v["floor round_trip_used_p50"]
			hot[3] = v["fuse_hot lock_1c_p50"] / 2; used[3] = v["fuse_used acquire_p50"]
			split("fdatasync round_trip fuse", name, " ")
			for (i = 1; i <= 3; i++) {
				out(name[i] "_hot", hot[i], "us"); out(name[i] "_used", used[i], "us")
				all_hot += hot[i]; all_used += used[i]
			}
			out("floors_hot", all_hot, "us"); out("floors_used", all_used, "us")
			commit = v["leader acquire_p50"] - used[3]
			if (commit > 0 && used[1] + used[2] > 0) {
				out("commit_over_used", commit / (used[1] + used[2]), "x")
			}
			split("leader follower", who, " ")
			for (i = 1; i <= 2; i++) {
				acquire = v[who[i] " acquire_p50"]
				if (acquire > 0 && all_hot > 0 && all_used > 0) {
					out("acquire_" who[i], acquire, "us")
					out("acquire_" who[i] "_over_hot", acquire / all_hot, "x")
					out("acquire_" who[i] "_over_used", acquire / all_used, "x")
				}
			}
		}' "$results" >>"$all"
}

measure_pairs() {
	local pair at other

	mkdir -p "$work/floors"
	cluster_fresh --delegation off
	floor_start
	for ((pair = 1; pair <= pairs; pair++)); do
		measure_pair
	done
	floor_stop
	cluster down >/dev/null
}

measure_table() {
	mkdir "$work/table"
	record "$build/bench/bench-locktable" "$work/table" "$locks" "$snapshots"
	rm -r "$work/table"
}

measure_all() {
	local round

	for ((round = 1; round <= rounds; round++)); do
		note "round $round of $rounds, load $(cut -d' ' -f1 /proc/loadavg)"
		if wants mount; then
			measure_floor
			measure_mount
			measure_log
		fi
		if wants queue; then
			measure_queue
		fi
		if wants values; then
			measure_values
		fi
		if wants consensus; then
			measure_consensus
		fi
	done
	if wants pairs; then
		note "an acquire beside its floors, load $(cut -d' ' -f1 /proc/loadavg)"
		measure_pairs
	fi
	if wants table; then
		note "lock table"
		measure_table
	fi
}

# --- report -------------------------------------------------------------------------------------

# Compares the figures with the goals. Prints lines `NAME|VALUE|RELATION|LIMIT|UNIT`, except for goals whose
# figures are missing.
# shellcheck disable=SC2016 # fields of awk
CHECKS='
	function v(who, metric) {
		if (who " " metric in median) { return median[who " " metric] }
		missing = 1
		return 1
	}
	function check(name, value, relation, limit, unit) {
		if (!missing) { printf "%s|%.4g|%s|%g|%s\n", name, value, relation, limit, unit }
		missing = 0
	}
	# Three nodes on one disk stall when the disk does, so subtract the time of a bare fdatasync in the same seconds.
	function open_loop(delay, limit,  who) {
		who = "coordfs-" delay
		check("open loop, " delay " each way, p99, a disk for each node",
			v(who "-own-disks", "commit_open_loop_p99") / 1000, "<=", limit, "ms")
		check("the same, one disk for all, less the p99 of its fdatasync",
			(v(who, "commit_open_loop_p99") - v(who, "fdatasync_open_loop_p99")) / 1000, "<=", limit, "ms")
	}
	{ median[$1 " " $2] = $3 }
	END {
		disk_and_peer = v("coordfs-own-disks", "fdatasync_p50") + v("coordfs-own-disks", "round_trip_p50")
		check("one commit / (fdatasync + round trip), a disk for each node",
			v("coordfs-own-disks", "commit_1_p50") / disk_and_peer, "<=", 1.2, "x")
		disk_and_peer = v("coordfs", "fdatasync_p50") + v("coordfs", "round_trip_p50")
		check("one commit / (fdatasync + round trip), one disk for all",
			v("coordfs", "commit_1_p50") / disk_and_peer, "<=", 1.2, "x")
		shared_disk_and_peer = v("coordfs", "fdatasync_of_3_p50") + v("coordfs", "round_trip_p50")
		check("one commit / (fdatasync by three + round trip)",
			v("coordfs", "commit_1_p50") / shared_disk_and_peer, "<=", 1.2, "x")
		check("one commit / (fdatasync by three + round trip), as used",
			v("pair", "commit_over_used"), "<=", 1.2, "x")
		check("commits with 64 outstanding", v("coordfs", "commit_64_rate"), ">=", 20000, "ops/s")
		check("leader CPU with 64 outstanding", v("coordfs", "commit_64_leader_cpu"), "<=", 15, "us/op")
		open_loop("1ms", 10)
		open_loop("5ms", 30)
		check("acquire / (fdatasync + round trip + empty FUSE), hot and alone",
			v("pair", "acquire_leader_over_hot"), "<=", 2, "x")
		check("acquire / (fdatasync + round trip + empty FUSE), as used",
			v("pair", "acquire_leader_over_used"), "<=", 2, "x")
		check("acquire at a follower / the same, as used",
			v("pair", "acquire_follower_over_used"), "<=", 2, "x")
		check("p99 while a snapshot is taken / p99 without",
			v("coordfs", "locktable_p99_ratio"), "<=", 3, "x")
		check("delegated lock + unlock / empty FUSE",
			v("coordfs", "lock_1c_p50") / v("fuse-floor", "lock_1c_p50"), "<=", 1.3, "x")
		check("16 clients on one mount / empty FUSE",
			v("coordfs-one-mount", "lock_16c_rate") / v("fuse-floor", "lock_16c_rate"), ">=", 0.8, "x")
		check("flock FILE true / a local file",
			v("coordfs", "spawn_1c_p50") / v("local-disk", "spawn_1c_p50"), "<=", 1.2, "x")
		check("handovers of 8 clients over 3 mounts",
			v("coordfs", "handover_8c_rate"), ">=", 2600, "1/s")
		check("the same, fewest turns of a client / most",
			v("coordfs", "handover_8c_fairness"), ">=", 0.5, "x")
		check("pread of a value / of a local file",
			v("coordfs", "read_1c_p50") / v("local-disk", "read_1c_p50"), "<=", 1.1, "x")
		check("open + read + close of a value / empty FUSE",
			v("coordfs", "openread_1c_p50") / v("fuse-floor", "openread_1c_p50"), "<=", 1.3, "x")
		check("write of a value / empty FUSE",
			v("coordfs", "write_1c_p50") / v("fuse-floor", "write_1c_p50"), "<=", 1.5, "x")
		# Use the write for the FUSE part, because the page cache serves reads there.
		trips_and_fuse = 3 * v("floor", "round_trip_used_p50") + v("fuse-floor", "write_1c_p50")
		check("read of what another node has written / (3 round trips + empty FUSE)",
			v("coordfs", "value_miss_p50") / trips_and_fuse, "<=", 1, "x")
		check("seq 1000000 >queue", v("coordfs", "queue_seq_rate"), ">=", 200000, "msg/s")
		check("cat queue@drain, into wc -l", v("coordfs", "queue_drain_rate"), ">=", 30000, "msg/s")
	}'

# Adds `|ok` or `|MISSED` to each line.
judge() {
	awk "$CHECKS" "$work/medians" | awk -F'|' '
		{ print $0 "|" (($3 == "<=" ? $2 <= $4 : $2 >= $4) ? "ok" : "MISSED") }'
}

print_tables() {
	printf '\n%-22s %-34s %12s %-11s %12s %12s\n' who measure median unit least most
	awk '{ printf "%-22s %-34s %12s %-11s %12s %12s\n", $1, $2, $3, $4, $5, $6 }' "$work/medians"
	printf '\n%-66s %10s    %-12s\n' check figure wanted
	awk -F'|' '{ printf "%-66s %10s %-5s %s %s %s  %s\n", $1, $2, $5, $3, $4, $5, $6 }' "$work/checks"
}

write_json() {
	jq -n --rawfile medians "$work/medians" --rawfile checks "$work/checks" \
		--arg commit "$(git -C "$SOURCE" rev-parse --short HEAD 2>/dev/null || true)" \
		--arg kernel "$(uname -r)" --argjson cores "$(nproc)" --arg started "$started" \
		--argjson rounds "$rounds" --argjson seconds "$seconds" '
		def rows($sep): rtrimstr("\n") | split("\n") | map(select(. != "") | split($sep));
		{$started, $commit, $kernel, $cores, $rounds, $seconds,
		 results: ($medians | rows(" ") | map({who: .[0], metric: .[1], median: (.[2] | tonumber),
			unit: .[3], least: (.[4] | tonumber), most: (.[5] | tonumber), rounds: (.[6] | tonumber)})),
		 checks: ($checks | rows("|") | map({name: .[0], figure: (.[1] | tonumber), relation: .[2],
			limit: (.[3] | tonumber), unit: .[4], ok: (.[5] == "ok")}))}' >"$json"
}

# Writes one row for each measure, with its latencies and then its other figures.
write_markdown() {
	{
		printf '| check | figure | wanted | |\n|---|---|---|---|\n'
		awk -F'|' '{ printf "| %s | %s %s | %s %s %s | %s |\n", $1, $2, $5, $3, $4, $5, $6 }' "$work/checks"
		printf '\n| who | measure | p50 | p99 | p99.9 | besides |\n|---|---|---|---|---|---|\n'
		awk '
			{
				part = $2; sub(/.*_/, "", part)
				k = $1 " | " substr($2, 1, length($2) - length(part) - 1)
				if (!(k in seen)) { order[++n] = k; seen[k] = 1 }
				if (part ~ /^p[0-9.]+$/) { value[k, part] = $3 " " $4; next }
				more[k] = (more[k] == "" ? "" : more[k] ", ") part " " $3 " " $4
			}
			END {
				for (i = 1; i <= n; i++) {
					k = order[i]
					printf "| %s | %s | %s | %s | %s |\n", k, value[k, "p50"],
						value[k, "p99"], value[k, "p99.9"], more[k]
				}
			}' "$work/medians"
	} >"$markdown"
}

report() {
	medians 100 >"$work/medians"
	judge >"$work/checks"
	results=
	print_tables
	[ -z "$json" ] || write_json
	[ -z "$markdown" ] || write_markdown
}

parse "$@"
prepare
started=$(date -u +%FT%TZ)
measure_all
report
