#!/usr/bin/env bash
# filesystems.sh - nodes keep their data on xfs, tmpfs, an overlay and btrfs; other tests use the file system of
# /var/tmp. After kill -9, each node must start with all committed data. Needs root, because the file systems are
# mounted in the test's own mount namespace.

if [ "$(id -u)" = 0 ] && [ "${COORDFS_MOUNT_NAMESPACE:-}" = "" ]; then
	COORDFS_MOUNT_NAMESPACE=1 exec unshare --mount "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

[ "$(id -u)" = 0 ] || skip_all "mounting file systems needs root"
grep -q xfs /proc/filesystems || skip_all "the kernel has no xfs"

mkdir -p "$cluster"/node{1,2,3} "$work"/{lower,upper,overlay}
truncate -s 512M "$work/xfs.image"
mkfs.xfs -q "$work/xfs.image"
mount -o loop "$work/xfs.image" "$cluster/node1" || skip_all "no image can be mounted here"
mount -t tmpfs -o size=512M none "$cluster/node2"
mount -t overlay -o "lowerdir=$work/lower,upperdir=$work/upper,workdir=$work/overlay" none "$cluster/node3"
ln -s "$work/node1.log" "$cluster/node1/coordd.log" # not on the disk that is frozen
cluster_up 3 --ttl $((5 * SLOW))s

# All three nodes are killed in each round, so committed messages survive only if the file systems have kept them.
each_node_comes_back_with_what_was_committed() {
	local i line pid
	local -a pids

	for i in 1 2 3; do
		echo "of round $i" >"$(queue 1 kept)"
		seq 1000 >"$(queue "$i" kept)"
		pids=("$(node_pid 1)" "$(node_pid 2)" "$(node_pid 3)")
		kill -KILL "${pids[@]}"
		for pid in "${pids[@]}"; do
			wait_until 5 is_gone "$pid" # else `up` takes it for running
		done
		mc up
	done
	cat "$(queue 2 kept)@drain" >"$work/drained"
	for i in 1 2 3; do
		echo "of round $i"
		seq 1000
	done >"$work/pushed"
	cmp "$work/drained" "$work/pushed"
	for i in 1 2 3; do
		line=$(stat -f -c %T "$cluster/node$i")
		note "node $i on $line"
	done
}

can_spare_no_voter() { curl -s --unix-socket "$(socket_of "$1")" http://localhost/readyz | grep not_ready; } # NODE

# A store to a mapped file waits while its file system is frozen. A lock that is delegated needs no write to the log.
a_frozen_disk_does_not_block_the_node() {
	local job

	flock "$(lock 1 frozen)" true
	flock "$(lock 1 frozen)" true
	fsfreeze -f "$cluster/node1"
	(flock "$(lock 1 frozen)" true && ctl lock run leased -- true && ctl queue push pushed job && cat "$cluster/mnt1/status/raft" && : >"$work/answered") &
	job=$!
	comes_true $((3000 * SLOW)) test -e "$work/answered" || job=""
	can_spare_no_voter 2 || job=""
	(
		appears 2 disk_hangs 'disk: on node 1, the disk with the data hangs'
	) || job=""
	fsfreeze -u "$cluster/node1"
	[ -n "$job" ] || fail "the node has waited for its disk, or the status or /readyz does not report it"
	wait "$job"
	goes 2 disk_hangs
	wait_until 20 report_on "$cluster/node2" readyz
}

mc_inodes() { "$SOURCE/mount-cluster.sh" "$1" --dir "$work/inodes" "${@:2}"; }

# A tmpfs with nr_inodes=0 has no limit, and reports 0 free inodes, as btrfs does.
a_disk_without_a_free_inode_is_full() {
	local disk=$work/inodes/node1 other=$work/inodes/node2

	mkdir -p "$disk" "$other"
	mount -t tmpfs -o nr_inodes=200 none "$disk"
	mount -t tmpfs -o nr_inodes=0 none "$other"
	mc_inodes up -n 3 --port $((port + 8)) --http-port $((port + 24))
	expect_failure touch "$disk"/ballast{1..200}
	appears "$other" disk_full 'disk: on node 1, .* is full.*: no inode is free'
	expect_failure report_on "$other" readyz
	rm "$disk"/ballast*
	goes "$other" disk_full
	mc_inodes down
	wait_until 5 umount "$disk"
	wait_until 5 umount "$other"
}

mc_ext4() { "$SOURCE/mount-cluster.sh" "$1" --dir "$work/ext4" "${@:2}"; }

# On a full disk, a node takes a write that does not end for one that waits for room. So only the leader can tell.
# A frozen xfs is never full, because it gives up its reserve.
a_full_disk_that_freezes_stores_nothing() {
	local disk=$work/ext4/node1 other=$work/ext4/node2 rc=0

	mkdir -p "$disk"
	truncate -s 256M "$work/ext4.image"
	mkfs.ext4 -q -m 0 "$work/ext4.image"
	mount -o loop "$work/ext4.image" "$disk"
	rmdir "$disk/lost+found"
	ln -s "$work/ext4.log" "$disk/coordd.log"
	mc_ext4 up -n 3 --port $((port + 8)) --http-port $((port + 24))
	expect_failure cp /dev/zero "$disk/ballast"
	sync -f "$disk"
	cp /dev/zero "$disk/rest" || true # it may be full already
	wait_until 20 reports "$other" disk_full 'disk: on node 1, '
	fsfreeze -f "$disk"
	(
		coordctl --socket "$other/http.sock" queue push pushed job || exit
		appears "$other" not_storing 'node 1: runs, but has stored nothing'
	) || rc=$?
	fsfreeze -u "$disk"
	rm -f "$disk/ballast" "$disk/rest"
	[ "$rc" = 0 ] || fail "the status does not report it"
	goes "$other" not_storing
	mc_ext4 down
	wait_until 5 umount "$disk"
}

mc2() { "$SOURCE/mount-cluster.sh" "$1" --dir "$work/btrfs" "${@:2}"; }

# Three segments of the log, and the reserve: a node makes them after it has started.
has_its_files() { [ "$(du -sm "$work/btrfs/node1" | cut -f1)" -ge 80 ]; }

# A copy-on-write file system needs new space even for writes into blocks that the log has reserved.
a_node_on_a_full_btrfs_goes_on() {
	grep -q btrfs /proc/filesystems || skip "the kernel has no btrfs"
	mkdir "$work/btrfs"
	truncate -s 300M "$work/btrfs.image"
	mkfs.btrfs -q "$work/btrfs.image"
	mount -o loop "$work/btrfs.image" "$work/btrfs"
	mc2 up -n 1 --port $((port + 8)) --http-port $((port + 24))
	wait_until 30 has_its_files
	cat /dev/zero >"$work/btrfs/ballast" || true # until the disk is full
	sync -f "$work/btrfs" || true
	seq 2000 >"$work/btrfs/mnt1/queues/kept"
	within 20000 flock -w $((20 * SLOW)) "$work/btrfs/mnt1/locks/kept" true
	rm "$work/btrfs/ballast"
	mc2 down
	wait_until 5 umount "$work/btrfs" # the end of a process may still hold it
}

the_file_systems_are_left_by_all() {
	local i

	mc down
	logs_are_clean
	for i in 1 2 3; do
		wait_until 5 umount "$cluster/node$i"
	done
}

run_cases \
	each_node_comes_back_with_what_was_committed \
	a_frozen_disk_does_not_block_the_node \
	a_disk_without_a_free_inode_is_full \
	a_full_disk_that_freezes_stores_nothing \
	a_node_on_a_full_btrfs_goes_on \
	the_file_systems_are_left_by_all
