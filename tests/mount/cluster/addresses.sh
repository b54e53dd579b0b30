#!/usr/bin/env bash
# addresses.sh - machines with their own names and addresses join, move, stand still and are removed, and the status says what
# that means.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/net.sh
. "$SOURCE/tests/lib/net.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

TWO_VOTERS='the loss of either stops the cluster'
n1=$cluster/node1
n3=$cluster/node3

# boot MACHINE [OPTION...]: its own name has the address 127.0.1.1, as Debian's installer writes it.
boot() {
	printf "$NET.%d n%d\n" 1 1 2 2 3 3 | sed "s/.* n$1$/127.0.1.1 n$1/" >"$work/hosts$1"
	# shellcheck disable=SC2016,SC2034 # for the inner shell, and for net_run
	local NET_WRAPPER=(unshare -m -u sh -ec '
		umount -a -l -c -n -t fuse.coordfs || true # copies would keep the mounts of other tests alive
		hostname "$1"; mount --bind "$2" /etc/hosts; shift 2; exec "$@"' sh "n$1" "$work/hosts$1")
	net_run "$cluster/node$1" "$1" "${@:2}"
}

has_voters() { report_on "$n1" nodes | jq -e "[.nodes[] | select(.voter and .state == \"live\")] | length == $1"; } # COUNT

join_anew() {
	rm -r "$n3"
	boot 3 --join "n1:$NET_PORT" --listen "$NET.33:$NET_PORT"
	wait_until 30 has_voters 3
	wait_until 20 ctl_on 3 status
}

a_node_that_joins_by_its_name_can_be_dialled() {
	boot 1 --id 1 --peers "1=n1:$NET_PORT"
	wait_until 30 has_voters 1
	boot 2 --join "n1:$NET_PORT" --listen "n2:$NET_PORT"
	wait_until 30 has_voters 2
	nsenter --net="/run/netns/$(host 1)" bash -c ": <>/dev/tcp/$NET.2/$NET_PORT"
}

two_voters_are_named_but_pass_the_check() {
	wait_until 20 ctl_on 1 status --check
	status_on 1 | grep "$TWO_VOTERS"
	ctl_on 1 members demote 2
	wait_until 20 has_voters 1
	status_on 1 | grep 'only one voter'
	wait_until 20 ctl_on 1 members promote 2
	boot 3 --join "n1:$NET_PORT" --listen "n3:$NET_PORT"
	wait_until 30 has_voters 3
	expect_failure grep "$TWO_VOTERS" <(status_on 1)
}

a_node_that_forwards_between_voters_is_not_ready() {
	wait_until 20 report_on "$n1" readyz
	ip -n "$(host 2)" route add blackhole "$NET.3"
	appears "$n1" member_forwarded 'node [23]: '
	curl -s --unix-socket "$n1/http.sock" http://localhost/readyz | grep 'only through a third node'
	ip -n "$(host 2)" route del blackhole "$NET.3"
	wait_until 30 report_on "$n1" readyz
}

a_voter_whose_address_has_changed_is_a_problem() {
	local machine
	ip -n "$(host 3)" addr del "$NET.3/24" dev eth0
	ip -n "$(host 3)" addr add "$NET.33/24" dev eth0
	for machine in "$n1" "$n3"; do
		appears "$machine" member_undialable "node 3: node [12] cannot dial it at n3:$NET_PORT"
		status_on "$machine" | grep -x '  Node . is n., node 3 is n3\.'
	done
	wait_until 20 ctl_on 3 status
	expect_status 1 ctl_on 1 status --check
	advised "$n1" member_undialable 'members move NODE HOST:PORT'
	ctl_on 1 members move n3 "$NET.33:$NET_PORT"
	goes "$n1" member_undialable
	wait_until 20 eval 'ctl_on 3 members | grep "Any one server may fail now"' # it has its channels again
	ctl_on 3 leave
	join_anew
}

a_lost_session_says_that_the_machine_stood_still() {
	local stall
	kill -STOP "$(node_pid 3)"
	appears "$n1" member_dead 'node 4: '
	status_on 1 | grep -xF '  Node 4 is n3.'
	kill -CONT "$(node_pid 3)"
	wait_until 20 grep session.lost "$n3/coordd.log"
	stall=$(sed -En 's/.*why=lease-ran-out round_trips_ms=[0-9,]+ loop_stall_ms=([0-9]+) disk_stall_ms=[0-9]+$/\1/p' "$n3/coordd.log")
	[ "$stall" -gt 1000 ]
}

has_event() { jq -se "any($1)" "$work/events"; } # CONDITION

# The restarts make sure that no leader still tries to send it the entry that removes it.
a_node_that_was_removed_while_it_was_down_says_so() {
	net_stop_all 3
	wait_until 20 has_voters 2
	ctl_on 1 members remove 4 | grep -F 'host n3) is removed'
	curl -sN --unix-socket "$n1/http.sock" 'http://localhost/events?kept=1' >"$work/events" &
	wait_until 10 has_event '.event == "member.removed" and .node == 4 and .host == "n3"'
	has_event '.event == "leader.changed" and .leader_host == "n1"'
	has_event '.event == "node.started" and .host == "n1"'
	net_stop_all 1 2
	boot 1 && boot 2
	wait_until 30 has_voters 2
	boot 3
	wait_until 20 report_on "$n3" version
	appears "$n3" node_removed 'cluster: this node was removed'
	grep 'WARN node.not_member' "$n3/coordd.log"
	expect_status 1 ctl_on 3 status
	net_stop_all 3
	join_anew
	goes "$n3" node_removed
}

need_fuse
[ "$(id -u)" = 0 ] || skip_all "network namespaces need root"
trap net_cluster_down EXIT
net_up 3 2>"$work/net.log" || skip_all "no network namespaces here: $(tail -n 1 "$work/net.log")"
(umask 077 && head -c 24 /dev/urandom | base64 >"$work/secret")
# shellcheck disable=SC2034 # for net_run
net_options=(--secret-file "$work/secret" --http off --ttl $((3000 + 500 * SLOW))ms)
run_cases \
	a_node_that_joins_by_its_name_can_be_dialled \
	two_voters_are_named_but_pass_the_check \
	a_node_that_forwards_between_voters_is_not_ready \
	a_voter_whose_address_has_changed_is_a_problem \
	a_lost_session_says_that_the_machine_stood_still \
	a_node_that_was_removed_while_it_was_down_says_so \
	the_nodes_stop_cleanly
