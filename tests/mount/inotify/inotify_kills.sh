#!/usr/bin/env bash
# inotify_kills.sh - coordd is killed at each request of a worker of fs/inotify/, and no successor carries one out.
# The worker is made to survive the kill. A watch survives it too, and gets an event.
#
#   COORDFS_STRIDE  kills at every so many steps, of which a request has four (default 4: after each answer; 1: at each)
#   COORDFS_OLDER   build directory of an older release, which is then the server and each successor; see upgrade.sh

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
CASE_S=$((3 * CASE_S))

successor=${COORDFS_OLDER:-$BUILD}/coordd
export TTL=$((20 * SLOW))s
COORDFS_COORDD=$successor cluster_up 1 --ttl "$TTL"
read -r _ _ _ servers COORDFS_CLIENT_TOKEN < <("${successor%/*}/coordctl" --socket "$cluster/node1/http.sock" token --client | tail -n 1)
export COORDFS_CLIENT_TOKEN

kill_during() { # CHANGE...
	local change
	for change; do
		python3 -B "$SOURCE/tests/mount/inotify/inotify_kills.py" "$change" "${COORDFS_STRIDE:-4}" "$work" "$servers" "$(mnt 1)" \
			"$TOOLS/mount_kill_at.so" "$BUILD/coordd" "$successor" >>"$work/notes"
	done
}

no_successor_removes_a_value() { kill_during unlink; }

no_successor_makes_any_other_change() { kill_during mknod rmdir mkdir rename move exchange write chmod; }

if [ -n "${COORDFS_OLDER:-}" ]; then
	run_cases no_successor_removes_a_value
	exit
fi
run_cases no_successor_removes_a_value no_successor_makes_any_other_change
