#!/usr/bin/env bash
# queue_push_wait.sh - `coordctl queue push --wait` succeeds only if all its jobs are done, and waits for room.
# shellcheck disable=SC2016 # inner shells expand their commands

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3

counts() { post 2 /queue/wait "{\"queue_name\":\"$1\"}" | head -n -1; } # QUEUE

has_left() { [ "$(counts "$1" | jq .left)" = "$2" ]; } # QUEUE COUNT

has_dead() { [ "$(counts "$1" | jq .dead)" = "$2" ]; } # QUEUE COUNT

# start_push COUNT ARGUMENT...: starts `queue push --wait` on node 1 as $pusher, and reads the ids of its first messages into $ids.
start_push() {
	: >out
	coordctl --json queue push --wait "${@:2}" >out 2>said &
	pusher=$!
	wait_until 10 has_lines out "$1"
	mapfile -t ids < <(jq -r .id out)
}

# The push fails, because so many of its messages were removed.
push_fails_for() { # COUNT
	expect_status 125 wait "$pusher"
	grep -E ": $1 messages? (was|were) removed or purged" said
	expect_equal "{\"left\":0,\"died\":0,\"removed\":$1,\"unknown\":0}" "$(tail -n 1 out)" "the result"
}

# --- removed jobs --------------------------------------------------------------------------------------------------

a_push_fails_if_another_queue_takes_the_name() {
	in_new_dir
	mkfifo list
	coordctl --json queue push --wait replaced <list >out 2>said &
	exec 9>list
	echo job >&9
	wait_until 10 has_lines out 1
	post_body 1 /queue/delete '{"queue_name":"replaced"}'
	post_body 1 /queue/push '{"queue_name":"replaced","messages":[]}'
	exec 9>&-
	expect_status 125 wait $!
	grep 'renamed or removed' said
}

a_push_fails_if_its_jobs_are_purged() {
	in_new_dir
	start_push 3 purged a b c
	ctl queue pop purged
	wait_until 10 has_left purged 2
	ctl_on 2 queue purge purged
	push_fails_for 2
	start_push 2 --delay 1h purged a b
	ctl_on 3 queue purge --delayed purged
	push_fails_for 2
	start_push 1 purged retried
	expect_status 1 ctl queue run -1 -d 1h purged -- false
	wait_until 10 eval 'ctl queue delayed purged | grep retried'
	answers 200 '.count == 1' post 2 /queue/purge '{"queue_name":"purged","only":"delayed"}'
	push_fails_for 1
}

a_push_fails_if_one_job_is_removed() {
	need_mounts
	in_new_dir
	start_push 4 removed flying a b good
	answers 200 '.message == "flying"' post 2 /queue/pop '{"queue_name":"removed","ttl":3600}'
	ctl_on 3 queue remove removed "${ids[0]}"
	setfattr -n user.coordfs.remove -v "${ids[1]}" "$(queue 2 removed)"
	answers 200 '.count == 1' post 2 /queue/remove "{\"queue_name\":\"removed\",\"id\":\"${ids[2]}\"}"
	expect_equal good "$(ctl queue pop removed)" "the job that is left"
	push_fails_for 3
	expect_status 1 ctl queue show removed "${ids[0]}" >shown
	grep '^state: *gone: removed before it was done$' shown
	answers 200 '.state == "gone" and .removed == null' post 2 /queue/show "{\"queue_name\":\"removed\",\"id\":\"${ids[3]}\"}"
}

a_push_succeeds_if_only_other_jobs_are_removed() {
	local before
	in_new_dir
	ctl queue push others bad
	before=$(push_id others before)
	start_push 2 others one two
	ctl queue push --delay 1h others delayed
	ctl_on 2 queue remove others "$before" "$(push_id others after)"
	ctl_on 2 queue purge --delayed others
	expect_status 1 ctl queue run -1 --dead 1 others -- false
	wait_until 10 has_dead others 1
	ctl_on 2 queue purge --dead others
	ctl queue run -n others -- true
	wait "$pusher"
	expect_no_output "warnings" cat said
}

# Every second one of many later jobs is removed, so that the queue cannot keep their ids as one run.
a_push_fails_if_the_queue_has_forgotten_its_removed_job() {
	in_new_dir
	start_push 2 forgetful slow removed
	ctl queue remove forgetful "${ids[1]}"
	seq 16400 | ctl --json queue push forgetful | awk -F '"' 'NR % 2 { print $4 }' | xargs -n 4096 coordctl queue remove forgetful
	ctl queue pop forgetful
	expect_status 125 wait "$pusher"
	grep '2 messages are gone, perhaps without being done' said
}

a_wait_for_the_queue_warns_of_removed_jobs() {
	in_new_dir
	ctl queue remove emptied "$(push_id emptied earlier)"
	ctl queue push emptied bad waiting
	ctl queue push --delay 1h emptied delayed
	expect_status 1 ctl queue run -1 --dead 1 emptied -- false
	wait_until 10 has_dead emptied 1
	coordctl queue wait emptied 2>said &
	wait_until 10 grep 'died before this wait' said
	ctl_on 2 queue purge emptied
	wait $!
	grep '2 messages were removed or purged during this wait' said
}

a_purge_leaves_an_event_and_a_log_line() {
	need_mounts
	local server=${COORDFS_ON_CLIENTS:+-server}3
	follow reader "$server"
	seq 1200 | ctl queue push logged
	ctl queue purge logged
	ctl queue purge --dead logged
	wait_until 10 saw reader '.event == "queue.purged" and .queue == "logged" and .only == "dead" and .messages == 0'
	expect_equal "[1200,\"pending\",$(id_of 1)]" \
		"$(jq -c 'select(.event == "queue.purged" and .queue == "logged" and .only != "dead") | [.messages, .only, .node]' "$work/reader")" "the event"
	wait_until 10 grep 'queue.purged queue="logged" messages=1200 only=pending' "$cluster/node$server/coordd.log"
}

# --- room ----------------------------------------------------------------------------------------------------------

a_list_longer_than_max_depth_is_pushed_once_and_in_order() {
	need_peer_credentials
	in_new_dir
	ctl queue set --max-depth 7 narrow
	seq 60 >list
	coordctl queue push --wait narrow <list 2>said &
	pusher=$!
	wait_until 10 has_left narrow 7
	wait_until 10 grep 'narrow: the queue has reached its --max-depth: waiting' said
	ctl restart
	coordctl queue run --line narrow -- cat >ran &
	wait "$pusher"
	cmp list ran
	expect_equal 1 "$(grep -c max-depth said)" "notes about the wait"
	has_left narrow 0
}

the_wait_for_room_is_bounded() {
	in_new_dir
	ctl queue set --max-depth 2 full
	expect_status 124 ctl queue push --wait -w 0.2 full a b c 2>said
	grep 'the queue is still full' said
	grep 'messages pushed before this: 2$' said
	expect_status 125 ctl queue push full d
	has_left full 2
}

a_purge_makes_room_but_no_success() {
	in_new_dir
	ctl queue set --max-depth 2 roomy
	start_push 2 roomy a b c
	ctl_on 2 queue purge roomy
	expect_equal c "$(ctl queue pop roomy)" "the last job"
	push_fails_for 2
}

# --- lists ---------------------------------------------------------------------------------------------------------

blank_lines_are_pushed_with_one_warning() {
	in_new_dir
	printf 'a\n\nb\n\n' | coordctl queue push blank 2>said
	has_lines said 1
	grep 'line 2 is blank' said
	has_left blank 4
	printf 'a\r\nb\r\n \t\r\n' | coordctl queue push blank 2>&1 | grep 'line 3 is blank'
	printf 'a\nhal' | coordctl queue push blank 2>&1 | grep 'line 2 has no newline'
	expect_no_output "a single job" sh -c 'printf job | coordctl queue push blank 2>&1'
	expect_no_output "a list without blank lines" sh -c 'printf "a\n b\n" | coordctl queue push blank 2>&1'
	expect_no_output "one message" sh -c 'echo | coordctl queue push --whole blank 2>&1'
}

# --- failures ------------------------------------------------------------------------------------------------------

a_push_learns_of_a_purge_while_its_node_was_away() {
	local spared
	in_new_dir
	start_push 1 away spared
	spared=$pusher
	in_new_dir
	start_push 2 --delay 1h away a b
	mc stop 1
	ctl_on 2 queue purge --delayed away
	ctl_on 2 queue pop away
	mc start 1
	push_fails_for 2
	wait "$spared"
}

ranges_of_ids_are_removed() {
	local first
	first=$(jq -n '{queue_name: "ranges", messages: [range(5000) | tostring]}' | post_body 1 /queue/push @- | jq -r .id)
	expect_status 2 ctl queue remove ranges "$first" "$((first + 1))-$first"
	expect_equal "4201 messages" "$(ctl queue remove ranges "$first-$((first + 4199))" $((first + 4999)))" "the first answer"
	expect_equal "798 messages" "$(ctl queue remove ranges - <<<" $((first + 4201))-$((first + 4998))")" "the second answer"
	expect_status 1 ctl queue remove ranges "$first-$((first + 1))"
	expect_equal 4200 "$(ctl queue pop -n ranges)" "the message that is left"
}

run_cases \
	ranges_of_ids_are_removed \
	a_push_fails_if_another_queue_takes_the_name \
	a_push_fails_if_its_jobs_are_purged \
	a_push_fails_if_one_job_is_removed \
	a_push_succeeds_if_only_other_jobs_are_removed \
	a_push_fails_if_the_queue_has_forgotten_its_removed_job \
	a_wait_for_the_queue_warns_of_removed_jobs \
	a_purge_leaves_an_event_and_a_log_line \
	a_list_longer_than_max_depth_is_pushed_once_and_in_order \
	the_wait_for_room_is_bounded \
	a_purge_makes_room_but_no_success \
	blank_lines_are_pushed_with_one_warning \
	a_push_learns_of_a_purge_while_its_node_was_away
