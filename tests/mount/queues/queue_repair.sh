#!/usr/bin/env bash
# queue_repair.sh - damage in the backlog is repaired from the other nodes, and no node stops.
#
#   COORDFS_SEED  for the places of the damage (default 1)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"
# shellcheck source=tests/lib/backlog.sh
. "$(dirname "$0")/../../lib/backlog.sh"
# shellcheck source=tests/lib/problems.sh
. "$(dirname "$0")/../../lib/problems.sh"

cluster_up 3 --snapshot-log "$LOG" --ttl $((5 * SLOW))s --timeo $((PATIENCE * 3 * SLOW))s

dir_of() { echo "$cluster/node$1"; }

log_of() { echo "$cluster/node$1/coordd.log"; }

all_have_caught_up() {
	local node index
	index=$(raft 1 .applied)
	for node in 1 2 3; do
		wait_until "$PATIENCE" has_all "$node" "$index"
	done
}

# The logs no longer help.
take_snapshots() { # NODE...
	local node
	for node; do
		ctl_on "$node" backup "$work/taken"
		rm "$work/taken"
	done
}

# The whole queue is in the files of all nodes, but for its ends.
fill() { # LINES
	push_lines "$(queue 1 jobs)" 1 "$1"
	all_have_caught_up
}

spoil() { printf '\377' | dd of="$1" bs=1 seek="$2" conv=notrunc status=none; } # FILE OFFSET

# spoil_line DIR NUMBER: damages the message with that line.
spoil_line() {
	local file offset
	LC_ALL=C grep -a -b -o -H -P "(?<![0-9])$2 x" "$1"/backlog/* >"$work/found"
	while IFS=: read -r file offset _; do
		spoil "$file" "$offset"
	done <"$work/found"
}

# spoil_on_all NUMBER: the same on three nodes at once. A background check would repair the first from the last.
spoil_on_all() {
	local node
	for node in 1 2 3; do
		mc pause "$node"
	done
	for node in 1 2 3; do
		spoil_line "$(dir_of "$node")" "$1"
	done
	for node in 1 2 3; do
		mc resume "$node"
	done
}

# spoil_at_random SEED: 50 bytes on the three nodes. Node N keeps the N-th third of the queue whole.
# Lists file, offset and right byte in $work/spoilt.
spoil_at_random() {
	python3 - "$cluster" "$((${COORDFS_SEED:-1} + $1))" >"$work/spoilt" <<'END'
import glob, os, random, sys
random.seed(sys.argv[2])
for i in range(50):
    node = i % 3
    files = sorted(glob.glob(f"{sys.argv[1]}/node{node + 1}/backlog/*"), key=lambda f: int(os.path.basename(f)))
    at = int(((node + 1) / 3 + 0.04 + random.random() * 0.58) % 1 * sum(map(os.path.getsize, files)))
    while at >= os.path.getsize(files[0]):
        at -= os.path.getsize(files.pop(0))
    with open(files[0], "r+b") as f:
        f.seek(at)
        was = f.read(1)[0]
        f.seek(at)
        f.write(bytes([was ^ 0xff]))
    print(files[0], at, was)
END
}

is_whole_again() {
	python3 - "$work/spoilt" <<'END'
import os, sys
for file, at, was in map(str.split, open(sys.argv[1])):
    assert os.pread(os.open(file, os.O_RDONLY), 1, int(at))[0] == int(was), (file, at)
END
}

# What would be different if a node had stopped, or had lost its session.
lives() { cat "$cluster"/node[123]/coordd.pid && sessions_of 1 | jq -c 'map([.node, .incarnation])'; }

has_problem() { jq -e "any(.problems[]; $2)" "$1/status/problems"; } # MOUNT FILTER

depth_of() { jq ".queues[] | select(.name == \"$2\") | .depth" "$1/status/queues"; } # MOUNT QUEUE

depth_is() { [ "$(depth_of "$1" "$2")" = "$3" ]; } # MOUNT QUEUE DEPTH

has_no_damage() { ! has_problem "$1" '.kind == "damage" or .kind == "lost messages"'; } # MOUNT

readers_of_all_nodes_get_all_messages_and_the_directories_end_up_whole() {
	local before node
	fill "$LINES_AT_FIRST"
	before=$(lives)
	spoil_at_random 0
	for node in 1 2 3; do
		has_backlog "$(queue "$node" jobs@peek)" "$LINES_AT_FIRST"
	done
	wait_until "$PATIENCE" is_whole_again
	expect_equal "$before" "$(lives)" "the processes and sessions"
}

a_backup_waits_for_the_repair() {
	spoil_line "$(dir_of 1)" $((LINES_AT_FIRST / 4))
	ctl_on 1 backup "$work/backup"
	grep -a -q -F "$((LINES_AT_FIRST / 4)) x" "$work/backup"
	expect_failure grep backup.failed "$(log_of 1)"
	rm "$work/backup"
}

a_backup_of_a_directory_saves_what_is_readable() {
	local line=$((LINES_AT_FIRST / 5)) count
	mc stop 3
	spoil_line "$(dir_of 3)" "$line"
	expect_status 125 ctl backup --dir "$(dir_of 3)" "$work/salvaged" 2>"$work/said"
	grep "backlog/.*: the checksum of this chunk is wrong.*--salvage" "$work/said"
	expect_failure compgen -G "$work/salvaged*"
	expect_status 1 ctl backup --dir "$(dir_of 3)" --salvage "$work/salvaged" 2>"$work/said"
	count=$(sed -n 's/.*jobs: \([0-9]*\) unreadable message.* left out, from .*/\1/p' "$work/said")
	ctl restore "$work/salvaged" --dir "$work/alone" --listen "127.0.0.1:$((port + 8))"
	alone "$work/alone"
	expect_equal $((LINES_AT_FIRST - count)) "$(wc -l <"$work/alone.mnt/queues/jobs@peek")" "lines"
	end_alone
	mc start 3
}

newest_snapshot() { printf '%s\n' "$1"/snap/[0-9]* | sort -V | tail -n 1; } # DIR

is_absent() { [ ! -e "$1" ]; }

# Nobody reads the queue of that node.
the_background_check_finds_damage_and_replaces_a_snapshot() {
	local dir=$work/alone snapshot
	alone "$dir" --check-every 1s
	snapshot=$(newest_snapshot "$dir")
	spoil "$snapshot" 100
	wait_until "$PATIENCE" is_absent "$snapshot"
	grep -F "$snapshot" "$dir.log" | grep snapshot.damaged
	spoil_line "$dir" $((LINES_AT_FIRST / 2))
	wait_until "$PATIENCE" has_problem "$dir.mnt" '.kind == "lost messages" and .name == "jobs"'
	coordctl --socket "$dir/http.sock" queue skip jobs
	end_alone
}

# The log acknowledges messages of a file that is gone.
a_node_that_nobody_can_help_waits_for_its_files_or_an_operator() {
	local dir=$work/alone depth count
	LOG=1G alone "$dir"
	coordctl --socket "$dir/http.sock" backup "$work/salvaged"
	depth=$(depth_of "$dir.mnt" jobs)
	count=$(dd if="$dir.mnt/queues/jobs@batch" bs=200000 count=4 status=none | wc -l)
	depth=$((depth - count))
	wait_until "$PATIENCE" depth_is "$dir.mnt" jobs "$depth" # the last batch is acknowledged after dd has ended
	coordctl --socket "$dir/http.sock" queue push other job
	end_alone
	mv "$dir/backlog" "$dir.files"
	cp -a --sparse=always "$dir" "$dir.bare"
	start_alone "$dir" --ttl 1h
	wait_until "$PATIENCE" has_problem "$dir.mnt" '.problem == "stalled"'
	cp "$dir.files"/* "$dir/backlog"
	wait_until "$PATIENCE" coordctl --socket "$dir/http.sock" queue push other next
	end_alone
	wipe "$dir" "$dir.files" "$work/salvaged"
	mv "$dir.bare" "$dir"
	expect_status 1 ctl backup --dir "$dir" --salvage "$work/taken" 2>"$work/said"
	count=$(sed -n 's/.*jobs: \([0-9]*\) unreadable message.* left out, from .*/\1/p' "$work/said")
	[ "$count" -le "$depth" ] # not those that the log acknowledges
	rm "$work/taken"
	start_alone "$dir" --ttl $((1 + SLOW / 2))s
	wait_until "$PATIENCE" has_problem "$dir.mnt" '.problem == "stalled" and (.advice | test("coordctl salvage"))'
	expect_failure grep backlog.salvaged "$dir.log"
	coordctl --socket "$dir/http.sock" salvage | grep "^jobs: [0-9]* message.* given up"
	wait_until "$PATIENCE" coordctl --socket "$dir/http.sock" queue push other next
	grep backlog.salvaged "$dir.log"
	expect_equal "job next" "$(xargs <"$dir.mnt/queues/other@peek")" "the other queue"
	expect_equal "$depth" "$(depth_of "$dir.mnt" jobs)" "the messages that are left"
	end_alone
	wipe "$dir"
}

alone_anew() { alone "$1" --id 1 --peers "1=127.0.0.1:$((port + 8))"; } # DIR

# The snapshot refers to the first messages, and the log has the others.
files_that_are_put_back_destroy_nothing() {
	local dir=$work/put-back count=$((LINES_AT_FIRST / 2))
	alone_anew "$dir"
	push_lines "$dir.mnt/queues/jobs" 1 $((count / 2))
	coordctl --socket "$dir/http.sock" backup "$work/taken"
	push_lines "$dir.mnt/queues/jobs" $((count / 2 + 1)) "$count"
	end_alone
	mv "$dir/backlog" "$dir.files"
	start_alone "$dir"
	wait_until "$PATIENCE" has_problem "$dir.mnt" '.problem == "messages_lost"'
	push_lines "$dir.mnt/queues/jobs" $((count + 1)) $((2 * count))
	basename -a "$dir.files"/* "$dir/backlog"/* >"$work/names"
	expect_no_output "names that are used again" repeated_lines "$work/names"
	cp "$dir.files"/* "$dir/backlog"
	has_backlog "$dir.mnt/queues/jobs@peek" $((2 * count))
	end_alone
	wipe "$dir" "$dir.files" "$work/taken"
}

# Memory holds 8 MiB, and the log is never replaced. The second time, only the snapshot finds the damage.
the_log_repairs_a_node_that_is_alone() {
	local dir=$work/own-log count=120000
	LOG=1G alone_anew "$dir"
	push_lines "$dir.mnt/queues/jobs" 1 "$count"
	rm "$dir/backlog"/*
	has_backlog "$dir.mnt/queues/jobs@peek" "$count"
	rm "$dir/backlog"/*
	coordctl --socket "$dir/http.sock" backup "$work/taken"
	expect_failure grep backlog.lost "$dir.log"
	end_alone
	alone "$dir"
	has_backlog "$dir.mnt/queues/jobs@peek" "$count"
	end_alone
	wipe "$dir" "$work/taken"
}

a_node_starts_without_its_files_and_gets_them_back() {
	mc stop 2
	rm "$(dir_of 2)"/backlog/*
	mc start 2
	wait_until "$PATIENCE" has_no_damage "$(mnt 2)"
	grep "backlog.damaged.*the file is missing" "$(log_of 2)"
	has_backlog "$(queue 2 jobs@peek)" "$LINES_AT_FIRST"
}

a_running_node_makes_its_directory_again() {
	wait_until "$PATIENCE" rm -r "$(dir_of 2)/backlog" # the node may notice a missing file, and put it back meanwhile
	has_backlog "$(queue 2 jobs@peek)" "$LINES_AT_FIRST"
	wait_until "$PATIENCE" has_no_damage "$(mnt 2)"
	[ "$(kib_in "$(dir_of 2)/backlog")" -gt $((MIB * 1024 / 2)) ]
	ctl_on 2 queue push again job
}

a_worker_gets_all_messages_in_order() {
	local before
	before=$(lives)
	spoil_at_random 1
	has_backlog <(cat "$(queue 3 jobs@batch@drain)") "$LINES_AT_FIRST"
	all_have_caught_up
	expect_equal "$before" "$(lives)" "the processes and sessions"
	note "$(cat "$cluster"/node[123]/coordd.log | grep -c snapshot.fetch) snapshots were fetched"
}

has_few_files() { [ "$(kib_in "$1/backlog")" -lt $((MIB * 1024 / 8)) ]; } # DIR

# Node 3 has the acknowledgements in its log, and nobody has the messages any more.
a_node_fetches_a_snapshot_if_the_others_have_consumed_the_messages() {
	fill $((LINES_AT_FIRST / 4))
	ctl_on 3 backup "$work/backup"
	mc stop 3
	cat "$(queue 1 jobs@batch@drain)" >/dev/null
	echo last >"$(queue 1 jobs)"
	wait_until "$PATIENCE" has_few_files "$(dir_of 1)"
	wait_until "$PATIENCE" has_few_files "$(dir_of 2)"
	rm "$(dir_of 3)"/backlog/* "$work/backup"
	mc start 3
	all_have_caught_up
	grep snapshot.fetch "$(log_of 3)"
	expect_equal last "$(cat "$(queue 3 jobs@drain)")" "the queue"
	wait_until "$PATIENCE" has_no_damage "$(mnt 3)"
}

has_read() { [ "$(wc -l <"$work/got")" -ge "$1" ]; } # LINES

without_a_copy_the_queue_stops_until_the_messages_are_skipped() {
	local node reader count first
	fill $((LINES_AT_FIRST / 4))
	take_snapshots 1 2 3
	spoil_on_all 9000
	expect_status 1 ctl_on 1 queue skip jobs
	dd if="$(queue 2 jobs@batch@drain)" of="$work/got" bs=64K status=none &
	reader=$!
	for node in 1 2 3; do
		appears "$node" messages_lost 'lost messages jobs: no node can read the'
	done
	appears 1 damage 'damage: on .*node 2.*no node has a copy'
	wait_until "$PATIENCE" has_read 8000
	status_on 3 >"$work/said"
	grep "coordctl queue skip" "$work/said"
	grep "Next step: restore or skip the lost messages" "$work/said"
	first=$(sed -n 's/.* messages from \([0-9]*\) to .*/\1/p' "$work/said")
	expect_status 125 ctl_on 1 queue remove jobs "$first"
	expect_status 125 ctl_on 1 backup "$work/backup"
	flock "$(lock 1 works)" true
	expect_failure has_read 9000
	count=$(ctl_on 3 --json queue skip jobs | jq .skipped)
	wait_until 10 grep "queue.skipped queue=\"jobs\" messages=.* node=3 .* uid=$UID" "$cluster/node3/coordd.log"
	wait "$reader"
	expect_equal $((LINES_AT_FIRST / 4 - count)) "$(sort -n -u "$work/got" | wc -l)" "lines"
	[ "$count" -le 512 ]
	for node in 1 2 3; do
		goes "$node" messages_lost
		goes "$node" damage
	done
}

# The leader may not have found all damage yet.
skips_all() {
	ctl_on 1 --json queue skip jobs >>"$work/skipped" || [ $? = 1 ]
	[ "$(jq -s 'map(.skipped) | add' "$work/skipped")" -gt 256 ] && has_no_damage "$(mnt 1)"
}

# The node may first have to fetch the snapshot of one that is ahead.
salvages() { ctl_on "$1" --json salvage | jq -e 'any(.given_up[]; .queue_name == "jobs@dead" and .count == 1)'; } # NODE

# The nodes start from snapshots of different ages. Their logs acknowledge a part of a lost chunk, and move one
# of its messages to the dead letters; they do not need the second lost chunk.
an_operator_lets_the_cluster_go_on_if_the_log_needs_lost_messages() {
	local node count
	fill $((LINES_AT_FIRST / 4))
	for node in 1 2 3; do
		ctl_on "$node" backup "$work/backup"
		rm "$work/backup"
		echo "$node" >"$(queue "$node" other)"
	done
	dd if="$(queue 1 jobs@batch)" bs=100000 count=3 status=none >"$work/got"
	ctl_on 1 queue set jobs --max-deliveries 1
	# shellcheck disable=SC2016 # the worker expands it
	expect_failure sh -c 'exec <"$0"; read -r _; exit 1' "$(queue 1 jobs)"
	wait_until "$PATIENCE" test -s "$(queue 1 jobs@dead)"
	echo last >"$(queue 1 other)"
	all_have_caught_up
	for node in 1 2 3; do
		mc stop "$node"
		spoil_line "$(dir_of "$node")" 3001
		spoil_line "$(dir_of "$node")" 9000
	done
	mc start 1
	"$SOURCE/mount-cluster.sh" start 2 --dir "$cluster" & # it would wait for the session of the node
	appears 1 stalled 'damage: on node 1 and node 2, the node applies nothing'
	appears 1 no_session 'cluster: the asked node has no session'
	kill $!
	does_not_report 1 messages_lost # node 3 may have them
	expect_status 125 ctl_on 1 salvage
	"$SOURCE/mount-cluster.sh" start 3 --dir "$cluster" &
	for node in 1 2 3; do
		appears "$node" stalled 'damage: on node ., node . and node ., the node applies nothing'
		status_on "$node" | grep "Next step: .*coordctl salvage"
	done
	kill $!
	expect_failure grep backlog.salvaged "$cluster"/node[123]/coordd.log
	wait_until "$PATIENCE" salvages 3
	mc up
	goes 1 stalled
	goes 1 no_session
	for node in 1 2 3; do
		wait_until "$PATIENCE" flock -n "$(lock "$node" works)" true
		expect_equal "1 2 3 last" "$(xargs <"$(queue "$node" other@peek)")" "the other queue"
		appears "$node" messages_lost 'lost messages jobs: no node can read the'
	done
	expect_equal 1 "$(cat "$cluster"/node[123]/coordd.log | grep -c backlog.salvaged)" "salvages"
	appears 1 messages_lost 'lost messages jobs@dead: no node can read message'
	wait_until "$PATIENCE" skips_all
	count=$(jq -s 'map(.skipped) | add' "$work/skipped")
	ctl_on 2 queue set jobs --max-deliveries 5 # with 1, each line would wait for a commit
	cat "$(queue 2 jobs@batch@drain)" >>"$work/got"
	expect_equal $((LINES_AT_FIRST / 4 - count)) "$(sort -n -u "$work/got" | wc -l)" "lines"
	[ "$count" -le 1024 ]
}

# A node that starts has only the log behind its snapshot.
a_new_node_joins_through_a_damaged_leader() {
	local node
	fill $((LINES_AT_FIRST / 4))
	for node in 1 2 3; do
		mc stop "$node"
		spoil_line "$(dir_of "$node")" $((3000 * node))
		mc start "$node"
	done
	COORDFS_SLOW=$((SLOW * PATIENCE / 20)) mc up -n 4
	wait_until "$PATIENCE" has_all 4 "$(raft 1 .applied)"
	grep snapshot.installed "$(log_of 4)"
	has_backlog "$(queue 4 jobs@peek)" $((LINES_AT_FIRST / 4))
}

# Node 4, which has no vote, has the only good copy.
nothing_is_lost_while_a_member_is_away() {
	local reader
	take_snapshots 1 2 3
	ctl_on 1 members demote 4
	mc stop 4
	spoil_on_all 12000
	cat "$(queue 1 jobs@peek)" >"$work/got" &
	reader=$!
	appears 1 damage 'damage: on .*node 1'
	appears 1 damage 'damage: on .*node 2'
	appears 1 damage 'damage: on .*node 3'
	expect_status 1 ctl_on 1 queue skip jobs
	does_not_report 1 messages_lost
	mc start 4
	wait "$reader"
	has_backlog "$work/got" $((LINES_AT_FIRST / 4))
}

run_cases \
	readers_of_all_nodes_get_all_messages_and_the_directories_end_up_whole \
	a_backup_waits_for_the_repair \
	a_backup_of_a_directory_saves_what_is_readable \
	the_background_check_finds_damage_and_replaces_a_snapshot \
	a_node_that_nobody_can_help_waits_for_its_files_or_an_operator \
	files_that_are_put_back_destroy_nothing \
	the_log_repairs_a_node_that_is_alone \
	a_node_starts_without_its_files_and_gets_them_back \
	a_running_node_makes_its_directory_again \
	a_worker_gets_all_messages_in_order \
	a_node_fetches_a_snapshot_if_the_others_have_consumed_the_messages \
	without_a_copy_the_queue_stops_until_the_messages_are_skipped \
	an_operator_lets_the_cluster_go_on_if_the_log_needs_lost_messages \
	a_new_node_joins_through_a_damaged_leader \
	nothing_is_lost_while_a_member_is_away
