#!/usr/bin/env bash
# older_data.sh - the cases of released_data.sh, with the data of all releases before the last one.

# shellcheck source=tests/mount/cluster/released_data.sh
. "$(dirname "$0")/released_data.sh"
