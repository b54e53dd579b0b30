#!/usr/bin/env bash
# store_queues.sh - runs the tests of queues with their messages in Redis.
#
#   COORDFS_STORE  redis (default), or redis://HOST:PORT[,HOST:PORT...]: a running server or Redis Cluster

set -euo pipefail

if ! command -v redis-server >/dev/null; then
	echo "skip store_queues: no redis-server"
	exit 0
fi
export COORDFS_STORE_INLINE=0 # few of their bytes would go to Redis otherwise
rc=0
for name in queue_basic queue_failover queue_jobs queue_batches queue_ack; do
	COORDFS_STORE=${COORDFS_STORE:-redis} "$(dirname "$0")/../queues/$name.sh" | sed -u -E 's/^(ok|not ok|skip) /&store_/' || rc=1
done
exit $rc
