#!/usr/bin/env bash
# api_takeover.sh - what HTTP clients hold and wait for, when their node's coordd is replaced, killed or stopped.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

cluster_up 3 --ttl $((5 * SLOW))s

# The node refuses while it is too busy.
replace() { wait_until 20 "$BUILD/coordctl" --socket "$(socket "$1")" restart; } # NODE

knows_its_clients() { [ "$(api "$1" /lock/renew -d '{"client_id":"none"}' | tail -n 1)" = 409 ]; } # NODE

start() { # NODE
	mc start "$1"
	wait_until 10 knows_its_clients "$1"
}

# send WHO CURL-ARGUMENT...: starts one request, which is never repeated. Its answer goes to $work/WHO.
send() {
	curl -s -m $((90 * SLOW)) "${@:2}" >"$work/$1" &
	process[$1]=$!
}

got() { # WHO FILTER
	wait "${process[$1]}"
	jq -e "$2" "$work/$1"
}

as_root() { curl -s -m $((30 * SLOW)) -w '%{http_code}\n' --unix-socket "$(socket "$1")" "http://node$2" -d "$3"; } # NODE PATH BODY

push() { answers 200 .id api "$1" /queue/push -d "{\"queue_name\":\"$2\",\"message\":\"$3\"}"; } # NODE QUEUE MESSAGE

take() { pop "$1" "$2" "\"timeout\":30,$3" | head -n 1 | jq -e -r .id; } # NODE QUEUE FIELDS: prints the id

tell() { api "$1" "/queue/$2" -d "{\"queue_name\":\"$3\",\"id\":\"$4\"${5:+,$5}}"; } # NODE VERB QUEUE ID [FIELDS]

renew() { api "$1" /lock/renew -d "{\"client_id\":\"$2\"${3:+,$3}}"; } # NODE CLIENT [FIELDS]

has_queue_figure() { # NODE QUEUE FIELD NUMBER
	api "$1" /queue/status | head -n -1 | jq -e "any(.queues[]; .name == \"$2\" and .$3 == $4)"
}

# --- coordctl restart -----------------------------------------------------------------------------

lock_waiters_keep_their_connections_and_places() {
	local wants='"lock_id":"turn","timeout":90,"ttl":600'
	hold holder 1 turn
	send first --unix-socket "$(socket 2)" http://node/lock/acquire -d "{$wants,\"client_id\":\"first\"}"
	wait_until 5 waiters_are 1 turn 1
	send second -0 "$(url 2)/lock/acquire" -d "{$wants,\"client_id\":\"second\"}"
	wait_until 5 waiters_are 1 turn 2
	send gone "$(url 2)/lock/acquire" -H 'Transfer-Encoding: chunked' -d "{$wants,\"client_id\":\"gone\"}"
	wait_until 5 waiters_are 1 turn 3
	grab last 3 turn
	wait_until 5 waiters_are 1 turn 4
	replace 2
	replace 2
	waiters_are 2 turn 4
	drop gone
	wait_until 5 waiters_are 1 turn 3
	drop holder
	got first .granted
	answers 403 .error release 2 turn first # it is still root's
	answers 200 .released as_root 2 /lock/release '{"lock_id":"turn","client_id":"first"}'
	got second .granted
	has_not last
	answers 200 .released release 2 turn second
	wait_until 5 has last
}

waiters_for_a_slot_keep_their_places() {
	local wants='"lock_id":"slots","max":2,"timeout":90,"ttl":600'
	answers 200 .granted acquire 1 slots a '"max":2,"ttl":600'
	answers 200 .granted acquire 1 slots b '"max":2,"ttl":600'
	send first "$(url 2)/lock/acquire" -d "{$wants,\"client_id\":\"first\"}"
	wait_until 5 waiters_are 1 slots.2 1
	send second "$(url 3)/lock/acquire" -d "{$wants,\"client_id\":\"second\"}"
	wait_until 5 waiters_are 1 slots.2 2
	replace 2
	lock_report 3 slots.2 | jq -e '[.holders[], .waiters[] | .max] == [2, 2, 2]'
	answers 200 .released release 1 slots.2 b
	got first '.lock_id == "slots.2"'
	answers 200 .released release 1 slots.1 a
	got second '.lock_id == "slots.1"'
}

workers_and_watchers_go_on_waiting() {
	answers 200 .done api 2 /queue/set -d '{"queue_name":"idle","max_depth":0}'
	send watcher "$(url 2)/cache/read" -d '{"key":"watched","not_version":"0","timeout":90}'
	send first "$(url 2)/queue/pop" -d '{"queue_name":"idle","timeout":90}'
	wait_until 5 has_queue_figure 2 idle readers 1
	send second "$(url 3)/queue/pop" -d '{"queue_name":"idle","timeout":90}'
	wait_until 5 has_queue_figure 2 idle readers 2
	replace 2
	wait_until 10 has_queue_figure 2 idle readers 2
	push 1 idle one
	got first '.message == "one"'
	push 1 idle two
	got second '.message == "two"'
	echo new >"$(mnt 3)/cache/watched"
	got watcher '.value == "new\n"'
}

# The old process has read the second request together with the first.
a_pipelined_request_is_answered_or_its_connection_closed() {
	local body='{"queue_name":"pipelined","timeout":90}' fd
	answers 200 .done api 2 /queue/set -d '{"queue_name":"pipelined","max_depth":0}'
	printf 'POST /queue/pop HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s' ${#body} "$body" >"$work/requests"
	printf 'GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' >>"$work/requests"
	exec {fd}<>"/dev/tcp/127.0.0.1/$((port + 17))"
	cat "$work/requests" >&"$fd"
	wait_until 5 has_queue_figure 2 pipelined readers 1
	replace 2
	push 1 pipelined job
	timeout 20 cat <&"$fd" >"$work/answers" # less than the time after which an idle connection is closed
	grep '"message":"job"' "$work/answers"
	grep -i '^Connection: close' "$work/answers"
}

# With each restart the wait would begin again, and never end.
a_timeout_counts_from_the_request() {
	local end=$((SECONDS + 30 * SLOW))
	hold holder 1 timed
	send waiter "$(url 2)/lock/acquire" -d "{\"lock_id\":\"timed\",\"client_id\":\"w\",\"timeout\":$((1 + SLOW))}"
	until is_gone "${process[waiter]}"; do
		[ "$SECONDS" -lt "$end" ] || fail "the wait does not end"
		replace 2
	done
	got waiter '.granted == false'
}

# One client keeps its connection, and the other one makes a new one for each request. Neither repeats anything.
busy_clients_get_every_answer() {
	local kind
	for kind in kept fresh; do
		python3 - $((port + 17)) "$kind" "$work" <<-'PYTHON' &
			import http.client, json, os, sys, time
			port, kind, work = sys.argv[1:]
			connection, count = http.client.HTTPConnection("127.0.0.1", int(port)), 0
			while not os.path.exists(f"{work}/enough"):
			    connection.request("POST", "/cache/add", json.dumps({"key": kind}))
			    count += 1
			    answer = json.load(connection.getresponse())
			    assert answer.get("value") == str(count), (answer, count)
			    if kind == "fresh":
			        connection.close()
			    time.sleep(0.002)
		PYTHON
		process[$kind]=$!
		wait_until 10 [ -s "$(mnt 2)/cache/$kind" ]
	done
	replace 2
	replace 2
	touch "$work/enough"
	wait "${process[kept]}"
	wait "${process[fresh]}"
}

# Its connection ends. A client that does not come back holds up nobody for long.
a_client_with_tls_keeps_its_place_if_it_asks_again() {
	local wants='"lock_id":"secure","timeout":90,"ttl":600'
	local -a tls=(--cacert "$cluster/node2/authority.pem" "https://127.0.0.1:$((port + 17))/lock/acquire")
	local began
	hold holder 1 secure
	send gone "${tls[@]}" -d "{$wants,\"client_id\":\"gone\"}"
	wait_until 5 waiters_are 1 secure 1
	send back "${tls[@]}" -d "{$wants,\"client_id\":\"back\"}"
	wait_until 5 waiters_are 1 secure 2
	grab last 3 secure
	wait_until 5 waiters_are 1 secure 3
	began=$(now_ms)
	replace 2
	send back "${tls[@]}" -d "{$wants,\"client_id\":\"back\"}"
	since_then "$began" 1500
	drop holder
	got back .granted
	has_not last
}

# --- both ways ------------------------------------------------------------------------------------

leases_and_messages_in_hand_stay() {
	local id
	answers 200 .granted acquire 2 renewed c '"ttl":20'
	answers 200 .ttl renew 2 c '"ttl":500'
	answers 200 .done api 2 /queue/set -d '{"queue_name":"busy","timeout":1000}'
	push 2 busy job
	id=$(take 2 busy '"ttl":20')
	answers 200 .survives_kill tell 2 renew busy "$id" '"ttl":500'
	replace 2
	mc kill 2
	start 2
	mc kill 2
	start 2
	answers 200 '.ttl == 500 and .locks[0].lock_id == "renewed"' renew 2 c
	answers 200 '.ttl == 500 and .time_left < 999.9 and .time_left > 800' tell 2 renew busy "$id"
	answers 200 '.message == null' pop 3 busy
	answers 409 '.error == "not_held"' tell 2 ack busy "$id" '"pop_tag":"1"'
	answers 200 .acked tell 2 ack busy "$id"
}

has_begun_restarts() { [ "$(grep -c ' relay.drains ' "$cluster/node$1/coordd.log")" = "$2" ]; } # NODE COUNT

# The restart waits for a client that reads only the first byte of a large value.
a_node_that_waits_to_restart_takes_receipts_from_others() {
	local id restarts download
	push 2 waited job
	id=$(take 2 waited '"ttl":600')
	head -c 900000 /dev/zero | tr '\0' x | "$BUILD/coordctl" --socket "$(socket 2)" put large
	exec {download}< <(curl -s --unix-socket "$(socket 2)" http://node/cache/read -d '{"key":"large"}')
	read -r -N 1 -u "$download" _
	restarts=$(grep -c ' relay.drains ' "$cluster/node2/coordd.log" || true)
	replace 2 {download}<&- &
	wait_until 10 has_begun_restarts 2 $((restarts + 1))
	answers 200 '.ttl == 500' tell 1 renew waited "$id" '"ttl":500'
	answers 200 .acked tell 1 ack waited "$id"
	answers 409 '.error == "not_held"' tell 3 ack waited "$id"
	kill -0 $!
	exec {download}<&-
	wait $!
}

many_leases_stay() {
	local i
	for ((i = 0; i < 1100; i++)); do
		printf 'next\nurl=%s\ndata={"lock_id":"many%d","client_id":"many","ttl":600}\n' "http://127.0.0.1:$((port + 17))/lock/acquire" $i
	done | tail -n +2 | curl -s -Z --parallel-max 20 -K - >"$work/granted"
	mc kill 2
	start 2
	answers 200 '.locks | length == 1100' renew 2 many '"ttl":0.1'
}

a_retry_delay_stays() {
	local owner
	push 1 later job
	answers 200 .nacked tell 1 nack later "$(take 1 later '"ttl":600')" '"delay":3600'
	mc kill 1 # perhaps before the log has the failure
	start 1
	answers 200 '.message == null and .delayed == 1' pop 1 later '"delayed":true'
	owner=$(getfattr --absolute-names -n user.coordfs.owner --only-values "$(queue 1 later)")
	replace "$owner"
	answers 200 '.message == null' pop "$owner" later
	mc stop "$owner"
	answers 200 '.message == null and .delayed == 1' pop $((owner % 3 + 1)) later '"delayed":true'
	start "$owner"
}

# --- clients that are gone ------------------------------------------------------------------------

# The log grants the lock while no process runs on node 2.
a_lock_does_not_go_to_a_client_of_a_killed_node() {
	hold holder 1 ghost
	send ghost "$(url 2)/lock/acquire" -d '{"lock_id":"ghost","client_id":"ghost","timeout":90,"ttl":600}'
	wait_until 5 waiters_are 1 ghost 1
	grab next 3 ghost
	wait_until 5 waiters_are 1 ghost 2
	mc kill 2
	drop holder
	wait_until 5 waiters_are 1 ghost 1
	start 2
	wait_until 5 has next
}

# The node finds the grant and the end of the connection at the same moment.
nothing_goes_to_a_client_that_has_just_left() {
	hold holder 1 left
	answers 200 .done api 2 /queue/set -d '{"queue_name":"left","max_depth":0}'
	send ghost "$(url 2)/lock/acquire" -d '{"lock_id":"left","client_id":"ghost","timeout":90,"ttl":600}'
	send worker "$(url 2)/queue/pop" -d '{"queue_name":"left","timeout":90,"ttl":600}'
	wait_until 5 waiters_are 1 left 1
	wait_until 5 has_queue_figure 2 left readers 1
	mc pause 2
	drop holder
	push 1 left job
	drop ghost
	drop worker
	mc resume 2
	flock -w $((10 * SLOW)) "$(lock 3 left)" true
	answers 200 '.deliveries == 1' pop 3 left "\"timeout\":$((10 * SLOW))"
}

messages_can_go_back_without_a_failure() {
	local id
	push 1 back job
	id=$(take 1 back '"ttl":600')
	answers 200 .nacked tell 1 nack back "$id" '"failed":false'
	answers 200 '.deliveries == 1' pop 1 back '"timeout":30,"ttl":0.1,"tentative":true'
	answers 200 '.deliveries == 1' pop 1 back '"timeout":30,"ttl":600,"tentative":true'
	answers 200 .ttl tell 1 renew back "$id" '"ttl":0.1'
	answers 200 '.deliveries == 2' pop 1 back '"timeout":30'
}

# --- notice ---------------------------------------------------------------------------------------

is_revoked() (answers 200 '.revoked and .lease > 0' "$@")

a_break_gives_notice() {
	follow events 3
	answers 200 .granted acquire 2 noticed n '"ttl":600,"notice":true'
	grab next 3 noticed
	wait_until 5 waiters_are 1 noticed 1
	send break --unix-socket "$(socket 1)" http://node/lock/break -d '{"lock_id":"noticed"}'
	wait_until 5 is_revoked renew 2 n
	has_not next
	answers 200 .released release 2 noticed n
	got break .done
	wait_until 5 has next
	holders_are 1 noticed 1
	wait_until 5 saw events '.event == "lock.forced" and .lock == "noticed"'
}

a_holder_cannot_refuse() {
	answers 200 .granted acquire 2 stubborn s '"ttl":600,"notice":true'
	answers 200 .done as_root 1 /lock/break '{"lock_id":"stubborn"}'
	is_free 1 stubborn
}

a_stop_gives_notice() {
	local id
	answers 200 .granted acquire 2 stopped n '"ttl":600,"notice":true'
	push 2 stopped job
	id=$(take 2 stopped '"ttl":600,"notice":true')
	grab next 3 stopped
	kill -TERM "$(node_pid 2)"
	wait_until 5 is_revoked renew 2 n
	has_not next
	answers 503 .error acquire 2 other m '"notice":true'
	answers 200 .released release 2 stopped n
	is_revoked tell 2 renew stopped "$id"
	answers 200 .nacked tell 2 nack stopped "$id" '"failed":false'
	wait_until 5 has next
	answers 200 '.deliveries == 1' pop 3 stopped '"timeout":30'
	wait_until 10 [ ! -e "$cluster/node2/coordd.pid" ]
}

run_cases \
	lock_waiters_keep_their_connections_and_places \
	waiters_for_a_slot_keep_their_places \
	workers_and_watchers_go_on_waiting \
	a_pipelined_request_is_answered_or_its_connection_closed \
	a_timeout_counts_from_the_request \
	busy_clients_get_every_answer \
	a_client_with_tls_keeps_its_place_if_it_asks_again \
	leases_and_messages_in_hand_stay \
	a_node_that_waits_to_restart_takes_receipts_from_others \
	many_leases_stay \
	a_retry_delay_stays \
	a_lock_does_not_go_to_a_client_of_a_killed_node \
	nothing_goes_to_a_client_that_has_just_left \
	messages_can_go_back_without_a_failure \
	a_break_gives_notice \
	a_holder_cannot_refuse \
	a_stop_gives_notice
