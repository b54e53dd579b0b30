#!/usr/bin/env bash
# moves.sh - servers get new addresses, one by one or all at once, and copies of their directories stay out.
#
# The servers have no mounts. Their places are ports, and each case leaves all three running.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/places.sh
. "$SOURCE/tests/lib/places.sh"

the_value_is_kept() { [ "$(briefly_on "$1" get kept)" = yes ]; } # NODE

three_servers_and_a_client_start() {
	local i
	for i in 1 2 3; do
		start "$i" --id "$i" --peers "1=$(place 1),2=$(place 2),3=$(place 3)"
	done
	all_are_at 1 2 3
	ctl put kept yes
	(umask 077 && ctl --json token --client | jq -r .token >"$work/token")
	run_coordd c --connect "$(place 1)" --client-token "$work/token"
	wait_until 20 the_value_is_kept c
}

wrong_requests_change_nothing() {
	expect_status 125 ctl members move 7 "$(place 9)" 2>"$work/said"
	grep 'no such node' "$work/said"
	expect_status 125 ctl members move 3 0.0.0.0:7101 2>"$work/said"
	grep 'HOST:PORT' "$work/said"
	expect_status 125 ctl members move 3 'a b' 2>"$work/said"
	expect_status 125 ctl_on c members move 3 "$(place 9)" 2>"$work/said"
	grep 'this machine is a client' "$work/said"
	all_are_at 1 2 3
}

is_refused() { ctl_on "$1" --json members | grep -F 'it expects this node at a new address'; } # NODE

ends_as_a_copy() { # NODE
	wait_until 20 grep 'this is a copy of node' "$cluster/node$1/coordd.log"
	wait_until 10 is_gone "$(cat "$work/pid$1")"
	expect_status 125 ctl_on "$1" status 2>"$work/said"
	grep 'this is a copy of node' "$work/said"
	expect_failure grep 'start coordd' "$work/said"
	expect_status 1 coordd --dir "$cluster/node$1" --secret-file "$work/secret" --http off
}

# Checks C14.
a_stopped_server_moves_and_what_is_left_behind_stays_out() {
	stop 3
	wait_until 20 ctl put kept yes
	expect_equal "node 3 is moved to $(place 4)" "$(ctl members move "$(place 3)" "$(place 4)")" "the answer"
	grep "member.move_asked addr=\"$(place 4)\" node=1 .*uid=$(id -u)" "$cluster/node1/coordd.log"
	cp -a "$cluster/node3" "$cluster/nodeleft"
	start left --listen "$(place 3)" # as on another machine, which lacks the new address
	wait_until 20 is_refused left
	stop 2
	expect_failure briefly_on 1 put other no-majority
	start 2
	start 3 --listen "$(place 4)"
	all_are_at 1 2 4
	ends_as_a_copy left
	ctl put kept yes
	the_value_is_kept 3
	stop 3
	start 3
	all_are_at 1 2 4
}

the_client_has_learned_the_address() {
	wait_until 10 grep -F "$(place 4)" "$cluster/nodec/servers"
	curl -sN --unix-socket "$(socket c)" 'http://localhost/events?kept=1' >"$work/events" &
	wait_until 10 saw events ".event == \"member.moved\" and .node == 3 and .addr == \"$(place 4)\""
}

# The copy lacks what the original acknowledges later, so it must not take over when that stops.
a_running_server_goes_on_and_a_copy_at_its_new_address_ends() {
	stop 2
	cp -a "$cluster/node2" "$cluster/nodestale"
	start 2 --listen "$(place 2)"
	all_are_at 1 2 4
	ctl_on 2 members move 2 "$(place 5)"
	all_are_at 1 5 4
	start stale --listen "$(place 5)"
	ends_as_a_copy stale
	ctl_on 2 put kept yes
	stop 2
	start 2
	all_are_at 1 5 4
}

answers_https_at() { curl -fsS --noproxy '*' -m 5 --cacert "$cluster/node1/authority.pem" "https://$1:$((port + 100))/livez"; } # HOST

the_certificate_gets_the_new_address() {
	stop 2
	ctl members move 2 "127.0.0.2:$((port + 5))"
	start 2 --http "0.0.0.0:$((port + 100))" --http-require-token
	wait_until 30 sees_all_at 1 "$(place 1) 127.0.0.2:$((port + 5)) $(place 4)"
	wait_until 10 answers_https_at 127.0.0.2
	expect_status 60 answers_https_at 127.0.0.3
	expect_failure grep -F secret.changed "$cluster/node2/coordd.log"
	stop 2
	ctl members move 2 "$(place 5)"
	start 2
	all_are_at 1 5 4
}

raft_status() { curl -sf --unix-socket "$(socket "$1")" http://localhost/raft/status; } # NODE

a_running_server_gets_another_name_for_its_place() {
	local session
	session=$(raft_status 1 | jq -e '.session | select(. != 0)')
	ctl members move 1 "localhost:$((port + 1))"
	wait_until 20 grep -E 'peer.moved id=1 .*arrived=1' "$cluster/node2/coordd.log"
	ctl members move 1 "$(place 1)"
	all_are_at 1 5 4
	expect_equal "$session" "$(raft_status 1 | jq .session)" "the session"
}

a_mistyped_address_is_corrected_on_the_server_that_it_has_cut_off() {
	stop 3
	wait_until 20 ctl put kept yes
	ctl members move 3 "$(place 9)"
	start 3 --listen "$(place 4)"
	wait_until 20 is_refused 3
	ctl_on 3 members move 3 "$(place 4)"
	all_are_at 1 5 4
}

two_servers_swap_their_addresses() {
	stop 2 3
	ctl members move 2 "$(place 4)" 2>"$work/said"
	grep 'warning: node 3 has this address too' "$work/said"
	ctl members move 3 "$(place 5)"
	start 2 --listen "$(place 4)"
	start 3 --listen "$(place 5)"
	all_are_at 1 4 5
}

a_server_whose_name_is_gone_starts_and_can_be_moved() {
	local name
	name=$(printf 'a%.0s' {1..70}) # too long a label for any name server to be asked
	ctl members move 3 "$name:$((port + 5))"
	stop 3
	start 3
	wait_until 20 grep 'WARN node.unknown_name' "$cluster/node3/coordd.log"
	wait_until 20 is_refused 3
	expect_no_output "the open ports" ss -Hltn "sport = :$((port + 5))"
	ctl members move 3 "$(place 5)"
	all_are_at 1 4 5
	expect_equal "$(place 5)" "$(ss -Hltn "sport = :$((port + 5))" | awk '{ print $4 }')" "the open port"
}

listens_only_at() { # NODE ADDRESS
	[ "$(ss -Hltnp | awk -v pid="pid=$(cat "$work/pid$1")," 'index($0, pid) { print $4 }')" = "$2" ]
}

a_server_that_starts_at_its_old_address_goes_to_the_new_one() {
	stop 3
	wait_until 20 ctl put kept yes
	ctl members move 3 "$(place 7)"
	start 3
	all_are_at 1 4 7
	listens_only_at 3 "$(place 7)"
}

# No packet goes to the address of the documentation: the namespace has no route.
a_server_that_is_shut_out_at_a_foreign_address_listens_on_all() {
	stop 3
	wait_until 20 ctl put kept yes
	ctl members move 3 "192.0.2.1:$((port + 7))"
	start 3
	wait_until 20 listens_only_at 3 "0.0.0.0:$((port + 7))"
	ctl_on 3 members move 3 "$(place 7)"
	all_are_at 1 4 7
	listens_only_at 3 "$(place 7)"
}

a_running_server_takes_its_port_along_once_that_is_free() {
	ctl members move 3 "$(place 4)"
	wait_until 20 grep 'WARN node.not_listening' "$cluster/node3/coordd.log"
	listens_only_at 3 "$(place 7)"
	stop 2
	wait_until 20 listens_only_at 3 "$(place 4)"
	wait_until 20 ctl members move 2 "$(place 5)"
	start 2 --listen "$(place 5)"
	all_are_at 1 5 4
}

# The client knows the first place from its command line, where node 2 is at the end.
all_servers_are_renumbered() {
	local i
	local -a to=([1]=6 1 8)
	stop 1 2 3
	for i in 1 2 3; do
		start "$i" --listen "$(place "${to[i]}")"
	done
	wait_until 20 ctl members move 1 "$(place 6)" >"$work/said"
	grep 'on this server only, until a majority works' "$work/said"
	for i in 1 2 3; do
		wait_until 20 ctl_on "$i" members move 1 "$(place 6)"
		ctl_on "$i" members move 2 "$(place 1)"
		ctl_on "$i" members move 3 "$(place 8)"
	done
	all_are_at 6 1 8
	wait_until 30 the_value_is_kept c
	wait_until 10 grep -x -F "$(place 6),$(place 1),$(place 8)" "$cluster/nodec/servers"
}

two_survivors_move_and_the_third_is_replaced() {
	local i
	stop c # it would know no address of a server
	stop 1 2 3
	wipe "$cluster/node3"
	start 1 --listen "$(place 2)"
	start 2 --listen "$(place 3)"
	for i in 1 2; do
		wait_until 20 ctl_on "$i" members move 1 "$(place 2)"
		ctl_on "$i" members move 2 "$(place 3)"
	done
	wait_until 30 the_value_is_kept 1
	wait_until 20 ctl members remove 3
	start 3 --join "$(place 2)" --listen "$(place 8)"
	all_are_at 2 3 8
	the_value_is_kept 3
	expect_failure grep 'http.denied.*path="/peer"' "$cluster/node3/coordd.log"
}

run_cases \
	three_servers_and_a_client_start \
	wrong_requests_change_nothing \
	a_stopped_server_moves_and_what_is_left_behind_stays_out \
	the_client_has_learned_the_address \
	a_running_server_goes_on_and_a_copy_at_its_new_address_ends \
	the_certificate_gets_the_new_address \
	a_running_server_gets_another_name_for_its_place \
	a_mistyped_address_is_corrected_on_the_server_that_it_has_cut_off \
	two_servers_swap_their_addresses \
	a_server_whose_name_is_gone_starts_and_can_be_moved \
	a_server_that_starts_at_its_old_address_goes_to_the_new_one \
	a_server_that_is_shut_out_at_a_foreign_address_listens_on_all \
	a_running_server_takes_its_port_along_once_that_is_free \
	all_servers_are_renumbered \
	two_survivors_move_and_the_third_is_replaced \
	all_stop_cleanly
