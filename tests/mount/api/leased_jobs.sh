#!/usr/bin/env bash
# leased_jobs.sh - messages in flight under a lease of the cluster, and the queue commands of coordctl that use them.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

cluster_up 3 --ttl $((2 * SLOW))s

ask() { api "$1" "/queue/$2" -d "{\"queue_name\":\"$3\"${4:+,$4}}"; } # NODE VERB QUEUE [FIELDS]

field() { head -n 1 | jq -e -r "$1"; } # FILTER

# take NODE QUEUE LEASE [FIELDS]: prints the fields of a request about the message.
take() {
	ask "$1" pop "$2" "\"lease_id\":\"$3\",\"timeout\":60${4:+,$4}" | field '{id, deliveries, lease_id} | tojson[1:-1]'
}

is_empty() { answers 200 '.messages == []' ask 1 peek "$1"; } # QUEUE

any_node_ends_a_delivery_of_a_lease() {
	local job ids
	answers 200 .id ask 1 push ends '"messages":["a","b","c"]'
	job=$(take 1 ends w '"ttl":600')
	answers 200 '.ttl == 600 and .lease > 500 and .survives_kill' ask 2 renew ends "$job"
	answers 200 '[.workers[].id] | length == 1' ask 3 workers ends
	answers 409 '.error == "not_held"' ask 2 ack ends "${job/\"w\"/\"other\"}"
	answers 200 .nacked ask 3 nack ends "$job,\"failed\":false"
	expect_equal "$job" "$(take 2 ends w)" "the delivery after a return"
	answers 200 .nacked ask 1 nack ends "$job,\"reason\":\"too cold\""
	answers 409 '.error == "not_held" and (.done | not)' ask 1 nack ends "$job"
	answers 200 '.messages[0].reason == "too cold"' ask 2 peek ends
	job=$(take 3 ends w)
	answers 200 .buried ask 2 bury ends "$job"
	answers 200 '.messages[0].message == "a"' ask 3 peek ends@dead

	ids=$(ask 1 pop ends '"lease_id":"w","count":5' | field '[.messages[].id] | tojson')
	answers 200 '.message == null' ask 2 pop ends
	mv "$(queue 1 ends)" "$(queue 1 renamed)"
	answers 200 '.acked and .not_held == []' ask 3 ack ends "\"lease_id\":\"w\",\"ids\":$ids"
	is_empty renamed
	answers 409 .done ask 2 ack renamed "\"lease_id\":\"w\",\"id\":$(jq '.[1]' <<<"$ids")"
}

# Each list has more bytes of messages than one command may name.
long_lists_of_large_messages_get_one_answer() {
	local i ids=()
	for i in {1..30}; do
		printf '%900000s\n' "$i"
	done >"$(queue 1 large)"
	chmod 666 "$(queue 1 large)"
	for i in {1..30}; do
		ids+=("$(ask 1 pop large '"lease_id":"large","ttl":600,"timeout":60' | field '.id | tojson')")
	done
	local IFS=,
	answers 200 '.count == 12' ask 2 remove large "\"ids\":[${ids[*]:12:12}]"
	answers 200 "(.acked | not) and .not_held == [${ids[*]:12:12}]" ask 3 ack large "\"lease_id\":\"large\",\"ids\":[${ids[*]:0:29}]"
	answers 200 .acked ask 3 ack large "\"lease_id\":\"large\",\"ids\":[${ids[29]}]"
	is_empty large
}

a_job_is_not_done_in_another_queue() {
	local job name
	for name in around between around; do
		answers 200 .id ask 1 push $name '"message":"a"'
	done
	job=$(take 1 between astray '"ttl":600')
	answers 409 '.error == "not_held" and (.done | not)' ask 2 ack around "$job"
	answers 200 .nacked ask 2 nack between "$job"
	answers 409 '.error == "not_held" and (.done | not)' ask 2 ack around "$job"
	answers 200 . ask 2 purge between
	answers 409 '.error == "not_held" and (.done | not)' ask 2 ack around "$job"
	answers 200 .done api 2 /lease/end -d '{"lease_id":"astray"}'
}

a_message_goes_back_when_its_time_or_its_lease_ends() {
	local job
	answers 200 .id ask 1 push back '"message":"x"'
	job=$(take 1 back ended '"ttl":600')
	answers 200 .done api 2 /lease/end -d '{"lease_id":"ended"}'
	answers 409 '.error == "not_held"' ask 3 renew back "$job"

	job=$(take 2 back unconfirmed "\"ttl\":$SLOW,\"tentative\":true")
	expect_equal 1 "$(jq .deliveries <<<"{$job}")" "the delivery after the end of a lease"
	answers 200 '.ttl == 600' api 3 /lock/renew -d '{"lease_id":"unconfirmed","ttl":600}'

	job=$(take 3 back expired '"ttl":600')
	expect_equal 1 "$(jq .deliveries <<<"{$job}")" "the delivery after an unconfirmed one"
	answers 200 .ttl ask 1 renew back "$job,\"ttl\":0.1"

	job=$(take 1 back slow '"ttl":600')
	expect_equal 2 "$(jq .deliveries <<<"{$job}")" "the delivery after an expired lease"
	answers 200 '.messages[0].reason | contains("has not renewed its lease")' ask 2 peek back
	answers 200 . ask 2 set back '"timeout":0.2'
	answers 200 '.deliveries == 3' ask 3 pop back '"timeout":60'
	answers 409 '.error == "not_held"' ask 1 ack back "$job"
}

is_awaited() { ask 1 workers "$1" | field '.workers | length == 1'; } # QUEUE

renewals() { api "$1" /metrics | sed -n 's/^coordfs_cluster_lease_renewals_total //p'; } # NODE

has_renewed() { [ "$(renewals "$1")" -ge "$2" ]; } # NODE COUNT

a_pop_that_waits_renews_its_lease_and_keeps_a_later_ttl() {
	local waiter
	answers 200 . ask 1 push later '"messages":[]'
	take 2 later patient "\"ttl\":$SLOW" >"$work/job" &
	waiter=$!
	wait_until 10 is_awaited later
	answers 200 '.ttl == 600' api 3 /lock/acquire -d '{"lock_id":"later","lease_id":"patient","ttl":600}'
	wait_until 10 has_renewed 2 $(($(renewals 2) + 2))
	answers 200 .id ask 1 push later '"message":"x"'
	wait $waiter
	answers 200 '.ttl == 600' ask 1 renew later "$(cat "$work/job")"
}

a_pop_that_waits_ends_with_its_lease() {
	local waiter
	answers 200 . ask 1 push over '"messages":[]'
	answers 409 '.error == "not_held"' ask 2 pop over '"lease_id":"over","timeout":600' &
	waiter=$!
	wait_until 10 is_awaited over
	answers 200 .done api 3 /lease/end -d '{"lease_id":"over"}'
	answers 200 .granted api 3 /lock/acquire -d '{"lock_id":"over","lease_id":"over"}'
	wait $waiter
}

coordctl_goes_on_when_its_lease_ends_during_a_wait() {
	local worker proxy
	answers 200 . ask 1 push anew '"messages":[]'
	rm -f "$work/proxy"
	python3 "$SOURCE/tests/mount/api/lossy_proxy.py" "$work/proxy" "$(url 1)" >"$work/requests" &
	proxy=$!
	wait_until 10 test -s "$work/proxy"
	"$BUILD/coordctl" --url "$(cat "$work/proxy")" queue pop anew >"$work/ran" &
	worker=$!
	wait_until 10 is_awaited anew
	answers 200 .done api 2 /lease/end -d "$(sed -n 's|^/queue/pop ||p' "$work/requests" | jq -s 'last | {lease_id}')"
	answers 200 .id ask 1 push anew '"message":"x"'
	wait $worker
	kill $proxy
	expect_equal x "$(cat "$work/ran")" "the message"
}

# Checks J9.
a_message_stays_in_flight_whichever_nodes_die() {
	local job owner
	answers 200 .id ask 1 push stays '"messages":["first","second"]'
	owner=$(owner_of stays)
	job=$(take "$owner" stays survivor '"ttl":600')
	mc kill "$owner"
	wait_until 20 has_no_session $((owner % 3 + 1)) "$owner"
	answers 200 .ttl ask $((owner % 3 + 1)) renew stays "$job"
	mc kill $((owner % 3 + 1))
	mc kill $(((owner + 1) % 3 + 1))
	mc up
	wait_until 20 is_served
	answers 200 '.message == "second"' ask 1 pop stays '"timeout":60,"ttl":600'
	answers 200 '.message == null' ask 2 pop stays
	answers 200 .acked ask 3 ack stays "$job"
}

owner_of() { getfattr --absolute-names -n user.coordfs.owner --only-values "$(queue 1 "$1")"; } # QUEUE

# The owner that has heard of the worker at its pop is gone, and the worker never renews.
a_busy_worker_is_a_worker_of_all_its_queues() {
	local owner other job
	answers 200 .id ask 1 push high '"message":"long"'
	answers 200 . ask 1 set low '"max_deliveries":2'
	owner=$(owner_of low)
	other=$((owner % 3 + 1))
	answers 200 .id api "$owner" /queue/pop -d '{"queue_names":["high","low"],"lease_id":"busy","ttl":600,"worker_host":"healthy"}'
	mc stop "$owner"
	wait_until 20 has_no_session $other "$owner"
	answers 200 .id ask $other push low '"message":"good"'
	job=$(take $other low broken '"ttl":600,"worker_host":"broken"')
	answers 200 .nacked ask $other nack low "$job,\"spare\":\"auto\""
	answers 200 '.message == null' ask $other pop low '"timeout":2,"worker_host":"broken"'
	answers 200 '.deliveries == 2' ask $other pop low '"timeout":60,"worker_host":"healthy"'
	mc start "$owner"
}

a_dead_server_costs_its_idle_worker_no_delivery() {
	local owner silent
	wait_until 20 is_served
	answers 200 . ask 1 set idle '"max_deliveries":2'
	owner=$(owner_of idle)
	silent=$((owner % 3 + 1))
	take $silent idle idle '"ttl":600' &
	wait_until 10 is_awaited idle
	mc kill $silent
	answers 200 .id ask "$owner" push idle '"message":"x"'
	answers 200 '.deliveries == 1' ask "$owner" pop idle '"timeout":60'
	mc start $silent
}

# The worker asks node 1 first. A clean stop would take a message without a lease at once.
a_job_goes_on_when_its_server_stops() {
	local worker
	wait_until 20 is_served
	"$BUILD/coordctl" --url "$(all_urls)" queue push on one
	# shellcheck disable=SC2016
	"$BUILD/coordctl" --url "$(all_urls)" queue run -n on -- \
		sh -c 'echo "$COORDFS_MESSAGE $COORDFS_DELIVERIES" >>"$0.ran"; until [ -e "$0.go" ]; do sleep 0.05; done' "$work/on" &
	worker=$!
	wait_until 20 test -s "$work/on.ran"
	mc stop 1
	"$BUILD/coordctl" --url "$(all_urls)" queue push on two
	touch "$work/on.go"
	wait $worker
	expect_equal "one 1 two 1" "$(xargs <"$work/on.ran")" "the runs"
	mc start 1
}

# behind_proxy PATH... -- ARGUMENT...: runs coordctl behind a proxy that loses the first answer of each path. Its errors go to $work/said.
behind_proxy() {
	local lossy=() proxy
	while [ "$1" != -- ]; do
		lossy+=("$1")
		shift
	done
	rm -f "$work/proxy"
	python3 "$SOURCE/tests/mount/api/lossy_proxy.py" "$work/proxy" "$(all_urls)" "${lossy[@]}" >&2 &
	proxy=$!
	wait_until 10 test -s "$work/proxy" >&2
	"$BUILD/coordctl" --url "$(cat "$work/proxy")" "${@:2}" 2>"$work/said"
	kill $proxy
}

lost_answers_neither_lose_nor_repeat_a_job() {
	wait_until 20 is_served
	behind_proxy /queue/push -- queue push lossy a b
	expect_no_output "the warnings" cat "$work/said"
	answers 200 '[.messages[].message] == ["a", "b"]' ask 1 peek lossy
	# shellcheck disable=SC2016
	behind_proxy /queue/pop /queue/renew /queue/ack -- queue run -n lossy -- \
		sh -c 'echo "$COORDFS_MESSAGE $COORDFS_DELIVERIES"' >"$work/ran"
	expect_equal "a 1 b 1" "$(sort "$work/ran" | xargs)" "the runs"
	expect_failure grep "not confirmed" "$work/said"
	is_empty lossy

	answers 200 .id ask 1 push lossy '"message":"only"'
	behind_proxy /queue/pop -- queue run -n lossy -- cat >"$work/ran"
	expect_equal only "$(cat "$work/ran")" "the job whose pop had no answer"
	answers 200 .id ask 1 push lossy '"message":"popped"'
	behind_proxy /queue/ack -- queue pop lossy >"$work/ran"
	expect_equal popped "$(cat "$work/ran")" "the message"
	is_empty lossy
}

# The job stops the worker's only server. The outage lasts until a lease of 22 s has expired.
an_acknowledgement_outlasts_an_outage_within_its_lease() {
	local worker ctl=("$BUILD/coordctl" --url "$(url 2)")
	answers 200 .id ask 1 push outage '"message":"a"'
	"$BUILD/coordctl" --url "$(url 1)" queue run --once --ttl 10m outage -- "$SOURCE/mount-cluster.sh" stop --dir "$cluster" 1 &
	worker=$!
	wait_until 20 eval '! api 1 /livez'
	wait_until 20 "${ctl[@]}" lock acquire --lease outage --ttl 22 outage
	"${ctl[@]}" lock run --ttl 10m outage true
	mc start 1
	wait $worker
	is_empty outage
}

run_cases \
	any_node_ends_a_delivery_of_a_lease \
	long_lists_of_large_messages_get_one_answer \
	a_job_is_not_done_in_another_queue \
	a_message_goes_back_when_its_time_or_its_lease_ends \
	a_pop_that_waits_renews_its_lease_and_keeps_a_later_ttl \
	a_pop_that_waits_ends_with_its_lease \
	coordctl_goes_on_when_its_lease_ends_during_a_wait \
	a_message_stays_in_flight_whichever_nodes_die \
	a_busy_worker_is_a_worker_of_all_its_queues \
	a_dead_server_costs_its_idle_worker_no_delivery \
	a_job_goes_on_when_its_server_stops \
	lost_answers_neither_lose_nor_repeat_a_job \
	an_acknowledgement_outlasts_an_outage_within_its_lease
