#!/usr/bin/env bash
# health.sh - the status reports requests that hang, lost writes, and what the next start would not find; and says why a start
# has failed.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

OPTIONS='COORDD_OPTIONS=--writeback 1h'

# The lock is delegated to the client, which does not return it.
a_request_for_a_free_lock_hangs() {
	flock "$(lock c1 free)" true
	kill -STOP "$(node_pid c1)"
	flock "$(lock 2 free)" true &
	appears 1 requests_hang 'cluster: on node 2, requests hang: .* for the machine that has last used a lock'
	expect_status 1 ctl_on 1 status --check
	report_on "$cluster/node2" healthz | jq -e .requests_hang
	follow_advice 1 requests_hang debug 2
	kill -CONT "$(node_pid c1)"
	wait $!
	goes 1 requests_hang
}

a_changed_options_file_outlasts_a_restart() {
	echo "$OPTIONS --log-level debug" >"$work/options"
	appears 1 options_changed "machine: on .*node 2.*: $work/options"
	ctl_on 2 restart
	appears 2 options_changed 'machine: on node 2'
	printf '# a comment and the servers do not count\n%s\n' "$OPTIONS --connect 127.0.0.1:$port" >"$work/options"
	goes 1 options_changed
	echo "$OPTIONS" >"$work/options"
}

# Another directory takes its place, so the path still exists.
a_directory_is_replaced() {
	mv "$cluster/nodec1" "$work/moved"
	mkdir "$cluster/nodec1"
	touch "$cluster/nodec1/lock"
	appears 1 dir_removed 'disk: on .*, the data directory is gone'
	rm -r "$cluster/nodec1"
	mv "$work/moved" "$cluster/nodec1"
	goes 1 dir_removed
}

a_node_without_its_files_refuses_a_restart() {
	local file

	for file in log/0000000001.seg identity; do
		mv "$cluster/node2/$file" "$work/moved"
		appears 1 dir_removed 'disk: on node 2, the data directory is gone or incomplete'
		expect_status 125 ctl_on 2 restart 2>"$work/said"
		grep 'would not find its data' "$work/said"
		follow_advice 1 dir_removed backup 2
		mv "$work/moved" "$cluster/node2/$file"
		goes 1 dir_removed
	done
}

a_busy_tree_is_unmounted() {
	local pid

	pid=$(node_pid c1)
	does_not_report 1 mount_moved
	exec 3<"$(mnt c1)/cache"
	fusermount3 -uz "$(mnt c1)"
	appears 1 mount_moved 'machine: on .*, coordd cannot reach its own mount'
	kill "$pid" # it would not end by itself while another test's namespace has a copy of the mount
	exec 3<&- || true
	wait_until 20 is_gone "$pid"
}

a_write_is_lost() {
	echo old >"$(mnt 2)/cache/lost"
	sync "$(mnt 2)/cache/lost"
	echo new >"$(mnt 2)/cache/lost"
	mc kill 2
	mc start 2 & # on a busy machine, the problem can be over before this returns
	appears 1 writes_lost 'value: on node 2, writes to values were lost'
	wait $!
	goes 1 writes_lost
}

a_node_without_its_directory_outlives_a_backup() {
	local pid
	pid=$(node_pid 3)
	echo kept >"$(mnt 3)/cache/kept"
	rm -r "$cluster/node3/"{snap,identity}
	appears 1 dir_removed 'disk: on node 3, '
	expect_status 125 follow_advice 1 dir_removed backup 3 2>"$work/said"
	grep 'on another server' "$work/said"
	follow_advice 1 dir_removed backup 1
	expect_equal "$pid kept" "$(node_pid 3) $(cat "$(mnt 3)/cache/kept")" "process and value"
}

# is_quoted MOUNT-OPTION TEXT: with this option, node 3 does not start.
is_quoted() {
	PATH=$BUILD:$PATH expect_status 32 sh "$SOURCE/etc/mount.coordfs.sh" "$cluster/node3" "$work/mount" -o "$1" 2>"$work/said"
	grep -e "$2" "$work/said"
	expect_status 125 ctl_on 3 status 2>"$work/said"
	grep "the last start of coordd has failed: .*$2" "$work/said"
}

a_failed_start_is_quoted_until_one_succeeds() {
	mc stop 3
	mv "$cluster/node3/coordd.log" "$work/node3.log" # the fatal lines are intended
	is_quoted ttl=10 "--ttl: '10' lacks a unit"
	is_quoted "options-file=$work/nowhere" "the options file $work/nowhere cannot be read"
	is_quoted "secret-file=$work/nowhere" "the secret file $work/nowhere cannot be read"
	mv "$work/node3.log" "$cluster/node3/coordd.log"
	mc start 3
	wait_until 10 [ ! -e "$cluster/node3/start-error" ]
}

echo "$OPTIONS" >"$work/options"
cluster_up 3 --ttl 10m --timeo $((4 + SLOW))s --worry-after $((3 + SLOW))s --options-file "$work/options"
mc up --clients 1 >>"$work/up.log" 2>&1
run_cases \
	a_request_for_a_free_lock_hangs \
	a_changed_options_file_outlasts_a_restart \
	a_directory_is_replaced \
	a_node_without_its_files_refuses_a_restart \
	a_write_is_lost \
	a_failed_start_is_quoted_until_one_succeeds \
	a_busy_tree_is_unmounted \
	a_node_without_its_directory_outlives_a_backup
