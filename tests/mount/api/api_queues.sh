#!/usr/bin/env bash
# api_queues.sh - messages over HTTP, and the stream of events.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

push() { # NODE QUEUE MESSAGE [FIELDS]
	api "$1" /queue/push -d "{\"queue_name\":\"$2\",\"message\":\"$3\"${4:+,$4}}"
}

settle() { # NODE ack|nack QUEUE ID [FIELDS]
	api "$1" "/queue/$2" -d "{\"queue_name\":\"$3\",\"id\":\"$4\"${5:+,$5}}"
}

id_of() { head -n1 <<<"$1" | jq -r .id; }

receipt_of() { head -n1 <<<"$1" | jq -r '{deliveries, pop_tag} | tojson[1:-1]'; }

depth_is() { # NODE QUEUE DEPTH
	[ "$(api "$1" /queue/status | head -n1 | jq --arg name "$2" '.queues[] | select(.name == $name).depth')" = "$3" ]
}

somebody_waits_for() { # QUEUE
	jq -e -s --arg name "$1" 'any(.[].queues[]; .name == $name and (.consumers // 0) > 0)' \
		"$cluster"/mnt*/status/queues
}

nobody_waits_for() { ! somebody_waits_for "$1"; } # QUEUE

all_are_counted() { # NODE
	api "$1" /queue/status | head -n1 | jq -e '(.queues | length > 5) and all(.queues[]; has("in_hand") and has("readers"))'
}

# The other nodes hear of a new queue a moment later.
knows() { [ -e "$(queue "$1" "$2")" ]; } # NODE QUEUE

each_node_knows_the_readers_of_all_queues() {
	local i
	for i in 1 2 3 4 5 6; do
		answers 200 .id push 1 "known$i" x
	done
	for i in 1 2 3; do
		wait_until 10 all_are_counted "$i"
		api "$i" /queue/status | head -n1 | jq -e 'all(.queues[]; has("consumers") == (.owner == '"$i"'))'
	done
}

messages_come_in_their_order_and_go_when_acknowledged() {
	local first
	answers 200 .id push 1 jobs one
	answers 200 .id push 2 jobs two
	wait_until 10 knows 3 jobs
	first=$(pop 3 jobs)
	expect_equal one "$(head -n1 <<<"$first" | jq -r .message)" "the first message"
	answers 200 '.message == "two" and .deliveries == 1' pop 2 jobs
	answers 200 '.message == null' pop 1 jobs
	answers 409 '.error == "not_held"' settle 1 ack jobs "$(id_of "$first")" '"held_at":2'
	answers 200 .acked settle 3 ack jobs "$(id_of "$first")"
	answers 409 '.error == "not_held"' settle 3 ack jobs "$(id_of "$first")"
	wait_until 10 depth_is 1 jobs 1
}

any_node_takes_a_receipt() {
	local id other
	answers 200 .id push 1 any a
	id=$(id_of "$(pop 1 any '"ttl":600')")
	answers 200 '.ttl == 500 and .lease > 0' settle 2 renew any "$id" '"ttl":500,"held_at":1'
	answers 409 '.error == "not_held"' settle 2 ack any "$id" '"deliveries":2'
	answers 200 .nacked settle 3 nack any "$id" '"failed":false'
	answers 200 '.deliveries == 1 and .held_at == 2' pop 2 any '"timeout":20'
	answers 200 '.spared == false' settle 1 nack any "$id" '"spare":"auto"'
	answers 200 '.deliveries == 2' pop 3 any '"timeout":20'
	answers 200 .buried settle 2 bury any "$id" '"reason":"said elsewhere"'
	wait_until 10 depth_is 1 any@dead 1
	answers 200 '.messages[0].reason == "said elsewhere"' api 1 /queue/peek -d '{"queue_name":"any@dead"}'

	answers 200 .id api 1 /queue/push -d '{"queue_name":"any","messages":["b","c"]}'
	id=$(id_of "$(pop 1 any)")
	other=$(id_of "$(pop 2 any)")
	answers 200 '.not_held == ["1"]' api 1 /queue/ack -d "{\"queue_name\":\"any\",\"ids\":[\"$id\",\"1\",\"$other\"]}"
	wait_until 10 depth_is 3 any 0
	answers 409 '.error == "not_held"' settle 3 ack any "$id"
}

as_user() { # UID NODE VERB FIELDS
	setpriv --reuid "$1" --regid "$1" --clear-groups curl -s -w '%{http_code}\n' --unix-socket "$cluster/node$2/http.sock" \
		-d "{\"queue_name\":\"owned\",$4}" "http://localhost/queue/$3"
}

a_receipt_counts_at_another_node_only_from_its_user_or_root() {
	local id
	[ "$(id -u)" = 0 ] || skip "needs root, to be another user"
	chmod a+x "$work" "$cluster"
	answers 200 .id push 1 owned a
	id=$(id_of "$(as_user 4711 1 pop '"ttl":600')")
	answers 403 .error as_user 4712 2 nack "\"id\":\"$id\""
	answers 403 .error settle 2 nack owned "$id"
	answers 200 .ttl as_user 4711 2 renew "\"id\":\"$id\""
	answers 200 .acked as_user 0 3 ack "\"id\":\"$id\""
}

push_once() { # NODE KEY MESSAGE
	api "$1" /queue/push -H "Idempotency-Key: $2" -d "{\"queue_name\":\"keyed\",\"message\":\"$3\"}"
}

# Checks J9.
a_push_with_a_key_happens_once_in_the_cluster() {
	local id
	id=$(id_of "$(push_once 1 k1 a)")
	mc kill 1
	answers 200 ". == {id: \"$id\"}" push_once 2 k1 a
	answers 409 '.error == "key_reused"' push_once 3 k1 b
	answers 400 '.error == "bad_field"' push_once 3 "$(printf 'k%.0s' {1..256})" b
	mc start 1
	answers 200 ".id == \"$id\"" push_once 1 k1 a
	answers 200 ".id != \"$id\"" push_once 1 k2 a
	# The user at the socket is another caller than that of the port.
	answers 200 ".id != \"$id\"" api 1 /queue/push --unix-socket "$cluster/node1/http.sock" -H "Idempotency-Key: k1" \
		-d '{"queue_name":"keyed","message":"b"}'
	wait_until 10 depth_is 2 keyed 3
}

# Checks J32.
a_late_word_is_not_about_the_next_delivery() {
	local late next
	answers 200 .id push 1 late x
	late=$(id_of "$(pop 1 late '"ttl":0.1')")
	next=$(pop 1 late '"timeout":20') # the same message, at the same node
	expect_equal "$late 2" "$(id_of "$next") $(head -n1 <<<"$next" | jq .deliveries)" "the next delivery"
	answers 409 '.error == "not_held"' settle 1 nack late "$late" '"deliveries":1'
	answers 400 .error settle 1 nack late "$late" '"deliveries":"x"'
	answers 200 .ttl settle 1 renew late "$late" '"deliveries":2'
	answers 200 .acked settle 1 ack late "$late" '"deliveries":2'
}

# Checks J32.
a_tag_tells_apart_deliveries_with_one_number() {
	local late next id node verb
	answers 200 .id push 1 tagged x
	late=$(pop 1 tagged '"timeout":20,"ttl":0.1,"tentative":true')
	next=$(pop 1 tagged '"timeout":20,"ttl":600')
	id=$(id_of "$late")
	expect_equal "$id 1" "$(id_of "$next") $(head -n1 <<<"$next" | jq .deliveries)" "the next delivery"
	for node in 1 2; do
		for verb in renew ack nack bury; do
			answers 409 '.error == "not_held"' settle $node $verb tagged "$id" "$(receipt_of "$late")"
		done
		answers 200 ".not_held == [\"$id\"] and (.acked | not)" \
			api $node /queue/ack -d "{\"queue_name\":\"tagged\",\"ids\":[\"$id\"],$(receipt_of "$late")}"
		answers 200 .ttl settle $node renew tagged "$id" "$(receipt_of "$next")"
	done
	answers 200 .nacked settle 2 nack tagged "$id" "$(receipt_of "$next")"
	answers 200 .id api 1 /queue/push -d '{"queue_name":"tagged-batch","messages":["a","b"]}'
	next=$(pop 1 tagged-batch '"count":2,"ttl":600' | head -n 1 | jq '{queue_name: "tagged-batch", ids: [.messages[].id], pop_tag}')
	answers 200 '.acked and .not_held == []' api 2 /queue/ack -d "$next"
}

a_consumer_that_waits_is_served_at_once() {
	local consumer
	answers 200 .id push 1 wait x
	answers 200 .acked settle 1 ack wait "$(id_of "$(pop 1 wait)")"
	wait_until 10 knows 2 wait
	answers 200 '.message == "y"' pop 2 wait '"timeout":60' &
	consumer=$!
	wait_until 10 somebody_waits_for wait
	answers 200 .id push 3 wait y
	wait $consumer
}

# Checks J6.
what_fails_comes_again_and_then_is_a_dead_letter() {
	local i
	answers 200 .id push 1 fail bad
	answers 200 .nacked settle 1 nack fail "$(id_of "$(pop 1 fail)")" '"delay":0.2'
	for i in 2 3 4; do
		answers 200 ".deliveries == $i" pop 1 fail '"timeout":20,"ttl":0.1'
	done
	answers 200 '.deliveries == 5' pop 1 fail '"timeout":20,"ttl":0.1'
	wait_until 10 depth_is 1 fail@dead 1
	answers 200 '.message == "bad"' pop 1 fail@dead
}

# Without this limit, a client that never acknowledges would leave no messages to programs on the mount.
clients_have_no_more_in_hand_than_they_may() {
	seq 8200 >"$(queue 1 hoard)"
	cat >"$work/hoard.py" <<-'PYTHON'
		import collections, socket, sys, threading
		address = ("127.0.0.1", int(sys.argv[1]))
		body = b'{"queue_name":"hoard","ttl":600}'
		pop = b'POST /queue/pop HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s' % (len(body), body)
		seen = collections.Counter()
		def client():
		    with socket.create_connection(address) as s, s.makefile("rb") as answers:
		        for _ in range(41):
		            s.sendall(pop * 25)
		            for _ in range(25):
		                status = answers.readline().split()[1]
		                while (line := answers.readline().lower()) != b'\r\n':
		                    if line.startswith(b'content-length:'): length = int(line.split()[1])
		                answers.read(length)
		                seen[status] += 1
		threads = [threading.Thread(target=client) for _ in range(8)]
		for t in threads: t.start()
		for t in threads: t.join()
		assert 8100 < seen[b"200"] <= 8192 and seen[b"200"] + seen[b"507"] == 8200, seen
		print(seen[b"507"])
	PYTHON
	timeout $((120 * SLOW)) python3 "$work/hoard.py" $((port + 16)) >"$work/refused"
	expect_equal "$(cat "$work/refused")" "$(wc -l <"$(queue 1 hoard@drain)")" "messages for others"
	mc stop 1 # its clients then have no messages in hand
	mc start 1
}

who_disconnects_takes_no_message() {
	local consumer
	answers 200 .id push 1 gone x
	answers 200 .acked settle 1 ack gone "$(id_of "$(pop 1 gone)")"
	wait_until 10 knows 2 gone
	wait_until 10 knows 3 gone
	curl -s -m 60 -d '{"queue_name":"gone","timeout":60}' "$(url 2)/queue/pop" &
	consumer=$!
	wait_until 10 somebody_waits_for gone
	kill -KILL $consumer
	wait $consumer || true
	wait_until 10 nobody_waits_for gone
	answers 200 .id push 1 gone y
	answers 200 '.message == "y" and .deliveries == 1' pop 3 gone '"timeout":20'
}

a_push_that_is_repeated_happens_once() {
	local first
	first=$(push 1 once x '"id":"order-1"')
	answers 200 ".id == \"$(id_of "$first")\"" push 1 once x '"id":"order-1"'
	answers 200 ".id != \"$(id_of "$first")\"" push 1 once x '"id":"order-2"'
	wait_until 10 depth_is 1 once 2
}

is_pushed() { push "$@" | grep -qx 200; } # arguments of push

# The client first hears that the outcome is unknown, and can ask for it later.
a_push_that_was_not_answered_in_time_happens_once() {
	local node other
	node=$(leader 1)
	answers 200 .id push "$node" unknown first
	for other in 1 2 3; do
		[ "$other" = "$node" ] || mc pause "$other"
	done
	answers 503 '.error == "timeout"' push "$node" unknown x '"id":"order-1"'
	for other in 1 2 3; do
		mc resume "$other"
	done
	wait_until 20 is_pushed "$node" unknown x '"id":"order-1"'
	answers 200 .id push "$node" unknown last
	wait_until 10 depth_is "$node" unknown 3
}

bytes_that_are_no_text_come_back_as_they_were() {
	answers 200 .id push 1 bytes '/wD+' '"encoding":"base64"'
	answers 200 .id push 1 bytes 'a \u20ac'
	answers 200 .id push 1 bytes 'YQBi' '"encoding":"base64"'
	answers 200 '.message == "/wD+" and .encoding == "base64"' pop 1 bytes
	answers 200 '.message == "a \u20ac" and (has("encoding") | not)' pop 1 bytes
	answers 200 '.message == "YQBi" and .encoding == "base64"' pop 1 bytes
	answers 400 '.error == "bad_json"' push 1 bytes 'a\u0000b'
	answers 200 .id push 1 bytes 'text'
	answers 200 '.message == "dGV4dA==" and .encoding == "base64"' pop 1 bytes '"encoding":"base64"'
}

# listen WHO NODE PATH [CURL-OPTION...]
listen() {
	local who=$1 node=$2 path=$3
	shift 3
	curl -sN "$@" "$(url "$node")$path" >"$work/$who" &
	process[$who]=$!
}

events_are_a_stream_of_lines_or_of_server_sent_events() {
	listen lines 1 '/events?kept=1'
	listen page 2 '/events?kept=1' -H 'Accept: text/event-stream'
	wait_until 10 saw lines '.event == "session.open"'
	wait_until 10 grep -q '^data: .*"session.open"' "$work/page"
	hold a 3 watched
	wait_until 10 holders_are 1 watched 1 # the other nodes know of it
	drop a
	wait_until 10 saw lines '.event == "lock.released" and .lock == "watched"'
	wait_until 10 grep -q '^data: .*"lock.released".*"watched"' "$work/page"
	# Each event comes once, in order. The last line may still be on its way.
	wait_until 5 jq -e -s '[.[].n] | . == (unique | sort)' "$work/lines"
	drop lines
	drop page
}

has_session() { curl -sf "$(url "$1")/healthz"; } # NODE
sessions_lost() { grep -c session.lost "$cluster/node$1/coordd.log" || true; } # NODE: so far
has_lost_more_than() { [ "$(sessions_lost "$2")" -gt "$1" ]; }                 # N NODE

# Otherwise pushes of clients that have gone would pile up in a node that is cut off.
who_goes_while_there_is_no_session_has_pushed_nothing() {
	local before
	answers 200 .id push 1 cut first
	before=$(sessions_lost 1)
	mc kill 2
	mc kill 3
	wait_until 20 has_lost_more_than "$before" 1
	expect_status 28 curl -s -m 1 -d '{"queue_name":"cut","message":"late"}' "$(url 1)/queue/push"
	mc start 2
	mc start 3
	wait_until 20 has_session 1
	answers 200 .id push 1 cut last
	expect_equal "first last" "$(tr '\n' ' ' <"$(queue 1 cut@drain)" | sed 's/ $//')" "messages"
}

# The client cannot know if the push was made before its node died, so it repeats it.
a_push_is_repeated_after_a_restart() {
	local pushed
	outlast_kills 1
	pushed=$(id_of "$(push 1 restart once '"id":"a1"')")
	mc kill 1
	mc start 1
	answers 200 ".id == \"$pushed\"" push 1 restart once '"id":"a1"'
	answers 200 ".id != \"$pushed\"" push 1 restart twice '"id":"a2"'
	wait_until 10 depth_is 2 restart 2
}

# often NODE VERB FIELDS: sends a request for the queue "racing" 100 times, and prints the statuses.
often() {
	api "$1" "/queue/$2?[1-100]" -o /dev/null -d "{\"queue_name\":\"racing\"${3:+,$3}}"
}

a_pop_that_meets_a_purge_does_not_fail() {
	local i pids=()

	wait_until 30 is_served
	answers 200 .id push 1 racing x
	for i in 1 2 3; do
		often "$i" push '"messages":["a","b","c","d"]' >/dev/null &
		pids+=($!)
		often "$i" purge >/dev/null &
		pids+=($!)
		often "$i" pop '"count":2,"timeout":0.01,"ttl":1' >"$work/popped$i" &
		pids+=($!)
		often "$i" pop '"count":2,"timeout":0.01,"ttl":600,"lease_id":"racer"' >"$work/leased$i" &
		pids+=($!)
	done
	wait "${pids[@]}"
	expect_equal 200 "$(sort -u "$work"/popped[123])" "the statuses of the pops"
	expect_equal 200 "$(sort -u "$work"/leased[123])" "the statuses of the pops with a lease"
}

cluster_up 3 --timeo $((2 + SLOW / 2))s

run_cases \
	each_node_knows_the_readers_of_all_queues \
	messages_come_in_their_order_and_go_when_acknowledged \
	any_node_takes_a_receipt \
	a_receipt_counts_at_another_node_only_from_its_user_or_root \
	a_late_word_is_not_about_the_next_delivery \
	a_tag_tells_apart_deliveries_with_one_number \
	a_consumer_that_waits_is_served_at_once \
	what_fails_comes_again_and_then_is_a_dead_letter \
	clients_have_no_more_in_hand_than_they_may \
	who_disconnects_takes_no_message \
	a_push_that_is_repeated_happens_once \
	a_push_that_was_not_answered_in_time_happens_once \
	bytes_that_are_no_text_come_back_as_they_were \
	events_are_a_stream_of_lines_or_of_server_sent_events \
	who_goes_while_there_is_no_session_has_pushed_nothing \
	a_push_with_a_key_happens_once_in_the_cluster \
	a_push_is_repeated_after_a_restart \
	a_pop_that_meets_a_purge_does_not_fail
