#!/usr/bin/env bash
# narrowings.sh - a narrowed token keeps exactly what it still allows. narrowings.py has the table.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

(umask 077 && echo read the-token-that-stays >"$work/tokens")
cluster_up 1 --ttl $((10 * SLOW))s --http-token "$work/tokens"

narrow() { python3 "$SOURCE/tests/mount/api/narrowings.py" "$1" "$work" "$port" $((10 * SLOW)); } # WAY

by_an_edit_of_the_file() { narrow file; }

by_a_new_token_of_the_cluster() { narrow cluster; }

by_a_token_of_the_cluster_for_one_of_the_file() { narrow moved; }

by_a_new_client_token() { narrow client; }

run_cases \
	by_an_edit_of_the_file \
	by_a_new_token_of_the_cluster \
	by_a_token_of_the_cluster_for_one_of_the_file \
	by_a_new_client_token
