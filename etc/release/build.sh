#!/usr/bin/env bash
# build.sh source | archive [ARCHITECTURE] | DEBIAN ARCHITECTURE | image | sums - makes downloads of the current commit, in build-release/.
#
#   source             the tarball of the sources
#   archive            only the archive and the list of its components; for this machine, or for amd64 or arm64
#   12|13 amd64|arm64  the package for this release of Debian, and its symbols. For 12 also the archive, which has the
#                      same programs, its list, and the sources of its LGPL libraries
#   image              the container image for this machine's architecture, as a file for `docker load`
#   sums               SHA256SUMS, of all that is there
#
# Each package is built in a new minimal system, with a cross compiler for another architecture. mmdebstrap makes that
# system from its default mirrors, and needs root or user namespaces. DEB_BUILD_OPTIONS is passed on.

set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.."

declare -A SUITES=([12]=bookworm [13]=trixie)
out=$PWD/build-release
version=$(git show HEAD:meson.build | sed -n "s/^  version: '\(.*\)',/\1/p")

die() {
	echo "build.sh: $*" >&2
	exit 1
}

# The version comes from the commit, and not from the working tree, which may have changes.
make_source() {
	local name

	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	git archive HEAD meson.build etc/version.sh | tar -C "$work" -x
	name=coordfs-$("$work/etc/version.sh")
	git archive --prefix="$name/" -o "$out/$name.tar.gz" HEAD
}

# A tag cannot contain "+", and the chart asks for the plain number. Only the image of a release is published.
make_image() {
	git archive HEAD | docker build --network host -f docker/Dockerfile.node -t "coordfs-node:$version" \
		--label org.opencontainers.image.version="$version" --label org.opencontainers.image.revision="$(git rev-parse HEAD)" -
	docker save "coordfs-node:$version" | gzip >"$out/coordfs-$version-image-$(uname -m).tar.gz"
}

make_sums() { (cd "$out" && sha256sum coordfs* >SHA256SUMS); }

build_inside() { # DEBIAN ARCHITECTURE archive|package|both
	local suite=${SUITES[$1]} explorer

	command -v mmdebstrap >/dev/null || die "mmdebstrap is missing: apt-get install mmdebstrap"
	command -v npm >/dev/null || die "npm is missing, which downloads the API explorer: apt-get install npm"
	work=$(mktemp -d "${TMPDIR:-/var/tmp}/coordfs-release.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	chmod a+rx "$work"
	git archive --prefix=source/ HEAD | tar -C "$work" -x
	explorer=$(sed -n 's/^VERSION=//p' "$work/source/api/pages/explorer.sh")
	(cd "$work" && mv "$(npm pack --silent "swagger-ui-dist@$explorer")" swagger-ui.tgz)
	# shellcheck disable=SC2016 # mmdebstrap gives the root as $1
	mmdebstrap --variant=apt --format=null --architectures="$(printf '%s\n' "$(dpkg --print-architecture)" "$2" | uniq | paste -sd ,)" \
		--dpkgopt=force-unsafe-io --aptopt='Acquire::Languages "none"' \
		--customize-hook='mkdir "$1/release"' --customize-hook="sync-in $work /release" \
		--customize-hook="chroot \"\$1\" /release/source/etc/release/inside.sh $2 $3" \
		--customize-hook="sync-out /release/out $out" \
		"$suite" -
}

mkdir -p "$out"
case $* in
source) make_source ;;
image) make_image ;;
sums) make_sums ;;
archive | archive\ amd64 | archive\ arm64) build_inside 12 "${2:-$(dpkg --print-architecture)}" archive ;;
12\ amd64 | 12\ arm64) build_inside 12 "$2" both ;;
13\ amd64 | 13\ arm64) build_inside 13 "$2" package ;;
*) die "usage: etc/release/build.sh source | archive [amd64|arm64] | 12|13 amd64|arm64 | image | sums" ;;
esac
