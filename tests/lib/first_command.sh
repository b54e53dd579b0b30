#!/usr/bin/env bash
# first_command.sh COMMAND... - does what a new user does: runs this call of mount-cluster.sh, and pastes the commands that it
# prints. It checks their results, and stops the cluster. The tests run it in containers.

set -euo pipefail

said=$(mktemp)
"$@" | tee "$said"
commands=$(sed -n '/^Try next/,$ s/^  //p' "$said")
sh -exc "$commands" | tee "$said"

set -x
if [[ $commands == *flock* ]]; then
	[ "$(head -n 2 "$said")" = $'mine\nmine now' ]
else
	[ "$(head -n 3 "$said")" = $'mine\npaint\n100' ]
fi
[ "$(grep -c -E '^[123] +[0-9]+ +running ' "$said")" = 3 ]
grep 'node 3 has the lock' "$said"
"$@" down
