# shellcheck shell=bash
# supervised.sh - starts one server, for tests that run a client of it, node "c", under a supervisor. A container is a mount
# namespace here.
# shellcheck disable=SC2034,SC2154 # variables for the tests, and of cluster.sh

[ "$(id -u)" = 0 ] || skip_all "not root"
cluster_up 1
read -r _ _ _ servers COORDFS_CLIENT_TOKEN < <("$BUILD/coordctl" --socket "$cluster/node1/http.sock" token --client | tail -n 1)
export COORDFS_CLIENT_TOKEN
dir=$cluster/nodec
tree=$work/shared/tree
ln -s "$tree" "$cluster/mntc"
mkdir "$dir" "$work/shared"
client=("$COORDFS_COORDD" --dir "$dir" --connect "$servers" --mount "$tree" --ttl $((20 * SLOW))s)
IN_CONTAINER=(unshare -m -u --propagation unchanged)

# Each case has a new parent of the mount point, which propagates, and ends its processes.
begin() {
	mount -t tmpfs none "$work/shared"
	mount --make-shared "$work/shared"
	trap 'case_cleanup; kill_coordd; umount -l "$work/shared"' EXIT
}

kill_coordd() {
	local pid
	pid=$(node_pid c 2>/dev/null) && grep -qsF "$dir" "/proc/$pid/cmdline" || return 0
	kill -KILL "$pid"
	wait_until 5 is_gone "$pid"
}

serves() { [ "$(ps -o ppid= -p "$(node_pid c)")" -eq "$1" ] && flock -w 1 "$tree/locks/probe$1" true; } # SUPERVISOR

# supervised COMMAND...: runs a supervisor, sets $first to its pid, and waits until its coordd serves.
supervised() {
	"$@" 2>>"$dir/coordd.log" &
	first=$!
	wait_until 20 serves "$first"
}

is_replaced() { [ "$(node_pid c)" != "$1" ] && serves "$first"; } # PID OF COORDD

# signal_coordd SIGNAL: waits until the next coordd serves.
signal_coordd() {
	local pid
	pid=$(node_pid c)
	kill "-$1" "$pid"
	wait_until 20 is_replaced "$pid"
}

is_kept() { # WHO LOCK
	expect_status 1 flock -n "$(lock 1 "$2")" true
	expect_failure told "$1" signal
}

ends_well() { # SUPERVISOR
	kill "$1"
	wait "$1"
}

pod=("${IN_CONTAINER[@]}" "${client[@]}" --take-over)

# No write may fail, as one may after a kill.
start_writer() { # PAUSE
	local i
	rm -f "$work/enough"
	for ((i = 1; ; i++)); do
		echo "$i"
		[ ! -e "$work/enough" ] || break
		sleep "$1"
	done >"$tree/queues/written" &
	writer=$!
	wait_until 10 [ -e "$(queue 1 written)" ]
	: >"$dir/coordd.log"
}

all_was_written() {
	touch "$work/enough"
	wait "$writer"
	expect_failure grep relay.crashed "$dir/coordd.log"
	cat "$(queue 1 written)@drain" >"$work/read"
	seq "$(tail -n 1 "$work/read")" | cmp - "$work/read"
	rm "$(queue 1 written)"
}
