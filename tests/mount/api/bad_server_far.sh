#!/usr/bin/env bash
# bad_server_far.sh - the table of bad_server_near.sh, on a link with a round trip of 600 ms.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/bad_server.sh
. "$SOURCE/tests/lib/bad_server.sh"

[ -c /dev/net/tun ] || skip_all "no /dev/net/tun"
run_table far:{stopped,killed,powered_off,hung,slow,cut_off,without_the_token}
