#!/usr/bin/env bash
# store_more_replicas.sh - store_replicas.sh with one replica, and with three.

set -o pipefail
rc=0
for count in 1 3; do
	COORDFS_REPLICAS=$count "$(dirname "$0")/store_replicas.sh" |
		sed -u -E "s/^(ok|not ok|skip) store_replicas:/\1 store_more_replicas: $count,/" || rc=1
done
exit $rc
