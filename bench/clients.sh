#!/usr/bin/env bash
# clients.sh - measures what client mounts cost their servers and their own machines, and checks the targets.

set -euo pipefail

# shellcheck source=bench/lib.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib.sh"

usage() {
	cat <<'TEXT'
usage: bench/clients.sh [OPTIONS]

Builds coordfs, brings up three servers and measures. Prints medians over the rounds, and fails if a target is missed.

  crowd   processor time of the servers for an idle client, and for a message without and with the idle clients
  start   time until a new client has a lock, and its memory, beside 500 MiB of messages and values
  local   a delegated lock and a cached read, on a server and on a client
  rules   processor time of the servers for a message of a client, without and with ten rules
  vanish  queue calls of 10 clients, while another one vanishes each second

options:
  --clients N   of the crowd; default 1000
  --rounds N    default 3
  --seconds S   for each measure of a round; default 5
  --only PARTS  some of the above, with commas
  --port PORT   the first of six ports on 127.0.0.1; default 7301
  --dir DIR     where the work directory is made, on a real disk; default /var/tmp
  --build DIR   build there, and keep it; default inside the work directory
  --help
TEXT
}

CROWD_MAX=125 # clients in one process, which must serve all of them within a third of a lease

clients=1000
rounds=3
seconds=5
only=crowd,rules,start,local,vanish
port=7301
base=/var/tmp
children=() # the crowds, or the client whose start is measured

children_check() {
	local pid

	for pid in "${children[@]}"; do
		kill -0 "$pid" 2>/dev/null || die "a client has ended: $(tail -n 3 "$work/child.log")"
	done
}

children_stop() {
	if [ "${#children[@]}" != 0 ]; then
		kill "${children[@]}" 2>/dev/null || true # some may have ended
		wait "${children[@]}" || true             # the status tells of the signal
	fi
	children=()
}

cleanup() {
	children_stop
	work_remove
}

# await COMMAND...: repeats the command until it succeeds, for two minutes at most, and while the children live.
await() {
	local end=$((SECONDS + 120))

	until "$@" 2>/dev/null; do
		children_check
		[ "$SECONDS" -lt "$end" ] || die "no success: $*"
		sleep 0.01
	done
}

now_us() { echo "${EPOCHREALTIME/./}"; }

new_token() { # FILE OPTION...
	(umask 077 && "$build/coordctl" --socket "$work/cluster/node1/http.sock" --json token --client "${@:2}" | jq -r .token >"$1")
}

# --- crowd --------------------------------------------------------------------------------------

# Prints a line for each server: its processor time, and the time, in us.
servers_time() {
	local pid

	for pid in "$work"/cluster/node?/coordd.pid; do
		awk -v now="$(now_us)" '{ ns += $1 } END { printf "%.0f %s\n", ns / 1000, now }' "/proc/$(cat "$pid")"/task/*/schedstat
	done
}

measure_idle() { # WHO
	servers_time >"$work/before"
	sleep "$seconds"
	servers_time | paste "$work/before" - | awk -v who="$1" '
		{ share = 100 * ($3 - $1) / ($4 - $2); all += share; most = share > most ? share : most }
		END { print who, "idle_cpu_all", all, "%"; print who, "idle_cpu_busiest", most, "%" }'
}

measure_messages() { # WHO MOUNT...
	"$SOURCE/bench/cost.py" "$work/cluster" "$build/bench/bench-queue" -n "$1" -s "$seconds" -p 16 -c 16 \
		-q "bench$RANDOM" "${@:2}" | grep -E '16c_(rate|cpu_leader|cpu_voter) '
}

has_no_clients() { jq -e '.total == 0' "$work/cluster/mnt1/status/clients" >/dev/null || ! sleep 0.5; }

crowds_are_ready() { [ "$(grep -cx ready "$work/child.log")" = "${#children[@]}" ] || ! sleep 0.5; }

round_crowd() {
	local rest

	await has_no_clients
	record measure_idle alone
	record measure_messages alone "$work"/cluster/mnt?
	mkdir "$work/crowd"
	: >"$work/child.log"
	for ((rest = clients; rest > 0; rest -= CROWD_MAX)); do
		setsid "$build/bench/bench-crowd" $((rest < CROWD_MAX ? rest : CROWD_MAX)) --dir "$work/crowd/$rest" \
			--log-level warn "${connect[@]}" >>"$work/child.log" 2>&1 &
		children+=($!)
	done
	await crowds_are_ready
	record measure_idle crowd
	record measure_messages crowd "$work"/cluster/mnt?
	children_check
	children_stop
	rm -r "$work/crowd"
}

# --- start and local ----------------------------------------------------------------------------

# Stores 256,000 messages of 1 KiB and 250 values of 1 MiB.
fill() {
	local mount=$work/cluster/mnt1

	head -c $((256000 * 1023)) /dev/zero | tr '\0' m | fold -w 1023 | dd of="$mount/queues/full" bs=1M iflag=fullblock status=none
	head -c 250M /dev/urandom | split -b 1M - "$mount/cache/full-"
	sync "$mount"/cache/full-*
}

client_start() { # [OPTION...]
	mkdir -p "$work/client"
	setsid "$build/coordd" --dir "$work/client-data" --mount "$work/client" "${connect[@]}" "$@" >"$work/child.log" 2>&1 &
	children=($!)
	await flock "$work/client/locks/ready" true
}

round_start() {
	local began

	[ -e "$work/cluster/mnt1/queues/full" ] || fill
	began=$(now_us)
	client_start
	record echo client ready $((($(now_us) - began) / 1000)) ms
	# shellcheck disable=SC2016 # a program for awk
	record awk '$1 == "VmHWM:" { print "client memory", $2 * 1024 / 1e6, "MB" }' "/proc/${children[0]}/status"
	children_stop
}

measure_local() { "$build/bench/bench-mount" "$1" -n "$2" -p "$2-$1" -s "$seconds" "$3" | grep '_p50 '; } # MEASURE WHO MOUNT

round_local() {
	local measure

	client_start
	for measure in lock read; do
		record measure_local "$measure" server "$work/cluster/mnt1"
		record measure_local "$measure" client "$work/client"
	done
	children_stop
}

# --- rules --------------------------------------------------------------------------------------

# The rule that allows the messages is the last one.
round_rules() {
	[ -e "$work/ruled" ] || new_token "$work/ruled" --allow=write:queues/other{1..8} --allow lock:locks/ --allow write:queues/bench
	client_start
	record measure_messages plain "$work/client"
	children_stop
	client_start --client-token "$work/ruled"
	record measure_messages ruled "$work/client"
	children_stop
}

# --- vanish -------------------------------------------------------------------------------------

measure_vanish() {
	TMPDIR=$work COORDFS_BUILD=$build COORDFS_FARM_CLIENTS=10 COORDFS_FARM_KILLS=0 COORDFS_FARM_VANISH=$((3 * seconds)) \
		"$SOURCE/tests/mount/clients/farm.sh" | sed -n 's/.* p99 \(.*\) ms;.* vanished$/client vanish_p99 \1 ms/p' | grep .
}

round_vanish() { record measure_vanish; }

# --- report -------------------------------------------------------------------------------------

# Two measures of the same thing differ by a tenth, so "the same" is at most 1.2 times.
report() {
	medians 100 | awk -v clients="$clients" '
		function max(a, b) { return a > b ? a : b }
		function busiest(who) { return max(m[who " queue_16p16c_cpu_leader"], m[who " queue_16p16c_cpu_voter"]) }
		function added(metric) { return m["crowd " metric] - m["alone " metric] }
		function target(what, value, most) {
			printf "%-6s %s: %.3g, at most %s\n", value <= most ? "met" : "MISSED", what, value, most
			missed += value > most
		}
		function ratio(what, metric) {
			if (("server " metric) in m) { target(what ", client by server", m["client " metric] / m["server " metric], 1.2) }
		}
		{ m[$1 " " $2] = $3; printf "%-7s %-26s %8s %-6s (%s to %s)\n", $1, $2, $3, $4, $5, $6 }
		END {
			if (busiest("alone") > 0) {
				target("a message at the busiest server, with " clients " clients by none", busiest("crowd") / busiest("alone"), 1.2)
				target("an idle client at all servers, % of a core", added("idle_cpu_all") / clients, 0.1)
				idle_us = added("idle_cpu_busiest") * 1e4 / m["crowd queue_16p16c_rate"]
				printf "       of a message, %.3g us are what the clients cost without messages, too\n", idle_us
			}
			if (busiest("plain") > 0) {
				target("a message at the busiest server, with ten rules by none", busiest("ruled") / busiest("plain"), 1.05)
			}
			if ("client ready" in m) {
				target("start of a client, ms", m["client ready"], 1000)
				target("its memory, MB", m["client memory"], 30)
			}
			ratio("a delegated lock", "lock_1c_p50")
			ratio("a cached read", "read_1c_p50")
			if ("client vanish_p99" in m) { target("queue calls while clients vanish, p99 in ms", m["client vanish_p99"], 100) }
			exit missed > 0
		}'
}

parse_options "clients|rounds|seconds|port" "$@"
work_make "$base"
build_release bench-crowd bench-mount bench-queue
ninja -C "$build" coordctl >"$work/build.log" || die "the build failed: $(tail -n 20 "$work/build.log")"
# The servers share their cores with all clients: no election must follow from that.
cluster up --port "$port" --http-port $((port + 3)) --coordd "$build/coordd" -- --election-timeout 1500ms >/dev/null
new_token "$work/token"
connect=(--connect "127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))" --client-token "$work/token")
for part in ${only//,/ }; do
	for ((round = 1; round <= rounds; round++)); do
		note "$part, round $round"
		"round_$part"
	done
done
report
[ "$failures" = 0 ] || die "$failures measures have failed"
