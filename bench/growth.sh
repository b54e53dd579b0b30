# shellcheck shell=bash
# growth.sh - a round of `scenarios.sh --growth`: what more machines carry. Sourced by scenarios.sh.
#
# A machine is a coordd with a CPU quota, and callers of its own. The callers have no quota: coordd's loop is one thread,
# and a real machine has other cores for its programs.
#
# To wake a halted core costs the waker processor time, above all in a virtual machine, and few machines leave the cores
# halted more often than many. So the cores are kept awake in all measures: see quota_keep_awake().
# shellcheck disable=SC2154 # settings of scenarios.sh

# 15 machines and their callers must fit on two cores.
MACHINE_PERCENT=5
PRODUCERS=64 # on each machine, and as many consumers
QUEUES=32    # of each cluster
CLUSTERS=4

# Puts the coordd of each mount in $all under its quota.
limit_machines() {
	local mount

	for mount in "${all[@]}"; do
		quota_set $MACHINE_PERCENT "$(cat "${mount%/mnt*}/node${mount##*/mnt}/coordd.pid")"
	done
}

# measure_machines WHO: measures the running cluster under quotas. The quotas are lifted afterwards, so that the next
# nodes join quickly.
measure_machines() {
	progress "$1"
	limit_machines
	queue cost "$1" $((${#all[@]} * PRODUCERS)) -q "$(names $QUEUES)" "${all[@]}"
	quota_lift
}

# pass_lists: each machine pushes a list to a queue of its own, and then takes it in batches.
pass_lists() {
	local i
	local -a pids=()

	for i in "${!all[@]}"; do
		{
			cat "$work/list" >"${all[i]}/queues/list$i" &&
				cmp "$work/list" <(cat "${all[i]}/queues/list$i@batch@drain")
		} &
		pids+=($!)
	done
	for i in "${pids[@]}"; do
		wait "$i" || return
	done
}

# Measures the running cluster under quotas, with messages of the same size as in the other measures, but in lists.
measure_lists() {
	local each=$((list_lines / 20))
	local list_lines=$((each * ${#all[@]})) # timed() divides this by the time

	progress lists
	seq -f %099g "$each" >"$work/list"
	limit_machines
	record timed lists pass_lists
	quota_lift
}

# measure_clusters N: measures the first N clusters of three together, by one program and so by one clock. Its callers
# take the mounts and the queues in turn, so in this order each cluster has $QUEUES queues of its own.
measure_clusters() {
	local node i

	progress "clusters-$1"
	all=()
	for node in 1 2 3; do
		for ((i = 1; i <= $1; i++)); do
			all+=("$work/cluster-$i/mnt$node")
		done
	done
	limit_machines
	queue record "clusters-$1" $((${#all[@]} * PRODUCERS)) -q "$(names $(($1 * QUEUES)))" "${all[@]}"
	quota_lift
}

end_clusters() {
	local dir

	for dir in "$work"/cluster-*; do
		if [ -d "$dir" ]; then
			cluster down --dir "$dir" >/dev/null
			rm -rf --one-file-system "$dir"
		fi
	done
}

growth_round() {
	local n

	for n in 1 3 5 7; do
		grow "$n"
		measure_machines "machines-$n"
		[ "$n" != 3 ] || measure_lists
	done
	end_cluster
	for n in 0 4 8 12; do
		grow 3 --clients "$n"
		mapfile -t -O 3 all < <(seq -f "$work/cluster/mntc%g" "$n")
		measure_machines "clients-$n"
	done
	end_cluster
	for ((n = 1; n <= CLUSTERS; n++)); do
		cluster up --dir "$work/cluster-$n" --port $((port + 4 * n)) --http-port $((port + 32 + 4 * n)) \
			--coordd "$build/coordd" >/dev/null
		measure_clusters "$n"
	done
	end_clusters
	sed -i -E 's/ queue_[0-9]+p[0-9]+c_/ queue_/' "$results" # the number of callers follows from WHO
}
