#!/usr/bin/env bash
# refused_snapshot.sh - a node reports a snapshot that arrives damaged, and gets it again.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ -z "${COORDFS_STORE:-}${COORDFS_ON_CLIENTS:-}" ] || skip_all "it needs values on the disks of members"
[ "$(id -u)" = 0 ] || skip_all "needs root, for a bind mount"
cluster_up 3 --snapshot-log 256K --ttl $((1 + SLOW))s --worry-after $((2 + SLOW))s

writes_and_has_compacted() { # NODE INDEX
	dd if=/dev/urandom of="$(mnt "$1")/cache/value" bs=1M count=1 conv=fsync,notrunc status=none
	[ "$(sed -n 's/.*log_from=//p' "$cluster/node$1/coordd.log" | tail -n 1)" -gt "$2" ]
}

# Each file that the node receives reads back as zeros, until the mount on its name is removed.
a_damaged_snapshot_is_a_problem() {
	local sender behind
	sender=$(leader 1)
	behind=$((sender % 3 + 1))
	incoming=$cluster/node$behind/snap/tmp-leader
	touch "$incoming"
	mount --bind /dev/zero "$incoming" || skip "cannot make a bind mount"
	trap 'umount -q -l "$incoming" || true; case_cleanup' EXIT
	mc pause $behind
	wait_until 10 has_no_session "$sender" $behind
	# A few entries may still reach the node from its socket.
	wait_until 60 writes_and_has_compacted "$sender" $(($(raft "$sender" .applied) + 16))
	kill -CONT "$(node_pid $behind)"
	appears "$sender" snapshot_refused "damage: on node $behind, .*node [1-3] has sent it"
	umount -l "$incoming"
	wait_until 20 grep snapshot.installed "$cluster/node$behind/coordd.log"
	goes "$sender" snapshot_refused
}

run_cases a_damaged_snapshot_is_a_problem
