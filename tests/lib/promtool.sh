# shellcheck shell=bash
# promtool.sh - the checker of Prometheus, for a test that has sourced cluster.sh.
# shellcheck disable=SC2154 # variables of cluster.sh

# Puts promtool on PATH, or skips the case. Debian 12 has it in the package `prometheus`, which is not installed, as it would start
# a server. The build directory keeps it for the next run.
need_promtool() {
	PATH=$PATH:$BUILD
	! command -v promtool || return 0
	(cd "$work" && timeout $((60 * SLOW)) sh -c 'apt-get download promtool || apt-get download prometheus') ||
		skip "no promtool, and no package to take it from"
	dpkg --fsys-tarfile "$work"/prom*.deb | tar -x -O ./usr/bin/promtool >"$BUILD/promtool.$$"
	chmod +x "$BUILD/promtool.$$"
	mv "$BUILD/promtool.$$" "$BUILD/promtool" # another test may look for it now
}
