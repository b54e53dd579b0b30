#!/usr/bin/env bash
# many_locks.sh - the limit on the locks of one lease, and of one client of the HTTP API.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
CASE_S=$((5 * CASE_S))

cluster_up 1

a_full_holder_gets_no_further_lock_but_may_repeat_a_request() {
	python3 "$SOURCE/tests/mount/api/large_answers.py" limit "$(socket 1)"
}

run_cases a_full_holder_gets_no_further_lock_but_may_repeat_a_request
