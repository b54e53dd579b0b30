#!/usr/bin/env bash
# store_cache.sh - runs the tests of values with their bytes in Redis, with fewer repetitions.
#
#   COORDFS_VALUES see cache_basic.sh, cache_small.sh (default 10)
#   COORDFS_STORE  redis (default), or redis://HOST:PORT[,HOST:PORT...]: a running server or Redis Cluster

set -euo pipefail

if ! command -v redis-server >/dev/null; then
	echo "skip store_cache: no redis-server"
	exit 0
fi
export COORDFS_STORE_INLINE=0 # few of their bytes would go to Redis otherwise
rc=0
for name in cache_basic cache_small cache_durability cache_options; do
	COORDFS_VALUES=${COORDFS_VALUES:-10} COORDFS_STORE=${COORDFS_STORE:-redis} "$(dirname "$0")/../cache/$name.sh" | sed -u -E 's/^(ok|not ok|skip) /&store_/' || rc=1
done
exit $rc
