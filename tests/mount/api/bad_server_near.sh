#!/usr/bin/env bash
# bad_server_near.sh - coordctl outlives one bad server: each command, kind of address and fault.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/bad_server.sh
. "$SOURCE/tests/lib/bad_server.sh"

run_table near:{stopped,killed,powered_off,hung,slow,cut_off,without_the_token}
