#!/usr/bin/env bash
# sources.sh NAME.tar.gz - writes NAME.sources.tar, with the source packages of the archive's libraries whose licence files
# name the LGPL. Run it soon after archive.sh, on the same system: Debian's mirrors drop a version that has been replaced.

set -euo pipefail
shopt -s inherit_errexit
umask 022
export LC_ALL=C
# shellcheck source=etc/cluster/deps.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../cluster/deps.sh"

die() {
	echo "sources.sh: $*" >&2
	exit 1
}

[[ $# = 1 && $1 == *.tar.gz ]] || die "usage: etc/release/sources.sh ARCHIVE.tar.gz"
name=$(basename "$1" .tar.gz)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
licenses=$work/$name/share/doc/coordfs/licenses
sources=$work/$name.sources

# Prints SOURCE=VERSION for each such library.
lgpl_sources() {
	local package source

	sed '1,/^FILE PACKAGE /d' "$licenses/SOURCES" | while read -r _ package source _; do
		if grep -q -i -E 'LGPL|(Lesser|Library) General' "$licenses/$package"; then
			echo "$source"
		fi
	done | sort -u
}

# apt gets lists of its own, so that the system's settings stay as they are.
own_apt() {
	apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$work/lists" \
		-o Dir::Cache="$work/cache" -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 "$@"
}

tar -C "$work" -xf "$1" "$name/share/doc/coordfs/licenses"
mkdir -p "$work"/{lists,cache}/partial "$sources"
deps_debian_sources >"$work/sources.list"
[ -s "$work/sources.list" ] || die "apt knows no mirror of Debian: run apt-get update"
wanted=$(lgpl_sources)
own_apt update
for source in $wanted; do
	(cd "$sources" && own_apt source --only-source --download-only "$source" >/dev/null) ||
		die "cannot download the sources of $source: upgrade this system, and make the archive again"
done
cat >"$sources/README" <<END
These are Debian's source packages of the libraries in $name.tar.gz whose licence files
name the GNU LGPL. "dpkg-source -x FILE.dsc" unpacks one and applies Debian's changes, and "dpkg-buildpackage -b"
builds it.

$wanted
END
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -cf "${1%.tar.gz}.sources.tar" "$name.sources"
