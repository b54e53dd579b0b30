#!/usr/bin/env bash
# build.sh [DIR] - installs the missing Debian packages, builds the manual as a site in DIR (default: build-site), and checks its links.

set -euo pipefail

top=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../..
# shellcheck source=etc/cluster/deps.sh
. "$top/etc/cluster/deps.sh"

if [ $# -gt 1 ] || [[ ${1:-} == -* ]]; then
	echo "usage: etc/site/build.sh [DIR]" >&2
	exit 2
fi
out=$(realpath -m "${1:-$top/build-site}")

deps_install python3 "${DEPS_SITE[@]}"
python3 -B "$top/etc/site/build.py" "$out"
echo "The site is in $out. To read it: python3 -m http.server --bind 127.0.0.1 --directory ${out@Q}"
