#!/usr/bin/env bash
# package.sh - builds the Debian package of these sources, with their uncommitted changes, for the system on which it runs.

set -euo pipefail
umask 022
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=etc/cluster/deps.sh
. etc/cluster/deps.sh

OUT=build-package

usage() {
	cat <<-END
		usage: etc/package.sh

		Builds $OUT/coordfs_VERSION_ARCHITECTURE.deb, for machines with the same system as this one.
		First it installs the packages that the build lacks, for which it needs root or sudo.
	END
}

die() {
	echo "package.sh: $*" >&2
	exit 1
}

case $* in
"") ;;
-h | --help) usage && exit ;;
*) usage >&2 && exit 2 ;;
esac
deps_have_apt || die "this system has no apt, so it cannot build a Debian package: docs/guide/install.md has the other ways"
deps_install build-essential debhelper "${DEPS_BUILD[@]}"

# dpkg-buildpackage writes into the sources and into the directory above them, so it gets a copy.
mkdir -p "$OUT"
work=$(mktemp -d "${TMPDIR:-/var/tmp}/coordfs-package.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir "$work/source"
tar -c --exclude='./build*' --exclude=./cluster --exclude=./.git --one-file-system . | tar -C "$work/source" -x
[ ! -e .git ] || ln -s "$PWD/.git" "$work/source/.git" # for the commit in --version
(cd "$work/source" && dpkg-buildpackage -b -us -uc) >&2 || die "the build has failed, see above"

rm -f "$OUT"/coordfs_*.deb
mv "$work"/coordfs_*.deb "$OUT/"
echo "Copy this file to each machine, and run there as root: apt-get install -y ./coordfs_*.deb" >&2
echo "$OUT"/coordfs_*.deb
