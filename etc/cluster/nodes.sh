# shellcheck shell=bash
# nodes.sh - finds out the state of a node: its process, its mount, and its own reports. Sourced by
# mount-cluster.sh.
# shellcheck disable=SC2154 # settings of mount-cluster.sh

# is_node PID N: is this process the coordd of node N? The system may have reused the pid.
is_node() {
	local word
	local -a argv=()

	{ mapfile -d '' -t argv <"/proc/$1/cmdline"; } 2>/dev/null || return 1
	for word in ${argv[@]+"${argv[@]}"}; do
		if [ "$word" = "$dir/node$2" ]; then
			return 0
		fi
	done
	return 1
}

# node_pid N: prints the pid of the node's coordd, if it runs.
node_pid() {
	local pid=""

	{ read -r pid <"$dir/node$1/coordd.pid"; } 2>/dev/null || [ -n "$pid" ] || return 1
	is_number "$pid" && is_node "$pid" "$1" || return 1
	say "$pid"
}

# node_state N: prints running, paused or dead.
node_state() {
	local pid stat

	if ! pid=$(node_pid "$1") || ! stat=$(cat "/proc/$pid/stat" 2>/dev/null); then
		say dead
		return
	fi
	stat=${stat##*) }
	case ${stat%% *} in
	T) say paused ;; # not t: a debugger or the leak sanitizer stops a process only for a moment
	Z | X) say dead ;;
	*) say running ;;
	esac
}

is_running() { [ "$(node_state "$1")" = running ]; } # N

# is_mounted N: does the node have a mount? Reads the kernel's list, because access to a stale mount fails.
is_mounted() {
	local target

	while read -r _ _ _ _ target _; do
		# The list writes a space as \040, which %b reads as \0040.
		printf -v target '%b' "${target//\\/\\0}"
		if [ "$target" = "$dir/mnt$1" ]; then
			return 0
		fi
	done < <(grep -F 'coordfs' /proc/self/mountinfo)
	return 1
}

lacks_mount() { $mounts && ! is_mounted "$1"; } # N

node_unmount() {
	while is_mounted "$1"; do
		if [ "$(id -u)" = 0 ]; then
			umount -l "$dir/mnt$1"
		else
			# fusermount3 needs /etc/mtab, which a root lacks that has never been booted.
			fusermount3 -u -z "$dir/mnt$1" || deps_root umount -l "$dir/mnt$1"
		fi || die "cannot unmount $dir/mnt$1"
	done
}

# node_report N FILE PATH: prints a report, if the node runs and answers: this file of status/, or without mounts this path of
# the HTTP API.
node_report() {
	is_running "$1" && ! lacks_mount "$1" || return 1
	if $mounts; then
		timeout -k 1 $((2 * SLOW)) cat "$dir/mnt$1/status/$2" 2>/dev/null
	else
		curl -q -sf -m $((2 * SLOW)) --noproxy '*' --unix-socket "$dir/node$1/http.sock" "http://localhost$3"
	fi
}

raft_status() { node_report "$1" raft /raft/status; } # N

# says N FIELD...: does the node answer, and are these numbers of its status/raft above 0? This is polled, and jq is slow to
# start. If this call is killed while it waits for the answer, the next one need not: see take_turn().
says() {
	local report field

	report=$(exec 8>&- && raft_status "$1" 2>/dev/null) || return 1
	for field in "${@:2}"; do
		[[ $report =~ \"$field\":[[:space:]]*[1-9] ]] || return 1
	done
}

# is_ready N: the node answers, and can hold locks.
is_ready() { says "$1" leader lease_ms; }

# is_answering N: the node answers.
is_answering() { says "$1"; }

node_log_tail() {
	local log=$dir/node$1/coordd.log

	if [ -s "$log" ]; then
		say "the last lines of $log:" >&2
		tail -n 15 "$log" | sed 's/^/  /' >&2
	fi
}
