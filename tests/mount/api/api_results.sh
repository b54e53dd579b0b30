#!/usr/bin/env bash
# api_results.sh - the results of jobs, the rate of a queue, and jobs that are put off, on servers and on clients.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

WAIT=\"timeout\":$((20 * SLOW))

ask() { # MACHINE VERB QUEUE [FIELDS]
	curl -s -m $((30 * SLOW)) -w '%{http_code}\n' --unix-socket "$cluster/node$1/http.sock" -d @- "http://localhost/queue/$2" \
		<<<"{\"queue_name\":\"$3\"${4:+,$4}}"
}

id_in() { "$@" | head -n 1 | jq -er .id; } # COMMAND...

# Takes the next job, and ends it with these fields.
settle() { # MACHINE VERB QUEUE [FIELDS]
	local id
	id=$(id_in ask "$1" pop "$3" "$WAIT")
	answers 200 . ask "$1" "$2" "$3" "\"id\":\"$id\"${4:+,$4}"
}

results() { ask "$1" results "$2" "\"first_id\":\"$3\",\"last_id\":\"$4\",$WAIT"; } # MACHINE QUEUE FIRST LAST

# For wait_until: a wrong answer does not end the case.
answers_now() { (answers "$@"); } # STATUS FILTER COMMAND...

text() { head -c "$1" /dev/zero | tr '\0' x; } # SIZE

# Checks J10.
a_sender_gets_fates_and_results_in_order() {
	local first machine
	ctl queue set --keep-results 1h sums
	first=$(id_in ask 1 push sums '"messages":["slow","bytes","dead","mount","leased","removed"]')
	answers 200 .keep_results ask 2 pop sums "$WAIT,\"ttl\":600,\"worker_host\":\"slow-host\""
	settle c1 ack sums '"result":"AP8=","encoding":"base64","result_cut":true'
	settle 3 bury sums '"reason":"no such sum"'
	head -n 1 "$(queue 2 sums)"
	answers 200 .keep_results ask 3 pop sums "$WAIT,\"lease_id\":\"w\",\"ttl\":600"
	answers 200 .acked ask 1 ack sums "\"id\":\"$((first + 4))\",\"lease_id\":\"w\",\"result\":\"\""
	ctl queue remove sums $((first + 5))
	answers 200 '.jobs == [] and .left == 6' ask 1 results sums "\"first_id\":\"$first\",\"last_id\":\"$((first + 5))\""

	results c1 sums "$first" "$first" >"$work/waited" &
	answers 400 .error ask 3 ack sums "\"ids\":[\"$first\"],\"result\":\"5\""
	answers 200 .acked ask 3 ack sums "\"id\":\"$first\",\"result\":\"5\\n\""
	wait $!
	answers 200 '.left == 0 and (.jobs[0] | .result == "5\n" and .host == "slow-host" and .node == 2 and .duration > 0)' cat "$work/waited"
	ctl queue wait sums || [ $? = 1 ]
	for machine in 1 c1; do
		answers 200 '[.jobs[] | [.fate, .result // .no_result // .reason, .result_cut]] == [["done", "5\n", null], ["done", "AP8=", true],
			["dead", "no such sum", null], ["done", "none", null], ["done", "", null], ["removed", null, null]]' \
			results $machine sums "$first" $((first + 5))
		answers 200 '(.jobs | length == 4 and all(has("result") | not)) and any(.jobs[]; .excerpt == "mount")' ask $machine finished sums
	done
	ctl_on c1 queue show sums "$first" >"$work/shown"
	grep -Pzo 'state: +done\n.*\nmachine: +slow-host\nduration: .*\nmessage: +slow\nresult:\n +5\n' "$work/shown"

	ctl_on 3 restart
	answers 200 '.jobs[0].result == "5\n"' results 3 sums "$first" "$first"
	ctl queue set --keep-results 0 sums
	wait_until 20 answers_now 200 '.jobs[0].no_result == "expired"' results 1 sums "$first" "$first"
}

# Workers that know nothing of results may send such fields of their own. A refusal would make the job run again.
an_ack_is_not_refused_for_a_field_like_result() {
	local first
	first=$(id_in ask 1 push own '"messages":["listed","resembling","number"]')
	answers 200 .id ask 1 pop own "$WAIT"
	answers 200 .acked ask 1 ack own "\"ids\":[\"$first\"],\"result\":\"ok\""
	ctl queue set --keep-results 1h own
	answers 200 .id ask 1 pop own "$WAIT"
	curl -sf -D "$work/headers" --unix-socket "$cluster/node1/http.sock" http://localhost/queue/ack \
		-d "{\"queue_name\":\"own\",\"id\":\"$((first + 1))\",\"result_url\":\"there\"}"
	grep "^Coordfs-Warning: .* 'result' " "$work/headers"
	answers 200 .id ask 1 pop own "$WAIT"
	answers 400 '.message | contains("result")' ask 1 ack own "\"id\":\"$((first + 2))\",\"result\":9007199254740993" # would be rounded
	answers 200 .acked ask 1 ack own "\"id\":\"$((first + 2))\",\"result\":42"
	answers 200 '.jobs[0].result == "42"' results 1 own $((first + 2)) $((first + 2))
	answers 200 . ask 1 delete own
}

# Checks J10.
a_full_store_keeps_no_job_from_being_done() {
	local first
	ctl queue set --keep-results 1h large
	first=$(id_in ask 1 push large '"messages":["a","b","c","d"]')
	settle 2 ack large "\"result\":\"$(text 1000000)\""
	settle c1 ack large "\"result\":\"$(text 500000)\""
	wait_until 20 answers_now 200 '.left == 0' results 1 large "$first" "$first"
	wait_until 20 answers_now 200 '.jobs[0].result | length == 500000' results c1 large $((first + 1)) $((first + 1))
	answers 200 '.left == 1 and (.jobs[0] | .result_cut and (.result | length == 960 * 1024))' results c1 large "$first" $((first + 1))
	settle 3 ack large "\"result\":\"$(text 900000)\""
	answers 200 '.jobs[0].result | length == 900000' results 1 large $((first + 2)) $((first + 2))
	answers 200 '.jobs[0].no_result == "no_room"' results 1 large "$first" "$first"
	answers 200 .id ask 1 push other "\"message\":\"$(text 900000)\""
	answers 200 .id ask 1 push other "\"message\":\"$(text 900000)\""
	answers 507 .error ask 1 push other "\"message\":\"$(text 900000)\""
	settle 3 ack large "\"result\":\"$(text 500000)\""
	answers 200 '.jobs[0].no_result == "no_room"' results 1 large $((first + 3)) $((first + 3))
	answers 200 . ask 1 delete large
	answers 200 . ask 1 delete other
}

as_nobody() { api 1 "/queue/$1" -d "{\"queue_name\":\"private\",\"first_id\":\"$2\",\"id\":\"$2\"}"; } # VERB ID

results_are_for_pushers_and_readers() {
	local id client
	ctl queue set --keep-results 1h private
	id=$(id_in ask 1 push private '"message":"secret"')
	settle 1 ack private '"result":"5"'
	answers 200 '.left == 0' results 1 private "$id" "$id"
	chmod 600 "$(queue 1 private)"
	answers 403 .error as_nobody results "$id"
	chmod 602 "$(queue 1 private)"
	answers 200 '.jobs[0] | .result == "5" and (has("excerpt") | not)' as_nobody results "$id"
	answers 403 .error as_nobody finished "$id"
	answers 403 .error as_nobody show "$id"

	(umask 077 && ctl --json token --client --allow push:queues/private | jq -r .token >"$work/pusher")
	mkdir -p "$cluster/nodep"
	"$COORDFS_COORDD" --dir "$cluster/nodep" --mount "$(mnt p)" --connect "127.0.0.1:$port" --client-token "$work/pusher" 2>"$work/client" &
	client=$!
	# shellcheck disable=SC2064 # the variable is local
	trap "kill $client; wait $client; case_cleanup" EXIT
	wait_until 20 answers_now 200 '.jobs[0].result == "5"' results p private "$id" "$id"
	answers 200 .empty ask p wait private "\"first_id\":\"$id\""
	answers 403 '.error == "no_rule"' ask p finished private
	answers 403 '.error == "no_rule"' results p sums "$id" "$id"
}

a_job_is_put_off_without_a_failure() {
	local id
	ctl queue set --max-deliveries 1 later
	id=$(id_in ask 1 push later '"message":"job"')
	answers 200 .id ask 2 pop later "$WAIT"
	answers 200 .nacked ask 3 nack later "\"id\":\"$id\",\"failed\":false,\"delay\":0.1"
	answers 200 '.deliveries == 1' ask 3 pop later "$WAIT,\"lease_id\":\"w\",\"ttl\":600"
	answers 200 .nacked ask 1 nack later "\"id\":\"$id\",\"lease_id\":\"w\",\"failed\":false,\"delay\":0.1"
	settle c1 nack later '"failed":false,"delay":3600'
	wait_until 20 answers_now 200 '.state == "delayed" and .deliveries == 0' ask 1 show later "\"id\":\"$id\""
	answers 200 '.message == null and .delayed == 1' ask 1 pop later '"delayed":true'
	answers 400 .error ask 1 nack later@dead "\"id\":\"$id\",\"failed\":false,\"delay\":1"
}

# Load only makes the readers slower.
all_readers_share_the_rate_and_drain_the_queue() {
	local began machine readers=()
	ctl queue set --rate 20/s paced
	expect_equal 20/s "$(getfattr -n user.coordfs.rate --only-values "$(queue 1 paced)")" "the setting"
	seq 21 | ctl queue push paced
	answers 200 . ask c1 wait paced # catches up
	answers 200 . ask 2 wait paced
	began=$(now_ms)
	for machine in 1 2 c1; do
		cat "$(queue $machine paced@drain)" >"$work/read.$machine" &
		readers+=($!)
	done
	wait "${readers[@]}"
	[ $(($(now_ms) - began)) -ge 1000 ] || fail "21 jobs have taken less than a second"
	expect_equal "$(seq 21)" "$(sort -n "$work"/read.*)" "the jobs"
}

a_queue_that_waits_for_its_rate_is_not_stuck() {
	ctl queue set --rate 1/h hourly
	ctl queue push hourly one two
	head -n 1 "$(queue 1 hourly)"
	answers 200 '.message == null and .delayed == 1' ask 2 pop hourly '"delayed":true'
	ctl queue push unread job
	wait_until 30 jq -e 'any(.problems[]; .name == "unread")' "$(mnt 1)/status/problems"
	jq -e 'all(.problems[]; .name != "hourly")' "$(mnt 1)/status/problems"
}

cluster_up 3 --store-quota 2M --worry-after 1s
mc up --clients 1 >"$work/up.log"

run_cases \
	a_sender_gets_fates_and_results_in_order \
	an_ack_is_not_refused_for_a_field_like_result \
	a_full_store_keeps_no_job_from_being_done \
	results_are_for_pushers_and_readers \
	a_job_is_put_off_without_a_failure \
	all_readers_share_the_rate_and_drain_the_queue \
	a_queue_that_waits_for_its_rate_is_not_stuck
