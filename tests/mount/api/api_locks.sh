#!/usr/bin/env bash
# api_locks.sh - locks over HTTP are the same locks as in the mount, but their clients have a lease instead of a
# descriptor.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

is_held_by_flock() { ! flock -n "$(lock "$1" "$2")" true; } # NODE LOCK

# Checks L2.
a_lock_of_a_client_excludes_flock_and_the_other_way_round() {
	answers 200 '.granted and .token > 0' acquire 1 both c1
	expect_status 1 flock -n "$(lock 2 both)" true
	wait_until 10 holders_are 3 both 1
	expect_equal "$(api 1 /lock/renew -d '{"client_id":"c1"}' | head -n1 | jq .locks[0].token)" \
		"$(token 3 both)" "the token"
	answers 200 .released release 1 both c1
	flock -w $((5 * SLOW)) "$(lock 2 both)" true
	hold a 3 both
	answers 200 '.granted == false' acquire 1 both c1
	answers 200 '.granted == false' acquire 1 both c1 '"timeout":0.2'
	drop a
	answers 200 .granted acquire 1 both c1 '"timeout":10'
	answers 200 .released release 1 both c1
}

names_are_those_of_files() {
	answers 200 .granted acquire 1 backup@db1 c1
	expect_status 1 flock -n "$(lock 2 backup@db1)" true
	answers 200 .released release 1 backup@db1 c1
	answers 400 '.message | endswith("use '"'team-job'"'")' acquire 1 team/job c1
	answers 400 '.message | endswith("use '"'x-ex'"'")' acquire 1 x@ex c1
}

shared_ones_go_together() {
	answers 200 .granted acquire 1 reads c1 '"type":"shared"'
	answers 200 .granted acquire 2 reads c2 '"type":"shared"'
	flock -s -w $((5 * SLOW)) "$(lock 3 reads)" true
	answers 200 '.granted == false' acquire 3 reads c3 '"type":"exclusive"'
	answers 409 '.error == "held"' acquire 1 reads c1 '"type":"exclusive"'
	answers 200 .released release 1 reads c1
	answers 200 .released release 2 reads c2
}

who_waits_is_told_at_once() {
	local waiter
	answers 200 .granted acquire 1 turn c1
	answers 200 .granted acquire 2 turn c2 '"timeout":60' &
	waiter=$!
	wait_until 10 waiters_are 1 turn 1
	answers 200 .released release 1 turn c1
	wait $waiter
	answers 200 .released release 2 turn c2
}

who_asks_again_keeps_its_token_and_its_place() {
	local first second token
	answers 200 .granted acquire 1 again c1
	token=$(acquire 1 again c1 | head -n1 | jq .token)
	answers 200 ".token == $token" acquire 1 again c1
	answers 409 '.error == "repeated"' acquire 2 again c2 '"timeout":60' &
	first=$!
	wait_until 10 waiters_are 1 again 1
	grab late 3 again
	wait_until 10 waiters_are 1 again 2
	answers 200 .granted acquire 2 again c2 '"timeout":60' &
	second=$!
	wait $first
	answers 200 .released release 1 again c1
	wait $second
	has_not late
	answers 200 .released release 2 again c2
	wait_until 10 has late
	drop late
}

# Uses one connection, so that the requests follow each other faster than the log commits.
a_lock_that_was_given_back_is_granted_anew() {
	local body i answer
	for i in {1..5}; do
		body="{\"lock_id\":\"anew$i\",\"client_id\":\"c1\"}"
		answer=$(curl -s -m $((30 * SLOW)) "$(url 1)/lock/acquire" -d "$body" \
			--next -s "$(url 1)/lock/release" -d "$body" \
			--next -s "$(url 1)/lock/acquire" -d "$body")
		jq -es 'length == 3 and .[2].granted and .[2].token > .[0].token' <<<"$answer"
		expect_status 1 flock -n "$(lock 2 "anew$i")" true
		answers 200 .released release 1 "anew$i" c1
	done
}

a_client_waits_for_a_lock_in_one_way() {
	local waiter
	answers 200 .granted acquire 1 way.1 first '"ttl":600'
	answers 200 .granted acquire 2 way.1 second '"timeout":600,"ttl":600' &
	waiter=$!
	wait_until 10 waiters_are 1 way.1 1
	answers 409 '.error == "waiting"' acquire 2 way.1 second '"type":"shared"'
	answers 409 '.error == "waiting"' acquire 2 way second '"max":2'
	answers 200 .released release 1 way.1 first
	wait $waiter
	expect_status 1 flock -s -n "$(lock 3 way.1)" true
	answers 200 .released release 2 way.1 second
}

# Checks L26.
a_late_release_spares_the_next_grant() {
	local old new body='"lock_id":"spared","client_id":"late"'
	old=$(acquire 1 spared late | head -n 1 | jq .token)
	answers 200 .released release 1 spared late
	new=$(acquire 1 spared late | head -n 1 | jq .token)
	answers 409 '.error == "not_held"' api 1 /lock/release -d "{$body,\"if_token\":$old}"
	is_held_by_flock 2 spared
	answers 200 .released api 1 /lock/release -d "{$body,\"if_token\":$new}"
}

who_disconnects_leaves_no_ghost() {
	local waiter
	hold a 1 ghost
	curl -s -m 60 -d '{"lock_id":"ghost","client_id":"c1","timeout":60}' "$(url 2)/lock/acquire" &
	waiter=$!
	wait_until 10 waiters_are 1 ghost 1
	kill -KILL $waiter
	wait_until 10 waiters_are 1 ghost 0
	drop a
	wait_until 10 is_free 1 ghost
}

# Checks L22.
a_lease_that_is_not_renewed_ends() {
	local begin ttl=$((1 + SLOW))
	answers 200 ".granted and .ttl == $ttl" acquire 1 lease c1 "\"ttl\":$ttl"
	begin=$(now_ms)
	while [ $(($(now_ms) - begin)) -lt $((1300 * ttl)) ]; do # longer than the lease
		sleep 0.2
		answers 200 '.locks == [.locks[] | select(.lock_id == "lease")]' \
			api 1 /lock/renew -d '{"client_id":"c1"}'
	done
	is_held_by_flock 2 lease
	wait_until 10 flock -n "$(lock 2 lease)" true
	answers 409 '.error == "not_held"' api 1 /lock/renew -d '{"client_id":"c1"}'
	answers 409 '.error == "not_held"' release 1 lease c1
}

place() { acquire "$1" few "$2" "\"max\":2,\"ttl\":60,$3"; } # NODE CLIENT FIELDS

leave() { api "$1" /lock/release -d "{\"lock_id\":\"few\",\"client_id\":\"$2\",\"max\":2}"; } # NODE CLIENT

# A client has lost what it held.
has_lost() { # ANSWER
	wait # until the node has started: later cases need it
	fail "$1"
}

# Waits out a restart: first the connection fails (000), and then the node answers 503 until it knows what its clients
# hold.
is_renewed() { # NODE CLIENT
	local answer
	answer=$(api "$1" /lock/renew -d "{\"client_id\":\"$2\"}")
	[[ $(tail -n 1 <<<"$answer") = @(000|200|503) ]] || has_lost "$answer"
	[ "$(tail -n 1 <<<"$answer")" = 200 ]
}

# Waits out a restart, as is_renewed() does.
has_place() { # NODE CLIENT PLACE
	local answer
	answer=$(acquire "$1" few "$2" '"max":2')
	[[ $(tail -n 1 <<<"$answer") = @(000|200|503) ]] || fail "$answer"
	[ "$(tail -n 1 <<<"$answer")" = 200 ] || return 1
	head -n 1 <<<"$answer" | jq -e ".lock_id == \"$3\"" || has_lost "$answer"
}

# A client keeps its locks if its node is restarted in time.
a_restart_within_the_ttl_keeps_what_clients_hold() {
	local token
	outlast_kills 2
	token=$(acquire 2 kept c1 '"ttl":60' | head -n 1 | jq .token)
	answers 200 .granted acquire 2 short c2 '"ttl":2'
	answers 200 '.lock_id == "few.1"' place 1 c3 '"timeout":0'
	answers 200 '.lock_id == "few.2"' place 2 c4 '"timeout":0'
	answers 200 .released leave 1 c3
	answers 200 .granted acquire 2 one c5 '"max":1,"ttl":60'
	mc kill 2
	mc start 2 &
	wait_until 20 has_place 2 c4 few.2 # and not the free one, too
	wait_until 20 is_renewed 2 c1
	wait $!
	answers 200 .released leave 2 c4
	answers 200 '.ttl == 60' api 2 /lock/renew -d '{"client_id":"c5"}'
	expect_status 1 flock -n "$(lock 1 kept)" true
	answers 200 ".locks[0].token == $token and .ttl == 60" api 2 /lock/renew -d '{"client_id":"c1"}'
	answers 200 ".token == $token" acquire 2 kept c1
	wait_until 20 flock -n "$(lock 1 short)" true # its client has not renewed its lease
	expect_status 1 flock -n "$(lock 1 kept)" true
	answers 200 .released release 2 kept c1
	flock -w $((10 * SLOW)) "$(lock 1 kept)" true
}

# Node 1 has the name from a command of the log, and after its restart from its own log or snapshot.
reports_have_the_whole_name_of_a_client() {
	local client=backup-of-the-database-of-the-northern-branch-é
	answers 200 .granted acquire 2 named $client '"ttl":600,"message":"x'"$(printf 'é%.0s' {1..100})"'"'
	wait_until 10 jq -e ".locks[] | select(.name == \"named\") | .holders[0].command == \"$client\"" \
		"$(mnt 1)/status/locks"
	mc stop 1
	mc start 1
	jq -e ".locks[] | select(.name == \"named\") | .holders[0].command == \"$client\"" "$(mnt 1)/status/locks"
	answers 200 '.locks[] | select(.name == "named") | .holders[0] | .message == "x" + "é" * 99 and .user == "nobody"' \
		api 1 /lock/status
	answers 200 .released release 2 named $client
	answers 200 .granted acquire 2 named $client '"ttl":600,"message":42'
	answers 200 '.locks[] | select(.name == "named") | .holders[0].message == "42"' api 2 /lock/status
	answers 200 .released release 2 named $client
}

another_node_says_why_it_does_not_know_the_client() {
	local cause='.error == "not_held" and (.message | test("another node.*lease_id"))'
	answers 200 .granted acquire 1 elsewhere c7
	answers 409 "$cause" api 2 /lock/renew -d '{"client_id":"c7"}'
	answers 409 "$cause" api 2 /lock/write -d '{"lock_id":"elsewhere","client_id":"c7","value":"x"}'
	answers 409 "$cause" release 2 elsewhere c7
	answers 200 '.granted == false' acquire 2 elsewhere c7
	answers 200 .released release 1 elsewhere c7
}

# The client renews for as long as it can, which must not keep the node from stopping.
# Checks L22.
a_clean_stop_keeps_a_lock_for_its_lease() {
	local next asked lease sure=0
	answers 200 .granted acquire 3 promised c8
	{
		answers 200 .granted acquire 1 promised c9 '"timeout":'$((25 * SLOW))
		date +%s%3N >"$work/granted"
	} &
	next=$!
	wait_until 10 waiters_are 1 promised 1
	while asked=$(date +%s%3N) && lease=$(api 3 /lock/renew -d '{"client_id":"c8"}' | head -n 1 | jq '.lease * 1000 | floor') &&
		[ "$lease" -gt 0 ]; do
		[ "$sure" != 0 ] || mc stop 3 &
		sure=$((asked + lease > sure ? asked + lease : sure))
		sleep 0.5
	done
	wait $next
	wait
	[ "$sure" -gt 0 ]
	[ "$(<"$work/granted")" -ge "$sure" ] || fail "granted $((sure - $(<"$work/granted"))) ms before the lease was over"
	answers 200 .released release 1 promised c9
	mc start 3
}

force_ends_a_hold() {
	answers 200 .granted acquire 1 forced c1
	curl -sf -H "Authorization: Bearer $(cat "$cluster/secret")" \
		-d '{"op":"break","name":"forced"}' "http://127.0.0.1:$((port + 1))/locks"
	wait_until 10 is_free 1 forced
	answers 200 '.locks == []' api 1 /lock/renew -d '{"client_id":"c1"}'
	answers 409 '.error == "not_held"' release 1 forced c1
	answers 200 .granted acquire 1 forced c1
	answers 200 .released release 1 forced c1
}

health_is() { [ "$(api 1 /healthz | tail -n 1)" = "$1" ]; } # STATUS

unreachable_are() { # NODE LIST: as JSON
	api "$1" /nodes | head -n 1 | jq -e "[.nodes[] | select(.reachable == false).id] == $2"
}

reason_is() { # NODE REASON: why does node 1 not reach NODE?
	api 1 /nodes | head -n 1 | jq -e --arg why "$2" ".nodes[$1 - 1].reason == \$why"
}

advises() { # TEXT: does node 1 name this as a next step?
	grep -xF "  Next step: $1" <("$BUILD/coordctl" --socket "$cluster/node1/http.sock" status)
}

warnings() { grep -c "WARN peer.not_reached id=$1 " "$cluster/node1/coordd.log" || true; } # NODE
warnings_are() { [ "$(warnings "$1")" = "$2" ]; }                                          # NODE COUNT

# Node 3 is started with another secret.
a_node_with_another_secret_is_named() {
	local pid
	(umask 077 && echo another-secret-altogether >"$work/other")
	"$COORDFS_COORDD" --dir "$cluster/node3" --secret-file "$work/other" --http off 2>"$work/other.log" &
	pid=$!
	wait_until 20 reason_is 3 "it has another secret"
	wait_until 20 grep -q 'peer.not_reached id=1 .*reason="it has another secret"' "$work/other.log"
	kill -KILL "$pid"
}

# Without a majority, the first place is asked for until the client gives up.
a_client_that_waits_for_a_place_cannot_ask_for_one_alone() {
	local body='{"lock_id":"few","client_id":"c9","max":2,"timeout":60}' asked
	exec {asked}<>"/dev/tcp/127.0.0.1/$((port + 16))"
	printf 'POST /lock/acquire HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s' ${#body} "$body" >&"$asked"
	answers 409 '.error == "waiting"' acquire 1 few.2 c9 '"timeout":1'
	exec {asked}>&-
}

# One node is dead and the other only paused, so that its connections stay open. Their sessions still live in the log.
the_cluster_without_a_majority_says_so() {
	local before
	wait_until 20 unreachable_are 1 '[]'
	before=$(warnings 3)
	mc pause 2
	mc kill 3
	wait_until 20 unreachable_are 1 '[2,3]'
	wait_until 20 reason_is 3 "connection refused"
	wait_until 10 advises "start coordd there, or open port $((port + 2)) in its firewall."
	wait_until 20 warnings_are 3 $((before + 1))
	a_node_with_another_secret_is_named
	warnings_are 3 $((before + 1)) || fail "more than one warning of node 3"
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" members | grep -E '^ *2 +unreachable '
	wait_until 20 health_is 503
	answers 503 '.error | startswith("no_")' api 1 /healthz
	answers 503 '.error == "timeout"' acquire 1 minority c1 '"timeout":1'
	within 10000 answers 503 '.error == "timeout"' acquire 1 minority c1 # not `timeo`, which is 30 s
	a_client_that_waits_for_a_place_cannot_ask_for_one_alone
	answers 200 '.leader == 0' api 1 /raft/status
	answers 200 '.locks' api 1 /lock/status
	mc up
	wait_until 20 health_is 200
	wait_until 20 grep -q 'INFO peer.reached id=3 ' "$cluster/node1/coordd.log"
	wait_until 20 takes_and_gives_back minority
}

# The node's old session may end during this, and the lock with it.
takes_and_gives_back() ( # NAME
	answers 200 .granted acquire 1 "$1" c1 '"timeout":20'
	answers 200 .released release 1 "$1" c1
)

renews_nothing() { # NODE CLIENT
	api "$1" /lock/renew -d "{\"client_id\":\"$2\"}" | head -n 1 | jq -e '.locks == [] or .error == "not_held"'
}

a_client_that_ignores_its_notice_loses_the_lock() {
	local token
	token=$(acquire 1 ignored deaf '"notice":true,"ttl":600' | head -n 1 | jq .token)
	post_body 1 /lock/break '{"lock_id":"ignored"}' &
	wait_until 20 renews_nothing 1 deaf
	wait $!
	answers 200 ".token > $token" acquire 1 ignored deaf '"timeout":600'
	answers 200 '.locks | length == 1 and (.[0].revoked | not)' api 1 /lock/renew -d '{"client_id":"deaf"}'
	answers 200 .released release 1 ignored deaf
}

a_counting_lock_has_places_and_one_line() {
	local token other first again
	answers 200 '.granted and .lock_id == "few.1"' place 1 c1 '"timeout":0'
	token=$(place 1 c1 '"timeout":0' | head -n 1 | jq .token) # it keeps the place that it has
	answers 200 '.granted and .lock_id == "few.2" and .token > '"$token" place 2 c2 '"timeout":0'
	answers 200 '.granted | not' place 3 c3 '"timeout":0'
	answers 200 '.granted | not' place 3 c3 '"timeout":0.2'
	answers 200 '.granted and .lock_id == "few.2"' place 3 c4 '"timeout":60' &
	other=$!
	wait_until 10 waiters_are 1 few.1 1
	answers 409 '.error == "repeated"' place 1 c5 '"timeout":60' &
	first=$!
	wait_until 10 waiters_are 1 few.1 2
	answers 200 '.granted and .lock_id == "few.1"' place 1 c5 '"timeout":60' &
	again=$!
	wait $first
	answers 409 '.error == "waiting"' leave 1 c5
	answers 200 .released leave 2 c2
	wait $other
	wait_until 10 waiters_are 1 few.1 1
	answers 200 .released leave 1 c1
	wait $again
	answers 409 '.error == "not_held"' leave 1 c1
	wait_until 10 waiters_are 1 few.2 0
	answers 200 .released leave 3 c4
	answers 200 .released leave 1 c5
}

who_waits_for_a_place_and_disconnects_leaves_no_ghost() {
	hold p1 1 gone.1
	curl -s -m 60 -d '{"lock_id":"gone","client_id":"c1","max":1,"timeout":60}' "$(url 2)/lock/acquire" &
	wait_until 10 waiters_are 1 gone.1 1
	kill -KILL $!
	wait_until 10 waiters_are 1 gone.1 0
}

cluster_up 3
run_cases \
	a_lock_of_a_client_excludes_flock_and_the_other_way_round \
	names_are_those_of_files \
	shared_ones_go_together \
	who_waits_is_told_at_once \
	who_asks_again_keeps_its_token_and_its_place \
	a_lock_that_was_given_back_is_granted_anew \
	a_client_waits_for_a_lock_in_one_way \
	a_late_release_spares_the_next_grant \
	who_disconnects_leaves_no_ghost \
	a_lease_that_is_not_renewed_ends \
	a_restart_within_the_ttl_keeps_what_clients_hold \
	reports_have_the_whole_name_of_a_client \
	another_node_says_why_it_does_not_know_the_client \
	a_clean_stop_keeps_a_lock_for_its_lease \
	force_ends_a_hold \
	a_client_that_ignores_its_notice_loses_the_lock \
	a_counting_lock_has_places_and_one_line \
	who_waits_for_a_place_and_disconnects_leaves_no_ghost \
	the_cluster_without_a_majority_says_so
