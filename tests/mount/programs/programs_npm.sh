#!/usr/bin/env bash
# programs_npm.sh - npm's package proper-lockfile takes locks in locks/, and its own tests pass.
#
# The package locks FILE with mkdir FILE.lock, and updates the directory's time as long as it holds the lock. If the
# time is too old, another process removes the lock and takes it.
#
# Its tests create files, links and directories beside the locks. So they run in a tree of splitfs.c, where these are
# local, and only names that end in .lock are locks of a node. The package on npm has no tests, but Debian's source
# package does. They sleep most of the time, so they run in parallel, with a copy of the package for each node.
#
#   COORDFS_SUITES  the test files to run (default all)

# On clients, cluster.sh moves the test to a network that reaches no registry.
if [ -n "${COORDFS_ON_CLIENTS:-}" ] && [ -z "${COORDFS_NETWORK_OF:-}" ]; then
	COORDFS_ON_CLIENTS='' "$0" --install-only || exit
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"

need_npm

ROUNDS=20
AS_OF=2027-01-08 # ignore newer packages, so that their releases cannot break this test
packages=$BUILD/proper-lockfile
read -r -a suites <<<"${COORDFS_SUITES:-lock misc unlock check release sync}"

# Installs the packages in the build directory, from npm's configured registry.
install_packages() {
	local said=$packages/npm.log

	mkdir -p "$packages"
	cmp -s "$SOURCE/tests/mount/programs/proper-lockfile/package.json" "$packages/done" && return
	cp "$SOURCE/tests/mount/programs/proper-lockfile/package.json" "$packages/"
	if ! (cd "$packages" && timeout $((300 * SLOW)) npm install --before="$AS_OF" --ignore-scripts --no-audit \
		--no-fund --no-package-lock >"$said" 2>&1); then
		tail -n 20 "$said"
		echo "npm could not install what $packages/package.json asks for: is its registry in reach?"
		return 1
	fi
	cp "$packages/package.json" "$packages/done"
}

# Downloads Debian's source package, without changing the system's apt settings.
fetch_source() {
	local said=$packages/apt.log

	[ -e "$packages"/source/package.json ] && return
	mkdir -p "$packages"/apt/{lists,cache}/partial "$packages/source"
	[ -n "$(deps_debian_sources)" ] || apt-get -qq update # the lists tell which sources are Debian's
	deps_debian_sources >"$packages/apt/sources"
	cat >"$packages/apt/settings" <<-TEXT
		Dir::Etc::SourceList "$packages/apt/sources";
		Dir::Etc::SourceParts "-";
		Dir::State::Lists "$packages/apt/lists";
		Dir::Cache "$packages/apt/cache";
		APT::Sandbox::User "root";
		Acquire::Retries "3";
	TEXT
	if ! (cd "$packages/apt" && export APT_CONFIG="$packages/apt/settings" && apt-get -qq update &&
		apt-get -qq source --download-only --tar-only node-proper-lockfile) >"$said" 2>&1 ||
		! tar -xf "$packages"/apt/node-proper-lockfile_*.orig.tar.* -C "$packages/source" \
			--strip-components=1; then
		tail -n 20 "$said"
		echo "apt could not get the source of node-proper-lockfile: is Debian's mirror in reach?"
		return 1
	fi
}

not_installed() {
	sed 's/^/  /' "$work/install.log"
	echo "not ok $NAME: $1"
	exit 1
}

{ install_packages && fetch_source; } >"$work/install.log" 2>&1 ||
	not_installed "proper-lockfile and its tests are there"
[ "${1:-}" != --install-only ] || exit 0

cluster_up 3

# Does jest report only failures of tests that expect something within a second or two? A busy machine may be too slow.
only_late() { # OUTPUT
	awk '/●/ { any = 1; if (!/stale|update|compromised|several times/) other = 1 } END { exit !any || other }' "$1"
}

# suite NODE TEST...: runs these test files of proper-lockfile on a copy that uses this node's locks.
suite() {
	local node=$1 copy=$cluster/split$1/copy$1 said=$work/suite$1 tries=1 rc
	shift

	until (cd "$copy" && CI=1 timeout $((150 * SLOW)) node_modules/.bin/jest --env node --runInBand \
		--testTimeout $((5000 * SLOW)) --cacheDirectory "$work/jest$node" "${@/%/.test.js}") >"$said" 2>&1; do
		rc=$?
		if ! only_late "$said" || [ $((tries++)) = 3 ]; then
			fail "jest $*: exit status $rc, $(cat "$said")"
		fi
	done
	grep "^Tests:" "$said"
}

# Checks that the tests really take locks of the cluster.
locks_of_a_suite_are_there() {
	[ "$(jq '[.locks[].name | select(test("^copy[0-9]%test%tmp%foo.lock$"))] | length' \
		"$cluster/mnt1/status/locks")" -gt 0 ]
}

its_own_tests_pass() {
	local node pid
	local -a pids=()

	for node in 1 2 3; do
		mkdir -p "$work/data/copy$node" "$cluster/split$node"
		cp -r "$packages"/source/{index.js,lib,test,package.json} "$work/data/copy$node/"
		ln -s "$packages/node_modules" "$work/data/copy$node/node_modules"
		"$TOOLS/mount_splitfs" "$work/data" "$cluster/mnt$node/locks" '*.lock' "$cluster/split$node"
	done
	for node in 1 2; do
		suite $node "${suites[node - 1]}" &
		pids+=($!)
	done
	suite 3 "${suites[@]:2}" &
	pids+=($!)
	wait_until 30 locks_of_a_suite_are_there
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
	for node in 1 2 3; do
		note "$(grep '^Tests:' "$work/suite$node")"
		umount "$cluster/split$node"
	done
	wait_until 5 has_no_locks 1
}

# For the file `turns`, the lock is locks/turns.lock.
it_counts_on_three_nodes() {
	local node pid
	local -a pids=()

	echo 0 >"$work/number"
	for node in 1 2 3; do
		NODE_PATH=$packages/node_modules timeout $((60 * SLOW)) \
			node "$SOURCE/tests/mount/programs/proper-lockfile/turns.js" \
			"$(lock $node turns)" "$work/number" $ROUNDS &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
	expect_equal $((3 * ROUNDS)) "$(cat "$work/number")" "what was counted"
	wait_until 5 has_no_locks 1
}

splits_down() {
	local node

	for node in 1 2 3; do
		umount -l "$cluster/split$node" 2>/dev/null || true # it may not be mounted
	done
	cleanup
}
trap splits_down EXIT

run_cases it_counts_on_three_nodes its_own_tests_pass
