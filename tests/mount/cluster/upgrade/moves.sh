#!/usr/bin/env bash
# moves.sh - servers of the last release and of this build move together, and an older client follows them. upgrade.sh runs it.
#
#   COORDFS_OLDER  build directory of the last release

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/places.sh
. "$SOURCE/tests/lib/places.sh"

old() { COORDFS_COORDD=${COORDFS_OLDER:?}/coordd "$@"; } # COMMAND...

renumbered_servers_of_both_releases_find_each_other() {
	local -a peers=(--peers "1=$(place 1),2=$(place 2),3=$(place 3)")
	start 1 --id 1 "${peers[@]}"
	old start 2 --id 2 "${peers[@]}"
	old start 3 --id 3 "${peers[@]}"
	all_are_at 1 2 3
	(umask 077 && ctl --json token --client | jq -r .token >"$work/token")
	old run_coordd c --connect "$(place 1)" --client-token "$work/token"
	wait_until 20 ctl_on c put kept yes

	stop 1 2 3
	start 1 --listen "$(place 4)"
	old start 2 --listen "$(place 5)"
	wait_until 20 ctl members move 2 "$(place 5)"
	ctl members move 1 "$(place 4)"
	wait_until 30 briefly_on 1 put kept again
	old start 3
	all_are_at 4 5 3
}

# Of the addresses that the client knew, only that of the third server is left.
an_older_client_learns_the_addresses() {
	wait_until 30 grep -x -F "$(place 4),$(place 5),$(place 3)" "$cluster/nodec/servers"
	wait_until 30 ctl_on c put kept still
}

a_move_leaves_the_way_back_open() {
	stop 1
	old start 1
	all_are_at 4 5 3
	expect_equal still "$(ctl get kept)" "the value"
}

run_cases \
	renumbered_servers_of_both_releases_find_each_other \
	an_older_client_learns_the_addresses \
	a_move_leaves_the_way_back_open \
	all_stop_cleanly
