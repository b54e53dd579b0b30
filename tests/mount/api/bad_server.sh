#!/usr/bin/env bash
# bad_server.sh - coordctl outlives one bad server: the rows of the table that CI has time for.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/bad_server.sh
. "$SOURCE/tests/lib/bad_server.sh"

COMMANDS=(lock_run standby busy_worker value_run watch)
KINDS=(list name nginx)
run_table near:{powered_off,cut_off,without_the_token}
