#!/usr/bin/env bash
# vanishing_readers.sh - a setting is replaced again and again, while every two seconds a client that reads it vanishes.
#
#   COORDFS_VANISH_S   for how long (default 8)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

TTL_S=5

cluster_up 3 --ttl ${TTL_S}s
mc up --clients 5 >"$work/up.log" 2>&1 || fail "no clients: $(cat "$work/up.log")"

every_replacement_succeeds_and_no_reader_sees_an_old_value() {
	local figures

	figures=$(python3 "$SOURCE/tests/mount/clients/vanishing_readers.py" "$cluster" "${COORDFS_VANISH_S:-8}" $TTL_S "$SLOW")
	note "$figures"
}

run_cases every_replacement_succeeds_and_no_reader_sees_an_old_value
