#!/usr/bin/env bash
# kill_steps.sh - coordd is killed before and after each of its reads and writes of /dev/fuse, on a node and on a client.
# Each call then gives the right result, or an error that the manual names. kill_steps/ has the scenarios.
#
#   COORDFS_SCENARIOS  only those whose names match this regular expression
#   COORDFS_STRIDE     the node, which starts more slowly, is killed at every so many steps (default 3; 1: at each)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
CASE_S=$((5 * CASE_S))

# This script stands for coordd. It starts a victim again at once: a child of the scenarios would wait for the dead
# coordd when it closes their files.
mkdir "$work/bin"
ln -s "$BUILD/coordctl" "$work/bin/"
cat >"$work/bin/coordd" <<-SCRIPT
	#!/bin/bash
	export COORDFS_KILL_AT=$work/steps.\${2##*/node}
	[ -e "\$COORDFS_KILL_AT" ] || exec "$COORDFS_COORDD" "\$@"
	while [ -e "\$COORDFS_KILL_AT" ]; do
		LD_PRELOAD=$TOOLS/mount_kill_at.so "$COORDFS_COORDD" "\$@"
		status=\$?
		[ \$status = 137 ] || exit \$status
	done
SCRIPT
chmod +x "$work/bin/coordd"
truncate -s 8 "$work/steps.3" "$work/steps.c1"
trap 'rm -f "$work"/steps.*; cleanup' EXIT

COORDFS_COORDD=$work/bin/coordd cluster_up 3 --ttl $((10 * SLOW))s --snapshot-log 256K
mc up --clients 1 >"$work/up.log" 2>&1 || fail "no client: $(cat "$work/up.log")"

kill_at_each_step() { # VICTIM GROUP STRIDE
	python3 -B -u "$SOURCE/tests/mount/cluster/kill_steps" "$2" "$3" "$work/steps.$1" "$(mnt "$1")" "$(mnt 1)"
}

on_a_node_and_a_client() { # GROUP
	local node client rc=0
	kill_at_each_step 3 "$1" "${COORDFS_STRIDE:-3}" >"$work/node" &
	node=$!
	kill_at_each_step c1 "$1" 1 >"$work/client" &
	client=$!
	wait "$node" || rc=1
	wait "$client" || rc=1
	note "node: $(cat "$work/node")"
	note "client: $(cat "$work/client")"
	return $rc
}

locks_are_right_after_a_kill_at_any_step() { on_a_node_and_a_client locks; }

queues_are_right_after_a_kill_at_any_step() { on_a_node_and_a_client queues; }

values_are_right_after_a_kill_at_any_step() { on_a_node_and_a_client values; }

listings_and_reports_are_right_after_a_kill_at_any_step() { on_a_node_and_a_client listings; }

run_cases \
	locks_are_right_after_a_kill_at_any_step \
	queues_are_right_after_a_kill_at_any_step \
	values_are_right_after_a_kill_at_any_step \
	listings_and_reports_are_right_after_a_kill_at_any_step
