#!/usr/bin/env bash
# meson_wrapper.sh DIR COMMAND... - runs a test of meson, and names it in a file in DIR meanwhile: see progress.sh.
#
# If HANG_S is set, it kills the test after so many seconds, and ends with status 124. Time in which the test waits for a
# processor does not count: meson's own limit cannot tell a busy machine from a test that hangs.
#
# meson waits until a test's output is closed. So this script ends the processes that a failed case has left. They are in
# its process group, since meson gives each test a session of its own.

watchdog() {
	local left=$HANG_S waited_ns=0

	while ((left > 0)); do
		sleep "$left"
		read -r _ waited_ns _ <"/proc/$pid/schedstat" # without that file, all time counts
		left=$((HANG_S + waited_ns / 1000000000 - SECONDS))
	done
	kill -ALRM $$
}

finish() { # STATUS
	trap '' TERM
	rm -f "$file"
	kill -TERM 0
	[ -z "${HANG_S:-}" ] || wait $! 2>/dev/null # the watchdog: the first process of a container may reap no orphan
	exit "$1"
}

file=$1/$$
shift
printf '%s %.60s\n' "$EPOCHSECONDS" "${*##*/}" >"$file"

# The shell would run a trap only after a command in the foreground. In the background, it ignores these two signals.
env --default-signal=INT,QUIT "$@" &
pid=$!
[ -z "${HANG_S:-}" ] || watchdog >/dev/null 2>&1 &
trap 'echo "killed after $SECONDS s" >&2; kill -KILL $pid; finish 124' ALRM TERM
wait $pid
finish $?
