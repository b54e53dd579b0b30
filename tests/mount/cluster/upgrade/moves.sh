#!/usr/bin/env bash
# moves.sh - no server moves while one of the last release takes part, which would admit a copy that is left behind. upgrade.sh runs it.
#
#   COORDFS_OLDER  build directory of the last release

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/places.sh
. "$SOURCE/tests/lib/places.sh"

old() { COORDFS_COORDD=${COORDFS_OLDER:?}/coordd "$@"; } # COMMAND...

a_move_is_refused_while_a_server_is_older() {
	local -a peers=(--peers "1=$(place 1),2=$(place 2),3=$(place 3)")
	start 1 --id 1 "${peers[@]}"
	old start 2 --id 2 "${peers[@]}"
	old start 3 --id 3 "${peers[@]}"
	all_are_at 1 2 3
	(umask 077 && ctl --json token --client | jq -r .token >"$work/token")
	old run_coordd c --connect "$(place 1)" --client-token "$work/token"
	wait_until 20 ctl_on c put kept yes
	expect_status 125 ctl members move 1 "$(place 4)" 2>"$work/said"
	grep 'node 2 runs an older release' "$work/said"
}

# The client knows only the address of the third server, so it has none until that is upgraded.
renumbered_servers_find_each_other_and_shut_an_older_one_out() {
	stop 1 2 3
	start 1 --listen "$(place 4)"
	start 2 --listen "$(place 5)"
	wait_until 20 ctl members move 2 "$(place 5)"
	ctl members move 1 "$(place 4)"
	wait_until 30 briefly_on 1 put kept again

	old start 3
	wait_until 20 grep 'peer.refused id=3 .*status=426' "$cluster/node1/coordd.log"
	stop 3
	start 3
	all_are_at 4 5 3
}

an_older_client_learns_the_addresses() {
	wait_until 30 grep -x -F "$(place 4),$(place 5),$(place 3)" "$cluster/nodec/servers"
	wait_until 30 ctl_on c put kept still
}

has_snapshot() { curl -sf --unix-socket "$(socket "$1")" http://localhost/raft/status | jq -e '.snapshot > 0'; } # NODE

# It must end before it votes: with a copy that was left behind, it would be a majority.
an_older_release_refuses_the_data_after_a_move() {
	wait_until 20 has_snapshot 2
	stop 2
	expect_status 1 timeout 20 "$COORDFS_OLDER/coordd" --dir "$cluster/node2" --secret-file "$work/secret" --http off 2>"$work/said"
	grep 'snapshot' "$work/said"
	start 2
	all_are_at 4 5 3
}

run_cases \
	a_move_is_refused_while_a_server_is_older \
	renumbered_servers_find_each_other_and_shut_an_older_one_out \
	an_older_client_learns_the_addresses \
	an_older_release_refuses_the_data_after_a_move \
	all_stop_cleanly
