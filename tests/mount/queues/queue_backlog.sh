#!/usr/bin/env bash
# queue_backlog.sh - a long queue is on the disks of the nodes, and all that operators do works with it.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"
# shellcheck source=tests/lib/backlog.sh
. "$(dirname "$0")/../../lib/backlog.sh"
# shellcheck source=tests/lib/problems.sh
. "$(dirname "$0")/../../lib/problems.sh"

cluster_up 3 --snapshot-log "$LOG" --ttl $((5 * SLOW))s

pushed() { cat "$work/pushed"; }

is_complete() { # NODE
	wait_until "$PATIENCE" has_all "$1" "$(raft 1 .applied)"
	has_backlog "$(queue "$1" jobs@peek)" "$(pushed)"
}

start_producer() {
	rm -f "$work/enough"
	(
		n=$(pushed)
		until [ -e "$work/enough" ]; do
			push_lines "$(queue 1 jobs)" $((n + 1)) $((n + 200))
			n=$((n + 200))
			echo "$n" >"$work/pushed.new"
			mv "$work/pushed.new" "$work/pushed"
			sleep 0.05
		done
	) &
	producer=$!
}

stop_producer() {
	touch "$work/enough"
	wait "$producer"
}

has_small_snapshot() { [ "$(kib_in "$1/snap")" -lt $((MIB * 1024 / 4)) ]; } # DIR

has_restarted() { ctl_on "$1" restart; } # NODE

the_middle_of_a_long_queue_is_on_disk_and_not_in_the_snapshots() {
	local node
	push_lines "$(queue 1 jobs)" 1 "$LINES_AT_FIRST"
	echo "$LINES_AT_FIRST" >"$work/pushed"
	for node in 1 2 3; do
		is_complete "$node"
		[ "$(kib_in "$cluster/node$node/backlog")" -gt $((MIB * 1024 * 3 / 4)) ]
		wait_until "$PATIENCE" has_small_snapshot "$cluster/node$node"
	done
	cmp <(lines "$LINES_AT_FIRST" "$LINES_AT_FIRST") <(tail -c 100 "$(queue 2 jobs@peek)")
	jq -e '.store_quota != 1073741824' "$(mnt 1)/status/queues"
}

nodes_restart_and_crash_while_a_producer_goes_on() {
	start_producer
	wait_until "$PATIENCE" has_restarted 1
	mc kill 2
	mc start 2
	stop_producer
	is_complete 1
	is_complete 2
}

# restores BACKUP COUNT: a new cluster has that many lines or more, in order.
restores() {
	local count
	ctl restore "$1" --dir "$1.new" --listen "127.0.0.1:$((port + 8))"
	alone "$1.new"
	count=$(jq '.queues[] | select(.name == "jobs") | .depth' "$1.new.mnt/status/queues")
	[ "$count" -ge "$2" ]
	has_backlog "$1.new.mnt/queues/jobs@peek" "$count"
	wait_until "$PATIENCE" has_small_snapshot "$1.new"
	end_alone
}

a_backup_has_the_whole_queue() {
	local before
	before=$(pushed)
	start_producer
	ctl backup "$work/running"
	stop_producer
	restores "$work/running" "$before"
	rm -r "$work/running" "$work/running.new"
	is_complete 3
	mc stop 3
	ls "$cluster/node3/backlog" >"$work/files"
	ctl backup --dir "$cluster/node3" "$work/stopped"
	diff "$work/files" <(ls "$cluster/node3/backlog")
	expect_status 125 ctl restore "$(printf '%s\n' "$cluster"/node3/snap/[0-9]* | sort -V | tail -n 1)" \
		--dir "$work/none" --listen 127.0.0.1:1 2>"$work/said"
	grep "is not a backup, but a snapshot" "$work/said"
	mc start 3
	restores "$work/stopped" "$(pushed)"
	rm -r "$work/stopped" "$work/stopped.new"
}

a_new_node_gets_the_queue_while_a_producer_goes_on() {
	start_producer
	COORDFS_SLOW=$((SLOW * PATIENCE / 20)) mc up -n 4 --clients 1
	stop_producer
	jq -e '.store_quota != 1073741824' "$(mnt c1)/status/queues"
	is_complete 4
	grep snapshot.installed "$cluster/node4/coordd.log"
	wait_until "$PATIENCE" has_small_snapshot "$cluster/node4"
}

has_few_files() { [ "$(kib_in "$cluster/node$1/backlog")" -le $((2 * ${LOG%K})) ]; } # NODE

the_queue_comes_back_in_order_and_the_files_go() {
	local node
	has_backlog <(cat "$(queue 4 jobs@batch@drain)") "$(pushed)"
	for node in 1 2 3 4; do
		wait_until "$PATIENCE" has_few_files "$node"
	done
}

has_problem() { jq -e --arg name "$2" 'any(.problems[]; .problem == $name)' "$1.mnt/status/problems"; } # DIR PROBLEM

# fills DIR: pushes further lines until that is refused, and sets $count to the depth of the queue.
fills() {
	expect_failure push_lines "$1.mnt/queues/jobs" $((count + 1)) 10000000 2>"$work/said"
	grep "No space left on device" "$work/said"
	count=$(jq '.queues[0].depth' "$1.mnt/status/queues")
}

# empties DIR: consumes all that was accepted.
empties() {
	local jobs=$1.mnt/queues/jobs
	[ -n "$(ls "$1/backlog")" ]
	has_backlog <(cat "$jobs@batch@drain") "$count"
	wait_until 20 push_lines "$jobs" 1 1
}

store_quota_counts_messages_on_disk() {
	LOG=256K alone "$work/limited" --id 1 --peers "1=127.0.0.1:$((port + 8))" --store-quota 2700000
	count=0
	fills "$work/limited"
	has_problem "$work/limited" quota
	empties "$work/limited"
	[ "$count" -ge 20000 ]
	[ $((count * (99 + 32))) -le 2700000 ]
	end_alone
}

a_full_disk_refuses_pushes_and_loses_nothing() {
	[ "$(id -u)" = 0 ] || skip "needs root"
	mkdir "$work/disk"
	mount -t tmpfs -o size=150m tmpfs "$work/disk"
	LOG=256K alone "$work/disk/node" --id 1 --peers "1=127.0.0.1:$((port + 8))" --store-quota 0
	count=0
	fills "$work/disk/node"
	has_problem "$work/disk/node" write_failed
	# A snapshot may have freed room for more chunks since then. This file takes more than the node can free.
	head -c 24M /dev/zero >"$work/disk/other"
	fills "$work/disk/node"
	has_problem "$work/disk/node" quota
	empties "$work/disk/node"
	grep backlog.write "$work/disk/node.log"
	end_alone
	umount -l "$work/disk"
}

a_backlog_that_cannot_be_written_is_a_problem() {
	local dir=$work/immutable
	LOG=256K alone "$dir" --id 1 --peers "1=127.0.0.1:$((port + 8))" --worry-after 3s
	trap 'chattr -i "$work/immutable/backlog" || true; clean_up_alone' EXIT
	if ! chattr +i "$dir/backlog"; then
		end_alone
		skip "cannot make a directory immutable"
	fi
	expect_failure push_lines "$dir.mnt/queues/jobs" 1 1000000
	has_problem "$dir" write_failed
	appears "$dir" write_failed 'disk: on node 1, .*backlog/: Operation not permitted'
	chattr -i "$dir/backlog"
	goes "$dir" write_failed
	push_lines "$dir.mnt/queues/jobs" 1 1
	end_alone
}

has_no_files() { [ -z "$(ls "$1/backlog")" ]; } # DIR

# The files are smaller than the log between two snapshots.
a_small_disk_gets_the_room_of_consumed_messages_back() {
	local dir=$work/small/node
	[ "$(id -u)" = 0 ] || skip "needs root"
	mkdir "$work/small"
	mount -t tmpfs -o size=300m tmpfs "$work/small"
	LOG=64M alone "$dir" --id 1 --peers "1=127.0.0.1:$((port + 8))"
	head -c 40M /dev/zero | tr '\0' x | fold -w 65535 >"$dir.mnt/queues/jobs"
	expect_failure has_no_files "$dir"
	cat "$dir.mnt/queues/jobs@batch@drain" >/dev/null
	wait_until 10 has_no_files "$dir"
	end_alone
	umount -l "$work/small"
}

has_small_backlog() { [ "$(kib_in "$1/backlog")" -lt "$2" ]; } # DIR KIB

has_reserve() { [ "$(kib_in "$1/snap-reserve")" -gt 2048 ]; } # DIR

# The snapshot has a value of 2 MiB, and each file has messages of a queue that stays.
emptying_a_queue_gives_room_back_on_a_disk_that_another_program_has_filled() {
	local dir=$work/filled/node
	[ "$(id -u)" = 0 ] || skip "needs root"
	mkdir "$work/filled"
	mount -t tmpfs -o size=200m tmpfs "$work/filled"
	LOG=8M alone "$dir" --id 1 --peers "1=127.0.0.1:$((port + 8))"
	dd if=/dev/urandom of="$dir.mnt/cache/large" bs=1M count=2 iflag=fullblock conv=fsync status=none
	lines 1 5000 >"$work/piece"
	for _ in {1..12}; do
		dd if="$work/piece" of="$dir.mnt/queues/emptied" bs=500000 status=none
		dd if="$work/piece" of="$dir.mnt/queues/stays" bs=500000 status=none
	done
	wait_until "$PATIENCE" has_reserve "$dir"
	expect_failure cp /dev/zero "$work/filled/other"
	cat "$dir.mnt/queues/emptied@batch@drain" >/dev/null
	wait_until "$PATIENCE" has_small_backlog "$dir" 7000
	cmp <(for _ in {1..12}; do cat "$work/piece"; done) "$dir.mnt/queues/stays@peek"
	end_alone
	umount -l "$work/filled"
}

run_cases \
	the_middle_of_a_long_queue_is_on_disk_and_not_in_the_snapshots \
	nodes_restart_and_crash_while_a_producer_goes_on \
	a_backup_has_the_whole_queue \
	a_new_node_gets_the_queue_while_a_producer_goes_on \
	the_queue_comes_back_in_order_and_the_files_go \
	store_quota_counts_messages_on_disk \
	a_full_disk_refuses_pushes_and_loses_nothing \
	a_backlog_that_cannot_be_written_is_a_problem \
	a_small_disk_gets_the_room_of_consumed_messages_back \
	emptying_a_queue_gives_room_back_on_a_disk_that_another_program_has_filled
