# shellcheck shell=bash
# watchdog.sh - ends a case that hangs, and notes which of its processes wait for what. cluster.sh sources it.
#
#   COORDFS_CASE_S  so long may a case take (default: five minutes, and ten seconds times COORDFS_SLOW). A test whose
#                   cases take longer sets CASE_S
# shellcheck disable=SC2154 # variables of cluster.sh

CASE_S=$((300 + 10 * SLOW))

# process_tree PID: prints the pids of the process and of its descendants.
process_tree() {
	local child

	echo "$1"
	for child in $(pgrep -P "$1"); do
		process_tree "$child"
	done
}

# Waits in a builtin, so that killing this job leaves no process behind.
watchdog() {
	local limit=${COORDFS_CASE_S:-$CASE_S} pids

	read -r -t "$limit" <>"$work/watchdog" || true # nobody writes to it
	pids=$(process_tree "$(cat "$work/case.pid")" | xargs)
	{
		echo "FAILED: the case has not ended within $limit s. Its processes:"
		ps -ww -o pid,ppid,stat,etime,wchan:24,args -p "$pids" | cut -c 1-200
	} >"$work/hang"
	# shellcheck disable=SC2086 # several words
	kill -KILL $pids 2>/dev/null || true # some may have ended
}

# The case writes its pid to $work/case.pid.
watchdog_start() {
	[ -p "$work/watchdog" ] || mkfifo "$work/watchdog"
	watchdog </dev/null >/dev/null 2>&1 &
	watchdog_pid=$!
}

watchdog_stop() {
	[ -n "${watchdog_pid:-}" ] || return 0
	# One that has ended the case may still be killing the case's other processes.
	{
		[ -e "$work/hang" ] || kill -KILL "$watchdog_pid"
		wait "$watchdog_pid"
	} 2>/dev/null || true # it was killed
	watchdog_pid=
	if [ -e "$work/hang" ]; then
		cat "$work/hang" >>"$work/case.log"
		rm "$work/hang"
	fi
}
