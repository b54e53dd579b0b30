# shellcheck shell=bash
# growth.sh - a round of `scenarios.sh --growth`: what more machines carry. Sourced by scenarios.sh.
#
# A machine is a coordd with a CPU quota, and callers of its own. The callers have no quota: coordd's loop is one thread,
# and a real machine has other cores for its programs.
# shellcheck disable=SC2154 # settings of scenarios.sh

# 15 machines and their callers must fit on two cores.
MACHINE_PERCENT=5
PRODUCERS=64 # on each machine, and as many consumers
QUEUES=32

# measure_machines WHO: measures the running cluster under quotas. The quotas are lifted afterwards, so that the next
# nodes join quickly.
measure_machines() {
	local mount machines=${#all[@]}

	progress "$1"
	for mount in "${all[@]}"; do
		quota_set $MACHINE_PERCENT "$(cat "$work/cluster/node${mount##*/mnt}/coordd.pid")"
	done
	queue cost "$1" $((machines * PRODUCERS)) -q "$(names $QUEUES)" "${all[@]}"
	quota_lift
	sed -i -E 's/ queue_[0-9]+p[0-9]+c_/ queue_/' "$results" # the number of callers follows from WHO
}

growth_round() {
	local n

	for n in 1 3 5 7; do
		grow "$n"
		measure_machines "machines-$n"
	done
	end_cluster
	for n in 0 4 8 12; do
		grow 3 --clients "$n"
		mapfile -t -O 3 all < <(seq -f "$work/cluster/mntc%g" "$n")
		measure_machines "clients-$n"
	done
	end_cluster
}
