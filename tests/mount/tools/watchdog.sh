#!/usr/bin/env bash
# watchdog.sh - a case of a mount test that hangs fails with a list of its processes, and the next case runs.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

a_case_that_hangs_fails() {
	cat >"$work/hanging.sh" <<-SCRIPT
		. "$SOURCE/tests/lib/cluster.sh"
		hangs() { tail -f /dev/null; }
		# The watchdog loses the processor after each signal.
		kill() { for pid in "\${@:2}"; do builtin kill "\$1" "\$pid" && sleep 0.1; done; }
		ends() { true; }
		COORDFS_CASE_S=$(((SLOW + 3) / 4)) run_case hangs
		run_cases ends
	SCRIPT
	expect_status 1 env -u COORDFS_CASES bash "$work/hanging.sh" >"$work/out"
	grep 'FAILED: the case has not ended within' "$work/out"
	wait_until 5 is_gone "$(awk '/ tail -f \/dev\/null$/ && $1 != "+" { print $1 }' "$work/out")"
	grep '^not ok hanging:hangs' "$work/out"
	grep '^ok hanging:ends' "$work/out"
}

run_cases a_case_that_hangs_fails
