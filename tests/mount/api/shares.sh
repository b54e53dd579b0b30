#!/usr/bin/env bash
# shares.sh - a token can use up only its share. tests/unit/state/shares_test.c reaches the shares that are too large for
# this test, and bench/teams.sh measures how fast the other team goes on.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ "$(ulimit -Hn)" -ge 8192 ] || skip_all "needs 8192 open files"

teams() { python3 "$SOURCE/tests/mount/api/teams.py" "$@"; }

(umask 077 && teams tokens >"$work/tokens" && echo the-token-of-team-a >"$work/a")
cluster_up 2 --ttl $((10 * SLOW))s --worry-after 1s --http-token "$work/tokens"

as() { api 1 "$2" -H "Authorization: Bearer the-token-of-team-$1" -d "$3"; } # TEAM PATH BODY

hoards() { as a /queue/pop '{"queue_name":"a-hoard","count":4096,"ttl":3600}' | grep -c '"in_hand"'; }

workers_wait_for_room_and_a_purge_makes_it() {
	local worker pop
	seq 8200 >"$(queue 1 a-hoard)"
	for name in a-run a-pop b-pop; do echo job >"$(queue 1 $name)"; done
	wait_until 30 hoards
	appears 2 share_in_flight 'share: on node 1, .*: token a has 8192 of 8192 messages'
	follow_advice 2 share_in_flight 'queue workers' >/dev/null
	as a /queue/pop '{"queue_name":"a-pop","timeout":600}' >"$work/popped" &
	pop=$!
	ctl --url "$(url 1)" --token-file "$work/a" queue run -n a-run -- tee "$work/done" 2>"$work/said" &
	worker=$!
	wait_until 10 grep 'waiting, since you have too many messages in flight' "$work/said"
	answers 507 '.error == "in_hand"' as a /queue/pop '{"queue_name":"a-pop","timeout":0.1}'
	answers 200 '.message == "job"' as b /queue/pop '{"queue_name":"b-pop"}'
	expect_equal job "$(ctl queue pop a-hoard >/dev/null && echo job)" "what root can do"
	ctl queue purge a-hoard
	wait $worker
	wait $pop
	grep job "$work/done"
	grep '"message":"job"' "$work/popped"
	goes 2 share_in_flight
	rm "$(mnt 1)"/queues/*
}

many_stuck_queues_do_not_hide_those_of_another_team() {
	local i node
	for i in $(seq 250); do echo job >"$(queue 1 "a-$i")"; done
	for i in 1 2 3 4; do echo job >"$(queue 1 "billing-run-$i")"; done
	for node in 1 2; do
		wait_until 20 jq -e '.total > 100' "$(mnt $node)/status/problems"
		for i in 1 2 3 4; do
			appears $node queue_stuck "queue billing-run-$i: nobody reads it"
			grep "queue_stuck.*billing-run-$i" "$(mnt $node)/status/metrics"
		done
	done
	rm "$(mnt 1)"/queues/*
}

is_ready() { grep -q ready "$work/bugs" || { kill -0 "$1" || fail "team a has ended: $(cat "$work/bugs")" && false; }; } # PID

waits_for_many_queues_leave_readers_to_others() {
	python3 "$SOURCE/tests/mount/api/teams.py" readers $((port + 16)) >"$work/bugs" 2>&1 &
	bugs=$!
	wait_until 60 is_ready $bugs
	appears 2 share_waiting 'share: on node 1, .*token a has 16384 of 16384 waits for a queue'
	printf '%s\n' 1 2 >"$(queue 1 b-few)"
	answers 200 '.message == "1"' as b /queue/pop '{"queue_name":"b-few","ttl":600}'
	expect_equal 2 "$(cat "$(queue 1 b-few@drain)")" "what a reader on the mount gets"
	kill $bugs
	goes 2 share_waiting
	rm "$(mnt 1)"/queues/* "$work/bugs"
}

# The client token has the name of the HTTP token, and so the same shares.
one_team_has_every_bug_and_the_other_goes_on() {
	(umask 077 && ctl --json token --client --name a --quota 1M --allow lock:locks/a- | jq -r .token >"$work/client")
	mkdir "$cluster/nodec1"
	"$COORDFS_COORDD" --dir "$cluster/nodec1" --mount "$(mnt c1)" --ttl 10m --connect "127.0.0.1:$port" \
		--client-token "$work/client" 2>"$cluster/nodec1/coordd.log" &
	client=$! bugs=
	trap 'kill $bugs $client || true; wait' EXIT # after SIGKILL, the guard would keep the mount
	wait_until 10 has_lease c1
	python3 "$SOURCE/tests/mount/api/teams.py" bugs $((port + 16)) $((port + 17)) 0.05 "$(mnt c1)" >"$work/bugs" 2>&1 &
	bugs=$!
	wait_until 120 is_ready $bugs
	teams work $((port + 16)) 30 0
	expect_equal 30 "$(grep -c 'of b' "$(queue 1 common@peek)")" "jobs of team b with the ids of team a"
	flock "$(lock 1 of-root)" sh -c "echo value >$(lock 1 of-root) && echo job >$(queue 1 of-root)"
	appears 2 share_waiting 'share: on node 1, .*: token a has 60[0-9]+ of 60[0-9]+ requests'
	appears 2 share_objects 'share: .*token a has 1024 of 1024 queues; token a has 1048576 of 1048576 bytes in values of locks'
	appears 2 token_quota 'token a: the messages and values that it may write take 10[0-9]+ KiB of its quota of 1024 KiB'
	kill $bugs
	wait $bugs || [ $? = 143 ]
	bugs=
	printf '%s\n' "$(mnt 1)"/queues/* "$(mnt 1)/cache/a" | xargs -n 128 -P 8 rm -r
	goes 2 share_objects
	goes 2 token_quota
}

run_cases \
	workers_wait_for_room_and_a_purge_makes_it \
	many_stuck_queues_do_not_hide_those_of_another_team \
	waits_for_many_queues_leave_readers_to_others \
	one_team_has_every_bug_and_the_other_goes_on
