#!/usr/bin/env bash
# api_leases.sh - a lease_id belongs to the cluster: any node serves its locks, and it ends only when it is not renewed.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

leased() { api "$1" "$2" -d "{\"lease_id\":\"$3\"${4:+,$4}}"; }                # NODE PATH LEASE [FIELDS]
take() { leased "$1" /lock/acquire "$3" "\"lock_id\":\"$2\",\"ttl\":\"1h\"${4:+,$4}"; } # NODE LOCK LEASE [FIELDS]
give() { leased "$1" /lock/release "$3" "\"lock_id\":\"$2\"${4:+,$4}"; }         # NODE LOCK LEASE [FIELDS]
renews() { [ "$(leased "$1" /lock/renew "$2" | tail -n 1)" = 200 ]; }            # NODE LEASE
metric() { api "$1" /metrics | sed -n "s/^coordfs_$2 //p"; }                     # NODE NAME
LONG="\"timeout\":$((20 * SLOW))"

# program_locks NODE LOCK OPTION...: a program without a lease takes the lock for a moment. The options are those of flock(1).
program_locks() {
	if has_mounts; then
		flock "${@:3}" "$(lock "$1" "$2")" true
	else
		"$BUILD/coordctl" --socket "$(socket "$1")" lock run "${@:3}" "$2" true
	fi
}

any_node_serves_a_lease() {
	local token
	token=$(take 1 any l1 | head -n 1 | jq .token)
	answers 200 ".token == $token and .ttl == 3600 and .lease == 3240" take 2 any l1
	answers 200 ".locks == [{lock_id: \"any\", type: \"exclusive\", token: $token, token_string: \"$token\"}]" leased 3 /lock/renew l1
	answers 200 '.granted == false' take 3 any l2
	answers 409 '.error == "not_held"' leased 3 /lock/renew l2
	answers 200 '.granted == false' acquire 1 any l1
	expect_status 1 program_locks 2 any -n
	answers 409 '.error == "held"' take 2 any l1 '"type":"shared"'
	answers 200 .done leased 2 /lock/write l1 '"lock_id":"any","value":"v"'
	answers 200 '.value == "v"' api 3 /lock/read -d '{"lock_id":"any"}'
	answers 200 '.locks[] | select(.name == "any").holders[0] | .lease_id == "l1" and .lease_owner == "anonymous"' api 3 /lock/status
	answers 409 '.error == "not_held"' give 3 any l1 "\"if_token\":$((token + 1))"
	answers 200 .released give 3 any l1 "\"if_token\":$token"
	answers 409 '.error == "not_held"' give 1 any l1
	program_locks 2 any -n
	answers 200 '.locks == []' leased 1 /lock/renew l1
	answers 200 .done leased 2 /lease/end l1
	answers 409 '.error == "not_held"' leased 1 /lock/renew l1
}

# abandons NODE PATH FIELDS: the request and the end of its connection arrive in one packet, so the node finds both at once, as after a stall.
abandons() {
	python3 -c 'if True:
		import http.client, socket, sys
		node = http.client.HTTPConnection(sys.argv[1].removeprefix("http://"))
		node.connect()
		node.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
		node.sock.sendall(f"POST {sys.argv[2]} HTTP/1.0\r\nContent-Length: {len(sys.argv[3])}\r\n\r\n{sys.argv[3]}".encode())
		node.sock.shutdown(socket.SHUT_WR)
		node.sock.recv(4096)' "$(url "$1")" "$2" "{\"lease_id\":\"late\",$3}"
}

a_stalled_node_drops_abandoned_requests() {
	need_tcp_cork
	answers 200 .granted take 1 late-kept late
	answers 200 .done leased 1 /lock/write late '"lock_id":"late-kept","value":"new"'
	abandons 2 /cache/hold '"key":"late","value":"old"'
	abandons 2 /lock/write '"lock_id":"late-kept","value":"old"'
	abandons 2 /lock/acquire '"lock_id":"late","timeout":1,"keep_place":true'
	answers 200 .granted take 2 late punctual
	answers 200 '.value == "new"' api 2 /lock/read -d '{"lock_id":"late-kept"}'
	answers 404 .error api 2 /cache/read -d '{"key":"late"}'
	answers 200 .done leased 2 /lease/end punctual
	answers 200 .done leased 2 /lease/end late
}

wrong_fields_are_refused() {
	answers 400 '.error == "bad_field"' take 1 wrong l1 '"client_id":"c"'
	answers 400 '.message | contains("lease_id")' api 1 /lock/renew -d '{}'
	answers 400 '.message | contains("lease_id")' acquire 1 wrong c '"ttl":"2d"'
	answers 400 '.message | contains("if_token")' give 1 wrong l1 '"if_waiting":true,"if_token":1'
	answers 400 '.message | contains("lease_id")' api 1 /lock/release -d '{"lock_id":"wrong","client_id":"c","if_waiting":true}'
}

# The lease is that of the socket's user, and the callers at the port are others.
no_report_shows_the_id_to_others() {
	need_mounts
	local path socket=(--unix-socket "$cluster/node1/http.sock") lease='"lease_id":"tar 7 hush","ttl":600'
	answers 200 .granted api 1 /lock/acquire "${socket[@]}" -d "{$lease,\"lock_id\":\"labelled\"}"
	answers 200 .version api 1 /cache/hold "${socket[@]}" -d "{$lease,\"key\":\"labelled\",\"value\":\"v\"}"
	answers 200 'any(.locks[].holders[]; .lease_id == "tar 7 hush")' api 1 /lock/status "${socket[@]}"
	for path in lock cache; do
		api 1 /$path/status >"$work/shown-$path"
	done
	cat "$(mnt 1)/status/locks" >"$work/shown-file"
	answers 200 .done api 1 /lock/break "${socket[@]}" -d '{"lock_id":"labelled"}'
	curl -sN "$(url 1)/events?kept=1" >"$work/shown-events" &
	wait_until 10 grep 'lock.forced.*labelled' "$work/shown-events"
	for path in "$work"/shown-*; do
		grep -E 'tar.{1,4}7.{1,4}#[0-9]' "$path"
		expect_failure grep hush "$path"
	done
	answers 200 .done api 1 /lease/end "${socket[@]}" -d "{$lease}"
}

a_lease_waits_among_programs_and_keeps_its_place() {
	need_mounts
	local waiter
	hold a 1 line # delegated to node 1
	answers 200 '.granted == false' take 2 line l3
	answers 200 '.granted == false' take 2 line l3 '"timeout":0.1'
	waiters_are 2 line 0
	answers 200 '.granted == false' take 2 line l3 '"timeout":0.1,"keep_place":true'
	flock -w $((40 * SLOW)) "$(lock 3 line)" true &
	waiter=$!
	wait_until 10 waiters_are 1 line 2
	answers 200 '.granted == false' take 3 line l3 '"timeout":0.1,"keep_place":true'
	drop a
	answers 200 .granted take 1 line l3 "$LONG"
	waiters_are 1 line 1
	answers 200 .done leased 2 /lease/end l3
	wait $waiter
}

a_closed_connection_gives_up_the_place() {
	need_mounts
	hold a 1 gone
	curl -s -m $((60 * SLOW)) -d "{\"lock_id\":\"gone\",\"lease_id\":\"l4\",$LONG}" "$(url 2)/lock/acquire" &
	wait_until 10 waiters_are 1 gone 1
	kill -KILL $!
	wait_until 10 waiters_are 1 gone 0
}

a_held_value_loses_its_former_ttl() {
	local by
	for by in lease_id client_id; do
		answers 200 .version api 1 /cache/write -d "{\"key\":\"beats/$by\",\"value\":\"old\",\"ttl\":600}"
		answers 200 '[.. | .ttl? // empty] == [600]' api 1 /cache/list -d '{"key":"beats","details":true}'
		answers 200 .version api 1 /cache/hold -d "{\"key\":\"beats/$by\",\"value\":\"new\",\"$by\":\"beat\",\"ttl\":3600}"
		answers 200 '[.. | .ttl? // empty] == []' api 1 /cache/list -d '{"key":"beats","details":true}'
		answers 200 .released api 1 /cache/release -d "{\"key\":\"beats/$by\",\"$by\":\"beat\"}"
	done
	answers 200 .done leased 1 /lease/end beat
}

a_lease_gets_one_slot() {
	local waiter
	answers 200 '.lock_id == "pool.1"' take 1 pool s1 '"max":2'
	answers 200 '.lock_id == "pool.2"' take 2 pool s2 '"max":2'
	answers 200 '.lock_id == "pool.1"' take 3 pool s1 '"max":2'
	answers 200 '.granted == false' take 3 pool s3 '"max":2'
	answers 200 '.lock_id == "pool.2"' take 3 pool s3 "\"max\":2,$LONG" &
	waiter=$!
	wait_until 10 waiters_are 1 pool.1 1
	answers 200 .released give 1 pool s2 '"max":2'
	wait $waiter
	waiters_are 3 pool.1 0
}

# Checks L22.
a_lease_ends_when_it_is_not_renewed() {
	local began
	began=$(now_ms)
	answers 200 .granted leased 1 /lock/acquire l5 '"lock_id":"silent","ttl":2'
	program_locks 2 silent -w $((20 * SLOW))
	(($(now_ms) - began >= 1800)) || fail "the lease has ended early"
	answers 409 '.error == "not_held"' leased 3 /lock/renew l5
}

renewals_write_nothing() {
	local logged
	answers 200 .granted take 1 cheap l6
	logged=$(metric 2 cluster_lease_logged_renewals_total)
	for _ in 1 2 3 4 5; do renews 2 l6; done
	expect_equal "$logged" "$(metric 2 cluster_lease_logged_renewals_total)" "renewals in the log"
	answers 200 '.ttl == 7200' leased 2 /lock/renew l6 '"ttl":"2h"'
	expect_equal $((logged + 1)) "$(metric 2 cluster_lease_logged_renewals_total)" "renewals in the log"
	answers 200 '.ttl == 7200' leased 3 /lock/renew l6
}

# Checks L8.
only_a_renewal_shortens_a_lease() {
	local ttl
	answers 200 .granted take 1 promised p1
	answers 200 .granted take 1 others p2
	for ttl in ',"ttl":2' ''; do
		answers 200 '.granted == false' leased 2 /lock/acquire p1 "\"lock_id\":\"others\"$ttl"
		answers 200 '.granted == false' leased 3 /lock/acquire p1 "\"lock_id\":\"others\",\"timeout\":0.1$ttl"
		answers 200 '.ttl == 3600 and .lease == 3240' leased 2 /lock/acquire p1 "\"lock_id\":\"brief\"$ttl"
		answers 200 .id api 1 /queue/push -d '{"queue_name":"brief","message":"x"}'
		answers 200 '.ttl == 3600 and .lease == 3240' leased 3 /queue/pop p1 "\"queue_name\":\"brief\",$LONG$ttl"
		answers 200 '.ttl == 3600' leased 1 /cache/hold p1 "\"key\":\"brief\",\"value\":\"x\"$ttl"
	done
	answers 200 '.ttl == 7200' leased 2 /cache/hold p1 '"key":"brief","value":"x","ttl":"2h"'
	answers 200 .released leased 2 /cache/release p1 '"key":"brief","ttl":2'
	answers 200 '.ttl == 7200' leased 3 /lock/renew p1
	answers 200 '.ttl == 600' leased 3 /lock/renew p1 '"ttl":600'
}

a_repeated_acquire_replaces_the_message_of_a_waiter() {
	local why
	answers 200 .granted take 1 told.1 m1
	answers 200 .granted take 1 told.2 m1
	for why in old new; do
		answers 200 '.granted == false' take 2 told m2 "\"max\":2,\"timeout\":0.1,\"keep_place\":true,\"message\":\"$why\""
	done
	answers 200 .released give 2 told.2 m1
	answers 200 '.locks[] | select(.name == "told.2").holders[0].message == "new"' api 2 /lock/status
}

is_revoked() { leased "$1" /lock/renew "$2" | head -n 1 | jq -e .revoked; } # NODE LEASE
break_lock() { curl -sf -m $((30 * SLOW)) --unix-socket "$cluster/node$1/http.sock" -d "{\"lock_id\":\"$2\"}" http://n/lock/break; }

force_ends_a_hold_after_its_notice() {
	local breaker
	need_peer_credentials
	answers 200 .granted take 1 forced l7
	break_lock 2 forced
	answers 200 '.locks == []' leased 3 /lock/renew l7
	answers 200 '.lease == 13.5' take 1 forced l7 '"notice":true'
	break_lock 2 forced &
	breaker=$!
	wait_until 10 is_revoked 3 l7
	give 1 forced l7 # on a slow machine, the notice may be over
	wait $breaker
	program_locks 2 forced -n
}

a_wait_survives_a_restart_and_its_place_a_kill() {
	local waiter
	need_peer_credentials
	answers 200 .granted take 1 wait w1
	take 2 wait w2 "\"timeout\":$((60 * SLOW))" >"$work/waiter" &
	waiter=$!
	wait_until 10 waiters_are 1 wait 1
	wait_until 20 "$BUILD/coordctl" --socket "$cluster/node2/http.sock" restart
	expect_failure is_gone $waiter
	mc kill 2
	wait $waiter || true # its connection has ended with the node
	wait_until 20 renews 1 w1
	answers 200 .released give 1 wait w1
	answers 200 '.locks[0].lock_id == "wait"' leased 3 /lock/renew w2
	mc up
}

# Checks L8.
a_lease_outlives_its_node_and_a_restart_of_all() {
	local token node
	token=$(take 3 stays l8 | head -n 1 | jq .token)
	answers 200 '.granted == false' take 3 stays l9 '"timeout":0.1,"keep_place":true'
	mc stop 3
	wait_until 20 renews 1 l8
	mc stop 1
	mc stop 2
	mc up
	for node in 1 2 3; do wait_until 30 renews $node l8; done
	answers 200 ".token == $token" take 2 stays l8
	waiters_are 2 stays 1
	answers 200 .released give 1 stays l8
	answers 200 ".locks[0].token > $token" leased 3 /lock/renew l9
}

cluster_up 3
run_cases \
	any_node_serves_a_lease \
	no_report_shows_the_id_to_others \
	wrong_fields_are_refused \
	a_lease_waits_among_programs_and_keeps_its_place \
	a_closed_connection_gives_up_the_place \
	a_held_value_loses_its_former_ttl \
	a_lease_gets_one_slot \
	a_stalled_node_drops_abandoned_requests \
	a_lease_ends_when_it_is_not_renewed \
	renewals_write_nothing \
	only_a_renewal_shortens_a_lease \
	a_repeated_acquire_replaces_the_message_of_a_waiter \
	force_ends_a_hold_after_its_notice \
	a_wait_survives_a_restart_and_its_place_a_kill \
	a_lease_outlives_its_node_and_a_restart_of_all
