#!/usr/bin/env bash
# release.sh VERSION - makes a release of the current commit: sets the version, updates the changelogs, commits, tags,
# and builds the sources' tarball, the archives and the Debian packages in build-release/. It pushes nothing.

set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."

die() {
	echo "release.sh: $*" >&2
	exit 1
}

[[ ${1:-} =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || die "usage: etc/release.sh VERSION, such as 1.2.0"
version=$1
[ -z "$(git status --porcelain)" ] || die "there are changes that are not committed: commit or stash them first"
! git rev-parse -q --verify "refs/tags/v$version" >/dev/null || die "there is a tag v$version already"
grep -qx "## Unreleased" CHANGELOG.md || die "CHANGELOG.md has no section \"## Unreleased\": write what is new there"
etc/release/changelog.py
command -v mmdebstrap >/dev/null || die "mmdebstrap is missing: apt-get install mmdebstrap"
command -v npm >/dev/null || die "npm is missing, which downloads the API explorer: apt-get install npm"

sed -i "0,/^  version: '.*',/s//  version: '$version',/" meson.build
sed -i "0,/^    \"version\": \".*\",/s//    \"version\": \"$version\",/" api/pages/openapi.json
sed -i -E "s/^(version|appVersion): .*/\1: $version/" etc/kubernetes/chart/Chart.yaml
sed -i "s/^## Unreleased\$/## $version/" CHANGELOG.md
etc/release/changelog.py --seal
{
	printf 'coordfs (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md.\n\n' "$version"
	printf ' -- The coordfs authors <coordfs@example.org>  %s\n\n' "$(date -R)"
	cat debian/changelog
} >debian/changelog.new
mv debian/changelog.new debian/changelog
git commit -qam "release: $version" # etc/version.sh knows a release by this subject

rm -rf build-release
etc/release/build.sh source
for debian in 12 13; do
	etc/release/build.sh "$debian" amd64
	etc/release/build.sh "$debian" arm64
done
etc/release/build.sh sums
git tag "v$version"
ls -l build-release
echo "release $version is ready; to publish it: git push origin HEAD v$version"
