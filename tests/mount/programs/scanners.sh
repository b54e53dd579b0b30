#!/usr/bin/env bash
# scanners.sh - an on-access scanner goes on when another machine makes a value.
#
# scanner.py marks one directory of the test's own mount, so no other program waits for it.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3

# scan MODE: scans a new directory on node 2, while node 1 makes a value in it.
scan() {
	local status=0

	mkdir "$(value 2 "$1")"
	timeout $((60 * SLOW)) python3 -B "$SOURCE/tests/mount/programs/scanner.py" \
		"$1" "$(value 2 "$1")" "$(value 1 "$1")" || status=$?
	[ "$status" != 77 ] || skip "needs the permission events of fanotify"
	expect_equal 0 "$status" "the scanner's status"
}

a_scanner_that_listens_hears_of_a_value_from_another_machine() { scan listens; }

a_scanner_that_permits_opens_hears_of_a_value_from_another_machine() { scan permits; }

run_cases \
	a_scanner_that_listens_hears_of_a_value_from_another_machine \
	a_scanner_that_permits_opens_hears_of_a_value_from_another_machine
