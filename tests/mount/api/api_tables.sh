#!/usr/bin/env bash
# api_tables.sh - the documents agree with the tables of fields and settings, and each way in has the limits of the rows.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

check() { "$BUILD/tests/mount/mount_tables" | python3 "$SOURCE/tests/mount/api/api_tables.py" "$1" "127.0.0.1:$((port + 16))" "$(! has_mounts || mnt 1)"; }

the_generated_parts_are_current() { python3 "$SOURCE/api/pages/describe.py" "$BUILD" --check; }
openapi_has_the_rows() { check openapi; }
the_manual_has_the_rows() { check manual; }
a_wrong_request_changes_nothing() { check refusals; }
each_way_in_has_the_limits_of_the_rows() { check limits; }
defaults_and_empty_lists_change_no_request() { "$BUILD/tests/mount/mount_tables" | python3 "$SOURCE/tests/mount/api/api_defaults.py" "127.0.0.1:$((port + 16))"; }

cluster_up 1
run_cases \
	the_generated_parts_are_current \
	openapi_has_the_rows \
	the_manual_has_the_rows \
	a_wrong_request_changes_nothing \
	defaults_and_empty_lists_change_no_request \
	each_way_in_has_the_limits_of_the_rows
