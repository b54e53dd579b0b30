#!/usr/bin/env bash
# upgrade.sh - three servers and two clients of the last release are upgraded under load, and lose no lock and no job.
#
# The release is built once, from the history of git, in the build directory. restart_mounted.sh has that case. upgrade/ has
# those in which machines of both releases work together, and in which each release takes the mount of the other over.
# Arguments replace the list of these tests.
#
#   COORDFS_OLDER  a build directory to upgrade from, instead of that one

set -euo pipefail

cd "$(dirname "$0")/../../.."

# shellcheck source=tests/lib/last_release.sh
. tests/lib/last_release.sh

if older=$(last_release "${COORDFS_BUILD:-build}"); then
	export COORDFS_OLDER=$older
elif [ $? = 2 ]; then
	echo "skip upgrade: these sources lack the history with the last release; in a shallow clone, run git fetch --unshallow"
	exit 0
else
	echo "not ok upgrade: the last release is built"
	exit 1
fi
[ $# != 0 ] || set -- cluster/restart_mounted cluster/upgrade/mixed cluster/upgrade/moves cluster/upgrade/compare cluster/upgrade/cron cluster/upgrade/store cluster/restart_refused api/api_tokens inotify/inotify_kills
for test; do
	"tests/mount/$test.sh" | sed -u -E "s/^(ok|not ok|skip) ${test##*/}/\1 upgrade/"
done
