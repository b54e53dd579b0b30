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

RELEASE=8898229b62c46f9f18289a66764034380d45c15a # 0.7.0
source=$(realpath -m "${COORDFS_BUILD:-build}/release-$RELEASE")

# Builds without optimisation, to save time. Its folder has no .git, so git must not look for one above it.
build_release() {
	rm -rf "$source" && mkdir "$source" &&
		git archive "$RELEASE" | tar -C "$source" -x &&
		GIT_CEILING_DIRECTORIES=${source%/*} meson setup "$source/build" "$source" --buildtype=plain -Dtests=false &&
		GIT_CEILING_DIRECTORIES=${source%/*} nice ninja -C "$source/build" -j 2 coordd coordctl &&
		touch "$source/is-built"
}

exec 9<"${source%/*}"
flock 9 # upgrade_leased.sh may be building it
if [ -z "${COORDFS_OLDER:-}" ] && [ ! -e "$source/is-built" ]; then
	if ! git cat-file -e "$RELEASE^{tree}" 2>/dev/null; then
		echo "skip upgrade: these sources lack the history with the last release; in a shallow clone, run git fetch --unshallow"
		exit 0
	fi
	if ! said=$(build_release 2>&1); then
		tail -n 40 <<<"$said" | sed 's/^/  /'
		echo "not ok upgrade: the last release is built"
		exit 1
	fi
fi
exec 9<&-
[ $# != 0 ] || set -- cluster/restart_mounted cluster/upgrade/mixed cluster/upgrade/moves cluster/upgrade/compare cluster/upgrade/cron cluster/upgrade/store cluster/upgrade/protect cluster/restart_refused api/api_tokens inotify/inotify_kills
for test; do
	COORDFS_OLDER=${COORDFS_OLDER:-$source/build} "tests/mount/$test.sh" | sed -u -E "s/^(ok|not ok|skip) ${test##*/}/\1 upgrade/"
done
