#!/usr/bin/env bash
# scenarios.sh - measures locks, queues and values under load, and draws charts and a table for docs/reference/choosing.md.
#
# Each round grows one cluster from one node to seven, then measures values without the kernel's page cache, and
# Redis, Valkey, etcd and NATS. Rounds are repeated until the time is up, so that a busy moment of the machine affects
# only one of them. A figure is the median of its rounds, without those in which the host of a virtual machine took
# the cores away (steal).

set -euo pipefail

# shellcheck source=bench/lib.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib.sh"
# shellcheck source=bench/growth.sh
. "$SOURCE/bench/growth.sh"
# shellcheck source=bench/quota.sh
. "$SOURCE/bench/quota.sh"

STEAL_LIMIT=5 # percent; with less, rates were as without steal, and with 40 they were halved

usage() {
	cat <<'TEXT'
usage: bench/scenarios.sh [OPTIONS]

Builds coordfs, measures locks, queues and values of clusters with 1 to 7 nodes, for ten minutes, and draws
the charts of docs/reference/choosing.md. If redis-server, valkey-server, etcd, or nats-server with libnats-dev is
installed, it is measured in the same rounds. Nothing else should run meanwhile.

options:
  --growth        measure instead what more machines carry, each with a CPU quota; needs root, and cgroup v1 or v2
  --quick         one round of very short measures: does everything work? Keeps nothing without --docs
  --minutes N     make as many rounds as fit into N minutes, and at least one; default 10
  --draw          measure nothing: draw the charts again from DIR/pictures/*.txt
  --docs DIR      where DIR/pictures/ and the table in DIR/reference/choosing.md are written; default docs
  --dir DIR       where the work directory is made, on a real disk; default /var/tmp
  --build DIR     build there, and keep it; default inside the work directory
  --port PORT     the first of 64 ports on 127.0.0.1 that are used; default 7601
  --help
TEXT
}

# --- options ------------------------------------------------------------------------------------

seconds= # of each measure
list_lines=200000
growth=false
minutes=10
quick=false
draw_only=false
docs=
base=/var/tmp
port=7601

parse() {
	while [ $# -gt 0 ]; do
		case $1 in
		--quick) quick=true seconds=0.1 list_lines=2000 VALUES_MIX_S=0.1 ;;
		--growth) growth=true ;;
		--draw) draw_only=true ;;
		--help)
			usage
			exit 0
			;;
		*)
			[ $# -ge 2 ] || die "$1 is not an option or lacks its value; see --help"
			case $1 in
			--minutes) minutes=$2 ;;
			--docs) docs=$2 ;;
			--dir) base=$2 ;;
			--build) build=$2 ;;
			--port) port=$2 ;;
			*) die "$1 is not an option; see --help" ;;
			esac
			shift
			;;
		esac
		shift
	done
	[[ $minutes =~ ^[1-9][0-9]?$ ]] || die "--minutes must be 1 to 99"
	if [[ ! $port =~ ^[1-9][0-9]{3,4}$ ]] || [ "$port" -gt $((65536 - 64)) ]; then
		die "--port must be a number from 1000 to $((65536 - 64))"
	fi
	if $growth; then
		seconds=${seconds:-3} figures=growth.txt # slow machines need longer
	else
		seconds=${seconds:-0.5} figures=figures.txt
	fi
	if ! $quick || $draw_only; then
		docs=${docs:-$SOURCE/docs}
	fi
	if $draw_only; then
		[ -s "$docs/pictures/$figures" ] || die "there is no $docs/pictures/$figures: measure first, without --draw"
	else
		check_disk "$base"
	fi
}

# --- a cluster ----------------------------------------------------------------------------------

is_measuring=false
began_ticks=

cleanup() {
	if $is_measuring && [ -s "$results" ]; then
		note "the run has not ended, so the charts stay as they are; the figures so far:"
		write_figures | grep _rate || true # the cluster must go down anyway
	fi
	quota_end || true
	end_clusters || true
	work_remove
}

all=() # mounts of all nodes

# grow NODES [OPTION...]: starts a cluster, or adds nodes to the running one.
grow() {
	local i

	cluster up -n "$1" --port "$port" --http-port $((port + 32)) --coordd "$build/coordd" "${@:2}" >/dev/null
	all=()
	for ((i = 1; i <= $1; i++)); do
		all+=("$work/cluster/mnt$i")
	done
}

end_cluster() {
	cluster down >/dev/null
	rm -rf --one-file-system "$work/cluster"
}

# cost COMMAND...: records the command's results, and the resources that each node spent.
cost() { record "$SOURCE/bench/cost.py" "$work/cluster" "$@"; }

# busiest COMMAND...: the same for the running servers of another system, but only the processor time of the busiest.
busiest() { record "$SOURCE/bench/busiest.py" "${server_pids[*]}" "$@"; }

# --- scenarios ----------------------------------------------------------------------------------

backend= # ends the names of the clients' programs: empty for coordfs, -redis, -etcd or -nats

# lock WHO MEASURE CLIENTS PLACE...
lock() {
	# A lock that several nodes have just wanted is not delegated, so each measure has names of its own.
	local -a program=("$build/bench/bench-mount" "$2" -p "$2")

	[ -z "$backend" ] || program=("$build/bench/bench-locks$backend" "$2")
	record "${program[@]}" -n "$1" -s "$seconds" -c "$3" "${@:4}"
}

# queue record|cost|busiest WHO CLIENTS [OPTION...] PLACE...: runs CLIENTS producers and as many consumers
queue() { "$1" "$build/bench/bench-queue$backend" -n "$2" -s "$seconds" -p "$3" -c "$3" "${@:4}"; }

# values WHO [OPTION...] PLACE...
values() { record "$build/bench/bench-values$backend" -n "$1" -s "$seconds" "${@:2}"; }

# names N: prints the names of N queues, separated by commas
names() { seq -s , -f 'bench-%g' "$1"; }

# Measures separate locks, one contended lock and messages with N nodes on the same cores.
scenario_nodes() {
	progress "$1 nodes"
	lock "nodes-$1" lock 1 "${all[@]}"
	lock "nodes-$1" handover 8 "${all[@]}"
	queue record "nodes-$1" 16 -q "$(names 8)" "${all[@]}"
}

scenario_locks() {
	local clients

	progress "locks by clients"
	floor_start
	lock fuse-floor lock 1 "$work/floor"
	floor_stop
	for clients in 1 2 4 8 16 32 64; do
		lock coordfs lock "$clients" "${all[@]}"
	done
	for clients in 2 8 64; do
		lock coordfs handover "$clients" "${all[@]}"
	done
}

# Measures a push at the leader, at the queue's owner, and at the third node.
scenario_push() {
	local name owner leader other

	leader=$(jq .leader "$work/cluster/mnt1/status/raft")
	name=$(jq -r --argjson leader "$leader" 'first(.queues[] | select(.owner != $leader)).name' \
		"$work/cluster/mnt1/status/queues")
	owner=$(jq --arg name "$name" '.queues[] | select(.name == $name).owner' "$work/cluster/mnt1/status/queues")
	other=$((6 - leader - owner))
	push leader "$name" "$leader"
	push owner "$name" "$owner"
	push other "$name" "$other"
	rm "${all[0]}/queues/$name" # or later consumers would count these messages
}

push() { record "$build/bench/bench-queue" -n "push-$1" -s "$seconds" -p 1 -c 0 -q "$2" "$work/cluster/mnt$3"; }

# timed METRIC COMMAND...: prints the lines per second of a command that handles all lines of $work/list.
timed() {
	local began=$EPOCHREALTIME

	"${@:2}" || return
	awk -v metric="$1" -v began="$began" -v now="$EPOCHREALTIME" -v lines="$list_lines" \
		'BEGIN { print "coordfs", metric "_rate", lines / (now - began), "msg/s" }'
}

list_by_cat() { cat "$work/list" >"${all[0]}/queues/list"; }

list_by_coordctl() { "$build/coordctl" --socket "$work/cluster/node1/http.sock" queue push list <"$work/list"; }

list_take() { cat "$1/queues/list@batch@drain" >"$work/taken"; }

# Pushes a list of numbers at node 1 and takes it in batches: at the queue's owner, and at another node.
scenario_lists() {
	local owner

	seq "$list_lines" >"$work/list"
	record timed list_cat list_by_cat
	owner=$(jq '.queues[] | select(.name == "list").owner' "${all[0]}/status/queues")
	record timed list_take_owner list_take "${all[owner - 1]}"
	cmp "$work/list" "$work/taken" || die "the owner has given out another list than was pushed"
	record timed list_coordctl list_by_coordctl
	record timed list_take list_take "${all[owner % 3]}"
	cmp "$work/list" "$work/taken" || die "another node has given out another list than was pushed"
}

scenario_queues() {
	local n

	progress "queues by clients"
	for n in 1 4 16 64 256; do
		queue cost coordfs "$n" "${all[@]}"
	done
	progress "queues by their number"
	for n in 1 4 16; do
		queue record "queues-$n" 16 -q "$(names "$n")" "${all[@]}"
	done
	progress "a push from each node"
	scenario_push
	progress "lists"
	scenario_lists
}

# scenario_values WHO
scenario_values() {
	progress "values, $1"
	record "$build/bench/bench-mount" read -n "$1" -s "$seconds" "${all[0]}"
	record "$build/bench/bench-mount" openread -n "$1" -s "$seconds" "${all[0]}"
	values "$1" -m "$VALUES_MIX_S" -u "${all[@]}"
}

# peer_locks WHO
peer_locks() {
	local clients

	for clients in 1 4 16 64; do
		lock "$1" lock "$clients" "${server_ports[@]}"
	done
	lock "$1" handover 8 "${server_ports[@]}"
}

# scenario_redis WHO always|everysec
scenario_redis() {
	local backend=-redis producers

	progress "Redis, appendfsync $2"
	redis_start $((port + 63)) "$2"
	peer_locks "$1"
	for producers in 1 4 16 64 256; do
		queue busiest "$1" "$producers" "${server_ports[@]}"
	done
	values "$1" -u "${server_ports[@]}"
	servers_stop
}

# Each push waits until two of three copies are synced.
scenario_valkey() {
	local backend=-redis producers

	progress "Valkey with two replicas"
	replicated_start $((port + 56))
	for producers in 1 16 256; do
		queue busiest valkey "$producers" "${server_ports[@]}"
	done
	servers_stop
}

scenario_etcd() {
	local backend=-etcd

	progress etcd
	etcd_start $((port + 56))
	peer_locks etcd
	values etcd "${server_ports[@]}"
	servers_stop
}

scenario_nats() {
	local backend=-nats producers

	progress NATS
	nats_start $((port + 56))
	for producers in 1 16 256; do
		queue busiest nats "$producers" -q "bench-$producers" "${server_ports[@]}"
	done
	servers_stop
}

measure_round() {
	local n

	for n in 1 3 5 7; do
		grow "$n"
		scenario_nodes "$n"
		if [ "$n" = 3 ]; then
			scenario_locks
			scenario_queues
			scenario_values coordfs
		fi
	done
	end_cluster
	grow 3 -- -o nokcache
	scenario_values nokcache
	end_cluster
	if has_redis; then
		scenario_redis redis always
		scenario_redis redis-everysec everysec
	fi
	if has_valkey; then
		scenario_valkey
	fi
	if has_etcd; then
		scenario_etcd
	fi
	if has_nats; then
		scenario_nats
	fi
}

compare_rounds() {
	local who

	for who in etcd redis redis-everysec valkey nats; do
		record_ratios coordfs "$who"
		record_ratios coordfs "$who" read_1c_p50 value_miss_p50
		record_ratios coordfs "$who" openread_1c_p50 value_miss_p50
	done
}

# progress TEXT: prints a line of progress; on a terminal, it replaces the line before.
progress() {
	local line

	printf -v line '# %d:%02d of %d:00, round %d: %s' $((SECONDS / 60)) $((SECONDS % 60)) "$minutes" "$round" "$1"
	if [ -t 2 ]; then
		printf '\r\033[K%s' "$line" >&2
	else
		printf '%s\n' "$line" >&2
	fi
}

# Repeats rounds as long as the next one can end in time, but makes at least one. Leaves their number in $round.
measure_all() {
	local began longest=0

	began_ticks=$(ticks)
	is_measuring=true
	while [ "$round" = 0 ] || { ! $quick && [ $((SECONDS + longest)) -lt $((60 * minutes)) ]; }; do
		began=$SECONDS
		round=$((round + 1))
		if $growth; then
			growth_round
		else
			measure_round
		fi
		longest=$((SECONDS - began > longest ? SECONDS - began : longest))
	done
	is_measuring=false
	[ ! -t 2 ] || echo >&2
}

# Prints the date, and on what the figures were measured.
describe_run() {
	local processor

	processor=$(lscpu | sed -n 's/^Model name: *//p' | head -n 1)
	printf '%s; rounds: %s; %s cores (%s, %d %% steal), Linux %s, %s%s\n' "$(date -I)" "$round" "$(nproc)" "$processor" \
		"$(steal_since "$began_ticks")" "$(uname -r | cut -d. -f1,2)" "$(findmnt -n -o FSTYPE -T "$work" | tail -n 1)" "$(servers_versions)"
}

# Leaves out medians of 0: that measure was too short, or found nothing to count.
write_figures() {
	echo "# $(describe_run)"
	echo "# who metric median unit least most rounds"
	medians $STEAL_LIMIT | awk '$3 > 0 && $2 !~ /p99\.9|fairness/' | sed -E 's/_([0-9]+)p[0-9]+c_/_\1p_/'
}

# The median of one or two rounds is little more than chance.
warn_of_few_rounds() {
	awk '!/^#/ { all++; few += $7 < 3 }
		END { if (few > all / 10) printf "# %d of %d figures have fewer than three rounds without steal: try more --minutes\n", few, all }' "$1" >&2
}

main() {
	parse "$@"
	deps_install gnuplot-nox iproute2 python3 || exit 1
	if ! $draw_only; then
		work_make "$base"
		docs=${docs:-$work/docs}
		mkdir -p "$docs/pictures"
		if $growth; then
			quota_begin
		else
			has_redis || note "Redis is left out; the package redis-server has it"
			has_valkey || note "Valkey is left out; the package valkey-server has it"
			has_etcd || note "etcd is left out; the package etcd-server has it"
			has_nats || note "NATS is left out; the packages nats-server and libnats-dev have it"
		fi
		note "building"
		build_release bench-{mount,values,queue,fuse-floor} bench-{locks,queue,values}-redis bench-{locks,values}-etcd
		! has_nats || build_release bench-queue-nats
		! $growth || quota_keep_awake
		measure_all
		compare_rounds
		write_figures >"$docs/pictures/$figures"
	fi
	"$SOURCE/bench/charts/draw.sh" "$docs"
	echo
	! $growth || awk '$2 ~ /^(queue|lists)_rate$/' "$docs/pictures/$figures"
	"$SOURCE/bench/charts/shapes.py" "$docs/pictures/$figures" | grep -v '^left out' || true # a machine may well differ
	$quick || warn_of_few_rounds "$docs/pictures/$figures"
	[ "$failures" = 0 ] || die "$failures measures have failed, see above; the figures lack them"
}

main "$@"
