# shellcheck shell=bash
# redis.sh - verbs for the single Redis that cluster_up starts, for mount tests that have sourced cluster.sh.
# shellcheck disable=SC2154 # variables of cluster.sh

redis() { redis-cli -h 127.0.0.1 -p $((port - 1)) "$@"; }

redis_pid() { cat "$cluster/redis/pid"; }

keys_are() { [ "$(redis dbsize)" = "$1" ]; } # COUNT

all_reach_redis() { [ "$(grep -h '^coordfs_store_fault ' "$cluster"/mnt[0-9]/status/metrics | sort -u)" = 'coordfs_store_fault 0' ]; }

# parts_are COUNT: does Redis have so many messages and pieces of values?
parts_are() { [ "$(redis --scan | sort -u | sed 's/^/hlen /' | redis | awk '{ n += $1 } END { print n + 0 }')" = "$1" ]; }
