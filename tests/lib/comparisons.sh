# shellcheck shell=bash
# comparisons.sh - verbs for servers that compare their data, for mount tests that have sourced cluster.sh.
# shellcheck disable=SC2154 # variables of cluster.sh

log_of() { echo "$cluster/node$1/coordd.log"; } # NODE

# equal_passes NODE: how often the node has compared all of its data, and has found it equal.
equal_passes() { matching_lines -cE ' state\.compared slices=([0-9]+) compared=\1 odd=0' "$(log_of "$1")"; }

has_equal_passes() { [ "$(equal_passes "$1")" -ge "$2" ]; } # NODE COUNT

# finds_all_equal NODE: waits for two passes, as the first one may be under way.
finds_all_equal() { wait_until 20 has_equal_passes "$1" $(($(equal_passes "$1") + 2)); }

has_snapshot() { [ "$(raft "$1" .snapshot)" -gt 0 ]; } # NODE

has_backlog_files() { [ -n "$(ls "$cluster/node$1/backlog")" ]; } # NODE
