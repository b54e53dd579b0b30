# shellcheck shell=bash
# quota.sh - gives processes a CPU quota each, so that one machine can stand for many slow ones.
#
# The functions make one cgroup for the run, one below it for each process, and one beside it for quota_keep_awake(). They
# change no other cgroup. The script that sources this file must define the function die.

# A process uses its quota at full speed, and then stands still for the rest of the period. So the period is as short as
# the kernel allows: it takes no quota under 1 ms.
QUOTA_US=1000

quota_root= # the cgroup of this run
declare -A quota_former=() # pid -> the cgroup in which the process was
quota_spinners=()

# Prints where the hierarchy with the controller cpu is mounted: one of cgroup v1, or else that of v2.
quota_hierarchy() { { findmnt -n -o TARGET -t cgroup -O cpu || findmnt -n -o TARGET -t cgroup2; } | head -n 1; }

# Makes the cgroup of this run, at the top of the hierarchy.
quota_begin() {
	local parent

	parent=$(quota_hierarchy)
	[ -e "$parent/cpu.cfs_quota_us" ] || grep -qsw cpu "$parent/cgroup.subtree_control" ||
		die "the cgroup '$parent' gives no CPU quotas: its cgroup.subtree_control must have cpu"
	quota_root=$(mktemp -d "$parent/coordfs-bench-XXXXXX") || die "cannot make a cgroup in $parent: run this as root"
	[ -e "$quota_root/cpu.cfs_quota_us" ] || echo +cpu >"$quota_root/cgroup.subtree_control"
	# Other programs must not keep a process from using its quota.
	if [ -e "$quota_root/cpu.shares" ]; then
		echo 262144 >"$quota_root/cpu.shares"
	else
		echo 10000 >"$quota_root/cpu.weight"
	fi
}

# Keeps each core from halting, by a loop that runs only when nothing else would.
quota_keep_awake() {
	local i

	mkdir "$quota_root-idle"
	echo 1 >"$quota_root-idle/cpu.idle" || die "the cores cannot be kept awake: cpu.idle needs Linux 5.15"
	for ((i = 0; i < $(nproc); i++)); do
		# shellcheck disable=SC2016 # the inner shell expands it
		setpriv --pdeathsig KILL sh -c 'echo $$ >"$1/cgroup.procs" && while :; do :; done' sh "$quota_root-idle" &
		quota_spinners+=($!)
	done
}

# quota_cgroup_of PID: prints the directory of the process's cgroup.
quota_cgroup_of() {
	local controllers=

	[ ! -e "$quota_root/cpu.cfs_quota_us" ] || controllers='([^:]*,)?cpu(,[^:]*)?'
	echo "$(quota_hierarchy)$(sed -n -E "s/^[0-9]+:$controllers://p" "/proc/$1/cgroup")"
}

# quota_set PERCENT PID: limits all threads of the process together to this share of one core.
quota_set() {
	local group=$quota_root/$2 period_us=$((100 * QUOTA_US / $1))

	mkdir "$group"
	if [ -e "$group/cpu.max" ]; then
		echo "$QUOTA_US $period_us" >"$group/cpu.max"
	else
		echo "$period_us" >"$group/cpu.cfs_period_us"
		echo "$QUOTA_US" >"$group/cpu.cfs_quota_us"
	fi
	quota_former[$2]=$(quota_cgroup_of "$2")
	echo "$2" >"$group/cgroup.procs"
}

# Moves all processes back to where they were, and removes their cgroups.
quota_lift() {
	local pid

	for pid in "${!quota_former[@]}"; do
		echo "$pid" 2>/dev/null >"${quota_former[$pid]}/cgroup.procs" || true # it may have ended
		rmdir "$quota_root/$pid"
	done
	quota_former=()
}

quota_end() {
	if [ -n "$quota_root" ]; then
		quota_lift
		if [ "${#quota_spinners[@]}" != 0 ]; then
			kill "${quota_spinners[@]}" 2>/dev/null || true # Ctrl-C may have ended them
			wait "${quota_spinners[@]}" || true
			quota_spinners=()
		fi
		[ ! -d "$quota_root-idle" ] || rmdir "$quota_root-idle"
		rmdir "$quota_root"
		quota_root=
	fi
}
