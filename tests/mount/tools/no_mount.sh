#!/usr/bin/env bash
# no_mount.sh - mount-cluster.sh runs nodes without mounts: by itself where it cannot mount, and elsewhere with --no-mount.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster="$work/it's a"
port=$(free_port)
need_fuse

first_command() { "$SOURCE/mount-cluster.sh" --dir "$cluster" --port "$port" --http-port $((port + 16)) "$@"; }

states_are() { expect_equal "$1" "$(mc status | awk 'NR > 1 { print $3 }' | xargs)" "the states"; }

has_no_mount_point() { expect_no_output "mount points" find "$cluster" -maxdepth 1 -name 'mnt*'; }

up_refuses_and_names_the_option() {
	expect_status 1 first_command up 2>"$work/said"
	grep -F "$MOUNT_OBSTACLE. 'up --no-mount'" "$work/said"
	absent "$cluster/node1"
}

the_first_command_says_first_that_nothing_is_mounted() {
	if has_mounts; then
		first_command --no-mount >"$work/welcome"
	else
		first_command >"$work/welcome"
		grep -e 'docker run --device /dev/fuse --cap-add SYS_ADMIN' "$work/welcome"
	fi
	head -n 1 "$work/welcome" | grep -F "Nothing is mounted, because ${MOUNT_OBSTACLE:-of --no-mount}."
	has_no_mount_point
	curl -sf "$(grep -o 'http://[^ ]*' "$work/welcome")" | grep -i '<html'
}

# Among them is the demo, which kills a node.
the_printed_commands_work_when_pasted() {
	sed -n '/^Try next/,$ s/^  //p' "$work/welcome" >"$work/commands"
	sh -e "$work/commands" >"$work/said"
	expect_equal $'mine\npaint\n100' "$(head -n 3 "$work/said")" "the lock, the job and the value"
	grep 'node 3 has the lock' "$work/said"
}

coordctl_quotes_its_advice() {
	local name
	export PATH=$BUILD:$PATH COORDFS_SOCKET=$cluster/node1/http.sock
	for name in "it's a \$queue" -n; do
		coordctl queue push -- "$name" job
		expect_status 125 coordctl queue push --wait --results -- "$name" job 2>"$work/said"
		eval "$(sed -n 's/.* Run: //p' "$work/said")"
		expect_status 124 coordctl queue push --wait --results -w 1 -- "$name" job # no worker does it
	done
}

the_other_verbs_work() {
	need_peer_credentials
	mc restart 1
	mc pause 2
	mc kill 3
	states_are "running paused dead"
	mc resume 2
	mc start 3
	mc stop 1
	mc up
	states_are "running running running"
}

a_node_and_a_client_are_added() {
	need_tcp_cork # a node joins over HTTPS
	mc up -n 4 --clients 1
	states_are "running running running running running"
	expect_equal 100 "$("$BUILD/coordctl" --socket "$(socket c1)" get limit)" "the value at the client"
	has_no_mount_point
}

mounts_come_and_go_only_while_the_cluster_is_down() {
	need_mounts
	mc down
	mc up
	expect_equal 100 "$(cat "$(value 4 limit)")" "the value"
	expect_status 1 mc up --no-mount
	mc down
	mc up --no-mount
	has_no_mount_point
}

a_path_that_is_too_long_for_sockets_is_refused() {
	expect_status 1 first_command --no-mount --dir "$work/$(printf %090d 0)" 2>"$work/said"
	grep 'too long for the sockets' "$work/said"
}

has_mounts || run_case up_refuses_and_names_the_option
run_cases \
	the_first_command_says_first_that_nothing_is_mounted \
	the_printed_commands_work_when_pasted \
	coordctl_quotes_its_advice \
	the_other_verbs_work \
	a_node_and_a_client_are_added \
	mounts_come_and_go_only_while_the_cluster_is_down \
	a_path_that_is_too_long_for_sockets_is_refused
