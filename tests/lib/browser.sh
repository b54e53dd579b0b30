# shellcheck shell=bash
# browser.sh - provides Chromium and Playwright to a script that has sourced cluster.sh. Source it before cluster_up: it
# runs the script anew, in a network namespace of its own.

# shellcheck disable=SC2154 # work is of cluster.sh
packages=$BUILD/dashboard-test
CHROMIUM=$(command -v chromium || true)
export CHROMIUM

[ -n "$CHROMIUM" ] || skip_all "no chromium"
need_npm
if ! cmp -s "$SOURCE/tests/mount/api/dashboard/package.json" "$packages/package.json"; then
	rm -rf "$packages"
	mkdir -p "$packages.new"
	cp "$SOURCE/tests/mount/api/dashboard/package.json" "$packages.new/"
	(cd "$packages.new" && timeout 300 npm install --ignore-scripts --no-audit --no-fund --no-package-lock) \
		>"$work/npm.log" 2>&1 || skip_all "npm cannot get the packages: $(tail -n 1 "$work/npm.log")"
	mv "$packages.new" "$packages"
fi

# Chromium aborts its requests when an interface comes or goes, as with each container that another test starts.
if [ -z "${COORDFS_OWN_NETWORK:-}" ] && unshare -n ip link set lo up 2>/dev/null; then
	cleanup
	COORDFS_OWN_NETWORK=1 exec unshare -n "$0" "$@"
fi
[ -z "${COORDFS_OWN_NETWORK:-}" ] || ip link set lo up

browse() { NODE_PATH=$packages/node_modules timeout $((120 * SLOW)) node "$@"; } # SCRIPT ARGUMENT...
