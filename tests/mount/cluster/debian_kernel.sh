#!/usr/bin/env bash
# debian_kernel.sh - runs the tests that depend most on the kernel's version under Debian's kernel package, in QEMU.
# `tests/run.sh kernel` runs all tests of locks, queues, values and takeover there.

set -euo pipefail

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
COORDFS_SLOW=4 COORDFS_CASE_S=1500 tests/kernel/vm.sh tests/mount/cluster/debian_kernel.sh inside | sed -E "s/^(ok|not ok|skip) /&Debian's kernel, /"
