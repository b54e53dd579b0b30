#!/usr/bin/env bash
# debian_kernel.sh - runs the tests that depend most on the kernel's version under Debian's kernel package, in QEMU.
# `tests/run.sh kernel` runs all tests of locks, queues, values and takeover there.
# blocked_programs runs under a pinned kernel, which holds exec_update_lock while execve(2) closes files. Later ones do not.

set -euo pipefail

PINNED=linux-image-6.1.0-53-amd64 # 6.1.187

cd "$(dirname "$0")/../../.."

if [ "${1:-}" = inside ]; then
	failed=0
	COORDFS_CASES=the_readme_works tests/mount/tools/readme_tour.sh || failed=1
	COORDFS_CASES=loses_no_job COORDFS_EXITS=3 tests/mount/queues/queue_exits.sh || failed=1
	COORDFS_CASES=is_one_inode COORDFS_INODES=descriptors_that_stay_open_read_whole_values tests/mount/cache/cache_basic.sh || failed=1
	tests/mount/cluster/one_processor.sh || failed=1
	exit "$failed"
fi
if [ "$(dpkg --print-architecture)" != amd64 ]; then
	echo "skip debian_kernel: the virtual machine runs only programs for amd64"
	exit 0
fi

in_machine() { # LABEL COMMAND...
	COORDFS_SLOW=4 COORDFS_CASE_S=1500 tests/kernel/vm.sh "${@:2}" | sed -E "s/^(ok|not ok|skip) /&$1, /"
}

failed=0
in_machine "Debian's kernel" tests/mount/cluster/debian_kernel.sh inside || failed=1
if [ -d "${COORDFS_BUILD:-build}/kernel/$PINNED" ] || apt-get -qq --print-uris download "$PINNED" 2>/dev/null | grep -q .; then
	COORDFS_KERNEL=$PINNED in_machine "Linux 6.1.187" tests/mount/cluster/blocked_programs.sh || failed=1
else
	echo "skip debian_kernel:blocked programs under Linux 6.1.187: apt no longer has $PINNED"
fi
exit "$failed"
