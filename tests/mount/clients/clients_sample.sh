#!/usr/bin/env bash
# clients_sample.sh - runs tests of locks, queues and values with their mounts on clients. For all of them:
#
#   for folder in locks queues cache programs; do COORDFS_ON_CLIENTS=1 tests/run.sh mount $folder; done

set -euo pipefail

rc=0
for name in locks/lock_value_xattr queues/queue_basic cache/cache_durability; do
	COORDFS_ON_CLIENTS=1 "$(dirname "$0")/../$name.sh" | sed -u -E 's/^(ok|not ok|skip) /&clients_/' || rc=1
done
exit $rc
